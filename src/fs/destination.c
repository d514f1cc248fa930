#include "fs/destination.h"

#include "base/memory.h"
#include "base/optional_call.h"
#include "base/permission.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <linux/magic.h>
#include <stdlib.h>
#include <string.h>
#include <sys/vfs.h>
#include <unistd.h>

enum { LINKS_MAX = 40 }; /* the most symbolic links in one path, as in Linux */

/* The state of resolving a path, one name at a time. The functions that take it return 0 or an errno. */
struct walk {
    int folder;
    bool is_in_planted;
    bool has_met_planted_link;
    unsigned links;
};

static bool is_planted(const struct walk *walk, const struct stat *entry)
{
    struct stat folder;
    if (entry->st_uid == 0 || entry->st_uid == geteuid()) return false;
    return walk->is_in_planted || fstat(walk->folder, &folder) != 0 ||
           ((folder.st_mode & S_ISVTX) != 0 && entry->st_uid != folder.st_uid);
}

/* Whether the current folder is in /proc. Links there refer to open files instead of paths, so only the
 * kernel can follow them. */
static bool is_in_proc(const struct walk *walk)
{
    struct statfs system;
    return OPTIONAL_CALL(OPTIONAL_STATFS, fstatfs(walk->folder, &system)) == 0 &&
           system.f_type == PROC_SUPER_MAGIC;
}

/* Reads an entry's status and, for a link, its target. Both come from one descriptor, so the entry cannot be
 * swapped in between. The caller frees *target. */
static int stat_entry(struct walk *walk, const char *name, struct stat *entry, char **target)
{
    int descriptor = openat(walk->folder, name, O_PATH | O_NOFOLLOW | O_CLOEXEC);
    if (descriptor < 0) return errno;
    int failure = fstat(descriptor, entry) == 0 ? 0 : errno;
    if (failure == 0 && S_ISLNK(entry->st_mode)) {
        *target = mem_zalloc(1, PATH_MAX);
        if (readlinkat(descriptor, "", *target, PATH_MAX - 1) < 0) failure = errno;
        if (++walk->links > LINKS_MAX) failure = ELOOP;
    }
    close(descriptor);
    return failure;
}

static int open_subfolder(struct walk *walk, const char *name)
{
    struct stat entry;
    int flags = O_PATH | O_DIRECTORY | O_CLOEXEC | (is_in_proc(walk) ? 0 : O_NOFOLLOW);
    int next = openat(walk->folder, name, flags);
    if (next < 0) return errno;
    walk->is_in_planted =
        name[0] != '/' && (walk->is_in_planted || fstat(next, &entry) != 0 || is_planted(walk, &entry));
    close(walk->folder);
    walk->folder = next;
    return 0;
}

static int walk_folders(struct walk *walk, const char *path, size_t size);

static int step_through_link(struct walk *walk, const char *name)
{
    struct stat entry = {0};
    char *target = NULL;
    int failure = stat_entry(walk, name, &entry, &target);
    if (failure == 0 && target == NULL) failure = ENOTDIR;
    if (failure == 0) {
        walk->has_met_planted_link = is_planted(walk, &entry);
        failure = walk->has_met_planted_link ? EACCES : walk_folders(walk, target, strlen(target));
    }
    free(target);
    return failure;
}

/* Walks into the folder given by the first `size` bytes of `path`. */
static int walk_folders(struct walk *walk, const char *path, size_t size)
{
    char *names = mem_printf("%.*s", (int)size, path), *rest = NULL;
    int failure = names[0] == '/' ? open_subfolder(walk, "/") : 0;
    for (char *name = strtok_r(names, "/", &rest); name != NULL && failure == 0;
         name = strtok_r(NULL, "/", &rest)) {
        failure = open_subfolder(walk, name);
        if (failure == ENOTDIR) failure = step_through_link(walk, name);
    }
    free(names);
    return failure;
}

/* Resolves the destination's path from byte `done` on, and records what exists under its last name. */
static int resolve_rest(struct walk *walk, struct destination *destination, size_t done, bool follows)
{
    char *path = destination->path, *slash = strrchr(path, '/'), *target = NULL;
    size_t stem = slash == NULL ? 0 : (size_t)(slash + 1 - path);
    int failure = walk_folders(walk, path + done, stem - done);
    if (failure != 0) return failure;

    destination->name = path[stem] == 0 ? "." : path + stem;
    failure = stat_entry(walk, destination->name, &destination->status, &target);
    destination->occupant = failure != 0                             ? OCCUPANT_NONE
                            : is_planted(walk, &destination->status) ? OCCUPANT_PLANTED
                                                                     : OCCUPANT_TRUSTED;

    bool is_link = target != NULL && destination->occupant == OCCUPANT_TRUSTED;
    destination->is_descriptor = is_link && is_in_proc(walk);
    if (is_link && follows && !destination->is_descriptor) {
        done = target[0] == '/' ? 0 : stem;
        destination->path = mem_printf("%.*s%s", (int)done, path, target);
        free(path);
        failure = resolve_rest(walk, destination, done, follows);
    } else if (failure == ENOENT) {
        failure = 0;
    }
    free(target);
    return failure;
}

struct error *destination_find(struct destination *destination, const char *path, bool follows)
{
    struct walk walk = {.folder = open(path[0] == '/' ? "/" : ".", O_PATH | O_DIRECTORY | O_CLOEXEC)};
    int failure = walk.folder < 0 ? errno : 0;
    *destination = (struct destination){.path = mem_strdup(path)};
    if (failure == 0) failure = resolve_rest(&walk, destination, 0, follows);
    destination->folder = walk.folder;
    if (failure == 0) return NULL;
    destination_deinit(destination);
    if (!walk.has_met_planted_link)
        return permission_explain(error_system(failure, "open %s", path), path, PERMISSION_WRITE);
    return error_new(
        ERROR_IO,
        "open %s: the path leads through another user's link in a shared folder; name the real folder", path);
}

void destination_deinit(struct destination *destination)
{
    if (destination->path != NULL && destination->folder >= 0) close(destination->folder);
    free(destination->path);
    *destination = (struct destination){0};
}
