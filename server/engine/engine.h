/* engine: the threads around the node.
 *
 *     I/O loops ──engine_post_from──▶ ┌──────┐ ──log writes──▶ a thread of the pool (WAL)
 *                                     │ node │ ──batches─────▶ backend thread (bolt commits)
 *     I/O loops ◀─────loop_post────── └──────┘ ◀────────────── both post their completions back
 *
 * One thread at a time runs the node: it takes all tasks from the node's mailbox, runs the node once, and
 * distributes the results. It never waits for a disk or a socket. Tasks are the only way to use the node.
 * "Node thread" in a header means the thread that runs the node at this moment.
 *
 * The node has a dedicated thread, which works in parallel with the others under load, and otherwise sleeps.
 * If the node is idle, a thread that posts only a few tasks runs the node itself, which saves waking the
 * dedicated thread and being woken by it again. The pool's threads (net/thread_pool.h) do this, and so does the
 * peer loop, which also ticks the node's clock: a heartbeat is thus made and sent with one wake-up.
 *
 * Those threads do only work that is known to be short (node_run_briefly). Once any run of the node has lasted
 * between half a heartbeat interval and a whole one, the stand-in thread keeps raft going until the run ends
 * (node.h). The stand-in runs the tasks that allow this; all other tasks wait, in their order.
 *
 * All waiting log entries are written together, with a single fdatasync. The segment thread prepares the next
 * WAL file. Fetch threads read pages that the node has missed in the page cache (node_ready.fetches).
 *
 * The backend thread also saves .snap files (node_ready.snapshot_file). It installs a database that was
 * received from another member (node_ready.install), too, and builds the node's new state from it. No commits
 * happen in the meantime.
 *
 * Damage in the database is left to the node. Any other failure of a disk is fatal: no write may be
 * acknowledged that could be lost, and the result of a failed fsync is unknown. on_failed is called once, on
 * the thread that detected the failure. The process must then end.
 */
#ifndef SERVER_ENGINE_ENGINE_H
#define SERVER_ENGINE_ENGINE_H

#include "backend/backend.h"
#include "base/mailbox.h"
#include "fs/fs.h"
#include "node/node.h"
#include "wal/wal.h"
#include "watch/watch.h"

struct thread_pool;
struct engine;
struct loop;
struct member;

/* A task for the node; embed it in a larger struct. The engine does not use it after calling run. When run is
 * called, mail.next is the task that follows, or NULL. */
struct engine_task {
    struct mail mail;
    void (*run)(struct engine *engine, struct node *node, struct engine_task *task);
    /* Optional. During a long run of the node, the stand-in thread calls this instead of `run`. It may use
     * only the functions that node_stand_in_begin allows. If it returns true, the task is done; otherwise
     * `run` is called later. */
    bool (*stand_in)(struct engine *engine, struct node *node, struct engine_task *task);
};

struct engine_config {
    const struct node_config *node; /* copied */
    struct node_recovery recovery;  /* the engine takes over its log and keys */
    const struct member *member;    /* borrowed */
    struct fs *fs;
    struct wal *wal; /* owned by the engine */
    struct snap_metrics *snap_metrics;
    const char *snap_directory; /* copied */
    const struct logger *logger;
    struct thread_pool *pool; /* its threads write the WAL */
    /* Runs the node when the node's timer is due. This loop must not be running during engine_new. */
    struct loop *loop;
    /* on_reply receives a completed request, and on_watch a watch response. Both must pass it on to the right
     * I/O loop. Node thread. */
    void (*on_reply)(void *context, struct node_request *request);
    void (*on_watch)(void *context, struct watch_message *message);
    /* Messages for other members: a list of struct node_peer_message, oldest first; owned by the callee.
     * NULL: messages are dropped. Node thread. */
    void (*on_peer_messages)(void *context, struct mail *messages);
    /* A snapshot for another member: a RAFT_SNAP message, and a reader for the database image. The callee
     * owns both. It must send them, end the reader, and call node_snapshot_reported exactly once. NULL:
     * reports a failure. Node thread. */
    void (*on_snapshot)(void *context, struct node_peer_message *message,
                        const struct backend_reader *reader);
    /* Optional; receives the cluster's members at startup and after every change. The cluster is borrowed.
     * Node thread. */
    void (*on_membership)(void *context, const struct cluster *cluster);
    /* Each is called at most once: when the cluster knows the member and it can serve clients, and when it
     * has been removed. Node thread. */
    void (*on_published)(void *context);
    void (*on_removed)(void *context);
    /* Optional; called when the member begins or ceases to hide from clients, so that they turn to other
     * members (node_ready.withdraws). Node thread or stand-in thread. */
    void (*on_withdrawal)(void *context, bool withdraws);
    /* A disk has failed. Called at most once, on any thread. `error` is borrowed. */
    void (*on_failed)(void *context, const struct error *error);
    void *context;
};

/* Creates the node. Nothing is written, and tasks wait, until engine_start starts the threads. */
struct error *engine_new(const struct engine_config *config, struct engine **engine)
    __attribute__((warn_unused_result));
void engine_start(struct engine *engine);
/* Runs a task on the node thread. Any thread. */
void engine_post(struct engine *engine, struct engine_task *task);
/* Like engine_post, but for the thread that runs `loop`. Tasks are batched: the node runs once at the end of
 * the loop's iteration, or after every hundred tasks or so. */
void engine_post_from(struct engine *engine, struct loop *loop, struct engine_task *task);
/* Like engine_post, but the calling thread runs the node at once if the node is idle. This is meant for a
 * loop that has collected the work of one iteration in a single task. Do not call it from within another
 * callback. */
void engine_post_and_run(struct engine *engine, struct engine_task *task);
/* An implementation of engine_task.stand_in that calls `run`. Use it only if `run` calls nothing but the
 * functions that node_stand_in_begin allows. */
bool engine_task_stands_in(struct engine *engine, struct node *node, struct engine_task *task);
/* A helper for engine_task.stand_in. If the request can be answered while the node is busy
 * (node_stand_in_refers), passes it to on_reply and returns true. */
bool engine_refer(struct engine *engine, struct node_request *request);
/* The number of tasks waiting for the node thread, to limit the load. Any thread. */
size_t engine_waiting(struct engine *engine);
/* Completes pending requests with API_ERROR_STOPPED, commits the last writes, ends the threads and closes the
 * WAL. on_reply may be called until this function returns. Do not call it on one of the engine's threads. */
struct error *engine_stop(struct engine *engine) __attribute__((warn_unused_result));
/* Call this after engine_stop, when engine_config.loop no longer runs. Free that loop before the engine. */
void engine_leave_loop(struct engine *engine);
/* Frees a stopped engine. Until then, other threads may still read the node's metrics. */
void engine_free(struct engine *engine);

/* Reports a disk failure that was detected outside the engine, which leads to on_failed. Takes ownership of
 * `error`. Any thread. */
void engine_fail(struct engine *engine, struct error *error);

/* Writes the JSON response of /version: the versions of server, cluster and storage. Any thread. */
void engine_write_version(struct engine *engine, struct buf *out);

/* Returns the node's metrics. Any thread. */
struct node_metrics *engine_node_metrics(struct engine *engine);
const struct fitness *engine_fitness(struct engine *engine);

#endif
