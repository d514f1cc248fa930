/* discovery_service: the two protocols in which a discovery service is asked. discovery.c decides what to ask
 * and what the answers mean.
 *
 * All functions block. Errors of kind ERROR_UNAVAILABLE may be temporary.
 */
#ifndef SERVER_PEER_DISCOVERY_SERVICE_H
#define SERVER_PEER_DISCOVERY_SERVICE_H

#include "server/peer/discovery.h"

struct discovery_service {
    const char *own_key; /* of this member in the registry */
    bool enrolls_once;   /* a member that has registered at an earlier start is refused */
    /* Reads the size of the cluster, unparsed, into `memory`. Sets *size to NULL if there is none. */
    struct error *(*read_size)(struct discovery_service *service, struct arena *memory, const char **size);
    /* Adds all registered members to `registry`. */
    struct error *(*read_members)(struct discovery_service *service, struct arena *memory,
                                  struct discovery_registry *registry);
    /* Registers this member. `urls` is "name=url,name=url". May be repeated after a temporary error. */
    struct error *(*enroll)(struct discovery_service *service, const char *urls);
    /* Returns when the members may have changed since they were last read, or when the service has failed. */
    void (*wait)(struct discovery_service *service);
    void (*close)(struct discovery_service *service);
};

/* The error for a member whose key is already in the registry. */
struct error *discovery_duplicate_id(const struct discovery_service *service)
    __attribute__((returns_nonnull));

/* The service at --discovery, and the one at --discovery-endpoints, for the member with this ID. They are
 * allocated in `memory` and must be closed, unless there is an error. */
struct error *discovery_v2_open(const struct options *options, uint64_t id, const struct logger *logger,
                                struct arena *memory, struct discovery_service **service)
    __attribute__((warn_unused_result));
struct error *discovery_v3_open(const struct options *options, uint64_t id, const struct logger *logger,
                                struct arena *memory, struct discovery_service **service)
    __attribute__((warn_unused_result));

#endif
