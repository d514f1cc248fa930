/* Reacts to the events in a running member's life: it is ready for clients, it was removed from the cluster, a
 * signal has arrived, or its storage has failed. Also connects the engine's outputs to the peers and the services. */
#include "base/log_code.h"
#include "rescue/startup_repair.h"
#include "server/server_internal.h"

#include "base/container.h"
#include "base/duration.h"
#include "member/marker_files.h"
#include "net/notify.h"
#include "server/engine/rpc.h"
#include "server/maintenance/start_check.h"

#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* How long a removed member keeps answering the other members before it stops. */
#define REMOVAL_DELAY SECOND

static void notify_init_daemon(struct server *server)
{
    struct error *error = NULL;
    log_info(server->logger, "notifying init daemon");
    error = notify_ready(getenv("NOTIFY_SOCKET"));
    if (error == NULL)
        log_info(server->logger, "successfully notified init daemon");
    else
        log_warn(server->logger, "failed to notify systemd for readiness", LOG_STRING("error", error->text));
    error_free(error);
}

static void serve_clients(struct loop *loop, struct loop_task *task)
{
    struct server *server = CONTAINER(task, struct server, published);
    struct initial_check *check = &server->initial_check;
    (void)loop;
    check->is_published = true;
    if (check->under_way || check->error != NULL || server->is_stopping) return;
    if (metric_gauge_read(&server->metrics.is_held) != 0 || server->self_monitor.is_serving) return;
    start_check_save_founding(server->start_check);
    server->self_monitor.is_serving = true;
    self_monitor_measure(server);
    atomic_store(&server->services.is_open, true);
    ports_serve_clients(server);
    notify_init_daemon(server);
}

void lifecycle_release_clients(void *context)
{
    struct server *server = context;
    if (server->initial_check.is_published) serve_clients(server->control, &server->published);
}

static void follow_standing(struct loop *loop, struct loop_task *task)
{
    struct server *server = CONTAINER(task, struct server, standing);
    (void)loop;
    atomic_store(&server->is_standing_posted, false);
    if (server->is_stopping) return;

    start_check_save_founding(server->start_check);
    start_check_set_contested(server->start_check, peers_are_contested(server->peer.peers));
}

void lifecycle_standing_changed(void *context)
{
    struct server *server = context;
    if (!atomic_exchange(&server->is_standing_posted, true)) loop_post(server->control, &server->standing);
}

static void on_published(void *context)
{
    struct server *server = context;
    loop_post(server->control, &server->published);
}

static void begin_stop(struct server *server)
{
    server->is_stopping = true;
    self_monitor_measure(server);
    loop_stop(server->control);
}

static void stop_for_good(struct server *server, int64_t delay)
{
    server->dismissed_at = clock_monotonic() + delay;
    if (server->is_stopping) return;
    log_info(server->logger, "the member has been permanently removed from the cluster",
             LOG_HEX("local-member-id", server->member.id), LOG_CODE(REMOVED));
    begin_stop(server);
}

static void removal_begins(struct loop *loop, struct loop_task *task)
{
    (void)loop;
    stop_for_good(CONTAINER(task, struct server, removed), REMOVAL_DELAY);
}

/* Called once, when this member has applied its own removal from the cluster. Node thread. */
static void on_removed(void *context)
{
    struct server *server = context;
    loop_post(server->control, &server->removed);
}

static void stop_removed_member(struct loop *loop, struct loop_task *task)
{
    (void)loop;
    stop_for_good(CONTAINER(task, struct server, told_removed), 0);
}

void lifecycle_told_removed(void *context)
{
    struct server *server = context;
    if (!atomic_exchange(&server->was_told_removed, true)) loop_post(server->control, &server->told_removed);
}

static void on_reply(void *context, struct node_request *request)
{
    struct server *server = context;
    if (request->roll_call.state == NODE_ROLL_CALL_WANTED ||
        (request->for_leader && !CONTAINER(request, struct rpc, request)->stays))
        peers_ask(server->peer.peers, request);
    else
        rpc_on_reply(context, request);
}

static void on_peer_messages(void *context, struct mail *messages)
{
    peers_send(((struct server *)context)->peer.peers, messages);
}

static void on_snapshot(void *context, struct node_peer_message *message, const struct backend_reader *reader)
{
    peers_send_snapshot(((struct server *)context)->peer.peers, message, reader);
}

static void on_membership(void *context, const struct cluster *cluster)
{
    peers_set_membership(((struct server *)context)->peer.peers, cluster);
}

/* Reports a fatal engine error and exits at once, so that the member cannot acknowledge a write that might be
 * lost. */
static void on_failed(void *context, const struct error *error)
{
    struct server *server = context;
    if (error_is(error, ERROR_FENCED)) {
        struct error *refusal = marker_fence(&server->member, error->text);
        self_monitor_fail(server, refusal); /* before logging, so that the log ends with the reason */
        LOG_AT(server->logger, LOG_FATAL,
               "this member's data do not belong to its cluster; stopping permanently",
               LOG_STRING("error", refusal->text));
        _exit(1);
    }

    if (error_is(error, ERROR_CORRUPT)) {
        const struct member_options where = {.data_directory = server->options->data_dir,
                                             .wal_directory = server->options->wal_dir};
        error = rescue_advise(&where, error_new(ERROR_CORRUPT, "%s", error->text));
    }
    if (error_is(error, ERROR_NO_SPACE) && strcasestr(error->text, "quota") == NULL)
        log_error(server->logger, "the disk is full; free space on it, then start this member again",
                  LOG_STRING("data-dir", server->options->data_dir),
                  LOG_STRING("wal-dir", server->options->wal_dir));
    LOG_AT(server->logger, LOG_FATAL,
           "storage failed; stopping to avoid acknowledging writes that could be lost",
           LOG_STRING("error", error->text));
    self_monitor_fail(server, error);
    _exit(1);
}

static void on_signal(uv_signal_t *handle, int number)
{
    struct server *server = handle->data;
    if (server->signal_number != 0) return;
    server->signal_number = number;
    log_info(server->logger, "received signal; shutting down",
             LOG_STRING("signal", number == SIGTERM ? "terminated" : "interrupt"), LOG_CODE(STOPS));
    begin_stop(server);
}

void lifecycle_catch_signals(struct server *server)
{
    const int numbers[2] = {SIGTERM, SIGINT};
    for (size_t i = 0; i < 2; i++) {
        uv_signal_init(loop_uv(server->control), &server->signals[i]);
        server->signals[i].data = server;
        uv_signal_start(&server->signals[i], on_signal, numbers[i]);
    }
}

void lifecycle_init(struct server *server)
{
    server->published.run = serve_clients;
    server->standing.run = follow_standing;
    server->removed.run = removal_begins;
    server->told_removed.run = stop_removed_member;
}

void lifecycle_connect_engine(struct server *server, struct engine_config *config)
{
    config->on_reply = on_reply;
    config->on_watch = service_watch_on_message;
    config->on_peer_messages = on_peer_messages;
    config->on_snapshot = on_snapshot;
    config->on_membership = on_membership;
    config->on_published = on_published;
    config->on_removed = on_removed;
    config->on_withdrawal = withdrawal_set;
    config->on_failed = on_failed;
    config->context = server;
}
