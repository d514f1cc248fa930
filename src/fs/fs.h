/* fs: the file operations that all durable data goes through.
 *
 * The WAL, the .snap files, the bolt engine and defragmentation use this interface and make no system calls
 * of their own. So tests and the simulator can give them a disk that loses, tears and corrupts data like a
 * real one. There are two implementations: fs_real() uses the operating system, fs_sim (fs/fs_sim.h) keeps
 * files in memory and injects faults.
 *
 * These rules of POSIX matter to callers:
 * - Written data survives a power failure only after sync or sync_data has returned. A new, renamed or
 *   removed name does so only after sync_directory of its folder has returned. Never retry a failed fsync:
 *   the kernel may have dropped the data, so a later success proves nothing. The caller must stop.
 * - rename replaces a file atomically, or the symbolic link that has its name.
 *
 * Paths are absolute or relative to the working directory. Threads: an `fs` may be used on any thread; an
 * `fs_file` on only one at a time, but pread, map, survey, is_cached and advise may run during a pwrite.
 * Errors contain the operation and the path. The caller owns returned errors; nothing is printed.
 */
#ifndef FS_FS_H
#define FS_FS_H

#include "base/bytes.h"
#include "base/error.h"

struct buf;
struct fs;
struct fs_file;

enum { FS_BLOCK = 4096 };            /* bytes; the block size of common file systems */
enum { FS_SECTION = 32 * FS_BLOCK }; /* the most bytes that one call of fs_file_survey covers */

enum fs_open_flags {
    FS_READ = 0,           /* read only */
    FS_WRITE = 1 << 0,     /* read and write */
    FS_CREATE = 1 << 1,    /* create it (mode 0600) if it is missing */
    FS_EXCLUSIVE = 1 << 2, /* with FS_CREATE: fail with ERROR_EXISTS if it exists */
    FS_TRUNCATE = 1 << 3,
    FS_UMASK_MODE = 1 << 4, /* with FS_CREATE: mode 0666 minus the umask, as for .snap files */
};

enum fs_lock {
    FS_LOCK_SHARED,    /* flock LOCK_SH: tools that only read a database */
    FS_LOCK_EXCLUSIVE, /* flock LOCK_EX: the owner of a database */
    FS_LOCK_SEGMENT,   /* write lock on a whole WAL segment (F_OFD_SETLK) */
};

enum fs_advice {
    FS_WILL_NEED, /* start reading the range into the page cache */
    FS_DONT_NEED, /* drop the range from the page cache, except for pages that are unsynced or mapped */
};

/* Whether the flags can be combined: FS_CREATE and FS_TRUNCATE require FS_WRITE, and FS_EXCLUSIVE and
 * FS_UMASK_MODE require FS_CREATE. */
static inline bool fs_open_flags_valid(unsigned flags)
{
    if ((flags & FS_CREATE) != 0 && (flags & FS_WRITE) == 0) return false;
    if ((flags & (FS_EXCLUSIVE | FS_UMASK_MODE)) != 0 && (flags & FS_CREATE) == 0) return false;
    return (flags & FS_TRUNCATE) == 0 || (flags & FS_WRITE) != 0;
}

struct fs_file_vtable {
    /* Always frees `file` and releases its locks. Unmap it first. */
    struct error *(*close)(struct fs_file *file);
    struct error *(*discard)(struct fs_file *file);
    /* Reads `size` bytes, or fewer at the end of the file. *read is the number of bytes. */
    struct error *(*pread)(struct fs_file *file, void *data, size_t size, uint64_t offset, size_t *read);
    /* Writes all bytes or fails. After a failure, any part of them may have been written. */
    struct error *(*pwrite)(struct fs_file *file, const void *data, size_t size, uint64_t offset);
    /* fdatasync: makes the content durable, and also the file size if that is needed to read the content. */
    struct error *(*sync_data)(struct fs_file *file);
    struct error *(*sync)(struct fs_file *file); /* fsync */
    struct error *(*truncate)(struct fs_file *file, uint64_t size);
    /* Reserves disk space for [0, size) and makes the file at least `size` bytes long. New bytes are zero.
     * Uses truncate if the file system cannot do this. */
    struct error *(*allocate)(struct fs_file *file, uint64_t size);
    struct error *(*size)(struct fs_file *file, uint64_t *size);
    /* Does not block: returns ERROR_LOCKED if the lock is held elsewhere. The lock is held until close. */
    struct error *(*lock)(struct fs_file *file, enum fs_lock kind);
    /* Maps [0, length) for reading. The map is shared, so it shows every pwrite at once. `length` may exceed
     * the file, but the caller must not access bytes beyond its end. From now on, pread does not read ahead. */
    struct error *(*map)(struct fs_file *file, uint64_t length, const uint8_t **data);
    void (*unmap)(struct fs_file *file, const uint8_t *data, uint64_t length);
    /* Releases the memory of pages that were accessed through a map. They are loaded again on the
     * next access. */
    void (*forget)(struct fs_file *file, const uint8_t *data, uint64_t length);
    /* Asks which blocks of a mapped range are in the page cache (mincore), and sets one bit of *cached for
     * each of them. The range begins at a multiple of FS_SECTION, and is at most FS_SECTION long. Reads
     * nothing. Returns false if the system refuses the query. */
    bool (*survey)(struct fs_file *file, const uint8_t *data, size_t size, uint32_t *cached);
    /* Whether the byte at `offset` is in the page cache; true if the file system does not tell. It may begin to read
     * the block. */
    bool (*is_cached)(struct fs_file *file, uint64_t offset);
    /* Gives the page cache a hint about a range, which may have no effect. The range may exceed the file. */
    void (*advise)(struct fs_file *file, uint64_t offset, uint64_t size, enum fs_advice advice);
    /* Makes later reads and writes go straight to the disk (O_DIRECT). Their address, size and offset must be
     * multiples of FS_BLOCK, and writes still need a sync. The handle must not be mapped, nor read if it is writable.
     * If the file system refuses, each read first drops its range from the page cache, as FS_DONT_NEED does. */
    void (*bypass_cache)(struct fs_file *file);
    /* Whether O_DIRECT is in effect. A file system may refuse it as late as at the first read or write. One
     * that accepts and ignores it, as ext4 does with data=journal, goes unnoticed. */
    bool (*is_direct)(struct fs_file *file);
    /* Returns whether the file system copies on write, so that overwriting a block takes new space. If the
     * file is empty, also asks to turn copy-on-write off for it. btrfs grants that, and then keeps no
     * checksums of the file's data. */
    bool (*avoid_copy_on_write)(struct fs_file *file);
};

struct fs_file {
    const struct fs_file_vtable *vtable;
};

struct fs_vtable {
    struct error *(*open)(struct fs *fs, const char *path, unsigned flags, struct fs_file **file);
    struct error *(*make_directory)(struct fs *fs,
                                    /* Creates the folder with mode 0700, and its parents. It may
                                     * already exist. */
                                    const char *path);
    /* Lists the files and folders in a folder, sorted bytewise, without "." and "..". Free the names with
     * fs_names_free(). */
    struct error *(*list)(struct fs *fs, const char *path, char ***names, size_t *count);
    /* If `to` exists, the renamed file inherits its owner and permissions, as far as this process may set
     * them. */
    struct error *(*rename)(struct fs *fs, const char *from, const char *to);
    struct error *(*remove)(struct fs *fs, const char *path); /* a file; ERROR_NOT_FOUND if it is missing */
    struct error *(*remove_tree)(struct fs *fs, const char *path); /* need not exist */
    struct error *(*sync_directory)(struct fs *fs, const char *path);
    struct error *(*exists)(struct fs *fs, const char *path, bool *exists);
    struct error *(*mode)(struct fs *fs, const char *path, unsigned *mode); /* permission bits, 07777 */
    /* The number of bytes that this process can still write to the disk that holds `path`. */
    struct error *(*space)(struct fs *fs, const char *path, uint64_t *bytes);
    /* see fs_follow_links; NULL in a file system without symbolic links */
    char *(*follow_links)(struct fs *fs, const char *path);
};

struct fs {
    const struct fs_vtable *vtable;
};

/* The files of the operating system. There is one object per process, which is never freed. */
struct fs *fs_real(void);
/* From now on, files that are open for writing are locked in RAM while they are mapped (mlock). The lock
 * covers the bytes that the file has or gets later, not the part of the map beyond the file's end. */
void fs_real_lock_maps(void);
/* Returns the errno of an mlock that has failed since the last call, or 0. The file works without the
 * lock. */
int fs_real_take_lock_failure(void);
/* For a handler of SIGBUS; async-signal-safe. If `address` is in a map of fs_real, makes its page read as zeros
 * until it is unmapped, whatever is written to the file, and returns true. */
bool fs_real_blank_page(const void *address);
/* Makes the error for an operation that failed to create `path` with the errno `system`. For ENOSPC, the
 * message says so if the file system has run out of inodes rather than space. */
struct error *fs_real_creation_error(int system, const char *operation, const char *path)
    __attribute__((returns_nonnull, warn_unused_result));

/* Call these functions instead of using the tables. On error *file, *names and *data are NULL and
 * counts are 0. fs_exists and fs_space leave their results unchanged then, so a caller can set a default. */
struct error *fs_open(struct fs *fs, const char *path, unsigned flags, struct fs_file **file)
    __attribute__((warn_unused_result));
struct error *fs_make_directory(struct fs *fs, const char *path) __attribute__((warn_unused_result));
struct error *fs_list(struct fs *fs, const char *path, char ***names, size_t *count)
    __attribute__((warn_unused_result));
void fs_names_free(char **names, size_t count);
/* For implementations of `list`. */
void fs_names_sort(char **names, size_t count);
struct error *fs_rename(struct fs *fs, const char *from, const char *to) __attribute__((warn_unused_result));
struct error *fs_remove(struct fs *fs, const char *path) __attribute__((warn_unused_result));
struct error *fs_remove_tree(struct fs *fs, const char *path) __attribute__((warn_unused_result));
/* Makes the names in a folder durable. The folder need not be readable. If its file system has no fsync for
 * folders, as some network and FUSE file systems, there is nothing more to do, so that is no error. */
struct error *fs_sync_directory(struct fs *fs, const char *path) __attribute__((warn_unused_result));
/* Syncs an existing folder and its parent, because a killed process may have left names that are visible but
 * would be lost in a power failure. Skips the parent if it is inaccessible or read-only, since we then cannot
 * have created the folder. */
struct error *fs_settle_directory(struct fs *fs, const char *path) __attribute__((warn_unused_result));
struct error *fs_exists(struct fs *fs, const char *path, bool *exists) __attribute__((warn_unused_result));
struct error *fs_mode(struct fs *fs, const char *path, unsigned *mode) __attribute__((warn_unused_result));
struct error *fs_space(struct fs *fs, const char *path, uint64_t *bytes) __attribute__((warn_unused_result));
/* Returns the path that a symbolic link leads to, even if no file exists there, or a copy of `path` if it is
 * no link. To replace the file, write its replacement next to the returned path, which may be on another
 * volume. The caller frees the result. */
char *fs_follow_links(struct fs *fs, const char *path) __attribute__((returns_nonnull, warn_unused_result));

struct error *fs_file_close(struct fs_file *file) __attribute__((warn_unused_result));
/* Closes a file that was opened for writing and durably lost its name, because it was removed or replaced.
 * Frees its disk space in small steps: freeing a gigabyte at once would block the file system's journal, and
 * so the syncs of the log, for a tenth of a second. If others have the file open, or it has another name (a
 * hard link), it is only closed. Always frees `file`. */
struct error *fs_file_discard(struct fs_file *file) __attribute__((warn_unused_result));
/* Durably removes `path`, which is open for writing as `file`, and discards it. Always frees `file`. */
struct error *fs_remove_large(struct fs *fs, const char *path, struct fs_file *file)
    __attribute__((warn_unused_result));
struct error *fs_file_pread(struct fs_file *file, void *data, size_t size, uint64_t offset, size_t *read)
    __attribute__((warn_unused_result));
struct error *fs_file_pwrite(struct fs_file *file, const void *data, size_t size, uint64_t offset)
    __attribute__((warn_unused_result));
struct error *fs_file_sync_data(struct fs_file *file) __attribute__((warn_unused_result));
struct error *fs_file_sync(struct fs_file *file) __attribute__((warn_unused_result));
struct error *fs_file_truncate(struct fs_file *file, uint64_t size) __attribute__((warn_unused_result));
struct error *fs_file_allocate(struct fs_file *file, uint64_t size) __attribute__((warn_unused_result));
struct error *fs_file_size(struct fs_file *file, uint64_t *size) __attribute__((warn_unused_result));
struct error *fs_file_lock(struct fs_file *file, enum fs_lock kind) __attribute__((warn_unused_result));
struct error *fs_file_map(struct fs_file *file, uint64_t length, const uint8_t **data)
    __attribute__((warn_unused_result));
void fs_file_unmap(struct fs_file *file, const uint8_t *data, uint64_t length);
void fs_file_forget(struct fs_file *file, const uint8_t *data, uint64_t length);
bool fs_file_survey(struct fs_file *file, const uint8_t *data, size_t size, uint32_t *cached);
bool fs_file_is_cached(struct fs_file *file, uint64_t offset);
void fs_file_advise(struct fs_file *file, uint64_t offset, uint64_t size, enum fs_advice advice);
void fs_file_bypass_cache(struct fs_file *file);
bool fs_file_is_direct(struct fs_file *file);
bool fs_file_avoid_copy_on_write(struct fs_file *file);

/* A long file that is written from its beginning to its end while other files on the disk are in use. The
 * data is synced in portions. With a single sync at the end, a gigabyte in the page cache would delay every
 * other sync on that disk, above all the log's, for most of a second. The caller owns `file` and calls
 * fs_file_sync at the end. */
enum { FS_PORTION = 1 << 20 };
struct fs_output {
    struct fs_file *file;
    uint64_t offset; /* where the next byte goes */
    uint64_t synced; /* the file is synced up to here */
    /* Drop the written data from the page cache. For a file that nobody will read soon, so that it does not
     * push a database out of the cache. */
    bool is_uncached;
};
struct error *fs_output_write(struct fs_output *output, const void *data, size_t size)
    __attribute__((warn_unused_result));
/* The bytes between two syncs: FS_PORTION, unless they were enlarged. */
size_t fs_output_portion(void);
/* Makes the portions of this process eight times as large, which saves most of the syncs. That suits tools which work
 * on the files of a stopped member. Call it before there are threads. */
void fs_output_enlarge_portions(void);

/* The folder part of a path; "." if there is no slash. New string. */
char *fs_parent(const char *path) __attribute__((returns_nonnull, warn_unused_result));

/* Reads a small file into `content`, which is emptied first. Returns ERROR_LIMIT if the file is larger
 * than `limit`. */
struct error *fs_read_file(struct fs *fs, const char *path, size_t limit, struct buf *content)
    __attribute__((warn_unused_result));

#endif
