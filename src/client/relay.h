/* relay: calls that a proxy forwards for its clients.
 *
 * Messages are passed on without decoding, with the caller's token (client_call_options.token). The choice of
 * an endpoint, retries, threads and callbacks follow the same rules as the client's own calls (client.h).
 */
#ifndef CLIENT_RELAY_H
#define CLIENT_RELAY_H

#include "client/client.h"

struct client_relay;

struct client_relay_handler {
    /* For methods of kind GRPC_BIDI: a stream is open, and client_relay_send works. When an earlier stream
     * broke, the server may not have received the messages that were sent on it. */
    void (*on_open)(void *context);
    /* Delivers one encoded response message, which is borrowed. */
    void (*on_message)(void *context, struct bytes message);
    /* The last callback. error (borrowed) is NULL when the call succeeded. */
    void (*on_end)(void *context, const struct client_error *error);
};

/* request: the encoded message, empty for GRPC_BIDI. The handler is borrowed until the call ends. */
struct client_relay *client_relay_start(struct client *client, enum client_rpc rpc, struct bytes request,
                                        const struct client_call_options *options,
                                        const struct client_relay_handler *handler, void *context)
    __attribute__((returns_nonnull));
/* Sends a message on a GRPC_BIDI stream. While no stream is open it drops the message and returns false. */
bool client_relay_send(struct client_relay *relay, struct bytes message);
/* Pause and resume reading, as client_stream_pause does. */
void client_relay_pause(struct client_relay *relay);
void client_relay_resume(struct client_relay *relay);
/* Cancels the call without a further callback. May be called in on_open and on_message. NULL is allowed. */
void client_relay_drop(struct client_relay *relay);

#endif
