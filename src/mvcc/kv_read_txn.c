/* Executes a read-only transaction in short steps, between which writes may go on. Its operations are all ranges,
 * which are read one after the other. */
#include "base/memory.h"
#include "mvcc/kv_check.h"
#include "mvcc/kv_state.h"

#include <assert.h>
#include <stdlib.h>

struct kv_txn_job {
    struct kv *kv;
    int64_t revision; /* the store's revision when the compares were evaluated */
    int64_t pinned;   /* the lowest revision that a range reads */
    Etcdserverpb__RequestOp *const *operations;
    size_t count, finished_count;
    uint64_t *span_keys;        /* per operation: how many keys its range has at `revision` */
    struct kv_range_job *range; /* the job of the current operation; NULL: not begun yet */
    uint64_t work, keys;        /* totals of the finished ranges */
    bool only_measures;
    uint64_t measured; /* bytes that the finished ranges have left out */
    struct blob_list pieces;
    struct buf out; /* response bytes that are not yet in `pieces` */
};

static int64_t revision_of(const struct kv_txn_job *job, size_t operation)
{
    int64_t asked = job->operations[operation]->request_range->revision;
    return asked > 0 ? asked : job->revision;
}

/* Counts the keys of each range in advance. After the next write, the index could count them at this revision only
 * by visiting all of them. */
static void count_keys(struct kv_txn_job *job)
{
    struct buf single_end = {0};
    job->span_keys = mem_zalloc(job->count, sizeof(*job->span_keys));
    for (size_t i = 0; i < job->count; i++) {
        const Etcdserverpb__RangeRequest *range = job->operations[i]->request_range;
        struct mvcc_span span =
            mvcc_span_of(message_bytes(range->key), message_bytes(range->range_end), &single_end);
        job->span_keys[i] = mvcc_index_count(mvcc_index(job->kv->store), &span, job->revision);
    }
    buf_deinit(&single_end);
}

struct error *kv_txn_begin(struct kv *kv, const Etcdserverpb__TxnRequest *request,
                           const struct kv_header *header, struct kv_txn_job **result, enum api_error *status)
{
    assert(kv_txn_is_read_only(request));
    struct kv_path path;
    struct error *error = kv_txn_decide(kv, request, &path, status);
    bool succeeded = error == NULL && kv_path_next(&path);
    free(path.succeeded);
    *result = NULL;
    if (error != NULL || *status != API_OK) return error;

    struct kv_txn_job *job = mem_zalloc(1, sizeof(*job));
    job->kv = kv;
    job->revision = job->pinned = mvcc_revision(kv->store);
    job->operations = succeeded ? request->success : request->failure;
    job->count = succeeded ? request->n_success : request->n_failure;

    for (size_t i = 0; i < job->count; i++)
        if (revision_of(job, i) < job->pinned) job->pinned = revision_of(job, i);
    mvcc_pin(kv->store, job->pinned);
    count_keys(job);

    kv_header_write(&job->out, header, job->revision);
    if (succeeded) wire_uint_field(&job->out, TXN_SUCCEEDED, 1);
    *result = job;
    return NULL;
}

void kv_txn_only_measure(struct kv_txn_job *job)
{
    job->only_measures = true;
}

struct kv_progress kv_txn_progress(const struct kv_txn_job *job)
{
    struct kv_progress range = job->range != NULL ? kv_range_progress(job->range) : (struct kv_progress){0};
    return (struct kv_progress){.work = job->work + range.work,
                                .keys = job->keys + range.keys,
                                .response_bytes =
                                    job->measured + job->pieces.size + job->out.size + range.response_bytes,
                                .bytes = job->pieces.size + job->out.size + range.bytes};
}

static void close_piece(struct kv_txn_job *job)
{
    if (job->out.size > 0) blob_list_add(&job->pieces, blob_from(buf_bytes(&job->out)));
    buf_clear(&job->out);
}

static void begin_range(struct kv_txn_job *job)
{
    int64_t at = revision_of(job, job->finished_count);
    job->range = kv_range_begin_at(job->kv, job->operations[job->finished_count]->request_range, at,
                                   job->revision, &(const struct kv_header){0});
    if (at == job->revision) kv_range_set_count(job->range, job->span_keys[job->finished_count]);
    if (job->only_measures) kv_range_only_measure(job->range);
}

/* Appends the finished range to the response. A small result is copied; a large one keeps its own buffers. */
static void end_range(struct kv_txn_job *job)
{
    struct blob_list response = {0};
    const struct kv_progress progress = kv_range_progress(job->range);
    job->work += 1 + progress.work;
    job->keys += kv_range_finish(job->range, &response);
    if (progress.response_bytes > response.size) job->measured += progress.response_bytes - response.size;
    job->range = NULL;
    job->finished_count++;

    wire_tag(&job->out, TXN_RESPONSES, WIRE_LENGTH);
    wire_varint(&job->out, wire_bytes_field_size(RESPONSE_OP_RANGE, response.size));
    wire_tag(&job->out, RESPONSE_OP_RANGE, WIRE_LENGTH);
    wire_varint(&job->out, response.size);
    if (response.count == 1 && job->out.size + response.size < PIECE_SIZE) {
        buf_append_bytes(&job->out, blob_bytes(response.items[0]));
        blob_list_deinit(&response);
    } else {
        close_piece(job);
        blob_list_move(&job->pieces, &response);
    }
}

struct error *kv_txn_step(struct kv_txn_job *job, size_t max_keys, bool *done)
{
    uint64_t before = kv_txn_progress(job).work;
    bool has_ended = true;
    *done = false;
    for (uint64_t work = 0; has_ended && job->finished_count < job->count && work < max_keys;
         work = job->work - before) {
        if (job->range == NULL) begin_range(job);
        TRY(kv_range_step(job->range, max_keys - (size_t)work, &has_ended));
        if (has_ended) end_range(job);
    }
    *done = job->finished_count == job->count;
    return NULL;
}

size_t kv_txn_finish(struct kv_txn_job *job, struct blob_list *pieces)
{
    size_t finished_count = job->finished_count;
    close_piece(job);
    blob_list_move(pieces, &job->pieces);
    if (job->range != NULL) kv_range_cancel(job->range, pieces);
    mvcc_unpin(job->kv->store, job->pinned);
    buf_deinit(&job->out);
    free(job->span_keys);
    free(job);
    return finished_count;
}
