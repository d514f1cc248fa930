/* Compares the addresses of a configuration with each other, and with this host. */
#include "server/config_check.h"

#include "base/array.h"
#include "net/address.h"
#include "server/server_internal.h"

#include <errno.h>
#include <stdlib.h>
#include <unistd.h>

enum role { PEER, CLIENT, HTTP, METRICS, ROLES };

static const char *const flags[ROLES] = {"--listen-peer-urls", "--listen-client-urls",
                                         "--listen-client-http-urls", "--listen-metrics-urls"};

/* A TCP address from one of the options. */
struct place {
    enum role role;
    const char *url, *address, *host, *port;
};

struct places {
    struct place *items;
    size_t count;
};

static void add_places(struct places *places, enum role role, const char *list, struct arena *arena)
{
    struct cluster_urls urls = {0};
    struct cluster_url url;
    error_free(cluster_urls_parse(list, &urls));
    for (size_t i = 0; i < urls.count; i++) {
        if (!call_succeeds(cluster_url_parse(bytes_from_string(urls.items[i]), &url)) ||
            cluster_url_is_socket(&url))
            continue;
        char *address = ports_address_of(&url), *host = NULL, *port = NULL;
        if (call_succeeds(address_split(address, &host, &port)) && strcmp(port, "0") != 0)
            ARRAY_ADD_IN(arena, places->items, places->count,
                         (struct place){role, arena_strdup(arena, urls.items[i]),
                                        arena_strdup(arena, address), arena_strdup(arena, host),
                                        arena_strdup(arena, port)});
        free(address);
        free(host);
        free(port);
    }
    cluster_urls_deinit(&urls);
}

/* Returns the errno of a bind, or 0. The socket never listens, so with SO_REUSEADDR it is in nobody's way. */
static int try_bind(const struct place *place)
{
    struct sockaddr_storage address;
    socklen_t size;
    if (!address_numeric(place->host, place->port, &address, &size)) return 0;
    int probe = socket(address.ss_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (probe < 0) return 0;
    bool is_bound = setsockopt(probe, SOL_SOCKET, SO_REUSEADDR, &(int){1}, sizeof(int)) == 0 &&
                    bind(probe, (struct sockaddr *)&address, size) == 0;
    int failure = is_bound ? 0 : errno;
    close(probe);
    return failure;
}

static struct error *check_listener(struct config_check *check, const struct place *first,
                                    const struct place *place)
{
    for (const struct place *other = first; other < place; other++) {
        bool is_shared = other->role == place->role && strcmp(other->address, place->address) == 0;
        if (!is_shared && ports_overlap(other->address, place->address))
            return error_new(ERROR_INVALID, "%s needs the same port as %s in %s", place->url, other->url,
                             flags[other->role]);
    }
    int failure = try_bind(place);
    if (failure == EADDRINUSE && place->role == PEER) check->running_at = place->url;
    return failure == EADDRNOTAVAIL ? error_new(ERROR_INVALID, "%s is no address of this host", place->host)
                                    : NULL;
}

static struct error *check_advertised(const struct places *listeners, const struct place *advertised)
{
    struct sockaddr_storage address;
    bool is_name = !address_numeric(advertised->host, advertised->port, &address, &(socklen_t){0});
    for (size_t i = 0; i < listeners->count; i++) {
        const struct place *place = &listeners->items[i];
        bool fits = is_name ? strcmp(place->port, advertised->port) == 0
                            : ports_overlap(place->address, advertised->address);
        if (fits && place->role == advertised->role &&
            security_is_asked(place->url) == security_is_asked(advertised->url))
            return NULL;
    }
    return error_new(ERROR_INVALID, "it lacks the advertised %s, which works only behind a proxy or NAT",
                     advertised->url);
}

void config_check_ports(struct config_check *check)
{
    const struct options *options = check->options;
    const char *const lists[ROLES] = {options->listen_peer_urls, options->listen_client_urls,
                                      options->listen_client_http_urls, options->listen_metrics_urls};
    struct places listeners = {0}, advertised = {0};
    for (enum role role = 0; role < ROLES; role++) add_places(&listeners, role, lists[role], check->arena);
    for (size_t i = 0; i < listeners.count; i++)
        config_check_expect(check, flags[listeners.items[i].role],
                            check_listener(check, listeners.items, &listeners.items[i]));

    add_places(&advertised, PEER, options->initial_advertise_peer_urls, check->arena);
    add_places(&advertised, CLIENT, options->advertise_client_urls, check->arena);
    for (size_t i = 0; i < advertised.count; i++)
        config_check_warn(check, flags[advertised.items[i].role],
                          check_advertised(&listeners, &advertised.items[i]));
}
