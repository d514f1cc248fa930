/* restore_checked: a restore for an operator, in which a doubt is a refusal.
 *
 * archive_restore gives the best state that it can, with notes, which suits a reader. A cluster must not start from a
 * state that its operator may not have meant. The refusal lists the states to choose from, with their times and
 * numbers of keys. Naming the point of one is the answer.
 */
#ifndef ARCHIVE_RESTORE_RESTORE_CHECKED_H
#define ARCHIVE_RESTORE_RESTORE_CHECKED_H

#include "archive/restore/restore.h"

/* As archive_restore. Also returns ERROR_INVALID for a doubt, and ERROR_CORRUPT if the hash is not the cluster's.
 * Notes of the `accepted` kinds (archive_doubt) pass. To count the keys of rivals, it restores each to the output. */
struct error *archive_restore_checked(const struct archive_restore *restore, unsigned accepted,
                                      struct arena *arena, struct archive_restored *restored)
    __attribute__((warn_unused_result));

#endif
