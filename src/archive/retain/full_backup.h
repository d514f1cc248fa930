/* full_backup: makes a full backup (member/backup.h) in a directory that also has an archive.
 *
 * If space is short, retention.h makes room. Backups that stayed only because they are not shipped go before the
 * archive's newest generation does.
 */
#ifndef ARCHIVE_RETAIN_FULL_BACKUP_H
#define ARCHIVE_RETAIN_FULL_BACKUP_H

#include "archive/retain/retention.h"
#include "member/backup.h"

struct full_backup {
    struct backup_place place; /* without `stays` */
    uint64_t cluster;
    bool awaits_shipping;
    uint64_t member, series;          /* ids; the series is the one that this member continues, or 0 */
    struct changes_position position; /* of the database */
};

/* As backup_make. Adds to `loss` also after an error. */
struct error *full_backup_make(const struct full_backup *backup, const struct snapshot_source *source,
                               int64_t now, struct backup_made *made, struct retention_loss *loss)
    __attribute__((warn_unused_result));

#endif
