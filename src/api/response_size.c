#include "api/response_size.h"

#include "api/keys.h"
#include "api/message.h"
#include "api/txn.h"
#include "base/arena.h"
#include "base/wire.h"

/* ---- classifying responses ---- */

static bool are_ranges(Etcdserverpb__RequestOp *const *operations, size_t count)
{
    for (size_t i = 0; i < count; i++)
        if (operations[i]->request_case != ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_RANGE) return false;
    return true;
}

bool response_depends_on_request(enum api_method_id method)
{
    return method == API_METHOD_PUT || method == API_METHOD_DELETE_RANGE || method == API_METHOD_TXN ||
           method == API_METHOD_LEASE_TIME_TO_LIVE;
}

enum response_kind response_kind_of(enum api_method_id method, const void *request)
{
    const Etcdserverpb__TxnRequest *txn = request;
    switch (method) {
    case API_METHOD_RANGE:
        return RESPONSE_OF_READ;
    case API_METHOD_PUT:
    case API_METHOD_DELETE_RANGE:
        return RESPONSE_OF_WRITE;
    case API_METHOD_TXN:
        return are_ranges(txn->success, txn->n_success) && are_ranges(txn->failure, txn->n_failure)
                   ? RESPONSE_OF_READ
                   : RESPONSE_OF_WRITE;
    case API_METHOD_LEASE_TIME_TO_LIVE:
        return ((const Etcdserverpb__LeaseTimeToLiveRequest *)request)->keys ? RESPONSE_OF_LIST
                                                                             : RESPONSE_SMALL;
    default:
        return api_method(method)->list_field != 0 ? RESPONSE_OF_LIST : RESPONSE_SMALL;
    }
}

uint64_t response_list_length(enum api_method_id method, struct bytes response)
{
    struct wire_reader reader = wire_reader_of(response);
    struct wire_field field;
    uint32_t list_field = api_method(method)->list_field;
    uint64_t length = 0;
    while (wire_next(&reader, &field)) length += field.number == list_field;
    return length;
}

/* ---- what a write reads for its response ---- */

struct reads {
    uint64_t count, most_keys;
    struct txn_builder *trial; /* collects the reads in `branch`; NULL: compute only the bounds */
    enum txn_branch branch;

    /* Tracks the transaction's puts so far, because its later ranges may return their values. */
    struct bytes first_put, last_put; /* the lowest and the highest key that was put */
    uint64_t put_bytes, largest_put, read_back;
};

static void note_put(struct reads *reads, const Etcdserverpb__PutRequest *put)
{
    struct bytes key = message_bytes(put->key);
    uint64_t size = put->key.len + put->value.len;
    if (reads->put_bytes == 0 || bytes_compare(key, reads->first_put) < 0) reads->first_put = key;
    if (bytes_compare(key, reads->last_put) > 0) reads->last_put = key;
    if (size > reads->largest_put) reads->largest_put = size;
    reads->put_bytes += size;
}

static void note_read_back(struct reads *reads, const Etcdserverpb__RangeRequest *range)
{
    struct bytes key = message_bytes(range->key);
    struct bytes end = message_bytes(range->range_end);
    if (range->count_only || bytes_compare(key, reads->last_put) > 0) return;
    if (end.size == 0)
        reads->read_back += bytes_compare(key, reads->first_put) >= 0 ? reads->largest_put : 0;
    else if (bytes_compare(end, reads->first_put) > 0 || key_is_open_end(end))
        reads->read_back += reads->put_bytes;
}

static void add_range(struct reads *reads, const Etcdserverpb__RangeRequest *range)
{
    if (range->count_only) return;
    reads->count++;
    if (range->range_end.len == 0)
        reads->most_keys++;
    else
        reads->most_keys +=
            range->limit > 0 && range->limit < UINT32_MAX ? (uint64_t)range->limit : UINT32_MAX;
    if (reads->trial == NULL) return;

    Etcdserverpb__RangeRequest *copy = txn_get(reads->trial, reads->branch, BYTES_EMPTY);
    *copy = *range;
    copy->serializable = false;
}

static void add_prev_kv_read(struct reads *reads, ProtobufCBinaryData key, ProtobufCBinaryData range_end)
{
    Etcdserverpb__RangeRequest range = ETCDSERVERPB__RANGE_REQUEST__INIT;
    range.key = key;
    range.range_end = range_end;
    add_range(reads, &range);
}

static void add_put(struct reads *reads, const Etcdserverpb__PutRequest *put)
{
    if (put->prev_kv) add_prev_kv_read(reads, put->key, (ProtobufCBinaryData){0});
    note_put(reads, put);
}

static void add_delete(struct reads *reads, const Etcdserverpb__DeleteRangeRequest *deletion)
{
    if (deletion->prev_kv) add_prev_kv_read(reads, deletion->key, deletion->range_end);
}

/* Adds the reads of one branch of a transaction. The decoder's nesting limit bounds the recursion. */
static void add_branch(struct reads *reads, Etcdserverpb__RequestOp *const *operations, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        const Etcdserverpb__RequestOp *operation = operations[i];
        switch (operation->request_case) {
        case ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_RANGE:
            add_range(reads, operation->request_range);
            note_read_back(reads, operation->request_range);
            break;
        case ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT:
            add_put(reads, operation->request_put);
            break;
        case ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_DELETE_RANGE:
            add_delete(reads, operation->request_delete_range);
            break;
        case ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_TXN:
            add_branch(reads, operation->request_txn->success, operation->request_txn->n_success);
            add_branch(reads, operation->request_txn->failure, operation->request_txn->n_failure);
            break;
        default:
            break;
        }
    }
}

/* Collects the reads that a write needs for its response. Those of a plain put or deletion go to
 * `success`. */
static void add_write(struct reads *success, struct reads *failure, enum api_method_id method,
                      const void *request)
{
    const Etcdserverpb__TxnRequest *txn = request;
    if (method == API_METHOD_PUT) {
        add_put(success, request);
    } else if (method == API_METHOD_DELETE_RANGE) {
        add_delete(success, request);
    } else {
        add_branch(success, txn->success, txn->n_success);
        add_branch(failure, txn->failure, txn->n_failure);
    }
}

uint64_t response_max_keys(enum api_method_id method, const void *request)
{
    struct reads success = {0}, failure = {0};
    add_write(&success, &failure, method, request);
    return success.most_keys > failure.most_keys ? success.most_keys : failure.most_keys;
}

uint64_t response_read_count(enum api_method_id method, const void *request)
{
    struct reads success = {0}, failure = {0};
    add_write(&success, &failure, method, request);
    return success.count > failure.count ? success.count : failure.count;
}

uint64_t response_read_back_bytes(enum api_method_id method, const void *request)
{
    struct reads success = {0}, failure = {0};
    add_write(&success, &failure, method, request);
    return success.read_back > failure.read_back ? success.read_back : failure.read_back;
}

size_t response_bytes_to_reserve(enum api_method_id method, const void *request)
{
    enum { BYTES_PER_KEY = 1 << 20, KEYS_MAX = 16 };
    uint64_t keys = response_max_keys(method, request);
    return (size_t)(keys < KEYS_MAX ? keys : KEYS_MAX) * BYTES_PER_KEY;
}

const Etcdserverpb__TxnRequest *response_trial_txn(enum api_method_id method, const void *request,
                                                   struct arena *arena)
{
    struct txn_builder *trial = arena_alloc(arena, sizeof(*trial));
    *trial = txn_builder_in(arena);
    if (method == API_METHOD_TXN) {
        const Etcdserverpb__TxnRequest *txn = request;
        trial->request.compare = txn->compare;
        trial->request.n_compare = txn->n_compare;
    }

    struct reads success = {.trial = trial, .branch = TXN_THEN},
                 failure = {.trial = trial, .branch = TXN_ELSE};
    add_write(&success, &failure, method, request);
    return &trial->request;
}
