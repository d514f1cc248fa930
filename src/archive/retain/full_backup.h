/* full_backup: makes a full backup (member/backup.h) in a directory that it shares with the archive.
 *
 * If space is short, it first removes old parts of the archive (retention.h), then expired backups that wait to be
 * shipped, and only then the archive's newest base and changes.
 */
#ifndef ARCHIVE_RETAIN_FULL_BACKUP_H
#define ARCHIVE_RETAIN_FULL_BACKUP_H

#include "archive/retain/retention.h"
#include "member/backup.h"

struct full_backup {
    struct backup_place place; /* full_backup_make sets place.stays itself */
    uint64_t cluster;
    bool awaits_shipping;
    uint64_t member, series;          /* the member's id, and the id of the series that it writes, or 0 */
    struct changes_position position; /* the position of the database */
};

/* Like backup_make. Adds whatever it removed for space to `loss`, even if it fails. */
struct error *full_backup_make(const struct full_backup *backup, const struct snapshot_source *source,
                               int64_t now, struct backup_made *made, struct retention_loss *loss)
    __attribute__((warn_unused_result));

#endif
