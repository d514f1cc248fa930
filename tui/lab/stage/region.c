#include "tui/lab/stage/region.h"

#include "base/memory.h"
#include "tui/lab/stage/linker_wrap.h"

#include <assert.h>
#include <stdlib.h>
#include <sys/mman.h>

HOOK(malloc);
HOOK(calloc);
HOOK(realloc);
HOOK(free);
HOOK(mem_resize);
HOOK(mem_release);

/* The allocator has four size classes per power of two. The region can be large, as untouched pages cost no memory. */
enum {
    REGION_SIZE = 128 << 20,
    SMALLEST_BLOCK = 64,
    CLASSES_PER_DOUBLING = 4,
    SIZE_CLASSES = 21 * CLASSES_PER_DOUBLING
};

struct block {
    _Alignas(max_align_t) size_t kind; /* the size class */
    struct block *next;                /* the next block of the free list */
};

/* The allocator's state lies at the start of the region, so checkpoints include it. */
static struct region {
    _Alignas(max_align_t) size_t used;
    struct block *free[SIZE_CLASSES];
} * region;

static _Thread_local bool is_inside;

void region_clear(void)
{
    if (region == NULL)
        region = mmap(NULL, REGION_SIZE, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    assert(region != MAP_FAILED);
    *region = (struct region){.used = sizeof(*region)};
}

bool region_enter(void)
{
    bool was_inside = is_inside;
    is_inside = region != NULL;
    return was_inside;
}

void region_leave(bool was_inside)
{
    is_inside = was_inside;
}

struct error *region_take_error(struct error *error)
{
    struct error *copy = error == NULL ? NULL : error_new(error->kind, "%s", error->text);
    error_free(error);
    return copy;
}

void region_save(struct buf *image)
{
    buf_deinit(image);
    *image =
        (struct buf){.data = mem_dup(region, region->used), .size = region->used, .capacity = region->used};
}

void region_load(const struct buf *image)
{
    bytes_copy(region, buf_bytes(image));
}

/* ---- the allocator ---- */

static size_t size_of(size_t kind)
{
    return (SMALLEST_BLOCK + kind % CLASSES_PER_DOUBLING * (SMALLEST_BLOCK / CLASSES_PER_DOUBLING))
           << kind / CLASSES_PER_DOUBLING;
}

static bool is_in_region(const void *memory)
{
    return region != NULL && (uintptr_t)memory - (uintptr_t)region < REGION_SIZE;
}

static void *allocate(size_t size)
{
    size_t kind = 0;
    while (kind < SIZE_CLASSES && size_of(kind) - sizeof(struct block) < size) kind++;
    if (kind == SIZE_CLASSES) return NULL;
    struct block *block = region->free[kind];
    if (block != NULL) {
        region->free[kind] = block->next;
        return block + 1;
    }
    if (size_of(kind) > REGION_SIZE - region->used) return NULL;
    block = (void *)((char *)region + region->used);
    region->used += size_of(kind);
    block->kind = kind;
    return block + 1;
}

void *hook_malloc(size_t size)
{
    return is_inside ? allocate(size) : real_malloc(size);
}

void *hook_calloc(size_t count, size_t size)
{
    if (!is_inside) return real_calloc(count, size);
    void *memory = __builtin_mul_overflow(count, size, &size) ? NULL : allocate(size);
    return memory == NULL ? NULL : memset(memory, 0, size);
}

void hook_free(void *memory)
{
    if (!is_in_region(memory)) {
        real_free(memory);
        return;
    }
    struct block *block = (struct block *)memory - 1;
    block->next = region->free[block->kind];
    region->free[block->kind] = block;
}

void *hook_realloc(void *memory, size_t size)
{
    if (memory == NULL) return hook_malloc(size);
    if (!is_in_region(memory)) return real_realloc(memory, size);
    size_t room = size_of(((struct block *)memory - 1)->kind) - sizeof(struct block);
    if (size <= room) return memory;
    void *larger = allocate(size);
    if (larger == NULL) return NULL;
    memcpy(larger, memory, room);
    hook_free(memory);
    return larger;
}

/* Keeps large blocks in the region too. The real mem_resize would mmap them, outside the region. */
void *hook_mem_resize(void *old, size_t old_size, size_t size)
{
    return is_inside ? mem_realloc(old, size) : real_mem_resize(old, old_size, size);
}

void hook_mem_release(void *memory, size_t size)
{
    if (is_in_region(memory))
        hook_free(memory);
    else
        real_mem_release(memory, size);
}
