/* key_set: a set of keys that grows span by span, such as those that a transaction has deleted so far.
 *
 * Adding takes O(log n) on average and a lookup O(log² n), which matters because a request of 1.5 MiB can contain
 * 100 000 operations. The set borrows the bounds of its spans.
 */
#ifndef MVCC_KEY_SET_H
#define MVCC_KEY_SET_H

#include "mvcc/index.h"

enum { KEY_SET_RUNS_MAX = 32 };

/* Zero-initialised means empty, and so does a count of 0. */
struct key_set {
    /* Each run has sorted, disjoint spans, and is at least twice as long as the next one. */
    struct key_run {
        struct mvcc_span *spans;
        size_t count;
    } runs[KEY_SET_RUNS_MAX];
    size_t count;
};

void key_set_deinit(struct key_set *set);
/* An empty span adds nothing. */
void key_set_add(struct key_set *set, struct mvcc_span span);
/* Moves everything in `other` to `set`. */
void key_set_take(struct key_set *set, struct key_set *other);
bool key_set_has(const struct key_set *set, struct bytes key);
/* If the set has `key`, returns true and moves the cursor past it and past neighbours that are in the set too. */
bool key_set_skip(const struct key_set *set, struct bytes key, const struct mvcc_index *index,
                  struct mvcc_index_cursor *cursor);

#endif
