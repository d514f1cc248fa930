/* The query is an anonymous request for the member list. The node checks its permission after the ReadIndex round, so
 * a refusal means that authentication is enabled. */
#include "server/rules/auth_query.h"

#include "base/container.h"

static void on_answer(struct rpc *rpc)
{
    struct auth_query *query = CONTAINER(rpc, struct auth_query, rpc);
    query->state = (struct auth_state){.is_enabled = rpc->request.error == API_ERROR_USER_EMPTY,
                                       .revision = rpc->request.auth_revision};
    query->is_current = query->state.is_enabled || rpc_code(&rpc->request) == GRPC_OK;
    blob_unref(rpc->request.response);
    query->done(query);
}

bool auth_query_has_leader(struct engine *engine)
{
    return metric_gauge_read(&engine_node_metrics(engine)->has_leader) != 0;
}

void auth_query_start(struct auth_query *query, struct engine *engine, struct loop *loop,
                      void (*done)(struct auth_query *query))
{
    *query =
        (struct auth_query){.done = done,
                            .rpc = {.request = {.operation = NODE_MEMBER_LIST, .message = &query->request},
                                    .loop = loop,
                                    .done = on_answer},
                            .request = ETCDSERVERPB__MEMBER_LIST_REQUEST__INIT};
    query->request.linearizable = true;
    rpc_start(&query->rpc, engine);
}
