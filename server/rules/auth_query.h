/* auth_query: brings this member's users and roles up to date, and tells their state (rules/consent.h).
 *
 * It is a linearizable read, so it needs a quorum but no disk. Without a quorum it ends after the node's request
 * timeout. It cannot be canceled: keep the struct until `done` has been called.
 */
#ifndef SERVER_RULES_AUTH_QUERY_H
#define SERVER_RULES_AUTH_QUERY_H

#include "rules/consent.h"
#include "server/engine/rpc.h"

#include "rpc.pb-c.h"

struct auth_query {
    bool is_current;         /* the member has applied all that was committed when the query began */
    struct auth_state state; /* valid only if is_current is set */

    /* Private to auth_query.c. */
    void (*done)(struct auth_query *query);
    struct rpc rpc;
    Etcdserverpb__MemberListRequest request;
};

/* Starts the query. Call it on the thread of `loop`, on which `done` runs later. */
void auth_query_start(struct auth_query *query, struct engine *engine, struct loop *loop,
                      void (*done)(struct auth_query *query));
/* Whether the member knows a leader. Without one, a query only waits, and the node logs that. Any thread. */
bool auth_query_has_leader(struct engine *engine);

#endif
