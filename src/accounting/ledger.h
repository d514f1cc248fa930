/* ledger: accounts for the load that each client puts on a member.
 *
 *     client ─┬─ connections      A client is all connections with the same user, certificate, host and agent.
 *             ├─ request kinds    A connection belongs to the client of its latest request.
 *             ├─ watch streams
 *             ├─ stored keys (holdings.h)
 *             └─ leases
 *
 * Counting a request allocates and hashes nothing, as long as the connection's caller and kind of request stay the
 * same. Memory is bounded, apart from a fixed amount for each open connection and stream. When LEDGER_ABSENT_MAX
 * clients have disconnected, the half of them with the least load is merged into the pseudo-client "others", so sums
 * stay exact. Only the keys that these clients stored are no longer attributed to anybody.
 *
 * The ledger reads no clock. Only the node's thread may use it.
 */
#ifndef ACCOUNTING_LEDGER_H
#define ACCOUNTING_LEDGER_H

#include "accounting/caller.h"
#include "accounting/request_kinds.h"

enum {
    LEDGER_ABSENT_MAX = 1024,
    LEDGER_LEASES_MAX = 200000, /* the owners of further leases are not tracked */
};

struct ledger;
struct ledger_connection;
struct ledger_stream;
struct mvcc_change;
struct watch_stream;

struct ledger *ledger_new(uint64_t member_id) __attribute__((returns_nonnull, warn_unused_result));
/* Close all streams and connections first. Accepts NULL. */
void ledger_free(struct ledger *ledger);
/* Sets the ledger's current time, in nanoseconds, for the calls that follow. A time in the past is
 * ignored. */
void ledger_advance(struct ledger *ledger, int64_t now);

/* ---- connections ---- */

/* Registers a new connection. The names are copied. ledger_match passes `owner` to its callback. */
struct ledger_connection *ledger_connect(struct ledger *ledger, const struct caller_names *names, void *owner)
    __attribute__((returns_nonnull, warn_unused_result));
/* Removes a connection, whose streams must be closed already. */
void ledger_disconnect(struct ledger *ledger, struct ledger_connection *connection);
/* Moves a connection to another client, for example after a login as another user. */
void ledger_rename(struct ledger *ledger, struct ledger_connection *connection,
                   const struct caller_names *names);
/* Returns the connection's identity, which is borrowed until the next ledger_rename. */
struct caller *ledger_caller(const struct ledger_connection *connection);
void ledger_count(struct ledger *ledger, struct ledger_connection *connection, const struct kind *kind,
                  const struct common_cost *cost);
/* Adds a further cost to the request that ledger_count has just counted. */
void ledger_charge(struct ledger_connection *connection, enum cost_measure measure, uint64_t amount);

/* ---- stored keys ---- */

/* Attributes the key changes of an applied entry to their writer. `author` is NULL unless a client of this
 * member has made them. */
void ledger_changed(struct ledger *ledger, const struct caller *author, const struct mvcc_change *changes,
                    size_t count);
void ledger_compacted(struct ledger *ledger, int64_t revision);
/* Forgets which client has stored which keys. Call it when ledger_changed has missed some changes. */
void ledger_forget_keys(struct ledger *ledger);

/* What some clients currently hold: the live keys that they last wrote through this member, and the leases
 * that this member granted them. */
struct ledger_held {
    uint64_t bytes, keys, leases;
};
/* Sums what the clients accepted by `matches` hold, including disconnected clients. It visits every client.
 * Only keys under `prefix` count, which may be empty. Keys are tracked only by the short prefixes of
 * request_kinds.h, so a longer `prefix` finds none. */
struct ledger_held ledger_held(const struct ledger *ledger,
                               bool (*matches)(void *context, const struct caller *caller), void *context,
                               struct bytes prefix);

/* ---- leases ---- */

void ledger_lease_granted(struct ledger *ledger, const struct ledger_connection *connection, int64_t id);
/* Forgets a lease. An unknown id is ignored. */
void ledger_lease_ended(struct ledger *ledger, int64_t id);
/* Forgets the leases that no longer exist, in case ledger_lease_ended was not called for some. */
void ledger_check_leases(struct ledger *ledger, bool (*exists)(void *context, int64_t id), void *context);

/* ---- watch streams ---- */

/* Registers a watch stream. It counts for the connection's current client, even after ledger_rename.
 * `watches` must stay valid until the stream is closed. */
struct ledger_stream *ledger_stream_open(struct ledger *ledger, struct ledger_connection *connection,
                                         const struct watch_stream *watches)
    __attribute__((returns_nonnull, warn_unused_result));
void ledger_stream_close(struct ledger *ledger, struct ledger_stream *stream);
/* Records a new watcher on the stream. The bytes that a stream sends are attributed to the common prefix of
 * all its watchers so far. */
void ledger_stream_watches(struct ledger *ledger, struct ledger_stream *stream, const struct kind *kind);
void ledger_stream_sent(struct ledger *ledger, struct ledger_stream *stream, size_t bytes);
/* Counts an error for a watcher that failed after it was created. */
void ledger_stream_failed(struct ledger *ledger, struct ledger_stream *stream);

/* Counts the watch streams whose clients do not read fast enough. It visits every stream. */
size_t ledger_slow_streams(const struct ledger *ledger);

/* ---- queries ---- */

/* Answers a ClientList request, except for the header. The totals by kind omit the client of `left_out`, which may be
 * NULL. */
void ledger_list(struct ledger *ledger, const Cetcdpb__ClientListRequest *request,
                 const struct caller *left_out, struct arena *arena, Cetcdpb__ClientListResponse *response);
/* Sets response->clients to the clients that were granted these leases through this member. Each entry has a client's
 * names and one lease, but no load. */
void ledger_list_grantees(const struct ledger *ledger, const int64_t *leases, size_t count,
                          struct arena *arena, Cetcdpb__ClientListResponse *response);
/* Calls `visit` with the owner of each connection that matches `target` (ClientKillRequest.target). If the
 * target is a client id, returns that client, allocated in `arena`; otherwise NULL. */
Cetcdpb__Caller *ledger_match(struct ledger *ledger, const char *target,
                              void (*visit)(void *context, void *owner), void *context, struct arena *arena);

#endif
