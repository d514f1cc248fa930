/* timeline: finds where in the log of a series a clock showed a given time. There is no I/O here.
 *
 * It is fed the times of entries and marks in the order of the log. They need not rise: a clock may be set, and
 * writers may disagree. Each place at which they pass the wanted time is a *crossing*. A sound clock makes one, and
 * close readings on both sides.
 */
#ifndef ARCHIVE_RESTORE_TIMELINE_H
#define ARCHIVE_RESTORE_TIMELINE_H

#include "archive/format/changes.h"

enum { TIMELINE_CROSSINGS_MAX = 8 };

struct timeline_crossing {
    struct changes_position position; /* the state then */
    int64_t before, after;            /* the readings on both sides; `after` 0: the series ends first */
    bool is_lost;                     /* the files between the two readings cannot be read */
    /* The next change that matters happened between these two times; `latest` 0: there is none. */
    int64_t earliest, latest;
};

/* Set `time`, and zeros for the rest. */
struct timeline {
    int64_t time;
    struct timeline_crossing crossings[TIMELINE_CROSSINGS_MAX];
    size_t count;     /* may be more than are kept */
    int64_t set_back; /* the longest step backwards across `time` */
    /* These are private. */
    int64_t last, base;
    struct changes_position lost_after;
};

/* A replay begins at a base of this time. If it is not the first, the one before has ended at `lost_after`. */
void timeline_begin(struct timeline *timeline, int64_t base, struct changes_position lost_after);
/* `state` is the position before the entry, or that of the mark. */
void timeline_take_entry(struct timeline *timeline, struct changes_position state,
                         const struct changes_entry *entry);
void timeline_take_mark(struct timeline *timeline, struct changes_position state, int64_t time);
void timeline_end(struct timeline *timeline, struct changes_position state);

/* Whether a writer saw its clock pass the time there. */
bool timeline_is_close(const struct timeline_crossing *crossing);
/* Whether a clock went back past the time. A series may begin with entries from just before its first mark. */
bool timeline_is_ambiguous(const struct timeline *timeline);
/* The crossing that is meant. NULL if there is none, or if several are as likely. */
const struct timeline_crossing *timeline_choose(const struct timeline *timeline);

#endif
