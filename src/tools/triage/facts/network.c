/* Gathers facts on whether members reach each other and keep up, and on the network to their clients. */
#include "accounting/caller.h"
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

/* Gathers the faults of the links between the member and its clients. This program is a client, too, and
 * faults on its own path are not blamed on the cluster. Responses that are lost on the way to another
 * member's host count as a fault of the link to that member. */
static void gather_client_links(const struct gathering *on)
{
    const struct distance *own = &on->member->experience.distance;
    enum { CURRENT_MS = 8000, LOST_LEAST = 5, LOST_PERCENT = 3, SLOW_LEAST = 10 };
    EACH_LISTED (link, on->report, client_links) {
        double loss = (double)link->packets_lost / fmax(1, link->packets);
        const struct gathering *neighbor = link->is_heard ? neighbor_at(on, link->host) : NULL;
        if (neighbor != NULL && neighbor->local != NULL) ADD_FACT(on, UNHEARD);
        if (neighbor != NULL)
            ADD_FACT(neighbor, LINK_LOSSY, .others = facts_bit(on->subject),
                     .text =
                         TEXT("its host acknowledges nothing that %s sends, though its own packets arrive",
                              LABEL(on->member)));
        else if (is_own_address(on, link->host))
            continue;
        else if (link->is_heard)
            ADD_FACT(on, CLIENTS_DEAF, .text = link->host);
        else if (link->age <= CURRENT_MS && link->packets_lost >= LOST_LEAST && 100 * loss >= LOST_PERCENT)
            ADD_FACT(on, CLIENTS_LOSSY, .value = fmin(1, loss), .text = link->host,
                     .degree = -(own->jitter > 0));
        else if (link->age <= CURRENT_MS && link->packets_slow >= SLOW_LEAST &&
                 link->packets_slow > link->packets / 2 &&
                 link->round_trip_us / 1e6 > experience_limit(&on->member->experience, EXPERIENCE_STATUS))
            ADD_FACT(on, CLIENTS_SLOW, .value = link->round_trip_us / 1e6, .text = link->host);
        else if (link->is_stuck)
            ADD_FACT(on, CLIENTS_GONE, .text = link->host);
    }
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
    if ((is_secure || has_failed) && on->member->is_up &&
        oldest > (double)(on->model->now - on->model->watched_since) / 1e9)
        ADD_FACT(on, AWAIT_HANDSHAKES, .value = PATIENCE_SOME);
}

/* Reports network latency that is high enough to make calls slow. It needs its own fact, because the latency
 * thresholds allow for distance. */
static void gather_distance(const struct gathering *on)
{
    const struct distance *distance = &on->member->experience.distance;
    double sum = distance->path + distance->inside;
    if (distance->jitter > 0 && (on->member->is_up || (HAS(on, RUNS) && on->member->status.answered != 0)))
        ADD_FACT(on, PATH_UNSTEADY);
    if (!on->member->is_up || sum < EXPERIENCE_SLOW ||
        distance_is_intended(on->model, on->member, distance->inside))
        return;
    ADD_FACT(on, FAR, .value = sum,
             .text = TEXT("%s from here, and %s between members", units_seconds(distance->path).text,
                          units_seconds(distance->inside).text));
    /* keep watching: at first, a stall looks like distance */
    ADD_FACT(on, AWAIT_SAMPLES, .value = PATIENCE_LOAD);
}

void gather_replication(const struct gathering *on)
{
    const struct model *model = on->model;
    const struct model_member *member = on->member;
    int degree = member->is_learner ? -1 : 0;
    gather_client_links(on);
    gather_distance(on);
    if (link_withholds_entries(model, member)) ADD_FACT(on, ENTRIES_WITHHELD, .value = member->lag);
    if (member->lag > LAG_HIGH) ADD_FACT(on, BEHIND, .value = member->lag, .degree = degree);
    if (RATE(on, heartbeat_failures) > 0)
        ADD_FACT(on, LATE_HEARTBEATS, .value = RATE(on, heartbeat_failures) * gather_span(on));

    if (!member->listed) return;
    if (on->report != NULL && on->report->is_fenced) ADD_FACT(on, FENCED);
    gather_handshakes(on);
    EACH_MEMBER (each, on) gather_snapshots(on, each);
    /* A new member serves clients, and publishes its name and client URL, only after it has caught up. */
    bool is_starting =
        on->report != NULL && !on->report->is_serving && model_uptime(model, member) < STARTUP_SECONDS;
    if (model->leader != 0 && (!member->is_unseen || on->report != NULL) &&
        (HAS(on, GETS_SNAPSHOT) || (HAS(on, RUNS) && (member->client_url[0] == 0 || is_starting))))
        ADD_FACT(on, CATCHING_UP, .degree = HAS(on, SNAPSHOTS_FAIL) ? 0 : degree);
    if (links_need_watching(model, member))
        ADD_FACT(on->cluster, AWAIT_LINKS,
                 .value = fmin(LINKS_WATCH_SECONDS + round((double)model->detour / 1e9), PATIENCE_MOST));

    /* Keep watching an isolated etcd: only its next vote requests show which of its links still work. */
    if (model_member_is_original(member) && member->is_isolated && gather_span(on) < LINKS_WATCH_SECONDS)
        ADD_FACT(on, AWAIT_ANSWER, .value = LINKS_WATCH_SECONDS + 1);

    double nearest = NAN;
    EACH_MEMBER (each, on) {
        struct link link = link_of(model, member, each->member);
        nearest = fmin(nearest, link.round_trip);
        if (each != on && each->member->is_up && each->member->listed &&
            model_uptime(model, member) < CONNECT_SECONDS + 1 && link.state != LINK_WHOLE)
            ADD_FACT(on, AWAIT_PEERS, .value = PATIENCE_MOST);
    }

    /* Report an election timeout below three round trips, since a candidate starts over before the votes
     * arrive. If the timeout suits some majority, it is not at fault: a member that is farther away merely
     * has a slow link. */
    const char *timeout = gather_setting(on, "election-timeout");
    double tolerated = timeout == NULL ? INFINITY : strtod(timeout, NULL) / 1e3 / 3;
    if (nearest > tolerated && !(model->spacing <= tolerated) &&
        (model->leader == 0 || gather_has_symptoms(on)))
        ADD_FACT(on, TIMER_SHORT, .value = nearest, .text = timeout);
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
    return !was_reached || call->sign == SIGN_PEER_REFUSES || call->sign == SIGN_PEER_HANGS_UP ||
           call->sign == SIGN_PEER_STATUS;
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
    if ((!answers(a) || !answers(b)) && (answers(a) ? there : back)->link.host_is_silent != MODEL_YES)
        return F_NONE;
    if (there->link.state == LINK_LOSSY || back->link.state == LINK_LOSSY) return F_LINK_LOSSY;
    if (!link_carries(there->link.state) && !link_carries(back->link.state)) return F_LINK_CUT;
    if (listens_elsewhere(there) || listens_elsewhere(back)) return F_LINK_ONE_WAY;
    return a->report != NULL || b->report != NULL || a->member->is_isolated || b->member->is_isolated
               ? F_LINK_CUT
               : F_LINK_ONE_WAY;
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
    EACH_MEMBER (each, on)
        if (edge_of(mesh, on, each)->fault >= first && edge_of(mesh, on, each)->fault <= last)
            found |= facts_bit(each->subject);
    return found & among;
}

/* Returns the member that the error alone shows to be at fault, or NULL if it could be either. */
static const struct gathering *culprit_of(const struct complaint *said, const struct complaint *answer)
{
    if (said->sign == SIGN_PEER_FILE_MISSING || said->link.proxy[0] != 0) return said->by;
    /* A foreign member at a peer's address refuses its callers, but is not refused by them. */
    if (said->sign == SIGN_PEER_FOREIGN && answer->sign == SIGN_NONE) return said->about;
    return said->sign == SIGN_PEER_NAME_MISSING || said->sign == SIGN_PEER_EXPIRED ||
                   said->sign == SIGN_PEER_USAGE || listens_elsewhere(said)
               ? said->about
               : NULL;
}

/* Scores how likely this member is to be the cause of the link faults, mainly by how many of its links have
 * one. On a tie, a member whose clients suffer scores higher, and then a follower. */
static int suspicion(const struct mesh *mesh, const struct gathering *on, uint64_t among)
{
    int links = 0;
    EACH_MEMBER (each, on) {
        const struct edge *there = edge_of(mesh, on, each), *back = edge_of(mesh, each, on);
        if (there->fault == F_NONE || (among & facts_bit(each->subject)) == 0) continue;
        links += 1 + 2 * (culprit_of(&there->said, &back->said) == on ||
                          culprit_of(&back->said, &there->said) == on);
    }
    bool suffers = on->member->experience.is_bad || on->member->experience.reads_failed > 0 ||
                   on->member->late_pages != 0 || !on->member->is_up || HAS(on, ENTRIES_WITHHELD);
    return 4 * links + 2 * suffers + !HAS(on, LEADER);
}

static const char *describe(const struct gathering *on, const struct complaint *said)
{
    const struct link *link = &said->link;
    const char *what =
        link->error[0] != 0                 ? link->error
        : link->state <= LINK_WHOLE         ? NULL
        : link->host_is_silent == MODEL_YES ? "packets get no answer"
        : link->state == LINK_CUT           ? "nothing arrives from there"
        : isnan(link->loss) && link->state == LINK_SLOW
            ? TEXT("round trip %s", units_seconds(said->by->member->experience.distance.excess).text)
        : isnan(link->loss) ? "messages are lost"
                            : TEXT("%s of packets lost, round trip %s%s", units_percent(link->loss).text,
                                   units_seconds(link->round_trip).text,
                                   link->breaks > 0 ? ", connections have broken lately" : "");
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
 * matters only at the first start and is often dropped later, so its default does not mean a move. */
static const char *new_peer_urls(const struct gathering *on)
{
    const struct fact *flag = FACT_OF(on, HOST_PEER_FLAG), *listeners = FACT_OF(on, HOST_PEER_LISTENERS);
    if (on->report == NULL && (flag == NULL || listeners == NULL)) return NULL;
    const char *told = on->report != NULL ? on->report->advertise_peer_urls : flag->text;
    const char *listens = on->report != NULL ? on->report->listen_peer_urls : listeners->text;
    return told[0] != 0 && strcmp(told, "http://localhost:2380") != 0 &&
                   strcasestr(told, on->member->peer_url) == NULL &&
                   listening_at(listens, on->member->peer_url) != MODEL_YES
               ? told
               : NULL;
}

/* Adds the facts that blame a member for a fault on its links to the members in `links`. */
static void add_link_fault(const struct mesh *mesh, const struct gathering *on, enum fact_kind fault,
                           uint64_t links)
{
    const struct complaint *best = NULL, *other = NULL;
    bool is_dialed = true, has_report = on->report != NULL;

    EACH_MEMBER (each, on) {
        if ((links & facts_bit(each->subject)) == 0) continue;
        const struct complaint *both[] = {&edge_of(mesh, each, on)->said, &edge_of(mesh, on, each)->said};
        for (size_t k = 0; k < 2; k++) {
            if (best != NULL && weight_of(both[k]) <= weight_of(best)) continue;
            best = both[k];
            other = both[!k];
        }
        is_dialed &= both[0]->link.state < LINK_ONE_WAY;
        has_report |= each->report != NULL;
        if (both[1]->link.proxy[0] != 0) ADD_FACT(on, PROXIED, .text = both[1]->link.proxy);
        if (both[0]->about == on && listens_elsewhere(both[0]))
            ADD_FACT(on, PEERS_ELSEWHERE, .text = on->report->listen_peer_urls);
    }
    if (best == NULL) return;

    ADD_FACT_OF_KIND(on, fault, .others = links, .sign = best->sign, .text = describe(on, best));
    ADD_FACT(on, LINK_BACK, .text = describe(on, other));
    if (is_dialed) ADD_FACT(on, DIALS_NOBODY);
    if (!has_report) ADD_FACT(on, LINKS_UNTOLD);
    uint64_t stalled = 0;
    EACH_MEMBER (each, on)
        if (link_may_be_stalled(on->model, each->member))
            stalled |= facts_bit(each->subject) & (links | facts_bit(on->subject));
    if (!has_report && stalled != 0) ADD_FACT(on, MAY_BE_STALLED, .others = stalled);
    if (!is_dialed && new_peer_urls(on) != NULL) ADD_FACT(on, MOVED, .text = new_peer_urls(on));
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
    EACH_MEMBER (each, on)
        if ((*left & facts_bit(each->subject)) != 0)
            is_everywhere &=
                (faulty_links(mesh, each, first, last, *left) | facts_bit(each->subject)) == *left;

    for (uint64_t all = *left;;) {
        const struct gathering *worst = NULL;
        uint64_t among = is_everywhere ? all : *left;
        EACH_MEMBER (each, on)
            if ((*left & facts_bit(each->subject)) != 0 &&
                faulty_links(mesh, each, first, last, among) != 0 &&
                (worst == NULL || suspicion(mesh, each, among) > suspicion(mesh, worst, among)))
                worst = each;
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
            if (worst != LINK_WHOLE) *(worst == LINK_UNKNOWN ? &unknown : &unsound) |= facts_bit(b->subject);
        }

        gather_reconnection(&mesh, a);
        if (unsound != 0) ADD_FACT(a, LINKS_UNSOUND, .others = unsound);
        if (unknown != 0) ADD_FACT(a, LINKS_UNKNOWN, .others = unknown);
    }

    blame(&mesh, on, F_PEERS_FOREIGN, F_PEERS_NAME, &left);
    blame(&mesh, on, F_LINK_CUT, F_LINK_LOSSY, &left);
    blame(&mesh, on, F_LINK_SLOW, F_LINK_SLOW, &left);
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
    const char *list = NULL;
    gather_mesh(on);
    gather_elections(on);
    EACH_MEMBER (each, on)
        if (each->member->listed && MEMBERS_WITH(on, MOVED) != 0)
            list =
                gather_join(on, list, ",",
                            TEXT("%s=%s", LABEL(each->member),
                                 new_peer_urls(each) != NULL ? new_peer_urls(each) : each->member->peer_url));
    if (list != NULL) ADD_FACT(on, NEW_PEER_URLS, .text = list);
}
