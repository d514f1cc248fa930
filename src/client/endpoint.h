/* endpoint: parses the address of a server in the forms that users write.
 *
 *   host:port  [v6]:port         TCP
 *   http://host:port[/path]      TCP without TLS; the path is ignored
 *   https://host:port            TCP with TLS
 *   unix:path  unix://path       a unix socket; unix:///path is absolute
 *   unixs:path                   a unix socket with TLS
 *   file://path                  stored data, which this process serves to itself (client_options.dial_file)
 *
 * The scheme ignores case.
 */
#ifndef CLIENT_ENDPOINT_H
#define CLIENT_ENDPOINT_H

#include "base/buf.h"

enum endpoint_tls {
    ENDPOINT_TLS_IF_CONFIGURED, /* no scheme, or unix: */
    ENDPOINT_TLS_NEVER,         /* http: */
    ENDPOINT_TLS_ALWAYS,        /* https:, unixs: */
};

struct endpoint {
    char *text;        /* as written, without surrounding blanks; for output */
    char *address;     /* for net/transport.h: "host:port" or "unix:path" */
    char *server_name; /* expected in the certificate: the host, or the socket's file name without a port */
    enum endpoint_tls tls;
};

#define ENDPOINT_FILE "file://"
/* The path in an endpoint that names a file; otherwise NULL. */
const char *endpoint_file(const char *text);

/* Returns false for an empty or blank text; there is nothing to free then. Otherwise free the endpoint with
 * endpoint_deinit. As in etcd's client, any other text is accepted; connecting to a meaningless one fails. */
bool endpoint_parse(const char *text, struct endpoint *endpoint) __attribute__((warn_unused_result));
void endpoint_deinit(struct endpoint *endpoint);

#endif
