/* Keeps leases alive. All renewals share one stream.
 *
 * A renewal is sent when a third of the lease's TTL has passed since the last response. If the stream breaks,
 * a new one is opened after half a second, and all leases are renewed at once. A lease is lost when the
 * server reports TTL 0, or when no response has arrived for a whole TTL. Before the first response, the limit
 * is the dial timeout plus one second.
 */
#include "client/internal.h"

#include "api/message.h"
#include "base/container.h"
#include "base/duration.h"
#include "base/list.h"

#include "rpc.pb-c.h"

static const int64_t retry_pause = 500 * MILLISECOND;
static const int64_t first_answer_extra = 1 * SECOND;

struct client_keep_alive {
    struct keep_alive_hub *hub;
    TAILQ_ENTRY(client_keep_alive) all;
    UT_hash_handle by_lease; /* of the first one of each lease */
    int64_t lease;
    client_event_fn *handler;
    void *context;
    bool ending;
    struct client_error *end_error;
    struct loop_timer renew_timer; /* next renewal; if `ending`, the END event */
    struct loop_timer lost_timer;
};

struct keep_alive_hub {
    struct client *client;
    TAILQ_HEAD(, client_keep_alive) all; /* those of one lease are neighbours */
    struct client_keep_alive *by_lease;
    size_t alive;
    struct operation *stream;
    struct loop_timer stream_timer;
};

static void open_stream(struct keep_alive_hub *hub);

/* ---- the keep-alives of a lease ---- */

static struct client_keep_alive *first_of(const struct keep_alive_hub *hub, int64_t lease)
{
    struct client_keep_alive *first = NULL;
    HASH_FIND(by_lease, hub->by_lease, &lease, sizeof(lease), first);
    return first;
}

static struct client_keep_alive *next_of_lease(const struct client_keep_alive *keep_alive)
{
    struct client_keep_alive *next = TAILQ_NEXT(keep_alive, all);
    return next != NULL && next->lease == keep_alive->lease ? next : NULL;
}

static void add(struct keep_alive_hub *hub, struct client_keep_alive *keep_alive)
{
    struct client_keep_alive *last = first_of(hub, keep_alive->lease);
    if (last == NULL) {
        HASH_ADD(by_lease, hub->by_lease, lease, sizeof(keep_alive->lease), keep_alive);
        TAILQ_INSERT_TAIL(&hub->all, keep_alive, all);
        return;
    }
    while (next_of_lease(last) != NULL) last = next_of_lease(last);
    TAILQ_INSERT_AFTER(&hub->all, last, keep_alive, all);
}

static void take_out(struct keep_alive_hub *hub, struct client_keep_alive *keep_alive)
{
    struct client_keep_alive *next = next_of_lease(keep_alive);
    TAILQ_REMOVE(&hub->all, keep_alive, all);
    if (first_of(hub, keep_alive->lease) != keep_alive) return;
    HASH_DELETE(by_lease, hub->by_lease, keep_alive);
    if (next != NULL) HASH_ADD(by_lease, hub->by_lease, lease, sizeof(next->lease), next);
}

/* ---- ending ---- */

static void send_end(struct client_keep_alive *keep_alive)
{
    struct keep_alive_hub *hub = keep_alive->hub;
    struct client_event event = {.kind = CLIENT_EVENT_END, .error = keep_alive->end_error};
    keep_alive->handler(keep_alive->context, &event);
    loop_timer_clear(hub->client->loop, &keep_alive->renew_timer);
    take_out(hub, keep_alive);
    client_error_free(keep_alive->end_error);
    free(keep_alive);
}

static void end_later(struct client_keep_alive *keep_alive, struct client_error *error)
{
    struct keep_alive_hub *hub = keep_alive->hub;
    if (keep_alive->ending) {
        client_error_free(error);
        return;
    }
    keep_alive->ending = true;
    keep_alive->end_error = error;
    loop_timer_clear(hub->client->loop, &keep_alive->lost_timer);
    loop_timer_set(hub->client->loop, &keep_alive->renew_timer, client_now());
    if (--hub->alive == 0) loop_timer_set(hub->client->loop, &hub->stream_timer, client_now());
}

static struct client_error *lease_not_found(void)
{
    enum api_error error = API_ERROR_LEASE_NOT_FOUND;
    return client_error_new(api_error_code(error), bytes_from_string(api_error_text(error)));
}

/* ---- renewals ---- */

/* Sends a renewal, and repeats it every half second until there is a response. */
static void send_renewal(struct client_keep_alive *keep_alive)
{
    struct keep_alive_hub *hub = keep_alive->hub;
    Etcdserverpb__LeaseKeepAliveRequest request = ETCDSERVERPB__LEASE_KEEP_ALIVE_REQUEST__INIT;
    request.id = keep_alive->lease;
    operation_send(hub->stream, &request.base);
    loop_timer_set(hub->client->loop, &keep_alive->renew_timer, client_now() + retry_pause);
}

static void on_renew_timer(struct loop *loop, struct loop_timer *timer)
{
    (void)loop;
    struct client_keep_alive *keep_alive = CONTAINER(timer, struct client_keep_alive, renew_timer);
    const struct operation *stream = keep_alive->hub->stream;
    if (keep_alive->ending)
        send_end(keep_alive);
    else if (stream != NULL && operation_is_open(stream))
        send_renewal(keep_alive); /* otherwise on_open sends it */
}

static void on_lost_timer(struct loop *loop, struct loop_timer *timer)
{
    (void)loop;
    struct client_keep_alive *keep_alive = CONTAINER(timer, struct client_keep_alive, lost_timer);
    end_later(keep_alive, lease_not_found());
}

static void on_answer(struct client_keep_alive *keep_alive,
                      const Etcdserverpb__LeaseKeepAliveResponse *response)
{
    struct loop *loop = keep_alive->hub->client->loop;
    if (response->ttl <= 0) {
        end_later(keep_alive, lease_not_found());
        return;
    }
    int64_t now = client_now();
    int64_t ttl = response->ttl > INT64_MAX / 2 / SECOND ? INT64_MAX / 2 : response->ttl * SECOND;
    loop_timer_set(loop, &keep_alive->lost_timer, now + ttl);
    loop_timer_set(loop, &keep_alive->renew_timer, now + ttl / 3);
}

static void on_message(struct operation *operation, ProtobufCMessage *message, struct arena *arena)
{
    struct keep_alive_hub *hub = operation->client->keep_alives;
    const Etcdserverpb__LeaseKeepAliveResponse *response =
        (const Etcdserverpb__LeaseKeepAliveResponse *)message;
    struct client_keep_alive *keep_alive;
    for (keep_alive = first_of(hub, response->id); keep_alive != NULL;
         keep_alive = next_of_lease(keep_alive)) {
        if (keep_alive->ending) continue;
        on_answer(keep_alive, response);
        if (keep_alive->ending) continue;
        /* Each event has its own arena, which the handler may keep. */
        struct arena *own = arena_new();
        struct client_event event = {.kind = CLIENT_EVENT_MESSAGE,
                                     .response = message_copy(message, own),
                                     .arena = own};
        keep_alive->handler(keep_alive->context, &event);
        arena_free(event.arena);
    }
    arena_free(arena);
}

/* ---- the stream ---- */

static void on_open(struct operation *operation)
{
    struct keep_alive_hub *hub = operation->client->keep_alives;
    struct client_keep_alive *keep_alive;
    TAILQ_FOREACH (keep_alive, &hub->all, all)
        if (!keep_alive->ending) send_renewal(keep_alive);
}

static void on_end(struct operation *operation, struct client_error *error)
{
    struct keep_alive_hub *hub = operation->client->keep_alives;
    if (error != NULL && client_error_wants_login(hub->client, error)) client_forget_token(hub->client);
    client_error_free(error);
    free(operation);
    hub->stream = NULL;
    if (hub->alive > 0) loop_timer_set(hub->client->loop, &hub->stream_timer, client_now() + retry_pause);
}

static const struct operation_handler stream_handler = {.on_open = on_open,
                                                        .on_message = on_message,
                                                        .on_end = on_end};

static void close_stream(struct keep_alive_hub *hub)
{
    if (hub->stream == NULL) return;
    operation_abandon(hub->stream);
    free(hub->stream);
    hub->stream = NULL;
}

static void on_stream_timer(struct loop *loop, struct loop_timer *timer)
{
    (void)loop;
    struct keep_alive_hub *hub = CONTAINER(timer, struct keep_alive_hub, stream_timer);
    if (hub->alive == 0)
        close_stream(hub);
    else if (hub->stream == NULL)
        open_stream(hub);
}

static void open_stream(struct keep_alive_hub *hub)
{
    hub->stream = (struct operation *)mem_zalloc(1, sizeof(*hub->stream));
    struct client_call_options options = {.require_leader = true};
    operation_start(hub->stream, hub->client, &stream_handler, CLIENT_LEASE_KEEP_ALIVE, NULL, &options);
}

/* ---- public functions ---- */

static struct keep_alive_hub *hub_of(struct client *client)
{
    if (client->keep_alives == NULL) {
        struct keep_alive_hub *hub = (struct keep_alive_hub *)mem_zalloc(1, sizeof(*hub));
        hub->client = client;
        hub->stream_timer.run = on_stream_timer;
        TAILQ_INIT(&hub->all);
        client->keep_alives = hub;
    }
    return client->keep_alives;
}

struct client_keep_alive *client_keep_alive_start(struct client *client, int64_t lease,
                                                  client_event_fn *handler, void *context)
{
    struct keep_alive_hub *hub = hub_of(client);
    struct client_keep_alive *keep_alive = (struct client_keep_alive *)mem_zalloc(1, sizeof(*keep_alive));
    *keep_alive = (struct client_keep_alive){
        .hub = hub,
        .lease = lease,
        .handler = handler,
        .context = context,
        .renew_timer = {.run = on_renew_timer},
        .lost_timer = {.run = on_lost_timer},
    };
    add(hub, keep_alive);
    hub->alive++;
    loop_timer_set(client->loop, &keep_alive->lost_timer,
                   client_now() + client->dial_timeout + first_answer_extra);
    if (hub->stream == NULL && !loop_timer_is_set(&hub->stream_timer))
        open_stream(hub);
    else if (hub->stream != NULL && operation_is_open(hub->stream))
        send_renewal(keep_alive);
    return keep_alive;
}

void client_keep_alive_cancel(struct client_keep_alive *keep_alive)
{
    end_later(keep_alive, client_error_canceled());
}

void keep_alive_hub_free(struct keep_alive_hub *hub)
{
    if (hub == NULL) return;
    close_stream(hub);
    struct client_keep_alive *keep_alive;
    while ((keep_alive = TAILQ_FIRST(&hub->all)) != NULL) {
        end_later(keep_alive, client_error_canceled());
        send_end(keep_alive);
    }
    loop_timer_clear(hub->client->loop, &hub->stream_timer);
    free(hub);
}
