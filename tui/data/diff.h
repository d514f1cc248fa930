/* diff: finds the words that differ between two values, so that a change fits on one line. It does no I/O. */
#ifndef TUI_DATA_DIFF_H
#define TUI_DATA_DIFF_H

#include "base/buf.h"

/* What both texts have in common, followed by what differs in each. Words are never split. */
struct diff_change {
    struct bytes same, before, after;
};

/* Takes the next change off the beginning of both texts. Texts with the same structure, such as most pairs of
 * JSON values, are compared word by word; of others, everything between the common ends is one change. At the
 * end only `same` is left. */
struct diff_change diff_next(struct bytes *before, struct bytes *after);

/* The length of the common beginning and of the common end, in bytes. Words are never split. */
struct diff_ends {
    size_t head, tail;
};

struct diff_ends diff_common_ends(struct bytes before, struct bytes after);

#endif
