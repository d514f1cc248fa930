/* kv: executes requests of the KV service on the store.
 *
 * The functions take decoded etcdserverpb requests and append the encoded response. Stored KeyValues are
 * copied into it without decoding them.
 *
 * There are two kinds of failure. `*status` is the error for the client; if it is not API_OK, nothing was
 * changed and the response is invalid. A returned error comes from the store (see store.h) and is fatal.
 *
 * The caller checks clients' requests with kv_check.h, and is responsible for permissions, alarms and quota.
 * A write from a log may be unchecked: if the store cannot carry it out, it fails. Each write is a whole store
 * transaction. After it, kv->changes holds the events for watchers, until the next write.
 *
 * `response` may be NULL if nobody on this member waits for the answer. Data that only the response needs is
 * then not read. But all conditions are still checked, so that all members reach the same state.
 */
#ifndef MVCC_KV_H
#define MVCC_KV_H

#include "api/errors.h"
#include "backend/backend_copy.h"
#include "base/blob.h"
#include "base/buf.h"
#include "mvcc/store.h"

#include "rpc.pb-c.h"

/* What writes have carried out, also inside transactions. A revoked lease counts as a delete for each key. */
struct kv_counts {
    uint64_t puts, deletes;
    uint64_t put_bytes; /* of keys and values */
};

struct kv {
    struct mvcc_store *store;
    const struct mvcc_change *changes; /* changes of the last write */
    size_t change_count;
    /* What the last kv_txn or kv_txn_begin took to find, compare and sort keys, in units of mvcc_row_work. The first
     * key of a compare is free. */
    uint64_t search_work;
    struct kv_counts counts; /* since the caller last cleared them */
};

/* The parts of a response header that come from the node. The revision is added here. */
struct kv_header {
    uint64_t cluster_id;
    uint64_t member_id;
    uint64_t raft_term;
};

void kv_init(struct kv *kv, struct mvcc_store *store);

enum api_error kv_error_of(enum mvcc_status status);

/* Appends the header as field 1 of a response. */
void kv_header_write(struct buf *out, const struct kv_header *header, int64_t revision);

struct error *kv_put(struct kv *kv, const Etcdserverpb__PutRequest *request, const struct kv_header *header,
                     struct buf *response, enum api_error *status) __attribute__((warn_unused_result));
struct error *kv_delete_range(struct kv *kv, const Etcdserverpb__DeleteRangeRequest *request,
                              const struct kv_header *header, struct buf *response, enum api_error *status)
    __attribute__((warn_unused_result));
/* Also executes read-only transactions (kv_txn_is_read_only), which leave kv->change_count at 0. */
struct error *kv_txn(struct kv *kv, const Etcdserverpb__TxnRequest *request, const struct kv_header *header,
                     struct buf *response, enum api_error *status) __attribute__((warn_unused_result));
/* Deletes the keys of a revoked lease in one transaction. `keys` must be sorted bytewise. */
void kv_revoke(struct kv *kv, const struct bytes *keys, size_t count);

/* Executes a range at once. *count receives the number of returned keys; `count` may be NULL. */
struct error *kv_range(struct kv *kv, const Etcdserverpb__RangeRequest *request,
                       const struct kv_header *header, struct buf *response, uint64_t *count,
                       enum api_error *status) __attribute__((warn_unused_result));

/* ---- large ranges in slices, at one revision ---- */

struct kv_range_job;

struct kv_progress {
    uint64_t work;                 /* done so far, in units of mvcc_row_work */
    uint64_t keys, response_bytes; /* the size of the response so far */
    uint64_t
        bytes; /* the memory that the job holds: the response, and what it sorts, which is at most its limit of keys */
};

/* Chooses the revision and pins it. `request` is borrowed until the job is finished. Returns NULL if *status
 * is not API_OK. */
struct kv_range_job *kv_range_begin(struct kv *kv, const Etcdserverpb__RangeRequest *request,
                                    const struct kv_header *header, enum api_error *status);
/* Sets the total number of keys, so that keys beyond the limit need not be visited; 0 omits it. Call it before
 * the first step. */
void kv_range_set_count(struct kv_range_job *job, uint64_t count);
/* Makes the job leave the keys out of its response, and only count their bytes in its progress. Call it before the first
 * step. */
void kv_range_only_measure(struct kv_range_job *job);
/* Lets the job leave pieces of its response unfilled, and add them to this list. The caller runs or drops the list. */
void kv_range_copy_later(struct kv_range_job *job, struct backend_copy **later);
/* Lowers the limit of a range in key order to the keys that it has so far. The job must still be stepped
 * until it is done. */
void kv_range_cut(struct kv_range_job *job);
/* Visits up to `max_keys` keys, or fewer if they are large. Writes are allowed between steps. */
struct error *kv_range_step(struct kv_range_job *job, size_t max_keys, bool *done)
    __attribute__((warn_unused_result));
struct kv_progress kv_range_progress(const struct kv_range_job *job);
/* Frees the job and returns the number of keys in the response. If `response` is NULL, the job is cancelled.
 * Otherwise it must be done, and the encoded RangeResponse is stored in the list, which must be empty, in one
 * or more pieces. */
uint64_t kv_range_finish(struct kv_range_job *job, struct blob_list *response);
/* Frees a cancelled job, but appends the pieces of its response to the list. Freeing them takes up to a
 * millisecond for each few megabytes, so the caller can do it in portions. */
void kv_range_cancel(struct kv_range_job *job, struct blob_list *pieces);

/* ---- read-only transactions in slices: the functions work like those for a range ---- */

struct kv_txn_job;

/* Evaluates the compares at once. All ranges see the same revision as they do. */
struct error *kv_txn_begin(struct kv *kv, const Etcdserverpb__TxnRequest *request,
                           const struct kv_header *header, struct kv_txn_job **job, enum api_error *status)
    __attribute__((warn_unused_result));
void kv_txn_only_measure(struct kv_txn_job *job);
struct error *kv_txn_step(struct kv_txn_job *job, size_t max_keys, bool *done)
    __attribute__((warn_unused_result));
struct kv_progress kv_txn_progress(const struct kv_txn_job *job);
/* Frees the job and appends its pieces to the list. They are the encoded TxnResponse if the job was done.
 * Returns the number of its ranges. */
size_t kv_txn_finish(struct kv_txn_job *job, struct blob_list *pieces);

#endif
