/* discovery_service: the interface to a service where the members of a new cluster register to find each other.
 * discovery_v2.c and discovery_v3.c implement it for etcd's two protocols, and discovery.c uses it.
 *
 * All functions block. Errors of kind ERROR_UNAVAILABLE may be temporary.
 */
#ifndef SERVER_PEER_DISCOVERY_SERVICE_H
#define SERVER_PEER_DISCOVERY_SERVICE_H

#include "server/peer/discovery.h"

struct discovery_service {
    const char *own_key; /* the key under which this member registers */
    bool enrolls_once;   /* fail if an earlier start has already registered this member */
    /* Reads the size of the cluster, unparsed, into `memory`. Sets *size to NULL if there is none. */
    struct error *(*read_size)(struct discovery_service *service, struct arena *memory, const char **size);
    /* Adds all registered members to `registry`. */
    struct error *(*read_members)(struct discovery_service *service, struct arena *memory,
                                  struct discovery_registry *registry);
    /* Registers this member. `urls` is "name=url,name=url". May be repeated after a temporary error. */
    struct error *(*enroll)(struct discovery_service *service, const char *urls);
    /* Blocks until the member list may have changed since read_members, or until the service fails. */
    void (*wait)(struct discovery_service *service);
    void (*close)(struct discovery_service *service);
};

/* The error for a member whose key is already in the registry. */
struct error *discovery_duplicate_id(const struct discovery_service *service)
    __attribute__((returns_nonnull));

/* Opens the service at --discovery for the member with this ID. The service is allocated in `memory`; on
 * success, the caller must close it. */
struct error *discovery_v2_open(const struct options *options, uint64_t id, const struct logger *logger,
                                struct arena *memory, struct discovery_service **service)
    __attribute__((warn_unused_result));
/* Like discovery_v2_open, for the service at --discovery-endpoints. */
struct error *discovery_v3_open(const struct options *options, uint64_t id, const struct logger *logger,
                                struct arena *memory, struct discovery_service **service)
    __attribute__((warn_unused_result));

#endif
