/* kv_state: definitions shared by the kv files. Private to src/mvcc. */
#ifndef MVCC_KV_STATE_H
#define MVCC_KV_STATE_H

#include "api/message.h"
#include "base/wire.h"
#include "mvcc/key_set.h"
#include "mvcc/kv.h"
#include "mvcc/kv_measure.h"

#include <assert.h>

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

/* What a transaction that is only being measured would have changed so far. */
struct kv_overlay {
    struct key_set deleted;
    const struct mvcc_key_value **puts; /* sorted by key; none of them was deleted afterwards */
    size_t put_count, put_capacity;
};
/* The position of the first put whose key is not less than `key`. */
size_t kv_overlay_place(const struct kv_overlay *overlay, struct bytes key);
/* Adds what the range would return to the measure. Its revision was checked. `overlay` may be NULL. */
void kv_range_measure(struct kv *kv, const Etcdserverpb__RangeRequest *request,
                      const struct kv_overlay *overlay, struct kv_measure *measure);

/* Calls mvcc_want for the rows that the range would return. It must not be sorted by value. The keys in
 * `deleted`, which may be NULL, count as missing. */
void kv_range_want(struct kv *kv, const Etcdserverpb__RangeRequest *request, int64_t at,
                   const struct key_set *deleted);
/* The same for the first `most` rows in the compare's range. Returns how many there were. */
uint64_t kv_want_compared(struct kv *kv, const Etcdserverpb__Compare *compare, uint64_t most);

/* Evaluates the compares of a transaction, but not those of nested ones. */
struct error *kv_txn_compare(struct kv *kv, const Etcdserverpb__TxnRequest *request, bool *succeeded)
    __attribute__((warn_unused_result));

/* The branches that a transaction takes. */
struct kv_path {
    bool *succeeded; /* for the transaction and each nested one, in the order of execution */
    size_t count, capacity, next;
};
static inline bool kv_path_next(struct kv_path *path)
{
    assert(path->next < path->count);
    return path->succeeded[path->next++];
}
/* Evaluates the compares of a transaction and checks the branches that they select. The caller frees path->succeeded,
 * also after an error. */
struct error *kv_txn_decide(struct kv *kv, const Etcdserverpb__TxnRequest *request, struct kv_path *path,
                            enum api_error *status) __attribute__((warn_unused_result));

#endif
