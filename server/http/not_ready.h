/* not_ready: answers HTTP requests with status 503 while the member waits for a quorum at startup (net/early_probe.h). Our
 * tools also get the member list and the reports of problems, so that a diagnosis can say why it waits. With
 * authentication these are left out, because nobody can log in without a quorum. */
#ifndef SERVER_HTTP_NOT_READY_H
#define SERVER_HTTP_NOT_READY_H

#include "server/http/http_endpoints.h"

/* Sets up a router that gives this answer on every path. `endpoints` is borrowed. */
void not_ready_router(struct http_router *router, struct http_endpoints *endpoints);

#endif
