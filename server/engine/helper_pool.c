#include "server/engine/helper_pool.h"

#include "base/container.h"
#include "base/thread.h"

#include <assert.h>
#include <pthread.h>
#include <stdlib.h>

struct helper_pool {
    pthread_mutex_t mutex;
    pthread_cond_t filled;
    struct fair_queue jobs;
    struct shares places;            /* counts the waiting jobs by source, to choose which one to evict */
    LIST_HEAD(, helper_job) waiting; /* all waiting jobs, unordered, for helper_pool_share */
    size_t limit;
    size_t idle; /* number of threads waiting for a job */
    bool ends;
    size_t threads_max, thread_count;
    pthread_t threads[HELPER_POOL_THREADS_MAX];
};

static void deliver(struct loop *loop, struct loop_task *task)
{
    struct helper_job *job = CONTAINER(task, struct helper_job, delivery);
    (void)loop;
    job->done(job);
}

static struct helper_job *next_job(struct helper_pool *pool)
{
    pthread_mutex_lock(&pool->mutex);
    pool->idle++;
    while (pool->jobs.count == 0 && !pool->ends) pthread_cond_wait(&pool->filled, &pool->mutex);
    pool->idle--;
    struct helper_job *job = NULL;
    if (pool->jobs.count > 0) {
        job = CONTAINER(fair_queue_take(&pool->jobs), struct helper_job, turn);
        shares_remove(&job->place);
        LIST_REMOVE(job, link);
    }
    pthread_mutex_unlock(&pool->mutex);
    return job;
}

static void *run_helper_thread(void *argument)
{
    struct helper_pool *pool = argument;
    struct helper_job *job;
    while ((job = next_job(pool)) != NULL) {
        job->run(job);
        loop_post(job->loop, &job->delivery);
    }
    return NULL;
}

struct helper_pool *helper_pool_new(size_t threads, size_t queue_limit)
{
    struct helper_pool *pool = mem_zalloc(1, sizeof(*pool));
    assert(threads <= HELPER_POOL_THREADS_MAX);
    pool->threads_max = threads;
    pool->limit = queue_limit;
    pthread_mutex_init(&pool->mutex, NULL);
    pthread_cond_init(&pool->filled, NULL);
    return pool;
}

void helper_pool_free(struct helper_pool *pool)
{
    if (pool == NULL) return;
    pthread_mutex_lock(&pool->mutex);
    assert(pool->jobs.count == 0);
    pool->ends = true;
    pthread_cond_broadcast(&pool->filled);
    pthread_mutex_unlock(&pool->mutex);
    for (size_t i = 0; i < pool->thread_count; i++) pthread_join(pool->threads[i], NULL);
    pthread_cond_destroy(&pool->filled);
    pthread_mutex_destroy(&pool->mutex);
    free(pool);
}

/* Starts another thread if all are busy. Needs the mutex. */
static void start_thread(struct helper_pool *pool)
{
    if (pool->idle > 0 || pool->thread_count == pool->threads_max) return;
    if (thread_start(&pool->threads[pool->thread_count], "etcd-helper", run_helper_thread, pool) == 0)
        pool->thread_count++;
}

/* Removes a waiting job, and reports it to its loop as dropped. The caller holds the mutex. */
static void drop(struct helper_pool *pool, struct helper_job *job)
{
    fair_queue_remove(&pool->jobs, &job->turn);
    shares_remove(&job->place);
    LIST_REMOVE(job, link);
    job->is_dropped = true;
    loop_post(job->loop, &job->delivery);
}

void helper_pool_run(struct helper_pool *pool, struct helper_job *job)
{
    job->delivery.run = deliver;
    pthread_mutex_lock(&pool->mutex);
    start_thread(pool);
    bool has_thread = pool->thread_count > 0;
    if (has_thread) {
        fair_queue_put(&pool->jobs, &job->turn, job->source, HELPER_SOURCE_DEPTH, 1);
        shares_put(&pool->places, &job->place, job->source, HELPER_SOURCE_DEPTH);
        LIST_INSERT_HEAD(&pool->waiting, job, link);
        if (pool->jobs.count > pool->limit)
            drop(pool, CONTAINER(shares_heaviest(&pool->places), struct helper_job, place));
        pthread_cond_signal(&pool->filled);
    }
    pthread_mutex_unlock(&pool->mutex);
    if (has_thread) return;

    job->run(job);
    loop_post(job->loop, &job->delivery);
}

void helper_pool_cancel(struct helper_pool *pool, struct helper_job *job)
{
    pthread_mutex_lock(&pool->mutex);
    if (fair_item_waits(&job->turn)) drop(pool, job);
    pthread_mutex_unlock(&pool->mutex);
}

void helper_pool_share(struct helper_pool *pool, struct helper_job *source,
                       void (*offer)(struct helper_job *source, struct helper_job *waiting))
{
    struct helper_job *job;
    pthread_mutex_lock(&pool->mutex);
    LIST_FOREACH (job, &pool->waiting, link) offer(source, job);
    pthread_mutex_unlock(&pool->mutex);
}
