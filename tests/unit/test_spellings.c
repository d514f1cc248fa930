/* Spans, durations and sizes as people type them, and what is refused (doc/spellings.md). */
#include "base/array.h"
#include "base/duration.h"
#include "base/moment.h"
#include "base/quantity.h"
#include "base/rng.h"
#include "tests/unit/expect.h"

#include <stdio.h>
#include <stdlib.h>

#define ZONE             "CET-1CEST,M3.5.0,M10.5.0/3"
#define NOW              (INT64_C(1767364325) * SECOND) /* 2026-01-02 15:32:05 in the zone of main */
#define MIDNIGHT         (NOW - 15 * HOUR - 32 * MINUTE - 5 * SECOND)
#define AT(hour, minute) (MIDNIGHT + HOUR * (hour) + MINUTE * (minute))

static void times_and_spans_are_read(void **unused)
{
    static const struct {
        const char *text;
        int64_t begin, end;
    } rows[] = {
        {"14:32-14:40", AT(14, 32), AT(14, 40)},
        {"14:32-14:40 UTC", AT(15, 32), AT(15, 40)},
        {"2026-01-02T10:32Z..10:40", AT(11, 32), AT(11, 40)},
        {"2026-01-02 09:00:00-10:00:00", AT(9, 0), AT(10, 0)},
        {"2:32-2:40\u202fPM", AT(14, 32), AT(14, 40)},
        {"yesterday 23:50 to 00:10", AT(0, -10), AT(0, 10)},
        {"now-6h to now-1h", NOW - 6 * HOUR, NOW - HOUR},
        {"2026-01-02T14:32Z/2026-01-03T09:00Z", AT(15, 32), AT(34, 0)},
        {"2026-01-02 03:00:00-05:00", AT(9, 0), 0},
        {"2026-01-02T03:00-05:00", AT(9, 0), 0},
        {"2026-01-02 14:32-05:00", AT(20, 32), 0},
        {"03:00 -0500", AT(9, 0), 0},
        {"yesterday", AT(-24, 0), 0},
        {"3pm", AT(15, 0), 0},
        {"[Jan 2, 2026 at 3:32 pm]", AT(15, 32), 0},
        {"2 Sept 2025, 15:32", AT(14, 32) - 122 * DAY, 0},
        {"last 2 days", NOW - 2 * DAY, 0},
        {"10M", NOW - 10 * MINUTE, 0},
        {"1H30M", NOW - 90 * MINUTE, 0},
        {"1767364325250", NOW + 250 * MILLISECOND, 0},
        {"1767364325001002003", NOW + 1002003, 0},
    };
    (void)unused;
    for (size_t i = 0; i < ARRAY_COUNT(rows); i++) {
        struct moment begin;
        int64_t end = 0;
        must(moment_parse_span(rows[i].text, NOW, &begin, &end));
        if (begin.time != rows[i].begin || end != rows[i].end) fail_msg("%s", rows[i].text);
    }

    struct moment only; /* where no span is taken, the local offset is a zone */
    assert_int_equal(setenv("TZ", "EST5", 1), 0);
    must(moment_parse("2026-01-02 03:00-05:00", NOW, &only));
    assert_int_equal(setenv("TZ", ZONE, 1), 0);
    assert_int_equal(only.time, AT(9, 0));
}

static void a_refusal_names_its_cause(void **unused)
{
    static const char *const rows[][2] = {{" ", "empty"},
                                          {"0", "needs a unit"},
                                          {"03:00-05:00", "zone or the end of a span"},
                                          {"14:40-14:32", "does not end after"},
                                          {"01/02/2026", "day and month"},
                                          {"14:32 CST", "names of zones"},
                                          {"now-1M", "months"},
                                          {"1h30", "unit is missing"},
                                          {"2026-02-30", "no such day"},
                                          {"2026-01-02 14:3", "form is unknown"},
                                          {"2025-10-26 01:50..02:30", "occurs twice"},
                                          {"2026-01-01 10:00 to 2026-01-02 10:00 UTC", "only one end"}};
    struct moment moment;
    (void)unused;
    for (size_t i = 0; i < ARRAY_COUNT(rows); i++)
        must_fail(moment_parse_span(rows[i][0], NOW, &moment, &(int64_t){0}), ERROR_INVALID, rows[i][1]);
    must_fail(quantity_parse_size("1,500MB", &(uint64_t){0}), ERROR_INVALID, "comma");
    must_fail(quantity_parse_duration("99999999w", 0, &(int64_t){0}), ERROR_INVALID, "too large");
}

static void a_span_is_never_taken_for_a_zone(void **unused)
{
    static const char *const days[] = {"2026-01-01", "yesterday", "Jan 1"};
    static const char *const signs[] = {"-", " - ", "..", " to ", "\u2013"};
    struct rng rng;
    (void)unused;
    rng_init(&rng, 1);
    for (int draw = 0; draw < 5000; draw++) {
        int first = 5 * (int)rng_below(&rng, 288), last = first + 5 + 5 * (int)rng_below(&rng, 144);
        size_t sign = rng_below(&rng, ARRAY_COUNT(signs));
        char text[80];
        snprintf(text, sizeof(text), "%s %d:%02d%s%02d:%02d", days[rng_below(&rng, ARRAY_COUNT(days))],
                 first / 60, first % 60, signs[sign], last / 60 % 24, last % 60);

        struct moment begin;
        int64_t end = 0;
        must_fail(moment_parse(text, NOW, &begin), ERROR_INVALID, "span");
        bool is_read = call_succeeds(moment_parse_span(text, NOW, &begin, &end));
        if (is_read ? begin.time != AT(-24, first) || end != AT(-24, last) : sign != 0 || last % 30 != 0)
            fail_msg("%s", text);
    }
}

static void a_quantity_is_its_number_times_its_unit(void **unused)
{
    static const struct {
        const char *name;
        int64_t size;
        bool is_size;
    } units[] = {{"d", DAY, false},          {"Weeks", 7 * DAY, false}, {"min", MINUTE, false},
                 {"ms", MILLISECOND, false}, {"G", 1000000000, true},   {"Gi", 1 << 30, true},
                 {"mib", 1 << 20, true},     {"KB", 1000, true}};
    static const char *const blanks[] = {"", " ", "\u00a0", "\r\n"}, *const quarters[] = {"", ".25", ",5",
                                                                                          ".750"};
    struct rng rng;
    (void)unused;
    rng_init(&rng, 1);
    for (int draw = 0; draw < 5000; draw++) {
        int count = (int)rng_below(&rng, 40000);
        size_t unit = rng_below(&rng, ARRAY_COUNT(units));
        const char *blank = blanks[rng_below(&rng, ARRAY_COUNT(blanks))];
        char text[80];
        snprintf(text, sizeof(text), "%d%s%s%s%s", count / 4, quarters[count % 4], blank, units[unit].name,
                 blank);

        uint64_t bytes = 0;
        int64_t duration = 0;
        must(units[unit].is_size ? quantity_parse_size(text, &bytes)
                                 : quantity_parse_duration(text, 0, &duration));
        assert_int_equal((int64_t)bytes + duration, units[unit].size / 4 * count);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(times_and_spans_are_read),
        cmocka_unit_test(a_refusal_names_its_cause),
        cmocka_unit_test(a_span_is_never_taken_for_a_zone),
        cmocka_unit_test(a_quantity_is_its_number_times_its_unit),
    };
    setenv("TZ", ZONE, 1);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
