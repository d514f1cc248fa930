/* array: a growing array in an arena, which needs no field for its capacity. */
#ifndef SHELL_BASE_ARRAY_H
#define SHELL_BASE_ARRAY_H

#include "base/arena.h"

/* Returns an array with the `count` items and room for one more. Begin with NULL and 0. The capacity doubles
 * when the count is a power of two, and the old array stays in the arena. */
static inline void *array_grow(struct arena *arena, void *items, size_t count, size_t item_size)
{
    if ((count & (count - 1)) != 0) return items;
    void *larger = arena_alloc(arena, (count == 0 ? 1 : 2 * count) * item_size);
    if (count > 0) memcpy(larger, items, count * item_size);
    return larger;
}

#endif
