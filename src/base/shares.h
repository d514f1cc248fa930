/* shares: counts who holds the places of something scarce, and finds the one that has to give way.
 *
 * Groups nest, for example host and program, and a place names its group by a path of numbers, as in fair_queue.h. That
 * queue decides who is served next; this decides who is dropped when all places are taken.
 *
 * Operations take logarithmic time in the number of groups. Zero-initialised structs are valid, and empty shares hold no
 * memory. Not thread-safe.
 */
#ifndef BASE_SHARES_H
#define BASE_SHARES_H

#include "base/heap.h"
#include "base/list.h"

/* Embed it in what holds a place. */
struct shares_place {
    struct shares *group; /* NULL: it is not held */
    TAILQ_ENTRY(shares_place) link;
};

/* A group, or the root of all. It has either smaller groups or places. Only `count` is public. */
struct shares {
    size_t count; /* of places */
    uint64_t name;
    struct shares *parent, *by_name;
    struct heap by_count;
    struct heap_node rank;
    UT_hash_handle hh;
    TAILQ_HEAD(, shares_place) places; /* oldest first */
};

/* All paths must have the same depth. A place that is held already moves, and becomes the newest of its group. */
void shares_put(struct shares *shares, struct shares_place *place, const uint64_t *path, size_t depth);
/* Does nothing if the place is not held. */
void shares_remove(struct shares_place *place);
/* Follows the largest group at each level, and returns its oldest place; NULL if there is none. */
struct shares_place *shares_heaviest(const struct shares *shares);
/* How many places have a path that begins with `name`. */
size_t shares_count(const struct shares *shares, uint64_t name);

#endif
