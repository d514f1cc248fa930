/* wal_scrub: finds damage in the files that a restart would need while the log is in use, and renews the log.
 *
 * A pass reads the segments that are not released, and then the .snap file, from the device. The writer keeps a
 * checksum of all synced bytes of each segment. These bytes never change, so any difference is damage, even one that
 * a restart would take for a torn write. It shows when the pass reaches the end of that segment.
 *
 * The member's memory and database are still right, so it needs no peer to get rid of the damage:
 *
 *     a step finds it ─▶ the next save begins ─▶ the caller saves a snapshot ─▶ wal_release removes the
 *                        a new segment           in that segment                segments before it
 *
 * The log stays valid for etcd at each of these points, except for the damage itself.
 */
#ifndef WAL_WAL_SCRUB_H
#define WAL_WAL_SCRUB_H

#include "wal/wal.h"

/* The newest damaged segment is kept in the log's folder under this name, which etcd ignores too. */
#define WAL_DAMAGED_SEGMENT "damaged-segment.tmp"
#define WAL_RENEWAL_UNKNOWN UINT64_MAX

struct wal_scrub;

struct wal_scrub_progress {
    uint64_t bytes; /* read by this step */
    bool ends_pass;
};

/* Creates the log's scrub; a log has at most one. Both arguments are borrowed. After the log is closed, the
 * scrub may still be freed, but no longer used. */
struct wal_scrub *wal_scrub_new(struct wal *wal, const char *snap_directory)
    __attribute__((returns_nonnull, warn_unused_result));
/* Accepts NULL. */
void wal_scrub_free(struct wal_scrub *scrub);

/* Reads up to about `bytes` of one segment, or the .snap file. One thread at a time may call it, beside the writer.
 * Holds no file and no buffer between calls.
 *
 * Returns ERROR_CORRUPT if a file has changed, is missing, or cannot be read from the device. A renewal has then
 * begun, during which steps read nothing and end their pass. Any other error, such as a lack of descriptors, says
 * nothing about the data: this pass skips the file. */
struct error *wal_scrub_step(struct wal_scrub *scrub, uint64_t bytes, struct wal_scrub_progress *progress)
    __attribute__((warn_unused_result));

/* The index that a snapshot must reach to finish the renewal, or 0 if none is under way. Until the next save, it is
 * WAL_RENEWAL_UNKNOWN, which is above every index. So write entries until this index is applied, and then save a
 * snapshot. Any thread may call it. */
uint64_t wal_scrub_renewal_index(const struct wal_scrub *scrub);

#endif
