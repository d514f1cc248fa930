/* Members take turns at work that only one may do at a time. Tests each rule, and many rounds of a cluster
 * that loses messages, members and leaders. Whole members do the same in tests/sim/housekeeping.h. */
#include "base/container.h"
#include "base/duration.h"
#include "base/rng.h"
#include "cluster/maintainer.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

enum { LEADER = 3 };

static struct schedule_answer wants(uint64_t member, uint64_t free_bytes)
{
    return (struct schedule_answer){.member_id = member,
                                    .reply = SCHEDULE_ANSWERED,
                                    .free_bytes = free_bytes,
                                    .backup_age = -1};
}

static struct schedule_answer backs_up(uint64_t member, int64_t age)
{
    return (struct schedule_answer){.member_id = member,
                                    .reply = SCHEDULE_ANSWERED,
                                    .backup_interval = 100,
                                    .backup_age = age};
}

/* What the leader decides after these answers. */
static struct schedule_question after(struct schedule_leader *leader, const struct schedule_answer *answers,
                                      size_t count)
{
    struct schedule_question question = schedule_ask(leader, 1);
    assert_true(question.defragment == 0 && question.backup == 0);
    bool is_order = schedule_choose(leader, LEADER, answers, count, &question);
    assert_int_equal(is_order, question.defragment != 0 || question.backup != 0);
    return question;
}

static void followers_defragment_before_the_leader(void **state)
{
    (void)state;
    struct schedule_leader leader = {0};
    struct schedule_answer answers[] = {wants(LEADER, 900), wants(1, 10), wants(2, 20)};
    assert_int_equal(after(&leader, answers, 3).defragment, 2);
    answers[2].is_defragmenting = true;
    assert_int_equal(after(&leader, answers, 3).defragment, 0);
    answers[2] = wants(2, 0);
    assert_int_equal(after(&leader, answers, 3).defragment, 1);
    answers[1] = wants(1, 0);
    assert_int_equal(after(&leader, answers, 3).defragment, LEADER);
}

static void nobody_defragments_while_a_member_is_missing(void **state)
{
    (void)state;
    struct schedule_leader leader = {0};
    struct schedule_answer answers[] = {wants(LEADER, 900),
                                        wants(1, 10),
                                        {.member_id = 2, .reply = SCHEDULE_SILENT}};
    for (int step = 0; step < 100; step++) assert_int_equal(after(&leader, answers, 3).defragment, 0);
    answers[2].reply =
        SCHEDULE_UNSUPPORTED; /* one member is a real etcd, which does not support the schedule */
    assert_int_equal(after(&leader, answers, 3).defragment, 1);
}

static void the_same_member_keeps_making_backups(void **state)
{
    (void)state;
    struct schedule_leader leader = {0};
    struct schedule_answer answers[] = {backs_up(LEADER, -1), backs_up(1, -1), backs_up(2, 99)};
    assert_int_equal(after(&leader, answers, 3).backup, 0);
    answers[2].backup_age = 100;
    assert_int_equal(after(&leader, answers, 3).backup, 2);
    answers[1].backup_age = 5000;
    assert_int_equal(after(&leader, answers, 3).backup, 2);
    answers[1].is_backing_up = true;
    assert_int_equal(after(&leader, answers, 3).backup, 0);
}

static void another_member_takes_over_the_backups(void **state)
{
    (void)state;
    struct schedule_leader leader = {0};
    struct schedule_answer answers[] = {backs_up(LEADER, -1),
                                        backs_up(1, -1),
                                        {.member_id = 2, .reply = SCHEDULE_SILENT}};
    for (int step = 1; step < SCHEDULE_PATIENCE; step++)
        assert_int_equal(after(&leader, answers, 3).backup, 0);
    assert_int_equal(after(&leader, answers, 3).backup, 1);
}

static void older_questions_are_ignored(void **state)
{
    (void)state;
    struct schedule_member member = {0};
    assert_int_equal(schedule_hear(&member, &(struct schedule_question){.term = 2, .round = 7}),
                     SCHEDULE_NEWEST);
    assert_int_equal(schedule_hear(&member, &(struct schedule_question){.term = 2, .round = 7}),
                     SCHEDULE_AGAIN);
    assert_int_equal(schedule_hear(&member, &(struct schedule_question){.term = 2, .round = 6}),
                     SCHEDULE_OBSOLETE);
    assert_int_equal(schedule_hear(&member, &(struct schedule_question){.term = 3, .round = 1}),
                     SCHEDULE_NEWEST);
    assert_int_equal(schedule_hear(&member, &(struct schedule_question){.term = 2, .round = 9}),
                     SCHEDULE_OBSOLETE);
}

/* ---- a member that hangs ---- */

enum { STEP = 20, INTERVAL = 15 * STEP };

static struct maintainer idle(uint64_t member)
{
    struct maintainer maintainer;
    const struct maintainer_policy policy = {.step = STEP,
                                             .free_percent = 50,
                                             .free_bytes = 1,
                                             .backup_interval = INTERVAL};
    maintainer_init(&maintainer, member, &policy, 0);
    return maintainer;
}

static struct maintainer_view at(int64_t clock)
{
    return (struct maintainer_view){.clock = clock, .time = clock, .size = 100, .in_use = 10};
}

static struct maintainer_work told(struct maintainer *maintainer, int64_t clock,
                                   struct schedule_question question)
{
    struct schedule_answer answer;
    struct maintainer_work work;
    struct maintainer_view view = at(clock);
    assert_true(maintainer_handle_question(maintainer, &view, &question, &answer, &work));
    return work;
}

static void old_orders_expire(void **state)
{
    (void)state;
    struct maintainer maintainer = idle(1);
    struct schedule_question order = {.term = 1, .round = 2, .defragment = 1, .backup = 1};
    assert_false(told(&maintainer, 1000, order).defragment); /* it was given to a former process */
    told(&maintainer, 1001, (struct schedule_question){.term = 1, .round = 3});
    order.round = 4;
    assert_false(told(&maintainer, 1002 + SCHEDULE_ABANDONED * STEP, order).defragment);
    order.round = 5;
    assert_true(told(&maintainer, 1003 + SCHEDULE_ABANDONED * STEP, order).defragment);
    assert_true(maintainer.is_backing_up);
}

static void an_abandoned_backup_stays_abandoned(void **state)
{
    (void)state;
    struct maintainer maintainer = idle(1);
    told(&maintainer, 1000, (struct schedule_question){.term = 1, .round = 1});
    assert_true(
        told(&maintainer, 1001, (struct schedule_question){.term = 1, .round = 2, .backup = 1}).back_up);
    told(&maintainer, 1001 + STEP, (struct schedule_question){.term = 1, .round = 3});
    int64_t deadline = maintainer_backup_deadline(&maintainer);
    assert_int_equal(deadline, 1001 + STEP + SCHEDULE_ABANDONED * STEP);
    told(&maintainer, deadline, (struct schedule_question){.term = 1, .round = 4});
    assert_int_equal(maintainer_backup_deadline(&maintainer), deadline);
}

/* The leader asks every second. Returns for how many seconds a backup keeps its slot. */
static int keeps_slot(int moves_for, int most)
{
    struct maintainer maintainer;
    struct schedule_answer answer;
    struct maintainer_work work;
    struct maintainer_view view = at(SECOND);
    maintainer_init(&maintainer, 1, &(const struct maintainer_policy){.step = SECOND, .backup_interval = 1},
                    0);
    told(&maintainer, view.clock, (struct schedule_question){.term = 1, .round = 1});
    assert_true(told(&maintainer, view.clock, (struct schedule_question){.term = 1, .round = 2, .backup = 1})
                    .back_up);
    for (int second = 1; second < most; second++) {
        view.clock += SECOND;
        if (second <= moves_for) view.backup_progressed_at = view.clock;
        const struct schedule_question question = {.term = 1, .round = 2 + (uint64_t)second, .backup = 1};
        assert_true(maintainer_handle_question(&maintainer, &view, &question, &answer, &work));
        assert_false(work.back_up);
        if (answer.is_backing_up) continue;
        assert_int_equal(answer.backup_interval, 0);
        assert_true(maintainer_backup_deadline(&maintainer) <= view.clock);
        return second;
    }
    return most;
}

static void a_backup_without_progress_loses_its_slot(void **state)
{
    (void)state;
    assert_int_equal(keeps_slot(0, 1000), 11);
    assert_int_equal(keeps_slot(100, 1000), 311);
    assert_int_equal(keeps_slot(1000, 1000), 1000);
}

static void members_with_doubtful_data_make_no_backups(void **state)
{
    (void)state;
    struct maintainer maintainer = idle(1);
    struct schedule_question order = {.term = 1, .backup = 1};
    struct maintainer_view views[] = {at(1000), at(1000), at(1000), at(1000)};
    struct schedule_answer answer;
    struct maintainer_work work;
    views[1].is_behind = views[2].is_corrupt = true;
    for (size_t i = 0; i < 4; i++) {
        order.round++;
        maintainer_handle_question(&maintainer, &views[i], &order, &answer, &work);
        assert_int_equal(work.back_up, i == 3);
    }
    assert_null(maintainer_backup_abandon_reason(&maintainer, &views[3]));
    assert_non_null(maintainer_backup_abandon_reason(&maintainer, &views[2]));
    assert_non_null(maintainer_backup_abandon_reason(&maintainer, &views[3]));
}

static void late_answers_do_not_count(void **state)
{
    (void)state;
    struct maintainer maintainer = idle(LEADER);
    struct maintainer_view view = at(1000);
    struct schedule_question question;
    struct schedule_answer answer = wants(1, 90);
    view.leads = 1;
    assert_false(maintainer_step(&maintainer, &view, &question)); /* a new leader waits */
    assert_true(maintainer_step(&maintainer, &view, &question));
    view.clock += STEP + 1;
    assert_false(maintainer_choose(&maintainer, &view, &answer, 1, &question));
    assert_true(maintainer_step(&maintainer, &view, &question));
    assert_true(maintainer_choose(&maintainer, &view, &answer, 1, &question));
    assert_int_equal(question.defragment, 1);
}

static void a_backup_from_the_future_does_not_prevent_others(void **state)
{
    (void)state;
    struct maintainer maintainer = idle(1);
    struct maintainer_view view = at(1000);
    struct schedule_answer answer;
    struct maintainer_work work;
    maintainer.last_backup = view.time + INTERVAL;
    maintainer_handle_question(&maintainer, &view, &(struct schedule_question){.term = 1, .round = 1},
                               &answer, &work);
    assert_int_equal(answer.backup_age, 0); /* the clock was set back a little */
    maintainer.last_backup++;
    maintainer_handle_question(&maintainer, &view, &(struct schedule_question){.term = 1, .round = 2},
                               &answer, &work);
    assert_int_equal(answer.backup_age, -1);
}

/* ---- a cluster with faults: time goes in ticks, of which STEP lie between two rounds ---- */

enum { MEMBERS = 5, ELECTION = 4, MESSAGES = 400, TICKS = 20000, SEEDS = 60, ROUND_TRIP = 8 };

struct process {
    struct maintainer maintainer;
    struct schedule_question question; /* of the current step */
    struct schedule_answer answers[MEMBERS];
    uint64_t leads_in; /* the term in which it leads; 0: it is a follower */
    int leads_until;   /* when it notices that another member leads */
    int next_step, answers_until, defragments_until, backs_up_until, dead_until, cut_until;
    uint64_t free_bytes;
};

struct message {
    bool is_used, is_answer;
    int arrives, from, to;
    struct schedule_question question;
    struct schedule_answer answer;
};

struct world {
    struct rng rng;
    int now, leader;
    uint64_t term;
    struct process processes[MEMBERS];
    struct message messages[MESSAGES];
    int defragmentations, backups;
};

static void send(struct world *world, struct message message)
{
    if (rng_chance(&world->rng, 1, 50)) return;
    message.is_used = true;
    message.arrives =
        world->now + 1 + (int)rng_below(&world->rng, rng_chance(&world->rng, 1, 20) ? 300 : ROUND_TRIP / 2);
    for (size_t i = 0; i < MESSAGES; i++) {
        if (world->messages[i].is_used) continue;
        world->messages[i] = message;
        return;
    }
}

static struct maintainer_view look(const struct world *world, const struct process *process)
{
    return (struct maintainer_view){.clock = world->now,
                                    .time = world->now,
                                    .leads = process->leads_in,
                                    .size = process->free_bytes};
}

/* Handles a question as a member does. */
static bool hear(struct world *world, int me, const struct schedule_question *question,
                 struct schedule_answer *answer)
{
    struct process *process = &world->processes[me];
    struct maintainer_view view = look(world, process);
    struct maintainer_work work;
    if (!maintainer_handle_question(&process->maintainer, &view, question, answer, &work)) return false;
    if (work.defragment) process->defragments_until = world->now + 1 + (int)rng_below(&world->rng, 10 * STEP);
    if (work.back_up) process->backs_up_until = world->now + 1 + (int)rng_below(&world->rng, 10 * STEP);
    world->defragmentations += work.defragment;
    world->backups += work.back_up;
    return true;
}

static void ask_everybody(struct world *world, int me, const struct schedule_question *question)
{
    struct schedule_answer own;
    for (int i = 0; i < MEMBERS; i++)
        if (i != me) send(world, (struct message){.from = me, .to = i, .question = *question});
    if (hear(world, me, question, &own) && question->round == world->processes[me].question.round)
        world->processes[me].answers[me] = own;
}

static void begin_step(struct world *world, int me)
{
    struct process *process = &world->processes[me];
    struct maintainer_view view = look(world, process);
    process->next_step = world->now + STEP;
    if (!maintainer_step(&process->maintainer, &view, &process->question)) return;
    process->answers_until = world->now + STEP / 2;
    for (int i = 0; i < MEMBERS; i++)
        process->answers[i] =
            (struct schedule_answer){.member_id = (uint64_t)i + 1, .reply = SCHEDULE_SILENT};
    ask_everybody(world, me, &process->question);
}

static void end_question(struct world *world, int me)
{
    struct process *process = &world->processes[me];
    struct maintainer_view view = look(world, process);
    struct schedule_question order;
    process->answers_until = 0;
    if (maintainer_choose(&process->maintainer, &view, process->answers, MEMBERS, &order))
        ask_everybody(world, me, &order);
}

static void deliver(struct world *world, struct message *message)
{
    struct process *to = &world->processes[message->to], *from = &world->processes[message->from];
    message->is_used = false;
    if (to->dead_until > world->now || to->cut_until > world->now || from->cut_until > world->now) return;
    if (message->is_answer) {
        if (message->question.term == to->question.term && message->question.round == to->question.round)
            to->answers[message->from] = message->answer;
        return;
    }
    struct message answer = {.is_answer = true,
                             .from = message->to,
                             .to = message->from,
                             .question = message->question};
    if (hear(world, message->to, &message->question, &answer.answer)) send(world, answer);
}

/* The member loses its state, and its connections their messages. */
static void crash(struct world *world, int victim)
{
    struct process *process = &world->processes[victim];
    int64_t last_backup = process->maintainer.last_backup;
    *process = (struct process){.maintainer = idle((uint64_t)victim + 1),
                                .dead_until = world->now + 1 + (int)rng_below(&world->rng, 8 * STEP),
                                .free_bytes = process->free_bytes};
    process->maintainer.last_backup = last_backup;
    for (size_t i = 0; i < MESSAGES; i++)
        if (world->messages[i].to == victim || world->messages[i].from == victim)
            world->messages[i].is_used = false;
}

/* The previous leader may continue for up to an election timeout. */
static void elect(struct world *world, int winner)
{
    for (int i = 0; i < MEMBERS; i++)
        if (world->processes[i].leads_in != 0 && world->processes[i].leads_until == 0)
            world->processes[i].leads_until = world->now + (int)rng_below(&world->rng, ELECTION);
    struct process *process = &world->processes[winner];
    process->leads_in = ++world->term;
    process->leads_until = 0;
    process->next_step = world->now + STEP;
    world->leader = winner;
}

static void disturb(struct world *world)
{
    int one = (int)rng_below(&world->rng, MEMBERS);
    struct process *process = &world->processes[one];
    if (rng_chance(&world->rng, 1, 300)) crash(world, one);
    if (rng_chance(&world->rng, 1, 300) && process->dead_until <= world->now)
        process->cut_until = world->now + (int)rng_below(&world->rng, 15 * STEP);
    struct process *leader = &world->processes[world->leader];
    bool is_gone = leader->dead_until > world->now || leader->cut_until > world->now || leader->leads_in == 0;
    if ((is_gone || rng_chance(&world->rng, 1, 400)) && process->dead_until <= world->now &&
        process->cut_until <= world->now)
        elect(world, one);
}

static void work(struct world *world, int me)
{
    struct process *process = &world->processes[me];
    if (process->dead_until > world->now) return;
    if (process->leads_until != 0 && process->leads_until <= world->now)
        process->leads_in = 0, process->leads_until = 0;
    if (process->backs_up_until > world->now &&
        world->now >= maintainer_backup_deadline(&process->maintainer)) {
        process->backs_up_until = 0;
        maintainer_backed_up(&process->maintainer, world->now, 0);
    }
    if (process->backs_up_until == world->now)
        maintainer_backed_up(&process->maintainer, world->now, world->now);
    if (process->defragments_until == world->now) {
        process->free_bytes = 0;
        maintainer_defragmented(&process->maintainer, world->now);
    }
    if (rng_chance(&world->rng, 1, 200)) process->free_bytes = 1 + rng_below(&world->rng, 100);
    if (process->answers_until != 0 && process->answers_until <= world->now) end_question(world, me);
    if (process->leads_in != 0 && process->next_step <= world->now) begin_step(world, me);
}

static void check(const struct world *world, uint64_t seed)
{
    int defragmenting = 0, backing_up = 0;
    for (int i = 0; i < MEMBERS; i++) {
        defragmenting += world->processes[i].defragments_until > world->now;
        backing_up += world->processes[i].backs_up_until > world->now;
    }
    if (defragmenting <= 1 && backing_up <= 1) return;
    print_error("seed %llu, tick %d: %d members defragment, %d back up\n", (unsigned long long)seed,
                world->now, defragmenting, backing_up);
    fail();
}

static void two_members_never_work_at_the_same_time(void **state)
{
    (void)state;
    int defragmentations = 0, backups = 0;
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        struct world world = {.leader = 0};
        rng_init(&world.rng, seed);
        for (int i = 0; i < MEMBERS; i++) world.processes[i].maintainer = idle((uint64_t)i + 1);
        for (world.now = 1; world.now < TICKS; world.now++) {
            disturb(&world);
            for (size_t i = 0; i < MESSAGES; i++)
                if (world.messages[i].is_used && world.messages[i].arrives <= world.now)
                    deliver(&world, &world.messages[i]);
            for (int i = 0; i < MEMBERS; i++) work(&world, i);
            check(&world, seed);
        }
        defragmentations += world.defragmentations;
        backups += world.backups;
    }
    /* The test must have covered enough defragmentations. */
    assert_true(defragmentations > SEEDS * 10);
    assert_true(backups > SEEDS * 10);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(followers_defragment_before_the_leader),
        cmocka_unit_test(nobody_defragments_while_a_member_is_missing),
        cmocka_unit_test(the_same_member_keeps_making_backups),
        cmocka_unit_test(another_member_takes_over_the_backups),
        cmocka_unit_test(older_questions_are_ignored),
        cmocka_unit_test(old_orders_expire),
        cmocka_unit_test(an_abandoned_backup_stays_abandoned),
        cmocka_unit_test(a_backup_without_progress_loses_its_slot),
        cmocka_unit_test(members_with_doubtful_data_make_no_backups),
        cmocka_unit_test(late_answers_do_not_count),
        cmocka_unit_test(a_backup_from_the_future_does_not_prevent_others),
        cmocka_unit_test(two_members_never_work_at_the_same_time),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
