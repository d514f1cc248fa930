#include "server/services/shares.h"

#include "base/duration.h"
#include "base/list.h"
#include "base/memory.h"
#include "mvcc/store.h"
#include "net/loop.h"

#include <pthread.h>
#include <stdlib.h>

enum {
    CLIENTS_MAX = 4096, /* beyond this number, new clients share one allowance */
    TOKENS_MAX = 4096,
    NAMED_MAX = 100, /* clients with a metric of their own; the others share one */
    NAME_SIZE = 128,
};

static const char OTHERS[] = "others";

struct client {
    char name[NAME_SIZE]; /* "user alice", "certificate alice", "address 10.0.0.7" */
    int64_t allowance;    /* bytes */
    int64_t grown_at;     /* when the allowance was last refilled */
    UT_hash_handle hh;
};

/* The user of a simple token. The node returns it with the response to the first request. */
struct token {
    char name[NAME_SIZE];
    UT_hash_handle hh;
    char text[];
};

struct refusals {
    char name[NAME_SIZE];
    uint64_t of_share, of_range;
    UT_hash_handle hh;
};

struct shares {
    pthread_mutex_t lock;
    int64_t limit; /* bytes a second; 0: none */
    struct client *clients;
    struct token *tokens;
    struct refusals *refusals; /* never freed, because counters must not decrease */
};

struct shares *shares_new(uint64_t bytes_per_second)
{
    struct shares *shares = mem_zalloc(1, sizeof(*shares));
    pthread_mutex_init(&shares->lock, NULL);
    shares->limit = bytes_per_second < INT64_MAX / 2 ? (int64_t)bytes_per_second : INT64_MAX / 2;
    return shares;
}

static void forget_tokens(struct shares *shares)
{
    struct token *token, *next;
    HASH_ITER (hh, shares->tokens, token, next) {
        HASH_DEL(shares->tokens, token);
        free(token);
    }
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
    forget_tokens(shares);
    pthread_mutex_destroy(&shares->lock);
    free(shares);
}

/* ---- names of clients; the lock is held ---- */

static void name_user(char name[NAME_SIZE], struct bytes user)
{
    snprintf(name, NAME_SIZE, "user %.*s", (int)user.size, (const char *)user.data);
}

static void name_connection(struct grpc_call *call, char name[NAME_SIZE])
{
    const char *common = grpc_call_peer_common_name(call), *peer = grpc_call_peer(call);
    const char *port = strrchr(peer, ':');
    if (common != NULL)
        snprintf(name, NAME_SIZE, "certificate %s", common);
    else
        snprintf(name, NAME_SIZE, "address %.*s", port == NULL ? (int)strlen(peer) : (int)(port - peer),
                 peer);
}

static void learn_token(struct shares *shares, struct bytes text, struct bytes user)
{
    struct token *token;
    HASH_FIND(hh, shares->tokens, text.data, text.size, token);
    if (token != NULL) return;
    if (HASH_COUNT(shares->tokens) >= TOKENS_MAX) forget_tokens(shares);
    token = mem_zalloc(1, sizeof(*token) + text.size);
    memcpy(token->text, text.data, text.size);
    name_user(token->name, user);
    HASH_ADD_KEYPTR(hh, shares->tokens, token->text, text.size, token);
}

static void name_client(const struct shares *shares, struct grpc_call *call,
                        const struct node_identity *identity, char name[NAME_SIZE])
{
    struct token *token = NULL;
    if (identity->kind == NODE_IDENTITY_TOKEN)
        HASH_FIND(hh, shares->tokens, identity->text.data, identity->text.size, token);
    if (token != NULL)
        memcpy(name, token->name, NAME_SIZE);
    else if (identity->kind == NODE_IDENTITY_CLAIMS)
        name_user(name, identity->text);
    else
        name_connection(call, name);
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

/* ---- a request ---- */

static bool is_limited(const struct grpc_call *call)
{
    const struct grpc_method *method = grpc_call_method(call);
    return strcmp(method->service, "etcdserverpb.KV") == 0 && strcmp(method->name, "Compact") != 0 &&
           !grpc_call_is_for_another(call);
}

bool shares_admit(struct shares *shares, struct grpc_call *call, const struct node_identity *identity)
{
    char name[NAME_SIZE];
    if (shares->limit == 0 || !is_limited(call)) return true;
    pthread_mutex_lock(&shares->lock);
    name_client(shares, call, identity, name);
    struct client *client = find_client(shares, name);
    grow(shares, client);
    bool is_admitted = client->allowance > 0;
    if (!is_admitted) find_refusals(shares, name)->of_share++;
    pthread_mutex_unlock(&shares->lock);
    return is_admitted;
}

int64_t shares_delay(struct shares *shares, struct grpc_call *call, const struct node_identity *identity)
{
    char name[NAME_SIZE];
    if (shares->limit == 0) return 0;
    pthread_mutex_lock(&shares->lock);
    name_client(shares, call, identity, name);
    struct client *client = find_client(shares, name);
    grow(shares, client);
    int64_t missing = 1 - client->allowance;
    pthread_mutex_unlock(&shares->lock);
    if (missing <= 0) return 0;
    if (missing >= shares->limit) return SECOND;
    return 1 + (int64_t)((double)missing / (double)shares->limit * (double)SECOND);
}

/* The work of a read includes its response, but that of a write does not. */
static int64_t cost_of(const struct node_request *request)
{
    uint64_t cost = request->read_work * MVCC_WORK_BYTES;
    if (request->response != NULL && cost < request->response->size) cost = request->response->size;
    cost += request->raw.size;
    if (cost < MVCC_WORK_BYTES) cost = MVCC_WORK_BYTES;
    return cost > INT64_MAX / 4 ? INT64_MAX / 4 : (int64_t)cost;
}

void shares_charge(struct shares *shares, struct grpc_call *call, const struct node_request *request)
{
    char name[NAME_SIZE];
    bool is_too_large = request->error == API_ERROR_RANGE_TOO_LARGE;
    if (!is_limited(call) || (shares->limit == 0 && !is_too_large)) return;
    pthread_mutex_lock(&shares->lock);
    if (request->user != NULL && request->identity.kind == NODE_IDENTITY_TOKEN)
        learn_token(shares, request->identity.text, blob_bytes(request->user));
    name_client(shares, call, &request->identity, name);
    if (shares->limit > 0) find_client(shares, name)->allowance -= cost_of(request);
    if (is_too_large) find_refusals(shares, name)->of_range++;
    pthread_mutex_unlock(&shares->lock);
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
