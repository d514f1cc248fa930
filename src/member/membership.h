/* membership: corrects the members in a database according to the .snap file and the log.
 *
 * The node counts votes according to the database, but etcd 3.5.1 to 3.5.19 does not keep the members in it
 * up to date. A promoted learner would be a learner again, and a member that has moved would be contacted at
 * its old address. A directory restored by etcdctl 3.4 even contains the members of the old cluster, whose
 * votes would be needed. So the members are compared and corrected before they are used:
 *
 *     own data directory     at every start: the .snap file, then the entries up to the database's index
 *     received database      the snapshot that came with it (image.h)
 *
 * Keys written through etcd's v2 API cannot be kept. Like etcd 3.6, this refuses such data, or ignores it
 * with --v2-deprecation=write-only-skip-check.
 */
#ifndef MEMBER_MEMBERSHIP_H
#define MEMBER_MEMBERSHIP_H

#include "base/log.h"
#include "raft/raft.h"
#include "wal/wal.h"

struct backend;

/* The snapshot and the log from which the members are derived. All pointers are borrowed. */
struct membership_sources {
    const struct raft_snapshot *snapshot; /* index 0: none */
    const struct raft_entries *entries;   /* the entries after the snapshot; NULL: none */
    const struct wal_options *wal;        /* used to find earlier snapshots; NULL: none */
    const char *wal_directory;
    const struct logger *logger;
    int64_t origin; /* the cluster's first revision (marker_files.h); 0: unknown */
    /* Also compare the database's rows with the entries, which must then include their data. A starting
     * member skips this, because changed rows will raise an alarm anyway. */
    bool compares_rows;
};

/* Corrects the database's members. If they differ from `sources`, the correct ones are put into the active
 * batch, which the caller commits. If the snapshot does not contain the members, the only correction is that
 * the voters in its ConfState become voters again. */
struct error *membership_correct(struct backend *backend, const struct membership_sources *sources)
    __attribute__((warn_unused_result));

/* Returns ERROR_INVALID if the database does not belong to the log of member `id`: it is from another
 * cluster, or from a restore that the log does not show. `sources` must name the log. Changes nothing. */
struct error *membership_check_pair(struct backend *backend, uint64_t id,
                                    const struct membership_sources *sources)
    __attribute__((warn_unused_result));

/* Returns ERROR_INVALID if the snapshot, or an entry up to index `committed`, contains keys written through
 * the v2 API. With `pass_over`, only a warning is logged. Changes nothing. */
struct error *membership_check_v2_keys(const struct membership_sources *sources, uint64_t committed,
                                       bool pass_over) __attribute__((warn_unused_result));

#endif
