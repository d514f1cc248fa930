/* escape: escapes untrusted text before it reaches a terminal. Keys, values, names, errors and logs may hold control
 * characters that a terminal executes, or that make other text look different. */
#ifndef BASE_ESCAPE_H
#define BASE_ESCAPE_H

#include "base/buf.h"

#include <stdio.h>

/* Whether a character controls the display: C0 including newline and tab, DEL, C1, line and paragraph separators, and
 * bidirectional marks. */
bool escape_is_control(uint32_t code_point);

/* Appends the text with control characters and invalid UTF-8 written as \xNN, \uNNNN or \r. Keeps newlines and tabs. */
void escape_text(struct buf *out, struct bytes text);
/* Like escape_text, but also escapes newlines and tabs, for a name or table cell that must stay on one line. */
void escape_line(struct buf *out, struct bytes text);
/* Appends JSON with control characters as \uNNNN, which keeps its meaning. Newlines and tabs stay. */
void escape_json(struct buf *out, struct bytes text);
/* Writes the formatted text through escape_text. */
void escape_printf(FILE *stream, const char *format, ...) __attribute__((format(printf, 2, 3)));

#endif
