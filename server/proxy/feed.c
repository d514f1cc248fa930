#include "server/proxy/feed.h"

#include "api/message.h"
#include "base/wire.h"
#include "server/proxy/keyspace.h"
#include "server/proxy/proxy_internal.h"

#include <assert.h>

enum { WATCH_EVENTS_TAG = 11 }; /* the field number of WatchResponse.events */

/* A key range that is watched with one token, and the feeds that serve it. */
struct span {
    struct buf name; /* key, range_end and token */
    LIST_HEAD(, feed) feeds;
    UT_hash_handle by_name;
};

struct feed {
    struct feeds *feeds;
    struct span *span;
    LIST_ENTRY(feed) of_span;
    struct client_watch *watch;
    char *token;
    bool prev_kv, requires_leader;
    bool is_live;       /* the feed has caught up with `created_at` */
    int64_t next;       /* the next revision that it delivers; 0: unknown until it is created */
    int64_t created_at; /* the member's revision when it created the watch */
    struct feed_readers readers;
    bool is_serving;            /* a message is being delivered to the readers */
    struct feed_reader *cursor; /* the next reader to receive the current message */
    UT_hash_handle by_token;    /* used by feed_request_progress to ask once per token */
};

struct feeds {
    struct client *client;
    struct bytes prefix;
    struct span *by_name;
    struct feed_readers ending; /* readers of a feed that has just ended */
    struct feeds_metrics metrics;
};

/* ---- ranges ---- */

static struct buf name_of(const struct feed_reader *reader)
{
    struct buf name = {0};
    wire_bytes_field(&name, 1, reader->key);
    wire_bytes_field(&name, 2, reader->range_end);
    if (reader->token != NULL) wire_bytes_field(&name, 3, bytes_from_string(reader->token));
    return name;
}

static struct span *find_span(const struct feeds *feeds, const struct feed_reader *reader)
{
    struct buf name = name_of(reader);
    struct span *span;
    HASH_FIND(by_name, feeds->by_name, name.data, name.size, span);
    buf_deinit(&name);
    return span;
}

static struct span *span_for(struct feeds *feeds, const struct feed_reader *reader)
{
    struct span *span = find_span(feeds, reader);
    if (span != NULL) return span;

    span = mem_zalloc(1, sizeof(*span));
    span->name = name_of(reader);
    LIST_INIT(&span->feeds);
    HASH_ADD_KEYPTR(by_name, feeds->by_name, span->name.data, span->name.size, span);
    return span;
}

bool feeds_has(const struct feeds *feeds, const struct feed_reader *reader)
{
    return find_span(feeds, reader) != NULL;
}

/* ---- feeds ---- */

static void on_event(void *context, struct client_event *event);

/* Starts a watch on a member for the reader's range, from revision `start`, or from now if that is 0. */
static struct feed *feed_new(struct feeds *feeds, const struct feed_reader *reader, int64_t start)
{
    struct feed *feed = mem_zalloc(1, sizeof(*feed));
    feed->feeds = feeds;
    feed->span = span_for(feeds, reader);
    feed->token = reader->token == NULL ? NULL : mem_strdup(reader->token);
    feed->prev_kv = reader->prev_kv;
    feed->requires_leader = reader->requires_leader;
    feed->next = start;
    TAILQ_INIT(&feed->readers);
    LIST_INSERT_HEAD(&feed->span->feeds, feed, of_span);

    const struct client_watch_options options = {
        .key = reader->key,
        .range_end = reader->range_end,
        .start_revision = start,
        .progress_notify = true,
        .prev_kv = reader->prev_kv,
        .fragment = true,
        .created_notify = true,
        .waits_for_leader = !reader->requires_leader,
        .token = feed->token,
    };
    feed->watch = client_watch_start(feeds->client, &options, on_event, feed);
    metric_gauge_add(&feeds->metrics.feeds, 1);
    return feed;
}

/* Removes the feed from its span, and frees the span if no feeds are left. The feed itself is freed when its
 * watch ends. */
static void detach(struct feed *feed)
{
    struct span *span = feed->span;
    if (span == NULL) return;
    assert(TAILQ_EMPTY(&feed->readers));
    feed->span = NULL;
    LIST_REMOVE(feed, of_span);
    metric_gauge_add(&feed->feeds->metrics.feeds, -1);
    if (!LIST_EMPTY(&span->feeds)) return;
    HASH_DELETE(by_name, feed->feeds->by_name, span);
    buf_deinit(&span->name);
    free(span);
}

static void stop(struct feed *feed)
{
    detach(feed);
    client_watch_cancel(feed->watch);
}

static void put_into(struct feed_readers *list, struct feed_reader *reader)
{
    reader->list = list;
    TAILQ_INSERT_TAIL(list, reader, of_list);
}

static void unlink_reader(struct feed_reader *reader)
{
    TAILQ_REMOVE(reader->list, reader, of_list);
    reader->list = NULL;
}

static void add_reader(struct feed *feed, struct feed_reader *reader)
{
    reader->feed = feed;
    put_into(&feed->readers, reader);
    metric_gauge_add(&feed->feeds->metrics.readers, 1);
}

static void remove_reader(struct feed_reader *reader)
{
    struct feed *feed = reader->feed;
    if (feed->cursor == reader) feed->cursor = TAILQ_NEXT(reader, of_list);
    unlink_reader(reader);
    reader->feed = NULL;
    metric_gauge_add(&feed->feeds->metrics.readers, -1);
}

/*
 * Whether the reader can share this feed. A reader without a created response has not been authorized yet, so it
 * needs its own watch. A feed that is still catching up would delay a reader that needs only new events.
 */
static bool may_join(const struct feed *feed, const struct feed_reader *reader)
{
    return reader->is_created && feed->is_live && feed->next <= reader->next_revision &&
           feed->prev_kv >= reader->prev_kv && feed->requires_leader == reader->requires_leader;
}

static void replace(struct feed *goes, struct feed *stays)
{
    struct feed_reader *reader;
    while ((reader = TAILQ_FIRST(&goes->readers)) != NULL) {
        remove_reader(reader);
        add_reader(stays, reader);
    }
    stop(goes);
}

/* Merges the feed with another one of its range that has reached the same revision. */
static void merge(struct feed *feed)
{
    struct feed *other;
    LIST_FOREACH (other, &feed->span->feeds, of_span)
        if (other != feed && other->is_live && other->next == feed->next &&
            other->requires_leader == feed->requires_leader)
            break;
    if (other == NULL) return;
    struct feed *stays = other->prev_kv >= feed->prev_kv ? other : feed, *goes = stays == feed ? other : feed;
    replace(goes, stays);
}

/* ---- responses of the members ---- */

/* Iterates over the readers from feed->cursor on. Any reader may be detached meanwhile. */
static struct feed_reader *next_reader(struct feed *feed)
{
    struct feed_reader *reader = feed->cursor;
    if (reader != NULL) feed->cursor = TAILQ_NEXT(reader, of_list);
    return reader;
}

static int64_t revision_of(const Etcdserverpb__WatchResponse *response)
{
    return response->header == NULL ? 0 : response->header->revision;
}

static void advance_feed(struct feed *feed, int64_t seen)
{
    if (seen >= feed->next) feed->next = seen + 1;
    if (feed->next > feed->created_at) feed->is_live = true;
}

static void on_created(struct feed *feed, const Etcdserverpb__WatchResponse *response)
{
    feed->created_at = revision_of(response);
    if (feed->next == 0) feed->next = feed->created_at + 1;
    feed->is_live = feed->next > feed->created_at;
    struct feed_reader *reader;
    while ((reader = next_reader(feed)) != NULL) {
        if (reader->next_revision == 0) reader->next_revision = feed->next;
        if (reader->is_created) continue;
        reader->is_created = true;
        reader->handler->on_created(reader, response);
    }
}

static void on_events(struct feed *feed, Etcdserverpb__WatchResponse *response)
{
    struct feed_message message = {.response = response};
    struct feed_reader *reader;
    uint64_t readers = 0;
    keyspace_remove_prefix(feed->feeds->prefix, &response->base);
    for (; (reader = next_reader(feed)) != NULL; readers++) reader->handler->on_events(reader, &message);
    for (size_t i = 0; i < sizeof(message.forms) / sizeof(message.forms[0]); i++)
        blob_unref(message.forms[i]);
    if (readers > 1) metric_add(&feed->feeds->metrics.shared_events, readers - 1);
    advance_feed(feed, response->events[response->n_events - 1]->kv->mod_revision);
}

static void on_progress(struct feed *feed, const Etcdserverpb__WatchResponse *response)
{
    struct feed_reader *reader;
    advance_feed(feed, revision_of(response));
    while ((reader = next_reader(feed)) != NULL) {
        if (reader->next_revision < feed->next) reader->next_revision = feed->next;
        /* Skip a reader that starts after this revision: its client would resume from too early a point. */
        if (reader->next_revision - 1 <= revision_of(response))
            reader->handler->on_progress(reader, response);
    }
}

/* ---- the end of a feed ---- */

/* Whether the reader can continue on another feed, because the reason why this feed ended does not apply to
 * it. */
static bool may_go_on(const struct feed_reader *reader, const Etcdserverpb__WatchResponse *canceled)
{
    bool is_compacted = canceled != NULL && canceled->compact_revision != 0;
    return is_compacted && reader->next_revision >= canceled->compact_revision;
}

/* Detaches all readers of a feed that has ended, and moves or ends each. `canceled` is the member's last response,
 * or NULL if the stream failed with `error`. */
static void end_readers(struct feed *feed, const Etcdserverpb__WatchResponse *canceled,
                        const struct client_error *error)
{
    struct feeds *feeds = feed->feeds;
    struct feed_reader *reader;
    while ((reader = TAILQ_FIRST(&feed->readers)) != NULL) {
        remove_reader(reader);
        put_into(&feeds->ending, reader);
    }
    detach(feed); /* no reader may attach to it from here on */
    while ((reader = TAILQ_FIRST(&feeds->ending)) != NULL) {
        unlink_reader(reader);
        if (may_go_on(reader, canceled))
            feed_join(feeds, reader);
        else
            reader->handler->on_end(reader, canceled, error);
    }
}

static void on_canceled(struct feed *feed, const Etcdserverpb__WatchResponse *response)
{
    const char *reason = response->cancel_reason;
    struct client_error *error = client_error_from_text(reason == NULL ? "" : reason);
    end_readers(feed, response, response->compact_revision != 0 ? NULL : error);
    client_error_free(error);
}

static void serve(struct feed *feed, Etcdserverpb__WatchResponse *response)
{
    bool starts_later = response->created && feed->next > revision_of(response);
    feed->is_serving = true;
    feed->cursor = TAILQ_FIRST(&feed->readers);
    if (response->created)
        on_created(feed, response);
    else if (response->n_events > 0)
        on_events(feed, response);
    else
        on_progress(feed, response);
    feed->is_serving = false;

    const struct feed_reader *first = TAILQ_FIRST(&feed->readers); /* a new feed has only one reader */
    if (first == NULL)
        stop(feed);
    else if (starts_later)
        replace(feed, feed_new(feed->feeds, first, 0));
    /* the feed starts after the reader's next revision */
    else if (response->created && feed->next > first->next_revision)
        replace(feed, feed_new(feed->feeds, first, first->next_revision));
    else if (feed->is_live)
        merge(feed);
}

static void on_event(void *context, struct client_event *event)
{
    struct feed *feed = context;
    Etcdserverpb__WatchResponse *response = (Etcdserverpb__WatchResponse *)(uintptr_t)event->response;
    if (event->kind == CLIENT_EVENT_END) {
        end_readers(feed, NULL, event->error);
        free(feed->token);
        free(feed);
    } else if (feed->span != NULL) { /* a stopped feed ignores responses */
        if (response->canceled)
            on_canceled(feed, response);
        else
            serve(feed, response);
    }
}

/* ---- readers ---- */

struct feeds *feeds_new(struct client *client, struct bytes prefix)
{
    struct feeds *feeds = mem_zalloc(1, sizeof(*feeds));
    feeds->client = client;
    feeds->prefix = prefix;
    TAILQ_INIT(&feeds->ending);
    return feeds;
}

struct feeds_metrics *feeds_metrics(struct feeds *feeds)
{
    return &feeds->metrics;
}

void feed_join(struct feeds *feeds, struct feed_reader *reader)
{
    const struct span *span = find_span(feeds, reader);
    struct feed *feed = NULL;
    if (span != NULL)
        LIST_FOREACH (feed, &span->feeds, of_span)
            if (may_join(feed, reader)) break;
    add_reader(feed != NULL ? feed : feed_new(feeds, reader, reader->next_revision), reader);
}

void feed_leave(struct feed_reader *reader)
{
    struct feed *feed = reader->feed;
    if (feed == NULL) {
        if (reader->list != NULL) unlink_reader(reader);
        return;
    }
    remove_reader(reader);
    if (TAILQ_EMPTY(&feed->readers) && !feed->is_serving) stop(feed);
}

/* A member's progress response reaches all feeds on a stream, so one request per stream is enough. */
void feed_request_progress(struct feed_reader *const *readers, size_t count)
{
    struct feed *asked[2] = {NULL, NULL}, *found; /* two hash tables, indexed by requires_leader */
    for (size_t i = 0; i < count; i++) {
        struct feed *feed = readers[i]->feed;
        if (feed == NULL) continue;
        const char *token = feed->token == NULL ? "" : feed->token;
        size_t size = feed->token == NULL ? 0 : strlen(token) + 1;
        HASH_FIND(by_token, asked[feed->requires_leader], token, size, found);
        if (found != NULL) continue;
        HASH_ADD_KEYPTR(by_token, asked[feed->requires_leader], token, size, feed);
        client_watch_ask_progress(feed->watch);
    }
    HASH_CLEAR(by_token, asked[false]);
    HASH_CLEAR(by_token, asked[true]);
}

/* ---- encoding events ---- */

static bool wants(const struct feed_reader *reader, const Mvccpb__Event *event)
{
    if (event->kv->mod_revision < reader->next_revision) return false;
    return event->type == MVCCPB__EVENT__EVENT_TYPE__DELETE ? !reader->no_delete : !reader->no_put;
}

static struct blob *encode(const struct feed_reader *reader, const Etcdserverpb__WatchResponse *response)
{
    struct buf out = {0};
    for (size_t i = 0; i < response->n_events; i++) {
        Mvccpb__Event event = *response->events[i];
        if (!wants(reader, &event)) continue;
        if (!reader->prev_kv) event.prev_kv = NULL;
        size_t mark = wire_message_begin(&out, WATCH_EVENTS_TAG);
        message_pack(&out, &event.base);
        wire_message_end(&out, mark);
    }
    struct blob *events = blob_from(buf_bytes(&out));
    buf_deinit(&out);
    return events;
}

struct blob *feed_encode(struct feed_reader *reader, struct feed_message *message)
{
    const Etcdserverpb__WatchResponse *response = message->response;
    unsigned form = reader->prev_kv * 4U + reader->no_put * 2U + reader->no_delete;
    struct blob *events;
    if (response->events[0]->kv->mod_revision < reader->next_revision) {
        events = encode(reader, response); /* the reader has seen some events, so it cannot share */
    } else {
        if (message->forms[form] == NULL) message->forms[form] = encode(reader, response);
        events = blob_ref(message->forms[form]);
    }

    int64_t last = response->events[response->n_events - 1]->kv->mod_revision;
    if (last >= reader->next_revision) reader->next_revision = last + 1;
    if (events->size > 0) return events;
    blob_unref(events);
    return NULL;
}
