/* expiry: revokes expired leases. Private to src/node. */
#ifndef NODE_EXPIRY_H
#define NODE_EXPIRY_H

#include "node/node_internal.h"

/* Proposes the revocation of expired leases, and lease checkpoints that are due. Call it only on the
 * leader. */
void node_maintain_leases(struct node *node);
/* Leases are checked at intervals, so this may be later than the next expiry. */
int64_t node_expiry_wake_at(const struct node *node);

#endif
