/* grpc_client: the client side of gRPC over HTTP/2.
 *
 * A `struct grpc_channel` represents one endpoint and has at most one connection at a time. It connects when
 * the first call needs it or on request, and reconnects after failures with growing pauses. Balancing,
 * retries and tokens are left to src/client. The channel provides what that needs: its state, the reason of
 * the last failure, and for every failed call whether the server may have seen it.
 *
 * To make a call, use grpc_channel_call, then grpc_client_call_send any number of times, then
 * grpc_client_call_half_close. Replies arrive through on_message. on_close comes last and exactly once; the
 * call's pointer is invalid afterwards. Calls wait while the channel is connecting. In TRANSIENT_FAILURE they
 * fail at once with the channel's error, unless wait_for_ready is set.
 *
 * Everything runs on the loop's thread. The functions here never invoke callbacks before they return, with
 * two exceptions that invoke on_close: grpc_client_call_cancel, and grpc_channel_free for open calls.
 */
#ifndef GRPC_GRPC_CLIENT_H
#define GRPC_GRPC_CLIENT_H

#include "base/error.h"
#include "base/log.h"
#include "grpc/grpc.h"
#include "net/loop.h"
#include "net/transport.h"

struct grpc_channel;
struct grpc_client_call;

/* The same states as in grpc-go. */
enum grpc_channel_state {
    GRPC_CHANNEL_IDLE, /* not connected and not asked to connect */
    GRPC_CHANNEL_CONNECTING,
    GRPC_CHANNEL_READY,
    GRPC_CHANNEL_TRANSIENT_FAILURE, /* the last attempt failed; the channel waits before the next one */
    GRPC_CHANNEL_SHUTDOWN,
};

struct tunnel_proxy;

struct grpc_channel_config {
    const char *address;   /* "host:port" or "unix:PATH"; copied */
    const char *authority; /* :authority; NULL: the address ("localhost" for unix); copied */
    bool is_early; /* ask a member that still waits for a quorum to answer anyway (net/early_probe.h) */
    const char *user_agent;                    /* NULL: "PROGRAM/VERSION"; copied */
    const struct transport_security *security; /* NULL: plain text; borrowed */
    const char *server_name; /* expected in the server's certificate; NULL: the host of the address; copied */
    const struct tunnel_proxy *proxy; /* NULL: none; not TUNNEL_HTTPS; copied */
    /* Optional; replaces transport_connect, and must return a connected socket for the address at once. */
    struct error *(*dial)(const char *address, int *descriptor);
    /* Optional; sees each connected socket before anything is sent. An error ends the attempt. */
    struct error *(*admit)(void *context, int socket);
    int64_t connect_timeout;   /* ns, including the TLS handshake; 0: 20 s */
    int64_t backoff_base;      /* ns; 0: 1 s. Pauses grow by a factor of 1.6, with 20 % jitter */
    int64_t backoff_limit;     /* ns; 0: 120 s */
    int64_t keepalive_time;    /* ns without input before a ping; 0: never */
    int64_t keepalive_timeout; /* ns to wait for the answer to a ping; 0: 20 s */
    bool keepalive_without_calls;
    uint32_t stream_window;      /* the bytes that the server may send ahead on a call; 0: 1 MiB */
    uint64_t seed;               /* for the jitter */
    const struct logger *logger; /* NULL: log_discard */
    /* Optional; reports changes of state. `error` is the reason in TRANSIENT_FAILURE, else NULL. */
    void (*on_state)(void *context, enum grpc_channel_state state, const struct error *error);
    void *context;
};

struct grpc_channel *grpc_channel_new(struct loop *loop, const struct grpc_channel_config *config)
    __attribute__((returns_nonnull, warn_unused_result));
/* Closes the connection. Open calls end with code 1, "grpc: the client connection is closing", as in grpc-go.
 * NULL is allowed. */
void grpc_channel_free(struct grpc_channel *channel);
/* Connects now, from IDLE or from TRANSIENT_FAILURE without waiting for the end of the pause. */
void grpc_channel_connect(struct grpc_channel *channel);
enum grpc_channel_state grpc_channel_state(const struct grpc_channel *channel);
/* The last connection failure, or NULL if there was none since the last success. Its text is grpc-go's
 * (`connection error: desc = "transport: Error while dialing: dial tcp 127.0.0.1:1: connect: connection
 * refused"`), and its kind comes from the transport. */
const struct error *grpc_channel_error(const struct grpc_channel *channel);
/* The number of calls that are open or waiting. */
size_t grpc_channel_calls(const struct grpc_channel *channel);

struct grpc_client_status {
    enum grpc_code code;
    struct bytes text;
    /* The server has certainly not processed the call, so it is safe to retry: the stream was refused, a
     * GOAWAY excluded it, or it was never sent. False for a message above send_limit, which no retry can send. */
    bool unprocessed;
    /* The status came in the server's trailers. Otherwise this side produced it, for example after a lost
     * connection. */
    bool from_server;
    const struct grpc_metadata *trailers;
    size_t trailer_count;
};

struct grpc_client_handler {
    /* Optional; receives the server's first headers, before any message. Not called if the response consists
     * of trailers only. */
    void (*on_headers)(struct grpc_client_call *call, const struct grpc_metadata *metadata, size_t count);
    /* Receives one reply message, borrowed. May be NULL only if no reply is expected. */
    void (*on_message)(struct grpc_client_call *call, struct bytes message);
    /* Optional; called when the output has drained after grpc_client_call_send returned at least
     * GRPC_CLIENT_SEND_HIGH. */
    void (*on_writable)(struct grpc_client_call *call);
    /* The last callback. The status is borrowed, and the call's pointer is invalid afterwards. */
    void (*on_close)(struct grpc_client_call *call, const struct grpc_client_status *status);
};

enum { GRPC_CLIENT_SEND_HIGH = 128 * 1024, GRPC_CLIENT_SEND_LOW = 32 * 1024 };

struct grpc_client_call_options {
    const char *path;                          /* "/etcdserverpb.KV/Put"; copied */
    const struct grpc_client_handler *handler; /* borrowed until the end of the call */
    void *context;
    const struct grpc_metadata *metadata; /* copied */
    size_t metadata_count;
    int64_t deadline; /* in clock_monotonic() time; 0 or INT64_MAX: none */
    bool wait_for_ready;
    /* Expect exactly one reply: as in grpc-go, a second message is an error, and so is OK without a
     * message. */
    bool unary;
    size_t receive_limit; /* 0: GRPC_DEFAULT_RECEIVE_LIMIT */
    size_t send_limit;    /* 0: GRPC_DEFAULT_SEND_LIMIT; clientv3 uses 2 MiB */
};

struct grpc_client_call *grpc_channel_call(struct grpc_channel *channel,
                                           const struct grpc_client_call_options *options)
    __attribute__((returns_nonnull));
/* Starts a unary or server-streaming call, sends its one request message and half-closes it. */
struct grpc_client_call *grpc_channel_request(struct grpc_channel *channel,
                                              const struct grpc_client_call_options *options,
                                              const struct grpc_part *parts, size_t count)
    __attribute__((returns_nonnull));
void *grpc_client_call_context(const struct grpc_client_call *call);
/* Sends one message and takes over the parts' references. Parts without a blob are copied, unlike on the
 * server. Returns the number of unsent bytes of this call. */
size_t grpc_client_call_send(struct grpc_client_call *call, const struct grpc_part *parts, size_t count);
void grpc_client_call_half_close(struct grpc_client_call *call);
/* Cancels the stream and calls on_close with code 1, "context canceled", before returning. */
void grpc_client_call_cancel(struct grpc_client_call *call);
/* While a call is paused, it delivers no messages and the server gets no more flow-control window. After a
 * resume, delivery continues in a later turn of the loop. */
void grpc_client_call_pause(struct grpc_client_call *call);
void grpc_client_call_resume(struct grpc_client_call *call);

#endif
