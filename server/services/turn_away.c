#include "server/services/turn_away.h"

#include "base/duration.h"
#include "server/services/service.h"

/* Only connections at least this old are drained. A client with one endpoint reconnects at once, and should
 * not need a new handshake for each call. */
#define CONNECTION_AGE_MIN (5 * SECOND)

/* Returns an error text that makes the client retry elsewhere. etcd's Go client repeats a range or a stream
 * at its next endpoint after any Unavailable. It repeats most other calls only after "there is no connection
 * available", which tells it that nobody has seen the request (isSafeRetryMutableRPC in clientv3). */
static const char *text_for(const struct grpc_call *call)
{
    bool is_go = !grpc_call_is_for_another(call) && bytes_contains(grpc_call_agent(call), "grpc-go/");
    bool is_repeated =
        grpc_call_method(call)->kind != GRPC_UNARY || service_method_of(call)->id == API_METHOD_RANGE;
    return is_go && !is_repeated ? "there is no connection available" : api_error_text(API_ERROR_UNFIT);
}

void turn_away(struct grpc_call *call)
{
    if (!grpc_call_is_live(call)) return;
    /* Ask the client to reconnect: behind a load balancer, only a new connection can reach another member. */
    if (grpc_call_drain_connection(call, CONNECTION_AGE_MIN)) accounting_note_drain(call);
    grpc_call_finish(call, api_error_code(API_ERROR_UNFIT), bytes_from_string(text_for(call)));
}
