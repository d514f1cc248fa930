/* panel: a rectangle of a canvas with a frame, in whose top edge stand a title and remarks. */
#ifndef TUI_SCREEN_PANEL_H
#define TUI_SCREEN_PANEL_H

#include "tui/screen/canvas.h"

enum { PANEL_FRAME = 2 }; /* rows that the frame takes */

/* With its frame. A height of 0: it is not shown. */
struct panel {
    int x, y, width, height;
};

/* What is inside the frame, and a blank column at each side. */
struct panel panel_inside(struct panel panel);
/* Cut a part off the top or the left of `rest`, as much as there is. */
struct panel panel_take_rows(struct panel *rest, int rows);
struct panel panel_take_columns(struct panel *rest, int columns);

/* Draws frame and title. Returns the column for panel_remark. */
int panel_draw(struct canvas *canvas, struct panel panel, enum style style, const char *title);
/* Writes into the top edge at column x, as much as fits. Returns the column for the next remark. */
int panel_remark(struct canvas *canvas, struct panel panel, int x, enum style style, const char *text);

#endif
