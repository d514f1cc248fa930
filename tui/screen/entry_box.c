#include "tui/screen/entry_box.h"

#include <inttypes.h>
#include <stdio.h>

void entry_box_draw(struct canvas *canvas, int x, int y, int width, uint64_t term, const char *text,
                    enum log_cell_state state)
{
    int colour = (int)((term - 1) % STYLE_TERMS);
    enum style style = state == LOG_CELL_COMMITTED ? STYLE_TERM + colour
                       : state == LOG_CELL_STORED  ? STYLE_TERM_OPEN + colour
                                                   : STYLE_DIM;
    char content[96];
    snprintf(content, sizeof(content), "%" PRIu64 " %s", term, text);
    canvas_fill(canvas, x, y, width - 1, style, " ");
    canvas_left(canvas, x, y, width - 1, style, content);
}
