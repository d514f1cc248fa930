/* loose_snapshots: evaluates the snapshots that people, cron or a distribution have saved, with or without an archive.
 *
 * Only its content can show that one is recent: not its name, its date, or a revision that a restore has raised.
 * A snapshot is newer than a state if it has a higher
 * revision, has a member in common with it, and does not contradict its last change or its raft index. The newest one is
 * restored. Every other one is named with the reason, and adds a note (archive_doubt) if the operator may have meant
 * it.
 */
#ifndef ARCHIVE_RESTORE_LOOSE_SNAPSHOTS_H
#define ARCHIVE_RESTORE_LOOSE_SNAPSHOTS_H

#include "archive/restore/restore_plan.h"

/* Plans the snapshot that has the target's point or revision, or else, without either, the highest revision. */
void loose_snapshots_find(const struct inventory *inventory, struct archive_target target,
                          struct restore_plan *plan);
/* With `is_newest`, moves the plan on to a newer snapshot. Then accounts for all that the plan does not use. */
void loose_snapshots_compare(const struct inventory *inventory, struct archive_target target, bool is_newest,
                             struct restore_plan *plan);
/* Adds the snapshot with the highest revision to the choices of a plan that has failed. */
void loose_snapshots_offer(const struct inventory *inventory, struct restore_plan *plan);
/* Appends a line for each snapshot, to an error message. */
void loose_snapshots_list(const struct inventory *inventory, struct buf *text);

#endif
