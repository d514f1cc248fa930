/* start_check: notices a start that contradicts what the member can see. The member runs all the same, as etcd would.
 *
 *     restored apart    its cluster was restored, has never removed a member, and lacks one that --initial-cluster names
 *     started empty     it has founded a cluster that lacks the data which --backup-dir has of this member
 *
 * Each is logged at every start, and is a condition (server/conditions) until it is resolved. The second can be seen only
 * at the first start, so it is noted in member/former, which the operator deletes to accept the loss. etcd ignores it:
 *
 *     1 REVISION DIGEST LAST_BACKUP IS_LOST      the format, earlier_data.h, and 0 while other members may have the data
 */
#ifndef SERVER_MAINTENANCE_START_CHECK_H
#define SERVER_MAINTENANCE_START_CHECK_H

#include "member/member.h"
#include "server/engine/revision_clock.h"
#include "server/options/options.h"

struct start_check;

/* All of it is borrowed. */
struct start_check_config {
    struct loop *loop;
    struct engine *engine;
    struct revision_clock *clock;
    const struct member *member;
    const struct options *options;
    const struct logger *logger;
    const struct logger *reminder; /* keeps a condition alive without another line in the log */
    /* Set to backup_place.former_until. While it is not 0, earlier series of the archive stay, too. */
    metric_gauge *former_until;
};

/* Call it before the node runs and before anything is written to --backup-dir. It waits only briefly for that directory. */
struct start_check *start_check_new(const struct start_check_config *config)
    __attribute__((returns_nonnull, warn_unused_result));
/* On the loop's thread, before the engine stops. */
void start_check_free(struct start_check *check);

#endif
