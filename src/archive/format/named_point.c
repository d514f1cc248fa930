#include "archive/format/named_point.h"

#include "archive/format/point.h"
#include "archive/format/series.h"
#include "fs/files.h"
#include "fs/space.h"
#include "member/datadir.h"
#include "member/snapshot_file.h"

#include <ctype.h>
#include <inttypes.h>
#include <stdlib.h>

enum { NAME_SIZE_MAX = 100 };

static bool is_valid_name(const char *name)
{
    struct archive_point point;
    for (const char *at = name; *at != '\0'; at++)
        if (!isalnum((unsigned char)*at) && (at == name || strchr("._-", *at) == NULL)) return false;
    return *name != '\0' && strlen(name) <= NAME_SIZE_MAX && !point_parse(name, &point);
}

/* Parses the suffix "-NUMBER" followed by `end`, and removes it from the text. */
static bool cut_number(char *text, const char *end, int64_t *number)
{
    char *dash = strrchr(text, '-'), *rest;
    if (dash == NULL || !isdigit((unsigned char)dash[1])) return false;
    *number = strtoll(dash + 1, &rest, 10);
    *dash = '\0';
    return strcmp(rest, end) == 0;
}

struct error *named_point_list(struct fs *fs, const char *directory, struct arena *arena,
                               struct named_point **all, size_t *count)
{
    const char *folder = arena_printf(arena, "%s/" NAMED_POINT_FOLDER, directory);
    struct fs_listing files = {0};
    bool exists;
    *count = 0;
    TRY(fs_exists(fs, folder, &exists));
    if (exists) TRY(fs_list_in(fs, folder, arena, &files));
    *all = arena_alloc(arena, (files.count + 1) * sizeof(**all));
    for (size_t i = 0; i < files.count; i++) {
        char *name = arena_strdup(arena, files.names[i]);
        struct named_point point = {name, .path = files.paths[i]};
        if (cut_number(name, ".db", &point.time) && cut_number(name, "", &point.revision) &&
            is_valid_name(name))
            (*all)[(*count)++] = point;
    }
    return NULL;
}

struct error *named_point_check_name(struct fs *fs, const char *directory, const char *name)
{
    struct named_point *all;
    size_t count;
    if (!is_valid_name(name))
        return error_new(ERROR_INVALID,
                         "a name can have up to %d letters, digits, dots, dashes and underscores, and must "
                         "begin with a letter or a digit, as in before-upgrade",
                         NAME_SIZE_MAX);
    struct arena *arena = arena_new();
    struct error *error = named_point_list(fs, directory, arena, &all, &count);
    for (size_t i = 0; i < count && error == NULL; i++)
        if (strcmp(all[i].name, name) == 0)
            error = error_new(ERROR_EXISTS,
                              "%s is already used for revision %" PRId64
                              ": release it first, or choose another name",
                              name, all[i].revision);
    arena_free(arena);
    return error;
}

/* Copies the database to the snapshot file `part` and verifies it. Fails unless enough disk space would
 * remain for a full backup. */
static struct error *copy(struct fs *fs, const char *database, uint64_t size, const char *folder,
                          const char *part)
{
    struct fs_file *to;
    TRY(datadir_make_folder(fs, folder));
    TRY(space_require(fs, folder, size, size));
    TRY(fs_open(fs, part, FS_WRITE | FS_CREATE | FS_TRUNCATE, &to));
    struct error *error = snapshot_file_save_database(fs, database, to);
    error_free(fs_file_close(to));
    return error != NULL ? error : snapshot_file_verify(fs, part, false);
}

struct error *named_point_add(struct fs *fs, const char *directory, const char *database, struct arena *arena,
                              struct named_point *point)
{
    const char *folder = arena_printf(arena, "%s/" NAMED_POINT_FOLDER, directory);
    const char *part = arena_printf(arena, "%s/%s" SERIES_PART_SUFFIX, folder, point->name);
    struct snapshot_status status;
    point->path = arena_printf(arena, "%s/%s-%" PRId64 "-%" PRId64 ".db", folder, point->name,
                               point->revision, point->time);
    TRY(named_point_check_name(fs, directory, point->name));
    TRY(snapshot_file_status(fs, database, &status));
    struct error *error = copy(fs, database, status.size, folder, part);
    if (error == NULL) error = fs_rename(fs, part, point->path);
    if (error != NULL) error_free(fs_remove(fs, part));
    return error != NULL ? error : fs_sync_directory(fs, folder);
}
