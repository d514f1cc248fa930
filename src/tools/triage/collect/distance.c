#include "tools/triage/collect/distance.h"

#include "base/cstring.h"
#include "base/duration.h"
#include "tools/triage/collect/links.h"

#include <math.h>
#include <stdlib.h>

/* Times are in seconds. */
#define DEFAULT_HEARTBEAT 0.1
/* the longest round trip that distance explains: that between continents. The default election timeout allows
 * for little more */
#define ROUND_TRIP_MAX       0.25
#define RETRANSMISSION_DELAY 1.5 /* the delay of a packet that is lost three times */
#define STALLS_WINDOW        15
#define READS_MIN            4
/* The factor by which etcd's average probe time may understate a call's latency. That average starts at zero,
 * and at first shows only a small part of the two round trips of a call. */
#define PROBE_CORRECTION_FACTOR 20

/* ---- Latency between members ---- */

bool distance_is_intended(const struct model *model, const struct model_member *member, double round_trip)
{
    const char *setting = model_setting(member, "heartbeat-interval");
    double heartbeat = setting == NULL ? 0 : strtod(setting, NULL) / 1e3;
    return comma_list_has(model->intent.far, member->name) ||
           (heartbeat > DEFAULT_HEARTBEAT && heartbeat >= round_trip / 2);
}

bool distance_is_excessive(const struct model *model, const struct model_member *a,
                           const struct model_member *b, double round_trip)
{
    return round_trip >= fmin(DEFAULT_HEARTBEAT + 2 * fmax(0, model->spacing), ROUND_TRIP_MAX) &&
           !distance_is_intended(model, a, round_trip) && !distance_is_intended(model, b, round_trip);
}

/* Returns the round trip between two members from the report of `from`. For an original etcd, returns an
 * upper bound derived from its probes. NAN if unknown. */
static double trip_between(const struct model *model, const struct model_member *from,
                           const struct model_member *to)
{
    const struct scrape_peer *peer = scrape_peer(model_scrape(from, 0), to->id);
    if (from->report != NULL) return link_of(model, from, to).round_trip;
    return peer != NULL && peer->probe_seconds > 0
               ? PROBE_CORRECTION_FACTOR * peer->probe_seconds / peer->probes
               : NAN;
}

/* Returns the round trip within which the member reaches a majority; NAN: unknown. */
static double quorum_trip(const struct model *model, const struct model_member *member)
{
    double trips[MODEL_MEMBERS_MAX], least = NAN;
    size_t voters = 0;
    EACH_ROW (voter, model)
        if (model_member_is_voter(model, voter))
            trips[voters++] = voter == member ? 0 : trip_between(model, member, voter);

    for (size_t i = 0; i < voters; i++) {
        size_t votes = 0;
        for (size_t k = 0; k < voters; k++) votes += trips[k] <= trips[i];
        if (2 * votes > voters) least = fmin(least, trips[i]);
    }
    return least;
}

static double quickest_read_without_path(const struct model_member *member)
{
    return experience_quickest(&member->experience) - member->experience.distance.path;
}

/* Whether only the network can explain that the member's reads take `delay` longer: enough reads were made,
 * all are about equally slow, and neither the member's CPU nor its disk is slow. Up to twice the quickest
 * time counts as equally slow, since a read may wait for the one before it. */
static bool is_delayed_by_network(const struct model_member *member, double delay)
{
    const struct experience *experience = &member->experience;
    return member->is_up && experience->reads >= READS_MIN && experience->reads_failed == 0 &&
           experience->read_typical < 2 * experience_quickest(experience) + delay / 2 &&
           member->late_answers == 0 && member->cpu < MODEL_CPU_HIGH && !(member->fsync > delay / 2);
}

/* Returns the part of a measured round trip that distance explains, which is at most `known`. */
static double explained_part(const struct model *model, const struct model_member *a,
                             const struct model_member *b, double measured, double known)
{
    return distance_is_excessive(model, a, b, measured) ? 0 : fmax(0, fmin(measured, known));
}

/* Sets distance.inside, the latency of a call within the cluster: from the member to the leader, and from
 * there to a majority. For an original etcd, both parts are estimated from our quickest test reads, because
 * its own measurement is a rough average since its start, and misses a link that has become slow. */
static void derive_cluster_latency(const struct model *model, struct model_member *member,
                                   const struct model_member *leader)
{
    struct distance *distance = &member->experience.distance;
    double told_leader = member == leader ? 0 : trip_between(model, member, leader),
           told_quorum = quorum_trip(model, leader), quickest = fmax(0, quickest_read_without_path(member));
    double to_leader = told_leader, to_quorum = told_quorum;
    distance->excess = 0;
    if (member->report == NULL) {
        /* An endpoint without metrics may be a proxy that balances single calls. Its quickest read is then
         * the leader's, so allow twice that for reads at followers. */
        if (member->metrics.answered == 0) {
            distance->inside = quickest < 2 * ROUND_TRIP_MAX ? 2 * fmin(quickest, ROUND_TRIP_MAX) : 0;
            return;
        }
        to_quorum = leader->is_up ? quickest_read_without_path(leader)
                                  : fmin(quickest / 2, quorum_trip(model, member));
        to_leader = quickest - fmax(0, to_quorum);

        /* Blame the link only as far as etcd's own probes confirm the delay, unless nothing else can explain
         * it. */
        bool is_link = is_delayed_by_network(member, to_leader) && is_delayed_by_network(leader, to_leader);
        double proved = is_link || told_leader > to_leader ? to_leader : told_leader;
        if (distance_is_excessive(model, member, leader, proved)) distance->excess = proved;
    }
    distance->inside = explained_part(model, member, leader, to_leader, told_leader) +
                       explained_part(model, leader, leader, to_quorum, told_quorum);
}

/* ---- Latency from this program to the members ---- */

/* Returns the shortest recent response time of the member, as an estimate of the network path's latency. No
 * answer is faster than the path, and even a member that stalls gives some answers at once. */
static double quickest_answer(const struct model_member *member)
{
    double quickest = experience_quickest(&member->experience);
    for (size_t age = 0; age < MODEL_WINDOW; age++)
        quickest = fmin(quickest, ring_at(&member->round_trip_history, age));
    return quickest;
}

/* Whether at least half of the recent round trips are close to `quickest`. That points to distance, which
 * delays all answers equally. */
static bool is_steady(const struct model_member *member, double quickest)
{
    int surplus = 0;
    for (size_t age = 0; age < MODEL_WINDOW; age++) {
        double excess = ring_at(&member->round_trip_history, age) - quickest;
        surplus += (excess < EXPERIENCE_SLOW / 4) - (excess >= EXPERIENCE_SLOW / 4);
    }
    return surplus >= 0;
}

/* Whether the member's own numbers show a reason for late answers. */
static bool is_strained(const struct model_member *member)
{
    const Cetcdpb__Report *report = member->report;
    if (report != NULL && report->n_stalls > 0 && report->stalls[0]->age / 1e3 < STALLS_WINDOW) return true;
    if (!member->has_metrics) return false;
    const struct scrape *now = model_scrape(member, 0),
                        *first = model_scrape(member, member->scrape_count - 1);
    /* Count slow applies only if the members are close together: etcd counts any read of 0.1 s as a slow
     * apply, even if it has only waited for distant members. */
    bool applies_slowly =
        now->slow_applies > first->slow_applies && member->experience.distance.inside < EXPERIENCE_SLOW / 8;
    return member->cpu >= MODEL_CPU_HIGH || now->heartbeat_failures > first->heartbeat_failures ||
           applies_slowly || now->slow_read_indexes > first->slow_read_indexes;
}

/* Whether the network path from here seems to lose packets. That is the case if statuses or metrics, which
 * involve no other member, arrive late from nearly all members that show no sign of strain. A single such
 * member is evidence enough only if it sends reports, which would show its own stalls. */
static bool is_path_unsteady(const struct model *model)
{
    enum { LATE_LEAST = 3 };
    int calm = 0, witnesses = 0, late = 0;
    bool has_report = false;
    EACH_ROW (member, model) {
        if (!member->is_up || is_strained(member)) continue;
        calm++;
        witnesses += member->late_answers != 0;
        late += __builtin_popcount(member->late_answers);
        has_report |= member->report != NULL;
    }
    return late >= LATE_LEAST && 3 * witnesses > 2 * calm && (witnesses > 1 || has_report);
}

void distance_derive(struct model *model)
{
    const struct model_member *leader = model_member_by_id(model, model->leader);
    double nearest = NAN, jitter = is_path_unsteady(model) ? RETRANSMISSION_DELAY : 0;
    model->spacing = NAN;
    EACH_ROW (member, model) {
        nearest = fmin(nearest, quickest_answer(member));
        model->spacing = fmin(model->spacing, quorum_trip(model, member));
    }
    model->detour = (int64_t)((DISTANCE_TRIPS_PER_PAGE * fmax(0, nearest) + jitter) * SECOND);

    EACH_ROW (member, model) {
        struct distance *distance = &member->experience.distance;
        double quickest = quickest_answer(member);
        distance->path =
            fmax(0, is_steady(member, quickest) ? fmin(quickest, nearest + 2 * ROUND_TRIP_MAX) : nearest);
        distance->jitter = is_strained(member) ? 0 : jitter;
    }
    if (leader == NULL) return;
    /* For an original etcd, model->spacing so far is an upper bound for two round trips, so halve it. */
    if (leader->report == NULL) model->spacing = fmin(model->spacing / 2, quickest_read_without_path(leader));
    EACH_ROW (member, model) derive_cluster_latency(model, member, leader);
}
