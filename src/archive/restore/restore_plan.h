/* restore_plan: decides how to restore a time, a revision or a point: from which snapshot, and how far to replay.
 *
 * Each series of the archive is read without writing anything, and yields a candidate. Of two candidates, the one
 * whose series is linked as the other's successor wins; without a link, the wall clocks decide. Evidence for the loser
 * becomes a note for the operator, or an error. Which revision a time stands for is up to api/time_resolver.h.
 */
#ifndef ARCHIVE_RESTORE_RESTORE_PLAN_H
#define ARCHIVE_RESTORE_RESTORE_PLAN_H

#include "archive/restore/inventory.h"
#include "base/duration.h"

/* How far the clocks of two hosts are assumed to differ at most. */
#define RESTORE_PLAN_CLOCK_TOLERANCE MINUTE

struct restore_plan {
    const struct archive_series
        *series;                    /* NULL: the base is a snapshot file, and there is nothing to replay */
    const struct series_file *base; /* NULL: there is no plan */
    struct changes_mark at;         /* where the replay ends */
    uint64_t bytes, entries;
    uint64_t made_by;          /* the raft index of the entry that made the last revision; 0: unknown */
    struct time_answer answer; /* if the target is a time: what this series alone says about it */
    bool is_loose;             /* the base is a loose snapshot */
    const char *passed;        /* a line for each loose snapshot that was not used; may be NULL */
    struct archive_notes notes;
    struct archive_rivals rivals;
    struct archive_bounds bounds;
};

void restore_plan_note(struct archive_notes *notes, struct arena *arena, unsigned kinds, const char *format,
                       ...) __attribute__((format(printf, 4, 5)));

/* The time of the oldest state that the series has. */
int64_t restore_plan_start_time(const struct archive_series *series);
/* Reads the series to find the digest of this revision. Returns 0 if it is unknown. */
uint32_t restore_plan_digest_at(const struct inventory *inventory, const struct archive_series *series,
                                int64_t revision);

/* Makes the plan for `target`. Returns the same errors as archive_restore. */
struct error *restore_plan_choose(const struct inventory *inventory, struct archive_target target,
                                  struct restore_plan *plan) __attribute__((warn_unused_result));

#endif
