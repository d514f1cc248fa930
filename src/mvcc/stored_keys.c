#include "mvcc/stored_keys.h"

#include "backend/backend.h"
#include "base/arena.h"
#include "base/error_combine.h"
#include "base/memory.h"
#include "base/parallel.h"
#include "mvcc/index_load.h"
#include "mvcc/store_state.h"

#include <assert.h>
#include <stdlib.h>

struct leased_key {
    struct leased_key *next;
    int64_t lease;
    struct bytes key;
};

struct mvcc_stored_keys {
    uint64_t consistent_index; /* the backend's consistent index when the keys were read */
    int64_t revision;          /* the revision of the last row; 0: there are no rows */
    struct mvcc_index *index;
    struct row_chunks chunks;
    uint64_t digest;
    struct arena *arena; /* holds the `leased` list */
    struct leased_key *leased, **leased_end;
};

/* The rows that one thread has read from its part of the bucket. */
struct PARALLEL_ALIGNED restore {
    struct index_rows rows;
    struct row_chunks chunks;
    struct mvcc_revision first, last;
    uint64_t digest;
    struct error *error;
};

static struct error *restore_row(struct restore *restore, struct bytes row, struct bytes value)
{
    struct mvcc_revision revision;
    bool tombstone;
    if (!mvcc_row_key_parse(row, &revision, &tombstone) || revision.main == 0 ||
        revision.main > MVCC_MAIN_MAX || mvcc_revision_compare(restore->last, revision) >= 0)
        return error_new(ERROR_CORRUPT, "bucket key: a row of %zu bytes is not a revision", row.size);

    struct mvcc_key_value key_value;
    /* An empty row is valid: restoring a snapshot with a bumped revision writes one. */
    if (!mvcc_key_value_parse(value, &key_value) || key_value.key.size > MVCC_KEY_MAX ||
        (key_value.key.size == 0 && value.size > 0) || key_value.version < 0 ||
        key_value.version > MVCC_MAIN_MAX)
        return error_new(ERROR_CORRUPT, "bucket key: revision %lld.%lld is not a KeyValue",
                         (long long)revision.main, (long long)revision.sub);

    uint32_t checksum = backend_checksum(value);
    if (!tombstone) restore->digest += digest_of(checksum);
    index_rows_add(&restore->rows, key_value.key, revision, tombstone, key_value.created, key_value.version,
                   key_value.lease, checksum);
    row_chunks_append(&restore->chunks, &(struct mvcc_row){revision, tombstone, key_value.key, value},
                      checksum);
    if (restore->last.main == 0) restore->first = revision;
    restore->last = revision;
    return NULL;
}

static bool visit_restored(void *context, struct bytes row, struct bytes value)
{
    struct restore *restore = context;
    restore->error = restore_row(restore, row, value);
    return restore->error == NULL;
}

/* Moves the rows of all parts to the first one. */
static struct error *join(struct restore parts[BACKEND_PARTS_MAX])
{
    struct restore *all = &parts[0];
    struct error *error = all->error;
    for (size_t i = 1; i < BACKEND_PARTS_MAX; i++) {
        struct restore *part = &parts[i];
        error = error_first(error, part->error);
        if (error == NULL && part->rows.count > 0 && mvcc_revision_compare(all->last, part->first) >= 0)
            error = error_new(ERROR_CORRUPT, "bucket key: revision %lld.%lld occurs twice",
                              (long long)part->first.main, (long long)part->first.sub);
        if (part->rows.count > 0) all->last = part->last;
        all->digest += part->digest;
        index_rows_join(&all->rows, &part->rows);
        row_chunks_join(&all->chunks, &part->chunks);
    }
    return error;
}

/* Remembers a key's lease for mvcc_stored_keys_move, because the leases are not loaded yet. */
static void attach_later(void *context, int64_t lease, struct bytes key)
{
    struct mvcc_stored_keys *keys = context;
    struct leased_key *leased = arena_alloc(keys->arena, sizeof(*leased));
    *leased = (struct leased_key){.lease = lease, .key = arena_copy(keys->arena, key)};
    *keys->leased_end = leased;
    keys->leased_end = &leased->next;
}

static struct mvcc_stored_keys *build(struct restore *all, uint64_t consistent_index)
{
    struct mvcc_stored_keys *keys = mem_alloc(sizeof(*keys));
    *keys = (struct mvcc_stored_keys){
        .consistent_index = consistent_index,
        .revision = all->last.main,
        .index = mvcc_index_new(),
        .digest = all->digest,
        .arena = arena_new(),
        .leased_end = &keys->leased,
    };
    row_chunks_join(&keys->chunks, &all->chunks);
    mvcc_index_mark_garbage_in(keys->index, &keys->chunks);
    index_rows_load(&all->rows, keys->index,
                    &(const struct mvcc_leases){.context = keys, .attach = attach_later});
    return keys;
}

struct error *mvcc_stored_keys_read(struct backend *backend, struct mvcc_stored_keys **keys)
{
    struct restore parts[BACKEND_PARTS_MAX] = {0};
    void *contexts[BACKEND_PARTS_MAX];
    for (size_t i = 0; i < BACKEND_PARTS_MAX; i++) contexts[i] = &parts[i];
    struct error *error = backend_scan_parts(backend, BUCKET_KEY, visit_restored, contexts);
    error = error_first(error, join(parts));
    if (error == NULL) *keys = build(&parts[0], backend_consistent_index(backend));
    index_rows_deinit(&parts[0].rows);
    row_chunks_deinit(&parts[0].chunks);
    return error;
}

void mvcc_stored_keys_move(struct mvcc_stored_keys *keys, struct mvcc_store *store)
{
    assert(keys->index != NULL && keys->consistent_index == backend_consistent_index(store->backend));
    store->index = keys->index;
    store->digest = keys->digest;
    keys->index = NULL;
    row_chunks_join(&store->chunks, &keys->chunks);
    mvcc_index_mark_garbage_in(store->index, &store->chunks);
    if (keys->revision > store->revision) store->revision = keys->revision;
    if (store->leases.attach == NULL) return;
    for (const struct leased_key *leased = keys->leased; leased != NULL; leased = leased->next)
        store->leases.attach(store->leases.context, leased->lease, leased->key);
}

void mvcc_stored_keys_free(struct mvcc_stored_keys *keys)
{
    if (keys == NULL) return;
    mvcc_index_free(keys->index);
    row_chunks_deinit(&keys->chunks);
    arena_free(keys->arena);
    free(keys);
}
