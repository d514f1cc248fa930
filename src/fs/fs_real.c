/* Implements fs.h on Linux. */
#include "fs/fs.h"

#include "base/array.h"
#include "base/duration.h"
#include "base/memory.h"
#include "base/optional_call.h"
#include "base/path_call.h"
#include "base/permission.h"
#include "fs/nameless.h"

#include <assert.h>
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <ftw.h>
#include <limits.h>
#include <linux/fs.h>
#include <linux/magic.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/statfs.h>
#include <sys/statvfs.h>
#include <sys/uio.h>
#include <time.h>
#include <unistd.h>

enum {
    DIRECTORY_MODE = 0700,
    FILE_MODE = 0600,
    UMASK_FILE_MODE = 0666,
    LINKS_MAX = 40,               /* the most symbolic links followed in a row, as in Linux */
    REMOVE_TREE_DESCRIPTORS = 16, /* folders that nftw() keeps open at a time */
    DISCARD_BYTES = 8 << 20,      /* how much real_discard cuts off a file in one step */
    /* per POSIX_FADV_WILLNEED call; Linux may ignore the rest of a larger range */
    READ_AHEAD_BYTES = 128 << 10,
    FORGET_BYTES = 8 << 20, /* how much of a map real_forget releases in one madvise call */
};

#define DISCARD_PAUSE MILLISECOND /* between two truncations, so that other files can use the journal */

struct real_file {
    struct fs_file base;
    int descriptor;
    char *path;
    bool is_writable, is_nameless;
    bool bypasses_cache; /* fs_file_bypass_cache was called */
    bool is_direct;      /* the descriptor has O_DIRECT */
    /* Only after fs_real_lock_maps: the file's newest map, its length, and how many of its bytes are locked
     * in RAM. */
    _Atomic(const uint8_t *) map;
    uint64_t map_length, locked;
};

static atomic_bool locks_maps;
static atomic_int lock_failure;

void fs_real_lock_maps(void)
{
    atomic_store(&locks_maps, true);
}

int fs_real_take_lock_failure(void)
{
    return atomic_exchange(&lock_failure, 0);
}

/* Extends the mlock of the newest map up to byte `end`, which must be within the file. */
static void lock_map_up_to(struct real_file *real, uint64_t end)
{
    const uint8_t *map = atomic_load(&real->map);
    if (end > real->map_length) end = real->map_length;
    if (map == NULL || end <= real->locked) return;
    if (mlock(map + real->locked, (size_t)(end - real->locked)) == 0)
        real->locked = end;
    else
        atomic_store(&lock_failure, errno);
}

static struct real_file *real_of(struct fs_file *file)
{
    return (struct real_file *)file;
}

/* off_t is signed. A larger offset is a mistake or hostile input. */
static struct error *check_range(const struct real_file *file, uint64_t offset, uint64_t size)
{
    if (offset <= (uint64_t)INT64_MAX && size <= (uint64_t)INT64_MAX - offset) return NULL;
    return error_system(EFBIG, "access %s", file->path);
}

static struct error *real_close(struct fs_file *file)
{
    struct real_file *real = real_of(file);
    struct error *error = NULL;
    if (close(real->descriptor) != 0 && errno != EINTR) error = error_system(errno, "close %s", real->path);
    free(real->path);
    free(real);
    return error;
}

/* Turns O_DIRECT on or off. Returns false if the file system refuses. */
static bool set_direct(struct real_file *real, bool is_direct)
{
    if (fcntl(real->descriptor, F_SETFL, is_direct ? O_DIRECT : 0) != 0) return false;
    real->is_direct = is_direct;
    return true;
}

static void real_bypass_cache(struct fs_file *file)
{
    if (real_of(file)->is_nameless) return;
    real_of(file)->bypasses_cache = true;
    (void)set_direct(real_of(file), true);
}

static bool real_is_direct(struct fs_file *file)
{
    return real_of(file)->is_direct;
}

static bool real_avoid_copy_on_write(struct fs_file *file)
{
    const uint32_t zfs_magic = 0x2fc12fc1;
    int descriptor = real_of(file)->descriptor, flags = 0;
    struct statfs status;
    if (OPTIONAL_CALL(OPTIONAL_STATFS, fstatfs(descriptor, &status)) != 0) return false;
    if ((uint32_t)status.f_type != BTRFS_SUPER_MAGIC) return (uint32_t)status.f_type == zfs_magic;

    if (ioctl(descriptor, FS_IOC_GETFLAGS, &flags) != 0) return true;
    flags = (flags & ~(FS_COMPR_FL | FS_NOCOMP_FL)) | FS_NOCOW_FL;
    (void)ioctl(descriptor, FS_IOC_SETFLAGS, &flags);
    return true;
}

/* Turns O_DIRECT off if it caused the errno `system`, and returns whether the operation should be retried. A
 * file system may accept O_DIRECT and then refuse its use, for example if its blocks are larger than
 * FS_BLOCK. */
static bool falls_back_on_cache(struct real_file *real, int system)
{
    return real->is_direct && system == EINVAL && set_direct(real, false);
}

static struct error *real_pread(struct fs_file *file, void *data, size_t size, uint64_t offset, size_t *read)
{
    struct real_file *real = real_of(file);
    TRY(check_range(real, offset, size));
    for (int retries = 2; *read < size;) {
        if (real->bypasses_cache && !real->is_direct) fs_file_advise(file, offset, size, FS_DONT_NEED);
        ssize_t got = pread(real->descriptor, (uint8_t *)data + *read, size - *read, (off_t)(offset + *read));
        int system = errno;
        if (got < 0 && (system == EINTR || falls_back_on_cache(real, system))) continue;
        if (got < 0 && system == EIO && retries-- > 0)
            continue; /* a cable or a network may have failed only once */
        if (got < 0) return error_system(system, "read %s", real->path);
        if (got == 0) break;
        *read += (size_t)got;
        if (real->is_direct && *read % FS_BLOCK != 0) break; /* the end of the file */
    }
    return NULL;
}

static struct error *real_pwrite(struct fs_file *file, const void *data, size_t size, uint64_t offset)
{
    struct real_file *real = real_of(file);
    TRY(check_range(real, offset, size));
    size_t written = 0;
    while (written < size) {
        ssize_t put = pwrite(real->descriptor, (const uint8_t *)data + written, size - written,
                             (off_t)(offset + written));
        int system = errno;
        if (put < 0 && (system == EINTR || falls_back_on_cache(real, system))) continue;
        if (put < 0) return error_system(system, "write %s", real->path);
        if (put == 0) return error_system(EIO, "write %s", real->path);
        written += (size_t)put;
    }
    lock_map_up_to(real, offset + size);
    return NULL;
}

static struct error *real_sync_data(struct fs_file *file)
{
    struct real_file *real = real_of(file);
    if (fdatasync(real->descriptor) != 0) return error_system(errno, "fdatasync %s", real->path);
    return NULL;
}

static struct error *real_sync(struct fs_file *file)
{
    struct real_file *real = real_of(file);
    if (fsync(real->descriptor) != 0) return error_system(errno, "fsync %s", real->path);
    return NULL;
}

static struct error *real_truncate(struct fs_file *file, uint64_t size)
{
    struct real_file *real = real_of(file);
    TRY(check_range(real, 0, size));
    while (ftruncate(real->descriptor, (off_t)size) != 0)
        if (errno != EINTR) return error_system(errno, "truncate %s", real->path);
    return NULL;
}

static struct error *real_size(struct fs_file *file, uint64_t *size)
{
    struct real_file *real = real_of(file);
    struct stat status;
    if (fstat(real->descriptor, &status) != 0) return error_system(errno, "stat %s", real->path);
    *size = (uint64_t)status.st_size;
    return NULL;
}

/* Whether the file has no name left and nobody else has it open; if so, sets *size. The test is a write
 * lease, which the kernel grants only if nobody else has the file open. The lease is released at once. */
static bool is_unlinked_and_unshared(const struct real_file *real, uint64_t *size)
{
    struct stat status;
    if (fstat(real->descriptor, &status) != 0 || status.st_nlink != 0) return false;
    if (fcntl(real->descriptor, F_SETLEASE, F_WRLCK) != 0) return false;
    (void)fcntl(real->descriptor, F_SETLEASE, F_UNLCK);
    *size = (uint64_t)status.st_size;
    return true;
}

static struct error *real_discard(struct fs_file *file)
{
    const struct timespec pause = {.tv_nsec = DISCARD_PAUSE};
    struct real_file *real = real_of(file);
    uint64_t size = 0;
    if (!is_unlinked_and_unshared(real, &size)) return real_close(file);
    while (size > DISCARD_BYTES) {
        size -= DISCARD_BYTES;
        if (ftruncate(real->descriptor, (off_t)size) != 0) break;
        (void)nanosleep(&pause, NULL);
    }
    return real_close(file);
}

static struct error *real_allocate(struct fs_file *file, uint64_t size)
{
    struct real_file *real = real_of(file);
    TRY(check_range(real, 0, size));
    if (size == 0) return NULL;
    int result;
    do result = fallocate(real->descriptor, 0, 0, (off_t)size);
    while (result != 0 && errno == EINTR);
    if (result == 0) return NULL;
    if (errno != EOPNOTSUPP && errno != ENOSYS) return error_system(errno, "allocate %s", real->path);
    uint64_t present = 0;
    TRY(real_size(file, &present));
    return present < size ? real_truncate(file, size) : NULL;
}

static int lock_segment(int descriptor)
{
    struct flock whole_file = {.l_type = F_WRLCK, .l_whence = SEEK_SET};
    int result = fcntl(descriptor, F_OFD_SETLK, &whole_file);
    /* Fall back on flock if the kernel has no open file description locks. */
    if (result != 0 && errno == EINVAL) return flock(descriptor, LOCK_EX | LOCK_NB);
    return result;
}

static struct error *real_lock(struct fs_file *file, enum fs_lock kind)
{
    struct real_file *real = real_of(file);
    int result = -1;
    if (real->is_nameless) return NULL;
    switch (kind) {
    case FS_LOCK_SHARED:
        result = flock(real->descriptor, LOCK_SH | LOCK_NB);
        break;
    case FS_LOCK_EXCLUSIVE:
        result = flock(real->descriptor, LOCK_EX | LOCK_NB);
        break;
    case FS_LOCK_SEGMENT:
        result = lock_segment(real->descriptor);
        break;
    }
    if (result == 0) return NULL;
    /* POSIX allows either error if the lock is held. */
    return error_system(errno == EACCES ? EWOULDBLOCK : errno, "lock %s", real->path);
}

static void lock_new_map(struct real_file *real, const uint8_t *map, uint64_t length)
{
    uint64_t size = 0;
    (void)munlock(map, (size_t)length); /* mlockall may have locked all of it */
    if (!real->is_writable) return;
    const uint8_t *former = atomic_exchange(&real->map, map);
    /* pages that both maps lock would count twice */
    if (former != NULL) (void)munlock(former, (size_t)real->locked);
    real->map_length = length;
    real->locked = 0;
    error_free(real_size(&real->base, &size));
    lock_map_up_to(real, size);
}

/* The maps that exist. A signal handler reads this list, so it has no lock, and slots are reused but never freed. */
struct map_slot {
    atomic_uintptr_t start; /* 0: the slot is free */
    atomic_size_t length;   /* 0 while `start` changes */
    struct map_slot *next;
};
static _Atomic(struct map_slot *) map_slots;

static void remember_map(const void *map, size_t length)
{
    struct map_slot *slot = map_slots;
    while (slot != NULL && !atomic_compare_exchange_strong(&slot->start, &(uintptr_t){0}, (uintptr_t)map))
        slot = slot->next;
    if (slot == NULL) {
        slot = mem_zalloc(1, sizeof(*slot));
        slot->start = (uintptr_t)map;
        while (!atomic_compare_exchange_weak(&map_slots, &slot->next, slot)) continue;
    }
    slot->length = length;
}

static struct map_slot *find_map(const void *address)
{
    for (struct map_slot *slot = map_slots; slot != NULL; slot = slot->next) {
        uintptr_t start = slot->start;
        if ((uintptr_t)address - start < slot->length && slot->start == start) return slot;
    }
    return NULL;
}

bool fs_real_blank_page(const void *address)
{
    if (find_map(address) == NULL) return false;
    size_t size = (size_t)getpagesize();
    void *page = (void *)((uintptr_t)address / size * size);
    return mmap(page, size, PROT_READ, MAP_PRIVATE | MAP_ANONYMOUS | MAP_FIXED, -1, 0) == page;
}

static struct error *real_map(struct fs_file *file, uint64_t length, const uint8_t **data)
{
    struct real_file *real = real_of(file);
    if (length > SIZE_MAX / 2) return error_system(ENOMEM, "map %s", real->path);
    void *mapped = mmap(NULL, (size_t)length, PROT_READ, MAP_SHARED, real->descriptor, 0);
    if (mapped == MAP_FAILED) return error_system(errno, "map %s", real->path);
    /* Turn off access times and read-ahead, because the read in real_is_cached must neither wait for the
     * journal to note the access, nor read megabytes ahead. */
    (void)fcntl(real->descriptor, F_SETFL, O_NOATIME);
    (void)OPTIONAL_CALL(OPTIONAL_FADVISE, posix_fadvise(real->descriptor, 0, 0, POSIX_FADV_RANDOM));
    *data = mapped;
    remember_map(mapped, (size_t)length);
    if (atomic_load(&locks_maps)) lock_new_map(real, mapped, length);
    return NULL;
}

static void real_unmap(struct fs_file *file, const uint8_t *data, uint64_t length)
{
    struct map_slot *slot = find_map(data);
    assert(slot != NULL);
    slot->length = 0;
    slot->start = 0;

    const uint8_t *newest = data;
    (void)atomic_compare_exchange_strong(&real_of(file)->map, &newest, NULL);
    int result = munmap((void *)(uintptr_t)data, (size_t)length);
    assert(result == 0);
    (void)result;
}

/* The map is shared and read-only, so this only drops page table entries. The page cache is not affected.
 * It works in portions, because threads that allocate memory may have to wait for each. */
static void real_forget(struct fs_file *file, const uint8_t *data, uint64_t length)
{
    (void)file;
    for (uint64_t at = 0; at < length; at += FORGET_BYTES) {
        size_t size = length - at < FORGET_BYTES ? (size_t)(length - at) : FORGET_BYTES;
        (void)madvise((void *)(uintptr_t)(data + at), size, MADV_DONTNEED); /* a failure only costs memory */
    }
}

static bool real_survey(struct fs_file *file, const uint8_t *data, size_t size, uint32_t *cached)
{
    unsigned char pages[FS_SECTION / FS_BLOCK];
    int shift = __builtin_ctz((unsigned)getpagesize() / FS_BLOCK); /* a page may have several blocks */
    (void)file;
    if (OPTIONAL_CALL(OPTIONAL_MINCORE, mincore((void *)(uintptr_t)data, size, pages)) != 0) return false;

    *cached = 0;
    for (size_t block = 0; block * FS_BLOCK < size; block++)
        *cached |= (uint32_t)(pages[block >> shift] & 1) << block;
    return true;
}

/* Tries a non-blocking read of one byte. Some file systems, such as FUSE and NFS, refuse RWF_NOWAIT; the byte
 * then counts as cached. */
static bool real_is_cached(struct fs_file *file, uint64_t offset)
{
    uint8_t byte;
    const struct iovec vector = {&byte, 1};
    ssize_t got = OPTIONAL_CALL(OPTIONAL_PREADV2,
                                preadv2(real_of(file)->descriptor, &vector, 1, (off_t)offset, RWF_NOWAIT));
    return got > 0 || (got < 0 && errno != EAGAIN);
}

static void real_advise(struct fs_file *file, uint64_t offset, uint64_t size, enum fs_advice advice)
{
    uint64_t most = advice == FS_WILL_NEED ? READ_AHEAD_BYTES : size;
    for (uint64_t at = 0; at < size; at += most)
        (void)OPTIONAL_CALL(OPTIONAL_FADVISE, posix_fadvise(real_of(file)->descriptor, (off_t)(offset + at),
                                                            (off_t)(size - at < most ? size - at : most),
                                                            advice == FS_WILL_NEED ? POSIX_FADV_WILLNEED
                                                                                   : POSIX_FADV_DONTNEED));
}

static const struct fs_file_vtable real_file_vtable = {
    .close = real_close,
    .discard = real_discard,
    .pread = real_pread,
    .pwrite = real_pwrite,
    .sync_data = real_sync_data,
    .sync = real_sync,
    .truncate = real_truncate,
    .allocate = real_allocate,
    .size = real_size,
    .lock = real_lock,
    .map = real_map,
    .unmap = real_unmap,
    .forget = real_forget,
    .survey = real_survey,
    .is_cached = real_is_cached,
    .advise = real_advise,
    .bypass_cache = real_bypass_cache,
    .is_direct = real_is_direct,
    .avoid_copy_on_write = real_avoid_copy_on_write,
};

struct error *fs_real_creation_error(int system, const char *operation, const char *path)
{
    struct statvfs status;
    struct error *error = error_system(system, "%s %s", operation, path);
    char *folder = fs_parent(path);
    if (system == ENOSPC && OPTIONAL_CALL(OPTIONAL_STATFS, statvfs(folder, &status)) == 0 &&
        status.f_files > 0 && status.f_favail == 0)
        error = error_wrap(
            error,
            "the file system of %s has no free inodes (see df -i), so remove files there, however small",
            folder);
    free(folder);
    return error;
}

static struct fs_file *file_new(const char *path, struct real_file settings)
{
    struct real_file *real = mem_alloc(sizeof(*real));
    *real = settings;
    real->base.vtable = &real_file_vtable;
    real->path = mem_strdup(path);
    return &real->base;
}

struct error *fs_real_open_nameless(int descriptor, const char *name, struct fs_file **file)
{
    int copy = fcntl(descriptor, F_DUPFD_CLOEXEC, 0);
    if (copy < 0) return error_system(errno, "open %s", name);
    *file = file_new(name, (struct real_file){.descriptor = copy, .is_nameless = true});
    return NULL;
}

static struct error *real_open(struct fs *fs, const char *path, unsigned flags, struct fs_file **file)
{
    (void)fs;
    mode_t mode = (flags & FS_UMASK_MODE) != 0 ? UMASK_FILE_MODE : FILE_MODE;
    int open_flags = O_CLOEXEC | O_NONBLOCK | O_NOCTTY | ((flags & FS_WRITE) != 0 ? O_RDWR : O_RDONLY);
    if ((flags & FS_CREATE) != 0) open_flags |= O_CREAT;
    if ((flags & FS_EXCLUSIVE) != 0) open_flags |= O_EXCL;
    if ((flags & FS_TRUNCATE) != 0) open_flags |= O_TRUNC;
    int descriptor;
    /* O_NONBLOCK keeps open from hanging on a pipe. EWOULDBLOCK means a regular file on which another
     * process, such as a Samba or NFS server, holds a lease: open it again, and wait for the lease this
     * time. */
    do {
        descriptor = path_open(path, open_flags, mode);
        if (descriptor < 0 && errno == EWOULDBLOCK)
            descriptor = path_open(path, open_flags & ~O_NONBLOCK, mode);
    } while (descriptor < 0 && errno == EINTR);
    if (descriptor < 0)
        return permission_explain(fs_real_creation_error(errno, "open", path), path,
                                  (flags & FS_WRITE) != 0 ? PERMISSION_WRITE : PERMISSION_READ);
    struct stat status;
    if (fstat(descriptor, &status) == 0 && (S_ISFIFO(status.st_mode) || S_ISCHR(status.st_mode))) {
        close(descriptor);
        return error_new(ERROR_INVALID, "open %s: it is a %s, not a file", path,
                         S_ISFIFO(status.st_mode) ? "pipe" : "device");
    }
    *file =
        file_new(path, (struct real_file){.descriptor = descriptor, .is_writable = (flags & FS_WRITE) != 0});
    return NULL;
}

static struct error *make_one_directory(const char *path)
{
    if (path_mkdir(path, DIRECTORY_MODE) == 0) return NULL;
    int system = errno;
    struct stat status;
    if (system == EEXIST && stat(path, &status) == 0) {
        if (S_ISDIR(status.st_mode)) return NULL;
        system = ENOTDIR;
    }
    return permission_explain(fs_real_creation_error(system, "mkdir", path), path, PERMISSION_RENAME);
}

static struct error *real_make_directory(struct fs *fs, const char *path)
{
    (void)fs;
    char *prefix = mem_strdup(path);
    struct error *error = NULL;
    for (size_t i = 1; path[i] != '\0' && error == NULL; i++) {
        if (path[i] != '/' || path[i - 1] == '/') continue;
        prefix[i] = '\0';
        /* An existing parent need not be writable. */
        if (access(prefix, F_OK) != 0) error = make_one_directory(prefix);
        prefix[i] = '/';
    }
    free(prefix);
    return error != NULL ? error : make_one_directory(path);
}

static struct error *real_list(struct fs *fs, const char *path, char ***names, size_t *count)
{
    (void)fs;
    DIR *directory = opendir(path);
    if (directory == NULL)
        return permission_explain(error_system(errno, "list %s", path), path, PERMISSION_READ);
    const struct dirent *entry;
    errno = 0;
    while ((entry = readdir(directory)) != NULL) {
        if (strcmp(entry->d_name, ".") != 0 && strcmp(entry->d_name, "..") != 0)
            ARRAY_ADD(*names, *count, mem_strdup(entry->d_name));
        errno = 0;
    }
    int system = errno;
    closedir(directory);
    if (system != 0) {
        fs_names_free(*names, *count);
        *names = NULL;
        *count = 0;
        return error_system(system, "list %s", path);
    }
    fs_names_sort(*names, *count);
    return NULL;
}

/* Gives the open file the owner, group and permissions of `earlier`. Changes only what differs, because a
 * service's system call filter may forbid chown. If the group cannot be set, the group permissions are left
 * out. */
static struct error *copy_permissions(int descriptor, const struct stat *earlier, const char *path)
{
    struct stat own;
    if (fstat(descriptor, &own) != 0) return error_system(errno, "stat %s", path);
    mode_t mode = earlier->st_mode & ACCESSPERMS;
    if (own.st_uid == earlier->st_uid && own.st_gid == earlier->st_gid && (own.st_mode & ACCESSPERMS) == mode)
        return NULL;
    if (own.st_gid != earlier->st_gid &&
        OPTIONAL_CALL(OPTIONAL_FCHOWN, fchown(descriptor, (uid_t)-1, earlier->st_gid)) != 0)
        mode &= (mode_t)~S_IRWXG;
    (void)OPTIONAL_CALL(OPTIONAL_FCHMOD, fchmod(descriptor, mode));
    if (own.st_uid != earlier->st_uid)
        (void)!OPTIONAL_CALL(OPTIONAL_FCHOWN, fchown(descriptor, earlier->st_uid, (gid_t)-1));
    return fsync(descriptor) == 0 ? NULL : error_system(errno, "fsync %s", path);
}

static struct error *pass_on_permissions(const char *from, const char *to)
{
    struct stat earlier;
    if (lstat(to, &earlier) != 0 || !S_ISREG(earlier.st_mode)) return NULL;
    int descriptor = path_open(from, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC, 0);
    if (descriptor < 0)
        return permission_explain(error_system(errno, "rename %s to %s", from, to), to, PERMISSION_RENAME);
    struct error *error = copy_permissions(descriptor, &earlier, from);
    close(descriptor);
    return error;
}

static struct error *real_rename(struct fs *fs, const char *from, const char *to)
{
    (void)fs;
    TRY(pass_on_permissions(from, to));
    if (path_rename(from, to) != 0)
        return permission_explain(error_system(errno, "rename %s to %s", from, to), to, PERMISSION_RENAME);
    return NULL;
}

static struct error *real_remove(struct fs *fs, const char *path)
{
    (void)fs;
    if (path_unlink(path) != 0)
        return permission_explain(error_system(errno, "remove %s", path), path, PERMISSION_RENAME);
    return NULL;
}

static int remove_visited(const char *path, const struct stat *status, int type, struct FTW *walk)
{
    (void)status;
    (void)walk;
    return (type == FTW_DP || type == FTW_DNR ? path_rmdir(path) : path_unlink(path)) == 0 ? 0 : errno;
}

static struct error *real_remove_tree(struct fs *fs, const char *path)
{
    (void)fs;
    struct stat status;
    if (lstat(path, &status) != 0)
        return errno == ENOENT
                   ? NULL
                   : permission_explain(error_system(errno, "remove %s", path), path, PERMISSION_RENAME);
    errno = 0;
    int result = nftw(path, remove_visited, REMOVE_TREE_DESCRIPTORS, FTW_DEPTH | FTW_PHYS);
    if (result < 0) result = errno;
    return result == 0 ? NULL
                       : permission_explain(error_system(result, "remove %s", path), path, PERMISSION_WRITE);
}

/* A folder that cannot be read cannot be opened for fsync. So its whole file system is synced, through a
 * file without a name. If no file can be made there, this process has not changed any names there either. */
static struct error *sync_unreadable_directory(const char *path)
{
    int descriptor = open(path, O_WRONLY | O_TMPFILE | O_CLOEXEC, FILE_MODE);
    if (descriptor < 0) return errno == EACCES ? NULL : error_system(errno, "open %s", path);
    struct error *error = OPTIONAL_CALL(OPTIONAL_SYNCFS, syncfs(descriptor)) == 0
                              ? NULL
                              : error_system(errno, "syncfs %s", path);
    close(descriptor);
    return error;
}

static struct error *real_sync_directory(struct fs *fs, const char *path)
{
    (void)fs;
    int descriptor = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (descriptor < 0 && errno == EACCES) return sync_unreadable_directory(path);
    if (descriptor < 0) return error_system(errno, "open %s", path);
    struct error *error = NULL;
    if (fsync(descriptor) != 0) error = error_system(errno, "fsync %s", path);
    close(descriptor);
    return error;
}

static struct error *real_exists(struct fs *fs, const char *path, bool *exists)
{
    (void)fs;
    struct stat status;
    *exists = stat(path, &status) == 0;
    if (!*exists && errno != ENOENT && errno != ENOTDIR)
        return permission_explain(error_system(errno, "stat %s", path), path, PERMISSION_READ);
    return NULL;
}

static struct error *real_mode(struct fs *fs, const char *path, unsigned *mode)
{
    (void)fs;
    struct stat status;
    if (stat(path, &status) != 0) return error_system(errno, "stat %s", path);
    *mode = (unsigned)status.st_mode & 07777;
    return NULL;
}

static struct error *real_space(struct fs *fs, const char *path, uint64_t *bytes)
{
    (void)fs;
    struct statvfs status;
    if (OPTIONAL_CALL(OPTIONAL_STATFS, statvfs(path, &status)) != 0)
        return error_system(errno, "statvfs %s", path);
    /* File systems without a limit, and some that do not know it, report a size of 0. */
    *bytes = status.f_blocks == 0 ? UINT64_MAX : (uint64_t)status.f_bavail * status.f_frsize;
    return NULL;
}

static char *real_follow_links(struct fs *fs, const char *path)
{
    char *found = mem_strdup(path), target[PATH_MAX];
    (void)fs;
    for (unsigned links = 0; links < LINKS_MAX; links++) {
        ssize_t size = readlink(found, target, sizeof(target));
        if (size <= 0) break;
        const char *slash = strrchr(found, '/');
        int folder = target[0] == '/' || slash == NULL ? 0 : (int)(slash + 1 - found);
        char *next = mem_printf("%.*s%.*s", folder, found, (int)size, target);
        free(found);
        found = next;
    }
    return found;
}

static const struct fs_vtable real_vtable = {
    .open = real_open,
    .make_directory = real_make_directory,
    .list = real_list,
    .rename = real_rename,
    .remove = real_remove,
    .remove_tree = real_remove_tree,
    .sync_directory = real_sync_directory,
    .exists = real_exists,
    .mode = real_mode,
    .space = real_space,
    .follow_links = real_follow_links,
};

struct fs *fs_real(void)
{
    static struct fs real = {.vtable = &real_vtable};
    return &real;
}
