/* Checks which members are reachable and up to date, so that a membership change cannot destroy the quorum (struct
 * node_roll_call). A member counts if it answers two requests:
 *
 *     GET /raft/probing        it runs, and can be reached
 *     GET /downgrade/enabled   its log advances. This is a linearizable read: the answer comes when the member has
 *                              applied what was committed before. etcd 3.4 lacks the path, and gets the benefit of
 *                              the doubt.
 *
 * Open streams outlast a change of URLs, certificates or firewalls. So a member that cannot be dialed also counts, as it
 * does in etcd, if it still exchanges messages with this one.
 *
 * The membership change goes back to the node as soon as enough members have answered. So a silent or stuck member
 * delays the change only if the change depends on that member. */
#include "server/peer/peer_internal.h"

#include "base/container.h"
#include "server/engine/rpc.h"

#include <stdlib.h>

/* A probe that fails within this time was refused rather than timed out, since every dial timeout is
 * longer. */
#define REFUSED_WITHIN SECOND

struct roll_call {
    struct peers *peers;
    struct rpc *rpc; /* the membership change; NULL once it is back with the node */
    struct raft_ids answered, current;
    int64_t began;
    int rounds; /* how many of the two requests are still under way */
};

static bool counts_toward_quorum(const struct roll_call *call, uint64_t id)
{
    return raft_ids_contain(&call->answered, id) && raft_ids_contain(&call->current, id);
}

/* Tells cluster_check_strict how long a member has been connected: forever if it answered both requests,
 * otherwise -1. The real duration is not needed, because the node has already checked it. */
static int64_t connected_for(void *context, uint64_t id)
{
    return counts_toward_quorum(context, id) ? INT64_MAX : -1;
}

/* Logs each member that the change needs but that did not pass the check. */
static void log_refusal(const struct roll_call *call, const struct node_roll_call *asked)
{
    const struct peers *peers = call->peers;
    for (size_t i = 0; i < cluster_member_count(peers->cluster); i++) {
        const struct cluster_member *member = cluster_member_at(peers->cluster, i);
        bool is_needed = member->id == asked->member ? asked->kind == CLUSTER_PROMOTE : !member->is_learner;
        if (!is_needed || member->id == peers->config.member_id || counts_toward_quorum(call, member->id))
            continue;
        log_warn(peers->logger, "refused a change of members, because a member does not count toward quorum",
                 LOG_HEX("remote-peer-id", member->id),
                 LOG_STRING("reason", raft_ids_contain(&call->answered, member->id)
                                          ? "it responds, but has not caught up with the log; check its "
                                            "disk, and whether large packets reach it"
                                          : "it does not respond at its peer URLs"));
    }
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
    /* The new URLs of a member update can be omitted: an update gets here only if it replaces all of the
     * member's URLs. */
    struct cluster_change change = {.kind = asked->kind, .member.id = asked->member};
    asked->verdict =
        cluster == NULL ? API_ERROR_UNHEALTHY : cluster_check_strict(cluster, &change, connected_for, call);
    if (asked->verdict != API_OK && !is_over) return;

    if (asked->verdict != API_OK && cluster != NULL) log_refusal(call, asked);
    asked->state = NODE_ROLL_CALL_DONE;
    call->rpc = NULL;
    rpc_try_again(rpc);
}

/* Whether a member whose probe has failed still exchanges messages with this one. An open stream is not
 * enough: a frozen member keeps its streams too, but its keepalives stop. The exception is when only the
 * other member can dial, because two followers then hear nothing of each other. Its open stream to this
 * member then suffices, unless the probe has timed out. */
static bool is_connected(const struct roll_call *call, uint64_t member_id)
{
    const struct peer *peer = call->peers->closed ? NULL : peers_find(call->peers, member_id);
    if (peer == NULL) return false;
    int64_t now = clock_monotonic();
    bool is_heard = now - peer->link_state.heard_at < PEER_ALIVE_INTERVAL + PEER_SILENT;
    if (peer->readers[PEER_STREAM_MESSAGE].attached) return is_heard;

    bool is_refused = now - call->began < REFUSED_WITHIN;
    return peer->writers[PEER_STREAM_MESSAGE].exchange != NULL && (is_heard || is_refused);
}

static bool handle_probe_answer(void *context, uint64_t member_id, int status, struct bytes body)
{
    struct roll_call *call = context;
    (void)body;
    if (status == 0 && is_connected(call, member_id))
        raft_ids_insert(&call->current, member_id);
    else if (status != 200)
        return false;
    raft_ids_insert(&call->answered, member_id);
    judge(call, false);
    return true;
}

static bool handle_read_answer(void *context, uint64_t member_id, int status, struct bytes body)
{
    struct roll_call *call = context;
    (void)body;
    if (status != 200 && status != 404) return false;
    raft_ids_insert(&call->current, member_id);
    judge(call, false);
    return true;
}

static void done(void *context)
{
    struct roll_call *call = context;
    if (--call->rounds > 0) return;
    judge(call, true);
    raft_ids_deinit(&call->answered);
    raft_ids_deinit(&call->current);
    free(call);
}

void peer_roll_call(struct peers *peers, struct node_request *request)
{
    static const struct peer_round_kind probe = {"/raft/probing", handle_probe_answer, done};
    static const struct peer_round_kind read = {"/downgrade/enabled", handle_read_answer, done};
    struct roll_call *call = mem_zalloc(1, sizeof(*call));
    call->peers = peers;
    call->rpc = CONTAINER(request, struct rpc, request);
    call->began = clock_monotonic();
    call->rounds = 2;
    /* Half the request timeout spans several election timeouts, but is short enough for a refusal to reach a
     * client with the usual 5 s timeout. */
    int64_t deadline = call->began + peers->config.request_timeout / 2;
    peer_round_begin(peers, &probe, BYTES_EMPTY, deadline, call);
    peer_round_begin(peers, &read, BYTES_EMPTY, deadline, call);
}
