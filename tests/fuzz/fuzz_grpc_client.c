/* Arbitrary frames from an HTTP/2 server, as the answer to a gRPC call. The first byte selects the kind of call. Each step has
 * a byte for the type of the frame, one for its flags, one for its stream and one for its size, and then the payload.
 *
 * Nothing may crash, and the call ends exactly once. A caller that pauses gets nothing meanwhile, and in the end the same messages
 * and the same status as one that does not. */
#include "base/duration.h"
#include "grpc/grpc_client.h"
#include "tests/fuzz/fuzz.h"
#include "tests/fuzz/grpc_seeds.h"

#include <nghttp2/nghttp2.h>
#include <sys/socket.h>
#include <unistd.h>

enum { RECEIVE_LIMIT = 40, STEP_HEADER = 4, FRAME_HEADER = 9 };
enum { IS_UNARY = 1, IS_HALF_CLOSED = 2, STARTS_PAUSED = 4, RESUMES_EARLY = 8 };

struct caller {
    struct loop *loop;
    struct grpc_client_call *call; /* NULL after its end */
    bool pauses, is_paused;
    struct buf seen;
};

static int server_end;

static struct error *dial(const char *address, int *descriptor)
{
    int ends[2];
    (void)address;
    if (server_end >= 0) return error_new(ERROR_UNREACHABLE, "there is only one connection");
    FUZZ_CHECK(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, ends) == 0);
    server_end = ends[0];
    *descriptor = ends[1];
    return NULL;
}

static void see(struct caller *caller, const char *what, struct bytes bytes)
{
    buf_printf(&caller->seen, "%s %zu:", what, bytes.size);
    buf_append_bytes(&caller->seen, bytes);
}

static void set_paused(struct caller *caller, bool is_paused)
{
    if (caller->call == NULL || !caller->pauses) return;
    caller->is_paused = is_paused;
    (is_paused ? grpc_client_call_pause : grpc_client_call_resume)(caller->call);
}

static void on_headers(struct grpc_client_call *call, const struct grpc_metadata *metadata, size_t count)
{
    for (size_t i = 0; i < count; i++) see(grpc_client_call_context(call), "header", metadata[i].value);
}

static void on_message(struct grpc_client_call *call, struct bytes message)
{
    struct caller *caller = grpc_client_call_context(call);
    FUZZ_CHECK(caller->call != NULL && !caller->is_paused && message.size <= RECEIVE_LIMIT);
    see(caller, "message", message);
    set_paused(caller, true);
}

static void on_close(struct grpc_client_call *call, const struct grpc_client_status *status)
{
    struct caller *caller = grpc_client_call_context(call);
    FUZZ_CHECK(caller->call != NULL);
    caller->call = NULL;
    buf_printf(&caller->seen, "end %d %d %d ", (int)status->code, status->from_server, status->unprocessed);
    see(caller, "text", status->text);
    for (size_t i = 0; i < status->trailer_count; i++) see(caller, "trailer", status->trailers[i].value);
}

/* Lets the client take all that was sent, and drops its answers. */
static void settle(struct caller *caller)
{
    uint8_t dropped[4096];
    loop_run_once(caller->loop, 0);
    while (server_end >= 0 && read(server_end, dropped, sizeof(dropped)) > 0) continue;
}

static void send_frame(struct caller *caller, const uint8_t step[STEP_HEADER], struct bytes payload)
{
    uint8_t frame[FRAME_HEADER + UINT8_MAX] = {[2] = (uint8_t)payload.size, step[0], step[1], [8] = step[2]};
    bytes_copy(frame + FRAME_HEADER, payload);
    (void)!send(server_end, frame, FRAME_HEADER + payload.size, MSG_NOSIGNAL);
    settle(caller);
}

static struct buf play(uint8_t kind, struct bytes steps, bool pauses)
{
    static const struct grpc_client_handler handler = {.on_headers = on_headers,
                                                       .on_message = on_message,
                                                       .on_close = on_close};
    struct caller caller = {.loop = loop_new(), .pauses = pauses};
    const struct grpc_channel_config config = {.address = "h:1", .dial = dial, .keepalive_time = HOUR};
    const struct grpc_client_call_options options = {.path = "/t.T/M",
                                                     .handler = &handler,
                                                     .context = &caller,
                                                     .unary = (kind & IS_UNARY) != 0,
                                                     .receive_limit = RECEIVE_LIMIT};
    struct grpc_channel *channel = grpc_channel_new(caller.loop, &config);
    server_end = -1;
    caller.call = grpc_channel_call(channel, &options);
    if ((kind & IS_HALF_CLOSED) != 0) grpc_client_call_half_close(caller.call);
    if ((kind & STARTS_PAUSED) != 0) set_paused(&caller, true);
    settle(&caller);
    send_frame(&caller, (const uint8_t[STEP_HEADER]){NGHTTP2_SETTINGS}, BYTES_EMPTY);
    while (steps.size >= STEP_HEADER && steps.size - STEP_HEADER >= steps.data[3]) {
        const size_t size = STEP_HEADER + steps.data[3];
        set_paused(&caller, !caller.is_paused);
        if ((kind & RESUMES_EARLY) == 0) set_paused(&caller, true); /* takes a resume back */
        send_frame(&caller, steps.data, bytes_of(steps.data + STEP_HEADER, steps.data[3]));
        steps = bytes_of(steps.data + size, steps.size - size);
    }
    shutdown(server_end, SHUT_WR);
    while (caller.call != NULL) {
        set_paused(&caller, false);
        settle(&caller);
    }
    grpc_channel_free(channel);
    settle(&caller);
    close(server_end);
    loop_free(caller.loop);
    return caller.seen;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    if (size < 1) return 0;
    struct buf at_once = play(data[0], bytes_of(data + 1, size - 1), false);
    struct buf with_pauses = play(data[0], bytes_of(data + 1, size - 1), true);
    FUZZ_CHECK(bytes_equal(buf_bytes(&at_once), buf_bytes(&with_pauses)));
    buf_deinit(&at_once);
    buf_deinit(&with_pauses);
    return 0;
}

/* ---- seeds: each kind of response with each kind of body and end ---- */

static void add_step(struct buf *out, uint8_t type, uint8_t flags, struct bytes payload)
{
    buf_append(out, (const uint8_t[]){type, flags, type != NGHTTP2_GOAWAY, (uint8_t)payload.size},
               STEP_HEADER);
    buf_append_bytes(out, payload);
}

/* `words` has names and values in turn, up to a NULL. They become HPACK's literals, which mutations can change. */
static void add_headers(struct buf *out, uint8_t flags, const char *const *words)
{
    struct buf block = {0};
    for (size_t i = 0; words[i] != NULL; i++) {
        if (i % 2 == 0) buf_append_byte(&block, 0);
        buf_printf(&block, "%c%s", (int)strlen(words[i]), words[i]);
    }
    add_step(out, NGHTTP2_HEADERS, flags | NGHTTP2_FLAG_END_HEADERS, buf_bytes(&block));
    buf_deinit(&block);
}

enum body { NOTHING, ONE, TWO, CUT_SHORT, TOO_LARGE, PACKED, PACKED_TOO_LARGE, BODIES };

static void add_body(struct buf *out, enum body body)
{
    struct buf message = {0};
    seed_message(&message, body == TOO_LARGE || body == PACKED_TOO_LARGE ? RECEIVE_LIMIT + 1 : 3,
                 body == PACKED || body == PACKED_TOO_LARGE);
    if (body == CUT_SHORT) message.size--;
    for (int left = body == NOTHING ? 0 : 1 + (body == TWO); left > 0; left--)
        add_step(out, NGHTTP2_DATA, 0, buf_bytes(&message));
    buf_deinit(&message);
}

enum end { SUCCESS, FAILURE, NO_TRAILERS, RESET, CALMING, ENDS };

static void add_end(struct buf *out, enum end end)
{
    static const char *const success[] = {"grpc-status", "0", "x-bin", "AAEC", NULL};
    static const char *const failure[] = {"grpc-status", "5", "grpc-message", "a%20b%", NULL};
    if (end == SUCCESS || end == FAILURE)
        add_headers(out, NGHTTP2_FLAG_END_STREAM, end == SUCCESS ? success : failure);
    if (end == NO_TRAILERS) add_step(out, NGHTTP2_DATA, NGHTTP2_FLAG_END_STREAM, BYTES_EMPTY);
    if (end == RESET) add_step(out, NGHTTP2_RST_STREAM, 0, BYTES_LITERAL("\0\0\0\7"));
    for (int i = 0; end == CALMING && i < 32; i++)
        add_step(out, NGHTTP2_GOAWAY, 0, BYTES_LITERAL("\0\0\0\1\0\0\0\13too_many_pings"));
}

bool fuzz_seed(size_t number, struct buf *out)
{
    static const char *const responses[][7] = {
        {":status", "200", "content-type", "application/grpc", "x", "y"},
        {":status", "200", "content-type", "application/grpc+proto", "grpc-encoding", "gzip"},
        {":status", "200", "content-type", "application/grpc", "grpc-encoding", "br"},
        {":status", "502", "content-type", "text/html"},
        {":status", "200"},
    };
    const size_t body = number / 2 % BODIES, end = number / 2 / BODIES % ENDS,
                 response = number / 2 / BODIES / ENDS;
    if (response >= sizeof(responses) / sizeof(responses[0])) return false;
    buf_append_byte(out, number % 2 == 0 ? STARTS_PAUSED : IS_UNARY | IS_HALF_CLOSED | STARTS_PAUSED);
    add_headers(out, 0, responses[response]);
    add_body(out, (enum body)body);
    add_end(out, (enum end)end);
    return true;
}
