#include "server/process/allocator.h"

#include <jemalloc/jemalloc.h>

/* jemalloc reads this before main, and then the variable MALLOC_CONF. Huge pages would make every thread's
 * first allocation cost megabytes, and a page fault wait until the kernel has found such a page. */
const char *malloc_conf = "dirty_decay_ms:1000,muzzy_decay_ms:0,max_background_threads:1,thp:never";

/* Without the thread, memory is only returned during later allocations, so an idle server would keep it. */
void allocator_start(void)
{
    bool enabled = true;
    (void)mallctl("background_thread", NULL, NULL, &enabled, sizeof(enabled));
}

static size_t statistic(const char *name)
{
    size_t value = 0, size = sizeof(value);
    (void)mallctl(name, &value, &size, NULL, 0);
    return value;
}

struct mem_usage allocator_usage(void)
{
    uint64_t epoch = 1;
    (void)mallctl("epoch", NULL, NULL, &epoch, sizeof(epoch)); /* updates the statistics */
    size_t used = statistic("stats.allocated"), system = statistic("stats.resident");
    if (system < used) system = used; /* another thread has updated them in between */
    return (struct mem_usage){.used = used, .free = system - used, .system = system};
}

static void append(void *out, const char *text)
{
    buf_append_string(out, text);
}

void allocator_report(struct buf *out)
{
    malloc_stats_print(append, out, "ax"); /* without single arenas and locks */
}
