/* etcdctl bundle: packs reports, metrics, logs and flight recorders into a tar file, which `diagnose FILE` reads. */
#include "base/array.h"
#include "base/duration.h"
#include "base/secret.h"
#include "base/text.h"
#include "shell/base/tar.h"
#include "shell/base/time_flag.h"
#include "shell/commands/commands.h"
#include "shell/commands/inspection.h"
#include "tools/host/member_log.h"
#include "tools/playback/recorder_data.h"
#include "tools/triage/report/timeline_report.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

/* the most bytes of log that are packed for each member on this host */
enum { LOG_LIMIT = 32 * 1024 * 1024 };

struct bundle {
    struct tar *tar;
    struct arena *arena;
    const char *page; /* the file name in the bundle for the HTTP page being fetched */
    int64_t now;      /* the modification time of the packed files, in seconds since 1970 */
    int64_t since;    /* where the packed history begins (--since), in nanoseconds since 1970 */
};

/* Replaces special characters by "_", so that any member name is safe as a directory name. */
static void sanitize_name(char *name)
{
    for (; *name != 0; name++)
        if (strchr("abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_", *name) == NULL)
            *name = '_';
}

/* Adds `content` to the bundle as a file, and frees the buffer. `name` is relative to the bundle's folder. */
static void add_file(const struct bundle *bundle, const char *name, struct buf *content)
{
    tar_add(bundle->tar, arena_printf(bundle->arena, BUNDLE_FOLDER "%s", name), buf_bytes(content),
            bundle->now);
    buf_deinit(content);
}

static void pack_page(void *context, const struct model_member *member, struct bytes page, const char *error)
{
    const struct bundle *bundle = context;
    struct model_label label = model_member_label(member);
    sanitize_name(label.text);
    struct buf text = {0};
    secret_mask_text(&text, error == NULL ? page : bytes_from_string(error));
    add_file(bundle,
             arena_printf(bundle->arena, "%.40s-%" PRIx64 "/%s", label.text, member->id, bundle->page),
             &text);
}

static void pack(struct examination *examination, const struct report_program *program, struct bundle *bundle)
{
    static const char *const pages[][2] = {{"/metrics", "metrics.txt"},
                                           {"/version", "version.json"},
                                           {"/health", "health.json"},
                                           /* /debug/vars includes the member's command line */
                                           {"/debug/vars", "vars.json"}};
    const struct model *model = examine_model(examination);
    struct buf text = {0};
    report_text(model, program, &text);
    add_file(bundle, "report.txt", &text);
    report_json(model, &text);
    add_file(bundle, BUNDLE_REPORT, &text);
    report_facts(model, &text);
    add_file(bundle, "facts.tsv", &text);

    for (size_t i = 0; i < ARRAY_COUNT(pages); i++) {
        bundle->page = pages[i][1];
        examine_pages(examination, pages[i][0], pack_page, bundle);
    }
}

static void pack_local(const struct host *host, const struct host_member *member, const struct bundle *bundle)
{
    struct member_log log = {0};
    struct buf text = {0};
    char *folder = arena_printf(bundle->arena, "%.40s", member->settings[HOST_NAME]);
    sanitize_name(folder);
    member_log_read(&log, host, member);
    postmortem_describe(member, &text);
    buf_printf(&text, "log: %s\n", log.count > 0 ? log.source : log.problem);
    add_file(bundle, arena_printf(bundle->arena, "host/%s/facts.txt", folder), &text);

    /* Always include the end of the log, even if the member stopped before --since. */
    member_log_copy(host, member,
                    log.count > 0 && log.lines[0].wall < bundle->since ? log.lines[0].wall : bundle->since,
                    LOG_LIMIT, &text);
    add_file(bundle, arena_printf(bundle->arena, "host/%s/log.txt", folder), &text);
    member_log_deinit(&log);
}

static void pack_history(struct inspection *inspection, const struct bundle *bundle)
{
    const struct host *host = &inspection->postmortem.host;
    const struct model *model = examine_model(inspection->examination);
    for (size_t i = 0; i < model->member_count; i++) {
        const struct postmortem_subject subject = postmortem_subject_of(model, model->members[i]);
        const struct host_member *member =
            host_member_at(host, subject.endpoint, subject.name, subject.peer_url);
        if (member != NULL) pack_local(host, member, bundle);
    }

    struct incident *incident = incident_new((struct span){bundle->since, INT64_MAX}, NULL, NULL);
    struct recorder_data *recorders = incident_recorders(incident);
    struct buf content = {0};
    incident_read_cluster(incident, inspection->examination, host);
    timeline_report_text(incident_timeline(incident), true, &content);
    add_file(bundle, "timeline.txt", &content);

    for (size_t i = 0; i < recorder_data_count(recorders); i++) {
        const char *name = arena_printf(bundle->arena, "recorders/%zu-%" PRIx64 BUNDLE_FLIGHT, i + 1,
                                        recorder_data_member(recorders, i)->id);
        struct buf binary = {0};
        recorder_data_export(recorders, i, &binary);
        text_base64(&content, buf_bytes(&binary));
        buf_deinit(&binary);
        add_file(bundle, name, &content);
    }
    incident_free(incident);
}

static int run_bundle(struct shell *shell, const struct invocation *line)
{
    struct inspection inspection;
    struct bundle bundle = {.arena = shell->arena, .now = clock_wall() / SECOND};
    const char *made = arena_printf(shell->arena, "etcd-bundle-%lld.tar.gz", (long long)bundle.now);
    const char *path = line->words.count == 1 ? word_string(&line->words, 0) : made;
    int status = time_flag_span(shell, line, "since", &bundle.since, NULL);
    if (status == SHELL_OK) status = inspection_open(&inspection, shell, line);
    if (status != SHELL_OK) return status;

    struct error *error = tar_open(path, &bundle.tar);
    if (error == NULL) {
        inspection_observe(&inspection);
        pack(inspection.examination, &inspection.program, &bundle);
        pack_history(&inspection, &bundle);
        error = tar_close(bundle.tar);
    }
    inspection_close(&inspection);

    if (error == NULL) shell_print(shell, "%s\n", path);
    return shell_status_of(shell, SHELL_FAILED, error);
}

static const struct flag bundle_flags[] = {
    {"since", 0, FLAG_STRING, "7d", "how far back the flight recorders and logs in it reach", NULL},
    {0},
};

const struct command command_bundle = {
    .name = "bundle",
    .topic = TOPIC_TROUBLE,
    .usage = "[file]",
    .summary = "Packs reports, logs and metrics into a file for support",
    .examples = "bundle incident.tar.gz --since 6h",
    .description = "The report and the timeline of diagnose, and for each member its flight recorder, "
                   "metrics, versions, health and command line, as a .tar.gz. For a member on this host also "
                   "its log (32 MiB at most), its paths and addresses, and the state of its disk. Passwords "
                   "and values of keys are not in it; names of keys and addresses of clients may be. Prints "
                   "the file's name. diagnose FILE and etcdtop FILE read it.",
    .flags = bundle_flags,
    .run = run_bundle,
    .properties = COMMAND_FINDS_CLUSTER | COMMAND_ONLY_READS | COMMAND_TAKES_LONG,
};
