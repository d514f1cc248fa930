/* help_text: lays out help texts for the width of the terminal. */
#ifndef BASE_HELP_TEXT_H
#define BASE_HELP_TEXT_H

#include "base/flag.h"

struct help_text {
    struct buf *out;
    int columns;
};

/* A heading in a table of options. Its group extends up to the next heading, so no option can be without a
 * group. */
struct help_text_group {
    const char *first; /* the name of its first option; NULL ends a list */
    const char *title;
    const char *example; /* an example to show with the group, or NULL */
};

/* Starts a help text that is `columns` wide. For 0, uses the width of the terminal, or else $COLUMNS, or else
 * 80. */
struct help_text help_text_for(struct buf *out, size_t columns);

/* Writes wrapped lines. A newline in the text begins a new line. */
void help_text_lines(struct help_text help, int indent, const char *text);
/* Writes a name, and its explanation after `width` columns, or below the name if that leaves too little room. */
void help_text_row(struct help_text help, const char *name, int width, const char *text);
/* Writes a command line. If it is too long, its lines end with a backslash, so that it can be pasted. */
void help_text_example(struct help_text help, const char *program, const char *arguments);
/* Writes a row for each flag of the table, which may be NULL, up to the flag named `end` (NULL: all). */
void help_text_flags(struct help_text help, const struct flag *flags, const char *end);
/* Writes a paragraph of a manual page for each flag of the table, which may be NULL. */
void help_text_manual_flags(struct buf *out, const struct flag *flags);

#endif
