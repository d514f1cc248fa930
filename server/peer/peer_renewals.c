/* POST /leases/renewals: the leader renews many leases for another member, in one request. etcd lacks this.
 *
 * The request is a sequence of lease IDs, and the response has a number for each: the new TTL in seconds, 0
 * if the lease does not exist, or PEER_RENEW_AGAIN. All are 64-bit big-endian. As with etcd's POST /leases,
 * the sender has checked the permissions of its clients. */
#include "server/peer/peer_internal.h"

#include "api/message.h"
#include "base/container.h"
#include "server/engine/rpc.h"

#include <stdlib.h>

#include "rpc.pb-c.h"

enum { NUMBER_SIZE = sizeof(int64_t) };

struct renewal {
    struct rpc rpc;
    Etcdserverpb__LeaseKeepAliveRequest request;
};

struct renewals {
    struct http_exchange *exchange;
    struct loop_timer timeout;
    size_t count, done;
    struct renewal items[];
};

static int64_t ttl_of(const struct node_request *request, struct arena *arena)
{
    if (request->error != API_OK || request->error_text != NULL) return PEER_RENEW_AGAIN;
    const Etcdserverpb__LeaseKeepAliveResponse *renewed =
        (const void *)message_unpack(&etcdserverpb__lease_keep_alive_response__descriptor,
                                     blob_bytes(request->response), arena, NULL);
    return renewed == NULL ? PEER_RENEW_AGAIN : renewed->ttl;
}

static void renewal_done(struct rpc *rpc)
{
    struct renewals *renewals = rpc->context;
    if (++renewals->done < renewals->count) return;

    struct arena *arena = http_exchange_arena(renewals->exchange);
    uint8_t *body = arena_alloc(arena, renewals->count * NUMBER_SIZE);
    for (size_t i = 0; i < renewals->count; i++) {
        const struct node_request *request = &renewals->items[i].rpc.request;
        be64_put(body + i * NUMBER_SIZE, (uint64_t)ttl_of(request, arena));
        blob_unref(request->response);
    }

    loop_timer_clear(rpc->loop, &renewals->timeout);
    http_exchange_set_context(renewals->exchange, NULL);
    http_respond(renewals->exchange, 200, "application/octet-stream",
                 bytes_of(body, renewals->count * NUMBER_SIZE));
    http_exchange_unref(renewals->exchange);
    free(renewals);
}

static void cancel_rest(struct renewals *renewals)
{
    for (size_t i = 0; i < renewals->count; i++) {
        struct rpc *rpc = &renewals->items[i].rpc;
        if (!rpc->cancelling && !rpc->delivered) rpc_cancel(rpc);
    }
}

/* Cancels the unfinished renewals if at least one has finished, so that a renewal waiting for its lease's
 * revocation cannot delay the response. If none has finished, the node is just slow: the timer is restarted,
 * because queued renewals keep their leases alive. */
static void on_timeout(struct loop *loop, struct loop_timer *timer)
{
    struct renewals *renewals = CONTAINER(timer, struct renewals, timeout);
    if (renewals->done > 0)
        cancel_rest(renewals);
    else
        loop_timer_set(loop, timer, clock_monotonic() + PEER_LEASE_WAIT_MAX);
}

static void on_close(struct http_exchange *exchange)
{
    if (http_exchange_context(exchange) != NULL) cancel_rest(http_exchange_context(exchange));
}

static void renew_all(struct peers *peers, struct http_exchange *exchange, struct bytes ids)
{
    size_t count = ids.size / NUMBER_SIZE;
    struct renewals *renewals = mem_zalloc(1, sizeof(*renewals) + count * sizeof(renewals->items[0]));
    renewals->exchange = http_exchange_ref(exchange);
    renewals->count = count;
    renewals->timeout.run = on_timeout;
    http_exchange_set_context(exchange, renewals);
    loop_timer_set(http_exchange_loop(exchange), &renewals->timeout, clock_monotonic() + PEER_LEASE_WAIT_MAX);

    for (size_t i = 0; i < count; i++) {
        struct renewal *renewal = &renewals->items[i];
        etcdserverpb__lease_keep_alive_request__init(&renewal->request);
        renewal->request.id = (int64_t)be64_get(ids.data + i * NUMBER_SIZE);
        renewal->rpc = (struct rpc){
            .request = {.operation = NODE_LEASE_KEEP_ALIVE, .message = &renewal->request, .internal = true},
            .loop = http_exchange_loop(exchange),
            .done = renewal_done,
            .context = renewals,
            .stays = true,
        };
        rpc_start(&renewal->rpc, peers->engine);
    }
}

static void on_end(struct http_exchange *exchange)
{
    struct peers *peers = http_request(exchange)->context;
    struct bytes ids = http_body(exchange);
    if (!http_method_is(exchange, "POST"))
        http_error(exchange, 405, "Method Not Allowed");
    else if (peers->closed)
        http_error(exchange, 503, "etcdserver: server stopped");
    else if (ids.size == 0 || ids.size % NUMBER_SIZE != 0)
        http_error(exchange, 400, "error unmarshalling request");
    else
        renew_all(peers, exchange, ids);
}

const struct http_handler peer_renewals_handler = {.on_end = on_end,
                                                   .on_close = on_close,
                                                   .body_limit = (size_t)PEER_RENEWALS_MAX * NUMBER_SIZE};
