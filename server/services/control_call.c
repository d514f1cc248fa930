#include "server/services/control_call.h"

#include "base/container.h"
#include "server/login/identity.h"
#include "server/rules/auth_query.h"
#include "server/services/service.h"

/* How long a call waits for a quorum to confirm this member's users. A call that would otherwise be refused
 * waits for nearly all of etcdctl's timeout. */
#define WAIT_BEFORE_PROVISIONAL SECOND
#define WAIT_BEFORE_REFUSAL     (4 * SECOND)

/* The state of a call that waits for the check of users. It is allocated in the call's arena, and holds a
 * reference to the call until the query has ended. */
struct control_call {
    struct grpc_call *call;
    const void *request;
    struct bytes raw;
    control_call_handler *handler;
    struct auth_query query;
    struct loop_timer patience; /* the timeout for the query; armed until the call continues */
};

static enum consent consent_of(struct grpc_call *call, bool is_current)
{
    const struct service_context *context = grpc_call_server_context(call);
    struct node_identity identity;
    identity_of_call(call, context->tokens, context->client_cert_auth, grpc_call_arena(call), &identity);
    return consent_to_call(
        (struct consent_call){.is_current = is_current,
                              .has_authentication =
                                  metric_gauge_read(&engine_node_metrics(context->engine)->auth_enabled) != 0,
                              .has_certificate = identity.kind == NODE_IDENTITY_CERTIFICATE});
}

void control_call_refuse(struct grpc_call *call)
{
    grpc_call_fail(call, GRPC_FAILED_PRECONDITION,
                   "this member has no quorum or lags, so it cannot know that authentication is off; "
                   "ask another member, or use a client certificate");
}

static void continue_call(struct control_call *control, bool is_current)
{
    if (!grpc_call_is_live(control->call)) return;
    if (consent_of(control->call, is_current) == CONSENT_REFUSED)
        control_call_refuse(control->call);
    else
        control->handler(control->call, control->request, control->raw, is_current);
}

static void on_query_timeout(struct loop *loop, struct loop_timer *timer)
{
    (void)loop;
    continue_call(CONTAINER(timer, struct control_call, patience), false);
}

static void on_queried(struct auth_query *query)
{
    struct control_call *control = CONTAINER(query, struct control_call, query);
    if (loop_timer_is_set(&control->patience)) {
        loop_timer_clear(grpc_call_loop(control->call), &control->patience);
        continue_call(control, query->is_current);
    }
    grpc_call_unref(control->call);
}

void control_call_begin(struct grpc_call *call, struct bytes message, control_call_handler *handler)
{
    const struct service_context *context = grpc_call_server_context(call);
    const void *request =
        service_decode_canonical(call, api_method(service_method_of(call)->id)->request, &message);
    if (request == NULL) return;

    struct control_call *control = arena_alloc(grpc_call_arena(call), sizeof(*control));
    *control = (struct control_call){.call = call,
                                     .request = request,
                                     .raw = message,
                                     .handler = handler,
                                     .patience.run = on_query_timeout};

    int64_t patience =
        consent_of(call, false) == CONSENT_REFUSED ? WAIT_BEFORE_REFUSAL : WAIT_BEFORE_PROVISIONAL;
    grpc_call_ref(call);
    loop_timer_set(grpc_call_loop(call), &control->patience, clock_monotonic() + patience);
    auth_query_start(&control->query, context->engine, grpc_call_loop(call), on_queried);
}
