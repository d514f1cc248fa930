/* put, get, del and compaction. */
#include "api/keys.h"
#include "api/message.h"
#include "base/duration.h"
#include "base/escape.h"
#include "base/text.h"
#include "shell/base/completions.h"
#include "shell/base/leases.h"
#include "shell/base/long_call.h"
#include "shell/base/progress.h"
#include "shell/base/shell.h"
#include "shell/base/time_flag.h"
#include "shell/commands/commands.h"
#include "shell/commands/kv_request.h"
#include "shell/present/present_kv.h"
#include "shell/present/present_lease.h"
#include "shell/transfer/dry_run.h"

#include <unistd.h>

/* How long `del` waits before it deletes a range that may not be meant. */
#define RANGE_DELETE_DELAY (2 * SECOND)

static int refuse(struct shell *shell, int status, struct buf *reason)
{
    shell_fail(shell, status, "%s", buf_string(reason));
    buf_deinit(reason);
    return status;
}

static int check_words(struct shell *shell, const struct invocation *line)
{
    const char *mistake = shell->streams.manner == SHELL_ONE_SHOT ? NULL : kv_check_words(line);
    return mistake == NULL ? SHELL_OK : shell_fail(shell, SHELL_BAD_ARGUMENTS, "%s", mistake);
}

/* ---- put ---- */

/* Reads the value from the input. On a terminal, the final newline is not part of it. */
static int read_value(struct shell *shell, const struct invocation *line, struct buf *input)
{
    if (shell->streams.ask != NULL) {
        const char *prompt = arena_printf(shell->arena, "value of %.60s", word_string(&line->words, 0));
        return shell->streams.ask(shell->streams.context, SHELL_ASKS_VALUE, prompt, input) ? SHELL_OK
                                                                                           : SHELL_FAILED;
    }

    int descriptor = shell->streams.in.descriptor;
    if (shell->streams.manner != SHELL_ONE_SHOT && descriptor < 0)
        return shell_fail(shell, SHELL_BAD_ARGUMENTS, "put needs a value: put %s VALUE, or put %s < FILE",
                          word_string(&line->words, 0), word_string(&line->words, 0));
    bool typed = shell->streams.manner == SHELL_INTERACTIVE && isatty(descriptor);
    if (typed) shell_note(shell, "type the value; Ctrl-D on a line of its own ends it");
    if (!shell_read_all(shell, input)) return shell_fail_input(shell, SHELL_FAILED, "context canceled");
    if (typed && input->size > 0 && input->data[input->size - 1] == '\n') input->size--;
    return SHELL_OK;
}

static const char *check_put(const struct invocation *line)
{
    int64_t ttl = 0;
    if (!flag_changed(&line->flags, "ttl")) return NULL;
    if (flag_changed(&line->flags, "lease") || flag_bool(&line->flags, "ignore-lease"))
        return "--ttl gives the key a new lease, so it cannot be combined with --lease or --ignore-lease";
    return kv_parse_ttl(flag_string(&line->flags, "ttl"), &ttl) && ttl > 0
               ? NULL
               : "--ttl takes seconds, or a duration like 90s, 10m, 1h";
}

static int put_with_lease(struct shell *shell, const struct invocation *line,
                          Etcdserverpb__PutRequest *request)
{
    Etcdserverpb__LeaseGrantRequest grant = ETCDSERVERPB__LEASE_GRANT_REQUEST__INIT;
    Etcdserverpb__LeaseRevokeRequest revoke = ETCDSERVERPB__LEASE_REVOKE_REQUEST__INIT;
    ProtobufCMessage *response;
    int status = shell_open(shell, line);
    if (status != SHELL_OK) return status;
    kv_parse_ttl(flag_string(&line->flags, "ttl"), &grant.ttl);
    struct client_error *error =
        shell_call(shell, CLIENT_LEASE_GRANT, &grant.base, SHELL_BOUNDED, NULL, &response);
    if (error != NULL) return shell_fail_call(shell, SHELL_FAILED, error);
    request->lease = revoke.id = ((const Etcdserverpb__LeaseGrantResponse *)response)->id;
    error = shell_call(shell, CLIENT_PUT, &request->base, SHELL_BOUNDED, NULL, &response);
    if (error == NULL) return shell_show(shell, &present_put, response, NULL);
    /* Revoke the new lease only if the put has certainly failed. If it may have been applied, revoking would
     * delete the key. */
    if (!bulk_is_uncertain(error) && !error->local)
        client_error_free(
            shell_call(shell, CLIENT_LEASE_REVOKE, &revoke.base, SHELL_BOUNDED, NULL, &response));
    return shell_fail_call(shell, SHELL_FAILED, error);
}

/* Tells the user if a put without a lease has taken its key off one, so that the key no longer expires. */
static void note_dropped_lease(struct shell *shell, const Etcdserverpb__PutRequest *put,
                               const Etcdserverpb__PutResponse *done)
{
    bool is_watched = shell->streams.manner == SHELL_INTERACTIVE && shell->dry_run == NULL;
    if (!is_watched || put->lease != 0 || put->ignore_lease || done->header == NULL) return;

    Etcdserverpb__RangeRequest request = ETCDSERVERPB__RANGE_REQUEST__INIT;
    ProtobufCMessage *response = NULL;
    request.key = put->key;
    request.revision = done->header->revision - 1;
    client_error_free(shell_send(shell, CLIENT_RANGE, &request.base, SHELL_BOUNDED, NULL, &response));
    const Etcdserverpb__RangeResponse *before = (const Etcdserverpb__RangeResponse *)response;
    if (before == NULL || before->n_kvs == 0 || before->kvs[0]->lease == 0) return;
    shell_note(shell, "the key has lost its lease %s and no longer expires; put --ignore-lease keeps a lease",
               present_lease_id(before->kvs[0]->lease).text);
}

static int send_put(struct shell *shell, const struct invocation *line, Etcdserverpb__PutRequest *request)
{
    struct bytes lease = bytes_from_string(flag_string(&line->flags, "lease"));
    int status = leases_find(shell, line, lease, "bad lease ID", &request->lease);
    if (status != SHELL_OK) return status;

    const Etcdserverpb__PutResponse *response;
    struct client_error *error =
        shell_call(shell, CLIENT_PUT, &request->base, SHELL_BOUNDED, NULL, &response);
    if (error != NULL) {
        bool is_lease_unknown = client_error_is(error, API_ERROR_LEASE_NOT_FOUND);
        status = shell_fail_call(shell, SHELL_FAILED, error);
        if (is_lease_unknown) leases_hint_near(shell, lease);
        return status;
    }
    status = shell_show(shell, &present_put, response, NULL);
    note_dropped_lease(shell, request, response);
    return status;
}

static int run_put(struct shell *shell, const struct invocation *line)
{
    if (check_words(shell, line) != SHELL_OK) return SHELL_BAD_ARGUMENTS;
    if (dry_run_is_wanted(shell, line)) return dry_run_command(shell, line);
    Etcdserverpb__PutRequest request;
    struct buf input = {0}, reason = {0};
    int status = kv_put_wants_input(line) ? read_value(shell, line, &input) : SHELL_OK;
    /* As in etcd, empty standard input counts as a missing value. But from `< FILE` or a prompt, it is an
     * empty value, so pass it as an argument. */
    struct invocation completed = *line;
    if (kv_put_wants_input(line) && input.size == 0 &&
        (shell->streams.in.descriptor > STDIN_FILENO || shell->streams.ask != NULL))
        words_add(&completed.words, shell->arena, BYTES_EMPTY);
    if (status == SHELL_OK &&
        (status = kv_put_request(&completed, buf_bytes(&input), true, &request, &reason)) != SHELL_OK)
        refuse(shell, status, &reason);
    if (status == SHELL_OK)
        status = flag_changed(&line->flags, "ttl") ? put_with_lease(shell, line, &request)
                                                   : send_put(shell, line, &request);
    buf_deinit(&input);
    return status;
}

const struct command command_put = {
    .name = "put",
    .topic = TOPIC_KEYS,
    .usage = "[options] <key> [value]",
    .summary = "Sets the value of a key, or creates the key",
    .examples = "put /app/mode blue\n"
                "put /app/session 1 --ttl 10m\n"
                "put /app/offset -- -5",
    .description = "Without a value on the line (and without --ignore-value) all of standard input is the "
                   "value. A value that starts with a dash is treated as an option; put -- before it.",
    .flags = kv_put_flags,
    .check = check_put,
    .run = run_put,
    .properties = COMMAND_SUPPORTS_DRY_RUN,
    .takes = {WORD_KEY, WORD_VALUE},
};

/* ---- get ---- */

static const char *shown_key(struct shell *shell, ProtobufCBinaryData key)
{
    struct buf text = {0};
    text_go_quote(&text, message_bytes(key));
    return arena_take_text(shell->arena, &text);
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

/* Tells the user that a get found nothing, and suggests --prefix if that was probably meant. */
static void note_nothing_found(struct shell *shell, const Etcdserverpb__RangeRequest *request)
{
    const char *key = shown_key(shell, request->key);
    struct bytes name = message_bytes(request->key);
    if (request->range_end.len > 0 || name.size == 0) {
        shell_note(shell, "no keys");
        return;
    }
    const uint8_t *star = bytes_find_byte(name, '*');
    if (star != NULL) {
        struct bytes before = bytes_of(name.data, (size_t)(star - name.data));
        shell_note(shell, "no key %s; wildcards are not supported, use get --prefix %.*s", key,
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

/* Tells the user which of the keys will expire. */
static void note_leases(struct shell *shell, const Etcdserverpb__RangeResponse *range)
{
    size_t leased = 0;
    for (size_t i = 0; i < range->n_kvs; i++) leased += range->kvs[i]->lease != 0;
    if (leased == 0) return;
    if (range->n_kvs > 1) {
        shell_note(shell, "%zu of these keys %s leased; ls -l shows the leases", leased,
                   leased == 1 ? "is" : "are");
        return;
    }

    /* Only the leader knows the time, and a serializable get must not wait long for one. */
    const struct client_call_options options = {.deadline = client_deadline_after(SECOND),
                                                .is_automatic = true};
    Etcdserverpb__LeaseTimeToLiveRequest request = ETCDSERVERPB__LEASE_TIME_TO_LIVE_REQUEST__INIT;
    const Etcdserverpb__LeaseTimeToLiveResponse *lease = NULL;
    request.id = range->kvs[0]->lease;
    if (shell->source == NULL)
        client_error_free(blocking_call(shell->client, CLIENT_LEASE_TIME_TO_LIVE, &request.base, &options,
                                        shell->arena, &lease));
    shell_note(shell, "lease %016llx%s%s", (unsigned long long)request.id, lease != NULL ? ", " : "",
               lease != NULL ? present_lease_left(lease->ttl, shell->arena) : "");
}

/* Prints the count in the simple format. The original etcdctl prints it only with -w fields. */
static int show_count(struct shell *shell, const ProtobufCMessage *response)
{
    shell_print(shell, "%lld\n", (long long)((const Etcdserverpb__RangeResponse *)response)->count);
    return SHELL_OK;
}

static const char *check_get(const struct invocation *line)
{
    const struct flag_set *flags = &line->flags;
    bool has_no_value = flag_bool(flags, "keys-only") || flag_bool(flags, "count-only");
    return flag_bool(flags, "raw") && has_no_value
               ? "--raw prints a value, so it cannot be combined with --keys-only or --count-only"
               : NULL;
}

/* Prints a single value without a trailing newline, for --raw or for capture in a variable. With --keys-only
 * or --count-only, which only a capture allows, prints the key or the count instead. */
static int show_raw(struct shell *shell, const Etcdserverpb__RangeRequest *request,
                    const Etcdserverpb__RangeResponse *range)
{
    if (request->count_only) {
        shell_print(shell, "%lld", (long long)range->count);
        return SHELL_OK;
    }
    if (range->n_kvs == 0)
        return shell_fail(shell, SHELL_FAILED, "there is no key %s", shown_key(shell, request->key));
    if (range->n_kvs > 1)
        return shell_fail(shell, SHELL_FAILED, "expected one value, but found %lld keys",
                          (long long)range->count);
    struct bytes key = message_bytes(range->kvs[0]->key), value = message_bytes(range->kvs[0]->value);
    if (shell->style.on_terminal && !shell->streams.is_captured && !shell->style.values.shows_secrets &&
        value_holds_secret(key, value))
        return shell_fail(shell, SHELL_FAILED, "this is a Secret: --show-secrets shows it, > FILE writes it");
    struct error *error = shell_print_checked(shell, request->keys_only ? key : value);
    if (shell->style.on_terminal) shell_print(shell, "\n");
    return error == NULL ? SHELL_OK : shell_fail_error(shell, SHELL_FAILED, error);
}

/* For --decode: fails if a value is a damaged Kubernetes object, and names all such keys. */
static int report_damage(struct shell *shell, const Etcdserverpb__RangeResponse *range)
{
    int status = SHELL_OK;
    for (size_t i = 0; i < range->n_kvs; i++) {
        const Mvccpb__KeyValue *kv = range->kvs[i];
        if (value_holds_damage(message_bytes(kv->key), message_bytes(kv->value), shell->style.values.keyring))
            status = shell_fail(shell, SHELL_FAILED, "%s is damaged", shown_key(shell, kv->key));
    }
    return status;
}

/* The default --limit of get on a terminal. Nobody reads a million keys there, and finding them all would
 * burden the members. */
enum { KEYS_ON_TERMINAL = 1000 };

static int run_get(struct shell *shell, const struct invocation *typed)
{
    Etcdserverpb__RangeRequest request;
    struct buf reason = {0};
    struct invocation completed = *typed, *line = &completed;
    bool is_one_shot = shell->streams.manner == SHELL_ONE_SHOT;
    if (check_words(shell, line) != SHELL_OK) return SHELL_BAD_ARGUMENTS;
    if (!is_one_shot && line->words.count == 0) words_add(&line->words, shell->arena, BYTES_EMPTY);
    int status = kv_get_request(line, shell->arena, &request, &reason);
    if (status != SHELL_OK) return refuse(shell, status, &reason);
    status = shell_open(shell, line);
    if (status != SHELL_OK) return status;
    const struct time_keys keys = {message_bytes(request.key), message_bytes(request.range_end)};
    if (flag_changed(&line->flags, "at")) status = time_flag_read_past(shell, line, keys, &request.revision);
    if (status != SHELL_OK) return status;
    bool has_default_limit = shell->style.on_terminal && !flag_changed(&line->flags, "limit");
    if (has_default_limit) request.limit = KEYS_ON_TERMINAL;
    ProtobufCMessage *response;
    struct client_error *error =
        flag_bool(&line->flags, "stream")
            ? bulk_stream(plan_client(shell), &request, shell->arena,
                          (Etcdserverpb__RangeResponse **)&response)
            : shell_call(shell, CLIENT_RANGE, &request.base, SHELL_BOUNDED, NULL, &response);
    if (error != NULL) return shell_fail_call(shell, SHELL_FAILED, error);
    if (flag_bool(&line->flags, "raw") || shell->streams.is_captured)
        return show_raw(shell, &request, (const Etcdserverpb__RangeResponse *)response);
    enum output_format format = shell->style.format;
    if (!is_one_shot && request.count_only && format == OUTPUT_SIMPLE) return show_count(shell, response);
    /* Like the original etcdctl, check this only after the request has been made. */
    if (flag_bool(&line->flags, "count-only") && format != OUTPUT_FIELDS)
        return shell_fail(shell, SHELL_BAD_ARGUMENTS, "--count-only is only for `--write-out=fields`");
    shell->style.value_only = flag_bool(&line->flags, "print-value-only");
    shell->style.key_only = shell->streams.manner == SHELL_INTERACTIVE && request.keys_only;
    if (shell->style.value_only && format != OUTPUT_SIMPLE)
        return shell_fail(shell, SHELL_BAD_ARGUMENTS, "print-value-only is only for `--write-out=simple`");
    status = shell_show(shell, &present_get, response, NULL);
    const Etcdserverpb__RangeResponse *range = (const Etcdserverpb__RangeResponse *)response;
    if (status == SHELL_OK && shell->style.decodes) status = report_damage(shell, range);
    if (shell->streams.manner != SHELL_INTERACTIVE || status != SHELL_OK) return status;
    if (range->n_kvs == 0 && !request.count_only) note_nothing_found(shell, &request);
    if (shell->style.on_terminal && format == OUTPUT_SIMPLE && !shell->style.value_only)
        note_leases(shell, range);
    if (has_default_limit && range->more)
        shell_note(shell, "the first %d of %lld keys; --limit=0 shows all", KEYS_ON_TERMINAL,
                   (long long)range->count);
    return status;
}

const struct command command_get = {
    .name = "get",
    .topic = TOPIC_KEYS,
    .usage = "[options] <key> [range_end]",
    .summary = "Reads or lists keys: one, a range or a prefix",
    .examples = "get /app/mode\n"
                "get --prefix /app/ --keys-only\n"
                "# As it was ten minutes ago, and in a backup\n"
                "get /app/mode --at 10m\n"
                "get /app/mode --from backup.db",
    .flags = kv_get_flags,
    .check = check_get,
    .run = run_get,
    .properties = COMMAND_SUPPORTS_DRY_RUN | COMMAND_ONLY_READS,
    .takes = {WORD_KEY, WORD_KEY},
    .range_end = 1,
};

/* ---- del ---- */

/* Lists the different names that `prefix` matches, if there are several, because users may mistake a prefix
 * for a folder: /tmp also matches /tmpl/a. */
static void note_what_a_prefix_matches(struct shell *shell, struct bytes prefix)
{
    enum { SHOWN_MAX = 8 };
    struct completions *found = arena_alloc(shell->arena, sizeof(*found));
    completions_init(found, shell->arena, prefix);
    for (Etcdserverpb__RangeRequest request;
         found->count <= SHOWN_MAX && completions_want_keys(found, NULL, &request);) {
        ProtobufCMessage *page = NULL;
        client_error_free(shell_call(shell, CLIENT_RANGE, &request.base, SHELL_BOUNDED, NULL, &page));
        completions_add_page(found, (const Etcdserverpb__RangeResponse *)page);
    }
    struct buf names = {0};
    for (size_t i = 0; i < found->count && i < SHOWN_MAX; i++) {
        buf_append_string(&names, "  ");
        escape_line(&names, found->words[i]);
    }
    if (found->count > 1)
        shell_note(shell, "that is%s%s", buf_string(&names), found->count > SHOWN_MAX ? "  and more" : "");
    buf_deinit(&names);
}

bool command_confirm_deletion(struct shell *shell, const Etcdserverpb__DeleteRangeRequest *request,
                              const char *when)
{
    if (shell->streams.confirm == NULL || request->range_end.len == 0) return true;
    int64_t count = count_keys(shell, request->key, request->range_end);
    if (count == 0) return true;
    const char *all = count < 0
                          ? "all keys"
                          : arena_printf(shell->arena, "%lld key%s", (long long)count, count == 1 ? "" : "s");
    struct bytes end = message_bytes(request->range_end);
    bool to_the_end = bytes_equal(end, KEY_OPEN_END);
    bool is_prefix = !to_the_end && key_is_prefix_range(message_bytes(request->key), end);
    if (is_prefix && request->key.data[request->key.len - 1] != '/')
        note_what_a_prefix_matches(shell, message_bytes(request->key));
    if (is_prefix)
        return shell_confirm(shell, "Delete %s beginning with %s%s?", all, shown_key(shell, request->key),
                             when);
    return shell_confirm(shell, "Delete %s from %s to %s%s?", all, shown_key(shell, request->key),
                         to_the_end ? "the end" : shown_key(shell, request->range_end), when);
}

/* After a del that deleted nothing, suggests --prefix if that was probably meant. */
static void note_nothing_deleted(struct shell *shell, const Etcdserverpb__DeleteRangeRequest *request)
{
    struct bytes key = message_bytes(request->key);
    if (bytes_find_byte(key, '*') != NULL)
        shell_note(shell, "wildcards are not supported; del --prefix deletes all keys with a prefix");
    else if (request->range_end.len == 0 &&
             count_keys(shell, request->key, message_binary(key_prefix_end(key, shell->arena))) > 0)
        shell_note(shell, "no key %s; del --prefix deletes all keys with that prefix",
                   shown_key(shell, request->key));
}

/* Returns the keys that del is about to delete, if they may be more than was meant; otherwise NULL. An empty prefix
 * may be an unset variable of bash. But it is also the usual way to wipe a cluster, so it is doubted only where
 * somebody can see the warning. A question would block programs that run etcdctl on a pseudo-terminal, as etcd's
 * tests do. */
static const char *doubtful_keys(struct shell *shell, const struct invocation *line,
                                 const Etcdserverpb__DeleteRangeRequest *request, bool is_unmarked_range)
{
    if (is_unmarked_range)
        return arena_printf(shell->arena, "Keys between %s and %s", shown_key(shell, request->key),
                            shown_key(shell, request->range_end));
    bool is_everything = line->words.items[0].size == 0 && request->range_end.len > 0;
    bool is_watched = shell->streams.manner == SHELL_ONE_SHOT && isatty(STDERR_FILENO);
    if (!is_everything || !is_watched || flag_bool(&line->flags, "range")) return NULL;
    return "The argument is empty, so ALL keys";
}

static int run_del(struct shell *shell, const struct invocation *line)
{
    if (check_words(shell, line) != SHELL_OK) return SHELL_BAD_ARGUMENTS;
    if (dry_run_is_wanted(shell, line)) return dry_run_command(shell, line);
    Etcdserverpb__DeleteRangeRequest request;
    struct buf reason = {0};
    bool warns = false;
    int status = kv_del_request(line, shell->arena, &request, &warns, &reason);
    if (status != SHELL_OK) return refuse(shell, status, &reason);
    bool asks = shell->streams.confirm != NULL;
    if (asks && (status = shell_open(shell, line)) != SHELL_OK) return status;
    if (warns && asks)
        shell_note(shell, "two arguments mean a range, not two keys; it ends just before the second");
    if (!command_confirm_deletion(shell, &request, "")) return SHELL_FAILED;
    const char *doubtful = doubtful_keys(shell, line, &request, warns);
    if (doubtful != NULL && !asks && shell->dry_run == NULL) {
        shell_print_error(shell,
                          "Warning: %s will be deleted. Interrupt the command within 2 seconds to keep them; "
                          "--range skips this pause.\n",
                          doubtful);
        if (!shell_sleep(shell, RANGE_DELETE_DELAY))
            return shell_fail(shell, SHELL_FAILED, "context canceled");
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
    status = shell_show(shell, &present_del, response, NULL);
    if (asks && ((const Etcdserverpb__DeleteRangeResponse *)response)->deleted == 0)
        note_nothing_deleted(shell, &request);
    return status;
}

const struct command command_del = {
    .name = "del",
    .topic = TOPIC_KEYS,
    .usage = "[options] <key> [range_end]",
    .surplus = SURPLUS_LEFT_TO_RUN,
    .summary = "Deletes one key, a range or a prefix",
    .examples = "del /app/mode\n"
                "del --prefix /app/ --dry-run",
    .description = "A range does not include range_end. An end that sorts before the key, or looks like a "
                   "value or an option, "
                   "needs --range. `revert` brings deleted keys back.",
    .flags = kv_del_flags,
    .run = run_del,
    .properties = COMMAND_SUPPORTS_DRY_RUN,
    .takes = {WORD_KEY, WORD_KEY},
    .range_end = 1,
};

/* ---- compaction ---- */

static const struct flag compaction_flags[] = {
    {"physical", 0, FLAG_BOOL, "false", "wait until the old revisions are physically removed", NULL},
    {0},
};

static int run_compaction(struct shell *shell, const struct invocation *line)
{
    int64_t revision = 0;
    struct buf reason = {0};
    if (!text_parse_int64(word_string(&line->words, 0), 10, &revision, &reason))
        return refuse(shell, SHELL_FAILED, &reason);
    if (!shell_confirm(shell, "Discard all history before revision %lld?", (long long)revision))
        return SHELL_FAILED;
    int status = shell_open(shell, line);
    if (status != SHELL_OK) return status;
    Etcdserverpb__CompactionRequest request = ETCDSERVERPB__COMPACTION_REQUEST__INIT;
    request.revision = revision;
    request.physical = flag_bool(&line->flags, "physical");
    struct client_error *error =
        request.physical ? long_call(shell, line, CLIENT_COMPACT, &request.base, NULL, NULL)
                         : shell_call(shell, CLIENT_COMPACT, &request.base, SHELL_BOUNDED, NULL, NULL);
    if (error != NULL) return shell_fail_call(shell, SHELL_FAILED, error);
    shell_print(shell, "compacted revision %lld\n", (long long)revision);
    return SHELL_OK;
}

const struct command command_compaction = {
    .name = "compaction",
    .topic = TOPIC_SPACE,
    .usage = "[options] <revision>",
    .wrong_count = "compaction command needs 1 argument",
    .summary = "Discards the history before a revision",
    .examples = "compaction 12345 --physical",
    .description =
        "`endpoint status -w fields` shows the current revision. The file shrinks only with `defrag`.",
    .flags = compaction_flags,
    .run = run_compaction,
    .properties = COMMAND_TAKES_LONG,
    .takes = {WORD_REVISION},
};
