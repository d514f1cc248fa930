#include "tui/data/value_paint.h"

#include "base/text.h"
#include "shell/present/difference.h"
#include "tui/data/diff.h"

#include <stdlib.h>

enum {
    COLUMNS = 80,
    DIFF_LINES_MAX = 400 * 1000,  /* no diff is made if both values total this many lines */
    BRIEF_SEARCH_LINES_MAX = 600, /* limits the search of difference_of for a small pane */
    HEAD_SHOWN = 12,              /* bytes shown before the change when a long line is cut */
};

bool value_look_equal(const struct value_look *a, const struct value_look *b)
{
    return a->columns == b->columns && a->glyphs == b->glyphs &&
           a->options.shows_secrets == b->options.shows_secrets &&
           a->options.shows_managed_fields == b->options.shows_managed_fields;
}

void value_paint(struct coloured *out, const struct value *value, int columns)
{
    size_t start = out->text.size;
    value_write(value, columns, &out->text);
    coloured_add(out, COLOUR_PLAIN, BYTES_EMPTY);

    enum value_form form = value_form(value);
    if (form == VALUE_JSON) coloured_paint_json(out, start);
    if (form == VALUE_YAML || form == VALUE_KUBERNETES || form == VALUE_CBOR || form == VALUE_PROTOBUF)
        coloured_paint_yaml(out, start);
}

/* ---- Differences ---- */

/* Writes a - or + line of a diff. If the line has a counterpart, `partner`, highlights where the two differ. */
static void paint_changed_line(struct coloured *out, const struct difference_line *line,
                               const struct difference_line *partner, bool is_brief,
                               const struct value_look *look)
{
    struct bytes text = line->text;
    struct diff_ends same =
        partner != NULL ? diff_common_ends(text, partner->text) : (struct diff_ends){0, 0};
    enum colour colour = line->sign == '+' ? COLOUR_GOOD : COLOUR_BAD;
    coloured_printf(out, colour, "%c ", line->sign);

    size_t at = partner != NULL ? bytes_common_prefix(text, partner->text) : 0;
    at = is_brief && at > HEAD_SHOWN && (int)at + HEAD_SHOWN > look->columns ? at - HEAD_SHOWN : 0;
    while (at > 0 && (text.data[at] & 0xc0) == 0x80) at--;
    if (at > 0) coloured_printf(out, COLOUR_DIM, "%s", look->glyphs->ellipsis);

    size_t change_end = text.size - same.tail, trailing = bytes_trim_end(text, " \t\r").size;
    while (at < text.size) {
        bool differs = same.head + same.tail > 0 && at >= same.head && at < change_end;
        const char *sign = text.data[at] == '\t'   ? look->glyphs->arrow
                           : text.data[at] == '\r' ? "\\r"
                           : at >= trailing        ? look->glyphs->track
                                                   : NULL;
        size_t end = at + 1;
        while (sign == NULL && end < trailing && end != same.head && end != change_end &&
               text.data[end] >= ' ')
            end++;
        coloured_add(out, differs ? COLOUR_DANGER : colour,
                     sign != NULL ? bytes_from_string(sign) : bytes_of(text.data + at, end - at));
        at = end;
    }
}

static size_t run_length(const struct difference *difference, size_t from, char sign)
{
    size_t to = from;
    while (to < difference->count && difference->lines[to].sign == sign) to++;
    return to - from;
}

static void paint_lines(struct coloured *out, struct bytes before, struct bytes after, size_t context,
                        const struct value_look *look)
{
    bool is_brief = context < DIFF_LINES_MAX;
    struct difference difference =
        difference_of(before, after, context, is_brief ? BRIEF_SEARCH_LINES_MAX : SIZE_MAX);
    for (size_t i = 0; i < difference.count;) {
        const struct difference_line *lines = &difference.lines[i];
        size_t removed = run_length(&difference, i, '-'), added = run_length(&difference, i + removed, '+');
        for (size_t k = 0; k < removed + added; k++) {
            bool has_partner = k < removed ? k < added : k - removed < removed;
            paint_changed_line(out, &lines[k],
                               !has_partner ? NULL : &lines[k < removed ? k + removed : k - removed],
                               is_brief, look);
            coloured_add(out, COLOUR_PLAIN, BYTES_LITERAL("\n"));
        }

        if (lines->sign == ' ')
            coloured_printf(out, COLOUR_PLAIN, "  %.*s\n", (int)lines->text.size, lines->text.data);
        if (lines->sign == '@' && context > 0)
            coloured_printf(out, COLOUR_DIM, "%s\n", look->glyphs->ellipsis);
        i += removed + added > 0 ? removed + added : 1;
    }
    free(difference.lines);
}

static bool is_stored_text(const struct value *value)
{
    return value_is_as_stored(value) && value_form(value) != VALUE_BINARY && value_form(value) != VALUE_EMPTY;
}

static void paint_difference(struct coloured *out, struct bytes key, const struct bytes stored[2],
                             size_t context, const struct value_look *look)
{
    struct buf texts[2] = {{0}, {0}};
    bool are_text = true;
    for (size_t i = 0; i < 2; i++) {
        struct value *value = value_decode(key, stored[i], 0, &look->options);
        value_write(value, look->columns - 2, &texts[i]);
        are_text &= is_stored_text(value);
        value_free(value);
    }

    /* Formatting hides differences in JSON's white space and in the final newline. Show them, as programs may care. */
    bool look_alike = bytes_equal(buf_bytes(&texts[0]), buf_bytes(&texts[1]));
    for (size_t i = 0; i < 2 && are_text && !bytes_equal(stored[0], stored[1]); i++) {
        bool ends_line = stored[i].data[stored[i].size - 1] == '\n';
        if (look_alike) {
            buf_clear(&texts[i]);
            buf_append_bytes(&texts[i], stored[i]);
        }
        if (ends_line && stored[1 - i].data[stored[1 - i].size - 1] != '\n')
            buf_append_string(&texts[i], "(a newline at the end)\n");
    }

    if (bytes_equal(stored[0], stored[1])) {
        coloured_printf(out, COLOUR_DIM, stored[0].size == 0 ? "(empty)\n" : "(the same value)\n");
    } else if (look_alike && !are_text) {
        difference_values(&out->text, key, stored[0], stored[1], &look->options, look->glyphs->arrow);
        coloured_add(out, COLOUR_DANGER, BYTES_EMPTY);
    }
    if (bytes_count(buf_bytes(&texts[0]), '\n') + bytes_count(buf_bytes(&texts[1]), '\n') >= DIFF_LINES_MAX)
        coloured_printf(out, COLOUR_DIM, "(too many lines to compare)\n");
    else if (!bytes_equal(buf_bytes(&texts[0]), buf_bytes(&texts[1])))
        paint_lines(out, buf_bytes(&texts[0]), buf_bytes(&texts[1]), context, look);
    else if (context > 0)
        coloured_add(out, COLOUR_PLAIN, buf_bytes(&texts[1]));
    buf_deinit(&texts[0]);
    buf_deinit(&texts[1]);
}

void value_paint_diff(struct coloured *out, struct bytes key, struct bytes before, struct bytes after,
                      const struct value_look *look)
{
    paint_difference(out, key, (const struct bytes[]){before, after}, DIFF_LINES_MAX, look);
}

void value_paint_change(struct coloured *out, struct bytes key, struct bytes before, struct bytes after,
                        size_t context, const struct value_look *look)
{
    struct value *value = value_decode(key, after, 0, &look->options);
    if (value_is_as_stored(value) || before.size == 0 || bytes_equal(before, after)) {
        paint_difference(out, key, (const struct bytes[]){before, after}, context, look);
    } else {
        difference_values(&out->text, key, before, after, &look->options, look->glyphs->arrow);
        coloured_add(out, COLOUR_PLAIN, BYTES_EMPTY);
    }
    value_free(value);
}

/* ---- Plain text ---- */

/* Appends the readable parts of binary data, like strings(1). Other bytes become newlines. */
static void append_readable_parts(struct bytes stored, struct buf *out)
{
    size_t at = out->size;
    buf_append_bytes(out, stored);
    while (at < out->size) {
        uint32_t code = out->data[at];
        size_t size = code < 0x80 ? 1 : text_utf8_decode(bytes_of(out->data + at, out->size - at), &code);
        if (size == 0 || code == 0) out->data[at] = '\n';
        at += size == 0 ? 1 : size;
    }
}

void value_searched_text(struct bytes key, struct bytes stored, int64_t revision,
                         const struct value_options *options, struct buf *out)
{
    struct value *value = value_decode(key, stored, revision, options);
    if (!value_is_as_stored(value) || value_form(value) == VALUE_JSON) value_write(value, COLUMNS, out);
    /* Leave out compressed and encrypted bytes, which could only match by chance. */
    if (!value_is_unpacked(value) && value_form(value) != VALUE_ENCRYPTED) append_readable_parts(stored, out);
    value_free(value);
}

const char *value_copied_text(struct bytes key, struct bytes stored, int64_t revision,
                              const struct value_options *options, struct buf *out)
{
    struct value *value = value_decode(key, stored, revision, options);
    bool is_bytes = value_is_as_stored(value) || value_form(value) == VALUE_ENCRYPTED;
    const char *name = is_bytes                 ? "the value"
                       : value_is_masked(value) ? "the masked value"
                                                : "the decoded value";
    if (is_bytes)
        buf_append_bytes(out, stored);
    else
        value_write(value, COLUMNS, out);
    value_free(value);
    return name;
}
