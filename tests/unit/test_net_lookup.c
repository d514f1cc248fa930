/* Lookups that hang. The test has its own network, its own /etc and its own name server, which is silent
 * until the test lets it answer. Without the right to create namespaces, it is skipped. */
#include "base/duration.h"
#include "net/loop.h"
#include "net/transport.h"

#include <arpa/inet.h>
#include <arpa/nameser.h>
#include <dirent.h>
#include <errno.h>
#include <net/if.h>
#include <sched.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/mount.h>
#include <unistd.h>

#include <cmocka.h>

#define PATIENCE (25 * SECOND) /* shorter than that of the resolver */

enum { SKIPPED = 77, NAMES = 8, CONNECTS = 10 * NAMES, TEXT_SIZE = 128 };

static int name_server;

static bool write_text(const char *path, const char *text)
{
    FILE *file = fopen(path, "w");
    if (file == NULL) return false;
    bool is_written = fputs(text, file) >= 0;
    return fclose(file) == 0 && is_written;
}

static bool isolate(void)
{
    if (unshare(CLONE_NEWNS | CLONE_NEWNET) != 0 ||
        mount("none", "/", "none", MS_REC | MS_PRIVATE, NULL) != 0 ||
        mount("none", "/etc", "tmpfs", 0, NULL) != 0 ||
        (mount("none", "/var/run/nscd", "tmpfs", 0, NULL) != 0 && errno != ENOENT))
        return false;
    struct ifreq loopback = {.ifr_name = "lo", .ifr_flags = IFF_UP};
    struct sockaddr_in address = {.sin_family = AF_INET,
                                  .sin_port = htons(NS_DEFAULTPORT),
                                  .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    name_server = socket(AF_INET, SOCK_DGRAM | SOCK_NONBLOCK, 0);
    return name_server >= 0 && ioctl(name_server, SIOCSIFFLAGS, &loopback) == 0 &&
           bind(name_server, (struct sockaddr *)&address, sizeof(address)) == 0 &&
           write_text("/etc/hosts", "127.0.0.1 alive.test\n") &&
           write_text("/etc/nsswitch.conf", "hosts: files dns\n") &&
           write_text("/etc/resolv.conf", "nameserver 127.0.0.1\nsearch .\noptions timeout:30 attempts:5\n");
}

/* Answers the queries that have arrived with "no such name". */
static void answer_queries(void)
{
    for (;;) {
        union {
            HEADER header;
            char bytes[NS_PACKETSZ];
        } message;
        struct sockaddr_in from;
        socklen_t from_size = sizeof(from);
        ssize_t size =
            recvfrom(name_server, &message, sizeof(message), 0, (struct sockaddr *)&from, &from_size);
        if (size < NS_HFIXEDSZ) return;
        message.header.qr = message.header.ra = 1;
        message.header.rcode = ns_r_nxdomain;
        sendto(name_server, &message, (size_t)size, 0, (struct sockaddr *)&from, from_size);
    }
}

static int count_threads(void)
{
    int count = 0;
    DIR *tasks = opendir("/proc/self/task");
    if (tasks == NULL) return 0;
    for (const struct dirent *task = readdir(tasks); task != NULL; task = readdir(tasks))
        count += task->d_name[0] != '.';
    closedir(tasks);
    return count;
}

static void note_error(void *context, struct transport *transport, struct error *error)
{
    assert_null(transport);
    snprintf(context, TEXT_SIZE, "%s", error->text);
    error_free(error);
}

static void hanging_lookups_delay_only_those_who_need_them(void **state)
{
    (void)state;
    struct loop *loop = loop_new();
    struct transport_connect *hanging[CONNECTS];
    char dead[TEXT_SIZE] = "", alive[TEXT_SIZE] = "", address[TEXT_SIZE];
    int threads = count_threads();
    for (int i = 0; i < CONNECTS; i++) {
        snprintf(address, sizeof(address), "dead%d.test:1", i % NAMES);
        hanging[i] = transport_connect(loop, address, 0, note_error, dead);
    }
    assert_in_range(count_threads() - threads, 1, NAMES + 1); /* a sanitizer may start one */
    transport_connect(loop, "alive.test:1", PATIENCE, note_error, alive);
    while (alive[0] == 0) loop_run_once(loop, SECOND);
    assert_string_equal(alive, "dial tcp 127.0.0.1:1: connect: connection refused");
    for (int i = 0; i < CONNECTS; i++) transport_connect_cancel(hanging[i]);
    loop_free(loop);
    assert_string_equal(dead, "");

    /* The answers come after their loop has gone. One of them serves another loop. */
    loop = loop_new();
    transport_connect(loop, "dead0.test:1", PATIENCE, note_error, dead);
    while (dead[0] == 0) {
        answer_queries();
        loop_run_once(loop, 10 * MILLISECOND);
    }
    assert_string_equal(dead, "dial tcp: lookup dead0.test: no such host");

    /* This lookup still hangs when the process ends. */
    dead[0] = 0;
    transport_connect(loop, "last.test:1", 200 * MILLISECOND, note_error, dead);
    while (dead[0] == 0) loop_run_once(loop, SECOND);
    assert_string_equal(dead, "dial tcp: lookup last.test: i/o timeout");
    loop_free(loop);
}

int main(void)
{
    if (!isolate()) {
        perror("skipped: cannot set up a name server in namespaces of its own");
        return SKIPPED;
    }
    const struct CMUnitTest tests[] = {cmocka_unit_test(hanging_lookups_delay_only_those_who_need_them)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
