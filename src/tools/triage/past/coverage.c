/* coverage: tracks which times the logs and recorders cover for each member, and so what the absence of a
 * line proves.
 *
 * A healthy member logs closed connections, refused dials and elections whenever a peer starts or stops. Such
 * lines indicate a fault only if no start or stop goes with them, and that cannot be known where the peer's
 * log is missing. So a member's state is assumed to continue only as far as coverage_reach, and every fact
 * goes through coverage_qualify_fact. */
#include "tools/triage/past/history_internal.h"

#define REPORTED_GAP_MIN MINUTE /* the shortest gap that is reported */
/* Two files of a member that are closer than this continue each other. A busy etcd logs at least every five minutes. */
#define FILE_GAP_MAX  (10 * MINUTE)
#define STOP_DURATION (10 * SECOND) /* the first lines of a log may be the rest of a shutdown or of a start */
#define SAMPLE_LAG    (2 * SECOND)  /* a recording ends up to this long before its process */

void coverage_find(struct history *history)
{
    history->seen = (struct span){INT64_MAX, 0};
    EACH_IN (writer, history->writers) {
        const struct span span = {writer->first, writer->last};
        struct span_list *spans = &history->covered[writer->member];
        if (span.end == 0 || writer->member == FACTS_CLUSTER) continue;
        struct span *seen = &history->writers.members[writer->member].seen;
        *seen = spans->count == 0 ? span : span_join(*seen, span);
        history->seen = span_join(history->seen, span);
        ARRAY_ADD_IN(history->arena, spans->items, spans->count, span);
    }
    for (size_t i = 0; i < FACTS_SUBJECTS; i++) (void)history_unite(&history->covered[i], FILE_GAP_MAX);
}

int64_t coverage_reach(const struct history *history, size_t member, int64_t time)
{
    int64_t reach = time;
    for (size_t i = 0; i < FACTS_SUBJECTS; i++)
        EACH_IN (span, history->covered[i])
            if ((member == ANY_MEMBER ? history_is_complete(history, i) : member == i) && span->begin <= time)
                reach = max_int64(reach, span->end);
    return reach;
}

bool coverage_includes(const struct history *history, size_t member, struct span span)
{
    int64_t time = span.begin + span_length(span) / 2;
    const struct event *serves =
        history_last(history, EVENT_SERVES, member, ANY_MEMBER, time - STOP_DURATION, time - 1);
    return history_is_complete(history, member) &&
           coverage_reach(history, member, serves != NULL ? serves->end : time - STOP_DURATION) >= time;
}

/* Whether the member came back at this time, or had been removed. */
static bool is_back_or_removed(const struct history *history, size_t member, int64_t time)
{
    int64_t soon = time + SAMPLE_LAG;
    return history->listed[member].end <= soon || history_has(history, EVENT_SERVES, member, time, soon) ||
           history_has(history, EVENT_LEADER, member, time, soon) ||
           history_first(history, EVENT_PEER_UP, ANY_MEMBER, member, time, soon) != NULL;
}

/* Whether the observed part of a fact is consistent with an orderly restart. If its end was not seen, its
 * span is only a minimum length. */
static bool fits_restart(const struct history *history, const struct timed_fact *timed)
{
    int64_t begin = timed->span.begin;
    size_t member = timed->fact.subject;
    enum fact_kind kind = timed->fact.kind;
    if (kind == F_WAS_KILLED || kind == F_LINK_FAILED || span_length(timed->span) >= RESTART_DURATION_MAX)
        return false;
    /* Check the quorum only if the logs are long enough to have named all members. */
    bool knows_members =
        begin > history->seen.begin + REPORTED_GAP_MIN || history->events[EVENT_STARTS].count > 0;
    if (kind == F_WAS_STOPPED) return !knows_members || downtime_of_quorum(history, timed->span) < 0;
    if (kind != F_WAS_MISSED ||
        history_first(history, EVENT_PEER_CLOSES, ANY_MEMBER, member, begin, begin) == NULL)
        return true;
    /* The peers saw the member close its connections. That fits a restart only if it came back and was not
     * the leader, since a restarting leader hands over first. */
    return timed->has_ended && leaders_at(history, begin) != member;
}

void coverage_qualify_fact(const struct history *history, struct timed_fact *timed)
{
    static const bool needs_evidence[FACT_KINDS] = {
        [F_WAS_STOPPED] = true, [F_WAS_KILLED] = true,   [F_WAS_MISSED] = true,
        [F_NAME_FAILED] = true, [F_PORT_REFUSED] = true, [F_LINK_BROKE] = true,
        [F_LINK_FAILED] = true, [F_WAS_ELECTION] = true, [F_HAD_NO_LEADER] = true};
    const struct span span = timed->span;
    size_t member = timed->fact.subject;
    enum fact_kind kind = timed->fact.kind;
    bool is_away = (fact_type(kind)->traits & (MEMBER_DOWN | IN_TRANSIT)) != 0 || kind == F_HAD_NO_LEADER;
    timed->has_ended |= is_away ? is_back_or_removed(history, member, max_int64(span.end, span.begin + 1))
                                : timed->context == F_FIT_AGAIN;
    if (timed->event == NULL || !needs_evidence[kind]) return;

    /* For a recorded stop or kill, coverage just before it is enough, since a member that is down logs
     * nothing. */
    bool is_end = fact_standing(kind) == STANDING_RECORDED;
    timed->lacks_evidence =
        !coverage_includes(history, member, is_end ? (struct span){span.begin, span.begin} : span);
    if (is_end)
        timed->lacks_evidence &=
            !coverage_includes(history, member, (struct span){span.begin - 2 * SAMPLE_LAG, span.begin});
    bool is_cut = timed->lacks_evidence || coverage_reach(history, member, span.end) < span.end + SAMPLE_LAG;
    /* Assume a routine restart only if the log includes the info level. A log without it is a hand-picked
     * excerpt, and nobody would have picked a mere restart. */
    timed->may_be_routine =
        is_cut && fits_restart(history, timed) && history_is_complete(history, timed->event->member);
}

static void find_gaps(struct timeline *timeline, size_t member)
{
    const struct history *history = timeline->history;
    const struct span_list *spans = &history->covered[member];
    /* Nothing is missing before the cluster's bootstrap, or while the member did not belong to it. */
    struct span life = {history->listed[member].begin,
                        min_int64(history->listed[member].end, history->seen.end)};
    EACH_IN (event, history->events[EVENT_LEADER])
        if (event->value == FIRST_TERM && event->member == event->peer)
            life.begin = max_int64(life.begin, history->seen.begin);
    int64_t since = history->wanted.begin > 0 ? history->wanted.begin : history->seen.begin;
    for (size_t i = 0; i <= spans->count && spans->count > 0; i++) {
        const struct span gap = {max_int64(since, i > 0 ? spans->items[i - 1].end : life.begin),
                                 min_int64(history->wanted.end,
                                           i < spans->count ? spans->items[i].begin : life.end)};
        if (span_length(gap) - max_int64(0, downtime_within(history, member, gap, 0)) > REPORTED_GAP_MIN)
            ARRAY_ADD_IN(history->arena, timeline->gaps, timeline->gap_count,
                         (struct timeline_gap){gap, member});
    }
}

/* Returns whether the logs would show an alarm. Every member applies it, so one member that logs it is enough. */
static enum alarm_logging alarm_logging_of(const struct history *history)
{
    uint64_t logging = 0, silent = 0;
    EACH_IN (writer, history->writers) {
        bool is_old = writer->last != 0 && !writer->is_continuous && !writer->has_fields;
        if (writer->alarms == ALARMS_LOGGED || is_old) logging |= facts_bit(writer->member);
        if (writer->alarms == ALARMS_NOT_LOGGED) silent |= facts_bit(writer->member);
    }
    if ((logging & ~silent) != 0) return ALARMS_LOGGED;
    return silent != 0 ? ALARMS_NOT_LOGGED : ALARMS_MAYBE_LOGGED;
}

/* Says which faults leave no trace in the logs, so that nobody takes silence for health. Recorders show them all. */
static void note_blind_spots(struct history *history, const struct timeline *timeline)
{
    if (history->has_models || !timeline->has_seen) return;
    enum alarm_logging alarms = alarm_logging_of(history);
    bool finds_nothing = timeline->incident_count == 0;
    if (alarms == ALARMS_NOT_LOGGED || (alarms == ALARMS_MAYBE_LOGGED && finds_nothing))
        history_add_note(
            history,
            "alarms, such as a full quota: etcd 3.6 and later do not log them%s; run `etcdctl alarm list`",
            alarms == ALARMS_NOT_LOGGED ? "" : ", and the logs name no release");
    if (!finds_nothing) return;

    history_add_note(history, "syncs below a second, packet loss and busy clients: logs do not show them");
    EACH_OF (member, timeline->members, timeline->member_count)
        if (member->has_lines && !member->is_complete)
            history_add_note(history, "%s: its log does not show its starts and stops", member->name);
}

void coverage_describe(struct history *history, struct timeline *timeline)
{
    timeline->history = history;
    timeline->seen = history->seen;
    timeline->span = (struct span){max_int64(history->seen.begin, history->wanted.begin),
                                   min_int64(history->seen.end, history->wanted.end)};
    timeline->members = history->writers.members;
    timeline->member_count = history->writers.member_count;
    for (size_t i = 0; i < timeline->member_count; i++) {
        find_gaps(timeline, i);
        timeline->has_seen |= timeline->members[i].has_lines && timeline->span.begin <= timeline->span.end;
    }
    timeline->has_seen |= timeline->episode_count > 0;
    note_blind_spots(history, timeline);
}

static enum timeline_state state_of(const struct fact *fact)
{
    const struct fact_type *type = fact_type(fact->kind);
    if ((type->traits & MEMBER_DOWN) != 0) return TIMELINE_DOWN;
    if (fact->kind == F_HAD_NO_LEADER) return TIMELINE_NO_LEADER;
    bool is_fault = type->layer < LAYER_BUSY && fact->degree >= 0 && fact->kind != F_CLOCKS_DIFFERED;
    return is_fault ? TIMELINE_FAULT : TIMELINE_UNSEEN;
}

/* Whether the member led at the end of the cell. A leadership ends with a restart or the loss of the quorum, even
 * if no other member is elected. */
static bool leads_in(const struct history *history, size_t member, struct span cell, bool is_seen)
{
    const struct event *elected = history_last(history, EVENT_LEADER, ANY_MEMBER, ANY_MEMBER, 0, cell.end);
    if (elected == NULL || elected->peer != member || cell.begin > history->seen.end) return false;
    size_t witness = is_seen ? member : ANY_MEMBER;
    return !history_has(history, EVENT_STARTS, member, elected->end + 1, cell.end) &&
           !history_has(history, EVENT_NO_LEADER, witness, elected->end + 1, cell.end);
}

void timeline_chart_lane(const struct timeline *timeline, size_t member, struct span span,
                         enum timeline_state *cells, size_t count)
{
    const struct history *history = timeline->history;
    int64_t width = span_length(span) / (int64_t)count + 1;
    for (size_t i = 0; i < count; i++) {
        const struct span cell = {span.begin + (int64_t)i * width, span.begin + (int64_t)(i + 1) * width};
        bool is_seen = false;
        EACH_IN (covered, history->covered[member]) is_seen |= span_overlap(cell, *covered) >= 0;
        bool leads = leads_in(history, member, cell, is_seen);
        cells[i] = leads ? TIMELINE_LEADS : is_seen ? TIMELINE_RUNS : TIMELINE_UNSEEN;
    }

    EACH_IN (timed, history->facts) {
        if ((timed->fact.subject != member && timed->fact.subject != FACTS_CLUSTER) ||
            span_overlap(timed->span, span) < 0)
            continue;
        enum timeline_state state = state_of(&timed->fact);
        int64_t last = (min_int64(timed->span.end, span.end) - span.begin) / width;
        for (int64_t i = max_int64(0, timed->span.begin - span.begin) / width; i <= last; i++) {
            /* The cluster's troubles are drawn only where the member is known to have existed. */
            bool applies = timed->fact.subject == member || cells[i] != TIMELINE_UNSEEN;
            if (applies && state > cells[i]) cells[i] = state;
        }
    }
}
