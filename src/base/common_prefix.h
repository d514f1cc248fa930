/* common_prefix: how far two byte strings agree. Tab inserts the common prefix of its candidates. */
#ifndef BASE_COMMON_PREFIX_H
#define BASE_COMMON_PREFIX_H

#include "base/bytes.h"

static inline size_t common_prefix_size(struct bytes a, struct bytes b)
{
    size_t size = 0;
    while (size < a.size && size < b.size && a.data[size] == b.data[size]) size++;
    return size;
}

#endif
