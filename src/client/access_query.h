/* access_query: learns from a cluster what the client's user may read (client/access.h).
 *
 *     watch all keys ── accepted ──▶ ACCESS_ALL
 *           └────────── refused ───▶ UserGet of oneself ──▶ RoleGet of each role ──▶ ACCESS_BY_ROLES
 *
 * The watch needs no quorum, and its refusal is a message on the stream, so it does not count as a denied call.
 * Every user may make the other two calls, but they go through the raft log: do not poll with this.
 *
 * The user's name is that of the login, of a JWT, or of the client's certificate. A simple token does not tell it,
 * so the result for a limited user is then ACCESS_UNDETERMINED.
 */
#ifndef CLIENT_ACCESS_QUERY_H
#define CLIENT_ACCESS_QUERY_H

#include "client/access.h"
#include "client/blocking.h"

/* Receives the result of a query. `learnt` is valid only during the callback; copy it with access_update. */
typedef void access_query_fn(void *context, const struct access *learnt);

/* Starts a query for the keys that the user may read. `done` runs once, like the callback of client_call.
 * `endpoint` is the member to ask; NULL: any. */
void access_query(struct client *client, const char *endpoint, int64_t deadline, access_query_fn *done,
                  void *context);
/* Like access_query at any member, but also learns `writes` for a user who may read all keys. */
void access_query_for_writes(struct client *client, int64_t deadline, access_query_fn *done, void *context);

/* The blocking form of access_query, which waits at most two seconds. The client caches the result for `age_max`, and
 * forgets its refused calls when the result changes. Without a user, it asks nothing and allows all keys. The result
 * changes only in this call, and lives as long as the client. */
const struct access *access_query_wait(struct blocking_client *client, int64_t age_max);
/* Like access_query_wait, but never uses a cached result, and also learns `writes` for a user who may read
 * all keys. */
const struct access *access_query_wait_for_writes(struct blocking_client *client);

#endif
