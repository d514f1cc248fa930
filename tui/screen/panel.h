/* panel: divides a canvas into rectangles, and draws frames around them with a title and remarks in the top edge. */
#ifndef TUI_SCREEN_PANEL_H
#define TUI_SCREEN_PANEL_H

#include "tui/screen/canvas.h"

enum { PANEL_FRAME = 2 }; /* the rows that the top and bottom edges take together */

/* A rectangle, including its frame. A panel of height 0 is not shown. */
struct panel {
    int x, y, width, height;
};

/* The area inside the frame, less one blank column at each side. */
struct panel panel_inside(struct panel panel);
/* Cuts up to `rows` rows off the top of `rest`, and returns them. */
struct panel panel_cut_rows(struct panel *rest, int rows);
/* Cuts up to `columns` columns off the left of `rest`, and returns them. */
struct panel panel_cut_columns(struct panel *rest, int columns);

/* Draws the frame and the title. Returns the column after the title, to pass to panel_remark. */
int panel_draw(struct canvas *canvas, struct panel panel, enum style style, const char *title);
/* Writes into the top edge at column x, as much as fits. Returns the column for the next remark. */
int panel_remark(struct canvas *canvas, struct panel panel, int x, enum style style, const char *text);
/* Like panel_remark, but at the right end of the top edge, and only if the whole text fits to the right of
 * column x. Returns the column before which other remarks must end. */
int panel_remark_right(struct canvas *canvas, struct panel panel, int x, enum style style, const char *text);

#endif
