/* field: converts the text of an input field (tui/app/app.h) to bytes, and quotes bytes for a command line. Any key or
 * value can be typed, because a text that begins with " is read as a Go string literal. */
#ifndef TUI_VIEWS_FIELD_H
#define TUI_VIEWS_FIELD_H

#include "base/arena.h"
#include "base/bytes.h"

#define FIELD_QUOTES "In \"quotes\", \\n starts a new line."

/* Returns why field_bytes could not parse the text, or NULL. Use it as app_field.check. */
const char *field_check_bytes(struct bytes answer);
struct bytes field_bytes(struct arena *arena, const char *answer);
/* Quotes any bytes as one word of a command or a transaction. */
const char *field_quoted(struct arena *arena, struct bytes text) __attribute__((returns_nonnull));
/* Like field_quoted, for a C string. */
const char *field_word(struct arena *arena, const char *name) __attribute__((returns_nonnull));

#endif
