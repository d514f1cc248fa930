/* The HTTP side of the gateway: converts requests to gRPC metadata and writes the responses. */
#include "server/http/gateway.h"

#include "base/memory.h"
#include "base/text.h"
#include "net/transport.h"
#include "server/conditions/conditions.h"
#include "server/http/gateway_call.h"
#include "server/http/gateway_websocket.h"

#include <stdio.h>
#include <stdlib.h>

/* Allows for JSON being larger than the message: base64 needs four bytes for three, and escapes up to six for
 * one. */
enum { BODY_FACTOR = 4 };

/* ---- responses ---- */

static const char json_type[] = "application/json";

static void mark_as_grpc(struct http_exchange *exchange)
{
    http_add_header(exchange, "Grpc-Metadata-Content-Type", "application/grpc");
}

static void respond(void *context, enum grpc_code code, struct bytes text, struct bytes body)
{
    struct http_exchange *exchange = context;
    if (code == GRPC_OK) mark_as_grpc(exchange);
    if (code == GRPC_UNAUTHENTICATED)
        http_add_header(exchange, "WWW-Authenticate", arena_string(http_exchange_arena(exchange), text));
    if (code == GRPC_UNAVAILABLE && api_error_by_text(text) == API_ERROR_UNFIT)
        http_drain_connection(exchange); /* a load balancer may give the next one to another member */
    http_respond(exchange, grpc_code_http_status(code), json_type, body);
}

static void respond_status(struct http_exchange *exchange, enum grpc_code code, const char *text)
{
    struct buf body = {0};
    gateway_write_status(&body, code, bytes_from_string(text));
    respond(exchange, code, bytes_from_string(text), buf_bytes(&body));
    buf_deinit(&body);
}

static void begin(void *context, enum grpc_code code, bool has_lines)
{
    if (code == GRPC_OK && has_lines) mark_as_grpc(context);
    http_begin(context, grpc_code_http_status(code), has_lines ? json_type : NULL);
}

static size_t line(void *context, struct bytes bytes)
{
    return http_send(context, bytes);
}

static size_t send_piece(void *context, struct bytes bytes, bool is_first, bool is_last)
{
    (void)is_last;
    if (!http_exchange_is_live(context)) return SIZE_MAX;
    if (is_first) begin(context, GRPC_OK, true);
    return http_send(context, bytes);
}

static void end(void *context)
{
    http_end(context);
}

static void set_paused(void *context, bool paused)
{
    if (paused)
        http_pause(context);
    else
        http_resume(context);
}

static const struct gateway_carrier http_carrier = {
    .respond = respond,
    .begin = begin,
    .line = line,
    .piece = send_piece,
    .end = end,
    .pause = set_paused,
};

/* ---- requests ---- */

static const struct bytes metadata_prefix = BYTES_LITERAL("grpc-metadata-");

/* Decodes a base64 header in place. If it is invalid, responds with an error and returns false. */
static bool decode_binary(struct http_exchange *exchange, struct bytes name, struct bytes *value)
{
    struct buf decoded = {0};
    bool ok = text_parse_base64(*value, &decoded);
    if (ok)
        *value = arena_copy(http_exchange_arena(exchange), buf_bytes(&decoded));
    else
        respond_status(exchange, GRPC_INVALID_ARGUMENT,
                       arena_printf(http_exchange_arena(exchange),
                                    "invalid binary header %.*s: illegal base64 data", (int)name.size,
                                    name.data));
    buf_deinit(&decoded);
    return ok;
}

/* Converts one header to metadata. Returns false if it has responded with an error. */
static bool take_header(struct http_exchange *exchange, const struct http_header *header,
                        struct grpc_metadata *metadata, size_t *count)
{
    struct bytes key = BYTES_EMPTY, value = header->value;
    if (bytes_equal(header->name, BYTES_LITERAL("authorization")) ||
        bytes_equal(header->name, BYTES_LITERAL("user-agent"))) {
        key = header->name;
    } else if (bytes_equal(header->name, BYTES_LITERAL("accept"))) {
        key = BYTES_LITERAL("grpcgateway-accept");
    } else if (bytes_starts_with(header->name, metadata_prefix)) {
        key = bytes_skip(header->name, metadata_prefix.size);
        bool binary = key.size > 4 && memcmp(key.data + key.size - 4, "-bin", 4) == 0;
        if (binary && !decode_binary(exchange, header->name, &value)) return false;
    }
    if (key.size > 0) metadata[(*count)++] = (struct grpc_metadata){.key = key, .value = value};
    return true;
}

static bool take_headers(struct http_exchange *exchange, struct gateway_call_config *config)
{
    const struct http_request *request = http_request(exchange);
    struct arena *arena = http_exchange_arena(exchange);
    struct grpc_metadata *metadata = arena_alloc(arena, (request->header_count + 2) * sizeof(*metadata));
    struct bytes timeout;
    int64_t nanoseconds = 0, now = clock_monotonic();
    if (http_request_header(exchange, "grpc-timeout", &timeout)) {
        struct buf ignored = {0};
        bool ok = grpc_timeout_parse(timeout, &nanoseconds, &ignored);
        buf_deinit(&ignored);
        if (!ok) {
            respond_status(exchange, GRPC_INVALID_ARGUMENT,
                           arena_printf(arena, "invalid grpc-timeout: %.*s", (int)timeout.size,
                                        timeout.data));
            return false;
        }
        config->deadline = nanoseconds > INT64_MAX - now ? INT64_MAX : now + nanoseconds;
    }
    for (size_t i = 0; i < request->header_count; i++)
        if (!take_header(exchange, &request->headers[i], metadata, &config->metadata_count)) return false;
    config->metadata = metadata;
    return true;
}

static const struct api_method *method_of(struct http_exchange *exchange)
{
    struct bytes path = http_request(exchange)->path;
    const uint8_t *slash = memchr(path.data + 1, '/', path.size - 1);
    size_t prefix = (size_t)(slash - path.data) + 1;
    return api_method_of_json_path(bytes_skip(path, prefix));
}

/* A client with a certificate might expect to act as the user whom it names. The gateway ignores
 * certificates, so like etcd it refuses such requests. */
static bool refuse_certificate(struct http_exchange *exchange)
{
    struct http_endpoints *endpoints = http_request(exchange)->context;
    struct transport *transport = http_exchange_transport(exchange);
    if (!endpoints->client_cert_auth || transport == NULL) return false;
    if (metric_gauge_read(&engine_node_metrics(endpoints->engine)->auth_enabled) == 0) return false;
    const char *name = transport_peer_common_name(transport);
    if (name == NULL || *name == '\0') return false;
    http_error(
        exchange, 400,
        "CommonName of client sending a request against gateway will be ignored and not used as expected");
    return true;
}

/* With ?readable, which etcd does not have, keys and values are text, as in the output of etcdctl -w json
 * --readable. */
static bool wants_text(struct http_exchange *exchange)
{
    struct bytes value;
    return http_query(exchange, "readable", 0, &value) && !bytes_equal(value, BYTES_LITERAL("false"));
}

static void on_request(struct http_exchange *exchange)
{
    struct http_endpoints *endpoints = http_request(exchange)->context;
    struct gateway_call_config config = {
        .carrier = &http_carrier,
        .context = exchange,
        .method = method_of(exchange),
        .server = endpoints->grpc,
        .loop = http_exchange_loop(exchange),
        .limit = endpoints->gateway_limit,
        .dialect = wants_text(exchange) ? JSON_READABLE : JSON_GATEWAY,
        .deadline = INT64_MAX,
        .transport = http_exchange_transport(exchange),
        .body_size = http_request(exchange)->content_length,
        .body_limit = BODY_FACTOR * endpoints->receive_limit,
    };
    bool is_websocket = gateway_wants_websocket(exchange);
    config.budget = is_websocket ? NULL : endpoints->budget;
    if (!endpoints->enable_gateway) {
        conditions_add_http_refusal("the member runs without --enable-grpc-gateway");
        http_error(exchange, 404, "404 page not found");
    } else if (refuse_certificate(exchange)) {
        conditions_add_http_refusal(
            "with authentication enabled, the gateway rejects certificates that have a common name");
    } else if (config.method == NULL) {
        conditions_add_http_refusal("the gateway has no such path");
        respond_status(exchange, GRPC_NOT_FOUND, "Not Found");
    } else if (!is_websocket && !http_method_is(exchange, "POST")) {
        conditions_add_http_refusal("the gateway accepts only POST");
        respond_status(exchange, GRPC_UNIMPLEMENTED, "Method Not Allowed");
    } else if (take_headers(exchange, &config)) {
        if (is_websocket)
            gateway_websocket_start(exchange, &config);
        else
            http_exchange_set_context(exchange, gateway_call_new(&config));
    }
}

static void on_body(struct http_exchange *exchange, struct bytes piece)
{
    struct gateway_call *call = http_exchange_context(exchange);
    if (call != NULL) gateway_call_body(call, piece);
}

static void on_end(struct http_exchange *exchange)
{
    struct gateway_call *call = http_exchange_context(exchange);
    if (call != NULL) gateway_call_body_end(call);
}

static void on_writable(struct http_exchange *exchange)
{
    struct gateway_call *call = http_exchange_context(exchange);
    if (call != NULL) gateway_call_writable(call);
}

static void on_close(struct http_exchange *exchange)
{
    gateway_call_free(http_exchange_context(exchange));
    http_exchange_set_context(exchange, NULL);
}

const struct http_handler gateway_handler = {
    .on_request = on_request,
    .on_body = on_body,
    .on_end = on_end,
    .on_writable = on_writable,
    .on_close = on_close,
    .body_limit = SIZE_MAX,
};
