/* replay: applies log entries to a backend without a cluster, for programs that rebuild a database.
 *
 * The node is an ordinary one without raft, so each entry has the effect that it had on a member. Only
 * node_replay_entry, node_store, node_cluster and node_free may be called on it. The caller commits the backend
 * and lets compactions go on (mvcc_compact_step). With a read-only backend, the effects stay in memory.
 */
#ifndef NODE_REPLAY_H
#define NODE_REPLAY_H

#include "node/node.h"

/* Fails like node_new if the backend contains something that a member could not serve. */
struct error *node_replay_new(const struct node_config *config, struct backend *backend, struct node **node)
    __attribute__((warn_unused_result));
/* Applies one entry. Entries up to the backend's consistent index have no effect. The caller may skip entries. */
struct error *node_replay_entry(struct node *node, const struct raft_entry *entry)
    __attribute__((warn_unused_result));

#endif
