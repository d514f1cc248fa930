/* client: an asynchronous client for etcd's v3 API.
 *
 * A client keeps an HTTP/2 connection to each of its endpoints and distributes calls among those that are up.
 * It retries calls where that is safe, logs in if there is a user, and continues watches and lease renewals
 * after a lost connection. It works with any etcd since 3.4.
 *
 * Threads: a client belongs to one loop (net/loop.h). Call its functions only on that loop's thread; all
 * callbacks run there, too. client/blocking.h is for programs that want to wait for results.
 *
 * Callbacks never run within the function that started the operation. Each operation has exactly one final
 * callback, even if it is canceled. Arguments of callbacks are borrowed until the callback returns, except
 * for the arenas, which it may keep (see client_reply.arena).
 *
 * Times are in nanoseconds. Deadlines are absolute times of the monotonic clock (client_now()); 0 means none.
 */
#ifndef CLIENT_CLIENT_H
#define CLIENT_CLIENT_H

#include "base/arena.h"
#include "base/bytes.h"
#include "base/error.h"
#include "base/log.h"
#include "client/endpoint.h"
#include "client/error.h"
#include "client/method.h"
#include "net/peer_user.h"

struct client;
struct loop;
struct tls;
struct transport_security;

/* Limits. */
enum {
    CLIENT_ENDPOINTS_MAX = 256,
    CLIENT_ATTEMPTS_MAX = 100, /* for one call */
};

/* Zero and NULL select etcdctl's defaults. All strings are copied. */
struct client_tls_options {
    bool enabled; /* use TLS for endpoints without a scheme; implied by the other fields */
    bool insecure_skip_verify;
    bool forbid_common_name;      /* as in tls_config */
    const char *certificate_file; /* PEM; set certificate and key together */
    const char *key_file;
    const char *ca_file;     /* NULL: the system's authorities */
    const char *server_name; /* expected in certificates; NULL: the endpoint's host */
    bool is_early; /* members that wait for a quorum answer, with or without TLS (net/early_probe.h) */
};

struct client_options {
    const char *const *endpoints; /* at least one; see client/endpoint.h */
    size_t endpoint_count;
    const char *user; /* the client logs in if user and password are both non-empty */
    const char *password;
    const char *token; /* an existing token (JWT) to use instead; never refreshed */
    struct client_tls_options tls;
    /* If set, an endpoint on this host is used only while its socket belongs to one of these users, unless its
     * certificate is verified, or it is among both `endpoints` and `named`. Each new connection is checked. */
    struct peer_users recipients;
    bool is_authority_found; /* the user has not chosen it, so a certificate proves nothing */
    bool is_found_here;      /* the endpoint is not named by the user, and is that of a member on this host */
    const char *const *named;
    size_t named_count;
    /* Connects to the only endpoint if that is a file (tools/source/source.h). Such a client reaches no
     * server, so a command for all members of a backup does not go to the live ones. */
    struct error *(*dial_file)(const char *path, int *descriptor);
    int64_t dial_timeout;    /* limits the login; 2 s */
    int64_t keep_alive_time; /* idle time before an HTTP/2 ping; 2 s, raised to 10 s as in gRPC; < 0: never */
    int64_t keep_alive_timeout;  /* closes the connection if a ping is not answered; 6 s */
    bool keep_alive_when_idle;   /* also send pings while no call is open */
    size_t max_send_bytes;       /* limit for one message; 2 MiB */
    size_t max_receive_bytes;    /* limit for one message; 2^31-1 */
    uint32_t stream_window;      /* the bytes that a server may send ahead on a stream; 1 MiB */
    const char *user_agent;      /* NULL: "PROGRAM/VERSION"; static */
    uint64_t seed;               /* for the jitter of retries; 0: from the clock */
    const struct logger *logger; /* NULL: log_discard; borrowed for the client's lifetime */
};

/* Connections are opened in the background, so an unreachable endpoint is not an error here. */
struct error *client_new(struct loop *loop, const struct client_options *options, struct client **client)
    __attribute__((warn_unused_result));
/* Cancels all operations with "context canceled". Their callbacks run before this function returns and must
 * not start new operations. Do not call it from a callback. NULL is allowed. */
void client_free(struct client *client);

/* Whether a client with this first endpoint would use TLS. */
bool client_wants_tls(const struct client_options *options, const struct endpoint *first);
/* Creates TLS settings from these options for connections outside of a client. Free them with tls_free. */
struct error *client_tls_new(const struct client_tls_options *options, const struct logger *logger,
                             struct tls **tls) __attribute__((warn_unused_result));
/* The TLS settings for an HTTP/1 connection to an endpoint, the same as the client uses; NULL: plain text.
 * Borrowed from the client. */
const struct transport_security *client_http1_security(const struct client *client, enum endpoint_tls wanted);

size_t client_endpoint_count(const struct client *client);
/* Returns the endpoint as written, without surrounding blanks. */
const char *client_endpoint(const struct client *client, size_t index);
/* Retries failed connections now instead of after their pause, which can grow to two minutes. For programs
 * that show which members are up. */
void client_connect_now(struct client *client);
/* Replaces the endpoints. Connections to endpoints that remain stay open, and open calls on removed ones can
 * finish. An empty list changes nothing. */
void client_set_endpoints(struct client *client, const char *const *endpoints, size_t count);

/* The monotonic clock. */
int64_t client_now(void);
/* Returns the deadline for a timeout that starts now. If `timeout` <= 0, the deadline has already passed, as
 * with etcdctl's --command-timeout=0. */
int64_t client_deadline_after(int64_t timeout);

/* ---- unary calls ---- */

struct client_call;

struct client_call_options {
    int64_t deadline; /* 0: none; the call then also waits indefinitely for a connection */
    /* send the call to this endpoint, which need not belong to the client; NULL: any that is up */
    const char *endpoint;
    bool is_probe;       /* it fails when its connection breaks, as a write does */
    bool fails_fast;     /* it fails when one more attempt to connect to `endpoint` has failed */
    bool require_leader; /* a member that knows no leader refuses the call */
    const char *token;   /* copied; NULL: the token of the client's own user */
    /* A tool makes this call by itself. If it has been refused before, or the password has, it fails the same way
     * without being sent, until client_forget_refusals. A missing login is also forgotten when another call succeeds. */
    bool is_automatic;
};

struct client_reply {
    const ProtobufCMessage *response; /* of the method's response type; NULL on failure */
    const struct client_error *error; /* NULL on success */
    const char *endpoint;             /* the endpoint that answered, or NULL */
    /* Owns the response. To keep the response, a callback sets this to NULL and later calls arena_free. */
    struct arena *arena;
};

typedef void client_reply_fn(void *context, struct client_reply *reply);

/* `request` must have the method's request type and is borrowed until this function returns. `options` may be
 * NULL. */
struct client_call *client_call(struct client *client, enum client_rpc rpc, const ProtobufCMessage *request,
                                const struct client_call_options *options, client_reply_fn *done,
                                void *context);
/* `done` runs later, from the loop, with "context canceled". Do not call this after `done` has run. */
void client_call_cancel(struct client_call *call);
/* Lets automatic calls try again, because permissions may have changed or the user asks for it. */
void client_forget_refusals(struct client *client);

/* Logs in if there is a user, within the dial timeout; otherwise `done` reports success. Calls log in
 * automatically, so this is only needed to detect a wrong password early. `response` is NULL. Like an automatic
 * call, it does not send a refused password again. */
void client_login(struct client *client, client_reply_fn *done, void *context);
/* How often a member has called its token invalid, so that it has logged in again and repeated the call. */
uint64_t client_tokens_refused(const struct client *client);

/* ---- streams: common to watches, keep-alives and server streams ---- */

enum client_event_kind {
    CLIENT_EVENT_MESSAGE, /* response is set */
    CLIENT_EVENT_END,     /* the last event; `error` is NULL if the stream ended normally */
};

struct client_event {
    enum client_event_kind kind;
    const ProtobufCMessage *response;
    const struct client_error *error;
    /* Owns the response, like client_reply.arena. */
    struct arena *arena;
};

typedef void client_event_fn(void *context, struct client_event *event);

/* A server stream (RangeStream, Snapshot, Observe, health Watch). An error ends it; it is not resumed. Before
 * the first message, it is retried as the method permits. */
struct client_stream;
struct client_stream *client_stream_start(struct client *client, enum client_rpc rpc,
                                          const ProtobufCMessage *request,
                                          const struct client_call_options *options, client_event_fn *handler,
                                          void *context);
/* Pause and resume reading. While paused, flow control stops the server. Messages that have already been
 * received may still be delivered. */
void client_stream_pause(struct client_stream *stream);
void client_stream_resume(struct client_stream *stream);
/* The END event reports "context canceled". Do not call this after END. */
void client_stream_cancel(struct client_stream *stream);

/* ---- watches ----
 *
 * All watches with the same token and waits_for_leader share one stream. If it breaks, the client opens a new one,
 * and each watch continues after the last revision that it has received. No event is lost or repeated.
 *
 * A watch ends if the server cancels it, for example because of a compaction or a missing permission. The
 * handler then receives that response, with `canceled` set and the reason in compact_revision or
 * cancel_reason, and after it END. The error of END is the same as in etcd's client: API_ERROR_COMPACTED
 * after a compaction, otherwise the text of the reason.
 *
 * Messages are of type Etcdserverpb__WatchResponse. Fragments are reassembled. Ignore watch_id, which changes
 * with the stream. A response without events is a progress notification: all events up to header.revision
 * have been delivered.
 */
struct client_watch;

struct client_watch_options {
    struct bytes key; /* empty: the smallest key */
    struct bytes range_end;
    int64_t start_revision; /* 0: now */
    bool progress_notify;   /* request progress notifications, every 10 minutes by default */
    bool prev_kv;
    bool no_put; /* filters */
    bool no_delete;
    bool fragment;         /* allow the server to split large responses */
    bool created_notify;   /* deliver the `created` response, too */
    bool ends_with_stream; /* do not continue on a new one: the cluster may have been restored meanwhile */
    bool waits_for_leader; /* otherwise it ends with API_ERROR_NO_LEADER if the member has none for a while */
    bool keeps_fragments;  /* deliver them one by one; needs ends_with_stream, or some could come twice */
    /* Deliver a progress notification once all events from before the watch was created have been delivered.
     * Such a watch has a stream of its own, so it is also paused alone. It cannot have filters. */
    bool reports_catch_up;
    const char *token; /* as in client_call_options */
};

struct client_watch *client_watch_start(struct client *client, const struct client_watch_options *options,
                                        client_event_fn *handler, void *context);
/* Like the functions for streams, but pausing one watch pauses all watches of the client. */
void client_watch_pause(struct client_watch *watch);
void client_watch_resume(struct client_watch *watch);
void client_watch_cancel(struct client_watch *watch);
/* Requests a progress notification for every watch of the client's own user that is up to date. The server
 * may ignore the request. */
void client_watch_request_progress(struct client *client);
/* Like client_watch_request_progress, for the watches that share a stream with this one. */
void client_watch_ask_progress(struct client_watch *watch);

/* ---- leases ----
 *
 * Renews a lease until it ends or is canceled. The next renewal is sent when a third of the TTL has passed
 * since the last response. Each renewal delivers one Etcdserverpb__LeaseKeepAliveResponse. The error of END
 * is API_ERROR_LEASE_NOT_FOUND if the server does not know the lease or no renewal succeeded for a whole TTL,
 * and "context canceled" after a cancel.
 */
struct client_keep_alive;
struct client_keep_alive *client_keep_alive_start(struct client *client, int64_t lease,
                                                  client_event_fn *handler, void *context);
void client_keep_alive_cancel(struct client_keep_alive *keep_alive);
/* Renews a lease once. The response is an Etcdserverpb__LeaseKeepAliveResponse. The error is
 * API_ERROR_LEASE_NOT_FOUND if the lease does not exist. */
struct client_call *client_keep_alive_once(struct client *client, int64_t lease,
                                           const struct client_call_options *options, client_reply_fn *done,
                                           void *context);

#endif
