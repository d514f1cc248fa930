/* startup_repair: a member replaces its damaged or missing database by one that it rebuilds (rescue.h).
 *
 * That is safe if its log is sound, so that it forgets no vote and no entry, and if the result is exact. The old
 * file is kept as "db.damaged". A crash leaves the old database, none, or the new one; the next start goes on.
 * An intact database that is too old is refused, as by etcd: somebody may have put it there to go back in time.
 */
#ifndef RESCUE_STARTUP_REPAIR_H
#define RESCUE_STARTUP_REPAIR_H

#include "member/member.h"

/* Repairs the database of a member that is not open, and will run with the configuration `node`. Nothing changes, and
 * *is_repaired stays false, if the database is not at fault or cannot be rebuilt safely. */
struct error *rescue_repair(const struct member_options *options, const struct node_config *node,
                            uint64_t map_size, bool *is_repaired) __attribute__((warn_unused_result));

/* Whether a start may have failed with this error because of damaged or missing files. */
bool rescue_may_help(const struct error *error);
/* Adds the advice to run `etcdutl doctor` to an error for which rescue_may_help is true. */
struct error *rescue_advise(const struct member_options *options, struct error *error)
    __attribute__((returns_nonnull, warn_unused_result));

#endif
