#include "net/inflight.h"

#include "base/cgroup.h"
#include "base/container.h"
#include "base/crc32c.h"
#include "base/memory.h"
#include "net/transport.h"

#include <assert.h>
#include <stdlib.h>
#include <sys/param.h>
#include <sys/resource.h>

enum {
    DEFAULT_BYTES = 384 << 20,
    LEAST_BYTES = 4 << 20,
    /* Five seconds, counted in polls and not by the clock, so that a paused server does not blame its
     * clients. */
    STALL_POLLS = 5 * SECOND / BUDGET_POLL,
    STALL_BYTES = 64 * 1024, /* a connection that moves fewer bytes during STALL_POLLS has stalled */
};

/* Checks the waiting claims and the stalled connections of one loop. Its timer runs while a claim waits or a
 * connection is polled. */
struct poller {
    struct loop *loop;
    struct loop_timer timer;
    struct budget_queue waiting;
    LIST_HEAD(, inflight) connections;
};

struct progress {
    int64_t delivered;
    uint64_t read;
    unsigned shortage;
};

struct inflight {
    size_t references;
    struct transport *transport; /* NULL: closed */
    struct inflight_budget *budget;
    struct poller *poller;
    uint32_t client;
    size_t wide_window;
    struct budget_account requests, responses, small_responses;

    /* Memory that stays claimed until the client sends or reads. While there is any, the connection is polled
     * for stalls. */
    size_t arriving; /* number of requests that have memory but have not fully arrived */
    struct budget_claim unsent, small_unsent;
    size_t in_pieces; /* the bytes of responses that have not been passed to the connection in full */
    bool is_polled;
    LIST_ENTRY(inflight) link;
    unsigned polls;
    struct progress before; /* the progress at the previous stall check */
};

static uint64_t resource_limit(unsigned resource)
{
    struct rlimit limit;
    return getrlimit(resource, &limit) == 0 ? limit.rlim_cur : UINT64_MAX;
}

static uint64_t usable_memory(void)
{
    uint64_t host = uv_get_total_memory(); /* 0: unknown */
    uint64_t memory = MIN(cgroup_memory(""), MIN(resource_limit(RLIMIT_DATA), resource_limit(RLIMIT_AS)));
    return host == 0 ? memory : MIN(memory, host);
}

void inflight_budget_init(struct inflight_budget *budget, uint64_t bytes, const struct logger *logger)
{
    uint64_t memory = usable_memory();
    if (bytes == 0) bytes = MIN(memory / 4, DEFAULT_BYTES);
    budget->responses.largest = (size_t)MIN(memory / 2, SIZE_MAX / 4);
    budget->requests.limit = budget->for_events = (size_t)MIN(MAX(bytes, LEAST_BYTES), SIZE_MAX / 4) / 4;
    budget->small_responses.limit = budget->requests.limit / 2;
    budget->responses.limit = 2 * budget->requests.limit - budget->small_responses.limit;
    budget->logger = logger;
}

/* ---- polling for free memory and for stalled connections ---- */

static void update_timer(struct poller *poller)
{
    if (poller->waiting.count == 0 && LIST_EMPTY(&poller->connections))
        loop_timer_clear(poller->loop, &poller->timer);
    else if (!loop_timer_is_set(&poller->timer))
        loop_timer_set(poller->loop, &poller->timer, loop_now(poller->loop) + BUDGET_POLL);
}

static size_t claimed_unsent(const struct inflight *inflight)
{
    return inflight->unsent.size + inflight->small_unsent.size;
}

static size_t held(const struct inflight *inflight)
{
    return inflight->requests.held + inflight->responses.held + inflight->small_responses.held;
}

/* Reduces the claims to what is still unsent. HTTP/2 interleaves the responses, so the small ones are done first. */
static void release_sent(struct inflight *inflight, size_t unsent)
{
    budget_set(&inflight->unsent, MIN(inflight->unsent.size, unsent));
    budget_set(&inflight->small_unsent, MIN(inflight->small_unsent.size, unsent - inflight->unsent.size));
}

static void update_polling(struct inflight *inflight)
{
    bool is_uploading = inflight->arriving > 0 && inflight->requests.held >= BUDGET_ALLOWANCE;
    bool is_polled = inflight->transport != NULL && (is_uploading || claimed_unsent(inflight) > 0);
    if (is_polled == inflight->is_polled) return;
    inflight->is_polled = is_polled;
    inflight->polls = 0;
    if (is_polled)
        LIST_INSERT_HEAD(&inflight->poller->connections, inflight, link);
    else
        LIST_REMOVE(inflight, link);
    update_timer(inflight->poller);
}

static size_t unsent_bytes(const struct inflight *inflight)
{
    const struct transport *transport = inflight->transport;
    size_t queued = transport->queued == NULL ? 0 : *transport->queued;
    return transport_pending(transport) + queued + inflight->in_pieces;
}

/* A response may be a single allocation, which is freed only after its last byte. So one that exceeds the whole budget
 * counts in full until then. */
static void count_unsent(struct inflight *inflight)
{
    const struct transport *transport = inflight->transport;
    size_t of_responses = transport->queued == NULL ? transport_pending(transport) : *transport->queued;
    bool is_huge = inflight->unsent.size > inflight->budget->responses.limit;
    size_t unsent = unsent_bytes(inflight);
    if (is_huge && of_responses >= BUDGET_ALLOWANCE) unsent = MAX(unsent, inflight->unsent.size);
    release_sent(inflight, unsent);
}

static void evict(struct inflight *inflight, const char *reason)
{
    log_warn(inflight->budget->logger, "closing a stalled connection, because others wait for its memory",
             LOG_STRING("remote-addr", transport_peer_address(inflight->transport)),
             LOG_STRING("reason", reason), LOG_SIZE("held", held(inflight)));
    metric_add(&inflight->budget->evictions, 1);
    transport_close(inflight->transport, NULL);
}

static void check_progress(struct inflight *inflight)
{
    const struct progress before = inflight->before;
    const struct progress now = {transport_delivered(inflight->transport), inflight->transport->bytes_read,
                                 budget_shortage(&inflight->requests) +
                                     budget_shortage(&inflight->responses) +
                                     budget_shortage(&inflight->small_responses)};
    inflight->before = now;
    if (inflight->polls == 0 || now.shortage == before.shortage) return;
    size_t unsent = claimed_unsent(inflight);
    if (unsent >= BUDGET_ALLOWANCE && now.delivered - before.delivered < STALL_BYTES)
        evict(inflight, "the client does not read its responses");
    else if (unsent == 0 && now.read - before.read < STALL_BYTES)
        evict(inflight, "the client does not finish its requests");
}

static void poll_connection(struct inflight *inflight)
{
    count_unsent(inflight);
    update_polling(inflight);
    if (!inflight->is_polled) return;
    if (inflight->polls % STALL_POLLS == 0) check_progress(inflight);
    inflight->polls++;
}

static struct inflight *owner_of(const struct inflight_request *request)
{
    return CONTAINER(request->claim.account, struct inflight, requests);
}

static void await_request(struct inflight_request *request)
{
    request->is_arriving = true;
    owner_of(request)->arriving++;
    update_polling(owner_of(request));
}

static void on_granted(void *context, struct budget_claim *claim)
{
    struct inflight_request *request = CONTAINER(claim, struct inflight_request, claim);
    (void)context;
    await_request(request);
    request->on_granted(request);
}

static void on_poll_time(struct loop *loop, struct loop_timer *timer)
{
    struct poller *poller = CONTAINER(timer, struct poller, timer);
    (void)loop;
    for (struct inflight *inflight = LIST_FIRST(&poller->connections), *next; inflight != NULL;
         inflight = next) {
        next = LIST_NEXT(inflight, link);
        poll_connection(inflight);
    }
    budget_grant(&poller->waiting, on_granted, NULL);
    update_timer(poller);
}

/* ---- connections ---- */

static uint32_t hash_client(struct transport *transport, struct bytes agent)
{
    const char *address = transport_peer_address(transport), *port = strrchr(address, ':');
    const char *name = transport_peer_common_name(transport);
    uint32_t hash = crc32c(0, address, port == NULL ? 0 : (size_t)(port - address));
    if (name != NULL) hash = crc32c(hash, name, strlen(name));
    return crc32c(hash, agent.data, agent.size) | UINT32_C(1) << 31;
}

struct inflight *inflight_of(struct transport *transport, struct inflight_budget *budget, struct bytes agent)
{
    static const char key;
    if (transport->inflight != NULL) return inflight_ref(transport->inflight);

    struct inflight *inflight = mem_zalloc(1, sizeof(*inflight));
    inflight->references = 2; /* the caller's and the transport's */
    inflight->transport = transport;
    inflight->budget = budget;
    inflight->client = hash_client(transport, agent);
    budget_open(&inflight->requests, &budget->requests, inflight->client);
    budget_open(&inflight->responses, &budget->responses, inflight->client);
    budget_open(&inflight->small_responses, &budget->small_responses, inflight->client);
    inflight->responses.small = inflight->small_unsent.account = &inflight->small_responses;
    inflight->unsent.account = &inflight->responses;

    inflight->poller = loop_local(transport->loop, &key, sizeof(*inflight->poller));
    inflight->poller->loop = transport->loop;
    inflight->poller->timer.run = on_poll_time;
    transport->inflight = inflight;
    return inflight;
}

struct inflight *inflight_ref(struct inflight *inflight)
{
    if (inflight != NULL) inflight->references++;
    return inflight;
}

void inflight_unref(struct inflight *inflight)
{
    if (inflight == NULL || --inflight->references > 0) return;
    assert(held(inflight) == 0);
    free(inflight);
}

void inflight_close(struct inflight *inflight)
{
    inflight->transport = NULL;
    inflight->budget->wide_windows -= inflight->wide_window;
    release_sent(inflight, 0);
    update_polling(inflight);
    update_timer(inflight->poller);
    inflight_unref(inflight);
}

uint32_t inflight_client(const struct inflight *inflight)
{
    return inflight->client;
}

/* ---- requests and responses ---- */

bool inflight_claim(struct inflight *inflight, struct inflight_request *request, size_t size, uint64_t kind)
{
    request->claim.account = &inflight->requests;
    if (!budget_claim(&inflight->poller->waiting, &request->claim, size, kind)) {
        update_timer(inflight->poller);
        return false;
    }
    await_request(request);
    return true;
}

void inflight_settle(struct inflight_request *request, size_t size)
{
    if (request->claim.account == NULL) return;
    if (request->is_arriving) owner_of(request)->arriving--;
    request->is_arriving = false;
    budget_set(&request->claim, size);
}

bool inflight_widen(struct inflight *inflight, size_t window)
{
    struct inflight_budget *budget = inflight->budget;
    size_t taken = budget->wide_windows;
    assert(inflight->transport != NULL && inflight->wide_window == 0);
    if (taken + window > budget->requests.limit ||
        !atomic_compare_exchange_strong(&budget->wide_windows, &taken, taken + window))
        return false;
    inflight->wide_window = window;
    return true;
}

struct budget_account *inflight_responses(struct inflight *inflight)
{
    return &inflight->responses;
}

void inflight_send(struct inflight *inflight, size_t size)
{
    if (inflight->transport == NULL) return;
    if (unsent_bytes(inflight) + size < BUDGET_ALLOWANCE) return;
    count_unsent(inflight);
    struct budget_claim *claim =
        budget_is_small(&inflight->responses, size) ? &inflight->small_unsent : &inflight->unsent;
    budget_set(claim, claim->size + size);
    update_polling(inflight);
}

void inflight_begin_pieces(struct inflight *inflight, size_t size)
{
    inflight->in_pieces += size;
}

void inflight_end_pieces(struct inflight *inflight, size_t size)
{
    assert(size <= inflight->in_pieces);
    inflight->in_pieces -= size;
}
