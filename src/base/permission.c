#include "base/permission.h"

#include "base/buf.h"
#include "base/memory.h"
#include "base/shell_word.h"

#include <assert.h>
#include <errno.h>
#include <libgen.h>
#include <limits.h>
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

enum { OWN_FOLDERS_MAX = 4, STEPS_MAX = 256 };

static const char *own_folders[OWN_FOLDERS_MAX];
static size_t own_folder_count;

void permission_add_own_folder(const char *folder)
{
    assert(own_folder_count < OWN_FOLDERS_MAX);
    if (folder[0] != 0) own_folders[own_folder_count++] = folder;
}

/* ---- finding the file or folder that denies access ---- */

struct obstacle {
    char path[PATH_MAX];
    struct stat status;
    int rights; /* the rights needed on `path`, as for access() */
};

/* Changes `path` to its parent folder. If `follows` is set and `path` is a symbolic link, changes it to the
 * link's target instead. */
static void go_to_parent_or_target(char path[PATH_MAX], bool follows)
{
    char target[PATH_MAX] = "";
    bool is_link = follows && readlink(path, target, sizeof(target) - 1) > 0;
    char *next = target[0] == '/' ? mem_strdup(target)
                                  : mem_printf("%s%s%s", dirname(path), is_link ? "/" : "", target);
    snprintf(path, PATH_MAX, "%s", next);
    free(next);
}

/* Finds what may be denying access: the file itself or, if stat fails on it, the nearest ancestor on which
 * stat succeeds. */
static bool find_obstacle(const char *path, enum permission_need need, struct obstacle *obstacle)
{
    char at[PATH_MAX];
    snprintf(at, sizeof(at), "%s", path);
    if (need == PERMISSION_RENAME) go_to_parent_or_target(at, false);
    obstacle->rights = need == PERMISSION_READ ? R_OK : need == PERMISSION_WRITE ? R_OK | W_OK : W_OK | X_OK;

    for (int steps = 0; stat(at, &obstacle->status) != 0; steps++) {
        if (steps == STEPS_MAX) return false;
        obstacle->rights = errno == ENOENT ? W_OK | X_OK : X_OK;
        go_to_parent_or_target(at, true);
    }

    if (realpath(at, obstacle->path) == NULL) memcpy(obstacle->path, at, sizeof(at));
    return true;
}

static bool is_within(const char *path, const char *folder)
{
    size_t size = strlen(folder);
    while (size > 0 && folder[size - 1] == '/') size--;
    return strncmp(path, folder, size) == 0 && (path[size] == '/' || path[size] == 0);
}

/* Finds the folder registered with permission_add_own_folder that is, or contains, the obstacle. */
static bool find_own_folder(const struct obstacle *obstacle, char folder[PATH_MAX])
{
    if ((obstacle->status.st_mode & S_ISVTX) != 0 || strcmp(obstacle->path, "/") == 0)
        return false; /* a sticky folder or "/" is shared with others */
    for (size_t i = 0; i < own_folder_count; i++)
        if (realpath(own_folders[i], folder) != NULL && is_within(obstacle->path, folder)) return true;
    return false;
}

/* Returns a registered folder that does not exist yet and lies above or below `path`; NULL if there is none.
 * A final "/.touch" is ignored: a member writes that file to test a folder. */
static const char *find_missing_folder(const char *path)
{
    char needed[PATH_MAX];
    snprintf(needed, sizeof(needed), "%s", path);
    const char *name = strrchr(path, '/');
    if (name != NULL && strcmp(name, "/.touch") == 0) go_to_parent_or_target(needed, false);

    for (size_t i = 0; i < own_folder_count; i++) {
        const char *folder = own_folders[i];
        bool is_related = is_within(folder, needed) || is_within(needed, folder);
        if (is_related && access(folder, F_OK) != 0 && errno == ENOENT) return folder;
    }
    return NULL;
}

/* ---- the explanation ---- */

/* Appends "user ID (NAME)". The name comes from /etc/passwd only, because getpwuid may block on a directory
 * server. */
static void append_user(struct buf *text, uid_t user)
{
    buf_printf(text, "user %u", user);
    FILE *accounts = fopen("/etc/passwd", "re");
    if (accounts == NULL) return;

    char line[1024];
    struct passwd account, *found = NULL;
    while (fgetpwent_r(accounts, &account, line, sizeof(line), &found) == 0 && account.pw_uid != user)
        continue;
    if (found != NULL) buf_printf(text, " (%s)", account.pw_name);
    (void)fclose(accounts);
}

static void append_remedy(struct buf *text, const char *path, const struct obstacle *obstacle)
{
    char folder[PATH_MAX];
    bool is_owner = obstacle->status.st_uid == geteuid(), is_in_own = find_own_folder(obstacle, folder);
    const char *target = is_in_own ? folder : obstacle->path, *recursive = is_in_own ? "-R " : "";
    const char *missing = is_in_own ? NULL : find_missing_folder(path);

    if (missing != NULL) {
        buf_printf(text, "run \"install -d -m 700 -o %u -g %u ", geteuid(), getegid());
        target = missing;
    } else if (is_owner) {
        buf_printf(text, "run \"chmod %su+rwX ", recursive);
    } else if (!is_in_own && obstacle->rights == X_OK) {
        buf_append_string(text, "run \"chmod go+x ");
    } else {
        if (!is_in_own) buf_append_string(text, "choose another path or, if nobody else needs this one, ");
        buf_printf(text, "run \"chown %s%u:%u ", recursive, geteuid(), getegid());
    }

    shell_word_append(text, target);
    buf_append_string(text, is_owner ? "\" as root" : "\" as root, or run this process as that owner");
}

struct error *permission_explain(struct error *error, const char *path, enum permission_need need)
{
    struct obstacle obstacle;
    if (error->system != EACCES && error->system != EPERM && error->system != EROFS) return error;
    if (!find_obstacle(path, need, &obstacle)) return error;
    bool is_by_mode = error->system == EACCES && access(obstacle.path, obstacle.rights) != 0;

    struct buf text = {0};
    buf_printf(&text, "%s; this process runs as ", error->text);
    append_user(&text, geteuid());
    if (is_by_mode && geteuid() == 0) buf_append_string(&text, " without CAP_DAC_OVERRIDE on this volume");
    buf_printf(&text, ", %s %s is owned by ", is_by_mode ? "but" : "and", obstacle.path);
    append_user(&text, obstacle.status.st_uid);
    buf_printf(&text, " with mode %04o: ", obstacle.status.st_mode & ALLPERMS);

    if (is_by_mode)
        append_remedy(&text, path, &obstacle);
    else if (error->system == EROFS)
        buf_append_string(&text, "mount it read-write (no :ro or readOnly in a container, ReadWritePaths= in "
                                 "systemd); if it was, look for disk errors in dmesg");
    else
        buf_append_string(&text, "look for another cause, such as SELinux (:Z on a container's volume), "
                                 "AppArmor, a sandbox, or a flag that lsattr shows");

    free(error->text);
    error->text = mem_strdup(buf_string(&text));
    buf_deinit(&text);
    return error;
}
