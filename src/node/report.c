#include "node/report.h"

#include "base/wire.h"
#include "raft/message.h"

#include <inttypes.h>

#include "raft_internal.pb-c.h"

enum { ENTRIES_SHOWN = 64, ENTRIES_BYTES = 4 * 1024 * 1024 };

static void write_progress(struct buf *out, const struct raft *raft)
{
    static const char *const states[] = {
        [RAFT_PROBE] = "StateProbe", [RAFT_REPLICATE] = "StateReplicate", [RAFT_SNAPSHOT] = "StateSnapshot"};
    for (size_t i = 0; i < raft_progress_count(raft); i++) {
        struct raft_progress_status progress = raft_progress_at(raft, i);
        buf_printf(out, "%s\"%" PRIx64 "\":{\"match\":%" PRIu64 ",\"next\":%" PRIu64 ",\"state\":\"%s\"}",
                   i == 0 ? "" : ",", progress.id, progress.match, progress.next, states[progress.state]);
    }
}

static void write_status(struct buf *out, const struct raft *raft)
{
    struct raft_status status = raft_status(raft);
    buf_printf(out,
               "\"raft.status\": {\"id\":\"%" PRIx64 "\",\"term\":%" PRIu64 ",\"vote\":\"%" PRIx64
               "\",\"commit\":%" PRIu64 ",\"lead\":\"%" PRIx64 "\",\"raftState\":\"%s\",\"applied\":%" PRIu64
               ",\"progress\":{",
               status.id, status.hard_state.term, status.hard_state.vote, status.hard_state.commit,
               status.soft_state.lead, raft_role_name(status.soft_state.role), status.applied);
    if (status.soft_state.role == RAFT_LEADER) write_progress(out, raft);
    buf_printf(out, "},\"leadtransferee\":\"%" PRIx64 "\"}", status.lead_transferee);
}

/* The name of the request in an entry, such as "put", "txn" or "lease_grant". */
static const char *kind_of(const struct raft_entry *entry)
{
    struct wire_reader reader = wire_reader_of(blob_bytes(entry->data));
    struct wire_field field;
    if (entry->type != RAFT_ENTRY_NORMAL) return "members";
    while (wire_next(&reader, &field)) {
        const ProtobufCFieldDescriptor *known =
            protobuf_c_message_descriptor_get_field(&etcdserverpb__internal_raft_request__descriptor,
                                                    field.number);
        bool is_request = known != NULL && known->type == PROTOBUF_C_TYPE_MESSAGE;
        if (is_request && strcmp(known->name, "header") != 0) return known->name;
    }
    return "";
}

static void write_log(struct buf *out, const struct raft *raft)
{
    struct raft_status status = raft_status(raft);
    uint64_t low = status.first_index;
    struct raft_entries entries = {.items = NULL};
    if (status.last_index >= low + ENTRIES_SHOWN) low = status.last_index - ENTRIES_SHOWN + 1;
    bool readable = status.last_index >= low && raft_entries_between(raft, low, status.last_index + 1,
                                                                     ENTRIES_BYTES, &entries) == RAFT_OK;

    buf_append_string(out, "\"raft.log\": [");
    for (size_t i = 0; readable && i < entries.count; i++) {
        const struct raft_entry *entry = &entries.items[i];
        buf_printf(out, "%s{\"index\":%" PRIu64 ",\"term\":%" PRIu64 ",\"kind\":\"%s\",\"size\":%zu}",
                   i == 0 ? "" : ",", entry->index, entry->term, kind_of(entry),
                   blob_bytes(entry->data).size);
    }
    buf_append_byte(out, ']');
    raft_entries_deinit(&entries);
}

void node_report_raft(const struct node *node, struct buf *out)
{
    const struct raft *raft = node_raft(node);
    write_log(out, raft);
    buf_append_string(out, ",\n");
    write_status(out, raft);
}
