/* Decides whose turn it is when clients ask for more than the member can do. It only delays.
 *
 *     what is short             who waits                                       until
 *     the log                   writes, before they are proposed                they fit the window (window.c)
 *     the time of one run       reads of the database, once they are confirmed  a run has time left (read.c)
 *     memory for responses      both, if their response is large                the budget has room (base/budget.h)
 *
 * Writes and reads each have a fair queue. It shares the work (cost.c) between clients, within a client between its
 * connections, and within a connection between kinds of requests. While nobody waits, requests bypass the queues.
 * Lease renewals, status calls and the server's own requests, such as health checks, always do.
 */
#include "node/node_internal.h"

#include "base/container.h"
#include "base/crc32c.h"
#include "base/number.h"

enum { SMALL_ANSWER = 4096 }; /* needs no memory beyond that of its call */

static bool is_of_client(const struct node_request *request)
{
    return request->identity.origin.client != 0 && !request->internal;
}

/* ---- turns ---- */

static void wait_for_turn(struct node *node, struct node_turns *turns, struct node_request *request,
                          uint32_t cost)
{
    const struct node_origin *origin = &request->identity.origin;
    struct bytes user = node_user(node, &request->identity);
    const uint64_t path[] = {user.size == 0 ? origin->client : crc32c(origin->client, user.data, user.size),
                             (uintptr_t)origin->connection, request->node.demand.kind};
    fair_queue_put(&turns->order, &request->node.turn, path, sizeof(path) / sizeof(path[0]), cost);
    node_queue_put(&turns->requests, request);
}

struct node_request *node_next_turn(const struct node_turns *turns)
{
    return turns->order.count == 0
               ? NULL
               : CONTAINER(fair_queue_first(&turns->order), struct node_request, node.turn);
}

void node_take_turn(struct node_turns *turns)
{
    node_queue_remove(CONTAINER(fair_queue_take(&turns->order), struct node_request, node.turn));
}

/* ---- memory ---- */

bool node_reserve_answer(struct node *node, struct node_request *request, uint64_t size)
{
    struct budget_claim *claim = &request->memory;
    if (size <= SMALL_ANSWER || claim->account == NULL || size / 2 <= claim->size) return true;
    if (budget_claim(&node->admission.claims, claim, (size_t)size, node_demand_of(node, request).kind))
        return true;
    node_queue_put(&node->admission.without_memory, request);
    return false;
}

static void on_memory(void *context, struct budget_claim *claim)
{
    struct node *node = context;
    struct node_request *request = CONTAINER(claim, struct node_request, memory);
    request->node.excused = node->now - request->submitted_at;
    node_queue_remove(request);
    if (request->node.is_write)
        wait_for_turn(node, &node->admission.writes, request, 1); /* it has paid for its turn */
    else
        node_queue_put(&node->reads_local, request);
}

void node_admission_end(struct node *node, struct node_request *request)
{
    struct node_turns *turns = request->node.is_write ? &node->admission.writes : &node->admission.reads;
    size_t size = node_response_size(request);
    if (fair_item_waits(&request->node.turn)) fair_queue_remove(&turns->order, &request->node.turn);
    budget_set(&request->memory, size <= SMALL_ANSWER ? 0 : size);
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
    struct node_turns *reads = &node->admission.reads;
    node_window_sees(node, 0);
    bool is_free = reads->order.count == 0 && node_may_read_more(node);
    if (is_free || request->internal || !may_read_much(request)) return true;
    request->node.demand = node_demand_of(node, request);
    wait_for_turn(node, reads, request, request->node.demand.work);
    return false;
}

/* ---- writes ---- */

/* Waiting for memory, or behind writes that succeed, does not count toward the request timeout. */
static int64_t stuck_since(const struct node *node, const struct node_request *request)
{
    return max_int64(request->submitted_at + request->node.excused, node->window.applied_at);
}

static void propose(struct node *node, struct node_request *request, uint32_t cost, enum node_lane lane)
{
    if (!node_reserve_answer(node, request, node_expected_answer(node, request->node.demand))) return;
    request->node.excused = stuck_since(node, request) - request->submitted_at;
    node_propose(node, request);
    if (request->node.id != 0) node_window_enter(node, (struct node_windowed){request->node.id, cost, lane});
}

void node_admit_write(struct node *node, struct node_request *request)
{
    struct node_turns *writes = &node->admission.writes;
    request->node.is_write = true;
    if (!is_of_client(request) || node_refuses_proposals(node, request)) {
        node_propose(node, request);
        return;
    }

    request->node.demand = node_demand_of(node, request);
    uint32_t cost = node_write_cost(node, request->node.demand);
    node_window_sees(node, request->identity.origin.client ^ request->node.demand.kind);
    enum node_lane lane = writes->order.count == 0 ? node_window_lane(node, cost) : NODE_LANE_NONE;
    if (lane == NODE_LANE_NONE) {
        bool has_queue = writes->order.count > 0;
        wait_for_turn(node, writes, request, cost);
        if (!has_queue || !fair_item_leads(&request->node.turn) || !node_window_has_express_room(node, cost))
            return;
        fair_queue_remove(&writes->order, &request->node.turn);
        node_queue_remove(request);
        lane = NODE_LANE_EXPRESS;
    }
    propose(node, request, cost, lane);
}

bool node_admit_waiting_writes(struct node *node)
{
    struct node_request *request;
    bool has_admitted = false;
    while ((request = node_next_turn(&node->admission.writes)) != NULL && !node_cannot_propose(node) &&
           !node_refuses_proposals(node, request)) {
        uint32_t cost = node_write_cost(node, request->node.demand);
        enum node_lane lane = node_window_lane(node, cost);
        if (lane == NODE_LANE_NONE) break;
        node_take_turn(&node->admission.writes);
        propose(node, request, cost, lane);
        has_admitted = true;
    }
    return has_admitted;
}

static void expire_writes(struct node *node)
{
    struct node_request *request;
    while ((request = TAILQ_FIRST(&node->admission.writes.requests)) != NULL &&
           node->now - stuck_since(node, request) >= node->request_timeout) {
        node_queue_remove(request);
        metric_add(&node->metrics.proposals_failed, 1);
        node_reply(node, request,
                   node_cannot_propose(node) ? API_ERROR_DEADLINE_EXCEEDED : API_ERROR_TIMEOUT);
    }
}

void node_admission_run(struct node *node)
{
    struct node_admission *admission = &node->admission;
    expire_writes(node);
    node_window_forget_lost(node);
    if (admission->claims.count > 0 && node->now >= admission->poll_at) {
        admission->poll_at = node->now + BUDGET_POLL;
        budget_grant(&admission->claims, on_memory, node);
    }
    node_admit_waiting_writes(node);
}
