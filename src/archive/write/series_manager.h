/* series_manager: the care of a series that a member (member_archive.h) and a client (follow.h) have in common. It reads no clock.
 *
 *     space       nothing is written unless a full backup still fits afterwards. Older generations go for that. If that
 *                 is not enough for five seconds, but a new series would fit, the whole series goes. retention.h says
 *                 what never goes
 *     bases       one is due after half of the policy's age; when the changes since the last take a quarter of its size,
 *                 or of the room that there is; and when the series cannot be restored. Failures double the pause
 *     trials      after each base, and daily (trial_restore.h)
 *     the rest    retention, files that a killed writer has left open, and health.h
 */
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
    ARCHIVE_TRIAL_POSTPONED
};

struct series_manager_config {
    const struct writer_config *place; /* these two are borrowed */
    struct archive_health *health;
    struct retention_policy policy;
    bool has_inline_trials;
    void (*tell)(void *context, enum archive_event event, const char *text);
    void *context;
};

struct series_manager_view {
    int64_t clock, time;              /* monotonic; since 1970 */
    struct changes_position position; /* of the cluster */
    uint64_t database;                /* its size */
    uint64_t reserve;                 /* bytes that must stay free */
    bool is_in_doubt;                 /* about the data, so nothing may be removed */
};

struct series_manager;

struct series_manager *series_manager_new(const struct series_manager_config *config)
    __attribute__((returns_nonnull, warn_unused_result));
void series_manager_free(struct series_manager *manager);
/* Call it when the writer is replaced or dropped. */
void series_manager_forget_series(struct series_manager *manager);
/* Sets retention_policy.keeps_former. */
void series_manager_keep_former(struct series_manager *manager, bool keeps_former);

/* Call these before writing. After ERROR_NO_SPACE, the writer's series may be gone. A base may be for a series that
 * has no writer yet. */
struct error *series_manager_room_for_changes(struct series_manager *manager, const struct writer *writer,
                                              const struct series_manager_view *view, uint64_t size)
    __attribute__((warn_unused_result));
struct error *series_manager_room_for_base(struct series_manager *manager, const struct writer *writer,
                                           const struct series_manager_view *view)
    __attribute__((warn_unused_result));
/* The writer's tail is a state that the cluster had at this reading of the monotonic clock. */
void series_manager_note_tail(struct series_manager *manager, const struct writer *writer, int64_t clock);

/* Call it a few times a second, after writer_refresh. Only the writer that has the tail changes anything. */
struct error *series_manager_step(struct series_manager *manager, struct writer *writer,
                                  const struct series_manager_view *view) __attribute__((warn_unused_result));
/* `is_wanted`: the caller has a reason of its own. */
bool series_manager_is_base_due(const struct series_manager *manager, const struct series_manager_view *view,
                                bool is_wanted);
/* Takes over the error. keeper_step repeats it while the base is still needed. */
void series_manager_end_base(struct series_manager *manager, const struct series_manager_view *view,
                             struct error *error);

#endif
