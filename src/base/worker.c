#include "base/worker.h"

#include "base/clock.h"
#include "base/thread.h"

void worker_init(struct worker *worker, void (*destroy)(void *object), void *object)
{
    *worker = (struct worker){.destroy = destroy, .object = object};
    pthread_mutex_init(&worker->mutex, NULL);
    pthread_cond_init(&worker->has_changed, NULL);
}

/* Changes one of the worker's flags. If that leaves the object without users, this frees it. */
static void set_flag(struct worker *worker, bool *flag, bool value)
{
    pthread_mutex_lock(&worker->mutex);
    *flag = value;
    bool is_used = worker->is_running || !worker->is_released;
    pthread_cond_broadcast(&worker->has_changed);
    pthread_mutex_unlock(&worker->mutex);
    if (is_used) return;

    pthread_cond_destroy(&worker->has_changed);
    pthread_mutex_destroy(&worker->mutex);
    worker->destroy(worker->object);
}

/* Returns whether the flag got this value within the timeout. */
static bool wait_for_flag(struct worker *worker, const bool *flag, bool value, int64_t timeout)
{
    int64_t end = clock_read(CLOCK_MONOTONIC) + timeout;
    const struct timespec until = {.tv_sec = end / SECOND, .tv_nsec = end % SECOND};

    pthread_mutex_lock(&worker->mutex);
    while (*flag != value && timeout > 0 &&
           pthread_cond_clockwait(&worker->has_changed, &worker->mutex, CLOCK_MONOTONIC, &until) == 0)
        continue;
    bool has_value = *flag == value;
    pthread_mutex_unlock(&worker->mutex);
    return has_value;
}

static void *run_thread(void *context)
{
    struct worker *worker = context;
    worker->run(worker->object);
    set_flag(worker, &worker->is_running, false);
    return NULL;
}

struct error *worker_start(struct worker *worker, const char *name, void (*run)(void *object))
{
    pthread_t thread;
    worker->run = run;
    worker->is_running = true;

    int failure = thread_start(&thread, name, run_thread, worker);
    if (failure != 0) {
        worker->is_running = false;
        return error_system(failure, "start a thread");
    }
    pthread_detach(thread);
    return NULL;
}

void worker_stop(struct worker *worker)
{
    set_flag(worker, &worker->is_stopping, true);
}

bool worker_wait(struct worker *worker, int64_t timeout)
{
    return wait_for_flag(worker, &worker->is_running, false, timeout);
}

void worker_abandon(struct worker *worker)
{
    set_flag(worker, &worker->is_abandoned, true);
}

void worker_release(struct worker *worker)
{
    set_flag(worker, &worker->is_released, true);
}

bool worker_sleep(struct worker *worker, int64_t duration)
{
    return wait_for_flag(worker, &worker->is_stopping, true, duration);
}

bool worker_enter(struct worker *worker)
{
    pthread_mutex_lock(&worker->mutex);
    if (!worker->is_abandoned && !worker->is_released) return true;
    pthread_mutex_unlock(&worker->mutex);
    return false;
}

void worker_leave(struct worker *worker)
{
    pthread_mutex_unlock(&worker->mutex);
}
