/* fence: messages from peers, and whether this member may take part. Private to src/node. */
#ifndef NODE_FENCE_H
#define NODE_FENCE_H

#include "node/node_internal.h"

/* Call this once raft exists. */
void node_fence_recover(struct node *node, const struct node_recovery *recovery);
void node_fence_deinit(struct node *node);
/* Returns ERROR_FENCED, with the reason, if the member must take no part. */
struct error *node_check_fence(const struct node *node) __attribute__((warn_unused_result));
/* Forgets what the peers have said about this member, so that each is asked again before its next message is
 * processed. */
void node_forget_peer_views(struct node *node);

#endif
