#include "grpc/port.h"

#include "base/buf.h"
#include "base/container.h"
#include "base/duration.h"
#include "base/memory.h"
#include "net/connection_slots.h"
#include "net/early_probe.h"
#include "tls/tls.h"

#include <assert.h>
#include <stdlib.h>

#define DEFAULT_TIMEOUT (300 * SECOND)

enum { SNIFF_MAX = 24, TLS_HANDSHAKE_RECORD = 22, HELD_MAX = 16384, SETTINGS_END = 64 };

static const char preface[] = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";

/* A connection whose protocol is not known yet. */
struct sniffer {
    struct port *port;
    LIST_ENTRY(sniffer) link;
    struct shares_place handshake;
    uint64_t program; /* for which the handshake is counted */
    struct transport *transport;
    struct loop_timer timer;
    uint8_t seen[SNIFF_MAX];
    size_t size;
    bool is_held;
    struct buf held; /* what has arrived meanwhile */
};

enum guess {
    GUESS_MORE,
    GUESS_HTTP2,
    GUESS_HTTP1,
    GUESS_NOTHING,
};

/* HTTP/2 starts with "PRI * HTTP/2.0", HTTP/1 with a method in capitals and a blank. */
static enum guess guess_plain(const uint8_t *data, size_t size)
{
    size_t compared = size < sizeof(preface) - 1 ? size : sizeof(preface) - 1;
    if (memcmp(data, preface, compared) == 0) return compared >= 14 ? GUESS_HTTP2 : GUESS_MORE;
    for (size_t i = 0; i < size; i++) {
        if (data[i] == ' ') return i > 0 ? GUESS_HTTP1 : GUESS_NOTHING;
        bool token = (data[i] >= 'A' && data[i] <= 'Z') || data[i] == '-';
        if (!token || i >= 16) return GUESS_NOTHING;
    }
    return GUESS_MORE;
}

static void sniffer_free(struct sniffer *sniffer)
{
    loop_timer_clear(transport_loop(sniffer->transport), &sniffer->timer);
    LIST_REMOVE(sniffer, link);
    shares_remove(&sniffer->handshake);
    buf_deinit(&sniffer->held);
    free(sniffer);
}

/* Hands the connection and all bytes read so far to the matching server. */
static void choose(struct sniffer *sniffer, enum guess guess, struct bytes first)
{
    const struct port *port = sniffer->port;
    struct transport *transport = sniffer->transport;
    bool secure = transport_is_secure(transport);
    sniffer_free(sniffer);
    const struct http_router *router = port->early_router != NULL ? port->early_router : port->router;
    if (guess == GUESS_HTTP2 && port->grpc != NULL) {
        grpc_server_accept(port->grpc, transport, first, secure && port->router != NULL ? router : NULL);
    } else if (guess == GUESS_HTTP1 && port->http != NULL) {
        http1_server_accept(port->http, transport, first, router);
    } else {
        transport_set_handler(transport, NULL, NULL);
        transport_close(transport, NULL);
    }
}

static void secure(struct sniffer *sniffer, struct bytes first);

static void on_open(void *context)
{
    struct sniffer *sniffer = context;
    if (!transport_is_secure(sniffer->transport)) return;
    bool http2 = bytes_equal(transport_alpn(sniffer->transport), BYTES_LITERAL("h2"));
    choose(sniffer, http2 ? GUESS_HTTP2 : GUESS_HTTP1, BYTES_EMPTY);
}

static void on_read(void *context, struct bytes bytes)
{
    struct sniffer *sniffer = context;
    struct bytes all = bytes;
    uint8_t *joined = NULL;
    if (sniffer->size > 0) {
        joined = mem_alloc(sniffer->size + bytes.size);
        memcpy(joined, sniffer->seen, sniffer->size);
        bytes_copy(joined + sniffer->size, bytes);
        all = bytes_of(joined, sniffer->size + bytes.size);
    }
    enum guess guess = guess_plain(all.data, all.size);
    if (guess == GUESS_MORE) {
        assert(all.size <= SNIFF_MAX);
        bytes_copy(sniffer->seen, all);
        sniffer->size = all.size;
    } else if (guess == GUESS_NOTHING && sniffer->port->tls != NULL && all.data[0] == TLS_HANDSHAKE_RECORD) {
        secure(sniffer, all);
    } else {
        choose(sniffer, guess, all);
    }
    free(joined);
}

static void on_close(void *context, const struct error *error)
{
    (void)error;
    sniffer_free(context);
}

static void on_timeout(struct loop *loop, struct loop_timer *timer)
{
    (void)loop;
    struct sniffer *sniffer = CONTAINER(timer, struct sniffer, timer);
    transport_close(sniffer->transport, error_new(ERROR_TIMEOUT, "no request within the time limit"));
}

/* Detaches the sniffer from its transport. */
static void sniffer_give_up(struct sniffer *sniffer)
{
    transport_set_handler(sniffer->transport, NULL, NULL);
    sniffer_free(sniffer);
}

static const struct transport_handler sniffer_handler = {
    .on_open = on_open,
    .on_read = on_read,
    .on_close = on_close,
};

static void count_handshake(struct sniffer *sniffer)
{
    const uint64_t *path = connection_slot_path(sniffer->transport);
    sniffer->program = path[SLOT_PROGRAM];
    shares_put(&sniffer->port->handshakes, &sniffer->handshake, path, SLOT_PATH_DEPTH);
}

static void end_heaviest_handshake(struct port *port)
{
    struct sniffer *sniffer;
    for (;;) {
        sniffer = CONTAINER(shares_heaviest(&port->handshakes), struct sniffer, handshake);
        if (sniffer->program == connection_slot_path(sniffer->transport)[SLOT_PROGRAM]) break;
        count_handshake(sniffer); /* it was still silent when it was counted */
    }

    struct transport *transport = sniffer->transport;
    sniffer_give_up(sniffer);
    transport_close(transport, error_new(ERROR_LIMIT, "tls: too many handshakes in progress"));
}

/* Wraps the sniffer's transport, started or not, in TLS. */
static void encrypt(struct sniffer *sniffer)
{
    struct port *port = sniffer->port;
    const struct transport_security *security =
        port->grpc != NULL ? tls_security(port->tls) : tls_http1_security(port->tls);
    if (port->handshakes.count == PORT_HANDSHAKES_MAX) end_heaviest_handshake(port);
    sniffer->transport = security->secure(security->context, sniffer->transport, NULL);
    count_handshake(sniffer);
    transport_set_handler(sniffer->transport, &sniffer_handler, sniffer);
}

/* Switches to TLS after these bytes have been read from the plain transport. */
static void secure(struct sniffer *sniffer, struct bytes first)
{
    struct transport *inner = sniffer->transport;
    encrypt(sniffer);
    loop_timer_clear(transport_loop(inner), &sniffer->timer);
    transport_start(sniffer->transport);
    if (first.size > 0 && inner->state == TRANSPORT_OPEN && inner->handler != NULL)
        inner->handler->on_read(inner->context, first);
}

/* Goes on as if the bytes that were held had just arrived. */
static void release(struct sniffer *sniffer)
{
    struct buf held = sniffer->held;
    sniffer->held = (struct buf){0};
    sniffer->is_held = false;
    transport_set_handler(sniffer->transport, &sniffer_handler, sniffer);
    if (held.size >= HELD_MAX) transport_read_start(sniffer->transport);
    if (sniffer->port->tls != NULL && !sniffer->port->plain_too)
        secure(sniffer, buf_bytes(&held));
    else if (held.size > 0)
        on_read(sniffer, buf_bytes(&held));
    buf_deinit(&held);
}

/* It keeps reading in order to notice a client that gives up, whose descriptor the other members may need. */
static void on_read_held(void *context, struct bytes bytes)
{
    struct sniffer *sniffer = context;
    bool is_first = sniffer->held.size == 0;
    buf_append_bytes(&sniffer->held, bytes);
    if (sniffer->held.size >= HELD_MAX) transport_read_stop(sniffer->transport);
    /* A client may send a request with its preface, and the word in a key is no early probe. */
    if (guess_plain(bytes.data, bytes.size) == GUESS_HTTP2 && bytes.size > SETTINGS_END)
        bytes.size = SETTINGS_END;
    if (is_first && bytes_find(bytes, bytes_from_string(EARLY_WORD)) != NULL) release(sniffer);
}

void port_accept(struct port *port, struct transport *transport)
{
    static const struct transport_handler held_handler = {.on_read = on_read_held, .on_close = on_close};
    struct sniffer *sniffer = mem_zalloc(1, sizeof(*sniffer));
    sniffer->port = port;
    sniffer->transport = transport;
    sniffer->timer.run = on_timeout;
    LIST_INSERT_HEAD(&port->sniffers, sniffer, link);
    sniffer->is_held = port->early_router != NULL;
    if (port->tls != NULL && !port->plain_too && !sniffer->is_held) {
        encrypt(sniffer);
    } else {
        int64_t timeout = port->first_bytes_timeout != 0 ? port->first_bytes_timeout : DEFAULT_TIMEOUT;
        loop_timer_set(transport_loop(transport), &sniffer->timer, clock_monotonic() + timeout);
        transport_set_handler(transport, sniffer->is_held ? &held_handler : &sniffer_handler, sniffer);
    }
    transport_start(sniffer->transport);
}

/* A release may end other connections, those with the oldest handshakes. So the held ones get a list of their own. */
void port_open(struct port *port)
{
    LIST_HEAD(, sniffer) held = LIST_HEAD_INITIALIZER(held);
    struct sniffer *next = LIST_FIRST(&port->sniffers);
    port->early_router = NULL;
    for (struct sniffer *sniffer; (sniffer = next) != NULL;) {
        next = LIST_NEXT(sniffer, link);
        if (!sniffer->is_held || sniffer->transport->state != TRANSPORT_OPEN) continue;
        LIST_REMOVE(sniffer, link);
        LIST_INSERT_HEAD(&held, sniffer, link);
    }
    for (struct sniffer *sniffer; (sniffer = LIST_FIRST(&held)) != NULL;) {
        LIST_REMOVE(sniffer, link);
        LIST_INSERT_HEAD(&port->sniffers, sniffer, link);
        release(sniffer);
    }
}

void port_close(struct port *port)
{
    struct sniffer *sniffer;
    LIST_FOREACH (sniffer, &port->sniffers, link) {
        transport_close(sniffer->transport, error_new(ERROR_CANCELED, "server is stopped"));
    }
}
