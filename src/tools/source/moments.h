/* state_cache: keeps open the databases from which a source answers reads, and maps times to revisions. Private to
 * src/tools/source.
 *
 * A snapshot or a data directory has one state. An archive can also be read at revisions that its latest state has
 * compacted: such a state is restored into a temporary file when it is first asked for, and replaces the least
 * recently used one.
 */
#ifndef TOOLS_SOURCE_MOMENTS_H
#define TOOLS_SOURCE_MOMENTS_H

#include "archive/format/revision_times.h"
#include "archive/restore/restore.h"
#include "tools/source/stored.h"

enum { MOMENTS_MAX = 4 };

struct moments {
    const char *path; /* the path that was opened; borrowed */
    bool is_archive;
    struct archive_place place; /* the directories of an archive, as `path` may list several */
    struct arena *arena;
    struct moment_state {
        struct stored stored; /* stored.node is NULL if this slot is free */
        int64_t oldest, newest;
        unsigned requests; /* requests in progress, which the caller counts */
        uint64_t used_at;
    } states[MOMENTS_MAX]; /* the first state is the latest, and is always open */
    uint64_t uses;
};

struct error *moments_open(struct moments *moments, const char *path) __attribute__((warn_unused_result));
void moments_close(struct moments *moments);

/* Finds or restores the state in which to read `revision`; 0 means the latest. */
struct error *moments_find(struct moments *moments, int64_t revision, struct moment_state **state)
    __attribute__((warn_unused_result));

/* Answers a RevisionTimes request, in `arena`. ERROR_NOT_FOUND: the time is not recorded. ERROR_INVALID: the time
 * belongs to another history than the one in which its revision would be read. */
struct error *moments_times(struct moments *moments, const Cetcdpb__RevisionTimesRequest *request,
                            struct arena *arena, Cetcdpb__RevisionTimesResponse **response)
    __attribute__((warn_unused_result));

#endif
