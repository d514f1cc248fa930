/* revision_clock: notes when this member applies each revision, and keeps these times in member/times
 * (archive/format/revision_times.h). The node knows nothing of it: it observes the node's backend.
 *
 * The time of applying is that of the change only while the member is *current*: it runs, has a leader, and has
 * caught up. After a start, a pause or an election, it is current again when it has been published or a
 * linearizable read has been answered. What it applies until then gets a period that begins when it last was.
 */
#ifndef SERVER_ENGINE_REVISION_CLOCK_H
#define SERVER_ENGINE_REVISION_CLOCK_H

#include "archive/format/changes.h"
#include "archive/format/revision_times.h"
#include "server/engine/engine.h"

struct revision_clock;

struct revision_clock_config {
    struct loop *loop;
    struct engine *engine;
    struct backend *backend;
    const char *directory; /* the folder `member` */
    uint64_t cluster_id;
    int64_t election_timeout;
    const struct logger *logger;
};

/* Is told what the node does to the database. Node thread. */
struct revision_listener {
    void (*row_changed)(void *context, const struct changes_operation *operation);
    /* Only position and times are set. */
    void (*entry_applied)(void *context, const struct changes_entry *entry);
    /* The database is at this mark, and the listener was not told how: at the start, and after a snapshot. */
    void (*begins_at)(void *context, const struct changes_mark *mark);
    void *context;
};

/* Call these two before engine_start. */
struct error *revision_clock_new(const struct revision_clock_config *config, struct revision_clock **clock)
    __attribute__((warn_unused_result));
void revision_clock_listen(struct revision_clock *clock, const struct revision_listener *listener);
/* On the loop's thread, before engine_stop. */
void revision_clock_stop(struct revision_clock *clock);
/* After engine_stop and one more turn of the loop, when nobody asks any more. Saves the last times. */
void revision_clock_free(struct revision_clock *clock);

/* ---- any thread ---- */

bool revision_clock_is_current(struct revision_clock *clock);
struct revision_period revision_clock_find(struct revision_clock *clock, int64_t revision);
Cetcdpb__RevisionTimesResponse *revision_clock_answer(struct revision_clock *clock,
                                                      const Cetcdpb__RevisionTimesRequest *request,
                                                      struct arena *arena);

#endif
