/* workload: clients of a simulated cluster, which send random requests and pass the answers to the checker.
 *
 * Ordinary clients put, delete, read (linearizable or serializable, at old revisions, with limits), run
 * transactions (nested, with all kinds of comparisons), compact and hash. Each has one request at a time, at
 * any member that is up. Lease holders keep a lease with keys alive for a while and then revoke or abandon
 * it. Watchers follow keys or ranges, some from a future revision, some reading slowly; they ask for
 * progress, and resume at another member when theirs goes down.
 *
 * Each client and watcher is a line of the plan (plan.h).
 */
#ifndef TESTS_SIM_WORKLOAD_H
#define TESTS_SIM_WORKLOAD_H

#include "base/rng.h"
#include "tests/sim/checker.h"

struct workload;
struct world;

/* `rng` decides how many clients there are and how they behave. */
struct workload *workload_new(struct world *world, struct rng *rng);
void workload_free(struct workload *workload);

/* To be called from the cluster's callbacks. */
void workload_reply(struct workload *workload, size_t member, struct node_request *request);
void workload_watch(struct workload *workload, size_t member, struct watch_message *message);
void workload_event(struct workload *workload, const struct sim_event *event);

/* When the next client acts. */
int64_t workload_next(const struct workload *workload);
void workload_run(struct workload *workload);
/* Ends the clients' requests; watchers go on. */
void workload_quiet(struct workload *workload);
/* Returns the number of unanswered requests. */
size_t workload_under_way(const struct workload *workload);
/* Asks every member for a hash and all keys. The answers arrive later. */
void workload_ask_all(struct workload *workload);
/* Every watcher must have received all of its events. */
void workload_check_watchers(struct workload *workload);

/* For the faults: compacts the whole history through this member. False: the previous one is still under
 * way. */
bool workload_compact(struct workload *workload, size_t member);
/* Deletes all keys and then compacts, at exactly the revision of the deletion unless another client
 * writes in between. */
bool workload_delete_and_compact(struct workload *workload, size_t member);
/* Asks the leader, if there is one, to transfer the leadership to some member. */
void workload_move_leader(struct workload *workload, uint64_t chosen);

/* For the operator: requests a change of the membership from this member, unless one is under way. */
void workload_add_member(struct workload *workload, size_t member, const char *url, bool as_learner);
void workload_promote_member(struct workload *workload, size_t member, uint64_t id);
void workload_remove_member(struct workload *workload, size_t member, uint64_t id);
/* Cancels the operator's request once it has taken too long; it has no timeout of its own. */
void workload_cancel_change(struct workload *workload);

struct workload_counts {
    uint64_t acknowledged, refused, unknown, reads, keep_alives, watch_responses;
};
struct workload_counts workload_counts(const struct workload *workload);

#endif
