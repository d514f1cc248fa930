#include "tools/source/service.h"

#include "api/message.h"
#include "api/method.h"
#include "base/array.h"
#include "base/container.h"
#include "base/memory.h"
#include "watch/watch.h"

#include <pthread.h>
#include <stdlib.h>

#include "rpc.pb-c.h"
#include "usage.pb-c.h"

static struct source_service *service_of(const struct grpc_call *call)
{
    return grpc_call_server_context(call);
}

static struct node *latest_node(const struct grpc_call *call)
{
    return service_of(call)->cache.states[0].stored.node;
}

static void run_soon(struct grpc_call *call)
{
    loop_defer_to_next_turn(grpc_call_loop(call), &service_of(call)->run);
}

static void refuse_damaged(struct grpc_call *call)
{
    const struct source_service *service = service_of(call);
    grpc_call_fail(call, GRPC_DATA_LOSS, "%s cannot be read: %s", service->cache.opened.path,
                   service->failure->text);
}

static void refuse_change(struct grpc_call *call)
{
    grpc_call_fail(call, GRPC_FAILED_PRECONDITION, "%s is open read-only, and this needs a running cluster",
                   service_of(call)->cache.opened.path);
}

/* Fails one call with `error`, and frees the error. */
static void refuse(struct grpc_call *call, struct error *error)
{
    grpc_call_fail(call, error_is(error, ERROR_INVALID) ? GRPC_INVALID_ARGUMENT : GRPC_FAILED_PRECONDITION,
                   "%s", error->text);
    error_free(error);
}

/* Decodes the call's request. If that fails, or the data are damaged, it fails the call and returns NULL. */
static const void *decode(struct grpc_call *call, struct bytes *message, struct arena *arena)
{
    struct error *error = NULL;
    if (service_of(call)->failure != NULL) {
        refuse_damaged(call);
        return NULL;
    }
    const struct api_method *method = api_method((enum api_method_id)grpc_call_method_index(call));
    const void *decoded = message_unpack_request(method->request, message, arena, &error);
    if (error != NULL) grpc_call_fail(call, GRPC_INTERNAL, "%s", error->text);
    error_free(error);
    return decoded;
}

/* ---- unary calls ---- */

struct unary_call {
    struct node_request request;
    struct grpc_call *call;
    struct cached_state *state;
    bool is_answered;
};

static void answer(struct unary_call *unary)
{
    struct node_request *request = &unary->request;
    struct blob_list *rest = &request->response_rest;
    unary->is_answered = true;
    unary->state->requests--;

    if (request->error == API_ERROR_PERMISSION_DENIED) {
        refuse_change(unary->call);
    } else if (request->error_text != NULL) {
        grpc_call_fail(unary->call, GRPC_UNKNOWN, "%s", request->error_text);
    } else if (request->error != API_OK) {
        grpc_call_fail(unary->call, api_error_code(request->error), "%s", api_error_text(request->error));
    } else {
        struct grpc_part *parts = mem_alloc((rest->count + 1) * sizeof(*parts));
        parts[0] = grpc_part_of_blob(request->response);
        for (size_t i = 0; i < rest->count; i++) parts[i + 1] = grpc_part_of_blob(rest->items[i]);
        grpc_call_send(unary->call, parts, rest->count + 1);
        grpc_call_finish(unary->call, GRPC_OK, BYTES_EMPTY);
        rest->count = 0;
        free(parts);
    }

    blob_list_deinit(rest);
    grpc_call_unref(unary->call);
}

static int64_t revision_of(const struct node_request *request)
{
    switch (request->operation) {
    case NODE_RANGE:
        return ((const Etcdserverpb__RangeRequest *)request->message)->revision;
    case NODE_HASH_KV:
        return ((const Etcdserverpb__HashKVRequest *)request->message)->revision;
    case NODE_USAGE:
        return ((const Cetcdpb__UsageRequest *)request->message)->revision;
    default:
        return 0;
    }
}

static void on_unary(struct grpc_call *call, struct bytes message)
{
    struct source_service *service = service_of(call);
    struct arena *arena = grpc_call_arena(call);
    struct unary_call *unary = arena_zalloc(arena, sizeof(*unary));
    struct node_request *request = &unary->request;
    request->operation = *(const enum node_operation *)grpc_call_method(call)->extra;
    request->raw = arena_copy(arena, message);
    request->message = decode(call, &request->raw, arena);
    if (request->message == NULL) return;

    struct error *error = state_cache_find(&service->cache, revision_of(request), &unary->state);
    if (error != NULL) {
        refuse(call, error);
        return;
    }

    service->failure = node_submit_offline(unary->state->stored.node, request);
    if (service->failure != NULL) {
        refuse_damaged(call);
        return;
    }

    unary->state->requests++;
    unary->call = grpc_call_ref(call);
    grpc_call_set_context(call, unary);
    run_soon(call);
}

static void on_unary_canceled(struct grpc_call *call)
{
    struct unary_call *unary = grpc_call_context(call);
    if (unary == NULL || unary->is_answered) return;
    node_cancel(unary->state->stored.node, &unary->request);
    run_soon(call);
}

static void on_revision_times(struct grpc_call *call, struct bytes message)
{
    struct arena *arena = grpc_call_arena(call);
    Cetcdpb__RevisionTimesResponse *response = NULL;
    const Cetcdpb__RevisionTimesRequest *request = decode(call, &message, arena);
    if (request == NULL) return;
    struct error *error = state_cache_times(&service_of(call)->cache, request, arena, &response);
    if (error != NULL) {
        refuse(call, error);
        return;
    }
    grpc_call_reply(call, message_blob(&response->base));
}

/* ---- watch calls, through which clients read the history ---- */

struct watch_call {
    struct watch_stream *stream;
    size_t unreported; /* bytes that were sent, but not yet reported to the node as delivered */
};

static void on_watch_writable(struct grpc_call *call)
{
    struct watch_call *watch = grpc_call_context(call);
    node_watch_delivered(latest_node(call), watch->stream, watch->unreported);
    watch->unreported = 0;
    run_soon(call);
}

static void send_events(struct watch_message *message)
{
    struct grpc_call *call = message->owner;
    struct watch_call *watch = grpc_call_context(call);
    struct grpc_part *parts = mem_alloc((message->part_count + 1) * sizeof(*parts));
    parts[0] = grpc_part_of_blob(blob_from(bytes_of(message->head, message->head_size)));
    for (size_t i = 0; i < message->part_count; i++)
        parts[i + 1] = grpc_part_of_blob(blob_ref(message->parts[i]));
    watch->unreported += message->size;
    if (grpc_call_send(call, parts, message->part_count + 1) < GRPC_SEND_HIGH) on_watch_writable(call);
    free(parts);
    watch_message_free(message);
}

static void on_watch_open(struct grpc_call *call)
{
    struct watch_call *watch = arena_zalloc(grpc_call_arena(call), sizeof(*watch));
    watch->stream = node_watch_open(latest_node(call), call);
    grpc_call_set_context(call, watch);
}

static void on_watch_request(struct grpc_call *call, struct bytes message)
{
    static const struct node_identity root = {.kind = NODE_IDENTITY_CERTIFICATE,
                                              .text = BYTES_LITERAL("root")};
    const struct watch_call *watch = grpc_call_context(call);
    struct arena *arena = arena_new();
    const void *request = decode(call, &message, arena);
    if (request != NULL) {
        node_watch_request(latest_node(call), watch->stream, &root, request);
        run_soon(call);
    }
    arena_free(arena);
}

static void on_watch_close(struct grpc_call *call)
{
    const struct watch_call *watch = grpc_call_context(call);
    node_watch_close(latest_node(call), watch->stream);
}

/* ---- running the node ---- */

/* Runs a node once, and sends its events and replies. Returns whether work is left. */
static bool run_node(struct source_service *service, struct offline_member *stored)
{
    struct node_ready ready = {0};
    if (service->failure == NULL) service->failure = offline_member_run(stored, &ready);
    if (service->failure != NULL && ready.replies == NULL) {
        node_stop(stored->node);
        node_collect(stored->node, &ready);
        ready.more = false;
    }

    for (struct mail *mail = ready.watch_messages, *next; mail != NULL; mail = next) {
        next = mail->next;
        send_events(CONTAINER(mail, struct watch_message, mail));
    }
    for (struct mail *mail = ready.replies, *next; mail != NULL; mail = next) {
        struct unary_call *unary = CONTAINER(mail, struct unary_call, request.mail);
        next = mail->next;
        if (unary->request.error == API_ERROR_STOPPED) refuse_damaged(unary->call);
        answer(unary);
    }
    return ready.more;
}

static void on_run(struct loop *loop, struct loop_deferred *deferred)
{
    struct source_service *service = CONTAINER(deferred, struct source_service, run);
    for (size_t i = 0; i < STATE_CACHE_MAX; i++) {
        struct offline_member *stored = &service->cache.states[i].stored;
        bool had_failed = service->failure != NULL;
        if (stored->node == NULL) continue;
        /* After a new failure, run again, so that the nodes earlier in this loop fail their requests, too. */
        if (run_node(service, stored) || had_failed != (service->failure != NULL))
            loop_defer_to_next_turn(loop, deferred);
    }
}

/* ---- the table of gRPC methods ---- */

#define NODE_METHOD(id)                                                                                      \
    {                                                                                                        \
        API_METHOD_##id, NODE_##id                                                                           \
    }
static const struct {
    enum api_method_id method;
    enum node_operation operation;
} node_methods[] = {
    NODE_METHOD(RANGE),        NODE_METHOD(TXN),         NODE_METHOD(LEASE_TIME_TO_LIVE),
    NODE_METHOD(LEASE_LEASES), NODE_METHOD(MEMBER_LIST), NODE_METHOD(ALARM),
    NODE_METHOD(STATUS),       NODE_METHOD(HASH_KV),     NODE_METHOD(AUTH_STATUS),
    NODE_METHOD(USER_GET),     NODE_METHOD(USER_LIST),   NODE_METHOD(ROLE_GET),
    NODE_METHOD(ROLE_LIST),    NODE_METHOD(USAGE),
};

static struct grpc_method rows[API_METHOD_COUNT];
static const struct grpc_method *methods[API_METHOD_COUNT];

/* Refuses, with UNIMPLEMENTED, a method that the original etcd may lack as well. That code makes the client
 * fall back on other calls. */
static void refuse_optional(struct grpc_call *call)
{
    grpc_call_fail(call, GRPC_UNIMPLEMENTED, "%s does not support %s: this needs a running cluster",
                   service_of(call)->cache.opened.path, grpc_call_method(call)->name);
}

static void make_methods(void)
{
    for (unsigned id = 0; id < API_METHOD_COUNT; id++) {
        const struct api_method *method = api_method(id);
        bool is_optional = id == API_METHOD_RANGE_STREAM || strncmp(method->service, "cetcdpb.", 8) == 0;
        rows[id] = (struct grpc_method){.service = method->service,
                                        .name = method->name,
                                        .kind = method->kind,
                                        .on_open = is_optional ? refuse_optional : refuse_change};
        methods[id] = &rows[id];
    }

    for (size_t i = 0; i < ARRAY_COUNT(node_methods); i++) {
        struct grpc_method *row = &rows[node_methods[i].method];
        row->on_open = NULL;
        row->on_message = on_unary;
        row->on_cancel = on_unary_canceled;
        row->extra = &node_methods[i].operation;
    }

    rows[API_METHOD_REVISION_TIMES].on_open = NULL;
    rows[API_METHOD_REVISION_TIMES].on_message = on_revision_times;
    struct grpc_method *watch = &rows[API_METHOD_WATCH];
    watch->on_open = on_watch_open;
    watch->on_message = on_watch_request;
    watch->on_writable = on_watch_writable;
    watch->on_close = on_watch_close;
}

void source_service_configure(struct source_service *service, struct grpc_server_config *config)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    pthread_once(&once, make_methods);
    service->run.run = on_run;
    config->methods = methods;
    config->method_count = API_METHOD_COUNT;
    config->context = service;
}
