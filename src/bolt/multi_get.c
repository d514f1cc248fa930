/* Looks up several keys at once.
 *
 * A single lookup spends its time waiting: each step of a binary search needs memory that the previous step has chosen,
 * and the processor mispredicts half of the choices. Here all lookups descend in lockstep, and choose without a
 * branch. So their waits overlap.
 */
#include "bolt/db.h"

#include <assert.h>

struct lookup {
    struct bytes key;
    uint64_t page_id;
    struct page page;
    uint32_t first, count; /* the elements of `page` that are still candidates */
};

static bool open_page(const struct bolt_tx *tx, struct lookup *lookup)
{
    if (!bolt_is_known_cached(tx, lookup->page_id, 1)) return false;
    struct error *error =
        page_open(&lookup->page, tx->map->data, tx->meta.page_size, tx->meta.high_water, lookup->page_id);
    if (error != NULL) {
        error_free(error);
        return false;
    }
    return lookup->page.count > 0 && bolt_is_known_cached(tx, lookup->page_id + 1, lookup->page.overflow);
}

static bool open_pages(const struct bolt_tx *tx, struct lookup *lookups, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        struct lookup *lookup = &lookups[i];
        if (i > 0 && lookup->page_id == lookups[i - 1].page_id)
            lookup->page = lookups[i - 1].page;
        else if (!open_page(tx, lookup) || lookup->page.leaf != lookups[0].page.leaf)
            return false;
        lookup->first = 0;
        lookup->count = lookup->page.count;
    }
    return true;
}

/* Narrows each lookup down to the last element whose key is not above its own, or else to the first element. */
static bool search_pages(struct lookup *lookups, size_t count)
{
    for (bool is_done = false; !is_done;) {
        is_done = true;
        for (struct lookup *lookup = lookups; lookup < lookups + count; lookup++) {
            uint32_t half = lookup->count / 2;
            struct element middle;
            if (half == 0) continue;
            if (!page_locate(&lookup->page, lookup->first + half, &middle)) return false;
            lookup->first += half * (uint32_t)(page_compare_keys(middle.key, lookup->key) <= 0);
            lookup->count -= half;
            is_done &= lookup->count == 1;
        }
    }
    return true;
}

void bolt_multi_get(const struct bolt_bucket *bucket, const struct bytes *keys, size_t count,
                    struct bytes *values)
{
    const struct bolt_tx *tx = bucket->tx;
    struct lookup lookups[BOLT_MULTI_GET_MAX];
    assert(!tx->writable && count <= BOLT_MULTI_GET_MAX);
    for (size_t i = 0; i < count; i++) {
        lookups[i] = (struct lookup){.key = keys[i], .page_id = bucket->page};
        values[i] = (struct bytes){NULL, 0};
    }
    if (count == 0 || bucket->page == 0 || tx->db->limits_resident) return;

    for (int depth = 0; depth < BOLT_DEPTH_MAX && !lookups[0].page.leaf; depth++) {
        if (!open_pages(tx, lookups, count) || !search_pages(lookups, count)) return;
        for (size_t i = 0; i < count; i++) {
            struct element found = {0};
            if (!page_locate(&lookups[i].page, lookups[i].first, &found) ||
                found.child >= tx->meta.high_water)
                return;
            if (!lookups[i].page.leaf) {
                lookups[i].page_id = found.child;
                __builtin_prefetch(tx->map->data + found.child * tx->meta.page_size);
            } else if (!found.is_bucket && bytes_equal(found.key, keys[i])) {
                values[i] = found.value;
            }
        }
    }
}
