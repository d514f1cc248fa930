/* value_text: converts a key or value to one editable line and back, quoting it if necessary. For decoding, see
 * tools/value/value.h. */
#ifndef SHELL_PRESENT_VALUE_TEXT_H
#define SHELL_PRESENT_VALUE_TEXT_H

#include "base/arena.h"
#include "base/buf.h"
#include "base/flag.h"

/* Writes the value on one line: as plain text if it fits a prompt, otherwise quoted as in Go. */
void value_format_line(struct bytes value, struct buf *out);
/* Returns the line of value_format_line as a string in the arena. */
const char *value_line_text(struct bytes value, struct arena *arena);
/* Returns the first `most` values for a message, such as "/a, /b and 3 more". */
const char *value_list_text(const struct words *values, size_t most, struct arena *arena);
/* Reads the result of value_format_line after the user has edited it. A text that begins with '"' is a Go
 * literal. Returns false if it is malformed. */
bool value_parse_line(struct bytes line, struct buf *value);
/* Why value_parse_line would fail; or NULL. */
const char *value_check_line(struct bytes line);

#endif
