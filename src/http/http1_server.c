/* HTTP/1 connections of the server. A connection handles one request at a time; while the response is
 * incomplete, further input waits in `held`. The parser pauses after the headers and after the message, so
 * that handlers never run inside it. */
#include "base/array.h"
#include "base/container.h"
#include "base/duration.h"
#include "base/list.h"
#include "base/memory.h"
#include "http/http1.h"
#include "http/http_internal.h"

#include <assert.h>
#include <ctype.h>
#include <llhttp.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#define DEFAULT_HEADER_TIMEOUT (300 * SECOND)

/* DRAIN_MAX: if a response ends before the request's body has been read, a rest of up to this size is read
 * and dropped. For a longer rest the connection is closed. Go uses the same limit. */
enum { HELD_MAX = 64 * 1024, DATE_SIZE = 40, DRAIN_MAX = 256 * 1024 };

struct http1_connection;

struct http1_server {
    struct loop *loop;
    struct http1_server_config config;
    LIST_HEAD(, http1_connection) connections;
    size_t connection_count;
    llhttp_settings_t settings;
    char date[DATE_SIZE];
    time_t date_second;
    bool closing;
    struct loop_timer drain;
    struct loop_deferred closed;
    void (*done)(void *context);
    void *done_context;
};

/* Offsets of a header in `text`. */
struct span {
    size_t name, name_size, value, value_size;
};

struct http1_connection {
    struct http1_server *server;
    struct transport *transport;
    const struct http_router *router;
    LIST_ENTRY(http1_connection) link;
    llhttp_t parser;
    struct buf text; /* of the current request: target, then header names and values */
    size_t target_size;
    struct span *spans;
    size_t span_count, span_capacity;
    size_t dropped; /* size of the request's trailers and chunk extensions, which are ignored */
    bool in_value;
    bool after_cr;           /* the last byte that the parser has read is a carriage return */
    bool halted;             /* the parser has paused and may continue without new input */
    bool at_headers, at_end; /* why it has paused */
    bool too_large;
    bool keep_alive; /* the current request allows it */
    bool last;       /* close the connection after the current response */
    bool closing;
    bool body_over;                   /* the whole body has arrived, or there is none */
    bool request_over, response_over; /* both are set: the next request may start */
    bool head, chunked, no_body;      /* properties of the current response */
    struct http_exchange *exchange;
    struct bytes rest; /* input after the headers, valid during on_request */
    struct buf held;
    struct loop_deferred work;
    struct loop_deferred refill; /* asks the handler for more output */
    struct loop_timer timer;
    struct loop_timer stall; /* set while the rest of a request is awaited */
    bool in_request;         /* its first byte has been parsed, but not its last */
};

/* ---- parser callbacks: they only collect data ---- */

static bool text_add(struct http1_connection *connection, const char *at, size_t size)
{
    if (connection->text.size + size > HTTP1_HEADER_LIMIT) {
        connection->too_large = true;
        return false;
    }
    buf_append(&connection->text, at, size);
    return true;
}

static int on_message_begin(llhttp_t *parser)
{
    struct http1_connection *connection = parser->data;
    buf_clear(&connection->text);
    connection->target_size = connection->span_count = connection->dropped = 0;
    connection->in_request = true;
    connection->in_value = false;
    return 0;
}

static int on_url(llhttp_t *parser, const char *at, size_t size)
{
    struct http1_connection *connection = parser->data;
    connection->target_size += size;
    return text_add(connection, at, size) ? 0 : HPE_USER;
}

static bool in_trailers(const struct http1_connection *connection)
{
    return connection->exchange != NULL;
}

/* Ignores trailers and chunk extensions, but limits their size. */
static int on_dropped(llhttp_t *parser, const char *at, size_t size)
{
    struct http1_connection *connection = parser->data;
    (void)at;
    connection->dropped += size;
    connection->too_large = connection->dropped > HTTP1_HEADER_LIMIT;
    return connection->too_large ? HPE_USER : HPE_OK;
}

static int on_header_field(llhttp_t *parser, const char *at, size_t size)
{
    struct http1_connection *connection = parser->data;
    if (in_trailers(connection)) return on_dropped(parser, at, size);
    if (connection->in_value || connection->span_count == 0) {
        if (connection->span_count == HTTP1_HEADERS_MAX) {
            connection->too_large = true;
            return HPE_USER;
        }
        ARRAY_RESERVE(connection->spans, connection->span_capacity, connection->span_count + 1);
        connection->spans[connection->span_count++] = (struct span){.name = connection->text.size};
        connection->in_value = false;
    }
    connection->spans[connection->span_count - 1].name_size += size;
    return text_add(connection, at, size) ? 0 : HPE_USER;
}

static int on_header_value(llhttp_t *parser, const char *at, size_t size)
{
    struct http1_connection *connection = parser->data;
    if (in_trailers(connection)) return on_dropped(parser, at, size);
    struct span *span = &connection->spans[connection->span_count - 1];
    if (!connection->in_value) span->value = connection->text.size;
    connection->in_value = true;
    span->value_size += size;
    return text_add(connection, at, size) ? 0 : HPE_USER;
}

static int on_headers_complete(llhttp_t *parser)
{
    struct http1_connection *connection = parser->data;
    if (parser->content_length > INT64_MAX) return -1;
    connection->at_headers = true;
    /* A handler that upgrades takes over the connection; otherwise it is an ordinary request. */
    parser->upgrade = 0;
    return HPE_PAUSED;
}

static int on_body(llhttp_t *parser, const char *at, size_t size)
{
    struct http1_connection *connection = parser->data;
    if (size == 0) return HPE_OK; /* resumed after a pause without new data */
    exchange_body(connection->exchange, bytes_of(at, size));
    return connection->exchange->paused || connection->closing ? HPE_PAUSED : HPE_OK;
}

static int on_message_complete(llhttp_t *parser)
{
    struct http1_connection *connection = parser->data;
    connection->at_end = true;
    connection->in_request = false;
    return HPE_PAUSED;
}

/* ---- responses ---- */

static const char *date_now(struct http1_server *server)
{
    time_t now = (time_t)(clock_wall() / SECOND);
    if (now != server->date_second) {
        struct tm parts;
        gmtime_r(&now, &parts);
        static const char days[] = "SunMonTueWedThuFriSat", months[] = "JanFebMarAprMayJunJulAugSepOctNovDec";
        snprintf(server->date, sizeof(server->date), "%.3s, %02d %.3s %d %02d:%02d:%02d GMT",
                 days + 3 * parts.tm_wday, parts.tm_mday % 100, months + 3 * parts.tm_mon,
                 parts.tm_year + 1900, parts.tm_hour, parts.tm_min, parts.tm_sec);
        server->date_second = now;
    }
    return server->date;
}

static void put(struct http1_connection *connection, const char *text)
{
    chain_append(transport_output(connection->transport), bytes_from_string(text));
}

static void put_bytes(struct http1_connection *connection, struct bytes bytes)
{
    chain_append(transport_output(connection->transport), bytes);
}

/* Sends an error without a handler and closes the connection. */
static void reject(struct http1_connection *connection, int status, const char *detail)
{
    char text[512];
    snprintf(text, sizeof(text),
             "HTTP/1.1 %d %s%s\r\nContent-Type: text/plain; charset=utf-8\r\nConnection: close\r\n\r\n"
             "%d %s%s",
             status, http_status_text(status), detail, status, http_status_text(status), detail);
    put(connection, text);
    connection->closing = true;
    transport_finish(connection->transport);
}

static struct http1_connection *carrier(const struct http_exchange *exchange)
{
    return exchange->carrier;
}

static bool expects_continue(const struct http_exchange *exchange)
{
    struct bytes value;
    return http_request_header(exchange, "expect", &value) && value.size == 12 &&
           strncasecmp((const char *)value.data, "100-continue", 12) == 0;
}

/* Whether to read the rest of the body so that the connection can be reused. Like Go's server, does so only
 * if the body is short. */
static bool is_worth_draining(const struct http_exchange *exchange)
{
    int64_t size = exchange->request.content_length;
    return size >= 0 && size <= DRAIN_MAX && !expects_continue(exchange);
}

static void response_begin(struct http_exchange *exchange, int status, int64_t size)
{
    struct http1_connection *connection = carrier(exchange);
    bool old = exchange->request.minor == 0;
    connection->no_body = connection->head || !http_status_has_body(status);
    connection->chunked = size < 0 && !old && !connection->no_body;
    if (!connection->body_over && !is_worth_draining(exchange)) connection->last = true;
    if (size < 0 && old) connection->last = true; /* the closed connection marks the end of the body */
    if (connection->server->closing) connection->last = true;
    char line[160];
    snprintf(line, sizeof(line), "HTTP/1.1 %d %s\r\n", status, http_status_text(status));
    put(connection, line);
    for (size_t i = 0; i < exchange->response_header_count; i++) {
        put_bytes(connection, exchange->response_headers[i].name);
        put(connection, ": ");
        put_bytes(connection, exchange->response_headers[i].value);
        put(connection, "\r\n");
    }
    put(connection, "Date: ");
    put(connection, date_now(connection->server));
    put(connection, "\r\n");
    if (size >= 0 && http_status_has_body(status)) {
        snprintf(line, sizeof(line), "Content-Length: %lld\r\n", (long long)size);
        put(connection, line);
    } else if (connection->chunked) {
        put(connection, "Transfer-Encoding: chunked\r\n");
    }
    if (connection->last || !connection->keep_alive)
        put(connection, "Connection: close\r\n");
    else if (old)
        put(connection, "Connection: keep-alive\r\n");
    put(connection, "\r\n");
    transport_flush_later(connection->transport);
}

static void response_send(struct http_exchange *exchange, struct blob *piece)
{
    struct http1_connection *connection = carrier(exchange);
    size_t size = piece->size;
    if (connection->no_body || size == 0) {
        blob_unref(piece);
        return;
    }
    char line[32];
    if (connection->chunked) {
        snprintf(line, sizeof(line), "%zx\r\n", size);
        put(connection, line);
    }
    chain_append_shared(transport_output(connection->transport), piece, blob_bytes(piece));
    blob_unref(piece);
    if (connection->chunked) put(connection, "\r\n");
    transport_flush_later(connection->transport);
    loop_defer(connection->server->loop, &connection->work);
}

static void response_end(struct http_exchange *exchange)
{
    struct http1_connection *connection = carrier(exchange);
    if (connection->chunked) put(connection, "0\r\n\r\n");
    connection->response_over = true;
    transport_flush_later(connection->transport);
    loop_defer(connection->server->loop, &connection->work);
}

static void response_abort(struct http_exchange *exchange)
{
    struct http1_connection *connection = carrier(exchange);
    connection->closing = true;
    transport_close(connection->transport, NULL);
}

static size_t response_pending(const struct http_exchange *exchange)
{
    return transport_pending(carrier(exchange)->transport);
}

static void request_pause(struct http_exchange *exchange, bool paused)
{
    struct http1_connection *connection = carrier(exchange);
    if (!paused) loop_defer(connection->server->loop, &connection->work);
}

static void exchange_drain(struct http_exchange *exchange)
{
    carrier(exchange)->last = true;
}

static struct transport *exchange_transport(const struct http_exchange *exchange)
{
    return carrier(exchange)->transport;
}

static struct transport *take_over(struct http_exchange *exchange, struct bytes *rest)
{
    struct http1_connection *connection = carrier(exchange);
    if (!connection->at_headers) return NULL;
    struct transport *transport = connection->transport;
    *rest = connection->rest;
    transport_set_handler(transport, NULL, NULL);
    connection->transport = NULL; /* the connection is freed after on_request returns */
    connection->closing = true;
    exchange->ended = true;
    return transport;
}

static const struct http_exchange_operations http1_operations = {
    .begin = response_begin,
    .send = response_send,
    .end = response_end,
    .abort = response_abort,
    .drain = exchange_drain,
    .pending = response_pending,
    .pause = request_pause,
    .transport = exchange_transport,
    .take_over = take_over,
};

/* ---- a request ---- */

static struct bytes lower(struct bytes text)
{
    uint8_t *at = (uint8_t *)(uintptr_t)text.data;
    for (size_t i = 0; i < text.size; i++) at[i] = (uint8_t)tolower(at[i]);
    return text;
}

static void fill_request(struct http1_connection *connection, struct http_exchange *exchange)
{
    struct http_request *request = &exchange->request;
    struct bytes text = arena_copy(exchange->arena, buf_bytes(&connection->text));
    const char *method = llhttp_method_name((enum llhttp_method)connection->parser.method);
    request->method = bytes_from_string(method);
    request->target = bytes_of(text.data, connection->target_size);
    request->major = connection->parser.http_major;
    request->minor = connection->parser.http_minor;
    if (connection->parser.flags & F_CONTENT_LENGTH) {
        request->content_length = (int64_t)connection->parser.content_length;
    }
    struct http_header *headers =
        arena_alloc(exchange->arena, (connection->span_count + 1) * sizeof(*headers));
    for (size_t i = 0; i < connection->span_count; i++) {
        const struct span *span = &connection->spans[i];
        headers[i].name = lower(bytes_of(text.data + span->name, span->name_size));
        headers[i].value = bytes_of(text.data + span->value, span->value_size);
    }
    request->headers = headers;
    request->header_count = connection->span_count;
    (void)http_request_header(exchange, "host", &request->host);
}

/* llhttp accepts blanks in header names. Other servers strip them or do not, and would see a different
 * request. */
static bool names_are_sound(const struct http_request *request)
{
    for (size_t i = 0; i < request->header_count; i++)
        if (request->headers[i].name.size == 0 || bytes_find_byte(request->headers[i].name, ' ') != NULL)
            return false;
    return true;
}

static void begin_request(struct http1_connection *connection)
{
    llhttp_t *parser = &connection->parser;
    struct bytes host;
    struct http_exchange *exchange = exchange_new(connection->server->loop, &http1_operations, connection);
    fill_request(connection, exchange);
    loop_timer_clear(connection->server->loop, &connection->timer);
    if (exchange->request.major != 1) {
        http_exchange_unref(exchange);
        reject(connection, 505, ": unsupported protocol version");
        return;
    }
    if (exchange->request.minor >= 1 && !http_request_header(exchange, "host", &host)) {
        http_exchange_unref(exchange);
        reject(connection, 400, ": missing required Host header");
        return;
    }
    if (!names_are_sound(&exchange->request)) {
        http_exchange_unref(exchange);
        reject(connection, 400, ": invalid header name");
        return;
    }
    bool has_body = (parser->flags & F_CHUNKED) || parser->content_length > 0;
    connection->exchange = exchange;
    connection->head = parser->method == HTTP_HEAD;
    connection->keep_alive = llhttp_should_keep_alive(parser) != 0;
    connection->body_over = !has_body;
    connection->request_over = connection->response_over = false;
    exchange_route(exchange, connection->router);
    if (connection->transport == NULL || connection->closing) return;
    if (has_body && !exchange->begun && expects_continue(exchange)) {
        put(connection, "HTTP/1.1 100 Continue\r\n\r\n");
        transport_flush_later(connection->transport);
    }
}

static void end_exchange(struct http1_connection *connection)
{
    struct http_exchange *exchange = connection->exchange;
    connection->exchange = NULL;
    exchange_close(exchange);
}

/* Whether input must wait: for the response to a complete request, for the handler, or for the client to
 * read. */
static bool is_blocked(const struct http1_connection *connection)
{
    if (connection->closing) return true;
    if (connection->exchange == NULL) return transport_pending(connection->transport) >= HTTP_SEND_HIGH;
    return connection->request_over || connection->exchange->paused;
}

/* `rest` is the input from the mistake on. */
static void parse_failed(struct http1_connection *connection, struct bytes rest)
{
    /* llhttp refuses a space after a header's name since version 9. Before that, names_are_sound() does. */
    bool is_after_name = llhttp_get_errno(&connection->parser) == HPE_INVALID_HEADER_TOKEN && rest.size > 0 &&
                         rest.data[0] == ' ';
    log_debug(connection->server->config.logger, "closing a connection that violates HTTP/1",
              LOG_STRING("remote-addr", transport_peer_address(connection->transport)),
              LOG_STRING("error", llhttp_get_error_reason(&connection->parser)));
    if (connection->exchange != NULL && connection->exchange->begun) {
        connection->closing = true;
        transport_close(connection->transport, NULL);
    } else if (connection->too_large) {
        reject(connection, 431, "");
    } else {
        reject(connection, 400, is_after_name ? ": invalid header name" : "");
    }
}

/* ---- the connection ---- */

static void connection_free(struct http1_connection *connection)
{
    struct http1_server *server = connection->server;
    assert(connection->exchange == NULL);
    loop_timer_clear(server->loop, &connection->timer);
    loop_timer_clear(server->loop, &connection->stall);
    loop_defer_cancel(server->loop, &connection->work);
    loop_defer_cancel(server->loop, &connection->refill);
    LIST_REMOVE(connection, link);
    server->connection_count--;
    buf_deinit(&connection->text);
    buf_deinit(&connection->held);
    free(connection->spans);
    free(connection);
    if (server->closing && LIST_EMPTY(&server->connections)) loop_defer(server->loop, &server->closed);
}

static void parser_paused(struct http1_connection *connection, struct bytes input)
{
    llhttp_resume(&connection->parser);
    if (connection->at_headers) {
        connection->rest = input;
        begin_request(connection);
        connection->at_headers = false;
    } else if (connection->at_end) {
        connection->at_end = false;
        connection->body_over = connection->request_over = true;
        exchange_body_end(connection->exchange);
        if (connection->response_over) loop_defer(connection->server->loop, &connection->work);
    }
}

/* Runs the parser, and returns how much of the input it has read. */
static size_t execute(struct http1_connection *connection, struct bytes input, enum llhttp_errno *code)
{
    /* llhttp treats NULL as "no start" of a body span, so pass a valid pointer even without input. */
    const char *at = input.size == 0 ? "" : (const char *)input.data;
    *code = llhttp_execute(&connection->parser, at, input.size);
    size_t size = *code == HPE_OK ? input.size : (size_t)(llhttp_get_error_pos(&connection->parser) - at);
    if (size > 0) connection->after_cr = at[size - 1] == '\r';
    return size;
}

/* Parses the start of the input and removes it. Go accepts a bare line feed in a request's head, which is
 * what `echo | nc` sends, and llhttp does not. So a head is passed line by line, with the missing carriage
 * returns. */
static enum llhttp_errno parse(struct http1_connection *connection, struct bytes *input)
{
    enum llhttp_errno code;
    struct bytes piece = *input;
    if (connection->exchange == NULL && piece.size > 0) {
        if (piece.data[0] == '\n' && !connection->after_cr) {
            execute(connection, BYTES_LITERAL("\r"), &code);
            return code;
        }
        const uint8_t *line_feed = memchr(piece.data + 1, '\n', piece.size - 1);
        if (line_feed != NULL) piece.size = (size_t)(line_feed - piece.data);
    }
    size_t size = execute(connection, piece, &code);
    if (size > 0) *input = bytes_of(input->data + size, input->size - size);
    return code;
}

static void on_stall(struct loop *loop, struct loop_timer *timer)
{
    (void)loop;
    struct http1_connection *connection = CONTAINER(timer, struct http1_connection, stall);
    /* The wait is not the client's fault, and begins anew when the parser goes on. */
    if (is_blocked(connection) || connection->held.size > 0) return;

    struct http_exchange *exchange = connection->exchange;
    connection->last = true;
    if (exchange != NULL && !exchange->begun && exchange->handler != NULL &&
        exchange->handler->on_stall != NULL) {
        exchange->handler->on_stall(exchange);
        if (connection->response_over) return; /* on_work closes the connection behind the response */
    }

    connection->closing = true;
    transport_close(connection->transport, error_new(ERROR_TIMEOUT, "the request has stalled"));
}

static void await_rest(struct http1_connection *connection)
{
    const struct http1_server *server = connection->server;
    if (connection->in_request && server->config.stall_timeout != 0)
        loop_timer_set(server->loop, &connection->stall, clock_monotonic() + server->config.stall_timeout);
    else
        loop_timer_clear(server->loop, &connection->stall);
}

/* Passes input to the parser and stores what must wait. If a handler has taken over the transport, this frees
 * the connection. */
static void connection_input(struct http1_connection *connection, struct bytes input)
{
    while ((input.size > 0 || connection->halted) && !is_blocked(connection)) {
        enum llhttp_errno code = parse(connection, &input);
        connection->halted = code == HPE_PAUSED;
        if (connection->halted) {
            parser_paused(connection, input);
        } else if (code != HPE_OK) {
            parse_failed(connection, input);
        }
        if (connection->transport == NULL) {
            end_exchange(connection);
            connection_free(connection);
            return;
        }
    }
    if (connection->closing) return;
    await_rest(connection);
    buf_append_bytes(&connection->held, input);
    if (connection->held.size >= HELD_MAX) transport_read_stop(connection->transport);
}

static void await_request(struct http1_connection *connection, int64_t timeout)
{
    loop_timer_set(connection->server->loop, &connection->timer,
                   loop_now(connection->server->loop) + timeout);
}

static void exchange_complete(struct http1_connection *connection)
{
    end_exchange(connection);
    if (connection->last || !connection->keep_alive || connection->server->closing) {
        connection->closing = true;
        transport_finish(connection->transport);
        return;
    }
    connection->request_over = connection->response_over = false;
    await_request(connection, connection->server->config.idle_timeout);
    /* Free the buffers of an idle connection. */
    if (connection->held.size == 0) {
        buf_deinit(&connection->text);
        buf_deinit(&connection->held);
        free(connection->spans);
        connection->spans = NULL;
        connection->span_capacity = 0;
    }
}

static void on_refill(struct loop *loop, struct loop_deferred *deferred)
{
    (void)loop;
    struct http1_connection *connection = CONTAINER(deferred, struct http1_connection, refill);
    if (connection->closing || connection->exchange == NULL) return;
    if (transport_pending(connection->transport) < HTTP_SEND_LOW) exchange_writable(connection->exchange);
}

static void on_work(struct loop *loop, struct loop_deferred *deferred)
{
    struct http1_connection *connection = CONTAINER(deferred, struct http1_connection, work);
    struct http_exchange *exchange = connection->exchange;
    if (connection->closing) return;
    if (exchange != NULL && connection->response_over) {
        if (connection->request_over || connection->last || !connection->keep_alive)
            exchange_complete(connection);
    } else if (exchange != NULL && exchange->high) {
        /* In this turn, a long response to a fast reader would keep the loop from all other events. */
        loop_defer_to_next_turn(loop, &connection->refill);
    }
    if (connection->closing || is_blocked(connection)) return;
    struct buf held = connection->held;
    connection->held = (struct buf){0};
    transport_read_start(connection->transport);
    connection_input(connection, buf_bytes(&held));
    buf_deinit(&held);
}

static void on_read(void *context, struct bytes bytes)
{
    struct http1_connection *connection = context;
    if (connection->closing) return;
    if (connection->held.size > 0 || is_blocked(connection)) {
        buf_append_bytes(&connection->held, bytes);
        if (connection->held.size >= HELD_MAX) transport_read_stop(connection->transport);
        return;
    }
    connection_input(connection, bytes);
}

static void on_drain(void *context)
{
    struct http1_connection *connection = context;
    loop_defer(connection->server->loop, &connection->work);
}

static void on_close(void *context, const struct error *error)
{
    (void)error;
    struct http1_connection *connection = context;
    connection->closing = true;
    if (connection->exchange != NULL) end_exchange(connection);
    connection_free(connection);
}

static void on_timeout(struct loop *loop, struct loop_timer *timer)
{
    (void)loop;
    struct http1_connection *connection = CONTAINER(timer, struct http1_connection, timer);
    connection->closing = true;
    transport_close(connection->transport, error_new(ERROR_TIMEOUT, "no request within the time limit"));
}

static const struct transport_handler http1_transport_handler = {
    .on_read = on_read,
    .on_drain = on_drain,
    .on_close = on_close,
};

void http1_server_accept(struct http1_server *server, struct transport *transport, struct bytes first,
                         const struct http_router *router)
{
    if (server->closing) {
        transport_set_handler(transport, NULL, NULL);
        transport_close(transport, NULL);
        return;
    }
    struct http1_connection *connection = mem_zalloc(1, sizeof(*connection));
    connection->server = server;
    connection->transport = transport;
    connection->router = router;
    connection->work.run = on_work;
    connection->refill.run = on_refill;
    connection->timer.run = on_timeout;
    connection->stall.run = on_stall;
    llhttp_init(&connection->parser, HTTP_REQUEST, &server->settings);
    connection->parser.data = connection;
    LIST_INSERT_HEAD(&server->connections, connection, link);
    server->connection_count++;
    await_request(connection, server->config.header_timeout);
    transport_set_handler(transport, &http1_transport_handler, connection);
    if (transport->state == TRANSPORT_NEW) transport_start(transport);
    if (first.size > 0 && transport_is_open(transport)) on_read(connection, first);
}

/* ---- the server ---- */

static void on_closed(struct loop *loop, struct loop_deferred *deferred)
{
    (void)loop;
    struct http1_server *server = CONTAINER(deferred, struct http1_server, closed);
    if (server->done == NULL) return;
    void (*done)(void *context) = server->done;
    server->done = NULL;
    done(server->done_context);
}

static void cut(struct http1_server *server, bool idle_only)
{
    struct http1_connection *connection;
    LIST_FOREACH (connection, &server->connections, link) {
        connection->last = true;
        if (idle_only && connection->exchange != NULL) continue;
        connection->closing = true;
        transport_close(connection->transport, error_new(ERROR_CANCELED, "server is stopped"));
    }
}

void http1_server_drain(struct http1_server *server)
{
    cut(server, true);
}

void http1_server_disconnect(struct http1_server *server)
{
    cut(server, false);
}

static void on_drain_over(struct loop *loop, struct loop_timer *timer)
{
    (void)loop;
    cut(CONTAINER(timer, struct http1_server, drain), false);
}

struct http1_server *http1_server_new(struct loop *loop, const struct http1_server_config *config)
{
    struct http1_server *server = mem_zalloc(1, sizeof(*server));
    server->loop = loop;
    server->config = *config;
    if (server->config.header_timeout == 0) server->config.header_timeout = DEFAULT_HEADER_TIMEOUT;
    if (server->config.idle_timeout == 0) server->config.idle_timeout = server->config.header_timeout;
    if (server->config.logger == NULL) server->config.logger = &log_discard;
    server->settings = (llhttp_settings_t){
        .on_message_begin = on_message_begin,
        .on_url = on_url,
        .on_header_field = on_header_field,
        .on_header_value = on_header_value,
        .on_headers_complete = on_headers_complete,
        .on_body = on_body,
        .on_message_complete = on_message_complete,
        .on_chunk_extension_name = on_dropped,
        .on_chunk_extension_value = on_dropped,
    };
    server->drain.run = on_drain_over;
    server->closed.run = on_closed;
    server->date_second = -1;
    return server;
}

void http1_server_free(struct http1_server *server)
{
    if (server == NULL) return;
    assert(LIST_EMPTY(&server->connections));
    loop_timer_clear(server->loop, &server->drain);
    loop_defer_cancel(server->loop, &server->closed);
    free(server);
}

void http1_server_close(struct http1_server *server, int64_t drain, void (*done)(void *context),
                        void *context)
{
    assert(!server->closing);
    server->closing = true;
    server->done = done;
    server->done_context = context;
    cut(server, drain > 0);
    if (LIST_EMPTY(&server->connections))
        loop_defer(server->loop, &server->closed);
    else if (drain > 0)
        loop_timer_set(server->loop, &server->drain, clock_monotonic() + drain);
}

size_t http1_server_connections(const struct http1_server *server)
{
    return server->connection_count;
}
