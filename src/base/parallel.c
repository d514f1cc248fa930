#include "base/parallel.h"

#include "base/cgroup.h"
#include "base/memory.h"
#include "base/text.h"
#include "base/thread.h"

#include <assert.h>
#include <pthread.h>
#include <sched.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdlib.h>
#include <unistd.h>

static atomic_bool leaves_half;
static uint64_t quota; /* the cgroup's CPU quota in processors, read once */

void parallel_leave_half(void)
{
    atomic_store(&leaves_half, true);
}

size_t parallel_processors_allowed(void)
{
    cpu_set_t allowed; /* if sched_getaffinity fails, as with more than 1024 processors, use sysconf */
    long count = sched_getaffinity(0, sizeof(allowed), &allowed) == 0 ? CPU_COUNT(&allowed)
                                                                      : sysconf(_SC_NPROCESSORS_ONLN);
    return count < 1 ? 1 : (size_t)count;
}

static void read_quota(void)
{
    quota = cgroup_processors("");
}

size_t parallel_processors(void)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    const char *text = getenv("GOMAXPROCS");
    int64_t wanted = 0;
    if (text != NULL && text_parse_int64(text, 10, &wanted, NULL) && wanted > 0)
        return wanted < CPU_SETSIZE ? (size_t)wanted : CPU_SETSIZE;
    pthread_once(&once, read_quota);
    size_t allowed = parallel_processors_allowed();
    return quota < allowed ? (size_t)quota : allowed;
}

size_t parallel_threads(uint64_t work, uint64_t least)
{
    size_t processors = parallel_processors() / (atomic_load(&leaves_half) ? 2 : 1);
    uint64_t most = processors < 1 ? 1 : processors > PARALLEL_MAX ? PARALLEL_MAX : processors;
    uint64_t useful = work / least;
    return (size_t)(useful < 1 ? 1 : useful < most ? useful : most);
}

void parallel_run(void *(*run)(void *task), void *tasks, size_t size, size_t count)
{
    pthread_t threads[PARALLEL_MAX];
    bool has_thread[PARALLEL_MAX] = {false};
    assert(count <= PARALLEL_MAX);
    for (size_t i = 1; i < count; i++)
        has_thread[i] = thread_start(&threads[i], NULL, run, (char *)tasks + i * size) == 0;
    for (size_t i = 0; i < count; i++)
        if (!has_thread[i]) (void)run((char *)tasks + i * size);
    for (size_t i = 0; i < count; i++)
        if (has_thread[i]) pthread_join(threads[i], NULL);
}

static void *pass_gate(void *gate)
{
    pthread_mutex_lock(gate);
    pthread_mutex_unlock(gate);
    return NULL;
}

size_t parallel_try_threads(size_t count)
{
    pthread_t *threads = mem_zalloc(count, sizeof(*threads));
    pthread_mutex_t gate = PTHREAD_MUTEX_INITIALIZER;
    size_t started = 0;
    pthread_mutex_lock(&gate);
    while (started < count && thread_start(&threads[started], NULL, pass_gate, &gate) == 0) started++;
    pthread_mutex_unlock(&gate);

    for (size_t i = 0; i < started; i++) pthread_join(threads[i], NULL);
    free(threads);
    return started;
}
