#include "net/loop.h"

#include "base/array.h"
#include "base/clock.h"
#include "base/container.h"
#include "base/duration.h"
#include "base/memory.h"
#include "net/alarm_clock.h"

#include <assert.h>
#include <poll.h>
#include <pthread.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

/* The loop that this thread runs. */
static _Thread_local struct loop *current;

/* Memory for loop_local. */
struct local {
    struct local *next;
    const void *key;
    max_align_t data[];
};

struct loop {
    uv_loop_t uv;
    uv_async_t wake;
    struct alarm_clock timer;
    uv_prepare_t prepare;
    uv_check_t check;
    struct mailbox mailbox;
    struct loop_deferred own_mail;
    bool has_taken_mail;
    atomic_bool stop;

    struct loop_timer **heap; /* heap[1 .. heap_count], ordered by time */
    size_t heap_count, heap_capacity;
    int64_t armed_at; /* when the timer fires; INT64_MAX: never */

    struct loop_deferred *deferred, **deferred_end;
    struct loop_deferred *next_turn, **next_turn_end; /* moved to `deferred` after the loop has polled */
    uv_idle_t idle; /* runs while next_turn has entries, so that the loop does not block */

    bool once;   /* in loop_run_once: do not block if something was already handled */
    int64_t now; /* 0: read the clock */
    uint8_t *scratch, *second_scratch;
    struct local *locals;
    struct pool_job *job; /* NULL: a single thread runs the loop */
    bool runs_in_pool;    /* a thread of the pool runs it at this moment */
    int64_t rests_since;  /* when a thread of the pool last ran it */
    uv_thread_t started_thread;
    bool started;
    char name[16];
};

int64_t clock_monotonic(void)
{
    return clock_read(CLOCK_MONOTONIC);
}

int64_t clock_wall(void)
{
    return clock_read(CLOCK_REALTIME);
}

int64_t clock_next_multiple(int64_t interval)
{
    return (clock_monotonic() / interval + 1) * interval;
}

int64_t loop_now(struct loop *loop)
{
    if (loop->now == 0) loop->now = clock_monotonic();
    return loop->now;
}

/* ---- timers: a binary heap, one alarm for its root ---- */

static void heap_place(struct loop *loop, size_t position, struct loop_timer *timer)
{
    loop->heap[position] = timer;
    timer->position = position;
}

static void heap_up(struct loop *loop, size_t position)
{
    struct loop_timer *timer = loop->heap[position];
    while (position > 1 && loop->heap[position / 2]->at > timer->at) {
        heap_place(loop, position, loop->heap[position / 2]);
        position /= 2;
    }
    heap_place(loop, position, timer);
}

static void heap_down(struct loop *loop, size_t position)
{
    struct loop_timer *timer = loop->heap[position];
    for (;;) {
        size_t child = position * 2;
        if (child > loop->heap_count) break;
        if (child < loop->heap_count && loop->heap[child + 1]->at < loop->heap[child]->at) child++;
        if (loop->heap[child]->at >= timer->at) break;
        heap_place(loop, position, loop->heap[child]);
        position = child;
    }
    heap_place(loop, position, timer);
}

/* A cleared timer leaves the alarm set. If that fires too early, it only looks again, so clearing costs
 * no system call. */
static void timer_arm(struct loop *loop)
{
    if (loop->heap_count == 0) return;
    int64_t at = loop->heap[1]->at;
    if (at >= loop->armed_at) return;
    alarm_clock_set(&loop->timer, at);
    loop->armed_at = at;
}

static void on_timer(void *context)
{
    struct loop *loop = context;
    loop->armed_at = INT64_MAX;
    loop->now = clock_monotonic();
    int64_t now = loop->now;
    while (loop->heap_count > 0 && loop->heap[1]->at <= now) {
        struct loop_timer *timer = loop->heap[1];
        loop_timer_clear(loop, timer);
        timer->run(loop, timer);
    }
    timer_arm(loop);
}

void loop_timer_set(struct loop *loop, struct loop_timer *timer, int64_t at)
{
    assert(timer->run != NULL);
    if (timer->position != 0) {
        assert(loop->heap[timer->position] == timer);
        int64_t before = timer->at;
        timer->at = at;
        if (at < before)
            heap_up(loop, timer->position);
        else
            heap_down(loop, timer->position);
    } else {
        ARRAY_RESERVE(loop->heap, loop->heap_capacity, loop->heap_count + 2); /* position 0 is unused */
        timer->at = at;
        heap_place(loop, ++loop->heap_count, timer);
        heap_up(loop, loop->heap_count);
    }
    timer_arm(loop);
}

void loop_timer_clear(struct loop *loop, struct loop_timer *timer)
{
    size_t position = timer->position;
    if (position == 0) return;
    assert(loop->heap[position] == timer);
    timer->position = 0;
    struct loop_timer *last = loop->heap[loop->heap_count--];
    if (last == timer) return;
    heap_place(loop, position, last);
    heap_up(loop, position);
    heap_down(loop, last->position);
}

/* ---- deferred work ---- */

static void queue_deferred(struct loop_deferred ***end, struct loop_deferred *deferred)
{
    assert(deferred->run != NULL);
    deferred->next = NULL;
    deferred->link = *end;
    **end = deferred;
    *end = &deferred->next;
}

void loop_defer(struct loop *loop, struct loop_deferred *deferred)
{
    if (deferred->link == NULL) queue_deferred(&loop->deferred_end, deferred);
}

static void on_idle(uv_idle_t *handle)
{
    (void)handle;
}

void loop_defer_to_next_turn(struct loop *loop, struct loop_deferred *deferred)
{
    if (deferred->link != NULL) return;
    queue_deferred(&loop->next_turn_end, deferred);
    uv_idle_start(&loop->idle, on_idle);
}

void loop_defer_cancel(struct loop *loop, struct loop_deferred *deferred)
{
    if (deferred->link == NULL) return;
    *deferred->link = deferred->next;
    if (deferred->next != NULL)
        deferred->next->link = deferred->link;
    else if (loop->deferred_end == &deferred->next)
        loop->deferred_end = deferred->link;
    else
        loop->next_turn_end = deferred->link;
    deferred->link = NULL;
}

static void run_first_deferred(struct loop *loop)
{
    struct loop_deferred *deferred = loop->deferred;
    loop_defer_cancel(loop, deferred);
    deferred->run(loop, deferred);
}

static void run_deferred(struct loop *loop)
{
    while (loop->deferred != NULL) run_first_deferred(loop);
    loop->now = 0;
}

static void on_prepare(uv_prepare_t *handle)
{
    struct loop *loop = handle->data;
    if (loop->once && loop->deferred != NULL) uv_stop(&loop->uv);
    run_deferred(loop);
}

static void begin_next_turn(struct loop *loop)
{
    uv_idle_stop(&loop->idle);
    while (loop->next_turn != NULL) {
        struct loop_deferred *deferred = loop->next_turn;
        loop_defer_cancel(loop, deferred);
        loop_defer(loop, deferred);
    }
}

static void on_check(uv_check_t *handle)
{
    struct loop *loop = handle->data;
    loop->has_taken_mail = false;
    begin_next_turn(loop);
    if (!loop->runs_in_pool) run_deferred(loop); /* otherwise end_turn_in_pool does */
}

/* ---- tasks ---- */

static void take_mail(struct loop *loop)
{
    struct mail *mail = mailbox_take(&loop->mailbox);
    while (mail != NULL) {
        struct mail *next = mail->next;
        struct loop_task *task = CONTAINER(mail, struct loop_task, mail);
        task->run(loop, task);
        mail = next;
    }
}

static void on_wake(uv_async_t *handle)
{
    struct loop *loop = handle->data;
    take_mail(loop);
    if (atomic_exchange(&loop->stop, false)) uv_stop(&loop->uv);
}

static void take_own_mail(struct loop *loop, struct loop_deferred *deferred)
{
    (void)deferred;
    loop->has_taken_mail = true;
    take_mail(loop);
}

/* The thread that runs the loop often brings the mail itself. Then the loop takes it at the end of the same turn,
 * but only once, so that other events are handled in between. */
static void wake(struct loop *loop)
{
    if (!loop_is_current(loop) && loop->job == NULL)
        uv_async_send(&loop->wake);
    else if (!loop_is_current(loop))
        thread_pool_offer(loop->job);
    else if (loop->has_taken_mail)
        loop_defer_to_next_turn(loop, &loop->own_mail);
    else
        loop_defer(loop, &loop->own_mail);
}

/* Loops to wake in loop_post_end. A loop that does not fit is woken at once. */
enum { GATHERED_MAX = 16 };

static _Thread_local struct {
    bool gathering;
    size_t count;
    struct loop *loops[GATHERED_MAX];
} wakes;

void loop_post(struct loop *loop, struct loop_task *task)
{
    if (!mailbox_put(&loop->mailbox, &task->mail)) return;
    if (wakes.gathering && wakes.count < GATHERED_MAX)
        wakes.loops[wakes.count++] = loop;
    else
        wake(loop);
}

void loop_post_begin(void)
{
    assert(!wakes.gathering);
    wakes.gathering = true;
}

void loop_post_end(void)
{
    assert(wakes.gathering);
    for (size_t i = 0; i < wakes.count; i++) wake(wakes.loops[i]);
    wakes.count = 0;
    wakes.gathering = false;
}

/* ---- life cycle ---- */

static void assert_ok(int status)
{
    assert(status == 0);
    (void)status;
}

struct loop *loop_new(void)
{
    struct loop *loop = mem_zalloc(1, sizeof(*loop));
    assert_ok(uv_loop_init(&loop->uv));
    assert_ok(uv_async_init(&loop->uv, &loop->wake, on_wake));
    alarm_clock_init(&loop->timer);
    alarm_clock_watch(&loop->timer, &loop->uv, on_timer, loop);
    assert_ok(uv_prepare_init(&loop->uv, &loop->prepare));
    assert_ok(uv_check_init(&loop->uv, &loop->check));
    assert_ok(uv_idle_init(&loop->uv, &loop->idle));
    loop->wake.data = loop->prepare.data = loop->check.data = loop;
    uv_prepare_start(&loop->prepare, on_prepare);
    uv_check_start(&loop->check, on_check);
    uv_unref((uv_handle_t *)&loop->prepare);
    uv_unref((uv_handle_t *)&loop->check);
    mailbox_init(&loop->mailbox);
    loop->own_mail.run = take_own_mail;
    loop->deferred_end = &loop->deferred;
    loop->next_turn_end = &loop->next_turn;
    loop->armed_at = INT64_MAX;
    return loop;
}

void loop_free(struct loop *loop)
{
    if (loop == NULL) return;
    assert(!loop->started && current != loop);
    /* Without the reference of the wake-up handle, uv_run returns once all pending closes are done. */
    uv_unref((uv_handle_t *)&loop->wake);
    uv_run(&loop->uv, UV_RUN_DEFAULT);
    run_deferred(loop);
    uv_close((uv_handle_t *)&loop->wake, NULL);
    alarm_clock_unwatch(&loop->timer);
    uv_close((uv_handle_t *)&loop->prepare, NULL);
    uv_close((uv_handle_t *)&loop->check, NULL);
    uv_close((uv_handle_t *)&loop->idle, NULL);
    uv_run(&loop->uv, UV_RUN_DEFAULT);
    assert(loop->heap_count == 0);
    assert_ok(uv_loop_close(&loop->uv));
    alarm_clock_deinit(&loop->timer);
    free(loop->heap);
    free(loop->scratch);
    free(loop->second_scratch);
    while (loop->locals != NULL) {
        struct local *local = loop->locals;
        loop->locals = local->next;
        free(local);
    }
    free(loop);
}

static void loop_turns(struct loop *loop, uv_run_mode mode)
{
    struct loop *before = current;
    assert(before != loop);
    current = loop;
    uv_run(&loop->uv, mode);
    current = before;
}

void loop_run(struct loop *loop)
{
    loop_turns(loop, UV_RUN_DEFAULT);
}

static void on_wait_over(struct loop *loop, struct loop_timer *timer)
{
    (void)loop;
    (void)timer;
}

void loop_run_once(struct loop *loop, int64_t timeout)
{
    struct loop_timer limit = {.run = on_wait_over};
    if (timeout > 0) loop_timer_set(loop, &limit, clock_monotonic() + timeout);
    loop->once = true;
    loop_turns(loop, timeout == 0 ? UV_RUN_NOWAIT : UV_RUN_ONCE);
    loop->once = false;
    loop_timer_clear(loop, &limit);
}

static void thread_main(void *argument)
{
    struct loop *loop = argument;
    pthread_setname_np(pthread_self(), loop->name);
    loop_run(loop);
}

struct error *loop_start(struct loop *loop, const char *name)
{
    assert(!loop->started);
    strncpy(loop->name, name, sizeof(loop->name) - 1);
    int status = uv_thread_create(&loop->started_thread, thread_main, loop);
    if (status != 0) return error_system(-status, "start thread %s", name);
    loop->started = true;
    return NULL;
}

void loop_join(struct loop *loop)
{
    assert(loop->started);
    uv_thread_join(&loop->started_thread);
    loop->started = false;
}

/* ---- in a pool ---- */

/* Whether libuv has work that its epoll descriptor does not signal, such as adding new handles to it. */
static bool needs_turn(const uv_loop_t *uv)
{
#if UV_VERSION_HEX < 0x012c02
    /* Before 1.44.2, the timeout may ignore these handles. Their queue points to itself when it is empty. */
    if (uv->watcher_queue[0] != (const void *)uv->watcher_queue) return true;
#endif
    return uv_backend_timeout(uv) == 0;
}

/* Looking for new input costs a system call, but input that is found only later wakes another thread. So the loop
 * looks if it has worked for a good part of the time since its previous run. */
static bool has_new_input(struct loop *loop, int64_t began)
{
    enum { REST_PER_WORK = 4 };
    struct pollfd events = {.fd = uv_backend_fd(&loop->uv), .events = POLLIN};
    bool is_busy = (clock_monotonic() - began) * REST_PER_WORK > began - loop->rests_since;
    return is_busy && poll(&events, 1, 0) > 0;
}

static void wake_pool(void *context)
{
    struct loop *loop = context;
    uv_async_send(&loop->wake);
}

/* The last piece of deferred work is often a run of the node. This thread can then send its messages itself. */
static void end_turn_in_pool(struct loop *loop)
{
    while (loop->deferred != NULL) {
        thread_pool_begin_step(loop->deferred->next == NULL);
        run_first_deferred(loop);
    }
    loop->now = 0;
}

/* The mail comes before all other events, because it often brings the response to the only request. It is
 * taken in every turn: while this thread has the job, new mail causes no event. */
static void turn_in_pool(struct loop *loop, bool has_input)
{
    thread_pool_begin_step(false);
    take_mail(loop);
    if (has_input || needs_turn(&loop->uv)) {
        run_deferred(loop);
        uv_run(&loop->uv, UV_RUN_NOWAIT);
    }
    loop->has_taken_mail = false;
    end_turn_in_pool(loop);
}

static void run_in_pool(void *context)
{
    struct loop *loop = context;
    int64_t began = clock_monotonic();
    bool has_input = thread_pool_job_is_readable();
    current = loop;
    loop->runs_in_pool = true;
    do {
        turn_in_pool(loop, has_input);
        if (thread_pool_has_next_job()) break;
        has_input = thread_pool_job_is_readable() && has_new_input(loop, began);
    } while (has_input || needs_turn(&loop->uv));
    current = NULL;
    loop->runs_in_pool = false;
    loop->rests_since = clock_monotonic();
    if (needs_turn(&loop->uv)) wake_pool(loop); /* it has work that is no event */
}

void loop_end_long_turn(struct loop *loop)
{
    if (!loop->runs_in_pool || clock_monotonic() - loop_now(loop) < LOOP_TURN_MAX) return;
    loop->has_taken_mail = false;
    take_mail(loop);
    run_deferred(loop);
    thread_pool_hand_off_jobs();
}

void loop_join_pool(struct loop *loop, struct thread_pool *pool, bool is_urgent)
{
    assert(!loop->started && loop->job == NULL);
    while (needs_turn(&loop->uv)) loop_run_once(loop, 0); /* epoll must know all handles */
    loop->job = thread_pool_add(pool, &(const struct pool_job_config){.run = run_in_pool,
                                                                      .context = loop,
                                                                      .descriptor = uv_backend_fd(&loop->uv),
                                                                      .is_urgent = is_urgent,
                                                                      .wake = wake_pool});
}

void loop_leave_pool(struct loop *loop)
{
    thread_pool_remove(loop->job);
    loop->job = NULL;
    uv_async_send(&loop->wake); /* for mail that the pool has left */
}

void loop_stop(struct loop *loop)
{
    atomic_store(&loop->stop, true);
    uv_async_send(&loop->wake);
}

bool loop_is_current(const struct loop *loop)
{
    return current == loop;
}

uv_loop_t *loop_uv(struct loop *loop)
{
    return &loop->uv;
}

uint8_t *loop_scratch(struct loop *loop)
{
    if (loop->scratch == NULL) loop->scratch = mem_alloc(LOOP_SCRATCH_SIZE);
    return loop->scratch;
}

uint8_t *loop_second_scratch(struct loop *loop)
{
    if (loop->second_scratch == NULL) loop->second_scratch = mem_alloc(LOOP_SCRATCH_SIZE);
    return loop->second_scratch;
}

void *loop_local(struct loop *loop, const void *key, size_t size)
{
    for (struct local *local = loop->locals; local != NULL; local = local->next)
        if (local->key == key) return local->data;
    struct local *local = mem_zalloc(1, sizeof(*local) + size);
    local->next = loop->locals;
    local->key = key;
    loop->locals = local;
    return local->data;
}
