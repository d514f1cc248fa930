/* Gathers facts on whether a member answers, and if not, what its address, its peers and this host show. */
#include "base/cstring.h"
#include "tools/triage/collect/failure.h"
#include "tools/triage/collect/listening.h"
#include "tools/triage/facts/gather_internal.h"

/* What the peers report about their links to one member. */
struct peer_view {
    bool is_reached, is_lost;
    uint64_t receivers; /* the peers that have just received messages from it */
    enum model_answer host_is_silent;
    const char *error;
};

static struct peer_view peer_view_of(const struct gathering *on)
{
    struct peer_view said = {.error = ""};
    EACH_MEMBER (each, on) {
        if (!model_member_is_informant(each->member)) continue;
        struct link link = link_of(on->model, each->member, on->member);
        said.is_reached |= link_carries(link.state);
        said.is_lost |= link.state == LINK_CUT;
        if (link_has_traffic(on->member, each->member)) said.receivers |= facts_bit(each->subject);
        if (said.error[0] == 0) said.error = link.error;
        if (said.host_is_silent != MODEL_YES && link.host_is_silent != MODEL_NOT_KNOWN)
            said.host_is_silent = link.host_is_silent;
    }
    return said;
}

/* Whether the peers prove that the member runs. With the original etcd, a stopped process's connections look open
 * for a while, so only actual messages outweigh our timeout. */
static bool is_heard_by_peers(const struct gathering *on, const struct peer_view *said)
{
    const struct model_member *member = on->member;
    if (!said->is_reached) return false;
    if (member->last_report != NULL) return model_member_reports(member) && !on->report->is_stopping;

    bool only_we_get_nothing = said->receivers != 0 && !member->metrics.good;
    return member->is_connected && (member->trouble != MODEL_HANGS || only_we_get_nothing);
}

/* Whether the member is behind a load balancer: several members advertise one URL, where any of them may answer. */
static bool is_behind_balancer(const struct gathering *on)
{
    bool is_shared = false, leads_to_one = false;
    EACH_MEMBER (each, on) {
        const struct model_member *other = each->member;
        if (other->client_url[0] == 0 || strcmp(other->client_url, on->member->client_url) != 0) continue;
        is_shared |= each != on;
        leads_to_one |= other->advertised.good && model_member_by_id(on->model, other->advertised_id) != NULL;
    }
    return is_shared && leads_to_one;
}

static const char *failure_text(const struct model_fetch *fetch)
{
    return fetch->why[0] == 0 ? "no answer in time" : fetch->why;
}

/* Classifies a failed Status. If the port has never answered one, its HTTP pages may show what kind of port it is. */
static enum sign status_failure_sign(const struct model_member *member)
{
    /* the member has refused our login because it is unfit */
    if (member->status.sign == SIGN_UNFIT) return SIGN_UNFIT;
    if (member->trouble != MODEL_OTHER_TROUBLE || member->status.answered != 0 || member->advertised.good)
        return member->status.sign;
    if (member->metrics.good)
        return sign_of(AT_ENDPOINT_TLS, member->status.why) == SIGN_LACKS_TLS ? SIGN_MIXED_SCHEMES
                                                                              : SIGN_ONLY_METRICS;
    return member->metrics.sign == SIGN_OTHER_PAGES ? SIGN_ONLY_PAGES : member->status.sign;
}

static void gather_error(const struct gathering *on, enum sign sign, const char *words)
{
    ADD_FACT(on, ERROR, .text = words);
    if (sign_entry(sign)->meaning[0] != 0) ADD_FACT(on, KNOWN_ERROR, .text = words, .sign = sign);
}

static void gather_listeners(const struct gathering *on, const char *url, enum model_trouble trouble)
{
    const char *listeners = on->report == NULL ? "" : on->report->listen_client_urls;
    enum model_answer listens = listening_at(listeners, url);
    if (listens == MODEL_YES) ADD_FACT(on, LISTENS_THERE, .text = listeners);
    if (listens == MODEL_NO && trouble == MODEL_REFUSED) ADD_FACT(on, LISTENS_NOT, .text = listeners);
}

/* Reports an advertised client URL that does not lead to the member. gather_out_of_reach may later overrule this,
 * if this program is outside the members' network. */
static void gather_advertised(const struct gathering *on, const struct model_fetch *fetch)
{
    const struct model_member *member = on->member;
    ADD_FACT(on, URL_ASTRAY, .text = member->client_url, .degree = -member->is_learner);
    if (member->advertised.good) {
        ADD_FACT(on, URL_OF_OTHER, .text = TEXT("%" PRIx64, member->advertised_id));
    } else {
        ADD_FACT(on, URL_ERROR, .text = fetch->why);
        gather_listeners(on, member->client_url, fetch->trouble);
    }
    /* A member publishes its --advertise-client-urls before it serves. So a different URL in the member list was
     * published by another process. */
    const char *flag = on->report != NULL && on->report->is_serving ? on->report->advertise_client_urls : "";
    if (flag[0] != 0 && strcasestr(flag, member->client_url) == NULL) ADD_FACT(on, URL_OF_COPY, .text = flag);
}

/* Reports a TLS failure. An alert says little, so the reason is taken from the member's log. */
static void gather_tls(const struct gathering *on, const struct model_fetch *fetch)
{
    const Cetcdpb__Condition *reason = gather_logged(on, SIGN_REJECTS_CLIENT, 5);
    ADD_FACT_OF_KIND(on, fetch->trouble == MODEL_EXPIRED ? F_TLS_EXPIRED : F_TLS_FAILS, .text = fetch->why,
                     .sign = fetch->sign);
    if (on->member->is_up) ADD_FACT(on, OLD_CLIENTS_ONLY);
    if (reason != NULL && sign_of(AT_PEER, fetch->why) == SIGN_PEER_ALERT)
        ADD_FACT(on, TLS_REASON, .text = reason->detail);
}

/* Reports a request that keeps failing. One failure may be an election, and a missing permission is no fault. */
static void gather_refusal(const struct gathering *on, const char *what, const struct model_fetch *fetch)
{
    if (!fetch->good && fetch->failures >= 2 && fetch->trouble == MODEL_OTHER_TROUBLE)
        ADD_FACT(on, PROBE_REFUSED, .text = TEXT("%s: %s", what, fetch->why));
}

/* Reports a failure of our own proxy. It is only a note if the member is seen to run all the same. */
static void gather_proxy_failure(const struct gathering *on, const struct model_fetch *fetch)
{
    bool is_seen = HAS(on, ANSWERS) || HAS(on, RUNS);
    ADD_FACT(on, PROXY_FAILS, .text = fetch->why, .degree = is_seen ? -1 : 0);
}

/* Checks whether new clients can connect, using the metrics connection, which is reopened periodically. */
static void gather_new_connections(const struct gathering *on)
{
    const struct model_member *member = on->member;
    const struct model_fetch *page = &member->metrics;
    enum model_trouble trouble = page->asked && !page->good ? page->trouble : MODEL_ANSWERS;
    int late = __builtin_popcount(member->late_pages);
    bool has_stood_still = gather_stalls(on, 15, 0.5).count > 0;
    bool is_forwarded = on->local == NULL && (is_behind_balancer(on) ||
                                              !model_same_endpoint(member->endpoint, member->client_url));
    bool keeps_failing_to_connect =
        page->failures >= 2 && (trouble == MODEL_REFUSED || trouble == MODEL_UNREACHABLE);
    bool reads_are_quick =
        member->experience.read_worst < experience_limit(&member->experience, EXPERIENCE_READ);
    bool is_responsive = reads_are_quick && !has_stood_still;
    bool connects_late = late >= 2 && (page->good || trouble == MODEL_UNREACHABLE);
    if (late == 1) ADD_FACT(on, AWAIT_SAMPLES, .value = PATIENCE_MOST);

    if (trouble == MODEL_PROXY) {
        gather_proxy_failure(on, page);
    } else if (is_forwarded && member->good_pages != 0 && member->rejected_pages != 0) {
        ADD_FACT(on, BACKEND_FAILS, .text = member->rejection);
    } else if (trouble == MODEL_TLS || trouble == MODEL_EXPIRED) {
        gather_tls(on, page);
    } else if (trouble != MODEL_ANSWERS && page->sign == SIGN_OWN_LIMIT) {
        ADD_FACT(on, OWN_LIMIT, .text = page->why);
    } else if (keeps_failing_to_connect) {
        ADD_FACT(on, NO_NEW_CLIENTS, .text = page->why);
    } else if (connects_late && is_responsive) {
        ADD_FACT(on, NO_NEW_CLIENTS, .text = TEXT("%d of the last ones took a second or more", late));
    } else if (trouble != MODEL_ANSWERS &&
               trouble != MODEL_REFUSED) { /* a refusal may mean that the member exited after its Status */
        ADD_FACT(on, METRICS_UNREAD, .text = page->why, .sign = page->sign,
                 .degree = trouble == MODEL_HANGS && (page->answered == 0 || page->failures > 1));
        gather_error(on, page->sign, page->why);
        if (trouble == MODEL_HANGS) ADD_FACT(on, METRICS_HANG);
        if (trouble == MODEL_HANGS && page->failures > 1) ADD_FACT(on, NOT_SERVING);
    }
}

static void gather_answering(const struct gathering *on)
{
    const struct model_member *member = on->member;
    ADD_FACT(on, ANSWERS);
    if (member->is_isolated) ADD_FACT(on, ISOLATED);
    gather_new_connections(on);
    if (!member->is_learner && !model_member_is_original(member))
        gather_refusal(on, "to give its report", &member->conditions);
    if (!member->is_learner) gather_refusal(on, "reads", &member->read);

    bool url_leads_to_it = member->advertised.good && member->advertised_id == member->id;
    bool is_url_astray = member->advertised.asked && !url_leads_to_it;
    if (model_proxy_fails(&member->advertised))
        gather_proxy_failure(on, &member->advertised);
    else if (member->listed && is_url_astray && !is_behind_balancer(on))
        gather_advertised(on, &member->advertised);
    /* Wait for two scrapes, which rates need. Behind a load balancer, a scrape may reach any member. */
    if (!member->metrics.asked || (member->metrics.good && member->scrape_count < 2))
        ADD_FACT(on, AWAIT_SAMPLES, .value = PATIENCE_MOST);
}

/* Reports a member that does not answer, while no other member can say why. */
static void add_no_answer(const struct gathering *on, const char *words, double age)
{
    ADD_FACT(on, NO_ANSWER, .age = age,
             .text = HAS(on, HANGS) ? TEXT("%s, though connections are accepted", words) : words);
}

static void gather_listed(const struct gathering *on, const struct peer_view *said, const char *words)
{
    const struct model_member *member = on->member;
    enum model_trouble trouble = member->trouble;
    bool runs = HAS(on, RUNS), is_hidden = !member->from_user && is_behind_balancer(on);
    bool is_replaced = member->advertised.good && member->advertised_id != member->id;
    bool has_no_way = trouble == MODEL_UNREACHABLE || trouble == MODEL_PROXY;
    bool is_refused =
        trouble == MODEL_REFUSED || (has_no_way && sign_of(AT_PEER, said->error) == SIGN_PEER_REFUSES);
    bool is_url_astray = is_replaced || (!member->from_user && trouble != MODEL_HANGS);
    bool is_port_closed_to_us = trouble != MODEL_OTHER_TROUBLE && !member->metrics.good;
    bool is_down = is_hidden ? on->model->leader != 0 && !member->has_metrics : is_refused || is_replaced;
    double age = member->down_since == 0 ? 0 : (double)(on->model->wall - member->down_since) / 1e9;
    if (age == 0 && member->last_report != NULL && !runs) age = on->report_age;

    if (is_hidden && (member->is_connected || runs)) {
        ADD_FACT(on, RUNS);
    } else if (runs && is_url_astray) {
        gather_advertised(on, &member->status);
    } else if (runs && is_port_closed_to_us) {
        ADD_FACT(on, NOT_FOR_US, .text = words);
        gather_listeners(on, member->endpoint, trouble);
    } else if (is_down) {
        ADD_FACT(on, DOWN, .text = words, .age = age);
    } else if (model_has_informant(on->model)) {
        ADD_FACT(on, SILENT, .text = words, .age = age);
    } else {
        add_no_answer(on, words, age);
    }

    /* Keep watching: peers take a moment to notice an exit, and a hung disk takes a moment to detect. */
    bool disk_may_hang = member->metrics.good && !member->disk_hangs;
    bool may_have_just_exited = member->is_connected && (member->down_since != 0 || trouble == MODEL_REFUSED);
    if (trouble == MODEL_HANGS ? disk_may_hang : may_have_just_exited)
        ADD_FACT(on, AWAIT_PEERS,
                 .value = trouble == MODEL_HANGS || member->down_since != 0 ? PATIENCE_MOST : PATIENCE_SOME);
}

static void gather_peer_view(const struct gathering *on, const struct peer_view *said)
{
    const struct model_member *member = on->member;
    /* A member that has served us, although its own endpoint has never answered, was reached through a load
     * balancer. */
    bool has_served_lately =
        member->own.served != 0 && on->model->now - member->own.served < MODEL_WINDOW * on->model->interval;
    bool serves = has_served_lately && member->status.answered == 0 && !said->is_lost;
    if (serves || is_heard_by_peers(on, said)) ADD_FACT(on, RUNS);
    if (HAS(on, RUNS) && member->trouble == MODEL_HANGS && said->receivers != 0)
        ADD_FACT(on, SENDS, .others = said->receivers);
    if (serves || (member->is_connected && member->trouble != MODEL_HANGS)) ADD_FACT(on, CONNECTED);
    if (said->is_lost && !said->is_reached) ADD_FACT(on, DEAD, .text = said->error);
    if (said->host_is_silent == MODEL_YES) ADD_FACT(on, HOST_SILENT);

    bool is_mute = member->trouble == MODEL_HANGS && !member->metrics.good && !HAS(on, RUNS);
    bool is_report_late =
        member->last_report != NULL &&
        on->model->now - member->reported > MODEL_REPORT_LATE * INT64_C(1000000) + on->model->own_delay;
    if (is_mute && is_report_late && said->host_is_silent == MODEL_NO)
        ADD_FACT(on, FROZEN, .value = on->report_age);
}

static void gather_silence(const struct gathering *on)
{
    const struct model_member *member = on->member;
    const struct peer_view said = peer_view_of(on);
    const char *words = failure_text(&member->status);
    enum model_trouble trouble = member->trouble;
    gather_peer_view(on, &said);
    if (trouble == MODEL_REFUSED) ADD_FACT(on, REFUSES);
    /* A working proxy fails at a dead member, too. So if the peers have lost the member, the proxy is not blamed. */
    bool is_lost_behind_proxy = trouble == MODEL_PROXY && HAS(on, DEAD);
    bool is_host_silent = trouble == MODEL_HANGS && said.host_is_silent == MODEL_YES;
    if (trouble == MODEL_UNREACHABLE || is_lost_behind_proxy || is_host_silent)
        ADD_FACT(on, UNREACHABLE);
    else if (trouble == MODEL_HANGS)
        ADD_FACT(on, HANGS);
    if (member->metrics.good) ADD_FACT(on, SERVES_METRICS);
    if (member->status.asked) gather_error(on, status_failure_sign(member), words);

    if (model_member_waits(member)) {
        ADD_FACT(on, WAITING);
        ADD_FACT(on, AWAIT_PEERS, .value = PATIENCE_SOME);
    } else if (member->listed && member->endpoint[0] == 0) {
        ADD_FACT(on, UNSTARTED, .text = said.error, .degree = member->is_learner ? -1 : 0);
    } else if (!member->status.asked) {
        ADD_FACT(on, AWAIT_ANSWER, .value = PATIENCE_MOST);
    } else if (trouble == MODEL_TLS || trouble == MODEL_EXPIRED) {
        gather_tls(on, &member->status);
    } else if (trouble == MODEL_PROXY && !is_lost_behind_proxy) {
        gather_proxy_failure(on, model_proxy_fails(&member->status) ? &member->status : &member->metrics);
        if (member->is_connected) ADD_FACT(on, AWAIT_PEERS, .value = PATIENCE_SOME);
    } else if (trouble == MODEL_LOGIN_SLOW) {
        ADD_FACT(on, LOGIN_SLOW);
    } else if (failure_is_refusal(trouble)) {
        return; /* gather_logins handles login failures */
    } else if (member->status.sign == SIGN_OWN_LIMIT) {
        ADD_FACT(on, OWN_LIMIT, .text = words);
    } else if (member->listed) {
        gather_listed(on, &said, words);
    } else if (!model_has_informant(on->model)) {
        add_no_answer(on, words, 0);
    }
    if (member->listed && member->client_url[0] == 0 && member->name[0] != 0) ADD_FACT(on, FOUNDER);
}

static void add_postmortem_facts(const struct gathering *on, const char *local)
{
    facts_read(on->facts, bytes_from_string(local), on->subject);
}

void gather_reachability(const struct gathering *on)
{
    const struct model_member *member = on->member;
    double known = 1;
    for (size_t i = 0; on->now != NULL && i < on->now->peer_count; i++) known += on->now->peers[i].id != 0;
    if (member->is_up ? member->leader == 0 : on->now != NULL && on->now->has_leader == 0)
        ADD_FACT(on, KNOWS_NO_LEADER, .value = known);
    if (on->now != NULL && on->now->has_leader > 0) ADD_FACT(on, KNOWS_LEADER);
    if (member->is_up) {
        gather_answering(on);
        return;
    }
    if (member->is_unseen) {
        ADD_FACT(on, RUNS);
        if (member->is_connected || peer_view_of(on).is_reached) ADD_FACT(on, CONNECTED);
        return;
    }
    gather_silence(on);
    /* Skip the postmortem of a removed member: a postmortem ignores the member list, and would advise
     * starting the member. */
    if (member->listed || !model_has_informant(on->model)) add_postmortem_facts(on, member->local);
}

/* ---- Logins, stray endpoints, and this program's position in the network ---- */

static void gather_login(const struct gathering *on, const struct model_fetch *fetch, const char *where,
                         int degree)
{
    if (!fetch->asked || fetch->good) return;
    const char *text = TEXT("%s: %s", where, fetch->why);
    if (fetch->trouble == MODEL_LOGIN_REFUSED && fetch->sign == SIGN_BAD_TOKEN) {
        ADD_FACT(on, TOKEN_REFUSED, .text = text, .degree = degree);
        return;
    }

    bool is_wrong = fetch->trouble == MODEL_LOGIN_REFUSED;
    bool is_status_forbidden = fetch->trouble == MODEL_FORBIDDEN && degree > 0;
    if (is_wrong) ADD_FACT(on, LOGIN_WRONG);
    if (is_status_forbidden) ADD_FACT(on, LOGIN_FORBIDDEN);
    if (fetch->trouble == MODEL_LOGIN || is_wrong || is_status_forbidden)
        ADD_FACT(on, LOGIN_NEEDED, .text = text, .degree = degree);
}

/* Reports login failures. It also checks the key read, since releases before 3.6 answer Status without a login. */
static void gather_logins(const struct gathering *on)
{
    const struct model *model = on->model;
    uint64_t slow = MEMBERS_WITH(on, LOGIN_SLOW), leaderless = MEMBERS_WITH(on, KNOWS_NO_LEADER);
    if (model->members_up > 0) gather_login(on, &model->key_read, "reading keys", 0);
    if (!model->key_read.good && model->key_read.trouble == MODEL_FORBIDDEN) ADD_FACT(on, LACKS_ROOT);
    EACH_MEMBER (each, on) {
        const struct model_member *member = each->member;
        if (!member->clients.good && member->clients.trouble == MODEL_FORBIDDEN) ADD_FACT(on, LACKS_ROOT);
        if (!member->is_foreign)
            gather_login(on, member->is_up ? &member->read : &member->status, LABEL(member), !member->is_up);
    }
    if (model->members_up == 0 && leaderless != 0 && (slow & ~leaderless) == 0)
        ADD_FACT(on, LOGIN_BLOCKED, .others = UINT64_MAX);
}

/* Returns the client URLs of the members that were removed lately, separated by commas. */
static const char *removed_client_urls(const struct gathering *on)
{
    const char *urls = NULL;
    EACH_MEMBER (each, on)
        EACH_LISTED (condition, each->recent, conditions)
            if (condition->kind == CETCDPB__CONDITION__KIND__PEER_REMOVED)
                urls = gather_join(on, urls, ",", condition->detail);
    return urls == NULL ? "" : urls;
}

/* Whether a removed member has called from this endpoint's host. Its peers refuse such a call, and log its address. */
static bool is_host_of_removed_caller(const struct gathering *on)
{
    EACH_MEMBER (each, on) {
        const Cetcdpb__Condition *refusal = gather_logged(each, SIGN_REFUSES_PEER, INFINITY);
        if (refusal != NULL && sign_of(AT_PEER, refusal->detail) == SIGN_PEER_REMOVED &&
            listening_same_host(TEXT("%.*s", (int)strcspn(refusal->detail, " ") - 1, refusal->detail),
                                on->member->endpoint))
            return true;
    }
    return false;
}

/* Whether this endpoint's member was removed. The host alone counts only where the URLs cannot tell. */
static bool was_removed(const struct gathering *on)
{
    if (on->member->has_id && on->model->member_list.answered != 0) return true;
    enum model_answer had_url = listening_at(removed_client_urls(on), on->member->endpoint);
    return had_url == MODEL_NOT_KNOWN ? is_host_of_removed_caller(on) : had_url == MODEL_YES;
}

/* Returns a missing member to which an unknown endpoint may belong, or NULL. The user may have given another address
 * than the member advertises, such as localhost. */
static const struct gathering *possible_owner(const struct gathering *on)
{
    EACH_MEMBER (each, on) {
        const struct model_member *member = each->member;
        bool is_missing = member->listed && !member->is_up && !member->is_connected;
        bool has_given_address = member->from_user || HAS(each, MAYBE_ADDRESS);
        if (!on->member->has_id && is_missing && !has_given_address) return each;
    }
    return NULL;
}

/* Reports the user's endpoints that are silent and belong to no known member. */
static void gather_stray_endpoints(const struct gathering *on)
{
    uint64_t strays = 0, voters = MEMBERS_WITH(on, VOTER);
    EACH_MEMBER (each, on) {
        const struct model_member *member = each->member;
        enum model_trouble trouble = member->trouble;
        bool is_mute = trouble == MODEL_REFUSED || trouble == MODEL_UNREACHABLE || trouble == MODEL_HANGS ||
                       trouble == MODEL_OTHER_TROUBLE;
        bool is_explained = HAS(each, WAITING) || HAS(each, OWN_LIMIT);
        bool is_outsider = HAS(on, WITNESSED) && !member->listed;
        if (!is_outsider || !is_mute || is_explained) continue;

        const struct gathering *owner = possible_owner(each);
        if (owner != NULL) {
            ADD_FACT(owner, MAYBE_ADDRESS, .text = member->endpoint);
            if (owner->member->local[0] == 0) add_postmortem_facts(owner, member->local);
            continue;
        }

        strays |= facts_bit(ADD_FACT(each, STRAY, .text = failure_text(&member->status))->subject);
        if (was_removed(each)) ADD_FACT(each, WAS_REMOVED);
        if (!member->has_id && member->metrics.good)
            ADD_FACT(each, AWAIT_ANSWER, .value = PATIENCE_SOME); /* the endpoint may be a metrics port */
        EACH_MEMBER (other, on)
            if (other != each && other->member->peer_url[0] != 0 &&
                model_same_endpoint(other->member->peer_url, member->endpoint))
                ADD_FACT(each, PEER_PORT, .text = other->member->client_url);
    }

    EACH_MEMBER (each, on) {
        bool is_forced = gather_setting(each, "force-new-cluster") != NULL;
        if (is_forced) ADD_FACT(each, FORCED);
        bool is_only_voter = voters == facts_bit(each->subject) && each->member->listed;
        bool has_left_others_behind = is_forced ? strays != 0 : is_only_voter && mask_count(strays) > 1;
        if (has_left_others_behind) ADD_FACT(each, ALONE, .others = strays);
    }
}

/* Whether this program runs outside the network in which the members' advertised URLs work, as behind a
 * tunnel or a load balancer. That is assumed if only the user's own endpoint answers. If that endpoint is an
 * advertised URL, the other hosts must also be unreachable, rather than refuse the connection. On a member's
 * host, the program counts as inside, unless there is no route to that member's own URL, as with a
 * container. */
static bool is_outside(const struct gathering *on)
{
    uint64_t listed = MEMBERS_WITH(on, LISTED),
             direct = listed & MEMBERS_WITH(on, ANSWERS) & ~MEMBERS_WITH(on, URL_ASTRAY);
    EACH_MEMBER (each, on)
        if (each->local != NULL && each->member->advertised.trouble != MODEL_UNREACHABLE) return false;
    if (direct == 0) return true;

    bool only_given_one_answers = mask_count(direct) == 1 && (direct & MEMBERS_WITH(on, GIVEN)) != 0;
    bool some_host_refuses = (listed & MEMBERS_WITH(on, REFUSES)) != 0;
    return only_given_one_answers && mask_count(listed) > 2 && !some_host_refuses;
}

/* Whether there is evidence against the member besides our own failure to reach it: the user gave its
 * endpoint, its flags are wrong, or its other clients are cut off. */
static bool is_at_fault(const struct gathering *on)
{
    bool fails_at_given_endpoint = HAS(on, GIVEN) && !HAS(on, ANSWERS);
    bool has_wrong_flags = HAS(on, LISTENS_NOT) || HAS(on, URL_OF_COPY);
    bool has_lost_clients = HAS(on, CLIENTS_GONE) || HAS(on, CLIENTS_DEAF);
    return fails_at_given_endpoint || has_wrong_flags || has_lost_clients;
}

/* If this program is outside the members' network, adds F_OUT_OF_REACH, so that our failure to reach a member
 * does not count as its fault. The member is then known to run only if its peers hear from it, or it has
 * served us through a load balancer; otherwise it gets F_UNVOUCHED. */
static void gather_out_of_reach(const struct gathering *on)
{
    if (!is_outside(on)) return;
    EACH_MEMBER (each, on) {
        bool seems_down = HAS(each, DOWN) || HAS(each, SILENT);
        bool has_other_evidence = HAS(each, DEAD) || HAS(each, SERVES_METRICS);
        bool is_untold = on->model->leader != 0 && seems_down && !has_other_evidence;
        const struct fact *error =
            is_untold || HAS(each, NOT_FOR_US) ? FACT_OF(each, ERROR) : FACT_OF(each, URL_ERROR);
        if (error == NULL || is_at_fault(each)) continue;
        ADD_FACT(each, OUT_OF_REACH, .text = TEXT("%s: %s", each->member->client_url, error->text));
        ADD_FACT(on, OUTSIDE);
        if (is_untold) ADD_FACT(each, UNVOUCHED);
    }
    /* Keep watching, since each new connection through a load balancer may reach another member. */
    if (HAS(on, OUTSIDE))
        ADD_FACT(on, AWAIT_BACKENDS,
                 .value = MEMBERS_WITH(on, UNVOUCHED) != 0 ? PATIENCE_MOST : PATIENCE_LOAD);
}

static bool reaches_nobody(const struct scrape *scrape)
{
    size_t lost = 0;
    for (size_t i = 0; scrape != NULL && i < scrape->peer_count; i++) {
        if (scrape->peers[i].active > 0) return false;
        lost += scrape->peers[i].active == 0;
    }
    return lost > 0;
}

void gather_access(const struct gathering *on)
{
    const struct model *model = on->model;
    const struct model_fetch *list = &model->member_list;
    uint64_t pageless = 0;
    bool has_page = false;

    if (model->own_delay > 0) ADD_FACT(on, OWN_DELAY, .value = (double)model->own_delay / 1e9);
    gather_logins(on);
    gather_stray_endpoints(on);
    gather_out_of_reach(on);

    bool lacks_list = model->members_up > 0 && list->answered == 0;
    if (lacks_list && !list->asked) ADD_FACT(on, AWAIT_ANSWER, .value = PATIENCE_SOME);
    if (lacks_list && list->asked && list->trouble == MODEL_OTHER_TROUBLE)
        ADD_FACT(on, LIST_REFUSED, .text = list->why, .others = UINT64_MAX);
    else if (model->voters_up > 0)
        gather_refusal(on, "the member list", list);
    if (model->voters_up > 0 && !HAS(on, LIST_REFUSED))
        gather_refusal(on, "serializable reads", &model->key_read);

    EACH_MEMBER (each, on) {
        const struct model_member *member = each->member;
        bool is_cut_off = member->leader == 0 || reaches_nobody(each->now);
        if (member->is_up && member->is_learner && is_cut_off)
            ADD_FACT(on, LONE_LEARNER, .text = member->endpoint);
        has_page |= member->metrics.answered != 0;
        bool page_hangs = member->metrics.failures > 0 && member->metrics.trouble == MODEL_HANGS;
        if (member->status.answered != 0 && page_hangs && !HAS(each, WAITING))
            pageless |= facts_bit(each->subject);
    }

    /* A Status response fits into one packet, and a metrics page does not. If only the pages hang, at all members, our
     * own network probably drops large packets. */
    if (!has_page && mask_count(pageless) > 1) ADD_FACT(on, NO_LARGE_ANSWER, .others = pageless);
}
