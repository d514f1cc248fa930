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
/* Parses a typed TTL into whole seconds. Returns 0 if the text is neither a number nor a duration. */
int64_t field_seconds(struct bytes answer);
/* An app_field.check for a TTL. An empty answer passes. */
const char *field_check_seconds(struct bytes answer);
/* Returns the id of the lease that a job's `lease grant` has printed, or 0 if it has failed. */
int64_t field_granted_lease(struct app *app, const struct app_outcome *outcome);
/* Quotes any bytes as one word of a command or a transaction. */
const char *field_quoted(struct app *app, struct bytes text) __attribute__((returns_nonnull));
/* Like field_quoted, for a C string. */
const char *field_word(struct app *app, const char *name) __attribute__((returns_nonnull));

#endif
