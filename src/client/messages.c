#include "client/messages.h"

Etcdserverpb__RequestOp request_op(ProtobufCMessage *request)
{
    Etcdserverpb__RequestOp operation = ETCDSERVERPB__REQUEST_OP__INIT;
    if (request->descriptor == &etcdserverpb__range_request__descriptor) {
        operation.request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_RANGE;
        operation.request_range = (Etcdserverpb__RangeRequest *)request;
    } else if (request->descriptor == &etcdserverpb__put_request__descriptor) {
        operation.request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT;
        operation.request_put = (Etcdserverpb__PutRequest *)request;
    } else {
        operation.request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_DELETE_RANGE;
        operation.request_delete_range = (Etcdserverpb__DeleteRangeRequest *)request;
    }
    return operation;
}

Etcdserverpb__RequestOp *request_op_new(ProtobufCMessage *request, struct arena *arena)
{
    Etcdserverpb__RequestOp *operation = arena_alloc(arena, sizeof(*operation));
    *operation = request_op(request);
    return operation;
}

Etcdserverpb__RequestOp *request_op_put(struct bytes key, struct bytes value, int64_t lease,
                                        struct arena *arena)
{
    Etcdserverpb__PutRequest *put = arena_alloc(arena, sizeof(*put));
    etcdserverpb__put_request__init(put);
    put->key = message_binary(key);
    put->value = message_binary(value);
    put->lease = lease;
    return request_op_new(&put->base, arena);
}

Etcdserverpb__RequestOp *request_op_delete(struct bytes key, struct arena *arena)
{
    Etcdserverpb__DeleteRangeRequest *deletion = arena_alloc(arena, sizeof(*deletion));
    etcdserverpb__delete_range_request__init(deletion);
    deletion->key = message_binary(key);
    return request_op_new(&deletion->base, arena);
}
