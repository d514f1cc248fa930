/* other_histories: finds the histories in a store that its newest state does not continue.
 *
 * "The newest" is what an operator wants only while there is one history. A member that has lost its volume starts
 * another, empty one, which is newer and soon has more revisions, too. The older history then shows in one of two ways:
 * something later has a lower revision, or it has other data at the same revision.
 *
 * A restore that has raised the revision ends all earlier histories on purpose, so they are no rivals.
 */
#ifndef ARCHIVE_RESTORE_OTHER_HISTORIES_H
#define ARCHIVE_RESTORE_OTHER_HISTORIES_H

#include "archive/restore/restore_plan.h"

/* Adds them, and a note about each, to a plan. If that is not for the newest state, only the histories count that
 * were lost before its own began. */
void other_histories_find(const struct inventory *inventory, struct restore_plan *plan, bool is_newest);

#endif
