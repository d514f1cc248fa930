/* kv_state: definitions shared by the kv files. Private to src/mvcc. */
#ifndef MVCC_KV_STATE_H
#define MVCC_KV_STATE_H

#include "base/wire.h"
#include "mvcc/kv.h"

/* Field numbers in responses. */
enum {
    RESPONSE_HEADER = 1,
    HEADER_CLUSTER_ID = 1,
    HEADER_MEMBER_ID = 2,
    HEADER_REVISION = 3,
    HEADER_RAFT_TERM = 4,
    RANGE_KVS = 2,
    RANGE_MORE = 3,
    RANGE_COUNT = 4,
    PUT_PREV_KV = 2,
    DELETE_DELETED = 2,
    DELETE_PREV_KVS = 3,
    TXN_SUCCEEDED = 2,
    TXN_RESPONSES = 3,
};

static inline struct bytes kv_bytes(ProtobufCBinaryData data)
{
    return bytes_of(data.data, data.len);
}

/* keys: those of the transaction's current range. bytes: those of its whole response. */
static inline bool kv_is_over_budget(const struct kv *kv, uint64_t keys, uint64_t bytes)
{
    return kv->budget != NULL && kv_budget_exceeded(kv->budget, kv->keys_read + keys, bytes);
}

enum api_error kv_error_of(enum mvcc_status status);

/* Appends a RangeResponse. The request's revision was checked; `at` is the revision to read. The response
 * is incomplete if it exceeds kv->budget. */
struct error *kv_range_append(struct kv *kv, const Etcdserverpb__RangeRequest *request, int64_t at,
                              int64_t current, const struct kv_header *header, struct buf *response,
                              uint64_t *count) __attribute__((warn_unused_result));

#endif
