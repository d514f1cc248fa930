#include "backend/backend.h"
#include "base/memory.h"
#include "mvcc/store_state.h"

#include <assert.h>
#include <stdlib.h>

/* Compaction passes over the rows in order of revision, removes those that nobody may read any more, and computes a
 * hash of the rest. It reads only the chunks that hold garbage (row_chunks.h). When a row shows that its key has old
 * revisions, that key is compacted in the index too.
 * The time of this does not matter, because reads below the compact revision are refused from the start. Two
 * rows in the bucket meta make a compaction resumable:
 *
 *     scheduledCompactRev    written when the compaction is accepted
 *     finishedCompactRev     written with the last removal
 */

static void put_meta(struct mvcc_store *store, struct bytes name, int64_t revision)
{
    struct mvcc_row_key row = mvcc_row_key_of((struct mvcc_revision){revision, 0}, false);
    backend_put(store->backend, BUCKET_META, name, mvcc_row_key_bytes(&row));
}

static struct error *get_meta(struct mvcc_store *store, struct bytes name, int64_t *revision)
{
    bool found;
    struct bytes value;
    TRY(backend_get(store->backend, BUCKET_META, name, &found, &value));
    *revision = -1;
    if (!found) return NULL;
    struct mvcc_revision parsed;
    if (!mvcc_row_key_parse(value, &parsed, NULL) || parsed.main > MVCC_MAIN_MAX)
        return error_new(ERROR_CORRUPT, "meta row %.*s is not a revision", (int)name.size,
                         (const char *)name.data);
    *revision = parsed.main;
    return NULL;
}

static void enqueue(struct mvcc_store *store, int64_t revision, bool store_hash)
{
    struct compaction *compaction = mem_zalloc(1, sizeof(*compaction));
    compaction->revision = revision;
    compaction->store_hash = store_hash;
    compaction->pass = row_chunks_begin(&store->chunks, revision);
    row_hasher_init(&compaction->hasher, revision, store->compact_revision, true);
    struct compaction **end = &store->compactions;
    while (*end != NULL) end = &(*end)->queued;
    *end = compaction;
    store->compact_revision = revision;
}

struct error *mvcc_compact_recover(struct mvcc_store *store)
{
    int64_t scheduled;
    TRY(get_meta(store, MVCC_META_SCHEDULED, &scheduled));
    TRY(get_meta(store, MVCC_META_FINISHED, &store->finished));
    store->compact_revision = store->finished;
    /* The newest rows may have been removed by the compaction, but the revision must never go back. */
    if (store->revision < store->compact_revision) store->revision = store->compact_revision;
    if (store->revision < scheduled) store->revision = scheduled;
    if (scheduled > store->finished) {
        log_info(store->logger, "resume scheduled compaction",
                 LOG_INT("scheduled-compact-revision", scheduled));
        enqueue(store, scheduled, false);
    }
    return NULL;
}

static void dequeue(struct mvcc_store *store)
{
    struct compaction *compaction = store->compactions;
    store->compactions = compaction->queued;
    row_hasher_deinit(&compaction->hasher);
    free(compaction);
}

void mvcc_compact_deinit(struct mvcc_store *store)
{
    while (store->compactions != NULL) dequeue(store);
}

enum mvcc_status mvcc_compact_start(struct mvcc_store *store, int64_t revision)
{
    assert(!store->in_txn);
    if (revision <= store->compact_revision) return MVCC_COMPACTED;
    if (revision > store->revision) return MVCC_FUTURE_REVISION;
    /* If the previous compaction is unfinished, rows that it removes would be missing from this one's
     * hash. */
    bool store_hash = store->finished == store->compact_revision;
    put_meta(store, MVCC_META_SCHEDULED, revision);
    log_info(store->logger, "compact tree index", LOG_INT("revision", revision));
    enqueue(store, revision, store_hash);
    return MVCC_OK;
}

bool mvcc_compact_pending(const struct mvcc_store *store)
{
    if (store->compactions == NULL) return false;
    for (size_t i = 0; i < store->pin_count; i++)
        if (store->pins[i] < store->compactions->revision) return false;
    return true;
}

/* Besides its rows, a slice has limits on the bytes that it reads, and on the steps of its pass. */
enum { SLICE_BYTES = 1 << 20, SLICE_STEPS = 1024 };

/* One slice of a compaction. Rows to remove are collected first, because a scan does not allow changes. */
struct slice {
    struct mvcc_store *store;
    struct compaction *compaction;
    size_t left;  /* rows */
    size_t bytes; /* of the visited rows */
    struct mvcc_row_key *removed;
    size_t removed_count;
};

/* Decides about a row, and compacts its key in the index if the row may be garbage. */
static bool is_kept(struct mvcc_store *store, const struct mvcc_row *row, int64_t at)
{
    int64_t garbage_at = mvcc_index_garbage_at(store->index, row->key, row->revision);
    if (garbage_at <= at && !mvcc_index_compact(store->index, row->key, at, row->revision)) return false;
    if (garbage_at != INT64_MAX) row_chunks_mark(&store->chunks, row->revision, garbage_at);
    return true;
}

/* Returns how many bytes of a chunk are unread after this row. */
static uint64_t unread_after(uint64_t unread, const struct mvcc_row *row)
{
    uint64_t size = mvcc_row_key_of(row->revision, row->deleted).size + row->key_value.size;
    return size < unread ? unread - size : 0;
}

static bool visit_compacted(void *context, const struct mvcc_row *row)
{
    struct slice *slice = context;
    struct compaction *compaction = slice->compaction;
    struct chunk_scan *scan = &compaction->scan;
    struct mvcc_row_key key = mvcc_row_key_of(row->revision, row->deleted);

    bool kept = is_kept(slice->store, row, compaction->revision);
    if (row->revision.main <= compaction->revision) row_hasher_add(&compaction->hasher, row, kept);
    if (kept) {
        row_sum_add(&scan->kept, row, 0);
    } else {
        if (!row->deleted) slice->store->digest -= digest_of(backend_checksum(row->key_value));
        slice->removed[slice->removed_count++] = key;
    }

    scan->next = (struct mvcc_revision){row->revision.main, row->revision.sub + 1};
    scan->unread = unread_after(scan->unread, row);
    slice->bytes += row->key_value.size;
    slice->left = slice->bytes < SLICE_BYTES ? slice->left - 1 : 0;
    return slice->left > 0 && scan->unread > 0;
}

/* Goes on with the chunk that is being read, until it or the slice ends. */
static struct error *read_chunk(struct slice *slice)
{
    struct mvcc_store *store = slice->store;
    struct compaction *compaction = slice->compaction;
    struct chunk_scan *scan = &compaction->scan;
    TRY(mvcc_scan(store, scan->next, store->revision, visit_compacted, slice));
    if (scan->unread == 0) row_chunks_replace(&store->chunks, &compaction->pass, scan->kept);
    if (scan->unread == 0 || slice->left == 0) return NULL;
    return error_new(ERROR_CORRUPT, "bucket key: rows are missing before revision %lld",
                     (long long)scan->next.main);
}

static struct error *run_slice(struct slice *slice, bool *is_done)
{
    struct compaction *compaction = slice->compaction;
    struct row_chunks *chunks = &slice->store->chunks;
    for (int steps = 0; steps < SLICE_STEPS && slice->left > 0 && !*is_done; steps++) {
        if (compaction->scan.unread > 0) {
            TRY(read_chunk(slice));
            continue;
        }
        struct row_step step = row_chunks_next(chunks, &compaction->pass);
        if (step.kind == ROWS_KEPT)
            compaction->hasher.hash = crc32c_combine(compaction->hasher.hash, step.sum.crc, step.sum.size);
        else if (step.kind == ROWS_TO_READ)
            compaction->scan = (struct chunk_scan){.unread = step.sum.size, .next = step.from};
        else
            *is_done = true;
    }
    return NULL;
}

/* More would hardly be faster, and would keep the node and the disk from the clients for longer. */
enum { PREVIEW_BYTES = 128 << 10 };

/* A dry run of the next chunks with garbage, which notes the pages that are not cached. They are then fetched
 * together. Otherwise scattered garbage would wait for the disk once for each row. */
struct preview {
    struct mvcc_store *store;
    uint64_t bytes;  /* of the chunks so far */
    uint64_t unread; /* of the current chunk */
};

static bool preview_row(void *context, const struct mvcc_row *row)
{
    struct preview *preview = context;
    preview->unread = unread_after(preview->unread, row);
    return preview->unread > 0;
}

static bool preview_chunk(void *context, struct row_step step)
{
    struct preview *preview = context;
    struct mvcc_store *store = preview->store;
    preview->unread = step.sum.size;
    preview->bytes += step.sum.size;
    /* A miss has been noted, and the compaction itself will meet any other error. */
    error_free(mvcc_scan(store, step.from, store->revision, preview_row, preview));
    return preview->bytes < PREVIEW_BYTES;
}

static void finish(struct mvcc_store *store, struct compaction *compaction)
{
    put_meta(store, MVCC_META_FINISHED, compaction->revision);
    store->finished = compaction->revision;
    /* A hash of revision 0 would be mistaken for one of the current revision, as happens in etcd. */
    if (compaction->store_hash && compaction->revision > 0) {
        const struct row_hasher *hasher = &compaction->hasher;
        mvcc_remember_hash(store, &(struct mvcc_hash){hasher->hash, hasher->revision,
                                                      hasher->compact_revision, store->revision});
    }
    dequeue(store);
}

struct error *mvcc_compact_step(struct mvcc_store *store, size_t max_rows, int64_t *finished)
{
    assert(max_rows > 0 && !store->in_txn);
    *finished = 0;
    struct compaction *compaction = store->compactions;
    if (!mvcc_compact_pending(store) || !row_hasher_ready(&compaction->hasher, store->index, max_rows))
        return NULL;
    struct slice slice = {store, compaction, max_rows, 0, NULL, 0};
    slice.removed = mem_alloc(max_rows * sizeof(slice.removed[0]));
    bool is_done = false;
    struct error *error = run_slice(&slice, &is_done);
    for (size_t i = 0; i < slice.removed_count; i++)
        backend_delete(store->backend, BUCKET_KEY, mvcc_row_key_bytes(&slice.removed[i]));
    free(slice.removed);
    store->compacted_rows += slice.removed_count;
    if (error_is(error, ERROR_WOULD_BLOCK))
        row_chunks_preview(&store->chunks, &compaction->pass, preview_chunk,
                           &(struct preview){.store = store});
    if (error != NULL) return error; /* only now, because the index has already lost these rows */
    if (is_done) {
        *finished = compaction->revision;
        finish(store, compaction);
    }
    return NULL;
}

int64_t mvcc_compact_finished(const struct mvcc_store *store)
{
    return store->finished;
}

uint64_t mvcc_compacted_rows(const struct mvcc_store *store)
{
    return store->compacted_rows;
}
