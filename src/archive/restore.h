/* restore: makes the database of one moment from an archive (series.h).
 *
 * It has the keys, history, leases, users and alarms that the cluster had then. What cannot be had exactly is
 * refused, or said in archive_restored.notes.
 */
#ifndef ARCHIVE_RESTORE_H
#define ARCHIVE_RESTORE_H

#include "base/arena.h"
#include "base/error.h"
#include "fs/fs.h"

/* Set at most one of revision and time. With neither, it is the last state in the archive. */
struct archive_target {
    int64_t revision;     /* the moment at which it was made */
    int64_t time;         /* nanoseconds since 1970 */
    bool stops_at_damage; /* the last state that can be read will do */
};

/* Directories are read together, such as those of several members. */
struct archive_place {
    struct fs *fs;
    const char *const *directories;
    size_t count;
};

enum archive_step { ARCHIVE_COPYING, ARCHIVE_REPLAYING, ARCHIVE_COMPACTING, ARCHIVE_VERIFYING };

struct archive_progress {
    /* `total` 0: unknown. Returns false to stop with ERROR_CANCELED. May be NULL. */
    bool (*goes_on)(void *context, enum archive_step step, uint64_t done, uint64_t total);
    void *context;
};

struct archive_restore {
    struct archive_place place;
    struct archive_target target;
    const char *output; /* a database without a digest; it is replaced, and removed after an error */
    /* The output is only read, and soon: it is not synced, and keeps all revisions since its base. */
    bool keeps_history;
    struct archive_progress progress;
};

enum { ARCHIVE_NOTES_MAX = 8 };

struct archive_restored {
    int64_t revision;
    int64_t time;                         /* at which the cluster had this state */
    uint64_t index;                       /* of the raft log; 0: unknown */
    uint32_t digest;                      /* of the revision (changes.h); 0: unknown */
    const char *series;                   /* its folder; NULL: it is a full backup */
    bool is_damaged;                      /* the archive; a note says how */
    const char *base;                     /* the snapshot file that it was made from; NULL: none was needed */
    uint64_t entries;                     /* replayed */
    const char *notes[ARCHIVE_NOTES_MAX]; /* sentences that the user must see */
    size_t note_count;
};

/* Whether the directory has series or full backups. */
bool archive_is_directory(struct fs *fs, const char *path);

/* The revision that archive_restore would give, without writing anything. Errors as below. */
struct error *archive_locate(const struct archive_place *place, struct archive_target target,
                             struct arena *arena, struct archive_restored *restored)
    __attribute__((warn_unused_result));

/* Texts lie in `arena`. ERROR_NOT_FOUND: the archive lacks the moment, and the text says what it has.
 * ERROR_CORRUPT: a damaged file is in the way. ERROR_INVALID: several histories have the moment. */
struct error *archive_restore(const struct archive_restore *restore, struct arena *arena,
                              struct archive_restored *restored) __attribute__((warn_unused_result));

#endif
