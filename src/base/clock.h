/* clock: reads one of the system's clocks, in nanoseconds. Code on an event loop calls clock_monotonic of
 * net/loop.h instead, which tests can replace. */
#ifndef BASE_CLOCK_H
#define BASE_CLOCK_H

#include "base/duration.h"

#include <time.h>

/* Returns 0 if the clock does not exist, as for a thread that has ended. */
static inline int64_t clock_read(clockid_t clock)
{
    struct timespec time = {0};
    clock_gettime(clock, &time);
    return time.tv_sec * SECOND + time.tv_nsec;
}

#endif
