/* diagnose: names what is wrong with the cluster, by etcdtop's rules. bundle: collects everything needed to
 * judge that elsewhere in one archive. */
#include "base/duration.h"
#include "base/memory.h"
#include "base/secret.h"
#include "host/member_log.h"
#include "host/postmortem.h"
#include "shell/base/archive.h"
#include "shell/base/environment.h"
#include "shell/base/shell.h"
#include "shell/commands/commands.h"
#include "triage/examine.h"
#include "triage/report.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define INTERVAL SECOND

/* The options that are needed to run a command again by hand, without passwords, which are asked for. */
static struct report_program program_of(struct shell *shell, const struct invocation *line)
{
    struct buf name = {0}, endpoints = {0};
    static const char *const repeated[] = {
        "cacert", "cert", "key", "user", "insecure-skip-tls-verify", "insecure-transport"};
    buf_append_string(&name, "etcdctl");
    for (size_t i = 0; i < sizeof(repeated) / sizeof(repeated[0]); i++) {
        struct buf value = {0};
        const struct flag_value *flag = flag_find(&line->flags, repeated[i]);
        if (flag == NULL || !flag->changed) continue;
        if (getenv(environment_name(flag->flag, shell->arena)) != NULL) continue; /* that still applies */
        flag_value_text(&value, flag);
        const char *text = host_unpinned(shell->arena, buf_string(&value));
        size_t size = strcspn(text, strcmp(repeated[i], "user") == 0 ? ":" : "");
        buf_printf(&name, " --%s=%.*s", repeated[i], (int)size, text);
        buf_deinit(&value);
    }
    for (size_t i = 0; i < shell->options.endpoint_count; i++)
        buf_printf(&endpoints, "%s%s", i > 0 ? "," : "", shell->options.endpoints[i]);
    struct report_program program = {.name = arena_string(shell->arena, buf_bytes(&name)),
                                     .endpoints = arena_string(shell->arena, buf_bytes(&endpoints)),
                                     .option = shell->found.option};
    buf_deinit(&name);
    buf_deinit(&endpoints);
    return program;
}

static int open_examination(struct shell *shell, const struct invocation *line,
                            const struct collect_handler *handler, struct examination **examination)
{
    int status = shell_prepare(shell, line);
    if (status != SHELL_OK) return status;
    struct error *error = examine_open(&shell->options, INTERVAL, handler, examination);
    if (error == NULL) return SHELL_OK;
    status = shell_fail(shell, SHELL_BAD_CONNECTION, "%s", error->text);
    error_free(error);
    return status;
}

/* The caller ends the postmortem's host. */
static void look(struct shell *shell, struct examination *examination, struct postmortem *postmortem)
{
    *postmortem = (struct postmortem){.obstacle = shell->found.obstacle};
    host_init(&postmortem->host, environment_get(shell->environment, HOST_ROOT_VARIABLE));
    examine_set_explainer(examination, postmortem_explain, postmortem);
    examine_look(examination);
}

static int run_diagnose(struct shell *shell, const struct invocation *line)
{
    struct examination *examination;
    int status = open_examination(shell, line, NULL, &examination);
    if (status != SHELL_OK) return status;
    struct postmortem postmortem;
    look(shell, examination, &postmortem);
    host_deinit(&postmortem.host);
    const struct model *model = examine_model(examination);
    const struct report_program program = program_of(shell, line);
    struct buf out = {0};
    if (shell->style.format == OUTPUT_JSON)
        report_json(model, &out);
    else
        report_text(model, &program, &out);
    shell_print_bytes(shell, buf_bytes(&out));
    buf_deinit(&out);
    shell->has_reported = true;
    status = report_status(model) == 0 ? SHELL_OK : SHELL_FAILED;
    examine_close(examination);
    return status;
}

const struct command command_diagnose = {
    .name = "diagnose",
    .usage = "",
    .summary = "Tells what is wrong with the cluster, and what to do",
    .description =
        "Watches what clients experience at each member, for one to ten seconds, and changes nothing.\n"
        "Each finding is one cause: what shows it, what is likely behind it, the next command, and how to "
        "see\n"
        "that it worked. Ends with 0 when the cluster is healthy, else with 1. -w json is for scripts.",
    .run = run_diagnose,
    .properties = COMMAND_FINDS_CLUSTER | COMMAND_ONLY_READS,
};

/* ---- bundle ---- */

struct packing {
    struct archive *archive;
    const char *page; /* name of the file for the page that is being requested */
    int64_t now;      /* seconds since 1970 */
};

/* A member chooses its name, so only plain characters of it are used for its folder. */
static void make_plain(char *name)
{
    for (; *name != 0; name++)
        if (strchr("abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_", *name) == NULL)
            *name = '_';
}

static void pack_page(void *context, const struct model_member *member, struct bytes page, const char *error)
{
    const struct packing *packing = context;
    struct model_label label = model_member_label(member);
    char name[100];
    make_plain(label.text);
    snprintf(name, sizeof(name), "etcd-bundle/%.40s-%llx/%s", label.text, (unsigned long long)member->id,
             packing->page);
    struct buf content = {0};
    secret_mask_text(&content, error == NULL ? page : bytes_from_string(error));
    archive_add(packing->archive, name, buf_bytes(&content), packing->now);
    buf_deinit(&content);
}

static void pack(struct examination *examination, const struct report_program *program,
                 struct packing *packing)
{
    static const char *const pages[][2] = {{"/metrics", "metrics.txt"},
                                           {"/version", "version.json"},
                                           {"/health", "health.json"},
                                           {"/debug/vars", "vars.json"}}; /* includes the command line */
    const struct model *model = examine_model(examination);
    struct buf text = {0}, json = {0};
    report_text(model, program, &text);
    report_json(model, &json);
    archive_add(packing->archive, "etcd-bundle/report.txt", buf_bytes(&text), packing->now);
    archive_add(packing->archive, "etcd-bundle/report.json", buf_bytes(&json), packing->now);
    buf_deinit(&text);
    buf_deinit(&json);
    for (size_t i = 0; i < sizeof(pages) / sizeof(pages[0]); i++) {
        packing->page = pages[i][1];
        examine_pages(examination, pages[i][0], pack_page, packing);
    }
}

static void pack_local(const struct host *host, const struct host_member *member,
                       const struct packing *packing)
{
    char folder[41], name[100];
    struct member_log log = {0};
    struct buf text = {0};
    snprintf(folder, sizeof(folder), "%s", member->settings[HOST_NAME]);
    make_plain(folder);
    member_log_read(&log, host, member);
    postmortem_write_facts(member, &text);
    buf_printf(&text, "log: %s\n", log.count > 0 ? log.source : log.problem);
    snprintf(name, sizeof(name), "etcd-bundle/host/%s/facts.txt", folder);
    archive_add(packing->archive, name, buf_bytes(&text), packing->now);
    snprintf(name, sizeof(name), "etcd-bundle/host/%s/log.txt", folder);
    archive_add(packing->archive, name, buf_bytes(&log.text), packing->now);
    buf_deinit(&text);
    member_log_deinit(&log);
}

static void pack_host(struct host *host, const struct model *model, const struct packing *packing)
{
    host_scan(host);
    for (size_t i = 0; i < model->member_count; i++) {
        const struct postmortem_subject subject = postmortem_subject_of(model, model->members[i]);
        const struct host_member *member =
            host_member_at(host, subject.endpoint, subject.name, subject.peer_url);
        if (member != NULL) pack_local(host, member, packing);
    }
}

static int run_bundle(struct shell *shell, const struct invocation *line)
{
    struct examination *examination;
    struct packing packing = {.now = clock_wall() / SECOND};
    char made[64];
    if (line->words.count > 1)
        return shell_fail(shell, SHELL_BAD_ARGUMENTS, "bundle takes one file name at most");
    snprintf(made, sizeof(made), "etcd-bundle-%lld.tar.gz", (long long)packing.now);
    const char *path = line->words.count == 1 ? word_string(&line->words, 0) : made;
    int status = open_examination(shell, line, NULL, &examination);
    if (status != SHELL_OK) return status;
    struct error *error = archive_open(path, &packing.archive);
    if (error == NULL) {
        const struct report_program program = program_of(shell, line);
        struct postmortem postmortem;
        look(shell, examination, &postmortem);
        pack(examination, &program, &packing);
        pack_host(&postmortem.host, examine_model(examination), &packing);
        host_deinit(&postmortem.host);
        error = archive_close(packing.archive);
    }
    examine_close(examination);
    if (error == NULL) {
        shell_print(shell, "%s\n", path);
        return SHELL_OK;
    }
    status = shell_fail(shell, SHELL_FAILED, "%s", error->text);
    error_free(error);
    return status;
}

const struct command command_bundle = {
    .name = "bundle",
    .usage = "[file]",
    .summary = "Packs what is needed to judge the cluster elsewhere into one archive",
    .description =
        "The report of diagnose, and for each member its metrics, versions, health and command line, as a "
        ".tar.gz.\n"
        "For a member on this host also the end of its log, its paths and addresses, and the state of its "
        "disk.\n"
        "Passwords and values of keys are not in it; names of keys that are busy or large may be. Prints the "
        "file's name.",
    .run = run_bundle,
    .properties = COMMAND_FINDS_CLUSTER | COMMAND_ONLY_READS,
};
