/* A request is read only once memory has been reserved for it (net/inflight.h). Until then its stream gets no
 * more flow-control window, so the client keeps the rest. The connection itself goes on: pings, streams and
 * lease renewals are not held up.
 *
 * But a client may fill the initial window of any number of streams. So while much data waits for memory on a
 * connection, the initial window is made narrow.
 *
 * A client can send only one window in each round trip. So a distant client that uploads much gets wide
 * windows. */
#include "base/container.h"
#include "grpc/grpc_internal.h"

#include <sys/param.h>

enum {
    CALL_BYTES = 1024, /* what a running call needs beyond a waiting one, including a small response */
    /* cap on the estimate for decoding: a large request consists of values, which are not copied */
    DECODED_MAX = 1 << 16,
    GZIP_RATIO_MAX = 1000,
    /* bytes that may wait for memory on a connection before its initial window is narrowed */
    EARLY_MAX = 256 * 1024,
    WIDE_CONNECTION_WINDOW = 8 << 20,
    WIDE_STREAM_WINDOW = 2 << 20, /* holds a request of the default maximum size */
};
#define DISTANT_ROUND_TRIP (5 * MILLISECOND)

/* ---- windows ---- */

uint32_t connection_stream_window(const struct grpc_connection *connection)
{
    return connection->is_wide ? WIDE_STREAM_WINDOW : STREAM_WINDOW;
}

static void announce_window(struct grpc_connection *connection)
{
    const nghttp2_settings_entry window = {NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE,
                                           connection->is_narrow ? NARROW_WINDOW
                                                                 : connection_stream_window(connection)};
    nghttp2_submit_settings(connection->session, NGHTTP2_FLAG_NONE, &window, 1);
    connection_flush_later(connection);
}

static void set_narrow(struct grpc_connection *connection, bool is_narrow)
{
    if (connection->is_narrow == is_narrow || connection->closing) return;
    connection->is_narrow = is_narrow;
    announce_window(connection);
}

void connection_measure_upload(struct grpc_connection *connection, size_t received)
{
    struct inflight *inflight = connection->transport->inflight;
    if (connection->round_trip < DISTANT_ROUND_TRIP || connection->is_wide || inflight == NULL) return;
    if (connection->last_read - connection->upload.since > connection->round_trip) {
        connection->upload.since = connection->last_read;
        connection->upload.bytes = 0;
    }
    connection->upload.bytes += received;
    if (connection->upload.bytes < STREAM_WINDOW || !inflight_widen(inflight, WIDE_CONNECTION_WINDOW)) return;

    connection->is_wide = true;
    nghttp2_session_set_local_window_size(connection->session, NGHTTP2_FLAG_NONE, 0, WIDE_CONNECTION_WINDOW);
    announce_window(connection);
}

void connection_open_window(struct grpc_connection *connection, int32_t stream_id, size_t size)
{
    nghttp2_session *session = connection->session;
    if (nghttp2_session_get_stream_remote_close(session, stream_id) == 0 &&
        nghttp2_session_get_stream_effective_local_window_size(session, stream_id) < (int32_t)size)
        nghttp2_session_set_local_window_size(session, NGHTTP2_FLAG_NONE, stream_id, (int32_t)size);
}

void connection_settings_acknowledged(struct grpc_connection *connection)
{
    if (connection->round_trip == 0)
        connection->round_trip = MAX(connection->last_read - connection->upload.since, 1);
    if (!connection->is_narrow) return;

    /* The narrow window also applies to streams that are already open. A stream that has used more than the
     * narrow window would never get any window again, so restore the full size for the streams that are being
     * read. */
    struct grpc_call *call;
    LIST_FOREACH (call, &connection->calls, link)
        if (call->intake == INTAKE_OPEN)
            connection_open_window(connection, call->stream_id, connection_stream_window(connection));
    http2_exchange_open_windows(connection, connection_stream_window(connection));
}

/* ---- calls ---- */

static struct buf take_early(struct grpc_call *call)
{
    struct buf early = call->early;
    call->early = (struct buf){0};
    call->intake = INTAKE_OPEN;
    call->connection->early -= early.size;
    if (call->connection->early == 0) set_narrow(call->connection, false);
    return early;
}

void call_open_intake(struct grpc_call *call)
{
    struct buf early = take_early(call);
    if (early.size > 0) call_data(call, buf_bytes(&early));
    buf_deinit(&early);
}

static void on_granted(struct inflight_request *request)
{
    struct grpc_call *call = CONTAINER(request, struct grpc_call, memory);
    call->intake = INTAKE_GRANTED;
    call_work_later(call);
}

/* Estimates the memory of a call whose request has this size, before the request is decoded. */
static size_t estimate_call_memory(size_t size)
{
    return CALL_BYTES + size + MIN(2 * size, DECODED_MAX);
}

/* Claims memory for the message that begins with this prefix. Returns true if the message may be read now. */
static bool claim(struct grpc_call *call, const uint8_t prefix[GRPC_PREFIX_SIZE])
{
    uint64_t size = grpc_frame_announced(prefix), limit = call->server->config.receive_limit;
    if (size > limit) return true; /* needs no memory: it will be refused as too large */
    if (prefix[0] != 0) size = MIN(size * GZIP_RATIO_MAX, limit);
    call->memory.on_granted = on_granted;
    call->intake = INTAKE_WAITING;
    return inflight_claim(call->inflight, &call->memory, estimate_call_memory((size_t)size),
                          call->method_index);
}

bool call_holds_back(struct grpc_call *call, struct bytes data)
{
    if (call->early.size == 0 && data.size >= GRPC_PREFIX_SIZE && claim(call, data.data)) {
        call->intake = INTAKE_OPEN;
        return false;
    }

    buf_append_bytes(&call->early, data);
    call->connection->early += data.size;
    if (call->intake == INTAKE_UNCLAIMED && call->early.size >= GRPC_PREFIX_SIZE &&
        claim(call, call->early.data))
        call_open_intake(call);
    else if (call->connection->early >= EARLY_MAX)
        set_narrow(call->connection, true);
    return true;
}

void call_memory_begin(struct grpc_call *call)
{
    struct inflight_budget *budget = call->server->config.budget;
    struct transport *transport = grpc_call_transport(call);
    if (budget == NULL || transport == NULL) return;
    call->inflight = inflight_of(transport, budget, call->agent);
    if (call->connection != NULL && call->method->kind != GRPC_BIDI) call->intake = INTAKE_UNCLAIMED;
}

void call_memory_received(struct grpc_call *call, size_t size)
{
    size_t decoded = arena_footprint(grpc_call_arena(call)) + call->kept.capacity;
    inflight_settle(&call->memory,
                    call->method->waits_for_others ? 0 : MAX(estimate_call_memory(size), decoded));
}

/* Counts a response against the memory budget. Streams of small messages are exempt, because GRPC_SEND_HIGH
 * already limits them. */
void call_memory_send(struct grpc_call *call, size_t size)
{
    if (size <= CALL_BYTES || call->inflight == NULL || call->method->kind == GRPC_BIDI) return;
    if (call->method->kind == GRPC_UNARY || size >= GRPC_SEND_HIGH) inflight_send(call->inflight, size);
}

void call_memory_closed(struct grpc_call *call)
{
    if (call->intake == INTAKE_OPEN) return;
    struct buf early = take_early(call);
    buf_deinit(&early);
    inflight_settle(&call->memory, 0);
}

struct inflight *grpc_call_inflight(const struct grpc_call *call)
{
    return call->inflight;
}
