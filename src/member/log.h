/* log: carries out the node's log writes. Entries and hard states go to the WAL; a snapshot becomes a .snap
 * file and a WAL record.
 *
 * All waiting writes are made together, followed by a single sync. A snapshot's file is durable before the
 * WAL record that makes it valid. The record of a received snapshot is durable before anything that follows.
 */
#ifndef MEMBER_LOG_H
#define MEMBER_LOG_H

#include "base/error.h"
#include "base/mailbox.h"
#include "wal/snap.h"
#include "wal/wal.h"

struct member;

struct member_log {
    const struct member *member; /* whose fence is raised and lifted (marker_files.h) */
    struct wal *wal;
    struct snap_options snap;
    const char *snap_directory;
};

/* `writes` is a list of struct node_log_write, linked by .mail, oldest first. It is not changed. On success
 * all writes are durable, or at least written if they do not have must_sync. An error is fatal, and no write
 * of the list may be acknowledged. */
struct error *member_log_write(struct member_log *log, const struct mail *writes)
    __attribute__((warn_unused_result));

#endif
