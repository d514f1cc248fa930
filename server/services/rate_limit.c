#include "server/services/rate_limit.h"

#include "base/container.h"
#include "base/duration.h"
#include "base/list.h"
#include "base/memory.h"
#include "mvcc/store.h"
#include "net/loop.h"

#include <pthread.h>
#include <stdlib.h>

enum {
    CLIENTS_MAX = 4096, /* beyond this number, new clients share one allowance */
    NAMED_MAX = 100,    /* clients with a metric of their own; the others share one */
};

static const char OTHERS[] = "others";

struct client {
    char name[RATE_LIMIT_NAME_SIZE];
    int64_t allowance;   /* bytes that the client may still use; negative: its debt */
    int64_t refilled_at; /* when the allowance was last refilled */
    UT_hash_handle hh;
};

struct refusals {
    char name[RATE_LIMIT_NAME_SIZE];
    uint64_t of_rate, of_range;
    UT_hash_handle hh;
};

struct rate_limiter {
    pthread_mutex_t lock;
    int64_t limit; /* bytes a second; 0: none */
    struct client *clients;
    struct refusals *refusals; /* never freed, because counters must not decrease */
};

struct rate_limiter *rate_limiter_new(uint64_t bytes_per_second)
{
    struct rate_limiter *limiter = mem_zalloc(1, sizeof(*limiter));
    pthread_mutex_init(&limiter->lock, NULL);
    limiter->limit = bytes_per_second < INT64_MAX / 2 ? (int64_t)bytes_per_second : INT64_MAX / 2;
    return limiter;
}

void rate_limiter_free(struct rate_limiter *limiter)
{
    struct client *client, *next_client;
    struct refusals *refusals, *next;
    if (limiter == NULL) return;
    HASH_ITER (hh, limiter->clients, client, next_client) {
        HASH_DEL(limiter->clients, client);
        free(client);
    }
    HASH_ITER (hh, limiter->refusals, refusals, next) {
        HASH_DEL(limiter->refusals, refusals);
        free(refusals);
    }
    pthread_mutex_destroy(&limiter->lock);
    free(limiter);
}

/* ---- allowances; the lock is held ---- */

static void refill(const struct rate_limiter *limiter, struct client *client)
{
    int64_t now = clock_monotonic();
    double grown = (double)limiter->limit * (double)(now - client->refilled_at) / (double)SECOND;
    if (grown < 1) return;
    double allowance = (double)client->allowance + grown;
    client->allowance = allowance < (double)limiter->limit ? (int64_t)allowance : limiter->limit;
    client->refilled_at = now;
}

/* Frees the clients whose allowance is full. Nothing is lost, because a new client starts with a full one. */
static void forget_idle(struct rate_limiter *limiter)
{
    struct client *client, *next;
    HASH_ITER (hh, limiter->clients, client, next) {
        refill(limiter, client);
        if (client->allowance < limiter->limit) continue;
        HASH_DEL(limiter->clients, client);
        free(client);
    }
}

static struct client *find_client(struct rate_limiter *limiter, const char *name)
{
    struct client *client = NULL;
    HASH_FIND_STR(limiter->clients, name, client);
    if (client != NULL) return client;
    if (HASH_COUNT(limiter->clients) >= CLIENTS_MAX) forget_idle(limiter);
    if (HASH_COUNT(limiter->clients) >= CLIENTS_MAX) {
        name = OTHERS;
        HASH_FIND_STR(limiter->clients, name, client);
        if (client != NULL) return client;
    }
    client = mem_zalloc(1, sizeof(*client));
    snprintf(client->name, sizeof(client->name), "%s", name);
    client->allowance = limiter->limit;
    client->refilled_at = clock_monotonic();
    HASH_ADD_STR(limiter->clients, name, client);
    return client;
}

static struct refusals *find_refusals(struct rate_limiter *limiter, const char *name)
{
    struct refusals *refusals = NULL;
    HASH_FIND_STR(limiter->refusals, name, refusals);
    if (refusals == NULL && HASH_COUNT(limiter->refusals) >= NAMED_MAX) {
        name = OTHERS;
        HASH_FIND_STR(limiter->refusals, name, refusals);
    }
    if (refusals != NULL) return refusals;
    refusals = mem_zalloc(1, sizeof(*refusals));
    snprintf(refusals->name, sizeof(refusals->name), "%s", name);
    HASH_ADD_STR(limiter->refusals, name, refusals);
    return refusals;
}

/* ---- a call ---- */

/* Returns how long until the client's allowance has refilled enough to satisfy `terms`, at most a second.
 * What this call was charged at admission does not count as debt. The caller holds the lock. */
static int64_t delay_of(const struct rate_limit *rate_limit, struct client *client, enum charge_terms terms)
{
    int64_t limit = rate_limit->limiter->limit;
    refill(rate_limit->limiter, client);
    int64_t missing = 1 - client->allowance - rate_limit->prepaid;
    if (terms == CHARGE_UNLESS_DEEP_IN_DEBT) missing -= limit;
    if (missing <= 0 || terms == CHARGE_ALWAYS) return 0;
    if (missing >= limit) return SECOND;
    return 1 + (int64_t)((double)missing / (double)limit * (double)SECOND);
}

/* Subtracts `change` from the client's allowance and returns 0. If the client has more debt than `terms`
 * permit, subtracts nothing and returns how long to wait. */
static int64_t settle(const struct rate_limit *rate_limit, int64_t change, enum charge_terms terms)
{
    struct rate_limiter *limiter = rate_limit->limiter;
    if (limiter == NULL || limiter->limit == 0) return 0;
    pthread_mutex_lock(&limiter->lock);
    struct client *client = find_client(limiter, rate_limit->client);
    int64_t delay = delay_of(rate_limit, client, terms);
    if (delay == 0) client->allowance -= change;
    pthread_mutex_unlock(&limiter->lock);
    return delay;
}

static int64_t cost_of(uint64_t bytes)
{
    if (bytes < MVCC_WORK_BYTES) return MVCC_WORK_BYTES;
    return bytes > INT64_MAX / 4 ? INT64_MAX / 4 : (int64_t)bytes;
}

int64_t rate_limit_charge(struct rate_limit *rate_limit, uint64_t bytes, enum charge_terms terms)
{
    int64_t delay =
        settle(rate_limit, cost_of(bytes + rate_limit->request_size) - rate_limit->prepaid, terms);
    if (delay > 0) return delay;
    rate_limit->request_size = 0;
    rate_limit->prepaid = 0;
    return 0;
}

/* Charges the larger of the read work and the response size. The read work already covers the response of a
 * read, but not the response of a write. */
int64_t rate_limit_charge_request(struct rate_limit *rate_limit, const struct node_request *request,
                                  enum charge_terms terms)
{
    uint64_t work = request->read_work * MVCC_WORK_BYTES, size = node_response_size(request);
    return rate_limit_charge(rate_limit, work > size ? work : size, terms);
}

void rate_limit_name_user(struct rate_limit *rate_limit, struct bytes user)
{
    if (user.size > 0)
        snprintf(rate_limit->client, sizeof(rate_limit->client), "user %.*s", (int)user.size,
                 (const char *)user.data);
}

/* Decides whether the node may run the request. Its size is charged at once, so that the next request sees the cost. */
static bool admits(struct node_rate_limit *node_rate_limit, struct bytes user)
{
    struct rate_limit *rate_limit = CONTAINER(node_rate_limit, struct rate_limit, node);
    if (rate_limit->is_admitted) return true;
    rate_limit_name_user(rate_limit, user);
    int64_t cost = cost_of(rate_limit->request_size);
    rate_limit->is_admitted =
        settle(rate_limit, cost, rate_limit->is_refusable ? CHARGE_UNLESS_IN_DEBT : CHARGE_ALWAYS) == 0;
    if (rate_limit->is_admitted) rate_limit->prepaid = cost;
    return rate_limit->is_admitted;
}

static bool lets_read_on(struct node_rate_limit *node_rate_limit)
{
    const struct rate_limit *rate_limit = CONTAINER(node_rate_limit, struct rate_limit, node);
    return !rate_limit->is_refusable || settle(rate_limit, 0, CHARGE_UNLESS_DEEP_IN_DEBT) == 0;
}

/* Names the client by its certificate's common name, or else by its address. The certificate is taken from
 * the connection, so this also works for calls through the JSON gateway. */
static void name_connection(struct rate_limit *rate_limit, const struct grpc_call *call)
{
    const char *common = grpc_call_connection_name(call);
    const char *peer = grpc_call_peer(call), *port = strrchr(peer, ':');
    if (common != NULL)
        snprintf(rate_limit->client, sizeof(rate_limit->client), "certificate %s", common);
    else
        snprintf(rate_limit->client, sizeof(rate_limit->client), "address %.*s",
                 port == NULL ? (int)strlen(peer) : (int)(port - peer), peer);
}

void rate_limit_init(struct rate_limit *rate_limit, struct rate_limiter *limiter,
                     const struct grpc_call *call, size_t request_size)
{
    *rate_limit = (struct rate_limit){
        .node = {.admits = admits, .lets_read_on = lets_read_on},
        .limiter = limiter,
        .request_size = request_size,
        .is_refusable = !grpc_call_is_for_another(call),
    };
    if (limiter != NULL) name_connection(rate_limit, call);
}

struct node_rate_limit *rate_limit_for_node(struct rate_limit *rate_limit)
{
    return rate_limit->limiter == NULL ? NULL : &rate_limit->node;
}

void rate_limit_count_refusal(const struct rate_limit *rate_limit, enum api_error error)
{
    bool is_size = error == API_ERROR_RANGE_TOO_LARGE || error == API_ERROR_WRITE_ANSWER_TOO_LARGE ||
                   error == API_ERROR_LIST_TOO_LARGE;
    if (rate_limit->limiter == NULL || (!is_size && error != API_ERROR_RATE_LIMITED)) return;
    pthread_mutex_lock(&rate_limit->limiter->lock);
    struct refusals *refusals = find_refusals(rate_limit->limiter, rate_limit->client);
    ++*(is_size ? &refusals->of_range : &refusals->of_rate);
    pthread_mutex_unlock(&rate_limit->limiter->lock);
}

/* ---- metrics ---- */

static void write_refusals(struct metrics_writer *writer, const char *name, const char *limit, uint64_t count)
{
    struct buf labels = {0};
    if (count == 0) return;
    buf_append_string(&labels, "client=\"");
    metrics_append_label(&labels, name);
    buf_printf(&labels, "\",limit=\"%s\"", limit);
    metrics_sample(writer, buf_string(&labels), (double)count);
    buf_deinit(&labels);
}

void rate_limiter_write_metrics(struct metrics_writer *writer, struct rate_limiter *limiter)
{
    struct refusals *refusals, *next;
    metrics_begin(writer, "etcd_server_client_refused_total", "counter",
                  "Requests that were refused because of a limit, by client.");
    pthread_mutex_lock(&limiter->lock);
    HASH_ITER (hh, limiter->refusals, refusals, next) {
        write_refusals(writer, refusals->name, "share", refusals->of_rate);
        write_refusals(writer, refusals->name, "range", refusals->of_range);
    }
    pthread_mutex_unlock(&limiter->lock);
}
