/* corruption_monitor: compares this member's data with that of the others, by the rules in
 * cluster/corruption.h.
 *
 *     initial      once, before serving clients; a member with different data must not serve
 *     periodic     every --corrupt-check-time, while this member is the leader
 *     compaction   every --compact-hash-check-time (gate CompactHashCheck), while this member is the leader
 *
 * It gets hashes from its own node like a client, and from other members through GET /members/hashkv. If they
 * differ, it raises a CORRUPT alarm through the log. Only one check runs at a time; a timer that expires
 * during a check waits for its end.
 *
 * Threads: everything runs on the peers' loop, unless a comment says otherwise.
 */
#ifndef SERVER_PEER_CORRUPTION_MONITOR_H
#define SERVER_PEER_CORRUPTION_MONITOR_H

#include "server/engine/engine.h"
#include "server/peer/peer.h"

struct corruption_monitor;

struct corruption_monitor_config {
    struct loop *loop; /* the peers' loop */
    struct engine *engine;
    struct peers *peers;
    uint64_t member_id;
    int64_t period;            /* nanoseconds between periodic checks; 0: none */
    int64_t compaction_period; /* nanoseconds between compaction checks; 0: none */
    const struct logger *logger;
};

/* Starts the timers. Call it before the loop runs. */
struct corruption_monitor *corruption_monitor_new(const struct corruption_monitor_config *config)
    __attribute__((returns_nonnull, warn_unused_result));
/* Runs the initial check. Any thread; at most once. `done` is called on the loop with NULL, or with an error
 * if this member's data differ; it owns the error. Members that do not answer are ignored. */
void corruption_monitor_check_initially(struct corruption_monitor *monitor,
                                        void (*done)(void *context, struct error *error), void *context);
/* Call this before closing the peers. Afterwards no check starts and engine_post is not called. */
void corruption_monitor_close(struct corruption_monitor *monitor);
/* Frees the monitor, which may be NULL. It must be closed, the engine stopped, and the loop must have run all
 * posted tasks. */
void corruption_monitor_free(struct corruption_monitor *monitor);

#endif
