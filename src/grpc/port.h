/* port: serves gRPC and HTTP on the same listening port.
 *
 * It inspects the start of each connection and passes it to the right server. On plain text, the HTTP/2
 * preface leads to gRPC, and a method followed by a blank to HTTP/1; anything else is closed. On TLS, ALPN
 * "h2" leads to HTTP/2, where requests with content-type application/grpc* are gRPC and all others go to the
 * HTTP router. Without "h2" it is HTTP/1. The port itself decides whether the handshake may select "h2", so
 * it never agrees to a protocol for which it has no server.
 *
 * At most PORT_HANDSHAKES_MAX connections can be in their TLS handshake at a time. A further connection
 * closes the oldest handshake of the host and program that have the most (net/connection_slots.h), so that no
 * client can lock out others.
 *
 * A port with an early_router is not open yet. It holds connections without answering until port_open. The
 * exception is early probes (net/early_probe.h), whose HTTP requests go to the early_router. */
#ifndef GRPC_PORT_H
#define GRPC_PORT_H

#include "base/list.h"
#include "base/shares.h"
#include "grpc/grpc_server.h"
#include "http/http1.h"
#include "net/transport.h"

struct tls;

enum { PORT_HANDSHAKES_MAX = 1024 };

/* Borrowed until one turn of the loop after port_close. The servers and the router must belong to the
 * connection's loop. */
struct port {
    struct grpc_server *grpc;  /* NULL: no gRPC on this port, and no HTTP/2 */
    struct http1_server *http; /* NULL: no HTTP/1 */
    const struct http_router *router;
    const struct http_router *early_router; /* NULL: the port is open */
    const struct tls *tls;                  /* NULL: plain text only */
    bool plain_too;              /* with TLS: also accept plain text, recognized by the first byte */
    int64_t first_bytes_timeout; /* ns to recognize the protocol; 0: 5 minutes. TLS has its own limit */
    /* Private to port.c; initially zero. */
    LIST_HEAD(, sniffer) sniffers;
    struct shares handshakes;
};

/* Takes ownership of a new transport that has not been started. */
void port_accept(struct port *port, struct transport *transport);
/* Serves the connections that are held, and all that follow. */
void port_open(struct port *port);
/* Closes the connections whose protocol is not known yet. Call it before closing the servers. */
void port_close(struct port *port);

#endif
