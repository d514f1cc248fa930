/* handshake: reads the certificate that a port shows in a TLS handshake. Nothing else is sent.
 *
 * A server shows its certificate before it judges the client's, so this works where the port then refuses us. */
#ifndef TOOLS_TRIAGE_COLLECT_HANDSHAKE_H
#define TOOLS_TRIAGE_COLLECT_HANDSHAKE_H

#include "net/transport.h"

/* The server name of a handshake that has no client certificate to offer. etcd logs it with the rejected connection,
 * which tells operators, and our reader of logs, that no client has failed. */
#define HANDSHAKE_SERVER_NAME "etcdctl-diagnose.invalid"

struct handshake;

struct handshake_options {
    const char *address;                       /* as for transport_connect */
    const struct transport_security *security; /* borrowed until the end */
    const char *server_name;                   /* copied */
    int64_t timeout;                           /* nanoseconds, for connecting and the handshake together */
    /* Called once, from the loop, unless the handshake is canceled. `why` is NULL if a certificate was shown. */
    void (*done)(void *context, struct validity shown, const char *why);
    void *context;
};

/* The result is valid until `done` is called. */
struct handshake *handshake_start(struct loop *loop, const struct handshake_options *options)
    __attribute__((returns_nonnull));
void handshake_cancel(struct handshake *handshake);

#endif
