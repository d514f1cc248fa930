#include "fs/content.h"

#include "base/memory.h"

#include <errno.h>
#include <stdlib.h>

enum { CHUNK_SIZE = 1 << 20, BLOCK_SIZE = 4096 };

static struct error *read_through(struct fs_file *file, uint64_t size)
{
    uint8_t *chunk = mem_alloc(size < CHUNK_SIZE ? (size_t)size : CHUNK_SIZE);
    struct error *error = NULL;
    for (uint64_t offset = 0; error == NULL && offset < size; offset += CHUNK_SIZE) {
        size_t read = 0, wanted = size - offset < CHUNK_SIZE ? (size_t)(size - offset) : CHUNK_SIZE;
        error = fs_file_pread(file, chunk, wanted, offset, &read);
    }
    free(chunk);
    return error;
}

static void copy_readable(struct fs_content *content, size_t size)
{
    uint8_t *copy = mem_zalloc(size, 1);
    for (size_t offset = 0; offset < size; offset += BLOCK_SIZE) {
        size_t read = 0, wanted = size - offset < BLOCK_SIZE ? size - offset : BLOCK_SIZE;
        if (call_succeeds(fs_file_pread(content->file, copy + offset, wanted, offset, &read))) continue;
        memset(copy + offset, 0, wanted);
        content->unreadable += wanted;
    }
    content->bytes = bytes_of(copy, size);
}

static struct error *load(struct fs_content *content)
{
    uint64_t size = 0;
    TRY(fs_file_size(content->file, &size));
    if (size == 0) return NULL;
    struct error *error = read_through(content->file, size);
    if (error != NULL && error->system != EIO) return error;
    if (error != NULL) {
        error_free(error);
        copy_readable(content, (size_t)size);
        if (content->unreadable > 0) return NULL;
        /* all blocks were readable this time, so map the file after all */
        free((void *)(uintptr_t)content->bytes.data);
        content->bytes = BYTES_EMPTY;
    }
    TRY(fs_file_map(content->file, size, &content->bytes.data));
    content->bytes.size = (size_t)size;
    return NULL;
}

struct error *fs_content_open(struct fs *fs, const char *path, bool lock, struct fs_content *content)
{
    *content = (struct fs_content){0};
    TRY(fs_open(fs, path, FS_READ, &content->file));
    struct error *error = lock ? fs_file_lock(content->file, FS_LOCK_SHARED) : NULL;
    if (error == NULL) error = load(content);
    if (error != NULL) fs_content_close(content);
    return error;
}

void fs_content_close(struct fs_content *content)
{
    if (content->unreadable > 0)
        free((void *)(uintptr_t)content->bytes.data);
    else if (content->bytes.size > 0)
        fs_file_unmap(content->file, content->bytes.data, content->bytes.size);
    /* an error does not matter, since the file was only read */
    if (content->file != NULL) error_free(fs_file_close(content->file));
    *content = (struct fs_content){0};
}
