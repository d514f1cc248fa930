/* revision_times: a member's map from revisions to times, and its file.
 *
 * Each period says that the revisions after the one before, up to its own, were made between two times. A member
 * that follows its cluster adds periods of no length. One that was down or cut off adds a long one. To stay
 * small, the map joins old periods, but only up to a thousandth of their age.
 *
 * A clock that is set back is believed, as it has probably been corrected. If it later jumps past where it was, it was
 * wrong in between, and all of that time becomes one long period.
 *
 *     member/times    "times 1\n"  cluster:8  known_until:8  crc:4    then    revision:8  earliest:8  latest:8  crc:4
 *
 * etcd ignores the file, and it may be missing. It is never synced: what is lost of it becomes a long period.
 */
#ifndef ARCHIVE_FORMAT_REVISION_TIMES_H
#define ARCHIVE_FORMAT_REVISION_TIMES_H

#include "base/arena.h"
#include "base/buf.h"
#include "fs/fs.h"

#include "times.pb-c.h"

#define REVISION_TIMES_FILE "times"

enum {
    REVISION_TIMES_MAX = 65536,
    REVISION_TIMES_RECORD_SIZE = 28,
    /* A larger file is rewritten. */
    REVISION_TIMES_FILE_SIZE = 2 * REVISION_TIMES_MAX * REVISION_TIMES_RECORD_SIZE,
};

/* Times are nanoseconds since 1970. */
struct revision_period {
    int64_t revision;
    int64_t earliest; /* 0: unknown */
    int64_t latest;
};

/* Zero-initialised means empty. */
struct revision_times {
    struct revision_period *periods;
    size_t count, capacity;
    int64_t known_until;                /* the cluster has made no further revision before this time */
    int64_t reading;                    /* the last reading of the wall clock */
    int64_t set_back_from, set_back_to; /* the clock's last step backwards */
};

void revision_times_deinit(struct revision_times *times);
/* Returns the newest revision in the map, or 0 if it is empty. */
int64_t revision_times_newest(const struct revision_times *times);
/* Detects jumps of the wall clock, and merges the periods that they affect. Call it with each reading of the
 * clock, at least once a second. Returns whether any period changed. */
bool revision_times_read_clock(struct revision_times *times, int64_t now);
/* Appends a period, unless its revision is already in the map. */
void revision_times_add(struct revision_times *times, struct revision_period period);
/* Forgets the revisions after this one. */
void revision_times_cut(struct revision_times *times, int64_t revision);
/* The period that contains the revision; all zeros if there is none. */
struct revision_period revision_times_find(const struct revision_times *times, int64_t revision);

/* Answers a RevisionTimes request. The response is allocated in `arena` and has no header. */
Cetcdpb__RevisionTimesResponse *revision_times_answer(const struct revision_times *times,
                                                      const Cetcdpb__RevisionTimesRequest *request,
                                                      int64_t now, struct arena *arena);

/* ---- the file ---- */

void revision_times_write_header(const struct revision_times *times, uint64_t cluster, struct buf *out);
/* Encodes the periods after `revision` into `out`, merging periods that are a few milliseconds apart. */
void revision_times_write(const struct revision_times *times, int64_t revision, struct buf *out);
/* Parses the file into an empty map, up to any damage. A file from another cluster is ignored, unless
 * `cluster` is 0. */
void revision_times_read(struct revision_times *times, uint64_t cluster, struct bytes file);
/* Reads the file at `path` with revision_times_read. An unreadable file leaves the map empty. */
void revision_times_load(struct revision_times *times, uint64_t cluster, struct fs *fs, const char *path);

#endif
