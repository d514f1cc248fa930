#include "archive/ship/ship_queue.h"

#include "archive/format/named_point.h"
#include "archive/format/rule_copies.h"
#include "archive/format/series.h"
#include "base/array.h"
#include "base/cstring.h"
#include "base/error_combine.h"
#include "base/memory.h"
#include "fs/files.h"
#include "member/backup.h"
#include "member/datadir.h"
#include "member/snapshot_file.h"

#include <assert.h>
#include <inttypes.h>
#include <stdlib.h>

#define FOLDER       "/" SHIPPING_FOLDER
#define TRIAL_FILE   ".trial"
#define COMMAND_FILE ".command"
#define LOCK_FILE    ".lock"

struct queue {
    const struct shipping_round *round;
    struct arena *arena;
    const char *folder;
    struct fs_listing marks; /* the files in DIR/.shipped */
    bool *is_used;           /* for each marker: whether the shipped file still exists */
    struct item {
        const char *path;
        const struct archive_series *series; /* `series` and `file` are set only for a change file */
        const struct series_file *file;
    } * items; /* the files that wait to be shipped */
    size_t count;
};

/* Returns the name of a file's marker: its path below `directory`, with + for /. Listed paths lack the directory's
 * trailing slashes. */
static char *marker_name_of(const char *directory, const char *path, struct arena *arena)
{
    size_t size = strlen(directory);
    while (size > 0 && directory[size - 1] == '/') size--;
    char *mark = arena_strdup(arena, path + size + strspn(path + size, "/"));
    for (char *slash = mark; (slash = strchr(slash, '/')) != NULL;) *slash = '+';
    return mark;
}

static const char *file_name_of_marker(const char *mark, struct arena *arena)
{
    char *name = arena_strdup(arena, mark);
    for (char *plus = name; (plus = strchr(plus, '+')) != NULL;) *plus = '/';
    return name;
}

struct error *ship_queue_list_shipped(struct fs *fs, const char *directory, struct arena *arena,
                                      const char ***names, size_t *count)
{
    struct fs_listing marks;
    *count = 0;
    TRY(fs_list_in(fs, arena_printf(arena, "%s" FOLDER, directory), arena, &marks));

    *names = arena_alloc(arena, (marks.count + 1) * sizeof(**names));
    for (size_t i = 0; i < marks.count; i++)
        if (marks.names[i][0] != '.') (*names)[(*count)++] = file_name_of_marker(marks.names[i], arena);
    return NULL;
}

bool ship_queue_is_shipped(struct fs *fs, const char *directory, const char *path)
{
    struct arena *arena = arena_new();
    bool exists = false;
    error_free(
        fs_exists(fs,
                  arena_printf(arena, "%s" FOLDER "/%s", directory, marker_name_of(directory, path, arena)),
                  &exists));
    arena_free(arena);
    return exists;
}

/* ---- recording trial restores of the remote copy ---- */

enum { NUMBER_FILE_MAX = 64 };

/* Returns the number in a file of DIR/.shipped, or 0 if it cannot be read. */
static int64_t read_number(struct fs *fs, const char *directory, const char *name)
{
    char *path = mem_printf("%s" FOLDER "/%s", directory, name);
    struct buf text = {0};
    error_free(fs_read_file(fs, path, NUMBER_FILE_MAX, &text));
    int64_t number = bytes_starts_with(buf_bytes(&text), BYTES_LITERAL("1 "))
                         ? strtoll(buf_string(&text) + 2, NULL, 10)
                         : 0;
    buf_deinit(&text);
    free(path);
    return number;
}

/* Stores a number in a file of DIR/.shipped. The file has a fixed size, so it can be overwritten on a full
 * disk. */
static struct error *write_number(struct fs *fs, const char *directory, const char *name, int64_t number)
{
    char *path = mem_printf("%s" FOLDER "/%s", directory, name),
         *text = mem_printf("1 %20" PRId64 "\n", number);
    struct error *error = fs_write_file(fs, path, FS_CREATE, bytes_from_string(text));
    free(text);
    free(path);
    return error;
}

int64_t ship_queue_read_trial(struct fs *fs, const char *directory)
{
    return read_number(fs, directory, TRIAL_FILE);
}

struct error *ship_queue_write_trial(struct fs *fs, const char *directory, int64_t result)
{
    return write_number(fs, directory, TRIAL_FILE, result);
}

bool ship_queue_knows_command(struct fs *fs, const char *directory)
{
    return read_number(fs, directory, COMMAND_FILE) != 0;
}

struct error *ship_queue_use_command(struct fs *fs, const char *directory, uint32_t checksum)
{
    if (read_number(fs, directory, COMMAND_FILE) == checksum) return NULL;

    char *folder = mem_printf("%s" FOLDER, directory);
    error_free(datadir_make_folder(fs, folder)); /* if this fails, so does the write below */
    free(folder);
    TRY(ship_queue_write_trial(fs, directory, SHIPPING_UNTRIED));
    return write_number(fs, directory, COMMAND_FILE, checksum);
}

/* ---- finding the files to ship ---- */

static void enqueue_item(struct queue *queue, struct item item)
{
    assert(item.file == NULL || item.file->kind == SERIES_FINISHED);
    const char *mark = marker_name_of(queue->round->directory, item.path, queue->arena);
    const char **found =
        bsearch(&mark, queue->marks.names, queue->marks.count, sizeof(mark), compare_strings);
    if (found != NULL)
        queue->is_used[found - queue->marks.names] = true;
    else
        ARRAY_ADD_IN(queue->arena, queue->items, queue->count, item);
}

static void enqueue(struct queue *queue, const char *path)
{
    enqueue_item(queue, (struct item){.path = path});
}

static void enqueue_series(struct queue *queue, const struct archive_series *series)
{
    for (size_t i = 0; i < series->link_count; i++) enqueue(queue, series->links[i].path);
    const struct fs_listing rules = rule_copies_list(queue->round->fs, series->path, queue->arena);
    for (size_t i = 0; i < rules.count; i++) enqueue(queue, rules.paths[i]);
    for (size_t i = 0; i < series->base_count; i++)
        if (series->bases[i].path != NULL) enqueue(queue, series->bases[i].path);
    for (size_t i = 0; i < series->change_count; i++)
        if (series->changes[i].kind == SERIES_FINISHED)
            enqueue_item(queue, (struct item){series->changes[i].path, series, &series->changes[i]});
}

static struct error *enqueue_backups(struct queue *queue)
{
    struct fs_listing files;
    TRY(fs_list_in(queue->round->fs, queue->round->directory, queue->arena, &files));
    for (size_t i = 0; i < files.count; i++) {
        if (backup_time(files.names[i]) == 0) continue;
        enqueue(queue, files.paths[i]);
        const char *digest = arena_printf(queue->arena, "%s" BACKUP_DIGEST, files.paths[i]);
        if (bsearch(&digest, files.paths, files.count, sizeof(digest), compare_strings) != NULL)
            enqueue(queue, digest);
    }
    return NULL;
}

static struct error *fill(struct queue *queue)
{
    const struct shipping_round *round = queue->round;
    struct archive_series *all;
    struct named_point *named;
    size_t count;
    TRY(fs_list_in(round->fs, queue->folder, queue->arena, &queue->marks));
    queue->is_used = arena_zalloc(queue->arena, queue->marks.count + 1);
    TRY(series_list(round->fs, round->directory, queue->arena, &all, &count));
    for (size_t i = 0; i < count; i++) {
        TRY(error_ignore(ERROR_NOT_FOUND, series_list_files(round->fs, queue->arena, &all[i])));
        enqueue_series(queue, &all[i]);
    }
    TRY(enqueue_backups(queue));
    TRY(named_point_list(round->fs, round->directory, queue->arena, &named, &count));
    for (size_t i = 0; i < count; i++) enqueue(queue, named[i].path);
    return NULL;
}

/* ---- shipping the pending files ---- */

/* Verifies a file before shipping. Somebody may still be copying it here, and half a file must not replace a whole remote
 * one. */
static struct error *check_file_is_intact(struct fs *fs, const struct item *item)
{
    const char *extension = strrchr(strrchr(item->path, '/'), '.');
    if (item->file != NULL) return series_check_file(fs, item->series, item->file);
    if (extension == NULL) return NULL;
    struct error *error = NULL;
    if (strcmp(extension, BACKUP_DIGEST) != 0)
        error = snapshot_file_verify_uncached(fs, item->path);
    else if (fs_size_or_zero(fs, item->path) == 0)
        error = error_new(ERROR_CORRUPT, "it is empty");
    return error == NULL ? NULL : error_wrap(error, "%s", item->path);
}

/* Ships one file and creates its marker. The marker is not synced, since losing it only ships the file again. A file that
 * was removed meanwhile is no failure. */
static struct error *ship(struct queue *queue, size_t i)
{
    const struct shipping_round *round = queue->round;
    const char *mark = marker_name_of(round->directory, queue->items[i].path, queue->arena);
    const char *name = file_name_of_marker(mark, queue->arena);
    bool exists = true;
    struct error *error = round->ship(round->context, name, queue->count - i);
    if (error != NULL) error_free(fs_exists(round->fs, queue->items[i].path, &exists));
    if (error != NULL && exists) return error_wrap(error, "%s", name);
    error_free(error);
    if (!exists) return NULL;
    return fs_create_file(round->fs, arena_printf(queue->arena, "%s/%s", queue->folder, mark));
}

static struct error *run(struct queue *queue, struct fs_file **lock)
{
    struct fs *fs = queue->round->fs;
    TRY(datadir_make_folder(fs, queue->folder));
    TRY(fs_open(fs, arena_printf(queue->arena, "%s/" LOCK_FILE, queue->folder), FS_WRITE | FS_CREATE, lock));
    bool is_taken = !fs_file_try_lock(*lock, FS_LOCK_EXCLUSIVE); /* without lock support, ship anyway */
    if (is_taken && queue->round->watch != NULL) *queue->round->watch = (struct folder_watch){0};
    if (is_taken) return NULL;

    TRY(fill(queue));
    for (size_t i = 0; i < queue->marks.count; i++)
        if (!queue->is_used[i] && queue->marks.names[i][0] != '.')
            error_free(fs_remove(fs, queue->marks.paths[i]));

    struct error *error = NULL, *damage = NULL;
    for (size_t i = 0; i < queue->count && error == NULL; i++) {
        struct error *flaw = check_file_is_intact(fs, &queue->items[i]);
        if (flaw == NULL) error = ship(queue, i);
        if (damage == NULL && flaw != NULL && !error_is(flaw, ERROR_NOT_FOUND))
            damage = error_wrap(flaw, "a file is incomplete or damaged, and was skipped");
        else
            error_free(flaw);
    }
    return error_first(error, damage);
}

static bool may_have_changed(struct queue *queue)
{
    const struct shipping_round *round = queue->round;
    if (round->watch == NULL) return true;

    struct archive_series *all;
    size_t count;
    uint32_t stamp = folder_watch_stamp(round->fs, round->directory, 0);
    stamp = folder_watch_stamp(round->fs, queue->folder, stamp);
    stamp = folder_watch_stamp(round->fs,
                               arena_printf(queue->arena, "%s/" NAMED_POINT_FOLDER, round->directory), stamp);
    error_free(series_list(round->fs, round->directory, queue->arena, &all, &count));
    for (size_t i = 0; i < count; i++) stamp = folder_watch_stamp(round->fs, all[i].path, stamp);
    return folder_watch_is_due(round->watch, stamp, round->clock);
}

struct error *ship_queue_run(const struct shipping_round *round)
{
    struct queue queue = {.round = round, .arena = arena_new()};
    struct fs_file *lock = NULL;
    queue.folder = arena_printf(queue.arena, "%s" FOLDER, round->directory);
    struct error *error = may_have_changed(&queue) ? run(&queue, &lock) : NULL;
    if (error != NULL && round->watch != NULL) *round->watch = (struct folder_watch){0};

    if (lock != NULL) error_free(fs_file_close(lock));
    arena_free(queue.arena);
    return error;
}
