/* fitness: the states of a member's log, disk, data and repair, and what the member may do in them.
 *
 * Faults come together: a member may lose its log while it waits for a database. So it is in one state of each aspect,
 * and may do only what all four allow. The table in fitness.c has those rights and the legal transitions.
 *
 * This module decides nothing else and calls nothing. rejoin.c and fence.c move the state of the log, stall.c that of
 * the disk, healing.c that of the data, and repair.c that of the repair. One thread at a time changes an aspect; any
 * thread may read.
 */
#ifndef NODE_FITNESS_H
#define NODE_FITNESS_H

#include <stdbool.h>

enum fitness_aspect { FITNESS_OF_LOG, FITNESS_OF_DISK, FITNESS_OF_DATA, FITNESS_OF_REPAIR, FITNESS_ASPECTS };

enum fitness_state {
    FITNESS_LOG_SOUND,
    FITNESS_LOG_FENCING, /* it has lost entries or votes, and is writing the file that says so */
    FITNESS_LOG_ASKING,  /* it finds out what it may have promised */
    FITNESS_LOG_CATCHING_UP,
    FITNESS_LOG_FOREIGN, /* it belongs to another history than its cluster, and exits */

    FITNESS_DISK_SOUND,
    FITNESS_DISK_STALLED, /* committed entries or calls wait for a disk */
    FITNESS_DISK_HUNG,    /* its clients time out for that reason, while another member could serve them */

    FITNESS_DATA_SOUND,
    FITNESS_DATA_DISPUTED, /* they differ from another member's, and nothing shows which are right */
    FITNESS_DATA_DEGRADED, /* pages are damaged, but no peer offers a database. Only reads of those pages fail */
    FITNESS_DATA_DAMAGED,  /* they rest while a peer sends its database, but could be used again */
    FITNESS_DATA_BROKEN,   /* damage has interrupted a change, or they are only a placeholder */
    FITNESS_DATA_DIVERGED, /* a majority has outvoted them */

    FITNESS_REPAIR_NONE,
    FITNESS_REPAIR_WAITING,  /* for the leader's database */
    FITNESS_REPAIR_FEIGNING, /* it claims an empty log, so that an etcd sends its data */
    FITNESS_REPAIR_RECEIVED, /* a database waits to be installed */

    FITNESS_STATES,
};

enum fitness_right {
    MAY_VOTE = 1 << 0,
    MAY_LEAD = 1 << 1,    /* otherwise it hands over, and campaigns only after all others */
    MAY_APPLY = 1 << 2,   /* apply entries to its data, and answer from them */
    MAY_SERVE = 1 << 3,   /* take all calls. Otherwise it is "unfit" */
    MAY_DONATE = 1 << 4,  /* send its database to a member that needs a repair */
    MAY_ARCHIVE = 1 << 5, /* and make backups */
};

/* Why a member is unfit. Members send each other these numbers. */
enum node_fitness { NODE_FIT, NODE_HUNG, NODE_DAMAGED, NODE_DIVERGED, NODE_FITNESSES };

struct fitness {
    _Atomic(enum fitness_state) of[FITNESS_ASPECTS];
};

void fitness_init(struct fitness *fitness);
/* Asserts that the transition is legal. Staying in a state always is. */
void fitness_enter(struct fitness *fitness, enum fitness_state state);
bool fitness_can_enter(const struct fitness *fitness, enum fitness_state state);
bool fitness_is(const struct fitness *fitness, enum fitness_state state);
bool fitness_allows(const struct fitness *fitness, enum fitness_right right);
enum node_fitness fitness_cause(const struct fitness *fitness);
/* For logs and metrics, such as "damaged". */
const char *node_fitness_name(enum node_fitness cause) __attribute__((returns_nonnull));

#endif
