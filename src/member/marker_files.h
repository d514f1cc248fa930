/* marker_files: small files that keep a member from voting with data that does not match its cluster's (node/fence.c).
 * etcd ignores them, and each may be missing. Their first line has the version of their format.
 *
 *     member/origin    origin 1                        the revision of the data with which the cluster began: 1, or
 *                      revision 1234                   that of the snapshot that the cluster was restored from
 *
 *     member/founding  founding 1                      node_metrics.founding, for when the log no longer shows it. It
 *                      member 8e9e05c52164694d         applies only to this member of this cluster, and only if its log
 *                      cluster cdf818194e3a8c32        has an entry from a leader. NODE_FOUNDING_EARLY does not apply to a
 *                      index 1f                        log that has its beginning, but lacks this entry (log_witness)
 *                      entry 27c01e5a9
 *                      value 5a1b2c3d4
 *
 *     member/fenced    fenced 2                        applies only to this member of this cluster. A member that is
 *                      member 8e9e05c52164694d         added in its place has another id, and removes the file.
 *                      cluster cdf818194e3a8c32        "until healed": the member starts, and heals (node/rejoin.c).
 *                      until healed                    "until replaced": the member does not start.
 *                      it has lost entries ...         The last line gives the reason
 *
 *     member/diverged  diverged 1                      each exists while its enum node_mark is set
 *     member/copied    copied 1
 *     member/agreed    agreed 1
 *     member/disputed  disputed 1
 *
 *     member/restored  restored 1                      written by `etcdutl restore`: the revision at which the cluster
 *                      revision 2000000000             continues, and the former members that it replaces
 *                      replaces 8e9e05c52164694d ...
 *
 *     member/alone     alone 1                         a cluster of several was restored as this one member, because
 *                                                      nobody named the members
 *
 *     member/unnamed   unnamed 1                       the member was restored without its name and address, and is
 *                                                      still alone. Its first start writes this
 *
 *     member/forced    forced 1                        the last start had --force-new-cluster (force.h)
 *
 * A member whose log has no entry from a leader starts in spite of any fence, because it asks its peers about its past
 * again. Version 1 of member/fenced has no line "until".
 */
#ifndef MEMBER_MARKER_FILES_H
#define MEMBER_MARKER_FILES_H

#include "member/member.h"

/* Saves member->recovery.origin; 0 means unknown. A joining member learns the origin from its peers. It calls
 * this before creating its log, to overwrite any file left by an earlier member. */
struct error *marker_save_origin(const struct member *member) __attribute__((warn_unused_result));
/* Sets member->recovery.origin; the log and backend must be open. An initial member with no entry from a
 * leader yet uses the backend's revision. Otherwise, without member/origin, the origin is known only if the
 * log still has its first entry. Also sets recovery.may_be_published: a new member without the file began
 * under etcd or an early release. */
struct error *marker_load_origin(struct member *member) __attribute__((warn_unused_result));
/* Reads member/origin. Leaves *origin unchanged if the file is missing or has another format. */
struct error *marker_read_origin(const struct member *member, int64_t *origin)
    __attribute__((warn_unused_result));
/* Sets member->recovery.founding and member->witness; the log must be open. */
struct error *marker_load_founding(struct member *member) __attribute__((warn_unused_result));
/* Reads member/fenced. Returns ERROR_FENCED, with reason and advice, if this member must not start. Otherwise
 * sets member->recovery.is_fenced. The member's id, cluster id and recovery.snapshot_index must be known;
 * `last_term` is the term of its last log entry. */
struct error *marker_load_fence(struct member *member, uint64_t last_term)
    __attribute__((warn_unused_result));
/* Sets member->recovery.marks. */
struct error *marker_load_marks(struct member *member) __attribute__((warn_unused_result));
/* Clears NODE_MARK_AGREED in member->recovery.marks if the original etcd was the last to write the
 * database. */
void marker_check_agreement(struct member *member);
/* Call this when the member starts. Saves the origin if it is unsaved, and removes markers that do not apply. */
struct error *marker_begin(const struct member *member) __attribute__((warn_unused_result));

enum { MARKER_REPLACED_MAX = 64 };

struct restore_marker {
    int64_t revision;
    uint64_t replaced[MARKER_REPLACED_MAX];
    size_t replaced_count;
};

struct error *marker_save_restore(const struct member *member, const struct restore_marker *restore)
    __attribute__((warn_unused_result));
/* Reads member/restored. Returns zeros if the file cannot be read. */
struct restore_marker marker_read_restore(const struct member *member);

/* These markers only exist or do not. */
#define MARKER_ALONE   "alone"
#define MARKER_UNNAMED "unnamed"
#define MARKER_FORCED  "forced"

struct error *marker_exists(const struct member *member, const char *name, bool *exists)
    __attribute__((warn_unused_result));
/* Creates or removes the marker, durably. */
struct error *marker_put(const struct member *member, const char *name, bool exists)
    __attribute__((warn_unused_result));

/* Any thread may call the functions below. */

struct error *marker_save_founding(const struct member *member, uint64_t founding)
    __attribute__((warn_unused_result));
/* These create and remove the fence of a member that must heal. Both are durable when they return. */
struct error *marker_raise_fence(const struct member *member) __attribute__((warn_unused_result));
struct error *marker_lift_fence(const struct member *member) __attribute__((warn_unused_result));
struct error *marker_set(const struct member *member, enum node_mark mark, bool is_set)
    __attribute__((warn_unused_result));
/* Fences the member until it is replaced, and returns the ERROR_FENCED to report, with the advice. If the file cannot
 * be written, the error says that, too. */
struct error *marker_fence(const struct member *member, const char *reason)
    __attribute__((returns_nonnull, warn_unused_result));

#endif
