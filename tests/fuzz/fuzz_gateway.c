/* Arbitrary bytes from a client of the JSON gateway over HTTP/1, including websockets. The input determines
 * the sizes of the pieces, whether the methods answer at once, late, often or never, and whether the client
 * reads at once or only at the end.
 *
 * Nothing may crash, and a long response goes on until it is complete. After the connection has ended, all calls must have ended and all slots must be free. */
#include "base/duration.h"
#include "grpc/port.h"
#include "server/http/gateway.h"
#include "server/http/gateway_limit.h"
#include "server/http/gateway_websocket.h"
#include "tests/fuzz/fuzz.h"
#include "tests/unit/transport_memory.h"

enum { SLOTS = 2, MESSAGES_MAX = 50, PIECES = 3, PIECE_SIZE = 1 << 16, QUIET_TURNS = 4 };

static size_t open_calls, pieces_left;
static bool is_flooding;

static void on_open(struct grpc_call *call)
{
    (void)call;
    open_calls++;
}

static void on_close(struct grpc_call *call)
{
    if (grpc_call_method(call)->kind == GRPC_SERVER_STREAM) is_flooding = false;
    open_calls--;
}

/* Empty bytes are a valid message of any type. */
static void reply(struct grpc_call *call, struct bytes message)
{
    (void)message;
    grpc_call_reply(call, blob_from(BYTES_EMPTY));
}

static void refuse(struct grpc_call *call, struct bytes message)
{
    grpc_call_fail(call, GRPC_UNAUTHENTICATED, "\"%zu\r\n", message.size);
}

static void ignore(struct grpc_call *call, struct bytes message)
{
    (void)call, (void)message;
}

static void echo(struct grpc_call *call, struct bytes message)
{
    (void)message;
    for (int i = 0; i < MESSAGES_MAX; i++) grpc_call_send_blob(call, blob_from(BYTES_EMPTY));
}

static void echo_slowly(struct grpc_call *call, struct bytes message)
{
    echo(call, message);
    grpc_call_pause(call);
    grpc_call_resume(call);
}

static void finish(struct grpc_call *call)
{
    grpc_call_finish(call, GRPC_OK, BYTES_EMPTY);
}

/* A connection has one call at a time. */
static void send_pieces(struct grpc_call *call)
{
    static const uint8_t piece[4 + PIECE_SIZE] = {0x1a, 0x80, 0x80, 0x04}; /* SnapshotResponse.blob */
    for (size_t pending = 0; pieces_left > 0 && pending < GRPC_SEND_HIGH;) {
        pieces_left--;
        pending = grpc_call_send_blob(call, blob_from(bytes_of(piece, sizeof(piece))));
    }
    if (pieces_left == 0) finish(call);
}

static void flood(struct grpc_call *call, struct bytes message)
{
    (void)message;
    is_flooding = true;
    pieces_left = PIECES;
    send_pieces(call);
}

#define METHOD(service_, name_, kind_, ...)                                                                  \
    &(const struct grpc_method)                                                                              \
    {                                                                                                        \
        .service = "etcdserverpb." service_, .name = (name_), .kind = (kind_), .on_open = on_open,           \
        .on_close = on_close, __VA_ARGS__                                                                    \
    }

static const struct grpc_method *const methods[] = {
    METHOD("KV", "Put", GRPC_UNARY, .on_message = reply),
    METHOD("KV", "Range", GRPC_UNARY, .on_message = refuse),
    METHOD("KV", "Txn", GRPC_UNARY, .on_message = ignore),
    METHOD("Watch", "Watch", GRPC_BIDI, .on_message = echo),
    METHOD("Lease", "LeaseKeepAlive", GRPC_BIDI, .on_message = echo_slowly, .on_half_close = finish),
    METHOD("Maintenance", "Snapshot", GRPC_SERVER_STREAM, .on_message = flood, .on_writable = send_pieces),
};

static const struct http_route routes[] = {
    {.path = "/v3/", .prefix = true, .handler = &gateway_handler},
    {.path = "/v3beta/", .prefix = true, .handler = &gateway_handler},
};

static void set_flag(void *context)
{
    *(bool *)context = true;
}

static void forget_transport(void *context)
{
    *(struct transport **)context = NULL;
}

static void read_everything(struct loop *loop, struct transport *const *transport)
{
    if (*transport != NULL) transport_memory_limit(*transport, SIZE_MAX);
    uint64_t written = 0;
    for (int quiet = 0; quiet < QUIET_TURNS && *transport != NULL; quiet++) {
        if ((*transport)->bytes_written > written) quiet = 0;
        written = (*transport)->bytes_written;
        loop_run_once(loop, 0);
    }
}

static void play(struct loop *loop, struct port *port, const uint8_t *data, size_t size)
{
    struct transport *transport = transport_memory_new(loop);
    transport->on_free = forget_transport;
    transport->on_free_context = &transport;
    if ((data[0] & 0x80) != 0) transport_memory_limit(transport, 1000);
    port_accept(port, transport);
    size_t step = 1 + (data[0] & 0x7f);
    for (size_t at = 1; at < size; at += step) {
        if (transport == NULL || !transport_is_open(transport)) break;
        if (transport->reading)
            transport_memory_feed(transport, bytes_of(data + at, size - at < step ? size - at : step));
        loop_run_once(loop, 0);
    }
    read_everything(loop, &transport);
    FUZZ_CHECK(!is_flooding);
    if (transport != NULL && transport->state < TRANSPORT_CLOSING) transport_close(transport, NULL);
    while (transport != NULL) loop_run_once(loop, SECOND);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    if (size < 1) return 0;
    struct loop *loop = loop_new();
    struct grpc_server_config config = {.methods = methods,
                                        .method_count = sizeof(methods) / sizeof(methods[0])};
    struct http_endpoints endpoints = {.web_pages = {.origins = "http://a", .hosts = "*"},
                                       .enable_gateway = true,
                                       .grpc = grpc_server_new(loop, &config),
                                       .receive_limit = 500,
                                       .gateway_limit = gateway_limit_new(SLOTS)};
    struct http_router router = {.routes = routes, .route_count = 2, .context = &endpoints};
    struct http1_server *server = http1_server_new(loop, &(struct http1_server_config){0});
    struct port port = {.http = server, .router = &router};
    bool done = false, served = false;
    open_calls = 0;
    play(loop, &port, data, size);
    FUZZ_CHECK(open_calls == 0);
    port_close(&port);
    gateway_websockets_close(&endpoints);
    grpc_server_close(endpoints.grpc, 0, set_flag, &served);
    http1_server_close(server, 0, set_flag, &done);
    while (!done || !served) loop_run_once(loop, SECOND);
    http1_server_free(server);
    grpc_server_free(endpoints.grpc);
    gateway_limit_free(endpoints.gateway_limit); /* fails if a slot is still in use */
    loop_free(loop);
    return 0;
}

#define UPGRADE                                                                                              \
    " HTTP/1.1\r\nHost: h\r\nConnection: upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Version: "           \
    "13\r\nSec-WebSocket-Key: x\r\n\r\n"

bool fuzz_seed(size_t number, struct buf *out)
{
    static const char *const seeds[] = {
        "\x20POST /v3/kv/put HTTP/1.1\r\nHost: h\r\nContent-Length: "
        "25\r\n\r\n{\"key\":\"Zm9v\",\"lease\":\"1\"}"
        "POST /v3/kv/range HTTP/1.1\r\nHost: h\r\nGrpc-Timeout: 1n\r\nGrpc-Metadata-X-Bin: "
        "YQ\r\nContent-Length: 2\r\n\r\n{}"
        "GET /v3/kv/put HTTP/1.1\r\nHost: h\r\n\r\nPOST /v3/kv/x HTTP/1.1\r\nHost: h\r\n\r\n",
        "\x85POST /v3/watch HTTP/1.1\r\nHost: h\r\nTransfer-Encoding: "
        "chunked\r\n\r\n18\r\n{\"create_request\":{}}"
        "    \r\n17\r\n{\"progress_request\":{}}\r\n3\r\n[1]\r\n0\r\n\r\n",
        "\x7fPOST /v3/lease/keepalive HTTP/1.1\r\nHost: h\r\nContent-Length: "
        "20\r\n\r\n{\"ID\":1}{\"ID\":\"2\"}5 "
        "POST /v3/kv/txn HTTP/1.1\r\nHost: h\r\nGrpc-Timeout: 5m\r\nContent-Length: 0\r\n\r\n",
        "\x11GET /v3/watch HTTP/1.1\r\nHost: h\r\nOrigin: http://a\r\nConnection: Upgrade\r\nUpgrade: "
        "websocket\r\n"
        "Cookie: a=b; token=x\r\nSec-WebSocket-Version: 13\r\nSec-WebSocket-Key: "
        "dGhlIHNhbXBsZSBub25jZQ==\r\n\r\n"
        "\x81\x85\x01\x01\x01\x01zz{}|"
        "\x89\x82\x01\x01\x01\x01hi\x01\x81\x01\x01\x01\x01z\x80\x81\x01\x01\x01\x01|"
        "\x88\x82\x01\x01\x01\x01\x02\xe9",
        "\x40GET /v3/kv/put HTTP/1.1\r\nHost: h\r\nConnection: keep-alive, Upgrade\r\nUpgrade: websocket\r\n"
        "Sec-WebSocket-Protocol: Bearer, x\r\nSec-WebSocket-Version: 13\r\nSec-WebSocket-Key: x\r\n\r\n"
        "\x81\x82\x01\x01\x01\x01z|",
        "\x7fGET /v3/maintenance/snapshot" UPGRADE "\x81\x82\x01\x01\x01\x01z|",
        "\xffGET /v3/maintenance/snapshot" UPGRADE "\x81\x82\x01\x01\x01\x01z|\x8a\x80\x01\x01\x01\x01",
        "\x7fGET /v3/lease/keepalive" UPGRADE "\x81\x87\x01\x01\x01\x01z|z|z|[\x81\x82\x01\x01\x01\x01z|",
        "\xffPOST /v3/maintenance/snapshot HTTP/1.1\r\nHost: h\r\n\r\nPOST /v3/maintenance/snapshot "
        "HTTP/1.1\r\nHost: h\r\n\r\n",
    };
    if (number >= sizeof(seeds) / sizeof(seeds[0])) return false;
    buf_append_string(out, seeds[number]);
    return true;
}
