#include "server/proxy/status.h"

#include "api/message.h"
#include "api/release.h"
#include "base/duration.h"
#include "base/metrics_writer.h"
#include "client/relay.h"
#include "client/route.h"
#include "http/http1.h"
#include "server/http/http_endpoints.h"
#include "server/http/profiles.h"
#include "server/proxy/feed.h"
#include "server/proxy/leasing.h"
#include "server/proxy/proxy_internal.h"

#include <stdlib.h>

#include "rpc.pb-c.h"

static const int64_t health_timeout = 1 * SECOND, metrics_timeout = 5 * SECOND;

enum { METRICS_SIZE_MAX = 64 * 1024 * 1024 };

struct status {
    /* must be first: the handler of profiles.h casts the router's context to this type */
    struct http_endpoints endpoints;
    struct metrics_sources metrics;
    struct grpc_server_metrics *grpc;
    struct proxy *proxy;
    struct grpc_server *server;
    struct http_router router;
    size_t next_endpoint; /* the member to scrape next, in round-robin order */
};

static struct status *status_of(const struct http_exchange *exchange)
{
    return http_request(exchange)->context;
}

/* ---- health ---- */

/* A read of the key "a", which does not have to exist. */
static struct buf health_request(void)
{
    struct buf packed = {0};
    Etcdserverpb__RangeRequest request = ETCDSERVERPB__RANGE_REQUEST__INIT;
    request.key = message_binary(BYTES_LITERAL("a"));
    message_pack(&packed, &request.base);
    return packed;
}

/* Turns the result of the health read into an HTTP response. "Permission denied" counts as healthy, because a
 * member answered. */
static void answer_health(struct http_exchange *exchange, enum grpc_code code, struct bytes text)
{
    struct buf body = {0};
    bool is_healthy = code == GRPC_OK || code == GRPC_PERMISSION_DENIED;
    if (is_healthy) {
        buf_append_string(&body, "{\"health\":\"true\",\"reason\":\"\"}");
    } else {
        buf_printf(&body, "{\"health\":\"false\",\"reason\":\"GET ERROR:%.*s\"}\n", (int)text.size,
                   text.data);
        http_add_header(exchange, "X-Content-Type-Options", "nosniff");
    }
    http_respond(exchange, is_healthy ? 200 : 503, "text/plain; charset=utf-8", buf_bytes(&body));
    buf_deinit(&body);
    http_exchange_unref(exchange);
}

static void drop_message(void *context, struct bytes message)
{
    (void)context, (void)message;
}

static void on_own_read(void *context, enum grpc_code code, struct bytes text)
{
    answer_health(context, code, text);
}

static void on_read(void *context, const struct client_error *error)
{
    if (error == NULL)
        answer_health(context, GRPC_OK, BYTES_EMPTY);
    else
        answer_health(context, error->code, bytes_from_string(error->message));
}

static void serve_health(struct http_exchange *exchange)
{
    static const struct client_relay_handler handler = {.on_message = drop_message, .on_end = on_read};
    if (!http_endpoints_only_get(exchange)) return;
    struct buf request = health_request();
    struct client_call_options options = {.deadline = client_deadline_after(health_timeout)};
    client_relay_start(status_of(exchange)->proxy->client, CLIENT_RANGE, buf_bytes(&request), &options,
                       &handler, http_exchange_ref(exchange));
    buf_deinit(&request);
}

static void serve_proxy_health(struct http_exchange *exchange)
{
    static const struct grpc_local_handler handler = {.on_message = drop_message, .on_finish = on_own_read};
    if (!http_endpoints_only_get(exchange)) return;
    struct buf request = health_request();
    struct grpc_call *call =
        grpc_local_call(status_of(exchange)->server, api_method(API_METHOD_RANGE)->path, NULL, 0,
                        client_deadline_after(health_timeout), NULL, &handler, http_exchange_ref(exchange));
    if (grpc_call_is_live(call)) {
        grpc_local_call_message(call, buf_bytes(&request));
        grpc_local_call_half_close(call);
    }
    grpc_call_unref(call);
    buf_deinit(&request);
}

/* ---- metrics of a member ---- */

/* A request for the metrics of a member. */
struct scrape {
    struct http_exchange *exchange;
    struct http1_client *client;
    size_t tries;
};

static void ask_next(struct scrape *scrape);

static void on_scraped(struct http1_client_request *request, const struct error *error)
{
    struct scrape *scrape = http1_client_request_context(request);
    struct http1_client *client = scrape->client;
    if (error == NULL && http1_client_request_status(request) == 200) {
        http_respond(scrape->exchange, 200, "text/plain; version=0.0.4", http1_client_request_body(request));
        http_exchange_unref(scrape->exchange);
        free(scrape);
    } else {
        ask_next(scrape);
    }
    http1_client_free(client);
}

/* Asks the members one after the other until one responds. */
static void ask_next(struct scrape *scrape)
{
    static const struct http1_client_handler handler = {.on_done = on_scraped};
    struct status *status = status_of(scrape->exchange);
    const struct client *members = status->proxy->client;
    struct endpoint endpoint = {0};
    size_t count = client_endpoint_count(members);
    bool found = false;
    while (!found && scrape->tries++ < count)
        found = endpoint_parse(client_endpoint(members, status->next_endpoint++ % count), &endpoint);
    if (!found) {
        http_error(scrape->exchange, 500, "Internal server error");
        http_exchange_unref(scrape->exchange);
        free(scrape);
        return;
    }

    struct tunnel_proxy tunnel = route_proxy(members, &endpoint);
    const struct http1_client_config config = {
        .address = endpoint.address,
        .proxy = &tunnel,
        .security = client_http1_security(members, endpoint.tls),
        .server_name = endpoint.server_name,
    };
    const struct http1_client_options options = {
        .method = "GET",
        .target = "/metrics",
        .deadline = client_deadline_after(metrics_timeout),
        .gather_limit = METRICS_SIZE_MAX,
        .handler = &handler,
        .context = scrape,
    };

    scrape->client = http1_client_new(status->proxy->loop, &config);
    http1_client_request(scrape->client, &options);
    tunnel_proxy_deinit(&tunnel);
    endpoint_deinit(&endpoint);
}

static void serve_metrics(struct http_exchange *exchange)
{
    struct scrape *scrape = mem_zalloc(1, sizeof(*scrape));
    scrape->exchange = http_exchange_ref(exchange);
    ask_next(scrape);
}

/* ---- metrics of the proxy ---- */

static void write_proxy(struct metrics_writer *writer, struct proxy *proxy)
{
    struct read_cache_metrics *cache = read_cache_metrics(proxy->cache);
    struct feeds_metrics *feeds = feeds_metrics(proxy->feeds);
    struct ownership_metrics *owner =
        proxy->leasing == NULL ? NULL : ownership_metrics(leasing_ownership(proxy->leasing));
    int64_t shared = metric_gauge_read(&feeds->readers) - metric_gauge_read(&feeds->feeds);
    const struct {
        const char *name, *type, *help;
        double value;
    } rows[] = {
        {"etcd_grpc_proxy_cache_hits_total", "gauge", "Reads that the proxy has answered from its cache.",
         (double)metric_read(&cache->hits)},
        {"etcd_grpc_proxy_cache_keys_total", "gauge", "Responses currently in the cache.",
         (double)metric_gauge_read(&cache->entries)},
        {"etcd_grpc_proxy_cache_misses_total", "gauge",
         "Reads that the proxy looked for in its cache and did not find.",
         (double)metric_read(&cache->misses)},
        {"etcd_grpc_proxy_events_coalescing_total", "counter",
         "Watch responses that the members did not have to send, because watchers share a watch.",
         (double)metric_read(&feeds->shared_events)},
        {"etcd_grpc_proxy_owned_keys", "gauge", "Keys that this proxy owns (--experimental-leasing-prefix).",
         owner == NULL ? 0 : (double)metric_gauge_read(&owner->owned)},
        {"etcd_grpc_proxy_owner_reads_total", "counter",
         "Reads that the proxy has answered as the owner of the key.",
         owner == NULL ? 0 : (double)metric_read(&owner->hits)},
        {"etcd_grpc_proxy_watchers_coalescing_total", "gauge",
         "Watchers that share another's watch on the cluster.", shared > 0 ? (double)shared : 0},
    };

    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++)
        metrics_single(writer, rows[i].name, rows[i].type, rows[i].help, rows[i].value);
}

static void serve_proxy_metrics(struct http_exchange *exchange)
{
    struct status *status = status_of(exchange);
    struct metrics_writer *writer = mem_zalloc(1, sizeof(*writer));
    struct buf body = {0};
    write_proxy(writer, status->proxy);
    metrics_write_program(writer, &status->metrics);
    metrics_finish(writer, &body);
    http_respond(exchange, 200, "text/plain; version=0.0.4; charset=utf-8; escaping=underscores",
                 buf_bytes(&body));
    buf_deinit(&body);
    free(writer);
}

/* ---- routes ---- */

static const struct http_handler members_health_handler = {.on_end = serve_health},
                                 proxy_health_handler = {.on_end = serve_proxy_health},
                                 members_metrics_handler = {.on_end = serve_metrics},
                                 proxy_metrics_handler = {.on_end = serve_proxy_metrics};

static const struct http_route routes[] = {
    {.path = "/health", .handler = &members_health_handler},
    {.path = "/proxy/health", .handler = &proxy_health_handler},
    {.path = "/metrics", .handler = &members_metrics_handler},
    {.path = "/proxy/metrics", .handler = &proxy_metrics_handler},
    {.path = "/debug/pprof/", .prefix = true, .slashless = true, .handler = &profiles_handler},
};

static bool admit_request(struct http_exchange *exchange)
{
    return web_pages_admit(NULL, exchange);
}

const struct http_router *status_router_new(struct proxy *proxy, struct grpc_server *grpc, bool enable_pprof)
{
    struct status *status = mem_zalloc(1, sizeof(*status));
    status->proxy = proxy;
    status->server = grpc;
    status->grpc = grpc_server_metrics(grpc);
    status->metrics = (struct metrics_sources){.grpc = &status->grpc,
                                               .grpc_count = 1,
                                               .methods = proxy->methods,
                                               .method_count = proxy->method_count,
                                               .started_at = clock_wall()};
    status->endpoints = (struct http_endpoints){.metrics = &status->metrics,
                                                .version = release_from_environment()->version,
                                                .logger = proxy->logger,
                                                .enable_pprof = enable_pprof};
    status->router = (struct http_router){.routes = routes,
                                          .route_count = sizeof(routes) / sizeof(routes[0]),
                                          .context = status,
                                          .before = admit_request};
    return &status->router;
}
