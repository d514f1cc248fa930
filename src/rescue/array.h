/* array: appending to the lists of src/rescue, which are structs with `items` and `count`. Zero-initialised
 * means empty; free() releases `items`. */
#ifndef RESCUE_ARRAY_H
#define RESCUE_ARRAY_H

#include "base/memory.h"

/* The capacity is the next power of two, so it need not be stored. */
static inline void *array_make_room(void *items, size_t count, size_t size)
{
    return (count & (count - 1)) == 0 ? mem_realloc(items, (count == 0 ? 1 : 2 * count) * size) : items;
}

#define ARRAY_ADD(array, item)                                                                               \
    do {                                                                                                     \
        (array)->items = array_make_room((array)->items, (array)->count, sizeof(__typeof__(item)));          \
        (array)->items[(array)->count++] = (item);                                                           \
    } while (0)

#endif
