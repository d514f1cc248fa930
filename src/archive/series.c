#include "archive/series.h"

#include "base/duration.h"
#include "base/memory.h"

#include <ctype.h>
#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <time.h>

#define TIME_FORMAT "%Y%m%dT%H%M%SZ"
#define FROM_API    "-api"
#define BASE        ".db"
#define CHANGES     ".changes"

/* ---- names ---- */

/* Reads a number and the dash after it, if there is one. */
static bool take_number(const char **at, int base, uint64_t most, uint64_t *number)
{
    char *end;
    if (!isxdigit((unsigned char)**at)) return false;
    errno = 0;
    *number = strtoull(*at, &end, base);
    if (end == *at || errno != 0 || *number > most) return false;
    *at = end + (*end == '-');
    return true;
}

static bool parse_series(const char *name, struct archive_series *series)
{
    struct tm parts = {0};
    const char *at = strptime(name, TIME_FORMAT "-", &parts);
    *series = (struct archive_series){0};
    if (at == NULL || parts.tm_year < 70 || parts.tm_year > 300 ||
        !take_number(&at, 16, UINT64_MAX, &series->cluster) || !take_number(&at, 16, UINT64_MAX, &series->id))
        return false;
    series->created = timegm(&parts) * SECOND;
    series->is_from_api = strcmp(at - 1, FROM_API) == 0;
    return series->is_from_api || *at == '\0';
}

const char *series_path(const char *directory, const struct archive_series *series, struct arena *arena)
{
    char text[32];
    struct tm parts;
    time_t seconds = series->created / SECOND;
    strftime(text, sizeof(text), TIME_FORMAT, gmtime_r(&seconds, &parts));
    return arena_printf(arena, "%s/" SERIES_FOLDER "/%s-%" PRIx64 "-%08" PRIx64 "%s", directory, text,
                        series->cluster, series->id, series->is_from_api ? FROM_API : "");
}

static bool parse_file(const char *at, struct series_file *file, bool *is_base)
{
    uint64_t revision, time;
    *file = (struct series_file){0};
    if (!take_number(&at, 10, INT64_MAX, &revision) ||
        !take_number(&at, 10, UINT64_MAX, &file->position.index) || !take_number(&at, 10, INT64_MAX, &time))
        return false;
    file->position.revision = (int64_t)revision;
    file->time = (int64_t)time;
    *is_base = strcmp(at, BASE) == 0;
    return *is_base || (take_number(&at, 16, UINT64_MAX, &file->writer) && strcmp(at, CHANGES) == 0);
}

const char *series_file_path(const struct archive_series *series, const struct series_file *file,
                             bool is_base, struct arena *arena)
{
    const char *end = is_base ? BASE : arena_printf(arena, "-%" PRIx64 CHANGES, file->writer);
    return arena_printf(arena, "%s/%012" PRId64 "-%012" PRIu64 "-%" PRId64 "%s", series->path,
                        file->position.revision, file->position.index, file->time, end);
}

/* ---- lists ---- */

static struct error *list_folder(struct fs *fs, const char *folder, struct arena *arena,
                                 struct archive_series **all, size_t *count)
{
    char **names;
    size_t name_count;
    TRY(fs_list(fs, folder, &names, &name_count));
    *all = arena_alloc(arena, (name_count + 1) * sizeof(**all));
    for (size_t i = 0; i < name_count; i++)
        if (parse_series(names[i], &(*all)[*count]))
            (*all)[(*count)++].path = arena_printf(arena, "%s/%s", folder, names[i]);
    fs_names_free(names, name_count);
    return NULL;
}

struct error *series_list(struct fs *fs, const char *directory, struct arena *arena,
                          struct archive_series **all, size_t *count)
{
    char *path = arena_printf(arena, "%s", directory);
    for (size_t size = strlen(path); size > 1 && path[size - 1] == '/';) path[--size] = '\0';
    const char *folder = arena_printf(arena, "%s/" SERIES_FOLDER, path), *slash = strrchr(path, '/');
    bool exists;
    *all = NULL;
    *count = 0;
    TRY(fs_exists(fs, folder, &exists));
    TRY(list_folder(fs, exists ? folder : path, arena, all, count));
    if (*count == 0 && !exists && parse_series(slash == NULL ? path : slash + 1, *all))
        (*all)[(*count)++].path = path;
    return NULL;
}

static int compare_files(const void *first, const void *second)
{
    const struct series_file *a = first, *b = second;
    return series_compare_marks(&(const struct changes_mark){a->position, a->time, 0},
                                &(const struct changes_mark){b->position, b->time, 0});
}

struct error *series_list_files(struct fs *fs, struct arena *arena, struct archive_series *series)
{
    char **names;
    size_t count;
    series->base_count = series->change_count = 0;
    TRY(fs_list(fs, series->path, &names, &count));
    series->bases = arena_alloc(arena, (count + 1) * sizeof(*series->bases));
    series->changes = arena_alloc(arena, (count + 1) * sizeof(*series->changes));
    for (size_t i = 0; i < count; i++) {
        struct series_file file;
        bool is_base;
        if (!parse_file(names[i], &file, &is_base)) continue;
        file.path = arena_printf(arena, "%s/%s", series->path, names[i]);
        *(is_base ? &series->bases[series->base_count++] : &series->changes[series->change_count++]) = file;
    }
    fs_names_free(names, count);
    qsort(series->changes, series->change_count, sizeof(*series->changes), compare_files);
    if (series->change_count > 0 && changes_compare(series->changes[0].position, CHANGES_EMPTY) == 0)
        series->bases[series->base_count++] =
            (struct series_file){.position = CHANGES_EMPTY, .time = series->changes[0].time};
    qsort(series->bases, series->base_count, sizeof(*series->bases), compare_files);
    return NULL;
}

uint64_t series_size_of(struct fs *fs, const struct series_file *files, size_t count)
{
    uint64_t sum = 0;
    for (size_t i = 0; i < count; i++) {
        struct fs_file *file = NULL;
        uint64_t size = 0;
        if (files[i].path != NULL) error_free(fs_open(fs, files[i].path, FS_READ, &file));
        if (file == NULL) continue;
        error_free(fs_file_size(file, &size));
        error_free(fs_file_close(file));
        sum += size;
    }
    return sum;
}

bool series_is_superseded(const struct archive_series *series, size_t i, struct changes_position position)
{
    for (size_t later = i + 1; later < series->change_count; later++)
        if (series->changes[later].writer == series->changes[i].writer)
            return changes_compare(series->changes[later].position, position) <= 0;
    return false;
}

/* ---- files of changes ---- */

/* The file is opened anew each time, because that makes a network file system look for changes. */
static struct error *read_from(struct fs *fs, const char *path, uint64_t offset, struct buf *content)
{
    struct fs_file *file;
    uint64_t size;
    TRY(fs_open(fs, path, FS_READ, &file));
    struct error *error = fs_file_size(file, &size);
    if (error == NULL && size > UINT64_C(2) * UINT32_MAX)
        error = error_new(ERROR_CORRUPT, "%s is too large for a file of changes", path);
    if (error == NULL && size > offset)
        error =
            fs_file_pread(file, buf_reserve(content, size - offset), size - offset, offset, &content->size);
    error_free(fs_file_close(file));
    return error;
}

struct error *series_read_file(struct fs *fs, const struct archive_series *series,
                               const struct series_file *file, struct changes_file *at,
                               series_visit_block *visit, void *context)
{
    struct buf content = {0};
    struct error *error = read_from(fs, file->path, at->offset, &content);
    struct bytes rest = buf_bytes(&content), entries;
    struct changes_mark mark;
    bool is_read = error == NULL;
    if (is_read && at->offset == 0) error = changes_read_header(&rest, series->id, file->position, at);
    while (error == NULL && rest.size > 0) {
        error = changes_read_block(&rest, &entries, &mark, at);
        if (error == NULL && !visit(context, entries, &mark)) break;
    }
    buf_deinit(&content);
    if (error_is(error, ERROR_TORN)) {
        error_free(error);
        return NULL;
    }
    return error != NULL && is_read ? error_wrap(error, "%s", file->path) : error;
}

static bool keep_mark(void *context, struct bytes entries, const struct changes_mark *mark)
{
    (void)entries;
    *(struct changes_mark *)context = *mark;
    return true;
}

struct error *series_read_end(struct fs *fs, const struct archive_series *series,
                              const struct series_file *file, struct series_end *end)
{
    if (end->file.time != file->time || changes_compare(end->file.position, file->position) != 0)
        *end = (struct series_end){.file = *file, .mark = {file->position, file->time, 0}};
    end->file.path = NULL;
    struct error *error = series_read_file(fs, series, file, &end->at, keep_mark, &end->mark);
    if (!error_is(error, ERROR_CORRUPT) && !error_is(error, ERROR_NOT_FOUND)) return error;
    error_free(error);
    return NULL;
}

struct error *series_find_end(struct fs *fs, const struct archive_series *series, struct changes_mark *mark)
{
    *mark = (struct changes_mark){0};
    for (size_t i = 0; i < series->change_count; i++) {
        struct series_end end = {0};
        if (series_is_superseded(series, i, SERIES_NO_LIMIT)) continue;
        TRY(series_read_end(fs, series, &series->changes[i], &end));
        if (series_compare_marks(&end.mark, mark) > 0) *mark = end.mark;
    }
    return NULL;
}
