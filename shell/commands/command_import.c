/* import: writes exported keys in guarded transactions.
 *
 * Before each batch, the present keys are read. The transaction compares their revisions, so that no
 * concurrent change is overwritten and nothing is written twice. If a response is lost, the keys are read
 * again, and those that were written are skipped. */
#include "api/message.h"
#include "base/duration.h"
#include "shell/base/progress.h"
#include "shell/commands/commands.h"
#include "shell/present/difference.h"
#include "shell/present/value_text.h"
#include "shell/transfer/record.h"

#include "base/list.h"

#include <stdlib.h>
#include <sys/stat.h>

enum {
    BATCH_BYTES = 1024 * 1024, /* etcd refuses requests of more than 1.5 MiB */
    RECORD_OVERHEAD = 64,      /* tags, lengths, revision and lease of one compare and one put */
    OPERATIONS_DEFAULT = 128,
    ATTEMPTS_MAX = 20,
};

static const struct flag import_flags[] = {
    {"dry-run", 0, FLAG_BOOL, "false", "change nothing, show what would change", NULL},
    {"keep-existing", 0, FLAG_BOOL, "false", "leave keys alone that exist with another value", NULL},
    {"without-leases", 0, FLAG_BOOL, "false", "put the keys without their leases", NULL},
    {"max-txn-ops", 0, FLAG_UINT, "128", "most keys in one transaction (the servers' limit)", NULL},
    PROGRESS_FLAG,
    {0},
};

/* A lease that exists by now. */
struct import_lease {
    int64_t id;
    UT_hash_handle hh;
};

struct import {
    struct shell *shell;
    bool dry, keeps, leases;
    size_t batch_max;
    struct import_lease *granted;
    struct arena *arena;      /* for the batch */
    struct arena *call_arena; /* for one attempt */
    struct progress progress;
    uint64_t expected; /* number of records in the file; 0: unknown */
    struct record *records;
    size_t count;
    uint64_t created, changed, same, kept;
};

/* ---- Leases ---- */

/* Creates a lease with the same id and time to live, unless it exists. */
static struct client_error *ensure_lease(struct import *import, const struct record *record)
{
    struct import_lease *known;
    HASH_FIND(hh, import->granted, &record->lease, sizeof(record->lease), known);
    if (known != NULL) return NULL;
    Etcdserverpb__LeaseGrantRequest request = ETCDSERVERPB__LEASE_GRANT_REQUEST__INIT;
    request.id = record->lease;
    /* The lease had already ended at the time of the export. The key gets the shortest lease instead of
     * none. */
    request.ttl = record->ttl > 0 ? record->ttl : 1;
    ProtobufCMessage *response;
    struct client_error *error =
        shell_call(import->shell, CLIENT_LEASE_GRANT, &request.base, SHELL_BOUNDED, NULL, &response);
    if (error != NULL && !client_error_is(error, API_ERROR_LEASE_EXIST)) return error;
    client_error_free(error);
    known = mem_zalloc(1, sizeof(*known));
    known->id = record->lease;
    HASH_ADD(hh, import->granted, id, sizeof(known->id), known);
    return NULL;
}

/* ---- One batch ---- */

/* Reads the present state of the batch's keys. found[i] is NULL if the key does not exist. */
static struct client_error *look(struct import *import, const Mvccpb__KeyValue **found)
{
    struct arena *arena = import->call_arena;
    Etcdserverpb__TxnRequest request = ETCDSERVERPB__TXN_REQUEST__INIT;
    request.success = arena_alloc(arena, import->count * sizeof(*request.success));
    for (size_t i = 0; i < import->count; i++) {
        Etcdserverpb__RangeRequest *range = arena_alloc(arena, sizeof(*range));
        *range = (Etcdserverpb__RangeRequest)ETCDSERVERPB__RANGE_REQUEST__INIT;
        range->key = message_binary(import->records[i].key);
        Etcdserverpb__RequestOp *operation = arena_alloc(arena, sizeof(*operation));
        *operation = (Etcdserverpb__RequestOp)ETCDSERVERPB__REQUEST_OP__INIT;
        operation->request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_RANGE;
        operation->request_range = range;
        request.success[request.n_success++] = operation;
    }
    const struct client_call_options options = {.deadline =
                                                    client_deadline_after(import->shell->command_timeout)};
    Etcdserverpb__TxnResponse *response = NULL;
    struct client_error *error =
        blocking_call_into(import->shell->client, CLIENT_TXN, &request.base, &options, arena, &response);
    for (size_t i = 0; error == NULL && i < import->count; i++) {
        const Etcdserverpb__ResponseOp *answer = i < response->n_responses ? response->responses[i] : NULL;
        bool exists = answer != NULL &&
                      answer->response_case == ETCDSERVERPB__RESPONSE_OP__RESPONSE_RESPONSE_RANGE &&
                      answer->response_range->n_kvs > 0;
        found[i] = exists ? answer->response_range->kvs[0] : NULL;
    }
    return error;
}

static bool is_same(const struct record *record, const Mvccpb__KeyValue *kv)
{
    return bytes_equal(record->value, message_bytes(kv->value)) && record->lease == kv->lease;
}

static void add_put(struct import *import, Etcdserverpb__TxnRequest *request, const struct record *record,
                    const Mvccpb__KeyValue *before)
{
    struct arena *arena = import->call_arena;
    Etcdserverpb__Compare *compare = arena_alloc(arena, sizeof(*compare));
    *compare = (Etcdserverpb__Compare)ETCDSERVERPB__COMPARE__INIT;
    compare->target = ETCDSERVERPB__COMPARE__COMPARE_TARGET__MOD;
    compare->target_union_case = ETCDSERVERPB__COMPARE__TARGET_UNION_MOD_REVISION;
    compare->key = message_binary(record->key);
    compare->mod_revision = before != NULL ? before->mod_revision : 0;
    Etcdserverpb__PutRequest *put = arena_alloc(arena, sizeof(*put));
    *put = (Etcdserverpb__PutRequest)ETCDSERVERPB__PUT_REQUEST__INIT;
    put->key = message_binary(record->key);
    put->value = message_binary(record->value);
    put->lease = record->lease;
    Etcdserverpb__RequestOp *operation = arena_alloc(arena, sizeof(*operation));
    *operation = (Etcdserverpb__RequestOp)ETCDSERVERPB__REQUEST_OP__INIT;
    operation->request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT;
    operation->request_put = put;
    request->compare[request->n_compare++] = compare;
    request->success[request->n_success++] = operation;
}

static void show_change(struct import *import, const struct record *record, const Mvccpb__KeyValue *before)
{
    struct buf text = {0};
    const struct bytes old = before != NULL ? message_bytes(before->value) : BYTES_EMPTY;
    difference_key(&text, record->key, before != NULL ? &old : NULL, &record->value,
                   &import->shell->style.values);
    if (before != NULL && record->lease != before->lease)
        buf_printf(&text, "    lease %llx -> %llx\n", (unsigned long long)before->lease,
                   (unsigned long long)record->lease);
    shell_print_bytes(import->shell, buf_bytes(&text));
    buf_deinit(&text);
}

/* The result of the batch, added to the totals once it is certain. */
struct outcome {
    bool planned;
    uint64_t created, changed, same, kept;
};

static void plan(struct import *import, const Mvccpb__KeyValue **found, Etcdserverpb__TxnRequest *request,
                 struct outcome *outcome)
{
    request->compare = arena_alloc(import->call_arena, import->count * sizeof(*request->compare));
    request->success = arena_alloc(import->call_arena, import->count * sizeof(*request->success));
    for (size_t i = 0; i < import->count; i++) {
        const struct record *record = &import->records[i];
        if (found[i] != NULL && is_same(record, found[i])) {
            outcome->same++;
        } else if (found[i] != NULL && import->keeps) {
            outcome->kept++;
        } else {
            *(found[i] == NULL ? &outcome->created : &outcome->changed) += 1;
            add_put(import, request, record, found[i]);
            if (import->dry) show_change(import, record, found[i]);
        }
    }
}

/* Whether to read the keys again after this error. */
static bool may_go_on(const struct client_error *error)
{
    return error->code == GRPC_UNAVAILABLE || error->code == GRPC_DEADLINE_EXCEEDED ||
           error->code == GRPC_RESOURCE_EXHAUSTED;
}

/* Reads the keys and sends one transaction. *done: the whole batch is stored. */
static struct client_error *try_batch(struct import *import, bool *done, struct outcome *outcome)
{
    arena_reset(import->call_arena);
    const Mvccpb__KeyValue **found = arena_alloc(import->call_arena, import->count * sizeof(*found));
    Etcdserverpb__TxnRequest request = ETCDSERVERPB__TXN_REQUEST__INIT;
    struct client_error *error = look(import, found);
    if (error != NULL) return error;
    *outcome = (struct outcome){.planned = true};
    plan(import, found, &request, outcome);
    *done = import->dry || request.n_success == 0;
    if (*done) return NULL;
    const struct client_call_options options = {.deadline =
                                                    client_deadline_after(import->shell->command_timeout)};
    Etcdserverpb__TxnResponse *response = NULL;
    error = blocking_call_into(import->shell->client, CLIENT_TXN, &request.base, &options, import->call_arena,
                               &response);
    *done = error == NULL && response->succeeded;
    return error;
}

static struct client_error *write_batch(struct import *import)
{
    struct client_error *error = NULL;
    struct outcome outcome = {0}, first = {0};
    for (size_t i = 0; i < import->count && import->leases && !import->dry && error == NULL; i++)
        if (import->records[i].lease != 0) error = ensure_lease(import, &import->records[i]);
    bool done = import->count == 0;
    for (int attempt = 1; !done && error == NULL; attempt++) {
        error = try_batch(import, &done, &outcome);
        /* Keys that were written although the response was lost are counted as written. */
        if (!first.planned) first = outcome;
        if (error == NULL || !may_go_on(error) || attempt == ATTEMPTS_MAX) continue;
        client_error_free(error);
        error = shell_sleep(import->shell, SECOND / 4 * attempt) ? NULL : client_error_canceled();
    }
    if (error != NULL) return error;
    import->created += first.created;
    import->changed += first.changed;
    import->same += first.same;
    import->kept += first.kept;
    import->count = 0;
    arena_reset(import->arena);
    return NULL;
}

/* ---- The file ---- */

static bool is_in_batch(const struct import *import, struct bytes key)
{
    for (size_t i = 0; i < import->count; i++)
        if (bytes_equal(import->records[i].key, key)) return true;
    return false;
}

/* Processes the file's records batch by batch. With `only_reads`, nothing is sent. This way a file with a
 * mistake in its middle is refused before anything is written. */
static struct error *read_all(struct import *import, struct record_reader *reader, bool only_reads,
                              struct client_error **failure)
{
    struct arena *arena = arena_new();
    struct error *error = NULL;
    size_t bytes = 0;
    uint64_t total = 0;
    for (bool any = true; any && error == NULL && *failure == NULL;) {
        struct record record;
        arena_reset(arena);
        error = record_read(reader, arena, &record, &any);
        if (error != NULL || !any) break;
        progress_set(&import->progress, ++total, only_reads ? 0 : import->expected);
        if (only_reads) continue;
        if (!import->leases) record.lease = 0;
        /* The key is sent in the compare and in the put. */
        size_t size = 2 * record.key.size + record.value.size + RECORD_OVERHEAD;
        if (import->count == import->batch_max || bytes + size > BATCH_BYTES ||
            is_in_batch(import, record.key)) {
            *failure = write_batch(import);
            bytes = 0;
        }
        if (*failure != NULL) break;
        bytes += size;
        record.key = arena_copy(import->arena, record.key);
        record.value = arena_copy(import->arena, record.value);
        import->records[import->count++] = record;
    }
    if (!only_reads && error == NULL && *failure == NULL) *failure = write_batch(import);
    if (only_reads) import->expected = total;
    arena_free(arena);
    return error;
}

static struct error *import_file(struct import *import, const struct invocation *line,
                                 struct client_error **failure)
{
    const char *path = shell_input_path(import->shell, word_string(&line->words, 0));
    struct stat status;
    bool twice = strcmp(path, "-") != 0 && stat(path, &status) == 0 && S_ISREG(status.st_mode);
    struct error *error = NULL;
    for (int pass = twice ? 0 : 1; pass < 2 && error == NULL; pass++) {
        struct record_reader *reader;
        TRY(record_reader_new(path, &reader));
        /* A dry run prints to the terminal itself. */
        if (!import->dry)
            progress_begin(&import->progress, import->shell, line, pass == 0 ? "checking" : "importing",
                           PROGRESS_KEYS);
        error = read_all(import, reader, pass == 0, failure);
        progress_end(&import->progress);
        record_reader_free(reader);
    }
    return error;
}

static void show_counts(const struct import *import)
{
    const char *would = import->dry ? "would be " : "";
    shell_print(import->shell, "%llu %screated, %llu %schanged, %llu the same",
                (unsigned long long)import->created, would, (unsigned long long)import->changed, would,
                (unsigned long long)import->same);
    if (import->keeps)
        shell_print(import->shell, ", %llu left as they are", (unsigned long long)import->kept);
    shell_print(import->shell, "\n");
}

static int report(struct import *import, struct error *error, struct client_error *failure)
{
    uint64_t all = import->created + import->changed + import->same + import->kept;
    if (all > 0 || (error == NULL && failure == NULL)) show_counts(import);
    int status = SHELL_OK;
    if (error != NULL) status = shell_fail(import->shell, SHELL_BAD_INPUT, "%s", error->text);
    if (failure != NULL) status = shell_fail_call(import->shell, SHELL_FAILED, failure);
    error_free(error);
    return status;
}

static int run_import(struct shell *shell, const struct invocation *line)
{
    uint64_t limit = flag_uint(&line->flags, "max-txn-ops");
    if (line->words.count != 1)
        return shell_fail(shell, SHELL_BAD_ARGUMENTS,
                          "import takes one file that export has written (-: standard input)");
    if (limit == 0 || limit > 100000)
        return shell_fail(shell, SHELL_BAD_ARGUMENTS, "--max-txn-ops must be 1 to 100000");
    int status = shell_open(shell, line);
    if (status != SHELL_OK) return status;
    struct import import = {
        .shell = shell,
        .dry = flag_bool(&line->flags, "dry-run"),
        .keeps = flag_bool(&line->flags, "keep-existing"),
        .leases = !flag_bool(&line->flags, "without-leases"),
        .batch_max = (size_t)limit,
        .arena = arena_new(),
        .call_arena = arena_new(),
        .records = mem_zalloc((size_t)limit, sizeof(struct record)),
    };
    struct client_error *failure = NULL;
    struct error *error = import_file(&import, line, &failure);
    status = report(&import, error, failure);
    struct import_lease *lease, *next;
    HASH_ITER (hh, import.granted, lease, next) {
        HASH_DEL(import.granted, lease);
        free(lease);
    }
    free(import.records);
    arena_free(import.arena);
    arena_free(import.call_arena);
    return status;
}

const struct command command_import = {
    .name = "import",
    .topic = TOPIC_KEYS,
    .usage = "[options] <file>",
    .summary = "Puts the keys that export has written",
    .description = "Reads JSON lines or YAML (of one or more documents), in UTF-8 or UTF-16.\n"
                   "Keys are put in transactions that fail when somebody has "
                   "changed one of them\n"
                   "meanwhile, and are looked at again then: nothing newer is lost, nothing is put twice. "
                   "Leases are granted\n"
                   "anew, with their old ids, where they no longer exist.",
    .flags = import_flags,
    .run = run_import,
    .takes = {WORD_FILE},
};
