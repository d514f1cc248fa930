/* restore: creates a new data directory from a snapshot file.
 *
 * The restored member has the keys, leases, users and alarms of the snapshot, and belongs to a new cluster.
 * All ids are computed from the addresses in the initial cluster and the token, so members restored from the
 * same file with the same arguments form one cluster. The new log has one entry per member, followed by a
 * snapshot position, as if the cluster had just been created.
 */
#ifndef MEMBER_RESTORE_H
#define MEMBER_RESTORE_H

#include "backend/backend.h"
#include "base/log.h"
#include "cluster/cluster.h"
#include "fs/fs.h"

struct restore_options {
    const char *snapshot;
    /* If set, it creates the database at `path`, durably, and `snapshot` only names the source in the log. It may
     * use the folder of `path` for files whose names begin with "db.tmp". */
    struct error *(*make_database)(void *context, const char *path);
    void *context;
    const char *name;
    const char *data_directory; /* must be missing or empty */
    const char *wal_directory;  /* "": in the data directory; otherwise missing or empty */
    const char *initial_cluster;
    const char *initial_cluster_token;
    const char *initial_advertise_peer_urls;
    bool skip_hash_check; /* of the file; damaged pages and rows are refused anyway */
    uint64_t map_size;    /* address space for the backend; 0: etcd's default */
    /* If not 0, the newest revision is increased by this amount, and everything before it is compacted at the
     * first start. So clients that saw later revisions than the snapshot contains will notice. */
    uint64_t bump_revision;
    int64_t
        first_revision; /* if not 0, the same, but this is the result; it must be above the newest revision */
    bool drops_alarms;  /* they name former members, and would keep the new cluster from writing */
    /* Nobody has named the members. If the snapshot has several, the directory gets MARKER_ALONE. */
    bool is_alone_by_default;
    struct fs *fs;
    const struct logger *logger;
    cluster_sha1 *sha1;
};

/* Everything is durable on return. After an error, what was created is removed. The snapshot file is
 * never changed. */
struct error *member_restore(const struct restore_options *options) __attribute__((warn_unused_result));

/* Checks whether member_restore would accept the file and a member could serve the result. Reads the digest
 * (unless it is skipped), all pages and rows, and then keys, leases, members and users as at a start. Writes
 * nothing. Needs as much memory as a member. */
struct error *member_verify_snapshot(struct fs *fs, const char *path, bool skip_hash_check)
    __attribute__((warn_unused_result));

/* Deletes all rows of a small bucket, in the active batch. */
struct error *member_clear_bucket(struct backend *backend, enum backend_bucket bucket)
    __attribute__((warn_unused_result));

#endif
