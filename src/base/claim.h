/* claim: lets the thread that brings work for a job do the job itself, while only one thread at a time runs the job.
 *
 * Add the work where the job finds it, then call claim_acquire. If no thread has the job, the caller gets it.
 * Otherwise the caller can move on, because the thread that has the job does the new work, too. To make sure of that,
 * that thread counts the claims before it looks for work, and passes this count to claim_return. If more claims have
 * arrived by then, it keeps the job and looks again. So no thread ever waits for the job.
 *
 *     add work;
 *     if (claim_acquire(&claim)) {
 *         size_t seen;
 *         do {
 *             seen = claim_count(&claim);
 *             do all work;
 *         } while (!claim_return(&claim, seen));
 *     }
 *
 * What one thread has done with the job is visible to the next one.
 */
#ifndef BASE_CLAIM_H
#define BASE_CLAIM_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stddef.h>

struct claim {
    atomic_size_t count; /* the number of pending claims; 0: no thread has the job */
};

/* With `taken`, the claim starts out as held, on behalf of the thread that will run the job first. */
static inline void claim_init(struct claim *claim, bool taken)
{
    atomic_init(&claim->count, taken ? 1 : 0);
}

/* Returns true if the caller has the job from now on. */
static inline bool claim_acquire(struct claim *claim)
{
    return atomic_fetch_add_explicit(&claim->count, 1, memory_order_acq_rel) == 0;
}

static inline size_t claim_count(struct claim *claim)
{
    return atomic_load_explicit(&claim->count, memory_order_acquire);
}

/* Releases the job and returns true, unless new claims have arrived since claim_count returned `seen`. In
 * that case the caller still has the job. */
static inline bool claim_return(struct claim *claim, size_t seen)
{
    return atomic_fetch_sub_explicit(&claim->count, seen, memory_order_acq_rel) == seen;
}

/* Call this before handing the job over to another thread. */
static inline void claim_pass(struct claim *claim)
{
    atomic_fetch_add_explicit(&claim->count, 1, memory_order_release);
}

#endif
