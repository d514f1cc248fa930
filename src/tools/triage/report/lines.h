/* lines: writes the lines of a text report. Names and errors come from the network or from logs, so all control
 * characters in a line are made visible. */
#ifndef TOOLS_TRIAGE_REPORT_LINES_H
#define TOOLS_TRIAGE_REPORT_LINES_H

#include "base/buf.h"

/* Begins an indented line with its label, such as "likely". */
#define LINES_LABEL "    %-10s"

/* Appends one line, and its newline. */
void lines_add(struct buf *out, const char *format, ...) __attribute__((format(printf, 2, 3)));
/* Appends each line of `text` indented, the first with the label. An empty text adds nothing. */
void lines_add_part(struct buf *out, const char *label, const char *text);

#endif
