#include "server/services/local_answer.h"

#include "api/message.h"
#include "server/engine/rpc.h"

/* A call that waits for the node's permission check. It is allocated in the call's arena. */
struct local_call {
    struct rpc rpc; /* must be first: call_observer reads the call's context as a struct rpc */
    const void *request;
    local_answer_fn *answer;
};

const void *local_answer_accept(struct grpc_call *call, struct bytes message)
{
    const void *request = service_decode(call, api_method(service_method_of(call)->id)->request, message);
    enum api_error refusal = request == NULL ? API_OK : service_admit(call);
    if (refusal == API_OK) return request;
    service_refuse(call, refusal);
    return NULL;
}

static void on_status(struct rpc *rpc)
{
    const struct local_call *local = (const struct local_call *)rpc;
    struct grpc_call *call = rpc->context;
    if (rpc_code(&rpc->request) == GRPC_OK) {
        const Etcdserverpb__StatusResponse *status =
            (const void *)message_unpack(&etcdserverpb__status_response__descriptor,
                                         blob_bytes(rpc->request.response), grpc_call_arena(call), NULL);
        grpc_call_reply(call, local->answer(call, local->request, status == NULL ? NULL : status->header));
    } else {
        grpc_call_finish(call, rpc_code(&rpc->request), bytes_from_string(rpc_text(&rpc->request)));
    }

    blob_unref(rpc->request.response);
    rpc->request.response = NULL;
    grpc_call_unref(call);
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
                                 .answer = answer};

    service_identify(call, grpc_call_arena(call), &local->rpc.request.identity);
    grpc_call_set_context(call, local);
    rpc_start(&local->rpc, context->engine);
}
