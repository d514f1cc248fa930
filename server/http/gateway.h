/* gateway: etcd's JSON gateway. It offers the gRPC services as POST requests with JSON bodies under /v3/.
 *
 * The body of a request is the method's request message in protobuf's JSON mapping (api/json.h); Watch and
 * LeaseKeepAlive accept a sequence of messages. A stream responds with one line per message, {"result":...},
 * and with {"error":...} if it fails. Paths, status codes and texts match etcd 3.6, which uses grpc-gateway
 * v2 and Go's protojson.
 *
 * A request becomes a local call (grpc/grpc_server.h) to the gRPC server of the same loop. It uses the same
 * method table, interceptors, limits and metrics as gRPC, without a socket in between. Metadata:
 * Authorization; Grpc-Metadata-X as x; Grpc-Timeout as the deadline; Accept as grpcgateway-accept.
 *
 * With ?readable, which etcd does not have, keys and values are text in requests and responses
 * (JSON_READABLE).
 *
 * Memory is limited: a body is read up to its maximum size, messages of a stream are read one at a time, and
 * a method pauses while the client does not read (HTTP_SEND_HIGH).
 *
 * A websocket on the same paths carries the lines of request and response as text messages
 * (gateway_websocket.h).
 */
#ifndef SERVER_HTTP_GATEWAY_H
#define SERVER_HTTP_GATEWAY_H

#include "grpc/grpc_server.h"
#include "http/http.h"
#include "server/http/http_endpoints.h"

/* The handler for routes with the prefix "/v3/" or "/v3beta/". The router's context must be a struct
 * http_endpoints with `grpc` set. */
extern const struct http_handler gateway_handler;

#endif
