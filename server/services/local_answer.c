#include "server/services/local_answer.h"

#include "api/message.h"
#include "base/container.h"
#include "node/guard.h"
#include "server/engine/rpc.h"

/* A call that waits for the node's permission check. It is allocated in the call's arena. */
struct local_call {
    struct rpc rpc; /* must be first: call_observer reads the call's context as a struct rpc */
    const void *request;
    local_answer_fn *answer;
    struct engine_task check_role;
    struct loop_task reply;
    bool is_administrator;
};

const void *local_answer_accept(struct grpc_call *call, struct bytes message)
{
    const void *request = service_decode(call, api_method(service_method_of(call)->id)->request, message);
    enum api_error refusal = request == NULL ? API_OK : service_admit(call);
    if (refusal == API_OK) return request;
    service_refuse(call, refusal);
    return NULL;
}

bool local_answer_is_for_administrator(struct grpc_call *call)
{
    return ((const struct local_call *)grpc_call_context(call))->is_administrator;
}

static void reply(struct loop *loop, struct loop_task *task)
{
    struct local_call *local = CONTAINER(task, struct local_call, reply);
    struct rpc *rpc = &local->rpc;
    struct grpc_call *call = rpc->context;
    (void)loop;
    if (rpc_code(&rpc->request) == GRPC_OK) {
        const Etcdserverpb__StatusResponse *status =
            (const void *)message_unpack(&etcdserverpb__status_response__descriptor,
                                         blob_bytes(rpc->request.response), grpc_call_arena(call), NULL);
        grpc_call_reply(call, local->answer(call, local->request, status == NULL ? NULL : status->header));
    } else {
        service_fail(call, &rpc->request);
    }

    blob_unref(rpc->request.response);
    rpc->request.response = NULL;
    grpc_call_unref(call);
}

/* Records whether the caller is an administrator, then has the loop reply. Node thread. */
static void check_role(struct engine *engine, struct node *node, struct engine_task *task)
{
    struct local_call *local = CONTAINER(task, struct local_call, check_role);
    (void)engine;
    local->is_administrator = node_is_administrator(node, node_user(node, &local->rpc.request.identity));
    loop_post(local->rpc.loop, &local->reply);
}

/* Checks the caller's role only after the Status request, because that request waits until this member knows
 * a new token. */
static void on_status(struct rpc *rpc)
{
    engine_post_from(rpc->engine, rpc->loop, &CONTAINER(rpc, struct local_call, rpc)->check_role);
}

void local_answer_start(struct grpc_call *call, const void *request, local_answer_fn *answer)
{
    static const Etcdserverpb__StatusRequest status = ETCDSERVERPB__STATUS_REQUEST__INIT;
    const struct service_context *context = grpc_call_server_context(call);
    struct local_call *local = arena_alloc(grpc_call_arena(call), sizeof(*local));
    *local = (struct local_call){.rpc = {.request = {.operation = NODE_STATUS, .message = &status},
                                         .loop = grpc_call_loop(call),
                                         .done = on_status,
                                         .context = grpc_call_ref(call)},
                                 .request = request,
                                 .answer = answer,
                                 .check_role.run = check_role,
                                 .reply.run = reply};

    service_identify(call, grpc_call_arena(call), &local->rpc.request.identity);
    grpc_call_set_context(call, local);
    rpc_start(&local->rpc, context->engine);
}
