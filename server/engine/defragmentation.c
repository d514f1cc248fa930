#include "server/engine/defragmentation.h"

#include "base/container.h"

#include <assert.h>

static void end(struct defragmentation *defragmentation)
{
    struct error *error = defragmentation->error;
    if (error == NULL)
        log_info(defragmentation->logger, "finished defragment");
    else
        log_error(defragmentation->logger, "failed to defragment", LOG_STRING("error", error->text));
    defragmentation->error = NULL;
    defragmentation->done(defragmentation, error);
}

/* Closes the old database file, waiting up to two seconds for range reads that still use it. If a reader such
 * as a snapshot takes longer, a later commit or the periodic cleanup closes the file. Runs on a helper
 * thread. */
static void close_old_file(uv_work_t *work)
{
    enum { PAUSE_MS = 10, PAUSES_MAX = 200 };
    struct backend *backend = CONTAINER(work, struct defragmentation, work)->backend;
    for (int i = 0; !backend_close_replaced(backend) && i < PAUSES_MAX; i++) uv_sleep(PAUSE_MS);
}

static void on_old_file_closed(uv_work_t *work, int status)
{
    (void)status;
    end(CONTAINER(work, struct defragmentation, work));
}

static void reads_have_moved(struct loop *loop, struct loop_task *task)
{
    struct defragmentation *defragmentation = CONTAINER(task, struct defragmentation, moved);
    int failure = uv_queue_work(loop_uv(loop), &defragmentation->work, close_old_file, on_old_file_closed);
    assert(failure == 0);
}

/* Switches the node to the new file. Runs on the node thread. */
static void move_reads(struct engine *engine, struct node *node, struct engine_task *task)
{
    struct defragmentation *defragmentation = CONTAINER(task, struct defragmentation, replaced);
    struct error *error = node_backend_replaced(node);
    if (error != NULL) engine_fail(engine, error);
    loop_post(defragmentation->loop, &defragmentation->moved);
}

/* Copies the live data into a new file. Runs on a helper thread. */
static void copy(uv_work_t *work)
{
    struct defragmentation *defragmentation = CONTAINER(work, struct defragmentation, work);
    defragmentation->error = backend_defragment(defragmentation->backend, &defragmentation->is_fatal);
}

static void on_copied(uv_work_t *work, int status)
{
    struct defragmentation *defragmentation = CONTAINER(work, struct defragmentation, work);
    (void)status;
    if (defragmentation->is_fatal)
        engine_fail(defragmentation->engine,
                    error_new(defragmentation->error->kind, "%s", defragmentation->error->text));
    if (defragmentation->error == NULL)
        engine_post(defragmentation->engine, &defragmentation->replaced);
    else
        end(defragmentation);
}

void defragmentation_begin(struct defragmentation *defragmentation)
{
    defragmentation->error = NULL;
    defragmentation->is_fatal = false;
    defragmentation->replaced.run = move_reads;
    defragmentation->moved.run = reads_have_moved;
    log_info(defragmentation->logger, "starting defragment");
    int failure = uv_queue_work(loop_uv(defragmentation->loop), &defragmentation->work, copy, on_copied);
    assert(failure == 0);
}
