/* time_evidence: turns the series and snapshots of an inventory into records for api/time_resolver.h. It decides nothing.
 *
 * Clocks may have been wrong, so no file can be skipped by its time: each function reads whole series.
 */
#ifndef ARCHIVE_RESTORE_TIME_EVIDENCE_H
#define ARCHIVE_RESTORE_TIME_EVIDENCE_H

#include "api/time_resolver.h"
#include "archive/restore/inventory.h"

struct series_evidence {
    struct time_resolver *resolver; /* its bounds have the series as their `source` */
    struct error *damage;           /* the last read error that begins before the time `focus`, or NULL */
    struct changes_mark readable;   /* the state just before that damage */
    /* The last entry before `focus` that a writer rebuilt from the database after an interruption. Only the
     * times of revisions are known there, so this state has the leases and users from the end of the
     * interruption. */
    struct changes_position filled_in;
};

/* Reads a series and builds a resolver from its times. `focus` is the time that will be looked up, as in
 * time_record. The caller frees the resolver and the error in `damage`. */
struct series_evidence time_evidence_of_series(struct fs *fs, const struct archive_series *series,
                                               int64_t focus);

/* Returns the bounds that full backups, named points and loose snapshots give to a time. Their source is NULL. */
struct time_answer time_evidence_of_snapshots(const struct inventory *inventory, int64_t time);

/* Sets periods[i] to when revisions[i] was made. digests[i] (changes.h) tells histories apart, and may be 0. */
void time_evidence_date_revisions(const struct inventory *inventory, const int64_t *revisions,
                                  const uint32_t *digests, size_t count, struct time_period *periods);

#endif
