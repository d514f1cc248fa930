/* Defragmentation, while both sides of the backend continue.
 *
 *     read transaction ──copy──▶ db.tmp.defrag          batches committed meanwhile are recorded,
 *                                    │  repeat the recorded batches until few are left
 *                     write lock ┌───┴───────────────────────────────┐
 *                                │ repeat the last ones; sync; rename  │ commits wait only for this part
 *                                └───────────────────────────────────┘
 *
 * The copy is complete and synced before it gets the file's name, so a crash leaves one of the two intact.
 * Both contain their consistent index, so the log continues from either.
 */
#include "backend/backend_internal.h"
#include "base/array.h"
#include "base/log_code.h"
#include "base/memory.h"
#include "fs/space.h"

#include <assert.h>
#include <inttypes.h>
#include <stdlib.h>
#include <sys/param.h>

enum {
    DEFAULT_MEMORY_MIN = 256 << 20, /* see backend_options.defragment_memory_min */
    FEW_BYTES = 1 << 20,            /* bytes left for the part under the write lock */
    ROUNDS_MAX = 100,
    RESERVE_PART = 8, /* of the data, for emptier pages in the copy and for what is written meanwhile */
    TRIES_MAX = 3,    /* if snapshots are installed meanwhile */
};

void backend_record_for_defragment(struct backend *backend, struct backend_batch *batch)
{
    struct recording *recording = &backend->recording;
    if (!recording->active || recording->overflowed) return;
    ARRAY_RESERVE(recording->batches, recording->capacity, recording->count + 1);
    recording->batches[recording->count++] = backend_batch_ref(batch);
    recording->bytes += backend_batch_bytes(batch);
    recording->overflowed = recording->bytes > recording->limit;
}

/* Whether another file was installed, so that the copy and the recording are useless. Requires write_lock. */
static bool was_replaced(const struct backend *backend)
{
    return backend->recording.generation != backend->generation;
}

static void recording_deinit(struct recording *recording)
{
    for (size_t i = 0; i < recording->count; i++) backend_batch_unref(recording->batches[i]);
    free(recording->batches);
    *recording = (struct recording){0};
}

static struct error *too_much_written(const struct backend *backend)
{
    return error_new(ERROR_LIMIT,
                     "more than %" PRIu64 " MiB were written during the copy, which is too much to replay; "
                     "try again when clients write less",
                     backend->recording.limit >> 20);
}

/* Returns what was recorded so far; recording continues. */
static struct error *recording_take(struct backend *backend, struct recording *taken)
{
    if (was_replaced(backend))
        return error_new(ERROR_CANCELED, "another database was installed in the meantime");
    *taken = backend->recording;
    backend->recording =
        (struct recording){.active = true, .generation = taken->generation, .limit = taken->limit};
    if (!taken->overflowed) return NULL;
    recording_deinit(taken);
    return too_much_written(backend);
}

static struct error *repeat(struct bolt *copy, const struct recording *recorded)
{
    struct bolt_tx *tx;
    if (recorded->count == 0) return NULL;
    TRY(bolt_begin_write(copy, &tx));
    struct error *error = NULL;
    for (size_t i = 0; i < recorded->count && error == NULL; i++)
        error = backend_batch_write(tx, recorded->batches[i]);
    if (error == NULL) return bolt_commit(tx);
    bolt_rollback(tx);
    return error;
}

/* Repeats the batches recorded so far. Usually fewer bytes are recorded meanwhile than it repeats. */
static struct error *catch_up(struct backend *backend, struct bolt *copy, size_t *repeated)
{
    struct recording recorded;
    pthread_mutex_lock(&backend->write_lock);
    struct error *error = recording_take(backend, &recorded);
    pthread_mutex_unlock(&backend->write_lock);
    if (error != NULL) return error;
    *repeated = recorded.bytes;
    error = repeat(copy, &recorded);
    recording_deinit(&recorded);
    return error;
}

/* The backend holds the lock of its file, so a lock that can be taken shows another file. */
struct error *backend_check_path(const struct backend *backend)
{
    struct fs_file *file = NULL;
    struct error *error = fs_open(backend->fs, backend->path, FS_READ, &file);
    if (error == NULL) error = fs_file_lock(file, FS_LOCK_SHARED);
    if (file != NULL) error_free(fs_file_close(file));
    bool is_own = error_is(error, ERROR_LOCKED);
    if (error != NULL && !is_own && !error_is(error, ERROR_NOT_FOUND)) return error;
    error_free(error);
    if (is_own) return NULL;
    return error_new(ERROR_OTHER,
                     "%s is no longer the file that this member has open: it or its directory was moved, "
                     "removed or replaced. It was left as it is; stop the member, and start it on the data "
                     "directory that it should use",
                     backend->path);
}

void backend_swap_files(struct backend *backend, struct bolt *bolt, bool durable)
{
    struct backend_file *old = backend->file, *new = backend_file_new(backend, bolt);
    pthread_mutex_lock(&backend->file_lock);
    old->is_durably_replaced = durable;
    backend->file = new;
    pthread_mutex_unlock(&backend->file_lock);
    backend_file_unref(old);
}

/* Requires write_lock. Sets *copy to NULL if the backend has taken it over. */
static struct error *finish(struct backend *backend, struct bolt **copy, bool *is_fatal)
{
    struct recording recorded;
    TRY(recording_take(backend, &recorded));
    struct error *error = repeat(*copy, &recorded);
    recording_deinit(&recorded);
    if (error != NULL) return error;
    TRY(bolt_refuse_damaged(backend->file->bolt)); /* a commit may have failed, which the node must learn */
    TRY(backend_check_path(backend));
    bool renamed = false;
    error = bolt_rename(*copy, backend->path, &renamed);
    if (!renamed) return error;
    *is_fatal = error != NULL;
    backend_swap_files(backend, *copy, error == NULL);
    *copy = NULL;
    return error;
}

static bool copy_goes_on(void *context, uint64_t written)
{
    struct backend *backend = context;
    (void)written;
    pthread_mutex_lock(&backend->write_lock);
    bool go_on = !backend->recording.overflowed && !was_replaced(backend) && !backend->is_ending;
    pthread_mutex_unlock(&backend->write_lock);
    return go_on;
}

void backend_stop_defragmenting(struct backend *backend)
{
    atomic_store(&backend->is_ending, true); /* without write_lock, which a hung commit holds */
}

/* A larger database takes longer to copy, so more is written meanwhile. Requires write_lock. */
static uint64_t recording_limit(const struct backend *backend)
{
    struct bolt_stats stats;
    bolt_stats(backend->file->bolt, &stats);
    uint64_t least = backend->defragment_memory_min > 0 ? backend->defragment_memory_min : DEFAULT_MEMORY_MIN;
    return MAX(least, stats.in_use / RESERVE_PART);
}

static struct error *begin(struct backend *backend, struct backend_reader *reader)
{
    pthread_mutex_lock(&backend->write_lock);
    struct error *error = backend_read_begin(backend, reader);
    if (error == NULL)
        backend->recording = (struct recording){.active = true,
                                                .generation = backend->generation,
                                                .limit = recording_limit(backend)};
    pthread_mutex_unlock(&backend->write_lock);
    return error;
}

static struct error *copy_rows(struct backend *backend, const char *path, struct bolt **copy)
{
    const struct bolt_options options = {
        .initial_map_size = backend->map_size,
        .no_sync = backend->no_sync,
        .lock = true,
    };
    struct backend_reader reader;
    TRY(begin(backend, &reader));
    struct error *error = bolt_compact_to(reader.tx, backend->fs, path, copy_goes_on, backend);
    backend_read_end(&reader);
    if (error != NULL) return error;
    error = bolt_open(backend->fs, path, &options, copy);
    if (error != NULL) error_free(fs_remove(backend->fs, path));
    return error;
}

/* *again: another file was installed meanwhile, so start over. */
static struct error *replace(struct backend *backend, const char *path, bool *is_fatal, bool *again)
{
    struct bolt *copy = NULL;
    struct error *error = copy_rows(backend, path, &copy);
    size_t repeated = SIZE_MAX;
    for (unsigned round = 0; error == NULL && repeated > FEW_BYTES && round < ROUNDS_MAX; round++)
        error = catch_up(backend, copy, &repeated);
    pthread_mutex_lock(&backend->write_lock);
    if (error == NULL) error = finish(backend, &copy, is_fatal);
    if (error_is(error, ERROR_CANCELED) && backend->recording.overflowed) {
        error_free(error); /* it says only that the copy was stopped */
        error = too_much_written(backend);
    }
    *again = error != NULL && backend->recording.active && was_replaced(backend);
    recording_deinit(&backend->recording);
    pthread_mutex_unlock(&backend->write_lock);
    if (copy == NULL) return error;
    error_free(bolt_close(copy));
    error_free(fs_remove(backend->fs, path));
    return error;
}

static void log_outcome(const struct backend *backend, const struct bolt_stats *before,
                        const struct bolt_stats *after, uint64_t took)
{
    log_info(backend->logger, "finished defragmenting directory", LOG_STRING("path", backend->path),
             LOG_INT("current-db-size-bytes-diff", (int64_t)(after->size - before->size)),
             LOG_UINT("current-db-size-bytes", after->size), LOG_SIZE("current-db-size", after->size),
             LOG_INT("current-db-size-in-use-bytes-diff", (int64_t)(after->in_use - before->in_use)),
             LOG_UINT("current-db-size-in-use-bytes", after->in_use),
             LOG_SIZE("current-db-size-in-use", after->in_use), LOG_DURATION("took", took),
             LOG_CODE(DEFRAGMENTS));
}

static void stats_of(struct backend *backend, struct bolt_stats *stats)
{
    pthread_mutex_lock(&backend->file_lock);
    bolt_stats(backend->file->bolt, stats);
    pthread_mutex_unlock(&backend->file_lock);
}

static struct error *measure_copy(struct backend *backend, uint64_t *size)
{
    struct backend_reader reader;
    TRY(backend_read_begin(backend, &reader));
    struct error *error = bolt_compact_size(reader.tx, size);
    backend_read_end(&reader);
    return error;
}

/* To fill the disk would stop the member, whose next write would fail. The pages in use may be mostly empty, so
 * the copy is measured before it is refused. */
static struct error *require_space(struct backend *backend, const char *path, uint64_t in_use)
{
    bool is_left = false;
    TRY(fs_exists(backend->fs, path, &is_left));
    if (is_left) TRY(fs_remove(backend->fs, path));
    char *directory = fs_parent(path);
    struct error *error = space_require(backend->fs, directory, in_use, in_use / RESERVE_PART);
    if (error != NULL) {
        uint64_t size = 0;
        error_free(error);
        error = measure_copy(backend, &size);
        if (error == NULL) error = space_require(backend->fs, directory, size, size / RESERVE_PART);
    }
    free(directory);
    return error;
}

struct error *backend_defragment(struct backend *backend, bool *is_fatal)
{
    struct bolt_stats before, after;
    *is_fatal = false;
    pthread_mutex_lock(&backend->defragment_lock);
    metric_set(&backend->metrics.defragmenting, 1);
    uint64_t began = backend_now(backend);
    stats_of(backend, &before);
    log_info(backend->logger, "defragmenting", LOG_STRING("path", backend->path),
             LOG_UINT("current-db-size-bytes", before.size), LOG_SIZE("current-db-size", before.size),
             LOG_UINT("current-db-size-in-use-bytes", before.in_use),
             LOG_SIZE("current-db-size-in-use", before.in_use), LOG_CODE(DEFRAGMENTS));
    char *target = fs_follow_links(backend->fs, backend->path), *path = mem_printf("%s.tmp.defrag", target);
    bool again = false;
    pthread_mutex_lock(&backend->write_lock);
    struct error *error = backend_check_path(backend);
    pthread_mutex_unlock(&backend->write_lock);
    if (error == NULL) error = require_space(backend, path, before.in_use);
    if (error == NULL) error = replace(backend, path, is_fatal, &again);
    for (unsigned tries = 1; again && tries < TRIES_MAX; tries++) {
        error_free(error);
        error = replace(backend, path, is_fatal, &again);
    }
    free(path);
    free(target);
    if (error == NULL) {
        uint64_t took = backend_now(backend) - began;
        stats_of(backend, &after);
        metric_observe(&backend->metrics.defragment, took);
        log_outcome(backend, &before, &after, took);
    }
    metric_set(&backend->metrics.defragmenting, 0);
    pthread_mutex_unlock(&backend->defragment_lock);
    return error == NULL ? NULL : error_wrap(error, "defragment %s", backend->path);
}
