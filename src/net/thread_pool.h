/* thread_pool: a small thread pool whose threads share several jobs, such as running event loops and writing the log.
 *
 * One thread at a time runs a job, but any thread of the pool can. If a thread adds work to a job that no thread is
 * running, it runs this job next. So a request on an idle server is served by one thread from its first byte
 * to the last byte of the response, and no other thread has to wake up for it. This is how threads wait here:
 *
 *   - All threads without a job sleep in the same epoll_wait. The kernel wakes one of them for each job that has
 *     work. Nobody polls or spins, so an idle process uses no processor time, and one processor is enough.
 *   - While a thread waits for a disk, the other threads run all other jobs. A thread runs the blocking job last, after
 *     at most two others. It hands its unfinished jobs to other threads.
 *   - An urgent job never waits for another job. A thread takes it on only when it has no job, or in the last step of
 *     a job, and runs it first. In all other cases, thread_pool_offer wakes another thread for it.
 *   - A thread that has two busy jobs passes one on, so that busy loops run on different processors.
 *   - Work for a job that is already running is only announced with an atomic counter (base/claim.h). Under load,
 *     threads therefore wake each other rarely.
 *
 * The pool needs as many threads as it has jobs, so that a thread is always free for a job that is not running.
 */
#ifndef NET_THREAD_POOL_H
#define NET_THREAD_POOL_H

#include "base/error.h"

#include <stdbool.h>
#include <stddef.h>

struct thread_pool;
struct pool_job;

struct thread_pool *thread_pool_new(void) __attribute__((returns_nonnull, warn_unused_result));
struct error *thread_pool_start(struct thread_pool *pool, size_t threads, const char *name)
    __attribute__((warn_unused_result));
/* Waits until the threads have finished their jobs, and ends them. No job runs afterwards. */
void thread_pool_stop(struct thread_pool *pool);
/* Frees the pool and its jobs. Stop it first. */
void thread_pool_free(struct thread_pool *pool);

struct pool_job_config {
    /* Does the pending work. It is called again if thread_pool_offer was called in the meantime. */
    void (*run)(void *context);
    void *context;
    /* The job may block on a disk. At most one job of a pool may set this. Its `run` must return right after
     * offering work to another job. */
    bool blocks;
    bool is_urgent; /* the job never waits for another; at most one in a pool */
    /* For work that arrives without thread_pool_offer, such as socket input. `descriptor` is readable while work is
     * pending, and `wake` makes it readable from any thread. Other jobs set `descriptor` to -1. */
    int descriptor;
    void (*wake)(void *context);
};

/* Adds a job, which the pool owns. Call this before thread_pool_start. */
struct pool_job *thread_pool_add(struct thread_pool *pool, const struct pool_job_config *config)
    __attribute__((returns_nonnull));
/* Call this on any thread after adding work for the job. If the calling thread belongs to the pool and no
 * thread is running the job, the calling thread runs it next. */
void thread_pool_offer(struct pool_job *job);
/* Whether epoll has reported the descriptor of the calling thread's job as readable. If not, the job need not
 * poll the descriptor: input that comes meanwhile makes the job run again. */
bool thread_pool_job_is_readable(void);
/* Tells the pool that the calling thread's job begins a step. During the last step, the thread may take on
 * the urgent job, so that step must end soon after offering work to the urgent job. If another step follows
 * after all, the urgent job is handed to another thread. */
void thread_pool_begin_step(bool is_last);
/* Whether another job is queued for the calling thread. If so, the current job should return soon. */
bool thread_pool_has_next_job(void);
/* Hands the calling thread's queued jobs to other threads. Call it when the current job will take long. */
void thread_pool_hand_off_jobs(void);
/* Waits until no thread is running the job, and keeps it from running again. The caller must handle any
 * remaining work. Do not call it on a thread of the pool. */
void thread_pool_remove(struct pool_job *job);

#endif
