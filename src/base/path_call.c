#include "base/path_call.h"

#include "base/array.h"
#include "base/memory.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

static int (*route)(const struct path_call *call) = path_call_make;

void path_call_set_router(int (*router)(const struct path_call *call))
{
    route = router;
}

int path_call_make(const struct path_call *call)
{
    switch (call->operation) {
    case PATH_OPEN:
        return open(call->path, call->flags, call->mode);
    case PATH_MKDIR:
        return mkdir(call->path, call->mode);
    case PATH_RENAME:
        return rename(call->path, call->to);
    case PATH_UNLINK:
        return unlink(call->path);
    case PATH_RMDIR:
        return rmdir(call->path);
    }
    errno = EINVAL;
    return -1;
}

/* The files and directories that the calls of a dry run would have created. They last until the process ends. */
static struct created {
    char *path;
    bool is_directory;
} * created;
static size_t created_count;

static bool would_exist(const char *path, bool is_directory)
{
    for (size_t i = 0; i < created_count; i++)
        if (created[i].is_directory == is_directory && strcmp(created[i].path, path) == 0) return true;
    return false;
}

/* Returns the errno with which the call would fail, or 0. */
static int predict(const char *path, bool is_open)
{
    struct stat status;
    if (stat(path, &status) == 0) {
        if (!is_open) return EEXIST;
        if (S_ISDIR(status.st_mode)) return EISDIR;
        return access(path, W_OK) == 0 ? 0 : errno;
    }
    if (errno != ENOENT || path[0] == '\0') return errno;
    if (is_open && would_exist(path, true)) return EISDIR;
    if (!is_open && would_exist(path, false)) return ENOTDIR;

    char copy[PATH_MAX];
    snprintf(copy, sizeof(copy), "%s", path);
    const char *parent = dirname(copy);
    if (would_exist(parent, false)) return ENOTDIR;
    return would_exist(parent, true) || access(parent, W_OK | X_OK) == 0 ? 0 : errno;
}

int path_call_dry_run(const struct path_call *call)
{
    bool is_open = call->operation == PATH_OPEN;
    if (is_open && (call->flags & O_ACCMODE) == O_RDONLY) return path_call_make(call);

    errno = predict(call->path, is_open);
    if (errno != 0) return -1;
    if (is_open || call->operation == PATH_MKDIR)
        ARRAY_ADD(created, created_count, (struct created){mem_strdup(call->path), !is_open});
    return is_open ? open("/dev/null", O_WRONLY | O_CLOEXEC) : 0;
}

int path_open(const char *path, int flags, mode_t mode)
{
    return route(&(struct path_call){PATH_OPEN, path, "", flags, mode});
}

int path_mkdir(const char *path, mode_t mode)
{
    return route(&(struct path_call){PATH_MKDIR, path, "", .mode = mode});
}

int path_rename(const char *from, const char *to)
{
    return route(&(struct path_call){PATH_RENAME, from, .to = to});
}

int path_unlink(const char *path)
{
    return route(&(struct path_call){PATH_UNLINK, path, .to = ""});
}

int path_rmdir(const char *path)
{
    return route(&(struct path_call){PATH_RMDIR, path, .to = ""});
}
