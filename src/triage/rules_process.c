/* Rules about what a member's process lacks, and how its runs have ended. */
#include "base/duration.h"
#include "triage/error_signs.h"
#include "triage/links.h"
#include "triage/remedies.h"
#include "triage/rules.h"
#include "triage/silent.h"
#include "triage/units.h"

#include <inttypes.h>
#include <math.h>
#include <stdlib.h>
#include <string.h>

/* Times are in seconds. */
#define RESTARTS_WINDOW 600
#define RESTARTS_RAPID  120 /* for orderly stops, and for etcd itself, which does not say how a run ended */
#define FAILURE_NEWS    60  /* for which a run that has ended on an error is a warning */
#define AFTER_START     15  /* in which clients may still feel a restart */
#define NEARLY_ALL      0.9 /* of descriptors or memory */
#define STALLS_WINDOW   10
#define STALLED_SHARE   0.25
#define STALLED_SUSPECT 0.08 /* enough if clients suffer, and the other members stall much less */
#define FREEZE          1
#define FREEZES_WINDOW  60

enum {
    CRASHES_MANY = 3,
    STOPS_MANY = 4,
    THROTTLED_PERCENT = 50,
    PAGE_FAULTS_MANY = 100, /* per second */
    ETCD_RESERVE = 150,     /* descriptors that etcd keeps from its clients */

};

/* ---- Ends and starts ---- */

static void advise_by_resource(const struct model *model, struct model_finding *finding,
                               const struct model_member *member)
{
    const char *advice = "read the end of its log: journalctl -u etcd, or kubectl logs --previous";
    if (finding->resource == RESOURCE(DISK))
        advice = "look at dmesg and at the mounts on its host; mend the volume, then start it";
    if (finding->resource == RESOURCE(MEMORY))
        advice = "confirm it with dmesg on its host, and raise its limit of memory; large ranges and many "
                 "watchers need most";
    if (finding->resource == RESOURCE(SETTINGS) || finding->resource == RESOURCE(CERTIFICATES))
        advice = "correct the flag or the file that the error names, then start it; its data need no change";
    if (finding->resource == RESOURCE(DATA))
        advice = "check that its volumes are mounted and that --data-dir and --wal-dir are right, and keep a "
                 "copy of the directory. If the data is lost, replace the member (operator.md)";
    if (finding->resource == RESOURCE(DATA) && model->verdict.reads != MODEL_YES)
        advice = "check that its volumes are mounted and that --data-dir and --wal-dir are right, and keep a "
                 "copy of the directory; etcdutl doctor on it names the way out. It can be replaced only "
                 "once the others have a quorum";
    SAY(finding, advice, "%s", advice);
    triage_command_to(finding, member, "endpoint health");
}

/* Advice for lost data can do harm, so the words must point there. */
static Cetcdpb__Resource resource_of_end(const char *words)
{
    static const char *const of_data[] = {"wal",     "snap",         "database",     "data dir",
                                          "member/", "take no part", "bootstrapped", "corrupt",
                                          "damaged", "checksum",     "crc",          "removed or moved"};
    Cetcdpb__Resource resource =
        strncmp(words, "--", 2) == 0 ? RESOURCE(SETTINGS) : triage_resource_of(words);
    if (resource != RESOURCE(UNSPECIFIED)) return resource;
    for (size_t i = 0; i < sizeof(of_data) / sizeof(of_data[0]); i++)
        if (strcasestr(words, of_data[i]) != NULL) return RESOURCE(DATA);
    return strstr(words, "--") != NULL || strstr(words, "option") != NULL ? RESOURCE(SETTINGS) : resource;
}

static void show_initial_cluster(const struct model *model, struct model_finding *finding)
{
    struct buf list = {0};
    for (size_t i = 0; i < model->member_count; i++)
        if (model->members[i]->listed)
            buf_printf(&list, "%s%s=%s", list.size > 0 ? "," : "",
                       model->members[i]->name[0] != 0 ? model->members[i]->name : "ITS-NAME",
                       model->members[i]->peer_url);
    triage_show(finding, "by the member list, its --initial-cluster must be %s", buf_string(&list));
    buf_deinit(&list);
}

static bool waits_for_lock(const struct model_member *member)
{
    return member->trouble == MODEL_HANGS &&
           strstr(member->last_report->last_words, "it waits for a lock") != NULL;
}

/* Last words explain ports that refuse connections. If these take them or are silent, something else has happened since. */
static bool are_outdated(const struct model *model, const struct model_member *member)
{
    return (member->trouble == MODEL_HANGS || member->trouble == MODEL_UNREACHABLE) &&
           !(waits_for_lock(member) && model->members_up > 0) &&
           strstr(silent_peer_error(model, member), "connection refused") == NULL;
}

void rule_member_failed(struct triage *triage)
{
    const struct model *model = triage->model;
    for (size_t i = 0; i < model->member_count; i++) {
        const struct model_member *member = model->members[i];
        const Cetcdpb__Report *report = member->last_report;
        if (member->is_up || member->is_foreign || report == NULL || report->last_words[0] == 0 ||
            model_member_waits(member))
            continue;
        if (are_outdated(model, member)) continue;
        if (!member->listed && model->member_list.answered != 0) continue; /* it is not to be started */
        bool has_run = report->started != 0;
        const struct remedy *known = remedy_of(report->last_words);
        bool is_locked_out = known != NULL && waits_for_lock(member);
        struct model_finding *finding =
            triage_add(triage, model->verdict.spare == 0 ? MODEL_ALERT : MODEL_WARNING, member->serial,
                       "%s is down: %s", LABEL(member),
                       known != NULL ? known->text
                       : has_run     ? "it has stopped on an error"
                                     : "it does not start");
        finding->resource = resource_of_end(report->last_words);
        triage_show(finding, "%s ago it told the others why it %s",
                    units_age(model->now - member->reported).text, has_run ? "stops" : "cannot start");
        SAY(finding, state, "down");
        SAY(finding, cause, "%s", report->last_words);
        advise_by_resource(model, finding, member);
        if (known != NULL)
            SAY(finding, advice, "%s%s", known->advice, is_locked_out ? "" : ". Then start it");
        if (is_locked_out) {
            SAY(finding, text, "%s does not serve: %s", LABEL(member), known->text);
            SAY(finding, state, "waits");
            finding->resource = RESOURCE(PROCESS);
        }
        if (known == NULL && finding->resource == RESOURCE(DATA) &&
            strstr(report->last_words, "etcdutl ") != NULL) {
            char advice[sizeof(finding->advice)];
            memcpy(advice, finding->advice, sizeof(advice));
            SAY(finding, advice, "follow its message above. Otherwise %s", advice);
        }
        if (known == NULL && member->name[0] == 0 && finding->resource != RESOURCE(CERTIFICATES)) {
            finding->resource = RESOURCE(SETTINGS);
            SAY(finding, text, "the added member %s does not start", LABEL(member));
            show_initial_cluster(model, finding);
            SAY(finding, advice, TRIAGE_JOIN);
        }
        SAY(finding, check, "%s answers again, and its lag goes to 0", LABEL(member));
        triage_explain(triage, i);
    }
}

struct restarts {
    size_t crashes, rapid, count; /* count: the larger of the two */
    double span;                  /* since the first of them */
    double uptime;                /* since the last */
    bool are_many;
};

static struct restarts count_told_restarts(const Cetcdpb__Report *report, double now)
{
    struct restarts restarts = {.crashes = 0};
    for (size_t i = 0; i < report->n_runs; i++) {
        double age = now - (double)(i == 0 ? report->started : report->runs[i - 1]->started);
        if (age > RESTARTS_WINDOW) break;
        restarts.crashes += report->runs[i]->end != CETCDPB__RUN__END__STOPPED;
        restarts.rapid += age <= RESTARTS_RAPID;
        restarts.span = age;
    }
    return restarts;
}

/* The first start that was seen is a restart, too, if another member had been running by then. */
static struct restarts count_seen_restarts(const struct model *model, const struct model_member *member)
{
    struct restarts restarts = {.crashes = 0};
    double oldest = INFINITY;
    for (size_t i = 0; i < model->member_count; i++)
        if (model->members[i]->start_count > 0)
            oldest = fmin(oldest, model->members[i]->starts[model->members[i]->start_count - 1]);
    for (size_t i = 0; i < member->start_count; i++) {
        double age = (double)model->wall / 1e9 - member->starts[i];
        if (age > RESTARTS_RAPID || (i + 1 == member->start_count && member->starts[i] < oldest + 3)) break;
        restarts.rapid++;
        restarts.span = age;
    }
    return restarts;
}

static void say_last_end(struct model_finding *finding, const Cetcdpb__Run *run)
{
    if (run == NULL) {
        SAY(finding, cause, "it crashes or is killed; how a run has ended, etcd says only in its log");
    } else if (run->end == CETCDPB__RUN__END__FAILED) {
        SAY(finding, cause, "its last run ended on an error: %s", run->error);
        finding->resource = resource_of_end(run->error);
    } else if (run->end == CETCDPB__RUN__END__OUT_OF_MEMORY) {
        SAY(finding, cause,
            "lack of memory: it was killed, and the OOM killer of its host has struck in that run");
        finding->resource = RESOURCE(MEMORY);
    } else if (run->end == CETCDPB__RUN__END__STOPPED) {
        SAY(finding, cause, "something stops it with a signal, such as a liveness probe that fails");
    } else {
        SAY(finding, cause, "it is killed or crashes, or its host does: the last run ended without a word");
    }
}

static struct restarts restarts_of(const struct model *model, const struct model_member *member)
{
    const Cetcdpb__Report *report = member->last_report;
    double uptime = report == NULL
                        ? model_uptime(model, member)
                        : (double)report->uptime / 1e3 + (double)(model->now - member->reported) / 1e9;
    struct restarts restarts = report != NULL ? count_told_restarts(report, (double)report->started + uptime)
                                              : count_seen_restarts(model, member);
    restarts.uptime = uptime;
    restarts.count = restarts.crashes > restarts.rapid ? restarts.crashes : restarts.rapid;
    restarts.are_many = report == NULL ? restarts.rapid >= 2 && member->start_count >= 2
                                       : restarts.crashes >= CRASHES_MANY || restarts.rapid >= STOPS_MANY;
    return restarts;
}

/* It is over once a run has lasted much longer than those before. */
bool triage_keeps_restarting(const struct model *model, const struct model_member *member)
{
    const struct restarts restarts = restarts_of(model, member);
    return restarts.are_many &&
           !(restarts.uptime > 30 + 3 * (restarts.span - restarts.uptime) / (double)restarts.count);
}

void rule_restarts(struct triage *triage)
{
    const struct model *model = triage->model;
    for (size_t i = 0; i < model->member_count; i++) {
        const struct model_member *member = model->members[i];
        const Cetcdpb__Report *report = member->last_report;
        const Cetcdpb__Run *last = report != NULL && report->n_runs > 0 ? report->runs[0] : NULL;
        if (member->is_foreign || triage_is_explained(triage, i)) continue;
        const struct restarts restarts = restarts_of(model, member);
        bool has_reason = last != NULL && restarts.crashes > 0 && last->end >= CETCDPB__RUN__END__FAILED;
        if (!restarts.are_many && !(member->is_up && (restarts.crashes >= 2 || has_reason))) continue;
        bool is_loop = triage_keeps_restarting(model, member);
        struct model_finding *finding =
            triage_add(triage,
                       is_loop || (has_reason && restarts.uptime < FAILURE_NEWS) ? MODEL_WARNING : MODEL_NOTE,
                       member->serial, "%s %s: %zu time%s in %s", LABEL(member),
                       is_loop ? "keeps restarting" : "has restarted", restarts.count,
                       restarts.count == 1 ? "" : "s", triage_age(restarts.span).text);
        if (!isnan(restarts.uptime))
            triage_show(finding, "it last started %s ago", triage_age(restarts.uptime).text);
        if (!member->is_up) triage_show(finding, "at the moment it does not answer");
        say_last_end(finding, last);
        advise_by_resource(model, finding, member);
        const struct remedy *known = last == NULL ? NULL : remedy_of(last->error);
        if (known != NULL) SAY(finding, advice, "%s", known->advice);
        SAY(finding, check, "it keeps running for ten minutes");
        finding->can_explain = is_loop || restarts.uptime < AFTER_START;
        if (is_loop) triage_explain(triage, i);
    }
}

/* ---- Resources ---- */

void rule_descriptors_short(struct triage *triage)
{
    const struct model *model = triage->model;
    for (size_t i = 0; i < model->member_count; i++) {
        const struct model_member *member = model->members[i];
        const Cetcdpb__Report *report = member->report;
        if (report == NULL && !member->has_metrics) continue;
        double used = report != NULL ? (double)report->descriptors_used : model_scrape(member, 0)->open_files;
        double limit =
            report != NULL ? (double)report->descriptors_limit : model_scrape(member, 0)->open_files_limit;
        double clients = report != NULL ? (double)report->connections : used;
        double allowed = report != NULL ? (double)report->connection_limit : limit - ETCD_RESERVE;
        if (!(limit > 0 && used >= NEARLY_ALL * limit) && !(allowed > 0 && clients >= NEARLY_ALL * allowed))
            continue;
        bool is_out = used >= limit || clients >= allowed;
        struct model_finding *finding =
            triage_add(triage, MODEL_WARNING, member->serial, "%s %s file descriptors%s", LABEL(member),
                       is_out ? "has run out of" : "is running out of",
                       is_out ? ": new clients do not get in" : "");
        triage_show(finding, "%.0f are open, the limit is %.0f", used, limit);
        if (report != NULL)
            triage_show(finding, "clients hold %.0f connections of %.0f allowed", clients, allowed);
        SAY(finding, cause, "clients that leave connections open, or a low limit");
        SAY(finding, advice,
            "ss -tn on its host shows who holds the connections; close those clients, or restart it with a "
            "higher LimitNOFILE= or ulimit -n");
        triage_command_to(finding, member, "endpoint health");
        SAY(finding, check, "a new client gets an answer there");
        triage_explain(triage, i);
    }
}

static struct triage_tally stalls_of(const struct model_member *member, double window, double least)
{
    const Cetcdpb__Report *report = member->report;
    return report == NULL ? (struct triage_tally){.count = 0}
                          : triage_tally(report->stalls, report->n_stalls, window, least);
}

bool triage_lacks_memory(const Cetcdpb__Report *report)
{
    return report->memory_limit > 0 &&
           (double)report->memory_used >= NEARLY_ALL * (double)report->memory_limit;
}

void rule_memory_short(struct triage *triage)
{
    const struct model *model = triage->model;
    for (size_t i = 0; i < model->member_count; i++) {
        const struct model_member *member = model->members[i];
        const Cetcdpb__Report *report = member->report;
        if (report == NULL || triage_is_explained(triage, i)) continue;
        bool is_full = triage_lacks_memory(report);
        bool is_paging = report->page_faults >= PAGE_FAULTS_MANY && member->experience.is_bad;
        if (!is_full && !is_paging) continue;
        struct model_finding *finding =
            triage_add(triage, MODEL_WARNING, member->serial, "%s is short of memory", LABEL(member));
        triage_show(finding, "it uses %s without the page cache, and may use %s",
                    units_bytes((double)report->memory_used).text,
                    units_bytes((double)report->memory_limit).text);
        triage_show(finding, "it waits for %" PRIu32 " pages a second from a disk", report->page_faults);
        SAY(finding, cause,
            "a limit that is low for the database, other programs on its host, or large requests");
        SAY(finding, advice,
            "raise the limit (MemoryMax=, the pod's resources) before the OOM killer ends it");
        triage_command_to(finding, member, "endpoint status -w table");
        SAY(finding, check, "this finding disappears");
        triage_explain(triage, i);
    }
}

/* Short stalls do not make a sync or a read take much longer than they do. */
static bool is_worse_than_stalls(const struct model_member *member, double longest)
{
    return model_log_wait(member) > 2 * longest || member->fsync_typical > longest ||
           member->experience.read_typical > 4 * longest;
}

static bool is_throttled(const struct model_member *member)
{
    return member->report != NULL && member->report->throttled_percent >= THROTTLED_PERCENT;
}

static bool is_starved(const struct model *model, const struct model_member *member)
{
    struct triage_tally stalls = stalls_of(member, STALLS_WINDOW, 0);
    double others = 0;
    if (is_throttled(member) && !member->disk_hangs &&
        (stalls.count >= 2 || experience_has_waits(&member->experience)))
        return true;
    if (is_worse_than_stalls(member, stalls_of(member, FREEZES_WINDOW, 0).longest)) return false;
    if (stalls_of(member, FREEZES_WINDOW, FREEZE).count >= 2 &&
        stalls_of(member, FREEZES_WINDOW / 2.0, FREEZE).count > 0)
        return true;
    for (size_t i = 0; i < model->member_count; i++)
        if (model->members[i] != member)
            others = fmax(others, stalls_of(model->members[i], STALLS_WINDOW, 0).share);
    /* A single stop is over once the member answers. */
    if (stalls.count < 2 || stalls.seconds - stalls.longest < stalls.longest / 2) return false;
    return stalls.share >= STALLED_SHARE ||
           (stalls.share >= STALLED_SUSPECT && stalls.share >= 3 * others &&
            !(member->fsync > 2 * stalls.longest) && triage_has_symptoms(model));
}

static void say_throttled(struct model_finding *finding, const struct model_member *member)
{
    SAY(finding, text, "%s gets too little CPU: its limit throttles it", LABEL(member));
    triage_show(finding,
                "its control group has used up its quota in %" PRIu32
                "%% of the last periods; the member uses %s of a processor",
                member->report->throttled_percent, units_percent(member->cpu).text);
    SAY(finding, cause, "a CPU limit that is too low for its load, or for all programs that share it");
    SAY(finding, advice,
        "raise or remove the limit (CPUQuota=, the pod's limits.cpu); `client list` shows who makes the "
        "load");
}

/* The worst comes first: on a shared host, all members may stall somewhat. */
void rule_processor_short(struct triage *triage)
{
    const struct model *model = triage->model;
    for (;;) {
        const struct model_member *member = NULL;
        size_t at = 0;
        for (size_t i = 0; i < model->member_count; i++) {
            const struct model_member *other = model->members[i];
            if (triage_is_explained(triage, i) || !is_starved(model, other)) continue;
            if (member != NULL &&
                stalls_of(other, STALLS_WINDOW, 0).share <= stalls_of(member, STALLS_WINDOW, 0).share)
                continue;
            member = other;
            at = i;
        }
        if (member == NULL) return;
        struct triage_tally stalls = stalls_of(member, FREEZES_WINDOW, 0);
        struct model_finding *finding = triage_add(triage, MODEL_WARNING, member->serial,
                                                   "%s gets too little CPU: it stands still for up to %s",
                                                   LABEL(member), units_seconds(stalls.longest).text);
        if (stalls.count > 0)
            triage_show(finding,
                        "its timers were late %s%zu times in the last minute; lately for %s of the time",
                        stalls.count == member->report->n_stalls ? "at least " : "", stalls.count,
                        units_percent(stalls_of(member, STALLS_WINDOW, 0).share).text);
        if (member->id == model->leader)
            triage_show(finding, "it is the leader, so clients of all members wait");
        SAY(finding, cause,
            "a CPU limit that throttles it, a busy host, or something that pauses the process or its "
            "machine");
        SAY(finding, advice,
            "on its host, look at nr_throttled in its control group's cpu.stat, and at the load and the "
            "steal time in top%s",
            member->id == model->leader && model->voters_up > 1 ? ". Meanwhile, let another member lead"
                                                                : "");
        if (is_throttled(member)) say_throttled(finding, member);
        triage_command_to(finding, member, "endpoint health");
        SAY(finding, check, "this finding disappears within half a minute");
        triage_explain(triage, at);
    }
}

/* ---- Settings ---- */

const char *triage_setting(const struct model_member *member, const char *name)
{
    for (size_t i = 0; member->report != NULL && i < member->report->n_settings; i++)
        if (strcmp(member->report->settings[i]->name, name) == 0) return member->report->settings[i]->value;
    return NULL;
}

/* The value that most members have, or on a tie the first member; NULL if that is the given one. */
static const char *commoner_value(const struct model *model, const Cetcdpb__Setting *setting)
{
    const char *commonest = NULL;
    size_t most = 0;
    for (size_t i = 0; i < model->member_count; i++) {
        const char *value = triage_setting(model->members[i], setting->name);
        size_t same = 0;
        for (size_t k = 0; value != NULL && k < model->member_count; k++) {
            const char *other = triage_setting(model->members[k], setting->name);
            same += other != NULL && strcmp(value, other) == 0;
        }
        if (same <= most) continue;
        most = same;
        commonest = value;
    }
    return commonest != NULL && strcmp(commonest, setting->value) != 0 ? commonest : NULL;
}

/* A candidate starts over when its timeout ends, so the votes must be back well before. */
void rule_timers_short(struct triage *triage)
{
    enum { ROUND_TRIPS_LEAST = 3 };
    const struct model *model = triage->model;
    if (model->leader != 0 && !triage_has_symptoms(model)) return;
    for (size_t i = 0; i < model->member_count; i++) {
        const struct model_member *member = model->members[i];
        const char *timeout = triage_setting(member, "election-timeout");
        double nearest = NAN;
        for (size_t k = 0; k < model->member_count; k++)
            nearest = fmin(nearest, link_of(model, member, model->members[k]).round_trip);
        if (timeout == NULL || triage_is_explained(triage, i) ||
            !(strtod(timeout, NULL) / 1e3 < ROUND_TRIPS_LEAST * nearest))
            continue;
        struct model_finding *finding = triage_add(
            triage, model->leader == 0 ? MODEL_ALERT : MODEL_WARNING, 0,
            "--election-timeout is too short for the network: %sms at %s, and a round trip takes %s", timeout,
            LABEL(member), units_seconds(nearest).text);
        triage_show(finding, "%s is in term %" PRIu64, LABEL(member), member->term);
        SAY(finding, cause, "members start a new election before votes or heartbeats can arrive");
        SAY(finding, advice,
            "restart the members one by one with a --heartbeat-interval of about one round trip, and an "
            "--election-timeout of at least ten");
        SAY(finding, check, "the term stays the same");
        return;
    }
}

static const char *harm_of_difference(const char *name)
{
    if (strcmp(name, "auth-token") == 0) return "the members refuse each other's tokens";
    if (strncmp(name, "max-", 4) == 0) return "the fate of a request depends on the member that gets it";
    if (strncmp(name, "quota-", 6) == 0) return "the smallest quota stops the writes of all";
    return "elections come too soon or too late, depending on the member";
}

void rule_settings_differ(struct triage *triage)
{
    const struct model *model = triage->model;
    for (size_t i = 0; i < model->member_count; i++) {
        const struct model_member *member = model->members[i];
        struct model_finding *finding = NULL;
        const char *first = NULL;
        for (size_t k = 0; member->report != NULL && k < member->report->n_settings; k++) {
            const Cetcdpb__Setting *setting = member->report->settings[k];
            const char *usual = commoner_value(model, setting);
            if (usual == NULL || strcmp(setting->name, "unsafe-no-fsync") == 0) continue;
            if (finding == NULL)
                finding =
                    triage_add(triage, MODEL_WARNING, member->serial,
                               "%s runs with another --%s than the others", LABEL(member), setting->name);
            if (first == NULL) first = setting->name;
            triage_show(finding, "--%s is %s there, and %s elsewhere", setting->name, setting->value, usual);
        }
        if (finding == NULL) continue;
        finding->only_refuses = !error_sign_matches(first, "election|heartbeat|per-second|pre-vote");
        SAY(finding, cause, "a change that has not reached all members; %s", harm_of_difference(first));
        SAY(finding, advice, "restart the members one by one with the same values");
        triage_command_to(finding, member, "endpoint status -w table");
        SAY(finding, check, "this finding disappears");
    }
}

/* Tests and throwaway clusters use it on all members. On only some, it is a leftover. */
void rule_syncs_off(struct triage *triage)
{
    const struct model *model = triage->model;
    struct triage_names names = {.count = 0};
    uint64_t serial = 0;
    for (size_t i = 0; i < model->member_count; i++) {
        const char *value = triage_setting(model->members[i], "unsafe-no-fsync");
        if (value == NULL || strcmp(value, "true") != 0) continue;
        triage_name(&names, model->members[i]);
        serial = names.count == 1 ? model->members[i]->serial : 0;
    }
    if (names.count == 0) return;
    struct model_finding *finding =
        triage_add(triage, names.count < model->voters_up ? MODEL_WARNING : MODEL_NOTE, serial,
                   "a power loss can lose acknowledged writes: --unsafe-no-fsync at %s", names.text);
    SAY(finding, cause, "a setting for tests or benchmarks");
    SAY(finding, advice, "unless the data may be lost, restart without that flag, one member at a time");
    SAY(finding, check, "this finding disappears");
}
