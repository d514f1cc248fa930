/* Attributes the latency of clients' requests to what they wait for (api/wait.h). No decision depends on it.
 *
 * A request records what it waits for, and up to when its time has been counted. More is counted when it enters
 * another stage, when it is answered, and at each tick during a long wait. No extra clock is read. The stages are:
 *
 *     a write   processor ─▶ quorum, but log while this member's log is synced ─▶ apply, once raft hands it out
 *     a read    processor ─▶ quorum ─▶ apply, but log while this member's log is synced ─▶ processor ⇄ pages
 */
#include "base/number.h"
#include "node/node_internal.h"

#include "node/stand_in.h"

/* Adds without an atomic read-modify-write, which is safe because only the node's thread writes these counters. */
static void add(metric_counter *counter, int64_t amount)
{
    atomic_store_explicit(counter, metric_read(counter) + (uint64_t)amount, memory_order_relaxed);
}

/* How much of the time from `from` to `until` overlaps the log's latest or current sync. Earlier syncs are not
 * remembered: a request that waited for one of them would have moved on when that sync ended. */
static int64_t log_time(const struct node_pipeline *pipeline, int64_t from, int64_t until)
{
    int64_t last =
        clamp_int64(pipeline->synced_at, from, until) - clamp_int64(pipeline->synced_from, from, until);
    int64_t present = until - clamp_int64(pipeline->syncing_since, from, until);
    return last > present ? last : present;
}

/* Whether the request is a write that was proposed or is still queued for admission. A queued write counts as
 * waiting for the same things as the writes ahead of it. */
static bool waits_for_log(const struct node *node, const struct node_request *request)
{
    return request->node.id != 0 || request->node.queue == &node->queues[QUEUE_FAIR_WRITES];
}

/* Counts the time spent waiting for the quorum, the log and the apply queue. Returns when the node began to work on
 * the request, or `until`. */
static int64_t account_consensus(struct node *node, const struct node_request *request, int64_t from,
                                 int64_t until)
{
    metric_counter *waited = node->metrics.waited;
    const struct node_pipeline pipeline = node_pipeline(node);
    int64_t began = (int64_t)request->node.first_worked_at, log;
    began = began == 0 ? until : clamp_int64(began, from, until);

    if (waits_for_log(node, request)) {
        int64_t agreed = clamp_int64(pipeline.handed_at, from, began);
        log = log_time(&pipeline, from, agreed);
        add(&waited[WAIT_QUORUM], agreed - from - log);
        add(&waited[WAIT_APPLY], until - agreed);
        began = until;
    } else {
        log = request->node.wait == WAIT_APPLY ? log_time(&pipeline, from, began) : 0;
        add(&waited[request->node.wait], began - from - log);
    }
    add(&waited[WAIT_LOG], log);
    return began;
}

static void account(struct node *node, struct node_request *request, int64_t until)
{
    const struct node_origin *origin = &request->identity.origin;
    if (!origin->is_accounted || request->is_trial) return;

    int64_t from = origin->began != 0 ? origin->began : request->submitted_at;
    if (from < request->accounted_until) from = request->accounted_until;
    if (until <= from) return;
    /* Count the time before submission. A new request waited for the processor. A resubmitted one waited for its
     * client to read earlier responses. */
    if (from < request->submitted_at) {
        add(&node->metrics.waited[request->accounted_until == 0 ? WAIT_PROCESSOR : WAIT_READER],
            request->submitted_at - from);
        from = request->submitted_at;
    }

    request->accounted_until = until;
    if (waits_for_log(node, request) || request->node.wait == WAIT_QUORUM || request->node.wait == WAIT_APPLY)
        from = account_consensus(node, request, from, until);
    if (request->node.wait == WAIT_PAGES) request->node.page_time += until - from;
    if (until > from)
        add(&node->metrics.waited[request->node.wait == WAIT_PAGES ? WAIT_PAGES : WAIT_PROCESSOR],
            until - from);
}

void node_wait_for(struct node *node, struct node_request *request, enum wait wait)
{
    account(node, request, node->now);
    request->node.wait = wait;
}

void node_account_end(struct node *node, struct node_request *request, int64_t now)
{
    account(node, request, now);
    add(&node->metrics.accounted_calls,
        request->identity.origin.is_accounted && !request->is_trial && request->part != NODE_LATER_PART);
}

void node_account_waiting(struct node *node)
{
    static const enum node_queue queues[] = {QUEUE_PROPOSED,
                                             QUEUE_COMPACTIONS,
                                             QUEUE_READS_WAITING,
                                             QUEUE_READS_ASKED,
                                             QUEUE_READS_CONFIRMED,
                                             QUEUE_READS_LOCAL,
                                             QUEUE_FAIR_WRITES,
                                             QUEUE_FAIR_READS,
                                             QUEUE_WRITES_WITHOUT_MEMORY,
                                             QUEUE_READS_WITHOUT_MEMORY,
                                             QUEUE_JOBS,
                                             QUEUE_WRITES_BEHIND,
                                             QUEUE_PAGES_MISSED,
                                             QUEUE_PAGES_FETCHING};
    const struct node_observer *observer = node->config.observer;
    if (observer == NULL || observer->on_tick == NULL) return;
    for (size_t i = 0; i < sizeof(queues) / sizeof(queues[0]); i++) {
        struct node_request *request = TAILQ_FIRST(&node->queues[queues[i]]);
        for (; request != NULL && request->submitted_at < node->now - node->config.tick;
             request = TAILQ_NEXT(request, node.link))
            account(node, request, node->now);
    }
    observer->on_tick(observer->context, node);
}
