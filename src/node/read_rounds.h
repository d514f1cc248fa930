/* read_rounds: the ReadIndex rounds that make reads linearizable. Private to src/node. */
#ifndef NODE_READ_ROUNDS_H
#define NODE_READ_ROUNDS_H

#include "node/node_internal.h"

/* Starts ReadIndex rounds, repeats them and times them out. */
void node_read_advance(struct node *node);
void node_read_state(struct node *node, const struct raft_read_state *state);
void node_read_leader_changed(struct node *node);
/* When node_read_advance can begin the next round without an input; INT64_MAX: never. */
int64_t node_read_wake_at(const struct node *node);

#endif
