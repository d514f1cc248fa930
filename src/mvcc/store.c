#include "mvcc/store.h"

#include "api/keys.h"
#include "backend/backend.h"
#include "base/array.h"
#include "base/memory.h"
#include "base/wire.h"
#include "mvcc/store_state.h"

#include <assert.h>
#include <stdlib.h>

/* ---- opening and closing ---- */

static struct error *load_keys(struct mvcc_store *store, struct mvcc_stored_keys *given)
{
    struct mvcc_stored_keys *own = NULL;
    if (given == NULL) TRY(mvcc_stored_keys_scan(store->backend, &own));
    struct mvcc_stored_keys *keys = given == NULL ? own : given;
    struct error *error = mvcc_stored_keys_build(keys);
    if (error == NULL) mvcc_stored_keys_move(keys, store);
    mvcc_stored_keys_free(own);
    return error;
}

struct error *mvcc_open(struct backend *backend, const struct mvcc_options *options,
                        struct mvcc_store **store)
{
    struct mvcc_store *opened = mem_zalloc(1, sizeof(*opened));
    opened->backend = backend;
    opened->leases = options->leases;
    opened->logger = options->logger == NULL ? &log_discard : options->logger;
    opened->revision = 1;
    opened->compact_revision = -1;
    opened->finished = -1;
    struct error *error = load_keys(opened, options->keys);
    if (error == NULL) error = mvcc_compact_recover(opened);
    if (error != NULL) {
        mvcc_close(opened);
        return error_wrap(error, "restore the key space");
    }
    *store = opened;
    return NULL;
}

static void drop_changes(struct mvcc_store *store)
{
    for (size_t i = 0; i < store->change_count; i++) blob_unref(store->changes[i].key_value);
    store->change_count = 0;
}

void mvcc_close(struct mvcc_store *store)
{
    if (store == NULL) return;
    assert(store->pin_count == 0);
    mvcc_compact_deinit(store);
    drop_changes(store);
    mvcc_index_free(store->index);
    row_chunks_deinit(&store->chunks);
    free(store->changes);
    free(store->pins);
    free(store);
}

int64_t mvcc_revision(const struct mvcc_store *store)
{
    return store->revision;
}

bool mvcc_digest(const struct mvcc_store *store, uint64_t *digest)
{
    *digest = digest_of_pair(store->digest, (uint64_t)store->revision);
    return store->compactions == NULL;
}

int64_t mvcc_compact_revision(const struct mvcc_store *store)
{
    return store->compact_revision;
}

const struct mvcc_index *mvcc_index(const struct mvcc_store *store)
{
    return store->index;
}

const struct mvcc_leases *mvcc_leases(const struct mvcc_store *store)
{
    return &store->leases;
}

/* ---- reading ---- */

enum mvcc_status mvcc_check_revision(const struct mvcc_store *store, int64_t revision, int64_t *at)
{
    int64_t current = store->in_txn ? mvcc_txn_revision(store) : store->revision;
    *at = revision <= 0 ? current : revision;
    if (*at > current) return MVCC_FUTURE_REVISION;
    return *at < store->compact_revision ? MVCC_COMPACTED : MVCC_OK;
}

bool mvcc_find(const struct mvcc_store *store, struct bytes key, int64_t at, struct mvcc_entry *entry)
{
    return mvcc_index_find(store->index, key, at, entry);
}

struct error *mvcc_read(struct mvcc_store *store, const struct mvcc_entry *entry, struct bytes *key_value)
{
    struct mvcc_row_key row = mvcc_row_key_of(entry->modified, false);
    return backend_get_revision(store->backend, mvcc_row_key_bytes(&row),
                                entry->is_superseded ? NULL : &entry->checksum, key_value);
}

struct error *mvcc_read_replaced(struct mvcc_store *store, struct mvcc_replaced replaced,
                                 struct bytes *key_value)
{
    const struct mvcc_entry entry = {.modified = replaced.revision, .checksum = replaced.checksum};
    return mvcc_read(store, &entry, key_value);
}

bool mvcc_want(struct mvcc_store *store, const struct mvcc_entry *entry)
{
    struct mvcc_row_key row = mvcc_row_key_of(entry->modified, false);
    return backend_want_revision(store->backend, mvcc_row_key_bytes(&row));
}

void mvcc_read_many(struct mvcc_store *store, const struct mvcc_revision *revisions, size_t count,
                    struct bytes *key_values)
{
    struct mvcc_row_key rows[MVCC_READ_MANY_MAX];
    struct bytes keys[MVCC_READ_MANY_MAX] = {0};
    assert(count <= MVCC_READ_MANY_MAX);
    for (size_t i = 0; i < count; i++) {
        rows[i] = mvcc_row_key_of(revisions[i], false);
        keys[i] = mvcc_row_key_bytes(&rows[i]);
    }
    backend_multi_get(store->backend, BUCKET_KEY, keys, count, key_values);
}

struct error *mvcc_get(struct mvcc_store *store, struct bytes key, int64_t at, bool *found,
                       struct mvcc_entry *entry, struct bytes *key_value)
{
    *found = mvcc_find(store, key, at, entry);
    return *found ? mvcc_read(store, entry, key_value) : NULL;
}

struct mvcc_span mvcc_span_of(struct bytes key, struct bytes range_end, struct buf *scratch)
{
    if (range_end.size > 0) return (struct mvcc_span){key, range_end, key_is_open_end(range_end)};
    buf_clear(scratch);
    buf_append_bytes(scratch, key);
    buf_append_byte(scratch, 0);
    return (struct mvcc_span){key, buf_bytes(scratch), false};
}

struct scan {
    mvcc_visit_row *visit;
    void *context;
    struct error *error;
};

/* We and etcd write the key first, so the value need not be parsed. */
static bool parse_key(struct bytes encoded, struct bytes *key)
{
    struct wire_reader reader = wire_reader_of(encoded);
    struct wire_field field;
    if (wire_next(&reader, &field) && field.number == 1 && field.type == WIRE_LENGTH) {
        *key = field.bytes;
        return true;
    }
    struct mvcc_key_value key_value;
    bool valid = mvcc_key_value_parse(encoded, &key_value);
    *key = key_value.key;
    return valid;
}

static bool visit_scanned(void *context, struct bytes row, struct bytes value)
{
    struct scan *scan = context;
    struct mvcc_row parsed = {.key_value = value};
    if (mvcc_row_key_parse(row, &parsed.revision, &parsed.deleted) && parse_key(value, &parsed.key))
        return scan->visit(scan->context, &parsed);
    scan->error = error_new(ERROR_CORRUPT, "bucket key: a row of %zu bytes is malformed", row.size);
    return false;
}

struct error *mvcc_scan(struct mvcc_store *store, struct mvcc_revision from, int64_t last,
                        mvcc_visit_row *visit, void *context)
{
    struct mvcc_row_key first = mvcc_row_key_of(from, false);
    uint8_t end[8];
    be64_put(end, (uint64_t)last + 1);
    struct scan scan = {visit, context, NULL};
    TRY(backend_scan(store->backend, BUCKET_KEY, mvcc_row_key_bytes(&first), bytes_of(end, sizeof(end)),
                     visit_scanned, &scan));
    return scan.error;
}

void mvcc_pin(struct mvcc_store *store, int64_t revision)
{
    ARRAY_RESERVE(store->pins, store->pin_capacity, store->pin_count + 1);
    store->pins[store->pin_count++] = revision;
}

void mvcc_unpin(struct mvcc_store *store, int64_t revision)
{
    size_t i = 0;
    while (i < store->pin_count && store->pins[i] != revision) i++;
    assert(i < store->pin_count);
    store->pins[i] = store->pins[--store->pin_count];
}

/* ---- write transactions ---- */

void mvcc_txn_begin(struct mvcc_store *store)
{
    assert(!store->in_txn);
    drop_changes(store);
    store->in_txn = true;
}

int64_t mvcc_txn_revision(const struct mvcc_store *store)
{
    assert(store->in_txn);
    return store->revision + (store->change_count > 0 ? 1 : 0);
}

int64_t mvcc_txn_write_revision(const struct mvcc_store *store)
{
    return store->revision + 1;
}

static struct mvcc_revision next_revision(const struct mvcc_store *store)
{
    assert(store->in_txn && store->change_count <= MVCC_SUB_MAX);
    return (struct mvcc_revision){store->revision + 1, (int64_t)store->change_count};
}

/* Writes the row and records the change. The row's value is the first `size` bytes of the change's blob. Takes
 * ownership of that blob, and points the change's key into it. Returns the checksum of the value. */
static uint32_t add_change(struct mvcc_store *store, struct mvcc_change change, size_t size)
{
    struct blob *blob = change.key_value;
    struct mvcc_row_key row = mvcc_row_key_of(change.revision, change.deleted);
    uint32_t checksum = backend_put_blob(store->backend, BUCKET_KEY, mvcc_row_key_bytes(&row), blob, size);
    ARRAY_RESERVE(store->changes, store->change_capacity, store->change_count + 1);
    /* The key is the first field: a tag of one byte, the size, then the key. */
    change.key.data = blob->data + 1 + wire_varint_size(change.key.size);
    store->changes[store->change_count++] = change;

    const struct mvcc_row written = {change.revision, change.deleted, change.key, bytes_of(blob->data, size)};
    row_chunks_append(&store->chunks, &written, checksum);
    return checksum;
}

void mvcc_txn_put(struct mvcc_store *store, struct bytes key, struct bytes value, int64_t lease)
{
    assert(key.size > 0);
    struct mvcc_revision revision = next_revision(store);
    struct mvcc_entry entry;
    struct mvcc_replaced replaced;
    uint32_t *checksum = mvcc_index_put(store->index, key, revision, &entry, &replaced);
    struct mvcc_key_value key_value = {key, entry.created, revision.main, entry.version, value, lease};
    struct blob *blob = blob_new(mvcc_key_value_size(&key_value));
    mvcc_key_value_put(blob->data, &key_value);
    *checksum = add_change(store, (struct mvcc_change){revision, false, key, entry.created, blob, replaced},
                           blob->size);
    store->digest += digest_of(*checksum);
    if (store->leases.attach == NULL) return;
    if (lease != 0)
        store->leases.attach(store->leases.context, lease, key);
    else if (entry.version > 1)
        store->leases.detach(store->leases.context, key);
}

static void delete_at(struct mvcc_store *store, struct mvcc_index_cursor *cursor,
                      const struct mvcc_entry *entry)
{
    struct bytes key = entry->key;
    struct mvcc_revision revision = next_revision(store);
    struct mvcc_key_value key_value = {.key = key, .modified = revision.main};
    struct blob *blob = blob_new(mvcc_key_value_size(&key_value));
    mvcc_key_value_put(blob->data, &key_value);
    add_change(store, (struct mvcc_change){revision, true, key, 0, blob, {entry->modified, entry->checksum}},
               wire_bytes_field_size(1, key.size));
    mvcc_index_cursor_tombstone(store->index, cursor, revision); /* `key` may be invalid from here on */
    if (store->leases.detach != NULL)
        store->leases.detach(store->leases.context, store->changes[store->change_count - 1].key);
}

uint64_t mvcc_txn_delete(struct mvcc_store *store, const struct mvcc_span *span)
{
    struct mvcc_index_cursor cursor = mvcc_index_seek(store->index, span->from, false);
    struct mvcc_entry entry;
    uint64_t deleted = 0;
    int alive;
    while ((alive = mvcc_index_next(&cursor, INT64_MAX, &entry)) >= 0) {
        if (!span->open && bytes_compare(entry.key, span->to) >= 0) break;
        if (alive == 0) mvcc_index_skip_deleted(&cursor);
        if (alive == 0 || entry.key.size == 0) continue;
        delete_at(store, &cursor, &entry);
        deleted++;
    }
    return deleted;
}

const struct mvcc_change *mvcc_txn_end(struct mvcc_store *store, size_t *count)
{
    assert(store->in_txn);
    if (store->change_count > 0) store->revision++;
    store->in_txn = false;
    *count = store->change_count;
    return store->changes;
}
