/* Commands of an operator to the whole cluster: MoveLeader and Downgrade. */
#include "node/node_internal.h"

#include "base/log_code.h"
#include "base/wire.h"
#include "node/gossip.h"
#include "node/propose.h"
#include "node/versions.h"

#include <stdio.h>

enum { DOWNGRADE_ENABLED_FIELD = 1, DOWNGRADE_VERSION_FIELD = 2, RESPONSE_VERSION_FIELD = 2 };

/* ---- MoveLeader ---- */

static enum api_error check_transferee(struct node *node, uint64_t target)
{
    if (node->soft.role != RAFT_LEADER) return API_ERROR_NOT_LEADER;
    const struct cluster_member *member = cluster_member(node->cluster, target);
    return member == NULL || member->is_learner || node_peer_is_unfit(node, target)
               ? API_ERROR_BAD_LEADER_TRANSFEREE
               : API_OK;
}

void node_move_leader(struct node *node, struct node_request *request)
{
    uint64_t target = ((const Etcdserverpb__MoveLeaderRequest *)request->message)->targetid;
    enum api_error error = check_transferee(node, target);
    if (error != API_OK) {
        node_reply(node, request, error);
        return;
    }
    log_info(node->logger, "leadership transfer starting", LOG_HEX("local-member-id", node->config.member_id),
             LOG_HEX("current-leader-member-id", node->soft.lead), LOG_HEX("transferee-member-id", target),
             LOG_CODE(TRANSFER));
    raft_transfer_leader(node->raft, target);
    node_queue_put(&node->queues[QUEUE_TRANSFERS], request);
}

/* Raft gives up a transfer after an election timeout. The leader is then still the same and has
 * no transferee. */
static bool is_given_up(const struct node *node, const struct node_request *request)
{
    if (node->now - request->submitted_at >= node->request_timeout) return true;
    return node->soft.role == RAFT_LEADER && raft_status(node->raft).lead_transferee == RAFT_NONE;
}

void node_answer_transfers(struct node *node)
{
    struct node_request *request, *next;
    for (request = TAILQ_FIRST(&node->queues[QUEUE_TRANSFERS]); request != NULL; request = next) {
        uint64_t target = ((const Etcdserverpb__MoveLeaderRequest *)request->message)->targetid;
        bool has_moved = node->soft.lead == target;
        next = TAILQ_NEXT(request, node.link);
        if (!has_moved && !is_given_up(node, request)) continue;
        node_queue_remove(request);
        if (has_moved)
            log_info(node->logger, "leadership transfer finished",
                     LOG_HEX("local-member-id", node->config.member_id),
                     LOG_HEX("old-leader-member-id", node->config.member_id),
                     LOG_HEX("new-leader-member-id", target),
                     LOG_DURATION("took", node->now - request->submitted_at));
        buf_clear(&node->scratch); /* the response is empty, even without a header */
        node_reply(node, request, has_moved ? API_OK : API_ERROR_LEADER_TRANSFER_TIMEOUT);
    }
}

/* ---- Downgrade ---- */

enum api_error node_check_downgrade_request(const Etcdserverpb__DowngradeRequest *request)
{
    struct version target;
    switch (request->action) {
    case ETCDSERVERPB__DOWNGRADE_REQUEST__DOWNGRADE_ACTION__VALIDATE:
    case ETCDSERVERPB__DOWNGRADE_REQUEST__DOWNGRADE_ACTION__ENABLE:
        return version_parse_target(bytes_from_string(request->version), &target)
                   ? API_OK
                   : API_ERROR_WRONG_DOWNGRADE_VERSION_FORMAT;
    case ETCDSERVERPB__DOWNGRADE_REQUEST__DOWNGRADE_ACTION__CANCEL:
        return API_OK;
    default:
        return API_ERROR_UNKNOWN_METHOD;
    }
}

void node_begin_downgrade_response(struct node *node)
{
    struct version version;
    char text[NODE_VERSION_SIZE] = "";
    if (cluster_version(node->cluster, &version))
        snprintf(text, sizeof(text), "%u.%u", version.major, version.minor);
    node_begin_response(node);
    wire_bytes_field_nonempty(&node->scratch, RESPONSE_VERSION_FIELD, bytes_from_string(text));
}

/* Proposes a DowngradeInfoSetRequest. The request is answered when that is applied. */
static void propose(struct node *node, struct node_request *request, bool enabled, struct version target)
{
    char text[NODE_VERSION_SIZE];
    node_format_version(text, version_of(target.major, target.minor));
    buf_clear(&node->scratch);
    wire_uint_field_nonzero(&node->scratch, DOWNGRADE_ENABLED_FIELD, enabled);
    if (enabled) wire_bytes_field(&node->scratch, DOWNGRADE_VERSION_FIELD, bytes_from_string(text));
    uint64_t id = node_propose_internal(node, NODE_FIELD_DOWNGRADE_INFO_SET, buf_bytes(&node->scratch));
    node_register_waiter(node, request, id, &node->queues[QUEUE_PROPOSED]);
    node->more = true; /* this run has already passed its proposals to raft */
}

void node_downgrade(struct node *node, struct node_request *request)
{
    const Etcdserverpb__DowngradeRequest *asked = request->message;
    struct version target = {0};
    enum api_error error = API_OK;
    if (asked->action != ETCDSERVERPB__DOWNGRADE_REQUEST__DOWNGRADE_ACTION__CANCEL) {
        (void)version_parse_target(bytes_from_string(asked->version), &target);
        error = cluster_check_downgrade(node->cluster, target);
        if (error == API_OK) error = node_check_downgrade_members(node, target);
    } else if (cluster_downgrade(node->cluster).enabled || !node_logs_for_3_4(node)) {
        propose(node, request, false, target);
        return;
    }
    if (error == API_OK && asked->action == ETCDSERVERPB__DOWNGRADE_REQUEST__DOWNGRADE_ACTION__ENABLE) {
        propose(node, request, true, target);
        return;
    }
    if (error == API_OK) node_begin_downgrade_response(node);
    node_reply(node, request, error);
}
