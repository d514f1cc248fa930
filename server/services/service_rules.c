/* The service cetcdpb.Rules. The node checks for the root role and supplies the header. Then a task on the node's
 * thread carries out the request, so a rule is in force when its call returns. No leader is needed. */
#include "server/services/service.h"

#include "base/container.h"
#include "server/engine/rpc.h"
#include "server/rules/rules.h"

/* In the call's arena. It holds a reference to the call. */
struct rules_call {
    struct rpc
        rpc; /* must be first: call_observer and the audit log read the call's context as a struct rpc */
    struct rules *rules;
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
    if (asked->error == NULL)
        grpc_call_reply(call, blob_from(buf_bytes(&asked->response)));
    else
        grpc_call_fail(call, asked->error->kind == ERROR_NOT_FOUND ? GRPC_NOT_FOUND : GRPC_INVALID_ARGUMENT,
                       "%s", asked->error->text);
    error_free(asked->error);
    buf_deinit(&asked->response);
    grpc_call_unref(call);
}

static void answer(struct engine *engine, struct node *node, struct engine_task *task)
{
    struct rules_call *asked = CONTAINER(task, struct rules_call, answer);
    const struct node_request *request = &asked->rpc.request;
    (void)engine;
    if (!node_knows_its_users(node))
        asked->error = error_new(ERROR_INVALID, "this member is still joining its cluster; ask another one");
    else
        asked->error = rules_answer(asked->rules, node, request->identity.origin.method, request->message,
                                    &asked->response);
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

/* Unlike other calls, these are taken however many tasks wait for the node: they are the remedy for that. */
static void on_request(struct grpc_call *call, struct bytes message)
{
    const struct service_context *context = grpc_call_server_context(call);
    const void *request =
        service_decode_canonical(call, api_method(service_method_of(call)->id)->request, &message);
    if (request == NULL) return;

    struct rules_call *asked = arena_alloc(grpc_call_arena(call), sizeof(*asked));
    *asked = (struct rules_call){
        .rpc = {.request = {.operation = NODE_ASK_OBSERVER, .message = request, .raw = message},
                .loop = grpc_call_loop(call),
                .done = on_permission,
                .context = grpc_call_ref(call)},
        .rules = context->rules,
        .answer.run = answer,
        .reply.run = reply};
    service_identify(call, grpc_call_arena(call), &asked->rpc.request.identity);
    grpc_call_set_context(call, asked);
    rpc_start(&asked->rpc, context->engine);
}

#define RULES(method)                                                                                        \
    {                                                                                                        \
        .id = API_METHOD_##method, .is_asked_of_node = true, .operation = NODE_ASK_OBSERVER, .callbacks = {  \
            .on_message = on_request                                                                         \
        }                                                                                                    \
    }

const struct service_method service_rules_methods[] = {RULES(RULE_LIST),
                                                       RULES(RULE_SET),
                                                       RULES(RULE_REMOVE),
                                                       RULES(RULE_MERGE),
                                                       RULES(SETTING_LIST),
                                                       RULES(SETTING_SET),
                                                       {0}};
