#include "archive/writer.h"

#include "archive/rows.h"
#include "base/duration.h"
#include "base/memory.h"
#include "fs/space.h"
#include "member/datadir.h"
#include "member/snapshot_file.h"

#include <inttypes.h>
#include <stdlib.h>

#define PART ".part"

/* Readers hold a file in memory, and only whole files are removed. */
#define FILE_AGE_MAX (6 * HOUR)
enum { FILE_SIZE_MAX = 16 << 20, FILES_PER_LIMIT = 16 };

static struct writer *writer_new(const struct writer_config *config, const struct archive_series *series)
{
    struct writer *writer = mem_zalloc(1, sizeof(*writer));
    writer->config = *config;
    writer->arena = arena_new();
    writer->listing = arena_new();
    writer->series = (struct archive_series){
        .path = series->path == NULL ? series_path(config->directory, series, writer->arena)
                                     : arena_printf(writer->arena, "%s", series->path),
        .created = series->created,
        .cluster = series->cluster,
        .id = series->id,
        .is_from_api = series->is_from_api,
    };
    return writer;
}

static void close_file(struct writer *writer)
{
    if (writer->file == NULL) return;
    fs_file_advise(writer->file, 0, INT64_MAX, FS_DONT_NEED);
    error_free(fs_file_close(writer->file));
    writer->file = NULL;
}

void writer_free(struct writer *writer)
{
    if (writer == NULL) return;
    close_file(writer);
    arena_free(writer->arena);
    arena_free(writer->listing);
    free(writer->ends);
    free(writer);
}

/* ---- the tail ---- */

static struct series_end *end_of(struct writer *writer, uint64_t id)
{
    for (size_t i = 0; i < writer->end_count; i++)
        if (writer->ends[i].file.writer == id) return &writer->ends[i];
    writer->ends = mem_realloc(writer->ends, (writer->end_count + 1) * sizeof(*writer->ends));
    writer->ends[writer->end_count] = (struct series_end){.file.writer = id};
    return &writer->ends[writer->end_count++];
}

static bool is_open(struct writer *writer, const struct series_file *file)
{
    return writer->file != NULL && file->writer == writer->config.id &&
           file->time == end_of(writer, file->writer)->file.time;
}

static struct error *find_tail(struct writer *writer)
{
    const struct archive_series *series = &writer->series;
    struct changes_mark tail = {0};
    uint64_t author = 0;
    bool has_file = false;
    for (size_t i = 0; i < series->change_count; i++) {
        const struct series_file *file = &series->changes[i];
        if (series_is_superseded(series, i, SERIES_NO_LIMIT)) continue;
        struct series_end *end = end_of(writer, file->writer);
        if (is_open(writer, file))
            has_file = true;
        else
            TRY(series_read_end(writer->config.fs, series, file, end));
        int order = series_compare_marks(&end->mark, &tail);
        if (order < 0 || (order == 0 && file->writer > author)) continue;
        tail = end->mark;
        author = file->writer;
    }
    if (!has_file) close_file(writer); /* somebody has removed it */
    writer->tail = tail;
    writer->has_tail = author == writer->config.id;
    return NULL;
}

struct error *writer_look(struct writer *writer)
{
    arena_reset(writer->listing);
    struct error *error = series_list_files(writer->config.fs, writer->listing, &writer->series);
    if (error == NULL && writer->series.change_count == 0)
        error = error_new(ERROR_NOT_FOUND, "%s has no files of changes", writer->series.path);
    if (error == NULL) error = find_tail(writer);
    if (error != NULL) close_file(writer);
    return error;
}

/* ---- changes ---- */

static struct error *write_block(struct writer *writer, struct buf *head, struct bytes entries,
                                 const struct changes_mark *mark, struct series_end *end)
{
    uint64_t offset = end->at.offset - head->size;
    bool is_first = offset == 0;
    changes_write_block(head, entries, mark, &end->at);
    end->mark = *mark;
    TRY(fs_file_pwrite(writer->file, head->data, head->size, offset));
    if (entries.size > 0) TRY(fs_file_pwrite(writer->file, entries.data, entries.size, offset + head->size));
    writer->written += head->size + entries.size;
    /* A mere time may be lost. A position may not, because the next file can begin there. */
    if (is_first || changes_compare(mark->position, writer->tail.position) != 0)
        TRY(fs_file_sync_data(writer->file));
    return is_first ? fs_sync_directory(writer->config.fs, writer->series.path) : NULL;
}

static struct error *write_file(struct writer *writer, struct bytes entries, const struct changes_mark *mark,
                                struct series_end *end)
{
    struct fs *fs = writer->config.fs;
    struct buf head = {0};
    /* The time orders this writer's files that begin at one position, whatever the clock does. */
    int64_t time = mark->time > end->file.time ? mark->time : end->file.time + 1;
    if (writer->tail.time > end->file.time && writer->tail.time < time) time = writer->tail.time;
    end->file = (struct series_file){NULL, writer->tail.position, time, writer->config.id};
    const char *path = series_file_path(&writer->series, &end->file, false, writer->listing);
    TRY(fs_open(fs, path, FS_WRITE | FS_CREATE | FS_EXCLUSIVE, &writer->file));
    changes_write_header(&head, writer->series.id, writer->tail.position, &end->at);
    struct error *error = write_block(writer, &head, entries, mark, end);
    if (error != NULL) error_free(fs_remove(fs, path));
    buf_deinit(&head);
    return error;
}

static bool may_continue(const struct writer *writer, const struct series_end *end, int64_t now)
{
    uint64_t share = writer->config.bytes_max / FILES_PER_LIMIT;
    return changes_compare(end->mark.position, writer->tail.position) == 0 &&
           end->at.offset < (share < FILE_SIZE_MAX ? share : FILE_SIZE_MAX) &&
           now - end->file.time < FILE_AGE_MAX;
}

struct error *writer_append(struct writer *writer, struct bytes entries, const struct changes_mark *mark)
{
    struct series_end *own = end_of(writer, writer->config.id), end = *own;
    struct buf head = {0};
    if (entries.size > UINT32_MAX) return error_new(ERROR_LIMIT, "a single change has more than 4 GiB");
    if (!may_continue(writer, &end, mark->time)) close_file(writer);
    struct error *error = writer->file == NULL ? write_file(writer, entries, mark, &end)
                                               : write_block(writer, &head, entries, mark, &end);
    buf_deinit(&head);
    if (error != NULL) {
        /* After a failed sync the block can be read, but may not be on the disk. */
        if (writer->file != NULL && end.file.time == own->file.time)
            error_free(fs_file_truncate(writer->file, own->at.offset));
        close_file(writer);
        return error;
    }
    *own = end;
    writer->tail = *mark;
    writer->has_tail = true;
    return NULL;
}

/* ---- opening ---- */

static struct error *finish_opening(struct writer *opened, struct error *error, struct writer **writer)
{
    if (error == NULL) error = writer_look(opened);
    if (error == NULL)
        *writer = opened;
    else
        writer_free(opened);
    return error;
}

struct error *writer_open(const struct writer_config *config, const struct archive_series *series,
                          struct writer **writer)
{
    return finish_opening(writer_new(config, series), NULL, writer);
}

struct error *writer_create(const struct writer_config *config, uint32_t id, const struct changes_mark *start,
                            struct writer **writer)
{
    const struct archive_series series = {
        .created = start->time,
        .cluster = config->cluster,
        .id = id,
        .is_from_api = config->is_from_api,
    };
    struct writer *created = writer_new(config, &series);
    created->tail = *start;
    struct error *error = datadir_make_folder(config->fs, created->series.path);
    if (error == NULL) error = writer_append(created, BYTES_EMPTY, start);
    if (error != NULL) error_free(fs_remove_tree(config->fs, created->series.path));
    return finish_opening(created, error, writer);
}

/* ---- bases ---- */

static const char *part_path(struct writer *writer)
{
    return arena_printf(writer->listing, "%s/%" PRIx64 PART, writer->series.path, writer->config.id);
}

/* Removes those that killed writers have left. Not every file system has locks. */
static void remove_parts(struct writer *writer)
{
    struct fs *fs = writer->config.fs;
    char **names;
    size_t count;
    error_free(fs_list(fs, writer->series.path, &names, &count));
    for (size_t i = 0; i < count; i++) {
        if (strcmp(names[i] + strspn(names[i], "0123456789abcdef"), PART) != 0) continue;
        const char *path = arena_printf(writer->listing, "%s/%s", writer->series.path, names[i]);
        struct fs_file *file;
        struct error *error = fs_open(fs, path, FS_WRITE, &file);
        if (error == NULL) error = fs_file_lock(file, FS_LOCK_EXCLUSIVE);
        if (!error_is(error, ERROR_LOCKED)) error_free(fs_remove(fs, path));
        if (file != NULL) error_free(fs_file_close(file));
        error_free(error);
    }
    fs_names_free(names, count);
}

struct error *writer_begin_base(struct writer *writer, uint64_t size, uint64_t reserve, struct fs_file **file)
{
    remove_parts(writer);
    TRY(space_require(writer->config.fs, writer->series.path, size, reserve));
    TRY(fs_open(writer->config.fs, part_path(writer), FS_WRITE | FS_CREATE | FS_TRUNCATE, file));
    error_free(fs_file_lock(*file, FS_LOCK_EXCLUSIVE));
    return NULL;
}

static struct error *name_base(struct writer *writer, const char *part, struct changes_position *position,
                               int64_t time)
{
    struct fs *fs = writer->config.fs;
    const struct archive_series *series = &writer->series;
    struct changes_mark mark;
    struct fs_file *file;
    TRY(snapshot_file_verify(fs, part, false));
    TRY(rows_read_file_mark(fs, part, &mark));
    position->revision = mark.position.revision;
    if (series->change_count > 0 && position->revision < series->changes[0].position.revision)
        return error_new(ERROR_UNAVAILABLE, "the snapshot is from a member that lags behind");
    TRY(fs_open(fs, part, FS_READ, &file));
    fs_file_advise(file, 0, INT64_MAX, FS_DONT_NEED); /* it must not push the database out of the cache */
    error_free(fs_file_close(file));
    const struct series_file base = {.position = *position, .time = time};
    TRY(fs_rename(fs, part, series_file_path(series, &base, true, writer->listing)));
    return fs_sync_directory(fs, series->path);
}

struct error *writer_end_base(struct writer *writer, struct fs_file *file, struct error *error,
                              struct changes_position *position, int64_t time)
{
    const char *part = part_path(writer);
    error_free(fs_file_close(file)); /* on SMB, its lock would keep out the verification */
    if (error == NULL) error = name_base(writer, part, position, time);
    if (error != NULL) error_free(fs_remove(writer->config.fs, part));
    return error;
}
