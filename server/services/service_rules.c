/* The service cetcdpb.Rules. The node checks for the root role and supplies the header. Then a task on the node's
 * thread carries out the request, so a rule is in force when its call returns. A change first passes
 * control_call.h. No leader is needed. */
#include "server/services/service.h"

#include "base/container.h"
#include "server/engine/rpc.h"
#include "server/rules/rules.h"
#include "server/services/control_call.h"

/* The state of one call, allocated in the call's arena. It holds a reference to the call. */
struct rules_call {
    struct rpc
        rpc; /* must be first: call_observer and the audit log read the call's context as a struct rpc */
    struct rules *rules;
    bool is_change, are_users_current;
    bool lacks_consent;
    struct engine_task answer;
    struct loop_task reply;
    struct buf response;
    struct error *error;
};

static void reply(struct loop *loop, struct loop_task *task)
{
    struct rules_call *asked = CONTAINER(task, struct rules_call, reply);
    struct grpc_call *call = asked->rpc.context;
    (void)loop;
    if (asked->lacks_consent)
        control_call_refuse(call);
    else if (asked->error == NULL)
        grpc_call_reply(call, blob_from(buf_bytes(&asked->response)));
    else
        grpc_call_fail(call, asked->error->kind == ERROR_NOT_FOUND ? GRPC_NOT_FOUND : GRPC_INVALID_ARGUMENT,
                       "%s", asked->error->text);
    error_free(asked->error);
    buf_deinit(&asked->response);
    grpc_call_unref(call);
}

/* Decides whether the change is final, provisional or refused. The caller's role is checked again, because
 * entries may have been applied since the first check, and a provisional change is tied to the users as they
 * are now. */
static enum consent consent_of(const struct rules_call *asked, struct node *node, struct auth_state users)
{
    const struct node_identity *identity = &asked->rpc.request.identity;
    if (!node_is_administrator(node, node_user(node, identity))) return CONSENT_REFUSED;
    return consent_to_call(
        (struct consent_call){.is_current = asked->are_users_current,
                              .has_authentication = users.is_enabled,
                              .has_certificate = identity->kind == NODE_IDENTITY_CERTIFICATE});
}

static void answer(struct engine *engine, struct node *node, struct engine_task *task)
{
    struct rules_call *asked = CONTAINER(task, struct rules_call, answer);
    struct node_status status;
    (void)engine;
    node_status(node, &status);
    struct rules_request request = {.method = asked->rpc.request.identity.origin.method,
                                    .message = asked->rpc.request.message,
                                    .basis = {status.auth_enabled, status.auth_revision}};
    if (asked->is_change) request.consent = consent_of(asked, node, request.basis);

    if (!node_knows_its_users(node))
        asked->error = error_new(ERROR_INVALID, "this member is still joining its cluster; ask another one");
    else if (asked->is_change && request.consent == CONSENT_REFUSED)
        asked->lacks_consent = true;
    else
        asked->error = rules_answer(asked->rules, node, &request, &asked->response);
    loop_post(asked->rpc.loop, &asked->reply);
}

static void on_permission(struct rpc *rpc)
{
    struct rules_call *asked = CONTAINER(rpc, struct rules_call, rpc);
    if (rpc_code(&rpc->request) != GRPC_OK) {
        service_fail(rpc->context, &rpc->request);
        grpc_call_unref(rpc->context);
        return;
    }
    buf_append_bytes(&asked->response, blob_bytes(rpc->request.response));
    blob_unref(rpc->request.response);
    rpc->request.response = NULL;
    engine_post(rpc->engine, &asked->answer);
}

static struct rules_call *call_new(struct grpc_call *call, const void *request, struct bytes raw)
{
    const struct service_context *context = grpc_call_server_context(call);
    struct rules_call *asked = arena_alloc(grpc_call_arena(call), sizeof(*asked));
    *asked = (struct rules_call){
        .rpc = {.request = {.operation = NODE_ASK_OBSERVER, .message = request, .raw = raw},
                .loop = grpc_call_loop(call),
                .done = on_permission,
                .context = grpc_call_ref(call)},
        .rules = context->rules,
        .answer.run = answer,
        .reply.run = reply};
    service_identify(call, grpc_call_arena(call), &asked->rpc.request.identity);
    grpc_call_set_context(call, asked);
    return asked;
}

static void on_list(struct grpc_call *call, struct bytes message)
{
    const struct service_context *context = grpc_call_server_context(call);
    const void *request =
        service_decode_canonical(call, api_method(service_method_of(call)->id)->request, &message);
    if (request != NULL) rpc_start(&call_new(call, request, message)->rpc, context->engine);
}

static void start_change(struct grpc_call *call, const void *request, struct bytes raw,
                         bool are_users_current)
{
    const struct service_context *context = grpc_call_server_context(call);
    struct rules_call *asked = call_new(call, request, raw);
    asked->is_change = true;
    asked->are_users_current = are_users_current;
    rpc_start(&asked->rpc, context->engine);
}

static void on_change(struct grpc_call *call, struct bytes message)
{
    control_call_begin(call, message, start_change);
}

/* A row for a method of this service. Unlike other calls, these are admitted however many tasks wait for the
 * node, because traffic rules are the remedy for such overload. */
#define RULES(method, on_message_)                                                                           \
    {                                                                                                        \
        .id = API_METHOD_##method, .is_asked_of_node = true, .operation = NODE_ASK_OBSERVER, .callbacks = {  \
            .on_message = (on_message_)                                                                      \
        }                                                                                                    \
    }

const struct service_method service_rules_methods[] = {
    RULES(RULE_LIST, on_list),
    RULES(RULE_SET, on_change),
    RULES(RULE_REMOVE, on_change),
    RULES(RULE_MERGE, on_change),
    RULES(SETTING_LIST, on_list),
    RULES(SETTING_SET, on_change),
    {0},
};
