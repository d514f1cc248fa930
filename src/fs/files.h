/* files: common sequences of the operations in fs.h, each as one call. */
#ifndef FS_FILES_H
#define FS_FILES_H

#include "base/arena.h"
#include "fs/fs.h"

/* The files and folders in a folder, sorted by name. */
struct fs_listing {
    const char **names;
    const char **paths; /* FOLDER/NAME for each name */
    size_t count;
};

/* Lists a folder into `arena`. After an error, the listing is empty. */
struct error *fs_list_in(struct fs *fs, const char *folder, struct arena *arena, struct fs_listing *listing)
    __attribute__((warn_unused_result));

/* Creates an empty file, unless the file exists. Nothing is synced. */
struct error *fs_create_file(struct fs *fs, const char *path) __attribute__((warn_unused_result));
/* Opens a file with FS_WRITE and `flags`, writes `content` at its start, and syncs the file but not its folder. */
struct error *fs_write_file(struct fs *fs, const char *path, unsigned flags, struct bytes content)
    __attribute__((warn_unused_result));
struct error *fs_sync_file(struct fs *fs, const char *path) __attribute__((warn_unused_result));
/* Returns a file's size, or 0 if the file cannot be opened. */
uint64_t fs_size_or_zero(struct fs *fs, const char *path);

/* Locks the file if its file system has locks. Returns false only if the lock is held elsewhere. */
bool fs_file_try_lock(struct fs_file *file, enum fs_lock kind);

#endif
