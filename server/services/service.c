#include "server/services/service.h"

#include "api/message.h"
#include "base/text.h"
#include "server/engine/rpc.h"
#include "server/login/identity.h"
#include "server/services/call_observer.h"
#include "server/services/shares.h"
#include "server/tracing/tracer.h"

#include "rpc.pb-c.h"

static const struct service_method *const services[] = {
    service_kv_methods,          service_watch_methods,   service_lease_methods, service_cluster_methods,
    service_maintenance_methods, service_backend_methods, service_auth_methods,  service_lock_methods,
    service_election_methods,    service_health_methods,
};

/* Returns NULL if no service has this method. */
static const struct service_method *find(enum api_method_id id)
{
    for (size_t i = 0; i < sizeof(services) / sizeof(services[0]); i++)
        for (const struct service_method *method = services[i]; method->callbacks.on_message != NULL;
             method++)
            if (method->id == id) return method;
    return NULL;
}

const struct grpc_method *const *service_methods(size_t *count)
{
    static struct grpc_method rows[API_METHOD_COUNT];
    static const struct grpc_method *served[API_METHOD_COUNT];
    *count = 0;
    for (unsigned id = 0; id < API_METHOD_COUNT; id++) {
        const struct api_method *method = api_method(id);
        const struct service_method *service = find(id);
        if (service == NULL) continue;
        rows[id] = service->callbacks;
        rows[id].service = method->service;
        rows[id].name = method->name;
        rows[id].kind = method->kind;
        rows[id].extra = service;
        served[(*count)++] = &rows[id];
    }
    return served;
}

const struct service_method *service_method_of(const struct grpc_call *call)
{
    return grpc_call_method(call)->extra;
}

static void finish(struct grpc_call *call, enum api_error error)
{
    grpc_call_finish(call, api_error_code(error), bytes_from_string(api_error_text(error)));
}

/* A learner does not vote yet, and its data may be far behind. */
static bool is_learner(const struct service_context *context)
{
    return metric_gauge_read(&engine_node_metrics(context->engine)->is_learner) != 0;
}

static bool learner_answers(const struct service_method *method, const void *message)
{
    enum api_learner learner = api_method(method->id)->learner;
    if (learner != API_LEARNER_SERIALIZABLE) return learner == API_LEARNER_ALL;
    return ((const Etcdserverpb__RangeRequest *)message)->serializable;
}

void service_identify(struct grpc_call *call, struct arena *arena, struct node_identity *identity)
{
    const struct service_context *context = grpc_call_server_context(call);
    identity_of_call(call, context->tokens, context->client_cert_auth, arena, identity);
}

void service_intercept(struct grpc_call *call)
{
    const struct service_context *context = grpc_call_server_context(call);
    struct bytes value;
    call_observer_begin(context->observer, call);
    if (grpc_call_metadata(call, "client-api-version", &value) && !text_is_utf8(value)) {
        finish(call, API_ERROR_INVALID_CLIENT_API_VERSION);
        return;
    }
    if (grpc_call_metadata(call, "hasleader", &value) && bytes_equal(value, BYTES_LITERAL("true")) &&
        metric_gauge_read(&engine_node_metrics(context->engine)->has_leader) == 0)
        finish(call, API_ERROR_NO_LEADER);
    else if (is_learner(context) && api_method(service_method_of(call)->id)->learner == API_LEARNER_NOTHING)
        finish(call, API_ERROR_NOT_SUPPORTED_FOR_LEARNER);
}

void service_observe(struct grpc_call *call, enum grpc_code code, struct bytes text)
{
    const struct service_context *context = grpc_call_server_context(call);
    call_observer_end(context->observer, call);
    if (context->tracer != NULL) tracer_record(context->tracer, call, code, text);
}

static void *decode(struct grpc_call *call, struct arena *arena, const void *descriptor,
                    struct bytes *message)
{
    struct error *error = NULL;
    void *decoded = message_unpack_request(descriptor, message, arena, &error);
    if (decoded == NULL) {
        const char *what = grpc_call_method(call)->kind == GRPC_UNARY
                               ? "error unmarshalling request"
                               : "failed to unmarshal the received message";
        grpc_call_fail(call, GRPC_INTERNAL, "grpc: %s: %s", what, error->text);
        error_free(error);
    }
    return decoded;
}

void *service_decode_into(struct grpc_call *call, struct arena *arena, const void *descriptor,
                          struct bytes message)
{
    return decode(call, arena, descriptor, &message);
}

void *service_decode(struct grpc_call *call, const void *descriptor, struct bytes message)
{
    return decode(call, grpc_call_arena(call), descriptor, &message);
}

void *service_decode_canonical(struct grpc_call *call, const void *descriptor, struct bytes *message)
{
    const uint8_t *received = message->data;
    void *decoded = decode(call, grpc_call_arena(call), descriptor, message);
    if (decoded != NULL && message->data == received) *message = arena_copy(grpc_call_arena(call), *message);
    return decoded;
}

/* ---- unary methods that the node answers ---- */

/* Moves the references to all parts but the first from the response to the call. */
static void reply(struct grpc_call *call, struct node_request *request)
{
    struct blob_list *rest = &request->response_rest;
    if (rest->count == 0) {
        grpc_call_reply(call, blob_ref(request->response));
    } else {
        struct grpc_part *parts = arena_alloc(grpc_call_arena(call), (rest->count + 1) * sizeof(*parts));
        parts[0] = grpc_part_of_blob(blob_ref(request->response));
        for (size_t i = 0; i < rest->count; i++) parts[i + 1] = grpc_part_of_blob(rest->items[i]);
        grpc_call_send(call, parts, rest->count + 1);
        grpc_call_finish(call, GRPC_OK, BYTES_EMPTY);
        rest->count = 0;
    }
    blob_list_deinit(rest);
}

static size_t response_size(const struct node_request *request)
{
    size_t size = request->response->size;
    for (size_t i = 0; i < request->response_rest.count; i++) size += request->response_rest.items[i]->size;
    return size;
}

/* Limits the memory for clients that request large responses faster than they read them. A response that
 * exceeds the limit is dropped, and the range is read again when there is room (service_unary_room). */
static bool must_wait(const struct grpc_call *call, const struct node_request *request)
{
    return request->operation == NODE_RANGE && request->error == API_OK && request->error_text == NULL &&
           grpc_call_is_live(call) && !grpc_call_has_room(call, response_size(request));
}

static void unary_done(struct rpc *rpc)
{
    struct grpc_call *call = rpc->context;
    /* Keep these until the call's statistics have been recorded. */
    struct blob *response = rpc->request.response, *user = rpc->request.user;
    const struct service_context *context = grpc_call_server_context(call);
    if (context->shares != NULL) shares_charge(context->shares, call, &rpc->request);
    if (must_wait(call, &rpc->request)) {
        blob_list_deinit(&rpc->request.response_rest);
        grpc_call_wait_for_room(call);
    } else if (rpc->request.error == API_OK && rpc->request.error_text == NULL) {
        reply(call, &rpc->request);
    } else {
        grpc_call_finish(call, rpc_code(&rpc->request), bytes_from_string(rpc_text(&rpc->request)));
    }
    blob_unref(response);
    blob_unref(user);
    grpc_call_unref(call);
}

enum api_error service_admit(struct grpc_call *call, const struct node_identity *identity)
{
    const struct service_context *context = grpc_call_server_context(call);
    if (engine_waiting(context->engine) > context->queue_limit) return API_ERROR_TOO_MANY_REQUESTS;
    if (context->shares != NULL && !shares_admit(context->shares, call, identity))
        return API_ERROR_SHARE_USED_UP;
    return API_OK;
}

void service_unary_message(struct grpc_call *call, struct bytes message)
{
    const struct service_method *method = service_method_of(call);
    const struct service_context *context = grpc_call_server_context(call);
    struct arena *arena = grpc_call_arena(call);
    void *decoded = service_decode_canonical(call, api_method(method->id)->request, &message);
    if (decoded == NULL) return;
    if (is_learner(context) && !learner_answers(method, decoded)) {
        finish(call, API_ERROR_NOT_SUPPORTED_FOR_LEARNER);
        return;
    }
    struct rpc *rpc = arena_zalloc(arena, sizeof(*rpc));
    rpc->request.operation = method->operation;
    rpc->request.message = decoded;
    rpc->request.raw = message;
    service_identify(call, arena, &rpc->request.identity);
    enum api_error refused = service_admit(call, &rpc->request.identity);
    if (refused != API_OK) {
        finish(call, refused);
        return;
    }
    rpc->request.names_user = context->shares != NULL;
    rpc->loop = grpc_call_loop(call);
    rpc->done = unary_done;
    rpc->context = grpc_call_ref(call);
    grpc_call_set_context(call, rpc);
    rpc_start(rpc, context->engine);
}

void service_unary_room(struct grpc_call *call)
{
    const struct service_context *context = grpc_call_server_context(call);
    struct rpc *rpc = grpc_call_context(call);
    rpc->request = (struct node_request){
        .operation = rpc->request.operation,
        .message = rpc->request.message,
        .raw = rpc->request.raw,
        .identity = rpc->request.identity,
        .names_user = rpc->request.names_user,
    };
    rpc->context = grpc_call_ref(call);
    rpc_start(rpc, context->engine);
}

/* The client has disconnected, so the node can drop the request. */
void service_unary_cancel(struct grpc_call *call)
{
    struct rpc *rpc = grpc_call_context(call);
    if (rpc != NULL && !rpc->delivered) rpc_cancel(rpc);
}
