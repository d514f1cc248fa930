/* snap: the snapshot files in a member's folder "member/snap", in etcd's format.
 *
 *     %016x-%016x.snap   term, index (in this order): snappb.Snapshot {1 crc, 2 data}. data is an encoded
 *                        raftpb.Snapshot, crc its CRC-32C
 *     %016x.snap.db      index: a backend image received from the leader, which will become "db"
 *
 * A .snap file is written in place and synced. It counts only once the write-ahead log has a record of
 * it (wal_save_snapshot). So it is no error if a file is damaged or unknown to the log: the next older
 * one is used.
 *
 * Threads: the functions keep no state; only one may work on a folder at a time. The caller must protect
 * files that are in use, such as an image that is being installed.
 */
#ifndef WAL_SNAP_H
#define WAL_SNAP_H

#include "base/duration.h"
#include "base/error.h"
#include "base/log.h"
#include "base/metrics.h"
#include "fs/fs.h"
#include "raft/raft.h"
#include "wal/wal.h"

enum { SNAP_FILE_MAX = 1 << 30 }; /* maximum size of a .snap file, in bytes */

/* These have the names and buckets of etcd_snap_fsync_duration_seconds,
 * etcd_debugging_snap_save_total_duration_seconds and so on. */
struct snap_metrics {
    struct metric_histogram fsync_duration;
    struct metric_histogram save_duration, marshalling_duration;
    struct metric_histogram db_fsync_duration, db_save_duration; /* for received databases */
};
#define SNAP_METRICS_INIT                                                                                    \
    {                                                                                                        \
        .fsync_duration = METRIC_HISTOGRAM(MILLISECOND, 14),                                                 \
        .save_duration = METRIC_HISTOGRAM(MILLISECOND, 14),                                                  \
        .marshalling_duration = METRIC_HISTOGRAM(MILLISECOND, 14),                                           \
        .db_fsync_duration = METRIC_HISTOGRAM(MILLISECOND, 14),                                              \
        .db_save_duration = METRIC_HISTOGRAM(100000000, 10),                                                 \
    }

/* What the functions below need from their caller. They keep no pointer to it after they return. */
struct snap_options {
    struct fs *fs;
    const struct logger *logger;
    struct snap_metrics *metrics; /* may be NULL */
    /* a clock in nanoseconds, for the metrics; NULL: durations are not measured */
    uint64_t (*now)(void *context);
    void *now_context;
};

/* Appends the content of a file for `snapshot`. */
void snap_encode(struct buf *out, const struct raft_snapshot *snapshot);
/* Returns ERROR_CORRUPT if the content is not a valid snapshot. `snapshot` must be initialised
 * (zero is fine). */
struct error *snap_decode(struct raft_snapshot *snapshot, struct bytes content)
    __attribute__((warn_unused_result));

/* Saves the snapshot. The file and its name are durable on return. After an error the unfinished file is
 * removed. A snapshot with index 0 is not saved. */
struct error *snap_save(const struct snap_options *options, const char *directory,
                        const struct raft_snapshot *snapshot) __attribute__((warn_unused_result));
/* Loads the newest readable snapshot whose (term, index) is in `valid` (see wal_valid_snapshots); NULL allows
 * any. Changes nothing. If there is none, *found is false and `snapshot` is empty. */
struct error *snap_load_newest(const struct snap_options *options, const char *directory,
                               const struct wal_snapshots *valid, struct raft_snapshot *snapshot, bool *found)
    __attribute__((warn_unused_result));

/* Renames the unreadable files above `index` to NAME.broken, so that they are not read again but can still be
 * examined. */
struct error *snap_set_broken_aside(const struct snap_options *options, const char *directory, uint64_t index)
    __attribute__((warn_unused_result));
/* Finds the newest unreadable file above `index`, renamed or not. *path is NULL if there is none; otherwise
 * free() it. */
struct error *snap_find_broken(const struct snap_options *options, const char *directory, uint64_t index,
                               char **path) __attribute__((warn_unused_result));

/* The index in the name of the newest file, whether it is readable or not; 0 if there is none. */
struct error *snap_newest_index(const struct snap_options *options, const char *directory, uint64_t *index)
    __attribute__((warn_unused_result));

/* Removes the oldest files until `keep` are left; 0 removes nothing. Files from index `needed` on stay:
 * the log may have no record of the newer ones, and then a restart cannot use them. */
struct error *snap_purge(const struct snap_options *options, const char *directory, size_t keep,
                         uint64_t needed, size_t *removed) __attribute__((warn_unused_result));
/* Makes the complete image at `path`, in the same folder, the image for `index`. Content and name are durable
 * on return, and `path` no longer exists. If there already is an image for this index, that one stays,
 * because it may be in use. */
struct error *snap_receive_database(const struct snap_options *options, const char *directory,
                                    const char *path, uint64_t index) __attribute__((warn_unused_result));
/* Removes the images below `index`, after a newer snapshot was saved or installed. */
struct error *snap_release_databases(const struct snap_options *options, const char *directory,
                                     uint64_t index) __attribute__((warn_unused_result));

/* Build the path of a .snap file, or of a received database image. The caller frees the string. */
char *snap_path(const char *directory, uint64_t term, uint64_t index) __attribute__((warn_unused_result));
char *snap_database_path(const char *directory, uint64_t index) __attribute__((warn_unused_result));
/* Parse the names of those two kinds of file. Return false for any name that snap_path or snap_database_path
 * would not produce. */
bool snap_parse_name(const char *name, uint64_t *term, uint64_t *index);
bool snap_parse_database_name(const char *name, uint64_t *index);

#endif
