#include "server/services/shares.h"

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
    char name[SHARE_NAME_SIZE];
    int64_t allowance; /* bytes */
    int64_t grown_at;  /* when the allowance was last refilled */
    UT_hash_handle hh;
};

struct refusals {
    char name[SHARE_NAME_SIZE];
    uint64_t of_share, of_range;
    UT_hash_handle hh;
};

struct shares {
    pthread_mutex_t lock;
    int64_t limit; /* bytes a second; 0: none */
    struct client *clients;
    struct refusals *refusals; /* never freed, because counters must not decrease */
};

struct shares *shares_new(uint64_t bytes_per_second)
{
    struct shares *shares = mem_zalloc(1, sizeof(*shares));
    pthread_mutex_init(&shares->lock, NULL);
    shares->limit = bytes_per_second < INT64_MAX / 2 ? (int64_t)bytes_per_second : INT64_MAX / 2;
    return shares;
}

void shares_free(struct shares *shares)
{
    struct client *client, *next_client;
    struct refusals *refusals, *next;
    if (shares == NULL) return;
    HASH_ITER (hh, shares->clients, client, next_client) {
        HASH_DEL(shares->clients, client);
        free(client);
    }
    HASH_ITER (hh, shares->refusals, refusals, next) {
        HASH_DEL(shares->refusals, refusals);
        free(refusals);
    }
    pthread_mutex_destroy(&shares->lock);
    free(shares);
}

/* ---- allowances; the lock is held ---- */

static void grow(const struct shares *shares, struct client *client)
{
    int64_t now = clock_monotonic();
    double grown = (double)shares->limit * (double)(now - client->grown_at) / (double)SECOND;
    if (grown < 1) return;
    double allowance = (double)client->allowance + grown;
    client->allowance = allowance < (double)shares->limit ? (int64_t)allowance : shares->limit;
    client->grown_at = now;
}

/* Frees clients with a full allowance: new ones are the same. */
static void forget_idle(struct shares *shares)
{
    struct client *client, *next;
    HASH_ITER (hh, shares->clients, client, next) {
        grow(shares, client);
        if (client->allowance < shares->limit) continue;
        HASH_DEL(shares->clients, client);
        free(client);
    }
}

static struct client *find_client(struct shares *shares, const char *name)
{
    struct client *client = NULL;
    HASH_FIND_STR(shares->clients, name, client);
    if (client != NULL) return client;
    if (HASH_COUNT(shares->clients) >= CLIENTS_MAX) forget_idle(shares);
    if (HASH_COUNT(shares->clients) >= CLIENTS_MAX) {
        name = OTHERS;
        HASH_FIND_STR(shares->clients, name, client);
        if (client != NULL) return client;
    }
    client = mem_zalloc(1, sizeof(*client));
    snprintf(client->name, sizeof(client->name), "%s", name);
    client->allowance = shares->limit;
    client->grown_at = clock_monotonic();
    HASH_ADD_STR(shares->clients, name, client);
    return client;
}

static struct refusals *find_refusals(struct shares *shares, const char *name)
{
    struct refusals *refusals = NULL;
    HASH_FIND_STR(shares->refusals, name, refusals);
    if (refusals == NULL && HASH_COUNT(shares->refusals) >= NAMED_MAX) {
        name = OTHERS;
        HASH_FIND_STR(shares->refusals, name, refusals);
    }
    if (refusals != NULL) return refusals;
    refusals = mem_zalloc(1, sizeof(*refusals));
    snprintf(refusals->name, sizeof(refusals->name), "%s", name);
    HASH_ADD_STR(shares->refusals, name, refusals);
    return refusals;
}

/* ---- a call ---- */

/* Returns the time until the terms are met, at most a second. What the call has paid in advance does not
 * stand in its own way. The lock is held. */
static int64_t delay_of(const struct share *share, struct client *client, enum share_terms terms)
{
    int64_t limit = share->shares->limit;
    grow(share->shares, client);
    int64_t missing = 1 - client->allowance - share->prepaid;
    if (terms == SHARE_UNLESS_DEEP_IN_DEBT) missing -= limit;
    if (missing <= 0 || terms == SHARE_ALWAYS) return 0;
    if (missing >= limit) return SECOND;
    return 1 + (int64_t)((double)missing / (double)limit * (double)SECOND);
}

/* Subtracts `change` if the terms are met. */
static int64_t settle(const struct share *share, int64_t change, enum share_terms terms)
{
    struct shares *shares = share->shares;
    if (shares == NULL || shares->limit == 0) return 0;
    pthread_mutex_lock(&shares->lock);
    struct client *client = find_client(shares, share->client);
    int64_t delay = delay_of(share, client, terms);
    if (delay == 0) client->allowance -= change;
    pthread_mutex_unlock(&shares->lock);
    return delay;
}

static int64_t cost_of(uint64_t bytes)
{
    if (bytes < MVCC_WORK_BYTES) return MVCC_WORK_BYTES;
    return bytes > INT64_MAX / 4 ? INT64_MAX / 4 : (int64_t)bytes;
}

int64_t share_pay(struct share *share, uint64_t bytes, enum share_terms terms)
{
    int64_t delay = settle(share, cost_of(bytes + share->request_size) - share->prepaid, terms);
    if (delay > 0) return delay;
    share->request_size = 0;
    share->prepaid = 0;
    return 0;
}

/* The work of a read includes its response, but that of a write does not. */
int64_t share_pay_request(struct share *share, const struct node_request *request, enum share_terms terms)
{
    uint64_t work = request->read_work * MVCC_WORK_BYTES, size = node_response_size(request);
    return share_pay(share, work > size ? work : size, terms);
}

void share_name_user(struct share *share, struct bytes user)
{
    if (user.size > 0)
        snprintf(share->client, sizeof(share->client), "user %.*s", (int)user.size, (const char *)user.data);
}

/* The request is paid at once, so that the next one already sees its cost. */
static bool admits(struct node_share *node_share, struct bytes user)
{
    struct share *share = CONTAINER(node_share, struct share, node);
    if (share->is_admitted) return true;
    share_name_user(share, user);
    int64_t cost = cost_of(share->request_size);
    share->is_admitted = settle(share, cost, share->is_refusable ? SHARE_UNLESS_IN_DEBT : SHARE_ALWAYS) == 0;
    if (share->is_admitted) share->prepaid = cost;
    return share->is_admitted;
}

static bool lets_read_on(struct node_share *node_share)
{
    const struct share *share = CONTAINER(node_share, struct share, node);
    return !share->is_refusable || settle(share, 0, SHARE_UNLESS_DEEP_IN_DEBT) == 0;
}

/* The certificate is that of the connection, so that it also names a client of the gateway. */
static void name_connection(struct share *share, const struct grpc_call *call)
{
    struct transport *transport = grpc_call_transport(call);
    const char *common = transport == NULL ? NULL : transport_peer_common_name(transport);
    const char *peer = grpc_call_peer(call), *port = strrchr(peer, ':');
    if (common != NULL)
        snprintf(share->client, sizeof(share->client), "certificate %s", common);
    else
        snprintf(share->client, sizeof(share->client), "address %.*s",
                 port == NULL ? (int)strlen(peer) : (int)(port - peer), peer);
}

void share_init(struct share *share, struct shares *shares, const struct grpc_call *call, size_t request_size)
{
    *share = (struct share){
        .node = {.admits = admits, .lets_read_on = lets_read_on},
        .shares = shares,
        .request_size = request_size,
        .is_refusable = !grpc_call_is_for_another(call),
    };
    if (shares != NULL) name_connection(share, call);
}

struct node_share *share_for_node(struct share *share)
{
    return share->shares == NULL ? NULL : &share->node;
}

void share_count_refusal(const struct share *share, enum api_error error)
{
    bool is_size = error == API_ERROR_RANGE_TOO_LARGE || error == API_ERROR_WRITE_ANSWER_TOO_LARGE ||
                   error == API_ERROR_LIST_TOO_LARGE;
    if (share->shares == NULL || (!is_size && error != API_ERROR_SHARE_USED_UP)) return;
    pthread_mutex_lock(&share->shares->lock);
    struct refusals *refusals = find_refusals(share->shares, share->client);
    ++*(is_size ? &refusals->of_range : &refusals->of_share);
    pthread_mutex_unlock(&share->shares->lock);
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

void shares_write_metrics(struct metrics_writer *writer, struct shares *shares)
{
    struct refusals *refusals, *next;
    metrics_begin(writer, "etcd_server_client_refused_total", "counter",
                  "Requests that were refused because of a limit, and whose they were.");
    pthread_mutex_lock(&shares->lock);
    HASH_ITER (hh, shares->refusals, refusals, next) {
        write_refusals(writer, refusals->name, "share", refusals->of_share);
        write_refusals(writer, refusals->name, "range", refusals->of_range);
    }
    pthread_mutex_unlock(&shares->lock);
}
