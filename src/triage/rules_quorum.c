/* Rules about a cluster of which too few members answer, or that has no leader. */
#include "triage/error_signs.h"
#include "triage/silent.h"

#include <inttypes.h>
#include <string.h>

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
        "quorum. Only if nothing can run at that URL: copy a survivor's data directory, and restart it with "
        "--force-new-cluster (operator.md)",
        model->members[__builtin_ctzll(missing)]->peer_url);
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
            (member->trouble != MODEL_HANGS || silent_host_is_silent(model, member) == MODEL_YES))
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
        "them. A restore or --force-new-cluster here splits the cluster, unless they are gone for good "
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

/* Whether something at its peer URL answers, but it and the others do not accept each other. */
static bool is_refusing(const struct model *model, const struct model_member *member)
{
    Cetcdpb__Resource resource = triage_resource_of(silent_peer_error(model, member));
    return resource == RESOURCE(DATA) || resource == RESOURCE(CERTIFICATES);
}

/* A start helps only where nothing listens and no error is known. */
static bool needs_only_start(const struct model *model, const struct model_member *member)
{
    const char *error = silent_peer_error(model, member);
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
    uint64_t listening = 0;
    bool has_served = false;
    for (size_t i = 0; i < model->member_count; i++) {
        if (model->members[i]->trouble == MODEL_HANGS) listening |= UINT64_C(1) << i;
        has_served |= model->members[i]->client_url[0] != 0 || model->members[i]->is_up;
    }
    const struct triage_names down =
        triage_names_of(model, (to_start & ~listening) != 0 ? to_start & ~listening : to_start);
    const struct triage_names others = triage_names_of(model, unclear);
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
        if (model_member_waits(member) || (member->report != NULL && silent_runs(model, member)) ||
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
            silent_claim_endpoint(triage, finding);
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
        if (!model_member_is_witness(model->members[i])) triage_tell_local(triage, i);
}

/* With authentication, members that wait tell nothing else. */
static void report_waiting(struct triage *triage, uint64_t which)
{
    for (size_t i = 0; i < triage->model->member_count; i++)
        if (!model_member_waits(triage->model->members[i])) which &= ~(UINT64_C(1) << i);
    if (which == 0) return;
    const struct triage_names names = triage_names_of(triage->model, which);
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
    const struct triage_names names = triage_names_of(triage->model, which);
    struct model_finding *finding = triage_add(triage, MODEL_ALERT, 0, "nothing answers at %s",
                                               model->member_count == 1 ? model->members[0]->endpoint
                                               : names.count == model->member_count ? "any endpoint"
                                                                                    : names.text);
    silent_show_all(triage, which, finding);
    const char *error = error_sign_words(model->members[__builtin_ctzll(which)]);
    if (which == silent_members(triage, MODEL_REFUSED)) {
        SAY(finding, cause,
            "etcd is not running there, it listens on another address (--listen-client-urls), or a firewall "
            "rejects this machine");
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
        "systemctl status etcd, or etcdctl diagnose without --endpoints");
    if ((which & silent_members(triage, MODEL_HANGS)) != 0)
        SAY(finding, advice,
            "%srun etcdctl diagnose without --endpoints on a member's host, where it reads the member's log. "
            "If all is well there, ss -ltnp at the endpoint names the proxy",
            (which & silent_members(triage, MODEL_REFUSED)) != 0
                ? "start the members whose hosts refuse connections. If that does not help, "
                : "");
    triage_command_to_all(model, finding, "endpoint health");
    SAY(finding, check, "an endpoint answers; only then is it known whether the cluster works");
    triage->explained |= which;
}

void rule_no_leader(struct triage *triage)
{
    const struct model *model = triage->model;
    if (model->members_up == 0 || model->leader != 0 || model->voters_up <= model->voters / 2) return;
    if (triage_has_alert(triage)) return;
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
