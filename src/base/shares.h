/* shares: counts which groups hold the places of a scarce resource, such as connection slots, and finds the
 * place to evict.
 *
 * Groups nest, for example host and program, and a place names its group by a path of numbers, as in
 * fair_queue.h. That queue decides who is served next; this module decides who is dropped when all places are
 * taken.
 *
 * Operations take logarithmic time in the number of groups. Zero-initialised structs are valid, and empty
 * shares hold no memory. Not thread-safe. */
#ifndef BASE_SHARES_H
#define BASE_SHARES_H

#include "base/heap.h"
#include "base/list.h"

/* One place of the resource, to be embedded in the struct that holds it. */
struct shares_place {
    struct shares *group; /* the group that holds the place; NULL if none does */
    TAILQ_ENTRY(shares_place) link;
};

/* A group, or the root of all. It has either smaller groups or places. Only `count` is public. */
struct shares {
    size_t count; /* the number of places that the group and its subgroups hold */
    uint64_t name;
    struct shares *parent, *by_name;
    struct heap by_count;
    struct heap_node rank;
    UT_hash_handle hh;
    TAILQ_HEAD(, shares_place) places; /* oldest first */
};

/* Gives the place to the group that `path` names. All paths must have the same depth. A place that is held
 * already moves, and becomes the newest of its group. */
void shares_put(struct shares *shares, struct shares_place *place, const uint64_t *path, size_t depth);
/* Releases the place. Does nothing if it is not held. */
void shares_remove(struct shares_place *place);
/* Returns the place to evict: the oldest one in the group reached by following the largest group at each
 * level. Returns NULL if no place is held. */
struct shares_place *shares_heaviest(const struct shares *shares);
/* How many places have a path that begins with `name`. */
size_t shares_count(const struct shares *shares, uint64_t name);

#endif
