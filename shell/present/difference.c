#include "shell/present/difference.h"

#include "base/escape.h"
#include "base/memory.h"
#include "shell/present/printer.h"
#include "shell/present/value_text.h"

#include <stdlib.h>

enum {
    /* The limit on old lines times new lines. A larger part is shown as entirely changed. */
    PAIRS_MAX = 4 * 1000 * 1000,
    /* Limits memory: each line takes 40 bytes, and a few kilobytes of gzip may hold millions of lines. */
    LINES_MAX = 2 * 1000 * 1000,
    COLUMNS = 80,
};

#define ONLY_ENCODING "  (only the encoding differs)\n"

struct lines {
    struct bytes *items;
    size_t count;
};

static struct lines split(struct bytes text)
{
    struct lines lines = {mem_zalloc(bytes_count(text, '\n') + 1, sizeof(struct bytes)), 0};
    while (text.size > 0) lines.items[lines.count++] = bytes_split(&text, '\n');
    return lines;
}

static void add(struct difference *difference, char sign, struct bytes text)
{
    difference->lines[difference->count++] = (struct difference_line){sign, text};
}

/* Compares lines by their longest common subsequence (LCS). lengths[i][j] is the length of the LCS of
 * before[i..] and after[j..]. */
static void compare_by_lcs(struct difference *difference, struct lines before, struct lines after,
                           size_t lines_max)
{
    size_t i = 0, j = 0, width = after.count + 1;
    bool fits =
        before.count <= lines_max && after.count <= lines_max && before.count * after.count <= PAIRS_MAX;
    uint32_t *lengths = fits ? mem_zalloc((before.count + 1) * width, sizeof(*lengths)) : NULL;
    for (size_t row = before.count; fits && row-- > 0;)
        for (size_t column = after.count; column-- > 0;) {
            uint32_t down = lengths[(row + 1) * width + column], right = lengths[row * width + column + 1];
            lengths[row * width + column] = bytes_equal(before.items[row], after.items[column])
                                                ? lengths[(row + 1) * width + column + 1] + 1
                                                : (down > right ? down : right);
        }

    while (fits && i < before.count && j < after.count) {
        if (bytes_equal(before.items[i], after.items[j])) {
            add(difference, ' ', before.items[i++]);
            j++;
        } else if (lengths[(i + 1) * width + j] >= lengths[i * width + j + 1]) {
            add(difference, '-', before.items[i++]);
        } else {
            add(difference, '+', after.items[j++]);
        }
    }
    while (i < before.count) add(difference, '-', before.items[i++]);
    while (j < after.count) add(difference, '+', after.items[j++]);
    free(lengths);
}

/* The index of the only line with this text; SIZE_MAX if there are none or several. */
static size_t find_unique(struct lines lines, struct bytes text)
{
    size_t found = SIZE_MAX;
    for (size_t i = 0; i < lines.count; i++) {
        if (!bytes_equal(lines.items[i], text)) continue;
        if (found != SIZE_MAX) return SIZE_MAX;
        found = i;
    }
    return found;
}

/* Compares two texts. Long texts are first split at a line that occurs once in each, as in patience diff. */
static void compare_in_parts(struct difference *difference, struct lines before, struct lines after,
                             size_t lines_max)
{
    enum { PAIRS_UNDIVIDED = 10 * 1000, TRIES = 32 };
    bool divides = before.count * after.count > PAIRS_UNDIVIDED && before.count > 4 * TRIES;
    for (size_t i = before.count / 2; divides && i < before.count / 2 + TRIES; i++) {
        size_t j = find_unique(after, before.items[i]);
        if (j == SIZE_MAX || find_unique(before, before.items[i]) != i) continue;
        compare_in_parts(difference, (struct lines){before.items, i}, (struct lines){after.items, j},
                         lines_max);
        add(difference, ' ', before.items[i]);
        compare_in_parts(difference, (struct lines){before.items + i + 1, before.count - i - 1},
                         (struct lines){after.items + j + 1, after.count - j - 1}, lines_max);
        return;
    }
    compare_by_lcs(difference, before, after, lines_max);
}

/* Replaces each run of common lines that are far from a change by one '@'. */
static void keep_context(struct difference *difference, size_t context)
{
    size_t count = difference->count, next_change = 0, shown_until = 0;
    bool skips = false;
    difference->count = 0;
    for (size_t i = 0; i < count; i++) {
        struct difference_line line = difference->lines[i];
        if (next_change < i) next_change = i;
        while (next_change < count && difference->lines[next_change].sign == ' ') next_change++;
        if (line.sign != ' ') shown_until = i + context + 1;
        bool near = i < shown_until || (next_change < count && next_change - i <= context);
        if (near)
            add(difference, line.sign, line.text);
        else if (!skips)
            add(difference, '@', BYTES_EMPTY);
        skips = !near;
    }
}

struct difference difference_of(struct bytes before, struct bytes after, size_t context, size_t lines_max)
{
    struct lines a = split(before), b = split(after);
    struct difference difference = {mem_zalloc(a.count + b.count + 1, sizeof(*difference.lines)), 0};
    size_t head = 0, tail = 0, least = a.count < b.count ? a.count : b.count;
    while (head < least && bytes_equal(a.items[head], b.items[head])) head++;
    while (tail < least - head && bytes_equal(a.items[a.count - tail - 1], b.items[b.count - tail - 1]))
        tail++;
    for (size_t i = 0; i < head; i++) add(&difference, ' ', a.items[i]);
    compare_in_parts(&difference, (struct lines){a.items + head, a.count - head - tail},
                     (struct lines){b.items + head, b.count - head - tail}, lines_max);
    for (size_t i = a.count - tail; i < a.count; i++) add(&difference, ' ', a.items[i]);
    keep_context(&difference, context);
    free(a.items);
    free(b.items);
    return difference;
}

void difference_lines(struct buf *out, struct bytes before, struct bytes after)
{
    if (bytes_count(before, '\n') + bytes_count(after, '\n') > LINES_MAX && !bytes_equal(before, after)) {
        buf_append_string(out, "  (too many lines to compare)\n");
        return;
    }
    struct difference difference = difference_of(before, after, DIFFERENCE_CONTEXT, SIZE_MAX);
    for (size_t i = 0; i < difference.count; i++) {
        const struct difference_line *line = &difference.lines[i];
        if (line->sign != '@') {
            buf_printf(out, "%c ", line->sign);
            buf_append_bytes(out, line->text);
            buf_append_byte(out, '\n');
        } else if (i + 1 < difference.count) {
            buf_append_string(out, "  ...\n");
        }
    }
    free(difference.lines);
}

void difference_indent(struct buf *out, struct bytes lines, int blanks)
{
    while (lines.size > 0) {
        buf_printf(out, "%*s", blanks, "");
        buf_append_bytes(out, bytes_split(&lines, '\n'));
        buf_append_byte(out, '\n');
    }
}

struct field_changes {
    struct buf *out;
    const char *arrow;
};

/* Writes one changed field. A multi-line text, such as a file in a ConfigMap, is shown as a line diff. */
static void write_field(void *context, const struct value_change *change)
{
    const struct field_changes *changes = context;
    struct buf lines = {0};
    if (change->old_text.data != NULL) difference_lines(&lines, change->old_text, change->new_text);
    if (lines.size > 0)
        buf_append_bytes(changes->out, change->path);
    else
        value_write_change(change, changes->arrow, changes->out);
    buf_append_byte(changes->out, '\n');
    difference_indent(changes->out, buf_bytes(&lines), 2);
    buf_deinit(&lines);
}

static bool is_opaque(const struct value *value)
{
    enum value_form form = value_form(value);
    return form == VALUE_BINARY || form == VALUE_ENCRYPTED || form == VALUE_MASKED;
}

static void write_size(struct buf *out, char sign, const struct value *value, size_t size)
{
    buf_printf(out, "%c ", sign);
    if (!value_is_as_stored(value)) {
        value_write_label(value, out);
        buf_append_string(out, ", ");
    }
    buf_printf(out, "%zu bytes%s\n", size, sign == '+' ? ", changed" : "");
}

static void write_lines(struct buf *out, const struct value *before, const struct value *after)
{
    struct buf old = {0}, new = {0};
    value_write(before, COLUMNS, &old);
    value_write(after, COLUMNS, &new);
    /* The same JSON in two layouts has no visible difference, although the bytes differ. */
    if (bytes_equal(buf_bytes(&old), buf_bytes(&new)))
        buf_append_string(out, value_is_as_stored(before) && value_is_as_stored(after)
                                   ? "  (only whitespace differs)\n"
                                   : ONLY_ENCODING);
    else
        difference_lines(out, buf_bytes(&old), buf_bytes(&new));
    buf_deinit(&old);
    buf_deinit(&new);
}

void difference_values(struct buf *out, struct bytes key, struct bytes before, struct bytes after,
                       const struct value_options *options, const char *arrow)
{
    if (bytes_equal(before, after)) return;
    struct value *old = value_decode(key, before, 0, options), *new = value_decode(key, after, 0, options);
    size_t start = out->size;
    if (value_can_compare(old, new)) {
        value_compare(old, new, write_field, &(struct field_changes){out, arrow});
        if (out->size == start) buf_append_string(out, ONLY_ENCODING);
    } else if (is_opaque(old) || is_opaque(new)) {
        write_size(out, '-', old, before.size);
        write_size(out, '+', new, after.size);
    } else {
        write_lines(out, old, new);
    }
    value_free(old);
    value_free(new);
}

/* As escape_text, but lines may end with CRLF. */
static void append_visible(struct buf *out, struct bytes text)
{
    for (const uint8_t *end; (end = bytes_find(text, BYTES_LITERAL("\r\n"))) != NULL;) {
        size_t size = (size_t)(end - text.data);
        escape_text(out, bytes_of(text.data, size));
        buf_append_string(out, "\r\n");
        text = bytes_of(end + 2, text.size - size - 2);
    }
    escape_text(out, text);
}

void difference_key(struct buf *out, struct bytes key, const struct bytes *before, const struct bytes *after,
                    const struct value_options *options)
{
    struct buf text = {0}, lines = {0};
    buf_append_string(&text, before == NULL ? "+ " : after == NULL ? "- " : "~ ");
    value_format_line(key, &text);
    buf_append_byte(&text, '\n');
    if (before != NULL && after != NULL) difference_values(&lines, key, *before, *after, options, "→");
    difference_indent(&text, buf_bytes(&lines), 4);
    append_visible(out, buf_bytes(&text));
    buf_deinit(&lines);
    buf_deinit(&text);
}
