/* route: decides whether a client reaches an endpoint through a proxy.
 *
 * As in etcd's client, that is the proxy in HTTPS_PROXY, with or without TLS, and net/proxy_environment.h has the
 * exceptions. The proxy is asked for a tunnel in plain text, even if its URL begins with https://.
 *
 * A client that starts from a member found on this host (client_options.is_found_here) uses no proxy, not even for the
 * other members: the user has asked for none of them by an address that NO_PROXY could list.
 */
#ifndef CLIENT_ROUTE_H
#define CLIENT_ROUTE_H

#include "net/tunnel.h"

struct client;
struct client_options;
struct endpoint;

/* Fails if an endpoint needs a proxy whose login would be exposed: its URL promises TLS, which is not used. */
struct error *route_check(const struct client_options *options) __attribute__((warn_unused_result));
/* The proxy for the endpoint, for gRPC and HTTP alike. Free it with tunnel_proxy_deinit. */
struct tunnel_proxy route_proxy(const struct client *client, const struct endpoint *endpoint);
/* The same, for a caller that has only the options of a client. */
struct tunnel_proxy route_proxy_of_options(const struct client_options *options,
                                           const struct endpoint *endpoint);

#endif
