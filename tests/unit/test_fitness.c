/* Walks at random through all legal transitions, and checks what must hold in every combination of states. */
#include "base/rng.h"
#include "node/fitness.h"
#include "tests/unit/expect.h"

static void check_rights(const struct fitness *fitness)
{
    bool applies = fitness_allows(fitness, MAY_APPLY), serves = fitness_allows(fitness, MAY_SERVE);
    bool is_foreign = fitness_is(fitness, FITNESS_LOG_FOREIGN);
    assert_int_equal(fitness_allows(fitness, MAY_VOTE), fitness_is(fitness, FITNESS_LOG_SOUND));
    bool has_files = fitness_is(fitness, FITNESS_FILES_SOUND);
    assert_int_equal(serves, fitness_cause(fitness) == NODE_FIT && !is_foreign && has_files);
    assert_int_equal(applies, fitness_cause(fitness) < NODE_DAMAGED && !is_foreign);
    if (fitness_allows(fitness, MAY_LEAD)) assert_true(serves && fitness_allows(fitness, MAY_VOTE));
    if (fitness_allows(fitness, MAY_DONATE)) assert_true(fitness_is(fitness, FITNESS_DATA_SOUND));
    if (fitness_allows(fitness, MAY_ARCHIVE)) assert_true(applies);
}

static void every_state_is_reached_and_none_has_contradictory_rights(void **state)
{
    unsigned reached = 0;
    (void)state;
    for (uint64_t seed = 1; seed <= 500; seed++) {
        struct rng rng;
        struct fitness fitness;
        rng_init(&rng, seed);
        fitness_init(&fitness);
        for (int step = 0; step < 100; step++) {
            enum fitness_state next = (enum fitness_state)rng_below(&rng, FITNESS_STATES);
            if (!fitness_can_enter(&fitness, next)) continue;
            fitness_enter(&fitness, next);
            check_rights(&fitness);
            reached |= 1U << next;
        }
    }
    assert_int_equal(reached, (1U << FITNESS_STATES) - 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_state_is_reached_and_none_has_contradictory_rights)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
