/* store_state: definitions shared by the store's files. Private to src/mvcc. */
#ifndef MVCC_STORE_STATE_H
#define MVCC_STORE_STATE_H

#include "base/buf.h"
#include "base/digest.h"
#include "mvcc/row_chunks.h"
#include "mvcc/store.h"

/* Finds out, in slices, whether a compaction at a revision keeps anything at all. If it keeps nothing, etcd
 * hashes every row instead of leaving out those below the compact revision. */
struct kept_search {
    bool decided;
    bool any;
    bool keep_tombstone;
    bool begun;
    struct buf last_key; /* last key visited */
};

/* Computes etcd's checksum over rows, which must be added in order. */
struct row_hasher {
    uint32_t hash;
    int64_t revision;         /* later rows are ignored */
    int64_t compact_revision; /* rows up to this count only if they are visible at `revision` */
    struct kept_search kept;
};

struct compaction {
    int64_t revision;
    /* False if it was started by an earlier process, or before the previous compaction was finished. */
    bool store_hash;
    struct row_pass pass;
    struct chunk_scan {
        uint64_t unread; /* bytes; 0: no chunk is being read */
        struct mvcc_revision next;
        struct row_sum kept;
    } scan;
    struct row_hasher hasher;
    struct compaction *queued; /* the next compaction in the queue */
};

struct mvcc_store {
    struct backend *backend;
    struct mvcc_leases leases;
    const struct logger *logger;
    struct mvcc_index *index;
    struct row_chunks chunks;
    int64_t revision;
    int64_t compact_revision;
    uint64_t digest; /* of the rows of all puts */

    bool in_txn;
    bool has_size_table; /* a usage job has one; there is memory for only one */
    struct mvcc_change *changes;
    size_t change_count;
    size_t change_capacity;

    struct compaction *compactions; /* queue; the first one is being carried out */
    int64_t finished;
    uint64_t compacted_rows;
    int64_t *pins;
    size_t pin_count;
    size_t pin_capacity;

    struct mvcc_hash hashes[MVCC_STORED_HASHES_MAX]; /* sorted by revision */
    size_t hash_count;
};

/* Visits up to `limit` keys of the index. */
void kept_search_step(struct kept_search *search, const struct mvcc_index *index, int64_t at, size_t limit);
void row_hasher_init(struct row_hasher *hasher, int64_t revision, int64_t compact_revision,
                     bool keep_tombstone);
void row_hasher_deinit(struct row_hasher *hasher);
/* Visits up to `limit` keys. Returns whether rows can be added now. */
bool row_hasher_ready(struct row_hasher *hasher, const struct mvcc_index *index, size_t limit);
/* `kept` says whether the row is kept at the hasher's revision (mvcc_index_keeps). It matters only for rows
 * at or below the compact revision, and only if anything is kept. */
void row_hasher_add(struct row_hasher *hasher, const struct mvcc_row *row, bool kept);

void mvcc_remember_hash(struct mvcc_store *store, const struct mvcc_hash *hash);

/* Resumes what an earlier process left unfinished. Called by mvcc_open. */
struct error *mvcc_compact_recover(struct mvcc_store *store) __attribute__((warn_unused_result));
void mvcc_compact_deinit(struct mvcc_store *store);

/* Gives a new store its index, chunks and revision, and attaches the keys to their leases. */
void mvcc_stored_keys_move(struct mvcc_stored_keys *keys, struct mvcc_store *store);

#endif
