/* v3electionpb.Election. */
#include "server/services/service.h"

#include "api/message.h"
#include "server/services/contender.h"

#include "api/txn.h"
#include "v3election.pb-c.h"

/* ---- Campaign ---- */

static void elected(struct contender *contender, const void *own)
{
    V3electionpb__LeaderKey leader = V3ELECTIONPB__LEADER_KEY__INIT;
    V3electionpb__CampaignResponse response = V3ELECTIONPB__CAMPAIGN_RESPONSE__INIT;
    contender->lost = NULL;
    if (((const Etcdserverpb__RangeResponse *)own)->n_kvs == 0) {
        contender_fail_with(contender, API_ERROR_ELECTION_NOT_LEADER);
        return;
    }
    leader.name = message_binary(bytes_of(contender->prefix.data, contender->prefix.size - 1));
    leader.key = message_binary(contender->key);
    leader.rev = contender->revision;
    leader.lease = contender->lease;
    response.header = &contender->header;
    response.leader = &leader;
    contender_reply(contender, &response.base);
}

/* Deletes the key of a candidate that has disconnected. */
static void withdraw(struct contender *contender, bool gone)
{
    if (gone) contender_delete_in_background(contender);
}

static void wait_for_election(struct contender *contender)
{
    contender->won = elected;
    contender->lost = withdraw;
    contender_wait(contender);
}

/* Puts the value if the key still has the expected create revision. */
static void put_value(struct contender *contender, contender_next *next)
{
    struct txn_builder txn = txn_builder_in(contender->arena);
    txn_if_created_at(&txn, contender->key, contender->revision);
    txn_put(&txn, TXN_THEN, contender->key, contender->value, contender->lease);
    contender_txn(contender, &txn.request, next);
}

static void value_changed(struct contender *contender, const void *response)
{
    const Etcdserverpb__TxnResponse *txn = response;
    if (txn->succeeded)
        wait_for_election(contender);
    else
        contender_fail_with(contender, API_ERROR_ELECTION_NOT_LEADER);
}

static void registered(struct contender *contender, const void *response)
{
    const Etcdserverpb__TxnResponse *txn = response;
    contender->header = *txn->header;
    contender->revision = txn->header->revision;
    if (!txn->succeeded) {
        const Mvccpb__KeyValue *own = txn_first_kv(txn, 0);
        contender->revision = own->create_revision;
        if (!bytes_equal(message_bytes(own->value), contender->value)) {
            put_value(contender, value_changed);
            return;
        }
    }
    wait_for_election(contender);
}

static void register_candidate(struct contender *contender, const void *nothing)
{
    struct txn_builder txn = txn_builder_in(contender->arena);
    (void)nothing;
    txn_if_created_at(&txn, contender->key, 0);
    txn_put(&txn, TXN_THEN, contender->key, contender->value, contender->lease);
    txn_get(&txn, TXN_ELSE, contender->key);
    contender_txn(contender, &txn.request, registered);
}

static void campaign(struct grpc_call *call, struct bytes message)
{
    const V3electionpb__CampaignRequest *request =
        service_decode(call, &v3electionpb__campaign_request__descriptor, message);
    if (request == NULL) return;
    struct contender *contender = contender_new(call, message_bytes(request->name), request->lease);
    contender->value = message_bytes(request->value);
    contender_begin(contender, register_candidate);
}

/* ---- Proclaim, Resign ---- */

/* Creates the contender of a current leader. If the request does not name the leader's key, ends the call and
 * returns NULL. */
static struct contender *resume(struct grpc_call *call, const V3electionpb__LeaderKey *leader)
{
    if (leader == NULL) {
        grpc_call_finish(call, GRPC_UNKNOWN, bytes_from_string(api_error_text(API_ERROR_MISSING_LEADER_KEY)));
        return NULL;
    }
    struct contender *contender = contender_new(call, message_bytes(leader->name), leader->lease);
    contender->revision = leader->rev;
    return contender;
}

static void proclaimed(struct contender *contender, const void *response)
{
    const Etcdserverpb__TxnResponse *txn = response;
    V3electionpb__ProclaimResponse reply = V3ELECTIONPB__PROCLAIM_RESPONSE__INIT;
    reply.header = txn->header;
    if (txn->succeeded)
        contender_reply(contender, &reply.base);
    else
        contender_fail_with(contender, API_ERROR_ELECTION_NOT_LEADER);
}

/* Uses the key that the client named instead of the one that contender_begin has set. */
static void use_key_of_client(struct contender *contender)
{
    contender->key = contender->client_key;
}

static void proclaim_value(struct contender *contender, const void *nothing)
{
    (void)nothing;
    use_key_of_client(contender);
    put_value(contender, proclaimed);
}

static void proclaim(struct grpc_call *call, struct bytes message)
{
    const V3electionpb__ProclaimRequest *request =
        service_decode(call, &v3electionpb__proclaim_request__descriptor, message);
    struct contender *contender = request == NULL ? NULL : resume(call, request->leader);
    if (contender == NULL) return;
    contender->client_key = message_bytes(request->leader->key);
    contender->value = message_bytes(request->value);
    contender_begin(contender, proclaim_value);
}

static void resigned(struct contender *contender, const void *response)
{
    const Etcdserverpb__TxnResponse *txn = response;
    V3electionpb__ResignResponse reply = V3ELECTIONPB__RESIGN_RESPONSE__INIT;
    reply.header = txn->header;
    contender_reply(contender, &reply.base);
}

static void delete_key(struct contender *contender, const void *nothing)
{
    (void)nothing;
    use_key_of_client(contender);
    contender_delete_own(contender, resigned);
}

static void resign(struct grpc_call *call, struct bytes message)
{
    const V3electionpb__ResignRequest *request =
        service_decode(call, &v3electionpb__resign_request__descriptor, message);
    struct contender *contender = request == NULL ? NULL : resume(call, request->leader);
    if (contender == NULL) return;
    contender->client_key = message_bytes(request->leader->key);
    contender_begin(contender, delete_key);
}

/* ---- Leader, Observe ---- */

static void send_leader(struct contender *contender, Etcdserverpb__ResponseHeader *header,
                        Mvccpb__KeyValue *kv)
{
    V3electionpb__LeaderResponse response = V3ELECTIONPB__LEADER_RESPONSE__INIT;
    response.header = header;
    response.kv = kv;
    contender_send(contender, &response.base);
}

static void leader_found(struct contender *contender, const void *response)
{
    const Etcdserverpb__RangeResponse *range = response;
    if (range->n_kvs == 0) {
        contender_fail_with(contender, API_ERROR_ELECTION_NO_LEADER);
        return;
    }
    send_leader(contender, range->header, range->kvs[0]);
    grpc_call_finish(contender->call, GRPC_OK, BYTES_EMPTY);
}

static void ask_leader(struct grpc_call *call, struct bytes message, bool fails_silently,
                       contender_next *next)
{
    const V3electionpb__LeaderRequest *request =
        service_decode(call, &v3electionpb__leader_request__descriptor, message);
    if (request == NULL) return;
    struct contender *contender = contender_new(call, message_bytes(request->name), -1);
    contender->fails_silently = fails_silently;
    Etcdserverpb__RangeRequest range;
    contender_request_oldest(contender, &range);
    contender_range(contender, &range, next);
}

static void leader(struct grpc_call *call, struct bytes message)
{
    ask_leader(call, message, false, leader_found);
}

static void observed(struct contender *contender, const void *response);

static void restart_observation(struct contender *contender)
{
    Etcdserverpb__RangeRequest range;
    contender_stop(contender);
    contender_request_oldest(contender, &range);
    contender_range(contender, &range, observed);
}

/* Reports new values of the leader. When its key is deleted, looks for the next leader. */
static void leader_changed(struct contender *contender, const void *response)
{
    const Etcdserverpb__WatchResponse *watch = response;
    for (size_t i = 0; i < watch->n_events; i++) {
        if (watch->events[i]->type == MVCCPB__EVENT__EVENT_TYPE__DELETE) {
            restart_observation(contender);
            return;
        }
        /* one response may hold events of several revisions */
        watch->header->revision = watch->events[i]->kv->mod_revision;
        send_leader(contender, watch->header, watch->events[i]->kv);
    }
}

static void follow(struct contender *contender, Etcdserverpb__ResponseHeader *header, Mvccpb__KeyValue *kv)
{
    send_leader(contender, header, kv);
    contender_watch(contender, message_bytes(kv->key), BYTES_EMPTY, header->revision + 1, leader_changed);
}

/* Handles watch events while the election has no leader: the first key put under the prefix is the new
 * leader. */
static void first_key_put(struct contender *contender, const void *response)
{
    const Etcdserverpb__WatchResponse *watch = response;
    for (size_t i = 0; i < watch->n_events; i++) {
        if (watch->events[i]->type != MVCCPB__EVENT__EVENT_TYPE__PUT) continue;
        contender_stop(contender);
        watch->header->revision = watch->events[i]->kv->mod_revision;
        follow(contender, watch->header, watch->events[i]->kv);
        return;
    }
}

static void observed(struct contender *contender, const void *response)
{
    const Etcdserverpb__RangeResponse *range = response;
    if (range->n_kvs > 0)
        follow(contender, range->header, range->kvs[0]);
    else
        contender_watch(contender, contender->prefix, contender->prefix_end, range->header->revision,
                        first_key_put);
}

/* As in etcd, the stream ends with OK even if the permission is missing. */
static void observe(struct grpc_call *call, struct bytes message)
{
    ask_leader(call, message, true, observed);
}

#define ELECTION(method, on_message_)                                                                        \
    {                                                                                                        \
        .id = API_METHOD_##method,                                                                           \
        .callbacks = {.on_message = (on_message_),                                                           \
                      .on_writable = contender_on_writable,                                                  \
                      .on_cancel = contender_on_cancel,                                                      \
                      .on_close = contender_on_close},                                                       \
    }

const struct service_method service_election_methods[] = {
    ELECTION(CAMPAIGN, campaign), ELECTION(PROCLAIM, proclaim), ELECTION(LEADER, leader),
    ELECTION(OBSERVE, observe),   ELECTION(RESIGN, resign),     {0},
};
