/* du: shows which prefixes and keys fill the database. */
#include "api/message.h"
#include "base/array.h"
#include "client/access_query.h"
#include "client/usage_pages.h"
#include "shell/base/operand.h"
#include "shell/base/progress.h"
#include "shell/base/time_flag.h"
#include "shell/commands/commands.h"
#include "shell/present/present_usage.h"

#include <stdlib.h>
#include <sys/stat.h>

static const struct flag du_flags[] = {
    IMPLIED_PREFIX_FLAG,
    {"depth", 0, FLAG_INT, "0", "levels below the prefix (0: down to prefixes with 1% of the total)", NULL},
    {"limit", 0, FLAG_INT, "20", "number of prefix rows; smaller prefixes are combined (0: up to 10000)",
     NULL},
    {"largest", 0, FLAG_INT, "5", "how many of the largest keys to show", NULL},
    {"separator", 0, FLAG_STRING, "/", "the character that separates the levels of a key", NULL},
    {"rev", 0, FLAG_INT, "0", "the keys as they were at this revision (0: now)", NULL},
    CLUSTER_AT_FLAG("at", "the keys as they were at this time"),
    {"since", 0, FLAG_STRING, "0",
     "count growth from this revision, or, with cetcd members, a time such as 1h (0: the last compaction)",
     NULL},
    {"consistency", 0, FLAG_STRING, "l", "l: linearizable; s: one member's own data, even without a quorum",
     "l s"},
    {"progress", 0, FLAG_BOOL, "true", "on a terminal, show progress", NULL},
    {0},
};

static int read_request(struct shell *shell, const struct invocation *line, Cetcdpb__UsageRequest *request)
{
    static const struct {
        const char *flag;
        int64_t most;
    } numbers[] = {{"depth", USAGE_DEPTH_MAX},
                   {"limit", USAGE_ROWS_MAX},
                   {"largest", USAGE_ROWS_MAX},
                   {"rev", INT64_MAX}};
    const struct flag_set *flags = &line->flags;
    const char *separator = flag_string(flags, "separator"), *consistency = flag_string(flags, "consistency");
    for (size_t i = 0; i < ARRAY_COUNT(numbers); i++)
        if (flag_int(flags, numbers[i].flag) < 0 || flag_int(flags, numbers[i].flag) > numbers[i].most)
            return shell_fail(shell, SHELL_BAD_ARGUMENTS, "--%s must be between 0 and %lld", numbers[i].flag,
                              (long long)numbers[i].most);
    if (strlen(separator) != 1)
        return shell_fail(shell, SHELL_BAD_ARGUMENTS, "--separator must be one ASCII character");
    if (strcmp(consistency, "l") != 0 && strcmp(consistency, "s") != 0)
        return shell_fail(shell, SHELL_BAD_ARGUMENTS, "--consistency must be l or s");

    if (line->words.count == 1) request->prefix = message_binary(line->words.items[0]);
    request->depth = (uint32_t)flag_int(flags, "depth");
    request->directories = USAGE_ROWS_MAX;
    request->keys = (uint32_t)flag_int(flags, "largest");
    request->separator = (uint8_t)separator[0];
    request->revision = flag_int(flags, "rev");
    request->serializable = consistency[0] == 's';
    return SHELL_OK;
}

static int read_since(struct shell *shell, const struct invocation *line, Cetcdpb__UsageRequest *request)
{
    char *end;
    const char *text = flag_string(&line->flags, "since");
    const struct time_flags flags = {"since", "since",
                                     .keys =
                                         time_keys_of_prefix(message_bytes(request->prefix), shell->arena)};
    request->since = strtoll(text, &end, 0);
    int status = time_flag_sets_no_bound(shell, line, "since") || *end == '\0'
                     ? SHELL_OK
                     : time_flag_ask(shell, line, shell->client, flags, &request->since);
    if (status == SHELL_OK &&
        (request->since < 0 || (request->revision != 0 && request->since > request->revision)))
        return shell_fail(shell, SHELL_BAD_ARGUMENTS,
                          "--since must be between 0 and the revision being measured");
    return status;
}

/* Reads all keys. After each page it sleeps as long as the page took, so the member is busy at most half of the
 * time. */
static struct client_error *read_pages(struct shell *shell, struct usage_pages *pages,
                                       struct progress *progress)
{
    struct arena *arena = arena_new();
    struct client_error *error = NULL;
    int64_t took = 0;
    for (const Etcdserverpb__RangeRequest *range;
         error == NULL && (range = usage_pages_next(pages)) != NULL;) {
        if (took > 0 && !shell_sleep(shell, took)) {
            error = client_error_canceled();
            break;
        }

        const struct client_call_options options = {.deadline =
                                                        client_deadline_after(shell->command_timeout)};
        Etcdserverpb__RangeResponse *page = NULL;
        int64_t start = client_now();
        error = blocking_call(shell->client, CLIENT_RANGE, &range->base, &options, arena, &page);
        took = client_now() - start;
        if (error == NULL) usage_pages_add(pages, page);
        arena_reset(arena);

        uint64_t done, total;
        usage_pages_progress(pages, &done, &total);
        progress_set(progress, done, total);
    }
    arena_free(arena);
    return error;
}

static struct client_error *sum_on_client(struct shell *shell, const Cetcdpb__UsageRequest *request,
                                          const struct access *access, struct progress *progress,
                                          Cetcdpb__UsageResponse **response)
{
    struct usage_pages *pages = usage_pages_new(request, access);
    struct client_error *error = read_pages(shell, pages, progress);
    if (error == NULL)
        *response = usage_pages_finish(pages, shell->arena);
    else
        usage_pages_free(pages);
    return error;
}

/* Has the member compute the usage. That may outlast the default timeout, so a quick count first checks that the
 * cluster answers. */
static struct client_error *ask_member(struct shell *shell, const struct invocation *line,
                                       const Cetcdpb__UsageRequest *request,
                                       Cetcdpb__UsageResponse **response)
{
    Etcdserverpb__RangeRequest probe = ETCDSERVERPB__RANGE_REQUEST__INIT;
    probe.key = request->prefix.len > 0 ? request->prefix : message_binary(BYTES_LITERAL("\0"));
    probe.count_only = true;
    probe.serializable = request->serializable;
    struct client_error *error = shell_call(shell, CLIENT_RANGE, &probe.base, SHELL_BOUNDED, NULL, NULL);
    if (error != NULL && !api_error_is_of_rule(error->known)) return error;
    /* go on despite a traffic rule: an administrator may measure keys that the rule blocks */
    client_error_free(error);
    enum shell_call_timeout patience =
        flag_changed(&line->flags, "command-timeout") ? SHELL_BOUNDED : SHELL_PATIENT;
    return shell_call(shell, CLIENT_USAGE, &request->base, patience, NULL, response);
}

/* Explains an empty result to a user who passed a file or a pattern, as for Unix du. */
static void explain_empty_result(struct shell *shell, struct bytes prefix)
{
    struct stat file;
    if (prefix.size > 0 && prefix.data[prefix.size - 1] == '*')
        shell_print_error(shell, "No key starts with this. It is a prefix, so leave out the *.\n");
    else if (stat(arena_string(shell->arena, prefix), &file) == 0 && S_ISREG(file.st_mode))
        shell_print_error(shell, "No key starts with this. For a snapshot, use du --from FILE.\n");
}

static int run_du(struct shell *shell, const struct invocation *line)
{
    enum { SMALLEST_SHARE_DIVISOR = 100 };
    Cetcdpb__UsageRequest request = CETCDPB__USAGE_REQUEST__INIT;
    Cetcdpb__UsageResponse *response = NULL;
    int status = read_request(shell, line, &request);
    if (status == SHELL_OK) status = shell_open(shell, line);
    if (status == SHELL_OK)
        status =
            time_flag_read_past(shell, line, time_keys_of_prefix(message_bytes(request.prefix), shell->arena),
                                &request.revision);
    if (status == SHELL_OK) status = read_since(shell, line, &request);
    if (status != SHELL_OK) return status;

    const struct access *access = access_query_wait(shell->client, 0);
    enum access_share share = access_to_prefix(access, message_bytes(request.prefix));
    if (share == ACCESS_TO_NONE)
        return shell_fail(shell, SHELL_FAILED, "permission denied: %s", access_text(access, shell->arena));

    bool is_partial = share == ACCESS_TO_SOME;
    struct progress progress;
    progress_begin(&progress, shell, line, "summing up", PROGRESS_KEYS);
    struct client_error *error = is_partial ? NULL : ask_member(shell, line, &request, &response);
    bool is_upstream_etcd = error != NULL && error->code == GRPC_UNIMPLEMENTED;
    if (is_upstream_etcd || is_partial) {
        client_error_free(error);
        error = sum_on_client(shell, &request, access, &progress, &response);
    }
    progress_end(&progress);
    if (error != NULL) return shell_fail_call(shell, SHELL_FAILED, error);
    struct usage total = usage_of(response->total);
    int64_t limit = flag_int(&line->flags, "limit");
    const struct usage_detail detail = {.prefix = message_bytes(request.prefix),
                                        .least = request.depth == 0
                                                     ? usage_size(&total) / SMALLEST_SHARE_DIVISOR
                                                     : 0,
                                        .rows = limit == 0 ? SIZE_MAX : (size_t)limit,
                                        .knows_history = !is_upstream_etcd && !is_partial,
                                        .knows_growth = response->since != 0};
    status = shell_show(shell, &present_usage, response, &detail);
    if (status == SHELL_OK && is_partial)
        shell_print_error(shell, "Only readable keys are counted, without their history: %s.\n",
                          access_text(access, shell->arena));
    else if (status == SHELL_OK && usage_size(&total) == 0)
        explain_empty_result(shell, detail.prefix);
    if (status == SHELL_OK && is_upstream_etcd && shell->style.format != OUTPUT_JSON)
        shell_print_error(shell,
                          "Upstream etcd does not report the size of history; du --from SNAPSHOT does.%s\n",
                          detail.knows_growth ? "" : " --since REVISION gives the growth.");
    return status;
}

const struct command command_du = {
    .name = "du",
    .topic = TOPIC_SPACE,
    .usage = "[options] [prefix]",
    .summary = "Shows which prefixes and keys take the most space",
    .examples = "du\n"
                "du --prefix /app/ --depth 2",
    .description = "Each key counts in one row, so the rows add up to the total. NOW is the bytes of keys "
                   "and values, HISTORY the bytes of older versions, which a compaction would free, GROWTH "
                   "the change in NOW. Rows are sorted by NOW and HISTORY together. Our members compute this "
                   "without sending values; from upstream etcd all values are read, in pages with pauses. "
                   "--from reads a snapshot. -w json has exact numbers.",
    .flags = du_flags,
    .operand = OPERAND_PREFIX_WORD,
    .run = run_du,
    .takes = {WORD_KEY},
    .properties = COMMAND_ONLY_READS | COMMAND_TAKES_LONG,
};
