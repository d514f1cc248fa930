#include "server/proxy/proxy.h"

#include "api/message.h"
#include "base/container.h"
#include "base/duration.h"
#include "grpc/port.h"
#include "http/http1.h"
#include "net/listener.h"
#include "net/notify.h"
#include "server/process/descriptors.h"
#include "server/proxy/feed.h"
#include "server/proxy/leasing.h"
#include "server/proxy/proxy_internal.h"
#include "server/proxy/registry.h"
#include "server/proxy/status.h"
#include "tls/tls.h"

#include <stdlib.h>

#include "rpc.pb-c.h"

/* file descriptors kept free for connections to members, the log and the listeners */
enum { RESERVED_DESCRIPTORS = 64 };

/* ---- what all kinds of calls have in common ---- */

enum api_method_id proxy_method(const struct grpc_call *call)
{
    const enum api_method_id *id = grpc_call_method(call)->extra;
    return *id;
}

const char *proxy_token(struct grpc_call *call)
{
    struct bytes value;
    if (!grpc_call_metadata(call, "token", &value) && !grpc_call_metadata(call, "authorization", &value))
        return NULL;
    return arena_string(grpc_call_arena(call), value);
}

struct client_call_options proxy_call_options(struct grpc_call *call)
{
    struct bytes value;
    int64_t deadline = grpc_call_deadline(call);
    return (struct client_call_options){
        .deadline = deadline == INT64_MAX ? 0 : deadline,
        .require_leader =
            grpc_call_metadata(call, "hasleader", &value) && bytes_equal(value, BYTES_LITERAL("true")),
        .token = proxy_token(call),
    };
}

struct client_call_options proxy_own_call_options(void)
{
    return (struct client_call_options){.deadline = client_deadline_after(5 * SECOND)};
}

static void forget_keys(struct proxy *proxy)
{
    read_cache_clear(proxy->cache);
    if (proxy->leasing != NULL) leasing_end_all(proxy->leasing);
}

void proxy_finish(struct grpc_call *call, const struct client_error *error)
{
    if (error != NULL && proxy_is_auth_error(error)) forget_keys(proxy_of(call));
    if (error == NULL)
        grpc_call_finish(call, GRPC_OK, BYTES_EMPTY);
    else
        grpc_call_finish(call, error->code, bytes_from_string(error->message));
}

bool proxy_is_auth_error(const struct client_error *error)
{
    return error->known == API_ERROR_INVALID_AUTH_TOKEN || error->known == API_ERROR_AUTH_OLD_REVISION ||
           error->known == API_ERROR_USER_EMPTY || error->known == API_ERROR_PERMISSION_DENIED;
}

ProtobufCMessage *proxy_decode(struct grpc_call *call, enum api_method_id id, struct bytes message,
                               struct arena *arena)
{
    const struct api_method *method = api_method(id);
    struct error *error = NULL;
    ProtobufCMessage *request = message_unpack_request(method->request, &message, arena, &error);
    if (request != NULL) return request;
    grpc_call_fail(call, GRPC_INTERNAL, "grpc: %s: %s",
                   method->kind == GRPC_UNARY ? "error unmarshalling request"
                                              : "failed to unmarshal the received message",
                   error->text);
    error_free(error);
    return NULL;
}

/* A token shows that authentication is on, and a call of the Auth service may turn it on. */
bool proxy_has_users(struct grpc_call *call)
{
    bool is_auth = api_method(proxy_method(call))->proxy == API_PROXY_AUTH;
    if (!is_auth && proxy_token(call) == NULL) return false;
    forget_keys(proxy_of(call));
    return true;
}

/* Logs a finished call, for --experimental-enable-grpc-logging. Messages are left out because some contain
 * passwords. */
static void log_call(struct grpc_call *call, enum grpc_code code, struct bytes text)
{
    const char *name = grpc_code_name(code);
    log_info(proxy_of(call)->logger, "finished call",
             LOG_STRING("method", api_method(proxy_method(call))->path),
             LOG_STRING("remote", grpc_call_peer(call)), LOG_STRING("code", name == NULL ? "" : name),
             LOG_BYTES("error", text), LOG_DURATION("took", clock_monotonic() - grpc_call_started(call)));
}

/* ---- the methods ---- */

static const struct grpc_method *handlers_for(const struct api_method *method, enum api_method_id id,
                                              const struct proxy_config *config)
{
    if (method->proxy == API_PROXY_GLOBAL && *config->prefix != '\0') return NULL;
    if (method->proxy == API_PROXY_GUARDED && *config->leasing_prefix != '\0') return &proxy_guarded_write;
    if (id == API_METHOD_WATCH) return &proxy_watch;
    if (id == API_METHOD_LEASE_KEEP_ALIVE) return &proxy_renew;
    return method->kind == GRPC_BIDI ? NULL : &proxy_forward;
}

static const struct grpc_method *const *make_methods(const struct proxy_config *config, size_t *count)
{
    static enum api_method_id ids[API_METHOD_COUNT];
    static struct grpc_method rows[API_METHOD_COUNT];
    static const struct grpc_method *served[API_METHOD_COUNT];
    *count = 0;
    for (unsigned id = 0; id < API_METHOD_COUNT; id++) {
        const struct api_method *method = api_method(id);
        const struct grpc_method *server = handlers_for(method, id, config);
        if (server == NULL) continue;
        ids[id] = id;
        rows[id] = *server;
        rows[id].service = method->service;
        rows[id].name = method->name;
        rows[id].kind = method->kind;
        rows[id].extra = &ids[id];
        served[(*count)++] = &rows[id];
    }
    return served;
}

/* ---- updating the endpoints from the member list ---- */

struct endpoint_sync {
    struct proxy *proxy;
    int64_t interval;
    struct loop_timer timer;
    struct buf logged; /* the endpoints last logged, each followed by a comma */
};

static void log_endpoints(struct endpoint_sync *sync, const char *const *endpoints, size_t count)
{
    struct buf list = {0};
    for (size_t i = 0; i < count; i++) buf_printf(&list, "%s,", endpoints[i]);
    if (count > 0 && !bytes_equal(buf_bytes(&list), buf_bytes(&sync->logged)))
        log_info(sync->proxy->logger, "set etcd endpoints by autoSync",
                 LOG_STRINGS("endpoints", endpoints, count));
    buf_deinit(&sync->logged);
    sync->logged = list;
}

static void on_members(void *context, struct client_reply *reply)
{
    struct endpoint_sync *sync = context;
    const char *endpoints[CLIENT_ENDPOINTS_MAX];
    size_t count = 0;
    loop_timer_set(sync->proxy->loop, &sync->timer, clock_monotonic() + sync->interval);
    if (reply->error != NULL) {
        log_warn(sync->proxy->logger, "failed to sync the member list",
                 LOG_STRING("error", reply->error->message));
        return;
    }
    const Etcdserverpb__MemberListResponse *list = (const void *)reply->response;
    for (size_t i = 0; i < list->n_members; i++) {
        const Etcdserverpb__Member *member = list->members[i];
        if (*member->name == '\0' || member->islearner)
            continue; /* a member that has not started, or that refuses most reads */
        for (size_t k = 0; k < member->n_clienturls && count < CLIENT_ENDPOINTS_MAX; k++)
            endpoints[count++] = member->clienturls[k];
    }
    client_set_endpoints(sync->proxy->client, endpoints, count);
    log_endpoints(sync, endpoints, count);
}

static void ask_for_members(struct loop *loop, struct loop_timer *timer)
{
    struct endpoint_sync *sync = CONTAINER(timer, struct endpoint_sync, timer);
    Etcdserverpb__MemberListRequest request = ETCDSERVERPB__MEMBER_LIST_REQUEST__INIT;
    struct client_call_options options = proxy_own_call_options();
    (void)loop;
    client_call(sync->proxy->client, CLIENT_MEMBER_LIST, &request.base, &options, on_members, sync);
}

static void follow_members(struct proxy *proxy, int64_t interval)
{
    struct endpoint_sync *sync = mem_zalloc(1, sizeof(*sync));
    sync->proxy = proxy;
    sync->interval = interval;
    sync->timer.run = ask_for_members;
    loop_timer_set(proxy->loop, &sync->timer, clock_monotonic() + interval);
}

/* ---- listening ---- */

static void on_accept(void *context, size_t index, struct transport *transport)
{
    (void)index;
    port_accept(context, transport);
}

static struct error *listen_on(struct proxy *proxy, const char *address, struct port *port)
{
    struct listener *listener = NULL;
    uint64_t descriptors = descriptors_limit();
    const struct listener_config config = {
        .address = address,
        .loops = &proxy->loop,
        .loop_count = 1,
        .connection_limit =
            descriptors > 2 * RESERVED_DESCRIPTORS ? (size_t)descriptors - RESERVED_DESCRIPTORS : 1,
        .on_accept = on_accept,
        .context = port,
        .logger = proxy->logger,
    };
    TRY(listener_new(proxy->loop, &config, &listener));
    listener_start(listener);
    return NULL;
}

/* A timer that checks the TLS files every second. Otherwise only a handshake would notice that a CA was
 * retired, and that CA's connections would stay open. */
struct file_watch {
    struct loop_timer timer;
    const struct tls *tls;
};

static void refresh_tls_files(struct loop *loop, struct loop_timer *timer)
{
    tls_refresh(CONTAINER(timer, struct file_watch, timer)->tls);
    loop_timer_set(loop, timer, clock_monotonic() + SECOND);
}

static struct error *serve(struct proxy *proxy, const struct proxy_config *config)
{
    const struct grpc_server_config server = {
        .methods = proxy->methods,
        .method_count = proxy->method_count,
        .context = proxy,
        .observe = config->logs_calls ? log_call : NULL,
        .max_concurrent_streams = config->max_concurrent_streams,
        .keepalive_min_time = config->keepalive_min_time,
        .keepalive_interval = config->keepalive_interval,
        .keepalive_timeout = config->keepalive_timeout,
        .logger = proxy->logger,
    };

    struct grpc_server *grpc = grpc_server_new(proxy->loop, &server);
    struct http1_server *http =
        http1_server_new(proxy->loop, &(const struct http1_server_config){.logger = proxy->logger});
    const struct http_router *router = status_router_new(proxy, grpc, config->enable_pprof);

    static struct file_watch files = {.timer.run = refresh_tls_files};
    files.tls = config->tls;
    if (files.tls != NULL) refresh_tls_files(proxy->loop, &files.timer);

    static struct port clients, metrics;
    clients = (struct port){.grpc = grpc, .http = http, .router = router, .tls = config->tls};
    TRY(listen_on(proxy, config->listen_address, &clients));
    log_info(proxy->logger, "listening for gRPC proxy client requests",
             LOG_STRING("address", config->listen_address));

    if (*config->metrics_address == '\0') return NULL;
    metrics =
        (struct port){.http = http, .router = router, .tls = config->metrics_are_secure ? config->tls : NULL};
    TRY(listen_on(proxy, config->metrics_address, &metrics));
    log_info(proxy->logger, "gRPC proxy listening for metrics",
             LOG_STRING("address", config->metrics_address));
    return NULL;
}

struct error *proxy_run(const struct proxy_config *config)
{
    static struct proxy proxy;
    proxy.loop = loop_new();
    proxy.logger = config->logger;
    proxy.prefix = bytes_from_string(config->prefix);
    proxy.keeps_order = config->keeps_order;
    proxy.methods = make_methods(config, &proxy.method_count);

    TRY(client_new(proxy.loop, &config->members, &proxy.client));
    proxy.cache = read_cache_new();
    proxy.feeds = feeds_new(proxy.client, proxy.prefix);
    if (*config->leasing_prefix != '\0')
        proxy.leasing = leasing_new(&proxy, bytes_from_string(config->leasing_prefix));

    TRY(serve(&proxy, config));
    proxy.registry =
        registry_new(&proxy, config->advertise_address, config->resolver_prefix, config->resolver_ttl);
    if (config->sync_interval > 0) follow_members(&proxy, config->sync_interval);

    log_info(proxy.logger, "started gRPC proxy", LOG_STRING("address", config->listen_address));
    error_free(notify_ready(getenv("NOTIFY_SOCKET")));
    loop_run(proxy.loop); /* until a signal ends the process */
    return NULL;
}
