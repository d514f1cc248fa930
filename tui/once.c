#include "tui/once.h"

#include "tui/app/view.h"

static void append(const struct canvas *canvas, struct buf *out)
{
    for (int y = 0; y < canvas->height; y++) {
        canvas_row_text(canvas, y, out);
        buf_append_byte(out, '\n');
    }
}

void once_text(const struct model *model, int width, const struct glyphs *glyphs, struct buf *out)
{
    struct canvas canvas = {.cells = NULL};
    view_overview_print(model, &canvas, width, glyphs);
    append(&canvas, out);
    if (model->finding_count > 0) {
        view_triage_print(model, &canvas, width, glyphs);
        append(&canvas, out);
    }
    canvas_deinit(&canvas);
}
