#include "api/time_record.h"

#include "base/array.h"

#include <stdlib.h>

#define SAMPLING_INTERVAL MINUTE

/* Until a record has this many readings, it keeps every change, not only those near its focus. If a clock was
 * wrong, the answer may lie far from the focus, and a small record then still gives the tightest bounds. */
enum { KEEP_ALL_CHANGES_BELOW = 4096 };

static bool is_imprecise_change(const struct time_reading *reading)
{
    return reading->is_change && !time_period_is_precise(reading->at);
}

static bool is_break(const struct time_reading *before, const struct time_reading *after)
{
    return after->link != TIME_FOLLOWS || time_goes_back(before, after);
}

/* Whether the record's last reading must be kept when `next` is added, because an answer may depend on it. */
static bool must_keep_last_reading(const struct time_record *record, const struct time_reading *next)
{
    if (record->count < 2) return true;
    const struct time_reading *last = &record->readings[record->count - 1], *before = last - 1;
    if (is_break(before, last) || is_break(last, next)) return true;
    if (next->at.latest > record->focus && before->at.latest - TIME_TOLERANCE <= record->focus) return true;

    /* A recorder that catches up gives all missed changes the same earliest time. Keep only the last of such
     * a run. */
    if (is_imprecise_change(last))
        return !is_imprecise_change(next) || next->at.earliest != last->at.earliest;
    if (last->is_change && record->count < KEEP_ALL_CHANGES_BELOW) return true;
    return is_imprecise_change(next) || last->at.latest - before->at.latest >= SAMPLING_INTERVAL;
}

void time_record_add(struct time_record *record, struct time_reading reading)
{
    if (!must_keep_last_reading(record, &reading)) {
        const struct time_reading *last = &record->readings[--record->count];
        reading.skips_changes = last->skips_changes || (last->is_change && !is_imprecise_change(last));
    }
    ARRAY_RESERVE(record->readings, record->capacity, record->count + 1);
    record->readings[record->count++] = reading;
}
