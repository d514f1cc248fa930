/* warnings: concludes facts from events that need no comparison with the other members' logs. */
#include "tools/triage/past/history_internal.h"

#include <string.h>

enum { REFUSALS_MIN = 3 }; /* a typo causes fewer refusals than this */

#define TRANSIENT_TIME (10 * SECOND)

/* Whether the problem was temporary, because the log also covers a time without it. This is false for a short excerpt,
 * such as a few lines pasted into a ticket. */
static bool was_temporary(const struct history *history, const struct event *event)
{
    struct span seen = history->seen;
    if (event->member != FACTS_CLUSTER) seen = history->writers.members[event->member].seen;
    bool may_be_last_words = event->kind == EVENT_OTHER_ERROR && event->sign != SIGN_FAILED;
    return seen.end > event->end + TRANSIENT_TIME ||
           (!may_be_last_words && seen.begin < event->begin - TRANSIENT_TIME) ||
           history_has(history, EVENT_SERVES, event->member, event->end + 1, event->end + TRANSIENT_TIME);
}

/* An alarm lasts until it is disarmed or, if that is not logged, for as long as refused writes are logged. */
static void conclude_alarms(struct history *history, enum event_kind raised, enum event_kind ends,
                            enum fact_kind kind)
{
    int64_t lasts_until = INT64_MIN;
    EACH_IN (event, history->events[raised]) {
        if (event->begin <= lasts_until) continue;
        const struct event *disarmed =
            history_first(history, ends, ANY_MEMBER, ANY_MEMBER, event->end - SECOND, history->seen.end);
        lasts_until = disarmed != NULL ? disarmed->end : event->end;
        const struct event *end = history->events[raised].items + history->events[raised].count;
        for (const struct event *next = event;
             disarmed == NULL && next < end && next->begin < lasts_until + 10 * MINUTE; next++)
            lasts_until =
                max_int64(lasts_until,
                          next->is_state ? coverage_reach(history, next->member, next->end) : next->end);

        /* Skip an alarm that is disarmed at once: a starting member replays old alarms. */
        if (disarmed != NULL && lasts_until - event->begin < SECOND) continue;
        struct timed_fact *timed =
            history_conclude(history, kind, event, (struct span){event->begin, lasts_until});
        timed->fact.subject = FACTS_CLUSTER;
        timed->has_ended = disarmed != NULL;
    }
}

static bool has_disk_hung(const struct history *history, size_t member, struct span span)
{
    EACH_IN (timed, history->facts)
        if (timed->fact.kind == F_DISK_HANGS && timed->fact.subject == member &&
            span_overlap(timed->span, span) >= 0)
            return true;
    return false;
}

/* A member is unfit until it says otherwise, or starts again. */
static void conclude_unfit(struct history *history, const struct event *event)
{
    const struct event *start =
        history_first(history, EVENT_STARTS, event->member, ANY_MEMBER, event->end + 1, history->seen.end);
    int64_t end = start != NULL ? start->begin : history->seen.end;
    const struct event *fit = history_first(history, EVENT_FIT, event->member, ANY_MEMBER, event->end, end);
    const struct span span = {event->begin,
                              fit != NULL
                                  ? fit->end
                                  : min_int64(end, coverage_reach(history, event->member, event->end))};
    /* Skip a hung database if the whole disk hung, which is reported instead. The live diagnosis does the
     * same. */
    if (event->sign == SIGN_UNFIT_HUNG && has_disk_hung(history, event->member, span)) return;
    history_conclude(history, F_WAS_UNFIT, event, span)->context = fit != NULL ? F_FIT_AGAIN : F_NONE;
}

static void conclude_rejection(struct history *history, const struct event *event)
{
    struct timed_fact *timed = history_conclude(history, F_REFUSED_TLS, event, span_of(event));
    timed->context = event->is_mild                       ? F_UNCONFIRMED
                     : event->sign == SIGN_PEER_ALERT     ? F_CALLER_REFUSES
                     : event->sign == SIGN_PEER_UNTRUSTED ? F_ISSUER_UNKNOWN
                     : event->sign == SIGN_PEER_EXPIRED || event->sign == SIGN_PEER_NOT_YET_VALID
                         ? F_DATES_WRONG
                         : F_NONE;
    timed->fact.others = 0;
    timed->fact.degree =
        -(int)(event->is_mild || (event->count < REFUSALS_MIN && timed->context != F_DATES_WRONG &&
                                  was_temporary(history, event)));
}

/* Errors are normal while a member stops. Otherwise a known error matters if it ends the log or keeps recurring. */
static void conclude_error(struct history *history, const struct event *event)
{
    struct span span = span_of(event);
    bool is_shortage = event->kind == EVENT_ERROR && event->sign != SIGN_PEER_UNLISTED &&
                       event->sign != SIGN_OWN_NAME_UNKNOWN;
    if (!is_shortage &&
        downtime_within(history, event->member, (struct span){span.end, span.end}, SECOND) >= 0)
        return;

    bool is_proved = is_shortage || span_length(span) >= TRANSIENT_TIME;
    bool matters = event->sign != SIGN_FAILED && (is_proved || !was_temporary(history, event));
    struct timed_fact *timed =
        history_conclude(history, matters ? F_LOGGED_ERROR : F_LOGGED_OTHER, event, span);
    timed->lacks_evidence = !is_proved;
    timed->may_be_routine =
        !is_proved && event->sign == SIGN_PEER_UNLISTED && history_is_complete(history, event->member);
    if (!matters) {
        timed->fact.sign = SIGN_NONE;
        timed->fact.degree = -(int)was_temporary(history, event);
    }
}

/* Whether this line only repeats, unchanged, a rule or override that was logged before. A starting member
 * logs all those that it has stored. */
static bool is_repeated_by_start(const struct history *history, const struct event *change)
{
    if (!history_has(history, EVENT_STARTS, change->member, change->begin - TRANSIENT_TIME, change->begin))
        return false;
    for (const struct event *earlier = change; earlier > history->events[change->kind].items;) {
        earlier--;
        if (earlier->name == change->name) return strcmp(earlier->quote, change->quote) == 0;
    }
    return false;
}

static void conclude_change(struct history *history, const struct event *change, enum fact_kind kind)
{
    if (!is_repeated_by_start(history, change))
        history_conclude(history, kind, change, span_of(change))->has_ended = true;
}

static bool has_rule_changed(const struct history *history, const struct event *effect)
{
    EACH_IN (change, history->events[EVENT_RULE_CHANGES])
        if (change->name == effect->name && change->begin > effect->end &&
            !is_repeated_by_start(history, change))
            return true;
    return false;
}

static void conclude_plain(struct history *history, const struct event *event, enum fact_kind kind)
{
    struct span span = span_of(event);
    bool is_about_peer = kind == F_DROPPED_MESSAGES || kind == F_SNAPSHOT_FAILED;
    if (kind == F_COMPACTED && event->is_mild) return;
    if (is_about_peer && downtime_within(history, event->peer, span, TRANSIENT_TIME) >= span_length(span))
        return;

    struct timed_fact *timed = history_conclude(history, kind, event, span);
    timed->has_ended = event->name != 0 && has_rule_changed(history, event);
    if (kind == F_DEFRAGMENTED) timed->fact.value = (double)span_length(span) / 1e9;
    bool are_few_refusals =
        kind == F_REFUSED_CALLS && event->count < REFUSALS_MIN && was_temporary(history, event);
    bool is_brief_defragmentation = kind == F_DEFRAGMENTED && span_length(span) < SECOND / 2;
    if (are_few_refusals || is_brief_defragmentation) timed->fact.degree = -1;
    if (is_about_peer && event->peer != FACTS_CLUSTER) {
        timed->fact.subject = event->peer;
        timed->fact.others = facts_bit(event->member);
    }
}

void warnings_conclude(struct history *history)
{
    static const enum fact_kind plain[EVENT_KINDS] = {
        [EVENT_DROPS] = F_DROPPED_MESSAGES,   [EVENT_SNAPSHOT_FAILS] = F_SNAPSHOT_FAILED,
        [EVENT_SLOW_SYNC] = F_DISK_STALLED,   [EVENT_LATE_HEARTBEAT] = F_LEADER_WAS_LATE,
        [EVENT_DEFRAGMENTS] = F_DEFRAGMENTED, [EVENT_COMPACTS] = F_COMPACTED,
        [EVENT_LARGE_READ] = F_READ_MUCH,     [EVENT_SLOW_CALL] = F_CALLS_WAITED,
        [EVENT_FAILED_CALL] = F_CALLS_FAILED, [EVENT_REFUSED_CALL] = F_REFUSED_CALLS,
        [EVENT_UNHEALTHY] = F_WAS_UNHEALTHY,  [EVENT_LOG_DAMAGED] = F_LOG_WAS_DAMAGED,
        [EVENT_RULE_DELAYS] = F_RULE_DELAYED, [EVENT_RULE_REFUSES] = F_RULE_REFUSED,
    };

    for (enum event_kind kind = EVENT_NONE + 1; kind < EVENT_KINDS; kind++)
        EACH_IN (event, history->events[kind]) {
            if (plain[kind] != F_NONE)
                conclude_plain(history, event, plain[kind]);
            else if (kind == EVENT_RULE_CHANGES || kind == EVENT_OVERRIDE)
                conclude_change(history, event, kind == EVENT_OVERRIDE ? F_OVERRIDDEN : F_RULE_CHANGED);
            else if (kind == EVENT_UNFIT)
                conclude_unfit(history, event);
            else if (kind == EVENT_ERROR || kind == EVENT_OTHER_ERROR)
                conclude_error(history, event);
            else if ((kind == EVENT_FAILS || kind == EVENT_PANICS) && event->member == FACTS_CLUSTER)
                history_conclude(history, F_HAS_FAILED, event, span_of(event));
            else if (kind == EVENT_REJECTS_CLIENT ||
                     (kind == EVENT_REJECTS && !link_faults_is_of_peer(history, event)))
                conclude_rejection(history, event);
        }

    conclude_alarms(history, EVENT_QUOTA, EVENT_QUOTA_ENDS, F_QUOTA_RAN_OUT);
    conclude_alarms(history, EVENT_CORRUPT, EVENT_CORRUPT_ENDS, F_DATA_DIFFERED);
}
