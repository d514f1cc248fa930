/* Validates options that depend on each other, and derives defaults. */
#include "server/options/options_internal.h"

#include "api/version.h"
#include "base/arena.h"
#include "base/duration.h"
#include "base/quantity.h"
#include "base/text.h"
#include "cluster/cluster.h"
#include "cluster/url.h"
#include "config.h"
#include "tls/tls.h"
#include "tls/tls_ciphers.h"

#include <arpa/inet.h>
#include <stdlib.h>

#define PEER_TIMEOUT_MIN (5 * SECOND)

/* X.509 dates have four-digit years. */
enum { SELF_SIGNED_YEARS_MAX = 7000 };

/* RECOMMENDED is etcd's advice; MAX is the largest request that every component can handle. */
enum { REQUEST_BYTES_RECOMMENDED = 10 << 20, REQUEST_BYTES_MAX = 1 << 30 };

/* ---- checks, in etcd's order ---- */

static struct error *check_bind(const char *list)
{
    struct cluster_urls urls = {0};
    if (*list == '\0') return NULL;
    struct error *error = cluster_urls_parse(list, &urls);
    for (size_t i = 0; error == NULL && i < urls.count; i++) error = cluster_url_check_bind(urls.items[i]);
    cluster_urls_deinit(&urls);
    return error;
}

static struct error *check_binds(const struct options *options)
{
    const char *const lists[] = {options->listen_peer_urls, options->listen_client_urls,
                                 options->listen_client_http_urls, options->listen_metrics_urls};
    for (size_t i = 0; i < sizeof(lists) / sizeof(lists[0]); i++) TRY(check_bind(lists[i]));
    return NULL;
}

/* A URL for other hosts needs a host name or address. */
static struct error *check_advertised(const char *flag, const char *list)
{
    struct cluster_urls urls = {0};
    struct error *error = cluster_urls_parse(list, &urls);
    for (size_t i = 0; error == NULL && i < urls.count; i++) {
        struct cluster_url url;
        error = cluster_url_parse(bytes_from_string(urls.items[i]), &url);
        if (error == NULL && url.host.size == 0 && !bytes_starts_with(url.scheme, BYTES_LITERAL("unix")))
            error = error_new(ERROR_INVALID, "--%s \"%s\" must be \"host:port\" (unexpected empty host (%s))",
                              flag, list, urls.items[i]);
    }
    cluster_urls_deinit(&urls);
    return error;
}

/* Only one method may be used to find the initial members. */
static struct error *check_bootstrap(const struct options *options)
{
    bool has_endpoints = *options->discovery_endpoints != '\0';
    int methods = (*options->initial_cluster != '\0') + (*options->discovery_url != '\0') + has_endpoints +
                  (*options->discovery_srv != '\0');
    if (methods > 1)
        return error_new(ERROR_INVALID,
                         "multiple discovery or bootstrap flags are set. Choose one of "
                         "\"initial-cluster\", \"discovery\", \"discovery-endpoints\" or \"discovery-srv\"");
    if (has_endpoints != (*options->discovery_token != '\0'))
        return error_new(ERROR_INVALID, "both --discovery-token and --discovery-endpoints must be set");
    return NULL;
}

static struct error *check_timing(const struct options *options)
{
    unsigned long long heartbeat = options->heartbeat_interval, election = options->election_timeout;
    if (heartbeat == 0) return error_new(ERROR_INVALID, "--heartbeat-interval must be >0 (set to 0ms)");
    if (election == 0) return error_new(ERROR_INVALID, "--election-timeout must be >0 (set to 0ms)");
    if (election / 5 < heartbeat)
        return error_new(ERROR_INVALID,
                         "--election-timeout[%llums] should be at least as 5 times as "
                         "--heartbeat-interval[%llums]",
                         election, heartbeat);
    if (election > 50000)
        return error_new(ERROR_INVALID,
                         "--election-timeout[%llums] is too long, and should be set less than 50000ms",
                         election);
    return NULL;
}

/* A plain integer is a number of hours or revisions; anything else is a duration. */
static struct error *read_retention(struct options *options)
{
    const char *text = options->auto_compaction_retention;
    bool by_revision = strcmp(options->auto_compaction_mode, "revision") == 0;
    int64_t number = 0;
    struct buf reason = {0};
    struct error *error = NULL;
    if (*text == '\0') return NULL;
    if (text_parse_int64(text, 10, &number, NULL) && number >= 0) {
        if (number > INT64_MAX / 3600 / SECOND)
            error = error_new(ERROR_INVALID, "--auto-compaction-retention=%s is too long", text);
        else if (!by_revision)
            number *= 3600 * SECOND;
    } else if (!text_parse_go_duration(text, &number, &reason)) {
        if (call_succeeds(quantity_parse_duration(text, 0, &number))) {
            buf_append_string(&reason, ": as in etcd, write ");
            text_go_duration(&reason, number);
        }
        error = error_new(ERROR_INVALID, "error parsing CompactionRetention: %s", buf_string(&reason));
    }
    if (number > 0)
        *(by_revision ? &options->auto_compaction_revisions : &options->auto_compaction_period) = number;
    buf_deinit(&reason);
    return error;
}

static struct error *check_compaction(const struct options *options)
{
    if (strcmp(options->auto_compaction_mode, "periodic") != 0 &&
        strcmp(options->auto_compaction_mode, "revision") != 0 && *options->auto_compaction_mode != '\0')
        return error_new(ERROR_INVALID, "unknown auto-compaction-mode \"%s\"", options->auto_compaction_mode);
    return NULL;
}

static struct error *complete_gates(struct options *options)
{
    bool set[OPTIONS_GATE_COUNT] = {false};
    struct buf reason = {0};
    struct error *error = NULL;
    options_gates_default(options->gates);
    if (!options_gates_read(options->feature_gates, options->gates, set, &reason))
        error = error_new(ERROR_INVALID, "%s", buf_string(&reason));
    buf_deinit(&reason);
    return error == NULL ? options_gates_complete(options->gates, set) : error;
}

/* A URL cannot serve both gRPC only and HTTP only. */
static struct error *check_http_urls(const struct options *options)
{
    struct cluster_urls grpc = {0}, http = {0};
    struct error *error = NULL;
    if (*options->listen_client_http_urls == '\0') return NULL;
    error = cluster_urls_parse(options->listen_client_urls, &grpc);
    if (error == NULL) error = cluster_urls_parse(options->listen_client_http_urls, &http);
    for (size_t i = 0; error == NULL && i < http.count; i++)
        if (cluster_urls_contain(&grpc, http.items[i]))
            error = error_new(ERROR_INVALID,
                              "cannot bind both --listen-client-urls and --listen-client-http-urls on the "
                              "same url %s",
                              http.items[i]);
    cluster_urls_deinit(&grpc);
    cluster_urls_deinit(&http);
    return error;
}

/* Parses a range such as "22:00-04:30" into minutes since midnight. */
static bool parse_window(const char *text, int *from, int *until)
{
    unsigned hours[2], minutes[2];
    int end = 0;
    if (sscanf(text, "%2u:%2u-%2u:%2u%n", &hours[0], &minutes[0], &hours[1], &minutes[1], &end) != 4)
        return false;
    if (text[end] != '\0' || hours[0] > 23 || hours[1] > 23 || minutes[0] > 59 || minutes[1] > 59)
        return false;
    *from = (int)(hours[0] * 60 + minutes[0]);
    *until = (int)(hours[1] * 60 + minutes[1]);
    return true;
}

static struct error *complete_maintenance(struct options *options)
{
    if (options->auto_defrag_threshold > 100)
        return error_new(ERROR_INVALID,
                         "--auto-defrag-threshold=%llu is a percentage and cannot be more than 100",
                         (unsigned long long)options->auto_defrag_threshold);
    if (*options->auto_defrag_window != '\0' &&
        !parse_window(options->auto_defrag_window, &options->auto_defrag_from, &options->auto_defrag_until))
        return error_new(ERROR_INVALID, "--auto-defrag-window=%s is not a time range such as 22:00-04:30",
                         options->auto_defrag_window);
    if (options->backup_interval < SECOND)
        return error_new(ERROR_INVALID, "--backup-interval must be at least 1s");
    if (options->backup_ship_interval < SECOND || options->backup_ship_timeout < SECOND)
        return error_new(ERROR_INVALID,
                         "--backup-ship-interval and --backup-ship-timeout must be at least 1s");
    if (*options->backup_ship_command != '\0' && *options->backup_dir == '\0')
        return error_new(ERROR_INVALID, "--backup-ship-command needs a --backup-dir");
    if (options->archive_retention != 0 && options->archive_retention < SECOND)
        return error_new(ERROR_INVALID, "--archive-retention must be at least 1s, or 0 for no archive");
    return NULL;
}

struct error *options_complete_changeable(struct options *options)
{
    options->auto_defrag_from = options->auto_defrag_until = 0;
    options->auto_compaction_period = options->auto_compaction_revisions = 0;
    TRY(complete_maintenance(options));
    return read_retention(options);
}

static struct error *check_max_cluster_version(const char *text)
{
    struct version version, latest;
    if (*text == '\0') return NULL;
    bool ok = version_parse(BYTES_LITERAL(ETCD_LATER_VERSION), &latest) &&
              version_parse_target(bytes_from_string(text), &version) &&
              version_compare_minor(version, CLUSTER_OLDEST_VERSION) >= 0 &&
              version_compare_minor(version, latest) <= 0;
    return ok ? NULL
              : error_new(ERROR_INVALID,
                          "--max-cluster-version must be between 3.4 and %u.%u (set to \"%s\")", latest.major,
                          latest.minor, text);
}

/* ---- TLS ---- */

static struct error *check_version(const char *text, enum tls_version *version)
{
    return tls_version_parse(text, version)
               ? NULL
               : error_new(ERROR_INVALID, "unexpected TLS version \"%s\" (must be one of: TLS1.2, TLS1.3)",
                           text);
}

static struct error *check_tls(const struct options *options)
{
    enum tls_version minimum, maximum;
    struct buf list = {0};
    TRY(check_version(options->tls_min_version, &minimum));
    TRY(check_version(options->tls_max_version, &maximum));
    if (maximum != TLS_VERSION_DEFAULT && minimum > maximum)
        return error_new(ERROR_INVALID, "min version (%s) is greater than max version (%s)",
                         options->tls_min_version, options->tls_max_version);
    if (minimum == TLS_VERSION_1_3 && *options->cipher_suites != '\0')
        return error_new(ERROR_INVALID, "cipher suites cannot be configured when only TLS1.3 is enabled");
    if (options->self_signed_cert_validity > SELF_SIGNED_YEARS_MAX)
        return error_new(ERROR_INVALID, "--self-signed-cert-validity must be at most %d (set to %llu)",
                         SELF_SIGNED_YEARS_MAX, (unsigned long long)options->self_signed_cert_validity);
    struct error *error = tls_ciphers_translate(options->cipher_suites, &list, NULL);
    buf_deinit(&list);
    return error;
}

/* --ca-file of etcd 3.3 sets the trusted CA and requires client certificates. */
static void take_ca_file(struct options_parsed *parsed, struct options_tls *tls, const char *flag)
{
    if (*tls->ca_file == '\0') return;
    options_note(parsed,
                 (struct options_note){
                     .level = LOG_WARN,
                     .message = "ca-file is deprecated; use trusted-ca-file and client-cert-auth instead",
                     .keys = {"flag", "ca-file"},
                     .values = {flag, tls->ca_file}});
    if (*tls->trusted_ca_file == '\0') tls->trusted_ca_file = tls->ca_file;
    tls->client_cert_auth = true;
}

/* Only two values make a difference; all other valid values become the default. The configuration file may
 * still contain "not-yet", which etcd 3.5 accepted. */
static struct error *complete_v2_deprecation(struct options *options)
{
    const struct option *option = option_find(BYTES_LITERAL("v2-deprecation"));
    struct buf reason = {0};
    union option_value value;
    const char *text = options->v2_deprecation;
    bool good = *text == '\0' || strcmp(text, "not-yet") == 0 || option_read(option, text, &value, &reason);
    buf_deinit(&reason);
    if (!good)
        return error_new(ERROR_INVALID, "v2-deprecation is \"%s\", not one of %s", text, option->choices);
    if (!options_pass_over_v2_keys(options)) options->v2_deprecation = option->initial;
    return NULL;
}

static struct error *check_tracing(const struct options *options)
{
    bool is_valid = options->tracing_rate >= 0 && options->tracing_rate <= 1000000;
    if (!options->enable_distributed_tracing || is_valid) return NULL;
    return error_new(ERROR_INVALID,
                     "--distributed-tracing-sampling-rate is the number of calls to trace per million: %lld "
                     "is not between 0 and 1000000",
                     (long long)options->tracing_rate);
}

static struct error *check(struct options *options)
{
    TRY(check_binds(options));
    TRY(check_advertised("initial-advertise-peer-urls", options->initial_advertise_peer_urls));
    TRY(check_advertised("advertise-client-urls", options->advertise_client_urls));
    if (strcmp(options->initial_cluster_state, "new") != 0 &&
        strcmp(options->initial_cluster_state, "existing") != 0)
        return error_new(ERROR_INVALID, "unexpected clusterState \"%s\"", options->initial_cluster_state);
    TRY(complete_v2_deprecation(options));
    TRY(check_bootstrap(options));
    TRY(check_timing(options));
    TRY(check_compaction(options));
    TRY(complete_gates(options));
    if (options->compact_hash_check_time <= 0)
        return error_new(ERROR_INVALID, "--compact-hash-check-time must be >0 (set to 0s)");
    TRY(check_max_cluster_version(options->max_cluster_version));
    TRY(check_http_urls(options));
    TRY(check_tls(options));
    TRY(check_tracing(options));
    return options_complete_changeable(options);
}

static struct error *check_logger(struct options_parsed *parsed)
{
    const struct options *options = &parsed->options;
    if (strcmp(options->logger, "capnslog") == 0)
        options_note(parsed,
                     (struct options_note){
                         .level = LOG_WARN,
                         .message =
                             "--logger=capnslog was removed in etcd 3.5; this server still supports it"});
    else if (strcmp(options->logger, "zap") != 0)
        return error_new(ERROR_INVALID, "unknown logger option \"%s\"", options->logger);
    if (*options->log_format != '\0' && strcmp(options->log_format, "json") != 0 &&
        strcmp(options->log_format, "console") != 0)
        return error_new(ERROR_INVALID, "unknown log format \"%s\", supported values json, console",
                         options->log_format);
    return NULL;
}

/* ---- derived values ---- */

/* Like etcd, uses the advertised peer URLs only if --name is set. The default member is always
 * localhost:2380. */
static struct error *complete_initial_cluster(struct options_parsed *parsed)
{
    struct options *options = &parsed->options;
    struct buf cluster = {0};
    struct cluster_urls urls = {0};
    if (*options->initial_cluster != '\0') return NULL;
    options->is_initial_cluster_implied = true;
    if (strcmp(options->name, "default") == 0) {
        options->initial_cluster = "default=http://localhost:2380";
        return NULL;
    }
    TRY(cluster_urls_parse(options->initial_advertise_peer_urls, &urls));
    for (size_t i = 0; i < urls.count; i++)
        buf_printf(&cluster, "%s%s=%s", i == 0 ? "" : ",", options->name, urls.items[i]);
    options->initial_cluster = arena_string(parsed->memory, buf_bytes(&cluster));
    cluster_urls_deinit(&urls);
    buf_deinit(&cluster);
    return NULL;
}

static void warn(struct options_parsed *parsed, const char *message)
{
    options_note(parsed, (struct options_note){.level = LOG_WARN, .message = message});
}

static void advise(struct options_parsed *parsed)
{
    const struct options *options = &parsed->options;
    for (unsigned i = 0; i < OPTIONS_GATE_COUNT; i++) {
        const char *ignored = options_gate_ignored((enum options_gate)i, options->gates);
        if (ignored != NULL) warn(parsed, ignored);
    }
    if (strcmp(options->name, "default") == 0)
        warn(parsed, "it isn't recommended to use default name, please set a value for --name. Note that "
                     "etcd might run into issue when multiple members have the same default name");
    if (*options->listen_client_http_urls == '\0')
        warn(parsed, "Running http and grpc server on single port. This is not recommended for production.");
    if (options->quota_backend_bytes > INT64_C(8) << 30)
        warn(parsed, "the backend quota is larger than the recommended maximum of 8 GiB");
}

static void complete_request_limit(struct options_parsed *parsed)
{
    struct options *options = &parsed->options;
    if (options->max_request_bytes <= REQUEST_BYTES_RECOMMENDED) return;
    options_note(parsed, (struct options_note){
                             .level = LOG_WARN,
                             .message = "exceeded recommended request limit",
                             .keys = {"max-request-bytes", "recommended-request-bytes"},
                             .values = {arena_printf(parsed->memory, "%llu",
                                                     (unsigned long long)options->max_request_bytes),
                                        arena_printf(parsed->memory, "%d", REQUEST_BYTES_RECOMMENDED)}});
    if (options->max_request_bytes <= REQUEST_BYTES_MAX) return;
    options->max_request_bytes = REQUEST_BYTES_MAX;
    warn(parsed, "--max-request-bytes is lowered to its maximum, 1 GiB");
}

/* With a negative limit, etcd commits after every operation, as this server does. It also compacts everything
 * in one batch; this server does not, because that would block all other requests. */
static void complete_batches(struct options *options)
{
    if (options->backend_batch_limit == 0) options->backend_batch_limit = 10000;
    if (options->backend_batch_limit < 0) options->backend_batch_limit = 1;
    if (options->compaction_batch_limit <= 0) options->compaction_batch_limit = 1000;
}

static void complete_numbers(struct options_parsed *parsed)
{
    struct options *options = &parsed->options;
    if (options->raft_read_timeout < PEER_TIMEOUT_MIN) options->raft_read_timeout = PEER_TIMEOUT_MIN;
    if (options->raft_write_timeout < PEER_TIMEOUT_MIN) options->raft_write_timeout = PEER_TIMEOUT_MIN;
    if (options->downgrade_check_time <= 0) options->downgrade_check_time = 5 * SECOND;
    if (options->snapshot_count == 0) options->snapshot_count = 10000;
    if (options->snapshot_catchup_entries == 0) options->snapshot_catchup_entries = 5000;
    complete_batches(options);
    complete_request_limit(parsed);
    if (options->max_learners < 0) options->max_learners = 0;
    if (options->compaction_sleep_interval <= 0) options->compaction_sleep_interval = 10 * MILLISECOND;
    if (options->watch_progress_notify_interval <= 0) options->watch_progress_notify_interval = 600 * SECOND;
    if (options->watch_progress_notify_interval < 100 * MILLISECOND) {
        options->watch_progress_notify_interval = 100 * MILLISECOND;
        warn(parsed, "--watch-progress-notify-interval is raised to its minimum, 100ms");
    }
}

/* The source address is the first advertised peer URL whose host is an IP address, other than loopback and
 * unspecified. */
static struct error *complete_local_address(struct options_parsed *parsed)
{
    struct options *options = &parsed->options;
    struct cluster_urls urls = {0};
    struct in_addr v4;
    struct in6_addr v6;
    options->local_address = "";
    if (!options->gates[GATE_SET_MEMBER_LOCAL_ADDR]) return NULL;
    TRY(cluster_urls_parse(options->initial_advertise_peer_urls, &urls));
    for (size_t i = 0; i < urls.count && *options->local_address == '\0'; i++) {
        struct cluster_url url;
        struct error *error = cluster_url_parse(bytes_from_string(urls.items[i]), &url);
        error_free(error); /* the URLs were validated before */
        if (error != NULL) continue;
        const char *host = arena_string(parsed->memory, url.host);
        bool is_v4 = inet_pton(AF_INET, host, &v4) == 1 && v4.s_addr != INADDR_ANY &&
                     (ntohl(v4.s_addr) >> 24) != IN_LOOPBACKNET;
        bool is_v6 = inet_pton(AF_INET6, host, &v6) == 1 && !IN6_IS_ADDR_LOOPBACK(&v6) &&
                     !IN6_IS_ADDR_UNSPECIFIED(&v6);
        if (is_v4 || is_v6) options->local_address = host;
    }
    cluster_urls_deinit(&urls);
    return NULL;
}

struct error *options_complete(struct options_parsed *parsed)
{
    struct options *options = &parsed->options;
    parsed->failure = OPTIONS_REFUSED;
    if (*options->host_whitelist == '\0') options->host_whitelist = "*";
    take_ca_file(parsed, &options->client_tls, "--ca-file");
    take_ca_file(parsed, &options->peer_tls, "--peer-ca-file");
    TRY(check_logger(parsed));
    TRY(check(options));
    advise(parsed);
    if (*options->data_dir == '\0') {
        options->data_dir = arena_printf(parsed->memory, "%s.etcd", options->name);
        options_note(parsed, (struct options_note){.level = LOG_WARN,
                                                   .message = "'data-dir' was empty; using default",
                                                   .keys = {"data-dir"},
                                                   .values = {options->data_dir}});
    }
    complete_numbers(parsed);
    options_advertise_default_host(parsed);
    TRY(complete_local_address(parsed));
    return complete_initial_cluster(parsed);
}

uint64_t options_quota(const struct options *options)
{
    if (options->quota_backend_bytes < 0) return 0;
    return options->quota_backend_bytes == 0 ? UINT64_C(2) << 30 : (uint64_t)options->quota_backend_bytes;
}

bool options_pass_over_v2_keys(const struct options *options)
{
    return strcmp(options->v2_deprecation, "write-only-skip-check") == 0;
}
