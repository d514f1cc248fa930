/* array: growing arrays of any type, as a pointer and a count. Both begin as zero.
 *
 * Growing moves the items, so pointers to them become invalid. The macros evaluate `items`, `count` and `capacity` more
 * than once.
 */
#ifndef BASE_ARRAY_H
#define BASE_ARRAY_H

#include "base/arena.h"
#include "base/memory.h"

/* The number of items in an array of fixed size. */
#define ARRAY_COUNT(array) (sizeof(array) / sizeof((array)[0]))

/* Appends an item to an array on the heap; free() releases it. The capacity is the next power of two, so it needs no
 * variable. The count may be lowered, but only this macro may allocate the array. */
#define ARRAY_ADD(items, count, ...) ARRAY_ADD_IN(NULL, items, count, __VA_ARGS__)

/* Like ARRAY_ADD, but allocates in an arena. Outgrown copies stay until the arena is freed. */
#define ARRAY_ADD_IN(arena, items, count, ...)                                                               \
    do {                                                                                                     \
        __typeof__(*(items)) added_ = (__VA_ARGS__);                                                         \
        (items) = array_grow(arena, items, count, sizeof(__typeof__(added_)));                               \
        (items)[(count)++] = added_;                                                                         \
    } while (0)

/* Makes room on the heap for `wanted` items in all. It is for arrays that are emptied and filled again, or that grow by
 * several items at once. `capacity` is a size_t. */
#define ARRAY_RESERVE(items, capacity, wanted)                                                               \
    ((items) = array_reserve(items, &(capacity), wanted, sizeof(__typeof__(*(items)))))

/* Returns an array with the `count` items and room for one more. `arena` is NULL for the heap. */
static inline void *array_grow(struct arena *arena, void *items, size_t count, size_t item_size)
{
    if ((count & (count - 1)) != 0) return items;
    size_t size = (count == 0 ? 1 : 2 * count) * item_size;
    if (arena == NULL) return mem_realloc(items, size);

    void *larger = arena_alloc(arena, size);
    return count == 0 ? larger : memcpy(larger, items, count * item_size);
}

static inline void *array_reserve(void *items, size_t *capacity, size_t wanted, size_t item_size)
{
    if (wanted <= *capacity) return items;
    size_t doubled = *capacity == 0 ? 4 : 2 * *capacity;
    *capacity = wanted > doubled ? wanted : doubled;
    return mem_realloc(items, *capacity * item_size);
}

#endif
