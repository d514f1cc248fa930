/* Reads and local calls. A linearizable read waits for a round (read_rounds.c), and is served once its index is
 * applied.
 *
 *     linearizable          ─▶ reads_waiting ─▶ reads_asked ─▶ reads_confirmed ─┬─▶ served at once, or
 *     serializable, local   ─▶ reads_local, served in the same run ─────────────┘   jobs: slice by slice
 */
#include "node/node_internal.h"

#include "api/message.h"
#include "base/wire.h"
#include "node/authorize.h"
#include "node/jobs.h"
#include "node/persist.h"
#include "node/propose.h"
#include "node/queuing.h"
#include "node/response_limit.h"
#include "node/snapshot.h"
#include "node/stand_in.h"
#include "node/versions.h"

#include <assert.h>
#include <stdlib.h>

#include "usage.pb-c.h"

/* ---- submission ---- */

/* Whether a request must wait for a ReadIndex round. For leases, only a round proves that this member still
 * leads, and a missing lease may be in an entry that is not applied yet. Other members answer requests for
 * leases at once with "no leader". */
static bool needs_round(const struct node *node, const struct node_request *request)
{
    if (node->config.is_offline) return false;
    switch (request->operation) {
    case NODE_LEASE_KEEP_ALIVE:
        if (node->config.imitates_etcd && lessor_is_primary(node->lessor)) return false;
        /* fall through */
    case NODE_LEASE_TIME_TO_LIVE:
        return node->soft.role == RAFT_LEADER;
    case NODE_RANGE:
        return !((const Etcdserverpb__RangeRequest *)request->message)->serializable;
    case NODE_TXN:
        return !kv_txn_is_serializable(request->message);
    case NODE_USAGE:
        return !((const Cetcdpb__UsageRequest *)request->message)->serializable;
    case NODE_MEMBER_LIST:
        return ((const Etcdserverpb__MemberListRequest *)request->message)->linearizable;
    case NODE_AUTH_PASSWORD:
    case NODE_BACK_UP:
        return true;
    case NODE_DOWNGRADE:
        return ((const Etcdserverpb__DowngradeRequest *)request->message)->action !=
               ETCDSERVERPB__DOWNGRADE_REQUEST__DOWNGRADE_ACTION__CANCEL;
    default:
        return false;
    }
}

void node_read_submit(struct node *node, struct node_request *request)
{
    enum api_error error = API_OK;
    if (request->operation == NODE_RANGE) error = kv_check_range(request->message);
    if (request->operation == NODE_TXN)
        error = kv_check_txn(request->message,
                             request->is_trial ? UINT32_MAX : node->config.limits.max_txn_operations);
    if (request->operation == NODE_DOWNGRADE) error = node_check_downgrade_request(request->message);
    if (error != API_OK) {
        node_reply(node, request, error);
    } else if (needs_round(node, request)) {
        request->node.wait = WAIT_QUORUM;
        node_queue_put(&node->queues[QUEUE_READS_WAITING], request);
    } else {
        node_queue_put(&node->queues[QUEUE_READS_LOCAL], request);
    }
}

static const enum node_queue read_queues[] = {QUEUE_READS_WAITING, QUEUE_READS_ASKED, QUEUE_READS_CONFIRMED,
                                              QUEUE_READS_LOCAL};
enum { READ_QUEUES = sizeof(read_queues) / sizeof(read_queues[0]) };

int64_t node_renewed_until(const struct node *node)
{
    const struct node_request *request;
    int64_t until = node_arrival(node);
    for (size_t i = 0; i < READ_QUEUES; i++)
        TAILQ_FOREACH (request, &node->queues[read_queues[i]], node.link)
            if (request->operation == NODE_LEASE_KEEP_ALIVE && request->node.arrived < until)
                until = request->node.arrived;
    return until;
}

/* ---- local calls ---- */

static void serve_status(struct node *node, struct node_request *request)
{
    struct node_status status;
    node_status(node, &status);
    Etcdserverpb__StatusResponse response = ETCDSERVERPB__STATUS_RESPONSE__INIT;
    Etcdserverpb__DowngradeInfo downgrade = ETCDSERVERPB__DOWNGRADE_INFO__INIT;
    struct cluster_downgrade info = cluster_downgrade(node->cluster);
    char *errors[NODE_ALARMS_MAX + 2], storage_version[NODE_VERSION_SIZE], target[NODE_VERSION_SIZE] = "";
    arena_reset(node->arena);
    if (status.leader == 0 && !node->config.is_offline)
        errors[response.n_errors++] =
            arena_string(node->arena, bytes_from_string(api_error_text(API_ERROR_NO_LEADER)));
    if (!node_may(node, MAY_SERVE))
        errors[response.n_errors++] =
            arena_string(node->arena, bytes_from_string(api_error_text(API_ERROR_UNFIT)));
    for (size_t i = 0; i < node->alarm_count; i++)
        errors[response.n_errors++] =
            arena_printf(node->arena, "memberID:%llu alarm:%s ",
                         (unsigned long long)node->alarms[i].member_id,
                         node->alarms[i].type == ETCDSERVERPB__ALARM_TYPE__NOSPACE ? "NOSPACE" : "CORRUPT");
    response.errors = errors;
    response.version = (char *)(uintptr_t)node->config.version;
    response.dbsize = (int64_t)status.backend_size;
    response.dbsizeinuse = (int64_t)status.backend_size_in_use;
    response.leader = status.leader;
    response.raftindex = status.committed;
    response.raftappliedindex = status.applied;
    response.raftterm = status.term;
    response.islearner = status.is_learner;
    if (!node_needs_repair(node) && !node_backend_is_away(node))
        response.storageversion = node_storage_version(node, storage_version);
    response.dbsizequota = (int64_t)node->config.limits.quota_bytes;
    downgrade.enabled = info.enabled;
    if (info.enabled) node_format_version(target, info.target);
    downgrade.targetversion = target;
    response.downgradeinfo = &downgrade;
    node_begin_response(node);
    message_pack(&node->scratch, &response.base);
    node_reply(node, request, API_OK);
}

/* Only the leader knows when leases expire, and only after it has applied the first entry of its term.
 * Returns true if the request was answered with "no leader" or waits for that entry. */
static bool is_for_leader(struct node *node, struct node_request *request)
{
    if (node->soft.role != RAFT_LEADER) {
        request->for_leader = true;
        request->leader = node->soft.lead;
        node_reply(node, request, API_ERROR_NO_LEADER);
        return true;
    }
    if (lessor_is_primary(node->lessor)) return false;
    node_queue_put(&node->queues[QUEUE_READS_LOCAL], request);
    return true;
}

/* Sends node->scratch, which may be long. */
static void reply_list(struct node *node, struct node_request *request)
{
    enum { BYTES_PER_ROW = 64 };
    node->read_work += node->scratch.size / BYTES_PER_ROW;
    if (node_reserve_answer(node, request, node->scratch.size)) node_reply(node, request, API_OK);
}

static void serve_time_to_live(struct node *node, struct node_request *request)
{
    const Etcdserverpb__LeaseTimeToLiveRequest *asked = request->message;
    struct lessor_lease lease;
    if (!node->config.is_offline && is_for_leader(node, request)) return;
    /* The node's clock stands still during a run. In etcd, some of the TTL has always passed. */
    bool found = lessor_look_up(node->lessor, asked->id, node->now + 1, &lease);
    if (found && node->config.is_offline) /* what a restored cluster would give it */
        lease.seconds_left = lease.remaining_ttl > 0 ? lease.remaining_ttl : lease.ttl;
    /* An overdue lease may still be renewed (node_renewed_until), and a negative TTL says that it is gone. */
    if (found && lease.seconds_left < 0) lease.seconds_left = 0;
    node_begin_response(node);
    wire_uint_field_nonzero(&node->scratch, 2, (uint64_t)asked->id);
    wire_uint_field_nonzero(&node->scratch, 3, found ? (uint64_t)lease.seconds_left : UINT64_MAX);
    if (found) {
        struct lessor_keys keys = {0};
        wire_uint_field_nonzero(&node->scratch, 4, (uint64_t)lease.ttl);
        if (asked->keys) lessor_list_keys(node->lessor, asked->id, &keys);
        for (size_t i = 0; i < keys.count; i++) wire_bytes_field(&node->scratch, 5, keys.items[i]);
        lessor_keys_deinit(&keys);
    }
    reply_list(node, request);
}

static void serve_leases(struct node *node, struct node_request *request)
{
    int64_t *ids = NULL;
    size_t count = lessor_list(node->lessor, &ids);
    node_begin_response(node);
    for (size_t i = 0; i < count; i++) {
        size_t mark = wire_message_begin(&node->scratch, 2);
        wire_uint_field_nonzero(&node->scratch, 1, (uint64_t)ids[i]);
        wire_message_end(&node->scratch, mark);
    }
    free(ids);
    reply_list(node, request);
}

static enum lessor_renewal renew(struct node *node, const struct node_request *request, int64_t *ttl)
{
    const Etcdserverpb__LeaseKeepAliveRequest *asked = request->message;
    enum lessor_renewal result = lessor_renew(node->lessor, asked->id, request->node.arrived, node->now, ttl);
    if (result == LESSOR_CHECKPOINTED) {
        node_propose_checkpoint(node, asked->id, 0);
        node->more = true; /* this run has already passed its proposals to raft */
    }
    return result;
}

void node_read_give_up(struct node *node, struct node_request *request)
{
    int64_t ttl;
    if (request->operation != NODE_LEASE_KEEP_ALIVE) return;
    for (size_t i = 0; i < READ_QUEUES; i++)
        if (request->node.queue == &node->queues[read_queues[i]] &&
            node_authorize_read(node, request) == API_OK)
            renew(node, request, &ttl);
}

static void serve_keep_alive(struct node *node, struct node_request *request)
{
    const Etcdserverpb__LeaseKeepAliveRequest *asked = request->message;
    int64_t ttl = 0;
    if (is_for_leader(node, request)) return;
    switch (renew(node, request, &ttl)) {
    case LESSOR_RENEWED:
        metric_add(&node->metrics.leases_renewed, 1);
        break;
    case LESSOR_NOT_FOUND:
        ttl = 0;
        break;
    case LESSOR_NOT_PRIMARY:
        node_reply(node, request, API_ERROR_NOT_PRIMARY_LESSOR);
        return;
    case LESSOR_CHECKPOINTED:
    case LESSOR_RESETTING:
        node_queue_put(&node->queues[QUEUE_READS_LOCAL], request);
        return;
    case LESSOR_EXPIRING: /* until the revocation is applied */
        request->node.arrived = INT64_MAX;
        node_queue_put(&node->queues[QUEUE_READS_LOCAL], request);
        return;
    }
    node_begin_response(node);
    wire_uint_field_nonzero(&node->scratch, 2, (uint64_t)asked->id);
    wire_uint_field_nonzero(&node->scratch, 3, (uint64_t)ttl);
    node_reply(node, request, API_OK);
}

/* Whether a snapshot taken now would contain values that were compacted before it was requested. A damaged database
 * is not compacted any further, so there is nothing to wait for. */
static bool awaits_compaction(const struct node *node, const struct node_request *request)
{
    bool is_snapshot =
        request->operation == NODE_BACK_UP || (request->operation == NODE_SETTLE && request->message != NULL);
    return is_snapshot && !node_is(node, FITNESS_DATA_DEGRADED) &&
           mvcc_compact_finished(node->store) < request->node.revision;
}

/* Hashes and snapshots read the committed backend, so they wait until everything applied so far is
 * committed. */
struct error *node_serve_settled(struct node *node)
{
    struct node_request *request, *next;
    for (request = TAILQ_FIRST(&node->queues[QUEUE_SETTLING]); request != NULL; request = next) {
        next = TAILQ_NEXT(request, node.link);
        if (awaits_compaction(node, request) || !node_is_settled(node, request)) continue;
        node_queue_remove(request);
        if (request->operation == NODE_HASH) {
            node_work_begin(request, node_clock(node));
            TRY(node_strand_read(node, request, node_job_begin(node, request)));
            node_work_end(node, request);
            node->more = true; /* this run has already served its jobs */
            continue;
        }
        char version[NODE_VERSION_SIZE];
        buf_clear(&node->scratch);
        buf_append_string(&node->scratch, node_stored_version(node, version));
        node_reply(node, request, API_OK);
    }
    return NULL;
}

/* ---- serving ---- */

static struct error *serve_operation(struct node *node, struct node_request *request)
{
    enum api_error denied = node_authorize_read(node, request);
    if (denied != API_OK) {
        node_reply(node, request, denied);
        return NULL;
    }
    switch (request->operation) {
    case NODE_RANGE:
    case NODE_TXN:
    case NODE_HASH_KV:
    case NODE_USAGE:
        return node_job_begin(node, request);
    case NODE_HASH:
    case NODE_SETTLE:
    case NODE_BACK_UP:
        request->node.revision = mvcc_compact_revision(node->store);
        node_queue_put(&node->queues[QUEUE_SETTLING], request);
        return NULL;
    case NODE_STATUS:
        serve_status(node, request);
        return NULL;
    case NODE_MEMBER_LIST:
        node_member_list(node, request);
        return NULL;
    case NODE_DOWNGRADE:
        node_downgrade(node, request);
        return NULL;
    case NODE_AUTH_STATUS:
    case NODE_ROLE_GRANT_PERMISSION: /* see bypasses_log in propose.c */
        return node_apply_unlogged(node, request);
    case NODE_COMPACT:
    case NODE_ALARM: /* see submit_after_round in operation.c */
        node_admit_write(node, request);
        node->more = true; /* this run has already passed its proposals to raft */
        return NULL;
    case NODE_AUTH_PASSWORD:
        node_serve_password(node, request);
        return NULL;
    case NODE_LEASE_KEEP_ALIVE:
        serve_keep_alive(node, request);
        return NULL;
    case NODE_LEASE_TIME_TO_LIVE:
        serve_time_to_live(node, request);
        return NULL;
    case NODE_LEASE_LEASES:
        serve_leases(node, request);
        return NULL;
    default:
        assert(node_is_member_change(request));
        node_propose_member_change(node, request);
        return NULL;
    }
}

static struct error *serve(struct node *node, struct node_request *request)
{
    node_work_begin(request, node_clock(node));
    struct error *error = serve_operation(node, request);
    node_work_end(node, request);
    return node_strand_read(node, request, error);
}

/* A write comes here if its permissions or the size of its response were in doubt. */
static void serve_write(struct node *node, struct node_request *request)
{
    if (request->node.sizing == NODE_SIZING_PENDING) {
        node_lend_raft(node);
        bool goes_on = node_measure_write(node, request);
        node_reclaim_raft(node);
        if (!goes_on) return;
    }
    node_admit_write(node, request);
    node->more = true; /* this run has already passed its proposals to raft */
}

/* Compares, and the lists of leases and of their keys, are not done in slices. */
static struct error *serve_beside_raft(struct node *node, struct node_request *request)
{
    enum node_operation operation = request->operation;
    if (request->node.is_write && (operation == NODE_TXN || operation == NODE_DELETE_RANGE)) {
        serve_write(node, request);
        return NULL;
    }
    if (operation != NODE_TXN && operation != NODE_LEASE_TIME_TO_LIVE && operation != NODE_LEASE_LEASES)
        return serve(node, request);
    node_lend_raft(node);
    struct error *error = serve(node, request);
    node_reclaim_raft(node);
    return error;
}

/* A request waits for the index of its own round only. On a member whose disk is slower than the others', the
 * index of the latest round is never applied while writes and reads keep coming. */
static bool is_due(const struct node *node, const struct node_request *request)
{
    return request != NULL && request->node.read_index <= node->applied;
}

/* Requests that are put back into the queue wait for the next run. */
static struct error *serve_queue(struct node *node, struct node_request_queue *queue)
{
    struct node_request_queue now = TAILQ_HEAD_INITIALIZER(now);
    struct node_request *request;
    while (is_due(node, request = TAILQ_FIRST(queue))) {
        node_queue_remove(request);
        node_queue_put(&now, request);
    }
    struct error *error = NULL;
    request = TAILQ_FIRST(&now);
    while (request != NULL && error == NULL && node_may_serve(node, request)) {
        node_queue_remove(request);
        if (node_admit_read(node, request)) error = serve_beside_raft(node, request);
        request = TAILQ_FIRST(&now);
    }
    if (request == NULL) return error;
    node->more = true;
    node_queue_move_all(queue, &now);
    node_queue_move_all(&now, queue);
    return error;
}

/* A run reads only so much, because heartbeats, writes and events must not wait for many large reads. */
static struct error *serve_turns(struct node *node)
{
    struct node_request *request;
    while ((request = node_next_read(node)) != NULL && node_may_read_more(node) &&
           node_may_serve(node, request)) {
        node_take_next_read(node);
        TRY(serve_beside_raft(node, request));
    }
    node->more = node->more || request != NULL;
    return NULL;
}

struct error *node_read_serve(struct node *node)
{
    node->read_work = 0;
    TRY(serve_queue(node, &node->queues[QUEUE_READS_LOCAL]));
    if (node->read_round.waits && node->applied >= node->read_round.index) {
        node->read_round.waits = false;
        if (node_is_traced(node->read_round.asked_at, (uint64_t)node->now)) node_trace_read_round(node);
    }
    TRY(serve_queue(node, &node->queues[QUEUE_READS_CONFIRMED]));
    TRY(serve_turns(node));
    return node_jobs_run(node);
}

void node_read_serve_unfit(struct node *node, struct node_request *request)
{
    bool is_local = node_answers_while_unfit(request->operation) && !needs_round(node, request);
    if (is_local && node_authorize(node, request) == API_OK)
        error_free(serve_operation(node, request)); /* these operations cannot fail */
    else
        node_reply(node, request, API_ERROR_UNFIT); /* also for a token that is newer than its data */
}
