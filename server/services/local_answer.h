/* local_answer: helps unary methods whose data are in the server and not in the node. The node still sees each call:
 * it checks the permission, accounts for the call and supplies the response header. Loop thread. */
#ifndef SERVER_SERVICES_LOCAL_ANSWER_H
#define SERVER_SERVICES_LOCAL_ANSWER_H

#include "server/services/service.h"

#include "rpc.pb-c.h"

/* Decodes the request. Ends the call and returns NULL if it is malformed, or if the node is overloaded. */
const void *local_answer_accept(struct grpc_call *call, struct bytes message);

/* Returns the encoded response to a permitted request. */
typedef struct blob *local_answer_fn(struct grpc_call *call, const void *request,
                                     Etcdserverpb__ResponseHeader *header);
/* Replies with the result of `answer`, if the caller has the permission that Maintenance.Status needs. */
void local_answer_start(struct grpc_call *call, const void *request, local_answer_fn *answer);
/* Whether the caller has the root role, or authentication is disabled. Call it only from a
 * local_answer_fn. */
bool local_answer_is_for_administrator(struct grpc_call *call);

#endif
