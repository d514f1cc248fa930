#include "archive/write/live_keys.h"

#include "archive/format/rows.h"
#include "archive/format/series_reader.h"
#include "base/crc32c.h"
#include "base/list.h"
#include "mvcc/revision.h"

struct live_key {
    uint32_t hash; /* live_keys_hash of the key's latest version; 0 if the key is deleted */
    UT_hash_handle hh;
};

struct tally {
    int64_t revision;
    struct arena *arena;
    struct live_key *keys;
    uint32_t hash;
};

uint32_t live_keys_hash(const struct mvcc_key_value *key)
{
    const int64_t numbers[] = {key->created, key->modified, key->version, key->lease};
    return crc32c(changes_digest(key->key, key->value), numbers, sizeof(numbers));
}

static void tally_row(void *context, struct bytes row_key, struct bytes row_value)
{
    struct tally *tally = context;
    struct mvcc_revision revision;
    struct mvcc_key_value row;
    bool is_deleted;
    if (!mvcc_row_key_parse(row_key, &revision, &is_deleted) || revision.main > tally->revision ||
        !mvcc_key_value_parse(row_value, &row) || row.key.size == 0)
        return;

    struct live_key *key;
    HASH_FIND(hh, tally->keys, row.key.data, (unsigned)row.key.size, key);
    if (key == NULL) {
        const struct bytes name = arena_copy(tally->arena, row.key);
        key = arena_zalloc(tally->arena, sizeof(*key));
        HASH_ADD_KEYPTR(hh, tally->keys, name.data, (unsigned)name.size, key);
    }

    tally->hash -= key->hash;
    key->hash = is_deleted ? 0 : live_keys_hash(&row);
    tally->hash += key->hash;
}

static struct error *tally_database(const struct backend_reader *reader, void *tally)
{
    return buckets_visit(reader, BUCKET_KEY, tally_row, tally);
}

static bool tally_entry(void *tally, const struct changes_entry *entry)
{
    struct bytes rest = entry->operations;
    for (struct changes_operation operation; changes_next_operation(&rest, &operation);)
        if (operation.bucket == BUCKET_KEY) tally_row(tally, operation.key, operation.value);
    return true;
}

static uint32_t end_tally(struct tally *tally)
{
    HASH_CLEAR(hh, tally->keys);
    arena_free(tally->arena);
    return tally->hash;
}

struct error *live_keys_of_database(const struct backend_reader *reader, int64_t revision, uint32_t *hash)
{
    struct tally tally = {revision, .arena = arena_new()};
    struct error *error = tally_database(reader, &tally);
    *hash = end_tally(&tally);
    return error;
}

struct error *live_keys_of_series(struct fs *fs, const struct archive_series *series, int64_t revision,
                                  uint32_t *hash)
{
    const struct series_file *base = NULL;
    for (size_t i = 0; i < series->base_count; i++)
        if (series->bases[i].position.revision <= revision) base = &series->bases[i];
    if (base == NULL) return error_new(ERROR_NOT_FOUND, "%s has no base snapshot", series->path);

    struct tally tally = {revision, .arena = arena_new()};
    struct series_reader reader = {fs, series, tally_entry, .context = &tally};
    struct error *error =
        base->path == NULL ? NULL : buckets_read_file(fs, base->path, tally_database, &tally);
    if (error == NULL) error = series_reader_run(&reader, base);
    *hash = end_tally(&tally);
    return error;
}
