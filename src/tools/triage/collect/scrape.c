#include "tools/triage/collect/scrape.h"

#include "base/array.h"
#include "base/crc32c.h"
#include "base/text.h"
#include "base/validity.h"
#include "tls/trust.h"
#include "tools/triage/collect/metrics_text.h"
#include "tools/triage/each.h"

#include <math.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define FIELD(field)      offsetof(struct scrape, field)
#define PEER_FIELD(field) offsetof(struct scrape_peer, field)

/* Maps metric names to fields of struct scrape. A field gets the sum over all label sets of its metric. */
static const struct {
    const char *name;
    size_t at;
} numbers[] = {
    {"etcd_mvcc_put_total", FIELD(puts)},
    {"etcd_mvcc_delete_total", FIELD(removals)},
    {"etcd_server_proposals_committed_total", FIELD(proposals_committed)},
    {"etcd_server_proposals_applied_total", FIELD(proposals_applied)},
    {"etcd_server_proposals_failed_total", FIELD(proposals_failed)},
    {"etcd_server_proposals_pending", FIELD(proposals_pending)},
    {"etcd_server_has_leader", FIELD(has_leader)},
    {"etcd_server_leader_changes_seen_total", FIELD(leader_changes)},
    {"etcd_disk_defrag_inflight", FIELD(defragmenting)},
    {"etcd_disk_backend_defrag_duration_seconds_sum", FIELD(defragmented)},
    {"etcd_server_apply_duration_seconds_sum", FIELD(apply_seconds)},
    {"etcd_server_slow_apply_total", FIELD(slow_applies)},
    {"etcd_server_slow_read_indexes_total", FIELD(slow_read_indexes)},
    {"etcd_debugging_mvcc_watcher_total", FIELD(watchers)},
    {"etcd_debugging_mvcc_watch_stream_total", FIELD(watch_streams)},
    {"etcd_debugging_mvcc_slow_watcher_total", FIELD(slow_watchers)},
    {"etcd_debugging_mvcc_pending_events_total", FIELD(pending_events)},
    {"etcd_debugging_mvcc_events_total", FIELD(watch_events)},
    {"etcd_server_heartbeat_send_failures_total", FIELD(heartbeat_failures)},
    {"etcd_debugging_mvcc_keys_total", FIELD(keys)},
    {"etcd_server_quota_backend_bytes", FIELD(quota)},
    {"etcd_mvcc_db_total_size_in_bytes", FIELD(db_size)},
    {"etcd_mvcc_db_total_size_in_use_in_bytes", FIELD(db_in_use)},
    {"process_resident_memory_bytes", FIELD(resident)},
    {"process_cpu_seconds_total", FIELD(cpu)},
    {"process_open_fds", FIELD(open_files)},
    {"process_max_fds", FIELD(open_files_limit)},
    {"process_start_time_seconds", FIELD(started)},
    {"etcd_server_disk_available_bytes", FIELD(disk_space)},
    {"etcd_server_log_write_wait_seconds", FIELD(log_wait)},
    {"etcd_network_client_grpc_sent_bytes_total", FIELD(sent)},
    {"etcd_network_client_grpc_received_bytes_total", FIELD(received)},
    {SCRAPE_CLOCK_AHEAD, FIELD(clock_ahead)},
    {SCRAPE_CERTIFICATE_BEGINS, FIELD(certificate_begins)},
    {SCRAPE_CERTIFICATE_ENDS, FIELD(certificate_ends)},
    {"etcd_server_backup_interval_seconds", FIELD(backup_interval)},
    {"etcd_server_backup_last_success_timestamp_seconds", FIELD(backup_at)},
    {"etcd_server_backup_last_failed", FIELD(backup_failed)},
    {"etcd_server_backup_restorable_age_seconds", FIELD(restorable_age)},
    {"etcd_server_backup_ship_failing", FIELD(ship_failing)},
    {"etcd_server_backup_ship_waiting_seconds", FIELD(ship_waiting)},
    {"etcd_server_backup_unshipped_removed_total", FIELD(unshipped_removed)},
    {"etcd_server_backup_ship_trial_timestamp_seconds", FIELD(ship_proved_at)},
    {"etcd_server_backup_ship_trial_failed", FIELD(ship_trial_failed)},
    {"etcd_server_archive_trial_failed", FIELD(archive_trial_failed)},
    {"etcd_server_archive_lag_seconds", FIELD(archive_lag)},
    {"etcd_server_archive_first_timestamp_seconds", FIELD(archive_since)},
    {"etcd_server_archive_size_bytes", FIELD(archive_size)},
    {"etcd_server_archive_failing", FIELD(archive_failing)},
    {"etcd_server_archive_gaps_total", FIELD(archive_gaps)},
    {"etcd_server_archive_gaps_filled_total", FIELD(archive_gaps_filled)},
    {"etcd_server_archive_series_lost", FIELD(archive_series_lost)},
    {"etcd_debugging_lease_granted_total", FIELD(leases_granted)},
    {"etcd_debugging_lease_revoked_total", FIELD(leases_revoked)},
    {"etcd_debugging_server_lease_expired_total", FIELD(leases_expired)},
    {"etcd_debugging_mvcc_compact_revision", FIELD(compact_revision)},
    {"etcd_debugging_auth_revision", FIELD(auth_revision)},
};

static bool metric_matches(const struct metrics_line *line, const char *name, const char *label,
                           const char *value)
{
    if (!bytes_equal(line->name, bytes_from_string(name))) return false;
    return label == NULL || bytes_equal(metrics_label(line, label), bytes_from_string(value));
}

static void add(double *number, double value)
{
    *number = isnan(*number) ? value : *number + value;
}

const struct scrape_peer *scrape_peer(const struct scrape *scrape, uint64_t id)
{
    EACH_OF (peer, scrape->peers, scrape->peer_count)
        if (peer->id == id) return peer;
    return NULL;
}

/* The row of the peer with this id; NULL if the text is no id or the table is full. */
static struct scrape_peer *find_or_add_peer(struct scrape *scrape, struct bytes text)
{
    uint64_t id; /* may be 0, the id under which etcd counts keepalives */
    if (!text_parse_hex(text, &id)) return NULL;
    struct scrape_peer *known = (struct scrape_peer *)(uintptr_t)scrape_peer(scrape, id);
    if (known != NULL || scrape->peer_count == SCRAPE_PEERS_MAX) return known;
    known = &scrape->peers[scrape->peer_count++];
    *known =
        (struct scrape_peer){.id = id, .active = NAN, .sent_failures = NAN, .received = NAN, .sent = NAN};
    return known;
}

static void read_peer_line(struct scrape *scrape, const struct metrics_line *line)
{
    static const struct {
        const char *name, *label;
        size_t at;
    } sources[] = {
        {"etcd_network_active_peers", "Remote", PEER_FIELD(active)},
        {"etcd_network_peer_sent_failures_total", "To", PEER_FIELD(sent_failures)},
        {"etcd_network_peer_received_bytes_total", "From", PEER_FIELD(received)},
        {"etcd_network_peer_sent_bytes_total", "To", PEER_FIELD(sent)},
        {"etcd_network_peer_round_trip_time_seconds_count", "To", PEER_FIELD(probes)},
        {"etcd_network_peer_round_trip_time_seconds_sum", "To", PEER_FIELD(probe_seconds)},
        {"etcd_network_snapshot_send_inflights_total", "To", PEER_FIELD(snapshots)},
    };
    for (size_t i = 0; i < ARRAY_COUNT(sources); i++) {
        if (!metric_matches(line, sources[i].name, NULL, NULL)) continue;
        struct scrape_peer *peer = find_or_add_peer(scrape, metrics_label(line, sources[i].label));
        if (peer != NULL) *(double *)(void *)((char *)peer + sources[i].at) = line->value;
    }

    uint64_t id;
    if (metric_matches(line, "etcd_server_id", NULL, NULL) &&
        text_parse_hex(metrics_label(line, "server_id"), &id))
        scrape->server_id = id;
}

/* ---- parsing the counters of gRPC calls ---- */

static void read_ended_calls(struct scrape *scrape, const struct metrics_line *line)
{
    const struct api_method *method = api_method_named(metrics_label(line, "grpc_method"));
    struct bytes name = metrics_label(line, "grpc_code");
    enum grpc_code code = GRPC_UNKNOWN;
    for (enum grpc_code each = 0; each < GRPC_CODES; each++)
        if (bytes_equal(name, bytes_from_string(grpc_code_name(each)))) code = each;

    if (code != GRPC_OK)
        add(&scrape->rpc_failures, line->value);
    else if (method == api_method(API_METHOD_MOVE_LEADER))
        scrape->leader_moves += line->value;
    if (code != GRPC_OK && api_method_has(method, API_WRITES_KEYS))
        scrape->refused_writes[code] += line->value;
    if (method != NULL) call_counts_end(&scrape->calls, method, code, line->value);
}

static void read_calls(struct scrape *scrape, const struct metrics_line *line)
{
    const double largest = 1e18;
    if (!(line->value >= 0 && line->value < largest)) return;

    if (metric_matches(line, "grpc_server_handled_total", NULL, NULL)) {
        scrape->has_calls = true;
        read_ended_calls(scrape, line);
    } else if (metric_matches(line, "grpc_server_started_total", NULL, NULL)) {
        const struct api_method *method = api_method_named(metrics_label(line, "grpc_method"));
        if (method != NULL) call_counts_begin(&scrape->calls, method, line->value);
    }
}

double scrape_ended(const struct scrape *scrape, enum api_class class_id)
{
    return scrape->has_calls ? scrape->calls.of[class_id].ended : NAN;
}

double scrape_open(const struct scrape *scrape, enum api_class class_id)
{
    return call_count_open(scrape->calls.of[class_id]);
}

/* ---- parsing latency histograms ---- */

/* The histogram to which the line belongs, or NULL. */
static struct histogram *histogram_of(struct scrape *scrape, const struct metrics_line *line)
{
    if (metric_matches(line, "etcd_disk_wal_fsync_duration_seconds_bucket", NULL, NULL))
        return &scrape->fsync;
    if (metric_matches(line, "etcd_disk_backend_commit_duration_seconds_bucket", NULL, NULL))
        return &scrape->commit;

    bool is_of_grpc = metric_matches(line, "grpc_server_handling_seconds_bucket", NULL, NULL);
    if (!is_of_grpc && !metric_matches(line, "etcd_server_request_duration_seconds_bucket", NULL, NULL))
        return NULL;
    const struct api_method *method =
        api_method_named(metrics_label(line, is_of_grpc ? "grpc_method" : "type"));
    /* skip streams, whose duration the client decides */
    if (method == NULL || method->kind != GRPC_UNARY) return NULL;
    if (method->class_id == API_CLASS_READ) return is_of_grpc ? &scrape->range : NULL;
    if (!api_method_has(method, API_WRITES_KEYS)) return NULL;

    /* Two metrics measure write latency, with different buckets, so use only the one that comes first on the
     * page. */
    if (scrape->write.size == 0) scrape->write_is_of_grpc = is_of_grpc;
    return scrape->write_is_of_grpc == is_of_grpc ? &scrape->write : NULL;
}

static void read_bucket(struct scrape *scrape, const struct metrics_line *line)
{
    char bound[32] = "";
    struct bytes text = metrics_label(line, "le");
    if (text.size == 0 || text.size >= sizeof(bound)) return;
    bytes_copy(bound, text);

    struct histogram *histogram = histogram_of(scrape, line);
    if (histogram != NULL) histogram_add(histogram, strtod(bound, NULL), line->value);
}

/* ---- the rest of the page ---- */

static void read_version(struct scrape *scrape, const struct metrics_line *line)
{
    char text[16] = "";
    int major, minor;
    if (line->value != 1) return;
    if (bytes_equal(line->name, BYTES_LITERAL("etcd_server_go_version")))
        scrape->is_written_in_go =
            bytes_starts_with(metrics_label(line, "server_go_version"), BYTES_LITERAL("go"));
    if (bytes_equal(line->name, BYTES_LITERAL("etcd_server_release"))) {
        struct bytes release = metrics_label(line, "release");
        if (release.size < sizeof(scrape->release)) bytes_copy(scrape->release, release);
        scrape->release[strspn(scrape->release, "0123456789.")] = 0;
    }
    if (!bytes_equal(line->name, BYTES_LITERAL("etcd_cluster_version"))) return;
    struct bytes version = metrics_label(line, "cluster_version");
    if (version.size == 0 || version.size >= sizeof(text)) return;
    bytes_copy(text, version);
    if (sscanf(text, "%3d.%3d", &major, &minor) == 2) scrape->cluster_version = major * 1000 + minor;
}

/* Notes the certificate files that have much of their lifetime left, so that read_certificate can skip them.
 * This relies on the page listing the ages before the days left. */
static void read_certificate_age(struct scrape *scrape, const struct metrics_line *line)
{
    if (!metric_matches(line, "etcd_server_certificate_age_ratio", NULL, NULL)) return;
    struct bytes path = metrics_label(line, "file");
    if (1 - line->value >= VALIDITY_OVERDUE_SHARE && scrape->young_count < ARRAY_COUNT(scrape->young_files))
        scrape->young_files[scrape->young_count++] = crc32c(0, path.data, path.size);
}

static void read_certificate(struct scrape *scrape, const struct metrics_line *line)
{
    if (!metric_matches(line, "etcd_server_certificate_days_left", NULL, NULL) ||
        line->value >= scrape->file_days)
        return;
    struct bytes path = metrics_label(line, "file");
    for (size_t i = 0; i < scrape->young_count; i++)
        if (scrape->young_files[i] == crc32c(0, path.data, path.size)) return;
    size_t size = path.size < sizeof(scrape->expiring_file) ? path.size : sizeof(scrape->expiring_file) - 1;
    scrape->file_days = line->value;
    for (size_t i = 0; i < size; i++) {
        uint8_t byte = path.data[path.size - size + i];
        scrape->expiring_file[i] = (char)(byte < ' ' || byte >= 0x7f ? '.' : byte);
    }
    scrape->expiring_file[size] = 0;
}

static void read_rotation(struct scrape *scrape, const struct metrics_line *line)
{
    static const char name[] = "etcd_server_ca_rotation_step";
    bool is_client = metric_matches(line, name, "connections", "client");
    if (!is_client && !metric_matches(line, name, "connections", "peer")) return;
    struct scrape_rotation rotation = {.trusts_older = line->value != TRUST_ONE,
                                       .is_reissued = line->value != TRUST_BOTH};
    if (text_parse_hex(metrics_label(line, "newest"), &rotation.newest))
        scrape->rotations[is_client] = rotation;
}

static void read_line(struct scrape *scrape, const struct metrics_line *line)
{
    char *base = (char *)scrape;
    for (size_t i = 0; i < ARRAY_COUNT(numbers); i++)
        if (metric_matches(line, numbers[i].name, NULL, NULL))
            add((double *)(void *)(base + numbers[i].at), line->value);
    read_bucket(scrape, line);
    read_calls(scrape, line);
    read_peer_line(scrape, line);
    read_version(scrape, line);
    read_certificate_age(scrape, line);
    read_certificate(scrape, line);
    read_rotation(scrape, line);
}

void scrape_read(struct scrape *scrape, struct bytes page, int64_t at)
{
    *scrape = (struct scrape){.at = at, .rpc_failures = NAN, .file_days = NAN};
    for (size_t i = 0; i < ARRAY_COUNT(numbers); i++)
        *(double *)(void *)((char *)scrape + numbers[i].at) = NAN;
    struct metrics_line line;
    while (metrics_text_next(&page, &line)) {
        read_line(scrape, &line);
        wait_sample_add_metric(&scrape->waits, bytes_of(line.name.data, (size_t)(page.data - line.name.data)),
                               line.value);
    }
    wait_sample_add_calls(&scrape->waits, &scrape->calls);
}

double scrape_rate(double before, double now, int64_t nanoseconds)
{
    if (isnan(before) || isnan(now) || nanoseconds <= 0) return NAN;
    double more = now < before ? now : now - before;
    return more * 1e9 / (double)nanoseconds;
}
