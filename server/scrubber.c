#include "server/scrubber.h"

#include "backend/backend.h"
#include "base/clock.h"
#include "base/container.h"
#include "base/duration.h"
#include "base/log_code.h"
#include "server/server_internal.h"
#include "wal/wal_scrub.h"

#include <stdatomic.h>

#define RENEWAL_INTERVAL (100 * MILLISECOND)

enum { READ_BYTES = 512 << 10, STEP_BYTES = 4 << 20 }; /* a step has several reads, to save wake-ups */

struct scrubber {
    struct server *server;
    struct loop_timer timer;
    struct wal_scrub *log;
    struct engine_task renewal;
    /* the index at which `renewal` asks for a snapshot; 0: that task is not posted */
    _Atomic uint64_t renewal_index;
    uv_work_t work;
    bool is_reading; /* a step is running on libuv's pool, which then owns the fields below */

    bool is_at_log;
    uint64_t offset; /* where reading continues in the database */
    uint64_t bytes;  /* bytes read in this step */
    bool is_pass_over;
    struct error *error;
};

/* Returns the pause between two passes: the time that reading 80 MiB takes, which is 20 s by default.
 * Otherwise small files would keep a disk as busy as large ones. */
static int64_t pause_between_passes(const struct server *server)
{
    return (int64_t)((UINT64_C(80) << 20) * SECOND / server->options->scrub_rate);
}

static struct error *read_log(struct scrubber *scrubber)
{
    struct server *server = scrubber->server;
    struct wal_scrub_progress progress;
    struct error *error = wal_scrub_step(scrubber->log, READ_BYTES, &progress);
    scrubber->bytes += progress.bytes;
    scrubber->is_at_log = !progress.ends_pass;
    scrubber->is_pass_over = progress.ends_pass;
    if (!error_is(error, ERROR_CORRUPT)) return error;

    metric_add(&server->metrics.log_repairs, 1);
    log_warn(server->logger, "the WAL is damaged; renewing it from this member's database",
             LOG_STRING("error", error->text), LOG_STRING("advice", "check the disk that holds this file"),
             LOG_CODE(LOG_DAMAGED));
    return error;
}

/* Scrubs the next part of the database. Damage is not reported here, because the node learns of it from the
 * backend. */
static struct error *read_database(struct scrubber *scrubber)
{
    struct error *error =
        backend_scrub(scrubber->server->member.backend, &scrubber->offset, &scrubber->bytes);
    scrubber->is_at_log = scrubber->offset == 0;
    scrubber->is_pass_over = false;
    return error;
}

static void step(uv_work_t *work)
{
    struct scrubber *scrubber = CONTAINER(work, struct scrubber, work);
    scrubber->bytes = 0;
    if (!member_is_in_place(&scrubber->server->member)) { /* other files would pass for damage */
        scrubber->error = NULL;
        scrubber->is_pass_over = true;
        return;
    }

    do scrubber->error = scrubber->is_at_log ? read_log(scrubber) : read_database(scrubber);
    while (scrubber->error == NULL && !scrubber->is_pass_over && scrubber->bytes < STEP_BYTES);
}

static void on_step_done(uv_work_t *work, int status)
{
    struct scrubber *scrubber = CONTAINER(work, struct scrubber, work);
    struct server *server = scrubber->server;
    struct error *error = scrubber->error;
    int64_t pause = (int64_t)(scrubber->bytes * (uint64_t)SECOND / server->options->scrub_rate);
    (void)status;

    if (error != NULL && !error_is(error, ERROR_CORRUPT))
        log_warn(server->logger, "failed to scrub the data directory", LOG_STRING("error", error->text));
    if (scrubber->is_pass_over) metric_add(&server->metrics.scrubs, 1);
    if (scrubber->is_pass_over) pause += pause_between_passes(server);
    if (wal_scrub_renewal_index(scrubber->log) != 0) pause = 0;
    error_free(error);
    scrubber->is_reading = false;
    loop_timer_set(server->control, &scrubber->timer, clock_monotonic() + pause);
}

static void ask_for_snapshot(struct engine *engine, struct node *node, struct engine_task *task)
{
    (void)engine;
    node_save_snapshot_from(node,
                            atomic_exchange(&CONTAINER(task, struct scrubber, renewal)->renewal_index, 0));
}

static void on_step_due(struct loop *loop, struct loop_timer *timer)
{
    struct scrubber *scrubber = CONTAINER(timer, struct scrubber, timer);
    if (scrubber->server->is_stopping) return;
    uint64_t index = wal_scrub_renewal_index(scrubber->log);
    if (index == 0) {
        scrubber->is_reading = uv_queue_work(loop_uv(loop), &scrubber->work, step, on_step_done) == 0;
        return;
    }

    if (atomic_exchange(&scrubber->renewal_index, index) == 0)
        engine_post(scrubber->server->engine, &scrubber->renewal);
    loop_timer_set(loop, timer, clock_monotonic() + RENEWAL_INTERVAL);
}

struct scrubber *scrubber_start(struct server *server, struct wal *wal)
{
    if (server->options->scrub_rate == 0) return NULL;
    struct scrubber *scrubber = arena_alloc(server->memory, sizeof(*scrubber));
    *scrubber = (struct scrubber){.server = server,
                                  .timer.run = on_step_due,
                                  .log = wal_scrub_new(wal, server->member.directory.snap),
                                  .renewal.run = ask_for_snapshot};
    loop_timer_set(server->control, &scrubber->timer, clock_monotonic() + pause_between_passes(server));
    return scrubber;
}

bool scrubber_renews_log(const struct scrubber *scrubber)
{
    return scrubber != NULL && wal_scrub_renewal_index(scrubber->log) != 0;
}

void scrubber_stop(struct scrubber *scrubber)
{
    if (scrubber == NULL) return;
    while (scrubber->is_reading) loop_run_once(scrubber->server->control, 10 * MILLISECOND);
    loop_timer_clear(scrubber->server->control, &scrubber->timer);
    wal_scrub_free(scrubber->log);
}
