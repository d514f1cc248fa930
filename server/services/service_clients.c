/* The service cetcdpb.Clients, which lists this member's clients and their load. The node checks the permission, and
 * server/accounting/accounting.c builds the answers. No leader is needed. */
#include "server/services/service.h"

#include "server/services/control_call.h"

/* Starts a ClientKill even if this member's users may be out of date. It affects only this member, and
 * clients reconnect, so provisional consent (rules/consent.h) is enough. */
static void start_kill(struct grpc_call *call, const void *request, struct bytes raw, bool are_users_current)
{
    (void)are_users_current;
    service_unary_start(call, request, raw);
}

static void on_kill(struct grpc_call *call, struct bytes message)
{
    control_call_begin(call, message, start_kill);
}

const struct service_method service_clients_methods[] = {
    SERVICE_ASKS_NODE(CLIENT_LIST, NODE_ASK_OBSERVER),
    {.id = API_METHOD_CLIENT_KILL,
     .is_asked_of_node = true,
     .operation = NODE_ASK_OBSERVER,
     .callbacks = {.on_message = on_kill,
                   .on_writable = service_unary_begin,
                   .on_cancel = service_unary_cancel}},
    SERVICE_ASKS_NODE(SLOW_LOG, NODE_ASK_OBSERVER),
    SERVICE_ASKS_NODE(AUTHORS, NODE_ASK_OBSERVER),
    {0},
};
