/* force: makes a member the only one of its cluster (--force-new-cluster) after the others were
 * lost for good.
 *
 * The whole log is kept. etcd drops the entries that are not known as committed, but a follower learns that only
 * after their clients were answered. New entries that remove all other members are added and are committed from the
 * start, so raft begins with this member alone. The other members' ids can never be used again.
 *
 * The flag is often left in the configuration. Once the cluster has grown again, a second use would discard the writes
 * that the others have made without this member. So the flag is *spent* if the last start had it, too, unless the member
 * is one of at most two voters: its log then has every committed entry, and two-node failover forces again and again.
 */
#ifndef MEMBER_FORCE_H
#define MEMBER_FORCE_H

#include "base/log.h"
#include "cluster/url.h"
#include "raft/raft.h"
#include "wal/wal.h"

/* The cluster as a member's log describes it. */
struct member_census {
    bool has_others;     /* voters or learners */
    bool is_in_majority; /* every possible majority includes this member */
};

/* The entries after the commit index may or may not take effect, so `is_in_majority` must hold in both cases.
 * Returns ERROR_CORRUPT if a configuration change is invalid. */
struct error *member_take_census(uint64_t id, const struct raft_snapshot *snapshot,
                                 const struct wal_content *content, struct member_census *census)
    __attribute__((warn_unused_result));

/* Changes the hard state and the entries that were read from the log. `applied` is the backend's consistent
 * index, and `snapshot` the one that the log follows. The entries from index *first on must be
 * saved, together with the hard state. Returns ERROR_CORRUPT if a configuration change is invalid. */
struct error *member_force_alone(uint64_t id, uint64_t applied, const struct raft_snapshot *snapshot,
                                 struct wal_content *content, uint64_t *first, const struct logger *logger)
    __attribute__((warn_unused_result));
/* Then adds an entry that gives the member new peer addresses. */
void member_force_address(uint64_t id, const struct cluster_urls *peer_urls, struct wal_content *content);

#endif
