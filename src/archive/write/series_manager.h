/* series_manager: keeps the series that is being written restorable and within its limits. Members
 * (member_archive.h) and `etcdctl backup follow` (client_archive.h) both use it. It reads no clock.
 *
 * Space: nothing is written unless a full backup still fits afterwards. Old bases and their changes are
 * removed to make room. If that is not enough for five seconds, but a new series would fit, the whole series
 * is removed. retain/retention.h says what is never removed.
 *
 * Base snapshots: one is due after half of the retention's age; when the changes since the last one take a
 * quarter of the size limit or of the available space; and when the series cannot be restored. Each failure
 * doubles the delay before the next attempt.
 *
 * The manager also runs a trial restore after each base and daily, applies retention, finishes the files that
 * a killed writer has left open, and updates the metrics (health.h). */
#ifndef ARCHIVE_WRITE_SERIES_MANAGER_H
#define ARCHIVE_WRITE_SERIES_MANAGER_H

#include "archive/retain/retention.h"
#include "archive/write/health.h"

enum archive_event {
    ARCHIVE_POINTS_REMOVED,
    ARCHIVE_LOST_UNSHIPPED,
    ARCHIVE_BACKUPS_REMOVED, /* redundant full backups were removed */
    ARCHIVE_TRIAL_PASSED,
    ARCHIVE_TRIAL_FAILED,
    ARCHIVE_TRIAL_POSTPONED,
    /* These come from series_trail.h. For the first two, the event's text is the path of the file that notes
     * the loss. */
    ARCHIVE_SERIES_LOST,
    ARCHIVE_LOSS_ENDED,
    ARCHIVE_GAP_FILLED
};

struct series_manager_config {
    const struct writer_config *place; /* `place` and `health` are borrowed */
    struct archive_health *health;
    struct retention_policy policy;
    bool has_inline_trials;
    void (*tell)(void *context, enum archive_event event, const char *text);
    void *context;
};

struct series_manager_view {
    int64_t clock, time;              /* the monotonic clock and the wall clock */
    struct changes_position position; /* the cluster's current position */
    uint64_t database;                /* the database's size in bytes */
    uint64_t reserve;                 /* bytes that must stay free */
    bool is_in_doubt;                 /* the cluster's data may be wrong, so nothing may be removed */
};

struct series_manager;

struct series_manager *series_manager_new(const struct series_manager_config *config)
    __attribute__((returns_nonnull, warn_unused_result));
void series_manager_free(struct series_manager *manager);
/* Resets what the manager knows of the series. Call it when the writer is replaced or dropped. */
void series_manager_forget_series(struct series_manager *manager);
/* Sets retention_policy.keeps_former. */
void series_manager_keep_former(struct series_manager *manager, bool keeps_former);

/* Makes disk space for `size` bytes of changes; call it before writing. After ERROR_NO_SPACE, the writer's
 * series may have been removed. */
struct error *series_manager_make_room_for_changes(struct series_manager *manager,
                                                   const struct writer *writer,
                                                   const struct series_manager_view *view, uint64_t size)
    __attribute__((warn_unused_result));

/* Makes disk space for a base snapshot; call it before writing one. `writer` is NULL for a series that has
 * not been created yet. */
struct error *series_manager_make_room_for_base(struct series_manager *manager, const struct writer *writer,
                                                const struct series_manager_view *view)
    __attribute__((warn_unused_result));
/* Records, for the metrics, that the writer's tail was the cluster's state at this monotonic time. */
void series_manager_note_tail(struct series_manager *manager, const struct writer *writer, int64_t clock);

/* Runs retention and trial restores, and updates the metrics. Call it a few times a second, after
 * writer_refresh. It changes files only if this writer wrote the tail. */
struct error *series_manager_step(struct series_manager *manager, struct writer *writer,
                                  const struct series_manager_view *view) __attribute__((warn_unused_result));
/* Whether to write a base snapshot now. `is_wanted`: the caller needs one for a reason of its own. */
bool series_manager_is_base_due(const struct series_manager *manager, const struct series_manager_view *view,
                                bool is_wanted);
/* Reports the result of a base snapshot, and takes over the error. series_manager_step returns copies of that error while
 * a base is still needed. */
void series_manager_end_base(struct series_manager *manager, const struct series_manager_view *view,
                             struct error *error);

#endif
