/* Snapshots: those that this member saves for itself, sends to members that are far behind, and receives.
 *
 * Saved. A snapshot records a point (index, term, membership) up to which the backend is committed, so the
 * log before it is no longer needed:
 *
 *     snapshot_count entries or snapshot_bytes applied ─▶ seal the backend ─▶ committed ─▶
 *     .snap + WAL record ─▶ old segments are removed
 *
 * The .snap file needs two syncs, for which all writes would wait. So it is saved together with the commit,
 * unless that is already under way.
 *
 * Sent. Raft's RAFT_SNAP only says that a member needs a snapshot. The message is held until the backend is
 * sealed. It then gets the applied index at that moment, which is also the index of the sealed batch. So the
 * image that is read after the commit has exactly this index. If the image were newer, the receiver would
 * skip entries.
 *
 * Received. Once raft has accepted a snapshot, nothing more is applied: raft already has the snapshot's
 * configuration, and an older configuration change would be wrong. Older entries that still wait are skipped,
 * because the image contains their effects. When the log write is durable, the caller replaces the backend by
 * the image and builds the state from it. Until node_installed the node does not use the backend.
 *
 * That write truncates the log at the snapshot, because later entries may belong to another history. It stores the
 * .snap file, the WAL record and the commit index, in this order. Watchers then continue, and long reads start again.
 */
#include "node/snapshot.h"

#include "base/duration.h"
#include "node/authorize.h"
#include "node/compaction.h"
#include "node/comparison.h"
#include "node/healing.h"
#include "node/jobs.h"
#include "node/log_memory.h"
#include "node/persist.h"
#include "node/propose.h"
#include "node/repair.h"
#include "node/versions.h"

#include <assert.h>
#include <stdlib.h>

enum { NODE_SNAPSHOTS_MAX = 16 }; /* RAFT_SNAP messages that may wait */

/* Waiting RAFT_SNAP messages, oldest first. */
struct node_held_snapshots {
    struct node_peer_message *items[NODE_SNAPSHOTS_MAX];
    size_t count;
};

struct node_snapshots {
    /* Saved by this member */
    uint64_t applied_bytes; /* size of the entries that were applied since the last one was begun */
    /* Being saved; it waits until the backend is committed up to its index. index 0: none. */
    struct raft_snapshot own;
    uint64_t wanted; /* see node_save_snapshot_from */
    bool has_file;   /* it was handed out as node_ready.snapshot_file */
    bool is_written; /* it was handed out in a log write */
    /* Snapshots sent to other members */
    struct node_held_snapshots held;   /* waiting for the backend to be sealed */
    struct node_held_snapshots sealed; /* waiting for the sealed batch to be committed */
    size_t sending;                    /* handed out and not yet reported */
    /* A snapshot received from the leader: raft has accepted it, its log write is
     * durable, it is being installed */
    uint64_t received_index;
    uint64_t durable_index, durable_term;
    uint64_t install_index, install_term; /* 0: none */
    bool install_collected;
    bool install_keeps_log;               /* see node_install_beside_log */
    uint64_t away_size, away_size_in_use; /* the backend's size before it was replaced */
};

void node_snapshots_init(struct node *node)
{
    node->snapshots = arena_zalloc(node->parts, sizeof(*node->snapshots));
}

/* ---- saved ---- */

static bool own_in_progress(const struct node *node)
{
    return node->snapshots->own.index != 0;
}

/* Describes the applied state as a snapshot. */
static void fill_in(struct node *node, struct raft_snapshot *snapshot)
{
    raft_snapshot_deinit(snapshot);
    *snapshot = (struct raft_snapshot){.index = node->applied, .term = node->applied_term};
    raft_conf_state_now(node->raft, &snapshot->conf_state);
    buf_clear(&node->scratch);
    cluster_v2_snapshot_write(&node->scratch, node->cluster);
    snapshot->data = blob_from(buf_bytes(&node->scratch));
}

void node_save_snapshot_from(struct node *node, uint64_t index)
{
    if (node->applied >= index)
        node->snapshots->wanted = index;
    else if (node_may(node, MAY_APPLY) && !node_cannot_propose(node) && node->applied == node->committed)
        node_propose_internal(node, NODE_FIELD_ALARM, BYTES_EMPTY); /* it lists the alarms */
}

/* After a restart the members are those at the backend's index, so an earlier point cannot be described. */
static bool is_due(const struct node *node)
{
    if (node->applied < backend_consistent_index(node->backend)) return false;
    if (node->snapshots->wanted > node->snapshot_index) return true;
    if (node_is(node, FITNESS_DATA_DEGRADED))
        return false; /* the old log may have what the damage has destroyed */
    return node->applied > node->snapshot_index + node->config.snapshot_count ||
           node->snapshots->applied_bytes > node->config.limits.snapshot_bytes || node_must_snapshot(node);
}

static void begin_own(struct node *node)
{
    log_info(node->logger, "triggering snapshot", LOG_HEX("local-member-id", node->config.member_id),
             LOG_UINT("local-member-applied-index", node->applied),
             LOG_UINT("local-member-snapshot-index", node->snapshot_index),
             LOG_UINT("local-member-snapshot-count", node->config.snapshot_count),
             LOG_BOOL("snapshot-forced", node_must_snapshot(node)));
    fill_in(node, &node->snapshots->own);
    node->snapshots->applied_bytes = 0;
    node->seal_now = true;
}

const struct raft_snapshot *node_snapshot_file(struct node *node)
{
    if (!own_in_progress(node) || node->snapshots->is_written ||
        node->sealed_index < node->snapshots->own.index)
        return NULL;
    node->snapshots->has_file = true;
    return &node->snapshots->own;
}

static void write_own(struct node *node)
{
    struct node_log_write *write = mem_zalloc(1, sizeof(*write));
    write->snapshot = &node->snapshots->own;
    write->has_snapshot_file = node->snapshots->has_file;
    write->must_sync = true;
    node_write_log(node, write);
    node->snapshots->is_written = true;
}

static void end_own(struct node *node)
{
    node->snapshots->has_file = node->snapshots->is_written = false;
    raft_snapshot_deinit(&node->snapshots->own);
    node->snapshots->own = (struct raft_snapshot){0};
}

void node_snapshot_when_due(struct node *node)
{
    if (!own_in_progress(node)) {
        if (!is_due(node)) return;
        begin_own(node);
    }
    if (!node->snapshots->is_written && node->backend_durable >= node->snapshots->own.index) write_own(node);
}

void node_snapshot_saved(struct node *node, uint64_t index)
{
    log_info(node->logger, "saved snapshot to disk", LOG_UINT("snapshot-index", index));
    if (index > node->snapshot_index) node->snapshot_index = index;
    if (node->snapshots->is_written && node->snapshots->own.index == index) end_own(node);
}

/* ---- sent ---- */

static void drop(struct node_peer_message *message)
{
    raft_message_deinit(&message->message);
    free(message);
}

static void remove_at(struct node_held_snapshots *held, size_t position)
{
    held->count--;
    memmove(held->items + position, held->items + position + 1,
            (held->count - position) * sizeof(held->items[0]));
}

void node_snapshot_hold(struct node *node, struct node_peer_message *message)
{
    struct node_held_snapshots *held = &node->snapshots->held;
    for (size_t i = 0; i < held->count; i++) {
        if (held->items[i]->message.to != message->message.to) continue;
        drop(held->items[i]); /* raft asks again, so the earlier request has ended */
        remove_at(held, i);
        break;
    }
    if (held->count == NODE_SNAPSHOTS_MAX) {
        raft_report_snapshot(node->raft, message->message.to, false);
        drop(message);
        return;
    }
    held->items[held->count++] = message;
}

/* After a restart the backend may be ahead of the applied index, until the entries have passed
 * through apply.c. */
bool node_snapshot_wants_seal(const struct node *node)
{
    return node->snapshots->held.count > 0 && node->applied == backend_consistent_index(node->backend);
}

static bool is_still_wanted(const struct node *node, const struct raft_message *message)
{
    struct raft_status status = raft_status(node->raft); /* it is ahead of the node after long work */
    if (status.soft_state.role != RAFT_LEADER || message->term != status.hard_state.term) return false;
    for (size_t i = 0; i < raft_progress_count(node->raft); i++)
        if (raft_progress_at(node->raft, i).id == message->to) return true;
    return false;
}

void node_snapshot_sealed(struct node *node)
{
    struct node_held_snapshots *held = &node->snapshots->held, *sealed = &node->snapshots->sealed;
    if (!node_snapshot_wants_seal(node)) return;
    assert(sealed->count == 0);
    for (size_t i = 0; i < held->count; i++) {
        struct node_peer_message *message = held->items[i];
        if (!is_still_wanted(node, &message->message)) {
            drop(message);
            continue;
        }
        fill_in(node, message->message.snapshot);
        sealed->items[sealed->count++] = message;
    }
    held->count = 0;
}

void node_snapshot_committed(struct node *node)
{
    struct node_held_snapshots *sealed = &node->snapshots->sealed;
    for (size_t i = 0; i < sealed->count; i++)
        node_outbox_put(&node->snapshot_messages, &sealed->items[i]->mail);
    node->snapshots->sending += sealed->count;
    sealed->count = 0;
}

void node_snapshots_deinit(struct node *node)
{
    raft_snapshot_deinit(&node->snapshots->own);
    struct node_held_snapshots *lists[] = {&node->snapshots->held, &node->snapshots->sealed};
    for (size_t list = 0; list < 2; list++) {
        for (size_t i = 0; i < lists[list]->count; i++) drop(lists[list]->items[i]);
        lists[list]->count = 0;
    }
}

void node_snapshot_reported(struct node *node, uint64_t id, bool success)
{
    assert(node->snapshots->sending > 0);
    node->snapshots->sending--;
    if (success) node_keep_log(node);
    raft_report_snapshot(node->raft, id, success);
}

bool node_is_sending_snapshot(const struct node *node)
{
    return node->snapshots->sending > 0 || node->snapshots->sealed.count > 0 ||
           node->snapshots->held.count > 0;
}

/* ---- received ---- */

bool node_is_installing(const struct node *node)
{
    return node->snapshots->received_index > node->applied || node_backend_is_away(node);
}

bool node_backend_is_away(const struct node *node)
{
    return node->snapshots->install_index != 0;
}

uint64_t node_backend_size(const struct node *node)
{
    return node_backend_is_away(node) ? node->snapshots->away_size : backend_size(node->backend);
}

uint64_t node_data_index(const struct node *node)
{
    uint64_t index =
        node_backend_is_away(node) ? node->snapshots->install_index : backend_consistent_index(node->backend);
    return index > node->applied ? index : node->applied;
}

static void skip_entries(struct node *node)
{
    struct node_apply_batch *batch;
    while ((batch = STAILQ_FIRST(&node->apply_queue)) != NULL) {
        STAILQ_REMOVE_HEAD(&node->apply_queue, link);
        node_deliver(node, &batch->message.responses);
        raft_message_deinit(&batch->message);
        free(batch);
    }
}

void node_snapshot_taken(struct node *node, const struct raft_snapshot *snapshot)
{
    assert(snapshot->index > node->applied && snapshot->index > node->snapshots->received_index);
    node->snapshots->received_index = snapshot->index;
    if (own_in_progress(node) && !node->snapshots->is_written) end_own(node);
    skip_entries(node);
}

void node_snapshot_durable(struct node *node, const struct raft_snapshot *snapshot)
{
    node->snapshots->durable_index = snapshot->index;
    node->snapshots->durable_term = snapshot->term;
}

static void begin_install(struct node *node, uint64_t index, bool keeps_log)
{
    assert(index >= node->applied && !node_backend_is_away(node));
    if (own_in_progress(node) && !node->snapshots->is_written) end_own(node);
    node->snapshots->away_size = backend_size(node->backend);
    node->snapshots->away_size_in_use = backend_size_in_use(node->backend);
    node->snapshots->install_index = index;
    node->snapshots->install_keeps_log = keeps_log;
    node_comparison_before_install(node);
    node->snapshots->install_collected = false;
}

void node_install_when_due(struct node *node)
{
    if (node->snapshots->durable_index <= node->applied || node_backend_is_away(node)) return;
    if (backend_in_flight(node->backend)) return;
    log_info(node->logger, "applying snapshot", LOG_UINT("current-applied-index", node->applied),
             LOG_UINT("incoming-leader-snapshot-index", node->snapshots->durable_index),
             LOG_UINT("incoming-leader-snapshot-term", node->snapshots->durable_term));
    node->snapshots->install_term = node->snapshots->durable_term;
    begin_install(node, node->snapshots->durable_index, false);
}

void node_install_beside_log(struct node *node, uint64_t index)
{
    if (!backend_in_flight(node->backend)) begin_install(node, index, true);
}

/* Everything in the new backend is committed, and uncommitted changes to the old one are gone. */
static void take_backend_back(struct node *node)
{
    assert(node_backend_is_away(node) && node->snapshots->install_collected);
    if (!node->snapshots->install_keeps_log) {
        node->applied = node->snapshots->install_index;
        node_set_applied_term(node, node->snapshots->install_term);
        node->snapshots->applied_bytes = 0;
    }
    node_restart_batches(node, node->snapshots->install_index);
    node_restart_compaction(node);
    node->snapshots->install_index = 0;
}

void node_install_failed(struct node *node, const struct error *error)
{
    take_backend_back(node);
    if (!node_is(node, FITNESS_REPAIR_NONE)) node_repair_begin(node);
    node_data_broken(node, error->text);
}

/* Raft has not seen this database, and the changes of members in it are skipped like all its entries. */
static struct error *give_members_to_raft(struct node *node)
{
    struct raft_conf_state state = {0};
    cluster_conf_state(node->cluster, &state);
    struct error *error = raft_restore_conf_state(node->raft, node_data_index(node), &state);
    raft_conf_state_deinit(&state);
    return error;
}

void node_installed(struct node *node, struct node_state *state)
{
    assert(backend_consistent_index(node->backend) == node->snapshots->install_index);
    node_jobs_restart(node);
    take_backend_back(node);
    node_exchange_state(node, state);
    struct error *error = node->snapshots->install_keeps_log ? give_members_to_raft(node) : NULL;
    auth_tokens_forget_all(node->tokens); /* a skipped entry may have ended them */
    watch_hub_restore(node->watches, node->store);
    node_recheck_watches(node, state->auth);
    node_comparison_after_install(node);
    node_observe_position(node, NODE_INSTALLED);
    node_doubt_proposals(node);
    node->removed = cluster_is_removed(node->cluster, node->config.member_id);
    node_forget_schema(node);
    node->publishing = false; /* the entry may be among the skipped ones; publishing twice is harmless */
    node->more = true;
    log_info(node->logger, "applied snapshot", LOG_UINT("current-applied-index", node->applied),
             LOG_INT("revision", mvcc_revision(node->store)));
    if (!node_is(node, FITNESS_REPAIR_NONE)) node_repair_end(node);
    if (error != NULL) node_data_broken(node, error->text);
    error_free(error);
}

uint64_t node_next_install(struct node *node)
{
    if (!node_backend_is_away(node) || node->snapshots->install_collected) return 0;
    node->snapshots->install_collected = true;
    return node->snapshots->install_index;
}

void node_snapshot_count_entry(struct node *node, const struct raft_entry *entry)
{
    node->snapshots->applied_bytes += sizeof(*entry) + blob_bytes(entry->data).size;
}

uint64_t node_backend_size_in_use(const struct node *node)
{
    return node_backend_is_away(node) ? node->snapshots->away_size_in_use
                                      : backend_size_in_use(node->backend);
}
