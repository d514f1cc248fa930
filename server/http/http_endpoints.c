#include "server/http/http_endpoints.h"

#include "base/text.h"
#include "server/conditions/conditions.h"
#include "server/http/debug_vars.h"
#include "server/http/gateway.h"
#include "server/http/health.h"
#include "server/http/profiles.h"
#include "server/http/scrape.h"

#include <stdio.h>
#include <stdlib.h>

static struct http_endpoints *endpoints_of(const struct http_exchange *exchange)
{
    return http_request(exchange)->context;
}

bool http_endpoints_only_get(struct http_exchange *exchange)
{
    if (http_method_is(exchange, "GET")) return true;
    http_add_header(exchange, "Allow", "GET");
    http_error(exchange, 405, "Method Not Allowed");
    return false;
}

/* ---- /version ---- */

static void serve_version(struct http_exchange *exchange)
{
    struct buf body = {0};
    if (!http_endpoints_only_get(exchange)) return;
    engine_write_version(endpoints_of(exchange)->engine, &body);
    http_respond(exchange, 200, "application/json", buf_bytes(&body));
    buf_deinit(&body);
}

/* ---- /metrics ---- */

static void serve_metrics(struct http_exchange *exchange)
{
    scrape_serve(exchange, endpoints_of(exchange)->metrics);
}

/* ---- access checks ---- */

static void refuse_host(struct http_exchange *exchange)
{
    struct http_endpoints *endpoints = endpoints_of(exchange);
    struct bytes host = web_pages_host(exchange);
    struct buf text = {0};
    buf_append_string(&text,
                      "the Host header of this request is not in the whitelist; to allow it, start the "
                      "server with\n  etcd --host-whitelist ");
    text_go_quote(&text, host);
    buf_append_string(&text, "\nor use TLS. The whitelist prevents DNS rebinding attacks (CVE-2018-5702).");
    log_warn(endpoints->logger, "rejecting HTTP request to prevent DNS rebinding attacks",
             LOG_BYTES("host", host));
    http_error(exchange, 421, buf_string(&text));
    buf_deinit(&text);
}

static bool admit_page(struct http_exchange *exchange)
{
    if (web_pages_admit(&endpoints_of(exchange)->web_pages, exchange)) return true;
    conditions_add_http_refusal("--cors does not allow the origin");
    return false;
}

bool http_endpoints_admit(struct http_exchange *exchange)
{
    if (web_pages_allow_host(&endpoints_of(exchange)->web_pages, exchange)) return admit_page(exchange);
    refuse_host(exchange);
    return false;
}

static void allow_origin(struct http_exchange *exchange)
{
    const struct web_pages *pages = &endpoints_of(exchange)->web_pages;
    struct bytes origin = BYTES_EMPTY;
    bool has_origin = http_request_header(exchange, "origin", &origin);
    bool all = strcmp(pages->origins, "*") == 0;
    if (!all && !(has_origin && web_pages_allow_origin(pages, origin))) return;
    struct buf text = {0};
    buf_append_bytes(&text, all ? BYTES_LITERAL("*") : origin);
    http_add_header(exchange, "Access-Control-Allow-Methods", "POST, GET, OPTIONS, PUT, DELETE");
    http_add_header(exchange, "Access-Control-Allow-Origin", buf_string(&text));
    http_add_header(exchange, "Access-Control-Allow-Headers", "accept, content-type, authorization");
    buf_deinit(&text);
}

static bool before_client(struct http_exchange *exchange)
{
    if (!http_endpoints_admit(exchange)) return false;
    allow_origin(exchange);
    if (!http_method_is(exchange, "OPTIONS")) return true;
    http_respond(exchange, 200, NULL, BYTES_EMPTY);
    return false;
}

/* ---- routes ---- */

static void refuse_old_api(struct http_exchange *exchange)
{
    conditions_add_http_refusal("/v2 and /v3alpha are not served; the client must use /v3 or gRPC");
    http_error(exchange, 404, "404 page not found");
}

static const struct http_handler old_api_handler = {.on_request = refuse_old_api};
static const struct http_handler version_handler = {.on_end = serve_version};
static const struct http_handler metrics_handler = {.on_end = serve_metrics};

enum { METRICS_ROUTES = 6 };

/* Metrics ports serve only the first METRICS_ROUTES. */
static const struct http_route routes[] = {
    {.path = "/health", .handler = &health_handler},
    {.path = "/livez", .handler = &livez_handler},
    {.path = "/livez/", .prefix = true, .handler = &livez_handler},
    {.path = "/readyz", .handler = &readyz_handler},
    {.path = "/readyz/", .prefix = true, .handler = &readyz_handler},
    {.path = "/metrics", .handler = &metrics_handler},
    {.path = "/version", .handler = &version_handler},
    {.path = "/debug/vars", .handler = &debug_vars_handler},
    {.path = "/debug/pprof/", .prefix = true, .slashless = true, .handler = &profiles_handler},
    {.path = "/v3/", .prefix = true, .slashless = true, .handler = &gateway_handler},
    {.path = "/v2/", .prefix = true, .handler = &old_api_handler},
    {.path = "/v3alpha/", .prefix = true, .handler = &old_api_handler},
    {.path = "/v3beta/", .prefix = true, .slashless = true, .handler = &gateway_handler},
};

void http_endpoints_client_router(struct http_router *router, struct http_endpoints *endpoints)
{
    *router = (struct http_router){
        .routes = routes,
        .route_count = sizeof(routes) / sizeof(routes[0]),
        .context = endpoints,
        .before = before_client,
    };
}

void http_endpoints_metrics_router(struct http_router *router, struct http_endpoints *endpoints)
{
    *router = (struct http_router){
        .routes = routes,
        .route_count = METRICS_ROUTES,
        .context = endpoints,
        .before = admit_page,
    };
}
