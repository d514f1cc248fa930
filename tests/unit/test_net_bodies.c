/* HTTP/1 bodies that are split and paused at random places must arrive complete and in order, in both
 * directions. */
#include "base/duration.h"
#include "base/memory.h"
#include "base/rng.h"
#include "http/http1.h"
#include "net/listener.h"
#include "tests/unit/certificates.h"
#include "tests/unit/transport_memory.h"
#include "tls/tls.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include <cmocka.h>

enum { SEEDS = 300, REQUESTS = 6, BODY_MAX = 300, STEPS_MAX = 100000 };

static struct rng rng;

static bool one_in(uint64_t times)
{
    return rng_chance(&rng, 1, times);
}

/* The next bytes of the body. The pattern makes pieces from different places differ. */
static struct bytes next_piece(size_t *at, size_t most)
{
    static uint8_t pattern[256 + 70000];
    if (pattern[1] == 0)
        for (size_t i = 0; i < sizeof(pattern); i++) pattern[i] = (uint8_t)(i * 7 + i / 256);
    size_t size = 1 + (size_t)rng_below(&rng, most), from = *at % 256;
    *at += size;
    return bytes_of(pattern + from, size);
}

/* ---- the server's handlers ---- */

static struct {
    struct http_exchange *paused; /* with a reference */
    struct buf body;              /* the body of the current request */
} reading;

static void maybe_pause(struct http_exchange *exchange)
{
    if (!one_in(2) || reading.paused != NULL) return;
    http_pause(exchange);
    reading.paused = http_exchange_ref(exchange);
}

static void resume(void)
{
    if (reading.paused == NULL) return;
    struct http_exchange *exchange = reading.paused;
    reading.paused = NULL;
    http_resume(exchange);
    http_exchange_unref(exchange);
}

static void begin_body(struct http_exchange *exchange)
{
    buf_clear(&reading.body);
    maybe_pause(exchange);
}

static void append_piece(struct http_exchange *exchange, struct bytes piece)
{
    buf_append_bytes(&reading.body, piece);
    maybe_pause(exchange);
}

static void echo(struct http_exchange *exchange)
{
    http_respond(exchange, 200, NULL, buf_bytes(&reading.body));
}

/* Responds before the end of the body, and may never resume reading. */
static void answer_early(struct http_exchange *exchange, struct bytes piece)
{
    (void)piece;
    if (one_in(2)) http_pause(exchange);
    http_respond(exchange, 200, NULL, BYTES_LITERAL("early"));
}

static const struct http_handler echo_handler = {.on_request = begin_body,
                                                 .on_body = append_piece,
                                                 .on_end = echo};
static const struct http_handler early_handler = {.on_body = answer_early};
static const struct http_route routes[] = {
    {.path = "/echo", .handler = &echo_handler},
    {.path = "/early", .handler = &early_handler},
};
static const struct http_router router = {.routes = routes, .route_count = 2};

/* ---- requests in random pieces ---- */

static void append_chunked(struct buf *out, struct buf *body)
{
    size_t at = 0;
    while (!one_in(4)) {
        struct bytes piece = next_piece(&at, BODY_MAX);
        buf_printf(out, "%zx%s\r\n", piece.size, one_in(3) ? ";name=value" : "");
        buf_append_bytes(out, piece);
        buf_append_string(out, "\r\n");
        buf_append_bytes(body, piece);
    }
    buf_append_string(out, one_in(2) ? "0\r\n\r\n" : "0\r\nTrailer: x\r\n\r\n");
}

/* Appends a request to `out`, and the expected response body to `expected`. */
static void append_request(struct buf *out, struct buf *expected)
{
    size_t at = 0;
    if (one_in(4)) {
        struct bytes piece = next_piece(&at, BODY_MAX);
        buf_printf(out, "POST /early HTTP/1.1\r\nHost: h\r\nContent-Length: %zu\r\n\r\n", piece.size);
        buf_append_bytes(out, piece);
        buf_append_string(expected, "early");
    } else if (one_in(2)) {
        struct bytes piece = next_piece(&at, BODY_MAX);
        buf_printf(out, "POST /echo HTTP/1.1\r\nHost: h\r\nContent-Length: %zu\r\n\r\n", piece.size);
        buf_append_bytes(out, piece);
        buf_append_bytes(expected, piece);
    } else {
        buf_append_string(out, "POST /echo HTTP/1.1\r\nHost: h\r\nTransfer-Encoding: chunked\r\n\r\n");
        append_chunked(out, expected);
    }
}

/* Appends the bodies of all responses to `bodies` and returns their number. */
static size_t bodies_of(struct buf *output, struct buf *bodies)
{
    size_t count = 0;
    const char *at = buf_string(output), *end = at + output->size, *body;
    while ((body = strstr(at, "\r\n\r\n")) != NULL) {
        const char *length = strstr(at, "Content-Length: ");
        assert_true(length != NULL && length < body);
        size_t size = strtoul(length + strlen("Content-Length: "), NULL, 10);
        body += 4;
        if (size > (size_t)(end - body)) break;
        buf_append(bodies, body, size);
        at = body + size;
        count++;
    }
    return count;
}

static void feed_in_pieces(struct loop *loop, struct transport *transport, struct bytes input)
{
    for (int step = 0; step < STEPS_MAX && input.size > 0; step++) {
        if (transport->reading && one_in(2)) {
            size_t size = 1 + (size_t)rng_below(&rng, one_in(3) ? input.size : 40);
            if (size > input.size) size = input.size;
            transport_memory_feed(transport, bytes_of(input.data, size));
            input = bytes_of(input.data + size, input.size - size);
        }
        if (one_in(2)) loop_run_once(loop, 0);
        if (one_in(3)) resume();
    }
    assert_int_equal(input.size, 0);
    for (int i = 0; i < 100; i++) {
        resume();
        loop_run_once(loop, 0);
    }
}

static void set_flag(void *context)
{
    *(bool *)context = true;
}

static void close_server(struct loop *loop, struct http1_server *server)
{
    bool done = false;
    http1_server_close(server, 0, set_flag, &done);
    while (!done) loop_run_once(loop, SECOND);
    http1_server_free(server);
}

static void requests_may_be_cut_and_paused_anywhere(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        rng_init(&rng, seed);
        struct buf input = {0}, output = {0}, expected = {0}, found = {0};
        for (int i = 0; i < REQUESTS; i++) append_request(&input, &expected);
        struct loop *loop = loop_new();
        struct http1_server *server = http1_server_new(loop, &(struct http1_server_config){0});
        struct transport *transport = transport_memory_new(loop);
        transport_memory_sink(transport, &output);
        http1_server_accept(server, transport, BYTES_EMPTY, &router);
        feed_in_pieces(loop, transport, buf_bytes(&input));
        size_t count = bodies_of(&output, &found);
        if (count != REQUESTS || !bytes_equal(buf_bytes(&found), buf_bytes(&expected)))
            fail_msg("seed %lu: %zu of %d answers, %zu of %zu bytes", (unsigned long)seed, count, REQUESTS,
                     found.size, expected.size);
        close_server(loop, server);
        loop_free(loop);
        buf_deinit(&input);
        buf_deinit(&output);
        buf_deinit(&expected);
        buf_deinit(&found);
        buf_deinit(&reading.body);
    }
}

/* ---- answers that the client gets ---- */

struct answer {
    int status;
    struct buf body;
    bool done, failed;
};

static void on_response(struct http1_client_request *request, int status, const struct http_header *headers,
                        size_t count)
{
    (void)headers;
    (void)count;
    ((struct answer *)http1_client_request_context(request))->status = status;
}

static void on_answer_body(struct http1_client_request *request, struct bytes piece)
{
    buf_append_bytes(&((struct answer *)http1_client_request_context(request))->body, piece);
}

static void on_done(struct http1_client_request *request, const struct error *error)
{
    struct answer *answer = http1_client_request_context(request);
    answer->done = true;
    answer->failed = error != NULL;
}

/* A server connection to which the test writes raw bytes. */
struct wire {
    struct transport *transport; /* NULL: not connected */
    bool asked;
};

static void on_wire_read(void *context, struct bytes bytes)
{
    (void)bytes;
    ((struct wire *)context)->asked = true;
}

static void on_wire_close(void *context, const struct error *error)
{
    (void)error;
    ((struct wire *)context)->transport = NULL;
}

static void on_wire_accept(void *context, size_t index, struct transport *transport)
{
    static const struct transport_handler handler = {.on_read = on_wire_read, .on_close = on_wire_close};
    struct wire *wire = context;
    (void)index;
    wire->transport = transport;
    transport_set_handler(transport, &handler, wire);
    transport_start(transport);
}

/* Returns whether the response ends with the connection. */
static bool append_answer(struct buf *out, struct buf *body)
{
    size_t at = 0;
    uint64_t kind = rng_below(&rng, 3);
    struct bytes piece = next_piece(&at, BODY_MAX);
    if (one_in(3)) buf_append_string(out, "HTTP/1.1 100 Continue\r\n\r\n");
    buf_append_string(out, "HTTP/1.1 200 OK\r\nName: value\r\n");
    if (kind == 0) {
        buf_append_string(out, "Transfer-Encoding: chunked\r\n\r\n");
        append_chunked(out, body);
        return false;
    }
    if (kind == 1) buf_printf(out, "Content-Length: %zu\r\n", piece.size);
    buf_append_string(out, "\r\n");
    buf_append_bytes(out, piece);
    buf_append_bytes(body, piece);
    return kind == 2;
}

static void write_in_pieces(struct loop *loop, struct wire *wire, struct bytes bytes)
{
    while (bytes.size > 0) {
        size_t size = 1 + (size_t)rng_below(&rng, bytes.size);
        assert_non_null(wire->transport);
        chain_append(transport_output(wire->transport), bytes_of(bytes.data, size));
        transport_flush(wire->transport);
        bytes = bytes_of(bytes.data + size, bytes.size - size);
        loop_run_once(loop, 0);
    }
}

static void get_one_answer(struct loop *loop, struct http1_client *client, struct wire *wire)
{
    static const struct http1_client_handler handler = {.on_response = on_response,
                                                        .on_body = on_answer_body,
                                                        .on_done = on_done};
    struct answer answer = {0};
    struct buf text = {0}, body = {0};
    http1_client_request(client, &(struct http1_client_options){.method = "GET",
                                                                .target = "/",
                                                                .handler = &handler,
                                                                .context = &answer});
    wire->asked = false;
    while (!wire->asked) loop_run_once(loop, SECOND);
    bool until_end = append_answer(&text, &body);
    write_in_pieces(loop, wire, buf_bytes(&text));
    if (until_end) transport_finish(wire->transport);
    /* The end of this connection must not be taken for that of the next. */
    while (!answer.done || (until_end && wire->transport != NULL)) loop_run_once(loop, SECOND);
    assert_false(answer.failed);
    assert_int_equal(answer.status, 200);
    assert_true(bytes_equal(buf_bytes(&answer.body), buf_bytes(&body)));
    buf_deinit(&text);
    buf_deinit(&body);
    buf_deinit(&answer.body);
}

static struct listener *listen_on(struct loop *loop, void (*on_accept)(void *, size_t, struct transport *),
                                  void *context)
{
    struct listener *listener = NULL;
    struct listener_config config = {.address = "127.0.0.1:0",
                                     .loops = &loop,
                                     .loop_count = 1,
                                     .on_accept = on_accept,
                                     .context = context};
    assert_null(listener_new(loop, &config, &listener));
    listener_start(listener);
    return listener;
}

static void answers_may_be_cut_anywhere(void **state)
{
    (void)state;
    struct loop *loop = loop_new();
    struct wire wire = {0};
    struct listener *listener = listen_on(loop, on_wire_accept, &wire);
    struct http1_client *client =
        http1_client_new(loop, &(struct http1_client_config){.address = listener_address(listener)});
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        rng_init(&rng, seed);
        get_one_answer(loop, client, &wire);
    }
    http1_client_free(client);
    while (wire.transport != NULL) loop_run_once(loop, SECOND);
    listener_close(listener);
    for (int i = 0; i < 10; i++) loop_run_once(loop, 0);
    loop_free(loop);
}

/* ---- both ways at once ---- */

enum { STREAMS = 12, STREAM_SIZE = 2 * 1024 * 1024, PIECE_MAX = 70000 };

static void begin_stream(struct http_exchange *exchange)
{
    http_begin(exchange, 200, NULL);
    maybe_pause(exchange);
}

/* Pauses reading while too much output is waiting. */
static void stream_back(struct http_exchange *exchange, struct bytes piece)
{
    if (http_send(exchange, piece) >= HTTP_SEND_HIGH)
        http_pause(exchange);
    else if (one_in(10))
        maybe_pause(exchange);
}

static const struct http_handler stream_handler = {.on_request = begin_stream,
                                                   .on_body = stream_back,
                                                   .on_writable = http_resume,
                                                   .on_end = http_end};
static const struct http_route stream_routes[] = {{.path = "/", .handler = &stream_handler}};
static const struct http_router stream_router = {.routes = stream_routes, .route_count = 1};

struct stream {
    struct answer answer; /* must be first, as the response handlers use it */
    struct buf sent;
    size_t at;
    bool is_whole;
};

static void pour(struct http1_client_request *request)
{
    struct stream *stream = http1_client_request_context(request);
    size_t pending = 0;
    while (stream->at < STREAM_SIZE && pending < HTTP_SEND_HIGH) {
        struct bytes piece = next_piece(&stream->at, PIECE_MAX);
        buf_append_bytes(&stream->sent, piece);
        pending = http1_client_send(request, blob_from(piece));
    }
    if (stream->at < STREAM_SIZE || stream->is_whole) return;
    stream->is_whole = true;
    http1_client_send_end(request);
}

struct site {
    struct http1_server *server;
    struct tls *tls, *client_tls; /* NULL: plain text */
};

static void on_serve(void *context, size_t index, struct transport *transport)
{
    struct site *site = context;
    (void)index;
    if (site->tls != NULL) {
        const struct transport_security *security = tls_security(site->tls);
        transport = security->secure(security->context, transport, NULL);
    }
    http1_server_accept(site->server, transport, BYTES_EMPTY, &stream_router);
}

static void stream_both_ways(struct loop *loop, struct http1_client *client)
{
    static const struct http1_client_handler handler = {.on_response = on_response,
                                                        .on_body = on_answer_body,
                                                        .on_writable = pour,
                                                        .on_done = on_done};
    struct stream stream = {0};
    pour(http1_client_request(client, &(struct http1_client_options){.method = "POST",
                                                                     .target = "/",
                                                                     .stream_body = true,
                                                                     .body_size = -1,
                                                                     .handler = &handler,
                                                                     .context = &stream}));
    int64_t limit = clock_monotonic() + 20 * SECOND;
    while (!stream.answer.done && clock_monotonic() < limit) {
        loop_run_once(loop, MILLISECOND);
        if (one_in(3)) resume();
    }
    assert_true(stream.answer.done && !stream.answer.failed);
    assert_int_equal(stream.answer.body.size, stream.sent.size);
    assert_memory_equal(stream.answer.body.data, stream.sent.data, stream.sent.size);
    buf_deinit(&stream.answer.body);
    buf_deinit(&stream.sent);
}

static void stream_on(struct site *site)
{
    struct loop *loop = loop_new();
    site->server = http1_server_new(loop, &(struct http1_server_config){0});
    struct listener *listener = listen_on(loop, on_serve, site);
    struct http1_client *client = http1_client_new(
        loop,
        &(struct http1_client_config){.address = listener_address(listener),
                                      .security = site->tls == NULL ? NULL : tls_security(site->client_tls)});
    for (uint64_t seed = 1; seed <= STREAMS; seed++) {
        rng_init(&rng, seed);
        stream_both_ways(loop, client);
    }
    http1_client_free(client);
    listener_close(listener);
    close_server(loop, site->server);
    for (int i = 0; i < 10; i++) loop_run_once(loop, 0);
    loop_free(loop);
}

static void streams_may_pause_both_ways(void **state)
{
    (void)state;
    stream_on(&(struct site){0});
}

static void encrypted_streams_may_pause_too(void **state)
{
    (void)state;
    char directory[] = "/tmp/test_net_bodies.XXXXXX", certificate[64], key[64];
    assert_non_null(mkdtemp(directory));
    snprintf(certificate, sizeof(certificate), "%s/certificate", directory);
    snprintf(key, sizeof(key), "%s/key", directory);
    struct authority authority;
    authority_init(&authority, "authority");
    authority_issue_files(&authority, &(struct certificate_request){.name = "server"}, certificate, key);
    struct site site = {0};
    struct tls_config server = {.role = TLS_SERVER, .certificate_file = certificate, .key_file = key};
    assert_null(tls_new(&server, &site.tls));
    assert_null(tls_new(&(struct tls_config){.role = TLS_CLIENT, .skip_verify = true}, &site.client_tls));
    stream_on(&site);
    tls_free(site.tls);
    tls_free(site.client_tls);
    authority_deinit(&authority);
    unlink(certificate);
    unlink(key);
    rmdir(directory);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(requests_may_be_cut_and_paused_anywhere),
        cmocka_unit_test(answers_may_be_cut_anywhere),
        cmocka_unit_test(streams_may_pause_both_ways),
        cmocka_unit_test(encrypted_streams_may_pause_too),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
