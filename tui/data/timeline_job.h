/* timeline_job: makes the timeline of a running cluster on a thread, from its flight recorders and this host's logs.
 * A broken disk may never answer, so nobody waits for that thread. */
#ifndef TUI_DATA_TIMELINE_JOB_H
#define TUI_DATA_TIMELINE_JOB_H

#include "tools/incident/incident.h"

struct timeline_job;

/* Starts the job with copies of its arguments. `lacks` names the members whose recorders are missing, or is "". */
struct timeline_job *timeline_job_start(int64_t since, const struct model *model, struct flights *flights,
                                        const char *lacks)
    __attribute__((returns_nonnull, warn_unused_result));
/* Returns the timeline, or NULL while the job is running. */
const struct timeline *timeline_job_result(const struct timeline_job *job);
/* Accepts NULL. */
void timeline_job_free(struct timeline_job *job);

#endif
