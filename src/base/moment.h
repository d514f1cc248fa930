/* moment: a point in time as people type it after --at, and as it is shown to them.
 *
 *     10m   1h30m   2d   90s ago   now-3m       before now
 *     14:32   14:32:05.25   yesterday 14:32     the last time that the local clock showed this
 *     2026-01-02   2026-01-02 14:32:05          local time
 *     2026-01-02T14:32:05Z   ...+01:00   ... UTC   20260102T143205Z   @1767364325   1767364325
 *     Fri Jan  2 15:32:05 CET 2026   Jan 02 15:32:05   Fri 2026-01-02 15:32:05 CET    from `date` and the journal
 *     I0102 15:32:05.123456                     from klog, in local time
 *
 * Times are nanoseconds since 1970.
 */
#ifndef BASE_MOMENT_H
#define BASE_MOMENT_H

#include "base/error.h"

#include <stdint.h>

struct moment {
    int64_t time;
    bool is_relative; /* it was given as a time before now, so another machine should use its own clock */
};

/* Parses any of the forms above; the result may lie in the future. The error is ERROR_INVALID, and lists the accepted
 * forms, or both choices for an ambiguous local time. */
struct error *moment_parse(const char *text, int64_t now, struct moment *moment)
    __attribute__((warn_unused_result));

/* A string returned by value. Use it within one expression: printf("%s", moment_text(time).text). */
struct moment_text {
    char text[48];
};
/* Formats local time to the millisecond, in a form that moment_parse reads: "2026-01-02T14:32:05.250+01:00". */
struct moment_text moment_text(int64_t time);
/* For lists: "14:32:05" on the local day of `now`, otherwise "2026-01-02 14:32:05". */
struct moment_text moment_brief(int64_t time, int64_t now);

/* Whether an interval is short enough to count as one point in time: at most two seconds, or a thousandth of its
 * age. */
bool moment_is_precise(int64_t earliest, int64_t latest, int64_t now);

#endif
