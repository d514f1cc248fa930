#include "shell/base/time_flag.h"

#include "api/keys.h"
#include "api/message.h"
#include "base/duration.h"
#include "client/endpoint.h"
#include "net/loop.h"
#include "shell/base/environment.h"
#include "tools/host/host.h"
#include "tools/source/source.h"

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

static struct times_source source_of(const struct shell *shell, struct blocking_client *client)
{
    return (struct times_source){client,
                                 shell->command_timeout > 0 ? shell->command_timeout : BACKGROUND_TIMEOUT};
}

int time_flag_ask(struct shell *shell, const struct invocation *line, struct blocking_client *client,
                  struct time_flags flags, int64_t *revision)
{
    struct times_found found;
    const struct times_source source = source_of(shell, client);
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

/* ---- Compacted revisions ---- */

static const void *ask_cluster(void *client, enum client_rpc rpc, const ProtobufCMessage *request,
                               const struct client_call_options *options, struct arena *arena,
                               enum grpc_code *code)
{
    ProtobufCMessage *response = NULL;
    struct client_error *error = blocking_call(client, rpc, request, options, arena, &response);
    if (error != NULL) *code = error->code;
    client_error_free(error);
    return response;
}

/* The cluster checks permissions first, so this is false for keys that the user may not read. */
static bool is_compacted(struct shell *shell, struct times_source cluster, struct time_keys keys,
                         int64_t revision)
{
    const struct client_call_options options = {.deadline = client_deadline_after(cluster.timeout)};
    Etcdserverpb__RangeRequest request = ETCDSERVERPB__RANGE_REQUEST__INIT;
    request.key = message_binary(keys.key.size > 0 ? keys.key : KEY_OPEN_END);
    request.range_end = message_binary(keys.range_end);
    request.revision = revision;
    request.count_only = request.serializable = true;
    struct client_error *error =
        blocking_call(cluster.client, CLIENT_RANGE, &request.base, &options, shell->arena, NULL);
    bool is_gone = client_error_is(error, API_ERROR_COMPACTED);
    client_error_free(error);
    return is_gone;
}

struct error *time_flag_open_archive(struct shell *shell, struct times_source cluster, struct time_keys keys,
                                     int64_t revision, struct found_archive *archive)
{
    bool is_stored = endpoint_file(blocking_endpoint(cluster.client, 0)) != NULL;
    if (is_stored || revision <= 0 || !is_compacted(shell, cluster, keys, revision)) return NULL;

    const struct archive_search search = {.revision = revision,
                                          .key = keys.key,
                                          .range_end = keys.range_end,
                                          .host_root =
                                              environment_get(shell->environment, HOST_ROOT_VARIABLE),
                                          .ask = ask_cluster,
                                          .context = cluster.client};
    struct error *error = archive_find(&search, archive);
    if (error == NULL) {
        shell_print_error(shell, "The history is compacted, so this reads the backup archive in %s\n%s",
                          archive->directory, source_take_remark(archive->source));
    } else if (!error_is(error, ERROR_NOT_FOUND)) {
        return error_wrap(
            error,
            "revision %lld has been compacted, and no backup archive can be read here; run this "
            "where one is, or use --from with a copy",
            (long long)revision);
    }
    error_free(error);
    return NULL;
}

struct error *time_flag_find_past(struct shell *shell, const struct invocation *line,
                                  struct times_source cluster, struct time_flags flags, int64_t *revision,
                                  struct found_archive *archive)
{
    struct times_found found;
    struct error *doubt = time_flag_resolve(shell, line, &cluster, 1, flags, &found);
    *revision = found.answer.lower.revision;
    struct error *error = time_flag_open_archive(shell, cluster, flags.keys, *revision, archive);
    if (doubt == NULL) return error;
    error_free(error);
    if (archive->client == NULL) return doubt;

    /* Members thin out old times, but the archive keeps them. */
    const struct times_source both[] = {cluster, {archive->client, HOUR}};
    error_free(doubt);
    TRY(time_flag_resolve(shell, line, both, 2, flags, &found));
    *revision = found.answer.lower.revision;
    return NULL;
}

/* Lets the archive replace the cluster until the command ends, as --from would. */
static void read_from_archive(struct shell *shell, struct found_archive *archive)
{
    shell->interruptible = archive->client;
    if (shell->client_is_own)
        blocking_free(shell->client);
    else
        blocking_clear_interrupt(shell->client);
    shell->client = archive->client;
    shell->client_is_own = true;
    shell->source = archive->source;
    shell->command_timeout = HOUR;
    archive->client = NULL;
    archive->source = NULL;
    if (shell->interrupted) blocking_interrupt(shell->client);
}

int time_flag_read_past(struct shell *shell, const struct invocation *line, struct time_keys keys,
                        int64_t *revision)
{
    int64_t time;
    int status = time_flag_read(shell, line, "at", "rev", &time, revision);
    if (status != SHELL_OK || time == 0) return status;

    struct found_archive archive = {0};
    struct error *error =
        time_flag_find_past(shell, line, source_of(shell, shell->client),
                            (struct time_flags){"at", "rev", .keys = keys}, revision, &archive);
    if (error == NULL && archive.client != NULL) read_from_archive(shell, &archive);
    found_archive_close(&archive);
    if (error != NULL) return shell_fail_error(shell, SHELL_FAILED, error_wrap(error, "--at"));
    shell_note(shell, "revision %lld", (long long)*revision);
    return SHELL_OK;
}
