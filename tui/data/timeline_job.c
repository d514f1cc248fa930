#include "tui/data/timeline_job.h"

#include "base/memory.h"
#include "base/thread.h"
#include "tools/host/host.h"

#include <stdatomic.h>
#include <stdlib.h>

struct timeline_job {
    struct incident *incident;
    struct host host;
    const struct timeline *_Atomic result;
    atomic_int owners; /* reference count, shared by the caller and the thread */
};

void timeline_job_free(struct timeline_job *job)
{
    if (job == NULL || atomic_fetch_sub(&job->owners, 1) > 1) return;
    incident_free(job->incident);
    host_deinit(&job->host);
    free(job);
}

static bool is_wanted(void *context, uint64_t done, uint64_t total)
{
    const struct timeline_job *job = context;
    (void)done, (void)total;
    return atomic_load(&job->owners) > 1;
}

static void work(struct timeline_job *job)
{
    host_scan(&job->host);
    incident_read_host(job->incident, &job->host);
    atomic_store(&job->result, incident_timeline(job->incident));
}

static void *run(void *job)
{
    work(job);
    timeline_job_free(job);
    return NULL;
}

struct timeline_job *timeline_job_start(int64_t since, const struct model *model,
                                        struct recorder_data *recorders, const char *lacks)
{
    struct timeline_job *job = mem_zalloc(1, sizeof(*job));
    atomic_init(&job->owners, 2);
    job->incident = incident_new((struct span){since, INT64_MAX}, is_wanted, job);
    incident_copy_cluster(job->incident, model, recorders, lacks);
    host_init(&job->host, getenv(HOST_ROOT_VARIABLE));

    pthread_t thread;
    if (thread_start(&thread, "timeline", run, job) == 0) {
        pthread_detach(thread);
    } else {
        work(job);
        atomic_store(&job->owners, 1);
    }
    return job;
}

const struct timeline *timeline_job_result(const struct timeline_job *job)
{
    return atomic_load(&job->result);
}
