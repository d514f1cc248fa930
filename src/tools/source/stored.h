/* stored: a node over a snapshot file or the data directory of a stopped member. Nothing is written.
 *
 * The database of a member that was killed lacks its last moments. So the committed entries of the log are applied
 * again, in memory. Files are checked as at the start of a member, and damaged ones are refused.
 */
#ifndef TOOLS_SOURCE_STORED_H
#define TOOLS_SOURCE_STORED_H

#include "base/buf.h"
#include "node/node.h"

struct stored {
    struct backend *backend;
    struct node *node;   /* offline (node.h) */
    char *member_folder; /* of a data directory; NULL: it is a snapshot */
    struct buf remark;   /* what the reader should know, such as a missing log; empty: nothing */
};

/* Whether the path is a data directory or a part of one. */
bool stored_is_directory(const char *path);
/* `path` may also be a folder or the database inside a data directory. While it is open, the member cannot start. */
struct error *stored_open(const char *path, struct stored *stored) __attribute__((warn_unused_result));
/* Runs the node once, and fetches what it needs from the disk. ready->more: call it again. */
struct error *stored_run(struct stored *stored, struct node_ready *ready) __attribute__((warn_unused_result));
/* No request may be under way. */
void stored_close(struct stored *stored);

#endif
