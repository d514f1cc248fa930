/* worker: a thread that may hang in a system call, as on a network file system, and so is never joined.
 *
 * The worker is a field of an object that the thread shares with its owner. The owner may wait for a limited time, and
 * then releases the object. Whichever of the two is done with the object last frees it.
 *
 * The thread may outlive everything else, so it touches its owner's data only between worker_enter and worker_leave.
 */
#ifndef BASE_WORKER_H
#define BASE_WORKER_H

#include "base/error.h"

#include <pthread.h>
#include <stdint.h>

struct worker {
    pthread_mutex_t
        mutex; /* guards the flags, and may guard the object; never held during a call that may hang */
    pthread_cond_t has_changed;
    bool is_stopping;
    /* These are private. */
    bool is_running, is_abandoned, is_released;
    void (*run)(void *object);
    void (*destroy)(void *object);
    void *object;
};

/* ---- for the owner ---- */

/* `destroy` frees the object after worker_release, on either thread. */
void worker_init(struct worker *worker, void (*destroy)(void *object), void *object);
/* Calls `run` on a new thread. A worker that was not started counts as ended. */
struct error *worker_start(struct worker *worker, const char *name, void (*run)(void *object))
    __attribute__((warn_unused_result));
/* Sets is_stopping, and wakes the thread from worker_sleep. */
void worker_stop(struct worker *worker);
/* Waits for at most `timeout` nanoseconds. Returns whether the thread has ended. */
bool worker_wait(struct worker *worker, int64_t timeout);
/* Cuts the thread off from its owner's data: worker_enter fails from now on. */
void worker_abandon(struct worker *worker);
/* Abandons the thread and gives up the object, which the owner must not use again. */
void worker_release(struct worker *worker);

/* ---- for the thread ---- */

/* Sleeps for `duration` nanoseconds, or until worker_stop. Returns is_stopping. */
bool worker_sleep(struct worker *worker, int64_t duration);
/* Locks the mutex until worker_leave. Returns false, without the lock, if the thread was abandoned. */
bool worker_enter(struct worker *worker);
void worker_leave(struct worker *worker);

#endif
