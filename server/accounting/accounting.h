/* accounting: attributes each request to the client that made it. The results feed the statistics by client and the
 * slow log (src/accounting), and the audit log. The node reports most requests; for the rest, the I/O loops send a
 * note.
 *
 *     I/O loops (connections.c)                          node thread (accounting.c)
 *     a connection's first call ─▶ struct connection
 *     a request, with its node_origin ─────────────────▶ node/observer.h ─▶ ledger, slow log, authors, audit log
 *     a call that the node cannot judge ─▶ note ─┐                             ▲
 *     the end of a connection ───────────▶ note ─┴─ in batches ────────────────┘
 *
 * All tables belong to the node's thread, because only the node knows the user of a token, the time spent on a
 * request, and what a write has changed. So the tables need no lock, and an ordinary request only carries a pointer
 * to its connection.
 *
 * A Lock or Election call counts once for itself, and once for each internal call that it makes.
 */
#ifndef SERVER_ACCOUNTING_ACCOUNTING_H
#define SERVER_ACCOUNTING_ACCOUNTING_H

#include "grpc/grpc_server.h"
#include "node/observer.h"
#include "server/accounting/audit.h"

#include "clients.pb-c.h"

struct accounting;
struct engine;
struct ledger;
struct ledger_stream;
struct watch_message;

/* Creates the accounting state. `audit` is borrowed, and may be NULL. Call audit_set_member on `audit`
 * first. */
struct accounting *accounting_new(uint64_t member_id, struct audit *audit)
    __attribute__((returns_nonnull, warn_unused_result));
/* Frees the accounting state. The engine must have stopped, and all connections must be closed. */
void accounting_free(struct accounting *accounting);
/* Returns the callbacks to put in node_config.observer. */
const struct node_observer *accounting_observer(struct accounting *accounting)
    __attribute__((returns_nonnull));
/* Registers an I/O loop. Call it before the loop runs. */
void accounting_add_loop(struct accounting *accounting, struct loop *loop, struct engine *engine);

/* Returns the per-client statistics. Only the node's thread may use them. */
struct ledger *accounting_ledger(struct accounting *accounting) __attribute__((returns_nonnull));
/* Returns the `count` heaviest clients, as a ClientList response without a header. Node thread. */
Cetcdpb__ClientListResponse *accounting_heaviest(struct accounting *accounting, size_t count,
                                                 struct arena *arena) __attribute__((returns_nonnull));

/* ---- loop thread ---- */

/* Stops the loop from sending notes to the node thread. Later notes stay queued until accounting_free. Call
 * it before the engine stops. */
void accounting_close_loop(struct accounting *accounting, struct loop *loop);

/* Records an accepted connection. If the connection makes no call within a second and its host has many
 * connections, it appears in the client list under its host alone. `is_crowded` skips that wait, because the
 * connection may soon be evicted. */
void accounting_accept(struct accounting *accounting, struct transport *transport, bool is_crowded);
/* Links a new call to its connection. Call it before any other function here sees the call. */
void accounting_begin_call(struct accounting *accounting, struct grpc_call *call);
/* Records that this member has told the call's client to open another connection. The call's connection then
 * no longer counts toward a traffic rule's cap on connections. */
void accounting_note_drain(struct grpc_call *call);
/* Describes the caller, for the requests that this call sends to the node. The user agent is in the call's arena. */
struct node_origin accounting_origin(struct grpc_call *call, enum api_method_id method);

/* Whether the I/O loop, and not the node, reports how calls of this method end. */
static inline bool accounting_ends_on_loop(enum api_method_id method)
{
    return api_method(method)->accounting == API_ACCOUNTED_BY_LOOP;
}

struct accounting_end {
    enum api_method_id method;
    enum grpc_code code;
    struct bytes text;
    struct bytes request; /* encoded, without secrets; may be empty */
    /* the caller's credentials; NULL: use the connection's latest user */
    const struct node_identity *identity;
};
/* Records a finished call that never reached the node, or whose method is accounted on the loop. Copies `end`. */
void accounting_end_call(struct grpc_call *call, const struct accounting_end *end);

/* Appends to `out` the name of the most recent user of the call's connection. Locks a mutex. */
void accounting_write_user(const struct grpc_call *call, struct buf *out);

/* ---- watch streams, which outlive their calls ---- */

/* The accounting state of one watch stream, to which node_origin.stream points. All zeros is a valid state. */
struct accounting_stream {
    struct accounting *accounting;
    struct grpc_caller *connection; /* holds a reference; NULL: the stream is not accounted */
    struct watch_stream *watches;   /* the stream's watchers; node thread; the struct's owner sets it */
    struct ledger_stream *account;  /* the stream's statistics; node thread; NULL until its first request */
};

/* Initializes the stream and takes a reference to the call's connection. Loop thread. */
void accounting_stream_init(struct accounting_stream *stream, struct accounting *accounting,
                            const struct grpc_call *call);
/* Releases the stream's reference to its connection. Loop thread. */
void accounting_stream_deinit(struct accounting_stream *stream);
/* Charges a sent watch response to the stream's account. Node thread. */
void accounting_stream_sent(struct accounting_stream *stream, const struct watch_message *message);
/* Closes the stream's account. Call it before closing stream->watches. Node thread. */
void accounting_stream_close(struct accounting_stream *stream);

#endif
