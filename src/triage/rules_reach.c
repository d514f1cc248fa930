/* Rules about which members answer us. */
#include "base/duration.h"
#include "triage/error_signs.h"
#include "triage/links.h"
#include "triage/listening.h"
#include "triage/rules.h"
#include "triage/silent.h"
#include "triage/units.h"

#include <inttypes.h>
#include <math.h>
#include <string.h>

#define REPORT_LATE   1500 /* ms; members tell each other every second */
#define LOG_WAIT_LONG 3000 /* ms */
#define STARTING      30   /* seconds */

/* A connection that this program cannot even try says nothing about the member. */
void rule_own_limit(struct triage *triage)
{
    const struct model *model = triage->model;
    struct triage_names names = {.count = 0};
    uint64_t which = 0;
    for (size_t i = 0; i < model->member_count; i++) {
        const struct model_member *member = model->members[i];
        if ((member->is_up && member->metrics.good) ||
            !error_sign_matches(error_sign_words(member), ERROR_SIGN_OWN_LIMIT))
            continue;
        which |= UINT64_C(1) << i;
    }
    if (which == 0) return;
    silent_name_all(triage, which, &names);
    struct model_finding *finding =
        triage_add(triage, MODEL_WARNING, 0, "this program has no file descriptors left to examine %s",
                   names.text);
    silent_show_all(triage, which, finding);
    SAY(finding, brief, "too many open files");
    SAY(finding, cause,
        "the limit of open files on this machine is too low, or used up; the members may be well");
    SAY(finding, advice,
        "raise ulimit -n, and run this again; if that is high already, look at sysctl fs.file-nr");
    SAY(finding, check, "this finding disappears");
    triage->explained |= which;
}

/* A status fits into one packet, and a page of metrics does not. That all members fail alike points to this side. */
void rule_large_answers_lost(struct triage *triage)
{
    const struct model *model = triage->model;
    uint64_t which = 0;
    for (size_t i = 0; i < model->member_count; i++) {
        const struct model_member *member = model->members[i];
        if (member->metrics.answered != 0) return;
        if (member->status.answered != 0 && member->metrics.failures > 0 &&
            member->metrics.trouble == MODEL_HANGS && !model_member_waits(member))
            which |= UINT64_C(1) << i;
    }
    if (__builtin_popcountll(which) < 2) return;
    struct model_finding *finding =
        triage_add(triage, MODEL_WARNING, 0, "small answers of the members arrive here, but no large ones");
    for (size_t i = 0; i < model->member_count; i++)
        if ((which >> i & 1) != 0)
            triage_show(finding, "%s has told its status, but /metrics never comes",
                        model->members[i]->endpoint);
    SAY(finding, brief, "large packets lost");
    triage_say_error(finding, "",
                     "the way from them to this machine drops large packets (MTU), as a VPN or an overlay "
                     "may; all members are out of file descriptors");
    SAY(finding, advice,
        "run ping -M do -s 1472 to a member's host. If only a plain ping works, lower the MTU here, or let "
        "ICMP pass. "
        "diagnose on a member's host tells how the cluster is");
    SAY(finding, check, "this finding disappears");
    triage->explained |= which;
}

/* ---- The member on this host ---- */

/* Whether a silent endpoint can be no member's: its member has left the list, or all of the list answer elsewhere. */
static bool is_outsider(const struct model *model, const struct model_member *row)
{
    if (row->listed || model->member_list.answered == 0) return false;
    for (size_t i = 0; i < model->member_count && !row->has_id; i++)
        if (model->members[i]->listed && !model->members[i]->is_up) return false;
    return true;
}

/* The host does not know the member list, and would advise a start. */
static void say_outsider(struct model_finding *finding, const struct model_member *row)
{
    if (row->has_id) SAY(finding, text, "%s was removed from the cluster, and is down", LABEL(row));
    SAY(finding, advice,
        "it is not in the member list, so a start on its old data does not bring it back. Take it out of the "
        "endpoints, or add it again with member add and an empty data directory");
    SAY(finding, check, "every endpoint is a member's client URL");
}

/* Makes a finding of what the host tells about a silent member, if it tells anything. */
static void tell_local(struct triage *triage, size_t index)
{
    const struct model *model = triage->model;
    const struct model_member *member = model->members[index];
    if (member->is_up || member->local[0] == 0) return;
    bool is_grave = model->members_up == 0 || (!member->is_learner && model->verdict.spare <= 0);
    struct model_finding *finding =
        triage_add(triage, is_grave ? MODEL_ALERT : MODEL_WARNING, member->serial, "?");
    finding->id = "local-member";
    SAY(finding, check, "%s answers", LABEL(member));
    for (const char *line = member->local; *line != 0; line += strspn(line, "\n")) {
        size_t size = strcspn(line, "\n"), label = strcspn(line, " \n") + 1;
        int rest = size > label ? (int)(size - label) : 0;
        if (strncmp(line, "text: ", label) == 0) SAY(finding, text, "%.*s", rest, line + label);
        if (strncmp(line, "evidence: ", label) == 0) triage_show(finding, "%.*s", rest, line + label);
        if (strncmp(line, "cause: ", label) == 0) SAY(finding, cause, "%.*s", rest, line + label);
        if (strncmp(line, "advice: ", label) == 0) SAY(finding, advice, "%.*s", rest, line + label);
        if (strncmp(line, "check: ", label) == 0) SAY(finding, check, "%.*s", rest, line + label);
        if (strncmp(line, "brief: ", label) == 0) SAY(finding, brief, "%.*s", rest, line + label);
        if (strncmp(line, "state: ", label) == 0) SAY(finding, state, "%.*s", rest, line + label);
        line += size;
    }
    if (model->member_list.answered == 0 && strstr(member->local, MODEL_LOCAL_WAITS) != NULL)
        triage_show(
            finding,
            "the others were not asked: if they are a majority and reach each other, they still serve");
    if (is_outsider(model, member)) say_outsider(finding, member);
    if (member->endpoint[0] != 0) silent_show(finding, member);
    finding->resource = triage_resource_of(finding->cause);
    if (finding->resource == RESOURCE(UNSPECIFIED)) finding->resource = RESOURCE(PROCESS);
    triage_explain(triage, index);
}

/* If a member tells what it sees, it may know better: then rule_quorum_lost or rule_member_unreachable tells this. */
void rule_local_member(struct triage *triage)
{
    for (size_t i = 0; i < triage->model->member_count && !model_has_witness(triage->model); i++)
        if (!triage_is_explained(triage, i)) tell_local(triage, i);
}

/* ---- Silent members ---- */

/* Whether the others know that a member which does not answer us is running at this moment. With etcd itself, the
 * connections of a stopped process look open for a while. */
static bool runs(const struct model *model, const struct model_member *member)
{
    bool is_reached = false;
    for (size_t i = 0; i < model->member_count; i++)
        is_reached |= model_member_is_witness(model->members[i]) &&
                      link_carries(link_of(model, model->members[i], member).state);
    if (member->last_report == NULL)
        return is_reached && member->is_connected && member->trouble != MODEL_HANGS;
    return is_reached && member->report != NULL && member->report->age < REPORT_LATE &&
           !member->report->is_stopping;
}

/* Members behind a load balancer all advertise its address, where any of them may answer. */
static bool is_balanced(const struct model *model, const struct model_member *member)
{
    bool is_shared = false, leads_to_one = false;
    for (size_t i = 0; i < model->member_count; i++) {
        const struct model_member *other = model->members[i];
        if (member->client_url[0] == 0 || strcmp(other->client_url, member->client_url) != 0) continue;
        is_shared |= other != member;
        leads_to_one |= other->advertised.good && model_member_by_id(model, other->advertised_id) != NULL;
    }
    return is_shared && leads_to_one;
}

/* The members whose own address is not known, because they advertise a load balancer's, as a bit mask. */
static uint64_t hidden_members(const struct model *model)
{
    uint64_t hidden = 0;
    for (size_t i = 0; i < model->member_count; i++) {
        const struct model_member *member = model->members[i];
        if (member->listed && !member->is_up && !member->from_user && is_balanced(model, member))
            hidden |= UINT64_C(1) << i;
    }
    return hidden;
}

/* Why the first witness that knows a reason cannot connect to the member; "": none does. */
static const char *peer_error(const struct model *model, const struct model_member *member)
{
    for (size_t i = 0; i < model->member_count; i++) {
        const char *error = link_of(model, model->members[i], member).error;
        if (model_member_is_witness(model->members[i]) && error[0] != 0) return error;
    }
    return "";
}

/* The members that are down by the word of the others, while their client URLs tell nothing: another member answers
 * there, or this machine does not get there. */
static uint64_t masked_members(const struct model *model)
{
    uint64_t masked = hidden_members(model);
    for (size_t i = 0; i < model->member_count; i++) {
        const struct model_member *member = model->members[i];
        if (!member->listed || member->is_up || runs(model, member)) continue;
        if ((member->advertised.good && member->advertised_id != member->id) ||
            (member->trouble == MODEL_UNREACHABLE &&
             strstr(peer_error(model, member), "connection refused") != NULL))
            masked |= UINT64_C(1) << i;
    }
    return masked;
}

/* The voters that do not answer. */
static uint64_t missing_voters(const struct triage *triage)
{
    uint64_t missing = 0;
    const struct model *model = triage->model;
    for (size_t i = 0; i < model->member_count; i++) {
        const struct model_member *member = model->members[i];
        bool counts = member->listed || (model->member_list.answered == 0 && !member->is_foreign);
        if (counts && !member->is_learner && !member->is_up) missing |= UINT64_C(1) << i;
    }
    return missing;
}

bool triage_lacks_members(const struct model *model)
{
    const struct model_fetch *list = &model->member_list;
    return model->members_up > 0 && list->answered == 0 && list->asked &&
           list->trouble == MODEL_OTHER_TROUBLE;
}

/* Whether the member's metrics name peers, and it is connected to none of them. */
static bool reaches_nobody(const struct model_member *member)
{
    const struct scrape *scrape = model_scrape(member, 0);
    size_t lost = 0;
    for (size_t i = 0; member->has_metrics && i < scrape->peer_count; i++) {
        if (scrape->peers[i].active > 0) return false;
        lost += scrape->peers[i].active == 0;
    }
    return lost > 0;
}

/* Without the member list, nobody can say that an endpoint is no member's. */
void rule_members_unknown(struct triage *triage)
{
    const struct model *model = triage->model;
    if (!triage_lacks_members(model)) return;
    struct model_finding *finding =
        triage_add(triage, MODEL_WARNING, 0,
                   "the endpoint does not tell who the members are, so they cannot be examined");
    triage_show(finding, "member list: %.120s", model->member_list.why);
    if (error_sign_matches(model->member_list.why, "learner|gRPC proxy"))
        SAY(finding, cause, "%s", model->member_list.why);
    else
        triage_say_error(finding, model->member_list.why, "a proxy before the member, or the member itself");
    SAY(finding, advice, "give the client URL of a voting member as the endpoint");
    SAY(finding, check, "all members are listed");
    for (size_t i = 0; i < model->member_count; i++) {
        const struct model_member *member = model->members[i];
        if (!member->is_up && silent_is_asked(member)) {
            silent_show(finding, member);
            triage_explain(triage, i);
        }
        if (!member->is_up || !member->is_learner || !(reaches_nobody(member) || member->leader == 0))
            continue;
        finding->severity = MODEL_ALERT;
        SAY(finding, text, "only a learner answers, and it %s: %s",
            reaches_nobody(member) ? "reaches none of the voters" : "knows no leader", member->endpoint);
        SAY(finding, brief, "no voter answers");
        SAY(finding, cause, "most voters are down, or this learner is cut off from them");
        SAY(finding, advice,
            "check etcd on the voters' hosts, and start it; a learner cannot serve clients by itself");
    }
}

/* The voters that do not answer were added, and have never run. They cannot be removed without their votes. */
static void blame_unstarted(const struct model *model, uint64_t missing, struct model_finding *finding)
{
    for (size_t i = 0; i < model->member_count; i++)
        if ((missing >> i & 1) != 0 && (!model->members[i]->listed || model->members[i]->name[0] != 0))
            return;
    SAY(finding, cause, "a member counts for the quorum from the moment of member add, also before it runs");
    SAY(finding, advice,
        "start the new member at %.80s, with the settings that member add printed; member remove needs a "
        "quorum. "
        "Only if nothing can run at that URL: copy a survivor's data directory, and restart it with "
        "--force-new-cluster (operator.md)",
        model->members[__builtin_ctzll(missing)]->peer_url);
}

/* What the other members' connections say about the member's host. */
static enum model_answer host_is_silent(const struct model *model, const struct model_member *member)
{
    enum model_answer answer = MODEL_NOT_KNOWN;
    for (size_t i = 0; i < model->member_count && answer != MODEL_YES; i++) {
        enum model_answer told = link_of(model, model->members[i], member).host_is_silent;
        if (model_member_is_witness(model->members[i]) && told != MODEL_NOT_KNOWN) answer = told;
    }
    return answer;
}

/* The voters beyond a cut look the same from here whether they are off or go on by themselves. */
static void warn_of_other_side(const struct triage *triage, uint64_t unclear, size_t alive,
                               struct model_finding *finding)
{
    const struct model *model = triage->model;
    struct triage_names beyond = {.count = 0};
    for (size_t i = 0; i < model->member_count; i++) {
        const struct model_member *member = model->members[i];
        if ((unclear >> i & 1) != 0 && member->trouble != MODEL_REFUSED &&
            (member->trouble != MODEL_HANGS || host_is_silent(model, member) == MODEL_YES))
            triage_name(&beyond, member);
    }
    if (beyond.count <= model->voters / 2) return;
    SAY(finding, text, "quorum lost on this side: %zu of %zu voters answer, %zu are needed", alive,
        model->voters, model->voters / 2 + 1);
    SAY(finding, cause,
        "%s cannot be asked from here, and are down or cut off. They are a majority, so behind a cut they "
        "may still take writes",
        beyond.text);
    SAY(finding, advice,
        "run etcdctl diagnose on the hosts of %s. If they work, send the clients there and mend the way to "
        "them. "
        "A restore or --force-new-cluster here splits the cluster, unless they are gone for good "
        "(operator.md)",
        beyond.text);
}

/* No member is left to confirm that the others are gone. */
static void doubt_refusals(const struct model *model, struct model_finding *finding)
{
    SAY(finding, text, "quorum lost, as seen from here: 0 of %zu voters answer", model->voters);
    SAY(finding, cause,
        "too many members are down; unless they now listen at other addresses, or a tunnel or firewall on "
        "the way refuses the connections");
}

/* A member publishes its client URL when it first serves. So a silent endpoint that is nobody's may be this one's. */
static void claim_endpoints(struct triage *triage, struct model_finding *finding)
{
    const struct model *model = triage->model;
    for (size_t i = 0; i < model->member_count; i++) {
        const struct model_member *row = model->members[i];
        if (row->listed || row->is_up || !silent_is_asked(row) || triage_is_explained(triage, i)) continue;
        triage_show(finding, "%s may be its address: %s", row->endpoint, error_sign_words(row));
        if (strcmp(finding->id, "local-member") != 0) tell_local(triage, i);
        triage_explain(triage, i);
        return;
    }
}

/* Whether something at its peer URL answers, but it and the others do not accept each other. */
static bool is_refusing(const struct model *model, const struct model_member *member)
{
    Cetcdpb__Resource resource = triage_resource_of(peer_error(model, member));
    return resource == RESOURCE(DATA) || resource == RESOURCE(CERTIFICATES);
}

/* A start helps only where nothing listens and no error is known. */
static bool needs_only_start(const struct model *model, const struct model_member *member)
{
    const char *error = peer_error(model, member);
    if (member->last_report != NULL && member->last_report->last_words[0] != 0) return false;
    if (member->endpoint[0] != 0)
        return member->trouble == MODEL_REFUSED ||
               (member->trouble == MODEL_UNREACHABLE && strstr(error, "connection refused") != NULL);
    return error[0] == 0 || strstr(error, "connection refused") != NULL;
}

static void advise_for_quorum(struct triage *triage, struct model_finding *finding, uint64_t to_start,
                              uint64_t unclear)
{
    const struct model *model = triage->model;
    struct triage_names down = {.count = 0}, others = {.count = 0};
    uint64_t listening = 0;
    bool has_served = false;
    for (size_t i = 0; i < model->member_count; i++) {
        if (model->members[i]->trouble == MODEL_HANGS) listening |= UINT64_C(1) << i;
        has_served |= model->members[i]->client_url[0] != 0 || model->members[i]->is_up;
    }
    silent_name_all(triage, (to_start & ~listening) != 0 ? to_start & ~listening : to_start, &down);
    silent_name_all(triage, unclear, &others);
    SAY(finding, advice, "%s%s%s%s%s%s. %s%s%s", down.count == 0 ? "" : "start etcd on ", down.text,
        down.count == 0 || unclear == 0 ? "" : "; ", unclear == 0 ? "" : "bring back ", others.text,
        unclear == 0 ? "" : ", as the other findings say",
        has_served ? "Only if their data is lost for good: restore the newest snapshot"
                   : "All founders need the same --initial-cluster and --initial-cluster-token",
        model->voters == 1 || !has_served ? "" : ", or restart a survivor with --force-new-cluster",
        has_served ? " (operator.md)" : "");
}

void rule_quorum_lost(struct triage *triage)
{
    const struct model *model = triage->model;
    uint64_t missing = missing_voters(triage), unclear = 0, running = 0;
    bool is_told = model_has_witness(model);
    for (size_t i = 0; i < model->member_count; i++) {
        const struct model_member *member = model->members[i];
        /* Then the voters are not known, or do not answer for want of a login: rule_login_blocked has said it. */
        if (model->members_up == 0 && triage_knows_no_leader(member)) return;
        if (model_member_waits(member) || (member->report != NULL && runs(model, member)) ||
            is_refusing(model, member))
            running |= missing & UINT64_C(1) << i;
        else if (is_told && !needs_only_start(model, member))
            unclear |= missing & UINT64_C(1) << i; /* it gets a finding of its own */
    }
    size_t alive = model->voters_up + (size_t)__builtin_popcountll(running);
    if (model->members_up == 0 && model->member_list.answered == 0) return;
    if (missing == 0 || triage_lacks_members(model) || model->verdict.reads != MODEL_NO ||
        alive > model->voters / 2)
        return;
    struct model_finding *finding =
        triage_add(triage, MODEL_ALERT, 0, "quorum lost: %zu of %zu voters %s, %zu are needed", alive,
                   model->voters, running == 0 ? "answer" : "run", model->voters / 2 + 1);
    silent_show_all(triage, missing, finding);
    missing &= ~running;
    for (size_t i = 0; i < model->member_count; i++)
        if (((missing & ~unclear) >> i & 1) != 0 && model->members[i]->endpoint[0] == 0)
            claim_endpoints(triage, finding);
    SAY(finding, cause, "too many members %s, so writes and linearizable reads wait",
        unclear == 0 ? "are down" : "are down or do not answer");
    if (unclear != 0) finding->resource = RESOURCE(UNSPECIFIED);
    advise_for_quorum(triage, finding, missing & ~unclear, unclear);
    if (!is_told) doubt_refusals(model, finding);
    warn_of_other_side(triage, unclear, alive, finding);
    blame_unstarted(model, missing, finding);
    if (model->members_up > 0 || !is_told) triage_command_to_all(model, finding, "endpoint status -w table");
    SAY(finding, check, TRIAGE_WRITES_AGAIN);
    triage->explained |= missing & ~unclear;
    for (size_t i = 0; i < model->member_count && is_told; i++)
        if (!model_member_is_witness(model->members[i])) tell_local(triage, i);
}

/* With authentication, members that wait tell nothing else. */
static void report_waiting(struct triage *triage, uint64_t which)
{
    struct triage_names names = {.count = 0};
    for (size_t i = 0; i < triage->model->member_count; i++)
        if (!model_member_waits(triage->model->members[i])) which &= ~(UINT64_C(1) << i);
    if (which == 0) return;
    silent_name_all(triage, which, &names);
    struct model_finding *finding =
        triage_add(triage, MODEL_ALERT, 0, "no quorum since the start at %s", names.text);
    silent_show_all(triage, which, finding);
    SAY(finding, brief, "no quorum there");
    triage_say_error(finding, "", "most of the members are down, or they do not reach each other");
    SAY(finding, advice,
        "leave it running, and start the members that are down. If most run, run etcdctl diagnose without "
        "--endpoints on its host, where it reads the member's log");
    SAY(finding, check, TRIAGE_WRITES_AGAIN);
    triage->explained |= which;
}

void rule_nothing_reachable(struct triage *triage)
{
    const struct model *model = triage->model;
    uint64_t which = 0;
    if (model_has_witness(model)) return;
    for (size_t i = 0; i < model->member_count; i++)
        if (silent_is_asked(model->members[i]) && !triage_is_explained(triage, i)) which |= UINT64_C(1) << i;
    report_waiting(triage, which);
    which &= ~triage->explained;
    for (uint64_t left = which; left != 0;) {
        uint64_t alike = silent_take_alike(model, &left);
        if (error_sign_of(model->members[__builtin_ctzll(alike)])->text != NULL)
            silent_report_alike(triage, alike);
    }
    which &= ~triage->explained;
    if (which == 0) return;
    struct triage_names names = {.count = 0};
    silent_name_all(triage, which, &names);
    struct model_finding *finding = triage_add(triage, MODEL_ALERT, 0, "nothing answers at %s",
                                               model->member_count == 1 ? model->members[0]->endpoint
                                               : names.count == model->member_count ? "any endpoint"
                                                                                    : names.text);
    silent_show_all(triage, which, finding);
    const char *error = error_sign_words(model->members[__builtin_ctzll(which)]);
    if (which == silent_members(triage, MODEL_REFUSED)) {
        SAY(finding, cause,
            "etcd is not running there, or it listens on another address (--listen-client-urls)");
    } else if ((which & silent_members(triage, MODEL_HANGS)) != 0) {
        SAY(finding, cause,
            "where connections are taken, a process is there: it has started and waits for a majority of the "
            "members, it is stopped or stuck, or it is a proxy for such a member");
    } else if (which == silent_members(triage, MODEL_OTHER_TROUBLE)) {
        SAY(finding, text, "calls fail at %s: %s", names.text, error);
        triage_say_error(finding, error,
                         "a member that refuses the call or is stopping, a proxy, another program");
    } else {
        triage_say_error(
            finding, error,
            "hosts or members that are down, a wrong name or address, a firewall, this machine's network");
    }
    SAY(finding, advice,
        "compare --endpoints with the members' --listen-client-urls, then check etcd on a member's host: "
        "systemctl status etcd");
    if ((which & silent_members(triage, MODEL_HANGS)) != 0)
        SAY(finding, advice,
            "%srun etcdctl diagnose without --endpoints on a member's host, where it reads the member's log",
            (which & silent_members(triage, MODEL_REFUSED)) != 0
                ? "start the members whose hosts refuse connections. If that does not help, "
                : "");
    triage_command_to_all(model, finding, "endpoint health");
    SAY(finding, check, "an endpoint answers; only then is it known whether the cluster works");
    triage->explained |= which;
}

/* The member that is sending a snapshot to this one; NULL: none is. */
static const struct model_member *snapshot_sender(const struct model *model,
                                                  const struct model_member *member)
{
    for (size_t i = 0; i < model->member_count; i++) {
        const struct model_member *other = model->members[i];
        const struct scrape_peer *peer =
            other->has_metrics ? scrape_peer(model_scrape(other, 0), member->id) : NULL;
        if (peer != NULL && peer->snapshots > 0) return other;
    }
    return NULL;
}

/* A member serves, and gets its name, only when it has caught up. */
void rule_member_joining(struct triage *triage)
{
    const struct model *model = triage->model;
    for (size_t i = 0; i < model->member_count; i++) {
        const struct model_member *member = model->members[i], *sender = snapshot_sender(model, member);
        bool is_new = member->client_url[0] == 0;
        bool is_starting =
            member->report != NULL && !member->report->is_serving && model_uptime(model, member) < STARTING;
        if (!member->listed || triage_is_explained(triage, i) || model->leader == 0) continue;
        if (sender == NULL && (member->is_up || !(is_new || is_starting) || !runs(model, member))) continue;
        struct model_finding *finding =
            triage_add(triage, member->is_learner ? MODEL_NOTE : MODEL_WARNING, member->serial,
                       "%s%s is catching up%s", member->is_learner ? "the learner " : "", LABEL(member),
                       sender != NULL ? ": it receives a snapshot" : "");
        if (sender != NULL)
            triage_show(finding, "%s sends it a database of %s", LABEL(sender),
                        units_bytes((double)sender->db_size).text);
        else
            triage_show(finding, "the others are connected to it, but it does not serve clients yet");
        SAY(finding, state, "joining");
        SAY(finding, cause, "it is new, or was away for longer than the log reaches back");
        SAY(finding, advice, "wait; stopping it would make it begin again");
        triage_command(triage, finding, "member list -w table");
        SAY(finding, check, "it answers, and its lag goes to 0");
        const char *error = triage_say_own_error(model, finding);
        if (error != NULL) {
            SAY(finding, text, "%s does not catch up: %s, again and again", LABEL(member), error);
            finding->command[0] = 0;
            finding->severity = MODEL_WARNING;
        }
        triage_explain(triage, i);
    }
}

void rule_member_unstarted(struct triage *triage)
{
    const struct model *model = triage->model;
    for (size_t i = 0; i < model->member_count; i++) {
        const struct model_member *member = model->members[i];
        if (!member->listed || member->client_url[0] != 0 || member->is_up ||
            triage_is_explained(triage, i) || model_member_waits(member))
            continue;
        tell_local(triage, i);
        if (triage_is_explained(triage, i)) {
            claim_endpoints(triage, &triage->found[triage->count - 1]);
            continue;
        }
        bool counts = !member->is_learner, is_founder = member->name[0] != 0;
        struct model_finding *finding = triage_add(triage, counts ? MODEL_WARNING : MODEL_NOTE,
                                                   member->serial, "member %s %s", LABEL(member),
                                                   is_founder ? "has never joined the others"
                                                              : "was added and has never started to serve");
        triage_show(finding, "peer URL %.100s; no client URL", member->peer_url);
        if (peer_error(model, member)[0] != 0)
            triage_show(finding, "the others get: %s", peer_error(model, member));
        if (counts)
            triage_show(finding, "it counts as a voter: %zu of %zu are needed, %zu answer",
                        model->voters / 2 + 1, model->voters, model->voters_up);
        claim_endpoints(triage, finding);
        SAY(finding, check, "member list shows its client URL");
        triage_explain(triage, i);
        if (is_founder) {
            SAY(finding, cause,
                "it is in --initial-cluster, but it was not started, does not start, or does not reach the "
                "others");
            SAY(finding, advice,
                "run etcdctl diagnose on its host, or read its log. It needs the same --initial-cluster and "
                "--initial-cluster-token as the others");
            triage_command(triage, finding, "member list -w table");
            continue;
        }
        SAY(finding, cause,
            "etcd was not started after member add, its flags do not match the added member, or it has the "
            "data directory of a member that was removed");
        SAY(finding, advice, TRIAGE_JOIN "; or remove it");
        triage_command(triage, finding, "member remove %" PRIx64, member->id);
    }
}

/* Returns the next listed member that is silent for this reason and not explained yet, and marks it as explained. */
static const struct model_member *next_silent(struct triage *triage, uint64_t which)
{
    for (size_t i = 0; i < triage->model->member_count; i++) {
        if ((which >> i & 1) == 0 || !triage->model->members[i]->listed || triage_is_explained(triage, i))
            continue;
        triage_explain(triage, i);
        return triage->model->members[i];
    }
    return NULL;
}

/* One finding per member, since each has its own host and its own reason. */
static struct model_finding *report_silent(struct triage *triage, const struct model_member *member,
                                           const char *what)
{
    const struct model *model = triage->model;
    const struct model_member *leader = model_member_by_id(model, model->leader);
    bool at_risk = !member->is_learner && model->verdict.spare == 0,
         is_lost = model->verdict.reads == MODEL_NO;
    struct model_finding *finding =
        triage_add(triage, at_risk ? MODEL_ALERT : MODEL_WARNING, member->serial, "%s %s%s", LABEL(member),
                   what, at_risk && !is_lost ? TRIAGE_LAST_SPARE : "");
    silent_show(finding, member);
    if (leader == member && !member->is_up && model->verdict.reads == MODEL_NO)
        triage_show(finding,
                    "the others still take it for the leader, until their --election-timeout has passed");
    if (leader != NULL && leader != member && link_of(model, leader, member).state != LINK_UNKNOWN) {
        const char *error = link_of(model, leader, member).error;
        triage_show(finding, "the leader %s %s%s%s", LABEL(leader),
                    member->is_connected ? "is still connected to it" : "does not reach it either",
                    *error ? ": " : "", error);
    }
    triage_command_to(finding, member, "endpoint health");
    SAY(finding, check, "%s answers again, and its lag goes to 0", LABEL(member));
    return finding;
}

/* It still answers on the connection that is open, so a tool that is started now would find it silent. */
static void report_closed(struct triage *triage, size_t index)
{
    const struct model_member *member = triage->model->members[index];
    enum model_trouble trouble = member->metrics.trouble;
    if (!member->is_up || member->metrics.failures < 2 || triage_is_explained(triage, index) ||
        (trouble != MODEL_REFUSED && trouble != MODEL_UNREACHABLE))
        return;
    struct model_finding *finding =
        triage_add(triage, MODEL_WARNING, member->serial,
                   "%s answers on an open connection, but takes no new one from here", LABEL(member));
    triage_show(finding, "%s: %s", LABEL(member), member->metrics.why);
    triage_say_error(
        finding, member->metrics.why,
        "a firewall that stops new connections, a full table of connections on the way, a name that "
        "has changed, a member that is stopping");
    SAY(finding, advice, "run endpoint health on its own host: if it answers there, it is the network");
    triage_command_to(finding, member, "endpoint health");
    SAY(finding, check, "a new client gets an answer there");
    triage_explain(triage, index);
}

/* Decides between the member's flags and the network, if the member tells where it listens. */
static void compare_client_listeners(struct model_finding *finding, const struct model_member *member,
                                     const char *url, enum model_trouble trouble)
{
    const char *listeners = member->report == NULL ? "" : member->report->listen_client_urls;
    enum model_answer listens = listening_at(listeners, url);
    if (listeners[0] != 0) triage_show(finding, "its --listen-client-urls are %s", listeners);
    if (listens == MODEL_YES) {
        finding->resource = RESOURCE(LINK);
        finding->is_guess = true;
        SAY(finding, cause,
            "it listens on that port, so a firewall or the network stops the connections from here, or the "
            "address leads to another host");
        SAY(finding, advice,
            "run endpoint health on its own host; if it answers there, look at the firewalls and routes "
            "between here and it");
    } else if (listens == MODEL_NO && trouble == MODEL_REFUSED) {
        finding->resource = RESOURCE(SETTINGS);
        SAY(finding, cause, "it does not listen at %s, but at %s", url, listeners);
        SAY(finding, advice,
            "restart it with --listen-client-urls and --advertise-client-urls that fit each other and the "
            "clients' "
            "endpoints; or mend whatever should forward that address to it");
    }
}

/* The member works with the others, so the fault lies on the way to its clients. */
void rule_client_path(struct triage *triage)
{
    const struct model *model = triage->model;
    uint64_t which = silent_members(triage, MODEL_REFUSED) | silent_members(triage, MODEL_UNREACHABLE) |
                     silent_members(triage, MODEL_HANGS);
    for (size_t i = 0; i < model->member_count; i++) {
        const struct model_member *member = model->members[i];
        report_closed(triage, i);
        bool is_told = member->report != NULL || member->trouble != MODEL_HANGS;
        bool is_stuck = member->trouble == MODEL_HANGS && member->metrics.good;
        if (!is_told || is_stuck || model_member_waits(member) || !runs(model, member))
            which &= ~(UINT64_C(1) << i);
    }
    for (const struct model_member *member; (member = next_silent(triage, which)) != NULL;) {
        struct model_finding *finding =
            report_silent(triage, member, "works with the others, but cannot be reached from here");
        SAY(finding, state, "away");
        triage_say_error(
            finding, error_sign_words(member),
            "a firewall or the network between here and its client port, or it listens on another address");
        SAY(finding, advice,
            "run endpoint health on its own host: if it answers there, it is the network; otherwise look at "
            "its "
            "--listen-client-urls");
        compare_client_listeners(finding, member, member->endpoint, member->trouble);
    }
}

static void blame_hung_disk(struct model_finding *finding, const Cetcdpb__Report *last)
{
    finding->resource = RESOURCE(DISK);
    SAY(finding, cause,
        "it %s while its disk had finished no write for %s; its process may still wait for that disk",
        last->is_stopping ? "was told to stop" : "fell silent", triage_age(last->log_wait / 1e3).text);
    SAY(finding, advice,
        "run dmesg and ps -o stat -C etcd on its host (D: it waits); mend the disk, then start it");
}

void rule_member_down(struct triage *triage)
{
    uint64_t which = silent_members(triage, MODEL_REFUSED) | masked_members(triage->model);
    for (const struct model_member *member; (member = next_silent(triage, which)) != NULL;) {
        const Cetcdpb__Report *last = member->last_report;
        struct model_finding *finding = report_silent(triage, member, "is down");
        SAY(finding, state, "down");
        SAY(finding, cause,
            "its host refuses connections to its client URL: etcd is not running, unless it listens "
            "elsewhere or a firewall rejects them");
        SAY(finding, advice, "check systemctl status etcd and journalctl -u etcd on its host, and start it");
        if (member->trouble != MODEL_REFUSED)
            SAY(finding, cause,
                "the others do not reach it, and its client URL does not lead to it from here");
        if (last == NULL) continue;
        triage_show(finding, "last heard %s ago, when it used %s of memory, of %s",
                    units_age(triage->model->now - member->reported).text,
                    units_bytes((double)last->memory_used).text,
                    units_bytes((double)last->memory_limit).text);
        if (!last->is_stopping && triage_lacks_memory(last)) finding->resource = RESOURCE(MEMORY);
        SAY(finding, cause, "%s",
            finding->resource == RESOURCE(MEMORY)
                ? "lack of memory: it was at its limit, and ended without a word"
            : last->is_stopping
                ? "it was stopped in an orderly way, by a signal; since then it was not started, or a start "
                  "has ended without a word"
                : "it has told the others no error: it was killed (SIGKILL, the OOM killer), it has crashed, "
                  "or its host has restarted");
        if (last->log_wait >= LOG_WAIT_LONG) blame_hung_disk(finding, last);
        if (strncmp(member->peer_url, "https:", 6) == 0)
            triage_show(finding,
                        "a later start that failed on its peer certificate would show only in its log");
    }
}

static bool has_alert(const struct triage *triage)
{
    for (size_t i = 0; i < triage->count; i++)
        if (triage->found[i].severity == MODEL_ALERT && triage->found[i].can_explain) return true;
    return false;
}

void rule_member_hangs(struct triage *triage)
{
    uint64_t which = silent_members(triage, MODEL_HANGS);
    bool is_wait_explained = triage->model->verdict.reads == MODEL_NO && has_alert(triage);
    for (const struct model_member *member; (member = next_silent(triage, which)) != NULL;) {
        if (is_wait_explained && model_member_waits(member)) continue;
        struct model_finding *finding =
            report_silent(triage, member, "hangs: it accepts connections but does not answer");
        SAY(finding, state, "hangs");
        if (model_member_waits(member)) {
            SAY(finding, text, "%s runs, but does not serve clients yet", LABEL(member));
            SAY(finding, state, "waits");

            SAY(finding, cause,
                "after its start it serves no client until it has a leader and has caught up");
            SAY(finding, advice, "leave it running, and see that it reaches a majority of the members");
        } else if (member->metrics.good) {
            SAY(finding, text, "%s runs, but does not answer calls in time", LABEL(member));
            SAY(finding, state, "busy");
            triage_show(finding, "it serves its metrics, so the process runs");
            SAY(finding, cause,
                "one of: packets that are lost between here and it, a request that keeps it busy%s",
                member->report != NULL ? "" : ", a disk that does not respond, a defragmentation");
            SAY(finding, advice,
                "run endpoint health on its own host: if it is quick there, it is the network. Otherwise top "
                "shows a busy "
                "process, and iostat -x 1 a stuck disk; its log says the rest");
        } else if (member->last_report != NULL && member->last_report->is_stopping) {
            finding->resource = RESOURCE(PROCESS);
            triage_show(finding, "%s ago it told the others that it stops",
                        units_age(triage->model->now - member->reported).text);
            SAY(finding, cause,
                "it is stuck in its stop, or in its next start, as when another process has locked its "
                "database");
            SAY(finding, advice,
                "read the end of its log; fuser -v on member/snap/db in its data directory names the "
                "processes");
        } else if (member->last_report != NULL && member->report == NULL &&
                   host_is_silent(triage->model, member) == MODEL_NO) {
            finding->resource = RESOURCE(PROCESS);
            triage_show(finding, "it has told the others nothing for %s, though its host takes connections",
                        units_age(triage->model->now - member->reported).text);
            SAY(finding, cause,
                "the whole process stands still: SIGSTOP, a debugger, a frozen container, or heavy paging");
            SAY(finding, advice,
                "run ps -o stat,wchan -C etcd on its host (T: stopped, continue it with kill -CONT; t: a "
                "debugger holds it; D: frozen or paging)");
        } else {
            SAY(finding, text, "%s hangs or waits: it accepts connections but does not answer",
                LABEL(member));
            SAY(finding, state, "silent");
            SAY(finding, cause,
                "one of: the process is stopped or gets no CPU; it has no file descriptors left; it has "
                "started and waits "
                "for the cluster; the network loses most packets");
            SAY(finding, advice,
                "on its host: ps -o stat -C etcd (T: stopped), ss -ltn (a Recv-Q at its port: it accepts "
                "nobody), the end "
                "of its log, and ping");
        }
    }
}

void rule_member_unreachable(struct triage *triage)
{
    const struct model *model = triage->model;
    for (size_t i = 0; i < model->member_count; i++)
        if (!triage_is_explained(triage, i) && !model_member_is_witness(model->members[i]))
            tell_local(triage, i);
    uint64_t which = silent_members(triage, MODEL_UNREACHABLE) & ~masked_members(model),
             hanging = silent_members(triage, MODEL_HANGS);
    for (size_t i = 0; i < model->member_count; i++)
        if (host_is_silent(model, model->members[i]) == MODEL_YES) which |= hanging & UINT64_C(1) << i;
    for (const struct model_member *member; (member = next_silent(triage, which)) != NULL;) {
        struct model_finding *finding = report_silent(triage, member, "is unreachable");
        SAY(finding, state, "away");
        bool is_name = triage_resource_of(member->status.why) == RESOURCE(NAMES);
        if (is_name) finding->resource = RESOURCE(NAMES);
        triage_say_error(
            finding, error_sign_words(member),
            is_name ? "a mistyped name, a name server that lacks it or does not answer"
                    : "its host is down, the network here or on the way is, a firewall drops the packets");
        SAY(finding, advice, "%s",
            is_name ? "run getent hosts with the name"
            : member->is_connected || model->verdict.writes != MODEL_YES
                ? "check that its host is up, then check the network path to it"
                : "check that its host is up, then check the network path to it. If the host is gone for "
                  "good, replace the member (operator.md)");
    }
    which = silent_members(triage, MODEL_OTHER_TROUBLE) & ~masked_members(model);
    for (const struct model_member *member; (member = next_silent(triage, which)) != NULL;) {
        char what[MODEL_TEXT];
        triage_write(what, sizeof(what), "fails with \"%.80s\"", error_sign_words(member));
        struct model_finding *finding = report_silent(triage, member, what);
        finding->resource = RESOURCE(UNSPECIFIED);
        if (silent_say_cause(finding, member)) continue;
        triage_say_error(
            finding, error_sign_words(member),
            "it is stopping, it refuses the call, something other than this member answers there");
        SAY(finding, advice, "check that it runs, and compare its client URL with its --listen-client-urls");
    }
}

/* The silent endpoints from the command line that are no member's, as a bit mask. */
static uint64_t dead_endpoints(const struct triage *triage)
{
    const struct model *model = triage->model;
    uint64_t dead = 0, hidden = hidden_members(model);
    for (size_t i = 0; i < model->member_count; i++) {
        const struct model_member *member = model->members[i];
        if ((hidden >> i & 1) != 0 && !member->is_connected) return 0; /* it may be that one's */
        if (!member->listed && !member->is_up && silent_is_asked(member) && !triage_is_explained(triage, i))
            dead |= UINT64_C(1) << i;
    }
    return dead;
}

/* Our members tell of a forced start. Otherwise its sign is one voter where the user expects several. */
void rule_left_out(struct triage *triage)
{
    const struct model *model = triage->model;
    const struct model_member *forced = NULL, *voter = NULL;
    uint64_t dead = dead_endpoints(triage);
    struct triage_names names = {.count = 0};
    for (size_t i = 0; i < model->member_count; i++) {
        const struct model_member *member = model->members[i];
        if (triage_setting(member, "force-new-cluster") != NULL) forced = member;
        if (member->listed && !member->is_learner) voter = member;
    }
    if (dead == 0 ||
        (forced == NULL && (voter == NULL || model->voters > 1 || __builtin_popcountll(dead) < 2)))
        return;
    silent_name_all(triage, dead, &names);
    struct model_finding *finding =
        triage_add(triage, MODEL_WARNING, (forced != NULL ? forced : voter)->serial,
                   forced != NULL
                       ? "%s was started with --force-new-cluster, which has left out all other members"
                       : "%s is the only member: the other endpoints were left out, or never belonged to it",
                   LABEL(forced != NULL ? forced : voter));
    triage_show(finding, "not in the member list: %s", names.text);
    silent_show_all(triage, dead, finding);
    SAY(finding, cause, "%s",
        forced != NULL
            ? "a forced start removes the other members; they exit as soon as they reach it"
            : "a start with --force-new-cluster, a restore or member remove; or the endpoints are mistyped");
    SAY(finding, advice,
        "keep the old data directories, which may have newer writes. Take --force-new-cluster out of its "
        "configuration; then add the others again with member add, one at a time, each with an empty "
        "directory (operator.md)");
    triage_command(triage, finding, "member list -w table");
    SAY(finding, check, "member list shows all members");
    triage->explained |= dead;
}

/* A member may be given under another address than it advertises, such as localhost. So while one is silent that
 * has no endpoint of the user's, a dead endpoint is evidence in the finding about it. Returns whether that is so. */
static bool give_to_silent(struct triage *triage, const struct model_member *row, size_t *next)
{
    while (*next < triage->count && !row->has_id) {
        struct model_finding *found = &triage->found[(*next)++];
        const struct model_member *member = model_member_by_serial(triage->model, found->member);
        if (member == NULL || member->is_up || !member->listed || member->from_user || member->is_connected ||
            !found->can_explain)
            continue;
        triage_show(found, "%s may be its address: %s", row->endpoint, error_sign_words(row));
        return true;
    }
    return false;
}

void rule_endpoint_dead(struct triage *triage)
{
    const struct model *model = triage->model;
    uint64_t dead = dead_endpoints(triage);
    size_t next = 0; /* each finding takes one */
    for (size_t i = 0; i < model->member_count; i++) {
        const struct model_member *member = model->members[i];
        if ((dead >> i & 1) == 0 || give_to_silent(triage, member, &next)) continue;
        struct model_finding *finding =
            triage_add(triage, MODEL_WARNING, member->serial,
                       "no member is known at %.100s, and none answers", member->endpoint);
        silent_show(finding, member);
        triage_say_error(
            finding, error_sign_words(member),
            "a mistyped address, a member that was removed or has moved, or a proxy or tunnel that is down");
        SAY(finding, advice,
            "remove it from --endpoints: clients lose time trying it. If it should be a member, add it again "
            "with member add and an empty data directory");
        if (model->member_list.answered == 0) {
            SAY(finding, text, "nothing answers at %.100s", member->endpoint);
            SAY(finding, cause, "%s: the member list could not be read",
                member->has_id ? "a member that has just stopped answering, or the way to it"
                               : "a member that is down, or a mistyped address");
            SAY(finding, advice, "check etcd on that host");
        }
        if (silent_say_cause(finding, member))
            SAY(finding, text, "%s: %s", error_sign_of(member)->text, member->endpoint);
        for (size_t k = 0; k < model->member_count; k++) {
            const struct model_member *owner = model->members[k];
            if (owner->peer_url[0] == 0 || owner->client_url[0] == 0 ||
                !model_same_endpoint(owner->peer_url, member->endpoint))
                continue;
            SAY(finding, text, "%s is the peer port of %s, not its client port", member->endpoint,
                LABEL(owner));
            SAY(finding, cause, "the endpoints were taken from the peer URLs");
            SAY(finding, advice, "put %s in its place", owner->client_url);
        }
        triage_command(triage, finding, "member list -w table");
        SAY(finding, check, "every endpoint is a member's client URL");
        triage_explain(triage, i);
    }
}

/* ---- Client URLs ---- */

/* Whether the member runs, but its advertised client URL leads nowhere or to another member. */
static bool has_wrong_client_url(const struct model *model, const struct model_member *member)
{
    bool is_other = member->advertised.good && member->advertised_id != member->id;
    if (member->is_up) return is_other || (member->advertised.asked && !member->advertised.good);
    return is_other || (runs(model, member) && !member->from_user && member->trouble != MODEL_HANGS &&
                        member->trouble != MODEL_TLS && member->trouble != MODEL_LOGIN);
}

/* If an address merely times out here it may still work for other clients (port forwarding, internal names),
 * so that is only a note. */
static enum model_severity wrong_client_url_severity(const struct model_member *member)
{
    enum model_trouble trouble = member->is_up ? member->advertised.trouble : member->status.trouble;
    return member->advertised.good || trouble == MODEL_REFUSED ? MODEL_WARNING : MODEL_NOTE;
}

static void suspect_forwarding(struct model_finding *finding, const struct model_member *member)
{
    triage_say_error(finding, "",
                     "a wrong --advertise-client-urls, or a name, a proxy or a rule for forwarding that "
                     "leads to the wrong member");
    SAY(finding, advice,
        "if that is not the address of %s, restart it with the right --advertise-client-urls. Otherwise look "
        "at "
        "getent hosts, and at what forwards that address",
        LABEL(member));
}

/* A member publishes its flag before it serves, so another URL in the list comes from another process with its id. */
static void suspect_copy(struct model_finding *finding, const struct model_member *member)
{
    const Cetcdpb__Report *report = member->report;
    if (report == NULL || !report->is_serving || report->advertise_client_urls[0] == 0 ||
        strcasestr(report->advertise_client_urls, member->client_url) != NULL)
        return;
    finding->resource = RESOURCE(DATA);
    triage_show(finding, "its --advertise-client-urls are %s", report->advertise_client_urls);
    SAY(finding, cause,
        "a second process was started on a copy of its data directory, as on a cloned machine, and has "
        "published that URL");
    SAY(finding, advice,
        "stop etcd at %.80s for good; then restart %s, so that it publishes its own URL again",
        member->client_url, LABEL(member));
}

void rule_client_url_wrong(struct triage *triage)
{
    const struct model *model = triage->model;
    for (size_t i = 0; i < model->member_count; i++) {
        const struct model_member *member = model->members[i];
        if (!member->listed || member->client_url[0] == 0 || triage_is_explained(triage, i)) continue;
        if ((hidden_members(model) >> i & 1) != 0 && member->is_connected) triage_explain(triage, i);
        if (is_balanced(model, member) || !has_wrong_client_url(model, member)) continue;
        struct model_finding *finding =
            triage_add(triage, wrong_client_url_severity(member), member->serial,
                       "%s cannot be reached from here at the client URL that it advertises: %.70s",
                       LABEL(member), member->client_url);
        SAY(finding, state, "away");
        if (member->advertised.good)
            triage_show(finding, "member %" PRIx64 " answers there, not %" PRIx64, member->advertised_id,
                        member->id);
        else
            triage_show(finding, "error: %.120s",
                        member->is_up ? member->advertised.why : member->status.why);
        if (member->is_up)
            triage_show(finding, "%s itself answers at %.80s", LABEL(member), member->endpoint);
        else if (runs(model, member))
            triage_show(finding, "other members are connected to %s, so it is running", LABEL(member));
        SAY(finding, cause,
            "--advertise-client-urls is wrong or does not fit --listen-client-urls, or the address cannot be "
            "reached from here. Clients that take "
            "their endpoints from the member list do not find this member");
        SAY(finding, advice,
            "if the clients do not reach it there either, restart %s with an --advertise-client-urls that "
            "they can reach",
            LABEL(member));
        if (!member->advertised.good)
            compare_client_listeners(finding, member, member->client_url,
                                     member->is_up ? member->advertised.trouble : member->trouble);
        if (member->advertised.good) suspect_forwarding(finding, member);
        suspect_copy(finding, member);
        triage_command(triage, finding, "member list -w table");
        SAY(finding, check, "endpoint health --cluster lists it as healthy");
        if (!member->is_up && runs(model, member)) triage_explain(triage, i);
    }
}

void rule_no_leader(struct triage *triage)
{
    const struct model *model = triage->model;
    if (model->members_up == 0 || model->leader != 0 || model->voters_up <= model->voters / 2) return;
    if (has_alert(triage)) return;
    struct model_finding *finding =
        triage_add(triage, MODEL_ALERT, 0, "no leader: writes and linearizable reads wait");
    for (size_t i = 0; i < model->member_count; i++)
        if (model->members[i]->is_up)
            triage_show(finding, "%s knows no leader in term %" PRIu64, LABEL(model->members[i]),
                        model->members[i]->term);
    SAY(finding, cause,
        "an election, which takes a second or two. If it takes longer, the members do not reach each other, "
        "or their disks are too slow for heartbeats");
    SAY(finding, advice,
        "if it does not end by itself, check the network between the peer URLs, and the disks");
    if (model->member_list.answered == 0) {
        SAY(finding, cause,
            "the other members are not known here: most of them are down or cut off, or an election goes on");
        SAY(finding, advice, "give the client URLs of all voters as endpoints");
    }
    triage_command_to_all(model, finding, "endpoint status -w table");
    SAY(finding, check, TRIAGE_WRITES_AGAIN);
}
