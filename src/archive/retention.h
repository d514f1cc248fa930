/* retention: removes the oldest files of an archive, and says when a new base is due.
 *
 * It removes a *generation* at a time: the changes between two bases, and then the first of these. So every change
 * that stays has a base, also after a crash. The newest generation always stays.
 *
 * Only series of the writer's cluster and kind count. One that has reached a higher revision than the writer's is
 * neither counted nor removed: the cluster has lost its data or was restored, and that series would bring it back.
 */
#ifndef ARCHIVE_RETENTION_H
#define ARCHIVE_RETENTION_H

#include "archive/writer.h"

struct retention_policy {
    int64_t age;        /* every moment of so many nanoseconds ago stays restorable */
    uint64_t bytes_max; /* unless the files take more than this */
};

struct retention_state {
    int64_t since;  /* the oldest moment that the writer's series can restore; 0: it has no base */
    uint64_t bytes; /* of all series that count */
    bool is_base_due;
};

/* Call it after writer_look. With a policy of NULL, it only measures, and a base is due only if there is none. */
struct error *retention_apply(const struct writer *writer, const struct retention_policy *policy, int64_t now,
                              struct retention_state *state) __attribute__((warn_unused_result));

#endif
