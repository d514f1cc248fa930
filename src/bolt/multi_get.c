/* Looks up several keys at once.
 *
 * A single lookup spends its time waiting for memory: for the page, then for each element and key that its
 * search visits. Here all lookups descend in lockstep, and each stage prefetches what the next one reads, so
 * the waits overlap.
 *
 * Within a page, an interpolation search visits few keys. The keys of the largest bucket begin with a
 * revision, and revisions are spread rather evenly. So the search begins where the key should be, and moves
 * on in steps that double. */
#include "bolt/db.h"

#include <assert.h>

struct lookup {
    struct bytes key;
    uint64_t page_id;
    struct page page;
    uint32_t index;           /* the element's index in `page`: first the guess, then the result */
    uint64_t rank, low, high; /* rank_of the key, of the page's first key, and of the next page's first key */
};

/* A number that orders keys by their first eight bytes. */
static inline uint64_t rank_of(struct bytes key)
{
    if (key.size >= sizeof(uint64_t)) return be64_get(key.data);
    uint64_t rank = 0;
    for (size_t i = 0; i < key.size; i++) rank |= (uint64_t)key.data[i] << (56 - 8 * i);
    return rank;
}

static bool open_page(const struct bolt_tx *tx, struct lookup *lookup)
{
    if (!bolt_may_touch(tx, lookup->page_id, 1)) return false;
    struct error *error =
        page_open(&lookup->page, tx->map->data, tx->meta.page_size, tx->meta.high_water, lookup->page_id);
    if (error != NULL) {
        error_free(error);
        return false;
    }
    return lookup->page.count > 0 && bolt_may_touch(tx, lookup->page_id + 1, lookup->page.overflow);
}

/* Opens the bucket's root page for a lookup. No parent page bounds the root's keys, so the range is estimated
 * from its first and last key. */
static bool open_root(const struct bolt_bucket *bucket, struct lookup *root)
{
    struct element first, last;
    *root = (struct lookup){.page_id = bucket->page};
    if (!open_page(bucket->tx, root) || !page_locate(&root->page, 0, &first) ||
        !page_locate(&root->page, root->page.count - 1, &last))
        return false;
    uint32_t gaps = root->page.count - 1;
    root->low = rank_of(first.key);
    root->high = rank_of(last.key) + (gaps == 0 ? 0 : (rank_of(last.key) - root->low) / gaps);
    return true;
}

/* Opens the next page of each lookup, and returns whether all could be opened. It continues after a failure,
 * so that all pages missing from the cache are fetched together. */
static bool open_children(const struct bolt_tx *tx, struct lookup *lookups, size_t count)
{
    bool are_open = true;
    for (size_t i = 0; i < count; i++) {
        if (i > 0 && lookups[i].page_id == lookups[i - 1].page_id)
            lookups[i].page = lookups[i - 1].page;
        else if (!open_page(tx, &lookups[i]) || lookups[i].page.leaf != lookups[0].page.leaf)
            are_open = false;
    }
    return are_open;
}

/* Estimates the key's index in its page by interpolation. A bad guess costs only time. */
static inline uint32_t guess(const struct lookup *lookup)
{
    uint32_t last = lookup->page.count - 1;
    if (lookup->rank <= lookup->low) return 0;
    if (lookup->rank >= lookup->high) return last;
    double share = (double)(lookup->rank - lookup->low) / (double)(lookup->high - lookup->low);
    uint32_t index = (uint32_t)(share * lookup->page.count);
    return index < last ? index : last;
}

/* The functions below are compiled once for branches and once for leaves, each with only its half of page_locate. */
#define SPECIALIZED_INLINE static inline __attribute__((always_inline))

/* Returns a copy of the lookup's page that can stay in registers, and in which `leaf` is a compile-time
 * constant. */
SPECIALIZED_INLINE struct page page_of(const struct lookup *lookup, bool is_leaf)
{
    return (struct page){.data = lookup->page.data,
                         .size = lookup->page.size,
                         .count = lookup->page.count,
                         .leaf = is_leaf};
}

/* Finds the last element whose key is not above the lookup's, or else the first element. */
SPECIALIZED_INLINE bool search(struct lookup *lookup, bool is_leaf, struct element *found)
{
    const struct page page = page_of(lookup, is_leaf);
    uint32_t first = 0, end = page.count;
    uint32_t probe = lookup->index > 0 ? lookup->index : 1;
    for (uint32_t step = 1; end - first > 1; step *= 2) {
        struct element element;
        if (probe <= first || probe >= end) probe = first + (end - first) / 2;
        if (!page_locate(&page, probe, &element)) return false;
        uint64_t rank = rank_of(element.key);
        if (rank == lookup->rank ? bytes_compare(element.key, lookup->key) > 0 : rank > lookup->rank) {
            end = probe;
            lookup->high = rank;
            probe -= step; /* an underflow puts `probe` out of bounds too, so the next round bisects */
        } else {
            first = probe;
            lookup->low = rank;
            probe += step;
        }
    }
    return page_locate(&page, first, found);
}

SPECIALIZED_INLINE void guess_all(struct lookup *lookups, size_t count, bool is_leaf)
{
    for (size_t i = 0; i < count; i++) {
        lookups[i].index = guess(&lookups[i]);
        __builtin_prefetch(page_element_at(&lookups[i].page, lookups[i].index));
    }
    for (size_t i = 0; i < count; i++) {
        const struct page page = page_of(&lookups[i], is_leaf);
        struct element element;
        if (page_locate(&page, lookups[i].index, &element)) __builtin_prefetch(element.key.data);
    }
}

static bool descend(const struct bolt_tx *tx, struct lookup *lookups, size_t count)
{
    guess_all(lookups, count, false);
    for (size_t i = 0; i < count; i++) {
        struct element found;
        if (!search(&lookups[i], false, &found) || found.child >= tx->meta.high_water) return false;
        lookups[i].page_id = found.child;
        __builtin_prefetch(tx->map->data + found.child * tx->meta.page_size);
    }
    return open_children(tx, lookups, count);
}

static void find_rows(struct lookup *lookups, size_t count, struct bytes *values)
{
    guess_all(lookups, count, true);
    for (size_t i = 0; i < count; i++) {
        struct element found;
        if (!search(&lookups[i], true, &found)) return;
        if (!found.is_bucket && bytes_equal(found.key, lookups[i].key)) values[i] = found.value;
    }
}

void bolt_multi_get(const struct bolt_bucket *bucket, const struct bytes *keys, size_t count,
                    struct bytes *values)
{
    const struct bolt_tx *tx = bucket->tx;
    struct lookup root, lookups[BOLT_MULTI_GET_MAX];
    assert(!tx->writable && count <= BOLT_MULTI_GET_MAX);
    for (size_t i = 0; i < count; i++) values[i] = (struct bytes){NULL, 0};
    if (count == 0 || bucket->page == 0 || tx->db->limits_resident || !open_root(bucket, &root)) return;
    for (size_t i = 0; i < count; i++) {
        lookups[i] = root;
        lookups[i].key = keys[i];
        lookups[i].rank = rank_of(keys[i]);
    }

    for (int depth = 1; !lookups[0].page.leaf; depth++)
        if (depth == BOLT_DEPTH_MAX || !descend(tx, lookups, count)) return;
    find_rows(lookups, count, values);
}
