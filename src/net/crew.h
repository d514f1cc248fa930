/* crew: a small thread pool whose threads share several jobs, such as running event loops and writing the log.
 *
 * One thread at a time does a job, but every thread of the crew can. If a thread adds work to a job that
 * nobody does, it does this job next. So a request that is alone is served by one thread from its first byte
 * to the last byte of the response, and no other thread has to wake up for it. This is how threads wait here:
 *
 *   - All threads without a job sleep in the same epoll_wait. The kernel wakes one of them for each job that has
 *     work. Nobody polls or spins, so an idle process uses no processor time, and one processor is enough.
 *   - While a thread waits for a disk, the others do all other jobs. It takes on such a job last, and before that it
 *     leaves to the others what it could not finish in one go.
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
    /* Does the work that waits. It is called again if there were more offers in the meantime. */
    void (*run)(void *context);
    void *context;
    /* The job may wait for a disk; only one job of a crew may. It must return at once after it has offered work. */
    bool blocks;
    bool is_urgent; /* the job never waits for another; at most one in a crew */
    /* For work that nobody offers, such as input on sockets: a descriptor that is readable while there is
     * some, and a function that makes it readable, on any thread. Without them, the descriptor is -1. */
    int descriptor;
    void (*wake)(void *context);
};

/* The crew owns the job. Call it before crew_start. */
struct crew_job *crew_add(struct crew *crew, const struct crew_job_config *config)
    __attribute__((returns_nonnull));
/* Call this after adding work for the job. The calling thread does it next if it belongs to the crew and
 * nobody else does it. Any thread. */
void crew_offer(struct crew_job *job);
/* Whether the calling thread has another job to do, so that it should not continue this one for long. */
bool crew_is_needed(void);
/* Wakes other threads for the jobs that the calling thread was to do next, because this one takes long. */
void crew_pass_next_on(void);
/* Waits until nobody does the job. It does not run afterwards; work that is left is the caller's. Not on a
 * thread of the crew. */
void crew_remove(struct crew_job *job);

#endif
