/* timeline_job: builds the timeline of a running cluster from its flight recorders and this host's logs. The work
 * runs on a thread that is never joined, because a read from a broken disk may block forever. */
#ifndef TUI_DATA_TIMELINE_JOB_H
#define TUI_DATA_TIMELINE_JOB_H

#include "tools/incident/incident.h"

struct timeline_job;

/* Starts the job with copies of its arguments. `lacks` names the members whose recorders are missing, or is "". */
struct timeline_job *timeline_job_start(int64_t since, const struct model *model,
                                        struct recorder_data *recorders, const char *lacks)
    __attribute__((returns_nonnull, warn_unused_result));
/* Returns the timeline, or NULL while the job is running. */
const struct timeline *timeline_job_result(const struct timeline_job *job);
/* Accepts NULL. */
void timeline_job_free(struct timeline_job *job);

#endif
