/* watch: delivers changes of the store to watchers.
 *
 * One hub serves all watch streams of a member. A stream has watchers, each for a key or a range from some
 * revision on, and a queue of responses, which the caller takes and sends in order. A watcher is in one of
 * these states:
 *
 *     synced     It has everything up to the store's revision. watch_hub_notify feeds it with new events.
 *     unsynced   It is behind. watch_hub_run feeds it from the store's rows, in slices.
 *     compacted  It fell behind the compact revision and was told so. Its id is in use until it is cancelled.
 *                Some clients never cancel, so a stream keeps only the latest WATCH_COMPACTED_MAX and counts the others.
 *
 * Matching. Watchers of the same span form a group. A hash table finds the groups of single keys, an interval
 * tree those of ranges, so the cost of an event depends on the number of matches, not of watchers. Each event
 * is encoded once, as field 11 of WatchResponse, and all its receivers share it by reference. A second form,
 * with the previous value, is made only if a watcher asks for it.
 *
 * Merging. A response costs a client much more than an event. So the revisions that a watcher gets between two calls
 * of watch_hub_take share a response, as long as the stream's events stay in the order of their revisions. Like etcd,
 * a stream gives up that order among its watchers when WATCH_BACKLOG responses are not delivered. The events of a
 * watcher that still has a response among those are then held until the next watch_delivered.
 *
 * Back-pressure. Each stream has a window: a limit on the bytes of responses that are not yet reported by
 * watch_delivered. When the window is full, the stream's watchers become unsynced and remember the revision
 * that they need next. They catch up from the store when half of the window is free again, so a slow client
 * does not use more memory. One response, with the events of a single revision, may exceed the window.
 * Responses to requests (created, canceled, progress) are small and always queued, but they are counted. A
 * client that keeps sending requests without reading is disconnected (watch_message.overflow). Progress
 * responses are omitted before that.
 *
 * All streams also share memory_bytes: a window is full early if its events take an eighth of what is left. But each
 * stream may have WATCH_MEMORY_LEAST, so those that are not read cannot stop the others.
 *
 * Uncached previous values. A synced watcher that needs one becomes unsynced, so that the write does not wait for the
 * disk. That is not its client's fault, so the watcher is spared by compactions until it is synced again: the hub pins
 * the history that it needs (mvcc_pin). A compaction waits for that at most WATCH_SPARED_TIME, and only
 * WATCH_SPARED_UNREAD_TIME for a client that has stopped reading.
 *
 * Guarantees for each watcher: it receives events in order of revision, each exactly once and none missing;
 * if that is impossible, a canceled response reports the compact revision. All events of a revision are in
 * one response or its fragments. If a response with events or progress has revision r in its header, the
 * watcher has received all events up to r, and none after r. Many clients resume at r + 1, so while a watcher
 * catches up, r is not the store's revision. A created response does have the store's revision, as in etcd.
 *
 * Errors: a returned `struct error *` comes from the store (the backend failed or rows are damaged) and is
 * fatal. Time is an argument (nanoseconds, never decreasing), and random numbers come from the seed. Only the
 * node's thread may use a hub.
 */
#ifndef WATCH_WATCH_H
#define WATCH_WATCH_H

#include "base/blob.h"
#include "base/duration.h"
#include "base/error.h"
#include "base/mailbox.h"
#include "mvcc/store.h"

struct watch_hub;
struct watch_stream;

/* ---- responses ---- */

enum { WATCH_HEAD_MAX = 80, WATCH_BACKLOG = 128, WATCH_COMPACTED_MAX = 128 };
enum {
    WATCH_MEMORY_LEAST = 64 * 1024,
    WATCH_SMALL_EVENT = 256, /* bytes; the caller copies such events instead of sharing them */
};

/* An encoded WatchResponse: `head` followed by the parts. */
enum watch_message_kind { WATCH_EVENTS, WATCH_ANSWER, WATCH_PROGRESS };

struct watch_message {
    struct mail mail; /* links the list returned by watch_hub_take; afterwards free for the caller */
    void *owner;      /* as given to watch_stream_open */
    enum watch_message_kind kind;
    /* Not a response (size 0) but the last message: the client sends requests without reading.
     * Close the stream. */
    bool overflow;
    bool is_aborted;   /* also a last message without a response, sent by watch_stream_abort */
    bool is_revoked;   /* likewise, sent by watch_hub_revoke */
    bool is_history;   /* the events were read from the store, for a watcher that was behind */
    bool is_merged;    /* the message holds several revisions for a synced watcher */
    bool is_compacted; /* the message cancels a watcher whose revision is compacted */
    uint8_t head_size;
    uint8_t head[WATCH_HEAD_MAX];
    size_t size; /* total size of head and parts, to report to watch_delivered */
    size_t part_count;
    struct blob *parts[]; /* one reference to each */
};

/* Releases the references and frees the message. May be called on any thread. */
void watch_message_free(struct watch_message *message);

/* ---- the hub ---- */

#define WATCH_SPARED_TIME        (5 * MINUTE)
#define WATCH_SPARED_UNREAD_TIME (5 * SECOND)

struct watch_options {
    size_t window_bytes;       /* per stream; 0: 1 MiB */
    size_t memory_bytes;       /* for the events of all streams; 0: no limit */
    size_t control_bytes;      /* undelivered responses to requests, per stream; 0: 1 MiB */
    size_t fragment_bytes;     /* larger responses are split if the client wants fragments; 0: 2 MiB */
    size_t watchers_max;       /* per stream; 0: 1 000 000 */
    int64_t progress_interval; /* nanoseconds; 0: 10 minutes; at least 100 ms */
    /* Watchers that are created at a compacted revision are canceled together, at most this often, as in etcd. That
     * slows a client that retries in a loop, but neither its other watchers nor its other requests. */
    int64_t compacted_interval;
    uint64_t seed;
};

/* The store is borrowed until the hub is freed or watch_hub_restore replaces it. */
struct watch_hub *watch_hub_new(struct mvcc_store *store, const struct watch_options *options)
    __attribute__((returns_nonnull, warn_unused_result));
/* Also closes all open streams. Accepts NULL. */
void watch_hub_free(struct watch_hub *hub);

/* Sets the header of future responses, except for its revision. */
void watch_hub_set_header(struct watch_hub *hub, uint64_t cluster_id, uint64_t member_id, uint64_t raft_term);

/* Call this after each mvcc_txn_end that returned changes, before anything else is done with the store. If
 * reading a previous value fails with ERROR_WOULD_BLOCK, the watchers that want it fall behind, and this succeeds. */
struct error *watch_hub_notify(struct watch_hub *hub, const struct mvcc_change *changes, size_t count)
    __attribute__((warn_unused_result));

/* Feeds watchers that are behind, cancels compacted ones, and sends periodic progress. Visits about
 * `max_rows` rows of the store; with 0, it only sends progress. *more: call again soon, because work is left. */
struct error *watch_hub_run(struct watch_hub *hub, int64_t now, size_t max_rows, bool *more)
    __attribute__((warn_unused_result));

/* Plans the next slice of catching up so that it reads only cached pages. A slice cannot stop within a
 * revision, so a caller that must not wait for the disk calls this first, under backend_set_residency. It
 * chooses the slice's watchers, and ends the slice before the first revision that needs an uncached page. If
 * that leaves nothing, the watchers that lack a page are set aside until watch_hub_fetched, and other watchers go on.
 * What the fetches bring of that revision is copied, so its pages need not be cached at the same time.
 *
 * `fetches_max` limits how often in a row a watcher is set aside without getting further; with 0, this call does not
 * count towards the limit. After WATCH_NO_SLICE, call watch_hub_run with `max_rows` 0. Otherwise call watch_hub_run
 * next, with the same `max_rows`. */
enum watch_dry_run { WATCH_NO_SLICE, WATCH_SLICE_CACHED, WATCH_SLICE_UNCACHED };
enum watch_dry_run watch_hub_dry_run(struct watch_hub *hub, size_t max_rows, unsigned fetches_max);
/* Records which fetch brings the pages of the watchers that the last dry run has set aside. It is only compared. */
void watch_hub_await(struct watch_hub *hub, const void *fetch);
/* Lets the watchers go on that await this fetch; with NULL, all that are set aside. */
void watch_hub_fetched(struct watch_hub *hub, const void *fetch);
/* Calls watch_stream_abort for the streams of the watchers that are set aside. */
void watch_hub_abort_fetching(struct watch_hub *hub);

/* When watch_hub_run must be called even without any event; INT64_MAX: never. */
int64_t watch_hub_wake_at(const struct watch_hub *hub);
/* Whether watchers wait for watch_hub_run, to catch up or to be freed. */
bool watch_hub_is_behind(const struct watch_hub *hub);

/* Call this when a received snapshot has replaced the store. All watchers continue from their revision in
 * the new store. */
void watch_hub_restore(struct watch_hub *hub, struct mvcc_store *store);

/* Takes all responses made since the last call, linked by .mail, oldest first per stream; NULL: none. The
 * caller owns them. They remain valid after their stream is closed. */
struct mail *watch_hub_take(struct watch_hub *hub);

struct watch_stats {
    size_t streams;
    size_t watchers;      /* as in etcd, compacted ones count until they are cancelled */
    size_t slow_watchers; /* the watchers that are unsynced */
    size_t queued_bytes;  /* of responses not yet taken by watch_hub_take */
    size_t unsent_bytes;  /* not yet delivered, including queued ones */
    uint64_t events;      /* put into responses since the hub was created */
};
void watch_hub_stats(const struct watch_hub *hub, struct watch_stats *stats);

/* ---- streams ---- */

struct watch_stream *watch_stream_open(struct watch_hub *hub, void *owner, int64_t now)
    __attribute__((returns_nonnull, warn_unused_result));
/* Ends the stream's watchers and drops responses that were not taken. If they are many, watch_hub_run
 * frees them in portions, and they count in the statistics until then. */
void watch_stream_close(struct watch_stream *stream);
/* Drops the responses that were not taken yet, and gives the stream a last message. After an error of the store, do
 * this with all streams: their responses may hold a part of a revision. */
void watch_stream_abort(struct watch_stream *stream);
void watch_hub_abort_streams(struct watch_hub *hub);
/* Records whose stream this is. The name is copied. Until then, the user is empty. */
void watch_stream_set_user(struct watch_stream *stream, struct bytes user);
/* Ends each stream that has a watcher for which `may_watch` returns false. The responses that it has so far stay, and
 * a last message follows them. `key` and `range_end` are as in api/keys.h. */
typedef bool watch_may_watch(void *context, struct bytes user, struct bytes key, struct bytes range_end);
void watch_hub_revoke(struct watch_hub *hub, watch_may_watch *may_watch, void *context);
/* Cancels all watchers as if the store had been compacted, so that their clients read the keys again. */
void watch_hub_void(struct watch_hub *hub);

/* Reports that `bytes` (the sum of watch_message.size) of messages taken earlier were sent to the client. */
void watch_delivered(struct watch_stream *stream, size_t bytes);

/* The content of a WatchCreateRequest. `key` and `range_end` are as the client sent them: an empty key means
 * the smallest one, a range_end of one zero byte means no upper bound. Both are copied. */
struct watch_create {
    struct bytes key;
    struct bytes range_end;
    int64_t start_revision; /* 0: the next revision */
    int64_t watch_id;       /* 0: chosen by the hub */
    bool progress_notify;
    bool prev_kv;
    bool fragment;
    bool no_put;
    bool no_delete;
    bool is_void; /* cancel the watcher at once, as watch_hub_void does */
};

/* Creates a watcher and sends exactly one response: created, and also canceled with a reason if the request
 * is refused because the range is empty, the id is in use, or the start is negative. The caller checks
 * permissions before, on range_end and on key (KEY_OPEN_END if the key is empty). But a negative start must
 * be refused before that check. Returns whether the watcher was created, and its id in *id (may be NULL). */
bool watch_create(struct watch_stream *stream, const struct watch_create *create, int64_t *id);
/* Responds to a create request that the caller refuses: created and canceled, with id -1 and this reason,
 * which is copied. */
void watch_refuse(struct watch_stream *stream, const char *reason);
/* Responds with canceled if the id is known; otherwise there is no response. */
void watch_cancel(struct watch_stream *stream, int64_t id);
/* Handles a WatchProgressRequest. As in etcd, there is a response (with id -1) only if the stream has
 * watchers, all of them are synced, and none starts at a future revision. If the window or the disk is holding watchers
 * back, the response follows once they have caught up. */
void watch_progress(struct watch_stream *stream);

#endif
