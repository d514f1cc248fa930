/* housekeeping: regularly removes old files, releases the memory of pages that were read, and watches what the
 * member could run out of: file descriptors and locked memory. */
#include "server/server_internal.h"

#include "base/container.h"
#include "base/duration.h"
#include "server/maintenance/start_check.h"
#include "server/process/descriptors.h"
#include "server/startup.h"

#define HOUSEKEEPING_INTERVAL (30 * SECOND)

static void housekeeping_run(uv_work_t *work)
{
    struct server *server = work->data;
    int64_t applied = metric_gauge_read(&server->metrics.node->proposals_applied);
    int64_t saved = metric_gauge_read(&server->metrics.node->saved_snapshot);
    struct error *error = member_purge(&server->member, server->options->max_wals,
                                       server->options->max_snapshots, (uint64_t)saved, (uint64_t)applied);
    if (error != NULL)
        log_warn(server->logger, "failed to remove old files", LOG_STRING("error", error->text));
    error_free(error);
    if (clock_monotonic() < server->chores_at) return;

    server->chores_at = clock_monotonic() + HOUSEKEEPING_INTERVAL;
    backend_forget_pages(server->member.backend); /* drop the pages that large reads have mapped */
    backend_close_replaced(server->member.backend);
    descriptors_check(server->logger);
    error = startup_check_locked_memory();
    if (error != NULL)
        log_warn(server->logger, "a part of the database is not locked in memory",
                 LOG_STRING("error", error->text));
    error_free(error);
}

static void housekeeping_done(uv_work_t *work, int status)
{
    struct server *server = work->data;
    (void)status;
    server->is_housekeeping = false;
    loop_timer_set(server->control, &server->housekeeping,
                   server->is_purge_wanted ? clock_monotonic() : server->chores_at);
}

static void housekeeping_due(struct loop *loop, struct loop_timer *timer)
{
    struct server *server = CONTAINER(timer, struct server, housekeeping);
    server->housekeeping_work.data = server;
    server->is_housekeeping = true;
    server->is_purge_wanted = false;
    if (uv_queue_work(loop_uv(loop), &server->housekeeping_work, housekeeping_run, housekeeping_done) != 0)
        server->is_housekeeping = false;
}

static void on_purge_requested(struct loop *loop, struct loop_task *task)
{
    struct server *server = CONTAINER(task, struct server, purge);
    atomic_store(&server->is_purge_posted, false);
    if (server->housekeeping.run == NULL || server->is_stopping) return;
    server->is_purge_wanted = true;
    if (!server->is_housekeeping) loop_timer_set(loop, &server->housekeeping, clock_monotonic());
}

/* Schedules an extra purge of old files, because a busy member fills many WAL segments between two regular
 * purges. */
void housekeeping_purge_soon(void *context)
{
    struct server *server = context;
    if (atomic_exchange(&server->is_purge_posted, true)) return;
    server->purge.run = on_purge_requested;
    loop_post(server->control, &server->purge);
}

void housekeeping_start(struct server *server)
{
    server->housekeeping.run = housekeeping_due;
    loop_timer_set(server->control, &server->housekeeping, clock_monotonic());
}

void housekeeping_stop(struct server *server)
{
    while (server->is_housekeeping) loop_run_once(server->control, 10 * MILLISECOND);
    loop_timer_clear(server->control, &server->housekeeping);
    start_check_free(server->start_check);
}
