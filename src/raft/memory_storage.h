/* memory_storage: the stable log, kept in memory.
 *
 * The server, the simulator and the tests use this implementation of raft_storage. The caller adds entries
 * after writing them to the durable log, and raft reads them from here. After a compaction, the index and the
 * term of the last removed entry are kept. Not thread-safe.
 */
#ifndef RAFT_MEMORY_STORAGE_H
#define RAFT_MEMORY_STORAGE_H

#include "raft/raft.h"

struct raft_memory_storage {
    struct raft_storage storage; /* pass &memory.storage to raft_new */
    struct raft_hard_state hard_state;
    struct raft_snapshot snapshot;
    uint64_t compacted_index; /* last compacted entry; first index - 1 */
    uint64_t compacted_term;
    struct raft_entries entries;
    uint64_t payload; /* bytes of data in the entries */
};

void raft_memory_storage_init(struct raft_memory_storage *memory);
void raft_memory_storage_deinit(struct raft_memory_storage *memory);
void raft_memory_storage_set_hard_state(struct raft_memory_storage *memory, struct raft_hard_state state);
/* Replaces the snapshot and the log. Returns RAFT_SNAPSHOT_OUT_OF_DATE if the current snapshot is not
 * older. */
enum raft_result raft_memory_storage_apply_snapshot(struct raft_memory_storage *memory,
                                                    const struct raft_snapshot *snapshot)
    __attribute__((warn_unused_result));
/* Stores a snapshot of the applied state at `index`, which must be in the log. The entries stay, so that slow
 * members can still catch up; compact them later. If `conf_state` is NULL, the previous one is kept. `data`
 * is shared. Returns RAFT_SNAPSHOT_OUT_OF_DATE if the current snapshot is not older. */
enum raft_result raft_memory_storage_create_snapshot(struct raft_memory_storage *memory, uint64_t index,
                                                     const struct raft_conf_state *conf_state,
                                                     struct blob *data) __attribute__((warn_unused_result));
/* Removes the entries up to and including `index`, which must be in the log. Returns RAFT_COMPACTED
 * if they are already gone. */
enum raft_result raft_memory_storage_compact(struct raft_memory_storage *memory, uint64_t index)
    __attribute__((warn_unused_result));
/* Stores entries and removes existing ones from the first index on. The entries must be
 * contiguous and leave no gap. */
void raft_memory_storage_append(struct raft_memory_storage *memory, const struct raft_entry *entries,
                                size_t count);
uint64_t raft_memory_storage_first_index(const struct raft_memory_storage *memory);
uint64_t raft_memory_storage_last_index(const struct raft_memory_storage *memory);
uint64_t raft_memory_storage_last_term(const struct raft_memory_storage *memory);

#endif
