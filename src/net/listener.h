/* listener: accepts connections on an address and distributes them among I/O loops.
 *
 * One loop accepts. Each new socket goes to the next of `loops` in turn, which receives it as a transport
 * through on_accept. An address is "host:port", "[v6]:port" or "unix:PATH"; as in Go, the hosts "0.0.0.0" and
 * "" stand for all addresses, IPv4 and IPv6. SO_REUSEADDR is set. The path of a unix socket is removed before
 * binding and on close.
 *
 * If the number of connections is limited, a new one replaces one of the heaviest client (connection_slots.h).
 */
#ifndef NET_LISTENER_H
#define NET_LISTENER_H

#include "base/error.h"
#include "base/log.h"
#include "net/connection_slots.h"
#include "net/loop.h"
#include "net/transport.h"

struct listener;

struct listener_config {
    const char *address;       /* copied */
    struct loop *const *loops; /* loops that serve the connections; copied */
    size_t loop_count;
    size_t connection_limit;        /* for this listener alone; 0: none */
    struct connection_slots *slots; /* in place of that limit, one that it shares with others; may be NULL */
    bool is_for_peers;
    int backlog;     /* 0: SOMAXCONN */
    bool reuse_port; /* share the port with other processes that also set this */
    /* Runs on the connection's loop, whose index in `loops` is `index`. The callee owns the transport, which
     * has not been started. */
    void (*on_accept)(void *context, size_t index, struct transport *transport);
    void *context;
    const struct logger *logger; /* NULL: log_discard */
};

/* Binds and listens; any thread. listener_start begins to accept. Errors have Go's text: "listen tcp
 * 127.0.0.1:1: bind: address already in use". */
struct error *listener_new(struct loop *loop, const struct listener_config *config,
                           struct listener **listener) __attribute__((warn_unused_result));
/* Fails as listener_new would, but disturbs nobody who listens there. */
struct error *listener_try(const char *address) __attribute__((warn_unused_result));
/* On the listener's loop. */
void listener_start(struct listener *listener);
/* Makes the kernel refuse connections, as if nobody listened, or ends that. It keeps its port, unless that
 * was given as 0. It has no effect on a unix socket, which could not listen again. On the listener's loop. */
void listener_refuse(struct listener *listener, bool refuses);
/* Closes the socket; call it on the listener's loop. Open connections are not affected. The listener is freed
 * once all accepted sockets have reached their loops, so all loops must keep running until then. */
void listener_close(struct listener *listener);
/* Returns the bound address, such as "127.0.0.1:2379", with the actual port if 0 was given; "[::]:2379" for
 * dual-stack. */
const char *listener_address(const struct listener *listener);
/* How many attempts to connect the kernel has dropped since the last call, as it does while its backlog is full. On
 * the listener's loop. */
uint32_t listener_take_drops(struct listener *listener);

#endif
