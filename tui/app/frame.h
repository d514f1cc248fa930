/* frame: divides the body of a view among its table, the pane of the selected row, and charts.
 *
 * The table gets its width first. The pane stands beside it if enough is left, and otherwise below it. Charts get the
 * rows that neither needs. */
#ifndef TUI_APP_FRAME_H
#define TUI_APP_FRAME_H

#include "tui/app/pane.h"

enum { FRAME_TOP = 2 }; /* the rows of the top line and the bar of tabs */

/* The sizes that a view asks for. They include the borders. */
struct frame_request {
    int table_width, table_height;
    int value_height; /* rows below the pane's lines, for pane_rest */
    bool has_charts;
    bool favours_pane; /* if table and pane do not both fit vertically, the table keeps only a few rows */
};

/* Zero-initialised is valid. A part of height 0 is not shown. */
struct frame {
    struct panel table, charts;
    /* the greatest pane height needed so far at this width, so that the borders stay put while the selection
     * moves */
    int pane_height;
    struct panel body;
};

/* The width that frame_layout gives to a table. */
int frame_table_width(struct panel body, int wish, const struct pane *pane);
/* Divides `body` among the table, the pane and the charts, and calls pane_layout. */
void frame_layout(struct frame *frame, struct panel body, struct frame_request wish, struct pane *pane);
/* After frame_layout: leaves the charts at most this height, and gives the other rows to what is above them. */
void frame_limit_charts(struct frame *frame, int height, struct pane *pane);
/* Draws the view's name and filter in the top line, and the table's frame with its remarks, which may be "". */
void frame_draw(const struct frame *frame, const struct view *view, struct canvas *canvas, const char *title,
                const char *remark, const char *at_right);

#endif
