/* watch_index: finds the groups of watchers for a key. Private to the watch hub.
 *
 * All watchers of the same key or range share a group. A hash table finds the groups of single keys. The
 * groups of ranges are in a treap, sorted by start. Each node also knows the largest end in its subtree, so
 * the ranges that contain a key are found without visiting all others (an interval tree):
 *
 *                 [d, k) end k
 *                 /          \
 *        [b, c) end f       [m, n) end open
 *             \
 *            [c, f) end f
 */
#ifndef WATCH_WATCH_INDEX_H
#define WATCH_WATCH_INDEX_H

#include "api/keys.h"
#include "base/list.h"
#include "base/rng.h"
#include "mvcc/index.h"

struct watcher;
TAILQ_HEAD(watcher_list, watcher);

struct watch_group {
    struct mvcc_span span; /* for a single key: from == to, not open */
    bool single;
    size_t references;
    size_t prev_kv_count; /* its watchers that want previous values */
    struct watcher_list synced;
    struct watcher_list catching; /* watchers in the current slice of catching up */

    UT_hash_handle hh; /* in watch_index.keys, for single keys */
    struct watch_group *left, *right;
    const struct watch_group *last_end; /* the group in this subtree whose range ends last */
    uint64_t priority;
    uint8_t bytes[]; /* the bytes that the span points to */
};

/* The end of the group's keys, as in api/keys.h. */
static inline struct bytes watch_group_range_end(const struct watch_group *group)
{
    if (group->single) return BYTES_EMPTY;
    return group->span.open ? KEY_OPEN_END : group->span.to;
}

struct watch_index {
    struct watch_group *keys;
    struct watch_group *ranges;
    size_t range_count;
    struct rng rng;
};

void watch_index_init(struct watch_index *index, uint64_t seed);
/* All groups must have been released. */
void watch_index_deinit(struct watch_index *index);

/* Returns a reference to the group of a single key or of a range, which must not be empty. Creates the group
 * if necessary. */
struct watch_group *watch_index_key(struct watch_index *index, struct bytes key);
struct watch_group *watch_index_range(struct watch_index *index, const struct mvcc_span *span);
void watch_index_release(struct watch_index *index, struct watch_group *group);

/* Calls visit for every group that contains `key`. visit must not change the index. */
typedef void watch_index_visit(void *context, struct watch_group *group);
void watch_index_match(const struct watch_index *index, struct bytes key, watch_index_visit *visit,
                       void *context);

#endif
