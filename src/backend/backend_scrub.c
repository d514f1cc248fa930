/* Reads the database from the device, to find damage in pages that nobody uses or that the page cache hides. */
#include "backend/backend_internal.h"
#include "fs/fs.h"

/* Begins a read transaction, and opens the same file again to read it past the page cache. The caller holds
 * the write lock, so no other file can take the path between these steps. */
static struct error *open_device(struct backend *backend, struct backend_reader *reader,
                                 struct fs_file **device)
{
    TRY(backend_read_begin(backend, reader));
    struct error *error = fs_open(backend->fs, backend->path, FS_READ, device);
    if (error_is(error, ERROR_NOT_FOUND)) {
        error_free(error);
        error =
            error_new(ERROR_CORRUPT, "%s was removed or moved while the member was running", backend->path);
    }
    TRY(bolt_note_damage(reader->file->bolt, error));
    fs_file_bypass_cache(*device);
    return backend_check_path(backend);
}

struct error *backend_scrub(struct backend *backend, uint64_t *offset, uint64_t *bytes)
{
    struct backend_reader reader = {0};
    struct fs_file *device = NULL;
    pthread_mutex_lock(&backend->write_lock);
    struct error *error = open_device(backend, &reader, &device);
    pthread_mutex_unlock(&backend->write_lock);

    struct error *mended = NULL;
    if (error == NULL) error = bolt_scrub(reader.tx, device, *offset, &mended);
    if (mended != NULL)
        log_warn(backend->logger, "the disk has returned a damaged page; wrote it again from memory",
                 LOG_STRING("error", mended->text), LOG_STRING("path", backend->path),
                 LOG_STRING("advice", "check the disk that holds this file"));
    error_free(mended);

    uint64_t left = error == NULL && *offset < bolt_size(reader.tx) ? bolt_size(reader.tx) - *offset : 0;
    *bytes += left < BOLT_SCRUB_STEP ? left : BOLT_SCRUB_STEP;
    *offset = left > BOLT_SCRUB_STEP ? *offset + BOLT_SCRUB_STEP : 0;

    if (device != NULL) error_free(fs_file_close(device));
    backend_read_end(&reader);
    return error;
}
