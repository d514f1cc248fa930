/* recurrence: the one rule for whether something that happens now and then still goes on, such as a client that is
 * refused, a disk that stalls or a finding that comes and goes.
 *
 * Once or twice is an event. The third time makes it a fault, which lasts until the next time is overdue, because
 * clients back off and jobs run periodically. Occurrences in quick succession are one burst, such as the retries of a
 * single command, and a burst alone is over within seconds.
 *
 * Times are seconds on any one clock. All zeros is empty. */
#ifndef TOOLS_TRIAGE_RECURRENCE_H
#define TOOLS_TRIAGE_RECURRENCE_H

#include <stddef.h>

enum { RECURRENCE_TIMES = 3 };

struct recurrence {
    size_t count, bursts;
    double ends[RECURRENCE_TIMES], burst_ends[RECURRENCE_TIMES]; /* of the last few, newest first */
};

/* Adds an occurrence, which must not end before the previous one. */
void recurrence_add(struct recurrence *recurrence, double begin, double end);
/* Returns for how long after `now` the fault goes on if it does not recur. 0: it is over, or was none. */
double recurrence_lasts(const struct recurrence *recurrence, double now);

#endif
