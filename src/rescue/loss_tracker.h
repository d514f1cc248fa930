/* loss_tracker: tracks which keys are uncertain while a database is rebuilt, for the final report. Private to
 * src/rescue.
 *
 * A key is marked as uncertain when its value is guessed, or is written by an entry that is replayed on data
 * with losses. An unconditional write can make the key certain again. */
#ifndef RESCUE_LOSS_TRACKER_H
#define RESCUE_LOSS_TRACKER_H

#include "rescue/rescue.h"
#include "rescue/writes.h"

/* Set `outcome`, and zero the rest. All keys then count as certain. */
struct loss_tracker {
    struct rescue_outcome *outcome;
    bool is_unverified;      /* every key that is not marked otherwise counts as RESCUE_KEY_UNVERIFIED */
    int64_t outdated_before; /* keys last written before this revision may be out of date */
    bool follows_gap;        /* entries are lost, so it is unknown which of the later entries were refused */
    bool has_lost_leases;    /* leases are lost, so a missing one may have existed */
    bool has_lost_rules;     /* alarms or users are lost, so a refused entry may now be accepted */
    bool has_true_revisions; /* no key, lease or user is lost, so entries have their original effect */
    struct loss_tracker_key *keys; /* private */
};
void loss_tracker_deinit(struct loss_tracker *tracker);

void loss_tracker_mark(struct loss_tracker *tracker, struct bytes key, enum rescue_doubt doubt);
/* Whether the key was neither guessed nor written by the replay, so that its row is an original one. */
bool loss_tracker_is_untouched(const struct loss_tracker *tracker, struct bytes key);
bool loss_tracker_is_guessed(const struct loss_tracker *tracker, struct bytes key);
void loss_tracker_add_loss(struct loss_tracker *tracker, enum rescue_loss_kind kind, uint64_t first,
                           uint64_t last);
void loss_tracker_note(struct loss_tracker *tracker, const char *format, ...)
    __attribute__((format(printf, 2, 3)));

/* Updates which keys are uncertain, after an entry with these writes was replayed on a store that may differ
 * from the original. `before` is the store's revision before the entry. */
struct error *loss_tracker_follow_entry(struct loss_tracker *tracker, struct mvcc_store *store,
                                        int64_t before, const struct write *writes, size_t count,
                                        bool is_sure) __attribute__((warn_unused_result));
/* Fills tracker->outcome->keys with the uncertain keys. */
void loss_tracker_list(struct loss_tracker *tracker, const struct mvcc_store *store);

#endif
