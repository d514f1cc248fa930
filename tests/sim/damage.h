/* damage: harms the databases of a minority of the members, running or stopped, beside the other faults.
 *
 * The checker judges answers, events and the databases that members send, as in any run. In addition:
 *
 * - A member needs a repair only while it is a suspect: from the harm until it has caught up and passed a scrub.
 * - An unfit member answers nothing.
 * - Once the faults have ended, all members become fit, and all their files are sound.
 * - In a calm cluster, a member whose database hangs becomes unfit. If all hang, none does.
 *
 * An edit passes the checksums, so only the other members can reveal it. Until they have, the member's answers are
 * ignored. If it leads and sends its database meanwhile, that is lost and the member crashes: the checker could not follow
 * the copy. Members that imitate etcd are not harmed, and nothing is edited in their clusters.
 */
#ifndef TESTS_SIM_DAMAGE_H
#define TESTS_SIM_DAMAGE_H

#include "base/buf.h"
#include "sim/sim_cluster.h"

struct world;

enum damage_count {
    /* What was done */
    DAMAGE_FLIPPED,
    DAMAGE_ZEROED,
    DAMAGE_MISDIRECTED,
    DAMAGE_LOST,
    DAMAGE_TRUNCATED,
    DAMAGE_REMOVED,
    DAMAGE_KEY_EDITED,
    DAMAGE_LEASE_ADDED,
    DAMAGE_USER_ADDED,
    /* To what */
    DAMAGE_OF_STOPPED,
    DAMAGE_OF_UNFIT,
    DAMAGE_OF_RECEIVED,
    DAMAGE_OF_SECOND,
    /* What came of it */
    DAMAGE_FOUND_AT_START,
    DAMAGE_FOUND_BY_SCRUB,
    DAMAGE_FOUND_IN_USE,
    DAMAGE_OUTVOTED,
    DAMAGE_HUNG,
    DAMAGE_STREAM_ENDED,
    DAMAGE_UNFIT_VOTED,
    DAMAGE_UNFIT_CAMPAIGNED,
    DAMAGE_UNFIT_CRASHED,
    DAMAGE_DISPUTE_SETTLED,
    DAMAGE_EDIT_SENT,
    DAMAGE_DONATED,
    DAMAGE_SENT_BY_ETCD,
    DAMAGE_REBUILT,
    DAMAGE_MEMBERS_CHANGED,
    DAMAGE_COUNTS,
};

struct damage_counts {
    uint64_t of[DAMAGE_COUNTS];
};

/* What has happened to a member. */
struct damage_record {
    bool is_suspect;
    uint64_t harmed_at_index;
    uint64_t harmed_image; /* its index; a second image with that index does not replace it */
    bool is_edited;
    bool edit_may_vanish; /* with the key's next compaction */
    bool knows_of_edit;   /* durably */
    uint64_t edit_sent_in_term;
    bool must_crash;
    struct buf former; /* the file before the writes that will be lost */
    int64_t harm_at;   /* once more; 0: not planned */

    enum node_fitness fitness; /* after its last run */
    int64_t unfit_since;
    enum damage_count finder, source; /* of the damage; of the new database */
    size_t voters;                    /* that it knew when it became unfit */
};

struct damage {
    bool is_on; /* in this run */
    bool changes_members;
    uint64_t etcd_one_in; /* of the starts of sound members; 0: none */
    struct rng rng;       /* of the current choice */
    uint32_t harms, disturbances;
    int64_t harm_at, scrub_at, scrub_interval;
    struct damage_record records[SIM_CLUSTER_MEMBERS_MAX];
    struct damage_counts counts;
};

/* Adapts the options of the cluster that is about to be made. Without this call, the others do nothing. */
void damage_init(struct world *world, struct sim_cluster_options *options, struct rng *rng);
void damage_free(struct world *world);
int64_t damage_next(const struct world *world);
void damage_run(struct world *world);

/* For the cluster's callbacks. */
void damage_event(struct world *world, const struct sim_event *event);
bool damage_intercept(struct world *world, const struct raft_message *message);
/* Decides whether a member imitates etcd at its next start. */
void damage_choose_program(struct world *world, size_t member);

/* Whether a defragmentation may have failed like this because of damage. */
bool damage_explains(const struct world *world, size_t member, const struct error *error);
/* Whether the member cannot know yet that its answers are wrong. */
bool damage_excuses(const struct world *world, size_t member);
/* The member has served a request that was made at that time. */
void damage_check_answer(const struct world *world, size_t member, int64_t begun_at);

/* For the end of a run, in this order. */
bool damage_is_repaired(const struct world *world);
void damage_check_end(struct world *world);
void damage_print(const struct damage_counts *counts);

#endif
