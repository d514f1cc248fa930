/* What a proxy is asked, and what follows from its answers, whole and byte by byte. */
#include "base/buf.h"
#include "net/tunnel.h"
#include "tests/unit/transport_memory.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>

#include <cmocka.h>

#define TEXT(text) BYTES_LITERAL(text)

struct outcome {
    struct transport *transport;
    char error[256];
    bool is_over;
};

static void on_done(void *context, struct transport *transport, struct error *error)
{
    struct outcome *outcome = context;
    assert_false(outcome->is_over);
    assert_true((transport == NULL) == (error != NULL));
    assert_true(error == NULL || error->kind == ERROR_PROXY);
    outcome->is_over = true;
    outcome->transport = transport;
    if (error != NULL) snprintf(outcome->error, sizeof(outcome->error), "%s", error->text);
    if (transport != NULL) transport_set_handler(transport, NULL, NULL);
    error_free(error);
}

struct exchange {
    const char *name;
    struct tunnel_proxy proxy;
    const char *target;
    struct bytes answers[3]; /* each follows a request */
    struct bytes requests;   /* all of them */
    const char *error;       /* NULL: the tunnel opens */
};

/* step: the number of bytes that arrive at a time. */
static void run(const struct exchange *exchange, size_t step)
{
    struct loop *loop = loop_new();
    struct transport *transport = transport_memory_new(loop);
    struct buf sent = {0};
    struct outcome outcome = {0};
    transport_memory_sink(transport, &sent);
    tunnel_open(transport, &exchange->proxy, exchange->target, on_done, &outcome);
    for (size_t i = 0; i < 3; i++) {
        struct bytes answer = exchange->answers[i];
        loop_run_once(loop, 0);
        for (size_t at = 0; at < answer.size && !outcome.is_over && transport_is_open(transport); at += step)
            transport_memory_feed(transport, bytes_of(answer.data + at,
                                                      answer.size - at < step ? answer.size - at : step));
    }
    if (!outcome.is_over && transport_is_open(transport)) transport_memory_end(transport);
    for (int i = 0; i < 3 && !outcome.is_over; i++) loop_run_once(loop, 0);
    assert_true(outcome.is_over);
    if (exchange->error == NULL ? outcome.transport == NULL : strstr(outcome.error, exchange->error) == NULL)
        fail_msg("%s, %zu bytes at a time: %s", exchange->name, step, outcome.error);
    if (exchange->requests.size > 0 && !bytes_equal(buf_bytes(&sent), exchange->requests))
        fail_msg("%s: other requests, %zu bytes", exchange->name, sent.size);
    if (outcome.transport != NULL) transport_close(outcome.transport, NULL);
    for (int i = 0; i < 3; i++) loop_run_once(loop, 0);
    buf_deinit(&sent);
    loop_free(loop);
}

static void proxies_are_asked_and_understood(void **state)
{
    char user[] = "u", password[] = "pw", address[] = "proxy:1";
    const struct tunnel_proxy http = {TUNNEL_HTTP, address, user, password, false},
                              plain = {TUNNEL_HTTP, address, NULL, NULL, false};
    const struct tunnel_proxy socks = {TUNNEL_SOCKS5, address, user, password, false},
                              open = {TUNNEL_SOCKS5, address, NULL, NULL, false};
    const struct exchange exchanges[] = {
        {"CONNECT",
         http,
         "m1:2380",
         {TEXT("HTTP/1.1 200 OK\r\nVia: x\r\n\r\n")},
         TEXT("CONNECT m1:2380 HTTP/1.1\r\nHost: m1:2380\r\nProxy-Authorization: Basic dTpwdw==\r\n\r\n"),
         NULL},
        {"no login",
         plain,
         "m1:2380",
         {TEXT("HTTP/1.0 200 \r\n\r\n")},
         TEXT("CONNECT m1:2380 HTTP/1.1\r\nHost: m1:2380\r\n\r\n"),
         NULL},
        {"refused",
         http,
         "m1:2380",
         {TEXT("HTTP/1.1 407 Proxy Authentication Required\r\n\r\n")},
         {0},
         "the proxy proxy:1 failed to connect to m1:2380: HTTP/1.1 407 Proxy Authentication Required"},
        {"not HTTP", http, "m1:2380", {TEXT("SSH-2.0\r\n\r\n")}, {0}, "SSH-2.0"},
        {"half an answer", http, "m1:2380", {TEXT("HTTP/1.1 200 OK\r\n")}, {0}, "EOF"},
        {"SOCKS, an address",
         open,
         "10.0.0.2:2380",
         {TEXT("\5\0"), TEXT("\5\0\0\1\1\2\3\4\5\6")},
         TEXT("\5\1\0\5\1\0\1\12\0\0\2\x09\x4c"),
         NULL},
        {"SOCKS, a name and a login",
         socks,
         "m1:2380",
         {TEXT("\5\2"), TEXT("\1\0"), TEXT("\5\0\0\3\1x\5\6")},
         TEXT("\5\2\0\2\1\1u\2pw\5\1\0\3\2m1\x09\x4c"),
         NULL},
        {"SOCKS, IPv6",
         open,
         "[::1]:80",
         {TEXT("\5\0"), TEXT("\5\0\0\4"
                             "0123456789abcdef"
                             "\5\6")},
         TEXT("\5\1\0\5\1\0\4\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\1\0\x50"),
         NULL},
        {"SOCKS, refused",
         open,
         "m1:2380",
         {TEXT("\5\0"), TEXT("\5\5\0\1\0\0\0\0\0\0")},
         {0},
         "connection refused"},
        {"SOCKS, another login", open, "m1:2380", {TEXT("\5\377")}, {0}, "it wants another login"},
        {"SOCKS, a login that was not offered",
         open,
         "m1:2380",
         {TEXT("\5\2")},
         {0},
         "it wants another login"},
        {"SOCKS, a wrong password", socks, "m1:2380", {TEXT("\5\2"), TEXT("\1\1")}, {0}, "the login failed"},
        {"not SOCKS", open, "m1:2380", {TEXT("HTTP/1.1 400")}, {0}, "it does not speak SOCKS5"},
        {"SOCKS, nothing", open, "m1:2380", {{0}}, {0}, "EOF"},
        {"SOCKS, no port", open, "m1", {TEXT("\5\0")}, {0}, "this is not an address"},
    };
    (void)state;
    for (size_t i = 0; i < sizeof(exchanges) / sizeof(exchanges[0]); i++) {
        run(&exchanges[i], 1);
        run(&exchanges[i], 4096);
    }
}

static void answers_have_a_limit_and_nothing_follows_them(void **state)
{
    char address[] = "proxy:1";
    const struct tunnel_proxy http = {TUNNEL_HTTP, address, NULL, NULL, false};
    struct buf endless = {0};
    (void)state;
    for (int i = 0; i < 5000; i++) buf_append_byte(&endless, 'x');
    run(&(const struct exchange){"endless",
                                 http,
                                 "m1:1",
                                 {buf_bytes(&endless)},
                                 {0},
                                 "its answer is too long"},
        100);
    run(&(const struct exchange){"more",
                                 http,
                                 "m1:1",
                                 {TEXT("HTTP/1.1 200 OK\r\n\r\nmore")},
                                 {0},
                                 "data after its response"},
        4096);
    buf_deinit(&endless);
}

static void a_canceled_tunnel_does_not_report(void **state)
{
    char address[] = "proxy:1";
    const struct tunnel_proxy http = {TUNNEL_HTTP, address, NULL, NULL, false};
    struct loop *loop = loop_new();
    struct outcome outcome = {0};
    (void)state;
    tunnel_cancel(tunnel_open(transport_memory_new(loop), &http, "m1:1", on_done, &outcome));
    for (int i = 0; i < 3; i++) loop_run_once(loop, 0);
    assert_false(outcome.is_over);
    loop_free(loop);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(proxies_are_asked_and_understood),
        cmocka_unit_test(answers_have_a_limit_and_nothing_follows_them),
        cmocka_unit_test(a_canceled_tunnel_does_not_report),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
