#include "bolt/freelist.h"

#include "base/array.h"
#include "base/memory.h"

#include <assert.h>
#include <stdlib.h>

enum { WORD_BITS = 64 };

void spans_deinit(struct spans *spans)
{
    free(spans->items);
    *spans = (struct spans){0};
}

void spans_add(struct spans *spans, uint64_t page, uint64_t count)
{
    if (spans->count > 0) {
        struct span *last = &spans->items[spans->count - 1];
        if (last->page + last->count == page) {
            last->count += count;
            return;
        }
    }
    ARRAY_RESERVE(spans->items, spans->capacity, spans->count + 1);
    spans->items[spans->count++] = (struct span){page, count};
}

/* ---- Bitmaps ---- */

static bool bit_get(const uint64_t *map, uint64_t page)
{
    return (map[page / WORD_BITS] >> (page % WORD_BITS) & 1) != 0;
}

static void bit_set(uint64_t *map, uint64_t page)
{
    map[page / WORD_BITS] |= (uint64_t)1 << (page % WORD_BITS);
}

static void bit_clear(uint64_t *map, uint64_t page)
{
    map[page / WORD_BITS] &= ~((uint64_t)1 << (page % WORD_BITS));
}

static bool bits_clear(const uint64_t *map, uint64_t page, uint64_t count)
{
    for (uint64_t i = 0; i < count; i++)
        if (bit_get(map, page + i)) return false;
    return true;
}

/* The number of consecutive free pages from `page` on, up to `most`. */
static uint64_t run_length(const struct freelist *list, uint64_t page, uint64_t most)
{
    uint64_t length = 0;
    while (length < most && page + length < list->limit) {
        uint64_t at = page + length;
        uint64_t in_word = WORD_BITS - at % WORD_BITS;
        uint64_t unset = ~(list->free[at / WORD_BITS] >> (at % WORD_BITS));
        uint64_t set = unset == 0 ? WORD_BITS : (uint64_t)__builtin_ctzll(unset);
        length += set < in_word ? set : in_word;
        if (set < in_word) break;
    }
    return length < most ? length : most;
}

/* ---- The list ---- */

void freelist_init(struct freelist *list)
{
    *list = (struct freelist){.hopeless = UINT64_MAX};
    SLIST_INIT(&list->batches);
}

void freelist_deinit(struct freelist *list)
{
    while (!SLIST_EMPTY(&list->batches)) {
        struct freelist_batch *batch = SLIST_FIRST(&list->batches);
        SLIST_REMOVE_HEAD(&list->batches, link);
        spans_deinit(&batch->spans);
        free(batch);
    }
    spans_deinit(&list->current);
    free(list->free);
    free(list->pending);
    free(list->written);
}

void freelist_extend(struct freelist *list, uint64_t high_water)
{
    assert(high_water >= list->limit);
    size_t words = (size_t)(high_water / WORD_BITS + 1);
    if (words > list->words) {
        words += words / 4 + 64;
        list->free = mem_realloc(list->free, words * sizeof(uint64_t));
        list->pending = mem_realloc(list->pending, words * sizeof(uint64_t));
        list->written = mem_realloc(list->written, words * WORD_BITS * sizeof(uint64_t));
        memset(list->free + list->words, 0, (words - list->words) * sizeof(uint64_t));
        memset(list->pending + list->words, 0, (words - list->words) * sizeof(uint64_t));
        list->words = words;
    }
    memset(list->written + list->limit, 0, (size_t)(high_water - list->limit) * sizeof(uint64_t));
    list->limit = high_water;
}

/* Updates the counters after pages became free. Searches that failed before may succeed now. */
static void became_free(struct freelist *list, uint64_t page, uint64_t count)
{
    list->free_count += count;
    if (page / WORD_BITS < list->first_word) list->first_word = (size_t)(page / WORD_BITS);
    list->hopeless = UINT64_MAX;
}

bool freelist_add(struct freelist *list, uint64_t page, uint64_t count)
{
    if (page < 2 || page >= list->limit || count > list->limit - page) return false;
    if (!bits_clear(list->free, page, count) || !bits_clear(list->pending, page, count)) return false;
    for (uint64_t i = 0; i < count; i++) bit_set(list->free, page + i);
    became_free(list, page, count);
    return true;
}

bool freelist_allocate(struct freelist *list, uint64_t count, uint64_t *page)
{
    assert(count > 0);
    if (count > list->free_count || count >= list->hopeless) return false;
    bool first = true;
    for (size_t word = list->first_word; word * WORD_BITS < list->limit;) {
        if (list->free[word] == 0) {
            word++;
            continue;
        }
        if (first) list->first_word = word;
        first = false;
        uint64_t at = word * WORD_BITS, bits = list->free[word];
        while (bits != 0) {
            uint64_t start = at + (uint64_t)__builtin_ctzll(bits);
            uint64_t length = run_length(list, start, count);
            if (length == count) {
                for (uint64_t i = 0; i < count; i++) bit_clear(list->free, start + i);
                list->free_count -= count;
                *page = start;
                return true;
            }
            uint64_t past = start + length;
            if (past / WORD_BITS != word) {
                word = (size_t)(past / WORD_BITS) - 1; /* this run is too short: continue after it */
                break;
            }
            bits &= ~(uint64_t)0 << (past % WORD_BITS);
        }
        word++;
    }
    list->hopeless = count;
    return false;
}

void freelist_written(struct freelist *list, uint64_t page, uint64_t count, uint64_t txid)
{
    assert(page + count <= list->limit);
    for (uint64_t i = 0; i < count; i++) list->written[page + i] = txid;
}

bool freelist_free_pages(struct freelist *list, uint64_t page, uint64_t count)
{
    if (page < 2 || page >= list->limit || count > list->limit - page) return false;
    if (!bits_clear(list->free, page, count) || !bits_clear(list->pending, page, count)) return false;
    for (uint64_t i = 0; i < count; i++) bit_set(list->pending, page + i);
    list->pending_count += count;
    spans_add(&list->current, page, count);
    return true;
}

void freelist_commit(struct freelist *list, uint64_t txid)
{
    if (list->current.count == 0) return;
    struct freelist_batch *batch = mem_alloc(sizeof(*batch));
    batch->txid = txid - 1;
    batch->spans = list->current;
    list->current = (struct spans){0};
    SLIST_INSERT_HEAD(&list->batches, batch, link);
}

static void clear_pending(struct freelist *list, const struct spans *spans)
{
    for (size_t i = 0; i < spans->count; i++) {
        const struct span *span = &spans->items[i];
        for (uint64_t page = span->page; page < span->page + span->count; page++)
            bit_clear(list->pending, page);
        list->pending_count -= span->count;
    }
}

void freelist_forget(struct freelist *list)
{
    clear_pending(list, &list->current);
    list->current.count = 0;
}

/* Frees the pages that `reader` does not see, and adds the others to `seen`. NULL: there is no reader. */
static void sift(struct freelist *list, const struct spans *spans, const uint64_t *reader, struct spans *seen)
{
    for (size_t i = 0; i < spans->count; i++) {
        const struct span *span = &spans->items[i];
        for (uint64_t page = span->page; page < span->page + span->count; page++) {
            if (reader != NULL && list->written[page] <= *reader) {
                spans_add(seen, page, 1);
                continue;
            }
            assert(bit_get(list->pending, page) && !bit_get(list->free, page));
            bit_clear(list->pending, page);
            bit_set(list->free, page);
            list->pending_count--;
            became_free(list, page, 1);
        }
    }
}

/* Leaves at most one batch for each reader, so a long reader does not slow down the commits. */
void freelist_release(struct freelist *list, const uint64_t *readers, size_t count)
{
    struct freelist_batch **link = &SLIST_FIRST(&list->batches), *batch;
    while ((batch = *link) != NULL) {
        while (count > 0 && readers[count - 1] > batch->txid) count--;
        const uint64_t *reader = count > 0 ? &readers[count - 1] : NULL;
        if (reader == NULL || *reader != batch->txid) {
            struct freelist_batch *older = SLIST_NEXT(batch, link);
            struct spans spans = batch->spans;
            bool merges = reader != NULL && older != NULL && older->txid >= *reader;
            batch->spans = (struct spans){0};
            sift(list, &spans, reader, merges ? &older->spans : &batch->spans);
            spans_deinit(&spans);
        }
        if (batch->spans.count == 0) {
            *link = SLIST_NEXT(batch, link);
            free(batch);
            continue;
        }
        batch->txid = readers[count - 1];
        link = &SLIST_NEXT(batch, link);
    }
}

bool freelist_is_free(const struct freelist *list, uint64_t page)
{
    return page < list->limit && bit_get(list->free, page);
}

bool freelist_is_pending(const struct freelist *list, uint64_t page)
{
    return page < list->limit && bit_get(list->pending, page);
}

uint64_t *freelist_pages_of_state(const struct freelist *list, uint64_t txid, uint64_t count)
{
    assert(count <= list->limit && list->current.count == 0);
    size_t words = (size_t)(list->limit / WORD_BITS + 1);
    uint64_t *pages = mem_alloc(words * sizeof(*pages));
    for (size_t i = 0; i < words; i++) pages[i] = ~(list->free[i] | list->pending[i]);

    /* Add the pages that were freed after that state, and then take away all that were written after it. */
    const struct freelist_batch *batch;
    SLIST_FOREACH(batch, &list->batches, link)
    {
        if (batch->txid < txid) break;
        for (size_t i = 0; i < batch->spans.count; i++) {
            const struct span *span = &batch->spans.items[i];
            for (uint64_t page = span->page; page < span->page + span->count; page++) bit_set(pages, page);
        }
    }
    for (uint64_t page = 0; page < count; page++)
        if (list->written[page] > txid) bit_clear(pages, page);
    return pages;
}

bool freelist_bitmap_has(const uint64_t *bitmap, uint64_t page)
{
    return bit_get(bitmap, page);
}
