#include "tui/app/frame.h"

#include <sys/param.h>

enum {
    SIDE_BY_SIDE_WIDTH_MIN = 120, /* columns that the body needs to put the pane beside the table */
    PANE_WIDTH_LEAST = 44,
    STACKED_HEIGHT_MIN = 10, /* rows that the body needs to put the pane below the table */
    CHART_HEIGHT_LEAST = 6,
    TABLE_HEIGHT_LEAST = 6,
};

int frame_table_width(struct panel body, int wish, const struct pane *pane)
{
    bool is_beside = body.width >= SIDE_BY_SIDE_WIDTH_MIN && wish + PANE_WIDTH_LEAST <= body.width &&
                     pane_height(pane, body.width) > 0;
    return is_beside ? MAX(wish, body.width / 2) : body.width;
}

/* Returns the table's height when the pane is below it. If both do not fit, the table gets a fixed share of
 * the body, or all that the pane leaves if that is more. */
static int table_height_above(int body, struct frame_request wish, int pane)
{
    if (body < STACKED_HEIGHT_MIN) return body;
    int share = wish.favours_pane ? MAX(body / 3, TABLE_HEIGHT_LEAST) : body * 3 / 5;
    return MIN(wish.table_height, MAX(share, body - pane));
}

void frame_layout(struct frame *frame, struct panel body, struct frame_request wish, struct pane *pane)
{
    if (body.width != frame->body.width) frame->pane_height = 0;
    frame->body = body;

    int table_width = frame_table_width(body, wish.table_width, pane);
    bool is_beside = table_width < body.width;
    int needed = pane_height(pane, is_beside ? body.width - table_width : body.width);
    frame->pane_height = needed == 0 ? 0 : MAX(frame->pane_height, needed + wish.value_height);

    int used =
        is_beside ? MAX(wish.table_height, frame->pane_height) : wish.table_height + frame->pane_height;
    bool has_charts = wish.has_charts && body.height - used >= CHART_HEIGHT_LEAST;
    frame->charts = body;
    struct panel rest = panel_cut_rows(&frame->charts, has_charts ? used : body.height);

    if (is_beside)
        frame->table = panel_cut_columns(&rest, table_width);
    else if (needed == 0)
        frame->table = panel_cut_rows(&rest, rest.height);
    else
        frame->table =
            panel_cut_rows(&rest, has_charts ? wish.table_height
                                             : table_height_above(rest.height, wish, frame->pane_height));

    /* A table that takes the whole height may still leave room below the pane at its side. */
    if (is_beside && wish.has_charts && !has_charts &&
        rest.height - frame->pane_height >= CHART_HEIGHT_LEAST) {
        frame->charts = rest;
        rest = panel_cut_rows(&frame->charts, frame->pane_height);
    }
    pane_layout(pane, rest);
}

void frame_limit_charts(struct frame *frame, int height, struct pane *pane)
{
    int spare = frame->charts.height - height;
    struct panel details = pane->panel;
    if (spare <= 0) return;

    panel_cut_rows(&frame->charts, spare);
    if (frame->charts.x == frame->table.x) frame->table.height += spare;
    if (details.x == frame->table.x)
        details.y += spare;
    else
        details.height += spare;
    pane_layout(pane, details);
}

void frame_draw(const struct frame *frame, const struct view *view, struct canvas *canvas, const char *title,
                const char *remark, const char *at_right)
{
    const char *filter = view->type->filter_text != NULL ? view->type->filter_text(view) : "";
    int x = 1 + canvas_text(canvas, 1, 0, STYLE_TITLE, view->type->name);
    if (filter[0] != 0) canvas_printf(canvas, x + 2, 0, STYLE_WARNING, "/%s", filter);
    if (frame->table.height < PANEL_FRAME) return;

    /* A long remark ends before the text at the right. */
    struct panel left = frame->table;
    x = panel_draw(canvas, frame->table, STYLE_TITLE, title);
    left.width = panel_remark_right(canvas, frame->table, x, STYLE_DIM, at_right) + 1 - left.x;
    panel_remark(canvas, left, x, STYLE_NORMAL, remark);
}
