/* stand_in: a second thread that keeps raft running while the node is busy with one long step. Private to
 * src/node. */
#ifndef NODE_STAND_IN_H
#define NODE_STAND_IN_H

#include "node/node_internal.h"

/* Lend raft to the stand-in thread around work that may be long. Between these two calls, do not use raft,
 * the log, snapshots, or the outboxes of log and peers, and do not change the cluster. Afterwards, if
 * node->run_is_long is set, raft may be ahead of node->soft, node->term and node->committed. */
void node_lend_raft(struct node *node);
void node_reclaim_raft(struct node *node);
/* Processes what the stand-in has deferred. For node_tick, before it sets the time. */
void node_end_long_run(struct node *node, int64_t now);
void node_drop_deferred_readies(struct node *node);
/* The time at which a request submitted now counts as having arrived, for node_request.node.arrived. After a
 * long run, that is earlier than node->now. */
int64_t node_arrival(const struct node *node);
/* Whether the caller is within a step of the stand-in. */
bool node_stands_in(const struct node *node);
/* Unlike node_current_pipeline, this may be called while raft is lent. */
struct node_pipeline node_pipeline(const struct node *node);

#endif
