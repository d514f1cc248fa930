/* mend: fills the holes of a damaged state with rows from elsewhere. Private to src/rescue. */
#ifndef RESCUE_MEND_H
#define RESCUE_MEND_H

#include "rescue/doubts.h"

struct mend_lender {
    const struct state_rows *keys; /* in any order */
    const struct state *state;     /* lends rows of the other buckets too; may be NULL */
};

/* Everything is borrowed, also by the mended state. */
struct mending {
    const struct state *damaged;
    const struct mend_lender *lenders; /* the most trusted first */
    size_t lender_count;
    bool is_end_lent; /* a lender has the rows up to the damaged state's index */
    const struct writes *writes;
    uint64_t unbroken_from; /* from this entry on, the log leads to the damaged state's index without a gap */
    struct arena *arena;
    struct doubts *doubts;
};

/* If the rows add up to the checksum again, `mended` is STATE_PROVEN. Otherwise it is the best guess, without
 * what only a member of the old cluster needs, and the doubts say what is wrong with it. */
void mend_state(const struct mending *mending, struct state *mended);

/* guess.c. For the holes that are left, takes the keys from the writes of the entries that may have made the lost
 * rows. `is_located` is false if the one hole only stands for damage somewhere. */
void mend_guess(const struct mending *mending, const struct state_holes *holes, bool is_located,
                struct state *mended);

#endif
