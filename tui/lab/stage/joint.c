#include "tui/lab/stage/joint.h"

#include "base/array.h"
#include "raft/codec.h"
#include "raft/confchange.h"
#include "raft/core.h"

#include <stdlib.h>

enum raft_result joint_propose(struct raft *leader, const struct raft_ids *voters)
{
    struct raft_conf_change_single singles[RAFT_MEMBERS_MAX];
    struct raft_conf_change_v2 change = {.transition = RAFT_TRANSITION_JOINT_IMPLICIT, .changes = singles};
    for (size_t i = 0; i < leader->members.count; i++) {
        uint64_t id = leader->members.items[i].id;
        singles[change.count++] =
            (struct raft_conf_change_single){.type = raft_ids_contain(voters, id)
                                                         ? RAFT_CONF_CHANGE_ADD_NODE
                                                         : RAFT_CONF_CHANGE_ADD_LEARNER_NODE,
                                             .node_id = id};
    }
    return raft_propose_conf_change_v2(leader, &change);
}

void joint_fill_leave_entry(struct raft_entry *entry)
{
    struct buf data = {0};
    if (entry->type != RAFT_ENTRY_CONF_CHANGE_V2 || entry->data != NULL) return;
    raft_encode_conf_change_v2(&data, &(const struct raft_conf_change_v2){.context = BYTES_LITERAL("leave")});
    entry->data = blob_from(buf_bytes(&data));
    buf_deinit(&data);
}

bool joint_is_active_after_apply(const struct raft *raft)
{
    struct raft_entries entries = {0};
    bool is_joint = raft_members_is_joint(&raft->members);
    if (raft_log_entries_from(&raft->log, raft->log.applied + 1, UINT64_MAX, &entries) == RAFT_OK)
        for (size_t i = 0; i < entries.count; i++)
            is_joint ^= entries.items[i].type == RAFT_ENTRY_CONF_CHANGE_V2;
    raft_entries_deinit(&entries);
    return is_joint;
}

struct error *joint_apply(struct raft *raft, const struct raft_entry *entry)
{
    struct raft_conf_change_v2 change = {0};
    struct error *error = raft_conf_change_from_entry(&change, entry);
    raft->config.step_down_on_removal = true;
    if (error == NULL) error = raft_apply_conf_change(raft, &change, NULL);
    raft->config.step_down_on_removal = false;
    raft_conf_change_v2_deinit(&change);
    return error;
}

void joint_remember(struct joint_history *history, const struct raft *raft, const struct raft_entry *entry)
{
    if (history->count == 0 ? entry->type != RAFT_ENTRY_CONF_CHANGE_V2
                            : entry->index <= history->items[history->count - 1].index)
        return;
    struct joint_state newest = {.index = entry->index};
    raft_conf_state_now(raft, &newest.state);
    ARRAY_ADD(history->items, history->count, newest);
}

struct error *joint_restore(const struct joint_history *history, struct raft *raft, uint64_t applied)
{
    size_t count = history->count;
    while (count > 0 && history->items[count - 1].index > applied) count--;
    if (count == 0) return NULL;
    struct raft_members empty, members = {0};
    raft_members_init(&empty, raft->config.max_inflight_messages, raft->config.max_inflight_bytes);
    struct error *error = raft_confchange_restore(&empty, raft_log_last_index(&raft->log),
                                                  &history->items[count - 1].state, &members);
    if (error == NULL) raft_switch_members(raft, &members);
    raft_members_deinit(&members);
    raft_members_deinit(&empty);
    return error;
}
