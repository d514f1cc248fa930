/* auth_status: asks whether authentication is enabled, for tools that do so without being told to.
 *
 * etcd 3.5 passes AuthStatus through the log, and a member that still runs etcd 3.4 panics at that entry, again
 * at every start. So the call is made only after the member has shown that it can do no harm:
 *
 *     Status ── a storage version ──────────────────────────────────────┬─▶ AuthStatus
 *        └───── none, as in etcd 3.5 ─▶ is the cluster version 3.5? ────┘
 *
 * A member with a storage version is either in a cluster of 3.5 or later, or ours, which keeps the entry out
 * of the log. In etcd 3.5, the only gRPC call that tells the cluster version is the validation of a downgrade,
 * which is a read.
 */
#ifndef CLIENT_AUTH_STATUS_H
#define CLIENT_AUTH_STATUS_H

#include "client/client.h"

/* Like client_call. The response is an Etcdserverpb__AuthStatusResponse. If the cluster may have a member of
 * 3.4, the error has the code GRPC_UNIMPLEMENTED. */
void auth_status_ask(struct client *client, int64_t deadline, client_reply_fn *done, void *context);

#endif
