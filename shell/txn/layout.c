#include "shell/txn/layout.h"

#include "base/array.h"
#include "base/escape.h"
#include "base/memory.h"
#include "base/text.h"
#include "shell/script/highlight.h"
#include "shell/txn/preview.h"

#include <stdlib.h>

enum {
    COLUMNS_MIN = 12,
    NOTE_COLUMN_MAX = 50,
    NOTE_WIDTH_MIN = 20, /* with fewer free columns, a long note gets its own row */
    GAP = 2,
};

/* The position where the next text is written, in the layout's last row. */
struct pen {
    struct txn_layout *layout;
    size_t column;
    size_t indent; /* the indent of continuation rows */
};

void txn_layout_clear(struct txn_layout *layout)
{
    for (size_t i = 0; i < layout->count; i++) coloured_deinit(&layout->rows[i].text);
    free(layout->rows);
    layout->rows = NULL;
    layout->count = layout->cursor_row = layout->cursor_column = 0;
}

static size_t columns_of(const struct txn_layout *layout)
{
    return layout->columns > COLUMNS_MIN ? layout->columns : COLUMNS_MIN;
}

static struct txn_row *last_row(const struct pen *pen)
{
    return &pen->layout->rows[pen->layout->count - 1];
}

static void pad_to(struct pen *pen, size_t column)
{
    if (column <= pen->column) return;
    coloured_printf(&last_row(pen)->text, COLOUR_PLAIN, "%*s", (int)(column - pen->column), "");
    pen->column = column;
}

static struct pen new_row(struct txn_layout *layout, struct txn_row row, size_t indent)
{
    ARRAY_ADD(layout->rows, layout->count, (struct txn_row){.kind = row.kind, .place = row.place});
    struct pen pen = {layout, 0, indent};
    pad_to(&pen, indent);
    return pen;
}

/* Puts the character at `at` into `shown`, escaped if it is not printable. Returns its size in the text. */
static size_t show_character(const struct coloured *text, size_t at, struct buf *shown)
{
    uint32_t code = 0;
    size_t size = text_utf8_decode(bytes_skip(buf_bytes(&text->text), at), &code);
    buf_clear(shown);
    if (size == 1 && (code == '\t' || code == '\n'))
        buf_append_string(shown, code == '\t' ? "\\t" : "\\n");
    else
        escape_text(shown, bytes_of(text->text.data + at, size > 0 ? size : 1));
    return size > 0 ? size : 1;
}

/* The columns that the text takes from `at` up to `end`. */
static size_t width_between(const struct coloured *text, size_t at, size_t end)
{
    struct buf shown = {0};
    size_t width = 0;
    while (at < end) {
        at += show_character(text, at, &shown);
        width += print_text_width(buf_bytes(&shown));
    }
    buf_deinit(&shown);
    return width;
}

static size_t word_width(const struct coloured *text, size_t at)
{
    const uint8_t *space = memchr(text->text.data + at, ' ', text->text.size - at);
    return width_between(text, at, space != NULL ? (size_t)(space - text->text.data) : text->text.size);
}

/* The row and column at which a byte offset of a text was placed. */
struct position {
    size_t offset, row, column;
};

static void write_wrapped(struct pen *pen, const struct coloured *text, bool at_spaces,
                          struct position *positions, size_t count)
{
    struct buf shown = {0};
    size_t columns = columns_of(pen->layout);
    for (size_t at = 0, size = 0; at <= text->text.size; at += size) {
        bool is_end = at == text->text.size;
        size = is_end ? 1 : show_character(text, at, &shown);
        size_t width = is_end ? 0 : print_text_width(buf_bytes(&shown));
        bool begins_word =
            at_spaces && !is_end && at > 0 && text->text.data[at - 1] == ' ' && text->text.data[at] != ' ';
        size_t needed = begins_word ? word_width(text, at) : width;
        if (at_spaces && !is_end && text->text.data[at] == ' ' && pen->column >= columns &&
            (count == 0 || positions[0].offset != at))
            continue;
        if (pen->column + needed > columns && pen->column > pen->indent)
            *pen = new_row(pen->layout, *last_row(pen), pen->indent);

        for (size_t i = 0; i < count; i++)
            if (positions[i].offset >= at && positions[i].offset - at < size)
                positions[i] = (struct position){positions[i].offset, pen->layout->count - 1, pen->column};
        if (!is_end && text->text.data[at] == '\n' && last_row(pen)->kind == TXN_ROW_LINE) {
            *pen = new_row(pen->layout, *last_row(pen), pen->indent);
            continue;
        }
        if (!is_end) coloured_add(&last_row(pen)->text, text->colours.data[at], buf_bytes(&shown));
        pen->column += width;
    }
    buf_deinit(&shown);
}

/* ---- A line with its note and errors ---- */

static void add_note(struct pen *pen, struct coloured *note)
{
    size_t columns = columns_of(pen->layout), width = width_between(note, 0, note->text.size);
    size_t usual = columns * 5 / 8 < NOTE_COLUMN_MAX ? columns * 5 / 8 : NOTE_COLUMN_MAX;
    size_t start = pen->column + GAP > usual ? pen->column + GAP : usual;
    if (start + (width < NOTE_WIDTH_MIN ? width : NOTE_WIDTH_MIN) > columns) {
        *pen = new_row(pen->layout, (struct txn_row){0}, 0);
        start = usual + NOTE_WIDTH_MIN <= columns ? usual : pen->layout->indent + GAP;
    }
    pad_to(pen, start);

    if (start + width > columns) {
        const char *more = pen->layout->is_ascii ? "..." : "…";
        size_t room = columns - start - print_text_width(bytes_from_string(more)), size = 0;
        struct buf shown = {0};
        for (size_t used = 0, next = 0;; size += next) {
            next = show_character(note, size, &shown);
            used += print_text_width(buf_bytes(&shown));
            if (used > room) break;
        }
        buf_deinit(&shown);
        note->text.size = note->colours.size = size;
        coloured_printf(note, COLOUR_DIM, "%s", more);
    }
    write_wrapped(pen, note, false, NULL, 0);
}

/* Adds a row for an error or warning: `sign` at this column, followed by the wrapped sentence. */
static void add_annotation(struct txn_layout *layout, size_t column, const char *sign, const char *sentence)
{
    struct coloured text = {0};
    struct pen pen = new_row(layout, (struct txn_row){0}, layout->indent);
    pad_to(&pen, column);
    pen.indent = layout->indent + GAP;
    coloured_printf(&text, COLOUR_BAD, "%s %s", sign, sentence);
    write_wrapped(&pen, &text, true, NULL, 0);
    coloured_deinit(&text);
}

static void add_line(struct txn_layout *layout, const struct txn_editor *editor, struct txn_place place)
{
    static const struct txn_line empty;
    const struct txn_line *line = txn_draft_line(&editor->draft, place);
    if (line == NULL) line = &empty;
    bool is_here = place.part == editor->at.part && place.line == editor->at.line;
    bool shows_errors = !is_here || !editor->is_typing, is_wrong = shows_errors && line->mistake.text != NULL;

    struct coloured text = {0};
    coloured_add(&text, COLOUR_PLAIN, line->text);
    highlight_item(&text, place.part);
    size_t wrong = line->mistake.at < line->text.size ? line->mistake.at : line->text.size, end = wrong;
    while (end < line->text.size && strchr(" ()", line->text.data[end]) == NULL) end++;
    if (is_wrong) coloured_paint(&text, wrong, end, COLOUR_MISTAKE);

    struct position positions[] = {{.offset = wrong}, {.offset = editor->cursor}};
    struct pen pen = new_row(layout, (struct txn_row){.kind = TXN_ROW_LINE, .place = place}, layout->indent);
    write_wrapped(&pen, &text, false, positions, 2);
    if (is_here) {
        layout->cursor_row = positions[1].row;
        layout->cursor_column = positions[1].column;
    }

    coloured_clear(&text);
    if (line->mistake.text == NULL && !layout->is_sent)
        txn_preview_line(&text, line, &editor->values, layout->is_ascii);
    if (text.text.size > 0) add_note(&pen, &text);
    coloured_deinit(&text);
    if (is_wrong)
        add_annotation(layout, positions[0].row + 1 == layout->count ? positions[0].column : 0, "^",
                       line->mistake.text);
    if (is_wrong || !shows_errors || layout->is_sent) return;

    struct arena *arena = arena_new();
    const char *const remarks[] = {line->warning, txn_preview_caution(&editor->draft, place, arena)};
    for (size_t i = 0; i < ARRAY_COUNT(remarks); i++)
        if (remarks[i] != NULL) add_annotation(layout, 0, layout->is_ascii ? "!" : "▲", remarks[i]);
    arena_free(arena);
}

/* ---- The whole transaction ---- */

void txn_layout_add(struct txn_layout *layout, const struct coloured *text, size_t cursor)
{
    struct pen pen = new_row(layout, (struct txn_row){0}, 0);
    struct position position = {.offset = cursor};
    write_wrapped(&pen, text, true, &position, 1);
    if (cursor == SIZE_MAX) return;
    layout->cursor_row = position.row;
    layout->cursor_column = position.column;
}

void txn_layout_add_draft(struct txn_layout *layout, struct txn_editor *editor)
{
    const struct txn_draft *draft = &editor->draft;
    txn_draft_check(&editor->draft);
    layout->version = draft->last_serial;
    enum line_part_name last = LINE_ELSE;
    while (last > editor->reached && draft->counts[last] == 0) last--;
    for (struct txn_place place = {LINE_IF, 0}; place.part <= last; place.part++) {
        struct coloured heading = {0};
        struct pen pen = new_row(layout, (struct txn_row){.kind = TXN_ROW_HEADING}, 0);
        coloured_printf(&heading, COLOUR_PLAIN, "%s", layout->headings[place.part]);
        write_wrapped(&pen, &heading, true, NULL, 0);
        coloured_deinit(&heading);
        for (place.line = 0; place.line < draft->counts[place.part] + !layout->is_sent; place.line++)
            add_line(layout, editor, place);
    }
}

void txn_layout_hint(struct coloured *out, const struct txn_editor *editor)
{
    if (editor->notice.size > 0)
        coloured_add(out, COLOUR_NAME, buf_bytes(&editor->notice));
    else if (bytes_contains_byte(buf_bytes(&editor->line), '\n') && txn_editor_line_continues(editor))
        coloured_printf(out, COLOUR_NAME,
                        "the value goes on until you close its quote or bracket; Ctrl-U clears it");
    else if (editor->at.part == LINE_IF)
        coloured_printf(out, COLOUR_DIM,
                        "value(KEY) = TEXT   mod(KEY) > 0   also version, create, lease and !=");
    else if (!txn_editor_is_at_end(editor))
        coloured_printf(out, COLOUR_DIM,
                        "put KEY VALUE   get KEY   del KEY   with --prefix and other options");
}
