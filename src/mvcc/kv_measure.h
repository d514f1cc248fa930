/* kv_measure: finds the size of a write's response without building it, and without changing anything.
 *
 * The measure takes the branches that the write would take now. Each operation sees what the earlier ones would have
 * put and deleted. Rows are looked up but not copied. Only the returned keys and values count, so the real response is
 * larger by its headers, at most KV_RESPONSE_BYTES_PER_REQUEST_BYTE times the size of the request.
 *
 * Rows that cannot be read count as empty, so the result is never too large. Under backend_set_residency, the measure
 * goes on after a miss, like a dry run. It reports no errors, because the write will meet them too.
 */
#ifndef MVCC_KV_MEASURE_H
#define MVCC_KV_MEASURE_H

#include "mvcc/kv.h"

enum { KV_RESPONSE_BYTES_PER_REQUEST_BYTE = 16 };

/* The caller sets the limits. The measure ends early once it has passed one of them. */
struct kv_measure {
    uint64_t max_bytes, max_work;
    uint64_t work_per_key; /* each key of the response raises max_work by this much */
    uint64_t bytes, keys;  /* of the response */
    uint64_t work;         /* keys visited */
};

static inline bool kv_measure_is_over(const struct kv_measure *measure)
{
    uint64_t allowed_work = measure->max_work + measure->keys * measure->work_per_key;
    return measure->bytes > measure->max_bytes || measure->work > allowed_work;
}

void kv_measure_delete(struct kv *kv, const Etcdserverpb__DeleteRangeRequest *request,
                       struct kv_measure *measure);
/* A transaction that would fail has no response, so its size is 0. */
void kv_measure_txn(struct kv *kv, const Etcdserverpb__TxnRequest *request, struct kv_measure *measure);

#endif
