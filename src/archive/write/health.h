/* health: the state of an archive, for /metrics. The writer's thread sets it, and any thread reads it.
 *
 * The main measure is the age of the newest point that can really be restored: it has a base, no file is
 * missing since, and no trial restore has failed on it. Ages come from the monotonic clock. */
#ifndef ARCHIVE_WRITE_HEALTH_H
#define ARCHIVE_WRITE_HEALTH_H

#include "base/metrics_writer.h"

/* Zero-initialize it, and set `fresh_at` to the start time. */
struct archive_health {
    metric_gauge is_restorable;
    /* The monotonic time at which the cluster had the newest point that is, or last was, restorable. */
    metric_gauge fresh_at;
    metric_gauge first_time, last_time, last_revision, bytes;
    metric_gauge is_writing, has_failed, has_lost_series;
    /* The wall time at which a trial restore last passed, and whether the most recent trial failed. */
    metric_gauge proved_at, has_failed_trial;
    metric_counter gaps, filled_gaps, yields, unshipped_losses;
};

/* The figures of the full backups, which are reported together with the archive's. */
struct health_backups {
    double age; /* seconds since the newest backup; INFINITY: there is none */
    uint64_t yields, unshipped_losses;
};

/* Writes the metrics of the archive and the full backups. Without `has_archive`, writes only those that also
 * apply to full backups. */
void health_write_metrics(struct archive_health *health, bool has_archive, int64_t clock,
                          struct health_backups backups, struct metrics_writer *writer);

#endif
