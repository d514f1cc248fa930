/* The lease renewals of all clients, which share one LeaseKeepAlive stream to the members. There is one
 * stream per token, because a member reads the token when a stream opens.
 *
 * When several clients renew the same lease at the same time the proxy sends one request, and each client
 * receives the response, in the order of its own requests. When the stream breaks the proxy opens a new one,
 * to any member that is up, and repeats the requests that have no response yet.
 */
#include "api/message.h"
#include "base/container.h"
#include "base/duration.h"
#include "base/list.h"
#include "client/relay.h"
#include "server/proxy/proxy_internal.h"

#include "rpc.pb-c.h"

static const int64_t reopen_pause = 100 * MILLISECOND;

enum { WAITING_MAX = 4096 }; /* a call with this many outstanding responses is paused */

/* A request of a client that has no response yet. */
struct waiter {
    LIST_ENTRY(waiter) of_renewal; /* linked until `answer` is set */
    STAILQ_ENTRY(waiter) of_session;
    struct renewer *session;
    struct blob *answer; /* the response, held until the client's earlier requests are answered */
};

/* A lease whose renewal is in flight, and the client requests that wait for it. */
struct renewal {
    int64_t lease;
    LIST_HEAD(, waiter) waiters;
    UT_hash_handle by_lease;
};

/* A LeaseKeepAlive stream to the members, shared by all clients with the same token. */
struct renewal_stream {
    struct proxy *proxy;
    LIST_ENTRY(renewal_stream) all;
    char *token; /* NULL: the clients have no token */
    struct renewal *by_lease;
    struct client_relay *relay; /* NULL while the stream is broken */
    struct loop_timer reopen;
    LIST_HEAD(, renewer) calls;
};

/* The LeaseKeepAlive stream of one client. */
struct renewer {
    struct grpc_call *call;
    struct renewal_stream *stream;
    LIST_ENTRY(renewer) of_stream;
    STAILQ_HEAD(, waiter) waiters; /* oldest first */
    size_t waiting;
    bool is_half_closed, requires_leader;
};

/* ---- answering waiting clients ---- */

static void drop_oldest(struct renewer *session)
{
    struct waiter *waiter = STAILQ_FIRST(&session->waiters);
    STAILQ_REMOVE_HEAD(&session->waiters, of_session);
    session->waiting--;
    if (waiter->answer == NULL) LIST_REMOVE(waiter, of_renewal);
    blob_unref(waiter->answer);
    free(waiter);
}

static bool accepts_more(const struct renewer *session)
{
    return session->waiting < WAITING_MAX && grpc_call_pending(session->call) < GRPC_SEND_HIGH;
}

/* Sends the responses that are ready, in request order. If the client has half-closed, the last response ends
 * the call, which may free the session and its stream. */
static void advance(struct renewer *session)
{
    while (session->waiting > 0 && STAILQ_FIRST(&session->waiters)->answer != NULL) {
        grpc_call_send_blob(session->call, blob_ref(STAILQ_FIRST(&session->waiters)->answer));
        drop_oldest(session);
    }
    if (accepts_more(session)) grpc_call_resume(session->call);
    if (session->is_half_closed && session->waiting == 0)
        grpc_call_finish(session->call, GRPC_OK, BYTES_EMPTY);
}

/* ---- the stream to the members ---- */

static void send_renewal(struct renewal_stream *stream, int64_t lease)
{
    Etcdserverpb__LeaseKeepAliveRequest request = ETCDSERVERPB__LEASE_KEEP_ALIVE_REQUEST__INIT;
    struct buf packed = {0};
    request.id = lease;
    message_pack(&packed, &request.base);
    if (stream->relay != NULL) client_relay_send(stream->relay, buf_bytes(&packed));
    buf_deinit(&packed);
}

static void on_open(void *context)
{
    struct renewal_stream *stream = context;
    for (const struct renewal *renewal = stream->by_lease; renewal != NULL; renewal = renewal->by_lease.next)
        if (!LIST_EMPTY(&renewal->waiters)) send_renewal(stream, renewal->lease);
}

static void on_message(void *context, struct bytes message)
{
    struct renewal_stream *stream = context;
    struct arena *arena = arena_new();
    const Etcdserverpb__LeaseKeepAliveResponse *response =
        (const void *)message_unpack(&etcdserverpb__lease_keep_alive_response__descriptor, message, arena,
                                     NULL);
    struct renewal *renewal = NULL;
    if (response != NULL) HASH_FIND(by_lease, stream->by_lease, &response->id, sizeof(response->id), renewal);
    arena_free(arena);
    if (renewal == NULL) return; /* the clients that asked have gone */

    HASH_DELETE(by_lease, stream->by_lease, renewal);
    struct blob *answer = blob_from(message);
    struct waiter *waiter;
    while ((waiter = LIST_FIRST(&renewal->waiters)) != NULL) {
        LIST_REMOVE(waiter, of_renewal);
        waiter->answer = blob_ref(answer);
        advance(waiter->session);
    }
    blob_unref(answer);
    free(renewal);
}

/* Whether a new stream may succeed where this one failed. */
static bool is_temporary(const struct client_error *error)
{
    return error == NULL || error->code == GRPC_UNAVAILABLE || error->code == GRPC_INTERNAL ||
           error->code == GRPC_CANCELED || error->code == GRPC_UNKNOWN;
}

static void on_end(void *context, const struct client_error *error)
{
    struct renewal_stream *stream = context;
    stream->relay = NULL;
    loop_timer_set(stream->proxy->loop, &stream->reopen, clock_monotonic() + reopen_pause);
    bool is_final = !is_temporary(error), has_no_leader = client_error_is(error, API_ERROR_NO_LEADER);
    struct renewer *session, *next;
    for (session = LIST_FIRST(&stream->calls); session != NULL; session = next) {
        next = LIST_NEXT(session, of_stream);
        if ((is_final && session->waiting > 0) || (has_no_leader && session->requires_leader))
            proxy_finish(session->call, error);
    }
}

static const struct client_relay_handler stream_handler = {on_open, on_message, on_end};

static void open_stream(struct renewal_stream *stream)
{
    struct client_call_options options = {.require_leader = true, .token = stream->token};
    stream->relay = client_relay_start(stream->proxy->client, CLIENT_LEASE_KEEP_ALIVE, BYTES_EMPTY, &options,
                                       &stream_handler, stream);
}

static void on_reopen(struct loop *loop, struct loop_timer *timer)
{
    (void)loop;
    open_stream(CONTAINER(timer, struct renewal_stream, reopen));
}

static struct renewal_stream *stream_for(struct proxy *proxy, const char *token)
{
    struct renewal_stream *stream;
    LIST_FOREACH (stream, &proxy->renewal_streams, all)
        if (strcmp(stream->token == NULL ? "" : stream->token, token == NULL ? "" : token) == 0)
            return stream;

    stream = mem_zalloc(1, sizeof(*stream));
    stream->proxy = proxy;
    stream->token = token == NULL ? NULL : mem_strdup(token);
    stream->reopen.run = on_reopen;
    LIST_INIT(&stream->calls);
    LIST_INSERT_HEAD(&proxy->renewal_streams, stream, all);
    open_stream(stream);
    return stream;
}

/* Frees a stream without clients. */
static void close_stream(struct renewal_stream *stream)
{
    struct renewal *renewal, *next;
    client_relay_drop(stream->relay);
    loop_timer_clear(stream->proxy->loop, &stream->reopen);
    HASH_ITER (by_lease, stream->by_lease, renewal, next) {
        HASH_DELETE(by_lease, stream->by_lease, renewal);
        free(renewal);
    }
    LIST_REMOVE(stream, all);
    free(stream->token);
    free(stream);
}

/* ---- clients ---- */

static void call_on_open(struct grpc_call *call)
{
    struct renewer *session = mem_zalloc(1, sizeof(*session));
    const struct client_call_options options = proxy_call_options(call);
    session->call = call;
    session->requires_leader = options.require_leader;
    session->stream = stream_for(proxy_of(call), options.token);
    STAILQ_INIT(&session->waiters);
    LIST_INSERT_HEAD(&session->stream->calls, session, of_stream);
    grpc_call_set_context(call, session);
}

static void renew(struct renewer *session, int64_t lease)
{
    struct renewal_stream *stream = session->stream;
    struct renewal *renewal;
    HASH_FIND(by_lease, stream->by_lease, &lease, sizeof(lease), renewal);
    bool is_asked = renewal != NULL && !LIST_EMPTY(&renewal->waiters);
    if (renewal == NULL) {
        renewal = mem_zalloc(1, sizeof(*renewal));
        renewal->lease = lease;
        LIST_INIT(&renewal->waiters);
        HASH_ADD(by_lease, stream->by_lease, lease, sizeof(renewal->lease), renewal);
    }

    struct waiter *waiter = mem_zalloc(1, sizeof(*waiter));
    waiter->session = session;
    session->waiting++;
    LIST_INSERT_HEAD(&renewal->waiters, waiter, of_renewal);
    STAILQ_INSERT_TAIL(&session->waiters, waiter, of_session);
    if (!is_asked) send_renewal(stream, lease);
}

static void call_on_message(struct grpc_call *call, struct bytes message)
{
    struct renewer *session = grpc_call_context(call);
    struct arena *arena = arena_new();
    const Etcdserverpb__LeaseKeepAliveRequest *request =
        (const void *)proxy_decode(call, API_METHOD_LEASE_KEEP_ALIVE, message, arena);
    int64_t lease = request == NULL ? 0 : request->id;
    arena_free(arena);
    if (request == NULL) return;
    renew(session, lease);
    if (!accepts_more(session)) grpc_call_pause(call);
}

static void call_on_half_close(struct grpc_call *call)
{
    struct renewer *session = grpc_call_context(call);
    session->is_half_closed = true;
    advance(session);
}

static void call_on_writable(struct grpc_call *call)
{
    advance(grpc_call_context(call));
}

static void call_on_close(struct grpc_call *call)
{
    struct renewer *session = grpc_call_context(call);
    struct renewal_stream *stream = session->stream;
    while (session->waiting > 0) drop_oldest(session);
    LIST_REMOVE(session, of_stream);
    free(session);
    if (LIST_EMPTY(&stream->calls)) close_stream(stream);
}

const struct grpc_method proxy_renew = {.on_open = call_on_open,
                                        .on_message = call_on_message,
                                        .on_half_close = call_on_half_close,
                                        .on_writable = call_on_writable,
                                        .on_close = call_on_close};
