#include "server/process/allocator.h"

#include <jemalloc/jemalloc.h>
#include <stdio.h>
#include <sys/mman.h>

/* jemalloc's settings. It reads them before main; the environment variable MALLOC_CONF can override them. */
const char *malloc_conf =
    "dirty_decay_ms:1000,muzzy_decay_ms:0,max_background_threads:1,"
    "narenas:16,"           /* enough arenas for the busy threads, with any number of processors */
    "oversize_threshold:0," /* large blocks, too, are returned in the background */
    "thp:never";            /* huge pages waste memory, and a page fault may wait until one is found */

/* Starts jemalloc's background thread. Without it, an idle server would never return free memory. */
void allocator_start(void)
{
    bool enabled = true;
    (void)mallctl("background_thread", NULL, NULL, &enabled, sizeof(enabled));
}

/* jemalloc's hook for returning pages to the kernel. Locked pages cannot be discarded, so it unlocks,
 * discards and relocks them. Returns true on failure. */
static bool purge_locked(extent_hooks_t *hooks, void *extent, size_t size, size_t offset, size_t length,
                         unsigned arena)
{
    char *pages = (char *)extent + offset;
    (void)hooks;
    (void)size;
    (void)arena;
    bool is_kept = munlock(pages, length) != 0 || madvise(pages, length, MADV_DONTNEED) != 0;
    (void)mlock2(pages, length, MLOCK_ONFAULT);
    return is_kept;
}

void allocator_memory_is_locked(void)
{
    static extent_hooks_t own;
    extent_hooks_t *hooks = NULL;
    size_t size = sizeof(extent_hooks_t *);
    if (mallctl("arena.0.extent_hooks", &hooks, &size, NULL, 0) != 0) return;
    own = *hooks;
    own.purge_forced = purge_locked;
    hooks = &own;
    for (unsigned arena = 0;; arena++) {
        char name[40];
        snprintf(name, sizeof(name), "arena.%u.extent_hooks", arena);
        if (mallctl(name, NULL, NULL, &hooks, size) != 0) return; /* past the last arena */
    }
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
    if (system < used) system = used; /* another thread refreshed the statistics between the reads */
    return (struct mem_usage){.used = used, .free = system - used, .system = system};
}

static void append(void *out, const char *text)
{
    buf_append_string(out, text);
}

void allocator_report(struct buf *out)
{
    malloc_stats_print(append, out, "ax"); /* "ax" omits the details of each arena and mutex */
}
