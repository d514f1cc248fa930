#include "node/response_limit.h"

#include "api/response_size.h"
#include "base/memory.h"
#include "mvcc/kv_measure.h"
#include "node/cost.h"
#include "node/page_fetch.h"
#include "node/propose.h"
#include "node/snapshot.h"
#include "node/write_order.h"

enum {
    /* A write that returns at most this many keys is not measured, unless values may be unusually large. */
    UNMEASURED_KEYS = 32,
    /* Admission may run on an I/O thread, so it visits only this many keys. */
    ADMISSION_WORK_MAX = 4096,
    /* A quick measure gives up on a write that visits many more keys than it returns. */
    QUICK_WORK_MAX = 1 << 14,
    QUICK_WORK_PER_KEY = 2,
    /* The default of --max-txn-ops. A full measure of more reads could take minutes, so it is not made before the
     * proposal. */
    FULL_MEASURE_READS_MAX = 128,
    HEADER_BYTES_MAX = 64,
};

/* ---- errors ---- */

static const char write_refused[] =
    "etcdserver: the response would be larger than 2 GiB or half of this member's memory, so nothing was "
    "written; ask for fewer keys or not for their previous values, and read the keys separately, in pages";

enum api_error node_read_too_large(struct node_request *request)
{
    request->error_text =
        request->is_trial
            ? write_refused
            : "etcdserver: the response would be larger than 2 GiB or half of this member's memory; ask "
              "for the keys in pages or as a stream";
    return API_ERROR_RANGE_TOO_LARGE;
}

/* The code is Unknown. Clients take ResourceExhausted to mean that nothing has happened. */
void node_reply_without_response(struct node *node, struct node_request *request)
{
    node_reply_text(
        node, request,
        "etcdserver: the write was applied, but its response has grown too large to deliver; do not "
        "repeat the write, and read the keys separately, in pages");
}

/* ---- measuring ---- */

static enum api_method_id method_of(const struct node_request *request)
{
    return request->operation == NODE_TXN ? API_METHOD_TXN : API_METHOD_DELETE_RANGE;
}

/* Whether that many keys would be too much, if each were as large as a request can make it. */
static bool could_pass_limit(const struct node *node, uint64_t keys)
{
    const struct node_limits *limits = &node->config.limits;
    return keys > 0 && limits->max_request_bytes > limits->max_response_bytes / keys;
}

static bool may_return_much(const struct node *node, const struct node_request *request)
{
    if (request->operation != NODE_TXN && request->operation != NODE_DELETE_RANGE) return false;
    uint64_t keys = response_max_keys(method_of(request), request->message);
    return keys > UNMEASURED_KEYS || could_pass_limit(node, keys);
}

/* No operation returns more than the whole database. */
static uint64_t largest_possible_response(struct node *node, const struct node_request *request)
{
    uint64_t stored = node_backend_size(node) + backend_pending_bytes(node->backend) + request->raw.size;
    return stored * response_read_count(method_of(request), request->message);
}

static bool database_proves_fit(struct node *node, const struct node_request *request)
{
    return largest_possible_response(node, request) <= node->config.limits.max_response_bytes;
}

/* Whether the write may reserve its memory by an estimate, because even a wrong one does little harm. */
static bool database_proves_modest(struct node *node, const struct node_request *request)
{
    const struct budget_account *account = request->identity.origin.responses;
    if (account != NULL && largest_possible_response(node, request) > account->budget->limit) return false;
    return database_proves_fit(node, request);
}

static struct kv_measure measure_response(struct node *node, const struct node_request *request,
                                          uint64_t max_work, uint64_t work_per_key)
{
    struct kv_measure measure = {.max_bytes = node->config.limits.max_response_bytes,
                                 .max_work = max_work,
                                 .work_per_key = work_per_key};
    if (request->operation == NODE_TXN)
        kv_measure_txn(&node->kv, request->message, &measure);
    else
        kv_measure_delete(&node->kv, request->message, &measure);
    return measure;
}

static struct kv_measure measure_quickly(struct node *node, const struct node_request *request)
{
    return measure_response(node, request, QUICK_WORK_MAX, QUICK_WORK_PER_KEY);
}

/* Decides for certain whether the response fits. A full measure takes as long as a write that sorts or filters many
 * keys, so it is made only if nothing else tells. */
static struct kv_measure measure_surely(struct node *node, const struct node_request *request)
{
    const struct kv_measure measure = measure_quickly(node, request);
    bool has_given_up = kv_measure_is_over(&measure) && measure.bytes <= measure.max_bytes;
    if (!has_given_up || database_proves_fit(node, request)) return measure;
    return measure_response(node, request, UINT64_MAX, 0);
}

/* ---- before a write is proposed ---- */

static bool can_measure(const struct node *node)
{
    return !node_is_installing(node) && !node_needs_repair(node);
}

/* Most writes are measured at once, and need not wait. Returns whether the response is known to fit. */
static bool fits_at_first_sight(struct node *node, struct node_request *request)
{
    uint64_t compared = request->operation == NODE_TXN ? node_compare_rows(node, request->message) : 0;
    if (compared <= ADMISSION_WORK_MAX) {
        node_cached_begin(node);
        const struct kv_measure measure = measure_response(node, request, ADMISSION_WORK_MAX, 0);
        if (!node_dry_run_end(node, NULL) && !kv_measure_is_over(&measure)) {
            request->node.sizing = NODE_SIZING_DONE;
            request->node.response_bytes = measure.bytes;
            return true;
        }
    }
    return database_proves_modest(node, request);
}

bool node_may_wait_for_measure(struct node *node, const struct node_request *request)
{
    return may_return_much(node, request) && (!can_measure(node) || !database_proves_modest(node, request));
}

bool node_response_limit_passes(struct node *node, struct node_request *request)
{
    if (request->node.sizing == NODE_SIZING_DONE || !may_return_much(node, request)) return true;
    if (request->node.sizing == NODE_SIZING_NONE) {
        /* A client without permission must learn nothing about the keys. */
        if (can_measure(node) && !node_expects_to_accept(node, request)) return true;
        if (can_measure(node) && fits_at_first_sight(node, request)) return true;
    }

    /* This member may be behind, so it may refuse only after a ReadIndex round. */
    request->node.sizing = NODE_SIZING_PENDING;
    node_keep_turn(node, request);
    node_queue_put(&node->queues[request->node.read_index == 0 ? QUEUE_READS_WAITING : QUEUE_READS_LOCAL],
                   request);
    node->more = true;
    return false;
}

static struct kv_measure measure_before_proposal(struct node *node, const struct node_request *request)
{
    enum api_method_id method = method_of(request);
    bool is_affordable = response_read_count(method, request->message) <= FULL_MEASURE_READS_MAX;
    if (is_affordable && could_pass_limit(node, response_max_keys(method, request->message)))
        return measure_surely(node, request);
    return measure_quickly(node, request);
}

bool node_measure_write(struct node *node, struct node_request *request)
{
    struct kv_measure measure = {0};
    node_cached_begin(node);
    if (node_expects_to_accept(node, request)) measure = measure_before_proposal(node, request);
    bool is_too_large = measure.bytes > node->config.limits.max_response_bytes;
    bool can_wait = !is_too_large && request->node.missed.fetches < NODE_FETCHES_IN_A_ROW;
    bool has_missed = node_dry_run_end(node, can_wait ? &request->node.missed : NULL);
    node->read_work += measure.work;
    request->read_work += measure.work;

    if (is_too_large) {
        request->error_text = write_refused;
        node_reply(node, request, API_ERROR_WRITE_ANSWER_TOO_LARGE);
        return false;
    }
    if (has_missed && can_wait && node_waits_for_fetch(node, request)) return false;
    request->node.sizing = NODE_SIZING_DONE;
    request->node.response_bytes = measure.bytes;
    return true;
}

/* ---- when it is applied ---- */

/* Many writes may be proposed before the data grow under all of them. They cannot wait any more, but their responses
 * must stay below the ceiling of the memory budget. */
static bool has_memory_for(const struct node *node, const struct node_request *request, uint64_t bytes)
{
    const struct budget_account *account = request->identity.origin.responses;
    if (account == NULL || bytes / UNMEASURED_KEYS <= node->config.limits.max_request_bytes) return true;
    return budget_covers(&request->memory, (size_t)bytes) ||
           budget_can_hold(account->budget, (size_t)bytes - request->memory.size);
}

bool node_prepare_response(struct node *node, const struct node_application *application)
{
    const struct node_request *request = application->waiter;
    if (!may_return_much(node, request)) return true;
    uint64_t bytes = measure_surely(node, request).bytes;
    if (bytes > node->config.limits.max_response_bytes || !has_memory_for(node, request, bytes)) return false;

    /* A buffer that grows by itself doubles, and is copied each time. */
    struct buf *response = application->response;
    size_t needed = bytes + HEADER_BYTES_MAX + KV_RESPONSE_BYTES_PER_REQUEST_BYTE * request->raw.size;
    if (needed > response->capacity) {
        buf_deinit(response);
        *response = (struct buf){.data = mem_alloc(needed), .capacity = needed};
    }
    return true;
}
