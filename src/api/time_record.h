/* time_record: a list of clock readings, each of which says what time it was at which revision.
 * time_resolver.h uses them to convert between times and revisions.
 *
 * The readings come from one recorder: a member (archive/format/revision_times.h), the writers of a series in
 * an archive, or a single snapshot (archive/restore/time_evidence.h). The recorder adds them in log order and
 * unchecked, so the times need not rise. Times are nanoseconds since 1970.
 *
 * A record stays small, because it keeps only the readings that an answer can depend on: those near the time
 * that will be asked for (`focus`), those around a gap or a jump of the clock, the changes whose time is
 * imprecise, one reading a minute, and the first few thousand changes. */
#ifndef API_TIME_RECORD_H
#define API_TIME_RECORD_H

#include "base/duration.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* A change whose time is known to within this span counts as made at one instant. Any other change is shown
 * with a time range, and a query for a time within that range gets a lower and an upper bound. */
#define TIME_PRECISION SECOND
/* Readings that differ by no more than this do not show that a clock is wrong, or that a recorder has stopped. */
#define TIME_TOLERANCE (2 * SECOND)
/* The longest gap between two readings of a recorder that is running. A longer gap counts as a break. */
#define TIME_READING_GAP_MAX (5 * SECOND)
/* An idle member may go this long without confirming that nothing has changed. A question makes it catch up. */
#define TIME_REST_MAX (10 * SECOND)

/* The earliest and the latest time at which a change can have been made. */
struct time_period {
    int64_t earliest, latest; /* each is 0 if unknown */
};

static inline bool time_period_is_precise(struct time_period period)
{
    return period.earliest > 0 && period.latest > 0 && period.latest - period.earliest <= TIME_PRECISION;
}

/* Returns the period of a change that a recorder sees at `now`, and had not yet seen at `since`. If the clock
 * was set back in between, the start of the period is unknown. */
static inline struct time_period time_period_since(int64_t since, int64_t now)
{
    return (struct time_period){since - now > TIME_TOLERANCE ? 0 : since < now ? since : now, now};
}

/* What happened to the recorder and its clock between a reading and the previous one. */
enum time_link {
    TIME_FOLLOWS,     /* the recorder and its clock ran without interruption */
    TIME_AFTER_PAUSE, /* the recorder may have been stopped, and its clock may have been set meanwhile */
    TIME_AFTER_STEP,  /* the clock was set while the recorder ran */
    TIME_AFTER_LOSS,  /* readings were lost, along with the changes that they recorded */
};

/* One clock reading: the cluster had reached this revision and index by the time `at.latest`. */
struct time_reading {
    int64_t revision;
    uint64_t index; /* orders states of the same revision, as in changes_position; 0: unknown */
    struct time_period at;
    enum time_link link;
    /* the changes since the last reading were made within `at`; if false, `at` is a single instant */
    bool is_change;
    /* set by time_record_add if it dropped changes with precise times before this reading */
    bool skips_changes;
    int64_t elapsed; /* for TIME_AFTER_STEP: the real time since the last reading, if that is known */
};

/* The readings of one recorder. To initialise it, set `focus` and zero the rest. */
struct time_record {
    int64_t focus; /* the time that will be looked up, near which all readings are kept; 0: none */
    struct time_reading *readings;
    size_t count, capacity;
};

void time_record_add(struct time_record *record, struct time_reading reading);

/* Whether two successive readings of a clock are too far apart, in either direction, for TIME_FOLLOWS. */
static inline bool time_is_break(int64_t before, int64_t after)
{
    return after - before > TIME_READING_GAP_MAX || before - after > TIME_TOLERANCE;
}

/* Whether a clock must have been set back between two readings. */
static inline bool time_goes_back(const struct time_reading *before, const struct time_reading *after)
{
    int64_t reached = before->at.earliest != 0 ? before->at.earliest : before->at.latest;
    return reached - after->at.latest > TIME_TOLERANCE;
}

#endif
