/* The laboratory's rules that can be switched off, its properties, and the search for a violation.
 *
 *     test_lab_rules [all]      all: also the long searches, and that with all rules on
 */
#include "tests/unit/lab_fixture.h"
#include "tui/lab/frame/narration.h"
#include "tui/lab/stage/safety.h"

#include <stdio.h>

static void find_violations(const enum lab_rule *rules, size_t count)
{
    static const char *const broken[LAB_RULES] = {
        [LAB_RULE_ONE_VOTE] = "broken election",
        [LAB_RULE_VOTE_ON_DISK] = "broken election",
        [LAB_RULE_UP_TO_DATE] = "broken completeness",
        [LAB_RULE_PREVIOUS_ENTRY] = "broken log-matching",
        [LAB_RULE_OWN_TERM] = "broken completeness",
        [LAB_RULE_MAJORITY] = "broken election",
        [LAB_RULE_CONFIRM_READ] = "broken linearizability",
        [LAB_RULE_ONE_CHANGE] = "broken completeness or broken state-machine",
        [LAB_RULE_KEEP_ENTRIES] = "broken completeness",
    };
    for (size_t i = 0; i < count; i++) {
        enum lab_rule rule = rules[i];
        char line[32];
        struct buf saved = {0};
        snprintf(line, sizeof(line), "find %s", lab_rule_name(rule));
        struct session *session = BEGIN("run 2s", line);
        const struct history *history = session_history(session);
        print_message("%s: %u moves, after %u runs\n", lab_rule_name(rule), history->search.moves,
                      history->search.runs);
        assert_true(history->search.has_found && holds(session, broken[rule]));
        history_write(history, session_frame(session)->event, &saved);
        /* The same moves with the rule on, and the run from before the search. */
        must(session_do(session, "branch"));
        assert_true(holds(session, "not off and not broken and term 2") &&
                    session_frame(session)->holds_timers);
        must(session_do(session, "branch"));
        assert_true(holds(session, "leader and seconds >= 1") && !session_frame(session)->holds_timers);
        must(session_read(session, buf_string(&saved)));
        assert_true(holds(session, broken[rule]));
        buf_deinit(&saved);
        session_free(session);
    }
}

static void six_rules_are_shown_to_be_needed_by_short_searches(void **state)
{
    (void)state;
    find_violations((const enum lab_rule[]){LAB_RULE_ONE_VOTE, LAB_RULE_VOTE_ON_DISK, LAB_RULE_UP_TO_DATE,
                                            LAB_RULE_PREVIOUS_ENTRY, LAB_RULE_MAJORITY,
                                            LAB_RULE_KEEP_ENTRIES},
                    6);
}

static void the_other_three_in_four_moves(void **state)
{
    (void)state;
    find_violations((const enum lab_rule[]){LAB_RULE_OWN_TERM, LAB_RULE_CONFIRM_READ, LAB_RULE_ONE_CHANGE},
                    3);
}

static void each_mistake_of_students_is_found_and_its_run_is_saved(void **state)
{
    (void)state;
    for (enum lab_rule rule = LAB_COMMON_RULES; rule < LAB_RULES; rule++) {
        struct buf saved = {0};
        struct session *session = BEGIN(lab_printf("find %s", lab_rule_name(rule)).text);
        const struct history *history = session_history(session);
        print_message("%s: %u moves, after %u runs\n", lab_rule_name(rule), history->search.moves,
                      history->search.runs);
        history_write(history, session_frame(session)->event, &saved);

        must(session_do(session, "branch"));
        assert_true(holds(session, "not off and not broken"));
        must(session_read(session, buf_string(&saved)));
        assert_true(holds(session, "broken"));
        buf_deinit(&saved);
        session_free(session);
    }
}

static void an_entry_is_committed_before_its_leader_knows(void **state)
{
    (void)state;
    for (int is_paper = 0; is_paper < 2; is_paper++) {
        struct session *session =
            BEGIN(is_paper ? "behaviour paper" : "extensions off", "timers off", "timeout S1", "run 8s",
                  "cut S3", "cut >S1", "put x=1 S1", "run 100ms");
        assert_int_equal(session_frame(session)->committed, session_frame(session)->known_committed + 1);
        must(session_read(session, "crash S1\nheal\nrule up-to-date off\ntimeout S3\nrun 1s"));
        assert_true(holds(session, "broken completeness"));
        session_free(session);
    }
}

static void a_typed_entry_on_a_majority_is_committed_only_if_its_creator_put_it_there(void **state)
{
    (void)state;
    struct session *session =
        BEGIN("logs 5 6 7 / 5 8 / 5 8", "rule last-term off", "state S1 term 8", "timeout S1", "run 1s");
    assert_true(holds(session, "broken completeness"));
    must(session_do(session, "figure 8c"));
    assert_int_equal(session_frame(session)->committed, 1);
    session_free(session);
}

static void a_snapshot_brings_a_follower_up_to_date_and_survives_its_restart(void **state)
{
    (void)state;
    struct session *session =
        BEGIN("logs - term 1 leader / - / -", "cut S3", "incr", "incr", "run 1s", "snapshot S1", "heal",
              "until snapshot", "run 1s", "crash S3", "restart S3");
    assert_true(holds(session, "applied S3 x=2 and not broken"));
    assert_int_equal(session_frame(session)->member[2].first, 3);
    session_free(session);
}

/* The other two of these are switched off in homework, whose solutions are tested. */
static void two_removals_at_once_are_safe_only_with_the_rule(void **state)
{
    (void)state;
    for (int is_off = 0; is_off < 2; is_off++) {
        struct session *session =
            BEGIN("timers off", "log plain", "pre-vote off", "check-quorum off",
                  is_off ? "rule one-change off" : "rule one-change on", "timeout S1", "until settled",
                  "cut S3", "remove S3", "remove S2", "until commit-of S1 = 3", "drop all", "heal", "cut S1",
                  "put x=1 S1", "run 10ms", "timeout S2", "run 500ms");
        assert_int_equal(holds(session, "broken completeness"), is_off);
        session_free(session);
    }
}

static void with_all_rules_the_search_finds_nothing(void **state)
{
    (void)state;
    struct session *session = BEGIN("run 2s");
    uint64_t before = session_frame(session)->trace;
    must(session_do(session, "find"));
    print_message("%u runs\n", session_history(session)->search.runs);
    assert_true(!session_history(session)->search.has_found && session_history(session)->search.runs > 500);
    assert_true(session_frame(session)->trace == before);
    must(session_read(session, "behaviour paper\nfind"));
    assert_true(!session_history(session)->search.has_found &&
                session_history(session)->search.random_runs > 500);
    session_free(session);
}

/* Two leaders that each commit alone. */
static void members_that_apply_different_entries_are_noticed(void **state)
{
    (void)state;
    struct session *session =
        BEGIN("timers off", "log plain", "pre-vote off", "rule majority off", "cut S1", "cut S2",
              "timeout S1", "timeout S2", "run 200ms", "put x=1 S1", "run 10ms");
    assert_false(holds(session, "broken state-machine"));
    must(session_read(session, "put x=2 S2\nrun 10ms"));
    assert_true(holds(session, "broken state-machine and broken log-matching and not broken append-only"));
    session_free(session);
}

/* `calls`: "p1" begins a put of 1, "g" a get; "0" ends call 0, and "2=1" the get 2 with the value 1. */
static bool is_linearizable(const char *calls)
{
    struct safety *safety = safety_new();
    for (; *calls != 0; calls += strcspn(calls, " "), calls += strspn(calls, " ")) {
        if (calls[0] == 'p' || calls[0] == 'g')
            safety_call(safety, (struct call_request){calls[0] == 'p' ? CALL_PUT : CALL_GET, 0, "x",
                                                      (char[]){calls[1], 0}});
        else
            safety_answer(safety, (size_t)(calls[0] - '0'), calls[1] == '=' ? (char[]){calls[2], 0} : NULL);
    }
    bool is_broken = safety_violations(safety)[LAB_LINEARIZABILITY].is_broken;
    safety_free(safety);
    return !is_broken;
}

static void only_stale_reads_break_linearizability(void **state)
{
    (void)state;
    assert_true(is_linearizable("p1 0 p2 g 2=1 1"));      /* the second put had not ended */
    assert_true(is_linearizable("p1 p2 0 1 g 2=1"));      /* the puts overlapped */
    assert_true(is_linearizable("p1 p2 1 g 2=1"));        /* a put without an answer may come late */
    assert_true(is_linearizable("p1 0 p2 1 p1 2 g 3=1")); /* the same value again */
    assert_false(is_linearizable("p1 0 g 1"));            /* no such key */
    assert_false(is_linearizable("p1 0 p2 1 g 2=1"));
    assert_false(is_linearizable("p1 0 p2 g 2=2 g 3=1")); /* another reader has seen the new value */
    assert_false(is_linearizable("p1 g 1=1 p2 2 g 3=1"));
}

static void a_member_with_an_empty_disk_stays_out(void **state)
{
    (void)state;
    for (int is_plain = 0; is_plain < 2; is_plain++) {
        struct session *session =
            BEGIN(is_plain ? "log plain" : "log full", "timeout S1", "until settled", "cut S3", "put x=1 S1",
                  "until told x=1", "crash S1", "wipe S2", "heal", "run 6s");
        /* With its vote S3 would lead without x=1. */
        assert_true(holds(session, "fenced S2 and not leading and not broken"));
        must_fail(session_do(session, "restart S2"), ERROR_INVALID, "remove it, and add a new member");
        must(session_read(session,
                          "restart S1\nuntil settled\nremove S2\nuntil voters 2\nadd\nuntil applied S4 x=1"));
        session_free(session);
    }
}

/* Nobody is left who could tell them that they had a past. */
static void a_majority_with_empty_disks_founds_a_second_cluster(void **state)
{
    (void)state;
    for (int is_plain = 0; is_plain < 2; is_plain++) {
        struct session *session = BEGIN(is_plain ? "log plain" : "log full", "timeout S1", "until settled",
                                        "put x=1", "run 1s", "crash S1", "wipe S2", "wipe S3", "run 6s");
        assert_true(holds(session, "count fenced = 0 and leader and count logged x=1 = 1 and broken"));
        session_free(session);
    }
}

static void a_member_that_contradicts_its_past_is_named_once(void **state)
{
    (void)state;
    struct session *session = BEGIN("timers off", "log plain", "timeout S1", "until settled", "put x=1",
                                    "run 1s", "crash S3", "crash S2", "wipe S1", "wipe S2", "timeout S1",
                                    "until settled", "put x=2", "run 1s", "crash S1", "wipe S2", "wipe S1",
                                    "timeout S2", "until settled", "transfer S1", "until leader S1");
    struct buf text = {0};
    assert_true(holds(session, "broken state-machine and broken completeness"));
    buf_append_string(&text, lab_violation_text(session_frame(session), LAB_STATE_MACHINE).text);
    buf_append_string(&text, lab_violation_text(session_frame(session), LAB_COMPLETENESS).text);
    assert_non_null(
        strstr(buf_string(&text), "S1 has applied different entries at index 2 before and after"));
    assert_non_null(strstr(buf_string(&text), "without entry 2, which it committed itself"));
    buf_deinit(&text);
    session_free(session);
}

static void a_commit_after_the_election_is_not_said_to_come_before_it(void **state)
{
    (void)state;
    struct session *session = BEGIN("logs 1 term 1 leader / 1 2:x=5 term 2 / 1 2:x=5 term 2 commit 2 leader",
                                    "cut S3", "spoil S2 term", "put x=9 S1", "run 1s");
    assert_non_null(strstr(lab_violation_text(session_frame(session), LAB_COMPLETENESS).text,
                           "without entry 2, which S1 committed in a lower term"));
    session_free(session);
}

static void a_joint_change_needs_both_majorities_even_after_a_restart(void **state)
{
    (void)state;
    struct session *session =
        BEGIN("members 5", "log plain", "check-quorum off", "timeout S1", "until settled", "joint S1,S2",
              "until joint", "cut S1,S2", "drop all", "put x=1 S1", "run 500ms");
    assert_true(holds(session, "joint and not committed x=1"));
    must_fail(session_do(session, "joint S1"), ERROR_INVALID, "cannot accept a membership change");
    must(session_read(session, "crash S2\nrestart S2\nheal\nuntil voters 2 and not joint and settled"));
    /* Their databases have the change by now, but they list five voters. */
    must(session_read(session, "put x=2\nrun 500ms\ncrash S1\nrestart S1\ncrash S2\nrestart S2\ncut S1,S2"));
    must(session_read(session, "until leader\nput x=3\nuntil told x=3"));
    assert_true(holds(session, "count learner = 3 and not broken"));
    session_free(session);
}

static void a_joint_change_is_left_before_the_next_even_without_the_rule(void **state)
{
    (void)state;
    struct session *session = BEGIN("members 5", "log plain", "rule one-change off", "timeout S1",
                                    "until settled", "run 6s", "joint S1,S2,S3", "remove S4", "run 1s");
    assert_true(holds(session, "not down and voters 3 and not joint"));
    session_free(session);
}

int main(int count, char **arguments)
{
    (void)arguments;
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(members_that_apply_different_entries_are_noticed),
        cmocka_unit_test(only_stale_reads_break_linearizability),
        cmocka_unit_test(a_member_with_an_empty_disk_stays_out),
        cmocka_unit_test(a_majority_with_empty_disks_founds_a_second_cluster),
        cmocka_unit_test(a_member_that_contradicts_its_past_is_named_once),
        cmocka_unit_test(a_commit_after_the_election_is_not_said_to_come_before_it),
        cmocka_unit_test(a_joint_change_needs_both_majorities_even_after_a_restart),
        cmocka_unit_test(a_joint_change_is_left_before_the_next_even_without_the_rule),
        cmocka_unit_test(two_removals_at_once_are_safe_only_with_the_rule),
        cmocka_unit_test(each_mistake_of_students_is_found_and_its_run_is_saved),
        cmocka_unit_test(an_entry_is_committed_before_its_leader_knows),
        cmocka_unit_test(a_typed_entry_on_a_majority_is_committed_only_if_its_creator_put_it_there),
        cmocka_unit_test(a_snapshot_brings_a_follower_up_to_date_and_survives_its_restart),
        cmocka_unit_test(six_rules_are_shown_to_be_needed_by_short_searches),
    };
    const struct CMUnitTest long_ones[] = {cmocka_unit_test(the_other_three_in_four_moves),
                                           cmocka_unit_test(with_all_rules_the_search_finds_nothing)};
    return cmocka_run_group_tests(tests, NULL, NULL) +
           (count > 1 ? cmocka_run_group_tests(long_ones, NULL, NULL) : 0);
}
