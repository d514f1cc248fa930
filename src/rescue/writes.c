#include "rescue/writes.h"

#include "api/message.h"
#include "base/array.h"
#include "base/crc32c.h"
#include "base/list.h"

#include "raft_internal.pb-c.h"

#include <stdlib.h>

struct writes_put {
    uint64_t hash; /* the hash of key and value */
    struct write_span span;
    UT_hash_handle hh;
};

struct writes_key {
    /* the key was written after this revision, so a guard with this or an older revision must fail */
    int64_t written_after;
    UT_hash_handle hh;
};

struct writes_lease {
    int64_t id;
    uint64_t revoked_at;
    UT_hash_handle hh;
};

static struct writes_lease *find_lease(const struct writes *writes, int64_t id)
{
    struct writes_lease *lease;
    HASH_FIND(hh, writes->leases, &id, sizeof(id), lease);
    return lease;
}

uint64_t writes_find_revocation(const struct writes *writes, int64_t lease)
{
    const struct writes_lease *found = find_lease(writes, lease);
    return found == NULL ? 0 : found->revoked_at;
}

static void add_lease_write(struct writes *writes, struct write write)
{
    struct writes_lease *lease = find_lease(writes, write.lease);
    if (lease == NULL) {
        lease = arena_zalloc(writes->arena, sizeof(*lease));
        lease->id = write.lease;
        HASH_ADD(hh, writes->leases, id, sizeof(lease->id), lease);
    }
    lease->revoked_at = write.kind == WRITE_REVOKE ? write.index : 0;
    ARRAY_ADD(writes->items, writes->count, write);
}

static struct writes_key *key_of(struct writes *writes, struct bytes name)
{
    struct writes_key *key;
    HASH_FIND(hh, writes->keys, name.data, name.size, key);
    if (key != NULL) return key;
    key = arena_zalloc(writes->arena, sizeof(*key));
    HASH_ADD_KEYPTR(hh, writes->keys, name.data, name.size, key);
    return key;
}

static uint64_t hash_of(struct bytes key, struct bytes value)
{
    return (uint64_t)crc32c(0, key.data, key.size) << 32 | crc32c(0, value.data, value.size);
}

static struct writes_put *find_put(const struct writes *writes, uint64_t hash)
{
    struct writes_put *put;
    HASH_FIND(hh, writes->puts, &hash, sizeof(hash), put);
    return put;
}

struct write_span writes_find_put(const struct writes *writes, struct bytes key, struct bytes value)
{
    const struct writes_put *put = find_put(writes, hash_of(key, value));
    return put == NULL ? (struct write_span){0} : put->span;
}

static void add_put(struct writes *writes, struct write write, const Etcdserverpb__PutRequest *request)
{
    write.kind = WRITE_PUT;
    write.key = message_bytes(request->key);
    write.value = message_bytes(request->value);
    write.lease = request->lease;
    if (request->ignore_value || request->ignore_lease) write.condition = WRITE_IN_PART;
    ARRAY_ADD(writes->items, writes->count, write);
    if (request->ignore_value) return;
    uint64_t hash = hash_of(write.key, write.value);
    struct writes_put *put = find_put(writes, hash);
    if (put == NULL) {
        put = arena_alloc(writes->arena, sizeof(*put));
        *put = (struct writes_put){.hash = hash, .span.first = write.index};
        HASH_ADD(hh, writes->puts, hash, sizeof(hash), put);
    }
    put->span.last = write.index;
}

static void add_delete(struct writes *writes, struct write write,
                       const Etcdserverpb__DeleteRangeRequest *request)
{
    write.kind = WRITE_DELETE;
    write.key = message_bytes(request->key);
    write.range_end = message_bytes(request->range_end);
    ARRAY_ADD(writes->items, writes->count, write);
}

static void add_txn(struct writes *writes, struct write write, const Etcdserverpb__TxnRequest *request);

static void add_branch(struct writes *writes, struct write write, Etcdserverpb__RequestOp *const *operations,
                       size_t count)
{
    for (size_t i = 0; i < count; i++) {
        const Etcdserverpb__RequestOp *operation = operations[i];
        if (operation->request_case == ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT)
            add_put(writes, write, operation->request_put);
        if (operation->request_case == ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_DELETE_RANGE)
            add_delete(writes, write, operation->request_delete_range);
        if (operation->request_case == ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_TXN)
            add_txn(writes, write, operation->request_txn);
    }
}

static bool is_guard(const Etcdserverpb__Compare *compare)
{
    return compare->target == ETCDSERVERPB__COMPARE__COMPARE_TARGET__MOD &&
           compare->target_union_case == ETCDSERVERPB__COMPARE__TARGET_UNION_MOD_REVISION &&
           compare->result == ETCDSERVERPB__COMPARE__COMPARE_RESULT__EQUAL && compare->mod_revision > 0 &&
           compare->key.len > 0 && compare->range_end.len == 0;
}

static void add_txn(struct writes *writes, struct write write, const Etcdserverpb__TxnRequest *request)
{
    bool has_failed = false;
    if (write.condition == WRITE_ALWAYS && request->n_compare == 1 && is_guard(request->compare[0])) {
        write.guard = request->compare[0]->mod_revision;
        write.guard_key = message_bytes(request->compare[0]->key);
        has_failed = write.guard <= key_of(writes, write.guard_key)->written_after;
        if (write.guard > writes->revision) writes->revision = write.guard;
    }
    if (request->n_compare > 0 && write.condition == WRITE_ALWAYS) write.condition = WRITE_ON_SUCCESS;
    size_t first = writes->count;
    add_branch(writes, write, request->success, request->n_success);
    for (size_t i = first; has_failed && i < writes->count; i++) writes->items[i].condition = WRITE_UNLIKELY;
    write.condition = WRITE_UNLIKELY;
    if (request->n_compare > 0) add_branch(writes, write, request->failure, request->n_failure);
}

/* Finishes decoding the entry whose writes begin at `first`, and records which guards it makes out of date.
 * If one put uses a revoked lease, all the entry's writes become WRITE_UNLIKELY. */
static void finish_entry(struct writes *writes, size_t first)
{
    bool is_refused = false, makes_revision = false;
    for (const struct write *write = writes->items + first; write < writes->items + writes->count; write++)
        is_refused |= write->kind == WRITE_PUT && write->condition != WRITE_UNLIKELY && write->lease != 0 &&
                      writes_find_revocation(writes, write->lease) != 0;
    for (struct write *write = writes->items + first; write < writes->items + writes->count; write++) {
        if (is_refused) write->condition = WRITE_UNLIKELY;
        if (write->kind != WRITE_PUT || write->key.size == 0 || write->lease != 0) continue;
        struct writes_key *key = key_of(writes, write->key);
        if (write->condition == WRITE_ALWAYS) key->written_after = writes->revision;
        if (write->condition == WRITE_ON_SUCCESS && bytes_equal(write->key, write->guard_key) &&
            write->guard > key->written_after)
            key->written_after = write->guard;
        makes_revision |= write->condition == WRITE_ALWAYS;
    }
    writes->revision += makes_revision && writes->revision < INT64_MAX;
}

static void add_entry(struct writes *writes, const struct salvaged_entry *entry)
{
    const Etcdserverpb__InternalRaftRequest *request =
        (const void *)message_unpack(&etcdserverpb__internal_raft_request__descriptor, entry->data,
                                     writes->arena, NULL);
    struct write write = {.index = entry->index};
    if (request == NULL) return;
    size_t first = writes->count;
    if (request->put != NULL) add_put(writes, write, request->put);
    if (request->delete_range != NULL) add_delete(writes, write, request->delete_range);
    if (request->txn != NULL) add_txn(writes, write, request->txn);
    if (writes->count > first) finish_entry(writes, first);
    if (request->lease_grant == NULL && request->lease_revoke == NULL) return;
    write.kind = request->lease_grant != NULL ? WRITE_GRANT : WRITE_REVOKE;
    write.lease = request->lease_grant != NULL ? request->lease_grant->id : request->lease_revoke->id;
    add_lease_write(writes, write);
}

void writes_init(struct writes *writes, const struct salvaged_entries *entries, int64_t origin)
{
    *writes = (struct writes){.arena = arena_new(), .revision = origin};
    for (size_t i = 0; i < entries->count; i++)
        if (entries->items[i].type == RAFT_ENTRY_NORMAL) add_entry(writes, &entries->items[i]);
}

void writes_deinit(struct writes *writes)
{
    HASH_CLEAR(hh, writes->puts);
    HASH_CLEAR(hh, writes->keys);
    HASH_CLEAR(hh, writes->leases);
    free(writes->items);
    arena_free(writes->arena);
    *writes = (struct writes){0};
}
