/* Decides which entries and reads are short enough for node_run_briefly, which runs on an I/O thread: those that
 * touch only a few keys, however large the database is. Doubtful cases are left to node_run, which only costs waking
 * the node's thread. */
#include "node/node_internal.h"

#include "base/wire.h"
#include "node/page_fetch.h"

enum {
    KEYS_MAX = 16,           /* the most keys that a short transaction compares, reads or writes */
    ENTRY_BYTES_MAX = 65536, /* larger entries are not even parsed here */
    WATCHERS_MAX = 20000, /* with more watchers no write is short, as each change may go to every watcher */
    CHANGES_MAX = 1000,   /* the most changes of the previous write, which the next write must free */
};

/* Protobuf field numbers, from rpc.proto. */
enum { TXN_COMPARE = 1, COMPARE_RANGE_END = 64, OP_PUT = 2, OP_TXN = 4, RANGE_END = 2, REVOKE_ID = 1 };

static bool has_field(struct bytes message, uint32_t number)
{
    struct wire_reader reader = wire_reader_of(message);
    struct wire_field field;
    while (wire_next(&reader, &field))
        if (field.number == number) return true;
    return false;
}

/* Whether a RequestOp touches a single key. range_end has the same field number in ranges and deletes. */
static bool operation_has_one_key(struct bytes operation)
{
    struct wire_reader reader = wire_reader_of(operation);
    struct wire_field field;
    while (wire_next(&reader, &field)) {
        if (field.type != WIRE_LENGTH || field.number == OP_PUT) continue;
        if (field.number == OP_TXN || has_field(field.bytes, RANGE_END)) return false;
    }
    return true;
}

static bool txn_has_few_keys(struct bytes txn)
{
    struct wire_reader reader = wire_reader_of(txn);
    struct wire_field field;
    for (size_t keys = 1; wire_next(&reader, &field); keys++) {
        if (keys > KEYS_MAX || field.type != WIRE_LENGTH) return false;
        bool has_one_key = field.number == TXN_COMPARE ? !has_field(field.bytes, COMPARE_RANGE_END)
                                                       : operation_has_one_key(field.bytes);
        if (!has_one_key) return false;
    }
    return true;
}

static bool revokes_few_keys(const struct node *node, struct bytes revoke)
{
    struct wire_reader reader = wire_reader_of(revoke);
    struct wire_field field;
    struct lessor_lease lease;
    int64_t id = 0;
    while (wire_next(&reader, &field))
        if (field.number == REVOKE_ID && field.type == WIRE_VARINT) id = (int64_t)field.value;
    return !lessor_look_up(node->lessor, id, node->now, &lease) || lease.key_count <= KEYS_MAX;
}

static bool request_has_few_keys(const struct node *node, const struct node_entry_view *view)
{
    switch (view->field) {
    case NODE_FIELD_PUT:
    case NODE_FIELD_LEASE_GRANT:
        return true;
    case NODE_FIELD_DELETE_RANGE:
        return !has_field(view->message, RANGE_END);
    case NODE_FIELD_TXN:
        return txn_has_few_keys(view->message);
    case NODE_FIELD_LEASE_REVOKE:
        return revokes_few_keys(node, view->message);
    default:
        return false;
    }
}

bool node_may_apply(const struct node *node, const struct raft_entry *entry)
{
    struct bytes data = blob_bytes(entry->data);
    struct node_entry_view view;
    struct watch_stats watches;
    if (node->run_is_long) return false;
    if (!node->run_is_brief) return true;

    if (entry->type != RAFT_ENTRY_NORMAL || data.size == 0 || data.size > ENTRY_BYTES_MAX) return false;
    watch_hub_stats(node->watches, &watches);
    if (watches.watchers > WATCHERS_MAX || node->kv.change_count > CHANGES_MAX) return false;
    return node_view_entry(data, &view) && request_has_few_keys(node, &view);
}

bool node_may_serve(const struct node *node, const struct node_request *request)
{
    if (!node->run_is_brief) return true;
    if (node->run_is_long || request->node.sizing == NODE_SIZING_PENDING) return false;
    switch (request->operation) {
    case NODE_TXN:
        return request->node.missed.fetches < NODE_FETCHES_IN_A_ROW && txn_has_few_keys(request->raw);
    case NODE_LEASE_TIME_TO_LIVE:
        return !((const Etcdserverpb__LeaseTimeToLiveRequest *)request->message)->keys;
    default:
        return request->operation != NODE_LEASE_LEASES;
    }
}
