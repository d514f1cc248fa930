#include "server/engine/rpc.h"

#include "backend/backend_copy.h"
#include "base/container.h"
#include "base/prefetch.h"

#include <assert.h>

/* Prefetches an rpc and the memory around it, where the call's arena holds the decoded request and the call's
 * state. */
static void prefetch_rpc(const struct rpc *rpc)
{
    const size_t before = 256, after = 64;
    prefetch((const void *)((uintptr_t)rpc - before), before + sizeof(*rpc) + after);
}

static void submit(struct engine *engine, struct node *node, struct engine_task *task)
{
    struct rpc *rpc = CONTAINER(task, struct rpc, submit);
    const struct engine_task *next = (const struct engine_task *)task->mail.next;
    (void)engine;
    if (next != NULL && next->run == submit) prefetch_rpc(CONTAINER(next, struct rpc, submit));
    rpc->recall = NULL;
    rpc->returned = rpc->gone;
    if (rpc->gone) { /* canceled while the leader was processing it */
        rpc->request.error = API_ERROR_CANCELED;
        rpc_returned(rpc);
        return;
    }
    node_submit(node, &rpc->request);
}

static bool answer_in_stand_in(struct engine *engine, struct node *node, struct engine_task *task)
{
    struct rpc *rpc = CONTAINER(task, struct rpc, submit);
    (void)node;
    return !rpc->gone && engine_refer(engine, &rpc->request);
}

static void fill_response(struct node_request *request)
{
    if (call_succeeds(backend_copies_run(&request->copies))) return;
    blob_unref(request->response);
    blob_list_deinit(&request->response_rest);
    request->response = NULL;
    request->error = API_ERROR_UNFIT;
}

/* `done` must not run before the cancel task has returned from the node thread, because the rpc may be freed
 * afterwards. */
static void deliver(struct loop *loop, struct loop_task *task)
{
    struct rpc *rpc = CONTAINER(task, struct rpc, deliver);
    const struct loop_task *next = (const struct loop_task *)task->mail.next;
    (void)loop;
    if (next != NULL && next->run == deliver) prefetch_rpc(CONTAINER(next, struct rpc, deliver));
    fill_response(&rpc->request);
    budget_set(&rpc->request.memory, 0); /* whoever keeps or sends the response counts it from now on */
    rpc->delivered = true;
    if (!rpc->cancelling) rpc->done(rpc);
}

static void forget(struct loop *loop, struct loop_task *task)
{
    struct rpc *rpc = CONTAINER(task, struct rpc, forget);
    (void)loop;
    rpc->cancelling = false;
    if (rpc->delivered) rpc->done(rpc);
}

static void cancel(struct engine *engine, struct node *node, struct engine_task *task)
{
    struct rpc *rpc = CONTAINER(task, struct rpc, cancel);
    (void)engine;
    rpc->gone = true;
    if (rpc->recall != NULL) {
        rpc->recall(rpc->asking, rpc);
        return;
    }
    if (!rpc->returned) node_cancel(node, &rpc->request);
    rpc_recalled(rpc);
}

void rpc_start(struct rpc *rpc, struct engine *engine)
{
    rpc->engine = engine;
    rpc->request.runs_copies = true;
    rpc->submit = (struct engine_task){.run = submit, .stand_in = answer_in_stand_in};
    rpc->cancel = (struct engine_task){.run = cancel};
    rpc->deliver.run = deliver;
    rpc->forget.run = forget;
    rpc->recall = NULL;
    rpc->gone = rpc->returned = rpc->cancelling = rpc->delivered = false;
    rpc->forwarded_at = 0;
    engine_post_from(engine, rpc->loop, &rpc->submit);
}

void rpc_cancel(struct rpc *rpc)
{
    assert(!rpc->cancelling && !rpc->delivered);
    rpc->cancelling = true;
    engine_post(rpc->engine, &rpc->cancel);
}

void rpc_on_reply(void *context, struct node_request *request)
{
    struct rpc *rpc = CONTAINER(request, struct rpc, request);
    (void)context;
    rpc->returned = true;
    rpc_returned(rpc);
}

void rpc_leaves(struct rpc *rpc, void (*recall)(void *asking, struct rpc *rpc), void *asking)
{
    rpc->returned = true;
    rpc->recall = recall;
    rpc->asking = asking;
}

void rpc_recalled(struct rpc *rpc)
{
    loop_post(rpc->loop, &rpc->forget);
}

void rpc_returned(struct rpc *rpc)
{
    loop_post(rpc->loop, &rpc->deliver);
}

void rpc_try_again(struct rpc *rpc)
{
    engine_post(rpc->engine, &rpc->submit);
}

enum grpc_code rpc_code(const struct node_request *request)
{
    return request->error == API_OK && request->error_text != NULL ? GRPC_UNKNOWN
                                                                   : api_error_code(request->error);
}

const char *rpc_text(const struct node_request *request)
{
    return request->error_text != NULL ? request->error_text : api_error_text(request->error);
}
