/* The table of options: current options first, in the order of --help, then renamed and removed ones. */
#include "server/options/options_internal.h"

#include <stddef.h>

#define ROW(name_, type_, use_, initial_, ...)                                                               \
    {                                                                                                        \
        .name = (name_), .type = (type_), .use = (use_), .initial = (initial_), __VA_ARGS__                  \
    }
/* A current option, which sets `field` of struct options. The variable arguments are its help text,
 * optionally followed by further fields of struct option. */
#define LIVE(name, type, field, initial, ...)                                                                \
    ROW(name, type, OPTION_LIVE, initial, .offset = offsetof(struct options, field), .help = __VA_ARGS__)
#define LIVE_IN(name, type, field, key, ...) LIVE(name, type, field, __VA_ARGS__, .file = (key))
#define NOT_IN_ETCD(...)                     LIVE(__VA_ARGS__, .is_ours = true)
#define FLAG_ONLY(...)                       LIVE(__VA_ARGS__, .file = "")
enum { OF_ETCD, OF_OURS };
#define SIZE(name, type, origin, ...) LIVE(name, type, __VA_ARGS__, .is_size = true, .is_ours = (origin))
#define CHOICE(name, field, initial, list, ...)                                                              \
    LIVE(name, OPTION_CHOICE, field, initial, __VA_ARGS__, .choices = (list))

/* Accepted options that have no effect, because the feature does not exist here or needs no tuning. */
#define INEFFECTIVE(name, type, initial, ...)                                                                \
    ROW(name, type, OPTION_WITHOUT_EFFECT, initial, .help = __VA_ARGS__)
#define RETIRED(name, type, initial, why) INEFFECTIVE(name, type, initial, NULL, .text = (why))
#define IGNORED(name)                     INEFFECTIVE(name, OPTION_ANYTHING, "", NULL, .file = "")
#define RENAMED(name, present)            ROW(name, OPTION_STRING, OPTION_RENAMED, NULL, .other = (present))
#define GATE(name, initial, gate)         ROW(name, OPTION_BOOL, OPTION_GATE, initial, .other = (gate))
#define REMOVED(name, type, initial, why) ROW(name, type, OPTION_REFUSED, initial, .text = (why))

#define CLIENT_TLS "client-transport-security/"
#define PEER_TLS   "peer-transport-security/"
#define DISCOVERY  "discovery-config/"

const struct help_text_group option_groups[] = {
    {"name", "Run a member",
     "--name=m1 --data-dir=/var/lib/etcd --listen-client-urls=http://10.0.0.1:2379 "
     "--advertise-client-urls=http://10.0.0.1:2379"},
    {"listen-peer-urls", "Form or join a cluster",
     "--name=m1 --listen-peer-urls=http://10.0.0.1:2380 --initial-advertise-peer-urls=http://10.0.0.1:2380 "
     "--initial-cluster=m1=http://10.0.0.1:2380,m2=http://10.0.0.2:2380,m3=http://10.0.0.3:2380"},
    {"quota-backend-bytes", "Keep the database small",
     "--auto-compaction-retention=1h --auto-defrag-threshold=50"},
    {"backup-dir", "Back up", "--backup-dir=/var/backups/etcd --backup-interval=6h"},
    {"cert-file", "Encrypt the connections of clients",
     "--listen-client-urls=https://10.0.0.1:2379 --advertise-client-urls=https://10.0.0.1:2379 "
     "--cert-file=m1.crt --key-file=m1.key --trusted-ca-file=ca.crt --client-cert-auth"},
    {"peer-cert-file", "Encrypt the connections between members",
     "--listen-peer-urls=https://10.0.0.1:2380 --initial-advertise-peer-urls=https://10.0.0.1:2380 "
     "--peer-cert-file=m1.crt --peer-key-file=m1.key --peer-trusted-ca-file=ca.crt --peer-client-cert-auth"},
    {"tls-min-version", "Harden TLS and logins", "--tls-min-version=TLS1.3 --auth-token-ttl=60"},
    {"audit-log-path", "Record who changed what", "--audit-log-path=/var/log/etcd/audit.log"},
    {"log-level", "Log, monitor and trace", "--log-level=warn --listen-metrics-urls=http://10.0.0.1:2381"},
    {"max-request-bytes", "Limit requests", "--max-range-keys=100000 --max-client-bytes-per-second=50MB"},
    {"heartbeat-interval", "Tune for the network", "--heartbeat-interval=250 --election-timeout=2500"},
    {"wal-dir", "Tune for the disk", "--wal-dir=/fast/etcd-wal"},
    {"self-heal", "Find and repair damage",
     "--corrupt-check-time=1h --feature-gates=InitialCorruptCheck=true"},
    {"discovery-srv", "Discover the other members", "--name=m1 --discovery-srv=example.com"},
    {"v2-deprecation", "For compatibility", NULL},
    {0},
};

const struct option option_table[] = {
    LIVE("name", OPTION_STRING, name, "default",
         "Name of this member in --initial-cluster and the member list."),
    LIVE("data-dir", OPTION_STRING, data_dir, "",
         "Directory for this member's data; empty: NAME.etcd in the working directory."),
    LIVE("listen-client-urls", OPTION_URLS, listen_client_urls, "http://localhost:2379",
         "URLs at which this member accepts clients. They serve gRPC, and also HTTP unless "
         "--listen-client-http-urls is set. With unix or unixs, a URL names a socket file: unix:///PATH, or "
         "unix://NAME:PORT in the working directory."),
    LIVE("advertise-client-urls", OPTION_URLS, advertise_client_urls, "http://localhost:2379",
         "URLs at which clients can reach this member."),
    FLAG_ONLY(
        "config-file", OPTION_STRING, config_file, "",
        "Path to a YAML file with options. All other flags and environment variables are then ignored."),
    FLAG_ONLY("version", OPTION_BOOL, version, "false", "Print the version and exit."),
    FLAG_ONLY("help", OPTION_BOOL, help, "false", NULL),
    FLAG_ONLY("h", OPTION_BOOL, help, "false", NULL),

    LIVE("listen-peer-urls", OPTION_URLS, listen_peer_urls, "http://localhost:2380",
         "URLs at which this member accepts connections from the others."),
    LIVE("initial-advertise-peer-urls", OPTION_URLS, initial_advertise_peer_urls, "http://localhost:2380",
         "URLs at which the other members can reach this one."),
    LIVE("initial-cluster", OPTION_STRING, initial_cluster, "",
         "Members of the cluster for the first start, as name=URL,name=URL."),
    CHOICE("initial-cluster-state", initial_cluster_state, "new", "new|existing",
           "For the first start: 'new' creates a cluster, 'existing' joins one."),
    LIVE("initial-cluster-token", OPTION_STRING, initial_cluster_token, "etcd-cluster",
         "Token that distinguishes this cluster from others with the same members."),
    LIVE("strict-reconfig-check", OPTION_BOOL, strict_reconfig_check, "true",
         "Reject membership changes that would cause the loss of quorum."),
    LIVE("max-learners", OPTION_INT, max_learners, "1",
         "Maximum number of learners in the cluster. Must be the same on all members."),
    NOT_IN_ETCD(
        "max-cluster-version", OPTION_STRING, max_cluster_version, "",
        "Highest cluster version that this member proposes as leader, from 3.4 to 3.7. If empty, a new "
        "cluster starts at the lowest version of its members, at most 3.6, and an existing cluster stays "
        "at its version. An etcd older than the cluster version cannot open the data directory."),
    LIVE("downgrade-check-time", OPTION_DURATION, downgrade_check_time, "5s",
         "Interval between checks of the members' versions during a downgrade."),

    SIZE("quota-backend-bytes", OPTION_INT, OF_ETCD, quota_backend_bytes, "0",
         "Database size in bytes at which the NOSPACE alarm is raised and the cluster rejects writes; 0: 2 "
         "GiB, negative: no limit."),
    LIVE("auto-compaction-retention", OPTION_STRING, auto_compaction_retention, "0",
         "History to keep: a number of hours, a duration, or a number of revisions; 0: no automatic "
         "compaction."),
    LIVE("auto-compaction-mode", OPTION_STRING, auto_compaction_mode, "periodic",
         "What --auto-compaction-retention counts: 'periodic' for time, 'revision' for revisions."),
    NOT_IN_ETCD(
        "auto-defrag-threshold", OPTION_UINT, auto_defrag_threshold, "0",
        "Defragment the database automatically when this percentage of it is free; 0: never. Members take "
        "turns, followers first, and only while all members are available. Set it on every member."),
    SIZE("auto-defrag-min-bytes", OPTION_UINT, OF_OURS, auto_defrag_min_bytes, "104857600",
         "Minimum free space in bytes for automatic defragmentation, in addition to the threshold."),
    NOT_IN_ETCD(
        "auto-defrag-window", OPTION_STRING, auto_defrag_window, "",
        "Local time of day in which automatic defragmentation may run, such as 22:00-04:30; empty: any "
        "time. A member whose database is full does not wait for the window."),
    NOT_IN_ETCD("auto-disarm-nospace", OPTION_BOOL, auto_disarm_nospace, "false",
                "Disarm the NOSPACE alarm of this member once its database is below 90 % of the quota."),
    LIVE("bootstrap-defrag-threshold-megabytes", OPTION_UINT, bootstrap_defrag_threshold_megabytes, "0",
         "Defragment the database at startup if at least this many megabytes are free; 0: never."),
    LIVE("compaction-batch-limit", OPTION_INT, compaction_batch_limit, "0",
         "Maximum number of revisions processed in one batch of a compaction; 0: 1000."),
    LIVE("compaction-sleep-interval", OPTION_DURATION, compaction_sleep_interval, "0s",
         "Pause between the batches of a compaction; 0: 10ms."),

    NOT_IN_ETCD(
        "backup-dir", OPTION_STRING, backup_dir, "",
        "Directory for automatic backups and the archive of changes; empty: none. One member makes the "
        "backups, and another takes over "
        "if it fails. Set it on every member."),
    NOT_IN_ETCD("backup-interval", OPTION_DURATION, backup_interval, "24h0m0s",
                "Time between automatic backups."),
    NOT_IN_ETCD("backup-keep", OPTION_UINT, backup_keep, "7",
                "Number of backups to keep; older ones are deleted. 0: all."),
    NOT_IN_ETCD("backup-keep-daily", OPTION_UINT, backup_keep_daily, "0",
                "Also keep the last backup of each day for this many days."),
    NOT_IN_ETCD("backup-keep-weekly", OPTION_UINT, backup_keep_weekly, "0",
                "Also keep the last backup of each week for this many weeks."),
    NOT_IN_ETCD(
        "backup-ship-command", OPTION_STRING, backup_ship_command, "",
        "Command that copies each finished file in --backup-dir to other storage, such as: rclone copyto "
        "{path} remote:{name}. It is not run through a shell. {path} or %p is the file's path, {name} or %f "
        "its name, and {dir} or %d the directory. "
        "No file expires until it has been shipped."),
    NOT_IN_ETCD("backup-ship-interval", OPTION_DURATION, backup_ship_interval, "1m0s",
                "With --backup-ship-command, an archive file is closed this long after its first change."),
    NOT_IN_ETCD("backup-ship-timeout", OPTION_DURATION, backup_ship_timeout, "15m0s",
                "Timeout for --backup-ship-command, after which it is killed and retried."),
    NOT_IN_ETCD(
        "archive-retention", OPTION_DURATION, archive_retention, "72h0m0s",
        "How far back point-in-time restore reaches. Every change in this period is kept in an archive in "
        "--backup-dir. 0: no archive."),
    SIZE("archive-max-bytes", OPTION_UINT, OF_OURS, archive_max_bytes, "0",
         "Maximum size of the archive; above it, the oldest files are deleted early. 0: four times the "
         "quota."),

    LIVE_IN("cert-file", OPTION_STRING, client_tls.cert_file, CLIENT_TLS "cert-file", "",
            "Certificate (PEM) for client and metrics URLs with https or unixs. The server checks the file "
            "and its key for changes at each new connection, so they can be renewed at any time."),
    LIVE_IN("key-file", OPTION_STRING, client_tls.key_file, CLIENT_TLS "key-file", "",
            "Private key for --cert-file."),
    LIVE_IN("trusted-ca-file", OPTION_STRING, client_tls.trusted_ca_file, CLIENT_TLS "trusted-ca-file", "",
            "CA certificates (PEM) that verify clients; reloaded like --cert-file."),
    LIVE_IN("client-cert-auth", OPTION_BOOL, client_tls.client_cert_auth, CLIENT_TLS "client-cert-auth",
            "false",
            "Require a client certificate that is signed by a CA in --trusted-ca-file or, if that is empty, "
            "by a CA of the system."),
    LIVE_IN("client-cert-allowed-cn", OPTION_LIST, client_tls.allowed_cn, CLIENT_TLS "allowed-cn", "",
            "Common names that are accepted in client certificates, separated by commas; empty: any."),
    LIVE_IN("client-cert-allowed-hostname", OPTION_LIST, client_tls.allowed_hostname,
            CLIENT_TLS "allowed-hostname", "",
            "Host names that are accepted in client certificates, separated by commas; empty: any."),
    LIVE_IN(
        "client-crl-file", OPTION_STRING, client_tls.crl_file, CLIENT_TLS "crl-file", "",
        "Revocation list (PEM or DER) for client certificates; a change also applies to open connections."),
    LIVE_IN("skip-client-san-verification", OPTION_BOOL, client_tls.skip_san_verification,
            CLIENT_TLS "skip-client-san-verification", "false",
            "On --listen-metrics-urls, do not compare the client's address with the names in its "
            "certificate. The server never compares them on other client URLs."),
    LIVE_IN("auto-tls", OPTION_BOOL, client_tls.auto_tls, CLIENT_TLS "auto-tls", "false",
            "Serve clients with a generated self-signed certificate if --cert-file is not set."),

    LIVE_IN("peer-cert-file", OPTION_STRING, peer_tls.cert_file, PEER_TLS "cert-file", "",
            "Certificate (PEM) for peer URLs with https, also presented to other members; reloaded like "
            "--cert-file."),
    LIVE_IN("peer-key-file", OPTION_STRING, peer_tls.key_file, PEER_TLS "key-file", "",
            "Private key for --peer-cert-file."),
    LIVE_IN("peer-trusted-ca-file", OPTION_STRING, peer_tls.trusted_ca_file, PEER_TLS "trusted-ca-file", "",
            "CA certificates (PEM) that verify other members; reloaded like --cert-file."),
    LIVE_IN("peer-client-cert-auth", OPTION_BOOL, peer_tls.client_cert_auth, PEER_TLS "client-cert-auth",
            "false",
            "Require a certificate from other members that is signed by a CA in --peer-trusted-ca-file or, "
            "if that is empty, by a CA of the system."),
    LIVE_IN("peer-client-cert-file", OPTION_STRING, peer_tls.client_cert_file, PEER_TLS "client-cert-file",
            "", "Certificate to present when connecting to other members; empty: --peer-cert-file."),
    LIVE_IN("peer-client-key-file", OPTION_STRING, peer_tls.client_key_file, PEER_TLS "client-key-file", "",
            "Private key for --peer-client-cert-file."),
    LIVE_IN("peer-crl-file", OPTION_STRING, peer_tls.crl_file, PEER_TLS "crl-file", "",
            "Revocation list (PEM or DER) for members' certificates; reloaded like --client-crl-file."),
    LIVE_IN("peer-cert-allowed-cn", OPTION_LIST, peer_tls.allowed_cn, PEER_TLS "allowed-cn", "",
            "Common names that are accepted in members' certificates, separated by commas; empty: any."),
    LIVE_IN("peer-cert-allowed-hostname", OPTION_LIST, peer_tls.allowed_hostname, PEER_TLS "allowed-hostname",
            "", "Host names that are accepted in members' certificates, separated by commas; empty: any."),
    LIVE_IN("peer-auto-tls", OPTION_BOOL, peer_tls.auto_tls, PEER_TLS "auto-tls", "false",
            "Serve members with a generated self-signed certificate if --peer-cert-file is not set. "
            "Certificates of other members are then not verified."),
    LIVE_IN("peer-skip-client-san-verification", OPTION_BOOL, peer_tls.skip_san_verification,
            PEER_TLS "skip-client-san-verification", "false",
            "Do not compare a member's address with the names in its certificate."),

    LIVE("tls-min-version", OPTION_STRING, tls_min_version, "TLS1.2",
         "Minimum TLS version: TLS1.2 or TLS1.3."),
    LIVE("tls-max-version", OPTION_STRING, tls_max_version, "",
         "Maximum TLS version: TLS1.2 or TLS1.3; empty: the newest supported."),
    LIVE("cipher-suites", OPTION_LIST, cipher_suites, "",
         "Cipher suites for TLS 1.2, by their names in Go; empty: Go's defaults. If all are suites of TLS "
         "1.3, TLS 1.2 is off."),
    LIVE("self-signed-cert-validity", OPTION_UINT, self_signed_cert_validity, "1",
         "Years for which generated certificates are valid."),
    LIVE(
        "auth-token", OPTION_STRING, auth_token, "simple",
        "Type of authentication token: simple, or jwt,sign-method=METHOD,priv-key=FILE,pub-key=FILE,ttl=5m."),
    LIVE("auth-token-ttl", OPTION_UINT, auth_token_ttl, "300",
         "Seconds after which an unused simple token expires."),
    LIVE("bcrypt-cost", OPTION_UINT, bcrypt_cost, "10", "Cost of hashing a password with bcrypt, 4 to 31."),
    LIVE("cors", OPTION_ORIGINS, cors, "", "Origins whose web pages may use the HTTP API (CORS); *: all."),
    LIVE("host-whitelist", OPTION_LIST, host_whitelist, "*",
         "Host names that are accepted in HTTP requests; *: all."),
    NOT_IN_ETCD(
        "confine", OPTION_BOOL, confine, "true",
        "Sandbox the server after startup: it can write only to paths given in the options, read only those "
        "paths and what system libraries need, and run no programs."),

    NOT_IN_ETCD(
        "audit-log-path", OPTION_STRING, audit_log_path, "",
        "File in which to log one line of JSON for each change requested through this member: time, "
        "revision, user, address, operation and keys, but no values. Set it on every member. Can also be "
        "stdout or stderr. Empty: no audit log."),
    NOT_IN_ETCD("audit-log-events", OPTION_LIST, audit_log_events, "changes",
                "What the audit log records, separated by commas: changes, reads, refusals."),
    NOT_IN_ETCD(
        "audit-log-prefixes", OPTION_LIST, audit_log_prefixes, "",
        "The audit log records only keys with one of these prefixes, separated by commas; empty: all keys. "
        "Changes to users, roles and members are always recorded."),
    NOT_IN_ETCD(
        "audit-log-exclude-prefixes", OPTION_LIST, audit_log_exclude_prefixes, "",
        "The audit log skips keys with one of these prefixes, separated by commas, unless a longer prefix "
        "in --audit-log-prefixes matches them."),
    NOT_IN_ETCD("audit-log-rotation-config-json", OPTION_STRING, audit_log_rotation_config_json,
                "{\"maxsize\": 100}", "Limits for audit log rotation, as in --log-rotation-config-json."),

    LIVE("log-level", OPTION_STRING, log_level, "info",
         "Minimum level of logged messages: debug, info, warn, error, panic or fatal."),
    LIVE("log-outputs", OPTION_LIST, log_outputs, "default",
         "Where to write the log: 'stderr' or 'default', 'stdout', 'systemd/journal', and file paths."),
    CHOICE("log-format", log_format, "json", "|json|console", "Format of log lines: json or console."),
    LIVE("logger", OPTION_STRING, logger, "zap",
         "Style of the log: 'zap' for structured lines, 'capnslog' for the format of etcd up to 3.4."),
    LIVE("enable-log-rotation", OPTION_BOOL, enable_log_rotation, "false",
         "Rotate the log file. Requires exactly one file in --log-outputs."),
    LIVE("log-rotation-config-json", OPTION_STRING, log_rotation_config_json,
         "{\"maxsize\": 100, \"maxage\": 0, \"maxbackups\": 0, \"localtime\": false, \"compress\": false}",
         "Limits for log rotation: maxsize in MiB, maxage in days and maxbackups in files; 0 keeps all old "
         "files."),
    LIVE("listen-metrics-urls", OPTION_OPTIONAL_URLS, listen_metrics_urls, "",
         "Additional URLs that serve /metrics, /health, /livez and /readyz."),
    LIVE("metrics", OPTION_STRING, metrics, "basic",
         "Level of detail: 'basic', or 'extensive' to add latency histograms of calls."),
    NOT_IN_ETCD("flight-recorder", OPTION_BOOL, flight_recorder, "true",
                "Keep a week of this member's metrics, heaviest clients and events for etcdctl diagnose and "
                "etcdtop, in at most 16 MB of the data directory."),
    LIVE("warning-apply-duration", OPTION_DURATION, warning_apply_duration, "100ms",
         "Log a warning if applying a request takes longer than this."),
    LIVE("warning-unary-request-duration", OPTION_DURATION, warning_unary_request_duration, "300ms",
         "Log a warning if answering a unary call takes longer than this."),
    LIVE("enable-pprof", OPTION_BOOL, enable_pprof, "false", "Serve runtime profiles at /debug/pprof/."),
    LIVE("enable-distributed-tracing", OPTION_BOOL, enable_distributed_tracing, "false",
         "Send traces of calls to a collector, using OTLP over gRPC."),
    LIVE("distributed-tracing-address", OPTION_STRING, tracing_address, "localhost:4317",
         "Address of the trace collector."),
    LIVE("distributed-tracing-service-name", OPTION_STRING, tracing_service, "etcd",
         "Service name in traces; use the same for all members."),
    LIVE("distributed-tracing-instance-id", OPTION_STRING, tracing_instance, "",
         "Name of this member in traces."),
    LIVE("distributed-tracing-sampling-rate", OPTION_INT, tracing_rate, "0",
         "Number of calls to trace per million, among calls without a trace context of their own."),

    SIZE("max-request-bytes", OPTION_UINT, OF_ETCD, max_request_bytes, "1572864",
         "Maximum size of a client request in bytes."),
    LIVE("max-txn-ops", OPTION_UINT, max_txn_ops, "128", "Maximum number of operations in a transaction."),
    LIVE("max-concurrent-streams", OPTION_UINT32, max_concurrent_streams, "4294967295",
         "Maximum number of concurrent calls on one client connection."),
    NOT_IN_ETCD(
        "max-range-keys", OPTION_UINT, max_range_keys, "0",
        "Maximum number of keys in the response to a range, transaction or delete request, and in a list of "
        "leases, users or roles; larger requests are refused. 0: no limit."),
    SIZE("max-inflight-bytes", OPTION_UINT, OF_OURS, max_inflight_bytes, "0",
         "Memory for the requests and responses that are under way; further ones wait. 0: a quarter of the "
         "host's or cgroup's memory, up to 384 MiB."),
    SIZE("max-range-bytes", OPTION_UINT, OF_OURS, max_range_bytes, "0",
         "Maximum number of bytes in the response to a range, transaction or delete request, and in a list "
         "of leases, users or roles; larger requests are refused. 0: no limit."),
    SIZE("max-client-bytes-per-second", OPTION_UINT, OF_OURS, max_client_bytes_per_second, "0",
         "Bytes of keys and values per second that this member reads and writes for one client, identified "
         "by user, certificate or address. Each request and each key examined counts as at least 1024 bytes. "
         "Once the budget is used up, requests are refused until it has recovered; snapshots and past events "
         "are throttled. 0: no limit."),

    LIVE("heartbeat-interval", OPTION_UINT, heartbeat_interval, "100",
         "Milliseconds between the leader's heartbeats."),
    LIVE("election-timeout", OPTION_UINT, election_timeout, "1000",
         "Milliseconds without a heartbeat after which a follower starts an election."),
    LIVE("initial-election-tick-advance", OPTION_BOOL, initial_election_tick_advance, "true",
         "Shorten the first election timeout after startup, so that a leader is elected sooner."),
    NOT_IN_ETCD(
        "fast-election", OPTION_BOOL, fast_election, "true",
        "Elect a new leader immediately when the leader's process exits, instead of waiting for the "
        "election timeout. If false, this member neither starts such an election nor allows one while it is "
        "the leader."),
    LIVE("pre-vote", OPTION_BOOL, pre_vote, "true",
         "Hold a pre-vote before an election, so that a member that rejoins does not disrupt the leader."),
    FLAG_ONLY("raft-read-timeout", OPTION_DURATION, raft_read_timeout, "5s",
              "Close a connection from a peer after this time without data; at least 5s."),
    FLAG_ONLY("raft-write-timeout", OPTION_DURATION, raft_write_timeout, "5s",
              "Close a connection to a peer after this time without progress; at least 5s."),
    LIVE("grpc-keepalive-min-time", OPTION_DURATION, grpc_keepalive_min_time, "5s",
         "Minimum interval between pings from a client; clients that ping more often are disconnected."),
    LIVE("grpc-keepalive-interval", OPTION_DURATION, grpc_keepalive_interval, "2h0m0s",
         "Idle time after which the server pings a client; 0: use the defaults for this and the timeout."),
    LIVE("grpc-keepalive-timeout", OPTION_DURATION, grpc_keepalive_timeout, "20s",
         "Time to wait for a reply to a ping before disconnecting; 0: use the defaults for this and the "
         "interval."),
    LIVE("watch-progress-notify-interval", OPTION_DURATION, watch_progress_notify_interval, "0s",
         "Idle time after which a watch receives a progress notification; 0: 10m."),
    LIVE("listen-client-http-urls", OPTION_OPTIONAL_URLS, listen_client_http_urls, "",
         "URLs that serve clients by HTTP only. The --listen-client-urls then serve gRPC only."),
    LIVE("enable-grpc-gateway", OPTION_BOOL, enable_grpc_gateway, "true",
         "Also serve the API as JSON over HTTP."),
    LIVE("socket-reuse-port", OPTION_BOOL, socket_reuse_port, "false",
         "Set SO_REUSEPORT, so that several processes can listen on the same port.",
         .file = "socket-options/reuse-port"),
    NOT_IN_ETCD("io-threads", OPTION_UINT, io_threads, "0",
                "Number of threads that serve connections; 0: half the number of CPUs, at most 8."),

    LIVE("wal-dir", OPTION_STRING, wal_dir, "",
         "Separate directory for the write-ahead log; empty: inside the data directory."),
    NOT_IN_ETCD("wal-direct-io", OPTION_BOOL, wal_direct_io, "true",
                "Write the WAL with direct I/O, past the page cache, if the file system allows it."),
    NOT_IN_ETCD("wal-zero-fill", OPTION_BOOL, wal_zero_fill, "true",
                "Fill WAL files with zeros before they are used, where that makes syncs faster."),
    LIVE("snapshot-count", OPTION_UINT, snapshot_count, "10000",
         "Number of applied entries after which a snapshot is written to disk. One is also written after 32 "
         "MiB of entries."),
    LIVE("snapshot-catchup-entries", OPTION_UINT, snapshot_catchup_entries, "5000",
         "Number of log entries kept in memory after a snapshot, so that slow followers can catch up."),
    LIVE("max-wals", OPTION_UINT, max_wals, "5",
         "How many WAL files to keep; 0: all. Files written since the last snapshot are always kept."),
    LIVE("max-snapshots", OPTION_UINT, max_snapshots, "5", "How many .snap files to keep; 0: all.",
         .notice = "--max-snapshots is deprecated in 3.6 and will be decommissioned in 3.8."),
    LIVE("backend-batch-interval", OPTION_DURATION, backend_batch_interval, "0s",
         "Maximum time between commits of the database; 0: 100ms, or 1s under light write load."),
    LIVE("backend-batch-limit", OPTION_INT, backend_batch_limit, "0",
         "Maximum number of operations in one commit of the database; 0: 10000."),
    LIVE("memory-mlock", OPTION_BOOL, memory_mlock, "false",
         "Lock the database into RAM so that it is never swapped out, and all other memory too if the "
         "system sets no limit (ulimit -l)."),
    LIVE("unsafe-no-fsync", OPTION_BOOL, unsafe_no_fsync, "false",
         "Do not fsync. A crash can lose acknowledged writes."),

    NOT_IN_ETCD(
        "self-heal", OPTION_BOOL, self_heal, "true",
        "Replace damaged data with a copy from the other members, and send clients to them while a disk "
        "hangs."),
    NOT_IN_ETCD(
        "withdraw-when-hung", OPTION_BOOL, withdraw_when_hung, "false",
        "Close the client ports while a disk hangs. Set it only if every client has other endpoints."),
    SIZE("scrub-rate", OPTION_UINT, OF_OURS, scrub_rate, "4194304",
         "Bytes per second at which the database and the WAL are read back from the disk to find damage; 0: "
         "off."),
    LIVE("corrupt-check-time", OPTION_DURATION, corrupt_check_time, "0s",
         "Interval between comparisons of the leader's data with that of the other members; 0: never."),
    LIVE("compact-hash-check-time", OPTION_DURATION, compact_hash_check_time, "1m0s",
         "Interval between comparisons of the hashes that members compute at compactions."),
    LIVE("feature-gates", OPTION_GATES, feature_gates, "",
         "Feature gates to set, as Name=true,Name=false. The gates are AllAlpha, AllBeta, CompactHashCheck, "
         "FastLeaseKeepAlive, InitialCorruptCheck, LeaseCheckpoint, LeaseCheckpointPersist, PriorityRequest, "
         "SetMemberLocalAddr, StopGRPCServiceOnDefrag and TxnModeWriteWithSharedBuffer."),
    LIVE("force-new-cluster", OPTION_BOOL, force_new_cluster, "false",
         "Create a new cluster with this member's data and this member only. The other members are removed "
         "permanently. If it is left in place, it is ignored once the cluster has three voters again."),

    LIVE("discovery-srv", OPTION_STRING, discovery_srv, "",
         "DNS domain whose SRV records list the members, for the first start."),
    LIVE("discovery-srv-name", OPTION_STRING, discovery_srv_name, "",
         "Suffix of the service name in the SRV queries."),
    LIVE("discovery", OPTION_STRING, discovery_url, "",
         "URL of this cluster at a discovery service with the v2 API, for the first start."),
    LIVE("discovery-proxy", OPTION_STRING, discovery_proxy, "",
         "HTTP or SOCKS5 proxy for the requests to the URL in --discovery."),
    LIVE_IN("discovery-token", OPTION_STRING, discovery_token, DISCOVERY "token", "",
            "Token of this cluster at the discovery service, for the first start."),
    LIVE_IN("discovery-endpoints", OPTION_LIST, discovery_endpoints, DISCOVERY "client/endpoints", "",
            "Endpoints of the discovery service, which is another etcd cluster."),
    LIVE_IN("discovery-dial-timeout", OPTION_DURATION, discovery_dial_timeout,
            DISCOVERY "client/dial-timeout", "2s", "Timeout for connecting to the discovery service."),
    LIVE_IN("discovery-request-timeout", OPTION_DURATION, discovery_request_timeout,
            DISCOVERY "client/request-timeout", "5s", "Timeout for one request to the discovery service."),
    LIVE_IN("discovery-keepalive-time", OPTION_DURATION, discovery_keepalive_time,
            DISCOVERY "client/keepalive-time", "2s", "Interval between pings to the discovery service."),
    LIVE_IN("discovery-keepalive-timeout", OPTION_DURATION, discovery_keepalive_timeout,
            DISCOVERY "client/keepalive-timeout", "6s", "Timeout for a ping to the discovery service."),
    LIVE_IN("discovery-insecure-transport", OPTION_BOOL, discovery_insecure_transport,
            DISCOVERY "client/secure/insecure-transport", "true",
            "Connect to the discovery service without TLS."),
    LIVE_IN("discovery-insecure-skip-tls-verify", OPTION_BOOL, discovery_insecure_skip_tls_verify,
            DISCOVERY "client/secure/insecure-skip-tls-verify", "false",
            "Do not verify the certificate of the discovery service."),
    LIVE_IN("discovery-cert", OPTION_STRING, discovery_cert, DISCOVERY "client/secure/cert", "",
            "Client certificate for the discovery service."),
    LIVE_IN("discovery-key", OPTION_STRING, discovery_key, DISCOVERY "client/secure/key", "",
            "Private key for --discovery-cert."),
    LIVE_IN("discovery-cacert", OPTION_STRING, discovery_cacert, DISCOVERY "client/secure/cacert", "",
            "CA certificates that verify the discovery service."),
    LIVE_IN("discovery-user", OPTION_STRING, discovery_user, DISCOVERY "client/auth/username", "",
            "User name for the discovery service."),
    LIVE("discovery-password", OPTION_STRING, discovery_password, "", "Password for --discovery-user.",
         .file = DISCOVERY "client/auth/password"),

    LIVE("v2-deprecation", OPTION_CHOICE, v2_deprecation, "write-only",
         "The server refuses a data directory that contains keys written through the v2 API, because no "
         "release after etcd 3.5 keeps them. 'write-only-skip-check' accepts the directory and drops "
         "those keys. Other values have no effect.",
         .choices = "write-only|write-only-skip-check|write-only-drop-data|gone",
         .notice = "--v2-deprecation is deprecated and scheduled for removal in v3.8. The default value is "
                   "enforced, ignoring user input.",
         .names_value = true),
    INEFFECTIVE("backend-bbolt-freelist-type", OPTION_STRING, "map",
                "Accepted for compatibility; has no effect.",
                .text = "--backend-bbolt-freelist-type has no effect: there is only one kind of free list"),
    INEFFECTIVE("socket-reuse-address", OPTION_BOOL, "false",
                "Accepted for compatibility; SO_REUSEADDR is always set.",
                .file = "socket-options/reuse-address"),
    INEFFECTIVE("discovery-fallback", OPTION_CHOICE, "exit",
                "Accepted for compatibility; the server always exits if discovery fails.",
                .choices = "exit|proxy",
                .text = "--discovery-fallback is ignored: there is no v2 proxy to fall back to"),
    LIVE_IN("client-cert-file", OPTION_STRING, client_tls.client_cert_file, CLIENT_TLS "client-cert-file", "",
            "Accepted for compatibility; not used."),
    LIVE_IN("client-key-file", OPTION_STRING, client_tls.client_key_file, CLIENT_TLS "client-key-file", "",
            "Private key for --client-cert-file."),

    /* Renamed and removed options */
    RENAMED("experimental-compact-hash-check-time", "compact-hash-check-time"),
    RENAMED("experimental-corrupt-check-time", "corrupt-check-time"),
    RENAMED("experimental-compaction-batch-limit", "compaction-batch-limit"),
    RENAMED("experimental-compaction-sleep-interval", "compaction-sleep-interval"),
    RENAMED("experimental-watch-progress-notify-interval", "watch-progress-notify-interval"),
    RENAMED("experimental-warning-apply-duration", "warning-apply-duration"),
    RENAMED("experimental-warning-unary-request-duration", "warning-unary-request-duration"),
    RENAMED("experimental-bootstrap-defrag-threshold-megabytes", "bootstrap-defrag-threshold-megabytes"),
    RENAMED("experimental-memory-mlock", "memory-mlock"),
    RENAMED("experimental-snapshot-catchup-entries", "snapshot-catchup-entries"),
    RENAMED("experimental-snapshot-catch-up-entries", "snapshot-catchup-entries"),
    RENAMED("experimental-downgrade-check-time", "downgrade-check-time"),
    RENAMED("experimental-max-learners", "max-learners"),
    RENAMED("experimental-peer-skip-client-san-verification", "peer-skip-client-san-verification"),
    RENAMED("experimental-enable-distributed-tracing", "enable-distributed-tracing"),
    RENAMED("experimental-distributed-tracing-address", "distributed-tracing-address"),
    RENAMED("experimental-distributed-tracing-service-name", "distributed-tracing-service-name"),
    RENAMED("experimental-distributed-tracing-instance-id", "distributed-tracing-instance-id"),
    RENAMED("experimental-distributed-tracing-sampling-rate", "distributed-tracing-sampling-rate"),
    RENAMED("experimental-backend-bbolt-freelist-type", "backend-bbolt-freelist-type"),
    RENAMED("log-output", "log-outputs"),
    GATE("experimental-initial-corrupt-check", "false", "InitialCorruptCheck"),
    GATE("experimental-compact-hash-check-enabled", "false", "CompactHashCheck"),
    GATE("experimental-enable-lease-checkpoint", "false", "LeaseCheckpoint"),
    GATE("experimental-enable-lease-checkpoint-persist", "false", "LeaseCheckpointPersist"),
    GATE("experimental-stop-grpc-service-on-defrag", "false", "StopGRPCServiceOnDefrag"),
    GATE("experimental-txn-mode-write-with-shared-buffer", "true", "TxnModeWriteWithSharedBuffer"),
    ROW("debug", OPTION_BOOL, OPTION_IMPLIES, "false", .other = "log-level", .text = "debug"),
    LIVE("ca-file", OPTION_STRING, client_tls.ca_file, "", NULL, .file = CLIENT_TLS "ca-file",
         .text = "The same as --trusted-ca-file with --client-cert-auth"),
    LIVE("peer-ca-file", OPTION_STRING, peer_tls.ca_file, "", NULL, .file = PEER_TLS "ca-file",
         .text = "The same as --peer-trusted-ca-file with --peer-client-cert-auth"),
    REMOVED("experimental-enable-v2v3", OPTION_STRING, "",
            "the v2 API is not served; move its clients to the v3 API"),
    REMOVED("proxy", OPTION_STRING, "off",
            "there is no v2 proxy; connect clients to the members' --advertise-client-urls"),
    RETIRED("enable-v2", OPTION_BOOL, "false", "--enable-v2 is ignored: the v2 API is not served"),
    RETIRED("log-package-levels", OPTION_STRING, "", "--log-package-levels is ignored; use --log-level"),
    RETIRED("next-cluster-version-compatible", OPTION_BOOL, "false",
            "--next-cluster-version-compatible is ignored"),
    RETIRED("proxy-failure-wait", OPTION_UINT, "5000", NULL),
    RETIRED("proxy-refresh-interval", OPTION_UINT, "30000", NULL),
    RETIRED("proxy-dial-timeout", OPTION_UINT, "1000", NULL),
    RETIRED("proxy-write-timeout", OPTION_UINT, "5000", NULL),
    RETIRED("proxy-read-timeout", OPTION_UINT, "0", NULL),
    IGNORED("cluster-active-size"),
    IGNORED("cluster-remove-delay"),
    IGNORED("cluster-sync-interval"),
    IGNORED("config"),
    IGNORED("force"),
    IGNORED("max-result-buffer"),
    IGNORED("max-retry-attempts"),
    IGNORED("peer-heartbeat-interval"),
    IGNORED("peer-election-timeout"),
    IGNORED("retry-interval"),
    IGNORED("snapshot"),
    IGNORED("v"),
    IGNORED("vv"),
    IGNORED("test.coverprofile"),
    IGNORED("test.outputdir"),
};

const size_t option_count = sizeof(option_table) / sizeof(option_table[0]);
