/* etcdserverpb.Maintenance, and our cetcdpb.Space. */
#include "server/services/service.h"

const struct service_method service_maintenance_methods[] = {
    SERVICE_ASKS_NODE(ALARM, NODE_ALARM),
    SERVICE_ASKS_NODE(STATUS, NODE_STATUS),
    SERVICE_ASKS_NODE(HASH, NODE_HASH),
    SERVICE_ASKS_NODE(HASH_KV, NODE_HASH_KV),
    SERVICE_ASKS_NODE(MOVE_LEADER, NODE_MOVE_LEADER),
    SERVICE_ASKS_NODE(DOWNGRADE, NODE_DOWNGRADE),
    SERVICE_ASKS_NODE(USAGE, NODE_USAGE),
    {0},
};
