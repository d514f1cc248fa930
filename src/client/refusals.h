/* refusals: what a client's new logins hide from its caller. */
#ifndef CLIENT_REFUSALS_H
#define CLIENT_REFUSALS_H

#include "client/client.h"

/* How often a member has called its token invalid, so that it has logged in again and repeated the call. */
uint64_t client_tokens_refused(const struct client *client);

#endif
