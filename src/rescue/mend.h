/* mend: fills the gaps in a damaged database with rows from *donors*: backups, other members, old pages and replays.
 *
 * The database's checksum then tells whether the result is exact. If it is not, the remaining keys are guessed from the
 * log. Private to src/rescue.
 */
#ifndef RESCUE_MEND_H
#define RESCUE_MEND_H

#include "rescue/loss_tracker.h"

struct mend_donor {
    const struct state_rows *keys; /* the donor's rows of the bucket "key", in any order */
    const struct state *state;     /* if not NULL, the donor also supplies rows of the other buckets */
};

/* All pointers are borrowed, and must outlive the mended state. */
struct mending {
    const struct state *damaged;
    const struct mend_donor *donors; /* the most trusted first */
    size_t donor_count;
    bool is_end_donated; /* a donor has the rows up to the damaged state's index */
    const struct writes *writes;
    uint64_t unbroken_from; /* from this entry on, the log leads to the damaged state's index without a gap */
    struct arena *arena;
    struct loss_tracker *tracker;
};

/* Builds `mended`, which is STATE_PROVEN if its rows match the checksum again. Otherwise it is a best guess,
 * without the old cluster's members and alarms, and mending->tracker lists what is uncertain. */
void mend_state(const struct mending *mending, struct state *mended);

/* Guesses the keys in the remaining holes from the log entries that may have made the lost rows (guess.c). `is_located`
 * is false if the place of the damage is unknown, and one hole spans everything. */
void mend_guess(const struct mending *mending, const struct state_holes *holes, bool is_located,
                struct state *mended);

#endif
