/* watch_inspect: what the watchers of one stream are, and how far behind. It changes nothing. Only the node's
 * thread may call it. */
#ifndef WATCH_WATCH_INSPECT_H
#define WATCH_WATCH_INSPECT_H

#include "base/bytes.h"

struct watch_stream;

struct watch_backlog {
    uint64_t watchers;
    uint64_t slow_watchers; /* those that wait until the client reads */
    uint64_t bytes;         /* not yet delivered */
    uint64_t revisions;     /* by which the first of the slow ones is behind */
    uint64_t awaited; /* a revision beyond the next, at which one of the first watchers starts; 0: none */
};

/* Takes the same time for any number of watchers. */
struct watch_backlog watch_stream_backlog(const struct watch_stream *stream);

struct watch_watcher {
    struct bytes key, range_end; /* as in api/keys.h */
    uint64_t behind;             /* revisions */
};

/* Calls `visit` for each watcher that was not compacted, until it returns false. */
void watch_stream_visit(const struct watch_stream *stream,
                        bool (*visit)(void *context, const struct watch_watcher *watcher), void *context);

#endif
