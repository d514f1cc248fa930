#include "server/proxy/registry.h"

#include "api/keys.h"
#include "api/message.h"
#include "base/container.h"
#include "base/duration.h"
#include "base/memory.h"
#include "server/proxy/keyspace.h"
#include "server/proxy/proxy_internal.h"

#include <jansson.h>
#include <stdlib.h>
#include <unistd.h>

#include "rpc.pb-c.h"

static const int64_t retry_pause = 1 * SECOND;

enum { HOST_NAME_SIZE = 256 };

struct registry {
    struct proxy *proxy;
    const char *address, *prefix;
    int64_t ttl;
    int64_t lease;
    char host[HOST_NAME_SIZE];
    struct loop_timer retry;
};

/* ---- registering ---- */

static void retry_later(struct registry *registry, const char *what, const struct client_error *error)
{
    log_warn(registry->proxy->logger, what, LOG_STRING("prefix", registry->prefix),
             LOG_STRING("addr", registry->address), LOG_STRING("error", error == NULL ? "" : error->message));
    loop_timer_set(registry->proxy->loop, &registry->retry, clock_monotonic() + retry_pause);
}

static void on_keep_alive(void *context, struct client_event *event)
{
    if (event->kind == CLIENT_EVENT_END)
        retry_later(context, "lost the lease for this proxy's registration; registering again", event->error);
}

static void on_put(void *context, struct client_reply *reply)
{
    struct registry *registry = context;
    if (reply->error != NULL) {
        retry_later(registry, "failed to register this proxy", reply->error);
        return;
    }
    client_keep_alive_start(registry->proxy->client, registry->lease, on_keep_alive, registry);
    log_info(registry->proxy->logger, "registered new grpc-proxy listener",
             LOG_STRING("prefix", registry->prefix), LOG_STRING("addr", registry->address));
}

/* Returns this proxy's record in the format of etcd's client library:
 * {"Op":0,"Addr":"host:port","Metadata":"{\"name\":\"host\"}"}. */
static char *endpoint_record(const struct registry *registry)
{
    json_t *name = json_pack("{s:s}", "name", registry->host);
    char *metadata = json_dumps(name, JSON_COMPACT);
    json_t *record = json_pack("{s:i, s:s, s:s}", "Op", 0, "Addr", registry->address, "Metadata", metadata);
    char *text = json_dumps(record, JSON_COMPACT);
    json_decref(name);
    json_decref(record);
    free(metadata);
    return text;
}

static void on_lease(void *context, struct client_reply *reply)
{
    struct registry *registry = context;
    if (reply->error != NULL) {
        retry_later(registry, "failed to register this proxy", reply->error);
        return;
    }

    struct arena *arena = arena_new();
    struct client_call_options options = proxy_own_call_options();
    Etcdserverpb__PutRequest put = ETCDSERVERPB__PUT_REQUEST__INIT;
    char *record = endpoint_record(registry);
    registry->lease = ((const Etcdserverpb__LeaseGrantResponse *)reply->response)->id;
    put.key =
        message_binary(bytes_from_string(arena_printf(arena, "%s/%s", registry->prefix, registry->address)));
    put.value = message_binary(bytes_from_string(record));
    put.lease = registry->lease;
    keyspace_add_prefix(registry->proxy->prefix, &put.base, arena);
    client_call(registry->proxy->client, CLIENT_PUT, &put.base, &options, on_put, registry);
    free(record);
    arena_free(arena);
}

static void register_proxy(struct loop *loop, struct loop_timer *timer)
{
    struct registry *registry = CONTAINER(timer, struct registry, retry);
    struct client_call_options options = proxy_own_call_options();
    Etcdserverpb__LeaseGrantRequest request = ETCDSERVERPB__LEASE_GRANT_REQUEST__INIT;
    (void)loop;
    request.ttl = registry->ttl;
    client_call(registry->proxy->client, CLIENT_LEASE_GRANT, &request.base, &options, on_lease, registry);
}

struct registry *registry_new(struct proxy *proxy, const char *address, const char *prefix, int64_t ttl)
{
    struct registry *registry = mem_zalloc(1, sizeof(*registry));
    *registry = (struct registry){
        .proxy = proxy, .address = address, .prefix = prefix, .ttl = ttl, .retry = {.run = register_proxy}};
    if (gethostname(registry->host, sizeof(registry->host) - 1) != 0) registry->host[0] = '\0';
    if (*prefix != '\0') loop_timer_set(proxy->loop, &registry->retry, clock_monotonic());
    return registry;
}

/* ---- the list of members ---- */

static void add_member(Etcdserverpb__MemberListResponse *list, struct arena *arena, const char *name,
                       const char *address)
{
    Etcdserverpb__Member *member =
        (Etcdserverpb__Member *)message_new(&etcdserverpb__member__descriptor, arena);
    member->name = arena_strdup(arena, name);
    member->clienturls = arena_alloc(arena, sizeof(char *));
    member->clienturls[0] = arena_strdup(arena, address);
    member->n_clienturls = 1;
    list->members[list->n_members++] = member;
}

/* Adds a registered proxy. A value in another format is ignored. */
static void add_record(Etcdserverpb__MemberListResponse *list, struct arena *arena, ProtobufCBinaryData value)
{
    json_t *record = json_loadb((const char *)value.data, value.len, 0, NULL);
    const char *address = json_string_value(json_object_get(record, "Addr"));
    const char *metadata = json_string_value(json_object_get(record, "Metadata"));
    json_t *name = metadata == NULL ? NULL : json_loads(metadata, 0, NULL);
    const char *host = json_string_value(json_object_get(name, "name"));
    if (address != NULL) add_member(list, arena, host == NULL ? "" : host, address);
    json_decref(name);
    json_decref(record);
}

static void answer(const struct registry *registry, struct grpc_call *call,
                   const Etcdserverpb__RangeResponse *registered)
{
    struct arena *arena = arena_new();
    Etcdserverpb__MemberListResponse list = ETCDSERVERPB__MEMBER_LIST_RESPONSE__INIT;
    size_t count = registered == NULL ? 0 : registered->n_kvs;
    list.members = arena_alloc(arena, (count + 1) * sizeof(*list.members));
    for (size_t i = 0; i < count; i++) add_record(&list, arena, registered->kvs[i]->value);
    if (list.n_members == 0) add_member(&list, arena, registry->host, registry->address);
    grpc_call_reply(call, message_blob(&list.base));
    arena_free(arena);
}

static void on_registered(void *context, struct client_reply *reply)
{
    struct grpc_call *call = context;
    if (reply->error != NULL && !client_error_is(reply->error, API_ERROR_PERMISSION_DENIED))
        proxy_finish(call, reply->error);
    else
        answer(proxy_of(call)->registry, call, (const Etcdserverpb__RangeResponse *)reply->response);
    grpc_call_unref(call);
}

bool registry_answers(struct registry *registry, struct grpc_call *call)
{
    if (*registry->address == '\0') return false;
    if (*registry->prefix == '\0') {
        answer(registry, call, NULL);
        return true;
    }

    struct arena *arena = grpc_call_arena(call);
    struct client_call_options options = proxy_own_call_options();
    Etcdserverpb__RangeRequest request = ETCDSERVERPB__RANGE_REQUEST__INIT;
    struct bytes folder = bytes_from_string(arena_printf(arena, "%s/", registry->prefix));
    request.key = message_binary(folder);
    request.range_end = message_binary(key_prefix_end(folder, arena));
    request.serializable = 1;
    options.token = proxy_token(call);
    keyspace_add_prefix(registry->proxy->prefix, &request.base, arena);
    client_call(registry->proxy->client, CLIENT_RANGE, &request.base, &options, on_registered,
                grpc_call_ref(call));
    return true;
}
