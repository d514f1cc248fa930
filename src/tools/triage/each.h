/* each: macros that loop over the items of an array, for when the index does not matter. The first argument
 * names the variable that the loop declares. The other arguments are evaluated again in each iteration, and
 * the array must not move during the loop. */
#ifndef TOOLS_TRIAGE_EACH_H
#define TOOLS_TRIAGE_EACH_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* `item` points to each of the first `count` items. `items` may be NULL. */
#define EACH_OF(item, items, count)                                                                          \
    for (__typeof__(*(items)) *(item) = (items); (item) != NULL && (item) < (items) + (count); (item)++)

/* Like EACH_OF, for a struct with the fields `items` and `count`. */
#define EACH_IN(item, list) EACH_OF (item, (list).items, (list).count)

/* `item` is each of the first `count` pointers of an array, which may be NULL. */
#define EACH_POINTER(item, items, count)                                                                     \
    for (__typeof__(**(items)) *(item), *const *item##_at = (items);                                         \
         item##_at != NULL && item##_at < (items) + (count) && ((item) = *item##_at, true); item##_at++)

/* `item` is each message in a repeated field of a protobuf message. A message that is NULL has none. */
#define EACH_LISTED(item, message, field)                                                                    \
    EACH_POINTER (item, (message) == NULL ? NULL : (message)->field, (message)->n_##field)

/* `index` is the position of each bit that is set in the mask, from the lowest. The mask is evaluated once. */
#define EACH_BIT(index, mask)                                                                                \
    for (uint64_t index##_left = (mask), (index);                                                            \
         index##_left != 0 && ((index) = (uint64_t)__builtin_ctzll(index##_left), true);                     \
         index##_left &= index##_left - 1)

#endif
