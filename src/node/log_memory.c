/* Decides how much of the log stays in memory. A member that needs older entries is sent a snapshot.
 *
 *     situation                                      entries that stay           at most
 *     usually                                        the last catch_up_entries   log_memory_bytes
 *     a leader knows that all members have them      the same                    replicated_log_bytes
 *     a member is behind and the database is large   all that it lacks           see bytes_for_absent
 *     a member catches up by snapshot                all that it may lack        half of a large database
 *
 * Sending a large database takes long. If the entries of that time were dropped, the member would need one
 * snapshot after the other for as long as clients write. But entries that some etcd could not apply never stay
 * (versions.c).
 *
 * Entries that are not applied yet cannot be dropped. Once the log holds log_backlog_bytes more than the table
 * allows, the member takes no new ones, neither from clients nor from the leader, until it has caught up.
 * A leader cannot refuse what other members propose without making the whole cluster as slow as itself. So at
 * twice that amount it lets another member lead.
 */
#include "node/log_memory.h"

#include "node/snapshot.h"
#include "node/versions.h"

#include <assert.h>
#include <sys/param.h>

struct node_log_memory {
    uint64_t compacted_at;  /* the applied index at the last compaction of the in-memory log */
    uint64_t slowest_index; /* the slowest member's last entry at that compaction */
    bool has_surplus;   /* the last run reached its limit for dropping entries, so the next run continues */
    int64_t kept_until; /* until when the log is kept for a member that has received a snapshot */
};

void node_log_memory_init(struct node *node)
{
    node->log_memory = arena_zalloc(node->parts, sizeof(*node->log_memory));
}

/* How long the log is kept for a member that has received a snapshot, counted from its last progress. */
#define KEPT_AFTER_SNAPSHOT (30 * SECOND)

enum { ENTRIES_PER_RUN = 4096, BYTES_PER_RUN = 8 << 20 }; /* the most that one run drops from the log */

/* A rule for keeping entries in memory: keep those after index `after`, but only the newest `bytes` of data. */
struct retention {
    uint64_t after, bytes;
};

/* Whether the entry at `index` stays. `bytes` is the size of its data and that of all later entries. */
static bool retains(struct retention retention, uint64_t index, uint64_t bytes)
{
    return index > retention.after && bytes <= retention.bytes;
}

void node_keep_log(struct node *node)
{
    node->log_memory->kept_until = node->now + KEPT_AFTER_SNAPSHOT;
}

/* Returns the last log index of the slowest member that can still catch up from the log, or UINT64_MAX if none. */
static uint64_t slowest_member_index(const struct node *node)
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

/* The last entry that every member is known to have. */
static uint64_t replicated_index(const struct node *node)
{
    if (raft_status(node->raft).soft_state.role != RAFT_LEADER) return 0;
    uint64_t least = node->applied;
    for (size_t i = 0; i < raft_progress_count(node->raft); i++) {
        uint64_t match = raft_progress_at(node->raft, i).match;
        if (match < least) least = match;
    }
    return least;
}

static struct retention usual_retention(const struct node *node)
{
    uint64_t count = node->config.catch_up_entries, after = node->applied > count ? node->applied - count : 0;
    return (struct retention){after, node->config.limits.log_memory_bytes};
}

/* A restart reads the whole database, so what a member misses meanwhile grows with that. A sixteenth is enough unless
 * clients write at more than a sixteenth of the speed at which its disk reads. */
static uint64_t bytes_for_absent(const struct node *node)
{
    const struct node_limits *limits = &node->config.limits;
    if (node->soft.role != RAFT_LEADER) return limits->log_memory_bytes;
    return MAX(limits->log_memory_bytes, MIN(node_backend_size(node) / 16, limits->absent_log_bytes));
}

static struct retention retention_for_members(const struct node *node, uint64_t slowest)
{
    uint64_t bytes = node->config.limits.log_memory_bytes, half = node_backend_size(node) / 2;
    bool is_sending = node_is_sending_snapshot(node);
    bool by_snapshot = is_sending || node->now < node->log_memory->kept_until;
    if (half <= bytes) return (struct retention){by_snapshot ? 0 : UINT64_MAX, bytes};
    return (struct retention){is_sending ? 0 : slowest, by_snapshot ? half : bytes_for_absent(node)};
}

/* Keeps the log longer for a member that is catching up after a snapshot, as long as it makes progress. */
static void extend_for_progress(struct node *node, uint64_t slowest)
{
    bool is_far_behind = node->log->payload > node->config.limits.log_memory_bytes;
    if (node->now < node->log_memory->kept_until && is_far_behind &&
        slowest > node->log_memory->slowest_index)
        node_keep_log(node);
    node->log_memory->slowest_index = slowest;
}

/* Records a snapshot at `index` in raft's storage, for members that need compacted entries. Only the index matters
 * here: the receiver will have at least that entry. The content is filled in when the snapshot is sent. */
static void note_snapshot(struct node *node, uint64_t index)
{
    struct raft_conf_state conf_state = {0};
    raft_conf_state_now(node->raft, &conf_state);
    enum raft_result result = raft_memory_storage_create_snapshot(node->log, index, &conf_state, NULL);
    assert(result == RAFT_OK || result == RAFT_SNAPSHOT_OUT_OF_DATE); /* a newer snapshot may exist */
    raft_conf_state_deinit(&conf_state);
}

/* Drops the oldest entries, up to the first that is retained. Returns true if more are left for the next run. */
static bool drop_oldest_entries(struct node *node, struct retention usual, struct retention for_members)
{
    uint64_t first = raft_memory_storage_first_index(node->log);
    uint64_t durable = raft_memory_storage_last_index(node->log);
    uint64_t most = node->applied < durable ? node->applied : durable;
    uint64_t bytes = node->log->payload, index = first;
    bool is_enough = false;
    uint64_t replicated = replicated_index(node);

    while (!is_enough && index <= most) {
        bool is_unneeded = index <= replicated && bytes > node->config.limits.replicated_log_bytes;
        bool stays = (retains(usual, index, bytes) && !is_unneeded) || retains(for_members, index, bytes);
        if (stays && index > node_unreadable_index(node)) break;
        bytes -= blob_bytes(node->log->entries.items[index++ - first].data).size;
        is_enough = index - first == ENTRIES_PER_RUN || node->log->payload - bytes >= BYTES_PER_RUN;
    }
    if (index == first) return false;

    note_snapshot(node, most);
    enum raft_result result = raft_memory_storage_compact(node->log, index - 1);
    assert(result == RAFT_OK);
    log_debug(node->logger, "compacted Raft logs", LOG_UINT("compact-index", index - 1));
    return is_enough;
}

static bool backlog_exceeds(const struct node *node, uint64_t bytes)
{
    uint64_t payload = node->log->payload;
    if (payload <= bytes || node->log_memory->has_surplus) return false;
    return payload - bytes > retention_for_members(node, 0).bytes;
}

bool node_log_is_full(const struct node *node)
{
    return backlog_exceeds(node, node->config.limits.log_backlog_bytes);
}

void node_leave_overfull_log(struct node *node)
{
    if (!backlog_exceeds(node, 2 * node->config.limits.log_backlog_bytes)) return;
    uint64_t unapplied = node->committed - node->applied;
    bool others_are_slow = raft_status(node->raft).last_index - node->committed >= unapplied;
    if (others_are_slow || node->now < node->leave_again_at) return;
    if (node_hand_over(node) == NODE_HANDING_OVER)
        log_warn(
            node->logger,
            "this member applies entries more slowly than the others; another should take over as leader",
            LOG_UINT("unapplied-entries", unapplied));
    node->leave_again_at = node->now + node->request_timeout;
}

/* Dropping an append is safe, because the leader sends it again. Appends are still accepted if nothing is left to
 * apply, as a commit may depend on them, and while a snapshot is installed, so that the leader need not keep their
 * entries. */
bool node_log_refuses(const struct node *node, const struct raft_message *message)
{
    return message->type == RAFT_APP && message->entries.count > 0 && node->committed > node->applied &&
           !node_is_installing(node) && node_log_is_full(node);
}

void node_compact_log(struct node *node)
{
    const struct node_limits *limits = &node->config.limits;
    bool is_due = node->applied >= node->log_memory->compacted_at + limits->log_compact_step ||
                  node->snapshot_index > node->log_memory->compacted_at || node->log_memory->has_surplus ||
                  node->log->payload > limits->log_memory_bytes ||
                  node->log->payload > limits->replicated_log_bytes * 5 / 4;
    if (node_is_installing(node) || !is_due) return;

    uint64_t slowest = slowest_member_index(node);
    node->log_memory->compacted_at = node->applied;
    node->log_memory->has_surplus =
        drop_oldest_entries(node, usual_retention(node), retention_for_members(node, slowest));
    node->more = node->more || node->log_memory->has_surplus;
    extend_for_progress(node, slowest);
}

void node_compact_log_soon(struct node *node)
{
    node->log_memory->has_surplus = node->more = true;
}
