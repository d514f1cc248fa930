#include "base/log_code.h"
#include "base/private_mode.h"
#include "server/scrubber.h"
#include "server/server_internal.h"

#include "base/cgroup.h"
#include "base/container.h"
#include "base/duration.h"
#include "base/parallel.h"
#include "config.h"
#include "member/repair.h"
#include "member/start_over.h"
#include "password/password.h"
#include "raft/memory_storage.h"
#include "rescue/startup_repair.h"
#include "server/accounting/trust_report.h"
#include "server/conditions/conditions.h"
#include "server/confinement.h"
#include "server/fatal_signals.h"
#include "server/file_watch.h"
#include "server/http/not_ready.h"
#include "server/maintenance/start_check.h"
#include "server/peer/discovery.h"
#include "server/process/allocator.h"
#include "server/recorder/flight_recorder.h"
#include "server/rules/rules.h"
#include "server/sampler.h"
#include "server/services/refusal_pace.h"
#include "server/services/turn_away.h"
#include "server/settings/overrides.h"
#include "server/startup.h"

#include <assert.h>
#include <openssl/sha.h>
#include <stdlib.h>
#include <sys/param.h>
#include <unistd.h>

#define LEASE_CHECKPOINT_INTERVAL (300 * SECOND)
/* While another process has locked the database: times between attempts, until it is told, and between log lines. */
#define LOCK_USUAL         (2 * SECOND)
#define LOCK_POLL_SLOWLY   (500 * MILLISECOND)
#define LOCK_POLL_INTERVAL (50 * MILLISECOND)
#define LOCK_TELL_INTERVAL (10 * SECOND)

/* ---- configuration of the parts ---- */

static size_t choose_io_loops(const struct options *options)
{
    size_t wanted = options->io_threads != 0 ? options->io_threads : parallel_processors() / 2;
    return wanted < 1 ? 1 : wanted > IO_LOOPS_MAX ? IO_LOOPS_MAX : wanted;
}

/* Half of the processors, so that logins cannot use the whole machine. */
static size_t choose_helpers(void)
{
    size_t processors = parallel_processors();
    return processors < 4                             ? 1
           : processors / 2 < HELPER_POOL_THREADS_MAX ? processors / 2
                                                      : HELPER_POOL_THREADS_MAX;
}

struct thread_plan {
    size_t io_loops, helpers;
    bool has_allocator_thread, has_recorder;
};

/* A limit such as systemd's TasksMax may have been chosen for etcd, which starts fewer threads. This must be known
 * beforehand, because libuv and the engine abort if one of theirs cannot start. */
static struct error *plan_threads(const struct server *server, struct thread_plan *plan)
{
    enum {
        OF_ENGINE = 5,
        OF_LEAST_WORKERS = 3,
        OF_BACKUPS = 5,
        OF_AUDIT = 2,
        OF_LIBUV = 4,
        OF_ALLOCATOR = 1,
        OF_RECORDER = 1,
        OF_LOOKUPS = 2
    };
    const struct options *options = server->options;
    *plan = (struct thread_plan){choose_io_loops(options), choose_helpers(), .has_allocator_thread = true,
                                 .has_recorder = true};

    size_t least = OF_ENGINE + OF_LEAST_WORKERS + 1; /* with one I/O loop, and one thread in libuv's pool */
    if (options->backup_dir[0] != 0) least += OF_BACKUPS;
    if (options->audit_log_path[0] != 0) least += OF_AUDIT;
    size_t wanted = least + (plan->io_loops - 1) + (OF_LIBUV - 1) + plan->helpers + OF_ALLOCATOR + OF_LOOKUPS;
    if (options->flight_recorder) wanted += OF_RECORDER;
    size_t possible = parallel_try_threads(wanted);
    if (possible == wanted) return NULL;
    if (possible < least)
        return error_new(ERROR_LIMIT,
                         "start threads: the system allows %zu too few; raise TasksMax=, the container's "
                         "limit of processes, or ulimit -u by %zu",
                         least - possible, wanted - possible);

    /* Without a helper, the I/O loop hashes passwords itself. Host names cannot be looked up without a thread. */
    *plan = (struct thread_plan){.io_loops = 1, .helpers = possible > least + OF_LOOKUPS ? 1 : 0};
    plan->has_recorder = possible > least + OF_LOOKUPS + plan->helpers;
    (void)setenv("UV_THREADPOOL_SIZE", "1", 1);
    log_warn(server->logger, "running with fewer threads, and more slowly, because the system limits them",
             LOG_UINT("missing-threads", wanted - possible),
             LOG_STRING("advice", "raise TasksMax=, the container's limit of processes, or ulimit -u"));
    return NULL;
}

/* Time limit for one request, here and at other members. */
static int64_t request_timeout(const struct options *options)
{
    return 5 * SECOND + 2 * (int64_t)options->election_timeout * MILLISECOND;
}

static void sha1(struct bytes data, uint8_t digest[20])
{
    SHA1(data.data, data.size, digest);
}

static uint64_t now_nanoseconds(void *context)
{
    (void)context;
    return (uint64_t)clock_monotonic();
}

/* Like etcd, treats 0 as the default. */
static int64_t token_ttl(const struct options *options)
{
    uint64_t most = INT64_MAX / SECOND, seconds = options->auth_token_ttl;
    if (seconds == 0) seconds = TOKEN_TTL_DEFAULT;
    return (int64_t)(seconds < most ? seconds : most) * SECOND;
}

static unsigned bcrypt_cost(struct server *server)
{
    uint64_t cost = server->options->bcrypt_cost;
    if (cost >= PASSWORD_COST_MIN && cost <= PASSWORD_COST_MAX) return (unsigned)cost;
    log_warn(server->logger, "use default bcrypt cost instead of the invalid given cost",
             LOG_INT("min-cost", PASSWORD_COST_MIN), LOG_INT("max-cost", PASSWORD_COST_MAX),
             LOG_INT("default-cost", PASSWORD_COST_DEFAULT), LOG_UINT("given-cost", cost));
    return PASSWORD_COST_DEFAULT;
}

/* A commit rewrites half a dozen pages and syncs twice, however little it holds, and the log has made the writes
 * durable already. So unless the operator has chosen an interval, small batches are a second apart. The quota
 * counts only what is committed, so a batch must also be small beside that. */
static void configure_batches(struct node_config *node, int64_t interval)
{
    const uint64_t small = 256 << 10, share = node->limits.quota_bytes / 64;
    node->backend_batch_interval = interval > 0 ? interval : 100 * MILLISECOND;
    node->small_batch_delay = interval > 0 ? 0 : SECOND - node->backend_batch_interval;
    node->small_batch_bytes = share != 0 && share < small ? share : small;
}

/* Whoever has asked for these checks of etcd expects a CORRUPT alarm, and a member that stays as it is. */
static bool raises_corruption_alarms(const struct options *options)
{
    return options->corrupt_check_time > 0 || options->gates[GATE_COMPACT_HASH_CHECK];
}

static bool checks_initially(const struct server *server)
{
    return server->was_initialized && server->options->gates[GATE_INITIAL_CORRUPT_CHECK];
}

static void configure_node(struct server *server)
{
    const struct options *options = server->options;
    struct node_config *node = &server->node_config;
    struct node_limits limits = node_limits_default();
    inflight_budget_init(&server->budget, options->max_inflight_bytes, server->logger);
    limits.watch_memory_bytes = server->budget.for_events;
    limits.max_response_bytes = MIN(limits.max_response_bytes, server->budget.responses.largest);
    limits.absent_log_bytes = MIN(cgroup_memory(""), uv_get_total_memory()) / 8;
    limits.max_request_bytes = options->max_request_bytes;
    limits.max_txn_operations = options->max_txn_ops;
    limits.quota_bytes = options_quota(options);
    limits.compaction_rows = (uint64_t)options->compaction_batch_limit;
    limits.compaction_pause = options->compaction_sleep_interval;
    *node = (struct node_config){
        .member_id = server->member.id,
        .cluster_id = server->member.cluster_id,
        .tick = (int64_t)options->heartbeat_interval * MILLISECOND,
        .election_ticks = (unsigned)(options->election_timeout / options->heartbeat_interval),
        .pre_vote = options->pre_vote,
        .shortcuts = true,
        .fast_election = options->fast_election,
        .repairs = options->self_heal,
        .withdraws_when_hung = options->withdraw_when_hung,
        .tolerates_divergence = raises_corruption_alarms(options) || checks_initially(server),
        .disk = startup_name_disk(options, server->memory),
        .asks_peer_views = true,
        .quota_grace = 5 * SECOND, /* enough to send the overrides twice (peer_rules.c) */
        .calls_roll = true,
        .snapshot_count = options->snapshot_count,
        .lease_checkpoint_interval = options->gates[GATE_LEASE_CHECKPOINT] ? LEASE_CHECKPOINT_INTERVAL : 0,
        .lease_checkpoint_persist = options->gates[GATE_LEASE_CHECKPOINT_PERSIST],
        .catch_up_entries = options->snapshot_catchup_entries,
        .backend_batch_limit = (uint64_t)options->backend_batch_limit,
        .watch_progress_interval = options->watch_progress_notify_interval,
        .limits = limits,
        .name = options->name,
        .client_urls = (const char *const *)server->client_urls.items,
        .client_url_count = server->client_urls.count,
        .version = server->version,
        .latest_version = ETCD_LATER_VERSION,
        .max_cluster_version = *options->max_cluster_version == '\0' ? NULL : options->max_cluster_version,
        .pass_over_v2_keys = options_pass_over_v2_keys(options),
        .strict_reconfig_check = options->strict_reconfig_check,
        .priority_requests = options->gates[GATE_PRIORITY_REQUEST],
        .initial_tick_advance = options->initial_election_tick_advance,
        .max_learners = options->max_learners == 0 ? CLUSTER_NO_LEARNERS : (size_t)options->max_learners,
        .downgrade_check_interval = options->downgrade_check_time,
        .sha1 = sha1,
        .simple_tokens = server->tokens.kind == TOKEN_SIMPLE,
        .token_ttl = token_ttl(options),
        .hash_password = password_hash_salted,
        .seed = (uint64_t)clock_wall() ^ server->member.id,
        .logger = server->logger,
        .now = now_nanoseconds,
        .slow_apply = options->warning_apply_duration,
        .guard = server->metrics.rules == NULL ? NULL : rules_guard(server->metrics.rules),
        .observer = server->accounting == NULL ? NULL : accounting_observer(server->accounting),
    };
    configure_batches(node, options->backend_batch_interval);
}

static size_t receive_limit(const struct options *options)
{
    return options->max_request_bytes + 512 * 1024;
}

static void make_io(struct server *server)
{
    const struct options *options = server->options;
    size_t method_count = 0;
    server->services = (struct service_context){
        .observer = server->observer,
        .accounting = server->accounting,
        .tracer = server->tracer,
        .engine = server->engine,
        .backend = server->member.backend,
        .logger = server->logger,
        .helpers = server->helpers,
        .clock = server->clock,
        .tokens = &server->tokens,
        .watches = &server->watch_metrics,
        .election_timeout = (int64_t)options->election_timeout * MILLISECOND,
        .bcrypt_cost = bcrypt_cost(server),
        .rules = server->metrics.rules,
        .client_cert_auth = options->client_tls.client_cert_auth,
        .queue_limit = NODE_QUEUE_MAX,
        .stop_on_defragment = options->gates[GATE_STOP_GRPC_SERVICE_ON_DEFRAG],
    };
    server->metrics.budget = &server->budget;
    server->grpc_config = (struct grpc_server_config){
        .budget = &server->budget,
        .methods = service_methods(&method_count),
        .context = &server->services,
        .intercept = service_intercept,
        .observe = service_observe,
        .pace = refusal_pace,
        .greeting_delay = turn_away_greeting_delay,
        .answer_time = SERVER_ANSWER_TIME,
        .receive_limit = receive_limit(options),
        .max_concurrent_streams =
            options->max_concurrent_streams >= UINT32_MAX ? 0 : (uint32_t)options->max_concurrent_streams,
        .keepalive_min_time = options->grpc_keepalive_min_time,
        .keepalive_interval = options->grpc_keepalive_timeout == 0 ? 0 : options->grpc_keepalive_interval,
        .keepalive_timeout = options->grpc_keepalive_interval == 0 ? 0 : options->grpc_keepalive_timeout,
        .logger = server->logger,
    };
    server->grpc_config.method_count = method_count;
    http_endpoints_metrics_router(&server->metrics_router, &server->endpoints);
    for (size_t i = 0; i < server->io_count; i++) {
        struct io *io = &server->io[i];
        io->server = server;
        accounting_add_loop(server->accounting, io->loop, server->engine);
        io->grpc = grpc_server_new(io->loop, &server->grpc_config);
        io->http = http1_server_new(io->loop, &(const struct http1_server_config){.logger = server->logger});
        io->endpoints = server->endpoints;
        io->endpoints.grpc = io->grpc;
        http_endpoints_client_router(&io->client_router, &io->endpoints);
        const struct security *security = &server->security;
        not_ready_router(&io->early_router, &io->endpoints);
        struct port port = {.http = io->http,
                            .router = &io->client_router,
                            .early_router = &io->early_router};
        ports_make(io->ports[TRAFFIC_HTTP], port, security->client);
        port.grpc = io->grpc;
        ports_make(io->ports[TRAFFIC_GRPC_HTTP], port, security->client);
        ports_make(io->ports[TRAFFIC_GRPC],
                   (struct port){.grpc = io->grpc, .early_router = &io->early_router}, security->client);
        ports_make(io->ports[TRAFFIC_METRICS],
                   (struct port){.http = io->http, .router = &server->metrics_router}, security->metrics);
        server->grpc_metrics[i] = grpc_server_metrics(io->grpc);
    }
}

static struct error *make_peers(struct server *server)
{
    const struct options *options = server->options;
    struct peer_io *io = &server->peer;
    int64_t election = (int64_t)options->election_timeout * MILLISECOND;
    TRY(cluster_urls_parse(options->initial_advertise_peer_urls, &io->urls));
    struct peers_config config = {
        .loop = io->loop,
        .member_id = server->member.id,
        .cluster_id = server->member.cluster_id,
        .origin = server->member.recovery.origin,
        .version = server->version,
        .version_limit = node_version_limit(options->max_cluster_version),
        .rules = server->metrics.rules,
        .own_urls = &io->urls,
        .tls = {[PEER_AS_SERVER] = server->security.dial, [PEER_AS_CLIENT] = server->security.peer},
        .security = tls_security(server->security.dial),
        .tokens = &server->tokens,
        .election_timeout = server->node_config.tick * server->node_config.election_ticks,
        .dial_timeout = SECOND + election,
        .request_timeout = request_timeout(options),
        .local_address = server->bootstrap.local_address,
        .read_timeout = options->raft_read_timeout,
        .write_timeout = options->raft_write_timeout,
        .logger = server->logger,
        .fs = fs_real(),
        .snap_directory = server->member.directory.snap,
        .pass_over_v2_keys = options_pass_over_v2_keys(options),
        .snap_metrics = &server->snap_metrics,
        .now = now_nanoseconds,
        .on_removed = lifecycle_told_removed,
        .on_standing = lifecycle_standing_changed,
        .may_be_stray = start_check_may_be_stray(&server->member, options),
        .context = server,
    };
    io->peers = peers_new(&config);
    for (size_t i = 0; i < server->bootstrap.remote_count; i++)
        peers_join(io->peers, server->bootstrap.remotes[i].id, &server->bootstrap.remotes[i].peer_urls);
    io->http = http1_server_new(io->loop, &(const struct http1_server_config){.stall_timeout =
                                                                                  options->raft_read_timeout,
                                                                              .logger = server->logger});
    ports_make(io->ports,
               (struct port){.http = io->http,
                             .router = peers_router(io->peers),
                             .first_bytes_timeout = options->raft_read_timeout},
               server->security.peer);
    return NULL;
}

static void observe_calls(struct server *server)
{
    struct call_observer_config config = {
        .slow = server->options->warning_unary_request_duration,
        .extensive = strcmp(server->options->metrics, "extensive") == 0,
        .logger = server->logger,
    };
    config.methods = service_methods(&config.method_count);
    server->observer = call_observer_new(&config);
}

static void trace_calls(struct server *server)
{
    const struct options *options = server->options;
    if (!options->enable_distributed_tracing) return;
    server->tracer = tracer_new(&(const struct tracer_config){
        .loop = server->control,
        .address = options->tracing_address,
        .service = options->tracing_service,
        .instance = options->tracing_instance,
        .rate = (uint64_t)options->tracing_rate,
        .logger = server->logger,
    });
    if (server->tracer == NULL) return;
    log_info(server->logger, "distributed tracing enabled", LOG_STRING("address", options->tracing_address),
             LOG_STRING("service-name", options->tracing_service),
             LOG_STRING("instance-id", options->tracing_instance),
             LOG_INT("sampling-rate", options->tracing_rate));
}

static void connect_metrics(struct server *server)
{
    observe_calls(server);
    service_watch_metrics_init(&server->watch_metrics);
    server->metrics.watches = &server->watch_metrics;
    server->metrics.fitness = engine_fitness(server->engine);
    server->metrics.node = engine_node_metrics(server->engine);
    server->metrics.wal = &server->wal_metrics;
    server->metrics.snap = &server->snap_metrics;
    server->metrics.peers = server->peer.peers;
    server->metrics.calls = server->observer;
    server->metrics.gates = server->options->gates;
    server->metrics.backend = backend_metrics(server->member.backend);
    server->metrics.grpc = server->grpc_metrics;
    server->metrics.grpc_count = server->io_count;
    server->metrics.methods = service_methods(&server->metrics.method_count);
    server->metrics.version = server->version;
    server->metrics.member_id = server->member.id;
    server->metrics.quota_bytes = options_quota(server->options);
    metric_set(&server->metrics.disk_space, -1);
    server->metrics.started_at = clock_wall();
    const struct security *security = &server->security;
    const struct tls *tls[METRICS_TLS_MAX] = {security->client, security->metrics, security->peer,
                                              security->dial};
    memcpy(server->metrics.tls, tls, sizeof(tls));
    if (server->options->max_concurrent_streams < UINT32_MAX)
        server->gateway_limit = gateway_limit_new((uint32_t)server->options->max_concurrent_streams);
    server->endpoints = (struct http_endpoints){
        .engine = server->engine,
        .metrics = &server->metrics,
        .version = server->version,
        .logger = server->logger,
        .web_pages = {.origins = server->options->cors,
                      .hosts = server->options->host_whitelist,
                      .advertised_urls = server->options->advertise_client_urls},
        .enable_pprof = server->options->enable_pprof || strcmp(server->options->log_level, "debug") == 0,
        .enable_gateway = server->options->enable_grpc_gateway,
        .gateway_limit = server->gateway_limit,
        .budget = &server->budget,
        .client_cert_auth = server->options->client_tls.client_cert_auth,
        .receive_limit = receive_limit(server->options),
    };
}

/* ---- start ---- */

/* Like etcd, waits without a limit until another process releases the database or the log. */
static struct error *wait_for_member(struct server *server, const struct member_options *options)
{
    int64_t began = clock_monotonic(), tell_at = began + LOCK_USUAL;
    bool is_told = false;
    for (;;) {
        server->former_log.date = revision_clock_last_write(options->data_directory, options->wal_directory);
        struct error *error = member_open(options, &server->member);
        if (!error_is(error, ERROR_LOCKED)) return error;
        int64_t now = clock_monotonic();
        if (now >= tell_at) {
            log_info(server->logger, "db file is flocked by another process, or taking too long",
                     LOG_STRING("error", error->text), LOG_DURATION("took", now - began),
                     LOG_CODE(LOCKED_OUT));
            if (!is_told) self_monitor_announce_wait(server->options, server->security.dial, error);
            is_told = true;
            tell_at = now + LOCK_TELL_INTERVAL;
        }
        error_free(error);
        const struct timespec pause = {.tv_nsec = is_told ? LOCK_POLL_SLOWLY : LOCK_POLL_INTERVAL};
        nanosleep(&pause, NULL);
    }
}

static void follow_overrides(void *context)
{
    struct server *server = context;
    const struct options current = overrides_current(rules_overrides(server->metrics.rules));
    server->metrics.quota_bytes = options_quota(&current);
    if (!server->is_stopping)
        compactor_set_retention(server->compactor, current.auto_compaction_period,
                                current.auto_compaction_revisions);
}

static struct error *make_engine(struct server *server)
{
    if (server->accounting == NULL) {
        struct audit *audit = server->metrics.audit;
        if (audit != NULL) audit_set_member(audit, server->member.id, server->member.directory.member);
        if (audit != NULL && server->member.is_forced) audit_set_forced(audit);
        server->accounting = accounting_new(server->member.id, audit);
        trust_report_init(server->accounting, server->security.client, server->security.peer,
                          server->security.dial);
        server->metrics.rules = rules_new(&(const struct rules_config){
            .loop = server->control,
            .accounting = server->accounting,
            .logger = server->logger,
            .options = server->options,
            .on_change = follow_overrides,
            .context = server,
            .max_range_keys = server->options->max_range_keys,
            .max_range_bytes = server->options->max_range_bytes,
            .max_client_bytes_per_second = server->options->max_client_bytes_per_second,
        });
    }
    configure_node(server);
    struct engine_config config = {
        .node = &server->node_config,
        .recovery = server->member.recovery,
        .member = &server->member,
        .fs = fs_real(),
        .wal = server->member.wal,
        .snap_metrics = &server->snap_metrics,
        .snap_directory = server->member.directory.snap,
        .logger = server->logger,
        .pool = server->pool,
        .loop = server->peer.loop,
    };
    lifecycle_connect_engine(server, &config);
    startup_log_quota(server->options, server->logger);
    log_info(server->logger, "starting etcd server", LOG_HEX("local-member-id", server->member.id),
             LOG_STRING("local-server-version", server->version),
             LOG_STRING("cluster-version", "to_be_decided"));
    if (config.recovery.log != NULL) server->former_log.committed = member_known_committed(&server->member);
    struct error *error = engine_new(&config, &server->engine);
    server->member.recovery.log = NULL;
    server->member.recovery.keys = NULL;
    return error;
}

static struct error *load_member(void *context, const struct member_options *member)
{
    struct server *server = context;
    TRY(wait_for_member(server, member));
    server->is_bootstrapping = false;
    TRY(startup_check_locked_memory());
    TRY(startup_choose_version(server->options, server->member.backend, server->bootstrap.cluster_version,
                               &server->version));
    return make_engine(server);
}

/* Takes the error of the first attempt. */
static struct error *rebuild_and_load(struct server *server, const struct member_options *member,
                                      struct error *error)
{
    bool is_repaired = false;
    configure_node(server);
    struct error *failure = rescue_repair(member, &server->node_config, 0, &is_repaired);
    if (failure != NULL)
        log_warn(server->logger, "failed to rebuild the database", LOG_STRING("error", failure->text));
    if (is_repaired && failure == NULL) {
        error_free(error);
        error = load_member(server, member);
    }
    error_free(failure);
    return error;
}

/* The same. */
static struct error *start_over_and_load(struct server *server, const struct member_options *member,
                                         struct error *error)
{
    struct error *refusal = start_over(member, bootstrap_find_working, &server->bootstrap, error->text);
    if (refusal == NULL) {
        metric_add(&server->metrics.log_repairs, 1);
        error_free(error);
        return load_member(server, member);
    }
    error = error_wrap(error, "%s", refusal->text);
    error_free(refusal);
    return error;
}

static struct error *load_or_repair(struct server *server, const struct member_options *member)
{
    struct error *error = load_member(server, member);
    if (!server->was_initialized || !member_is_damage(error)) return error;
    if (!server->options->self_heal) return rescue_advise(member, error);

    error = member_load_damaged(member, &server->member, error, load_member, server);
    if (server->member.fault == MEMBER_FAULT_LOG)
        error = start_over_and_load(server, member, error);
    else if (server->member.fault == MEMBER_FAULT_ONLY_DATABASE)
        error = rebuild_and_load(server, member, error);
    return member_is_damage(error) ? rescue_advise(member, error) : error;
}

static struct error *open_member(struct server *server)
{
    const struct options *options = server->options;
    struct discovery_found found;
    server->is_bootstrapping = !startup_has_log(options);
    TRY(discovery_find(options, sha1, server->logger, server->memory, &found));
    const struct member_bootstrap bootstrap = {
        .check_new = bootstrap_check_new,
        .find_running = bootstrap_find_running,
        .check_force = bootstrap_check_force,
        .same_urls = bootstrap_same_urls,
        .context = &server->bootstrap,
    };
    server->bootstrap = (struct bootstrap){
        .logger = server->logger,
        .version = ETCD_VERSION,
        .latest_version = ETCD_LATER_VERSION,
        .max_learners = (size_t)server->options->max_learners,
        .request_timeout = request_timeout(options),
        .security = tls_security(server->security.dial),
        .local_address = *options->local_address == '\0' ? NULL : options->local_address,
    };
    struct member_options member = {
        .name = options->name,
        .data_directory = options->data_dir,
        .wal_directory = options->wal_dir,
        .initial_cluster = found.initial_cluster,
        .initial_cluster_token = found.token,
        .initial_advertise_peer_urls = options->initial_advertise_peer_urls,
        .initial_cluster_exists = strcmp(options->initial_cluster_state, "existing") == 0,
        .bootstrap = &bootstrap,
        .force_new_cluster = options->force_new_cluster,
        .pass_over_v2_keys = options_pass_over_v2_keys(options),
        .no_sync = options->unsafe_no_fsync,
        .wal_no_direct_io = !options->wal_direct_io,
        .wal_no_zero_fill = !options->wal_zero_fill,
        .quota_bytes = options_quota(options),
        .fs = fs_real(),
        .logger = server->logger,
        .wal_metrics = &server->wal_metrics,
        .sha1 = sha1,
        .now = now_nanoseconds,
        .on_purgeable = housekeeping_purge_soon,
        .purge_context = server,
        .is_in_place = file_watch_is_in_place,
        .place_context = server,
    };
    if (options->is_dry_run) return found.initial_cluster == NULL ? NULL : member_check_new(&member);
    TRY(load_or_repair(server, &member));
    struct error *refusal = start_check_refuse_split(&server->member, options);
    server->is_refused = refusal != NULL;
    return refusal;
}

static struct error *open_audit_log(struct server *server)
{
    const struct options *options = server->options;
    const struct audit_options audit = {
        .path = options->audit_log_path,
        .rotation = options->audit_log_rotation_config_json,
        .events = options->audit_log_events,
        .prefixes = options->audit_log_prefixes,
        .excluded_prefixes = options->audit_log_exclude_prefixes,
    };
    return audit_open(&audit, server->logger, &server->metrics.audit);
}

static struct error *make_clock(struct server *server)
{
    const struct revision_clock_config config = {
        .loop = server->control,
        .engine = server->engine,
        .backend = server->member.backend,
        .member = &server->member,
        .log = server->former_log,
        .heartbeat_interval = (int64_t)server->options->heartbeat_interval * MILLISECOND,
        .logger = server->logger,
    };
    return revision_clock_new(&config, &server->clock);
}

static void check_start(struct server *server)
{
    server->start_check = start_check_new(&(const struct start_check_config){
        .loop = server->control,
        .engine = server->engine,
        .clock = server->clock,
        .member = &server->member,
        .options = server->options,
        .logger = server->logger,
        .reminder = &conditions_unlogged,
        .bootstrap = &server->bootstrap,
        .former_until = &server->former_until,
        .is_held = &server->metrics.is_held,
        .on_release = lifecycle_release_clients,
        .context = server,
    });
}

static struct error *start_archiver(struct server *server)
{
    const struct archiver_config config = {
        .loop = server->control,
        .engine = server->engine,
        .backend = server->member.backend,
        .clock = server->clock,
        .member_id = server->member.id,
        .cluster_id = server->member.cluster_id,
        .member = &server->member,
        .restore = marker_read_restore(&server->member),
        .options = server->options,
        .logger = server->logger,
        .reminder = &conditions_unlogged,
        .former_until = &server->former_until,
        .is_held = &server->metrics.is_held,
    };
    TRY(archiver_new(&config, &server->archiver));
    server->metrics.archiver = server->archiver;
    return NULL;
}

/* This changes the data directory, so everything that may refuse the start comes before it. */
static struct error *start_engine(struct server *server)
{
    TRY(member_begin(&server->member));
    TRY(member_record_start(&server->member, server->options->force_new_cluster));
    TRY(startup_defragment(server->options, server->member.backend, server->logger));
    server->scrubber = scrubber_start(server, server->member.wal);
    server->file_watch = file_watch_start(server, server->member.wal);
    server->member.wal = NULL;
    check_start(server);
    TRY(start_archiver(server));
    parallel_leave_half(); /* only the start may take all processors */
    self_monitor_start(server);
    rules_start(server->metrics.rules, server->engine, &server->member);
    loop_join_pool(server->peer.loop, server->pool, true); /* before the node posts to it */
    engine_start(server->engine);
    server->sampler = sampler_start(server);
    return NULL;
}

static void log_serving(struct server *server)
{
    const struct options *options = server->options;
    const char *const peer_urls[] = {options->initial_advertise_peer_urls};
    log_info(server->logger, "now serving peer/client/metrics", LOG_HEX("local-member-id", server->member.id),
             LOG_STRINGS("initial-advertise-peer-urls", peer_urls, 1),
             LOG_STRING("listen-peer-urls", options->listen_peer_urls),
             LOG_STRING("advertise-client-urls", options->advertise_client_urls),
             LOG_STRING("listen-client-urls", options->listen_client_urls),
             LOG_STRING("listen-metrics-urls", options->listen_metrics_urls), LOG_CODE(SETTINGS));
    ports_log(server, TRAFFIC_PEER, "serving peer traffic");
    ports_log(server, TRAFFIC_METRICS, "serving metrics");
}

static void make_corruption_monitor(struct server *server)
{
    const struct options *options = server->options;
    bool by_compaction = options->gates[GATE_COMPACT_HASH_CHECK];
    server->peer.corruption = corruption_monitor_new(&(const struct corruption_monitor_config){
        .loop = server->peer.loop,
        .engine = server->engine,
        .peers = server->peer.peers,
        .member_id = server->member.id,
        .period = options->corrupt_check_time,
        .compaction_period = by_compaction ? options->compact_hash_check_time : 0,
        .logger = server->logger,
    });
}

static struct error *make_auto_maintenance(struct server *server)
{
    const struct auto_maintenance_config config = {
        .loop = server->peer.loop,
        .engine = server->engine,
        .peers = server->peer.peers,
        .backend = server->member.backend,
        .member_id = server->member.id,
        .cluster_id = server->member.cluster_id,
        .overrides = rules_overrides(server->metrics.rules),
        .logger = server->logger,
        .member_directory = server->member.directory.member,
        .former_until = &server->former_until,
        .is_held = &server->metrics.is_held,
    };
    TRY(auto_maintenance_new(&config, &server->peer.maintenance));
    server->metrics.maintenance = server->peer.maintenance;
    return NULL;
}

/* Whichever comes second, the end of the check or the member's publication, lets the clients in. */
static void initially_checked(struct loop *loop, struct loop_task *task)
{
    struct server *server = CONTAINER(task, struct server, initial_check.checked);
    server->initial_check.under_way = false;
    if (server->initial_check.is_published) loop_post(loop, &server->published);
}

static void on_initially_checked(void *context, struct error *error)
{
    struct server *server = context;
    server->initial_check.error = error;
    server->initial_check.checked.run = initially_checked;
    loop_post(server->control, &server->initial_check.checked);
}

static void end_initial_tolerance(struct engine *engine, struct node *node, struct engine_task *task)
{
    (void)engine;
    node_tolerate_divergence(node, raises_corruption_alarms(
                                       CONTAINER(task, struct server, initial_check.passed)->options));
}

/* Keep serving the other members, because they may be running the same check. */
static struct error *check_initially(struct server *server)
{
    if (!checks_initially(server)) return NULL;
    server->initial_check.under_way = true;
    corruption_monitor_check_initially(server->peer.corruption, on_initially_checked, server);
    while (server->initial_check.under_way) loop_run_once(server->control, SECOND);
    struct error *error = server->initial_check.error;
    server->initial_check.passed.run = end_initial_tolerance;
    if (error != NULL)
        log_error(server->logger, "checkInitialHashKV failed", LOG_STRING("error", error->text));
    else
        engine_post(server->engine, &server->initial_check.passed);
    return error;
}

/* All that the options can make fail, before the data directory is opened. --check-config runs this, too. */
static struct error *prepare(struct server *server, struct thread_plan *threads)
{
    TRY(ports_limit(server));
    TRY(security_init(&server->security, server->options, server->logger));
    TRY(plan_threads(server, threads));
    if (!threads->has_recorder) flight_recorder_close();
    startup_lock_memory(server->options, server->logger);
    server->io_count = threads->io_loops;
    server->pool = thread_pool_new();
    server->control = loop_new();
    for (size_t i = 0; i < server->io_count; i++) server->io[i].loop = loop_new();
    server->peer.loop = loop_new();
    TRY(cluster_urls_parse(server->options->advertise_client_urls, &server->client_urls));
    TRY(ports_bind(server));
    options_log(server->options, server->logger, server->was_initialized);
    TRY(token_provider_init(&server->tokens, server->options->auth_token, server->logger));
    return open_audit_log(server);
}

struct error *server_dry_run(struct server *server)
{
    assert(server->options->is_dry_run);
    TRY(prepare(server, &(struct thread_plan){0}));
    return startup_has_log(server->options) ? NULL : open_member(server);
}

/* A copy or a restore by hand often leaves the files open to all users. The folders that the operator has named stay as
 * they are, because they may hold other things. */
static void make_data_private(const struct options *options)
{
    struct datadir datadir;
    datadir_init(&datadir, options->data_dir, options->wal_dir);
    private_mode_restrict_path(datadir.member);
    private_mode_restrict_in(datadir.member, "*");
    private_mode_restrict_in(datadir.snap, "*");
    private_mode_restrict_in(datadir.wal, "*.wal");
    datadir_deinit(&datadir);
}

static struct error *start(struct server *server)
{
    struct thread_plan threads;
    fatal_signals_zero_unreadable_pages();
    TRY(prepare(server, &threads));
    make_data_private(server->options);
    confinement_begin(server);
    if (threads.has_allocator_thread) allocator_start();
    TRY(audit_start(server->metrics.audit));
    server->helpers = helper_pool_new(threads.helpers, HELPER_QUEUE_MAX);
    TRY(open_member(server));
    TRY(make_peers(server));
    TRY(make_clock(server));
    connect_metrics(server);
    trace_calls(server);
    make_io(server);
    peers_set_engine(server->peer.peers, server->engine);
    make_corruption_monitor(server);
    TRY(make_auto_maintenance(server));
    TRY(start_engine(server));
    for (size_t i = 0; i < server->io_count; i++) loop_join_pool(server->io[i].loop, server->pool, false);
    TRY(thread_pool_start(server->pool, server->io_count + 2, "etcd-io"));
    for (size_t i = 0; i < server->bound_count; i++)
        if (server->bound[i].traffic < TRAFFIC_GRPC_HTTP) listener_start(server->bound[i].listener);
    ports_answer_early(server);
    log_serving(server);
    struct error *refusal = start_check_ask_peers(server->start_check);
    server->is_refused = refusal != NULL;
    return refusal != NULL ? refusal : check_initially(server);
}

struct error *server_run(const struct options *options, const struct logger *logger, bool member_initialized,
                         int *signal_number, struct server_failure *failure)
{
    struct server *server = mem_zalloc(1, sizeof(*server));
    server->options = options;
    server->logger = conditions_open(options->flight_recorder ? flight_recorder_open(logger) : logger);
    server->memory = arena_new();
    server->was_initialized = member_initialized;
    server->wal_metrics = (struct wal_metrics)WAL_METRICS_INIT;
    server->snap_metrics = (struct snap_metrics)SNAP_METRICS_INIT;
    lifecycle_init(server);
    struct error *error = start(server);
    failure->level = server->is_refused ? LOG_ERROR : LOG_FATAL;
    failure->message =
        error == NULL ? "the member has failed" : startup_name_failure(error, server->is_bootstrapping);
    if (error != NULL) {
        confinement_log_refusals(server->logger);
        confinement_undo_folders();
        self_monitor_fail_to_start(options, server->security.dial, error);
        LOG_AT(&flight_recorder_unlogged, failure->level, failure->message, LOG_STRING("error", error->text));
        return error; /* the process ends, and the operating system cleans up */
    }
    lifecycle_catch_signals(server);
    fatal_signals_catch(server);
    housekeeping_start(server);

    server->compactor = compactor_new(&(const struct compactor_config){
        .loop = server->control,
        .engine = server->engine,
        .period = options->auto_compaction_period,
        .revisions = options->auto_compaction_revisions,
        .logger = server->logger,
    });
    follow_overrides(server);
    /* The initial check also runs the loop, and may have used up its loop_stop. */
    if (!server->is_stopping) loop_run(server->control);
    fatal_signals_release();
    error = server_stop(server);
    if (error != NULL)
        LOG_AT(&flight_recorder_unlogged, failure->level, failure->message, LOG_STRING("error", error->text));
    flight_recorder_close();
    *signal_number = server->signal_number;
    cluster_urls_deinit(&server->client_urls);
    bootstrap_deinit(&server->bootstrap);
    security_deinit(&server->security);
    arena_free(server->memory);
    free(server);
    conditions_close();
    return error;
}
