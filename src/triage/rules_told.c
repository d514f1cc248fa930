/* What members say in their own words: the warnings and errors that they log, and their answers to questions that
 * they refuse. These rules know no causes, so that nothing is lost for want of a rule. */
#include "triage/error_signs.h"
#include "triage/remedies.h"
#include "triage/rules.h"

#include <inttypes.h>
#include <math.h>
#include <string.h>

/* Times are in seconds. */
#define REPORTED_WINDOW 60
#define REPEATED_WINDOW 10
#define BURSTS_APART    3   /* one command may try several times */
#define BACKOFF_LONGEST 150 /* of gRPC's clients, with its jitter */

enum { REPEATED = 3, QUOTES_MAX = 2 };

/* ---- The log ---- */

const char *triage_logged(const struct model_member *member, const char *words, double seconds)
{
    const Cetcdpb__Condition *newest = NULL;
    for (size_t i = 0; member->report != NULL && i < member->report->n_conditions; i++) {
        const Cetcdpb__Condition *condition = member->report->conditions[i];
        if (strstr(condition->message, words) != NULL &&
            triage_tally(condition->recent, condition->n_recent, seconds, 0).count > 0 &&
            (newest == NULL || condition->recent[0]->age < newest->recent[0]->age))
            newest = condition;
    }
    return newest == NULL ? NULL : newest->detail;
}

/* The message tells what the member was doing, but its error may show that the process lacks something else. */
static Cetcdpb__Resource resource_of(const Cetcdpb__Condition *condition)
{
    Cetcdpb__Resource lacking = triage_resource_of(condition->detail);
    return lacking == RESOURCE(DESCRIPTORS) || lacking == RESOURCE(MEMORY) ? lacking : condition->resource;
}

static bool is_grave(const Cetcdpb__Condition *condition)
{
    return resource_of(condition) == RESOURCE(DATA) || resource_of(condition) == RESOURCE(DISK);
}

static bool is_of_own_certificate(const Cetcdpb__Condition *condition)
{
    return strstr(condition->message, "cannot use the new") != NULL ||
           strstr(condition->message, "cert files") != NULL;
}

/* A port scanner or a health check causes the same words as a client with wrong settings. */
static bool may_be_of_a_stranger(const Cetcdpb__Condition *condition)
{
    return condition->resource == RESOURCE(CLIENTS) &&
           (strstr(condition->message, "reject") != NULL || strstr(condition->message, "violates") != NULL);
}

static void explain_refusal(struct model_finding *finding, const Cetcdpb__Condition *condition)
{
    if (error_sign_matches(condition->detail, "unsupported versions|no cipher suite")) {
        SAY(finding, cause, "no TLS version or cipher suite suits both sides (303 is TLS 1.2, 304 is 1.3)");
        SAY(finding, advice,
            "upgrade the program at the address in the evidence, or widen --tls-min-version, "
            "--tls-max-version or --cipher-suites");
        return;
    }
    if (!may_be_of_a_stranger(condition)) {
        SAY(finding, cause, "%s",
            strstr(condition->detail, "remote error") != NULL
                ? "the caller refuses the member's certificate: it lacks the authority, or uses a name that "
                  "is not in it"
                : "the member refuses the caller's certificate, as the error says");
        SAY(finding, advice,
            "find the program at the address in the evidence, and correct its settings; if the member's "
            "certificate or authorities have just changed, compare them with the old ones");
        return;
    }
    SAY(finding, cause, "a port scanner, a health check, or a program that %s",
        strstr(condition->detail, "does not look like") != NULL ? "does not use TLS"
                                                                : "has wrong settings, as the error says");
    SAY(finding, advice,
        "nothing, unless the program at the address in the evidence should get in; then correct its "
        "settings");
}

static const struct {
    const char *part, *advice;
} advice_by_message[] = {
    {"--max-concurrent-streams", "raise that limit, or let the client at that address put its watches on one "
                                 "stream or on more connections"},
    {"has dropped new connections",
     "compare Recv-Q and Send-Q in ss -ltn on its host. Raise sysctl net.core.somaxconn and restart it, or "
     "let the clients keep their connections"},
    {"pings too often", "let the client at that address ping less often than --grpc-keepalive-min-time, and "
                        "only during calls; or lower that flag"},
    {"exceeds a limit of HTTP/2", "find the client or proxy at that address, and upgrade or stop it"},
    {"its client does not read", "look at the disk or the pipe into which that backup is written"},
    {"invalid authentication", "find the client with `client list`, and correct its user name or password"},
    {"failed to send traces", "start the collector, or correct --distributed-tracing-address"},
    {"unknown key in the configuration", "correct or remove that key, and restart the member"},
};

static void explain(const struct model *model, struct model_finding *finding,
                    const Cetcdpb__Condition *condition)
{
    SAY(finding, cause, "%s%s%s", condition->message, condition->detail[0] != 0 ? ": " : "",
        condition->detail);
    SAY(finding, advice, "search its log for these words");
    if (is_of_own_certificate(condition))
        SAY(finding, advice,
            "put valid files in place now, a certificate together with its key: the member cannot start with "
            "these");
    finding->resource = resource_of(condition);
    if (resource_of(condition) == RESOURCE(DISK))
        SAY(finding, advice, "look at df and dmesg on its host, and search its log for these words");
    if (resource_of(condition) == RESOURCE(LINK))
        SAY(finding, advice,
            "look for a proxy or firewall between the members that limits the size or the duration of a "
            "request, or resets connections");
    if (may_be_of_a_stranger(condition) || strstr(condition->message, "rejected connection") != NULL)
        explain_refusal(finding, condition);
    for (size_t i = 0; i < sizeof(advice_by_message) / sizeof(advice_by_message[0]); i++)
        if (strstr(condition->message, advice_by_message[i].part) != NULL)
            SAY(finding, advice, "%s", advice_by_message[i].advice);
    const struct remedy *remedy = remedy_of(condition->detail);
    if (remedy != NULL && resource_of(condition) != RESOURCE(LINK))
        SAY(finding, advice, "%s", remedy->advice);
    if (resource_of(condition) == RESOURCE(DATA))
        SAY(finding, advice,
            "save a snapshot now, from another member if there is one. Then check that its volume is mounted "
            "and that nothing has removed or replaced its files; if they are lost, %s (operator.md)",
            model->voters < 3 ? "restore that snapshot" : "replace the member");
}

static void report_error(struct triage *triage, const struct model_member *member,
                         enum model_severity severity, const char *text, const Cetcdpb__Condition *condition)
{
    struct model_finding *finding =
        triage_add(triage, severity, member->serial, "%s reports: %s", LABEL(member), text);
    SAY(finding, cause, "the member does not say more");
    SAY(finding, advice, "search its log for these words");
    triage_command_to(finding, member, "endpoint status -w json");
    SAY(finding, check, "this finding disappears within a minute");
    if (condition == NULL) return;
    if (is_grave(condition))
        SAY(finding, check,
            "the member does not say it again; this finding disappears ten minutes after the last time");
    if (strstr(condition->message, "cannot use the new") != NULL)
        SAY(finding, check, "the log says \"renewed\", and this finding disappears");
    explain(triage->model, finding, condition);
    if (strstr(condition->message, "cannot find the member's files") != NULL) {
        triage_show(finding, "without its directory or its log, a member stops within half a minute");
        triage_command(triage, finding, "snapshot save backup.db");
    }
    triage_show(finding, "%" PRIu64 " time%s, last %s ago%s%s", condition->count,
                condition->count == 1 ? "" : "s", triage_age(condition->recent[0]->age / 1e3).text,
                condition->detail[0] != 0 ? ": " : "", condition->detail);
}

static size_t times_within(const Cetcdpb__Condition *condition, double seconds)
{
    return triage_tally(condition->recent, condition->n_recent, seconds, 0).count;
}

/* Clients that are refused try ever more rarely, and jobs have their periods. So it goes on until the next time is long overdue. */
static bool goes_on(const Cetcdpb__Condition *condition)
{
    if (times_within(condition, REPEATED_WINDOW) >= REPEATED && times_within(condition, 3) > 0) return true;
    Cetcdpb__Occurrence *const *recent = condition->recent;
    for (size_t i = 1, bursts = 1; i < condition->n_recent; i++) {
        bursts += recent[i]->age - recent[i - 1]->age >= BURSTS_APART * 1000;
        if (bursts == REPEATED)
            return recent[0]->age < fmin(2.0 * (recent[i]->age - recent[0]->age), BACKOFF_LONGEST * 1000);
    }
    return false;
}

static bool is_worth_telling(const Cetcdpb__Condition *condition)
{
    if (condition->is_effect || condition->n_recent == 0) return false;
    /* These do not mend themselves, so they count for as long as the member remembers them. */
    if (is_grave(condition) || strstr(condition->message, "cannot use the new") != NULL) return true;
    if (goes_on(condition)) return true;
    /* Any stranger or typing error causes one refusal. */
    if (resource_of(condition) == RESOURCE(CLIENTS) || resource_of(condition) == RESOURCE(CERTIFICATES))
        return times_within(condition, REPEATED_WINDOW) >= REPEATED;
    return times_within(condition, REPORTED_WINDOW) > 0;
}

static enum model_severity severity_of(const Cetcdpb__Condition *condition)
{
    if (may_be_of_a_stranger(condition)) return MODEL_NOTE;
    return goes_on(condition) || (is_grave(condition) && times_within(condition, REPORTED_WINDOW) > 0)
               ? MODEL_WARNING
               : MODEL_NOTE;
}

static bool is_worse(const Cetcdpb__Condition *a, const Cetcdpb__Condition *b)
{
    if (severity_of(a) != severity_of(b)) return severity_of(a) > severity_of(b);
    return times_within(a, REPORTED_WINDOW) > times_within(b, REPORTED_WINDOW);
}

/* One snapshot that breaks off is the effect of a restart. If all do, that is the fault. */
static bool keeps_failing(const Cetcdpb__Condition *condition)
{
    return times_within(condition, REPEATED_WINDOW) >= REPEATED &&
           (strstr(condition->message, "database snapshot") != NULL ||
            (is_worth_telling(condition) && severity_of(condition) == MODEL_WARNING));
}

const char *triage_say_own_error(const struct model *model, struct model_finding *finding)
{
    const Cetcdpb__Report *report = model_member_by_serial(model, finding->member)->report;
    const Cetcdpb__Condition *worst = NULL;
    for (size_t i = 0; report != NULL && i < report->n_conditions; i++)
        if (keeps_failing(report->conditions[i]) && (worst == NULL || is_worse(report->conditions[i], worst)))
            worst = report->conditions[i];
    if (worst == NULL) return NULL;
    explain(model, finding, worst);
    return worst->message;
}

/* Members also log the refusals of one that is explained already. But each has its own disk and files. What is
 * left out here becomes evidence, or stands in the report's list. */
static bool is_said(const struct triage *triage, const struct model_member *member,
                    const Cetcdpb__Condition *condition)
{
    bool is_own = resource_of(condition) == RESOURCE(DISK) || is_of_own_certificate(condition);
    for (const struct model_finding *found = triage->found; found < triage->found + triage->count; found++) {
        const struct model_member *culprit = model_member_by_serial(triage->model, found->member);
        if (found->severity < severity_of(condition) || strcmp(found->id, triage->id) == 0) continue;
        if (may_be_of_a_stranger(condition) && found->resource == RESOURCE(CERTIFICATES)) return true;
        if (resource_of(condition) != RESOURCE(UNSPECIFIED)
                ? found->resource == resource_of(condition) && (!is_own || culprit == member)
                : found->can_explain &&
                      (culprit == member || (culprit != NULL && culprit->id == condition->peer)))
            return true;
    }
    return false;
}

/* An error that the member has with itself at this moment is a better reason for its trouble than any guess. */
static void replace_guesses(struct triage *triage)
{
    for (struct model_finding *found = triage->found; found < triage->found + triage->count; found++) {
        const struct model_member *member = model_member_by_serial(triage->model, found->member);
        if (!found->is_guess || !found->can_explain || member == NULL || member->report == NULL) continue;
        for (size_t i = 0; i < member->report->n_conditions; i++) {
            const Cetcdpb__Condition *condition = member->report->conditions[i];
            Cetcdpb__Resource resource = resource_of(condition);
            if (!condition->is_effect && times_within(condition, 3) > 0 &&
                (resource == RESOURCE(DESCRIPTORS) || resource == RESOURCE(MEMORY) ||
                 (is_of_own_certificate(condition) && found->resource == RESOURCE(CERTIFICATES))))
                explain(triage->model, found, condition);
        }
    }
}

void rule_errors_reported(struct triage *triage)
{
    const struct model *model = triage->model;
    replace_guesses(triage);
    for (size_t i = 0; i < model->member_count; i++) {
        const struct model_member *member = model->members[i];
        const Cetcdpb__Condition *worst = NULL;
        for (size_t k = 0; member->report != NULL && k < member->report->n_conditions; k++) {
            const Cetcdpb__Condition *condition = member->report->conditions[k];
            if (!is_worth_telling(condition) || is_said(triage, member, condition)) continue;
            if (worst == NULL || is_worse(condition, worst)) worst = condition;
        }
        if (member->is_up && member->errors[0] != 0)
            report_error(triage, member, MODEL_WARNING, member->errors, NULL);
        else if (worst != NULL)
            report_error(triage, member, severity_of(worst), worst->message, worst);
    }
}

static bool is_quoted(const struct model_finding *finding, const Cetcdpb__Condition *condition)
{
    enum { COMPARED = 40 }; /* a line of evidence may be cut */
    size_t size = strnlen(condition->message, COMPARED);
    bool is_found = memmem(finding->text, strlen(finding->text), condition->message, size) != NULL;
    for (size_t i = 0; i < finding->evidence_count; i++)
        is_found |=
            memmem(finding->evidence[i], strlen(finding->evidence[i]), condition->message, size) != NULL;
    return is_found;
}

/* Causes come before effects, and of each the newest. Effects count while they go on, and not if they are about
 * another member. NULL: none is left. */
static const Cetcdpb__Condition *next_quote(const struct model_finding *finding,
                                            const Cetcdpb__Report *report)
{
    const Cetcdpb__Condition *best = NULL;
    for (size_t i = 0; report != NULL && i < report->n_conditions; i++) {
        const Cetcdpb__Condition *condition = report->conditions[i];
        if (condition->n_recent == 0 || is_quoted(finding, condition) ||
            (condition->is_effect && (condition->peer != 0 || times_within(condition, REPEATED_WINDOW) == 0)))
            continue;
        if (best == NULL ||
            (best->is_effect != condition->is_effect ? best->is_effect
                                                     : condition->recent[0]->age < best->recent[0]->age))
            best = condition;
    }
    return best;
}

void triage_quote_log(const struct model *model, struct model_finding *finding)
{
    const struct model_member *member = model_member_by_serial(model, finding->member);
    for (size_t i = 0; member != NULL && i < QUOTES_MAX; i++) {
        const Cetcdpb__Condition *condition = next_quote(finding, member->last_report);
        if (condition == NULL) return;
        triage_show(
            finding, "%s logged %s ago: %s%s%s", LABEL(member),
            triage_age((double)(model->now - member->reported) / 1e9 + condition->recent[0]->age / 1e3).text,
            condition->message, condition->detail[0] != 0 ? ": " : "", condition->detail);
    }
}

/* ---- Refusals ---- */

/* One failure may be an election. A missing permission is no fault of the member. */
static bool is_refused(const struct model_fetch *fetch)
{
    return !fetch->good && fetch->failures >= 2 &&
           (fetch->trouble == MODEL_OTHER_TROUBLE || fetch->trouble == MODEL_LOGIN_REFUSED);
}

static void report_refusal(struct triage *triage, const struct model_member *member, const char *what,
                           const struct model_fetch *fetch)
{
    if (!is_refused(fetch)) return;
    struct model_finding *finding =
        triage_add(triage, MODEL_WARNING, member == NULL ? 0 : member->serial, "%s refuses %s: %s",
                   member == NULL ? "a member" : LABEL(member), what, fetch->why);
    triage_show(finding, "%u times in a row, though it tells its status", fetch->failures);
    triage_say_error(finding, fetch->why, "the member itself, or a proxy before it");
    SAY(finding, advice, "search its log for these words: other clients may be refused in the same way");
    if (member != NULL) triage_command_to(finding, member, "endpoint health");
    SAY(finding, check, "this finding disappears");
}

/* Nearly every fault makes some question fail, so this is told only if nothing else is. */
void rule_probe_refused(struct triage *triage)
{
    const struct model *model = triage->model;
    for (size_t i = 0; i < triage->count; i++)
        if (triage->found[i].severity >= MODEL_WARNING) return;
    if (model->members_up == 0) return;
    for (size_t i = 0; i < model->member_count; i++) {
        const struct model_member *member = model->members[i];
        if (!member->is_up) continue;
        if (!member->is_learner) report_refusal(triage, member, "reads", &member->read);
        if (!member->is_learner && !model_member_is_original(member) && !is_refused(&member->read))
            report_refusal(triage, member, "to give its report", &member->conditions);
    }
    if (model->voters_up == 0) return;
    size_t count = triage->count;
    report_refusal(triage, NULL, "the member list", &model->member_list);
    if (triage->count == count) report_refusal(triage, NULL, "serializable reads", &model->access);
}
