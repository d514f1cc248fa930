/* start_over: empties a member whose log or .snap file is damaged, so that it gets its data from the others.
 *
 * Such a member has forgotten votes or entries. So it comes back as one whose directory was emptied: with its ids,
 * an empty log and database, and a fence (marker_files.h). The old files replace those that were kept before. Each
 * stays on its volume, and `etcdutl doctor DB.abandoned --wal-dir WAL/abandoned.tmp` reads them:
 *
 *     DB.abandoned/snap/     the database and the .snap files. DB is member/snap/db, or the target of that link
 *     WAL/abandoned.tmp/     the segments. etcd ignores this suffix
 *     member/starting-over   the new log's metadata. It exists from the decision until the work is done
 *
 * The member must not be open. Both functions return ERROR_LOCKED if another process uses the data.
 */
#ifndef MEMBER_START_OVER_H
#define MEMBER_START_OVER_H

#include "member/member.h"

/* Asks the peers whether member `id` may start over. Succeeds if a member at one of `urls` belongs to the
 * cluster *cluster_id, lists member `id`, and has a quorum without it. If the cluster's id was lost in the
 * damage, *cluster_id is 0 and the callback must set it. Sets *origin as in struct member_running. May wait
 * for the network. */
typedef struct error *start_over_ask(void *context, const struct cluster_urls *urls, uint64_t id,
                                     uint64_t *cluster_id, int64_t *origin);

/* Sets the member's files aside and creates empty ones; afterwards member_open can start the member. `reason`
 * is logged. Changes nothing, and says why, if `ask` fails, the member knows of no peers, --force-new-cluster
 * is set, the member is fenced until it is replaced, or one of its volumes may simply not be mounted. */
struct error *start_over(const struct member_options *options, start_over_ask *ask, void *context,
                         const char *reason) __attribute__((warn_unused_result));
/* Finishes a start_over that a crash or an error has interrupted, if there is one. Call it before each
 * opening of the member. */
struct error *start_over_resume(const struct member_options *options) __attribute__((warn_unused_result));

#endif
