/* registry: the list of proxies that clients receive instead of the list of members.
 *
 * With --resolver-prefix the proxy registers itself with a key PREFIX/ADDRESS under a lease, in the format in
 * which etcd's client library stores endpoints. When the lease expires it registers again. A MemberList call
 * then returns all registered proxies, so that a client that updates its endpoints from this list continues
 * to use the proxies. Without a prefix the list contains this proxy only, and without an address to advertise
 * it is the members' own. A user who may not read the keys with the prefix receives this proxy only, too.
 */
#ifndef SERVER_PROXY_REGISTRY_H
#define SERVER_PROXY_REGISTRY_H

#include <stdbool.h>
#include <stdint.h>

struct grpc_call;
struct proxy;
struct registry;

/* Creates the registry, and starts registering in the background. The strings are borrowed, and may be "".
 * The TTL is in seconds. */
struct registry *registry_new(struct proxy *proxy, const char *address, const char *prefix, int64_t ttl)
    __attribute__((returns_nonnull, warn_unused_result));
/* Answers a MemberList call, now or later. Returns false when the call is to be forwarded to a member. */
bool registry_answers(struct registry *registry, struct grpc_call *call);

#endif
