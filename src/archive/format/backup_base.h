/* backup_base: lets a restore start from a full backup where a base snapshot or a change file of the archive is lost.
 *
 * The backup must belong to the same history. Names and ids do not prove that, because a restored cluster may have the
 * same ones. So the recorded changes must contain the backup's newest key or its hash, and fit its raft index.
 */
#ifndef ARCHIVE_FORMAT_BACKUP_BASE_H
#define ARCHIVE_FORMAT_BACKUP_BASE_H

#include "archive/format/series.h"

/* Adds a backup to the bases of `series` if it belongs to the series and its state cannot be reached from another base.
 * This reads the changes between each backup and the preceding base. `backups` must be sorted oldest first. */
void backup_base_add_all(struct fs *fs, struct archive_series *series, const struct series_file *backups,
                         size_t count, struct arena *arena);
/* Whether the backup belongs to the series, and readable changes lead to it from a base. */
bool backup_base_is_covered(struct fs *fs, const struct archive_series *series,
                            const struct series_file *backup, struct arena *arena);

#endif
