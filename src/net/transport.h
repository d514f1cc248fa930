/* transport: a connected byte stream.
 *
 * This interface has several implementations: TCP and unix sockets (transport_stream_new), memory for tests
 * (transport_memory.h), and TLS on top of any other transport. All behave the same: on_read delivers input,
 * an output chain holds what is to be written, and on_close reports the end exactly once.
 *
 * Reading: the bytes passed to on_read are borrowed for the duration of the call. They lie in the loop's
 * scratch memory, so an idle connection has no read buffer. The user must consume all of them;
 * transport_read_stop pauses reading.
 *
 * Writing: append to transport_output() and call transport_flush(). Or call transport_flush_later(), which
 * writes everything in one system call at the end of this turn of the loop. What the kernel does not accept
 * stays in the chain. A writer that stops because much is pending can rely on on_drain to follow, unless it
 * calls transport_flush() itself and that leaves nothing.
 *
 * Opening: on_open is called after the handshake, or from transport_start if the transport has none. Nothing
 * is read before on_open. Output written earlier is kept.
 *
 * Closing: transport_close closes at once, transport_finish after writing the output. on_close is also called
 * for errors and when the peer closes. It always runs from the loop, never within a function that the user
 * called. After on_close the transport is freed and must not be used. Loop thread only.
 */
#ifndef NET_TRANSPORT_H
#define NET_TRANSPORT_H

#include "base/error.h"
#include "base/validity.h"
#include "net/chain.h"
#include "net/loop.h"

struct transport;

struct transport_handler {
    /* Optional; the transport is ready. */
    void (*on_open)(void *context);
    void (*on_read)(void *context, struct bytes bytes);
    /* Optional; the output has waited, for the kernel or for the end of the turn, and is now empty. */
    void (*on_drain)(void *context);
    /* The end. `error` is borrowed; NULL if either side closed the connection normally. */
    void (*on_close)(void *context, const struct error *error);
};

/* For something that keeps state for a connection, whichever protocols handle it. */
struct transport_watcher {
    void (*on_closing)(struct transport_watcher *watcher); /* the last chance to read transport_socket */
    void (*on_closed)(struct transport_watcher *watcher);  /* after the handler's on_close */
};

/* Functions of an implementation. Its struct has a `struct transport` as first member. */
struct transport_operations {
    void (*start)(struct transport *transport);
    void (*read_enable)(struct transport *transport, bool enable);
    void (*flush)(struct transport *transport);
    /* Starts closing, and calls transport_closed() later, never before returning. */
    void (*close)(struct transport *transport);
    void (*free)(struct transport *transport);
    /* The number of bytes that the kernel has accepted. NULL: it is bytes_written. */
    uint64_t (*accepted)(struct transport *transport);
    int (*socket)(struct transport *transport); /* may be NULL */
    /* These may be NULL for a transport without TLS. */
    struct bytes (*alpn)(struct transport *transport);
    const char *(*peer_common_name)(struct transport *transport);
    struct validity (*peer_certificate_validity)(struct transport *transport);
};

enum transport_state {
    TRANSPORT_NEW,
    TRANSPORT_HANDSHAKE, /* started but not open */
    TRANSPORT_OPEN,
    TRANSPORT_FINISHING, /* closes once the output has been written */
    TRANSPORT_CLOSING,
    TRANSPORT_CLOSED,
};

/* Fields are for implementations; users call the functions below. */
struct transport {
    const struct transport_operations *operations;
    struct loop *loop;
    const struct transport_handler *handler;
    void *context;
    enum transport_state state;
    bool reading;
    bool has_waited; /* the output waits or has waited, so on_drain is due when it is written */
    struct chain output;
    struct loop_deferred flush;
    uint64_t accepted;             /* as transport_stalled_for last saw it */
    int64_t moved_at;              /* when that function last saw progress; 0: it was never called */
    struct loop_timer stall;       /* watches the output while the transport is finishing */
    struct error *error;           /* why the transport closes */
    int64_t started_at, opened_at; /* by loop_now; the handshake lies between */
    uint64_t bytes_read, bytes_written;
    char *local_address,
        *peer_address; /* as Go prints them: "127.0.0.1:2379", "[::1]:80", "@", a path; NULL: unknown */
    void (*on_free)(void *context); /* gives its slot back */
    void *on_free_context;
    struct connection_slot *slot; /* see connection_slots.h; NULL unless a listener has accepted it */
    struct transport_watcher *watcher;
    struct inflight *inflight; /* see inflight.h; may be NULL */
    const size_t *queued;      /* of answers that the handler has not put into the output yet; may be NULL */
};

/* Sets the callbacks. They may be replaced at any time, for example after looking at the first bytes. */
void transport_set_handler(struct transport *transport, const struct transport_handler *handler,
                           void *context);
/* A transport has one watcher at most; at first NULL. */
static inline void transport_set_watcher(struct transport *transport, struct transport_watcher *watcher)
{
    transport->watcher = watcher;
}
static inline struct transport_watcher *transport_watcher(const struct transport *transport)
{
    return transport->watcher;
}
/* Starts the handshake and reading. Call it once. */
void transport_start(struct transport *transport);
void transport_read_stop(struct transport *transport);
void transport_read_start(struct transport *transport);
static inline struct chain *transport_output(struct transport *transport)
{
    return &transport->output;
}
void transport_flush(struct transport *transport);
void transport_flush_later(struct transport *transport);
/* The number of unsent bytes. */
static inline size_t transport_pending(const struct transport *transport)
{
    return transport->output.size;
}
/* The number of bytes that the kernel has accepted, including parts of a write and the overhead of TLS. */
uint64_t transport_accepted(struct transport *transport);
/* Those of them that the peer has acknowledged. On a slow link this grows steadily, while the kernel accepts more
 * output only every few seconds. */
int64_t transport_delivered(struct transport *transport);
/* The descriptor of the socket below all layers, only for reading its statistics; negative: there is none. */
int transport_socket(struct transport *transport);
/* For how long output has been waiting without the kernel accepting a byte. Call it at intervals: the time
 * counts from the first call, or from the last one that saw progress. */
int64_t transport_stalled_for(struct transport *transport, int64_t now);
void transport_finish(struct transport *transport);
/* Closes at once. Takes over `error`, which may be NULL, and passes it to on_close. */
void transport_close(struct transport *transport, struct error *error);
static inline bool transport_is_open(const struct transport *transport)
{
    return transport->state == TRANSPORT_OPEN;
}

static inline struct loop *transport_loop(const struct transport *transport)
{
    return transport->loop;
}
static inline const char *transport_peer_address(const struct transport *transport)
{
    return transport->peer_address == NULL ? "" : transport->peer_address;
}
static inline const char *transport_local_address(const struct transport *transport)
{
    return transport->local_address == NULL ? "" : transport->local_address;
}
/* How long an open transport's handshake has taken, in nanoseconds; 0 if it has none. */
static inline int64_t transport_handshake_time(const struct transport *transport)
{
    return transport->opened_at - transport->started_at;
}
/* The application protocol selected in the handshake, such as "h2"; empty if there is none. */
struct bytes transport_alpn(struct transport *transport);
/* Whether the transport is encrypted. */
bool transport_is_secure(const struct transport *transport);
/* The common name in the client's verified certificate. NULL if the client presented none, the name is empty,
 * or the transport is not encrypted. Valid as long as the transport. */
const char *transport_peer_common_name(struct transport *transport);
/* The dates of the other side's certificate together with its intermediate CAs (tls/tls_chain.h); 0 if it presented
 * none. */
struct validity transport_peer_certificate_validity(struct transport *transport);

/* These functions are for implementations. transport_init initializes the common part; the others report
 * events. During transport_opened and transport_read_bytes the transport may be closed, so check its state
 * afterwards, but it is not freed. transport_failed takes over the error (NULL: end of stream) and closes.
 * transport_closed must be the last call: it invokes on_close and frees the transport. */
void transport_init(struct transport *transport, const struct transport_operations *operations,
                    struct loop *loop);
void transport_opened(struct transport *transport);
void transport_read_bytes(struct transport *transport, struct bytes bytes);
void transport_flushed(struct transport *transport);
void transport_failed(struct transport *transport, struct error *error);
void transport_closed(struct transport *transport);

/* Creates a transport for a connected TCP or unix socket and takes over the descriptor. Sets non-blocking
 * mode, TCP_NODELAY and keepalive. */
struct transport *transport_stream_new(struct loop *loop, int file_descriptor)
    __attribute__((returns_nonnull, warn_unused_result));

/* Wraps a plain transport that has not been started in a secure one, which owns it. TLS implements this for
 * clients and servers. Where a `const struct transport_security *` is expected, NULL means plain text.
 * server_name is the server that a client wants to reach, and NULL on a server. */
struct transport_security {
    struct transport *(*secure)(void *context, struct transport *inner, const char *server_name);
    void *context;
};

/* Connects to "host:port", "[v6]:port", "unix:PATH" or "unix://PATH". Names are resolved on another thread.
 * Addresses are tried one after the other, and in parallel if one does not answer. `done` is called once,
 * later, with either a transport that has no handler and is not started, or an error. The callee owns both.
 * Error texts match Go's net.Dial: "dial tcp 127.0.0.1:1: connect: connection refused". `timeout` is in
 * nanoseconds; 0: none. */
struct transport_connect;
struct transport_connect *transport_connect(struct loop *loop, const char *address, int64_t timeout,
                                            void (*done)(void *context, struct transport *transport,
                                                         struct error *error),
                                            void *context) __attribute__((returns_nonnull));
/* Sets the numeric source address, such as "10.0.0.1"; copied. Call it right after transport_connect. It has
 * no effect on connections to addresses of the other family. */
void transport_connect_from(struct transport_connect *connect, const char *local_address);
/* Cancels the attempt, so that `done` is not called. Allowed only before `done` has been called. */
void transport_connect_cancel(struct transport_connect *connect);

#endif
