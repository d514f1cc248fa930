/* A call on the server, from its headers to its trailers. */
#include "base/container.h"
#include "base/crc32c.h"
#include "base/memory.h"
#include "base/prefetch.h"
#include "grpc/grpc_internal.h"
#include "http/http2_output.h"

#include <assert.h>
#include <stdarg.h>
#include <stdlib.h>

static const char *const code_digits[GRPC_CODES] = {"0", "1",  "2",  "3",  "4",  "5",  "6",  "7", "8",
                                                    "9", "10", "11", "12", "13", "14", "15", "16"};

/* ---- accessors ---- */

struct grpc_call *grpc_call_ref(struct grpc_call *call)
{
    assert(call->references > 0);
    call->references++;
    return call;
}

void grpc_call_unref(struct grpc_call *call)
{
    assert(call->references > 0);
    if (--call->references > 0) return;
    assert(call->connection == NULL && call->local == NULL);
    if (call->given_up_on != NULL) connection_forget(call);
    inflight_settle(&call->memory, 0);
    inflight_unref(call->inflight);
    grpc_caller_unref(call->caller);
    server_recycle_call(call->server, call);
}

bool grpc_call_is_live(const struct grpc_call *call)
{
    return !call->finished && (call->connection != NULL || call->local != NULL);
}

const struct grpc_method *grpc_call_method(const struct grpc_call *call)
{
    return call->method;
}

size_t grpc_call_method_index(const struct grpc_call *call)
{
    return call->method_index;
}

struct loop *grpc_call_loop(const struct grpc_call *call)
{
    return call->server->loop;
}

void *grpc_call_server_context(const struct grpc_call *call)
{
    return call->server->config.context;
}

struct arena *grpc_call_arena(struct grpc_call *call)
{
    if (call->arena == NULL) call->arena = arena_new();
    return call->arena;
}

struct bytes grpc_call_keep_message(struct grpc_call *call, struct bytes message)
{
    if (message.data != call->reader.body.data || call->kept.data != NULL)
        return arena_copy(grpc_call_arena(call), message);
    call->kept = call->reader.body;
    call->reader.body = (struct buf){0};
    return message;
}

void *grpc_call_context(const struct grpc_call *call)
{
    return call->context;
}

void grpc_call_set_context(struct grpc_call *call, void *context)
{
    call->context = context;
}

void grpc_call_set_caller(struct grpc_call *call, struct grpc_caller *caller)
{
    assert(call->caller == NULL);
    call->caller = caller;
    caller->references++;
}

struct grpc_caller *grpc_call_caller(const struct grpc_call *call)
{
    return call->caller;
}

void grpc_caller_unref(struct grpc_caller *caller)
{
    if (caller != NULL && --caller->references == 0) caller->on_unused(caller);
}

void grpc_call_mark(struct grpc_call *call)
{
    call->marked = true;
}

bool grpc_call_is_marked(const struct grpc_call *call)
{
    return call->marked;
}

uint32_t grpc_call_request_hash(const struct grpc_call *call)
{
    return call->request_hash;
}

bool grpc_call_drain_connection(struct grpc_call *call, int64_t least_age)
{
    struct grpc_connection *connection = call->connection;
    if (connection == NULL || clock_monotonic() - connection->opened_at < least_age) return false;
    connection_shut_down(connection);
    return true;
}

struct bytes grpc_call_agent(const struct grpc_call *call)
{
    return call->agent;
}

void grpc_call_traffic(const struct grpc_call *call, uint64_t *received, uint64_t *sent)
{
    *received = call->bytes_received;
    *sent = call->bytes_sent;
}

bool grpc_call_metadata(const struct grpc_call *call, const char *key, struct bytes *value)
{
    struct bytes wanted = bytes_from_string(key);
    for (size_t i = 0; i < call->metadata_count; i++) {
        if (!bytes_equal(call->metadata[i].key, wanted)) continue;
        *value = call->metadata[i].value;
        return true;
    }
    return false;
}

const struct grpc_metadata *grpc_call_metadata_all(const struct grpc_call *call, size_t *count)
{
    *count = call->metadata_count;
    return call->metadata;
}

int64_t grpc_call_deadline(const struct grpc_call *call)
{
    return call->deadline;
}

int64_t grpc_call_started(const struct grpc_call *call)
{
    return call->started;
}

struct transport *grpc_call_transport(const struct grpc_call *call)
{
    if (call->local != NULL) return call->local->transport;
    return call->connection == NULL ? NULL : call->connection->transport;
}

const char *grpc_call_peer_common_name(const struct grpc_call *call)
{
    if (call->local != NULL) return call->local->common_name;
    return call->connection == NULL ? NULL : transport_peer_common_name(call->connection->transport);
}

const char *grpc_call_connection_name(const struct grpc_call *call)
{
    if (grpc_call_is_for_another(call)) return call->local->connection_name;
    struct transport *transport = grpc_call_transport(call);
    return transport == NULL ? NULL : transport_peer_common_name(transport);
}

const char *grpc_call_peer(const struct grpc_call *call)
{
    if (grpc_call_is_for_another(call)) return call->local->peer;
    struct transport *transport = grpc_call_transport(call);
    return transport == NULL ? "" : transport_peer_address(transport);
}

size_t grpc_call_pending(const struct grpc_call *call)
{
    return call->local != NULL ? call->local->queue.size : call->output.size;
}

static struct grpc_method_metrics *metrics_of(const struct grpc_call *call)
{
    return &call->server->metrics->methods[call->method_index];
}

/* ---- the response ---- */

#define NAME_VALUE(name_literal, value_data, value_size)                                                     \
    {                                                                                                        \
        (uint8_t *)(uintptr_t)("" name_literal), (uint8_t *)(uintptr_t)(value_data),                         \
            sizeof(name_literal) - 1, (value_size),                                                          \
            NGHTTP2_NV_FLAG_NO_COPY_NAME | NGHTTP2_NV_FLAG_NO_COPY_VALUE                                     \
    }

/* Like grpc-go, answers "application/grpc+X" to a request of type "application/grpc+X" or
 * "application/grpc;X". */
static struct bytes response_type(struct grpc_call *call)
{
    static const struct bytes plain = BYTES_LITERAL("application/grpc");
    if (!call->content_type_valid || call->content_type.size <= plain.size + 1) return plain;
    struct bytes copy = arena_copy(grpc_call_arena(call), call->content_type);
    uint8_t *at = (uint8_t *)(uintptr_t)copy.data;
    at[plain.size] = '+';
    for (size_t i = plain.size; i < copy.size; i++) {
        if (at[i] >= 'A' && at[i] <= 'Z') at[i] = (uint8_t)(at[i] + 'a' - 'A');
    }
    return copy;
}

static void submit_trailers(struct grpc_call *call)
{
    const char *digits = code_digits[call->code];
    const nghttp2_nv trailers[] = {
        NAME_VALUE("grpc-status", digits, strlen(digits)),
        NAME_VALUE("grpc-message", call->status_text.data, call->status_text.size),
    };
    call->trailers_submitted = true;
    nghttp2_submit_trailer(call->connection->session, call->stream_id, trailers, 2);
}

static void submit_trailers_only(struct grpc_call *call, int http_status)
{
    struct bytes type = response_type(call);
    const char *digits = code_digits[call->code];
    char *status = arena_printf(grpc_call_arena(call), "%d", http_status);
    const nghttp2_nv headers[] = {
        NAME_VALUE(":status", status, strlen(status)),
        NAME_VALUE("content-type", type.data, type.size),
        NAME_VALUE("grpc-status", digits, strlen(digits)),
        NAME_VALUE("grpc-message", call->status_text.data, call->status_text.size),
    };
    call->response_started = call->trailers_submitted = true;
    nghttp2_submit_response(call->connection->session, call->stream_id, headers, 4, NULL);
    connection_flush_later(call->connection);
}

static void submit_response(struct grpc_call *call)
{
    struct bytes type = response_type(call);
    const nghttp2_nv headers[] = {
        NAME_VALUE(":status", "200", 3),
        NAME_VALUE("content-type", type.data, type.size),
        NAME_VALUE("grpc-encoding", "gzip", 4),
    };
    nghttp2_data_provider provider = {.source.ptr = call, .read_callback = call_data_read};
    call->response_started = true;
    nghttp2_submit_response(call->connection->session, call->stream_id, headers,
                            call->encoding == ENCODING_GZIP ? 3 : 2, &provider);
}

ssize_t call_data_read(nghttp2_session *session, int32_t stream_id, uint8_t *buffer, size_t length,
                       uint32_t *flags, nghttp2_data_source *source, void *user_data)
{
    (void)session;
    (void)stream_id;
    (void)buffer;
    (void)user_data;
    struct grpc_call *call = source->ptr;
    ssize_t part = http2_output_part(&call->output, call->finished, length, flags);
    if (part == NGHTTP2_ERR_DEFERRED) call->data_deferred = true;
    if ((*flags & NGHTTP2_DATA_FLAG_EOF) != 0) {
        *flags |= NGHTTP2_DATA_FLAG_NO_END_STREAM;
        if (!call->trailers_submitted) submit_trailers(call);
    }
    return part;
}

void call_work_later(struct grpc_call *call)
{
    if (call->in_work) return;
    call->in_work = true;
    TAILQ_INSERT_TAIL(&call->connection->work, call, work_link);
    connection_flush_later(call->connection);
}

static void unqueue(struct grpc_call *call, size_t size)
{
    call->connection->queued -= size;
    if (size > 0 && call->method->kind != GRPC_BIDI) call->connection->queued_answers -= size;
    if (call->is_large) call->connection->queued_large -= size;
}

void call_data_sent(struct grpc_call *call, size_t length)
{
    chain_move(transport_output(call->connection->transport), &call->output, length);
    unqueue(call, length);
    if (call->high && call->output.size < GRPC_SEND_LOW && !call->finished) {
        call->high = false;
        call->work_writable = true;
        call_work_later(call);
    }
}

static void wake_session(struct grpc_call *call)
{
    if (call->data_deferred) {
        call->data_deferred = false;
        nghttp2_session_resume_data(call->connection->session, call->stream_id);
    }
    connection_flush_later(call->connection);
}

static void queue_parts(struct grpc_call *call, const struct grpc_part *parts, size_t count, size_t size,
                        bool compressed)
{
    if (call->messages_sent == 0) {
        grpc_frame_prefix(call->prefix, size, compressed);
        chain_append_static(&call->output, bytes_of(call->prefix, GRPC_PREFIX_SIZE));
    } else {
        uint8_t prefix[GRPC_PREFIX_SIZE];
        grpc_frame_prefix(prefix, size, compressed);
        chain_append(&call->output, bytes_of(prefix, GRPC_PREFIX_SIZE));
    }
    for (size_t i = 0; i < count; i++) {
        if (parts[i].blob != NULL)
            chain_append_blob(&call->output, parts[i].blob, parts[i].bytes);
        else
            chain_append_static(&call->output, parts[i].bytes);
    }
}

/* Updates the counters after the output has grown by `added` bytes. */
static void account(struct grpc_call *call, size_t added)
{
    struct grpc_connection *connection = call->connection;
    connection->queued += added;
    if (call->method->kind != GRPC_BIDI) connection->queued_answers += added;
    if (call->is_large) {
        connection->queued_large += added;
    } else if (call->output.size >= LARGE_ANSWER) {
        call->is_large = true;
        connection->queued_large += call->output.size;
    }
    if (call->output.size > HTTP2_FRAME_SIZE) http2_interleave(connection->session, call->stream_id);
}

static void queue_message(struct grpc_call *call, const struct grpc_part *parts, size_t count, size_t size)
{
    size_t before = call->output.size;
    if (call->encoding == ENCODING_GZIP && size > 0) {
        struct buf compressed = {0};
        grpc_gzip_compress(parts, count, &compressed);
        grpc_parts_unref(parts, count);
        struct grpc_part part = grpc_part_of_blob(blob_from(buf_bytes(&compressed)));
        queue_parts(call, &part, 1, compressed.size, true);
        buf_deinit(&compressed);
    } else {
        queue_parts(call, parts, count, size, false);
    }
    account(call, call->output.size - before);
}

size_t grpc_call_send(struct grpc_call *call, const struct grpc_part *parts, size_t count)
{
    if (!grpc_call_is_live(call)) {
        grpc_parts_unref(parts, count);
        return 0;
    }
    size_t size = 0;
    for (size_t i = 0; i < count; i++) size += parts[i].bytes.size;
    if (size > call->server->config.send_limit) {
        grpc_parts_unref(parts, count);
        grpc_call_fail(call, GRPC_RESOURCE_EXHAUSTED, "trying to send message larger than max (%zu vs. %zu)",
                       size, call->server->config.send_limit);
        return 0;
    }
    call_memory_send(call, size);
    if (call->local != NULL) {
        local_send(call, parts, count, size);
    } else {
        queue_message(call, parts, count, size);
        if (!call->response_started) submit_response(call);
        wake_session(call);
    }
    call->messages_sent++;
    call->bytes_sent += size;
    bump(&metrics_of(call)->messages_sent, 1);
    bump(&call->server->metrics->bytes_sent, size);
    size_t pending = grpc_call_pending(call);
    if (pending >= GRPC_SEND_HIGH) call->high = true;
    return pending;
}

size_t grpc_call_send_blob(struct grpc_call *call, struct blob *message)
{
    struct grpc_part part = grpc_part_of_blob(message);
    return grpc_call_send(call, &part, 1);
}

/* Escapes the text for grpc-message. Most texts need no escapes and are only copied. */
static struct bytes encoded_text(struct grpc_call *call, struct bytes text)
{
    bool plain = true;
    for (size_t i = 0; i < text.size; i++) {
        plain = plain && text.data[i] >= ' ' && text.data[i] <= '~' && text.data[i] != '%';
    }
    if (plain || call->local != NULL) return arena_copy(grpc_call_arena(call), text);
    struct buf encoded = {0};
    grpc_percent_encode(&encoded, text);
    return arena_take_bytes(grpc_call_arena(call), &encoded);
}

static void decide(struct grpc_call *call, enum grpc_code code, struct bytes text)
{
    assert((unsigned)code < GRPC_CODES);
    call->finished = true;
    call->code = code;
    call->status_text = text.size == 0 ? BYTES_EMPTY : encoded_text(call, text);
    if (call->method != NULL) bump(&metrics_of(call)->handled[code], 1);
    if (call->accepted && call->server->config.observe != NULL)
        call->server->config.observe(call, code, text);
}

/* Sends the status that was decided. */
static void conclude(struct grpc_call *call)
{
    if (call->local != NULL) {
        local_finish(call);
    } else if (!call->response_started) {
        submit_trailers_only(call, 200);
    } else {
        wake_session(call);
    }
}

static void on_paced(struct loop *loop, struct loop_timer *timer)
{
    loop_timer_clear(loop, timer);
    conclude(CONTAINER(timer, struct grpc_call, timer));
}

void grpc_call_finish(struct grpc_call *call, enum grpc_code code, struct bytes text)
{
    if (!grpc_call_is_live(call)) return;
    const struct grpc_server_config *config = &call->server->config;
    bool is_refused = code != GRPC_OK && call->begun && call->messages_sent == 0;
    int64_t delay = is_refused && config->pace != NULL ? config->pace(call, code, text) : 0;
    decide(call, code, text);
    if (delay <= 0) {
        conclude(call);
        return;
    }
    call->timer.run = on_paced;
    loop_timer_set(call->server->loop, &call->timer, clock_monotonic() + delay);
}

bool grpc_call_send_back(struct grpc_call *call, enum grpc_code code, struct bytes text)
{
    if (!grpc_call_is_live(call) || call->local != NULL || call->response_started) return false;
    decide(call, code, text);
    /* GOAWAY goes first, so that the client has given up this connection when it repeats the call. */
    connection_shut_down(call->connection);
    connection_reset_stream(call->connection, call->stream_id, NGHTTP2_REFUSED_STREAM);
    return true;
}

void grpc_call_fail(struct grpc_call *call, enum grpc_code code, const char *format, ...)
{
    struct buf text = {0};
    va_list arguments;
    va_start(arguments, format);
    buf_vprintf(&text, format, arguments);
    va_end(arguments);
    grpc_call_finish(call, code, buf_bytes(&text));
    buf_deinit(&text);
}

void grpc_call_reply(struct grpc_call *call, struct blob *message)
{
    prefetch(call, sizeof(*call));
    prefetch(call->arena, 1); /* is reset soon */
    grpc_call_send_blob(call, message);
    grpc_call_finish(call, GRPC_OK, BYTES_EMPTY);
}

void call_refuse(struct grpc_call *call, int http_status, enum grpc_code code, struct bytes text)
{
    assert(!call->finished && !call->accepted && call->connection != NULL);
    call->method = NULL; /* keeps it out of the method's metrics */
    decide(call, code, text);
    submit_trailers_only(call, http_status);
}

/* ---- life cycle ---- */

static void on_deadline(struct loop *loop, struct loop_timer *timer)
{
    (void)loop;
    struct grpc_call *call = CONTAINER(timer, struct grpc_call, timer);
    if (!call->finished) {
        call_cancel(call, GRPC_DEADLINE_EXCEEDED, BYTES_LITERAL("context deadline exceeded"));
    } else if (call->connection != NULL) {
        /* The client has stopped reading the response. */
        connection_reset_stream(call->connection, call->stream_id, NGHTTP2_CANCEL);
    }
}

void call_arm_deadline(struct grpc_call *call)
{
    if (call->deadline == INT64_MAX) return;
    call->timer.run = on_deadline;
    loop_timer_set(call->server->loop, &call->timer, call->deadline);
}

void call_begin(struct grpc_call *call)
{
    call->begun = true;
    bump(&metrics_of(call)->started, 1);
    bump_gauge(&call->server->metrics->calls, 1);
    call_memory_begin(call);
    call_arm_deadline(call);
    if (call->server->config.intercept != NULL) call->server->config.intercept(call);
    if (call->finished) return;
    call->accepted = true;
    if (call->method->on_open != NULL) call->method->on_open(call);
}

void call_cancel(struct grpc_call *call, enum grpc_code code, struct bytes text)
{
    if (loop_timer_is_set(&call->timer) && call->timer.run == on_paced) {
        on_paced(call->server->loop, &call->timer);
        return;
    }
    if (!grpc_call_is_live(call)) return;
    grpc_call_ref(call);
    decide(call, code, text);
    if (call->accepted && call->method->on_cancel != NULL) call->method->on_cancel(call);
    conclude(call);
    grpc_call_unref(call);
}

static void close_handler(struct grpc_call *call)
{
    if (!call->accepted || call->closed) return;
    call->closed = true;
    if (call->method->on_close != NULL) call->method->on_close(call);
}

static bool is_crowded(const struct grpc_connection *connection)
{
    return connection->queued_large > LARGE_QUEUED_MAX;
}

bool grpc_call_has_room(const struct grpc_call *call, size_t size)
{
    return size < LARGE_ANSWER || call->connection == NULL || !is_crowded(call->connection);
}

void grpc_call_wait_for_room(struct grpc_call *call)
{
    assert(call->connection != NULL && !call->in_work && !call->crowded_out);
    call->crowded_out = true;
    TAILQ_INSERT_TAIL(&call->connection->crowded_out, call, work_link);
}

/* There is always some room, so that writes need not wait until a very large range has been sent. */
static bool can_reserve(const struct grpc_connection *connection)
{
    return connection->reserved < LARGE_QUEUED_MAX / 8 ||
           connection->queued_large + connection->reserved < LARGE_QUEUED_MAX;
}

bool grpc_call_reserve_room(struct grpc_call *call, size_t size)
{
    if (size == 0 || call->connection == NULL) return true;
    call->reserved = size;
    if (can_reserve(call->connection))
        call->connection->reserved += size;
    else
        grpc_call_wait_for_room(call);
    return !call->crowded_out;
}

/* Called when a stream ends. Starts the waiting calls for which room can be set aside, and one of the others;
 * the end of that call starts the next. */
static void make_room(struct grpc_connection *connection)
{
    struct grpc_call *call;
    while ((call = TAILQ_FIRST(&connection->crowded_out)) != NULL &&
           (call->reserved > 0 ? can_reserve(connection) : !is_crowded(connection))) {
        TAILQ_REMOVE(&connection->crowded_out, call, work_link);
        connection->reserved += call->reserved;
        call->crowded_out = false;
        call->work_writable = true;
        call_work_later(call);
        if (call->reserved == 0) return;
    }
}

void call_stream_closed(struct grpc_call *call)
{
    struct grpc_connection *connection = call->connection;
    loop_timer_clear(call->server->loop, &call->timer);
    if (connection != NULL) {
        if (call->in_work) TAILQ_REMOVE(&connection->work, call, work_link);
        call->in_work = false;
        if (call->crowded_out)
            TAILQ_REMOVE(&connection->crowded_out, call, work_link);
        else
            connection->reserved -= call->reserved;
        call->crowded_out = false;
        call_memory_closed(call);
        LIST_REMOVE(call, link);
        unqueue(call, call->output.size);
        connection->header_bytes -= call->header_bytes;
        connection_released(connection, call->unconsumed);
        connection_stream_gone(connection);
        make_room(connection);
    }
    if (call->begun) bump_gauge(&call->server->metrics->calls, -1);
    chain_clear(&call->output);
    if (!call->finished && call->begun) {
        decide(call, GRPC_CANCELED, BYTES_LITERAL("context canceled"));
        call->connection = NULL;
        if (call->accepted && call->method->on_cancel != NULL) call->method->on_cancel(call);
    }
    call->connection = NULL;
    close_handler(call);
    if (connection != NULL && call->references > 1) connection_gave_up(connection, call);
    grpc_call_unref(call);
}

/* ---- request messages ---- */

static void deliver(struct grpc_call *call, struct bytes message)
{
    enum { HASHED_BYTES = 512 };
    if (message.size > 0)
        call->request_hash = crc32c((uint32_t)message.size, message.data,
                                    message.size < HASHED_BYTES ? message.size : HASHED_BYTES);
    bump(&metrics_of(call)->messages_received, 1);
    bump(&call->server->metrics->bytes_received, message.size);
    call->bytes_received += message.size;
    call->message_seen = true;
    if (call->method->on_message != NULL) call->method->on_message(call, message);
    if (call->memory.is_arriving) call_memory_received(call, message.size);
}

static void deliver_compressed(struct grpc_call *call, struct bytes message)
{
    size_t limit = call->server->config.receive_limit;
    if (call->encoding != ENCODING_GZIP) {
        grpc_call_fail(call, GRPC_INTERNAL, "grpc: compressed flag set with identity or empty encoding");
        return;
    }
    struct buf plain = {0};
    switch (grpc_gzip_decompress(message, limit, &plain)) {
    case GRPC_GZIP_OK:
        deliver(call, buf_bytes(&plain));
        break;
    case GRPC_GZIP_TOO_LARGE:
        grpc_call_fail(call, GRPC_RESOURCE_EXHAUSTED,
                       "grpc: received message after decompression larger than max %zu", limit);
        break;
    case GRPC_GZIP_MALFORMED:
        grpc_call_fail(call, GRPC_INTERNAL,
                       "grpc: failed to decompress the received message: gzip: invalid data");
        break;
    }
    buf_deinit(&plain);
}

void call_message(struct grpc_call *call, struct bytes message, bool compressed)
{
    if (call->method->kind != GRPC_BIDI && call->message_seen) return;
    if (compressed)
        deliver_compressed(call, message);
    else
        deliver(call, message);
}

static void tell_half_close(struct grpc_call *call)
{
    if (call->half_close_told || call->finished || !call->half_closed || call->paused) return;
    call->half_close_told = true;
    if (call->method->kind == GRPC_BIDI) {
        if (grpc_frame_is_partial(&call->reader))
            grpc_call_fail(call, GRPC_INTERNAL, "unexpected EOF");
        else if (call->method->on_half_close != NULL)
            call->method->on_half_close(call);
    } else if (!call->message_seen) {
        grpc_call_fail(call, grpc_frame_is_partial(&call->reader) ? GRPC_INTERNAL : GRPC_UNKNOWN,
                       grpc_frame_is_partial(&call->reader) ? "unexpected EOF" : "EOF");
    }
}

/* A long message may need a larger window than the default. */
static void widen_window(struct grpc_call *call)
{
    size_t length = grpc_frame_length(&call->reader);
    if (call->connection != NULL && length > (call->connection->is_narrow ? NARROW_WINDOW : STREAM_WINDOW))
        connection_open_window(call->connection, call->stream_id, length + STREAM_WINDOW);
}

/* Delivers as many messages as possible. Returns the rest of the input if the call was paused. */
static struct bytes take_input(struct grpc_call *call, struct bytes input)
{
    bool was_partial = grpc_frame_is_partial(&call->reader);
    while (!call->paused && grpc_call_is_live(call)) {
        struct bytes message;
        bool compressed;
        size_t limit = call->server->config.receive_limit;
        switch (grpc_frame_next(&call->reader, &input, limit, &message, &compressed)) {
        case GRPC_FRAME_MORE:
            if (!was_partial && grpc_frame_is_partial(&call->reader)) widen_window(call);
            return BYTES_EMPTY;
        case GRPC_FRAME_TOO_LARGE:
            grpc_call_fail(call, GRPC_RESOURCE_EXHAUSTED,
                           "grpc: received message larger than max (%zu vs. %zu)",
                           grpc_frame_length(&call->reader), limit);
            return BYTES_EMPTY;
        case GRPC_FRAME_MESSAGE:
            was_partial = false;
            call_message(call, message, compressed);
            break;
        }
    }
    return grpc_call_is_live(call) ? input : BYTES_EMPTY;
}

static void give_back(struct grpc_call *call, size_t size)
{
    if (call->connection != NULL && size > 0) connection_consumed(call->connection, call->stream_id, size);
}

void call_data(struct grpc_call *call, struct bytes data)
{
    if (call->finished) {
        give_back(call, data.size);
        return;
    }
    if (call->intake != INTAKE_OPEN && call_holds_back(call, data)) return;
    struct bytes left = data;
    if (!call->paused && call->held.size == 0) {
        grpc_call_ref(call);
        left = take_input(call, data);
        give_back(call, data.size - left.size);
        grpc_call_unref(call);
        if (left.size == 0) return;
    }
    buf_append_bytes(&call->held, left);
    call->unconsumed += left.size;
    call->connection->held += left.size;
}

void call_half_closed(struct grpc_call *call)
{
    call->half_closed = true;
    if (call->finished) return;
    if (call->intake == INTAKE_UNCLAIMED) call_open_intake(call);
    if (call->held.size == 0 && call->intake == INTAKE_OPEN) tell_half_close(call);
}

void grpc_call_pause(struct grpc_call *call)
{
    call->paused = true;
}

size_t grpc_call_held(const struct grpc_call *call)
{
    return call->held.size;
}

void grpc_call_resume(struct grpc_call *call)
{
    if (!call->paused || !grpc_call_is_live(call)) return;
    if (call->local != NULL) {
        local_resume(call);
        return;
    }
    call->work_resume = true;
    call_work_later(call);
}

void call_resume(struct grpc_call *call)
{
    call->paused = false;
    struct bytes left = take_input(call, buf_bytes(&call->held));
    size_t used = call->held.size - left.size;
    if (call->connection != NULL) {
        size_t released = used < call->unconsumed ? used : call->unconsumed;
        call->unconsumed -= released;
        connection_released(call->connection, released);
        give_back(call, released);
    }
    buf_consume(&call->held, used);
    if (call->held.size == 0) tell_half_close(call);
}

void call_do_work(struct grpc_call *call)
{
    grpc_call_ref(call);
    if (call->intake == INTAKE_GRANTED) {
        call_open_intake(call);
        if (call->half_closed) call_half_closed(call);
    }
    bool writable = call->work_writable;
    call->work_writable = false;
    if (writable && grpc_call_is_live(call) && call->accepted && call->method->on_writable != NULL) {
        call->method->on_writable(call);
    }
    bool resumed = call->work_resume;
    call->work_resume = false;
    if (resumed && grpc_call_is_live(call)) call_resume(call);
    grpc_call_unref(call);
}
