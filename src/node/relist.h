/* relist: makes watchers read their keys again after this member's data have turned out to be wrong. Private to src/node.
 *
 * A client that keeps a cache current with a watch would never learn of the repair, which has no revision. It might even
 * write a wrong value back. But such clients know what to do if their revision is compacted, so they are told that.
 */
#ifndef NODE_RELIST_H
#define NODE_RELIST_H

#include "node/node_internal.h"

/* Cancels the watches that are open. For a while, node_is_void_watch then finds those of clients that come back. */
void node_void_watches(struct node *node);
bool node_is_void_watch(struct node *node, uint32_t client, const struct watch_create *watch);
void node_relist_deinit(struct node *node);

#endif
