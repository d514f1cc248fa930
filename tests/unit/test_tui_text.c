/* Filters, shortened names, and the colours and differences of values. */
#include "base/rng.h"
#include "tui/app/short_names.h"
#include "tui/data/filter.h"
#include "tui/data/value_paint.h"

#include <locale.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

static bool passes(const char *typed, const char *text)
{
    struct filter *filter = filter_new(typed);
    bool does = filter_passes(filter, bytes_from_string(text));
    filter_free(filter);
    return does;
}

static void a_filter_has_words_negations_and_regular_expressions(void **state)
{
    (void)state;
    static const struct {
        const char *typed, *passing, *failing;
    } cases[] = {
        {" web  prod ", "/prod/web-1", "/test/web-1"},
        {"web !canary", "/web/1", "/web/canary"},
        {"web !", "web", "db"},
        {"\"a b\"", "a b", "b a"},
        {"!\"a b\"", "b a", "a b"},
        {"\"port\":80", "{\"port\":80}", "port:80"},
        {"^/a.*-\\d+$", "/a/web-12", "/a/web-12/x"},
        {"!(tmp|lock)$", "/tmp/x", "/x/lock"},
        {"[0-9a-f]{8}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{12}", "0123abcd-0000-1111-222222222222", "0123"},
        {"10.0.0.1", "10.0.0.1", "10x0x0x1"},
        {"list[0", "list[0]", "list0"},
        {"zürich", "ZÜRICH", "zurich"},
        {"Web", "Web", "web"},
        {"((a{900}){900}){900}", "((a{900}){900}){900}", "aaa"},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++)
        if (!passes(cases[i].typed, cases[i].passing) || passes(cases[i].typed, cases[i].failing))
            fail_msg("%s", cases[i].typed);
}

static void a_pasted_text_finds_itself(void **state)
{
    (void)state;
    static const char *const pieces[] = {"a", "B", "1", "ü", "配", "/", ".",  "*", "+", "?", "[",
                                         "]", "(", ")", "{", "}",  "|", "\\", "^", "$", "\""};
    struct rng rng;
    rng_init(&rng, 1);
    for (int i = 0; i < 2000; i++) {
        struct buf text = {0};
        for (uint64_t left = 1 + rng_below(&rng, 8); left > 0; left--)
            buf_append_string(&text, pieces[rng_below(&rng, sizeof(pieces) / sizeof(pieces[0]))]);
        const char *typed = buf_string(&text);
        if (!passes(typed, typed)) fail_msg("%s", typed);
        buf_deinit(&text);
    }
}

static void matches_are_found_wherever_they_stand(void **state)
{
    (void)state;
    struct buf text = {0};
    for (int i = 0; i < 400; i++) buf_printf(&text, "id=%d%*sid=7 é\n", i, i, "");
    static const struct {
        const char *typed;
        size_t count;
    } cases[] = {{"id=", 800}, {"^id=\\d+", 400}, {"7 é$", 400}, {"\\d$", 0}, {"q*é|zz", 400}};
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        struct filter *filter = filter_new_phrase(cases[i].typed);
        size_t count = 0;
        for (struct filter_match match = {0, 0}; filter_find(filter, buf_bytes(&text), match.end, &match);)
            count++;
        assert_int_equal(count, cases[i].count);
        filter_free(filter);
    }
    buf_deinit(&text);
}

/* Trying each start in turn would take hours. */
static void a_late_match_in_a_long_line_is_found(void **state)
{
    (void)state;
    struct buf text = {0};
    buf_printf(&text, "begin%0400000d user=1", 0);
    struct filter *filter = filter_new_phrase("\\w+=");
    struct filter_match match;
    assert_true(filter_find(filter, buf_bytes(&text), 0, &match));
    assert_string_equal(buf_string(&text) + match.start, "user=1");
    assert_true(passes("^begin.*user !^0 !0$ !0.*x", buf_string(&text)));
    filter_free(filter);
    buf_deinit(&text);
}

static void shortened_names_still_differ(void **state)
{
    (void)state;
    enum { SEGMENTS = 6, ROWS = 8 };
    static const char *const segments[SEGMENTS] = {"registry",         "deployments", "配置中心",
                                                   "checkout-eu-west", "instances",   "configuration"};
    struct canvas canvas = {.width = 0};
    struct rng rng;
    rng_init(&rng, 1);
    for (int round = 0; round < 300; round++) {
        /* The rows have all combinations of three digits, each at the end of some segment. */
        uint64_t places[] = {rng_below(&rng, SEGMENTS), rng_below(&rng, SEGMENTS), rng_below(&rng, SEGMENTS)};
        struct short_names names = {.count = 0};
        struct buf rows[ROWS] = {{0}};
        for (int row = 0; row < ROWS; row++) {
            for (uint64_t segment = 0; segment < SEGMENTS; segment++) {
                buf_printf(&rows[row], "/%s", segments[segment]);
                for (int bit = 0; bit < 3; bit++)
                    if (places[bit] == segment) buf_printf(&rows[row], "%d", row >> bit & 1);
            }
            short_names_add(&names, buf_bytes(&rows[row]));
        }

        canvas_resize(&canvas, 14 + (int)rng_below(&rng, 50), ROWS, glyphs_get(false));
        for (int row = 0; row < ROWS; row++) {
            short_names_draw(&names, (size_t)row, &canvas, 0, row, canvas.width, STYLE_NORMAL);
            buf_clear(&rows[row]);
            canvas_row_text(&canvas, row, &rows[row]);
            for (int other = 0; other < row; other++)
                assert_string_not_equal(buf_string(&rows[row]), buf_string(&rows[other]));
        }
        for (int row = 0; row < ROWS; row++) buf_deinit(&rows[row]);
        short_names_deinit(&names);
    }
    canvas_deinit(&canvas);
}

static void expect_change(const char *before, const char *after, const char *expected)
{
    struct coloured out = {0};
    value_paint_change(&out, BYTES_LITERAL("k"), bytes_from_string(before), bytes_from_string(after), 0,
                       &(struct value_look){.columns = 30, .glyphs = glyphs_get(false)});
    assert_string_equal(buf_string(&out.text), expected);
    coloured_deinit(&out);
}

static void every_difference_can_be_seen(void **state)
{
    (void)state;
    expect_change("a\nb\nc\n", "a\nB\nc\n", "- b\n+ B\n");
    expect_change("", "a", "+ a\n");
    expect_change("host a", "host a  ", "- host a\n+ host a··\n");
    expect_change("a b\n", "a\tb\r\n", "- a b\n+ a→b\\r\n");
    expect_change("token", "token\n", "+ (a newline at the end)\n");
    expect_change("{\"a\":1}", "{\"a\":1} ", "- {\"a\":1}\n+ {\"a\":1}·\n");
    expect_change("a long line whose change is at its end 1", "a long line whose change is at its end 2",
                  "- … at its end 1\n+ … at its end 2\n");

    struct buf before = {0}, after = {0};
    for (int i = 0; i < 20000; i++) {
        buf_printf(&before, "line %d\n", i);
        buf_printf(&after, "%s %d\n", i % 19000 == 5 ? "LINE" : "line", i);
    }
    expect_change(buf_string(&before), buf_string(&after),
                  "- line 5\n+ LINE 5\n- line 19005\n+ LINE 19005\n");
    buf_deinit(&before);
    buf_deinit(&after);
}

static void yaml_and_json_have_colours(void **state)
{
    (void)state;
    static const char *const texts[] = {"größe: 30\nname: web\n", "{\"größe\":30,\"name\":\"web\"}"};
    for (size_t i = 0; i < 2; i++) {
        struct coloured out = {0};
        struct value *value =
            value_decode(BYTES_LITERAL("k"), bytes_from_string(texts[i]), 0, &(struct value_options){0});
        value_paint(&out, value, 80);
        const char *shown = buf_string(&out.text);
        assert_int_equal(out.colours.data[strstr(shown, "30") - shown + 1], COLOUR_NUMBER);
        assert_int_equal(out.colours.data[strstr(shown, "name") - shown], COLOUR_NAME);
        assert_int_equal(out.colours.data[strstr(shown, "web") - shown], COLOUR_STRING);
        value_free(value);
        coloured_deinit(&out);
    }
}

int main(void)
{
    setlocale(LC_CTYPE, "C.UTF-8");
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_filter_has_words_negations_and_regular_expressions),
        cmocka_unit_test(a_pasted_text_finds_itself),
        cmocka_unit_test(matches_are_found_wherever_they_stand),
        cmocka_unit_test(a_late_match_in_a_long_line_is_found),
        cmocka_unit_test(shortened_names_still_differ),
        cmocka_unit_test(every_difference_can_be_seen),
        cmocka_unit_test(yaml_and_json_have_colours),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
