/* fork: splits a series of the archive that two copies of one host have continued, as after the rollback of a virtual
 * machine.
 *
 * Neither writer can know of the other, so their files meet only where both are shipped or copied. A fork is recognized
 * by two files that have different keys at the same revision.
 */
#ifndef ARCHIVE_RESTORE_FORK_H
#define ARCHIVE_RESTORE_FORK_H

#include "archive/format/series.h"

/* Splits a forked series: the branch that ends later by the wall clock stays in `series`, and *other becomes
 * a series with the other branch. Returns a note for the operator, or NULL if there is no fork. */
const char *fork_split(struct fs *fs, struct archive_series *series, struct archive_series *other,
                       struct arena *arena);

#endif
