/* Rules about why this client is not let in: another cluster, a login, certificates. */
#include "base/duration.h"
#include "triage/error_signs.h"
#include "triage/listening.h"
#include "triage/silent.h"
#include "triage/units.h"

#include <inttypes.h>
#include <string.h>

#define SUCCESSOR_NEWS (10 * MINUTE)

static void say_shared_address(struct model_finding *finding, const struct model_member *member)
{
    finding->resource = RESOURCE(SETTINGS);
    SAY(finding, cause,
        "%s itself works with the others, so a second etcd has its port or address, or a proxy, name or NAT "
        "rule leads to one",
        LABEL(member));
    SAY(finding, advice,
        "leave %s running. Find the other one with ss -ltnp on that host or in the proxy's settings, and "
        "take it away: its clients see other data",
        LABEL(member));
}

/* It answers some of the connections to a member's address. */
static void report_intruders(struct triage *triage)
{
    for (size_t i = 0; i < triage->model->member_count; i++) {
        const struct model_member *member = triage->model->members[i];
        if (!member->is_up || !member->listed || member->intruder == 0 ||
            triage->model->now - member->intruded_at > MINUTE)
            continue;
        struct model_finding *finding =
            triage_add(triage, MODEL_WARNING, member->serial,
                       "two clusters: some connections to the address of %s lead to a stranger",
                       LABEL(member));
        triage_show(finding, "%" PRIx64 ", which is no member, has answered at %s", member->intruder,
                    member->endpoint);
        SAY(finding, cause,
            "a load balancer, name or NAT rule with a wrong backend, or two etcds on one port");
        SAY(finding, advice,
            "find them in the balancer's settings or with ss -ltnp, and run member list at each. Take the "
            "cluster that is not meant away from this address; it may be the one that is shown here");
        SAY(finding, check, "this finding disappears within a minute");
    }
}

/* If the stranger answers at the URL of one of our members, the endpoints are right. */
static void blame_data_directory(struct triage *triage, struct model_finding *finding,
                                 const struct model_member *stranger)
{
    for (size_t i = 0; i < triage->model->member_count; i++) {
        const struct model_member *member = triage->model->members[i];
        if (!member->listed || member->is_up || member == stranger || member->client_url[0] == 0 ||
            !model_same_endpoint(member->client_url, stranger->endpoint))
            continue;
        finding->member = member->serial;
        finding->resource = RESOURCE(DATA);
        SAY(finding, text, "two clusters: a member of another one answers at the address of %s",
            LABEL(member));
        SAY(finding, cause,
            "it was started on another cluster's data directory, or on an empty one with other flags");
        SAY(finding, advice,
            "stop it, since its clients see other data; keep that directory, and start it on its own");
        if (silent_runs(triage->model, member)) say_shared_address(finding, member);
        triage_explain(triage, i);
    }
}

/* A member that has never served has no client URL to compare. But its peer URL tells its host. */
static void blame_unjoined(struct triage *triage, struct model_finding *finding,
                           const struct model_member *stranger)
{
    const struct model *model = triage->model;
    for (size_t i = 0; i < model->member_count && finding->member == 0; i++) {
        const struct model_member *member = model->members[i];
        if (!member->listed || member->client_url[0] != 0 || member->is_up ||
            triage_is_explained(triage, i) || !listening_same_host(member->peer_url, stranger->endpoint))
            continue;
        finding->member = member->serial;
        finding->resource = RESOURCE(DATA);
        SAY(finding, text,
            "two clusters: %s has never joined, and a member of another one answers on its host",
            LABEL(member));
        triage_say_never_joined(finding, member);
        triage_explain(triage, i);
    }
}

/* The other findings are about the new cluster, which may look well and yet lack all data. */
static void report_successor(struct triage *triage)
{
    const struct model *model = triage->model;
    if (!model_is_successor(model) || !model->has_cluster_id || model->wall - model->renewed > SUCCESSOR_NEWS)
        return;
    struct model_finding *finding =
        triage_add(triage, MODEL_NOTE, 0, "another cluster answers at the endpoints since %s",
                   units_clock(model->renewed).text);
    triage_show(finding, "it was cluster %" PRIx64 ", and is %" PRIx64 " now, at revision %s",
                model->first_cluster_id, model->cluster_id, units_grouped(model->revision).text);
    SAY(finding, cause,
        "a restore, a start on an empty data directory, or an address that leads elsewhere now");
    SAY(finding, advice,
        "if that is not intended, stop it, since its clients see other data. Until etcdtop is started again, "
        "it sends no change or command there");
    SAY(finding, check, "this finding disappears after ten minutes");
}

void rule_two_clusters(struct triage *triage)
{
    const struct model *model = triage->model;
    report_successor(triage);
    report_intruders(triage);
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
        blame_data_directory(triage, finding, member);
        blame_unjoined(triage, finding, member);
    }
}

/* No password is at fault then. A client that has one has already logged in again. */
static bool refuses_token(const struct model_fetch *fetch)
{
    return fetch->asked && !fetch->good && fetch->trouble == MODEL_LOGIN_REFUSED &&
           strstr(fetch->why, "invalid auth token") != NULL;
}

/* Who refuses depends on who has made the token, so no member is blamed. */
void rule_token_refused(struct triage *triage)
{
    const struct model *model = triage->model;
    uint64_t which = silent_members(triage, MODEL_LOGIN_REFUSED);
    for (size_t i = 0; i < model->member_count; i++)
        if (!refuses_token(&model->members[i]->status)) which &= ~(UINT64_C(1) << i);
    const struct model_fetch *other = &model->access;
    for (size_t i = 0; i < model->member_count; i++)
        if (model->members[i]->is_up && refuses_token(&model->members[i]->read))
            other = &model->members[i]->read;
    if (which == 0 && !refuses_token(other)) return;
    struct model_finding *finding = triage_add(triage, which == 0 ? MODEL_WARNING : MODEL_ALERT, 0,
                                               "not all members accept this client's token");
    silent_show_all(triage, which, finding);
    if (which == 0) triage_show(finding, "%s", other->why);
    SAY(finding, cause,
        "the members differ in --auth-token or in the keys that it names, or a clock is wrong, or tokens "
        "live for only a second or so; or the token was given with --auth-jwt-token, and has expired");
    SAY(finding, advice,
        "with --user, compare --auth-token, the files of its keys and the time on all members, and correct "
        "the one that differs; with --auth-jwt-token, get a new token");
    triage_command(triage, finding, "endpoint health --cluster");
    SAY(finding, check, "this finding disappears");
    triage->explained |= which;
}

/* Releases before 3.6 return their status without a login, but nothing else. */
static bool wants_login(const struct model_fetch *fetch)
{
    return fetch->asked && !fetch->good && !refuses_token(fetch) &&
           (fetch->trouble == MODEL_LOGIN || fetch->trouble == MODEL_LOGIN_REFUSED);
}

void rule_login_needed(struct triage *triage)
{
    const struct model *model = triage->model;
    static const struct {
        enum model_trouble trouble;
        const char *text, *cause, *advice, *flag;
    } kinds[] = {
        {MODEL_LOGIN_REFUSED, "login refused: wrong user or password",
         "a mistyped name or password, or one that was changed",
         "check the name and password in --user, --password or ETCDCTL_USER", ""},
        {MODEL_FORBIDDEN, "login refused: this user may not ask for the status",
         "the user, or the common name of --cert, lacks the role root", "start again with --user=root",
         "--user=root "},
        {MODEL_LOGIN, "login needed: authentication is enabled, and no user was given",
         "the cluster has authentication enabled", "start again with --user=NAME, or set ETCDCTL_USER",
         "--user=root "},
    };
    enum { KINDS = sizeof(kinds) / sizeof(kinds[0]) };
    uint64_t which = 0;
    size_t kind = wants_login(&model->access) && model->access.trouble == MODEL_LOGIN_REFUSED ? 0 : KINDS - 1;
    for (size_t i = KINDS; i-- > 0;) {
        if (silent_members(triage, kinds[i].trouble) != 0) kind = i;
        which |= silent_members(triage, kinds[i].trouble);
    }
    if (which == 0 && (model->members_up == 0 || !wants_login(&model->access))) return;
    struct model_finding *finding =
        triage_add(triage, which == 0 ? MODEL_WARNING : MODEL_ALERT, 0, "%s", kinds[kind].text);
    silent_show_all(triage, which, finding);
    if (which == 0) triage_show(finding, "reading keys: %.120s", model->access.why);
    SAY(finding, cause, "%s", kinds[kind].cause);
    bool is_blocked = model->verdict.reads == MODEL_NO;
    SAY(finding, advice, "%s%s", is_blocked ? "a login needs a quorum; once there is one, " : "",
        kinds[kind].advice);
    if (!is_blocked) triage_command(triage, finding, "%sendpoint status -w table", kinds[kind].flag);
    SAY(finding, check, "the top line shows the cluster's health");
    triage->explained |= which;
}

bool triage_knows_no_leader(const struct model_member *member)
{
    return member->has_metrics && model_scrape(member, 0)->has_leader == 0;
}

/* Without a login, or at a port without gRPC, only the metrics can be read. */
void rule_login_blocked(struct triage *triage)
{
    const struct model *model = triage->model;
    uint64_t slow = silent_members(triage, MODEL_LOGIN_SLOW), waiting = 0, others = 0;
    for (size_t i = 0; i < model->member_count; i++) {
        const struct model_member *member = model->members[i];
        if ((slow >> i & 1) != 0 && !triage_knows_no_leader(member)) return;
        if (silent_is_asked(member))
            *(triage_knows_no_leader(member) ? &waiting : &others) |= UINT64_C(1) << i;
    }
    if (waiting == 0 || model->members_up > 0) return;
    const struct triage_names names = triage_names_of(triage->model, others);
    struct model_finding *finding =
        triage_add(triage, MODEL_ALERT, 0, "%s%s",
                   model->verdict.writes == MODEL_NO ? "quorum lost: there is no leader"
                                                     : "the members at the endpoints know no leader",
                   slow != 0 ? ", and a login needs one" : "");
    SAY(finding, brief, "no leader there");
    for (size_t i = 0; i < model->member_count; i++)
        if ((waiting >> i & 1) != 0)
            triage_show(finding, "%s runs, and its metrics say that it has no leader",
                        LABEL(model->members[i]));
    silent_show_all(triage, others, finding);
    SAY(finding, cause, "%s",
        others != 0 ? "too many members are down, hang or cannot be reached"
                    : "members do not reach each other, or those that are not among the endpoints are down");
    if (others != 0)
        SAY(finding, advice, "check etcd on the hosts of %s, and start it", names.text);
    else
        SAY(finding, advice,
            "give the endpoints of all members; if all run, check the network between their peer URLs");
    SAY(finding, check, TRIAGE_WRITES_AGAIN);
    triage->explained |= slow | others;
}

void rule_login_slow(struct triage *triage)
{
    uint64_t which = silent_members(triage, MODEL_LOGIN_SLOW);
    if (which == 0) return;
    struct model_finding *finding =
        triage_add(triage, MODEL_ALERT, 0, "the login does not end in time, though the members run");
    for (size_t i = 0; i < triage->model->member_count; i++)
        if ((which >> i & 1) != 0)
            triage_show(finding, "%s serves its metrics, which need no login",
                        LABEL(triage->model->members[i]));
    SAY(finding, cause,
        "a high --bcrypt-cost, many logins at once, or a member or disk that is too slow to commit the "
        "login");
    SAY(finding, advice, "try again with --dial-timeout=30s");
    triage_command(triage, finding, "--dial-timeout=30s --command-timeout=30s endpoint status -w table");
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

/* An alert tells little. The member's log has the reason, and the others pass that on. */
static void say_members_reason(struct model_finding *finding, const struct model_member *member)
{
    const char *reason = triage_logged(member, "rejected connection on client", 5);
    if (reason == NULL || strstr(error_sign_words(member), "remote error") == NULL ||
        strstr(reason, "remote error") != NULL)
        return;
    SAY(finding, cause, "%s logs why it refuses the caller at %s", LABEL(member), reason);
    if (!error_sign_matches(reason, " crl|: open |: read ")) return;
    SAY(finding, text, "%s refuses new clients: it cannot use one of its own files for TLS", LABEL(member));
    SAY(finding, advice, "put back its %s; no restart is needed. This client's certificate is not at fault",
        strstr(reason, " crl") != NULL ? "--client-crl-file" : "file that the error names");
}

static void report_tls_failures(struct triage *triage, enum model_trouble trouble)
{
    uint64_t closed = closed_members(triage, trouble), left = silent_members(triage, trouble) | closed;
    while (left != 0) {
        uint64_t alike = silent_take_alike(triage->model, &left);
        struct model_finding *finding = silent_report_alike(triage, alike);
        if (__builtin_popcountll(alike) == 1)
            say_members_reason(finding, triage->model->members[__builtin_ctzll(alike)]);
        if ((closed & alike) != 0)
            triage_show(finding, "clients that are connected go on, but no new ones get in");
        if (!error_sign_of(triage->model->members[__builtin_ctzll(alike)])->is_our_check) continue;
        triage_command(triage, finding, "--insecure-skip-tls-verify endpoint status -w table");
        SAY(finding, check, "the member answers without --insecure-skip-tls-verify");
    }
}

void rule_certificate_expired(struct triage *triage)
{
    report_tls_failures(triage, MODEL_EXPIRED);
}

void rule_certificate_refused(struct triage *triage)
{
    report_tls_failures(triage, MODEL_TLS);
}
