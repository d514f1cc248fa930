/* diff: finds the words that differ between two values, so that a change fits on one line. It does no I/O. */
#ifndef TUI_DATA_DIFF_H
#define TUI_DATA_DIFF_H

#include "base/buf.h"

/* One change: a run of unchanged text, then the old and the new text that follow it. Words are never split. */
struct diff_change {
    struct bytes same, before, after;
};

/* Returns the next change, and advances both texts past it. Texts with the same structure, such as most pairs of
 * JSON values, are compared word by word. Otherwise everything between the common prefix and suffix is one change.
 * After the last change, the result has only `same` set. */
struct diff_change diff_next(struct bytes *before, struct bytes *after);

/* The length of the common beginning and of the common end, in bytes. Words are never split. */
struct diff_ends {
    size_t head, tail;
};

struct diff_ends diff_common_ends(struct bytes before, struct bytes after);

#endif
