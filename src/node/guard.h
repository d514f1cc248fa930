/* guard: callbacks through which the node asks its caller whether a client's request may go on. The server
 * enforces the operator's traffic rules with them. The node does the asking because every request passes
 * through it, and only the node knows a token's user.
 *
 * The guard is asked before anything is read or proposed, and never about a log entry, so it cannot make
 * members diverge. Requests without a connection in their origin bypass the guard. All callbacks run on the
 * node's thread. */
#ifndef NODE_GUARD_H
#define NODE_GUARD_H

#include "node/node.h"

struct mvcc_change;

/* All zero: the request goes on. */
struct node_verdict {
    enum api_error error;
    const char *text; /* replaces the error's usual text, and must outlive the node; may be NULL */
    int64_t wait;     /* ask again after this many nanoseconds, unless the request times out */
    bool lacks_page;  /* that is because node_key_is_cached has returned false */
};

struct node_guard {
    /* Decides whether a request may go on. `request->node.guarded` is NULL at first, and the guard may keep
     * its own state there. */
    struct node_verdict (*check)(void *context, struct node *node, struct node_request *request,
                                 bool has_waited);
    /* Decides on a WatchCreateRequest. Returns NULL, or the reason for refusing it. */
    const char *(*check_watch)(void *context, struct node *node, const struct node_identity *identity,
                               const void *request);
    /* Called after each slice of a read that is not streamed, with the size of the response so far. Returns
     * an error to refuse the read, and may then set request->error_text. */
    enum api_error (*check_answer)(void *context, struct node_request *request, uint64_t keys, uint64_t bytes,
                                   bool is_complete);
    /* Called when a request whose `node.guarded` is set gets its answer. */
    void (*on_leave)(void *context, struct node *node, const struct node_request *request);
    /* Reports the changes of a new revision. The revisions in a received database are not reported. */
    void (*on_changes)(void *context, struct node *node, const struct mvcc_change *changes, size_t count);
    /* Whether on_changes would ask for this key's previous size. An empty key stands for any. */
    bool (*reads_previous)(void *context, struct bytes key);
    void *context;
};

/* The bytes of the key and its value at a revision; 0 if the key does not exist or cannot be read now. May
 * wait for the disk, unless reads_previous has returned true for the key or node_key_is_cached has just
 * returned true. */
int64_t node_key_size(struct node *node, struct bytes key, int64_t revision);
/* For `check`: whether the key's current value is in the page cache. If not, it will be fetched, so ask again later. */
bool node_key_is_cached(struct node *node, struct bytes key);
/* Whether the user has the root role. While authentication is disabled, true for everybody. */
bool node_is_administrator(const struct node *node, struct bytes user);
bool node_has_user(const struct node *node, struct bytes name);
/* Returns the user name in an AuthenticateRequest that is in canonical encoding. */
struct bytes node_login_name(struct bytes request);

#endif
