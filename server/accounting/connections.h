/* connections: gives the traffic rules access to the clients' connections. node_origin.connection points to
 * one. */
#ifndef SERVER_ACCOUNTING_CONNECTIONS_H
#define SERVER_ACCOUNTING_CONNECTIONS_H

#include "accounting/caller.h"

struct accounting;
struct connection;
struct grpc_call;

/* Returns the call's connection, valid as long as the call; NULL if the server has made the call itself. */
struct connection *connection_of_call(const struct grpc_call *call);
/* Returns an opaque id of the client's connection. The struct connection is replaced at the first call, but
 * this id stays the same. Any thread. */
const void *connection_identity(const struct connection *connection);
/* The client's address and certificate. Any thread. */
const struct caller_names *connection_names(const struct connection *connection)
    __attribute__((returns_nonnull));

typedef bool connection_judge(void *context, const struct connection *connection,
                              const struct caller *caller);
/* Calls `may_stay` for each open connection, with its latest caller, and closes the connection if that
 * returns false. Connections that are new or in use for maintenance stay open for now, so call this
 * repeatedly. Node thread. */
void connections_review(struct accounting *accounting, connection_judge *may_stay, void *context);

#endif
