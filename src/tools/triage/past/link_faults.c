/* link_faults: finds faults in the logs between members that were both running. Each side logs errors about the other,
 * so these complaints are grouped by time, and the member that most of them involve gets the blame. */
#include "tools/triage/past/history_internal.h"

#include <stdlib.h>

#define STALE_ERROR_TIME (8 * SECOND)  /* how long peers may still log old errors after a member is back */
#define SAME_FAULT_GAP   (35 * SECOND) /* the longest gap between two complaints about one fault */
#define LASTING_MIN      (3 * SECOND)

struct complaint {
    struct span span;
    enum fact_kind kind;
    size_t accused, other; /* either may be FACTS_CLUSTER */
    const struct event *event;
};

struct complaint_list {
    struct complaint *items;
    size_t count;
};

/* Whether the member's downtime explains a complaint with this span. */
static bool is_explained_by_downtime(const struct history *history, size_t member, struct span span)
{
    return downtime_within(history, member, span, STALE_ERROR_TIME) >= 0 &&
           span_length(span) - max_int64(0, downtime_within(history, member, span, 2 * SECOND)) <
               STALE_ERROR_TIME - 2 * SECOND;
}

static enum fact_kind kind_of(const struct event *event)
{
    if (event->kind == EVENT_CLOCK_DRIFT) return F_CLOCKS_DIFFERED;
    if (event->kind == EVENT_PROXY_FAILS) return F_PROXY_FAILED;
    if (event->kind == EVENT_PEER_CLOSES) return F_LINK_BROKE;
    if (event->sign == SIGN_PEER_FOREIGN) return F_WAS_FOREIGN;
    if (event->sign == SIGN_NAME_UNKNOWN) return F_NAME_FAILED;
    if (event->sign == SIGN_PEER_REFUSES) return F_PORT_REFUSED;
    return sign_entry(event->sign)->resource == CETCDPB__RESOURCE__CERTIFICATES ? F_PEER_TLS_FAILED
                                                                                : F_LINK_FAILED;
}

/* Returns the member's last stretch of campaigns within the span if it is a lasting one, or NULL. A member without a
 * leader logs every second, so this proves that it ran. */
static const struct event *campaign_in(const struct history *history, size_t member, struct span span)
{
    const struct event *event =
        history_last(history, EVENT_NO_LEADER, member, ANY_MEMBER, span.begin, span.end);
    return event != NULL && span_length(span_of(event)) >= LASTING_MIN ? event : NULL;
}

static void add_complaint(const struct history *history, const struct event *event,
                          struct complaint_list *complaints)
{
    struct complaint complaint = {event->kind == EVENT_PEER_CLOSES ? span_of(event)
                                                                   : history_outage(history, event),
                                  kind_of(event), event->peer, event->member, event};
    if (event->kind == EVENT_PROXY_FAILS || event->sign == SIGN_PEER_ALERT ||
        event->sign == SIGN_PEER_FILE_MISSING) {
        complaint.accused = event->member;
        complaint.other = event->peer;
    }
    if (event->is_mild && event->peer == FACTS_CLUSTER) return;

    /* Downtime cannot explain a refused certificate or cluster ID, or a clock offset: they need a running peer. */
    bool needs_both = complaint.kind != F_WAS_FOREIGN && complaint.kind != F_PEER_TLS_FAILED &&
                      complaint.kind != F_CLOCKS_DIFFERED;
    if (needs_both && (is_explained_by_downtime(history, event->peer, complaint.span) ||
                       is_explained_by_downtime(history, event->member, complaint.span)))
        return;
    if ((complaint.kind == F_PORT_REFUSED || complaint.kind == F_LINK_BROKE) &&
        !coverage_includes(history, event->peer, complaint.span))
        return;

    const struct event *up = history_first(history, EVENT_PEER_UP, event->member, event->peer,
                                           event->end - SECOND, event->end + SAME_FAULT_GAP / 2);
    if (up != NULL) complaint.span.end = max_int64(up->end, complaint.span.end);

    /* Date a cut link by the time that the complaining member had no leader, if there is one. Failed probes
     * are logged rarely and late. */
    const struct event *campaign = campaign_in(history, event->member, span_of(event));
    if (complaint.kind == F_LINK_FAILED && campaign != NULL) {
        if (campaign->begin > event->begin - SAME_FAULT_GAP)
            complaint.span.begin = min_int64(event->begin, campaign->begin);
        if (up == NULL) complaint.span.end = max_int64(complaint.span.end, campaign->end);
    }

    /* Ignore errors while the cluster starts, when some names do not resolve and some ports are not open yet. */
    if (!needs_both || !history_awaits_peer(history, event, up))
        ARRAY_ADD(complaints->items, complaints->count, complaint);
}

/* Whether the member was the leader without interruption just before `time`. A deposed leader may be elected
 * again, and its followers then lose their leader although their links are good. */
static bool was_steady_leader(const struct history *history, size_t member, int64_t time)
{
    return leaders_at(history, time - SECOND) == member &&
           !history_has(history, EVENT_NO_LEADER, member, time - LASTING_MIN, time);
}

/* Infers a bad link to the leader if a member campaigns while the leader stays the same. etcd 3.6 logs little else
 * about such a link. */
static void add_campaign(const struct history *history, const struct event *event,
                         struct complaint_list *complaints)
{
    struct span late = {event->end - span_length(span_of(event)) / 2, event->end};
    size_t leader = leaders_at(history, late.begin);
    bool recurs =
        history_has(history, EVENT_NO_LEADER, event->member, event->end + 1, event->end + STALE_ERROR_TIME) &&
        was_steady_leader(history, leader, event->begin) &&
        leaders_at(history, event->end + STALE_ERROR_TIME) == leader;
    bool is_brief = span_length(span_of(event)) < LASTING_MIN && !recurs;
    if (is_brief || leader == event->member || !coverage_includes(history, leader, late)) return;

    bool was_either_down = downtime_within(history, leader, late, 0) >= 0 ||
                           downtime_within(history, event->member, late, 0) > 0;
    if (was_either_down || history_has(history, EVENT_NO_LEADER, leader, late.begin, late.end - SECOND))
        return;

    const struct complaint complaint = {span_of(event), F_LINK_FAILED, event->member, leader, event};
    ARRAY_ADD(complaints->items, complaints->count, complaint);
}

/* The complaints of one kind that are close together in time. */
struct group {
    struct span span;
    uint64_t accusers[FACTS_SUBJECTS], partners[FACTS_SUBJECTS];
    uint64_t writers;          /* the members that logged any of the complaints */
    uint64_t awake;            /* the members that kept logging, and so were not stalled */
    bool has_dial;             /* a connection attempt failed, so not even the peer's kernel answered */
    const struct event *event; /* the most informative event; NULL if the group is empty */
    const struct event *against[FACTS_SUBJECTS]; /* for each member, the first event that accuses it */
};

/* Rates how informative an event is. An alert or a timeout says little, and the other side logs the reason. */
static int weight_of(const struct event *event)
{
    return event->sign == SIGN_NONE                                              ? 0
           : event->sign == SIGN_PEER_ALERT || event->sign == SIGN_PEER_HANGS_UP ? 1
           : event->sign == SIGN_PEER_INVALID || event->is_mild                  ? 2
                                                                                 : 3;
}

static void join(struct group *group, const struct complaint *complaint)
{
    const struct event *event = complaint->event;
    group->span = group->event == NULL ? complaint->span : span_join(group->span, complaint->span);
    if (group->event == NULL || weight_of(event) > weight_of(group->event)) group->event = event;
    if (group->against[complaint->accused] == NULL) group->against[complaint->accused] = event;
    group->accusers[complaint->accused] |=
        facts_bit(complaint->other != FACTS_CLUSTER ? complaint->other : complaint->accused);
    group->partners[complaint->accused] |= facts_bit(complaint->other);
    group->partners[complaint->other] |= facts_bit(complaint->accused);
    group->writers |= facts_bit(event->member);
    /* Count the member as awake only if it complained throughout the fault. A paused member complains too,
     * but only once it resumes. */
    bool lasts =
        complaint->span.end - event->end > LASTING_MIN || span_length(span_of(event)) > STALE_ERROR_TIME;
    if (event->kind == EVENT_NO_LEADER || (lasts && event->begin < group->span.begin + LASTING_MIN))
        group->awake |= facts_bit(event->member);
    group->has_dial |= event->kind == EVENT_DIAL_FAILS;
}

static int blame_score(const struct group *group, size_t member)
{
    return 4 * mask_count(group->partners[member]) + 2 * mask_count(group->accusers[member]) +
           ((group->writers & facts_bit(member)) != 0);
}

/* Chooses which end of a single broken link was cut off: the one that lost its leader. */
static size_t cut_off_end(const struct history *history, struct span span, size_t blamed, size_t other)
{
    bool is_other = coverage_includes(history, blamed, span) &&
                    !history_has(history, EVENT_NO_LEADER, blamed, span.begin, span.end) &&
                    history_has(history, EVENT_NO_LEADER, other, span.begin, span.end);
    return is_other ? other : blamed;
}

static void conclude(struct history *history, enum fact_kind kind, struct group *group)
{
    if (group->event == NULL) return;
    size_t blamed = group->event->member;
    for (size_t i = 0; i < history->writers.member_count; i++)
        if (blame_score(group, i) > (blamed == FACTS_CLUSTER ? 0 : blame_score(group, blamed))) blamed = i;

    /* If the ports refuse only this one caller, blame its network path and not the ports. */
    if (kind == F_PORT_REFUSED && group->accusers[blamed] == 0) kind = F_LINK_FAILED;

    /* The network is at fault only if both ends are known to have run. */
    const struct span early = {group->span.begin, group->span.end - span_length(group->span) / 2};
    bool is_heard = group->accusers[blamed] == 0 || (group->awake & facts_bit(blamed)) != 0 ||
                    campaign_in(history, blamed, early) != NULL;
    bool is_sure = is_heard && (group->writers & group->partners[blamed]) != 0;
    if (kind == F_LINK_FAILED && !is_heard) kind = F_WAS_SILENT;

    if (kind == F_LINK_FAILED && is_sure && mask_count(group->partners[blamed]) == 1)
        blamed = cut_off_end(history, group->span, blamed, mask_first(group->partners[blamed]));

    if (kind == F_WAS_SILENT) group->event = group->against[blamed];
    struct timed_fact *timed = history_conclude(history, kind, group->event, group->span);
    timed->fact.subject = blamed;
    timed->fact.others = group->partners[blamed] & ~facts_bit(blamed);
    timed->fact.degree = 0;
    if (kind == F_LINK_FAILED || kind == F_WAS_SILENT || kind == F_PROXY_FAILED) timed->fact.sign = SIGN_NONE;
    if (kind == F_LINK_FAILED && !is_sure) timed->context = F_UNCONFIRMED;
    if (kind == F_WAS_SILENT && (group->has_dial || !coverage_includes(history, blamed, group->span)))
        timed->context = F_UNCONFIRMED;
    *group = (struct group){0};
}

/* Whether one end of a network fault from a recorder was down at the time. That refutes the fault, since for
 * a moment a restart looks like a cut link. */
static bool was_one_end_down(const struct history *history, const struct timed_fact *timed)
{
    enum layer layer = fact_type(timed->fact.kind)->layer;
    if (layer != LAYER_LINK && layer != LAYER_PATH && layer != LAYER_SILENCE) return false;
    bool is_alone = timed->fact.others != 0;
    EACH_BIT (member, timed->fact.others) is_alone &= is_explained_by_downtime(history, member, timed->span);
    return is_alone || is_explained_by_downtime(history, timed->fact.subject, timed->span);
}

void link_faults_conclude(struct history *history)
{
    static const enum event_kind heard[] = {EVENT_PEER_CLOSES, EVENT_DIAL_FAILS,   EVENT_PROXY_FAILS,
                                            EVENT_PEER_SILENT, EVENT_PEER_REFUSES, EVENT_REJECTS_PEER,
                                            EVENT_CLOCK_DRIFT};
    struct complaint_list complaints = {0};
    EACH_IN (timed, history->facts) timed->is_contradicted = was_one_end_down(history, timed);
    for (size_t i = 0; i < ARRAY_COUNT(heard); i++)
        EACH_IN (event, history->events[heard[i]]) add_complaint(history, event, &complaints);
    EACH_IN (event, history->events[EVENT_REJECTS])
        if (link_faults_is_of_peer(history, event)) add_complaint(history, event, &complaints);
    EACH_IN (event, history->events[EVENT_NO_LEADER]) add_campaign(history, event, &complaints);
    SORT_BY_SPAN(complaints);

    for (enum fact_kind kind = F_NONE; kind < FACT_KINDS; kind++) {
        struct group group = {0};
        EACH_IN (complaint, complaints) {
            if (complaint->kind != kind) continue;
            if (complaint->span.begin > group.span.end + STALE_ERROR_TIME) conclude(history, kind, &group);
            join(&group, complaint);
        }
        conclude(history, kind, &group);
    }
    free(complaints.items);
}

bool link_faults_is_of_peer(const struct history *history, const struct event *rejection)
{
    int64_t begin = rejection->begin - SAME_FAULT_GAP, end = rejection->end + SAME_FAULT_GAP;
    bool is_from_peer = rejection->peer != FACTS_CLUSTER && rejection->peer != rejection->member;
    return rejection->sign == SIGN_PEER_NAME_MISSING ||
           history_has(history, EVENT_PEER_REFUSES, ANY_MEMBER, begin, end) ||
           (is_from_peer && history_has(history, EVENT_NO_LEADER, ANY_MEMBER, begin, end));
}
