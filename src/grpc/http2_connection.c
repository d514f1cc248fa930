/* One HTTP/2 connection of the gRPC server: the nghttp2 session between a transport and its calls.
 *
 * Input goes to the session as it arrives, but only FRAMES_PER_TURN at a time. The rest waits in a backlog, so that
 * thousands of calls on one connection do not delay a single call on another.
 *
 * Output is produced once per turn of the loop, in connection_write:
 * frames go directly into the transport's output chain, large messages by reference, and leave in a single
 * system call. If the transport is full, both the session and the reading of input pause.
 */
#include "base/container.h"
#include "base/duration.h"
#include "base/memory.h"
#include "base/prefetch.h"
#include "grpc/grpc_internal.h"
#include "http/http2_option.h"
#include "http/http2_output.h"

#include <assert.h>
#include <math.h>
#include <stdlib.h>
#include <sys/param.h>

#define STREAM_LIMIT_WARNING_INTERVAL (2 * SECOND)
#define GOAWAY_WAIT                   SECOND
#define CLOSE_WAIT                    (30 * SECOND) /* how long to wait for the client to close a drained connection */
#define PING_PACE                     (10 * MILLISECOND)
#define PING_WAIT                     (50 * MILLISECOND)
#define SPEED_SAMPLE_TIME             SECOND
#define TWO_HOURS                     (7200 * SECOND)

enum { PING_STRIKES_MAX = 2 };
/* A connection writes about OUTPUT_HIGH bytes in one turn of the loop. Of the connections that have more than
 * that queued, only this many get to write in a turn. This lets small messages such as events through without
 * delay. */
enum { BULKY_PER_TURN = 4 };
enum { FRAMES_PER_TURN = 64, BACKLOGS_PER_TURN = 4, BACKLOG_MAX = 32 * 1024 };

/* The comments give the most that any client library was seen to use per second. etcd's Go client, grpc-java,
 * tonic, grpc-js and gRPC's C core each did 100,000 puts on one connection, and 20,000 calls with deadlines
 * of about a millisecond; the Go client also read 20 MB at a time. */
static const struct {
    uint32_t burst, rate;
    const char *what;
} allowances[ABUSE_KINDS] = {
    [ABUSE_SETTINGS] = {100, 10, "SETTINGS frames"},       /* seen: 6 a second, from Go during large reads */
    [ABUSE_PING] = {1000, 100, "PING frames"},             /* seen: 9 a second, from Go during large reads */
    [ABUSE_EMPTY_DATA] = {1000, 100, "empty DATA frames"}, /* never seen from a client library */
    [ABUSE_PRIORITY] = {5000, 1000, "PRIORITY frames"},    /* never seen from a client library */
    [ABUSE_EXTENSION] = {5000, 1000, "frames of unknown types"},      /* never seen from a client library */
    [ABUSE_OUR_RESET] = {5000, 1000, "streams that had to be reset"}, /* never seen from a client library */
};

/* ---- limits ---- */

static void reject_excess(struct grpc_connection *connection, const char *what)
{
    if (connection->closing) return;
    log_warn(connection->server->config.logger, "closing a connection that exceeds an HTTP/2 limit",
             LOG_STRING("remote-addr", transport_peer_address(connection->transport)),
             LOG_STRING("too-many", what));
    bump(&connection->server->metrics->abusive_connections, 1);
    connection_reject(connection, NGHTTP2_ENHANCE_YOUR_CALM, what);
}

bool connection_allow(struct grpc_connection *connection, enum abuse kind)
{
    struct bucket *bucket = &connection->buckets[kind];
    int64_t now = loop_now(connection->server->loop);
    int64_t refill = (now - bucket->since) / (SECOND / allowances[kind].rate);
    if (refill > 0) {
        bucket->used = refill >= bucket->used ? 0 : bucket->used - (uint32_t)refill;
        bucket->since = now;
    }
    if (bucket->used < allowances[kind].burst) {
        bucket->used++;
        return true;
    }
    reject_excess(connection, allowances[kind].what);
    return false;
}

static void submit_ping_ack(struct grpc_connection *connection)
{
    struct loop *loop = connection->server->loop;
    loop_timer_clear(loop, &connection->ping_ack);
    connection->ping_acknowledged_at = loop_now(loop);
    if (nghttp2_submit_ping(connection->session, NGHTTP2_FLAG_ACK, connection->ping_data) != 0)
        reject_excess(connection, allowances[ABUSE_PING].what);
}

static void send_ping_ack(struct loop *loop, struct loop_timer *timer)
{
    struct grpc_connection *connection = CONTAINER(timer, struct grpc_connection, ping_ack);
    (void)loop;
    submit_ping_ack(connection);
    connection_flush_later(connection);
}

static bool is_ping_ack_due(const struct grpc_connection *connection)
{
    return loop_now(connection->server->loop) >= connection->ping_acknowledged_at + PING_PACE;
}

/* A busy Go client sends a ping after each response, as soon as its previous one is answered. That would double the
 * packets in both directions. So a ping that follows the last answer within PING_PACE is answered together with the
 * first output after that time, or alone after PING_WAIT. */
static void acknowledge_ping(struct grpc_connection *connection, const uint8_t *data)
{
    struct loop *loop = connection->server->loop;
    if (loop_timer_is_set(&connection->ping_ack)) send_ping_ack(loop, &connection->ping_ack);

    memcpy(connection->ping_data, data, sizeof(connection->ping_data));
    if (connection->answered && !is_ping_ack_due(connection))
        loop_timer_set(loop, &connection->ping_ack, connection->ping_acknowledged_at + PING_WAIT);
    else
        send_ping_ack(loop, &connection->ping_ack);
}

/* Handles a ping from the client. Pings that follow a response are not counted, because they cost less than
 * the response. Clients send them to measure bandwidth.
 *
 * On ports that serve only gRPC, every other ping that comes too early is a strike, as in grpc-go's keepalive
 * enforcement. Sending a response clears the strikes.
 */
static void on_client_ping(struct grpc_connection *connection)
{
    const struct grpc_server_config *config = &connection->server->config;
    int64_t now = loop_now(connection->server->loop), before = connection->client_ping;
    connection->client_ping = now;
    if (connection->answered) {
        connection->answered = false;
        connection->ping_strikes = 0;
        return;
    }
    if (!connection_allow(connection, ABUSE_PING) || connection->router != NULL) return;
    bool idle = connection->stream_count == 0 && !config->keepalive_permit_without_stream;
    int64_t least = idle ? TWO_HOURS : config->keepalive_min_time;
    if (before != 0 && now - before < least) connection->ping_strikes++;
    if (connection->ping_strikes > PING_STRIKES_MAX && !connection->closing) {
        log_warn(config->logger, "closing a connection that pings too often",
                 LOG_STRING("remote-addr", transport_peer_address(connection->transport)));
        bump(&connection->server->metrics->abusive_connections, 1);
        connection_reject(connection, NGHTTP2_ENHANCE_YOUR_CALM, "too_many_pings");
    }
}

void connection_gave_up(struct grpc_connection *connection, struct grpc_call *call)
{
    call->given_up_on = connection;
    LIST_INSERT_HEAD(&connection->given_up, call, link);
    if (++connection->given_up_count > GIVEN_UP_MAX) connection_flush_later(connection);
}

void connection_forget(struct grpc_call *call)
{
    struct grpc_connection *connection = call->given_up_on;
    call->given_up_on = NULL;
    LIST_REMOVE(call, link);
    connection->given_up_count--;
    if (connection->input_stopped) connection_flush_later(connection);
}

/* ---- flow-control windows ---- */

static bool holds_too_much(const struct grpc_connection *connection)
{
    return connection->held > (size_t)HELD_WINDOWS_MAX * connection_stream_window(connection);
}

void connection_received(struct grpc_connection *connection, size_t size)
{
    if (holds_too_much(connection)) {
        connection->owed += size;
        return;
    }
    nghttp2_session_consume_connection(connection->session, size);
}

void connection_consumed(struct grpc_connection *connection, int32_t stream_id, size_t size)
{
    nghttp2_session_consume_stream(connection->session, stream_id, size);
}

void connection_released(struct grpc_connection *connection, size_t size)
{
    assert(connection->held >= size);
    connection->held -= size;
    if (connection->owed > 0 && !holds_too_much(connection)) {
        nghttp2_session_consume_connection(connection->session, connection->owed);
        connection->owed = 0;
        connection_flush_later(connection);
    }
}

/* ---- output ---- */

void connection_flush_later(struct grpc_connection *connection)
{
    loop_defer(connection->server->loop, &connection->flush);
}

/* Writes our SETTINGS, the first frame. MAX_CONCURRENT_STREAMS is added here without the session's knowledge:
 * nghttp2 would close the connection of a client that exceeds the limit, while we only refuse the stream. */
static void write_settings(struct grpc_connection *connection)
{
    connection->settings_sent = true;
    uint32_t limit = connection->server->config.max_concurrent_streams;
    bool limited = limit != UINT32_MAX;
    const uint8_t frame[] = {0,
                             0,
                             limited ? 6 : 0,
                             NGHTTP2_SETTINGS,
                             0,
                             0,
                             0,
                             0,
                             0,
                             0,
                             NGHTTP2_SETTINGS_MAX_CONCURRENT_STREAMS,
                             (uint8_t)(limit >> 24),
                             (uint8_t)(limit >> 16),
                             (uint8_t)(limit >> 8),
                             (uint8_t)limit};
    chain_append(transport_output(connection->transport), bytes_of(frame, limited ? sizeof(frame) : 9));
}

static ssize_t on_send(nghttp2_session *session, const uint8_t *data, size_t size, int flags, void *user_data)
{
    (void)session;
    (void)flags;
    struct grpc_connection *connection = user_data;
    if (transport_pending(connection->transport) >= OUTPUT_HIGH) return NGHTTP2_ERR_WOULDBLOCK;
    if (!connection->settings_sent) {
        assert(size >= 9 && data[3] == NGHTTP2_SETTINGS);
        write_settings(connection);
        size_t own = 9 + ((size_t)data[1] << 8 | data[2]);
        assert(own <= size);
        chain_append(transport_output(connection->transport), bytes_of(data + own, size - own));
    } else {
        chain_append(transport_output(connection->transport), bytes_of(data, size));
    }
    return (ssize_t)size;
}

static int on_send_data(nghttp2_session *session, nghttp2_frame *frame, const uint8_t *header, size_t length,
                        nghttp2_data_source *source, void *user_data)
{
    (void)session;
    struct grpc_connection *connection = user_data;
    if (transport_pending(connection->transport) >= OUTPUT_HIGH) return NGHTTP2_ERR_WOULDBLOCK;
    assert(frame->data.padlen == 0);
    (void)frame;
    chain_append(transport_output(connection->transport), bytes_of(header, 9));
    connection->answered = true;
    if (*(enum stream_kind *)source->ptr == STREAM_CALL)
        call_data_sent(source->ptr, length);
    else
        http2_exchange_data_sent(source->ptr, length);
    return 0;
}

static void do_work(struct grpc_connection *connection)
{
    struct grpc_call *call;
    while ((call = TAILQ_FIRST(&connection->work)) != NULL) {
        TAILQ_REMOVE(&connection->work, call, work_link);
        call->in_work = false;
        prefetch(TAILQ_FIRST(&connection->work), sizeof(*call));
        call_do_work(call);
    }
    http2_exchange_do_work(connection);
}

static void on_close_wait_expired(struct loop *loop, struct loop_timer *timer)
{
    (void)loop;
    connection_close(CONTAINER(timer, struct grpc_connection, goaway), NULL);
}

/* After a drain, the last response may still be in the buffers of a slow network path, where a TCP reset
 * would destroy it. So unless the server is shutting down, it gives the client CLOSE_WAIT to close first.
 * Returns whether the server waits. */
static bool await_client(struct grpc_connection *connection)
{
    if (connection->closing || !connection->final_goaway || connection->server->closing) return false;
    if (!loop_timer_is_set(&connection->goaway)) {
        connection->goaway.run = on_close_wait_expired;
        loop_timer_set(connection->server->loop, &connection->goaway, clock_monotonic() + CLOSE_WAIT);
    }
    return true;
}

static bool is_over(struct grpc_connection *connection)
{
    if (connection->closing) return true;
    if (nghttp2_session_want_write(connection->session)) return false;
    return (connection->final_goaway && connection->stream_count == 0) ||
           !nghttp2_session_want_read(connection->session);
}

/* Stops reading from a client that does not read its responses or abandons too many calls. This bounds the
 * work that a client can cause. */
static void update_input_pause(struct grpc_connection *connection)
{
    size_t given_up_max = connection->input_stopped ? GIVEN_UP_MAX / 2 : GIVEN_UP_MAX;
    bool stop = connection->output_full || connection->given_up_count > given_up_max ||
                connection->backlog.size > BACKLOG_MAX;
    if (stop == connection->input_stopped) return;
    connection->input_stopped = stop;
    if (stop)
        transport_read_stop(connection->transport);
    else
        transport_read_start(connection->transport);
}

static bool may_write_now(struct grpc_connection *connection)
{
    struct grpc_server *server = connection->server;
    if (connection->queued <= OUTPUT_HIGH) return true;
    if (server->turn != loop_now(server->loop)) server->bulky = 0;
    server->turn = loop_now(server->loop);
    return server->bulky++ < BULKY_PER_TURN;
}

static void connection_write(struct loop *loop, struct loop_deferred *deferred)
{
    struct grpc_connection *connection = CONTAINER(deferred, struct grpc_connection, flush);
    struct transport *transport = connection->transport;
    if (loop_timer_is_set(&connection->greeting)) return;
    if (!may_write_now(connection)) {
        loop_defer_to_next_turn(loop, deferred);
        return;
    }
    if (loop_timer_is_set(&connection->ping_ack) && is_ping_ack_due(connection)) submit_ping_ack(connection);
    int status = nghttp2_session_send(connection->session);
    if (status != 0) {
        connection_close(connection, error_new(ERROR_OTHER, "HTTP/2: %s", nghttp2_strerror(status)));
        return;
    }
    transport_flush(transport);
    if (transport->state >= TRANSPORT_FINISHING) return;
    do_work(connection);
    if (transport_pending(transport) == 0 && nghttp2_session_want_write(connection->session) &&
        !connection->closing) {
        loop_defer_to_next_turn(connection->server->loop, &connection->flush);
        return;
    }
    if (is_over(connection) && !await_client(connection)) {
        connection->closing = true;
        transport_finish(transport);
        return;
    }
    connection->output_full = connection->output_full || transport_pending(transport) >= OUTPUT_HIGH;
    update_input_pause(connection);
}

static void on_greeting_time(struct loop *loop, struct loop_timer *timer)
{
    loop_timer_clear(loop, timer);
    connection_flush_later(CONTAINER(timer, struct grpc_connection, greeting));
}

static void on_drain(void *context)
{
    struct grpc_connection *connection = context;
    connection->output_full = false;
    update_input_pause(connection);
    connection_flush_later(connection);
}

/* ---- closing ---- */

void connection_close(struct grpc_connection *connection, struct error *error)
{
    connection->closing = true;
    transport_close(connection->transport, error);
}

void connection_reject(struct grpc_connection *connection, uint32_t code, const char *debug)
{
    if (connection->closing) return;
    connection->closing = true;
    int32_t last = nghttp2_session_get_last_proc_stream_id(connection->session);
    nghttp2_submit_goaway(connection->session, NGHTTP2_FLAG_NONE, last, code, (const uint8_t *)debug,
                          strlen(debug));
    connection_flush_later(connection);
}

static void final_goaway(struct grpc_connection *connection)
{
    if (connection->final_goaway) return;
    connection->final_goaway = true;
    loop_timer_clear(connection->server->loop, &connection->goaway);
    int32_t last = nghttp2_session_get_last_proc_stream_id(connection->session);
    nghttp2_submit_goaway(connection->session, NGHTTP2_FLAG_NONE, last, NGHTTP2_NO_ERROR, NULL, 0);
    connection_flush_later(connection);
}

static void on_goaway_time(struct loop *loop, struct loop_timer *timer)
{
    (void)loop;
    final_goaway(CONTAINER(timer, struct grpc_connection, goaway));
}

static void start_measuring(struct grpc_connection *connection)
{
    connection->transfer.since = clock_monotonic();
    connection->transfer.delivered = transport_delivered(connection->transport);
}

/* Estimates how many more bytes the client can receive before the server closes all connections by force. */
static double deliverable_bytes(const struct grpc_connection *connection)
{
    enum { RAMP_UP_ROUND_TRIPS = 20 }; /* until the windows of TCP and HTTP/2 have grown */
    int64_t now = clock_monotonic(), elapsed = now - connection->transfer.since;
    if (elapsed < MAX(SPEED_SAMPLE_TIME, RAMP_UP_ROUND_TRIPS * connection->round_trip)) return INFINITY;
    int64_t delivered = transport_delivered(connection->transport) - connection->transfer.delivered;
    return (double)MAX(delivered, 0) / (double)elapsed * (double)(connection->server->cut_at - now);
}

static bool can_finish(const struct grpc_call *call, double deliverable)
{
    bool is_endless = call->method != NULL && call->method->is_endless;
    return !is_endless && (double)call->output.size <= deliverable;
}

void connection_mark_downloads(struct grpc_connection *connection)
{
    start_measuring(connection);
    connection->transfer.last_stream = nghttp2_session_get_last_proc_stream_id(connection->session);
}

bool connection_has_download(struct grpc_connection *connection)
{
    const struct grpc_call *call;
    if (connection->closing || connection->queued_large == 0) {
        connection->transfer.last_stream = 0;
        return false;
    }

    double deliverable = deliverable_bytes(connection);
    LIST_FOREACH (call, &connection->calls, link)
        if (call->is_large && call->stream_id <= connection->transfer.last_stream &&
            can_finish(call, deliverable))
            return true;
    return false;
}

/* Waits for the answer to a ping between the two GOAWAY frames, so that calls already on their way still
 * arrive. */
void connection_shut_down(struct grpc_connection *connection)
{
    if (connection->announced || connection->closing) return;
    connection->announced = true;
    if (connection->transfer.last_stream == 0) start_measuring(connection);
    nghttp2_submit_shutdown_notice(connection->session);
    nghttp2_submit_ping(connection->session, NGHTTP2_FLAG_NONE, NULL);
    struct loop *loop = connection->server->loop;
    loop_timer_set(loop, &connection->goaway, clock_monotonic() + GOAWAY_WAIT);
    connection_flush_later(connection);
}

void connection_dismiss(struct grpc_connection *connection)
{
    const struct grpc_call *call;
    if (connection->closing) return;
    final_goaway(connection);
    if (!LIST_EMPTY(&connection->exchanges)) return;

    if (connection->queued_large == 0) start_measuring(connection);
    double deliverable = deliverable_bytes(connection);
    LIST_FOREACH (call, &connection->calls, link)
        if (can_finish(call, deliverable)) return;
    if ((double)connection->queued_answers > deliverable)
        connection_close(connection, error_new(ERROR_CANCELED, "server is stopped"));
    else /* close gracefully: a TCP reset could destroy the last responses on their way */
        connection_reject(connection, NGHTTP2_NO_ERROR, "");
}

void connection_stream_gone(struct grpc_connection *connection)
{
    assert(connection->stream_count > 0);
    if (connection->stream_count-- == connection->server->config.max_concurrent_streams)
        loop_timer_clear(connection->server->loop, &connection->full);
    if (connection->final_goaway && connection->stream_count == 0) connection_flush_later(connection);
}

void connection_reset_stream(struct grpc_connection *connection, int32_t stream_id, uint32_t code)
{
    nghttp2_submit_rst_stream(connection->session, NGHTTP2_FLAG_NONE, stream_id, code);
    connection_flush_later(connection);
}

static void on_transport_close(void *context, const struct error *error)
{
    (void)error;
    struct grpc_connection *connection = context;
    struct grpc_server *server = connection->server;
    connection->closing = true;
    struct grpc_call *call;
    while ((call = LIST_FIRST(&connection->calls)) != NULL) call_stream_closed(call);
    while ((call = LIST_FIRST(&connection->given_up)) != NULL) connection_forget(call);
    while (!LIST_EMPTY(&connection->exchanges)) http2_exchange_closed(LIST_FIRST(&connection->exchanges));
    assert(connection->stream_count == 0 && TAILQ_EMPTY(&connection->work) && connection->held == 0);
    nghttp2_session_del(connection->session);
    if (connection->backlog.size > 0) TAILQ_REMOVE(&server->backlogged, connection, backlog_link);
    if (TAILQ_EMPTY(&server->backlogged)) loop_defer_cancel(server->loop, &server->read_backlogs);
    chain_deinit(&connection->backlog);
    loop_defer_cancel(server->loop, &connection->flush);
    loop_timer_clear(server->loop, &connection->greeting);
    loop_timer_clear(server->loop, &connection->keepalive);
    loop_timer_clear(server->loop, &connection->goaway);
    loop_timer_clear(server->loop, &connection->ping_ack);
    loop_timer_clear(server->loop, &connection->full);
    LIST_REMOVE(connection, link);
    bump_gauge(&server->metrics->connections, -1);
    free(connection);
    server_connection_gone(server);
}

/* ---- keepalive pings of the server ---- */

static int64_t next_keepalive_check(const struct grpc_connection *connection)
{
    int64_t at = connection->last_read + connection->server->config.keepalive_interval;
    return connection->settings_received || at < connection->preface_deadline ? at
                                                                              : connection->preface_deadline;
}

static void on_keepalive(struct loop *loop, struct loop_timer *timer)
{
    struct grpc_connection *connection = CONTAINER(timer, struct grpc_connection, keepalive);
    const struct grpc_server_config *config = &connection->server->config;
    int64_t now = loop_now(loop);
    if (!connection->settings_received && now >= connection->preface_deadline) {
        log_info(config->logger, "closing a connection that sent no HTTP/2 SETTINGS",
                 LOG_STRING("remote-addr", transport_peer_address(connection->transport)));
        connection_close(connection, error_new(ERROR_TIMEOUT, "no SETTINGS within the time limit"));
        return;
    }
    if (connection->ping_sent != 0 && connection->last_read <= connection->ping_sent) {
        log_info(config->logger, "closing a connection that does not answer pings",
                 LOG_STRING("remote-addr", transport_peer_address(connection->transport)));
        connection_close(connection, error_new(ERROR_TIMEOUT, "keepalive ping not acked within timeout"));
        return;
    }
    connection->ping_sent = 0;
    if (now - connection->last_read >= config->keepalive_interval) {
        nghttp2_submit_ping(connection->session, NGHTTP2_FLAG_NONE, NULL);
        connection_flush_later(connection);
        connection->ping_sent = now;
        loop_timer_set(loop, timer, now + config->keepalive_timeout);
    } else {
        loop_timer_set(loop, timer, next_keepalive_check(connection));
    }
}

/* ---- input ---- */

/* Warns that a connection has stayed at its stream limit. Clients then queue further calls on their side, so
 * this is the only sign of the problem that the server sees. */
static void warn_of_stream_limit(struct loop *loop, struct loop_timer *timer)
{
    struct grpc_connection *connection = CONTAINER(timer, struct grpc_connection, full);
    struct grpc_server *server = connection->server;
    loop_timer_set(loop, timer, loop_now(loop) + STREAM_LIMIT_WARNING_INTERVAL);
    if (loop_now(loop) - server->stream_limit_warned_at < STREAM_LIMIT_WARNING_INTERVAL) return;
    server->stream_limit_warned_at = loop_now(loop);
    log_warn(server->config.logger,
             "a connection holds all of its --max-concurrent-streams; further calls on it wait",
             LOG_STRING("remote-addr", transport_peer_address(connection->transport)));
}

static int on_begin_headers(nghttp2_session *session, const nghttp2_frame *frame, void *user_data)
{
    struct grpc_connection *connection = user_data;
    if (frame->hd.type != NGHTTP2_HEADERS || frame->headers.cat != NGHTTP2_HCAT_REQUEST) return 0;

    /* A request that names its place in the dependency tree causes the same work as a PRIORITY frame. */
    const nghttp2_priority_spec *place = &frame->headers.pri_spec;
    if (!HTTP2_HAS_EXTENSIBLE_PRIORITIES && (place->stream_id != 0 || place->exclusive) &&
        !connection_allow(connection, ABUSE_PRIORITY))
        return NGHTTP2_ERR_CALLBACK_FAILURE;

    struct grpc_server *server = connection->server;
    if (connection->stream_count >= server->config.max_concurrent_streams ||
        connection->queued - connection->queued_large > QUEUED_MAX) {
        bump(&server->metrics->refused_streams, 1);
        connection_reset_stream(connection, frame->hd.stream_id, NGHTTP2_REFUSED_STREAM);
        return 0;
    }
    struct grpc_call *call = server_take_call(server);
    call->connection = connection;
    call->stream_id = frame->hd.stream_id;
    LIST_INSERT_HEAD(&connection->calls, call, link);
    if (++connection->stream_count == server->config.max_concurrent_streams) {
        connection->full.run = warn_of_stream_limit;
        loop_timer_set(server->loop, &connection->full,
                       loop_now(server->loop) + STREAM_LIMIT_WARNING_INTERVAL);
    }
    nghttp2_session_set_stream_user_data(session, frame->hd.stream_id, call);
    return 0;
}

static int on_header(nghttp2_session *session, const nghttp2_frame *frame, const uint8_t *name,
                     size_t name_size, const uint8_t *value, size_t value_size, uint8_t flags,
                     void *user_data)
{
    (void)session;
    (void)flags;
    struct grpc_connection *connection = user_data;
    if (frame->hd.type != NGHTTP2_HEADERS || frame->headers.cat != NGHTTP2_HCAT_REQUEST) return 0;
    /* No other stream can begin in the middle of a header block, so this header belongs to the newest call,
     * unless its stream was refused. */
    struct grpc_call *call = LIST_FIRST(&connection->calls);
    if (call == NULL || call->stream_id != frame->hd.stream_id) return 0;
    size_t size = name_size + value_size + 32; /* overhead by RFC 9113, 6.5.2 */
    call->header_bytes += size;
    connection->header_bytes += size;
    call->header_count++;
    if (connection->header_bytes > HEADER_LIST_MAX || call->header_count > HEADERS_MAX ||
        !request_header(call, bytes_of(name, name_size), bytes_of(value, value_size)))
        return NGHTTP2_ERR_TEMPORAL_CALLBACK_FAILURE;
    return 0;
}

static int on_data_chunk(nghttp2_session *session, uint8_t flags, int32_t stream_id, const uint8_t *data,
                         size_t size, void *user_data)
{
    (void)flags;
    struct grpc_connection *connection = user_data;
    connection_received(connection, size);
    connection_measure_upload(connection, size);
    enum stream_kind *stream = nghttp2_session_get_stream_user_data(session, stream_id);
    if (stream == NULL)
        connection_consumed(connection, stream_id, size);
    else if (*stream == STREAM_CALL)
        call_data((struct grpc_call *)stream, bytes_of(data, size));
    else
        http2_exchange_data((struct http2_exchange *)stream, bytes_of(data, size));
    return 0;
}

static void on_stream_frame(nghttp2_session *session, const nghttp2_frame *frame)
{
    enum stream_kind *stream = nghttp2_session_get_stream_user_data(session, frame->hd.stream_id);
    if (stream == NULL) return;
    if (frame->hd.type == NGHTTP2_HEADERS && frame->headers.cat == NGHTTP2_HCAT_REQUEST) {
        struct grpc_call *call = (struct grpc_call *)stream;
        if (!request_has_pseudo_headers(call)) {
            connection_reset_stream(call->connection, frame->hd.stream_id, NGHTTP2_PROTOCOL_ERROR);
            return;
        }
        request_headers_done(call);
        stream = nghttp2_session_get_stream_user_data(session, frame->hd.stream_id);
    }
    if (stream == NULL || !(frame->hd.flags & NGHTTP2_FLAG_END_STREAM)) return;
    if (*stream == STREAM_CALL)
        call_half_closed((struct grpc_call *)stream);
    else
        http2_exchange_half_closed((struct http2_exchange *)stream);
}

static void on_control_frame(struct grpc_connection *connection, const nghttp2_frame *frame)
{
    bool ack = (frame->hd.flags & NGHTTP2_FLAG_ACK) != 0;
    switch (frame->hd.type) {
    case NGHTTP2_SETTINGS:
        if (!ack) connection_allow(connection, ABUSE_SETTINGS);
        if (ack) connection_settings_acknowledged(connection);
        connection->settings_received = true;
        break;
    case NGHTTP2_PING:
        if (ack && connection->announced) final_goaway(connection);
        if (!ack) acknowledge_ping(connection, frame->ping.opaque_data);
        if (!ack) on_client_ping(connection);
        break;
    default:
        break;
    }
}

static int on_frame(nghttp2_session *session, const nghttp2_frame *frame, void *user_data)
{
    struct grpc_connection *connection = user_data;
    if (frame->hd.type == NGHTTP2_DATA || frame->hd.type == NGHTTP2_HEADERS)
        on_stream_frame(session, frame);
    else
        on_control_frame(connection, frame);
    /* An error stops the session in the middle of its input. */
    return connection->closing ? NGHTTP2_ERR_CALLBACK_FAILURE : 0;
}

static int on_frame_sent(nghttp2_session *session, const nghttp2_frame *frame, void *user_data)
{
    struct grpc_connection *connection = user_data;
    if (frame->hd.type == NGHTTP2_RST_STREAM) {
        if (frame->rst_stream.error_code != NGHTTP2_NO_ERROR) connection_allow(connection, ABUSE_OUR_RESET);
        return 0;
    }
    if (frame->hd.type == NGHTTP2_HEADERS)
        connection->answered = true;
    else if (frame->hd.type != NGHTTP2_DATA)
        return 0;
    if ((frame->hd.flags & NGHTTP2_FLAG_END_STREAM) &&
        nghttp2_session_get_stream_remote_close(session, frame->hd.stream_id) == 0) {
        /* After a complete response the rest of the request is not needed (RFC 9113, 8.1). */
        enum stream_kind *stream = nghttp2_session_get_stream_user_data(session, frame->hd.stream_id);
        if (stream != NULL && *stream == STREAM_EXCHANGE)
            http2_exchange_answered((struct http2_exchange *)stream);
        else
            connection_reset_stream(connection, frame->hd.stream_id, NGHTTP2_NO_ERROR);
    }
    return 0;
}

static int on_stream_close(nghttp2_session *session, int32_t stream_id, uint32_t code, void *user_data)
{
    (void)code;
    (void)user_data;
    enum stream_kind *stream = nghttp2_session_get_stream_user_data(session, stream_id);
    if (stream == NULL) return 0;
    nghttp2_session_set_stream_user_data(session, stream_id, NULL);
    if (*stream == STREAM_CALL)
        call_stream_closed((struct grpc_call *)stream);
    else
        http2_exchange_closed((struct http2_exchange *)stream);
    return 0;
}

/* Handles a protocol error that nghttp2 found in the input. Returns false if the connection was closed at
 * once, without a GOAWAY. */
static bool input_failed(struct grpc_connection *connection, int status)
{
    log_warn(connection->server->config.logger, "closing a connection that violates HTTP/2",
             LOG_STRING("remote-addr", transport_peer_address(connection->transport)),
             LOG_STRING("error", nghttp2_strerror(status)));
    if (status == NGHTTP2_ERR_BAD_CLIENT_MAGIC) {
        connection_close(connection, NULL);
        return false;
    }
    bump(&connection->server->metrics->abusive_connections, 1);
    connection_reject(connection, NGHTTP2_ENHANCE_YOUR_CALM, nghttp2_strerror(status));
    return true;
}

static void charge(struct grpc_connection *connection, enum abuse kind, size_t frames)
{
    while (frames > 0 && connection_allow(connection, kind)) frames--;
}

/* Charges the frames without useful content that http2_input has counted since the last call to the
 * connection's allowances. */
static void charge_idle_frames(struct grpc_connection *connection)
{
    struct http2_idle_frames *idle = &connection->input.idle;
    charge(connection, ABUSE_EMPTY_DATA, idle->empty_data);
    charge(connection, ABUSE_PRIORITY, idle->priorities);
    charge(connection, ABUSE_EXTENSION, idle->extensions);
    *idle = (struct http2_idle_frames){0};
}

/* Passes up to FRAMES_PER_TURN frames to the session, and returns the rest. */
static struct bytes read_frames(struct grpc_connection *connection, struct bytes bytes)
{
    connection->input.frames_left = FRAMES_PER_TURN;
    while (bytes.size > 0 && connection->input.frames_left > 0 && !connection->closing) {
        struct bytes next = http2_input_next(&connection->input, &bytes);
        if (connection->input.is_flooded) reject_excess(connection, "CONTINUATION frames");
        charge_idle_frames(connection);
        if (connection->closing) return BYTES_EMPTY;
        if (next.size == 0) continue;
        ssize_t used = nghttp2_session_mem_recv(connection->session, next.data, next.size);
        if (used < 0 && !connection->closing && !input_failed(connection, (int)used)) return BYTES_EMPTY;
    }
    if (nghttp2_session_want_write(connection->session) || !nghttp2_session_want_read(connection->session)) {
        connection_flush_later(connection);
    }
    return connection->closing ? BYTES_EMPTY : bytes;
}

static void read_backlogs(struct loop *loop, struct loop_deferred *deferred)
{
    struct grpc_server *server = CONTAINER(deferred, struct grpc_server, read_backlogs);
    struct grpc_connection *connection;
    for (int i = 0; i < BACKLOGS_PER_TURN && (connection = TAILQ_FIRST(&server->backlogged)) != NULL; i++) {
        struct bytes front = chain_front(&connection->backlog);
        TAILQ_REMOVE(&server->backlogged, connection, backlog_link);
        chain_consume(&connection->backlog, front.size - read_frames(connection, front).size);
        if (connection->backlog.size > 0) TAILQ_INSERT_TAIL(&server->backlogged, connection, backlog_link);
        update_input_pause(connection);
    }
    if (!TAILQ_EMPTY(&server->backlogged)) loop_defer_to_next_turn(loop, deferred);
}

static void on_read(void *context, struct bytes bytes)
{
    struct grpc_connection *connection = context;
    struct grpc_server *server = connection->server;
    if (connection->closing) return;
    connection->last_read = loop_now(server->loop);
    if (connection->backlog.size == 0) {
        bytes = read_frames(connection, bytes);
        if (bytes.size == 0) return;
        TAILQ_INSERT_TAIL(&server->backlogged, connection, backlog_link);
        server->read_backlogs.run = read_backlogs;
        loop_defer_to_next_turn(server->loop, &server->read_backlogs);
    }
    chain_append(&connection->backlog, bytes);
    update_input_pause(connection);
}

/* ---- start ---- */

nghttp2_session_callbacks *connection_callbacks_new(void)
{
    nghttp2_session_callbacks *callbacks;
    int status = nghttp2_session_callbacks_new(&callbacks);
    assert(status == 0);
    (void)status;
    nghttp2_session_callbacks_set_send_callback(callbacks, on_send);
    nghttp2_session_callbacks_set_send_data_callback(callbacks, on_send_data);
    nghttp2_session_callbacks_set_on_begin_headers_callback(callbacks, on_begin_headers);
    nghttp2_session_callbacks_set_on_header_callback(callbacks, on_header);
    nghttp2_session_callbacks_set_on_data_chunk_recv_callback(callbacks, on_data_chunk);
    nghttp2_session_callbacks_set_on_frame_recv_callback(callbacks, on_frame);
    nghttp2_session_callbacks_set_on_frame_send_callback(callbacks, on_frame_sent);
    nghttp2_session_callbacks_set_on_stream_close_callback(callbacks, on_stream_close);
    return callbacks;
}

nghttp2_option *connection_option_new(void)
{
    nghttp2_option *option = http2_option_new();
    nghttp2_option_set_no_auto_ping_ack(option, 1);
    nghttp2_option_set_no_http_messaging(option, 1); /* request_header validates the headers instead */
    return option;
}

/* Sessions allocate through base/memory.h, so no call of nghttp2 fails for lack of memory. */

static void *session_malloc(size_t size, void *context)
{
    (void)context;
    return mem_alloc(size);
}

static void session_free(void *memory, void *context)
{
    (void)context;
    free(memory);
}

static void *session_calloc(size_t count, size_t size, void *context)
{
    (void)context;
    return mem_zalloc(count, size);
}

static void *session_realloc(void *old, size_t size, void *context)
{
    (void)context;
    return mem_realloc(old, size);
}

static const struct transport_handler connection_transport_handler = {
    .on_read = on_read,
    .on_drain = on_drain,
    .on_close = on_transport_close,
};

void connection_new(struct grpc_server *server, struct transport *transport, struct bytes first,
                    const struct http_router *router)
{
    struct grpc_connection *connection = mem_zalloc(1, sizeof(*connection));
    connection->server = server;
    connection->transport = transport;
    transport->queued = &connection->queued_answers;
    connection->input = http2_input_begin();
    connection->router = router;
    connection->flush.run = connection_write;
    connection->greeting.run = on_greeting_time;
    connection->keepalive.run = on_keepalive;
    connection->goaway.run = on_goaway_time;
    connection->ping_ack.run = send_ping_ack;
    TAILQ_INIT(&connection->work);
    TAILQ_INIT(&connection->crowded_out);
    LIST_INSERT_HEAD(&server->connections, connection, link);
    bump_gauge(&server->metrics->connections, 1);
    nghttp2_mem allocator = {NULL, session_malloc, session_free, session_calloc, session_realloc};
    int status = nghttp2_session_server_new3(&connection->session, server->callbacks, connection,
                                             server->option, &allocator);
    assert(status == 0);
#if HTTP2_HAS_EXTENSIBLE_PRIORITIES
    /* All streams have equal priority, so the session needs no dependency tree. write_settings does not send
     * this setting to the client. */
    const nghttp2_settings_entry settings[] = {{NGHTTP2_SETTINGS_NO_RFC7540_PRIORITIES, 1}};
    status = nghttp2_submit_settings(connection->session, NGHTTP2_FLAG_NONE, settings, 1);
#else
    status = nghttp2_submit_settings(connection->session, NGHTTP2_FLAG_NONE, NULL, 0);
#endif
    assert(status == 0);
    nghttp2_session_set_local_window_size(connection->session, NGHTTP2_FLAG_NONE, 0, CONNECTION_WINDOW);
    connection->last_read = connection->upload.since = loop_now(server->loop);
    connection->opened_at = connection->last_read;
    connection->preface_deadline = connection->last_read + server->config.preface_timeout;
    loop_timer_set(server->loop, &connection->keepalive, next_keepalive_check(connection));
    int64_t delay = server->config.greeting_delay != NULL ? server->config.greeting_delay() : 0;
    if (delay > 0) loop_timer_set(server->loop, &connection->greeting, clock_monotonic() + delay);
    transport_set_handler(transport, &connection_transport_handler, connection);
    if (transport->state == TRANSPORT_NEW) transport_start(transport);
    connection_flush_later(connection);
    if (first.size > 0 && transport_is_open(transport)) on_read(connection, first);
}
