/* joint: changes several voters at once, by way of a joint configuration (Raft paper, §6).
 *
 * The raft library supports joint changes, but etcd never uses them, so the node can neither apply such a
 * change nor restore it at startup. This module does both for the laboratory. Members that lose their vote
 * become learners. */
#ifndef TUI_LAB_STAGE_JOINT_H
#define TUI_LAB_STAGE_JOINT_H

#include "raft/raft.h"

/* The configuration after each membership change, from the first joint change on. A zeroed struct is empty. */
struct joint_history {
    struct joint_state {
        uint64_t index;
        struct raft_conf_state state;
    } * items;
    size_t count;
};

/* Proposes a joint change on the leader, with `voters` as the new set of voters. */
enum raft_result joint_propose(struct raft *leader, const struct raft_ids *voters);
/* raft leaves a joint configuration with an entry that has no data, which the write-ahead log would mistake
 * for corruption. If `entry` is such an entry, this gives it equivalent, non-empty data. */
void joint_fill_leave_entry(struct raft_entry *entry);
/* Whether the configuration is joint once the member has applied all its entries. */
bool joint_is_active_after_apply(const struct raft *raft);
struct error *joint_apply(struct raft *raft, const struct raft_entry *entry)
    __attribute__((warn_unused_result));
/* Records the configuration for joint_restore. Call this after a member has applied any membership change. */
void joint_remember(struct joint_history *history, const struct raft *raft, const struct raft_entry *entry);
/* Restores the configuration as of the index `applied`. Call this after a member has started. */
struct error *joint_restore(const struct joint_history *history, struct raft *raft, uint64_t applied)
    __attribute__((warn_unused_result));

#endif
