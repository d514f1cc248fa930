/* The free list: allocates the lowest run first and refuses to free a page twice, and keeps exactly the pages
 * that a reader sees. */
#include "bolt/freelist.h"
#include "tests/bolt/support.h"

enum { PAGES = 1000, OPERATIONS = 1500, SEEDS = 20, READERS_MAX = 5 };

enum page_state { USED, FREE, PENDING };

static bool lowest_run(const uint8_t *pages, uint64_t count, uint64_t *first)
{
    for (uint64_t page = 2; page + count <= PAGES; page++) {
        uint64_t length = 0;
        while (length < count && pages[page + length] == FREE) length++;
        if (length == count) {
            *first = page;
            return true;
        }
    }
    return false;
}

static void the_lowest_run_that_is_long_enough_is_allocated(void **state)
{
    (void)state;
    struct freelist list;
    uint64_t page;
    freelist_init(&list);
    freelist_extend(&list, 500);
    assert_true(freelist_add(&list, 60, 10)); /* crosses the border of a word */
    assert_true(freelist_add(&list, 10, 3));
    assert_true(freelist_add(&list, 200, 150));
    assert_true(freelist_allocate(&list, 4, &page));
    assert_int_equal(page, 60);
    assert_true(freelist_allocate(&list, 1, &page));
    assert_int_equal(page, 10);
    assert_true(freelist_allocate(&list, 6, &page));
    assert_int_equal(page, 64);
    assert_true(freelist_allocate(&list, 130, &page));
    assert_int_equal(page, 200);
    assert_false(freelist_allocate(&list, 21, &page));
    assert_true(freelist_allocate(&list, 20, &page));
    assert_int_equal(page, 330);
    assert_int_equal(list.free_count, 2);
    freelist_deinit(&list);
}

static void a_page_cannot_be_freed_twice(void **state)
{
    (void)state;
    struct freelist list;
    freelist_init(&list);
    freelist_extend(&list, 100);
    assert_true(freelist_free_pages(&list, 10, 5));
    assert_false(freelist_free_pages(&list, 14, 1));
    assert_false(freelist_free_pages(&list, 0, 1));
    assert_false(freelist_free_pages(&list, 99, 2));
    freelist_commit(&list, 7);
    assert_false(freelist_free_pages(&list, 12, 1));
    freelist_release(&list, &(const uint64_t){6}, 1);
    assert_true(freelist_is_pending(&list, 12));
    freelist_release(&list, &(const uint64_t){7}, 1);
    assert_true(freelist_is_free(&list, 12));
    assert_false(freelist_free_pages(&list, 12, 1));
    assert_false(freelist_add(&list, 12, 1));
    freelist_deinit(&list);
}

/* The model knows nothing of when a page was written: each reader has a copy of its state. */
struct model {
    struct rng rng;
    struct freelist list;
    uint8_t pages[PAGES], committed[PAGES];
    uint64_t txid; /* of the last commit */
    uint64_t readers[READERS_MAX];
    uint8_t seen[READERS_MAX][PAGES];
    size_t reader_count;
    unsigned reused; /* pages that became free while an older reader was open */
};

static void allocate_some(struct model *model, uint64_t count)
{
    uint64_t first, expected;
    bool fits = lowest_run(model->pages, count, &expected);
    assert_int_equal(freelist_allocate(&model->list, count, &first), fits);
    if (!fits) return;
    assert_int_equal(first, expected);
    memset(model->pages + first, USED, count);
}

static void free_some(struct model *model, uint64_t count)
{
    uint64_t page = 2 + rng_below(&model->rng, PAGES - 2);
    bool used = page + count <= PAGES;
    for (uint64_t i = page; used && i < page + count; i++) used = model->pages[i] == USED;
    assert_int_equal(freelist_free_pages(&model->list, page, count), used);
    if (used) memset(model->pages + page, PENDING, count);
}

static uint64_t some_count(struct model *model)
{
    return 1 + rng_below(&model->rng, rng_chance(&model->rng, 1, 10) ? 90 : 4);
}

static void release(struct model *model)
{
    size_t batches = 0;
    const struct freelist_batch *batch;
    freelist_release(&model->list, model->readers, model->reader_count);
    for (uint64_t page = 2; page < PAGES; page++) {
        bool is_seen = false;
        if (model->pages[page] != PENDING) continue;
        for (size_t i = 0; i < model->reader_count; i++) is_seen = is_seen || model->seen[i][page] == USED;
        if (!is_seen) model->pages[page] = FREE;
        model->reused += !is_seen && model->reader_count > 0 && model->readers[0] + 1 < model->txid;
    }
    SLIST_FOREACH(batch, &model->list.batches, link) batches++;
    assert_true(batches <= model->reader_count);
}

static void transact(struct model *model)
{
    release(model);
    memcpy(model->committed, model->pages, PAGES);
    for (uint64_t i = rng_below(&model->rng, 8); i > 0; i--) free_some(model, some_count(model));
    if (rng_chance(&model->rng, 1, 8)) {
        freelist_forget(&model->list);
        memcpy(model->pages, model->committed, PAGES);
        return;
    }
    for (uint64_t i = rng_below(&model->rng, 6); i > 0; i--) allocate_some(model, some_count(model));
    model->txid++;
    for (uint64_t page = 2; page < PAGES; page++)
        if (model->pages[page] == USED && model->committed[page] == FREE)
            freelist_written(&model->list, page, 1, model->txid);
    freelist_commit(&model->list, model->txid);
}

static void begin_or_end_reader(struct model *model)
{
    size_t place = (size_t)rng_below(&model->rng, READERS_MAX);
    if (place >= model->reader_count) {
        model->readers[model->reader_count] = model->txid;
        memcpy(model->seen[model->reader_count++], model->pages, PAGES);
        return;
    }
    size_t later = --model->reader_count - place;
    memmove(model->readers + place, model->readers + place + 1, later * sizeof(model->readers[0]));
    memmove(model->seen + place, model->seen + place + 1, later * PAGES);
}

static void compare(const struct model *model)
{
    uint64_t counts[PENDING + 1] = {0};
    for (uint64_t page = 2; page < PAGES; page++) {
        counts[model->pages[page]]++;
        if (freelist_is_free(&model->list, page) != (model->pages[page] == FREE) ||
            freelist_is_pending(&model->list, page) != (model->pages[page] == PENDING))
            fail_msg("page %d after commit %d", (int)page, (int)model->txid);
    }
    assert_int_equal(model->list.free_count, counts[FREE]);
    assert_int_equal(model->list.pending_count, counts[PENDING]);
}

static void exactly_the_pages_that_readers_see_are_kept(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        struct model model = {.txid = 1};
        rng_init(&model.rng, seed);
        freelist_init(&model.list);
        freelist_extend(&model.list, PAGES);
        for (unsigned i = 0; i < OPERATIONS; i++) {
            if (rng_chance(&model.rng, 1, 1 + seed))
                begin_or_end_reader(&model);
            else
                transact(&model);
            compare(&model);
        }
        assert_true(model.reused > 0);
        freelist_deinit(&model.list);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_lowest_run_that_is_long_enough_is_allocated),
        cmocka_unit_test(a_page_cannot_be_freed_twice),
        cmocka_unit_test(exactly_the_pages_that_readers_see_are_kept),
    };
    return cmocka_run_group_tests_name("bolt_freelist", tests, NULL, NULL);
}
