#include "node/report.h"

#include "base/json_writer.h"
#include "base/wire.h"
#include "raft/message.h"

#include <inttypes.h>
#include <stdio.h>

#include "raft_internal.pb-c.h"

enum { ENTRIES_SHOWN = 64, ENTRIES_BYTES = 4 * 1024 * 1024 };

static void write_progress(struct buf *out, const struct raft *raft)
{
    static const char *const states[] = {
        [RAFT_PROBE] = "StateProbe", [RAFT_REPLICATE] = "StateReplicate", [RAFT_SNAPSHOT] = "StateSnapshot"};
    for (size_t i = 0; i < raft_progress_count(raft); i++) {
        struct raft_progress_status progress = raft_progress_at(raft, i);
        char id[17];
        snprintf(id, sizeof(id), "%" PRIx64, progress.id);
        json_open(out, id, '{');
        json_add_uint(out, "match", progress.match);
        json_add_uint(out, "next", progress.next);
        json_add_string(out, "state", states[progress.state]);
        json_close(out, '}');
    }
}

static void write_status(struct buf *out, const struct raft *raft)
{
    struct raft_status status = raft_status(raft);
    buf_append_string(out, "\"raft.status\": {");
    json_add_hex(out, "id", status.id);
    json_add_uint(out, "term", status.hard_state.term);
    json_add_hex(out, "vote", status.hard_state.vote);
    json_add_uint(out, "commit", status.hard_state.commit);
    json_add_hex(out, "lead", status.soft_state.lead);
    json_add_string(out, "raftState", raft_role_name(status.soft_state.role));
    json_add_uint(out, "applied", status.applied);
    json_open(out, "progress", '{');
    if (status.soft_state.role == RAFT_LEADER) write_progress(out, raft);
    json_close(out, '}');
    json_add_hex(out, "leadtransferee", status.lead_transferee);
    json_close(out, '}');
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
        json_open(out, NULL, '{');
        json_add_uint(out, "index", entry->index);
        json_add_uint(out, "term", entry->term);
        json_add_string(out, "kind", kind_of(entry));
        json_add_uint(out, "size", blob_bytes(entry->data).size);
        json_close(out, '}');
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
