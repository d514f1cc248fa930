/* Stands in for the open view while the time cursor is at a moment that this view cannot show, and says why. The
 * view itself keeps its state, and gets no keys. */
#include "tui/app/app.h"
#include "tui/app/frame.h"

#include <sys/param.h>

static void layout(struct view *view, const struct model *model, int width, int height)
{
    (void)view, (void)model, (void)width, (void)height;
}

static void draw(const struct view *view, const struct model *model, struct canvas *canvas)
{
    const struct view_type *covered = app_opened_view(view->app);
    const char *reason = app_why_no_past(view->app, covered);
    struct panel panel = {0, FRAME_TOP, canvas->width, MAX(canvas->height - FRAME_TOP - 1, 0)};
    struct panel inside = panel_inside(panel);
    (void)model;
    canvas_text(canvas, 1, 0, STYLE_TITLE, covered->name);
    if (reason == NULL || inside.height < 2) return;

    panel_draw(canvas, panel, STYLE_TITLE, covered->name);
    canvas_left(canvas, inside.x, inside.y, inside.width, STYLE_NORMAL,
                "This view has no past to show. z returns to now.");
    canvas_left(canvas, inside.x, inside.y + 1, inside.width, STYLE_DIM, reason);
}

const struct view_type view_no_past = {
    .name = "no past",
    .is_unlisted = true,
    .size = sizeof(struct view),
    .completeness = view_always_complete,
    .layout = layout,
    .draw = draw,
};
