/* Gathers facts on whether members reach each other and keep up, and on the network to their clients. */
#include "accounting/caller.h"
#include "base/cstring.h"
#include "base/duration.h"
#include "tools/triage/collect/distance.h"
#include "tools/triage/collect/listening.h"
#include "tools/triage/facts/gather_internal.h"

#include <stdlib.h>
#include <sys/param.h>

/* Times are in seconds. */
enum {
    CONNECT_SECONDS = 3,
    STARTUP_SECONDS = 30,
    LAG_HIGH = 5000,
    ELECTIONS_MANY = 4,
    ELECTIONS_WINDOW = 600
};

/* ---- One member's replication and client links ---- */

/* Whether this program is the only client that the member sees at the address `host`. */
static bool is_own_address(const struct gathering *on, const char *host)
{
    const Cetcdpb__ClientListResponse *list = on->member->last_clients;
    bool is_own = false;
    EACH_LISTED (client, list, clients) {
        const Cetcdpb__Caller *caller = client->caller;
        if (caller == NULL || strcmp(caller->address, host) != 0) continue;
        if (!caller_is_dashboard(bytes_from_string(caller->agent))) return false;
        is_own = true;
    }
    return is_own;
}

/* Returns the other member whose host has this address, or NULL. */
static const struct gathering *neighbor_at(const struct gathering *on, const char *host)
{
    const char *address = TEXT(strchr(host, ':') != NULL ? "[%s]:1" : "%s:1", host);
    EACH_MEMBER (each, on)
        if (listening_same_host(address, each->member->peer_url) &&
            !listening_same_host(address, on->member->peer_url))
            return each;
    return NULL;
}

/* Gathers the fault of the link between the member and the clients on one host. This program is a client, too, and
 * faults on its own path are not blamed on the cluster. Responses that are lost on the way to another
 * member's host count as a fault of the link to that member. */
static void gather_client_link(const struct gathering *on, const Cetcdpb__ClientLink *link)
{
    enum { CURRENT_MS = 8000, LOST_LEAST = 5, LOST_PERCENT = 3, SLOW_LEAST = 10 };
    const struct experience *experience = &on->member->experience;
    const struct gathering *neighbor = link->is_heard ? neighbor_at(on, link->host) : NULL;
    if (neighbor != NULL) {
        if (neighbor->local != NULL) ADD_FACT(on, UNHEARD);
        ADD_FACT(neighbor, LINK_LOSSY, .others = facts_bit(on->subject),
                 .text = TEXT("its host acknowledges nothing that %s sends, though its own packets arrive",
                              LABEL(on->member)));
        return;
    }
    if (is_own_address(on, link->host)) return;

    double loss = (double)link->packets_lost / fmax(1, link->packets), round_trip = link->round_trip_us / 1e6;
    bool is_current = link->age <= CURRENT_MS;
    bool is_lossy = link->packets_lost >= LOST_LEAST && 100 * loss >= LOST_PERCENT;
    bool are_most_slow = link->packets_slow >= SLOW_LEAST && link->packets_slow > link->packets / 2;
    if (link->is_heard)
        ADD_FACT(on, CLIENTS_DEAF, .text = link->host);
    else if (is_current && is_lossy)
        ADD_FACT(on, CLIENTS_LOSSY, .value = fmin(1, loss), .text = link->host,
                 .degree = -(experience->distance.jitter > 0));
    else if (is_current && are_most_slow && round_trip > experience_limit(experience, EXPERIENCE_STATUS))
        ADD_FACT(on, CLIENTS_SLOW, .value = round_trip, .text = link->host);
    else if (link->is_stuck)
        ADD_FACT(on, CLIENTS_GONE, .text = link->host);
}

/* Reports snapshots that `sender` is sending to this member. A restart can break one transfer, so only repeated
 * failures count as a fault. */
static void gather_snapshots(const struct gathering *on, const struct gathering *sender)
{
    const struct scrape_peer *peer = sender->now == NULL ? NULL : scrape_peer(sender->now, on->member->id);
    const Cetcdpb__Condition *failure = gather_logged(sender, SIGN_SNAPSHOT_FAILS, 10);
    if (peer != NULL && peer->snapshots > 0)
        ADD_FACT(on, GETS_SNAPSHOT, .value = (double)sender->member->db_size, .text = LABEL(sender->member));
    if (failure == NULL || (sender != on && failure->peer != on->member->id)) return;
    size_t count = gather_tally(failure->recent, failure->n_recent, STARTUP_SECONDS, 0).count;
    if (count >= 3)
        ADD_FACT(on, SNAPSHOTS_FAIL, .value = (double)count,
                 .text = TEXT("%s: %s", failure->message, failure->detail));
}

/* Gathers the results of the member's test handshakes with its peers. Our first request for a report starts
 * these tests. If the peers use TLS, or a test has failed, asks to wait for fresh results. */
static void gather_handshakes(const struct gathering *on)
{
    double oldest = 0;
    bool has_failed = false;
    EACH_LISTED (link, on->report, links) {
        oldest = fmax(oldest, link->handshake_age / 1e3);
        has_failed |= link->handshake_error[0] != 0;
    }
    if (oldest == 0) return;

    /* +1, since links are measured once a second */
    ADD_FACT(on, LINKS_TESTED, .value = oldest + on->report_age + 1);
    bool is_secure = strncasecmp(on->member->peer_url, "https:", strlen("https:")) == 0;
    bool is_from_before_us = oldest > (double)(on->model->now - on->model->watched_since) / 1e9;
    bool may_have_changed = (is_secure || has_failed) && is_from_before_us;
    if (may_have_changed && on->member->is_up) ADD_FACT(on, AWAIT_HANDSHAKES, .value = PATIENCE_SOME);
}

/* Reports network latency that is high enough to make calls slow. It needs its own fact, because the latency
 * thresholds allow for distance. */
static void gather_distance(const struct gathering *on)
{
    const struct distance *distance = &on->member->experience.distance;
    double sum = distance->path + distance->inside;
    bool has_answered = on->member->is_up || (HAS(on, RUNS) && on->member->status.answered != 0);
    if (distance->jitter > 0 && has_answered) ADD_FACT(on, PATH_UNSTEADY);
    if (!on->member->is_up || sum < EXPERIENCE_SLOW ||
        distance_is_intended(on->model, on->member, distance->inside))
        return;
    ADD_FACT(on, FAR, .value = sum,
             .text = TEXT("%s from here, and %s between members", units_seconds(distance->path).text,
                          units_seconds(distance->inside).text));
    /* keep watching: at first, a stall looks like distance */
    ADD_FACT(on, AWAIT_SAMPLES, .value = PATIENCE_LOAD);
}

/* A new member serves clients, and publishes its name and client URL, only after it has caught up. */
static bool is_catching_up(const struct gathering *on)
{
    const struct model_member *member = on->member;
    bool is_observed = !member->is_unseen || on->report != NULL;
    if (on->model->leader == 0 || !is_observed) return false;
    if (HAS(on, GETS_SNAPSHOT)) return true;

    bool is_starting =
        on->report != NULL && !on->report->is_serving && model_uptime(on->model, member) < STARTUP_SECONDS;
    return HAS(on, RUNS) && (member->client_url[0] == 0 || is_starting);
}

/* Asks to keep watching while a member that has just started connects to its peers. */
static void await_connections(const struct gathering *on)
{
    bool has_just_started = model_uptime(on->model, on->member) < CONNECT_SECONDS + 1;
    if (!has_just_started) return;
    EACH_ROW (peer, on->model) {
        bool is_live_peer = peer != on->member && peer->is_up && peer->listed;
        if (is_live_peer && link_of(on->model, on->member, peer).state != LINK_WHOLE)
            ADD_FACT(on, AWAIT_PEERS, .value = PATIENCE_MOST);
    }
}

/* Reports an election timeout below three round trips, since a candidate starts over before the votes
 * arrive. If the timeout suits some majority, it is not at fault: a member that is farther away merely
 * has a slow link. */
static void gather_election_timeout(const struct gathering *on)
{
    const struct model *model = on->model;
    const char *timeout = gather_setting(on, "election-timeout");
    if (timeout == NULL) return;

    double tolerated = strtod(timeout, NULL) / 1e3 / 3, nearest = NAN;
    EACH_ROW (peer, model) nearest = fmin(nearest, link_of(model, on->member, peer).round_trip);
    bool suits_a_majority = model->spacing <= tolerated;
    bool does_harm = model->leader == 0 || gather_has_symptoms(on);
    if (nearest > tolerated && !suits_a_majority && does_harm)
        ADD_FACT(on, TIMER_SHORT, .value = nearest, .text = timeout);
}

void gather_replication(const struct gathering *on)
{
    const struct model *model = on->model;
    const struct model_member *member = on->member;
    int degree = member->is_learner ? -1 : 0;
    EACH_LISTED (link, on->report, client_links) gather_client_link(on, link);
    gather_distance(on);
    if (link_withholds_entries(model, member)) ADD_FACT(on, ENTRIES_WITHHELD, .value = member->lag);
    if (member->lag > LAG_HIGH) ADD_FACT(on, BEHIND, .value = member->lag, .degree = degree);
    if (RATE(on, heartbeat_failures) > 0)
        ADD_FACT(on, LATE_HEARTBEATS, .value = RATE(on, heartbeat_failures) * gather_span(on));

    if (!member->listed) return;
    if (on->report != NULL && on->report->is_fenced) ADD_FACT(on, FENCED);
    gather_handshakes(on);
    EACH_MEMBER (each, on) gather_snapshots(on, each);
    if (is_catching_up(on)) ADD_FACT(on, CATCHING_UP, .degree = HAS(on, SNAPSHOTS_FAIL) ? 0 : degree);
    if (links_need_watching(model, member))
        ADD_FACT(on->cluster, AWAIT_LINKS,
                 .value = fmin(LINKS_WATCH_SECONDS + round((double)model->detour / 1e9), PATIENCE_MOST));

    /* Keep watching an isolated etcd: only its next vote requests show which of its links still work. */
    if (model_member_is_original(member) && member->is_isolated && gather_span(on) < LINKS_WATCH_SECONDS)
        ADD_FACT(on, AWAIT_ANSWER, .value = LINKS_WATCH_SECONDS + 1);

    await_connections(on);
    gather_election_timeout(on);
}

/* ---- Attributing faults of links between members ---- */

/* One member's view of its link to another member. */
struct complaint {
    const struct gathering *by, *about;
    struct link link;
    enum sign sign;
};

/* Returns what `from` reports about its link to `to`. After a refused TLS handshake, the caller sees only an alert or
 * a hang-up, so the reason is taken from the peer's log. */
static struct complaint complaint_of(const struct gathering *from, const struct gathering *to)
{
    struct complaint complaint = {from, to, link_of(from->model, from->member, to->member), SIGN_NONE};
    if (complaint.link.error[0] == 0) complaint.link.error = gather_logged_refusal(from, to);
    complaint.sign = sign_of(AT_PEER, complaint.link.error);
    if (complaint.sign != SIGN_PEER_ALERT && complaint.sign != SIGN_PEER_HANGS_UP) return complaint;
    const Cetcdpb__Condition *reason = gather_logged(to, SIGN_REJECTS_PEER, CONNECT_SECONDS);
    enum sign told = reason == NULL ? SIGN_NONE : sign_of(AT_PEER, reason->detail);
    if (sign_entry(told)->resource != CETCDPB__RESOURCE__CERTIFICATES) return complaint;
    complaint.link.error = reason->detail;
    return (struct complaint){to, from, complaint.link, told};
}

/* Whether the member responds, if only with metrics. Without a leader it cannot check our login. */
static bool answers(const struct gathering *on)
{
    return model_member_is_informant(on->member) || HAS(on, KNOWS_NO_LEADER);
}

/* Whether the member has been running long enough to have connected to its peers. */
static bool is_settled(const struct gathering *on)
{
    if (on->member->is_unseen && on->report == NULL) return on->member->client_url[0] != 0;
    return (answers(on) || on->report != NULL) && !(model_uptime(on->model, on->member) < CONNECT_SECONDS);
}

/* Whether the called member does not listen at its peer URL. That URL may be forwarded, as into a container, so this
 * counts only if the address rejects the call, or if no peer has connected since the start. */
static bool listens_elsewhere(const struct complaint *call)
{
    const Cetcdpb__Report *report = call->about->report;
    if (report == NULL || listening_at(report->listen_peer_urls, call->about->member->peer_url) != MODEL_NO)
        return false;
    bool was_reached = false;
    EACH_LISTED (link, report, links)
        was_reached |= sign_of(AT_PEER, link->send_error) != SIGN_PEER_NEVER_CALLED;
    bool is_rejected =
        call->sign == SIGN_PEER_REFUSES || call->sign == SIGN_PEER_HANGS_UP || call->sign == SIGN_PEER_STATUS;
    return !was_reached || is_rejected;
}

/* Classifies the fault of a link from both ends' views. Failing to reach a member that is down is no link fault, but
 * a TLS or cluster-id refusal proves that the member runs. */
static enum fact_kind fault_of(const struct complaint *there, const struct complaint *back,
                               const struct gathering *a, const struct gathering *b)
{
    Cetcdpb__Resource one = sign_entry(there->sign)->resource, other = sign_entry(back->sign)->resource;
    if (one == CETCDPB__RESOURCE__DATA || other == CETCDPB__RESOURCE__DATA) return F_PEERS_FOREIGN;
    if (one == CETCDPB__RESOURCE__CERTIFICATES || other == CETCDPB__RESOURCE__CERTIFICATES)
        return F_PEERS_TLS;

    if (!is_settled(a) || !is_settled(b)) return F_NONE;
    if (one == CETCDPB__RESOURCE__NAMES || other == CETCDPB__RESOURCE__NAMES) return F_PEERS_NAME;

    enum link_state worst = MAX(there->link.state, back->link.state);
    if (worst != LINK_CUT)
        return worst == LINK_ONE_WAY ? F_LINK_ONE_WAY
               : worst == LINK_LOSSY ? F_LINK_LOSSY
               : worst == LINK_SLOW  ? F_LINK_SLOW
                                     : F_NONE;

    /* A process that has just ended still has a current report, so blame the link only if its host is silent. */
    bool both_answer = answers(a) && answers(b);
    const struct complaint *witness = answers(a) ? there : back;
    if (!both_answer && witness->link.host_is_silent != MODEL_YES) return F_NONE;
    if (there->link.state == LINK_LOSSY || back->link.state == LINK_LOSSY) return F_LINK_LOSSY;
    if (!link_carries(there->link.state) && !link_carries(back->link.state)) return F_LINK_CUT;
    if (listens_elsewhere(there) || listens_elsewhere(back)) return F_LINK_ONE_WAY;

    /* etcd's counters also show a link as cut if only one side cannot connect. That isolates neither end. */
    bool has_report = a->report != NULL || b->report != NULL;
    bool isolates_an_end = a->member->is_isolated || b->member->is_isolated;
    return has_report || isolates_an_end ? F_LINK_CUT : F_LINK_ONE_WAY;
}

/* The matrix of all links. facts.def orders the kinds of link faults from the most specific to the least. */
struct mesh {
    size_t size;
    struct edge {
        struct complaint said; /* what the first member reports about the second */
        enum fact_kind fault;
    } * edges;
};

static struct edge *edge_of(const struct mesh *mesh, const struct gathering *from, const struct gathering *to)
{
    return &mesh->edges[from->subject * mesh->size + to->subject];
}

/* Returns the set of members in `among` whose link with this member has a fault of a kind from `first` to
 * `last`. */
static uint64_t faulty_links(const struct mesh *mesh, const struct gathering *on, enum fact_kind first,
                             enum fact_kind last, uint64_t among)
{
    uint64_t found = 0;
    EACH_BIT (index, among) {
        enum fact_kind fault = edge_of(mesh, on, &on->all[index])->fault;
        if (fault >= first && fault <= last) found |= facts_bit(index);
    }
    return found;
}

/* Returns the member that the error alone shows to be at fault, or NULL if it could be either. */
static const struct gathering *culprit_of(const struct complaint *said, const struct complaint *answer)
{
    if (said->sign == SIGN_PEER_FILE_MISSING || said->link.proxy[0] != 0) return said->by;
    /* A foreign member at a peer's address refuses its callers, but is not refused by them. */
    if (said->sign == SIGN_PEER_FOREIGN && answer->sign == SIGN_NONE) return said->about;
    bool has_bad_certificate = said->sign == SIGN_PEER_NAME_MISSING || said->sign == SIGN_PEER_EXPIRED ||
                               said->sign == SIGN_PEER_USAGE;
    return has_bad_certificate || listens_elsewhere(said) ? said->about : NULL;
}

/* Scores how likely this member is to be the cause of the link faults, mainly by how many of its links have
 * one. On a tie, a member whose clients suffer scores higher, and then a follower. */
static int suspicion(const struct mesh *mesh, const struct gathering *on, uint64_t among)
{
    const struct model_member *member = on->member;
    int links = 0;
    EACH_BIT (index, among) {
        const struct edge *there = edge_of(mesh, on, &on->all[index]),
                          *back = edge_of(mesh, &on->all[index], on);
        if (there->fault == F_NONE) continue;
        bool is_culprit =
            culprit_of(&there->said, &back->said) == on || culprit_of(&back->said, &there->said) == on;
        links += is_culprit ? 3 : 1;
    }

    bool has_bad_calls = member->experience.is_bad || member->experience.reads_failed > 0;
    bool is_hard_to_reach = member->late_pages != 0 || !member->is_up;
    bool suffers = has_bad_calls || is_hard_to_reach || HAS(on, ENTRIES_WITHHELD);
    return 4 * links + 2 * suffers + !HAS(on, LEADER);
}

/* Returns what is wrong with the link, or NULL if nothing is. */
static const char *describe_link(const struct gathering *on, const struct complaint *said)
{
    const struct link *link = &said->link;
    if (link->error[0] != 0) return link->error;
    if (link->state <= LINK_WHOLE) return NULL;
    if (link->host_is_silent == MODEL_YES) return "packets get no answer";
    if (link->state == LINK_CUT) return "nothing arrives from there";
    if (!isnan(link->loss))
        return TEXT("%s of packets lost, round trip %s%s", units_percent(link->loss).text,
                    units_seconds(link->round_trip).text,
                    link->breaks > 0 ? ", connections have broken lately" : "");
    if (link->state == LINK_SLOW)
        return TEXT("round trip %s", units_seconds(said->by->member->experience.distance.excess).text);
    return "messages are lost";
}

static const char *describe(const struct gathering *on, const struct complaint *said)
{
    const char *what = describe_link(on, said);
    return what == NULL ? NULL
                        : TEXT("%s to %s: %s", LABEL(said->by->member), LABEL(said->about->member), what);
}

/* Rates how informative a complaint is, to choose the one that the finding quotes. */
static int weight_of(const struct complaint *said)
{
    bool is_vague =
        said->sign == SIGN_PEER_ALERT || said->sign == SIGN_PEER_HANGS_UP || said->sign == SIGN_NONE;
    return (said->link.state > LINK_WHOLE) + 2 * (said->link.error[0] != 0) + 4 * !is_vague +
           8 * (sign_entry(said->sign)->resource != CETCDPB__RESOURCE__LINK && !is_vague);
}

/* Returns the member's --initial-advertise-peer-urls if the member list has none of them, else NULL. The flag
 * matters only at the first start and is often dropped later, so its default does not count. */
static const char *unlisted_peer_urls(const struct gathering *on)
{
    const struct fact *flag = FACT_OF(on, HOST_PEER_FLAG);
    const char *listed = on->member->peer_url;
    const char *own = on->report != NULL ? on->report->advertise_peer_urls : flag != NULL ? flag->text : "";
    if (own[0] == 0 || strcmp(own, "http://localhost:2380") == 0) return NULL;

    bool is_same_loopback =
        listening_is_loopback(own) && listening_is_loopback(listed) && listening_at(own, listed) != MODEL_NO;
    return strcasestr(own, listed) != NULL || is_same_loopback ? NULL : own;
}

/* Returns the peer URLs to which the member has moved, or NULL. If it still listens at the listed URL, its flag may
 * merely be out of date. That does not hold for a loopback address, which other hosts could never call. */
static const char *new_peer_urls(const struct gathering *on)
{
    const struct fact *flag = FACT_OF(on, HOST_PEER_LISTENERS);
    const char *own = unlisted_peer_urls(on), *listed = on->member->peer_url;
    if (own == NULL) return NULL;

    const char *listeners = on->report != NULL ? on->report->listen_peer_urls
                            : flag != NULL     ? flag->text
                                               : "";
    bool has_left_loopback = listening_is_loopback(listed) && !listening_is_loopback(own);
    return has_left_loopback || listening_at(listeners, listed) != MODEL_YES ? own : NULL;
}

/* Adds the settings of the member that explain why connections fail on its links to the members in `links`. */
static void add_wrong_settings(const struct mesh *mesh, const struct gathering *on, uint64_t links)
{
    EACH_BIT (index, links) {
        const struct complaint *incoming = &edge_of(mesh, &on->all[index], on)->said,
                               *outgoing = &edge_of(mesh, on, &on->all[index])->said;
        if (outgoing->link.proxy[0] != 0)
            ADD_FACT(on, PROXIED, .others = links, .text = outgoing->link.proxy);
        if (incoming->about == on && listens_elsewhere(incoming))
            ADD_FACT(on, PEERS_ELSEWHERE, .others = links, .text = on->report->listen_peer_urls);
    }
}

/* Returns those of `members` whose silence may come from a stalled disk. */
static uint64_t maybe_stalled(const struct gathering *on, uint64_t members)
{
    uint64_t stalled = 0;
    EACH_BIT (index, members)
        if (link_may_be_stalled(on->model, on->all[index].member)) stalled |= facts_bit(index);
    return stalled;
}

/* Adds the facts that blame a member for a fault on its links to the members in `links`. */
static void add_link_fault(const struct mesh *mesh, const struct gathering *on, enum fact_kind fault,
                           uint64_t links)
{
    const struct complaint *best = NULL, *other = NULL;
    bool is_dialed = true, has_report = on->report != NULL;

    EACH_BIT (index, links) {
        const struct gathering *peer = &on->all[index];
        const struct complaint *both[] = {&edge_of(mesh, peer, on)->said, &edge_of(mesh, on, peer)->said};
        for (size_t k = 0; k < 2; k++) {
            if (best != NULL && weight_of(both[k]) <= weight_of(best)) continue;
            best = both[k];
            other = both[!k];
        }
        is_dialed &= both[0]->link.state < LINK_ONE_WAY;
        has_report |= peer->report != NULL;
    }
    if (best == NULL) return;

    /* In etcd's counters, a stalled disk looks like a link that is cut in one direction or in both. */
    bool is_cut = fault == F_LINK_CUT || fault == F_LINK_ONE_WAY;
    uint64_t stalled = is_cut && !has_report ? maybe_stalled(on, links | facts_bit(on->subject)) : 0;
    if (stalled != 0) ADD_FACT(on, MAY_BE_STALLED, .others = stalled);
    ADD_FACT_OF_KIND(on, stalled != 0 ? F_LINK_CUT : fault, .others = links, .sign = best->sign,
                     .text = describe(on, best));
    ADD_FACT(on, LINK_BACK, .text = describe(on, other));
    if (is_dialed) ADD_FACT(on, DIALS_NOBODY);
    if (!has_report) ADD_FACT(on, LINKS_UNTOLD);

    bool cannot_be_called = !is_dialed && (is_cut || fault == F_PEERS_NAME);
    if (cannot_be_called && new_peer_urls(on) != NULL)
        ADD_FACT(on, MOVED, .others = links, .text = new_peer_urls(on));
    if (is_cut) add_wrong_settings(mesh, on, links);
}

/* Whether our own connections to the member have also failed for a while. The fault then lies with the
 * member's whole network, not with a single link. */
static bool has_dropped_out(const struct model_member *member)
{
    return member->status.answered != 0 && member->experience.distance.jitter == 0 &&
           (member->has_lapsed || member->late_pages != 0);
}

/* Attributes the faulty links to the most suspect member, then the remaining ones to the next suspect, and so
 * on. One cause can show differently on each of a member's links, so they become one fact of the most
 * specific kind. If every link is faulty, every member gets the fact. */
static void blame(const struct mesh *mesh, const struct gathering *on, enum fact_kind first,
                  enum fact_kind last, uint64_t *left)
{
    bool is_everywhere = mask_count(*left) > 2;
    EACH_BIT (index, *left)
        is_everywhere &=
            (faulty_links(mesh, &on->all[index], first, last, *left) | facts_bit(index)) == *left;

    for (uint64_t all = *left;;) {
        const struct gathering *worst = NULL;
        uint64_t among = is_everywhere ? all : *left;
        EACH_BIT (index, *left) {
            const struct gathering *each = &on->all[index];
            if (faulty_links(mesh, each, first, last, among) == 0) continue;
            if (worst == NULL || suspicion(mesh, each, among) > suspicion(mesh, worst, among)) worst = each;
        }
        if (worst == NULL) return;

        enum fact_kind fault = first;
        while (faulty_links(mesh, worst, fault, fault, among) == 0) fault++;
        uint64_t links = faulty_links(mesh, worst, first, last, among),
                 all_links = among & ~facts_bit(worst->subject);
        if (links != all_links && first == F_LINK_CUT) {
            /* Keep watching: links recover one by one after an outage, and a stuck follower takes seconds to
             * show. */
            ADD_FACT(worst, AWAIT_ANSWER, .value = PATIENCE_LOAD);
            if (has_dropped_out(worst->member)) {
                fault = F_LINK_LOSSY;
                links = all_links;
            }
        }
        add_link_fault(mesh, worst, fault, links);
        *left &= ~facts_bit(worst->subject);
    }
}

/* Finds the member's links that still carry messages, but on which one side cannot connect. */
static void gather_reconnection(const struct mesh *mesh, const struct gathering *on)
{
    uint64_t failing = 0;
    EACH_MEMBER (each, on) {
        const struct complaint *said = &edge_of(mesh, on, each)->said;
        if (said->link.state != LINK_ONE_WAY) said = &edge_of(mesh, each, on)->said;
        if (said->link.state != LINK_ONE_WAY) continue;
        failing |= facts_bit(each->subject);
        ADD_FACT(on, NO_RECONNECT, .others = failing, .text = describe(on, said));
    }
}

/* Classifies all links and attributes their faults. */
static void gather_mesh(const struct gathering *on)
{
    size_t size = on->model->member_count;
    struct mesh mesh = {size, arena_zalloc(on->arena, (size * size + 1) * sizeof(struct edge))};
    uint64_t left = MEMBERS_WITH(on, LISTED);
    EACH_MEMBER (a, on)
        EACH_MEMBER (b, on) edge_of(&mesh, a, b)->said = complaint_of(a, b);

    EACH_MEMBER (a, on) {
        uint64_t unsound = 0, unknown = 0;
        EACH_MEMBER (b, on) {
            struct edge *there = edge_of(&mesh, a, b), *back = edge_of(&mesh, b, a);
            enum link_state worst = MAX(there->said.link.state, back->said.link.state);
            if (a == b) continue;
            if (a->member->listed && b->member->listed)
                there->fault = fault_of(&there->said, &back->said, a, b);
            if (worst == LINK_UNKNOWN)
                unknown |= facts_bit(b->subject);
            else if (worst != LINK_WHOLE)
                unsound |= facts_bit(b->subject);
        }

        gather_reconnection(&mesh, a);
        if (unsound != 0) ADD_FACT(a, LINKS_UNSOUND, .others = unsound);
        if (unknown != 0) ADD_FACT(a, LINKS_UNKNOWN, .others = unknown);
    }

    blame(&mesh, on, F_PEERS_FOREIGN, F_PEERS_NAME, &left);
    blame(&mesh, on, F_LINK_CUT, F_LINK_LOSSY, &left);
    blame(&mesh, on, F_LINK_SLOW, F_LINK_SLOW, &left);
}

/* ---- Checking the peer URLs in the member list ---- */

/* Returns a listed peer URL that is on a real host, or NULL. */
static const char *routable_peer_url(const struct model *model)
{
    EACH_ROW (member, model) {
        bool is_network_url = string_starts_with(member->peer_url, "http");
        if (member->listed && is_network_url && !listening_is_loopback(member->peer_url))
            return member->peer_url;
    }
    return NULL;
}

/* Reports a listed peer URL that looks wrong, even while no link fails: the next member to join will depend on it. */
static void gather_listed_url(const struct gathering *on)
{
    const char *own = unlisted_peer_urls(on), *routable = routable_peer_url(on->model);
    if (HAS(on, MOVED)) return;
    if (own != NULL)
        ADD_FACT(on, PEER_URL_DIFFERS, .text = own);
    else if (routable != NULL && listening_is_loopback(on->member->peer_url))
        ADD_FACT(on, PEER_URL_LOOPBACK, .text = routable);
}

/* Returns the member list as NAME=URL,..., with the new URLs of the members that have moved. */
static const char *moved_member_list(const struct gathering *on)
{
    const char *list = NULL;
    EACH_BIT (index, MEMBERS_WITH(on, LISTED)) {
        const struct gathering *each = &on->all[index];
        const char *urls = new_peer_urls(each) != NULL ? new_peer_urls(each) : each->member->peer_url;
        list = gather_join(on, list, ",", TEXT("%s=%s", LABEL(each->member), urls));
    }
    return list;
}

/* ---- Detecting frequent elections ---- */

static double count_recent(const struct model *model, const int64_t ring[MODEL_ELECTIONS_MAX], size_t count)
{
    double recent = 0;
    for (size_t i = 0; i < count && i < MODEL_ELECTIONS_MAX; i++)
        recent += model->wall - ring[i] < ELECTIONS_WINDOW * SECOND;
    return recent;
}

/* Counts the member's recent restarts. Each may have caused an election, as in a rolling restart. */
static double count_restarts(const struct gathering *on)
{
    double count = 0, now = on->wall;
    const Cetcdpb__Report *report = on->report;
    for (size_t k = 0; report != NULL && k < report->n_runs; k++)
        count += now - (double)(k == 0 ? report->started : report->runs[k - 1]->started) < ELECTIONS_WINDOW;
    for (size_t k = 0; report == NULL && k + 1 < on->member->start_count; k++)
        count += now - on->member->starts[k] < ELECTIONS_WINDOW;
    return count;
}

/* Detects frequent elections, from those we observed or from a recently started member's leader-change counter. A
 * second member must confirm that counter, which also counts the first leader and reconnections to the same
 * leader. */
static void gather_elections(const struct gathering *on)
{
    const struct model *model = on->model;
    double count = count_recent(model, model->elections, model->election_count), seconds = ELECTIONS_WINDOW,
           restarts = 0, moves = 0;
    EACH_MEMBER (each, on) {
        double uptime = model_uptime(model, each->member), elsewhere = NAN;
        restarts += count_restarts(each);
        if (each->now == NULL || !(uptime < ELECTIONS_WINDOW)) continue;
        moves += each->now->leader_moves;
        EACH_MEMBER (other, on)
            if (other != each && other->now != NULL) elsewhere = fmax(elsewhere, other->now->leader_changes);
        if (!(fmin(each->now->leader_changes, elsewhere) - 1 > count)) continue;
        count = fmin(each->now->leader_changes, elsewhere) - 1;
        seconds = uptime;
    }

    if (count - restarts < ELECTIONS_MANY) return;
    ADD_FACT(on, LEADER_FLAPS, .value = count, .text = TEXT("%.0f min", ceil(seconds / 60)));
    moves = fmax(moves, count_recent(model, model->moves, model->move_count));
    if (2 * moves > count - restarts) ADD_FACT(on, LEADER_MOVED, .value = moves);
}

void gather_links(const struct gathering *on)
{
    gather_mesh(on);
    gather_elections(on);
    EACH_BIT (index, MEMBERS_WITH(on, LISTED)) gather_listed_url(&on->all[index]);
    if (MEMBERS_WITH(on, MOVED) != 0) ADD_FACT(on, NEW_PEER_URLS, .text = moved_member_list(on));
}
