/* ok-to-stop and its reservation, with hosts that see each member well, badly or not at all: no yes without knowing. */
#include "base/duration.h"
#include "base/rng.h"
#include "shell/commands/stop_turn.h"
#include "tools/triage/judge/tolerance.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

enum { MEMBERS_MOST = 5, SEEDS = 60000 };

/* What is true of a member. */
struct process {
    enum { SERVES, IS_CUT_OFF, IS_DOWN, CONDITIONS } condition;
    int64_t started;
    bool disk_hangs; /* which shows only in that it is not seen to store */
};

/* What a host learns of a member that serves. Of any other, it has at most what is stale. */
enum sight { BY_METRICS, BY_RELAYED_REPORT, WITHOUT_START, STALE, NOTHING, SIGHTS };

struct cluster {
    struct rng rng;
    size_t size;
    struct process processes[MEMBERS_MOST];
    struct arena *arena;
};

static Cetcdpb__Report *report_of(int64_t started, struct arena *arena)
{
    Cetcdpb__Report *report = arena_alloc(arena, sizeof(*report));
    cetcdpb__report__init(report);
    report->started = started;
    report->is_serving = true;
    return report;
}

static void see_member(struct cluster *cluster, size_t index, struct model_member *member,
                       struct facts *facts)
{
    const struct process *process = &cluster->processes[index];
    enum sight sight = (enum sight)rng_below(&cluster->rng, SIGHTS);
    if (process->condition != SERVES && sight < STALE) sight = NOTHING;
    member->id = index + 1;
    member->listed = true;
    member->start_count = 0;
    member->report = member->last_report = NULL;
    member->is_up = sight == BY_METRICS || sight == WITHOUT_START;
    member->has_metrics = sight == BY_METRICS;

    if (sight == BY_METRICS || sight == STALE) {
        member->starts[0] = (double)process->started + (sight == STALE ? -100 : 0.7);
        member->start_count = 1;
    }
    if (sight == BY_RELAYED_REPORT)
        member->report = member->last_report = report_of(process->started, cluster->arena);
    if (sight == STALE) member->last_report = report_of(process->started - 100, cluster->arena);

    const bool holds[FACT_KINDS] = {
        [F_NAME] = true,
        [F_VOTER] = true,
        [F_ANSWERS] = member->is_up,
        [F_LINKS_TESTED] = sight == BY_METRICS || sight == BY_RELAYED_REPORT,
        [F_CONNECTED] = process->condition == SERVES,
        [F_STORES] = !process->disk_hangs && rng_chance(&cluster->rng, 9, 10),
        [F_DEAD] = process->condition != SERVES,
        [F_REFUSES] = process->condition == IS_DOWN && rng_chance(&cluster->rng, 1, 2),
    };
    for (enum fact_kind kind = F_NONE + 1; kind < FACT_KINDS; kind++)
        if (holds[kind]) facts_add(facts, (struct fact){.kind = kind, .subject = index});
}

/* Examines the cluster for a host that wants to stop a member. Returns whether the quorum can spare it. */
static bool examine(struct cluster *cluster, size_t stopped, struct stop_turn *turn)
{
    /* They are used again, because clearing their megabyte would be most of the test's work. */
    static struct model reused_model;
    static struct model_member reused_members[MEMBERS_MOST];
    struct model *model = &reused_model;
    model->member_count = cluster->size;
    struct facts *facts = facts_new(cluster->arena);
    facts_add(facts, (struct fact){.kind = F_MEMBERS_KNOWN, .subject = FACTS_CLUSTER});
    size_t left = 0;
    for (size_t i = 0; i < cluster->size; i++) {
        model->members[i] = &reused_members[i];
        see_member(cluster, i, model->members[i], facts);
        left +=
            i != stopped && cluster->processes[i].condition == SERVES && !cluster->processes[i].disk_hangs;
    }
    model->facts = facts;

    const struct model_verdict verdict = {.reads =
                                              rng_chance(&cluster->rng, 9, 10) ? MODEL_YES : MODEL_NOT_KNOWN};
    struct tolerance_answer answer =
        tolerance_may_stop(facts, &verdict, facts_bit(stopped), 2, cluster->arena);
    *turn = (struct stop_turn){.model = model, .stopped = facts_bit(stopped), .sound = answer.remaining};
    if (answer.may_stop != MODEL_YES) return false;
    assert_true(verdict.reads == MODEL_YES && 2 * left > cluster->size);
    return true;
}

/* The first member reserves, and then perhaps restarts. Returns whether the second one gets a yes. */
static bool ask_twice(struct cluster *cluster)
{
    struct stop_turn first, second;
    if (!examine(cluster, 0, &first)) return false;
    struct bytes value = stop_turn_value(&first, cluster->arena);

    struct process *holder = &cluster->processes[0];
    bool restarts = rng_chance(&cluster->rng, 1, 2);
    if (restarts) holder->started += 60;
    holder->disk_hangs = rng_chance(&cluster->rng, 1, 6);
    if (restarts || holder->condition == IS_CUT_OFF)
        holder->condition = rng_chance(&cluster->rng, 2, 3) ? SERVES : IS_CUT_OFF;

    if (!examine(cluster, 1, &second) || !call_succeeds(stop_turn_check(&second, value, cluster->arena)))
        return false;
    assert_true(restarts && holder->condition == SERVES && !holder->disk_hangs);
    return true;
}

static void a_second_yes_needs_a_known_restart_and_a_known_quorum(void **state)
{
    unsigned yeses = 0;
    (void)state;
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        struct cluster cluster = {.size = 3 + seed % 3, .arena = arena_new()};
        rng_init(&cluster.rng, seed);
        for (size_t i = 0; i < cluster.size; i++) {
            bool is_well = rng_chance(&cluster.rng, 2, 3);
            cluster.processes[i].condition = is_well ? SERVES : (unsigned)rng_below(&cluster.rng, CONDITIONS);
            cluster.processes[i].started = 1000;
            cluster.processes[i].disk_hangs = rng_chance(&cluster.rng, 1, 6);
        }
        yeses += ask_twice(&cluster);
        arena_free(cluster.arena);
    }
    assert_true(yeses > 20);
}

static void a_reservation_that_is_not_understood_holds(void **state)
{
    struct arena *arena = arena_new();
    const struct stop_turn turn = {.model = arena_zalloc(arena, sizeof(struct model))};
    (void)state;
    assert_null(stop_turn_check(&turn, BYTES_LITERAL("abc 0\n"), arena)); /* it has left the cluster */
    assert_false(call_succeeds(stop_turn_check(&turn, BYTES_LITERAL("abc\n"), arena)));
    assert_false(call_succeeds(stop_turn_check(&turn, BYTES_LITERAL("{}"), arena)));
    arena_free(arena);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_second_yes_needs_a_known_restart_and_a_known_quorum),
        cmocka_unit_test(a_reservation_that_is_not_understood_holds),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
