#include "tui/screen/panel.h"

static int clamp_to_range(int value, int most)
{
    if (value > most) value = most;
    return value < 0 ? 0 : value;
}

struct panel panel_inside(struct panel panel)
{
    return (struct panel){panel.x + 2, panel.y + 1, clamp_to_range(panel.width - 4, panel.width),
                          clamp_to_range(panel.height - PANEL_FRAME, panel.height)};
}

struct panel panel_cut_rows(struct panel *rest, int rows)
{
    struct panel part = *rest;
    part.height = clamp_to_range(rows, rest->height);
    rest->y += part.height;
    rest->height -= part.height;
    return part;
}

struct panel panel_cut_columns(struct panel *rest, int columns)
{
    struct panel part = *rest;
    part.width = clamp_to_range(columns, rest->width);
    rest->x += part.width;
    rest->width -= part.width;
    if (part.width == 0) part.height = 0;
    return part;
}

int panel_draw(struct canvas *canvas, struct panel panel, enum style style, const char *title)
{
    const struct glyphs *glyphs = canvas->glyphs;
    int right = panel.x + panel.width - 1, bottom = panel.y + panel.height - 1;
    canvas_fill(canvas, panel.x, bottom, panel.width, STYLE_BORDER, glyphs->horizontal);
    canvas_text(canvas, panel.x, bottom, STYLE_BORDER, glyphs->corners[GLYPHS_BOTTOM_LEFT]);
    canvas_text(canvas, right, bottom, STYLE_BORDER, glyphs->corners[GLYPHS_BOTTOM_RIGHT]);
    canvas_fill(canvas, panel.x, panel.y, panel.width, STYLE_BORDER, glyphs->horizontal);
    canvas_text(canvas, panel.x, panel.y, STYLE_BORDER, glyphs->corners[GLYPHS_TOP_LEFT]);
    canvas_text(canvas, right, panel.y, STYLE_BORDER, glyphs->corners[GLYPHS_TOP_RIGHT]);
    for (int y = panel.y + 1; y < bottom; y++) {
        canvas_text(canvas, panel.x, y, STYLE_BORDER, glyphs->vertical);
        canvas_text(canvas, right, y, STYLE_BORDER, glyphs->vertical);
    }
    return panel_remark(canvas, panel, panel.x + 1, style, title);
}

int panel_remark(struct canvas *canvas, struct panel panel, int x, enum style style, const char *text)
{
    enum { LEAST = 5 };
    int room = panel.x + panel.width - 3 - x;
    if (text[0] == 0 || room < LEAST) return x;
    x += canvas_text(canvas, x, panel.y, STYLE_NORMAL, " ");
    x += canvas_put(canvas, x, panel.y, room, style, bytes_from_string(text));
    return x + canvas_text(canvas, x, panel.y, STYLE_NORMAL, " ");
}

int panel_remark_right(struct canvas *canvas, struct panel panel, int x, enum style style, const char *text)
{
    int corner = panel.x + panel.width - 1,
        start = corner - canvas_text_width(canvas, bytes_from_string(text)) - 2;
    if (text[0] == 0 || start < x) return corner;
    canvas_printf(canvas, start, panel.y, style, " %s ", text);
    return start;
}
