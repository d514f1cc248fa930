/* archive_losses: checks the warning about a lost series (archive/write/series_trail.h) against what an operator knows.
 *
 * A directory shows its volume or the disk beneath it. One of the two is the archive's *home*: at first the volume, none
 * once the archive was deleted, and later wherever the operator has accepted a loss. A writer must warn exactly while its
 * directory does not show the home, whatever earlier series lie there.
 *
 * Meanwhile, writers are down, leaders change, gaps begin new series, retention removes old ones, the cluster is
 * restored, and writers are given other directories. */
#ifndef SIM_ARCHIVE_LOSSES_H
#define SIM_ARCHIVE_LOSSES_H

#include <stdbool.h>
#include <stdint.h>

void archive_losses_run(uint64_t seed, bool tells);

#endif
