/* Measures how long applying and reading take, for metrics, warnings and the observer. No decision depends on it. The
 * simulator provides no clock, so nothing is measured there. */
#include "node/node_internal.h"

#include "api/describe.h"
#include "api/errors.h"
#include "base/duration.h"
#include "base/log_code.h"
#include "mvcc/kv_check.h"
#include "node/peers.h"
#include "node/snapshot.h"

uint64_t node_clock(const struct node *node)
{
    return node->config.now == NULL ? 0 : node->config.now(node->config.now_context);
}

static void warn(struct node *node, const struct node_observation *observation, uint64_t took)
{
    struct buf request = {0}, response = {0}, caller = {0};
    const struct node_observer *observer = node->config.observer;
    bool failed = observation->status != API_OK;
    if (observer != NULL && observation->request != NULL)
        observer->name_caller(observer->context, node, observation->request, &caller);
    if (observation->field_name != NULL)
        buf_printf(&request, "header:<ID:%llu > %s:<", (unsigned long long)observation->id,
                   observation->field_name);
    if (observation->message != NULL) message_describe(&request, observation->message);
    if (observation->field_name != NULL)
        buf_append_string(&request, request.data[request.size - 1] == '<' ? ">" : " >");
    if (observation->counts_keys)
        buf_printf(&response, "range_response_count:%llu ", (unsigned long long)observation->response_count);
    buf_printf(&response, "size:%zu", observation->response_size);
    log_warn(node->logger, "apply request took too long", LOG_DURATION("took", took),
             LOG_DURATION("expected-duration", node->config.slow_apply),
             LOG_STRING("prefix", observation->prefix), LOG_STRING("request", buf_string(&request)),
             LOG_STRING("response", buf_string(&response)),
             failed ? LOG_STRING("error", api_error_text(observation->status))
                    : (struct log_field){.kind = LOG_FIELD_ABSENT},
             caller.size > 0 ? LOG_STRING("client", buf_string(&caller))
                             : (struct log_field){.kind = LOG_FIELD_ABSENT},
             LOG_CODE(SLOW_CALL));
    buf_deinit(&caller);
    buf_deinit(&request);
    buf_deinit(&response);
}

void node_observe(struct node *node, const struct node_observation *observation)
{
    if (node->config.now == NULL) return;
    uint64_t now = node_clock(node);
    uint64_t took = now > observation->began ? now - observation->began : 0;
    if (observation->histogram != NULL) metric_observe(observation->histogram, took);
    if (observation->request != NULL && node_is_traced(observation->request->submitted_at, now) &&
        log_quota_spend(&node->traces, node->now / SECOND))
        node_trace_observation(node, observation, now);
    if (node->config.slow_apply <= 0 || took <= (uint64_t)node->config.slow_apply) return;
    metric_add(&node->metrics.slow_applies, 1);
    warn(node, observation, took);
}

const char *node_answer_name(size_t kind)
{
    return kind == NODE_ANSWER_RANGE          ? "Range"
           : kind == NODE_ANSWER_READONLY_TXN ? "ReadonlyTxn"
                                              : node_apply_name((enum node_apply_kind)kind);
}

/* Records how long a request took. A proposal counts as successful if it was applied, even if it returned an
 * error: that is how etcd counts. */
static void count_answer(struct node *node, const struct node_request *request, uint64_t now)
{
    bool is_proposed = request->node.id != 0;
    bool is_good =
        is_proposed ? request->node.applied : request->error == API_OK && request->error_text == NULL;
    size_t kind = node_operation_row(request->operation)->kind;
    if (request->operation == NODE_RANGE)
        kind = NODE_ANSWER_RANGE;
    else if (request->operation == NODE_TXN && !is_proposed && kv_txn_is_read_only(request->message))
        kind = NODE_ANSWER_READONLY_TXN;
    else if (!is_proposed || kind == NODE_APPLY_KINDS)
        return;
    /* A delay that the operator has ordered must not make the member look slow. */
    uint64_t began =
        (uint64_t)(request->node.held_until != 0 ? request->node.held_until : request->submitted_at);
    metric_observe(&node->metrics.answers[kind][is_good], now > began ? now - began : 0);
}

void node_work_begin(struct node_request *request, uint64_t now)
{
    request->node.working_since = now;
    if (request->node.first_worked_at == 0) request->node.first_worked_at = now;
}

static void end_work(struct node_request *request, uint64_t now)
{
    if (request->node.working_since != 0) request->node.worked += now - request->node.working_since;
    request->node.working_since = 0;
}

void node_work_end(const struct node *node, struct node_request *request)
{
    if (request->node.working_since != 0) end_work(request, node_clock(node));
}

void node_observe_answer(struct node *node, struct node_request *request)
{
    const struct node_observer *observer = node->config.observer;
    if (node->config.now == NULL) return;
    uint64_t now = node_clock(node);
    end_work(request, now);
    count_answer(node, request, now);
    if (observer == NULL) return;
    node_account_end(node, request, (int64_t)now);
    observer->on_outcome(observer->context, node,
                         &(const struct node_outcome){
                             .request = request,
                             .began = (int64_t)request->node.first_worked_at,
                             .ended = (int64_t)now,
                             .worked = (int64_t)request->node.worked,
                             .page_time = request->node.page_time,
                             .proposal = request->node.id,
                             .is_applied = request->node.applied,
                             .revision = request->node.revision,
                         });
}

void node_observe_position(struct node *node, enum node_position_event event)
{
    const struct node_observer *observer = node->config.observer;
    if (observer == NULL || node_backend_is_away(node)) return;
    observer->on_position(observer->context, node,
                          &(const struct node_position){.event = event,
                                                        .index = backend_consistent_index(node->backend),
                                                        .revision = mvcc_revision(node->store),
                                                        .next_proposal = node->next_id});
}

void node_ask_observer(struct node *node, struct node_request *request)
{
    const struct node_observer *observer = node->config.observer;
    node_work_begin(request, node_clock(node));
    node_begin_response(node);
    observer->answer(observer->context, node, request, &node->scratch);
    node_reply(node, request, API_OK);
}

int64_t node_now(const struct node *node)
{
    return node->now;
}

const struct lessor *node_lessor(const struct node *node)
{
    return node_backend_is_away(node) ? NULL : node->lessor;
}

void node_visit_leased_keys(const struct node *node,
                            void (*visit)(void *context, struct bytes key, int64_t lease), void *context)
{
    lessor_visit_keys(node->lessor, visit, context);
}

void node_observe_heartbeat(struct node *node, uint64_t to)
{
    struct node_peer *peer = node_find_or_add_peer(node, to);
    int64_t most = 2 * node->config.tick;
    if (peer == NULL) return;
    bool leads_since_then = peer->heartbeat_at > node->leader_since;
    int64_t took = node->now - peer->heartbeat_at;
    peer->heartbeat_at = node->now;
    if (!leads_since_then || took <= most) return;
    metric_add(&node->metrics.heartbeat_send_failures, 1);
    log_warn(node->logger,
             "leader failed to send out heartbeat on time; took too long, leader is overloaded likely from "
             "slow disk",
             LOG_HEX("to", to), LOG_DURATION("heartbeat-interval", node->config.tick),
             LOG_DURATION("expected-duration", most), LOG_DURATION("exceeded-duration", took - most),
             LOG_CODE(LATE_HEARTBEAT));
}

/* The buckets are those of etcd, in nanoseconds. */
void node_init_histograms(struct node_metrics *metrics)
{
    const struct metric_histogram fine = METRIC_HISTOGRAM(100000, 20),
                                  coarse = METRIC_HISTOGRAM(10000000, 15);
    for (size_t i = 0; i < NODE_APPLY_KINDS; i++)
        for (size_t success = 0; success < 2; success++) metrics->apply[i][success] = fine;
    for (size_t success = 0; success < 2; success++) metrics->range[success] = fine;
    for (size_t kind = 0; kind < NODE_ANSWER_KINDS; kind++)
        for (size_t success = 0; success < 2; success++)
            metrics->answers[kind][success] = (struct metric_histogram)METRIC_HISTOGRAM(MILLISECOND, 14);
    metrics->hash = metrics->hash_revision = coarse;
    metrics->lease_ttl = (struct metric_histogram)METRIC_HISTOGRAM(SECOND, 24);
    metrics->compaction_pause = (struct metric_histogram)METRIC_HISTOGRAM(MILLISECOND, 13);
    metrics->compaction_total = (struct metric_histogram)METRIC_HISTOGRAM(100000000, 14);
}
