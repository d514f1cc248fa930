#include "mvcc/stored_keys.h"

#include "backend/backend.h"
#include "base/arena.h"
#include "base/array.h"
#include "base/error_combine.h"
#include "base/memory.h"
#include "base/parallel.h"
#include "mvcc/index_load.h"
#include "mvcc/store_state.h"

#include <assert.h>
#include <stdlib.h>
#include <sys/param.h>

struct leased_key {
    struct leased_key *next;
    int64_t lease;
    struct bytes key;
};

/* Adjacent rows, which the scan has visited together (bolt_row.piece). */
struct piece {
    size_t number;
    struct mvcc_revision first, last;
    struct row_sum sum;
    int64_t first_tombstone; /* its main revision; 0: none */
    size_t first_row;        /* in the rows of its part */
    uint32_t row_count, part;
};

/* What one thread of the scan has found, in the order of the file. */
struct part {
    struct index_rows rows;
    struct piece *pieces;
    size_t piece_count, piece_capacity;
    uint64_t digest;
    struct error *error;
};

struct mvcc_stored_keys {
    uint64_t consistent_index;       /* the backend's consistent index when the keys were read */
    struct part parts[PARALLEL_MAX]; /* from the scan until the index is built */
    int64_t revision;                /* the revision of the last row; 0: there are no rows */
    struct mvcc_index *index;
    struct row_chunks chunks;
    uint64_t digest;
    struct arena *arena; /* holds the `leased` list */
    struct leased_key *leased, **leased_end;
};

/* ---- scanning, in the order of the file ---- */

struct PARALLEL_ALIGNED scanning_part {
    struct part part;
};

/* The scan has checked the order of the rows' keys, but a put and a tombstone of one revision differ in theirs. */
static struct error *check_follows(struct mvcc_revision previous, struct mvcc_revision revision)
{
    if (mvcc_revision_compare(previous, revision) < 0) return NULL;
    return error_new(ERROR_CORRUPT, "bucket key: revision %lld.%lld occurs twice", (long long)revision.main,
                     (long long)revision.sub);
}

/* Returns the piece of a row, which begins with this row if it is new. */
static struct piece *piece_of(struct part *part, const struct bolt_row *row, struct mvcc_revision revision)
{
    if (part->piece_count == 0 || part->pieces[part->piece_count - 1].number != row->piece) {
        ARRAY_RESERVE(part->pieces, part->piece_capacity, part->piece_count + 1);
        part->pieces[part->piece_count++] = (struct piece){.number = row->piece,
                                                           .first = revision,
                                                           .first_row = part->rows.count,
                                                           .part = (uint32_t)row->thread};
    }
    return &part->pieces[part->piece_count - 1];
}

static struct error *restore_row(struct part *part, const struct bolt_row *row)
{
    struct mvcc_revision revision;
    bool tombstone;
    if (!mvcc_row_key_parse(row->key, &revision, &tombstone) || revision.main == 0 ||
        revision.main > MVCC_MAIN_MAX)
        return error_new(ERROR_CORRUPT, "bucket key: a row of %zu bytes is not a revision", row->key.size);

    struct mvcc_key_value key_value;
    /* An empty row is valid: restoring a snapshot with a bumped revision writes one. */
    if (!mvcc_key_value_parse(row->value, &key_value) || key_value.key.size > MVCC_KEY_MAX ||
        (key_value.key.size == 0 && row->value.size > 0) || key_value.version < 0 ||
        key_value.version > MVCC_MAIN_MAX)
        return error_new(ERROR_CORRUPT, "bucket key: revision %lld.%lld is not a KeyValue",
                         (long long)revision.main, (long long)revision.sub);

    struct piece *piece = piece_of(part, row, revision);
    if (piece->row_count > 0) TRY(check_follows(piece->last, revision));
    piece->last = revision;
    piece->row_count++;
    row_sum_add(&piece->sum, &(struct mvcc_row){revision, tombstone, key_value.key, row->value},
                row->value_crc);
    if (tombstone && piece->first_tombstone == 0) piece->first_tombstone = revision.main;

    if (!tombstone) part->digest += digest_of(row->value_crc);
    index_rows_add(&part->rows, key_value.key, revision, tombstone, key_value.created, key_value.version,
                   key_value.lease, row->value_crc);
    return NULL;
}

static void visit_row(void *context, const struct bolt_row *row)
{
    struct scanning_part *parts = context;
    struct part *part = &parts[row->thread].part;
    if (part->error == NULL) part->error = restore_row(part, row);
}

/* Takes over what a scan of the backend's file has found, unless it has ended with an error. */
static struct error *end_scan(const struct backend *backend, struct scanning_part parts[PARALLEL_MAX],
                              struct error *error, struct mvcc_stored_keys **keys)
{
    *keys = mem_alloc(sizeof(**keys));
    **keys = (struct mvcc_stored_keys){
        .consistent_index = backend_consistent_index(backend),
        .arena = arena_new(),
        .leased_end = &(*keys)->leased,
    };
    for (size_t i = 0; i < PARALLEL_MAX; i++) (*keys)->parts[i] = parts[i].part;
    if (error == NULL) return NULL;
    mvcc_stored_keys_free(*keys);
    *keys = NULL;
    return error;
}

struct error *mvcc_stored_keys_scan(struct backend *backend, struct mvcc_stored_keys **keys)
{
    struct scanning_part parts[PARALLEL_MAX] = {0};
    return end_scan(backend, parts, backend_scan_keys(backend, visit_row, parts), keys);
}

struct error *mvcc_stored_keys_install(struct backend *backend, const char *path, uint64_t index,
                                       struct mvcc_stored_keys **keys)
{
    struct scanning_part parts[PARALLEL_MAX] = {0};
    return end_scan(backend, parts, backend_install(backend, path, index, visit_row, parts), keys);
}

/* ---- building, in the order of revisions ---- */

static void free_parts(struct mvcc_stored_keys *keys)
{
    for (struct part *part = keys->parts; part < keys->parts + PARALLEL_MAX; part++) {
        index_rows_deinit(&part->rows);
        free(part->pieces);
        error_free(part->error);
        *part = (struct part){0};
    }
}

/* Returns a new array of all pieces by their number. Numbers that no piece has are NULL. */
static const struct piece **pieces_by_number(const struct mvcc_stored_keys *keys, size_t *count)
{
    const struct part *end = keys->parts + PARALLEL_MAX;
    *count = 1;
    for (const struct part *part = keys->parts; part < end; part++)
        for (size_t i = 0; i < part->piece_count; i++) *count = MAX(*count, part->pieces[i].number + 1);

    const struct piece **pieces = mem_zalloc(*count, sizeof(const struct piece *));
    for (const struct part *part = keys->parts; part < end; part++)
        for (size_t i = 0; i < part->piece_count; i++) pieces[part->pieces[i].number] = &part->pieces[i];
    return pieces;
}

/* Adds the rows of all parts to `rows` and to the chunks, in the order of their revisions. */
static struct error *join_pieces(struct mvcc_stored_keys *keys, struct index_rows *rows)
{
    size_t count;
    const struct piece **pieces = pieces_by_number(keys, &count);
    struct mvcc_revision last = {0};
    struct error *error = NULL;
    for (size_t i = 0; error == NULL && i < count; i++) {
        const struct piece *piece = pieces[i];
        if (piece == NULL) continue;
        error = check_follows(last, piece->first);
        last = piece->last;
        index_rows_append(rows, &keys->parts[piece->part].rows, piece->first_row, piece->row_count);
        row_chunks_append_sum(&keys->chunks, piece->first, piece->sum, piece->first_tombstone);
    }
    keys->revision = last.main;
    free(pieces);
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

struct error *mvcc_stored_keys_build(struct mvcc_stored_keys *keys)
{
    struct index_rows rows = {0};
    struct error *error = NULL;
    if (keys->index != NULL) return NULL;
    for (struct part *part = keys->parts; part < keys->parts + PARALLEL_MAX; part++) {
        keys->digest += part->digest;
        error = error_first(error, part->error);
        part->error = NULL;
    }
    if (error == NULL) error = join_pieces(keys, &rows);
    free_parts(keys);

    if (error == NULL) {
        keys->index = mvcc_index_new();
        mvcc_index_mark_garbage_in(keys->index, &keys->chunks);
        index_rows_load(&rows, keys->index,
                        &(const struct mvcc_leases){.context = keys, .attach = attach_later});
    }
    index_rows_deinit(&rows);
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
    free_parts(keys);
    mvcc_index_free(keys->index);
    row_chunks_deinit(&keys->chunks);
    arena_free(keys->arena);
    free(keys);
}
