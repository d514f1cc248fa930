#include "watch/watch.h"

#include "api/errors.h"
#include "api/keys.h"
#include "base/container.h"
#include "base/duration.h"
#include "base/error_combine.h"
#include "base/memory.h"
#include "base/prefetch.h"
#include "watch/watch_internal.h"
#include "watch/watch_message.h"

#include <assert.h>
#include <stdlib.h>
#include <sys/param.h>

static const struct watch_options defaults = {
    .window_bytes = 1 << 20,
    .control_bytes = 1 << 20,
    .fragment_bytes = 2 << 20,
    .watchers_max = 1000000,
    .progress_interval = 10 * MINUTE,
};

enum { FREED_AT_ONCE = 100 }; /* watchers of a closed stream */
enum {
    MERGED_PARTS = 16,     /* the spare room for events in a response that gets more than one */
    MERGED_PARTS_MAX = 128 /* the room that it begins with, at most */
};
enum {
    MERGED_BYTES = 32 * 1024
}; /* a response of a synced watcher that has so many gets no further revision */

static void free_some(struct watch_stream *stream);

/* ---- the hub ---- */

static struct watch_options with_defaults(const struct watch_options *given)
{
    struct watch_options options = *given;
    if (options.window_bytes == 0) options.window_bytes = defaults.window_bytes;
    if (options.memory_bytes == 0) options.memory_bytes = SIZE_MAX;
    if (options.control_bytes == 0) options.control_bytes = defaults.control_bytes;
    if (options.fragment_bytes == 0) options.fragment_bytes = defaults.fragment_bytes;
    if (options.watchers_max == 0) options.watchers_max = defaults.watchers_max;
    if (options.progress_interval == 0) options.progress_interval = defaults.progress_interval;
    if (options.progress_interval < 100 * MILLISECOND) options.progress_interval = 100 * MILLISECOND;
    return options;
}

struct watch_hub *watch_hub_new(struct mvcc_store *store, const struct watch_options *options)
{
    struct watch_hub *hub = mem_zalloc(1, sizeof(*hub));
    hub->store = store;
    hub->options = with_defaults(options);
    hub->revision = mvcc_revision(store);
    rng_init(&hub->rng, options->seed);
    watch_index_init(&hub->index, rng_next(&hub->rng));
    TAILQ_INIT(&hub->streams);
    TAILQ_INIT(&hub->closed);
    TAILQ_INIT(&hub->ready);
    TAILQ_INIT(&hub->unsynced);
    TAILQ_INIT(&hub->deferred);
    TAILQ_INIT(&hub->fetching);
    TAILQ_INIT(&hub->next_slice.watchers);
    return hub;
}

void watch_hub_free(struct watch_hub *hub)
{
    if (hub == NULL) return;
    while (!TAILQ_EMPTY(&hub->streams)) watch_stream_close(TAILQ_FIRST(&hub->streams));
    while (!TAILQ_EMPTY(&hub->closed)) free_some(TAILQ_FIRST(&hub->closed));
    assert(hub->watcher_count == 0 && hub->slow_count == 0 && hub->unsent_bytes == 0);
    watch_index_deinit(&hub->index);
    heap_deinit(&hub->progress);
    heap_deinit(&hub->spared);
    free(hub);
}

void watch_hub_set_header(struct watch_hub *hub, uint64_t cluster_id, uint64_t member_id, uint64_t raft_term)
{
    hub->cluster_id = cluster_id;
    hub->member_id = member_id;
    hub->raft_term = raft_term;
}

int64_t watch_hub_wake_at(const struct watch_hub *hub)
{
    const struct heap_node *first = heap_first(&hub->progress);
    int64_t at = first == NULL ? INT64_MAX : first->key;
    return !TAILQ_EMPTY(&hub->deferred) && hub->deferred_until < at ? hub->deferred_until : at;
}

bool watch_hub_is_behind(const struct watch_hub *hub)
{
    return !TAILQ_EMPTY(&hub->unsynced) || !TAILQ_EMPTY(&hub->closed);
}

void watch_hub_stats(const struct watch_hub *hub, struct watch_stats *stats)
{
    *stats = (struct watch_stats){
        .streams = hub->stream_count,
        .watchers = hub->watcher_count,
        .slow_watchers = hub->slow_count,
        .queued_bytes = hub->queued_bytes,
        .unsent_bytes = hub->unsent_bytes,
        .events = hub->events,
    };
}

/* ---- output ---- */

static void count_unsent(struct watch_stream *stream, size_t bytes)
{
    stream->unsent_bytes += bytes;
    stream->hub->unsent_bytes += bytes;
}

static void uncount_unsent(struct watch_stream *stream, size_t bytes)
{
    assert(bytes <= stream->unsent_bytes && bytes <= stream->hub->unsent_bytes);
    size_t freed = bytes == 0 ? 0 : (size_t)((uint64_t)stream->memory * bytes / stream->unsent_bytes);
    stream->memory -= freed;
    stream->hub->memory -= freed;
    stream->unsent_bytes -= bytes;
    stream->hub->unsent_bytes -= bytes;
}

static void set_ready(struct watch_stream *stream, bool is_ready)
{
    if (is_ready && !stream->is_ready) TAILQ_INSERT_TAIL(&stream->hub->ready, stream, ready_link);
    if (!is_ready && stream->is_ready) TAILQ_REMOVE(&stream->hub->ready, stream, ready_link);
    stream->is_ready = is_ready;
}

static struct watcher_list *waiting_list(const struct watcher *watcher)
{
    struct watch_stream *stream = watcher->stream;
    return stream->deliveries < watcher->held_until ? &stream->held : &stream->due;
}

static void begin_waiting(struct watcher *watcher, bool is_held)
{
    watcher->waits = true;
    watcher->held_until = is_held ? watcher->stream->deliveries + 1 : 0;
    struct watcher_list *list = waiting_list(watcher);
    TAILQ_INSERT_TAIL(list, watcher, waiting_link);
    if (!is_held) set_ready(watcher->stream, true);
}

/* Makes all held batches due, without a visit to their watchers. */
static void release_held(struct watch_stream *stream)
{
    stream->deliveries++;
    if (!TAILQ_EMPTY(&stream->held)) set_ready(stream, true);
    TAILQ_CONCAT(&stream->due, &stream->held, waiting_link);
}

static bool is_backed_up(const struct watch_stream *stream)
{
    enum { RESPONSE_BYTES = 256 }; /* a small window holds fewer */
    return stream->backlog >= WATCH_BACKLOG ||
           stream->backlog > stream->hub->options.window_bytes / RESPONSE_BYTES;
}

static void send_waiting_batch(struct watcher *watcher)
{
    if (watcher->waits) TAILQ_REMOVE(waiting_list(watcher), watcher, waiting_link);
    watcher->waits = false;
    watch_batch_send(watcher, watcher->complete_to);
    watcher->sent_position = watcher->stream->queued_position;
}

/* Most of the time for an event is spent waiting for the memory of the watcher and its batch. So a walk through a list
 * asks for the batch of the next watcher, and for the watcher after that. */
static inline void prefetch_watchers(const struct watcher *next, const struct watcher *after_next)
{
    prefetch(after_next, offsetof(struct watcher, held_until));
    if (next->batch != NULL) prefetch(&next->batch->size, sizeof(next->batch->size));
}

static void send_batches_in(struct watcher_list *list)
{
    struct watcher *watcher;
    while ((watcher = TAILQ_FIRST(list)) != NULL) {
        const struct watcher *next = TAILQ_NEXT(watcher, waiting_link);
        if (next != NULL) prefetch_watchers(next, TAILQ_NEXT(next, waiting_link));
        send_waiting_batch(watcher);
    }
}

static void send_waiting_batches(struct watch_stream *stream)
{
    send_batches_in(&stream->held);
    send_batches_in(&stream->due);
}

/* Adds a message to the stream's queue. Its bytes are already counted as unsent. */
static void enqueue(struct watch_stream *stream, struct watch_message *message)
{
    message->owner = stream->owner;
    message->mail.next = NULL;
    set_ready(stream, true);
    if (stream->first == NULL)
        stream->first = &message->mail;
    else
        stream->last->next = &message->mail;
    stream->last = &message->mail;
    stream->queued_bytes += message->size;
    stream->hub->queued_bytes += message->size;
    stream->queued_position += message->size;
}

/* Empties the stream's queue and returns its messages. */
static struct mail *dequeue_all(struct watch_stream *stream)
{
    struct mail *first = stream->first;
    set_ready(stream, false);
    stream->hub->queued_bytes -= stream->queued_bytes;
    stream->queued_bytes = 0;
    stream->first = stream->last = NULL;
    return first;
}

struct mail *watch_hub_take(struct watch_hub *hub)
{
    struct mail *all = NULL, **end = &all;
    struct watch_stream *stream;
    while ((stream = TAILQ_FIRST(&hub->ready)) != NULL) {
        send_batches_in(&stream->due);
        struct mail *last = stream->last;
        *end = dequeue_all(stream);
        if (last != NULL) end = &last->next;
    }
    return all;
}

static struct watch_head head_of(const struct watch_hub *hub, int64_t watch_id, int64_t revision)
{
    return (struct watch_head){
        .cluster_id = hub->cluster_id,
        .member_id = hub->member_id,
        .raft_term = hub->raft_term,
        .revision = revision,
        .watch_id = watch_id,
    };
}

/* Writes the head and adds its size to message->size, which already includes the parts. */
static void finish_message(struct watch_message *message, const struct watch_head *head)
{
    message->head_size = (uint8_t)watch_head_write(message->head, head);
    message->size += message->head_size;
}

/* ---- responses to requests ---- */

static size_t undelivered_control(const struct watch_stream *stream)
{
    return stream->control_before + stream->control_since;
}

static void overflow(struct watch_stream *stream)
{
    struct watch_message *message = watch_message_new(0);
    message->overflow = true;
    enqueue(stream, message);
    stream->overflowed = true;
}

static void send_control(struct watch_stream *stream, enum watch_message_kind kind,
                         const struct watch_head *head, const char *reason)
{
    if (stream->overflowed) return;
    send_waiting_batches(stream); /* events are not overtaken */
    if (undelivered_control(stream) >= stream->hub->options.control_bytes) {
        overflow(stream);
        return;
    }
    struct watch_message *message = watch_message_new(1);
    if (reason != NULL) {
        message->parts[message->part_count++] = watch_reason_encode(reason);
        message->size = message->parts[0]->size;
    }
    message->kind = kind;
    message->is_compacted = head->compact_revision != 0;
    finish_message(message, head);
    count_unsent(stream, message->size);
    stream->control_since += message->size;
    enqueue(stream, message);
}

/* Progress is optional, so it never fills the queue of a client that does not read. */
static void send_progress(struct watch_stream *stream, int64_t watch_id)
{
    if (undelivered_control(stream) >= stream->hub->options.control_bytes / 2) return;
    struct watch_head head = head_of(stream->hub, watch_id, stream->hub->revision);
    send_control(stream, WATCH_PROGRESS, &head, NULL);
}

/* ---- watchers ---- */

static bool is_unsynced(enum watcher_state state)
{
    return state != WATCHER_SYNCED && state != WATCHER_COMPACTED;
}

static void leave_state(struct watcher *watcher)
{
    struct watch_stream *stream = watcher->stream;
    switch (watcher->state) {
    case WATCHER_SYNCED:
        TAILQ_REMOVE(&watcher->group->synced, watcher, group_link);
        stream->synced_count--;
        break;
    case WATCHER_QUEUED:
        TAILQ_REMOVE(&stream->hub->unsynced, watcher, queue_link);
        break;
    case WATCHER_CATCHING:
        TAILQ_REMOVE(&watcher->group->catching, watcher, group_link);
        break;
    case WATCHER_FETCHING:
        TAILQ_REMOVE(&stream->hub->fetching, watcher, queue_link);
        break;
    case WATCHER_BLOCKED:
        TAILQ_REMOVE(&stream->blocked, watcher, queue_link);
        break;
    case WATCHER_DEFERRED:
        TAILQ_REMOVE(&stream->hub->deferred, watcher, queue_link);
        break;
    case WATCHER_COMPACTED:
        TAILQ_REMOVE(&stream->compacted, watcher, queue_link);
        stream->compacted_count--;
        break;
    }
    if (is_unsynced(watcher->state)) stream->hub->slow_count--;
}

static void enter_state(struct watcher *watcher, enum watcher_state state)
{
    struct watch_stream *stream = watcher->stream;
    watcher->state = state;
    switch (state) {
    case WATCHER_SYNCED:
        TAILQ_INSERT_TAIL(&watcher->group->synced, watcher, group_link);
        stream->synced_count++;
        watcher->was_synced = true;
        break;
    case WATCHER_QUEUED:
        TAILQ_INSERT_TAIL(&stream->hub->unsynced, watcher, queue_link);
        break;
    case WATCHER_CATCHING:
        TAILQ_INSERT_TAIL(&watcher->group->catching, watcher, group_link);
        break;
    case WATCHER_FETCHING:
        TAILQ_INSERT_TAIL(&stream->hub->fetching, watcher, queue_link);
        watcher->fetch = NULL;
        watcher_spare_if_live(watcher);
        break;
    case WATCHER_BLOCKED:
        if (TAILQ_EMPTY(&stream->blocked)) stream->read_at = stream->hub->now;
        TAILQ_INSERT_TAIL(&stream->blocked, watcher, queue_link);
        stream->is_throttled = true;
        break;
    case WATCHER_DEFERRED:
        TAILQ_INSERT_TAIL(&stream->hub->deferred, watcher, queue_link);
        break;
    case WATCHER_COMPACTED:
        TAILQ_INSERT_TAIL(&stream->compacted, watcher, queue_link);
        stream->compacted_count++;
        break;
    }
    if (is_unsynced(state)) stream->hub->slow_count++;
}

/* etcd buffers more than our window, and would have answered a progress request after the buffered events. */
static void end_throttling_if_synced(struct watch_stream *stream)
{
    if (!stream->is_throttled || stream->synced_count != watch_stream_watchers(stream)) return;
    stream->is_throttled = false;
    if (stream->owes_progress) watch_progress(stream);
}

void watcher_set_state(struct watcher *watcher, enum watcher_state state)
{
    leave_state(watcher);
    enter_state(watcher, state);
    if (!is_unsynced(state)) watcher_stop_sparing(watcher);
    if (!is_unsynced(state) || state == WATCHER_BLOCKED) watcher_release_revision(watcher);
    end_throttling_if_synced(watcher->stream);
}

static void drop_group(struct watcher *watcher)
{
    watcher->group->prev_kv_count -= watcher->prev_kv;
    watcher->stream->hub->prev_kv_count -= watcher->prev_kv;
    watch_index_release(&watcher->stream->hub->index, watcher->group);
    watcher->group = NULL;
}

static void watcher_free(struct watcher *watcher)
{
    assert(watcher->batch == NULL);
    watcher_release_revision(watcher);
    leave_state(watcher);
    watcher_stop_sparing(watcher);
    if (watcher->group != NULL) drop_group(watcher);
    watcher->stream->hub->watcher_count--;
    HASH_DEL(watcher->stream->watchers, watcher);
    free(watcher);
}

static void forget_oldest_compacted(struct watch_stream *stream)
{
    struct watcher *watcher = TAILQ_FIRST(&stream->compacted);
    struct forgotten_watchers *forgotten = &stream->forgotten;
    if (forgotten->count == 0 || watcher->id < forgotten->least_id) forgotten->least_id = watcher->id;
    if (forgotten->count == 0 || watcher->id > forgotten->greatest_id) forgotten->greatest_id = watcher->id;
    forgotten->count++;

    watcher_free(watcher);
    stream->hub->watcher_count++; /* it still counts */
}

/* Returns false if the id cannot be that of a forgotten watcher. */
static bool cancel_forgotten(struct watch_stream *stream, int64_t id)
{
    struct forgotten_watchers *forgotten = &stream->forgotten;
    if (forgotten->count == 0 || id < forgotten->least_id || id > forgotten->greatest_id) return false;
    forgotten->count--;
    stream->hub->watcher_count--;
    return true;
}

static void cancel_as_compacted(struct watcher *watcher, int64_t revision)
{
    struct watch_hub *hub = watcher->stream->hub;
    if (watcher->stream->compacted_count == WATCH_COMPACTED_MAX) forget_oldest_compacted(watcher->stream);
    watcher_set_state(watcher, WATCHER_COMPACTED);
    drop_group(watcher);
    /* etcd omits the revision here, because this response says nothing about what was delivered. */
    struct watch_head head = head_of(hub, watcher->id, 0);
    head.canceled = true;
    head.compact_revision = revision;
    send_control(watcher->stream, WATCH_ANSWER, &head, NULL);
}

void watcher_compacted(struct watcher *watcher)
{
    cancel_as_compacted(watcher, mvcc_compact_revision(watcher->stream->hub->store));
}

void watch_hub_void(struct watch_hub *hub)
{
    struct watch_stream *stream;
    TAILQ_FOREACH (stream, &hub->streams, link) {
        send_waiting_batches(stream);
        /* Canceling may free an earlier compacted watcher, but never this one. */
        for (struct watcher *watcher = stream->watchers; watcher != NULL; watcher = watcher->hh.next)
            if (watcher->state != WATCHER_COMPACTED) cancel_as_compacted(watcher, hub->revision);
    }
}

/* ---- batches ---- */

void watch_event_deinit(struct watch_event *event)
{
    blob_unref(event->plain);
    blob_unref(event->previous);
}

/* Reads the key's value at the revision before the event. */
static struct error *read_previous(struct watch_hub *hub, const struct watch_event *event, bool *found,
                                   struct bytes *key_value)
{
    struct mvcc_entry entry;
    int64_t before = event->revision - 1, replaced = event->replaced.revision.main;
    *found = !event->is_new && before > 0 && before >= watch_oldest_revision(hub);
    if (!*found) return NULL;

    /* If a transaction changes a key twice, the second change replaces a row of the same revision. */
    if (replaced > 0 && replaced <= before) return mvcc_read_replaced(hub->store, event->replaced, key_value);
    *key_value = event->held_previous;
    if (key_value->size > 0) return NULL;
    return mvcc_get(hub->store, event->key, before, found, &entry, key_value);
}

/* Encodes the event for this watcher. The previous value is read from the store when the first watcher asks
 * for it. If there was none, or it is compacted, both forms are the same. *blob is NULL if it is not cached. */
static struct error *encoded(struct watch_hub *hub, struct watch_event *event, bool with_previous,
                             struct blob **blob)
{
    *blob = NULL;
    if (with_previous && event->is_previous_uncached) return NULL;
    if (with_previous && event->previous == NULL) {
        bool found;
        struct bytes key_value;
        struct error *error = read_previous(hub, event, &found, &key_value);
        event->is_previous_uncached = error_is(error, ERROR_WOULD_BLOCK);
        if (error != NULL) return error_ignore(ERROR_WOULD_BLOCK, error);
        if (found) event->previous = watch_event_encode(event->deleted, event->key_value, &key_value);
    }
    if (with_previous && event->previous != NULL) {
        *blob = event->previous;
        return NULL;
    }
    if (event->plain == NULL) event->plain = watch_event_encode(event->deleted, event->key_value, NULL);
    if (with_previous) event->previous = blob_ref(event->plain);
    *blob = event->plain;
    return NULL;
}

/* The new batch will probably get about as many revisions as the previous one. */
static void batch_new(struct watcher *watcher)
{
    size_t previous = watcher->batch_revisions;
    watcher->batch_capacity = previous > 1 ? MIN(previous + MERGED_PARTS, MERGED_PARTS_MAX) : 1;
    watcher->batch = watch_message_new(watcher->batch_capacity);
    watcher->batch_revisions = 0;
    watcher->batch_last = 0;
}

static void batch_open(struct watcher *watcher, struct watcher_list *batches)
{
    if (watcher->batch == NULL) batch_new(watcher);
    watcher->batch_is_open = true;
    watcher->stream->batch_count++;
    TAILQ_INSERT_TAIL(batches, watcher, batch_link);
}

static void batch_close(struct watcher *watcher)
{
    watcher->stream->batch_count -= watcher->batch_is_open;
    watcher->batch_is_open = false;
}

/* Removes the events of the last revision from the batch. */
static void batch_cut(struct watcher *watcher)
{
    struct watch_message *batch = watcher->batch;
    uncount_unsent(watcher->stream, batch->size - watcher->batch_last_bytes);
    while (batch->part_count > watcher->batch_last_parts) blob_unref(batch->parts[--batch->part_count]);
    batch->size = watcher->batch_last_bytes;
    watcher->left_out = watcher->batch_last;
    batch_close(watcher);
}

/* Whether the batch may grow. Once a revision was begun, it may be completed even above the window, so that
 * there is always progress. But only one watcher of the stream may exceed the window by that much. */
static bool batch_has_room(const struct watcher *watcher, int64_t revision)
{
    const struct watch_stream *stream = watcher->stream;
    if (watcher->batch == NULL || watcher->batch_last != revision) {
        if (watcher->batch != NULL && watcher->batch_revisions == WATCH_CATCH_UP_REVISIONS) return false;
        return !watch_stream_is_full(stream);
    }
    return stream->batch_count == 1 || stream->unsent_bytes < 2 * stream->hub->options.window_bytes;
}

static inline void batch_append(struct watcher *watcher, int64_t revision, struct blob *part)
{
    struct watch_message *batch = watcher->batch;
    if (watcher->batch_last != revision) {
        assert(revision > watcher->batch_last);
        watcher->batch_last = revision;
        watcher->batch_revisions++;
        watcher->batch_last_parts = batch->part_count;
        watcher->batch_last_bytes = batch->size;
    }
    if (batch->part_count == watcher->batch_capacity) {
        watcher->batch_capacity = 2 * watcher->batch_capacity + MERGED_PARTS;
        size_t size = sizeof(*batch) + watcher->batch_capacity * sizeof(batch->parts[0]);
        batch = watcher->batch = mem_realloc(batch, size);
    }
    /* Of a shared event, the second receiver counts for half, the third for a third, and so on. */
    size_t memory = part->size <= WATCH_SMALL_EVENT ? part->size : part->size / part->references;
    watcher->stream->memory += memory;
    watcher->stream->hub->memory += memory;
    batch->parts[batch->part_count++] = blob_ref_local(part);
    batch->size += part->size;
    count_unsent(watcher->stream, part->size);
}

/* Ends the watcher's batch before this revision, even if it has some of its events already. */
static void leave_out(struct watcher *watcher, int64_t revision)
{
    if (watcher->batch != NULL && watcher->batch_last == revision)
        batch_cut(watcher);
    else
        watcher->left_out = revision;
}

struct error *watch_batch_add(struct watcher *watcher, struct watch_event *event,
                              struct watcher_list *batches, enum watch_added *added)
{
    assert(watcher->left_out == 0 && event->revision >= watcher->min_revision);
    *added = WATCH_FILTERED;
    if (watcher_filters_out(watcher, event->deleted)) return NULL;

    *added = WATCH_FULL;
    if (!batch_has_room(watcher, event->revision)) {
        leave_out(watcher, event->revision);
        return NULL;
    }

    struct blob *part;
    TRY(encoded(watcher->stream->hub, event, watcher->prev_kv, &part));
    if (part == NULL) {
        *added = WATCH_UNCACHED;
        leave_out(watcher, event->revision);
        return NULL;
    }

    if (!watcher->batch_is_open) batch_open(watcher, batches);
    batch_append(watcher, event->revision, part);
    *added = WATCH_ADDED;
    return NULL;
}

/* Splits the response into fragments. Each is below the limit or has a single event. */
static void send_fragments(struct watcher *watcher, struct watch_message *whole, struct watch_head *head)
{
    struct watch_stream *stream = watcher->stream;
    size_t limit = stream->hub->options.fragment_bytes, next = 0;
    uint8_t scratch[WATCH_HEAD_MAX];
    head->fragment = true;
    size_t head_size = watch_head_write(scratch, head);
    while (next < whole->part_count) {
        size_t end = next + 1, size = whole->parts[next]->size;
        while (end < whole->part_count && head_size + size + whole->parts[end]->size < limit)
            size += whole->parts[end++]->size;
        struct watch_message *fragment = watch_message_new(end - next);
        memcpy(fragment->parts, whole->parts + next, (end - next) * sizeof(whole->parts[0]));
        fragment->part_count = end - next;
        fragment->size = size;
        fragment->is_history = whole->is_history;
        next = end;
        head->fragment = next < whole->part_count;
        finish_message(fragment, head);
        count_unsent(stream, fragment->head_size);
        enqueue(stream, fragment);
    }
    free(whole);
}

void watch_batch_send(struct watcher *watcher, int64_t complete_to)
{
    struct watch_message *message = watcher->batch;
    if (message == NULL) return;
    struct watch_stream *stream = watcher->stream;
    batch_close(watcher);
    watcher->batch = NULL;
    if (message->part_count == 0) {
        free(message);
        return;
    }
    watcher->had_events = true;
    stream->hub->events += message->part_count;
    struct watch_head head = head_of(stream->hub, watcher->id, complete_to);
    size_t parts_size = message->size;
    finish_message(message, &head);
    if (watcher->fragment && message->part_count > 1 &&
        message->size >= stream->hub->options.fragment_bytes) {
        message->size = parts_size;
        send_fragments(watcher, message, &head);
        return;
    }
    count_unsent(stream, message->head_size);
    enqueue(stream, message);
}

/* ---- synced watchers ---- */

struct notification {
    struct watch_event event;
    bool is_only_change; /* of its revision */
    struct watcher_list batches;
    struct error *error;
};

/* Sends the waiting batches that the watcher's next revision must neither join nor overtake. */
static void begin_revision(struct watcher *watcher, int64_t revision)
{
    struct watch_stream *stream = watcher->stream;
    if (stream->notified != revision) { /* it is the first of the stream's watchers that gets this one */
        bool waits_alone = TAILQ_FIRST(&stream->due) == watcher && TAILQ_NEXT(watcher, waiting_link) == NULL;
        if (!waits_alone && !is_backed_up(stream)) send_waiting_batches(stream);
        if (stream->unsent_bytes > stream->hub->options.window_bytes / 2) send_batches_in(&stream->held);
    }

    if (watcher->batch != NULL &&
        (watcher->batch->size >= MERGED_BYTES || watcher->batch_revisions == WATCH_CATCH_UP_REVISIONS))
        send_waiting_batch(watcher);
}

/* Lets the batch wait for later revisions, until it could be sent. */
static inline void end_revision(struct watcher *watcher, int64_t revision)
{
    struct watch_stream *stream = watcher->stream;
    watcher->had_events = true;
    watcher->complete_to = revision;
    watcher->batch->is_merged = watcher->batch_revisions > 1;
    if (!watcher->waits)
        begin_waiting(watcher, is_backed_up(stream) && watcher->sent_position > stream->delivered_position);
    stream->backlog++;
}

/* Most revisions have a single event. If that fits, one visit to the watcher does all the work. */
static inline struct error *add_whole_revision(struct watcher *watcher, struct watch_event *event,
                                               enum watch_added *added)
{
    struct blob *part = watcher->prev_kv ? event->previous : event->plain;
    if (part == NULL) TRY(encoded(watcher->stream->hub, event, watcher->prev_kv, &part));
    *added = part == NULL ? WATCH_UNCACHED : WATCH_ADDED;
    if (part == NULL) return NULL;

    if (watcher->batch == NULL) batch_new(watcher);
    batch_append(watcher, event->revision, part);
    end_revision(watcher, event->revision);
    return NULL;
}

/* The watcher has received everything before this revision and still needs this one. */
static void fall_behind(struct watcher *watcher, int64_t revision, enum watch_added reason)
{
    send_waiting_batch(watcher);
    watcher->min_revision = revision;
    watcher->left_out = 0;
    watcher->stream->is_throttled = true;
    watcher_set_state(watcher, reason == WATCH_FULL ? WATCHER_BLOCKED : WATCHER_QUEUED);
    if (reason == WATCH_UNCACHED) watcher_spare(watcher);
}

static void notify_group(void *context, struct watch_group *group)
{
    struct notification *notification = context;
    struct watch_event *event = &notification->event;
    struct watcher *next;
    for (struct watcher *watcher = TAILQ_FIRST(&group->synced);
         watcher != NULL && notification->error == NULL; watcher = next) {
        next = TAILQ_NEXT(watcher, group_link);
        if (next != NULL) prefetch_watchers(next, TAILQ_NEXT(next, group_link));
        if (event->revision < watcher->min_revision) continue;
        if (!watcher->batch_is_open) begin_revision(watcher, event->revision);

        enum watch_added added = WATCH_ADDED;
        if (notification->is_only_change && !watcher_filters_out(watcher, event->deleted) &&
            !watch_stream_is_full(watcher->stream))
            notification->error = add_whole_revision(watcher, event, &added);
        else
            notification->error = watch_batch_add(watcher, event, &notification->batches, &added);
        if (added == WATCH_ADDED) watcher->stream->notified = event->revision;
        if (added == WATCH_FULL || added == WATCH_UNCACHED) fall_behind(watcher, event->revision, added);
    }
}

struct error *watch_hub_notify(struct watch_hub *hub, const struct mvcc_change *changes, size_t count)
{
    assert(count > 0);
    int64_t revision = changes[0].revision.main;
    assert(revision > hub->revision && revision == mvcc_revision(hub->store));
    hub->revision = revision;

    struct notification notification = {.is_only_change = count == 1};
    TAILQ_INIT(&notification.batches);
    for (size_t i = 0; i < count && notification.error == NULL; i++) {
        const struct mvcc_change *change = &changes[i];
        assert(change->revision.main == revision);
        notification.event = (struct watch_event){
            .revision = revision,
            .deleted = change->deleted,
            .is_new = !change->deleted && change->created == revision,
            .key = change->key,
            .key_value = blob_bytes(change->key_value),
            .replaced = change->replaced,
        };
        watch_index_match(&hub->index, change->key, notify_group, &notification);
        watch_event_deinit(&notification.event);
    }

    struct watcher *watcher;
    while ((watcher = TAILQ_FIRST(&notification.batches)) != NULL) {
        TAILQ_REMOVE(&notification.batches, watcher, batch_link);
        batch_close(watcher);
        if (watcher->batch != NULL) end_revision(watcher, revision);
    }
    return notification.error;
}

/* ---- time and snapshots ---- */

static void progress_tick(struct watch_stream *stream)
{
    struct watcher *watcher, *next;
    HASH_ITER (hh, stream->watchers, watcher, next) {
        if (!watcher->progress_notify) continue;
        if (!watcher->had_events && watcher->state == WATCHER_SYNCED &&
            watcher->start <= stream->hub->revision)
            send_progress(stream, watcher->id);
        watcher->had_events = false;
    }
}

static void cancel_deferred(struct watch_hub *hub, int64_t now)
{
    if (TAILQ_EMPTY(&hub->deferred) || now < hub->deferred_until) return;
    for (int i = 0; i < WATCH_CATCH_UP_WATCHERS && !TAILQ_EMPTY(&hub->deferred); i++)
        watcher_compacted(TAILQ_FIRST(&hub->deferred));
    if (TAILQ_EMPTY(&hub->deferred)) hub->deferred_until = now + hub->options.compacted_interval;
}

struct error *watch_hub_run(struct watch_hub *hub, int64_t now, size_t max_rows, bool *more)
{
    hub->now = now;
    watch_limit_sparing(hub);

    struct heap_node *due;
    while ((due = heap_first(&hub->progress)) != NULL && due->key <= now) {
        struct watch_stream *stream = CONTAINER(due, struct watch_stream, progress);
        heap_put(&hub->progress, due, now + stream->progress_period);
        progress_tick(stream);
    }
    cancel_deferred(hub, now);
    if (max_rows > 0) TRY(watch_catch_up(hub, max_rows));
    if (!TAILQ_EMPTY(&hub->closed)) free_some(TAILQ_FIRST(&hub->closed));
    *more = (max_rows > 0 && !TAILQ_EMPTY(&hub->unsynced)) || !TAILQ_EMPTY(&hub->closed);
    return NULL;
}

void watch_hub_restore(struct watch_hub *hub, struct mvcc_store *store)
{
    struct heap_node *spared;
    while ((spared = heap_first(&hub->spared)) != NULL) /* their history goes with the old store */
        watcher_stop_sparing(CONTAINER(spared, struct watcher, spared));

    hub->store = store;
    int64_t synced_to = hub->revision;
    hub->revision = mvcc_revision(store);
    struct watch_stream *stream;
    TAILQ_FOREACH (stream, &hub->streams, link) {
        send_waiting_batches(stream);
        struct watcher *watcher, *next;
        HASH_ITER (hh, stream->watchers, watcher, next) {
            if (watcher->state != WATCHER_SYNCED) continue;
            /* Keep a start revision in the future. A watcher that had no events for some time is not
             * behind. */
            if (watcher->min_revision <= synced_to) watcher->min_revision = synced_to + 1;
            watcher_set_state(watcher, WATCHER_QUEUED);
        }
    }
}

/* ---- streams ---- */

struct watch_stream *watch_stream_open(struct watch_hub *hub, void *owner, int64_t now)
{
    struct watch_stream *stream = mem_zalloc(1, sizeof(*stream));
    stream->hub = hub;
    stream->owner = owner;
    TAILQ_INIT(&stream->blocked);
    TAILQ_INIT(&stream->compacted);
    TAILQ_INIT(&stream->due);
    TAILQ_INIT(&stream->held);
    TAILQ_INSERT_TAIL(&hub->streams, stream, link);
    hub->stream_count++;
    /* Spread the progress responses of streams that were opened together. */
    int64_t interval = hub->options.progress_interval;
    stream->progress_period = interval + (int64_t)rng_below(&hub->rng, (uint64_t)interval / 10);
    heap_put(&hub->progress, &stream->progress, now + stream->progress_period);
    return stream;
}

/* Frees a portion of a closed stream's watchers, and the stream with the last one. */
static void free_some(struct watch_stream *stream)
{
    for (int i = 0; i < FREED_AT_ONCE && stream->watchers != NULL; i++) watcher_free(stream->watchers);
    if (stream->watchers != NULL) return;
    stream->hub->watcher_count -= stream->forgotten.count;
    TAILQ_REMOVE(&stream->hub->closed, stream, link);
    buf_deinit(&stream->user);
    free(stream);
}

static void silence(struct watch_stream *stream)
{
    send_waiting_batches(stream);
    stream->overflowed = true; /* so nothing more is queued for it */
    struct mail *next;
    for (struct mail *mail = dequeue_all(stream); mail != NULL; mail = next) {
        next = mail->next;
        watch_message_free(CONTAINER(mail, struct watch_message, mail));
    }
}

void watch_stream_abort(struct watch_stream *stream)
{
    if (stream->overflowed) return;
    silence(stream);
    struct watch_message *message = watch_message_new(0);
    message->is_aborted = true;
    enqueue(stream, message);
}

void watch_hub_abort_streams(struct watch_hub *hub)
{
    struct watch_stream *stream;
    TAILQ_FOREACH (stream, &hub->streams, link) watch_stream_abort(stream);
}

void watch_stream_set_user(struct watch_stream *stream, struct bytes user)
{
    buf_clear(&stream->user);
    buf_append_bytes(&stream->user, user);
}

static bool may_go_on(const struct watch_stream *stream, watch_may_watch *may_watch, void *context)
{
    for (const struct watcher *watcher = stream->watchers; watcher != NULL; watcher = watcher->hh.next) {
        const struct watch_group *group = watcher->group;
        if (group == NULL) continue; /* it was compacted */
        if (!may_watch(context, buf_bytes(&stream->user), group->span.from, watch_group_range_end(group)))
            return false;
    }
    return true;
}

/* A client resumes a watch from the last revision that it has heard of. A quiet watcher's may be compacted by now, so
 * tell the client that it has missed nothing since. */
static void keep_resumable(struct watch_stream *stream)
{
    const struct watch_hub *hub = stream->hub;
    for (const struct watcher *watcher = stream->watchers; watcher != NULL; watcher = watcher->hh.next) {
        if (watcher->state != WATCHER_SYNCED || watcher->start > hub->revision) continue;
        int64_t heard_of = MAX(watcher->complete_to, watcher->began_at);
        if (heard_of < mvcc_compact_revision(hub->store)) send_progress(stream, watcher->id);
    }
}

void watch_hub_revoke(struct watch_hub *hub, watch_may_watch *may_watch, void *context)
{
    struct watch_stream *stream;
    TAILQ_FOREACH (stream, &hub->streams, link) {
        if (stream->overflowed || may_go_on(stream, may_watch, context)) continue;
        send_waiting_batches(stream);
        keep_resumable(stream);
        stream->overflowed = true; /* so nothing more is queued for it */

        struct watch_message *message = watch_message_new(0);
        message->is_revoked = true;
        enqueue(stream, message);
    }
}

void watch_stream_close(struct watch_stream *stream)
{
    struct watch_hub *hub = stream->hub;
    silence(stream);
    heap_remove(&hub->progress, &stream->progress);
    uncount_unsent(stream, stream->unsent_bytes);
    TAILQ_REMOVE(&hub->streams, stream, link);
    hub->stream_count--;
    TAILQ_INSERT_TAIL(&hub->closed, stream, link);
    free_some(stream);
}

void watch_delivered(struct watch_stream *stream, size_t bytes)
{
    assert(bytes <= stream->unsent_bytes - stream->queued_bytes);
    if (bytes > 0) stream->backlog = stream->backlog * (stream->unsent_bytes - bytes) / stream->unsent_bytes;
    uncount_unsent(stream, bytes);
    stream->delivered_position += bytes;
    if (bytes > 0) stream->read_at = stream->hub->now;
    release_held(stream);
    if (stream->delivered_position >= stream->mark_position) {
        stream->control_before =
            stream->delivered_position == stream->queued_position ? 0 : stream->control_since;
        stream->control_since = 0;
        stream->mark_position = stream->queued_position;
    }
    if (stream->overflowed || stream->unsent_bytes > stream->hub->options.window_bytes / 2) return;
    struct watcher *watcher;
    while ((watcher = TAILQ_FIRST(&stream->blocked)) != NULL) watcher_set_state(watcher, WATCHER_QUEUED);
}

/* ---- requests ---- */

static struct watcher *find_watcher(struct watch_stream *stream, int64_t id)
{
    struct watcher *watcher;
    HASH_FIND(hh, stream->watchers, &id, sizeof(id), watcher);
    return watcher;
}

void watch_refuse(struct watch_stream *stream, const char *reason)
{
    struct watch_head head = head_of(stream->hub, -1, stream->hub->revision);
    head.created = head.canceled = true;
    send_control(stream, WATCH_ANSWER, &head, reason);
}

/* Returns NULL if the request is valid. */
static const char *reason_to_refuse(struct watch_stream *stream, const struct watch_create *create)
{
    if (create->start_revision < 0) return api_error_text(API_ERROR_COMPACTED);
    struct bytes key = create->key.size == 0 ? KEY_OPEN_END : create->key;
    if (create->range_end.size > 0 && !key_is_open_end(create->range_end) &&
        bytes_compare(create->range_end, key) <= 0)
        return "mvcc: watcher range is empty";
    if (create->watch_id != 0 && find_watcher(stream, create->watch_id) != NULL)
        return "mvcc: duplicate watch ID provided on the WatchStream";
    if (HASH_COUNT(stream->watchers) >= stream->hub->options.watchers_max)
        return api_error_text(API_ERROR_TOO_MANY_REQUESTS);
    return NULL;
}

static int64_t choose_id(struct watch_stream *stream)
{
    while (stream->has_given_ids && find_watcher(stream, stream->next_id) != NULL) stream->next_id++;
    return stream->next_id++;
}

static struct watch_group *group_for(struct watch_index *index, const struct watch_create *create)
{
    struct bytes key = create->key.size == 0 ? KEY_OPEN_END : create->key;
    if (create->range_end.size == 0) return watch_index_key(index, key);
    struct mvcc_span span = {.from = key,
                             .to = create->range_end,
                             .open = key_is_open_end(create->range_end)};
    return watch_index_range(index, &span);
}

bool watch_create(struct watch_stream *stream, const struct watch_create *create, int64_t *id)
{
    struct watch_hub *hub = stream->hub;
    if (stream->overflowed) return false;
    const char *reason = reason_to_refuse(stream, create);
    if (reason != NULL) {
        watch_refuse(stream, reason);
        return false;
    }
    struct watcher *watcher = mem_zalloc(1, sizeof(*watcher));
    watcher->stream = stream;
    watcher->group = group_for(&hub->index, create);
    stream->has_given_ids |= create->watch_id != 0;
    watcher->id = create->watch_id != 0 ? create->watch_id : choose_id(stream);
    watcher->start = create->start_revision;
    watcher->began_at = watcher->start == 0 ? hub->revision : watcher->start;
    watcher->progress_notify = create->progress_notify;
    watcher->prev_kv = create->prev_kv;
    watcher->group->prev_kv_count += watcher->prev_kv;
    hub->prev_kv_count += watcher->prev_kv;
    watcher->fragment = create->fragment;
    watcher->no_put = create->no_put;
    watcher->no_delete = create->no_delete;
    HASH_ADD(hh, stream->watchers, id, sizeof(watcher->id), watcher);
    hub->watcher_count++;
    if (watcher->start > stream->latest_start) stream->latest_start = watcher->start;

    bool from_now_on = watcher->start == 0 || watcher->start > hub->revision;
    watcher->min_revision = watcher->start == 0 ? hub->revision + 1 : watcher->start;
    bool is_deferred =
        hub->options.compacted_interval > 0 && watcher->start < mvcc_compact_revision(hub->store);
    enter_state(watcher, from_now_on ? WATCHER_SYNCED : is_deferred ? WATCHER_DEFERRED : WATCHER_QUEUED);
    if (id != NULL) *id = watcher->id;

    struct watch_head head = head_of(hub, watcher->id, hub->revision);
    head.created = true;
    send_control(stream, WATCH_ANSWER, &head, NULL);
    if (create->is_void) cancel_as_compacted(watcher, hub->revision);
    return true;
}

void watch_cancel(struct watch_stream *stream, int64_t id)
{
    struct watcher *watcher = find_watcher(stream, id);
    if (watcher == NULL && !cancel_forgotten(stream, id)) return;
    send_waiting_batches(stream);
    if (watcher != NULL) watcher_free(watcher);
    struct watch_head head = head_of(stream->hub, id, stream->hub->revision);
    head.canceled = true;
    send_control(stream, WATCH_ANSWER, &head, NULL);
    end_throttling_if_synced(stream);
}

static bool any_starts_later(struct watch_stream *stream)
{
    if (stream->latest_start <= stream->hub->revision) return false;
    struct watcher *watcher, *next;
    HASH_ITER (hh, stream->watchers, watcher, next) {
        if (watcher->start > stream->hub->revision) return true;
    }
    return false;
}

void watch_progress(struct watch_stream *stream)
{
    stream->owes_progress = stream->is_throttled;
    size_t count = watch_stream_watchers(stream);
    if (count == 0 || stream->synced_count != count || any_starts_later(stream)) return;
    send_progress(stream, -1);
}
