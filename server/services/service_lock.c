/* v3lockpb.Lock. */
#include "server/services/service.h"

#include "api/message.h"
#include "server/services/contender.h"

#include "api/txn.h"
#include "v3lock.pb-c.h"

/* ---- Lock ---- */

static void reply(struct contender *contender)
{
    V3lockpb__LockResponse response = V3LOCKPB__LOCK_RESPONSE__INIT;
    response.header = &contender->header;
    response.key = message_binary(contender->key);
    contender_reply(contender, &response.base);
}

static void owner_checked(struct contender *contender, const void *response)
{
    const Etcdserverpb__RangeResponse *range = response;
    contender->lost = NULL;
    contender->header = *range->header;
    if (range->n_kvs == 0)
        contender_fail_with(contender, API_ERROR_SESSION_EXPIRED);
    else
        reply(contender);
}

static void on_lost(struct contender *contender, bool gone)
{
    (void)gone;
    contender_delete_in_background(contender);
}

static void queued(struct contender *contender, const void *response)
{
    const Etcdserverpb__TxnResponse *txn = response;
    const Mvccpb__KeyValue *owner = txn_first_kv(txn, 1);
    contender->header = *txn->header;
    contender->revision = txn->succeeded ? txn->header->revision : txn_first_kv(txn, 0)->create_revision;
    if (owner == NULL || owner->create_revision == contender->revision) {
        reply(contender);
        return;
    }
    contender->won = owner_checked;
    contender->lost = on_lost;
    contender_wait(contender);
}

/* Creates the key unless it exists, as after a retry, and finds the current owner of the lock. */
static void queue(struct contender *contender, const void *nothing)
{
    Etcdserverpb__RangeRequest owner;
    (void)nothing;
    contender_request_oldest(contender, &owner);

    struct txn_builder txn = txn_builder_in(contender->arena);
    txn_if_created_at(&txn, contender->key, 0);
    txn_put(&txn, TXN_THEN, contender->key, BYTES_EMPTY, contender->lease);
    txn_add(&txn, TXN_THEN, &owner.base);
    txn_get(&txn, TXN_ELSE, contender->key);
    txn_add(&txn, TXN_ELSE, &owner.base);
    contender_txn(contender, &txn.request, queued);
}

static void lock(struct grpc_call *call, struct bytes message)
{
    const V3lockpb__LockRequest *request = service_decode(call, &v3lockpb__lock_request__descriptor, message);
    if (request == NULL) return;
    contender_begin(contender_new(call, message_bytes(request->name), request->lease), queue);
}

/* ---- Unlock ---- */

static void unlocked(struct contender *contender, const void *response)
{
    const Etcdserverpb__DeleteRangeResponse *deletion = response;
    V3lockpb__UnlockResponse reply_message = V3LOCKPB__UNLOCK_RESPONSE__INIT;
    reply_message.header = deletion->header;
    contender_reply(contender, &reply_message.base);
}

static void unlock(struct grpc_call *call, struct bytes message)
{
    const V3lockpb__UnlockRequest *request =
        service_decode(call, &v3lockpb__unlock_request__descriptor, message);
    if (request == NULL) return;
    contender_delete(contender_new(call, BYTES_EMPTY, 0), message_bytes(request->key), unlocked);
}

#define LOCK(method, on_message_)                                                                            \
    {                                                                                                        \
        .id = API_METHOD_##method,                                                                           \
        .callbacks = {.on_message = (on_message_),                                                           \
                      .on_cancel = contender_on_cancel,                                                      \
                      .on_close = contender_on_close},                                                       \
    }

const struct service_method service_lock_methods[] = {LOCK(LOCK, lock), LOCK(UNLOCK, unlock), {0}};
