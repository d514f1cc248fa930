#include "server/scrubber.h"

#include "backend/backend.h"
#include "base/background.h"
#include "base/clock.h"
#include "base/container.h"
#include "base/duration.h"
#include "base/memory.h"
#include "server/server_internal.h"

#include <stdlib.h>

enum { STEP_BYTES = 4 << 20 }; /* read in one go, to save wake-ups */

struct scrubber {
    struct server *server;
    struct loop_timer timer;
    uv_work_t work;
    bool is_reading; /* the pool has the remaining fields */

    uint64_t offset; /* in the database */
    uint64_t bytes;  /* read in this step */
    bool is_pass_over;
    struct error *error;
};

/* As long as reading 80 MiB takes, which is 20 s by default. Otherwise small files would keep a disk as busy as large
 * ones. */
static int64_t pause_between_passes(const struct server *server)
{
    return (int64_t)((UINT64_C(80) << 20) * SECOND / server->options->scrub_rate);
}

static struct error *read_some(struct scrubber *scrubber)
{
    TRY(backend_scrub(scrubber->server->member.backend, &scrubber->offset, &scrubber->bytes));
    scrubber->is_pass_over = scrubber->offset == 0;
    return NULL;
}

static void step(uv_work_t *work)
{
    struct scrubber *scrubber = CONTAINER(work, struct scrubber, work);
    background_thread();
    scrubber->bytes = 0;
    do scrubber->error = read_some(scrubber);
    while (scrubber->error == NULL && !scrubber->is_pass_over && scrubber->bytes < STEP_BYTES);
}

static void step_is_done(uv_work_t *work, int status)
{
    struct scrubber *scrubber = CONTAINER(work, struct scrubber, work);
    struct server *server = scrubber->server;
    struct error *error = scrubber->error;
    int64_t pause = (int64_t)(scrubber->bytes * (uint64_t)SECOND / server->options->scrub_rate);
    (void)status;

    if (error != NULL && !error_is(error, ERROR_CORRUPT)) /* damage is reported by whoever repairs it */
        log_warn(server->logger, "failed to scrub the data directory", LOG_STRING("error", error->text));
    if (error == NULL && scrubber->is_pass_over) metric_add(&server->metrics.scrubs, 1);
    if (error != NULL || scrubber->is_pass_over) pause += pause_between_passes(server);
    error_free(error);
    scrubber->is_reading = false;
    loop_timer_set(server->control, &scrubber->timer, clock_monotonic() + pause);
}

static void step_is_due(struct loop *loop, struct loop_timer *timer)
{
    struct scrubber *scrubber = CONTAINER(timer, struct scrubber, timer);
    if (scrubber->server->is_stopping) return;
    scrubber->is_reading = uv_queue_work(loop_uv(loop), &scrubber->work, step, step_is_done) == 0;
}

struct scrubber *scrubber_start(struct server *server)
{
    if (server->options->scrub_rate == 0) return NULL;
    struct scrubber *scrubber = mem_zalloc(1, sizeof(*scrubber));
    *scrubber = (struct scrubber){.server = server, .timer.run = step_is_due};
    loop_timer_set(server->control, &scrubber->timer, clock_monotonic() + pause_between_passes(server));
    return scrubber;
}

void scrubber_stop(struct scrubber *scrubber)
{
    if (scrubber == NULL) return;
    while (scrubber->is_reading) loop_run_once(scrubber->server->control, 10 * MILLISECOND);
    loop_timer_clear(scrubber->server->control, &scrubber->timer);
    free(scrubber);
}
