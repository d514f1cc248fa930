#include "server/services/call_observer.h"

#include "api/describe.h"
#include "api/message.h"
#include "base/duration.h"
#include "base/log_code.h"
#include "base/memory.h"
#include "base/metrics_writer.h"
#include "base/wire.h"
#include "server/conditions/conditions.h"
#include "server/engine/rpc.h"
#include "server/services/service.h"

#include <assert.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>

#include "rpc.pb-c.h"

/* Clients choose their version strings, so only this many are counted separately; the rest count as
 * unknown. */
enum { VERSIONS_MAX = 32, VERSION_SIZE = 32, BOUNDS = 11, LABELS_MAX = 320 };

/* Prometheus' default buckets, in seconds. */
static const double bounds[BOUNDS] = {.005, .01, .025, .05, .1, .25, .5, 1, 2.5, 5, 10};

struct client_version {
    char text[VERSION_SIZE];
    metric_counter unary, stream;
};

struct durations {
    metric_counter counts[BOUNDS + 1];
    metric_counter sum; /* nanoseconds */
};

struct call_observer {
    struct call_observer_config config;
    struct client_version versions[VERSIONS_MAX]; /* [0]: unknown */
    atomic_size_t version_count;                  /* entries below this index are complete and never change */
    pthread_mutex_t adding;
    struct durations durations[API_METHOD_COUNT];
};

struct call_observer *call_observer_new(const struct call_observer_config *config)
{
    struct call_observer *observer = mem_zalloc(1, sizeof(*observer));
    assert(config->method_count <= API_METHOD_COUNT);
    observer->config = *config;
    snprintf(observer->versions[0].text, VERSION_SIZE, "unknown");
    atomic_store(&observer->version_count, 1);
    pthread_mutex_init(&observer->adding, NULL);
    return observer;
}

void call_observer_free(struct call_observer *observer)
{
    if (observer == NULL) return;
    pthread_mutex_destroy(&observer->adding);
    free(observer);
}

/* ---- client versions ---- */

/* Whether the text can be used as a label without escaping. */
static bool is_version_text(struct bytes text)
{
    for (size_t i = 0; i < text.size; i++) {
        uint8_t c = text.data[i];
        if (c <= ' ' || c > '~' || c == '"' || c == '\\') return false;
    }
    return text.size > 0 && text.size < VERSION_SIZE;
}

static struct client_version *find_version(struct call_observer *observer, struct bytes text)
{
    size_t count = atomic_load_explicit(&observer->version_count, memory_order_acquire);
    for (size_t i = 0; i < count; i++)
        if (bytes_equal(text, bytes_from_string(observer->versions[i].text))) return &observer->versions[i];
    return NULL;
}

static struct client_version *add_version(struct call_observer *observer, struct bytes text)
{
    pthread_mutex_lock(&observer->adding);
    struct client_version *version = find_version(observer, text);
    size_t count = atomic_load(&observer->version_count);
    if (version == NULL && count < VERSIONS_MAX) {
        version = &observer->versions[count];
        bytes_copy(version->text, text);
        atomic_store_explicit(&observer->version_count, count + 1, memory_order_release);
    }
    pthread_mutex_unlock(&observer->adding);
    return version == NULL ? &observer->versions[0] : version;
}

void call_observer_begin(struct call_observer *observer, const struct grpc_call *call)
{
    struct bytes text;
    struct client_version *version = &observer->versions[0];
    if (grpc_call_metadata(call, "client-api-version", &text) && is_version_text(text)) {
        version = find_version(observer, text);
        if (version == NULL) version = add_version(observer, text);
    }
    bool is_unary = grpc_call_method(call)->kind == GRPC_UNARY;
    metric_add(is_unary ? &version->unary : &version->stream, 1);
}

/* ---- slow calls ---- */

/* The values of etcd's "request stats" line; -1 for methods that etcd does not analyze. */
struct call_stats {
    int64_t request_count, request_size, response_count, response_size;
    struct buf content;
};

/* Gets the number of deleted keys, or which branch of a transaction ran. Both are in the response's first
 * piece. */
static void read_response(struct call_stats *stats, const struct rpc *rpc)
{
    enum { DELETED_OR_SUCCEEDED = 2 };
    const Etcdserverpb__TxnRequest *txn = rpc->request.message;
    struct wire_reader reader = wire_reader_of(blob_bytes(rpc->request.response));
    struct wire_field field;
    uint64_t value = 0;
    while (wire_next(&reader, &field))
        if (field.number == DELETED_OR_SUCCEEDED && field.type == WIRE_VARINT) value = field.value;
    if (rpc->request.operation == NODE_DELETE_RANGE) stats->response_count = (int64_t)value;
    if (rpc->request.operation == NODE_TXN)
        stats->request_count = (int64_t)(value != 0 ? txn->n_success : txn->n_failure);
}

static void gather(struct call_stats *stats, struct grpc_call *call)
{
    const struct rpc *rpc = grpc_call_context(call);
    *stats = (struct call_stats){-1, -1, -1, -1, {0}};
    if (!service_method_of(call)->is_asked_of_node || rpc == NULL) return;
    if (rpc->request.operation > NODE_TXN) return;
    stats->request_count = rpc->request.operation == NODE_PUT;
    stats->request_size = (int64_t)rpc->request.raw.size;
    stats->response_count = stats->response_size = 0;
    message_describe(&stats->content, rpc->request.message);
    if (!rpc->delivered || rpc->request.response == NULL) return;
    stats->response_size = (int64_t)(rpc->request.response->size + rpc->request.response_rest.size);
    if (rpc->request.operation == NODE_RANGE)
        stats->response_count = (int64_t)rpc->request.response_count;
    else
        read_response(stats, rpc);
}

static struct log_field unless_empty(const char *key, struct bytes value)
{
    return value.size > 0 ? LOG_BYTES(key, value) : (struct log_field){.kind = LOG_FIELD_ABSENT};
}

static void log_stats(struct call_observer *observer, struct grpc_call *call, int64_t took,
                      enum log_level level)
{
    struct call_stats stats;
    struct buf type = {0}, user = {0};
    const char *certificate = grpc_call_peer_common_name(call);
    const struct grpc_method *method = grpc_call_method(call);
    gather(&stats, call);
    accounting_write_user(call, &user);
    buf_printf(&type, "/%s/%s", method->service, method->name);
    LOG_AT(observer->config.logger, level, "request stats", LOG_TIME("start time", clock_wall() - took),
           LOG_DURATION("time spent", took), LOG_STRING("remote", grpc_call_peer(call)),
           LOG_STRING("response type", buf_string(&type)), LOG_INT("request count", stats.request_count),
           LOG_INT("request size", stats.request_size), LOG_INT("response count", stats.response_count),
           LOG_INT("response size", stats.response_size),
           LOG_STRING("request content", buf_string(&stats.content)), unless_empty("user", buf_bytes(&user)),
           unless_empty("certificate", certificate == NULL ? BYTES_EMPTY : bytes_from_string(certificate)),
           unless_empty("user agent", caller_truncate_name(grpc_call_agent(call))), LOG_CODE(SLOW_CALL));
    buf_deinit(&user);
    buf_deinit(&type);
    buf_deinit(&stats.content);
}

static void count_duration(struct durations *durations, int64_t took)
{
    size_t i = 0;
    while (i < BOUNDS && (double)took > bounds[i] * 1e9) i++;
    metric_add(&durations->counts[i], 1);
    metric_add(&durations->sum, took > 0 ? (uint64_t)took : 0);
}

/* Locks, compactions and large answers take long as a matter of course. */
static bool should_be_quick(struct grpc_call *call)
{
    enum { ANSWER_LARGE = 2 * 1024 * 1024 };
    const struct api_method *method = api_method(service_method_of(call)->id);
    uint64_t received, sent;
    grpc_call_traffic(call, &received, &sent);
    return sent < ANSWER_LARGE && api_method_has(method, API_IS_QUICK);
}

static bool may_log(struct loop *loop)
{
    static const char key;
    return log_quota_spend(loop_local(loop, &key, sizeof(struct log_quota)), loop_now(loop) / SECOND);
}

void call_observer_end(struct call_observer *observer, struct grpc_call *call)
{
    const struct call_observer_config *config = &observer->config;
    bool is_unary = grpc_call_method(call)->kind == GRPC_UNARY;
    bool is_debug = log_wants(config->logger, LOG_DEBUG);
    int64_t took = clock_monotonic() - grpc_call_started(call);
    if (config->extensive) count_duration(&observer->durations[grpc_call_method_index(call)], took);
    if (took >= SECOND / 2 && should_be_quick(call)) conditions_add_slow_call(took);
    if (is_unary && (is_debug || (took > config->slow && may_log(grpc_call_loop(call)))))
        log_stats(observer, call, took, took > config->slow ? LOG_WARN : LOG_DEBUG);
}

/* ---- metrics ---- */

static void write_versions(struct metrics_writer *writer, struct call_observer *observer)
{
    char labels[LABELS_MAX];
    size_t count = atomic_load_explicit(&observer->version_count, memory_order_acquire);
    metrics_begin(writer, "etcd_server_client_requests_total", "counter",
                  "Calls started, by the API version that the client reports.");
    for (size_t i = 0; i < count; i++) {
        struct client_version *version = &observer->versions[i];
        metric_counter *const counters[] = {&version->stream, &version->unary};
        static const char *const types[] = {"stream", "unary"};
        for (size_t type = 0; type < 2; type++) {
            if (metric_read(counters[type]) == 0) continue;
            snprintf(labels, sizeof(labels), "client_api_version=\"%s\",type=\"%s\"", version->text,
                     types[type]);
            metrics_sample(writer, labels, (double)metric_read(counters[type]));
        }
    }
}

static void write_durations(struct metrics_writer *writer, struct call_observer *observer)
{
    static const char *const kinds[] = {
        [GRPC_UNARY] = "unary", [GRPC_SERVER_STREAM] = "server_stream", [GRPC_BIDI] = "bidi_stream"};
    char labels[LABELS_MAX];
    metrics_begin(writer, "grpc_server_handling_seconds", "histogram", "Duration of calls, by method.");
    for (size_t m = 0; m < observer->config.method_count; m++) {
        const struct grpc_method *method = observer->config.methods[m];
        struct durations *durations = &observer->durations[m];
        uint64_t counts[BOUNDS + 1];
        for (size_t i = 0; i <= BOUNDS; i++) counts[i] = metric_read(&durations->counts[i]);
        snprintf(labels, sizeof(labels), "grpc_method=\"%s\",grpc_service=\"%s\",grpc_type=\"%s\"",
                 method->name, method->service, kinds[method->kind]);
        metrics_buckets(writer, labels, bounds, counts, BOUNDS, (double)metric_read(&durations->sum) / 1e9);
    }
}

void call_observer_metrics(struct metrics_writer *writer, struct call_observer *observer)
{
    write_versions(writer, observer);
    if (observer->config.extensive) write_durations(writer, observer);
}
