/* url: splits a URL into its parts, where Go's net/url does. Callers decide which parts they require or refuse.
 *
 *     https://me:secret@[::1]:2379/v2/keys?wait=true#top
 *     scheme  login     host  port path
 *                       └authority┘└───── target ───┘
 */
#ifndef BASE_URL_H
#define BASE_URL_H

#include "base/bytes.h"

/* The parts point into the text, and are empty if it lacks them. */
struct url {
    struct bytes scheme, login, authority, port, path, target;
    struct bytes host;   /* without the brackets of an IPv6 address */
    struct bytes socket; /* the name of the file, if is_socket */
    bool has_port;       /* there is a colon after the host */
    bool is_socket;      /* the scheme is unix or unixs, which need no "//" */
    bool is_secure;      /* the scheme is https or unixs */
};

/* Accepts any text. One without a scheme, such as "host:2379", begins with the authority. */
struct url url_split(struct bytes text);
/* `scheme` is in lower case; the URL's may be in any. */
bool url_has_scheme(const struct url *url, const char *scheme);
/* Returns a copy of a host or "host:port" in which the "%25" before an IPv6 zone is decoded to "%", for getaddrinfo. A
 * bare "%" is accepted too. */
char *url_host_unescape(struct bytes host) __attribute__((returns_nonnull, warn_unused_result));

#endif
