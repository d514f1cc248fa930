/* entry_box: draws one log entry as a box in the colour of its term, for the raft view of a running cluster
 * and for the laboratory. */
#ifndef TUI_SCREEN_ENTRY_BOX_H
#define TUI_SCREEN_ENTRY_BOX_H

#include "tui/screen/canvas.h"

enum log_cell_state {
    LOG_CELL_COMMITTED,
    LOG_CELL_STORED, /* stored on the member's disk */
    LOG_CELL_SENT,   /* sent, but not stored yet */
};

/* Draws the entry's term and text in a box. The last of the `width` columns stays free. */
void entry_box_draw(struct canvas *canvas, int x, int y, int width, uint64_t term, const char *text,
                    enum log_cell_state state);

#endif
