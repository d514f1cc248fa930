/* A linearizable read must see everything that was acknowledged before it began. One ReadIndex round through the
 * leader returns an index for all waiting reads (Raft dissertation, 6.4).
 *
 *     reads_waiting ─▶ a round begins ─▶ reads_asked ─▶ its answer, or that of a later round ─▶ reads_confirmed
 *
 * Every request for an index has its own id, even if it repeats another one. Its answer confirms only the reads that
 * had begun when it was sent.
 *
 * On a fast network, only one round is in flight at a time, which makes large batches. But a read then waits half a
 * round, on average, before its own round begins. So slow rounds overlap: a new one begins after a tenth of the
 * round-trip time.
 */
#include "node/read_rounds.h"

#include "base/duration.h"
#include "base/log_code.h"
#include "node/propose.h"

enum { NODE_READ_ASKS_MAX = 64 }; /* the most unanswered ReadIndex requests that are remembered */

struct node_rounds {
    uint64_t latest; /* the number of the latest ReadIndex round */
    struct node_read_ask {
        uint64_t id, round;
        int64_t at;
    } asks[NODE_READ_ASKS_MAX]; /* unanswered ReadIndex requests, oldest first */
    size_t ask_count;
    int64_t retry_at;
    /* The duration of the shortest round in this period and in the one before; 0: there was none. */
    int64_t shortest, shortest_before, period_end;
};

void node_rounds_init(struct node *node)
{
    node->rounds = arena_zalloc(node->parts, sizeof(*node->rounds));
}

#define READ_RETRY             (500 * MILLISECOND)
#define OVERLAP_MIN_ROUND_TIME (700 * MICROSECOND)
#define TIMED_PERIOD           SECOND /* the round-trip time is the fastest round in the last two periods */

enum { ROUNDS_PER_ROUND_TRIP = 10, ROUNDS_IN_FLIGHT_MAX = 3 * ROUNDS_PER_ROUND_TRIP };

/* ---- sending ReadIndex requests ---- */

static void forget_asks(struct node *node, size_t count)
{
    node->rounds->ask_count -= count;
    memmove(node->rounds->asks, node->rounds->asks + count,
            node->rounds->ask_count * sizeof(node->rounds->asks[0]));
}

static void ask(struct node *node)
{
    /* Without a leader raft would drop the request, so leave it to the retry. */
    node->rounds->retry_at = node->now + READ_RETRY;
    if (node->soft.lead == RAFT_NONE) return;

    if (node->rounds->ask_count == NODE_READ_ASKS_MAX) forget_asks(node, 1);
    uint64_t id = node_next_id(node);
    node->rounds->asks[node->rounds->ask_count++] =
        (struct node_read_ask){.id = id, .round = node->rounds->latest, .at = node->now};
    struct blob *context = blob_new(sizeof(id));
    be64_put(context->data, id);
    raft_read_index(node->raft, context);
    blob_unref(context);
}

static void begin_round(struct node *node)
{
    struct node_request *request;
    if (TAILQ_EMPTY(&node->queues[QUEUE_READS_ASKED])) node->rounds->ask_count = 0;
    node->rounds->latest++;
    TAILQ_FOREACH (request, &node->queues[QUEUE_READS_WAITING], node.link) {
        request->node.round = node->rounds->latest;
        request->node.asked_at = node->now;
    }
    node_queue_move_all(&node->queues[QUEUE_READS_WAITING], &node->queues[QUEUE_READS_ASKED]);
    ask(node);
}

/* ---- overlapping rounds ---- */

static void note_round_time(struct node *node, int64_t time)
{
    if (node->now >= node->rounds->period_end) {
        node->rounds->shortest_before = node->rounds->shortest;
        node->rounds->shortest = 0;
        node->rounds->period_end = node->now + TIMED_PERIOD;
    }
    if (node->rounds->shortest == 0 || time < node->rounds->shortest)
        node->rounds->shortest = time > 0 ? time : 1;
}

int64_t node_read_wake_at(const struct node *node)
{
    int64_t time = node->rounds->shortest, before = node->rounds->shortest_before;
    if (before != 0 && before < time) time = before;
    if (!node->config.shortcuts || time < OVERLAP_MIN_ROUND_TIME ||
        TAILQ_EMPTY(&node->queues[QUEUE_READS_WAITING]))
        return INT64_MAX;
    if (node->soft.lead == RAFT_NONE || node->rounds->ask_count == 0 ||
        node->rounds->ask_count >= ROUNDS_IN_FLIGHT_MAX)
        return INT64_MAX;
    return node->rounds->asks[node->rounds->ask_count - 1].at + time / ROUNDS_PER_ROUND_TRIP;
}

/* ---- failures ---- */

static void fail(struct node *node, struct node_request *request, enum api_error error)
{
    node_read_give_up(node, request);
    node_queue_remove(request);
    if (node_is_member_change(request)) { /* membership changes have no timeout */
        node_queue_put(&node->queues[QUEUE_CHANGES_HELD], request);
        return;
    }
    node_trace_given_up(node, request);
    node_reply(node, request, error);
}

static bool is_overdue(const struct node *node, const struct node_request *request)
{
    return request != NULL && node->now >= request->node.asked_at + node->request_timeout;
}

/* Whether the round is only for the member's own periodic check that it is up to date. No client suffers if that is
 * slow or fails, so it is neither logged nor counted. */
static bool is_only_own_check(const struct node *node)
{
    const struct node_request *first = TAILQ_FIRST(&node->queues[QUEUE_READS_ASKED]);
    bool is_alone = first != NULL && TAILQ_NEXT(first, node.link) == NULL &&
                    TAILQ_EMPTY(&node->queues[QUEUE_READS_WAITING]);
    return is_alone && first->internal && first->operation == NODE_MEMBER_LIST;
}

static void fail_overdue(struct node *node)
{
    if (!is_only_own_check(node)) {
        log_warn(node->logger,
                 "timed out waiting for read index response (local node might have slow network)",
                 LOG_DURATION("timeout", node->request_timeout), LOG_CODE(FAILED_CALL));
        metric_add(&node->metrics.read_indexes_failed, 1);
    }
    while (is_overdue(node, TAILQ_FIRST(&node->queues[QUEUE_READS_ASKED])))
        fail(node, TAILQ_FIRST(&node->queues[QUEUE_READS_ASKED]), API_ERROR_TIMEOUT);
}

static void ask_again(struct node *node)
{
    if (!is_only_own_check(node)) {
        log_warn(node->logger, "waiting for ReadIndex response took too long, retrying",
                 LOG_UINT("sent-request-id", node->rounds->ask_count == 0
                                                 ? 0
                                                 : node->rounds->asks[node->rounds->ask_count - 1].id),
                 LOG_DURATION("retry-timeout", READ_RETRY), LOG_CODE(SLOW_CALL));
        metric_add(&node->metrics.slow_read_indexes, 1);
    }
    ask(node);
}

/* Times out confirmed reads whose index is still not applied, because the disk hangs or the member is far behind.
 * Clients then try another member. */
static void fail_unapplied(struct node *node)
{
    struct node_request *request;
    while (is_overdue(node, request = TAILQ_FIRST(&node->queues[QUEUE_READS_CONFIRMED])) &&
           request->node.read_index > node->applied)
        fail(node, request, API_ERROR_TIMEOUT);
}

void node_read_advance(struct node *node)
{
    fail_unapplied(node);
    if (TAILQ_EMPTY(&node->queues[QUEUE_READS_ASKED])) {
        if (!TAILQ_EMPTY(&node->queues[QUEUE_READS_WAITING])) begin_round(node);
    } else if (is_overdue(node, TAILQ_FIRST(&node->queues[QUEUE_READS_ASKED]))) {
        fail_overdue(node);
    } else if (node->now >= node_read_wake_at(node)) {
        begin_round(node);
    } else if (node->now >= node->rounds->retry_at) {
        ask_again(node);
    }
}

/* ---- answers to ReadIndex requests ---- */

static void confirm(struct node *node, uint64_t round, uint64_t index)
{
    struct node_request *request = TAILQ_FIRST(&node->queues[QUEUE_READS_ASKED]);
    if (request == NULL || request->node.round > round) return;

    if (index > node->read_index) node->read_index = index;
    if (!node->read_round.waits)
        node->read_round = (struct node_read_round){.asked_at = request->node.asked_at,
                                                    .confirmed_at = node->now,
                                                    .index = node->read_index,
                                                    .applied = node->applied,
                                                    .waits = true};

    while ((request = TAILQ_FIRST(&node->queues[QUEUE_READS_ASKED])) != NULL &&
           request->node.round <= round) {
        request->node.read_index = node->read_index;
        node_wait_for(node, request, node->read_index > node->applied ? WAIT_APPLY : WAIT_PROCESSOR);
        node_queue_remove(request);
        node_queue_put(&node->queues[QUEUE_READS_CONFIRMED], request);
    }
}

void node_read_state(struct node *node, const struct raft_read_state *state)
{
    if (state->context == NULL || state->context->size != sizeof(uint64_t)) return;
    uint64_t id = be64_get(state->context->data);
    for (size_t i = 0; i < node->rounds->ask_count; i++) {
        if (node->rounds->asks[i].id != id) continue;
        uint64_t round = node->rounds->asks[i].round;
        note_round_time(node, node->now - node->rounds->asks[i].at);
        while (i < node->rounds->ask_count && node->rounds->asks[i].round <= round) i++;
        forget_asks(node, i);
        confirm(node, round, state->index);
        return;
    }
}

/* ---- a change of leader ---- */

/* Requeues the confirmed reads whose read index is beyond the commit index, so that they get a new one. The former
 * leader may have given them an uncommitted index, which the log may never reach. */
static void requeue_confirmed(struct node *node)
{
    struct node_request *request;
    while ((request = TAILQ_LAST(&node->queues[QUEUE_READS_CONFIRMED], node_request_queue)) != NULL &&
           request->node.read_index > node->committed) {
        node_queue_remove(request);
        request->node.queue = &node->queues[QUEUE_READS_ASKED];
        TAILQ_INSERT_HEAD(&node->queues[QUEUE_READS_ASKED], request, node.link);
    }
    if (node->read_index > node->committed) node->read_index = node->committed;
    if (node->read_round.index > node->committed) node->read_round.waits = false;
}

/* Fails the waiting reads after a change of leader. With config.shortcuts, only membership changes are affected. */
static void fail_for_new_leader(struct node *node)
{
    bool has_failed = false, is_counted = !is_only_own_check(node);
    for (struct node_request *request = TAILQ_FIRST(&node->queues[QUEUE_READS_ASKED]), *next; request != NULL;
         request = next) {
        next = TAILQ_NEXT(request, node.link);
        if (node->config.shortcuts && !node_is_member_change(request)) continue;
        fail(node, request, API_ERROR_LEADER_CHANGED);
        has_failed = true;
    }
    if (has_failed && is_counted) metric_add(&node->metrics.read_indexes_failed, 1);
}

/* Submits the lease calls in `queue` again after a change of leader. Their round must prove that this member
 * leads, so a read index from another leader is of no use. Nor should they wait for this member's disk before
 * they are forwarded to that leader. */
static void resubmit_lease_calls(struct node *node, enum node_queue queue)
{
    for (struct node_request *request = TAILQ_FIRST(&node->queues[queue]), *next; request != NULL;
         request = next) {
        next = TAILQ_NEXT(request, node.link);
        if (request->operation != NODE_LEASE_KEEP_ALIVE && request->operation != NODE_LEASE_TIME_TO_LIVE)
            continue;
        node_queue_remove(request);
        request->node.read_index = 0;
        node_read_submit(node, request);
        node->more = true;
    }
}

void node_read_leader_changed(struct node *node)
{
    resubmit_lease_calls(node, QUEUE_READS_CONFIRMED);
    resubmit_lease_calls(node, QUEUE_READS_ASKED);
    if (node->soft.role != RAFT_LEADER) resubmit_lease_calls(node, QUEUE_READS_WAITING);
    if (node->config.shortcuts) requeue_confirmed(node);
    /* If no request was sent yet, the round has only waited for a leader, and can go on. */
    if (node->rounds->ask_count > 0) fail_for_new_leader(node);
    node->rounds->ask_count = 0;
    if (!TAILQ_EMPTY(&node->queues[QUEUE_READS_ASKED])) ask(node);
}
