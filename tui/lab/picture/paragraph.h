/* paragraph: wraps text (base/wrap.h) by its width on a canvas, and draws it. */
#ifndef TUI_LAB_PICTURE_PARAGRAPH_H
#define TUI_LAB_PICTURE_PARAGRAPH_H

#include "tui/screen/canvas.h"

/* Returns the first line of *text that fits into `columns`, and moves *text to the next line. */
struct bytes paragraph_next_line(const struct canvas *canvas, const char **text, int columns);

/* Returns the number of rows that the text needs at the canvas's width, less one column on each side. */
int paragraph_rows(const struct canvas *canvas, const char *text);
/* Draws the wrapped text from row `y` on, in at most `rows` rows. Returns the number of rows used. */
int paragraph_draw(struct canvas *canvas, int y, int rows, enum style style, const char *text);
/* Appends wrapped help text to a line that already has `indent` columns. Lines fit into an 80-column pager. */
void paragraph_append(struct buf *out, int indent, const char *text);

#endif
