#include "fs/files.h"

struct error *fs_list_in(struct fs *fs, const char *folder, struct arena *arena, struct fs_listing *listing)
{
    char **names;
    struct error *error = fs_list(fs, folder, &names, &listing->count);
    listing->names = arena_alloc(arena, (listing->count + 1) * sizeof(char *));
    listing->paths = arena_alloc(arena, (listing->count + 1) * sizeof(char *));

    for (size_t i = 0; i < listing->count; i++) {
        listing->paths[i] = arena_printf(arena, "%s/%s", folder, names[i]);
        listing->names[i] = listing->paths[i] + strlen(folder) + 1;
    }
    fs_names_free(names, listing->count);
    return error;
}

struct error *fs_create_file(struct fs *fs, const char *path)
{
    struct fs_file *file;
    TRY(fs_open(fs, path, FS_WRITE | FS_CREATE, &file));
    return fs_file_close(file);
}

struct error *fs_write_file(struct fs *fs, const char *path, unsigned flags, struct bytes content)
{
    struct fs_file *file;
    TRY(fs_open(fs, path, FS_WRITE | flags, &file));

    struct error *error = content.size == 0 ? NULL : fs_file_pwrite(file, content.data, content.size, 0);
    if (error == NULL) error = fs_file_sync(file);
    error_free(fs_file_close(file)); /* only the result of the sync matters */
    return error;
}

struct error *fs_sync_file(struct fs *fs, const char *path)
{
    return fs_write_file(fs, path, 0, BYTES_EMPTY);
}

uint64_t fs_size_or_zero(struct fs *fs, const char *path)
{
    struct fs_file *file;
    uint64_t size;
    if (!call_succeeds(fs_open(fs, path, FS_READ, &file))) return 0;

    error_free(fs_file_size(file, &size));
    error_free(fs_file_close(file));
    return size;
}

bool fs_file_try_lock(struct fs_file *file, enum fs_lock kind)
{
    struct error *error = fs_file_lock(file, kind);
    bool is_held = error_is(error, ERROR_LOCKED);
    error_free(error);
    return !is_held;
}
