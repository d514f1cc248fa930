/* startup_repair: the only voter of a cluster replaces its damaged or missing database by one that it
 * rebuilds (rescue.h). Any other member takes the leader's database (member/repair.h), because a database
 * that matches its own checksum again may still lack what the other members have acknowledged.
 *
 * Rebuilding is safe if the log is sound, so that no vote and no entry is forgotten, and if the result is
 * exact. The old file is kept as "db.damaged". A crash leaves the old database, none, or the new one; the
 * next start goes on. An intact database that is too old is refused, as by etcd: somebody may have put it
 * there to go back in time. */
#ifndef RESCUE_STARTUP_REPAIR_H
#define RESCUE_STARTUP_REPAIR_H

#include "member/member.h"

/* Repairs the database of a member that is not open, and will run with the configuration `node`. Nothing changes, and
 * *is_repaired stays false, if the database is not at fault or cannot be rebuilt safely. */
struct error *rescue_repair(const struct member_options *options, const struct node_config *node,
                            uint64_t map_size, bool *is_repaired) __attribute__((warn_unused_result));

/* Adds the advice to run `etcdutl doctor` to an error for which member_is_damage is true. */
struct error *rescue_advise(const struct member_options *options, struct error *error)
    __attribute__((returns_nonnull, warn_unused_result));

#endif
