#include "http/web_pages.h"

#include "base/buf.h"
#include "base/url.h"
#include "net/transport.h"

#include <arpa/inet.h>
#include <string.h>
#include <strings.h>

/* ---- lists and names ---- */

static bool is_same_name(struct bytes one, struct bytes other)
{
    if (one.size != other.size) return false;
    return one.size == 0 || strncasecmp((const char *)one.data, (const char *)other.data, one.size) == 0;
}

/* Moves the first item out of *list. Returns false if there is none. */
static bool next_item(const char **list, struct bytes *item)
{
    if (*list == NULL || **list == '\0') return false;
    *item = bytes_of(*list, strcspn(*list, ","));
    *list += item->size;
    *list += **list == ',';
    return true;
}

static bool is_listed(const char *list, struct bytes wanted)
{
    for (struct bytes item; next_item(&list, &item);)
        if (bytes_equal(item, wanted)) return true;
    return false;
}

/* Removes the port from "host:2379" or "[::1]:2379", and also the brackets. */
static struct bytes without_port(struct bytes host)
{
    if (host.size == 0) return host; /* HTTP/1.0 requests have no Host header */
    const uint8_t *bracket = host.data[0] == '[' ? bytes_find_byte(host, ']') : NULL;
    if (bracket != NULL) return bytes_of(host.data + 1, (size_t)(bracket - host.data) - 1);
    return bytes_before(host, ':');
}

static bool is_advertised(const char *urls, struct bytes host)
{
    for (struct bytes url; next_item(&urls, &url);)
        if (is_same_name(url_split(url).host, host)) return true;
    return false;
}

/* Whether a stranger could own this host in the public DNS. That rules out addresses, and names such as localhost. */
static bool is_domain_name(struct bytes host)
{
    char text[INET_ADDRSTRLEN] = "";
    struct in_addr address;
    if (host.size < sizeof(text)) bytes_copy(text, host);
    bool is_address = bytes_find_byte(host, ':') != NULL || inet_pton(AF_INET, text, &address) == 1;
    return !is_address && bytes_find_byte(host, '.') != NULL;
}

/* ---- what a request shows ---- */

struct bytes web_pages_host(const struct http_exchange *exchange)
{
    return without_port(http_request(exchange)->host);
}

/* With TLS, the browser has checked the name against the server's certificate. */
static bool may_be_rebound(const struct web_pages *pages, const struct http_exchange *exchange)
{
    struct bytes host = web_pages_host(exchange);
    bool is_ours = is_listed(pages->hosts, host) || is_advertised(pages->advertised_urls, host);
    return !is_ours && is_domain_name(host) && !transport_is_secure(http_exchange_transport(exchange));
}

static bool has_agent_of_browser(const struct http_exchange *exchange)
{
    struct bytes agent;
    return http_request_header(exchange, "user-agent", &agent) &&
           bytes_starts_with(agent, BYTES_LITERAL("Mozilla/"));
}

static bool is_from_loopback(const struct http_exchange *exchange)
{
    static const char *const starts[] = {"127.", "[::1]", "[::ffff:127."};
    struct bytes peer = bytes_from_string(http_exchange_peer(exchange));
    for (size_t i = 0; i < sizeof(starts) / sizeof(starts[0]); i++)
        if (bytes_starts_with(peer, bytes_from_string(starts[i]))) return true;
    return false;
}

static bool is_from_foreign_page(const struct web_pages *pages, const struct http_exchange *exchange)
{
    struct bytes origin = BYTES_EMPTY, protocol;
    (void)http_request_header(exchange, "origin", &origin);
    if (web_pages_allow_origin(pages, origin)) return false;
    if (origin.size > 0 && !is_same_name(url_split(origin).authority, http_request(exchange)->host))
        return true;
    if (!may_be_rebound(pages, exchange)) return false;

    /* Browsers leave out the Origin only in a GET or HEAD. Remote monitors often call themselves browsers, and must pass. */
    bool only_reads = http_method_is(exchange, "GET") || http_method_is(exchange, "HEAD");
    if (origin.size == 0) return only_reads && has_agent_of_browser(exchange) && is_from_loopback(exchange);
    bool is_websocket =
        http_method_is(exchange, "GET") && http_request_header(exchange, "upgrade", &protocol);
    return !is_websocket || has_agent_of_browser(exchange) || is_from_loopback(exchange);
}

/* ---- decisions ---- */

bool web_pages_allow_host(const struct web_pages *pages, const struct http_exchange *exchange)
{
    return transport_is_secure(http_exchange_transport(exchange)) ||
           is_listed(pages->hosts, BYTES_LITERAL("*")) || is_listed(pages->hosts, web_pages_host(exchange));
}

/* --cors needs a port, but browsers leave out the scheme's own. */
bool web_pages_allow_origin(const struct web_pages *pages, struct bytes origin)
{
    if (is_listed(pages->origins, BYTES_LITERAL("*"))) return true;
    if (origin.size == 0) return false;

    struct buf with_port = {0};
    buf_append_bytes(&with_port, origin);
    buf_append_string(&with_port, bytes_starts_with(origin, BYTES_LITERAL("https:")) ? ":443" : ":80");
    bool is_allowed = is_listed(pages->origins, origin) || is_listed(pages->origins, buf_bytes(&with_port));
    buf_deinit(&with_port);
    return is_allowed;
}

bool web_pages_admit(const struct web_pages *pages, struct http_exchange *exchange)
{
    static const struct web_pages none;
    if (!is_from_foreign_page(pages != NULL ? pages : &none, exchange)) return true;

    struct bytes origin;
    const char *text = "this port does not serve web pages; to open it in a browser, use its IP address";
    if (pages != NULL && http_request_header(exchange, "origin", &origin))
        text = "web pages of this origin may not use the member; to allow them, start it with "
               "--cors=SCHEME://HOST:PORT";
    else if (pages != NULL)
        text = "browsers may not use the member under this host name; use its IP address, or list all its "
               "names in "
               "--host-whitelist";
    http_error(exchange, 403, text);
    return false;
}
