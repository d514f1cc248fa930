#include "tui/data/timeline_job.h"

#include "base/detached_thread.h"
#include "base/memory.h"
#include "tools/host/host.h"

#include <stdatomic.h>
#include <stdlib.h>

struct timeline_job {
    struct incident *incident;
    struct host host;
    const struct timeline *_Atomic result;
    struct detached_thread thread;
};

static void destroy(void *context)
{
    struct timeline_job *job = context;
    incident_free(job->incident);
    host_deinit(&job->host);
    free(job);
}

static bool is_wanted(void *context, uint64_t done, uint64_t total)
{
    struct timeline_job *job = context;
    (void)done, (void)total;
    return !detached_sleep(&job->thread, 0);
}

static void work(void *context)
{
    struct timeline_job *job = context;
    host_scan(&job->host);
    incident_read_host(job->incident, &job->host);
    atomic_store(&job->result, incident_timeline(job->incident));
}

struct timeline_job *timeline_job_start(int64_t since, const struct model *model,
                                        struct recorder_data *recorders, const char *lacks)
{
    struct timeline_job *job = mem_zalloc(1, sizeof(*job));
    detached_init(&job->thread, destroy, job);
    job->incident = incident_new((struct span){since, INT64_MAX}, is_wanted, job);
    incident_copy_cluster(job->incident, model, recorders, lacks);
    host_init(&job->host, getenv(HOST_ROOT_VARIABLE));

    struct error *error = detached_start(&job->thread, "timeline", work);
    if (error != NULL) work(job);
    error_free(error);
    return job;
}

const struct timeline *timeline_job_result(const struct timeline_job *job)
{
    return atomic_load(&job->result);
}

void timeline_job_free(struct timeline_job *job)
{
    if (job == NULL) return;
    detached_stop(&job->thread);
    detached_release(&job->thread);
}
