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

struct backend;
struct backend_copy; /* a list of pieces that are not filled yet; NULL: empty */

/* A row that belongs before the byte at `offset` of a frame. */
struct backend_splice {
    size_t offset;
    struct bytes row;
};

/* Returns a piece of a response: the frame with the rows spliced in. The splices must be in order, and their rows
 * must come from backend_get with no change to the backend since. If `later` is not NULL, the piece is added to that
 * list, and must not be read until backend_copies_run has filled it. Only the node's thread may call this. */
struct blob *backend_splice(struct backend *backend, struct bytes frame, const struct backend_splice *splices,
                            size_t count, struct backend_copy **later)
    __attribute__((returns_nonnull, warn_unused_result));

/* backend_copies_run fills all pieces and empties the list; backend_copies_drop only empties it. Call one of them,
 * on any thread, before the backend is closed. */
void backend_copies_run(struct backend_copy **list);
void backend_copies_drop(struct backend_copy **list);
/* Fills one piece, if there is any, and takes it off the list. */
void backend_copies_run_one(struct backend_copy **list);

#endif
