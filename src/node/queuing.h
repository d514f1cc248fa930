/* queuing: where requests wait when clients ask for too much. Private to src/node. */
#ifndef NODE_QUEUING_H
#define NODE_QUEUING_H

#include "node/node_internal.h"

/* Passes the request to node_propose, now or when it is its turn. */
void node_admit_write(struct node *node, struct node_request *request);
/* For each tick: fails the writes that have waited for pages until their timeout. */
void node_expire_writes_without_pages(struct node *node);
/* Proposes the queued writes for which there is room. Returns true if it admitted any. */
bool node_admit_waiting_writes(struct node *node);
/* Whether so many applied bytes wait for a database commit that large writes are held back. */
bool node_database_lags(const struct node *node);
/* Returns false if the read must not be served now, and waits in QUEUE_FAIR_READS. */
bool node_admit_read(struct node *node, struct node_request *request);
/* Returns the read that is next in the fair queue, or NULL. node_take_next_read removes that read from the
 * queue. */
struct node_request *node_next_read(const struct node *node);
void node_take_next_read(struct node *node);
/* Reserves memory for a response of about this size. If it returns false, the caller must drop what it has
 * built of the response: the request waits for memory, and then starts over. */
bool node_reserve_answer(struct node *node, struct node_request *request, uint64_t size)
    __attribute__((warn_unused_result));
/* Removes the request from the fair queues, and sets its memory claim to its response's size. Call it for
 * each request that is answered. */
void node_queuing_end(struct node *node, struct node_request *request);
/* Call it with the proposal id of each applied entry, whichever member has proposed it. */
void node_queuing_applied(struct node *node, uint64_t id);
/* A commit of the database has ended. */
void node_queuing_committed(struct node *node);
/* Reports that this run has spent `time` nanoseconds on applying entries, which is not idle time. */
void node_queuing_worked(struct node *node, int64_t time);
void node_queuing_run(struct node *node);
int64_t node_queuing_wake_at(const struct node *node);
void node_queuing_deinit(struct node *node);
size_t node_queued_writes(const struct node *node);
/* The number of queued writes that wait for a commit of the database. */
size_t node_held_back_writes(const struct node *node);
size_t node_queued_reads(const struct node *node);

#endif
