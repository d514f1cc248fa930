/* inventory: what lies in the directories of an archive. Copies of one series in several directories become one, and
 * full backups stand in for the bases that a series lacks (backup_base.h). */
#ifndef ARCHIVE_RESTORE_INVENTORY_H
#define ARCHIVE_RESTORE_INVENTORY_H

#include "archive/format/named_point.h"
#include "archive/format/series.h"
#include "archive/restore/restore.h"

/* All of it lies in `arena`. */
struct inventory {
    struct fs *fs;
    struct arena *arena;
    struct archive_series *series; /* with their files; of each directory the oldest first */
    struct changes_mark *ends;     /* for each of them */
    const char **forks;            /* the same: what fork_untangle has said, or NULL */
    size_t count;
    /* Snapshot files, with the positions that they hold; revision 0: it cannot be read. */
    struct series_file *backups; /* the full ones, by the times in their names */
    size_t backup_count;
    struct series_file *named_files;
    struct named_point *named; /* for each of those */
    size_t named_count;
};

/* ERROR_NOT_FOUND: there is nothing. */
struct error *inventory_read(const struct archive_place *place, struct arena *arena,
                             struct inventory *inventory) __attribute__((warn_unused_result));
/* Goes on without this base or snapshot file of the stock. */
void inventory_drop(struct inventory *inventory, const struct series_file *file);

static inline const struct changes_mark *inventory_end(const struct inventory *inventory,
                                                       const struct archive_series *series)
{
    return &inventory->ends[series - inventory->series];
}

/* Whether `later` was begun after all that `earlier` has. That is known if they were in one directory. */
bool inventory_succeeds(const struct inventory *inventory, const struct archive_series *later,
                        const struct archive_series *earlier);

#endif
