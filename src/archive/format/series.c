#include "archive/format/series.h"

#include "base/cstring.h"
#include "base/duration.h"
#include "base/iso_time.h"
#include "base/memory.h"
#include "fs/files.h"

#include <assert.h>
#include <ctype.h>
#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <time.h>
#include <zstd.h>

#define TIME_FORMAT          "%Y%m%dT%H%M%SZ"
#define FROM_API_SUFFIX      "-api"
#define BASE_SUFFIX          ".db"
#define OPEN_SUFFIX          ".changes"
#define FINISHED_SUFFIX      SERIES_FINISHED_SUFFIX
#define LINK_PREFIX          "after-"
#define OTHER_HISTORY_SUFFIX "-other"
#define POSITION_FORMAT      "%012" PRId64 "-%012" PRIu64

#define CONTENT_MAX (UINT64_C(2) * UINT32_MAX)

/* Compress fast, because the same CPUs serve the member's clients. */
enum { COMPRESSION_LEVEL = -1 };

/* ---- parsing and building file names ---- */

/* Reads a number and the dash after it, if there is one. */
static bool parse_number(const char **at, int base, uint64_t most, uint64_t *number)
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
        !parse_number(&at, 16, UINT64_MAX, &series->cluster) ||
        !parse_number(&at, 16, UINT64_MAX, &series->id))
        return false;
    series->created = timegm(&parts) * SECOND;
    series->is_from_api = strcmp(at - 1, FROM_API_SUFFIX) == 0;
    return series->is_from_api || *at == '\0';
}

const char *series_path(const char *directory, const struct archive_series *series, struct arena *arena)
{

    return arena_printf(arena, "%s/" SERIES_FOLDER "/%s-%" PRIx64 "-%08" PRIx64 "%s", directory,
                        iso_time_of_seconds(series->created / SECOND, 0, ISO_BASIC).text, series->cluster,
                        series->id, series->is_from_api ? FROM_API_SUFFIX : "");
}

static bool parse_signed(const char **at, int64_t *number)
{
    uint64_t value = 0;
    bool is_there = parse_number(at, 10, INT64_MAX - 1, &value);
    *number = (int64_t)value;
    return is_there;
}

static bool parse_position(const char **at, struct changes_position *position)
{
    return parse_signed(at, &position->revision) && parse_number(at, 10, UINT64_MAX, &position->index);
}

/* Parses the name of a base or a change file. Names in format 1 have no steady time, so the wall time stands in. */
static bool parse_file(const char *at, struct series_file *file)
{
    *file = (struct series_file){.end = SERIES_NO_LIMIT, .end_steady = INT64_MAX};
    if (!parse_position(&at, &file->position) || !parse_signed(&at, &file->time)) return false;
    file->steady = file->time;
    if (string_ends_with(at, BASE_SUFFIX))
        return (*at == '.' || parse_signed(&at, &file->steady)) && strcmp(at, BASE_SUFFIX) == 0;
    if (!parse_number(&at, 16, UINT64_MAX, &file->writer)) return false;
    file->kind = strcmp(at, OPEN_SUFFIX) == 0 ? SERIES_OPEN : SERIES_FINISHED;
    return file->kind == SERIES_OPEN ||
           (parse_position(&at, &file->end) && parse_signed(&at, &file->end_steady) &&
            strcmp(at, FINISHED_SUFFIX) == 0);
}

static bool parse_link(const char *at, struct series_link *link)
{
    if (strncmp(at, LINK_PREFIX, strlen(LINK_PREFIX)) != 0) return false;
    at += strlen(LINK_PREFIX);
    if (!parse_number(&at, 16, UINT64_MAX, &link->id) || !parse_signed(&at, &link->steady)) return false;
    link->is_other_history = strcmp(at - 1, OTHER_HISTORY_SUFFIX) == 0;
    return link->is_other_history || *at == '\0';
}

const char *series_file_path(const struct archive_series *series, const struct series_file *file,
                             struct arena *arena)
{
    const char *start = arena_printf(arena, "%s/" POSITION_FORMAT, series->path, file->position.revision,
                                     file->position.index);
    if (file->kind == SERIES_BASE)
        return arena_printf(arena, "%s-%" PRId64 "-%" PRId64 BASE_SUFFIX, start, file->time, file->steady);
    const char *end = file->kind == SERIES_OPEN
                          ? OPEN_SUFFIX
                          : arena_printf(arena, "-" POSITION_FORMAT "-%" PRId64 FINISHED_SUFFIX,
                                         file->end.revision, file->end.index, file->end_steady);
    return arena_printf(arena, "%s-%" PRId64 "-%" PRIx64 "%s", start, file->steady, file->writer, end);
}

const char *series_link_path(const struct archive_series *series, const struct series_link *link,
                             struct arena *arena)
{
    return arena_printf(arena, "%s/" LINK_PREFIX "%08" PRIx64 "-%" PRId64 "%s", series->path, link->id,
                        link->steady, link->is_other_history ? OTHER_HISTORY_SUFFIX : "");
}

/* ---- listing series and their files ---- */

struct error *series_list(struct fs *fs, const char *directory, struct arena *arena,
                          struct archive_series **all, size_t *count)
{
    char *path = arena_strdup(arena, directory);
    for (size_t size = strlen(path); size > 1 && path[size - 1] == '/';) path[--size] = '\0';
    const char *folder = arena_printf(arena, "%s/" SERIES_FOLDER, path);
    struct fs_listing files;
    bool exists;
    *all = NULL;
    *count = 0;
    TRY(fs_exists(fs, folder, &exists));
    TRY(fs_list_in(fs, exists ? folder : path, arena, &files));

    *all = arena_alloc(arena, (files.count + 1) * sizeof(**all));
    for (size_t i = 0; i < files.count; i++)
        if (parse_series(files.names[i], &(*all)[*count])) (*all)[(*count)++].path = files.paths[i];
    if (*count == 0 && !exists && parse_series(path_base_name(path), *all)) (*all)[(*count)++].path = path;
    return NULL;
}

static bool have_same_writer_and_start(const struct series_file *a, const struct series_file *b)
{
    return a->writer == b->writer && series_compare(a->position, a->steady, b->position, b->steady) == 0;
}

/* Orders files by their start. The finished copy of an open file, its twin, comes before it. */
static int compare_files(const void *first, const void *second)
{
    const struct series_file *a = first, *b = second;
    int order = series_compare(a->position, a->steady, b->position, b->steady);
    if (order == 0) order = (a->writer > b->writer) - (a->writer < b->writer);
    return order != 0 ? order : (int)b->kind - (int)a->kind;
}

/* Sets an upper bound for the end of each open file: the start of the same writer's next file. */
static void bound_open_files(struct archive_series *series)
{
    for (struct series_file *file = series->changes, *end = file + series->change_count; file < end; file++) {
        if (file->kind != SERIES_OPEN) continue;
        const struct series_file *later = file + 1;
        while (later < end && (later->writer != file->writer || have_same_writer_and_start(file, later)))
            later++;
        if (later < end) file->end = later->position;
    }
}

struct error *series_list_files(struct fs *fs, struct arena *arena, struct archive_series *series)
{
    struct fs_listing files;
    series->base_count = series->change_count = series->link_count = 0;
    TRY(fs_list_in(fs, series->path, arena, &files));
    series->bases = arena_alloc(arena, (files.count + 1) * sizeof(*series->bases));
    series->changes = arena_alloc(arena, (files.count + 1) * sizeof(*series->changes));
    series->links = arena_alloc(arena, (files.count + 1) * sizeof(*series->links));

    for (size_t i = 0; i < files.count; i++) {
        struct series_file file;
        if (parse_link(files.names[i], &series->links[series->link_count]))
            series->links[series->link_count++].path = files.paths[i];
        if (!parse_file(files.names[i], &file)) continue;
        file.path = files.paths[i];
        *(file.kind == SERIES_BASE ? &series->bases[series->base_count++]
                                   : &series->changes[series->change_count++]) = file;
    }

    qsort(series->changes, series->change_count, sizeof(*series->changes), compare_files);
    bound_open_files(series);
    const struct series_file *first = series->changes;
    if (series->change_count > 0 && changes_compare(first->position, CHANGES_EMPTY) == 0)
        series->bases[series->base_count++] =
            (struct series_file){.position = CHANGES_EMPTY, .steady = first->steady, .time = first->steady};
    qsort(series->bases, series->base_count, sizeof(*series->bases), compare_files);
    return NULL;
}

static void *concatenate(const void *a, size_t *count, const void *b, size_t more, size_t size,
                         struct arena *arena)
{
    uint8_t *all = arena_alloc(arena, (*count + more + 1) * size);
    memcpy(all, a, *count * size);
    memcpy(all + *count * size, b, more * size);
    *count += more;
    return all;
}

void series_merge(struct archive_series *series, const struct archive_series *copy, struct arena *arena)
{
    assert(series->id == copy->id && series->cluster == copy->cluster);
    const size_t size = sizeof(struct series_file);
    series->bases =
        concatenate(series->bases, &series->base_count, copy->bases, copy->base_count, size, arena);
    series->changes =
        concatenate(series->changes, &series->change_count, copy->changes, copy->change_count, size, arena);
    series->links = concatenate(series->links, &series->link_count, copy->links, copy->link_count,
                                sizeof(*copy->links), arena);
    qsort(series->bases, series->base_count, size, compare_files);
    qsort(series->changes, series->change_count, size, compare_files);
}

void series_add_base(struct archive_series *series, const struct series_file *base, struct arena *arena)
{
    assert(base->kind == SERIES_BASE);
    series->bases = concatenate(series->bases, &series->base_count, base, 1, sizeof(*base), arena);
    qsort(series->bases, series->base_count, sizeof(*base), compare_files);
}

uint64_t series_size_of(struct fs *fs, const struct series_file *files, size_t count)
{
    uint64_t sum = 0;
    for (size_t i = 0; i < count; i++) {
        /* Prefer stat to open. A confined member opens files through another process, which is too slow for
         * thousands of files. */
        struct stat status;
        if (fs == fs_real() && files[i].kind == SERIES_FINISHED && stat(files[i].path, &status) == 0)
            sum += (uint64_t)status.st_size;
        else if (files[i].path != NULL)
            sum += fs_size_or_zero(fs, files[i].path);
    }
    return sum;
}

/* Skips locked files, which are still being written. On a file system without locks, it removes them all. Any
 * suffix after ".part" matches, because bolt adds one while it creates a file. */
void series_remove_temporary_files(struct fs *fs, const struct archive_series *series)
{
    char **names;
    size_t count;
    error_free(fs_list(fs, series->path, &names, &count));
    for (size_t i = 0; i < count; i++) {
        if (strncmp(names[i] + strspn(names[i], "0123456789abcdef"), SERIES_PART_SUFFIX,
                    strlen(SERIES_PART_SUFFIX)) != 0)
            continue;
        char *path = mem_printf("%s/%s", series->path, names[i]);
        struct fs_file *file;
        if (call_succeeds(fs_open(fs, path, FS_WRITE, &file)))
            error_free(fs_file_try_lock(file, FS_LOCK_EXCLUSIVE) ? fs_remove_large(fs, path, file)
                                                                 : fs_file_close(file));
        free(path);
    }
    fs_names_free(names, count);
}

bool series_is_leftover(const struct archive_series *series, size_t i)
{
    assert(i < series->change_count);
    const struct series_file *file = &series->changes[i];
    for (; file->kind == SERIES_OPEN && i > 0 && have_same_writer_and_start(file, &series->changes[i - 1]);
         i--)
        if (series->changes[i - 1].kind == SERIES_FINISHED) return true;
    return false;
}

size_t series_first_whole_base(const struct archive_series *series)
{
    struct changes_position start = {0}, reach = {0};
    for (const struct series_file *file = series->changes; file < series->changes + series->change_count;
         file++) {
        if (changes_compare(file->position, reach) > 0) start = file->position;
        if (changes_compare(file->end, reach) > 0) reach = file->end;
    }
    size_t first = 0;
    while (first < series->base_count && changes_compare(series->bases[first].position, start) < 0) first++;
    return first;
}

const struct series_link *series_link_to(const struct archive_series *later,
                                         const struct archive_series *earlier)
{
    for (size_t i = 0; i < later->link_count; i++)
        if (later->links[i].id == earlier->id && later->id != earlier->id) return &later->links[i];
    return NULL;
}

/* ---- files of changes ---- */

void series_compress(struct bytes content, struct buf *out)
{
    size_t room = ZSTD_compressBound(content.size);
    size_t size = ZSTD_compress(buf_reserve(out, room), room, content.data, content.size, COMPRESSION_LEVEL);
    if (ZSTD_isError(size)) abort(); /* compression fails only for lack of memory */
    out->size += size;
}

/* Decompresses into `content`, without trusting the size in the frame header. After an error, `content` has
 * the data before the damage. */
static struct error *decompress(struct bytes packed, struct buf *content)
{
    ZSTD_DStream *stream = ZSTD_createDStream();
    ZSTD_inBuffer in = {packed.data, packed.size, 0};
    size_t left = 1;
    if (stream == NULL) abort();
    for (bool moves = true;
         moves && left != 0 && !ZSTD_isError(left) && content->size <= SERIES_FINISHED_SIZE_MAX;) {
        ZSTD_outBuffer out = {buf_reserve(content, ZSTD_DStreamOutSize()), ZSTD_DStreamOutSize(), 0};
        left = ZSTD_decompressStream(stream, &out, &in);
        content->size += out.pos;
        moves = out.pos > 0 || in.pos < in.size;
    }
    ZSTD_freeDStream(stream);
    if (left == 0) return NULL;
    return error_new(ERROR_CORRUPT, "%s",
                     ZSTD_isError(left)                         ? ZSTD_getErrorName(left)
                     : content->size > SERIES_FINISHED_SIZE_MAX ? "it is too large"
                                                                : "it is truncated");
}

/* Appends the file's bytes from `offset` on. Reopening the file each time makes a network file system check
 * for changes. */
static struct error *read_from(struct fs *fs, const char *path, uint64_t offset, struct buf *content)
{
    struct fs_file *file;
    uint64_t size;
    TRY(fs_open(fs, path, FS_READ, &file));
    struct error *error = fs_file_size(file, &size);
    if (error == NULL && size > CONTENT_MAX)
        error = error_new(ERROR_CORRUPT, "it is too large for a change file");
    if (error == NULL && size < offset) error = error_new(ERROR_TORN, "%s has shrunk", path);
    if (error == NULL && size > offset)
        error =
            fs_file_pread(file, buf_reserve(content, size - offset), size - offset, offset, &content->size);
    error_free(fs_file_close(file));
    return error;
}

struct error *series_read_content(struct fs *fs, const struct series_file *file, uint64_t offset,
                                  struct buf *content)
{
    assert(file->kind != SERIES_BASE);
    if (file->kind == SERIES_OPEN) return read_from(fs, file->path, offset, content);
    struct buf packed = {0};
    struct error *error = read_from(fs, file->path, 0, &packed);
    if (error == NULL) error = decompress(buf_bytes(&packed), content);
    buf_deinit(&packed);
    return error;
}

/* Reads the finished copy of an open file that has disappeared, and frees `error`. Returns `error` if there
 * is no such copy. */
static struct error *read_finished_copy(struct fs *fs, const struct series_file *file, struct buf *content,
                                        struct error *error)
{
    struct arena *arena = arena_new();
    char *folder = fs_parent(file->path);
    struct archive_series series = {.path = folder};
    const struct series_file *twin = NULL;
    error_free(series_list_files(fs, arena, &series));
    for (size_t i = 0; i < series.change_count; i++)
        if (series.changes[i].kind == SERIES_FINISHED && have_same_writer_and_start(file, &series.changes[i]))
            twin = &series.changes[i];
    if (twin != NULL) {
        error_free(error);
        error = series_read_content(fs, twin, 0, content);
    }
    free(folder);
    arena_free(arena);
    return error;
}

static struct error *visit_blocks(const struct archive_series *series, const struct series_file *file,
                                  struct bytes rest, struct changes_file *at, series_visit_block *visit,
                                  void *context)
{
    struct changes_mark mark = {.position = file->position};
    struct bytes entries = BYTES_EMPTY;
    if (at->offset == 0) {
        TRY(changes_read_header(&rest, series->id, &mark, at));
        if (!visit(context, entries, &mark)) return NULL;
    }
    while (rest.size > 0) {
        TRY(changes_read_block(&rest, &entries, &mark, at));
        if (!visit(context, entries, &mark)) return NULL;
    }
    if (file->kind == SERIES_OPEN || changes_compare(mark.position, file->end) == 0) return NULL;
    return error_new(ERROR_CORRUPT, "it does not end where its name says");
}

struct error *series_read_file(struct fs *fs, const struct archive_series *series,
                               const struct series_file *file, struct changes_file *at,
                               series_visit_block *visit, void *context)
{
    struct buf content = {0};
    struct error *unread = series_read_content(fs, file, at->offset, &content);
    if (error_is(unread, ERROR_NOT_FOUND) && file->kind == SERIES_OPEN && at->offset == 0)
        unread = read_finished_copy(fs, file, &content, unread);
    if (unread != NULL && !error_is(unread, ERROR_CORRUPT)) {
        buf_deinit(&content);
        return unread;
    }
    struct error *error = visit_blocks(series, file, buf_bytes(&content), at, visit, context);
    buf_deinit(&content);
    if (unread != NULL || (error_is(error, ERROR_TORN) && file->kind == SERIES_OPEN)) {
        error_free(error);
        error = unread;
    }
    if (error_is(error, ERROR_TORN)) error->kind = ERROR_CORRUPT;
    return error == NULL ? NULL : error_wrap(error, "%s", file->path);
}

static bool keep_mark(void *context, struct bytes entries, const struct changes_mark *mark)
{
    (void)entries;
    struct changes_mark *last = context;
    last->digest = mark->digest;
    if (mark->time != 0) *last = *mark;
    return true;
}

struct error *series_check_file(struct fs *fs, const struct archive_series *series,
                                const struct series_file *file)
{
    struct series_end end = {0};
    return series_read_file(fs, series, file, &end.at, keep_mark, &end.mark);
}

static struct error *read_new_blocks(struct fs *fs, const struct archive_series *series,
                                     const struct series_file *file, struct series_end *end)
{
    if (end->at.offset == 0)
        end->mark = (struct changes_mark){file->position, file->steady, .steady = file->steady};
    return series_read_file(fs, series, file, &end->at, keep_mark, &end->mark);
}

/* If reading on from the saved offset fails, starts again at the beginning: a copy may have replaced the
 * file. */
struct error *series_read_end(struct fs *fs, const struct archive_series *series,
                              const struct series_file *file, struct series_end *end)
{
    bool continues = end->at.offset > 0;
    struct error *error = read_new_blocks(fs, series, file, end);
    if (error != NULL && continues) {
        error_free(error);
        *end = (struct series_end){0};
        error = read_new_blocks(fs, series, file, end);
    }
    end->is_damaged = error_is(error, ERROR_CORRUPT);
    if (!end->is_damaged && !error_is(error, ERROR_NOT_FOUND)) return error;
    error_free(error);
    return NULL;
}

struct error *series_find_end(struct fs *fs, const struct archive_series *series, struct changes_mark *mark)
{
    *mark = (struct changes_mark){0};
    for (size_t i = series->change_count; i-- > 0;) {
        const struct series_file *file = &series->changes[i];
        struct series_end end = {0};
        if (series_compare(file->end, file->end_steady, mark->position, mark->steady) <= 0) continue;
        TRY(series_read_end(fs, series, file, &end));
        if (series_compare_marks(&end.mark, mark) > 0) *mark = end.mark;
    }
    return NULL;
}
