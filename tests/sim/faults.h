/* faults: breaks things in a simulated cluster, and repairs them.
 *
 *   network      loss, duplication, reordering and delay; partitions into two sides, with or without a
 *                bridge; links cut in one direction; a member cut off until it needs a snapshot; messages in
 *                flight lost with the power
 *   members      killed; power cuts that lose all or some of the unsynced data; crashes in the middle of a
 *                disk operation, right after a vote, of all members at once, of several leaders in a row;
 *                orderly stops; pauses, with or without the clock; long absences; leadership transfers
 *   disks        slow, full, failing operations, flipped bits (flips.h)
 *   membership   changes (operator.h)
 *   directories  emptied, rolled back, copied and so on (mistakes.h)
 *   clocks       running at different rates
 *   moments      compaction (even of the whole history), defragmentation (even of a database that is being
 *                sent) and removal of old files, often followed by a power cut; crashes while a database is
 *                sent or installed
 */
#ifndef TESTS_SIM_FAULTS_H
#define TESTS_SIM_FAULTS_H

#include "base/rng.h"
#include "flips.h"
#include "sim/sim_cluster.h"

struct world;

struct fault_counts {
    uint64_t disk_errors, defragmented, members_added, members_removed, members_replaced;
    struct flip_counts flips;
};

/* What is planned for a member. A time of INT64_MAX: nothing. */
struct fate {
    int64_t restart_at, resume_at, heal_disk_at, crash_at, defragment_at;
    bool may_fail;      /* because its disk has a fault */
    bool doomed;        /* crashes at once: it has just voted or committed */
    bool reads;         /* it was sending its database when last looked at */
    bool falls_silent;  /* its next crash is a power cut that also loses the messages it was sending */
    int64_t down_for;   /* after the next crash; 0: a random time */
    uint64_t flip_seed; /* of the bit to flip on its disk while it is down; 0: none */
};

struct faults {
    struct rng rng; /* of the current fault */
    struct fate fates[SIM_CLUSTER_MEMBERS_MAX];
    struct sim_link link; /* settings of a healthy link */
    int64_t next, heal_network_at;
    int64_t pause_max; /* between two faults */
    bool membership;   /* the membership changes as well */
    bool flips;        /* many flipped bits, anywhere on a disk */
    uint32_t number, votes, reigns, images, readings, turns;
    bool short_reigns;    /* new leaders soon crash or are cut off */
    uint64_t led_term;    /* highest term in which a leader was seen */
    uint64_t committed;   /* that leader's commit index when it was elected */
    unsigned to_fall;     /* number of leaders still to crash in a row */
    size_t fallen;        /* last member of that row that crashed; SIM_CLUSTER_MEMBERS_MAX: none */
    bool falls_at_commit; /* crash the leader as soon as it commits something new */
    bool somebody_doomed;
    uint64_t count;
    struct fault_counts counts;
};

void faults_init(struct world *world, struct rng *rng);
/* Takes an event of the cluster. */
void faults_event(struct world *world, const struct sim_event *event);
/* The others rely on this member: it has asked them, was told to begin a chore, or is at work. Once in
 * `one_in` times it hangs or is cut off at this moment. */
void faults_turn(struct world *world, size_t member, uint64_t one_in);
/* An operation of a member, such as a defragmentation, has failed. This ends the run, unless the member's
 * disk has a fault. */
void faults_disk_error(struct world *world, size_t member, const struct error *error);
/* The member is killed or loses power, and is started again later. */
void faults_crash(struct world *world, size_t member);
/* When the next fault or repair is due. */
int64_t faults_next(const struct world *world);
void faults_run(struct world *world);
/* Ends the faults and repairs whatever is broken. */
void faults_end(struct world *world);

#endif
