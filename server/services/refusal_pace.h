/* refusal_pace: slows a client that repeats a refused call in a loop, whatever the reason for the refusal.
 *
 * Refusals count together if they have the same host, user agent, token, method, request and code, so
 * reconnecting changes nothing. The first hundred are sent at once, and then a hundred a second. None waits
 * longer than a second, or half of the time to its deadline. Each I/O loop counts separately, in a table of
 * fixed size.
 *
 * A read that an unfit member turns away is a special case. etcd would hold it until its deadline, but the Go
 * client gives up after a hundred attempts. If the same read keeps coming back, its client has no other
 * endpoint, and the remaining attempts are spread over the time that is left. */
#ifndef SERVER_SERVICES_REFUSAL_PACE_H
#define SERVER_SERVICES_REFUSAL_PACE_H

#include "grpc/grpc_server.h"

/* Returns a hash that is the same for refusals that count together. */
uint32_t refusal_kind(const struct grpc_call *call, enum grpc_code code);

/* Returns how long to delay the status of a refused call. Implements grpc_server_config.pace. */
int64_t refusal_pace(struct grpc_call *call, enum grpc_code code, struct bytes text);

#endif
