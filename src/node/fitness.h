/* fitness: the states of a member's log, disk, files, data and repair, and what the member may do in them.
 *
 * Faults come together: a member may lose its log while it waits for a database. So it is in one state of each aspect,
 * and may do only what all five allow. The table in fitness.c has those rights and the legal transitions.
 *
 * This module decides nothing else and calls nothing. rejoin.c and fence.c move the state of the log, stall.c that of
 * the disk, lost_files.c that of the files, healing.c that of the data, and repair.c that of the repair. One thread at a time changes an aspect; any
 * thread may read.
 */
#ifndef NODE_FITNESS_H
#define NODE_FITNESS_H

#include <stdbool.h>

enum fitness_aspect {
    FITNESS_OF_LOG,
    FITNESS_OF_DISK,
    FITNESS_OF_FILES,
    FITNESS_OF_DATA,
    FITNESS_OF_REPAIR,
    FITNESS_ASPECTS
};

enum fitness_state {
    FITNESS_LOG_SOUND,
    FITNESS_LOG_FENCING, /* the member has lost entries or votes, and is writing the fence file */
    FITNESS_LOG_ASKING,  /* the member asks its peers what it may have promised before the loss */
    FITNESS_LOG_CATCHING_UP,
    FITNESS_LOG_FOREIGN, /* the log belongs to another history than the cluster's; the member exits */

    FITNESS_DISK_SOUND,
    FITNESS_DISK_STALLED, /* committed entries or calls wait for a disk */
    FITNESS_DISK_HUNG,    /* clients time out because of the disk, while another member could serve them */

    FITNESS_FILES_SOUND,
    FITNESS_FILES_GONE, /* the open files are no longer at their paths, so no restart would find them */

    FITNESS_DATA_SOUND,
    FITNESS_DATA_DISPUTED, /* the data differ from another member's, and nothing shows which are right */
    FITNESS_DATA_DEGRADED, /* pages are damaged, but no peer offers a database. Only reads of those pages fail */
    FITNESS_DATA_DAMAGED, /* the data are not used while a peer sends its database, but could be used again */
    FITNESS_DATA_BROKEN,  /* damage has interrupted a change, or the database is only a placeholder */
    FITNESS_DATA_DIVERGED, /* a majority of the members agrees on other data */

    FITNESS_REPAIR_NONE,
    FITNESS_REPAIR_WAITING, /* the member waits for the leader's database */
    /* the member claims an empty log, so that an original etcd leader sends its data */
    FITNESS_REPAIR_FEIGNING,
    FITNESS_REPAIR_RECEIVED, /* a database waits to be installed */

    FITNESS_STATES,
};

enum fitness_right {
    MAY_VOTE = 1 << 0,
    MAY_LEAD = 1 << 1, /* without it, the member hands over leadership, and campaigns only after all others */
    MAY_APPLY = 1 << 2,   /* apply entries to its data, and answer from them */
    MAY_SERVE = 1 << 3,   /* accept all calls; without it, the member is "unfit" */
    MAY_DONATE = 1 << 4,  /* send its database to a member that needs a repair */
    MAY_ARCHIVE = 1 << 5, /* write the backup archive, and make backups */
};

/* Why a member is unfit. Members send each other these numbers. */
enum node_fitness { NODE_FIT, NODE_HUNG, NODE_DAMAGED, NODE_DIVERGED, NODE_FITNESSES };

struct fitness {
    _Atomic(enum fitness_state) of[FITNESS_ASPECTS];
};

void fitness_init(struct fitness *fitness);
/* Moves the aspect that `state` belongs to into that state, and asserts that the transition is legal. Staying
 * in a state is always legal. */
void fitness_enter(struct fitness *fitness, enum fitness_state state);
bool fitness_can_enter(const struct fitness *fitness, enum fitness_state state);
bool fitness_is(const struct fitness *fitness, enum fitness_state state);
bool fitness_allows(const struct fitness *fitness, enum fitness_right right);
enum node_fitness fitness_cause(const struct fitness *fitness);
/* For logs and metrics, such as "damaged". */
const char *node_fitness_name(enum node_fitness cause) __attribute__((returns_nonnull));

#endif
