/* otel_environment: the OTEL_* variables that etcd's exporter of traces honours.
 *
 *     OTEL_EXPORTER_OTLP_ HEADERS, TIMEOUT, CERTIFICATE, CLIENT_CERTIFICATE, CLIENT_KEY
 *                         each also after OTEL_EXPORTER_OTLP_TRACES_, which then replaces it
 *     OTEL_BSP_           SCHEDULE_DELAY, EXPORT_TIMEOUT, MAX_QUEUE_SIZE, MAX_EXPORT_BATCH_SIZE
 *     OTEL_               RESOURCE_ATTRIBUTES, SERVICE_NAME
 *
 * As in etcd, the address and the sampling rate come from the server's options. A malformed value or item is
 * skipped with a warning. The warning omits the value, because headers hold secrets.
 */
#ifndef SERVER_TRACING_OTEL_ENVIRONMENT_H
#define SERVER_TRACING_OTEL_ENVIRONMENT_H

#include "base/arena.h"
#include "base/log.h"
#include "grpc/grpc.h"

/* A list of key=value pairs with unique keys. */
struct otel_pairs {
    struct grpc_metadata *items;
    size_t count;
};

struct otel_environment {
    struct otel_pairs headers;  /* sent with each batch */
    struct otel_pairs resource; /* describes this member */
    /* TLS files, each NULL if not set. With authorities or a certificate, the connection uses TLS. */
    const char *authorities_file, *certificate_file, *key_file;
    int64_t batch_time, export_timeout; /* both in nanoseconds */
    size_t queue_max, batch_max;        /* numbers of spans */
};

/* Reads the OTEL_* variables into `arena`. `service` and `instance` override the attributes service.name and
 * service.instance.id, unless they are "". */
struct otel_environment otel_environment_read(struct arena *arena, const char *service, const char *instance,
                                              const struct logger *logger);

#endif
