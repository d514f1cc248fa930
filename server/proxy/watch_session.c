/* The watch stream of a client. Each of its watches is a reader of a feed (feed.h).
 *
 * Requests are handled in order: while a watch is being created, the requests behind it wait.
 *
 * A slow client neither delays other clients nor fills the proxy's memory. When too many unread bytes wait
 * for it, its watches are detached from their feeds, and they continue at the same revisions after it has
 * read these bytes. */
#include "api/keys.h"
#include "api/message.h"
#include "base/container.h"
#include "base/duration.h"
#include "base/list.h"
#include "base/wire.h"
#include "client/relay.h"
#include "server/proxy/feed.h"
#include "server/proxy/keyspace.h"
#include "server/proxy/proxy_internal.h"
#include "server/proxy/read_cache.h"

#include <assert.h>

#include "rpc.pb-c.h"

enum {
    NO_ID = -1,
    UNREAD_MAX = 1024 * 1024,        /* a stream with more unsent bytes is paused */
    FRAGMENT_SIZE = 2 * 1024 * 1024, /* the size from which members split a response */
    WATCHERS_MAX = 1000000,          /* the most watchers per stream, as in our server */
};

static const int64_t progress_pause_first = 100 * MILLISECOND, progress_pause_max = 30 * SECOND;

struct session;

struct watcher {
    struct feed_reader reader;
    struct session *session;
    int64_t id;
    bool progress_notify, fragment;
    bool awaits_progress; /* the client's progress request waits for this watch */
    struct buf key, range_end;
    UT_hash_handle by_id;
};

struct session {
    struct proxy *proxy;
    struct grpc_call *call;
    const char *token;
    bool requires_leader;
    struct watcher *by_id;
    int64_t next_id;
    struct watcher *creating;   /* the watch that has no created response yet, or NULL */
    struct client_relay *check; /* the read that authorizes `creating` and tells the present revision */
    int64_t progress_revision;  /* the lowest revision reported for a progress request */
    size_t awaiting;            /* watches that have not yet reported their progress */
    int64_t progress_pause;     /* the delay before the progress request is repeated */
    struct loop_timer progress_retry;
    bool is_paused; /* the client does not read: its watches are detached */
    struct loop_deferred pause;
    Etcdserverpb__ResponseHeader header; /* from the member's last response */
};

/* ---- responses ---- */

/* Sends a response. `events` holds encoded events to append, or is NULL; its reference is taken over. */
static void respond(struct session *session, const Etcdserverpb__WatchResponse *response, struct blob *events)
{
    if (response->header != NULL) session->header = *response->header;
    struct grpc_part parts[2] = {grpc_part_of_blob(message_blob(&response->base))};
    if (events != NULL) parts[1] = grpc_part_of_blob(events);
    size_t unread = grpc_call_send(session->call, parts, events == NULL ? 1 : 2);
    if (unread >= UNREAD_MAX) loop_defer(session->proxy->loop, &session->pause);
}

static Etcdserverpb__WatchResponse response_of(Etcdserverpb__ResponseHeader *header, int64_t id)
{
    Etcdserverpb__WatchResponse response = ETCDSERVERPB__WATCH_RESPONSE__INIT;
    response.header = header;
    response.watch_id = id;
    return response;
}

static void refuse(struct session *session, const char *reason)
{
    Etcdserverpb__WatchResponse response = response_of(&session->header, NO_ID);
    response.created = response.canceled = 1;
    response.cancel_reason = (char *)(uintptr_t)reason;
    respond(session, &response, NULL);
}

/* ---- watchers ---- */

static struct watcher *find_watcher(struct session *session, int64_t id)
{
    struct watcher *watcher;
    HASH_FIND(by_id, session->by_id, &id, sizeof(id), watcher);
    return watcher;
}

static void send_progress(struct session *session);

static void set_awaited(struct watcher *watcher, bool is_awaited)
{
    if (watcher->awaits_progress) watcher->session->awaiting--;
    if (is_awaited) watcher->session->awaiting++;
    watcher->awaits_progress = is_awaited;
}

static void watcher_free(struct watcher *watcher)
{
    struct session *session = watcher->session;
    feed_leave(&watcher->reader);
    set_awaited(watcher, false);
    HASH_DELETE(by_id, session->by_id, watcher);
    buf_deinit(&watcher->key);
    buf_deinit(&watcher->range_end);
    free(watcher);
}

/* Resumes reading the client's requests, after the watcher's created response has been sent. */
static void created(struct watcher *watcher)
{
    struct session *session = watcher->session;
    assert(session->creating == watcher);
    session->creating = NULL;
    if (!session->is_paused) grpc_call_resume(session->call);
}

static void on_created(struct feed_reader *reader, const Etcdserverpb__WatchResponse *from)
{
    struct watcher *watcher = CONTAINER(reader, struct watcher, reader);
    Etcdserverpb__WatchResponse response = response_of(from->header, watcher->id);
    response.created = 1;
    respond(watcher->session, &response, NULL);
    created(watcher);
}

/* Splits the events into responses of at most FRAGMENT_SIZE; a larger event gets one of its own. */
static void send_fragments(struct watcher *watcher, Etcdserverpb__WatchResponse *head, struct blob *events)
{
    struct bytes rest = blob_bytes(events);
    while (rest.size > 0) {
        struct wire_reader reader = wire_reader_of(rest);
        struct wire_field event;
        size_t size = 0;
        while (wire_next(&reader, &event)) {
            size_t end = rest.size - reader.rest.size;
            if (size > 0 && end > FRAGMENT_SIZE) break;
            size = end;
        }
        head->fragment = size < rest.size;
        respond(watcher->session, head, blob_from(bytes_of(rest.data, size)));
        rest = bytes_skip(rest, size);
    }
    blob_unref(events);
}

static void on_events(struct feed_reader *reader, struct feed_message *message)
{
    struct watcher *watcher = CONTAINER(reader, struct watcher, reader);
    struct blob *events = feed_encode(reader, message);
    if (events == NULL) return;
    Etcdserverpb__WatchResponse head = response_of(message->response->header, watcher->id);
    if (watcher->fragment && events->size > FRAGMENT_SIZE)
        send_fragments(watcher, &head, events);
    else
        respond(watcher->session, &head, events);
}

static void on_progress(struct feed_reader *reader, const Etcdserverpb__WatchResponse *from)
{
    struct watcher *watcher = CONTAINER(reader, struct watcher, reader);
    struct session *session = watcher->session;
    int64_t revision = from->header == NULL ? 0 : from->header->revision;
    if (watcher->awaits_progress) {
        set_awaited(watcher, false);
        if (revision < session->progress_revision) session->progress_revision = revision;
        if (session->awaiting == 0) send_progress(session);
    }
    if (watcher->progress_notify && from->watch_id != NO_ID) {
        Etcdserverpb__WatchResponse response = response_of(from->header, watcher->id);
        respond(session, &response, NULL);
    }
}

/*
 * Whether an established watch failed because of its token or its user's permissions. The proxy recreates a watch to
 * catch up, to switch members, and after a member has ended its stream. The client's whole stream must then end: clients
 * give up a canceled watch, but resume a broken stream with a new token.
 */
static bool needs_new_token(const struct feed_reader *reader, const struct client_error *error)
{
    return reader->is_created && error != NULL && proxy_is_auth_error(error);
}

static void on_end(struct feed_reader *reader, const Etcdserverpb__WatchResponse *canceled,
                   const struct client_error *error)
{
    struct watcher *watcher = CONTAINER(reader, struct watcher, reader);
    struct session *session = watcher->session;
    if (canceled != NULL && canceled->header != NULL) session->header = *canceled->header;
    if (needs_new_token(reader, error)) {
        read_cache_clear(session->proxy->cache);
        grpc_call_fail(session->call, GRPC_UNAVAILABLE,
                       "grpcproxy: the watch must be resumed with a new auth token");
        return;
    }
    if (canceled == NULL) {
        proxy_finish(session->call, error); /* a member would end the whole stream on this error, too */
        return;
    }

    if (!reader->is_created) {
        refuse(session, canceled->cancel_reason);
        created(watcher);
    } else {
        Etcdserverpb__WatchResponse response = response_of(canceled->header, watcher->id);
        response.canceled = 1;
        response.compact_revision = canceled->compact_revision;
        response.cancel_reason = canceled->cancel_reason;
        respond(session, &response, NULL);
    }
    watcher_free(watcher);
}

static const struct feed_reader_handler reader_handler = {on_created, on_events, on_progress, on_end};

/* ---- joining a range that is being watched ---- */

static void on_checked(void *context, struct bytes message)
{
    struct session *session = context;
    struct watcher *watcher = session->creating;
    struct arena *arena = arena_new();
    const Etcdserverpb__RangeResponse *range =
        (const void *)message_unpack(&etcdserverpb__range_response__descriptor, message, arena, NULL);
    if (range != NULL && range->header != NULL) {
        if (watcher->reader.next_revision == 0) watcher->reader.next_revision = range->header->revision + 1;
        Etcdserverpb__WatchResponse response = response_of(range->header, watcher->id);
        response.created = 1;
        watcher->reader.is_created = true;
        respond(session, &response, NULL);
    }
    arena_free(arena);
}

/* Attaches the watch to a feed when the permission check ends. If the check failed, the watch gets its own
 * feed, so that the client receives the member's own refusal. */
static void on_check_end(void *context, const struct client_error *error)
{
    struct session *session = context;
    struct watcher *watcher = session->creating;
    (void)error;
    session->check = NULL;
    if (watcher->reader.is_created) created(watcher);
    feed_join(session->proxy->feeds, &watcher->reader);
}

static const struct client_relay_handler check_handler = {.on_message = on_checked, .on_end = on_check_end};

/* Reads the range with the client's token, to check its permission and to learn the present revision. Without
 * a token permissions are the same for all clients, so the first key is enough. */
static void check(struct session *session, const struct watcher *watcher)
{
    Etcdserverpb__RangeRequest request = ETCDSERVERPB__RANGE_REQUEST__INIT;
    struct buf packed = {0};
    request.key = message_binary(watcher->reader.key);
    if (session->token != NULL) request.range_end = message_binary(watcher->reader.range_end);
    request.serializable = request.count_only = 1;
    message_pack(&packed, &request.base);
    struct client_call_options options = {.token = session->token,
                                          .require_leader = session->requires_leader};
    session->check = client_relay_start(session->proxy->client, CLIENT_RANGE, buf_bytes(&packed), &options,
                                        &check_handler, session);
    buf_deinit(&packed);
}

/* ---- requests ---- */

/* Returns the requested ID, or the next free one for 0. */
static int64_t choose_id(struct session *session, int64_t asked)
{
    if (asked != 0) return asked;
    while (find_watcher(session, session->next_id) != NULL) session->next_id++;
    return session->next_id++;
}

static void set_filters(struct feed_reader *reader, const Etcdserverpb__WatchCreateRequest *request)
{
    for (size_t i = 0; i < request->n_filters; i++) {
        if (request->filters[i] == ETCDSERVERPB__WATCH_CREATE_REQUEST__FILTER_TYPE__NOPUT)
            reader->no_put = true;
        if (request->filters[i] == ETCDSERVERPB__WATCH_CREATE_REQUEST__FILTER_TYPE__NODELETE)
            reader->no_delete = true;
    }
}

static void create(struct session *session, const Etcdserverpb__WatchCreateRequest *request)
{
    bool is_taken = request->watch_id != 0 && find_watcher(session, request->watch_id) != NULL;
    if (is_taken || HASH_CNT(by_id, session->by_id) >= WATCHERS_MAX) {
        refuse(session, is_taken ? "mvcc: duplicate watch ID provided on the WatchStream"
                                 : "too many watches on one stream");
        return;
    }

    struct watcher *watcher = mem_zalloc(1, sizeof(*watcher));
    watcher->session = session;
    watcher->id = choose_id(session, request->watch_id);
    watcher->progress_notify = request->progress_notify;
    watcher->fragment = request->fragment;
    buf_append_bytes(&watcher->key, request->key.len == 0 ? KEY_OPEN_END : message_bytes(request->key));
    buf_append_bytes(&watcher->range_end, message_bytes(request->range_end));
    watcher->reader = (struct feed_reader){
        .handler = &reader_handler,
        .key = buf_bytes(&watcher->key),
        .range_end = buf_bytes(&watcher->range_end),
        .token = session->token,
        .next_revision = request->start_revision,
        .prev_kv = request->prev_kv,
        .requires_leader = session->requires_leader,
    };
    set_filters(&watcher->reader, request);

    HASH_ADD(by_id, session->by_id, id, sizeof(watcher->id), watcher);
    /* A pending progress request must wait for this watch, too. */
    set_awaited(watcher, session->awaiting > 0);
    session->creating = watcher;
    grpc_call_pause(session->call);

    if (request->start_revision >= 0 && feeds_has(session->proxy->feeds, &watcher->reader))
        check(session, watcher);
    else
        feed_join(session->proxy->feeds, &watcher->reader);
}

static void cancel(struct session *session, int64_t id)
{
    struct watcher *watcher = find_watcher(session, id);
    if (watcher == NULL) return;
    Etcdserverpb__ResponseHeader header = session->header;
    header.revision = watcher->reader.next_revision - 1;
    Etcdserverpb__WatchResponse response = response_of(&header, id);
    response.canceled = 1;
    watcher_free(watcher);
    respond(session, &response, NULL);
}

/* ---- progress of a whole stream ---- */

/* Answers the client's progress request with the lowest revision that its watches have reported. */
static void send_progress(struct session *session)
{
    loop_timer_clear(session->proxy->loop, &session->progress_retry);
    Etcdserverpb__ResponseHeader header = session->header;
    header.revision = session->progress_revision;
    Etcdserverpb__WatchResponse response = response_of(&header, NO_ID);
    respond(session, &response, NULL);
}

static void request_progress(struct session *session, int64_t pause)
{
    if (session->by_id == NULL) return;
    struct feed_reader **readers = mem_zalloc(HASH_CNT(by_id, session->by_id), sizeof(struct feed_reader *));
    size_t count = 0;
    for (struct watcher *watcher = session->by_id; watcher != NULL; watcher = watcher->by_id.next) {
        set_awaited(watcher, true);
        readers[count++] = &watcher->reader;
    }
    session->progress_revision = INT64_MAX;
    session->progress_pause = pause;
    loop_timer_set(session->proxy->loop, &session->progress_retry, clock_monotonic() + pause);
    feed_request_progress(readers, count);
    free(readers);
}

/* Retries the progress request with a doubled delay: a member may have ignored it because of another client's
 * watch. After the last retry the request stays unanswered, as it would at a member. */
static void retry_progress(struct loop *loop, struct loop_timer *timer)
{
    struct session *session = CONTAINER(timer, struct session, progress_retry);
    (void)loop;
    for (struct watcher *watcher = session->by_id; watcher != NULL; watcher = watcher->by_id.next)
        set_awaited(watcher, false);
    if (2 * session->progress_pause <= progress_pause_max)
        request_progress(session, 2 * session->progress_pause);
}

/* ---- clients that do not read ---- */

static void pause_if_unread(struct loop *loop, struct loop_deferred *deferred)
{
    struct session *session = CONTAINER(deferred, struct session, pause);
    (void)loop;
    if (grpc_call_pending(session->call) < UNREAD_MAX) return; /* the client has caught up meanwhile */
    session->is_paused = true;
    grpc_call_pause(session->call); /* stop reading requests, which would cause more responses */
    for (struct watcher *watcher = session->by_id; watcher != NULL; watcher = watcher->by_id.next)
        if (watcher != session->creating) feed_leave(&watcher->reader);
}

static void call_on_writable(struct grpc_call *call)
{
    struct session *session = grpc_call_context(call);
    for (struct watcher *watcher = session->by_id; watcher != NULL; watcher = watcher->by_id.next)
        if (watcher != session->creating && watcher->reader.list == NULL)
            feed_join(session->proxy->feeds, &watcher->reader);
    session->is_paused = false;
    if (session->creating == NULL) grpc_call_resume(call);
}

/* ---- the gRPC handlers ---- */

static void call_on_open(struct grpc_call *call)
{
    struct session *session = mem_zalloc(1, sizeof(*session));
    struct client_call_options options = proxy_call_options(call);
    session->proxy = proxy_of(call);
    session->call = call;
    session->token = options.token;
    session->requires_leader = options.require_leader;
    session->pause.run = pause_if_unread;
    session->progress_retry.run = retry_progress;
    etcdserverpb__response_header__init(&session->header);
    grpc_call_set_context(call, session);
}

static void call_on_message(struct grpc_call *call, struct bytes message)
{
    struct session *session = grpc_call_context(call);
    struct arena *arena = arena_new();
    Etcdserverpb__WatchRequest *request =
        (Etcdserverpb__WatchRequest *)proxy_decode(call, API_METHOD_WATCH, message, arena);
    if (request != NULL) {
        keyspace_add_prefix(session->proxy->prefix, &request->base, arena);
        if (request->request_union_case == ETCDSERVERPB__WATCH_REQUEST__REQUEST_UNION_CREATE_REQUEST)
            create(session, request->create_request);
        if (request->request_union_case == ETCDSERVERPB__WATCH_REQUEST__REQUEST_UNION_CANCEL_REQUEST)
            cancel(session, request->cancel_request->watch_id);
        if (request->request_union_case == ETCDSERVERPB__WATCH_REQUEST__REQUEST_UNION_PROGRESS_REQUEST)
            request_progress(session, progress_pause_first);
    }
    arena_free(arena);
}

static void call_on_close(struct grpc_call *call)
{
    struct session *session = grpc_call_context(call);
    loop_defer_cancel(session->proxy->loop, &session->pause);
    loop_timer_clear(session->proxy->loop, &session->progress_retry);
    client_relay_drop(session->check);
    while (session->by_id != NULL) watcher_free(session->by_id);
    free(session);
}

const struct grpc_method proxy_watch = {.on_open = call_on_open,
                                        .on_message = call_on_message,
                                        .on_writable = call_on_writable,
                                        .on_close = call_on_close};
