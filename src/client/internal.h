/* internal: shared by the files of the client. Not for users of the library.
 *
 * Everything that a client sends is an operation: one RPC with all its attempts, from the start to a single
 * end. An operation waits for a login if it needs one, and for a working connection. It then sends its
 * request, and may retry after a failure. Unary calls, server streams, and the streams for watches and
 * keep-alives are all operations with different handlers.
 */
#ifndef CLIENT_INTERNAL_H
#define CLIENT_INTERNAL_H

#include "base/list.h"
#include "base/rng.h"
#include "client/access.h"
#include "client/client.h"
#include "client/endpoint.h"
#include "grpc/grpc_client.h"
#include "net/loop.h"
#include "tls/tls.h"

struct operation;
TAILQ_HEAD(operation_list, operation);
struct login_request;
struct client_watch_hub;
struct keep_alive_hub;
LIST_HEAD(client_watch_hubs, client_watch_hub);

struct operation_handler {
    /* GRPC_BIDI only: an attempt has started. Send messages with operation_send. */
    void (*on_open)(struct operation *operation);
    /* Whether on_open waits for a later turn of the loop. Otherwise it may run within operation_start. */
    bool defers_open;
    /* The handler owns the arena, which holds the message. */
    void (*on_message)(struct operation *operation, ProtobufCMessage *message, struct arena *arena);
    /* Called instead of on_message, with the encoded message; borrowed. */
    void (*on_bytes)(struct operation *operation, struct bytes message);
    /* The last callback. The handler owns the operation's memory again, and must free the error. NULL means
     * success; for unary calls on_message has run before. */
    void (*on_end)(struct operation *operation, struct client_error *error);
};

/* An endpoint with its channel. */
struct connection {
    struct client *client;
    struct endpoint endpoint;
    struct grpc_channel *channel;
    struct error *failure; /* the last failure, with gRPC's text; NULL: connected or not tried yet */
    bool balanced;         /* an endpoint of the client itself, used by calls without a fixed endpoint */
    bool is_named;         /* as in client_options */
    bool retired;          /* a former endpoint of the client; closed once unused */
    struct operation_list waiting; /* operations that need this connection and wait for it */
    LIST_ENTRY(connection) pinned; /* in client.others, unless balanced */
};

enum operation_state {
    OPERATION_LOGIN,  /* waiting for the login */
    OPERATION_WAIT,   /* waiting for a connection */
    OPERATION_ACTIVE, /* sent */
    OPERATION_PAUSE,  /* waiting for the next attempt, or to end with `failure` */
};

struct operation {
    struct client *client;
    const struct operation_handler *handler;
    const struct api_method *method;
    enum api_repeat repeat;
    enum operation_state state;
    LIST_ENTRY(operation) all;
    TAILQ_ENTRY(operation) waiting; /* in states LOGIN and WAIT */
    struct operation_list *queue;   /* the list that contains `waiting` */
    struct buf request;
    int64_t deadline;
    bool require_leader, is_probe, fails_fast, is_automatic;
    bool without_token; /* the login request itself */
    char *token;        /* token of another user; NULL: the client's own */
    struct connection *pinned;
    struct connection *used; /* by the current or last attempt */
    struct grpc_client_call *call;
    unsigned attempts;
    unsigned logins;
    uint64_t token_generation; /* identifies the token that was sent */
    bool got_message;
    bool paused;
    struct client_error *failure;
    struct loop_timer deadline_timer;
    struct loop_timer retry_timer;
};

struct client {
    struct loop *loop;
    const struct logger *logger;
    struct rng rng;
    struct connection **connections;
    size_t connection_count;
    size_t next;                               /* the next connection to try, in round-robin order */
    LIST_HEAD(, connection) others;            /* connections only for calls with a fixed endpoint */
    struct grpc_channel_config channel_config; /* settings shared by all channels */
    char *user, *password, *token;
    struct peer_users recipients;
    bool is_found_here; /* the user has not named the endpoints: they are those of a member on this host */
    struct tls *tls;    /* NULL: not needed */
    char *server_name;  /* expected in certificates; NULL: the endpoint's host */
    uint64_t token_generation;
    bool may_log_in;           /* a user and a password are set */
    bool auth_disabled;        /* a server has reported that authentication is disabled */
    struct client_call *login; /* the login in progress */
    struct operation_list login_waiting;
    uint64_t tokens_refused;
    struct client_error *login_refusal; /* why the last login was refused; NULL: it was not */
    TAILQ_HEAD(, refusal) refusals;     /* of automatic calls, oldest first */
    size_t refusal_count;
    struct access access; /* as access_query_wait has learnt it at access_time */
    int64_t access_time;
    LIST_HEAD(, login_request) login_requests; /* from client_login */
    struct operation_list waiting;             /* operations that wait for any connection */
    struct connection *failed;                 /* the balanced connection that failed last; may be NULL */
    LIST_HEAD(, operation) operations;
    size_t max_send_bytes, max_receive_bytes;
    int64_t dial_timeout;
    struct client_watch_hubs watches; /* one for each token */
    struct keep_alive_hub *keep_alives;
    bool closing;
};

/* Initializes `operation`, which must be zeroed, and starts it. `request` must be NULL for GRPC_BIDI. */
void operation_start(struct operation *operation, struct client *client,
                     const struct operation_handler *handler, enum client_rpc rpc,
                     const ProtobufCMessage *request, const struct client_call_options *options);
/* Like operation_start, with a request that is already encoded. */
void operation_start_encoded(struct operation *operation, struct client *client,
                             const struct operation_handler *handler, enum client_rpc rpc,
                             struct bytes request, const struct client_call_options *options);
/* on_end runs later, with "context canceled". */
void operation_cancel(struct operation *operation);
/* Ends the operation at once without on_end. The caller owns its memory again. */
void operation_abandon(struct operation *operation);
/* Sends a message on an open GRPC_BIDI operation. */
void operation_send(struct operation *operation, const ProtobufCMessage *message);
void operation_send_encoded(struct operation *operation, struct bytes message);
void operation_pause(struct operation *operation);
void operation_resume(struct operation *operation);

/* Whether operation_send may be called. */
bool operation_is_open(const struct operation *operation);
/* operation_wake restarts all operations in the queue; operation_fail_all ends them with copies of
 * `error`. */
void operation_wake(struct operation_list *queue);
/* After a failed attempt to connect: ends the operations that do not wait for another. */
void operation_fail_fast(struct connection *connection);
void operation_fail_all(struct operation_list *queue, const struct client_error *error);

/* Returns the connection to an endpoint, creating one if needed. On failure returns NULL and sets *error. */
struct connection *client_connection_to(struct client *client, const char *endpoint,
                                        struct client_error **error);
/* Logs in, then wakes or fails the operations in login_waiting. There must be no login in progress. */
void client_login_begin(struct client *client);

/* Drops an invalid token, so that the next operation logs in again. */
void client_forget_token(struct client *client);
/* Whether the error means that the token is invalid and a new login may help. */
bool client_error_wants_login(const struct client *client, const struct client_error *error);

/* Takes how an operation has ended at the server; NULL: well. Remembers the refusal of an automatic call. */
void refusals_note(const struct operation *operation, const struct client_error *error);
/* The remembered refusal that stands in for sending this operation, or NULL. */
const struct client_error *refusals_find(const struct operation *operation);

/* End all watches and keep-alives, and remove the hub from the client; called by client_free. */
void client_watch_hub_free(struct client_watch_hub *hub);
void keep_alive_hub_free(struct keep_alive_hub *hub);

#endif
