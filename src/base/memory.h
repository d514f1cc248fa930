/* memory: allocation that cannot fail.
 *
 * If memory for a small object runs out in the middle of a state change, no caller can handle that. So
 * instead of returning NULL, these functions print a message and end the process. Check sizes that come from
 * outside, such as a length in a message or file, against a limit before you pass them here.
 */
#ifndef BASE_MEMORY_H
#define BASE_MEMORY_H

#include <stddef.h>

/* Never returns NULL, even for size 0. Release it with free(). */
void *mem_alloc(size_t size) __attribute__((malloc, returns_nonnull, warn_unused_result));
/* Allocates count * size zero bytes. Ends the process if the product overflows. */
void *mem_zalloc(size_t count, size_t size) __attribute__((malloc, returns_nonnull, warn_unused_result));
void *mem_realloc(void *old, size_t size) __attribute__((returns_nonnull, warn_unused_result));
/* For arrays that may grow to many megabytes while requests wait. Unlike the realloc of some allocators, it
 * moves large blocks without copying them. Begin with NULL and 0, and release the block with mem_release.
 * Blocks of a megabyte and more do not appear in the allocator's statistics. */
void *mem_resize(void *old, size_t old_size, size_t size)
    __attribute__((returns_nonnull, warn_unused_result));
void mem_release(void *memory, size_t size);
char *mem_strdup(const char *string) __attribute__((malloc, returns_nonnull, warn_unused_result));
void *mem_dup(const void *data, size_t size) __attribute__((malloc, returns_nonnull, warn_unused_result));
/* Formats a new string. */
char *mem_printf(const char *format, ...)
    __attribute__((format(printf, 1, 2), malloc, returns_nonnull, warn_unused_result));

/* Of the whole process, in bytes. */
struct mem_usage {
    size_t used;
    size_t free;
    size_t system; /* what the system gave: both together */
};
/* Counts what glibc's malloc has. It goes through every free piece, so it is slow. */
struct mem_usage mem_usage(void);

#endif
