/* relist: makes watchers read their keys again after this member's data have turned out to be wrong. Private
 * to src/node.
 *
 * A client that keeps a cache current with a watch would never learn of the repair, which has no revision. It
 * might even write a wrong value back. But such clients list their keys again if their revision is compacted,
 * so their watches are canceled as compacted. */
#ifndef NODE_RELIST_H
#define NODE_RELIST_H

#include "node/node_internal.h"

/* Cancels all open watches. For a while afterwards, node_is_void_watch recognizes the watches that clients
 * try to resume, so that those are canceled too. */
void node_void_watches(struct node *node);
bool node_is_void_watch(struct node *node, uint32_t client, const struct watch_create *watch);
void node_relist_deinit(struct node *node);

#endif
