/* forwarder: `etcd gateway start`, a TCP proxy that forwards connections to members without inspecting them.
 *
 *     client ──▶ listen address ──▶ a reachable member, chosen for each connection
 *
 * Among the reachable members, it uses those with the lowest priority value, in proportion to their weights
 * (RFC 2782), or in turn if they have none. An unreachable member is skipped and retried after every retry
 * delay. If one end reads slowly, reading from the other end pauses, so a connection needs little memory.
 * When one end closes, the other is closed after it has received all data.
 *
 * All functions run on one loop's thread.
 */
#ifndef SERVER_FORWARDER_FORWARDER_H
#define SERVER_FORWARDER_FORWARDER_H

#include "base/error.h"
#include "base/log.h"
#include "base/start_command.h"
#include "net/loop.h"

struct forwarder;

struct forwarder_target {
    const char *address; /* "host:port" */
    unsigned priority, weight;
};

enum { FORWARDER_TARGETS_MAX = 256 };

struct forwarder_config {
    struct loop *loop;
    const char *listen_address;
    const struct forwarder_target *targets; /* copied; at most FORWARDER_TARGETS_MAX */
    size_t target_count;
    int64_t retry_delay; /* nanoseconds */
    const struct logger *logger;
};

/* Starts listening. Connections are served from the loop's next turn on. */
struct error *forwarder_new(const struct forwarder_config *config, struct forwarder **forwarder)
    __attribute__((warn_unused_result));

/* Returns the index of the target to use, or `count` if none is active. `random` is any 32-bit number; `turn`
 * counts the choices. Public for tests. */
size_t forwarder_choose(const struct forwarder_target *targets, const bool *active, size_t count,
                        uint32_t random, size_t *turn);

/* The command line of `etcd gateway`. */
extern const struct start_command forwarder_command;

#endif
