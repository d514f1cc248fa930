/* url: addresses of members, parsed and sorted like in etcd.
 *
 * http and https addresses have the form scheme://host:port without a path. unix and unixs addresses name a
 * socket. The scheme is stored in lower case. Lists are sorted as text. Host names are not resolved here.
 */
#ifndef CLUSTER_URL_H
#define CLUSTER_URL_H

#include "base/buf.h"
#include "base/error.h"

/* A list of strings, which it owns. Zero-initialised means empty. */
struct cluster_urls {
    char **items;
    size_t count;
};

void cluster_urls_deinit(struct cluster_urls *urls);
void cluster_urls_append(struct cluster_urls *urls, struct bytes url);
/* `to` must be initialised; its old content is released. */
void cluster_urls_copy(struct cluster_urls *to, const struct cluster_urls *from);
void cluster_urls_sort(struct cluster_urls *urls);
bool cluster_urls_equal(const struct cluster_urls *a, const struct cluster_urls *b);
bool cluster_urls_contain(const struct cluster_urls *urls, const char *url);
/* Appends the URLs, separated by commas. */
void cluster_urls_join(struct buf *out, const struct cluster_urls *urls);

/* The parts of an address. They point into the parsed text. */
struct cluster_url {
    struct bytes scheme; /* in lower case, a static string */
    struct bytes host;   /* unix: the part between // and the path, usually empty */
    struct bytes port;
    struct bytes path;
    struct bytes socket; /* unix: host, port and path together, which are the name of the file */
};
enum { CLUSTER_URL_MAX = 4096 }; /* bytes */

/* Returns ERROR_INVALID with etcd's text, such as `URL must not contain a path: http://a:1/x`. */
struct error *cluster_url_parse(struct bytes text, struct cluster_url *url)
    __attribute__((warn_unused_result));
/* Whether the URL names a socket file. It does even if it looks like a port: unix://localhost:2379 is the file
 * "localhost:2379" in the working directory. */
bool cluster_url_is_socket(const struct cluster_url *url);
/* The address to connect to, without user or query: "host:port", "[v6]:port" or "unix:PATH". New string. */
char *cluster_url_address(const struct cluster_url *url) __attribute__((returns_nonnull));
/* Trims and checks all URLs, appends them to `urls` and sorts it. The list must not be empty. */
struct error *cluster_urls_check(const char *const *texts, size_t count, struct cluster_urls *urls)
    __attribute__((warn_unused_result));
/* The same for a comma-separated list, as in a flag. */
struct error *cluster_urls_parse(const char *list, struct cluster_urls *urls)
    __attribute__((warn_unused_result));
/* Checks an address to listen on. The host must be an IP address or `localhost`; otherwise the error is
 * `expected IP in URL for binding (URL)`. */
struct error *cluster_url_check_bind(const char *url) __attribute__((warn_unused_result));

#endif
