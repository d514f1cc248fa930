/* call_observer: statistics about gRPC calls: etcd's "request stats" log lines for slow calls, the number of
 * calls by client version and, with --metrics=extensive, latency histograms.
 *
 * All loops share one observer. Log lines never contain values; for a put they show only the key and the size
 * of the value.
 */
#ifndef SERVER_SERVICES_CALL_OBSERVER_H
#define SERVER_SERVICES_CALL_OBSERVER_H

#include "base/log.h"
#include "grpc/grpc_server.h"

struct call_observer;
struct metrics_writer;

struct call_observer_config {
    const struct grpc_method *const *methods; /* borrowed */
    size_t method_count;
    int64_t slow;   /* nanoseconds after which a unary call logs a warning */
    bool extensive; /* collect latency histograms of all calls */
    const struct logger *logger;
};

struct call_observer *call_observer_new(const struct call_observer_config *config)
    __attribute__((returns_nonnull, warn_unused_result));
/* Frees the observer, which may be NULL. All calls must have ended. */
void call_observer_free(struct call_observer *observer);

/* Records the start of a call; called from grpc_server_config.intercept. Any thread. */
void call_observer_begin(struct call_observer *observer, const struct grpc_call *call);
/* Records the end of a call; called from grpc_server_config.observe. Any thread. */
void call_observer_end(struct call_observer *observer, struct grpc_call *call);

/* Writes the metric families of this module. */
void call_observer_metrics(struct metrics_writer *writer, struct call_observer *observer);

#endif
