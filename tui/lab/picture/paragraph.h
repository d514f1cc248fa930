/* paragraph: wraps text (base/wrap.h) by its width on a canvas, and draws it. */
#ifndef TUI_LAB_PICTURE_PARAGRAPH_H
#define TUI_LAB_PICTURE_PARAGRAPH_H

#include "tui/screen/canvas.h"

/* Returns the first line of *text that fits into `columns`, and moves *text to the next line. */
struct bytes paragraph_next_line(const struct canvas *canvas, const char **text, int columns);

/* Paragraphs have the width of the canvas, less a column on each side. Both return the number of rows. */
int paragraph_rows(const struct canvas *canvas, const char *text);
int paragraph_draw(struct canvas *canvas, int y, int rows, enum style style, const char *text);
/* Wraps help text after `indent` columns that are already written. With the pager's margin, lines fit into 80. */
void paragraph_append(struct buf *out, int indent, const char *text);

#endif
