/* difference: compares two texts line by line, for people. */
#ifndef SHELL_PRESENT_DIFFERENCE_H
#define SHELL_PRESENT_DIFFERENCE_H

#include "tools/value/value.h"

struct difference_line {
    char sign;         /* ' ' in both texts, '-' only before, '+' only after, '@' for common lines left out */
    struct bytes text; /* without its newline; points into one of the texts */
};

struct difference {
    struct difference_line *lines; /* the caller frees this array */
    size_t count;
};

/* Returns the changed lines of both texts in order, with `context` common lines around each change. The
 * search for common lines takes quadratic time, so long texts are split at unique common lines. A part that
 * still has more than `lines_max` lines in one text, or millions of pairs of lines, is reported as entirely
 * changed. */
struct difference difference_of(struct bytes before, struct bytes after, size_t context, size_t lines_max);

enum { DIFFERENCE_CONTEXT = 2 };

/* Appends the lines of both texts, preceded by "-" (only before), "+" (only after) or " " (in both). Common
 * lines are only written near a change. Writes nothing if the texts are equal, and only a note if they have
 * millions of lines. */
void difference_lines(struct buf *out, struct bytes before, struct bytes after);
/* Appends the difference between two values of a key. Structured values (tools/value/value.h) get a line for each
 * changed field, such as "spec.replicas 3 → 5" with the given arrow. JSON is indented first. Opaque values show only
 * their sizes. */
void difference_values(struct buf *out, struct bytes key, struct bytes before, struct bytes after,
                       const struct value_options *options, const char *arrow);
/* Writes one changed key: "~ KEY" followed by the indented result of difference_values. Writes "+ KEY" if `before` is
 * NULL, and "- KEY" if `after` is NULL. Control characters are made visible. */
void difference_key(struct buf *out, struct bytes key, const struct bytes *before, const struct bytes *after,
                    const struct value_options *options);
/* Appends the lines, each indented by `blanks` spaces. */
void difference_indent(struct buf *out, struct bytes lines, int blanks);

#endif
