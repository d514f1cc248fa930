/* fork: untangles a series that two copies of one host have continued, as after a virtual machine was rolled back.
 *
 * Neither writer can know of the other, so their files meet only where both are shipped or copied. They show by
 * overlapping with other keys.
 */
#ifndef ARCHIVE_RESTORE_FORK_H
#define ARCHIVE_RESTORE_FORK_H

#include "archive/format/series.h"

/* Keeps the branch that was written last, by the calendar, and makes *other a series of the one before it. Returns a
 * sentence about that, or NULL if there is no fork. */
const char *fork_split(struct fs *fs, struct archive_series *series, struct archive_series *other,
                       struct arena *arena);

#endif
