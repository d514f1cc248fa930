/* timeline: finds the position in a series of the archive that belongs to a wall-clock time. It does no I/O.
 *
 * The caller feeds it the times of entries and marks in log order. They need not rise, because a clock may be set and
 * writers may disagree. Each place where they pass the wanted time is a *crossing*. A correct clock gives exactly one,
 * with close readings on both sides.
 */
#ifndef ARCHIVE_RESTORE_TIMELINE_H
#define ARCHIVE_RESTORE_TIMELINE_H

#include "archive/format/changes.h"

enum { TIMELINE_CROSSINGS_MAX = 8 };

struct timeline_crossing {
    struct changes_position position; /* the cluster's state at the wanted time */
    int64_t before, after;            /* the readings on both sides; `after` 0: the series ends first */
    bool is_lost;                     /* the files between the two readings cannot be read */
    /* The next change that matters happened between these two times; `latest` 0: there is none. */
    int64_t earliest, latest;
};

/* Initialize `time` to the wanted time, and the rest to zero. */
struct timeline {
    int64_t time;
    struct timeline_crossing crossings[TIMELINE_CROSSINGS_MAX];
    size_t count;     /* all crossings seen; may exceed the array */
    int64_t set_back; /* the longest step backwards across `time` */
    /* These are private. */
    int64_t last, base;
    struct changes_position lost_after;
};

/* Starts a replay from a base whose time is `base`. `lost_after` is where the previous replay ended, if there
 * was one. */
void timeline_begin(struct timeline *timeline, int64_t base, struct changes_position lost_after);
/* These feed the timeline. `state` is the position before the entry, at the mark, or at the end of the
 * series. */
void timeline_take_entry(struct timeline *timeline, struct changes_position state,
                         const struct changes_entry *entry);
void timeline_take_mark(struct timeline *timeline, struct changes_position state, int64_t time);
void timeline_end(struct timeline *timeline, struct changes_position state);

/* Whether the readings on both sides are so close that a writer was running at the wanted time. */
bool timeline_is_close(const struct timeline_crossing *crossing);
/* Whether a clock was set back across the wanted time. With one crossing, a small step is ignored: a series may begin
 * with entries from just before its first mark. */
bool timeline_is_ambiguous(const struct timeline *timeline);
/* Returns the most plausible crossing, or NULL if there is none or several are equally likely. */
const struct timeline_crossing *timeline_choose(const struct timeline *timeline);

#endif
