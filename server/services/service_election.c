/* v3electionpb.Election. */
#include "server/services/service.h"

#include "api/message.h"
#include "server/services/contest.h"

#include "api/txn.h"
#include "v3election.pb-c.h"

/* ---- Campaign ---- */

static void elected(struct contest *contest, const void *own)
{
    V3electionpb__LeaderKey leader = V3ELECTIONPB__LEADER_KEY__INIT;
    V3electionpb__CampaignResponse response = V3ELECTIONPB__CAMPAIGN_RESPONSE__INIT;
    contest->lost = NULL;
    if (((const Etcdserverpb__RangeResponse *)own)->n_kvs == 0) {
        contest_fail_with(contest, API_ERROR_ELECTION_NOT_LEADER);
        return;
    }
    leader.name = message_binary(bytes_of(contest->prefix.data, contest->prefix.size - 1));
    leader.key = message_binary(contest->key);
    leader.rev = contest->revision;
    leader.lease = contest->lease;
    response.header = &contest->header;
    response.leader = &leader;
    contest_reply(contest, &response.base);
}

/* Deletes the key of a candidate that has disconnected. */
static void withdraw(struct contest *contest, bool gone)
{
    if (gone) contest_delete_behind(contest);
}

static void wait_for_election(struct contest *contest)
{
    contest->won = elected;
    contest->lost = withdraw;
    contest_wait(contest);
}

/* Puts the value if the key still has the expected create revision. */
static void put_value(struct contest *contest, contest_next *next)
{
    struct txn_builder txn = txn_builder_in(contest->arena);
    txn_if_created_at(&txn, contest->key, contest->revision);
    txn_put(&txn, TXN_THEN, contest->key, contest->value, contest->lease);
    contest_txn(contest, &txn.request, next);
}

static void value_changed(struct contest *contest, const void *response)
{
    const Etcdserverpb__TxnResponse *txn = response;
    if (txn->succeeded)
        wait_for_election(contest);
    else
        contest_fail_with(contest, API_ERROR_ELECTION_NOT_LEADER);
}

static void registered(struct contest *contest, const void *response)
{
    const Etcdserverpb__TxnResponse *txn = response;
    contest->header = *txn->header;
    contest->revision = txn->header->revision;
    if (!txn->succeeded) {
        const Mvccpb__KeyValue *own = txn_first_kv(txn, 0);
        contest->revision = own->create_revision;
        if (!bytes_equal(message_bytes(own->value), contest->value)) {
            put_value(contest, value_changed);
            return;
        }
    }
    wait_for_election(contest);
}

static void register_candidate(struct contest *contest, const void *nothing)
{
    struct txn_builder txn = txn_builder_in(contest->arena);
    (void)nothing;
    txn_if_created_at(&txn, contest->key, 0);
    txn_put(&txn, TXN_THEN, contest->key, contest->value, contest->lease);
    txn_get(&txn, TXN_ELSE, contest->key);
    contest_txn(contest, &txn.request, registered);
}

static void campaign(struct grpc_call *call, struct bytes message)
{
    const V3electionpb__CampaignRequest *request =
        service_decode(call, &v3electionpb__campaign_request__descriptor, message);
    if (request == NULL) return;
    struct contest *contest = contest_new(call, message_bytes(request->name), request->lease);
    contest->value = message_bytes(request->value);
    contest_begin(contest, register_candidate);
}

/* ---- Proclaim, Resign ---- */

/* Creates the contest of a current leader. If the request does not name the leader's key, ends the call and
 * returns NULL. */
static struct contest *resume(struct grpc_call *call, const V3electionpb__LeaderKey *leader)
{
    if (leader == NULL) {
        grpc_call_finish(call, GRPC_UNKNOWN, bytes_from_string(api_error_text(API_ERROR_MISSING_LEADER_KEY)));
        return NULL;
    }
    struct contest *contest = contest_new(call, message_bytes(leader->name), leader->lease);
    contest->revision = leader->rev;
    return contest;
}

static void proclaimed(struct contest *contest, const void *response)
{
    const Etcdserverpb__TxnResponse *txn = response;
    V3electionpb__ProclaimResponse reply = V3ELECTIONPB__PROCLAIM_RESPONSE__INIT;
    reply.header = txn->header;
    if (txn->succeeded)
        contest_reply(contest, &reply.base);
    else
        contest_fail_with(contest, API_ERROR_ELECTION_NOT_LEADER);
}

/* Uses the key that the client named instead of the one that contest_begin has set. */
static void use_key_of_client(struct contest *contest)
{
    contest->key = contest->client_key;
}

static void proclaim_value(struct contest *contest, const void *nothing)
{
    (void)nothing;
    use_key_of_client(contest);
    put_value(contest, proclaimed);
}

static void proclaim(struct grpc_call *call, struct bytes message)
{
    const V3electionpb__ProclaimRequest *request =
        service_decode(call, &v3electionpb__proclaim_request__descriptor, message);
    struct contest *contest = request == NULL ? NULL : resume(call, request->leader);
    if (contest == NULL) return;
    contest->client_key = message_bytes(request->leader->key);
    contest->value = message_bytes(request->value);
    contest_begin(contest, proclaim_value);
}

static void resigned(struct contest *contest, const void *response)
{
    const Etcdserverpb__TxnResponse *txn = response;
    V3electionpb__ResignResponse reply = V3ELECTIONPB__RESIGN_RESPONSE__INIT;
    reply.header = txn->header;
    contest_reply(contest, &reply.base);
}

static void delete_key(struct contest *contest, const void *nothing)
{
    (void)nothing;
    use_key_of_client(contest);
    contest_delete_own(contest, resigned);
}

static void resign(struct grpc_call *call, struct bytes message)
{
    const V3electionpb__ResignRequest *request =
        service_decode(call, &v3electionpb__resign_request__descriptor, message);
    struct contest *contest = request == NULL ? NULL : resume(call, request->leader);
    if (contest == NULL) return;
    contest->client_key = message_bytes(request->leader->key);
    contest_begin(contest, delete_key);
}

/* ---- Leader, Observe ---- */

static void send_leader(struct contest *contest, Etcdserverpb__ResponseHeader *header, Mvccpb__KeyValue *kv)
{
    V3electionpb__LeaderResponse response = V3ELECTIONPB__LEADER_RESPONSE__INIT;
    response.header = header;
    response.kv = kv;
    contest_send(contest, &response.base);
}

static void leader_found(struct contest *contest, const void *response)
{
    const Etcdserverpb__RangeResponse *range = response;
    if (range->n_kvs == 0) {
        contest_fail_with(contest, API_ERROR_ELECTION_NO_LEADER);
        return;
    }
    send_leader(contest, range->header, range->kvs[0]);
    grpc_call_finish(contest->call, GRPC_OK, BYTES_EMPTY);
}

static void ask_leader(struct grpc_call *call, struct bytes message, bool fails_silently, contest_next *next)
{
    const V3electionpb__LeaderRequest *request =
        service_decode(call, &v3electionpb__leader_request__descriptor, message);
    if (request == NULL) return;
    struct contest *contest = contest_new(call, message_bytes(request->name), -1);
    contest->fails_silently = fails_silently;
    Etcdserverpb__RangeRequest range;
    contest_oldest(contest, &range);
    contest_range(contest, &range, next);
}

static void leader(struct grpc_call *call, struct bytes message)
{
    ask_leader(call, message, false, leader_found);
}

static void observed(struct contest *contest, const void *response);

static void restart_observation(struct contest *contest)
{
    Etcdserverpb__RangeRequest range;
    contest_stop(contest);
    contest_oldest(contest, &range);
    contest_range(contest, &range, observed);
}

/* Reports new values of the leader. When its key is deleted, looks for the next leader. */
static void leader_changed(struct contest *contest, const void *response)
{
    const Etcdserverpb__WatchResponse *watch = response;
    for (size_t i = 0; i < watch->n_events; i++) {
        if (watch->events[i]->type == MVCCPB__EVENT__EVENT_TYPE__DELETE) {
            restart_observation(contest);
            return;
        }
        watch->header->revision = watch->events[i]->kv->mod_revision; /* a response may have several */
        send_leader(contest, watch->header, watch->events[i]->kv);
    }
}

static void follow(struct contest *contest, Etcdserverpb__ResponseHeader *header, Mvccpb__KeyValue *kv)
{
    send_leader(contest, header, kv);
    contest_watch(contest, message_bytes(kv->key), BYTES_EMPTY, header->revision + 1, leader_changed);
}

/* Without a leader: the first put under the prefix is the new leader. */
static void first_key_put(struct contest *contest, const void *response)
{
    const Etcdserverpb__WatchResponse *watch = response;
    for (size_t i = 0; i < watch->n_events; i++) {
        if (watch->events[i]->type != MVCCPB__EVENT__EVENT_TYPE__PUT) continue;
        contest_stop(contest);
        watch->header->revision = watch->events[i]->kv->mod_revision;
        follow(contest, watch->header, watch->events[i]->kv);
        return;
    }
}

static void observed(struct contest *contest, const void *response)
{
    const Etcdserverpb__RangeResponse *range = response;
    if (range->n_kvs > 0)
        follow(contest, range->header, range->kvs[0]);
    else
        contest_watch(contest, contest->prefix, contest->prefix_end, range->header->revision, first_key_put);
}

/* As in etcd, the stream ends with OK in all cases, even if the permission is missing. */
static void observe(struct grpc_call *call, struct bytes message)
{
    ask_leader(call, message, true, observed);
}

#define ELECTION(method, on_message_)                                                                        \
    {                                                                                                        \
        .id = API_METHOD_##method,                                                                           \
        .callbacks = {.on_message = (on_message_),                                                           \
                      .on_writable = contest_on_writable,                                                    \
                      .on_cancel = contest_on_cancel,                                                        \
                      .on_close = contest_on_close},                                                         \
    }

const struct service_method service_election_methods[] = {
    ELECTION(CAMPAIGN, campaign), ELECTION(PROCLAIM, proclaim), ELECTION(LEADER, leader),
    ELECTION(OBSERVE, observe),   ELECTION(RESIGN, resign),     {0},
};
