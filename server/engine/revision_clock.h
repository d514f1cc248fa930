/* revision_clock: records when each revision was written, so that tools can ask for the data at a given time. It
 * observes the node's backend, and saves the times in member/times (see revision_times.h).
 *
 * A revision is applied at about the time of its write only while the member is *current*: it runs, has a leader and
 * has caught up. After a start, a pause or an election, the member is current again once it has published itself or
 * completed a linearizable read. A revision applied before then gets a period that begins when the member last was
 * current, or has an unknown start if the clock was set back to before that. An entry that was in the member's own log
 * at its start is older than the last write to that log, so its period ends there and leaves out the outage. */
#ifndef SERVER_ENGINE_REVISION_CLOCK_H
#define SERVER_ENGINE_REVISION_CLOCK_H

#include "archive/format/changes.h"
#include "archive/format/revision_times.h"
#include "server/engine/engine.h"

struct revision_clock;

/* The end of the member's log, as an earlier process has left it. */
struct revision_clock_log {
    uint64_t index, term;
    int64_t written_by; /* from revision_clock_last_write; 0: unknown */
};

/* Returns a time by which all that is in the member's log and database was written, or 0. Call it before they are opened. */
int64_t revision_clock_last_write(const char *data_directory, const char *wal_directory);

struct revision_clock_config {
    struct loop *loop;
    struct engine *engine;
    struct backend *backend;
    const char *directory; /* DATA-DIR/member */
    uint64_t cluster_id;
    int64_t election_timeout;
    struct revision_clock_log log;
    const struct logger *logger;
};

/* Callbacks that receive the node's changes to the database, with their times. They run on the node thread. */
struct revision_listener {
    void (*row_changed)(void *context, const struct changes_operation *operation);
    /* Called after row_changed has reported all rows of an entry. Only the position and the times of `entry`
     * are set. */
    void (*entry_applied)(void *context, const struct changes_entry *entry);
    /* Called when the database jumps to `mark` without row_changed calls: at startup, and after a
     * snapshot. */
    void (*begins_at)(void *context, const struct changes_mark *mark);
    void *context;
};

/* Creates the clock. Call it before engine_start. */
struct error *revision_clock_new(const struct revision_clock_config *config, struct revision_clock **clock)
    __attribute__((warn_unused_result));
/* Sets the clock's listener. Call it before engine_start. */
void revision_clock_listen(struct revision_clock *clock, const struct revision_listener *listener);
/* Stops the timer and waits for a save in progress. Call it on the loop's thread, before engine_stop. */
void revision_clock_stop(struct revision_clock *clock);
/* Saves the last times and frees the clock. Call it after engine_stop and one more turn of the loop. */
void revision_clock_free(struct revision_clock *clock);

/* ---- any thread ---- */

bool revision_clock_is_current(struct revision_clock *clock);
struct revision_period revision_clock_find(struct revision_clock *clock, int64_t revision);
Cetcdpb__RevisionTimesResponse *revision_clock_answer(struct revision_clock *clock,
                                                      const Cetcdpb__RevisionTimesRequest *request,
                                                      struct arena *arena);

#endif
