/* restore_plan: turns a target into a point and a base, by replays that write nothing.
 *
 * Each series offers what it has for the target. Of two offers, the one whose series succeeds the other's wins. Only
 * without such a link do the calendars decide. Whatever speaks for the loser becomes a note, or a refusal.
 */
#ifndef ARCHIVE_RESTORE_RESTORE_PLAN_H
#define ARCHIVE_RESTORE_RESTORE_PLAN_H

#include "archive/restore/inventory.h"
#include "base/duration.h"

/* A series that is being written lags by about a second, and "now" should be found in it. */
#define RESTORE_PLAN_LAG (2 * SECOND)

struct restore_plan {
    const struct archive_series
        *series;                    /* NULL: the base is a snapshot file, and there is nothing to replay */
    const struct series_file *base; /* NULL: there is no plan */
    struct changes_mark at;         /* where the replay ends */
    uint64_t bytes, entries;
    uint64_t made_by;   /* the index of the entry that made its revision; 0: unknown */
    bool is_beyond_end; /* the time lies just after the end of the series */
    bool is_in_doubt;   /* the writer got the next change late, and it may be from before the time */
    struct archive_notes notes;
    struct archive_rivals rivals;
};

void restore_plan_note(struct archive_notes *notes, struct arena *arena, unsigned kinds, const char *format,
                       ...) __attribute__((format(printf, 4, 5)));

/* The time of the oldest state that the series has. */
int64_t restore_plan_start_time(const struct archive_series *series);
/* Its digest of this revision; 0: unknown. It takes a replay. */
uint32_t restore_plan_digest_at(const struct inventory *inventory, const struct archive_series *series,
                                int64_t revision);

/* Errors as for archive_restore. */
struct error *restore_plan_choose(const struct inventory *inventory, struct archive_target target,
                                  struct restore_plan *plan) __attribute__((warn_unused_result));

#endif
