#include "base/memory.h"

#include <errno.h>
#include <malloc.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>

static void __attribute__((noreturn)) out_of_memory(size_t size)
{
    fprintf(stderr, "out of memory: an allocation of %zu bytes failed\n", size);
    errno = ENOMEM; /* for a handler of SIGABRT */
    abort();
}

void *mem_alloc(size_t size)
{
    void *memory = malloc(size == 0 ? 1 : size);
    if (memory == NULL) out_of_memory(size);
    return memory;
}

void *mem_zalloc(size_t count, size_t size)
{
    void *memory = calloc(count == 0 ? 1 : count, size == 0 ? 1 : size);
    if (memory == NULL) out_of_memory(size);
    return memory;
}

void *mem_realloc(void *old, size_t size)
{
    if (old == NULL) return mem_alloc(size); /* jemalloc has a fast path only there */
    void *memory = realloc(old, size == 0 ? 1 : size);
    if (memory == NULL) out_of_memory(size);
    return memory;
}

enum { MAPPED_FROM = 1 << 20 };

static void *checked_map(void *memory, size_t size)
{
    if (memory == MAP_FAILED) out_of_memory(size);
    return memory;
}

static void *allocate_or_map(size_t size)
{
    if (size < MAPPED_FROM) return mem_alloc(size);
    return checked_map(mmap(NULL, size, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0), size);
}

void *mem_resize(void *old, size_t old_size, size_t size)
{
    if (old_size < MAPPED_FROM && size < MAPPED_FROM) return mem_realloc(old, size);
    if (old_size >= MAPPED_FROM && size >= MAPPED_FROM)
        return checked_map(mremap(old, old_size, size, MREMAP_MAYMOVE), size);
    void *memory = allocate_or_map(size);
    if (old != NULL) memcpy(memory, old, old_size < size ? old_size : size);
    mem_release(old, old_size);
    return memory;
}

void mem_release(void *memory, size_t size)
{
    if (size < MAPPED_FROM)
        free(memory);
    else
        munmap(memory, size);
}

char *mem_strdup(const char *string)
{
    return mem_dup(string, strlen(string) + 1);
}

void *mem_dup(const void *data, size_t size)
{
    void *copy = mem_alloc(size);
    if (size > 0) memcpy(copy, data, size);
    return copy;
}

/* Not vasprintf: what the C library allocates by itself escapes the laboratory's checkpoints. */
char *mem_printf(const char *format, ...)
{
    va_list arguments, again;
    va_start(arguments, format);
    va_copy(again, arguments);
    int length = vsnprintf(NULL, 0, format, arguments);
    if (length < 0) out_of_memory(0);
    char *text = mem_alloc((size_t)length + 1);
    vsnprintf(text, (size_t)length + 1, format, again);
    va_end(again);
    va_end(arguments);
    return text;
}

/* The size that a row of malloc_info's XML gives. */
static size_t usage_row(const char *text, const char *row)
{
    const char *found = strstr(text, row), *size = found != NULL ? strstr(found, "size=\"") : NULL;
    return size != NULL ? strtoul(size + strlen("size=\""), NULL, 10) : 0;
}

/* mallinfo() counts in ints, and mallinfo2() came with glibc 2.33; malloc_info() is everywhere. */
struct mem_usage mem_usage(void)
{
    char *text = NULL;
    size_t size = 0;
    FILE *stream = open_memstream(&text, &size);
    if (stream == NULL) out_of_memory(0);
    malloc_info(0, stream);
    fclose(stream);
    const char *sums = text; /* behind the last arena */
    for (const char *next; (next = strstr(sums, "</heap>")) != NULL;) sums = next + 1;
    struct mem_usage usage = {
        .free = usage_row(sums, "<total type=\"fast\"") + usage_row(sums, "<total type=\"rest\""),
        .system = usage_row(sums, "<system type=\"current\"") + usage_row(sums, "<total type=\"mmap\""),
    };
    usage.used = usage.system - usage.free;
    free(text);
    return usage;
}
