/* stop_turn: a cluster-wide reservation, the "turn", that lets only one host at a time stop its members.
 *
 * The reservation is an ordinary key with a lease, so that it also works with upstream etcd. It is read and
 * written through the quorum, so it does not matter which endpoints the hosts use. Its value has a line for
 * each member to stop: the id, and the start time of its process. That time is 0 if the member is known to be
 * down, and "nan" if it is unknown.
 *
 * The reservation need not be released: it is over once all these members are known to serve from a newer
 * process, or have left the cluster. If that cannot be determined, it ends only with the lease. */
#ifndef SHELL_COMMANDS_STOP_TURN_H
#define SHELL_COMMANDS_STOP_TURN_H

#include "shell/transfer/bulk.h"
#include "tools/triage/collect/model.h"

#define STOP_TURN_KEY "/cetcd/ok-to-stop"

struct stop_turn {
    struct bulk_client bulk;
    const struct model *model;
    uint64_t stopped,
        sound; /* sets of the model's members: those to stop, and those that are caught up and fit */
    int64_t reserve_for; /* how long to reserve the turn, in nanoseconds; 0 only checks for a reservation */
};

/* Checks that no other member has the turn, and reserves it if reserve_for is set. Returns ERROR_LOCKED if
 * another member has it, and ERROR_NO_SPACE if the database is full. Any other error means that the reservation could not be read or written. */
struct error *stop_turn_acquire(const struct stop_turn *turn, struct arena *arena)
    __attribute__((warn_unused_result));

/* ---- the decisions behind stop_turn_acquire, without I/O ---- */

/* The value that reserves the turn for the members to stop. */
struct bytes stop_turn_value(const struct stop_turn *turn, struct arena *arena);
/* Checks an existing reservation with this value. Returns ERROR_LOCKED unless it is over, or covers only
 * members in turn->stopped. */
struct error *stop_turn_check(const struct stop_turn *turn, struct bytes value, struct arena *arena)
    __attribute__((warn_unused_result));
/* Returns the set of members to stop whose start time is unknown, so that their restart could not be
 * recognized. */
uint64_t stop_turn_untraceable(const struct stop_turn *turn);

#endif
