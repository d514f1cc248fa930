/* archive_times: the runs of the archive's simulator that ask for times. Each has crashes, outages and remounts, and most have a
 * clock that is wrong for a while, by seconds or by months, from a boot or a step to a boot or a step. What must hold for any true time:
 *
 *     an exact answer is the state that clients saw then, and bounds contain that state
 *     a restore and a read of the archive give the same answer, and so does a single member
 *     a time is exact if no fault was near it, or if it lies in an outage of the whole cluster
 *     `snapshot verify` lists the time if it has only bounds
 *     a revision's period contains its true time, and a second before its shown time it had not been made
 */
#ifndef SIM_ARCHIVE_TIMES_H
#define SIM_ARCHIVE_TIMES_H

#include <stdbool.h>
#include <stdint.h>

struct archive_times_totals {
    uint64_t exact, bounded;
};

void archive_times_run(uint64_t seed, bool tells, struct archive_times_totals *totals);

#endif
