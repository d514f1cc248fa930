/* stop_turn: lets one host at a time stop its members.
 *
 * The reservation is an ordinary key with a lease, so that it works on etcd, too. It is read and written through the
 * quorum, so it does not matter which endpoints the hosts use. Its value has a line for each member: the id, and when
 * its process was started. That is 0 if it is known to be down, and "nan" if it is unknown.
 *
 * Nobody has to release it: it no longer counts once all these members are known to serve from a newer process, or have
 * left the cluster. Without that knowledge, only the lease ends it. */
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
    int64_t reserve_for; /* nanoseconds; 0: only look */
};

/* ERROR_LOCKED: another member has the turn. Any other error: that is unknown, or the reservation has failed. */
struct error *stop_turn_acquire(const struct stop_turn *turn, struct arena *arena)
    __attribute__((warn_unused_result));

/* ---- its decisions, which do no I/O ---- */

/* The value that reserves the turn for the members to stop. */
struct bytes stop_turn_value(const struct stop_turn *turn, struct arena *arena);
/* ERROR_LOCKED unless the reservation with this value is over, or only for members to stop. */
struct error *stop_turn_check(const struct stop_turn *turn, struct bytes value, struct arena *arena)
    __attribute__((warn_unused_result));
/* The members to stop whose restart could not be recognized. */
uint64_t stop_turn_untraceable(const struct stop_turn *turn);

#endif
