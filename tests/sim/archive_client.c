/* The API of the model cluster, as archive/write/client_archive.h uses it. The model has no leases. */
#include "api/message.h"
#include "archive/write/live_keys.h"
#include "mvcc/revision.h"
#include "tests/sim/archive_world.h"

#define SNAPSHOT "/snapshot"
/* What the keeper must wait at least. */
#define SNAPSHOT_PAUSE (4 * SECOND)

enum { EVENTS_MAX = MODEL_KEYS + 1 };

static struct archive_model *model_of(void *writer)
{
    return &((struct archive_writer *)writer)->world->model;
}

static void read_clocks(void *context, int64_t *monotonic, int64_t *time)
{
    const struct archive_writer *writer = context;
    *monotonic = writer->world->now += MICROSECOND;
    *time = *monotonic + writer->skew;
}

static struct error *poll_at(void *context, int64_t at, int64_t *revision, uint64_t *cluster)
{
    const struct model_content *content = &model_of(context)->content;
    if (at > content->revision) return error_new(ERROR_UNAVAILABLE, "a future revision");
    if (at != 0 && at < content->compacted) return error_new(ERROR_NOT_FOUND, "compacted");
    *revision = content->revision;
    *cluster = ((const struct archive_writer *)context)->world->cluster;
    return NULL;
}

static struct error *status(void *context, uint64_t *size, uint64_t *raft_index)
{
    *raft_index = archive_model_last(model_of(context))->index;
    *size = backend_size(model_of(context)->backend);
    return NULL;
}

static struct error *hash_kv(void *context, int64_t revision, struct changes_checksum *checksum)
{
    struct mvcc_hash_job *job;
    struct mvcc_hash hash;
    if (mvcc_hash_begin(model_of(context)->store, revision, &job) != MVCC_OK)
        return error_new(ERROR_NOT_FOUND, "compacted");
    for (bool done = false; !done;) archive_must(mvcc_hash_step(job, 1000, &done));
    mvcc_hash_finish(job, &hash);
    *checksum =
        (struct changes_checksum){{revision, hash.compact_revision > 0 ? (uint64_t)hash.compact_revision : 0},
                                  hash.hash};
    return NULL;
}

static struct error *hash_keys(void *context, int64_t revision, uint32_t *hash)
{
    struct archive_model *model = model_of(context);
    struct backend_reader reader;
    if (revision < model->content.compacted) return error_new(ERROR_NOT_FOUND, "compacted");

    archive_model_commit(model);
    archive_must(backend_read_begin(model->backend, &reader));
    archive_must(live_keys_of_database(&reader, revision, hash));
    backend_read_end(&reader);
    return NULL;
}

static struct error *list_leases(void *context, struct arena *arena, int64_t **ids, size_t *count)
{
    (void)context;
    (void)arena;
    *ids = NULL;
    *count = 0;
    return NULL;
}

static struct error *auth_status(void *context, uint64_t *revision, bool *is_enabled)
{
    *revision = model_of(context)->role_changes;
    *is_enabled = false;
    return NULL;
}

static void times_of(void *context, const int64_t *revisions, size_t count, int64_t *times)
{
    (void)context, (void)revisions;
    memset(times, 0, count * sizeof(*times));
}

static void watch(void *context, int64_t from)
{
    struct archive_writer *writer = context;
    writer->watched = from;
    writer->history = archive_model_last(model_of(context))->history;
}

static void snapshot(void *context)
{
    struct archive_writer *writer = context;
    if (writer->world->now < writer->snapshot_failed_at + SNAPSHOT_PAUSE)
        archive_fail("the client asks for a snapshot again without a pause");
    writer->wants_snapshot = true;
}

static void hang_up(void *context)
{
    struct archive_writer *writer = context;
    writer->watched = 0;
    writer->wants_snapshot = false;
}

static void remember(void *context, const struct series_memory *memory)
{
    ((struct archive_writer *)context)->memory = *memory;
}

static void tell(void *context, const char *text)
{
    archive_world_tell(((struct archive_writer *)context)->world, "the client: %s", text);
}

struct client_archive *archive_client_new(struct archive_writer *writer)
{
    struct archive_world *world = writer->world;
    writer->snapshot_failed_at = 0;
    return client_archive_new(&(const struct client_archive_config){
        .writer = {world->fs, writer->directory,
                   .file_age = world->setup.policy.awaits_shipping ? SECOND : 0},
        .retention = world->setup.policy,
        .cluster = {read_clocks, poll_at, status, hash_kv, hash_keys, NULL, list_leases, auth_status,
                    times_of, watch, snapshot, hang_up, remember, tell, writer},
        .health = &writer->health,
        .memory = writer->memory,
        .seed = rng_next(&world->rng),
        .has_inline_trials = true,
    });
}

/* ---- the streams ---- */

static void send_revision(struct archive_writer *writer, const struct model_state *state)
{
    Etcdserverpb__WatchResponse response = ETCDSERVERPB__WATCH_RESPONSE__INIT;
    Mvccpb__Event events[EVENTS_MAX], *list[EVENTS_MAX];
    Mvccpb__KeyValue values[EVENTS_MAX];
    struct bytes rest = bytes_of(writer->world->model.operations.data + state->operations, state->size);
    response.events = list;
    for (struct changes_operation operation; changes_next_operation(&rest, &operation);) {
        size_t i = response.n_events++;
        struct mvcc_revision revision;
        struct mvcc_key_value row;
        bool is_deleted;
        if (!mvcc_row_key_parse(operation.key, &revision, &is_deleted) ||
            !mvcc_key_value_parse(operation.value, &row))
            archive_fail("the model has a malformed row");
        mvccpb__key_value__init(&values[i]);
        values[i].key = message_binary(row.key);
        values[i].value = message_binary(row.value);
        values[i].create_revision = row.created;
        values[i].mod_revision = revision.main;
        values[i].version = row.version;
        mvccpb__event__init(list[i] = &events[i]);
        events[i].type = is_deleted ? MVCCPB__EVENT__EVENT_TYPE__DELETE : MVCCPB__EVENT__EVENT_TYPE__PUT;
        events[i].kv = &values[i];
    }
    writer->watched++;
    client_archive_add_events(writer->follow, &response);
}

/* The entry that made the revision in the present history, or in those that it was restored from. */
static const struct model_state *maker_of(const struct archive_model *model, int64_t revision)
{
    const struct model_state *state = archive_model_last(model);
    while (state > model->states) {
        if (state->history == state[-1].history) {
            if (state->content.revision == revision && state[-1].content.revision < revision) return state;
            state--;
            continue;
        }
        const struct model_state *start = state--;
        while (state > model->states && !model_has_same_keys(&state->content, &start->content)) state--;
    }
    return NULL;
}

/* A watch that keeps up gets its events before a compaction can take them. */
static void send_events(struct archive_writer *writer, bool keeps_up)
{
    const struct archive_model *model = &writer->world->model;
    while (writer->watched != 0 && writer->watched <= model->content.revision) {
        const struct model_state *state = maker_of(model, writer->watched);
        if (state == NULL || (!keeps_up && writer->watched < model->content.compacted))
            client_archive_end_watch(writer->follow, error_new(ERROR_NOT_FOUND, "compacted"));
        else
            send_revision(writer, state);
    }
}

static void send_snapshot(struct archive_writer *writer)
{
    struct archive_world *world = writer->world;
    struct fs *fs = fs_sim_fs(world->model.disk);
    struct backend_reader reader;
    struct fs_file *file;
    struct buf content = {0};
    uint8_t digest[SNAPSHOT_DIGEST_SIZE];
    const struct snapshot_source source = archive_model_image(&world->model, &reader);
    archive_must(fs_open(fs, SNAPSHOT, FS_WRITE | FS_CREATE | FS_TRUNCATE, &file));
    archive_must(snapshot_file_save(file, &source, digest));
    archive_must(fs_file_close(file));
    backend_read_end(&reader);
    archive_must(fs_read_file(fs, SNAPSHOT, MODEL_MAP_SIZE, &content));
    client_archive_write_snapshot(writer->follow, buf_bytes(&content));
    buf_deinit(&content);
    if (world->fails_snapshots) writer->snapshot_failed_at = world->now;
    if (!writer->wants_snapshot) return;
    writer->wants_snapshot = false;
    client_archive_end_snapshot(writer->follow, world->fails_snapshots
                                                    ? error_new(ERROR_UNAVAILABLE, "the stream broke")
                                                    : NULL);
}

static void run_streams(struct archive_writer *writer, bool keeps_up)
{
    if (writer->watched != 0 && writer->history != archive_model_last(&writer->world->model)->history)
        client_archive_end_watch(writer->follow, error_new(ERROR_UNAVAILABLE, "the connection broke"));
    send_events(writer, keeps_up);
    if (writer->wants_snapshot) send_snapshot(writer);
}

/* After a pause, the timer may run before the news of the streams. */
struct error *archive_client_step(struct archive_writer *writer)
{
    struct archive_world *world = writer->world;
    bool was_paused = world->now - writer->stepped_at > 2 * CLIENT_ARCHIVE_INTERVAL;
    if (!was_paused || rng_chance(&world->rng, 1, 2)) run_streams(writer, !was_paused);
    if (world->now - writer->stepped_at < CLIENT_ARCHIVE_INTERVAL) return NULL;
    writer->stepped_at = world->now;
    struct error *error = client_archive_step(writer->follow);
    if (error != NULL) writer->snapshot_failed_at = 0; /* the command ends, and is started again */
    run_streams(writer, false);
    return error;
}
