#include "tests/sim/archive_model.h"

#include "backend/observer.h"
#include "base/crc32c.h"
#include "bolt/bolt.h"
#include "mvcc/revision.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#define PATH "/db"
#define BUMP INT64_C(1000000000)

uint64_t archive_seed;

void archive_fail(const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    printf("seed %" PRIu64 ": ", archive_seed);
    vprintf(format, arguments);
    va_end(arguments);
    printf("\n");
    fflush(stdout);
    _Exit(1);
}

void archive_must(struct error *error)
{
    if (error != NULL) archive_fail("%s", error->text);
}

void archive_write_file(struct fs *fs, const char *path, struct bytes content)
{
    struct fs_file *file;
    archive_must(fs_open(fs, path, FS_WRITE | FS_CREATE | FS_TRUNCATE, &file));
    if (content.size > 0) archive_must(fs_file_pwrite(file, content.data, content.size, 0));
    archive_must(fs_file_sync(file));
    archive_must(fs_file_close(file));
}

/* ---- content ---- */

static void take_row(struct model_content *content, enum backend_bucket bucket, struct bytes key,
                     const struct bytes *value)
{
    uint32_t sum = value == NULL ? 0 : crc32c(1, value->data, value->size);
    struct mvcc_revision revision;
    struct mvcc_key_value row;
    bool is_deleted;
    if (bucket == BUCKET_AUTH_ROLES) content->roles[key.data[0] - 'a'] = sum;
    if (bucket == BUCKET_AUTH_USERS) content->password = sum;
    if (value == NULL) return;
    if (bucket == BUCKET_META && bytes_equal(key, MVCC_META_SCHEDULED) &&
        mvcc_row_key_parse(*value, &revision, NULL))
        content->compacted = revision.main;
    if (bucket == BUCKET_KEY && mvcc_row_key_parse(key, &revision, &is_deleted)) {
        content->revision = revision.main;
        if (mvcc_key_value_parse(*value, &row) && row.key.size > 0)
            content->keys[row.key.data[0] - 'a'] = is_deleted ? 0 : sum;
    }
}

struct model_content model_content_of_file(struct fs *fs, const char *path)
{
    struct model_content content = {.revision = 1};
    struct bolt *bolt;
    struct bolt_tx *tx;
    archive_must(bolt_open(fs, path, &(const struct bolt_options){.read_only = true}, &bolt));
    archive_must(bolt_begin_read(bolt, &tx));
    for (enum backend_bucket name = 0; name < BUCKET_COUNT; name++) {
        struct bolt_bucket bucket;
        struct bolt_cursor cursor;
        bool found;
        archive_must(bolt_bucket(tx, bytes_from_string(backend_bucket_name(name)), &bucket, &found));
        bolt_cursor_init(&cursor, &bucket);
        for (archive_must(bolt_cursor_first(&cursor)); cursor.valid; archive_must(bolt_cursor_next(&cursor)))
            take_row(&content, name, cursor.key, &cursor.value);
    }
    bolt_end_read(tx);
    archive_must(bolt_close(bolt));
    if (content.compacted > content.revision) content.revision = content.compacted;
    return content;
}

bool model_has_same_keys(const struct model_content *a, const struct model_content *b)
{
    return a->revision == b->revision && memcmp(a->keys, b->keys, sizeof(a->keys)) == 0;
}

bool model_is_same(const struct model_content *a, const struct model_content *b)
{
    return model_has_same_keys(a, b) && a->compacted == b->compacted && a->password == b->password &&
           memcmp(a->roles, b->roles, sizeof(a->roles)) == 0;
}

/* ---- the database ---- */

static void row_changed(void *context, enum backend_bucket bucket, struct bytes key,
                        const struct bytes *value)
{
    struct archive_model *model = context;
    take_row(&model->content, bucket, key, value);
    if (changes_is_row_recorded(bucket, key, value == NULL))
        changes_add_operation(&model->operations,
                              &(const struct changes_operation){value == NULL ? CHANGES_DELETE : CHANGES_PUT,
                                                                bucket, key,
                                                                value == NULL ? BYTES_EMPTY : *value});
}

static void entry_applied(void *context, uint64_t index)
{
    (void)context, (void)index;
}

static void record(struct archive_model *model, unsigned history, size_t from, int64_t now)
{
    if (model->count == MODEL_STATES_MAX) archive_fail("the run is too long");
    model->states[model->count++] = (struct model_state){model->content,
                                                         history,
                                                         backend_consistent_index(model->backend),
                                                         now,
                                                         from,
                                                         model->operations.size - from};
}

static void open_backend(struct archive_model *model)
{
    const struct backend_options options = {.initial_map_size = 1 << 15, .no_sync = true};
    archive_must(backend_open(fs_sim_fs(model->disk), PATH, &options, &model->backend));
    backend_observe(model->backend,
                    &(const struct backend_observer){row_changed, entry_applied, NULL, model});
}

static void finish_compaction(struct archive_model *model)
{
    int64_t finished;
    while (mvcc_compact_pending(model->store)) archive_must(mvcc_compact_step(model->store, 100, &finished));
}

static void begin_history(struct archive_model *model, int64_t now)
{
    if (model->store == NULL)
        archive_must(mvcc_open(model->backend, &(const struct mvcc_options){.logger = NULL}, &model->store));
    finish_compaction(model);
    archive_model_commit(model);
    model->first = model->count;
    record(model, model->count == 0 ? 0 : archive_model_last(model)->history + 1, model->operations.size,
           now);
}

static void close_backend(struct archive_model *model)
{
    mvcc_close(model->store);
    model->store = NULL;
    archive_must(backend_close(model->backend));
}

void archive_model_init(struct archive_model *model, uint64_t seed, int64_t now)
{
    rng_init(&model->rng, seed);
    model->disk = fs_sim_new(&(const struct fs_sim_options){.file_size = MODEL_MAP_SIZE});
    model->content.revision = 1;
    model->value_size = 64;
    model->compacts = true;
    open_backend(model);
    begin_history(model, now);
}

void archive_model_deinit(struct archive_model *model)
{
    close_backend(model);
    fs_sim_free(model->disk);
    buf_deinit(&model->operations);
}

void archive_model_commit(struct archive_model *model)
{
    archive_must(backend_commit_active(model->backend));
}

static void change_keys(struct archive_model *model, struct bytes key, uint64_t kind)
{
    struct buf scratch = {0}, value = {0};
    struct mvcc_span span = mvcc_span_of(key, kind == 0 ? BYTES_LITERAL("z") : BYTES_EMPTY, &scratch);
    size_t count;
    while (value.size < model->value_size)
        buf_append(&value, &(uint64_t){rng_next(&model->rng)}, sizeof(uint64_t));
    mvcc_txn_begin(model->store);
    if (kind < 6) mvcc_txn_delete(model->store, &span);
    if (kind >= 4) mvcc_txn_put(model->store, kind < 6 ? BYTES_LITERAL("a") : key, buf_bytes(&value), 0);
    mvcc_txn_end(model->store, &count);
    buf_deinit(&scratch);
    buf_deinit(&value);
}

void archive_model_apply(struct archive_model *model, int64_t now)
{
    struct rng *rng = &model->rng;
    size_t from = model->operations.size;
    uint64_t kind = rng_below(rng, 40);
    uint8_t name = (uint8_t)('b' + rng_below(rng, MODEL_KEYS - 1));
    int64_t compaction = model->content.revision - (int64_t)rng_below(rng, 3);
    if (archive_model_last(model)->index == 0) {
        backend_put(model->backend, BUCKET_MEMBERS, BYTES_LITERAL("1"),
                    BYTES_LITERAL("{\"id\":1,\"peerURLs\":[\"http://a:1\"],\"name\":\"a\"}"));
    } else if (kind < 3 && model->compacts && compaction > model->content.compacted && compaction > 1) {
        mvcc_compact_start(model->store, compaction);
        finish_compaction(model);
    } else if (kind == 3 || kind == 4) {
        backend_put(model->backend, BUCKET_AUTH_ROLES, bytes_of(&name, 1),
                    bytes_of((uint8_t[]){10, 1, name}, 3));
    } else if (kind == 5) {
        backend_delete(model->backend, BUCKET_AUTH_ROLES, bytes_of(&name, 1));
    } else if (kind >= 8) {
        change_keys(model, bytes_of(&name, 1), kind - 8);
    }
    model->role_changes += kind >= 3 && kind <= 5;
    backend_set_consistent(model->backend, archive_model_last(model)->index + 1, 1);
    record(model, archive_model_last(model)->history, from, now);
}

void archive_model_restore(struct archive_model *model, struct bytes database, bool bumps, int64_t now)
{
    close_backend(model);
    archive_write_file(fs_sim_fs(model->disk), PATH, database);
    model->content = model_content_of_file(fs_sim_fs(model->disk), PATH);
    open_backend(model);
    struct mvcc_row_key row =
        mvcc_row_key_of((struct mvcc_revision){.main = model->content.revision + BUMP}, false);
    if (bumps) backend_put(model->backend, BUCKET_KEY, mvcc_row_key_bytes(&row), BYTES_EMPTY);
    if (bumps) backend_put(model->backend, BUCKET_META, MVCC_META_SCHEDULED, mvcc_row_key_bytes(&row));
    backend_put(model->backend, BUCKET_META, BYTES_LITERAL("consistent_index"),
                BYTES_LITERAL("\0\0\0\0\0\0\0\1"));
    archive_model_commit(model);
    archive_must(backend_close(model->backend));
    open_backend(model);
    begin_history(model, now);
}

void archive_model_reset_password(struct archive_model *model, int64_t now)
{
    const uint8_t row[] = {10,  4,   'r',
                           'o', 'o', 't',
                           18,  1,   (uint8_t)('A' + archive_model_last(model)->history)};
    backend_put(model->backend, BUCKET_AUTH_USERS, BYTES_LITERAL("root"), bytes_of(row, sizeof(row)));
    begin_history(model, now);
}

const struct model_state *archive_model_at(const struct archive_model *model, int64_t time)
{
    const struct model_state *state = archive_model_last(model);
    while (state > model->states && state->time > time) state--;
    return state;
}

static struct error *read_image(void *tx, uint64_t offset, void *data, size_t size)
{
    size_t read;
    return bolt_image_read(tx, offset, data, size, &read);
}

static bool goes_on(void *context)
{
    (void)context;
    return true;
}

struct snapshot_source archive_model_image(struct archive_model *model, struct backend_reader *reader)
{
    archive_model_commit(model);
    archive_must(backend_read_begin(model->backend, reader));
    return (struct snapshot_source){bolt_size(reader->tx), read_image, goes_on, reader->tx};
}
