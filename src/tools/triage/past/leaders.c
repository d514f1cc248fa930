/* leaders: finds the changes of leader in the logs, and the times in which a member had none. */
#include "tools/triage/past/history_internal.h"

#define TRANSFER_DURATION_MAX (2 * SECOND) /* the longest time from a leadership transfer to the election */
#define CAMPAIGN_PAUSE        (15 * SECOND) /* the longest gap between the lines of a member without a leader */

size_t leaders_at(const struct history *history, int64_t time)
{
    const struct event *event = history_last(history, EVENT_LEADER, ANY_MEMBER, ANY_MEMBER, 0, time);
    return event != NULL ? event->peer : FACTS_CLUSTER;
}

static bool is_transfer(const struct history *history, int64_t time)
{
    return history_has(history, EVENT_TRANSFER, ANY_MEMBER, time - TRANSFER_DURATION_MAX,
                       time + TRANSFER_DURATION_MAX / 10);
}

/* Whether the member has not had a leader since a recent start. */
static bool is_starting(const struct history *history, size_t member, int64_t time)
{
    const struct event *start =
        history_last(history, EVENT_STARTS, history_is_complete(history, member) ? member : ANY_MEMBER,
                     ANY_MEMBER, time - START_DURATION_MAX, time);
    return start != NULL && !history_has(history, EVENT_LEADER, member, start->end, time - 1);
}

static void conclude_elections(struct history *history)
{
    const struct event *former = NULL;
    EACH_IN (event, history->events[EVENT_LEADER]) {
        bool is_first = is_starting(history, event->member, event->end);
        if (event->peer == FACTS_CLUSTER || (former != NULL && event->value <= former->value && !is_first))
            continue;

        /* Without an earlier leader, only a rising term shows that this is an election, and not a reconnection. */
        const struct event *lost = history_last(history, EVENT_NO_LEADER, event->member, ANY_MEMBER,
                                                event->end - CAMPAIGN_PAUSE, event->end);
        bool is_election =
            former != NULL ? event->value > former->value : lost != NULL && event->value > FIRST_TERM;
        if (is_election && !(is_first && (former == NULL || former->peer == event->peer))) {
            struct timed_fact *timed =
                history_conclude(history, is_transfer(history, event->end) ? F_HANDED_OVER : F_WAS_ELECTION,
                                 event, span_of(event));
            timed->fact.subject = former != NULL ? former->peer : FACTS_CLUSTER;
            /* Say "by then" if the line may be late. Only the winner, and a member that had just lost its leader,
             * log an election when it happens. */
            timed->fact.text = event->member == event->peer || (lost != NULL && !is_first) ? "" : "by then,";
        }
        former = event;
    }
}

static void conclude_leaderless(struct history *history, const struct event *event)
{
    const struct event *found = history_first(history, EVENT_LEADER, event->member, ANY_MEMBER, event->end,
                                              event->end + CAMPAIGN_PAUSE);
    struct span span = {event->begin, found != NULL ? found->end : event->end};
    bool is_brief = found != NULL && span_length(span) < SECOND;
    if (is_brief &&
        (is_transfer(history, event->begin) || leaders_at(history, event->begin - SECOND) != found->peer))
        return;
    bool is_young = event->value == FIRST_TERM - 1 || is_starting(history, event->member, span.end);
    if (is_young && found != NULL && span_length(span) < START_DURATION_MAX) return;
    if (found == NULL &&
        downtime_within(history, event->member, span, TRANSFER_DURATION_MAX) >= span_length(span))
        return;

    struct timed_fact *timed = history_conclude(history, F_HAD_NO_LEADER, event, span);
    timed->fact.value = (double)span_length(span) / 1e9;
    timed->fact.degree = -(int)(is_brief || (is_young && span_length(span) < RESTART_DURATION_MAX));
}

void leaders_conclude(struct history *history)
{
    conclude_elections(history);
    EACH_IN (event, history->events[EVENT_NO_LEADER]) conclude_leaderless(history, event);
    EACH_IN (event, history->events[EVENT_CANNOT_JOIN]) {
        const struct event *serves = history_first(history, EVENT_SERVES, event->member, ANY_MEMBER,
                                                   event->end, event->end + CAMPAIGN_PAUSE);
        if (serves == NULL || span_length(span_of(event)) > START_DURATION_MAX)
            history_conclude(history, F_HAD_NO_LEADER, event, span_of(event));
    }
}
