/* diagnose: reports the cluster's current problems, using etcdtop's rules, and a timeline of past events. */
#include "base/array.h"
#include "base/duration.h"
#include "client/endpoint.h"
#include "shell/base/environment.h"
#include "shell/base/progress.h"
#include "shell/base/time_flag.h"
#include "shell/commands/commands.h"
#include "shell/commands/inspection.h"
#include "tools/logs/log_reader.h"
#include "tools/triage/report/manual.h"
#include "tools/triage/report/timeline_report.h"

#include <fcntl.h>
#include <jansson.h>
#include <string.h>
#include <unistd.h>

/* Without --since, diagnose waits at most this long for the logs of running members. */
#define LOG_BUDGET (SECOND / 2)

static int explain(struct shell *shell, const char *code)
{
    struct buf out = {0};
    bool is_all = strcmp(code, "all") == 0;
    if (is_all) manual_table(&out);
    bool is_known = is_all || manual_explain(code, &out);
    shell_print_bytes(shell, buf_bytes(&out));
    buf_deinit(&out);
    return is_known ? SHELL_OK
                    : shell_fail(shell, SHELL_BAD_ARGUMENTS,
                                 "there is no finding with the code %s; --explain all lists them", code);
}

struct diagnosis {
    struct shell *shell;
    const struct invocation *line;
    bool is_json, is_verbose;
    bool wants_timeline;
    struct incident *incident;
    struct progress progress;
    struct buf out;
};

static bool on_progress(void *context, uint64_t done, uint64_t total)
{
    struct diagnosis *diagnosis = context;
    if (done > 0) progress_set(&diagnosis->progress, done, total);
    return diagnosis->shell->interrupted == 0;
}

/* ---- Diagnosing from logs, bundles and data directories ---- */

/* Reports the verdict stored in each bundle. Returns whether all of them say that the cluster was healthy. */
static bool report_bundles(struct diagnosis *diagnosis, json_t *list)
{
    struct buf text = {0};
    const struct incident_verdict *verdict;
    bool are_healthy = true;
    for (size_t i = 0; (verdict = incident_verdict(diagnosis->incident, i)) != NULL; i++) {
        are_healthy &= strcmp(verdict->health, model_health_name(MODEL_HEALTHY)) == 0;
        json_array_append_new(list, json_pack("{ssssssss}", "file", verdict->file, "health", verdict->health,
                                              "finding", verdict->finding, "advice", verdict->advice));
        buf_printf(&text, "%s when the bundle was made  (%s)\n", verdict->health, verdict->file);
        if (verdict->finding[0] != 0)
            buf_printf(&text, "    finding   %s\n    do        %s\n", verdict->finding, verdict->advice);
        buf_append_byte(&text, '\n');
    }
    if (!diagnosis->is_json) buf_append_bytes(&diagnosis->out, buf_bytes(&text));
    buf_deinit(&text);
    return are_healthy;
}

/* Warns that connection options are ignored for files. They are not an error, because a shell alias may add them. */
static void warn_of_ignored_options(struct shell *shell, const struct invocation *line)
{
    static const char *const sources[] = {"endpoints", "from", "context", "local"};
    for (size_t i = 0; i < ARRAY_COUNT(sources) && shell->streams.manner == SHELL_ONE_SHOT; i++) {
        const struct flag_value *flag = flag_find(&line->flags, sources[i]);
        if (flag->changed &&
            environment_get(shell->environment, environment_name(flag->flag, shell->arena)) == NULL)
            shell_print_error(shell, "Warning: --%s is not used; only the files are read\n", sources[i]);
    }
}

static int diagnose_files(struct diagnosis *diagnosis, const struct words *words)
{
    struct shell *shell = diagnosis->shell;
    const char **paths = (const char **)arena_alloc(shell->arena, words->count * sizeof(*paths));
    bool is_typed = false;
    for (size_t i = 0; i < words->count; i++) {
        paths[i] = shell_input_path(shell, word_string(words, i));
        is_typed |= strcmp(paths[i], "-") == 0 && isatty(STDIN_FILENO);
    }

    if (diagnosis->line->words.count > 0) warn_of_ignored_options(shell, diagnosis->line);
    if (is_typed)
        shell_print_error(shell, "Paste the lines, then press Enter and Control-D.\n");
    else
        progress_begin(&diagnosis->progress, shell, diagnosis->line, "reading", PROGRESS_BYTES);
    struct error *error = incident_read_files(diagnosis->incident, paths, words->count);
    const struct timeline *timeline = error == NULL ? incident_timeline(diagnosis->incident) : NULL;
    progress_end(&diagnosis->progress);
    if (error != NULL) {
        int status = shell_fail(
            shell, error->kind == ERROR_CANCELED ? SHELL_INTERRUPTED : SHELL_BAD_ARGUMENTS, "%s%s",
            error->text,
            error->kind == ERROR_NOT_FOUND
                ? "; diagnose takes logs, bundles and data directories, or a cluster as --endpoints"
                : "");
        error_free(error);
        return status;
    }

    json_t *bundles = json_array();
    bool are_healthy = report_bundles(diagnosis, bundles);
    if (diagnosis->is_json)
        report_json_write(json_pack("{sosO}", "timeline", timeline_report_json(timeline), "bundles", bundles),
                          &diagnosis->out);
    else
        timeline_report_text(timeline, diagnosis->is_verbose, &diagnosis->out);
    json_decref(bundles);
    return are_healthy && timeline->has_seen && timeline->reading.problems == 0 &&
                   !timeline->reading.is_over_limit && timeline->incident_count == 0
               ? SHELL_OK
               : SHELL_FAILED;
}

/* ---- Diagnosing a live cluster ---- */

static void find_member_line(void *context, const struct log_line *line)
{
    *(bool *)context |= line->author == LOG_AUTHOR_MEMBER;
}

/* Whether the input holds an etcd log. The input is not consumed, since a shell loop around this command may
 * be reading it. */
static bool has_log_waiting(int input)
{
    uint8_t head[16384];
    int copy[2];
    ssize_t size = pread(input, head, sizeof(head), 0);
    if (size < 0 && pipe2(copy, O_CLOEXEC) == 0) {
        size =
            tee(input, copy[1], sizeof(head), SPLICE_F_NONBLOCK) > 0 ? read(copy[0], head, sizeof(head)) : 0;
        close(copy[0]);
        close(copy[1]);
    }
    if (size <= 0) return false;

    bool is_log = false;
    log_read_text(bytes_of(head, (size_t)size), 0, find_member_line, &is_log);
    return is_log;
}

static const struct timeline *read_timeline(struct diagnosis *diagnosis, struct inspection *inspection)
{
    progress_begin(&diagnosis->progress, diagnosis->shell, diagnosis->line, "reading the past",
                   PROGRESS_BYTES);
    incident_read_cluster(diagnosis->incident, inspection->examination, &inspection->postmortem.host);
    const struct timeline *timeline = incident_timeline(diagnosis->incident);
    progress_end(&diagnosis->progress);
    examine_model(inspection->examination)->past_limit = NULL;
    return timeline;
}

static void report_cluster(struct diagnosis *diagnosis, struct inspection *inspection)
{
    const struct timeline *timeline = diagnosis->wants_timeline ? read_timeline(diagnosis, inspection) : NULL;
    const struct model *model = examine_model(inspection->examination);
    struct buf *out = &diagnosis->out;
    if (diagnosis->is_json) {
        json_t *root = report_json_object(model);
        if (timeline != NULL) json_object_set_new(root, "timeline", timeline_report_json(timeline));
        report_json_write(root, out);
        return;
    }

    (diagnosis->is_verbose ? report_text : report_brief)(model, &inspection->program, out);
    if (timeline == NULL) return;
    buf_append_byte(out, '\n');
    timeline_report_text(timeline, diagnosis->is_verbose, out);
}

static int diagnose_cluster(struct diagnosis *diagnosis)
{
    struct inspection inspection;
    int status = inspection_open(&inspection, diagnosis->shell, diagnosis->line);
    if (status != SHELL_OK) return status;

    int64_t timeout = examine_model(inspection.examination)->intent.command_timeout / 2;
    if (!diagnosis->wants_timeline)
        inspection.postmortem.log_budget = timeout > 0 && timeout < LOG_BUDGET ? timeout : LOG_BUDGET;

    inspection_observe(&inspection);
    if (has_log_waiting(diagnosis->shell->streams.in.descriptor))
        shell_print_error(diagnosis->shell, "Warning: this report is about the cluster. To read the log on "
                                            "standard input, run: etcdctl diagnose -\n");
    if (flag_bool(&diagnosis->line->flags, "facts"))
        report_facts(examine_model(inspection.examination), &diagnosis->out);
    else
        report_cluster(diagnosis, &inspection);

    status = report_status(examine_model(inspection.examination)) == 0 ? SHELL_OK : SHELL_FAILED;
    inspection_close(&inspection);
    return status;
}

/* ---- The command ---- */

static bool asks_for_past(const struct invocation *line)
{
    return line->words.count > 0 || flag_changed(&line->flags, "since") ||
           flag_changed(&line->flags, "until");
}

static const char *check_diagnose(const struct invocation *line)
{
    bool is_other = flag_changed(&line->flags, "explain") || flag_bool(&line->flags, "facts");
    return is_other && asks_for_past(line)
               ? "--explain and --facts cannot be combined with files, --since or --until"
               : NULL;
}

static void refine_diagnose(const struct invocation *line, struct command_traits *traits)
{
    if (line->words.count > 0)
        traits->properties = (traits->properties & ~(unsigned)COMMAND_FINDS_CLUSTER) | COMMAND_IS_LOCAL;
    for (size_t i = 0; i < line->words.count; i++)
        if (strcmp(word_string(&line->words, i), "-") == 0) traits->properties |= COMMAND_NEEDS_TERMINAL;
}

static int run_diagnose(struct shell *shell, const struct invocation *line)
{
    if (flag_changed(&line->flags, "explain")) return explain(shell, flag_string(&line->flags, "explain"));
    struct words files = line->words;
    int status = files.count > 0 ? shell_set_format(shell, &line->flags) : shell_prepare(shell, line);
    /* If the session or the environment names a file instead of a cluster, diagnose that file. */
    if (status == SHELL_OK && files.count == 0 && shell->options.dial_file != NULL)
        words_add(&files, shell->arena, bytes_from_string(endpoint_file(shell->options.endpoints[0])));

    struct span wanted = {0, INT64_MAX};
    if (status == SHELL_OK)
        status = time_flag_span(shell, line, "since", &wanted.begin,
                                flag_changed(&line->flags, "until") ? NULL : &wanted.end);
    if (status == SHELL_OK) status = time_flag_span(shell, line, "until", &wanted.end, NULL);
    if (status == SHELL_OK && wanted.begin > wanted.end)
        status = shell_fail(shell, SHELL_BAD_ARGUMENTS, "--since is later than --until");
    if (status != SHELL_OK) return status;

    struct diagnosis diagnosis = {.shell = shell,
                                  .line = line,
                                  .is_json = shell->style.format == OUTPUT_JSON,
                                  .is_verbose = flag_bool(&line->flags, "verbose"),
                                  .wants_timeline = asks_for_past(line)};
    diagnosis.incident = incident_new(wanted, on_progress, &diagnosis);
    status = files.count > 0 ? diagnose_files(&diagnosis, &files) : diagnose_cluster(&diagnosis);

    /* Print nothing after an interrupt: a partial timeline would look complete. */
    if (shell->interrupted != 0 && diagnosis.out.size > 0) {
        status = shell_fail(shell, SHELL_INTERRUPTED, "context canceled");
    } else if (diagnosis.out.size > 0) {
        shell_print_bytes(shell, buf_bytes(&diagnosis.out));
        shell->has_reported = true;
    }
    buf_deinit(&diagnosis.out);
    incident_free(diagnosis.incident);
    return status;
}

static const struct flag diagnose_flags[] = {
    {"verbose", 'v', FLAG_BOOL, "false",
     "show all findings and episodes with all their evidence, and the members", NULL},
    {"explain", 0, FLAG_STRING, "", "describe the finding with this code, and ask no member; all lists them",
     NULL},
    {"facts", 0, FLAG_BOOL, "false", "print the facts that were judged, one on each line", NULL},
    {"since", 0, FLAG_STRING, "",
     "tell what has happened since a time, or in a span: 6h, 03:00, 14:32..14:40", NULL},
    {"until", 0, FLAG_STRING, "", "and only up to this time", NULL},
    {"progress", 0, FLAG_BOOL, "true", "on a terminal, show progress", NULL},
    {0},
};

const struct command command_diagnose = {
    .name = "diagnose",
    .topic = TOPIC_TROUBLE,
    .usage = "[file ...]",
    .summary = "Tells what is wrong or has happened, and what to do",
    .examples = "diagnose\n"
                "# What happened last night\n"
                "diagnose --since 12h\n"
                "diagnose etcd.log",
    .description =
        "Shows whether clients can write and read, each member's vital signs, the likeliest cause "
        "of trouble, and the next step. It takes a second or two, or up to ten while the facts do "
        "not decide. It times a few harmless log entries, and changes no data. A fault of the last "
        "minutes counts for as long as it keeps recurring. Ends with 0 for HEALTHY, which needs "
        "every vital sign measured and good, and else with 1, also for UNKNOWN. --since adds a "
        "timeline, from the members' flight recorders and the logs on "
        "this host. With files, it tells their timeline and asks no cluster: logs, bundles, data "
        "directories, folders of them, or - for standard input. Then it ends with 0 if they show "
        "that all was well. -w json has all findings and episodes, for scripts.",
    .flags = diagnose_flags,
    .operand = OPERAND_SOURCE_WORD,
    .check = check_diagnose,
    .run = run_diagnose,
    .properties = COMMAND_FINDS_CLUSTER | COMMAND_ONLY_READS | COMMAND_TAKES_LONG,
    .refine = refine_diagnose,
    .takes = {WORD_FILE, WORD_FILE, WORD_FILE},
};
