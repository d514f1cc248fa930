/* Command lines of the shell: words, quotes, JSON, pipes, files and several commands on a line. Ambiguous
 * input is refused. */
#include "shell/base/line.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

/* Writes the statements as text: each word in <>, followed by its attributes. */
static void describe(struct buf *out, const struct line *line)
{
    static const char *const links[] = {"", "&& ", "|| "};
    for (size_t i = 0; i < line->count; i++) {
        const struct line_statement *statement = &line->statements[i];
        if (i > 0) buf_append_string(out, "; ");
        buf_append_string(out, links[statement->link]);
        for (size_t j = 0; j < statement->words.count; j++) {
            buf_append_byte(out, '<');
            buf_append_bytes(out, statement->words.items[j]);
            buf_append_byte(out, '>');
        }
        if (statement->input_file != NULL) buf_printf(out, " from %s", statement->input_file);
        if (statement->output_file != NULL)
            buf_printf(out, " %s %s", statement->appends ? "onto" : "to", statement->output_file);
        if (statement->program != NULL) buf_printf(out, " through %s", statement->program);
        if (statement->in_background) buf_append_string(out, " behind");
    }
}

static void check(const char *text, enum line_outcome expected, const char *result)
{
    struct arena *arena = arena_new();
    struct line line;
    struct buf out = {0}, reason = {0};
    enum line_outcome outcome = line_parse(bytes_from_string(text), arena, &line, &reason);
    if (outcome == LINE_COMPLETE) describe(&out, &line);
    if (outcome == LINE_OPEN) buf_append_byte(&out, (uint8_t)line.open);
    if (outcome == LINE_MISTAKE) buf_append_bytes(&out, buf_bytes(&reason));
    if (outcome != expected || strstr(buf_string(&out), result) == NULL ||
        (outcome == LINE_COMPLETE && strcmp(buf_string(&out), result) != 0))
        fail_msg("%s\n  gives %d %s\n  not   %d %s", text, outcome, buf_string(&out), expected, result);
    buf_deinit(&out);
    buf_deinit(&reason);
    arena_free(arena);
}

static void test_words_are_split_as_they_look(void **state)
{
    (void)state;
    check("", LINE_COMPLETE, "");
    check("  # get a", LINE_COMPLETE, "");
    check("  get\ta  ", LINE_COMPLETE, "<get><a>");
    check("put k \"two words\"", LINE_COMPLETE, "<put><k><two words>");
    check("put k 'a \"b\" \\n'", LINE_COMPLETE, "<put><k><a \"b\" \\n>");
    check("put k \"a\\tb\\x01\"", LINE_COMPLETE, "<put><k><a\tb\x01>");
    check("put k it's", LINE_COMPLETE, "<put><k><it's>");
    check("put k ''", LINE_COMPLETE, "<put><k><>");
    check("put k 'a'\"b\"c", LINE_COMPLETE, "<put><k><abc>");
    check("put k --lease=\"1 2\"", LINE_COMPLETE, "<put><k><--lease=1 2>");
    check("put k http://h/?a=1&b=2", LINE_COMPLETE, "<put><k><http://h/?a=1&b=2>");
    check("put a\\ b C:\\dir", LINE_COMPLETE, "<put><a b><C:\\dir>");
    check("put k a#b", LINE_COMPLETE, "<put><k><a#b>");
    check("\\watch 2", LINE_COMPLETE, "<\\watch><2>");
}

static void test_json_needs_no_quotes(void **state)
{
    (void)state;
    check("put k {\"a\": 1, \"b\": [\"x y\", \"|;>\"]}", LINE_COMPLETE,
          "<put><k><{\"a\": 1, \"b\": [\"x y\", \"|;>\"]}>");
    check("put k [1, 2]; get k", LINE_COMPLETE, "<put><k><[1, 2]>; <get><k>");
    check("put k {\"a\":", LINE_OPEN, "{");
    check("put k {\"a\":\n1}", LINE_COMPLETE, "<put><k><{\"a\":\n1}>");
    check("put k {a}", LINE_COMPLETE, "<put><k><{a}>");
    check("get [x", LINE_COMPLETE, "<get><[x>");
}

static void test_open_quotes_ask_for_more(void **state)
{
    (void)state;
    check("put k 'a", LINE_OPEN, "'");
    check("put k 'a\nb'", LINE_COMPLETE, "<put><k><a\nb>");
    check("put k \"a\nb\\\"\"", LINE_COMPLETE, "<put><k><a\nb\">");
    check("put k \\", LINE_OPEN, "\\");
    check("put k \\\nv", LINE_COMPLETE, "<put><k><v>");
    check("get a | grep 'x", LINE_OPEN, "'");
}

static void test_operators_join_commands_programs_and_files(void **state)
{
    (void)state;
    check("get a; get b;", LINE_COMPLETE, "<get><a>; <get><b>");
    check("get a ;get b\nget c", LINE_COMPLETE, "<get><a>; <get><b>; <get><c>");
    check("put a 1 && get a || get b", LINE_COMPLETE, "<put><a><1>; && <get><a>; || <get><b>");
    check("get a | grep ';' | wc -l; get b", LINE_COMPLETE, "<get><a> through grep ';' | wc -l; <get><b>");
    check("get a > /tmp/x", LINE_COMPLETE, "<get><a> to /tmp/x");
    check("get a >>'/tmp/x y'", LINE_COMPLETE, "<get><a> onto /tmp/x y");
    check("put a < /tmp/x", LINE_COMPLETE, "<put><a> from /tmp/x");
    check("watch --prefix /a &", LINE_COMPLETE, "<watch><--prefix></a> behind");
}

static void test_what_could_mean_two_things_is_refused(void **state)
{
    (void)state;
    check("del a;del b", LINE_MISTAKE, "; is inside a word");
    check("get a|cat", LINE_MISTAKE, "| is inside a word");
    check("get a>b", LINE_MISTAKE, "> is inside a word");
    check("get a 2>/dev/null", LINE_MISTAKE, "> is inside a word");
    check("watch a&", LINE_MISTAKE, "& is inside a word");
    check("put k \"\\d\"", LINE_MISTAKE, "unknown escape");
    check("| cat", LINE_MISTAKE, "a command is missing before |");
    check("get a |", LINE_MISTAKE, "a program is missing after |");
    check("get a >", LINE_MISTAKE, "a file is missing after >");
    check("get a &&", LINE_MISTAKE, "a command is missing at the end");
    check("&& get a", LINE_MISTAKE, "a command is missing before &&");
    check("> x", LINE_MISTAKE, "a command is missing");
}

static void test_completion_knows_the_words_before(void **state)
{
    (void)state;
    static const struct {
        const char *text;
        size_t count;
        bool completes, in_file;
    } cases[] = {{"get ", 1, true, false},         {"get a; put ", 1, true, false},
                 {"get a; ", 0, true, false},      {"get a | ", 2, false, false},
                 {"get a > ", 2, true, true},      {"get a b", 3, true, false},
                 {"get a && del ", 1, true, false}};
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        struct arena *arena = arena_new();
        struct words words;
        bool in_file;
        assert_int_equal(line_words_before(bytes_from_string(cases[i].text), arena, &words, &in_file),
                         cases[i].completes);
        assert_int_equal(words.count, cases[i].count);
        assert_int_equal(in_file, cases[i].in_file);
        arena_free(arena);
    }
}

static void test_quoted_words_are_read_back(void **state)
{
    (void)state;
    static const char *const words[] = {"/a/b", "a b", "",   "it's",     "a\"b",  "\x01\xff", "{",    "a;b",
                                        "a\nb", "\\",  "#x", "\\format", "a\\ b", "C:\\x",    "/a/$b"};
    for (size_t i = 0; i < sizeof(words) / sizeof(words[0]); i++) {
        struct arena *arena = arena_new();
        struct buf text = {0}, reason = {0};
        struct line line;
        buf_append_string(&text, "get ");
        line_quote_word(&text, bytes_from_string(words[i]), 0);
        assert_int_equal(line_parse(buf_bytes(&text), arena, &line, &reason), LINE_COMPLETE);
        assert_int_equal(line.statements[0].words.count, 2);
        assert_string_equal(word_string(&line.statements[0].words, 1), words[i]);
        assert_true(strchr(words[i], '$') == NULL ||
                    line.statements[0].marks[1].quote == '\''); /* not expanded */
        buf_deinit(&text);
        buf_deinit(&reason);
        arena_free(arena);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_words_are_split_as_they_look),
        cmocka_unit_test(test_json_needs_no_quotes),
        cmocka_unit_test(test_open_quotes_ask_for_more),
        cmocka_unit_test(test_operators_join_commands_programs_and_files),
        cmocka_unit_test(test_what_could_mean_two_things_is_refused),
        cmocka_unit_test(test_completion_knows_the_words_before),
        cmocka_unit_test(test_quoted_words_are_read_back),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
