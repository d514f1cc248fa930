/* bootstrap: the requests that a member sends to other members' peer URLs at its first start, with
 * --force-new-cluster, after a restore, or when it starts over.
 *
 *     a new cluster       GET /members   to check that this member has not been started before
 *     a running cluster   GET /members   for its ID, its origin and its members, which must match
 *                                        --initial-cluster, and for the same check
 *                         GET /version, /downgrade/enabled   to check that this release may join
 *     a forced cluster    GET /downgrade/enabled, /members   to check that the others have no quorum
 *     restored alone      GET /members   to check that no other cluster runs at their URLs
 *     starting over       the same, and GET /version         to check that they have one
 *
 * Each request goes to all members at once, and the first conclusive response counts. The functions block the
 * calling thread, within etcd's time limits, and use their own loop.
 */
#ifndef SERVER_PEER_BOOTSTRAP_H
#define SERVER_PEER_BOOTSTRAP_H

#include "member/member.h"

struct transport_security;

struct bootstrap {
    /* Set by the caller; borrowed. */
    const struct transport_security *security; /* for https URLs; NULL: those are unreachable */
    const char *local_address;                 /* numeric source address; NULL: chosen by the system */
    const struct logger *logger;
    const char *version;        /* version of this release, as X.Y.Z */
    const char *latest_version; /* the highest version of a cluster that this member may join */
    size_t max_learners;
    int64_t request_timeout; /* nanoseconds */

    /* Set by bootstrap_find_running and bootstrap_find_working: all members of the running cluster, including this one. */
    struct cluster_member *remotes;
    size_t remote_count;
    uint64_t cluster_id;
    struct version cluster_version; /* zero: no cluster was joined, or that cluster has no version yet */
};

/* Frees the members that were found. */
void bootstrap_deinit(struct bootstrap *bootstrap);

/* The functions for struct member_bootstrap; their context is a struct bootstrap. Errors are ERROR_INVALID,
 * ERROR_FENCED and ERROR_UNAVAILABLE, with etcd's texts. */
struct error *bootstrap_check_new(void *context, const struct cluster_initial *initial, const char *name,
                                  uint64_t id) __attribute__((warn_unused_result));
struct error *bootstrap_find_running(void *context, const struct cluster_initial *initial, const char *name,
                                     struct member_running *running) __attribute__((warn_unused_result));
struct error *bootstrap_check_force(void *context, const struct cluster *cluster, uint64_t cluster_id,
                                    uint64_t id) __attribute__((warn_unused_result));
/* Finds the running cluster for a member that starts over; implements start_over_ask of member/start_over.h.
 * Retries until request_timeout has passed. Members that run etcd 3.4 count toward the quorum, but cannot
 * answer. */
struct error *bootstrap_find_working(void *context, const struct cluster_urls *urls, uint64_t id,
                                     uint64_t *cluster_id, int64_t *origin)
    __attribute__((warn_unused_result));
/* Returns the first of `urls` at which any cluster answers within a few seconds, or NULL. */
const char *bootstrap_find_cluster(const struct bootstrap *bootstrap, const struct cluster_urls *urls);
/* Compares two lists of URLs after resolving their host names, which takes at most 30 seconds. */
bool bootstrap_same_urls(void *context, const struct cluster_urls *a, const struct cluster_urls *b);

#endif
