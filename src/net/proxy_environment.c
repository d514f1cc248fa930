#include "net/proxy_environment.h"

#include "base/buf.h"
#include "base/memory.h"
#include "base/url.h"
#include "net/address.h"

#include <arpa/inet.h>
#include <ctype.h>
#include <stdlib.h>
#include <strings.h>

/* A numeric address. IPv4 addresses are stored as IPv6, so that both can be compared in the same way. */
struct ip {
    bool is_valid, is_v4;
    uint8_t bytes[16];
};

static struct ip ip_of(const char *host)
{
    struct ip ip = {.bytes = {[10] = 0xff, [11] = 0xff}};
    ip.is_v4 = inet_pton(AF_INET, host, ip.bytes + 12) == 1;
    ip.is_valid = ip.is_v4 || inet_pton(AF_INET6, host, ip.bytes) == 1;
    return ip;
}

static bool same_bits(const struct ip *a, const struct ip *b, unsigned bits)
{
    unsigned whole = bits / 8, rest = bits % 8;
    if (memcmp(a->bytes, b->bytes, whole) != 0) return false;
    return rest == 0 || (a->bytes[whole] ^ b->bytes[whole]) >> (8 - rest) == 0;
}

static bool is_on_this_host(const char *host, const struct ip *ip)
{
    static const struct ip v4 = {.bytes = {[10] = 0xff, [11] = 0xff, [12] = 127}}, v6 = {.bytes = {[15] = 1}};
    return strcmp(host, "localhost") == 0 ||
           (ip->is_valid && (same_bits(ip, &v4, 104) || same_bits(ip, &v6, 128)));
}

/* ---- NO_PROXY ---- */

/* Whether `ip` is in the network that `item` names, such as "10.0.0.0/8". Sets *is_network to whether `item`
 * has that form. */
static bool is_in_network(char *item, const struct ip *ip, bool *is_network)
{
    char *slash = strchr(item, '/'), *end;
    *is_network = false;
    if (slash == NULL) return false;
    *slash = '\0';
    struct ip network = ip_of(item);
    unsigned long bits = strtoul(slash + 1, &end, 10);
    *slash = '/';
    if (!network.is_valid || end == slash + 1 || *end != '\0' || bits > (network.is_v4 ? 32 : 128))
        return false;
    *is_network = true;
    return ip->is_valid && ip->is_v4 == network.is_v4 &&
           same_bits(ip, &network, (unsigned)bits + (network.is_v4 ? 96 : 0));
}

/* "example.com" matches this host and all its subdomains; ".example.com" and "*.example.com" match the
 * subdomains. */
static bool is_in_domain(const char *domain, const char *host)
{
    size_t below = strlen(host), size;
    if (domain[0] == '*' && domain[1] == '.') domain++;
    size = strlen(domain);
    if (domain[0] != '.' && strcasecmp(domain, host) == 0) return true;
    if (below < size || strcasecmp(host + below - size, domain) != 0) return false;
    return domain[0] == '.' ? below > size : below > size && host[below - size - 1] == '.';
}

static bool is_excepted(char *item, const char *host, const char *port, const struct ip *ip)
{
    char *item_host = NULL, *item_port = NULL;
    bool is_network, matches = is_in_network(item, ip, &is_network);
    if (is_network) return matches;

    struct error *error = address_split(item, &item_host, &item_port);
    const char *name = error == NULL ? item_host : item;
    struct ip item_ip = ip_of(name);
    matches = error != NULL || *item_port == '\0' || strcmp(item_port, port) == 0;
    if (item_ip.is_valid)
        matches = matches && ip->is_valid && same_bits(ip, &item_ip, 128);
    else
        matches = matches && *name != '\0' && is_in_domain(name, host);

    error_free(error);
    free(item_host);
    free(item_port);
    return matches;
}

/* Whether any item of the NO_PROXY list matches the host and port. "*" matches every host. */
static bool is_in_list(const char *list, const char *host, const char *port, const struct ip *ip)
{
    char *copy = mem_strdup(list), *rest = copy, *item;
    bool found = false;
    while ((item = strsep(&rest, ",")) != NULL && !found) {
        while (isspace((unsigned char)*item)) item++;
        for (size_t size = strlen(item); size > 0 && isspace((unsigned char)item[size - 1]);)
            item[--size] = '\0';
        found = strcmp(item, "*") == 0 || (*item != '\0' && is_excepted(item, host, port, ip));
    }
    free(copy);
    return found;
}

/* ---- the proxy's own URL ---- */

static const char *variable(const char *upper, const char *lower)
{
    const char *value = getenv(upper);
    if (value == NULL || *value == '\0') value = getenv(lower);
    return value == NULL ? "" : value;
}

static char *unescaped(struct bytes text)
{
    struct buf plain = {0};
    for (size_t i = 0; i < text.size; i++) {
        char digits[3] = {0}, *end = digits;
        if (text.data[i] == '%' && i + 2 < text.size) memcpy(digits, text.data + i + 1, 2);
        unsigned long byte = strtoul(digits, &end, 16);
        bool is_escape = end == digits + 2;
        buf_append_byte(&plain, is_escape ? (uint8_t)byte : text.data[i]);
        i += is_escape ? 2 : 0;
    }
    return (char *)buf_take(&plain, NULL);
}

/* Sets the proxy's user and password from `user_info`, which is "user:password" and may be
 * percent-encoded. */
static void set_login(struct tunnel_proxy *proxy, struct bytes user_info)
{
    proxy->user = unescaped(bytes_split(&user_info, ':'));
    proxy->password = unescaped(user_info);
}

struct scheme {
    const char *name;
    enum tunnel_kind kind;
    const char *port;
};

/* Returns the scheme of a proxy URL, or NULL if it is unknown. A URL without a scheme counts as http. */
static const struct scheme *scheme_of(const char *url)
{
    static const struct scheme schemes[] = {
        {"", TUNNEL_HTTP, "80"},           {"http", TUNNEL_HTTP, "80"},        {"https", TUNNEL_HTTPS, "443"},
        {"socks5", TUNNEL_SOCKS5, "1080"}, {"socks5h", TUNNEL_SOCKS5, "1080"},
    };
    const struct url parts = url_split(bytes_from_string(url));
    for (size_t i = 0; i < sizeof(schemes) / sizeof(schemes[0]); i++)
        if (url_has_scheme(&parts, schemes[i].name)) return &schemes[i];
    return NULL;
}

const char *proxy_ignored_variable(void)
{
    if (scheme_of(variable("HTTP_PROXY", "http_proxy")) == NULL) return "HTTP_PROXY";
    return scheme_of(variable("HTTPS_PROXY", "https_proxy")) == NULL ? "HTTPS_PROXY" : NULL;
}

struct tunnel_proxy proxy_of_url(const char *url)
{
    const struct scheme *scheme = scheme_of(url);
    const struct url parts = url_split(bytes_from_string(url));
    struct tunnel_proxy proxy = {0};
    if (scheme == NULL) return proxy;

    proxy.kind = scheme->kind;
    if (parts.login.size > 0) set_login(&proxy, parts.login);
    proxy.address = mem_printf("%.*s%s%s", (int)parts.authority.size, (const char *)parts.authority.data,
                               parts.has_port ? "" : ":", parts.has_port ? "" : scheme->port);
    return proxy;
}

struct tunnel_proxy proxy_for(const char *address, bool is_secure)
{
    const char *url =
        is_secure ? variable("HTTPS_PROXY", "https_proxy") : variable("HTTP_PROXY", "http_proxy");
    struct tunnel_proxy none = {0};
    char *host = NULL, *port = NULL;
    if (*url == '\0' || address_unix_path(address) != NULL) return none;
    struct error *error = address_split(address, &host, &port);
    struct ip ip = ip_of(host == NULL ? "" : host);
    bool is_direct = error != NULL || is_on_this_host(host, &ip) ||
                     is_in_list(variable("NO_PROXY", "no_proxy"), host, port, &ip);
    error_free(error);
    free(host);
    free(port);
    return is_direct ? none : proxy_of_url(url);
}
