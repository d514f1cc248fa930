/* The same events give the same lines, in whichever format, frame and encoding they come. SEED=N repeats one draw. */
#include "tools/logs/log_reader.h"

#include "base/arena.h"
#include "base/duration.h"
#include "base/rng.h"
#include "base/text.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>
#include <time.h>

#include <cmocka.h>

#define COUNT(array) (sizeof(array) / sizeof((array)[0]))
#define DRAW(array)  (&(array)[rng_below(&rng, COUNT(array))])
#define NEW_YEAR     (INT64_C(1767225600) * SECOND) /* 2026 */
#define LOCAL_ZONE   (-3 * HOUR)

static struct rng rng;
static struct arena *arena;
static struct buf told;
static struct log_summary summary;

static const char *keep(struct buf *text)
{
    const char *kept = arena_string(arena, buf_bytes(text));
    buf_deinit(text);
    return kept;
}

static const char *replace(const char *text, const char *old, const char *new)
{
    struct buf out = {0};
    for (const char *at; (at = strchr(text, old[0])) != NULL;) {
        bool fits = strncmp(at, old, strlen(old)) == 0;
        buf_append(&out, text, (size_t)(at - text) + !fits);
        if (fits) buf_append_string(&out, new);
        text = at + (fits ? strlen(old) : 1);
    }
    buf_append_string(&out, text);
    return keep(&out);
}

/* strftime, with %f for microseconds. */
static const char *dated(const char *pattern, int64_t wall, int64_t zone)
{
    char text[512];
    struct tm parts;
    gmtime_r(&(time_t){(wall + zone) / SECOND}, &parts);
    parts.tm_gmtoff = zone / SECOND;
    pattern = replace(pattern, "%f", arena_printf(arena, "%06d", (int)(wall % SECOND / MICROSECOND)));
    pattern = replace(pattern, "%s", arena_printf(arena, "%lld", (long long)(wall / SECOND)));
#pragma GCC diagnostic ignored "-Wformat-nonliteral"
    return arena_string(arena, bytes_of(text, strftime(text, sizeof(text), pattern, &parts)));
}

/* Puts a text into a pattern: as it is for $T, as a JSON string for $J and with a newline for $N, as CSV for $C. */
static const char *filled(const char *pattern, const char *text)
{
    struct buf json = {0};
    text_json_quote(&json,
                    bytes_from_string(strstr(pattern, "$N") != NULL ? arena_printf(arena, "%s\n", text)
                                                                    : text),
                    true);
    pattern = replace(replace(pattern, "$N", "$J"), "$J", keep(&json));
    return replace(replace(pattern, "$C", replace(text, "\"", "\"\"")), "$T", text);
}

static void describe(struct buf *out, const struct log_line *line, const char *took)
{
    static const char *const authors[] = {"member", "printed", "systemd", "kernel", "other"};
    buf_printf(out, "%s%s [%s] %s %s <%s> %s\n",
               line->wall == 0 ? "-" : replace(dated("%F %T.%f", line->wall, 0), ".000000", ""),
               line->lacks_zone ? "?" : "", line->origin, authors[line->author], log_level_name(line->level),
               line->message, took);
}

static void on_line(void *context, const struct log_line *line)
{
    describe(&told, line, log_line_field(line, "took", context));
}

static void on_end(void *context, const struct log_summary *end)
{
    buf_deinit(context);
    summary = *end;
}

static const char *read_all(struct bytes text, int64_t modified)
{
    struct buf value = {0};
    struct log_reader *reader =
        log_reader_new("file", modified, &(struct log_sink){&value, on_line, .on_end = on_end});
    for (size_t at = 0, size; at < text.size; at += size) {
        size = 1 + rng_below(&rng, 300);
        log_reader_feed(reader, bytes_of(text.data + at, size < text.size - at ? size : text.size - at));
    }
    log_reader_finish(reader, NULL);
    return keep(&told);
}

/* ---- Drawn logs ---- */

static const char *const messages[] = {"slow fdatasync", "wal: read \"key:\\\"/a\\\" \" took 5µs <🐢>",
                                       "1767225600123456 became leader at term 2",
                                       "x509: current time 2020-01-02T03:04:05Z is after 2019-01-02 03:04:05",
                                       "added {\"name\":\"m1\",\"msg\":\"x\"} | to it"};

static const struct format {
    const char *pattern;
    enum log_author author;
} formats[] = {
    {"{\"level\":\"warn\",\"ts\":\"%FT%T.%f%z\",\"caller\":\"a/"
     "b.go:1\",\"msg\":$J,\"in\":{\"took\":\"}\"},\"took\":\"2s\"}",
     LOG_AUTHOR_MEMBER},
    {"{\"took\": \"2s\", \"msg\": $J, \"time\": \"2020-01-02T03:04:05Z\", \"ts\": %s.%f, \"level\": "
     "\"warn\"}",
     LOG_AUTHOR_MEMBER},
    {"%FT%T.%f%z\twarn\traft\ta/b.go:1\t$T\t{\"took\": \"2s\"}", LOG_AUTHOR_MEMBER},
    {"%FT%T.%f%z    \033[33mWARN\033[0m  a/b.c:1 $T   {\"took\": \"2s\"}", LOG_AUTHOR_MEMBER},
    {"%F %T.%f W | $T", LOG_AUTHOR_MEMBER},
    {"raft%Y/%m/%d %T.%f WARN: $T", LOG_AUTHOR_MEMBER},
    {"WARNING: %Y/%m/%d %T.%f $T", LOG_AUTHOR_OTHER},
    {"W%m%d %T.%f      12 a.go:3] $T", LOG_AUTHOR_OTHER},
    {"time=\"%FT%T.%f%z\" level=warning msg=$J took=2s", LOG_AUTHOR_OTHER},
    {"{\"level\":\"warn\",\"ts\":\"%FT%T.%f%z\",\"logger\":\"etcd-client\",\"msg\":$J}", LOG_AUTHOR_OTHER},
};

/* $P is the program. */
static const struct frame {
    const char *pattern, *origin;
} frames[] =
    {
        {"$T", ""},
        {"%b %d %T node $P[12]: $T", "node"},
        {"%b %e %T.%f node $P: $T", "node"},
        {"%-m月 %d %T node $P[12]: $T", "node"},
        {"tammi %d %T node $P[12]: $T", "node"},
        {"%FT%T%z node $P[12]: $T", "node"},
        {"%a %F %T CST node $P[12]: $T", "node"},
        {"%s.%f node $P[12]: $T", "node"},
        {"{\"MESSAGE\":$J,\"_HOSTNAME\":\"node\",\"SYSLOG_IDENTIFIER\":\"$P\",\"__REALTIME_TIMESTAMP\":\"%s%"
         "f\"}",
         "node"},
        {"{\n\t\"MESSAGE\" : $J,\n\t\"SYSLOG_IDENTIFIER\" : \"$P\",\n\t\"__REALTIME_TIMESTAMP\" : "
         "\"%s%f\"\n}",
         ""},
        {"__CURSOR=s=1\n__REALTIME_TIMESTAMP=%s%f\nMESSAGE=$T\nSYSLOG_IDENTIFIER=$P\n_HOSTNAME=node\n",
         "node"},
        {"%a %F %T.%f %z [s=1;i=2]\n    SYSLOG_IDENTIFIER=$P\n    MESSAGE=$T", ""},
        {"%FT%T.%f000%z stderr F $T", ""},
        {"%FT%T.%f000%z stderr P $T\n%FT%T.%f000%z stderr F", ""},
        {"[pod/etcd-a/etcd] %FT%T.%f%z $T", "etcd-a"},
        {"kube-system etcd-a etcd $T", "etcd-a"},
        {"10.5.0.2: $T", "10.5.0.2"},
        {"\033[36metcd1_1  |\033[0m $T", "etcd1_1"},
        {"{\"log\":$N,\"stream\":\"stderr\",\"time\":\"%FT%T.%f%z\"}", ""},
        {"time=\"%F %T\" level=info msg=$J component=etcd stream=stderr", ""},
        {"{\"labels\":{\"pod\":\"etcd-a\"},\"line\":$J,\"timestamp\":\"%FT%T%z\"}", "etcd-a"},
        {"%FT%T%z,etcd-a,\"$C\",7", "etcd-a"},
        {"{\"unheard\":{\"of\":[$J]}}", ""},
        {"\"$C\";etcd-a;%FT%T", "etcd-a"},
        {"<14> ~~ seq=7 ~~ $T", ""},
},
  outer_frames[] = {{"$T", ""},
                    {"$T", ""},
                    {"> $T", ""},
                    {"    $T  ", ""},
                    {"m1/etcd.log:12:$T", "m1/etcd.log"},
                    {"```text\n$T\n```", ""}};

static bool has_zone(const char *pattern)
{
    return strstr(pattern, "%z") != NULL || strstr(pattern, "%s") != NULL;
}

static void encode(struct buf *out, const char *text)
{
    static const char *const endings[] = {"\n", "\r\n", "\r"}, *const marks[] = {"", "\xef\xbb\xbf"};
    buf_append_string(out, *DRAW(marks));
    buf_append_string(out, replace(text, "\n", *DRAW(endings)));
}

/* The frame's clock passes New Year within the log. */
static void check_draw(uint64_t seed, size_t lines)
{
    static const int64_t zones[] = {0, HOUR, -8 * HOUR, 5 * HOUR + 45 * MINUTE};
    rng_init(&rng, seed);
    const struct format *format = DRAW(formats);
    const struct frame *frame = DRAW(frames),
                       *outer = strchr(frame->pattern, '\n') != NULL ? outer_frames : DRAW(outer_frames);
    bool lacks_zone = !has_zone(format->pattern) && !has_zone(frame->pattern);
    bool has_year = strstr(format->pattern, "%m%d") == NULL;
    int64_t own_zone = lacks_zone ? LOCAL_ZONE : *DRAW(zones),
            frame_zone = lacks_zone ? LOCAL_ZONE : *DRAW(zones);

    struct buf text = {0}, encoded = {0}, expected = {0};
    for (size_t i = 0; i < lines; i++) {
        struct log_line line = {.wall = NEW_YEAR - frame_zone + ((int64_t)i - 2) * 7 * SECOND,
                                .lacks_zone = lacks_zone,
                                .origin = frame->origin[0] != 0 ? frame->origin : outer->origin,
                                .author = LOG_AUTHOR_SYSTEMD,
                                .level = LOG_INFO,
                                .message = "Stopping it..."};
        bool is_record =
            i == 3 || !has_year || strstr(frame->pattern, "$P") == NULL || rng_chance(&rng, 1, 2);
        if (is_record) {
            line.wall += (int64_t)rng_below(&rng, 1000000) * MICROSECOND;
            line.author = format->author;
            line.level = LOG_WARN;
            line.message = *DRAW(messages);
        }
        describe(&expected, &line, is_record && strstr(format->pattern, "took") != NULL ? "2s" : "");

        const char *inner =
            is_record ? filled(dated(format->pattern, line.wall, own_zone), line.message) : line.message;
        const char *around =
            dated(frame->pattern, line.wall + (is_record ? 30 * MILLISECOND : 0), frame_zone);
        buf_printf(&text, "%s\n",
                   filled(outer->pattern,
                          filled(replace(around, "$P", is_record ? "etcd" : "systemd"), inner)));
    }

    encode(&encoded, buf_string(&text));
    const char *result = read_all(buf_bytes(&encoded), NEW_YEAR + (has_year ? 900 : 90) * DAY);
    if (strcmp(result, buf_string(&expected)) != 0 || summary.unknown != 0) {
        print_error("SEED=%llu\n%.900s\n", (unsigned long long)seed, buf_string(&text));
        fail_msg("gives\n%.450s\nand not\n%.450s", result, buf_string(&expected));
    }
    buf_deinit(&text);
    buf_deinit(&encoded);
    buf_deinit(&expected);
    arena_reset(arena);
}

static void formats_frames_and_line_endings_make_no_difference(void **state)
{
    (void)state;
    const char *only = getenv("SEED");
    uint64_t first = only != NULL ? strtoull(only, NULL, 10) : 1;
    /* Some logs are longer than the part that the reader holds back. */
    for (uint64_t seed = first; seed < first + (only != NULL ? 1 : 2500); seed++)
        check_draw(seed, seed % 1000 == 0 ? 9000 : 5);
}

/* ---- Damaged logs ---- */

#define START  "{\"level\":\"warn\",\"ts\":\"2026-01-02T03:04:05Z\",\"msg\":\"too slow\""
#define RECORD START ",\"took\":\"104ms\"}"
#define WHEN   "2026-01-02 03:04:05"
#define CUT    WHEN " [] member warn <too slow> \n"
#define WHOLE  WHEN " [] member warn <too slow> 104ms\n"
#define CRI    "2026-01-02T03:04:05Z stderr "

static const char *read_text(const char *text)
{
    return read_all(bytes_from_string(text), NEW_YEAR + 9 * DAY);
}

static void what_people_paste_is_understood(void **state)
{
    static const struct {
        const char *text, *lines;
        uint64_t unknown;
    } cases[] = {
        {START ",\"took\":\"104m>\n" RECORD, CUT WHOLE, 0},
        {START ",\"took\":\"10" RECORD, CUT WHOLE, 0},
        {START ",\"to...\nAny idea?", CUT WHEN " [] printed info <Any idea?> \n", 1},
        {"We see `" RECORD "` and " RECORD RECORD " a lot", WHOLE WHOLE WHOLE, 0},
        {&RECORD[2], WHOLE, 0},
        {START ",\"request\":\"key:\"/a\" \",\"took\":\"104ms\"}", WHOLE, 0},
        {"[\n {\n  \"level\": \"warn\",\n  \"a\": [\n   1\n  ],\n  \"ts\": 1.767323045e+09,\n  \"msg\": "
         "\"too slow\"\n }\n]",
         CUT, 0},
        {"2026-01-02T03:04:05Z#011warn#011too slow", CUT, 0},
        {CRI "P " START ",\"took\":\"1\n" CRI "P 04\n" CRI "F ms\"}\n" CRI "P " START, WHOLE CUT, 0},
        {"{\"log\":\"pan\"}\n{\"log\":\"ic: x\\n\"}", "- [] printed fatal <panic: x> \n", 0},
        {"goroutine 1 [running]:\na/b.(*c).d(0x1, 0x2)\n\t/a/b.go:1 +0x2",
         "- [] printed info <goroutine 1 [running]:> \n- [] printed info <a/b.(*c).d(0x1, 0x2)> \n- [] "
         "printed info <\t/a/b.go:1 +0x2> \n",
         0},
        {"etcd-a etcd panic: x\netcd-a etcd " START "}",
         "- [etcd-a] printed fatal <panic: x> \n" WHEN " [etcd-a] member warn <too slow> \n", 0},
        {"Dec 31 20:00:00 a etcd[1]: 10.0.0.1: lost at 2020-01-02T03:04:05Z\nJan  2 00:04:05 b kubelet[2]: "
         "panic: x",
         "2025-12-31 23:00:00? [a] member info <10.0.0.1: lost at 2020-01-02T03:04:05Z> \n" WHEN
         "? [b] other fatal <panic: x> \n",
         0},
        {"[Fri Jan  2 00:04:05 2026] Out of memory: x\n[   12.345678] I/O error",
         WHEN "? [] kernel info <Out of memory: x> \n" WHEN "? [] kernel info <I/O error> \n", 0},
        {"2026-01-02 00:04:05.000000 W | a: b 2026-01-02 00:04:05.000000 C | c: d",
         WHEN "? [] member warn <a: b> \n" WHEN "? [] member fatal <c: d> \n", 0},
        {"XX:XX W | wal: slow\n2.1. 03:04 node-1 systemd[1]: Stopped",
         "- [] member warn <wal: slow> \n- [node-1] systemd info <Stopped> \n", 0},
        {START ",\"kubernetes\":{\"pod_name\":\"a\"}}", WHEN " [a] member warn <too slow> \n", 0},
        {"etcd.service: Failed with result 'signal'.",
         "- [] systemd error <etcd.service: Failed with result 'signal'.> \n", 0},
        {"Active: failed since Fri 2026-01-02 03:04:05 UTC; 1s ago",
         "- [] printed info <Active: failed since Fri 2026-01-02 03:04:05 UTC; 1s ago> \n", 1},
    };
    (void)state;
    for (size_t i = 0; i < COUNT(cases); i++) {
        assert_string_equal(read_text(cases[i].text), cases[i].lines);
        assert_int_equal(summary.unknown, cases[i].unknown);
    }
    assert_string_equal(read_all(BYTES_LITERAL("\0\0" START "\0\0\0" RECORD), 0), CUT WHOLE);
}

static void json_may_be_wrapped_at_any_width(void **state)
{
    (void)state;
    for (size_t width = 10; width < sizeof(RECORD); width++) {
        struct buf text = {0};
        for (size_t at = 0; at < strlen(RECORD); at += width)
            buf_printf(&text, "%.*s\n", (int)width, &RECORD[at]);
        assert_string_equal(read_text(filled("$T$T", keep(&text))), WHOLE WHOLE);
    }
}

static void a_long_record_is_cut_and_a_long_array_is_not(void **state)
{
    (void)state;
    assert_string_equal(read_text(
                            arena_printf(arena, START ",\"took\":\"%0*d\"}\n" RECORD, 3 * LOG_LINE_MAX, 1)),
                        CUT WHOLE);

    struct buf text = {0}, expected = {0};
    buf_append_string(&text, "{\"data\":{\"result\":[{\"stream\":{\"pod\":\"m1\"},\"values\":[");
    while (text.size < (size_t)3 * LOG_LINE_MAX) {
        buf_append_string(&text, filled("[\"1767323045000000000\",$J],", RECORD));
        buf_append_string(&expected, replace(WHOLE, "[]", "[m1]"));
    }
    assert_true(strcmp(read_text(keep(&text)), keep(&expected)) == 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(formats_frames_and_line_endings_make_no_difference),
        cmocka_unit_test(what_people_paste_is_understood),
        cmocka_unit_test(json_may_be_wrapped_at_any_width),
        cmocka_unit_test(a_long_record_is_cut_and_a_long_array_is_not),
    };
    setenv("TZ", "LOCAL3", 1);
    arena = arena_new();
    int failures = cmocka_run_group_tests(tests, NULL, NULL);
    arena_free(arena);
    return failures;
}
