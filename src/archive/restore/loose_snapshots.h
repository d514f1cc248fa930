/* loose_snapshots: evaluates *loose* snapshots, which people, cron jobs or a distribution have saved outside
 * the archive. There may or may not be an archive as well.
 *
 * Only a snapshot's content can show that it is recent: not its name, its date, or a revision that a restore
 * has raised. A snapshot is newer than a state if it has a higher revision, has a member in common with that
 * state, and does not contradict the state's last change or raft index. The newest snapshot is restored.
 * Every other one is reported with the reason why it was not used, and adds a note (archive_doubt) if the
 * operator may have meant it. */
#ifndef ARCHIVE_RESTORE_LOOSE_SNAPSHOTS_H
#define ARCHIVE_RESTORE_LOOSE_SNAPSHOTS_H

#include "archive/restore/restore_plan.h"

/* Sets the plan to restore the loose snapshot that has the target's point or revision. If the target has
 * neither, chooses the one with the highest revision. */
void loose_snapshots_find(const struct inventory *inventory, struct archive_target target,
                          struct restore_plan *plan);
/* Compares the loose snapshots with the planned state. With `is_newest`, switches the plan to a snapshot that
 * is newer. Then records, for each unused snapshot, why it was passed over. */
void loose_snapshots_compare(const struct inventory *inventory, struct archive_target target, bool is_newest,
                             struct restore_plan *plan);
/* Adds the snapshot with the highest revision to plan->rivals, so that the operator can choose it after the
 * plan has failed. */
void loose_snapshots_offer(const struct inventory *inventory, struct restore_plan *plan);
/* Appends a line for each snapshot, to an error message. */
void loose_snapshots_list(const struct inventory *inventory, struct buf *text);

#endif
