/* backend_copy: puts rows into a response later, on another thread.
 *
 * Most of the work of a large read is copying values out of the database's map. Only one thread can run the node, so it
 * only notes which bytes go where, and the thread that sends the response copies them:
 *
 *     frame   [ header  tag size ↓ tag size ↓ ]        what the node has written; ↓ is a splice
 *     piece   [ header  tag size  row  tag size  row ]  filled by backend_copies_run
 *
 * Until then, a read transaction keeps the rows' pages from being reused.
 */
#ifndef BACKEND_BACKEND_COPY_H
#define BACKEND_BACKEND_COPY_H

#include "base/blob.h"
#include "base/error.h"

struct backend;
struct backend_copy; /* a list of response pieces whose rows are not copied yet; NULL: empty */

/* A row that belongs before the byte at `offset` of a frame. */
struct backend_splice {
    size_t offset;
    struct bytes row;
    uint32_t checksum; /* the backend_checksum that its copy must have */
};

/* Returns a piece of a response: the frame with the rows spliced in. The splices must be in order, and their rows
 * must come from the backend with no change to it since. The piece is added to `list`, and must not be read until it
 * has been filled. Only the node's thread may call this. */
struct blob *backend_splice(struct backend *backend, struct bytes frame, const struct backend_splice *splices,
                            size_t count, struct backend_copy **list)
    __attribute__((returns_nonnull, warn_unused_result));

/* backend_copies_run fills all pieces and empties the list; backend_copies_drop only empties it. Call one of them,
 * on any thread, before the backend is closed. After ERROR_CORRUPT, the pieces must not be used. */
struct error *backend_copies_run(struct backend_copy **list) __attribute__((warn_unused_result));
void backend_copies_drop(struct backend_copy **list);
/* Fills the newest piece, if there is any, and takes it off the list. */
struct error *backend_copies_run_one(struct backend_copy **list) __attribute__((warn_unused_result));

#endif
