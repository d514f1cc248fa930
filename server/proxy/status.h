/* status: the HTTP endpoints of the proxy.
 *
 *     /health          whether a member answers a read      /proxy/health    the same read through the proxy
 *     /metrics         the metrics of a member              /proxy/metrics   the metrics of the proxy
 *     /debug/pprof/    with --enable-pprof (server/http/profiles.h)
 */
#ifndef SERVER_PROXY_STATUS_H
#define SERVER_PROXY_STATUS_H

#include "http/http.h"

struct grpc_server;
struct proxy;

/* Returns the router for these endpoints, which lives as long as the process. */
const struct http_router *status_router_new(struct proxy *proxy, struct grpc_server *grpc, bool enable_pprof)
    __attribute__((returns_nonnull, warn_unused_result));

#endif
