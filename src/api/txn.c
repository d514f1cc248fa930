#include "api/txn.h"

#include "api/message.h"
#include "base/array.h"

#include <assert.h>

/* ---- conditions ---- */

/* Adds a comparison for equality. The caller sets what is compared. */
static Etcdserverpb__Compare *add_compare(struct txn_builder *txn, struct bytes key)
{
    Etcdserverpb__Compare *compare = (void *)message_new(&etcdserverpb__compare__descriptor, txn->arena);
    compare->key = message_binary(key);
    ARRAY_ADD_IN(txn->arena, txn->request.compare, txn->request.n_compare, compare);
    return compare;
}

Etcdserverpb__Compare *txn_if_created_at(struct txn_builder *txn, struct bytes key, int64_t revision)
{
    Etcdserverpb__Compare *compare = add_compare(txn, key);
    compare->target = ETCDSERVERPB__COMPARE__COMPARE_TARGET__CREATE;
    compare->target_union_case = ETCDSERVERPB__COMPARE__TARGET_UNION_CREATE_REVISION;
    compare->create_revision = revision;
    return compare;
}

Etcdserverpb__Compare *txn_if_created_before(struct txn_builder *txn, struct bytes key, int64_t revision)
{
    Etcdserverpb__Compare *compare = txn_if_created_at(txn, key, revision);
    compare->result = ETCDSERVERPB__COMPARE__COMPARE_RESULT__LESS;
    return compare;
}

void txn_if_modified_at(struct txn_builder *txn, struct bytes key, int64_t revision)
{
    Etcdserverpb__Compare *compare = add_compare(txn, key);
    compare->target = ETCDSERVERPB__COMPARE__COMPARE_TARGET__MOD;
    compare->target_union_case = ETCDSERVERPB__COMPARE__TARGET_UNION_MOD_REVISION;
    compare->mod_revision = revision;
}

void txn_if_without_lease(struct txn_builder *txn, struct bytes key)
{
    Etcdserverpb__Compare *compare = add_compare(txn, key);
    compare->target = ETCDSERVERPB__COMPARE__COMPARE_TARGET__LEASE;
    compare->target_union_case = ETCDSERVERPB__COMPARE__TARGET_UNION_LEASE;
    compare->lease = 0;
}

/* ---- operations ---- */

void txn_add(struct txn_builder *txn, enum txn_branch branch, ProtobufCMessage *request)
{
    const ProtobufCMessageDescriptor *type = &etcdserverpb__request_op__descriptor;
    Etcdserverpb__RequestOp *operation = (void *)message_new(type, txn->arena);

    /* Find the oneof case for this type of request. Its members are all pointers in one union, so any of them
     * can be assigned. */
    for (unsigned i = 0; i < type->n_fields; i++)
        if (type->fields[i].descriptor == request->descriptor) operation->request_case = type->fields[i].id;
    assert(operation->request_case != ETCDSERVERPB__REQUEST_OP__REQUEST__NOT_SET);
    operation->request_txn = (void *)request;

    if (branch == TXN_THEN)
        ARRAY_ADD_IN(txn->arena, txn->request.success, txn->request.n_success, operation);
    else
        ARRAY_ADD_IN(txn->arena, txn->request.failure, txn->request.n_failure, operation);
}

Etcdserverpb__RangeRequest *txn_get(struct txn_builder *txn, enum txn_branch branch, struct bytes key)
{
    Etcdserverpb__RangeRequest *get =
        (void *)message_new(&etcdserverpb__range_request__descriptor, txn->arena);
    get->key = message_binary(key);
    txn_add(txn, branch, &get->base);
    return get;
}

Etcdserverpb__PutRequest *txn_put(struct txn_builder *txn, enum txn_branch branch, struct bytes key,
                                  struct bytes value, int64_t lease)
{
    Etcdserverpb__PutRequest *put = (void *)message_new(&etcdserverpb__put_request__descriptor, txn->arena);
    put->key = message_binary(key);
    put->value = message_binary(value);
    put->lease = lease;
    txn_add(txn, branch, &put->base);
    return put;
}

void txn_delete(struct txn_builder *txn, enum txn_branch branch, struct bytes key)
{
    Etcdserverpb__DeleteRangeRequest *deletion =
        (void *)message_new(&etcdserverpb__delete_range_request__descriptor, txn->arena);
    deletion->key = message_binary(key);
    txn_add(txn, branch, &deletion->base);
}

/* ---- results ---- */

const Etcdserverpb__RangeResponse *txn_range_at(const Etcdserverpb__TxnResponse *response, size_t index)
{
    static const Etcdserverpb__RangeResponse nothing = ETCDSERVERPB__RANGE_RESPONSE__INIT;
    if (index >= response->n_responses) return &nothing;

    const Etcdserverpb__ResponseOp *result = response->responses[index];
    bool is_range = result->response_case == ETCDSERVERPB__RESPONSE_OP__RESPONSE_RESPONSE_RANGE;
    return is_range ? result->response_range : &nothing;
}

const Mvccpb__KeyValue *txn_first_kv(const Etcdserverpb__TxnResponse *response, size_t index)
{
    const Etcdserverpb__RangeResponse *range = txn_range_at(response, index);
    return range->n_kvs > 0 ? range->kvs[0] : NULL;
}
