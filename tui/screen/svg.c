#include "tui/screen/svg.h"

#include "tui/screen/screen.h"

enum { CELL_WIDTH = 9, CELL_HEIGHT = 19, BASELINE = 14, MARGIN = 6 };

static unsigned default_front(void)
{
    return screen_theme()->is_light ? 0x1c1c1c : 0xd0d0d0;
}

static unsigned default_back(void)
{
    return screen_theme()->is_light ? 0xffffff : 0x121212;
}

static unsigned rgb(int colour, unsigned otherwise)
{
    return colour < 16 ? otherwise : theme_rgb(colour);
}

static void append_escaped(struct buf *out, struct bytes text)
{
    /* The > needs an entity because XML forbids ]]> in a text. */
    static const char *const entities[UINT8_MAX + 1] = {['<'] = "&lt;", ['>'] = "&gt;", ['&'] = "&amp;"};
    for (size_t i = 0; i < text.size; i++) {
        const char *entity = entities[text.data[i]];
        buf_append_bytes(out, entity != NULL ? bytes_from_string(entity) : bytes_of(&text.data[i], 1));
    }
}

/* Writes the cells of one style that begin at x. Returns where the next run begins. */
static int write_run(const struct canvas *canvas, int x, int y, struct buf *out)
{
    const struct canvas_cell *first = canvas_cell(canvas, x, y);
    struct theme_look look = theme_look(screen_theme(), 256, first->style, first->ground);
    struct buf text = {0};
    int start = x;
    for (; x < canvas->width; x++) {
        const struct canvas_cell *cell = canvas_cell(canvas, x, y);
        if (cell->style != first->style || cell->ground != first->ground || cell->bold != first->bold) break;
        canvas_cell_text(cell, &text);
    }

    unsigned front = rgb(look.foreground, default_front()), back = rgb(look.background, default_back());
    int left = MARGIN + start * CELL_WIDTH, top = MARGIN + y * CELL_HEIGHT, width = (x - start) * CELL_WIDTH;
    if ((look.attributes & THEME_REVERSE) != 0) {
        unsigned kept = front;
        front = back;
        back = kept;
    }
    if (back != default_back())
        buf_printf(out, "<rect x=\"%d\" y=\"%d\" width=\"%d\" height=\"%d\" fill=\"#%06x\"/>\n", left, top,
                   width, CELL_HEIGHT, back);

    if (bytes_trim(buf_bytes(&text), " ").size > 0) {
        buf_printf(out, "<text x=\"%d\" y=\"%d\" textLength=\"%d\" fill=\"#%06x\"%s>", left, top + BASELINE,
                   width, front,
                   (look.attributes & THEME_BOLD) != 0 || first->bold ? " font-weight=\"bold\"" : "");
        append_escaped(out, buf_bytes(&text));
        buf_append_string(out, "</text>\n");
    }
    buf_deinit(&text);
    return x;
}

void svg_write(const struct canvas *canvas, struct buf *out)
{
    int width = canvas->width * CELL_WIDTH + 2 * MARGIN, height = canvas->height * CELL_HEIGHT + 2 * MARGIN;
    buf_printf(out,
               "<svg xmlns=\"http://www.w3.org/2000/svg\" width=\"%d\" height=\"%d\" font-family=\"DejaVu "
               "Sans Mono, "
               "Menlo, Consolas, monospace\" font-size=\"15\" xml:space=\"preserve\">\n"
               "<style>text{white-space:pre}</style>\n" /* Chromium does not inherit xml:space */
               "<rect width=\"100%%\" height=\"100%%\" fill=\"#%06x\"/>\n",
               width, height, default_back());
    for (int y = 0; y < canvas->height; y++)
        for (int x = 0; x < canvas->width;) x = write_run(canvas, x, y, out);
    buf_append_string(out, "</svg>\n");
}
