/* admission: decides when a client's write may enter the log.
 *
 * Entries are applied in order, so whatever is proposed delays all later requests, at every member. Writes
 * therefore wait here, in a fair queue, while this member has a backlog. Work is counted in the nanoseconds
 * that a fast member would need for it.
 *
 * The backlog is not inferred from latency. An admitted write adds its work to the backlog, and each
 * nanosecond in which the member has nothing to apply subtracts one: writes that are still in flight then are
 * waiting for a link or a disk, and more writes can wait with them. So distance and slow syncs do not limit
 * the rate, up to a fixed amount of work in flight. Nothing is learned, so a member that has just started
 * admits as much as any other.
 *
 * Applied writes stay in memory until the database has committed them. When that memory is full, applying
 * pauses, and with it all writes, linearizable reads and lease renewals. So once the memory is a third full,
 * large writes are admitted only a few at a time, and the largest not at all. From two thirds on, all large
 * writes are held back until a commit. A write counts as small while thousands like it would still fit, so
 * the rest of the memory goes to ever smaller writes. Each commit releases some of the writes that are held
 * back, in fair order, however much the database still lags.
 *
 * This module reads no clock and knows nothing of requests. Not thread-safe. */
#ifndef NODE_ADMISSION_H
#define NODE_ADMISSION_H

#include "base/fair_queue.h"

struct admission;

struct admission_limits {
    int64_t backlog;
    /* The most work that may be proposed and not yet applied. This bounds the memory, and the queue for a
     * saturated disk. */
    int64_t in_flight;
};

/* The levels of the fair queue: work is shared equally between clients, within a client between its
 * connections, and within a connection between kinds of requests. */
enum { ADMISSION_CLIENT, ADMISSION_CONNECTION, ADMISSION_KIND, ADMISSION_LEVELS };
struct admission_flow {
    uint64_t path[ADMISSION_LEVELS];
};

/* A write's place in the queue. Embed it, zeroed, in the write. */
struct admission_ticket {
    struct fair_item item;
    uint32_t work;     /* estimated ns, not 0; set by the caller, who may revise it while the write waits */
    uint32_t bytes;    /* the request's size; set by the caller */
    bool is_held_back; /* read-only: the write waits for a commit of the database, and other writes pass it */
    bool is_released;  /* private: the write has waited for a commit, and is not held back again */
    uint8_t lane;      /* private */
    struct admission_flow flow;         /* private */
    TAILQ_ENTRY(admission_ticket) link; /* private */
};

struct admission *admission_new(struct admission_limits limits)
    __attribute__((returns_nonnull, warn_unused_result));
/* No write may be waiting. Accepts NULL. */
void admission_free(struct admission *admission);

/* ---- writes ---- */

/* Admits a new write if there is room and no other write waits. If this returns false, pass the write to
 * admission_queue. */
bool admission_admit_at_once(struct admission *admission, struct admission_ticket *ticket)
    __attribute__((warn_unused_result));
/* Queues a write. Returns true instead if the write may pass the waiting ones, and is admitted at once. */
bool admission_queue(struct admission *admission, struct admission_ticket *ticket, struct admission_flow flow)
    __attribute__((warn_unused_result));
/* Queues a write again that was admitted but could not be proposed. Its flow is not charged twice. */
void admission_requeue(struct admission *admission, struct admission_ticket *ticket,
                       struct admission_flow flow);
/* The waiting write that is next, or NULL. */
struct admission_ticket *admission_first(struct admission *admission);
/* Admits the write that admission_first returns, if there is room for it. */
bool admission_admit_first(struct admission *admission) __attribute__((warn_unused_result));
void admission_withdraw(struct admission *admission, struct admission_ticket *ticket);
/* How many writes wait, and how many of those are held back. */
size_t admission_waiting(const struct admission *admission);
size_t admission_held_back(const struct admission *admission);

/* ---- reporting the member's progress ---- */

/* An admitted write was proposed. Ids must ascend. Its work counts even if its client gives up. */
void admission_proposed(struct admission *admission, const struct admission_ticket *ticket, uint64_t id);
/* All proposals up to this id are applied or lost. */
void admission_settled(struct admission *admission, uint64_t id);
bool admission_has_in_flight(const struct admission *admission);
/* Reports that the member had nothing to apply for `time` nanoseconds, which reduces the backlog. */
void admission_idled(struct admission *admission, int64_t time);
/* Reports that `bytes` of applied writes wait in memory for a database commit, which has room for `limit`
 * bytes. */
void admission_set_uncommitted(struct admission *admission, uint64_t bytes, uint64_t limit);
/* A commit of the database has ended. Call admission_set_uncommitted first. */
void admission_committed(struct admission *admission);
/* Whether the memory for uncommitted writes is over a third full, so that large writes are restricted. */
bool admission_database_lags(const struct admission *admission);
/* After how much idle time to try admission_admit_first again; INT64_MAX if time alone will not help. */
int64_t admission_retry_after(const struct admission *admission);

#endif
