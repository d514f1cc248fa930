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
 * The node has a thread of its own, which works beside the others when there is much to do, and otherwise
 * sleeps. If nobody runs the node, a thread that brings only a few tasks runs it itself, instead of waking that
 * thread and being woken by it again. These are the pool (net/thread_pool.h) and the loop for other members,
 * which also keeps the node's time: a heartbeat is made and sent with one wake-up.
 *
 * Such a thread does only work that is known to be short (node_run_briefly). If a run lasts longer than half a
 * heartbeat interval to a whole one, the stand-in thread keeps raft going until it ends (node.h). It runs the tasks that allow
 * this. The others wait, in their order.
 *
 * All waiting log entries are written together, with a single fdatasync. The segment thread prepares the next
 * file for this. Fetch threads read pages that the node has missed in the page cache (node_ready.fetches).
 *
 * The backend thread also saves .snap files (node_ready.snapshot_file). It installs a database that was
 * received from another member (node_ready.install), too, and builds the node's new state from it. No commits
 * happen in the meantime.
 *
 * Damage in the database is left to the node. Any other failure of a disk is
 * fatal: no write may be acknowledged that could be lost, and the result of a failed fsync
 * is unknown. on_failed is called once, on the thread that detected the failure. The process must then end.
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
    /* Optional. The stand-in calls this, within the limits of node_stand_in_begin. If it returns true, the task
     * is done; otherwise `run` is called later. */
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
    struct thread_pool *pool; /* writes the log */
    struct loop *loop;        /* begins the runs that are due; it must not be running during engine_new */
    /* The node has completed a request, or a watch response is ready. They must pass it on to the right loop.
     * Node thread. */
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
    /* Optional; node_ready.withdraws has changed. On the node thread, or the stand-in. */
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
/* Like engine_post, for the thread that runs this loop. The node runs once for all tasks of a turn of the
 * loop, or for every hundred or so. */
void engine_post_from(struct engine *engine, struct loop *loop, struct engine_task *task);
/* Like engine_post, but the calling thread runs the node at once if nobody else does. For a loop that has
 * collected the work of its turn in one task; not within another callback. */
void engine_post_and_run(struct engine *engine, struct engine_task *task);
/* For engine_task.stand_in, if `run` keeps within its limits. */
bool engine_task_stands_in(struct engine *engine, struct node *node, struct engine_task *task);
/* For engine_task.stand_in: returns true if node_stand_in_refers does, and passes the request to on_reply. */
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

/* Reports a disk failure elsewhere, which leads to on_failed. Takes over the error. Any thread. */
void engine_fail(struct engine *engine, struct error *error);

/* Writes the JSON response of /version: the versions of server, cluster and storage. Any thread. */
void engine_write_version(struct engine *engine, struct buf *out);

/* Any thread. */
struct node_metrics *engine_node_metrics(struct engine *engine);
const struct fitness *engine_fitness(struct engine *engine);

#endif
