/* prefetch: asks the processor for memory that will be needed shortly.
 *
 * A thousand requests in flight do not fit into a processor's own cache, and they move between threads. So
 * each stage of processing would begin each request with a cache miss. A stage that works through a list
 * therefore prefetches the next request first. */
#ifndef BASE_PREFETCH_H
#define BASE_PREFETCH_H

#include <stddef.h>

/* Prefetches `size` bytes for writing. Accepts NULL, and memory that another thread uses. */
static inline void prefetch(const void *memory, size_t size)
{
    const size_t line = 64;
    if (memory == NULL) return;
    __asm__ volatile(""); /* otherwise gcc removes a function that only prefetches, as having no effect */
#pragma GCC unroll 16
    for (size_t at = 0; at < size; at += line) __builtin_prefetch((const char *)memory + at, 1);
}

#endif
