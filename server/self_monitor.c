#include "server/self_monitor.h"
#include "base/log_code.h"
#include "server/confinement.h"

#include "api/message.h"
#include "base/array.h"
#include "base/cgroup.h"
#include "base/container.h"
#include "base/duration.h"
#include "base/optional_call.h"
#include "member/divergence.h"
#include "server/conditions/conditions.h"
#include "server/conditions/tcp_counters.h"
#include "server/log/logging.h"
#include "server/process/descriptors.h"
#include "server/rules/rules.h"
#include "server/server_internal.h"
#include "server/settings/overrides.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/statvfs.h>

#define TICK                 (100 * MILLISECOND)
#define STALL_MIN            (50 * MILLISECOND)
#define MEASURE_INTERVAL     SECOND
#define CGROUP_READ_INTERVAL (3 * SECOND)
#define WARN_INTERVAL        (30 * SECOND)
#define SPACE_LOW            (4 * WAL_SEGMENT_SIZE)
#define INODES_LOW           10000 /* warn below this many free inodes, if also below 5 % */
#define INODES_CRITICAL      10

/* Returns the number after `name` at the start of a line in a /proc file, or 0 if there is none. */
static long long read_named_number(const char *path, const char *name)
{
    char line[256];
    long long number = 0;
    FILE *file = fopen(path, "re");
    if (file == NULL) return 0;
    while (number == 0 && fgets(line, sizeof(line), file) != NULL)
        if (strncmp(line, name, strlen(name)) == 0) number = strtoll(line + strlen(name), NULL, 10);
    (void)fclose(file);
    return number;
}

/* ---- checking disks and files ---- */

/* Updates *fewest and returns true if this path's volume has the fewest free inodes so far. */
static bool count_inodes(const char *path, struct self_monitor_inodes *fewest)
{
    struct statvfs disk;
    if (OPTIONAL_CALL(OPTIONAL_STATFS, statvfs(path, &disk)) != 0 || disk.f_files == 0) return false;
    if (fewest->total != 0 && disk.f_favail >= fewest->available) return false;
    *fewest = (struct self_monitor_inodes){disk.f_favail, disk.f_files};
    return true;
}

/* Warns of low space or inodes. The log, the snapshots and the database may be on different
 * volumes. */
static void check_disks(struct server *server)
{
    const struct datadir *directory = &server->member.directory;
    const char *const paths[] = {directory->snap, directory->wal, directory->database};
    uint64_t least = INT64_MAX;
    const char *fullest = NULL, *most_crowded = NULL;
    int64_t now = clock_monotonic();
    bool may_warn =
        server->self_monitor.warned_at == 0 || now - server->self_monitor.warned_at >= WARN_INTERVAL;
    bool is_damaged = fitness_cause(engine_fitness(server->engine)) == NODE_DAMAGED;

    server->self_monitor.disks_seen = (struct self_monitor_disks){0};
    for (size_t i = 0; i < sizeof(paths) / sizeof(paths[0]); i++) {
        /* the member may be running on a placeholder database */
        if (paths[i] == directory->database && is_damaged) continue;
        if (count_inodes(paths[i], &server->self_monitor.disks_seen.inodes)) most_crowded = paths[i];
        uint64_t space = UINT64_MAX;
        struct error *error = fs_space(fs_real(), paths[i], &space);
        if (error == NULL && paths[i] == directory->database)
            server->self_monitor.disks_seen.database_space = space;
        bool is_fullest = error == NULL && space < least;
        error_free(error);
        if (!is_fullest) continue;
        least = space;
        fullest = paths[i];
    }
    metric_set(&server->metrics.disk_space, (int64_t)least);

    const struct self_monitor_inodes inodes = server->self_monitor.disks_seen.inodes;
    if (may_warn && most_crowded != NULL &&
        (inodes.available < INODES_CRITICAL ||
         (inodes.available < INODES_LOW && inodes.available < inodes.total / 20))) {
        log_warn(server->logger,
                 "the disk has few inodes left; the member stops when it cannot create a file",
                 LOG_STRING("path", most_crowded), LOG_UINT("available-inodes", inodes.available));
        server->self_monitor.warned_at = now;
    }

    if (least >= SPACE_LOW || !may_warn) return;
    log_warn(server->logger, "the disk is nearly full; the member stops when a write fails",
             LOG_STRING("path", fullest), LOG_UINT("available-bytes", least));
    server->self_monitor.warned_at = now;
}

/* Keeps a warning in the report while the member's former, diverged database is still on disk, until the
 * operator moves that file away. */
static void check_divergence(const struct server *server)
{
    struct buf kept = {0};
    if (divergence_describe(&server->member, &kept))
        log_warn(&conditions_unlogged, "this member was outvoted, and has kept its former database",
                 LOG_STRING("error", buf_string(&kept)));
    buf_deinit(&kept);
}

/* Keeps the validity of the certificate whose renewal is more urgent, or else of the one that ends first. */
static void keep_most_urgent(void *context, const char *path, struct validity validity)
{
    (void)path;
    struct validity *kept = context;
    if (validity.ends == 0) return;
    int64_t now = clock_wall() / SECOND;
    enum validity_urgency urgency = validity_urgency(validity, now), before = validity_urgency(*kept, now);
    bool comes_first = urgency != before ? urgency > before : validity.ends < kept->ends;
    if (kept->ends == 0 || comes_first) *kept = validity;
}

static void check_certificates(const struct security *security, struct self_monitor_disks *seen)
{
    if (security->client != NULL)
        tls_visit_files(security->client, keep_most_urgent, &seen->client_certificate);
    if (security->peer == NULL) return;
    tls_visit_files(security->peer, keep_most_urgent, &seen->peer_certificate);
    tls_visit_files(security->dial, keep_most_urgent, &seen->peer_certificate);
}

static void check_files(uv_work_t *work)
{
    struct server *server = work->data;
    check_disks(server);
    check_certificates(&server->security, &server->self_monitor.disks_seen);
    check_divergence(server);
    restart_check_when_due(&server->self_monitor.restart_check, server->options, &server->security,
                           server->logger);
}

static void on_files_checked(uv_work_t *work, int status)
{
    struct self_monitor *monitor = &((struct server *)work->data)->self_monitor;
    (void)status;
    monitor->disks = monitor->disks_seen;
    monitor->is_checking_disks = false;
}

/* ---- building the report ---- */

static void add_setting(Cetcdpb__Report *report, const char *name, const char *value, struct arena *arena)
{
    Cetcdpb__Setting *setting = (Cetcdpb__Setting *)message_new(&cetcdpb__setting__descriptor, arena);
    setting->name = arena_strdup(arena, name);
    setting->value = arena_strdup(arena, value);
    ARRAY_ADD_IN(arena, report->settings, report->n_settings, setting);
}

static void report_settings(const struct options *options, Cetcdpb__Report *report, struct arena *arena)
{
    const struct {
        const char *name;
        uint64_t value;
    } rows[] = {
        {"election-timeout", options->election_timeout},
        {"heartbeat-interval", options->heartbeat_interval},
        {"quota-backend-bytes", options_quota(options)},
        {"max-request-bytes", options->max_request_bytes},
        {"max-txn-ops", options->max_txn_ops},
        {"max-range-keys", options->max_range_keys},
        {"max-range-bytes", options->max_range_bytes},
        {"max-client-bytes-per-second", options->max_client_bytes_per_second},
    };

    const char *token = options->auth_token; /* only the kind is reported, not the key files */
    for (size_t i = 0; i < ARRAY_COUNT(rows); i++)
        add_setting(report, rows[i].name, arena_printf(arena, "%" PRIu64, rows[i].value), arena);
    add_setting(report, "pre-vote", options->pre_vote ? "true" : "false", arena);
    add_setting(report, "auth-token", arena_printf(arena, "%.*s", (int)strcspn(token, ","), token), arena);
    add_setting(report, "unsafe-no-fsync", options->unsafe_no_fsync ? "true" : "false", arena);
}

/* Replaces the report's memory usage and limit with those of this rlimit, if a larger share of the rlimit is
 * used. `row` names the line of /proc/self/status that gives the usage. */
static void consider_limit(Cetcdpb__Report *report, unsigned resource, const char *row)
{
    struct rlimit limit;
    if (getrlimit(resource, &limit) != 0 || limit.rlim_cur == RLIM_INFINITY) return;
    uint64_t used = (uint64_t)read_named_number("/proc/self/status", row) * 1024;
    if ((double)used * (double)report->memory_limit <= (double)report->memory_used * (double)limit.rlim_cur)
        return;
    report->memory_used = used;
    report->memory_limit = limit.rlim_cur;
}

/* Rereads the cgroup's memory limit and CPU throttling every few seconds, because limits can change at any time. */
static void read_control_group(struct self_monitor *monitor, int64_t now)
{
    if (monitor->group_read_at != 0 && now - monitor->group_read_at < CGROUP_READ_INTERVAL) return;
    uint64_t group = cgroup_memory(""), host = uv_get_total_memory(), throttled = cgroup_throttled("");
    uint64_t passed = (uint64_t)((now - monitor->group_read_at) / MICROSECOND);
    uint64_t more =
        monitor->group_read_at == 0 || throttled < monitor->throttled ? 0 : throttled - monitor->throttled;
    monitor->memory_limit = group < host ? group : host;
    monitor->throttled_percent = more >= passed ? 100 : (uint32_t)(100 * more / passed);
    monitor->throttled = throttled;
    monitor->group_read_at = now;
}

static void report_memory(struct self_monitor *monitor, Cetcdpb__Report *report, int64_t now)
{
    struct rusage usage = {.ru_majflt = 0};
    (void)OPTIONAL_CALL(OPTIONAL_GETRUSAGE, getrusage(RUSAGE_SELF, &usage));
    report->memory_used = (uint64_t)read_named_number("/proc/self/status", "RssAnon:") * 1024;
    report->memory_limit = monitor->memory_limit;
    consider_limit(report, RLIMIT_DATA, "VmData:");
    consider_limit(report, RLIMIT_AS, "VmSize:");
    if (monitor->measured_at != 0 && now - monitor->measured_at >= MEASURE_INTERVAL)
        report->page_faults =
            (uint32_t)((usage.ru_majflt - monitor->page_faults) * SECOND / (now - monitor->measured_at));
    monitor->page_faults = usage.ru_majflt;
}

static void report_descriptors(const struct server *server, Cetcdpb__Report *report)
{
    report->descriptors_limit = descriptors_limit();
    report->descriptors_used = descriptors_used();
    report->connection_limit = server->connection_limit;
    report->connections = connection_slots_used(server->connection_slots);
}

/* Warns if a full listen queue has dropped connections. Two kernel counters must both have risen, because
 * neither is enough alone: the listener's drop count includes resets by health checks, and the overflow count
 * covers all listeners. */
static void warn_of_drops(struct server *server)
{
    const uint64_t before = server->self_monitor.overflows;
    for (size_t i = 0; i < server->bound_count && !server->is_stopping; i++) {
        uint32_t drops = listener_take_drops(server->bound[i].listener);
        if (drops == 0) continue;
        server->self_monitor.overflows = tcp_counters_overflows();
        if (server->self_monitor.overflows > before && server->self_monitor.is_serving)
            log_warn(server->logger,
                     "the kernel has dropped new connections, because the listen queue was full",
                     LOG_STRING("address", server->bound[i].address), LOG_UINT("dropped", drops));
    }
}

static void warn_of_lost_lines(struct self_monitor *monitor)
{
    const struct logging_loss loss = logging_loss();
    char why[128];
    if (loss.lines == monitor->lost_lines && !loss.is_stalled) return;
    monitor->lost_lines = loss.lines;
    snprintf(why, sizeof(why), "%s; %" PRIu64 " so far",
             loss.system == 0 ? "nothing is reading it" : strerror(loss.system), loss.lines);
    log_warn(&conditions_unlogged, "lines of the log are being lost", LOG_STRING("error", why));
}

static void report_fitness(struct server *server, Cetcdpb__Report *report, struct arena *arena)
{
    static const Cetcdpb__Report__Fitness told[NODE_FITNESSES] = {
        [NODE_HUNG] = CETCDPB__REPORT__FITNESS__HUNG,
        [NODE_DAMAGED] = CETCDPB__REPORT__FITNESS__DAMAGED,
        [NODE_DIVERGED] = CETCDPB__REPORT__FITNESS__DIVERGED};
    report->fitness = told[fitness_cause(engine_fitness(server->engine))];
    report->never_heals = !server->options->self_heal;
    report->heals = metric_read(&server->metrics.node->repairs);
    if (server->node_config.disk != NULL) report->disk = arena_strdup(arena, server->node_config.disk);
}

/* Returns NULL if there is no certificate. */
static Cetcdpb__Validity *validity_message(struct validity validity, struct arena *arena)
{
    if (validity.ends == 0) return NULL;
    Cetcdpb__Validity *message = (Cetcdpb__Validity *)message_new(&cetcdpb__validity__descriptor, arena);
    message->begins = validity.begins;
    message->ends = validity.ends;
    return message;
}

static void report_vitals(const struct server *server, Cetcdpb__Report *report, struct arena *arena)
{
    const struct self_monitor_disks *seen = &server->self_monitor.disks;
    report->vitals = (Cetcdpb__Vitals *)message_new(&cetcdpb__vitals__descriptor, arena);
    report->vitals->database_size = (uint64_t)metric_gauge_read(&server->metrics.node->db_size);
    report->vitals->client_certificate = validity_message(seen->client_certificate, arena);
    report->vitals->peer_certificate = validity_message(seen->peer_certificate, arena);
}

void self_monitor_measure(struct server *server)
{
    struct self_monitor *monitor = &server->self_monitor;
    struct arena *arena = arena_new();
    int64_t now = clock_monotonic(), space = metric_gauge_read(&server->metrics.disk_space);

    Cetcdpb__Report report = CETCDPB__REPORT__INIT;
    report.member_id = server->member.id;
    report.name = arena_printf(arena, "%s", server->options->name);
    report.started = server->metrics.started_at / SECOND;
    report.listen_peer_urls = arena_printf(arena, "%.4000s", server->options->listen_peer_urls);
    report.listen_client_urls = arena_printf(arena, "%.4000s", server->options->listen_client_urls);
    report.advertise_client_urls = arena_printf(arena, "%.4000s", server->options->advertise_client_urls);
    report.advertise_peer_urls = arena_printf(arena, "%.4000s", server->options->initial_advertise_peer_urls);
    report.has_authentication = metric_gauge_read(&server->metrics.node->auth_enabled) != 0;
    report.is_serving = monitor->is_serving;
    report.is_stopping = server->is_stopping;
    report.disk_available = space < 0 ? UINT64_MAX : (uint64_t)space;
    report.database_available = monitor->disks.database_space;
    report.inodes_available = monitor->disks.inodes.available;
    report.inodes_total = monitor->disks.inodes.total;
    report.log_wait = conditions_milliseconds(metric_gauge_read(&server->metrics.node->log_waits));
    report.stored_index = (uint64_t)metric_gauge_read(&server->metrics.node->stored_index);

    run_history_report(&monitor->runs, &report, arena);
    const struct options current = overrides_current(rules_overrides(server->metrics.rules));
    report.configured_quota = options_quota(server->options);
    report_settings(&current, &report, arena);
    /* This setting is reported only if it has acted, so that it does not count as a difference between members. */
    if (server->member.is_forced) add_setting(&report, "force-new-cluster", "true", arena);
    read_control_group(monitor, now);
    report.throttled_percent = monitor->throttled_percent;
    report_memory(monitor, &report, now);
    report_descriptors(server, &report);
    report_fitness(server, &report, arena);
    report_vitals(server, &report, arena);

    warn_of_drops(server);
    warn_of_lost_lines(monitor);
    conditions_set_measurements(&report);
    arena_free(arena);
    monitor->measured_at = now;

    if (monitor->is_checking_disks || server->is_stopping) return;
    monitor->disk_work.data = server;
    monitor->is_checking_disks =
        uv_queue_work(loop_uv(server->control), &monitor->disk_work, check_files, on_files_checked) == 0;
}

static void sample_syncs(struct self_monitor *monitor, const struct metric_histogram *histogram)
{
    uint64_t syncs = 0, time = atomic_load(&histogram->sum);
    for (unsigned i = 0; i <= histogram->count; i++) syncs += atomic_load(&histogram->buckets[i]);
    if (syncs == monitor->syncs) return;

    conditions_add_syncs((int64_t)((time - monitor->sync_time) / (syncs - monitor->syncs)));
    monitor->syncs = syncs;
    monitor->sync_time = time;
}

static void on_tick(struct loop *loop, struct loop_timer *timer)
{
    struct server *server = CONTAINER(timer, struct server, self_monitor.tick);
    struct self_monitor *monitor = &server->self_monitor;
    int64_t now = clock_monotonic();
    if (now - monitor->tick_due >= STALL_MIN) conditions_add_stall(now - monitor->tick_due);
    sample_syncs(monitor, &server->metrics.wal->fsync_duration);
    confinement_log_refusals(server->logger);
    if (now - monitor->measured_at >= MEASURE_INTERVAL) self_monitor_measure(server);
    monitor->tick_due = clock_next_multiple(TICK);
    loop_timer_set(loop, timer, monitor->tick_due);
}

/* ---- start and end ---- */

void self_monitor_start(struct server *server)
{
    struct self_monitor *monitor = &server->self_monitor;
    monitor->overflows = tcp_counters_overflows();
    run_history_begin(&monitor->runs, server->member.directory.member, server->metrics.started_at / SECOND,
                      read_named_number("/proc/vmstat", "oom_kill "));
    /* The first check runs at once, so that it sees the files that the member started with. */
    restart_check_when_due(&monitor->restart_check, server->options, &server->security, server->logger);
    check_certificates(&server->security, &monitor->disks);
    self_monitor_measure(server);
    monitor->tick.run = on_tick;
    monitor->tick_due = clock_monotonic() + TICK;
    loop_timer_set(server->control, &monitor->tick, monitor->tick_due);
}

/* Sends a final report to the other members. If this member failed before it contacted any, their URLs are
 * taken from --initial-cluster. */
static void send_final_report(const struct options *options, const struct tls *dial, uint64_t cluster_id,
                              bool has_failed)
{
    struct arena *arena = arena_new();
    struct cluster_initial initial = {0};
    struct buf urls = {0};
    buf_append_string(&urls, conditions_listeners(arena));
    if (urls.size == 0 && has_failed) error_free(cluster_initial_parse(options->initial_cluster, &initial));
    for (size_t i = 0; i < initial.count; i++) {
        const struct cluster_initial_member *other = &initial.items[i];
        if (strcmp(other->name, options->name) != 0 && other->peer_urls.count > 0)
            buf_printf(&urls, "%s%s", urls.size > 0 ? "," : "", other->peer_urls.items[0]);
    }
    peers_send_final_report(buf_string(&urls), dial == NULL ? NULL : tls_security(dial), cluster_id);
    buf_deinit(&urls);
    cluster_initial_deinit(&initial);
    arena_free(arena);
}

void self_monitor_announce_stop(struct server *server)
{
    send_final_report(server->options, server->security.dial, server->member.cluster_id, false);
}

void self_monitor_stop(struct server *server)
{
    loop_timer_clear(server->control, &server->self_monitor.tick);
    while (server->self_monitor.is_checking_disks) loop_run_once(server->control, 10 * MILLISECOND);
    run_history_end(&server->self_monitor.runs, NULL);
}

void self_monitor_fail(struct server *server, const struct error *error)
{
    conditions_set_fatal_error(error->text);
    send_final_report(server->options, server->security.dial, server->member.cluster_id, true);
    run_history_end(&server->self_monitor.runs, error->text);
}

void self_monitor_fail_to_start(const struct options *options, const struct tls *dial,
                                const struct error *error)
{
    Cetcdpb__Report report = CETCDPB__REPORT__INIT;
    report.name = (char *)(uintptr_t)options->name;
    conditions_set_measurements(&report);
    conditions_set_fatal_error(error->text);
    send_final_report(options, dial, 0, true);
}

void self_monitor_announce_wait(const struct options *options, const struct tls *dial,
                                const struct error *error)
{
    struct error *words = error_new(ERROR_LOCKED, "it waits for a lock: %s", error->text);
    self_monitor_fail_to_start(options, dial, words);
    conditions_set_fatal_error("");
    error_free(words);
}
