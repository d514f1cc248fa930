#include "etcd_peers.h"

#include "base/duration.h"

#include <string.h>

#define TWO_ELECTION_TIMEOUTS (2 * SECOND)

static bool asks_for_next_term(const struct raft_message *message)
{
    return message->type == RAFT_PRE_VOTE || (message->type == RAFT_PRE_VOTE_RESP && !message->reject);
}

void etcd_peers_event(struct etcd_peers *peers, const struct sim_event *event)
{
    const struct raft_message *message = event->message;
    if (event->kind == SIM_EVENT_START) {
        for (size_t i = 0; i < SIM_CLUSTER_MEMBERS_MAX; i++) peers->heard_at[i][event->member] = 0;
    } else if (event->kind == SIM_EVENT_DELIVER && raft_message_type_is_from_leader(message->type)) {
        if (message->term == peers->term && message->term != peers->transferred_term)
            peers->heard_at[event->peer][event->member] = event->at;
    } else if (event->kind == SIM_EVENT_SEND) {
        if (!asks_for_next_term(message) && message->term > peers->term) peers->term = message->term;
        if (message->type != RAFT_TIMEOUT_NOW) return;
        peers->transferred_term = message->term;
        memset(peers->heard_at, 0, sizeof(peers->heard_at));
    }
}

bool etcd_peers_is_leader(struct sim_cluster *cluster, size_t member)
{
    struct sim_member *peer = sim_cluster_member(cluster, member);
    return sim_member_is_up(peer) && sim_member_imitates_etcd(peer) &&
           raft_status(node_raft(sim_member_node(peer))).soft_state.role == RAFT_LEADER;
}

bool etcd_peers_keep_renewal(const struct etcd_peers *peers, struct sim_cluster *cluster, size_t member)
{
    struct sim_member *leader = sim_cluster_member(cluster, member);
    if (!sim_member_imitates_etcd(leader)) return true;
    const struct cluster *known = node_cluster(sim_member_node(leader));
    size_t others = 0, loyal = 0;
    for (size_t i = 0; i < sim_cluster_members(cluster); i++) {
        const struct cluster_member *other =
            cluster_member(known, sim_member_id(sim_cluster_member(cluster, i)));
        if (i == member || other == NULL || other->is_learner) continue;
        int64_t heard_at = peers->heard_at[member][i];
        others++;
        loyal += heard_at != 0 && sim_cluster_now(cluster) - heard_at < TWO_ELECTION_TIMEOUTS;
    }
    return 2 * (loyal + 1) > cluster_voter_count(known) && others + 1 == cluster_voter_count(known);
}
