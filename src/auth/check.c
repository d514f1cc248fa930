#include "auth/check.h"

#include "api/message.h"
#include "lease/lessor.h"

#include <stdlib.h>

static enum api_error keys(const struct auth_check *check, enum auth_access access, ProtobufCBinaryData key,
                           ProtobufCBinaryData range_end)
{
    return auth_check_keys(check->store, check->identity, access, message_bytes(key),
                           message_bytes(range_end));
}

/* Every put with a lease asks this. So only the first of the lease's keys in each permitted range is checked. */
enum api_error auth_check_lease(const struct auth_check *check, int64_t lease, enum auth_access access)
{
    struct bytes from = BYTES_EMPTY, key;
    if (lease == 0 || auth_check_admin(check->store, check->identity) == API_OK) return API_OK;
    while (lessor_key_from(check->lessor, lease, from, &key)) {
        enum api_error error = auth_check_keys(check->store, check->identity, access, key, BYTES_EMPTY);
        if (error != API_OK) return error;
        if (!auth_ranges_end(&auth_find_user(check->store, check->identity->user)->ranges[access], key,
                             &from))
            break;
    }
    return API_OK;
}

enum api_error auth_check_leases(const struct auth_check *check)
{
    enum api_error error = API_OK;
    int64_t *ids = NULL;
    if (auth_check_admin(check->store, check->identity) == API_OK) return API_OK;
    size_t count = lessor_list(check->lessor, &ids);
    for (size_t i = 0; i < count && error == API_OK; i++) error = auth_check_lease(check, ids[i], AUTH_READ);
    free(ids);
    return error;
}

enum api_error auth_check_range(const struct auth_check *check, const Etcdserverpb__RangeRequest *request)
{
    return keys(check, AUTH_READ, request->key, request->range_end);
}

enum api_error auth_check_put(const struct auth_check *check, const Etcdserverpb__PutRequest *request)
{
    const ProtobufCBinaryData no_end = {0};
    enum api_error error = keys(check, AUTH_WRITE, request->key, no_end);
    if (error == API_OK) error = auth_check_lease(check, request->lease, AUTH_WRITE);
    if (error == API_OK && request->prev_kv) error = keys(check, AUTH_READ, request->key, no_end);
    return error;
}

enum api_error auth_check_delete_range(const struct auth_check *check,
                                       const Etcdserverpb__DeleteRangeRequest *request)
{
    enum api_error error = keys(check, AUTH_WRITE, request->key, request->range_end);
    if (error == API_OK && request->prev_kv) error = keys(check, AUTH_READ, request->key, request->range_end);
    return error;
}

static enum api_error check_operation(const struct auth_check *check,
                                      const Etcdserverpb__RequestOp *operation)
{
    switch (operation->request_case) {
    case ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_RANGE:
        return auth_check_range(check, operation->request_range);
    case ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT:
        return auth_check_put(check, operation->request_put);
    case ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_DELETE_RANGE:
        return auth_check_delete_range(check, operation->request_delete_range);
    case ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_TXN:
        return auth_check_txn(check, operation->request_txn);
    default:
        return API_OK; /* an empty operation does nothing */
    }
}

/* The recursion is as deep as the message, which message_unpack has limited. */
enum api_error auth_check_txn(const struct auth_check *check, const Etcdserverpb__TxnRequest *request)
{
    enum api_error error = API_OK;
    for (size_t i = 0; i < request->n_compare && error == API_OK; i++)
        error = keys(check, AUTH_READ, request->compare[i]->key, request->compare[i]->range_end);
    for (size_t i = 0; i < request->n_success && error == API_OK; i++)
        error = check_operation(check, request->success[i]);
    for (size_t i = 0; i < request->n_failure && error == API_OK; i++)
        error = check_operation(check, request->failure[i]);
    return error;
}
