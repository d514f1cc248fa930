/* A request's way into the node and out of it: submission, the queues in which it waits, and its reply. */
#include "node/node_internal.h"

#include "base/memory.h"
#include "node/authorize.h"
#include "node/founding.h"
#include "node/healing.h"
#include "node/jobs.h"
#include "node/page_fetch.h"
#include "node/propose.h"
#include "node/queuing.h"
#include "node/stall.h"
#include "node/stand_in.h"
#include "node/write_order.h"

#include <assert.h>

/* ---- queues ---- */

void node_outbox_put(struct node_outbox *outbox, struct mail *mail)
{
    mail->next = NULL;
    if (outbox->oldest == NULL) outbox->end = &outbox->oldest;
    *outbox->end = mail;
    outbox->end = &mail->next;
}

struct mail *node_outbox_take(struct node_outbox *outbox)
{
    struct mail *oldest = outbox->oldest;
    outbox->oldest = NULL;
    return oldest;
}

void node_queue_put(struct node_request_queue *queue, struct node_request *request)
{
    assert(request->node.queue == NULL);
    request->node.queue = queue;
    TAILQ_INSERT_TAIL(queue, request, node.link);
}

void node_queue_remove(struct node_request *request)
{
    if (request->node.queue == NULL) return;
    TAILQ_REMOVE(request->node.queue, request, node.link);
    request->node.queue = NULL;
}

void node_queue_move_all(struct node_request_queue *from, struct node_request_queue *to)
{
    struct node_request *request;
    TAILQ_FOREACH (request, from, node.link) request->node.queue = to;
    TAILQ_CONCAT(to, from, node.link);
}

/* ---- replies ---- */

/* Counts the promotion of a learner. If the request is forwarded, the leader counts it. */
static void count_promotion(struct node *node, const struct node_request *request)
{
    if (request->for_leader || request->roll_call.state == NODE_ROLL_CALL_WANTED) return;
    if (request->error == API_OK)
        metric_add(&node->metrics.learner_promotes, 1);
    else
        metric_add(&node->metrics.learner_promote_failures[request->error], 1);
}

static void request_leaves(struct node *node, struct node_request *request)
{
    assert(request->node.queue == NULL && !request->node.registered && request->node.job == NULL);
    assert(!request->node.answered);
    request->node.answered = true;
    request->auth_revision = auth_revision(node->auth);
    if (request->operation == NODE_MEMBER_PROMOTE) count_promotion(node, request);
    node_queuing_end(node, request);
    node_stall_answered(node, request);
    node_observe_answer(node, request);
    if (request->node.guarded != NULL)
        node->config.guard->on_leave(node->config.guard->context, node, request);
    node_forget_misses(request);
    node_outbox_put(&node->replies, &request->mail);
}

/* A large response takes the buffer's memory with it, so that it is never there twice. */
static struct blob *response_from(struct buf *scratch)
{
    enum { COPIED_BYTES_MAX = 8 * 1024 * 1024 };
    if (scratch->size <= COPIED_BYTES_MAX) return blob_from(buf_bytes(scratch));
    struct blob *response = mem_realloc(scratch->data, sizeof(*response) + scratch->size);
    memmove(response->data, response, scratch->size);
    atomic_init(&response->references, 1);
    response->size = scratch->size;
    *scratch = (struct buf){0};
    return response;
}

void node_reply(struct node *node, struct node_request *request, enum api_error error)
{
    request->error = error;
    if (error == API_OK) request->response = response_from(&node->scratch);
    request_leaves(node, request);
}

void node_reply_blob(struct node *node, struct node_request *request, struct blob *response)
{
    request->error = API_OK;
    request->response = response;
    request_leaves(node, request);
}

void node_reply_text(struct node *node, struct node_request *request, const char *text)
{
    request->error_text = text;
    request_leaves(node, request);
}

struct error *node_strand(struct node *node, struct node_request *request, struct error *error)
{
    if (error != NULL && request != NULL && !node->config.is_offline)
        node_queue_put(&node->queues[QUEUE_READS_LOCAL], request);
    return error;
}

struct error *node_strand_read(struct node *node, struct node_request *request, struct error *error)
{
    if (error == NULL) return NULL;
    TRY(node_strand(node, request, node_survive_damage(node, error)));
    if (request->node.job != NULL) node_job_abandon(node, request);
    node_reply(node, request, API_ERROR_UNFIT);
    return NULL;
}

void node_fail_requests(struct node *node)
{
    for (enum node_queue i = 0; i < NODE_QUEUES; i++) {
        struct node_request *request;
        while ((request = TAILQ_FIRST(&node->queues[i])) != NULL) {
            node_queue_remove(request);
            if (request->node.registered) node_withdraw(node, request);
            if (request->node.job != NULL) node_job_abandon(node, request);
            node_reply(node, request, API_ERROR_STOPPED);
        }
    }
}

/* As in etcd, the header's term is that of the last applied entry. Patroni refuses members with a lower term
 * than it has seen, so it must not see the terms that a member reaches in failed elections. */
struct kv_header node_kv_header(const struct node *node)
{
    return (struct kv_header){
        .cluster_id = node->config.cluster_id,
        .member_id = node->config.member_id,
        .raft_term = node->applied_term,
    };
}

void node_set_applied_term(struct node *node, uint64_t term)
{
    node->applied_term = term;
    metric_set(&node->metrics.applied_term, (int64_t)term);
    watch_hub_set_header(node->watches, node->config.cluster_id, node->config.member_id, term);
}

void node_begin_response(struct node *node)
{
    struct kv_header header = node_kv_header(node);
    buf_clear(&node->scratch);
    kv_header_write(&node->scratch, &header, mvcc_revision(node->store));
}

/* ---- submission ---- */

void node_reset_request(struct node_request *request, int64_t now)
{
    request->submitted_at = now;
    request->error = API_OK;
    request->error_text = NULL;
    request->response = NULL;
    request->response_rest = (struct blob_list){0};
    request->response_count = 0;
    request->was_proposed = request->for_leader = false;
    request->leader = RAFT_NONE;
    request->auth_revision = 0;
    request->memory = (struct budget_claim){.account = request->identity.origin.responses};
    memset(&request->node, 0, sizeof(request->node));
}

void node_submit(struct node *node, struct node_request *request)
{
    node_reset_request(request, node->now);
    request->node.arrived = node_arrival(node);
    if (node->stopped) {
        node_reply(node, request, API_ERROR_STOPPED);
        return;
    }
    if (node_contest_refuses(node, request)) {
        request->error_text = "etcdserver: this member may have started on the wrong data; see its log";
        node_reply(node, request, API_ERROR_UNFIT);
        return;
    }
    if (node_needs_repair(node))
        node_read_serve_unfit(node, request);
    else if (!node_hold_request(node, request))
        node_dispatch(node, request);
}

void node_dispatch(struct node *node, struct node_request *request)
{
    enum api_error error = node_authorize(node, request);
    if (error != API_OK) {
        node_reply(node, request, error);
        return;
    }
    if (node_waits_for_turn(node, request) || !node_guard_passes(node, request)) return;
    node_operation_row(request->operation)->submit(node, request);
}

void node_abandon(struct node *node, struct node_request *request, enum api_error error)
{
    node_read_give_up(node, request);
    node_queue_remove(request);
    if (request->node.registered) node_withdraw(node, request);
    node_trace_given_up(node, request);
    if (request->node.job != NULL) node_job_abandon(node, request);
    node_reply(node, request, error);
}

void node_cancel(struct node *node, struct node_request *request)
{
    if (request->node.answered) return; /* the reply is already in the outbox */
    node_abandon(node, request, API_ERROR_CANCELED);
}
