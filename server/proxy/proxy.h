/* proxy: `etcd grpc-proxy start`, which serves many clients with few connections and watches on the members.
 *
 *     clients ─▶ gRPC server ─▶ forward        forwards a call by its method's row in api/methods.def
 *                            ─▶ watch_session  shares one watch among clients of the same range (feed.h)
 *                            ─▶ renewals       shares one stream among all lease renewals
 *                                                 └─▶ src/client ─▶ members
 *
 * A call goes to any member that is up, with the token that the client sent. The client receives the member's
 * response, or the member's error with its code. (etcd's own proxy changes most error codes to Unknown.)
 * Serializable reads may be answered from a cache (read_cache.h), and with --experimental-leasing-prefix
 * linearizable ones, too (leasing.h).
 *
 * Everything runs on the thread of one loop.
 */
#ifndef SERVER_PROXY_PROXY_H
#define SERVER_PROXY_PROXY_H

#include "base/start_command.h"
#include "client/client.h"

struct tls;

/* The proxy borrows everything as long as it runs. An unset string is "", not NULL. */
struct proxy_config {
    struct client_options members;
    int64_t sync_interval; /* time between updates of the endpoints from the member list; 0: never */
    const char *listen_address;
    const struct tls *tls;       /* for client connections; NULL: plain text */
    const char *metrics_address; /* a second address, for HTTP only */
    bool metrics_are_secure;
    const char *prefix;            /* --namespace (keyspace.h) */
    const char *leasing_prefix;    /* --experimental-leasing-prefix (leasing.h) */
    const char *advertise_address; /* --advertise-client-url (registry.h) */
    const char *resolver_prefix;
    int64_t resolver_ttl; /* seconds */
    bool keeps_order;     /* a read never returns an older revision than a read before it */
    bool enable_pprof;
    bool logs_calls;
    uint32_t max_concurrent_streams;
    int64_t keepalive_min_time, keepalive_interval, keepalive_timeout; /* for client connections */
    const struct logger *logger;
};

/* Listens and serves until a signal ends the process. It returns only when the start fails. */
struct error *proxy_run(const struct proxy_config *config) __attribute__((warn_unused_result));

/* The command line of `etcd grpc-proxy`. */
extern const struct start_command proxy_command;

#endif
