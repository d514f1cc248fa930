/* member: opens a member's data directory and prepares what the node needs to start.
 *
 *     no log        ─▶ first start. In a new cluster, the ids are computed from the initial cluster, and the
 *                      first log entries add its members. When joining a running cluster, the ids come from
 *                      its members, and the leader fills the empty log.
 *     log exists    ─▶ restart. Loads the newest valid snapshot, the log after it and the backend. The
 *                      initial-* flags are ignored.
 *
 * The first entries are in the log before it gets its name (wal_begin, wal_publish), so a crash leaves either
 * no log or a complete one.
 *
 *     member_open ─▶ node_new, and whatever else can refuse the start ─▶ member_begin ─▶ the node runs
 *
 * A refused start leaves the directory as it was: repairs wait for member_begin. member_open writes only if
 * there is no log yet, or if a received database still has to replace the old one, and only
 * after its own checks.
 */
#ifndef MEMBER_MEMBER_H
#define MEMBER_MEMBER_H

#include "backend/backend.h"
#include "cluster/cluster.h"
#include "member/datadir.h"
#include "node/node.h"
#include "wal/wal.h"

/* What a member that joins learns from a running one. */
struct member_running {
    uint64_t cluster_id;
    uint64_t ids[CLUSTER_MEMBERS_MAX]; /* of the members, in the order of the initial cluster */
    int64_t origin;                    /* node_recovery.origin of a member that knows the new one */
    bool has_started;                  /* a member lists it as published: its directory was emptied */
};

/* Questions to other members on a first or forced start. The caller provides these functions, which may wait for
 * the network. */
struct member_bootstrap {
    /* In a new cluster: returns ERROR_FENCED if another member reports that `id` has run before. */
    struct error *(*check_new)(void *context, const struct cluster_initial *initial, const char *name,
                               uint64_t id);
    /* In a running cluster: fills in `running`. */
    struct error *(*find_running)(void *context, const struct cluster_initial *initial, const char *name,
                                  struct member_running *running);
    /* Before --force-new-cluster: fails if the other members of `cluster` work without `id`. May be NULL. */
    struct error *(*check_force)(void *context, const struct cluster *cluster, uint64_t cluster_id,
                                 uint64_t id);
    /* Whether two different lists of URLs mean the same addresses. */
    cluster_same_urls *same_urls;
    void *context;
};

struct member_options {
    const char *name;
    const char *data_directory;
    const char *wal_directory;   /* "": in the data directory */
    const char *initial_cluster; /* "name=url,..." */
    const char *initial_cluster_token;
    const char *initial_advertise_peer_urls;
    bool initial_cluster_exists;              /* --initial-cluster-state=existing; requires `bootstrap` */
    const struct member_bootstrap *bootstrap; /* NULL: other members are not asked */
    bool force_new_cluster;                   /* make this member the only one of its cluster */
    bool pass_over_v2_keys; /* ignore keys written through the v2 API; otherwise they are an error */
    bool no_sync;
    bool wal_no_direct_io, wal_no_zero_fill; /* as in struct wal_options */
    /* If not NULL, why the database is unusable. It is left alone, and the member gets a placeholder that holds only the
 * members, as the log has them. That is refused if there is no other voter. */
    const char *database_damage;
    uint64_t quota_bytes; /* determines the address space for the backend */
    struct fs *fs;
    const struct logger *logger;
    struct wal_metrics *wal_metrics;
    cluster_sha1 *sha1; /* computes ids */
    /* Nanoseconds, for metrics and log messages; NULL: durations are not measured. */
    uint64_t (*now)(void *context);
    void *now_context;
    uint64_t wal_segment_size; /* 0: WAL_SEGMENT_SIZE */
    /* Of the entries that the database already contains, at most this much data is loaded; 0: the default of
     * the node's log_memory_bytes. */
    uint64_t log_bytes;
    /* Optional; called on any thread when member_purge may have segments to remove. */
    void (*on_purgeable)(void *context);
    void *purge_context;
    /* Optional; as in struct wal_options. */
    bool (*is_in_place)(void *context);
    void *place_context;
};

/* What is to blame if member_open, or node_new after it, has found damage. */
enum member_fault {
    MEMBER_FAULT_OTHER, /* such as a volume that is not mounted */
    MEMBER_FAULT_LOG,   /* or the .snap file that it continues from */
    MEMBER_FAULT_DATABASE,
    MEMBER_FAULT_ONLY_DATABASE, /* no other voter has one */
};

/* An entry by which a later start can tell whether the log is still the same one. */
struct log_witness {
    uint64_t index; /* 0: none */
    uint64_t fingerprint;
};

struct member {
    enum member_fault fault; /* stays when the member is closed */
    uint64_t id;
    uint64_t cluster_id;
    bool is_new;
    bool is_forced; /* --force-new-cluster has acted at this start */
    /* It was restored without its name and address, and is still alone (MARKER_UNNAMED). */
    bool is_unnamed;
    struct datadir directory;
    struct wal_options wal_options; /* borrowed by the log */
    struct wal *wal;                /* NULL after another owner has taken it */
    struct backend *backend;
    struct node_recovery recovery; /* its log and keys are NULL after another owner has taken them */
    struct log_witness witness;    /* the last committed entry with data that this start has loaded */
    struct {
        struct raft_hard_state hard_state;
        struct raft_entries entries;
        bool has_origin;
    } unsaved; /* what member_begin saves */
};

/* After an error everything is closed. Returns ERROR_LOCKED, without touching anything, if another process
 * uses the data. */
struct error *member_open(const struct member_options *options, struct member *member)
    __attribute__((warn_unused_result));
/* Fails as member_open would without a log, before it asks other members or writes a file. */
struct error *member_check_new(const struct member_options *options) __attribute__((warn_unused_result));
/* Makes the changes that member_open has put off: removes leftovers and a torn end of the log, sets damaged
 * snapshot files aside, and stores corrected members and a forced new cluster. Call it once, before the node
 * runs and before another owner takes the log. */
struct error *member_begin(struct member *member) __attribute__((warn_unused_result));
/* Call it after member_begin if the member will serve: the next start goes by what this one records.
 * `has_force_flag` tells whether --force-new-cluster is set, even if it has not acted. */
struct error *member_record_start(const struct member *member, bool has_force_flag)
    __attribute__((warn_unused_result));
/* Whether a start on this directory would ignore --force-new-cluster as spent (force.h). Locks and changes
 * nothing. Returns false if the files cannot be read. */
bool member_would_ignore_force(struct fs *fs, const char *data_directory, const char *wal_directory);
/* Loads the snapshot that a restart would begin with. Needs only the member's directory and wal_options, and
 * changes nothing. */
struct error *member_find_snapshot(const struct member *member, struct raft_snapshot *snapshot, bool *found)
    __attribute__((warn_unused_result));
/* Removes the oldest unused log segments and snapshot files until these numbers are left; 0 keeps all. Also
 * removes received databases below `applied`, the node's applied index: one that is yet to be installed is
 * above it. The snapshot that a restart would use stays: that with the index `saved_snapshot`, or the one
 * loaded at the start if it is newer. May be called on any thread while the member is open, but only once
 * at a time. */
struct error *member_purge(const struct member *member, uint64_t max_wals, uint64_t max_snapshots,
                           uint64_t saved_snapshot, uint64_t applied) __attribute__((warn_unused_result));
/* Whether the member's folders are still at their paths (wal_options.is_in_place). Otherwise nothing may be
 * created or removed there, because other files may have taken their place. Any thread. */
bool member_is_in_place(const struct member *member);
/* The same as an error. */
struct error *member_require_in_place(const struct member *member) __attribute__((warn_unused_result));
/* Returns the last index that an earlier process has certainly committed: a sole voter commits all that it logs. Call it
 * before another owner takes the log. */
uint64_t member_known_committed(const struct member *member);
/* Closes the backend, and log and recovery unless another owner has taken them. */
struct error *member_close(struct member *member) __attribute__((warn_unused_result));

#endif
