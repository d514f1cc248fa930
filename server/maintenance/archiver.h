/* archiver: the server's thread that keeps the continuous archive in --backup-dir up to date.
 *
 *     node ─▶ revision_clock ─▶ backlog ─▶ four times a second: member_archive ─▶ the directory
 *
 * The directory may hang, so nobody waits for the thread. It reaches the member only under a mutex, and the member can
 * abandon it at any time. archive/write/member_archive.h decides what it writes. With --backup-ship-command, the archiver
 * also owns the thread that ships files (archive/ship/shipper.h).
 */
#ifndef SERVER_MAINTENANCE_ARCHIVER_H
#define SERVER_MAINTENANCE_ARCHIVER_H

#include "archive/write/series_manager.h"
#include "member/marker_files.h"
#include "server/engine/revision_clock.h"
#include "server/options/options.h"

struct archiver;

struct archiver_config {
    struct loop *loop;
    struct engine *engine;
    struct backend *backend;
    struct revision_clock *clock;
    uint64_t member_id, cluster_id;
    const struct member *member;
    struct restore_marker restore;
    const struct options *options;
    const struct logger *logger;
    /* a logger that keeps a warning in the member's report, without logging it again */
    const struct logger *reminder;
    metric_gauge *former_until; /* not 0: keep the backups of lost data (start_check.h) */
    metric_gauge *is_held;      /* not 0: the member's data may be the wrong ones, so save none (the same) */
};

/* Forks the helper process for --backup-ship-command, if that is set. Call it once, before the server has
 * threads or is sandboxed. */
struct error *archiver_prepare(const struct options *options) __attribute__((warn_unused_result));

/* Creates the archiver, or sets *archiver to NULL if there is no --backup-dir. Call it before
 * engine_start. */
struct error *archiver_new(const struct archiver_config *config, struct archiver **archiver)
    __attribute__((warn_unused_result));
/* Writes and ships the last changes, unless the directory hangs, and frees the archiver. Call it on the
 * loop's thread after engine_stop, once nobody reads the metrics. Accepts NULL. */
void archiver_free(struct archiver *archiver);

/* Writes the metrics of the archive and of shipping. Any thread may call it. Accepts NULL. */
void archiver_write_metrics(struct archiver *archiver, struct health_backups backups,
                            struct metrics_writer *writer);

/* Whether this member is unfit, or a CORRUPT alarm names it or no member at all. Any thread may call this. */
bool archiver_is_member_corrupt(struct engine *engine, uint64_t member_id);
/* Whether both paths exist and are on the same file system. */
bool archiver_is_same_disk(const char *one, const char *other);
/* Returns the id of the archive series that the member continues, or 0 if there is none. Any thread. */
uint64_t archiver_remembered_series(const char *member_directory, uint64_t member_id);

void archiver_log_event(const struct logger *logger, const char *directory, enum archive_event event,
                        const char *text);

#endif
