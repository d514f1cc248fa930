/* The service cetcdpb.Times, which maps between revisions and the times at which they were written. */
#include "server/services/local_answer.h"

#include "api/message.h"
#include "server/engine/revision_clock.h"

enum { REVISIONS_MAX = 10000 };

static struct blob *answer(struct grpc_call *call, const void *request, Etcdserverpb__ResponseHeader *header)
{
    const struct service_context *context = grpc_call_server_context(call);
    Cetcdpb__RevisionTimesResponse *response =
        revision_clock_answer(context->clock, request, grpc_call_arena(call));
    response->header = header;
    return message_blob(&response->base);
}

static void on_message(struct grpc_call *call, struct bytes message)
{
    const Cetcdpb__RevisionTimesRequest *request = local_answer_accept(call, message);
    if (request == NULL) return;
    if (request->n_revisions > REVISIONS_MAX)
        grpc_call_fail(call, GRPC_INVALID_ARGUMENT, "request the times of at most %d revisions at once",
                       REVISIONS_MAX);
    else
        local_answer_start(call, request, answer);
}

const struct service_method service_times_methods[] = {
    {.id = API_METHOD_REVISION_TIMES, .callbacks = {.on_message = on_message}},
    {0},
};
