/* time_record: the evidence from which time_resolver.h answers: what one recorder's clock showed at which state.
 *
 * A recorder is a member (archive/format/revision_times.h), the writers of a series in an archive, or a single snapshot
 * (archive/restore/time_evidence.h). It adds its readings in log order, as they were taken, and judges none of them: the
 * times need not rise. Times are nanoseconds since 1970.
 *
 * A record stays small, because it keeps only the readings that an answer can depend on: those near its focus, those
 * around a break, the changes whose time is unclear, one a minute, and the first few thousand changes.
 */
#ifndef API_TIME_RECORD_H
#define API_TIME_RECORD_H

#include "base/duration.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* A change whose period is no longer than this has one time. Any other is shown as a range, and times within it have bounds. */
#define TIME_PRECISION SECOND
/* Readings that differ by no more than this do not show that a clock is wrong, or that a recorder has stopped. */
#define TIME_TOLERANCE (2 * SECOND)
/* A running recorder reads its clock more often than this. */
#define TIME_BREAK (5 * SECOND)

/* When a change was made. */
struct time_period {
    int64_t earliest, latest; /* 0: unknown */
};

static inline bool time_period_is_precise(struct time_period period)
{
    return period.earliest > 0 && period.latest > 0 && period.latest - period.earliest <= TIME_PRECISION;
}

/* The period of a change that a recorder learns of `now`, and had not seen at `since`. A clock that was set back in
 * between cannot tell how long that is. */
static inline struct time_period time_period_since(int64_t since, int64_t now)
{
    return (struct time_period){since - now > TIME_TOLERANCE ? 0 : since < now ? since : now, now};
}

/* What lies between a reading and the one before. */
enum time_link {
    TIME_FOLLOWS,     /* the recorder and its clock ran on */
    TIME_AFTER_PAUSE, /* the recorder may have been stopped, and its clock may have been set meanwhile */
    TIME_AFTER_STEP,  /* the clock was set while the recorder ran */
    TIME_AFTER_LOSS,  /* readings were lost, and changes with them */
};

/* The cluster had reached this state by `at.latest`. */
struct time_reading {
    int64_t revision;
    uint64_t index; /* orders the states of one revision; 0: unknown */
    struct time_period at;
    enum time_link link;
    bool
        is_change; /* the changes since the last reading were made within `at`; otherwise both its times are equal */
    bool skips_changes; /* set by the record: it has left out precise changes before this reading */
    int64_t elapsed;    /* after a step: the true time since the last reading, if that is known */
};

/* Set `focus`, and zero the rest. */
struct time_record {
    int64_t focus; /* the time that will be asked for; 0: none */
    struct time_reading *readings;
    size_t count, capacity;
};

void time_record_add(struct time_record *record, struct time_reading reading);
void time_record_deinit(struct time_record *record);

/* Whether two successive readings of a clock are too far apart, in either direction, for TIME_FOLLOWS. */
static inline bool time_is_break(int64_t before, int64_t after)
{
    return after - before > TIME_BREAK || before - after > TIME_TOLERANCE;
}

/* Whether a clock must have been set back between two readings. */
static inline bool time_goes_back(const struct time_reading *before, const struct time_reading *after)
{
    int64_t reached = before->at.earliest != 0 ? before->at.earliest : before->at.latest;
    return reached - after->at.latest > TIME_TOLERANCE;
}

#endif
