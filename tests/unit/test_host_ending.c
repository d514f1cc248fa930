/* How a run has ended is read from that run alone, and from the words of an error rather than from its paths. */
#include "tools/host/run_end.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#define FRAME(name)   "2026-01-02T03:04:05.000000+0000 node-1 " name "[7]: "
#define SYSTEMD(text) FRAME("systemd") text "\n"
#define PRINTS(text)  FRAME("etcd") text "\n"
#define LOGS(level, message, error)                                                                          \
    PRINTS("{\"level\":\"" level "\",\"msg\":\"" message "\",\"error\":\"" error "\"}")
#define EXITS(how) SYSTEMD("etcd.service: Main process exited, code=" how) SYSTEMD("etcd.service: Failed.")
#define FAILS      EXITS("exited, status=1/FAILURE")
#define STARTS     SYSTEMD("Starting etcd.service - etcd...")
#define RUNS       STARTS LOGS("info", "Running: ", "") LOGS("info", "starting an etcd server", "")
#define SERVES     RUNS LOGS("info", "ready to serve client requests", "") SYSTEMD("Started etcd.service - etcd.")
#define ENDS       SYSTEMD("etcd.service: Deactivated successfully.")

static const struct {
    const char *journal;
    enum sign sign;
    const char *cause;
} runs[] = {
    {SERVES LOGS("info", "received signal; shutting down", "") ENDS, SIGN_STOPPED, "received signal"},
    {STARTS ENDS, SIGN_EXIT_SUCCESS, "Deactivated"},
    {SERVES LOGS("error", "lost a peer", "permission denied") EXITS("killed, status=9/KILL"), SIGN_SIGNALED,
     "9/KILL"},
    {SERVES PRINTS("WARNING: 2026/01/02 03:04:05 grpc: closed") FAILS, SIGN_EXIT_FAILURE, "1/FAILURE"},
    {SERVES PRINTS("SIGSEGV: segmentation violation") PRINTS("rip 0x47") FAILS, SIGN_CRASHED, "SIGSEGV"},
    {SERVES PRINTS("SIGQUIT: quit") PRINTS("goroutine 0") FAILS, SIGN_SIGNALED, "quit"},
    {SERVES EXITS("dumped, status=6/ABRT") FRAME("systemd-coredump") "Process 7 dumped core.\n   #0 raise\n",
     SIGN_CRASHED, "ABRT"},
    {SERVES LOGS("warn", "server error", "the member has been permanently removed from the cluster") ENDS,
     SIGN_REMOVED, "removed"},
    {SERVES SYSTEMD("etcd.service: Watchdog timeout (limit 30s)!") PRINTS("SIGABRT: abort") FAILS,
     SIGN_WATCHDOG, "limit 30s"},
    {SERVES SYSTEMD("etcd.service: A process of this unit has been killed by the OOM killer.")
         EXITS("killed, status=9/KILL"),
     SIGN_NO_MEMORY, "OOM"},
    {STARTS PRINTS("etcd: error while loading shared libraries: libz.so.1: No such file or directory") FAILS,
     SIGN_WRONG_BUILD, "libz"},
    {SYSTEMD("Started etcd.service.") PRINTS("start.sh: line 3: NODE: unbound variable") FAILS, SIGN_FAILED,
     "NODE"},
    {STARTS PRINTS("flag needs an argument: -name") PRINTS("Usage:") FAILS, SIGN_WRONG_FLAGS, "-name"},
    {STARTS SYSTEMD("etcd.service: Control process exited, code=exited, status=1/FAILURE"),
     SIGN_CONTROL_FAILED, "Control"},
    {SYSTEMD("Dependency failed for etcd.service - etcd."), SIGN_DEPENDENCY, "Dependency"},
    {SYSTEMD("etcd.service - etcd was skipped because of an unmet condition check (ConditionPathExists=/x)."),
     SIGN_NOT_STARTED, "=/x"},
    {RUNS LOGS("warn", "a refusal of a later release", "why") FAILS, SIGN_FAILED, "release: why"},
    {RUNS LOGS("panic", "failed to recover", "no snapshot") PRINTS("panic: failed to recover") FAILS,
     SIGN_DATA_DAMAGED, "no snapshot"},
    {RUNS LOGS("fatal", "failed", "wal: open /d/0.wal: stale file handle") FAILS, SIGN_STALE_MOUNT,
     "stale file handle"},
    {RUNS LOGS("fatal", "failed", "open /corrupt/x509/db: no such device") FAILS, SIGN_DISK_FAILS,
     "/corrupt/x509/db"},
    {RUNS LOGS("fatal", "failed", "open /damaged/a.crt: no such file or directory") FAILS,
     SIGN_OWN_CERTIFICATE, "a.crt"},
};

enum { RUNS_COUNT = sizeof(runs) / sizeof(runs[0]) };

static void assert_is(struct run_end ending, size_t run)
{
    assert_string_equal(sign_entry(ending.sign)->name, sign_entry(runs[run].sign)->name);
    if (strstr(ending.cause, runs[run].cause) == NULL) fail_msg("%s lacks %s", ending.cause, runs[run].cause);
}

static void each_run_is_told_whichever_came_before_it(void **state)
{
    (void)state;
    for (size_t last = 0; last < RUNS_COUNT; last++)
        for (size_t earlier = 0; earlier <= RUNS_COUNT; earlier++) {
            struct member_log log = {0};
            if (earlier < RUNS_COUNT) member_log_parse(&log, bytes_from_string(runs[earlier].journal));
            member_log_parse(&log, bytes_from_string(runs[last].journal));
            assert_is(run_end_of(&log, run_first_line(&log, log.count), log.count, log.arena), last);
            member_log_deinit(&log);
        }
}

static void the_run_before_a_start_is_found(void **state)
{
    (void)state;
    for (size_t earlier = 0; earlier < RUNS_COUNT; earlier++) {
        struct member_log log = {0};
        member_log_parse(&log, bytes_from_string(runs[earlier].journal));
        member_log_parse(&log, BYTES_LITERAL(RUNS));
        assert_is(run_end_before(&log, run_first_line(&log, log.count), log.arena), earlier);
        member_log_deinit(&log);
    }
}

static void a_vague_error_comes_with_the_warning_before_it(void **state)
{
    (void)state;
    struct member_log log = {0};
    member_log_parse(&log, BYTES_LITERAL(RUNS LOGS("warn", "problem loading JWT options", "open /a.pub")
                                             LOGS("warn", "failed", "invalid auth")
                                                 LOGS("fatal", "discovery failed", "invalid auth")));
    struct run_end ending = run_end_of(&log, 0, log.count, log.arena);
    assert_string_equal(ending.cause, "invalid auth");
    assert_string_equal(ending.prelude->error, "open /a.pub");
    member_log_deinit(&log);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_run_is_told_whichever_came_before_it),
        cmocka_unit_test(the_run_before_a_start_is_found),
        cmocka_unit_test(a_vague_error_comes_with_the_warning_before_it),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
