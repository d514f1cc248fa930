/* allocator: the settings and statistics of malloc.
 *
 * Requests and responses are often allocated on one thread and freed on another. glibc takes a lock for that,
 * and holds the same lock while a heap grows page by page. During a burst of requests, the node then waits
 * for an I/O thread. So the server uses jemalloc (allocator_jemalloc.c), unless it is configured with
 * sanitizers or --without-jemalloc (allocator_glibc.c).
 */
#ifndef SERVER_PROCESS_ALLOCATOR_H
#define SERVER_PROCESS_ALLOCATOR_H

#include "base/buf.h"
#include "base/memory.h"

/* Makes free memory go back to the system within a few seconds. May start a thread. Call it once. */
void allocator_start(void);
/* Call this after mlockall with MCL_ONFAULT, so that free memory still goes back to the system. */
void allocator_memory_is_locked(void);
/* Returns the size of the heap. Cheap enough to call for each /metrics scrape, but not for each request. Any
 * thread. */
struct mem_usage allocator_usage(void);
/* Appends the allocator's own statistics, in its own format. Any thread. */
void allocator_report(struct buf *out);

#endif
