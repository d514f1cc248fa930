/* Serves reads of the database. A single key is read at once. Any other read is a job, which advances by one slice
 * of rows at a time, with other work in between. Most jobs end in their first slice. Long jobs take turns: each runs
 * for a quantum of several slices, and then goes to the back of the queue. */
#include "node/jobs.h"

#include "base/wire.h"
#include "mvcc/usage_job.h"
#include "node/authorize.h"
#include "node/cost.h"
#include "node/page_fetch.h"
#include "node/queuing.h"
#include "node/response_limit.h"

#include <sys/param.h>

struct node_jobs {
    bool were_postponed; /* the last run left the jobs to the next one */
};

void node_jobs_init(struct node *node)
{
    node->jobs = arena_zalloc(node->parts, sizeof(*node->jobs));
}

/* What differs between the kinds of jobs. The job itself is request->node.job. */
struct job_kind {
    /* Creates the job, or sets *status to an error for the client, or sets request->node.missed. */
    struct error *(*begin)(struct node *node, struct node_request *request, enum api_error *status);
    struct error *(*step)(void *job, size_t max_rows, bool *done);
    /* Returns the work done so far. If this is NULL, each step counts as a full slice and ends the job's turn, and
     * the response must be small. */
    struct kv_progress (*progress)(const void *job);
    /* Frees a job that is done and puts its response into request->response_rest. */
    void (*finish)(struct node *node, struct node_request *request);
    void (*cancel)(void *job, struct blob_list *pieces);
    void (*observe)(struct node *node, struct node_request *request, size_t response_size,
                    enum api_error status);
    /* the job reads much of the database once, so its pages should not stay in the page cache */
    bool is_passing;
};

/* Whether the job only finds the size of its response (response_limit.h). */
static bool is_measuring(const struct node_request *request)
{
    return request->node.sizing == NODE_SIZING_PENDING;
}

/* ---- ranges ---- */

static struct error *begin_range(struct node *node, struct node_request *request, enum api_error *status)
{
    struct kv_header header = node_kv_header(node);
    /* A range that starts over already holds memory, and is not counted again. */
    metric_add(&node->metrics.ranges, request->memory.size == 0 && request->node.sizing == NODE_SIZING_NONE);
    request->node.job = kv_range_begin(&node->kv, request->message, &header, status);
    if (*status == API_OK && request->part == NODE_LATER_PART) kv_range_set_count(request->node.job, 0);
    if (*status == API_OK && is_measuring(request)) kv_range_only_measure(request->node.job);
    if (*status == API_OK && request->runs_copies) kv_range_copy_later(request->node.job, &request->copies);
    return NULL;
}

static struct error *step_range(void *job, size_t max_rows, bool *done)
{
    return kv_range_step(job, max_rows, done);
}

static struct kv_progress range_progress(const void *job)
{
    return kv_range_progress(job);
}

static void finish_range(struct node *node, struct node_request *request)
{
    (void)node;
    request->response_count = kv_range_finish(request->node.job, &request->response_rest);
}

static void cancel_range(void *job, struct blob_list *pieces)
{
    kv_range_cancel(job, pieces);
}

static void observe_range(struct node *node, struct node_request *request, size_t response_size,
                          enum api_error status)
{
    node_observe(node, &(const struct node_observation){
                           .request = request,
                           .histogram = &node->metrics.range[status == API_OK],
                           .began = request->node.began,
                           .prefix = "read-only range ",
                           .message = request->message,
                           .response_size = response_size,
                           .response_count = request->response_count,
                           .counts_keys = true,
                           .status = status,
                       });
}

/* ---- read-only transactions ---- */

static struct error *begin_txn(struct node *node, struct node_request *request, enum api_error *status)
{
    struct kv_header header = node_kv_header(node);
    struct kv_txn_job *job = NULL;
    if (request->node.missed.fetches < NODE_FETCHES_IN_A_ROW)
        node_cached_begin(node);
    else
        node_waiting_begin(node);
    TRY(node_cached_end(node, kv_txn_begin(&node->kv, request->message, &header, &job, status),
                        &request->node.missed));

    request->node.job = job;
    if (job != NULL && is_measuring(request)) kv_txn_only_measure(job);
    node->read_work += node_compare_rows(node, request->message);
    request->read_work++;
    return NULL;
}

static struct error *step_txn(void *job, size_t max_rows, bool *done)
{
    return kv_txn_step(job, max_rows, done);
}

static struct kv_progress txn_progress(const void *job)
{
    return kv_txn_progress(job);
}

static void finish_txn(struct node *node, struct node_request *request)
{
    (void)node;
    request->response_count = kv_txn_finish(request->node.job, &request->response_rest);
}

static void cancel_txn(void *job, struct blob_list *pieces)
{
    kv_txn_finish(job, pieces);
}

static void observe_txn(struct node *node, struct node_request *request, size_t response_size,
                        enum api_error status)
{
    node_observe(node, &(const struct node_observation){
                           .request = request,
                           .began = request->node.began,
                           .prefix = "read-only txn ",
                           .message = request->message,
                           .response_size = response_size,
                           .status = status,
                       });
}

/* ---- hashes: HashKV of the keys, Hash of the whole database ---- */

static struct error *begin_hash_kv(struct node *node, struct node_request *request, enum api_error *status)
{
    const Etcdserverpb__HashKVRequest *asked = request->message;
    struct mvcc_hash_job *job = NULL;
    *status = kv_error_of(mvcc_hash_begin(node->store, asked->revision, &job));
    request->node.job = job;
    return NULL;
}

static struct error *step_hash_kv(void *job, size_t max_rows, bool *done)
{
    return mvcc_hash_step(job, max_rows, done);
}

/* Writes a HashKVResponse, or a HashResponse, which has only the header and `hash`. */
static void write_hash(struct node *node, struct node_request *request, const struct mvcc_hash *hash)
{
    struct kv_header header = node_kv_header(node);
    buf_clear(&node->scratch);
    kv_header_write(&node->scratch, &header, hash->current_revision);
    wire_uint_field_nonzero(&node->scratch, 2, hash->hash);
    wire_uint_field_nonzero(&node->scratch, 3, (uint64_t)hash->compact_revision);
    wire_uint_field_nonzero(&node->scratch, 4, (uint64_t)hash->revision);
    blob_list_add(&request->response_rest, blob_from(buf_bytes(&node->scratch)));
}

static void finish_hash_kv(struct node *node, struct node_request *request)
{
    struct mvcc_hash hash;
    mvcc_hash_finish(request->node.job, &hash);
    metric_observe(&node->metrics.hash_revision, node_clock(node) - request->node.began);
    write_hash(node, request, &hash);
}

static void cancel_hash_kv(void *job, struct blob_list *pieces)
{
    (void)pieces;
    mvcc_hash_finish(job, NULL);
}

static struct error *begin_hash(struct node *node, struct node_request *request, enum api_error *status)
{
    struct backend_hash_job *job = NULL;
    TRY(backend_hash_begin(node->backend, &job));
    request->node.job = job;
    *status = API_OK;
    return NULL;
}

static struct error *step_hash(void *job, size_t max_rows, bool *done)
{
    return backend_hash_step(job, max_rows, done);
}

/* Because it reports progress, a Hash job runs for a whole quantum per turn instead of one slice. It should finish
 * soon, since the pages that it reads cannot be reused until then. */
static struct kv_progress hash_progress(const void *job)
{
    return (struct kv_progress){.work = backend_hash_work(job)};
}

static void finish_hash(struct node *node, struct node_request *request)
{
    struct mvcc_hash hash = {.hash = backend_hash_finish(request->node.job),
                             .current_revision = request->node.revision};
    request->read_work = 0; /* like HashKV, Hash is not charged to the client */
    metric_observe(&node->metrics.hash, node_clock(node) - request->node.began);
    write_hash(node, request, &hash);
}

static void cancel_hash(void *job, struct blob_list *pieces)
{
    (void)pieces;
    backend_hash_finish(job);
}

/* ---- Usage: the sizes of prefixes ---- */

static struct error *begin_usage(struct node *node, struct node_request *request, enum api_error *status)
{
    request->node.job = usage_job_begin(node->store, request->message, status);
    return NULL;
}

static struct error *step_usage(void *job, size_t max_rows, bool *done)
{
    return usage_job_step(job, max_rows, done);
}

static struct kv_progress usage_progress(const void *job)
{
    return (struct kv_progress){.work = usage_job_work(job)};
}

static void finish_usage(struct node *node, struct node_request *request)
{
    struct kv_header header = node_kv_header(node);
    buf_clear(&node->scratch);
    usage_job_finish(request->node.job, &header, &node->scratch);
    blob_list_add(&request->response_rest, blob_from(buf_bytes(&node->scratch)));
}

static void cancel_usage(void *job, struct blob_list *pieces)
{
    (void)pieces;
    usage_job_finish(job, NULL, NULL);
}

/* ---- one job ---- */

static const struct job_kind kinds[] = {
    [NODE_RANGE] = {begin_range, step_range, range_progress, finish_range, cancel_range, observe_range,
                    false},
    [NODE_TXN] = {begin_txn, step_txn, txn_progress, finish_txn, cancel_txn, observe_txn, false},
    [NODE_HASH_KV] = {begin_hash_kv, step_hash_kv, NULL, finish_hash_kv, cancel_hash_kv, .is_passing = true},
    [NODE_HASH] = {begin_hash, step_hash, hash_progress, finish_hash, cancel_hash, .is_passing = true},
    [NODE_USAGE] = {begin_usage, step_usage, usage_progress, finish_usage, cancel_usage, .is_passing = true},
};

static void count_work(struct node *node, struct node_request *request, uint64_t work)
{
    node->read_work += work;
    request->read_work += work;
}

void node_job_abandon(struct node *node, struct node_request *request)
{
    kinds[request->operation].cancel(request->node.job, &node->garbage);
    backend_copies_drop(&request->copies);
    request->node.job = NULL;
}

/* Ends the job with its response, or with an error. */
static void answer(struct node *node, struct node_request *request, enum api_error status)
{
    const struct job_kind *kind = &kinds[request->operation];
    if (status == API_OK)
        kind->finish(node, request);
    else
        node_job_abandon(node, request);
    request->node.job = NULL;
    if (kind->observe != NULL) kind->observe(node, request, request->response_rest.size, status);
    if (status == API_OK)
        node_reply_blob(node, request, blob_list_take_first(&request->response_rest));
    else
        node_reply(node, request, status);
}

/* How much work a long job may do before the next job gets a turn. If large ranges took turns after every slice, all
 * their responses would be in memory at once, and all would finish late. */
enum { QUANTUM_WORK = 32 * 1024 };

static void put_job(struct node *node, struct node_request *request, bool first)
{
    node_queue_put(&node->queues[QUEUE_JOBS], request);
    if (!first) return;
    TAILQ_REMOVE(&node->queues[QUEUE_JOBS], request, node.link);
    TAILQ_INSERT_HEAD(&node->queues[QUEUE_JOBS], request, node.link);
}

/* The job goes to the front of the queue, so that it runs before its pages are evicted again. The other jobs
 * have had their turns meanwhile. */
void node_job_resume(struct node *node, struct node_request *request)
{
    put_job(node, request, true);
}

/* A part of a streamed range ends once it has reached this size. Even if it overshoots by a value of the default
 * maximum size, the part stays below the 4 MiB that gRPC clients accept by default. */
enum { PART_BYTES = 2 * 1024 * 1024 };

/* Cuts a streamed range when its part is full. An unstreamed one may be refused. */
static enum api_error limit_size(const struct node *node, struct node_request *request,
                                 struct kv_progress size, bool done)
{
    const struct node_guard *guard = node->config.guard;
    if (request->part != NODE_WHOLE && size.response_bytes >= PART_BYTES) kv_range_cut(request->node.job);
    if (size.response_bytes > node->config.limits.max_response_bytes) return node_read_too_large(request);
    if (request->part != NODE_WHOLE || request->internal || guard == NULL) return API_OK;
    return guard->check_answer(guard->context, request, size.keys, size.response_bytes, done);
}

static struct kv_progress progress_of(const struct node_request *request)
{
    const struct job_kind *kind = &kinds[request->operation];
    return kind->progress != NULL ? kind->progress(request->node.job) : (struct kv_progress){0};
}

/* Estimates the memory to reserve for a job, assuming that its remaining keys are as large as those read so
 * far. A long job reserves at least 1/LONG_JOBS of the budget, so that one client has only a few dozen long
 * jobs in the queue. */
static uint64_t expected_bytes(struct node *node, struct node_request *request, struct kv_progress progress)
{
    enum { LONG_SLICES = 8, LONG_JOBS = 64 };
    const struct budget_claim *memory = &request->memory;
    if (request->node.sizing != NODE_SIZING_NONE) return MAX(progress.bytes, request->node.response_bytes);
    if (memory->account == NULL || (memory->size > 0 && progress.bytes <= memory->size))
        return progress.bytes;

    const struct node_demand demand = node_demand_of(node, request);
    uint64_t per_key = progress.keys == 0 ? MVCC_WORK_BYTES : progress.bytes / progress.keys;
    uint64_t bytes = MAX(progress.bytes, demand.answer_keys * per_key);
    bool is_long =
        MAX(node_demand_rows(demand), progress.work) > LONG_SLICES * node->config.limits.range_slice;
    const struct budget_account *account = request->identity.origin.responses;
    /* Take the minimum from the budget for small responses, so that the job does not wait for long lists. */
    if (account->small != NULL) account = account->small;
    return is_long ? MAX(bytes, account->budget->limit / LONG_JOBS) : bytes;
}

/* Whether a response is large already, and will come near the limit if its remaining keys are like the first. */
static bool needs_measuring(const struct node *node, const struct node_request *request,
                            struct kv_progress progress)
{
    enum { LARGE_SHARE = 256, NEAR_SHARE = 2 };
    uint64_t limit = node->config.limits.max_response_bytes;
    if (progress.response_bytes < limit / LARGE_SHARE || progress.keys == 0) return false;
    if (request->node.sizing != NODE_SIZING_NONE || request->part != NODE_WHOLE) return false;

    /* The index counts the keys of the newest revision. An older one may have many more. */
    uint64_t keys = node_demand_of(node, request).answer_keys;
    bool is_count_wrong = progress.keys > keys;
    return is_count_wrong || progress.response_bytes / progress.keys * keys > limit / NEAR_SHARE;
}

static void start_over(struct node *node, struct node_request *request, enum node_sizing sizing,
                       uint64_t bytes)
{
    node_job_abandon(node, request);
    budget_set(&request->memory, 0);
    request->node.sizing = sizing;
    request->node.response_bytes = bytes;
    node_queue_put(&node->queues[QUEUE_READS_LOCAL], request);
    node->more = true;
}

/* Reads one slice. Then the job is answered, or waits for its pages or its next quantum. */
static struct error *work_on(struct node *node, struct node_request *request)
{
    const struct job_kind *kind = &kinds[request->operation];
    size_t slice = node->config.limits.range_slice;
    uint64_t before = progress_of(request).work;
    bool done = false;

    request->node.missed.is_passing = kind->is_passing;
    if (kind->is_passing)
        node_cached_scan_begin(node);
    else
        node_cached_begin(node);
    TRY(node_cached_end(node, kind->step(request->node.job, slice, &done), &request->node.missed));
    /* If the job is going to wait for pages, copy its rows into the response now. An I/O thread would copy
     * them only after the wait, when they may have been evicted from the page cache. */
    if (request->node.missed.extent.count > 0) TRY(backend_copies_run(&request->copies));

    struct kv_progress progress = progress_of(request);
    count_work(node, request, progress.work - before);
    if (kind->progress == NULL) node->read_work += slice;

    bool stays_first = before > 0 && progress.work < request->node.quantum_end;
    if (!stays_first) request->node.quantum_end = progress.work + QUANTUM_WORK;

    enum api_error refusal = limit_size(node, request, progress, done);
    if (refusal != API_OK)
        answer(node, request, refusal);
    else if (!done && needs_measuring(node, request, progress))
        start_over(node, request, NODE_SIZING_PENDING, 0);
    else if (done && is_measuring(request))
        start_over(node, request, NODE_SIZING_DONE, progress.response_bytes);
    else if (!node_reserve_answer(node, request,
                                  done ? progress.bytes : expected_bytes(node, request, progress)))
        node_job_abandon(node, request);
    else if (done)
        answer(node, request, node_authorize_answer(node, request));
    else if (!node_waits_for_fetch(node, request))
        put_job(node, request, stays_first);
    return NULL;
}

bool node_may_read_more(const struct node *node)
{
    return node->read_work < node->config.limits.range_slice;
}

static bool is_single_key(const struct node_request *request)
{
    const Etcdserverpb__RangeRequest *range = request->message;
    return request->operation == NODE_RANGE && range->range_end.len == 0;
}

static struct error *serve_single_key(struct node *node, struct node_request *request)
{
    struct kv_header header = node_kv_header(node);
    enum api_error status = API_OK;
    buf_clear(&node->scratch);

    node_cached_begin(node);
    struct error *error =
        kv_range(&node->kv, request->message, &header, &node->scratch, &request->response_count, &status);
    TRY(node_cached_end(node, error, &request->node.missed));
    count_work(node, request, 1 + node->scratch.size / MVCC_WORK_BYTES);
    if (node_waits_for_fetch(node, request) || !node_reserve_answer(node, request, node->scratch.size))
        return NULL;

    metric_add(&node->metrics.ranges, 1);
    observe_range(node, request, node->scratch.size, status);
    node_reply(node, request, status);
    return NULL;
}

struct error *node_job_begin(struct node *node, struct node_request *request)
{
    enum api_error status = API_OK;
    if (request->node.began == 0) request->node.began = request->node.working_since;
    request->node.revision = mvcc_revision(node->store);
    if (is_single_key(request)) return serve_single_key(node, request);

    request->node.missed.extent.count = 0; /* the request may be starting over, so forget earlier misses */
    TRY(kinds[request->operation].begin(node, request, &status));
    if (node_waits_for_fetch(node, request)) return NULL;
    if (status != API_OK)
        node_reply(node, request, status);
    else if (node_may_read_more(node))
        return work_on(node, request);
    else
        node_queue_put(&node->queues[QUEUE_JOBS], request);
    return NULL;
}

/* ---- all jobs ---- */

static struct node_request *next_job(const struct node *node)
{
    return TAILQ_FIRST(&node->queues[QUEUE_JOBS]);
}

/* Whether to postpone the jobs to the next run, because this run has output that they would delay, or has used up its
 * read budget. Jobs are never postponed twice in a row, so new requests cannot starve them. */
static bool postpones_jobs(struct node *node)
{
    bool has_output =
        node->replies.oldest != NULL || node->log_writes.oldest != NULL || node->peer_messages.oldest != NULL;
    bool has_done_enough = has_output || !node_may_read_more(node);
    node->jobs->were_postponed = has_done_enough && !node->jobs->were_postponed && next_job(node) != NULL;
    return node->jobs->were_postponed;
}

/* Advances the jobs until this run's read budget is used up, but by at least one slice. */
static struct error *step_jobs(struct node *node)
{
    struct node_request *request = next_job(node);
    while (request != NULL) {
        node_queue_remove(request);
        node_work_begin(request, node_clock(node));
        TRY(node_strand_read(node, request, work_on(node, request)));
        node_work_end(node, request);
        request = node_may_read_more(node) ? next_job(node) : NULL;
    }
    return NULL;
}

static void free_garbage(struct node *node)
{
    enum { PIECES_PER_RUN = 4, SCRATCH_BYTES_KEPT = 8 * 1024 * 1024 };
    if (node->scratch.capacity > SCRATCH_BYTES_KEPT) buf_deinit(&node->scratch);
    for (int i = 0; i < PIECES_PER_RUN && node->garbage.count > 0; i++)
        blob_unref(blob_list_take_first(&node->garbage));
}

struct error *node_jobs_run(struct node *node)
{
    if (!postpones_jobs(node)) TRY(step_jobs(node));
    free_garbage(node);
    node->more = node->more || next_job(node) != NULL || node->garbage.count > 0;
    return NULL;
}

void node_jobs_restart(struct node *node)
{
    static const enum node_queue queues[] = {QUEUE_JOBS, QUEUE_PAGES_FETCHING, QUEUE_PAGES_MISSED};
    for (size_t i = 0; i < sizeof(queues) / sizeof(queues[0]); i++) {
        struct node_request *request, *next;
        for (request = TAILQ_FIRST(&node->queues[queues[i]]); request != NULL; request = next) {
            next = TAILQ_NEXT(request, node.link);
            if (request->node.is_write) continue;
            node_queue_remove(request);
            if (request->node.job != NULL) node_job_abandon(node, request);
            node_queue_put(&node->queues[QUEUE_READS_LOCAL], request);
        }
    }
}
