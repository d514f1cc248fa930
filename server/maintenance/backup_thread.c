#include "server/maintenance/backup_thread.h"

#include "archive/format/rows.h"
#include "archive/format/series.h"
#include "base/arena.h"
#include "base/background.h"
#include "base/detached_thread.h"
#include "base/error_combine.h"
#include "base/memory.h"
#include "base/private_mode.h"
#include "bolt/bolt.h"
#include "net/loop.h"
#include "server/maintenance/archiver.h"

#include <stdlib.h>
#include <time.h>

struct backup_thread {
    struct backup_thread_config config;
    struct arena *arena;
    struct backup_origin origin; /* tells backup_find_newest which backups belong to this cluster */
    uint64_t size;               /* the size of the database to back up, in bytes */
    struct error *(*work)(struct backup_thread *thread);
    struct error *error;
    struct backup_made made;
    struct retention_loss loss;

    struct detached_thread detached; /* its mutex guards the fields below */
    struct backend_reader reader;
    bool is_reading, is_canceled;
};

static void free_thread(void *context)
{
    struct backup_thread *thread = context;
    error_free(thread->error);
    error_free(thread->made.cleanup_error);
    backup_origin_deinit(&thread->origin);
    arena_free(thread->arena);
    free(thread);
}

/* Ends the read transaction, unless the thread is in the middle of a read. Requires the mutex. */
static void end_reader(struct backup_thread *thread)
{
    if (thread->reader.tx != NULL && !thread->is_reading) backend_read_end(&thread->reader);
}

/* ---- the thread ---- */

static bool goes_on(void *context)
{
    struct backup_thread *thread = context;
    pthread_mutex_lock(&thread->detached.mutex);
    bool may = !thread->is_canceled && thread->config.goes_on(thread->config.context);
    pthread_mutex_unlock(&thread->detached.mutex);
    return may;
}

static struct error *read_image(void *context, uint64_t offset, void *data, size_t size)
{
    struct backup_thread *thread = context;
    size_t read;
    pthread_mutex_lock(&thread->detached.mutex);
    bool may = thread->is_reading = !thread->is_canceled;
    pthread_mutex_unlock(&thread->detached.mutex);
    if (!may) return error_new(ERROR_CANCELED, "it was canceled");
    struct error *error = bolt_image_read(thread->reader.tx, offset, data, size, &read);
    pthread_mutex_lock(&thread->detached.mutex);
    thread->is_reading = false;
    if (thread->is_canceled || offset + size == thread->size) end_reader(thread);
    pthread_cond_signal(&thread->detached.has_changed);
    pthread_mutex_unlock(&thread->detached.mutex);
    return error;
}

static struct error *find_newest_backup(struct backup_thread *thread)
{
    /* Backups that were copied back from elsewhere may be open to all users. */
    private_mode_restrict_in(thread->config.backup.place.directory, "etcd-*Z.db");
    private_mode_restrict_in(thread->config.backup.place.directory, SERIES_FOLDER);
    return backup_find_newest(&thread->config.backup.place, &thread->origin, &thread->made.at);
}

static struct error *make_backup(struct backup_thread *thread)
{
    const struct snapshot_source source = {thread->size, read_image, goes_on, thread};
    struct full_backup *backup = &thread->config.backup;
    backup->series = archiver_remembered_series(thread->config.member_directory, backup->member);
    return full_backup_make(backup, &source, time(NULL), &thread->made, &thread->loss);
}

static void run(void *context)
{
    struct backup_thread *thread = context;
    const struct backup_thread_config *config = &thread->config;
    struct backup_place *place = &thread->config.backup.place;
    background_thread();
    if (!archiver_is_same_disk(place->directory, config->data_directory) &&
        !archiver_is_same_disk(place->directory, config->wal_directory))
        place->reserve = 0;
    thread->error = thread->work(thread);

    if (!detached_enter(&thread->detached)) return; /* backup_thread_abandon has ended the reader */
    end_reader(thread);
    config->ended(config->context);
    detached_leave(&thread->detached);
}

/* ---- functions for the owner's thread ---- */

static struct backup_thread *new_thread(const struct backup_thread_config *config)
{
    struct backup_thread *thread = mem_zalloc(1, sizeof(*thread));
    thread->config = *config;
    thread->arena = arena_new();
    thread->config.backup.place.directory = arena_strdup(thread->arena, config->backup.place.directory);
    thread->config.data_directory = arena_strdup(thread->arena, config->data_directory);
    thread->config.wal_directory = arena_strdup(thread->arena, config->wal_directory);
    thread->config.member_directory = arena_strdup(thread->arena, config->member_directory);
    detached_init(&thread->detached, free_thread, thread);
    return thread;
}

/* Starts the thread, unless `error` says that its preparation has failed. On any error, frees `thread`. */
static struct error *start(struct backup_thread *thread, struct error *error, struct backup_thread **started)
{
    if (error == NULL) error = detached_start(&thread->detached, "etcd-backup", run);
    if (error != NULL) {
        end_reader(thread);
        detached_release(&thread->detached);
        return error;
    }
    *started = thread;
    return NULL;
}

struct error *backup_thread_find_newest(const struct backup_thread_config *config,
                                        struct backup_thread **started)
{
    struct backup_thread *thread = new_thread(config);
    struct error *error = backend_read_begin(config->backend, &thread->reader);
    if (error == NULL) error = backup_origin_read(&thread->reader, &thread->origin);
    end_reader(thread);
    thread->work = find_newest_backup;
    /* Ignore corruption: a member with a damaged database must still start, to get a copy from another
     * member. Until then it just knows of no backup. */
    return start(thread, error_ignore(ERROR_CORRUPT, error), started);
}

struct error *backup_thread_make(const struct backup_thread_config *config, struct backup_thread **started)
{
    struct backup_thread *thread = new_thread(config);
    struct error *error = backend_read_begin(config->backend, &thread->reader);
    if (error == NULL) thread->size = bolt_size(thread->reader.tx);

    struct changes_mark mark = {0};
    if (error == NULL) error = rows_read_mark(&thread->reader, &mark, NULL);
    thread->config.backup.position = mark.position;
    thread->work = make_backup;
    return start(thread, error, started);
}

void backup_thread_cancel(struct backup_thread *thread)
{
    pthread_mutex_lock(&thread->detached.mutex);
    thread->is_canceled = true;
    end_reader(thread);
    pthread_mutex_unlock(&thread->detached.mutex);
}

bool backup_thread_wait(struct backup_thread *thread, int64_t timeout)
{
    return detached_wait(&thread->detached, timeout);
}

struct error *backup_thread_finish(struct backup_thread *thread, struct backup_made *made,
                                   struct retention_loss *loss)
{
    pthread_mutex_lock(&thread->detached.mutex);
    struct error *error = thread->error;
    *made = thread->made;
    if (loss != NULL) *loss = thread->loss;
    thread->error = thread->made.cleanup_error = NULL;
    pthread_mutex_unlock(&thread->detached.mutex);
    detached_release(&thread->detached);
    return error;
}

void backup_thread_abandon(struct backup_thread *thread)
{
    backup_thread_cancel(thread);
    pthread_mutex_lock(&thread->detached.mutex);
    while (thread->is_reading) pthread_cond_wait(&thread->detached.has_changed, &thread->detached.mutex);
    pthread_mutex_unlock(&thread->detached.mutex);
    detached_release(&thread->detached);
}
