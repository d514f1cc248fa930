/* visible: the gate between text from outside and a terminal. Keys, values, names, errors and logs may hold characters that
 * a terminal executes, or that make other text look different. Whatever shows such text asks this module which they are. */
#ifndef BASE_VISIBLE_H
#define BASE_VISIBLE_H

#include "base/buf.h"

#include <stdio.h>

/* C0 with newline and tab, DEL, C1, the separators of lines and paragraphs, and the marks of direction. */
bool visible_is_obeyed(uint32_t code_point);

/* Appends the text with those characters and invalid UTF-8 written as \xNN, \uNNNN or \r. Keeps newlines and tabs. */
void visible_text(struct buf *out, struct bytes text);
/* For a name or a cell, which must not begin a line of its own: also writes \n and \t. */
void visible_line(struct buf *out, struct bytes text);
/* For JSON, which means the same afterwards: writes them all as \uNNNN. Keeps newlines and tabs. */
void visible_json(struct buf *out, struct bytes text);
/* Writes the formatted text through visible_text. */
void visible_printf(FILE *stream, const char *format, ...) __attribute__((format(printf, 2, 3)));

#endif
