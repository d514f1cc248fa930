#include "net/transport.h"

#include "base/container.h"
#include "base/duration.h"
#include "net/inflight.h"

#include <assert.h>
#include <stdlib.h>
#include <sys/ioctl.h>

/* When finishing, give up if the peer accepts no data for this time. */
#define FINISH_STALL_LIMIT   (10 * SECOND)
#define STALL_CHECK_INTERVAL SECOND

static void check_stall(struct loop *loop, struct loop_timer *timer)
{
    struct transport *transport = CONTAINER(timer, struct transport, stall);
    if (transport_stalled_for(transport, loop_now(loop)) >= FINISH_STALL_LIMIT)
        transport_close(transport, NULL);
    else
        loop_timer_set(loop, timer, loop_now(loop) + STALL_CHECK_INTERVAL);
}

static void on_flush_time(struct loop *loop, struct loop_deferred *deferred)
{
    (void)loop;
    struct transport *transport = CONTAINER(deferred, struct transport, flush);
    transport->has_waited |= transport->output.size > 0;
    transport_flush(transport);
}

void transport_init(struct transport *transport, const struct transport_operations *operations,
                    struct loop *loop)
{
    *transport = (struct transport){
        .operations = operations,
        .loop = loop,
        .reading = true,
        .flush.run = on_flush_time,
        .stall.run = check_stall,
    };
}

void transport_set_handler(struct transport *transport, const struct transport_handler *handler,
                           void *context)
{
    transport->handler = handler;
    transport->context = context;
}

void transport_start(struct transport *transport)
{
    assert(transport->state == TRANSPORT_NEW);
    transport->state = TRANSPORT_HANDSHAKE;
    transport->started_at = loop_now(transport->loop);
    transport->operations->start(transport);
}

static bool wants_reading(const struct transport *transport)
{
    return transport->state == TRANSPORT_OPEN || transport->state == TRANSPORT_HANDSHAKE;
}

void transport_read_stop(struct transport *transport)
{
    if (!transport->reading) return;
    transport->reading = false;
    if (wants_reading(transport)) transport->operations->read_enable(transport, false);
}

void transport_read_start(struct transport *transport)
{
    if (transport->reading) return;
    transport->reading = true;
    if (wants_reading(transport)) transport->operations->read_enable(transport, true);
}

void transport_flush(struct transport *transport)
{
    loop_defer_cancel(transport->loop, &transport->flush);
    if (transport->state == TRANSPORT_OPEN || transport->state == TRANSPORT_FINISHING) {
        transport->operations->flush(transport);
    }
}

void transport_flush_later(struct transport *transport)
{
    if (transport->state < TRANSPORT_CLOSING) loop_defer(transport->loop, &transport->flush);
}

uint64_t transport_accepted(struct transport *transport)
{
    if (transport->operations->accepted == NULL) return transport->bytes_written;
    return transport->operations->accepted(transport);
}

int64_t transport_delivered(struct transport *transport)
{
    int queued = 0;
    (void)ioctl(transport_socket(transport), TIOCOUTQ, &queued);
    return (int64_t)transport_accepted(transport) - queued;
}

int transport_socket(struct transport *transport)
{
    return transport->operations->socket == NULL ? -1 : transport->operations->socket(transport);
}

int64_t transport_stalled_for(struct transport *transport, int64_t now)
{
    uint64_t accepted = transport_accepted(transport);
    if (transport->moved_at == 0 || accepted != transport->accepted || transport_pending(transport) == 0)
        transport->moved_at = now;
    transport->accepted = accepted;
    return now - transport->moved_at;
}

void transport_finish(struct transport *transport)
{
    if (transport->state >= TRANSPORT_FINISHING) return;
    if (transport->state != TRANSPORT_OPEN) {
        transport_close(transport, NULL);
        return;
    }
    transport->state = TRANSPORT_FINISHING;
    loop_timer_set(transport->loop, &transport->stall, loop_now(transport->loop) + STALL_CHECK_INTERVAL);
    /* Keep reading until the peer closes, because closing with unread input would discard what we have
     * sent. */
    if (!transport->reading) transport->operations->read_enable(transport, true);
    transport_flush_later(transport);
}

void transport_close(struct transport *transport, struct error *error)
{
    if (transport->state >= TRANSPORT_CLOSING) {
        error_free(error);
        return;
    }
    transport->state = TRANSPORT_CLOSING;
    transport->error = error;
    loop_timer_clear(transport->loop, &transport->stall);
    loop_defer_cancel(transport->loop, &transport->flush);
    if (transport->watcher != NULL) transport->watcher->on_closing(transport->watcher);
    transport->operations->close(transport);
}

struct bytes transport_alpn(struct transport *transport)
{
    return transport->operations->alpn == NULL ? BYTES_EMPTY : transport->operations->alpn(transport);
}

bool transport_is_secure(const struct transport *transport)
{
    return transport->operations->alpn != NULL;
}

const char *transport_peer_common_name(struct transport *transport)
{
    return transport->operations->peer_common_name == NULL
               ? NULL
               : transport->operations->peer_common_name(transport);
}

struct validity transport_peer_certificate_validity(struct transport *transport)
{
    return transport->operations->peer_certificate_validity == NULL
               ? (struct validity){0}
               : transport->operations->peer_certificate_validity(transport);
}

void transport_opened(struct transport *transport)
{
    assert(transport->state == TRANSPORT_HANDSHAKE);
    transport->state = TRANSPORT_OPEN;
    transport->opened_at = loop_now(transport->loop);
    if (transport->output.size > 0) transport_flush_later(transport);
    if (transport->handler != NULL && transport->handler->on_open != NULL) {
        transport->handler->on_open(transport->context);
    }
}

void transport_read_bytes(struct transport *transport, struct bytes bytes)
{
    transport->bytes_read += bytes.size;
    if (transport->state != TRANSPORT_OPEN || transport->handler == NULL) return;
    transport->handler->on_read(transport->context, bytes);
}

void transport_flushed(struct transport *transport)
{
    bool is_drained = transport->has_waited && transport->output.size == 0;
    transport->has_waited = transport->output.size > 0;
    if (is_drained && transport->state == TRANSPORT_OPEN && transport->handler != NULL &&
        transport->handler->on_drain != NULL) {
        transport->handler->on_drain(transport->context);
    }
}

void transport_failed(struct transport *transport, struct error *error)
{
    transport_close(transport, error);
}

void transport_closed(struct transport *transport)
{
    assert(transport->state == TRANSPORT_CLOSING);
    transport->state = TRANSPORT_CLOSED;
    if (transport->handler != NULL) transport->handler->on_close(transport->context, transport->error);
    if (transport->watcher != NULL) transport->watcher->on_closed(transport->watcher);
    if (transport->inflight != NULL) inflight_close(transport->inflight);
    chain_deinit(&transport->output);
    error_free(transport->error);
    free(transport->local_address);
    free(transport->peer_address);
    if (transport->on_free != NULL) transport->on_free(transport->on_free_context);
    transport->operations->free(transport);
}
