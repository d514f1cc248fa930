/* stall: whether a disk holds up this member's clients. Private to src/node.
 *
 * How long a sync takes does not matter by itself, because the database is written in the background. What counts is how
 * long no committed entry can be applied because of either disk, or a read waits for its pages.
 */
#ifndef NODE_STALL_H
#define NODE_STALL_H

#include "node/node_internal.h"

/* For each tick of raft, in node_tick and in the stand-in. */
void node_stall_tick(struct node *node);
void node_stall_stand_in_tick(struct node *node);
/* Whether the others must not count on this member, as a leader or for their clients. That is so even before it stalls if
 * its log hangs: while a majority's logs do, nothing is committed that it could wait for. */
bool node_is_held_up(const struct node *node);
/* Whether another leader could be elected, for which a majority must sync their votes. Otherwise this one should stay,
 * because it still confirms reads and renews leases. */
bool node_can_be_succeeded(struct node *node);
/* A fetch of pages has ended. */
void node_stall_fetched(struct node *node);

#endif
