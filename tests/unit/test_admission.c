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

enum { MEMORY = 96 << 20 };

/* Whether a write is admitted when it arrives. If not, it waits. */
static bool arrives(struct admission *admission, struct admission_ticket *ticket, uint64_t connection)
{
    return admission_admit_at_once(admission, ticket) ||
           admission_queue(admission, ticket, (struct admission_flow){{0, connection}});
}

static void while_the_database_hangs_larger_writes_leave_memory_for_smaller_ones(void **state)
{
    static const uint32_t sizes[] = {100000, 2000, 100};
    struct admission *admission = admission_new(limits);
    uint64_t uncommitted = 0;
    (void)state;
    for (size_t i = 0; i < sizeof(sizes) / sizeof(sizes[0]); i++) {
        struct admission_ticket ticket = {.work = WORK, .bytes = sizes[i]};
        uint64_t admitted = 0;
        for (; arrives(admission, &ticket, i); admitted++) {
            uncommitted += sizes[i];
            assert_true(uncommitted < MEMORY);
            admission_set_uncommitted(admission, uncommitted, MEMORY);
        }
        admission_withdraw(admission, &ticket);
        assert_true(admitted > 500);
    }
    admission_free(admission);
}

static void a_small_write_waits_only_for_its_turn_and_not_for_the_database(void **state)
{
    struct admission *admission = admission_new(limits);
    struct admission_ticket large = {.work = 5 * WORK, .bytes = 250000}, next = large;
    struct admission_ticket small[20];
    (void)state;
    admission_set_uncommitted(admission, MEMORY / 2, MEMORY);
    assert_true(arrives(admission, &large, 1));
    admission_proposed(admission, &large, 1);
    assert_false(arrives(admission, &next, 1));
    struct admission_ticket express = {.work = 5 * WORK, .bytes = 100};
    assert_true(arrives(admission, &express, 3));
    admission_proposed(admission, &express, 2);
    for (size_t i = 0; i < 20; i++) {
        small[i] = (struct admission_ticket){.work = WORK, .bytes = 100};
        assert_false(arrives(admission, &small[i], 2));
    }

    admission_settled(admission, 1);
    admission_set_uncommitted(admission, MEMORY / 4 * 3, MEMORY);
    for (size_t i = 0; i < 20; i++) {
        assert_ptr_equal(admission_first(admission), &small[i]);
        assert_true(admission_admit_first(admission));
    }
    assert_null(admission_first(admission));
    assert_int_equal(admission_held_back(admission), 1);

    admission_set_uncommitted(admission, 0, MEMORY);
    assert_ptr_equal(admission_first(admission), &next);
    assert_true(admission_admit_first(admission));
    admission_free(admission);
}

static void a_lagging_database_does_not_slow_small_writes(void **state)
{
    struct admission *admission = admission_new(limits);
    struct admission_ticket small = {.work = WORK, .bytes = 100};
    uint64_t admitted = 0;
    (void)state;
    admission_set_uncommitted(admission, MEMORY / 4 * 3, MEMORY);
    while (admission_admit_at_once(admission, &small)) admission_proposed(admission, &small, admitted++);
    assert_int_equal(admitted, limits.backlog / WORK);
    admission_free(admission);
}

/* Each of their clients sends the next write when the last is applied, so some are always in flight. */
static void small_writes_that_pass_the_queue_do_not_shut_out_a_large_one(void **state)
{
    enum { CLIENTS = 30, SMALL_WORK = 10 * MICROSECOND };
    struct admission *admission = admission_new(limits);
    struct admission_ticket large = {.work = 2 * WORK, .bytes = 100000},
                            next = {.work = 4 * WORK, .bytes = 200000};
    (void)state;
    admission_set_uncommitted(admission, MEMORY / 2, MEMORY);
    assert_true(arrives(admission, &large, CLIENTS));
    admission_proposed(admission, &large, 1);
    assert_false(arrives(admission, &next, CLIENTS));

    bool is_admitted = false;
    for (uint64_t id = 2; id < 100 * CLIENTS && !is_admitted; id++) {
        struct admission_ticket small = {.work = SMALL_WORK, .bytes = 100};
        if (arrives(admission, &small, id % CLIENTS))
            admission_proposed(admission, &small, id);
        else
            admission_withdraw(admission, &small);
        if (id > CLIENTS) admission_settled(admission, id - CLIENTS);
        is_admitted = admission_first(admission) == &next && admission_admit_first(admission);
    }
    assert_true(is_admitted);
    admission_free(admission);
}

static void each_commit_releases_a_few_writes_and_each_client_gets_its_turn(void **state)
{
    enum { FLOODS = 8, COMMITS_MAX = 20 };
    struct admission *admission = admission_new(limits);
    struct admission_ticket floods[FLOODS], largest = {.work = 30 * WORK, .bytes = 1500000}, *ticket;
    (void)state;
    admission_set_uncommitted(admission, MEMORY / 2, MEMORY);
    assert_false(arrives(admission, &largest, FLOODS));
    for (size_t i = 0; i < FLOODS; i++) {
        floods[i] = (struct admission_ticket){.work = 20 * WORK, .bytes = 1000000};
        assert_false(arrives(admission, &floods[i], i));
    }
    for (int commits = 0; fair_item_waits(&largest.item); commits++) {
        assert_true(commits < COMMITS_MAX);
        admission_committed(admission);
        assert_true(admission_held_back(admission) > FLOODS / 2);
        while ((ticket = admission_first(admission)) != NULL) {
            assert_true(admission_admit_first(admission));
            if (ticket == &largest) continue;
            *ticket = (struct admission_ticket){.work = ticket->work, .bytes = ticket->bytes};
            assert_false(arrives(admission, ticket, (uint64_t)(ticket - floods)));
        }
    }
    for (size_t i = 0; i < FLOODS; i++) admission_withdraw(admission, &floods[i]);
    admission_free(admission);
}

static void a_write_that_needs_no_further_commit_passes_those_that_do(void **state)
{
    enum { LARGE = 5 };
    struct admission *admission = admission_new(limits);
    struct admission_ticket large[LARGE], small = {.work = WORK, .bytes = 10000};
    (void)state;
    admission_set_uncommitted(admission, MEMORY / 4 * 3, MEMORY);
    for (size_t i = 0; i < LARGE; i++) {
        large[i] = (struct admission_ticket){.work = 30 * WORK, .bytes = 1500000};
        assert_false(arrives(admission, &large[i], 1));
    }
    assert_false(arrives(admission, &small, 1));

    admission_set_uncommitted(admission, MEMORY / 2, MEMORY);
    admission_committed(admission);
    assert_ptr_equal(admission_first(admission), &small);
    assert_true(admission_admit_first(admission));
    assert_true(large[LARGE - 1].is_held_back);
    for (size_t i = 0; i < LARGE; i++) admission_withdraw(admission, &large[i]);
    admission_free(admission);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(at_any_distance_a_flood_gets_a_good_part_of_what_the_member_can_do),
        cmocka_unit_test(a_busy_member_admits_no_more_than_the_backlog),
        cmocka_unit_test(a_huge_write_does_not_shut_out_small_ones),
        cmocka_unit_test(while_the_database_hangs_larger_writes_leave_memory_for_smaller_ones),
        cmocka_unit_test(a_small_write_waits_only_for_its_turn_and_not_for_the_database),
        cmocka_unit_test(a_lagging_database_does_not_slow_small_writes),
        cmocka_unit_test(small_writes_that_pass_the_queue_do_not_shut_out_a_large_one),
        cmocka_unit_test(each_commit_releases_a_few_writes_and_each_client_gets_its_turn),
        cmocka_unit_test(a_write_that_needs_no_further_commit_passes_those_that_do),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
