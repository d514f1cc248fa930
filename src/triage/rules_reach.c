/* Rules about which members answer us. */
#include "base/duration.h"
#include "triage/failure.h"
#include "triage/links.h"
#include "triage/rules.h"
#include "triage/units.h"

#include <inttypes.h>
#include <math.h>
#include <string.h>

#define REPORT_LATE 1500 /* ms; members tell each other every second */
#define STARTING    30   /* seconds */

static bool is_asked(const struct model_member *member)
{
    return member->status.asked && !member->is_foreign;
}

/* Adds evidence such as "m2: connection refused, since 12:04:31". */
static void show_silence(struct model_finding *finding, const struct model_member *member)
{
    const char *why = member->status.why[0] == 0 ? "no answer in time" : member->status.why;
    if (member->listed && member->endpoint[0] == 0) why = "it was added and has never started";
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

/* ---- The member on this host ---- */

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
        line += size;
    }
    show_silence(finding, member);
    finding->resource = triage_resource_of(finding->cause);
    if (finding->resource == RESOURCE(UNSPECIFIED)) finding->resource = RESOURCE(PROCESS);
    triage_explain(triage, index);
}

/* If others answer, they may know better: then rule_quorum_lost or rule_member_unreachable tells this. */
void rule_local_member(struct triage *triage)
{
    for (size_t i = 0; i < triage->model->member_count && triage->model->members_up == 0; i++)
        tell_local(triage, i);
}

/* ---- Access ---- */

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
        triage_explain(triage, i);
    }
}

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
        blame_data_directory(triage, finding, member);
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

bool triage_knows_no_leader(const struct model_member *member)
{
    return member->has_metrics && model_scrape(member, 0)->has_leader == 0;
}

/* Without a login, only the metrics can be read. */
void rule_login_blocked(struct triage *triage)
{
    const struct model *model = triage->model;
    uint64_t waiting = silent_members(triage, MODEL_LOGIN_SLOW), others = 0;
    struct triage_names names = {.count = 0};
    for (size_t i = 0; i < model->member_count; i++) {
        if ((waiting >> i & 1) != 0 && !triage_knows_no_leader(model->members[i])) return;
        if ((waiting >> i & 1) == 0 && is_asked(model->members[i])) others |= UINT64_C(1) << i;
    }
    if (waiting == 0 || model->members_up > 0) return;
    name_all(triage, others, &names);
    struct model_finding *finding =
        triage_add(triage, MODEL_ALERT, 0, "%s, and a login needs one",
                   model->verdict.writes == MODEL_NO ? "quorum lost: there is no leader"
                                                     : "the members at the endpoints know no leader");
    for (size_t i = 0; i < model->member_count; i++)
        if ((waiting >> i & 1) != 0)
            triage_show(finding, "%s runs, and its metrics say that it has no leader",
                        LABEL(model->members[i]));
    show_all(triage, others, finding);
    SAY(finding, cause, "%s",
        others != 0 ? "too many members are down, hang or cannot be reached"
                    : "members do not reach each other, or those that are not among the endpoints are down");
    if (others != 0)
        SAY(finding, advice, "check etcd on the hosts of %s, and start it", names.text);
    else
        SAY(finding, advice,
            "give the endpoints of all members; if all run, check the network between their peer URLs");
    SAY(finding, check, "the top line says \"write ok\"");
    triage->explained |= waiting | others;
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

static void report_tls_failure(struct triage *triage, enum model_trouble trouble, const char *what,
                               const char *cause, const char *advice)
{
    struct triage_names names = {.count = 0};
    uint64_t silent = silent_members(triage, trouble), closed = closed_members(triage, trouble);
    uint64_t which = silent | closed;
    if (which == 0) return;
    name_all(triage, which, &names);
    struct model_finding *finding = triage_add(triage, MODEL_ALERT, 0, "%s: %s", what, names.text);
    if (names.count == 1) finding->member = triage->model->members[__builtin_ctzll(which)]->serial;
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

/* Whether all that fail in TLS have failed with these words. */
static bool all_fail_with(const struct triage *triage, const char *words)
{
    uint64_t silent = silent_members(triage, MODEL_TLS);
    for (size_t i = 0; i < triage->model->member_count; i++)
        if ((silent >> i & 1) != 0 && strstr(triage->model->members[i]->status.why, words) == NULL)
            return false;
    return silent != 0;
}

void rule_certificate_refused(struct triage *triage)
{
    static const struct {
        const char *words, *text, *advice;
    } plain[] = {
        {FAILURE_WANTS_CERTIFICATE, FAILURE_WANTS_CERTIFICATE,
         "use https://, and give --cacert, --cert and --key"},
        {FAILURE_WANTS_TLS, FAILURE_WANTS_TLS,
         "use https://, and give --cacert unless the system trusts its CA"},
        {"certificate required", "the port wants a TLS client certificate", "give --cert and --key"},
    };
    for (size_t i = 0; i < sizeof(plain) / sizeof(plain[0]); i++) {
        if (!all_fail_with(triage, plain[i].words)) continue;
        report_tls_failure(triage, MODEL_TLS, plain[i].text,
                           "the member is set up so, and this client is not", plain[i].advice);
        struct model_finding *finding = &triage->found[triage->count - 1];
        SAY(finding, advice, "%s. On the member's own host, leave out --endpoints, or give --local",
            plain[i].advice);
        SAY(finding, check, "the member answers");
        finding->command[0] = 0;
        return;
    }
    report_tls_failure(
        triage, MODEL_TLS, "the TLS handshake fails",
        "an untrusted CA, a name that is not in the certificate, a missing client certificate, or "
        "http:// instead of https://",
        "compare --cacert, --cert, --key and the scheme of the endpoints with the member's flags");
}

/* ---- Silent members ---- */

/* Whether the others know that a member which does not answer us is running at this moment. With etcd itself, the
 * connections of a stopped process look open for a while. */
static bool runs(const struct model *model, const struct model_member *member)
{
    bool is_reached = false;
    for (size_t i = 0; i < model->member_count; i++)
        is_reached |=
            model->members[i]->is_up && link_carries(link_of(model, model->members[i], member).state);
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

bool triage_lacks_members(const struct model *model)
{
    const struct model_fetch *list = &model->member_list;
    return model->members_up > 0 && list->answered == 0 && list->asked &&
           list->trouble == MODEL_OTHER_TROUBLE;
}

void rule_members_unknown(struct triage *triage)
{
    if (!triage_lacks_members(triage->model)) return;
    struct model_finding *finding =
        triage_add(triage, MODEL_WARNING, 0,
                   "the endpoint does not tell who the members are, so they cannot be examined");
    triage_show(finding, "member list: %.120s", triage->model->member_list.why);
    SAY(finding, cause, "it is a learner or a gRPC proxy");
    SAY(finding, advice, "give the client URL of a voting member as the endpoint");
    SAY(finding, check, "all members are listed");
}

void rule_quorum_lost(struct triage *triage)
{
    const struct model *model = triage->model;
    uint64_t missing = missing_voters(triage);
    struct triage_names down = {.count = 0}, others = {.count = 0};
    size_t connected = 0;
    for (size_t i = 0; i < model->member_count; i++)
        connected +=
            (missing >> i & 1) != 0 && model->members[i]->report != NULL && runs(model, model->members[i]);
    if (model->verdict.reads != MODEL_NO || model->voters_up + connected > model->voters / 2) return;
    struct model_finding *finding =
        triage_add(triage, MODEL_ALERT, 0, "quorum lost: %zu of %zu voters answer, %zu are needed",
                   model->voters_up, model->voters, model->voters / 2 + 1);
    show_all(triage, missing, finding);
    /* Members that hang or cannot be reached may well run, so each gets a finding of its own. */
    uint64_t unclear =
        model->members_up == 0
            ? 0
            : missing & (silent_members(triage, MODEL_HANGS) | silent_members(triage, MODEL_UNREACHABLE));
    SAY(finding, cause, "too many members %s, so writes and linearizable reads wait",
        unclear == 0 ? "are down" : "hang, cannot be reached or are down");
    if (unclear != 0) finding->resource = RESOURCE(UNSPECIFIED);
    name_all(triage, missing & ~unclear, &down);
    name_all(triage, unclear, &others);
    SAY(finding, advice,
        "%s%s%s%s%s%s. Only if their data is lost for good: restore the newest snapshot, or restart a "
        "survivor "
        "with --force-new-cluster (operator.md)",
        down.count == 0 ? "" : "start etcd on ", down.text, down.count == 0 || unclear == 0 ? "" : "; ",
        unclear == 0 ? "" : "bring back ", others.text, unclear == 0 ? "" : ", as the next findings say");
    set_command_for_all(model, finding, "endpoint status -w table");
    SAY(finding, check, "the top line says \"write ok\"");
    triage->explained |= missing & ~unclear;
    for (size_t i = 0; i < model->member_count && model->members_up > 0; i++) tell_local(triage, i);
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
        bool is_new = member->name[0] == 0;
        bool is_starting =
            member->report != NULL && !member->report->is_serving && model_uptime(model, member) < STARTING;
        if (!member->listed || triage_is_explained(triage, i)) continue;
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
        SAY(finding, cause, "it is new, or was away for longer than the log reaches back");
        SAY(finding, advice, "wait; stopping it would make it begin again");
        triage_command(triage, finding, "member list -w table");
        SAY(finding, check, "it answers, and its lag goes to 0");
        triage_explain(triage, i);
    }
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

/* What the other members' connections say about the member's host. */
static enum model_answer host_is_silent(const struct model *model, const struct model_member *member)
{
    enum model_answer answer = MODEL_NOT_KNOWN;
    for (size_t i = 0; i < model->member_count && answer != MODEL_YES; i++) {
        enum model_answer told = link_of(model, model->members[i], member).host_is_silent;
        if (model->members[i]->is_up && told != MODEL_NOT_KNOWN) answer = told;
    }
    return answer;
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
    bool at_risk = !member->is_learner && model->verdict.spare == 0;
    struct model_finding *finding =
        triage_add(triage, at_risk ? MODEL_ALERT : MODEL_WARNING, member->serial, "%s %s%s", LABEL(member),
                   what, at_risk ? ": no other member may fail now" : "");
    show_silence(finding, member);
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

/* The member works with the others, so the fault lies on the way to its clients. */
void rule_client_path(struct triage *triage)
{
    const struct model *model = triage->model;
    uint64_t which = silent_members(triage, MODEL_REFUSED) | silent_members(triage, MODEL_UNREACHABLE) |
                     silent_members(triage, MODEL_HANGS);
    for (size_t i = 0; i < model->member_count; i++) {
        const struct model_member *member = model->members[i];
        bool is_told = member->report != NULL || member->trouble != MODEL_HANGS;
        bool is_stuck = member->trouble == MODEL_HANGS && member->metrics.good;
        if (!is_told || is_stuck || !runs(model, member)) which &= ~(UINT64_C(1) << i);
    }
    for (const struct model_member *member; (member = next_silent(triage, which)) != NULL;) {
        struct model_finding *finding =
            report_silent(triage, member, "works with the others, but cannot be reached from here");
        SAY(finding, cause,
            "a firewall or the network between here and its client port, or it listens on another address");
        SAY(finding, advice,
            "run endpoint health on its own host: if it answers there, it is the network; otherwise look at "
            "its "
            "--listen-client-urls");
    }
}

void rule_member_down(struct triage *triage)
{
    uint64_t which = silent_members(triage, MODEL_REFUSED) | hidden_members(triage->model);
    for (const struct model_member *member; (member = next_silent(triage, which)) != NULL;) {
        const Cetcdpb__Report *last = member->last_report;
        struct model_finding *finding = report_silent(triage, member, "is down");
        SAY(finding, cause, "etcd is not running on its host: nothing listens at its client URL");
        SAY(finding, advice, "check systemctl status etcd and journalctl -u etcd on its host, and start it");
        if (member->trouble != MODEL_REFUSED)
            SAY(finding, cause,
                "the others do not reach it; it cannot be asked, since it advertises a load balancer");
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
                ? "it was stopped in an orderly way, by a signal"
                : "it has told the others no error: it was killed, as by the OOM killer, or has crashed");
    }
}

void rule_member_hangs(struct triage *triage)
{
    uint64_t which = silent_members(triage, MODEL_HANGS);
    for (const struct model_member *member; (member = next_silent(triage, which)) != NULL;) {
        struct model_finding *finding =
            report_silent(triage, member, "hangs: it accepts connections but does not answer");
        if (member->metrics.good) {
            triage_show(finding, "it serves its metrics, so the process runs");
            SAY(finding, cause,
                "one of: a disk that does not respond, a defragmentation, a request that keeps it busy");
            SAY(finding, advice,
                "on its host, iostat -x 1 shows a stuck disk, and top a busy process; its log says the rest");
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
                "run ps -o stat,wchan -C etcd on its host (T: stopped, continue it with kill -CONT; D: "
                "frozen or paging)");
        } else {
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
        if (!triage_is_explained(triage, i)) tell_local(triage, i);
    uint64_t which = silent_members(triage, MODEL_UNREACHABLE), hanging = silent_members(triage, MODEL_HANGS);
    for (size_t i = 0; i < model->member_count; i++)
        if (host_is_silent(model, model->members[i]) == MODEL_YES) which |= hanging & UINT64_C(1) << i;
    for (const struct model_member *member; (member = next_silent(triage, which)) != NULL;) {
        struct model_finding *finding = report_silent(triage, member, "is unreachable");
        bool is_name = triage_resource_of(member->status.why) == RESOURCE(NAMES);
        if (is_name) finding->resource = RESOURCE(NAMES);
        SAY(finding, cause, "%s",
            is_name ? "its name does not resolve"
                    : "its host or the network to it is down, or a firewall drops the packets");
        SAY(finding, advice, "%s",
            is_name ? "run getent hosts with the name"
                    : "check that its host is up, then check the network path to it");
    }
    which = silent_members(triage, MODEL_OTHER_TROUBLE) & ~hidden_members(model);
    for (const struct model_member *member; (member = next_silent(triage, which)) != NULL;) {
        struct model_finding *finding = report_silent(triage, member, "does not answer like an etcd member");
        finding->resource = RESOURCE(UNSPECIFIED);
        SAY(finding, cause, "it is stopping, or something other than this member answers there");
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
        if (!member->listed && !member->is_up && is_asked(member) && !triage_is_explained(triage, i))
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
    name_all(triage, dead, &names);
    struct model_finding *finding =
        triage_add(triage, MODEL_WARNING, (forced != NULL ? forced : voter)->serial,
                   forced != NULL
                       ? "%s was started with --force-new-cluster, which has left out all other members"
                       : "%s is the only member: the other endpoints were left out, or never belonged to it",
                   LABEL(forced != NULL ? forced : voter));
    triage_show(finding, "not in the member list: %s", names.text);
    show_all(triage, dead, finding);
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

void rule_endpoint_dead(struct triage *triage)
{
    const struct model *model = triage->model;
    uint64_t dead = dead_endpoints(triage);
    for (size_t i = 0; i < model->member_count; i++) {
        const struct model_member *member = model->members[i];
        if ((dead >> i & 1) == 0) continue;
        struct model_finding *finding =
            triage_add(triage, MODEL_WARNING, member->serial,
                       "no member is known at %.100s, and none answers", member->endpoint);
        show_silence(finding, member);
        SAY(finding, cause, "a mistyped address, or a member that was removed");
        SAY(finding, advice,
            "remove it from --endpoints: clients lose time trying it. If it should be a member, add it again "
            "with member add and an empty data directory");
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
        if (!member->is_up) triage_explain(triage, i);
    }
}

void rule_no_leader(struct triage *triage)
{
    const struct model *model = triage->model;
    if (model->members_up == 0 || model->leader != 0 || model->voters_up <= model->voters / 2) return;
    for (size_t i = 0; i < triage->count; i++)
        if (triage->found[i].severity == MODEL_ALERT && triage->found[i].can_explain) return;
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
