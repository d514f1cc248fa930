/* v3lockpb.Lock. */
#include "server/services/service.h"

#include "api/message.h"
#include "server/services/contest.h"

#include "api/txn.h"
#include "v3lock.pb-c.h"

/* ---- Lock ---- */

static void reply(struct contest *contest)
{
    V3lockpb__LockResponse response = V3LOCKPB__LOCK_RESPONSE__INIT;
    response.header = &contest->header;
    response.key = message_binary(contest->key);
    contest_reply(contest, &response.base);
}

static void owner_checked(struct contest *contest, const void *response)
{
    const Etcdserverpb__RangeResponse *range = response;
    contest->lost = NULL;
    contest->header = *range->header;
    if (range->n_kvs == 0)
        contest_fail_with(contest, API_ERROR_SESSION_EXPIRED);
    else
        reply(contest);
}

static void on_lost(struct contest *contest, bool gone)
{
    (void)gone;
    contest_delete_behind(contest);
}

static void queued(struct contest *contest, const void *response)
{
    const Etcdserverpb__TxnResponse *txn = response;
    const Mvccpb__KeyValue *owner = txn_first_kv(txn, 1);
    contest->header = *txn->header;
    contest->revision = txn->succeeded ? txn->header->revision : txn_first_kv(txn, 0)->create_revision;
    if (owner == NULL || owner->create_revision == contest->revision) {
        reply(contest);
        return;
    }
    contest->won = owner_checked;
    contest->lost = on_lost;
    contest_wait(contest);
}

/* Creates the key unless it exists, as after a retry, and finds the current owner of the lock. */
static void queue(struct contest *contest, const void *nothing)
{
    Etcdserverpb__RangeRequest owner;
    (void)nothing;
    contest_oldest(contest, &owner);

    struct txn_builder txn = txn_builder_in(contest->arena);
    txn_if_created_at(&txn, contest->key, 0);
    txn_put(&txn, TXN_THEN, contest->key, BYTES_EMPTY, contest->lease);
    txn_add(&txn, TXN_THEN, &owner.base);
    txn_get(&txn, TXN_ELSE, contest->key);
    txn_add(&txn, TXN_ELSE, &owner.base);
    contest_txn(contest, &txn.request, queued);
}

static void lock(struct grpc_call *call, struct bytes message)
{
    const V3lockpb__LockRequest *request = service_decode(call, &v3lockpb__lock_request__descriptor, message);
    if (request == NULL) return;
    contest_begin(contest_new(call, message_bytes(request->name), request->lease), queue);
}

/* ---- Unlock ---- */

static void unlocked(struct contest *contest, const void *response)
{
    const Etcdserverpb__DeleteRangeResponse *deletion = response;
    V3lockpb__UnlockResponse reply_message = V3LOCKPB__UNLOCK_RESPONSE__INIT;
    reply_message.header = deletion->header;
    contest_reply(contest, &reply_message.base);
}

static void unlock(struct grpc_call *call, struct bytes message)
{
    const V3lockpb__UnlockRequest *request =
        service_decode(call, &v3lockpb__unlock_request__descriptor, message);
    if (request == NULL) return;
    contest_delete(contest_new(call, BYTES_EMPTY, 0), message_bytes(request->key), unlocked);
}

#define LOCK(method, on_message_)                                                                            \
    {                                                                                                        \
        .id = API_METHOD_##method,                                                                           \
        .callbacks = {.on_message = (on_message_),                                                           \
                      .on_cancel = contest_on_cancel,                                                        \
                      .on_close = contest_on_close},                                                         \
    }

const struct service_method service_lock_methods[] = {LOCK(LOCK, lock), LOCK(UNLOCK, unlock), {0}};
