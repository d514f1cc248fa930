/* wrap: breaks UTF-8 text into lines of a given width.
 *
 * Each line takes as many words as fit. It ends at a blank or, as in Chinese, after a double-width character.
 *
 *     while (*text != 0) draw(wrap_next(&text, (struct wrap){.columns = 80}));
 */
#ifndef BASE_WRAP_H
#define BASE_WRAP_H

#include "base/buf.h"

struct wrap {
    int columns;
    bool breaks_at_newline; /* otherwise a newline counts as an ordinary character */
    bool keeps_long_words;  /* lines end only at blanks, so a word that is wider than a line sticks out */
    /* Measures one character in columns. Without this function, each character takes one. */
    int (*width)(const void *context, struct bytes character);
    const void *context;
};

/* Returns the first line of *text, and moves *text to the next line. A line takes at least one character. */
struct bytes wrap_next(const char **text, struct wrap wrap);
/* Appends the lines, with a newline and `indent` blanks between them. The caller begins the first line and ends the
 * last one. The indent does not count towards the columns. */
void wrap_append(struct buf *out, const char *text, int indent, struct wrap wrap);

#endif
