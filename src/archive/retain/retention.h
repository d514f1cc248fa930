/* retention: removes the oldest files of an archive, because of their age, their size, or a lack of space.
 *
 * It removes a *generation* at a time: a base, and the changes up to the next one. Ages are measured by the steady
 * clock of the writer's series, so neither a wrong wall clock nor a time without a writer makes anything expire.
 *
 * A series is *spared* if the cluster may have been restored from it, or may need to be: its log is not known to lead to the
 * writer's. That lasts until the writer's series has run for a day or the policy's age, and the cluster has passed the
 * spared series' last revision. The files of another cluster or another kind of writer are never touched, unless the
 * writer's cluster has replaced that cluster (replaced_cluster.h).
 *
 *     what is removed                for its age                             for the size    for lack of space
 *     one of two equal backups       see member/backup.h                     no              first
 *     another series                 once the writer's covers the period     yes             second
 *     an older generation            if a later base passed a trial restore  the same        second
 *     a backup that the series has   see member/backup.h                     no              with RETENTION_NEWEST
 *     the newest generation          no                                      no              if that is not enough
 *     a spared series                no                                      no              no
 *     what is not shipped yet        no                                      no              like shipped files
 */
#ifndef ARCHIVE_RETAIN_RETENTION_H
#define ARCHIVE_RETAIN_RETENTION_H

#include "archive/format/writer.h"
#include "base/duration.h"

/* How long an operator has to notice that a restore chose the wrong moment, and to restore again. */
#define RETENTION_GRACE_PERIOD DAY

struct retention_policy {
    int64_t age;        /* every moment up to this many nanoseconds ago stays restorable */
    uint64_t bytes_max; /* the size limit, which overrides `age` */
    bool awaits_shipping;
    bool keeps_former; /* the cluster has lost its data, so all series but the writer's stay */
};

static inline int64_t retention_grace(const struct retention_policy *policy)
{
    return policy->age < RETENTION_GRACE_PERIOD ? policy->age : RETENTION_GRACE_PERIOD;
}

struct retention_state {
    uint64_t bytes;                 /* the size of all series that are not spared */
    uint64_t base_bytes, new_bytes; /* the sizes of the newest base, and of the changes since */
};

/* Removes the files that the policy allows, and puts the sizes of the rest in *state; with a NULL policy, it
 * only measures. Call it after writer_refresh. `proved` is the steady time of the newest base that has passed
 * a trial restore. */
struct error *retention_apply(const struct writer *writer, const struct retention_policy *policy,
                              int64_t proved, struct retention_state *state)
    __attribute__((warn_unused_result));

/* What a lack of space may remove: only old generations, or the newest one too. */
enum retention_extent { RETENTION_OLD, RETENTION_NEWEST };

struct retention_need {
    const struct writer_config *place;
    /* The writer that needs the space. If neither it nor `series` is set, the space is for a new series. */
    const struct writer *writer;
    const struct changes_position *position; /* the cluster's current position */
    const struct retention_policy *policy;
    uint64_t bytes; /* the free space needed; unfinished full backups count as free */
    enum retention_extent extent;
    uint64_t series; /* without `writer`: the id of the series that another thread writes */
};

/* What was removed for lack of space. Initialize it to zero. */
struct retention_loss {
    uint64_t bytes;
    /* The first and the last restore time that were lost, and the total length of the lost periods. */
    int64_t from, until, span;
    size_t unshipped; /* files removed before they were shipped */
    size_t backups;   /* redundant full backups removed */
    bool has_spared;  /* space is still short, and protected files of other clusters or histories use some */
};

/* Removes just enough files to have need->bytes free. Keeps all restore points if removing them would not be
 * enough. Returns whether there is enough space now. */
bool retention_make_room(const struct retention_need *need, struct retention_loss *loss);
/* Adds advice for the operator to an ERROR_NO_SPACE. Takes ownership of the error. Accepts other errors and
 * NULL. */
struct error *retention_advise(const struct retention_loss *loss, struct error *error)
    __attribute__((warn_unused_result));
/* Describes the loss in one sentence, without a full stop. */
void retention_describe_loss(const struct retention_loss *loss, struct buf *out);

#endif
