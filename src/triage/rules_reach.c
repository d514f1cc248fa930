/* Rules about a single member that does not answer us. */
#include "triage/error_signs.h"
#include "triage/links.h"
#include "triage/silent.h"

#include <inttypes.h>
#include <string.h>

#define LOG_WAIT_LONG 3000 /* ms */
#define STARTING      30   /* seconds */

/* The members that are down by the word of the others, while their client URLs tell nothing: another member answers
 * there, or this machine does not get there. */
static uint64_t masked_members(const struct model *model)
{
    uint64_t masked = silent_hidden_members(model);
    for (size_t i = 0; i < model->member_count; i++) {
        const struct model_member *member = model->members[i];
        if (!member->listed || member->is_up || silent_runs(model, member)) continue;
        if ((member->advertised.good && member->advertised_id != member->id) ||
            (member->trouble == MODEL_UNREACHABLE &&
             strstr(silent_peer_error(model, member), "connection refused") != NULL))
            masked |= UINT64_C(1) << i;
    }
    return masked;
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
        if (sender == NULL && (member->is_up || !(is_new || is_starting) || !silent_runs(model, member)))
            continue;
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
        triage_tell_local(triage, i);
        if (triage_is_explained(triage, i)) {
            silent_claim_endpoint(triage, &triage->found[triage->count - 1]);
            continue;
        }
        bool counts = !member->is_learner, is_founder = member->name[0] != 0;
        struct model_finding *finding = triage_add(triage, counts ? MODEL_WARNING : MODEL_NOTE,
                                                   member->serial, "member %s %s", LABEL(member),
                                                   is_founder ? "has never joined the others"
                                                              : "was added and has never started to serve");
        triage_show(finding, "peer URL %.100s; no client URL", member->peer_url);
        if (silent_peer_error(model, member)[0] != 0)
            triage_show(finding, "the others get: %s", silent_peer_error(model, member));
        if (counts)
            triage_show(finding, "it counts as a voter: %zu of %zu are needed, %zu answer",
                        model->voters / 2 + 1, model->voters, model->voters_up);
        silent_claim_endpoint(triage, finding);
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
    if (member->last_report != NULL && member->last_report->last_words[0] != 0)
        triage_show(finding, "an earlier run has ended %s ago: %s",
                    units_age(model->now - member->reported).text, member->last_report->last_words);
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
    bool is_closed =
        member->metrics.failures >= 2 && (trouble == MODEL_REFUSED || trouble == MODEL_UNREACHABLE);
    int late = __builtin_popcount(member->late_pages);
    const Cetcdpb__Report *report = member->report;
    bool has_stood_still =
        report != NULL && triage_tally(report->stalls, report->n_stalls, 15, 0.5).count > 0;
    bool is_late = late >= 2 && !has_stood_still && member->experience.read_worst < EXPERIENCE_SLOW &&
                   (member->metrics.good || trouble == MODEL_UNREACHABLE);
    if (!member->is_up || triage_is_explained(triage, index) || !(is_closed || is_late)) return;
    struct model_finding *finding =
        triage_add(triage, MODEL_WARNING, member->serial,
                   "%s answers on an open connection, but takes %s from here", LABEL(member),
                   is_closed ? "no new one" : "new ones only slowly");
    if (!member->metrics.good) triage_show(finding, "%s: %s", LABEL(member), member->metrics.why);
    if (is_late) triage_show(finding, "%d of the last requests for its metrics took a second or more", late);
    triage_say_error(finding, member->metrics.good ? "" : member->metrics.why,
                     "a firewall that stops or limits new connections, a full table of connections on the "
                     "way, a name that has changed or resolves slowly, a member that is stopping");
    SAY(finding, advice, "run endpoint health on its own host: if it answers there, it is the network");
    triage_command_to(finding, member, "endpoint health");
    if (!member->metrics.good) silent_say_cause(finding, member);
    SAY(finding, check, "a new client gets an answer there");
    triage_explain(triage, index);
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
        if (!is_told || is_stuck || model_member_waits(member) || !silent_runs(model, member))
            which &= ~(UINT64_C(1) << i);
    }
    for (const struct model_member *member; (member = next_silent(triage, which)) != NULL;) {
        struct model_finding *finding =
            report_silent(triage, member, "works with the others, but cannot be reached from here");
        SAY(finding, state, "away");
        if (silent_say_cause(finding, member)) continue;
        triage_say_error(
            finding, error_sign_words(member),
            "a firewall or the network between here and its client port, or it listens on another address");
        SAY(finding, advice,
            "run endpoint health on its own host: if it answers there, it is the network; otherwise look at "
            "its --listen-client-urls");
        silent_compare_listeners(finding, member, member->endpoint, member->trouble);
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
        SAY(finding, advice,
            "check systemctl status etcd and journalctl -u etcd on its host, and start it. If it runs, look "
            "at its address (arping -D) and the firewall");
        if (member->trouble != MODEL_REFUSED)
            SAY(finding, cause,
                "the others do not reach it, and its client URL does not lead to it from here");
        if (last == NULL) continue;
        triage_show(finding, "last heard %s ago, when it used %s of memory, of %s",
                    units_age(triage->model->now - member->reported).text,
                    units_bytes((double)last->memory_used).text,
                    units_bytes((double)last->memory_limit).text);
        if (last->is_stopping)
            SAY(finding, advice,
                "check systemctl status etcd and journalctl -u etcd on its host, and start it");
        if (!last->is_stopping && triage_lacks_memory(last)) finding->resource = RESOURCE(MEMORY);
        SAY(finding, cause, "%s",
            finding->resource == RESOURCE(MEMORY)
                ? "lack of memory: it was at its limit, and ended without a word"
            : last->is_stopping ? "it was stopped in an orderly way, by a signal; since then it was not "
                                  "started, or a start has ended without a word"
                                : "it has told the others no error: it was killed (SIGKILL, the OOM killer), "
                                  "it has crashed, or its host has restarted; unless another host has taken "
                                  "its address, or a firewall rejects all");
        if (last->log_wait >= LOG_WAIT_LONG) blame_hung_disk(finding, last);
        if (strncmp(member->peer_url, "https:", 6) == 0)
            triage_show(finding,
                        "a later start that failed on its peer certificate would show only in its log");
    }
}

void rule_member_hangs(struct triage *triage)
{
    uint64_t which = silent_members(triage, MODEL_HANGS);
    bool is_wait_explained = triage->model->verdict.reads == MODEL_NO && triage_has_alert(triage);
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
                "shows a busy process, and iostat -x 1 a stuck disk; its log says the rest");
        } else if (member->last_report != NULL && member->last_report->last_words[0] != 0) {
            triage_say_error(finding, "",
                             "it was started again and is stuck in that start, as on a disk that hangs; "
                             "another program has its ports");
            SAY(finding, advice, "on its host, ss -ltnp names the process; read the end of its log");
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
                   silent_host_is_silent(triage->model, member) == MODEL_NO) {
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
                "started and waits for the cluster; the network loses most packets");
            SAY(finding, advice,
                "on its host: ps -o stat -C etcd (T: stopped), ss -ltn (a Recv-Q at its port: it accepts "
                "nobody), the end of its log, and ping");
        }
    }
}

void rule_member_unreachable(struct triage *triage)
{
    const struct model *model = triage->model;
    for (size_t i = 0; i < model->member_count; i++)
        if (!triage_is_explained(triage, i) && !model_member_is_witness(model->members[i]))
            triage_tell_local(triage, i);
    uint64_t which = silent_members(triage, MODEL_UNREACHABLE) & ~masked_members(model),
             hanging = silent_members(triage, MODEL_HANGS);
    for (size_t i = 0; i < model->member_count; i++)
        if (silent_host_is_silent(model, model->members[i]) == MODEL_YES) which |= hanging & UINT64_C(1) << i;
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
        if (!is_name) silent_say_cause(finding, member);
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
