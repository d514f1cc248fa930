/* snapshot: saves, sends and receives snapshots. Private to src/node. */
#ifndef NODE_SNAPSHOT_H
#define NODE_SNAPSHOT_H

#include "node/node_internal.h"

/* Saves a snapshot if enough entries were applied since the last one. */
void node_snapshot_when_due(struct node *node);
/* Returns the snapshot to save with the sealed batch that is being handed out; for
 * node_ready.snapshot_file. */
const struct raft_snapshot *node_snapshot_file(struct node *node);
/* The snapshot with this index is on disk, both its file and its WAL record. */
void node_snapshot_saved(struct node *node, uint64_t index);
/* Takes a RAFT_SNAP message from raft. */
void node_snapshot_hold(struct node *node, struct node_peer_message *message);
/* Whether a snapshot waits and the backend holds exactly the applied entries. */
bool node_snapshot_wants_seal(const struct node *node);
/* Call these when the backend's batch was sealed, and when the sealed batch was committed. */
void node_snapshot_sealed(struct node *node);
void node_snapshot_committed(struct node *node);
void node_snapshots_deinit(struct node *node);
bool node_is_sending_snapshot(const struct node *node);
/* Call these when raft has accepted a received snapshot, and when the snapshot's log write is durable. */
void node_snapshot_taken(struct node *node, const struct raft_snapshot *snapshot);
void node_snapshot_durable(struct node *node, const struct raft_snapshot *snapshot);
/* True from node_snapshot_taken until node_installed. Meanwhile nothing is applied, read or committed. */
bool node_is_installing(const struct node *node);
/* True from handing out node_ready.install until node_installed. Meanwhile the caller owns
 * the backend's node side. */
bool node_backend_is_away(const struct node *node);
uint64_t node_backend_size(const struct node *node);
/* The index of the last entry whose effects are in the data. After a restart or a repair, the applied index
 * is lower for a while. */
uint64_t node_data_index(const struct node *node);
void node_install_when_due(struct node *node);
/* Installs a received database whose last entry, `index`, is already in the log, and leaves the log as it is.
 * Does nothing while a batch is in flight. */
void node_install_beside_log(struct node *node, uint64_t index);
/* Returns the index of the received database that the caller must install now; for node_ready.install. */
uint64_t node_next_install(struct node *node);
/* Counts an applied entry toward the next snapshot. */
void node_snapshot_count_entry(struct node *node, const struct raft_entry *entry);
uint64_t node_backend_size_in_use(const struct node *node);

#endif
