/* How much work this member may have proposed and not yet applied.
 *
 * Entries are applied in the order of the log, so whatever is proposed delays all later requests, at every member. The
 * window keeps that delay short. Yet it must hold the work of a whole round trip through disks and network, or the
 * cluster would idle. Its size is therefore limits.proposal_window plus the latency of an idle cluster.
 *
 * Under load that latency cannot be seen, because requests also wait for each other. But each round trip bounds it:
 *
 *     the round trip - the time that the work of others can have taken  <=  idle latency  <=  the round trip
 *
 * The estimate moves only to stay within these bounds: down at once, and up after several round trips, so that one
 * stall does not count. As in TCP's BBR, the window shrinks for one round trip now and then, to see a quick one again.
 */
#include "node/node_internal.h"

#include "base/array.h"
#include "base/number.h"

enum {
    GROWTH_MAX = 64,
    SLOWDOWN_MAX = 8, /* how much longer than its cost work is believed to take on a slow or shared machine */
    RAISE_ROUNDS = 8,
    PROBE_ROUNDS = 128,
};

static int64_t full_size(const struct node *node)
{
    const struct node_window *window = &node->window;
    return node->config.limits.proposal_window +
           (window->rounds % PROBE_ROUNDS == 0 ? 0 : window->idle_latency);
}

/* Two writes of any cost fit, so that one travels while the other is applied, and cheap ones fit beside them. */
static int64_t counted(const struct node *node, uint32_t cost)
{
    return min_int64(cost, full_size(node) * 15 / 32);
}

/* Applying stops altogether when the database falls too far behind. Well before that, only cheap writes go on. */
static bool database_lags(const struct node *node)
{
    return !node_backend_is_away(node) && backend_in_flight(node->backend) &&
           backend_pending_bytes(node->backend) > node->config.limits.backend_memory_bytes / 2;
}

bool node_window_fits(const struct node *node, uint32_t cost)
{
    int64_t size = full_size(node);
    return node->window.filled + counted(node, cost) <= (database_lags(node) ? size / 32 : size);
}

void node_window_enter(struct node *node, uint64_t id, uint32_t cost)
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
    window->proposals[window->end] = (struct node_windowed){id, counted(node, cost)};
    window->filled += window->proposals[window->end++].cost;
    if (window->round.id == 0) window->round = (struct node_round_trip){id, node->now, node->costs.applied};
}

static void end_round(struct node *node)
{
    struct node_window *window = &node->window;
    int64_t latency = node->now - window->round.began;
    int64_t work = max_int64((int64_t)(node->costs.applied - window->round.applied_before), window->filled);
    window->round.id = 0;
    window->idle_latency = min_int64(window->idle_latency, latency);

    if (window->rounds++ % RAISE_ROUNDS == 0)
        window->lower_bound = GROWTH_MAX * node->config.limits.proposal_window;
    window->lower_bound = min_int64(window->lower_bound, latency - SLOWDOWN_MAX * work);
    if (window->rounds % RAISE_ROUNDS == 0)
        window->idle_latency = max_int64(window->idle_latency, window->lower_bound);
}

/* Proposals keep their order, so earlier ones that are still missing were lost or withdrawn. */
void node_window_leave(struct node *node, uint64_t id)
{
    struct node_window *window = &node->window;
    if (!node_proposal_is_of(id, node->config.member_id) || id >= node->next_id) return;
    while (window->first < window->end && window->proposals[window->first].id <= id)
        window->filled -= window->proposals[window->first++].cost;
    window->moved_at = window->applied_at = node->now;
    if (window->round.id != 0 && window->round.id <= id) end_round(node);
}

/* Nobody reports a proposal that was lost on its way, or skipped by a snapshot. */
void node_window_forget_lost(struct node *node)
{
    struct node_window *window = &node->window;
    bool is_overdue =
        node->now - window->moved_at >= node_election_timeout(node) || node->leader_since > window->moved_at;
    if (!is_overdue || node->applied < node->committed || node->proposal_count > 0) return;
    window->first = window->end;
    window->filled = 0;
    window->round.id = 0;
}
