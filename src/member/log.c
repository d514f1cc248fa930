#include "member/log.h"

#include "member/marker_files.h"
#include "node/node.h"

/* If the file exists, this is the member's own snapshot. What follows it in the log does not depend on it. */
static struct error *save_snapshot(struct member_log *log, const struct node_log_write *write)
{
    const struct raft_snapshot *snapshot = write->snapshot;
    if (!write->has_snapshot_file && member_is_in_place(log->member))
        TRY(snap_save(&log->snap, log->snap_directory, snapshot));
    TRY(wal_save_snapshot(log->wal, snapshot->index, snapshot->term, &snapshot->conf_state));
    return write->has_snapshot_file ? NULL : wal_sync(log->wal);
}

static struct error *change_fence(struct member_log *log, const struct node_log_write *write)
{
    TRY(wal_sync(log->wal));
    return write->fence == NODE_FENCE_RAISE ? marker_raise_fence(log->member)
                                            : marker_lift_fence(log->member);
}

struct error *member_log_write(struct member_log *log, const struct mail *writes)
{
    bool must_sync = false;
    uint64_t snapshot_index = 0;
    for (const struct mail *mail = writes; mail != NULL; mail = mail->next) {
        const struct node_log_write *write = (const struct node_log_write *)(const void *)mail;
        must_sync = must_sync || write->must_sync;
        if (write->fence != NODE_FENCE_SAME) TRY(change_fence(log, write));
        for (enum node_mark mark = 0; mark < NODE_MARKS; mark++)
            if (write->marks[mark] != NODE_MARK_SAME && member_is_in_place(log->member))
                TRY(marker_set(log->member, mark, write->marks[mark] == NODE_MARK_SET));
        if (write->snapshot != NULL) {
            TRY(save_snapshot(log, write));
            snapshot_index = write->snapshot->index;
        }
        TRY(wal_save(log->wal, &write->hard_state, write->entries, write->entry_count, &must_sync));
    }
    TRY(must_sync ? wal_sync(log->wal) : wal_flush(log->wal));
    /* Release the log only after the new commit index is durable. Until then, a restart uses an
     * older snapshot. */
    return snapshot_index == 0 ? NULL : wal_release(log->wal, snapshot_index);
}
