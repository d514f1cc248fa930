/* jobs: reads of the database: single keys at once; ranges, transactions and hashes in slices. Private to src/node. */
#ifndef NODE_JOBS_H
#define NODE_JOBS_H

#include "node/node_internal.h"

/* Serves a range, a read-only transaction or a hash, or begins to. */
struct error *node_job_begin(struct node *node, struct node_request *request)
    __attribute__((warn_unused_result));
/* Frees the job of a request that is not in the queue of jobs. */
void node_job_abandon(struct node *node, struct node_request *request);
/* Queues a job again after the pages that it missed have been fetched from disk. */
void node_job_resume(struct node *node, struct node_request *request);
/* Gives the jobs their share of this run. */
struct error *node_jobs_run(struct node *node) __attribute__((warn_unused_result));
/* Jobs refer to the applied state. Before it is replaced, this makes them start again. */
void node_jobs_restart(struct node *node);
bool node_may_read_more(const struct node *node);

#endif
