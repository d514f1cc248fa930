#include "archive/ship/shipper.h"

#include "archive/ship/ship_queue.h"
#include "base/clock.h"
#include "base/detached_thread.h"
#include "base/duration.h"
#include "base/memory.h"
#include "base/number.h"

#include <stdlib.h>
#include <time.h>

#define PAUSE_MIN SECOND
#define PAUSE_MAX MINUTE
#define STOP_WAIT (5 * SECOND)

struct shipper {
    struct ship_command *command;
    char *directory;
    shipper_status_fn *tell;
    void *context;
    metric_gauge waiting, waits_since, has_failed;
    metric_gauge trial; /* the last result of ship_queue_read_trial */
    struct folder_watch watch;
    bool has_noted_command;

    struct detached_thread detached;
};

static void destroy(void *context)
{
    struct shipper *shipper = context;
    ship_command_free(shipper->command);
    free(shipper->directory);
    free(shipper);
}

static struct error *ship(void *context, const char *name, size_t waiting)
{
    struct shipper *shipper = context;
    metric_set(&shipper->waiting, (int64_t)waiting);
    if (metric_gauge_read(&shipper->waits_since) == 0)
        metric_set(&shipper->waits_since, clock_read(CLOCK_MONOTONIC));
    return ship_command_run(shipper->command, name);
}

/* Updates the metrics, and reports when shipping fails or recovers. A successful round leaves nothing overdue. */
static void end_round(struct shipper *shipper, const struct error *error)
{
    bool had_failed = metric_gauge_read(&shipper->has_failed) != 0;
    if (had_failed != (error != NULL) && detached_enter(&shipper->detached)) {
        shipper->tell(shipper->context, error == NULL ? NULL : error->text);
        detached_leave(&shipper->detached);
    }

    metric_set(&shipper->has_failed, error != NULL);
    if (error == NULL) metric_set(&shipper->waiting, 0);
    if (error == NULL || metric_gauge_read(&shipper->waits_since) == 0)
        metric_set(&shipper->waits_since, error == NULL ? 0 : clock_read(CLOCK_MONOTONIC));
}

/* Reads whether the remote copy was tested. The command's checksum is recorded first: at startup, and whenever its file
 * is missing. */
static void read_trial(struct shipper *shipper)
{
    if (!shipper->has_noted_command || !ship_queue_knows_command(fs_real(), shipper->directory)) {
        shipper->has_noted_command = call_succeeds(
            ship_queue_use_command(fs_real(), shipper->directory, ship_command_checksum(shipper->command)));
    }
    metric_set(&shipper->trial, shipper->has_noted_command
                                    ? ship_queue_read_trial(fs_real(), shipper->directory)
                                    : SHIPPING_UNTRIED);
}

static struct error *run_round(struct shipper *shipper, bool is_last)
{
    read_trial(shipper);
    return ship_queue_run(&(const struct shipping_round){fs_real(), shipper->directory, ship, shipper,
                                                         is_last ? NULL : &shipper->watch,
                                                         clock_read(CLOCK_MONOTONIC)});
}

static void run(void *context)
{
    struct shipper *shipper = context;
    int64_t pause = 0;
    for (bool is_last = false; !is_last;) {
        is_last = detached_sleep(&shipper->detached, pause);
        struct error *error = run_round(shipper, is_last);
        end_round(shipper, error);
        pause = error == NULL ? PAUSE_MIN : clamp_int64(2 * pause, PAUSE_MIN, PAUSE_MAX);
        error_free(error);
    }
}

struct error *shipper_new(struct ship_command *command, const char *directory, shipper_status_fn *tell,
                          void *context, struct shipper **out)
{
    struct shipper *shipper = mem_zalloc(1, sizeof(*shipper));
    shipper->command = command;
    shipper->directory = mem_strdup(directory);
    shipper->tell = tell;
    shipper->context = context;
    detached_init(&shipper->detached, destroy, shipper);

    struct error *error = detached_start(&shipper->detached, "etcd-ship", run);
    if (error != NULL) detached_release(&shipper->detached);
    *out = error == NULL ? shipper : NULL;
    return error;
}

void shipper_free(struct shipper *shipper)
{
    if (shipper == NULL) return;
    detached_stop(&shipper->detached);
    detached_wait(&shipper->detached, STOP_WAIT);

    detached_abandon(&shipper->detached); /* a command that is killed now is not reported as a failure */
    ship_command_stop(shipper->command);
    detached_release(&shipper->detached);
}

void shipper_write_metrics(struct shipper *shipper, struct metrics_writer *writer)
{
    if (shipper == NULL) return;
    int64_t since = metric_gauge_read(&shipper->waits_since), trial = metric_gauge_read(&shipper->trial);
    metrics_single(writer, "etcd_server_backup_ship_failing", "gauge",
                   "1 while the command that ships backups fails; the log says why.",
                   (double)metric_gauge_read(&shipper->has_failed));
    metrics_single(writer, "etcd_server_backup_ship_trial_failed", "gauge",
                   "1 if the last trial restore from the shipped copy failed.",
                   trial == SHIPPING_TRIAL_FAILED);
    metrics_single(
        writer, "etcd_server_backup_ship_trial_timestamp_seconds", "gauge",
        "When the shipped copy passed its last trial restore, in Unix seconds; 0 if it is not proved.",
        trial > 0 ? (double)trial : 0);
    metrics_single(writer, "etcd_server_backup_ship_waiting_files", "gauge",
                   "Finished files waiting to be shipped.", (double)metric_gauge_read(&shipper->waiting));
    metrics_single(writer, "etcd_server_backup_ship_waiting_seconds", "gauge",
                   "How long finished files have been waiting to be shipped.",
                   since == 0 ? 0 : (double)(clock_read(CLOCK_MONOTONIC) - since) / SECOND);
}
