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
#include "node/node_internal.h"

#include "base/duration.h"

#include <assert.h>
#include <stdlib.h>

/* ---- saved ---- */

static bool own_in_progress(const struct node *node)
{
    return node->snapshot.index != 0;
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

/* Whether an etcd of the cluster's version might fail to replay the log. */
static bool is_forced(const struct node *node)
{
    return node->versions.newer_index > node->snapshot_index;
}

void node_save_snapshot_from(struct node *node, uint64_t index)
{
    if (node->applied >= index)
        node->snapshot_wanted = index;
    else if (node_is_fit(node) && !node_cannot_propose(node) && node->applied == node->committed)
        node_propose_internal(node, NODE_FIELD_ALARM, BYTES_EMPTY); /* it lists the alarms */
}

/* After a restart the members are those at the backend's index, so an earlier point cannot be described. */
static bool is_due(const struct node *node)
{
    if (node->applied < backend_consistent_index(node->backend)) return false;
    if (node->snapshot_wanted > node->snapshot_index) return true;
    return node->applied > node->snapshot_index + node->config.snapshot_count ||
           node->applied_bytes > node->config.limits.snapshot_bytes || is_forced(node);
}

static void begin_own(struct node *node)
{
    log_info(node->logger, "triggering snapshot", LOG_HEX("local-member-id", node->config.member_id),
             LOG_UINT("local-member-applied-index", node->applied),
             LOG_UINT("local-member-snapshot-index", node->snapshot_index),
             LOG_UINT("local-member-snapshot-count", node->config.snapshot_count),
             LOG_BOOL("snapshot-forced", is_forced(node)));
    fill_in(node, &node->snapshot);
    node->applied_bytes = 0;
    node->seal_now = true;
}

const struct raft_snapshot *node_snapshot_file(struct node *node)
{
    if (!own_in_progress(node) || node->snapshot_written || node->sealed_index < node->snapshot.index)
        return NULL;
    node->snapshot_has_file = true;
    return &node->snapshot;
}

static void write_own(struct node *node)
{
    struct node_log_write *write = mem_zalloc(1, sizeof(*write));
    write->snapshot = &node->snapshot;
    write->has_snapshot_file = node->snapshot_has_file;
    write->must_sync = true;
    node_write_log(node, write);
    node->snapshot_written = true;
}

static void end_own(struct node *node)
{
    node->snapshot_has_file = node->snapshot_written = false;
    raft_snapshot_deinit(&node->snapshot);
    node->snapshot = (struct raft_snapshot){0};
}

void node_snapshot_when_due(struct node *node)
{
    if (!own_in_progress(node)) {
        if (!is_due(node)) return;
        begin_own(node);
    }
    if (!node->snapshot_written && node->backend_durable >= node->snapshot.index) write_own(node);
}

void node_snapshot_saved(struct node *node, uint64_t index)
{
    log_info(node->logger, "saved snapshot to disk", LOG_UINT("snapshot-index", index));
    if (index > node->snapshot_index) node->snapshot_index = index;
    if (node->snapshot_written && node->snapshot.index == index) end_own(node);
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
    struct node_held_snapshots *held = &node->snapshots_held;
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
    return node->snapshots_held.count > 0 && node->applied == backend_consistent_index(node->backend);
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
    struct node_held_snapshots *held = &node->snapshots_held, *sealed = &node->snapshots_sealed;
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
    struct node_held_snapshots *sealed = &node->snapshots_sealed;
    for (size_t i = 0; i < sealed->count; i++) node_outbox_put(&node->snapshots, &sealed->items[i]->mail);
    node->snapshots_sending += sealed->count;
    sealed->count = 0;
}

void node_snapshot_forget_all(struct node *node)
{
    struct node_held_snapshots *lists[] = {&node->snapshots_held, &node->snapshots_sealed};
    for (size_t list = 0; list < 2; list++) {
        for (size_t i = 0; i < lists[list]->count; i++) drop(lists[list]->items[i]);
        lists[list]->count = 0;
    }
}

void node_snapshot_reported(struct node *node, uint64_t id, bool success)
{
    assert(node->snapshots_sending > 0);
    node->snapshots_sending--;
    if (success) node_keep_log(node);
    raft_report_snapshot(node->raft, id, success);
}

bool node_is_sending_snapshot(const struct node *node)
{
    return node->snapshots_sending > 0 || node->snapshots_sealed.count > 0 || node->snapshots_held.count > 0;
}

/* ---- received ---- */

bool node_is_installing(const struct node *node)
{
    return node->received_index > node->applied || node_backend_is_away(node);
}

bool node_backend_is_away(const struct node *node)
{
    return node->install_index != 0;
}

uint64_t node_backend_size(const struct node *node)
{
    return node_backend_is_away(node) ? node->away_size : backend_size(node->backend);
}

uint64_t node_data_index(const struct node *node)
{
    uint64_t index =
        node_backend_is_away(node) ? node->install_index : backend_consistent_index(node->backend);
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
    assert(snapshot->index > node->applied && snapshot->index > node->received_index);
    node->received_index = snapshot->index;
    if (own_in_progress(node) && !node->snapshot_written) end_own(node);
    skip_entries(node);
}

void node_snapshot_durable(struct node *node, const struct raft_snapshot *snapshot)
{
    node->durable_index = snapshot->index;
    node->durable_term = snapshot->term;
}

static void begin_install(struct node *node, uint64_t index, bool keeps_log)
{
    assert(index >= node->applied && !node_backend_is_away(node));
    if (own_in_progress(node) && !node->snapshot_written) end_own(node);
    node->away_size = backend_size(node->backend);
    node->away_size_in_use = backend_size_in_use(node->backend);
    node->install_index = index;
    node->install_keeps_log = keeps_log;
    if (node->config.repairs) node_set_mark(node, NODE_MARK_COPIED, true);
    node->install_collected = false;
}

void node_install_when_due(struct node *node)
{
    if (node->durable_index <= node->applied || node_backend_is_away(node)) return;
    if (backend_in_flight(node->backend)) return;
    log_info(node->logger, "applying snapshot", LOG_UINT("current-applied-index", node->applied),
             LOG_UINT("incoming-leader-snapshot-index", node->durable_index),
             LOG_UINT("incoming-leader-snapshot-term", node->durable_term));
    node->install_term = node->durable_term;
    begin_install(node, node->durable_index, false);
}

void node_install_beside_log(struct node *node, uint64_t index)
{
    if (!backend_in_flight(node->backend)) begin_install(node, index, true);
}

/* Everything in the new backend is committed, and uncommitted changes to the old one are gone. */
static void take_backend_back(struct node *node)
{
    assert(node_backend_is_away(node) && node->install_collected);
    if (!node->install_keeps_log) {
        node->applied = node->install_index;
        node_set_applied_term(node, node->install_term);
        node->applied_bytes = 0;
    }
    node->backend_durable = node->sealed_index = node->install_index;
    node->batches_committed = ++node->batches_sealed;
    node->seal_now = false;
    node->seal_at = node->now + node->config.backend_batch_interval;
    node->compaction.began = 0;
    node->compaction.next_at = node->now;
    node->install_index = 0;
}

void node_install_failed(struct node *node, const struct error *error)
{
    take_backend_back(node);
    backend_condemn(node->backend, error->text);
    if (node_needs_repair(node))
        node_repair_begin(node);
    else
        node_become_unfit(node, NODE_DAMAGED, error->text);
}

/* Raft has not seen this database, and the changes of members in it are skipped like all its entries. */
static void give_members_to_raft(struct node *node)
{
    struct raft_conf_state state = {0};
    cluster_conf_state(node->cluster, &state);
    struct error *error = raft_restore_conf_state(node->raft, node_data_index(node), &state);
    if (error != NULL) backend_condemn(node->backend, error->text);
    error_free(error);
    raft_conf_state_deinit(&state);
}

void node_installed(struct node *node, struct node_state *state)
{
    assert(backend_consistent_index(node->backend) == node->install_index);
    node_jobs_restart(node);
    take_backend_back(node);
    node_exchange_state(node, state);
    if (node->install_keeps_log) give_members_to_raft(node);
    node_forget_digests(node);
    auth_tokens_forget_all(node->tokens); /* a skipped entry may have ended them */
    watch_hub_restore(node->watches, node->store);
    node_observe_position(node, NODE_INSTALLED);
    node_doubt_proposals(node);
    node->removed = cluster_is_removed(node->cluster, node->config.member_id);
    node->versions.schema = node->versions.returns_to = (struct version){0};
    node->publishing = false; /* the entry may be among the skipped ones; publishing twice is harmless */
    node->more = true;
    log_info(node->logger, "applied snapshot", LOG_UINT("current-applied-index", node->applied),
             LOG_INT("revision", mvcc_revision(node->store)));
    if (node_needs_repair(node)) node_repair_end(node);
}
