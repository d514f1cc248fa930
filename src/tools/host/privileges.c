/* Opens the files that a member names with the privileges of the member's user. Otherwise a member could trick root
 * into reading files that its user may not read. */
#include "base/cstring.h"
#include "tools/host/host_internal.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <linux/magic.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/vfs.h>
#include <unistd.h>

#define UNCHANGED       (-1L)
#define DESCRIPTOR_PATH "/proc/self/fd/%d"

enum { DESCRIPTOR_PATH_SIZE = 32, PINS_MAX = 32, FOLDER_ENTRIES_MAX = 256 };

uid_t host_sudoer(void)
{
    const char *sudoer = getuid() == 0 ? getenv("SUDO_UID") : NULL;
    return sudoer == NULL ? 0 : (uid_t)strtoul(sudoer, NULL, 10);
}

/* This uses raw system calls, because glibc's wrappers would change the ids of all threads. */
struct host_saved_user host_drop_privileges(const struct host_user *user)
{
    struct host_saved_user saved = {.own.group = getegid(), .was_dumpable = prctl(PR_GET_DUMPABLE) == 1};
    int count = getgroups(HOST_GROUPS_MAX, saved.own.groups);
    if (geteuid() != 0 || user->id == 0 || count < 0) return saved;

    saved.own.group_count = (size_t)count;
    saved.is_switched = syscall(SYS_setgroups, user->group_count, user->groups) == 0;
    if (saved.is_switched && (syscall(SYS_setresgid, UNCHANGED, (long)user->group, UNCHANGED) != 0 ||
                              syscall(SYS_setresuid, UNCHANGED, (long)user->id, UNCHANGED) != 0))
        host_restore_privileges(&saved);
    return saved;
}

void host_restore_privileges(struct host_saved_user *saved)
{
    int saved_errno = errno;
    if (!saved->is_switched) return;
    (void)syscall(SYS_setresuid, UNCHANGED, 0L, UNCHANGED);
    (void)syscall(SYS_setresgid, UNCHANGED, (long)saved->own.group, UNCHANGED);
    (void)syscall(SYS_setgroups, saved->own.group_count, saved->own.groups);
    if (saved->was_dumpable) (void)prctl(PR_SET_DUMPABLE, 1L);
    saved->is_switched = false;
    errno = saved_errno;
}

static int refuse(int file, int reason)
{
    close(file);
    errno = reason;
    return -1;
}

/* Decides from the file's owner whether the member may read it. This is the fallback when this program cannot act as
 * the member's user. A trusted member may also read files of others, but never a private file of the user who runs
 * this program. */
static bool may_be_read_by(const struct host_member *member, const struct stat *file)
{
    return file->st_uid == member->user.id ||
           (!member->is_untrusted && (file->st_uid != geteuid() || (file->st_mode & S_IROTH) != 0));
}

static int open_as_user(const struct host_member *member, const char *path)
{
    struct host_saved_user saved = host_drop_privileges(&member->user);
    bool has_rights = geteuid() == member->user.id;
    int file = host_open(path);
    host_restore_privileges(&saved);
    if (file < 0) return -1;

    struct stat status;
    struct statfs system;
    /* Refuse /proc: /proc/self would expose this program, whichever user it acts as. */
    bool is_fit = fstat(file, &status) == 0 && fstatfs(file, &system) == 0 &&
                  system.f_type != PROC_SUPER_MAGIC && (has_rights || may_be_read_by(member, &status));
    return is_fit ? file : refuse(file, EPERM);
}

/* Opens a file, but fails if its path contains a symbolic link. The member's user may own a folder in the path, and
 * could plant a link there. */
static int open_without_links(const char *path)
{
    char link[DESCRIPTOR_PATH_SIZE], reached[PATH_MAX] = "";
    int file = host_open(path);
    if (file < 0) return -1;
    snprintf(link, sizeof(link), DESCRIPTOR_PATH, file);
    bool is_direct = readlink(link, reached, sizeof(reached) - 1) > 0 && strcmp(reached, path) == 0;
    return is_direct ? file : refuse(file, EPERM);
}

int host_member_open(const struct host_member *member, const char *path)
{
    bool is_named_by_root = member->last_pid == 0 || strcmp(path, member->unit_output) == 0;
    if (member->user.id == 0 && geteuid() == 0) return host_open(path);
    int file = open_as_user(member, path);
    if (file >= 0 || (errno != EACCES && errno != EPERM)) return file;
    if (is_named_by_root) return open_without_links(path);
    if (geteuid() == 0) errno = EPERM;
    return -1;
}

/* The folder may be a link to a private folder, so errors never reveal the name of a file in it. */
const char *host_member_read_folder(const struct host_member *member, const char *folder, struct arena *arena,
                                    host_file_fn *visit, void *context)
{
    DIR *listing = opendir(folder);
    if (listing == NULL) return errno == ENOENT ? NULL : host_log_failure(arena, folder, errno);

    struct arena *scratch = arena_new();
    int failure = 0;
    size_t count = 0;
    for (const struct dirent *entry; (entry = readdir(listing)) != NULL && ++count <= FOLDER_ENTRIES_MAX;) {
        if (entry->d_name[0] == '.') continue;
        arena_reset(scratch);
        const char *path = arena_printf(scratch, "%s/%s", folder, entry->d_name);
        struct bytes content = host_read_opened(scratch, host_member_open(member, path));
        if (content.data == NULL && errno != ENOENT && errno != EINVAL) failure = errno;
        if (content.data != NULL && !visit(context, path, content)) break;
    }
    closedir(listing);
    arena_free(scratch);

    if (failure != 0) return host_log_failure(arena, folder, failure);
    return count > FOLDER_ENTRIES_MAX ? arena_printf(arena, "%s has too many files", folder) : NULL;
}

/* A session may search for its member many times, so a file that is pinned already reuses its descriptor. */
const char *host_pin(struct arena *arena, int file)
{
    static _Thread_local int pins[PINS_MAX];
    static _Thread_local size_t count;
    struct stat wanted, held;
    if (file < 0) return "";
    for (size_t i = 0; i < count && fstat(file, &wanted) == 0; i++) {
        if (fstat(pins[i], &held) != 0 || held.st_dev != wanted.st_dev || held.st_ino != wanted.st_ino)
            continue;
        close(file);
        return arena_printf(arena, DESCRIPTOR_PATH, pins[i]);
    }

    if (count == PINS_MAX) {
        close(file);
        return "";
    }
    pins[count++] = file;
    return arena_printf(arena, DESCRIPTOR_PATH, file);
}

const char *host_unpinned(struct arena *arena, const char *path)
{
    const char *target = string_starts_with(path, "/proc/self/fd/") ? host_read_link(arena, path) : "";
    return target[0] == '/' ? target : path;
}

const char *host_log_failure(struct arena *arena, const char *path, int failure)
{
    if (failure == EACCES) return arena_printf(arena, "%s needs sudo", path);
    if (failure == EPERM) return arena_printf(arena, "%s is not for the member's user to read", path);
    return arena_printf(arena, "%s: %s", path, strerror(failure));
}
