/* small_cache BYTES FILE PID: keeps at most that much of the file in the page cache, as if the process that maps it
 * were short of memory. It follows the file when that is replaced, and ends with the process. It needs root and
 * Linux 6.5.
 *
 * It looks at the file in sections, many times a second, and evicts those that have not gained a page for the longest
 * time. Unlike the kernel, it cannot see which cached pages are used. So a scan of the file displaces all other pages,
 * unless the process drops what it has scanned. Between two looks, the cache can exceed its limit. */
#include "base/memory.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <time.h>
#include <unistd.h>

enum {
    SECTION = 256 * 1024,
    MAPS_MAX = 64,
    PAUSE_MIN_MILLISECONDS = 20,
    PAUSE_PER_WORK = 30, /* so that it takes little of the processors that it shares with the process */
    CALL_CACHESTAT = 451 /* the same on all architectures; older C libraries have no name for it */
};

struct section {
    uint64_t offset, cached; /* bytes */
    uint64_t grew_in;        /* the number of the look */
};

/* A part of the file in the memory of the process. */
struct map {
    uint64_t address, offset, size;
};

static struct {
    uint64_t limit, looks;
    int pid, process, file;
    ino_t inode;
    struct section *sections;
    size_t section_count;
    struct map maps[MAPS_MAX];
    size_t map_count;
} cache;

static _Noreturn void fail(const char *what)
{
    fprintf(stderr, "small_cache: %s: %s\n", what, strerror(errno));
    exit(1);
}

static uint64_t cached_bytes(uint64_t offset)
{
    const uint64_t range[] = {offset, SECTION};
    uint64_t pages[5]; /* the first count is that of the cached ones */
    if (syscall(CALL_CACHESTAT, cache.file, range, pages, 0) != 0) fail("cachestat");
    return pages[0] * (uint64_t)getpagesize();
}

static void follow_file(void)
{
    struct stat status;
    if (fstat(cache.file, &status) != 0) fail("fstat");
    size_t count = ((size_t)status.st_size + SECTION - 1) / SECTION;
    size_t known = status.st_ino == cache.inode ? cache.section_count : 0;
    cache.sections = mem_realloc(cache.sections, (count + 1) * sizeof(struct section));
    for (size_t i = known; i < count; i++) cache.sections[i] = (struct section){.offset = i * SECTION};
    cache.section_count = count;
    cache.inode = status.st_ino;
}

/* Returns the cached bytes of the whole file. */
static uint64_t look_at_sections(void)
{
    uint64_t total = 0;
    cache.looks++;
    for (size_t i = 0; i < cache.section_count; i++) {
        struct section *section = &cache.sections[i];
        uint64_t cached = cached_bytes(section->offset);
        if (cached > section->cached) section->grew_in = cache.looks;
        section->cached = cached;
        total += cached;
    }
    return total;
}

/* A line of /proc/PID/maps begins with "FROM-TO PERMISSIONS OFFSET". */
static void find_maps(const char *path)
{
    char line[4096];
    snprintf(line, sizeof(line), "/proc/%d/maps", cache.pid);
    FILE *lines = fopen(line, "r");
    cache.map_count = 0;
    if (lines == NULL) return;
    while (cache.map_count < MAPS_MAX && fgets(line, sizeof(line), lines) != NULL) {
        char *rest;
        line[strcspn(line, "\n")] = 0;
        const char *name = strchr(line, '/');
        if (name == NULL || strcmp(name, path) != 0) continue;
        struct map *map = &cache.maps[cache.map_count++];
        map->address = strtoull(line, &rest, 16);
        map->size = strtoull(rest + 1, &rest, 16) - map->address;
        map->offset = strtoull(rest + strlen(" r--s"), NULL, 16);
    }
    fclose(lines);
}

/* posix_fadvise leaves mapped pages alone, so the process must lose them first. Pages that stay, such as dirty ones,
 * get their turn again after the next look. */
static void evict(struct section *section)
{
    for (size_t i = 0; i < cache.map_count; i++) {
        const struct map *map = &cache.maps[i];
        uint64_t from = MAX(section->offset, map->offset);
        uint64_t to = MIN(section->offset + SECTION, map->offset + map->size);
        if (from >= to) continue;
        const struct iovec span = {(void *)(uintptr_t)(map->address + from - map->offset), to - from};
        if (syscall(SYS_process_madvise, cache.process, &span, 1, MADV_PAGEOUT, 0) < 0 && errno == EPERM)
            fail("process_madvise");
    }
    posix_fadvise(cache.file, (off_t)section->offset, SECTION, POSIX_FADV_DONTNEED);
    section->cached = cached_bytes(section->offset);
}

static int oldest_first(const void *left, const void *right)
{
    const struct section *a = *(struct section *const *)left, *b = *(struct section *const *)right;
    if (a->grew_in != b->grew_in) return a->grew_in < b->grew_in ? -1 : 1;
    return a->offset < b->offset ? -1 : 1;
}

static void evict_oldest(uint64_t total)
{
    struct section **order = mem_zalloc(cache.section_count, sizeof(struct section *));
    size_t count = 0;
    for (size_t i = 0; i < cache.section_count; i++)
        if (cache.sections[i].cached > 0) order[count++] = &cache.sections[i];
    qsort(order, count, sizeof(struct section *), oldest_first);
    for (size_t i = 0; i < count && total > cache.limit; i++) {
        total -= order[i]->cached;
        evict(order[i]);
    }
    free(order);
}

/* Returns the milliseconds until the next look. */
static int enforce_limit(const char *path)
{
    cache.file = open(path, O_RDONLY);
    if (cache.file < 0) return PAUSE_MIN_MILLISECONDS; /* the process has not created it yet */

    clock_t began = clock();
    follow_file();
    uint64_t total = look_at_sections();
    int milliseconds = (int)((clock() - began) * PAUSE_PER_WORK * 1000 / CLOCKS_PER_SEC);
    if (total > cache.limit) {
        find_maps(path);
        evict_oldest(total);
    }
    close(cache.file);
    return MAX(milliseconds, PAUSE_MIN_MILLISECONDS);
}

int main(int count, char **words)
{
    if (count != 4 || words[2][0] != '/') {
        fprintf(stderr, "usage: small_cache BYTES /PATH/OF/FILE PID\n");
        return 2;
    }
    cache.limit = strtoull(words[1], NULL, 10);
    cache.pid = (int)strtol(words[3], NULL, 10);
    cache.process = (int)syscall(SYS_pidfd_open, cache.pid, 0);
    if (cache.process < 0) fail(words[3]);

    struct pollfd end = {.fd = cache.process, .events = POLLIN};
    while (poll(&end, 1, enforce_limit(words[2])) == 0) continue;
    free(cache.sections);
    return 0;
}
