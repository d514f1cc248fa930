#include "server/http/metrics.h"

#include "base/duration.h"
#include "base/memory.h"
#include "base/metrics_writer.h"
#include "base/optional_call.h"
#include "base/parallel.h"
#include "config.h"
#include "net/inflight.h"
#include "server/accounting/audit.h"
#include "server/options/options.h"
#include "server/process/allocator.h"
#include "server/process/descriptors.h"
#include "tls/trust.h"

#include <dirent.h>
#include <inttypes.h>
#include <math.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <time.h>
#include <unistd.h>

#define SECONDS      1e9
#define MILLISECONDS 1e6

enum { LABELS_MAX = 320 };

/* ---- metrics of the node ---- */

struct counter_row {
    const char *name;
    size_t offset;
    const char *type;
    const char *help;
};

#define COUNTER(name_, field_, help_)                                                                        \
    {                                                                                                        \
        name_, offsetof(struct node_metrics, field_), "counter", help_                                       \
    }
#define GAUGE(name_, field_, help_)                                                                          \
    {                                                                                                        \
        name_, offsetof(struct node_metrics, field_), "gauge", help_                                         \
    }

/* The node's counters and gauges. Both kinds are 64-bit integers, so write_node reads them alike. */
static const struct counter_row node_rows[] = {
    GAUGE("etcd_server_has_leader", has_leader,
          "1 while this member has a leader. At 0 it cannot serve writes."),
    GAUGE("etcd_server_is_leader", is_leader, "1 on the leader, 0 on all other members."),
    GAUGE("etcd_server_is_learner", is_learner, "1 while this member is a learner, which has no vote."),
    COUNTER("etcd_server_leader_changes_seen_total", leader_changes,
            "Number of leader changes that this member has seen."),
    GAUGE("etcd_server_proposals_committed_total", proposals_committed,
          "Index of the last log entry that this member knows to be committed."),
    GAUGE("etcd_server_proposals_applied_total", proposals_applied,
          "Index of the last log entry that this member has applied; it should follow the committed index "
          "closely."),
    GAUGE("etcd_server_proposals_pending", proposals_pending,
          "Writes that this member has accepted and not yet answered."),
    COUNTER("etcd_server_proposals_failed_total", proposals_failed,
            "Writes that raft refused, or that timed out before they were applied."),
    COUNTER("etcd_server_read_indexes_failed_total", read_indexes_failed,
            "Number of times linearizable reads failed because no leader confirmed them."),
    COUNTER("etcd_disk_backend_cache_misses_total", cache_misses,
            "Number of times a read waited for part of the database that was not in memory."),
    COUNTER("etcd_server_slow_read_indexes_total", slow_read_indexes,
            "Number of times the leader was slow to confirm linearizable reads and was asked again."),
    COUNTER("etcd_server_slow_apply_total", slow_applies,
            "Requests whose execution took longer than --warning-apply-duration."),
    COUNTER("etcd_server_heartbeat_send_failures_total", heartbeat_send_failures,
            "Heartbeats that this leader sent more than one interval late."),
    COUNTER("etcd_server_learner_promote_successes", learner_promotes,
            "Learners that this member, as leader, has promoted to voters."),
    GAUGE("etcd_server_snapshot_apply_in_progress_total", applying_snapshot,
          "1 while this member replaces its database with the leader's snapshot."),
    COUNTER("etcd_mvcc_put_total", puts, "Puts applied on this member, including those inside transactions."),
    COUNTER("etcd_mvcc_delete_total", deletes,
            "Deletes applied on this member, including those inside transactions and one for each key of an "
            "expired or revoked lease."),
    COUNTER("etcd_mvcc_range_total", ranges, "Reads of a key or a range that this member has executed."),
    COUNTER("etcd_mvcc_txn_total", txns, "Transactions that this member has applied from the log."),
    COUNTER("etcd_debugging_mvcc_put_total", puts, "Older name of etcd_mvcc_put_total."),
    COUNTER("etcd_debugging_mvcc_delete_total", deletes, "Older name of etcd_mvcc_delete_total."),
    COUNTER("etcd_debugging_mvcc_range_total", ranges, "Older name of etcd_mvcc_range_total."),
    COUNTER("etcd_debugging_mvcc_txn_total", txns, "Older name of etcd_mvcc_txn_total."),
    GAUGE("etcd_mvcc_db_total_size_in_bytes", db_size,
          "Size of the database, including free pages. The quota applies to this size."),
    GAUGE("etcd_debugging_mvcc_db_total_size_in_bytes", db_size,
          "Older name of etcd_mvcc_db_total_size_in_bytes."),
    GAUGE("etcd_mvcc_db_total_size_in_use_in_bytes", db_size_in_use,
          "Size of the database excluding free pages: roughly its size after defragmentation."),
    GAUGE("etcd_mvcc_db_open_read_transactions", open_read_transactions,
          "Open read transactions. The pages that they use cannot be reused until they finish."),
    GAUGE("etcd_debugging_auth_revision", auth_revision,
          "Revision of the users and roles; it increases when they change."),
    GAUGE("etcd_debugging_mvcc_keys_total", keys, "Keys in this member's index."),
    GAUGE("etcd_debugging_mvcc_watch_stream_total", watch_streams,
          "Watch streams that are open; each may carry many watchers."),
    GAUGE("etcd_debugging_mvcc_watcher_total", watchers, "Watchers on all streams of this member."),
    GAUGE("etcd_debugging_mvcc_slow_watcher_total", slow_watchers,
          "Watchers that have fallen behind and are catching up from the database."),
    GAUGE("etcd_debugging_mvcc_pending_events_total", pending_events,
          "Events queued in memory to be sent to watchers."),
    COUNTER("etcd_debugging_mvcc_events_total", events,
            "Events sent to watchers, counted once for each watcher."),
    GAUGE("etcd_debugging_mvcc_current_revision", revision, "Newest revision of the keys on this member."),
    GAUGE("etcd_debugging_mvcc_compact_revision", compact_revision,
          "Revision before which the history is compacted."),
    COUNTER("etcd_debugging_mvcc_db_compaction_keys_total", compacted_keys,
            "Old versions of keys that compactions have removed."),
    GAUGE("etcd_debugging_mvcc_db_compaction_last", db_compaction_last,
          "When a compaction last finished, in Unix seconds; 0 if none has since startup."),
    GAUGE("etcd_debugging_mvcc_total_put_size_in_bytes", put_bytes,
          "Total size of the keys and values of all puts that this member has applied since it started."),
    COUNTER("etcd_debugging_lease_granted_total", leases_granted,
            "Leases granted since this member started."),
    COUNTER("etcd_debugging_lease_revoked_total", leases_revoked,
            "Leases that were revoked or have expired."),
    COUNTER("etcd_debugging_lease_renewed_total", leases_renewed,
            "Lease renewals that this member has handled as leader."),
    COUNTER("etcd_debugging_server_lease_expired_total", leases_expired,
            "Leases that this member, as leader, has found expired."),
};

struct histogram_row {
    const char *name;
    size_t offset;
    double unit;
    const char *help;
};

static const struct histogram_row node_histograms[] = {
    {"etcd_mvcc_hash_duration_seconds", offsetof(struct node_metrics, hash), SECONDS,
     "Time to hash the whole database for a Hash call."},
    {"etcd_mvcc_hash_rev_duration_seconds", offsetof(struct node_metrics, hash_revision), SECONDS,
     "Time to hash the keys up to a revision, as for HashKV."},
    {"etcd_debugging_lease_ttl_total", offsetof(struct node_metrics, lease_ttl), SECONDS,
     "TTLs of granted leases, in seconds."},
    {"etcd_debugging_mvcc_db_compaction_pause_duration_milliseconds",
     offsetof(struct node_metrics, compaction_pause), MILLISECONDS,
     "Duration of one compaction batch, during which requests wait."},
    {"etcd_debugging_mvcc_db_compaction_total_duration_milliseconds",
     offsetof(struct node_metrics, compaction_total), MILLISECONDS,
     "Total duration of a compaction, including the pauses between batches."},
};

static void write_histograms(struct metrics_writer *writer, const struct histogram_row *rows, size_t count,
                             void *metrics)
{
    for (size_t i = 0; i < count; i++) {
        metrics_begin(writer, rows[i].name, "histogram", rows[i].help);
        metrics_histogram(writer, NULL, (void *)((char *)metrics + rows[i].offset), rows[i].unit);
    }
}

static bool is_used(struct metric_histogram *histogram)
{
    for (unsigned i = 0; i <= histogram->count; i++)
        if (atomic_load_explicit(&histogram->buckets[i], memory_order_relaxed) != 0) return true;
    return false;
}

/* As in etcd, a labeled metric appears only after its first use. */
static void write_applies(struct metrics_writer *writer, struct node_metrics *node)
{
    char labels[LABELS_MAX];
    metrics_begin(writer, "etcd_server_apply_duration_seconds", "histogram",
                  "Time to apply one committed log entry, by operation.");
    for (size_t kind = 0; kind < NODE_APPLY_KINDS; kind++)
        for (int success = 0; success < 2; success++) {
            if (!is_used(&node->apply[kind][success])) continue;
            snprintf(labels, sizeof(labels), "op=\"%s\",success=\"%s\",version=\"v3\"", node_apply_name(kind),
                     success ? "true" : "false");
            metrics_histogram(writer, labels, &node->apply[kind][success], SECONDS);
        }
    metrics_begin(writer, "etcd_server_range_duration_seconds", "histogram",
                  "Time to read a range from this member's data.");
    for (int success = 0; success < 2; success++)
        if (is_used(&node->range[success]))
            metrics_histogram(writer, success ? "success=\"true\"" : "success=\"false\"",
                              &node->range[success], SECONDS);
}

static void write_request_durations(struct metrics_writer *writer, struct node_metrics *node)
{
    char labels[LABELS_MAX];
    metrics_begin(writer, "etcd_server_request_duration_seconds", "histogram",
                  "Time from a request to its response, including the wait for consensus.");
    for (size_t kind = 0; kind < NODE_ANSWER_KINDS; kind++)
        for (int success = 0; success < 2; success++) {
            if (!is_used(&node->answers[kind][success])) continue;
            snprintf(labels, sizeof(labels), "success=\"%s\",type=\"%s\"", success ? "true" : "false",
                     node_answer_name(kind));
            metrics_histogram(writer, labels, &node->answers[kind][success], SECONDS);
        }
}

static void write_node(struct metrics_writer *writer, struct node_metrics *node)
{
    for (size_t i = 0; i < sizeof(node_rows) / sizeof(node_rows[0]); i++) {
        const struct counter_row *row = &node_rows[i];
        const void *field = (const char *)node + row->offset;
        int64_t value = atomic_load_explicit((_Atomic int64_t *)(uintptr_t)field, memory_order_relaxed);
        metrics_single(writer, row->name, row->type, row->help, (double)value);
    }
    write_histograms(writer, node_histograms, sizeof(node_histograms) / sizeof(node_histograms[0]), node);
    write_applies(writer, node);
    write_request_durations(writer, node);
}

static void write_watches(struct metrics_writer *writer, struct service_watch_metrics *watches)
{
#define WATCH(name_, field_, help_)                                                                          \
    {                                                                                                        \
        "etcd_debugging_server_watch_send_loop_" name_ "_seconds",                                           \
            offsetof(struct service_watch_metrics, field_), SECONDS, help_                                   \
    }
    static const struct histogram_row rows[] = {
        WATCH("watch_stream_duration", events,
              "Time to send a watcher one response with events, including the wait for a slow client."),
        WATCH("watch_stream_duration_per_event", per_event,
              "Time to send a watch response, divided by the number of events in it."),
        WATCH("control_stream_duration", answers,
              "Time to send the response to a request on a watch stream."),
        WATCH("progress_duration", progress, "Time to send a watcher a progress notification."),
    };
#undef WATCH
    write_histograms(writer, rows, sizeof(rows) / sizeof(rows[0]), watches);
}

/* ---- metrics of the disk ---- */

static void write_seconds_histogram(struct metrics_writer *writer, const char *name, const char *help,
                                    struct metric_histogram *histogram)
{
    metrics_begin(writer, name, "histogram", help);
    metrics_histogram(writer, NULL, histogram, SECONDS);
}

static void write_disk(struct metrics_writer *writer, struct metrics_sources *sources)
{
    write_seconds_histogram(
        writer, "etcd_disk_wal_fsync_duration_seconds",
        "Duration of one fsync of the write-ahead log, including its writes. Every put waits for one.",
        &sources->wal->fsync_duration);
    write_seconds_histogram(writer, "etcd_disk_wal_write_duration_seconds",
                            "Duration of one write to the write-ahead log, excluding the fsync.",
                            &sources->wal->write_duration);
    metrics_single(writer, "etcd_disk_wal_write_bytes_total", "gauge",
                   "Bytes appended to the write-ahead log since startup.",
                   (double)metric_gauge_read(&sources->wal->write_bytes));
    write_seconds_histogram(writer, "etcd_disk_backend_commit_duration_seconds",
                            "Time to commit one batch of changes to the database file.",
                            &sources->backend->commit);
    write_seconds_histogram(writer, "etcd_debugging_disk_backend_commit_rebalance_duration_seconds",
                            "Time that a database commit spends merging and splitting tree nodes.",
                            &sources->backend->rebalance);
    write_seconds_histogram(writer, "etcd_debugging_disk_backend_commit_spill_duration_seconds",
                            "Time that a database commit spends assigning pages.", &sources->backend->spill);
    write_seconds_histogram(writer, "etcd_debugging_disk_backend_commit_write_duration_seconds",
                            "Time that a database commit spends writing and syncing pages.",
                            &sources->backend->write);
    write_seconds_histogram(writer, "etcd_disk_backend_defrag_duration_seconds",
                            "Time of one defragmentation.", &sources->backend->defragment);
    write_seconds_histogram(writer, "etcd_disk_backend_snapshot_duration_seconds",
                            "Time to stream the database to a client, as for etcdctl snapshot save.",
                            &sources->backend->snapshot);
    metrics_single(writer, "etcd_disk_defrag_inflight", "gauge",
                   "1 while this member defragments its database.",
                   (double)metric_gauge_read(&sources->backend->defragmenting));
    write_seconds_histogram(writer, "etcd_snap_fsync_duration_seconds", "Time to sync a .snap file.",
                            &sources->snap->fsync_duration);
    write_seconds_histogram(writer, "etcd_snap_db_fsync_duration_seconds",
                            "Time to sync a database received from the leader.",
                            &sources->snap->db_fsync_duration);
    write_seconds_histogram(writer, "etcd_snap_db_save_total_duration_seconds",
                            "Time to store a database received from the leader.",
                            &sources->snap->db_save_duration);
    write_seconds_histogram(writer, "etcd_debugging_snap_save_marshalling_duration_seconds",
                            "Time to encode a .snap file.", &sources->snap->marshalling_duration);
    write_seconds_histogram(writer, "etcd_debugging_snap_save_total_duration_seconds",
                            "Time to encode, write and sync a .snap file.", &sources->snap->save_duration);
}

/* ---- metrics that dashboards expect, but of features that do not exist here ---- */

static const char no_v2_store[] = "Always 0: this server has no v2 API.";
static const char only_in_proxy[] = "Always 0 on a member; see the metrics of etcd grpc-proxy.";

static const struct {
    const char *name, *type, *help;
    /* for histograms: the first bucket's bound, as in struct metric_histogram; shown divided by `unit` */
    uint64_t first;
    unsigned count;
    double unit;
} placeholder_rows[] = {
    {"etcd_debugging_store_expires_total", "counter", no_v2_store, 0, 0, 1},
    {"etcd_debugging_store_watch_requests_total", "counter", no_v2_store, 0, 0, 1},
    {"etcd_debugging_store_watchers", "gauge", no_v2_store, 0, 0, 1},
    {"etcd_grpc_proxy_cache_hits_total", "gauge", only_in_proxy, 0, 0, 1},
    {"etcd_grpc_proxy_cache_keys_total", "gauge", only_in_proxy, 0, 0, 1},
    {"etcd_grpc_proxy_cache_misses_total", "gauge", only_in_proxy, 0, 0, 1},
    {"etcd_grpc_proxy_events_coalescing_total", "counter", only_in_proxy, 0, 0, 1},
    {"etcd_grpc_proxy_watchers_coalescing_total", "gauge", only_in_proxy, 0, 0, 1},
    {"etcd_debugging_mvcc_index_compaction_pause_duration_milliseconds", "histogram",
     "Always empty: compaction has no separate pause for the index.", 500000, 14, MILLISECONDS},
};

static void write_placeholders(struct metrics_writer *writer)
{
    for (size_t i = 0; i < sizeof(placeholder_rows) / sizeof(placeholder_rows[0]); i++) {
        metrics_begin(writer, placeholder_rows[i].name, placeholder_rows[i].type, placeholder_rows[i].help);
        struct metric_histogram empty =
            METRIC_HISTOGRAM(placeholder_rows[i].first, placeholder_rows[i].count);
        if (placeholder_rows[i].count == 0)
            metrics_sample(writer, NULL, 0);
        else
            metrics_histogram(writer, NULL, &empty, placeholder_rows[i].unit);
    }
    metrics_begin(writer, "etcd_debugging_store_reads_total", "counter", no_v2_store);
    metrics_sample(writer, "action=\"getRecursive\"", 0);
    metrics_begin(writer, "etcd_debugging_store_writes_total", "counter", no_v2_store);
    metrics_sample(writer, "action=\"set\"", 0);
}

/* ---- gRPC ---- */

static const char *kind_name(enum grpc_kind kind)
{
    switch (kind) {
    case GRPC_UNARY:
        return "unary";
    case GRPC_SERVER_STREAM:
        return "server_stream";
    default:
        return "bidi_stream";
    }
}

static uint64_t sum_counter(struct metrics_sources *sources, size_t method, size_t offset)
{
    uint64_t total = 0;
    for (size_t i = 0; i < sources->grpc_count; i++)
        total += metric_read((metric_counter *)(void *)((char *)&sources->grpc[i]->methods[method] + offset));
    return total;
}

static void method_labels(char labels[LABELS_MAX], const struct grpc_method *method)
{
    snprintf(labels, LABELS_MAX, "grpc_method=\"%s\",grpc_service=\"%s\",grpc_type=\"%s\"", method->name,
             method->service, kind_name(method->kind));
}

/* Like etcd, shows all methods from the start, except those of Lock and Election, which appear after their
 * first call. */
static bool is_shown(struct metrics_sources *sources, size_t method)
{
    const char *service = sources->methods[method]->service;
    bool on_use = strcmp(service, "v3lockpb.Lock") == 0 || strcmp(service, "v3electionpb.Election") == 0;
    return !on_use || sum_counter(sources, method, offsetof(struct grpc_method_metrics, started)) > 0;
}

static void write_method_counters(struct metrics_writer *writer, struct metrics_sources *sources,
                                  const char *name, const char *help, size_t offset)
{
    char labels[LABELS_MAX];
    metrics_begin(writer, name, "counter", help);
    for (size_t m = 0; m < sources->method_count; m++) {
        if (!is_shown(sources, m)) continue;
        method_labels(labels, sources->methods[m]);
        metrics_sample(writer, labels, (double)sum_counter(sources, m, offset));
    }
}

static void write_handled(struct metrics_writer *writer, struct metrics_sources *sources)
{
    char of_method[LABELS_MAX];
    struct buf labels = {0};
    metrics_begin(writer, "grpc_server_handled_total", "counter",
                  "Completed calls, by method and status code.");
    for (size_t m = 0; m < sources->method_count; m++) {
        if (!is_shown(sources, m)) continue;
        method_labels(of_method, sources->methods[m]);
        for (int code = 0; code < GRPC_CODES; code++) {
            size_t offset =
                offsetof(struct grpc_method_metrics, handled) + (size_t)code * sizeof(metric_counter);
            buf_clear(&labels);
            buf_append_string(&labels, "grpc_code=\"");
            buf_append_string(&labels, grpc_code_name((enum grpc_code)code));
            buf_append_string(&labels, "\",");
            buf_append_string(&labels, of_method);
            metrics_sample(writer, buf_string(&labels), (double)sum_counter(sources, m, offset));
        }
    }
    buf_deinit(&labels);
}

static void write_grpc(struct metrics_writer *writer, struct metrics_sources *sources)
{
    uint64_t received = 0, sent = 0;
    for (size_t i = 0; i < sources->grpc_count; i++) {
        received += metric_read(&sources->grpc[i]->bytes_received);
        sent += metric_read(&sources->grpc[i]->bytes_sent);
    }
    metrics_single(writer, "etcd_network_client_grpc_received_bytes_total", "counter",
                   "Bytes in gRPC messages from clients, without framing.", (double)received);
    metrics_single(writer, "etcd_network_client_grpc_sent_bytes_total", "counter",
                   "Bytes in gRPC messages to clients, without framing.", (double)sent);

    /* Read the handled calls before the started ones, so that their difference, which dashboards show, is
     * never negative. */
    write_handled(writer, sources);
    write_method_counters(writer, sources, "grpc_server_started_total", "Calls started, by method.",
                          offsetof(struct grpc_method_metrics, started));
    write_method_counters(writer, sources, "grpc_server_msg_received_total",
                          "Messages from clients, by method.",
                          offsetof(struct grpc_method_metrics, messages_received));
    write_method_counters(writer, sources, "grpc_server_msg_sent_total", "Messages to clients, by method.",
                          offsetof(struct grpc_method_metrics, messages_sent));
}

/* ---- the process ---- */

/* Reads the total and the resident number of pages. */
static void read_memory(unsigned long long *all, unsigned long long *resident)
{
    FILE *file = fopen("/proc/self/statm", "re");
    *all = *resident = 0;
    if (file == NULL) return;
    if (fscanf(file, "%llu %llu", all, resident) != 2) *all = *resident = 0;
    fclose(file);
}

/* Reads the IP traffic of the whole host, which etcd's client library reports as that of the process. */
static void read_traffic(double *in, double *out)
{
    char names[4096], values[4096];
    FILE *file = fopen("/proc/self/net/netstat", "re");
    *in = *out = 0;
    if (file == NULL) return;
    while (fgets(names, sizeof(names), file) != NULL && fgets(values, sizeof(values), file) != NULL) {
        if (strncmp(names, "IpExt:", 6) != 0) continue;
        char *name_rest = names, *value_rest = values, *name, *value;
        while ((name = strsep(&name_rest, " \n")) != NULL && (value = strsep(&value_rest, " \n")) != NULL) {
            if (strcmp(name, "InOctets") == 0) *in = strtod(value, NULL);
            if (strcmp(name, "OutOctets") == 0) *out = strtod(value, NULL);
        }
    }
    fclose(file);
}

static double count_threads(void)
{
    double count = 0;
    DIR *directory = opendir("/proc/self/task");
    const struct dirent *entry;
    if (directory == NULL) return 0;
    while ((entry = readdir(directory)) != NULL) count += entry->d_name[0] != '.';
    closedir(directory);
    return count;
}

static double limit_of(rlim_t limit)
{
    return limit == RLIM_INFINITY ? (double)UINT64_MAX : (double)limit;
}

static void write_process(struct metrics_writer *writer, const struct metrics_sources *sources)
{
    struct rusage usage = {0};
    struct rlimit memory;
    unsigned long long pages, resident;
    double in, out, page = (double)sysconf(_SC_PAGESIZE);
    (void)OPTIONAL_CALL(OPTIONAL_GETRUSAGE, getrusage(RUSAGE_SELF, &usage));
    getrlimit(RLIMIT_AS, &memory);
    read_memory(&pages, &resident);
    read_traffic(&in, &out);
    double cpu = (double)(usage.ru_utime.tv_sec + usage.ru_stime.tv_sec) +
                 (double)(usage.ru_utime.tv_usec + usage.ru_stime.tv_usec) / 1e6;
    double open_files = (double)descriptors_used(), most_files = (double)descriptors_limit();
    const struct {
        const char *name, *type, *help;
        double value;
    } rows[] = {
        {"process_cpu_seconds_total", "counter", "User and system CPU time used by all threads.", cpu},
        {"process_open_fds", "gauge", "Files and sockets that this process has open.", open_files},
        {"process_max_fds", "gauge", "Maximum number of files and sockets that this process may have open.",
         most_files},
        {"process_start_time_seconds", "gauge", "When this process started, in Unix seconds.",
         round((double)sources->started_at / 1e7) / 100},
        {"process_resident_memory_bytes", "gauge",
         "Memory of this process that is in RAM, including mapped files.", (double)resident * page},
        {"process_virtual_memory_bytes", "gauge",
         "Address space that this process has reserved, used or not.", (double)pages * page},
        {"process_virtual_memory_max_bytes", "gauge",
         "Limit on the address space of this process (ulimit -v).", limit_of(memory.rlim_cur)},
        {"process_network_receive_bytes_total", "counter",
         "IP bytes received in this network namespace, by all its processes.", in},
        {"process_network_transmit_bytes_total", "counter",
         "IP bytes sent in this network namespace, by all its processes.", out},
        {"os_fd_used", "gauge", "The same as process_open_fds.", open_files},
        {"os_fd_limit", "gauge", "The same as process_max_fds.", most_files},
    };
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++)
        metrics_single(writer, rows[i].name, rows[i].type, rows[i].help, rows[i].value);
}

/* ---- metrics of Go's runtime: real values where there is an equivalent, otherwise 0 ---- */

enum go_value {
    GO_ZERO,
    GO_THREADS,
    GO_PROCESSORS,
    GO_ALLOCATED,
    GO_FREE,
    GO_HEAP,
    GO_SYSTEM,
    GO_PERCENT,
    GO_NO_LIMIT
};

static const char *const go_helps[] = {
    [GO_ZERO] = "Always 0: this server has no Go runtime.",
    [GO_THREADS] = "Threads of this process.",
    [GO_PROCESSORS] = "CPUs that this process can use.",
    [GO_ALLOCATED] = "Bytes allocated and not yet freed.",
    [GO_FREE] = "Bytes that the memory allocator holds in reserve.",
    [GO_HEAP] = "Bytes that the memory allocator holds, used or in reserve.",
    [GO_SYSTEM] = "The same as process_resident_memory_bytes.",
    [GO_PERCENT] = "Always 100: this server has no garbage collector.",
    [GO_NO_LIMIT] = "Always the largest 64-bit integer: this server has no garbage collector.",
};

static const struct {
    const char *name, *type;
    enum go_value value;
} go_rows[] = {
    {"go_gc_gogc_percent", "gauge", GO_PERCENT},
    {"go_gc_gomemlimit_bytes", "gauge", GO_NO_LIMIT},
    {"go_goroutines", "gauge", GO_THREADS},
    {"go_threads", "gauge", GO_THREADS},
    {"go_sched_gomaxprocs_threads", "gauge", GO_PROCESSORS},
    {"go_memstats_alloc_bytes", "gauge", GO_ALLOCATED},
    {"go_memstats_alloc_bytes_total", "counter", GO_ZERO},
    {"go_memstats_buck_hash_sys_bytes", "gauge", GO_ZERO},
    {"go_memstats_frees_total", "counter", GO_ZERO},
    {"go_memstats_gc_sys_bytes", "gauge", GO_ZERO},
    {"go_memstats_heap_alloc_bytes", "gauge", GO_ALLOCATED},
    {"go_memstats_heap_idle_bytes", "gauge", GO_FREE},
    {"go_memstats_heap_inuse_bytes", "gauge", GO_ALLOCATED},
    {"go_memstats_heap_objects", "gauge", GO_ZERO},
    {"go_memstats_heap_released_bytes", "gauge", GO_ZERO},
    {"go_memstats_heap_sys_bytes", "gauge", GO_HEAP},
    {"go_memstats_last_gc_time_seconds", "gauge", GO_ZERO},
    {"go_memstats_mallocs_total", "counter", GO_ZERO},
    {"go_memstats_mcache_inuse_bytes", "gauge", GO_ZERO},
    {"go_memstats_mcache_sys_bytes", "gauge", GO_ZERO},
    {"go_memstats_mspan_inuse_bytes", "gauge", GO_ZERO},
    {"go_memstats_mspan_sys_bytes", "gauge", GO_ZERO},
    {"go_memstats_next_gc_bytes", "gauge", GO_ZERO},
    {"go_memstats_other_sys_bytes", "gauge", GO_ZERO},
    {"go_memstats_stack_inuse_bytes", "gauge", GO_ZERO},
    {"go_memstats_stack_sys_bytes", "gauge", GO_ZERO},
    {"go_memstats_sys_bytes", "gauge", GO_SYSTEM},
};

static void write_go(struct metrics_writer *writer)
{
    struct mem_usage heap = allocator_usage();
    unsigned long long pages, resident;
    read_memory(&pages, &resident);
    const double values[] = {
        [GO_ZERO] = 0,
        [GO_THREADS] = count_threads(),
        [GO_PROCESSORS] = (double)parallel_processors(),
        [GO_ALLOCATED] = (double)heap.used,
        [GO_FREE] = (double)heap.free,
        [GO_HEAP] = (double)heap.system,
        [GO_SYSTEM] = (double)resident * (double)sysconf(_SC_PAGESIZE),
        [GO_PERCENT] = 100,
        [GO_NO_LIMIT] = (double)INT64_MAX,
    };
    for (size_t i = 0; i < sizeof(go_rows) / sizeof(go_rows[0]); i++)
        metrics_single(writer, go_rows[i].name, go_rows[i].type, go_helps[go_rows[i].value],
                       values[go_rows[i].value]);
    metrics_begin(writer, "go_info", "gauge",
                  "Always 1, with the version 'none': this server has no Go runtime.");
    metrics_sample(writer, "version=\"none\"", 1);
    metrics_begin(writer, "go_gc_duration_seconds", "summary", go_helps[GO_ZERO]);
    metrics_summary(writer, 0, 0);
}

/* ---- the server ---- */

static void write_info_gauge(struct metrics_writer *writer, const char *name, const char *help,
                             const char *label, const char *value)
{
    char labels[LABELS_MAX];
    snprintf(labels, sizeof(labels), "%s=\"%s\"", label, value);
    metrics_begin(writer, name, "gauge", help);
    metrics_sample(writer, labels, 1);
}

static void write_identity(struct metrics_writer *writer, struct metrics_sources *sources)
{
    char text[64];
    int64_t cluster = metric_gauge_read(&sources->node->cluster_version);
    write_info_gauge(writer, "etcd_server_version",
                     "Always 1; the label is the version that this member reports.", "server_version",
                     sources->version);
    write_info_gauge(writer, "etcd_server_release", "Always 1; the label is this member's release of cetcd.",
                     "release", PACKAGE_VERSION);
    write_info_gauge(writer, "etcd_server_go_version",
                     "Always 1, with the version 'none': this server has no Go runtime.", "server_go_version",
                     "none");
    snprintf(text, sizeof(text), "%llx", (unsigned long long)sources->member_id);
    write_info_gauge(writer, "etcd_server_id", "Always 1; the label is this member's id.", "server_id", text);
    if (cluster != 0) {
        snprintf(text, sizeof(text), "%d.%d", (int)(cluster / 1000), (int)(cluster % 1000));
        write_info_gauge(writer, "etcd_cluster_version",
                         "Always 1; the label is the version on which the members have agreed.",
                         "cluster_version", text);
    }
    metrics_single(writer, "etcd_server_quota_backend_bytes", "gauge",
                   "Database size at which the NOSPACE alarm is raised (--quota-backend-bytes).",
                   (double)sources->quota_bytes);
    metrics_single(writer, "etcd_server_log_write_wait_seconds", "gauge",
                   "How long the WAL disk has been stalled, with writes pending and none completing; 0 if "
                   "none are pending.",
                   (double)metric_gauge_read(&sources->node->log_waits) / SECOND);
    int64_t space = metric_gauge_read(&sources->disk_space);
    if (space >= 0)
        metrics_single(writer, "etcd_server_disk_available_bytes", "gauge",
                       "Free space on the data directory's disk or the WAL's disk, whichever has less.",
                       (double)space);
}

static void write_waits(struct metrics_writer *writer, struct node_metrics *node)
{
    char labels[LABELS_MAX];
    metrics_begin(
        writer, WAIT_METRIC, "counter",
        "Time spent in client calls, by what they wait for. Includes calls that are still waiting.");
    for (enum wait wait = 0; wait < WAIT_OTHER; wait++) {
        snprintf(labels, sizeof(labels), "for=\"%s\"", wait_name(wait));
        metrics_sample(writer, labels, (double)metric_read(&node->waited[wait]) / SECOND);
    }
    metrics_single(writer, WAIT_CALLS_METRIC, "counter", "Completed calls among those in " WAIT_METRIC ".",
                   (double)metric_read(&node->accounted_calls));
    metrics_single(writer, WAIT_CONNECTIONS_METRIC, "counter",
                   "Connections on which clients have made a call.",
                   (double)metric_read(&node->accounted_connections));
}

static void write_alarms(struct metrics_writer *writer, struct metrics_sources *sources)
{
    static const char *const names[] = {"NOSPACE", "CORRUPT"};
    struct node_metrics *node = sources->node;
    metric_gauge *const counts[] = {&node->alarm_nospace, &node->alarm_corrupt};
    char labels[LABELS_MAX];
    metrics_begin(writer, "etcd_debugging_server_alarms", "gauge",
                  "1 for each active alarm, labeled with its type and the member that it concerns.");
    for (size_t type = 0; type < 2; type++)
        for (int64_t i = 0; i < metric_gauge_read(counts[type]); i++) {
            snprintf(labels, sizeof(labels), "alarm_type=\"%s\",server_id=\"%llx\"", names[type],
                     (unsigned long long)metric_read(&node->alarm_members[type][i]));
            metrics_sample(writer, labels, 1);
        }
}

static void write_fitness(struct metrics_writer *writer, struct metrics_sources *sources)
{
    char labels[LABELS_MAX];
    metrics_begin(
        writer, "etcd_server_unfit", "gauge",
        "1 while this member refuses calls, because its database is damaged, has diverged or hangs.");
    for (enum node_fitness cause = NODE_FIT + 1; cause < NODE_FITNESSES; cause++) {
        snprintf(labels, sizeof(labels), "cause=\"%s\"", node_fitness_name(cause));
        metrics_sample(writer, labels, fitness_cause(sources->fitness) == cause);
    }
    metrics_begin(writer, "etcd_server_heals_total", "counter",
                  "Times that this member has replaced a damaged or diverged database, or a damaged WAL.");
    metrics_sample(writer, NULL,
                   (double)(metric_read(&sources->node->repairs) + metric_read(&sources->log_repairs)));
    metrics_begin(writer, "etcd_disk_scrubs_total", "counter",
                  "Passes of the scrub over the database and the WAL.");
    metrics_sample(writer, NULL, (double)metric_read(&sources->scrubs));
}

static void write_admission(struct metrics_writer *writer, struct metrics_sources *sources)
{
    struct inflight_budget *budget = sources->budget;
    metrics_begin(writer, "etcd_server_queued_requests", "gauge",
                  "Requests that are queued to write or read, or wait for memory.");
    metrics_sample(writer, "for=\"memory\"",
                   budget->requests.all.waiting + budget->responses.all.waiting +
                       budget->small_responses.all.waiting);
    metrics_sample(writer, "for=\"read\"", (double)metric_gauge_read(&sources->node->queued_reads));
    metrics_sample(writer, "for=\"write\"", (double)metric_gauge_read(&sources->node->queued_writes));
    metrics_begin(
        writer, "etcd_server_inflight_bytes", "gauge",
        "Memory that is reserved for the requests and responses that are under way, without watch events.");
    metrics_sample(writer, NULL,
                   (double)(budget_held(&budget->requests) + budget_held(&budget->responses) +
                            budget_held(&budget->small_responses)));
    metrics_begin(writer, "etcd_server_inflight_limit_bytes", "gauge",
                  "The memory budget for requests, responses and watch events.");
    metrics_sample(writer, NULL,
                   (double)(budget->requests.limit + budget->responses.limit + budget->small_responses.limit +
                            budget->for_events));
    metrics_begin(
        writer, "etcd_server_stalled_connections_closed_total", "counter",
        "Connections that were closed because they had stalled while others waited for their memory.");
    metrics_sample(writer, NULL, (double)metric_read(&budget->evictions));
}

static void write_promotions(struct metrics_writer *writer, struct node_metrics *node)
{
    metrics_begin(writer, "etcd_server_learner_promote_failures", "counter",
                  "Learner promotions that this member refused or could not complete, by reason.");
    for (size_t error = 0; error < API_ERROR_COUNT; error++) {
        uint64_t count = metric_read(&node->learner_promote_failures[error]);
        char labels[LABELS_MAX];
        if (count == 0) continue;
        snprintf(labels, sizeof(labels), "Reason=\"%s\"", api_error_text((enum api_error)error));
        metrics_sample(writer, labels, (double)count);
    }
}

static void write_gates(struct metrics_writer *writer, const struct metrics_sources *sources)
{
    char labels[LABELS_MAX];
    metrics_begin(writer, "etcd_server_feature_enabled", "gauge",
                  "1 for each feature gate that is on, 0 for the others.");
    for (unsigned i = 0; i < OPTIONS_GATE_COUNT; i++) {
        snprintf(labels, sizeof(labels), "name=\"%s\",stage=\"%s\"", options_gate_name((enum options_gate)i),
                 options_gate_stage((enum options_gate)i));
        metrics_sample(writer, labels, sources->gates[i] ? 1 : 0);
    }
}

/* Shows a series for each kind of check that has run. */
static void write_health(struct metrics_writer *writer, struct metrics_sources *sources)
{
    static const char *const kinds[] = {"livez", "readyz"}, *const results[] = {"error", "success"};
    struct health_metrics *health = &sources->health;
    char labels[LABELS_MAX];
    metrics_single(writer, "etcd_server_health_success", "counter",
                   "Requests to /health that found this member healthy.",
                   (double)metric_read(&health->success));
    metrics_single(writer, "etcd_server_health_failures", "counter",
                   "Requests to /health that found this member unhealthy.",
                   (double)metric_read(&health->failures));
    metrics_begin(writer, "etcd_server_healthcheck", "gauge",
                  "1 if this check of /livez or /readyz passed when it last ran, else 0.");
    for (size_t kind = 0; kind < 2; kind++)
        for (size_t i = 0; i < HEALTH_CHECKS; i++) {
            if (metric_read(&health->checks[kind][i][0]) + metric_read(&health->checks[kind][i][1]) == 0)
                continue;
            snprintf(labels, sizeof(labels), "name=\"%s\",type=\"%s\"", health_check_names[i], kinds[kind]);
            metrics_sample(writer, labels, (double)metric_gauge_read(&health->latest[kind][i]));
        }
    metrics_begin(writer, "etcd_server_healthchecks_total", "counter",
                  "Runs of each check of /livez and /readyz, by result.");
    for (size_t kind = 0; kind < 2; kind++)
        for (size_t i = 0; i < HEALTH_CHECKS; i++)
            for (size_t result = 0; result < 2; result++) {
                uint64_t count = metric_read(&health->checks[kind][i][result]);
                if (count == 0) continue;
                snprintf(labels, sizeof(labels), "name=\"%s\",status=\"%s\",type=\"%s\"",
                         health_check_names[i], results[result], kinds[kind]);
                metrics_sample(writer, labels, (double)count);
            }
}

static void write_scrapes(struct metrics_writer *writer, struct metrics_sources *sources)
{
    metrics_single(writer, "promhttp_metric_handler_requests_in_flight", "gauge",
                   "Always 1: the current scrape.", 1);
    metrics_begin(writer, "promhttp_metric_handler_requests_total", "counter",
                  "Earlier scrapes of these metrics; all count under code 200.");
    metrics_sample(writer, "code=\"200\"", (double)metric_read(&sources->scrapes));
    metrics_sample(writer, "code=\"500\"", 0);
    metrics_sample(writer, "code=\"503\"", 0);
    metric_add(&sources->scrapes, 1); /* the current scrape shows up only in the next one */
}

/* ---- peers ---- */

enum { PEERS_MAX = 64 };

struct peer_list {
    struct peer_metrics *items[PEERS_MAX];
    size_t count;
};

static void gather_peer(void *context, struct peer_metrics *metrics)
{
    struct peer_list *list = context;
    if (list->count < PEERS_MAX) list->items[list->count++] = metrics;
}

static void peer_family(struct metrics_writer *writer, const struct peer_list *list, const char *name,
                        const char *help, const char *label, size_t offset)
{
    char labels[LABELS_MAX];
    if (list->count == 0) return;
    metrics_begin(writer, name, "counter", help);
    for (size_t i = 0; i < list->count; i++) {
        snprintf(labels, sizeof(labels), "%s=\"%llx\"", label, (unsigned long long)list->items[i]->id);
        metrics_sample(writer, labels,
                       (double)metric_read((metric_counter *)(void *)((char *)list->items[i] + offset)));
    }
}

static void write_links(struct metrics_writer *writer, struct metrics_sources *sources,
                        const struct peer_list *list)
{
    char labels[LABELS_MAX];
    static const char *const names[] = {"etcd_network_active_peers", "etcd_network_disconnected_peers_total"};
    static const char *const helps[] = {"1 while this member is connected to the peer, else 0.",
                                        "Number of times this member has lost its connection to the peer."};
    for (size_t family = 0; family < 2 && list->count > 0; family++) {
        metrics_begin(writer, names[family], family == 1 ? "counter" : "gauge", helps[family]);
        for (size_t i = 0; i < list->count; i++) {
            struct peer_metrics *peer = list->items[i];
            snprintf(labels, sizeof(labels), "Local=\"%llx\",Remote=\"%llx\"",
                     (unsigned long long)sources->member_id, (unsigned long long)peer->id);
            double values[] = {(double)metric_gauge_read(&peer->active),
                               (double)metric_read(&peer->disconnects)};
            metrics_sample(writer, labels, values[family]);
        }
    }
}

/* Writes etcd_network_known_peers. As in etcd, this member is listed too. */
static void write_known_peers(struct metrics_writer *writer, struct metrics_sources *sources,
                              const struct peer_list *list)
{
    char labels[LABELS_MAX];
    metrics_begin(writer, "etcd_network_known_peers", "gauge",
                  "1 for each member that this one knows, itself included; 0 once it is removed.");
    for (size_t i = 0; i <= list->count; i++) {
        uint64_t remote = i == list->count ? sources->member_id : list->items[i]->id;
        snprintf(labels, sizeof(labels), "Local=\"%llx\",Remote=\"%llx\"",
                 (unsigned long long)sources->member_id, (unsigned long long)remote);
        metrics_sample(writer, labels,
                       i == list->count ? 1 : (double)metric_gauge_read(&list->items[i]->known));
    }
}

enum { SNAPSHOT_SUCCESSES, SNAPSHOT_FAILURES, SNAPSHOT_IN_FLIGHT, SNAPSHOT_DURATION, SNAPSHOT_FAMILY_COUNT };

static void write_snapshot_family(struct metrics_writer *writer, const struct peer_list *list,
                                  size_t direction, size_t family)
{
    char labels[LABELS_MAX];
    for (size_t i = 0; i < list->count; i++) {
        struct peer_snapshot_metrics *snapshots = &list->items[i]->snapshots[direction];
        double values[] = {(double)metric_read(&snapshots->successes),
                           (double)metric_read(&snapshots->failures),
                           (double)metric_gauge_read(&snapshots->in_flight)};
        if (values[0] + values[1] + values[2] == 0) continue;
        snprintf(labels, sizeof(labels), "%s=\"%llx\"", direction == PEER_SENT ? "To" : "From",
                 (unsigned long long)list->items[i]->id);
        if (family == SNAPSHOT_DURATION)
            metrics_histogram(writer, labels, &snapshots->duration, SECONDS);
        else
            metrics_sample(writer, labels, values[family]);
    }
}

/* As in etcd, a member appears only after a snapshot was sent to it or received from it. */
static void write_snapshots(struct metrics_writer *writer, const struct peer_list *list)
{
    static const struct {
        const char *name, *help;
    } families[][SNAPSHOT_FAMILY_COUNT] = {
        [PEER_SENT] = {{"etcd_network_snapshot_send_success", "Snapshots successfully sent to the peer."},
                       {"etcd_network_snapshot_send_failures",
                        "Snapshots that did not reach the peer, or that it refused."},
                       {"etcd_network_snapshot_send_inflights_total",
                        "Snapshots currently being sent to the peer."},
                       {"etcd_network_snapshot_send_total_duration_seconds",
                        "Total time to send a snapshot to the peer."}},
        [PEER_RECEIVED] = {{"etcd_network_snapshot_receive_success",
                            "Snapshots successfully received from the peer."},
                           {"etcd_network_snapshot_receive_failures",
                            "Snapshots from the peer that were interrupted or refused."},
                           {"etcd_network_snapshot_receive_inflights_total",
                            "Snapshots currently being received from the peer."},
                           {"etcd_network_snapshot_receive_total_duration_seconds",
                            "Total time to receive and store a snapshot from the peer."}},
    };
    static const char *const types[] = {"counter", "counter", "gauge", "histogram"};
    for (size_t direction = 0; direction < 2; direction++)
        for (size_t family = 0; family < SNAPSHOT_FAMILY_COUNT; family++) {
            metrics_begin(writer, families[direction][family].name, types[family],
                          families[direction][family].help);
            write_snapshot_family(writer, list, direction, family);
        }
}

static void write_peers(struct metrics_writer *writer, struct metrics_sources *sources)
{
    struct peer_list list = {.count = 0};
    char labels[LABELS_MAX];
    if (sources->peers != NULL) peers_visit_metrics(sources->peers, gather_peer, &list);
    write_known_peers(writer, sources, &list);
    if (list.count == 0) return;
    peer_family(writer, &list, "etcd_network_peer_sent_bytes_total",
                "Bytes of raft messages and snapshots sent to the peer.", "To",
                offsetof(struct peer_metrics, sent_bytes));
    peer_family(writer, &list, "etcd_network_peer_received_bytes_total",
                "Bytes of raft messages received from the peer.", "From",
                offsetof(struct peer_metrics, received_bytes));
    peer_family(writer, &list, "etcd_network_peer_sent_failures_total",
                "Messages and snapshots for the peer that were dropped or did not arrive.", "To",
                offsetof(struct peer_metrics, sent_failures));
    peer_family(writer, &list, "etcd_network_peer_received_failures_total",
                "Messages from the peer that were malformed, or dropped because too many were waiting.",
                "From", offsetof(struct peer_metrics, received_failures));
    write_links(writer, sources, &list);
    write_snapshots(writer, &list);
    metrics_begin(writer, "etcd_network_peer_round_trip_time_seconds", "histogram",
                  "Round-trip time of probes to the peer.");
    for (size_t i = 0; i < list.count; i++) {
        snprintf(labels, sizeof(labels), "To=\"%llx\"", (unsigned long long)list.items[i]->id);
        metrics_histogram(writer, labels, &list.items[i]->round_trip, SECONDS);
    }
}

/* The certificate files in use, each with its earliest expiry. Several kinds of connections may share a file,
 * and use different certificates in it. */
struct certificate_files {
    const char *paths[2 * METRICS_TLS_MAX];
    struct validity validities[2 * METRICS_TLS_MAX];
    size_t count;
};

static void add_certificate_file(void *context, const char *path, struct validity validity)
{
    struct certificate_files *files = context;
    size_t at = 0;
    while (at < files->count && strcmp(files->paths[at], path) != 0) at++;
    if (at == files->count || validity.ends < files->validities[at].ends) files->validities[at] = validity;
    if (at == files->count) files->paths[files->count++] = path;
}

static void write_file_sample(struct metrics_writer *writer, const char *path, double value)
{
    struct buf labels = {0};
    buf_append_string(&labels, "file=\"");
    metrics_append_label(&labels, path);
    buf_append_string(&labels, "\"");
    metrics_sample(writer, buf_string(&labels), value);
    buf_deinit(&labels);
}

static void write_certificates(struct metrics_writer *writer, const struct metrics_sources *sources)
{
    struct certificate_files files = {0};
    int64_t now = time(NULL);
    for (size_t i = 0; i < METRICS_TLS_MAX; i++)
        if (sources->tls[i] != NULL) tls_visit_files(sources->tls[i], add_certificate_file, &files);

    metrics_begin(writer, "etcd_server_certificate_age_ratio", "gauge",
                  "How much of its lifetime has passed, for the certificate that days_left is about.");
    for (size_t i = 0; i < files.count; i++)
        write_file_sample(writer, files.paths[i], 1 - validity_share_left(files.validities[i], now));
    metrics_begin(writer, "etcd_server_certificate_days_left", "gauge",
                  "Full days until the first certificate expires, of those in the file that are in use.");
    for (size_t i = 0; i < files.count; i++)
        write_file_sample(writer, files.paths[i],
                          floor((double)(files.validities[i].ends - now) / (24 * 3600)));
}

static void write_ca_rotation(struct metrics_writer *writer, const struct metrics_sources *sources)
{
    const char *previous = ""; /* to skip duplicates: the client and metrics ports share their files */
    metrics_begin(
        writer, "etcd_server_ca_rotation_step", "gauge",
        "0: one CA is trusted; 1: several are; 2: and the newest has signed this member's certificate.");
    for (size_t i = 0; i < METRICS_TLS_MAX; i++) {
        const struct trust trust = trust_of(sources->tls[i]);
        if (trust.count == 0 || strcmp(trust.connections, previous) == 0) continue;
        char labels[64];
        uint64_t newest = 0;
        enum trust_step step = trust_step(&trust, &newest);
        snprintf(labels, sizeof(labels), "connections=\"%s\",newest=\"%016" PRIx64 "\"", trust.connections,
                 newest);
        metrics_sample(writer, labels, step);
        previous = trust.connections;
    }
}

static void write_maintenance(struct metrics_writer *writer, const struct metrics_sources *sources)
{
    write_certificates(writer, sources);
    write_ca_rotation(writer, sources);
    if (sources->maintenance != NULL) auto_maintenance_write_metrics(sources->maintenance, writer);
    archiver_write_metrics(sources->archiver, auto_maintenance_backups(sources->maintenance), writer);
}

void metrics_write_maintenance(struct buf *out, const struct metrics_sources *sources)
{
    struct metrics_writer *writer = mem_zalloc(1, sizeof(*writer));
    write_maintenance(writer, sources);
    metrics_finish(writer, out);
    free(writer);
}

void metrics_write_program(struct metrics_writer *writer, struct metrics_sources *sources)
{
    write_grpc(writer, sources);
    write_process(writer, sources);
}

void metrics_write(struct buf *out, struct metrics_sources *sources, bool is_protobuf)
{
    struct metrics_writer *writer = mem_zalloc(1, sizeof(*writer));
    writer->is_protobuf = is_protobuf;
    writer->created = sources->started_at;
    write_node(writer, sources->node);
    write_watches(writer, sources->watches);
    write_disk(writer, sources);
    write_placeholders(writer);
    metrics_write_program(writer, sources);
    call_observer_metrics(writer, sources->calls);
    write_identity(writer, sources);
    write_waits(writer, sources->node);
    write_alarms(writer, sources);
    write_fitness(writer, sources);
    write_admission(writer, sources);
    write_promotions(writer, sources->node);
    write_gates(writer, sources);
    write_health(writer, sources);
    write_go(writer);
    write_scrapes(writer, sources);
    write_peers(writer, sources);
    write_maintenance(writer, sources);
    if (sources->rules != NULL) rate_limit_write_metrics(writer, sources->rules);
    if (sources->audit != NULL) audit_write_metrics(writer, sources->audit);
    metrics_finish(writer, out);
    free(writer);
}
