#include "archive/write/health.h"

#include "base/duration.h"

static double seconds(metric_gauge *gauge)
{
    return (double)metric_gauge_read(gauge) / SECOND;
}

static double number(metric_gauge *gauge)
{
    return (double)metric_gauge_read(gauge);
}

void health_write_metrics(struct archive_health *health, bool has_archive, int64_t clock,
                          struct health_backups backups, struct metrics_writer *writer)
{
    int64_t fresh_at = metric_gauge_read(&health->fresh_at);
    double lag = clock > fresh_at ? (double)(clock - fresh_at) / SECOND : 0;
    bool is_newest = metric_gauge_read(&health->is_restorable) != 0 && lag < backups.age;
    metrics_single(writer, "etcd_server_backup_restorable_age_seconds", "gauge",
                   "Age of the newest point that can be restored from the archive or a full backup; +Inf: "
                   "there is none.",
                   is_newest ? lag : backups.age);
    metrics_single(writer, "etcd_server_backup_unshipped_removed_total", "counter",
                   "Files that were removed for lack of space before they were shipped.",
                   (double)(metric_read(&health->unshipped_losses) + backups.unshipped_losses));

    const struct {
        const char *name, *type, *help;
        double value;
    } rows[] = {
        {"etcd_server_archive_lag_seconds", "gauge",
         "Age of the newest point in time that the archive can restore.", lag},
        {"etcd_server_archive_first_timestamp_seconds", "gauge",
         "Start of the period in which any point in time can be restored, in Unix seconds; 0 if there is "
         "none.",
         seconds(&health->first_time)},
        {"etcd_server_archive_last_timestamp_seconds", "gauge",
         "The newest point in time that can be restored, in Unix seconds.", seconds(&health->last_time)},
        {"etcd_server_archive_last_revision", "gauge", "The newest revision that can be restored.",
         number(&health->last_revision)},
        {"etcd_server_archive_size_bytes", "gauge",
         "Size of the archive, including base snapshots, measured at least every minute.",
         number(&health->bytes)},
        {"etcd_server_archive_writing", "gauge", "1 if this process wrote the newest restore point.",
         number(&health->is_writing)},
        {"etcd_server_archive_failing", "gauge", "1 while the archive cannot be written; the log says why.",
         number(&health->has_failed)},
        {"etcd_server_archive_series_lost", "gauge",
         "1 while the backup directory lacks a series that has vanished, as when its volume is not mounted.",
         number(&health->has_lost_series)},
        {"etcd_server_archive_trial_timestamp_seconds", "gauge",
         "When this process last ran a trial restore of the archive, in Unix seconds; 0 if it has not.",
         seconds(&health->proved_at)},
        {"etcd_server_archive_trial_failed", "gauge",
         "1 if the last trial restore found damage or a wrong hash.", number(&health->has_failed_trial)},
        {"etcd_server_archive_gaps_total", "counter",
         "Number of times a new series was started because changes were lost.",
         (double)metric_read(&health->gaps)},
        {"etcd_server_archive_gaps_filled_total", "counter",
         "Number of gaps that were filled, because the lost series returned.",
         (double)metric_read(&health->filled_gaps)},
        {"etcd_server_archive_yields_total", "counter",
         "Number of times the archive dropped restore points to free disk space.",
         (double)(metric_read(&health->yields) + backups.yields)},
    };
    for (size_t i = 0; has_archive && i < sizeof(rows) / sizeof(rows[0]); i++)
        metrics_single(writer, rows[i].name, rows[i].type, rows[i].help, rows[i].value);
}
