#include "shell/repl/repl_region.h"

#include "base/memory.h"
#include "shell/repl/repl_internal.h"

#include <stdlib.h>
#include <unistd.h>

struct repl_region_row {
    struct bytes codes; /* the row as it was written, with escape sequences */
    size_t width;
};

void repl_region_forget(struct repl_region *region)
{
    arena_free(region->arena);
    *region = (struct repl_region){0};
}

/* Moves the cursor to a row. It moves down with newlines, so that the terminal scrolls at the bottom. */
static void move_to_row(struct repl_region *region, struct buf *out, size_t row)
{
    if (row < region->cursor_row) buf_printf(out, "\x1b[%zuA", region->cursor_row - row);
    for (; region->cursor_row < row; region->cursor_row++) buf_append_byte(out, '\n');
    region->cursor_row = row;
    buf_append_byte(out, '\r');
}

/* Erases the region after a resize. A terminal that became narrower has wrapped the long rows. */
static void erase_after_resize(struct repl_region *region, struct buf *out, size_t columns)
{
    size_t above = region->cursor_column / columns;
    for (size_t i = 0; i < region->cursor_row; i++)
        above += region->rows[i].width > columns ? (region->rows[i].width + columns - 1) / columns : 1;
    region->cursor_row = above;
    move_to_row(region, out, 0);
    buf_append_string(out, "\x1b[J");
    region->count = 0;
}

static void write_rows(struct repl_region *region, struct buf *out, const struct txn_row *rows, size_t count)
{
    size_t columns = repl_columns();
    if (region->count > 0 && columns > 0 && columns != region->columns)
        erase_after_resize(region, out, columns);

    struct arena *arena = arena_new();
    struct repl_region_row *written = arena_alloc(arena, (count + 1) * sizeof(*written));
    struct buf codes = {0};
    bool has_colours = colour_is_wanted(STDOUT_FILENO);
    for (size_t i = 0; i < count; i++) {
        buf_clear(&codes);
        colour_write(&codes, &rows[i].text, has_colours);
        written[i] = (struct repl_region_row){arena_copy(arena, buf_bytes(&codes)),
                                              print_text_width(buf_bytes(&rows[i].text.text))};
        if (i < region->count && bytes_equal(region->rows[i].codes, written[i].codes)) continue;
        move_to_row(region, out, i);
        buf_append_string(out, "\x1b[K");
        buf_append_bytes(out, written[i].codes);
    }
    if (count < region->count) {
        move_to_row(region, out, count);
        buf_append_string(out, "\x1b[J");
    }

    buf_deinit(&codes);
    arena_free(region->arena);
    region->arena = arena;
    region->rows = written;
    region->count = count;
    region->columns = columns;
}

static void flush(struct buf *out)
{
    if (out->size > 0) fwrite(out->data, 1, out->size, stdout);
    fflush(stdout);
    buf_deinit(out);
}

/* Writes the rows, and begins the region below them. */
static void leave_rows(struct repl_region *region, struct buf *out, const struct txn_row *rows, size_t count)
{
    write_rows(region, out, rows, count);
    /* End with a bare newline: a program that reads the output may expect the next text directly after it. */
    move_to_row(region, out, count - 1);
    buf_append_byte(out, '\n');
    region->count = region->cursor_row = region->cursor_column = 0;
}

static void print_rows_above(struct repl_region *region, struct buf *out, const struct txn_layout *layout)
{
    if (region->top > 0 && layout->version != region->printed)
        leave_rows(region, out, layout->rows, region->top);
    region->printed = layout->version;
}

void repl_region_draw(struct repl_region *region, const struct txn_layout *layout, size_t footer,
                      bool prints_all)
{
    size_t body = layout->count - footer, height = repl_rows(), row = layout->cursor_row;
    bool is_cut = layout->count > height && height > 2;
    if (layout->count > height && footer > (height - 1) / 2) footer = (height - 1) / 2;
    size_t count = body + footer + is_cut <= height ? body : height - footer - is_cut;
    size_t margin = count > 4 ? 2 : 0; /* rows above and below the cursor that stay visible */
    if (row < region->top + margin) region->top = row > margin ? row - margin : 0;
    if (row + margin >= region->top + count) region->top = row + margin + 1 - count;
    if (region->top + count > body) region->top = body - count;

    struct buf out = {0};
    if (prints_all) print_rows_above(region, &out, layout);
    struct txn_row *rows = mem_zalloc(count + footer + 1, sizeof(*rows)), *mark = &rows[count + footer];
    for (size_t i = 0; i < count + footer; i++)
        rows[i] = layout->rows[i < count ? region->top + i : body + i - count];
    is_cut = is_cut && count < body;
    coloured_printf(&mark->text, COLOUR_NAME, "%zu rows above, %zu below", region->top,
                    body - count - region->top);
    if (mark->text.text.size > layout->columns)
        mark->text.text.size = mark->text.colours.size = layout->columns;
    write_rows(region, &out, rows, count + footer + is_cut);
    coloured_deinit(&mark->text);
    free(rows);

    if (out.size > 0 || region->cursor_row != row - region->top ||
        region->cursor_column != layout->cursor_column) {
        move_to_row(region, &out, row - region->top);
        if (layout->cursor_column > 0) buf_printf(&out, "\x1b[%zuC", layout->cursor_column);
        region->cursor_column = layout->cursor_column;
    }
    flush(&out);
}

void repl_region_leave(struct repl_region *region, const struct txn_layout *layout)
{
    struct buf out = {0};
    leave_rows(region, &out, layout->rows, layout->count);
    flush(&out);
    repl_region_forget(region);
}
