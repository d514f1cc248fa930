/* The queues in which requests wait when clients ask for more than the member can do.
 *
 *     what is short             who waits                                       until
 *     the log                   writes, before they are proposed                they are admitted (admission.h)
 *     the time of one run       reads of the database, once they are confirmed  a run has time left (read.c)
 *     memory for responses      both, if their response is large                the budget has room (base/budget.h)
 *
 * Writes and reads each have a fair queue. It shares the work (cost.c) between clients, within a client between its
 * connections, and within a connection between kinds of requests. While nobody waits, requests bypass the queues.
 * Lease renewals, status calls and the server's own requests, such as health checks, always do.
 */
#include "node/queuing.h"

#include "base/container.h"
#include "base/crc32c.h"
#include "base/number.h"
#include "node/cost.h"
#include "node/jobs.h"
#include "node/lost_files.h"
#include "node/prefetch.h"
#include "node/propose.h"
#include "node/response_limit.h"
#include "node/snapshot.h"
#include "node/stall.h"
#include "node/write_order.h"

struct node_queuing {
    struct admission *admission; /* orders the writes */
    struct fair_queue read_order;
    /* start of the idle time not yet reported to `admission`; applying entries moves it forward */
    int64_t idle_since;
    int64_t progress_at; /* when a proposal was last applied, or became the only one in flight */

    struct budget_queue claims; /* the claims of the requests that wait for memory */
    int64_t poll_at;
};

void node_queuing_init(struct node *node)
{
    node->queuing = arena_zalloc(node->parts, sizeof(*node->queuing));
    node->queuing->admission = admission_new(node->config.limits.admission);
}

/* A response of up to this many bytes is built without claiming memory; it is counted only once it waits to
 * be sent. */
enum { SMALL_ANSWER_BYTES = 4096 };

static bool is_of_client(const struct node_request *request)
{
    return request->identity.origin.client != 0 && !request->internal;
}

static struct admission_flow flow_of(struct node *node, const struct node_request *request)
{
    const struct node_origin *origin = &request->identity.origin;
    struct bytes user = node_user(node, &request->identity);
    return (struct admission_flow){{
        [ADMISSION_CLIENT] = user.size == 0 ? origin->client : crc32c(origin->client, user.data, user.size),
        [ADMISSION_CONNECTION] = (uintptr_t)origin->connection,
        [ADMISSION_KIND] = request->node.demand.kind,
    }};
}

/* ---- memory for responses ---- */

bool node_reserve_answer(struct node *node, struct node_request *request, uint64_t size)
{
    struct budget_claim *claim = &request->memory;
    if (size <= SMALL_ANSWER_BYTES || claim->account == NULL || budget_covers(claim, (size_t)size))
        return true;
    budget_choose(claim, request->identity.origin.responses, (size_t)size);
    if (budget_claim(&node->queuing->claims, claim, (size_t)size, node_demand_of(node, request).kind))
        return true;
    node_queue_put(request->node.is_write ? &node->queues[QUEUE_WRITES_WITHOUT_MEMORY]
                                          : &node->queues[QUEUE_READS_WITHOUT_MEMORY],
                   request);
    return false;
}

static void on_memory(void *context, struct budget_claim *claim)
{
    struct node *node = context;
    struct node_request *request = CONTAINER(claim, struct node_request, memory);
    node_queue_remove(request);
    node_queue_put(request->node.is_write ? &node->queues[QUEUE_FAIR_WRITES]
                                          : &node->queues[QUEUE_READS_LOCAL],
                   request);
    if (request->node.is_write)
        admission_requeue(node->queuing->admission, &request->node.ticket, flow_of(node, request));
}

void node_queuing_end(struct node *node, struct node_request *request)
{
    struct admission_ticket *ticket = &request->node.ticket;
    node_end_turn(node, request);
    if (fair_item_waits(&ticket->item) && request->node.is_write)
        admission_withdraw(node->queuing->admission, ticket);
    else if (fair_item_waits(&ticket->item))
        fair_queue_remove(&node->queuing->read_order, &ticket->item);

    size_t size = node_response_size(request);
    budget_choose(&request->memory, request->identity.origin.responses, size);
    if (size > SMALL_ANSWER_BYTES) budget_set(&request->memory, size);
}

/* ---- reads ---- */

static bool may_read_much(const struct node_request *request)
{
    enum node_operation operation = request->operation;
    return operation == NODE_RANGE || (operation == NODE_TXN && !request->node.is_write) ||
           operation == NODE_USAGE || operation == NODE_LEASE_LEASES || operation == NODE_LEASE_TIME_TO_LIVE;
}

bool node_admit_read(struct node *node, struct node_request *request)
{
    struct fair_queue *order = &node->queuing->read_order;
    bool is_free = order->count == 0 && node_may_read_more(node);
    if (is_free || request->internal || !may_read_much(request)) return true;

    request->node.demand = node_demand_of(node, request);
    const struct admission_flow flow = flow_of(node, request);
    fair_queue_put(order, &request->node.ticket.item, flow.path, ADMISSION_LEVELS, request->node.demand.work);
    node_queue_put(&node->queues[QUEUE_FAIR_READS], request);
    return false;
}

struct node_request *node_next_read(const struct node *node)
{
    if (node->queuing->read_order.count == 0) return NULL;
    return CONTAINER(fair_queue_first(&node->queuing->read_order), struct node_request, node.ticket.item);
}

void node_take_next_read(struct node *node)
{
    node_queue_remove(
        CONTAINER(fair_queue_take(&node->queuing->read_order), struct node_request, node.ticket.item));
}

/* ---- writes ---- */

/* Fails a queued write that has waited for the request timeout. Its client's lock may have expired by now. */
static bool expire(struct node *node, struct node_request *request)
{
    if (node->now - request->submitted_at < node->request_timeout) return false;
    node_queue_remove(request);
    metric_add(&node->metrics.proposals_failed, 1);
    node_reply(node, request, node_cannot_propose(node) ? API_ERROR_DEADLINE_EXCEEDED : API_ERROR_TIMEOUT);
    return true;
}

static void expire_oldest(struct node *node, struct node_request_queue *queue)
{
    while (!TAILQ_EMPTY(queue) && expire(node, TAILQ_FIRST(queue))) continue;
}

static void expire_writes_in(struct node *node, enum node_queue queue)
{
    struct node_request *request, *next;
    for (request = TAILQ_FIRST(&node->queues[queue]); request != NULL; request = next) {
        next = TAILQ_NEXT(request, node.link);
        if (request->node.is_write) expire(node, request);
    }
}

void node_expire_writes_without_pages(struct node *node)
{
    expire_oldest(node, &node->queues[QUEUE_WRITES_BEHIND]);
    expire_writes_in(node, QUEUE_PAGES_MISSED);
    expire_writes_in(node, QUEUE_PAGES_FETCHING);
}

static void propose(struct node *node, struct node_request *request)
{
    struct node_queuing *queuing = node->queuing;
    if (!node_response_limit_passes(node, request)) return;
    bool is_measured = request->node.sizing == NODE_SIZING_DONE;
    uint64_t bytes =
        is_measured ? request->node.response_bytes : node_expected_answer(node, request->node.demand);
    if (!node_reserve_answer(node, request, bytes)) return;
    request->node.queued_for = node->now - request->submitted_at;
    node_propose(node, request);
    if (request->node.id == 0) return;

    node_end_turn(node, request);
    if (!admission_has_in_flight(queuing->admission)) queuing->progress_at = node->now;
    admission_proposed(queuing->admission, &request->node.ticket, request->node.id);
}

/* Reports to `admission` how long the member has had nothing to apply. Call it before admitting anything, so
 * that earlier idle time does not reduce the backlog of later writes. */
static void report_idle_time(struct node *node)
{
    struct node_queuing *queuing = node->queuing;
    if (node->now <= queuing->idle_since) return;
    if (STAILQ_EMPTY(&node->apply_queue))
        admission_idled(queuing->admission, node->now - queuing->idle_since);
    queuing->idle_since = node->now;
}

void node_admit_write(struct node *node, struct node_request *request)
{
    request->node.is_write = true;
    bool would_be_lost = node_lost_files_refuse(node, node_operation_row(request->operation)->field);
    if (would_be_lost || (node_stall_blocks_writes(node) && !request->internal)) {
        node_reply(node, request, API_ERROR_UNFIT);
        return;
    }
    if (!is_of_client(request) || node_refuses_proposals(node, request)) {
        node_propose(node, request);
        return;
    }

    report_idle_time(node);
    request->node.demand = node_demand_of(node, request);
    if (node_write_waits_for_pages(node, request)) return;
    request->node.ticket.work = node_write_cost(node, request->node.demand);
    request->node.ticket.bytes = (uint32_t)request->raw.size;
    if (admission_admit_at_once(node->queuing->admission, &request->node.ticket) ||
        admission_queue(node->queuing->admission, &request->node.ticket, flow_of(node, request))) {
        propose(node, request);
        return;
    }

    /* Once it is admitted, it is too late to hold up the writes that have been queued behind it. */
    if (node_may_wait_for_measure(node, request)) node_keep_turn(node, request);
    node_queue_put(&node->queues[QUEUE_FAIR_WRITES], request);
}

/* The applied bytes that wait for a database commit. Returns 0 unless a commit is in flight or about to
 * begin, because a write that was held back would then wait for nothing. */
static uint64_t uncommitted_bytes(const struct node *node)
{
    if (node_backend_is_away(node)) return 0;
    bool will_commit = backend_pending_operations(node->backend) > 0 && !node_is_installing(node) &&
                       !node_needs_repair(node);
    return will_commit || backend_in_flight(node->backend) ? backend_pending_bytes(node->backend) : 0;
}

static void report_uncommitted(struct node *node)
{
    admission_set_uncommitted(node->queuing->admission, uncommitted_bytes(node),
                              node->config.limits.backend_memory_bytes);
}

void node_queuing_committed(struct node *node)
{
    report_uncommitted(node);
    admission_committed(node->queuing->admission);
}

bool node_database_lags(const struct node *node)
{
    return admission_database_lags(node->queuing->admission);
}

bool node_admit_waiting_writes(struct node *node)
{
    struct admission *admission = node->queuing->admission;
    struct admission_ticket *ticket;
    bool has_admitted = false;
    report_uncommitted(node);
    while ((ticket = admission_first(admission)) != NULL && !node_cannot_propose(node)) {
        struct node_request *request = CONTAINER(ticket, struct node_request, node.ticket);
        /* Check the timeout here too: a write that has waited for memory is queued behind younger ones, where
         * expire_oldest misses it. */
        if (expire(node, request)) continue;
        ticket->work = node_write_cost(node, request->node.demand);
        if (node_refuses_proposals(node, request) || !admission_admit_first(admission)) break;
        node_queue_remove(request);
        propose(node, request);
        has_admitted = true;
    }
    return has_admitted;
}

/* Proposals keep their order, so earlier ones that are still missing were lost or withdrawn. */
void node_queuing_applied(struct node *node, uint64_t id)
{
    if (!node_proposal_is_of(id, node->config.member_id) || id >= node->next_id) return;
    admission_settled(node->queuing->admission, id);
    node->queuing->progress_at = node->now;
}

void node_queuing_worked(struct node *node, int64_t time)
{
    node->queuing->idle_since += time;
}

/* Stops counting proposals as in flight once they are overdue, because nothing reports a proposal that was
 * lost on its way or skipped by a snapshot. */
static void forget_lost_proposals(struct node *node)
{
    int64_t progress_at = node->queuing->progress_at;
    bool is_overdue =
        node->now - progress_at >= node_election_timeout(node) || node->leader_since > progress_at;
    if (is_overdue && node->applied >= node->committed && node_proposal_count(node) == 0)
        admission_settled(node->queuing->admission, UINT64_MAX);
}

void node_queuing_run(struct node *node)
{
    struct node_queuing *queuing = node->queuing;
    expire_oldest(node, &node->queues[QUEUE_FAIR_WRITES]);
    expire_oldest(node, &node->queues[QUEUE_WRITES_WITHOUT_MEMORY]);
    report_idle_time(node);
    forget_lost_proposals(node);
    if (queuing->claims.count > 0 && node->now >= queuing->poll_at) {
        queuing->poll_at = node->now + BUDGET_POLL;
        budget_grant(&queuing->claims, on_memory, node);
    }
    node_admit_waiting_writes(node);
    node_dispatch_due_writes(node);
}

int64_t node_queuing_wake_at(const struct node *node)
{
    const struct node_queuing *queuing = node->queuing;
    if (!TAILQ_EMPTY(&node->queues[QUEUE_WRITES_DUE])) return node->now;
    if (node->run_is_long && !TAILQ_EMPTY(&node->queues[QUEUE_FAIR_WRITES])) return node->now;
    int64_t at = queuing->claims.count > 0 ? queuing->poll_at : INT64_MAX;
    int64_t pause = STAILQ_EMPTY(&node->apply_queue) ? admission_retry_after(queuing->admission) : INT64_MAX;
    return pause == INT64_MAX ? at : min_int64(at, queuing->idle_since + pause);
}

void node_queuing_deinit(struct node *node)
{
    admission_free(node->queuing->admission);
}

size_t node_queued_writes(const struct node *node)
{
    return admission_waiting(node->queuing->admission);
}

size_t node_held_back_writes(const struct node *node)
{
    return admission_held_back(node->queuing->admission);
}

size_t node_queued_reads(const struct node *node)
{
    return node->queuing->read_order.count;
}
