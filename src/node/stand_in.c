/* The stand-in is a second thread that keeps raft running while the node is busy with one long step, so that
 * heartbeats, votes and log writes go on. The node lends it raft around each step that may be long:
 *
 *     the node       ─ node_lend_raft ─▶ one entry, one read, watchers that catch up ─▶ node_reclaim_raft ─
 *     the stand-in                         ticks, messages, log writes
 *
 * The stand-in owns raft, the fence, the in-memory log, the progress of log writes, the queue of entries to apply,
 * what is known about snapshots, the peers' reports, the state of the disk, and the outboxes for the log and for peers. The node owns
 * everything else. Both may read what only changes while raft is not lent: the cluster, the time, the applied index,
 * the size of the backend, and node_pipeline.
 *
 * What raft reports for the rest of the node (a new leader, term or commit index, confirmed reads) is deferred
 * until the next node_tick. Until then no further entry is applied.
 *
 * While raft is lent, node->raft is NULL outside the steps of the stand-in. So work that uses it by mistake
 * fails in every test, instead of racing once in a while.
 *
 * Requests, received snapshots and SIGTERM wait for the long step. A follower still forwards lease renewals, unless
 * authentication is enabled.
 */
#include "node/stand_in.h"

#include "node/fence.h"
#include "node/healing.h"
#include "node/peers.h"
#include "node/persist.h"
#include "node/stall.h"

#include <assert.h>
#include <stdlib.h>

struct node_stand_in {
    struct raft *raft;             /* set while raft is lent */
    struct node_pipeline pipeline; /* a copy for the node to read while raft is lent */
    bool is_in_step;
    STAILQ_HEAD(, node_deferred_ready) deferred; /* raft's state changes, for the next node_tick */
    /* Requests that are submitted before `until` may have waited since `since`, because of a long run. */
    struct node_stall_allowance {
        int64_t since, until;
        int64_t since_until; /* a long run that begins before this time does not change `since` */
    } allowance;
};

void node_stand_in_init(struct node *node)
{
    node->stand_in = arena_zalloc(node->parts, sizeof(*node->stand_in));
    STAILQ_INIT(&node->stand_in->deferred);
}

struct node_deferred_ready {
    struct raft_ready ready; /* its messages have already been routed */
    STAILQ_ENTRY(node_deferred_ready) link;
};

/* ---- the node's side ---- */

void node_lend_raft(struct node *node)
{
    assert(node->stand_in->raft == NULL);
    node->stand_in->pipeline = node_pipeline(node);
    node->stand_in->raft = node->raft;
    node->raft = NULL;
    if (node->config.lend_raft != NULL) node->config.lend_raft(node->config.stand_in_context);
}

void node_reclaim_raft(struct node *node)
{
    if (node->config.reclaim_raft != NULL && node->config.reclaim_raft(node->config.stand_in_context))
        node->run_is_long = node->more = true;
    node->raft = node->stand_in->raft;
    node->stand_in->raft = NULL;
}

/* Backdates lease renewals after a long run, so that the stall expires no lease. Until allowance->until, a renewal
 * counts as having arrived at allowance->since. That period lasts as long as the run did, up to the request timeout:
 * renewals may be queued outside the node, at members that apply the same entries, or behind others on their streams.
 * If long runs follow each other, `since` still advances, so that leases do expire. */
static void extend_stall_allowance(struct node *node, int64_t now)
{
    struct node_stall_allowance *allowance = &node->stand_in->allowance;
    int64_t took = now - node->now;
    int64_t until = now + (took < node->request_timeout ? took : node->request_timeout);
    if (until > allowance->until) allowance->until = until;
    if (node->now < allowance->since_until) return;
    allowance->since = node->now;
    allowance->since_until = until;
}

int64_t node_arrival(const struct node *node)
{
    return node->now < node->stand_in->allowance.until ? node->stand_in->allowance.since : node->now;
}

static void drop_first_deferred(struct node *node)
{
    struct node_deferred_ready *deferred = STAILQ_FIRST(&node->stand_in->deferred);
    STAILQ_REMOVE_HEAD(&node->stand_in->deferred, link);
    raft_ready_deinit(&deferred->ready);
    free(deferred);
}

void node_end_long_run(struct node *node, int64_t now)
{
    node->run_is_long = false;
    extend_stall_allowance(node, now);
    /* Reset the disk and heartbeat timestamps, which are stale: the stand-in neither advances node->now nor records
     * the heartbeats that it sends. */
    node_disk_end_long_run(node, now);
    for (size_t i = 0; i < node->peer_count; i++) node->peers[i].heartbeat_at = 0;
    node->now = now;
    for (; !STAILQ_EMPTY(&node->stand_in->deferred); drop_first_deferred(node))
        node_take_states(node, &STAILQ_FIRST(&node->stand_in->deferred)->ready);
    node_stall_end_long_run(node);
}

void node_drop_deferred_readies(struct node *node)
{
    while (!STAILQ_EMPTY(&node->stand_in->deferred)) drop_first_deferred(node);
}

/* ---- the stand-in's side ---- */

void node_stand_in_begin(struct node *node, int64_t now)
{
    if (node->stand_in->raft != NULL) node->raft = node->stand_in->raft;
    node->stand_in->is_in_step = true;
    if (now < node->next_tick) return;
    node->next_tick = now + node->config.tick;
    raft_tick(node->raft);
    node_stall_stand_in_tick(node);
}

/* Renewals are not forwarded while authentication is enabled: the leader relies on this member to check permissions,
 * and that needs the applied state. */
static bool can_forward(struct node *node, const struct node_request *request)
{
    return request->operation == NODE_LEASE_KEEP_ALIVE &&
           raft_status(node->raft).soft_state.role != RAFT_LEADER &&
           metric_gauge_read(&node->metrics.auth_enabled) == 0;
}

bool node_stand_in_refers(struct node *node, struct node_request *request, int64_t now)
{
    if (can_forward(node, request)) {
        node_reset_request(request, now);
        request->error = API_ERROR_NO_LEADER;
        request->for_leader = true;
        request->leader = raft_status(node->raft).soft_state.lead;
        return true;
    }
    if (request->internal || !node_stall_blocks_node(node)) return false;
    node_reset_request(request, now);
    request->error = API_ERROR_UNFIT;
    return true;
}

static void take_ready(struct node *node)
{
    struct raft_ready ready;
    raft_take_ready(node->raft, &ready);
    node_route_messages(node, &ready.messages);
    raft_messages_deinit(&ready.messages);
    ready.messages = (struct raft_messages){0};

    if (!ready.has_soft_state && !ready.has_hard_state && ready.read_states.count == 0) {
        raft_ready_deinit(&ready);
        return;
    }
    struct node_deferred_ready *deferred = mem_alloc(sizeof(*deferred));
    deferred->ready = ready;
    STAILQ_INSERT_TAIL(&node->stand_in->deferred, deferred, link);
}

struct error *node_stand_in_end(struct node *node, struct node_ready *ready)
{
    struct error *error = node_check_fence(node);
    *ready = (struct node_ready){.wake_at = node->next_tick, .withdraws = node_withdraws(node)};
    if (error == NULL) {
        /* The server forwards lease renewals to the leader that this gauge names. */
        metric_set(&node->metrics.leader, (int64_t)raft_status(node->raft).soft_state.lead);
        while (raft_has_ready(node->raft)) take_ready(node);
        ready->log_writes = node_outbox_take(&node->log_writes);
        ready->peer_messages = node_outbox_take(&node->peer_messages);
    }
    node->stand_in->is_in_step = false;
    if (node->stand_in->raft != NULL) node->raft = NULL;
    return error;
}

bool node_stands_in(const struct node *node)
{
    return node->stand_in->is_in_step;
}

struct node_pipeline node_pipeline(const struct node *node)
{
    return node->stand_in->raft != NULL ? node->stand_in->pipeline : node_current_pipeline(node);
}
