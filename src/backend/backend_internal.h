/* The internals of the backend, shared by the files of this folder. */
#ifndef BACKEND_BACKEND_INTERNAL_H
#define BACKEND_BACKEND_INTERNAL_H

#include "backend/backend.h"
#include "backend/observer.h"
#include "base/arena.h"
#include "base/blob.h"
#include "bolt/bolt.h"

#include <pthread.h>
#include <stdatomic.h>

#define META_CONSISTENT_INDEX BYTES_LITERAL("consistent_index")
#define META_TERM             BYTES_LITERAL("term")
#define META_STORAGE_VERSION  BYTES_LITERAL("storageVersion")

/* A change of one row: a new value, or a deletion. */
struct row {
    struct bytes key;
    struct bytes value;
    bool deleted;
    uint32_t checksum; /* of the value; 0: unknown */
};

/* Changes sorted by key, one per row. */
struct rows {
    struct row *rows;
    size_t count;
    size_t capacity;
};

/* A batch of changes, by bucket.
 *
 * Rows of the bucket `key` are only added at the end and, except within a batch, only deleted from the front
 * on. So their deletions are kept separately in `key_deletes`: inserting them among the puts would move all
 * puts each time. Deleting a row that the batch itself has put marks that row as deleted. */
struct backend_batch {
    struct rows buckets[BUCKET_COUNT];
    struct rows key_deletes;
    struct arena *arena; /* keys and copied values */
    struct blob **blobs; /* values that were not copied */
    size_t blob_count;
    size_t blob_capacity;
    size_t blob_bytes;
    size_t operations;
    bool met_damage;        /* the commit of this batch failed, because it found damage in the file */
    atomic_uint references; /* held by the node side, and by a defragmentation that must repeat the batch */
    struct backend_batch *retired; /* the previous batch, which the commit side frees */
};

/* A file that is being read. After it was replaced, it stays open until its last reader is done. */
struct backend_file {
    struct backend *backend;
    struct bolt *bolt;
    struct fs_file *device; /* the scrub's handle, which bypasses the page cache; NULL until its first step */
    atomic_uint users;
    bool
        is_durably_replaced; /* the file was durably replaced: even a power failure cannot give it its path back */
    struct backend_file *next; /* next in backend.replaced */
};

/* The batches committed since a defragmentation started copying. */
struct recording {
    bool active;
    uint64_t generation; /* generation of the file that is copied */
    bool overflowed;     /* the batches exceeded `limit` bytes, and were all dropped */
    struct backend_batch **batches;
    size_t count;
    size_t capacity;
    size_t bytes;
    uint64_t limit;
};

struct backend {
    struct fs *fs;
    char *path;
    struct fs_file *unusable; /* the locked file at `path`, while a placeholder is in use; under write_lock */
    uint64_t map_size;
    bool no_sync;
    bool read_only;
    bool is_preserved; /* the next backend_install must keep the old file (backend_preserve) */
    /* the current file; written with file_lock and write_lock held, read with either */
    struct backend_file *file;
    pthread_mutex_t file_lock;     /* guards `file` and `replaced`; held only briefly */
    struct backend_file *replaced; /* files without readers, to be closed; under file_lock */
    atomic_uint open_files;        /* counts `file`, and the replaced files with or without readers */
    pthread_mutex_t write_lock;    /* held while writing to `file` */
    pthread_mutex_t defragment_lock;
    _Atomic uint64_t commit_progress;
    atomic_bool is_ending; /* defragmentations fail from now on (backend_stop_defragmenting) */
    uint64_t generation;   /* number of files installed so far; under write_lock */
    uint64_t defragment_memory_min;
    struct recording recording; /* the batches that a running defragmentation must repeat; under write_lock */
    size_t written;             /* bytes of batches since pages were last released; under write_lock */
    const struct logger *logger;
    uint64_t (*now)(void *context);
    void *now_context;
    struct backend_reader view; /* reads the last committed state */
    struct bolt_bucket buckets[BUCKET_COUNT];
    struct bolt_residency *residency; /* NULL: reads wait for the disk */
    struct backend_observer observer;
    struct backend_batch *active;
    struct backend_batch *in_flight;
    /* The last committed batch, which is not freed yet: freeing its many values would delay the node. */
    struct backend_batch *retired;
    uint64_t index, term;
    uint64_t sealed_index, sealed_term;
    uint64_t size, size_in_use;
    struct backend_metrics metrics;
};

size_t backend_batch_bytes(const struct backend_batch *batch);
struct backend_batch *backend_batch_ref(struct backend_batch *batch);
/* Accepts NULL. */
void backend_batch_unref(struct backend_batch *batch);
/* Applies the batch to a write transaction. */
struct error *backend_batch_write(struct bolt_tx *tx, const struct backend_batch *batch)
    __attribute__((warn_unused_result));
/* Wraps an open bolt database, and takes ownership of it. */
struct backend_file *backend_file_new(struct backend *backend, struct bolt *bolt);
/* Drops a user. If it was the last one and the file was replaced, backend_close_replaced closes
 * the file later. */
void backend_file_unref(struct backend_file *file);
uint64_t backend_now(const struct backend *backend);
struct error *backend_open_bucket(const struct bolt_tx *tx, enum backend_bucket bucket,
                                  struct bolt_bucket *opened) __attribute__((warn_unused_result));
/* The consistent index in the transaction's state. */
struct error *backend_tx_index(const struct bolt_tx *tx, uint64_t *index) __attribute__((warn_unused_result));
/* Fails if the backend's path no longer names its file, as after the data directory was moved. What is there
 * now belongs to somebody else. Requires write_lock. */
struct error *backend_check_path(const struct backend *backend) __attribute__((warn_unused_result));
/* Makes `bolt` the backend's file and takes ownership of it. `durable` says that the former one has no name
 * any more, even after a power failure. Requires write_lock. */
void backend_swap_files(struct backend *backend, struct bolt *bolt, bool durable);
/* Drops the active batch and loads the node side's state from the file. */
struct error *backend_start_over(struct backend *backend) __attribute__((warn_unused_result));
/* Records a committed batch for a running defragmentation. Requires write_lock. */
void backend_record_for_defragment(struct backend *backend, struct backend_batch *batch);

#endif
