/* cetcdpb.Conditions. The node is asked for its status, which checks the permission and gives the header. */
#include "server/services/service.h"

#include "api/message.h"
#include "server/conditions/conditions.h"
#include "server/engine/rpc.h"

enum { OTHERS_MAX = 64 };

/* Lies in the call's arena. */
struct inquiry {
    struct rpc rpc; /* first: it is the call's context, which call_observer reads */
    Etcdserverpb__StatusRequest status;
    const Cetcdpb__ConditionsRequest *request;
};

static void reply(struct grpc_call *call, const struct inquiry *inquiry)
{
    struct arena *arena = grpc_call_arena(call);
    const Etcdserverpb__StatusResponse *status =
        (const void *)message_unpack(&etcdserverpb__status_response__descriptor,
                                     blob_bytes(inquiry->rpc.request.response), arena, NULL);
    Cetcdpb__Report *others[OTHERS_MAX];
    Cetcdpb__ConditionsResponse response = CETCDPB__CONDITIONS_RESPONSE__INIT;
    struct buf encoded = {0};
    response.header = status == NULL ? NULL : status->header;
    response.report = conditions_report(arena);
    response.others = others;
    for (size_t i = 0; i < inquiry->request->n_others && i < OTHERS_MAX; i++) {
        others[response.n_others] = conditions_heard(inquiry->request->others[i], arena);
        response.n_others += others[response.n_others] != NULL;
    }
    message_pack(&encoded, &response.base);
    grpc_call_reply(call, blob_from(buf_bytes(&encoded)));
    buf_deinit(&encoded);
}

static void on_status(struct rpc *rpc)
{
    struct grpc_call *call = rpc->context;
    if (rpc_code(&rpc->request) == GRPC_OK)
        reply(call, (const struct inquiry *)rpc);
    else
        grpc_call_finish(call, rpc_code(&rpc->request), bytes_from_string(rpc_text(&rpc->request)));
    blob_unref(rpc->request.response);
    rpc->request.response = NULL;
    grpc_call_unref(call);
}

static void on_request(struct grpc_call *call, struct bytes message)
{
    const struct service_context *context = grpc_call_server_context(call);
    const Cetcdpb__ConditionsRequest *request =
        service_decode(call, &cetcdpb__conditions_request__descriptor, message);
    if (request == NULL) return;
    enum api_error refused = service_admit(call);
    if (refused != API_OK) {
        grpc_call_finish(call, api_error_code(refused), bytes_from_string(api_error_text(refused)));
        return;
    }
    struct inquiry *inquiry = arena_zalloc(grpc_call_arena(call), sizeof(*inquiry));
    etcdserverpb__status_request__init(&inquiry->status);
    inquiry->request = request;
    inquiry->rpc.request.operation = NODE_STATUS;
    inquiry->rpc.request.message = &inquiry->status;
    inquiry->rpc.loop = grpc_call_loop(call);
    inquiry->rpc.done = on_status;
    inquiry->rpc.context = grpc_call_ref(call);
    service_identify(call, grpc_call_arena(call), &inquiry->rpc.request.identity);
    grpc_call_set_context(call, inquiry);
    rpc_start(&inquiry->rpc, context->engine);
}

const struct service_method service_conditions_methods[] = {
    {.id = API_METHOD_CONDITIONS, .callbacks = {.on_message = on_request}},
    {0},
};
