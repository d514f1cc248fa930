/* The proxy that the environment selects. The expected results are those of http.ProxyFromEnvironment in Go
 * 1.26. */
#include "net/proxy_environment.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

static void choose(const char *proxy, const char *exceptions, const char *member, const char *expected)
{
    setenv("HTTP_PROXY", proxy, 1);
    setenv("NO_PROXY", exceptions, 1);
    struct tunnel_proxy found = proxy_for(member, false);
    const char *address = found.address == NULL ? "direct" : found.address;
    if (strcmp(address, expected) != 0)
        fail_msg("HTTP_PROXY=%s NO_PROXY=%s: %s is reached by %s", proxy, exceptions, member, address);
    tunnel_proxy_deinit(&found);
}

static void exceptions_are_gos(void **state)
{
    static const struct {
        const char *exceptions, *member;
        bool is_direct;
    } cases[] = {
        {"", "10.0.0.2:2380", false},
        {"", "127.0.0.1:2380", true},
        {"", "127.1.2.3:2380", true},
        {"", "localhost:2380", true},
        {"", "[::1]:2380", true},
        {"", "unix:path", true},
        {"10.0.0.0/8", "10.0.0.2:2380", true},
        {"10.0.0.0/8", "11.0.0.2:2380", false},
        {"10.0.0.0/31", "10.0.0.2:2380", false},
        {" 10.0.0.2 ,x", "10.0.0.2:2380", true},
        {"10.0.0.2:2379", "10.0.0.2:2380", false},
        {"10.0.0.2:2380", "10.0.0.2:2380", true},
        {"x,*", "m1.example.com:2380", true},
        {"example.com", "m1.example.com:2380", true},
        {"example.com", "example.com:2380", true},
        {".example.com", "example.com:2380", false},
        {".example.com", "M1.Example.com:2380", true},
        {"*.example.com:2380", "m1.example.com:2380", true},
        {"*.example.com:2379", "m1.example.com:2380", false},
        {"ample.com", "m1.example.com:2380", false},
        {"fd00::/8", "[fd00::1]:2380", true},
        {"[fd00::1]:2380", "[fd00::1]:2380", true},
        {"fd00::1", "[fd00::1]:2380", true},
        {"fd00::2", "[fd00::1]:2380", false},
    };
    (void)state;
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++)
        choose("proxy:3128", cases[i].exceptions, cases[i].member,
               cases[i].is_direct ? "direct" : "proxy:3128");
}

static void the_proxy_is_read_as_gos(void **state)
{
    (void)state;
    choose("", "", "10.0.0.2:2380", "direct");
    choose("http://u@h:1/x?y", "", "10.0.0.2:2380", "h:1");
    choose("http://proxy", "", "10.0.0.2:2380", "proxy:80");
    choose("10.1.1.1:3128", "", "10.0.0.2:2380", "10.1.1.1:3128");
    choose("HTTP://[fd00::1]", "", "10.0.0.2:2380", "[fd00::1]:80");
    assert_null(proxy_ignored_variable());
    choose("https://proxy", "", "10.0.0.2:2380", "proxy:443");
    choose("socks5://proxy", "", "10.0.0.2:2380", "proxy:1080");
    choose("SOCKS5h://u@proxy:1", "", "10.0.0.2:2380", "proxy:1");
    assert_null(proxy_ignored_variable());
    choose("ftp://proxy:21", "", "10.0.0.2:2380", "direct");
    assert_string_equal(proxy_ignored_variable(), "HTTP_PROXY");
}

static void small_letters_do_when_there_are_no_capitals(void **state)
{
    (void)state;
    unsetenv("HTTPS_PROXY");
    unsetenv("NO_PROXY");
    setenv("https_proxy", "http://user:p%40ss@secure:1", 1);
    struct tunnel_proxy found = proxy_for("10.0.0.2:2380", true);
    assert_string_equal(found.address, "secure:1");
    assert_string_equal(found.user, "user");
    assert_string_equal(found.password, "p@ss");
    tunnel_proxy_deinit(&found);
    setenv("HTTPS_PROXY", "upper:1", 1);
    found = proxy_for("10.0.0.2:2380", true);
    assert_string_equal(found.address, "upper:1");
    assert_null(found.user);
    tunnel_proxy_deinit(&found);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(exceptions_are_gos),
        cmocka_unit_test(the_proxy_is_read_as_gos),
        cmocka_unit_test(small_letters_do_when_there_are_no_capitals),
    };
    unsetenv("http_proxy");
    unsetenv("no_proxy");
    return cmocka_run_group_tests(tests, NULL, NULL);
}
