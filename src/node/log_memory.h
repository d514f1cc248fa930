/* log_memory: how much of the log stays in memory. Private to src/node. */
#ifndef NODE_LOG_MEMORY_H
#define NODE_LOG_MEMORY_H

#include "node/node_internal.h"

void node_compact_log(struct node *node);
/* Keeps the log for a while, because a member has received a snapshot and will ask for the next entries. */
void node_keep_log(struct node *node);
/* Whether the entries that wait to be committed or applied have reached the limit, so that no client may add
 * more. */
bool node_log_is_full(const struct node *node);
/* Whether the message must be dropped, because it brings more entries than this member can hold. */
bool node_log_refuses(const struct node *node, const struct raft_message *message);
/* Hands over the leadership if other members go on proposing although the log is full. */
void node_leave_overfull_log(struct node *node);
void node_compact_log_soon(struct node *node);

#endif
