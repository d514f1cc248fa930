/* Arbitrary bytes from an HTTP/2 client of the gRPC server, in pieces whose sizes the input determines.
 * Nothing may crash, a paused request gets no input, and every call must be closed after the connection has ended. The first byte determines
 * whether the client's preface and SETTINGS are sent first. Without them, nghttp2 refuses almost
 * everything. */
#include "base/duration.h"
#include "grpc/grpc_server.h"
#include "http/http.h"
#include "tests/fuzz/fuzz.h"
#include "tests/fuzz/grpc_seeds.h"
#include "tests/unit/transport_memory.h"

#include <nghttp2/nghttp2.h>

enum { RECEIVE_LIMIT = 1000, SEND_LIMIT = 100 };

static size_t opened, closed;
/* These are resumed after the next piece of input. */
static struct grpc_call *paused_call;
static struct http_exchange *paused_exchange;

static void on_open(struct grpc_call *call)
{
    opened++;
    size_t count;
    const struct grpc_metadata *metadata = grpc_call_metadata_all(call, &count);
    for (size_t i = 0; i < count; i++) FUZZ_CHECK(metadata[i].key.size > 0);
}

static void on_message(struct grpc_call *call, struct bytes message)
{
    FUZZ_CHECK(call != paused_call && message.size <= RECEIVE_LIMIT);
    if (grpc_call_method(call)->kind == GRPC_BIDI && paused_call == NULL)
        grpc_call_pause(paused_call = grpc_call_ref(call));
    grpc_call_send_blob(call, blob_from(message));
    if (grpc_call_method(call)->kind == GRPC_UNARY) grpc_call_finish(call, GRPC_OK, BYTES_EMPTY);
}

static void on_half_close(struct grpc_call *call)
{
    grpc_call_finish(call, GRPC_OK, BYTES_EMPTY);
}

static void on_close(struct grpc_call *call)
{
    (void)call;
    closed++;
}

static const struct grpc_method unary = {.service = "t.T",
                                         .name = "U",
                                         .kind = GRPC_UNARY,
                                         .on_open = on_open,
                                         .on_message = on_message,
                                         .on_close = on_close};
static const struct grpc_method bidi = {.service = "t.T",
                                        .name = "B",
                                        .kind = GRPC_BIDI,
                                        .on_open = on_open,
                                        .on_message = on_message,
                                        .on_half_close = on_half_close,
                                        .on_close = on_close};
static const struct grpc_method *const methods[] = {&unary, &bidi};

static void answer(struct http_exchange *exchange)
{
    http_respond(exchange, 200, NULL, http_body(exchange));
}

static void begin_stream(struct http_exchange *exchange)
{
    http_begin(exchange, 200, NULL);
}

static void echo_piece(struct http_exchange *exchange, struct bytes piece)
{
    FUZZ_CHECK(exchange != paused_exchange);
    if (paused_exchange == NULL) http_pause(paused_exchange = http_exchange_ref(exchange));
    http_send(exchange, piece);
}

static const struct http_handler whole = {.on_end = answer};
static const struct http_handler streamed = {.on_request = begin_stream,
                                             .on_body = echo_piece,
                                             .on_end = http_end};
static const struct http_handler aborted = {.on_request = begin_stream,
                                            .on_body = echo_piece,
                                            .on_end = http_abort};
static const struct http_route routes[] = {{.path = "/s", .handler = &streamed},
                                           {.path = "/a", .handler = &aborted}};
static const struct http_router router = {.routes = routes, .route_count = 2, .fallback = &whole};

static void resume(void)
{
    if (paused_call != NULL) {
        grpc_call_resume(paused_call);
        grpc_call_unref(paused_call);
    }
    if (paused_exchange != NULL) {
        http_resume(paused_exchange);
        http_exchange_unref(paused_exchange);
    }
    paused_call = NULL;
    paused_exchange = NULL;
}

static const char preface[] = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\4\0\0\0\0\0";

static void set_flag(void *context)
{
    *(bool *)context = true;
}

static void feed(struct loop *loop, struct transport **transport, struct bytes bytes)
{
    if (*transport == NULL || !transport_is_open(*transport) || !(*transport)->reading) return;
    transport_memory_feed(*transport, bytes);
    resume();
    loop_run_once(loop, 0);
}

static void on_free(void *context)
{
    *(struct transport **)context = NULL;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    if (size < 2) return 0;
    opened = closed = 0;
    struct loop *loop = loop_new();
    const struct grpc_server_config config = {.methods = methods,
                                              .method_count = 2,
                                              .receive_limit = RECEIVE_LIMIT,
                                              .send_limit = SEND_LIMIT,
                                              .max_concurrent_streams = 20};
    struct grpc_server *server = grpc_server_new(loop, &config);
    struct transport *transport = transport_memory_new(loop);
    transport->on_free = on_free;
    transport->on_free_context = &transport;
    grpc_server_accept(server, transport, BYTES_EMPTY, (data[0] & 2) != 0 ? &router : NULL);
    if ((data[0] & 1) == 0) feed(loop, &transport, bytes_of(preface, sizeof(preface) - 1));
    size_t step = 1 + data[1];
    for (size_t at = 2; at < size; at += step) {
        feed(loop, &transport, bytes_of(data + at, size - at < step ? size - at : step));
    }
    bool done = false;
    grpc_server_close(server, 0, set_flag, &done);
    while (!done) {
        resume();
        loop_run_once(loop, SECOND);
    }
    resume();
    FUZZ_CHECK(opened == closed);
    grpc_server_free(server);
    loop_free(loop);
    return 0;
}

/* ---- seeds: what a client session makes of a few calls ---- */

enum { SEED_CALLS = 3 };

struct seed {
    const char *method, *path, *type, *encoding;
    size_t size;
};

static int frames_left[SEED_CALLS];

static ssize_t read_body(nghttp2_session *session, int32_t stream_id, uint8_t *buffer, size_t length,
                         uint32_t *flags, nghttp2_data_source *source, void *user_data)
{
    (void)session;
    (void)user_data;
    (void)length;
    int *left = &frames_left[stream_id / 2];
    bytes_copy(buffer, buf_bytes(source->ptr));
    if (--*left == 0) *flags |= NGHTTP2_DATA_FLAG_EOF;
    return (ssize_t)buf_bytes(source->ptr).size;
}

static void submit(nghttp2_session *session, const struct seed *seed, struct buf *body)
{
    const char *const headers[][2] = {
        {":method", seed->method},        {":scheme", "http"}, {":path", seed->path},    {":authority", "h"},
        {"content-type", seed->type},     {"te", "trailers"},  {"grpc-timeout", "100m"}, {"x-bin", "AAEC"},
        {"grpc-encoding", seed->encoding}};
    nghttp2_nv values[9];
    for (size_t i = 0; i < 9; i++) {
        values[i] = (nghttp2_nv){.name = (uint8_t *)(uintptr_t)headers[i][0],
                                 .value = (uint8_t *)(uintptr_t)headers[i][1],
                                 .namelen = strlen(headers[i][0]),
                                 .valuelen = strlen(headers[i][1])};
    }
    nghttp2_data_provider provider = {.source.ptr = body, .read_callback = read_body};
    FUZZ_CHECK(nghttp2_submit_request(session, NULL, values, 9, &provider, NULL) > 0);
}

bool fuzz_seed(size_t number, struct buf *out)
{
    static const struct seed seeds[] = {
        {"POST", "/t.T/U", "application/grpc", "identity", 3},
        {"POST", "/t.T/B", "application/grpc+proto", "gzip", 3},
        {"POST", "/t.T/B", "application/grpc", "identity", 0},
        {"POST", "/t.T/U", "application/grpc", "gzip", SEND_LIMIT + 1},
        {"POST", "/t.T/U", "application/grpc", "gzip", RECEIVE_LIMIT + 1},
        {"POST", "/t.T/X", "application/grpc", "deflate", 3},
        {"POST", "/other", "text/plain", "identity", 3},
        {"HEAD", "/other", "text/plain", "identity", 3},
        {"POST", "/s", "text/plain", "identity", 3},
        {"POST", "/a", "text/plain", "identity", 3},
    };
    if (number >= sizeof(seeds) / sizeof(seeds[0])) return false;
    nghttp2_session_callbacks *callbacks;
    nghttp2_session *session;
    FUZZ_CHECK(nghttp2_session_callbacks_new(&callbacks) == 0);
    FUZZ_CHECK(nghttp2_session_client_new(&session, callbacks, NULL) == 0);
    nghttp2_session_callbacks_del(callbacks);
    FUZZ_CHECK(nghttp2_submit_settings(session, 0, NULL, 0) == 0);
    struct buf body = {0};
    seed_message(&body, seeds[number].size, strcmp(seeds[number].encoding, "gzip") == 0);
    for (int i = 0; i < SEED_CALLS; i++) {
        frames_left[i] = 1 + i;
        submit(session, &seeds[number], &body);
    }
    FUZZ_CHECK(nghttp2_submit_ping(session, 0, NULL) == 0);
    FUZZ_CHECK(nghttp2_submit_rst_stream(session, 0, 3, NGHTTP2_CANCEL) == 0);
    buf_append_byte(out, number < 2 ? 1 : 3);
    buf_append_byte(out, number % 2 == 0 ? 255 : 30);
    const uint8_t *data;
    ssize_t size;
    while ((size = nghttp2_session_mem_send(session, &data)) > 0) buf_append(out, data, (size_t)size);
    nghttp2_session_del(session);
    buf_deinit(&body);
    return true;
}
