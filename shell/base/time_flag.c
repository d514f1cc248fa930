#include "shell/base/time_flag.h"

#include "api/keys.h"
#include "net/loop.h"

/* The timeout used if --command-timeout has not been read yet, as when a background watch is the first
 * command of a session. */
#define BACKGROUND_TIMEOUT (5 * SECOND)

static int fail(struct shell *shell, const char *flag, struct error *error)
{
    int code = error_is(error, ERROR_INVALID) ? SHELL_BAD_ARGUMENTS : SHELL_FAILED;
    return shell_status_of(shell, code, error_wrap(error, "--%s", flag));
}

int time_flag_read(struct shell *shell, const struct invocation *line, const char *time_flag,
                   const char *revision_flag, int64_t *time, int64_t *revision)
{
    struct moment moment;
    *time = 0;
    *revision = flag_int(&line->flags, revision_flag);
    if (!flag_changed(&line->flags, time_flag)) return SHELL_OK;
    if (flag_changed(&line->flags, revision_flag))
        return shell_fail(shell, SHELL_BAD_ARGUMENTS,
                          "--%s and --%s cannot be set at the same time, choose one", time_flag,
                          revision_flag);
    struct error *error = moment_parse(flag_string(&line->flags, time_flag), clock_wall(), &moment);
    if (error != NULL) return fail(shell, time_flag, error);
    *time = moment.is_relative ? moment.time - moment.time % MILLISECOND : moment.time;
    return SHELL_OK;
}

bool time_flag_sets_no_bound(struct shell *shell, const struct invocation *line, const char *flag)
{
    bool is_empty = *flag_string(&line->flags, flag) == '\0';
    if (is_empty && flag_changed(&line->flags, flag))
        shell_hint(shell, arena_printf(shell->arena, "--%s is empty, so it sets no bound", flag));
    return is_empty;
}

int time_flag_span(struct shell *shell, const struct invocation *line, const char *flag, int64_t *time,
                   int64_t *end)
{
    struct moment moment;
    const char *text = flag_string(&line->flags, flag);
    if (time_flag_sets_no_bound(shell, line, flag)) return SHELL_OK;

    struct error *error = moment_parse_span(text, clock_wall(), &moment, end);
    if (error != NULL) return fail(shell, flag, error);
    *time = moment.time;
    return SHELL_OK;
}

struct time_keys time_keys_of_prefix(struct bytes prefix, struct arena *arena)
{
    return (struct time_keys){prefix, key_prefix_end(prefix, arena)};
}

struct error *time_flag_resolve(struct shell *shell, const struct invocation *line,
                                const struct times_source *sources, size_t count, struct time_flags flags,
                                struct times_found *found)
{
    TRY(times_resolve(sources, count, flag_string(&line->flags, flags.time), found));
    if (time_answer_is_exact(&found->answer)) return NULL;

    struct time_choice choice = {found->answer,      found->now,         flags.time,
                                 .keys = flags.keys, .sources = sources, .source_count = found->asked};
    const int64_t bounds[2] = {found->answer.lower.revision, found->answer.upper.revision};
    for (size_t i = 0; i < 2; i++)
        choice.options[i] =
            (struct time_option){flags.revision,
                                 arena_printf(shell->arena, "%lld", (long long)bounds[i] + flags.offset)};
    return time_choice_refuse(shell, line, &choice);
}

int time_flag_ask(struct shell *shell, const struct invocation *line, struct blocking_client *client,
                  struct time_flags flags, int64_t *revision)
{
    struct times_found found;
    const struct times_source source = {client, shell->command_timeout > 0 ? shell->command_timeout
                                                                           : BACKGROUND_TIMEOUT};
    struct error *error =
        moment_parse(flag_string(&line->flags, flags.time), clock_wall(), &(struct moment){0});
    if (error != NULL) return fail(shell, flags.time, error);

    error = time_flag_resolve(shell, line, &source, 1, flags, &found);
    if (error != NULL) return shell_fail_error(shell, SHELL_FAILED, error_wrap(error, "--%s", flags.time));

    *revision = found.answer.lower.revision + flags.offset;
    shell_note(shell, "revision %lld", (long long)found.answer.lower.revision);
    return SHELL_OK;
}

static int read_time_or_revision(struct shell *shell, const struct invocation *line,
                                 struct blocking_client *client, struct time_flags flags, int64_t *revision)
{
    int64_t time;
    int status = time_flag_read(shell, line, flags.time, flags.revision, &time, revision);
    return status != SHELL_OK || time == 0 ? status : time_flag_ask(shell, line, client, flags, revision);
}

int time_flag_revision(struct shell *shell, const struct invocation *line, struct time_keys keys,
                       int64_t *revision)
{
    return read_time_or_revision(shell, line, shell->client, (struct time_flags){"at", "rev", .keys = keys},
                                 revision);
}

int time_flag_start_revision(struct shell *shell, const struct invocation *line,
                             struct blocking_client *client, struct time_keys keys, int64_t *revision)
{
    return read_time_or_revision(shell, line, client, (struct time_flags){"at", "rev", 1, keys}, revision);
}
