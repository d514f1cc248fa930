/* service: the calls of etcd's API that only read, answered from stored data. All others are refused. Internal. */
#ifndef TOOLS_SOURCE_SERVICE_H
#define TOOLS_SOURCE_SERVICE_H

#include "grpc/grpc_server.h"
#include "tools/source/moments.h"

/* The context of the gRPC server. It belongs to that server's loop. */
struct source_service {
    struct moments moments;
    struct error *failure; /* after it, no node may run again */
    struct loop_deferred run;
};

/* Sets the methods and the context. */
void source_service_configure(struct source_service *service, struct grpc_server_config *config);

#endif
