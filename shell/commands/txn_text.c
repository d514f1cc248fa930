#include "shell/commands/txn_text.h"

#include "base/text.h"
#include "shell/base/advice.h"

#include <ctype.h>

enum { VALUE_SHOWN_MAX = 200 };

static bool is_bare(struct bytes word)
{
    for (size_t i = 0; i < word.size; i++) {
        uint8_t byte = word.data[i];
        if (byte == 0 || byte >= 0x80 || (!isalnum(byte) && strchr("/_.:@%+=,-", byte) == NULL)) return false;
    }
    return word.size > 0 && !word_is_listed("then else end", word, true);
}

/* Whether the word can be written in single quotes, which allow no escapes. `double_quoted` is the same word
 * in Go's quoted form. */
static bool fits_single_quotes(struct bytes word, struct bytes double_quoted)
{
    size_t escapes = bytes_count(word, '"') + bytes_count(word, '\\');
    return !bytes_contains_byte(word, '\'') && double_quoted.size == word.size + escapes + 2;
}

static void write_quoted(struct buf *out, struct bytes word, bool is_literal)
{
    struct buf quoted = {0};
    text_go_quote(&quoted, word);
    bool has_dollar = bytes_contains_byte(word, '$') || bytes_contains_byte(word, '`');
    if ((has_dollar ? is_literal : bytes_contains_byte(word, '"')) &&
        fits_single_quotes(word, buf_bytes(&quoted))) {
        buf_printf(out, "'%.*s'", (int)word.size, (const char *)word.data);
    } else {
        for (size_t i = 0; i < quoted.size; i++) {
            bool is_special = is_literal && (quoted.data[i] == '$' || quoted.data[i] == '`');
            buf_printf(out, is_special ? "\\x%02x" : "%c", quoted.data[i]);
        }
    }
    buf_deinit(&quoted);
}

void txn_text_quoted(struct buf *out, struct bytes word)
{
    write_quoted(out, word, true);
}

void txn_text_word(struct buf *out, struct bytes word)
{
    if (is_bare(word))
        buf_append_bytes(out, word);
    else
        write_quoted(out, word, true);
}

void txn_text_item(struct buf *out, enum line_part_name part, const struct words *words,
                   const struct line_mark *marks)
{
    static const char *const before[] = {
        [LINE_TARGET] = "", [LINE_KEY] = "(", [LINE_OPERATOR] = ") ", [LINE_VALUE] = " "};
    for (size_t i = 0; i < words->count; i++) {
        buf_append_string(out, part == LINE_IF ? before[i] : i > 0 ? " " : "");
        /* Keep the user's quotes: they exempt a range end from the typo check. */
        bool is_quoted = part == LINE_IF
                             ? i == LINE_KEY || i == LINE_VALUE
                             : !is_bare(words->items[i]) || (marks != NULL && marks[i].quote != 0);
        if (is_quoted)
            write_quoted(out, words->items[i], marks == NULL || marks[i].quote == '\'');
        else
            buf_append_bytes(out, words->items[i]);
    }
}

void txn_text_statement(struct buf *out, const struct line_part *parts)
{
    static const char *const first[] = {"if ", "then ", "else "}, *const further[] = {" and ", "; ", "; "};
    for (enum line_part_name part = LINE_IF; part < LINE_PARTS; part++) {
        if (parts[part].count > 0 || part == LINE_THEN) buf_append_string(out, first[part]);
        for (size_t i = 0; i < parts[part].count; i++) {
            txn_text_item(out, part, &parts[part].items[i].words, parts[part].items[i].marks);
            buf_append_string(out, i + 1 < parts[part].count ? further[part] : " ");
        }
    }
    buf_append_string(out, "end");
}

void txn_text_value(struct buf *out, const struct record *record, const struct value_options *options)
{
    struct value *value = value_decode(record->key, record->value, 0, options);
    if (value_is_as_stored(value) && !value_is_masked(value) && value_form(value) != VALUE_BINARY) {
        struct bytes shown = record->value;
        if (shown.size > VALUE_SHOWN_MAX) shown.size = VALUE_SHOWN_MAX;
        while (shown.size < record->value.size && (shown.data[shown.size] & 0xc0) == 0x80) shown.size++;
        write_quoted(out, shown, false);
        if (shown.size < record->value.size) buf_append_string(out, "...");
    } else {
        buf_printf(out, "%zu byte%s (", record->value.size, record->value.size == 1 ? "" : "s");
        value_write_label(value, out);
        buf_append_byte(out, ')');
    }
    value_free(value);
}

void txn_text_compared(struct buf *out, Etcdserverpb__Compare__CompareTarget target,
                       const struct record *record, const struct value_options *options)
{
    if (target == ETCDSERVERPB__COMPARE__COMPARE_TARGET__VALUE)
        txn_text_value(out, record, options);
    else if (target == ETCDSERVERPB__COMPARE__COMPARE_TARGET__LEASE)
        buf_printf(out, "%llx", (unsigned long long)record_number(record, target));
    else
        buf_printf(out, "%lld", (long long)record_number(record, target));
}
