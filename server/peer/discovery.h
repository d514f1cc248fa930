/* discovery: finds the other members at the first start if --initial-cluster does not list them.
 *
 * With --discovery-endpoints and --discovery-token, another etcd cluster stores the size of the new cluster
 * and a list of members, in which each member registers itself:
 *
 *     /_etcd/registry/TOKEN/_config/size           "3"
 *     /_etcd/registry/TOKEN/members/ID             "name=peerURL[,name=peerURL]"
 *
 * With --discovery, a service with the keys API of etcd v2 stores the same in URL/_config/size and URL/ID.
 * The oldest entries, up to that size, form the cluster. The token or the URL is the cluster's token.
 *
 * With --discovery-srv, SRV records of a domain list all members:
 *
 *     _etcd-server-ssl[-NAME]._tcp.DOMAIN (https), _etcd-server[-NAME]._tcp.DOMAIN (http)
 *
 * All methods block the calling thread, those with a service until the cluster is complete. Temporary errors
 * are logged and retried indefinitely.
 */
#ifndef SERVER_PEER_DISCOVERY_H
#define SERVER_PEER_DISCOVERY_H

#include "base/arena.h"
#include "base/error.h"
#include "base/log.h"
#include "cluster/cluster.h"
#include "server/options/options.h"

/* The discovered values, which replace --initial-cluster and --initial-cluster-token. The strings are
 * allocated in discovery_find's `memory`. */
struct discovery_found {
    const char *initial_cluster;
    const char *token;
};

/* Finds the cluster's members and token. If no discovery method is configured, or the member has started
 * before, returns the values of the options. `sha1` is needed for the member's ID. */
struct error *discovery_find(const struct options *options, cluster_sha1 *sha1, const struct logger *logger,
                             struct arena *memory, struct discovery_found *found)
    __attribute__((warn_unused_result));

/* ---- the registry's content, for discovery_find and its tests ---- */

enum { DISCOVERY_MEMBERS_MAX = 1024 };

struct discovery_member {
    const char *key;
    const char *urls; /* such as "name=url,name=url" */
    int64_t revision; /* revision or index at which the key was created */
};

struct discovery_registry {
    struct discovery_member members[DISCOVERY_MEMBERS_MAX]; /* oldest first, once sorted */
    size_t count;
};

/* Adds a row and copies its strings to `memory`. Ignores a key that is already present. Returns an error if
 * the value does not have the form "name=url,...". */
struct error *discovery_registry_add(struct discovery_registry *registry, struct arena *memory,
                                     struct bytes key, struct bytes value, int64_t revision)
    __attribute__((warn_unused_result));
/* Whether `size` other members registered earlier than the member with this key. */
bool discovery_registry_is_full(struct discovery_registry *registry, size_t size, const char *own_key);
/* Returns the oldest `size` members in the format of --initial-cluster. */
const char *discovery_registry_cluster(struct discovery_registry *registry, size_t size,
                                       struct arena *memory);

#endif
