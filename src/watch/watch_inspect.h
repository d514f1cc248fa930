/* watch_inspect: reports which keys the watchers of a stream watch, and how far they lag, for the statistics about
 * clients. It changes nothing. Only the node's thread may call it. */
#ifndef WATCH_WATCH_INSPECT_H
#define WATCH_WATCH_INSPECT_H

#include "base/bytes.h"

struct watch_stream;

struct watch_backlog {
    uint64_t watchers;
    uint64_t slow_watchers; /* watchers that wait for the client to read */
    uint64_t bytes;         /* bytes not yet delivered */
    uint64_t revisions;     /* how many revisions the first slow watcher lags */
    uint64_t awaited;       /* a future revision at which one of the first watchers starts; 0: none */
};

/* Summarizes a stream's backlog, in constant time. */
struct watch_backlog watch_stream_backlog(const struct watch_stream *stream);

struct watch_watcher {
    struct bytes key, range_end; /* the watched range, as in api/keys.h */
    uint64_t behind;             /* how many revisions the watcher lags */
};

/* Calls `visit` for each watcher that was not compacted, until it returns false. */
void watch_stream_visit(const struct watch_stream *stream,
                        bool (*visit)(void *context, const struct watch_watcher *watcher), void *context);

#endif
