/* backend: stores etcd's buckets in a bolt file, and commits changes in batches.
 *
 * The backend has two sides, so that the node never waits for the disk:
 *
 *     node side     Used by the node's thread only. Writes go to the *active* batch in memory. Reads look
 *                   there first, then in the batch that is being committed, then in the committed state.
 *     commit side   backend_commit() writes a sealed batch to bolt and syncs the file. It may run on any
 *                   thread, but on only one at a time: the server has a thread for it, the simulator none.
 *
 *        put/delete            backend_seal             backend_commit          backend_committed
 *     ───────────────▶ active ───────────────▶ in flight ───────────────▶ bolt ───────────────▶ new read view
 *                        │                        │                        │
 *     reads look here:   1                        2                        3
 *
 * The consistent index. The index of the last applied entry must be in the same batch as the changes made by
 * that entry. Then a crash rolls back both together; otherwise writes could be lost. The node calls
 * backend_set_consistent() after applying an entry, and backend_seal() adds index and term to the batch.
 *
 * Damage. Whatever is read from the file is compared with a checksum first. A read that finds damage, on any thread,
 * fails with ERROR_CORRUPT and need not report it: the file records it, and the node checks backend_damage.
 *
 * Order of rows. New rows in the bucket `key` always have a higher revision than all existing ones, and only
 * compaction deletes any. This allows a batch to be a sorted array. The other buckets are small.
 */
#ifndef BACKEND_BACKEND_H
#define BACKEND_BACKEND_H

#include "base/bytes.h"
#include "base/crc32c.h"
#include "base/error.h"
#include "base/log.h"
#include "base/metrics.h"
#include "base/parallel.h"
#include "bolt/residency.h"
#include "bolt/row.h"

struct fs;
struct bolt_tx;

/* In bytewise order of their names, which is the order in which the Hash RPC reads them. */
enum backend_bucket {
    BUCKET_ALARM,
    BUCKET_AUTH,
    BUCKET_AUTH_ROLES,
    BUCKET_AUTH_USERS,
    BUCKET_CLUSTER,
    BUCKET_KEY,
    BUCKET_LEASE,
    BUCKET_MEMBERS,
    BUCKET_MEMBERS_REMOVED,
    BUCKET_META,
    BUCKET_COUNT,
};

const char *backend_bucket_name(enum backend_bucket bucket);
struct backend;
/* The path of the file, for error messages. Valid as long as the backend. */
const char *backend_path(const struct backend *backend);

struct backend_options {
    uint64_t initial_map_size; /* address space to reserve, in bytes; 0: 10 GiB (more than fs_sim can map) */
    /* the memory that even the smallest defragmentation may use for writes during its copy; 0: 256 MiB */
    uint64_t defragment_memory_min;
    bool no_sync;      /* --unsafe-no-fsync */
    bool any_rows;     /* do not verify the checksum of the rows (bolt.h) */
    bool verify_later; /* leave the check of all pages to backend_scan_keys, or to the first commit */
    /* The file must exist and have all buckets. Batches cannot be sealed. Other processes may read
     * the file too. */
    bool read_only;
    const struct logger *logger;
    /* A clock in nanoseconds, for metrics; NULL: durations are not measured. */
    uint64_t (*now)(void *context);
    void *now_context;
};

struct backend_metrics {
    struct metric_histogram commit; /* etcd_disk_backend_commit_duration_seconds */
    /* the commit's phases: etcd_debugging_disk_backend_commit_* */
    struct metric_histogram rebalance, spill, write;
    struct metric_histogram defragment; /* etcd_disk_backend_defrag_duration_seconds */
    /* etcd_disk_backend_snapshot_duration_seconds; updated by the sender of a snapshot. */
    struct metric_histogram snapshot;
    metric_gauge defragmenting; /* etcd_disk_defrag_inflight */
};

struct backend_batch;
struct blob;

/* Opens and locks the bolt file at `path`. Creates the file and any bucket that is missing. */
struct error *backend_open(struct fs *fs, const char *path, const struct backend_options *options,
                           struct backend **backend) __attribute__((warn_unused_result));
/* Opens an empty, unnamed database in place of the unusable file at `path`. That file is only kept locked,
 * until backend_install replaces it. The caller must mark the placeholder as damaged (backend_condemn) before
 * anything could mistake it for the member's data. */
struct error *backend_open_placeholder(struct fs *fs, const char *path, const struct backend_options *options,
                                       struct backend **backend) __attribute__((warn_unused_result));
/* Closes the backend, from the node side. No batch may be in flight. The active batch is dropped, so commit
 * it first to keep it. */
struct error *backend_close(struct backend *backend) __attribute__((warn_unused_result));

/* ---- node side ---- */

enum { BACKEND_KEY_MAX = 32768 }; /* bolt's limit on the size of a key, in bytes */

/* Copies key and value into the batch. `value` may be empty. A key in BUCKET_KEY must be greater than all
 * earlier ones. If a key does not have 1 to BACKEND_KEY_MAX bytes, the commit fails. */
void backend_put(struct backend *backend, enum backend_bucket bucket, struct bytes key, struct bytes value);
/* Like backend_put, with the first `size` bytes of `blob` as the value. They are not copied; the batch takes
 * its own reference to the blob. Returns the value's backend_checksum. */
uint32_t backend_put_blob(struct backend *backend, enum backend_bucket bucket, struct bytes key,
                          struct blob *blob, size_t size);
/* Deletes a row, which need not exist. */
void backend_delete(struct backend *backend, enum backend_bucket bucket, struct bytes key);
/* Reads a row. *found is false if it does not exist. *value is borrowed until the next backend_put, delete,
 * seal or committed. */
struct error *backend_get(struct backend *backend, enum backend_bucket bucket, struct bytes key, bool *found,
                          struct bytes *value) __attribute__((warn_unused_result));
/* The checksum of a row's value. backend_get checks every page on the way to a row. A caller that remembers
 * this checksum can have backend_get_revision check only the value, which is several times faster. */
static inline uint32_t backend_checksum(struct bytes value)
{
    return crc32c(0, value.data, value.size);
}
/* Reads a row of BUCKET_KEY that must exist. `checksum` points to the value's backend_checksum, or is NULL if
 * that is unknown. */
struct error *backend_get_revision(struct backend *backend, struct bytes key, const uint32_t *checksum,
                                   struct bytes *value) __attribute__((warn_unused_result));
/* Checks whether a row of BUCKET_KEY can be read without waiting for the disk. Returns false if a page on the
 * way to it is not in the page cache. That page is then recorded in the bolt_residency
 * (backend_set_residency). */
bool backend_want_revision(struct backend *backend, struct bytes key);
/* Like bolt_multi_get. The values are not checked: compare each with its backend_checksum. One that differs, or whose
 * data is NULL, must be read with backend_get_revision. */
void backend_multi_get(struct backend *backend, enum backend_bucket bucket, const struct bytes *keys,
                       size_t count, struct bytes *values);
/* Visits the rows with from <= key < to, in order. An empty `to` means the end of the bucket. `visit` returns
 * false to stop, and must not write. Returns ERROR_CORRUPT if bolt finds a damaged page. */
typedef bool backend_visit(void *context, struct bytes key, struct bytes value);
struct error *backend_scan(struct backend *backend, enum backend_bucket bucket, struct bytes from,
                           struct bytes to, backend_visit *visit, void *context)
    __attribute__((warn_unused_result));
/* Whether the database is so large that indexing its rows is worth a separate thread. */
bool backend_is_large(const struct backend *backend);
/* Visits all rows of BUCKET_KEY in one pass over the file, on several threads and not in order (bolt_scan). The same
 * pass checks all pages. After an error, the rows must not be used. */
typedef void backend_visit_row(void *context, const struct bolt_row *row);
struct error *backend_scan_keys(struct backend *backend, backend_visit_row *visit, void *context)
    __attribute__((warn_unused_result));

/* Makes backend_get, backend_scan and backend_hash_step return ERROR_WOULD_BLOCK instead of waiting for the
 * disk, unless `residency` allows waiting (bolt/residency.h). This lasts until the function is called with
 * NULL. Until then, reads must not move to a newer committed state. */
void backend_set_residency(struct backend *backend, struct bolt_residency *residency);

/* The checksum that the Hash RPC returns: of the names, keys and values in all buckets, as of the last commit
 * before it began. It excludes the rows in meta that may differ between members (consistent_index, term,
 * storageVersion). Each step visits up to `max_rows` rows, or fewer if they are large. */
struct backend_hash_job;
struct error *backend_hash_begin(struct backend *backend, struct backend_hash_job **job)
    __attribute__((warn_unused_result));
struct error *backend_hash_step(struct backend_hash_job *job, size_t max_rows, bool *done)
    __attribute__((warn_unused_result));
/* The sum of `max_rows` of all steps so far. */
uint64_t backend_hash_work(const struct backend_hash_job *job);
/* Frees the job. Returns the checksum if it was done. */
uint32_t backend_hash_finish(struct backend_hash_job *job);

/* Describes the first damage found, on any thread, in the file that reads currently use; NULL if there is
 * none. The text is valid until reads move to a newer committed state. */
const char *backend_damage(const struct backend *backend);
/* Marks the file as damaged for this reason, unless it is marked already, and drops the active batch. */
void backend_condemn(struct backend *backend, const char *reason);
/* Sets whether new read transactions are allowed although the file is damaged. They then fail only if they
 * reach the damage. */
void backend_tolerate_damage(struct backend *backend, bool tolerates);
/* backend_preserve makes the next backend_install keep the old file, however full the disk is: as
 * PATH.diverged or, if that exists, as PATH.damaged. */
#define BACKEND_DIVERGED_SUFFIX ".diverged"
void backend_preserve(struct backend *backend);
bool backend_is_preserved(const struct backend *backend);

/* The last applied entry; 0: none yet. Both values are read from the bucket meta when the backend is
 * opened. */
uint64_t backend_consistent_index(const struct backend *backend);
uint64_t backend_consistent_term(const struct backend *backend);
void backend_set_consistent(struct backend *backend, uint64_t index, uint64_t term);

/* The number of operations in the active batch. The node seals the batch when there are --backend-batch-limit
 * of them, or after --backend-batch-interval. */
size_t backend_pending_operations(const struct backend *backend);
/* The memory used by the active batch and the one in flight. The node pauses applying when this
 * exceeds its limit. */
size_t backend_pending_bytes(const struct backend *backend);
bool backend_in_flight(const struct backend *backend);
/* Returns the active batch for committing, with consistent index and term, and starts a new one. Returns NULL
 * if there is nothing to write: no operation and no new consistent index. No batch may be in flight. */
struct backend_batch *backend_seal(struct backend *backend);
/* Call this when the batch is committed. Reads move to the new state. The backend takes the batch back even
 * if this fails; in that case, stop. The next backend_commit frees the batch's memory, on the commit side. */
struct error *backend_committed(struct backend *backend, struct backend_batch *batch)
    __attribute__((warn_unused_result));

/* Commits the active batch, unless it is empty. For callers that own both sides. */
struct error *backend_commit_active(struct backend *backend) __attribute__((warn_unused_result));

/* Moves reads and sizes to the last committed state. Call this after backend_defragment. Values from
 * backend_get become invalid. */
struct error *backend_refresh(struct backend *backend) __attribute__((warn_unused_result));

/* The size of the file (high-water mark * page size) and how much of it is in use, as of the last commit.
 * Status reports these values, and the quota limits the first. */
uint64_t backend_size(const struct backend *backend);
uint64_t backend_size_in_use(const struct backend *backend);
uint64_t backend_open_read_transactions(const struct backend *backend);
struct backend_metrics *backend_metrics(struct backend *backend);
/* Releases the file's pages from this process's memory, after much of the file was read once. They stay in
 * the page cache. May be called on any thread. */
void backend_forget_pages(struct backend *backend);
/* Limits how much of each database that this process opens from now on stays in its memory; see
 * bolt_limit_resident. */
void backend_limit_resident(void);

/* ---- commit side ---- */

/* Writes the batch to bolt and syncs the file. After ERROR_CORRUPT the file is as it was, and backend_committed
 * fails likewise. Any other error is fatal: a failed fsync is never retried, so stop the process. */
struct error *backend_commit(struct backend *backend, struct backend_batch *batch)
    __attribute__((warn_unused_result));

/* ---- any thread ---- */

/* Reads the next part of the file from the device, and checks it (bolt_scrub). Begin with *offset 0; it
 * returns to 0 at the end of the file. Adds the number of bytes read to *bytes. The call may wait for a
 * commit. */
struct error *backend_scrub(struct backend *backend, uint64_t *offset, uint64_t *bytes)
    __attribute__((warn_unused_result));

/* Parts of the file that the node side needed, but did not find in the page cache. */
struct backend_fetch {
    struct bolt_extents extents;
    /* Set this for a reader that scans the whole file once. The blocks that had to be read from the disk for
     * it are then evicted from the page cache again: by a later fetch with this struct. */
    bool is_passing;
    struct bolt_extents borrowed; /* the blocks that are yet to be evicted */
    uint64_t kept; /* how many bytes of the newest borrowed blocks this fetch leaves in the cache */
    _Atomic uint64_t progress; /* rises while the disk returns blocks; any thread may read it */
};
/* Reads fetch->extents into the page cache, and waits for the disk. */
struct error *backend_fetch(struct backend *backend, struct backend_fetch *fetch)
    __attribute__((warn_unused_result));

/* A number that rises while backend_commit reads and writes pages. Any thread may call this. */
uint64_t backend_commit_progress(const struct backend *backend);

/* A read transaction on the last committed state, for long tasks such as snapshots and checks. It stays valid
 * while the file changes, and even when defragmentation replaces the file. Until it ends, the pages that it
 * sees cannot be reused. End it before backend_close. A damaged file gets no new readers: ERROR_CORRUPT. */
struct backend_file;
struct backend_reader {
    struct bolt_tx *tx;
    struct backend_file *file; /* private */
};
struct error *backend_read_begin(struct backend *backend, struct backend_reader *reader)
    __attribute__((warn_unused_result));
void backend_read_end(struct backend_reader *reader);
/* Closes replaced files that nobody reads any more and so frees their disk space. This can take a second for
 * a large file, so do not call it on the node's thread. Every commit also does it. Returns false if a
 * replaced file is still open. */
bool backend_close_replaced(struct backend *backend);
/* The consistent index of the state that the reader sees. */
struct error *backend_reader_index(const struct backend_reader *reader, uint64_t *index)
    __attribute__((warn_unused_result));

/* Checks whether the file at `path`, received from another member, can become the backend at `index`: its
 * structure is valid, all buckets exist, and its consistent index is exactly `index`. Reads every page and
 * row, but does not interpret the rows. The error says what is wrong. */
struct error *backend_check_image(struct fs *fs, const char *path, uint64_t index)
    __attribute__((warn_unused_result));
/* Durably replaces the backend's file by the image at `path` (see backend_check_image): after a crash, one of
 * the two is in place. The caller must own both sides, and no batch may be in flight. The active batch is
 * dropped. Open readers keep their state, and a running defragmentation starts over. After an error, only
 * backend_close or another installation is allowed.
 *
 * If the old file is damaged and the disk has room to spare, it is first renamed to PATH.damaged, replacing
 * any earlier file of that name. A crash may then leave no database.
 *
 * The image is verified first. Unless `visit` is NULL, that pass also does the work of backend_scan_keys. */
#define BACKEND_DAMAGED_SUFFIX ".damaged"
struct error *backend_install(struct backend *backend, const char *path, uint64_t index,
                              backend_visit_row *visit, void *context) __attribute__((warn_unused_result));

/* Copies the live data to a new, compact file and replaces the old one. Both sides can be used meanwhile.
 * Only at the very end must a commit wait, while the last few batches are repeated in the new file. This
 * takes long, so call it on a thread of its own; further calls wait for the first. After a crash at any
 * point, either the old or the new file is in place, complete.
 *
 * If the disk has no room for the copy, it writes nothing and returns ERROR_NO_SPACE. It needs memory for
 * what is committed meanwhile; if that exceeds both an eighth of the data and defragment_memory_min, it gives
 * up with ERROR_LIMIT. After an error nothing has changed, unless *is_fatal is set: then it is unknown which
 * file would remain after a power failure, so stop the process.
 *
 * The node side keeps reading the old file and reporting its size until backend_refresh or the next
 * backend_committed. */
struct error *backend_defragment(struct backend *backend, bool *is_fatal) __attribute__((warn_unused_result));
/* Makes a running defragmentation, and all later ones, fail with ERROR_CANCELED. Call this before closing,
 * on any thread. */
void backend_stop_defragmenting(struct backend *backend);

#endif
