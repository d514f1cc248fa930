#include "tools/incident/incident.h"

#include "base/arena_text.h"
#include "base/array.h"
#include "base/cstring.h"
#include "base/duration.h"
#include "base/memory.h"
#include "base/moment.h"
#include "base/text.h"
#include "flight/chunk.h"
#include "tools/host/member_log.h"
#include "tools/host/postmortem.h"
#include "tools/logs/log_files.h"
#include "tools/playback/fetch.h"
#include "tools/playback/playback.h"
#include "tools/triage/judge/examine.h"

#include <fnmatch.h>
#include <jansson.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum { VERDICTS_MAX = 16 };

struct incident {
    struct arena *arena;
    struct history *history;
    struct recorder_data *recorders;
    struct span wanted; /* the time span of interest, widened by HISTORY_LEAD_IN at both ends */
    struct model_intent intent;
    incident_progress_fn *on_progress;
    void *context;
    struct incident_verdict verdicts[VERDICTS_MAX];
    size_t verdict_count;

    /* The members of the running cluster, copied from its model. */
    struct known_member {
        struct postmortem_subject subject;
        uint64_t id;
        const char *label;
        int64_t started;              /* wall time at which the member last started; 0 if unknown */
        const char *recorder_problem; /* why the member's recorder is missing, or NULL */
    } members[MODEL_MEMBERS_MAX];
    size_t member_count;
    int64_t now;
    int64_t last_line_time; /* the latest time in the log that is being read */
    const char *log_problem;
};

struct incident *incident_new(struct span wanted, incident_progress_fn *on_progress, void *context)
{
    struct incident *incident = mem_alloc(sizeof(*incident));
    *incident =
        (struct incident){.arena = arena_new(),
                          .history = history_new(wanted),
                          .recorders = recorder_data_new(),
                          .wanted = {max_int64(wanted.begin, HISTORY_LEAD_IN) - HISTORY_LEAD_IN,
                                     min_int64(wanted.end, INT64_MAX - HISTORY_LEAD_IN) + HISTORY_LEAD_IN},
                          .on_progress = on_progress,
                          .context = context};
    return incident;
}

void incident_free(struct incident *incident)
{
    if (incident == NULL) return;
    recorder_data_free(incident->recorders);
    history_free(incident->history);
    arena_free(incident->arena);
    free(incident);
}

static const char *copy_line(struct incident *incident, const char *text)
{
    return arena_escape_line(incident->arena, text != NULL ? text : "");
}

static void add_recording(struct incident *incident, const char *name, struct bytes content)
{
    struct error *error = recorder_data_add_file(incident->recorders, name, content);
    if (error != NULL) history_add_note(incident->history, "%s", error->text);
    error_free(error);
}

static void handle_line(void *context, const struct log_line *line)
{
    struct incident *incident = context;
    if (line->wall > incident->last_line_time) incident->last_line_time = line->wall;
    history_add_line(incident->history, line);
}

static bool report_progress(void *context, uint64_t done, uint64_t total)
{
    struct incident *incident = context;
    return incident->on_progress == NULL || incident->on_progress(incident->context, done, total);
}

/* ---- Reading logs, recorders and bundles from files ---- */

static void handle_summary(void *context, const struct log_summary *summary)
{
    struct incident *incident = context;
    history_add_summary(incident->history, summary);
}

static bool is_recording(const char *file, struct bytes head)
{
    return chunk_begins(head) || strstr(file, "member/" FLIGHT_FOLDER "/") != NULL;
}

/* Selects the files that are not logs: flight recorders and a bundle's reports. If the reports were parsed as logs,
 * their lines would be counted as unknown. */
static bool claims(void *context, const char *file, struct bytes head)
{
    (void)context;
    static const char *const names[] = {"report.*",     "timeline.txt", "facts.t??", "metrics.txt",
                                        "version.json", "health.json",  "vars.json"};
    for (size_t i = 0; i < ARRAY_COUNT(names) && strstr(file, BUNDLE_FOLDER) != NULL; i++)
        if (fnmatch(names[i], path_base_name(file), 0) == 0) return true;
    return is_recording(file, head) || fnmatch("*" BUNDLE_FLIGHT, file, 0) == 0;
}

static const char *json_field_text(struct incident *incident, const json_t *object, const char *name)
{
    return copy_line(incident, json_string_value(json_object_get(object, name)));
}

static void read_report(struct incident *incident, const char *file, struct bytes content)
{
    json_t *report = json_loadb((const char *)content.data, content.size, 0, NULL);
    const json_t *members = json_object_get(report, "members"),
                 *finding = json_array_get(json_object_get(report, "findings"), 0);
    for (size_t i = 0; i < json_array_size(members) && i < MODEL_MEMBERS_MAX; i++) {
        const json_t *member = json_array_get(members, i);
        uint64_t id = strtoull(json_field_text(incident, member, "id"), NULL, 16);
        if (id != 0)
            history_add_member(incident->history, id, json_field_text(incident, member, "name"),
                               (struct span){0, 0});
    }

    struct moment made;
    /* Older bundles have no time. */
    if (call_succeeds(moment_parse(json_field_text(incident, report, "time"), 0, &made)))
        history_add_end(incident->history, made.time);

    if (report == NULL || incident->verdict_count == VERDICTS_MAX)
        history_add_note(incident->history, "%s: %s", file,
                         report == NULL ? "it is not valid JSON" : "there are too many bundles");
    else
        incident->verdicts[incident->verdict_count++] =
            (struct incident_verdict){copy_line(incident, file), json_field_text(incident, report, "health"),
                                      json_field_text(incident, finding, "text"),
                                      json_field_text(incident, finding, "advice")};
    json_decref(report);
}

static void add_encoded_flight(struct incident *incident, const char *file, struct bytes text)
{
    struct buf content = {0};
    if (text_parse_base64(text, &content))
        add_recording(incident, file, buf_bytes(&content));
    else
        history_add_summary(incident->history,
                            &(struct log_summary){.file = file, .problem = "it is not valid base64"});
    buf_deinit(&content);
}

static void handle_file(void *context, const char *file, struct bytes content)
{
    struct incident *incident = context;
    if (is_recording(file, content))
        add_recording(incident, file, content);
    else if (fnmatch("*" BUNDLE_FLIGHT, file, 0) == 0)
        add_encoded_flight(incident, file, content);
    else if (fnmatch("*/" BUNDLE_REPORT, file, 0) == 0)
        read_report(incident, file, content);
}

/* Whether to skip a path: WAL files wherever they are, lost+found, and everything in a data directory's
 * "member" folder except the flight recorder. */
static bool skips(void *context, const char *path)
{
    struct incident *incident = context;
    const char *name = path_base_name(path);
    if (fnmatch("*-*.wal", name, 0) == 0 || fnmatch("[01].tmp", name, 0) == 0 ||
        strcmp(name, "lost+found") == 0)
        return true;
    const char *snapshots = arena_printf(incident->arena, "%.*ssnap", (int)(name - path), path);
    return string_ends_with(snapshots, "member/snap") && strcmp(name, FLIGHT_FOLDER) != 0 &&
           access(snapshots, F_OK) == 0;
}

struct error *incident_read_files(struct incident *incident, const char *const *paths, size_t count)
{
    return log_files_read(paths, count,
                          &(struct log_sink){.context = incident,
                                             .on_line = handle_line,
                                             .on_end = handle_summary,
                                             .skips = skips,
                                             .claims = claims,
                                             .on_file = handle_file,
                                             .on_progress = report_progress});
}

const struct incident_verdict *incident_verdict(const struct incident *incident, size_t index)
{
    return index < incident->verdict_count ? &incident->verdicts[index] : NULL;
}

/* ---- Reading the recorders and local logs of a running cluster ---- */

static void copy_members(struct incident *incident, const struct model *model)
{
    incident->now = model->wall;
    history_add_end(incident->history, model->wall);
    incident->intent = (struct model_intent){.far = copy_line(incident, model->intent.far),
                                             .standby = copy_line(incident, model->intent.standby)};
    incident->member_count = model->member_count;
    for (size_t i = 0; i < model->member_count; i++) {
        const struct model_member *member = model->members[i];
        double uptime = model_uptime(model, member);
        int64_t started = uptime >= 0 && uptime < 1e9 ? model->wall - (int64_t)(uptime * 1e9) : 0;
        incident->members[i] =
            (struct known_member){.subject = postmortem_subject_of(model, member),
                                  .id = member->has_id ? member->id : 0,
                                  .label = copy_line(incident, model_member_label(member).text),
                                  .started = started};
        if (member->has_id)
            history_add_member(incident->history, member->id, member->name, (struct span){0, 0});
    }
}

void incident_copy_cluster(struct incident *incident, const struct model *model,
                           struct recorder_data *recorders, const char *lacks)
{
    struct buf content = {0};
    copy_members(incident, model);
    for (size_t i = 0; i < recorder_data_count(recorders); i++) {
        buf_clear(&content);
        recorder_data_export(recorders, i, &content);
        add_recording(incident, recorder_data_member(recorders, i)->name, buf_bytes(&content));
    }
    if (lacks[0] != 0) history_add_note(incident->history, "%s", lacks);
    buf_deinit(&content);
}

static void handle_missing_recorder(void *context, const struct model_member *member, bool is_partial,
                                    const char *why)
{
    struct incident *incident = context;
    if (is_partial) history_add_note(incident->history, "%s: %s", model_member_label(member).text, why);
    for (size_t i = 0; i < incident->member_count && !is_partial; i++)
        if (incident->members[i].subject.serial == member->serial)
            incident->members[i].recorder_problem = copy_line(incident, why);
}

/* Passes a local log's summary to the history. If the log was unreadable, only saves the reason, which matters only
 * if the recorder is missing too. */
static void handle_local_summary(void *context, const struct log_summary *summary)
{
    struct incident *incident = context;
    if (summary->problem != NULL && summary->lines == 0)
        incident->log_problem = arena_printf(incident->arena, "%s%s%s", summary->file,
                                             summary->file[0] != 0 ? ": " : "", summary->problem);
    else
        history_add_summary(incident->history, summary);
}

static bool handle_recorder_file(void *context, const char *path, struct bytes content)
{
    struct incident *incident = context;
    add_recording(incident, path, content);
    return report_progress(incident, 0, 0);
}

static void read_local_recorder(struct incident *incident, const struct host_member *local)
{
    const char *folder =
        arena_printf(incident->arena, "%s/member/" FLIGHT_FOLDER, local->settings[HOST_DATA_DIR]);
    const char *problem =
        host_member_read_folder(local, folder, incident->arena, handle_recorder_file, incident);
    if (problem != NULL) history_add_note(incident->history, "%s", problem);
}

/* Reads a local member's log, and its recorder if needed. Returns whether anything was found. */
static bool read_local(struct incident *incident, const struct host *host, const struct host_member *local,
                       uint64_t id, bool needs_recorder)
{
    size_t known_before = recorder_data_count(incident->recorders);
    const char *name = local->settings[HOST_NAME];
    if (needs_recorder && !local->is_untrusted && local->settings[HOST_DATA_DIR][0] != 0)
        read_local_recorder(incident, local);

    history_expect(incident->history, id, name);
    member_log_stream(host, local, incident->wanted.begin,
                      &(struct log_sink){.context = incident,
                                         .on_line = handle_line,
                                         .on_end = handle_local_summary,
                                         .on_progress = report_progress});
    history_expect(incident->history, 0, NULL);

    /* The member still runs, so count the time since its last log line as covered: nothing was logged, and no
     * log is missing. */
    if (local->pid != 0 && incident->last_line_time != 0 && incident->last_line_time < incident->now)
        history_add_member(incident->history, id, name,
                           (struct span){incident->last_line_time, incident->now});
    return incident->last_line_time != 0 || recorder_data_count(incident->recorders) > known_before;
}

static void note_missing_recorder(struct incident *incident, const struct known_member *member, bool is_local)
{
    bool has_started = member->started > incident->wanted.begin;
    const char *log = !is_local                       ? "run this on its host, or on a copy of its log"
                      : incident->log_problem != NULL ? incident->log_problem
                                                      : "its log has no line of that time";
    history_add_note(incident->history, "%s: %s; %s%s%s", member->label, member->recorder_problem, log,
                     has_started ? ". It last started at " : "",
                     has_started ? moment_brief(member->started, incident->now).text : "");
}

void incident_read_host(struct incident *incident, const struct host *host)
{
    for (const struct known_member *member = incident->members;
         member < incident->members + incident->member_count; member++) {
        const struct postmortem_subject *subject = &member->subject;
        const struct host_member *local =
            host_member_at(host, subject->endpoint, subject->name, subject->peer_url);
        incident->last_line_time = 0;
        incident->log_problem = NULL;
        bool is_here = local != NULL && read_local(incident, host, local, member->id,
                                                   member->recorder_problem != NULL || subject->is_silent);
        if (!is_here && member->recorder_problem != NULL)
            note_missing_recorder(incident, member, local != NULL);
    }
}

void incident_read_cluster(struct incident *incident, struct examination *examination,
                           const struct host *host)
{
    copy_members(incident, examine_model(examination));
    (void)flight_fetch_examined(incident->recorders, examination, incident->wanted.begin, INT64_MAX,
                                &(struct flight_fetch_handler){.context = incident,
                                                               .on_lack = handle_missing_recorder});
    incident_read_host(incident, host);
}

/* ---- Building the timeline ---- */

struct recorder_data *incident_recorders(struct incident *incident)
{
    return incident->recorders;
}

static bool handle_model(void *context, const struct model *model, int64_t step)
{
    struct incident *incident = context;
    history_add_model(incident->history, model, step);
    return report_progress(incident, 0, 0);
}

const struct timeline *incident_timeline(struct incident *incident)
{
    struct recorder_data *recorders = incident->recorders;
    for (size_t i = 0; i < recorder_data_count(recorders); i++) {
        const struct flight_member *member = recorder_data_member(recorders, i);
        for (size_t k = 0; k < member->span_count; k++)
            history_add_member(incident->history, member->id, member->name, member->spans[k]);
    }
    recorder_data_emit_events(recorders, &(struct log_sink){.context = incident, .on_line = handle_line});
    playback_run(recorders, incident->wanted, &incident->intent, handle_model, incident);
    return timeline_of(incident->history);
}
