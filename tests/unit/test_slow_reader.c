/* Write timeouts tell a slow reader from one that has stopped. The test reads one end of a socket pair and
 * sets the clock. */
#include "server/peer/peer_internal.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cmocka.h>

enum { SOCKET_BUFFER = 8192, BACKLOG = 4 << 20, SLOW_SECONDS = 40, WRITE_SECONDS = 5, FINISH_SECONDS = 10 };

static struct {
    time_t seconds;
    struct loop *loop;
    struct transport *transport; /* NULL once closed */
    int reader;
} rig;

/* The linker puts this in the place of clock_gettime. */
int read_test_clock(clockid_t clock, struct timespec *time) __asm__("__wrap_clock_gettime");
int read_test_clock(clockid_t clock, struct timespec *time)
{
    (void)clock;
    *time = (struct timespec){.tv_sec = rig.seconds};
    return 0;
}

static void on_transport_free(void *context)
{
    (void)context;
    rig.transport = NULL;
}

static void start(void)
{
    int ends[2], size = SOCKET_BUFFER;
    assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, ends), 0);
    assert_int_equal(setsockopt(ends[0], SOL_SOCKET, SO_SNDBUF, &size, sizeof(size)), 0);
    rig.seconds = 1;
    rig.loop = loop_new();
    rig.transport = transport_stream_new(rig.loop, ends[0]);
    rig.transport->on_free = on_transport_free;
    rig.reader = ends[1];
}

static void stop(void)
{
    loop_free(rig.loop);
    close(rig.reader);
}

static void on_overdue(struct loop *loop, struct loop_timer *timer)
{
    (void)loop;
    (void)timer;
}

/* An overdue timer makes the loop look at all its timers. */
static void pass_second(void)
{
    struct loop_timer overdue = {.run = on_overdue};
    for (int i = 0; i < 3; i++) loop_run_once(rig.loop, 0);
    rig.seconds++;
    loop_timer_set(rig.loop, &overdue, 0);
    while (loop_timer_is_set(&overdue)) loop_run_once(rig.loop, -1);
}

static void empty_socket(void)
{
    char bytes[8 * SOCKET_BUFFER];
    assert_true(read(rig.reader, bytes, sizeof(bytes)) > 0);
}

static struct blob *zeros(size_t size)
{
    struct blob *blob = blob_new(size);
    memset(blob->data, 0, size);
    return blob;
}

/* ---- a stream to another member ---- */

static void attach(struct http_exchange *exchange)
{
    peer_writer_attach(http_request(exchange)->context, exchange);
}

static const struct http_handler handler = {.on_request = attach,
                                            .on_writable = peer_writer_writable,
                                            .on_close = peer_writer_closed};

static void send_message(struct peer_writer *writer, size_t size)
{
    struct node_peer_message *message = mem_zalloc(1, sizeof(*message));
    message->message = (struct raft_message){.type = RAFT_APP, .context = zeros(size)};
    assert_true(peer_writer_put(writer, message));
    peer_writer_pump(writer);
}

static void tick(struct peer *peer)
{
    pass_second();
    peer_streams_tick(peer, clock_monotonic());
}

static void check_stream(size_t message_size)
{
    start();
    struct peer_metrics metrics = {0};
    struct peers peers = {
        .config = {.loop = rig.loop, .write_timeout = WRITE_SECONDS * SECOND},
        .logger = &log_discard,
        .closed = true, /* there is no node to report to */
    };
    struct peer peer = {.peers = &peers, .metrics = &metrics};
    struct peer_writer *writer = &peer.writers[PEER_STREAM_MESSAGE];
    struct http_router router = {.fallback = &handler, .context = writer};
    struct http1_server *server = http1_server_new(rig.loop, &(struct http1_server_config){0});
    peer_streams_init(&peer);
    http1_server_accept(server, rig.transport, BYTES_LITERAL("GET / HTTP/1.1\r\nHost: h\r\n\r\n"), &router);
    for (size_t size = 0; size < BACKLOG; size += message_size) send_message(writer, message_size);
    for (int i = 0; i < SLOW_SECONDS; i++) {
        tick(&peer);
        assert_non_null(writer->exchange);
        empty_socket();
    }
    for (int i = 0; i < WRITE_SECONDS + 3; i++) tick(&peer);
    assert_null(rig.transport);
    http1_server_free(server);
    buf_deinit(&peers.scratch);
    stop();
}

static void a_member_may_read_many_messages_slowly(void **state)
{
    (void)state;
    check_stream(4096);
}

static void a_member_may_read_one_large_message_slowly(void **state)
{
    (void)state;
    check_stream(BACKLOG);
}

/* ---- the last output of a connection ---- */

static void the_last_output_may_be_read_slowly(void **state)
{
    (void)state;
    struct blob *output = zeros(BACKLOG);
    start();
    transport_start(rig.transport);
    chain_append_blob(transport_output(rig.transport), output, blob_bytes(output));
    transport_finish(rig.transport);
    for (int i = 0; i < SLOW_SECONDS; i++) {
        pass_second();
        assert_non_null(rig.transport);
        empty_socket();
    }
    for (int i = 0; i < FINISH_SECONDS + 3; i++) pass_second();
    assert_null(rig.transport);
    stop();
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_member_may_read_many_messages_slowly),
        cmocka_unit_test(a_member_may_read_one_large_message_slowly),
        cmocka_unit_test(the_last_output_may_be_read_slowly),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
