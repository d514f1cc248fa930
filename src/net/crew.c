/* tests/source/interleavings.py checks all interleavings of the steps in this file. Keep that model in sync
 * with the code. */
#include "net/crew.h"

#include "base/claim.h"
#include "base/list.h"
#include "base/memory.h"
#include "base/thread.h"

#include <assert.h>
#include <pthread.h>
#include <semaphore.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <unistd.h>

enum { THREADS_MAX = 16 };

struct crew_job {
    struct crew_job_config config;
    struct crew *crew;
    struct claim claim;  /* the thread that holds this claim runs the job */
    int eventfd;         /* -1 if the job has a descriptor of its own */
    atomic_bool is_seen; /* epoll has reported the descriptor, and reports it again only after `watch` */
    atomic_bool is_removed;
    sem_t removed;
    STAILQ_ENTRY(crew_job) taken; /* in the list of the thread that has the claim */
    SLIST_ENTRY(crew_job) link;
};

struct crew {
    int epoll, stop; /* `stop` is an eventfd */
    pthread_t threads[THREADS_MAX];
    size_t thread_count;
    SLIST_HEAD(, crew_job) jobs;
};

/* The jobs that a thread of a crew has taken on. */
static _Thread_local struct {
    struct crew *crew; /* NULL: this thread is not in a crew */
    STAILQ_HEAD(, crew_job) next;
    struct crew_job *last; /* a job that may block, and therefore runs last */
    struct crew_job *now;
} own;

/* ---- threads ---- */

static void watch(struct crew_job *job, int operation)
{
    struct epoll_event event = {.events = EPOLLIN | EPOLLONESHOT, .data.ptr = job};
    int descriptor = job->eventfd >= 0 ? job->eventfd : job->config.descriptor;
    int status = epoll_ctl(job->crew->epoll, operation, descriptor, &event);
    assert(status == 0);
    (void)status;
}

static void take_on(struct crew_job *job)
{
    assert(!job->config.blocks || own.last == NULL);
    if (job->config.blocks)
        own.last = job;
    else if (job->config.is_urgent)
        STAILQ_INSERT_HEAD(&own.next, job, taken);
    else
        STAILQ_INSERT_TAIL(&own.next, job, taken);
}

static struct crew_job *next_taken(void)
{
    struct crew_job *job = STAILQ_FIRST(&own.next);
    if (job != NULL) {
        STAILQ_REMOVE_HEAD(&own.next, taken);
    } else {
        job = own.last;
        own.last = NULL;
    }
    return job;
}

static void wake_another(struct crew_job *job)
{
    if (job->eventfd >= 0)
        eventfd_write(job->eventfd, 1);
    else
        job->config.wake(job->config.context);
}

/* Re-arms the job's descriptor in epoll. Call it after returning the claim: a thread that saw the event while another
 * one held the claim relies on this. */
static void watch_again(struct crew_job *job)
{
    if (atomic_exchange(&job->is_seen, false)) watch(job, EPOLL_CTL_MOD);
}

/* Hands the job to another thread: releases the claim, including claims made meanwhile, and wakes a
 * thread. */
static void pass_on(struct crew_job *job)
{
    while (!claim_return(&job->claim, claim_count(&job->claim))) continue;
    watch_again(job);
    wake_another(job);
}

static void do_job(struct crew_job *job)
{
    /* Count the claims before checking for removal, because crew_remove also claims the job. */
    size_t seen = claim_count(&job->claim);
    if (atomic_load(&job->is_removed)) {
        sem_post(&job->removed); /* the claim is never returned, so the job cannot run again */
        return;
    }
    own.now = job;
    job->config.run(job->config.context);
    bool is_done = claim_return(&job->claim, seen);
    if (!is_done && (!crew_is_needed() || job->config.blocks)) {
        take_on(job);
        return;
    }
    if (is_done)
        watch_again(job);
    else
        pass_on(job);
}

/* Returns false if the crew stops. */
static bool wait_for_job(struct crew *crew)
{
    struct epoll_event event;
    if (epoll_wait(crew->epoll, &event, 1, -1) != 1) return true; /* interrupted by a signal */
    struct crew_job *job = event.data.ptr;
    if (job == NULL) return false;
    eventfd_t ignored;
    if (job->eventfd >= 0) eventfd_read(job->eventfd, &ignored);
    atomic_store(&job->is_seen, true);
    if (claim_take(&job->claim)) take_on(job);
    return true;
}

static void *thread_main(void *argument)
{
    struct crew *crew = argument;
    own.crew = crew;
    STAILQ_INIT(&own.next);
    do {
        struct crew_job *job;
        while ((job = next_taken()) != NULL) do_job(job);
    } while (wait_for_job(crew));
    return NULL;
}

/* ---- jobs ---- */

void crew_offer(struct crew_job *job)
{
    if (!claim_take(&job->claim)) return;
    if (own.crew == job->crew && (!job->config.is_urgent || own.now->config.blocks))
        take_on(job);
    else
        pass_on(job);
}

bool crew_is_needed(void)
{
    return own.last != NULL || !STAILQ_EMPTY(&own.next);
}

void crew_pass_next_on(void)
{
    struct crew_job *job;
    while ((job = next_taken()) != NULL) pass_on(job);
}

struct crew_job *crew_add(struct crew *crew, const struct crew_job_config *config)
{
    struct crew_job *job = mem_zalloc(1, sizeof(*job));
    job->config = *config;
    job->crew = crew;
    job->eventfd = config->descriptor >= 0 ? -1 : eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    claim_init(&job->claim, false);
    int failure = sem_init(&job->removed, 0, 0);
    assert(failure == 0);
    (void)failure;
    SLIST_INSERT_HEAD(&crew->jobs, job, link);
    watch(job, EPOLL_CTL_ADD);
    return job;
}

void crew_remove(struct crew_job *job)
{
    atomic_store(&job->is_removed, true);
    if (!claim_take(&job->claim)) sem_wait(&job->removed);
}

/* ---- life cycle ---- */

struct crew *crew_new(void)
{
    struct crew *crew = mem_zalloc(1, sizeof(*crew));
    struct epoll_event event = {.events = EPOLLIN};
    crew->epoll = epoll_create1(EPOLL_CLOEXEC);
    crew->stop = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    int status = epoll_ctl(crew->epoll, EPOLL_CTL_ADD, crew->stop, &event);
    assert(status == 0);
    (void)status;
    return crew;
}

struct error *crew_start(struct crew *crew, size_t threads, const char *name)
{
    assert(crew->thread_count == 0 && threads <= THREADS_MAX);
    while (crew->thread_count < threads) {
        pthread_t *thread = &crew->threads[crew->thread_count];
        int status = thread_start(thread, name, thread_main, crew);
        if (status != 0) return error_system(status, "start thread %s", name);
        crew->thread_count++;
    }
    return NULL;
}

void crew_stop(struct crew *crew)
{
    eventfd_write(crew->stop, 1);
    while (crew->thread_count > 0) pthread_join(crew->threads[--crew->thread_count], NULL);
}

void crew_free(struct crew *crew)
{
    assert(crew->thread_count == 0);
    while (!SLIST_EMPTY(&crew->jobs)) {
        struct crew_job *job = SLIST_FIRST(&crew->jobs);
        SLIST_REMOVE_HEAD(&crew->jobs, link);
        if (job->eventfd >= 0) close(job->eventfd);
        sem_destroy(&job->removed);
        free(job);
    }
    close(crew->stop);
    close(crew->epoll);
    free(crew);
}
