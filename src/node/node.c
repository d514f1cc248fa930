/* The node's life: time, the order of work in a run, its outputs, the stop. recover.c creates it. */
#include "node/node_internal.h"

#include "base/container.h"
#include "base/duration.h"
#include "node/authorize.h"
#include "node/compaction.h"
#include "node/expiry.h"
#include "node/fence.h"
#include "node/founding.h"
#include "node/healing.h"
#include "node/log_memory.h"
#include "node/page_fetch.h"
#include "node/peers.h"
#include "node/persist.h"
#include "node/prefetch.h"
#include "node/propose.h"
#include "node/queuing.h"
#include "node/read_rounds.h"
#include "node/rejoin.h"
#include "node/relist.h"
#include "node/repair.h"
#include "node/snapshot.h"
#include "node/stall.h"
#include "node/stand_in.h"
#include "node/versions.h"

#include <assert.h>
#include <stdlib.h>

struct node_limits node_limits_default(void)
{
    return (struct node_limits){
        .max_request_bytes = 1536 * 1024,
        .max_txn_operations = KV_MAX_TXN_OPERATIONS_DEFAULT,
        .max_response_bytes = INT32_MAX,
        .quota_bytes = UINT64_C(2) << 30,
        .log_memory_bytes = 64 << 20,
        .absent_log_bytes = 1 << 30,
        .replicated_log_bytes = 4 << 20,
        .log_backlog_bytes = 256 << 20,
        .snapshot_bytes = 32 << 20, /* half a segment, so that the log needs only its last two */
        /* In flight: 20 MB, or 4,300 small writes, which is less than NODE_APPLY_GAP_MAX. */
        .admission = {.backlog = 8 * MILLISECOND, .in_flight = 40 * MILLISECOND},
        .log_compact_step = 100,
        .max_message_bytes = 1 << 20,
        .backend_memory_bytes = 96 << 20,
        .batch_bytes = 4 << 20,
        .compaction_rows = 1000,
        .compaction_pause = 10 * MILLISECOND,
        .range_slice = 250,
        .residency_time = MILLISECOND,
        .watch_window_bytes = 1 << 20,
    };
}

/* ---- inputs ---- */

/* A single voter need not wait for an election timeout. */
static bool campaigns_alone(const struct node *node)
{
    if (node->soft.lead != RAFT_NONE || node->applied != node->committed || node_is_rejoining(node))
        return false;
    if (raft_progress_count(node->raft) != 1) return false;
    struct raft_progress_status only = raft_progress_at(node->raft, 0);
    return only.voter && only.id == node->config.member_id;
}

/* Once it has applied everything committed, it need not even wait for the first tick. */
static bool campaigns_at_once(const struct node *node)
{
    return node->soft.role == RAFT_FOLLOWER && campaigns_alone(node);
}

/* Nothing depends on a follower's first tick after a message of its leader. So the tick is left to the run that the
 * next heartbeat causes, and the follower does not wake for it. */
static bool dozes(const struct node *node)
{
    if (!node->config.shortcuts || node->soft.role != RAFT_FOLLOWER) return false;
    struct raft_status status = raft_status(node->raft);
    return status.soft_state.role == RAFT_FOLLOWER && status.soft_state.lead != RAFT_NONE &&
           status.election_elapsed == 0;
}

/* Also for the members whose heartbeat raft has spared, so that their next one does not count as late. */
static void observe_beat(struct node *node)
{
    if (!node->config.shortcuts || raft_status(node->raft).soft_state.role != RAFT_LEADER ||
        node->soft.role != RAFT_LEADER)
        return;
    for (size_t i = 0; i < raft_progress_count(node->raft); i++) {
        uint64_t id = raft_progress_at(node->raft, i).id;
        if (id != node->config.member_id) node_observe_heartbeat(node, id);
    }
}

void node_tick(struct node *node, int64_t now, uint64_t wall_ms)
{
    assert(now >= node->now);
    if (node->run_is_long) node_end_long_run(node, now);
    node->now = now;
    node->wall_ms = wall_ms;
    if (node->started_at == 0) node->started_at = now;
    node_campaign_when_due(node);
    if (now < node->next_tick && !campaigns_at_once(node)) return;
    node_account_waiting(node);
    if (dozes(node)) {
        raft_tick(node->raft);
        node_stall_tick(node);
        node->next_tick += node->config.tick;
        if (now < node->next_tick) return;
    }
    /* A late call counts as one tick only: a paused process has not listened in the meantime. */
    node->next_tick = now + node->config.tick;
    node_remember_active_peers(node);
    if (campaigns_alone(node))
        raft_campaign(node->raft);
    else
        raft_tick(node->raft);
    observe_beat(node);
    node_stall_tick(node);
}

void node_peer_unreachable(struct node *node, uint64_t id)
{
    raft_report_unreachable(node->raft, id);
}

void node_stop(struct node *node)
{
    node->stopped = true;
    node_fail_requests(node);
    node_observe_position(node, NODE_STOPPING);
}

/* ---- running ---- */

/* A message may have ended this member's leadership since the last ready, or it may be transferring its
 * leadership. Revocations proposed now would wait and then be forwarded to the new leader, where the leases
 * may have been renewed. */
static bool leads(const struct node *node)
{
    struct raft_status status = raft_status(node->raft);
    return node->soft.role == RAFT_LEADER && status.soft_state.role == RAFT_LEADER &&
           status.lead_transferee == RAFT_NONE;
}

/* Watchers that miss a page are set aside until it is fetched, and those with cached rows go on. */
static struct error *feed_watchers(struct node *node)
{
    size_t rows = node->config.limits.range_slice;
    bool is_fetching = node_scan_waits(node, NODE_SCAN_WATCHERS), more = false;
    node_cached_scan_begin(node);
    enum watch_dry_run slice =
        watch_hub_dry_run(node->watches, rows, is_fetching ? 0 : NODE_FETCHES_IN_A_ROW);
    node_watchers_dry_run_end(node);

    node_waiting_begin(node);
    struct error *error = watch_hub_run(node->watches, node->now, slice == WATCH_NO_SLICE ? 0 : rows, &more);
    node_waiting_end(node, slice == WATCH_SLICE_CACHED);
    node->more = node->more || watch_hub_is_behind(node->watches);
    return error;
}

/* A slice ends only between two revisions, and one revision may have any size. */
static struct error *serve_watchers(struct node *node)
{
    bool more = false;
    if (!watch_hub_is_behind(node->watches)) return watch_hub_run(node->watches, node->now, 0, &more);
    if (node->run_is_brief) {
        node->more = true;
        return NULL;
    }
    node_lend_raft(node);
    struct error *error = feed_watchers(node);
    node_reclaim_raft(node);
    return error;
}

/* Work on the applied state. */
static struct error *serve(struct node *node)
{
    node_release_held(node);
    TRY(node_read_serve(node));
    if (node->config.is_offline) return serve_watchers(node);
    TRY(node_survive_damage(node, node_compact_some(node)));
    node_answer_compactions(node);
    node_answer_passwords(node);
    TRY(node_serve_settled(node));
    TRY(serve_watchers(node));
    node_follow_cluster_version(node);
    node_snapshot_when_due(node);
    if (node->stopped) node->seal_now = true; /* commit what is applied before the member ends */
    node_seal_when_due(node);
    node_write_commit_when_due(node);
    if (node->stopped) node_observe_position(node, NODE_STOPPING);
    return NULL;
}

static struct error *run(struct node *node)
{
    node_compact_log(node); /* only entries of earlier runs, which observers have already seen */
    node_rejoin_start_over(node);
    node_expire_proposals(node);
    node_guard_release(node);
    if (leads(node) && !node->stopped && node_may(node, MAY_APPLY)) {
        node_maintain_leases(node);
        node_agree_on_version(node);
        node_leave_hung_disk(node);
        node_leave_overfull_log(node);
    }
    node_publish(node);
    node_release_member_changes(node);
    node_queuing_run(node);
    node_stall_turn_away(node);
    node_flush_proposals(node);
    node_read_advance(node);
    do {
        while (raft_has_ready(node->raft)) node_take_ready(node);
        node_find_founding(node);
        TRY(node_apply_some(node));
        node_repeat_late_proposals(node);
        if (!node->run_is_long && node_admit_waiting_writes(node)) node_flush_proposals(node);
        /* Confirm reads that need no message now instead of in the next run. */
        node_read_advance(node);
    } while (!node->run_is_long && raft_has_ready(node->raft));
    if (!node->run_is_long) {
        node_prefetch_ahead(node);
        node_answer_transfers(node);
        node_rejoin_run(node);
    }
    if (node_is_installing(node)) {
        node_install_when_due(node);
        return NULL;
    }
    if (!node_needs_repair(node)) return serve(node);
    node_write_commit_when_due(node);
    return NULL;
}

struct error *node_run(struct node *node)
{
    TRY(node_check_fence(node));
    node->more = false;
    TRY(node_notice_damage(node, NULL));
    TRY(node_notice_damage(node, run(node)));
    return node->run_is_long ? NULL : node_healing_run(node);
}

struct error *node_run_briefly(struct node *node)
{
    node->run_is_brief = true;
    struct error *error = node_run(node);
    node->run_is_brief = false;
    return error;
}

static void earlier(int64_t *at, int64_t candidate)
{
    if (candidate < *at) *at = candidate;
}

static int64_t next_wake(const struct node *node)
{
    int64_t at = campaigns_at_once(node) ? node->now : node->next_tick;
    if (dozes(node)) at += node->config.tick;
    earlier(&at, node_campaign_wake_at(node));
    earlier(&at, node_read_wake_at(node));
    earlier(&at, node_queuing_wake_at(node));
    earlier(&at, node_guard_wake_at(node));
    if (node_is_installing(node) || node_needs_repair(node)) return at;
    if (backend_pending_operations(node->backend) > 0 && !backend_in_flight(node->backend))
        earlier(&at, node_seal_time(node));
    earlier(&at, node_compaction_wake_at(node));
    earlier(&at, watch_hub_wake_at(node->watches));
    if (leads(node) && !node->stopped) earlier(&at, node_expiry_wake_at(node));
    return at;
}

void node_collect(struct node *node, struct node_ready *ready)
{
    node_take_watch_messages(node);
    *ready = (struct node_ready){
        .replies = node_outbox_take(&node->replies),
        .watch_messages = node_outbox_take(&node->watch_messages),
        .log_writes = node_outbox_take(&node->log_writes),
        .peer_messages = node_outbox_take(&node->peer_messages),
        .snapshots = node_outbox_take(&node->snapshot_messages),
        .batch = node_next_batch(node),
        .fetches = node_take_fetches(node),
        .rebuild = node_next_rebuild(node),
        .install = node_next_install(node),
        .more = node->more,
        .wake_at = next_wake(node),
        .published = node->published,
        .withdraws = node_withdraws(node),
        .removed = node->removed,
        .membership_changed = node->membership_changed,
    };
    node->membership_changed = false;
    if (ready->batch != NULL) ready->snapshot_file = node_snapshot_file(node);
    node_update_gauges(node);
}

/* Drops messages that were added after the last node_collect. */
static void drop_peer_messages(struct mail *messages)
{
    while (messages != NULL) {
        struct node_peer_message *message = CONTAINER(messages, struct node_peer_message, mail);
        messages = messages->next;
        raft_message_deinit(&message->message);
        free(message);
    }
}

void node_free(struct node *node)
{
    if (node == NULL) return;
    drop_peer_messages(node->peer_messages.oldest);
    node_drop_deferred_readies(node);
    node_disk_deinit(node);
    while (!STAILQ_EMPTY(&node->apply_queue)) {
        struct node_apply_batch *batch = STAILQ_FIRST(&node->apply_queue);
        STAILQ_REMOVE_HEAD(&node->apply_queue, link);
        raft_message_deinit(&batch->message);
        free(batch);
    }
    node_proposals_deinit(node);
    node_queuing_deinit(node);
    assert(node->replies.oldest == NULL);
    node_drop_held_watches(node, NULL);
    watch_hub_free(node->watches);
    auth_store_close(node->auth);
    auth_tokens_free(node->tokens);
    lessor_close(node->lessor);
    cluster_free(node->cluster);
    mvcc_close(node->store);
    node_fence_deinit(node);
    node_rejoin_deinit(node);
    node_repair_deinit(node);
    node_relist_deinit(node);
    raft_free(node->raft);
    if (node->log != NULL) raft_memory_storage_deinit(node->log);
    free(node->log);
    node_snapshots_deinit(node);
    arena_free(node->arena);
    blob_list_deinit(&node->garbage);
    node_cache_deinit(node);
    buf_deinit(&node->scratch);
    arena_free(node->parts);
    free(node);
}

/* ---- inspection ---- */

struct node_metrics *node_metrics(struct node *node)
{
    return &node->metrics;
}

const struct fitness *node_fitness(const struct node *node)
{
    return &node->fitness;
}

const struct cluster *node_cluster(const struct node *node)
{
    return node->cluster;
}

struct mvcc_store *node_store(struct node *node)
{
    return node->store;
}

const struct auth_store *node_auth(const struct node *node)
{
    return node->auth;
}

const struct raft *node_raft(const struct node *node)
{
    return node->raft;
}

struct raft *node_mutable_raft(struct node *node)
{
    return node->raft;
}

uint64_t node_member_id(const struct node *node)
{
    return node->config.member_id;
}

void node_set_election_timeout(struct node *node, uint32_t ticks)
{
    raft_set_randomized_election_timeout(node->raft, ticks);
}
