/* state_cache: keeps open the databases from which a source answers reads, and maps times to revisions. Private to
 * src/tools/source.
 *
 * A snapshot or a data directory has one state. An archive can also be read at revisions that its latest state has
 * compacted: such a state is restored into a temporary file when it is first asked for, and replaces the least
 * recently used one.
 */
#ifndef TOOLS_SOURCE_STATE_CACHE_H
#define TOOLS_SOURCE_STATE_CACHE_H

#include "archive/format/revision_times.h"
#include "archive/restore/restore.h"
#include "tools/source/offline_member.h"

enum { STATE_CACHE_MAX = 4 };

struct state_cache {
    struct opened opened;
    bool is_archive;
    struct buf passed; /* for the user: a line for each file that was skipped in opening the latest state */
    struct arena *arena;
    struct cached_state {
        struct offline_member stored; /* stored.node is NULL if this slot is free */
        int64_t oldest, newest;
        unsigned requests; /* requests in progress, counted by the caller; a state with any is not evicted */
        uint64_t used_at;
    } states[STATE_CACHE_MAX]; /* the first state is the latest, and is always open */
    uint64_t uses;
};

struct error *state_cache_open(struct state_cache *cache, const char *path, const char *wal)
    __attribute__((warn_unused_result));
void state_cache_close(struct state_cache *cache);

/* Finds or restores the state in which to read `revision`; 0 means the latest. */
struct error *state_cache_find(struct state_cache *cache, int64_t revision, struct cached_state **state)
    __attribute__((warn_unused_result));

/* Answers a RevisionTimes request; the response is allocated in `arena`. Fails with ERROR_NOT_FOUND if the
 * time is not recorded. Fails with ERROR_INVALID if a read at that time's revision would return another
 * history's keys, as can happen after a restore has reused revision numbers. */
struct error *state_cache_times(struct state_cache *cache, const Cetcdpb__RevisionTimesRequest *request,
                                struct arena *arena, Cetcdpb__RevisionTimesResponse **response)
    __attribute__((warn_unused_result));

#endif
