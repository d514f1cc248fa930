#include "wal/wal_spare.h"

#include "base/memory.h"

#include <inttypes.h>
#include <stdlib.h>

enum {
    CHUNK = 256 << 10,
    FREE_SEGMENTS_MIN = 3, /* the free space that a spare requires, in segments */
};

/* Fails if the disk is nearly full, so that the remaining space is left to the database. */
static struct error *check_space(const struct wal_spare *spare)
{
    char *directory = fs_parent(spare->path);
    uint64_t space;
    struct error *error = fs_space(spare->fs, directory, &space);
    free(directory);
    if (error != NULL || space >= FREE_SEGMENTS_MIN * spare->size) return error;
    return error_new(ERROR_NO_SPACE, "the disk is nearly full: %" PRIu64 " bytes are left", space);
}

struct error *wal_make_segment(struct fs *fs, const char *path, uint64_t size, struct fs_file **file)
{
    TRY(fs_open(fs, path, FS_WRITE | FS_CREATE | FS_TRUNCATE, file));
    (void)fs_file_avoid_copy_on_write(*file);
    struct error *error = fs_file_lock(*file, FS_LOCK_SEGMENT);
    if (error == NULL) error = fs_file_allocate(*file, size);
    if (error == NULL) return NULL;
    error_free(fs_file_close(*file));
    *file = NULL;
    error_free(fs_remove(fs, path)); /* free the space: the disk may be full */
    return error;
}

static struct error *fill(const struct wal_spare *spare, const atomic_bool *give_up)
{
    struct fs_output output = {.file = spare->file, .is_uncached = true};
    uint8_t *zeros = mem_zalloc(1, CHUNK);
    struct error *error = NULL;
    while (error == NULL && output.offset < spare->size) {
        uint64_t left = spare->size - output.offset;
        if (give_up != NULL && atomic_load(give_up))
            error = error_new(ERROR_CANCELED, "it was canceled");
        else
            error = fs_output_write(&output, zeros, left < CHUNK ? (size_t)left : CHUNK);
        if (spare->rest != NULL) spare->rest(spare->context);
    }
    free(zeros);
    return error == NULL ? fs_file_sync(spare->file) : error;
}

static void remove_file(struct wal_spare *spare)
{
    if (spare->file == NULL) return;
    error_free(fs_file_close(spare->file));
    spare->file = NULL;
    error_free(fs_remove(spare->fs, spare->path));
}

void wal_spare_make(struct wal_spare *spare, const atomic_bool *give_up)
{
    if (spare->file == NULL) spare->error = check_space(spare);
    if (spare->file == NULL && spare->error == NULL)
        spare->error = wal_make_segment(spare->fs, spare->path, spare->size, &spare->file);
    if (spare->error == NULL && spare->has_zeros) spare->error = fill(spare, give_up);
    if (spare->error != NULL) remove_file(spare);
}

void wal_spare_free(struct wal_spare *spare)
{
    if (spare == NULL) return;
    remove_file(spare);
    error_free(spare->error);
    free(spare->path);
    free(spare);
}
