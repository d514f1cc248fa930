/* The shell's help for people: hints after a mistake, visible values, differences and progress. Also records
 * that both people and programs can read. */
#include "base/duration.h"
#include "base/escape.h"
#include "shell/base/advice.h"
#include "shell/base/progress.h"
#include "shell/present/difference.h"
#include "shell/present/printer.h"
#include "shell/transfer/record_file.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>

#include <cmocka.h>

static void expect_text(struct buf *text, const char *expected)
{
    assert_string_equal(buf_string(text), expected);
    buf_clear(text);
}

static void advice_names_the_nearest_command(void **state)
{
    (void)state;
    struct buf text = {0};
    advice_on_command(&text, &command_root, BYTES_LITERAL("wtch"));
    expect_text(&text, "unknown command \"wtch\"; did you mean watch?");
    advice_on_command(&text, &command_root, BYTES_LITERAL("keys"));
    expect_text(&text, "unknown command \"keys\"; get --prefix --keys-only lists keys");
    advice_on_command(&text, &command_root, BYTES_LITERAL("zzz"));
    expect_text(&text, "unknown command \"zzz\"; help lists the commands");
    buf_deinit(&text);
}

static void control_characters_become_visible(void **state)
{
    (void)state;
    struct buf text = {0};
    escape_text(&text, BYTES_LITERAL("a\tb\n\x1b[2J\x07\x7f\r é \xc2\x9b \xe2\x80\xae \xff\xc3"));
    expect_text(&text, "a\tb\n\\x1b[2J\\x07\\x7f\\r é \\x9b \\u202e \\xff\\xc3");
    buf_deinit(&text);
}

static void expect_signs(const char *before, const char *after, size_t lines_max, const char *expected)
{
    struct difference difference =
        difference_of(bytes_from_string(before), bytes_from_string(after), 1, lines_max);
    struct buf signs = {0};
    for (size_t i = 0; i < difference.count; i++) buf_append_byte(&signs, (uint8_t)difference.lines[i].sign);
    assert_string_equal(buf_string(&signs), expected);
    buf_deinit(&signs);
    free(difference.lines);
}

static void differences_mark_gaps_and_limit_their_search(void **state)
{
    (void)state;
    expect_signs("a\nb\n", "a\nb\n", 9, "@");
    expect_signs("a\nb\nc\nd\ne\nf\ng\n", "a\nb\nc\nD\ne\nf\ng\n", 9, "@ -+ @");
    expect_signs("a\nb\nc\n", "A\nb\nC\n", 3, "-+ -+");
    expect_signs("a\nb\nc\n", "A\nb\nC\n", 2, "---+++");
}

static void differences_show_the_changes_and_little_else(void **state)
{
    (void)state;
    struct buf text = {0};
    difference_lines(&text, BYTES_LITERAL("a\nb\nc\nd\ne\nf\ng\nh\n"),
                     BYTES_LITERAL("a\nb\nc\nd\ne\nF\ng\nh\nnew\n"));
    expect_text(&text, "  ...\n  d\n  e\n- f\n+ F\n  g\n  h\n+ new\n");
    difference_lines(&text, BYTES_LITERAL("same"), BYTES_LITERAL("same"));
    expect_text(&text, "");
    difference_lines(&text, BYTES_LITERAL(""), BYTES_LITERAL("x"));
    expect_text(&text, "+ x\n");
    difference_values(&text, BYTES_EMPTY, BYTES_LITERAL("{\"a\":1,\"b\":2}"),
                      BYTES_LITERAL("{\"a\":1,\"b\":3}"), &(struct value_options){0}, "->");
    expect_text(&text, "  {\n    \"a\": 1,\n-   \"b\": 2\n+   \"b\": 3\n  }\n");
    difference_values(&text, BYTES_EMPTY, BYTES_LITERAL("{\"a\":1}"), BYTES_LITERAL("{ \"a\": 1 }"),
                      &(struct value_options){0}, "->");
    expect_text(&text, "  (only whitespace differs)\n");
    buf_deinit(&text);
}

static void progress_shows_percentage_rate_and_time(void **state)
{
    (void)state;
    struct buf text = {0};
    progress_format(&text, "saving", PROGRESS_BYTES, 30000000, 40000000, 2 * SECOND);
    expect_text(&text, "saving  30 MB of 40 MB   75%  [###############     ]  15 MB/s  2 s");
    progress_format(&text, "importing", PROGRESS_KEYS, 500, 0, SECOND / 2);
    expect_text(&text, "importing  500 keys  0 s");
    progress_format(&text, "defragmenting m1", PROGRESS_BYTES, 0, 0, 3 * SECOND);
    expect_text(&text, "defragmenting m1  3 s");
    buf_deinit(&text);
}

/* Writes the records to a file and reads them again. */
static void check_records(enum record_form form)
{
    static const struct record records[] = {
        {.key = BYTES_LITERAL("/a"), .value = BYTES_LITERAL("text")},
        {.key = BYTES_LITERAL("\xff\x00 \""),
         .value = BYTES_LITERAL("\x00\x01\xfe"),
         .lease = 0x1f,
         .ttl = 60},
        {.key = BYTES_LITERAL("empty"), .value = BYTES_LITERAL("")},
        {.key = BYTES_LITERAL("- : #"), .value = BYTES_LITERAL("  two\n\nlines \n")},
        {.key = BYTES_LITERAL("ends"), .value = BYTES_LITERAL("many\n\n\n")},
        {.key = BYTES_LITERAL("starts"), .value = BYTES_LITERAL("\n x")},
        {.key = BYTES_LITERAL("no"), .value = BYTES_LITERAL("true")},
        {.key = BYTES_LITERAL("del"), .value = BYTES_LITERAL("\x7f\xc2\x85\xef\xbb\xbf\xe2\x80\xa8\r\n\t")},
    };
    enum { COUNT = sizeof(records) / sizeof(records[0]) };
    struct buf text = {0};
    struct record_writer writer = {form, .total = COUNT};
    for (size_t i = 0; i < COUNT; i++) {
        writer.has_revisions = i % 2 == 0;
        record_writer_add(&writer, &records[i], &text);
    }
    record_writer_finish(&writer, &text);
    struct arena *arena = arena_new();
    struct record_file file;
    struct error *error = record_file_parse("records", buf_bytes(&text), RECORD_UNSTATED, arena, &file);
    if (error != NULL) fail_msg("%s in\n%s", error->text, buf_string(&text));
    assert_int_equal(file.records.count, COUNT);
    assert_null(file.incomplete_reason);

    /* Wherever the export is cut, it never passes for a complete one with fewer records. */
    for (size_t size = 0; size < text.size - 1; size++) {
        struct record_file cut;
        error = record_file_parse("cut", bytes_of(text.data, size), RECORD_UNSTATED, arena, &cut);
        assert_true(error != NULL || cut.incomplete_reason != NULL || cut.records.count == 0);
        error_free(error);
    }

    for (size_t i = 0; i < COUNT; i++) {
        const struct record *read = records_find(&file.records, records[i].key);
        assert_non_null(read);
        if (!bytes_equal(read->value, records[i].value))
            fail_msg("record %zu is another one in\n%s", i, buf_string(&text));
        assert_int_equal(read->lease, records[i].lease);
        assert_int_equal(read->ttl, records[i].ttl);
    }
    arena_free(arena);
    buf_deinit(&text);
}

static void records_read_back_from_json_and_yaml(void **state)
{
    (void)state;
    check_records(RECORD_JSON);
    check_records(RECORD_YAML);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(advice_names_the_nearest_command),
        cmocka_unit_test(control_characters_become_visible),
        cmocka_unit_test(differences_mark_gaps_and_limit_their_search),
        cmocka_unit_test(differences_show_the_changes_and_little_else),
        cmocka_unit_test(progress_shows_percentage_rate_and_time),
        cmocka_unit_test(records_read_back_from_json_and_yaml),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
