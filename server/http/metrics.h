/* metrics: writes the metrics that Prometheus scrapes, with etcd's names, labels and buckets.
 *
 * Modules count in structs of their own (base/metrics.h). Only this module knows the names. Families are
 * sorted by name, and each has HELP and TYPE lines.
 */
#ifndef SERVER_HTTP_METRICS_H
#define SERVER_HTTP_METRICS_H

#include "backend/backend.h"
#include "base/buf.h"
#include "grpc/grpc_server.h"
#include "node/node.h"
#include "server/http/health.h"
#include "server/maintenance/archiver.h"
#include "server/maintenance/auto_maintenance.h"
#include "server/peer/peer.h"
#include "server/rules/rate_limit.h"
#include "server/services/call_observer.h"
#include "server/services/service.h"
#include "tls/tls.h"
#include "wal/snap.h"
#include "wal/wal.h"

enum { METRICS_TLS_MAX = 4 };

/* The sources of the values; all borrowed. The gRPC metrics of all loops are summed. */
struct metrics_sources {
    const struct fitness *fitness;
    struct node_metrics *node;
    struct wal_metrics *wal;
    struct backend_metrics *backend;
    struct grpc_server_metrics *const *grpc;
    size_t grpc_count;
    const struct grpc_method *const *methods;
    size_t method_count;
    const char *version;
    uint64_t member_id;
    _Atomic uint64_t quota_bytes;
    metric_counter scrubs, log_repairs;
    metric_gauge disk_space; /* free bytes on the data or WAL disk; -1: not measured yet */
    metric_gauge is_held;    /* not 0: start_check keeps clients out; only the health checks show it */
    int64_t started_at;      /* the process's start, in nanoseconds since 1970 */
    struct inflight_budget *budget;
    struct snap_metrics *snap;
    struct peers *peers; /* NULL: no peers */
    struct call_observer *calls;
    struct service_watch_metrics *watches;
    struct rules *rules;                    /* may be NULL */
    struct audit *audit;                    /* NULL: there is no audit log */
    struct archiver *archiver;              /* NULL: there is no archive */
    struct auto_maintenance *maintenance;   /* NULL: not running */
    const struct tls *tls[METRICS_TLS_MAX]; /* TLS settings for each kind of connection; NULL: unused */
    const bool *gates;                      /* which feature gates are on; OPTIONS_GATE_COUNT items */
    struct health_metrics health;
    metric_counter scrapes;
};

/* Appends all metrics in one of the two formats of base/metrics_writer.h. Any thread. */
void metrics_write(struct buf *out, struct metrics_sources *sources, bool is_protobuf);
/* Appends only the metrics of certificates, backups and the archive, in the text format. Any thread. */
void metrics_write_maintenance(struct buf *out, const struct metrics_sources *sources);
/* Writes the metrics that every program with a gRPC server has: those of its calls and its process. Uses only
 * grpc, methods and started_at of the sources. */
struct metrics_writer;
void metrics_write_program(struct metrics_writer *writer, struct metrics_sources *sources);

#endif
