#include "tui/views/text_box.h"

#include "base/array.h"

#include <stdlib.h>

void text_box_deinit(struct text_box *box)
{
    coloured_deinit(&box->text);
    free(box->starts);
    box->starts = NULL;
}

static struct bytes between(const struct text_box *box, size_t start, size_t end)
{
    return bytes_of(box->text.text.data + start, end - start);
}

void text_box_split(struct text_box *box, const struct glyphs *glyphs, int columns)
{
    const struct buf *text = &box->text.text;
    box->count = 0;
    for (size_t at = 0, end = 0; at < text->size;) {
        ARRAY_ADD(box->starts, box->count, (uint32_t)at);
        while (end < text->size && text->data[end] != '\n') end++;
        at += columns > 0 ? canvas_fitting_size(glyphs, between(box, at, end), columns) : end - at;
        if (at == end) at = ++end;
    }
    if (columns > 0) box->left = 0;
}

void text_box_fit(struct text_box *box, size_t height)
{
    size_t last = box->count > height ? box->count - height : 0;
    box->height = height;
    if (box->top > last) box->top = last;
}

void text_box_scroll(struct text_box *box, long rows)
{
    box->top = (long)box->top + rows < 0 ? 0 : (size_t)((long)box->top + rows);
    text_box_fit(box, box->height);
}

size_t text_box_offset(const struct text_box *box, size_t row)
{
    return row < box->count ? box->starts[row] : box->text.text.size;
}

struct bytes text_box_row(const struct text_box *box, size_t row)
{
    struct bytes text = between(box, text_box_offset(box, row), text_box_offset(box, row + 1));
    if (text.size > 0 && text.data[text.size - 1] == '\n') text.size--;
    return text;
}

size_t text_box_row_of(const struct text_box *box, size_t offset)
{
    size_t low = 0, high = box->count;
    while (low + 1 < high) {
        size_t middle = (low + high) / 2;
        *(text_box_offset(box, middle) <= offset ? &low : &high) = middle;
    }
    return low;
}

/* The offset of the row's first byte that is not scrolled out of sight to the left. */
static size_t first_visible(const struct text_box *box, const struct glyphs *glyphs, size_t row)
{
    size_t hidden = box->left == 0 ? 0 : canvas_fitting_size(glyphs, text_box_row(box, row), box->left);
    return text_box_offset(box, row) + hidden;
}

void text_box_reveal(struct text_box *box, size_t offset, const struct glyphs *glyphs, int width)
{
    if (box->count == 0) return;
    size_t row = text_box_row_of(box, offset), above = box->height / 3;
    if (row < box->top || row >= box->top + box->height) box->top = row > above ? row - above : 0;
    text_box_fit(box, box->height);

    /* Scroll sideways so that the text from `offset` on gets at least a third of the width, unless the whole row
     * fits. */
    struct bytes text = text_box_row(box, row);
    int column = 0;
    for (size_t at = text_box_offset(box, row); at < offset; column += width / 3 + 1)
        at += canvas_fitting_size(glyphs, between(box, at, offset), width / 3 + 1);
    bool fits = canvas_fitting_size(glyphs, text, width) == text.size;
    box->left = fits || column <= width * 2 / 3 + 2 ? 0 : column - width * 2 / 3;
}

enum style text_box_style(enum colour colour)
{
    static const enum style styles[COLOURS] = {
        [COLOUR_PLAIN] = STYLE_NORMAL, [COLOUR_DIM] = STYLE_DIM,     [COLOUR_KEYWORD] = STYLE_ACCENT,
        [COLOUR_NAME] = STYLE_ACCENT,  [COLOUR_STRING] = STYLE_GOOD, [COLOUR_NUMBER] = STYLE_WARNING,
        [COLOUR_GOOD] = STYLE_GOOD,    [COLOUR_BAD] = STYLE_BAD,     [COLOUR_DANGER] = STYLE_WARNING,
        [COLOUR_MISTAKE] = STYLE_BAD,
    };
    return styles[colour];
}

static void draw_row(const struct text_box *box, size_t row, struct canvas *canvas, int x, int y, int width)
{
    size_t at = first_visible(box, canvas->glyphs, row);
    struct bytes text = between(box, at, text_box_offset(box, row) + text_box_row(box, row).size);
    size_t end = at + canvas_fitting_size(canvas->glyphs, text, width);
    canvas_put(canvas, x, y, width, STYLE_NORMAL, text);

    const uint8_t *colours = box->text.colours.data;
    for (size_t stop = at; at < end; at = stop) {
        while (stop < end && colours[stop] == colours[at]) stop++;
        int columns = canvas_text_width(canvas, between(box, at, stop));
        canvas_restyle(canvas, x, y, columns,
                       (colours[at] & TEXT_BOX_CURRENT) != 0 ? STYLE_CURRENT
                       : (colours[at] & TEXT_BOX_MATCH) != 0 ? STYLE_SELECTED
                                                             : text_box_style(colours[at]));
        x += columns;
    }
}

void text_box_draw(const struct text_box *box, struct canvas *canvas, int x, int y, int width)
{
    for (size_t row = box->top; row < box->top + box->height && row < box->count; row++)
        draw_row(box, row, canvas, x, y++, width);
}
