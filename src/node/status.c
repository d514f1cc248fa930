/* The node's state in numbers, for the Status call and for the gauges of the metrics. */
#include "node/node_internal.h"

#include "node/comparison.h"
#include "node/peers.h"
#include "node/persist.h"
#include "node/propose.h"
#include "node/queuing.h"
#include "node/snapshot.h"
#include "node/versions.h"

void node_status(const struct node *node, struct node_status *status)
{
    struct watch_stats watches;
    watch_hub_stats(node->watches, &watches);
    struct raft_status raft = raft_status(node->raft);

    *status = (struct node_status){
        .leader = node->soft.lead,
        .term = node->term,
        .committed = node->committed,
        .applied = node->applied,
        .is_learner = raft.is_learner,
        .backend_size = node_backend_size(node),
        .backend_size_in_use = node_backend_size_in_use(node),
        .revision = mvcc_revision(node->store),
        .compact_revision = mvcc_compact_revision(node->store),
        .keys = mvcc_index_live_keys(mvcc_index(node->store)),
        .watchers = watches.watchers,
        .slow_watchers = watches.slow_watchers,
        .watch_streams = watches.streams,
        .watch_events = watches.events,
        .leases = lessor_count(node->lessor),
        .proposals_pending = node_waiter_count(node) + node_queued_writes(node),
        .log_writes_pending = node_log_writes_pending(node),
        .fitness = fitness_cause(&node->fitness),
        .has_agreed = node_has_agreed(node),
        .has_fence = node_is(node, FITNESS_LOG_ASKING) || node_is(node, FITNESS_LOG_CATCHING_UP),
        .alarm_nospace = node_alarm_active(node, ETCDSERVERPB__ALARM_TYPE__NOSPACE),
        .alarm_corrupt = node_alarm_active(node, ETCDSERVERPB__ALARM_TYPE__CORRUPT),
        .auth_enabled = auth_is_enabled(node->auth),
        .auth_revision = auth_revision(node->auth),
    };
}

static void flush_kv_counts(struct node_metrics *metrics, struct kv_counts *counts)
{
    if (counts->puts > 0) {
        metric_add(&metrics->puts, counts->puts);
        metric_gauge_add(&metrics->put_bytes, (int64_t)counts->put_bytes);
    }
    if (counts->deletes > 0) metric_add(&metrics->deletes, counts->deletes);
    *counts = (struct kv_counts){0};
}

void node_update_gauges(struct node *node)
{
    struct node_status status;
    struct node_metrics *metrics = &node->metrics;
    node_status(node, &status);
    flush_kv_counts(metrics, &node->kv.counts);

    metric_set(&metrics->has_leader, status.leader != 0);
    metric_set(&metrics->expects_leader, node_expects_leader(node));
    metric_set(&metrics->is_leader, node->soft.role == RAFT_LEADER);
    metric_set(&metrics->is_learner, status.is_learner);
    metric_set(&metrics->leader, (int64_t)status.leader);
    metric_set(&metrics->term, (int64_t)status.term);
    metric_set(&metrics->proposals_committed, (int64_t)status.committed);
    metric_set(&metrics->proposals_applied, (int64_t)status.applied);
    metric_set(&metrics->queued_writes, (int64_t)node_queued_writes(node));
    metric_set(&metrics->queued_reads, (int64_t)node_queued_reads(node));
    metric_set(&metrics->proposals_pending, (int64_t)status.proposals_pending);
    metric_set(&metrics->saved_snapshot, (int64_t)node->snapshot_index);

    metric_set(&metrics->keys, (int64_t)status.keys);
    metric_set(&metrics->watchers, (int64_t)status.watchers);
    metric_set(&metrics->slow_watchers, (int64_t)status.slow_watchers);
    metric_set(&metrics->watch_streams, (int64_t)status.watch_streams);
    metric_add(&metrics->events, status.watch_events - metric_read(&metrics->events));
    metric_set(&metrics->leases, (int64_t)status.leases);
    metric_set(&metrics->revision, status.revision);
    metric_set(&metrics->compact_revision, status.compact_revision);

    metric_set(&metrics->db_size, (int64_t)status.backend_size);
    metric_set(&metrics->db_size_in_use, (int64_t)status.backend_size_in_use);
    if (!node_backend_is_away(node))
        metric_set(&metrics->open_read_transactions, (int64_t)backend_open_read_transactions(node->backend));
    node_show_alarms(node);

    metric_set(&metrics->applying_snapshot, node_is_installing(node));
    metric_set(&metrics->log_waits, node_log_waits(node));
    metric_set(&metrics->stored_index, (int64_t)node->log->hard_state.commit);
    metric_set(&metrics->auth_enabled, status.auth_enabled);
    metric_set(&metrics->auth_revision, (int64_t)status.auth_revision);
    metric_set(&metrics->published, node->published);

    struct version version;
    int64_t cluster = cluster_version(node->cluster, &version) ? version.major * 1000 + version.minor : 0;
    int64_t schema = node_schema(node).major * 1000 + node_schema(node).minor;
    metric_set(&metrics->cluster_version, cluster);
    metric_set(&metrics->storage_version, schema >= 3004 ? schema : 0); /* earlier schemas have no version */
}
