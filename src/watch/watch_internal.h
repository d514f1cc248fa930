/* watch_internal: the hub's structs, shared by these files:
 *
 *     watch.c           streams, requests, synced watchers, output
 *     watch_catch_up.c  unsynced watchers
 *     watch_spared.c    the history that is kept for watchers that wait for the disk
 */
#ifndef WATCH_WATCH_INTERNAL_H
#define WATCH_WATCH_INTERNAL_H

#include "base/buf.h"
#include "base/heap.h"
#include "base/rng.h"
#include "watch/watch.h"
#include "watch/watch_index.h"

enum {
    WATCH_CATCH_UP_WATCHERS = 512,   /* the most watchers that one slice serves */
    WATCH_CATCH_UP_REVISIONS = 1000, /* the most revisions in one response */
};

struct held_revision;

enum watcher_state {
    WATCHER_SYNCED,    /* in group->synced */
    WATCHER_QUEUED,    /* unsynced, in hub->unsynced */
    WATCHER_CATCHING,  /* unsynced, in group->catching during a slice */
    WATCHER_FETCHING,  /* unsynced, in hub->fetching because its next rows are not in the page cache */
    WATCHER_BLOCKED,   /* unsynced, in stream->blocked because the window is full */
    WATCHER_DEFERRED,  /* unsynced, in hub->deferred because it was created at a compacted revision */
    WATCHER_COMPACTED, /* in stream->compacted */
};

/* One watch of a key or range. The fields used for every event come first, so that they fit in two cache
 * lines. */
struct watcher {
    TAILQ_ENTRY(watcher) group_link; /* group->synced or group->catching */
    struct watch_stream *stream;
    /* The next revision that the watcher needs. For a synced watcher it is not updated: it needs the hub's
     * next revision, or a start in the future. */
    int64_t min_revision;
    enum watcher_state state;
    bool waits; /* the batch is waiting in stream->due or stream->held */
    bool progress_notify;
    bool prev_kv;
    bool fragment;
    bool no_put;
    bool no_delete;
    bool batch_is_open; /* the batch can still grow, and is counted in stream->batch_count */
    bool had_events;    /* the watcher got events since the stream's last progress notification */
    uint8_t fetches;    /* how often in a row the watcher has waited for pages without getting further */

    /* The response that is being built. Its bytes are included in stream->unsent_bytes. */
    struct watch_message *batch;
    size_t batch_capacity;
    size_t batch_revisions;
    int64_t batch_last;      /* revision of the last part */
    size_t batch_last_parts; /* the batch's part count and size before revision batch_last */
    size_t batch_last_bytes;

    /* The batch of a synced watcher may wait for later revisions. */
    int64_t complete_to;    /* the last revision of the waiting batch */
    uint64_t sent_position; /* where the watcher's previous response ends in the stream */
    uint64_t held_until;    /* the watcher stays in stream->held while stream->deliveries is below this */
    TAILQ_ENTRY(watcher) waiting_link;

    int64_t id;
    struct watch_group *group;  /* NULL once compacted */
    int64_t start;              /* requested start; no progress is reported before it */
    int64_t began_at;           /* the start, or without one the store's revision at the creation */
    int64_t left_out;           /* first revision that did not fit into the batch; 0: none */
    bool was_synced;            /* at any time, so it is not just reading history */
    bool lacks_page;            /* the current dry run has missed a page that it needs */
    struct heap_node spared;    /* hub->spared, keyed by the oldest revision whose state it needs */
    const void *fetch;          /* that it awaits while it is set aside; NULL: not known yet */
    struct held_revision *held; /* the copy of min_revision; NULL: none */
    size_t held_rows_ready; /* so many of its first rows have the previous values that the watcher wants */
    TAILQ_ENTRY(watcher)
    queue_link; /* hub->unsynced, stream->blocked, stream->compacted or the list of a slice */
    TAILQ_ENTRY(watcher) batch_link; /* list of watchers with a batch, while events are distributed */
    UT_hash_handle hh;               /* stream->watchers */
};

struct watch_stream {
    struct watch_hub *hub;
    void *owner;
    struct buf user;
    struct watcher *watchers; /* by id; iterated in order of creation */
    int64_t next_id;
    bool has_given_ids; /* the client has chosen a watch id itself, so next_id may be in use */
    size_t synced_count;
    int64_t latest_start; /* latest start revision that any watcher asked for */
    size_t batch_count;   /* watchers whose batch can still grow */
    struct watcher_list blocked;
    struct watcher_list due;  /* watchers whose batches wait for watch_hub_take */
    struct watcher_list held; /* watchers whose batches wait for watch_delivered */
    uint64_t deliveries;      /* calls of watch_delivered */
    int64_t notified;         /* the last revision that one of its synced watchers got */
    int64_t read_at;          /* when the client last read something, or the window became full */
    bool is_throttled;  /* the window or the disk has held a watcher back, and not all are synced again */
    bool owes_progress; /* the client asked for progress while is_throttled was set */

    struct watcher_list compacted; /* oldest first */
    size_t compacted_count;
    /* Compacted watchers that were freed before the client has cancelled them. */
    struct forgotten_watchers {
        size_t count;
        int64_t least_id, greatest_id;
    } forgotten;

    struct mail *first, *last; /* responses that were not taken yet */
    size_t queued_bytes;
    size_t unsent_bytes; /* bytes queued, taken but not delivered, or in open batches */
    /* memory charged to this stream for its unsent events; an event shared with other streams counts only in
     * part */
    size_t memory;
    /* roughly how many undelivered responses the synced watchers would have without merging */
    uint64_t backlog;
    bool overflowed;

    /* Bookkeeping for the limit on undelivered responses to requests. The positions count all bytes ever
     * queued or delivered. `control_before` and `control_since` are the bytes of such responses queued before
     * and after `mark_position`; their sum is an upper bound for the undelivered ones. */
    uint64_t queued_position, delivered_position, mark_position;
    size_t control_before, control_since;

    int64_t progress_period;
    struct heap_node progress; /* hub->progress */

    TAILQ_ENTRY(watch_stream) link;
    TAILQ_ENTRY(watch_stream) ready_link; /* hub->ready, if is_ready */
    bool is_ready;                        /* the next watch_hub_take will visit this stream */
};

TAILQ_HEAD(watch_stream_list, watch_stream);

/* The watchers of a slice of catching up, and the revisions that it may scan. */
struct watch_plan {
    struct watcher_list watchers;
    size_t count;
    int64_t from, to;                 /* from is 0: no watchers are chosen */
    const struct held_revision *held; /* to read instead of the store, or NULL */
};

struct watch_hub {
    struct mvcc_store *store;
    struct watch_options options;
    struct rng rng;
    uint64_t cluster_id, member_id, raft_term;
    int64_t revision; /* the store's revision at the last notification */
    struct watch_index index;
    struct watch_stream_list streams;
    struct watch_stream_list closed; /* closed streams whose watchers are still being freed */
    struct watch_stream_list ready;
    struct watcher_list unsynced, deferred, fetching;
    struct watch_plan next_slice; /* from watch_hub_dry_run */
    size_t prev_kv_count;         /* watchers with a group that want previous values */
    /* By revision; iterated oldest first. Watchers that wait for their memory have this field's address as `fetch`. */
    struct held_revision *held;
    size_t held_bytes;
    int64_t deferred_until;
    int64_t now; /* of the last watch_hub_run */
    struct heap spared;
    int64_t pinned;      /* the revision that is pinned for the spared watchers; 0: none */
    int64_t unpinned_at; /* when the pin was last seen to hold up no compaction */
    struct heap progress;
    size_t stream_count, watcher_count, slow_count;
    size_t queued_bytes, unsent_bytes, memory;
    uint64_t events;
};

/* ---- watch.c ---- */

/* A change or a row that is sent to watchers. It is encoded when first needed. Other threads get the
 * encodings only through watch_hub_take, after the event is gone. */
struct watch_event {
    int64_t revision;
    bool deleted;
    bool is_new; /* the put created the key, so there is no previous value */
    bool is_previous_uncached;
    struct bytes key;
    struct bytes key_value;        /* as encoded in the event */
    struct mvcc_replaced replaced; /* zeroed if it is not known, as for a row of the history */
    struct bytes held_previous;    /* the previous value, if it need not be read from the store */
    struct blob *plain, *previous; /* both encodings: without and with the previous value */
};
void watch_event_deinit(struct watch_event *event);

enum watch_added {
    WATCH_ADDED,
    WATCH_FILTERED,
    WATCH_FULL,     /* the window is full; the watcher continues from watcher->left_out */
    WATCH_UNCACHED, /* the previous value is not in the page cache; likewise */
};
/* Adds the event to the watcher's batch. A new revision is only begun if the stream's window is not full. */
struct error *watch_batch_add(struct watcher *watcher, struct watch_event *event,
                              struct watcher_list *batches, enum watch_added *added)
    __attribute__((warn_unused_result));
/* Queues the batch as a response, unless it is empty. With it, the watcher has all its events up to
 * `complete_to`, which becomes the revision in the header. */
void watch_batch_send(struct watcher *watcher, int64_t complete_to);

static inline bool watcher_filters_out(const struct watcher *watcher, bool is_deletion)
{
    return is_deletion ? watcher->no_delete : watcher->no_put;
}
static inline size_t watch_stream_watchers(const struct watch_stream *stream)
{
    return HASH_COUNT(stream->watchers) + stream->forgotten.count;
}
static inline bool watch_stream_is_full(const struct watch_stream *stream)
{
    const struct watch_hub *hub = stream->hub;
    if (stream->overflowed || stream->unsent_bytes >= hub->options.window_bytes) return true;
    return stream->memory >= WATCH_MEMORY_LEAST &&
           hub->memory + 8 * stream->memory >= hub->options.memory_bytes;
}
void watcher_set_state(struct watcher *watcher, enum watcher_state state);
/* Informs the client that revisions which the watcher still needs were compacted. */
void watcher_compacted(struct watcher *watcher);

/* ---- watch_catch_up.c ---- */

/* Feeds unsynced watchers for one slice. */
struct error *watch_catch_up(struct watch_hub *hub, size_t max_rows) __attribute__((warn_unused_result));
/* Does nothing unless the watcher holds a revision. */
void watcher_release_revision(struct watcher *watcher);

/* ---- watch_spared.c ---- */

static inline bool watcher_is_spared(const struct watcher *watcher)
{
    return heap_contains(&watcher->spared);
}
/* Keeps the history from watcher->min_revision on, with its previous values. Call it again when that has advanced. */
void watcher_spare(struct watcher *watcher);
/* For a watcher that begins to wait for a page: spares it if it was synced once, and has lost nothing yet. */
void watcher_spare_if_live(struct watcher *watcher);
/* Does nothing unless the watcher is spared. */
void watcher_stop_sparing(struct watcher *watcher);
/* Stops sparing the watchers that have held up a compaction for too long. */
void watch_limit_sparing(struct watch_hub *hub);
/* The oldest revision whose state can be read: the compact revision, or an older one that is kept for watchers. */
int64_t watch_oldest_revision(const struct watch_hub *hub);

#endif
