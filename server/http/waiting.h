/* waiting: the only answer of a member that does not serve clients yet (net/early_probe.h). It tells its report and the
 * member list, so that a diagnosis learns why it waits, and whom else to ask. Nobody can log in without a quorum, so
 * with authentication it tells only that it waits. */
#ifndef SERVER_HTTP_WAITING_H
#define SERVER_HTTP_WAITING_H

#include "server/http/http_endpoints.h"

/* `endpoints` is borrowed. */
void waiting_router(struct http_router *router, struct http_endpoints *endpoints);

#endif
