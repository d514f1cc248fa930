#include "server/rules/rules_internal.h"

#include "base/container.h"
#include "base/memory.h"
#include "mvcc/store.h"

#include <stdlib.h>

enum {
    CLIENTS_MAX = 4096, /* beyond this number, new clients share one allowance */
    /* Requests per second that a blocked client may still make, of the kinds that are never refused, such as
     * an administrator's maintenance. */
    BLOCKED_RATE = 10,
};

#define DEEP_DEBT SECOND

static const char OTHERS[] = "others";

struct allowance {
    char name[RATE_LIMIT_NAME_SIZE];
    struct bucket bucket;
    UT_hash_handle hh;
};

/* ---- the table of clients; the lock is held ---- */

/* Frees the allowances that are full. Nothing is lost, because a new client starts with a full one. */
static void forget_idle(struct rules *rules, int64_t now)
{
    struct allowance *allowance, *next;
    HASH_ITER (hh, rules->allowances, allowance, next) {
        if (allowance->bucket.full_at > now) continue;
        HASH_DEL(rules->allowances, allowance);
        free(allowance);
    }
}

static struct bucket *bucket_of_client(struct rules *rules, const char *name, int64_t now)
{
    struct allowance *allowance = NULL;
    HASH_FIND_STR(rules->allowances, name, allowance);
    if (allowance != NULL) return &allowance->bucket;
    if (HASH_COUNT(rules->allowances) >= CLIENTS_MAX) forget_idle(rules, now);
    if (HASH_COUNT(rules->allowances) >= CLIENTS_MAX && name != OTHERS)
        return bucket_of_client(rules, OTHERS, now);

    allowance = mem_zalloc(1, sizeof(*allowance));
    snprintf(allowance->name, sizeof(allowance->name), "%s", name);
    HASH_ADD_STR(rules->allowances, name, allowance);
    return &allowance->bucket;
}

void rate_limit_free_clients(struct rules *rules)
{
    forget_idle(rules, INT64_MAX);
}

/* ---- charging for bytes ---- */

static int64_t price_of(const struct active_rule *throttle, enum rule_measure measure, uint64_t amount)
{
    return bucket_price(amount, rule_limit(throttle->rule, measure));
}

static bool is_exempt(const struct active_rule *throttle, uint64_t answer)
{
    return throttle->rule->larger_than > 0 && answer <= throttle->rule->larger_than;
}

/* Charges `work` to the built-in throttle, and `bytes` to the other throttles attached to the call. Either
 * all are charged and 0 is returned, or none is and the time to wait is returned. `answer` is the size of the
 * answer so far, without the parts already charged. */
static int64_t charge_throttles(struct rate_limit *rate_limit, uint64_t work, uint64_t bytes, uint64_t answer,
                                enum charge_terms terms)
{
    struct rules *rules = rate_limit->rules;
    struct account {
        struct active_rule *throttle;
        struct bucket *bucket;
        uint64_t amount, prepaid; /* what this call was charged at admission does not count as debt */
    } accounts[1 + RATE_LIMIT_THROTTLES_MAX], *end = accounts;
    if (!rules_are_active(rules)) return 0;

    int64_t now = clock_monotonic(), delay = 0;
    pthread_mutex_lock(&rules->lock);
    if (rules->client_rate != NULL)
        *end++ = (struct account){rules->client_rate, bucket_of_client(rules, rate_limit->client, now), work,
                                  rate_limit->prepaid};
    for (size_t i = 0; i < RATE_LIMIT_THROTTLES_MAX && rate_limit->throttles[i] != 0; i++) {
        struct active_rule *throttle = rules_find(rules, rate_limit->throttles[i]);
        if (throttle == NULL || is_exempt(throttle, rate_limit->answered + answer)) continue;
        uint64_t arrears = is_exempt(throttle, rate_limit->answered) ? rate_limit->answered : 0;
        *end++ = (struct account){throttle, &throttle->bytes, arrears + bytes, rate_limit->request_size};
    }

    for (const struct account *account = accounts; account < end && terms != CHARGE_ALWAYS; account++) {
        int64_t debt =
            bucket_debt(account->bucket, now) - price_of(account->throttle, RULE_BYTES, account->prepaid);
        if (terms == CHARGE_UNLESS_DEEP_IN_DEBT) debt -= DEEP_DEBT;
        if (debt <= delay || account->throttle->rule->observe) continue;
        delay = debt;
        if (terms == CHARGE_UNLESS_IN_DEBT && !account->throttle->rule->built_in)
            metric_add(&account->throttle->delayed, 1);
        rate_limit->slowed_by = account->throttle->serial;
    }
    for (const struct account *account = accounts; account < end && delay == 0; account++)
        bucket_charge(account->bucket, price_of(account->throttle, RULE_BYTES, account->amount), now);
    pthread_mutex_unlock(&rules->lock);
    return min_int64(delay, SECOND);
}

static uint64_t work_of(uint64_t bytes)
{
    return bytes < MVCC_WORK_BYTES ? MVCC_WORK_BYTES : bytes;
}

static int64_t charge(struct rate_limit *rate_limit, uint64_t work, uint64_t bytes, enum charge_terms terms)
{
    int64_t delay =
        charge_throttles(rate_limit, work_of(work + rate_limit->request_size) - rate_limit->prepaid, bytes,
                         bytes, terms);
    if (delay > 0) return delay;

    rate_limit->prepaid = rate_limit->request_size = 0;
    if (rate_limit->call == NULL) rate_limit->answered += bytes;
    return 0;
}

int64_t rate_limit_charge(struct rate_limit *rate_limit, uint64_t bytes, enum charge_terms terms)
{
    return charge(rate_limit, bytes, bytes, terms);
}

/* Charges the larger of the read work and the response's size: the read work already covers the response of a
 * read, but not the response of a write. */
int64_t rate_limit_charge_request(struct rate_limit *rate_limit, const struct node_request *request,
                                  enum charge_terms terms)
{
    uint64_t work = request->read_work * MVCC_WORK_BYTES, size = node_response_size(request);
    return charge(rate_limit, work > size ? work : size, size, terms);
}

/* The request's size is charged at once, so that the next request sees the cost. */
bool rate_limit_admits(struct rate_limit *rate_limit)
{
    if (rate_limit->is_admitted) return true;
    uint64_t work = work_of(rate_limit->request_size);
    rate_limit->is_admitted =
        charge_throttles(rate_limit, work, 0, 0,
                         rate_limit->is_refusable ? CHARGE_UNLESS_IN_DEBT : CHARGE_ALWAYS) == 0;
    if (rate_limit->is_admitted) rate_limit->prepaid = work;
    return rate_limit->is_admitted;
}

bool rate_limit_allows_next_part(struct rate_limit *rate_limit, uint64_t bytes_so_far)
{
    return !rate_limit->is_refusable ||
           charge_throttles(rate_limit, 0, 0, bytes_so_far, CHARGE_UNLESS_DEEP_IN_DEBT) == 0;
}

void rate_limit_refuse(struct rate_limit *rate_limit, struct node_request *request)
{
    struct rules *rules = rate_limit->rules;
    pthread_mutex_lock(&rules->lock);
    struct active_rule *throttle = rules_find(rules, rate_limit->slowed_by);
    request->error = throttle == NULL ? API_ERROR_THROTTLED : throttle->refusal.error;
    request->error_text = throttle == NULL ? NULL : throttle->refusal.text;
    if (throttle != NULL) verdict_refuses(throttle);
    pthread_mutex_unlock(&rules->lock);
}

/* ---- the operator's throttles at admission; the lock is held ---- */

static bool is_attached(const struct rate_limit *rate_limit, const struct active_rule *throttle)
{
    for (size_t i = 0; i < RATE_LIMIT_THROTTLES_MAX; i++)
        if (rate_limit->throttles[i] == throttle->serial) return true;
    return false;
}

/* If the call already has RATE_LIMIT_THROTTLES_MAX throttles, the oldest is dropped, because a stream may
 * outlive many rules. */
void rate_limit_attach_throttle(struct rate_limit *rate_limit, const struct active_rule *throttle)
{
    uint64_t *ties = rate_limit->throttles;
    if (is_attached(rate_limit, throttle)) return;
    memmove(ties + 1, ties, (RATE_LIMIT_THROTTLES_MAX - 1) * sizeof(*ties));
    ties[0] = throttle->serial;
}

/* Returns the call's state if its bytes are counted and it is not a stream of requests, otherwise NULL. Such
 * a call is charged at admission only once, however many requests it sends to the node. */
static const struct rate_limit *single_call_of(const struct attempt *attempt)
{
    const struct rate_limit *rate_limit = attempt->origin->ticket;
    return rate_limit != NULL && rate_limit->call == NULL ? rate_limit : NULL;
}

static bool must_charge(const struct active_rule *active, const struct attempt *attempt)
{
    if (active->rule->action != RULE_THROTTLE || !verdict_applies(active->rule, attempt)) return false;
    return single_call_of(attempt) == NULL || !is_attached(single_call_of(attempt), active);
}

static int64_t debt_of(const struct active_rule *throttle, const struct attempt *attempt, int64_t now)
{
    if (verdict_is_small(throttle->rule, attempt)) return 0;
    int64_t of_bytes = single_call_of(attempt) == NULL ? 0 : bucket_debt(&throttle->bytes, now);
    return max_int64(bucket_debt(&throttle->requests, now), of_bytes);
}

/* Charges a request to a throttle, if that applies to it. Like charge_spared_request, returns how long the request has
 * to wait. */
static int64_t charge_at_admission(struct active_rule *active, const struct attempt *attempt, int64_t now)
{
    int64_t debt = debt_of(active, attempt, now);
    /* deep debt gets here only for an observing rule, which has counted a refusal */
    if (debt > DEEP_DEBT || !must_charge(active, attempt)) return 0;
    bucket_charge(&active->requests, price_of(active, RULE_REQUESTS, 1), now);
    if (single_call_of(attempt) != NULL && !verdict_is_small(active->rule, attempt))
        bucket_charge(&active->bytes, price_of(active, RULE_BYTES, single_call_of(attempt)->request_size),
                      now);
    if (attempt->origin->ticket != NULL) rate_limit_attach_throttle(attempt->origin->ticket, active);
    return debt;
}

/* Charges a lease renewal or maintenance request, which rules may delay but never refuse. These have a
 * separate allowance, so they are slowed only if they are a flood themselves. */
static int64_t charge_spared_request(struct active_rule *active, const struct attempt *attempt, int64_t now)
{
    const Cetcdpb__Rule *rule = active->rule;
    int64_t rate = rule->action == RULE_BLOCK ? BLOCKED_RATE : rule_limit(rule, RULE_REQUESTS);
    if (rate == RULE_UNLIMITED || !verdict_applies(rule, attempt)) return 0;
    int64_t debt = bucket_debt(&active->spared, now);
    if (debt < DEEP_DEBT) bucket_charge(&active->spared, bucket_price(1, rate), now);
    return min_int64(debt, DEEP_DEBT);
}

static struct node_verdict throttle(struct rules *rules, const struct attempt *attempt, int64_t now)
{
    bool is_spared = attempt->is_spared || api_method(attempt->origin->method)->class_id == API_CLASS_RENEWAL;
    for (size_t i = rules->built_in_count; i < rules->count && !is_spared; i++) {
        struct active_rule *active = rules->active[i];
        if (debt_of(active, attempt, now) <= DEEP_DEBT || !must_charge(active, attempt)) continue;
        if (verdict_refuses(active)) return active->refusal;
    }

    struct node_verdict verdict = {0};
    for (size_t i = rules->built_in_count; i < rules->count; i++) {
        struct active_rule *active = rules->active[i];
        int64_t wait = is_spared ? charge_spared_request(active, attempt, now)
                                 : charge_at_admission(active, attempt, now);
        if (wait > 0) metric_add(&active->delayed, 1);
        if (!active->rule->observe) verdict.wait = max_int64(verdict.wait, wait);
    }
    return verdict;
}

/* ---- calls ---- */

struct node_verdict rate_limit_check(struct rules *rules, const struct attempt *attempt)
{
    pthread_mutex_lock(&rules->lock);
    struct node_verdict verdict = throttle(rules, attempt, clock_monotonic());
    pthread_mutex_unlock(&rules->lock);
    if (attempt->request != NULL) return verdict;

    struct rate_limit *stream = attempt->origin->ticket;
    atomic_store(&stream->watch_wait, verdict.wait);
    verdict.wait = 0;
    return verdict;
}

int64_t rate_limit_take_watch_wait(struct rate_limit *rate_limit)
{
    return atomic_exchange(&rate_limit->watch_wait, 0);
}

void rate_limit_name_user(struct rate_limit *rate_limit, struct bytes user)
{
    pthread_mutex_lock(&rate_limit->rules->lock);
    snprintf(rate_limit->client, sizeof(rate_limit->client), "user %.*s", (int)user.size,
             (const char *)user.data);
    bytes_copy(rate_limit->user, user);
    rate_limit->user_size = user.size;
    pthread_mutex_unlock(&rate_limit->rules->lock);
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

void rate_limit_init(struct rate_limit *rate_limit, struct rules *rules, const struct grpc_call *call,
                     size_t request_size)
{
    *rate_limit = (struct rate_limit){
        .rules = rules,
        .request_size = request_size,
        .is_refusable = !grpc_call_is_for_another(call),
        .is_admitted = rules->client_rate == NULL,
    };
    if (rules->built_in_count > 0) name_connection(rate_limit, call);
}

/* ---- streams ---- */

/* A task that ends a blocked stream, posted to the stream's loop. */
struct stream_end {
    struct loop_task task;
    struct rate_limit *stream; /* NULL: the stream was closed meanwhile */
    enum grpc_code code;
    const char *text;
};

void rate_limit_open_stream(struct rate_limit *rate_limit, struct rules *rules, struct grpc_call *call)
{
    rate_limit_init(rate_limit, rules, call, 0);
    rate_limit->is_admitted = true;
    rate_limit->call = call;
    rate_limit->loop = grpc_call_loop(call);
    rate_limit->connection = connection_of_call(call);
    pthread_mutex_lock(&rules->lock);
    LIST_INSERT_HEAD(&rules->streams, rate_limit, link);
    pthread_mutex_unlock(&rules->lock);
}

void rate_limit_close_stream(struct rate_limit *rate_limit)
{
    pthread_mutex_lock(&rate_limit->rules->lock);
    LIST_REMOVE(rate_limit, link);
    if (rate_limit->end != NULL) rate_limit->end->stream = NULL;
    pthread_mutex_unlock(&rate_limit->rules->lock);
}

static void on_stream_end(struct loop *loop, struct loop_task *task)
{
    struct stream_end *end = CONTAINER(task, struct stream_end, task);
    struct rate_limit *stream = end->stream;
    (void)loop;
    if (stream != NULL) {
        pthread_mutex_lock(&stream->rules->lock);
        stream->end = NULL;
        pthread_mutex_unlock(&stream->rules->lock);
        /* Close the connection if the client is not reading. The status is sent after all pending data, so
         * the stream would otherwise stay open, with its watchers and memory. */
        struct transport *transport = grpc_call_transport(stream->call);
        if (transport != NULL && grpc_call_pending(stream->call) >= GRPC_SEND_LOW)
            transport_close(transport, NULL);
        grpc_call_finish(stream->call, end->code, bytes_from_string(end->text));
    }
    free(end);
}

void rate_limit_end_stream(struct rate_limit *stream, enum grpc_code code, const char *text)
{
    const struct stream_end end = {.task.run = on_stream_end, .stream = stream, .code = code, .text = text};
    if (stream->end != NULL) return;
    stream->end = mem_dup(&end, sizeof(end));
    loop_post(stream->loop, &stream->end->task);
}

/* ---- metrics ---- */

void rate_limit_count_refusal(const struct rate_limit *rate_limit, enum api_error error)
{
    bool is_size = error == API_ERROR_RANGE_TOO_LARGE || error == API_ERROR_WRITE_ANSWER_TOO_LARGE ||
                   error == API_ERROR_LIST_TOO_LARGE;
    if (is_size) metric_add(&rate_limit->rules->refused_for_size, 1);
    if (error == API_ERROR_RATE_LIMITED) metric_add(&rate_limit->rules->refused_for_rate, 1);
}

/* Anybody may read the metrics, so they name no client. */
void rate_limit_write_metrics(struct metrics_writer *writer, struct rules *rules)
{
    if (rules->built_in_count == 0) return;
    metrics_begin(writer, "etcd_server_client_refused_total", "counter",
                  "Requests that were refused because of a limit for all clients, by limit.");
    metrics_sample(writer, "limit=\"range\"", (double)metric_read(&rules->refused_for_size));
    metrics_sample(writer, "limit=\"share\"", (double)metric_read(&rules->refused_for_rate));
}
