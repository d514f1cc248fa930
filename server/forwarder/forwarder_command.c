/* The command line of `etcd gateway`. It has the same flags as in etcd, and reads no environment variables or
 * files. */
#include "base/arena.h"
#include "base/duration.h"
#include "base/url.h"
#include "net/address.h"
#include "net/dns.h"
#include "net/notify.h"
#include "server/forwarder/forwarder.h"
#include "server/log/logging.h"

#include <netdb.h>
#include <stdlib.h>
#include <unistd.h>

static const struct flag flags[] = {
    {"discovery-srv", 0, FLAG_STRING, "", "DNS domain whose SRV records list the members", NULL},
    {"discovery-srv-name", 0, FLAG_STRING, "", "suffix of the service name in the SRV queries", NULL},
    {"endpoints", 0, FLAG_STRINGS, "127.0.0.1:2379", "addresses of members, separated by commas", NULL},
    {"insecure-discovery", 0, FLAG_BOOL, "false", "also use SRV records of members without TLS", NULL},
    {"listen-addr", 0, FLAG_STRING, "127.0.0.1:23790", "address to listen on for clients", NULL},
    {"retry-delay", 0, FLAG_DURATION, "1m0s", "delay before retrying an unreachable member", NULL},
    {"trusted-ca-file", 0, FLAG_STRING, "", "checked for readability only; clients verify the members", NULL},
    {0},
};

struct command {
    struct arena *memory;
    const struct flag_set *flags;
    struct forwarder_target targets[FORWARDER_TARGETS_MAX];
    size_t target_count;
};

/* ---- the members to connect to ---- */

static struct error *add_target(struct command *command, const char *address, unsigned priority,
                                unsigned weight)
{
    char *host = NULL, *port = NULL;
    if (command->target_count == FORWARDER_TARGETS_MAX)
        return error_new(ERROR_LIMIT, "more than %d endpoints", FORWARDER_TARGETS_MAX);
    struct error *error = address_unix_path(address) != NULL ? NULL : address_split(address, &host, &port);
    free(host);
    free(port);
    if (error != NULL) return error_wrap(error, "error parsing endpoint \"%s\"", address);
    command->targets[command->target_count++] = (struct forwarder_target){address, priority, weight};
    return NULL;
}

static struct error *add_servers(struct command *command, const struct dns_servers *servers)
{
    for (size_t i = 0; i < servers->count; i++) {
        const struct dns_server *server = &servers->items[i];
        const char *address = arena_printf(command->memory, "%.*s:%u", (int)strlen(server->target) - 1,
                                           server->target, server->port);
        TRY(add_target(command, address, server->priority, server->weight));
    }
    return NULL;
}

static struct error *discover(struct command *command, const char *domain)
{
    struct dns_service found;
    struct error *error = NULL;
    bool takes_plain = flag_bool(command->flags, "insecure-discovery");
    dns_find_service(command->memory, "etcd-client", flag_string(command->flags, "discovery-srv-name"),
                     domain, &found);
    if (found.secure_error != NULL && !takes_plain)
        error = error_new(ERROR_NOT_FOUND, "%s", found.secure_error->text);
    else if (found.secure_error != NULL && found.plain_error != NULL)
        error = error_new(ERROR_NOT_FOUND, "%s and %s", found.secure_error->text, found.plain_error->text);
    if (error == NULL) error = add_servers(command, &found.secure);
    if (error == NULL && takes_plain) error = add_servers(command, &found.plain);
    dns_service_deinit(&found);
    return error;
}

static struct error *find_targets(struct command *command)
{
    const char *ca_file = flag_string(command->flags, "trusted-ca-file"),
               *domain = flag_string(command->flags, "discovery-srv");
    if (*ca_file != '\0' && access(ca_file, R_OK) != 0)
        return error_new(ERROR_INVALID, "open %s: not readable", ca_file);
    if (*domain != '\0') return discover(command, domain);
    const struct flag_value *endpoints = flag_find(command->flags, "endpoints");
    for (size_t i = 0; i < endpoints->list_size; i++) {
        const char *address = endpoints->list[i];
        if (*address == '\0') continue;
        const struct url url = url_split(bytes_from_string(address));
        if (url.scheme.size > 0 && address_unix_path(address) == NULL)
            address = arena_string(command->memory, url.authority);
        TRY(add_target(command, address, 0, 0));
    }
    return NULL;
}

static struct error *refuse_loop(const char *address, const char *listen_address)
{
    return error_new(ERROR_INVALID, "SRV or endpoint (%s) should not resolve to the gateway listen addr (%s)",
                     address, listen_address);
}

/* Rejects an endpoint that resolves to the gateway's own listen address. The gateway would connect to itself
 * until it ran out of resources. */
static struct error *check_target(const struct command *command, const char *address)
{
    char *host = NULL, *port = NULL, *own_host = NULL, *own_port = NULL;
    const char *listen_address = flag_string(command->flags, "listen-addr");
    const char *own_file = address_unix_path(listen_address), *file = address_unix_path(address);
    if (own_file != NULL && file != NULL && strcmp(own_file, file) == 0)
        return refuse_loop(address, listen_address);
    if (own_file != NULL || file != NULL) return NULL;
    struct addrinfo hints = {.ai_socktype = SOCK_STREAM}, *own = NULL, *its = NULL;
    struct error *error = address_split(listen_address, &own_host, &own_port);
    if (error == NULL) error = address_split(address, &host, &port);
    if (error == NULL && getaddrinfo(own_host, own_port, &hints, &own) != 0)
        error = error_new(ERROR_NOT_FOUND, "failed to resolve listen host: %s", own_host);
    if (error == NULL && getaddrinfo(host, port, &hints, &its) != 0)
        error = error_new(ERROR_NOT_FOUND, "failed to resolve endpoint host: %s", host);
    for (struct addrinfo *a = own; error == NULL && a != NULL; a = a->ai_next)
        for (struct addrinfo *b = its; error == NULL && b != NULL; b = b->ai_next)
            if (a->ai_addrlen == b->ai_addrlen && memcmp(a->ai_addr, b->ai_addr, a->ai_addrlen) == 0)
                error = refuse_loop(address, listen_address);
    if (own != NULL) freeaddrinfo(own);
    if (its != NULL) freeaddrinfo(its);
    free(host);
    free(port);
    free(own_host);
    free(own_port);
    return error;
}

/* ---- running ---- */

static struct error *run(struct command *command)
{
    const struct logger *logger = NULL;
    const struct logging_options log = {.outputs = "stderr", .level = LOG_INFO};
    struct loop *loop = loop_new();
    struct forwarder *forwarder = NULL;
    struct forwarder_config config = {
        .loop = loop,
        .listen_address = flag_string(command->flags, "listen-addr"),
        .retry_delay = flag_int(command->flags, "retry-delay"),
        .targets = command->targets,
        .target_count = command->target_count,
    };
    const char *addresses[FORWARDER_TARGETS_MAX];
    TRY(logging_open(&log, &logger));
    config.logger = logger;
    if (config.retry_delay <= 0) config.retry_delay = 300 * SECOND;
    TRY(forwarder_new(&config, &forwarder));
    error_free(notify_ready(getenv("NOTIFY_SOCKET")));
    for (size_t i = 0; i < command->target_count; i++) addresses[i] = command->targets[i].address;
    log_info(logger, "ready to proxy client requests",
             LOG_STRINGS("endpoints", addresses, command->target_count));
    loop_run(loop); /* returns only if a signal ends the process */
    return NULL;
}

static struct error *forward(struct arena *memory, const struct flag_set *set)
{
    struct command command = {.memory = memory, .flags = set};
    TRY(find_targets(&command));
    if (command.target_count == 0) return error_new(ERROR_INVALID, "no endpoints found");
    for (size_t i = 0; i < command.target_count; i++) TRY(check_target(&command, command.targets[i].address));
    return run(&command);
}

const struct start_command forwarder_command = {"gateway", "gateway", flags, forward};
