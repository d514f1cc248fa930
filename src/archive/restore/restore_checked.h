/* restore_checked: a restore that refuses to guess which state the operator means.
 *
 * archive_restore gives the best state that it can, with notes, which is enough for reading. But a cluster must not start
 * from a state that its operator may not have meant. So the error here lists the candidates, with their times and numbers
 * of keys, and the operator chooses one with --point.
 */
#ifndef ARCHIVE_RESTORE_RESTORE_CHECKED_H
#define ARCHIVE_RESTORE_RESTORE_CHECKED_H

#include "archive/restore/restore.h"

/* A callback that appends, to the description of a candidate state, advice on how to choose that state. */
struct archive_advisor {
    void (*advise)(void *context, struct archive_point point, struct buf *text);
    void *context;
};

/* Like archive_restore, but returns ERROR_INVALID if the result is in doubt, and ERROR_CORRUPT if its hash
 * differs from the cluster's. Doubts of the `accepted` kinds (archive_doubt) are allowed. Each rival is
 * restored to the output path to count its keys. */
struct error *archive_restore_checked(const struct archive_restore *restore, unsigned accepted,
                                      const struct archive_advisor *advisor, struct arena *arena,
                                      struct archive_restored *restored) __attribute__((warn_unused_result));
/* Like archive_restore, for commands that only read: it accepts whatever can be read, and refuses only to pass over a
 * loose snapshot or a data directory that may be newer. */
struct error *archive_restore_to_read(struct archive_restore restore, struct arena *arena,
                                      struct archive_restored *restored) __attribute__((warn_unused_result));

#endif
