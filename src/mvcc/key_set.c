#include "mvcc/key_set.h"

#include "base/memory.h"

#include <assert.h>
#include <stdlib.h>

void key_set_deinit(struct key_set *set)
{
    for (size_t i = 0; i < set->count; i++) free(set->runs[i].spans);
    set->count = 0;
}

static bool ends_before(const struct mvcc_span *span, struct bytes key)
{
    return !span->open && bytes_compare(span->to, key) < 0;
}

static struct key_run merge(struct key_run a, struct key_run b)
{
    struct key_run merged = {mem_alloc((a.count + b.count) * sizeof(struct mvcc_span)), 0};
    size_t i = 0, j = 0;
    while (i < a.count || j < b.count) {
        bool from_a = j == b.count || (i < a.count && bytes_compare(a.spans[i].from, b.spans[j].from) <= 0);
        struct mvcc_span next = from_a ? a.spans[i++] : b.spans[j++];
        struct mvcc_span *last = merged.count == 0 ? NULL : &merged.spans[merged.count - 1];
        if (last == NULL || ends_before(last, next.from))
            merged.spans[merged.count++] = next;
        else if (next.open || ends_before(last, next.to))
            *last = (struct mvcc_span){last->from, next.to, next.open};
    }
    free(a.spans);
    free(b.spans);
    return merged;
}

/* Takes ownership of the run. */
static void push(struct key_set *set, struct key_run run)
{
    while (set->count > 0 && set->runs[set->count - 1].count < 2 * run.count) {
        run = merge(set->runs[set->count - 1], run);
        set->count--;
    }
    assert(set->count < KEY_SET_RUNS_MAX);
    set->runs[set->count++] = run;
}

void key_set_add(struct key_set *set, struct mvcc_span span)
{
    if (!span.open && bytes_compare(span.from, span.to) >= 0) return;
    push(set, (struct key_run){mem_dup(&span, sizeof(span)), 1});
}

void key_set_take(struct key_set *set, struct key_set *other)
{
    for (size_t i = 0; i < other->count; i++) push(set, other->runs[i]);
    other->count = 0;
}

static const struct mvcc_span *find_in_run(const struct key_run *run, struct bytes key)
{
    size_t low = 0, high = run->count; /* spans before `low` begin at or before the key */
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (bytes_compare(run->spans[middle].from, key) <= 0)
            low = middle + 1;
        else
            high = middle;
    }
    if (low == 0) return NULL;
    const struct mvcc_span *span = &run->spans[low - 1];
    return span->open || bytes_compare(key, span->to) < 0 ? span : NULL;
}

static const struct mvcc_span *find(const struct key_set *set, struct bytes key)
{
    const struct mvcc_span *span = NULL;
    for (size_t i = 0; span == NULL && i < set->count; i++) span = find_in_run(&set->runs[i], key);
    return span;
}

bool key_set_has(const struct key_set *set, struct bytes key)
{
    return find(set, key) != NULL;
}

bool key_set_skip(const struct key_set *set, struct bytes key, const struct mvcc_index *index,
                  struct mvcc_index_cursor *cursor)
{
    const struct mvcc_span *span = find(set, key);
    if (span == NULL) return false;
    bool is_backward = cursor->is_backward;
    *cursor = is_backward ? mvcc_index_seek(index, span->from, false) : mvcc_index_seek_end(index, span);
    cursor->is_backward = is_backward;
    return true;
}
