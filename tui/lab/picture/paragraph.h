/* paragraph: text that is broken into lines. */
#ifndef TUI_LAB_PICTURE_PARAGRAPH_H
#define TUI_LAB_PICTURE_PARAGRAPH_H

#include "tui/screen/canvas.h"

/* The length of the text that fits into so many columns, and the start of the next line. Lines break at
 * spaces, or between characters of scripts without spaces, but not before their punctuation. */
size_t lab_wrap(const struct canvas *canvas, const char *text, int columns, const char **next);

/* Paragraphs have the width of the canvas, less a column on each side. Both return the number of rows. */
int paragraph_rows(const struct canvas *canvas, const char *text);
int paragraph_draw(struct canvas *canvas, int y, int rows, enum style style, const char *text);
/* Wraps help text after `indent` columns that are already written. With the pager's margin, lines fit into 80. */
void paragraph_append(struct buf *out, int indent, const char *text);

#endif
