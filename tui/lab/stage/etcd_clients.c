/* Simulated clients for members that run the server's code. Each client sends one request and records the answer. */
#include "api/message.h"
#include "base/container.h"
#include "raft/core.h"
#include "tui/lab/stage/etcd_engine.h"

#include "rpc.pb-c.h"
#include "tui/lab/words/words.h"

struct stage_call {
    LIST_ENTRY(stage_call) link;
    struct node_request request;
    struct arena *arena; /* owns the call and its request */
    const char *asked;
    size_t number;
    size_t checked; /* the number from safety_call, or SAFETY_UNCHECKED */
};

/* ---- answers ---- */

static const void *unpack(const ProtobufCMessageDescriptor *descriptor, const struct node_request *request,
                          struct arena *arena)
{
    return request->response == NULL ? NULL
                                     : message_unpack(descriptor, blob_bytes(request->response), arena, NULL);
}

static void describe_put(const struct node_request *request, struct arena *arena, struct buf *out)
{
    const Etcdserverpb__PutResponse *put = unpack(&etcdserverpb__put_response__descriptor, request, arena);
    if (put != NULL && put->header != NULL)
        buf_printf(out, "OK, revision %lld", (long long)put->header->revision);
}

/* Writes the value from a range response. Returns false if the key does not exist. */
static bool describe_range(const struct node_request *request, struct arena *arena, struct buf *out)
{
    const Etcdserverpb__RangeResponse *range =
        unpack(&etcdserverpb__range_response__descriptor, request, arena);
    bool has_key = range != NULL && range->n_kvs > 0;
    buf_append_bytes(out, has_key ? message_bytes(range->kvs[0]->value) : BYTES_LITERAL("no such key"));
    return has_key;
}

/* Writes the answer to a call. It is never translated, because the conditions of lessons match its text. */
static enum lab_call_state describe_answer(struct stage *stage, struct stage_call *call, struct buf *out)
{
    const struct node_request *request = &call->request;
    if (request->error != API_OK || request->error_text != NULL) {
        buf_append_string(out,
                          request->error_text != NULL ? request->error_text : api_error_text(request->error));
        if (request->error == API_ERROR_STOPPED) return LAB_CALL_STOPPED;
        return strstr(buf_string(out), "timed out") != NULL ? LAB_CALL_TIMEOUT : LAB_CALL_FAILED;
    }

    if (request->operation == NODE_RANGE)
        return describe_range(request, call->arena, out) ? LAB_CALL_VALUE : LAB_CALL_NO_KEY;
    if (request->operation == NODE_PUT)
        describe_put(request, call->arena, out);
    else
        buf_append_string(out, "OK");
    if (request->operation == NODE_MEMBER_ADD) {
        sim_cluster_add(stage->cluster);
        stage_apply_safeguards(stage);
        stage->wants_to_join = true;
    }
    return LAB_CALL_OK;
}

void stage_on_reply(void *context, size_t member, struct node_request *request)
{
    struct stage *stage = context;
    struct stage_call *call = CONTAINER(request, struct stage_call, request);
    struct buf answer = {0};
    enum lab_call_state state = describe_answer(stage, call, &answer);
    if (request->error == API_OK && request->error_text == NULL)
        safety_answer(stage->safety, call->checked, state == LAB_CALL_VALUE ? buf_string(&answer) : NULL);
    stage_show_answer(stage, call->number, member, call->asked, state, buf_string(&answer));

    buf_deinit(&answer);
    blob_unref(request->response);
    while (request->response_rest.count > 0) blob_unref(blob_list_take_first(&request->response_rest));
    LIST_REMOVE(call, link);
    arena_free(call->arena);
}

/* ---- requests ---- */

static void submit_request(struct stage *stage, size_t member, enum node_operation operation,
                           const ProtobufCMessage *message, const char *asked)
{
    struct arena *arena = arena_new();
    struct stage_call *call = arena_zalloc(arena, sizeof(*call));
    struct buf raw = {0};
    message_pack(&raw, message);
    call->request.operation = operation;
    call->request.message = message_copy(message, arena);
    call->request.raw = arena_take_bytes(arena, &raw);

    call->arena = arena;
    call->asked = arena_strdup(arena, asked);
    call->number = stage->call_count++;
    call->checked = SAFETY_UNCHECKED;
    LIST_INSERT_HEAD(&stage->calls, call, link);

    stage_show_call(stage, call->number, member, call->asked);
    stage->is_asked[member] = true;
    sim_cluster_submit(stage->cluster, member, &call->request);
}

void etcd_request(struct stage *stage, size_t member, const struct lab_request *request, size_t checked)
{
    Etcdserverpb__PutRequest put = ETCDSERVERPB__PUT_REQUEST__INIT;
    Etcdserverpb__RangeRequest range = ETCDSERVERPB__RANGE_REQUEST__INIT;
    put.key = range.key = message_binary(bytes_from_string(request->key));
    if (request->is_put) {
        put.value = message_binary(bytes_from_string(request->value));
        submit_request(stage, member, NODE_PUT, &put.base, lab_request_text(request).text);
    } else {
        range.serializable = request->serializable;
        submit_request(stage, member, NODE_RANGE, &range.base, lab_request_text(request).text);
    }
    LIST_FIRST(&stage->calls)->checked = checked;
}

static struct error *id_of(const struct stage *stage, size_t member, uint64_t *id)
{
    if (member < sim_cluster_members(stage->cluster))
        *id = sim_member_id(sim_cluster_member(stage->cluster, member));
    return *id != 0 ? NULL : lab_error(ERROR_INVALID, SAY_NOT_IN_CLUSTER, lab_name((int)member));
}

/* Sends the leader a request about a member. `id` points to the message's field that receives the member's id. */
static struct error *submit_member_request(struct stage *stage, size_t leader, size_t member,
                                           enum node_operation operation, const ProtobufCMessage *message,
                                           uint64_t *id, const char *what)
{
    TRY(id_of(stage, member, id));
    submit_request(stage, leader, operation, message, lab_printf("%s S%zu", what, member + 1).text);
    return NULL;
}

struct error *stage_transfer(struct stage *stage, size_t to)
{
    Etcdserverpb__MoveLeaderRequest move = ETCDSERVERPB__MOVE_LEADER_REQUEST__INIT;
    size_t leader = 0;
    TRY(stage_find_leader(stage, &leader));
    return submit_member_request(stage, leader, to, NODE_MOVE_LEADER, &move.base, &move.targetid, "transfer");
}

struct error *etcd_promote(struct stage *stage, size_t leader, size_t member)
{
    Etcdserverpb__MemberPromoteRequest promote = ETCDSERVERPB__MEMBER_PROMOTE_REQUEST__INIT;
    return submit_member_request(stage, leader, member, NODE_MEMBER_PROMOTE, &promote.base, &promote.id,
                                 "promote");
}

struct error *etcd_remove(struct stage *stage, size_t leader, size_t member)
{
    Etcdserverpb__MemberRemoveRequest removal = ETCDSERVERPB__MEMBER_REMOVE_REQUEST__INIT;
    return submit_member_request(stage, leader, member, NODE_MEMBER_REMOVE, &removal.base, &removal.id,
                                 "remove");
}

bool stage_awaits_read(const struct stage *stage)
{
    const struct stage_call *call;
    LIST_FOREACH (call, &stage->calls, link)
        if (call->request.operation == NODE_RANGE) return true;
    return false;
}

bool stage_awaits_removal(const struct stage *stage, size_t member)
{
    const struct stage_call *call;
    LIST_FOREACH (call, &stage->calls, link)
        if (call->request.operation == NODE_MEMBER_REMOVE &&
            strstr(call->asked, lab_name((int)member)) != NULL)
            return true;
    return false;
}

struct error *etcd_add_learner(struct stage *stage, size_t leader)
{
    Etcdserverpb__MemberAddRequest add = ETCDSERVERPB__MEMBER_ADD_REQUEST__INIT;
    size_t next = sim_cluster_members(stage->cluster);
    char *urls[] = {(char *)(uintptr_t)sim_cluster_url(stage->cluster, next)};
    add.n_peerurls = 1;
    add.peerurls = urls;
    add.islearner = true;
    submit_request(stage, leader, NODE_MEMBER_ADD, &add.base, lab_printf("add S%zu", next + 1).text);
    return NULL;
}

struct error *etcd_joint(struct stage *stage, size_t leader, unsigned voters)
{
    if (stage->options.snapshot_count != 0) return lab_error(ERROR_INVALID, SAY_JOINT_WITH_SNAPSHOTS);
    if (sim_cluster_is_paused(stage->cluster, leader))
        return lab_error(ERROR_INVALID, SAY_LEADER_FROZEN, lab_name((int)leader));
    struct raft *raft = stage_raft(stage, leader);
    if (raft_members_is_joint(&raft->members) || raft->pending_conf_index > raft->log.applied)
        return lab_error(ERROR_INVALID, SAY_CHANGE_UNDER_WAY, lab_name((int)leader));

    uint64_t items[LAB_MEMBERS_MAX] = {0};
    struct raft_ids ids = {.items = items};
    for (size_t i = 0; i < LAB_MEMBERS_MAX; i++) {
        if (!lab_has(voters, (int)i)) continue;
        TRY(id_of(stage, i, &items[ids.count]));
        if (raft_members_find(&raft->members, items[ids.count++]) == NULL)
            return lab_error(ERROR_INVALID, SAY_NOT_IN_CLUSTER, lab_name((int)i));
    }
    raft_ids_sort(&ids);

    if (joint_propose(raft, &ids) != RAFT_OK)
        return lab_error(ERROR_INVALID, SAY_CHANGE_UNDER_WAY, lab_name((int)leader));
    sim_member_wake(sim_cluster_member(stage->cluster, leader));
    return NULL;
}

struct error *stage_compact(struct stage *stage, int64_t revision)
{
    Etcdserverpb__CompactionRequest compact = ETCDSERVERPB__COMPACTION_REQUEST__INIT;
    size_t leader = 0;
    TRY(stage_find_leader(stage, &leader));
    struct node_status status;
    node_status(sim_member_node(sim_cluster_member(stage->cluster, leader)), &status);
    compact.revision = revision != 0 ? revision : status.revision;
    submit_request(stage, leader, NODE_COMPACT, &compact.base,
                   lab_printf("compact %lld", (long long)compact.revision).text);
    return NULL;
}
