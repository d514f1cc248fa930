/* Replaces the database by one that another member has sent.
 *
 *     <index>.snap.db ──rename──▶ db        under the write lock: no commit or defragmentation can interfere
 *
 * If db is a symbolic link, the file is first copied to the link's target, which may be on another volume.
 * Readers of the previous file keep it open until they are done.
 */
#include "backend/backend_internal.h"
#include "base/error_combine.h"
#include "base/memory.h"
#include "base/wire.h"
#include "fs/files.h"
#include "wal/snap.h"

#include <assert.h>
#include <inttypes.h>
#include <stdlib.h>

struct error *backend_reader_index(const struct backend_reader *reader, uint64_t *index)
{
    return backend_tx_index(reader->tx, index);
}

/* ---- checking a received database ---- */

static struct error *check_buckets(struct bolt *bolt, uint64_t index)
{
    struct bolt_tx *tx;
    uint64_t found = 0;
    TRY(bolt_begin_read(bolt, &tx));
    struct error *error = NULL;
    for (enum backend_bucket i = 0; error == NULL && i < BUCKET_COUNT; i++) {
        struct bolt_bucket bucket;
        error = backend_open_bucket(tx, i, &bucket);
    }
    if (error == NULL) error = backend_tx_index(tx, &found);
    bolt_end_read(tx);
    if (error == NULL && found != index)
        error =
            error_new(ERROR_CORRUPT, "its consistent index is %" PRIu64 ", but the snapshot's is %" PRIu64,
                      found, index);
    return error;
}

/* With `read_only`, checks only the meta pages; otherwise all pages and rows. */
static struct error *open_and_check(struct fs *fs, const char *path, bool read_only, uint64_t index)
{
    const struct bolt_options options = {.read_only = read_only};
    struct bolt *bolt;
    TRY(bolt_open(fs, path, &options, &bolt));
    struct error *error = check_buckets(bolt, index);
    return error_first(error, bolt_close(bolt));
}

struct error *backend_check_image(struct fs *fs, const char *path, uint64_t index)
{
    /* Open it read-only first: opening an empty file for writing would create a new database. */
    struct error *error = open_and_check(fs, path, true, index);
    if (error == NULL) error = open_and_check(fs, path, false, index);
    return error == NULL ? NULL : error_wrap(error, "received database %s", path);
}

/* ---- installing ---- */

struct error *backend_open_placeholder(struct fs *fs, const char *path, const struct backend_options *options,
                                       struct backend **backend)
{
    char *name = mem_printf("%s.tmp.placeholder", path);
    struct fs_file *unusable = NULL;
    struct error *error = error_ignore(ERROR_NOT_FOUND, fs_open(fs, path, FS_WRITE, &unusable));
    if (unusable != NULL) error = fs_file_lock(unusable, FS_LOCK_EXCLUSIVE);
    if (error == NULL) error = fs_remove_tree(fs, name);
    if (error == NULL) error = backend_open(fs, name, options, backend);
    error_free(fs_remove(fs, name)); /* on failure, it is removed later with other leftovers */
    free(name);
    if (error != NULL && unusable != NULL) error_free(fs_file_close(unusable));
    if (error != NULL) return error;

    free((*backend)->path);
    (*backend)->path = mem_strdup(path);
    (*backend)->unusable = unusable;
    return NULL;
}

/* Renames the old, damaged or preserved, database so that it is kept as evidence. A damaged one is kept only
 * if that leaves room for a defragmentation of the new image. */
static struct error *set_aside(const struct backend *backend, struct bolt *image)
{
    char *target = fs_follow_links(backend->fs, backend->path);
    char *kept = mem_printf("%s" BACKEND_DIVERGED_SUFFIX, target);
    if (!backend->is_preserved || fs_size_or_zero(backend->fs, kept) > 0) {
        free(kept);
        kept = mem_printf("%s" BACKEND_DAMAGED_SUFFIX, target);
    }
    struct bolt_stats stats;
    uint64_t space = UINT64_MAX;
    bolt_stats(image, &stats);

    struct error *error = fs_remove_tree(backend->fs, kept);
    if (!backend->is_preserved) error_free(fs_space(backend->fs, target, &space));
    if (error == NULL && space >= stats.size) error = fs_rename(backend->fs, target, kept);
    if (error == NULL)
        log_info(backend->logger,
                 space >= stats.size ? "kept the damaged database"
                                     : "the disk has no room to keep the damaged database",
                 LOG_STRING("path", kept));
    free(kept);
    free(target);
    return error;
}

static bool must_keep_old_file(const struct backend *backend)
{
    return backend->is_preserved || bolt_damage(backend->file->bolt) != NULL;
}

static struct error *prepare_replacement(const struct backend *backend, struct bolt *image)
{
    bool exists = true;
    TRY(fs_exists(backend->fs, backend->path, &exists));
    if (!exists) return NULL;
    TRY(backend_check_path(backend));
    return must_keep_old_file(backend) ? set_aside(backend, image) : NULL;
}

static struct error *put_in_place(struct backend *backend, struct bolt *image)
{
    bool renamed = false;
    pthread_mutex_lock(&backend->write_lock);
    struct error *error = prepare_replacement(backend, image);
    if (error == NULL) error = bolt_rename(image, backend->path, &renamed);
    if (renamed) {
        backend_swap_files(backend, image, error == NULL && !must_keep_old_file(backend));
        backend->generation++;
        backend->is_preserved = false;
        if (backend->unusable != NULL) error_free(fs_file_close(backend->unusable));
        backend->unusable = NULL;
    }
    pthread_mutex_unlock(&backend->write_lock);
    if (!renamed) error_free(bolt_close(image));
    return error;
}

static struct error *copy_image(struct fs *fs, const char *from, const char *to)
{
    struct bolt *image;
    struct bolt_tx *tx = NULL;
    TRY(bolt_open(fs, from, &(const struct bolt_options){.read_only = true}, &image));
    struct error *error = bolt_begin_read(image, &tx);
    if (error == NULL) error = bolt_compact_to(tx, fs, to, NULL, NULL);
    if (tx != NULL) bolt_end_read(tx);
    error_free(bolt_close(image));
    return error;
}

static struct error *scan_image(struct bolt *image, const struct bolt_visitor *keys)
{
    struct bolt_tx *tx;
    TRY(bolt_begin_read(image, &tx));
    struct error *error = bolt_scan(tx, keys->visit != NULL ? keys : NULL);
    bolt_end_read(tx);
    return error;
}

static struct error *install_file(struct backend *backend, const char *path, const struct bolt_visitor *keys)
{
    const struct bolt_options options = {
        .initial_map_size = backend->map_size,
        .no_sync = backend->no_sync,
        .verify_later = true,
        .lock = true,
    };
    struct bolt *image;
    TRY(bolt_open(backend->fs, path, &options, &image));
    struct error *error = scan_image(image, keys);
    if (error == NULL) return put_in_place(backend, image);
    error_free(bolt_close(image));
    return error_wrap(error, "open %s", path);
}

/* Installs a copy of the received file at `target`, to which the database's path is a symbolic link. The
 * received file stays until the copy is in place, so that a restart can begin again. */
static struct error *install_copy(struct backend *backend, const char *path, const char *target,
                                  const struct bolt_visitor *keys)
{
    char *copy = mem_printf("%s.tmp.received", target);
    struct error *error = copy_image(backend->fs, path, copy);
    if (error == NULL) error = install_file(backend, copy, keys);
    /* on failure, it is removed later with other old files */
    if (error == NULL) error_free(fs_remove(backend->fs, path));
    free(copy);
    return error;
}

struct error *backend_install(struct backend *backend, const char *path, uint64_t index,
                              backend_visit_row *visit, void *context)
{
    const struct bolt_visitor keys = {bytes_from_string(backend_bucket_name(BUCKET_KEY)), visit, context};
    assert(backend->in_flight == NULL && !backend->read_only);
    char *target = fs_follow_links(backend->fs, backend->path);
    struct error *error = strcmp(target, backend->path) == 0 ? install_file(backend, path, &keys)
                                                             : install_copy(backend, path, target, &keys);
    free(target);
    if (error == NULL) error = backend_start_over(backend);
    backend_close_replaced(backend); /* frees the old file's disk space */
    if (error == NULL && backend->index != index)
        error = error_new(ERROR_CORRUPT, "its consistent index is %" PRIu64, backend->index);
    if (error != NULL)
        return error_wrap(error, "install the database of the snapshot at index %" PRIu64, index);
    log_info(backend->logger, "installed a received database", LOG_STRING("path", backend->path),
             LOG_UINT("snapshot-index", index), LOG_UINT("size-bytes", backend->size),
             LOG_SIZE("size", backend->size));
    return NULL;
}
