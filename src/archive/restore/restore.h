/* restore: builds the database of one point in time from an archive (format/series.h), a full backup or a named point.
 *
 * It lists the files (inventory.h), chooses a base snapshot (restore_plan.h), copies that and replays the changes. On the
 * way, it compares the data with the last hash that the cluster recorded. The result has the keys, history, leases, users
 * and alarms of that time. Whatever cannot be restored exactly is refused, or reported in archive_restored.notes.
 */
#ifndef ARCHIVE_RESTORE_RESTORE_H
#define ARCHIVE_RESTORE_RESTORE_H

#include "api/time_resolver.h"
#include "archive/format/point.h"
#include "base/arena.h"
#include "fs/fs.h"

/* What to restore. Set at most one of the first four fields; with none, the target is the newest point. */
struct archive_target {
    int64_t revision; /* the state just after this revision was made */
    int64_t time;     /* nanoseconds since 1970 */
    struct archive_point point;
    const char *name;             /* a named point (named_point.h) */
    bool stops_at_damage;         /* accept the last state before a damaged file */
    bool leaves_out_backups;      /* never prefer a full backup to a series */
    bool reports_other_histories; /* report other histories for a time or a revision, too */
    bool accepts_unhashed;        /* accept a loose snapshot that has no SHA-256 */
};

/* A *loose* snapshot: one that was saved outside the archive, as by a person or a cron job
 * (loose_snapshots.h). */
struct archive_loose {
    const char *path;
    int64_t time;            /* when the file was modified; 0: unknown */
    const char *problem;     /* why the snapshot cannot be read, or NULL */
    const char *member;      /* if the file is a member's database, its data directory; else NULL */
    int64_t member_revision; /* the revision that replaying that member's log reaches; 0: unknown */
};

/* The backup directories that a restore reads as one, such as those of several members. */
struct archive_place {
    struct fs *fs;
    const char *const *directories;
    size_t count;
    const struct archive_loose *loose;
    size_t loose_count;
    /* Extends `place` by the files that were left out at first because they are costly to read. NULL if none
     * were left out. */
    struct error *(*widen)(void *context, struct archive_place *place);
    void *context;
};

/* Splits a comma-separated list of directories. A comma in the name of an existing directory does not
 * split. */
struct archive_place archive_place_of(struct fs *fs, const char *list, struct arena *arena);

enum archive_step { ARCHIVE_COPYING, ARCHIVE_REPLAYING, ARCHIVE_COMPACTING, ARCHIVE_VERIFYING };

struct archive_progress {
    /* Reports progress; `total` is 0 if unknown. Returns false to stop with ERROR_CANCELED. May be NULL. */
    bool (*goes_on)(void *context, enum archive_step step, uint64_t done, uint64_t total);
    void *context;
};

/* Calls progress->goes_on, and returns ERROR_CANCELED if that asks to stop. */
struct error *archive_report_progress(const struct archive_progress *progress, enum archive_step step,
                                      uint64_t done, uint64_t total) __attribute__((warn_unused_result));

enum archive_purpose {
    ARCHIVE_FOR_MEMBER,
    ARCHIVE_FOR_TRIAL,   /* a test restore: like FOR_MEMBER, but neither defragmented nor synced */
    ARCHIVE_FOR_READING, /* skips compactions and hashes, so that old revisions can be read */
};

struct archive_restore {
    struct archive_place place;
    struct archive_target target;
    /* the database file to write, without a SHA-256; an old one is replaced, and it is removed after an
     * error */
    const char *output;
    enum archive_purpose purpose;
    struct archive_progress progress;
};

enum { ARCHIVE_NOTES_MAX = 16, ARCHIVE_RIVALS_MAX = 6 };

/* The kinds of notes, as bits. A note tells the operator why a restore may not be exact. */
enum archive_doubt {
    ARCHIVE_DOUBT_NON_KEY_DATA = 1, /* the keys are exact, but leases, users and the compaction may not be */
    /* the archive's clock readings do not cover the time, or there may be a newer point */
    ARCHIVE_DOUBT_MOMENT = 2,
    ARCHIVE_DOUBT_DAMAGE = 8, /* a file is damaged, or the hash is wrong */
    /* The next two bits accompany one of the kinds above, and make archive_restore_checked refuse the
     * restore. */
    ARCHIVE_DOUBT_CHOICE = 16, /* the operator may have meant another state */
    ARCHIVE_DOUBT_HASH = 32,
    /* The remaining bits give the reason for ARCHIVE_DOUBT_CHOICE. */
    ARCHIVE_DOUBT_RIVAL = 64,        /* another history has ended, perhaps by accident */
    ARCHIVE_DOUBT_GIVEN_UP = 128,    /* a restore has ended the other history */
    ARCHIVE_DOUBT_PASSED_OVER = 256, /* a loose snapshot or a data directory is, or may be, newer */
    ARCHIVE_DOUBT_STRAY = 512, /* a loose snapshot beside an archive is from another history, but not ahead */
};

struct archive_notes {
    const char *texts[ARCHIVE_NOTES_MAX]; /* sentences that the user must see */
    unsigned kinds[ARCHIVE_NOTES_MAX];
    size_t count;
};

/* Returns the first note of any of these kinds, or NULL. */
const char *archive_find_note(const struct archive_notes *notes, unsigned kinds);

/* Other states that the operator may have meant. */
struct archive_rivals {
    struct archive_point points[ARCHIVE_RIVALS_MAX];
    size_t count;
};

/* How far all histories in some directories reach. */
struct archive_extent {
    int64_t revision;
    int64_t time; /* the latest time in any series */
    /* The compacted revision of the first base in the series with the highest revision, as a restore sets it;
     * -1 if unknown. */
    int64_t origin;
};

/* The restore points just before and after a requested time that has no exact answer. */
struct archive_bounds {
    /* answer.doubt is 0 if no time was refused, or the time has no bounds at all */
    struct time_answer answer;
    struct archive_point lower, upper;
};

struct archive_restored {
    struct archive_point point;
    int64_t revision;
    int64_t time;       /* when the cluster had this state */
    uint64_t index;     /* the raft index; 0: unknown */
    uint32_t digest;    /* the revision's digest (changes.h); 0: unknown */
    const char *series; /* the series' folder; NULL: the source is a snapshot file */
    bool is_loose;      /* `time` is only the date of a loose snapshot's file */
    const char *base;   /* the snapshot that the replay began with; NULL: none was needed */
    uint64_t entries;   /* the number of replayed entries */
    uint64_t keys, leases, users;
    int64_t agreed; /* the revision at which the hash matched the cluster's; 0: not compared */
    struct archive_notes notes;
    struct archive_rivals rivals; /* also set after an error, if there are points to choose from */
    /* the bounds of a requested time without an exact answer; set only after an error */
    struct archive_bounds bounds;
    struct archive_extent extent;
    const char *passed; /* a line for each loose snapshot that was not used; may be NULL */
};

/* Appends the line that tells the user of a file that was not used. */
void archive_describe_passed_over(struct buf *out, const char *path, const char *reason);

/* Finds how far the directories reach. The revision is 0 if nothing can be read. */
struct archive_extent archive_measure(const struct archive_place *place);

/* Returns the latest time that a member has recorded in a series or a full backup, or 0. Loose snapshots have none. */
int64_t archive_recorded_time(const struct archive_place *place);
/* Whether a file's modification time shows that its data are older than `time`. The reverse never holds:
 * copying a file resets its date, so a late date does not show that the data are recent. */
bool archive_is_dated_before(int64_t modified, int64_t time);

/* Finds the point that archive_restore would restore, without writing anything or computing the point's hash.
 * Returns the same errors. */
struct error *archive_locate(const struct archive_place *place, struct archive_target target,
                             struct arena *arena, struct archive_restored *restored)
    __attribute__((warn_unused_result));

/* Finds when revisions were made, as time_evidence_date_revisions does. A period is zero if the archive lacks its revision. */
void archive_date_revisions(const struct archive_place *place, const int64_t *revisions,
                            const uint32_t *digests, size_t count, struct time_period *periods);

/* Builds the database. Strings are allocated in `arena`. Returns ERROR_NOT_FOUND if the archive lacks the
 * target, with a message that lists what it has, or if the target time has no exact answer. Returns
 * ERROR_CORRUPT if a needed file is damaged, and ERROR_INVALID if the target matches several points. */
struct error *archive_restore(const struct archive_restore *restore, struct arena *arena,
                              struct archive_restored *restored) __attribute__((warn_unused_result));

/* Finishes a database that was copied from a snapshot file, as archive_restore would for that
 * file. Fills in *restored, with a time of 0. */
struct error *archive_finish_copied_database(struct fs *fs, const char *database, struct arena *arena,
                                             struct archive_restored *restored)
    __attribute__((warn_unused_result));

#endif
