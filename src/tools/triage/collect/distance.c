#include "tools/triage/collect/distance.h"

#include "base/cstring.h"
#include "base/duration.h"
#include "tools/triage/collect/links.h"

#include <math.h>
#include <stdlib.h>

/* Times are in seconds. */
#define HEARTBEAT_USUAL 0.1
#define TRIP_LONGEST    0.25 /* between continents; the default election timeout allows for little more */
#define RETRANSMISSIONS 1.5  /* what a packet costs that is lost three times */
#define STALLS_WINDOW   15
#define READS_LEAST     4
/* etcd's average of its probes starts at zero, and at first shows only a small part of the two round trips of a call. */
#define PROBES_UNDERSTATE 20

/* ---- Between members ---- */

bool distance_is_intended(const struct model *model, const struct model_member *member, double round_trip)
{
    const char *setting = model_setting(member, "heartbeat-interval");
    double heartbeat = setting == NULL ? 0 : strtod(setting, NULL) / 1e3;
    return comma_list_has(model->intent.far, member->name) ||
           (heartbeat > HEARTBEAT_USUAL && heartbeat >= round_trip / 2);
}

bool distance_is_excessive(const struct model *model, const struct model_member *a,
                           const struct model_member *b, double round_trip)
{
    return round_trip >= fmin(HEARTBEAT_USUAL + 2 * fmax(0, model->spacing), TRIP_LONGEST) &&
           !distance_is_intended(model, a, round_trip) && !distance_is_intended(model, b, round_trip);
}

/* Returns the reported round trip, or the longest one that etcd's probes bear out; NAN: unknown. */
static double trip_between(const struct model *model, const struct model_member *from,
                           const struct model_member *to)
{
    const struct scrape_peer *peer = scrape_peer(model_scrape(from, 0), to->id);
    if (from->report != NULL) return link_of(model, from, to).round_trip;
    return peer != NULL && peer->probe_seconds > 0 ? PROBES_UNDERSTATE * peer->probe_seconds / peer->probes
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

static double quickest_inside(const struct model_member *member)
{
    return experience_quickest(&member->experience) - member->experience.distance.path;
}

/* Whether only the network is left to explain a delay of the member's reads: it has shown in many reads, and in all
 * alike, and the member has no such delay of its own. A read that waits for the one before it takes twice as long. */
static bool is_delayed_on_the_way(const struct model_member *member, double delay)
{
    const struct experience *experience = &member->experience;
    return member->is_up && experience->reads >= READS_LEAST && experience->reads_failed == 0 &&
           experience->read_typical < 2 * experience_quickest(experience) + delay / 2 &&
           member->late_answers == 0 && member->cpu < MODEL_CPU_HIGH && !(member->fsync > delay / 2);
}

/* Returns the part of a measured round trip that distance explains, which is at most `known`. */
static double explained_part(const struct model *model, const struct model_member *a,
                             const struct model_member *b, double measured, double known)
{
    return distance_is_excessive(model, a, b, measured) ? 0 : fmax(0, fmin(measured, known));
}

/* A call goes to the leader, and from there to a majority. The original etcd's own measure of both is a rough average
 * since its start, and misses a link that has become slow. So our quickest reads measure them there. */
static void derive_inside(const struct model *model, struct model_member *member,
                          const struct model_member *leader)
{
    struct distance *distance = &member->experience.distance;
    double told_leader = member == leader ? 0 : trip_between(model, member, leader),
           told_quorum = quorum_trip(model, leader), quickest = fmax(0, quickest_inside(member));
    double to_leader = told_leader, to_quorum = told_quorum;
    distance->excess = 0;
    if (member->report == NULL) {
        /* Without metrics, this may be a balancer of calls: its quickest read is the leader's, and others take twice
         * as long. */
        if (member->metrics.answered == 0) {
            distance->inside = quickest < 2 * TRIP_LONGEST ? 2 * fmin(quickest, TRIP_LONGEST) : 0;
            return;
        }
        to_quorum = leader->is_up ? quickest_inside(leader) : fmin(quickest / 2, quorum_trip(model, member));
        to_leader = quickest - fmax(0, to_quorum);

        /* The link is to blame if etcd's measure bears that out, or if nothing else explains the delay. */
        bool is_link = is_delayed_on_the_way(member, to_leader) && is_delayed_on_the_way(leader, to_leader);
        double proved = is_link || told_leader > to_leader ? to_leader : told_leader;
        if (distance_is_excessive(model, member, leader, proved)) distance->excess = proved;
    }
    distance->inside = explained_part(model, member, leader, to_leader, told_leader) +
                       explained_part(model, leader, leader, to_quorum, told_quorum);
}

/* ---- From here ---- */

/* No answer comes sooner than the path allows, whereas a member that stalls still gives some answers at once. */
static double quickest_answer(const struct model_member *member)
{
    double quickest = experience_quickest(&member->experience);
    for (size_t age = 0; age < MODEL_WINDOW; age++)
        quickest = fmin(quickest, ring_at(&member->round_trip_history, age));
    return quickest;
}

/* A distance delays all answers alike. */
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
    /* etcd counts any read of 0.1 s as a slow apply, even if it has only waited for distant members. */
    bool applies_slowly =
        now->slow_applies > first->slow_applies && member->experience.distance.inside < EXPERIENCE_SLOW / 8;
    return member->cpu >= MODEL_CPU_HIGH || now->heartbeat_failures > first->heartbeat_failures ||
           applies_slowly || now->slow_read_indexes > first->slow_read_indexes;
}

/* A status or a page needs no other member. If those come late from nearly all members, and the members know of no
 * reason, the path from here loses packets. One member is proof enough only if it would report its own stalls. */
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
    double nearest = NAN, jitter = is_path_unsteady(model) ? RETRANSMISSIONS : 0;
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
            fmax(0, is_steady(member, quickest) ? fmin(quickest, nearest + 2 * TRIP_LONGEST) : nearest);
        distance->jitter = is_strained(member) ? 0 : jitter;
    }
    if (leader == NULL) return;
    /* With etcd, the spacing so far is a bound for two round trips. */
    if (leader->report == NULL) model->spacing = fmin(model->spacing / 2, quickest_inside(leader));
    EACH_ROW (member, model) derive_inside(model, member, leader);
}
