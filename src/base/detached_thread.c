#include "base/detached_thread.h"

#include "base/clock.h"
#include "base/thread.h"

void detached_init(struct detached_thread *detached, void (*destroy)(void *object), void *object)
{
    *detached = (struct detached_thread){.destroy = destroy, .object = object};
    pthread_mutex_init(&detached->mutex, NULL);
    pthread_cond_init(&detached->has_changed, NULL);
}

/* Changes one of the flags. If that leaves the object without users, this frees it. */
static void set_flag(struct detached_thread *detached, bool *flag, bool value)
{
    pthread_mutex_lock(&detached->mutex);
    *flag = value;
    bool is_used = detached->is_running || !detached->is_released;
    pthread_cond_broadcast(&detached->has_changed);
    pthread_mutex_unlock(&detached->mutex);
    if (is_used) return;

    pthread_cond_destroy(&detached->has_changed);
    pthread_mutex_destroy(&detached->mutex);
    detached->destroy(detached->object);
}

/* Returns whether the flag got this value within the timeout. */
static bool wait_for_flag(struct detached_thread *detached, const bool *flag, bool value, int64_t timeout)
{
    int64_t end = clock_read(CLOCK_MONOTONIC) + timeout;
    const struct timespec until = {.tv_sec = end / SECOND, .tv_nsec = end % SECOND};

    pthread_mutex_lock(&detached->mutex);
    while (*flag != value && timeout > 0 &&
           pthread_cond_clockwait(&detached->has_changed, &detached->mutex, CLOCK_MONOTONIC, &until) == 0)
        continue;
    bool has_value = *flag == value;
    pthread_mutex_unlock(&detached->mutex);
    return has_value;
}

static void *run_thread(void *context)
{
    struct detached_thread *detached = context;
    detached->run(detached->object);
    set_flag(detached, &detached->is_running, false);
    return NULL;
}

struct error *detached_start(struct detached_thread *detached, const char *name, void (*run)(void *object))
{
    pthread_t thread;
    detached->run = run;
    detached->is_running = true;

    int failure = thread_start(&thread, name, run_thread, detached);
    if (failure != 0) {
        detached->is_running = false;
        return error_system(failure, "start a thread");
    }
    pthread_detach(thread);
    return NULL;
}

void detached_stop(struct detached_thread *detached)
{
    set_flag(detached, &detached->is_stopping, true);
}

bool detached_wait(struct detached_thread *detached, int64_t timeout)
{
    return wait_for_flag(detached, &detached->is_running, false, timeout);
}

void detached_abandon(struct detached_thread *detached)
{
    set_flag(detached, &detached->is_abandoned, true);
}

void detached_release(struct detached_thread *detached)
{
    set_flag(detached, &detached->is_released, true);
}

bool detached_sleep(struct detached_thread *detached, int64_t duration)
{
    return wait_for_flag(detached, &detached->is_stopping, true, duration);
}

bool detached_enter(struct detached_thread *detached)
{
    pthread_mutex_lock(&detached->mutex);
    if (!detached->is_abandoned && !detached->is_released) return true;
    pthread_mutex_unlock(&detached->mutex);
    return false;
}

void detached_leave(struct detached_thread *detached)
{
    pthread_mutex_unlock(&detached->mutex);
}
