/* usage_job: sums up the keys, bytes and history under a prefix, for the Usage RPC, in short steps.
 *
 * It goes through the index in key order and looks up the size of every version that is not compacted. No
 * value is copied. The functions work like those for a range in kv.h: writes may go on between steps, and
 * compactions wait.
 *
 * In key order, the rows lie all over the file. So a job for a large part of the store first reads the sizes
 * of all rows in revision order, into a table with 16 bytes per row. Only one job of a store has such a table
 * at a time. */
#ifndef MVCC_USAGE_JOB_H
#define MVCC_USAGE_JOB_H

#include "mvcc/kv.h"

#include "usage.pb-c.h"

struct usage_job;

/* Starts a job. Returns NULL, with the error in *status, if a requested revision is compacted or in the future. */
struct usage_job *usage_job_begin(struct mvcc_store *store, const Cetcdpb__UsageRequest *request,
                                  enum api_error *status);
/* Visits up to `max_rows` versions. */
struct error *usage_job_step(struct usage_job *job, size_t max_rows, bool *done)
    __attribute__((warn_unused_result));
/* Returns the number of versions visited so far. */
uint64_t usage_job_work(const struct usage_job *job);
/* Frees the job. If `response` is NULL, the job is cancelled. Otherwise it must be done, and the encoded
 * UsageResponse is appended. */
void usage_job_finish(struct usage_job *job, const struct kv_header *header, struct buf *response);

#endif
