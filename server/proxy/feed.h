/* feed: one watch on the members for all clients of the proxy that watch the same range with the same token.
 *
 *     client ─▶ session ─▶ reader ─┐
 *     client ─▶ session ─▶ reader ─┼─▶ feed ─▶ watch on a member
 *     client ─▶ session ─▶ reader ─┘
 *
 * Every watch of a client has a reader, which attaches to a feed. The feed keeps the next revision that it
 * will deliver, the reader the next revision that it needs. A reader can attach to a feed that has not passed
 * this revision yet. Otherwise it gets a feed of its own that replays the missing revisions. Two feeds of a
 * range are merged when they reach the same revision. So each reader receives every event exactly once and in
 * order, also when streams break and members die, and the members serve one watch per range except while a
 * reader catches up. Readers that require a leader and readers that wait for one have separate feeds and streams.
 *
 * Feeds with the same token share a stream, on which a member answers no progress request while one watch
 * starts in the future. A feed therefore starts in the present at the latest, and its readers skip the events
 * that are too early for them.
 *
 * The readers of a slow client are detached (feed_leave). A detached reader keeps only its next revision and
 * attaches again later.
 *
 * A member ends a watch when its user loses the permission. So readers with different tokens never share a feed.
 */
#ifndef SERVER_PROXY_FEED_H
#define SERVER_PROXY_FEED_H

#include "base/blob.h"
#include "base/list.h"
#include "base/metrics.h"
#include "client/client.h"

#include "rpc.pb-c.h"

struct feed;
struct feeds;
struct feed_reader;

/* A response for all readers of a feed. Its events are encoded once for each combination of filters. */
struct feed_message {
    const Etcdserverpb__WatchResponse *response;
    struct blob *forms[8];
};

struct feed_reader_handler {
    /* A member has created the watch. This is not called for a reader that was created before it attached. */
    void (*on_created)(struct feed_reader *reader, const Etcdserverpb__WatchResponse *response);
    /* New events. The reader may have seen some of them already; feed_encode leaves these out. */
    void (*on_events)(struct feed_reader *reader, struct feed_message *message);
    /* The reader has received all events up to the revision in the header. The watch_id is -1 if this
     * answers a progress request, which may be that of another reader. */
    void (*on_progress)(struct feed_reader *reader, const Etcdserverpb__WatchResponse *response);
    /* The last call: the member canceled the watch (response is set), or its stream failed (error is set). */
    void (*on_end)(struct feed_reader *reader, const Etcdserverpb__WatchResponse *response,
                   const struct client_error *error);
};

TAILQ_HEAD(feed_readers, feed_reader);

/* One client watch, as a feed sees it. Its owner embeds this struct and sets the public fields. */
struct feed_reader {
    const struct feed_reader_handler *handler;
    struct bytes key, range_end; /* with the prefix of --namespace; borrowed */
    const char *token;           /* the client's auth token, or NULL; borrowed */
    int64_t next_revision;       /* 0: from now on */
    bool prev_kv, no_put, no_delete;
    bool requires_leader; /* the watch ends when its member has no leader */
    bool is_created;      /* the client has received the created response */
    /* Private to feed.c. */
    struct feed *feed;
    struct feed_readers *list; /* the list that contains it; NULL: it is detached */
    TAILQ_ENTRY(feed_reader) of_list;
};

struct feeds_metrics {
    metric_gauge readers, feeds;
    metric_counter shared_events; /* deliveries beyond the first of each event message */
};

/* Creates an empty set of feeds. `prefix` is the value of --namespace; it is borrowed, and removed from event keys. */
struct feeds *feeds_new(struct client *client, struct bytes prefix)
    __attribute__((returns_nonnull, warn_unused_result));
struct feeds_metrics *feeds_metrics(struct feeds *feeds);

/* Whether there is a feed for the reader's range and token. */
bool feeds_has(const struct feeds *feeds, const struct feed_reader *reader);
/* Attaches the reader to an existing feed, or to a new one, from its next revision on. */
void feed_join(struct feeds *feeds, struct feed_reader *reader);
/* Detaches the reader. A handler may call it, also for a reader that is detached already. */
void feed_leave(struct feed_reader *reader);
/* Requests a progress notification for each reader, which arrives in on_progress. A member ignores the
 * request while any feed on the same stream is catching up. */
void feed_request_progress(struct feed_reader *const *readers, size_t count);

/* Returns the events of the message that the reader has not seen and does not filter out, encoded as fields
 * of a WatchResponse, and advances the reader's next revision. NULL: no events are left. The caller owns the
 * reference. */
struct blob *feed_encode(struct feed_reader *reader, struct feed_message *message);

#endif
