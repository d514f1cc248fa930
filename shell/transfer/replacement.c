#include "shell/transfer/replacement.h"

#include "fs/fs.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

/* Names such as /dev/stdout stand for a file that is already open, and a renamed one would be another. */
static bool names_descriptor(const char *path)
{
    struct bytes name = bytes_from_string(path);
    return bytes_starts_with(name, BYTES_LITERAL("/dev/std")) ||
           bytes_starts_with(name, BYTES_LITERAL("/dev/fd/")) ||
           bytes_starts_with(name, BYTES_LITERAL("/proc/"));
}

static struct error *prepare_part(const struct replacement *file, const struct stat *earlier)
{
    if (flock(file->descriptor, LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK)
        return error_new(ERROR_LOCKED, "another process is writing %s", file->part);
    if (ftruncate(file->descriptor, 0) != 0) return error_system(errno, "truncate %s", file->part);
    /* The earlier permissions were meant for the earlier owner and group. Without those, the file stays
     * private. */
    if (earlier != NULL && fchown(file->descriptor, earlier->st_uid, earlier->st_gid) == 0)
        (void)fchmod(file->descriptor, earlier->st_mode & ACCESSPERMS);
    return NULL;
}

struct error *replacement_open(struct replacement *file, const char *path, struct arena *arena)
{
    struct stat earlier;
    const char *resolved = realpath(path, arena_alloc(arena, PATH_MAX));
    *file = (struct replacement){.descriptor = -1, .path = resolved != NULL ? resolved : path};
    bool exists = lstat(file->path, &earlier) == 0;
    if (names_descriptor(path) || (exists && !S_ISREG(earlier.st_mode))) {
        file->descriptor = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
        return file->descriptor >= 0 ? NULL : error_system(errno, "open %s", path);
    }
    if (exists && access(path, W_OK) != 0) return error_system(errno, "open %s", path);
    file->part = arena_printf(arena, "%s.part", file->path);
    file->descriptor = open(file->part, O_WRONLY | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600);
    if (file->descriptor < 0) return error_system(errno, "open %s", file->part);
    struct error *error = prepare_part(file, exists ? &earlier : NULL);
    if (error != NULL) close(file->descriptor);
    return error;
}

static struct error *put_in_place(const struct replacement *file)
{
    if (fsync(file->descriptor) != 0) return error_system(errno, "sync %s", file->part);
    TRY(fs_rename(fs_real(), file->part, file->path));
    char *folder = fs_parent(file->path);
    struct error *error = fs_sync_directory(fs_real(), folder);
    free(folder);
    return error;
}

struct error *replacement_close(struct replacement *file, struct error *error)
{
    if (file->part != NULL && error == NULL) error = put_in_place(file);
    if (file->part != NULL && error != NULL) (void)unlink(file->part);
    if (close(file->descriptor) != 0 && error == NULL) error = error_system(errno, "close %s", file->path);
    return error;
}
