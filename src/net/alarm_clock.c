#include "net/alarm_clock.h"

#include "base/duration.h"
#include "base/memory.h"
#include "base/optional_call.h"
#include "base/thread.h"

#include <assert.h>
#include <poll.h>
#include <stdbool.h>
#include <stdlib.h>
#include <sys/eventfd.h>
#include <sys/timerfd.h>
#include <unistd.h>

/* ---- a thread in place of a timerfd ---- */

struct alarm_sleeper {
    pthread_t thread;
    pthread_mutex_t mutex;
    pthread_cond_t has_changed;
    int64_t at; /* when the alarm is due; 0: it is not set */
    bool has_thread, should_exit;
};

static void *sleeper_run(void *context)
{
    const struct alarm_clock *alarm = context;
    struct alarm_sleeper *sleeper = alarm->sleeper;
    pthread_mutex_lock(&sleeper->mutex);
    while (!sleeper->should_exit) {
        int64_t at = sleeper->at;
        const struct timespec time = {.tv_sec = at / SECOND, .tv_nsec = at % SECOND};
        if (at == 0) {
            pthread_cond_wait(&sleeper->has_changed, &sleeper->mutex);
        } else if (pthread_cond_clockwait(&sleeper->has_changed, &sleeper->mutex, CLOCK_MONOTONIC, &time) !=
                       0 &&
                   sleeper->at == at) {
            sleeper->at = 0;
            eventfd_write(alarm->descriptor, 1);
        }
    }
    pthread_mutex_unlock(&sleeper->mutex);
    return NULL;
}

/* The thread starts at the first use, so that it inherits the sandbox of the thread that sets the alarm. */
static void sleeper_set(struct alarm_clock *alarm, int64_t at)
{
    struct alarm_sleeper *sleeper = alarm->sleeper;
    pthread_mutex_lock(&sleeper->mutex);
    if (!sleeper->has_thread)
        sleeper->has_thread = thread_start(&sleeper->thread, "etcd-timer", sleeper_run, alarm) == 0;
    assert(sleeper->has_thread);

    eventfd_read(alarm->descriptor, &(eventfd_t){0});
    sleeper->at = at;
    pthread_cond_signal(&sleeper->has_changed);
    pthread_mutex_unlock(&sleeper->mutex);
}

static void sleeper_free(struct alarm_sleeper *sleeper)
{
    pthread_mutex_lock(&sleeper->mutex);
    sleeper->should_exit = true;
    pthread_cond_signal(&sleeper->has_changed);
    pthread_mutex_unlock(&sleeper->mutex);

    if (sleeper->has_thread) pthread_join(sleeper->thread, NULL);
    pthread_cond_destroy(&sleeper->has_changed);
    pthread_mutex_destroy(&sleeper->mutex);
    free(sleeper);
}

/* ---- the alarm ---- */

void alarm_clock_init(struct alarm_clock *alarm)
{
    alarm->sleeper = NULL;
    alarm->descriptor =
        OPTIONAL_CALL(OPTIONAL_TIMERFD, timerfd_create(CLOCK_MONOTONIC, TFD_NONBLOCK | TFD_CLOEXEC));
    if (alarm->descriptor >= 0) return;

    alarm->sleeper = mem_zalloc(1, sizeof(*alarm->sleeper));
    pthread_mutex_init(&alarm->sleeper->mutex, NULL);
    pthread_cond_init(&alarm->sleeper->has_changed, NULL);
    alarm->descriptor = eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC);
    assert(alarm->descriptor >= 0);
}

void alarm_clock_deinit(struct alarm_clock *alarm)
{
    if (alarm->sleeper != NULL) sleeper_free(alarm->sleeper);
    close(alarm->descriptor);
}

void alarm_clock_set(struct alarm_clock *alarm, int64_t at)
{
    int64_t set = at > 0 ? at : 1; /* a time of 0 would disarm the timerfd */
    struct itimerspec time = {.it_value = {.tv_sec = set / SECOND, .tv_nsec = set % SECOND}};
    if (alarm->sleeper != NULL)
        sleeper_set(alarm, set);
    else
        timerfd_settime(alarm->descriptor, TFD_TIMER_ABSTIME, &time, NULL);
}

/* Consumes an expiry. There may be none, if the alarm was set again after its descriptor became readable. */
static bool has_rung(struct alarm_clock *alarm)
{
    uint64_t times;
    return read(alarm->descriptor, &times, sizeof(times)) > 0;
}

void alarm_clock_wait(struct alarm_clock *alarm)
{
    struct pollfd readable = {.fd = alarm->descriptor, .events = POLLIN};
    while (poll(&readable, 1, -1) < 0 || !has_rung(alarm)) continue;
}

static void on_readable(uv_poll_t *handle, int status, int events)
{
    struct alarm_clock *alarm = handle->data;
    (void)status, (void)events;
    if (has_rung(alarm)) alarm->ring(alarm->context);
}

void alarm_clock_watch(struct alarm_clock *alarm, uv_loop_t *loop, void (*ring)(void *context), void *context)
{
    int status = uv_poll_init(loop, &alarm->poll, alarm->descriptor);
    assert(status == 0);
    alarm->poll.data = alarm;
    alarm->ring = ring;
    alarm->context = context;
    uv_poll_start(&alarm->poll, UV_READABLE, on_readable);
    uv_unref((uv_handle_t *)&alarm->poll);
}

void alarm_clock_unwatch(struct alarm_clock *alarm)
{
    uv_close((uv_handle_t *)&alarm->poll, NULL);
}
