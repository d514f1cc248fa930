#include "tools/triage/report/report.h"

#include "base/array.h"
#include "base/cstring.h"
#include "base/duration.h"
#include "base/escape.h"
#include "base/iso_time.h"
#include "base/wrap.h"
#include "tools/triage/collect/host_report.h"
#include "tools/triage/collect/links.h"
#include "tools/triage/facts/facts.h"
#include "tools/triage/report/lines.h"
#include "tools/triage/report/vitals_table.h"
#include "tools/triage/units.h"

#include <ctype.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

enum { REPORT_EVENTS = 30, REPORT_COLUMNS = 80 };

/* Appends untrusted text, such as a name or an error, with its control characters made visible. */
static void say_text(struct buf *out, const char *text)
{
    escape_line(out, bytes_from_string(text));
}

/* Appends "env -u NAME " for the flags in `line` whose ETCDCTL_ variables are set. */
static void unset_variables(struct buf *out, const char *line)
{
    size_t start = out->size;
    for (const char *flag = line; (flag = strstr(flag, " --")) != NULL; flag++) {
        char name[64] = "ETCDCTL_";
        size_t used = strlen(name);
        for (const char *at = flag + 3; (islower((uint8_t)*at) || *at == '-') && used + 1 < sizeof(name);
             at++)
            name[used++] = *at == '-' ? '_' : (char)toupper((uint8_t)*at);
        if (getenv(name) != NULL) buf_printf(out, "%s-u %s ", out->size == start ? "env " : "", name);
    }
}

/* Removes the first of two --user options, since the second overrides it. Does nothing if the first is quoted. */
static void drop_first_user(struct buf *line)
{
    char *first = strstr((char *)(uintptr_t)buf_string(line), " --user=");
    if (first == NULL || strstr(first + 1, " --user=") == NULL) return;
    size_t size = 1 + strcspn(first + 1, " '\"\\");
    if (first[size] != ' ') return;
    memmove(first, first + size, strlen(first + size));
    line->size -= size;
}

void report_command(const char *command, const struct report_program *program, struct buf *out)
{
    struct buf line = {0};
    static const struct report_program plain = {.name = "etcdctl"};
    if (program == NULL) program = &plain;
    bool has_endpoints = string_starts_with(command, "--endpoints=");
    bool says_where = program->endpoints == NULL || getenv("ETCDCTL_ENDPOINTS") != NULL || has_endpoints;
    if (program->option != NULL && (!has_endpoints || strcmp(program->option, "--local") != 0))
        buf_printf(&line, "etcdctl %s %s", program->option, command);
    else
        buf_printf(&line, "%s%s%s %s", program->name,
                   says_where ? "" : " --endpoints=", says_where ? "" : program->endpoints, command);
    drop_first_user(&line);
    unset_variables(out, buf_string(&line));
    say_text(out, buf_string(&line));
    buf_deinit(&line);
}

/* Returns the text of the first member's fact of this kind, or NULL if no member has one. */
static const char *text_of_any(const struct model *model, enum fact_kind kind)
{
    uint64_t members = model->facts == NULL ? 0 : facts_having(model->facts, kind);
    return members == 0 ? NULL : facts_own(model->facts, mask_first(members), kind)->text;
}

const char *report_withheld(const struct model *model)
{
    EACH_ROW (member, model)
        if (member->last_report != NULL && member->last_report->is_limited)
            return "details of errors, hosts and other clients need the root role";
    return NULL;
}

const char *report_limit(const struct model *model, size_t index)
{
    bool has_original = false, has_hidden = false;
    EACH_ROW (member, model) {
        has_original |= model_member_is_original(member);
        has_hidden |= member->listed && !member->is_up && member->is_connected && member->name[0] != 0;
    }

    const char *const limits[] = {
        model->own_delay > 0 ? "short waits at the members, since this program was itself kept from running"
                             : NULL,
        has_original ? "etcd itself does not tell why a link fails, how a run has ended, its free disk "
                       "space, its timers, whether it gets the CPU, or whether it refuses watches or "
                       "clients' certificates"
                     : NULL,
        has_hidden || text_of_any(model, F_OUT_OF_REACH) != NULL
            ? "what clients experience at members that do not answer here"
            : NULL,
        text_of_any(model, F_HOST_UNVERIFIED),
        text_of_any(model, F_HOST_LOG_CUT),
        report_withheld(model),
        model->past_limit,
    };

    for (size_t i = 0; i < ARRAY_COUNT(limits); i++)
        if (limits[i] != NULL && index-- == 0) return limits[i];
    return NULL;
}

static void say_command(const struct model_finding *finding, const struct report_program *program,
                        struct buf *out)
{
    if (finding->command[0] == 0) return;
    buf_printf(out, LINES_LABEL, "next");
    report_command(finding->command, program, out);
    buf_append_byte(out, '\n');
}

static void say_finding(const struct model_finding *finding, const struct report_program *program,
                        struct buf *out)
{
    lines_add(out, "%s  %s  [%s, since %s]", finding_severity_name(finding->severity), finding->text,
              finding->id, iso_time(finding->since, ISO_UTC).text);
    for (size_t i = 0; i < finding->evidence_count; i++)
        lines_add_part(out, i == 0 ? "evidence" : "", finding->evidence[i]);
    lines_add_part(out, finding->is_guess ? "maybe" : "likely", finding->cause);
    lines_add_part(out, "do", finding->advice);
    say_command(finding, program, out);
    lines_add_part(out, "more", finding->more);
    lines_add_part(out, "done when", finding->check);
    lines_add(out, LINES_LABEL "etcdctl diagnose --explain %s", "manual", finding->code);
}

void report_own_delay(const struct model *model, struct buf *out)
{
    if (model->own_delay > 0)
        buf_printf(out, "this program was itself held up for %s; no member is blamed for that time",
                   units_seconds((double)model->own_delay / 1e9).text);
}

static void say_verdict(const struct model *model, struct buf *out)
{
    static const char *const answers[] = {"unknown", "yes", "no"};
    const struct model_verdict *verdict = &model->verdict;
    const struct fact *refusing =
        model->facts == NULL ? NULL : facts_own(model->facts, FACTS_CLUSTER, F_RULES_REFUSE);
    bool is_partial = refusing != NULL && verdict->writes != MODEL_NO &&
                      facts_own(model->facts, FACTS_CLUSTER, F_RULES_STOP_WRITES) != NULL;
    buf_printf(out, "%s", model_health_name(verdict->health));
    if (verdict->health == MODEL_UNKNOWN && !verdict->lacks_only_vitals)
        buf_printf(out, ": %s", verdict->why);
    else
        buf_printf(out, "  can write: %s  can read: %s", is_partial ? "partly" : answers[verdict->writes],
                   answers[verdict->reads]);
    if (verdict->lacks_only_vitals)
        buf_printf(out, "  %s", verdict->why);
    else if (verdict->spare >= 0)
        buf_printf(out, "  more members that may fail: %d", verdict->spare);
    buf_append_byte(out, '\n');
    if (refusing != NULL) buf_printf(out, "rules that refuse calls: %s\n", refusing->text);
}

void report_vitals_remark(const struct model *model, struct buf *out)
{
    bool has_warning = model->finding_count > 0 && model->findings[0].severity > MODEL_NOTE;
    if (model->verdict.lacks_only_vitals)
        vitals_table_explain_gap(model, out);
    else if (model->verdict.health == MODEL_DEGRADED && !has_warning)
        buf_append_string(out, model->finding_count == 0
                                   ? "the values marked < are out of line, and no finding explains them"
                                   : "the values marked < are out of line");
}

static void say_vitals(const struct model *model, struct buf *out)
{
    buf_append_byte(out, '\n');
    vitals_table_write(model, out);

    struct buf remark = {0};
    report_vitals_remark(model, &remark);
    if (remark.size > 0) {
        buf_append_byte(out, '\n');
        wrap_append(out, buf_string(&remark), 0, (struct wrap){.columns = REPORT_COLUMNS});
        buf_append_byte(out, '\n');
    }
    buf_deinit(&remark);
}

static void say_time_and_cluster(const struct model *model, struct buf *out)
{
    buf_printf(out, "at %s", iso_time(model->wall, ISO_UTC).text);
    if (model->has_cluster_id) buf_printf(out, ", cluster %016" PRIx64, model->cluster_id);
    if (model->now > model->watched_since)
        buf_printf(out, ", watched for %s",
                   units_seconds((double)(model->now - model->watched_since) / 1e9).text);
    buf_append_byte(out, '\n');
}

/* Returns how often the message of condition `at` was logged, or 0 if a newer condition has the same message. */
static uint64_t count_message(const Cetcdpb__Report *report, size_t at)
{
    const Cetcdpb__Condition *condition = report->conditions[at];
    uint64_t count = 0;
    for (size_t i = 0; i < report->n_conditions && condition->n_recent > 0; i++) {
        const Cetcdpb__Condition *other = report->conditions[i];
        if (other->n_recent == 0 || strcmp(other->message, condition->message) != 0) continue;
        uint32_t age = other->recent[0]->age, own = condition->recent[0]->age;
        if (age < own || (age == own && i < at)) return 0;
        count += other->count;
    }
    return count;
}

/* Lists the members' recent warnings, including those that no finding mentions. */
static void say_logged(const struct model *model, struct buf *out)
{
    const char *heading = "\nlogged in the last ten minutes\n";
    EACH_ROW (member, model) {
        for (size_t k = 0; member->last_report != NULL && k < member->last_report->n_conditions; k++) {
            const Cetcdpb__Condition *condition = member->last_report->conditions[k];
            uint64_t count = count_message(member->last_report, k);
            if (count == 0) continue;
            buf_append_string(out, heading);
            heading = "";
            int64_t age = model->now - member->reported + condition->recent[0]->age * MILLISECOND;
            lines_add(out, "%s  %" PRIu64 "x, last %s ago  %s%s%s", model_member_label(member).text, count,
                      units_age(age).text, condition->message, condition->detail[0] != 0 ? ": " : "",
                      condition->detail);
        }
    }
}

/* Says what the table of vital signs has no room for. */
static void say_member(const struct model *model, const struct model_member *member, struct buf *out)
{
    struct buf line = {0};
    buf_printf(&line, "%s  %s",
               member->name[0] != 0 || member->has_id ? model_member_label(member).text : "?",
               member->endpoint[0] == 0 ? "no client URL" : member->endpoint);

    if (member->is_foreign)
        buf_printf(&line, "  member of cluster %" PRIx64, member->cluster_id);
    else if (member->is_up)
        buf_printf(&line, "  %s  term %" PRIu64 "  index %" PRIu64 "  db %s", member->version, member->term,
                   member->index, units_bytes((double)member->db_size).text);

    if (member->is_up && member->experience.reads > 0)
        buf_printf(&line, "  read %s",
                   member->experience.cannot_read ? "fails"
                                                  : units_seconds(member->experience.read_typical).text);
    /* Show failures only from three calls on, since one or two failed calls may be our own logins. */
    if (member->is_up && member->experience.failed_share * member->experience.calls > 2.5)
        buf_printf(&line, "  %s of calls fail (%s)", units_percent(member->experience.failed_share).text,
                   grpc_code_name(member->experience.failed_code));

    EACH_ROW (other, model) {
        enum link_state state = link_of(model, member, other).state;
        /* Skip links to a member that nobody reaches: "cut" would wrongly point to the network. */
        if (!other->is_up && !other->is_connected && !model_member_waits(other)) continue;
        if (state > LINK_WHOLE)
            buf_printf(&line, "  link to %s %s", model_member_label(other).text, link_state_name(state));
    }
    lines_add(out, "%s", buf_string(&line));
    buf_deinit(&line);
}

void report_certificate(const struct model_certificate *certificate, struct buf *out)
{
    const struct iso_time end = iso_time_of_seconds(certificate->ends, 0, ISO_UTC);
    /* Print only the date, which is the first ten characters of the ISO time. */
    buf_printf(out, "%-10.10s %-13s %-10s ", certificate->ends == 0 ? "?" : end.text,
               certificate_state_name(certificate->state), certificate_role_name(certificate->role));
    say_text(out, certificate->path);
    if (certificate->position > 1) buf_printf(out, " #%u", certificate->position);
    if (!certificate->is_needed) buf_append_string(out, " (unused here)");
}

static void say_certificates(const struct model *model, struct buf *out)
{
    for (size_t i = 0; model->host != NULL && i < model->host->certificate_count; i++) {
        if (i == 0) buf_append_string(out, "\n" REPORT_CERTIFICATES "\n");
        report_certificate(&model->host->certificates[i], out);
        buf_append_byte(out, '\n');
    }
}

static void say_all(const struct model *model, const struct report_program *program, struct buf *out)
{
    say_verdict(model, out);
    say_time_and_cluster(model, out);
    say_vitals(model, out);

    buf_printf(out, "\nfindings (%zu)\n", model->finding_count);
    for (size_t i = 0; i < model->finding_count; i++) {
        if (i > 0) buf_append_byte(out, '\n');
        say_finding(&model->findings[i], program, out);
    }

    buf_append_string(out, "\nmembers\n");
    EACH_ROW (member, model) say_member(model, member, out);
    say_certificates(model, out);
    say_logged(model, out);

    for (size_t i = 0; report_limit(model, i) != NULL; i++)
        buf_printf(out, "%s%s\n", i == 0 ? "\nnot known\n" : "", report_limit(model, i));

    if (model->event_count > 0) buf_append_string(out, "\nevents, newest first\n");
    for (size_t i = 0; i < model->event_count && i < REPORT_EVENTS; i++) {
        const struct model_event *event = model_event_at(model, i);
        lines_add(out, "%s  %s", iso_time(event->wall, ISO_UTC).text, event->text);
    }
}

/* The whole report is escaped, since even fields such as a member's version are untrusted. */
void report_text(const struct model *model, const struct report_program *program, struct buf *out)
{
    struct buf text = {0};
    say_all(model, program, &text);
    escape_text(out, buf_bytes(&text));
    buf_deinit(&text);
}

/* Lists the findings after the first by id, so that none is hidden from a reader or from grep. */
static void say_other_findings(const struct model *model, struct buf *out)
{
    for (size_t i = 1; i < model->finding_count; i++) {
        const struct model_member *member = model_member_by_serial(model, model->findings[i].member);
        buf_printf(out, "%s%s%s%s", i == 1 ? "\nalso " : ", ", model->findings[i].id,
                   member != NULL ? " at " : "", member != NULL ? model_member_label(member).text : "");
    }
    buf_printf(out, "%s--verbose shows all evidence%s\n", model->finding_count > 1 ? "; " : "\n",
               model->findings[0].more[0] != 0 ? ", and further steps" : "");
}

static void say_briefly(const struct model_finding *finding, const struct report_program *program,
                        struct buf *out)
{
    buf_append_byte(out, '\n');
    lines_add(out, "%s  %s  [%s]", finding_severity_name(finding->severity), finding->text, finding->code);
    if (strstr(finding->text, finding->cause) == NULL)
        lines_add_part(out, finding->is_guess ? "maybe" : "likely", finding->cause);
    for (size_t i = 0, shown = 0; i < finding->evidence_count && shown < REPORT_BRIEF_FACTS; i++)
        if (strstr(finding->evidence[i], finding->cause) == NULL)
            lines_add_part(out, shown++ == 0 ? "evidence" : "", finding->evidence[i]);
    lines_add_part(out, "do", finding->advice);
    say_command(finding, program, out);
}

void report_brief(const struct model *model, const struct report_program *program, struct buf *out)
{
    const struct model_finding *finding = &model->findings[0];
    struct buf text = {0};
    say_verdict(model, &text);
    say_vitals(model, &text);

    if (model->finding_count > 0) {
        say_briefly(finding, program, &text);
        if (finding->resource == CETCDPB__RESOURCE__CERTIFICATES) say_certificates(model, &text);
        say_other_findings(model, &text);
    }

    const char *unasked = text_of_any(model, F_HOST_UNVERIFIED);
    if (unasked != NULL) buf_printf(&text, "%s\n", unasked);
    const char *withheld = report_withheld(model);
    if (withheld != NULL) buf_printf(&text, "%s\n", withheld);
    report_own_delay(model, &text);
    if (model->own_delay > 0) buf_append_byte(&text, '\n');

    escape_text(out, buf_bytes(&text));
    buf_deinit(&text);
}

void report_facts(const struct model *model, struct buf *out)
{
    struct buf text = {0};
    const struct model_member *member =
        model->finding_count > 0 ? model_member_by_serial(model, model->findings[0].member) : NULL;
    buf_printf(&text, "# %s %s %s\n", model_health_name(model->verdict.health),
               model->finding_count > 0 ? model->findings[0].code : "-",
               member != NULL ? model_member_label(member).text : "-");
    if (model->facts != NULL) facts_write(model->facts, &text);
    escape_text(out, buf_bytes(&text));
    buf_deinit(&text);
}

int report_status(const struct model *model)
{
    return model->verdict.health == MODEL_HEALTHY ? 0 : 1;
}
