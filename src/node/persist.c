/* Saves data and handles the completions: raft's storage messages, and sealing the backend.
 *
 * Recent history exists in three forms: the log on disk, the end of that log in memory (log_memory.c),
 * and the resulting state in the backend. Snapshots (snapshot.c) connect the three.
 */
#include "node/persist.h"

#include "base/log_code.h"
#include "node/healing.h"
#include "node/queuing.h"
#include "node/rejoin.h"
#include "node/snapshot.h"
#include "node/stall.h"
#include "node/stand_in.h"

#include <assert.h>
#include <stdlib.h>

/* The progress of writes to the log and the backend. */
struct node_disk {
    size_t writes_pending;          /* writes that were handed out and are not yet durable */
    int64_t progress_at;            /* when a write last became durable, or was handed to the idle disk */
    int64_t synced_from, synced_at; /* the latest sync: when its oldest write was handed out, and its end */
    int64_t commit_write_at;        /* when the commit index gets a write of its own; 0: it is written */
    /* A RAFT_STORAGE_APPEND with only a commit index, which waits for the pending writes; term 0: none. */
    struct raft_message commit_append;
    uint64_t stable_index, stable_term; /* last entry reported to raft as durable */
    uint64_t stable_at;                 /* the term in which it was reported */

    struct backend_batch *sealed; /* handed out by node_collect and not yet committed; at most one exists */
    bool batch_collected;
    int64_t seal_at, small_seal_at; /* the earliest times for the next batch, and for a small one */
};

void node_disk_init(struct node *node)
{
    node->disk = arena_zalloc(node->parts, sizeof(*node->disk));
}

/* ---- the disk of the log ---- */

enum { HUNG_ELECTIONS = 3 }; /* election timeouts without progress */

static void begin_write(struct node *node, struct raft_message *message);

static void write_commit_append(struct node *node)
{
    if (node->disk->commit_append.term != 0) begin_write(node, &node->disk->commit_append);
}

void node_write_log(struct node *node, struct node_log_write *write)
{
    write_commit_append(node);
    if (node->disk->commit_write_at != 0 && raft_hard_state_is_empty(write->hard_state))
        write->hard_state = node->log->hard_state;
    node->disk->commit_write_at = 0;
    if (node->disk->writes_pending++ == 0) node->disk->progress_at = node->now;
    write->handed_at = node->now;
    node_outbox_put(&node->log_writes, &write->mail);
}

int64_t node_log_waits(const struct node *node)
{
    return node->disk->writes_pending == 0 ? 0 : node->now - node->disk->progress_at;
}

struct node_pipeline node_current_pipeline(const struct node *node)
{
    const struct node_apply_batch *batch = STAILQ_FIRST(&node->apply_queue);
    return (struct node_pipeline){
        .synced_from = node->disk->synced_from,
        .synced_at = node->disk->synced_at,
        .syncing_since = node->disk->writes_pending == 0 ? INT64_MAX : node->disk->progress_at,
        .handed_at = batch == NULL ? INT64_MAX : batch->handed_at,
    };
}

void node_leave_hung_disk(struct node *node)
{
    int64_t patience = HUNG_ELECTIONS * node->config.election_ticks * node->config.tick;
    bool others_go_on = node->committed > raft_memory_storage_last_index(node->log);
    if (node_log_waits(node) < patience || !others_go_on || node->now < node->leave_again_at) return;
    log_warn(node->logger, "the disk of the log hangs; another member should take over as leader",
             LOG_DURATION("without-progress", node_log_waits(node)), LOG_CODE(SLOW_SYNC));
    if (node_can_be_succeeded(node)) node_hand_over(node);
    node->leave_again_at = node->now + patience;
}

/* ---- raft's storage messages ---- */

/* Turns a RAFT_STORAGE_APPEND message into one log write, which keeps its entries and responses until
 * it is durable. */
static void begin_write(struct node *node, struct raft_message *message)
{
    struct node_log_write *write = mem_zalloc(1, sizeof(*write));
    struct raft_message *kept = mem_alloc(sizeof(*kept));
    *kept = raft_message_take(message);
    write->state = kept;
    write->hard_state =
        (struct raft_hard_state){.term = kept->term, .vote = kept->vote, .commit = kept->commit};
    write->entries = kept->entries.items;
    write->entry_count = kept->entries.count;
    /* A commit index alone need not be durable. Everything that will be acknowledged must be. */
    write->must_sync = kept->entries.count > 0 || kept->snapshot != NULL ||
                       write->hard_state.term != node->log->hard_state.term ||
                       write->hard_state.vote != node->log->hard_state.vote;
    write->snapshot = kept->snapshot;
    node_write_log(node, write);
    if (kept->snapshot != NULL) node_snapshot_taken(node, kept->snapshot);
}

/* All writes made while entries are being written acknowledge the last of these entries, so the same
 * acknowledgement arrives several times. Pass on only the first, because raft logs a message for each further
 * one. This holds only within one term: across terms an entry can be replaced and replaced back, and raft
 * ignores acknowledgements from older terms. */
static bool is_repeated(struct node *node, const struct raft_message *response)
{
    if (response->type != RAFT_STORAGE_APPEND_RESP || response->index == 0) return false;
    if (response->term != raft_status(node->raft).hard_state.term) return false;
    bool repeated = response->index == node->disk->stable_index &&
                    response->log_term == node->disk->stable_term && response->term == node->disk->stable_at;
    node->disk->stable_index = response->index;
    node->disk->stable_term = response->log_term;
    node->disk->stable_at = response->term;
    return repeated && response->snapshot == NULL;
}

void node_deliver(struct node *node, struct raft_messages *responses)
{
    for (size_t i = 0; i < responses->count; i++) {
        struct raft_message *response = &responses->items[i];
        if (is_repeated(node, response)) continue;
        if (response->to == node->config.member_id) {
            enum raft_result result = raft_step(node->raft, response);
            /* A removed member's own acknowledgements do not count any more. */
            assert(result == RAFT_OK || result == RAFT_STEP_PEER_NOT_FOUND);
        } else {
            node_send(node, raft_message_take(response));
        }
    }
}

/* Replaces the content of the in-memory log by the snapshot. The write's entries are added after it. */
static void take_snapshot(struct node *node, const struct raft_snapshot *snapshot)
{
    if (snapshot == NULL) return;
    enum raft_result result = raft_memory_storage_apply_snapshot(node->log, snapshot);
    assert(result == RAFT_OK);
    node_snapshot_saved(node, snapshot->index);
    node_snapshot_durable(node, snapshot);
}

static void take_write(struct node *node, struct raft_message *message)
{
    struct raft_hard_state state = {.term = message->term, .vote = message->vote, .commit = message->commit};
    if (!raft_hard_state_is_empty(state)) raft_memory_storage_set_hard_state(node->log, state);
    take_snapshot(node, message->snapshot);
    raft_memory_storage_append(node->log, message->entries.items, message->entries.count);
    node_deliver(node, &message->responses);
}

/* Whether all that its responses promise is durable once the pending writes are. */
static bool needs_no_disk(const struct node *node, const struct raft_message *message)
{
    const struct raft_hard_state *stored = &node->log->hard_state;
    if (message->entries.count > 0 || message->snapshot != NULL) return false;
    return message->term == 0 || (message->term == stored->term && message->vote == stored->vote);
}

/* A commit index alone is not worth waking a thread and writing, so it waits for the next write. */
void node_storage_append(struct node *node, struct raft_message *message)
{
    bool is_next = node->disk->writes_pending == 0;
    bool may_wait = message->term != 0 && node->disk->commit_append.term == 0;
    if (!node->config.shortcuts || !needs_no_disk(node, message) || !(is_next || may_wait)) {
        begin_write(node, message);
        return;
    }
    if (!is_next) {
        node->disk->commit_append = raft_message_take(message);
        return;
    }
    if (message->term != 0 && node->disk->commit_write_at == 0)
        node->disk->commit_write_at = node->now + node->config.tick;
    take_write(node, message);
}

/* Whoever reads the directory after a stop or a kill should find a commit index that is recent, and that is not
 * behind the database. */
void node_write_commit_when_due(struct node *node)
{
    bool has_sealed = node->disk->sealed != NULL && !node->disk->batch_collected;
    if (has_sealed || node->stopped) write_commit_append(node);
    if (node->disk->commit_write_at != 0 &&
        (node->now >= node->disk->commit_write_at || has_sealed || node->stopped))
        node_write_log(node, mem_zalloc(1, sizeof(struct node_log_write)));
}

void node_log_persisted(struct node *node, struct node_log_write *write)
{
    struct raft_message *message = write->state;
    if (write->must_sync && node->disk->synced_at != node->now) {
        node->disk->synced_from = write->handed_at;
        node->disk->synced_at = node->now;
    }
    node->disk->writes_pending--;
    node->disk->progress_at = node->now;
    if (message != NULL) {
        take_write(node, message);
        raft_message_deinit(message);
        free(message);
    } else if (write->snapshot != NULL) {
        node_snapshot_saved(node, write->snapshot->index);
    } else if (write->fence == NODE_FENCE_RAISE) {
        node_rejoin_fenced(node);
    }
    free(write);
    if (node->disk->writes_pending > 0 || node->disk->commit_append.term == 0) return;
    struct raft_message waiting = raft_message_take(&node->disk->commit_append);
    node_storage_append(node, &waiting);
    raft_message_deinit(&waiting);
}

void node_storage_apply(struct node *node, struct raft_message *message)
{
    struct node_apply_batch *batch = mem_zalloc(1, sizeof(*batch));
    batch->message = raft_message_take(message);
    batch->handed_at = node->now;
    STAILQ_INSERT_TAIL(&node->apply_queue, batch, link);
}

/* ---- the backend ---- */

bool node_backend_is_behind(const struct node *node)
{
    return backend_pending_bytes(node->backend) > node->config.limits.backend_memory_bytes;
}

int64_t node_seal_time(const struct node *node)
{
    bool is_small = backend_pending_bytes(node->backend) < node->config.small_batch_bytes;
    return is_small && node->disk->small_seal_at > node->disk->seal_at ? node->disk->small_seal_at
                                                                       : node->disk->seal_at;
}

/* The slower pace of small batches is an average: a member that was quiet has saved up a few commits. So a
 * short burst of writes, such as a script's, reaches the database as soon as it would in etcd. */
static void pace_seals(struct node *node)
{
    enum { SAVED_COMMITS_MAX = 10 };
    int64_t interval = node->config.backend_batch_interval, delay = node->config.small_batch_delay;
    int64_t from = node->disk->small_seal_at < node->now ? node->disk->small_seal_at : node->now;
    int64_t oldest = node->now - SAVED_COMMITS_MAX * delay;
    node->disk->seal_at = node->now + interval;
    node->disk->small_seal_at = (from > oldest ? from : oldest) + interval + delay;
}

/* Seals a batch if it is large or old, or if somebody waits for it: a request, a snapshot, or applying, which
 * pauses when too much is uncommitted. Never seals while another batch is being committed. */
void node_seal_when_due(struct node *node)
{
    if (node_is_installing(node) || backend_in_flight(node->backend) || node->config.is_offline) return;
    if (node_needs_repair(node)) return;
    size_t pending = backend_pending_operations(node->backend);
    bool index_moved = backend_consistent_index(node->backend) > node->backend_durable;
    bool is_large = backend_pending_bytes(node->backend) > node->config.limits.batch_bytes ||
                    node_backend_is_behind(node);
    bool due = pending >= node->config.backend_batch_limit ||
               (pending > 0 && (node->now >= node_seal_time(node) || is_large)) ||
               (node->seal_now && (pending > 0 || index_moved)) || node_snapshot_wants_seal(node);
    if (!due) return;
    node->seal_now = false;
    pace_seals(node);
    node->sealed_index = backend_consistent_index(node->backend);
    node->disk->sealed = backend_seal(node->backend);
    if (node->disk->sealed != NULL) node->batches_sealed++;
    node->disk->batch_collected = false;
    node_snapshot_sealed(node);
    if (node->disk->sealed == NULL) node_snapshot_committed(node); /* everything was already committed */
}

/* Later batches do not count. Otherwise a request could wait forever while others write. */
bool node_is_settled(struct node *node, struct node_request *request)
{
    if (request->node.batch == 0) {
        bool pending = backend_pending_operations(node->backend) > 0 ||
                       backend_consistent_index(node->backend) >
                           (backend_in_flight(node->backend) ? node->sealed_index : node->backend_durable);
        request->node.batch = node->batches_sealed + (pending ? 1 : 0);
    }
    if (request->node.batch > node->batches_sealed) node->seal_now = true;
    return request->node.batch <= node->batches_committed;
}

struct error *node_backend_committed(struct node *node, struct backend_batch *batch)
{
    assert(batch == node->disk->sealed && node->disk->batch_collected);
    node->disk->sealed = NULL;
    node->backend_durable = node->sealed_index;
    node->batches_committed = node->batches_sealed;
    TRY(node_notice_damage(node, backend_committed(node->backend, batch)));
    node_queuing_committed(node);
    node_snapshot_committed(node);
    return NULL;
}

struct error *node_backend_replaced(struct node *node)
{
    /* While the caller owns the backend's node side, leave it alone. Reads move to the new file with the
     * next commit. */
    return node_backend_is_away(node) ? NULL : node_notice_damage(node, backend_refresh(node->backend));
}

struct backend_batch *node_next_batch(struct node *node)
{
    if (node->disk->batch_collected) return NULL;
    node->disk->batch_collected = true;
    return node->disk->sealed;
}

void node_restart_batches(struct node *node, uint64_t index)
{
    node->backend_durable = node->sealed_index = index;
    node->batches_committed = ++node->batches_sealed;
    node->seal_now = false;
    node->disk->seal_at = node->now + node->config.backend_batch_interval;
}

void node_disk_deinit(struct node *node)
{
    raft_message_deinit(&node->disk->commit_append);
}

void node_disk_end_long_run(struct node *node, int64_t now)
{
    if (node->disk->progress_at == node->now) node->disk->progress_at = now;
}

size_t node_log_writes_pending(const struct node *node)
{
    return node->disk->writes_pending;
}
