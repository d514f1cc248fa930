/* propose: writes on their way into the log: quota, encoding, waiters, timeouts. Private to src/node. */
#ifndef NODE_PROPOSE_H
#define NODE_PROPOSE_H

#include "node/node_internal.h"

void node_propose(struct node *node, struct node_request *request);
/* Whether node_propose would refuse this request because too many entries wait to be applied, or for a
 * leader. */
bool node_refuses_proposals(const struct node *node, const struct node_request *request);
/* Whether a client's write is well formed, within the limits and permitted, as far as this member knows now. */
bool node_expects_to_accept(struct node *node, const struct node_request *request);
/* Proposes a request of the node itself, which nobody waits for: `message` becomes field `field` of an
 * InternalRaftRequest. It has root's permissions. Returns its id. */
uint64_t node_propose_internal(struct node *node, uint32_t field, struct bytes message);
void node_propose_checkpoint(struct node *node, int64_t lease, int64_t remaining);
/* Proposes the checkpoints that the lessor has due. */
void node_propose_due_checkpoints(struct node *node);
bool node_has_room(struct node *node, uint64_t cost);
uint64_t node_next_id(struct node *node);
/* Adds the request to the table of waiters, and to `queue`, until the entry with this id is applied. */
void node_register_waiter(struct node *node, struct node_request *request, uint64_t id,
                          struct node_request_queue *queue);
/* Both return NULL if no request waits for that entry. */
struct node_request *node_find_waiter(const struct node *node, uint64_t id);
struct node_request *node_take_waiter(struct node *node, uint64_t id);
/* Removes a registered waiter. Returns true if its entry never reached raft and will not be proposed. */
bool node_withdraw(struct node *node, struct node_request *request);
/* Whether proposals must wait: there is no leader, or this leader is transferring its leadership. */
bool node_cannot_propose(const struct node *node);
/* Passes the collected proposals to raft. */
void node_flush_proposals(struct node *node);
void node_expire_proposals(struct node *node);
/* Call it when the first entry of a later term was applied: proposals that were bound to earlier terms are
 * then known to be lost, and this proposes them again. */
void node_repeat_proposals(struct node *node);
/* Like node_repeat_proposals, for proposals of earlier epochs within this term (raft/shortcuts.c). Acts only
 * once the log is applied up to the beginning of the present epoch. */
void node_repeat_late_proposals(struct node *node);
/* Fails all writes that wait, and never uses their ids or the following ones again. */
void node_abandon_proposals(struct node *node);
/* Call it when entries were skipped. Any waiting proposal may then have been applied, so none of them will be
 * proposed again. */
void node_doubt_proposals(struct node *node);
void node_proposals_deinit(struct node *node);
size_t node_waiter_count(const struct node *node);
/* The number of proposals that have not been passed to raft yet. */
size_t node_proposal_count(const struct node *node);

#endif
