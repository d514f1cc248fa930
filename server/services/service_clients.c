/* cetcdpb.Clients. The answers come from the node's observer (server/accounting/accounting.h). They need no
 * leader. */
#include "server/services/service.h"

const struct service_method service_clients_methods[] = {
    SERVICE_ASKS_NODE(CLIENT_LIST, NODE_ASK_OBSERVER),
    SERVICE_ASKS_NODE(CLIENT_KILL, NODE_ASK_OBSERVER),
    SERVICE_ASKS_NODE(SLOW_LOG, NODE_ASK_OBSERVER),
    SERVICE_ASKS_NODE(AUTHORS, NODE_ASK_OBSERVER),
    {0},
};
