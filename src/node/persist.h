/* persist: raft's storage messages, sealing the backend. Private to src/node. */
#ifndef NODE_PERSIST_H
#define NODE_PERSIST_H

#include "node/node_internal.h"

void node_storage_append(struct node *node, struct raft_message *message);
void node_storage_apply(struct node *node, struct raft_message *message);
void node_deliver(struct node *node, struct raft_messages *responses);
void node_write_commit_when_due(struct node *node);
/* When the time has come for the active batch. */
int64_t node_seal_time(const struct node *node);
void node_seal_when_due(struct node *node);
/* Whether too much is uncommitted to apply more entries. */
bool node_backend_is_behind(const struct node *node);
/* Whether everything that was applied at the first call for this request is committed. If not, the
 * node seals a batch soon. */
bool node_is_settled(struct node *node, struct node_request *request);
void node_write_log(struct node *node, struct node_log_write *write);
/* How long the disk of the log has finished no write, in nanoseconds; 0: none is waiting. */
int64_t node_log_waits(const struct node *node);
struct node_pipeline node_current_pipeline(const struct node *node);
/* Hands over the leadership if the disk of the log hangs while other members go on. A leader would have to
 * keep all entries in memory; a follower is sent only as many as it confirms. */
void node_leave_hung_disk(struct node *node);
/* For node_ready.batch. */
struct backend_batch *node_next_batch(struct node *node);
/* The backend was replaced by one that is committed up to this index. */
void node_restart_batches(struct node *node, uint64_t index);
void node_disk_deinit(struct node *node);
/* Call it before node->now advances. */
void node_disk_end_long_run(struct node *node, int64_t now);
size_t node_log_writes_pending(const struct node *node);

#endif
