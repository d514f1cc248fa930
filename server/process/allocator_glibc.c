#include "server/process/allocator.h"

#include <malloc.h>
#include <stdio.h>
#include <stdlib.h>

enum { MMAP_THRESHOLD_BYTES = 128 * 1024, TRIM_THRESHOLD_BYTES = 1024 * 1024 };

/* By default glibc serves blocks of up to 32 MB from heaps that can only shrink at the end, and passing
 * memory between threads leaves holes in them. With these settings, large blocks get their own pages, which
 * are returned when they are freed. */
void allocator_start(void)
{
    (void)mallopt(M_MMAP_THRESHOLD, MMAP_THRESHOLD_BYTES); /* the default, but stops glibc from raising it */
    (void)mallopt(M_TRIM_THRESHOLD, TRIM_THRESHOLD_BYTES);
}

/* Nothing to do: glibc unmaps large blocks, which also works for locked memory. */
void allocator_memory_is_locked(void) {}

struct mem_usage allocator_usage(void)
{
    return mem_usage();
}

void allocator_report(struct buf *out)
{
    char *text = NULL;
    size_t size = 0;
    FILE *stream = open_memstream(&text, &size);
    if (stream == NULL) return;
    malloc_info(0, stream);
    fclose(stream);
    buf_append(out, text, size);
    free(text);
}
