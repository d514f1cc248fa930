/* http_endpoints: everything that the server offers over plain HTTP: /version, /health, /livez, /readyz,
 * /metrics, /debug and the JSON gateway (gateway.h). Client ports refuse host names that are not in
 * --host-whitelist, and all ports refuse web pages that --cors does not allow (http/web_pages.h). */
#ifndef SERVER_HTTP_HTTP_ENDPOINTS_H
#define SERVER_HTTP_HTTP_ENDPOINTS_H

#include "base/list.h"
#include "http/http.h"
#include "http/web_pages.h"
#include "server/engine/engine.h"
#include "server/http/metrics.h"

struct grpc_server;
struct gateway_limit;
struct gateway_websocket;

/* The router's context. Client ports have one for each loop. */
struct http_endpoints {
    struct engine *engine;
    struct metrics_sources *metrics;
    const char *version;
    const struct logger *logger;
    struct web_pages web_pages;
    bool enable_pprof;
    bool enable_gateway;
    struct grpc_server *grpc;            /* the loop's gRPC server, for the gateway; client ports only */
    size_t receive_limit;                /* maximum size of a request message in bytes */
    struct gateway_limit *gateway_limit; /* shared by all loops; NULL: no limit */
    struct inflight_budget *budget;      /* memory budget for request bodies; NULL: none */
    bool client_cert_auth;               /* certificates identify users */
    LIST_HEAD(, gateway_websocket) websockets; /* the open websockets of this loop */
};

/* Set up a router for client ports or for metrics ports, which have no /version. `endpoints` is borrowed. */
void http_endpoints_client_router(struct http_router *router, struct http_endpoints *endpoints);
void http_endpoints_metrics_router(struct http_router *router, struct http_endpoints *endpoints);
/* Returns true for GET. Responds to other methods with 405 and returns false. */
bool http_endpoints_only_get(struct http_exchange *exchange);
/* Returns true if --host-whitelist and --cors allow the request. Otherwise responds with 421 or 403. */
bool http_endpoints_admit(struct http_exchange *exchange);

#endif
