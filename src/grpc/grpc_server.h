/* grpc_server: the server side of gRPC over HTTP/2.
 *
 * Each I/O loop has its own `struct grpc_server`; all of them share one configuration and method table. A
 * server handles the connections of its loop and may be used only on that loop's thread, except for its
 * metrics.
 *
 * A method is a constant: its names, its kind and its callbacks. For each call the server creates a `struct
 * grpc_call` with an arena and invokes the callbacks in this order. They run on the loop's thread, and never
 * from within a grpc_call_* function unless its comment says so:
 *
 *     on_open         the headers are valid and the interceptor accepted the call. Metadata can be read.
 *     on_message      one request message. Unary and server-streaming methods get exactly one; any others
 *                     are dropped.
 *     on_half_close   the client will send no more (bidirectional methods only).
 *     on_writable     the unsent output fell below GRPC_SEND_LOW, after grpc_call_send had returned at least
 *                     GRPC_SEND_HIGH.
 *     on_cancel       the call ended before the handler finished it: the client canceled it, the connection
 *                     broke, the deadline passed or the server stopped. Nothing more can be sent.
 *     on_close        always the last callback, and called exactly once for every call that the interceptor
 *                     accepted. Free the call's context here.
 *
 * Any callback may be NULL. A handler responds with any number of grpc_call_send and exactly one
 * grpc_call_finish, in a callback or later. After on_cancel, grpc_call_finish is allowed and does nothing.
 *
 * Responding from another thread: a call may be used only on its loop. On the loop, take a reference with
 * grpc_call_ref and pass the call's pointer and its loop along with the request. The other thread posts a
 * struct loop_task to that loop. The task sends, finishes and drops the reference with grpc_call_unref. If
 * the call has ended in the meantime, sending and finishing do nothing; grpc_call_is_live tells. The arena
 * lives as long as the last reference, and the thread that currently works on the request may use it.
 *
 * Flow control: grpc_call_send returns the number of unsent bytes of the call. A streaming handler should
 * stop above GRPC_SEND_HIGH and continue in on_writable. While a handler has paused a call with
 * grpc_call_pause, the call delivers no messages and the client gets no more window.
 */
#ifndef GRPC_GRPC_SERVER_H
#define GRPC_GRPC_SERVER_H

#include "base/error.h"
#include "base/log.h"
#include "base/metrics.h"
#include "grpc/grpc.h"
#include "net/loop.h"
#include "net/transport.h"

struct grpc_call;
struct grpc_server;
struct http_router;
struct inflight_budget;

enum { GRPC_SEND_HIGH = 128 * 1024, GRPC_SEND_LOW = 32 * 1024 };

struct grpc_method {
    const char *service; /* such as "etcdserverpb.KV" */
    const char *name;    /* such as "Put" */
    enum grpc_kind kind;
    /* The call waits for other calls, as Lock does. Its memory is not counted against the budget, or it could
     * keep those calls from running. */
    bool waits_for_others;
    bool is_endless; /* the call never ends by itself, like Watch, so a closing server does not wait for it */
    bool needs_no_disk; /* grpc_server_cancel_calls with only_for_disk spares this method's calls */
    void (*on_open)(struct grpc_call *call);
    void (*on_message)(struct grpc_call *call, struct bytes message); /* the message is borrowed */
    void (*on_half_close)(struct grpc_call *call);
    void (*on_writable)(struct grpc_call *call);
    void (*on_cancel)(struct grpc_call *call);
    void (*on_close)(struct grpc_call *call);
    const void *extra; /* for the service's own use */
};

/* Metrics of one method. Only the server's loop writes them; any thread may read them. */
struct grpc_method_metrics {
    metric_counter started;
    metric_counter handled[GRPC_CODES];
    metric_counter messages_received;
    metric_counter messages_sent;
};

struct grpc_server_metrics {
    metric_gauge connections;
    metric_gauge calls;            /* currently open */
    metric_counter bytes_received; /* message bytes without framing */
    metric_counter bytes_sent;
    metric_counter refused_streams;
    metric_counter abusive_connections;   /* closed because they exceeded a limit */
    struct grpc_method_metrics methods[]; /* in the order of the method table */
};

struct grpc_server_config {
    const struct grpc_method *const *methods; /* borrowed for the server's lifetime */
    size_t method_count;
    void *context; /* returned by grpc_call_server_context */
    /* Runs before every call, even if the method has no on_open. It may finish the call with an error; then
     * no other callback runs. */
    void (*intercept)(struct grpc_call *call);
    /* Runs once for every accepted call when its status is decided, for latency metrics and request logs. */
    void (*observe)(struct grpc_call *call, enum grpc_code code, struct bytes text);
    /* Optional. Runs when a call is finished with an error before its first message. Returns the nanoseconds
     * by which sending the status is delayed. For its handler, the call is finished at once. */
    int64_t (*pace)(struct grpc_call *call, enum grpc_code code, struct bytes text);
    /* Optional. Returns the nanoseconds for which a new connection gets no output. Its client waits for our SETTINGS,
     * and meanwhile uses its other connections. */
    int64_t (*greeting_delay)(void);
    struct inflight_budget *budget;  /* borrowed; NULL: requests never wait for memory */
    size_t receive_limit;            /* 0: GRPC_DEFAULT_RECEIVE_LIMIT */
    size_t send_limit;               /* 0: GRPC_DEFAULT_SEND_LIMIT */
    uint32_t max_concurrent_streams; /* per connection; 0: no limit */
    int64_t answer_time;        /* ns for which a server that closes waits for calls that are not endless */
    int64_t preface_timeout;    /* ns to wait for the client's first SETTINGS; 0: 2 minutes */
    int64_t keepalive_min_time; /* minimum ns between a client's pings; 0: 5 minutes */
    bool keepalive_permit_without_stream;
    int64_t keepalive_interval;  /* ns without input before we ping; 0: 2 hours */
    int64_t keepalive_timeout;   /* ns to wait for the answer to our ping; 0: 20 seconds */
    const struct logger *logger; /* borrowed; NULL: log_discard */
};

struct grpc_server *grpc_server_new(struct loop *loop, const struct grpc_server_config *config)
    __attribute__((returns_nonnull, warn_unused_result));
/* All connections must be closed: call grpc_server_close first and wait for `done`. NULL is allowed. */
void grpc_server_free(struct grpc_server *server);

/* Serves HTTP/2 on a transport, started or not, and takes ownership of it. `first` holds bytes that have
 * already been read from it, such as the preface. `router` handles requests whose content-type is not
 * application/grpc*; if it is NULL, as on plain-text ports, they get HTTP 415. */
void grpc_server_accept(struct grpc_server *server, struct transport *transport, struct bytes first,
                        const struct http_router *router);

/* Sends GOAWAY on the connections that are open, which close when their calls have ended. */
void grpc_server_drain(struct grpc_server *server);
/* Cancels the calls that are not answered yet; only_for_disk spares methods with needs_no_disk. Closes the
 * connections that carry plain HTTP requests. After this and grpc_server_drain, the server still takes new
 * connections. */
void grpc_server_cancel_calls(struct grpc_server *server, bool only_for_disk);

/* Calls `done` once the large responses that are now being sent have left, or cannot arrive within config.answer_time.
 * The server goes on serving. Use it before grpc_server_close, so that a slow reader does not lengthen the time in which
 * the other clients have no server. */
void grpc_server_await_downloads(struct grpc_server *server, void (*done)(void *context), void *context);
/* Shuts down gracefully. Each connection gets two GOAWAY frames, a warning and a final one, and closes when
 * its calls have ended. After `drain` nanoseconds, a connection stays open only if its client is owed a
 * response and reads fast enough to get it within config.answer_time. Then the remaining connections are
 * closed by force. `done` runs once on the loop when no connection and no reference to a call is left. New
 * transports are closed. */
void grpc_server_close(struct grpc_server *server, int64_t drain, void (*done)(void *context), void *context);

/* May be called on any thread. */
struct grpc_server_metrics *grpc_server_metrics(struct grpc_server *server);

/* ---- calls (loop thread) ---- */

struct grpc_call *grpc_call_ref(struct grpc_call *call);
void grpc_call_unref(struct grpc_call *call);
/* Returns false once the call is finished or canceled, or its connection is closed. */
bool grpc_call_is_live(const struct grpc_call *call);
/* Like grpc_server_drain, but only for the call's connection, and only if that has been open for at least
 * `least_age` nanoseconds. Returns whether the call has such a connection. */
bool grpc_call_drain_connection(struct grpc_call *call, int64_t least_age);

const struct grpc_method *grpc_call_method(const struct grpc_call *call);
/* The method's index in the method table, as in the metrics. */
size_t grpc_call_method_index(const struct grpc_call *call);
struct loop *grpc_call_loop(const struct grpc_call *call);
void *grpc_call_server_context(const struct grpc_call *call);
/* Created on first use and freed with the call. */
struct arena *grpc_call_arena(struct grpc_call *call) __attribute__((returns_nonnull));
/* For on_message: returns the message in memory that lasts as long as the arena. A large one is not copied. */
struct bytes grpc_call_keep_message(struct grpc_call *call, struct bytes message);
/* A pointer for the handler's own use, initially NULL. */
void *grpc_call_context(const struct grpc_call *call);
void grpc_call_set_context(struct grpc_call *call, void *context);

/* The reference-counted base of what the application knows about a caller. A call keeps a reference to it,
 * and passes one on to the calls that grpc_local_call_for makes on its behalf. */
struct grpc_caller {
    size_t references;
    void (*on_unused)(struct grpc_caller *caller);
};
/* Call it at most once. */
void grpc_call_set_caller(struct grpc_call *call, struct grpc_caller *caller);
/* NULL: none was set. */
struct grpc_caller *grpc_call_caller(const struct grpc_call *call);
/* NULL is allowed. */
void grpc_caller_unref(struct grpc_caller *caller);
/* Set and read a flag for the application's own use, initially false. */
void grpc_call_mark(struct grpc_call *call);
bool grpc_call_is_marked(const struct grpc_call *call);

/* The metadata "user-agent", without a search; empty if there is none. */
struct bytes grpc_call_agent(const struct grpc_call *call);
/* A hash of the last request message's size and first bytes, which contain the request's key. */
uint32_t grpc_call_request_hash(const struct grpc_call *call);
/* The bytes of all messages so far. */
void grpc_call_traffic(const struct grpc_call *call, uint64_t *received, uint64_t *sent);
/* Finds the first value of a key in lower case. Values of "-bin" keys are decoded. The value stays valid as
 * long as the call. ":authority" is included. */
bool grpc_call_metadata(const struct grpc_call *call, const char *key, struct bytes *value);
/* Returns all metadata in the order received. */
const struct grpc_metadata *grpc_call_metadata_all(const struct grpc_call *call, size_t *count);
/* In clock_monotonic() time; INT64_MAX if the client set none. */
int64_t grpc_call_deadline(const struct grpc_call *call);
/* When the call started, in clock_monotonic() time. */
int64_t grpc_call_started(const struct grpc_call *call);
/* Returns the client's address, such as "127.0.0.1:4711", or "" if the call is no longer live. */
const char *grpc_call_peer(const struct grpc_call *call);
/* Returns the common name in the client's verified certificate, or NULL if there is none or the call is no
 * longer live. A local call made by grpc_local_call_for has the name of its original call. Other local calls
 * have none, because the gateway's connection does not identify the user. */
const char *grpc_call_peer_common_name(const struct grpc_call *call);
/* Like grpc_call_peer_common_name, but also returns a name for the JSON gateway's calls. Use the name to
 * label a client, not to identify a user. */
const char *grpc_call_connection_name(const struct grpc_call *call);
/* Returns NULL if the call is no longer live. For a local call, the transport that it was given. */
struct transport *grpc_call_transport(const struct grpc_call *call);
/* The memory account of the call's connection (net/inflight.h), valid as long as the call. NULL if the server
 * has no budget, or if no connection is behind the call. */
struct inflight *grpc_call_inflight(const struct grpc_call *call);

/* Sends one message made of `count` parts and always takes over their blob references. If the message exceeds
 * the send limit (at most 2^31-1 bytes), the call fails with grpc-go's text. Returns the number of unsent
 * bytes of this call, or 0 if it is not live. */
size_t grpc_call_send(struct grpc_call *call, const struct grpc_part *parts, size_t count);
/* Sends a whole blob and takes over the reference. */
size_t grpc_call_send_blob(struct grpc_call *call, struct blob *message);
/* The number of unsent bytes of this call. */
size_t grpc_call_pending(const struct grpc_call *call);
/* Whether a response of this size should be sent now. Returns false if it is large (1 MiB) and the connection
 * already has too many unsent bytes of large responses. A handler that can build the response again should
 * then drop it and call grpc_call_wait_for_room; on_writable tells when to start over. */
bool grpc_call_has_room(const struct grpc_call *call, size_t size);
void grpc_call_wait_for_room(struct grpc_call *call);
/* For a handler that cannot build its response again: sets aside room for it, until the call ends. Returns
 * false if the connection has none; on_writable then tells when it was set aside. Call it at most once. */
bool grpc_call_reserve_room(struct grpc_call *call, size_t size) __attribute__((warn_unused_result));
/* Ends the call with a status; the text is copied. on_close follows before this function returns, or when the
 * last byte has been sent. */
void grpc_call_finish(struct grpc_call *call, enum grpc_code code, struct bytes text);
/* Like grpc_call_finish, but drains the connection and resets the stream as refused. gRPC's clients then repeat the
 * call by themselves, once, on another connection. The status is only recorded. Returns false and does nothing if the
 * call is local, or its response has begun. */
bool grpc_call_send_back(struct grpc_call *call, enum grpc_code code, struct bytes text);
/* Like grpc_call_finish, with a formatted text. */
void grpc_call_fail(struct grpc_call *call, enum grpc_code code, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
/* Completes a unary call: sends one message, taking over its reference, and finishes with OK. */
void grpc_call_reply(struct grpc_call *call, struct blob *message);

/* Pause and resume the delivery of messages. on_message may pause the call. After a resume, delivery
 * continues in a later turn of the loop. */
void grpc_call_pause(struct grpc_call *call);
void grpc_call_resume(struct grpc_call *call);
/* The bytes of messages, with their prefixes, that a paused call has received from its connection. */
size_t grpc_call_held(const struct grpc_call *call);

/* ---- local calls: the same handlers without HTTP/2, used by the JSON gateway ---- */

struct grpc_local_handler {
    void (*on_message)(void *context, struct bytes message); /* the message is borrowed */
    /* The last callback, called exactly once. */
    void (*on_finish)(void *context, enum grpc_code code, struct bytes text);
    /* Optional; the method's handler had paused the call and accepts messages again
     * (grpc_local_call_takes). */
    void (*on_ready)(void *context);
    /* Optional; is offered each message of `size` bytes before it is copied for on_message. Returns true if it has
     * taken the message, and with it the references of the parts. */
    bool (*take_parts)(void *context, const struct grpc_part *parts, size_t count, size_t size);
};

/* A handler for a call whose responses and status nobody needs. */
extern const struct grpc_local_handler grpc_local_ignore;

/* Starts a call of "/service/method". `metadata` is copied. `deadline` is in clock_monotonic() time;
 * INT64_MAX: none. `transport` may be NULL; grpc_call_peer returns its address. The caller owns the returned
 * reference and drops it with grpc_call_unref. Errors such as an unknown method or a refusal by the
 * interceptor are reported through on_finish, possibly before this function returns. */
struct grpc_call *grpc_local_call(struct grpc_server *server, const char *path,
                                  const struct grpc_metadata *metadata, size_t metadata_count,
                                  int64_t deadline, struct transport *transport,
                                  const struct grpc_local_handler *handler, void *context)
    __attribute__((returns_nonnull, warn_unused_result));
/* Calls another method on behalf of an existing call, with the same metadata and user identity but no
 * deadline. It has no transport, so it may outlive that call and its connection. */
struct grpc_call *grpc_local_call_for(const struct grpc_call *call, const char *path,
                                      const struct grpc_local_handler *handler, void *context)
    __attribute__((returns_nonnull, warn_unused_result));
/* Whether the call was made by grpc_local_call_for. */
bool grpc_call_is_for_another(const struct grpc_call *call);
/* Passes one request message. It is delivered before this function returns, unless the call is paused; then
 * it is queued. */
void grpc_local_call_message(struct grpc_call *call, struct bytes message);
/* Whether a message would be delivered immediately. A caller with many messages should wait for this, so that
 * they do not pile up. */
bool grpc_local_call_takes(const struct grpc_call *call);
void grpc_local_call_half_close(struct grpc_call *call);
/* Invokes the handler's on_cancel. on_finish is not called. */
void grpc_local_call_cancel(struct grpc_call *call);
/* Stop and continue the delivery of response messages to the local caller. While stopped, they are queued,
 * and grpc_call_pending grows. */
void grpc_local_call_stop(struct grpc_call *call);
void grpc_local_call_continue(struct grpc_call *call);

#endif
