/* tests/source/interleavings.py checks all interleavings of the steps in this file. Keep that model in sync
 * with the code. */
#include "net/thread_pool.h"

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

enum {
    THREADS_MAX = 16,
    /* The most jobs that a thread runs while its blocking job waits: enough for the urgent job and one
     * more. */
    OVERTAKES_MAX = 2,
};

struct pool_job {
    struct pool_job_config config;
    struct thread_pool *pool;
    struct claim claim;  /* the thread that holds this claim runs the job */
    int eventfd;         /* -1 if the job has a descriptor of its own */
    atomic_bool is_seen; /* epoll has reported the descriptor, and reports it again only after `watch` */
    atomic_bool is_removed;
    sem_t removed;
    STAILQ_ENTRY(pool_job) taken; /* in the list of the thread that has the claim */
    SLIST_ENTRY(pool_job) link;
};

struct thread_pool {
    int epoll, stop; /* `stop` is an eventfd */
    pthread_t threads[THREADS_MAX];
    size_t thread_count;
    SLIST_HEAD(, pool_job) jobs;
};

/* The jobs that a thread of a pool has taken on. */
static _Thread_local struct {
    struct thread_pool *pool; /* NULL: this thread is not in a pool */
    STAILQ_HEAD(, pool_job) next;
    struct pool_job *last; /* a job that may block, and therefore runs last */
    unsigned overtakes;    /* jobs that have run while `last` has waited */
    struct pool_job *now;
    bool is_last_step; /* the running job `now` is in its last step, so the thread is about to be free */
} this_thread;

/* ---- threads ---- */

static void watch(struct pool_job *job, int operation)
{
    struct epoll_event event = {.events = EPOLLIN | EPOLLONESHOT, .data.ptr = job};
    int descriptor = job->eventfd >= 0 ? job->eventfd : job->config.descriptor;
    int status = epoll_ctl(job->pool->epoll, operation, descriptor, &event);
    assert(status == 0);
    (void)status;
}

static void take_on(struct pool_job *job)
{
    assert(!job->config.blocks || this_thread.last == NULL);
    if (job->config.blocks)
        this_thread.last = job;
    else if (job->config.is_urgent)
        STAILQ_INSERT_HEAD(&this_thread.next, job, taken);
    else
        STAILQ_INSERT_TAIL(&this_thread.next, job, taken);
}

static struct pool_job *next_taken(void)
{
    struct pool_job *job = STAILQ_FIRST(&this_thread.next);
    if (job != NULL) {
        STAILQ_REMOVE_HEAD(&this_thread.next, taken);
    } else {
        job = this_thread.last;
        this_thread.last = NULL;
        this_thread.overtakes = 0;
    }
    return job;
}

static void wake_another(struct pool_job *job)
{
    if (job->eventfd >= 0)
        eventfd_write(job->eventfd, 1);
    else
        job->config.wake(job->config.context);
}

/* Re-arms the job's descriptor in epoll. Call it after returning the claim: a thread that saw the event while another
 * one held the claim relies on this. */
static void watch_again(struct pool_job *job)
{
    if (atomic_exchange(&job->is_seen, false)) watch(job, EPOLL_CTL_MOD);
}

/* Hands the job to another thread: releases the claim, including claims made meanwhile, and wakes a
 * thread. */
static void pass_on(struct pool_job *job)
{
    while (!claim_return(&job->claim, claim_count(&job->claim))) continue;
    watch_again(job);
    wake_another(job);
}

/* Returns the calling thread's next job. After OVERTAKES_MAX jobs have gone before its blocking job, the rest
 * are handed to other threads: jobs that keep giving each other work must not hold up the blocking job, which
 * no other thread can take. */
static struct pool_job *next_to_run(void)
{
    if (this_thread.last != NULL && this_thread.overtakes++ == OVERTAKES_MAX)
        while (!STAILQ_EMPTY(&this_thread.next)) pass_on(next_taken());
    return next_taken();
}

static void do_job(struct pool_job *job)
{
    /* Count the claims before checking for removal, because thread_pool_remove also claims the job. */
    size_t seen = claim_count(&job->claim);
    if (atomic_load(&job->is_removed)) {
        sem_post(&job->removed); /* the claim is never returned, so the job cannot run again */
        return;
    }
    this_thread.now = job;
    this_thread.is_last_step = job->config.blocks;
    job->config.run(job->config.context);
    bool is_done = claim_return(&job->claim, seen);
    if (!is_done && (!thread_pool_has_next_job() || job->config.blocks)) {
        take_on(job);
        return;
    }
    if (is_done)
        watch_again(job);
    else
        pass_on(job);
}

/* Returns false if the pool stops. */
static bool wait_for_job(struct thread_pool *pool)
{
    struct epoll_event event;
    if (epoll_wait(pool->epoll, &event, 1, -1) != 1) return true; /* interrupted by a signal */
    struct pool_job *job = event.data.ptr;
    if (job == NULL) return false;
    eventfd_t ignored;
    if (job->eventfd >= 0) eventfd_read(job->eventfd, &ignored);
    atomic_store(&job->is_seen, true);
    if (claim_acquire(&job->claim)) take_on(job);
    return true;
}

static void *thread_main(void *argument)
{
    struct thread_pool *pool = argument;
    this_thread.pool = pool;
    STAILQ_INIT(&this_thread.next);
    do {
        struct pool_job *job;
        while ((job = next_to_run()) != NULL) do_job(job);
    } while (wait_for_job(pool));
    return NULL;
}

/* ---- jobs ---- */

void thread_pool_offer(struct pool_job *job)
{
    if (!claim_acquire(&job->claim)) return;
    if (this_thread.pool == job->pool && (!job->config.is_urgent || this_thread.is_last_step))
        take_on(job);
    else
        pass_on(job);
}

bool thread_pool_job_is_readable(void)
{
    return atomic_load(&this_thread.now->is_seen);
}

void thread_pool_begin_step(bool is_last)
{
    const struct pool_job *first = STAILQ_FIRST(&this_thread.next);
    if (first != NULL && first->config.is_urgent) pass_on(next_taken());
    this_thread.is_last_step = is_last;
}

bool thread_pool_has_next_job(void)
{
    return this_thread.last != NULL || !STAILQ_EMPTY(&this_thread.next);
}

void thread_pool_hand_off_jobs(void)
{
    struct pool_job *job;
    while ((job = next_taken()) != NULL) pass_on(job);
}

struct pool_job *thread_pool_add(struct thread_pool *pool, const struct pool_job_config *config)
{
    struct pool_job *job = mem_zalloc(1, sizeof(*job));
    job->config = *config;
    job->pool = pool;
    job->eventfd = config->descriptor >= 0 ? -1 : eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    claim_init(&job->claim, false);
    int failure = sem_init(&job->removed, 0, 0);
    assert(failure == 0);
    (void)failure;
    SLIST_INSERT_HEAD(&pool->jobs, job, link);
    watch(job, EPOLL_CTL_ADD);
    return job;
}

void thread_pool_remove(struct pool_job *job)
{
    atomic_store(&job->is_removed, true);
    if (!claim_acquire(&job->claim)) sem_wait(&job->removed);
}

/* ---- life cycle ---- */

struct thread_pool *thread_pool_new(void)
{
    struct thread_pool *pool = mem_zalloc(1, sizeof(*pool));
    struct epoll_event event = {.events = EPOLLIN};
    pool->epoll = epoll_create1(EPOLL_CLOEXEC);
    pool->stop = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    int status = epoll_ctl(pool->epoll, EPOLL_CTL_ADD, pool->stop, &event);
    assert(status == 0);
    (void)status;
    return pool;
}

struct error *thread_pool_start(struct thread_pool *pool, size_t threads, const char *name)
{
    assert(pool->thread_count == 0 && threads <= THREADS_MAX);
    while (pool->thread_count < threads) {
        pthread_t *thread = &pool->threads[pool->thread_count];
        int status = thread_start(thread, name, thread_main, pool);
        if (status != 0) return error_system(status, "start thread %s", name);
        pool->thread_count++;
    }
    return NULL;
}

void thread_pool_stop(struct thread_pool *pool)
{
    eventfd_write(pool->stop, 1);
    while (pool->thread_count > 0) pthread_join(pool->threads[--pool->thread_count], NULL);
}

void thread_pool_free(struct thread_pool *pool)
{
    assert(pool->thread_count == 0);
    while (!SLIST_EMPTY(&pool->jobs)) {
        struct pool_job *job = SLIST_FIRST(&pool->jobs);
        SLIST_REMOVE_HEAD(&pool->jobs, link);
        if (job->eventfd >= 0) close(job->eventfd);
        sem_destroy(&job->removed);
        free(job);
    }
    close(pool->stop);
    close(pool->epoll);
    free(pool);
}
