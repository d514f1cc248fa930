/* rejoin: how a member that has lost a part of its log comes to take part again. Private to src/node. */
#ifndef NODE_REJOIN_H
#define NODE_REJOIN_H

#include "node/node_internal.h"

/* Makes the leader of `term` stand for re-election, after which it knows nothing about the logs of the others. */
void node_demand_reelection(struct node *node, uint64_t leader, uint64_t term);
/* The member has found that it has lost what `evidence` says. */
void node_rejoin_begin(struct node *node, const char *evidence);
/* For a member that was rejoining when it stopped. Call this once raft exists. */
void node_rejoin_resume(struct node *node);
void node_rejoin_deinit(struct node *node);
/* Whether it does not know yet what it may have promised. Then messages go to node_rejoin_hear, and not to raft. */
bool node_rejoin_asks(const struct node *node);
void node_rejoin_hear(struct node *node, const struct raft_message *message);
void node_rejoin_learn_view(struct node *node, uint64_t id, const struct node_peer_view *view);
/* For each run: the part of beginning that the stand-in cannot do. */
void node_rejoin_start_over(struct node *node);
/* A write with NODE_FENCE_RAISE is durable. */
void node_rejoin_fenced(struct node *node);
/* Sends the questions that are due, and lifts the fence. Raft must have nothing ready. */
void node_rejoin_run(struct node *node);

#endif
