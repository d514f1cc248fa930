#include "archive/ship/shipper.h"

#include "archive/ship/ship_queue.h"
#include "base/clock.h"
#include "base/duration.h"
#include "base/memory.h"
#include "base/thread.h"

#include <pthread.h>
#include <stdlib.h>
#include <time.h>

#define PAUSE_MIN SECOND
#define PAUSE_MAX MINUTE
#define STOP_WAIT (5 * SECOND)

struct shipper {
    struct ship_command *command;
    char *directory;
    shipper_tell *tell;
    void *context;
    metric_gauge waiting, waits_since, has_failed;
    metric_gauge trial; /* the last result of ship_queue_read_trial */
    struct folder_watch watch;
    bool has_noted_command;

    pthread_mutex_t mutex; /* guards the fields below, and is held during `tell` */
    pthread_cond_t has_changed;
    bool is_stopping, is_abandoned, has_ended;
};

/* Requires the mutex. */
static void wait_for(struct shipper *shipper, const bool *flag, int64_t longest)
{
    int64_t until = clock_read(CLOCK_MONOTONIC) + longest;
    const struct timespec at = {.tv_sec = until / SECOND, .tv_nsec = until % SECOND};
    while (!*flag &&
           pthread_cond_clockwait(&shipper->has_changed, &shipper->mutex, CLOCK_MONOTONIC, &at) == 0)
        continue;
}

static void destroy(struct shipper *shipper)
{
    ship_command_free(shipper->command);
    pthread_cond_destroy(&shipper->has_changed);
    pthread_mutex_destroy(&shipper->mutex);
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

/* Updates the metrics, and reports when shipping fails or recovers. A successful round leaves nothing overdue. Requires
 * the mutex. */
static void end_round(struct shipper *shipper, const struct error *error)
{
    bool had_failed = metric_gauge_read(&shipper->has_failed) != 0;
    if (!shipper->is_abandoned && had_failed != (error != NULL))
        shipper->tell(shipper->context, error == NULL ? NULL : error->text);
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

static void *run(void *context)
{
    struct shipper *shipper = context;
    pthread_mutex_lock(&shipper->mutex);
    for (int64_t pause = 0; !shipper->has_ended;) {
        wait_for(shipper, &shipper->is_stopping, pause);
        bool is_last = shipper->is_stopping;
        pthread_mutex_unlock(&shipper->mutex);
        struct error *error = run_round(shipper, is_last);
        pthread_mutex_lock(&shipper->mutex);
        end_round(shipper, error);
        pause = error == NULL || pause == 0 ? PAUSE_MIN : 2 * pause < PAUSE_MAX ? 2 * pause : PAUSE_MAX;
        error_free(error);
        shipper->has_ended = is_last;
    }
    bool is_abandoned = shipper->is_abandoned;
    pthread_cond_broadcast(&shipper->has_changed);
    pthread_mutex_unlock(&shipper->mutex);
    if (is_abandoned) destroy(shipper);
    return NULL;
}

struct error *shipper_new(struct ship_command *command, const char *directory, shipper_tell *tell,
                          void *context, struct shipper **out)
{
    struct shipper *shipper = mem_zalloc(1, sizeof(*shipper));
    pthread_t thread;
    shipper->command = command;
    shipper->directory = mem_strdup(directory);
    shipper->tell = tell;
    shipper->context = context;
    pthread_mutex_init(&shipper->mutex, NULL);
    pthread_cond_init(&shipper->has_changed, NULL);
    int failure = thread_start(&thread, "etcd-ship", run, shipper);
    if (failure != 0) {
        destroy(shipper);
        return error_system(failure, "start a thread");
    }
    pthread_detach(thread);
    *out = shipper;
    return NULL;
}

void shipper_free(struct shipper *shipper)
{
    if (shipper == NULL) return;
    pthread_mutex_lock(&shipper->mutex);
    shipper->is_stopping = true;
    pthread_cond_broadcast(&shipper->has_changed);
    wait_for(shipper, &shipper->has_ended, STOP_WAIT);
    bool has_ended = shipper->has_ended;
    shipper->is_abandoned = true;
    ship_command_stop(shipper->command);
    pthread_mutex_unlock(&shipper->mutex);
    if (has_ended) destroy(shipper);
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
