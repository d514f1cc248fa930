#include "shell/commands/inspection.h"

#include "base/arena_text.h"
#include "base/array.h"
#include "base/duration.h"
#include "base/shell_word.h"
#include "shell/base/environment.h"
#include "tools/playback/recall.h"

#include <stdlib.h>
#include <string.h>

#define INTERVAL SECOND
/* How long to wait for the tests of the links and the disks. */
#define TESTS_WAIT_MAX (12 * SECOND)

struct report_program inspection_program(struct shell *shell, const struct invocation *line)
{
    struct buf name = {0};
    static const char *const repeated[] = {
        "cacert", "cert", "key", "user", "insecure-skip-tls-verify", "insecure-transport"};
    buf_append_string(&name, "etcdctl");
    for (size_t i = 0; i < ARRAY_COUNT(repeated); i++) {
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

    const char *endpoints =
        arena_join(shell->arena, shell->options.endpoints, shell->options.endpoint_count, ",");
    return (struct report_program){.name = arena_take_text(shell->arena, &name),
                                   .endpoints = arena_shell_word(shell->arena, endpoints),
                                   .option = shell->found.option};
}

int inspection_open(struct inspection *inspection, struct shell *shell, const struct invocation *line)
{
    int status = shell_prepare(shell, line);
    if (status != SHELL_OK) return status;

    *inspection = (struct inspection){.postmortem.obstacle = shell->found.obstacle,
                                      .shell = shell,
                                      .begun = clock_monotonic(),
                                      .program = inspection_program(shell, line)};
    struct error *error = examine_open(&shell->options, INTERVAL, &inspection->examination);
    if (error != NULL) return shell_status_of(shell, SHELL_BAD_CONNECTION, error);

    const char *root = environment_get(shell->environment, HOST_ROOT_VARIABLE);
    examine_model(inspection->examination)->intent = collect_intent(&line->flags);
    if (shell->is_read_only || shell->dry_run != NULL)
        examine_model(inspection->examination)->may_probe = false;
    host_set_metrics_endpoints(root, examine_model(inspection->examination));
    host_init(&inspection->postmortem.host, root);
    return SHELL_OK;
}

static void announce_wait(void *context, const char *awaited)
{
    struct shell *shell = ((struct inspection *)context)->shell;
    shell_print_error(shell, "Waiting for %s (usually under ten seconds)\n",
                      arena_escape_line(shell->arena, awaited));
}

void inspection_observe(struct inspection *inspection)
{
    bool is_quiet = inspection->shell->style.format == OUTPUT_JSON;
    examine_look(inspection->examination,
                 &(struct examine_hooks){inspection, postmortem_explain, is_quiet ? NULL : announce_wait});
    recall_examined(inspection->examination);
    if (!inspection->postmortem.is_scanned) host_scan(&inspection->postmortem.host);
}

int inspection_open_testing_disks(struct inspection *inspection, struct shell *shell,
                                  const struct invocation *line)
{
    int status = inspection_open(inspection, shell, line);
    if (status != SHELL_OK) return status;

    /* There is no safe answer without test entries. They change no data, so even a dry run sends them. */
    struct model *model = examine_model(inspection->examination);
    model->tests_disks = model->may_probe = shell->options.dial_file == NULL;
    return SHELL_OK;
}

uint64_t inspection_member_bit(const struct inspection *inspection, uint64_t id)
{
    const struct model *model = examine_model(inspection->examination);
    for (size_t i = 0; i < model->member_count; i++)
        if (model->members[i]->listed && model->members[i]->id == id) return facts_bit(i);
    return 0;
}

struct tolerance_answer inspection_may_stop(const struct inspection *inspection, uint64_t stopped)
{
    const struct model *model = examine_model(inspection->examination);
    double watched = (double)(model->now - inspection->begun) / 1e9;
    return tolerance_may_stop(model->facts, &model->verdict, stopped, watched, inspection->shell->arena);
}

bool inspection_may_wait(const struct inspection *inspection)
{
    const struct model *model = examine_model(inspection->examination);
    return model->now - inspection->begun < TESTS_WAIT_MAX + model->slack &&
           inspection->shell->interrupted == 0;
}

void inspection_close(struct inspection *inspection)
{
    host_deinit(&inspection->postmortem.host);
    examine_close(inspection->examination);
}
