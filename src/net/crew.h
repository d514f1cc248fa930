/* crew: a small thread pool whose threads share several jobs, such as running event loops and writing the log.
 *
 * One thread at a time does a job, but every thread of the crew can. If a thread adds work to a job that
 * nobody does, it does this job next. So a request that is alone is served by one thread from its first byte
 * to the last byte of the response, and no other thread has to wake up for it. This is how threads wait here:
 *
 *   - All threads without a job sleep in the same epoll_wait. The kernel wakes one of them for each job that has
 *     work. Nobody polls or spins, so an idle process uses no processor time, and one processor is enough.
 *   - While a thread waits for a disk, the others do all other jobs. A thread runs the blocking job last, after handing
 *     its unfinished jobs to other threads.
 *   - An urgent job never waits for another one. A thread takes it on only when it has no job, or as the last step of
 *     the job that blocks, and does it first. All other offers wake a thread for it.
 *   - A thread that has two busy jobs passes one on, so that busy loops run on different processors.
 *   - Work for a job that somebody does is only announced with an atomic counter (base/claim.h). Under load, threads
 *     therefore wake each other rarely.
 *
 * The crew needs as many threads as it has jobs, so that one is always free for a job that nobody does.
 */
#ifndef NET_CREW_H
#define NET_CREW_H

#include "base/error.h"

#include <stdbool.h>
#include <stddef.h>

struct crew;
struct crew_job;

struct crew *crew_new(void) __attribute__((returns_nonnull, warn_unused_result));
struct error *crew_start(struct crew *crew, size_t threads, const char *name)
    __attribute__((warn_unused_result));
/* Waits until the threads have finished their jobs, and ends them. No job runs afterwards. */
void crew_stop(struct crew *crew);
/* Frees the crew and its jobs. Stop it first. */
void crew_free(struct crew *crew);

struct crew_job_config {
    /* Does the pending work. It is called again if crew_offer was called in the meantime. */
    void (*run)(void *context);
    void *context;
    /* The job may block on a disk. At most one job of a crew may set this. Its `run` must return right after
     * offering work to another job. */
    bool blocks;
    bool is_urgent; /* the job never waits for another; at most one in a crew */
    /* For work that arrives without crew_offer, such as socket input. `descriptor` is readable while work is
     * pending, and `wake` makes it readable from any thread. Other jobs set `descriptor` to -1. */
    int descriptor;
    void (*wake)(void *context);
};

/* Adds a job, which the crew owns. Call this before crew_start. */
struct crew_job *crew_add(struct crew *crew, const struct crew_job_config *config)
    __attribute__((returns_nonnull));
/* Call this on any thread after adding work for the job. If the calling thread belongs to the crew and no
 * thread is running the job, the calling thread runs it next. */
void crew_offer(struct crew_job *job);
/* Whether another job is queued for the calling thread. If so, the current job should return soon. */
bool crew_is_needed(void);
/* Hands the calling thread's queued jobs to other threads. Call it when the current job will take long. */
void crew_pass_next_on(void);
/* Waits until no thread is running the job, and keeps it from running again. The caller must handle any
 * remaining work. Do not call it on a thread of the crew. */
void crew_remove(struct crew_job *job);

#endif
