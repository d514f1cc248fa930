/* rulebook: a member's rules and overrides, with the provisional changes kept apart from those that it shares.
 *
 *     other members ◀──▶ shared ──▶ provisional ◀── callers with provisional consent (consent.h)
 *                          ▲            │
 *                          └────────────┘ rulebook_settle, if the users and roles have not changed
 *
 * `provisional` is a second copy of the registers. It follows `shared`, but never leaves this member. So dropping it
 * undoes the provisional changes, including removals, without a trace.
 *
 * `now` is as in registers.h. One thread at a time may use a rulebook.
 */
#ifndef RULES_RULEBOOK_H
#define RULES_RULEBOOK_H

#include "rules/consent.h"
#include "rules/registers.h"

/* Set the ids of `shared`, and leave the rest zero. Callers may read all fields. */
struct rulebook {
    struct registers shared, provisional;
    bool has_provisional;
    struct auth_state basis; /* the users and roles that have allowed the provisional changes */
    uint64_t ended_versions; /* of earlier provisional copies */
};

void rulebook_deinit(struct rulebook *book);

/* What counts at this member. */
const struct registers *rulebook_in_force(const struct rulebook *book);
/* Grows whenever either copy changes. */
uint64_t rulebook_version(const struct rulebook *book);

/* Returns the copy in which to make a provisional change that `basis` allows. Earlier provisional changes with another
 * basis are dropped. Call rulebook_update afterwards. */
struct registers *rulebook_provisional(struct rulebook *book, struct auth_state basis, int64_t now);
/* Call it after a change to either copy, and from time to time: it also removes the values that have expired. */
void rulebook_update(struct rulebook *book, int64_t now);
/* Takes the current users and roles. If they are the basis, the provisional changes become shared; otherwise they are
 * dropped. Returns false if any were dropped. */
bool rulebook_settle(struct rulebook *book, struct auth_state current, int64_t now);

/* Like those of registers.h. A release that lacks provisional changes reads only the shared copy. */
void rulebook_encode_file(struct rulebook *book, int64_t now, int64_t wall, struct buf *out);
struct error *rulebook_read_file(struct rulebook *book, struct bytes file, int64_t now, int64_t wall)
    __attribute__((warn_unused_result));

#endif
