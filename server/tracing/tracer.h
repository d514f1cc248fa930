/* tracer: sends a span for each traced call to an OpenTelemetry collector (--enable-distributed-tracing), by
 * OTLP over gRPC.
 *
 * Names and attributes of the spans are those of etcd 3.6. A client that sends a trace context (the metadata
 * `traceparent` of W3C's "Trace Context") decides itself whether its call is traced. Calls without one are
 * sampled at random.
 *
 * A span is recorded at the end of its call. Spans are sent in batches of 512, or after five seconds. While
 * the collector cannot be reached at most 2048 spans are kept, and further ones are dropped. Environment variables
 * change these numbers and add headers, attributes and TLS (otel_environment.h).
 */
#ifndef SERVER_TRACING_TRACER_H
#define SERVER_TRACING_TRACER_H

#include "base/bytes.h"
#include "base/grpc_code.h"
#include "base/log.h"

#include <stdint.h>

struct grpc_call;
struct loop;
struct tracer;

enum { TRACER_RATE_MAX = 1000000 };

/* The settings of a tracer. tracer_new copies the strings. */
struct tracer_config {
    struct loop *loop;              /* the loop of the connection to the collector */
    const char *address;            /* "host:port" */
    const char *service, *instance; /* "": use the value from the OTEL_* variables */
    uint64_t rate;                  /* how many of a million calls without a trace context are traced */
    const struct logger *logger;
};

/* Creates a tracer. If the OTEL_* variables name unusable TLS files, logs a warning and returns NULL. It does
 * not fall back to plain text, because the headers may hold secrets. */
struct tracer *tracer_new(const struct tracer_config *config) __attribute__((warn_unused_result));
/* Sends the remaining spans, for at most a second, and frees the tracer. All calls must have ended, and its
 * loop must not be running. NULL is allowed. */
void tracer_free(struct tracer *tracer);

/* Records a call that has ended with this status. To be called on the call's own loop. */
void tracer_record(struct tracer *tracer, struct grpc_call *call, enum grpc_code code, struct bytes text);

/* ---- trace contexts ---- */

struct trace_context {
    uint8_t trace[16], parent[8];
    bool is_sampled;
};

/* Parses a traceparent header, such as "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01". Returns false if
 * it is malformed. */
bool trace_context_parse(struct bytes text, struct trace_context *context);

#endif
