/* auto_maintenance: defragments the database when much of it is free (--auto-defrag-*), makes
 * backups (--backup-*), and disarms the member's NOSPACE alarm when there is space again
 * (--auto-disarm-nospace).
 *
 * Only one member at a time defragments or makes a backup. The leader decides which one, in a round at every
 * `step` (cluster/schedule.h). Each member disarms its own alarm without asking, and also the alarm of any
 * former member, which a restore or a removal has left.
 *
 * Changed settings count from the next step or question. Everything runs on the
 * peers' loop; other threads copy the data (backup_thread.h, server/engine/defragmentation.h).
 */
#ifndef SERVER_MAINTENANCE_AUTO_MAINTENANCE_H
#define SERVER_MAINTENANCE_AUTO_MAINTENANCE_H

#include "archive/write/health.h"
#include "base/metrics_writer.h"
#include "server/engine/engine.h"
#include "server/options/options.h"
#include "server/peer/peer.h"

struct auto_maintenance;

struct auto_maintenance_config {
    struct loop *loop;
    struct engine *engine;
    struct peers *peers;
    struct backend *backend;
    uint64_t member_id, cluster_id;
    struct overrides *overrides; /* the source of the current options; borrowed */
    const struct logger *logger;
    const char *member_directory; /* borrowed */
    metric_gauge *former_until;   /* not 0: keep the backups of lost data (start_check.h) */
    metric_gauge *is_held; /* not 0: the member's data may be the wrong ones, so save none (the same) */
};

/* Call this before the loop runs. Returns an error if --backup-dir cannot be used. */
struct error *auto_maintenance_new(const struct auto_maintenance_config *config,
                                   struct auto_maintenance **maintenance) __attribute__((warn_unused_result));
/* Call this on the loop's thread before closing the peers. `closed` runs once all work has ended, soon after
 * backend_stop_defragmenting. It does not wait for a directory that hangs. */
void auto_maintenance_close(struct auto_maintenance *maintenance, void (*closed)(void *context),
                            void *context);
/* Call this after the loop has ended. NULL is allowed. */
void auto_maintenance_free(struct auto_maintenance *maintenance);

/* Returns the figures of the full backups, for archiver_write_metrics. Any thread may call it. Accepts NULL. */
struct health_backups auto_maintenance_backups(struct auto_maintenance *maintenance);
/* Writes metrics for the features that are on. Any thread. */
void auto_maintenance_write_metrics(struct auto_maintenance *maintenance, struct metrics_writer *writer);

#endif
