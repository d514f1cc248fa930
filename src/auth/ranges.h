/* ranges: a set of keys, stored as merged ranges, to check whether it contains a whole range.
 *
 * A user may read (or write) the union of the ranges in all permissions of all its roles. A request is
 * allowed if this union contains every key of the requested range. So two adjacent permissions allow a range
 * that spans both, but a gap of a single key between them does not.
 *
 *     permissions   [a,c)  [b,f)  {f}  [h,∞)
 *     merged        [a, f\0)            [h,∞)          contains [a,f) and {f}, but not [e,h)
 *
 * api/keys.h explains how ranges are written. A range whose end is not greater than its key is empty and
 * adds nothing. As in etcd, an empty key means no key here, not the smallest one. Only one thread at a time
 * may use a set.
 */
#ifndef AUTH_RANGES_H
#define AUTH_RANGES_H

#include "base/arena.h"

struct auth_interval_tree;

struct auth_range {
    struct bytes begin;
    struct bytes end; /* first key after the range; unused if is_open */
    bool is_open;     /* no upper bound */
};

/* Zero-initialised means empty. */
struct auth_ranges {
    struct auth_range *items; /* merged */
    size_t count;
    struct auth_range *added; /* in the order in which they were added: see interval_tree.h */
    size_t added_count, capacity;
    struct auth_interval_tree *tree; /* of `added`; NULL until an empty range is checked */
    struct arena *arena;             /* holds the ends of single keys */
};

void auth_ranges_deinit(struct auth_ranges *ranges);
/* Adds the range of a permission. Both arguments must stay valid as long as the set. */
void auth_ranges_add(struct auth_ranges *ranges, struct bytes key, struct bytes range_end);
/* Call this once, after adding all ranges and before using the set. */
void auth_ranges_merge(struct auth_ranges *ranges);
/* Whether the set contains every key of the range. If the range is empty because its end is not greater than
 * its key, the result is that of etcd, which may differ from the result for its key (interval_tree.h). */
bool auth_ranges_cover(struct auth_ranges *ranges, struct bytes key, struct bytes range_end);
/* Finds the first key after `key`, which is in the set, that is not in it. Returns false if there is none. */
bool auth_ranges_end(const struct auth_ranges *ranges, struct bytes key, struct bytes *end);

#endif
