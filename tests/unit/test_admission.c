/* A flood of writes at a model of a member, whose latency and speed are known. */
#include "base/duration.h"
#include "base/number.h"
#include "base/rng.h"
#include "node/admission.h"
#include "tests/unit/expect.h"

#define STEP (20 * MICROSECOND)
#define RUN  (3 * SECOND)

enum { WORK = 100 * MICROSECOND, RING = 1024 };

static const struct admission_limits limits = {.backlog = 4 * MILLISECOND, .in_flight = 40 * MILLISECOND};

struct outcome {
    int64_t applied;
    int64_t longest_wait; /* from the commit to the apply, in the run's last second */
};

/* A write is committed `latency` after it was admitted. Applying it takes `slowdown` times its work. */
static struct outcome flood(int64_t latency, int64_t slowdown)
{
    struct admission *admission = admission_new(limits);
    struct admission_ticket ticket = {.work = WORK};
    struct outcome outcome = {0};
    int64_t committed_at[RING] = {0}, proposed = 0;
    for (int64_t now = 0; now < RUN;) {
        while (admission_admit_at_once(admission, &ticket)) {
            committed_at[proposed % RING] = now + latency;
            admission_proposed(admission, &ticket, (uint64_t)proposed++);
        }

        int64_t wait = now - committed_at[outcome.applied % RING];
        if (wait < 0) {
            admission_idled(admission, STEP);
            now += STEP;
            continue;
        }
        if (now > RUN - SECOND) outcome.longest_wait = max_int64(outcome.longest_wait, wait);
        admission_settled(admission, (uint64_t)outcome.applied++);
        now += slowdown * WORK;
    }
    admission_free(admission);
    return outcome;
}

static void at_any_distance_a_flood_gets_a_good_part_of_what_the_member_can_do(void **state)
{
    struct rng rng;
    (void)state;
    rng_init(&rng, 1);
    for (int i = 0; i < 50; i++) {
        int64_t latency = 1 + (int64_t)rng_below(&rng, 200 * MILLISECOND),
                slowdown = 1 + (int64_t)rng_below(&rng, 8);
        int64_t possible = min_int64(RUN / slowdown, RUN / latency * limits.in_flight) / WORK;
        assert_in_range(flood(latency, slowdown).applied, possible * 4 / 10, possible + RING);
    }
}

static void a_busy_member_admits_no_more_than_the_backlog(void **state)
{
    (void)state;
    for (int64_t slowdown = 1; slowdown <= 32; slowdown *= 2)
        assert_in_range(flood(2 * MILLISECOND, slowdown).longest_wait, 0, slowdown * limits.backlog);
}

static void a_huge_write_does_not_shut_out_small_ones(void **state)
{
    struct admission *admission = admission_new(limits);
    struct admission_ticket huge = {.work = SECOND}, small = {.work = WORK};
    (void)state;
    assert_true(admission_admit_at_once(admission, &huge));
    admission_proposed(admission, &huge, 1);
    assert_false(admission_admit_at_once(admission, &huge));
    assert_true(admission_admit_at_once(admission, &small));
    admission_free(admission);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(at_any_distance_a_flood_gets_a_good_part_of_what_the_member_can_do),
        cmocka_unit_test(a_busy_member_admits_no_more_than_the_backlog),
        cmocka_unit_test(a_huge_write_does_not_shut_out_small_ones),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
