#include "tools/source/opener.h"

#include "archive/format/named_point.h"
#include "archive/format/series.h"
#include "base/arena_text.h"
#include "base/array.h"
#include "base/cstring.h"
#include "member/backup.h"
#include "member/datadir.h"
#include "tools/logs/unpack.h"
#include "tools/source/file_head.h"
#include "tools/source/offline_member.h"
#include "wal/wal.h"

#include <errno.h>
#include <limits.h>
#include <stdlib.h>
#include <unistd.h>

enum { DEPTH_MAX = 16, FILES_MAX = 100000 };

struct paths {
    const char **items;
    size_t count;
};

/* A folder that is being searched. */
struct folder {
    int depth;
    bool is_archive;
    uint64_t cluster; /* cluster id of the newest series in the outermost enclosing archive; 0 if none */
};

struct packed_file {
    const char *path;
    struct folder folder;
    struct file_head head;
};

struct search {
    struct opened *opened;
    struct fs *fs;
    struct arena *arena;
    struct paths members, logs, archives;
    struct archive_loose *loose;
    struct packed_file *packed; /* packed files that were found but are not unpacked yet */
    size_t loose_count, packed_count, files;
};

static void add_path(struct search *search, struct paths *paths, const char *path)
{
    ARRAY_ADD_IN(search->arena, paths->items, paths->count, path);
}

static void add_loose_snapshot(struct search *search, struct archive_loose file)
{
    ARRAY_ADD_IN(search->arena, search->loose, search->loose_count, file);
}

static void note_skipped(struct search *search, const char *path, enum opener_reason reason)
{
    const struct opener_passed passed = {path, reason};
    ARRAY_ADD_IN(search->arena, search->opened->passed, search->opened->passed_count, passed);
}

/* ---- classifying paths ---- */

static bool is_data_directory(struct fs *fs, const char *path)
{
    struct datadir directory = {0};
    struct stat status;
    if (!datadir_find(&directory, fs, path, NULL)) return false;
    bool is_one = strcmp(path_base_name(directory.member), "member") == 0 ||
                  unpacked_fs_stat(fs, directory.database, &status) == 0;
    datadir_deinit(&directory);
    return is_one;
}

static bool is_wal_directory(struct fs *fs, const char *path)
{
    bool exists = false;
    error_free(wal_exists(fs, path, &exists));
    return exists;
}

/* Whether a file of this name belongs to the backup archive in whose directory it lies
 * (archive/format/series.h). */
static bool is_part_of_archive(const char *name, struct arena *arena)
{
    const char *stem = arena_printf(arena, "%.*s", BACKUP_NAME_SIZE - 1, name), *suffix = name + strlen(stem);
    if (backup_time(stem) != 0)
        return suffix[0] == '\0' || comma_list_has(BACKUP_DIGEST ",.heir,.part", suffix);
    return comma_list_has(NAMED_POINT_FOLDER ",.shipped," SERIES_LOST_NOTE, name) ||
           string_ends_with(name, SERIES_LOCK_SUFFIX) ||
           strncmp(name, SERIES_GONE_PREFIX, strlen(SERIES_GONE_PREFIX)) == 0;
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

/* Adds the folder to search->archives if it is a backup archive. Returns whether the folder's files still
 * need to be searched: they do not for a series, or for another cluster's archive. */
static bool add_if_archive(struct search *search, const char *path, struct folder outer,
                           struct folder *folder)
{
    struct archive_series *series;
    size_t count = 0;
    error_free(series_list(search->fs, path, search->arena, &series, &count));
    if (count == 0 && !is_archive(search, path)) return true;

    bool is_series = count == 1 && strcmp(series->path, path) == 0;
    bool is_listed = outer.is_archive && (is_series || strcmp(path_base_name(path), SERIES_FOLDER) == 0);
    /* backups moved into a subfolder count as loose snapshots */
    if (count == 0 && outer.is_archive) return true;
    if (!is_listed && count > 0 && outer.cluster != 0 && series[count - 1].cluster != outer.cluster) {
        note_skipped(search, path, OPENER_OTHER_ARCHIVE);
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
    if (!add_if_archive(search, path, outer, &folder)) return NULL;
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
                unpacked_fs_add(search->fs, files.paths[i])); /* the archive's reader reports damage later */
    }
    return NULL;
}

/* Whether to search this folder. Links are skipped because they may lead anywhere, and hidden folders because
 * they hold a file server's copies or a backup tool's own data. */
static bool may_search(const char *path, struct folder outer)
{
    struct stat status;
    if (outer.depth == 0) return true;
    if (outer.depth == DEPTH_MAX || path_base_name(path)[0] == '.') return false;
    if (outer.is_archive && strcmp(path_base_name(path), SERIES_FOLDER) == 0) return true;
    /* the folder is inside a packed file */
    if (stat(path, &status) != 0 || !S_ISDIR(status.st_mode)) return true;
    return lstat(path, &status) == 0 && !S_ISLNK(status.st_mode) && access(path, R_OK | X_OK) == 0;
}

static struct error *search_content(struct search *search, const char *path, struct folder outer)
{
    struct stat status = {0};
    (void)unpacked_fs_stat(search->fs, path, &status);
    struct error *error = S_ISREG(status.st_mode) ? unpacked_fs_add(search->fs, path) : NULL;
    if (error_is(error, ERROR_CANCELED)) return error;
    (void)unpacked_fs_stat(search->fs, path, &status);

    /* keep the unreadable file: it may be the newest snapshot */
    if (error != NULL && error->system != ENODATA)
        add_loose_snapshot(search,
                           (struct archive_loose){path, unpack_time(status.st_mtime),
                                                  .problem = arena_strdup(search->arena, error->text)});
    else if (S_ISREG(status.st_mode) && file_head_is_snapshot(search->fs, path, status.st_size))
        add_loose_snapshot(search, (struct archive_loose){path, .time = unpack_time(status.st_mtime)});
    else if (!S_ISDIR(status.st_mode))
        note_skipped(search, path, S_ISREG(status.st_mode) ? OPENER_NO_DATA : OPENER_SPECIAL);
    else if (!may_search(path, outer))
        note_skipped(search, path, OPENER_UNSEARCHED);
    else if (is_data_directory(search->fs, path) && !is_archive(search, path))
        add_path(search, &search->members, path);
    else if (is_wal_directory(search->fs, path))
        add_path(search, &search->logs, path);
    else
        return search_folder(search, path, outer);
    error_free(error);
    return NULL;
}

/* Searches one path. A packed file inside a folder is only added to search->packed, since a backup archive
 * may make unpacking it unnecessary. */
static struct error *search_path(struct search *search, const char *path, struct folder outer)
{
    struct stat status;
    struct packed_file file = {path, .folder = outer};
    if (outer.depth > 0 && stat(path, &status) == 0 && S_ISREG(status.st_mode))
        file.head = file_head_read(path);

    if (outer.depth > 0 && string_ends_with(path, SERIES_PART_SUFFIX))
        note_skipped(search, path, OPENER_UNFINISHED);
    else if (!file.head.is_packed)
        return search_content(search, path, outer);
    else if (file.head.content == FILE_OTHER)
        note_skipped(search, path, OPENER_NO_DATA);
    else
        ARRAY_ADD_IN(search->arena, search->packed, search->packed_count, file);
    return NULL;
}

/* ---- choosing which packed files to unpack ---- */

static struct archive_place place_of(const struct search *search)
{
    return (struct archive_place){search->fs, search->archives.items, search->archives.count, search->loose,
                                  .loose_count = search->loose_count};
}

static int compare_dates(const void *first, const void *second)
{
    const struct packed_file *a = first, *b = second;
    return (a->head.modified < b->head.modified) - (a->head.modified > b->head.modified);
}

/* Unpacks the files that may be newer than the backup archives. The database with the highest transaction id
 * is always unpacked: its date may be wrong, or the archive may come from a cluster that has lost its data. A
 * file of unknown content is also unpacked, unless it is old and `effort` is OPENER_QUICK. */
static struct error *unpack_candidates(struct search *search, enum opener_effort effort)
{
    struct packed_file *all = search->packed, *end = all + search->packed_count, *furthest = all;
    if (all == end) return NULL;
    const struct archive_place place = place_of(search);
    int64_t archived = archive_recorded_time(&place);
    qsort(all, search->packed_count, sizeof(*all), compare_dates);
    const struct packed_file *latest = NULL;
    for (struct packed_file *file = all; file < end; file++) {
        if (file->head.commits > furthest->head.commits) furthest = file;
        if (latest == NULL && file->head.content == FILE_DATABASE) latest = file;
    }

    search->packed_count = 0;
    for (const struct packed_file *file = all; file < end; file++) {
        bool is_old = archive_is_dated_before(file->head.modified, archived);
        bool is_candidate =
            file->head.content == FILE_DATABASE
                ? file == furthest || (!is_old && (effort == OPENER_THOROUGH || file == latest))
                : !is_old || effort == OPENER_THOROUGH;
        if (archived == 0 || is_candidate) {
            TRY(search_content(search, file->path, file->folder));
        } else {
            note_skipped(search, file->path, is_old ? OPENER_PACKED_OLD : OPENER_PACKED_UNDATED);
            all[search->packed_count++] = *file;
        }
    }
    return NULL;
}

static struct error *unpack_rest(void *context, struct archive_place *place)
{
    struct search *search = context;
    for (; search->packed_count > 0; search->packed++, search->packed_count--)
        TRY(search_content(search, search->packed->path, search->packed->folder));
    *place = place_of(search);
    return NULL;
}

/* ---- filling in the result from what the search found ---- */

static void set_file_result(struct search *search, const char *path)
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

/* Lists the backups that lie inside a data directory as skipped, since only the member's own files are
 * opened. Unpacks nothing. */
static void note_backups_in_data_dir(struct search *search, const char *path, struct folder folder)
{
    struct fs_listing files;
    error_free(fs_list_in(search->fs, path, search->arena, &files));
    for (size_t i = 0; i < files.count && search->files++ < FILES_MAX; i++) {
        const char *file = files.paths[i];
        struct stat status = {0};
        (void)unpacked_fs_stat(search->fs, file, &status);
        if (S_ISREG(status.st_mode)) {
            if (access(file, F_OK) == 0 ? opener_accepts(file)
                                        : file_head_is_snapshot(search->fs, file, status.st_size))
                note_skipped(search, file, OPENER_BESIDE_MEMBER);
        } else if (S_ISDIR(status.st_mode) && is_archive(search, file)) {
            note_skipped(search, file, OPENER_BESIDE_MEMBER);
        } else if (S_ISDIR(status.st_mode) && may_search(file, folder) &&
                   !is_data_directory(search->fs, file)) {
            note_backups_in_data_dir(search, file, (struct folder){.depth = folder.depth + 1});
        }
    }
}

static void set_member_result(struct search *search)
{
    struct opened *opened = search->opened;
    struct datadir directory = {0};
    opened->kind = OPENED_MEMBER;
    opened->path = opened->member = search->members.items[0];
    bool lacks_log = datadir_find(&directory, search->fs, opened->path, opened->wal) &&
                     !is_wal_directory(search->fs, directory.wal);
    if (directory.root != NULL && strcmp(directory.root, opened->path) == 0)
        note_backups_in_data_dir(search, opened->path, (struct folder){.depth = 1});
    if (lacks_log && search->logs.count == 1) opened->wal = search->logs.items[--search->logs.count];
    datadir_deinit(&directory);
}

/* Fills in the result as OPENED_BACKUPS. A data directory found among the backups is never chosen
 * automatically, but its revision is recorded, because it may show that the backups are out of date. */
static void set_backups_result(struct search *search)
{
    for (size_t i = 0; i < search->members.count; i++) {
        const char *path = search->members.items[i];
        const struct opened member = {search->fs, OPENED_MEMBER, path, path, .wal = ""};
        struct offline_member stored;
        struct node_status status = {0};
        struct datadir directory = {0};
        if (!datadir_find(&directory, search->fs, path, NULL)) continue;
        if (call_succeeds(offline_member_open(&member, &stored))) node_status(stored.node, &status);
        add_loose_snapshot(search,
                           (struct archive_loose){arena_strdup(search->arena, directory.database),
                                                  .member = path, .member_revision = status.revision});
        offline_member_close(&stored);
        datadir_deinit(&directory);
    }
    if (is_data_directory(search->fs, search->opened->path)) search->opened->member = search->opened->path;
    search->opened->kind = OPENED_BACKUPS;
    search->opened->place = place_of(search);
    search->opened->place.widen = search->packed_count > 0 ? unpack_rest : NULL;
    search->opened->place.context = search;
}

static struct error *set_result(struct search *search)
{
    struct opened *opened = search->opened;
    const struct paths *choices = search->members.count > 0 ? &search->members : &search->logs;
    struct stat status;
    bool is_packed = stat(opened->path, &status) != 0 || !S_ISDIR(status.st_mode);

    if (is_packed && search->loose_count == 1 && search->archives.count + search->members.count == 0) {
        set_file_result(search, search->loose->path);
    } else if (search->loose_count + search->archives.count > 0) {
        set_backups_result(search);
    } else if (choices->count == 0) {
        return error_new(
            ERROR_NOT_FOUND,
            "%s contains no etcd data: it is not a data directory, and has no archive and no snapshot",
            opened->path);
    } else if (choices->count > 1) {
        return error_new(ERROR_INVALID, "there are several members' files; name those that you mean:\n  %s",
                         arena_join(search->arena, choices->items, choices->count, "\n  "));
    } else if (choices == &search->members) {
        set_member_result(search);
    } else {
        opened->kind = OPENED_LOG;
        opened->path = opened->wal = search->logs.items[--search->logs.count];
    }

    for (size_t i = 0; i < search->logs.count; i++)
        note_skipped(search, search->logs.items[i], OPENER_LONE_LOG);
    return NULL;
}

/* Sets opened->wal to the write-ahead log in `wal`, which may be packed. A missing log is not an error here;
 * the code that reads the log reports it. */
static struct error *find_log(struct opened *opened, const char *wal, struct arena *arena)
{
    struct opened log;
    TRY(unpacked_fs_add(opened->fs, wal));
    bool is_open = call_succeeds(opener_open(&(const struct archive_place){opened->fs, &wal, .count = 1}, "",
                                             OPENER_THOROUGH, arena, &log));
    opened->wal = is_open && log.kind == OPENED_LOG ? log.path : wal;
    return NULL;
}

struct error *opener_open(const struct archive_place *names, const char *wal, enum opener_effort effort,
                          struct arena *arena, struct opened *opened)
{
    struct search *search = arena_alloc(arena, sizeof(*search));
    *search = (struct search){opened, names->fs, .arena = arena};
    *opened = (struct opened){names->fs, .wal = ""};
    if (names->count == 0) return error_new(ERROR_INVALID, "name a snapshot or a directory");
    if (wal[0] != '\0') TRY(find_log(opened, wal, arena));

    opened->path = names->directories[0];
    for (size_t i = 0; i < names->count; i++) {
        char *path = arena_strdup(arena, names->directories[i]), real[PATH_MAX];
        struct stat status = {0};
        for (size_t size = strlen(path); size > 1 && path[size - 1] == '/';) path[--size] = '\0';
        TRY(unpacked_fs_add(search->fs, path));
        if (unpacked_fs_stat(search->fs, path, &status) != 0 && names->count > 1)
            return error_system(errno, "open %s", path);
        if (!S_ISDIR(status.st_mode) && names->count == 1) {
            set_file_result(search, path);
            return NULL;
        }

        /* Resolve the path, since "." or a link may stand for a folder inside a data directory. */
        if (!is_data_directory(search->fs, path) && realpath(path, real) != NULL &&
            is_data_directory(search->fs, real))
            path = arena_strdup(arena, real);
        TRY(search_path(search, path, (struct folder){0}));
    }
    TRY(unpack_candidates(search, effort));
    return set_result(search);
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
        [OPENER_PACKED_OLD] = "it is packed, and dated before the archive's end; name it to have it read",
        [OPENER_PACKED_UNDATED] = "it is packed, and may be newer than the archive; name it to have it read",
    };
    for (size_t i = 0; i < opened->passed_count; i++)
        archive_describe_passed_over(out, opened->passed[i].path, reasons[opened->passed[i].reason]);
}

bool opener_accepts(const char *path)
{
    struct stat status;
    if (stat(path, &status) != 0) return errno == ENOTDIR;
    if (!S_ISREG(status.st_mode)) return S_ISDIR(status.st_mode);
    const struct file_head head = file_head_read(path);
    return head.is_packed || head.content == FILE_DATABASE;
}
