/* A property has its tick only if it was checked. Arguments: the first seed, and the number of runs. */
#include "base/array.h"
#include "base/duration.h"
#include "base/rng.h"
#include "tests/unit/lab_fixture.h"
#include "tests/unit/property_oracle.h"
#include "tui/lab/frame/narration.h"
#include "tui/lab/stage/call_history.h"

#include <stdio.h>
#include <stdlib.h>

static uint64_t first_seed = 1, runs = 400;

/* ---- examples ---- */

/* `marks` has a character for each property: + it holds, x it is broken, ? it cannot be judged. */
static void assert_marks(const char *run, const char *marks)
{
    char shown[LAB_SAFETY_PROPERTIES + 1] = "";
    struct session *session = BEGIN("seed 1");
    must(session_read(session, run));

    for (enum lab_property i = 0; i < LAB_SAFETY_PROPERTIES; i++) {
        const struct lab_violation *found = &session_frame(session)->violations[i];
        shown[i] = (char)(found->is_broken ? 'x' : found->doubt != LAB_NO_DOUBT ? '?' : '+');
        assert_int_equal(lab_violation_text(session_frame(session), i).text[0] == 0, shown[i] == '+');
    }
    if (strcmp(shown, marks) != 0) fail_msg("%s\nshows %s, not %s", run, shown, marks);
    session_free(session);
}

#define DEPOSE_S1 "run 500ms\ncut S1\ntimeout S3\nrun 200ms\n"

static void a_stale_read_of_a_typed_or_incremented_value_is_noticed(void **state)
{
    (void)state;
    assert_marks("figure 6\nrule confirm-read off\n" DEPOSE_S1 "put x=9 S3\nrun 300ms\nget x S1\nrun 9ms",
                 "+++++x");
    assert_marks("figure 6\nrule confirm-read off\n" DEPOSE_S1 "get x S1\nrun 9ms", "++++++");
    assert_marks("logs 1:x=1 leader term 1 commit 1 / 1 2:x=2 leader commit 2 / 1 2\nrule confirm-read "
                 "off\nget x S1\nrun 2ms",
                 "+++++x");
    assert_marks("S1 leader\nrule confirm-read off\nincr\n" DEPOSE_S1 "incr S3\nrun 300ms\nget x S1\nrun 9ms",
                 "+++++x");
}

static void a_request_that_waits_while_a_state_is_typed_is_still_checked(void **state)
{
    (void)state;
    assert_marks("S1 leader\nincr\nrun 5ms\nS3 down\nrun 1s\nget\nrun 1s", "++++++");
    assert_marks("S1 leader\nrule confirm-read off\n" DEPOSE_S1
                 "put x=9 S3\nS2 vote S3\nrun 1s\nget x S1\nrun 9ms",
                 "+++++x");
}

static void what_a_typed_state_proves_about_its_past_counts(void **state)
{
    (void)state;
    assert_marks("logs 1 2 commit 2 / 1 3 leader / 1", "??+x++");
    assert_marks("logs 1 2 commit 2 / 1 3 / 1", "??+x++");
    assert_marks("logs 1 term 1 down / - term 1 vote S1 / - term 0\nspoil S2 vote\ntimeout S3\nrun 1s",
                 "x+++++");
    assert_marks("figure 8c\ncrash S1\nrestart S5\ntimeout S5\nrun 100ms\ntimeout S5\nuntil settled",
                 "++++++");
}

static void what_cannot_be_judged_has_no_tick(void **state)
{
    (void)state;
    assert_marks("logs 1 leader term 2 / 1 2 / 1", "??+?++");
    assert_marks("logs 1 2 leader term 3 / 1 2 / 1\nrule up-to-date off\ntimeout S3\nrun 1s", "+++?++");
    assert_marks("logs 1 / 1 / 1\nspoil S1 term\nspoil S2 term\ntimeout S1\nrun 1s", "?+++++");
    assert_marks("raft off\nput x=1 S1\nrun 1s", "????++");
    assert_marks("figure 6\ncut S3\nput x=9\nrun 1s\nget x S3 serializable\nrun 9ms", "+++++?");
    assert_marks("figure 6\nput x=9\nrun 1s\nget x S3 serializable\nrun 9ms", "++++++");
}

/* ---- histories of calls ---- */

static size_t begin_call(struct call_history *history, enum call_operation operation, int value)
{
    return call_history_begin(history, (struct call_request){operation, 0, "x", LAB_NUMBER(value)});
}

static void a_history_is_judged_as_by_trying_all_orders(void **state)
{
    static const enum call_operation operations[] = {
        [ORACLE_PUT] = CALL_PUT, [ORACLE_INCREMENT] = CALL_INCREMENT, [ORACLE_GET] = CALL_GET};
    enum { CALLS = 8 };
    unsigned linearizable = 0;
    (void)state;

    for (uint64_t seed = first_seed; seed < first_seed + 50 * runs; seed++) {
        struct rng rng;
        struct call_history history = {.count = 0};
        struct oracle_call calls[CALLS];
        rng_init(&rng, seed);

        for (int now = 1; history.count < CALLS || rng_chance(&rng, 9, 10); now++) {
            size_t number = (size_t)rng_below(&rng, history.count + 2);
            if (number < history.count && calls[number].ended == ORACLE_NEVER) {
                calls[number].ended = now;
                call_history_end(&history, number, LAB_NUMBER(calls[number].value));
            } else if (number >= history.count && history.count < CALLS) {
                struct oracle_call *call = &calls[history.count];
                *call =
                    (struct oracle_call){rng_below(&rng, 3), 1 + (int)rng_below(&rng, 3), now, ORACLE_NEVER};
                if (call->kind == ORACLE_INCREMENT && seed % 2 == 0) call->kind = ORACLE_PUT;
                begin_call(&history, operations[call->kind], call->value);
            }
        }

        bool has_order = oracle_is_linearizable(calls, CALLS);
        if (call_history_judge(&history, "x", false) !=
            (has_order ? CALLS_LINEARIZABLE : CALLS_NOT_LINEARIZABLE))
            fail_msg("seed %s", LAB_NUMBER(seed));
        linearizable += has_order;
        call_history_deinit(&history);
    }
    assert_in_range(linearizable, 5 * runs, 45 * runs);
}

/* A hundred overlapping puts and gets, and then a read of a value that was overwritten. */
static enum call_judgement judge_crowd(bool has_increment)
{
    enum { PAIRS = 100 };
    struct call_history history = {.count = 0};
    for (int i = 0; i < 2 * PAIRS; i++) begin_call(&history, i % 2 == 0 ? CALL_PUT : CALL_GET, i / 2);
    for (size_t i = 0; i < history.count; i++) call_history_end(&history, i, LAB_NUMBER(i / 2));
    if (has_increment) begin_call(&history, CALL_INCREMENT, 0);
    call_history_end(&history, begin_call(&history, CALL_PUT, PAIRS), NULL);
    call_history_end(&history, begin_call(&history, CALL_GET, 0), "7");

    enum call_judgement judgement = call_history_judge(&history, "x", false);
    call_history_deinit(&history);
    return judgement;
}

static void many_overlapping_calls_are_judged_or_given_up(void **state)
{
    (void)state;
    assert_int_equal(judge_crowd(false), CALLS_NOT_LINEARIZABLE);
    assert_int_equal(judge_crowd(true), CALLS_TOO_MANY_ORDERS);
}

/* ---- random typed states and runs ---- */

static struct {
    uint64_t seed;
    struct rng rng;
    struct session *session;
    struct property_oracle oracle;
    unsigned requests;
    unsigned crosses[LAB_SAFETY_PROPERTIES], doubts; /* in how many runs */
} run;

static unsigned draw(uint64_t count)
{
    return (unsigned)rng_below(&run.rng, count);
}

static void compare_with_oracle(void)
{
    const struct lab_frame *frame = session_frame(run.session);
    const bool *is_broken = run.oracle.is_broken;
    oracle_watch(&run.oracle, frame);

    for (enum lab_property i = 0; i < LAB_SAFETY_PROPERTIES; i++) {
        /* Once an index and a term no longer name one entry, §5.3 does not say what is committed. */
        if (i == LAB_COMPLETENESS && (is_broken[LAB_ELECTION_SAFETY] || is_broken[LAB_LOG_MATCHING]))
            continue;
        const struct lab_violation *shown = &frame->violations[i];
        if (shown->is_broken == is_broken[i] || (shown->doubt != LAB_NO_DOUBT && frame->was_corrupted))
            continue;

        struct buf text = {0};
        history_write(session_history(run.session), frame->event, &text);
        printf("%s", buf_string(&text));
        fail_msg("seed %s: %s is %s", LAB_NUMBER(run.seed), lab_properties[i].name,
                 is_broken[i] ? "broken" : "whole");
    }
}

/* An action that makes no sense fails, and changes nothing. */
static void act(const char *line)
{
    error_free(session_do(run.session, line));
    compare_with_oracle();
}

static void let_pass(int64_t time)
{
    const struct lab_frame *frame = session_frame(run.session);
    for (int64_t end = frame->now + time; frame->now < end;) act(LAB_GO_TO(frame->event + 1));
}

static void make_move(bool is_typed)
{
    enum { REQUESTS_MAX = 7 };
    const struct lab_frame *frame = session_frame(run.session);
    unsigned member = draw(frame->members), kind = draw(is_typed ? 13 : 10);
    const char *name = lab_name((int)member);

    if (frame->member[member].life == LAB_DOWN) {
        act(lab_printf("restart %s", name).text);
    } else if (kind < 6 && frame->member[member].role == RAFT_LEADER) {
        const char *request = !is_typed || kind < 2 ? "put x=" : kind == 2 ? "incr x" : "get x";
        unsigned value = is_typed ? 1 + draw(5) : 1 + run.requests;
        if (run.requests++ < REQUESTS_MAX)
            act(lab_printf("%s%s %s", request, request[0] == 'p' ? LAB_NUMBER(value) : "", name).text);
    } else if (kind < 3) {
        act(lab_printf("timeout %s", name).text);
    } else if (kind < 10) {
        const char *const moves[] = {"heal", "heal", "cut", "cut", "cut", "crash", "slow 300ms"};
        const char *move = moves[draw(ARRAY_COUNT(moves))];
        act(lab_printf("%s %s", move, move[0] == 'h' ? "" : name).text);
    } else if (run.seed % 4 == 0 && kind == 10) {
        const char *const losses[] = {"vote", "term", "log 1"};
        act(lab_printf("spoil %s %s", name, losses[draw(ARRAY_COUNT(losses))]).text);
    }
    let_pass((draw(2) == 0 ? draw(30) : draw(120)) * MILLISECOND);
}

/* Begins a new run with the present state, typed as a student would copy it. */
static void retype(void)
{
    const struct lab_frame *frame = session_frame(run.session);
    struct buf line = {0};
    for (size_t i = 0; i < frame->members; i++) {
        const struct lab_member *member = &frame->member[i];
        buf_printf(&line, "%s%s", i == 0 ? "logs" : " /", member->last == 0 ? " -" : "");
        for (uint64_t k = 0; k < member->last; k++)
            buf_printf(&line, " %s:%s", LAB_NUMBER(member->entries[k].term), member->entries[k].text);
        buf_printf(&line, " term %s vote %s", LAB_NUMBER(member->term),
                   member->vote == LAB_NOBODY ? "none" : lab_name(member->vote));
        if (member->life == LAB_DOWN)
            buf_printf(&line, " down");
        else
            buf_printf(&line, " commit %s%s", LAB_NUMBER(member->commit),
                       member->role == RAFT_LEADER ? " leader" : "");
    }
    must(session_do(run.session, buf_string(&line)));
    buf_deinit(&line);
    oracle_retype(&run.oracle, frame);
}

/* Correct members make a state. It is typed, and then members with mistakes go on from it. */
static void play_run(void)
{
    memset(&run.oracle, 0, sizeof(run.oracle));
    rng_init(&run.rng, run.seed);
    must(session_read(run.session,
                      lab_printf("reset\nbehaviour paper\nmembers %u\nseed %u\ntimers off\none-by-one %s",
                                 3 + draw(3), draw(1000), draw(2) == 0 ? "on" : "off")
                          .text));
    run.requests = 0;
    for (unsigned moves = draw(40); moves > 0; moves--) make_move(false);

    retype();
    run.requests = 0;

    /* The oracle sees only answers, so no increment may be applied twice, even if it gets into a log twice. */
    act("serials on");
    for (enum lab_rule rule = 0; rule < LAB_RULES && run.seed % 8 != 1; rule++)
        if (rule != LAB_RULE_DUPLICATE_CHECK && draw(rule < LAB_COMMON_RULES ? 4 : 12) == 0)
            act(lab_printf("rule %s off", lab_rule_name(rule)).text);
    for (int moves = 0; moves < 40; moves++) make_move(true);
}

static void an_independent_checker_agrees_with_every_tick_and_cross(void **state)
{
    (void)state;
    run.session = BEGIN("seed 1");
    for (run.seed = first_seed; run.seed < first_seed + runs; run.seed++) {
        play_run();
        bool has_doubt = false;
        for (enum lab_property i = 0; i < LAB_SAFETY_PROPERTIES; i++) {
            run.crosses[i] += session_frame(run.session)->violations[i].is_broken;
            has_doubt |= session_frame(run.session)->violations[i].doubt != LAB_NO_DOUBT;
        }
        run.doubts += has_doubt;
    }
    session_free(run.session);

    for (enum lab_property i = 0; i < LAB_SAFETY_PROPERTIES; i++) {
        print_message("%s: broken in %u runs\n", lab_properties[i].name, run.crosses[i]);
        assert_true(run.crosses[i] > 0);
    }
    print_message("a property in doubt: %u runs\n", run.doubts);
    assert_true(run.doubts < runs / 20);
}

int main(int count, char **arguments)
{
    if (count > 1) first_seed = strtoull(arguments[1], NULL, 10);
    if (count > 2) runs = strtoull(arguments[2], NULL, 10);
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_stale_read_of_a_typed_or_incremented_value_is_noticed),
        cmocka_unit_test(a_request_that_waits_while_a_state_is_typed_is_still_checked),
        cmocka_unit_test(what_a_typed_state_proves_about_its_past_counts),
        cmocka_unit_test(what_cannot_be_judged_has_no_tick),
        cmocka_unit_test(a_history_is_judged_as_by_trying_all_orders),
        cmocka_unit_test(many_overlapping_calls_are_judged_or_given_up),
        cmocka_unit_test(an_independent_checker_agrees_with_every_tick_and_cross),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
