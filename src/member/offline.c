#include "member/offline.h"

#include "base/duration.h"
#include "config.h"

struct node_config member_offline_config(void)
{
    return (struct node_config){
        .tick = 100 * MILLISECOND,
        .election_ticks = 10,
        .snapshot_count = 1,
        .limits = node_limits_default(),
        .version = ETCD_VERSION,
        .latest_version = "3.8.0", /* etcd 3.8 stores the same buckets and rows as 3.7 */
        .max_learners = CLUSTER_MEMBERS_MAX,
        .pass_over_v2_keys = true,
        .logger = &log_discard,
    };
}

struct node_config member_replay_config(const struct node_config *member)
{
    struct node_config config = member_offline_config();
    config.latest_version = ETCD_LATER_VERSION;
    config.tick = member->tick;
    config.election_ticks = member->election_ticks;
    config.max_learners = member->max_learners;
    config.lease_checkpoint_persist = member->lease_checkpoint_persist;
    config.pass_over_v2_keys = member->pass_over_v2_keys;
    config.hash_password = member->hash_password;
    return config;
}
