/* detached_thread: a thread that may hang in a system call, as on a network file system, and so is never joined.
 *
 * The struct is a field of an object that the thread shares with its owner. The owner may wait for a limited time, and
 * then releases the object. Whichever of the two is done with the object last frees it.
 *
 * The thread may outlive everything else, so it touches its owner's data only between detached_enter and detached_leave.
 */
#ifndef BASE_DETACHED_THREAD_H
#define BASE_DETACHED_THREAD_H

#include "base/error.h"

#include <pthread.h>
#include <stdint.h>

struct detached_thread {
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

/* `destroy` frees the object after detached_release, on either thread. */
void detached_init(struct detached_thread *detached, void (*destroy)(void *object), void *object);
/* Calls `run` on a new thread. A thread that was not started counts as ended. */
struct error *detached_start(struct detached_thread *detached, const char *name, void (*run)(void *object))
    __attribute__((warn_unused_result));
/* Sets is_stopping, and wakes the thread from detached_sleep. */
void detached_stop(struct detached_thread *detached);
/* Waits for at most `timeout` nanoseconds. Returns whether the thread has ended. */
bool detached_wait(struct detached_thread *detached, int64_t timeout);
/* Cuts the thread off from its owner's data: detached_enter fails from now on. */
void detached_abandon(struct detached_thread *detached);
/* Abandons the thread and gives up the object, which the owner must not use again. */
void detached_release(struct detached_thread *detached);

/* ---- for the thread ---- */

/* Sleeps for `duration` nanoseconds, or until detached_stop. Returns is_stopping. */
bool detached_sleep(struct detached_thread *detached, int64_t duration);
/* Locks the mutex until detached_leave. Returns false, without the lock, if the thread was abandoned. */
bool detached_enter(struct detached_thread *detached);
void detached_leave(struct detached_thread *detached);

#endif
