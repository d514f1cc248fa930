/* loop: an event loop with timers and a mailbox for other threads; also the clocks.
 *
 * A `struct loop` wraps a libuv loop. Every object in src/net belongs to one loop and may be used only on
 * that loop's thread, unless its header says "any thread". Other threads reach a loop only by posting tasks
 * with loop_post. The loop runs them in batches with one wake-up per batch, and each connection flushes its
 * output once after the batch; thousands of replies posted in a burst cost one system call.
 *
 * Create a loop with loop_new. Then there are three ways to run it. loop_start runs it on its own thread, to
 * be ended with loop_stop and loop_join. loop_run runs it on the calling thread until loop_stop. With
 * loop_join_pool, several threads take turns; net/thread_pool.h explains how they wait. "The loop's thread" is the
 * one that runs the loop at this moment. Close every object on the loop (listeners, connections, channels)
 * before loop_free, which runs the loop until the last close is done.
 */
#ifndef NET_LOOP_H
#define NET_LOOP_H

#include "base/duration.h"
#include "base/error.h"
#include "base/mailbox.h"
#include "net/thread_pool.h"

#include <stdint.h>
#include <uv.h>

struct loop;

/* Nanoseconds: of a clock that never jumps, and since 1970. Any thread. */
int64_t clock_monotonic(void);
int64_t clock_wall(void);
/* The next clock_monotonic() time that is a multiple of `interval`. Periodic timers that are set to such times share
 * their wake-ups. */
int64_t clock_next_multiple(int64_t interval);

struct loop *loop_new(void) __attribute__((returns_nonnull, warn_unused_result));
/* The loop must not be running. NULL is allowed. */
void loop_free(struct loop *loop);

/* Runs the loop on a new thread with this name. The system shows at most 15 bytes of it. */
struct error *loop_start(struct loop *loop, const char *name) __attribute__((warn_unused_result));
/* Waits for the thread started by loop_start. Call loop_stop first. */
void loop_join(struct loop *loop);
/* Lets the threads of a pool run the loop. Call it before thread_pool_start, and loop_free only after thread_pool_stop or
 * loop_leave_pool. */
void loop_join_pool(struct loop *loop, struct thread_pool *pool, bool is_urgent);
/* Waits until no thread of the pool runs the loop, and none will. No other thread may post to it meanwhile. */
void loop_leave_pool(struct loop *loop);
/* Runs the loop on this thread until loop_stop. May be called again later. */
void loop_run(struct loop *loop);
/* Runs one turn: waits for events, at most `timeout` nanoseconds (negative: no limit), and handles them. */
void loop_run_once(struct loop *loop, int64_t timeout);
/* Makes loop_run return soon. Any thread. If called before loop_run, that returns after one turn. */
void loop_stop(struct loop *loop);
bool loop_is_current(const struct loop *loop);

/* For modules that need other libuv handles. */
uv_loop_t *loop_uv(struct loop *loop);

/* A task for a loop; embed it in a larger struct. The loop does not use it after calling run, so run may free
 * it. When run is called, mail.next is the task that follows, or NULL. */
struct loop_task {
    struct mail mail;
    void (*run)(struct loop *loop, struct loop_task *task);
};

/* Runs the task on the loop. Any thread. Tasks of one sender keep their order. The loop must not be freed
 * before the task has run. */
void loop_post(struct loop *loop, struct loop_task *task);
/* Between these two calls on one thread, loop_post delays the wake-ups until loop_post_end, so that each loop
 * finds all its tasks at once. Do not nest them. */
void loop_post_begin(void);
void loop_post_end(void);

/* Embed a timer in a larger struct; setting it costs no system call and no allocation. A zero-initialized
 * timer is valid and not set. */
struct loop_timer {
    void (*run)(struct loop *loop, struct loop_timer *timer);
    int64_t at;      /* in clock_monotonic() time */
    size_t position; /* index in the loop's heap; 0: not set */
};

/* Calls run once when clock_monotonic() reaches `at`. Setting a timer again moves it. The resolution is one
 * millisecond. */
void loop_timer_set(struct loop *loop, struct loop_timer *timer, int64_t at);
void loop_timer_clear(struct loop *loop, struct loop_timer *timer);
static inline bool loop_timer_is_set(const struct loop_timer *timer)
{
    return timer->position != 0;
}

/* Work to run once at the end of a turn, after all events have been handled and before the loop blocks.
 * Connections use it to flush what they have gathered. Zero-initialized is valid. */
struct loop_deferred {
    void (*run)(struct loop *loop, struct loop_deferred *deferred);
    struct loop_deferred *next;
    struct loop_deferred **link; /* NULL: not queued */
};

/* Does nothing if the work is already queued. A close callback may come first, so cancel the work before freeing it. */
void loop_defer(struct loop *loop, struct loop_deferred *deferred);
/* For long work that runs piece by piece: lets the loop handle new events first. */
void loop_defer_to_next_turn(struct loop *loop, struct loop_deferred *deferred);
void loop_defer_cancel(struct loop *loop, struct loop_deferred *deferred);

/* Call this after handling an event, when no other callback is running. If a loop of a pool has been busy for
 * LOOP_TURN_MAX, the turn ends here: tasks and deferred work run before the next event. Otherwise the first
 * of a thousand busy connections would wait until the last has been read, and so would the log. */
#define LOOP_TURN_MAX (200 * MICROSECOND)
void loop_end_long_turn(struct loop *loop);

/* Scratch memory of the loop for reading; valid until the next event. */
enum { LOOP_SCRATCH_SIZE = 256 * 1024 };
uint8_t *loop_scratch(struct loop *loop);
/* A second one of the same size, for transports that transform the data they read. */
uint8_t *loop_second_scratch(struct loop *loop);

/* Memory of a module for each loop: `size` bytes, at first zero, that the first call for this key allocates
 * and loop_free frees. The key is the address of something static. Thread-local variables cannot replace
 * this, because the threads of a pool change at every turn. */
void *loop_local(struct loop *loop, const void *key, size_t size) __attribute__((returns_nonnull));

/* The time of the loop's last clock reading: cheap, and at most one turn old. */
int64_t loop_now(struct loop *loop);

#endif
