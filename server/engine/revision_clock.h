/* revision_clock: records when each revision was written, so that tools can ask for the data at a given time. It
 * observes the node's backend, tells revision_dater.h what happens, and saves the times in member/times.
 *
 * The dater needs frequent linearizable reads: a follower has no other way to tell a quiet cluster from a stalled link.
 * Where heartbeats are rare, these reads would be most of an idle member's traffic. There the clock *rests* while no
 * revision is made and nobody asks for times: it reads only after TIME_REST_MAX, and the first write after that gets a
 * period that begins with the last read. */
#ifndef SERVER_ENGINE_REVISION_CLOCK_H
#define SERVER_ENGINE_REVISION_CLOCK_H

#include "archive/format/changes.h"
#include "archive/format/revision_dater.h"
#include "server/engine/engine.h"

struct member;
struct revision_clock;

/* Returns when the database or the WAL was last written, for dater_log.date, or 0 if there is no WAL. Call it
 * before either is opened. */
int64_t revision_clock_last_write(const char *data_directory, const char *wal_directory);

struct revision_clock_config {
    struct loop *loop;
    struct engine *engine;
    struct backend *backend;
    const struct member *member;
    struct dater_log log;
    int64_t heartbeat_interval;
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

/* Ends a rest, so a caller that gets false should ask again. */
bool revision_clock_is_current(struct revision_clock *clock);
struct revision_period revision_clock_find(struct revision_clock *clock, int64_t revision);
/* Ends a rest, so that the next answer reaches the present. */
Cetcdpb__RevisionTimesResponse *revision_clock_answer(struct revision_clock *clock,
                                                      const Cetcdpb__RevisionTimesRequest *request,
                                                      struct arena *arena);

#endif
