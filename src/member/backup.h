/* backup: creates verified snapshots in a directory (--backup-dir) and removes the oldest.
 *
 *     etcd-20260102T030405Z.db           same format as `etcdctl snapshot save`; the time is UTC
 *     etcd-20260102T030405Z.db.sha256    for `sha256sum -c`
 *     etcd-20260102T030405Z.db.heir      the id of a member of the restored cluster that now owns the backup
 *     etcd-20260102T030405Z.db.part      incomplete, or left behind by a crash
 *
 * A file gets its final name only after it has been read back and verified, and is durable. Files with other
 * names are never touched.
 *
 * A backup is removed only when a newer backup supersedes it: one of the same cluster, with at least the same
 * revision. So clusters may share a directory, and a cluster that has lost its data keeps the backups that would
 * bring the data back. A writer locks its .part file, so that other processes can tell it from an abandoned one.
 */
#ifndef MEMBER_BACKUP_H
#define MEMBER_BACKUP_H

#include "base/buf.h"
#include "fs/files.h"
#include "member/snapshot_file.h"

struct backend_reader;

struct backup_place {
    struct fs *fs;
    const char *directory;
    uint64_t keep;          /* number of backups to keep, including the new one; 0: all */
    uint64_t reserve;       /* bytes that must stay free on the directory's disk */
    uint64_t daily, weekly; /* also keep the last backup of this many UTC days and weeks that have any */
    /* Keep the backups from before a restore, because the operator may have restored the wrong point in
     * time. */
    bool spares_former_history;
    /* Keep all backups up to this time, in seconds since 1970, because the cluster has lost the data that
     * they hold. */
    int64_t former_until;
    /* Returns true to keep a backup that has expired. May be NULL. */
    bool (*stays)(const struct backup_place *place, const char *path);
};

#define BACKUP_DIGEST ".sha256"

/* Returns the disk space needed to back up a database of this many bytes. */
static inline uint64_t backup_space_needed(uint64_t database)
{
    return database + 2 * 4096;
}

enum { BACKUP_NAME_SIZE = sizeof("etcd-20260102T030405Z.db") };

/* The time in a file's name, in seconds since 1970; 0 if it is not the name of a backup. */
int64_t backup_time(const char *name);
/* Like fs_list_in, but lists only the backups, oldest first. */
struct error *backup_list(struct fs *fs, const char *directory, struct arena *arena,
                          struct fs_listing *backups) __attribute__((warn_unused_result));

struct backup_made {
    char name[BACKUP_NAME_SIZE];
    int64_t at; /* seconds since 1970 */
    uint64_t size;
    struct error *cleanup_error; /* why an old file could not be removed, or NULL; the caller frees it */
};

/* Creates a backup of `source`, and removes old ones. It is named after `now`, in seconds since 1970, or
 * after a later second if that name is taken. Slow. Any thread may call it. */
struct error *backup_make(const struct backup_place *place, const struct snapshot_source *source, int64_t now,
                          struct backup_made *made) __attribute__((warn_unused_result));

/* Removes expired backups that the `stays` callback has kept, oldest first, until `bytes` are free. Returns
 * how many it removed. */
size_t backup_remove_staying(const struct backup_place *place, uint64_t bytes);
/* Whether the cluster of the snapshot at `path` has or had this member. */
bool backup_has_member(struct fs *fs, const char *path, uint64_t id);
/* Whether the clusters of two snapshots have or had a member in common. */
bool backup_shares_member(struct fs *fs, const char *path, const char *other_path);
/* Removes one backup, with its .sha256 and .heir files. */
void backup_remove(struct fs *fs, const char *path);
/* From now on, the backups of the cluster of `member` expire as if the cluster of `heir` had made them. */
void backup_hand_over(struct fs *fs, const char *directory, uint64_t member, uint64_t heir);
/* Returns the total size of the unfinished backups, the .part files. */
uint64_t backup_unfinished_bytes(struct fs *fs, const char *directory);

/* Identifies a database's cluster and position. A database does not store its cluster id, so the ids of all
 * past and present members are used instead. */
struct backup_origin {
    struct buf members; /* the members' hexadecimal ids, each between two line feeds */
    int64_t revision;
    uint64_t index; /* the raft index */
};

/* Call backup_origin_deinit even after an error. */
struct error *backup_origin_read(const struct backend_reader *reader, struct backup_origin *origin)
    __attribute__((warn_unused_result));
void backup_origin_deinit(struct backup_origin *origin);

/* Creates the directory if it is missing. Sets *newest to the time of the newest backup that `origin`
 * supersedes, in seconds since 1970; 0: none. */
struct error *backup_find_newest(const struct backup_place *place, const struct backup_origin *origin,
                                 int64_t *newest) __attribute__((warn_unused_result));

#endif
