/* Which voters count: "may fail" and ok-to-stop must agree. */
#include "base/array.h"
#include "tools/triage/judge/tolerance.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

static void a_fault_of_the_first_of_three_voters_decides_who_may_stop(void **state)
{
    static const enum fact_kind sound[] = {F_NAME, F_VOTER, F_ANSWERS, F_LINKS_TESTED, F_STORES};
    static const struct {
        enum fact_kind fault;
        int spare;
        enum model_answer itself, another;
    } cases[] = {
        {F_LEADER, 1, MODEL_YES, MODEL_YES},
        {F_BEHIND, 0, MODEL_YES, MODEL_NO},
        {F_CATCHING_UP, 0, MODEL_YES, MODEL_NO},
        {F_FENCED, 0, MODEL_YES, MODEL_NO},
        {F_UNFIT, 0, MODEL_YES, MODEL_NO},
        {F_START_WILL_FAIL, 1, MODEL_NO, MODEL_YES},
        {F_LINKS_UNKNOWN, -1, MODEL_YES, MODEL_NOT_KNOWN},
        {F_LINKS_TESTED, 1, MODEL_NOT_KNOWN, MODEL_NOT_KNOWN}, /* too long ago */
    };
    const struct model_verdict verdict = {.reads = MODEL_YES};
    struct arena *arena = arena_new();
    (void)state;
    for (size_t i = 0; i < ARRAY_COUNT(cases); i++) {
        struct facts *facts = facts_new(arena);
        facts_add(facts, (struct fact){.kind = F_MEMBERS_KNOWN, .subject = FACTS_CLUSTER});
        for (size_t member = 0; member < 3; member++)
            for (size_t k = 0; k < ARRAY_COUNT(sound); k++)
                facts_add(facts, (struct fact){.kind = sound[k], .subject = member});
        facts_add(facts, (struct fact){.kind = cases[i].fault, .value = 60, .others = facts_bit(2)});

        assert_int_equal(tolerance_spare(facts), cases[i].spare);
        assert_int_equal(tolerance_may_stop(facts, &verdict, facts_bit(0), 2, arena).may_stop,
                         cases[i].itself);
        assert_int_equal(tolerance_may_stop(facts, &verdict, facts_bit(1), 2, arena).may_stop,
                         cases[i].another);
    }
    arena_free(arena);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_fault_of_the_first_of_three_voters_decides_who_may_stop),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
