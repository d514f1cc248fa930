/* doubts: keeps account of which keys are not certain while a database is rebuilt. Private to src/rescue. */
#ifndef RESCUE_DOUBTS_H
#define RESCUE_DOUBTS_H

#include "rescue/rescue.h"
#include "rescue/writes.h"

/* Zero-initialised, with `outcome` set, it doubts nothing. */
struct doubts {
    struct rescue_outcome *outcome;
    bool is_unverified;      /* every key that nothing else is known about */
    int64_t outdated_before; /* keys that were last written before this revision */
    bool follows_gap;        /* entries are lost, so it is unknown which of the later ones were refused */
    bool has_lost_leases;    /* so a lease that is missing may have existed */
    bool has_lost_rules;     /* alarms or users, so an entry that they refused may now be accepted */
    bool has_true_revisions; /* no row of a key, lease or user is lost, so entries come out as they did */
    struct doubts_key *keys; /* private */
};
void doubts_deinit(struct doubts *doubts);

void doubts_mark(struct doubts *doubts, struct bytes key, enum rescue_doubt doubt);
/* Its value, or its absence, is certain. */
void doubts_settle(struct doubts *doubts, struct bytes key);
/* Whether nothing was marked or settled, so that its row is an original one. */
bool doubts_is_untouched(const struct doubts *doubts, struct bytes key);
bool doubts_is_guessed(const struct doubts *doubts, struct bytes key);
void doubts_add_loss(struct doubts *doubts, enum rescue_loss_kind kind, uint64_t first, uint64_t last);
void doubts_note(struct doubts *doubts, const char *format, ...) __attribute__((format(printf, 2, 3)));

/* An entry with these writes has been applied to a store that is not exact, whose revision was `before`. */
struct error *doubts_follow_entry(struct doubts *doubts, struct mvcc_store *store, int64_t before,
                                  const struct write *writes, size_t count, bool is_sure)
    __attribute__((warn_unused_result));
/* Fills the outcome's list of keys. */
void doubts_list(struct doubts *doubts, const struct mvcc_store *store);

#endif
