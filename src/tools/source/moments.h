/* moments: the states of stored data that are open, and the times of their revisions. Internal.
 *
 * A snapshot or a directory has one state. An archive has one for each of its bases, so the state for an old revision
 * is restored into a temporary file when it is first asked for.
 */
#ifndef TOOLS_SOURCE_MOMENTS_H
#define TOOLS_SOURCE_MOMENTS_H

#include "archive/format/revision_times.h"
#include "archive/restore/restore.h"
#include "tools/source/stored.h"

enum { MOMENTS_MAX = 4 };

struct moments {
    const char *path; /* borrowed */
    bool is_archive;
    struct archive_place place; /* of an archive: the path may be a list */
    struct arena *arena;
    struct moment_state {
        struct stored stored; /* node NULL: the place is free */
        int64_t oldest, newest;
        unsigned requests; /* under way; the caller counts them */
        uint64_t used_at;
    } states[MOMENTS_MAX]; /* the first is the latest, and is always open */
    uint64_t uses;
};

struct error *moments_open(struct moments *moments, const char *path) __attribute__((warn_unused_result));
void moments_close(struct moments *moments);

/* The state in which to read this revision; 0: the latest. Without an archive it is always the first. */
struct error *moments_find(struct moments *moments, int64_t revision, struct moment_state **state)
    __attribute__((warn_unused_result));

/* The response lies in `arena`. ERROR_NOT_FOUND says what is known instead. ERROR_INVALID: the time belongs to
 * another history than the one in which its revision would be read. */
struct error *moments_times(struct moments *moments, const Cetcdpb__RevisionTimesRequest *request,
                            struct arena *arena, Cetcdpb__RevisionTimesResponse **response)
    __attribute__((warn_unused_result));

#endif
