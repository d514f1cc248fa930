/* The collector's timeouts, and the allowance for this program's own stalls (own_stalls.h). */
#include "tools/triage/collect/collect_internal.h"

#include "base/container.h"
#include "base/flag.h"

#include <string.h>
#include <sys/param.h>

/* stalls of this program that add up to less are not reported to the user */
#define OWN_DELAY_REPORT_MIN (2 * SECOND)

/* Returns the timeout that the user gave with this flag, capped at an hour, or 0 if none was given. The value
 * is also compared with the default, because in an interactive session a flag given at startup is not marked
 * as changed. */
static int64_t given_timeout(const struct flag_set *flags, const char *name)
{
    const struct flag_value *value = flag_find(flags, name);
    struct buf text = {0};
    flag_value_text(&text, value);
    bool is_given = value->changed || strcmp(buf_string(&text), value->flag->initial) != 0;
    buf_deinit(&text);
    return is_given ? MAX(0, MIN(flag_int(flags, name), HOUR)) : 0;
}

struct model_intent collect_intent(const struct flag_set *flags)
{
    return (struct model_intent){flag_string(flags, "far-members"), flag_string(flags, "standby-members"),
                                 given_timeout(flags, "dial-timeout"),
                                 given_timeout(flags, "command-timeout")};
}

/* The call timeout is longer than the dial timeout, so that "cannot connect" and "connected, but no answer"
 * can be told apart. */
int64_t collect_call_timeout(const struct model_intent *intent)
{
    int64_t timeout = intent->command_timeout > 0 ? intent->command_timeout : DEFAULT_CALL_TIMEOUT;
    return intent->dial_timeout > 0 ? MAX(timeout, intent->dial_timeout + DEFAULT_CALL_TIMEOUT / 4) : timeout;
}

int64_t collect_dial_timeout(const struct model_intent *intent)
{
    return intent->dial_timeout > 0 ? intent->dial_timeout : collect_call_timeout(intent) * 3 / 4;
}

int64_t collector_connect_timeout(const struct collector *collector)
{
    return collect_dial_timeout(&collector->model->intent) +
           (own_stalls_allowance(&collector->delays) + collector->model->detour) * 3 / 4;
}

int64_t collector_deadline(const struct collector *collector)
{
    return clock_monotonic() + collect_call_timeout(&collector->model->intent) +
           own_stalls_allowance(&collector->delays) + collector->model->detour;
}

int64_t collector_clock(struct collector *collector)
{
    struct model *model = collector->model;
    struct question *question;
    int64_t now = clock_monotonic(),
            lost = own_stalls_sample(&collector->delays, now, own_stalls_read_queued());
    LIST_FOREACH (question, &collector->questions, all) own_stalls_add(&question->delay, lost);

    int64_t recent = own_stalls_recent(&collector->delays).sum;
    model->own_delay = recent >= OWN_DELAY_REPORT_MIN ? recent : 0;
    model->slack = MAX(0, collect_call_timeout(&model->intent) - DEFAULT_CALL_TIMEOUT) + model->detour +
                   MAX(recent, own_stalls_allowance(&collector->delays));

    if (!collector->closed) loop_timer_set(collector->loop, &collector->delay_timer, now + DELAY_TICK);
    return now - collector->delays.total;
}

void collector_excuse(struct collector *collector, int64_t waited)
{
    struct question *question;
    int64_t excused = own_stalls_exclude(&collector->delays, waited, own_stalls_read_queued());
    LIST_FOREACH (question, &collector->questions, all) own_stalls_add(&question->delay, excused);
    collector_clock(collector);
}

void collector_on_delay_timer(struct loop *loop, struct loop_timer *timer)
{
    struct collector *collector = CONTAINER(timer, struct collector, delay_timer);
    collector_clock(collector);
    if (collector->model->is_glance || collector_is_busy(collector)) return;

    loop_timer_clear(loop, timer);
    collector->delays.sampled = 0;
}

bool collector_is_own_timeout(struct collector *collector, const struct question *question,
                              struct model_failure failure)
{
    collector_clock(collector);
    bool is_timeout = failure.trouble == MODEL_HANGS || failure.trouble == MODEL_UNREACHABLE ||
                      failure.trouble == MODEL_LOGIN_SLOW;
    int64_t took = clock_monotonic() - question->started,
            granted = collect_dial_timeout(&collector->model->intent);
    return is_timeout && question->cancel_reason.size == 0 && !question->is_waiting &&
           (took >= granted || failure.trouble != MODEL_UNREACHABLE) &&
           own_stalls_explains_timeout(question->delay, took, granted);
}
