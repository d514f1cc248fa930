/* What the transport has reported about the processes of other members: connections and versions.
 *
 * The transport reports each change once, and the node may not know the member at that time: a member that joins is
 * connected to the others before it has applied the entries that add them. So these facts are kept apart from the
 * list of members, and code that needs them looks them up by member id. */
#include "node/peers.h"

#include "base/duration.h"
#include "node/versions.h"

/* The fast election after the leader's process has exited. */
struct node_failover {
    struct node_campaigns {
        uint64_t term;         /* the term of the lost leader */
        int64_t delay, period; /* the time before this member's first campaign, and between two */
        int64_t next, end;     /* when to campaign next (0: never), and when to stop */
    } campaigns;
    int64_t expects_leader_until; /* an election timeout after the leader has gone */
};

void node_failover_init(struct node *node)
{
    node->failover = arena_zalloc(node->parts, sizeof(*node->failover));
    node->peers = arena_zalloc(node->parts, NODE_PEERS_MAX * sizeof(*node->peers));
}

#define TICK_ADVANCE_PATIENCE    (5 * SECOND)
#define DEFAULT_ELECTION_TIMEOUT SECOND

struct node_peer *node_find_peer(struct node *node, uint64_t id)
{
    for (size_t i = 0; i < node->peer_count; i++)
        if (node->peers[i].id == id) return &node->peers[i];
    return NULL;
}

/* Whether a peer's record is still needed. The id of a removed member is never used again. */
static bool is_worth_keeping(const struct node *node, const struct node_peer *peer)
{
    if (cluster_member(node->cluster, peer->id) != NULL) return true;
    if (cluster_is_removed(node->cluster, peer->id)) return false;
    return peer->active_since != 0 || !version_is_zero(peer->version);
}

struct node_peer *node_find_or_add_peer(struct node *node, uint64_t id)
{
    struct node_peer *peer = node_find_peer(node, id);
    if (peer != NULL) return peer;

    size_t kept = 0;
    for (size_t i = 0; i < node->peer_count; i++)
        if (is_worth_keeping(node, &node->peers[i])) node->peers[kept++] = node->peers[i];
    node->peer_count = kept;

    if (node->peer_count == NODE_PEERS_MAX) return NULL;
    peer = &node->peers[node->peer_count++];
    *peer = (struct node_peer){.id = id};
    return peer;
}

int64_t node_connected_for(void *context, uint64_t id)
{
    struct node *node = context;
    const struct node_peer *peer = node_find_peer(node, id);
    if (peer == NULL || peer->active_since == 0) return -1;
    /* The transport may have read the clock after the node's last tick. */
    return node->now > peer->active_since ? node->now - peer->active_since : 0;
}

/* A quorum check clears raft's recent_active flags. Active peers keep counting as active for a quarter of an
 * election timeout, which is ample for their answers to the next heartbeat. */
void node_remember_active_peers(struct node *node)
{
    if (node->soft.role != RAFT_LEADER) return;
    for (size_t i = 0; i < raft_progress_count(node->raft); i++) {
        struct raft_progress_status progress = raft_progress_at(node->raft, i);
        struct node_peer *peer = progress.recent_active ? node_find_peer(node, progress.id) : NULL;
        if (peer != NULL) peer->counts_until = node->now + node_election_timeout(node) / 4;
    }
}

/* Shortens a restarted member's first election timeout once a peer is connected. If there is a leader, the member
 * will hear from it within two heartbeats. */
static void advance_initial_ticks(struct node *node)
{
    size_t active = 0;
    if (!node->may_advance_ticks) return;
    if (node->now - node->started_at > TICK_ADVANCE_PATIENCE) {
        node->may_advance_ticks = false;
        return;
    }

    for (size_t i = 0; i < cluster_member_count(node->cluster); i++)
        active += node_connected_for(node, cluster_member_at(node->cluster, i)->id) >= 0;
    if (active < 2) return;

    node->may_advance_ticks = false;
    unsigned most = node->config.election_ticks - 2, elapsed = raft_status(node->raft).election_elapsed;
    unsigned ticks = elapsed < most ? most - elapsed : 0;
    log_info(node->logger, "initialized peer connections; fast-forwarding election ticks",
             LOG_HEX("local-member-id", node->config.member_id), LOG_UINT("forward-ticks", ticks),
             LOG_DURATION("forward-duration", (int64_t)ticks * node->config.tick),
             LOG_UINT("election-ticks", node->config.election_ticks),
             LOG_DURATION("election-timeout", (int64_t)node->config.election_ticks * node->config.tick),
             LOG_UINT("active-remote-members", active));
    for (unsigned i = 0; i < ticks && node->soft.lead == RAFT_NONE; i++) raft_tick(node->raft);
}

/* Aborts a leadership transfer to a member that has disconnected, because writes wait during a transfer. An
 * operator's transfer then fails; one that the leader began itself goes to the next best member. */
static void transfer_elsewhere(struct node *node, uint64_t gone)
{
    if (raft_status(node->raft).lead_transferee != gone) return;
    raft_transfer_leader(node->raft, node->config.member_id);
    if (TAILQ_EMPTY(&node->queues[QUEUE_TRANSFERS])) (void)node_hand_over(node);
}

void node_peer_reconnected(struct node *node, uint64_t id)
{
    raft_report_reconnected(node->raft, id);
}

void node_peer_active(struct node *node, uint64_t id, int64_t since)
{
    struct node_peer *peer = node_find_or_add_peer(node, id);
    if (peer == NULL) return;
    if (peer->is_lost && since != 0) raft_report_reconnected(node->raft, id);
    peer->active_since = since;
    peer->is_lost = since == 0;
    peer->has_no_overrides &= !peer->is_lost;
    if (peer->is_lost)
        transfer_elsewhere(node, id);
    else
        advance_initial_ticks(node);
}

void node_peer_has_overrides(struct node *node, uint64_t id, bool has)
{
    struct node_peer *peer = node_find_or_add_peer(node, id);
    if (peer != NULL) peer->has_no_overrides = !has;
}

/* ---- a leader that is gone ----
 *
 * All followers notice the loss at about the same time. Each forgets the leader, so that it grants pre-votes. They
 * campaign one after the other, in the order of their ids, so that the votes are not split. A follower whose log is
 * behind loses its pre-vote. Every follower loses it while a majority still hears the leader.
 *
 * Operators keep a far or weak member from leading by giving it a longer election timeout. Such a member votes at
 * once, too, but the others get a head start before it campaigns. */

void node_peer_election_timeout(struct node *node, uint64_t id, int64_t timeout)
{
    struct node_peer *peer = node_find_or_add_peer(node, id);
    if (peer != NULL) peer->election_timeout = timeout;
}

/* A peer's election timeout. etcd does not report it: assume the shortest that any peer has
 * reported, or the default. */
static int64_t election_timeout_of(const struct node *node, const struct node_peer *peer)
{
    if (peer->election_timeout != 0) return peer->election_timeout;

    int64_t shortest = INT64_MAX;
    for (size_t i = 0; i < node->peer_count; i++) {
        int64_t told = node->peers[i].election_timeout;
        if (told != 0 && told < shortest) shortest = told;
    }
    return shortest == INT64_MAX ? DEFAULT_ELECTION_TIMEOUT : shortest;
}

/* How long this member waits so that voter `id`, whose election timeout is shorter, can campaign first.
 * Without the fast election, a voter campaigns within two of its timeouts. So the wait is at most three: a
 * voter that has not won by then probably cannot, because its log is behind. */
static int64_t head_start_of(struct node *node, uint64_t id)
{
    if (node_connected_for(node, id) < 0) return 0;

    int64_t theirs = election_timeout_of(node, node_find_peer(node, id));
    int64_t excess = node_election_timeout(node) - theirs;
    if (excess <= 0) return 0;
    return 2 * excess < 3 * theirs ? 2 * excess : 3 * theirs;
}

void node_peer_gone(struct node *node, uint64_t id)
{
    struct raft_status status = raft_status(node->raft);
    if (status.soft_state.lead != id || !raft_may_elect_fast(node->raft)) return;
    (void)raft_forget_leader(node->raft);
    node->failover->expects_leader_until = node->now + node_election_timeout(node);
    if (status.is_learner || !node_may(node, MAY_LEAD)) return;

    int64_t step = node->config.tick / 2, before = 0, others = 0, head_start = 0;
    for (size_t i = 0; i < raft_progress_count(node->raft); i++) {
        struct raft_progress_status other = raft_progress_at(node->raft, i);
        if (!other.voter || other.id == id || other.id == status.id) continue;
        others++;
        before += other.id < status.id;
        if (head_start < head_start_of(node, other.id)) head_start = head_start_of(node, other.id);
    }

    node->failover->campaigns = (struct node_campaigns){
        .term = status.hard_state.term,
        /* Even the first candidate waits a little, so that the others notice the loss. */
        .delay = head_start + step / 5 + before * step,
        .period = (others + 1) * step,
        .next = node->now,
    };
}

void node_campaign_when_due(struct node *node)
{
    struct node_campaigns *campaigns = &node->failover->campaigns;
    if (campaigns->next == 0 || node->now < campaigns->next) return;
    if (campaigns->end == 0) { /* schedule here, because node->now was stale in node_peer_gone */
        campaigns->next = node->now + campaigns->delay;
        campaigns->end = campaigns->next + node_election_timeout(node);
        return;
    }

    struct raft_status status = raft_status(node->raft);
    bool is_vacant = status.hard_state.term == campaigns->term && status.soft_state.lead == RAFT_NONE;
    campaigns->next = is_vacant && node->now < campaigns->end ? node->now + campaigns->period : 0;
    if (campaigns->next != 0) raft_campaign_in_turn(node->raft);
}

/* ---- versions ---- */

void node_peer_version(struct node *node, uint64_t id, const char *version)
{
    struct version parsed;
    if (version == NULL || !version_parse(bytes_from_string(version), &parsed)) parsed = (struct version){0};
    struct node_peer *peer = node_find_or_add_peer(node, id);
    if (peer == NULL || version_compare(peer->version, parsed) == 0) return;
    peer->version = parsed;
    if (!version_is_zero(parsed)) peer->last_version = parsed;
    node_check_version_now(node);
}

int64_t node_campaign_wake_at(const struct node *node)
{
    return node->failover->campaigns.next != 0 ? node->failover->campaigns.next : INT64_MAX;
}

bool node_expects_leader(const struct node *node)
{
    return node->soft.lead != RAFT_NONE || node->now < node->failover->expects_leader_until;
}
