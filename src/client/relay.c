#include "client/relay.h"

#include "client/internal.h"

struct client_relay {
    struct operation operation; /* must be first: the callbacks cast it to the relay */
    const struct client_relay_handler *handler;
    void *context;
};

static void on_open(struct operation *operation)
{
    const struct client_relay *relay = (const struct client_relay *)operation;
    relay->handler->on_open(relay->context);
}

static void on_bytes(struct operation *operation, struct bytes message)
{
    const struct client_relay *relay = (const struct client_relay *)operation;
    relay->handler->on_message(relay->context, message);
}

static void on_end(struct operation *operation, struct client_error *error)
{
    struct client_relay *relay = (struct client_relay *)operation;
    relay->handler->on_end(relay->context, error);
    client_error_free(error);
    free(relay);
}

/* on_open is deferred, because the caller cannot send anything from it before client_relay_start has
 * returned. */
static const struct operation_handler relay_handler = {.on_open = on_open,
                                                       .defers_open = true,
                                                       .on_bytes = on_bytes,
                                                       .on_end = on_end};

struct client_relay *client_relay_start(struct client *client, enum client_rpc rpc, struct bytes request,
                                        const struct client_call_options *options,
                                        const struct client_relay_handler *handler, void *context)
{
    struct client_relay *relay = (struct client_relay *)mem_zalloc(1, sizeof(*relay));
    relay->handler = handler;
    relay->context = context;
    operation_start_encoded(&relay->operation, client, &relay_handler, rpc, request, options);
    return relay;
}

bool client_relay_send(struct client_relay *relay, struct bytes message)
{
    if (!operation_is_open(&relay->operation)) return false;
    operation_send_encoded(&relay->operation, message);
    return true;
}

void client_relay_pause(struct client_relay *relay)
{
    operation_pause(&relay->operation);
}

void client_relay_resume(struct client_relay *relay)
{
    operation_resume(&relay->operation);
}

void client_relay_drop(struct client_relay *relay)
{
    if (relay == NULL) return;
    operation_abandon(&relay->operation);
    free(relay);
}
