/* write_order: a write that waits for a page is not overtaken by a later write of its connection to the same keys.
 *
 * The API promises no order among concurrent requests. But etcd proposes writes as they arrive, and clients that do not
 * wait for each answer rely on that. So a write that must wait keeps its turn until it is proposed or fails. A later
 * write that overlaps it (write_keys.h) waits behind it, and keeps its own turn meanwhile. All other writes pass.
 *
 * Private to src/node. */
#ifndef NODE_WRITE_ORDER_H
#define NODE_WRITE_ORDER_H

#include "node/node_internal.h"

/* Call it when a request begins to wait for a page, or to be measured (response_limit.h). Does nothing if it is no
 * write, or has a turn already. */
void node_keep_turn(struct node *node, struct node_request *request);
/* Returns true if the request is a write that now waits behind an earlier one. */
bool node_waits_for_turn(struct node *node, struct node_request *request);
/* Call it when a request is proposed or answered. The writes that have waited only for this one become due. */
void node_end_turn(struct node *node, struct node_request *request);
/* Passes the writes that are due to node_dispatch again. */
void node_dispatch_due_writes(struct node *node);

#endif
