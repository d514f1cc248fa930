/* wal: the write-ahead log of Raft entries, hard states and snapshot positions, in etcd's format.
 *
 * The log is a folder of segments named "%016x-%016x.wal" (sequence number, and index of the first entry that
 * may be in it). Each has about WAL_SEGMENT_SIZE bytes and is preallocated. wal_record.h describes their
 * content. The next segment is prepared as "0.tmp" or "1.tmp".
 *
 *     begin (or create) ──▶ save, save_snapshot ... ──▶ sync ──▶ close
 *     open ──▶ resume ────▶        │
 *                                  └─ when a segment is full, it is synced and a new one is started
 *
 * Group commit. Saves are collected in memory. wal_flush() writes them with a single pwrite, and wal_sync()
 * also makes them durable, so one wal_sync() serves all saves before it. Without a sync, only a prefix of the
 * saves may survive.
 *
 * After a power failure the log ends after a complete record or in a torn one, and other parts of the
 * unfinished write may follow. wal_resume() removes all that. Any other invalid record is damaged
 * (wal_record.h): this returns ERROR_CORRUPT and is never repaired.
 *
 * After a write or sync has failed, the log cannot be used any more, because the page cache may not match the
 * disk. All later calls return the first failure. Close the log and stop.
 *
 * Threads: only one thread at a time may use a `struct wal`. Memory: at most about WAL_PENDING_MAX
 * bytes are collected before they are written. Errors: the texts are those of etcd where it has one,
 * with file and offset.
 */
#ifndef WAL_WAL_H
#define WAL_WAL_H

#include "base/buf.h"
#include "base/duration.h"
#include "base/error.h"
#include "base/log.h"
#include "base/metrics.h"
#include "fs/fs.h"
#include "raft/raft.h"

struct wal;
struct wal_spare;

enum {
    /* target size in bytes; the last save may overshoot it, unless the next segment is already prepared */
    WAL_SEGMENT_SIZE = 64000000,
    WAL_PENDING_MAX = 4 << 20, /* bytes collected in memory before they are written */
};

/* These have the names and buckets of etcd_disk_wal_*. */
struct wal_metrics {
    struct metric_histogram fsync_duration; /* per fdatasync, with the writes that it makes durable */
    struct metric_histogram write_duration; /* per pwrite */
    metric_gauge write_bytes;               /* bytes written so far */
};
#define WAL_METRICS_INIT                                                                                     \
    {                                                                                                        \
        .fsync_duration = METRIC_HISTOGRAM(MILLISECOND, 14),                                                 \
        .write_duration = METRIC_HISTOGRAM(MILLISECOND, 14)                                                  \
    }

/* The log copies this struct. What its pointers refer to must stay valid until the log is closed. */
struct wal_options {
    struct fs *fs;
    const struct logger *logger;
    struct wal_metrics *metrics;    /* may be NULL */
    uint64_t (*now)(void *context); /* a nanosecond clock for the metrics; NULL: nothing is timed */
    void *now_context;
    uint64_t segment_size; /* 0: WAL_SEGMENT_SIZE; tests use smaller ones */
    bool no_sync;          /* --unsafe-no-fsync */
    bool no_direct_io;     /* --wal-direct-io=false */
    bool no_zero_fill;     /* --wal-zero-fill=false */
    /* Optional; called by the thread that writes when a segment was added or released, so that wal_purge may
     * have something to do. */
    void (*on_purgeable)(void *context);
    void *purge_context;
    /* Optional; whether the log's folder is still at its path. While it is not, no segment is created, and the
     * current one grows instead. Called on any thread, but not for each save. */
    bool (*is_in_place)(void *context);
    void *place_context;
};

bool wal_is_in_place(const struct wal_options *options);

/* The position of a snapshot. */
struct wal_snapshot {
    uint64_t index;
    uint64_t term;
    bool has_conf_state; /* false in files of etcd 3.4 */
    struct raft_conf_state conf_state;
};

struct wal_snapshots {
    struct wal_snapshot *items; /* in log order */
    size_t count;
};
void wal_snapshots_deinit(struct wal_snapshots *snapshots);

/* Limits the memory used for reading a long log. While the entries hold more than `bytes` of data, the reader
 * frees the data of the oldest entries, up to index `up_to`, except where `is_needed` returns true. If the
 * struct is all zeros, every entry keeps its data. */
struct wal_thinning {
    uint64_t up_to;
    uint64_t bytes;
    bool (*is_needed)(const struct raft_entry *entry);
};

/* The content of a log. Zero-initialised means empty. */
struct wal_content {
    struct buf metadata; /* an etcdserverpb.Metadata, which this module does not interpret */
    struct raft_hard_state hard_state;
    struct raft_entries entries;  /* consecutive; the first one follows the requested snapshot */
    bool torn;                    /* the log ended in an incomplete record */
    struct wal_thinning thinning; /* input: the caller may set this before reading, to limit memory */
    uint64_t thinned;             /* the entries up to this index may have lost their data; 0: none */
};
void wal_content_deinit(struct wal_content *content);

/* --- opening --- */

/* Whether the folder contains a segment. The folder need not exist. */
struct error *wal_exists(struct fs *fs, const char *directory, bool *exists)
    __attribute__((warn_unused_result));

/* The subfolder in which a new log is built if the log's folder already exists. */
#define WAL_BUILD_INSIDE "new.tmp"

/* Creates a log with one segment, which contains the metadata and the position (0, 0).
 *
 * wal_begin builds it in "DIRECTORY.tmp", replacing any earlier attempt; the parent folder must exist. If
 * DIRECTORY exists, it may be a mount point, so the log is built inside it. The first entries can be saved
 * before the log is visible. wal_publish then syncs it and moves it into place, durably, replacing an
 * existing log. If the log is closed before that, it is removed. wal_create combines both steps. */
struct error *wal_begin(const struct wal_options *options, const char *directory, struct bytes metadata,
                        struct wal **wal) __attribute__((warn_unused_result));
struct error *wal_publish(struct wal *wal) __attribute__((warn_unused_result));
struct error *wal_create(const struct wal_options *options, const char *directory, struct bytes metadata,
                         struct wal **wal) __attribute__((warn_unused_result));

/* Locks the log and reads everything after the snapshot (index, term), whose position must be in the log. A
 * torn record counts as the end. Changes nothing. `content` must be empty, and stays empty on error. Returns
 * ERROR_LOCKED if another process uses the log. */
struct error *wal_open(const struct wal_options *options, const char *directory, uint64_t index,
                       uint64_t term, struct wal **wal, struct wal_content *content)
    __attribute__((warn_unused_result));
/* Makes an opened log durable and ready for appending. What follows the last complete record is removed,
 * after its segment was copied durably to NAME.broken. A log that is ready stays as it is. The next write
 * logs whether direct I/O and zero-filling are in effect. */
struct error *wal_resume(struct wal *wal) __attribute__((warn_unused_result));
/* Calls wal_open and then wal_resume. */
struct error *wal_recover(const struct wal_options *options, const char *directory, uint64_t index,
                          uint64_t term, struct wal **wal, struct wal_content *content)
    __attribute__((warn_unused_result));
/* Reads the log without locking or changing it. A torn record counts as the end. */
struct error *wal_read(const struct wal_options *options, const char *directory, uint64_t index,
                       uint64_t term, struct wal_content *content) __attribute__((warn_unused_result));
/* The positions of valid snapshots from index `since` on, and possibly some older ones. A position above the
 * committed index is invalid: that snapshot was never finished. Segments that end before `since` are not
 * read. `snapshots` must be empty. */
struct error *wal_valid_snapshots(const struct wal_options *options, const char *directory, uint64_t since,
                                  struct wal_snapshots *snapshots) __attribute__((warn_unused_result));

/* --- appending --- */

/* Saves entries, followed by the hard state unless that is NULL or all zero. *must_sync is set if there
 * are entries, or if the term or the vote has changed: then call wal_sync before anybody learns of the data.
 * Otherwise it is not touched, and a later sync is sufficient. Entries are copied. If an index is lower than
 * before, the log continues from there. There must be no gaps. */
struct error *wal_save(struct wal *wal, const struct raft_hard_state *state, const struct raft_entry *entries,
                       size_t count, bool *must_sync) __attribute__((warn_unused_result));
/* Makes a snapshot valid. Its data must already be durable. Always call wal_sync afterwards. */
struct error *wal_save_snapshot(struct wal *wal, uint64_t index, uint64_t term,
                                const struct raft_conf_state *conf_state) __attribute__((warn_unused_result));
/* Writes the collected data to the file, without a sync. */
struct error *wal_flush(struct wal *wal) __attribute__((warn_unused_result));
/* Writes the collected data and makes everything durable. */
struct error *wal_sync(struct wal *wal) __attribute__((warn_unused_result));
/* Prepares the next segment on another thread, so that a later wal_save is not delayed. wal_begin_next
 * returns NULL if none is needed yet. Otherwise pass the result to wal_spare_make (wal_spare.h) on any
 * thread, and then to wal_take_next, also after a failure, and always before wal_close. If the current
 * segment is not filled with zeros and the new one is, the log switches to it with the next save. A segment
 * that was only allocated may be returned again, to be filled. */
struct wal_spare *wal_begin_next(struct wal *wal);
void wal_take_next(struct wal *wal, struct wal_spare *spare);
/* Prepares the next segment on the calling thread, in place of the three calls above. */
struct error *wal_prepare(struct wal *wal) __attribute__((warn_unused_result));

/* --- releasing and closing --- */

/* Releases the segments that contain only entries below `index`, the position of a snapshot, so that
 * wal_purge can remove them. The snapshot must be durable and committed. May finish a renewal (wal_scrub.h). */
struct error *wal_release(struct wal *wal, uint64_t index) __attribute__((warn_unused_result));
/* Removes the oldest segments until `keep` are left (0 removes nothing), and stops at one that is in use. May
 * be called on any thread. */
struct error *wal_purge(const struct wal_options *options, const char *directory, size_t keep,
                        size_t *removed) __attribute__((warn_unused_result));
/* Writes and syncs the collected data, unless the log has failed. Removes the prepared segment and frees the
 * log. Accepts NULL. */
struct error *wal_close(struct wal *wal) __attribute__((warn_unused_result));

/* The size of the current segment, including collected data, and its sequence number. */
uint64_t wal_offset(const struct wal *wal);
uint64_t wal_sequence(const struct wal *wal);
/* Returns the path of the segment that is being written, which the caller frees. Any thread. */
char *wal_current_path(struct wal *wal) __attribute__((returns_nonnull, warn_unused_result));

#endif
