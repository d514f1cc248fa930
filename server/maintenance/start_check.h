/* start_check: warns of two mistakes that a member can notice at startup. The member still runs, as in etcd.
 *
 *     restored apart    the cluster was restored, has never removed a member, and lacks one of --initial-cluster
 *     started empty     the member has founded a cluster that lacks the data in its own backups
 *
 * Each is logged at every start, and reported to triage (server/conditions) until it is resolved. An empty start can be
 * detected only once, so it is recorded in the file member/former. The operator deletes that file to accept the loss, and
 * etcd ignores it. It has one line:
 *
 *     1 REVISION DIGEST LAST_BACKUP IS_LOST
 *
 * 1 is the format, and the next three are struct earlier_data. IS_LOST is 0 while other members may still have the data.
 */
#ifndef SERVER_MAINTENANCE_START_CHECK_H
#define SERVER_MAINTENANCE_START_CHECK_H

#include "member/member.h"
#include "server/engine/revision_clock.h"
#include "server/options/options.h"

struct start_check;

/* All pointers are borrowed. */
struct start_check_config {
    struct loop *loop;
    struct engine *engine;
    struct revision_clock *clock;
    const struct member *member;
    const struct options *options;
    const struct logger *logger;
    /* a logger that keeps a warning in the member's report, without logging it again */
    const struct logger *reminder;
    /* Output: backups up to this time must be kept, because they hold data that the cluster has lost. While
     * it is not 0, the archive keeps its earlier series, too. */
    metric_gauge *former_until;
};

/* Returns an error if the member was restored from an archive as a cluster of one (MARKER_ALONE), its cluster
 * has never had another member, and its options name other members. This is the only mistake that prevents
 * the start, because etcd's tools cannot cause it. Changes nothing. */
struct error *start_check_refuse_split(const struct member *member, const struct options *options)
    __attribute__((warn_unused_result));

/* Starts both checks. Call it before the node runs and before anything is written to --backup-dir. It waits
 * only briefly for that directory. */
struct start_check *start_check_new(const struct start_check_config *config)
    __attribute__((returns_nonnull, warn_unused_result));
/* Call this on the loop's thread, before the engine stops. */
void start_check_free(struct start_check *check);

#endif
