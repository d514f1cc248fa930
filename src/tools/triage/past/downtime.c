/* downtime: works out when each member was down, and how its process had ended. The member's own log gives
 * the reason. A process that is killed logs nothing, so the time of a kill comes from the other members,
 * whose connections to it close at once. */
#include "tools/triage/past/history_internal.h"

#include "base/search.h"
#include "tools/triage/past/ending.h"

#include <stdlib.h>

#define START_BURST  (3 * SECOND)  /* a start logs several start messages within this time */
#define RESTART_GAP  (15 * MINUTE) /* in a rolling restart: the longest downtime, and the longest pause */
#define PROBE_PERIOD (35 * SECOND) /* the longest gap between complaints about a member that is down */

/* Records a membership change once, however many members log it. Skips the old changes that a starting member
 * logs again. */
static void follow_membership(struct history *history, const struct event *event)
{
    if (history_is_of_start(history, event)) return;
    size_t member = attribution_member(&history->writers, event->peer_id);
    if (member == FACTS_CLUSTER) return;
    struct span *listed = &history->listed[member];
    if (event->kind == EVENT_PROMOTED) {
        history->votes_from[member] = event->end;
    } else if (event->kind == EVENT_MEMBER_ADDED && listed->begin == 0) {
        listed->begin = event->end;
        history->votes_from[member] = event->value == 0 ? event->end : INT64_MAX;
        history_conclude(history, F_MEMBER_CAME, event, span_of(event))->fact.subject = member;
    } else if (event->kind == EVENT_MEMBER_REMOVED && listed->end == INT64_MAX) {
        listed->end = event->end;
        history_conclude(history, F_MEMBER_WENT, event, span_of(event))->fact.subject = member;
    }
}

/* ---- Downtime from a member's own log ---- */

/* One run of a member's process, from a start to its end. */
struct run {
    struct history *history;
    size_t member;
    const struct event *start; /* NULL if the log begins in the middle of the run */
    struct ending end;
    int64_t alive, ended; /* the times of the last event, and of the first line about the end */
};

/* Returns a peer's first complaint about the member since the member was last seen up, or NULL. */
static const struct event *first_peer_complaint(const struct run *run, int64_t begin, int64_t end)
{
    const struct history *history = run->history;
    size_t member = run->member;
    static const enum event_kind kinds[] = {EVENT_PEER_CLOSES, EVENT_DIAL_FAILS, EVENT_PEER_SILENT};
    const struct event *up = history_last(history, EVENT_PEER_UP, ANY_MEMBER, member, begin, end);
    if (up != NULL) begin = up->end;
    for (size_t i = 0; i < ARRAY_COUNT(kinds); i++) {
        const struct event *event = history_first(history, kinds[i], ANY_MEMBER, member, begin, end);
        if (event == NULL || event->begin < begin - START_BURST) continue;
        /* Ignore failures that date from the member's start: it may have been running but unreachable. */
        if (event->kind == EVENT_PEER_CLOSES || run->start == NULL ||
            event->begin > run->start->end + START_BURST)
            return event;
    }
    return NULL;
}

/* Returns when the member was last seen running before this start, or 0 if it never was. */
static int64_t last_alive(const struct run *run, const struct event *start)
{
    int64_t first_line = run->history->writers.members[run->member].seen.begin;
    int64_t alive = max_int64(run->alive, start->value > 0 ? start->end - (int64_t)(start->value * 1e9) : 0);
    EACH_IN (writer, run->history->writers)
        if (writer->member == run->member && writer->last < start->end)
            alive = max_int64(alive, writer->last);
    return run->alive != 0 || first_line < start->end - 3 * START_BURST ? alive : 0;
}

/* Whether a flight recording of the member ends near `time`. Samples come every second, so the last one dates the
 * end of the run. */
static bool has_sample_at(const struct run *run, int64_t time)
{
    EACH_IN (writer, run->history->writers)
        if (writer->member == run->member && writer->is_continuous &&
            llabs(writer->last - time) < START_BURST)
            return true;
    return false;
}

/* Returns when the member served clients again after this start. Returns the time of the start itself if the
 * member did not come up directly, as when it had to wait for a quorum. */
static int64_t serving_again_at(const struct history *history, const struct event *start)
{
    const struct event *serves = history_first(history, EVENT_SERVES, start->member, ANY_MEMBER, start->end,
                                               start->end + START_DURATION_MAX);
    bool is_direct =
        serves != NULL && !history_has(history, EVENT_CANNOT_JOIN, start->member, start->end, serves->end) &&
        !history_has(history, EVENT_STARTS, start->member, start->end + START_BURST, serves->end);
    return is_direct ? serves->end : start->end;
}

static struct absence *add_absence(struct history *history, struct absence absence)
{
    struct absence_list *absences = &history->absences[absence.member];
    absence.span.end = max_int64(absence.span.begin, absence.span.end);
    ARRAY_ADD(absences->items, absences->count, absence);
    return &absences->items[absences->count - 1];
}

/* Records the downtime after a run. `next` is the following start, or NULL at the end of the log. */
static void end_run(const struct run *run, const struct event *next)
{
    struct history *history = run->history;
    int64_t alive = next != NULL ? last_alive(run, next) : 0;
    const struct event *end = ending_cause(&run->end, alive != 0 && run->start != NULL ? alive : INT64_MAX);
    /* Without another start, the member is known to be down only while some log could have shown its return.
     * The logs of its peers refer to it only by its ID. */
    size_t observer = history->writers.members[run->member].id != 0 ? ANY_MEMBER : run->member;
    int64_t until = next != NULL ? next->end : coverage_reach(history, observer, run->ended);
    if (next == NULL && until > history->seen.end - START_BURST) until = max_int64(until, history->collected);
    struct absence absence = {
        {run->ended, until}, run->member, F_HAS_FAILED, .has_ended = next != NULL, .event = end};

    /* Ignore a logged exit if the member kept logging afterwards: the kernel or systemd may have meant
     * another etcd on the host. */
    int64_t last_line = next != NULL ? next->end - (int64_t)(next->value * 1e9)
                                     : history->writers.members[run->member].seen.end;
    bool is_before_next = next == NULL || last_line < next->end - START_BURST;
    bool kept_logging =
        history_is_complete(history, run->member) && last_line > run->ended + START_BURST && is_before_next;
    if (end != NULL && end->kind == EVENT_EXITS && kept_logging) end = NULL;

    if (end == NULL) {
        if (alive == 0) return;
        bool is_recorded = has_sample_at(run, alive);
        const struct event *missed = first_peer_complaint(run, alive, until);
        absence.span.begin = missed != NULL                               ? missed->begin
                             : until - alive < START_BURST || is_recorded ? alive
                                                                          : until;
        absence.kind = F_WAS_KILLED;
        absence.context = missed != NULL || is_recorded ? F_NONE : F_UNCONFIRMED;
        absence.event = missed != NULL ? missed : next;
        absence.silence = until - alive;
    } else if (run->end.record == NULL) {
        absence.span.begin = alive;
    } else if (end->sign == SIGN_REMOVED &&
               (run->end.has_served || llabs(history->listed[run->member].end - run->ended) < START_BURST)) {
        absence.kind = F_MEMBER_WENT;
    } else if (end->kind == EVENT_STOPS) {
        absence.kind = F_WAS_STOPPED;
    } else if (end->kind == EVENT_PANICS && (run->end.has_served || run->start == NULL)) {
        const struct event *missed = first_peer_complaint(run, run->ended, until);
        if (missed != NULL) absence.span.begin = missed->begin;
    }

    int64_t gone = clamp_int64(last_line, absence.span.begin, absence.span.begin + START_BURST);
    const struct event *up =
        next != NULL ? NULL : history_first(history, EVENT_PEER_UP, ANY_MEMBER, run->member, gone, until);
    absence.span.end = next != NULL ? serving_again_at(history, next) : up != NULL ? up->end : until;
    absence.has_ended |= up != NULL;
    if (up == NULL && !history_is_complete(history, run->member)) absence.span.end = absence.span.begin;
    add_absence(history, absence);
}

static void advance_run(struct run *run, const struct event *event)
{
    const struct event *record = run->end.record;
    bool is_same_start = run->start != NULL && record == NULL && !run->end.has_served &&
                         event->end - run->start->end < START_BURST;
    bool serves_again =
        event->kind == EVENT_SERVES && record != NULL && event->end > run->ended + START_BURST;
    bool is_step = event->kind <= EVENT_EXITS;
    if (event->kind == EVENT_STARTS ? !is_same_start : serves_again) {
        end_run(run, event);
        const struct event *complaint =
            run->end.complaint; /* may carry over: in a restart loop, one merged event spans all runs */
        *run = (struct run){.history = run->history, .member = run->member, .start = event};
        if (complaint != NULL && complaint->end > event->end) ending_add(&run->end, complaint);
    } else if (is_step && record != NULL && record->kind != EVENT_STOPS &&
               event->end > run->ended + START_DURATION_MAX) {
        if (record->kind != EVENT_EXITS || event->kind == EVENT_EXITS)
            end_run(run, event); /* a second end; the start in between is missing from the log */
        run->end.record = NULL;
    }
    if (run->end.record == NULL) run->ended = event->end;
    if (is_step) run->alive = event->end;
    ending_add(&run->end, event);
}

static void follow_runs(struct history *history)
{
    struct run runs[MODEL_MEMBERS_MAX];
    size_t taken[EVENT_KINDS] = {0};
    for (size_t i = 0; i < MODEL_MEMBERS_MAX; i++) runs[i] = (struct run){.history = history, .member = i};
    for (;;) {
        const struct event *next = NULL;
        for (enum event_kind kind = EVENT_STARTS; kind <= EVENT_OTHER_ERROR; kind++) {
            if (taken[kind] == history->events[kind].count || (kind > EVENT_EXITS && kind < EVENT_ERROR))
                continue;
            const struct event *event = &history->events[kind].items[taken[kind]];
            if (next == NULL || history_compare_events(event, next) < 0) next = event;
        }
        if (next == NULL) break;
        taken[next->kind]++;
        if (next->member != FACTS_CLUSTER) advance_run(&runs[next->member], next);
    }
    for (size_t i = 0; i < history->writers.member_count; i++) end_run(&runs[i], NULL);
}

/* ---- Downtime from the other members' logs ---- */

static bool ends_before(const void *item, const void *key)
{
    return ((const struct absence *)item)->span.end < *(const int64_t *)key;
}

int64_t downtime_within(const struct history *history, size_t member, struct span span, int64_t margin)
{
    const struct absence *absences = history->absences[member].items;
    size_t count = history->absences[member].count;
    int64_t from = span.begin - margin, sum = -1;
    for (size_t i = search_lower_bound(&from, absences, count, sizeof(*absences), ends_before);
         i < count && absences[i].span.begin - margin <= span.end; i++) {
        struct span wider = {absences[i].span.begin - margin, absences[i].span.end + margin};
        sum = max_int64(sum, 0) + max_int64(0, span_overlap(wider, span));
        span.begin = min_int64(span.end, wider.end);
    }
    return sum;
}

static bool is_voter(const struct history *history, size_t member, int64_t time)
{
    return history->votes_from[member] <= time && time < history->listed[member].end;
}

uint64_t downtime_voters(const struct history *history, int64_t time)
{
    uint64_t down = 0;
    for (size_t i = 0; i < history->writers.member_count; i++)
        if (is_voter(history, i, time) && downtime_within(history, i, (struct span){time, time}, 0) >= 0)
            down |= facts_bit(i);
    return down;
}

int64_t downtime_of_quorum(const struct history *history, struct span span)
{
    uint64_t down = downtime_voters(history, span.begin);
    int voters = 0;
    for (size_t i = 0; i < history->writers.member_count; i++) {
        voters += is_voter(history, i, span.begin);
        if ((down & facts_bit(i)) != 0) span.end = span.begin + downtime_within(history, i, span, 0);
    }
    /* Assume three voters if the logs mention only two, since they most likely miss the third. */
    return down != 0 && 2 * mask_count(down) >= (voters == 2 ? 3 : voters) ? span_length(span) : -1;
}

/* Whether the peer that the event complains about had just been added. */
static bool is_newcomer(const struct history *history, const struct event *event)
{
    int64_t added = history->listed[event->peer].begin;
    return added != 0 && llabs(event->begin - added) <= PROBE_PERIOD;
}

/* Infers a peer's downtime from a closed or refused connection, at a time for which its own log is missing. */
static void note_missing(const struct history *history, const struct event *event, struct absence_list *found)
{
    struct span span = span_of(event);
    if (event->peer == FACTS_CLUSTER || downtime_within(history, event->peer, span, START_BURST) >= 0 ||
        coverage_includes(history, event->peer, (struct span){span.begin + SECOND, span.end + SECOND}))
        return;
    if (event->kind == EVENT_PEER_CLOSES && downtime_within(history, event->member, span, SECOND) >= 0)
        return;
    if (span.begin > history->listed[event->peer].end - START_BURST) return;

    struct event state = *event;
    /* a new member counts as missing until it is first heard from */
    state.is_state |= is_newcomer(history, event);
    span = history_outage(history, &state);
    /* Ignore failed connections just after a start, since members do not all start at the same instant. */
    const struct event *up = history_first(history, EVENT_PEER_UP, event->member, event->peer, span.begin,
                                           span.end + PROBE_PERIOD);
    if (event->kind != EVENT_PEER_CLOSES && history_awaits_peer(history, event, up)) return;

    if (up != NULL && up->end > span.end - START_BURST) span.end = up->end;
    const struct absence absence = {span, event->peer, F_WAS_MISSED, .has_ended = up != NULL, .event = event};
    ARRAY_ADD(found->items, found->count, absence);
}

static void infer_absences_from_peers(struct history *history)
{
    struct absence_list found = {0};
    EACH_IN (event, history->events[EVENT_PEER_CLOSES]) note_missing(history, event, &found);
    EACH_IN (event, history->events[EVENT_DIAL_FAILS])
        if (event->sign == SIGN_PEER_REFUSES) note_missing(history, event, &found);
    SORT_BY_SPAN(found);

    struct absence *open[MODEL_MEMBERS_MAX] = {NULL};
    EACH_IN (absence, found) {
        struct absence *earlier = open[absence->member];
        if (earlier != NULL &&
            absence->span.begin <= earlier->span.end + (earlier->has_ended ? START_BURST : PROBE_PERIOD)) {
            earlier->span = span_join(earlier->span, absence->span);
            earlier->has_ended |= absence->has_ended;
            if (earlier->event->kind == EVENT_PEER_CLOSES) earlier->event = absence->event;
            continue;
        }
        open[absence->member] = add_absence(history, *absence);
    }
    for (size_t i = 0; i < MODEL_MEMBERS_MAX; i++) SORT_BY_SPAN(history->absences[i]);
    free(found.items);
}

/* ---- Turning downtimes into facts ---- */

/* Whether a downtime looks planned. A stop after a failed health check does not: the check probably caused it. */
static bool may_be_planned(const struct history *history, const struct absence *absence)
{
    int64_t stopped = absence->span.begin, middle = stopped + span_length(absence->span) / 2;
    bool is_shared = history->writers.member_count > 1 &&
                     downtime_of_quorum(history, (struct span){middle, absence->span.end}) > 0;
    bool may_be_orderly = absence->kind == F_WAS_STOPPED || absence->kind == F_WAS_MISSED;
    bool is_back_in_time = absence->has_ended && span_length(absence->span) < RESTART_GAP;
    bool was_unhealthy =
        history_has(history, EVENT_UNHEALTHY, absence->member, stopped - MINUTE, stopped - SECOND);
    return may_be_orderly && is_back_in_time && !is_shared && !was_unhealthy;
}

/* Counts the absences at the end of the array that form a rolling restart: different members, one after another. */
static size_t count_rolling(const struct history *history, const struct absence *absences, size_t count)
{
    uint64_t members = 0;
    size_t taken = 0;
    bool has_stop = false;
    for (; taken < count; taken++) {
        const struct absence *absence = &absences[count - 1 - taken];
        int64_t pause = taken == 0 ? 0 : absence[1].span.begin - absence->span.end;
        if (!may_be_planned(history, absence) || (members & facts_bit(absence->member)) != 0 ||
            pause < -SECOND / 2 || pause > RESTART_GAP)
            break;
        members |= facts_bit(absence->member);
        has_stop |= absence->kind == F_WAS_STOPPED;
    }
    return taken >= 2 && has_stop ? taken : 0;
}

/* Returns the second fact that selects the catalogue's row for a downtime, or F_NONE. */
static enum fact_kind context_of(const struct history *history, const struct absence *absence)
{
    const struct event *event = absence->event;
    switch (absence->kind) {
    case F_HAS_FAILED: {
        /* A member takes any answer 403 for its removal, even a proxy's. */
        bool is_listed = history->listed[absence->member].end == INT64_MAX;
        return event->sign == SIGN_REMOVED && is_listed ? F_UNCONFIRMED : F_NONE;
    }
    case F_WAS_MISSED:
        return event->kind != EVENT_PEER_CLOSES && is_newcomer(history, event) ? F_JUST_ADDED : F_NONE;
    case F_WAS_STOPPED: {
        bool is_soon_back = span_length(absence->span) < START_DURATION_MAX;
        return is_soon_back && may_be_planned(history, absence) ? F_SOON_BACK : F_NONE;
    }
    default:
        return absence->context;
    }
}

static void add_absence_fact(struct history *history, const struct absence *absence, enum fact_kind kind)
{
    /* follow_membership has added this fact */
    if (kind == F_MEMBER_WENT && history->listed[absence->member].end != INT64_MAX) return;
    struct timed_fact *timed = history_conclude(history, kind, absence->event, absence->span);
    timed->fact.subject = absence->member;
    timed->fact.others = absence->kind == F_WAS_MISSED ? facts_bit(absence->event->member) : 0;
    timed->fact.value = (double)max_int64(absence->silence, span_length(absence->span)) / 1e9;
    if (absence->kind == F_MEMBER_WENT) timed->span.end = timed->span.begin;
    if (absence->kind != F_HAS_FAILED) timed->fact.sign = SIGN_NONE;

    timed->context = context_of(history, absence);
}

void downtime_conclude(struct history *history)
{
    struct absence_list all = {0};
    for (enum event_kind kind = EVENT_MEMBER_ADDED; kind <= EVENT_MEMBER_REMOVED; kind++)
        EACH_IN (event, history->events[kind]) follow_membership(history, event);
    follow_runs(history);
    EACH_IN (timed, history->facts)
        if (timed->fact.kind == F_STOOD_STILL)
            add_absence(history, (struct absence){timed->span, timed->fact.subject, .kind = F_STOOD_STILL});
    for (size_t i = 0; i < MODEL_MEMBERS_MAX; i++) SORT_BY_SPAN(history->absences[i]);
    infer_absences_from_peers(history);
    for (size_t i = 0; i < MODEL_MEMBERS_MAX; i++)
        EACH_IN (absence, history->absences[i])
            if (absence->kind != F_STOOD_STILL) ARRAY_ADD(all.items, all.count, *absence);
    SORT_BY_SPAN(all);

    const struct absence *absences = all.items;
    for (size_t left = all.count, rolling = 0; left > 0; left--) {
        if (rolling == 0) rolling = count_rolling(history, absences, left);
        add_absence_fact(history, &absences[left - 1],
                         rolling > 0 ? F_ROLLING_RESTART : absences[left - 1].kind);
        rolling -= rolling > 0;
    }
    free(all.items);
}
