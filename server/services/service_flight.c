/* The service cetcdpb.Flight, which sends the flight recorder's data in pieces. The node checks for the root role
 * and supplies the response header; then the recorder's thread reads the piece. */
#include "server/services/local_answer.h"

#include "api/message.h"
#include "base/container.h"
#include "server/conditions/conditions.h"
#include "server/engine/rpc.h"
#include "server/recorder/flight_recorder.h"

#define DISK_TIMEOUT (2 * SECOND)

/* The state of one FlightRead call. It is allocated in the call's arena, and holds a reference to the call. */
struct flight_call {
    struct rpc rpc; /* must be first: call_observer reads the call's context as a struct rpc */
    struct flight_recorder_read read;
    struct loop_task deliver;
    struct loop_timer timeout; /* armed while the recorder's read is pending */
    bool is_canceled;
};

static void release(struct flight_call *asked)
{
    loop_timer_clear(asked->rpc.loop, &asked->timeout);
    arena_free(asked->read.arena);
    blob_unref(asked->rpc.request.response);
    asked->rpc.request.response = NULL;
    grpc_call_unref(asked->rpc.context);
}

static void reply(struct flight_call *asked, const Cetcdpb__FlightReadResponse *response)
{
    struct buf encoded = {0};
    loop_timer_clear(asked->rpc.loop, &asked->timeout);
    buf_append_bytes(&encoded, blob_bytes(asked->rpc.request.response));
    message_pack(&encoded, &response->base);
    grpc_call_reply(asked->rpc.context, blob_from(buf_bytes(&encoded)));
    buf_deinit(&encoded);
    release(asked);
}

static void deliver(struct loop *loop, struct loop_task *task)
{
    struct flight_call *asked = CONTAINER(task, struct flight_call, deliver);
    (void)loop;
    reply(asked, asked->read.response);
}

static void on_read(struct flight_recorder_read *read)
{
    struct flight_call *asked = CONTAINER(read, struct flight_call, read);
    loop_post(asked->rpc.loop, &asked->deliver);
}

static void on_disk_hangs(struct loop *loop, struct loop_timer *timer)
{
    struct flight_call *asked = CONTAINER(timer, struct flight_call, timeout);
    Cetcdpb__FlightReadResponse response = CETCDPB__FLIGHT_READ_RESPONSE__INIT;
    char problem[] = "its recorder is waiting for the disk";
    (void)loop;
    response.problem = problem;
    if (flight_recorder_cancel_read(&asked->read)) reply(asked, &response);
}

static void on_cancel(struct grpc_call *call)
{
    struct flight_call *asked = grpc_call_context(call);
    if (asked == NULL) return;
    asked->is_canceled = true;
    if (loop_timer_is_set(&asked->timeout) && flight_recorder_cancel_read(&asked->read)) release(asked);
}

static void on_permission(struct rpc *rpc)
{
    struct flight_call *asked = CONTAINER(rpc, struct flight_call, rpc);
    if (conditions_has_lost_users()) rpc->request.error = API_ERROR_UNFIT;
    enum grpc_code code = rpc_code(&rpc->request);
    if (code == GRPC_OK && !asked->is_canceled && flight_recorder_read(&asked->read)) {
        loop_timer_set(rpc->loop, &asked->timeout, clock_monotonic() + DISK_TIMEOUT);
        return;
    }

    if (code != GRPC_OK)
        grpc_call_finish(rpc->context, code, bytes_from_string(rpc_text(&rpc->request)));
    else if (!asked->is_canceled)
        grpc_call_fail(rpc->context, GRPC_FAILED_PRECONDITION,
                       "the flight recorder is off (--flight-recorder)");
    release(asked);
}

static void on_request(struct grpc_call *call, struct bytes message)
{
    const struct service_context *context = grpc_call_server_context(call);
    const Cetcdpb__FlightReadRequest *request = local_answer_accept(call, message);
    if (request == NULL) return;

    struct flight_call *asked = arena_alloc(grpc_call_arena(call), sizeof(*asked));
    *asked = (struct flight_call){.rpc = {.request = {.operation = NODE_ASK_OBSERVER, .message = request},
                                          .loop = grpc_call_loop(call),
                                          .done = on_permission,
                                          .context = grpc_call_ref(call)},
                                  .read = {.request = *request, .done = on_read},
                                  .deliver.run = deliver,
                                  .timeout.run = on_disk_hangs};
    service_identify(call, grpc_call_arena(call), &asked->rpc.request.identity);
    grpc_call_set_context(call, asked);
    rpc_start(&asked->rpc, context->engine);
}

const struct service_method service_flight_methods[] = {
    {.id = API_METHOD_FLIGHT_READ,
     .answers_while_unfit = true,
     .callbacks = {.on_message = on_request, .on_cancel = on_cancel}},
    {0},
};
