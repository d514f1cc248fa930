/* The service cetcdpb.Conditions, which returns this member's report of problems, and those that it has from others. */
#include "server/services/local_answer.h"

#include "api/message.h"
#include "server/conditions/conditions.h"
#include "server/conditions/disclosure.h"

enum { OTHERS_MAX = 64 };

static struct blob *answer(struct grpc_call *call, const void *message, Etcdserverpb__ResponseHeader *header)
{
    const Cetcdpb__ConditionsRequest *request = message;
    struct arena *arena = grpc_call_arena(call);
    Cetcdpb__Report *others[OTHERS_MAX];
    Cetcdpb__ConditionsResponse response = CETCDPB__CONDITIONS_RESPONSE__INIT;
    conditions_request_handshakes();
    response.header = header;
    response.report = conditions_report(arena);
    response.others = others;
    for (size_t i = 0; i < request->n_others && i < OTHERS_MAX; i++) {
        others[response.n_others] = conditions_peer_report(request->others[i], arena);
        response.n_others += others[response.n_others] != NULL;
    }

    if (!local_answer_is_for_administrator(call) || conditions_has_lost_users()) {
        response.report = disclosure_limit(response.report, arena);
        for (size_t i = 0; i < response.n_others; i++) others[i] = disclosure_limit(others[i], arena);
    }
    return message_blob(&response.base);
}

static void on_request(struct grpc_call *call, struct bytes message)
{
    const void *request = local_answer_accept(call, message);
    if (request != NULL) local_answer_start(call, request, answer);
}

const struct service_method service_conditions_methods[] = {
    {.id = API_METHOD_CONDITIONS, .answers_while_unfit = true, .callbacks = {.on_message = on_request}},
    {0},
};
