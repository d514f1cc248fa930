#include "triage/findings.h"

#include "base/duration.h"
#include "triage/error_signs.h"
#include "triage/links.h"
#include "triage/rules.h"
#include "triage/units.h"

#include <inttypes.h>
#include <math.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#define EPISODE_KEPT  (3 * MINUTE) /* after a finding was last seen */
#define EPISODE_SHOWN MINUTE

enum { EPISODES_MANY = 3, PATIENCE_SOME = 3, PATIENCE_LOAD = 5, PATIENCE_MOST = 8 };

/* What a fault can do to the calls of clients. One that delays them can also make them fail. */
enum effect { UNFELT, REFUSES, DELAYS };

/* Sorted by importance within one severity. A cause must come before the rules that would report its effects: a
 * process without CPU also has a slow disk and silent links. The columns are the id, the function, the resource
 * unless the function knows better, and the effect. */
static const struct {
    const char *id;
    rule_fn *look;
    Cetcdpb__Resource resource;
    enum effect effect;
} rules[] = {
    {"two-clusters", rule_two_clusters, RESOURCE(SETTINGS), UNFELT},
    {"twins", rule_twins, RESOURCE(DATA), UNFELT},
    {"same-name", rule_same_name, RESOURCE(SETTINGS), UNFELT},
    {"two-leaders", rule_two_leaders, RESOURCE(DATA), DELAYS},
    {"member-removed", rule_member_removed, RESOURCE(SETTINGS), DELAYS},
    {"own-limit", rule_own_limit, RESOURCE(UNSPECIFIED), UNFELT},
    {"large-answers-lost", rule_large_answers_lost, RESOURCE(LINK), DELAYS},
    {"local-member", rule_local_member, RESOURCE(PROCESS), DELAYS},
    {"token-refused", rule_token_refused, RESOURCE(SETTINGS), REFUSES},
    {"login-needed", rule_login_needed, RESOURCE(UNSPECIFIED), UNFELT},
    {"login-blocked", rule_login_blocked, RESOURCE(UNSPECIFIED), DELAYS},
    {"login-slow", rule_login_slow, RESOURCE(UNSPECIFIED), UNFELT},
    {"certificate-expired", rule_certificate_expired, RESOURCE(CERTIFICATES), UNFELT},
    {"certificate-refused", rule_certificate_refused, RESOURCE(CERTIFICATES), UNFELT},
    {"members-unknown", rule_members_unknown, RESOURCE(UNSPECIFIED), UNFELT},
    {"quorum-lost", rule_quorum_lost, RESOURCE(PROCESS), DELAYS},
    {"nothing-reachable", rule_nothing_reachable, RESOURCE(UNSPECIFIED), UNFELT},
    {"corrupt", rule_corrupt, RESOURCE(DATA), DELAYS},
    {"hashes-differ", rule_hashes_differ, RESOURCE(DATA), UNFELT},
    {"alarm-left", rule_alarm_left, RESOURCE(CLIENTS), REFUSES},
    {"no-space", rule_no_space, RESOURCE(CLIENTS), REFUSES},
    {"member-failed", rule_member_failed, RESOURCE(UNSPECIFIED), DELAYS},
    {"restarts", rule_restarts, RESOURCE(PROCESS), DELAYS},
    {"descriptors-short", rule_descriptors_short, RESOURCE(DESCRIPTORS), DELAYS},
    {"memory-short", rule_memory_short, RESOURCE(MEMORY), DELAYS},
    {"processor-short", rule_processor_short, RESOURCE(PROCESSOR), DELAYS},
    {"defragmenting", rule_defragmenting, RESOURCE(CLIENTS), DELAYS},
    {"disk-hangs", rule_disk_hangs, RESOURCE(DISK), DELAYS},
    {"member-joining", rule_member_joining, RESOURCE(UNSPECIFIED), DELAYS},
    {"other-cluster", rule_other_cluster, RESOURCE(DATA), DELAYS},
    {"peer-certificate", rule_peer_certificate, RESOURCE(CERTIFICATES), DELAYS},
    {"peer-name", rule_peer_name, RESOURCE(NAMES), DELAYS},
    {"partition", rule_partition, RESOURCE(LINK), DELAYS},
    {"peer-url-wrong", rule_peer_url_wrong, RESOURCE(LINK), DELAYS},
    {"link-lossy", rule_link_lossy, RESOURCE(LINK), DELAYS},
    {"link-slow", rule_link_slow, RESOURCE(LINK), DELAYS},
    {"client-url-wrong", rule_client_url_wrong, RESOURCE(SETTINGS), UNFELT},
    {"member-unstarted", rule_member_unstarted, RESOURCE(PROCESS), UNFELT},
    {"client-path", rule_client_path, RESOURCE(LINK), DELAYS},
    {"member-unreachable", rule_member_unreachable, RESOURCE(LINK), DELAYS},
    {"member-hangs", rule_member_hangs, RESOURCE(UNSPECIFIED), DELAYS},
    {"member-down", rule_member_down, RESOURCE(PROCESS), DELAYS},
    {"client-link", rule_client_link, RESOURCE(LINK), DELAYS},
    {"timers-short", rule_timers_short, RESOURCE(SETTINGS), DELAYS},
    {"no-leader", rule_no_leader, RESOURCE(UNSPECIFIED), DELAYS},
    {"left-out", rule_left_out, RESOURCE(SETTINGS), UNFELT},
    {"endpoint-dead", rule_endpoint_dead, RESOURCE(SETTINGS), UNFELT},
    {"settings-differ", rule_settings_differ, RESOURCE(SETTINGS), DELAYS},
    {"syncs-off", rule_syncs_off, RESOURCE(SETTINGS), UNFELT},
    {"disk-full", rule_disk_full, RESOURCE(DISK), UNFELT},
    {"quota-high", rule_quota_high, RESOURCE(CLIENTS), UNFELT},
    {"disks-slow", rule_disks_slow, RESOURCE(DISK), DELAYS},
    {"disk-slow", rule_disk_slow, RESOURCE(DISK), DELAYS},
    {"hot-key", rule_hot_key, RESOURCE(CLIENTS), DELAYS},
    {"reads-everything", rule_reads_everything, RESOURCE(CLIENTS), DELAYS},
    {"slow-watchers", rule_slow_watchers, RESOURCE(CLIENTS), UNFELT},
    {"watch-ahead", rule_watch_ahead, RESOURCE(CLIENTS), UNFELT},
    {"watch-leak", rule_watch_leak, RESOURCE(CLIENTS), UNFELT},
    {"connection-leak", rule_connection_leak, RESOURCE(CLIENTS), UNFELT},
    {"lease-storm", rule_lease_storm, RESOURCE(CLIENTS), DELAYS},
    {"slow-requests", rule_slow_requests, RESOURCE(CLIENTS), DELAYS},
    {"login-storm", rule_login_storm, RESOURCE(CLIENTS), REFUSES},
    {"calls-refused", rule_calls_refused, RESOURCE(CLIENTS), REFUSES},
    {"http-refused", rule_http_refused, RESOURCE(CLIENTS), UNFELT},
    {"client-fails", rule_client_fails, RESOURCE(CLIENTS), UNFELT},
    {"leader-flaps", rule_leader_flaps, RESOURCE(UNSPECIFIED), UNFELT},
    {"behind", rule_behind, RESOURCE(UNSPECIFIED), DELAYS},
    {"certificate-expires", rule_certificate_expires, RESOURCE(CERTIFICATES), UNFELT},
    {"clock-off", rule_clock_off, RESOURCE(CLOCK), UNFELT},
    {"no-compaction", rule_no_compaction, RESOURCE(SETTINGS), UNFELT},
    {"learner-ready", rule_learner_ready, RESOURCE(UNSPECIFIED), UNFELT},
    {"even-voters", rule_even_voters, RESOURCE(UNSPECIFIED), UNFELT},
    {"versions-mixed", rule_versions_mixed, RESOURCE(UNSPECIFIED), UNFELT},
    {"version-held-back", rule_version_held_back, RESOURCE(UNSPECIFIED), UNFELT},
    {"backup-late", rule_backup_late, RESOURCE(UNSPECIFIED), UNFELT},
    {"archive-late", rule_archive_late, RESOURCE(UNSPECIFIED), UNFELT},
    {"backup-unshipped", rule_backup_unshipped, RESOURCE(UNSPECIFIED), UNFELT},
    {"archive-gap", rule_archive_gap, RESOURCE(UNSPECIFIED), UNFELT},
    {"errors-reported", rule_errors_reported, RESOURCE(UNSPECIFIED), UNFELT},
    {"fragmented", rule_fragmented, RESOURCE(UNSPECIFIED), UNFELT},
    {"metrics-unread", rule_metrics_unread, RESOURCE(UNSPECIFIED), UNFELT},
    {"members-dropped", rule_members_dropped, RESOURCE(UNSPECIFIED), UNFELT},
    {"unexplained", rule_unexplained, RESOURCE(UNSPECIFIED), UNFELT},
    {"slow-spells", rule_slow_spells, RESOURCE(UNSPECIFIED), UNFELT},
    {"probe-refused", rule_probe_refused, RESOURCE(UNSPECIFIED), UNFELT},
};

enum { RULES = sizeof(rules) / sizeof(rules[0]) };

const char *findings_rule_id(size_t index)
{
    return index < RULES ? rules[index].id : NULL;
}

const char *findings_severity_name(enum model_severity severity)
{
    static const char *const names[] = {"note", "warning", "critical"};
    return names[severity];
}

const char *findings_resource_name(Cetcdpb__Resource resource)
{
    static const char *const names[] = {NULL,          "link",    "disk",   "processor",    "memory",
                                        "descriptors", "clock",   "names",  "certificates", "settings",
                                        "data",        "process", "clients"};
    return (size_t)resource < sizeof(names) / sizeof(names[0]) ? names[resource] : NULL;
}

/* ---- Helpers for the rules ---- */

/* Truncates to fit, visibly: names, addresses and errors come from the network. */
__attribute__((format(printf, 3, 0))) static void write_cut(char *out, size_t size, const char *format,
                                                            va_list arguments)
{
    if ((size_t)vsnprintf(out, size, format, arguments) < size || size < sizeof("...")) return;
    size_t end = size - sizeof("...");
    while (end > 0 && ((uint8_t)out[end] & 0xc0) == 0x80) end--;
    memcpy(out + end, "...", sizeof("..."));
}

void triage_write(char *out, size_t size, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    write_cut(out, size, format, arguments);
    va_end(arguments);
}

struct model_finding *triage_add(struct triage *triage, enum model_severity severity, uint64_t subject,
                                 const char *format, ...)
{
    /* When the table is full, the last entry is overwritten: the most important come first. */
    if (triage->count == MODEL_FINDINGS_MAX) triage->count--;
    struct model_finding *finding = &triage->found[triage->count++];
    *finding =
        (struct model_finding){.id = triage->id,
                               .severity = severity,
                               .resource = triage->resource,
                               .can_explain = triage->can_explain,
                               .only_refuses = triage->only_refuses,
                               .member = model_member_by_serial(triage->model, subject) != NULL ? subject : 0,
                               .subject = subject,
                               .since = triage->model->wall};
    va_list arguments;
    va_start(arguments, format);
    write_cut(finding->text, sizeof(finding->text), format, arguments);
    va_end(arguments);
    return finding;
}

void triage_show(struct model_finding *finding, const char *format, ...)
{
    if (finding->evidence_count == MODEL_EVIDENCE_MAX) return;
    va_list arguments;
    va_start(arguments, format);
    write_cut(finding->evidence[finding->evidence_count++], sizeof(finding->evidence[0]), format, arguments);
    va_end(arguments);
}

struct unit_text triage_age(double seconds)
{
    return units_age((int64_t)(fmax(0, fmin(seconds, 1e9)) * 1e9));
}

void triage_name(struct triage_names *names, const struct model_member *member)
{
    size_t used = strlen(names->text);
    snprintf(names->text + used, sizeof(names->text) - used, "%s%s", names->count++ > 0 ? ", " : "",
             model_member_label(member).text);
}

struct triage_names triage_names_of(const struct model *model, uint64_t which)
{
    struct triage_names names = {.count = 0};
    for (size_t i = 0; i < model->member_count; i++)
        if ((which >> i & 1) != 0) triage_name(&names, model->members[i]);
    return names;
}

Cetcdpb__Resource triage_resource_of(const char *error)
{
    static const struct {
        const char *part;
        Cetcdpb__Resource resource;
    } signs[] = {
        {"refuses its settings", RESOURCE(SETTINGS)},
        {"cluster ID mismatch", RESOURCE(DATA)},
        {"status 412", RESOURCE(DATA)},
        {"x509", RESOURCE(CERTIFICATES)},
        {"tls", RESOURCE(CERTIFICATES)},
        {"certificate", RESOURCE(CERTIFICATES)},
        {"lookup ", RESOURCE(NAMES)},
        {"no such host", RESOURCE(NAMES)},
        {"no space", RESOURCE(DISK)},
        {"input/output error", RESOURCE(DISK)},
        {"read-only file", RESOURCE(DISK)},
        {"quota exceeded", RESOURCE(DISK)},
        {"too many open files", RESOURCE(DESCRIPTORS)},
        {"allocate memory", RESOURCE(MEMORY)},
        {"out of memory", RESOURCE(MEMORY)},
        {"Bus error", RESOURCE(DISK)},
        {"it has crashed", RESOURCE(PROCESS)},
        {"a signal has ended", RESOURCE(PROCESS)},
        {"file too large", RESOURCE(DISK)},
        {"stale file", RESOURCE(DISK)},
        {"no such device", RESOURCE(DISK)},
        {"needs cleaning", RESOURCE(DISK)},
        {"fdatasync", RESOURCE(DISK)},
        {"already in use", RESOURCE(SETTINGS)},
        {"assign requested address", RESOURCE(SETTINGS)},
        {"permission denied", RESOURCE(SETTINGS)},
        {"not permitted", RESOURCE(SETTINGS)},
    };
    /* The address that follows may contain any of the words. */
    if (strncmp(error, "dial ", 5) == 0 && strstr(error, "lookup ") == NULL &&
        strstr(error, "open files") == NULL)
        return RESOURCE(LINK);
    for (size_t i = 0; i < sizeof(signs) / sizeof(signs[0]); i++)
        if (strcasestr(error, signs[i].part) != NULL) return signs[i].resource;
    return RESOURCE(UNSPECIFIED);
}

struct triage_tally triage_tally(Cetcdpb__Occurrence *const *recent, size_t count, double window,
                                 double least)
{
    enum { FULL = 16 }; /* a member keeps no more, so they may cover less than the window */
    struct triage_tally tally = {.count = 0};
    double covered = 0;
    for (size_t i = 0; i < count && recent[i]->age / 1e3 <= window; i++) {
        double took = recent[i]->took / 1e3;
        covered = recent[i]->age / 1e3 + took;
        if (took < least) continue;
        tally.count++;
        tally.seconds += took;
        tally.longest = fmax(tally.longest, took);
    }
    tally.share = fmin(1, tally.seconds / (tally.count >= FULL && covered > 0 ? covered : window));
    return tally;
}

bool triage_has_alert(const struct triage *triage)
{
    for (size_t i = 0; i < triage->count; i++)
        if (triage->found[i].severity == MODEL_ALERT && triage->found[i].can_explain) return true;
    return false;
}

/* ---- Commands ---- */

bool triage_is_word(struct bytes text)
{
    static const char others[] = "/.:_-[]@,+=%";
    for (size_t i = 0; i < text.size; i++) {
        uint8_t byte = text.data[i];
        bool fits = (byte >= 'a' && byte <= 'z') || (byte >= 'A' && byte <= 'Z') ||
                    (byte >= '0' && byte <= '9') || memchr(others, byte, sizeof(others) - 1) != NULL;
        if (!fits) return false;
    }
    return text.size > 0 && text.data[0] != '-';
}

/* The member to which a command for the cluster goes if the given endpoints will not do; NULL: there is none. */
static const struct model_member *sound_member(const struct model *model)
{
    const struct model_member *sound = NULL;
    for (size_t i = 0; i < model->member_count; i++) {
        const struct model_member *member = model->members[i];
        if (member->is_up && member->listed && !member->is_learner && member->leader != 0 &&
            (sound == NULL || sound->experience.cannot_read))
            sound = member;
    }
    return sound;
}

/* Every command for the cluster passes here, so that none is printed that cannot work at the moment. A client skips
 * an endpoint that is down, but not one that takes the call and cannot serve it. Without a quorum, only the status
 * can be read, and nothing that the member list or a write is needed for. */
void triage_command(struct triage *triage, struct model_finding *finding, const char *format, ...)
{
    char command[MODEL_TEXT];
    const struct model *model = triage->model;
    bool has_way = false, has_trap = false;
    for (size_t i = 0; i < model->member_count; i++) {
        const struct model_member *member = model->members[i];
        has_way |= member->from_user && member->is_up;
        has_trap |= member->is_foreign || member->metrics_endpoint[0] != 0 ||
                    (member->from_user && member->is_up && member->is_isolated);
    }
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(command, sizeof(command), format, arguments);
    va_end(arguments);
    bool is_about_login = command[0] == '-';
    has_trap |= strncmp(command, "snapshot", strlen("snapshot")) == 0; /* it takes one endpoint */
    if (model->members_up == 0 && model_has_witness(model)) return;
    if (!is_about_login && model->verdict.reads == MODEL_NO)
        triage_command_to_all(model, finding, "endpoint status -w table");
    else if (!has_trap && (has_way || is_about_login || model->members_up == 0))
        SAY(finding, command, "%s", command);
    else if (sound_member(model) != NULL)
        triage_command_to(finding, sound_member(model), command);
}

void triage_command_to_all(const struct model *model, struct model_finding *finding, const char *command)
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

void triage_say_error(struct model_finding *finding, const char *error, const char *candidates)
{
    finding->is_guess = true;
    SAY(finding, cause, "%.*s%scandidates: %s", MODEL_TEXT, error, error[0] != 0 ? "; " : "", candidates);
}

void triage_command_to(struct model_finding *finding, const struct model_member *member, const char *command)
{
    if (triage_is_word(bytes_from_string(member->endpoint)) && !model_member_waits(member))
        SAY(finding, command, "--endpoints=%s %s", member->endpoint, command);
}

/* ---- All rules ---- */

/* Our members show their clients only to root, and etcd at least lets root read every key. */
static bool lacks_root(const struct model *model)
{
    bool lacks = model->access.asked && !model->access.good && model->access.trouble == MODEL_FORBIDDEN;
    for (size_t i = 0; i < model->member_count; i++) {
        const struct model_fetch *clients = &model->members[i]->clients;
        lacks |= clients->asked && !clients->good && clients->trouble == MODEL_FORBIDDEN;
    }
    return lacks;
}

static void fit_command(const struct model *model, struct model_finding *finding)
{
    char command[sizeof(finding->command)];
    if (finding->command[0] == 0 || !lacks_root(model) ||
        error_sign_matches(finding->command, "--user|endpoint status|endpoint health|member list"))
        return;
    memcpy(command, finding->command, sizeof(command));
    int flags =
        strncmp(command, "--endpoints=", strlen("--endpoints=")) == 0 ? (int)strcspn(command, " ") + 1 : 0;
    SAY(finding, command, "%.*s--user=root %s", flags, command, command + flags);
    triage_show(finding, "this user lacks the role root, which the next steps need");
}

/* The voters that do not answer, if the quorum needs all others and the finding is not about one of them. */
static struct triage_names needed_back(const struct model *model, const struct model_finding *finding)
{
    struct triage_names names = {.count = 0};
    if (model->verdict.reads != MODEL_YES || model->verdict.spare != 0) return names;
    for (size_t i = 0; i < model->member_count; i++) {
        const struct model_member *member = model->members[i];
        if (!member->listed || member->is_learner ||
            (member->is_up ? !member->is_isolated : member->is_connected))
            continue;
        if (member->serial == finding->member) return (struct triage_names){.count = 0};
        triage_name(&names, member);
    }
    return names;
}

/* A rule advises for its fault alone, and does not know what else is wrong. */
static void fit_advice(const struct model *model, struct model_finding *finding)
{
    char *const end = strchr(finding->advice, 0);
    size_t room = sizeof(finding->advice) - (size_t)(end - finding->advice);
    const struct triage_names missing = needed_back(model, finding);
    const struct model_member *member = model_member_by_serial(model, finding->member);
    if (model->verdict.reads == MODEL_NO && strstr(finding->advice, "quorum") == NULL &&
        error_sign_matches(finding->advice,
                           "member update|with member add|member remove|replace the member|or remove it"))
        triage_write(end, room,
                     ". The member list can be changed only once there is a quorum; recovery.md has the ways "
                     "without one");
    else if (model->verdict.reads == MODEL_NO && error_sign_matches(finding->advice, "compact |disarm it"))
        triage_write(end, room, ". That needs a quorum first");
    if (missing.count > 0 && (member == NULL || (member->listed && !member->is_learner)) &&
        error_sign_matches(finding->advice,
                           "restart|stop the member|member remove|replace the member|upgrade ") &&
        !error_sign_matches(finding->advice, "restart the client|restart or fix|no restart"))
        triage_write(end, room, ". Bring back %s first: until then, the quorum needs every other voter",
                     missing.text);
}

static bool is_same(const struct model_finding *a, const struct model_finding *b)
{
    return a->id == b->id && a->subject == b->subject;
}

/* Findings that held before keep the time they began. */
static void keep_start_times(const struct model *model, struct model_finding *found, size_t count)
{
    for (size_t i = 0; i < count; i++)
        for (size_t k = 0; k < model->finding_count; k++)
            if (is_same(&found[i], &model->findings[k])) found[i].since = model->findings[k].since;
}

/* The episode of the finding; a new one replaces the one that has been quiet for longest. */
static struct model_episode *episode_of(struct model *model, const struct model_finding *finding)
{
    struct model_episode *quietest = model->episodes;
    for (struct model_episode *episode = model->episodes; episode < model->episodes + MODEL_EPISODES_MAX;
         episode++) {
        if (episode->times > 0 && model->wall - episode->last <= EPISODE_KEPT &&
            is_same(&episode->finding, finding))
            return episode;
        if (episode->last < quietest->last) quietest = episode;
    }
    *quietest = (struct model_episode){.first = model->wall};
    return quietest;
}

static void mark_intermittent(struct model_finding *finding, const struct model_episode *episode,
                              int64_t wall)
{
    finding->is_intermittent = true;
    finding->since = episode->first;
    if (finding->evidence_count == MODEL_EVIDENCE_MAX) finding->evidence_count--;
    triage_show(finding, "it comes and goes: %zu times in %s, last at %s", episode->times,
                units_age(wall - episode->first).text, units_clock(episode->last).text);
}

/* One fault may show in several ways: a lossy link looks cut at times. */
static bool has_the_like(const struct triage *triage, const struct model_finding *finding)
{
    for (const struct model_finding *found = triage->found; found < triage->found + triage->count; found++)
        if (found->severity >= MODEL_WARNING && found->member == finding->member &&
            found->resource == finding->resource)
            return true;
    return false;
}

/* Counts how often each fault has come, and keeps those that come and go while they are gone. */
static void remember(struct model *model, struct triage *triage)
{
    for (size_t i = 0; i < triage->count; i++) {
        struct model_finding *finding = &triage->found[i];
        if (finding->severity < MODEL_WARNING || !(finding->can_explain || finding->explains_symptoms))
            continue;
        struct model_episode *episode = episode_of(model, finding);
        episode->times += episode->generation + 1 != model->generation || episode->times == 0;
        episode->generation = model->generation;
        episode->last = model->wall;
        episode->finding = *finding;
        if (episode->times >= EPISODES_MANY) mark_intermittent(finding, episode, model->wall);
    }
    for (const struct model_episode *episode = model->episodes;
         episode < model->episodes + MODEL_EPISODES_MAX; episode++) {
        if (episode->times < EPISODES_MANY || episode->generation == model->generation ||
            model->wall - episode->last > EPISODE_SHOWN || has_the_like(triage, &episode->finding) ||
            triage->count == MODEL_FINDINGS_MAX)
            continue;
        struct model_finding *finding = &triage->found[triage->count++];
        *finding = episode->finding;
        finding->severity = MODEL_WARNING;
        finding->explains_symptoms = finding->is_split = false;
        /* These were meant for the time of the fault. */
        finding->command[0] = finding->brief[0] = finding->state[0] = 0;
        SAY(finding, text, "now and then, %s", episode->finding.text);
        char *outdated = strstr(finding->text, TRIAGE_LAST_SPARE);
        if (outdated != NULL) *outdated = 0;
        mark_intermittent(finding, episode, model->wall);
    }
}

/* Clients of a member that does not answer suffer most, though nothing can be measured there. */
static int rank_of(const struct model *model, const struct model_finding *finding)
{
    const struct model_member *member = model_member_by_serial(model, finding->member);
    bool hurts =
        finding->explains_symptoms ||
        (finding->can_explain && (member == NULL ? finding->severity == MODEL_ALERT : !member->is_up));
    return 2 * (int)finding->severity + hurts;
}

void findings_evaluate(struct model *model)
{
    static _Thread_local struct model_finding found[MODEL_FINDINGS_MAX]; /* too large for the stack */
    struct triage triage = {.model = model, .found = found};
    for (size_t i = 0; i < RULES; i++) {
        triage.id = rules[i].id;
        triage.resource = rules[i].resource;
        triage.can_explain = rules[i].effect != UNFELT;
        triage.only_refuses = rules[i].effect == REFUSES;
        rules[i].look(&triage);
    }
    for (size_t i = 0; i < triage.count; i++) {
        triage_quote_log(model, &found[i]);
        fit_advice(model, &found[i]);
        fit_command(model, &found[i]);
    }
    keep_start_times(model, found, triage.count);
    remember(model, &triage);
    model->finding_count = 0;
    for (int rank = 2 * MODEL_ALERT + 1; rank >= 0; rank--)
        for (size_t i = 0; i < triage.count; i++)
            if (rank_of(model, &found[i]) == rank) model->findings[model->finding_count++] = found[i];
}

/* ---- How long to watch ---- */

/* Whether the quota seems to be full within minutes, and more time is needed to predict that. */
static bool is_filling(const struct model *model, const struct model_member *member)
{
    if (!member->has_metrics || member->scrape_count < 2 || findings_quota_full_in(model, member) > 0)
        return false;
    const struct scrape *first = model_scrape(member, member->scrape_count - 1),
                        *now = model_scrape(member, 0);
    double growth = (now->db_size - first->db_size) * 1e9 / (double)(now->at - first->at);
    return growth > 0 && (now->quota - now->db_size) / growth < 600;
}

static unsigned patience_with(const struct model *model, const struct model_member *member)
{
    double uptime = model_uptime(model, member), oldest = 0;
    bool is_connecting = false;
    for (size_t i = 0; i < model->member_count; i++) {
        const struct model_member *other = model->members[i];
        oldest = fmax(oldest, model_uptime(model, other));
        is_connecting |= other != member && other->is_up && other->listed && member->listed && uptime < 4 &&
                         link_of(model, member, other).state != LINK_WHOLE;
    }
    /* etcd itself keeps no memory for us, so a fault that comes and goes, or a restart, has to be seen. */
    bool is_original = model_member_is_original(member);
    bool may_restart = is_original && uptime < 10 && oldest > uptime + 3 && member->start_count < 2;
    /* The others take a moment to notice that a member has ended, and a disk to count as hanging. */
    bool is_unclear = member->trouble == MODEL_HANGS ? member->metrics.good && !member->disk_hangs
                                                     : member->down_since != 0 && member->is_connected;
    /* It may be a port for another row's metrics. */
    if (!member->has_id && member->metrics.good && model->members_up > 0) return PATIENCE_SOME;
    if (member->experience.is_doubtful || (member->is_up && __builtin_popcount(member->late_pages) == 1) ||
        is_unclear || is_filling(model, member) || is_connecting || may_restart ||
        triage_watchers_grow(member) > 0)
        return PATIENCE_MOST;
    /* Its pages have been those of other members: a load balancer, whose backends are all worth a look. */
    if (member->is_up && member->metrics.answered == 0 && !member->metrics.asked) return PATIENCE_MOST;
    if (is_original && model->voters > 2) return LINKS_WATCH_SECONDS;
    return member->experience.is_bad || is_original || member->trouble == MODEL_LOGIN_SLOW ||
                   model_member_waits(member) || (member->trouble == MODEL_REFUSED && member->is_connected)
               ? PATIENCE_SOME
               : 1;
}

unsigned findings_patience(const struct model *model)
{
    /* A load that has just begun takes seconds to show in rates, and to fill the buffers of a watcher. */
    unsigned most = triage_has_backlog(model) || triage_may_leak_connections(model) ? PATIENCE_MOST
                    : triage_has_load(model)                                        ? PATIENCE_LOAD
                                                                                    : 1;
    for (size_t i = 0; i < model->member_count; i++) {
        unsigned patience = patience_with(model, model->members[i]);
        if (patience > most) most = patience;
    }
    return most;
}
