/* The command line of `etcd grpc-proxy`. It has etcd's flags, and reads neither environment variables nor a
 * configuration file. */
#include "server/proxy/proxy.h"

#include "base/arena_text.h"
#include "base/duration.h"
#include "client/endpoint.h"
#include "net/address.h"
#include "net/dns.h"
#include "server/log/logging.h"
#include "tls/self_signed.h"
#include "tls/tls.h"

#include <stdlib.h>
#include <string.h>
#include <strings.h>

static const struct flag flags[] = {
    {"advertise-client-url", 0, FLAG_STRING, "127.0.0.1:23790",
     "address that clients receive as the member list; empty: they receive the members' own list", NULL},
    {"auto-tls", 0, FLAG_BOOL, "false", "serve clients over TLS with a self-signed certificate", NULL},
    {"cacert", 0, FLAG_STRING, "", "CA certificates (PEM) that verify the members", NULL},
    {"cert", 0, FLAG_STRING, "",
     "certificate (PEM) for connections to members; it must not have a common name", NULL},
    {"cert-file", 0, FLAG_STRING, "", "certificate (PEM) for client connections", NULL},
    {"client-crl-file", 0, FLAG_STRING, "", "list of revoked client certificates", NULL},
    {"data-dir", 0, FLAG_STRING, "default.proxy", "directory for the certificate of --auto-tls", NULL},
    {"debug", 0, FLAG_BOOL, "false", "log at level debug", NULL},
    {"dial-keepalive-time", 0, FLAG_DURATION, "0s",
     "ping a member after this much idle time, at least 10s; 0: never", NULL},
    {"dial-keepalive-timeout", 0, FLAG_DURATION, "20s",
     "close the connection when a member does not answer a ping within this time", NULL},
    {"discovery-srv", 0, FLAG_STRING, "", "domain with SRV records of the members", NULL},
    {"discovery-srv-name", 0, FLAG_STRING, "", "suffix of the service name in these records", NULL},
    {"enable-pprof", 0, FLAG_BOOL, "false", "serve /debug/pprof/", NULL},
    {"endpoints", 0, FLAG_STRINGS, "127.0.0.1:2379", "addresses of the members, separated by commas", NULL},
    {"endpoints-auto-sync-interval", 0, FLAG_DURATION, "0s",
     "update the endpoints from the member list at this interval; 0: never", NULL},
    {"experimental-enable-grpc-logging", 0, FLAG_BOOL, "false", "log every call", NULL},
    {"experimental-leasing-prefix", 0, FLAG_STRING, "",
     "lease keys and serve linearizable reads of them from memory; ownership is recorded under this prefix",
     NULL},
    {"experimental-serializable-ordering", 0, FLAG_BOOL, "false",
     "never answer a read with an older revision than before; this turns the cache off", NULL},
    {"grpc-keepalive-interval", 0, FLAG_DURATION, "2h0m0s",
     "ping a client after this much idle time; 0: never", NULL},
    {"grpc-keepalive-min-time", 0, FLAG_DURATION, "5s", "minimum interval between pings from a client", NULL},
    {"grpc-keepalive-timeout", 0, FLAG_DURATION, "20s",
     "close the connection when a client does not answer a ping within this time", NULL},
    {"insecure-discovery", 0, FLAG_BOOL, "false", "also use the SRV records of members without TLS", NULL},
    {"insecure-skip-tls-verify", 0, FLAG_BOOL, "false",
     "do not verify the certificates of members; for tests only", NULL},
    {"key", 0, FLAG_STRING, "", "key of --cert", NULL},
    {"key-file", 0, FLAG_STRING, "", "key of --cert-file", NULL},
    {"listen-addr", 0, FLAG_STRING, "127.0.0.1:23790", "address to listen on for clients", NULL},
    {"listen-cipher-suites", 0, FLAG_STRINGS, "", "TLS 1.2 cipher suites for clients, separated by commas",
     NULL},
    {"max-concurrent-streams", 0, FLAG_UINT, "4294967295",
     "maximum number of concurrent calls per client connection", NULL},
    {"max-recv-bytes", 0, FLAG_INT, "2147483647", "maximum size of a response from a member, in bytes", NULL},
    {"max-send-bytes", 0, FLAG_INT, "1572864", "maximum size of a request to a member, in bytes", NULL},
    {"metrics-addr", 0, FLAG_STRING, "", "URL of a second address for metrics and health", NULL},
    {"namespace", 0, FLAG_STRING, "", "prefix to add to all client keys", NULL},
    {"permit-without-stream", 0, FLAG_BOOL, "false", "ping members even when no call is active", NULL},
    {"resolver-prefix", 0, FLAG_STRING, "", "prefix of the keys under which the proxies register", NULL},
    {"resolver-ttl", 0, FLAG_INT, "0", "seconds until the registration of a stopped proxy expires", NULL},
    {"self-signed-cert-validity", 0, FLAG_UINT, "1", "years until the certificate of --auto-tls expires",
     NULL},
    {"tls-max-version", 0, FLAG_STRING, "", "maximum TLS version for clients: TLS1.2 or TLS1.3", NULL},
    {"tls-min-version", 0, FLAG_STRING, "TLS1.2", "minimum TLS version for clients: TLS1.2 or TLS1.3", NULL},
    {"trusted-ca-file", 0, FLAG_STRING, "",
     "CA certificates (PEM) that verify clients; makes client certificates mandatory", NULL},
    {0},
};

struct command {
    struct arena *memory;
    const struct flag_set *flags;
    struct proxy_config config;
    struct tls *tls;
};

static const char *text(const struct command *command, const char *name)
{
    return flag_string(command->flags, name);
}

static bool is_given(const struct command *command, const char *name)
{
    return *text(command, name) != '\0';
}

/* ---- checking the flags ---- */

static struct error *check_flags(const struct command *command)
{
    int64_t ttl = flag_int(command->flags, "resolver-ttl");
    bool has_prefix = is_given(command, "resolver-prefix");
    if (has_prefix && ttl < 1) return error_new(ERROR_INVALID, "invalid resolver-ttl %lld", (long long)ttl);
    if (!has_prefix && ttl > 0)
        return error_new(ERROR_INVALID, "invalid resolver-prefix \"%s\"", text(command, "resolver-prefix"));
    if (has_prefix && !is_given(command, "advertise-client-url"))
        return error_new(ERROR_INVALID, "invalid advertise-client-url \"\"");
    if (flag_bool(command->flags, "auto-tls") && flag_uint(command->flags, "self-signed-cert-validity") == 0)
        return error_new(ERROR_INVALID, "selfSignedCertValidity is invalid,it should be greater than 0");
    if (flag_uint(command->flags, "max-concurrent-streams") > UINT32_MAX)
        return error_new(ERROR_INVALID, "--max-concurrent-streams must be at most %u", UINT32_MAX);
    if (flag_int(command->flags, "max-recv-bytes") < 1 || flag_int(command->flags, "max-send-bytes") < 1)
        return error_new(ERROR_INVALID, "--max-recv-bytes and --max-send-bytes must be at least 1");
    return NULL;
}

/* ---- members ---- */

static void add_endpoints(struct command *command, const char *scheme, const struct dns_servers *servers,
                          const char **endpoints)
{
    struct client_options *members = &command->config.members;
    for (size_t i = 0; i < servers->count && members->endpoint_count < CLIENT_ENDPOINTS_MAX; i++) {
        const struct dns_server *server = &servers->items[i];
        endpoints[members->endpoint_count++] =
            arena_printf(command->memory, "%s://%.*s:%u", scheme, (int)strlen(server->target) - 1,
                         server->target, server->port);
    }
}

static struct error *discover(struct command *command, const char *domain)
{
    struct dns_service found;
    struct error *error = NULL;
    bool takes_plain = flag_bool(command->flags, "insecure-discovery");
    const char **endpoints = arena_alloc(command->memory, CLIENT_ENDPOINTS_MAX * sizeof(*endpoints));
    dns_find_service(command->memory, "etcd-client", text(command, "discovery-srv-name"), domain, &found);
    add_endpoints(command, "https", &found.secure, endpoints);
    if (takes_plain) add_endpoints(command, "http", &found.plain, endpoints);
    command->config.members.endpoints = endpoints;
    if (command->config.members.endpoint_count == 0)
        error =
            error_new(ERROR_NOT_FOUND, "%s%s",
                      found.secure_error == NULL ? "no endpoints found" : found.secure_error->text,
                      takes_plain ? ""
                                  : " (--insecure-discovery also accepts records of members without TLS)");
    dns_service_deinit(&found);
    return error;
}

static struct error *set_members(struct command *command)
{
    const struct flag_set *set = command->flags;
    const struct flag_value *endpoints = flag_find(set, "endpoints");
    int64_t keep_alive = flag_int(set, "dial-keepalive-time");
    command->config.members = (struct client_options){
        .tls = {.insecure_skip_verify = flag_bool(set, "insecure-skip-tls-verify"),
                .certificate_file = text(command, "cert"),
                .key_file = text(command, "key"),
                /* A member would take the certificate's common name as the user of every proxied call. */
                .forbid_common_name = true,
                .ca_file = text(command, "cacert")},
        .keep_alive_time = keep_alive == 0 ? -1 : keep_alive,
        .keep_alive_timeout = flag_int(set, "dial-keepalive-timeout"),
        .keep_alive_when_idle = flag_bool(set, "permit-without-stream"),
        .max_send_bytes = (size_t)flag_int(set, "max-send-bytes"),
        .max_receive_bytes = (size_t)flag_int(set, "max-recv-bytes"),
        .logger = command->config.logger,
    };

    if (command->config.members.tls.insecure_skip_verify)
        log_warn(command->config.logger,
                 "--insecure-skip-tls-verify was given: the certificates of members are not verified");
    if (is_given(command, "discovery-srv")) return discover(command, text(command, "discovery-srv"));
    command->config.members.endpoints = endpoints->list;
    command->config.members.endpoint_count = endpoints->list_size;
    return NULL;
}

/* ---- clients ---- */

static struct error *make_certificate(struct command *command, struct tls_config *tls)
{
    struct self_signed made;
    char *host = NULL, *port = NULL;
    TRY(address_split(text(command, "listen-addr"), &host, &port));
    struct error *error =
        self_signed_make(arena_printf(command->memory, "%s/fixtures/proxy", text(command, "data-dir")),
                         (const char *const *)&host, 1,
                         (unsigned)flag_uint(command->flags, "self-signed-cert-validity"),
                         command->config.logger, &made);
    free(host);
    free(port);
    if (error != NULL) return error;
    tls->certificate_file = made.certificate_file; /* never freed */
    tls->key_file = made.key_file;
    return NULL;
}

static struct error *set_versions(const struct command *command, struct tls_config *tls)
{
    if (!tls_version_parse(text(command, "tls-min-version"), &tls->minimum))
        return error_new(ERROR_INVALID, "unexpected TLS version \"%s\"", text(command, "tls-min-version"));
    if (!tls_version_parse(text(command, "tls-max-version"), &tls->maximum))
        return error_new(ERROR_INVALID, "unexpected TLS version \"%s\"", text(command, "tls-max-version"));
    if (tls->maximum != TLS_VERSION_DEFAULT && tls->minimum > tls->maximum)
        return error_new(ERROR_INVALID, "min version (%s) is greater than max version (%s)",
                         text(command, "tls-min-version"), text(command, "tls-max-version"));
    return NULL;
}

static struct error *set_tls(struct command *command)
{
    const struct flag_value *suites = flag_find(command->flags, "listen-cipher-suites");
    struct tls_config tls = {
        .role = TLS_SERVER,
        .certificate_file = text(command, "cert-file"),
        .key_file = text(command, "key-file"),
        .authorities_file = text(command, "trusted-ca-file"),
        .crl_file = text(command, "client-crl-file"),
        .require_certificate = is_given(command, "trusted-ca-file"),
        .cipher_suites = arena_join(command->memory, suites->list, suites->list_size, ","),
        .kind = "client",
        .logger = command->config.logger,
    };

    TRY(set_versions(command, &tls));
    bool has_files = *tls.certificate_file != '\0' || *tls.key_file != '\0' || *tls.authorities_file != '\0';
    if (!has_files && !flag_bool(command->flags, "auto-tls")) {
        if (*tls.crl_file != '\0' || *tls.cipher_suites != '\0')
            log_warn(tls.logger,
                     "--client-crl-file and --listen-cipher-suites have no effect without --cert-file and "
                     "--key-file, or --auto-tls",
                     LOG_STRING("address", command->config.listen_address));
        if (strncasecmp(command->config.listen_address, "unixs:", strlen("unixs:")) == 0)
            return error_new(ERROR_INVALID, "--listen-addr %s needs --cert-file and --key-file",
                             command->config.listen_address);
        return NULL;
    }

    if (!has_files) TRY(make_certificate(command, &tls));
    if (*tls.certificate_file == '\0' || *tls.key_file == '\0')
        return error_new(ERROR_INVALID, "TLS for clients needs both --cert-file and --key-file");
    TRY(tls_new(&tls, &command->tls));
    command->config.tls = command->tls;
    return NULL;
}

static struct error *set_metrics_address(struct command *command)
{
    const char *url = text(command, "metrics-addr");
    struct proxy_config *config = &command->config;
    config->metrics_address = "";
    if (*url == '\0') return NULL;
    struct endpoint endpoint;
    if (!endpoint_parse(url, &endpoint)) return NULL;
    bool has_scheme = strcmp(endpoint.address, endpoint.text) != 0 || address_unix_path(url) != NULL;
    config->metrics_are_secure = endpoint.tls == ENDPOINT_TLS_ALWAYS;
    config->metrics_address = arena_strdup(command->memory, endpoint.address);
    endpoint_deinit(&endpoint);
    if (!has_scheme)
        return error_new(ERROR_INVALID,
                         "cannot parse \"%s\": --metrics-addr must be a URL of the form http://HOST:PORT",
                         url);
    if (config->metrics_are_secure && config->tls == NULL)
        return error_new(ERROR_INVALID, "--metrics-addr %s needs --cert-file and --key-file, or --auto-tls",
                         url);
    return NULL;
}

/* 0 means "never" on the command line, but "default" in the configuration of the gRPC server. */
static int64_t or_never(int64_t time)
{
    return time == 0 ? INT64_MAX / 4 : time;
}

/* ---- running ---- */

static struct error *run(struct command *command)
{
    const struct flag_set *set = command->flags;
    const struct logging_options log = {.outputs = "stderr",
                                        .level = flag_bool(set, "debug") ? LOG_DEBUG : LOG_INFO};
    struct proxy_config *config = &command->config;
    TRY(logging_open(&log, &config->logger));

    *config = (struct proxy_config){
        .sync_interval = flag_int(set, "endpoints-auto-sync-interval"),
        .listen_address = text(command, "listen-addr"),
        .prefix = text(command, "namespace"),
        .leasing_prefix = text(command, "experimental-leasing-prefix"),
        .advertise_address = text(command, "advertise-client-url"),
        .resolver_prefix = text(command, "resolver-prefix"),
        .resolver_ttl = flag_int(set, "resolver-ttl"),
        .keeps_order = flag_bool(set, "experimental-serializable-ordering"),
        .enable_pprof = flag_bool(set, "enable-pprof"),
        .logs_calls = flag_bool(set, "experimental-enable-grpc-logging"),
        .max_concurrent_streams = (uint32_t)flag_uint(set, "max-concurrent-streams"),
        .keepalive_min_time = flag_int(set, "grpc-keepalive-min-time"),
        .keepalive_interval = or_never(flag_int(set, "grpc-keepalive-interval")),
        .keepalive_timeout = or_never(flag_int(set, "grpc-keepalive-timeout")),
        .logger = config->logger,
    };

    TRY(set_members(command));
    TRY(set_tls(command));
    TRY(set_metrics_address(command));
    return proxy_run(config);
}

static struct error *serve(struct arena *memory, const struct flag_set *set)
{
    struct command command = {.memory = memory, .flags = set};
    TRY(check_flags(&command));
    return run(&command);
}

const struct start_command proxy_command = {"grpc-proxy", "grpc proxy", flags, serve};
