/* backup_base: lets a full backup stand in for a base, where a file of a series is lost or damaged.
 *
 * Names and ids prove nothing, because a restored cluster may have the same. So the series' own changes must show that it
 * went through the backup's state: they have its newest key or its hash, and their log fits its index.
 */
#ifndef ARCHIVE_FORMAT_BACKUP_BASE_H
#define ARCHIVE_FORMAT_BACKUP_BASE_H

#include "archive/format/series.h"

/* Adds to the bases of `series` each backup that belongs to it, and that no other base leads to. For that it reads the
 * changes between each backup and the base before it. Pass the oldest backup first. */
void backup_base_add_all(struct fs *fs, struct archive_series *series, const struct series_file *backups,
                         size_t count, struct arena *arena);
/* Whether the backup belongs to the series, and readable changes lead to it from a base. */
bool backup_base_is_covered(struct fs *fs, const struct archive_series *series,
                            const struct series_file *backup, struct arena *arena);

#endif
