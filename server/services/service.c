#include "server/services/service.h"

#include "api/message.h"
#include "base/text.h"
#include "server/conditions/conditions.h"
#include "server/engine/rpc.h"
#include "server/login/identity.h"
#include "server/services/call_observer.h"
#include "server/services/leader_monitor.h"
#include "server/services/turn_away.h"
#include "server/tracing/tracer.h"

#include "rpc.pb-c.h"

static const struct service_method *const services[] = {
    service_kv_methods,          service_watch_methods,   service_lease_methods,  service_cluster_methods,
    service_maintenance_methods, service_backend_methods, service_auth_methods,   service_lock_methods,
    service_election_methods,    service_times_methods,   service_health_methods, service_conditions_methods,
    service_clients_methods,     service_flight_methods,  service_rules_methods,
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
        rows[id].is_endless = api_method_has(method, API_IS_ENDLESS);
        rows[id].needs_no_disk = method->class_id == API_CLASS_RENEWAL;
        rows[id].waits_for_others = api_method_has(method, API_QUEUES) || method->kind != GRPC_UNARY;
        rows[id].extra = service;
        served[(*count)++] = &rows[id];
    }
    return served;
}

const struct service_method *service_method_of(const struct grpc_call *call)
{
    return grpc_call_method(call)->extra;
}

void service_refuse(struct grpc_call *call, enum api_error error)
{
    grpc_call_finish(call, api_error_code(error), bytes_from_string(api_error_text(error)));
}

void service_fail(struct grpc_call *call, const struct node_request *request)
{
    if (request->error == API_ERROR_UNFIT && !request->was_proposed && request->error_text == NULL)
        turn_away(call);
    else
        grpc_call_finish(call, rpc_code(request), bytes_from_string(rpc_text(request)));
}

/* Whether this member is a learner. A learner refuses most calls, because it does not vote yet and its data
 * may be far behind. */
static bool is_learner(const struct service_context *context)
{
    return metric_gauge_read(&engine_node_metrics(context->engine)->is_learner) != 0;
}

static bool learner_answers(const struct service_method *method, const void *message)
{
    enum api_learner learner = api_method(method->id)->learner;
    if (learner != API_LEARNER_SERIALIZABLE) return learner == API_LEARNER_ALL;
    const ProtobufCFieldDescriptor *field =
        protobuf_c_message_descriptor_get_field_by_name(api_method(method->id)->request, "serializable");
    return field != NULL &&
           *(const protobuf_c_boolean *)(const void *)((const char *)message + field->offset);
}

void service_identify(struct grpc_call *call, struct arena *arena, struct node_identity *identity)
{
    const struct service_context *context = grpc_call_server_context(call);
    identity_of_call(call, context->tokens, context->client_cert_auth, arena, identity);
    identity->origin = accounting_origin(call, service_method_of(call)->id);
    if (arena != grpc_call_arena(call)) identity->origin.agent = arena_copy(arena, identity->origin.agent);
    grpc_call_mark(call);
}

/* Whether the client asked for the call to fail without a leader. The internal calls of Lock and Campaign
 * inherit that metadata but ignore it, because they must still be able to keep or give up their place in the
 * queue. */
static bool requires_leader(const struct grpc_call *call)
{
    struct bytes value;
    return !grpc_call_is_for_another(call) && grpc_call_metadata(call, "hasleader", &value) &&
           bytes_equal(value, BYTES_LITERAL("true"));
}

/* Whether the call is a stream that would fall silent without a leader. Other streams, such as a snapshot,
 * can run to their end. */
static bool follows_cluster(const struct grpc_call *call)
{
    return api_method_has(api_method(service_method_of(call)->id), API_FOLLOWS_CLUSTER);
}

/* Whether an unfit member must refuse this call. It answers only the calls that help to diagnose it. */
static bool needs_fit_member(const struct grpc_call *call)
{
    const struct service_method *method = service_method_of(call);
    return method->is_asked_of_node ? !node_answers_while_unfit(method->operation)
                                    : !method->answers_while_unfit;
}

/* Whether the method is answered while the member still waits for a quorum at startup. These are the methods
 * that `etcdctl rule` and `etcdctl config` need; none of them shows the member's data. */
static bool is_answered_early(enum api_method_id id)
{
    return id == API_METHOD_MEMBER_LIST || id == API_METHOD_CLIENT_LIST ||
           strcmp(api_method(id)->service, api_method(API_METHOD_RULE_LIST)->service) == 0;
}

static enum api_error check_call(const struct grpc_call *call)
{
    const struct service_context *context = grpc_call_server_context(call);
    struct bytes value;
    if (grpc_call_metadata(call, "client-api-version", &value) && !text_is_utf8(value))
        return API_ERROR_INVALID_CLIENT_API_VERSION;
    if (!atomic_load(&context->is_open) && !is_answered_early(service_method_of(call)->id))
        return API_ERROR_NO_LEADER;
    if (!fitness_allows(engine_fitness(context->engine), MAY_APPLY) && needs_fit_member(call))
        return API_ERROR_UNFIT;
    if (requires_leader(call) &&
        metric_gauge_read(&engine_node_metrics(context->engine)->expects_leader) == 0)
        return API_ERROR_NO_LEADER;
    if (is_learner(context) && api_method(service_method_of(call)->id)->learner == API_LEARNER_NOTHING)
        return API_ERROR_NOT_SUPPORTED_FOR_LEARNER;
    return API_OK;
}

/* Reports the end of a call to the accounting. This is needed for calls that never reached the node, and for
 * those whose end the node does not see. */
static void account_for_end(struct grpc_call *call, enum grpc_code code, struct bytes text)
{
    const struct service_method *method = service_method_of(call);
    struct accounting_end end = {.method = method->id, .code = code, .text = text};
    struct node_identity identity = {0};
    /* A successful call needs an audit line even if its handler never asked the node. */
    enum api_audit audit = api_method(method->id)->audit;
    bool needs_line = code == GRPC_OK && (audit == API_AUDIT_READ || audit == API_AUDIT_CHANGE);
    if (grpc_call_is_marked(call) || needs_line) {
        end.identity = &identity;
        if (method->id == API_METHOD_AUTHENTICATE)
            end.request = service_auth_request(call);
        else
            service_identify(call, grpc_call_arena(call), &identity);
        if (method->is_asked_of_node && grpc_call_context(call) != NULL)
            end.request = ((const struct rpc *)grpc_call_context(call))->request.raw;
    }
    accounting_end_call(call, &end);
}

void service_intercept(struct grpc_call *call)
{
    const struct service_context *context = grpc_call_server_context(call);
    call_observer_begin(context->observer, call);
    accounting_begin_call(context->accounting, call);
    enum api_error error = check_call(call);
    if (error != API_OK) {
        account_for_end(call, api_error_code(error), bytes_from_string(api_error_text(error)));
        if (error == API_ERROR_UNFIT)
            turn_away(call);
        else
            service_refuse(call, error);
    } else if (follows_cluster(call) && requires_leader(call)) {
        leader_monitor_add(call);
    }
}

/* Counts a refused call in the member's report. Only errors with fixed texts are recorded, because any user
 * may read the report, and other texts can hold a key or a name. */
static void note_refusal(const struct grpc_call *call, enum grpc_code code, struct bytes text)
{
    static const char too_large[] = "grpc: received message larger than max";
    enum api_error known = api_error_by_text(text);
    /* the rule counts its own refusals, which are no problem of the member */
    if (api_error_is_of_rule(known)) return;
    if (known != API_OK)
        conditions_add_refusal(grpc_call_method(call)->name, code, api_error_text(known));
    else if (bytes_starts_with(text, bytes_from_string(too_large)))
        conditions_add_refusal(grpc_call_method(call)->name, code, too_large);
}

void service_observe(struct grpc_call *call, enum grpc_code code, struct bytes text)
{
    const struct service_context *context = grpc_call_server_context(call);
    call_observer_end(context->observer, call);
    if (follows_cluster(call)) leader_monitor_remove(call);
    if (code != GRPC_OK) note_refusal(call, code, text);
    if (!grpc_call_is_marked(call) || accounting_ends_on_loop(service_method_of(call)->id))
        account_for_end(call, code, text);
    if (context->tracer != NULL) tracer_record(context->tracer, call, code, text);
}

static void fail_decoding(struct grpc_call *call, struct error *error)
{
    const char *what = grpc_call_method(call)->kind == GRPC_UNARY
                           ? "error unmarshalling request"
                           : "failed to unmarshal the received message";
    grpc_call_fail(call, GRPC_INTERNAL, "grpc: %s: %s", what, error->text);
    error_free(error);
}

void *service_decode_into(struct grpc_call *call, struct arena *arena, const void *descriptor,
                          struct bytes message)
{
    struct error *error = NULL;
    void *decoded = message_unpack_request(descriptor, &message, arena, &error);
    if (decoded == NULL) fail_decoding(call, error);
    return decoded;
}

void *service_decode(struct grpc_call *call, const void *descriptor, struct bytes message)
{
    return service_decode_into(call, grpc_call_arena(call), descriptor, message);
}

static struct bytes keep_message(void *call, struct bytes message)
{
    return grpc_call_keep_message(call, message);
}

void *service_decode_canonical(struct grpc_call *call, const void *descriptor, struct bytes *message)
{
    struct error *error = NULL;
    const struct message_lender lender = {keep_message, call};
    void *decoded = message_borrow_request(descriptor, message, lender, grpc_call_arena(call), &error);
    if (decoded == NULL) fail_decoding(call, error);
    return decoded;
}

/* ---- unary methods that the node answers ---- */

enum api_error service_admit(struct grpc_call *call)
{
    const struct service_context *context = grpc_call_server_context(call);
    return engine_waiting(context->engine) > context->queue_limit ? API_ERROR_TOO_MANY_REQUESTS : API_OK;
}

void service_unary_message(struct grpc_call *call, struct bytes message)
{
    const struct service_method *method = service_method_of(call);
    const struct service_context *context = grpc_call_server_context(call);
    void *decoded = service_decode_canonical(call, api_method(method->id)->request, &message);
    if (decoded == NULL) return;
    if (is_learner(context) && !learner_answers(method, decoded)) {
        service_refuse(call, API_ERROR_NOT_SUPPORTED_FOR_LEARNER);
        return;
    }
    enum api_error refused = service_admit(call);
    if (refused != API_OK)
        service_refuse(call, refused);
    else
        service_unary_start(call, decoded, message);
}
