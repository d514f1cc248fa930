#include "server/proxy/leasing.h"

#include "api/keys.h"
#include "api/message.h"
#include "api/txn.h"
#include "base/clock.h"
#include "base/container.h"
#include "base/duration.h"
#include "server/process/signals.h"
#include "server/proxy/keyspace.h"
#include "server/proxy/proxy_internal.h"

#include <signal.h>
#include <time.h>
#include <uv.h>

/* The TTL of the proxy's lease, which is how long writers wait for an owner that was killed. */
static const int64_t lease_seconds = 10;

static const int64_t drop_timeout = 1 * SECOND, retry_pause = 1 * SECOND,
                     renewal_retry_pause = 500 * MILLISECOND;
/* The delay before a released key may be acquired again, which lets other proxies write to it. etcd's proxy
 * also has this delay. */
static const int64_t reacquire_delay = 2 * SECOND;
static const int64_t auth_pause = 60 * SECOND; /* how long leasing pauses once authentication is seen */

enum { ACQUISITIONS_MAX = 256 }; /* the most acquisitions in flight */

#define REVOKE (BYTES_LITERAL("REVOKE"))

struct leasing {
    struct proxy *proxy;
    struct bytes prefix;
    struct buf rows; /* the full prefix of ownership keys, including --namespace */
    struct ownership *ownership;
    int64_t lease;                             /* the lease of this proxy's ownership keys; 0: none */
    int64_t asked_at;                          /* time since boot at which the last renewal was sent */
    int64_t answers_until;                     /* time since boot until which the lease certainly exists */
    struct client_watch *watch;                /* watches the ownership keys of all proxies */
    bool is_watching;                          /* a member has confirmed the watch */
    struct loop_timer timer;                   /* for the next renewal, or a new lease */
    bool is_asking;                            /* a grant or renewal is in flight */
    size_t acquisitions;                       /* the number of acquisitions in flight */
    uint64_t cluster_id, member_id, raft_term; /* from the last response's header */
    LIST_HEAD(, leasing_waiter) waiters;
    uv_signal_t signals[2];
    int signal; /* the signal to raise again once the lease is revoked */
};

/* Returns a clock that keeps running while the machine sleeps, as the members' clocks do. The monotonic clock
 * would stand still. */
static int64_t time_since_boot(void)
{
    return clock_read(CLOCK_BOOTTIME);
}

struct ownership *leasing_ownership(struct leasing *leasing)
{
    return leasing->ownership;
}

/* ---- transactions on ownership keys ---- */

struct bytes leasing_prefix(const struct leasing *leasing)
{
    return leasing->prefix;
}

bool leasing_overlaps(const struct leasing *leasing, struct bytes from, struct bytes range_end)
{
    return bytes_starts_with(from, leasing->prefix) || key_in_range(leasing->prefix, from, range_end);
}

struct client_call *leasing_txn(struct leasing *leasing, const Etcdserverpb__TxnRequest *txn,
                                const struct client_call_options *options, client_reply_fn *done,
                                void *context)
{
    struct bytes space = leasing->proxy->prefix;
    if (space.size == 0)
        return client_call(leasing->proxy->client, CLIENT_TXN, &txn->base, options, done, context);
    struct arena *arena = arena_new();
    ProtobufCMessage *copy = message_copy(&txn->base, arena);
    keyspace_add_prefix(space, copy, arena);
    struct client_call *call = client_call(leasing->proxy->client, CLIENT_TXN, copy, options, done, context);
    arena_free(arena);
    return call;
}

Etcdserverpb__TxnResponse *leasing_response(struct leasing *leasing, const struct client_reply *reply)
{
    Etcdserverpb__TxnResponse *response = (Etcdserverpb__TxnResponse *)(uintptr_t)reply->response;
    static Etcdserverpb__ResponseHeader no_header = ETCDSERVERPB__RESPONSE_HEADER__INIT;
    if (response == NULL) return NULL;
    if (response->header == NULL) response->header = &no_header;
    keyspace_remove_prefix(leasing->proxy->prefix, &response->base);
    proxy_saw_revision(leasing->proxy, response->header->revision);
    return response;
}

/* A request about the owner of one key. */
struct owner_request {
    struct leasing *leasing;
    int64_t lease;    /* the proxy's lease when the request was sent */
    int64_t revision; /* the request applies to ownership that began before this revision */
    struct loop_timer retry;
    struct buf key;
};

static struct owner_request *owner_request_new(struct leasing *leasing, struct bytes key, int64_t revision)
{
    struct owner_request *request = mem_zalloc(1, sizeof(*request));
    request->leasing = leasing;
    request->lease = leasing->lease;
    request->revision = revision;
    buf_append_bytes(&request->key, key);
    return request;
}

static void owner_request_free(struct owner_request *request)
{
    buf_deinit(&request->key);
    free(request);
}

/* ---- releasing owned keys ---- */

/* Retries a failed deletion of an ownership key until the lease has ended, because writers are waiting for it. */
static void on_row_deleted(void *context, struct client_reply *reply)
{
    struct owner_request *request = context;
    const struct leasing *leasing = request->leasing;
    if (reply->error != NULL && request->lease != 0 && request->lease == leasing->lease)
        loop_timer_set(leasing->proxy->loop, &request->retry, clock_monotonic() + renewal_retry_pause);
    else
        owner_request_free(request);
}

static void send_deletion(struct owner_request *request, const struct client_call_options *options,
                          client_reply_fn *done)
{
    struct arena *arena = arena_new();
    struct bytes row = keyspace_key(request->leasing->prefix, buf_bytes(&request->key), arena);
    struct txn_builder txn = txn_builder_in(arena);
    txn_if_created_before(&txn, row, request->revision);
    txn_delete(&txn, TXN_THEN, row);
    leasing_txn(request->leasing, &txn.request, options, done, request);
    arena_free(arena);
}

static void delete_row(struct loop *loop, struct loop_timer *timer)
{
    struct client_call_options options = proxy_own_call_options();
    (void)loop;
    send_deletion(CONTAINER(timer, struct owner_request, retry), &options, on_row_deleted);
}

void leasing_release(struct leasing *leasing, struct bytes key, int64_t revision)
{
    ownership_end(leasing->ownership, key, revision, time_since_boot() + reacquire_delay);
    struct owner_request *request = owner_request_new(leasing, key, revision);
    request->retry.run = delete_row;
    delete_row(leasing->proxy->loop, &request->retry);
}

void leasing_release_surplus(struct leasing *leasing)
{
    struct buf key = {0};
    int64_t tenure;
    while ((tenure = ownership_evict(leasing->ownership, &key)) != 0)
        leasing_release(leasing, buf_bytes(&key), tenure + 1);
    buf_deinit(&key);
}

static void on_asked(void *context, struct client_reply *reply)
{
    (void)reply; /* after an error the writer asks again */
    owner_request_free(context);
}

void leasing_revoke(struct leasing *leasing, const Mvccpb__KeyValue *row, int64_t revision,
                    const struct client_call_options *options)
{
    struct bytes name = message_bytes(row->key), prefix = leasing->prefix;
    struct bytes key = bytes_skip(name, prefix.size);
    if (row->lease == 0) { /* no owner: delete the key, with the writer's token since the proxy has none */
        ownership_end(leasing->ownership, key, revision, time_since_boot() + reacquire_delay);
        send_deletion(owner_request_new(leasing, key, revision), options, on_asked);
        return;
    }
    if (row->lease == leasing->lease) {
        leasing_release(leasing, key, revision);
        return;
    }

    /* The put keeps the owner's lease, and fails if the key is gone. */
    struct txn_builder txn = txn_builder_in(arena_new());
    txn_if_created_before(&txn, name, revision);
    txn_put(&txn, TXN_THEN, name, REVOKE, 0)->ignore_lease = true;
    leasing_txn(leasing, &txn.request, options, on_asked, owner_request_new(leasing, key, revision));
    arena_free(txn.arena);
}

/* ---- acquiring keys ---- */

/* Records whether the key was acquired. `response` is NULL after an error. */
static void end_acquisition(struct leasing *leasing, struct bytes key,
                            const Etcdserverpb__TxnResponse *response)
{
    int64_t rests_until = time_since_boot() + reacquire_delay;
    if (response == NULL) {
        ownership_refused(leasing->ownership, key, rests_until);
        return;
    }

    const Mvccpb__KeyValue *kv = txn_first_kv(response, 0);
    int64_t revision = response->header->revision;
    bool is_over; /* the members list this proxy as the owner, but it must release the key */
    if (response->succeeded) {
        is_over = !ownership_acquired(leasing->ownership, key, revision, kv, rests_until);
    } else {
        ownership_refused(leasing->ownership, key, rests_until);
        is_over = kv != NULL && kv->lease == leasing->lease; /* an earlier attempt succeeded unnoticed */
    }
    if (is_over) leasing_release(leasing, key, revision + 1);

    leasing->cluster_id = response->header->cluster_id;
    leasing->member_id = response->header->member_id;
    leasing->raft_term = response->header->raft_term;
}

static void on_acquired(void *context, struct client_reply *reply)
{
    struct owner_request *request = context;
    struct leasing *leasing = request->leasing;
    const Etcdserverpb__TxnResponse *response = leasing_response(leasing, reply);
    leasing->acquisitions--;
    if (request->lease == leasing->lease) /* otherwise the ownership has ended with the lease */
        end_acquisition(leasing, buf_bytes(&request->key), response);
    leasing_release_surplus(leasing);
    owner_request_free(request);
}

/* Sends the transaction "if nobody owns KEY and it has no lease, read it and own it; else read who owns it". */
static void acquire(struct leasing *leasing, struct bytes key)
{
    struct arena *arena = arena_new();
    struct bytes row = keyspace_key(leasing->prefix, key, arena);
    struct txn_builder txn = txn_builder_in(arena);
    txn_if_created_at(&txn, row, 0);
    txn_if_without_lease(&txn, key);
    txn_get(&txn, TXN_THEN, key);
    txn_put(&txn, TXN_THEN, row, BYTES_EMPTY, leasing->lease);
    txn_get(&txn, TXN_ELSE, row);

    struct client_call_options options = proxy_own_call_options();
    leasing->acquisitions++;
    leasing_txn(leasing, &txn.request, &options, on_acquired, owner_request_new(leasing, key, 0));
    arena_free(arena);
}

/* ---- reads ---- */

/* Whether an owner may answer this read: it must ask for the current value of one key, without sorting or filters. */
static bool can_answer(const struct leasing *leasing, const Etcdserverpb__RangeRequest *request)
{
    return leasing->lease != 0 && leasing->is_watching && request->key.len > 0 &&
           request->range_end.len == 0 && request->revision == 0 && request->sort_order == 0 &&
           request->sort_target == 0 && request->min_mod_revision == 0 && request->max_mod_revision == 0 &&
           request->min_create_revision == 0 && request->max_create_revision == 0 &&
           !bytes_starts_with(message_bytes(request->key), leasing->prefix);
}

/* Builds the response from an owned value. Nobody else can have written the key, so the value holds at the newest
 * revision. */
static struct blob *answer(const struct leasing *leasing, const Etcdserverpb__RangeRequest *request,
                           const Mvccpb__KeyValue *kv)
{
    Etcdserverpb__RangeResponse response = ETCDSERVERPB__RANGE_RESPONSE__INIT;
    Etcdserverpb__ResponseHeader header = ETCDSERVERPB__RESPONSE_HEADER__INIT;
    Mvccpb__KeyValue copy, *kvs[] = {&copy};

    header.cluster_id = leasing->cluster_id;
    header.member_id = leasing->member_id;
    header.raft_term = leasing->raft_term;
    header.revision = leasing->proxy->newest_revision;

    response.header = &header;
    response.count = kv != NULL;
    response.kvs = kvs;
    response.n_kvs = kv != NULL && !request->count_only;
    if (kv != NULL) copy = *kv;
    if (request->keys_only) copy.value = message_binary(BYTES_EMPTY);
    return message_blob(&response.base);
}

struct blob *leasing_find(struct leasing *leasing, const Etcdserverpb__RangeRequest *request)
{
    const Mvccpb__KeyValue *kv = NULL;
    struct bytes key = message_bytes(request->key);
    int64_t now = time_since_boot();
    if (!can_answer(leasing, request) || now >= leasing->answers_until) return NULL;
    enum ownership_answer found = ownership_read(leasing->ownership, key, now, &kv);
    if (found == OWNERSHIP_KNOWN) return answer(leasing, request, kv);
    if (found == OWNERSHIP_WANTED && leasing->acquisitions < ACQUISITIONS_MAX)
        acquire(leasing, key);
    else if (found == OWNERSHIP_WANTED)
        ownership_refused(leasing->ownership, key, now);
    return NULL;
}

/* ---- writes that wait for other proxies to release keys ---- */

void leasing_wait(struct leasing *leasing, struct leasing_waiter *waiter, int64_t until)
{
    LIST_INSERT_HEAD(&leasing->waiters, waiter, all);
    loop_timer_set(leasing->proxy->loop, &waiter->timer, until);
}

void leasing_cancel_wait(struct leasing *leasing, struct leasing_waiter *waiter)
{
    LIST_REMOVE(waiter, all);
    loop_timer_clear(leasing->proxy->loop, &waiter->timer);
}

static void on_given_back(struct leasing *leasing, struct bytes key)
{
    struct leasing_waiter *waiter;
    LIST_FOREACH (waiter, &leasing->waiters, all)
        if (key_in_range(key, waiter->from, waiter->range_end) && waiter->missing > 0 &&
            --waiter->missing == 0)
            loop_timer_set(leasing->proxy->loop, &waiter->timer, clock_monotonic());
}

/* ---- the lease and the watch ---- */

static void set_lease_timer(struct leasing *leasing, int64_t pause)
{
    loop_timer_set(leasing->proxy->loop, &leasing->timer, clock_monotonic() + pause);
}

static void retry_later(struct leasing *leasing, const char *what, const struct client_error *error)
{
    log_warn(leasing->proxy->logger, what, LOG_BYTES("prefix", leasing->prefix),
             LOG_STRING("error", error == NULL ? "" : error->message));
    set_lease_timer(leasing, error != NULL && proxy_is_auth_error(error) ? auth_pause : retry_pause);
}

static void ignore_reply(void *context, struct client_reply *reply)
{
    (void)context, (void)reply;
}

/* Revokes the proxy's lease, which releases all owned keys at once. */
static void drop_lease(struct leasing *leasing, client_reply_fn *done)
{
    Etcdserverpb__LeaseRevokeRequest request = ETCDSERVERPB__LEASE_REVOKE_REQUEST__INIT;
    struct client_call_options options = {.deadline = client_deadline_after(drop_timeout)};
    ownership_end_all(leasing->ownership);
    request.id = leasing->lease;
    leasing->lease = 0;
    client_call(leasing->proxy->client, CLIENT_LEASE_REVOKE, &request.base, &options, done, leasing);
}

void leasing_end_all(struct leasing *leasing)
{
    if (leasing->lease == 0) return;
    drop_lease(leasing, ignore_reply);
    set_lease_timer(leasing, auth_pause);
}

static void on_row_event(struct leasing *leasing, const Mvccpb__Event *event)
{
    const Mvccpb__KeyValue *row = event->kv;
    struct bytes name = message_bytes(row->key), rows = buf_bytes(&leasing->rows);
    struct bytes key = bytes_skip(name, rows.size);
    if (event->type == MVCCPB__EVENT__EVENT_TYPE__DELETE) {
        ownership_end(leasing->ownership, key, row->mod_revision, time_since_boot() + reacquire_delay);
        on_given_back(leasing, key);
    } else if (row->lease != 0 && row->lease == leasing->lease &&
               bytes_equal(message_bytes(row->value), REVOKE)) {
        leasing_release(leasing, key, row->mod_revision);
    }
}

static void on_watch_event(void *context, struct client_event *event)
{
    struct leasing *leasing = context;
    const Etcdserverpb__WatchResponse *response = (const void *)event->response;
    if (event->kind == CLIENT_EVENT_END) { /* a revocation may have been missed */
        leasing->watch = NULL;
        leasing->is_watching = false;
        if (leasing->lease != 0) drop_lease(leasing, ignore_reply);
        retry_later(leasing, "the watch on key ownership ended; releasing all owned keys", event->error);
        return;
    }
    if (response->created) leasing->is_watching = true;
    for (size_t i = 0; i < response->n_events; i++) on_row_event(leasing, response->events[i]);
}

static void watch_rows(struct leasing *leasing)
{
    struct arena *arena = arena_new();
    struct bytes rows = buf_bytes(&leasing->rows);
    const struct client_watch_options options = {.key = rows,
                                                 .range_end = key_prefix_end(rows, arena),
                                                 .fragment = true,
                                                 .created_notify = true};
    leasing->watch = client_watch_start(leasing->proxy->client, &options, on_watch_event, leasing);
    arena_free(arena);
}

/* Extends the time for which owned keys may be served, counted from when the grant or renewal was sent. */
static void on_renewed(struct leasing *leasing, int64_t ttl)
{
    leasing->answers_until = leasing->asked_at + ttl * SECOND / 3 * 2;
    set_lease_timer(leasing, ttl * SECOND / 3);
}

static void on_lease(void *context, struct client_reply *reply)
{
    struct leasing *leasing = context;
    const Etcdserverpb__LeaseGrantResponse *response = (const void *)reply->response;
    leasing->is_asking = false;
    if (reply->error != NULL) {
        retry_later(leasing, "failed to get a lease for key ownership", reply->error);
        return;
    }
    leasing->lease = response->id;
    on_renewed(leasing, response->ttl);
}

static void on_renewal(void *context, struct client_reply *reply)
{
    struct leasing *leasing = context;
    const Etcdserverpb__LeaseKeepAliveResponse *response = (const void *)reply->response;
    leasing->is_asking = false;
    if (leasing->lease == 0) { /* the lease was dropped meanwhile */
        if (!loop_timer_is_set(&leasing->timer)) set_lease_timer(leasing, retry_pause);
    } else if (reply->error == NULL) {
        on_renewed(leasing, response->ttl);
    } else if (client_error_is(reply->error, API_ERROR_LEASE_NOT_FOUND)) {
        ownership_end_all(leasing->ownership);
        leasing->lease = 0;
        retry_later(leasing, "lost the lease for key ownership", reply->error);
    } else if (proxy_is_auth_error(reply->error)) {
        leasing_end_all(leasing);
    } else {
        set_lease_timer(leasing, renewal_retry_pause);
    }
}

/* Stops leasing if the probing read needs a user. etcd 3.5 renews leases for anybody, so renewals would not reveal
 * that authentication was enabled directly at the members. */
static void on_read(void *context, struct client_reply *reply)
{
    if (reply->error != NULL && proxy_is_auth_error(reply->error)) leasing_end_all(context);
}

static void probe_authentication(struct leasing *leasing, const struct client_call_options *options)
{
    Etcdserverpb__RangeRequest request = ETCDSERVERPB__RANGE_REQUEST__INIT;
    request.key = message_binary(buf_bytes(&leasing->rows));
    request.serializable = 1;
    client_call(leasing->proxy->client, CLIENT_RANGE, &request.base, options, on_read, leasing);
}

static void on_timer(struct loop *loop, struct loop_timer *timer)
{
    struct leasing *leasing = CONTAINER(timer, struct leasing, timer);
    struct client *client = leasing->proxy->client;
    struct client_call_options options = proxy_own_call_options();
    (void)loop;
    if (leasing->watch == NULL) watch_rows(leasing);
    if (leasing->is_asking) return; /* the callback of that request sets the timer */

    leasing->is_asking = true;
    leasing->asked_at = time_since_boot();
    if (leasing->lease != 0) {
        probe_authentication(leasing, &options);
        client_keep_alive_once(client, leasing->lease, &options, on_renewal, leasing);
        return;
    }

    Etcdserverpb__LeaseGrantRequest request = ETCDSERVERPB__LEASE_GRANT_REQUEST__INIT;
    request.ttl = lease_seconds;
    client_call(client, CLIENT_LEASE_GRANT, &request.base, &options, on_lease, leasing);
}

/* ---- the end of the process ---- */

static void on_lease_ended(void *context, struct client_reply *reply)
{
    const struct leasing *leasing = context;
    (void)reply;
    raise(leasing->signal);
}

/* Revokes the lease before exiting, so that writers need not wait for it to expire. A second signal exits at once. */
static void on_signal(uv_signal_t *handle, int number)
{
    struct leasing *leasing = handle->data;
    leasing->signal = number;
    for (size_t i = 0; i < 2; i++) uv_signal_stop(&leasing->signals[i]); /* restores the default action */
    signals_prepare();
    loop_timer_clear(leasing->proxy->loop, &leasing->timer);
    if (leasing->lease == 0)
        raise(number);
    else
        drop_lease(leasing, on_lease_ended);
}

static void handle_signals(struct leasing *leasing)
{
    static const int numbers[2] = {SIGTERM, SIGINT};
    for (size_t i = 0; i < 2; i++) {
        uv_signal_init(loop_uv(leasing->proxy->loop), &leasing->signals[i]);
        leasing->signals[i].data = leasing;
        uv_signal_start(&leasing->signals[i], on_signal, numbers[i]);
    }
}

struct leasing *leasing_new(struct proxy *proxy, struct bytes prefix)
{
    struct leasing *leasing = mem_zalloc(1, sizeof(*leasing));
    leasing->proxy = proxy;
    leasing->prefix = prefix;
    buf_append_bytes(&leasing->rows, proxy->prefix);
    buf_append_bytes(&leasing->rows, prefix);
    leasing->ownership = ownership_new();
    leasing->timer.run = on_timer;
    LIST_INIT(&leasing->waiters);
    handle_signals(leasing);
    loop_timer_set(proxy->loop, &leasing->timer, clock_monotonic());
    return leasing;
}
