/* redundant_backups: finds full backups that can be removed without losing a restore point, when space is short.
 *
 * A backup is redundant if the next one has the same data, or if the archive can restore its state. Only backups of the
 * writer's own cluster are considered.
 */
#ifndef ARCHIVE_RETAIN_REDUNDANT_BACKUPS_H
#define ARCHIVE_RETAIN_REDUNDANT_BACKUPS_H

#include "archive/format/writer.h"

struct redundant_backup {
    const char *path;
    uint64_t bytes;
    struct changes_mark mark;
};

/* Finds the oldest two consecutive backups with the same data, and removes the older one. If the newer one is
 * damaged, removes that instead. Returns false if there is no such pair. */
bool redundant_backups_remove_duplicate(const struct writer_config *place);
/* Lists the backups whose state the newest generation of `series` can restore, oldest first. The newest backup is never
 * among them. Returns their number. */
size_t redundant_backups_list_covered(const struct writer_config *place, const struct archive_series *series,
                                      struct arena *arena, struct redundant_backup **backups);

#endif
