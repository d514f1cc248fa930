/* restore_plan: chooses the series and the base from which a moment is restored, by trial replays that write nothing. */
#ifndef ARCHIVE_RESTORE_PLAN_H
#define ARCHIVE_RESTORE_PLAN_H

#include "archive/restore.h"
#include "archive/series_replay.h"
#include "base/duration.h"

/* A series that is being written lags by about a second, and "now" should be found in it. */
#define RESTORE_PLAN_LAG_TOLERANCE (2 * SECOND)

/* What lies in the directories. */
struct restore_stock {
    struct fs *fs;
    struct arena *arena;
    struct archive_series *series; /* with their files; of each directory the oldest first */
    struct changes_mark *ends;     /* for each of them */
    size_t count;
    struct series_file *backups; /* the full ones, oldest first, without positions */
    size_t backup_count;
};

struct restore_plan {
    const struct archive_series *series; /* NULL: the base is a full backup, and there is nothing to replay */
    struct series_file *base;
    struct changes_mark at; /* where the replay ends */
    uint64_t bytes, entries;
    int64_t
        doubt_until; /* the writer got the next change only then, and it may be from before the time; or 0 */
    const char *damage; /* that ends the replay, or NULL */
    bool is_partial;    /* leases, users and the compaction are those of an earlier moment */
    bool is_beyond_end; /* the time lies just after the end of the series */
};

struct error *restore_plan_take_stock(const struct archive_place *place, struct arena *arena,
                                      struct restore_stock *stock) __attribute__((warn_unused_result));
/* Errors as for archive_restore. */
struct error *restore_plan_choose(const struct restore_stock *stock, struct archive_target target,
                                  struct restore_plan *plan) __attribute__((warn_unused_result));
/* Later plans do without this plan's base. */
void restore_plan_drop_base(struct restore_stock *stock, const struct restore_plan *plan);

#endif
