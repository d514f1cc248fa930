/* Compares the advertised URLs with the addresses that the member would listen on. */
#include "server/config_check.h"

#include "net/address.h"
#include "server/server_internal.h"

#include <stdlib.h>

/* Whether the member would listen at the advertised URL `text`. A host name may resolve to any address, so it
 * matches every address with the same port. */
static bool has_listener(const struct config_check *check, const char *text, bool is_for_peers)
{
    struct cluster_url url;
    if (!call_succeeds(cluster_url_parse(bytes_from_string(text), &url)) || cluster_url_is_socket(&url))
        return true;
    const char *port = arena_string(check->arena, url.port);
    bool is_name = !address_numeric(arena_string(check->arena, url.host), port, &(struct sockaddr_storage){0},
                                    &(socklen_t){0});
    char *address = is_name ? mem_printf("0.0.0.0:%s", port) : ports_address_of(&url);
    enum protection wrong = security_is_asked(text) ? PROTECTION_NONE : PROTECTION_TLS;

    bool is_found = false;
    for (size_t i = 0; i < check->server->bound_count; i++) {
        const struct bound *bound = &check->server->bound[i];
        bool has_role = is_for_peers ? bound->traffic == TRAFFIC_PEER : bound->traffic >= TRAFFIC_GRPC_HTTP;
        is_found |= has_role && bound->protection != wrong && ports_overlap(bound->address, address);
    }
    free(address);
    return is_found;
}

static void check_advertised(struct config_check *check, const char *list, bool is_for_peers)
{
    for (struct bytes rest = bytes_from_string(list); rest.size > 0;) {
        const char *url = arena_string(check->arena, bytes_split(&rest, ','));
        if (!has_listener(check, url, is_for_peers))
            config_check_warn(check, is_for_peers ? "--listen-peer-urls" : "--listen-client-urls",
                              error_new(ERROR_INVALID,
                                        "it lacks the advertised %s, which works only behind a proxy or NAT",
                                        url));
    }
}

void config_check_ports(struct config_check *check)
{
    check_advertised(check, check->options->initial_advertise_peer_urls, true);
    check_advertised(check, check->options->advertise_client_urls, false);
}
