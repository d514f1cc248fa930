#include "archive/restore/inventory.h"

#include "archive/format/backup_base.h"
#include "archive/format/rows.h"
#include "archive/restore/fork.h"
#include "base/array.h"
#include "base/duration.h"
#include "base/error_combine.h"
#include "member/backup.h"

#include <errno.h>
#include <stdlib.h>

/* Adds all series of one directory. A series that vanishes meanwhile is skipped, since retention may be
 * running. */
static struct error *add_series(struct inventory *inventory, const char *directory)
{
    struct archive_series *all;
    size_t count;
    TRY(series_list(inventory->fs, directory, inventory->arena, &all, &count));
    for (struct archive_series *found = all; found < all + count; found++) {
        TRY(error_ignore(ERROR_NOT_FOUND, series_list_files(inventory->fs, inventory->arena, found)));
        if (found->base_count + found->change_count == 0) continue;
        struct archive_series *same = inventory->series, *end = same + inventory->count;
        while (same < end &&
               (same->id != found->id || same->cluster != found->cluster || same->created != found->created))
            same++;
        if (same < end)
            series_merge(same, found, inventory->arena);
        else
            ARRAY_ADD_IN(inventory->arena, inventory->series, inventory->count, *found);
    }
    return NULL;
}

static void split_forks(struct inventory *inventory)
{
    size_t count = inventory->count;
    inventory->forks = arena_alloc(inventory->arena, (2 * count + 1) * sizeof(*inventory->forks));
    for (size_t i = 0; i < count; i++) {
        struct archive_series branch;
        inventory->forks[i] = fork_split(inventory->fs, &inventory->series[i], &branch, inventory->arena);
        if (inventory->forks[i] == NULL) continue;
        inventory->forks[inventory->count] = inventory->forks[i];
        ARRAY_ADD_IN(inventory->arena, inventory->series, inventory->count, branch);
    }
}

static struct error *find_ends(struct inventory *inventory)
{
    inventory->ends = arena_alloc(inventory->arena, (inventory->count + 1) * sizeof(*inventory->ends));
    for (size_t i = 0; i < inventory->count; i++) {
        const struct archive_series *series = &inventory->series[i];
        const struct series_file *base =
            series->base_count == 0 ? NULL : &series->bases[series->base_count - 1];
        TRY(series_find_end(inventory->fs, series, &inventory->ends[i]));
        if (base != NULL && changes_compare(base->position, inventory->ends[i].position) > 0)
            inventory->ends[i] =
                (struct changes_mark){base->position, base->time, .steady = inventory->ends[i].steady};
    }
    return NULL;
}

static struct series_file snapshot_of(const struct inventory *inventory, const char *path, int64_t time)
{
    struct changes_mark mark = {0};
    error_free(rows_read_file_mark(inventory->fs, path, &mark)); /* the restore reports a damaged file */
    return (struct series_file){path, .position = mark.position, .time = time, .digest = mark.digest};
}

static struct error *add_backups(struct inventory *inventory, const char *directory)
{
    struct fs_listing backups;
    struct error *error = backup_list(inventory->fs, directory, inventory->arena, &backups);
    if (error != NULL && error->system == ENOTDIR)
        return error_wrap(error, "an archive is a directory; specify a snapshot file without --from");
    if (error != NULL) return error;
    for (size_t i = 0; i < backups.count; i++) {
        int64_t seconds = backup_time(backups.names[i]);
        if (seconds < INT64_MAX / SECOND)
            ARRAY_ADD_IN(inventory->arena, inventory->backups, inventory->backup_count,
                         snapshot_of(inventory, backups.paths[i], seconds * SECOND));
    }
    return NULL;
}

static struct error *add_named_points(struct inventory *inventory, const char *directory)
{
    struct named_point *all;
    size_t count;
    TRY(named_point_list(inventory->fs, directory, inventory->arena, &all, &count));
    for (size_t i = 0; i < count; i++) {
        size_t file_count = inventory->named_count;
        ARRAY_ADD_IN(inventory->arena, inventory->named_files, file_count,
                     snapshot_of(inventory, all[i].path, all[i].time));
        ARRAY_ADD_IN(inventory->arena, inventory->named, inventory->named_count, all[i]);
    }
    return NULL;
}

static int compare_times(const void *first, const void *second)
{
    const struct series_file *a = first, *b = second;
    return a->time != b->time ? (a->time > b->time) - (a->time < b->time)
                              : changes_compare(a->position, b->position);
}

static int compare_loose(const void *first, const void *second)
{
    const struct inventory_loose *a = first, *b = second;
    int order = changes_compare(b->file.position, a->file.position);
    return order != 0 ? order : strcmp(b->file.path, a->file.path);
}

static void add_loose(struct inventory *inventory, const struct archive_place *place)
{
    inventory->loose = arena_alloc(inventory->arena, (place->loose_count + 1) * sizeof(*inventory->loose));
    for (size_t i = 0; i < place->loose_count; i++) {
        const struct archive_loose *found = &place->loose[i];
        inventory->loose[inventory->loose_count++] =
            (struct inventory_loose){snapshot_of(inventory, found->path, found->time), .found = *found};
    }
    qsort(inventory->loose, inventory->loose_count, sizeof(*inventory->loose), compare_loose);
}

struct error *inventory_read(const struct archive_place *place, struct arena *arena,
                             struct inventory *inventory)
{
    *inventory = (struct inventory){.fs = place->fs, .arena = arena};
    for (size_t i = 0; i < place->count; i++) {
        TRY(add_backups(inventory, place->directories[i]));
        TRY(add_named_points(inventory, place->directories[i]));
        TRY(add_series(inventory, place->directories[i]));
    }
    add_loose(inventory, place);
    if (inventory->count + inventory->backup_count + inventory->named_count + inventory->loose_count == 0)
        return error_new(ERROR_NOT_FOUND,
                         "%s has no archive: specify the --backup-dir of a member, or the directory of "
                         "\"etcdctl backup follow\"",
                         place->count > 0 ? place->directories[0] : "");
    if (inventory->backup_count > 0)
        qsort(inventory->backups, inventory->backup_count, sizeof(*inventory->backups), compare_times);
    split_forks(inventory);
    for (size_t i = 0; i < inventory->count; i++)
        backup_base_add_all(inventory->fs, &inventory->series[i], inventory->backups, inventory->backup_count,
                            arena);
    return find_ends(inventory);
}

/* Removes `file` from the array. Returns its former index, or SIZE_MAX if it was not there. */
static size_t drop_from(struct series_file *files, size_t *count, const struct series_file *file)
{
    for (size_t i = 0; i < *count; i++) {
        if (&files[i] != file) continue;
        memmove(files + i, files + i + 1, (--*count - i) * sizeof(*files));
        return i;
    }
    return SIZE_MAX;
}

void inventory_drop(struct inventory *inventory, const struct series_file *file)
{
    for (size_t i = 0; i < inventory->loose_count; i++)
        if (&inventory->loose[i].file == file) inventory->loose[i].is_dropped = true;

    /* If `file` is a full backup, or a base that a full backup stands in for, drop that backup too. The two
     * share their `path` pointer. */
    size_t backup = 0;
    while (backup < inventory->backup_count && inventory->backups[backup].path != file->path) backup++;
    if (backup < inventory->backup_count)
        drop_from(inventory->backups, &inventory->backup_count, &inventory->backups[backup]);

    for (struct archive_series *series = inventory->series; series < inventory->series + inventory->count;
         series++)
        if (drop_from(series->bases, &series->base_count, file) != SIZE_MAX)
            backup_base_add_all(inventory->fs, series, inventory->backups, inventory->backup_count,
                                inventory->arena);

    size_t i = drop_from(inventory->named_files, &inventory->named_count, file);
    if (i != SIZE_MAX)
        memmove(inventory->named + i, inventory->named + i + 1,
                (inventory->named_count - i) * sizeof(*inventory->named));
}

bool inventory_is_successor(const struct inventory *inventory, const struct archive_series *later,
                            const struct archive_series *earlier)
{
    const struct series_link *link = series_link_to(later, earlier);
    return link != NULL && inventory_end(inventory, earlier)->steady <= link->steady;
}
