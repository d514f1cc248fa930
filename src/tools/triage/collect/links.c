#include "tools/triage/collect/links.h"

#include "base/duration.h"
#include "tools/triage/collect/distance.h"

#include <math.h>
#include <string.h>
#include <sys/param.h>

/* a link that is silent for longer is cut; even idle members exchange messages every two seconds */
#define SILENCE_MAX (3 * SECOND)
/* milliseconds without a TCP acknowledgement, after which the peer's host counts as silent */
#define HOST_SILENT_AFTER_MS 1000
/* milliseconds for which a failed test handshake counts; covers two tests that time out */
#define HANDSHAKE_ERROR_VALID_MS 12000
#define LOSS_HIGH                0.05
#define BREAKS_WINDOW_MS         30000 /* milliseconds for which a broken connection is counted */
/* breaks within this many milliseconds count as one, since both streams of a link break at once */
#define BREAKS_APART_MS 1000
/* etcd sends a keepalive on each stream at this interval, a third of its read timeout */
#define KEEPALIVE_PERIOD (5 * SECOND / 3)
/* a longer span would too often hold two keepalives of one stream, which make up for those of a cut stream */
#define KEEPALIVE_EXCESS_MAX (150 * MILLISECOND)

enum {
    LOST_PACKETS_MIN = 4, /* the fewest lost packets that can make a link lossy */
    /* this many breaks make a link lossy; one long cut causes two, at its start and its end */
    BREAKS_MANY = 3,
};

bool link_carries(enum link_state state)
{
    return state != LINK_UNKNOWN && state != LINK_CUT;
}

const char *link_state_name(enum link_state state)
{
    static const char *const names[] = {"unknown", "whole", "slow", "lossy", "one-way", "cut"};
    return names[state];
}

/* ---- Link state from a cetcd member's report ---- */

/* Returns NULL if the member has no current report of that link. */
static const Cetcdpb__Link *find_link_in_report(const struct model_member *from,
                                                const struct model_member *to)
{
    EACH_LISTED (link, from->report, links)
        if (link->peer == to->id) return link;
    return NULL;
}

/* Counts the recent connection breaks to a peer, except those that its own restart caused. */
static size_t count_breaks(const Cetcdpb__Report *report, uint64_t peer, double peer_uptime)
{
    size_t most = 0;
    EACH_LISTED (condition, report, conditions) {
        size_t count = 0;
        uint32_t next = 0;
        if (condition->peer != peer || condition->resource != CETCDPB__RESOURCE__LINK) continue;
        for (size_t k = 0; k < condition->n_recent; k++) {
            uint32_t age = condition->recent[k]->age;
            if (age > BREAKS_WINDOW_MS || !(age / 1e3 < peer_uptime - 5) || age < next) continue;
            count++;
            next = age + BREAKS_APART_MS;
        }
        if (count > most) most = count;
    }
    return most;
}

static struct link reported_link(const struct model *model, const struct model_member *from,
                                 const Cetcdpb__Link *told, const struct model_member *to)
{
    struct link link = {
        .round_trip = told->round_trip_us > 0 ? told->round_trip_us / 1e6 : NAN,
        .loss = told->packets > 0 ? fmin(1, (double)told->packets_lost / told->packets) : NAN,
        .breaks = count_breaks(from->report, to->id, model_uptime(model, to)),
        .error = told->dial_error,
        .proxy = told->proxy,
    };

    bool is_open = told->send_error[0] == 0, can_dial = told->dial_error[0] == 0;
    /* Silence proves no cut if this member cannot dial the peer while it can still send: keepalives arrive
     * only over the connection that this member opens. */
    enum sign sign = sign_of(AT_PEER, told->dial_error);
    bool is_closed_to_us =
        is_open && sign_entry(sign)->resource == CETCDPB__RESOURCE__LINK && sign != SIGN_PEER_SILENT;
    is_closed_to_us |= is_open && sign == SIGN_NAME_UNKNOWN;
    bool is_silent = told->silence * MILLISECOND > SILENCE_MAX && !is_closed_to_us;

    if (told->unacknowledged >= HOST_SILENT_AFTER_MS)
        link.host_is_silent = MODEL_YES;
    else if (is_open)
        link.host_is_silent = MODEL_NO;

    if (is_silent || link.host_is_silent == MODEL_YES || (!can_dial && !is_open))
        link.state = LINK_CUT;
    else if (!can_dial)
        link.state = LINK_ONE_WAY;
    else if ((told->packets_lost >= LOST_PACKETS_MIN && link.loss >= LOSS_HIGH) || link.breaks >= BREAKS_MANY)
        link.state = LINK_LOSSY;
    else
        link.state = distance_is_excessive(model, from, to, link.round_trip) ? LINK_SLOW : LINK_WHOLE;
    /* The link is too new to judge. */
    if (can_dial && !is_open && told->silence >= told->age && !is_silent) link.state = LINK_UNKNOWN;

    /* A recent test handshake has failed, so only older connections keep the link alive. Report it as
     * one-way. */
    if ((link.state == LINK_WHOLE || link.state == LINK_SLOW) && told->handshake_error[0] != 0 &&
        told->handshake_age < HANDSHAKE_ERROR_VALID_MS) {
        link.state = LINK_ONE_WAY;
        link.error = told->handshake_error;
    }
    return link;
}

/* ---- Link state from an original etcd's metrics ---- */

/* Whether `member` has received messages from the member with the id `other` in the last `span`
 * nanoseconds. */
static enum model_answer has_heard_from(const struct model_member *member, uint64_t other, int64_t span)
{
    const struct scrape *now = model_scrape(member, 0);
    const struct scrape_peer *last = other == 0 ? NULL : scrape_peer(now, other);
    for (size_t age = 1; last != NULL && age < member->scrape_count; age++) {
        const struct scrape *scrape = model_scrape(member, age);
        const struct scrape_peer *before = scrape_peer(scrape, other);
        if (before != NULL && before->received < last->received) return MODEL_YES;
        if (now->at - scrape->at >= span) return last->received > 0 ? MODEL_NO : MODEL_NOT_KNOWN;
    }
    return MODEL_NOT_KNOWN;
}

/* Returns the keepalive bytes that the member receives per second, or NAN if it is too early to tell. */
static double keepalive_rate(const struct model_member *member)
{
    if (!member->has_metrics) return NAN;
    const struct scrape *now = model_scrape(member, 0),
                        *first = model_scrape(member, member->scrape_count - 1);
    const struct scrape_peer *before = scrape_peer(first, 0), *after = scrape_peer(now, 0);
    if (before == NULL || after == NULL || now->at - first->at < LINKS_WATCH_SECONDS * SECOND - SECOND / 10)
        return NAN;
    return scrape_rate(before->received, after->received, now->at - first->at);
}

/* The keepalive bytes that a member has received in one KEEPALIVE_PERIOD lie between these. NAN: unknown. */
struct keepalives {
    double least, most;
};

static struct keepalives keepalives_in_period(const struct model_member *member)
{
    struct keepalives bytes = {NAN, NAN};
    size_t count = member->has_metrics ? member->scrape_count : 0;
    for (size_t newer = 0; newer < count; newer++)
        for (size_t older = newer + 1; older < count; older++) {
            const struct scrape *end = model_scrape(member, newer), *begin = model_scrape(member, older);
            const struct scrape_peer *after = scrape_peer(end, 0), *before = scrape_peer(begin, 0);
            if (before == NULL || after == NULL) continue;

            int64_t excess = end->at - begin->at - KEEPALIVE_PERIOD;
            if (excess <= KEEPALIVE_EXCESS_MAX)
                bytes.least = fmax(bytes.least, after->received - before->received);
            if (excess >= 0) bytes.most = fmin(bytes.most, after->received - before->received);
        }
    return bytes;
}

/* In one period, each open stream carries one keepalive. So a member that gets as many as the leader, whose links are
 * judged by their traffic, has all its streams. */
static bool has_all_keepalives(const struct model *model, const struct model_member *member)
{
    const struct model_member *leader = model_member_by_id(model, model->leader);
    double all = leader != NULL ? keepalives_in_period(leader).most : NAN;
    return all > 0 && (member == leader || keepalives_in_period(member).least >= all);
}

bool links_need_watching(const struct model *model, const struct model_member *member)
{
    return model_member_is_original(member) && model->voters > 2 && !has_all_keepalives(model, member);
}

/* One period after the scrape that is `position` places from the oldest, for all members that need watching; or 0. */
static int64_t period_after(const struct model *model, size_t position)
{
    int64_t latest = 0;
    EACH_ROW (member, model) {
        bool has_scrape = member->has_metrics && position < member->scrape_count;
        if (has_scrape && links_need_watching(model, member))
            latest = MAX(latest, model_scrape(member, member->scrape_count - 1 - position)->at);
    }
    return latest == 0 ? 0 : latest + KEEPALIVE_PERIOD;
}

/* The first scrapes may be too far apart to serve for all members, since most members are only found meanwhile. The
 * second ones were made together. */
int64_t links_best_look(const struct model *model)
{
    int64_t first = period_after(model, 0);
    return first > model->now ? first : period_after(model, 1);
}

/* Whether the member receives fewer keepalives than another member. This is the only sign of a cut between
 * followers: they exchange only keepalives, which etcd does not count per sender. */
static bool misses_keepalives(const struct model *model, const struct model_member *member)
{
    double most = 0, senders = -1;
    EACH_ROW (other, model) {
        most = fmax(most, keepalive_rate(other));
        senders += other->listed && other->is_connected;
    }
    bool is_watching =
        member->has_metrics && scrape_peer(model_scrape(member, 0), 0) != NULL && model->interval >= SECOND;
    if (is_watching && isnan(keepalive_rate(member))) return !has_all_keepalives(model, member);
    return senders > 1 && keepalive_rate(member) < most * (1 - 0.55 / senders);
}

bool links_lack_keepalives(const struct model *model, const struct model_member *member)
{
    return !isnan(keepalive_rate(member)) && misses_keepalives(model, member);
}

/* Infers failing probes of a peer from their frequency. etcd records the round trip every 30 seconds, but every 5
 * while the probes fail. */
static bool probes_fail(const struct model *model, const struct model_member *from,
                        const struct scrape_peer *now, const struct scrape_peer *first)
{
    const struct scrape_peer *leader =
        model->leader == 0 ? NULL : scrape_peer(model_scrape(from, 0), model->leader);
    return first != NULL && leader != NULL && now->probes > first->probes && now->probes > leader->probes;
}

/* Whether a silent follower is merely ignoring the candidate's vote requests, as it does while it has a leader. The
 * link is intact if the follower receives those requests and the candidate receives keepalives. */
static bool is_only_ignored(const struct model *model, const struct model_member *candidate,
                            const struct model_member *follower)
{
    return follower->id != model->leader && follower->has_metrics &&
           has_heard_from(follower, candidate->id, SILENCE_MAX) == MODEL_YES &&
           !(keepalive_rate(candidate) <= 0);
}

bool link_has_traffic(const struct model_member *from, const struct model_member *to)
{
    return to->has_metrics && has_heard_from(to, from->id, 0) == MODEL_YES;
}

bool link_withholds_entries(const struct model *model, const struct model_member *follower)
{
    const struct model_member *leader = model_member_by_id(model, model->leader);
    if (leader == NULL || !follower->has_metrics || !leader->has_metrics || model_log_wait(follower) > 0.5)
        return false;

    const struct scrape *now = model_scrape(follower, 0);
    int64_t stuck = 0;
    for (size_t age = 1; age < MIN(follower->scrape_count, leader->scrape_count) &&
                         model_scrape(follower, age)->proposals_committed == now->proposals_committed &&
                         now->proposals_committed < model_scrape(leader, age)->proposals_committed;
         age++)
        stuck = now->at - model_scrape(follower, age)->at;

    /* Accept TCP acknowledgements, too, as proof that small packets arrive, since heartbeats may be queued
     * behind a large packet. */
    const Cetcdpb__Link *back = find_link_in_report(follower, leader);
    bool gets_small_packets = has_heard_from(follower, leader->id, stuck) == MODEL_YES ||
                              (back != NULL && back->unacknowledged == 0 && back->dial_error[0] == 0);

    /* Count only messages that the leader received well after the follower got stuck. Otherwise the cause may
     * be the follower's disk, which stalled at that moment. */
    int64_t span = stuck - 3 * model->interval / 2;
    return stuck >= SILENCE_MAX / 2 && has_heard_from(leader, follower->id, span) == MODEL_YES &&
           gets_small_packets && scrape_peer(model_scrape(leader, 0), follower->id)->snapshots == 0;
}

bool link_may_be_stalled(const struct model *model, const struct model_member *member)
{
    bool is_connected = false;
    EACH_ROW (other, model) {
        const struct scrape_peer *peer =
            other->has_metrics ? scrape_peer(model_scrape(other, 0), member->id) : NULL;
        if (peer == NULL || other == member) continue;
        if (has_heard_from(other, member->id, SILENCE_MAX / 2) == MODEL_YES) return false;
        is_connected |= peer->active > 0;
    }
    return is_connected && !(keepalive_rate(member) <= 0) && member->has_metrics &&
           member->scrape_count > 1 &&
           histogram_observed(&model_scrape(member, 1)->fsync, &model_scrape(member, 0)->fsync) == 0;
}

/* Whether the member has failed to send to a peer since we first saw them connected. Earlier failures are no loss:
 * the peer may have been starting, which takes long with a large database. */
static bool sends_fail(const struct model_member *from, const struct scrape_peer *now)
{
    for (size_t age = from->scrape_count - 1; age > 0; age--) {
        const struct scrape_peer *then = scrape_peer(model_scrape(from, age), now->id);
        if (then != NULL && then->active > 0) return now->sent_failures > then->sent_failures;
    }
    return false;
}

/* Derives a link's state from metrics. It also checks for traffic, since some releases take minutes to drop a dead
 * connection. Traffic is expected between leader and followers, and from a leaderless member that asks for votes. */
static enum link_state scraped_state(const struct model *model, const struct model_member *from,
                                     const struct model_member *to)
{
    const struct scrape_peer *peer = scrape_peer(model_scrape(from, 0), to->id),
                             *first = scrape_peer(model_scrape(from, from->scrape_count - 1), to->id);
    if (peer == NULL || isnan(peer->active)) return LINK_UNKNOWN;
    if (peer->active == 0) return LINK_CUT;

    enum model_answer heard = has_heard_from(from, to->id, SILENCE_MAX / 2);
    bool has_leader = from->id == model->leader || to->id == model->leader;
    bool is_settled = model->wall - model->leader_since >= SILENCE_MAX || !model->leader_since_is_known;
    if (has_leader && is_settled && heard == MODEL_NO) return LINK_CUT;

    if (from->is_isolated && heard != MODEL_YES &&
        has_heard_from(from, model->leader, SILENCE_MAX / 2) != MODEL_YES)
        return is_only_ignored(model, from, to) ? LINK_WHOLE : LINK_CUT;
    if (to->is_up && to->leader == 0 && !to->is_learner && model->leader == 0 &&
        has_heard_from(from, to->id, SILENCE_MAX) == MODEL_NO)
        return LINK_CUT;

    if (!has_leader && misses_keepalives(model, from) && misses_keepalives(model, to))
        return !isnan(keepalive_rate(from)) && !isnan(keepalive_rate(to)) &&
                       probes_fail(model, from, peer, first)
                   ? LINK_CUT
                   : LINK_UNKNOWN;

    bool has_restarted =
        !(model_uptime(model, to) > (double)MODEL_WINDOW * (double)model->interval / 1e9 + 5);
    if (sends_fail(from, peer) && !has_restarted) return LINK_LOSSY;
    return to->id == model->leader && from->experience.distance.excess > 0 ? LINK_SLOW : LINK_WHOLE;
}

struct link link_of(const struct model *model, const struct model_member *from, const struct model_member *to)
{
    struct link link = {.state = LINK_UNKNOWN, .round_trip = NAN, .loss = NAN, .error = "", .proxy = ""};
    const Cetcdpb__Link *told = find_link_in_report(from, to);
    if (from == to || !to->has_id || from->is_foreign) return link;
    if (told != NULL)
        link = reported_link(model, from, told, to);
    else if (from->has_metrics)
        link.state = scraped_state(model, from, to);
    if (from->id == model->leader && link.state != LINK_ONE_WAY && link_withholds_entries(model, to))
        link.state = LINK_LOSSY;
    return link;
}
