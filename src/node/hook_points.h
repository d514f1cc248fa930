/* hook_points: the internal steps of the node that the laboratory replaces at link time (doc/ARCHITECTURE.md), and
 * the few accessors that its replacements need. The server uses only node.h.
 *
 * The linker's --wrap redirects only calls between files, so each step must stay in another file than its callers.
 */
#ifndef NODE_HOOK_POINTS_H
#define NODE_HOOK_POINTS_H

#include "node/node.h"

/* Proposes this member's name and client URLs, and retries until that entry is applied. */
void node_publish(struct node *node);
/* On the leader, proposes the cluster version that the members' releases allow. */
void node_agree_on_version(struct node *node);
/* Applies a committed membership change. */
struct error *node_apply_conf_change(struct node *node, const struct raft_entry *entry)
    __attribute__((warn_unused_result));

uint64_t node_member_id(const struct node *node);
/* Like node_raft, for a hook that changes raft's configuration. */
struct raft *node_mutable_raft(struct node *node);
/* Whether this member's disk has an entry that came from a leader. */
bool node_has_past(const struct node *node);

#endif
