/* recurrence: the single rule for deciding whether an intermittent problem is still going on, such as a
 * client that is refused, a disk that stalls or a finding that comes and goes.
 *
 * One or two occurrences are isolated events. A third makes them a fault, which lasts until the next
 * occurrence is overdue, because clients back off and jobs run periodically. Occurrences in quick succession
 * count as one burst, such as the retries of a single command, and a single burst is over within seconds.
 *
 * Times are seconds on any one clock. A zeroed struct recurrence is empty. */
#ifndef TOOLS_TRIAGE_RECURRENCE_H
#define TOOLS_TRIAGE_RECURRENCE_H

#include <stddef.h>

enum { RECURRENCE_TIMES = 3 };

struct recurrence {
    size_t count, bursts;
    /* end times of the last occurrences and bursts, newest first */
    double ends[RECURRENCE_TIMES], burst_ends[RECURRENCE_TIMES];
};

/* Adds an occurrence, which must not end before the previous one. */
void recurrence_add(struct recurrence *recurrence, double begin, double end);
/* Returns the seconds after `now` for which the fault counts as ongoing if it does not recur; 0 if it is
 * over, or never was a fault. */
double recurrence_lasts(const struct recurrence *recurrence, double now);

#endif
