/* The times that people type, and a member's map from revisions to times. */
#include "api/time_message.h"
#include "archive/format/revision_times.h"
#include "base/duration.h"
#include "base/moment.h"
#include "base/rng.h"
#include "tests/unit/expect.h"

#include <stdlib.h>
#include <time.h>

#define NOW (INT64_C(1767364325) * SECOND) /* 2026-01-02T14:32:05Z, and 15:32:05 in the zone below */

static void times_are_read_as_people_type_them(void **unused)
{
    const struct {
        const char *text;
        int64_t ago;
    } cases[] = {
        {"10m", 10 * MINUTE},
        {" -10m\r\n", 10 * MINUTE},
        {"1h30m ago", 90 * MINUTE},
        {"10 minutes ago", 10 * MINUTE},
        {"1.5h", 90 * MINUTE},
        {"2d", 2 * DAY},
        {"250ms", 250 * MILLISECOND},
        {"now", 0},
        {"0s", 0},
        {"now-3m", 3 * MINUTE},
        {"now - 1h", HOUR},
        {"1767364324", SECOND},
        {"I0102 15:32:04.500000", SECOND / 2},
        {"0102 15:32:05", 0},
        {"2026-01-02-15:32", 5 * SECOND},
        {"2026-01-02_15:32:05", 0},
        {"15:32", 5 * SECOND},
        {"15:32:04.75", 250 * MILLISECOND},
        {"9:32:05", 6 * HOUR},
        {"23:32:05", 16 * HOUR},
        {"15:33:05", -MINUTE},
        {"14:32:05Z", 0},
        {"yesterday 15:32:05", DAY},
        {"2026-01-02 15:32:05", 0},
        {"2026-01-02", 15 * HOUR + 32 * MINUTE + 5 * SECOND},
        {"2026-01-02T14:32:05Z", 0},
        {"2026-01-02t14:32:05z", 0},
        {"2026-01-02T09:02:05-05:30", 0},
        {"2026-01-02T15:32:05.000000+0100", 0},
        {"2026-01-02 14:32:05 UTC", 0},
        {"2026-01-02 15:32:05 +0100 CET", 0},
        {"2026/01/02 15:32", 5 * SECOND},
        {"20260102T143205Z", 0},
        {"@1767364324.5", SECOND / 2},
        {"2025-07-02 16:32:05", 184 * DAY},
        {"Fri Jan  2 14:32:05 UTC 2026", 0},
        {"Fri Jan  2 15:32:05 CET 2026\n", 0},
        {"Fri Jan  2 03:32:05 PM CET 2026", 0},
        {"Fri Jan  2 12:32:05 AM CET 2026", 15 * HOUR},
        {"Fri Jan  2 11:32:05 -03 2026", 0},
        {"Fri 02 Jan 2026 12:32:05 PM CET", 3 * HOUR},
        {"Fri  2 Jan 15:32:05 CET 2026", 0},
        {"Fri, 02 Jan 2026 09:32:05 -0500", 0},
        {"Fri Jan 2 15:32:05 2026 +0100", 0},
        {"January 2, 2026 3:32 pm", 5 * SECOND},
        {"Sun Oct 26 02:32:05 CEST 2025", 68 * DAY + 14 * HOUR},
        {"Sun Oct 26 02:32:05 CET 2025", 68 * DAY + 13 * HOUR},
        {"Jan 02 15:32:04.750000", 250 * MILLISECOND},
        {"Dec 31 15:32:05", 2 * DAY},
        {"Jan 03 15:32:05", -DAY},
        {"Fri 2026-01-02 15:32:05 CET", 0},
        {"1767364324.500000", SECOND / 2},
    };
    const char *const wrong[] = {"",
                                 "10",
                                 "20260102",
                                 "m",
                                 "10x",
                                 "25:00",
                                 "14:60",
                                 "2026-02-30",
                                 "2026-03-29 02:30",
                                 "2026-01-02 15:32 EST",
                                 "999999999w",
                                 "@99999999999999999999",
                                 "10m later",
                                 "2020-06-30-14",
                                 "14.30",
                                 "Jan 2026",
                                 "Feb 30 15:32",
                                 "Jan 02 15:32 PM",
                                 "Jan 02 2026 15:32 2025",
                                 "Sat Jan  2 15:32:05 CET 2026",
                                 "Fri Jan  2 15:32:05 CEST 2026"};
    struct moment moment;
    (void)unused;
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        must(moment_parse(cases[i].text, NOW, &moment));
        if (NOW - moment.time != cases[i].ago)
            fail_msg("%s is %s", cases[i].text, moment_text(moment.time).text);
        int64_t time = moment.time;
        must(moment_parse(moment_text(time).text, NOW, &moment));
        assert_int_equal(moment.time, time);
    }
    for (size_t i = 0; i < sizeof(wrong) / sizeof(wrong[0]); i++)
        must_fail(moment_parse(wrong[i], NOW, &moment), ERROR_INVALID, "is not a time");
    must_fail(moment_parse("Fri Jan  2 09:32:05 EST 2026", NOW, &moment), ERROR_INVALID, "write its offset");
}

static Cetcdpb__RevisionTimesResponse *ask(const struct revision_times *times, int64_t time, int64_t now,
                                           struct arena *arena)
{
    Cetcdpb__RevisionTimesRequest request = CETCDPB__REVISION_TIMES_REQUEST__INIT;
    request.time = time;
    return revision_times_answer(times, &request, now, arena);
}

static void the_map_stays_small_and_true_and_survives_in_its_file(void **unused)
{
    enum { REVISIONS = 400000 };
    struct revision_times maps[2] = {0};
    struct arena *arena = arena_new();
    int64_t *made = calloc(REVISIONS + 1, sizeof(*made)), now = NOW;
    struct buf file = {0};
    struct rng rng;
    (void)unused;
    rng_init(&rng, 1);
    for (int64_t revision = 1; revision <= REVISIONS; revision++) {
        made[revision] = now += 1 + (int64_t)rng_below(&rng, UINT64_C(1) << (10 + rng_below(&rng, 24)));
        revision_times_add(&maps[0], (struct revision_period){revision, now, .latest = now});
    }
    assert_true(maps[0].capacity <= REVISION_TIMES_MAX);
    revision_times_write_header(&maps[0], 7, &file);
    revision_times_write(&maps[0], 0, &file);
    revision_times_read(&maps[1], 8, buf_bytes(&file));
    assert_int_equal(maps[1].count, 0);
    revision_times_read(&maps[1], 7, buf_bytes(&file));
    for (size_t i = 0; i < 4000; i++) {
        int64_t revision = REVISIONS / 100 + (int64_t)rng_below(&rng, REVISIONS / 100 * 99);
        struct revision_period period = revision_times_find(&maps[i % 2], revision);
        const Cetcdpb__RevisionTimesResponse *answer = ask(&maps[i % 2], made[revision], now, arena);
        assert_in_range(made[revision], period.earliest, period.latest);
        int64_t age = now - period.latest;
        assert_true(period.latest - period.earliest <= (age < 7 * HOUR ? TIME_PRECISION : age / 1000));
        assert_true(answer->revision <= revision);
        if (answer->doubt != NULL)
            assert_true(revision <= answer->revision_after_doubt);
        else
            assert_true(answer->revision == revision ||
                        made[revision] - made[answer->revision + 1] <= TIME_PRECISION);
    }
    for (size_t i = 0; i < 2; i++) revision_times_deinit(&maps[i]);
    buf_deinit(&file);
    arena_free(arena);
    free(made);
}

static void what_a_member_has_not_seen_is_in_doubt(void **unused)
{
    struct revision_times times = {0};
    struct arena *arena = arena_new();
    (void)unused;
    revision_times_add(&times, (struct revision_period){5, .latest = NOW});
    revision_times_add(&times, (struct revision_period){9, NOW + MINUTE, .latest = NOW + HOUR});
    times.known_until = NOW + 2 * HOUR;
    assert_int_equal(ask(&times, NOW - 1, NOW + DAY, arena)->revision, 0);
    assert_null(ask(&times, NOW + SECOND, NOW + DAY, arena)->doubt);
    assert_int_equal(ask(&times, NOW + 2 * MINUTE, NOW + DAY, arena)->revision_after_doubt, 9);
    assert_null(ask(&times, NOW + 2 * HOUR, NOW + DAY, arena)->doubt);
    assert_non_null(ask(&times, NOW + 3 * HOUR, NOW + DAY, arena)->doubt);

    /* The clock is set back, so it shows an hour twice. */
    times.reading = times.known_until;
    revision_times_read_clock(&times, NOW + HOUR, 1);
    revision_times_add(&times, (struct revision_period){10, NOW + HOUR, .latest = NOW + HOUR});
    revision_times_confirm(&times, NOW + 3 * HOUR);
    assert_int_equal(ask(&times, NOW + HOUR + MINUTE, NOW + DAY, arena)->revision, 9);
    assert_int_equal(ask(&times, NOW + HOUR + MINUTE, NOW + DAY, arena)->revision_after_doubt, 10);
    assert_int_equal(ask(&times, NOW + 3 * HOUR, NOW + DAY, arena)->revision, 10);
    revision_times_deinit(&times);
    arena_free(arena);
}

static struct time_answer resolve(const struct revision_times *times, int64_t time)
{
    struct arena *arena = arena_new();
    const struct time_answer answer = time_message_answer(ask(times, time, NOW + DAY, arena), time);
    arena_free(arena);
    return answer;
}

/* A new cluster boots two hours behind, makes a revision each second, and has its clock corrected after a minute. */
static void a_time_that_a_step_skipped_is_bounded_by_its_corrected_place(void **unused)
{
    struct revision_times times = {0};
    (void)unused;
    for (int64_t i = 1; i <= 120; i++) {
        int64_t now = NOW + i * SECOND - (i <= 60 ? 2 * HOUR : 0);
        revision_times_read_clock(&times, now, i * SECOND);
        revision_times_add(&times, (struct revision_period){i, now, .latest = now});
        revision_times_confirm(&times, now);
    }

    const struct time_answer answer = resolve(&times, NOW + 30 * SECOND);
    assert_int_equal(answer.doubt, TIME_WRONG_CLOCK);
    assert_in_range(30, answer.lower.revision, answer.upper.revision);
    assert_int_equal(answer.upper.revision, 60);
    assert_int_equal(resolve(&times, NOW + 90 * SECOND).doubt, TIME_EXACT);
    revision_times_deinit(&times);
}

/* The clock is set back by two hours, and is ahead again after an outage. Nothing shows which of the three was wrong. */
static void a_time_between_contradicting_clocks_gets_the_bounds_of_both(void **unused)
{
    struct revision_times times = {0};
    (void)unused;
    for (int64_t i = 1; i <= 180; i++) {
        int64_t now = NOW + i * SECOND - (i > 60 && i <= 120 ? 2 * HOUR : 0);
        revision_times_read_clock(&times, now, i * SECOND + (i > 120 ? HOUR : 0));
        revision_times_add(&times, (struct revision_period){i, now, .latest = now});
        revision_times_confirm(&times, now);
    }

    const struct time_answer answer = resolve(&times, NOW + 30 * SECOND);
    assert_int_equal(answer.doubt, TIME_WRONG_CLOCK);
    assert_int_equal(answer.lower.revision, 30);
    assert_int_equal(answer.upper.revision, 120);
    assert_int_equal(resolve(&times, NOW + 150 * SECOND).doubt, TIME_EXACT);
    revision_times_deinit(&times);
}

static void a_local_time_that_occurred_twice_is_refused_with_both_choices(void **unused)
{
    struct moment moment;
    (void)unused;
    setenv("TZ", "CET-1CEST,M3.5.0,M10.5.0/3", 1);
    must_fail(moment_parse("2025-10-26 02:30", NOW, &moment), ERROR_INVALID,
              "02:30:00.000+02:00 or 2025-10-26T02:30:00.000+01:00");
    must_fail(moment_parse("W1026 02:30:00.1", NOW, &moment), ERROR_INVALID, "twice");
    must(moment_parse("2025-10-26 03:00", NOW, &moment));
    const int64_t first = INT64_C(1761438600) * SECOND;
    must(moment_parse("02:30", first + MINUTE, &moment));
    assert_int_equal(moment.time, first);
    must_fail(moment_parse("02:30", first + 2 * HOUR, &moment), ERROR_INVALID, "twice");
    must_fail(moment_parse("1000000057", NOW, &moment), ERROR_INVALID, "--rev");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(times_are_read_as_people_type_them),
        cmocka_unit_test(a_local_time_that_occurred_twice_is_refused_with_both_choices),
        cmocka_unit_test(the_map_stays_small_and_true_and_survives_in_its_file),
        cmocka_unit_test(a_time_that_a_step_skipped_is_bounded_by_its_corrected_place),
        cmocka_unit_test(a_time_between_contradicting_clocks_gets_the_bounds_of_both),
        cmocka_unit_test(what_a_member_has_not_seen_is_in_doubt),
    };
    setenv("TZ", "CET-1CEST,M3.5.0,M10.5.0/3", 1);
    tzset();
    return cmocka_run_group_tests(tests, NULL, NULL);
}
