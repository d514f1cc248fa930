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
/* Appends the text that can be added to the word. `choices` stays filled only if there are several
 * candidates. */
void candidates_finish(struct candidates *candidates, struct buf *addition);

#endif
