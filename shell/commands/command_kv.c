/* put, get, del and compaction. */
#include "api/keys.h"
#include "api/message.h"
#include "base/duration.h"
#include "base/text.h"
#include "shell/base/progress.h"
#include "shell/base/shell.h"
#include "shell/commands/commands.h"
#include "shell/commands/kv_request.h"
#include "shell/present/present_kv.h"

#include <unistd.h>

/* How long `del A B` waits before it deletes the range. */
#define SECOND_THOUGHTS (2 * SECOND)

static int refuse(struct shell *shell, int status, struct buf *reason)
{
    shell_fail(shell, status, "%s", buf_string(reason));
    buf_deinit(reason);
    return status;
}

/* ---- put ---- */

/* Reads the value from the input. On a terminal, the final newline is not part of it. */
static int read_value(struct shell *shell, const struct invocation *line, struct buf *input)
{
    int descriptor = shell->streams.in.descriptor;
    if (shell->streams.manner != SHELL_ONE_SHOT && descriptor < 0)
        return shell_fail(shell, SHELL_BAD_ARGUMENTS, "put needs a value: put %s VALUE, or put %s < FILE",
                          word_string(&line->words, 0), word_string(&line->words, 0));
    bool typed = shell->streams.manner == SHELL_CONVERSING && isatty(descriptor);
    if (typed) shell_note(shell, "type the value; Ctrl-D on a line of its own ends it");
    if (!shell_read_all(shell, input)) return shell_fail(shell, SHELL_FAILED, "context canceled");
    if (typed && input->size > 0 && input->data[input->size - 1] == '\n') input->size--;
    return SHELL_OK;
}

static int run_put(struct shell *shell, const struct invocation *line)
{
    Etcdserverpb__PutRequest request;
    struct buf input = {0}, reason = {0};
    int status = SHELL_OK;
    /* etcdctl would store only the first word of an unquoted text and print OK. */
    if (shell->streams.manner != SHELL_ONE_SHOT && line->words.count > 2)
        return shell_fail(
            shell, SHELL_BAD_ARGUMENTS,
            "put takes one key and one value: quote a value with blanks, as in put %s '%s %s%s'",
            word_string(&line->words, 0), word_string(&line->words, 1), word_string(&line->words, 2),
            line->words.count > 3 ? " ..." : "");
    if (kv_put_wants_input(line)) status = read_value(shell, line, &input);
    if (status != SHELL_OK) {
        buf_deinit(&input);
        return status;
    }
    status = kv_put_request(line, buf_bytes(&input), &request, &reason);
    if (status == SHELL_OK)
        status =
            shell_call_and_show(shell, line, CLIENT_PUT, &request.base, SHELL_BOUNDED, &present_put, NULL);
    else
        refuse(shell, status, &reason);
    buf_deinit(&input);
    return status;
}

const struct command command_put = {
    .name = "put",
    .topic = TOPIC_KEYS,
    .usage = "[options] <key> [value]",
    .summary = "Sets the value of a key, and creates the key if it is new",
    .description =
        "Without a value on the line (and without --ignore-value) all of standard input is the value.\n"
        "A value that begins with a dash is taken for an option; put -- before it:\n"
        "\n"
        "$ put <key> -- <value>\n"
        "$ put -- <key> <value>",
    .flags = kv_put_flags,
    .run = run_put,
    .takes = {WORD_KEY},
};

/* ---- get ---- */

static const char *shown_key(struct shell *shell, ProtobufCBinaryData key)
{
    struct buf text = {0};
    text_go_quote(&text, message_bytes(key));
    const char *copy = arena_string(shell->arena, buf_bytes(&text));
    buf_deinit(&text);
    return copy;
}

/* The number of keys; -1 if it could not be determined. */
static int64_t count_keys(struct shell *shell, ProtobufCBinaryData key, ProtobufCBinaryData range_end)
{
    Etcdserverpb__RangeRequest request = ETCDSERVERPB__RANGE_REQUEST__INIT;
    request.key = key;
    request.range_end = range_end;
    request.count_only = true;
    ProtobufCMessage *response;
    struct client_error *error =
        shell_call(shell, CLIENT_RANGE, &request.base, SHELL_BOUNDED, NULL, &response);
    client_error_free(error);
    return error != NULL ? -1 : ((const Etcdserverpb__RangeResponse *)response)->count;
}

/* Mentions that nothing was found, and what was probably meant. */
static void note_nothing(struct shell *shell, const Etcdserverpb__RangeRequest *request)
{
    const char *key = shown_key(shell, request->key);
    struct bytes name = message_bytes(request->key);
    if (request->range_end.len > 0 || name.size == 0) {
        shell_note(shell, "no keys");
        return;
    }
    const uint8_t *star = memchr(name.data, '*', name.size);
    if (star != NULL) {
        struct bytes before = bytes_of(name.data, (size_t)(star - name.data));
        shell_note(shell, "no key %s; there are no patterns, but get --prefix %.*s", key,
                   before.size == 0 ? 2 : (int)before.size,
                   before.size == 0 ? "\"\"" : (const char *)before.data);
        return;
    }
    int64_t count = count_keys(shell, request->key, message_binary(key_prefix_end(name, shell->arena)));
    if (count > 0)
        shell_note(shell, "no key %s; %lld key%s with it: get --prefix shows %s", key, (long long)count,
                   count == 1 ? " begins" : "s begin", count == 1 ? "it" : "them");
    else
        shell_note(shell, "no key %s", key);
}

/* etcdctl prints the count in only one of its formats. */
static int show_count(struct shell *shell, const ProtobufCMessage *response)
{
    shell_print(shell, "%lld\n", (long long)((const Etcdserverpb__RangeResponse *)response)->count);
    return SHELL_OK;
}

/* Refuses words that etcdctl ignores or explains with an outdated text. */
static int check_get_words(struct shell *shell, struct invocation *line)
{
    if (shell->streams.manner == SHELL_ONE_SHOT) return SHELL_OK;
    if (line->words.count > 2)
        return shell_fail(shell, SHELL_BAD_ARGUMENTS,
                          "get takes one key, or two for all keys from the first up to the second");
    if (line->words.count > 0) return SHELL_OK;
    if (!flag_bool(&line->flags, "prefix") && !flag_bool(&line->flags, "from-key"))
        return shell_fail(shell, SHELL_BAD_ARGUMENTS,
                          "get needs a key; get --prefix /a/ shows all that begin so");
    words_add(&line->words, shell->arena, BYTES_EMPTY);
    return SHELL_OK;
}

/* Appends one response of the stream to the whole response. */
static void add_part(Etcdserverpb__RangeResponse *whole, size_t *capacity,
                     const Etcdserverpb__RangeResponse *part, struct arena *arena)
{
    if (whole->n_kvs + part->n_kvs > *capacity) {
        *capacity = 2 * (whole->n_kvs + part->n_kvs);
        Mvccpb__KeyValue **kvs = arena_alloc(arena, *capacity * sizeof(*kvs));
        if (whole->n_kvs > 0) memcpy(kvs, whole->kvs, whole->n_kvs * sizeof(*kvs));
        whole->kvs = kvs;
    }
    for (size_t i = 0; i < part->n_kvs; i++)
        whole->kvs[whole->n_kvs++] = (Mvccpb__KeyValue *)message_copy(&part->kvs[i]->base, arena);
    if (part->header != NULL)
        whole->header = (Etcdserverpb__ResponseHeader *)message_copy(&part->header->base, arena);
    whole->more = part->more;
    whole->count = part->count;
}

static struct client_error *call_stream(struct shell *shell, const Etcdserverpb__RangeRequest *request,
                                        ProtobufCMessage **response)
{
    const struct client_call_options options = {.deadline = client_deadline_after(shell->command_timeout)};
    Etcdserverpb__RangeResponse *whole =
        (Etcdserverpb__RangeResponse *)message_new(&etcdserverpb__range_response__descriptor, shell->arena);
    struct blocking_inbox *inbox = blocking_inbox_new(shell->client);
    struct client_error *error = NULL;
    size_t capacity = 0;
    blocking_stream(inbox, CLIENT_RANGE_STREAM, &request->base, &options, NULL);
    for (bool more = true; more;) {
        struct blocking_event event;
        if (blocking_next(inbox, 0, &event) == BLOCKING_INTERRUPTED) {
            error = client_error_canceled();
            break;
        }
        more = event.kind == CLIENT_EVENT_MESSAGE;
        const Etcdserverpb__RangeStreamResponse *part =
            (const Etcdserverpb__RangeStreamResponse *)event.response;
        if (more && part->range_response != NULL)
            add_part(whole, &capacity, part->range_response, shell->arena);
        if (!more) {
            error = event.error;
            event.error = NULL;
        }
        blocking_event_deinit(&event);
    }
    blocking_inbox_free(inbox);
    *response = &whole->base;
    return error;
}

/* Nobody reads a million keys on a terminal, and finding them all would burden the members. */
enum { KEYS_ON_TERMINAL = 1000 };

static int run_get(struct shell *shell, const struct invocation *typed)
{
    Etcdserverpb__RangeRequest request;
    struct buf reason = {0};
    struct invocation completed = *typed, *line = &completed;
    bool etcds = shell->streams.manner == SHELL_ONE_SHOT;
    if (check_get_words(shell, line) != SHELL_OK) return SHELL_BAD_ARGUMENTS;
    int status = kv_get_request(line, shell->arena, &request, &reason);
    if (status != SHELL_OK) return refuse(shell, status, &reason);
    status = shell_open(shell, line);
    if (status != SHELL_OK) return status;
    bool is_cut = shell->style.on_terminal && !flag_changed(&line->flags, "limit");
    if (is_cut) request.limit = KEYS_ON_TERMINAL;
    ProtobufCMessage *response;
    struct client_error *error =
        flag_bool(&line->flags, "stream")
            ? call_stream(shell, &request, &response)
            : shell_call(shell, CLIENT_RANGE, &request.base, SHELL_BOUNDED, NULL, &response);
    if (error != NULL) return shell_fail_call(shell, SHELL_FAILED, error);
    enum output_format format = shell->style.format;
    if (!etcds && request.count_only && format == OUTPUT_SIMPLE) return show_count(shell, response);
    /* etcdctl checks this only after the request. */
    if (flag_bool(&line->flags, "count-only") && format != OUTPUT_FIELDS)
        return shell_fail(shell, SHELL_BAD_ARGUMENTS, "--count-only is only for `--write-out=fields`");
    shell->style.value_only = flag_bool(&line->flags, "print-value-only");
    shell->style.key_only = shell->streams.manner == SHELL_CONVERSING && request.keys_only;
    if (shell->style.value_only && format != OUTPUT_SIMPLE)
        return shell_fail(shell, SHELL_BAD_ARGUMENTS, "print-value-only is only for `--write-out=simple`");
    status = shell_show(shell, &present_get, response, NULL);
    const Etcdserverpb__RangeResponse *range = (const Etcdserverpb__RangeResponse *)response;
    if (shell->streams.manner != SHELL_CONVERSING || status != SHELL_OK) return status;
    if (range->n_kvs == 0 && !request.count_only) note_nothing(shell, &request);
    if (is_cut && range->more)
        shell_note(shell, "the first %d of %lld keys; --limit=0 shows all", KEYS_ON_TERMINAL,
                   (long long)range->count);
    return status;
}

const struct command command_get = {
    .name = "get",
    .topic = TOPIC_KEYS,
    .usage = "[options] <key> [range_end]",
    .summary = "Reads one key, a range or a prefix",
    .flags = kv_get_flags,
    .run = run_get,
    .takes = {WORD_KEY, WORD_KEY},
};

/* ---- del ---- */

/* Before a range is deleted, shows its size and asks. Fails if the user declines. */
static int ask_for_range(struct shell *shell, const struct invocation *line,
                         const Etcdserverpb__DeleteRangeRequest *request)
{
    if (shell->streams.confirm == NULL || request->range_end.len == 0) return SHELL_OK;
    int status = shell_open(shell, line);
    if (status != SHELL_OK) return status;
    int64_t count = count_keys(shell, request->key, request->range_end);
    if (count == 0) return SHELL_OK;
    const char *all = count < 0
                          ? "all keys"
                          : arena_printf(shell->arena, "%lld key%s", (long long)count, count == 1 ? "" : "s");
    bool agrees;
    bool to_the_end = request->range_end.len == 1 && request->range_end.data[0] == 0;
    if (flag_bool(&line->flags, "prefix") && line->words.items[0].size > 0)
        agrees = shell_confirm(shell, "Delete %s beginning with %s?", all, shown_key(shell, request->key));
    else
        agrees = shell_confirm(shell, "Delete %s from %s to %s?", all, shown_key(shell, request->key),
                               to_the_end ? "the end" : shown_key(shell, request->range_end));
    return agrees ? SHELL_OK : SHELL_FAILED;
}

static int run_del(struct shell *shell, const struct invocation *line)
{
    if (shell->streams.manner != SHELL_ONE_SHOT && line->words.count == 0)
        return shell_fail(shell, SHELL_BAD_ARGUMENTS,
                          "del needs a key; del --prefix /a/ deletes all that begin so");
    Etcdserverpb__DeleteRangeRequest request;
    struct buf reason = {0};
    bool warns = false;
    int status = kv_del_request(line, shell->arena, &request, &warns, &reason);
    if (status != SHELL_OK) return refuse(shell, status, &reason);
    bool asks = shell->streams.confirm != NULL;
    status = ask_for_range(shell, line, &request);
    if (status != SHELL_OK) return status;
    if (warns && !asks) {
        shell_print_error(
            shell,
            "Warning: Keys between %s and %s will be deleted. Interrupt the command within 2 seconds to "
            "keep them; --range skips this pause.\n",
            shown_key(shell, request.key), shown_key(shell, request.range_end));
        if (!shell_sleep(shell, SECOND_THOUGHTS)) return shell_fail(shell, SHELL_FAILED, "context canceled");
    }
    status = shell_open(shell, line);
    if (status != SHELL_OK) return status;
    ProtobufCMessage *response;
    struct progress progress;
    progress_begin(&progress, shell, line, "deleting", PROGRESS_KEYS);
    struct client_error *error =
        shell_call(shell, CLIENT_DELETE_RANGE, &request.base, SHELL_BOUNDED, NULL, &response);
    progress_end(&progress);
    if (error != NULL) return shell_fail_call(shell, SHELL_FAILED, error);
    return shell_show(shell, &present_del, response, NULL);
}

const struct command command_del = {
    .name = "del",
    .topic = TOPIC_KEYS,
    .usage = "[options] <key> [range_end]",
    .summary = "Deletes one key, a prefix, or the keys from key up to but not including range_end",
    .flags = kv_del_flags,
    .run = run_del,
    .takes = {WORD_KEY, WORD_KEY},
};

/* ---- compaction ---- */

static const struct flag compaction_flags[] = {
    {"physical", 0, FLAG_BOOL, "false", "wait until the old revisions are really removed", NULL},
    {0},
};

static int run_compaction(struct shell *shell, const struct invocation *line)
{
    if (line->words.count != 1)
        return shell_fail(shell, SHELL_BAD_ARGUMENTS, "compaction command needs 1 argument");
    int64_t revision = 0;
    struct buf reason = {0};
    if (!text_parse_int64(word_string(&line->words, 0), 10, &revision, &reason))
        return refuse(shell, SHELL_FAILED, &reason);
    if (!shell_confirm(shell, "Forget all history before revision %lld?", (long long)revision))
        return SHELL_FAILED;
    int status = shell_open(shell, line);
    if (status != SHELL_OK) return status;
    Etcdserverpb__CompactionRequest request = ETCDSERVERPB__COMPACTION_REQUEST__INIT;
    request.revision = revision;
    request.physical = flag_bool(&line->flags, "physical");
    ProtobufCMessage *response;
    struct client_error *error =
        shell_call(shell, CLIENT_COMPACT, &request.base, SHELL_BOUNDED, NULL, &response);
    if (error != NULL) return shell_fail_call(shell, SHELL_FAILED, error);
    shell_print(shell, "compacted revision %lld\n", (long long)revision);
    return SHELL_OK;
}

const struct command command_compaction = {
    .name = "compaction",
    .topic = TOPIC_KEYS,
    .usage = "[options] <revision>",
    .summary = "Discards the history before a revision",
    .flags = compaction_flags,
    .run = run_compaction,
};
