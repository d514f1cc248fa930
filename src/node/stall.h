/* stall: whether a disk holds up this member's clients. Private to src/node.
 *
 * How long a sync takes does not matter by itself, because the database is written in the background. What counts is how
 * long a committed entry waits for either disk before it is applied, or a read for its pages.
 */
#ifndef NODE_STALL_H
#define NODE_STALL_H

#include "node/node_internal.h"

/* For each tick of raft, in node_tick and in the stand-in. */
void node_stall_tick(struct node *node);
void node_stall_stand_in_tick(struct node *node);
/* A fetch of pages has ended. */
void node_stall_fetched(struct node *node);

#endif
