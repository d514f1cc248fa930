/* tunnel: connections through a proxy.
 *
 * There are three kinds of proxies: HTTP, HTTP with TLS (https://), and SOCKS5. An HTTP proxy connects to the
 * target after a CONNECT request; with SOCKS5 (RFC 1928, 1929) the proxy also resolves the target's name.
 */
#ifndef NET_TUNNEL_H
#define NET_TUNNEL_H

#include "base/buf.h"
#include "net/transport.h"

enum tunnel_kind { TUNNEL_NONE, TUNNEL_HTTP, TUNNEL_HTTPS, TUNNEL_SOCKS5 };

/* Owns its strings. */
struct tunnel_proxy {
    enum tunnel_kind kind;
    char *address;            /* "host:port" */
    char *user, *password;    /* NULL: no login */
    bool is_for_tunnels_only; /* even plain HTTP requests go through a tunnel, instead of being forwarded */
};

struct tunnel_proxy tunnel_proxy_copy(const struct tunnel_proxy *proxy);
void tunnel_proxy_deinit(struct tunnel_proxy *proxy);
/* Appends the Proxy-Authorization header for an HTTP proxy, if there is a login. */
void tunnel_authorize(struct buf *head, const struct tunnel_proxy *proxy);

/* Returns the error, of the kind ERROR_PROXY, for a proxy that has given no connection to `target`. */
struct error *tunnel_error(const struct tunnel_proxy *proxy, const char *target, const char *reason)
    __attribute__((returns_nonnull, warn_unused_result));

/* Turns the failure to connect to the proxy itself into an error of that kind, and returns it. */
struct error *tunnel_blame_proxy(struct error *error, const char *target)
    __attribute__((returns_nonnull, warn_unused_result));

/*
 * Asks the proxy at the other end of `transport` to connect to `target` ("host:port"). The transport must not be
 * started yet. `proxy` and `target` are copied. `done` is called once, later, with either a tunnel_error or the open
 * transport, whose next bytes come from the target. `done` owns what it receives, and must set the transport's
 * handler before it returns.
 */
struct tunnel;
struct tunnel *tunnel_open(struct transport *transport, const struct tunnel_proxy *proxy, const char *target,
                           void (*done)(void *context, struct transport *transport, struct error *error),
                           void *context) __attribute__((returns_nonnull));
/* Closes the transport, so that `done` is not called. Allowed only before `done` has been called. */
void tunnel_cancel(struct tunnel *tunnel);

#endif
