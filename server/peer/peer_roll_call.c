/* The roll call before a change of members (struct node_roll_call): GET /raft/probing, which every etcd
 * answers, to all members. The request returns to the node as soon as enough have answered, so a silent member
 * delays only a change that needs it. */
#include "server/peer/peer_internal.h"

#include "base/container.h"
#include "server/engine/rpc.h"

#include <stdlib.h>

struct roll_call {
    struct peers *peers;
    struct rpc *rpc; /* NULL: it has been returned */
    struct raft_ids answered;
};

/* The node judges the age of connections. */
static int64_t connected_for(void *context, uint64_t id)
{
    const struct roll_call *call = context;
    return raft_ids_contain(&call->answered, id) ? INT64_MAX : -1;
}

static void judge(struct roll_call *call, bool is_over)
{
    struct rpc *rpc = call->rpc;
    if (rpc == NULL) return;
    if (call->peers->closed) {
        call->rpc = NULL;
        rpc->request.error = API_ERROR_STOPPED;
        rpc_returned(rpc);
        return;
    }
    const struct cluster *cluster = call->peers->cluster;
    struct node_roll_call *asked = &rpc->request.roll_call;
    /* An update needs no URLs here: it comes only if it keeps none of the old ones. */
    struct cluster_change change = {.kind = asked->kind, .member.id = asked->member};
    asked->verdict =
        cluster == NULL ? API_ERROR_UNHEALTHY : cluster_check_strict(cluster, &change, connected_for, call);
    if (asked->verdict != API_OK && !is_over) return;
    asked->state = NODE_ROLL_CALL_DONE;
    call->rpc = NULL;
    rpc_try_again(rpc);
}

static bool take(void *context, uint64_t member_id, int status, struct bytes body)
{
    struct roll_call *call = context;
    (void)body;
    if (status != 200) return false;
    raft_ids_insert(&call->answered, member_id);
    judge(call, false);
    return true;
}

static void done(void *context)
{
    struct roll_call *call = context;
    judge(call, true);
    raft_ids_deinit(&call->answered);
    free(call);
}

void peer_roll_call(struct peers *peers, struct node_request *request)
{
    static const struct peer_round_kind kind = {"/raft/probing", take, done};
    struct roll_call *call = mem_zalloc(1, sizeof(*call));
    call->peers = peers;
    call->rpc = CONTAINER(request, struct rpc, request);
    /* Several election timeouts, and yet a refusal reaches a client that waits for the usual 5 s. */
    peer_round_begin(peers, &kind, BYTES_EMPTY, clock_monotonic() + peers->config.request_timeout / 2, call);
}
