#include "archive/format/writer.h"

#include "archive/format/rows.h"
#include "base/duration.h"
#include "base/memory.h"
#include "fs/files.h"
#include "member/datadir.h"
#include "member/snapshot_file.h"

#include <assert.h>
#include <inttypes.h>
#include <stdlib.h>

#define FILE_AGE_MAX (10 * MINUTE)
/* An open file is an orphan once the series has gone on for this long without it. */
#define ORPHAN_AFTER (3 * SECOND)

enum {
    FILE_SIZE_MAX = 16 << 20, /* writers and readers hold a whole file in memory */
    OPEN_FILES_READ = 16, /* how many of the newest open files are read; format 1 never finished its files */
    LINKS_MAX = 8,
    FORMER_FILES_MAX = 16, /* the most files of an earlier series that one call finishes */
};

struct writer_known_end {
    struct series_file file; /* identifies the open file; its `path` must not be used */
    struct series_end end;
};

struct writer_file {
    struct series_file file; /* identifies the file; its `path` is not set */
    struct fs_file *handle;
    struct buf content;
    struct series_end end;
    int64_t changed_at; /* the steady time of the file's first entry; 0: none yet */
};

static struct writer *writer_new(const struct writer_config *config, const struct archive_series *series,
                                 int64_t clock)
{
    struct writer *writer = mem_zalloc(1, sizeof(*writer));
    writer->config = *config;
    writer->clock = clock;
    writer->file_size = FILE_SIZE_MAX;
    writer->arena = arena_new();
    writer->listing = arena_new();
    writer->scratch = arena_new();
    writer->series = (struct archive_series){
        .path = series->path == NULL ? series_path(config->directory, series, writer->arena)
                                     : arena_strdup(writer->arena, series->path),
        .created = series->created,
        .cluster = series->cluster,
        .id = series->id,
        .is_from_api = series->is_from_api,
    };
    return writer;
}

static void drop_file(struct writer *writer)
{
    if (writer->open == NULL) return;
    if (writer->open->handle != NULL) error_free(fs_file_close(writer->open->handle));
    writer->spare = writer->open->content;
    if (writer->spare.size < FILE_SIZE_MAX / 2) buf_deinit(&writer->spare);
    buf_clear(&writer->spare);
    free(writer->open);
    writer->open = NULL;
}

void writer_free(struct writer *writer)
{
    if (writer == NULL) return;
    drop_file(writer);
    buf_deinit(&writer->spare);
    arena_free(writer->arena);
    arena_free(writer->listing);
    arena_free(writer->scratch);
    free(writer->known);
    free(writer);
}

static const char *path_of(struct writer *writer, const struct series_file *file)
{
    return series_file_path(&writer->series, file, writer->scratch);
}

/* Forces the next refresh to list the folder. Not every file system updates a folder's timestamps for a new
 * file. */
static void expire_listing(struct writer *writer)
{
    writer->watch = (struct folder_watch){0};
}

static bool is_same_file(const struct series_file *a, const struct series_file *b)
{
    return a->kind == b->kind && a->writer == b->writer &&
           series_compare(a->position, a->steady, b->position, b->steady) == 0;
}

/* ---- finishing open files by compressing them ---- */

const char *writer_part_path(struct writer *writer)
{
    return arena_printf(writer->scratch, "%s/%" PRIx64 "%" PRIx64 SERIES_PART_SUFFIX, writer->series.path,
                        writer->config.id, (uint64_t)++writer->steady);
}

static struct error *write_whole(struct writer *writer, const char *path, struct bytes content)
{
    struct fs *fs = writer->config.fs;
    const char *part = writer_part_path(writer);
    struct fs_output output = {.is_uncached = true};
    TRY(fs_open(fs, part, FS_WRITE | FS_CREATE | FS_EXCLUSIVE, &output.file));
    error_free(fs_file_lock(output.file, FS_LOCK_EXCLUSIVE));
    struct error *error = fs_output_write(&output, content.data, content.size);
    if (error == NULL) error = fs_file_sync(output.file);
    error_free(fs_file_close(output.file));
    if (error == NULL) error = fs_rename(fs, part, path);
    if (error != NULL) error_free(fs_remove(fs, part));
    return error != NULL ? error : fs_sync_directory(fs, writer->series.path);
}

/* Replaces an open file by a compressed one. The name follows from the content, so two writers may both do this. */
static struct error *compress_open_file(struct writer *writer, const struct series_file *open,
                                        struct bytes content, const struct changes_mark *end)
{
    assert(open->kind == SERIES_OPEN);
    struct series_file file = *open;
    struct buf packed = {0};
    if (content.size > SERIES_FINISHED_SIZE_MAX)
        return error_new(ERROR_LIMIT, "a change file is too large to be compressed");
    expire_listing(writer);
    file.kind = SERIES_FINISHED;
    file.end = end->position;
    file.end_steady = end->steady;
    series_compress(content, &packed);
    struct error *error = write_whole(writer, path_of(writer, &file), buf_bytes(&packed));
    buf_deinit(&packed);
    if (error == NULL) error_free(fs_remove(writer->config.fs, path_of(writer, open)));
    return error;
}

/* Whether the open file on disk is still the one that we write. Comparing sizes is enough: a copy put in its
 * place is shorter, at the latest after the next block. */
static bool is_open_file_intact(struct writer *writer)
{
    const struct writer_file *open = writer->open;
    return fs_size_or_zero(writer->config.fs, path_of(writer, &open->file)) == open->content.size;
}

static bool reaches(struct writer *writer, const struct series_file *file, struct changes_position position)
{
    struct series_end end = {0};
    if (changes_compare(file->end, position) < 0) return false;
    return file->kind == SERIES_FINISHED ||
           !call_succeeds(series_read_end(writer->config.fs, &writer->series, file, &end)) ||
           changes_compare(end.mark.position, position) >= 0;
}

/* Fails if the changes on disk end before `start`, so that a file which begins there would follow a hole. */
static struct error *require_no_hole_before(struct writer *writer, struct changes_position start)
{
    struct archive_series series = writer->series;
    if (!call_succeeds(series_list_files(writer->config.fs, writer->scratch, &series)) ||
        series.change_count == 0)
        return NULL;
    for (size_t i = series.change_count; i-- > 0;)
        if (reaches(writer, &series.changes[i], start)) return NULL;

    expire_listing(writer);
    return error_new(ERROR_UNAVAILABLE, "%s has lost its last changes, or was replaced by an older copy",
                     series.path);
}

struct error *writer_finish(struct writer *writer)
{
    const struct writer_file *open = writer->open;
    if (open == NULL) return NULL;
    struct error *error =
        is_open_file_intact(writer) ? NULL : require_no_hole_before(writer, open->file.position);
    if (error != NULL) {
        drop_file(writer);
        return error;
    }

    TRY(compress_open_file(writer, &open->file, buf_bytes(&open->content), &open->end.mark));
    drop_file(writer);
    return NULL;
}

/* Finishes the open file. If that fails, the file stays behind, and is finished later as an orphan. */
static void finish_or_leave(struct writer *writer)
{
    error_free(writer_finish(writer));
    drop_file(writer);
}

static struct series_end *known_end(const struct writer *writer, const struct series_file *file)
{
    for (size_t i = 0; i < writer->known_count; i++)
        if (is_same_file(&writer->known[i].file, file)) return &writer->known[i].end;
    return NULL;
}

static bool is_own_open_file(const struct writer *writer, const struct series_file *file)
{
    return writer->open != NULL && is_same_file(&writer->open->file, file);
}

/* Whether a later file starts at `end`, the last mark of changes[i]. If so, any bytes after that mark are not
 * needed. */
static bool is_continued(const struct archive_series *series, size_t i, const struct changes_mark *end)
{
    while (++i < series->change_count)
        if (changes_compare(series->changes[i].position, end->position) == 0 &&
            series->changes[i].steady > end->steady)
            return true;
    return false;
}

static struct error *finish_orphan(struct writer *writer, size_t i, bool *is_done)
{
    assert(!is_own_open_file(writer, &writer->series.changes[i]));
    struct fs *fs = writer->config.fs;
    const struct series_file *file = &writer->series.changes[i], *twin = file - (i > 0);
    const struct series_end *known = known_end(writer, file);
    struct series_end end = known != NULL ? *known : (struct series_end){0};
    if (known == NULL) TRY(series_read_end(fs, &writer->series, file, &end));
    bool is_leftover = series_is_leftover(&writer->series, i) &&
                       series_compare(end.mark.position, end.mark.steady, twin->end, twin->end_steady) <= 0;
    bool is_abandoned =
        file->writer == writer->config.id || end.mark.steady + ORPHAN_AFTER < writer->tail.steady;
    *is_done = is_leftover || (is_abandoned && end.at.offset > 0 &&
                               (!end.is_damaged || is_continued(&writer->series, i, &end.mark)));
    if (is_leftover) error_free(fs_remove(fs, file->path));
    if (is_leftover || !*is_done) return NULL;
    struct buf content = {0};
    struct error *error = series_read_content(fs, file, 0, &content);
    if (error == NULL && content.size >= end.at.offset)
        error = compress_open_file(writer, file, bytes_of(content.data, end.at.offset), &end.mark);
    buf_deinit(&content);
    return error;
}

struct error *writer_finish_orphan(struct writer *writer)
{
    bool is_done = false;
    for (size_t i = writer->series.change_count; i-- > 0 && !is_done;)
        if (writer->series.changes[i].kind == SERIES_OPEN &&
            !is_own_open_file(writer, &writer->series.changes[i]))
            TRY(finish_orphan(writer, i, &is_done));
    return NULL;
}

/* ---- finding the end of the series ---- */

size_t writer_block_size(const struct writer *writer)
{
    return writer->file_size < FILE_SIZE_MAX ? writer->file_size : FILE_SIZE_MAX;
}

static bool is_due_to_finish(const struct writer *writer)
{
    const struct writer_file *open = writer->open;
    return open->content.size >= writer_block_size(writer) ||
           writer->steady - open->file.steady >= FILE_AGE_MAX ||
           (writer->config.file_age > 0 && open->changed_at > 0 &&
            writer->steady - open->changed_at >= writer->config.file_age);
}

/* Reads where the newest open files end, which their names do not say. */
static struct error *read_open_files(struct writer *writer, struct writer_known_end *known, size_t *count)
{
    for (size_t i = writer->series.change_count; i-- > 0 && *count < OPEN_FILES_READ;) {
        struct series_file *file = &writer->series.changes[i];
        if (file->kind != SERIES_OPEN) continue;
        const struct series_end *before =
            is_own_open_file(writer, file) ? &writer->open->end : known_end(writer, file);
        struct series_end end = before != NULL ? *before : (struct series_end){0};
        if (!is_own_open_file(writer, file))
            TRY(series_read_end(writer->config.fs, &writer->series, file, &end));
        file->end = end.mark.position;
        file->end_steady = end.mark.steady;
        known[(*count)++] = (struct writer_known_end){*file, end};
    }
    return NULL;
}

static const struct series_file *furthest_file(const struct archive_series *series)
{
    assert(series->change_count > 0);
    const struct series_file *best = &series->changes[series->change_count - 1];
    for (const struct series_file *file = series->changes; file < series->changes + series->change_count;
         file++) {
        int order = series_compare(file->end, file->end_steady, best->end, best->end_steady);
        if (file->end_steady != INT64_MAX && (order > 0 || (order == 0 && file->writer < best->writer)))
            best = file;
    }
    return best;
}

static struct error *find_tail(struct writer *writer)
{
    struct writer_known_end *known = mem_alloc(OPEN_FILES_READ * sizeof(*known));
    size_t count = 0;
    struct error *error = read_open_files(writer, known, &count);
    free(writer->known);
    writer->known = known;
    writer->known_count = count;
    if (error != NULL) return error;
    const struct series_file *last = furthest_file(&writer->series);
    struct series_end end = {.mark = writer->tail};
    if (last->kind == SERIES_OPEN && known_end(writer, last) != NULL)
        end = *known_end(writer, last);
    else if (series_compare(last->end, last->end_steady, end.mark.position, end.mark.steady) != 0)
        TRY(series_read_end(writer->config.fs, &writer->series, last, &end));
    writer->tail = end.mark;
    writer->is_tail_torn = end.is_damaged;
    writer->has_tail = last->writer == writer->config.id;
    if (writer->steady < writer->tail.steady) writer->steady = writer->tail.steady;
    return NULL;
}

/* Whether an open file that could be read is gone, as when another writer has finished it. */
static bool has_lost_file(struct writer *writer)
{
    bool exists = true;
    for (size_t i = 0; i < writer->known_count && exists; i++)
        if (!call_succeeds(fs_exists(writer->config.fs, path_of(writer, &writer->known[i].file), &exists)))
            return true;
    return !exists;
}

static struct error *update_listing(struct writer *writer)
{
    struct fs *fs = writer->config.fs;
    if (writer->open != NULL && !is_open_file_intact(writer)) TRY(writer_finish(writer));
    if (writer->open != NULL && is_due_to_finish(writer)) finish_or_leave(writer);
    if (!folder_watch_is_due(&writer->watch, folder_watch_stamp(fs, writer->series.path, 0), writer->clock) &&
        !has_lost_file(writer))
        return NULL;

    arena_reset(writer->listing);
    TRY(series_list_files(fs, writer->listing, &writer->series));
    if (writer->series.change_count > 0) return NULL;
    return error_new(ERROR_NOT_FOUND, "%s has no change files", writer->series.path);
}

struct error *writer_refresh(struct writer *writer, int64_t clock)
{
    writer->steady += clock - writer->clock;
    writer->clock = clock;
    arena_reset(writer->scratch);

    struct error *error = update_listing(writer);
    if (error == NULL) return find_tail(writer);
    writer->series.base_count = writer->series.change_count = writer->series.link_count = 0;
    expire_listing(writer);
    return error;
}

/* ---- appending changes ---- */

static struct error *open_file(struct writer *writer, int64_t steady)
{
    assert(writer->open == NULL && writer->spare.size == 0);
    struct writer_file *open = writer->open = mem_zalloc(1, sizeof(*open));
    open->file =
        (struct series_file){NULL, SERIES_OPEN, writer->tail.position, steady, .writer = writer->config.id};
    expire_listing(writer);
    open->content = writer->spare;
    writer->spare = (struct buf){0};
    changes_write_header(&open->content, writer->series.id, &writer->tail, &open->end.at);
    return fs_open(writer->config.fs, path_of(writer, &open->file), FS_WRITE | FS_CREATE | FS_EXCLUSIVE,
                   &open->handle);
}

/* Writes the open file from `offset` on. Syncs if the block advances the position, because the next file may
 * begin there. A block that only records a time is safe to lose. */
static struct error *write_from(struct writer *writer, size_t offset, bool moves)
{
    assert(writer->open->handle != NULL && offset < writer->open->content.size);
    const struct writer_file *open = writer->open;
    TRY(fs_file_pwrite(open->handle, open->content.data + offset, open->content.size - offset, offset));
    if (offset == 0 || moves) TRY(fs_file_sync_data(open->handle));
    return offset == 0 ? fs_sync_directory(writer->config.fs, writer->series.path) : NULL;
}

/* Undoes a failed append. After a failed sync, the block could be read although it may not be on the disk. */
static void undo_append(struct writer *writer, size_t offset, const struct series_end *before)
{
    assert(offset == 0 || offset == before->at.offset);
    struct writer_file *open = writer->open;
    if (offset == 0) {
        if (open->handle != NULL) error_free(fs_remove(writer->config.fs, path_of(writer, &open->file)));
        drop_file(writer);
        return;
    }
    error_free(fs_file_truncate(open->handle, offset));
    open->content.size = offset;
    open->end = *before;
    finish_or_leave(writer);
}

static struct changes_mark stamp_mark(struct writer *writer, struct changes_mark mark)
{
    const struct changes_position seen = writer->checksum.position;
    bool is_reached = seen.revision <= mark.position.revision &&
                      (writer->config.is_from_api || seen.index <= mark.position.index);
    mark.steady = ++writer->steady;
    mark.checksum = is_reached && seen.revision >= writer->tail.checksum.position.revision
                        ? writer->checksum
                        : writer->tail.checksum;
    return mark;
}

/* Whether the series ends with a mark that this process wrote. */
static bool wrote_last_mark(const struct writer *writer)
{
    return writer->has_tail && writer->tail.steady == writer->marked_at;
}

void writer_pause(struct writer *writer)
{
    if (writer->open != NULL) finish_or_leave(writer);
    writer->marked_at = 0;
}

/* Begins a new file that continues this writer's previous one. Its first block repeats the last mark; see
 * changes_repeats. */
static struct error *continue_file(struct writer *writer)
{
    struct changes_mark repeat = writer->tail;
    repeat.steady++;
    struct error *error = open_file(writer, repeat.steady);
    changes_write_block(&writer->open->content, BYTES_EMPTY, &repeat, &writer->open->end.at);
    return error;
}

struct error *writer_append(struct writer *writer, struct bytes entries, const struct changes_mark *unstamped)
{
    if (entries.size > UINT32_MAX) return error_new(ERROR_LIMIT, "a single change is larger than 4 GiB");
    if (writer->open != NULL && !is_open_file_intact(writer)) TRY(writer_finish(writer));
    if (writer->open != NULL && (is_due_to_finish(writer) || changes_compare(writer->open->end.mark.position,
                                                                             writer->tail.position) != 0))
        finish_or_leave(writer);
    if (writer->open == NULL) TRY(require_no_hole_before(writer, writer->tail.position));

    size_t offset = writer->open == NULL ? 0 : writer->open->content.size;
    bool continues = offset == 0 && wrote_last_mark(writer);
    if (continues) writer->steady++; /* leave one tick for the repeated mark of continue_file */
    const struct changes_mark mark = stamp_mark(writer, *unstamped);
    struct error *error = NULL;
    if (offset == 0) error = continues ? continue_file(writer) : open_file(writer, mark.steady);
    struct writer_file *open = writer->open;
    const struct series_end before = open->end;
    changes_write_block(&open->content, entries, &mark, &open->end.at);
    assert(open->end.at.offset == open->content.size);
    if (error == NULL)
        error = write_from(writer, offset, changes_compare(mark.position, writer->tail.position) != 0);
    if (error != NULL) {
        undo_append(writer, offset, &before);
        return error;
    }

    if (open->changed_at == 0 && entries.size > 0) open->changed_at = mark.steady;
    writer->written += open->content.size - offset;
    writer->tail = open->end.mark = mark;
    writer->marked_at = mark.steady;
    writer->has_tail = true;
    writer->is_tail_torn = false;
    return is_open_file_intact(writer) ? NULL : writer_finish(writer);
}

/* ---- opening and creating a series ---- */

static struct error *finish_opening(struct writer *opened, struct error *error, struct writer **writer)
{
    if (error == NULL) error = writer_refresh(opened, opened->clock);
    if (error == NULL)
        *writer = opened;
    else
        writer_free(opened);
    return error;
}

struct error *writer_open(const struct writer_config *config, const struct archive_series *series,
                          int64_t clock, struct writer **writer)
{
    return finish_opening(writer_new(config, series, clock), NULL, writer);
}

static void finish_series(const struct writer *writer, const struct archive_series *series,
                          const struct series_link *link)
{
    struct writer *former = writer_new(&writer->config, series, writer->clock);
    bool has_finished = true;
    for (int round = 0; has_finished && round < FORMER_FILES_MAX; round++) {
        struct error *error = writer_refresh(former, former->clock);
        has_finished = false;
        bool has_ended = error == NULL &&
                         (former->tail.steady <= link->steady || series->cluster == writer->config.cluster);
        former->tail.steady = INT64_MAX; /* so every open file is an orphan */
        for (size_t i = former->series.change_count; has_ended && error == NULL && !has_finished && i-- > 0;)
            if (former->series.changes[i].kind == SERIES_OPEN)
                error = finish_orphan(former, i, &has_finished);
        error_free(error);
    }
    writer_free(former);
}

void writer_finish_earlier_series(struct writer *writer)
{
    struct archive_series *all;
    size_t count;
    error_free(series_list(writer->config.fs, writer->config.directory, writer->scratch, &all, &count));
    for (size_t i = 0; i < count; i++) {
        const struct series_link *link = series_link_to(&writer->series, &all[i]);
        if (link != NULL) finish_series(writer, &all[i], link);
    }
}

/* Creates a link file that records where `earlier` ends. Does nothing if that series cannot be read. */
static struct error *add_link(struct writer *writer, struct archive_series *earlier)
{
    struct fs *fs = writer->config.fs;
    struct changes_mark end = {0};
    error_free(series_list_files(fs, writer->scratch, earlier));
    error_free(series_find_end(fs, earlier, &end));
    if (end.steady == 0) return NULL;

    /* If the revision has fallen below the earlier series' end, mark the link as leading to another history.
     * The new series' first files show that too, but retention removes them. */
    bool has_fallen = writer->tail.position.revision < end.position.revision;
    const struct series_link link = {NULL, earlier->id, end.steady,
                                     writer->config.has_other_history || has_fallen};
    return fs_create_file(fs, series_link_path(&writer->series, &link, writer->scratch));
}

static struct error *create_files(struct writer *writer, struct archive_series *all, size_t count,
                                  const struct changes_mark *start)
{
    writer->tail = *start;
    writer->steady = start->time;
    TRY(datadir_make_folder(writer->config.fs, writer->series.path));
    for (size_t i = count > LINKS_MAX ? count - LINKS_MAX : 0; i < count; i++) TRY(add_link(writer, &all[i]));
    return writer_append(writer, BYTES_EMPTY, start);
}

struct error *writer_create(const struct writer_config *config, uint32_t id, const struct changes_mark *start,
                            int64_t clock, struct writer **writer)
{
    assert(id % 2 == 1); /* even ids name the branches of a fork */
    struct archive_series *all, series = {
                                    .created = start->time / SECOND * SECOND,
                                    .cluster = config->cluster,
                                    .id = id,
                                    .is_from_api = config->is_from_api,
                                };
    struct arena *arena = arena_new();
    size_t count;
    error_free(series_list(config->fs, config->directory, arena, &all, &count));
    if (count > 0 && all[count - 1].created >= series.created)
        series.created = all[count - 1].created + SECOND;
    struct writer *created = writer_new(config, &series, clock);
    struct error *error = create_files(created, all, count, start);
    if (error != NULL) error_free(fs_remove_tree(config->fs, created->series.path));
    arena_free(arena);
    return finish_opening(created, error, writer);
}

/* ---- writing base snapshots ---- */

struct error *writer_begin_base(struct writer *writer, struct fs_file **file)
{
    /* End the change file here, so that retention can remove it together with the previous base. */
    if (writer->series.base_count > 0) finish_or_leave(writer);
    series_remove_temporary_files(writer->config.fs, &writer->series);
    writer->part = arena_strdup(writer->arena, writer_part_path(writer));
    TRY(fs_open(writer->config.fs, writer->part, FS_WRITE | FS_CREATE | FS_EXCLUSIVE, file));
    error_free(fs_file_lock(*file, FS_LOCK_EXCLUSIVE));
    return NULL;
}

static struct error *verify_and_rename_base(struct writer *writer, struct changes_mark *mark)
{
    struct fs *fs = writer->config.fs;
    const struct archive_series *series = &writer->series;
    struct changes_mark found;
    TRY(snapshot_file_verify_uncached(fs, writer->part));
    TRY(rows_read_file_mark(fs, writer->part, &found));
    mark->position.revision = found.position.revision;
    mark->digest = found.digest;
    if (series->change_count > 0 && found.position.revision < series->changes[0].position.revision)
        return error_new(ERROR_UNAVAILABLE, "the snapshot is from a member that lags behind");
    const struct series_file base = {.position = mark->position, .steady = mark->steady, .time = mark->time};
    expire_listing(writer);
    TRY(fs_rename(fs, writer->part, path_of(writer, &base)));
    return fs_sync_directory(fs, series->path);
}

struct error *writer_end_base(struct writer *writer, struct fs_file *file, struct error *error,
                              struct changes_mark *mark)
{
    assert(file != NULL && writer->part != NULL);
    error_free(fs_file_close(file)); /* close first: on SMB, the lock would block the verification */
    if (error == NULL && writer->config.is_from_api)
        error = snapshot_file_clear_free_pages(writer->config.fs, writer->part);
    if (error == NULL) error = verify_and_rename_base(writer, mark);
    if (error != NULL) error_free(fs_remove(writer->config.fs, writer->part));
    return error;
}
