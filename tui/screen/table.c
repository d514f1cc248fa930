#include "tui/screen/table.h"

#include <assert.h>
#include <limits.h>

static int lowest_rank(const struct table_column *columns, size_t count, int above)
{
    int lowest = INT_MAX;
    for (size_t i = 0; i < count; i++)
        if (columns[i].rank > above && columns[i].rank < lowest) lowest = columns[i].rank;
    return lowest;
}

/* The width of all columns up to this rank, with the blanks between them. */
static int width_up_to(const struct table_column *columns, size_t count, int rank)
{
    int width = 0;
    for (size_t i = 0; i < count; i++)
        if (columns[i].rank <= rank) width += columns[i].width + (width > 0 ? 1 : 0);
    return width;
}

static void lay_out(struct table_layout *layout, const struct table_column *columns, size_t count, int x,
                    int width, bool may_spread)
{
    assert(count > 0 && count <= TABLE_COLUMNS_MAX);
    int rank = lowest_rank(columns, count, INT_MIN);
    for (int next = lowest_rank(columns, count, rank);
         next != INT_MAX && width_up_to(columns, count, next) <= width;
         next = lowest_rank(columns, count, rank))
        rank = next;
    int left = width - width_up_to(columns, count, rank);

    /* Put two blanks between columns, so that titles do not run together, if that takes at most half of the
     * spare room. */
    int gaps = -1;
    for (size_t i = 0; i < count; i++) gaps += columns[i].rank <= rank;
    int gap = may_spread && left >= 2 * gaps ? 2 : 1;
    left -= (gap - 1) * gaps;

    layout->count = 0;
    for (size_t i = 0; i < count; i++) {
        if (columns[i].rank > rank) continue;
        int more = columns[i].width_max - columns[i].width;
        more = more < 0 ? 0 : more;
        more = more > left ? (left < 0 ? 0 : left) : more;
        left -= more;
        layout->shown[layout->count++] =
            (struct table_slot){i, columns[i].title, columns[i].align, x, columns[i].width + more};
        x += columns[i].width + more + gap;
    }
}

void table_layout(struct table_layout *layout, const struct table_column *columns, size_t count, int x,
                  int width)
{
    lay_out(layout, columns, count, x, width, false);
}

void table_layout_without(struct table_layout *layout, const struct table_column *columns, size_t count,
                          uint32_t hidden, int x, int width)
{
    struct table_column left[TABLE_COLUMNS_MAX];
    assert(count <= TABLE_COLUMNS_MAX);
    for (size_t i = 0; i < count; i++) {
        left[i] = columns[i];
        /* a column of this rank is never shown */
        if (i > 0 && (hidden >> i & 1) != 0) left[i].rank = INT_MAX;
    }
    lay_out(layout, left, count, x, width, true);
}

/* Draws a number that is too wide for its column. Drops the commas first, and then the leading digits,
 * because counters differ in their last digits. */
static void draw_number(struct canvas *canvas, int x, int y, int width, enum style style, const char *text)
{
    char digits[32];
    int count = 0;
    for (; *text != 0 && count + 1 < (int)sizeof(digits); text++)
        if (*text != ',') digits[count++] = *text;
    digits[count] = 0;
    if (count <= width)
        canvas_right(canvas, x, y, width, style, digits);
    else
        canvas_printf(canvas, x, y, style, "%s%s", canvas->glyphs->ellipsis, digits + count - width + 1);
}

struct table_slot table_slot(const struct table_layout *layout, size_t column)
{
    for (size_t i = 0; i < layout->count; i++)
        if (layout->shown[i].column == column) return layout->shown[i];
    return (struct table_slot){.width = 0};
}

void table_put(const struct table_row *row, size_t column, enum style style, const char *text)
{
    struct table_slot slot = table_slot(row->layout, column);
    if (row->y < 0 || slot.width == 0) return;

    if (slot.align == TABLE_LEFT)
        canvas_left(row->canvas, slot.x, row->y, slot.width, style, text);
    else if (slot.align == TABLE_NAME)
        canvas_middle(row->canvas, slot.x, row->y, slot.width, style, bytes_from_string(text));
    else if ((int)strlen(text) > slot.width && text[strspn(text, "0123456789,")] == 0)
        draw_number(row->canvas, slot.x, row->y, slot.width, style, text);
    else
        canvas_right(row->canvas, slot.x, row->y, slot.width, style, text);
    if (row->is_live) canvas_live(row->canvas, slot.x, row->y, slot.width);
}

void table_draw_header(struct canvas *canvas, const struct table_layout *layout, int y)
{
    const struct table_row row = {canvas, layout, .y = y};
    for (size_t i = 0; i < layout->count; i++)
        table_put(&row, layout->shown[i].column, STYLE_HEADING, layout->shown[i].title);
}
