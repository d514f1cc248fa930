/* Rules about members, versions and certificates. */
#include "triage/links.h"
#include "triage/rules.h"
#include "triage/units.h"

#include <inttypes.h>
#include <math.h>
#include <stdio.h>
#include <string.h>

#define LEARNER_CLOSE       1000    /* entries; close enough for a promotion to be accepted */
#define DAY                 86400.0 /* seconds */
#define CERTIFICATE_SOON    21      /* days */
#define CERTIFICATE_AT_ONCE 3       /* days */

/* A read that began after the leader was known, and succeeded without it, proves a second quorum. A leader that is
 * merely deposed answers none. */
static bool has_own_quorum(const struct model *model, const struct model_member *member,
                           const struct model_member *leader)
{
    int64_t known_at = model->now - (model->wall - model->leader_since);
    return member->is_up && member->leader != 0 && member->leader != leader->id &&
           experience_has_read_since(&member->experience, known_at) &&
           !link_carries(link_of(model, member, leader).state) &&
           !link_carries(link_of(model, leader, member).state);
}

void rule_two_leaders(struct triage *triage)
{
    const struct model *model = triage->model;
    const struct model_member *leader = model_member_by_id(model, model->leader);
    struct triage_names sides[2] = {{.count = 0}, {.count = 0}};
    for (size_t i = 0; leader != NULL && i < model->member_count; i++) {
        const struct model_member *member = model->members[i];
        if (member->is_up && member->leader == leader->id) triage_name(&sides[0], member);
        if (has_own_quorum(model, member, leader)) triage_name(&sides[1], member);
    }
    if (sides[1].count == 0) return;
    struct model_finding *finding =
        triage_add(triage, MODEL_ALERT, 0,
                   "the cluster is split: two leaders take writes, and their data differs");
    finding->is_split = true;
    triage_show(finding, "one side: %s", sides[0].text);
    triage_show(finding, "the other side: %s", sides[1].text);
    SAY(finding, cause,
        "a member was started with --force-new-cluster, or restored, while the others still ran");
    SAY(finding, advice,
        "save a snapshot of each side, and send all clients to the side whose data you keep. Stop the other "
        "side before you let the two reach each other (operator.md)");
    triage_command(triage, finding, "endpoint status -w table");
    SAY(finding, check, "endpoint status shows one leader");
    for (size_t i = 0; i < model->member_count; i++) {
        const struct model_member *member = model->members[i];
        if (!member->is_up) continue;
        triage_explain(triage, i);
        if (sides[0].count != sides[1].count &&
            (sides[0].count == 1 ? member == leader
                                 : sides[1].count == 1 && has_own_quorum(model, member, leader)))
            finding->member = member->serial;
    }
}

void rule_twins(struct triage *triage)
{
    const struct model *model = triage->model;
    struct model_finding *finding = NULL;
    for (size_t i = 0; i < model->alias_count; i++) {
        const struct model_alias *alias = &model->aliases[i];
        const struct model_member *member = model_member_by_id(model, alias->id);
        if (!alias->is_twin || member == NULL) continue;
        if (finding == NULL)
            finding = triage_add(
                triage, MODEL_ALERT, 0,
                "the endpoints are separate clusters with the same ids: each keeps its own writes");
        triage_show(finding, "%s and %s both are member %" PRIx64 ", but their member lists differ",
                    member->endpoint, alias->endpoint, alias->id);
    }
    if (finding == NULL) return;
    finding->is_split = true;
    SAY(finding, cause,
        "each was restored or first started without --initial-cluster and --initial-advertise-peer-urls, or "
        "on a copy of one data directory");
    SAY(finding, advice,
        "save a snapshot of each, and send all clients to one. Restore all members from its snapshot, each "
        "with its own --name and --initial-advertise-peer-urls and the same --initial-cluster (operator.md)");
    SAY(finding, check, "member list shows all members at every endpoint");
}

/* A member publishes its name and client URL under the id that its data directory has. */
void rule_same_name(struct triage *triage)
{
    const struct model *model = triage->model;
    for (size_t i = 1; i < model->member_count; i++) {
        const struct model_member *a = model->members[i - 1], *b = model->members[i]; /* sorted by name */
        if (!a->listed || !b->listed || a->name[0] == 0 || strcmp(a->name, b->name) != 0) continue;
        bool is_copy =
            a->client_url[0] != 0 && strcmp(a->client_url, b->client_url) == 0 && !(a->is_up && b->is_up);
        struct model_finding *finding =
            triage_add(triage, is_copy ? MODEL_ALERT : MODEL_NOTE, a->id, "two members are called %s%s",
                       LABEL(a), is_copy ? " and have one client URL" : "");
        triage_show(finding, "%" PRIx64 " has the peer URL %s", a->id, a->peer_url);
        triage_show(finding, "%" PRIx64 " has the peer URL %s", b->id, b->peer_url);
        SAY(finding, cause, "%s",
            is_copy ? "it was started on the data directory of the other one, or on a copy, and has taken "
                      "that one's id"
                    : "both were started with the same --name");
        SAY(finding, advice, "%s",
            is_copy ? "stop it, and start it on its own directory; if that is lost, replace the member "
                      "(operator.md). Then restart the other one"
                    : "restart one with a name of its own");
        triage_command(triage, finding, "member list -w table");
        SAY(finding, check, "member list shows each name once");
        finding->can_explain = is_copy;
        if (is_copy) finding->resource = RESOURCE(DATA);
    }
}

/* A member ends once it hears of its removal. One that the others cannot tell runs on, without a leader. */
void rule_member_removed(struct triage *triage)
{
    const struct model *model = triage->model;
    if (!model->member_list.good || model->leader == 0) return;
    for (size_t i = 0; i < model->member_count; i++) {
        const struct model_member *member = model->members[i];
        bool is_leaderless =
            member->is_up ? member->leader == 0 : member->has_id && model_member_waits(member);
        if (!is_leaderless || member->listed || triage_is_explained(triage, i)) continue;
        struct model_finding *finding =
            triage_add(triage, MODEL_WARNING, member->serial,
                       "the member at %.80s was removed from the cluster, but still runs", member->endpoint);
        triage_show(finding, "its id %" PRIx64 " is not in the member list, and it knows no leader",
                    member->id);
        SAY(finding, cause, "it was removed while the others could not reach it");
        SAY(finding, advice, "take it out of the clients' endpoints, and stop it: its data is out of date");
        triage_command(triage, finding, "member list -w table");
        SAY(finding, check, "every endpoint is a member's client URL");
        triage_explain(triage, i);
    }
}

void rule_learner_ready(struct triage *triage)
{
    const struct model *model = triage->model;
    for (size_t i = 0; i < model->member_count; i++) {
        const struct model_member *member = model->members[i];
        if (!member->is_up || !member->is_learner || !(member->lag < LEARNER_CLOSE)) continue;
        /* While nothing is written, a learner that is cut off does not lag either. */
        if (member->leader == 0 || triage_is_explained(triage, i) || model->verdict.writes != MODEL_YES)
            continue;
        struct model_finding *finding =
            triage_add(triage, MODEL_NOTE, member->serial,
                       "the learner %s has caught up but was not promoted", LABEL(member));
        triage_show(finding, "%s entries behind the leader; it does not vote", units_count(member->lag).text);
        SAY(finding, cause, "member promote was not run after the learner had caught up");
        SAY(finding, advice, "promote it, so that it counts toward the quorum");
        triage_command(triage, finding, "member promote %" PRIx64, member->id);
        SAY(finding, check, "member list no longer shows it as a learner");
    }
}

void rule_even_voters(struct triage *triage)
{
    const struct model *model = triage->model;
    size_t quorum = model->voters / 2 + 1;
    if (model->member_list.answered == 0 || model->voters == 0 || model->voters % 2 != 0) return;
    for (size_t i = 0; i < triage->count; i++)
        if (strcmp(triage->found[i].id, "member-unstarted") == 0 ||
            strcmp(triage->found[i].id, "member-joining") == 0 || triage->found[i].severity == MODEL_ALERT)
            return;
    struct model_finding *finding =
        triage_add(triage, MODEL_NOTE, 0, "%zu voters tolerate no more failures than %zu", model->voters,
                   model->voters - 1);
    triage_show(finding, "%zu must agree, %zu may fail", quorum, model->voters - quorum);
    triage_say_error(finding, "", "a change of members that is not complete, a cluster that was founded so");
    SAY(finding, advice, "%s",
        model->voters == 2
            ? "add a third: with two, the failure of either stops all writes"
            : "add one, or remove one: an odd number tolerates as many failures at a lower cost");
    triage_command(triage, finding, "member list -w table");
    SAY(finding, check, "the number of voters is odd");
}

/* ---- Versions ---- */

static int minor_of(const struct model_member *member)
{
    int major, minor;
    if (!member->is_up || sscanf(member->version, "%d.%d", &major, &minor) != 2) return 0;
    return major * 1000 + minor;
}

void rule_versions_mixed(struct triage *triage)
{
    const struct model *model = triage->model;
    const struct model_member *oldest = NULL, *newest = NULL;
    for (size_t i = 0; i < model->member_count; i++) {
        const struct model_member *member = model->members[i];
        if (!member->is_up) continue;
        if (oldest == NULL || strverscmp(member->version, oldest->version) < 0) oldest = member;
        if (newest == NULL || strverscmp(member->version, newest->version) > 0) newest = member;
    }
    if (oldest == NULL || strcmp(oldest->version, newest->version) == 0) return;
    struct model_finding *finding =
        triage_add(triage, MODEL_NOTE, 0, "members run different versions: %s and %s", oldest->version,
                   newest->version);
    for (size_t i = 0; i < model->member_count; i++)
        if (model->members[i]->is_up)
            triage_show(finding, "%s runs %s", LABEL(model->members[i]), model->members[i]->version);
    SAY(finding, cause, "an upgrade is under way or was never completed");
    SAY(finding, advice,
        "upgrade %s next: new features are enabled only once all members run the new version", LABEL(oldest));
    if (newest->downgrade_to[0] != 0) {
        SAY(finding, cause, "a downgrade to %s is under way", newest->downgrade_to);
        SAY(finding, advice, "restart %s with the older release next", LABEL(newest));
    }
    triage_command(triage, finding, "endpoint status --cluster -w table");
    SAY(finding, check, "all members report the same version");
}

static int cluster_version(const struct model *model)
{
    for (size_t i = 0; i < model->member_count; i++)
        if (model->members[i]->is_up && model->members[i]->has_metrics) {
            int version = model_scrape(model->members[i], 0)->cluster_version;
            if (version > 0) return version;
        }
    return 0;
}

/* This program keeps a cluster that it has taken over from etcd 3.5 at version 3.5, so that etcd 3.5 can take
 * it back. That is no fault. */
static bool is_held_on_purpose(const struct model *model, int cluster)
{
    for (size_t i = 0; i < model->member_count; i++) {
        const struct model_member *member = model->members[i];
        if (member->is_up && member->has_metrics && !model_scrape(member, 0)->is_written_in_go)
            return cluster == 3005;
    }
    return false;
}

/* All members support a newer cluster version than the current one. */
void rule_version_held_back(struct triage *triage)
{
    const struct model *model = triage->model;
    int least = 0, cluster = cluster_version(model);
    const char *downgrade = "";
    for (size_t i = 0; i < model->member_count; i++) {
        int version = minor_of(model->members[i]);
        if (model->members[i]->listed && version == 0) return; /* the missing member may be the reason */
        if (version > 0 && (least == 0 || version < least)) least = version;
        if (version > 0 && model->members[i]->downgrade_to[0] != 0)
            downgrade = model->members[i]->downgrade_to;
    }
    if (cluster == 0 || cluster >= least || (downgrade[0] == 0 && is_held_on_purpose(model, cluster))) return;
    struct model_finding *finding =
        triage_add(triage, MODEL_NOTE, 0,
                   "the cluster stays at version %d.%d, though all members run %d.%d or newer",
                   cluster / 1000, cluster % 1000, least / 1000, least % 1000);
    if (downgrade[0] != 0) {
        triage_show(finding, "a downgrade to %s is enabled", downgrade);
        SAY(finding, cause, "a downgrade was started but not completed");
        SAY(finding, advice,
            "complete it by restarting the members with the older release, one by one; or cancel it");
        triage_command(triage, finding, "downgrade cancel");
    } else {
        SAY(finding, cause,
            "an upgrade has just finished, or the leader could not ask all members for their version");
        SAY(finding, advice, "wait a minute; then look for \"cluster version\" in the leader's log");
        triage_command(triage, finding, "endpoint status --cluster -w table");
    }
    SAY(finding, check, "etcd_cluster_version shows %d.%d", least / 1000, least % 1000);
}

/* ---- Certificates ---- */

/* Days until the member's certificate expires; NAN: unknown, or it has none. */
static double seconds_left(const struct model *model, const struct model_member *member)
{
    if (!member->is_up || !member->has_metrics) return NAN;
    return model_scrape(member, 0)->certificate_ends - (double)model->wall / 1e9;
}

/* "expires in 5 days", "expires in 47m", "has expired 3h ago". */
static struct unit_text expiry(double seconds)
{
    struct unit_text text;
    struct unit_text time = units_age((int64_t)(fabs(seconds) * 1e9));
    if (seconds < 0)
        triage_write(text.text, sizeof(text.text), "expired %.10s ago", time.text);
    else if (seconds < 2 * DAY)
        triage_write(text.text, sizeof(text.text), "expires in %.10s", time.text);
    else
        triage_write(text.text, sizeof(text.text), "expires in %.0f days", floor(seconds / DAY));
    return text;
}

static bool has_expiring_file(const struct model *model, const struct model_member *member)
{
    const struct scrape *scrape = model_scrape(member, 0);
    return member->is_up && member->has_metrics && scrape->file_days < CERTIFICATE_SOON &&
           !(seconds_left(model, member) < (scrape->file_days + 2) * DAY);
}

/* Our members also tell of the certificates that clients never see: those for peers, and the authorities. Members
 * that name the same file and day share a finding. */
static void warn_of_files(struct triage *triage)
{
    const struct model *model = triage->model;
    uint64_t told = 0;
    for (size_t i = 0; i < model->member_count; i++) {
        const struct scrape *scrape = model_scrape(model->members[i], 0);
        struct triage_names names = {.count = 0};
        if ((told >> i & 1) != 0 || !has_expiring_file(model, model->members[i])) continue;
        for (size_t k = i; k < model->member_count; k++) {
            const struct scrape *other = model_scrape(model->members[k], 0);
            if (!has_expiring_file(model, model->members[k]) ||
                fabs(other->file_days - scrape->file_days) >= 1 ||
                strcmp(other->expiring_file, scrape->expiring_file) != 0)
                continue;
            triage_name(&names, model->members[k]);
            told |= UINT64_C(1) << k;
        }
        struct model_finding *finding =
            triage_add(triage, MODEL_WARNING, model->members[i]->serial,
                       "a certificate of %s has expired: %s", names.text, scrape->expiring_file);
        if (names.count > 1) finding->member = 0;
        if (scrape->file_days >= 0)
            SAY(finding, text, "a certificate of %s expires within %.0f day%s: %s", names.text,
                scrape->file_days + 1, scrape->file_days > 0 ? "s" : "", scrape->expiring_file);
        triage_show(finding, "open connections go on after that, but new ones that need it fail");
        SAY(finding, cause, "it is not renewed, or the renewed files do not reach the member");
        SAY(finding, advice,
            "replace that file and its key; openssl x509 -noout -enddate -in FILE shows the date. If it is "
            "an authority, first let all members and clients trust both the old and the new one");
        SAY(finding, check, "this finding disappears");
    }
}

void rule_certificate_expires(struct triage *triage)
{
    const struct model *model = triage->model;
    const struct model_member *first = NULL;
    double least = NAN;
    warn_of_files(triage);
    for (size_t i = 0; i < model->member_count; i++) {
        double left = seconds_left(model, model->members[i]);
        if (isnan(left) || left >= least) continue;
        least = left;
        first = model->members[i];
    }
    if (!(least <= CERTIFICATE_SOON * DAY)) return;
    struct model_finding *finding =
        triage_add(triage, least < CERTIFICATE_AT_ONCE * DAY ? MODEL_ALERT : MODEL_WARNING, first->serial,
                   "the certificate of %s %s", LABEL(first), expiry(least).text);
    for (size_t i = 0; i < model->member_count; i++) {
        double left = seconds_left(model, model->members[i]);
        if (!isnan(left)) triage_show(finding, "%s: %s", LABEL(model->members[i]), expiry(left).text);
    }
    if (least < 0) triage_show(finding, "clients that are connected go on, but no new ones get in");
    SAY(finding, cause, "it is not renewed, or the renewed files do not reach the member");
    SAY(finding, advice,
        "replace the certificate and key files; etcd reads them for each connection. Check the peer "
        "certificates, too");
    triage_command_to(finding, first, "endpoint status -w table");
    SAY(finding, check, "this finding disappears within a quarter of a minute");
}

/* ---- Other findings ---- */

void rule_metrics_unread(struct triage *triage)
{
    const struct model *model = triage->model;
    struct triage_names names = {.count = 0};
    const struct model_member *first = NULL;
    for (size_t i = 0; i < model->member_count; i++) {
        const struct model_member *member = model->members[i];
        if (!member->is_up || !member->metrics.asked || member->metrics.good) continue;
        /* A member that ends between two questions fails only the second. */
        if (triage_is_explained(triage, i) || member->metrics.trouble == MODEL_REFUSED ||
            (member->metrics.trouble == MODEL_HANGS && member->experience.is_bad))
            continue;
        triage_name(&names, member);
        if (first == NULL) first = member;
    }
    if (first == NULL) return;
    struct model_finding *finding =
        triage_add(triage, MODEL_NOTE, 0, "/metrics cannot be read: %s", names.text);
    triage_show(finding, "%s: %.120s", LABEL(first), first->metrics.why);
    triage_say_error(
        finding, first->metrics.why,
        "a proxy that forwards only gRPC, a member that serves HTTP elsewhere (--listen-client-http-urls)");
    if (first->peer_url[0] != 0 && model_same_endpoint(first->endpoint, first->peer_url))
        SAY(finding, cause, "the endpoint is its peer port, not its client port");
    SAY(finding, advice,
        "use the members' own client URLs. If these are, give each member's --listen-client-http-urls or "
        "--listen-metrics-urls as a further endpoint. Without metrics, disks, peer connections and rates "
        "cannot be judged");
    SAY(finding, check, "the columns of the overview have no \"?\"");
    if (strstr(first->metrics.why, "status 421") != NULL) {
        SAY(finding, cause, "the name in the endpoint is not in the member's --host-whitelist");
        SAY(finding, advice, "use one of those names, or add this one");
    }
    if (first->metrics.trouble != MODEL_HANGS) return;
    /* A proxy would refuse the request. */
    if (first->metrics.answered == 0 || first->metrics.failures > 1) finding->severity = MODEL_WARNING;
    finding->member = first->serial;
    SAY(finding, cause,
        "%s answers on an open connection, but not on another: it has no file descriptors left, or is "
        "overloaded; or the network drops large packets",
        LABEL(first));
    SAY(finding, advice,
        "on its host, run ss -ltn (a Recv-Q at its port: it accepts nobody), and read the end of its log");
}

void rule_members_dropped(struct triage *triage)
{
    if (triage->model->endpoints_dropped == 0) return;
    struct model_finding *finding =
        triage_add(triage, MODEL_NOTE, 0, "more than %d members: the others are ignored", MODEL_MEMBERS_MAX);
    SAY(finding, cause,
        "the endpoints belong to several clusters, or some are no members: etcd is designed for 3 to 7");
    SAY(finding, advice, "specify fewer endpoints");
    SAY(finding, check, "this finding disappears");
}
