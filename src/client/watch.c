/* Watches share one stream and continue when it breaks.
 *
 * A hub manages one stream and its watches, which agree in their token and in whether they wait for a leader.
 * The first watch creates it, and the last one frees it.
 *
 * The server answers create requests in order, and refuses one with watch_id -1. Unanswered create requests
 * therefore wait in a queue. Later responses are matched by watch_id.
 *
 *   watch:  WAITING (no stream yet) -> CREATING (request sent) -> LIVE (has a watch_id)
 *           -> ENDING (END follows in the next turn of the loop)
 *
 * Each watch stores the next revision that it needs. This starts as the user's start revision and advances
 * with every event, progress notification and created response. If the stream breaks, all watches return to
 * WAITING and are created again from that revision. etcd sends all events of a revision in one response,
 * possibly in fragments that are reassembled here, so no event is lost or repeated.
 */
#include "client/internal.h"

#include "api/message.h"
#include "api/response.h"
#include "base/container.h"
#include "base/duration.h"
#include "rpc.pb-c.h"

#include <assert.h>

enum {
    REFUSALS_MAX = 3, /* consecutive refusals of one watch because of its token */
    NO_ID = -1,
    PROBE_REVISION = -2, /* below that of any compaction; etcd has -1 for "never compacted" */
};
static const int64_t progress_pause_first = 50 * MILLISECOND;
static const int64_t probe_timeout = 10 * SECOND;
static const int64_t reopen_pause_first = 1 * MILLISECOND;
static const int64_t reopen_pause_last = 100 * MILLISECOND;

enum watch_state {
    WATCH_WAITING,
    WATCH_CREATING,
    WATCH_LIVE,
    WATCH_ENDING,
};

/* A create request without an answer. It is separate from its watch, which may end before the answer
 * arrives. */
struct create {
    TAILQ_ENTRY(create) queue;
    struct client_watch *watch; /* NULL: canceled in the meantime */
    bool is_probe;
};

struct client_watch {
    struct client_watch_hub *hub;
    TAILQ_ENTRY(client_watch) all;
    enum watch_state state;
    struct buf key, range_end;
    struct client_watch_options options; /* key and range_end point to the buffers above */
    int64_t next_revision;               /* 0: now */
    int64_t id;                          /* in state LIVE */
    struct create *create;               /* in state CREATING */
    struct buf fragments;                /* encoded fragments of an incomplete response */
    unsigned refusals;
    bool paused;
    bool created; /* the first `created` response has arrived */
    client_event_fn *handler;
    void *context;
    struct client_error *end_error;
    struct loop_timer end_timer;
    UT_hash_handle by_id;
};

/* The operation of a stream. */
struct stream {
    struct operation operation; /* first: the handler casts */
    struct client_watch_hub *hub;
};

/* For client_watch_options.reports_catch_up. */
struct catch_up {
    struct client_watch *watch; /* NULL: none is catching up */
    int64_t revision;           /* at its creation */
    int64_t progress_pause;     /* until the next progress request; 0: they cannot be trusted */
    int64_t probe_id;
    unsigned quiet_probes; /* that have ended since the watch's last response */
    struct loop_timer timer;
};

struct client_watch_hub {
    struct client *client;
    LIST_ENTRY(client_watch_hub) all;
    char *token; /* NULL: the client's own */
    bool waits_for_leader;
    bool is_private; /* it has only one watch */
    struct catch_up catch_up;
    TAILQ_HEAD(, client_watch) watches;
    TAILQ_HEAD(, create) creates;
    struct client_watch *by_id;
    struct operation *stream; /* NULL: none open */
    struct loop_timer stream_timer;
    int64_t reopen_pause;
    size_t paused; /* number of paused watches */
    size_t alive;  /* number of watches not in state ENDING */
};

static void open_stream(struct client_watch_hub *hub);
static void request_progress(struct client_watch_hub *hub);
static void end_catch_up(struct client_watch_hub *hub);

static struct client_watch_hub *hub_of_stream(const struct operation *operation)
{
    return ((const struct stream *)operation)->hub;
}

/* ---- events for the user ---- */

static void watch_release(struct client_watch *watch)
{
    struct client_watch_hub *hub = watch->hub;
    loop_timer_clear(hub->client->loop, &watch->end_timer);
    TAILQ_REMOVE(&hub->watches, watch, all);
    if (TAILQ_EMPTY(&hub->watches)) loop_timer_set(hub->client->loop, &hub->stream_timer, client_now());
    buf_deinit(&watch->key);
    buf_deinit(&watch->range_end);
    buf_deinit(&watch->fragments);
    client_error_free(watch->end_error);
    free(watch);
}

static void on_end_timer(struct loop *loop, struct loop_timer *timer)
{
    (void)loop;
    struct client_watch *watch = CONTAINER(timer, struct client_watch, end_timer);
    struct client_event event = {.kind = CLIENT_EVENT_END, .error = watch->end_error};
    watch->handler(watch->context, &event);
    watch_release(watch);
}

/* Detaches the watch from the stream. END follows in a later turn, after the event that is being
 * delivered. */
static void end_later(struct client_watch *watch, struct client_error *error)
{
    struct client_watch_hub *hub = watch->hub;
    if (watch->state == WATCH_ENDING) {
        client_error_free(error);
        return;
    }
    if (watch->create != NULL) watch->create->watch = NULL;
    watch->create = NULL;
    if (watch->state == WATCH_LIVE) HASH_DELETE(by_id, hub->by_id, watch);
    if (watch->paused) client_watch_resume(watch);
    end_catch_up(hub);
    watch->state = WATCH_ENDING;
    watch->end_error = error;
    loop_timer_set(hub->client->loop, &watch->end_timer, client_now());
    if (--hub->alive == 0) loop_timer_set(hub->client->loop, &hub->stream_timer, client_now());
}

static void deliver(struct client_watch *watch, Etcdserverpb__WatchResponse *response, struct arena **arena)
{
    struct client_event event = {.kind = CLIENT_EVENT_MESSAGE, .response = &response->base, .arena = *arena};
    watch->handler(watch->context, &event);
    *arena = event.arena;
}

/* ---- requests ---- */

/* `watch` is NULL for a probe. */
static void queue_create(struct client_watch_hub *hub, Etcdserverpb__WatchCreateRequest *create,
                         struct client_watch *watch)
{
    Etcdserverpb__WatchRequest request = ETCDSERVERPB__WATCH_REQUEST__INIT;
    request.request_union_case = ETCDSERVERPB__WATCH_REQUEST__REQUEST_UNION_CREATE_REQUEST;
    request.create_request = create;
    struct create *entry = (struct create *)mem_alloc(sizeof(*entry));
    *entry = (struct create){.watch = watch, .is_probe = watch == NULL};
    TAILQ_INSERT_TAIL(&hub->creates, entry, queue);
    if (watch != NULL) watch->create = entry;
    operation_send(hub->stream, &request.base);
}

static void send_create(struct client_watch *watch)
{
    Etcdserverpb__WatchCreateRequest create = ETCDSERVERPB__WATCH_CREATE_REQUEST__INIT;
    Etcdserverpb__WatchCreateRequest__FilterType filters[2];
    create.filters = filters;
    if (watch->options.no_put)
        filters[create.n_filters++] = ETCDSERVERPB__WATCH_CREATE_REQUEST__FILTER_TYPE__NOPUT;
    if (watch->options.no_delete)
        filters[create.n_filters++] = ETCDSERVERPB__WATCH_CREATE_REQUEST__FILTER_TYPE__NODELETE;
    create.key = message_binary(watch->options.key);
    create.range_end = message_binary(watch->options.range_end);
    create.start_revision = watch->next_revision;
    create.progress_notify = watch->options.progress_notify;
    create.prev_kv = watch->options.prev_kv;
    create.fragment = watch->options.fragment;
    watch->state = WATCH_CREATING;
    queue_create(watch->hub, &create, watch);
}

static void send_cancel(struct client_watch_hub *hub, int64_t id)
{
    Etcdserverpb__WatchCancelRequest cancel = ETCDSERVERPB__WATCH_CANCEL_REQUEST__INIT;
    Etcdserverpb__WatchRequest request = ETCDSERVERPB__WATCH_REQUEST__INIT;
    cancel.watch_id = id;
    request.request_union_case = ETCDSERVERPB__WATCH_REQUEST__REQUEST_UNION_CANCEL_REQUEST;
    request.cancel_request = &cancel;
    if (hub->stream != NULL && operation_is_open(hub->stream)) operation_send(hub->stream, &request.base);
}

/* ---- catching up ----
 *
 * A watch without further events gets no response, so something else must tell that it has caught up. A progress
 * request does, but early releases of etcd 3.4 and 3.5 answer it at once, ahead of the events. So we first send a
 * probe, which is a watch from a negative revision:
 *
 * - Recent servers refuse it. Their progress notifications can be trusted.
 * - The others accept it, and cancel it as compacted at the start of their next pass over the watchers that are
 *   behind. If two probes in a row end that way, a whole pass between them has found nothing for our watch. */

static void end_catch_up(struct client_watch_hub *hub)
{
    hub->catch_up.watch = NULL;
    loop_timer_clear(hub->client->loop, &hub->catch_up.timer);
}

static void report_catch_up(struct client_watch_hub *hub)
{
    struct client_watch *watch = hub->catch_up.watch;
    struct arena *arena = arena_new();
    Etcdserverpb__ResponseHeader header = ETCDSERVERPB__RESPONSE_HEADER__INIT;
    Etcdserverpb__WatchResponse response = ETCDSERVERPB__WATCH_RESPONSE__INIT;
    header.revision = hub->catch_up.revision;
    response.header = &header;
    response.watch_id = watch->id;

    end_catch_up(hub);
    deliver(watch, (Etcdserverpb__WatchResponse *)message_copy(&response.base, arena), &arena);
    arena_free(arena);
}

static void continue_catch_up(struct client_watch_hub *hub)
{
    struct catch_up *catch_up = &hub->catch_up;
    if (catch_up->probe_id != NO_ID) send_cancel(hub, catch_up->probe_id);
    catch_up->probe_id = NO_ID;

    if (catch_up->watch->next_revision > catch_up->revision || catch_up->quiet_probes == 2) {
        report_catch_up(hub);
    } else if (catch_up->progress_pause > 0) {
        loop_timer_set(hub->client->loop, &catch_up->timer, client_now() + catch_up->progress_pause);
        catch_up->progress_pause += catch_up->progress_pause / 2; /* etcd's proxy only logs them */
        request_progress(hub);
    } else {
        Etcdserverpb__WatchCreateRequest probe = ETCDSERVERPB__WATCH_CREATE_REQUEST__INIT;
        probe.key = message_binary(catch_up->watch->options.key);
        probe.start_revision = PROBE_REVISION;
        loop_timer_clear(hub->client->loop, &catch_up->timer);
        queue_create(hub, &probe, NULL);
    }
}

static void on_catch_up_timer(struct loop *loop, struct loop_timer *timer)
{
    (void)loop;
    continue_catch_up(CONTAINER(timer, struct client_watch_hub, catch_up.timer));
}

static void begin_catch_up(struct client_watch *watch, int64_t revision)
{
    watch->hub->catch_up = (struct catch_up){.watch = watch,
                                             .revision = revision,
                                             .probe_id = NO_ID,
                                             .timer.run = on_catch_up_timer};
    continue_catch_up(watch->hub);
}

/* Call this after the response has been delivered. */
static void check_catch_up(struct client_watch_hub *hub, int64_t watch_id, bool is_canceled)
{
    struct catch_up *catch_up = &hub->catch_up;
    if (catch_up->watch == NULL) return;
    bool ends_probe = is_canceled && watch_id != NO_ID && watch_id == catch_up->probe_id;
    catch_up->quiet_probes = watch_id == catch_up->watch->id ? 0 : catch_up->quiet_probes + ends_probe;
    if (watch_id == catch_up->watch->id && catch_up->progress_pause > 0) {
        catch_up->progress_pause = progress_pause_first;
        loop_timer_set(hub->client->loop, &catch_up->timer, client_now() + progress_pause_first);
    }
    if (ends_probe || catch_up->watch->next_revision > catch_up->revision) continue_catch_up(hub);
}

/* ---- the stream ---- */

/* Returns all watches to WAITING, because their state on the old stream is void. */
static void forget_stream_state(struct client_watch_hub *hub)
{
    struct client_watch *watch;
    HASH_CLEAR(by_id, hub->by_id);
    end_catch_up(hub);
    TAILQ_FOREACH (watch, &hub->watches, all) {
        if (watch->state == WATCH_ENDING) continue;
        watch->state = WATCH_WAITING;
        watch->create = NULL;
        buf_clear(&watch->fragments);
    }
    while (!TAILQ_EMPTY(&hub->creates)) {
        struct create *create = TAILQ_FIRST(&hub->creates);
        TAILQ_REMOVE(&hub->creates, create, queue);
        free(create);
    }
}

static void close_stream(struct client_watch_hub *hub)
{
    if (hub->stream == NULL) return;
    operation_abandon(hub->stream);
    free(hub->stream);
    hub->stream = NULL;
    forget_stream_state(hub);
}

static void reopen_later(struct client_watch_hub *hub, int64_t pause)
{
    if (hub->alive > 0) loop_timer_set(hub->client->loop, &hub->stream_timer, client_now() + pause);
}

/* Opens a stream if there are watches, and closes it if there are none. */
static void on_stream_timer(struct loop *loop, struct loop_timer *timer)
{
    (void)loop;
    struct client_watch_hub *hub = CONTAINER(timer, struct client_watch_hub, stream_timer);
    if (TAILQ_EMPTY(&hub->watches))
        client_watch_hub_free(hub);
    else if (hub->alive == 0)
        close_stream(hub);
    else if (hub->stream == NULL)
        open_stream(hub);
}

static void on_open(struct operation *operation)
{
    struct client_watch_hub *hub = hub_of_stream(operation);
    struct client_watch *watch;
    forget_stream_state(hub); /* an earlier attempt may have sent create requests */
    hub->stream = operation;
    TAILQ_FOREACH (watch, &hub->watches, all)
        if (watch->state == WATCH_WAITING) send_create(watch);
}

/* Only the client's own token can be renewed here. */
static bool wants_new_token(const struct client_watch_hub *hub, const struct client_error *error)
{
    return hub->token == NULL && client_error_wants_login(hub->client, error);
}

static void end_all(struct client_watch_hub *hub, const struct client_error *error)
{
    struct client_watch *watch;
    TAILQ_FOREACH (watch, &hub->watches, all) end_later(watch, client_error_copy(error));
}

static void on_end(struct operation *operation, struct client_error *error)
{
    struct client_watch_hub *hub = hub_of_stream(operation);
    free(operation);
    hub->stream = NULL;
    forget_stream_state(hub);
    bool wants_login = error != NULL && wants_new_token(hub, error);
    bool broken = error != NULL && error->known != API_ERROR_NO_LEADER &&
                  (error->code == GRPC_UNAVAILABLE || error->code == GRPC_INTERNAL);
    if (broken || wants_login || error == NULL) {
        struct client_watch *watch;
        TAILQ_FOREACH (watch, &hub->watches, all)
            if (watch->options.ends_with_stream && watch->created) end_later(watch, client_error_copy(error));
        if (wants_login) client_forget_token(hub->client);
        reopen_later(hub, hub->reopen_pause);
        hub->reopen_pause += hub->reopen_pause / 4 + 1;
        if (hub->reopen_pause > reopen_pause_last) hub->reopen_pause = reopen_pause_last;
    } else {
        end_all(hub, error);
    }
    client_error_free(error);
}

/* ---- responses ---- */

static struct client_watch *find_watch(struct client_watch_hub *hub, int64_t id)
{
    struct client_watch *watch;
    HASH_FIND(by_id, hub->by_id, &id, sizeof(id), watch);
    return watch;
}

/* All events up to `revision` have been delivered. */
static void seen_up_to(struct client_watch *watch, int64_t revision)
{
    if (revision >= watch->next_revision) watch->next_revision = revision + 1;
}

/* Converts the reason of a canceled watch to the same error as in etcd's client. */
static struct client_error *cancel_error(const Etcdserverpb__WatchResponse *response)
{
    if (response->compact_revision != 0) {
        enum api_error compacted = API_ERROR_COMPACTED;
        return client_error_new(api_error_code(compacted), bytes_from_string(api_error_text(compacted)));
    }
    bool has_reason = response->cancel_reason != NULL && response->cancel_reason[0] != 0;
    return client_error_from_text(has_reason ? response->cancel_reason
                                             : api_error_text(API_ERROR_FUTURE_REVISION));
}

static void on_canceled(struct client_watch *watch, Etcdserverpb__WatchResponse *response,
                        struct arena **arena)
{
    struct client_watch_hub *hub = watch->hub;
    struct client_error *error = cancel_error(response);
    if (wants_new_token(hub, error) && watch->refusals++ < REFUSALS_MAX) {
        client_error_free(error);
        /* The token belongs to the stream, so the whole stream must be reopened. */
        client_forget_token(hub->client);
        close_stream(hub);
        reopen_later(hub, hub->reopen_pause);
        return;
    }
    deliver(watch, response, arena);
    end_later(watch, error);
}

static void on_probe_created(struct client_watch_hub *hub, const Etcdserverpb__WatchResponse *response)
{
    struct catch_up *catch_up = &hub->catch_up;
    if (!response->canceled) {
        /* While its queue is full, an old etcd forgets to cancel. */
        catch_up->probe_id = response->watch_id;
        loop_timer_set(hub->client->loop, &catch_up->timer, client_now() + probe_timeout);
        return;
    }

    /* Any other refusal, such as that of an expired token, says nothing about the server's age. */
    struct client_error *error = cancel_error(response);
    if (client_error_is(error, API_ERROR_COMPACTED)) {
        catch_up->progress_pause = progress_pause_first;
        continue_catch_up(hub);
    } else if (wants_new_token(hub, error)) {
        if (catch_up->watch->options.ends_with_stream) end_later(catch_up->watch, NULL);
        client_forget_token(hub->client);
        close_stream(hub);
        reopen_later(hub, hub->reopen_pause);
    } else {
        end_all(hub, error);
    }
    client_error_free(error);
}

/* Handles the answer to the oldest create request. */
static void on_created(struct client_watch_hub *hub, Etcdserverpb__WatchResponse *response,
                       struct arena **arena)
{
    struct create *create = TAILQ_FIRST(&hub->creates);
    if (create == NULL) return; /* an unexpected answer */
    struct client_watch *watch = create->watch;
    bool is_awaited_probe = create->is_probe && hub->catch_up.watch != NULL;
    TAILQ_REMOVE(&hub->creates, create, queue);
    free(create);
    if (watch == NULL) {
        if (is_awaited_probe)
            on_probe_created(hub, response);
        else if (!response->canceled)
            send_cancel(hub, response->watch_id);
        return;
    }
    watch->create = NULL;
    if (response->canceled) {
        watch->state = WATCH_WAITING;
        on_canceled(watch, response, arena);
        return;
    }
    if (find_watch(hub, response->watch_id) != NULL) return;
    watch->id = response->watch_id;
    watch->state = WATCH_LIVE;
    watch->refusals = 0;
    HASH_ADD(by_id, hub->by_id, id, sizeof(watch->id), watch);
    if (watch->next_revision == 0) seen_up_to(watch, response_header(&response->base)->revision);
    bool first = !watch->created;
    watch->created = true;
    int64_t revision = response_header(&response->base)->revision;
    if (first && watch->options.created_notify) deliver(watch, response, arena);
    if (watch->options.reports_catch_up && watch->state == WATCH_LIVE) begin_catch_up(watch, revision);
}

static void on_events(struct client_watch *watch, Etcdserverpb__WatchResponse *response, struct arena **arena)
{
    if (response->n_events == 0) {
        seen_up_to(watch, response_header(&response->base)->revision);
    } else {
        const Mvccpb__Event *last = response->events[response->n_events - 1];
        if (last->kv == NULL || last->kv->mod_revision < watch->next_revision) return; /* a repeated event */
        seen_up_to(watch, last->kv->mod_revision - (response->fragment ? 1 : 0));
    }
    deliver(watch, response, arena);
}

/* Collects the fragments of a response. Concatenated protobuf messages merge: repeated fields are joined, and
 * scalar fields take the last value. Returns NULL until the last fragment has arrived. */
static Etcdserverpb__WatchResponse *defragment(struct client_watch *watch,
                                               Etcdserverpb__WatchResponse *response, struct arena *arena)
{
    if (watch->options.keeps_fragments || (!response->fragment && watch->fragments.size == 0))
        return response;
    bool last = !response->fragment;
    response->fragment = 0;
    message_pack(&watch->fragments, &response->base);
    if (!last) return NULL;
    Etcdserverpb__WatchResponse *whole =
        (Etcdserverpb__WatchResponse *)message_unpack(&etcdserverpb__watch_response__descriptor,
                                                      buf_bytes(&watch->fragments), arena, NULL);
    assert(whole != NULL); /* we have encoded it ourselves */
    buf_clear(&watch->fragments);
    return whole;
}

/* Handles a progress notification for the whole stream: all live watches are up to date with its revision. */
static void on_stream_progress(struct client_watch_hub *hub, const Etcdserverpb__WatchResponse *response)
{
    struct client_watch *watch;
    TAILQ_FOREACH (watch, &hub->watches, all) {
        if (watch->state != WATCH_LIVE) continue;
        struct arena *arena = arena_new(); /* the handler may keep the arena */
        on_events(watch, (Etcdserverpb__WatchResponse *)message_copy(&response->base, arena), &arena);
        arena_free(arena);
    }
}

static void on_message(struct operation *operation, ProtobufCMessage *message, struct arena *arena)
{
    struct client_watch_hub *hub = hub_of_stream(operation);
    Etcdserverpb__WatchResponse *response = (Etcdserverpb__WatchResponse *)message;
    hub->reopen_pause = reopen_pause_first;
    int64_t id = response->watch_id;
    bool is_canceled = response->canceled; /* a handler may take the response */
    struct client_watch *watch = find_watch(hub, id);
    if (response->created) {
        on_created(hub, response, &arena);
    } else if (watch != NULL && response->canceled) {
        HASH_DELETE(by_id, hub->by_id, watch);
        watch->state = WATCH_WAITING;
        /* A server keeps a watch that it canceled for a compaction, and answers no progress request
         * meanwhile. */
        if (response->compact_revision != 0) send_cancel(hub, response->watch_id);
        on_canceled(watch, response, &arena);
    } else if (watch != NULL) {
        response = defragment(watch, response, arena);
        if (response != NULL) on_events(watch, response, &arena);
    } else if (response->watch_id == NO_ID && response->n_events == 0 && !response->canceled) {
        on_stream_progress(hub, response);
    }
    check_catch_up(hub, id, is_canceled);
    arena_free(arena);
}

static const struct operation_handler stream_handler = {.on_open = on_open,
                                                        .on_message = on_message,
                                                        .on_end = on_end};

static void open_stream(struct client_watch_hub *hub)
{
    assert(hub->stream == NULL);
    struct stream *stream = (struct stream *)mem_zalloc(1, sizeof(*stream));
    stream->hub = hub;
    hub->stream = &stream->operation;
    hub->stream->paused = hub->paused > 0;
    struct client_call_options options = {.require_leader = !hub->waits_for_leader, .token = hub->token};
    operation_start(hub->stream, hub->client, &stream_handler, CLIENT_WATCH, NULL, &options);
}

/* ---- public functions ---- */

/* Returns NULL if there is none. */
static struct client_watch_hub *find_hub(struct client *client, const char *token, bool waits_for_leader)
{
    struct client_watch_hub *hub;
    LIST_FOREACH (hub, &client->watches, all) {
        if (hub->is_private || hub->waits_for_leader != waits_for_leader) continue;
        if (token == NULL ? hub->token == NULL : hub->token != NULL && strcmp(hub->token, token) == 0)
            return hub;
    }
    return NULL;
}

static struct client_watch_hub *hub_of(struct client *client, const struct client_watch_options *options)
{
    const char *token = options->token;
    struct client_watch_hub *hub =
        options->reports_catch_up ? NULL : find_hub(client, token, options->waits_for_leader);
    if (hub != NULL) return hub;
    hub = (struct client_watch_hub *)mem_zalloc(1, sizeof(*hub));
    hub->client = client;
    hub->token = token == NULL ? NULL : mem_strdup(token);
    hub->waits_for_leader = options->waits_for_leader;
    hub->is_private = options->reports_catch_up;
    hub->stream_timer.run = on_stream_timer;
    hub->reopen_pause = reopen_pause_first;
    TAILQ_INIT(&hub->watches);
    TAILQ_INIT(&hub->creates);
    LIST_INSERT_HEAD(&client->watches, hub, all);
    return hub;
}

struct client_watch *client_watch_start(struct client *client, const struct client_watch_options *options,
                                        client_event_fn *handler, void *context)
{
    struct client_watch_hub *hub = hub_of(client, options);
    struct client_watch *watch = (struct client_watch *)mem_zalloc(1, sizeof(*watch));
    watch->hub = hub;
    watch->options = *options;
    buf_append_bytes(&watch->key, options->key);
    buf_append_bytes(&watch->range_end, options->range_end);
    watch->options.key = buf_bytes(&watch->key);
    watch->options.range_end = buf_bytes(&watch->range_end);
    watch->options.token = NULL; /* the hub's */
    watch->next_revision = options->start_revision;
    watch->handler = handler;
    watch->context = context;
    watch->end_timer.run = on_end_timer;
    TAILQ_INSERT_TAIL(&hub->watches, watch, all);
    hub->alive++;
    if (hub->stream != NULL && operation_is_open(hub->stream))
        send_create(watch);
    else if (hub->stream == NULL && !loop_timer_is_set(&hub->stream_timer))
        open_stream(hub);
    return watch;
}

void client_watch_pause(struct client_watch *watch)
{
    if (watch->paused || watch->state == WATCH_ENDING) return;
    watch->paused = true;
    if (watch->hub->paused++ == 0 && watch->hub->stream != NULL) operation_pause(watch->hub->stream);
}

void client_watch_resume(struct client_watch *watch)
{
    if (!watch->paused) return;
    watch->paused = false;
    if (--watch->hub->paused == 0 && watch->hub->stream != NULL) operation_resume(watch->hub->stream);
}

void client_watch_cancel(struct client_watch *watch)
{
    struct client_watch_hub *hub = watch->hub;
    if (watch->state == WATCH_LIVE) send_cancel(hub, watch->id);
    end_later(watch, client_error_canceled());
}

static void request_progress(struct client_watch_hub *hub)
{
    if (hub == NULL || hub->stream == NULL || !operation_is_open(hub->stream)) return;
    Etcdserverpb__WatchProgressRequest progress = ETCDSERVERPB__WATCH_PROGRESS_REQUEST__INIT;
    Etcdserverpb__WatchRequest request = ETCDSERVERPB__WATCH_REQUEST__INIT;
    request.request_union_case = ETCDSERVERPB__WATCH_REQUEST__REQUEST_UNION_PROGRESS_REQUEST;
    request.progress_request = &progress;
    operation_send(hub->stream, &request.base);
}

void client_watch_request_progress(struct client *client)
{
    request_progress(find_hub(client, NULL, false));
    request_progress(find_hub(client, NULL, true));
}

void client_watch_ask_progress(struct client_watch *watch)
{
    request_progress(watch->hub);
}

void client_watch_hub_free(struct client_watch_hub *hub)
{
    close_stream(hub);
    struct client_error *canceled = client_error_canceled();
    while (!TAILQ_EMPTY(&hub->watches)) {
        struct client_watch *watch = TAILQ_FIRST(&hub->watches);
        end_later(watch, client_error_copy(canceled));
        on_end_timer(hub->client->loop, &watch->end_timer);
    }
    client_error_free(canceled);
    loop_timer_clear(hub->client->loop, &hub->stream_timer);
    LIST_REMOVE(hub, all);
    free(hub->token);
    free(hub);
}
