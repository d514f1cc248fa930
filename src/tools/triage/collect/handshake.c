#include "tools/triage/collect/handshake.h"

#include "base/container.h"
#include "base/memory.h"

#include <stdlib.h>

struct handshake {
    struct loop *loop;
    struct handshake_options options; /* `done` is NULL once it has been canceled */
    char *server_name;
    struct transport_connect *connect; /* NULL once it has ended */
    struct transport *transport;
    struct loop_timer deadline;
};

static void finish(struct handshake *handshake, struct validity shown, const char *why)
{
    loop_timer_clear(handshake->loop, &handshake->deadline);
    if (handshake->options.done != NULL)
        handshake->options.done(handshake->options.context, shown, shown.ends != 0 ? NULL : why);
    free(handshake->server_name);
    free(handshake);
}

/* Ends the attempt: at once while it connects, and otherwise through on_close. */
static void give_up(struct handshake *handshake)
{
    if (handshake->connect == NULL) {
        transport_close(handshake->transport, NULL);
        return;
    }
    transport_connect_cancel(handshake->connect);
    finish(handshake, (struct validity){0}, "no connection in time");
}

static void on_deadline(struct loop *loop, struct loop_timer *timer)
{
    (void)loop;
    give_up(CONTAINER(timer, struct handshake, deadline));
}

static void on_open(void *context)
{
    const struct handshake *handshake = context;
    transport_finish(handshake->transport);
}

static void on_read(void *context, struct bytes bytes)
{
    (void)context;
    (void)bytes;
}

static void on_close(void *context, const struct error *error)
{
    struct handshake *handshake = context;
    finish(handshake, transport_peer_certificate_validity(handshake->transport),
           error != NULL ? error->text : "no certificate in time");
}

static void on_connected(void *context, struct transport *plain, struct error *error)
{
    static const struct transport_handler handler = {.on_open = on_open,
                                                     .on_read = on_read,
                                                     .on_close = on_close};
    struct handshake *handshake = context;
    const struct transport_security *security = handshake->options.security;
    handshake->connect = NULL;
    if (error != NULL) {
        finish(handshake, (struct validity){0}, error->text);
        error_free(error);
        return;
    }

    handshake->transport = security->secure(security->context, plain, handshake->server_name);
    transport_set_handler(handshake->transport, &handler, handshake);
    transport_start(handshake->transport);
}

struct handshake *handshake_start(struct loop *loop, const struct handshake_options *options)
{
    struct handshake *handshake = mem_zalloc(1, sizeof(*handshake));
    *handshake = (struct handshake){.loop = loop,
                                    .options = *options,
                                    .server_name = mem_strdup(options->server_name),
                                    .deadline.run = on_deadline};
    handshake->connect = transport_connect(loop, options->address, 0, on_connected, handshake);
    loop_timer_set(loop, &handshake->deadline, clock_monotonic() + options->timeout);
    return handshake;
}

void handshake_cancel(struct handshake *handshake)
{
    handshake->options.done = NULL;
    loop_timer_clear(handshake->loop, &handshake->deadline);
    give_up(handshake);
}
