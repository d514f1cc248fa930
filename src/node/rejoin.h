/* rejoin: how a member that has lost a part of its log comes to take part again. Private to src/node. */
#ifndef NODE_REJOIN_H
#define NODE_REJOIN_H

#include "node/node_internal.h"

/* Makes the leader of `term` stand for re-election, after which it no longer knows how far its followers'
 * logs go. */
void node_demand_reelection(struct node *node, uint64_t leader, uint64_t term);
/* Starts rejoining, because the member has found that a part of its log is lost. `evidence` is logged. */
void node_rejoin_begin(struct node *node, const char *evidence);
/* For a member that was rejoining when it stopped. Call this once raft exists. */
void node_rejoin_resume(struct node *node);
void node_rejoin_deinit(struct node *node);
/* Whether the member is still finding out what it may have promised before the loss. Meanwhile messages go to
 * node_rejoin_hear, and not to raft. */
bool node_rejoin_asks(const struct node *node);
void node_rejoin_hear(struct node *node, const struct raft_message *message);
void node_rejoin_learn_view(struct node *node, uint64_t id, const struct node_peer_view *view);
/* Abandons the pending proposals if rejoining has just begun, which the stand-in thread cannot do. Call it in
 * each run. */
void node_rejoin_start_over(struct node *node);
/* Call it when the log write with NODE_FENCE_RAISE has become durable. */
void node_rejoin_fenced(struct node *node);
/* Sends the ReadIndex and pre-vote requests that are due, and lifts the fence once the member has caught up.
 * Raft must have nothing ready. */
void node_rejoin_run(struct node *node);

#endif
