/* Turns MemberAdd, MemberRemove, MemberUpdate and MemberPromote into configuration changes and proposes them.
 *
 *     checks that depend on this member ─▶ a ReadIndex round ─▶ all checks ─▶ a roll call ─▶ all checks
 *     ─▶ proposed ─▶ members.c
 *
 * Whether a quorum would remain (--strict-reconfig-check) depends on this member's connections, and on who
 * answers the roll call. A member that has lost the quorum says so at once. The round ensures that a member
 * which is behind judges the change by the present members, so that all give the same answer. members.c repeats
 * the checks on which all members must agree when the entry is applied. */
#include "node/node_internal.h"

#include "base/wire.h"
#include "node/peers.h"
#include "node/propose.h"

enum { PROMOTE_MATCH_PERCENT = 90 };

bool node_is_member_change(const struct node_request *request)
{
    return node_operation_row(request->operation)->submit == node_change_members;
}

/* ---- parsing requests ---- */

static enum api_error check_urls(struct cluster_member *member, char *const *urls, size_t count)
{
    return call_succeeds(cluster_urls_check((const char *const *)urls, count, &member->peer_urls))
               ? API_OK
               : API_ERROR_MEMBER_BAD_URLS;
}

bool node_has_good_urls(const Etcdserverpb__MemberAddRequest *request)
{
    struct cluster_member member = {0};
    bool good = check_urls(&member, request->peerurls, request->n_peerurls) == API_OK;
    cluster_urls_deinit(&member.peer_urls);
    return good;
}

static enum api_error parse_add(struct node *node, const Etcdserverpb__MemberAddRequest *request,
                                struct cluster_change *change)
{
    change->kind = request->islearner ? CLUSTER_ADD_LEARNER : CLUSTER_ADD;
    change->member.is_learner = request->islearner;
    change->member.name = mem_strdup("");
    enum api_error error = check_urls(&change->member, request->peerurls, request->n_peerurls);
    if (error != API_OK) return error;
    /* The id depends on the URLs and the second, in which another member may have had these URLs. */
    int64_t seconds = (int64_t)(node->wall_ms / 1000);
    do change->member.id = cluster_added_member_id(node->config.sha1, &change->member.peer_urls, seconds++);
    while (cluster_is_removed(node->cluster, change->member.id) ||
           cluster_member(node->cluster, change->member.id) != NULL);
    return API_OK;
}

static enum api_error parse_update(struct node *node, const Etcdserverpb__MemberUpdateRequest *request,
                                   struct cluster_change *change)
{
    const struct cluster_member *present = cluster_member(node->cluster, request->id);
    change->kind = CLUSTER_UPDATE;
    if (present == NULL) return API_ERROR_MEMBER_NOT_FOUND;
    cluster_member_copy(&change->member, present);
    cluster_urls_deinit(&change->member.peer_urls);
    change->member.peer_urls = (struct cluster_urls){0};
    return check_urls(&change->member, request->peerurls, request->n_peerurls);
}

/* A learner may be promoted once it has nearly the whole log. */
static enum api_error parse_promote(struct node *node, uint64_t id, struct cluster_change *change)
{
    uint64_t own = 0, theirs = 0;
    bool found = false;
    change->kind = CLUSTER_PROMOTE;
    change->member.id = id;
    if (node->soft.role != RAFT_LEADER) return API_ERROR_NOT_LEADER;
    for (size_t i = 0; i < raft_progress_count(node->raft); i++) {
        struct raft_progress_status progress = raft_progress_at(node->raft, i);
        if (progress.id == node->config.member_id) own = progress.match;
        if (progress.id == id) {
            theirs = progress.match;
            found = true;
        }
    }
    const struct cluster_member *present = cluster_member(node->cluster, id);
    if (!found || present == NULL) return API_ERROR_MEMBER_NOT_FOUND;
    if (theirs < own / 100 * PROMOTE_MATCH_PERCENT + own % 100 * PROMOTE_MATCH_PERCENT / 100)
        return API_ERROR_LEARNER_NOT_READY;
    cluster_member_copy(&change->member, present);
    return API_OK;
}

static enum api_error parse_change(struct node *node, const struct node_request *request,
                                   struct cluster_change *change)
{
    switch (request->operation) {
    case NODE_MEMBER_ADD:
        return parse_add(node, request->message, change);
    case NODE_MEMBER_UPDATE:
        return parse_update(node, request->message, change);
    case NODE_MEMBER_PROMOTE:
        return parse_promote(node, ((const Etcdserverpb__MemberPromoteRequest *)request->message)->id,
                             change);
    default:
        change->kind = CLUSTER_REMOVE;
        change->member.id = ((const Etcdserverpb__MemberRemoveRequest *)request->message)->id;
        change->member.name = mem_strdup("");
        return API_OK;
    }
}

/* ---- proposing ---- */

struct connections {
    struct node *node;
    const struct cluster_change *change;
};

/* A member whose log is stuck may connect again and again, and must still be removable. So the age of its
 * connection does not matter for its own removal, if a roll call shows that the others are a quorum. */
static int64_t connected_for(void *context, uint64_t id)
{
    const struct connections *connections = context;
    const struct cluster_change *change = connections->change;
    int64_t time = node_connected_for(connections->node, id);
    bool leaves = change->kind == CLUSTER_REMOVE && change->member.id == id;
    return leaves && time >= 0 && connections->node->config.calls_roll ? INT64_MAX : time;
}

/* Names the voter with the worst connection, which is one of the reasons for API_ERROR_UNHEALTHY. */
static void log_unhealthy(struct node *node, const struct cluster_change *change)
{
    uint64_t worst = RAFT_NONE;
    int64_t shortest = INT64_MAX;
    for (size_t i = 0; i < cluster_member_count(node->cluster); i++) {
        const struct cluster_member *member = cluster_member_at(node->cluster, i);
        if (member->is_learner || member->id == node->config.member_id || member->id == change->member.id)
            continue;
        int64_t time = node_connected_for(node, member->id);
        if (time >= shortest) continue;
        worst = member->id;
        shortest = time;
    }
    if (worst == RAFT_NONE) return;
    log_warn(node->logger, "refused a change of members, because a member does not count toward quorum",
             LOG_HEX("remote-peer-id", worst),
             LOG_STRING("reason", shortest < 0 ? "it is not connected" : "it has only just connected"));
}

static enum api_error check_change(struct node *node, const struct node_request *request,
                                   struct cluster_change *change)
{
    enum api_error error = parse_change(node, request, change);
    /* Only the roll call judges an update: members answer it before their connections are up. */
    if (error == API_OK && node->config.strict_reconfig_check && change->kind != CLUSTER_UPDATE)
        error =
            cluster_check_strict(node->cluster, change, connected_for, &(struct connections){node, change});
    if (error == API_ERROR_UNHEALTHY) log_unhealthy(node, change);
    if (error == API_ERROR_LEARNER_NOT_READY)
        log_warn(node->logger, "refused to promote a learner", LOG_HEX("remote-peer-id", change->member.id),
                 LOG_STRING("reason", node_connected_for(node, change->member.id) < 0 ? "it is not connected"
                                                                                      : "its log is behind"));
    return error == API_OK ? cluster_check_change(node->cluster, change) : error;
}

static void refuse(struct node *node, struct node_request *request, enum api_error error)
{
    request->for_leader = error == API_ERROR_NOT_LEADER;
    request->leader = node->soft.lead;
    node_reply(node, request, error);
}

/* Refusals that do not wait for the round, which may never end. */
static bool is_refused_at_once(enum api_error error)
{
    return error == API_ERROR_MEMBER_BAD_URLS || error == API_ERROR_NOT_LEADER ||
           error == API_ERROR_UNHEALTHY || error == API_ERROR_MEMBER_NOT_ENOUGH_STARTED;
}

static int64_t never_connected(void *context, uint64_t id)
{
    (void)context;
    (void)id;
    return -1;
}

/* Returns the request to the caller for a roll call, if the change depends on other members. */
static bool leaves_for_roll_call(struct node *node, struct node_request *request,
                                 const struct cluster_change *change)
{
    if (!node->config.calls_roll || !node->config.strict_reconfig_check ||
        change->kind == CLUSTER_ADD_LEARNER)
        return false;
    enum api_error alone = cluster_check_strict(node->cluster, change, never_connected, NULL);
    if (alone != API_ERROR_UNHEALTHY && alone != API_ERROR_LEARNER_NOT_READY) return false;
    request->roll_call = (struct node_roll_call){.state = NODE_ROLL_CALL_WANTED,
                                                 .kind = change->kind,
                                                 .member = change->member.id};
    node_reply(node, request, alone);
    return true;
}

/* Configuration changes have no timeout. They wait for a leader for as long as their client does. */
void node_change_members(struct node *node, struct node_request *request)
{
    node->more = true;
    if (request->roll_call.state == NODE_ROLL_CALL_DONE) {
        node_propose_member_change(node, request);
        return;
    }
    struct cluster_change change = {0};
    enum api_error error = check_change(node, request, &change);
    /* The leader to which a promotion is forwarded may be an etcd, which calls no roll. */
    bool is_forwarded = error == API_ERROR_NOT_LEADER && node->soft.lead != RAFT_NONE;
    if (!is_refused_at_once(error))
        node_queue_put(node_cannot_propose(node) ? &node->queues[QUEUE_CHANGES_HELD]
                                                 : &node->queues[QUEUE_READS_WAITING],
                       request);
    else if (!is_forwarded || !leaves_for_roll_call(node, request, &change))
        refuse(node, request, error);
    cluster_change_deinit(&change);
}

static void propose(struct node *node, struct node_request *request, const struct cluster_change *change)
{
    struct buf context = {0};
    struct raft_conf_change conf_change = {0};
    if (node_is(node, FITNESS_FILES_GONE)) {
        node_reply(node, request, API_ERROR_UNFIT);
        return;
    }

    cluster_change_write(change, &context, &conf_change);
    conf_change.id = node_next_id(node);
    request->node.member = change->member.id;
    request->node.term = raft_status(node->raft).hard_state.term;
    enum raft_result result = raft_propose_conf_change(node->raft, &conf_change);
    node->more = true; /* this run has already taken raft's output */
    buf_deinit(&context);
    if (result != RAFT_OK)
        node_reply_text(node, request, raft_result_text(result));
    else
        node_register_waiter(node, request, conf_change.id, &node->queues[QUEUE_MEMBER_CHANGES]);
}

void node_propose_member_change(struct node *node, struct node_request *request)
{
    struct cluster_change change = {0};
    enum api_error error = check_change(node, request, &change);
    bool had_roll_call = request->roll_call.state == NODE_ROLL_CALL_DONE;
    request->roll_call.state = NODE_ROLL_CALL_NONE; /* a change that has to wait needs another one */
    if (had_roll_call && request->roll_call.verdict != API_OK &&
        (error == API_OK || error == API_ERROR_NOT_LEADER))
        error = request->roll_call.verdict;
    if (error == API_OK && change.kind == CLUSTER_ADD_LEARNER && !node_gate_admits_learner(node))
        error = API_ERROR_TOO_MANY_LEARNERS;
    if (error != API_OK)
        refuse(node, request, error);
    else if (node_cannot_propose(node))
        node_queue_put(&node->queues[QUEUE_CHANGES_HELD], request);
    else if (had_roll_call || !leaves_for_roll_call(node, request, &change))
        propose(node, request, &change);
    cluster_change_deinit(&change);
}

void node_release_member_changes(struct node *node)
{
    struct node_request *request;
    while ((request = TAILQ_FIRST(&node->queues[QUEUE_CHANGES_HELD])) != NULL && !node_cannot_propose(node)) {
        node_queue_remove(request);
        node_change_members(node, request);
    }
}

/* Answers with the added member, if any, and the list of members. */
void node_answer_member_change(struct node *node, struct node_request *request)
{
    struct kv_header header = node_kv_header(node);
    buf_clear(&node->scratch);
    kv_header_write(&node->scratch, &header, 0);
    const struct cluster_member *added =
        request->operation == NODE_MEMBER_ADD ? cluster_member(node->cluster, request->node.member) : NULL;
    if (added != NULL) cluster_member_encode(&node->scratch, 2, added);
    node_write_members(node, &node->scratch, request->operation == NODE_MEMBER_ADD ? 3 : 2);
    node_reply(node, request, API_OK);
}
