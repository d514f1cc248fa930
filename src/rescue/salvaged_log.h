/* salvaged_log: reads the entries of a write-ahead log that may be damaged, and merges the logs of several members.
 *
 * Unlike a starting member, it reads on past damage. Lost entries leave gaps, and uncertain ones are marked.
 */
#ifndef RESCUE_SALVAGED_LOG_H
#define RESCUE_SALVAGED_LOG_H

#include "base/arena.h"
#include "fs/content.h"
#include "raft/raft.h"

struct salvaged_entry {
    uint64_t index, term;
    enum raft_entry_type type;
    /* False if the entry's checksum could not be checked, or if lost records may have replaced the entry. */
    bool is_sure;
    struct bytes data;
};

/* The entries that could be read from one or more logs, possibly with gaps. A zeroed struct is empty. */
struct salvaged_entries {
    struct salvaged_entry *items; /* sorted by index */
    size_t count;
    uint64_t commit;         /* the highest index that is known as committed */
    uint64_t snapshot_index; /* the index of the newest committed snapshot */
    /* If the cluster began with a restored database, the raft index of that state; otherwise 0. */
    uint64_t restored_index;
};

struct salvaged_log {
    struct salvaged_entries entries;
    uint64_t member_id, cluster_id; /* 0: unknown */
    const char *fault;              /* the first damage found, or NULL */
    bool has_segments;
    bool has_sound_end; /* nothing suggests that the log has lost its end */
    struct {
        struct fs_content *items;
        size_t count;
    } segments; /* the content of the log's files, into which the entries point */
};

/* Reads the log in `directory`, which need not exist. Strings are allocated in `arena`. Call
 * salvaged_log_deinit even after an error. */
struct error *salvaged_log_read(struct fs *fs, const char *directory, struct arena *arena,
                                struct salvaged_log *log) __attribute__((warn_unused_result));
void salvaged_log_deinit(struct salvaged_log *log);

/* Adds the entries that `entries` lacks from another member's history. An empty history takes all entries, so merge the
 * most up-to-date log first. Returns false, and adds nothing, if the two have committed different entries. */
bool salvaged_merge(struct salvaged_entries *entries, const struct salvaged_entries *other);

/* The position of the first entry from `index` on; `count` if there is none. */
size_t salvaged_position(const struct salvaged_entries *entries, uint64_t index);
/* Returns the entry with this index, or NULL. */
const struct salvaged_entry *salvaged_find(const struct salvaged_entries *entries, uint64_t index);
/* These two describe the last entry, and return 0 if there is none. */
uint64_t salvaged_last_index(const struct salvaged_entries *entries);
uint64_t salvaged_last_term(const struct salvaged_entries *entries);
/* Returns the last index that can be reached from `index` without a missing or uncertain entry. */
uint64_t salvaged_reach(const struct salvaged_entries *entries, uint64_t index);
/* Returns the first index of the unbroken run of entries that ends at `index`, or index + 1 if that entry is
 * missing. */
uint64_t salvaged_reach_back(const struct salvaged_entries *entries, uint64_t index);
/* Records evidence that the cluster was restored at this index. The lowest index wins, because offline edits
 * leave the same evidence later in the log. */
void salvaged_note_restore(struct salvaged_entries *entries, uint64_t index);
/* Converts an entry for raft. The caller releases the copied data with blob_unref. */
struct raft_entry salvaged_raft_entry(const struct salvaged_entry *entry);

#endif
