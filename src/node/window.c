/* How much work this member may have proposed and not yet applied.
 *
 * Entries are applied in the order of the log, so whatever is proposed delays all later requests, at every member. The
 * window keeps that delay short. Yet it must hold the work of a whole round trip through disks and network, or the
 * cluster would idle. So one proposal at a time is timed, and as in TCP Vegas, a full window grows or shrinks until
 *
 *     a round trip = 2 × that of an idle cluster + QUEUE_DELAY
 *
 * Single round trips scatter widely on a busy machine. So the size moves by an eighth, and doubles or halves only after
 * several in a row were far off. A window that swings leaves the cluster idle and clients waiting in turn.
 *
 * Longer queues make larger batches, which are cheaper. So while one client sends one kind of write, and nobody else is
 * there to suffer, LONE_DELAY is allowed.
 *
 * Disks vary, so the idle latency is the mean of a few round trips in a row. Any such sample can lower it. Only one that
 * met hardly any other work can raise it, so that it never includes a queue. If disks or network have become slower,
 * the window shrinks until there is one. And as in BBR, it shrinks now and then to see whether they have become faster.
 */
#include "node/node_internal.h"

#include "base/array.h"
#include "base/number.h"

#define QUEUE_DELAY (12 * MILLISECOND)
#define LONE_DELAY  (50 * MILLISECOND)
#define LONE_AFTER  (3 * SECOND)
#define ANSWER_TIME (8 * MICROSECOND) /* to send one response */

enum {
    SAMPLE_ROUNDS = 4,
    PROBE_SAMPLES = 64,
    FAST_ROUNDS_TO_DOUBLE = 4,
    SLOW_ROUNDS_TO_HALVE = 2,
    SLOWDOWN_MAX = 32, /* how much longer than its cost a write may take on slow machines */
};

/* ---- its size ---- */

static bool probes(const struct node_window *window)
{
    return window->idle_latency > QUEUE_DELAY && window->samples % PROBE_SAMPLES == 0;
}

static void learn_idle_latency(struct node_window *window, int64_t latency, bool is_quiet)
{
    struct node_latency_sample *sample = &window->sample;
    sample->sum += latency;
    sample->cost += window->round.cost;
    sample->slowest = max_int64(sample->slowest, latency);
    sample->has_met_work = sample->has_met_work || !is_quiet;
    if (++sample->rounds < SAMPLE_ROUNDS) return;

    int64_t mean = (sample->sum - sample->slowest) / (SAMPLE_ROUNDS - 1); /* one stall does not count */
    int64_t least = sample->has_met_work ? 0 : mean - SLOWDOWN_MAX * sample->cost / SAMPLE_ROUNDS;
    window->idle_latency = clamp_int64(window->idle_latency, least, mean);
    *sample = (struct node_latency_sample){0};
    window->samples++;
}

static void end_round(struct node *node)
{
    struct node_window *window = &node->window;
    const struct node_limits *limits = &node->config.limits;
    int64_t latency = node->now - window->round.began, filled = window->filled[NODE_LANE_SHARED];
    int64_t met = max_int64((int64_t)(node->costs.applied - window->round.applied_before), filled);
    learn_idle_latency(window, latency,
                       met <= 2 * limits->window_least * (int64_t)cluster_member_count(node->cluster));

    /* The timing ends at applying, but a client also waits for the responses that are sent before its own. */
    latency += (int64_t)(window->end - window->first) * ANSWER_TIME;
    int64_t delay = node->now - window->company_at > LONE_AFTER ? LONE_DELAY : QUEUE_DELAY;
    int64_t target = 2 * window->idle_latency + delay, size = window->size;
    window->fast_rounds = latency < target * 2 / 3 ? window->fast_rounds + 1 : 0;
    window->slow_rounds = latency > target * 2 ? window->slow_rounds + 1 : 0;
    if (latency > target && (window->round.was_full || filled > size / 8))
        size = window->slow_rounds >= SLOW_ROUNDS_TO_HALVE ? size / 2 : size * 7 / 8;
    else if (window->round.was_full)
        size = window->fast_rounds >= FAST_ROUNDS_TO_DOUBLE ? size * 2 : size * 9 / 8;
    window->size = clamp_int64(size, limits->window_least, limits->window_most);
    window->round = (struct node_round_trip){0};
}

void node_window_sees(struct node *node, uint32_t flow)
{
    struct node_window *window = &node->window;
    if (flow != window->last_flow && window->first < window->end) window->company_at = node->now;
    window->last_flow = flow;
}

/* ---- proposals ---- */

/* Applying stops altogether when the database falls too far behind. Well before that, only the express lane goes on. */
static bool database_lags(const struct node *node)
{
    return !node_backend_is_away(node) && backend_in_flight(node->backend) &&
           backend_pending_bytes(node->backend) > node->config.limits.backend_memory_bytes / 2;
}

enum node_lane node_window_lane(struct node *node, uint32_t cost)
{
    struct node_window *window = &node->window;
    int64_t size = probes(window) ? node->config.limits.window_least : window->size;
    if (database_lags(node)) return NODE_LANE_NONE;
    if (window->filled[NODE_LANE_SHARED] + cost <= size) return NODE_LANE_SHARED;
    if (window->filled[NODE_LANE_OVERSIZE] == 0) return NODE_LANE_OVERSIZE;
    window->round.was_full = !probes(window);
    return NODE_LANE_NONE;
}

bool node_window_has_express_room(const struct node *node, uint32_t cost)
{
    return node->window.filled[NODE_LANE_EXPRESS] + cost <= node->config.limits.window_least / 2;
}

void node_window_enter(struct node *node, struct node_windowed proposal)
{
    struct node_window *window = &node->window;
    if (window->first == window->end) window->moved_at = node->now;
    if (window->first > window->end / 2) {
        window->end -= window->first;
        memmove(window->proposals, window->proposals + window->first,
                window->end * sizeof(*window->proposals));
        window->first = 0;
    }
    ARRAY_RESERVE(window->proposals, window->capacity, window->end + 1);
    window->proposals[window->end++] = proposal;
    window->filled[proposal.lane] += proposal.cost;
    if (window->round.id == 0 && node->soft.lead != RAFT_NONE)
        window->round = (struct node_round_trip){.id = proposal.id,
                                                 .cost = proposal.cost,
                                                 .began = node->now,
                                                 .applied_before = node->costs.applied};
}

static void release_up_to(struct node_window *window, uint64_t id)
{
    for (; window->first < window->end && window->proposals[window->first].id <= id; window->first++)
        window->filled[window->proposals[window->first].lane] -= window->proposals[window->first].cost;
}

/* Proposals keep their order, so earlier ones that are still missing were lost or withdrawn. */
void node_window_leave(struct node *node, uint64_t id)
{
    struct node_window *window = &node->window;
    if (!node_proposal_is_of(id, node->config.member_id) || id >= node->next_id) {
        node_window_sees(node, 0);
        return;
    }
    if (window->round.id != 0 && window->round.id <= id) end_round(node);
    release_up_to(window, id);
    window->moved_at = window->applied_at = node->now;
}

/* Nobody reports a proposal that was lost on its way, or skipped by a snapshot. */
void node_window_forget_lost(struct node *node)
{
    struct node_window *window = &node->window;
    bool is_overdue =
        node->now - window->moved_at >= node_election_timeout(node) || node->leader_since > window->moved_at;
    if (is_overdue && node->applied >= node->committed && node->proposal_count == 0)
        release_up_to(window, UINT64_MAX);
}
