/* web_pages: keeps web pages away from the HTTP ports.
 *
 * A browser lets any page send requests to any address, localhost included. CORS hides only the response, and does not
 * cover websockets. So the request itself is refused, by its Origin header, which a page cannot forge.
 *
 * With DNS rebinding, a page makes its own host name resolve to this server, so that Origin and Host agree. But some
 * websocket libraries also send their target as the Origin, and programs use host names that the server has never heard
 * of. An unknown name is therefore refused only together with another sign of a browser. */
#ifndef HTTP_WEB_PAGES_H
#define HTTP_WEB_PAGES_H

#include "http/http.h"

/* What the operator has allowed. Each is a list separated by commas; NULL is the same as empty. */
struct web_pages {
    const char *origins;         /* --cors; "*": all */
    const char *hosts;           /* --host-whitelist; "*": all */
    const char *advertised_urls; /* --advertise-client-urls */
};

/* Whether --host-whitelist allows the request. It does not apply to TLS. */
bool web_pages_allow_host(const struct web_pages *pages, const struct http_exchange *exchange);
/* Whether --cors allows pages of this origin. */
bool web_pages_allow_origin(const struct web_pages *pages, struct bytes origin);
/* Returns true, unless the request comes from a page that is not allowed; then it responds with 403. `pages` is NULL for
 * a port that is never meant for pages. */
bool web_pages_admit(const struct web_pages *pages, struct http_exchange *exchange);
/* The request's Host header, without port and brackets. */
struct bytes web_pages_host(const struct http_exchange *exchange);

#endif
