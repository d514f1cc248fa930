#include "archive/restore/timeline.h"

#include "base/duration.h"

#include <assert.h>

/* The longest interval between readings while a writer runs. Writers record a mark every few seconds. */
#define CLOSE (5 * SECOND)
/* The tolerance for times that are out of order: members apply a change at slightly different times. */
#define JITTER (2 * SECOND)

static size_t kept(const struct timeline *timeline)
{
    return timeline->count < TIMELINE_CROSSINGS_MAX ? timeline->count : TIMELINE_CROSSINGS_MAX;
}

static void cross(struct timeline *timeline, struct changes_position state, int64_t after, bool is_lost)
{
    assert(timeline->last <= timeline->time);
    timeline->count++;
    timeline->crossings[kept(timeline) - 1] =
        (struct timeline_crossing){state, timeline->last, after, .is_lost = is_lost};
}

static void step(struct timeline *timeline, struct changes_position state, int64_t time, bool is_lost)
{
    if (timeline->last != 0 && timeline->last <= timeline->time && timeline->time < time)
        cross(timeline, state, time, is_lost);
    if (time <= timeline->time && timeline->time < timeline->last &&
        timeline->last - time > timeline->set_back)
        timeline->set_back = timeline->last - time;
    timeline->last = time;
}

/* Feeds the pending base's time to the timeline, or `next` if that is slightly earlier. A base's time is read
 * after the base is made, so the next entries may predate it. */
static void settle_base(struct timeline *timeline, int64_t next)
{
    if (timeline->base == 0) return;
    bool is_late = next < timeline->base && timeline->base - next <= JITTER;
    step(timeline, timeline->lost_after, is_late ? next : timeline->base, true);
    timeline->base = 0;
}

void timeline_begin(struct timeline *timeline, int64_t base, struct changes_position lost_after)
{
    settle_base(timeline, INT64_MAX);
    timeline->base = base;
    timeline->lost_after = lost_after;
}

void timeline_take_mark(struct timeline *timeline, struct changes_position state, int64_t time)
{
    settle_base(timeline, time);
    step(timeline, state, time, false);
}

void timeline_take_entry(struct timeline *timeline, struct changes_position state,
                         const struct changes_entry *entry)
{
    timeline_take_mark(timeline, state, entry->time);
    for (size_t i = kept(timeline);
         i-- > 0 && timeline->crossings[i].latest == 0 && changes_affects_restore(entry);) {
        timeline->crossings[i].earliest = entry->earliest;
        timeline->crossings[i].latest = entry->time;
    }
}

void timeline_end(struct timeline *timeline, struct changes_position state)
{
    settle_base(timeline, INT64_MAX);
    if (timeline->last != 0 && timeline->last <= timeline->time) cross(timeline, state, 0, false);
}

bool timeline_is_close(const struct timeline_crossing *crossing)
{
    return crossing->after != 0 && crossing->after - crossing->before <= CLOSE;
}

bool timeline_is_ambiguous(const struct timeline *timeline)
{
    return timeline->set_back > (timeline->count > 1 ? 0 : JITTER);
}

const struct timeline_crossing *timeline_choose(const struct timeline *timeline)
{
    const struct timeline_crossing *close = NULL;
    if (timeline->count == 0) return NULL;
    if (timeline->count == 1 || timeline->set_back <= JITTER) return &timeline->crossings[kept(timeline) - 1];
    for (const struct timeline_crossing *crossing = timeline->crossings;
         crossing < timeline->crossings + kept(timeline); crossing++) {
        bool is_close = timeline_is_close(crossing) ||
                        (crossing->after == 0 && timeline->time - crossing->before <= JITTER);
        if (is_close && close != NULL && changes_compare(close->position, crossing->position) != 0)
            return NULL;
        if (is_close) close = crossing;
    }
    return timeline->count > TIMELINE_CROSSINGS_MAX ? NULL : close;
}
