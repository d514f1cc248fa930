/* repair: how an unfit member gets another database. Private to src/node. */
#ifndef NODE_REPAIR_H
#define NODE_REPAIR_H

#include "node/node_internal.h"

void node_repair_begin(struct node *node);
void node_repair_cancel(struct node *node);
/* Ends the repair. Call it when another database was installed, whether for the repair or as an ordinary
 * snapshot. */
void node_repair_end(struct node *node);
void node_repair_deinit(struct node *node);
bool node_wants_database(const struct node *node);
/* Returns true if the repair has handled the message, which must then not go to raft. */
bool node_repair_intercepts(struct node *node, const struct raft_message *message);
/* Call it after raft has processed this RAFT_SNAP message, whose database may serve for the repair. */
void node_repair_hear_snapshot(struct node *node, const struct raft_message *message);
/* Returns ERROR_CORRUPT if no other member has a database to give. */
struct error *node_repair_run(struct node *node) __attribute__((warn_unused_result));
const struct node_rebuild *node_next_rebuild(struct node *node);
/* For a fit leader: sends its database to a member that wants it. */
void node_donate(struct node *node);

#endif
