/* compactor: compacts the history automatically (--auto-compaction-mode, --auto-compaction-retention), on the
 * same schedule as etcd.
 *
 * periodic: keeps the history of the retention time. The compactor notes the current revision ten times per
 * retention, or per hour if that is shorter. The first compaction runs one retention after startup. Later
 * ones run an interval (the retention, but at most an hour) after the last success. Each compacts at the
 * revision noted about one retention earlier. A failed compaction is retried at the next note.
 *
 * revision: keeps a number of revisions, and checks every five minutes.
 *
 * Only the leader compacts. The other members note revisions as well, in case they become leader. All
 * functions run on one loop's thread.
 */
#ifndef SERVER_COMPACTOR_H
#define SERVER_COMPACTOR_H

#include "base/log.h"
#include "net/loop.h"
#include "server/engine/engine.h"

struct compactor;

struct compactor_config {
    struct loop *loop;
    struct engine *engine;
    int64_t period;    /* nanoseconds of history to keep; 0: off */
    int64_t revisions; /* number of revisions to keep; 0: off */
    const struct logger *logger;
};

struct compactor *compactor_new(const struct compactor_config *config) __attribute__((warn_unused_result));
/* Another retention starts the schedule again, as a restart would. NULL is allowed. */
void compactor_set_retention(struct compactor *compactor, int64_t period, int64_t revisions);
/* Prevents new compactions. Call it before the engine stops. NULL is allowed. */
void compactor_stop(struct compactor *compactor);
/* Call this after the engine has stopped, which ends a running compaction, and after its loop has run all
 * posted tasks. NULL is allowed. */
void compactor_free(struct compactor *compactor);

/* ---- the schedule, without clock and loop; public for tests ---- */

enum { COMPACTOR_NOTES = 1024 };

struct compactor_schedule {
    int64_t step;      /* nanoseconds between two checks */
    int64_t interval;  /* nanoseconds between periodic compactions */
    int64_t revisions; /* number to keep; 0: periodic mode */
    int64_t wait;      /* nanoseconds from last_success to the next compaction */
    int64_t last_success, last_revision;
    int64_t notes[COMPACTOR_NOTES]; /* oldest first */
    size_t need, count; /* number of notes for the whole retention, and number of existing notes */
};

/* `revision` is the current one. */
void compactor_schedule_init(struct compactor_schedule *schedule, int64_t period, int64_t revisions,
                             int64_t now, int64_t revision);
/* Call this after every step. Returns the revision to compact at, or 0. `paused`: another member is the
 * leader. */
int64_t compactor_schedule_look(struct compactor_schedule *schedule, int64_t now, int64_t revision,
                                bool paused);
/* Records that a compaction at `revision` has succeeded. */
void compactor_schedule_done(struct compactor_schedule *schedule, int64_t now, int64_t revision);

#endif
