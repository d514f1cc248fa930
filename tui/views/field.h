/* field: converts the text of an input field (tui/app/app.h) to bytes, and quotes bytes for a command line. Any key or
 * value can be typed, because a text that begins with " is read as a Go string literal.
 *
 * All results are allocated in app_scratch. */
#ifndef TUI_VIEWS_FIELD_H
#define TUI_VIEWS_FIELD_H

#include "shell/present/value_text.h"
#include "tui/app/app.h"

#define FIELD_QUOTES_HINT "In \"quotes\", \\n starts a new line."

/* Formats any bytes as the text of a field. */
struct bytes field_text(struct app *app, struct bytes value);
/* The inverse of field_text. The field must have value_check_line as its app_field.check. */
struct bytes field_bytes(struct app *app, const char *answer);
/* Quotes any bytes as one word of a command or a transaction. */
const char *field_quoted(struct app *app, struct bytes text) __attribute__((returns_nonnull));
/* Like field_quoted, for a C string. */
const char *field_word(struct app *app, const char *name) __attribute__((returns_nonnull));

#endif
