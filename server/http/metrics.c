#include "server/http/metrics.h"

#include "base/duration.h"
#include "base/memory.h"
#include "base/metrics_writer.h"
#include "base/parallel.h"
#include "config.h"
#include "server/options/options.h"
#include "server/process/allocator.h"
#include "server/process/descriptors.h"

#include <dirent.h>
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

/* Counters and gauges are both 64-bit integers. */
static const struct counter_row node_rows[] = {
    GAUGE("etcd_server_has_leader", has_leader, "Whether or not a leader exists. 1 is existence, 0 is not."),
    GAUGE("etcd_server_is_leader", is_leader,
          "Whether or not this member is a leader. 1 if is, 0 otherwise."),
    GAUGE("etcd_server_is_learner", is_learner,
          "Whether or not this member is a learner. 1 if is, 0 otherwise."),
    COUNTER("etcd_server_leader_changes_seen_total", leader_changes, "The number of leader changes seen."),
    GAUGE("etcd_server_proposals_committed_total", proposals_committed,
          "The total number of consensus proposals committed."),
    GAUGE("etcd_server_proposals_applied_total", proposals_applied,
          "The total number of consensus proposals applied."),
    GAUGE("etcd_server_proposals_pending", proposals_pending,
          "The current number of pending proposals to commit."),
    COUNTER("etcd_server_proposals_failed_total", proposals_failed,
            "The total number of failed proposals seen."),
    COUNTER("etcd_server_read_indexes_failed_total", read_indexes_failed,
            "The total number of failed read indexes seen."),
    COUNTER(
        "etcd_disk_backend_cache_misses_total", cache_misses,
        "The total number of times that a read waited for a part of the database that was not in memory."),
    COUNTER("etcd_server_slow_read_indexes_total", slow_read_indexes,
            "The total number of pending read indexes not in sync with leader's or timed out read index "
            "requests."),
    COUNTER("etcd_server_slow_apply_total", slow_applies,
            "The total number of slow apply requests (likely overloaded from "
            "slow disk)."),
    COUNTER("etcd_server_heartbeat_send_failures_total", heartbeat_send_failures,
            "The total number of leader heartbeat send failures (likely overloaded from slow disk)."),
    COUNTER("etcd_server_learner_promote_successes", learner_promotes,
            "The total number of successful learner promotions while this member is leader."),
    GAUGE("etcd_server_snapshot_apply_in_progress_total", applying_snapshot,
          "1 if the server is applying the incoming snapshot. 0 if none."),
    COUNTER("etcd_mvcc_put_total", puts, "Total number of puts seen by this member."),
    COUNTER("etcd_mvcc_delete_total", deletes, "Total number of deletes seen by this member."),
    COUNTER("etcd_mvcc_range_total", ranges, "Total number of ranges seen by this member."),
    COUNTER("etcd_mvcc_txn_total", txns, "Total number of txns seen by this member."),
    COUNTER("etcd_debugging_mvcc_put_total", puts, "Total number of puts seen by this member."),
    COUNTER("etcd_debugging_mvcc_delete_total", deletes, "Total number of deletes seen by this member."),
    COUNTER("etcd_debugging_mvcc_range_total", ranges, "Total number of ranges seen by this member."),
    COUNTER("etcd_debugging_mvcc_txn_total", txns, "Total number of txns seen by this member."),
    GAUGE("etcd_mvcc_db_total_size_in_bytes", db_size,
          "Total size of the underlying database physically allocated in bytes."),
    GAUGE("etcd_debugging_mvcc_db_total_size_in_bytes", db_size,
          "Total size of the underlying database in bytes."),
    GAUGE("etcd_mvcc_db_total_size_in_use_in_bytes", db_size_in_use,
          "Total size of the underlying database logically in use in bytes."),
    GAUGE("etcd_mvcc_db_open_read_transactions", open_read_transactions,
          "The number of currently open read transactions"),
    GAUGE("etcd_debugging_auth_revision", auth_revision, "The current revision of auth store."),
    GAUGE("etcd_debugging_mvcc_keys_total", keys, "Total number of keys."),
    GAUGE("etcd_debugging_mvcc_watch_stream_total", watch_streams, "Total number of watch streams."),
    GAUGE("etcd_debugging_mvcc_watcher_total", watchers, "Total number of watchers."),
    GAUGE("etcd_debugging_mvcc_slow_watcher_total", slow_watchers, "Total number of unsynced slow watchers."),
    GAUGE("etcd_debugging_mvcc_pending_events_total", pending_events,
          "Total number of pending events to be sent."),
    COUNTER("etcd_debugging_mvcc_events_total", events, "Total number of events sent by this member."),
    GAUGE("etcd_debugging_mvcc_current_revision", revision, "The current revision of store."),
    GAUGE("etcd_debugging_mvcc_compact_revision", compact_revision,
          "The revision of the last compaction in store."),
    COUNTER("etcd_debugging_mvcc_db_compaction_keys_total", compacted_keys,
            "Total number of db keys compacted."),
    GAUGE("etcd_debugging_mvcc_db_compaction_last", db_compaction_last,
          "The unix time of the last db compaction. Resets to 0 on start."),
    GAUGE("etcd_debugging_mvcc_total_put_size_in_bytes", put_bytes,
          "The total size of put kv pairs seen by this member."),
    COUNTER("etcd_debugging_lease_granted_total", leases_granted, "The total number of granted leases."),
    COUNTER("etcd_debugging_lease_revoked_total", leases_revoked, "The total number of revoked leases."),
    COUNTER("etcd_debugging_lease_renewed_total", leases_renewed,
            "The number of renewed leases seen by the leader."),
    COUNTER("etcd_debugging_server_lease_expired_total", leases_expired,
            "The total number of expired leases."),
};

struct histogram_row {
    const char *name;
    size_t offset;
    double unit;
    const char *help;
};

static const struct histogram_row node_histograms[] = {
    {"etcd_mvcc_hash_duration_seconds", offsetof(struct node_metrics, hash), SECONDS,
     "The latency distribution of storage hash operation."},
    {"etcd_mvcc_hash_rev_duration_seconds", offsetof(struct node_metrics, hash_revision), SECONDS,
     "The latency distribution of storage hash by revision operation."},
    {"etcd_debugging_lease_ttl_total", offsetof(struct node_metrics, lease_ttl), SECONDS,
     "Bucketed histogram of lease TTLs."},
    {"etcd_debugging_mvcc_db_compaction_pause_duration_milliseconds",
     offsetof(struct node_metrics, compaction_pause), MILLISECONDS,
     "Bucketed histogram of db compaction pause duration."},
    {"etcd_debugging_mvcc_db_compaction_total_duration_milliseconds",
     offsetof(struct node_metrics, compaction_total), MILLISECONDS,
     "Bucketed histogram of db compaction total duration."},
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
                  "The latency distributions of v2 apply called by backend.");
    for (size_t kind = 0; kind < NODE_APPLY_KINDS; kind++)
        for (int success = 0; success < 2; success++) {
            if (!is_used(&node->apply[kind][success])) continue;
            snprintf(labels, sizeof(labels), "op=\"%s\",success=\"%s\",version=\"v3\"", node_apply_name(kind),
                     success ? "true" : "false");
            metrics_histogram(writer, labels, &node->apply[kind][success], SECONDS);
        }
    metrics_begin(writer, "etcd_server_range_duration_seconds", "histogram",
                  "The latency distributions of txn.Range");
    for (int success = 0; success < 2; success++)
        if (is_used(&node->range[success]))
            metrics_histogram(writer, success ? "success=\"true\"" : "success=\"false\"",
                              &node->range[success], SECONDS);
}

static void write_answers(struct metrics_writer *writer, struct node_metrics *node)
{
    char labels[LABELS_MAX];
    metrics_begin(writer, "etcd_server_request_duration_seconds", "histogram",
                  "Response latency distribution in seconds for each type.");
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
    write_answers(writer, node);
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
              "The total duration in seconds of running through the send loop watch stream response all "
              "events."),
        WATCH("watch_stream_duration_per_event", per_event,
              "The average duration in seconds of running through the send loop watch stream response, per "
              "event."),
        WATCH("control_stream_duration", answers,
              "The total duration in seconds of running through the send loop control stream response."),
        WATCH("progress_duration", progress,
              "The total duration in seconds of running through the progress loop control stream response."),
    };
#undef WATCH
    write_histograms(writer, rows, sizeof(rows) / sizeof(rows[0]), watches);
}

/* ---- metrics of the disk ---- */

static void seconds(struct metrics_writer *writer, const char *name, const char *help,
                    struct metric_histogram *histogram)
{
    metrics_begin(writer, name, "histogram", help);
    metrics_histogram(writer, NULL, histogram, SECONDS);
}

static void write_disk(struct metrics_writer *writer, struct metrics_sources *sources)
{
    seconds(writer, "etcd_disk_wal_fsync_duration_seconds",
            "The latency distributions of fsync called by WAL.", &sources->wal->fsync_duration);
    seconds(writer, "etcd_disk_wal_write_duration_seconds",
            "The latency distributions of write called by WAL.", &sources->wal->write_duration);
    metrics_single(writer, "etcd_disk_wal_write_bytes_total", "gauge",
                   "Total number of bytes written in WAL.",
                   (double)metric_gauge_read(&sources->wal->write_bytes));
    seconds(writer, "etcd_disk_backend_commit_duration_seconds",
            "The latency distributions of commit called by backend.", &sources->backend->commit);
    seconds(writer, "etcd_debugging_disk_backend_commit_rebalance_duration_seconds",
            "The latency distributions of commit.rebalance called by bboltdb backend.",
            &sources->backend->rebalance);
    seconds(writer, "etcd_debugging_disk_backend_commit_spill_duration_seconds",
            "The latency distributions of commit.spill called by bboltdb backend.", &sources->backend->spill);
    seconds(writer, "etcd_debugging_disk_backend_commit_write_duration_seconds",
            "The latency distributions of commit.write called by bboltdb backend.", &sources->backend->write);
    seconds(writer, "etcd_disk_backend_defrag_duration_seconds",
            "The latency distribution of backend defragmentation.", &sources->backend->defragment);
    seconds(writer, "etcd_disk_backend_snapshot_duration_seconds",
            "The latency distribution of backend snapshots.", &sources->backend->snapshot);
    metrics_single(writer, "etcd_disk_defrag_inflight", "gauge",
                   "Whether or not defrag is active on the member. 1 means active, 0 means not.",
                   (double)metric_gauge_read(&sources->backend->defragmenting));
    seconds(writer, "etcd_snap_fsync_duration_seconds", "The latency distributions of fsync called by snap.",
            &sources->snap->fsync_duration);
    seconds(writer, "etcd_snap_db_fsync_duration_seconds",
            "The latency distributions of fsyncing .snap.db file", &sources->snap->db_fsync_duration);
    seconds(writer, "etcd_snap_db_save_total_duration_seconds",
            "The total latency distributions of v3 snapshot save", &sources->snap->db_save_duration);
    seconds(writer, "etcd_debugging_snap_save_marshalling_duration_seconds",
            "The marshalling cost distributions of save called by snapshot.",
            &sources->snap->marshalling_duration);
    seconds(writer, "etcd_debugging_snap_save_total_duration_seconds",
            "The total latency distributions of save called by snapshot.", &sources->snap->save_duration);
}

/* ---- metrics that dashboards expect, but of features that do not exist here ---- */

static const struct {
    const char *name, *type, *help;
    uint64_t first; /* for histograms: as in struct metric_histogram, divided by `unit` */
    unsigned count;
    double unit;
} idle_rows[] = {
    {"etcd_debugging_store_expires_total", "counter", "Total number of expired keys.", 0, 0, 1},
    {"etcd_debugging_store_watch_requests_total", "counter",
     "Total number of incoming watch requests (new or reestablished).", 0, 0, 1},
    {"etcd_debugging_store_watchers", "gauge", "Count of currently active watchers.", 0, 0, 1},
    {"etcd_grpc_proxy_cache_hits_total", "gauge", "Total number of cache hits", 0, 0, 1},
    {"etcd_grpc_proxy_cache_keys_total", "gauge", "Total number of keys/ranges cached", 0, 0, 1},
    {"etcd_grpc_proxy_cache_misses_total", "gauge", "Total number of cache misses", 0, 0, 1},
    {"etcd_grpc_proxy_events_coalescing_total", "counter", "Total number of events coalescing", 0, 0, 1},
    {"etcd_grpc_proxy_watchers_coalescing_total", "gauge", "Total number of current watchers coalescing", 0,
     0, 1},
    {"etcd_debugging_mvcc_index_compaction_pause_duration_milliseconds", "histogram",
     "Bucketed histogram of index compaction pause duration.", 500000, 14, MILLISECONDS},
};

static void write_idle(struct metrics_writer *writer)
{
    for (size_t i = 0; i < sizeof(idle_rows) / sizeof(idle_rows[0]); i++) {
        metrics_begin(writer, idle_rows[i].name, idle_rows[i].type, idle_rows[i].help);
        struct metric_histogram empty = METRIC_HISTOGRAM(idle_rows[i].first, idle_rows[i].count);
        if (idle_rows[i].count == 0)
            metrics_sample(writer, NULL, 0);
        else
            metrics_histogram(writer, NULL, &empty, idle_rows[i].unit);
    }
    /* Metrics of the v2 store. */
    metrics_begin(writer, "etcd_debugging_store_reads_total", "counter",
                  "Total number of reads action by (get/getRecursive), local to this member.");
    metrics_sample(writer, "action=\"getRecursive\"", 0);
    metrics_begin(writer, "etcd_debugging_store_writes_total", "counter",
                  "Total number of writes (e.g. set/compareAndDelete) seen by this member.");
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

static void method_labels(char labels[LABELS_MAX], const char *code, const struct grpc_method *method)
{
    snprintf(labels, LABELS_MAX, "%s%s%sgrpc_method=\"%s\",grpc_service=\"%s\",grpc_type=\"%s\"",
             code == NULL ? "" : "grpc_code=\"", code == NULL ? "" : code, code == NULL ? "" : "\",",
             method->name, method->service, kind_name(method->kind));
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
        method_labels(labels, NULL, sources->methods[m]);
        metrics_sample(writer, labels, (double)sum_counter(sources, m, offset));
    }
}

static void write_handled(struct metrics_writer *writer, struct metrics_sources *sources)
{
    char labels[LABELS_MAX];
    metrics_begin(writer, "grpc_server_handled_total", "counter",
                  "Total number of RPCs completed on the server, regardless of success or failure.");
    for (size_t m = 0; m < sources->method_count; m++)
        for (int code = 0; is_shown(sources, m) && code < GRPC_CODES; code++) {
            size_t offset =
                offsetof(struct grpc_method_metrics, handled) + (size_t)code * sizeof(metric_counter);
            method_labels(labels, grpc_code_name((enum grpc_code)code), sources->methods[m]);
            metrics_sample(writer, labels, (double)sum_counter(sources, m, offset));
        }
}

static void write_grpc(struct metrics_writer *writer, struct metrics_sources *sources)
{
    uint64_t received = 0, sent = 0;
    for (size_t i = 0; i < sources->grpc_count; i++) {
        received += metric_read(&sources->grpc[i]->bytes_received);
        sent += metric_read(&sources->grpc[i]->bytes_sent);
    }
    metrics_single(writer, "etcd_network_client_grpc_received_bytes_total", "counter",
                   "The total number of bytes received from grpc clients.", (double)received);
    metrics_single(writer, "etcd_network_client_grpc_sent_bytes_total", "counter",
                   "The total number of bytes sent to grpc clients.", (double)sent);
    write_method_counters(writer, sources, "grpc_server_started_total",
                          "Total number of RPCs started on the server.",
                          offsetof(struct grpc_method_metrics, started));
    write_method_counters(writer, sources, "grpc_server_msg_received_total",
                          "Total number of RPC stream messages received on the server.",
                          offsetof(struct grpc_method_metrics, messages_received));
    write_method_counters(writer, sources, "grpc_server_msg_sent_total",
                          "Total number of gRPC stream messages sent by the server.",
                          offsetof(struct grpc_method_metrics, messages_sent));
    write_handled(writer, sources);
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
    struct rusage usage;
    struct rlimit memory;
    unsigned long long pages, resident;
    double in, out, page = (double)sysconf(_SC_PAGESIZE);
    getrusage(RUSAGE_SELF, &usage);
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
        {"process_cpu_seconds_total", "counter", "Total user and system CPU time spent in seconds.", cpu},
        {"process_open_fds", "gauge", "Number of open file descriptors.", open_files},
        {"process_max_fds", "gauge", "Maximum number of open file descriptors.", most_files},
        {"process_start_time_seconds", "gauge", "Start time of the process since unix epoch in seconds.",
         round((double)sources->started_at / 1e7) / 100},
        {"process_resident_memory_bytes", "gauge", "Resident memory size in bytes.", (double)resident * page},
        {"process_virtual_memory_bytes", "gauge", "Virtual memory size in bytes.", (double)pages * page},
        {"process_virtual_memory_max_bytes", "gauge", "Maximum amount of virtual memory available in bytes.",
         limit_of(memory.rlim_cur)},
        {"process_network_receive_bytes_total", "counter",
         "Number of bytes received by the process over the network.", in},
        {"process_network_transmit_bytes_total", "counter",
         "Number of bytes sent by the process over the network.", out},
        {"os_fd_used", "gauge", "The number of used file descriptors.", open_files},
        {"os_fd_limit", "gauge", "The file descriptor limit.", most_files},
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

static const struct {
    const char *name, *type;
    enum go_value value;
    const char *help;
} go_rows[] = {
    {"go_gc_gogc_percent", "gauge", GO_PERCENT,
     "Heap size target percentage configured by the user, otherwise 100. This value is set by the GOGC "
     "environment variable, and the runtime/debug.SetGCPercent function. Sourced from /gc/gogc:percent."},
    {"go_gc_gomemlimit_bytes", "gauge", GO_NO_LIMIT,
     "Go runtime memory limit configured by the user, otherwise math.MaxInt64. This value is set by the "
     "GOMEMLIMIT environment variable, and the runtime/debug.SetMemoryLimit function. Sourced from "
     "/gc/gomemlimit:bytes."},
    {"go_goroutines", "gauge", GO_THREADS, "Number of goroutines that currently exist."},
    {"go_threads", "gauge", GO_THREADS, "Number of OS threads created."},
    {"go_sched_gomaxprocs_threads", "gauge", GO_PROCESSORS,
     "The current runtime.GOMAXPROCS setting, or the number of operating system threads that can execute "
     "user-level Go code simultaneously. Sourced from /sched/gomaxprocs:threads."},
    {"go_memstats_alloc_bytes", "gauge", GO_ALLOCATED,
     "Number of bytes allocated in heap and currently in use. Equals to /memory/classes/heap/objects:bytes."},
    {"go_memstats_alloc_bytes_total", "counter", GO_ZERO,
     "Total number of bytes allocated in heap until now, even if released already. Equals to "
     "/gc/heap/allocs:bytes."},
    {"go_memstats_buck_hash_sys_bytes", "gauge", GO_ZERO,
     "Number of bytes used by the profiling bucket hash table. Equals to "
     "/memory/classes/profiling/buckets:bytes."},
    {"go_memstats_frees_total", "counter", GO_ZERO,
     "Total number of heap objects frees. Equals to /gc/heap/frees:objects + /gc/heap/tiny/allocs:objects."},
    {"go_memstats_gc_sys_bytes", "gauge", GO_ZERO,
     "Number of bytes used for garbage collection system metadata. Equals to "
     "/memory/classes/metadata/other:bytes."},
    {"go_memstats_heap_alloc_bytes", "gauge", GO_ALLOCATED,
     "Number of heap bytes allocated and currently in use, same as go_memstats_alloc_bytes. Equals to "
     "/memory/classes/heap/objects:bytes."},
    {"go_memstats_heap_idle_bytes", "gauge", GO_FREE,
     "Number of heap bytes waiting to be used. Equals to /memory/classes/heap/released:bytes + "
     "/memory/classes/heap/free:bytes."},
    {"go_memstats_heap_inuse_bytes", "gauge", GO_ALLOCATED,
     "Number of heap bytes that are in use. Equals to /memory/classes/heap/objects:bytes + "
     "/memory/classes/heap/unused:bytes"},
    {"go_memstats_heap_objects", "gauge", GO_ZERO,
     "Number of currently allocated objects. Equals to /gc/heap/objects:objects."},
    {"go_memstats_heap_released_bytes", "gauge", GO_ZERO,
     "Number of heap bytes released to OS. Equals to /memory/classes/heap/released:bytes."},
    {"go_memstats_heap_sys_bytes", "gauge", GO_HEAP,
     "Number of heap bytes obtained from system. Equals to /memory/classes/heap/objects:bytes + "
     "/memory/classes/heap/unused:bytes + /memory/classes/heap/released:bytes + "
     "/memory/classes/heap/free:bytes."},
    {"go_memstats_last_gc_time_seconds", "gauge", GO_ZERO,
     "Number of seconds since 1970 of last garbage collection."},
    {"go_memstats_mallocs_total", "counter", GO_ZERO,
     "Total number of heap objects allocated, both live and gc-ed. Semantically a counter version for "
     "go_memstats_heap_objects gauge. Equals to /gc/heap/allocs:objects + /gc/heap/tiny/allocs:objects."},
    {"go_memstats_mcache_inuse_bytes", "gauge", GO_ZERO,
     "Number of bytes in use by mcache structures. Equals to /memory/classes/metadata/mcache/inuse:bytes."},
    {"go_memstats_mcache_sys_bytes", "gauge", GO_ZERO,
     "Number of bytes used for mcache structures obtained from system. Equals to "
     "/memory/classes/metadata/mcache/inuse:bytes + /memory/classes/metadata/mcache/free:bytes."},
    {"go_memstats_mspan_inuse_bytes", "gauge", GO_ZERO,
     "Number of bytes in use by mspan structures. Equals to /memory/classes/metadata/mspan/inuse:bytes."},
    {"go_memstats_mspan_sys_bytes", "gauge", GO_ZERO,
     "Number of bytes used for mspan structures obtained from system. Equals to "
     "/memory/classes/metadata/mspan/inuse:bytes + /memory/classes/metadata/mspan/free:bytes."},
    {"go_memstats_next_gc_bytes", "gauge", GO_ZERO,
     "Number of heap bytes when next garbage collection will take place. Equals to /gc/heap/goal:bytes."},
    {"go_memstats_other_sys_bytes", "gauge", GO_ZERO,
     "Number of bytes used for other system allocations. Equals to /memory/classes/other:bytes."},
    {"go_memstats_stack_inuse_bytes", "gauge", GO_ZERO,
     "Number of bytes obtained from system for stack allocator in non-CGO environments. Equals to "
     "/memory/classes/heap/stacks:bytes."},
    {"go_memstats_stack_sys_bytes", "gauge", GO_ZERO,
     "Number of bytes obtained from system for stack allocator. Equals to /memory/classes/heap/stacks:bytes "
     "+ /memory/classes/os-stacks:bytes."},
    {"go_memstats_sys_bytes", "gauge", GO_SYSTEM,
     "Number of bytes obtained from system. Equals to /memory/classes/total:byte."},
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
        metrics_single(writer, go_rows[i].name, go_rows[i].type, go_rows[i].help, values[go_rows[i].value]);
    metrics_begin(writer, "go_info", "gauge", "Information about the Go environment.");
    metrics_sample(writer, "version=\"none\"", 1);
    metrics_begin(writer, "go_gc_duration_seconds", "summary",
                  "A summary of the wall-time pause (stop-the-world) duration in garbage collection cycles.");
    metrics_summary(writer, 0, 0);
}

/* ---- the server ---- */

static void one_label(struct metrics_writer *writer, const char *name, const char *help, const char *label,
                      const char *value)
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
    one_label(writer, "etcd_server_version",
              "Which version is running. 1 for 'server_version' label with current version.",
              "server_version", sources->version);
    one_label(
        writer, "etcd_server_go_version",
        "Which Go version server is running with. 1 for 'server_go_version' label with current version.",
        "server_go_version", "none");
    snprintf(text, sizeof(text), "%llx", (unsigned long long)sources->member_id);
    one_label(writer, "etcd_server_id",
              "Server or member ID in hexadecimal format. 1 for 'server_id' label with current ID.",
              "server_id", text);
    if (cluster != 0) {
        snprintf(text, sizeof(text), "%d.%d", (int)(cluster / 1000), (int)(cluster % 1000));
        one_label(writer, "etcd_cluster_version",
                  "Which version is running. 1 for 'cluster_version' label with current cluster version",
                  "cluster_version", text);
    }
    metrics_single(writer, "etcd_server_quota_backend_bytes", "gauge",
                   "Current backend storage quota size in bytes.", (double)sources->quota_bytes);
    metrics_single(
        writer, "etcd_server_log_write_wait_seconds", "gauge",
        "How long the disk of the WAL has finished no write although some are waiting; 0 if none is.",
        (double)metric_gauge_read(&sources->node->log_waits) / SECOND);
    int64_t space = metric_gauge_read(&sources->disk_space);
    if (space >= 0)
        metrics_single(writer, "etcd_server_disk_available_bytes", "gauge",
                       "Space left on the disk of the data directory or of the WAL, whichever has less.",
                       (double)space);
}

static void write_alarms(struct metrics_writer *writer, struct metrics_sources *sources)
{
    static const char *const names[] = {"NOSPACE", "CORRUPT"};
    struct node_metrics *node = sources->node;
    metric_gauge *const counts[] = {&node->alarm_nospace, &node->alarm_corrupt};
    char labels[LABELS_MAX];
    metrics_begin(writer, "etcd_debugging_server_alarms", "gauge",
                  "Alarms for every member in cluster. 1 for 'server_id' label with current ID. 2 for "
                  "'alarm_type' label with type of this alarm");
    for (size_t type = 0; type < 2; type++)
        for (int64_t i = 0; i < metric_gauge_read(counts[type]); i++) {
            snprintf(labels, sizeof(labels), "alarm_type=\"%s\",server_id=\"%llx\"", names[type],
                     (unsigned long long)metric_read(&node->alarm_members[type][i]));
            metrics_sample(writer, labels, 1);
        }
}

static void write_promotions(struct metrics_writer *writer, struct node_metrics *node)
{
    metrics_begin(writer, "etcd_server_learner_promote_failures", "counter",
                  "The total number of failed learner promotions (likely learner not ready) while this "
                  "member is leader.");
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
                  "Whether or not a feature is enabled. 1 is enabled, 0 is not.");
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
                   "The total number of successful health checks", (double)metric_read(&health->success));
    metrics_single(writer, "etcd_server_health_failures", "counter",
                   "The total number of failed health checks", (double)metric_read(&health->failures));
    metrics_begin(writer, "etcd_server_healthcheck", "gauge", "The result of each kind of healthcheck.");
    for (size_t kind = 0; kind < 2; kind++)
        for (size_t i = 0; i < HEALTH_CHECKS; i++) {
            if (metric_read(&health->checks[kind][i][0]) + metric_read(&health->checks[kind][i][1]) == 0)
                continue;
            snprintf(labels, sizeof(labels), "name=\"%s\",type=\"%s\"", health_check_names[i], kinds[kind]);
            metrics_sample(writer, labels, (double)metric_gauge_read(&health->latest[kind][i]));
        }
    metrics_begin(writer, "etcd_server_healthchecks_total", "counter",
                  "The total number of each kind of healthcheck.");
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
                   "Current number of scrapes being served.", 1);
    metrics_begin(writer, "promhttp_metric_handler_requests_total", "counter",
                  "Total number of scrapes by HTTP status code.");
    metrics_sample(writer, "code=\"200\"", (double)metric_read(&sources->scrapes));
    metrics_sample(writer, "code=\"500\"", 0);
    metrics_sample(writer, "code=\"503\"", 0);
    metric_add(&sources->scrapes, 1); /* included from the next scrape on */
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
    static const char *const helps[] = {"The current number of active peer connections.",
                                        "The total number of disconnected peers."};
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

/* Like etcd, counts this member as well. */
static void write_known(struct metrics_writer *writer, struct metrics_sources *sources,
                        const struct peer_list *list)
{
    char labels[LABELS_MAX];
    metrics_begin(writer, "etcd_network_known_peers", "gauge", "The current number of known peers.");
    for (size_t i = 0; i <= list->count; i++) {
        uint64_t remote = i == list->count ? sources->member_id : list->items[i]->id;
        snprintf(labels, sizeof(labels), "Local=\"%llx\",Remote=\"%llx\"",
                 (unsigned long long)sources->member_id, (unsigned long long)remote);
        metrics_sample(writer, labels,
                       i == list->count ? 1 : (double)metric_gauge_read(&list->items[i]->known));
    }
}

#define SNAPSHOT_FAMILIES(word)                                                                              \
    {                                                                                                        \
        {"etcd_network_snapshot_" word "_success", "Total number of successful snapshot " word "s"},         \
            {"etcd_network_snapshot_" word "_failures", "Total number of snapshot " word " failures"},       \
            {"etcd_network_snapshot_" word "_inflights_total",                                               \
             "Total number of inflight snapshot " word "s"},                                                 \
        {                                                                                                    \
            "etcd_network_snapshot_" word "_total_duration_seconds",                                         \
                "Total latency distributions of v3 snapshot " word "s"                                       \
        }                                                                                                    \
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
        [PEER_SENT] = SNAPSHOT_FAMILIES("send"), [PEER_RECEIVED] = SNAPSHOT_FAMILIES("receive")};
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
    write_known(writer, sources, &list);
    if (list.count == 0) return;
    peer_family(writer, &list, "etcd_network_peer_sent_bytes_total",
                "The total number of bytes sent to peers.", "To", offsetof(struct peer_metrics, sent_bytes));
    peer_family(writer, &list, "etcd_network_peer_received_bytes_total",
                "The total number of bytes received from peers.", "From",
                offsetof(struct peer_metrics, received_bytes));
    peer_family(writer, &list, "etcd_network_peer_sent_failures_total",
                "The total number of send failures from peers.", "To",
                offsetof(struct peer_metrics, sent_failures));
    peer_family(writer, &list, "etcd_network_peer_received_failures_total",
                "The total number of receive failures from peers.", "From",
                offsetof(struct peer_metrics, received_failures));
    write_links(writer, sources, &list);
    write_snapshots(writer, &list);
    metrics_begin(writer, "etcd_network_peer_round_trip_time_seconds", "histogram",
                  "Round-Trip-Time histogram between peers");
    for (size_t i = 0; i < list.count; i++) {
        snprintf(labels, sizeof(labels), "To=\"%llx\"", (unsigned long long)list.items[i]->id);
        metrics_histogram(writer, labels, &list.items[i]->round_trip, SECONDS);
    }
}

/* Remembers the files already written, because several kinds of connections may share one. */
struct certificate_files {
    struct metrics_writer *writer;
    const char *paths[2 * METRICS_TLS_MAX];
    size_t count;
};

static void write_certificate_file(void *context, const char *path, int64_t expiry)
{
    struct certificate_files *files = context;
    struct buf labels = {0};
    for (size_t i = 0; i < files->count; i++)
        if (strcmp(files->paths[i], path) == 0) return;
    files->paths[files->count++] = path;
    buf_append_string(&labels, "file=\"");
    metrics_append_label(&labels, path);
    buf_append_string(&labels, "\"");
    metrics_sample(files->writer, buf_string(&labels), floor((double)(expiry - time(NULL)) / (24 * 3600)));
    buf_deinit(&labels);
}

static void write_certificates(struct metrics_writer *writer, const struct metrics_sources *sources)
{
    struct certificate_files files = {.writer = writer};
    metrics_begin(writer, "etcd_server_certificate_days_left", "gauge",
                  "Whole days until the first certificate in the file expires.");
    for (size_t i = 0; i < METRICS_TLS_MAX; i++)
        if (sources->tls[i] != NULL) tls_visit_files(sources->tls[i], write_certificate_file, &files);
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
    write_idle(writer);
    metrics_write_program(writer, sources);
    call_observer_metrics(writer, sources->calls);
    write_identity(writer, sources);
    write_alarms(writer, sources);
    write_promotions(writer, sources->node);
    write_gates(writer, sources);
    write_health(writer, sources);
    write_go(writer);
    write_scrapes(writer, sources);
    write_peers(writer, sources);
    write_certificates(writer, sources);
    if (sources->limiter != NULL) rate_limiter_write_metrics(writer, sources->limiter);
    if (sources->maintenance != NULL) auto_maintenance_write_metrics(sources->maintenance, writer);
    metrics_finish(writer, out);
    free(writer);
}
