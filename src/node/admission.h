/* admission: decides when a client's write may enter the log.
 *
 * Entries are applied in order, so whatever is proposed delays all later requests, at every member. Writes therefore
 * wait here, in a fair queue, while this member has a backlog. Work is counted in nanoseconds of a fast member.
 *
 * The backlog is not inferred from latency. An admitted write adds its work, and each nanosecond in which the member
 * has nothing to apply takes one away: what is still under way then is waiting for a link or a disk, and more writes
 * can wait with it. So distance and slow syncs do not limit the rate, up to a fixed amount of work in flight. Nothing is
 * learned, so a member that has just started admits as much as any other.
 *
 * Applied writes stay in memory until the database has committed them. When that memory is full, applying pauses, and
 * with it all writes, linearizable reads and lease renewals. So once it is a third full, large writes are admitted only
 * a few at a time, and the largest not at all. From two thirds on, all large ones are held back until a commit. A write
 * is small while thousands like it would still fit, so the rest of the memory goes to ever smaller ones.
 * Each commit releases some of the writes that are held back, in fair order, however much the database still lags.
 *
 * It reads no clock and knows nothing of requests. Not thread-safe.
 */
#ifndef NODE_ADMISSION_H
#define NODE_ADMISSION_H

#include "base/fair_queue.h"

struct admission;

struct admission_limits {
    int64_t backlog;
    int64_t
        in_flight; /* proposed and not yet applied; it bounds the memory, and the queue for a saturated disk */
};

/* Work is shared equally between the clients, within a client between its connections, and so on. */
enum { ADMISSION_CLIENT, ADMISSION_CONNECTION, ADMISSION_KIND, ADMISSION_LEVELS };
struct admission_flow {
    uint64_t path[ADMISSION_LEVELS];
};

/* Embed it, zeroed, in a write. */
struct admission_ticket {
    struct fair_item item;
    uint32_t work;              /* set by the caller, who may revise it while the write waits; not 0 */
    uint32_t bytes;             /* of the request; set by the caller */
    bool is_held_back;          /* read-only: it waits for a commit of the database, and others pass it */
    bool is_released;           /* private: it has waited for a commit, and is not held back again */
    uint8_t lane;               /* private */
    struct admission_flow flow; /* private */
    TAILQ_ENTRY(admission_ticket) link; /* private */
};

struct admission *admission_new(struct admission_limits limits)
    __attribute__((returns_nonnull, warn_unused_result));
/* No write may be waiting. Accepts NULL. */
void admission_free(struct admission *admission);

/* ---- writes ---- */

/* Admits a new write if there is room and none waits. If not, pass it to admission_queue. */
bool admission_admit_at_once(struct admission *admission, struct admission_ticket *ticket)
    __attribute__((warn_unused_result));
/* Returns true if the write passes those that wait, and is admitted. Otherwise it waits, too. */
bool admission_queue(struct admission *admission, struct admission_ticket *ticket, struct admission_flow flow)
    __attribute__((warn_unused_result));
/* Queues a write again that was admitted but could not be proposed. Its flow is not charged twice. */
void admission_requeue(struct admission *admission, struct admission_ticket *ticket,
                       struct admission_flow flow);
/* The waiting write that is next, or NULL. */
struct admission_ticket *admission_first(struct admission *admission);
/* Admits that write if there is room for it. */
bool admission_admit_first(struct admission *admission) __attribute__((warn_unused_result));
void admission_withdraw(struct admission *admission, struct admission_ticket *ticket);
/* How many writes wait, and how many of those are held back. */
size_t admission_waiting(const struct admission *admission);
size_t admission_held_back(const struct admission *admission);

/* ---- what the member has done ---- */

/* An admitted write was proposed. Ids must ascend. Its work counts even if its client gives up. */
void admission_proposed(struct admission *admission, const struct admission_ticket *ticket, uint64_t id);
/* All proposals up to this id are applied or lost. */
void admission_settled(struct admission *admission, uint64_t id);
bool admission_has_in_flight(const struct admission *admission);
/* It had nothing to apply for so many nanoseconds. */
void admission_idled(struct admission *admission, int64_t time);
/* So many bytes wait for the database, of at most `limit`. */
void admission_set_uncommitted(struct admission *admission, uint64_t bytes, uint64_t limit);
/* A commit of the database has ended. Call admission_set_uncommitted first. */
void admission_committed(struct admission *admission);
/* Whether what waits for the database holds writes back. */
bool admission_database_lags(const struct admission *admission);
/* After how much idle time to try admission_admit_first again; INT64_MAX if time alone will not help. */
int64_t admission_retry_after(const struct admission *admission);

#endif
