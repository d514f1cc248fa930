/* options: the server's configuration.
 *
 * One table (options_table.c) describes every option: its flag, the field it sets, its type, default, help
 * text and key in the configuration file. Flags, environment variables, the YAML file, --help and the manual
 * page are all driven by this table. Flags follow Go's syntax: -name, --name=value or --name value; booleans
 * accept a value only after "=". The variable of an option is ETCD_ followed by its name in capitals, with
 * "_" for "-".
 *
 * If --config-file or ETCD_CONFIG_FILE names a file, only that file counts: all other flags and variables are
 * ignored. Otherwise a flag overrides the default, and so does a variable. Setting both for the same option
 * is an error, even if they are equal.
 *
 * The table also has rows for removed features (the v2 API and its proxy). Their values are
 * parsed and checked like all others; asking for such a feature prevents startup or logs a warning. An option
 * that affects security is never ignored silently.
 */
#ifndef SERVER_OPTIONS_OPTIONS_H
#define SERVER_OPTIONS_OPTIONS_H

#include "base/buf.h"
#include "base/error.h"
#include "base/log.h"

/* Feature gates, in the order of their names in --feature-gates (options_gates.c). */
enum options_gate {
    GATE_ALL_ALPHA,
    GATE_ALL_BETA,
    GATE_COMPACT_HASH_CHECK,
    GATE_FAST_LEASE_KEEP_ALIVE,
    GATE_INITIAL_CORRUPT_CHECK,
    GATE_LEASE_CHECKPOINT,
    GATE_LEASE_CHECKPOINT_PERSIST,
    GATE_PRIORITY_REQUEST,
    GATE_SET_MEMBER_LOCAL_ADDR,
    GATE_STOP_GRPC_SERVICE_ON_DEFRAG,
    GATE_TXN_MODE_WRITE_WITH_SHARED_BUFFER,
    OPTIONS_GATE_COUNT,
};

const char *options_gate_name(enum options_gate gate);
/* Returns the gate's maturity: "ALPHA" or "BETA". */
const char *options_gate_stage(enum options_gate gate);

/* TLS settings for one kind of connection; "" means not set. Lists are separated by commas. */
struct options_tls {
    const char *cert_file, *key_file;
    const char *client_cert_file, *client_key_file; /* presented when connecting */
    const char *trusted_ca_file;
    const char *crl_file;
    const char *allowed_cn, *allowed_hostname;
    const char *ca_file; /* etcd 3.3's option; sets trusted_ca_file and client_cert_auth */
    bool client_cert_auth;
    bool auto_tls;
    bool skip_san_verification;
};

struct options {
    bool is_dry_run; /* --check-config: the start must not write, listen or send */
    const char *auth_token;
    const char *name;
    const char *data_dir;
    const char *wal_dir;
    const char *listen_peer_urls;
    const char *listen_client_urls;
    const char *listen_client_http_urls; /* "": listen_client_urls serve HTTP as well */
    const char *listen_metrics_urls;
    const char *initial_advertise_peer_urls;
    const char *advertise_client_urls;
    const char *initial_cluster;
    bool is_initial_cluster_implied; /* it was not set, so it names only this member */
    const char *initial_cluster_state;
    const char *initial_cluster_token;
    const char *v2_deprecation;
    const char *cors;           /* origins separated by commas, or "*" */
    const char *host_whitelist; /* host names separated by commas, or "*" */
    const char *log_level;
    const char *log_outputs;
    const char *log_format; /* "json" or "console" */
    const char *log_rotation_config_json;
    const char *audit_log_path, *audit_log_events, *audit_log_rotation_config_json;
    const char *audit_log_prefixes, *audit_log_exclude_prefixes;
    const char *logger;
    const char *metrics; /* "basic" or "extensive" */
    const char *auto_compaction_mode;
    const char *auto_compaction_retention;
    const char *discovery_url, *discovery_proxy;
    const char *discovery_srv, *discovery_srv_name;
    const char *discovery_token, *discovery_endpoints; /* set both or neither */
    const char *discovery_cert, *discovery_key, *discovery_cacert;
    const char *discovery_user, *discovery_password;
    const char *config_file;
    const char *feature_gates;
    const char *max_cluster_version; /* not in etcd */
    const char *auto_defrag_window, *backup_dir;
    struct options_tls client_tls, peer_tls;
    const char *cipher_suites;
    const char *tls_min_version, *tls_max_version; /* "TLS1.2", "TLS1.3" or "" */
    uint64_t self_signed_cert_validity;            /* years */
    uint64_t snapshot_count;
    uint64_t bcrypt_cost;
    uint64_t auth_token_ttl; /* seconds */
    uint64_t snapshot_catchup_entries;
    uint64_t heartbeat_interval; /* ms */
    uint64_t election_timeout;   /* ms */
    uint64_t max_wals;
    uint64_t max_inflight_bytes; /* 0: derived from the available memory */
    uint64_t scrub_rate;         /* bytes per second; 0: off */
    uint64_t max_snapshots;
    uint64_t max_txn_ops;
    uint64_t max_request_bytes;
    uint64_t max_concurrent_streams;
    uint64_t io_threads; /* not in etcd; 0: chosen by the server */
    uint64_t bootstrap_defrag_threshold_megabytes;
    uint64_t max_range_keys, max_range_bytes, max_client_bytes_per_second; /* not in etcd; 0: no limit */
    uint64_t auto_defrag_threshold;                                        /* percent; 0: off */
    uint64_t auto_defrag_min_bytes;
    uint64_t backup_keep; /* number of full backups to keep; 0: all */
    uint64_t backup_keep_daily, backup_keep_weekly;
    int64_t backup_interval, backup_ship_interval, backup_ship_timeout;
    const char *backup_ship_command; /* "": none */
    int64_t archive_retention;       /* how long the archive keeps history; 0: no archive */
    uint64_t archive_max_bytes;      /* 0: derived from the backend quota */
    int64_t backend_batch_limit;
    int64_t compaction_batch_limit;
    int64_t quota_backend_bytes;
    int64_t backend_batch_interval; /* nanoseconds, like all durations */
    int64_t compaction_sleep_interval;
    int64_t grpc_keepalive_min_time;
    int64_t grpc_keepalive_interval;
    int64_t grpc_keepalive_timeout;
    int64_t watch_progress_notify_interval;
    int64_t warning_apply_duration;
    int64_t warning_unary_request_duration;
    int64_t corrupt_check_time; /* 0: off */
    int64_t compact_hash_check_time;
    int64_t downgrade_check_time;
    int64_t raft_read_timeout;
    int64_t raft_write_timeout;
    int64_t max_learners;
    int64_t discovery_dial_timeout, discovery_request_timeout;
    int64_t discovery_keepalive_time, discovery_keepalive_timeout;
    bool pre_vote, fast_election;
    bool flight_recorder;
    bool strict_reconfig_check;
    bool initial_election_tick_advance;
    bool force_new_cluster;
    bool unsafe_no_fsync;
    bool self_heal;
    bool withdraw_when_hung;
    bool wal_direct_io, wal_zero_fill;
    bool socket_reuse_port;
    bool discovery_insecure_transport, discovery_insecure_skip_tls_verify;
    bool memory_mlock;
    bool confine;
    bool auto_disarm_nospace;
    bool enable_grpc_gateway;
    bool enable_pprof;
    bool enable_distributed_tracing;
    const char *tracing_address, *tracing_service, *tracing_instance;
    int64_t tracing_rate; /* how many calls per million are traced */
    bool enable_log_rotation;
    bool version;
    bool help;

    const struct option_given *given; /* the value given for each row of the table, or its default */

    /* Set by options_complete. */
    const char *local_address; /* source address for connections to peers (gate SetMemberLocalAddr) or "" */
    bool gates[OPTIONS_GATE_COUNT];
    int64_t auto_compaction_period;    /* nanoseconds; 0: off */
    int64_t auto_compaction_revisions; /* 0: off */
    /* auto_defrag_window, in minutes since midnight; equal: at any time */
    int auto_defrag_from, auto_defrag_until;
};

/* A message that parsing produced. The server logs it once the log is open. */
struct options_note {
    enum log_level level;
    const char *message;
    const char *keys[2]; /* names of the message's log fields; NULL: unused */
    const char *values[2];
};

enum options_failure {
    OPTIONS_REFUSED,             /* exit status 1: a value is invalid, or a combination of values */
    OPTIONS_USAGE,               /* exit status 2, after printing the usage: bad flag syntax */
    OPTIONS_CONFLICT,            /* exit status 1: an option has both a flag and a variable */
    OPTIONS_ADVERTISE_URLS_UNSET /* exit status 1: --listen-client-urls needs --advertise-client-urls */
};

struct options_parsed {
    struct options options;
    struct options_note *notes;
    size_t note_count;
    enum options_failure failure; /* set if an error was returned */
    const char *conflict;         /* with OPTIONS_CONFLICT: the variable's name */
    struct arena *memory;         /* owns strings made while parsing; freed by options_deinit */
};

/* Reads the flags and the environment, or the configuration file. The options borrow strings from argv and
 * environment, which must outlive them. Error texts match etcd's. With --version or --help, nothing else is
 * read. Call options_deinit even after an error. */
struct error *options_parse(int argc, char **argv, char **environment, struct options_parsed *parsed)
    __attribute__((warn_unused_result));
void options_deinit(struct options_parsed *parsed);

/* Derives the values that depend on other options and validates all of them, in etcd's order. */
struct error *options_complete(struct options_parsed *parsed) __attribute__((warn_unused_result));

/* The limit in bytes that --quota-backend-bytes stands for; 0: no limit. */
uint64_t options_quota(const struct options *options);
/* Whether the user agreed to lose keys that were written through the v2 API. */
bool options_pass_over_v2_keys(const struct options *options);

/* The two parts of --help: the usage, for stderr, and the list of options with defaults, for stdout. */
void options_usage(struct buf *out);
void options_help(struct buf *out);
/* The same list as the OPTIONS section of the manual page, in roff. */
void options_manual(struct buf *out);

/* Logs the whole configuration in one line, like etcd's "starting an etcd server". member_initialized: the
 * data directory already holds a member. */
void options_log(const struct options *options, const struct logger *logger, bool member_initialized);

#endif
