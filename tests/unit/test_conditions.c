/* What a member keeps of its warnings and its runs. */
#include "base/duration.h"
#include "base/rng.h"
#include "server/conditions/conditions.h"
#include "server/conditions/run_history.h"
#include "tests/unit/expect.h"

#include "api/message.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static const struct logger *logger;
static struct arena *arena;

static int set_up(void **state)
{
    (void)state;
    logger = conditions_open(&log_discard);
    arena = arena_new();
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    conditions_close();
    arena_free(arena);
    return 0;
}

static void any_warning_raises_a_condition_though_the_log_is_off(void **state)
{
    (void)state;
    log_info(logger, "all is well");
    log_warn(logger, "peer became inactive");
    assert_int_equal(conditions_report(arena)->n_conditions, 0);
    for (int i = 0; i < 100; i++)
        log_warn(logger, "nobody has listed this", LOG_HEX("remote-peer-id", 0xab),
                 LOG_STRING("error", "why"), LOG_DURATION("took", 2 * SECOND),
                 LOG_STRING("request", "key:secret"));
    log_error(logger, "the disk is full; free space on it");
    const Cetcdpb__Report *report = conditions_report(arena);
    assert_int_equal(report->n_conditions, 2);
    const Cetcdpb__Condition *unlisted = report->conditions[0], *listed = report->conditions[1];
    assert_string_equal(unlisted->detail, "why");
    assert_true(unlisted->peer == 0xab && unlisted->count == 100 && unlisted->is_effect);
    assert_true(unlisted->n_recent == CONDITIONS_RECENT_MAX && unlisted->recent[0]->took == 2000);
    assert_true(listed->resource == CETCDPB__RESOURCE__DISK && !listed->is_effect);
    log_error(logger, "nobody has listed this error");
    assert_false(conditions_report(arena)->conditions[2]->is_effect);
    log_warn(logger, "failed to send traces");
    assert_false(conditions_report(arena)->conditions[3]->is_effect);
    Cetcdpb__Report measurements = CETCDPB__REPORT__INIT;
    measurements.is_serving = true;
    conditions_set_measurements(&measurements);
    log_warn(logger, "nobody has listed this, and the start is over");
    assert_false(conditions_report(arena)->conditions[4]->is_effect);
}

static const Cetcdpb__Report *report_after(const char *message, const char *error)
{
    log_warn(logger, message, LOG_STRING("error", error));
    return conditions_report(arena);
}

static void callers_that_go_away_are_not_counted_with_refused_ones(void **state)
{
    (void)state;
    const char *rejected = "rejected connection on client endpoint";
    report_after(rejected, "unexpected EOF");
    report_after(rejected, "tls: handshake timed out");
    assert_int_equal(report_after(rejected, "read tcp a->b: read: connection reset by peer")->n_conditions,
                     0);
    report_after(rejected, "tls: failed to verify certificate: x509: certificate has expired");
    report_after(rejected, "tls: client didn't provide a certificate");
    report_after(rejected, "tls: first record does not look like a TLS handshake");
    const Cetcdpb__Report *report =
        report_after("rejected connection on peer endpoint", "x509: certificate has expired");
    assert_int_equal(report->n_conditions, 4);
    for (size_t i = 0; i < 4; i++)
        assert_int_equal(report->conditions[i]->resource,
                         i == 0 ? CETCDPB__RESOURCE__CERTIFICATES : CETCDPB__RESOURCE__CLIENTS);
}

static void what_a_change_of_leader_breaks_off_is_no_cause(void **state)
{
    (void)state;
    const char *failed = "failed to save incoming database snapshot";
    report_after("failed auto periodic compaction", "etcdserver: leader changed");
    report_after(failed, "failed to save KV snapshot (unexpected EOF)");
    const Cetcdpb__Report *report =
        report_after(failed, "failed to save KV snapshot (No space left on device)");
    assert_int_equal(report->n_conditions, 3);
    for (size_t i = 0; i < 3; i++) assert_int_equal(report->conditions[i]->is_effect, i < 2);
}

static void a_renewal_ends_the_warning_about_a_half_written_pair(void **state)
{
    (void)state;
    report_after("cannot use the new certificate; keeping the previous one",
                 "tls: private key does not match");
    log_info(logger, "the trusted authorities were renewed; new connections use them");
    assert_int_equal(conditions_report(arena)->n_conditions, 1);
    log_info(logger, "the certificate was renewed; new connections use it");
    assert_int_equal(conditions_report(arena)->n_conditions, 0);
}

static void a_report_stays_small_and_keeps_the_newest(void **state)
{
    (void)state;
    char text[2000] = "";
    struct buf packed = {0};
    memset(text, 'x', sizeof(text) - 1);
    for (uint64_t peer = 1; peer <= 1000; peer++)
        for (int i = 0; i < 20; i++)
            log_warn(logger, text, LOG_HEX("remote-peer-id", peer), LOG_STRING("error", text));
    const Cetcdpb__Report *report = conditions_report(arena);
    assert_int_equal(report->n_conditions, CONDITIONS_MAX);
    for (size_t i = 0; i < CONDITIONS_MAX; i++)
        assert_true(report->conditions[i]->peer > 1000 - CONDITIONS_MAX);
    message_pack(&packed, &report->base);
    assert_true(packed.size < CONDITIONS_REPORT_MAX / 2);
    buf_deinit(&packed);
}

static void last_words_are_not_replaced_by_an_older_report(void **state)
{
    (void)state;
    Cetcdpb__Report report = CETCDPB__REPORT__INIT, last;
    report.member_id = 7;
    report.started = 100;
    last = report;
    last.last_words = arena_printf(arena, "no space");
    conditions_store_peer_report(&last);
    conditions_store_peer_report(&report);
    assert_string_equal(conditions_peer_report(7, arena)->last_words, "no space");
    report.started = 101;
    conditions_store_peer_report(&report);
    assert_string_equal(conditions_peer_report(7, arena)->last_words, "");
    assert_null(conditions_peer_report(8, arena));
}

static void each_end_of_a_run_is_told_apart(void **state)
{
    (void)state;
    char folder[] = "/tmp/test-runs-XXXXXX";
    struct run_history runs;
    Cetcdpb__Report report = CETCDPB__REPORT__INIT;
    assert_non_null(mkdtemp(folder));
    for (int i = 1; i <= 20; i++) run_history_begin(&runs, folder, i, 0);
    run_history_end(&runs, NULL);
    run_history_begin(&runs, folder, 21, 0);
    run_history_end(&runs, "no space\n1 2 3 more");
    run_history_begin(&runs, folder, 22, 0);
    run_history_begin(&runs, folder, 23, 1);
    run_history_report(&runs, &report, arena);
    assert_int_equal(report.n_runs, RUNS_MAX - 1);
    assert_int_equal(report.runs[0]->end, CETCDPB__RUN__END__OUT_OF_MEMORY);
    assert_string_equal(report.runs[1]->error, "no space");
    assert_int_equal(report.runs[2]->end, CETCDPB__RUN__END__STOPPED);
    assert_true(report.runs[3]->end == CETCDPB__RUN__END__KILLED && report.runs[3]->started == 19);

    struct rng rng; /* a damaged file costs only the memory of earlier runs */
    rng_init(&rng, 1);
    for (int64_t i = 100; i < 1000; i++) {
        FILE *file = fopen(runs.path, "r+e");
        assert_int_equal(fseek(file, (long)rng_below(&rng, 80), SEEK_SET), 0);
        for (uint64_t count = rng_below(&rng, 400); count > 0; count--)
            assert_true(fputc(i % 2 == 0 ? "9 -1\n"[rng_below(&rng, 5)] : (int)rng_below(&rng, 256), file) !=
                        EOF);
        assert_int_equal(fclose(file), 0);
        run_history_begin(&runs, folder, i, 0);
        run_history_begin(&runs, folder, i + 1, 0);
        assert_int_equal(runs.rows[1].started, i);
    }
    assert_int_equal(unlink(runs.path) + rmdir(folder), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(any_warning_raises_a_condition_though_the_log_is_off, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(callers_that_go_away_are_not_counted_with_refused_ones, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(what_a_change_of_leader_breaks_off_is_no_cause, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_renewal_ends_the_warning_about_a_half_written_pair, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(a_report_stays_small_and_keeps_the_newest, set_up, tear_down),
        cmocka_unit_test_setup_teardown(last_words_are_not_replaced_by_an_older_report, set_up, tear_down),
        cmocka_unit_test_setup_teardown(each_end_of_a_run_is_told_apart, set_up, tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
