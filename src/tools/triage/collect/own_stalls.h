/* own_stalls: measures how long this program itself is kept from running, so that no member is blamed for that time.
 *
 * Two measures overlap, and the larger one counts. A timer that comes late shows a stopped, throttled or paging process.
 * The kernel's count of the time in the run queue also shows waits that are too short for the timer. Times are
 * nanoseconds, passed in by the caller. */
#ifndef TOOLS_TRIAGE_COLLECT_OWN_STALLS_H
#define TOOLS_TRIAGE_COLLECT_OWN_STALLS_H

#include "base/duration.h"

#include <stdbool.h>
#include <stdint.h>

#define DELAY_TICK          (25 * MILLISECOND) /* the longest interval between two samples */
#define DELAY_ALLOWANCE_MAX (20 * SECOND)

/* How long this program was stalled within some period: in total, and in the longest single stall. */
struct delay {
    int64_t sum, longest;
};

/* Measures this program's stalls between samples. Initialize it with zeros. */
struct delay_meter {
    int64_t sampled, queued; /* the arguments of the last sample; `sampled` is 0 while idle */
    int64_t total;
    struct delay recent[2]; /* the current period of ten seconds, and the one before */
    int64_t period_begun;
};

/* The time that the calling thread has spent in the run queue; 0 if the kernel does not tell. */
int64_t own_stalls_read_queued(void);
/* Returns the time lost since the last sample. */
int64_t own_stalls_sample(struct delay_meter *meter, int64_t now, int64_t queued);
/* Excludes a deliberate wait from the next sample, except for its time in the run queue. Returns the time excluded. */
int64_t own_stalls_exclude(struct delay_meter *meter, int64_t waited, int64_t queued);
void own_stalls_add(struct delay *delay, int64_t lost);
struct delay own_stalls_recent(const struct delay_meter *meter);

/* Returns how much to extend timeouts by, given the recent delays. */
int64_t own_stalls_allowance(const struct delay_meter *meter);
/* Whether our own delay may be the only reason why a request timed out. `timeout` is the time a member is allowed. */
bool own_stalls_explains_timeout(struct delay delay, int64_t took, int64_t timeout);

#endif
