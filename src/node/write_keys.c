#include "node/write_keys.h"

#include "api/keys.h"
#include "api/message.h"
#include "base/array.h"
#include "mvcc/kv.h"
#include "mvcc/kv_check.h"

#include <stdlib.h>

/* ---- collecting ---- */

static void add(struct write_keys *keys, struct write_range range)
{
    ARRAY_RESERVE(keys->ranges, keys->capacity, keys->count + 1);
    keys->ranges[keys->count++] = range;
}

static void add_range(struct write_keys *keys, ProtobufCBinaryData key, ProtobufCBinaryData range_end)
{
    add(keys, (struct write_range){.key = message_bytes(key), .range_end = message_bytes(range_end)});
}

static void add_put(struct write_keys *keys, const Etcdserverpb__PutRequest *put)
{
    add(keys, (struct write_range){.key = message_bytes(put->key), .lease = put->lease});
}

static void add_delete(struct write_keys *keys, const Etcdserverpb__DeleteRangeRequest *deletion)
{
    add_range(keys, deletion->key, deletion->range_end);
}

/* The decoder's nesting limit bounds the recursion. */
static void add_txn(struct write_keys *keys, const Etcdserverpb__TxnRequest *txn)
{
    for (size_t i = 0; i < txn->n_compare; i++)
        add_range(keys, txn->compare[i]->key, txn->compare[i]->range_end);

    for (size_t i = 0; i < txn->n_success + txn->n_failure; i++) {
        const Etcdserverpb__RequestOp *operation =
            i < txn->n_success ? txn->success[i] : txn->failure[i - txn->n_success];
        switch (operation->request_case) {
        case ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_RANGE:
            add_range(keys, operation->request_range->key, operation->request_range->range_end);
            break;
        case ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT:
            add_put(keys, operation->request_put);
            break;
        case ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_DELETE_RANGE:
            add_delete(keys, operation->request_delete_range);
            break;
        case ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_TXN:
            add_txn(keys, operation->request_txn);
            break;
        default:
            break;
        }
    }
}

bool write_keys_are_known(const struct node_request *request)
{
    switch (request->operation) {
    case NODE_PUT:
    case NODE_DELETE_RANGE:
    case NODE_LEASE_GRANT:
    case NODE_LEASE_REVOKE:
        return true;
    case NODE_TXN:
        return !kv_txn_is_read_only(request->message);
    default:
        return false;
    }
}

struct write_keys write_keys_of(const struct node_request *request)
{
    struct write_keys keys = {0};
    switch (request->operation) {
    case NODE_PUT:
        add_put(&keys, request->message);
        break;
    case NODE_DELETE_RANGE:
        add_delete(&keys, request->message);
        break;
    case NODE_TXN:
        add_txn(&keys, request->message);
        break;
    case NODE_LEASE_GRANT:
        keys.lease = ((const Etcdserverpb__LeaseGrantRequest *)request->message)->id;
        break;
    case NODE_LEASE_REVOKE:
        keys.lease = ((const Etcdserverpb__LeaseRevokeRequest *)request->message)->id;
        break;
    default:
        break;
    }
    return keys;
}

void write_keys_deinit(struct write_keys *keys)
{
    free(keys->ranges);
    if (keys->copies != NULL) arena_free(keys->copies);
}

static void add_copy(struct write_keys *keys, struct bytes key)
{
    if (keys->copies == NULL) keys->copies = arena_new();
    uint8_t *copy = arena_alloc(keys->copies, key.size);
    bytes_copy(copy, key);
    add(keys, (struct write_range){.key = bytes_of(copy, key.size)});
}

void write_keys_add_attached(struct write_keys *keys, const struct lessor *lessor)
{
    struct lessor_keys attached = {0};
    lessor_list_keys(lessor, keys->lease, &attached);
    for (size_t i = 0; i < attached.count; i++) add_copy(keys, attached.items[i]);
    lessor_keys_deinit(&attached);
}

void write_keys_add_attaching(struct write_keys *keys, const struct node_request *other)
{
    if (keys->lease == 0) return;
    struct write_keys others = write_keys_of(other);
    for (size_t i = 0; i < others.count; i++)
        if (others.ranges[i].lease == keys->lease) add_copy(keys, others.ranges[i].key);
    write_keys_deinit(&others);
}

/* ---- comparing ---- */

static int by_key(const void *one, const void *other)
{
    return bytes_compare(((const struct write_range *)one)->key, ((const struct write_range *)other)->key);
}

void write_keys_sort(struct write_keys *keys)
{
    if (keys->count > 1) qsort(keys->ranges, keys->count, sizeof(*keys->ranges), by_key);
}

static bool names_lease(const struct write_keys *keys, int64_t lease)
{
    if (lease == 0) return false;
    for (size_t i = 0; i < keys->count; i++)
        if (keys->ranges[i].lease == lease) return true;
    return keys->lease == lease;
}

/* Whether `range` overlaps one that does not begin before it. */
static bool reaches(const struct write_range *range, const struct write_range *later)
{
    return key_in_range(later->key, range->key, range->range_end);
}

static bool share_a_key(const struct write_keys *one, const struct write_keys *other)
{
    size_t i = 0, k = 0;
    while (i < one->count && k < other->count) {
        const struct write_range *a = &one->ranges[i], *b = &other->ranges[k];
        if (by_key(a, b) <= 0) {
            if (reaches(a, b)) return true;
            i++;
        } else {
            if (reaches(b, a)) return true;
            k++;
        }
    }
    return false;
}

bool write_keys_overlap(const struct write_keys *one, const struct write_keys *other)
{
    return names_lease(one, other->lease) || names_lease(other, one->lease) || share_a_key(one, other);
}
