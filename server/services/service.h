/* service: the common part of all gRPC services.
 *
 * Each service has its own file (service_kv.c, service_watch.c, ...), which lists its methods and their
 * callbacks. service_methods() combines these lists with api/methods.def into one table for the gRPC servers
 * of all loops.
 */
#ifndef SERVER_SERVICES_SERVICE_H
#define SERVER_SERVICES_SERVICE_H

#include "api/method.h"
#include "base/metrics.h"
#include "grpc/grpc_server.h"
#include "node/node.h"
#include "server/accounting/accounting.h"
#include "server/engine/engine.h"

#include <stdatomic.h>

struct watch_message;

/* How long it takes to pass the responses of watch streams to their connections. A response to a slow client
 * counts until the connection has room again. */
struct service_watch_metrics {
    struct metric_histogram answers, progress, events;
    struct metric_histogram per_event; /* the time for `events` divided by their number */
};

/* The context of every call, returned by grpc_call_server_context(). */
struct service_context {
    struct engine *engine;
    struct backend *backend; /* for reads and defragmentation only */
    const struct logger *logger;
    atomic_uint snapshots, defragments; /* numbers of snapshots and defragmentations in progress */
    /* the member serves clients; until then, only connections of net/early_probe.h get here */
    atomic_bool is_open;
    struct call_observer *observer;
    struct accounting *accounting;
    struct tracer *tracer; /* NULL: calls are not traced */
    struct helper_pool *helpers;
    struct revision_clock *clock;
    const struct token_provider *tokens;
    struct service_watch_metrics *watches;
    struct rules *rules;
    int64_t election_timeout; /* nanoseconds */
    unsigned bcrypt_cost;
    bool client_cert_auth;   /* the common name in a verified certificate identifies the user */
    bool stop_on_defragment; /* report NOT_SERVING to health checks during a defragmentation */
    size_t queue_limit;      /* refuse requests while more tasks are waiting for the node */
};

/* A method: its row in api/methods.def and its callbacks. */
struct service_method {
    enum api_method_id id;
    bool is_asked_of_node; /* service_unary_message submits the request as `operation` */
    /* An unfit member still answers this method. If is_asked_of_node is set, node_answers_while_unfit decides
     * instead. */
    bool answers_while_unfit;
    enum node_operation operation;
    struct grpc_method callbacks; /* set only the callbacks; the rest comes from methods.def */
};

/* The methods of each service. A row without callbacks ends each list. */
extern const struct service_method service_kv_methods[], service_watch_methods[], service_lease_methods[],
    service_cluster_methods[], service_maintenance_methods[], service_backend_methods[],
    service_auth_methods[], service_health_methods[], service_lock_methods[], service_election_methods[],
    service_times_methods[], service_conditions_methods[], service_clients_methods[],
    service_flight_methods[], service_rules_methods[];

/* The method of a call. */
const struct service_method *service_method_of(const struct grpc_call *call);

/* Returns the encoded request of an Authenticate call, without its password. Empty if the call has not yet
 * made a request to the node. */
struct bytes service_auth_request(const struct grpc_call *call);

/* Passes a watch response to its stream. The engine's on_watch; node thread. */
void service_watch_on_message(void *context, struct watch_message *message);

void service_watch_metrics_init(struct service_watch_metrics *metrics);

/* All methods in the order of api/methods.def, except those without a service here. */
const struct grpc_method *const *service_methods(size_t *count);

/* The interceptor of every call: checks the metadata that etcd checks before the handler. */
void service_intercept(struct grpc_call *call);
/* Records the end of every call in the statistics. */
void service_observe(struct grpc_call *call, enum grpc_code code, struct bytes text);

/* ---- unary methods that the node answers ---- */

void service_unary_message(struct grpc_call *call, struct bytes message);
void service_unary_cancel(struct grpc_call *call);
void service_unary_begin(struct grpc_call *call);
/* Submits a request that was decoded and admitted. `message` and its encoding `raw` must be in the call's
 * arena. */
void service_unary_start(struct grpc_call *call, const void *message, struct bytes raw);

#define SERVICE_ASKS_NODE(method_, operation_)                                                               \
    {                                                                                                        \
        .id = API_METHOD_##method_, .is_asked_of_node = true, .operation = (operation_),                     \
        .callbacks = {.on_message = service_unary_message,                                                   \
                      .on_writable = service_unary_begin,                                                    \
                      .on_cancel = service_unary_cancel},                                                    \
    }

/* Ends the call with one of etcd's errors. */
void service_refuse(struct grpc_call *call, enum api_error error);
/* Ends the call with the error of this request to the node. No earlier request of the call may have changed
 * anything. */
void service_fail(struct grpc_call *call, const struct node_request *request);
/* Returns an error if the node is overloaded. */
enum api_error service_admit(struct grpc_call *call);
/* Identifies the user of a call (login/identity.h). Copies all strings into `arena`. The call is accounted for
 * by the requests to the node that show this identity. */
void service_identify(struct grpc_call *call, struct arena *arena, struct node_identity *identity);

/* Decodes a request into the call's arena. On failure, finishes the call with grpc-go's text and returns
 * NULL. */
void *service_decode(struct grpc_call *call, const void *descriptor, struct bytes message);
/* Like service_decode, and replaces *message by its canonical encoding in the call's arena. */
void *service_decode_canonical(struct grpc_call *call, const void *descriptor, struct bytes *message);
/* Like service_decode, but uses another arena. A stream may live for years, and its call's arena never
 * shrinks. */
struct arena;
void *service_decode_into(struct grpc_call *call, struct arena *arena, const void *descriptor,
                          struct bytes message);

#endif
