/* The fair queue and the memory budget. */
#include "base/budget.h"
#include "base/container.h"
#include "base/memory.h"
#include "base/rng.h"
#include "tests/unit/expect.h"

#include <stdlib.h>

enum { ITEMS = 400, MIB = 1 << 20, LIMIT = 96 * MIB, ACCOUNTS = 20 };

struct item {
    struct fair_item place;
    uint64_t path[2];
    uint32_t cost;
};

static void put(struct fair_queue *queue, struct item *item)
{
    fair_queue_put(queue, &item->place, item->path, 2, item->cost);
}

static struct item *take(struct fair_queue *queue)
{
    return CONTAINER(fair_queue_take(queue), struct item, place);
}

static void empty(struct fair_queue *queue)
{
    while (fair_queue_take(queue) != NULL) continue;
    assert_true(queue->count == 0 && queue->root == NULL && queue->flows == NULL);
}

/* Each client has another number of connections and other costs. Some items are withdrawn and put again. */
static void clients_get_equal_shares(void **state)
{
    enum { CLIENTS = 4, ALL = 4000000 };
    (void)state;
    for (uint64_t seed = 1; seed <= 20; seed++) {
        struct fair_queue queue = {0};
        struct item items[ITEMS];
        uint64_t served[CLIENTS] = {0};
        struct rng rng;
        rng_init(&rng, seed);
        for (size_t i = 0; i < ITEMS; i++) {
            uint64_t client = i % CLIENTS;
            items[i] = (struct item){.path = {client, rng_below(&rng, 1 + 10 * client)},
                                     .cost = 1 + (uint32_t)rng_below(&rng, 100 << (client + seed) % 6)};
            put(&queue, &items[i]);
        }
        for (uint64_t all = 0; all < ALL;) {
            struct item *item = take(&queue), *withdrawn = &items[rng_below(&rng, ITEMS)];
            served[item->path[0]] += item->cost;
            all += item->cost;
            put(&queue, item);
            fair_queue_remove(&queue, &withdrawn->place);
            put(&queue, withdrawn);
        }
        for (size_t i = 0; i < CLIENTS; i++)
            assert_in_range(served[i], ALL / CLIENTS * 0.97, ALL / CLIENTS * 1.03);
        empty(&queue);
    }
}

static void a_cheap_item_passes_expensive_ones_but_not_forever(void **state)
{
    struct fair_queue queue = {0};
    struct item items[ITEMS], cheap = {.path = {0, ITEMS}, .cost = 1};
    (void)state;
    for (size_t i = 0; i < ITEMS; i++) {
        items[i] = (struct item){.path = {0, i}, .cost = 100};
        put(&queue, &items[i]);
    }
    assert_ptr_equal(take(&queue), &items[0]);
    size_t passes = 0;
    for (put(&queue, &cheap); take(&queue) == &cheap; put(&queue, &cheap))
        assert_true(++passes < (size_t)100 * ITEMS);
    assert_true(passes > 0);
    empty(&queue);
}

struct bank {
    struct budget budget;
    struct budget_queue queue;
    struct budget_account accounts[ACCOUNTS]; /* ten for each client */
    struct budget_claim claims[ITEMS];
    size_t count, granted;
};

static int open_bank(void **state)
{
    struct bank *bank = *state = mem_zalloc(1, sizeof(*bank));
    bank->budget.limit = LIMIT;
    for (size_t i = 0; i < ACCOUNTS; i++) budget_open(&bank->accounts[i], &bank->budget, i / 10);
    return 0;
}

static int close_bank(void **state)
{
    struct bank *bank = *state;
    for (size_t i = 0; i < ITEMS; i++) budget_set(&bank->claims[i], 0);
    assert_true(budget_held(&bank->budget) == 0 && bank->budget.all.held == 0);
    assert_true(bank->budget.all.waiting == 0 && bank->queue.count == 0);
    free(bank);
    return 0;
}

static void on_granted(void *bank, struct budget_claim *claim)
{
    assert_null(claim->queue);
    ((struct bank *)bank)->granted++;
}

/* At once, or at the next poll. */
static bool gets(struct bank *bank, size_t account, size_t size)
{
    struct budget_claim *claim = &bank->claims[bank->count++ % ITEMS];
    budget_set(claim, 0);
    claim->account = &bank->accounts[account];
    if (!budget_claim(&bank->queue, claim, size, size % 3)) budget_grant(&bank->queue, on_granted, bank);
    return claim->queue == NULL;
}

static void a_connection_gets_a_third_and_a_client_half(void **state)
{
    struct bank *bank = *state;
    while (gets(bank, 0, MIB)) continue;
    assert_int_equal(budget_held(&bank->budget), LIMIT / 3);
    assert_int_equal(budget_shortage(&bank->accounts[0]), 0);
    for (size_t i = 1; i < 9; i++)
        while (gets(bank, i, MIB)) continue;
    assert_int_equal(budget_held(&bank->budget), LIMIT / 2);
    assert_true(gets(bank, 9, BUDGET_ALLOWANCE - 1));
    assert_true(gets(bank, 10, MIB));
    assert_true(budget_shortage(&bank->accounts[0]) > 0 && budget_shortage(&bank->accounts[10]) == 0);
}

static void a_claim_beyond_the_limit_leaves_room_for_other_connections(void **state)
{
    struct bank *bank = *state;
    assert_true(gets(bank, 0, (size_t)10 * LIMIT));
    assert_false(gets(bank, 0, MIB));
    assert_true(gets(bank, 1, MIB));
    assert_true(gets(bank, 10, MIB));
    bank->granted = 0;
    budget_set(&bank->claims[0], 0);
    budget_grant(&bank->queue, on_granted, bank);
    assert_int_equal(bank->granted, 1);
}

static void no_number_of_large_claims_takes_the_reserve(void **state)
{
    struct bank *bank = *state;
    for (size_t i = 0; i < ACCOUNTS; i++) budget_open(&bank->accounts[i], &bank->budget, i);
    for (size_t i = 1; i < ACCOUNTS; i++) gets(bank, i, i == 1 ? LIMIT / 2 - MIB : LIMIT);
    assert_true(gets(bank, 0, LIMIT / 4));
    assert_false(gets(bank, 0, MIB));
}

static void huge_claims_take_turns_below_the_ceiling(void **state)
{
    struct bank *bank = *state;
    const size_t huge = (size_t)10 * LIMIT;
    bank->budget.largest = huge + huge / 2;
    assert_true(gets(bank, 0, huge));
    assert_false(gets(bank, 10, huge));
    assert_true(budget_shortage(&bank->accounts[0]) > 0);
    assert_true(gets(bank, 1, LIMIT));

    budget_set(&bank->claims[0], 0);
    budget_grant(&bank->queue, on_granted, bank);
    assert_null(bank->claims[1].queue);
    assert_true(budget_covers(&bank->claims[1], huge + LIMIT));
    assert_false(budget_covers(&bank->claims[1], 2 * huge));

    budget_set(&bank->claims[1], 0);
    assert_true(gets(bank, 10, 2 * huge)); /* an estimate that is too high */
}

static void random_claims_stay_within_the_limit(void **state)
{
    struct bank *bank = *state;
    struct rng rng;
    rng_init(&rng, 1);
    for (size_t i = 0; i < 5000; i++) {
        gets(bank, rng_below(&rng, ACCOUNTS), rng_below(&rng, (uint64_t)1 << rng_below(&rng, 24)));
        budget_set(&bank->claims[rng_below(&rng, ITEMS)], 0);
        assert_true(budget_held(&bank->budget) < LIMIT);
    }
    assert_true(bank->granted > 100);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(clients_get_equal_shares),
        cmocka_unit_test(a_cheap_item_passes_expensive_ones_but_not_forever),
        cmocka_unit_test_setup_teardown(a_connection_gets_a_third_and_a_client_half, open_bank, close_bank),
        cmocka_unit_test_setup_teardown(a_claim_beyond_the_limit_leaves_room_for_other_connections, open_bank,
                                        close_bank),
        cmocka_unit_test_setup_teardown(no_number_of_large_claims_takes_the_reserve, open_bank, close_bank),
        cmocka_unit_test_setup_teardown(huge_claims_take_turns_below_the_ceiling, open_bank, close_bank),
        cmocka_unit_test_setup_teardown(random_claims_stay_within_the_limit, open_bank, close_bank),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
