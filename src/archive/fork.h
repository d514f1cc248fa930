/* fork: untangles a series that two copies of one host have continued, as after a virtual machine was rolled back.
 *
 * Neither writer can know of the other, so their files meet only where both are shipped or copied. They show by
 * overlapping with other keys.
 */
#ifndef ARCHIVE_FORK_H
#define ARCHIVE_FORK_H

#include "archive/series.h"

/* Of each two branches, keeps the files of the one that was written last, by the calendar. Returns a sentence about
 * that, or NULL if there is no fork. */
const char *fork_untangle(struct fs *fs, struct archive_series *series, struct arena *arena);

#endif
