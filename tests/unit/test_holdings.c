/* Holdings against an oracle that remembers every version. */
#include "accounting/holdings.h"
#include "base/rng.h"
#include "expect.h"

#include <stdio.h>
#include <stdlib.h>

enum { WRITERS = 3, NOBODY = WRITERS }; /* writer 0 is rare, and NOBODY deletes */

struct version {
    size_t writer, size;
    int64_t replaced;
};

static struct bytes key_of(size_t number)
{
    static char key[64];
    snprintf(key, sizeof(key), "/kind%zu/key%zu", number % 2, number);
    return bytes_from_string(key);
}

static void expect_near(uint64_t found, uint64_t exact, uint64_t percent_below, uint64_t percent_above)
{
    assert_in_range(found, exact - exact * percent_below / 100, exact + exact * percent_above / 100);
}

static void play(uint64_t seed, size_t keys, int64_t writes, uint64_t percent)
{
    struct holdings *holdings = holdings_new();
    struct holder holders[WRITERS] = {{0}};
    struct version *versions = mem_zalloc((size_t)writes + 1, sizeof(*versions));
    int64_t *newest = mem_zalloc(keys, sizeof(*newest));
    struct rng rng;
    rng_init(&rng, seed);

    for (int64_t revision = 1; revision <= writes; revision++) {
        size_t key = rng_below(&rng, keys),
               writer = rng_chance(&rng, 1, 200) ? 0 : 1 + rng_below(&rng, WRITERS);
        versions[revision] =
            (struct version){writer, 20 + rng_below(&rng, rng_chance(&rng, 1, 100) ? 100000 : 500), 0};
        if (newest[key] != 0) holdings_replace(holdings, key_of(key), revision);
        if (writer != NOBODY) holdings_add(holdings, &holders[writer], key_of(key), versions[revision].size);
        versions[newest[key]].replaced = revision;
        newest[key] = revision;
    }

    int64_t compacted = (int64_t)rng_below(&rng, (uint64_t)writes / 2);
    holdings_compact(holdings, compacted);
    for (size_t writer = 0; writer < WRITERS; writer++) {
        uint64_t live = 0, count = 0, history = 0, all_history = 0, off = writer == 0 ? 0 : percent;
        for (const struct version *version = versions + 1; version <= versions + writes; version++) {
            if (version->writer != writer) continue;
            *(version->replaced == 0 ? &live : &all_history) += version->size;
            count += version->replaced == 0;
            history += version->replaced > compacted ? version->size : 0;
        }
        const struct gauges sum = holdings_sum(&holders[writer], BYTES_EMPTY);
        expect_near(sum.of[LOAD_LIVE_BYTES], live, off, off);
        expect_near(sum.of[LOAD_KEYS], count, off, off);
        expect_near(sum.of[LOAD_HISTORY_BYTES], history, 100, off);
        assert_true(sum.of[LOAD_HISTORY_BYTES] + all_history / 8 >= history);
    }

    holdings_forget(holdings, &holders[1]);
    for (size_t key = 0; key < keys; key++) holdings_replace(holdings, key_of(key), writes + 1);
    assert_int_equal(holdings_sum(&holders[2], BYTES_EMPTY).of[LOAD_LIVE_BYTES], 0);
    holdings_compact(holdings, writes + 1);
    for (size_t writer = 0; writer < WRITERS; writer++) assert_null(holders[writer].holdings);
    holdings_free(holdings);
    free(versions);
    free(newest);
}

static void few_keys_are_counted_exactly(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 10; seed++) play(seed, 2000, 10000, 0);
}

static void many_keys_are_sampled_and_a_small_writer_stays_exact(void **state)
{
    (void)state;
    play(1, 500000, 800000, 5);
}

static void countless_prefixes_count_under_a_shorter_one(void **state)
{
    enum { JOBS = 5000 };
    struct holdings *holdings = holdings_new();
    struct holder holder = {0};
    char key[32];
    (void)state;
    for (int job = 0; job < JOBS; job++) {
        snprintf(key, sizeof(key), "/jobs/%d/state", job);
        holdings_add(holdings, &holder, bytes_from_string(key), 10);
    }
    assert_in_range(HASH_COUNT(holder.holdings), 1, KIND_ROWS_PER_CLIENT);
    assert_int_equal(holdings_sum(&holder, BYTES_LITERAL("/jobs/")).of[LOAD_KEYS], JOBS);
    holdings_free(holdings);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(few_keys_are_counted_exactly),
        cmocka_unit_test(many_keys_are_sampled_and_a_small_writer_stays_exact),
        cmocka_unit_test(countless_prefixes_count_under_a_shorter_one),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
