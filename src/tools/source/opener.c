#include "tools/source/opener.h"

#include "archive/format/named_point.h"
#include "archive/format/series.h"
#include "base/arena_text.h"
#include "base/array.h"
#include "base/cstring.h"
#include "member/backup.h"
#include "member/datadir.h"
#include "tools/logs/unpack.h"
#include "tools/source/offline_member.h"
#include "wal/wal.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdlib.h>
#include <unistd.h>

enum { DEPTH_MAX = 16, FILES_MAX = 100000 };
enum { PAGE = 4096, MAGIC_AT = 16, HEAD = PAGE + MAGIC_AT + 4, DATABASE_MIN = 4 * PAGE };

struct paths {
    const char **items;
    size_t count;
};

struct search {
    struct opened *opened;
    struct fs *fs;
    struct arena *arena;
    struct paths members, logs, archives;
    struct archive_loose *loose;
    size_t loose_count, files;
};

/* A folder that is being searched. */
struct folder {
    int depth;
    bool is_archive;
    uint64_t cluster; /* that of the newest series in the outermost archive; 0: none */
};

static void add_path(struct search *search, struct paths *paths, const char *path)
{
    ARRAY_ADD_IN(search->arena, paths->items, paths->count, path);
}

static void add_loose(struct search *search, struct archive_loose file)
{
    ARRAY_ADD_IN(search->arena, search->loose, search->loose_count, file);
}

static void pass_over(struct search *search, const char *path, enum opener_reason reason)
{
    const struct opener_passed passed = {path, reason};
    ARRAY_ADD_IN(search->arena, search->opened->passed, search->opened->passed_count, passed);
}

/* ---- what a path is ---- */

/* Each of a database's first two pages has bolt's magic number. */
static bool has_magic(struct bytes head)
{
    for (size_t at = MAGIC_AT; at + 4 <= head.size && at < HEAD; at += PAGE)
        if (memcmp(head.data + at, "\xed\xda\x0c\xed", 4) == 0) return true;
    return false;
}

/* If damage has taken both magic numbers, the size or the name still gives a snapshot away. */
static bool is_snapshot(struct fs *fs, const char *path, off_t size)
{
    uint8_t head[HEAD];
    struct fs_file *file;
    size_t read = 0;
    if (size >= DATABASE_MIN &&
        (size % PAGE == SNAPSHOT_DIGEST_SIZE || (size % PAGE == 0 && string_ends_with(path, ".db"))))
        return true;
    if (!call_succeeds(fs_open(fs, path, FS_READ, &file))) return false;
    error_free(fs_file_pread(file, head, sizeof(head), 0, &read));
    error_free(fs_file_close(file));
    return has_magic(bytes_of(head, read));
}

static bool is_member(struct fs *fs, const char *path)
{
    struct datadir directory = {0};
    struct stat status;
    if (!datadir_find(&directory, fs, path, NULL)) return false;
    bool is_one = strcmp(path_base_name(directory.member), "member") == 0 ||
                  unpacked_fs_stat(fs, directory.database, &status) == 0;
    datadir_deinit(&directory);
    return is_one;
}

static bool is_log(struct fs *fs, const char *path)
{
    bool exists = false;
    error_free(wal_exists(fs, path, &exists));
    return exists;
}

/* Whether an archive accounts for this name in its directory (archive/format/series.h). */
static bool is_part_of_archive(const char *name, struct arena *arena)
{
    const char *stem = arena_printf(arena, "%.*s", BACKUP_NAME_SIZE - 1, name), *suffix = name + strlen(stem);
    if (backup_time(stem) != 0)
        return suffix[0] == '\0' || comma_list_has(BACKUP_DIGEST ",.heir,.part", suffix);
    return comma_list_has(NAMED_POINT_FOLDER ",.shipped", name);
}

/* ---- searching folders ---- */

static struct error *search_path(struct search *search, const char *path, struct folder outer);

static bool is_archive(struct search *search, const char *path)
{
    struct archive_series *series;
    struct named_point *points;
    struct fs_listing backups = {0};
    size_t count = 0, point_count = 0;
    error_free(series_list(search->fs, path, search->arena, &series, &count));
    error_free(named_point_list(search->fs, path, search->arena, &points, &point_count));
    error_free(backup_list(search->fs, path, search->arena, &backups));
    return count + point_count + backups.count > 0;
}

/* Adds the folder to the archives if it is one. Returns whether to search its files, which a series accounts for. */
static bool take_archive(struct search *search, const char *path, struct folder outer, struct folder *folder)
{
    struct archive_series *series;
    size_t count = 0;
    error_free(series_list(search->fs, path, search->arena, &series, &count));
    if (count == 0 && !is_archive(search, path)) return true;

    bool is_series = count == 1 && strcmp(series->path, path) == 0;
    bool is_listed = outer.is_archive && (is_series || strcmp(path_base_name(path), SERIES_FOLDER) == 0);
    if (count == 0 && outer.is_archive) return true; /* backups that were moved here count as loose ones */
    if (!is_listed && count > 0 && outer.cluster != 0 && series[count - 1].cluster != outer.cluster) {
        pass_over(search, path, OPENER_OTHER_ARCHIVE);
        return false;
    }

    if (!is_listed) add_path(search, &search->archives, path);
    if (count > 0 && outer.cluster == 0) folder->cluster = series[count - 1].cluster;
    folder->is_archive = true;
    return !is_series;
}

static struct error *search_folder(struct search *search, const char *path, struct folder outer)
{
    struct folder folder = {outer.depth + 1, .cluster = outer.cluster};
    struct fs_listing files;
    if (!take_archive(search, path, outer, &folder)) return NULL;
    TRY(fs_list_in(search->fs, path, search->arena, &files));
    search->files += files.count;
    if (search->files > FILES_MAX)
        return error_new(ERROR_LIMIT, "the search has met over %d files, at %s: name a directory with fewer",
                         FILES_MAX, path);

    for (size_t i = 0; i < files.count; i++) {
        if (!folder.is_archive || !is_part_of_archive(files.names[i], search->arena))
            TRY(search_path(search, files.paths[i], folder));
        else if (backup_time(files.names[i]) != 0)
            error_free(
                unpacked_fs_add(search->fs, files.paths[i])); /* the archive reports a damaged backup */
    }
    return NULL;
}

/* A link may lead anywhere, and hidden folders hold a file server's copies or a backup tool's own data. */
static bool may_search(const char *path, struct folder outer)
{
    struct stat status;
    if (outer.depth == 0) return true;
    if (outer.depth == DEPTH_MAX || path_base_name(path)[0] == '.') return false;
    if (outer.is_archive && strcmp(path_base_name(path), SERIES_FOLDER) == 0) return true;
    if (stat(path, &status) != 0 || !S_ISDIR(status.st_mode)) return true; /* it was unpacked */
    return lstat(path, &status) == 0 && !S_ISLNK(status.st_mode) && access(path, R_OK | X_OK) == 0;
}

static struct error *search_path(struct search *search, const char *path, struct folder outer)
{
    struct stat status = {0};
    (void)unpacked_fs_stat(search->fs, path, &status);
    bool is_unfinished = outer.depth > 0 && string_ends_with(path, SERIES_PART);
    struct error *error =
        S_ISREG(status.st_mode) && !is_unfinished ? unpacked_fs_add(search->fs, path) : NULL;
    if (error_is(error, ERROR_CANCELED)) return error;
    (void)unpacked_fs_stat(search->fs, path, &status);

    if (error != NULL && error->system != ENODATA) /* it may be the newest snapshot */
        add_loose(search, (struct archive_loose){path, .problem = arena_strdup(search->arena, error->text)});
    else if (is_unfinished)
        pass_over(search, path, OPENER_UNFINISHED);
    else if (S_ISREG(status.st_mode) && is_snapshot(search->fs, path, status.st_size))
        add_loose(search, (struct archive_loose){path, .time = unpack_time(status.st_mtime)});
    else if (!S_ISDIR(status.st_mode))
        pass_over(search, path, S_ISREG(status.st_mode) ? OPENER_NO_DATA : OPENER_SPECIAL);
    else if (!may_search(path, outer))
        pass_over(search, path, OPENER_UNSEARCHED);
    else if (is_member(search->fs, path) && !is_archive(search, path))
        add_path(search, &search->members, path);
    else if (is_log(search->fs, path))
        add_path(search, &search->logs, path);
    else
        return search_folder(search, path, outer);
    error_free(error);
    return NULL;
}

/* ---- what was found ---- */

static void conclude_file(struct search *search, const char *path)
{
    struct opened *opened = search->opened;
    char real[PATH_MAX];
    const char *whole = realpath(path, real) != NULL && !string_ends_with(path, "/snap/db") ? real : path;
    char *folder = fs_parent(whole);
    opened->kind = OPENED_SNAPSHOT;
    opened->path = path;
    if (string_ends_with(whole, "/snap/db")) opened->member = arena_strdup(search->arena, folder);
    free(folder);
}

/* A member's files are opened alone, even if backups were saved beside them. This names those, and unpacks nothing. */
static void pass_over_beside_member(struct search *search, const char *path, struct folder folder)
{
    struct fs_listing files;
    error_free(fs_list_in(search->fs, path, search->arena, &files));
    for (size_t i = 0; i < files.count && search->files++ < FILES_MAX; i++) {
        const char *file = files.paths[i];
        struct stat status = {0};
        (void)unpacked_fs_stat(search->fs, file, &status);
        if (S_ISREG(status.st_mode)) {
            if (access(file, F_OK) == 0 ? opener_takes(file) : is_snapshot(search->fs, file, status.st_size))
                pass_over(search, file, OPENER_BESIDE_MEMBER);
        } else if (S_ISDIR(status.st_mode) && is_archive(search, file)) {
            pass_over(search, file, OPENER_BESIDE_MEMBER);
        } else if (S_ISDIR(status.st_mode) && may_search(file, folder) && !is_member(search->fs, file)) {
            pass_over_beside_member(search, file, (struct folder){.depth = folder.depth + 1});
        }
    }
}

static void conclude_member(struct search *search)
{
    struct opened *opened = search->opened;
    struct datadir directory = {0};
    opened->kind = OPENED_MEMBER;
    opened->path = opened->member = search->members.items[0];
    bool lacks_log =
        datadir_find(&directory, search->fs, opened->path, opened->wal) && !is_log(search->fs, directory.wal);
    if (directory.root != NULL && strcmp(directory.root, opened->path) == 0)
        pass_over_beside_member(search, opened->path, (struct folder){.depth = 1});
    if (lacks_log && search->logs.count == 1) opened->wal = search->logs.items[--search->logs.count];
    datadir_deinit(&directory);
}

/* Data directories among backups are never taken unasked, but they may show that the backups are out of date. */
static void conclude_backups(struct search *search)
{
    for (size_t i = 0; i < search->members.count; i++) {
        const char *path = search->members.items[i];
        const struct opened member = {search->fs, OPENED_MEMBER, path, path, .wal = ""};
        struct offline_member stored;
        struct node_status status = {0};
        struct datadir directory = {0};
        if (!datadir_find(&directory, search->fs, path, NULL)) continue;
        if (call_succeeds(offline_member_open(&member, &stored))) node_status(stored.node, &status);
        add_loose(search, (struct archive_loose){arena_strdup(search->arena, directory.database),
                                                 .member = path, .member_revision = status.revision});
        offline_member_close(&stored);
        datadir_deinit(&directory);
    }
    if (is_member(search->fs, search->opened->path)) search->opened->member = search->opened->path;
    search->opened->kind = OPENED_BACKUPS;
    search->opened->place = (struct archive_place){search->fs, search->archives.items, search->archives.count,
                                                   search->loose, search->loose_count};
}

static struct error *conclude(struct search *search)
{
    struct opened *opened = search->opened;
    const struct paths *choices = search->members.count > 0 ? &search->members : &search->logs;
    struct stat status;
    bool is_packed = stat(opened->path, &status) != 0 || !S_ISDIR(status.st_mode);

    if (is_packed && search->loose_count == 1 && search->archives.count + search->members.count == 0) {
        conclude_file(search, search->loose->path);
    } else if (search->loose_count + search->archives.count > 0) {
        conclude_backups(search);
    } else if (choices->count == 0) {
        return error_new(
            ERROR_NOT_FOUND,
            "%s contains no etcd data: it is not a data directory, and has no archive and no snapshot",
            opened->path);
    } else if (choices->count > 1) {
        return error_new(ERROR_INVALID, "there are several members' files; name those that you mean:\n  %s",
                         arena_join(search->arena, choices->items, choices->count, "\n  "));
    } else if (choices == &search->members) {
        conclude_member(search);
    } else {
        opened->kind = OPENED_LOG;
        opened->path = opened->wal = search->logs.items[--search->logs.count];
    }

    for (size_t i = 0; i < search->logs.count; i++) pass_over(search, search->logs.items[i], OPENER_LONE_LOG);
    return NULL;
}

/* Finds the log in `wal`, which may be packed. Whoever reads the log reports that there is none. */
static struct error *find_log(struct opened *opened, const char *wal, struct arena *arena)
{
    struct opened log;
    TRY(unpacked_fs_add(opened->fs, wal));
    bool is_open = call_succeeds(
        opener_open(&(const struct archive_place){opened->fs, &wal, .count = 1}, "", arena, &log));
    opened->wal = is_open && log.kind == OPENED_LOG ? log.path : wal;
    return NULL;
}

struct error *opener_open(const struct archive_place *names, const char *wal, struct arena *arena,
                          struct opened *opened)
{
    struct search search = {opened, names->fs, .arena = arena};
    *opened = (struct opened){names->fs, .wal = ""};
    if (names->count == 0) return error_new(ERROR_INVALID, "name a snapshot or a directory");
    if (wal[0] != '\0') TRY(find_log(opened, wal, arena));

    opened->path = names->directories[0];
    for (size_t i = 0; i < names->count; i++) {
        char *path = arena_strdup(arena, names->directories[i]), real[PATH_MAX];
        struct stat status = {0};
        for (size_t size = strlen(path); size > 1 && path[size - 1] == '/';) path[--size] = '\0';
        TRY(unpacked_fs_add(search.fs, path));
        if (unpacked_fs_stat(search.fs, path, &status) != 0 && names->count > 1)
            return error_system(errno, "open %s", path);
        if (!S_ISDIR(status.st_mode) && names->count == 1) {
            conclude_file(&search, path);
            return NULL;
        }

        /* "." or a link may stand for a folder inside a data directory. */
        if (!is_member(search.fs, path) && realpath(path, real) != NULL && is_member(search.fs, real))
            path = arena_strdup(arena, real);
        TRY(search_path(&search, path, (struct folder){0}));
    }
    return conclude(&search);
}

void opener_describe_passed(const struct opened *opened, struct buf *out)
{
    static const char *const reasons[] = {
        [OPENER_NO_DATA] = "it is not a snapshot",
        [OPENER_SPECIAL] = "it is a device, a pipe, or a link without content",
        [OPENER_UNSEARCHED] =
            "it is a hidden, linked, forbidden or very deep directory; name it to have it searched",
        [OPENER_UNFINISHED] = "its writer has not finished it",
        [OPENER_LONE_LOG] = "it is a write-ahead log without a data directory",
        [OPENER_BESIDE_MEMBER] = "it lies in a data directory; name it to have it read",
        [OPENER_OTHER_ARCHIVE] = "it is the archive of another cluster",
    };
    for (size_t i = 0; i < opened->passed_count; i++)
        archive_describe_passed(out, opened->passed[i].path, reasons[opened->passed[i].reason]);
}

bool opener_takes(const char *path)
{
    struct stat status;
    if (stat(path, &status) != 0) return errno == ENOTDIR;
    if (!S_ISREG(status.st_mode)) return S_ISDIR(status.st_mode);
    int file = open(path, O_RDONLY | O_CLOEXEC);
    if (file < 0) return false;

    struct log_input *input = log_input_of_file(file, NULL, NULL);
    bool takes = log_input_is_packed(input) || has_magic(log_input_peek(input, HEAD));
    log_input_free(input);
    close(file);
    return takes;
}
