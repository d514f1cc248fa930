#include "member/datadir.h"

#include "base/cstring.h"
#include "base/error_combine.h"
#include "base/memory.h"
#include "wal/wal.h"

#include <stdlib.h>
#include <string.h>

enum { DIRECTORY_MODE = 0700 };

#define RESTORING "restoring"

/* Takes over `root` and `member`. */
static void set_paths(struct datadir *datadir, char *root, char *member, const char *wal)
{
    datadir->root = root;
    datadir->member = member;
    datadir->wal = wal == NULL || wal[0] == '\0' ? mem_printf("%s/wal", datadir->member) : mem_strdup(wal);
    /* Remove trailing slashes: "DIRECTORY.tmp" must be next to the log, not inside it. */
    for (size_t size = strlen(datadir->wal); size > 1 && datadir->wal[size - 1] == '/'; size--)
        datadir->wal[size - 1] = '\0';
    datadir->snap = mem_printf("%s/snap", datadir->member);
    datadir->database = mem_printf("%s/db", datadir->snap);
}

void datadir_init(struct datadir *datadir, const char *root, const char *wal)
{
    set_paths(datadir, mem_strdup(root), mem_printf("%s/member", root), wal);
}

static bool folder_contains(struct fs *fs, const char *folder, const char *name)
{
    char *path = mem_printf("%s/%s", folder, name);
    bool exists = false;
    error_free(fs_exists(fs, path, &exists));
    free(path);
    return exists;
}

static bool is_named(const char *path, const char *name)
{
    return strcmp(path_base_name(path), name) == 0;
}

bool datadir_find(struct datadir *datadir, struct fs *fs, const char *path, const char *wal)
{
    if (folder_contains(fs, path, "member")) {
        datadir_init(datadir, path, wal);
        return true;
    }
    char *folder = mem_strdup(path);
    for (size_t size = strlen(folder); size > 1 && folder[size - 1] == '/'; size--) folder[size - 1] = '\0';
    char *member =
        is_named(folder, "snap") || is_named(folder, "wal") ? fs_parent(folder) : mem_strdup(folder);
    free(folder);
    bool is_found = folder_contains(fs, member, "snap/db") || folder_contains(fs, member, "wal") ||
                    is_named(member, "member");
    if (is_found)
        set_paths(datadir, is_named(member, "member") ? fs_parent(member) : mem_strdup(member), member, wal);
    else
        free(member);
    return is_found;
}

void datadir_deinit(struct datadir *datadir)
{
    free(datadir->root);
    free(datadir->member);
    free(datadir->wal);
    free(datadir->snap);
    free(datadir->database);
    *datadir = (struct datadir){0};
}

/* Checks that the folder is writable by creating and removing a file ".touch". */
static struct error *check_writable(struct fs *fs, const char *directory)
{
    char *path = mem_printf("%s/.touch", directory);
    struct fs_file *file = NULL;
    struct error *error = fs_open(fs, path, FS_WRITE | FS_CREATE | FS_TRUNCATE, &file);
    if (error == NULL) error = fs_file_close(file);
    if (error == NULL) error = fs_remove(fs, path);
    free(path);
    /* Another process that makes the same check may have removed the file. */
    return error_ignore(ERROR_NOT_FOUND, error);
}

/* Formats permissions like `ls -l`, without the type. */
static void describe_mode(char text[10], unsigned mode)
{
    for (unsigned i = 0; i < 9; i++) text[i] = (mode >> (8 - i) & 1) != 0 ? "rwx"[i % 3] : '-';
    text[9] = '\0';
}

static struct error *warn_of_mode(struct fs *fs, const char *directory, const struct logger *logger)
{
    unsigned mode = 0;
    TRY(fs_mode(fs, directory, &mode));
    if ((mode & 0777) == DIRECTORY_MODE) return NULL;
    char found[10], wanted[10];
    describe_mode(found, mode);
    describe_mode(wanted, DIRECTORY_MODE);
    char *text = mem_printf(
        "directory \"%s\" exist, but the permission is \"d%s\". The recommended permission is \"-%s\" "
        "to prevent possible unprivileged access to the data",
        directory, found, wanted);
    log_warn(logger, "check file permission", LOG_STRING("error", text));
    free(text);
    return NULL;
}

/* Creates missing parents one by one, so that each new name can be synced in its folder. */
struct error *datadir_make_folder(struct fs *fs, const char *directory)
{
    bool exists = false;
    TRY(fs_exists(fs, directory, &exists));
    if (exists) return NULL;
    char *parent = fs_parent(directory);
    struct error *error = NULL;
    if (strcmp(parent, directory) != 0) error = datadir_make_folder(fs, parent);
    if (error == NULL) error = fs_make_directory(fs, directory);
    if (error == NULL) error = fs_sync_directory(fs, parent);
    free(parent);
    return error;
}

static struct error *touch_directory(struct fs *fs, const char *directory, const struct logger *logger)
{
    bool exists = false;
    TRY(fs_exists(fs, directory, &exists));
    if (exists) {
        TRY(warn_of_mode(fs, directory, logger));
        TRY(fs_settle_directory(fs, directory));
    } else {
        TRY(datadir_make_folder(fs, directory));
    }
    return check_writable(fs, directory);
}

/* Checks the WAL folder if it exists, or else the parent in which it will be created. Once the WAL folder
 * exists, its parent does not matter: that may be the read-only root of a container. */
static struct error *touch_log(const struct datadir *datadir, struct fs *fs, const struct logger *logger)
{
    bool exists = false;
    TRY(fs_exists(fs, datadir->wal, &exists));
    if (exists) return touch_directory(fs, datadir->wal, logger);
    char *parent = fs_parent(datadir->wal);
    struct error *error = strcmp(parent, datadir->member) == 0 ? NULL : touch_directory(fs, parent, logger);
    free(parent);
    return error;
}

struct error *datadir_create(const struct datadir *datadir, struct fs *fs, const struct logger *logger)
{
    const struct {
        const char *path;
        const char *what;
    } directories[] = {
        {datadir->root, "cannot access data directory"},
        {datadir->member, "cannot access member directory"},
        {datadir->snap, "failed to create snapshot directory"},
    };
    for (size_t i = 0; i < sizeof(directories) / sizeof(directories[0]); i++) {
        struct error *error = touch_directory(fs, directories[i].path, logger);
        if (error != NULL) return error_wrap(error, "%s", directories[i].what);
    }
    struct error *error = touch_log(datadir, fs, logger);
    return error == NULL ? NULL : error_wrap(error, "cannot access WAL directory");
}

struct error *datadir_mark_restoring(const struct datadir *datadir, struct fs *fs, bool is_restoring)
{
    char *path = mem_printf("%s/" RESTORING, datadir->member);
    struct fs_file *file = NULL;
    struct error *error = is_restoring ? fs_open(fs, path, FS_WRITE | FS_CREATE, &file) : fs_remove(fs, path);
    if (error == NULL && is_restoring) error = fs_file_close(file);
    free(path);
    return error != NULL ? error : fs_sync_directory(fs, datadir->member);
}

struct error *datadir_check_not_restoring(const struct datadir *datadir, struct fs *fs)
{
    if (!folder_contains(fs, datadir->member, RESTORING)) return NULL;
    return error_new(ERROR_INVALID,
                     "a restore or rescue into %s has not finished: if it is no longer running, remove %s "
                     "and run it again",
                     datadir->root, datadir->member);
}

static bool is_leftover(const char *name)
{
    return string_starts_with(name, "tmp") || string_starts_with(name, "db.tmp");
}

static struct error *remove_leftover(struct fs *fs, const char *path, const struct logger *logger)
{
    log_info(logger, "found orphaned temporary file; deleting", LOG_STRING("path", path));
    return fs_remove(fs, path);
}

/* If the database is a symbolic link, its temporary copies are next to the link's target. Removes them by
 * their exact names, because that folder may also hold unrelated files. */
static struct error *remove_linked_copies(struct fs *fs, const char *database, const struct logger *logger)
{
    static const char *const kinds[] = {"defrag", "received"};
    char *target = fs_follow_links(fs, database);
    bool is_linked = strcmp(target, database) != 0;
    struct error *error = NULL;
    for (size_t i = 0; is_linked && i < sizeof(kinds) / sizeof(kinds[0]) && error == NULL; i++) {
        char *path = mem_printf("%s.tmp.%s", target, kinds[i]);
        bool exists = false;
        error = fs_exists(fs, path, &exists);
        if (error == NULL && exists) error = remove_leftover(fs, path, logger);
        free(path);
    }
    free(target);
    return error;
}

struct error *datadir_remove_leftovers(const struct datadir *datadir, struct fs *fs,
                                       const struct logger *logger)
{
    char **names = NULL;
    size_t count = 0;
    TRY(fs_list(fs, datadir->snap, &names, &count));
    struct error *error = NULL;
    for (size_t i = 0; i < count && error == NULL; i++) {
        if (!is_leftover(names[i])) continue;
        char *path = mem_printf("%s/%s", datadir->snap, names[i]);
        error = remove_leftover(fs, path, logger);
        free(path);
    }
    fs_names_free(names, count);
    if (error != NULL) return error;
    TRY(remove_linked_copies(fs, datadir->database, logger));
    char *builds[] = {mem_printf("%s.tmp", datadir->wal), mem_printf("%s/" WAL_BUILD_INSIDE, datadir->wal)};
    for (size_t i = 0; i < sizeof(builds) / sizeof(builds[0]); i++) {
        if (error == NULL) error = fs_remove_tree(fs, builds[i]);
        free(builds[i]);
    }
    return error;
}

struct error *datadir_is_empty(struct fs *fs, const char *directory, bool *empty)
{
    char **names = NULL;
    size_t count = 0;
    struct error *error = fs_list(fs, directory, &names, &count);
    *empty = true;
    for (size_t i = 0; i < count; i++)
        *empty = *empty && (strcmp(names[i], "lost+found") == 0 || strcmp(names[i], ".snapshot") == 0);
    fs_names_free(names, count);
    return error_ignore(ERROR_NOT_FOUND, error);
}
