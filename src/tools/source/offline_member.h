/* offline_member: opens a snapshot file or a stopped member's data directory as a node that serves reads. Nothing is
 * written.
 *
 * The database of a member that was killed lacks its last changes. So the committed entries of the log are applied
 * again, in memory. Files are checked as at the start of a member, and damaged ones are refused.
 */
#ifndef TOOLS_SOURCE_OFFLINE_MEMBER_H
#define TOOLS_SOURCE_OFFLINE_MEMBER_H

#include "base/buf.h"
#include "node/node.h"
#include "tools/source/opener.h"

struct offline_member {
    struct backend *backend;
    struct node *node;   /* runs with node_config.is_offline */
    char *member_folder; /* the path of member/ in a data directory; NULL for a snapshot file */
    struct buf warning;  /* a warning for the user, such as a missing log; may be empty */
};

/* Opens what opener_open has found, which must not be OPENED_BACKUPS. A member cannot start while its data
 * directory is open here. */
struct error *offline_member_open(const struct opened *opened, struct offline_member *stored)
    __attribute__((warn_unused_result));
/* Writes the state of a data directory, with its log applied, to a new database at `path`. If that state may
 * lack some of the cluster's changes, appends the reason to `warning`. */
struct error *offline_member_save(const struct opened *opened, const char *path, struct buf *warning)
    __attribute__((warn_unused_result));
/* Runs the node once, and fetches what it needs from the disk. Call it again if ready->more is set. */
struct error *offline_member_run(struct offline_member *stored, struct node_ready *ready)
    __attribute__((warn_unused_result));
/* Frees the node and closes the database. No request may be in progress. */
void offline_member_close(struct offline_member *stored);

#endif
