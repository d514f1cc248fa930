/* alarm_clock: a one-shot timer that wakes a thread or event loop. Any thread may reset it without waking the
 * sleeper.
 *
 * Setting it costs a system call, so a loop has its own timers (loop.h), which share one alarm. */
#ifndef NET_ALARM_CLOCK_H
#define NET_ALARM_CLOCK_H

#include <stdint.h>
#include <uv.h>

struct alarm_clock {
    int descriptor;                /* a timerfd, or the eventfd of `sleeper` */
    struct alarm_sleeper *sleeper; /* NULL, unless the system refuses timerfd */
    uv_poll_t poll;
    void (*ring)(void *context);
    void *context;
};

void alarm_clock_init(struct alarm_clock *alarm);
void alarm_clock_deinit(struct alarm_clock *alarm);
/* Sets the alarm to ring once, when clock_monotonic() reaches `at`. This replaces the earlier time. Any thread may call
 * it. */
void alarm_clock_set(struct alarm_clock *alarm, int64_t at);
/* Blocks until the alarm rings. Returns at once if it has rung since the last call. */
void alarm_clock_wait(struct alarm_clock *alarm);

/*
 * Makes `loop` call `ring` when the alarm is due, as an alternative to alarm_clock_wait. Call watch and unwatch on
 * the loop's thread, or while the loop is not running. After alarm_clock_unwatch, the loop must run once more
 * before alarm_clock_deinit.
 */
void alarm_clock_watch(struct alarm_clock *alarm, uv_loop_t *loop, void (*ring)(void *context),
                       void *context);
void alarm_clock_unwatch(struct alarm_clock *alarm);

#endif
