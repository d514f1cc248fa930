/* persist: handles raft's storage messages, and seals the backend's batch so that it can be committed.
 * Private to src/node. */
#ifndef NODE_PERSIST_H
#define NODE_PERSIST_H

#include "node/node_internal.h"

void node_storage_append(struct node *node, struct raft_message *message);
void node_storage_apply(struct node *node, struct raft_message *message);
void node_deliver(struct node *node, struct raft_messages *responses);
void node_write_commit_when_due(struct node *node);
/* Returns the time at which the backend's active batch is due to be sealed. */
int64_t node_seal_time(const struct node *node);
void node_seal_when_due(struct node *node);
/* Whether so many applied bytes wait for a database commit that no more entries may be applied. */
bool node_backend_is_behind(const struct node *node);
/* Whether everything that was applied at the first call for this request is committed. If not, the
 * node seals a batch soon. */
bool node_is_settled(struct node *node, struct node_request *request);
void node_write_log(struct node *node, struct node_log_write *write);
/* Nanoseconds for which the log's disk has finished no write although one is pending; 0: none is pending. */
int64_t node_log_waits(const struct node *node);
struct node_pipeline node_current_pipeline(const struct node *node);
/* Hands over the leadership if the disk of the log hangs while other members go on. A leader would have to
 * keep all entries in memory; a follower is sent only as many as it confirms. */
void node_leave_hung_disk(struct node *node);
/* Returns the sealed batch the first time it is asked for, and otherwise NULL; for node_ready.batch. */
struct backend_batch *node_next_batch(struct node *node);
/* The backend was replaced by one that is committed up to this index. */
void node_restart_batches(struct node *node, uint64_t index);
void node_disk_deinit(struct node *node);
/* After a long run of the node, keeps the run's duration from counting as a wait for the log's disk. Call it
 * before node->now advances. */
void node_disk_end_long_run(struct node *node, int64_t now);
size_t node_log_writes_pending(const struct node *node);

#endif
