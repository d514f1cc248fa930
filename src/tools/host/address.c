/* Parses URLs, and decides which addresses belong to this host. */
#include "base/cstring.h"
#include "base/url.h"
#include "tools/host/host_internal.h"
#include "tools/logs/scan.h"

#include <arpa/inet.h>
#include <ifaddrs.h>
#include <limits.h>
#include <net/if.h>
#include <netdb.h>
#include <stdio.h>
#include <unistd.h>

struct host_url host_url_parse(struct arena *arena, const char *text)
{
    const struct url url = url_split(bytes_from_string(text));
    return (struct host_url){.scheme = arena_string(arena, url.scheme),
                             .name = arena_string(arena, url.is_socket ? url.socket : url.host),
                             .port = url.is_socket ? "" : arena_string(arena, url.port),
                             .is_secure = url.is_secure,
                             .is_socket = url.is_socket};
}

const char *host_url_text(struct arena *arena, const struct host_url *url)
{
    if (url->is_socket) return arena_printf(arena, "%s://%s", url->scheme, url->name);
    return arena_printf(arena, strchr(url->name, ':') != NULL ? "%s://[%s]:%s" : "%s://%s:%s", url->scheme,
                        url->name, url->port);
}

bool host_is_wildcard(const char *name)
{
    return name[0] == 0 || strcmp(name, "0.0.0.0") == 0 || strcmp(name, "::") == 0;
}

bool host_is_loopback(const char *name)
{
    struct in_addr address;
    return strcasecmp(name, "localhost") == 0 || strcmp(name, "::1") == 0 ||
           (inet_pton(AF_INET, name, &address) == 1 && ntohl(address.s_addr) >> 24 == IN_LOOPBACKNET);
}

static struct bytes bytes_of_address(const struct sockaddr *address)
{
    if (address == NULL) return BYTES_EMPTY;
    if (address->sa_family == AF_INET)
        return bytes_of(&((const struct sockaddr_in *)(const void *)address)->sin_addr,
                        sizeof(struct in_addr));
    if (address->sa_family != AF_INET6) return BYTES_EMPTY;
    return bytes_of(&((const struct sockaddr_in6 *)(const void *)address)->sin6_addr,
                    sizeof(struct in6_addr));
}

static bool is_own_address(const struct ifaddrs *links, const struct sockaddr *address)
{
    struct bytes wanted = bytes_of_address(address);
    if (wanted.size == sizeof(struct in_addr) && wanted.data[0] == IN_LOOPBACKNET) return true;
    for (; links != NULL; links = links->ifa_next)
        if (bytes_equal(bytes_of_address(links->ifa_addr), wanted)) return true;
    return false;
}

bool host_is_own(const char *name)
{
    if (host_is_loopback(name) || (name[0] != 0 && host_is_wildcard(name))) return true;
    struct addrinfo *found;
    struct ifaddrs *links = NULL;
    if (getaddrinfo(name, NULL, &(struct addrinfo){.ai_socktype = SOCK_STREAM}, &found) != 0) return false;
    bool is_own = getifaddrs(&links) == 0;
    for (const struct addrinfo *at = found; at != NULL && is_own; at = at->ai_next)
        is_own = is_own_address(links, at->ai_addr);
    freeifaddrs(links);
    freeaddrinfo(found);
    return is_own;
}

void host_add_own_names(struct arena *arena, struct words *names)
{
    char name[HOST_NAME_MAX + 1] = "";
    struct ifaddrs *links;
    if (getifaddrs(&links) != 0) return;
    for (const struct ifaddrs *link = links; link != NULL; link = link->ifa_next) {
        struct bytes address = bytes_of_address(link->ifa_addr);
        if (address.size > 0 &&
            inet_ntop(link->ifa_addr->sa_family, address.data, name, sizeof(name)) != NULL)
            words_add(names, arena, bytes_from_string(name));
    }
    freeifaddrs(links);
    if (gethostname(name, sizeof(name) - 1) == 0) words_add(names, arena, bytes_from_string(name));
}

/* Whether a container runtime made this network interface. On any other interface, a neighbouring address may
 * be another machine's. */
static bool leads_to_containers(const char *link)
{
    return SCAN_OVER_ANY(link, "docker", "br", "cni", "podman", "lxc", "lxd", "veth", "nerdctl") != NULL;
}

bool host_is_container_address(const char *address)
{
    struct in_addr wanted, own, mask;
    struct ifaddrs *links;
    bool is_attached = false;
    if (inet_pton(AF_INET, address, &wanted) != 1 || getifaddrs(&links) != 0) return false;
    for (const struct ifaddrs *link = links; link != NULL && !is_attached; link = link->ifa_next) {
        struct bytes its = bytes_of_address(link->ifa_addr), bits = bytes_of_address(link->ifa_netmask);
        if (its.size != sizeof(own) || bits.size != sizeof(mask) || !leads_to_containers(link->ifa_name))
            continue;
        memcpy(&own, its.data, sizeof(own));
        memcpy(&mask, bits.data, sizeof(mask));
        is_attached = own.s_addr != wanted.s_addr && ((own.s_addr ^ wanted.s_addr) & mask.s_addr) == 0;
    }
    freeifaddrs(links);
    return is_attached;
}

static bool is_same_name(const char *a, const char *b)
{
    bool has_localhost = strcasecmp(a, "localhost") == 0 || strcasecmp(b, "localhost") == 0;
    const char *other = strcasecmp(a, "localhost") == 0 ? b : a;
    return strcasecmp(a, b) == 0 ||
           (has_localhost && (strcmp(other, "127.0.0.1") == 0 || strcmp(other, "::1") == 0));
}

/* Whether a connection to `wanted` reaches the member at `url`, which it listens at or advertises. */
static bool reaches(const struct host_member *member, const struct host_url *url, bool is_advertised,
                    const struct host_url *wanted)
{
    bool has_name = is_same_name(url->name, wanted->name);
    if (strcmp(url->port, wanted->port) != 0) return false;
    if (url->is_socket) return strcmp(url->name, wanted->name) == 0;
    if (member->has_own_network) return has_name && host_is_container_address(url->name);
    if (host_is_wildcard(url->name)) return host_is_own(wanted->name);
    return has_name && (!is_advertised || host_is_own(wanted->name));
}

static bool listens_at(const struct host_member *member, enum host_setting setting, struct arena *arena,
                       const struct host_url *wanted)
{
    struct words urls = host_setting_list(member, setting, arena);
    for (size_t i = 0; i < urls.count; i++) {
        struct host_url url = host_url_parse(arena, word_string(&urls, i));
        if (reaches(member, &url, setting == HOST_ADVERTISE_URLS, wanted)) return true;
    }
    return false;
}

const struct host_member *host_member_at(const struct host *host, const char *endpoint, const char *name,
                                         const char *peer_url)
{
    struct arena *arena = arena_new();
    struct host_url client = host_url_parse(arena, endpoint), peer = host_url_parse(arena, peer_url);
    char here[PATH_MAX];
    if (client.is_socket && client.name[0] != '/' && getcwd(here, sizeof(here)) != NULL)
        client.name = arena_printf(arena, "%s/%s", here, client.name);

    const struct host_member *found = NULL;
    for (size_t i = 0; i < host->count && found == NULL; i++) {
        const struct host_member *member = &host->members[i];
        bool has_name = name[0] == 0 || strcmp(member->settings[HOST_NAME], name) == 0;
        bool has_client = endpoint[0] != 0 && has_name &&
                          (listens_at(member, HOST_LISTEN_URLS, arena, &client) ||
                           listens_at(member, HOST_ADVERTISE_URLS, arena, &client));
        /* Ignore a loopback peer URL: a member on another host may call itself localhost, too. */
        bool has_peer = peer_url[0] != 0 && !host_is_loopback(peer.name) &&
                        listens_at(member, HOST_PEER_URLS, arena, &peer);
        if (has_client || has_peer) found = member;
    }
    arena_free(arena);
    return found;
}
