/* The table of operations, built from operations.def. */
#include "node/node_internal.h"

#include "api/keys.h"
#include "api/message.h"
#include "node/queuing.h"

#include <assert.h>

#include "rpc.pb-c.h"
#include "usage.pb-c.h"

/* ---- permission checks when a request is served ---- */

static enum api_error check_user(const struct auth_check *check, const struct node_request *request)
{
    (void)request;
    return auth_check_user(check->store, check->identity);
}

static enum api_error check_range(const struct auth_check *check, const struct node_request *request)
{
    return auth_check_range(check, request->message);
}

static enum api_error check_txn(const struct auth_check *check, const struct node_request *request)
{
    return auth_check_txn(check, request->message);
}

static enum api_error check_usage(const struct auth_check *check, const struct node_request *request)
{
    struct bytes prefix = message_bytes(((const Cetcdpb__UsageRequest *)request->message)->prefix);
    struct arena *arena = arena_new();
    enum api_error error =
        auth_check_keys(check->store, check->identity, AUTH_READ, prefix.size == 0 ? KEY_OPEN_END : prefix,
                        key_prefix_end(prefix, arena));
    arena_free(arena);
    return error;
}

static enum api_error check_lease(const struct auth_check *check, int64_t lease, enum auth_access access)
{
    enum api_error error = auth_check_user(check->store, check->identity);
    return error != API_OK ? error : auth_check_lease(check, lease, access);
}

static enum api_error check_keep_alive(const struct auth_check *check, const struct node_request *request)
{
    return check_lease(check, ((const Etcdserverpb__LeaseKeepAliveRequest *)request->message)->id,
                       AUTH_WRITE);
}

static enum api_error check_time_to_live(const struct auth_check *check, const struct node_request *request)
{
    const Etcdserverpb__LeaseTimeToLiveRequest *asked = request->message;
    return asked->keys ? check_lease(check, asked->id, AUTH_READ) : check_user(check, request);
}

static enum api_error check_leases(const struct auth_check *check, const struct node_request *request)
{
    enum api_error error = check_user(check, request);
    return error != API_OK ? error : auth_check_leases(check);
}

/* ---- the table ---- */

static void submit_txn(struct node *node, struct node_request *request)
{
    if (kv_txn_is_read_only(request->message))
        node_read_submit(node, request);
    else
        node_admit_write(node, request);
}

/* Submits an administrator's write only after a ReadIndex round, because its permission is not checked when
 * it is applied. Otherwise a member that was cut off could accept the write by an outdated list of users,
 * before it has caught up. */
static void submit_after_round(struct node *node, struct node_request *request)
{
    if (request->identity.origin.connection == NULL || request->internal || node->config.is_offline) {
        node_admit_write(node, request);
        return;
    }
    request->node.wait = WAIT_QUORUM;
    node_queue_put(&node->queues[QUEUE_READS_WAITING], request);
}

static void submit_alarm(struct node *node, struct node_request *request)
{
    const Etcdserverpb__AlarmRequest *alarm = request->message;
    if (alarm->action == ETCDSERVERPB__ALARM_REQUEST__ALARM_ACTION__GET)
        node_admit_write(node, request);
    else
        submit_after_round(node, request);
}

/* operations.def names these in place of a check function if the permission is checked at another time. */
#define WHEN_SUBMITTED NULL
#define WHEN_APPLIED   NULL

enum { NODE_APPLY_NONE = NODE_APPLY_KINDS };

static const struct node_operation_row rows[NODE_OPERATION_COUNT] = {
#define OPERATION(id, submit_, submitter_, check_, field_)                                                   \
    [NODE_##id] = {.submit = submit_,                                                                        \
                   .submitter = NODE_BY_##submitter_,                                                        \
                   .check = check_,                                                                          \
                   .field = NODE_FIELD_##field_,                                                             \
                   .kind = NODE_APPLY_##field_},
#include "node/operations.def"
#undef OPERATION
};

const struct node_operation_row *node_operation_row(enum node_operation operation)
{
    assert((unsigned)operation < NODE_OPERATION_COUNT);
    return &rows[operation];
}
