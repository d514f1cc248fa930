/* backup: creates verified snapshots in a directory (--backup-dir) and removes the oldest.
 *
 *     etcd-20260102T030405Z.db           same format as `etcdctl snapshot save`; the time is UTC
 *     etcd-20260102T030405Z.db.sha256    for `sha256sum -c`
 *     etcd-20260102T030405Z.db.part      incomplete, or left behind by a crash
 *
 * A file gets its final name only after it has been read back and verified, and is durable. Files with other
 * names are never touched.
 */
#ifndef MEMBER_BACKUP_H
#define MEMBER_BACKUP_H

#include "base/error.h"
#include "base/log.h"
#include "fs/fs.h"

struct bolt_tx;

struct backup_place {
    struct fs *fs;
    const char *directory;
    uint64_t keep; /* number of backups to keep, including the new one; 0: all */
    const struct logger *logger;
};

enum { BACKUP_NAME_SIZE = sizeof("etcd-20260102T030405Z.db") };

struct backup_made {
    char name[BACKUP_NAME_SIZE];
    int64_t at; /* seconds since 1970 */
    uint64_t size;
};

/* Creates a backup of the state that `tx` reads, and removes old ones. `now` is the time in seconds since
 * 1970. Takes long. `goes_on` is called repeatedly; if it returns false, the backup ends with ERROR_CANCELED.
 * Errors while removing old backups are only logged. Any thread. */
struct error *backup_make(const struct backup_place *place, const struct bolt_tx *tx, int64_t now,
                          bool (*goes_on)(void *context), void *context, struct backup_made *made)
    __attribute__((warn_unused_result));

/* Creates the directory if it is missing. Sets *newest to the time of the newest backup in seconds since
 * 1970; 0: none. */
struct error *backup_look(const struct backup_place *place, int64_t *newest)
    __attribute__((warn_unused_result));

#endif
