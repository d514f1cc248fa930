/* connections: what the rules need to know of the clients' connections, to which node_origin.connection points. */
#ifndef SERVER_ACCOUNTING_CONNECTIONS_H
#define SERVER_ACCOUNTING_CONNECTIONS_H

#include "accounting/caller.h"

struct accounting;
struct connection;
struct grpc_call;

/* Returns the call's connection, valid as long as the call; NULL if the server has made the call itself. */
struct connection *connection_of_call(const struct grpc_call *call);
/* Identifies the connection. Unlike its pointer, this does not change at its first call. Any thread. */
const void *connection_identity(const struct connection *connection);
/* The client's address and certificate. Any thread. */
const struct caller_names *connection_names(const struct connection *connection)
    __attribute__((returns_nonnull));

typedef bool connection_judge(void *context, const struct connection *connection,
                              const struct caller *caller);
/* Shows each open connection to `may_stay`, with its latest caller, and closes those that may not. A new connection and
 * one that is in use for maintenance are left open, so repeat the review. Node thread. */
void connections_review(struct accounting *accounting, connection_judge *may_stay, void *context);

#endif
