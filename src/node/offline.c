/* Serves requests from a snapshot or a stopped member's data (node_config.is_offline). There is no cluster, so
 * requests need neither a leader nor the log, and whoever can read the files has root's permissions. */
#include "node/node_internal.h"

#include "mvcc/kv_check.h"

#include <assert.h>

/* Whether the request is one that changes nothing, but that etcd still passes through the log. */
static bool is_logged_read(const struct node_request *request)
{
    switch (request->operation) {
    case NODE_ALARM:
        return ((const Etcdserverpb__AlarmRequest *)request->message)->action ==
               ETCDSERVERPB__ALARM_REQUEST__ALARM_ACTION__GET;
    case NODE_AUTH_STATUS:
    case NODE_USER_GET:
    case NODE_USER_LIST:
    case NODE_ROLE_GET:
    case NODE_ROLE_LIST:
        return true;
    default:
        return false;
    }
}

static bool is_read(const struct node_request *request)
{
    if (request->operation == NODE_TXN) return kv_txn_is_read_only(request->message);
    return node_operation_row(request->operation)->submit == node_read_submit;
}

struct error *node_submit_offline(struct node *node, struct node_request *request)
{
    assert(node->config.is_offline);
    node_reset_request(request, node->now);
    request->internal = true;
    if (is_logged_read(request)) return node_apply_unlogged(node, request);
    if (is_read(request))
        node_read_submit(node, request);
    else
        node_reply(node, request, API_ERROR_PERMISSION_DENIED);
    return NULL;
}
