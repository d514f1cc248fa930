/* service: the gRPC methods of a source (source.h). It passes the read-only calls of etcd's API to an offline node,
 * and refuses all others. Private to src/tools/source. */
#ifndef TOOLS_SOURCE_SERVICE_H
#define TOOLS_SOURCE_SERVICE_H

#include "grpc/grpc_server.h"
#include "tools/source/state_cache.h"

/* The context of the gRPC server. It belongs to that server's loop. */
struct source_service {
    struct state_cache cache;
    struct error *failure; /* the first fatal error; once it is set, no node runs again */
    struct loop_deferred run;
};

/* Fills in the methods and the context of a gRPC server's configuration. */
void source_service_configure(struct source_service *service, struct grpc_server_config *config);

#endif
