/* other_histories: finds histories in the backups that the newest state does not continue. The code calls them *rivals*.
 *
 * "The newest state" is what an operator wants only while there is one history. A member that has lost its volume starts
 * an empty one, which is newer and soon has more revisions, too. The older history shows in one of two ways: a later file
 * has a lower revision, or different data at the same revision.
 *
 * A restore that has raised the revision ends all earlier histories on purpose, so those are not reported.
 */
#ifndef ARCHIVE_RESTORE_OTHER_HISTORIES_H
#define ARCHIVE_RESTORE_OTHER_HISTORIES_H

#include "archive/restore/restore_plan.h"

/* Adds each rival history to the plan, with a note. Without `is_newest`, it adds only histories that were
 * lost before the planned history began. */
void other_histories_find(const struct inventory *inventory, struct restore_plan *plan, bool is_newest);
/* Returns the digest of a revision in a snapshot file; 0 if it is compacted or cannot be read. */
uint32_t other_histories_digest_in(struct fs *fs, const char *path, int64_t revision);

#endif
