/* etcdserverpb.Lease. */
#include "server/services/service.h"

#include "api/message.h"
#include "base/container.h"
#include "base/duration.h"
#include "server/engine/rpc.h"
#include "server/rules/rate_limit.h"
#include "server/services/message_budget.h"

#include <stdlib.h>

#include "rpc.pb-c.h"

/* ---- LeaseKeepAlive ----
 *
 * A client renews all its leases on one stream, and each renewal needs a round between the members. So a
 * stream passes many renewals to the node at once, where they share rounds. Their results may come back in
 * any order; the responses are sent in the order of the requests. The stream is paused while its window is
 * full, and while the client does not read. Among many busy streams, it also waits for its turn (message_budget.h). */

enum {
    /* the most pending renewals per stream; enough for 10 000 a second if each takes 400 ms */
    WINDOW_MAX = 4096,
    LOOP_WINDOW = 16384, /* pending renewals per I/O loop, divided among its busy streams */
    WINDOW_MIN = 16,
    STREAMS_MANY = 64,
};

/* One pending renewal. It is not in the call's arena, because a stream may live for years and that arena
 * never shrinks. */
struct renewal {
    struct rpc rpc;
    Etcdserverpb__LeaseKeepAliveRequest request;
    STAILQ_ENTRY(renewal) link;
    bool is_done;
};

/* The state of a LeaseKeepAlive stream, allocated in the call's arena. Each renewal holds a reference to the
 * call. */
struct renewal_stream {
    struct grpc_call *call;
    STAILQ_HEAD(, renewal) window; /* the pending renewals, oldest first */
    size_t count;
    size_t *busy_streams; /* the number of this loop's streams that have pending renewals */
    struct message_budget_waiter waiter;
    struct rate_limit rate_limit;
    struct node_identity identity;
    int64_t identified_at; /* when the token was last verified, in seconds since 1970 */
    bool has_last_request; /* the client has closed its half, or has sent `undecodable` */
    /* a malformed request, which ends the call once all earlier ones are answered */
    struct bytes undecodable;
};

static bool accepts_more(const struct renewal_stream *stream)
{
    if (stream->waiter.waits != NULL) return false;
    if (stream->has_last_request || grpc_call_pending(stream->call) >= GRPC_SEND_HIGH) return false;
    return stream->count < WINDOW_MIN ||
           (stream->count < WINDOW_MAX && stream->count * *stream->busy_streams < LOOP_WINDOW);
}

/* Resumes the stream, or ends it after the last response. */
static void advance(struct renewal_stream *stream)
{
    if (accepts_more(stream)) grpc_call_resume(stream->call);
    if (!stream->has_last_request || stream->count > 0) return;
    if (stream->undecodable.size == 0)
        grpc_call_finish(stream->call, GRPC_OK, BYTES_EMPTY);
    else
        service_decode(stream->call, &etcdserverpb__lease_keep_alive_request__descriptor,
                       stream->undecodable);
}

static void respond(struct grpc_call *call, const struct node_request *request)
{
    if (request->error == API_OK && request->error_text == NULL)
        grpc_call_send_blob(call, request->response);
    else
        service_fail(call, request);
}

static void renewal_done(struct rpc *rpc)
{
    struct renewal_stream *stream = rpc->context;
    struct grpc_call *call = grpc_call_ref(stream->call);
    struct renewal *renewal = CONTAINER(rpc, struct renewal, rpc);
    renewal->is_done = true;
    while ((renewal = STAILQ_FIRST(&stream->window)) != NULL && renewal->is_done) {
        STAILQ_REMOVE_HEAD(&stream->window, link);
        if (--stream->count == 0) --*stream->busy_streams;
        respond(call, &renewal->rpc.request);
        free(renewal);
        grpc_call_unref(call);
    }
    advance(stream);
    grpc_call_unref(call);
}

/* Verifies the stream's signed token again, at most once a second. A token expires at a full second, and
 * verifying it for each renewal would cost more than the renewal itself. */
static void notice_expired_token(struct renewal_stream *stream)
{
    struct node_identity identity;
    if (stream->identity.kind != NODE_IDENTITY_CLAIMS) return;
    int64_t now = clock_wall() / SECOND;
    if (now == stream->identified_at) return;
    struct arena *arena = arena_new();
    service_identify(stream->call, arena, &identity);
    stream->identity.kind = identity.kind;
    stream->identified_at = now;
    arena_free(arena);
}

static void renew(struct renewal_stream *stream, int64_t lease)
{
    const struct service_context *context = grpc_call_server_context(stream->call);
    struct renewal *renewal = mem_zalloc(1, sizeof(*renewal));
    etcdserverpb__lease_keep_alive_request__init(&renewal->request);
    renewal->request.id = lease;
    notice_expired_token(stream);
    struct rpc *rpc = &renewal->rpc;
    rpc->request.operation = NODE_LEASE_KEEP_ALIVE;
    rpc->request.message = &renewal->request;
    rpc->request.identity = stream->identity;
    rpc->loop = grpc_call_loop(grpc_call_ref(stream->call));
    rpc->done = renewal_done;
    rpc->context = stream;
    STAILQ_INSERT_TAIL(&stream->window, renewal, link);
    if (stream->count++ == 0) ++*stream->busy_streams;
    rpc_start(rpc, context->engine);
}

static void on_turn(struct message_budget_waiter *waiter)
{
    advance(CONTAINER(waiter, struct renewal_stream, waiter));
}

static void keep_alive_open(struct grpc_call *call)
{
    static const char key;
    const struct service_context *context = grpc_call_server_context(call);
    struct renewal_stream *stream = arena_zalloc(grpc_call_arena(call), sizeof(*stream));
    stream->call = call;
    stream->waiter.run = on_turn;
    STAILQ_INIT(&stream->window);
    stream->busy_streams = loop_local(grpc_call_loop(call), &key, sizeof(*stream->busy_streams));
    service_identify(call, grpc_call_arena(call), &stream->identity);
    rate_limit_open_stream(&stream->rate_limit, context->rules, call);
    stream->identity.origin.ticket = &stream->rate_limit;
    grpc_call_set_context(call, stream);
}

static void keep_alive_message(struct grpc_call *call, struct bytes message)
{
    struct renewal_stream *stream = grpc_call_context(call);
    if (stream->has_last_request) return;
    struct arena *arena = arena_new();
    const Etcdserverpb__LeaseKeepAliveRequest *decoded =
        (const void *)message_unpack(&etcdserverpb__lease_keep_alive_request__descriptor, message, arena,
                                     NULL);
    if (decoded != NULL) {
        renew(stream, decoded->id);
        if (*stream->busy_streams > STREAMS_MANY && !message_budget_spend(grpc_call_loop(call)))
            message_budget_wait(grpc_call_loop(call), &stream->waiter);
        if (!accepts_more(stream)) grpc_call_pause(call);
    } else {
        stream->undecodable = arena_copy(grpc_call_arena(call), message);
        stream->has_last_request = true;
        advance(stream);
    }
    arena_free(arena);
}

static void keep_alive_half_close(struct grpc_call *call)
{
    struct renewal_stream *stream = grpc_call_context(call);
    stream->has_last_request = true;
    advance(stream);
}

static void keep_alive_writable(struct grpc_call *call)
{
    advance(grpc_call_context(call));
}

/* The call was canceled or has failed, so the node can drop the rest of the window. */
static void keep_alive_close(struct grpc_call *call)
{
    struct renewal_stream *stream = grpc_call_context(call);
    struct renewal *renewal;
    rate_limit_close_stream(&stream->rate_limit);
    message_budget_cancel(&stream->waiter);
    STAILQ_FOREACH(renewal, &stream->window, link)
    if (!renewal->is_done) rpc_cancel(&renewal->rpc);
}

const struct service_method service_lease_methods[] = {
    SERVICE_ASKS_NODE(LEASE_GRANT, NODE_LEASE_GRANT),
    SERVICE_ASKS_NODE(LEASE_REVOKE, NODE_LEASE_REVOKE),
    SERVICE_ASKS_NODE(LEASE_TIME_TO_LIVE, NODE_LEASE_TIME_TO_LIVE),
    SERVICE_ASKS_NODE(LEASE_LEASES, NODE_LEASE_LEASES),
    {
        .id = API_METHOD_LEASE_KEEP_ALIVE,
        .callbacks = {.on_open = keep_alive_open,
                      .on_message = keep_alive_message,
                      .on_half_close = keep_alive_half_close,
                      .on_writable = keep_alive_writable,
                      .on_close = keep_alive_close},
    },
    {0},
};
