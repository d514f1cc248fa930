/* inventory: lists everything that a restore can use in some backup directories: series, full backups and named points.
 *
 * Copies of one series in several directories are merged, forked series are split (fork.h), and full backups stand in for
 * missing base snapshots (format/backup_base.h).
 */
#ifndef ARCHIVE_RESTORE_INVENTORY_H
#define ARCHIVE_RESTORE_INVENTORY_H

#include "archive/format/named_point.h"
#include "archive/format/series.h"
#include "archive/restore/restore.h"

struct inventory_loose {
    struct series_file file; /* the snapshot's path and position; revision 0 if it cannot be read */
    struct archive_loose found;
    bool is_dropped;
};

/* All arrays and texts are allocated in `arena`. */
struct inventory {
    struct fs *fs;
    struct arena *arena;
    /* all series, with their files listed; oldest first within each directory */
    struct archive_series *series;
    struct changes_mark *ends; /* the last mark of each series */
    const char **forks;        /* for each series, the note from fork_split, or NULL */
    size_t count;
    /* The snapshot files below have their positions set. Revision 0 means that a file cannot be read. */
    struct series_file *backups; /* the full backups, oldest first */
    size_t backup_count;
    struct series_file *named_files;
    struct named_point *named; /* the name and time of each of named_files */
    size_t named_count;
    struct inventory_loose *loose; /* snapshots from outside the archive, the highest revision first */
    size_t loose_count;
};

/* Returns ERROR_NOT_FOUND if the directories have no series, backup or named point. */
struct error *inventory_read(const struct archive_place *place, struct arena *arena,
                             struct inventory *inventory) __attribute__((warn_unused_result));
/* Removes an unusable base or snapshot from the inventory. The file stays on disk. */
void inventory_drop(struct inventory *inventory, const struct series_file *file);

static inline const struct changes_mark *inventory_end(const struct inventory *inventory,
                                                       const struct archive_series *series)
{
    return &inventory->ends[series - inventory->series];
}

/* Whether `later` began after `earlier` had ended. That is known only if they were written in one directory. */
bool inventory_is_successor(const struct inventory *inventory, const struct archive_series *later,
                            const struct archive_series *earlier);

#endif
