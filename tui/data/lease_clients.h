/* lease_clients: finds out which clients were granted some leases.
 *
 * Only the member that has granted a lease knows its client, so all are asked. That needs this project's server and the
 * root role. It does no I/O (key_request.h). Zero-initialised is empty. */
#ifndef TUI_DATA_LEASE_CLIENTS_H
#define TUI_DATA_LEASE_CLIENTS_H

#include "tui/data/member_poll.h"

#include "clients.pb-c.h"

enum { LEASE_CLIENTS_MAX = 256 };

struct lease_clients {
    struct member_poll poll;
    int64_t ids[LEASE_CLIENTS_MAX];
    size_t count;
    Cetcdpb__ClientListRequest request;
};

void lease_clients_deinit(struct lease_clients *clients);
/* Sets the leases to ask about. Only the first LEASE_CLIENTS_MAX are used. */
void lease_clients_want(struct lease_clients *clients, const struct model *model, const int64_t *ids,
                        size_t count);
/* Call this at each refresh. */
void lease_clients_refresh(struct lease_clients *clients, const struct model *model);
bool lease_clients_next(struct lease_clients *clients, struct key_request *request);
void lease_clients_answer(struct lease_clients *clients, const struct key_answer *answer);

/* Returns the client that was granted the lease, or NULL if that is not known. The client has an id and a
 * caller, and is valid until the next answer. */
const Cetcdpb__Client *lease_clients_find(const struct lease_clients *clients, int64_t lease);
/* Says why a lease's client is not known. */
const char *lease_clients_why_unknown(const struct lease_clients *clients, const struct model *model);
/* Whether the leader has said that the lease was never renewed. */
bool lease_clients_is_never_renewed(const struct lease_clients *clients, int64_t lease);

#endif
