/* db: definitions shared by the engine's files. Private to src/bolt. */
#ifndef BOLT_DB_H
#define BOLT_DB_H

#include "base/arena.h"
#include "base/buf.h"
#include "bolt/bolt.h"
#include "bolt/freelist.h"
#include "bolt/page.h"
#include "bolt/residency.h"
#include "bolt/tree.h"

#include <pthread.h>
#include <stdatomic.h>

struct page_checksums;

/* A map of the file. It is kept until the last transaction that began on it has ended. */
struct bolt_map {
    const uint8_t *data;
    uint64_t length;
    unsigned references; /* protected by the db's mutex */
};

/* A changed node that must be written. */
struct dirty_node {
    uint64_t page;
    uint64_t pages;
    const struct tree_node *node;
};

struct bolt_tx {
    struct bolt *db;
    struct meta meta; /* the state on which it began; a commit uses txid meta.txid + 1 */
    struct bolt_map *map;
    bool writable;
    struct bolt_residency *residency;     /* NULL: the kernel reads what is missing */
    struct bolt_residency *own_residency; /* NULL unless the file is read-only */
    _Atomic uint64_t *progress;           /* see bolt_report_progress; NULL: nobody looks */
    TAILQ_ENTRY(bolt_tx) link;            /* list of readers, oldest first */

    /* For reading its image */
    struct bolt_extents borrowed; /* in the page cache only for that */
    uint64_t next_chunk;          /* the disk was asked for those before it */
    uint64_t *own_pages;          /* a bitmap of the pages of its state; NULL until the image is read */

    /* The remaining fields are for write transactions. Everything they allocate is in `arena`. */
    struct arena *arena;
    bool changed;
    uint32_t rows;            /* checksum of all rows, including the changes so far */
    bool damaged;             /* a change failed half-way, so only a rollback is possible */
    struct bolt_tree *root;   /* tree of the root bucket */
    struct bolt_tree *trees;  /* trees of the buckets opened so far */
    uint64_t high_water;      /* grows when pages are assigned */
    struct spans allocated;   /* pages taken from the freelist, returned to it if the commit fails */
    struct dirty_node *dirty; /* in the arena */
    size_t dirty_count;
};

TAILQ_HEAD(bolt_readers, bolt_tx);

static inline void bolt_note_progress(const struct bolt_tx *tx)
{
    if (tx->progress == NULL) return;
    uint64_t steps = atomic_load_explicit(tx->progress, memory_order_relaxed);
    atomic_store_explicit(tx->progress, steps + 1, memory_order_relaxed);
}

/* One page fault maps at most a window, which is a huge page. */
enum { BOLT_WINDOW = 2 << 20, BOLT_WINDOWS = 64 };

struct bolt {
    struct fs *fs;
    struct fs_file *file;
    char *path;
    bool read_only;
    bool no_sync;
    bool any_rows;
    bool is_passing;
    bool limits_resident;
    _Atomic uint32_t windows[BOLT_WINDOWS]; /* the resident ones, each at its number modulo BOLT_WINDOWS */
    uint64_t initial_map_size;
    uint32_t page_size;

    _Atomic(struct page_checksums *) checksums; /* NULL until the file is verified */
    _Atomic(char *) damage;
    _Atomic bool tolerates_damage;
    pthread_mutex_t writer_lock; /* held by a write transaction; with it, others may read the freelist */

    /* Writer's thread only */
    bool is_verified; /* the next two fields are valid */
    struct freelist freelist;
    uint32_t rows; /* checksum of all rows, as of the last commit */
    struct bolt_tx *writer;
    struct arena *arena;
    struct bolt_residency residency; /* the writer's, so that it reads only the pages that it changes */
    struct buf staging;              /* adjacent pages for the next write */
    char *failure;                   /* why writing is no longer possible, or NULL */
    uint64_t (*now)(void *context);  /* NULL: commits are not measured */
    void *now_context;
    struct bolt_commit_times times;
    uint64_t meta_sync_time; /* in the last commit. A sync of one page shows the latency of the disk */

    /* Protected by the mutex */
    pthread_mutex_t mutex;
    struct meta meta; /* of the last commit */
    struct bolt_map *map;
    struct bolt_readers readers;
    uint64_t open_readers;
    uint64_t file_size; /* changed only by the writer */
    uint64_t free_pages;
    uint64_t pending_pages;
};

/* ---- db.c ---- */

/* Ensures that the current map has at least `size` bytes. */
struct error *bolt_map_reserve(struct bolt *db, uint64_t size) __attribute__((warn_unused_result));
/* Drops a reference. Requires the mutex. */
void bolt_map_release(struct bolt *db, struct bolt_map *map);
/* Updates the counts for bolt_stats. Call it on the writer's thread, with the mutex held. */
void bolt_publish_free_counts(struct bolt *db);
/* For db->limits_resident: releases the windows that those of this page displace. Takes no lock. */
void bolt_displace_windows(struct bolt *db, const struct bolt_map *map, const struct page *page);

/* ---- checksums.c ---- */

/* Returns `table`, which may be NULL, or a larger one that owns it. */
struct page_checksums *page_checksums_reserve(struct page_checksums *table, uint64_t pages)
    __attribute__((returns_nonnull, warn_unused_result));
void page_checksums_free(struct page_checksums *table);
void page_checksums_set(struct page_checksums *table, uint64_t first, struct bytes pages, uint32_t page_size);
/* Whether a copy of a page is what was written. True while the file is not verified. */
bool bolt_matches_checksums(const struct bolt *db, const struct page *page);
/* Checks pages of the transaction's state, as they are in its map now. */
struct error *bolt_check_mapped(const struct bolt_tx *tx, uint64_t first, uint64_t count)
    __attribute__((warn_unused_result));
/* Reads whole pages from a handle of the file, and checks those that belong to the transaction's state. */
struct error *bolt_read_pages(const struct bolt_tx *tx, struct fs_file *file, uint64_t offset, uint8_t *pages,
                              size_t size) __attribute__((warn_unused_result));

/* ---- residency.c ---- */

/* Returns the residency for a transaction of a read-only file. */
struct bolt_residency *bolt_residency_new_own(const struct bolt *db)
    __attribute__((returns_nonnull, warn_unused_result));
/* Whether so many pages from `id` on are cached, for a reader that can do without them. Unless tx->residency
 * waits, it records a miss. */
bool bolt_may_touch(const struct bolt_tx *tx, uint64_t id, uint64_t pages);
/* For a reader that needs them. If they are not cached, it returns ERROR_WOULD_BLOCK, or begins to read them if
 * tx->residency waits. */
struct error *bolt_require_cached(const struct bolt_tx *tx, uint64_t id, uint64_t pages)
    __attribute__((warn_unused_result));
/* For a walk in key order that has just opened child `index` of a branch, or tried to. If that page was not cached, asks
 * for the next children too. They may lie anywhere in the file, so only the branch tells what to read.
 * `child_bytes` is the size of any recent child. */
void bolt_read_ahead(const struct bolt_tx *tx, const struct page *branch, uint32_t index, size_t child_bytes);
/* Fetches the children of a branch if they are leaves, and otherwise does nothing. */
void bolt_fetch_leaves(const struct bolt_tx *tx, const struct page *branch, struct bolt_extents *borrowed);
/* Like bolt_fetch, but does not wait. */
void bolt_begin_fetch(const struct bolt_tx *tx, struct bolt_extent extent, struct bolt_extents *borrowed);

/* ---- cursor.c ---- */

/* Opens page `id` in the transaction's state, and compares it with its checksum. */
struct error *bolt_tx_page(const struct bolt_tx *tx, uint64_t id, struct page *page)
    __attribute__((warn_unused_result));
/* Finds the row with this key. The element is valid until the transaction ends. */
struct error *bolt_find(const struct bolt_bucket *bucket, struct bytes key, struct element *element,
                        bool *found) __attribute__((warn_unused_result));

/* ---- commit.c ---- */

struct error *bolt_write_changes(struct bolt_tx *tx) __attribute__((warn_unused_result));

#endif
