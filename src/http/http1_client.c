/* A small HTTP/1.1 client: one connection and one request at a time. Handlers may call any function. If a
 * handler calls http1_client_free, the memory is freed in the next turn of the loop. */
#include "base/array.h"
#include "base/container.h"
#include "base/duration.h"
#include "base/list.h"
#include "base/memory.h"
#include "http/http1.h"
#include "net/address.h"

#include <assert.h>
#include <ctype.h>
#include <llhttp.h>
#include <stdio.h>
#include <stdlib.h>

#define DEFAULT_CONNECT_TIMEOUT (20 * SECOND)

struct http1_client_request {
    struct http1_client *client;
    const struct http1_client_handler *handler;
    void *context;
    struct buf head;   /* request line and headers, and the body unless it is streamed */
    struct chain body; /* streamed pieces that have not been written yet */
    bool stream_body, chunked, body_over;
    bool sent;     /* at least partly written to the connection */
    bool reused;   /* sent on a connection that had served other requests */
    bool answered; /* part of a response has arrived */
    bool high;
    bool is_head;
    bool is_safe; /* its method changes nothing at the server (RFC 9110, 9.2.1) */
    int status;   /* of the response */
    size_t gather_limit;
    struct buf gathered; /* response body */
    struct loop_timer timer;
    TAILQ_ENTRY(http1_client_request) link;
};

struct http1_client {
    struct loop *loop;
    char *address, *host, *server_name;
    const struct transport_security *security;
    int64_t connect_timeout;
    char *local_address; /* source address; NULL: chosen by the system */
    struct tunnel_proxy proxy;
    const struct transport_security *proxy_security;
    struct transport_connect *dialing;
    struct tunnel *tunnel; /* that is being opened */
    struct transport *transport;
    struct transport *closed; /* the last one, while its requests are told that it has closed */
    bool open;                /* the transport is open and in use */
    bool opened;              /* the current transport has completed its handshake */
    size_t served;            /* number of responses on this connection */
    TAILQ_HEAD(request_queue, http1_client_request) queue; /* the first request is the current one */
    struct loop_deferred work;
    llhttp_t parser;
    llhttp_settings_t settings;
    struct buf text; /* header names and values */
    struct http1_span {
        size_t name, name_size, value, value_size;
    } * spans;
    size_t span_count, span_capacity;
    bool in_value, in_headers, keep_alive;
    bool freed;
};

/* ---- ends of requests and connections ---- */

static void request_free(struct http1_client_request *request)
{
    loop_timer_clear(request->client->loop, &request->timer);
    buf_deinit(&request->head);
    chain_deinit(&request->body);
    buf_deinit(&request->gathered);
    free(request);
}

static void request_done(struct http1_client_request *request, const struct error *error)
{
    TAILQ_REMOVE(&request->client->queue, request, link);
    loop_timer_clear(request->client->loop, &request->timer);
    request->handler->on_done(request, error);
    request_free(request);
}

static void request_failed(struct http1_client_request *request, enum error_kind kind, const char *reason)
{
    struct error *error = error_new(kind, "%s", reason);
    request_done(request, error);
    error_free(error);
}

static void work_later(struct http1_client *client)
{
    loop_defer(client->loop, &client->work);
}

/* Closes the connection and ignores its further events. */
static void drop_connection(struct http1_client *client)
{
    client->open = false;
    if (client->transport != NULL) transport_close(client->transport, NULL);
}

static struct http1_client_request *current(const struct http1_client *client)
{
    struct http1_client_request *first = TAILQ_FIRST(&client->queue);
    return first != NULL && first->sent ? first : NULL;
}

/* ---- parser callbacks ---- */

static int on_message_begin(llhttp_t *parser)
{
    struct http1_client *client = parser->data;
    buf_clear(&client->text);
    client->span_count = 0;
    client->in_value = false;
    client->in_headers = true;
    return 0;
}

static bool text_add(struct http1_client *client, const char *at, size_t size)
{
    if (client->text.size + size > HTTP1_HEADER_LIMIT) return false;
    buf_append(&client->text, at, size);
    return true;
}

static int on_header_field(llhttp_t *parser, const char *at, size_t size)
{
    struct http1_client *client = parser->data;
    if (!client->in_headers) return 0;
    if (client->in_value || client->span_count == 0) {
        if (client->span_count == HTTP1_HEADERS_MAX) return HPE_USER;
        ARRAY_RESERVE(client->spans, client->span_capacity, client->span_count + 1);
        client->spans[client->span_count++] = (struct http1_span){.name = client->text.size};
        client->in_value = false;
    }
    client->spans[client->span_count - 1].name_size += size;
    return text_add(client, at, size) ? 0 : HPE_USER;
}

static int on_header_value(llhttp_t *parser, const char *at, size_t size)
{
    struct http1_client *client = parser->data;
    if (!client->in_headers) return 0;
    struct http1_span *span = &client->spans[client->span_count - 1];
    if (!client->in_value) span->value = client->text.size;
    client->in_value = true;
    span->value_size += size;
    return text_add(client, at, size) ? 0 : HPE_USER;
}

static void report_response(struct http1_client *client, struct http1_client_request *request)
{
    size_t count = client->span_count;
    struct http_header *headers = mem_alloc((count + 1) * sizeof(*headers));
    for (size_t i = 0; i < count; i++) {
        const struct http1_span *span = &client->spans[i];
        for (size_t j = 0; j < span->name_size; j++) {
            client->text.data[span->name + j] = (uint8_t)tolower(client->text.data[span->name + j]);
        }
        headers[i].name = bytes_of(client->text.data + span->name, span->name_size);
        headers[i].value = bytes_of(client->text.data + span->value, span->value_size);
    }
    request->handler->on_response(request, request->status, headers, count);
    free(headers);
}

static int on_headers_complete(llhttp_t *parser)
{
    struct http1_client *client = parser->data;
    struct http1_client_request *request = current(client);
    client->in_headers = false;
    if (request == NULL || parser->status_code < 100) return -1;
    parser->upgrade = 0;
    if (parser->status_code < 200) return 1; /* an interim response has no body, whatever its headers say */
    bool is_head = request->is_head;
    request->status = (int)parser->status_code;
    if (request->handler->on_response != NULL) report_response(client, request);
    if (!client->open) return HPE_PAUSED;
    return is_head ? 1 : 0;
}

static int on_body(llhttp_t *parser, const char *at, size_t size)
{
    struct http1_client *client = parser->data;
    struct http1_client_request *request = current(client);
    if (request == NULL) return HPE_USER;
    if (request->handler->on_body != NULL)
        request->handler->on_body(request, bytes_of(at, size));
    else if (request->gathered.size + size <= request->gather_limit)
        buf_append(&request->gathered, at, size);
    request = client->open ? current(client) : NULL;
    return request == NULL ? HPE_PAUSED : HPE_OK;
}

static int on_message_complete(llhttp_t *parser)
{
    struct http1_client *client = parser->data;
    if (parser->status_code < 200) return 0;
    client->keep_alive = llhttp_should_keep_alive(parser) != 0;
    return HPE_PAUSED;
}

/* ---- sending ---- */

static void put(struct http1_client *client, struct bytes bytes)
{
    chain_append(transport_output(client->transport), bytes);
}

static void put_piece(struct http1_client_request *request, struct bytes piece)
{
    struct http1_client *client = request->client;
    char line[32];
    if (request->chunked) {
        int length = snprintf(line, sizeof(line), "%zx\r\n", piece.size);
        put(client, bytes_of(line, (size_t)length));
    }
    put(client, piece);
    if (request->chunked) put(client, BYTES_LITERAL("\r\n"));
}

static void put_body(struct http1_client_request *request)
{
    while (request->body.size > 0) {
        struct bytes front = chain_front(&request->body);
        put_piece(request, front);
        chain_consume(&request->body, front.size);
    }
    if (request->body_over && request->chunked) {
        put(request->client, BYTES_LITERAL("0\r\n\r\n"));
        request->chunked = false; /* the last chunk has been written */
    }
    transport_flush_later(request->client->transport);
}

static void send_next(struct http1_client *client)
{
    struct http1_client_request *request = TAILQ_FIRST(&client->queue);
    if (request == NULL || request->sent) return;
    request->sent = true;
    request->reused = client->served > 0;
    llhttp_init(&client->parser, HTTP_RESPONSE, &client->settings);
    client->parser.data = client;
    put(client, buf_bytes(&request->head));
    put_body(request);
}

/* ---- the connection ---- */

static void on_open(void *context)
{
    struct http1_client *client = context;
    client->open = client->opened = true;
    work_later(client);
}

/* more: the server sent unexpected bytes after the response. */
static void response_complete(struct http1_client *client, bool more)
{
    struct http1_client_request *request = current(client);
    client->served++;
    bool whole = !request->stream_body || request->body_over;
    if (!client->keep_alive || !whole || more) drop_connection(client);
    request_done(request, NULL);
    work_later(client);
}

static void protocol_failed(struct http1_client *client, const char *reason)
{
    struct http1_client_request *request = current(client);
    drop_connection(client);
    if (request != NULL) request_failed(request, ERROR_OTHER, reason);
    work_later(client);
}

static void client_input(struct http1_client *client, struct bytes input)
{
    const char *at = (const char *)input.data;
    enum llhttp_errno code =
        input.size == 0 ? llhttp_finish(&client->parser) : llhttp_execute(&client->parser, at, input.size);
    if (!client->open) return;
    if (code == HPE_PAUSED) {
        bool more = input.size > 0 && llhttp_get_error_pos(&client->parser) < at + input.size;
        llhttp_resume(&client->parser);
        response_complete(client, more);
    } else if (code != HPE_OK) {
        bool is_foreign = code == HPE_INVALID_CONSTANT || code == HPE_CB_HEADERS_COMPLETE;
        protocol_failed(client, code == HPE_INVALID_EOF_STATE ? "unexpected EOF"
                                : is_foreign                  ? "malformed HTTP response"
                                                              : llhttp_get_error_reason(&client->parser));
    }
}

static void on_read(void *context, struct bytes bytes)
{
    struct http1_client *client = context;
    if (!client->open) return;
    struct http1_client_request *request = current(client);
    if (request == NULL) {
        drop_connection(client); /* no request is pending, so the data is unexpected */
        return;
    }
    request->answered = true;
    client_input(client, bytes);
}

static void on_drain(void *context)
{
    work_later(context);
}

/* Fails all requests. Retrying is left to the callers, who know how long to wait. */
static void connect_failed(struct http1_client *client, const struct error *error)
{
    struct http1_client_request *request;
    while ((request = TAILQ_FIRST(&client->queue)) != NULL) request_done(request, error);
}

static void end_requests(struct http1_client *client, const struct error *error)
{
    bool was_open = client->open;
    if (!client->opened && !client->freed) {
        struct error *end = error == NULL ? error_new(ERROR_UNAVAILABLE, "EOF") : NULL;
        connect_failed(client, error == NULL ? end : error);
        error_free(end);
        work_later(client);
        return;
    }
    struct http1_client_request *request = current(client);
    if (was_open && request != NULL && error == NULL && request->answered) {
        client_input(client, BYTES_EMPTY); /* the closed connection ends a response without a length */
        request = client->open ? current(client) : NULL;
    }
    client->open = false;
    if (request != NULL && request->is_safe && request->reused && !request->answered) {
        request->sent = false; /* the server may have closed the connection as idle: try a new one */
        request->reused = false;
        client->served = 0;
    } else if (request != NULL) {
        if (error == NULL)
            request_failed(request, ERROR_UNAVAILABLE, "EOF");
        else
            request_done(request, error);
    }
    client->served = 0;
    work_later(client);
}

static void on_close(void *context, const struct error *error)
{
    struct http1_client *client = context;
    client->closed = client->transport;
    client->transport = NULL;
    end_requests(client, error);
    client->closed = NULL;
}

static const struct transport_handler client_transport_handler = {
    .on_open = on_open,
    .on_read = on_read,
    .on_drain = on_drain,
    .on_close = on_close,
};

/* The transport leads to the server, or to a proxy that forwards requests. */
static void use(struct http1_client *client, struct transport *transport)
{
    const struct transport_security *security = client->security;
    if (security != NULL) transport = security->secure(security->context, transport, client->server_name);
    client->transport = transport;
    client->opened = false;
    client->served = 0;
    transport_set_handler(transport, &client_transport_handler, client);
    if (transport_is_open(transport))
        on_open(client);
    else
        transport_start(transport);
}

static void on_tunnel(void *context, struct transport *transport, struct error *error)
{
    struct http1_client *client = context;
    client->tunnel = NULL;
    if (error == NULL)
        use(client, transport);
    else
        connect_failed(client, error);
    error_free(error);
}

static struct transport *secure_to_proxy(const struct http1_client *client, struct transport *transport)
{
    const struct transport_security *security = client->proxy_security;
    char *host = NULL, *port = NULL;
    error_free(address_split(client->proxy.address, &host, &port));
    transport = security->secure(security->context, transport, host);
    free(host);
    free(port);
    return transport;
}

/* An HTTP proxy forwards plain requests, which contain the whole URL (build_head). For all others the proxy
 * has to open a tunnel. */
static bool is_forwarded(const struct http1_client *client)
{
    return client->security == NULL && !client->proxy.is_for_tunnels_only &&
           (client->proxy.kind == TUNNEL_HTTP || client->proxy.kind == TUNNEL_HTTPS);
}

static void on_dialed(void *context, struct transport *transport, struct error *error)
{
    struct http1_client *client = context;
    client->dialing = NULL;
    if (error != NULL) {
        if (client->proxy.kind != TUNNEL_NONE) error = tunnel_blame_proxy(error, client->address);
        connect_failed(client, error);
        error_free(error);
        return;
    }
    if (client->proxy.kind == TUNNEL_HTTPS) transport = secure_to_proxy(client, transport);
    if (client->proxy.kind == TUNNEL_NONE || is_forwarded(client))
        use(client, transport);
    else
        client->tunnel = tunnel_open(transport, &client->proxy, client->address, on_tunnel, client);
}

static void client_destroy(struct http1_client *client)
{
    assert(TAILQ_EMPTY(&client->queue) && client->transport == NULL);
    loop_defer_cancel(client->loop, &client->work);
    free(client->local_address);
    tunnel_proxy_deinit(&client->proxy);
    free(client->address);
    free(client->host);
    free(client->server_name);
    free(client->spans);
    buf_deinit(&client->text);
    free(client);
}

static void tell_writable(struct http1_client_request *request)
{
    if (transport_pending(request->client->transport) >= HTTP_SEND_LOW) return;
    request->high = false;
    if (request->handler->on_writable != NULL) request->handler->on_writable(request);
}

static void dial(struct http1_client *client)
{
    const char *address = client->proxy.kind == TUNNEL_NONE ? client->address : client->proxy.address;
    client->dialing = transport_connect(client->loop, address, client->connect_timeout, on_dialed, client);
    if (client->local_address != NULL) transport_connect_from(client->dialing, client->local_address);
}

static void on_work(struct loop *loop, struct loop_deferred *deferred)
{
    (void)loop;
    struct http1_client *client = CONTAINER(deferred, struct http1_client, work);
    if (client->freed) {
        if (client->transport == NULL) client_destroy(client);
        return;
    }
    struct http1_client_request *request = TAILQ_FIRST(&client->queue);
    if (request == NULL) return;
    if (client->open) {
        if (!request->sent) send_next(client);
        if (request->high) tell_writable(request);
    } else if (client->transport == NULL && client->dialing == NULL && client->tunnel == NULL) {
        dial(client);
    }
}

/* ---- public functions ---- */

struct http1_client *http1_client_new(struct loop *loop, const struct http1_client_config *config)
{
    struct http1_client *client = mem_zalloc(1, sizeof(*client));
    client->loop = loop;
    client->address = mem_strdup(config->address);
    bool local = address_unix_path(config->address) != NULL;
    client->host = mem_strdup(config->host != NULL ? config->host : local ? "localhost" : config->address);
    client->security = config->security;
    if (config->proxy != NULL) client->proxy = tunnel_proxy_copy(config->proxy);
    client->proxy_security = config->proxy_security;
    if (config->server_name != NULL) {
        client->server_name = mem_strdup(config->server_name);
    } else {
        char *host = NULL, *port = NULL;
        struct error *error = local ? NULL : address_split(config->address, &host, &port);
        error_free(error);
        if (host != NULL) host[strcspn(host, "%")] = 0; /* a certificate names no zone */
        client->server_name = host != NULL ? host : mem_strdup("localhost");
        free(port);
    }
    client->connect_timeout =
        config->connect_timeout == 0 ? DEFAULT_CONNECT_TIMEOUT : config->connect_timeout;
    client->work.run = on_work;
    client->settings = (llhttp_settings_t){
        .on_message_begin = on_message_begin,
        .on_header_field = on_header_field,
        .on_header_value = on_header_value,
        .on_headers_complete = on_headers_complete,
        .on_body = on_body,
        .on_message_complete = on_message_complete,
    };
    TAILQ_INIT(&client->queue);
    return client;
}

void http1_client_connect_from(struct http1_client *client, const char *local_address)
{
    free(client->local_address);
    client->local_address = mem_strdup(local_address);
}

bool http1_client_is_idle(const struct http1_client *client)
{
    return TAILQ_EMPTY(&client->queue);
}

void http1_client_free(struct http1_client *client)
{
    if (client == NULL) return;
    assert(!client->freed);
    client->freed = true;
    drop_connection(client);
    if (client->dialing != NULL) transport_connect_cancel(client->dialing);
    client->dialing = NULL;
    if (client->tunnel != NULL) tunnel_cancel(client->tunnel);
    client->tunnel = NULL;
    struct http1_client_request *request;
    while ((request = TAILQ_FIRST(&client->queue)) != NULL) {
        request_failed(request, ERROR_CANCELED, "the client is closing");
    }
    work_later(client);
}

static void on_deadline(struct loop *loop, struct loop_timer *timer)
{
    (void)loop;
    struct http1_client_request *request = CONTAINER(timer, struct http1_client_request, timer);
    struct http1_client *client = request->client;
    if (request->sent) drop_connection(client);

    bool awaits_proxy =
        client->tunnel != NULL || (client->dialing != NULL && client->proxy.kind != TUNNEL_NONE);
    struct error *error = awaits_proxy ? tunnel_error(&client->proxy, client->address, "i/o timeout")
                                       : error_new(ERROR_TIMEOUT, "context deadline exceeded");
    request_done(request, error);
    error_free(error);
    work_later(client);
}

static void build_head(struct http1_client_request *request, const struct http1_client_options *options)
{
    const struct http1_client *client = request->client;
    struct buf *head = &request->head;
    buf_printf(head, "%s %s%s%s HTTP/1.1\r\nHost: %s\r\n", options->method,
               is_forwarded(client) ? "http://" : "", is_forwarded(client) ? client->address : "",
               options->target, client->host);
    if (is_forwarded(client)) tunnel_authorize(head, &client->proxy);
    for (size_t i = 0; i < options->header_count; i++) {
        buf_append_bytes(head, options->headers[i].name);
        buf_append_string(head, ": ");
        buf_append_bytes(head, options->headers[i].value);
        buf_append_string(head, "\r\n");
    }
    bool has_body = strcmp(options->method, "GET") != 0 && strcmp(options->method, "HEAD") != 0;
    if (options->stream_body && options->body_size < 0) {
        request->chunked = true;
        buf_append_string(head, "Transfer-Encoding: chunked\r\n");
    } else if (options->stream_body) {
        buf_printf(head, "Content-Length: %lld\r\n", (long long)options->body_size);
    } else if (has_body || options->body.size > 0) {
        buf_printf(head, "Content-Length: %zu\r\n", options->body.size);
    }
    buf_append_string(head, "\r\n");
    if (options->stream_body)
        chain_append(&request->body, options->body);
    else
        buf_append_bytes(head, options->body);
}

struct http1_client_request *http1_client_request(struct http1_client *client,
                                                  const struct http1_client_options *options)
{
    assert(!client->freed && options->handler->on_done != NULL);
    struct http1_client_request *request = mem_zalloc(1, sizeof(*request));
    request->client = client;
    request->handler = options->handler;
    request->context = options->context;
    request->stream_body = options->stream_body;
    request->gather_limit = options->gather_limit;
    request->is_head = strcmp(options->method, "HEAD") == 0;
    request->is_safe = (request->is_head || strcmp(options->method, "GET") == 0) && !options->stream_body;
    request->timer.run = on_deadline;
    build_head(request, options);
    if (options->deadline != 0 && options->deadline != INT64_MAX) {
        loop_timer_set(client->loop, &request->timer, options->deadline);
    }
    TAILQ_INSERT_TAIL(&client->queue, request, link);
    work_later(client);
    return request;
}

void *http1_client_request_context(const struct http1_client_request *request)
{
    return request->context;
}

int http1_client_request_status(const struct http1_client_request *request)
{
    return request->status;
}

struct transport *http1_client_transport(const struct http1_client_request *request)
{
    const struct http1_client *client = request->client;
    return client->transport != NULL ? client->transport : client->closed;
}

struct validity http1_client_certificate_validity(const struct http1_client_request *request)
{
    struct transport *transport = http1_client_transport(request);
    return transport == NULL ? (struct validity){0} : transport_peer_certificate_validity(transport);
}

struct bytes http1_client_request_body(const struct http1_client_request *request)
{
    return buf_bytes(&request->gathered);
}

size_t http1_client_send(struct http1_client_request *request, struct blob *piece)
{
    assert(request->stream_body && !request->body_over);
    chain_append_blob(&request->body, piece, blob_bytes(piece));
    if (request->sent && request->client->open) put_body(request);
    size_t pending = request->body.size;
    if (request->sent && request->client->open) pending = transport_pending(request->client->transport);
    if (pending >= HTTP_SEND_HIGH) request->high = true;
    if (request->high) work_later(request->client);
    return pending;
}

void http1_client_send_end(struct http1_client_request *request)
{
    assert(request->stream_body);
    request->body_over = true;
    if (request->sent && request->client->open) put_body(request);
}

void http1_client_cancel(struct http1_client_request *request)
{
    struct http1_client *client = request->client;
    if (request->sent) drop_connection(client);
    request_failed(request, ERROR_CANCELED, "canceled");
    work_later(client);
}
