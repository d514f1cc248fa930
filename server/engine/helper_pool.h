/* helper_pool: threads for work that needs much CPU time: hashing passwords and signing tokens.
 *
 *     loop thread                 helper thread          loop thread
 *     helper_pool_run ─▶ queue ─▶ job->run ─▶ loop_post ─▶ job->done
 *
 * libuv's own pool is not used, because it reads files for snapshots, which many logins must not delay.
 * The threads have the normal priority: a client cannot renew its leases until it has logged in again.
 *
 * The sources of jobs take turns (base/fair_queue.h). If the queue is full, the source with the most jobs loses its
 * oldest (base/shares.h).
 */
#ifndef SERVER_ENGINE_HELPER_POOL_H
#define SERVER_ENGINE_HELPER_POOL_H

#include "base/fair_queue.h"
#include "base/shares.h"
#include "net/loop.h"

struct helper_pool;

/* A pool that has no thread, or cannot start one, runs each job on the thread that submits it. */
enum { HELPER_POOL_THREADS_MAX = 8 };
enum { HELPER_SOURCE_DEPTH = 4 };

/* A job for the pool. Embed it in a larger struct, which must live until `done` has been called. */
struct helper_job {
    void (*run)(struct helper_job *job);  /* runs on a helper thread */
    void (*done)(struct helper_job *job); /* runs on the thread of `loop` */
    struct loop *loop;
    /* identifies the requester for fair queuing, from its widest group to its narrowest */
    uint64_t source[HELPER_SOURCE_DEPTH];
    bool is_dropped; /* tells `done` that the job was evicted or canceled, and has not run */

    /* Private to helper_pool.c. */
    struct loop_task delivery;
    struct fair_item turn;
    struct shares_place place;
    LIST_ENTRY(helper_job) link;
};

/* Creates a pool. Its threads start when jobs arrive, so an idle server has none. */
struct helper_pool *helper_pool_new(size_t threads, size_t queue_limit)
    __attribute__((returns_nonnull, warn_unused_result));
/* Frees the pool, which may be NULL. All jobs must be done. */
void helper_pool_free(struct helper_pool *pool);
/* Queues a job. Any thread. */
void helper_pool_run(struct helper_pool *pool, struct helper_job *job);
/* Drops the job if it is waiting; otherwise does nothing. Any thread. */
void helper_pool_cancel(struct helper_pool *pool, struct helper_job *job);
/* Lets the running job `source` share its result with the waiting jobs: calls `offer` for each waiting job.
 * None of them starts meanwhile. */
void helper_pool_share(struct helper_pool *pool, struct helper_job *source,
                       void (*offer)(struct helper_job *source, struct helper_job *waiting));

#endif
