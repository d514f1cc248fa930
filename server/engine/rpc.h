/* rpc: a request to the node, from a gRPC call or from the server itself, and its way back.
 *
 *     loop thread                    node thread                       loop thread
 *     rpc_start ─▶ engine_post ─▶ node_submit ... on_reply ─▶ loop_post ─▶ rpc->done
 *     rpc_cancel ────────────────▶ node_cancel
 *
 * Nothing is canceled if the result is already on its way back. If the request was forwarded to the leader,
 * the code that forwarded it is told to cancel it.
 *
 * The caller must keep the rpc until `done` has been called. For gRPC calls it lies in the call's arena, with
 * a reference to the call.
 */
#ifndef SERVER_ENGINE_RPC_H
#define SERVER_ENGINE_RPC_H

#include "net/loop.h"
#include "node/node.h"
#include "server/engine/engine.h"

struct rpc {
    struct node_request request; /* the caller sets operation, message, raw and internal */
    struct loop *loop;           /* loop on which `done` runs */
    /* The result is in request.error, error_text and response. The callee owns the reference to the
     * response. */
    void (*done)(struct rpc *rpc);
    void *context;        /* for the caller's own use */
    bool stays;           /* never forward to the leader; fail if only the leader can answer */
    int64_t forwarded_at; /* time of the first attempt to forward it; 0: none */

    /* Private to rpc.c and to the code that forwards requests. */
    struct engine *engine;
    struct engine_task submit;
    struct engine_task cancel;
    struct loop_task deliver;
    struct loop_task forget; /* posted to the loop once the cancel task has run on the node thread */
    /* Node thread; set while the request is forwarded to the leader. */
    void (*recall)(void *asking, struct rpc *rpc);
    void *asking;
    struct mail recalled;    /* tells the code that forwards requests that the rpc is canceled */
    struct forward *forward; /* the state of forwarding to the leader; NULL: not being forwarded; peer loop */
    bool gone;               /* the rpc was canceled; node thread */
    bool returned;           /* node thread; the node no longer has the request */
    bool cancelling;         /* loop thread; the cancel task is on its way */
    bool delivered;          /* loop thread; the result has arrived */
};

/* Submits the request. Loop thread. */
void rpc_start(struct rpc *rpc, struct engine *engine);
/* Cancels the request. `done` is still called. Call it at most once, after rpc_start and before `done`. Loop
 * thread. */
void rpc_cancel(struct rpc *rpc);
/* Implements the engine's on_reply. Node thread. */
void rpc_on_reply(void *context, struct node_request *request);

/* Replaces rpc_on_reply if the request is forwarded to the leader. Node thread. When there is a result,
 * call rpc_returned on any thread. To retry the request here, call rpc_try_again on any thread but the
 * node's. If the rpc is canceled, `recall` runs, possibly after rpc_returned; respond with rpc_recalled on
 * any thread. */
void rpc_leaves(struct rpc *rpc, void (*recall)(void *asking, struct rpc *rpc), void *asking);
void rpc_recalled(struct rpc *rpc);
void rpc_returned(struct rpc *rpc);
void rpc_try_again(struct rpc *rpc);

/* The gRPC status of a completed request. */
enum grpc_code rpc_code(const struct node_request *request);
const char *rpc_text(const struct node_request *request);

#endif
