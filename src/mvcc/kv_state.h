/* kv_state: definitions shared by the kv files. Private to src/mvcc. */
#ifndef MVCC_KV_STATE_H
#define MVCC_KV_STATE_H

#include "api/message.h"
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
    RESPONSE_OP_RANGE = 1,
};

/* A large response is built in pieces, because growing and copying one buffer would take much longer than a
 * slice. */
enum { PIECE_SIZE = 256 * 1024 };

/* Appends a RangeResponse. The request's revision was checked; `at` is the revision to read. `current` is
 * the one for the header. */
struct error *kv_range_append(struct kv *kv, const Etcdserverpb__RangeRequest *request, int64_t at,
                              int64_t current, const struct kv_header *header, struct buf *response,
                              uint64_t *count) __attribute__((warn_unused_result));
/* The same in slices. */
struct kv_range_job *kv_range_begin_at(struct kv *kv, const Etcdserverpb__RangeRequest *request, int64_t at,
                                       int64_t current, const struct kv_header *header);

/* Calls mvcc_want for the rows that the range would return. It must not be sorted by value. */
void kv_range_want(struct kv *kv, const Etcdserverpb__RangeRequest *request, int64_t at);
/* The same for the first `most` rows in the compare's range. Returns how many there were. */
uint64_t kv_want_compared(struct kv *kv, const Etcdserverpb__Compare *compare, uint64_t most);

/* Evaluates the compares of a transaction, but not those of nested ones. */
struct error *kv_txn_compare(struct kv *kv, const Etcdserverpb__TxnRequest *request, bool *succeeded)
    __attribute__((warn_unused_result));
/* Evaluates the compares of a transaction and checks the branch that they select. */
struct error *kv_txn_decide(struct kv *kv, const Etcdserverpb__TxnRequest *request, bool *succeeded,
                            enum api_error *status) __attribute__((warn_unused_result));

#endif
