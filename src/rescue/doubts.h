/* doubts: tracks which keys are uncertain while a database is rebuilt, for the final report. Private to src/rescue.
 *
 * A key is marked when it is guessed or written on top of a loss. An unconditional write can make it certain again.
 */
#ifndef RESCUE_DOUBTS_H
#define RESCUE_DOUBTS_H

#include "rescue/rescue.h"
#include "rescue/writes.h"

/* Set `outcome`, and zero the rest. All keys then count as certain. */
struct doubts {
    struct rescue_outcome *outcome;
    bool is_unverified;      /* every key without a mark is unverified */
    int64_t outdated_before; /* keys last written before this revision may be out of date */
    bool follows_gap;        /* entries are lost, so it is unknown which of the later ones were refused */
    bool has_lost_leases;    /* leases are lost, so a missing one may have existed */
    bool has_lost_rules;     /* alarms or users are lost, so a refused entry may now be accepted */
    bool has_true_revisions; /* no key, lease or user is lost, so entries have their original effect */
    struct doubts_key *keys; /* private */
};
void doubts_deinit(struct doubts *doubts);

void doubts_mark(struct doubts *doubts, struct bytes key, enum rescue_doubt doubt);
/* Whether the key was neither marked nor settled, so that its row is an original one. */
bool doubts_is_untouched(const struct doubts *doubts, struct bytes key);
bool doubts_is_guessed(const struct doubts *doubts, struct bytes key);
void doubts_add_loss(struct doubts *doubts, enum rescue_loss_kind kind, uint64_t first, uint64_t last);
void doubts_note(struct doubts *doubts, const char *format, ...) __attribute__((format(printf, 2, 3)));

/* Updates the marks after an entry with these writes was applied to an inexact store. `before` is the store's
 * revision before the entry. */
struct error *doubts_follow_entry(struct doubts *doubts, struct mvcc_store *store, int64_t before,
                                  const struct write *writes, size_t count, bool is_sure)
    __attribute__((warn_unused_result));
/* Fills the outcome's list of keys. */
void doubts_list(struct doubts *doubts, const struct mvcc_store *store);

#endif
