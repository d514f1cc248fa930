/* schedule: decides which member may defragment or make a backup, so that two members never do the same at once.
 * cluster/maintainer.h applies it to one member.
 *
 * The leader asks all members in rounds. If all have answered, the next round follows at once and says who
 * may begin:
 *
 *     round 7   "who wants to?"    ─▶  m1: can free 80 MB    m2: can free 90 MB    m3 (leader): can free 90 MB
 *     round 8   "m2 defragments"   ─▶  m1: can free 80 MB    m2: defragmenting     m3: can free 90 MB
 *          ... a pause ...
 *     round 9   "who wants to?"    ─▶  ...
 *
 * Nothing is written to the log. So this works while the database is full, and members running the original
 * etcd, which do neither by themselves and do not know the question, can be in the cluster.
 *
 * Why this is safe: a round is identified by the leader's term and a counter. As in Paxos, a member never
 * obeys a question older than the newest one it has heard. And a member may begin only after a round in which
 * all members have answered that they are idle. So an order of a former leader either arrived earlier, and
 * then the member tells the new leader that it is working, or it arrives too late and is ignored.
 *
 * Backups must continue when a member is unreachable, although it may still be making one. So a member
 * cancels its backup if nobody has asked it for SCHEDULE_ABANDONED steps, and the leader waits for
 * SCHEDULE_PATIENCE steps before it chooses another member.
 */
#ifndef CLUSTER_SCHEDULE_H
#define CLUSTER_SCHEDULE_H

#include "cluster/cluster.h"

/* Timeouts, counted in steps. A step is the interval at which the leader polls the members. */
enum { SCHEDULE_ABANDONED = 3, SCHEDULE_PATIENCE = 5 };

/* The leader sends this to all members. */
struct schedule_question {
    uint64_t term, round;
    uint64_t defragment, backup; /* the member that may begin now; 0: none */
};

enum schedule_reply {
    SCHEDULE_SILENT,      /* no answer, or the member has heard a newer question */
    SCHEDULE_ANSWERED,    /* the member has answered, so the fields of schedule_answer are valid */
    SCHEDULE_UNSUPPORTED, /* the member does not know this protocol */
};

struct schedule_answer {
    uint64_t member_id;
    enum schedule_reply reply;
    bool is_defragmenting, is_backing_up;
    uint64_t free_bytes;     /* space that a defragmentation would free; 0: not needed now */
    int64_t backup_interval; /* seconds between backups; 0: the member makes no backups */
    int64_t backup_age;      /* age of the member's newest backup in seconds; -1: none */
};

/* ---- a member ---- */

/* The newest question that this member has heard. Initialise it with zeros. */
struct schedule_member {
    uint64_t term, round;
};

enum schedule_heard {
    SCHEDULE_OBSOLETE, /* an older question: do not answer */
    SCHEDULE_AGAIN,    /* a repeated question: answer, but do not begin any work */
    SCHEDULE_NEWEST,
};

enum schedule_heard schedule_hear(struct schedule_member *member, const struct schedule_question *question);

/* ---- the leader ---- */

/* The leader's current round, and for how many steps each silent member has not answered. Initialise this
 * with zeros. */
struct schedule_leader {
    uint64_t term, round;
    struct schedule_silence {
        uint64_t member_id;
        unsigned steps;
    } silent[CLUSTER_MEMBERS_MAX];
    size_t silent_count;
};

/* Begins a step: returns the question that polls the members, and lets nobody start work. */
struct schedule_question schedule_ask(struct schedule_leader *leader, uint64_t term);
/* Takes the answers to schedule_ask's question, from all members including the leader. Returns true if a
 * member may start work; then send *question at once. */
bool schedule_choose(struct schedule_leader *leader, uint64_t leader_id,
                     const struct schedule_answer *answers, size_t count, struct schedule_question *question);

#endif
