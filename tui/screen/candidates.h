/* candidates: the possible completions of a partial word, for Tab on a command line (prompt.h). */
#ifndef TUI_SCREEN_CANDIDATES_H
#define TUI_SCREEN_CANDIDATES_H

#include "base/buf.h"

struct candidates {
    struct bytes partial; /* the partial word; borrowed */
    struct buf *choices;  /* collects the matching candidates */
    struct buf common;    /* the common prefix of the candidates */
    size_t count;
};

/* Adds the text as a candidate if it begins with the partial word. */
void candidates_offer(struct candidates *candidates, const char *text);
/* Appends the rest of the candidates' common prefix to `addition`, and a space if the match is unique. Clears
 * `choices` unless there are several candidates. */
void candidates_finish(struct candidates *candidates, struct buf *addition);

#endif
