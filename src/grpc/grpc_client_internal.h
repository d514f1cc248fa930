/* Internals of the gRPC client, shared by grpc_channel.c (states and connections) and grpc_client_call.c
 * (calls). */
#ifndef GRPC_GRPC_CLIENT_INTERNAL_H
#define GRPC_GRPC_CLIENT_INTERNAL_H

#include "base/list.h"
#include "base/rng.h"
#include "grpc/grpc_client.h"
#include "grpc/grpc_frame.h"
#include "net/backoff.h"
#include "net/tunnel.h"

#include <nghttp2/nghttp2.h>

struct client_connection;

LIST_HEAD(client_call_list, grpc_client_call);

struct grpc_channel {
    struct loop *loop;
    struct grpc_channel_config config;
    char *address, *authority, *user_agent, *server_name;
    enum grpc_channel_state state;
    struct error *error; /* the last connection failure, with gRPC's text */
    struct tunnel_proxy proxy;
    struct transport_connect *dialing;
    struct tunnel *tunnel;                      /* after dialing, until the proxy has answered */
    struct client_connection *current;          /* connecting or ready; NULL: only draining ones are left */
    LIST_HEAD(, client_connection) connections; /* including draining ones */
    TAILQ_HEAD(waiting_list, grpc_client_call) waiting; /* calls without a stream */
    struct client_call_list calls;                      /* calls whose on_close has not been called */
    size_t call_count;
    bool wanted; /* grpc_channel_connect was called */
    bool freed;  /* grpc_channel_free was called */
    struct loop_deferred work;
    struct loop_timer timer; /* CONNECTING: time limit; TRANSIENT_FAILURE: end of the pause */
    struct backoff backoff;
    int64_t not_before; /* earliest time for the next connection after a successful one */
    struct rng rng;
    nghttp2_session_callbacks *callbacks;
    nghttp2_option *option;
};

struct client_connection {
    struct grpc_channel *channel;
    struct transport *transport;
    nghttp2_session *session; /* NULL until the handshake is done */
    LIST_ENTRY(client_connection) link;
    struct client_call_list calls; /* calls with a stream on this connection */
    bool ready;                    /* the server's SETTINGS have arrived */
    bool draining;                 /* accepts no new calls */
    bool closing;
    int32_t goaway_last; /* last stream that the server will process; INT32_MAX: no GOAWAY received */
    struct loop_deferred flush;
    struct loop_timer keepalive;
    int64_t last_read, ping_sent;
};

struct grpc_client_call {
    struct grpc_channel *channel;
    unsigned references;                  /* one until on_close, one while there is a stream */
    struct client_connection *connection; /* NULL: the call is waiting, or its stream is closed */
    const struct grpc_client_handler *handler;
    void *context;
    struct arena *arena;
    struct bytes path;
    struct grpc_metadata *metadata;
    size_t metadata_count;
    int64_t deadline;
    size_t receive_limit, send_limit;
    int32_t stream_id;
    bool wait_for_ready : 1, unary : 1;
    bool is_waiting : 1;  /* in the channel's list */
    bool done : 1;        /* on_close has been called */
    bool send_closed : 1; /* we have half-closed the stream */
    bool data_deferred : 1;
    bool high : 1, writable : 1;
    bool paused : 1, resume : 1;
    bool response_seen : 1; /* the first headers are complete */
    bool message_seen : 1;
    bool too_large : 1; /* a message exceeded the send limit; the timer ends the call */
    bool end_waits : 1; /* the status is known, but held messages must be delivered first */
    bool content_type_seen : 1, content_type_valid : 1;
    bool gzip : 1, status_seen : 1;
    int http_status;
    struct loop_timer timer;
    struct loop_deferred work; /* calls on_writable and continues after a pause */
    struct grpc_frame_reader reader;
    struct buf held;
    size_t unconsumed;
    struct chain output;
    /* The result. */
    enum grpc_code code;
    struct bytes text, content_type, encoding_name;
    bool unprocessed, from_server;
    struct grpc_metadata *received; /* headers, then trailers */
    size_t received_count, received_capacity;
    LIST_ENTRY(grpc_client_call) link;     /* in the connection's list */
    LIST_ENTRY(grpc_client_call) all_link; /* in the channel's */
    TAILQ_ENTRY(grpc_client_call) waiting_link;
};

void client_flush_later(struct client_connection *connection);
void channel_work_later(struct grpc_channel *channel);

/* Opens the call's stream. */
void client_call_start(struct grpc_client_call *call, struct client_connection *connection);
/* Ends the call from this side. Held messages are dropped, and so is a status that waits behind them. */
void client_call_end(struct grpc_client_call *call, enum grpc_code code, struct bytes text, bool unprocessed);
void client_call_header(struct grpc_client_call *call, struct bytes name, struct bytes value);
void client_call_headers_done(struct grpc_client_call *call, bool end_stream);
void client_call_data(struct grpc_client_call *call, struct bytes data);
void client_call_data_end(struct grpc_client_call *call);
void client_call_data_sent(struct grpc_client_call *call, size_t length);
/* The stream was closed with this RST_STREAM code. May free the call. */
void client_call_stream_closed(struct grpc_client_call *call, uint32_t code);
/* The connection was lost. */
void client_call_lost(struct grpc_client_call *call, const char *reason);

#endif
