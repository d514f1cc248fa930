#include "shell/transfer/dry_run.h"

#include "api/keys.h"
#include "api/message.h"
#include "base/list.h"
#include "mvcc/kv_check.h"
#include "shell/transfer/key_reader.h"

#include <stdlib.h>

/* Simulated revisions and lease ids start at this number, far above any real revision. */
#define SIMULATED_REVISION_BASE ((int64_t)1 << 62)

struct touched_key {
    struct bytes key;
    const struct record *stored, *now; /* the key's state in the cluster and in the dry run; NULL if absent */
    UT_hash_handle hh;
};

struct touched_lease {
    int64_t id;
    bool exists;
    UT_hash_handle hh;
};

struct dry_run {
    struct shell *shell;
    shell_call_fn *outer_call;
    struct arena *arena;
    struct touched_key *keys;
    struct touched_lease *leases;
    int64_t revision;
    bool is_single_command; /* the dry run covers one command, not a script */
};

/* ---- The simulated state of keys and leases ---- */

static struct touched_key *find(const struct dry_run *dry_run, struct bytes key)
{
    struct touched_key *touched;
    HASH_FIND(hh, dry_run->keys, key.data, key.size, touched);
    return touched;
}

const struct record *dry_run_state(const struct dry_run *dry_run, struct bytes key,
                                   const struct record *stored)
{
    const struct touched_key *touched = find(dry_run, key);
    return touched != NULL ? touched->now : stored;
}

void dry_run_adjust(const struct dry_run *dry_run, struct bytes key, struct bytes range_end,
                    struct arena *arena, struct records *records)
{
    struct records adjusted = {0};
    for (size_t i = 0; i < records->count; i++)
        if (find(dry_run, records->items[i].key) == NULL) records_add(&adjusted, arena, &records->items[i]);
    const struct touched_key *touched = range_end.size == 0 ? find(dry_run, key) : dry_run->keys;
    for (; touched != NULL; touched = range_end.size == 0 ? NULL : touched->hh.next)
        if (touched->now != NULL && key_in_range(touched->key, key, range_end))
            records_add(&adjusted, arena, touched->now);
    records_sort(&adjusted);
    *records = adjusted;
}

/* Simulates a put, or a deletion if `after` is NULL. `before` is the state that the command has read. */
static void simulate_change(struct dry_run *dry_run, struct bytes key, const struct record *before,
                            const struct record *after)
{
    struct touched_key *touched = find(dry_run, key);
    if (touched == NULL) {
        touched = arena_zalloc(dry_run->arena, sizeof(*touched));
        touched->key = arena_copy(dry_run->arena, key);
        touched->stored = record_copy(before, dry_run->arena);
        HASH_ADD_KEYPTR(hh, dry_run->keys, touched->key.data, touched->key.size, touched);
    }
    struct record *now = record_copy(after, dry_run->arena);
    if (now != NULL) {
        now->key = touched->key;
        now->version = before != NULL ? before->version + 1 : 1;
        now->create_revision = before != NULL ? before->create_revision : dry_run->revision;
        now->mod_revision = dry_run->revision;
    }
    touched->now = now;
}

static void set_lease(struct dry_run *dry_run, int64_t id, bool exists)
{
    struct touched_lease *lease;
    HASH_FIND(hh, dry_run->leases, &id, sizeof(id), lease);
    if (lease == NULL) {
        lease = arena_zalloc(dry_run->arena, sizeof(*lease));
        lease->id = id;
        HASH_ADD(hh, dry_run->leases, id, sizeof(lease->id), lease);
    }
    lease->exists = exists;
}

void dry_run_apply(struct dry_run *dry_run, struct plan *plan)
{
    dry_run->revision++;
    for (size_t i = 0; i < plan->count; i++) {
        struct plan_change *planned = &plan->changes[i];
        if (planned->state != PLAN_PENDING) continue;
        planned->state = PLAN_APPLIED;
        if (planned->before == planned->after) continue;
        const struct record *after = planned->after;
        if (plan->grants_leases && after != NULL && after->lease != 0) set_lease(dry_run, after->lease, true);
        simulate_change(dry_run, planned->key, planned->before, after);
    }
    plan->transactions = 1;
}

/* ---- Simulated requests. The responses have only the fields that commands need ---- */

static struct error *refusal(enum api_error error)
{
    return error_new(ERROR_OTHER, "%s", api_error_text(error));
}

static struct error *read_range(struct dry_run *dry_run, ProtobufCBinaryData key,
                                ProtobufCBinaryData range_end, struct records *records)
{
    if (key.len == 0) return refusal(API_ERROR_EMPTY_KEY);
    return plan_read(dry_run->shell, message_bytes(key), message_bytes(range_end), records);
}

/* Fails if the lease does not exist in the dry run. Appends the lease's keys in the real cluster to `keys`,
 * which may be NULL. */
static struct error *read_lease(struct dry_run *dry_run, int64_t id, struct words *keys)
{
    const struct touched_lease *lease;
    HASH_FIND(hh, dry_run->leases, &id, sizeof(id), lease);
    bool exists = false;
    if (lease == NULL || keys != NULL)
        TRY(keys_of_lease(plan_client(dry_run->shell), id, dry_run->shell->arena, keys, &exists));
    return (lease != NULL ? lease->exists : exists) ? NULL : refusal(API_ERROR_LEASE_NOT_FOUND);
}

static int compare_in_requested_order(const void *a, const void *b, void *context)
{
    const Etcdserverpb__RangeRequest *request = context;
    const struct record *first = a, *second = b;
    const int64_t differences[] = {
        [ETCDSERVERPB__RANGE_REQUEST__SORT_TARGET__KEY] = bytes_compare(first->key, second->key),
        [ETCDSERVERPB__RANGE_REQUEST__SORT_TARGET__VERSION] = first->version - second->version,
        [ETCDSERVERPB__RANGE_REQUEST__SORT_TARGET__CREATE] = first->create_revision - second->create_revision,
        [ETCDSERVERPB__RANGE_REQUEST__SORT_TARGET__MOD] = first->mod_revision - second->mod_revision,
        [ETCDSERVERPB__RANGE_REQUEST__SORT_TARGET__VALUE] = bytes_compare(first->value, second->value),
    };
    int64_t difference = differences[request->sort_target];
    if (difference == 0) return bytes_compare(first->key, second->key);
    return (difference > 0) != (request->sort_order == ETCDSERVERPB__RANGE_REQUEST__SORT_ORDER__DESCEND) ? 1
                                                                                                         : -1;
}

/* Whether the revision is within the bounds; 0 means unbounded. */
static bool is_between(int64_t revision, int64_t least, int64_t most)
{
    return revision >= least && (most == 0 || revision <= most);
}

static struct error *get(struct dry_run *dry_run, const Etcdserverpb__RangeRequest *request,
                         Etcdserverpb__RangeResponse *response)
{
    struct arena *arena = dry_run->shell->arena;
    struct records found = {0};
    TRY(read_range(dry_run, request->key, request->range_end, &found));
    response->count = (int64_t)found.count;
    response->kvs = arena_alloc(arena, (found.count + 1) * sizeof(*response->kvs));

    /* Like etcd, sort only the first limit + 1 keys if the request has neither a sort order nor a filter. */
    bool is_filtered = request->min_mod_revision != 0 || request->max_mod_revision != 0 ||
                       request->min_create_revision != 0 || request->max_create_revision != 0;
    if (request->sort_order == ETCDSERVERPB__RANGE_REQUEST__SORT_ORDER__NONE && !is_filtered &&
        request->limit > 0 && request->limit < response->count)
        found.count = (size_t)request->limit + 1;
    if (found.count > 0)
        qsort_r(found.items, found.count, sizeof(*found.items), compare_in_requested_order,
                (void *)(uintptr_t)request);

    for (size_t i = 0; i < found.count && !request->count_only; i++) {
        if (!is_between(found.items[i].mod_revision, request->min_mod_revision, request->max_mod_revision) ||
            !is_between(found.items[i].create_revision, request->min_create_revision,
                        request->max_create_revision))
            continue;
        if (request->limit > 0 && (int64_t)response->n_kvs == request->limit) break;
        Mvccpb__KeyValue *kv = (Mvccpb__KeyValue *)message_new(&mvccpb__key_value__descriptor, arena);
        kv->key = message_binary(found.items[i].key);
        kv->lease = found.items[i].lease;
        if (!request->keys_only) kv->value = message_binary(found.items[i].value);
        response->kvs[response->n_kvs++] = kv;
    }
    return NULL;
}

static struct error *put(struct dry_run *dry_run, const Etcdserverpb__PutRequest *request)
{
    struct records found = {0};
    TRY(read_range(dry_run, request->key, (ProtobufCBinaryData){0}, &found));
    const struct record *before = found.count > 0 ? &found.items[0] : NULL;
    if (before == NULL && (request->ignore_value || request->ignore_lease))
        return refusal(API_ERROR_KEY_NOT_FOUND);
    if (request->lease != 0) TRY(read_lease(dry_run, request->lease, NULL));
    struct record after = {.value = message_bytes(request->value), .lease = request->lease};
    if (before != NULL && request->ignore_value) after.value = before->value;
    if (before != NULL && request->ignore_lease) after.lease = before->lease;
    simulate_change(dry_run, message_bytes(request->key), before, &after);
    return NULL;
}

static struct error *delete_range(struct dry_run *dry_run, const Etcdserverpb__DeleteRangeRequest *request,
                                  int64_t *deleted)
{
    struct records found = {0};
    TRY(read_range(dry_run, request->key, request->range_end, &found));
    for (size_t i = 0; i < found.count; i++)
        simulate_change(dry_run, found.items[i].key, &found.items[i], NULL);
    *deleted = (int64_t)found.count;
    return NULL;
}

static struct error *transact(struct dry_run *dry_run, const Etcdserverpb__TxnRequest *request,
                              Etcdserverpb__TxnResponse *response)
{
    enum api_error mistake = kv_check_txn(request, UINT64_MAX);
    if (mistake != API_OK) return refusal(mistake);
    response->succeeded = true;
    for (size_t i = 0; i < request->n_compare && response->succeeded; i++) {
        struct records found = {0};
        TRY(read_range(dry_run, request->compare[i]->key, request->compare[i]->range_end, &found));
        response->succeeded = record_satisfies(found.count > 0 ? &found.items[0] : NULL, request->compare[i]);
        for (size_t j = 1; j < found.count; j++)
            response->succeeded &= record_satisfies(&found.items[j], request->compare[i]);
    }
    Etcdserverpb__RequestOp *const *operations = response->succeeded ? request->success : request->failure;
    for (size_t i = 0; i < (response->succeeded ? request->n_success : request->n_failure); i++) {
        int64_t deleted = 0;
        if (operations[i]->request_case == ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT)
            TRY(put(dry_run, operations[i]->request_put));
        if (operations[i]->request_case == ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_DELETE_RANGE)
            TRY(delete_range(dry_run, operations[i]->request_delete_range, &deleted));
    }
    return NULL;
}

static struct error *revoke_lease(struct dry_run *dry_run, int64_t id)
{
    struct words keys = {0};
    TRY(read_lease(dry_run, id, &keys));
    for (const struct touched_key *touched = dry_run->keys; touched != NULL; touched = touched->hh.next)
        if (touched->now != NULL && touched->now->lease == id)
            words_add(&keys, dry_run->shell->arena, touched->key);
    struct plan plan = plan_of(dry_run->shell);
    for (size_t i = 0; i < keys.count; i++) plan_add(&plan, keys.items[i], NULL, NULL);
    TRY(plan_look_up(&plan));
    for (size_t i = 0; i < plan.count; i++)
        if (plan.changes[i].before != NULL && plan.changes[i].before->lease == id)
            simulate_change(dry_run, plan.changes[i].key, plan.changes[i].before, NULL);
    set_lease(dry_run, id, false);
    return NULL;
}

static struct error *simulate_request(struct dry_run *dry_run, enum client_rpc rpc, const void *request,
                                      void *response)
{
    dry_run->revision++;
    if (rpc == CLIENT_RANGE) return get(dry_run, request, response);
    if (rpc == CLIENT_PUT) return put(dry_run, request);
    if (rpc == CLIENT_TXN) return transact(dry_run, request, response);
    if (rpc == CLIENT_DELETE_RANGE)
        return delete_range(dry_run, request, &((Etcdserverpb__DeleteRangeResponse *)response)->deleted);
    if (rpc == CLIENT_LEASE_REVOKE)
        return revoke_lease(dry_run, ((const Etcdserverpb__LeaseRevokeRequest *)request)->id);
    if (rpc != CLIENT_LEASE_GRANT) return error_new(ERROR_OTHER, "a dry run cannot make this call");
    ((Etcdserverpb__LeaseGrantResponse *)response)->id = dry_run->revision;
    set_lease(dry_run, dry_run->revision, true);
    return NULL;
}

static struct client_error *call(struct shell *shell, enum client_rpc rpc, const ProtobufCMessage *request,
                                 enum shell_call_timeout patience, const char *endpoint,
                                 ProtobufCMessage **response)
{
    bool reads_history = rpc == CLIENT_RANGE && ((const Etcdserverpb__RangeRequest *)request)->revision > 0;
    if (reads_history) return shell_send(shell, rpc, request, patience, endpoint, response);
    *response = message_new(client_method(rpc)->response, shell->arena);
    struct error *error = simulate_request(shell->dry_run, rpc, request, *response);
    struct client_error *failure = error != NULL ? client_error_from_text(error->text) : NULL;
    error_free(error);
    return failure;
}

/* ---- Beginning and end ---- */

void dry_run_begin(struct shell *shell)
{
    struct arena *arena = arena_new();
    shell->dry_run = arena_alloc(arena, sizeof(*shell->dry_run));
    *shell->dry_run = (struct dry_run){.shell = shell,
                                       .outer_call = shell->call,
                                       .arena = arena,
                                       .revision = SIMULATED_REVISION_BASE};
    shell->call = call;
}

void dry_run_end(struct shell *shell)
{
    struct dry_run *dry_run = shell->dry_run;
    struct plan plan = plan_of(shell);
    for (const struct touched_key *touched = dry_run->keys; touched != NULL; touched = touched->hh.next)
        if (!plan_is_same(touched->stored, touched->now))
            plan_add(&plan, touched->key, touched->stored, touched->now);
    if (plan.count > 0) qsort(plan.changes, plan.count, sizeof(*plan.changes), compare_keys);
    plan_show(&plan, SIZE_MAX);
    shell_print(shell, "%s\n", plan_summary(&plan, PLAN_PENDING));
    shell->call = dry_run->outer_call;
    shell->dry_run = NULL;
    HASH_CLEAR(hh, dry_run->keys);
    HASH_CLEAR(hh, dry_run->leases);
    arena_free(dry_run->arena);
}

bool dry_run_has_changes(const struct dry_run *dry_run)
{
    return dry_run->keys != NULL || dry_run->leases != NULL;
}

bool dry_run_is_wanted(const struct shell *shell, const struct invocation *line)
{
    return flag_bool(&line->flags, "dry-run") &&
           (shell->dry_run == NULL || !shell->dry_run->is_single_command);
}

static void ignore(void *context, struct bytes bytes)
{
    (void)context;
    (void)bytes;
}

int dry_run_command(struct shell *shell, const struct invocation *line)
{
    if (shell->dry_run != NULL) return SHELL_OK;
    /* Connect before the output is muted, since that may prompt for a password. */
    int status = shell_open(shell, line);
    if (status != SHELL_OK) return status;
    struct shell_streams streams = shell->streams;
    shell->streams.out.write = ignore;
    shell->streams.write_checked = NULL;
    shell->streams.confirm = NULL;
    dry_run_begin(shell);
    shell->dry_run->is_single_command = true;
    status = line->command->run(shell, line);
    if (status == SHELL_OK) shell->streams = streams;
    dry_run_end(shell);
    shell->streams = streams;
    return status;
}
