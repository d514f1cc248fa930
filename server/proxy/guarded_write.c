/* The writes of clients with --experimental-leasing-prefix (leasing.h): Put, DeleteRange and Txn.
 *
 * A write is sent in a transaction with guards, one for each key or range that it may change:
 *
 *     if    no other proxy owns a key of the guards
 *     then  the write; and read the keys that this proxy owns, to know their new values
 *     else  read who owns keys of the guards
 *
 * After "else" the owners are asked to give the keys back, and the write is sent again when they have. A key
 * that this proxy owns itself stays its own, except in a range: that must have no owner at all.
 *
 * A write that reaches into the leasing prefix would end tenures unknown to their owners, so its guard is the
 * range of all keys.
 */
#include "api/keys.h"
#include "api/message.h"
#include "api/message_visit.h"
#include "api/response_size.h"
#include "api/txn.h"
#include "base/container.h"
#include "base/duration.h"
#include "server/proxy/keyspace.h"
#include "server/proxy/leasing.h"
#include "server/proxy/proxy_internal.h"

#include <assert.h>

/* Members count guards towards a transaction's limit of operations. A write that would need more guards than
 * this gets a single one, from its first key to its last. */
enum { GUARDS_MAX = 16 };
enum { OWNERS_MAX = 128 }; /* the most owners that are asked at once for one guard */

static const int64_t first_pause = 100 * MILLISECOND, longest_pause = 1 * SECOND;

struct guard {
    struct bytes from, range_end;
    int64_t tenure; /* the revision since which this proxy owns the key; 0: it does not */
};

/* The state of one write, allocated in the call's arena. It holds a reference to the call until it is answered. */
struct guarded_write {
    struct grpc_call *call;
    enum api_method_id id;
    ProtobufCMessage *request;
    struct guard guards[GUARDS_MAX];
    size_t guard_count;
    bool is_joined; /* there were too many guards, so guards[0] is one range that covers all writes */
    struct client_call *sent; /* the transaction in flight; NULL while waiting for owners */
    bool has_room;            /* buffer space for the response is reserved, so the write has begun */
    struct leasing_waiter waiter;
    int64_t pause;
};

static struct leasing *leasing_of(const struct guarded_write *write)
{
    return proxy_of(write->call)->leasing;
}

/* ---- guards ---- */

static struct bytes end_of(const struct guard *guard, struct arena *arena)
{
    if (guard->range_end.size > 0) return guard->range_end;
    return keyspace_key(guard->from, BYTES_LITERAL("\0"), arena); /* the next key after this one */
}

/* Returns the smallest range that contains both guards. */
static struct guard join(const struct guard *a, const struct guard *b, struct arena *arena)
{
    struct bytes a_end = end_of(a, arena), b_end = end_of(b, arena);
    bool is_a_last = key_is_open_end(a_end) || (!key_is_open_end(b_end) && bytes_compare(a_end, b_end) > 0);
    return (struct guard){.from = bytes_compare(a->from, b->from) < 0 ? a->from : b->from,
                          .range_end = is_a_last ? a_end : b_end};
}

static void add_guard(struct guarded_write *write, ProtobufCBinaryData key, ProtobufCBinaryData range_end)
{
    struct arena *arena = grpc_call_arena(write->call);
    struct guard guard = {.from = message_bytes(key), .range_end = message_bytes(range_end)},
                 *guards = write->guards;
    if (leasing_overlaps(leasing_of(write), guard.from, guard.range_end))
        guard = (struct guard){.from = KEY_OPEN_END, .range_end = KEY_OPEN_END};
    if (write->guard_count == GUARDS_MAX) {
        for (size_t i = 1; i < GUARDS_MAX; i++) guards[0] = join(&guards[0], &guards[i], arena);
        write->guard_count = 1;
        write->is_joined = true;
    }
    if (write->is_joined)
        guards[0] = join(&guards[0], &guard, arena);
    else
        guards[write->guard_count++] = guard;
}

/* Adds a guard if this part of the write's request is a put or a deletion. */
static void guard_part(void *write, ProtobufCMessage *part)
{
    if (part->descriptor == &etcdserverpb__put_request__descriptor) {
        const Etcdserverpb__PutRequest *put = (const void *)part;
        add_guard(write, put->key, message_binary(BYTES_EMPTY));
    } else if (part->descriptor == &etcdserverpb__delete_range_request__descriptor) {
        const Etcdserverpb__DeleteRangeRequest *deletion = (const void *)part;
        add_guard(write, deletion->key, deletion->range_end);
    }
}

/* ---- the transaction ---- */

/* Whether the client's operations can go directly into the guarded transaction, instead of a nested one. The
 * client can then use as many operations as the members allow. */
static bool is_flat(const struct guarded_write *write)
{
    return write->id == API_METHOD_TXN && write->is_joined &&
           ((const Etcdserverpb__TxnRequest *)write->request)->n_compare == 0;
}

/* Adds a guard to the transaction: the comparison that no other proxy owns its keys, and the reads for both
 * outcomes. */
static void add_guard_to_txn(struct txn_builder *txn, struct bytes prefix, const struct guard *guard)
{
    struct bytes from = keyspace_key(prefix, guard->from, txn->arena);
    ProtobufCBinaryData range_end = message_binary(keyspace_range_end(prefix, guard->range_end, txn->arena));
    txn_if_created_before(txn, from, guard->tenure + 1)->range_end = range_end;
    if (guard->tenure != 0) txn_get(txn, TXN_THEN, guard->from)->limit = OWNERS_MAX;

    Etcdserverpb__RangeRequest *owners = txn_get(txn, TXN_ELSE, from);
    owners->range_end = range_end;
    owners->limit = OWNERS_MAX;
}

static void on_reply(void *context, struct client_reply *reply);

static void send_guarded(struct guarded_write *write)
{
    struct leasing *leasing = leasing_of(write);
    struct arena *arena = arena_new();
    struct client_call_options options = proxy_call_options(write->call);
    const Etcdserverpb__TxnRequest *request = (const Etcdserverpb__TxnRequest *)write->request;

    struct txn_builder txn = txn_builder_in(arena);
    txn_add(&txn, TXN_THEN, write->request);
    for (size_t i = 0; i < write->guard_count; i++) {
        struct guard *guard = &write->guards[i];
        guard->tenure =
            guard->range_end.size > 0 ? 0 : ownership_write(leasing_ownership(leasing), guard->from);
        add_guard_to_txn(&txn, leasing_prefix(leasing), guard);
    }
    if (is_flat(write)) {
        txn.request.success = request->success;
        txn.request.n_success = request->n_success;
    }

    write->sent =
        leasing_txn(leasing, write->guard_count == 0 ? request : &txn.request, &options, on_reply, write);
    arena_free(arena);
}

/* ---- waiting for owners ---- */

static void on_timer(struct loop *loop, struct loop_timer *timer)
{
    struct guarded_write *write = CONTAINER(timer, struct guarded_write, waiter.timer);
    (void)loop;
    leasing_cancel_wait(leasing_of(write), &write->waiter);
    send_guarded(write);
}

static void ask_owners(struct guarded_write *write, const Etcdserverpb__TxnResponse *response)
{
    struct leasing *leasing = leasing_of(write);
    struct client_call_options options = proxy_call_options(write->call);
    struct guard all = write->guards[0];
    write->waiter.missing = 0;
    for (size_t i = 0; i < write->guard_count; i++) {
        const struct guard *guard = &write->guards[i];
        const Etcdserverpb__RangeResponse *owners = txn_range_at(response, i);
        if (i > 0) all = join(&all, guard, grpc_call_arena(write->call));
        for (size_t k = 0; k < owners->n_kvs; k++) {
            if (owners->kvs[k]->create_revision <= guard->tenure) continue; /* this proxy is the owner */
            leasing_revoke(leasing, owners->kvs[k], response->header->revision + 1, &options);
            write->waiter.missing++;
        }
    }

    write->waiter.from = all.from;
    write->waiter.range_end = all.range_end;
    write->waiter.timer.run = on_timer;
    leasing_wait(leasing, &write->waiter, clock_monotonic() + write->pause);
    write->pause = write->pause * 2 < longest_pause ? write->pause * 2 : longest_pause;
}

/* ---- the answer ---- */

static void on_refused(struct guarded_write *write, const Etcdserverpb__TxnResponse *response)
{
    for (size_t i = 0; i < write->guard_count; i++)
        if (write->guards[i].tenure != 0)
            ownership_unwritten(leasing_ownership(leasing_of(write)), write->guards[i].from,
                                write->guards[i].tenure);
    if (grpc_call_is_live(write->call))
        ask_owners(write, response);
    else
        grpc_call_unref(write->call);
}

/* Records the new values of the keys that this proxy owns, and releases any key that now has a lease. */
static void record_owned_values(const struct guarded_write *write, const Etcdserverpb__TxnResponse *response)
{
    struct leasing *leasing = leasing_of(write);
    size_t next = 1; /* index of the next response; index 0 answers the write itself */
    for (size_t i = 0; i < write->guard_count; i++) {
        const struct guard *guard = &write->guards[i];
        if (guard->tenure == 0) continue;
        const Mvccpb__KeyValue *kv = txn_first_kv(response, next++);
        ownership_written(leasing_ownership(leasing), guard->from, guard->tenure, response->header->revision,
                          kv);
        if (kv != NULL && kv->lease != 0) leasing_release(leasing, guard->from, guard->tenure + 1);
    }
    leasing_release_surplus(leasing);
}

/* Releases the owned keys of a failed write. Their values are unknown, because the write may still take effect. */
static void give_back_all(const struct guarded_write *write)
{
    for (size_t i = 0; i < write->guard_count; i++)
        if (write->guards[i].tenure != 0)
            leasing_release(leasing_of(write), write->guards[i].from, write->guards[i].tenure + 1);
}

/* Extracts the response to the client's write from that of the guarded transaction. Returns NULL if it is missing. */
static ProtobufCMessage *response_of(const struct guarded_write *write, Etcdserverpb__TxnResponse *response)
{
    if (write->guard_count == 0 || is_flat(write)) return &response->base;
    if (response->n_responses == 0) return NULL;
    Etcdserverpb__ResponseOp *inner = response->responses[0];

    if (write->id == API_METHOD_PUT &&
        inner->response_case == ETCDSERVERPB__RESPONSE_OP__RESPONSE_RESPONSE_PUT) {
        inner->response_put->header = response->header;
        return &inner->response_put->base;
    }
    if (write->id == API_METHOD_DELETE_RANGE &&
        inner->response_case == ETCDSERVERPB__RESPONSE_OP__RESPONSE_RESPONSE_DELETE_RANGE) {
        inner->response_delete_range->header = response->header;
        return &inner->response_delete_range->base;
    }
    if (write->id == API_METHOD_TXN &&
        inner->response_case == ETCDSERVERPB__RESPONSE_OP__RESPONSE_RESPONSE_TXN) {
        inner->response_txn->header = response->header;
        return &inner->response_txn->base;
    }
    return NULL;
}

static void answer(const struct guarded_write *write, Etcdserverpb__TxnResponse *response)
{
    const ProtobufCMessage *own = response_of(write, response);
    if (own == NULL) {
        grpc_call_fail(write->call, GRPC_INTERNAL, "a member's response lacks the result of the write");
        return;
    }
    struct blob *packed = message_blob(own);
    read_cache_on_written(proxy_of(write->call)->cache, blob_bytes(packed));
    grpc_call_reply(write->call, packed);
}

static void on_reply(void *context, struct client_reply *reply)
{
    struct guarded_write *write = context;
    struct proxy *proxy = proxy_of(write->call);
    Etcdserverpb__TxnResponse *response = leasing_response(proxy->leasing, reply);
    write->sent = NULL;
    if (response != NULL && write->guard_count > 0 && !response->succeeded) {
        on_refused(write, response);
        return;
    }

    read_cache_on_write(proxy->cache, write->request);
    if (response == NULL) {
        give_back_all(write);
        proxy_finish(write->call, reply->error);
    } else {
        if (write->guard_count > 0) record_owned_values(write, response);
        answer(write, response);
    }
    grpc_call_unref(write->call);
}

/* ---- the gRPC handlers ---- */

static void begin(struct grpc_call *call)
{
    struct guarded_write *write = grpc_call_context(call);
    write->has_room = true;
    grpc_call_ref(call);
    read_cache_on_write(proxy_of(call)->cache, write->request);
    message_visit(write->request, guard_part, write);
    send_guarded(write);
}

static void call_on_message(struct grpc_call *call, struct bytes message)
{
    struct arena *arena = grpc_call_arena(call);
    struct guarded_write *write = arena_zalloc(arena, sizeof(*write));
    (void)proxy_has_users(call);
    write->call = call;
    write->id = proxy_method(call);
    write->pause = first_pause;
    write->request = proxy_decode(call, write->id, message, arena);
    if (write->request == NULL) return;
    grpc_call_set_context(call, write);
    if (grpc_call_reserve_room(call, response_bytes_to_reserve(write->id, write->request))) begin(call);
}

static void call_on_cancel(struct grpc_call *call)
{
    struct guarded_write *write = grpc_call_context(call);
    if (write == NULL || !write->has_room) return;
    if (write->sent != NULL) {
        client_call_cancel(write->sent); /* on_reply follows */
    } else {
        leasing_cancel_wait(leasing_of(write), &write->waiter);
        grpc_call_unref(call);
    }
}

const struct grpc_method proxy_guarded_write = {.on_message = call_on_message,
                                                .on_writable = begin,
                                                .on_cancel = call_on_cancel};
