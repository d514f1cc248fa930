/* housekeeping: in some seeds the members defragment and make backups automatically (sim/sim_maintainer.h).
 * Checks that
 *
 * - two members never defragment at once, nor make backups at once;
 * - no defragmentation begins while a member is known to be missing, and none makes a member fail;
 * - every backup contains the state at its index, and survives power failures;
 * - a backup is as new as every answer that a client had got when it began;
 * - there is one backup per interval, made by another member if the one that made them is missing or its
 *   directory hangs;
 * - every member gets its turn to defragment.
 */
#ifndef TESTS_SIM_HOUSEKEEPING_H
#define TESTS_SIM_HOUSEKEEPING_H

#include "base/rng.h"
#include "tests/sim/checker.h"
#include "tests/sim/sim_maintainer.h"

struct world;

struct housekeeping_counts {
    uint64_t defragmented, backups, successions; /* backups after one of another member */
};

struct housekeeping {
    struct sim_maintainer *maintainer; /* NULL: not in this seed */
    /* Since when the member has been running, or has been missing (down or paused). */
    struct {
        bool is_here;
        int64_t since;
    } presence[SIM_CLUSTER_MEMBERS_MAX];
    int64_t connected_since;   /* when a link was last cut or restored */
    int64_t calm_since;        /* when anything about members and links last changed */
    uint64_t links, situation; /* digests that show such changes */
    /* When each member last began a task, and when it ended one. */
    int64_t began_at[SIM_CLUSTER_MEMBERS_MAX][SIM_TASKS];
    int64_t backup_at[SIM_CLUSTER_MEMBERS_MAX], defragmented_at[SIM_CLUSTER_MEMBERS_MAX];
    struct sim_operation reads[SIM_CLUSTER_MEMBERS_MAX]; /* each backup is a linearizable read */
    struct rng rng;
    struct backup_made newest[SIM_CLUSTER_MEMBERS_MAX];
    int64_t ends_at; /* when housekeeping_is_done was first called */
    size_t last;     /* member that made the last backup */
    struct housekeeping_counts counts;
};

void housekeeping_init(struct world *world, struct rng *rng);
void housekeeping_free(struct world *world);
/* Returns false if the request is a client's. */
bool housekeeping_reply(struct world *world, size_t member, struct node_request *request);
/* Takes an event of the cluster. */
void housekeeping_event(struct world *world, const struct sim_event *event);
int64_t housekeeping_next(const struct world *world);
void housekeeping_run(struct world *world);
/* Call this repeatedly after the last request, until no member has anything left to defragment. */
bool housekeeping_is_done(struct world *world);

#endif
