/* Forwards unary calls and server streams of all methods: the member receives the client's message, and the
 * client the member's responses.
 *
 * Messages are decoded only when the proxy needs their content: with --namespace, for the caches, and to know
 * whether the response can be large. Reads in a cache and MemberList (registry.h) are answered without a
 * member. */
#include "api/message.h"
#include "api/response_size.h"
#include "client/relay.h"
#include "server/proxy/keyspace.h"
#include "server/proxy/leasing.h"
#include "server/proxy/proxy_internal.h"
#include "server/proxy/registry.h"

#include <string.h>

enum { ROUNDS_MAX = 5 };           /* attempts per member to find one that is not behind */
enum { STREAM_RESERVE = 4 << 20 }; /* buffer space reserved for a RangeStream, in bytes */

/* The state of a call, allocated in the call's arena. */
struct forward {
    struct grpc_call *call;
    enum api_method_id id;
    const struct api_method *method;
    /* the decoded request, without the --namespace prefix; NULL: it was not needed */
    ProtobufCMessage *request;
    struct client_relay *relay;
    struct blob *response; /* a unary call's response, held until its status arrives */
    enum response_kind kind;
    struct bytes sent;   /* the encoded request, if it waits or may have to be repeated */
    size_t tries;        /* attempts that returned an outdated revision */
    bool waits_for_room; /* waiting for buffer space on the client's connection */
    bool is_cached;      /* the call uses the read cache */
};

static bool concerns_keys(const struct forward *forward)
{
    return forward->method->proxy == API_PROXY_KEYS || forward->method->proxy == API_PROXY_GUARDED;
}

/* Whether the call's keys must be rewritten for --namespace. */
static bool has_prefix(const struct forward *forward)
{
    return proxy_of(forward->call)->prefix.size > 0 && forward->method->proxy != API_PROXY_AUTH;
}

static bool is_read(const struct forward *forward)
{
    return forward->id == API_METHOD_RANGE;
}

static const Etcdserverpb__RangeRequest *range_of(const struct forward *forward)
{
    return (const Etcdserverpb__RangeRequest *)forward->request;
}

/* ---- responses ---- */

static struct blob *response_for_client(const struct forward *forward, struct bytes message)
{
    struct proxy *proxy = proxy_of(forward->call);
    if (!has_prefix(forward)) return blob_from(message);
    struct arena *arena = arena_new();
    ProtobufCMessage *response = message_unpack(forward->method->response, message, arena, NULL);
    if (response != NULL) keyspace_remove_prefix(proxy->prefix, response);
    struct blob *blob = response == NULL ? blob_from(message) : message_blob(response);
    arena_free(arena);
    return blob;
}

static void on_message(void *context, struct bytes message)
{
    struct forward *forward = context;
    struct blob *response = response_for_client(forward, message);
    if (forward->method->kind == GRPC_UNARY) {
        blob_unref(forward->response);
        forward->response = response;
    } else if (grpc_call_send_blob(forward->call, response) >= GRPC_SEND_HIGH) {
        client_relay_pause(forward->relay);
    }
}

/* Updates the read cache after a call. `response` is NULL if it failed; a failed write may still have taken effect. */
static void update_cache(const struct forward *forward, const struct blob *response)
{
    struct read_cache *cache = proxy_of(forward->call)->cache;
    if (response != NULL && is_read(forward))
        read_cache_keep(cache, range_of(forward), blob_bytes(response), grpc_call_started(forward->call));
    else if (response != NULL && forward->id == API_METHOD_COMPACT)
        read_cache_on_compacted(cache, ((const Etcdserverpb__CompactionRequest *)forward->request)->revision);
    else if (response != NULL)
        read_cache_on_written(cache, blob_bytes(response));
    read_cache_on_write(cache, forward->request);
}

static void start(struct forward *forward, struct bytes message);

/* For --experimental-serializable-ordering: when a member returns an older revision than an earlier response
 * had, this repeats the read at the next member, or ends the call, and returns true. */
static bool is_behind(struct forward *forward, struct bytes response)
{
    struct proxy *proxy = proxy_of(forward->call);
    int64_t revision = read_cache_revision(response);
    if (strcmp(forward->method->service, "etcdserverpb.KV") != 0) return false;
    proxy_saw_revision(proxy, revision);
    if (!proxy->keeps_order || !is_read(forward) || revision == proxy->newest_revision) return false;
    if (forward->tries++ < ROUNDS_MAX * client_endpoint_count(proxy->client))
        start(forward, forward->sent); /* goes to the next member */
    else
        grpc_call_fail(forward->call, GRPC_UNKNOWN,
                       "etcdclient: no cluster members have a revision higher than the previously received "
                       "revision");
    return true;
}

/*
 * Returns true if the response must be dropped because the client's connection has no buffer space for it. The read
 * is retried once the client has read its earlier responses, so a slow client cannot fill the proxy's memory.
 */
static bool has_to_wait(struct forward *forward, size_t size)
{
    forward->waits_for_room =
        response_is_repeatable(forward->kind) && !grpc_call_has_room(forward->call, size);
    if (forward->waits_for_room) grpc_call_wait_for_room(forward->call);
    return forward->waits_for_room;
}

static void on_end(void *context, const struct client_error *error)
{
    struct forward *forward = context;
    struct blob *response = forward->response;
    forward->relay = NULL;
    forward->response = NULL;
    if (forward->is_cached) update_cache(forward, response);
    (void)proxy_has_users(forward->call); /* clears the caches again, in case this was AuthEnable */
    if (error != NULL || response == NULL) {
        blob_unref(response);
        proxy_finish(forward->call, error);
    } else if (is_behind(forward, blob_bytes(response)) || has_to_wait(forward, response->size)) {
        blob_unref(response);
    } else {
        grpc_call_reply(forward->call, response);
    }
}

static const struct client_relay_handler relay_handler = {.on_message = on_message, .on_end = on_end};

/* ---- requests ---- */

/* Answers a read of a key that this proxy owns. Returns false when the call has to be forwarded. */
static bool answer_as_owner(const struct forward *forward)
{
    struct leasing *leasing = proxy_of(forward->call)->leasing;
    if (leasing == NULL) return false;
    /* If the client's send buffer is full, forward the read: only that path can wait for the buffer to
     * drain. */
    if (!grpc_call_has_room(forward->call, SIZE_MAX)) return false;
    struct blob *response = leasing_find(leasing, range_of(forward));
    if (response != NULL) grpc_call_reply(forward->call, response);
    return response != NULL;
}

/* Answers a serializable read from the cache. Returns false when the call has to be forwarded. */
static bool answer_from_cache(const struct forward *forward)
{
    struct proxy *proxy = proxy_of(forward->call);
    bool compacted = false;
    if (!forward->is_cached || !range_of(forward)->serializable) return false;
    struct blob *response =
        read_cache_find(proxy->cache, range_of(forward), loop_now(proxy->loop), &compacted);
    enum api_error error = API_ERROR_COMPACTED;
    if (response != NULL)
        grpc_call_reply(forward->call, response);
    else if (compacted)
        grpc_call_finish(forward->call, api_error_code(error), bytes_from_string(api_error_text(error)));
    return response != NULL || compacted;
}

static void start(struct forward *forward, struct bytes message)
{
    struct client_call_options options = proxy_call_options(forward->call);
    forward->relay = client_relay_start(proxy_of(forward->call)->client, (enum client_rpc)forward->id,
                                        message, &options, &relay_handler, forward);
}

/* Forwards the call once the client's connection has buffer space for the response. Only responses that cannot be
 * requested again need to reserve it. */
static void start_when_there_is_room(struct forward *forward, struct bytes message)
{
    size_t reserve = forward->id == API_METHOD_RANGE_STREAM ? STREAM_RESERVE : 0;
    if (forward->kind == RESPONSE_OF_WRITE)
        reserve = response_bytes_to_reserve(forward->id, forward->request);
    forward->waits_for_room = !grpc_call_reserve_room(forward->call, reserve);
    if (forward->waits_for_room || response_is_repeatable(forward->kind))
        forward->sent = arena_copy(grpc_call_arena(forward->call), message);
    if (!forward->waits_for_room) start(forward, message);
}

/* Adds the prefix to the request's keys and forwards the call. forward->request keeps the original keys,
 * which the cache uses. */
static void start_under_prefix(struct forward *forward, struct bytes prefix, struct bytes message)
{
    struct arena *arena = grpc_call_arena(forward->call);
    struct buf packed = {0};
    ProtobufCMessage *request = proxy_decode(forward->call, forward->id, message, arena);
    if (request == NULL) return;
    keyspace_add_prefix(prefix, request, arena);
    message_pack(&packed, request);
    start_when_there_is_room(forward, buf_bytes(&packed));
    buf_deinit(&packed);
}

static void call_on_message(struct grpc_call *call, struct bytes message)
{
    struct proxy *proxy = proxy_of(call);
    struct arena *arena = grpc_call_arena(call);
    struct forward *forward = arena_zalloc(arena, sizeof(*forward));
    forward->call = call;
    forward->id = proxy_method(call);
    forward->method = api_method(forward->id);
    grpc_call_set_context(call, forward);
    if (forward->id == API_METHOD_MEMBER_LIST && registry_answers(proxy->registry, call)) return;

    bool may_answer = !proxy_has_users(call) && concerns_keys(forward);
    forward->is_cached = may_answer && !proxy->keeps_order;
    bool uses_caches = forward->is_cached || (may_answer && proxy->leasing != NULL);
    if (uses_caches || response_depends_on_request(forward->id)) {
        forward->request = proxy_decode(call, forward->id, message, arena);
        if (forward->request == NULL) return;
    }
    forward->kind = response_kind_of(forward->id, forward->request);

    if (uses_caches) {
        if (is_read(forward) && (answer_as_owner(forward) || answer_from_cache(forward))) return;
        read_cache_on_write(proxy->cache, forward->request);
    }

    /* A read whose response may be cached is re-encoded canonically, because etcd answers an explicitly empty
     * range_end with all later keys. */
    if (has_prefix(forward) || (is_read(forward) && forward->is_cached))
        start_under_prefix(forward, proxy->prefix, message);
    else
        start_when_there_is_room(forward, message);
}

static void call_on_writable(struct grpc_call *call)
{
    struct forward *forward = grpc_call_context(call);
    if (forward == NULL) return;
    if (forward->relay != NULL) client_relay_resume(forward->relay);
    if (forward->waits_for_room) start(forward, forward->sent);
    forward->waits_for_room = false;
}

static void call_on_close(struct grpc_call *call)
{
    struct forward *forward = grpc_call_context(call);
    if (forward == NULL) return;
    client_relay_drop(forward->relay);
    forward->relay = NULL;
    blob_unref(forward->response);
    forward->response = NULL;
}

const struct grpc_method proxy_forward = {.on_message = call_on_message,
                                          .on_writable = call_on_writable,
                                          .on_close = call_on_close};
