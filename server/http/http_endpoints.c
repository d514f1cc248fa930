#include "server/http/http_endpoints.h"
#include "net/transport.h"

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

static bool is_listed(const char *list, struct bytes item)
{
    for (; *list != '\0'; list += strcspn(list, ","), list += *list == ',') {
        struct bytes listed = bytes_of(list, strcspn(list, ","));
        if (bytes_equal(listed, item) || bytes_equal(listed, BYTES_LITERAL("*"))) return true;
    }
    return false;
}

/* Removes the port from "host:2379" or "[::1]:2379", and also the brackets. */
static struct bytes without_port(struct bytes host)
{
    if (host.size == 0) return host; /* HTTP/1.0 requests have no Host header */
    const uint8_t *bracket = host.data[0] == '[' ? bytes_find_byte(host, ']') : NULL;
    if (bracket != NULL) return bytes_of(host.data + 1, (size_t)(bracket - host.data) - 1);
    return bytes_before(host, ':');
}

/* Prevents DNS rebinding, where a web page makes its own host name resolve to this server's address. TLS is
 * not affected, because the certificate has another name. */
bool http_endpoints_allows_host(struct http_exchange *exchange)
{
    struct http_endpoints *endpoints = endpoints_of(exchange);
    struct bytes host = without_port(http_request(exchange)->host);
    if (transport_is_secure(http_exchange_transport(exchange))) return true;
    if (is_listed(endpoints->host_whitelist, host)) return true;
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
    return false;
}

bool http_endpoints_allows_origin(const struct http_endpoints *endpoints, struct bytes origin)
{
    return is_listed(endpoints->cors, origin);
}

static void allow_origin(struct http_exchange *exchange)
{
    const char *cors = endpoints_of(exchange)->cors;
    struct bytes origin = BYTES_EMPTY;
    bool has_origin = http_request_header(exchange, "origin", &origin);
    bool all = strcmp(cors, "*") == 0;
    if (!all && !(has_origin && http_endpoints_allows_origin(endpoints_of(exchange), origin))) return;
    struct buf text = {0};
    buf_append_bytes(&text, all ? BYTES_LITERAL("*") : origin);
    http_add_header(exchange, "Access-Control-Allow-Methods", "POST, GET, OPTIONS, PUT, DELETE");
    http_add_header(exchange, "Access-Control-Allow-Origin", buf_string(&text));
    http_add_header(exchange, "Access-Control-Allow-Headers", "accept, content-type, authorization");
    buf_deinit(&text);
}

static bool before_client(struct http_exchange *exchange)
{
    if (!http_endpoints_allows_host(exchange)) return false;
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
    };
}
