/* Writes on their way into the log. The entry contains the request's canonical encoding (api/canonical.h):
 *
 *     InternalRaftRequest { <field of its kind>: request bytes, 100 header: {1 ID, 2 user, 3 auth revision} }
 *
 * The request waits under this ID until the entry is applied on this member. Without a leader this may take
 * long. If a request times out or is cancelled before raft has it, it is withdrawn, so that a value its
 * client has given up cannot replace newer ones. Once raft has it, the client gets an error, but the entry
 * may still be applied.
 *
 * A proposal that is bound to a term (raft/shortcuts.c) is repeated if a later term or epoch begins without it. Any
 * other one may still be on its way to the new leader. Its client is told of the doubt after an election timeout.
 *
 * etcd drops the ranges in a transaction's own two lists unless it has to answer it. So no entry may be refused
 * for such a range alone: etcd would apply it, in a mixed cluster or when it replays this log. A transaction
 * without permission is not proposed, and a range that names a revision is nested in the entry.
 */
#include "node/propose.h"

#include "api/message.h"
#include "base/array.h"
#include "base/prefetch.h"
#include "base/wire.h"
#include "node/authorize.h"
#include "node/log_memory.h"
#include "node/lost_files.h"
#include "node/peers.h"
#include "node/queuing.h"
#include "node/snapshot.h"

#include <assert.h>
#include <stdlib.h>

struct node_proposals {
    struct node_proposal {
        uint64_t id;
        struct blob *entry;
        struct node_request *request; /* NULL: the node's own */
    } * items;                        /* collected for the next node_run, in order of their ids */
    size_t count, capacity;
    struct node_request *waiters; /* hash table by node.id */

    /* For resending proposals that were lost with a leader or a connection (raft/shortcuts.c). */
    uint64_t oldest_epoch; /* no waiting proposal that is bound to this term has an earlier epoch */
    int64_t fail_at;       /* when writes that may have been lost with a former leader fail; 0: none */
};

void node_proposals_init(struct node *node)
{
    node->proposals = arena_zalloc(node->parts, sizeof(*node->proposals));
}

/* More than a machine can have used between a snapshot of it and its return to that. */
#define ABANDONED_IDS (UINT64_C(1) << 36)

enum {
    HEADER_ID_FIELD = 1,
    HEADER_USER_FIELD = 2,
    HEADER_REVISION_FIELD = 3,
    LEASE_GRANT_ID_FIELD = 2,
    TXN_SUCCESS_FIELD = 2,
    OPERATION_TXN_FIELD = 4,
    UNPROPOSED_MAX = 5000,
    CHECKPOINT_ENTRIES_MAX = 500,
};

uint64_t node_next_id(struct node *node)
{
    return node->next_id++;
}

static void gather(struct node *node, uint64_t id, struct blob *entry, struct node_request *request)
{
    ARRAY_RESERVE(node->proposals->items, node->proposals->capacity, node->proposals->count + 1);
    node->proposals->items[node->proposals->count++] = (struct node_proposal){id, entry, request};
}

static uint8_t *put_bytes(uint8_t *at, struct bytes bytes)
{
    bytes_copy(at, bytes);
    return at + bytes.size;
}

/* `suffix` is appended to the message: a last field that it lacks. */
static struct blob *encode(uint32_t field, struct bytes message, struct bytes suffix, uint64_t id,
                           const struct auth_identity *identity)
{
    size_t body = message.size + suffix.size;
    size_t header = wire_uint_field_size(HEADER_ID_FIELD, id);
    if (identity->user.size > 0) header += wire_bytes_field_size(HEADER_USER_FIELD, identity->user.size);
    if (identity->revision > 0) header += wire_uint_field_size(HEADER_REVISION_FIELD, identity->revision);
    struct blob *entry =
        blob_new(wire_bytes_field_size(field, body) + wire_bytes_field_size(NODE_FIELD_HEADER, header));
    uint8_t *at = wire_varint_put(entry->data, (uint64_t)field << 3 | WIRE_LENGTH);
    at = wire_varint_put(at, body);
    at = put_bytes(at, message);
    at = put_bytes(at, suffix);
    at = wire_varint_put(at, (uint64_t)NODE_FIELD_HEADER << 3 | WIRE_LENGTH);
    at = wire_varint_put(at, header);
    at = wire_varint_put(at, (uint64_t)HEADER_ID_FIELD << 3 | WIRE_VARINT);
    at = wire_varint_put(at, id);
    if (identity->user.size > 0) {
        at = wire_varint_put(at, (uint64_t)HEADER_USER_FIELD << 3 | WIRE_LENGTH);
        at = wire_varint_put(at, identity->user.size);
        at = put_bytes(at, identity->user);
    }
    if (identity->revision > 0) {
        at = wire_varint_put(at, (uint64_t)HEADER_REVISION_FIELD << 3 | WIRE_VARINT);
        at = wire_varint_put(at, identity->revision);
    }
    assert(at == entry->data + entry->size);
    return entry;
}

uint64_t node_propose_internal(struct node *node, uint32_t field, struct bytes message)
{
    uint64_t id = node_next_id(node);
    struct auth_identity root = node_root_identity(node);
    gather(node, id, encode(field, message, BYTES_EMPTY, id, &root), NULL);
    return id;
}

/* Appends one element of LeaseCheckpointRequest.checkpoints. */
static void write_checkpoint(struct buf *out, int64_t lease, int64_t remaining)
{
    size_t mark = wire_message_begin(out, 1);
    wire_uint_field_nonzero(out, 1, (uint64_t)lease);
    wire_uint_field_nonzero(out, 2, (uint64_t)remaining);
    wire_message_end(out, mark);
}

void node_propose_checkpoint(struct node *node, int64_t lease, int64_t remaining)
{
    buf_clear(&node->scratch);
    write_checkpoint(&node->scratch, lease, remaining);
    node_propose_internal(node, NODE_FIELD_LEASE_CHECKPOINT, buf_bytes(&node->scratch));
}

void node_propose_due_checkpoints(struct node *node)
{
    struct lessor_checkpoint_item items[LESSOR_CHECKPOINTS_MAX];
    size_t count = LESSOR_CHECKPOINTS_MAX;
    for (unsigned entries = 0; count == LESSOR_CHECKPOINTS_MAX && entries < CHECKPOINT_ENTRIES_MAX;
         entries++) {
        count = lessor_checkpoints(node->lessor, node->now, items);
        if (count == 0) return;
        buf_clear(&node->scratch);
        for (size_t i = 0; i < count; i++) write_checkpoint(&node->scratch, items[i].id, items[i].remaining);
        node_propose_internal(node, NODE_FIELD_LEASE_CHECKPOINT, buf_bytes(&node->scratch));
    }
}

/* Ids are consecutive, so their lowest bits fill the table evenly, and neighbours share a cache line. */
static unsigned hash_of(uint64_t id)
{
    return (unsigned)id;
}

void node_register_waiter(struct node *node, struct node_request *request, uint64_t id,
                          struct node_request_queue *queue)
{
    request->was_proposed = true;
    request->node.id = id;
    request->node.registered = true;
    HASH_ADD_BYHASHVALUE(node.waiter, node->proposals->waiters, node.id, sizeof(id), hash_of(id), request);
    node_queue_put(queue, request);
}

/* What the next one points to, and the one after it. */
static void prefetch_waiters(const struct node_request *next)
{
    if (next == NULL) return;
    prefetch(TAILQ_NEXT(next, node.link), sizeof(*next));
    prefetch(next->message, sizeof(Etcdserverpb__PutRequest));
    prefetch(next->identity.origin.connection, 1);
    prefetch(next->identity.origin.agent.data, 1);
}

struct node_request *node_find_waiter(const struct node *node, uint64_t id)
{
    struct node_request *request =
        TAILQ_FIRST(&node->queues[QUEUE_PROPOSED]); /* nearly always the right one */
    if (request == NULL || request->node.id != id)
        HASH_FIND_BYHASHVALUE(node.waiter, node->proposals->waiters, &id, sizeof(id), hash_of(id), request);
    return request;
}

struct node_request *node_take_waiter(struct node *node, uint64_t id)
{
    struct node_request *request = node_find_waiter(node, id);
    if (request == NULL) return NULL;
    HASH_DELETE(node.waiter, node->proposals->waiters, request);
    request->node.registered = false;
    blob_unref(request->node.entry);
    request->node.entry = NULL;
    node_queue_remove(request);
    prefetch_waiters(TAILQ_FIRST(&node->queues[QUEUE_PROPOSED]));
    return request;
}

static uint64_t quota_cost(const struct node_request *request)
{
    switch (request->operation) {
    case NODE_PUT:
        return kv_cost_put(request->message);
    case NODE_TXN:
        return kv_cost_txn(request->message);
    case NODE_LEASE_GRANT:
        return KV_COST_LEASE_GRANT;
    default:
        return 0;
    }
}

void node_set_quota(struct node *node, uint64_t bytes)
{
    node->config.limits.quota_bytes = bytes;
}

/* A member that was away may have missed a raise of the quota, and its alarm would stop the whole cluster. So until the
 * news has had time to arrive, only the members that stayed enforce their quotas. */
static bool may_have_old_quota(struct node *node)
{
    if (node->config.quota_grace == 0 || node->soft.role == RAFT_LEADER) return false;
    const struct node_peer *leader = node_find_peer(node, node->soft.lead);
    if (leader == NULL) return true;
    return !leader->has_no_overrides && node_connected_for(node, node->soft.lead) < node->config.quota_grace;
}

bool node_has_room(struct node *node, uint64_t cost)
{
    uint64_t quota = node->config.limits.quota_bytes;
    return quota == 0 || cost == 0 || node_backend_size(node) + cost < quota || may_have_old_quota(node);
}

/* Proposes the NOSPACE alarm. The request is answered with "no space" when the alarm is applied. */
static void refuse_for_space(struct node *node, struct node_request *request)
{
    if (node_alarm_active(node, ETCDSERVERPB__ALARM_TYPE__NOSPACE)) {
        node_reply(node, request, API_ERROR_NO_SPACE);
        return;
    }
    uint64_t id = node_alarm_no_space(node);
    node_register_waiter(node, request, id, &node->queues[QUEUE_PROPOSED]);
}

static enum api_error check_shape(const struct node *node, const struct node_request *request)
{
    switch (request->operation) {
    case NODE_PUT:
        return kv_check_put(request->message);
    case NODE_DELETE_RANGE:
        return kv_check_delete_range(request->message);
    case NODE_TXN:
        return kv_check_txn(request->message, node->config.limits.max_txn_operations);
    default:
        return API_OK;
    }
}

/* etcd 3.5 panics when it applies such an entry, and again at each restart. */
static bool raises_unknown_alarm(const struct node_request *request)
{
    const Etcdserverpb__AlarmRequest *alarm = request->message;
    return request->operation == NODE_ALARM &&
           alarm->action == ETCDSERVERPB__ALARM_REQUEST__ALARM_ACTION__ACTIVATE &&
           (unsigned)alarm->alarm > ETCDSERVERPB__ALARM_TYPE__CORRUPT;
}

/* Chooses an id for a lease without one. Like request ids, it is unique; it is also positive. */
static struct bytes choose_lease(struct node *node, struct node_request *request,
                                 uint8_t suffix[2 * WIRE_VARINT_MAX])
{
    const Etcdserverpb__LeaseGrantRequest *grant = request->message;
    request->node.lease = grant->id;
    if (grant->id != 0) return BYTES_EMPTY;
    do {
        request->node.lease = (int64_t)(node_next_id(node) & INT64_MAX);
    } while (request->node.lease == 0 || lessor_exists(node->lessor, request->node.lease));
    uint8_t *end = wire_varint_put(suffix, LEASE_GRANT_ID_FIELD << 3 | WIRE_VARINT);
    end = wire_varint_put(end, (uint64_t)request->node.lease);
    return bytes_of(suffix, (size_t)(end - suffix));
}

/* An AuthStatus and the grant of an invalid permission change nothing. If their entry could harm an older etcd,
 * they are answered like linearizable reads. */
static bool bypasses_log(const struct node *node, const struct node_request *request)
{
    if (request->operation != NODE_AUTH_STATUS && request->operation != NODE_ROLE_GRANT_PERMISSION)
        return false;
    struct version first = node_first_release(node_operation_row(request->operation)->field, request->raw);
    return version_compare(node_oldest_reader(node), first) < 0;
}

/* The permissions when the entry is applied are those of the auth revision in its header, or all members refuse it
 * as old. So the check is final if this member is at that revision. A refusal is final only after a ReadIndex
 * round, because this member may be behind. Returns true if the request was answered, or waits for that round. */
static bool keeps_out(struct node *node, struct node_request *request, const struct auth_identity *identity)
{
    if (request->operation != NODE_TXN || !auth_is_enabled(node->auth)) return false;
    const struct auth_check check = {.store = node->auth, .lessor = node->lessor, .identity = identity};
    enum api_error error = auth_check_txn(&check, request->message);
    if (request->node.read_index == 0 &&
        (error != API_OK || identity->revision > auth_revision(node->auth))) {
        node_queue_put(&node->queues[QUEUE_READS_WAITING], request);
        return true;
    }
    if (error == API_OK) return false;
    enum api_error alarm = node_alarm_refusal(node, NODE_APPLY_TXN, quota_cost(request));
    node_reply(node, request, alarm != API_OK ? alarm : error);
    return true;
}

static bool names_revision(const Etcdserverpb__RequestOp *operation)
{
    return operation->request_case == ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_RANGE &&
           operation->request_range->revision != 0;
}

/* The operation at this position in both lists, as the canonical encoding has them after the compares. */
static const Etcdserverpb__RequestOp *operation_at(const Etcdserverpb__TxnRequest *txn, size_t position)
{
    return position < txn->n_success ? txn->success[position] : txn->failure[position - txn->n_success];
}

static bool must_nest(const struct node_request *request)
{
    const Etcdserverpb__TxnRequest *txn = request->message;
    for (size_t i = 0; request->operation == NODE_TXN && i < txn->n_success + txn->n_failure; i++)
        if (names_revision(operation_at(txn, i))) return true;
    return false;
}

/* Puts each range that names a revision into a transaction of its own, where every member checks it. Whether the
 * revision exists cannot be known before the entry is applied. The answer comes from the request, which has the
 * same effects. */
static struct blob *encode_nested(const struct node_request *request, uint64_t id,
                                  const struct auth_identity *identity)
{
    const Etcdserverpb__TxnRequest *txn = request->message;
    struct wire_reader reader = wire_reader_of(request->raw);
    struct wire_field field;
    struct buf out = {0};
    for (size_t i = 0; wire_next(&reader, &field); i++) {
        if (i < txn->n_compare || !names_revision(operation_at(txn, i - txn->n_compare))) {
            wire_bytes_field(&out, field.number, field.bytes);
            continue;
        }
        size_t operation = wire_message_begin(&out, field.number);
        size_t nested = wire_message_begin(&out, OPERATION_TXN_FIELD);
        wire_bytes_field(&out, TXN_SUCCESS_FIELD, field.bytes);
        wire_message_end(&out, nested);
        wire_message_end(&out, operation);
    }
    struct blob *entry = encode(NODE_FIELD_TXN, buf_bytes(&out), BYTES_EMPTY, id, identity);
    buf_deinit(&out);
    return entry;
}

/* Gives a grant etcd's layout, by which members know to sort in etcd's order (is_header_last). Takes over the
 * reference. */
static struct blob *put_header_first(struct blob *entry, size_t request_field_size)
{
    struct blob *turned = blob_new(entry->size);
    uint8_t *at =
        put_bytes(turned->data, bytes_of(entry->data + request_field_size, entry->size - request_field_size));
    put_bytes(at, bytes_of(entry->data, request_field_size));
    blob_unref(entry);
    return turned;
}

bool node_cannot_propose(const struct node *node)
{
    struct raft_status status = raft_status(node->raft);
    return status.soft_state.lead == RAFT_NONE || status.lead_transferee != RAFT_NONE;
}

bool node_refuses_proposals(const struct node *node, const struct node_request *request)
{
    uint64_t gap = NODE_APPLY_GAP_MAX;
    if (node->config.priority_requests && request->operation == NODE_LEASE_REVOKE) gap *= 2;
    if (node->committed > node->applied + gap || node_log_is_full(node)) return true;
    return node->proposals->count + node_queued_writes(node) >= UNPROPOSED_MAX && node_cannot_propose(node);
}

bool node_expects_to_accept(struct node *node, const struct node_request *request)
{
    if (request->raw.size > node->config.limits.max_request_bytes || check_shape(node, request) != API_OK ||
        !node_has_room(node, quota_cost(request)))
        return false;

    const struct auth_identity identity = {.user = node_user(node, &request->identity),
                                           .revision = auth_revision(node->auth)};
    enum node_field field = node_operation_row(request->operation)->field;
    return node_entry_refusal(node, field, request->message, &identity) == API_OK;
}

void node_propose(struct node *node, struct node_request *request)
{
    if (!node_has_room(node, quota_cost(request))) {
        refuse_for_space(node, request);
        return;
    }
    if (raises_unknown_alarm(request)) {
        node_reply_text(node, request, "etcdserver: unknown alarm type; use NOSPACE or CORRUPT");
        return;
    }
    if (bypasses_log(node, request)) {
        node_queue_put(&node->queues[QUEUE_READS_WAITING], request);
        return;
    }
    enum api_error error = check_shape(node, request);
    if (error == API_OK && node_refuses_proposals(node, request)) error = API_ERROR_TOO_MANY_REQUESTS;
    /* A login has no user yet, whatever token it shows. */
    struct auth_identity identity = {0};
    if (error == API_OK && request->operation != NODE_AUTHENTICATE)
        error = node_identify_request(node, request, &identity);
    bool is_grant = request->operation == NODE_ROLE_GRANT_PERMISSION;
    if (error == API_OK && is_grant && !node_gate_admits_grant(node, request))
        error = API_ERROR_MEMBER_TOO_OLD;
    if (error != API_OK) {
        node_reply(node, request, error);
        return;
    }
    uint8_t suffix_space[2 * WIRE_VARINT_MAX];
    struct bytes suffix = BYTES_EMPTY;
    if (request->operation == NODE_LEASE_GRANT) suffix = choose_lease(node, request, suffix_space);
    if (node_sets_password_for_3_4(node, request)) suffix = node_password_placeholder(node, request);
    uint64_t id = node_next_id(node);
    struct blob *entry =
        encode(node_operation_row(request->operation)->field, request->raw, suffix, id, &identity);
    bool is_too_large = entry->size > node->config.limits.max_request_bytes;
    if (is_too_large) node_reply(node, request, API_ERROR_REQUEST_TOO_LARGE);
    if (is_too_large || keeps_out(node, request, &identity)) {
        blob_unref(entry);
        return;
    }
    if (must_nest(request)) { /* the bytes that this adds are not the client's, so the limit ignores them */
        blob_unref(entry);
        entry = encode_nested(request, id, &identity);
    }
    if (is_grant)
        entry = put_header_first(entry, wire_bytes_field_size(NODE_FIELD_AUTH_ROLE_GRANT_PERMISSION,
                                                              request->raw.size));
    gather(node, id, entry, request);
    node_register_waiter(node, request, id, &node->queues[QUEUE_PROPOSED]);
}

static void refuse_dropped(struct node *node, uint64_t id, enum raft_result result)
{
    struct node_request *request = node_take_waiter(node, id);
    /* This member will stop soon; clients retry on another one. */
    if (request != NULL && node->removed)
        node_reply(node, request, API_ERROR_STOPPED);
    else if (request != NULL)
        node_reply_text(node, request, raft_result_text(result));
    metric_add(&node->metrics.proposals_failed, 1);
}

static void refuse_for_old_member(struct node *node, struct node_request *request)
{
    if (node_sets_password_for_3_4(node, request))
        request->error_text =
            "etcdserver: a member that may run etcd 3.4 could not apply this request without the password in "
            "plain "
            "text; repeat it when all members are up and none runs 3.4, or send it to a 3.4 member, which "
            "writes the password to every member's log";
    node_reply(node, request, API_ERROR_MEMBER_TOO_OLD);
}

/* Leaves only the proposals that every member can apply. */
static void pass_gate(struct node *node)
{
    size_t admitted = 0;
    for (size_t i = 0; i < node->proposals->count; i++) {
        struct node_proposal proposal = node->proposals->items[i];
        bool would_be_lost = node_lost_files_refuse_entry(node, blob_bytes(proposal.entry));
        if (!would_be_lost && node_gate_admits(node, blob_bytes(proposal.entry))) {
            node->proposals->items[admitted++] = proposal;
            continue;
        }
        blob_unref(proposal.entry);
        struct node_request *request = node_take_waiter(node, proposal.id);
        if (request == NULL) continue;
        if (would_be_lost)
            node_reply(node, request, API_ERROR_UNFIT);
        else
            refuse_for_old_member(node, request);
    }
    node->proposals->count = admitted;
}

/* While there is no leader, proposals wait here until there is one or they time out. Clients of etcd see the
 * same. They also wait during a transfer of leadership, for which etcd returns an error that its clients do
 * not retry. If raft refuses proposals for another reason (this member was removed, too much is uncommitted),
 * they fail at once. */
void node_flush_proposals(struct node *node)
{
    if (node->proposals->count == 0 || node_cannot_propose(node)) return;
    pass_gate(node);
    size_t count = node->proposals->count;
    if (count == 0) return;
    struct blob **entries = mem_alloc(count * sizeof(struct blob *));
    for (size_t i = 0; i < count; i++) entries[i] = node->proposals->items[i].entry;
    enum raft_result result = raft_propose(node->raft, entries, count);
    free(entries);
    uint64_t term = raft_status(node->raft).hard_state.term;
    bool is_bound = result == RAFT_OK && node->config.shortcuts && raft_binds_proposals(node->raft);
    uint64_t epoch = raft_epoch(node->raft).number;
    if (epoch < node->proposals->oldest_epoch) node->proposals->oldest_epoch = epoch;
    for (size_t i = 0; i < count; i++) {
        struct node_request *request = node->proposals->items[i].request;
        if (request != NULL) {
            request->node.term = term;
            request->node.epoch = epoch;
        }
        if (request != NULL && is_bound)
            request->node.entry = node->proposals->items[i].entry;
        else
            blob_unref(node->proposals->items[i].entry);
        if (result != RAFT_OK) refuse_dropped(node, node->proposals->items[i].id, result);
    }
    node->proposals->count = 0;
}

static int by_id(const void *one, const void *other)
{
    uint64_t a = ((const struct node_proposal *)one)->id, b = ((const struct node_proposal *)other)->id;
    return (a > b) - (a < b);
}

static bool is_of_earlier_term(const struct node *node, const struct node_request *request)
{
    return request->node.term != 0 && request->node.term < node->applied_term;
}

static void repeat(struct node *node, struct node_request *request)
{
    gather(node, request->node.id, request->node.entry, request);
    request->node.entry = NULL;
    request->node.term = 0;
    node->more = true; /* this run has already passed its proposals to raft */
}

static void end_repeating(struct node *node)
{
    if (node->proposals->count > 1)
        qsort(node->proposals->items, node->proposals->count, sizeof(*node->proposals->items), by_id);
    node->publishing = false; /* that entry may be lost, too, and may be repeated */
}

static void repeat_or_doubt(struct node *node, struct node_request_queue *queue)
{
    struct node_request *request;
    TAILQ_FOREACH (request, queue, node.link) {
        if (!is_of_earlier_term(node, request)) continue;
        if (request->node.entry == NULL)
            node->proposals->fail_at = node->now + node_election_timeout(node);
        else
            repeat(node, request);
    }
}

void node_repeat_proposals(struct node *node)
{
    repeat_or_doubt(node, &node->queues[QUEUE_PROPOSED]);
    repeat_or_doubt(node, &node->queues[QUEUE_MEMBER_CHANGES]);
    end_repeating(node);
}

void node_repeat_late_proposals(struct node *node)
{
    struct raft_epoch epoch = raft_epoch(node->raft);
    if (epoch.number <= node->proposals->oldest_epoch || node->applied < epoch.after) return;
    node->proposals->oldest_epoch = epoch.number;
    uint64_t term = raft_status(node->raft).hard_state.term;
    struct node_request *request;
    TAILQ_FOREACH (request, &node->queues[QUEUE_PROPOSED], node.link) {
        bool is_late = request->node.term == term && request->node.epoch < epoch.number;
        if (is_late && request->node.entry != NULL) repeat(node, request);
    }
    end_repeating(node);
}

void node_doubt_proposals(struct node *node)
{
    struct node_request *request;
    TAILQ_FOREACH (request, &node->queues[QUEUE_PROPOSED], node.link) {
        blob_unref(request->node.entry);
        request->node.entry = NULL;
    }
}

/* Chooses the error for a timeout, which depends on whether the leader failed in the meantime. */
static enum api_error timeout_reason(const struct node *node, const struct node_request *request)
{
    if (node->soft.lead == RAFT_NONE) return API_ERROR_TIMEOUT;
    int64_t election = node_election_timeout(node);
    if (request->submitted_at < node->leader_since &&
        request->submitted_at > node->leader_since - 2 * election)
        return API_ERROR_TIMEOUT_LEADER_FAIL;
    return API_ERROR_TIMEOUT;
}

/* Removes a collected proposal. Returns false if raft already has it. */
static bool withdraw(struct node *node, uint64_t id)
{
    size_t first = 0, end = node->proposals->count;
    while (first < end) {
        size_t middle = first + (end - first) / 2;
        if (node->proposals->items[middle].id < id)
            first = middle + 1;
        else
            end = middle;
    }
    if (first == node->proposals->count || node->proposals->items[first].id != id) return false;
    blob_unref(node->proposals->items[first].entry);
    node->proposals->count--;
    memmove(node->proposals->items + first, node->proposals->items + first + 1,
            (node->proposals->count - first) * sizeof(*node->proposals->items));
    return true;
}

bool node_withdraw(struct node *node, struct node_request *request)
{
    uint64_t id = request->node.id;
    struct node_request *taken = node_take_waiter(node, id);
    assert(taken == request);
    return withdraw(node, id);
}

static void fail(struct node *node, struct node_request *request, enum api_error error)
{
    (void)node_withdraw(node, request);
    metric_add(&node->metrics.proposals_failed, 1);
    node_reply(node, request, error);
}

static void fail_doubtful(struct node *node, struct node_request_queue *queue)
{
    for (struct node_request *request = TAILQ_FIRST(queue), *next; request != NULL; request = next) {
        next = TAILQ_NEXT(request, node.link);
        if (is_of_earlier_term(node, request)) fail(node, request, API_ERROR_TIMEOUT_LEADER_FAIL);
    }
}

void node_abandon_proposals(struct node *node)
{
    struct node_request *request;
    while ((request = TAILQ_FIRST(&node->queues[QUEUE_PROPOSED])) != NULL)
        fail(node, request, API_ERROR_TIMEOUT);
    while ((request = TAILQ_FIRST(&node->queues[QUEUE_MEMBER_CHANGES])) != NULL)
        fail(node, request, API_ERROR_TIMEOUT);
    node->next_id += ABANDONED_IDS;
}

void node_expire_proposals(struct node *node)
{
    struct node_request *request;
    if (node->proposals->fail_at != 0 && node->now >= node->proposals->fail_at) {
        node->proposals->fail_at = 0;
        fail_doubtful(node, &node->queues[QUEUE_PROPOSED]);
        fail_doubtful(node, &node->queues[QUEUE_MEMBER_CHANGES]);
    }
    while ((request = TAILQ_FIRST(&node->queues[QUEUE_PROPOSED])) != NULL) {
        if (node->now - request->submitted_at < node->request_timeout + request->node.queued_for) return;
        bool never_proposed = node_withdraw(node, request);
        metric_add(&node->metrics.proposals_failed, 1);
        node_reply(node, request,
                   never_proposed ? API_ERROR_DEADLINE_EXCEEDED : timeout_reason(node, request));
    }
}

void node_proposals_deinit(struct node *node)
{
    for (size_t i = 0; i < node->proposals->count; i++) blob_unref(node->proposals->items[i].entry);
    free(node->proposals->items);
    assert(node->proposals->waiters == NULL);
}

size_t node_waiter_count(const struct node *node)
{
    return HASH_CNT(node.waiter, node->proposals->waiters);
}

size_t node_proposal_count(const struct node *node)
{
    return node->proposals->count;
}
