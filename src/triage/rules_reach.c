/* Rules about which members answer, and which reach each other. */
#include "base/duration.h"
#include "triage/rules.h"
#include "triage/units.h"

#include <inttypes.h>
#include <math.h>
#include <string.h>

#define LABEL(member) model_member_label(member).text
#define SILENCE       (3 * SECOND) /* in which nothing arrives over a connection that is cut */

static bool is_asked(const struct model_member *member)
{
    return member->status.asked && !member->is_foreign;
}

/* Adds evidence such as "m2: connection refused, since 12:04:31". */
static void show_silence(struct model_finding *finding, const struct model_member *member)
{
    const char *why = member->status.why[0] == 0 ? "no answer in time" : member->status.why;
    if (member->status.answered == 0)
        triage_show(finding, "%s: %.110s", LABEL(member), why);
    else
        triage_show(finding, "%s: %.90s, since %s", LABEL(member), why, units_clock(member->down_since).text);
}

/* The members that are silent for this reason and not yet explained, as a bit mask. */
static uint64_t silent_members(const struct triage *triage, enum model_trouble trouble)
{
    uint64_t found = 0;
    const struct model *model = triage->model;
    for (size_t i = 0; i < model->member_count; i++) {
        const struct model_member *member = model->members[i];
        if (triage_is_explained(triage, i) || member->is_up || member->trouble != trouble) continue;
        found |= UINT64_C(1) << i;
    }
    return found;
}

static void name_all(const struct triage *triage, uint64_t which, struct triage_names *names)
{
    for (size_t i = 0; i < triage->model->member_count; i++)
        if ((which >> i & 1) != 0) triage_name(names, triage->model->members[i]);
}

static void show_all(const struct triage *triage, uint64_t which, struct model_finding *finding)
{
    for (size_t i = 0; i < triage->model->member_count; i++)
        if ((which >> i & 1) != 0) show_silence(finding, triage->model->members[i]);
}

/* ---- Access ---- */

void rule_two_clusters(struct triage *triage)
{
    const struct model *model = triage->model;
    for (size_t i = 0; i < model->member_count; i++) {
        const struct model_member *member = model->members[i];
        if (!member->is_foreign || triage_is_explained(triage, i)) continue;
        struct model_finding *finding =
            triage_add(triage, MODEL_ALERT, member->cluster_id,
                       "endpoints of two clusters: %.60s belongs to another one", member->endpoint);
        for (size_t k = 0; k < model->member_count; k++) {
            const struct model_member *other = model->members[k];
            if (!other->from_user || other->cluster_id == 0) continue;
            triage_show(finding, "%.70s is in cluster %" PRIx64, other->endpoint, other->cluster_id);
            if (other->cluster_id == member->cluster_id) triage_explain(triage, k);
        }
        SAY(finding, cause,
            "--endpoints or ETCDCTL_ENDPOINTS names a member of another cluster, or that member was "
            "restarted with an empty data directory");
        SAY(finding, advice, "remove %.80s from the endpoints; until then only its status is read",
            member->endpoint);
        triage_command(triage, finding, "member list -w table");
        SAY(finding, check, "endpoint status -w json shows the same cluster_id for all endpoints");
    }
}

/* Releases before 3.6 return their status without a login, but nothing else. */
static bool wants_login(const struct model_fetch *fetch)
{
    return fetch->asked && !fetch->good &&
           (fetch->trouble == MODEL_LOGIN || fetch->trouble == MODEL_LOGIN_REFUSED);
}

void rule_login_needed(struct triage *triage)
{
    const struct model *model = triage->model;
    uint64_t refused = silent_members(triage, MODEL_LOGIN_REFUSED) | silent_members(triage, MODEL_FORBIDDEN);
    uint64_t which = silent_members(triage, MODEL_LOGIN) | refused;
    if (which == 0 && !wants_login(&model->access)) return;
    bool is_refused = refused != 0 || (which == 0 && model->access.trouble == MODEL_LOGIN_REFUSED);
    struct model_finding *finding =
        triage_add(triage, which == 0 ? MODEL_WARNING : MODEL_ALERT, 0, "%s",
                   is_refused ? "login refused: wrong user or password, or missing permissions"
                              : "login needed: authentication is enabled, and no user was given");
    show_all(triage, which, finding);
    if (which == 0) triage_show(finding, "reading keys: %.120s", model->access.why);
    SAY(finding, cause, "%s",
        is_refused ? "a mistyped name or password, or a user without the role root"
                   : "the cluster has authentication enabled");
    SAY(finding, advice, "start again with --user=NAME, or set ETCDCTL_USER");
    triage_command(triage, finding, "--user=root endpoint status -w table");
    SAY(finding, check, "the top line shows the cluster's health");
    triage->explained |= which;
}

/* The members that still answer on an old connection but accept no new one for this reason. */
static uint64_t closed_members(const struct triage *triage, enum model_trouble trouble)
{
    uint64_t found = 0;
    for (size_t i = 0; i < triage->model->member_count; i++) {
        const struct model_member *member = triage->model->members[i];
        bool is_closed = member->is_up && member->metrics.asked && !member->metrics.good;
        if (is_closed && member->metrics.trouble == trouble) found |= UINT64_C(1) << i;
    }
    return found;
}

static void report_tls_failure(struct triage *triage, enum model_trouble trouble, const char *what,
                               const char *cause, const char *advice)
{
    struct triage_names names = {.count = 0};
    uint64_t silent = silent_members(triage, trouble), closed = closed_members(triage, trouble);
    uint64_t which = silent | closed;
    if (which == 0) return;
    name_all(triage, which, &names);
    struct model_finding *finding = triage_add(triage, MODEL_ALERT, 0, "%s: %s", what, names.text);
    show_all(triage, silent, finding);
    for (size_t i = 0; i < triage->model->member_count; i++)
        if ((closed >> i & 1) != 0)
            triage_show(finding, "%s: %.110s", LABEL(triage->model->members[i]),
                        triage->model->members[i]->metrics.why);
    if (closed != 0) triage_show(finding, "clients that are connected go on, but no new ones get in");
    SAY(finding, cause, "%s", cause);
    SAY(finding, advice, "%s", advice);
    triage_command(triage, finding, "--insecure-skip-tls-verify endpoint status -w table");
    SAY(finding, check, "the member answers without --insecure-skip-tls-verify");
    triage->explained |= which;
}

void rule_certificate_expired(struct triage *triage)
{
    report_tls_failure(
        triage, MODEL_EXPIRED, "certificate expired",
        "it was not renewed in time, or this machine's clock is wrong",
        "replace the certificate and key files (--cert-file, --key-file); etcd reads them for each "
        "connection, so no restart is needed");
}

void rule_certificate_refused(struct triage *triage)
{
    report_tls_failure(
        triage, MODEL_TLS, "the TLS handshake fails",
        "an untrusted CA, a name that is not in the certificate, a missing client certificate, or "
        "http:// instead of https://",
        "compare --cacert, --cert, --key and the scheme of the endpoints with the member's flags");
}

/* ---- Silent members ---- */

/* The voters that do not answer. */
static uint64_t missing_voters(const struct triage *triage)
{
    uint64_t missing = 0;
    const struct model *model = triage->model;
    for (size_t i = 0; i < model->member_count; i++) {
        const struct model_member *member = model->members[i];
        if (member->listed && !member->is_learner && !member->is_up) missing |= UINT64_C(1) << i;
    }
    return missing;
}

/* Sets a command that asks every member by its address, since without a quorum the member list cannot be
 * read. */
static void set_command_for_all(const struct model *model, struct model_finding *finding, const char *command)
{
    char list[MODEL_TEXT] = "";
    size_t used = 0;
    for (size_t i = 0; i < model->member_count; i++) {
        const char *endpoint = model->members[i]->endpoint;
        size_t size = strlen(endpoint);
        if (model->members[i]->is_foreign || !triage_is_word(bytes_from_string(endpoint))) continue;
        if (used + size + 2 > sizeof(list)) break;
        triage_write(list + used, sizeof(list) - used, "%s%s", used > 0 ? "," : "", endpoint);
        used = strlen(list);
    }
    if (used > 0) SAY(finding, command, "--endpoints=%s %s", list, command);
}

void rule_quorum_lost(struct triage *triage)
{
    const struct model *model = triage->model;
    uint64_t missing = missing_voters(triage);
    struct triage_names names = {.count = 0};
    if (model->verdict.reads != MODEL_NO || model->voters_up > model->voters / 2) return;
    name_all(triage, missing, &names);
    struct model_finding *finding =
        triage_add(triage, MODEL_ALERT, 0, "quorum lost: %zu of %zu voters answer, %zu are needed",
                   model->voters_up, model->voters, model->voters / 2 + 1);
    show_all(triage, missing, finding);
    SAY(finding, cause,
        "etcd or its host is down on too many members, so writes and linearizable reads wait");
    SAY(finding, advice,
        "start etcd on %s. Only if their data is lost for good: restore the newest snapshot, or restart a "
        "survivor "
        "with --force-new-cluster (operator.md)",
        names.text);
    set_command_for_all(model, finding, "endpoint status -w table");
    SAY(finding, check, "the top line says \"write ok\"");
    triage->explained |= missing;
}

void rule_nothing_reachable(struct triage *triage)
{
    const struct model *model = triage->model;
    uint64_t which = 0;
    if (model->members_up > 0) return;
    for (size_t i = 0; i < model->member_count; i++)
        if (is_asked(model->members[i]) && !triage_is_explained(triage, i)) which |= UINT64_C(1) << i;
    if (which == 0) return;
    struct model_finding *finding =
        triage_add(triage, MODEL_ALERT, 0, "nothing answers at %s",
                   model->member_count == 1 ? model->members[0]->endpoint : "any endpoint");
    show_all(triage, which, finding);
    const char *cause =
        which == silent_members(triage, MODEL_REFUSED)
            ? "etcd is not running there, or it listens on another address (--listen-client-urls)"
        : which == silent_members(triage, MODEL_HANGS)
            ? "the processes are stopped or stuck, or another program uses the port"
            : "a wrong name or address, a firewall, or hosts that are down";
    SAY(finding, cause, "%s", cause);
    SAY(finding, advice,
        "compare --endpoints with the members' --listen-client-urls, then check etcd on a member's host: "
        "systemctl status etcd");
    set_command_for_all(model, finding, "endpoint health");
    SAY(finding, check, "an endpoint answers; only then is it known whether the cluster works");
    triage->explained |= which;
}

void rule_member_unstarted(struct triage *triage)
{
    const struct model *model = triage->model;
    for (size_t i = 0; i < model->member_count; i++) {
        const struct model_member *member = model->members[i];
        if (!member->listed || member->name[0] != 0 || member->is_up) continue;
        if (!triage_is_explained(triage, i)) {
            bool counts = !member->is_learner;
            struct model_finding *finding =
                triage_add(triage, counts ? MODEL_WARNING : MODEL_NOTE, member->serial,
                           "member %" PRIx64 " was added and has never started", member->id);
            triage_show(finding, "peer URL %.100s; no name, no client URL", member->peer_url);
            if (counts)
                triage_show(finding, "it counts as a voter: %zu of %zu are needed, %zu answer",
                            model->voters / 2 + 1, model->voters, model->voters_up);
            SAY(finding, cause,
                "etcd was not started after member add, or its flags do not match the added member");
            SAY(finding, advice,
                "start it with --initial-cluster-state=existing and the --initial-cluster that member add "
                "printed, or "
                "remove it");
            triage_command(triage, finding, "member remove %" PRIx64, member->id);
            SAY(finding, check, "member list shows its name");
        }
        triage_explain(triage, i);
    }
}

/* One finding per member, since each has its own host and its own reason. */
static void report_silent_members(struct triage *triage, enum model_trouble trouble, const char *what,
                                  const char *cause, const char *advice)
{
    const struct model *model = triage->model;
    uint64_t which = silent_members(triage, trouble);
    for (size_t i = 0; i < model->member_count; i++) {
        const struct model_member *member = model->members[i];
        if ((which >> i & 1) == 0 || !member->listed) continue;
        bool at_risk = !member->is_learner && model->verdict.spare == 0;
        struct model_finding *finding =
            triage_add(triage, at_risk ? MODEL_ALERT : MODEL_WARNING, member->serial, "%s %s%s",
                       LABEL(member), what, at_risk ? ": no other member may fail now" : "");
        show_silence(finding, member);
        const struct model_member *leader = model_member_by_id(model, model->leader);
        if (leader != NULL && leader->has_metrics)
            triage_show(finding, "the leader %s %s", LABEL(leader),
                        member->is_connected ? "is still connected to it" : "does not reach it either");
        SAY(finding, cause, "%s", cause);
        SAY(finding, advice, "%s", advice);
        triage_command_to(finding, member, "endpoint health");
        SAY(finding, check, "%s answers again, and its lag goes to 0", LABEL(member));
        triage_explain(triage, i);
    }
}

void rule_member_down(struct triage *triage)
{
    report_silent_members(
        triage, MODEL_REFUSED, "is down",
        "etcd is not running on its host: nothing listens at its client URL",
        "check systemctl status etcd and journalctl -u etcd on its host, and start it. If its data "
        "is lost, run member remove, then add it again with an empty data directory");
}

void rule_member_hangs(struct triage *triage)
{
    report_silent_members(
        triage, MODEL_HANGS, "hangs: it accepts connections but does not answer",
        "the process is stopped (SIGSTOP, a debugger, a frozen container), or it waits for a disk "
        "that does not respond",
        "run ps -o stat,wchan -C etcd on its host (T: stopped, continue it with kill -CONT; D: "
        "waiting for the disk, see dmesg)");
}

void rule_member_unreachable(struct triage *triage)
{
    static const char cause[] = "its host or the network to it is down, or a firewall drops the packets";
    static const char advice[] = "check that its host is up, then check the network path to it";
    report_silent_members(triage, MODEL_UNREACHABLE, "is unreachable", cause, advice);
    report_silent_members(triage, MODEL_OTHER_TROUBLE, "does not answer like an etcd member",
                          "something other than this member answers there",
                          "compare its client URL with its --listen-client-urls");
}

/* An endpoint from the command line that is not a member's. */
void rule_endpoint_dead(struct triage *triage)
{
    const struct model *model = triage->model;
    for (size_t i = 0; i < model->member_count; i++) {
        const struct model_member *member = model->members[i];
        if (member->listed || member->is_up || !is_asked(member) || triage_is_explained(triage, i)) continue;
        struct model_finding *finding =
            triage_add(triage, MODEL_WARNING, member->serial,
                       "no member is known at %.100s, and none answers", member->endpoint);
        show_silence(finding, member);
        SAY(finding, cause, "a mistyped address, or a member that was removed");
        SAY(finding, advice, "remove it from --endpoints: clients lose time trying it");
        triage_command(triage, finding, "member list -w table");
        SAY(finding, check, "every endpoint is a member's client URL");
        triage_explain(triage, i);
    }
}

/* ---- Connections between members ---- */

/* Whether the member runs, but its advertised client URL leads nowhere or to another member. */
static bool has_wrong_client_url(const struct model_member *member)
{
    bool is_other = member->advertised.good && member->advertised_id != member->id;
    if (member->is_up) return is_other || (member->advertised.asked && !member->advertised.good);
    return is_other || (member->is_connected && !member->from_user && member->trouble != MODEL_HANGS &&
                        member->trouble != MODEL_TLS && member->trouble != MODEL_LOGIN);
}

/* If an address merely times out here it may still work for other clients (port forwarding, internal names),
 * so that is only a note. */
static enum model_severity wrong_client_url_severity(const struct model_member *member)
{
    enum model_trouble trouble = member->is_up ? member->advertised.trouble : member->status.trouble;
    return member->advertised.good || trouble == MODEL_REFUSED ? MODEL_WARNING : MODEL_NOTE;
}

void rule_client_url_wrong(struct triage *triage)
{
    const struct model *model = triage->model;
    for (size_t i = 0; i < model->member_count; i++) {
        const struct model_member *member = model->members[i];
        if (!member->listed || member->client_url[0] == 0 || triage_is_explained(triage, i) ||
            !has_wrong_client_url(member))
            continue;
        struct model_finding *finding =
            triage_add(triage, wrong_client_url_severity(member), member->serial,
                       "%s cannot be reached at the client URL that it advertises: %.70s", LABEL(member),
                       member->client_url);
        if (member->advertised.good)
            triage_show(finding, "member %" PRIx64 " answers there, not %" PRIx64, member->advertised_id,
                        member->id);
        else
            triage_show(finding, "error: %.120s",
                        member->is_up ? member->advertised.why : member->status.why);
        if (member->is_up)
            triage_show(finding, "%s itself answers at %.80s", LABEL(member), member->endpoint);
        else
            triage_show(finding, "the leader is connected to %s, so it is running", LABEL(member));
        SAY(finding, cause,
            "--advertise-client-urls is wrong, or the address cannot be reached from here. Clients that take "
            "their endpoints from the member list do not find this member");
        SAY(finding, advice, "restart %s with an --advertise-client-urls that clients can reach",
            LABEL(member));
        triage_command(triage, finding, "member list -w table");
        SAY(finding, check, "endpoint health --cluster lists it as healthy");
        triage_explain(triage, i);
    }
}

/* Whether `from` reports a connection to `to`; NAN: it reports nothing. */
static double reaches(const struct model_member *from, const struct model_member *to)
{
    const struct scrape_peer *peer = from->has_metrics ? scrape_peer(model_scrape(from, 0), to->id) : NULL;
    return peer == NULL ? NAN : peer->active;
}

/* Both members answer us, and neither is connected to the other. */
static bool is_disconnected(const struct model_member *a, const struct model_member *b)
{
    return a != b && a->is_up && b->is_up && reaches(a, b) == 0 && reaches(b, a) == 0;
}

/* Whether `member` has received anything from the other one lately. Members exchange something every two
 * seconds even if there is nothing to say. */
static bool hears(const struct model_member *member, uint64_t other)
{
    const struct scrape *now = model_scrape(member, 0);
    const struct scrape_peer *last = member->has_metrics ? scrape_peer(now, other) : NULL;
    for (size_t age = 1; last != NULL && age < member->scrape_count; age++) {
        const struct scrape *scrape = model_scrape(member, age);
        const struct scrape_peer *before = scrape_peer(scrape, other);
        if (before != NULL && before->received < last->received) return true;
        if (now->at - scrape->at >= SILENCE) return false;
    }
    return false;
}

/* The members that `member` has lost contact with. Some releases take minutes to give up a dead connection,
 * so a member that knows no leader counts as cut off from all that it does not hear. If it hears the leader,
 * the connection is slow, but not cut. */
static uint64_t lost_by(const struct model *model, const struct model_member *member)
{
    uint64_t lost = 0;
    bool is_cut_off = member->is_isolated && !hears(member, model->leader);
    for (size_t i = 0; i < model->member_count; i++) {
        const struct model_member *other = model->members[i];
        if (other == member || !other->is_up) continue;
        if ((is_cut_off && !hears(member, other->id)) || is_disconnected(member, other))
            lost |= UINT64_C(1) << i;
    }
    return lost;
}

static void show_lost(struct model_finding *finding, const struct model_member *from,
                      const struct model_member *to)
{
    const struct scrape_peer *now = scrape_peer(model_scrape(from, 0), to->id),
                             *before = scrape_peer(model_scrape(from, from->scrape_count - 1), to->id);
    double lost = now != NULL && before != NULL ? now->sent_failures - before->sent_failures : NAN;
    triage_show(finding, "%s and %s are not connected; messages lost lately: %s", LABEL(from), LABEL(to),
                units_count(lost).text);
}

/* The member that has lost the most others; on a tie, not the leader. */
static const struct model_member *most_lost(const struct model *model, size_t *at)
{
    const struct model_member *worst = NULL;
    int most = 0;
    for (size_t i = 0; i < model->member_count; i++) {
        const struct model_member *member = model->members[i];
        int count = member->is_up && member->listed ? __builtin_popcountll(lost_by(model, member)) : 0;
        if (count < most || count == 0 || (count == most && member->id == model->leader)) continue;
        most = count;
        worst = member;
        *at = i;
    }
    return worst;
}

void rule_partition(struct triage *triage)
{
    const struct model *model = triage->model;
    struct triage_names others = {.count = 0};
    size_t at = 0;
    const struct model_member *worst = most_lost(model, &at);
    if (worst == NULL || triage_is_explained(triage, at)) return;
    uint64_t lost = lost_by(model, worst);
    name_all(triage, lost, &others);
    bool is_bad = model->leader == 0 || model->verdict.spare == 0;
    struct model_finding *finding =
        triage_add(triage, is_bad ? MODEL_ALERT : MODEL_WARNING, worst->serial,
                   "the network between members is cut: %s does not reach %s", LABEL(worst), others.text);
    if (worst->leader == 0)
        triage_show(finding, "%s knows no leader, in term %" PRIu64, LABEL(worst), worst->term);
    for (size_t i = 0; i < model->member_count; i++)
        if ((lost >> i & 1) != 0 && is_disconnected(worst, model->members[i]))
            show_lost(finding, worst, model->members[i]);
    triage_show(finding, "all of them answer at their client URLs");
    SAY(finding, cause,
        "a firewall or a routing problem between the peer URLs, or peer certificates that are not accepted");
    SAY(finding, advice, "from the host of %s, try to connect to the peer URLs of %s, and the reverse",
        LABEL(worst), others.text);
    triage_command(triage, finding, "member list -w table");
    SAY(finding, check, "%s follows the leader again, and etcd_network_active_peers is 1 on both sides",
        LABEL(worst));
    triage_explain(triage, at);
}

/* The connection works in one direction only: the member reaches the others, but they do not reach it. */
void rule_peer_url_wrong(struct triage *triage)
{
    const struct model *model = triage->model;
    for (size_t i = 0; i < model->member_count; i++) {
        const struct model_member *member = model->members[i];
        size_t missed = 0, reached = 0;
        if (!member->listed || triage_is_explained(triage, i)) continue;
        for (size_t k = 0; k < model->member_count; k++) {
            const struct model_member *other = model->members[k];
            if (k == i || !other->is_up || triage_is_explained(triage, k)) continue;
            if (reaches(other, member) == 0 && reaches(member, other) > 0) missed++;
            if (reaches(other, member) > 0) reached++;
        }
        if (missed == 0 || reached > 0 || !member->is_up) continue;
        struct model_finding *finding = triage_add(triage, MODEL_WARNING, member->serial,
                                                   "the other members do not reach %s at its peer URL: %.80s",
                                                   LABEL(member), member->peer_url);
        triage_show(finding, "it is connected to %zu members that are not connected to it", missed);
        SAY(finding, cause, "the peer URL in the member list is wrong, or a firewall blocks that port");
        SAY(finding, advice,
            "run member update with a peer URL that the other members can reach (see its "
            "--listen-peer-urls)");
        triage_command(triage, finding, "member list -w table");
        SAY(finding, check, "etcd_network_active_peers is 1 on all members");
        triage_explain(triage, i);
    }
}

void rule_no_leader(struct triage *triage)
{
    const struct model *model = triage->model;
    if (model->members_up == 0 || model->leader != 0 || model->voters_up <= model->voters / 2) return;
    for (size_t i = 0; i < triage->count; i++)
        if (strcmp(triage->found[i].id, "partition") == 0) return;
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
    set_command_for_all(model, finding, "endpoint status -w table");
    SAY(finding, check, "the top line says \"write ok\"");
}
