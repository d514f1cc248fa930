#include "client/route.h"

#include "client/internal.h"
#include "net/proxy_environment.h"

static struct tunnel_proxy configured_proxy(const struct endpoint *endpoint, bool is_found_here)
{
    if (is_found_here || endpoint_file(endpoint->text) != NULL) return (struct tunnel_proxy){0};
    return proxy_for(endpoint->address, true);
}

static bool exposes_login(const struct tunnel_proxy *proxy)
{
    return proxy->kind == TUNNEL_HTTPS && proxy->user != NULL;
}

struct error *route_check(const struct client_options *options)
{
    bool is_exposed = false;
    for (size_t i = 0; i < options->endpoint_count && !is_exposed; i++) {
        struct endpoint endpoint;
        if (!endpoint_parse(options->endpoints[i], &endpoint)) continue;
        struct tunnel_proxy proxy = configured_proxy(&endpoint, options->is_found_here);
        is_exposed = exposes_login(&proxy);
        tunnel_proxy_deinit(&proxy);
        endpoint_deinit(&endpoint);
    }
    if (!is_exposed) return NULL;
    return error_new(ERROR_INVALID, "the password in HTTPS_PROXY would be sent without TLS; to allow that, "
                                    "begin its URL with http:// instead of https://");
}

static struct tunnel_proxy proxy_to(const struct endpoint *endpoint, bool is_found_here)
{
    struct tunnel_proxy configured = configured_proxy(endpoint, is_found_here);
    struct tunnel_proxy plain = configured;
    /* route_check has not seen the endpoints that a client learns later. */
    if (exposes_login(&configured)) plain.user = plain.password = NULL;
    if (plain.kind == TUNNEL_HTTPS) plain.kind = TUNNEL_HTTP;
    plain.is_for_tunnels_only = true;

    struct tunnel_proxy proxy = tunnel_proxy_copy(&plain);
    tunnel_proxy_deinit(&configured);
    return proxy;
}

struct tunnel_proxy route_proxy(const struct client *client, const struct endpoint *endpoint)
{
    return proxy_to(endpoint, client->is_found_here);
}

struct tunnel_proxy route_proxy_of_options(const struct client_options *options,
                                           const struct endpoint *endpoint)
{
    return proxy_to(endpoint, options->is_found_here);
}
