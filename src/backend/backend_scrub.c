/* Reads the database from the device, to find damage in pages that nobody uses or that the page cache hides. */
#include "backend/backend_internal.h"
#include "fs/fs.h"

/* Opens the file a second time, to read it past the page cache. The handle is kept, because on some file systems, such
 * as FUSE, each open empties the file's cache. */
static struct error *open_device(struct backend *backend, struct backend_file *file)
{
    struct fs_file *device;
    TRY(fs_open(backend->fs, backend->path, FS_READ, &device));
    struct error *error = backend_check_path(backend);
    if (error != NULL) {
        error_free(fs_file_close(device));
        return error;
    }
    fs_file_bypass_cache(device);
    file->device = device;
    return NULL;
}

/* Begins a read transaction on a file that has its `device`. The caller holds the write lock, so no other file can
 * take the path between these steps. */
static struct error *begin_step(struct backend *backend, struct backend_reader *reader)
{
    bool exists;
    TRY(backend_read_begin(backend, reader));
    TRY(fs_exists(backend->fs, backend->path, &exists));
    if (!exists)
        return bolt_note_damage(reader->file->bolt,
                                error_new(ERROR_CORRUPT,
                                          "%s was removed or moved while the member was running",
                                          backend->path));
    return reader->file->device != NULL ? NULL : open_device(backend, reader->file);
}

struct error *backend_scrub(struct backend *backend, uint64_t *offset, uint64_t *bytes)
{
    struct backend_reader reader = {0};
    pthread_mutex_lock(&backend->write_lock);
    struct error *error = begin_step(backend, &reader);
    pthread_mutex_unlock(&backend->write_lock);

    struct error *mended = NULL;
    if (error == NULL) error = bolt_scrub(reader.tx, reader.file->device, *offset, &mended);
    if (mended != NULL)
        log_warn(backend->logger, "the disk has returned a damaged page; wrote it again from memory",
                 LOG_STRING("error", mended->text), LOG_STRING("path", backend->path),
                 LOG_STRING("advice", "check the disk that holds this file"));
    error_free(mended);

    uint64_t left = error == NULL && *offset < bolt_size(reader.tx) ? bolt_size(reader.tx) - *offset : 0;
    *bytes += left < BOLT_SCRUB_STEP ? left : BOLT_SCRUB_STEP;
    *offset = left > BOLT_SCRUB_STEP ? *offset + BOLT_SCRUB_STEP : 0;

    backend_read_end(&reader);
    return error;
}
