/* Decides how much of the log stays in memory. A member that needs older entries is sent a snapshot.
 *
 *     situation                                 entries that stay          at most
 *     usually                                   the last catch_up_entries  log_memory_bytes
 *     a member is behind, the database is large all that it lacks          log_memory_bytes
 *     a member catches up by snapshot           all                        half of a large database
 *
 * Sending a large database takes long. If the entries of that time were dropped, the member would need one
 * snapshot after the other for as long as clients write.
 */
#include "node/node_internal.h"

#include <assert.h>

/* How long the log is kept for a member that has received a snapshot, counted from its last progress. */
#define KEPT_AFTER_SNAPSHOT (30 * SECOND)

enum { DROPPED_PER_RUN = 4096 }; /* entries */

struct retention {
    uint64_t after; /* later entries stay... */
    uint64_t bytes; /* ...as far as their data fits */
};

void node_keep_log(struct node *node)
{
    node->log_kept_until = node->now + KEPT_AFTER_SNAPSHOT;
}

/* The last entry of the slowest member that can still catch up from the log; UINT64_MAX: there is none. */
static uint64_t slowest_member_has(const struct node *node)
{
    uint64_t least = UINT64_MAX;
    if (node->soft.role != RAFT_LEADER) return least;
    for (size_t i = 0; i < raft_progress_count(node->raft); i++) {
        struct raft_progress_status member = raft_progress_at(node->raft, i);
        uint64_t has = member.state == RAFT_REPLICATE ? member.match : member.next - 1;
        if (has >= node->log->compacted_index && has < least) least = has;
    }
    return least;
}

static struct retention choose_retention(struct node *node)
{
    uint64_t count = node->config.catch_up_entries, bytes = node->config.limits.log_memory_bytes;
    uint64_t usual = node->applied > count ? node->applied - count : 0;
    uint64_t half = node_backend_size(node) / 2, slowest = slowest_member_has(node);
    bool is_large = half > bytes, is_behind = is_large && slowest < usual;
    bool follows_snapshot = node->now < node->log_kept_until;
    if (follows_snapshot && is_behind && slowest > node->slowest_had) node_keep_log(node);
    node->slowest_had = slowest;
    if (follows_snapshot || node_is_sending_snapshot(node))
        return (struct retention){0, is_large ? half : bytes};
    return (struct retention){is_behind ? slowest : usual, bytes};
}

/* Members that need compacted entries are sent a snapshot instead. Only the index matters here, as the
 * minimum that they will have afterwards. The snapshot's content is filled in when it is sent. */
static void note_snapshot(struct node *node, uint64_t index)
{
    struct raft_conf_state conf_state = {0};
    raft_conf_state_now(node->raft, &conf_state);
    enum raft_result result = raft_memory_storage_create_snapshot(node->log, index, &conf_state, NULL);
    assert(result == RAFT_OK || result == RAFT_SNAPSHOT_OUT_OF_DATE); /* there may be a newer one */
    raft_conf_state_deinit(&conf_state);
}

void node_compact_log(struct node *node)
{
    const struct node_limits *limits = &node->config.limits;
    bool is_due = node->applied >= node->log_compacted_at + limits->log_compact_step ||
                  node->log_has_surplus || node->log->payload > limits->log_memory_bytes;
    if (node_is_installing(node) || !is_due) return;
    node->log_compacted_at = node->applied;
    struct retention keep = choose_retention(node);
    uint64_t first = raft_memory_storage_first_index(node->log);
    uint64_t durable = raft_memory_storage_last_index(node->log);
    uint64_t most = node->applied < durable ? node->applied : durable;
    uint64_t bytes = node->log->payload, index = first;
    for (; index <= most && index - first < DROPPED_PER_RUN; index++) {
        if (index > keep.after && bytes <= keep.bytes) break;
        bytes -= blob_bytes(node->log->entries.items[index - first].data).size;
    }
    node->log_has_surplus = index - first == DROPPED_PER_RUN;
    if (index == first) return;
    note_snapshot(node, most);
    enum raft_result result = raft_memory_storage_compact(node->log, index - 1);
    assert(result == RAFT_OK);
    log_debug(node->logger, "compacted Raft logs", LOG_UINT("compact-index", index - 1));
}
