/* etcd_peers: what follows from members that imitate etcd (node_config.imitates_etcd), from PLAN_SEED_ETCD on.
 *
 * etcd renews a lease for as long as it believes that it leads. That keeps its promise only while no successor can be
 * an election timeout ahead: a majority has heard it within two election timeouts, and none of them has forgotten that
 * by a restart or a transfer. In just these cases clients rely on its renewal, and our members must honour it.
 */
#ifndef TESTS_SIM_ETCD_PEERS_H
#define TESTS_SIM_ETCD_PEERS_H

#include "sim/sim_cluster.h"

struct etcd_peers {
    uint64_t term; /* the highest that any message has shown */
    /* When [leader][follower] was last heard, before there was a higher term; 0: not, or it does not count. */
    int64_t heard_at[SIM_CLUSTER_MEMBERS_MAX][SIM_CLUSTER_MEMBERS_MAX];
    uint64_t transferred_term; /* the last one whose leader has begun to hand over */
};

void etcd_peers_event(struct etcd_peers *peers, const struct sim_event *event);
bool etcd_peers_is_leader(struct sim_cluster *cluster, size_t member);
/* Whether a client may rely on the renewal that this member has just confirmed. */
bool etcd_peers_keep_renewal(const struct etcd_peers *peers, struct sim_cluster *cluster, size_t member);

#endif
