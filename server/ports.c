/* Binds the addresses of the --listen-* options, and passes each accepted connection to the protocols of its
 * address: peer traffic, gRPC, HTTP or metrics, with or without TLS. */
#include "server/server_internal.h"

#include "base/container.h"
#include "base/cstring.h"
#include "base/duration.h"
#include "base/log_code.h"
#include "net/address.h"
#include "server/process/descriptors.h"
#include "server/rules/rules.h"
#include "server/startup.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#define EARLY_ACCEPT_DELAY (2 * SECOND)

/* Returns the connection limit for all addresses together, or 0 if there are too few file descriptors to serve
 * clients. */
static size_t connection_limit(void)
{
    uint64_t limit = descriptors_limit();
    return limit > RESERVED_DESCRIPTORS ? (size_t)limit - RESERVED_DESCRIPTORS : 0;
}

static void on_accept(void *context, size_t index, struct transport *transport)
{
    struct bound *bound = context;
    struct server *server = bound->server;
    if (bound->traffic >= TRAFFIC_GRPC_HTTP && atomic_load(&server->is_withdrawn)) {
        transport_close(transport, NULL); /* accepted just before the member withdrew, or on a unix socket */
        return;
    }
    if (bound->traffic != TRAFFIC_PEER)
        accounting_accept(server->accounting, transport,
                          connection_slots_used(server->connection_slots) >= server->connection_limit);
    port_accept(bound->traffic == TRAFFIC_PEER ? &server->peer.ports[bound->protection]
                                               : &server->io[index].ports[bound->traffic][bound->protection],
                transport);
}

char *ports_address_of(const struct cluster_url *url)
{
    if (!cluster_url_is_socket(url) && bytes_equal(url->host, BYTES_LITERAL("localhost")))
        return mem_printf("127.0.0.1:%.*s", (int)url->port.size, url->port.data);
    return cluster_url_address(url);
}

/* Whether the address is already bound for this traffic. If it is listed once with and once without TLS, the
 * port accepts both. */
static bool is_bound(struct server *server, const char *address, enum traffic traffic,
                     enum protection protection)
{
    for (size_t i = 0; i < server->bound_count; i++) {
        struct bound *bound = &server->bound[i];
        if (bound->traffic != traffic || strcmp(bound->address, address) != 0) continue;
        if (bound->protection != protection) bound->protection = PROTECTION_EITHER;
        return true;
    }
    return false;
}

static bool is_wildcard(const char *address)
{
    return strncmp(address, "0.0.0.0:", 8) == 0 || strncmp(address, "[::]:", 5) == 0;
}

bool ports_overlap(const char *address, const char *other)
{
    const char *port = strrchr(address, ':'), *other_port = strrchr(other, ':');
    return port != NULL && other_port != NULL && strcmp(port, other_port) == 0 &&
           (strcmp(address, other) == 0 || is_wildcard(address) || is_wildcard(other));
}

static bool collides(const struct server *server, const char *address)
{
    if (server->options->socket_reuse_port || address_unix_path(address) != NULL ||
        string_ends_with(address, ":0"))
        return false;
    for (size_t i = 0; i < server->bound_count; i++)
        if (ports_overlap(address, server->bound[i].address)) return true;
    return false;
}

static struct error *bind_address(struct server *server, struct bound *bound)
{
    struct loop *loops[IO_LOOPS_MAX];
    for (size_t i = 0; i < server->io_count; i++) loops[i] = server->io[i].loop;
    bool for_peers = bound->traffic == TRAFFIC_PEER;
    struct listener_config config = {
        .address = bound->address,
        .loops = for_peers ? &server->peer.loop : loops,
        .loop_count = for_peers ? 1 : server->io_count,
        .slots = server->connection_slots,
        .is_for_peers = for_peers,
        .reuse_port = server->options->socket_reuse_port,
        .on_accept = on_accept,
        .context = bound,
        .logger = server->logger,
    };
    if (!server->options->is_dry_run) return listener_new(server->control, &config, &bound->listener);

    struct error *error = listener_try(config.address);
    if (error == NULL || error->system != EADDRINUSE) return error;
    if (for_peers) server->running_at = bound->address;
    error_free(error);
    return NULL;
}

static struct error *listen_one(struct server *server, const char *url, enum traffic traffic)
{
    struct cluster_url parts;
    enum protection protection = security_is_asked(url) ? PROTECTION_TLS : PROTECTION_NONE;
    TRY(cluster_url_parse(bytes_from_string(url), &parts));
    char *address = ports_address_of(&parts);
    struct error *error = NULL;
    if (is_bound(server, address, traffic, protection)) {
        free(address);
        return NULL;
    }

    if (server->bound_count == LISTENERS_MAX) {
        error = error_new(ERROR_LIMIT, "more than %d addresses to listen on", LISTENERS_MAX);
    } else if (collides(server, address)) {
        error = error_new(ERROR_OTHER,
                          "listen tcp %s: bind: address already in use: this member listens there "
                          "itself, by another of its --listen-* URLs",
                          address);
    } else {
        struct bound *bound = &server->bound[server->bound_count];
        *bound = (struct bound){.server = server,
                                .address = address,
                                .traffic = traffic,
                                .protection = protection};
        error = bind_address(server, bound);
    }

    if (error == NULL)
        server->bound_count++;
    else
        free(address);
    return error;
}

static struct error *listen_all(struct server *server, const char *list, enum traffic traffic)
{
    struct cluster_urls urls = {0};
    if (*list == '\0') return NULL;
    struct error *error = cluster_urls_parse(list, &urls);
    for (size_t i = 0; error == NULL && i < urls.count; i++)
        error = listen_one(server, urls.items[i], traffic);
    cluster_urls_deinit(&urls);
    return error;
}

void ports_make(struct port ports[PROTECTIONS], struct port port, const struct tls *tls)
{
    ports[PROTECTION_NONE] = port;
    if (tls == NULL) return;
    port.tls = tls;
    ports[PROTECTION_TLS] = port;
    port.plain_too = true;
    ports[PROTECTION_EITHER] = port;
}

struct error *ports_limit(struct server *server)
{
    server->connection_limit = connection_limit();
    if (server->connection_limit == 0)
        return error_new(ERROR_LIMIT,
                         "file descriptor limit of etcd process is too low; please set higher (more than %d)",
                         RESERVED_DESCRIPTORS);
    server->connection_slots =
        connection_slots_new(server->connection_limit, server->connection_limit + RESERVED_DESCRIPTORS);
    return NULL;
}

struct error *ports_bind(struct server *server)
{
    const struct options *options = server->options;
    bool has_http = *options->listen_client_http_urls != '\0';
    startup_log_urls(server->logger, "configuring peer listeners", "listen-peer-urls",
                     options->listen_peer_urls);
    TRY(listen_all(server, options->listen_peer_urls, TRAFFIC_PEER));
    startup_log_urls(server->logger, "configuring client listeners", "listen-client-urls",
                     options->listen_client_urls);
    TRY(listen_all(server, options->listen_client_urls, has_http ? TRAFFIC_GRPC : TRAFFIC_GRPC_HTTP));
    TRY(listen_all(server, options->listen_client_http_urls, TRAFFIC_HTTP));
    return listen_all(server, options->listen_metrics_urls, TRAFFIC_METRICS);
}

static void log_serving_clients(const struct server *server, const struct bound *bound)
{
    static const char *const traffic[] = {
        [TRAFFIC_GRPC_HTTP] = "grpc+http", [TRAFFIC_GRPC] = "grpc", [TRAFFIC_HTTP] = "http"};
    const struct log_field fields[] = {LOG_STRING("traffic", traffic[bound->traffic]),
                                       LOG_STRING("address", listener_address(bound->listener))};
    if (bound->protection != PROTECTION_TLS)
        log_info(server->logger, "serving client traffic insecurely; this is strongly discouraged!",
                 fields[0], fields[1]);
    if (bound->protection != PROTECTION_NONE)
        log_info(server->logger, "serving client traffic securely", fields[0], fields[1]);
}

void ports_log(const struct server *server, enum traffic traffic, const char *message)
{
    for (size_t i = 0; i < server->bound_count; i++)
        if (server->bound[i].traffic == traffic)
            log_info(server->logger, message,
                     LOG_STRING("address", listener_address(server->bound[i].listener)));
}

static void accept_clients(struct server *server)
{
    for (size_t i = 0; i < server->bound_count && !server->accepts_clients; i++)
        if (server->bound[i].traffic >= TRAFFIC_GRPC_HTTP) listener_start(server->bound[i].listener);
    server->accepts_clients = true;
}

static void on_early(struct loop *loop, struct loop_timer *timer)
{
    struct server *server = CONTAINER(timer, struct server, early);
    (void)loop;
    if (!server->is_stopping) accept_clients(server);
}

void ports_answer_early(struct server *server)
{
    server->early.run = on_early;
    loop_timer_set(server->control, &server->early, clock_monotonic() + EARLY_ACCEPT_DELAY);
}

static void open_ports(struct loop *loop, struct loop_task *task)
{
    struct io *io = CONTAINER(task, struct io, open);
    (void)loop;
    /* Give the normal routes to connections accepted before the member was ready, because a proxy may keep
     * using them. */
    io->early_router = io->client_router;
    for (size_t i = TRAFFIC_GRPC_HTTP; i < TRAFFIC_KINDS; i++)
        for (size_t j = 0; j < PROTECTIONS; j++) port_open(&io->ports[i][j]);
}

void ports_serve_clients(struct server *server)
{
    for (size_t i = 0; i < server->io_count; i++) {
        server->io[i].open.run = open_ports;
        loop_post(server->io[i].loop, &server->io[i].open);
    }
    accept_clients(server);
    log_info(server->logger, "ready to serve client requests", LOG_CODE(SERVES));
    for (size_t i = 0; i < server->bound_count; i++)
        if (server->bound[i].traffic >= TRAFFIC_GRPC_HTTP) log_serving_clients(server, &server->bound[i]);
}
