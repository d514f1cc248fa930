/* revision_times: a member's map from revisions to times, and its file.
 *
 * The map is a list of periods. Each says that the revisions after the previous period's, up to its own, were made
 * between two times. A member that keeps up with its cluster adds periods of zero length; a member that was down or cut
 * off adds a long one. To stay small, the map merges old periods, up to a length of a thousandth of their age, and in
 * the first hours only as far as they stay precise. A *break* holds two successive readings of the clock that lie far
 * apart. The map only records breaks, and api/time_resolver.h interprets them.
 *
 *     member/times    "times 1\n"  cluster:8  known_until:8  crc:4    then    revision:8  earliest:8  latest:8  crc:4
 *
 * A break is stored with the revision 0 for a pause, or -1 for a step of the clock. A reader that knows no breaks skips
 * those that go forwards, and stops at the first that goes back, so it never sees times out of order. Such a reader also
 * skips the first record, which holds -2 in place of a revision, the newest revision in the file, and the boot id.
 *
 * etcd ignores the file, and it may be missing. It is never synced: any part that is lost becomes a long period.
 */
#ifndef ARCHIVE_FORMAT_REVISION_TIMES_H
#define ARCHIVE_FORMAT_REVISION_TIMES_H

#include "api/time_record.h"
#include "base/arena.h"
#include "base/buf.h"
#include "fs/fs.h"

#include "times.pb-c.h"

#define REVISION_TIMES_FILE "times"

enum {
    REVISION_TIMES_MAX = 65536,
    REVISION_TIMES_RECORD_SIZE = 28,
    /* The size in bytes beyond which the file is rewritten instead of appended to. */
    REVISION_TIMES_FILE_SIZE = 2 * REVISION_TIMES_MAX * REVISION_TIMES_RECORD_SIZE,
};

/* The revisions after the previous period's, up to `revision`, were made between `earliest` and `latest`.
 * Times are nanoseconds since 1970. */
struct revision_period {
    int64_t revision;
    int64_t earliest; /* 0: unknown */
    int64_t latest;
    /* If not TIME_FOLLOWS, this entry is not a period but a break after `revision`, in which the clock jumped
     * from `earliest` to `latest`. */
    enum time_link link;
    bool is_unconfirmed; /* for a break: the member has not caught up with its cluster since then */
};

/* Zero-initialised means empty. */
struct revision_times {
    struct revision_period *periods;
    size_t count, capacity;
    int64_t known_until; /* up to this time, the cluster made no revision after the newest one here */
    int64_t reading;     /* the last reading of the wall clock */
    int64_t steady;      /* the monotonic clock at that reading; 0: an earlier process took it */
    uint32_t boot;       /* identifies the host's boot in which the member last wrote its log; 0: unknown */
    bool was_whole;      /* the file was read to its end, and reached the newest revision in its header */
};

void revision_times_deinit(struct revision_times *times);
/* Returns the newest revision in the map, or 0 if it is empty. */
int64_t revision_times_newest(const struct revision_times *times);
/* Call this with each reading of the wall clock and the monotonic clock, at least once a second. Returns whether it has
 * added a break, after which the whole file must be written. */
bool revision_times_read_clock(struct revision_times *times, int64_t now, int64_t steady);
/* Notes that the cluster has made no further revision until now. */
void revision_times_confirm(struct revision_times *times, int64_t now);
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
