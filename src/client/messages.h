/* messages: builds the operations of a transaction. */
#ifndef CLIENT_MESSAGES_H
#define CLIENT_MESSAGES_H

#include "api/message.h"

#include "rpc.pb-c.h"

/* Wraps a range, put or delete request, which is borrowed, as an operation of a transaction. */
Etcdserverpb__RequestOp request_op(ProtobufCMessage *request);
/* Like request_op, but allocates the operation in the arena. */
Etcdserverpb__RequestOp *request_op_new(ProtobufCMessage *request, struct arena *arena);
/* These allocate the request as well. They borrow the key and the value. */
Etcdserverpb__RequestOp *request_op_put(struct bytes key, struct bytes value, int64_t lease,
                                        struct arena *arena);
Etcdserverpb__RequestOp *request_op_delete(struct bytes key, struct arena *arena);

#endif
