/* compaction: removes compacted revisions. Private to src/node. */
#ifndef NODE_COMPACTION_H
#define NODE_COMPACTION_H

#include "node/node_internal.h"

struct error *node_compact_some(struct node *node) __attribute__((warn_unused_result));
void node_answer_compactions(struct node *node);
int64_t node_compaction_wake_at(const struct node *node);
/* Resets the compaction's timing. Call it after the store was replaced. */
void node_restart_compaction(struct node *node);

#endif
