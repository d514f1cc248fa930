/* operator: adds, promotes and removes members of a simulated cluster, and starts and stops their processes.
 *
 * An added member is started as soon as any other member knows of it. A removed one is stopped when a
 * member that knows of the removal could tell it so (a real server stops when a peer answers 410), and
 * never starts again.
 *
 * An operator that `reshapes` also removes all voters but one, often the leader among them. A removed member then
 * serves on for a while, as a server does. It is kept for longer, and restarted, while the last voter needs it
 * to learn of the removal (doc/members.md).
 *
 * A member with damaged data is replaced: it is removed while it is down, and a new one is added.
 */
#ifndef TESTS_SIM_OPERATOR_H
#define TESTS_SIM_OPERATOR_H

#include "base/rng.h"
#include "sim/sim_cluster.h"

struct world;

struct operator
{
    size_t founders;
    bool reshapes;
    int64_t stops_at
        [SIM_CLUSTER_MEMBERS_MAX]; /* of a removed member that serves on; 0: not known to be removed */
    bool has_added, has_removed;   /* such a change was ever requested */
    bool removed[SIM_CLUSTER_MEMBERS_MAX];
    bool damaged[SIM_CLUSTER_MEMBERS_MAX]; /* to be replaced, so never started again */
    size_t to_add;                         /* members to add in place of damaged ones */
    int64_t next_try;
};

/* Requests a random change of the membership. Only one is under way at a time. */
void operator_change(struct world *world, struct rng *rng);
/* Begins to replace a member that is down. False: it cannot be replaced, because too few members would be
 * left, the cluster has no room for another one, or the faults have ended. */
bool operator_replace(struct world *world, size_t member);
/* The same for a member that cannot be used again; the caller knows that the cluster can do without it. */
void operator_must_replace(struct world *world, size_t member);
/* Adds so many voters, one after the other. */
void operator_grow(struct world *world, size_t count);
/* Whether a member is still to be removed or added. */
bool operator_is_busy(const struct world *world);
/* Whether the member is being replaced. */
bool operator_replaces(const struct world *world, size_t member);
/* Stops replacing members; those not yet removed are started again. */
void operator_end(struct world *world);
/* Starts and stops processes to match the membership; to be called often. */
void operator_run(struct world *world);
/* Whether a new member could not start because no running member knows it yet. */
bool operator_waits_to_join(const struct world *world, size_t member, const struct error *error);
/* Whether the member was removed and has stopped. */
bool operator_has_removed(const struct world *world, size_t member);
/* Whether the member has left the cluster for good: it was removed, perhaps before it could join. Valid once
 * all members are up. */
bool operator_is_without(const struct world *world, size_t member);

#endif
