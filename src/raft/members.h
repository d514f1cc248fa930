/* members: a configuration and the replication progress of each member in it.
 *
 * Both change together when a conf change is applied. Members are sorted by id, and loops over all
 * members run in that order.
 */
#ifndef RAFT_MEMBERS_H
#define RAFT_MEMBERS_H

#include "raft/progress.h"

struct raft_members {
    struct raft_conf_state config; /* ids in ascending order */
    struct raft_progress *items;
    size_t count;
    size_t capacity;
    uint64_t max_inflight_messages; /* limits for new members */
    uint64_t max_inflight_bytes;
};

void raft_members_init(struct raft_members *members, uint64_t max_inflight_messages,
                       uint64_t max_inflight_bytes);
void raft_members_deinit(struct raft_members *members);
void raft_members_copy(struct raft_members *to, const struct raft_members *from);
/* Returns NULL if `id` is not a member. The pointer is valid until a member is added or removed. */
struct raft_progress *raft_members_find(const struct raft_members *members, uint64_t id);
/* `id` must not be a member yet. */
struct raft_progress *raft_members_add(struct raft_members *members, uint64_t id);
void raft_members_remove(struct raft_members *members, uint64_t id);

static inline bool raft_members_is_joint(const struct raft_members *members)
{
    return members->config.voters_outgoing.count > 0;
}
/* Whether `id` is a voter of the current or the outgoing configuration. */
bool raft_members_is_voter(const struct raft_members *members, uint64_t id);
/* Writes the voters of both configurations to `ids`, in ascending order, and returns their number. `ids` must
 * have room for RAFT_MEMBERS_MAX. */
size_t raft_members_voters(const struct raft_members *members, uint64_t *ids);
/* Whether `id` decides alone. */
bool raft_members_is_only_voter(const struct raft_members *members, uint64_t id);
/* The highest index that a quorum has in its log. */
uint64_t raft_members_committed(const struct raft_members *members);
/* Whether a quorum was active since the last check. */
bool raft_members_quorum_active(const struct raft_members *members);
/* The highest read-only position that a quorum has confirmed. */
uint64_t raft_members_read_confirmed(const struct raft_members *members);

#endif
