/* verify: reads a whole archive, and says which moments can be restored from it and what is damaged. */
#ifndef ARCHIVE_RESTORE_VERIFY_H
#define ARCHIVE_RESTORE_VERIFY_H

#include "archive/format/named_point.h"
#include "archive/restore/inventory.h"

/* A period within which no series can resolve a time to an exact revision. */
struct archive_undated {
    const char *folder;
    struct time_answer bounds;
};

struct archive_revisions {
    int64_t first, last;
};

/* A period in which every revision can be restored. */
struct archive_span {
    const char *folder;
    uint64_t cluster;
    int64_t first_revision, last_revision, first_time, last_time;
    /* If a gap precedes this span, where the cluster's earlier spans end; otherwise 0. */
    int64_t gap_after_revision, gap_after_time;
    /* The revisions that a writer has filled in later, of which only the keys are exact. */
    struct archive_revisions *partial;
    size_t partial_count;
};

struct archive_report {
    struct archive_span *spans; /* by cluster, then oldest first */
    size_t span_count;
    struct archive_undated *undated;
    size_t undated_count;
    const struct named_point *named;
    size_t named_count;
    const struct inventory_loose *loose; /* the intact loose snapshots, the highest revision first */
    size_t loose_count;
    const char
        *passed; /* a line for each unusable loose snapshot; beside an archive, these are no problems */
    const char **problems; /* damaged and missing files */
    size_t problem_count;
    size_t backups, bases, change_files; /* how many files of each kind were read */
    uint64_t entries;
};

/* Checks each full backup, named point and base as member_verify_snapshot does. Also checks the checksums of
 * the change files, and that no revision is missing between bases. Damage is listed in the report, not
 * returned as an error. The report is allocated in `arena`. */
struct error *archive_verify(const struct archive_place *place, const struct archive_progress *progress,
                             struct arena *arena, struct archive_report *report)
    __attribute__((warn_unused_result));

#endif
