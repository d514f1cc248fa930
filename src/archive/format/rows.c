#include "archive/format/rows.h"

#include "bolt/bolt.h"
#include "bolt/salvage.h"
#include "mvcc/revision.h"
#include "mvcc/store.h"

#include <inttypes.h>

/* Moves to the first row of this revision or a later one. */
static struct error *seek(const struct backend_reader *reader, int64_t revision, struct bolt_cursor *cursor)
{
    struct bolt_bucket bucket;
    struct mvcc_row_key key = mvcc_row_key_of((struct mvcc_revision){.main = revision}, false);
    TRY(buckets_open(reader, BUCKET_KEY, &bucket));
    bolt_cursor_init(cursor, &bucket);
    return bolt_cursor_seek(cursor, mvcc_row_key_bytes(&key));
}

/* Returns the revision of the cursor's row, or 0 if there is no row. */
static int64_t revision_at(const struct bolt_cursor *cursor)
{
    struct mvcc_revision revision = {0};
    if (cursor->valid) mvcc_row_key_parse(cursor->key, &revision, NULL);
    return revision.main;
}

/* Moves to the last row of this revision or an earlier one. */
static struct error *seek_last(const struct backend_reader *reader, int64_t revision,
                               struct bolt_cursor *cursor)
{
    TRY(seek(reader, revision + 1, cursor));
    return cursor->valid ? bolt_cursor_prev(cursor) : bolt_cursor_last(cursor);
}

struct error *rows_read_digest(const struct backend_reader *reader, int64_t revision, uint32_t *digest)
{
    struct bolt_cursor cursor;
    TRY(seek_last(reader, revision, &cursor));
    *digest = revision_at(&cursor) == revision ? changes_digest(cursor.key, cursor.value) : 0;
    return NULL;
}

struct error *rows_read_mark(const struct backend_reader *reader, struct changes_mark *mark,
                             int64_t *compacted)
{
    struct bolt_cursor cursor;
    struct bolt_bucket meta;
    struct mvcc_revision scheduled = {0};
    struct bytes value;
    bool found;
    TRY(buckets_open(reader, BUCKET_META, &meta));
    TRY(bolt_get(&meta, MVCC_META_SCHEDULED, &value, &found));
    if (found) mvcc_row_key_parse(value, &scheduled, NULL);
    if (compacted != NULL) *compacted = scheduled.main;
    *mark = (struct changes_mark){.position.revision = scheduled.main > 1 ? scheduled.main : 1};
    TRY(seek_last(reader, MVCC_MAIN_MAX, &cursor));
    if (revision_at(&cursor) > mark->position.revision) mark->position.revision = revision_at(&cursor);
    /* Leave the digest of a compacted revision unknown: the compaction may have removed its last row but kept
     * others. */
    if (mark->position.revision > scheduled.main)
        TRY(rows_read_digest(reader, mark->position.revision, &mark->digest));
    return backend_reader_index(reader, &mark->position.index);
}

static struct error *read_mark(const struct backend_reader *reader, void *mark)
{
    return rows_read_mark(reader, mark, NULL);
}

struct error *rows_read_file_mark(struct fs *fs, const char *path, struct changes_mark *mark)
{
    return buckets_read_file(fs, path, read_mark, mark);
}

/* ---- hashing a database's state ---- */

struct bucket_sums {
    uint32_t rows, keys;
    uint64_t count;
};

static struct error *sum_bucket(const struct backend_reader *reader, struct bytes name,
                                struct bucket_sums *sums)
{
    struct bolt_bucket bucket;
    struct bolt_cursor cursor;
    bool found;
    *sums = (struct bucket_sums){0};
    TRY(bolt_bucket(reader->tx, name, &bucket, &found));
    if (!found) return NULL;
    bolt_cursor_init(&cursor, &bucket);
    TRY(bolt_cursor_first(&cursor));
    for (; cursor.valid; sums->count++) {
        sums->rows += bolt_salvage_row_checksum(cursor.key, cursor.value);
        sums->keys += bolt_salvage_row_checksum(cursor.key, BYTES_EMPTY);
        TRY(bolt_cursor_next(&cursor));
    }
    return NULL;
}

static bool is_named(struct bytes name, enum backend_bucket bucket)
{
    return bytes_equal(name, bytes_from_string(backend_bucket_name(bucket)));
}

static void add_bucket(struct rows_sums *sums, struct bytes name, const struct bucket_sums *bucket)
{
    if (is_named(name, BUCKET_LEASE)) sums->leases = bucket->count;
    if (is_named(name, BUCKET_AUTH_USERS)) sums->users = bucket->count;
    bool may_differ = is_named(name, BUCKET_LEASE) || is_named(name, BUCKET_AUTH_USERS);
    if (!may_differ && !is_named(name, BUCKET_AUTH_ROLES) && !is_named(name, BUCKET_ALARM)) return;
    sums->shared += may_differ ? bucket->keys : bucket->rows;
    sums->whole += bucket->rows;
}

/* Adds the scheduled compaction and the auth flag to the sums. A missing row counts like an unset value,
 * because a member creates some of these rows when it starts. */
static struct error *add_settings(const struct backend_reader *reader, struct rows_sums *sums)
{
    struct bolt_bucket bucket;
    struct bytes scheduled, finished, enabled;
    bool is_scheduled, has_finished, is_known;
    TRY(buckets_open(reader, BUCKET_META, &bucket));
    TRY(bolt_get(&bucket, MVCC_META_SCHEDULED, &scheduled, &is_scheduled));
    TRY(bolt_get(&bucket, MVCC_META_FINISHED, &finished, &has_finished));
    TRY(buckets_open(reader, BUCKET_AUTH, &bucket));
    TRY(bolt_get(&bucket, BYTES_LITERAL("authEnabled"), &enabled, &is_known));
    sums->is_compacting = is_scheduled && (!has_finished || bytes_compare(finished, scheduled) < 0);
    uint32_t sum = (is_scheduled ? bolt_salvage_row_checksum(MVCC_META_SCHEDULED, scheduled) : 0) +
                   (is_known && enabled.size > 0 ? enabled.data[0] : 0);
    sums->shared += sum;
    sums->whole += sum;
    return NULL;
}

struct error *rows_read_sums(const struct backend_reader *reader, struct rows_sums *sums)
{
    struct bolt_bucket root = bolt_root(reader->tx);
    struct bolt_cursor cursor;
    struct bucket_sums bucket;
    uint32_t keys = 0;
    bool has_sum = bolt_rows_checksum(reader->tx, &keys);
    *sums = (struct rows_sums){0};
    bolt_cursor_init(&cursor, &root);
    TRY(bolt_cursor_first(&cursor));

    while (cursor.valid) {
        bucket.rows = 0;
        if (!is_named(cursor.key, BUCKET_KEY)) {
            TRY(sum_bucket(reader, cursor.key, &bucket));
            add_bucket(sums, cursor.key, &bucket);
        }
        keys -= bucket.rows + bolt_salvage_bucket_checksum(cursor.key);
        TRY(bolt_cursor_next(&cursor));
    }

    if (!has_sum) {
        TRY(sum_bucket(reader, bytes_from_string(backend_bucket_name(BUCKET_KEY)), &bucket));
        keys = bucket.rows;
    }
    sums->shared += keys;
    sums->whole += keys;
    return add_settings(reader, sums);
}

static struct error *read_sums(const struct backend_reader *reader, void *sums)
{
    return rows_read_sums(reader, sums);
}

struct error *rows_read_file_sums(struct fs *fs, const char *path, struct rows_sums *sums)
{
    return buckets_read_file(fs, path, read_sums, sums);
}

/* ---- rebuilding changes that a writer has missed ---- */

struct error *rows_add_revision(const struct backend_reader *reader, struct buf *entries,
                                struct changes_mark *mark)
{
    int64_t revision = mark->position.revision + 1;
    struct bolt_cursor cursor;
    struct changes_operation put = {.kind = CHANGES_PUT, .bucket = BUCKET_KEY};
    TRY(seek(reader, revision, &cursor));
    if (revision_at(&cursor) != revision)
        return error_new(ERROR_NOT_FOUND, "the database does not have revision %" PRId64, revision);
    while (revision_at(&cursor) == revision) {
        put.key = cursor.key;
        put.value = cursor.value;
        changes_add_operation(entries, &put);
        TRY(bolt_cursor_next(&cursor));
    }
    mark->position = (struct changes_position){.revision = revision};
    mark->digest = changes_digest(put.key, put.value);
    return NULL;
}

struct error *rows_add_other_buckets(const struct backend_reader *reader, struct buf *entries)
{
    for (enum backend_bucket name = 0; name < BUCKET_COUNT; name++) {
        struct bolt_bucket bucket;
        struct bolt_cursor cursor;
        if (name == BUCKET_KEY) continue;
        if (name != BUCKET_META)
            changes_add_operation(entries,
                                  &(const struct changes_operation){.kind = CHANGES_CLEAR, .bucket = name});
        TRY(buckets_open(reader, name, &bucket));
        bolt_cursor_init(&cursor, &bucket);
        TRY(bolt_cursor_first(&cursor));
        while (cursor.valid) {
            if (changes_is_row_recorded(name, cursor.key, false))
                changes_add_operation(entries, &(const struct changes_operation){CHANGES_PUT, name,
                                                                                 cursor.key, cursor.value});
            TRY(bolt_cursor_next(&cursor));
        }
    }
    return NULL;
}

/* ---- checking whether one database descends from another ---- */

struct key_search {
    struct buf key;
    int64_t created; /* the key's create revision; 0 if there is no key to search for */
    bool is_missing;
};

static struct error *read_oldest_key(const struct backend_reader *reader, void *context)
{
    struct key_search *search = context;
    struct rows_sums sums = {0};
    struct bolt_cursor cursor;
    struct mvcc_key_value row;
    TRY(add_settings(reader, &sums));
    TRY(seek(reader, 0, &cursor));
    /* A running compaction may have left a key that another member has already dropped. */
    if (sums.is_compacting || !cursor.valid || !mvcc_key_value_parse(cursor.value, &row)) return NULL;
    buf_append_bytes(&search->key, row.key);
    search->created = row.created;
    return NULL;
}

static struct error *search_key(const struct backend_reader *reader, void *context)
{
    struct key_search *search = context;
    struct bolt_cursor cursor;
    struct mvcc_key_value row;
    TRY(seek(reader, search->created, &cursor));
    while (cursor.valid) {
        if (!mvcc_key_value_parse(cursor.value, &row)) return NULL;
        if (row.created == search->created && bytes_equal(row.key, buf_bytes(&search->key))) return NULL;
        TRY(bolt_cursor_next(&cursor));
    }
    search->is_missing = true;
    return NULL;
}

bool rows_lack_oldest_key(struct fs *fs, const char *earlier, int64_t revision, const char *later)
{
    struct key_search search = {0};
    error_free(buckets_read_file(fs, later, read_oldest_key, &search));
    if (search.created > 0 && search.created <= revision)
        error_free(buckets_read_file(fs, earlier, search_key, &search));
    buf_deinit(&search.key);
    return search.is_missing;
}
