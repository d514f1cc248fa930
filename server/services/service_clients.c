/* The service cetcdpb.Clients, which lists this member's clients and their load. The node checks the permission, and
 * server/accounting/accounting.c builds the answers. No leader is needed. */
#include "server/services/service.h"

const struct service_method service_clients_methods[] = {
    SERVICE_ASKS_NODE(CLIENT_LIST, NODE_ASK_OBSERVER),
    SERVICE_ASKS_NODE(CLIENT_KILL, NODE_ASK_OBSERVER),
    SERVICE_ASKS_NODE(SLOW_LOG, NODE_ASK_OBSERVER),
    SERVICE_ASKS_NODE(AUTHORS, NODE_ASK_OBSERVER),
    {0},
};
