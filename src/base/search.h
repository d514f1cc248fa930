/* search: binary search that also finds the insertion point of a missing key, unlike bsearch. */
#ifndef BASE_SEARCH_H
#define BASE_SEARCH_H

#include <stdbool.h>
#include <stddef.h>

/* The position of the first item that is not before `key`; `count` if there is none. */
static inline size_t search_lower_bound(const void *key, const void *items, size_t count, size_t size,
                                        bool (*is_before)(const void *item, const void *key))
{
    size_t low = 0, high = count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (is_before((const char *)items + middle * size, key))
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

#endif
