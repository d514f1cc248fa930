#include "shell/commands/inspection.h"

#include "base/duration.h"
#include "base/moment.h"
#include "base/shell_word.h"
#include "base/visible.h"
#include "shell/base/environment.h"

#include <stdlib.h>
#include <string.h>

#define INTERVAL SECOND

/* Builds the etcdctl command and connection options for the commands that a report suggests. Passwords are
 * left out; etcdctl prompts for them. */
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
        if (getenv(environment_name(flag->flag, shell->arena)) != NULL) continue; /* set by the environment */
        flag_value_text(&value, flag);
        const char *text = host_unpinned(shell->arena, buf_string(&value));
        size_t size = strcspn(text, strcmp(repeated[i], "user") == 0 ? ":" : "");
        buf_printf(&name, " --%s=", repeated[i]);
        shell_word_append(&name, arena_string(shell->arena, bytes_of(text, size)));
        buf_deinit(&value);
    }

    for (size_t i = 0; i < shell->options.endpoint_count; i++)
        buf_printf(&endpoints, "%s%s", i > 0 ? "," : "", shell->options.endpoints[i]);
    const char *list = arena_string(shell->arena, buf_bytes(&endpoints));
    buf_clear(&endpoints);
    shell_word_append(&endpoints, list);

    struct report_program program = {.name = arena_string(shell->arena, buf_bytes(&name)),
                                     .endpoints = arena_string(shell->arena, buf_bytes(&endpoints)),
                                     .option = shell->found.option};
    buf_deinit(&name);
    buf_deinit(&endpoints);
    return program;
}

int inspection_open(struct inspection *inspection, struct shell *shell, const struct invocation *line)
{
    int status = shell_prepare(shell, line);
    if (status != SHELL_OK) return status;

    *inspection = (struct inspection){.postmortem.obstacle = shell->found.obstacle,
                                      .shell = shell,
                                      .program = program_of(shell, line)};
    struct error *error = examine_open(&shell->options, INTERVAL, &inspection->examination);
    if (error != NULL) return shell_status_of(shell, SHELL_BAD_CONNECTION, error);

    const char *root = environment_get(shell->environment, HOST_ROOT_VARIABLE);
    examine_model(inspection->examination)->intent = collect_intent(&line->flags);
    host_set_metrics_endpoints(root, examine_model(inspection->examination));
    host_init(&inspection->postmortem.host, root);
    return SHELL_OK;
}

static void tell(void *context, const char *awaited)
{
    struct buf line = {0};
    visible_line(&line, bytes_from_string(awaited));
    shell_print_error(((struct inspection *)context)->shell, "Waiting for %s (usually under ten seconds)\n",
                      buf_string(&line));
    buf_deinit(&line);
}

void inspection_look(struct inspection *inspection)
{
    bool is_quiet = inspection->shell->style.format == OUTPUT_JSON;
    examine_look(inspection->examination,
                 &(struct examine_hooks){inspection, postmortem_explain, is_quiet ? NULL : tell});
    if (!inspection->postmortem.is_scanned) host_scan(&inspection->postmortem.host);
}

void inspection_close(struct inspection *inspection)
{
    host_deinit(&inspection->postmortem.host);
    examine_close(inspection->examination);
}

int inspection_time(struct shell *shell, const struct invocation *line, const char *flag, int64_t *time)
{
    struct moment moment;
    const char *text = flag_string(&line->flags, flag);
    if (text[0] == 0) return SHELL_OK;

    struct error *error = moment_parse(text, clock_wall(), &moment);
    int status =
        error == NULL ? SHELL_OK : shell_fail(shell, SHELL_BAD_ARGUMENTS, "--%s: %s", flag, error->text);
    if (error == NULL) *time = moment.time;
    error_free(error);
    return status;
}
