#include "fs/fs.h"

#include "base/buf.h"
#include "base/cstring.h"
#include "base/memory.h"

#include <assert.h>
#include <errno.h>
#include <stdlib.h>

struct error *fs_open(struct fs *fs, const char *path, unsigned flags, struct fs_file **file)
{
    assert(fs_open_flags_valid(flags));
    *file = NULL;
    struct error *error = fs->vtable->open(fs, path, flags, file);
    assert((error == NULL) == (*file != NULL));
    return error;
}

struct error *fs_make_directory(struct fs *fs, const char *path)
{
    return fs->vtable->make_directory(fs, path);
}

struct error *fs_list(struct fs *fs, const char *path, char ***names, size_t *count)
{
    *names = NULL;
    *count = 0;
    return fs->vtable->list(fs, path, names, count);
}

void fs_names_free(char **names, size_t count)
{
    for (size_t i = 0; i < count; i++) free(names[i]);
    free(names);
}

void fs_names_sort(char **names, size_t count)
{
    if (count > 1) qsort(names, count, sizeof(*names), compare_strings);
}

struct error *fs_rename(struct fs *fs, const char *from, const char *to)
{
    return fs->vtable->rename(fs, from, to);
}

char *fs_follow_links(struct fs *fs, const char *path)
{
    return fs->vtable->follow_links != NULL ? fs->vtable->follow_links(fs, path) : mem_strdup(path);
}

struct error *fs_remove(struct fs *fs, const char *path)
{
    return fs->vtable->remove(fs, path);
}

struct error *fs_remove_tree(struct fs *fs, const char *path)
{
    return fs->vtable->remove_tree(fs, path);
}

struct error *fs_sync_directory(struct fs *fs, const char *path)
{
    struct error *error = fs->vtable->sync_directory(fs, path);
    int system = error == NULL ? 0 : error->system;
    if (system != EINVAL && system != ENOTSUP && system != ENOSYS && system != EBADF) return error;
    error_free(error);
    return NULL;
}

/* EROFS is harmless only here. After a change, it means that the file system has given up on its disk. */
struct error *fs_settle_directory(struct fs *fs, const char *path)
{
    TRY(fs_sync_directory(fs, path));
    char *parent = fs_parent(path);
    struct error *error = fs_sync_directory(fs, parent);
    free(parent);
    int system = error == NULL ? 0 : error->system;
    if (system != EROFS && system != EACCES && system != EPERM) return error;
    error_free(error);
    return NULL;
}

struct error *fs_exists(struct fs *fs, const char *path, bool *exists)
{
    bool found = false;
    TRY(fs->vtable->exists(fs, path, &found));
    *exists = found;
    return NULL;
}

struct error *fs_mode(struct fs *fs, const char *path, unsigned *mode)
{
    *mode = 0;
    return fs->vtable->mode(fs, path, mode);
}

struct error *fs_space(struct fs *fs, const char *path, uint64_t *bytes)
{
    uint64_t found = 0;
    TRY(fs->vtable->space(fs, path, &found));
    *bytes = found;
    return NULL;
}

struct error *fs_file_close(struct fs_file *file)
{
    return file->vtable->close(file);
}

struct error *fs_file_discard(struct fs_file *file)
{
    return file->vtable->discard(file);
}

struct error *fs_remove_large(struct fs *fs, const char *path, struct fs_file *file)
{
    char *directory = fs_parent(path);
    struct error *error = fs_remove(fs, path);
    /* Otherwise a power failure could bring the name back, with a part of the content. */
    if (error == NULL) error = fs_sync_directory(fs, directory);
    free(directory);
    if (error == NULL) return fs_file_discard(file);
    error_free(fs_file_close(file));
    return error;
}

struct error *fs_file_pread(struct fs_file *file, void *data, size_t size, uint64_t offset, size_t *read)
{
    *read = 0;
    struct error *error = file->vtable->pread(file, data, size, offset, read);
    assert(*read <= size);
    return error;
}

struct error *fs_file_pwrite(struct fs_file *file, const void *data, size_t size, uint64_t offset)
{
    return file->vtable->pwrite(file, data, size, offset);
}

struct error *fs_file_sync_data(struct fs_file *file)
{
    return file->vtable->sync_data(file);
}

struct error *fs_file_sync(struct fs_file *file)
{
    return file->vtable->sync(file);
}

struct error *fs_file_truncate(struct fs_file *file, uint64_t size)
{
    return file->vtable->truncate(file, size);
}

struct error *fs_file_allocate(struct fs_file *file, uint64_t size)
{
    return file->vtable->allocate(file, size);
}

struct error *fs_file_size(struct fs_file *file, uint64_t *size)
{
    *size = 0;
    return file->vtable->size(file, size);
}

struct error *fs_file_lock(struct fs_file *file, enum fs_lock kind)
{
    return file->vtable->lock(file, kind);
}

struct error *fs_file_map(struct fs_file *file, uint64_t length, const uint8_t **data)
{
    assert(length > 0);
    *data = NULL;
    return file->vtable->map(file, length, data);
}

void fs_file_unmap(struct fs_file *file, const uint8_t *data, uint64_t length)
{
    if (data != NULL) file->vtable->unmap(file, data, length);
}

void fs_file_forget(struct fs_file *file, const uint8_t *data, uint64_t length)
{
    file->vtable->forget(file, data, length);
}

bool fs_file_survey(struct fs_file *file, const uint8_t *data, size_t size, uint32_t *cached)
{
    assert(size > 0 && size <= FS_SECTION);
    return file->vtable->survey(file, data, size, cached);
}

bool fs_file_is_cached(struct fs_file *file, uint64_t offset)
{
    return file->vtable->is_cached(file, offset);
}

void fs_file_advise(struct fs_file *file, uint64_t offset, uint64_t size, enum fs_advice advice)
{
    file->vtable->advise(file, offset, size, advice);
}

void fs_file_bypass_cache(struct fs_file *file)
{
    file->vtable->bypass_cache(file);
}

bool fs_file_is_direct(struct fs_file *file)
{
    return file->vtable->is_direct(file);
}

bool fs_file_avoid_copy_on_write(struct fs_file *file)
{
    return file->vtable->avoid_copy_on_write(file);
}

static size_t portion = FS_PORTION;

size_t fs_output_portion(void)
{
    return portion;
}

void fs_output_enlarge_portions(void)
{
    portion = (size_t)8 * FS_PORTION;
}

struct error *fs_output_write(struct fs_output *output, const void *data, size_t size)
{
    const uint8_t *at = data;
    while (size > 0) {
        uint64_t room = output->synced + portion - output->offset;
        size_t part = size < room ? size : (size_t)room;
        TRY(fs_file_pwrite(output->file, at, part, output->offset));
        output->offset += part;
        at += part;
        size -= part;
        if (part < room) continue;
        TRY(fs_file_sync_data(output->file));
        if (output->is_uncached) fs_file_advise(output->file, output->synced, portion, FS_DONT_NEED);
        output->synced = output->offset;
    }
    return NULL;
}

static struct error *read_whole(struct fs_file *file, const char *path, size_t limit, struct buf *content)
{
    uint64_t size = 0;
    TRY(fs_file_size(file, &size));
    if (size > limit)
        return error_new(ERROR_LIMIT, "%s is %llu bytes; the limit is %zu", path, (unsigned long long)size,
                         limit);
    size_t got = 0;
    TRY(fs_file_pread(file, buf_reserve(content, (size_t)size), (size_t)size, 0, &got));
    content->size += got;
    return NULL;
}

struct error *fs_read_file(struct fs *fs, const char *path, size_t limit, struct buf *content)
{
    buf_clear(content);
    struct fs_file *file = NULL;
    TRY(fs_open(fs, path, FS_READ, &file));
    struct error *error = read_whole(file, path, limit, content);
    struct error *close_error = fs_file_close(file);
    if (error == NULL) return close_error;
    error_free(close_error);
    return error;
}

char *fs_parent(const char *path)
{
    const char *slash = strrchr(path, '/');
    if (slash == NULL) return mem_strdup(".");
    if (slash == path) return mem_strdup("/");
    char *parent = mem_strdup(path);
    parent[slash - path] = '\0';
    return parent;
}
