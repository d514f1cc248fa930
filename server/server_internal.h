/* Shared by the files of the server. server.c builds and runs the member, ports.c listens, lifecycle.c handles
 * events, withdrawal.c sends clients away, housekeeping.c removes old files, and server_stop.c shuts everything down. */
#ifndef SERVER_SERVER_INTERNAL_H
#define SERVER_SERVER_INTERNAL_H

#include "server/server.h"

#include "base/arena.h"
#include "cluster/url.h"
#include "grpc/port.h"
#include "http/http1.h"
#include "member/member.h"
#include "net/inflight.h"
#include "net/listener.h"
#include "server/compactor.h"
#include "server/engine/engine.h"
#include "server/engine/helper_pool.h"
#include "server/engine/revision_clock.h"
#include "server/http/gateway_limit.h"
#include "server/http/http_endpoints.h"
#include "server/http/metrics.h"
#include "server/login/token_provider.h"
#include "server/maintenance/auto_maintenance.h"
#include "server/peer/bootstrap.h"
#include "server/peer/corruption_monitor.h"
#include "server/peer/peer.h"
#include "server/security.h"
#include "server/self_monitor.h"
#include "server/services/call_observer.h"
#include "server/services/service.h"
#include "server/tracing/tracer.h"

enum {
    IO_LOOPS_MAX = 8,
    LISTENERS_MAX = 64,
    RESERVED_DESCRIPTORS = 150, /* reserved for files and other members */
    TOKEN_TTL_DEFAULT = 300,    /* seconds */
    HELPER_QUEUE_MAX = 1000,    /* maximum number of waiting jobs */
    NODE_QUEUE_MAX = 20000,     /* refuse requests while more tasks are waiting for the node */
};

/* What a listener serves. The first two kinds start immediately, the others once the member is published. */
enum traffic { TRAFFIC_PEER, TRAFFIC_METRICS, TRAFFIC_GRPC_HTTP, TRAFFIC_GRPC, TRAFFIC_HTTP, TRAFFIC_KINDS };
/* Plain text, TLS, or either if the same address is listed with both schemes. */
enum protection { PROTECTION_NONE, PROTECTION_TLS, PROTECTION_EITHER, PROTECTIONS };

/* An address that the server listens on. */
struct bound {
    struct server *server;
    struct listener *listener;
    char *address;
    enum traffic traffic;
    enum protection protection;
};

/* How long a stopping member waits for the requests that it has accepted. Docker kills it after ten seconds. */
#define SERVER_ANSWER_TIME (5 * SECOND)

/* Tells a loop that server.is_withdrawn has changed. */
struct withdrawal {
    struct loop_task task;
    atomic_bool is_posted;
    struct loop_timer grace; /* of an I/O loop's connections */
};

/* The servers of one I/O loop. */
struct io {
    struct server *server;
    struct loop *loop;
    struct grpc_server *grpc;
    struct http1_server *http;
    struct port ports[TRAFFIC_KINDS][PROTECTIONS]; /* unused for peers */
    struct http_router client_router, early_router;
    struct http_endpoints endpoints; /* a copy of the server's, with this loop's gRPC server */
    struct loop_task open, close;
    struct withdrawal withdrawal;
};

/* The loop for all communication with other members. */
struct peer_io {
    struct loop *loop;
    struct http1_server *http;
    struct port ports[PROTECTIONS];
    struct peers *peers;
    struct corruption_monitor *corruption;
    struct auto_maintenance *maintenance;
    struct cluster_urls urls; /* our advertised URLs */
    struct loop_task close;
};

struct server {
    const struct options *options;
    const char *version; /* of etcd; see startup_choose_version */
    const struct logger *logger;
    struct arena *memory; /* lives as long as the server */
    struct member member;
    struct bootstrap bootstrap;
    struct engine *engine;
    struct thread_pool *pool; /* runs the I/O loops and writes the log */
    struct loop *control;     /* runs on the calling thread */
    struct io io[IO_LOOPS_MAX];
    size_t io_count;
    struct peer_io peer;
    struct bound bound[LISTENERS_MAX];
    size_t bound_count;
    size_t connection_limit; /* for all of them together */
    struct connection_slots *connection_slots;
    struct self_monitor self_monitor;
    struct sampler *sampler; /* NULL: the flight recorder is off */
    struct security security;
    bool is_bootstrapping; /* it has no log yet, and looks for its cluster */
    bool was_initialized;  /* the data directory contained a member at startup */
    struct http_router metrics_router;
    struct inflight_budget budget;
    struct gateway_limit *gateway_limit; /* NULL: no limit */
    struct http_endpoints endpoints;
    struct metrics_sources metrics;
    struct service_watch_metrics watch_metrics;
    struct grpc_server_metrics *grpc_metrics[IO_LOOPS_MAX];
    struct wal_metrics wal_metrics;
    struct snap_metrics snap_metrics;
    struct call_observer *observer;
    struct accounting *accounting;
    struct tracer *tracer; /* NULL: calls are not traced */
    struct token_provider tokens;
    struct helper_pool *helpers;
    struct compactor *compactor;
    struct revision_clock *clock;
    struct dater_log former_log;
    struct archiver *archiver; /* NULL: there is no archive */
    struct service_context services;
    struct grpc_server_config grpc_config;
    struct node_config node_config;
    struct cluster_urls client_urls;
    uv_signal_t signals[2];
    struct start_check *start_check;
    metric_gauge former_until; /* set by that */
    bool is_refused;           /* that has refused the start; the member's data are sound */
    uv_work_t housekeeping_work;
    struct loop_timer housekeeping;
    int64_t chores_at;      /* when housekeeping next does more than remove old files */
    struct loop_task purge; /* posted by housekeeping_purge_soon */
    atomic_bool is_purge_posted;
    bool is_purge_wanted; /* after the round that is under way */
    struct loop_task published, removed, told_removed;
    struct loop_task standing; /* posted by lifecycle_standing_changed */
    atomic_bool is_standing_posted;
    int64_t dismissed_at; /* control loop: when a removed member leaves its peers; 0: it is not removed */
    struct engine_task give_up;
    const char *running_at;  /* in a dry run, a peer address that is in use; or NULL */
    struct loop_timer early; /* see ports_answer_early */
    bool accepts_clients;
    atomic_bool is_withdrawn;
    struct withdrawal withdrawal;
    struct initial_check {
        bool under_way, is_published; /* control loop: clients have to wait for the check */
        struct loop_task checked;     /* posts the result to the control loop */
        struct engine_task passed;    /* tells the node */
        struct error *error;
    } initial_check;
    struct scrubber *scrubber;
    struct file_watch *file_watch; /* NULL until the data directory is complete */
    int signal_number;
    bool is_stopping; /* control loop: a signal has arrived, or the member was removed */
    bool is_housekeeping;
    atomic_bool was_told_removed;
    atomic_int still_closing; /* number of servers on I/O loops that still have connections */
};

/* Drains all connections, commits the last writes and closes everything. */
struct error *server_stop(struct server *server) __attribute__((warn_unused_result));
/* ---- ports.c ---- */

/* Sets connection_limit and connection_slots. Call it first: with too few descriptors, not even a loop can be made. */
struct error *ports_limit(struct server *server) __attribute__((warn_unused_result));
/* Binds all addresses, so that an invalid one ends the start immediately. Does not serve anybody yet. */
struct error *ports_bind(struct server *server) __attribute__((warn_unused_result));
/* Fills in the ports for plain text, for TLS and for both. */
void ports_make(struct port ports[PROTECTIONS], struct port port, const struct tls *tls);
/* Connections of clients stay in the kernel's queue during an ordinary start. If it takes longer, they are accepted
 * and held, so that a diagnosis can ask why (net/early_probe.h). */
void ports_answer_early(struct server *server);
void ports_serve_clients(struct server *server);
/* Logs one line for each address of this kind. */
void ports_log(const struct server *server, enum traffic traffic, const char *message);
/* Returns the address to bind to, as a new string. */
char *ports_address_of(const struct cluster_url *url);
/* Whether two of those have the same port, on the same or a wildcard address. */
bool ports_overlap(const char *address, const char *other);

/* ---- lifecycle.c ---- */

void lifecycle_init(struct server *server);
/* Sets the engine's callbacks to those of the server. */
void lifecycle_connect_engine(struct server *server, struct engine_config *config);
/* Lets the clients in if nothing else holds them back. For start_check_config.on_release. */
void lifecycle_release_clients(void *context);
/* For peers_config.on_standing. Any thread. */
void lifecycle_standing_changed(void *context);
void lifecycle_catch_signals(struct server *server);
/* Another member reports that this one has been removed, and refuses to talk to it. Any thread. */
void lifecycle_told_removed(void *context);

/* ---- withdrawal.c ---- */

/* For engine_config.on_withdrawal. `context` is the server. */
void withdrawal_set(void *context, bool withdraws);

/* ---- housekeeping.c ---- */

void housekeeping_start(struct server *server);
/* Removes old files without waiting for the next round. `context` is the server. Any thread. */
void housekeeping_purge_soon(void *context);
/* Waits for a round that has begun. Call it before the log is closed, because only their locks keep the
 * segments that are still needed from being removed. */
void housekeeping_stop(struct server *server);

/* ---- server.c ---- */

/* Runs the start up to the point where it would open the data directory. Set `options`, `logger` and `memory`. The
 * server cannot be stopped or freed afterwards. */
struct error *server_dry_run(struct server *server) __attribute__((warn_unused_result));

#endif
