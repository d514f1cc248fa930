/* Topics of Raft courses: exact delays, fast backtracking, duplicate detection, and the mistake that `find` marks. */
#include "base/array.h"
#include "base/duration.h"
#include "tests/unit/lab_fixture.h"
#include "tui/lab/controller.h"
#include "tui/lab/frame/figure2.h"
#include "tui/lab/frame/narration.h"
#include "tui/lab/session/mistake.h"

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

static struct session *play(const char *text)
{
    struct session *session = BEGIN("seed 1");
    must(session_read(session, text));
    return session;
}

static struct lab_string saved(const struct session *session)
{
    struct buf text = {0};
    history_write(session_history(session), session_frame(session)->event, &text);
    return lab_string_take(&text);
}

static void assert_leads_to(const char *text, const char *condition)
{
    struct session *session = play(text);
    if (!holds(session, condition)) fail_msg("%s\nwanted: %s", text, condition);
    session_free(session);
}

/* ---- delays ---- */

/* Lets S1 campaign, and returns how long its request to S2 takes. */
static int64_t measure_delay(struct session *session)
{
    const struct lab_frame *frame = session_frame(session);
    must(session_read(session, "timeout S1\nuntil sending S1 S2"));
    size_t i = 0;
    while (frame->messages[i].from != 0 || frame->messages[i].to != 1) i++;
    return frame->messages[i].arrives - frame->messages[i].sent_at;
}

static void a_delay_is_exact_also_in_the_saved_run(void **state)
{
    static const char *const runs[] = {"timers off\nslow 15ms S1 S2", "behaviour paper\nslow 15ms S1>",
                                       "latency 15", "latency 15\nslow 1s S1\nheal",
                                       "latency 15\nslow 15ms S1 S2\nlatency 90"};
    (void)state;
    for (size_t i = 0; i < ARRAY_COUNT(runs); i++) {
        struct session *session = play(runs[i]), *again = play(saved(session).text);
        assert_int_equal(measure_delay(session), 15 * MILLISECOND);
        assert_int_equal(measure_delay(again), 15 * MILLISECOND);
        session_free(session);
        session_free(again);
    }
}

static void the_list_of_events_accounts_for_every_millisecond_of_a_commit(void **state)
{
    (void)state;
    for (int64_t delay = 5; delay <= 45; delay += 10) {
        struct session *session = play(
            lab_printf("logs - leader / - / -\nlatency %sms\nrun 1s\nput x=1 S1", LAB_NUMBER(delay)).text);
        const struct lab_frame *frame = session_frame(session);
        const struct lab_note put = frame->notes[0];
        assert_non_null(strstr(lab_note_text(frame, &put).text, "1 ms later"));

        must(session_do(session, "until committed x=1"));
        assert_int_equal(session_frame(session)->now, put.at + put.delay + 2 * delay * MILLISECOND);
        session_free(session);
    }
}

#define OLD_RUN "members 3\nseed 1\nformat 8\nbehaviour paper\ntimers off\n"

/* A saved run counts events, so it plays the same only if these delays never change. */
static void an_old_run_keeps_its_loose_delays(void **state)
{
    static const struct {
        const char *text;
        int64_t delay;
    } runs[] = {{OLD_RUN "slow 15ms S1 S2", 20256592},
                {"behaviour paper\ntimers off\nslow ~15ms S1 S2", 20256592},
                {OLD_RUN "latency 400\nfast-backtracking on", 585256592}};
    (void)state;
    for (size_t i = 0; i < ARRAY_COUNT(runs); i++) {
        struct session *session = play(runs[i].text), *again = play(saved(session).text);
        assert_int_equal(measure_delay(session), runs[i].delay);
        assert_int_equal(measure_delay(again), runs[i].delay);
        session_free(session);
        session_free(again);
    }
}

static void a_first_delay_that_is_typed_into_an_old_run_is_exact(void **state)
{
    (void)state;
    struct session *session = play(OLD_RUN "run 1s");
    struct controller *controller = controller_new(session, glyphs_get(false));
    must(controller_do(controller, "slow 15ms S1 S2"));
    assert_int_equal(measure_delay(session), 15 * MILLISECOND);
    controller_free(controller);
    session_free(session);
}

static void a_lesson_has_exact_delays_from_format_6_on(void **state)
{
    (void)state;
    for (int format = 5; format <= 6; format++) {
        char path[] = "./delay-XXXXXX";
        int file = mkstemp(path);
        dprintf(file, "format: %d\ntitle: T\ndo: behaviour paper\ndo: slow 15ms S1 S2\npage:\ntext: t\n",
                format);
        close(file);

        struct session *session = BEGIN("seed 1");
        struct controller *controller = controller_new(session, glyphs_get(false));
        struct error *error = controller_open_lesson(controller, path);
        unlink(path);
        must(error);
        assert_int_equal(measure_delay(session) == 15 * MILLISECOND, format == 6);
        controller_free(controller);
        session_free(session);
    }
}

/* ---- fast backtracking ---- */

/* Checks the values that the leader's nextIndex for the follower takes before their logs are found to match. */
static void assert_probes(const char *run, int follower, const char *wanted)
{
    struct buf probes = {0};
    struct session *session = play(run);
    const struct lab_member *leader = &session_frame(session)->member[0];
    for (uint64_t next = 0; leader->progress[follower].match == 0; must(session_do(session, "step"))) {
        if (leader->progress[follower].next == next) continue;
        bool has_jumped = leader->progress[follower].next + 1 < next;
        assert_false(has_jumped && strstr(lab_text(lab_steps[LAB_STEP_BACK_UP].text), "by 1") != NULL);
        next = leader->progress[follower].next;
        buf_printf(&probes, "%s ", LAB_NUMBER(next));
    }
    assert_string_equal(buf_string(&probes), wanted);
    buf_deinit(&probes);
    session_free(session);
}

static void fast_backtracking_needs_one_refusal_for_each_term(void **state)
{
    (void)state;
    assert_probes("figure 7", 6, "11 10 9 8 7 6 5 4 ");
    assert_probes("figure 7\nfast-backtracking on", 6, "11 7 4 ");
    assert_probes("figure 7\nfast-backtracking on", 5, "11 8 6 ");
    assert_probes("figure 7\nfast-backtracking on", 2, "11 5 ");
    assert_probes("logs 4 6 6 6 leader / 4 5 5 5 / 4\nfast-backtracking on", 1, "5 2 ");
    assert_probes("logs 4 6 6 6 leader / 4 4 4 4 / 4\nfast-backtracking on", 1, "5 2 ");
    assert_probes("logs 2 2 leader / 1 1 / -\nfast-backtracking on", 1, "3 1 ");
    assert_leads_to("figure 7\nfast-backtracking on\nput\nuntil settled", "same and not broken");
}

static void a_refusal_shows_its_hint(void **state)
{
    struct lab_field fields[LAB_FIELDS_MAX];
    struct session *session =
        play("logs 4 6 6 6 leader / 4 5 5 5 / 4 down\ncut S3\nfast-backtracking on\nuntil sending S2 S1");
    const struct lab_message *refusal = &session_frame(session)->messages[0];
    (void)state;

    session_look_ahead(session);
    assert_int_equal(lab_message_fields(refusal, fields), 4);
    assert_string_equal(
        lab_printf("%s=%s %s=%s", fields[2].name, fields[2].value, fields[3].name, fields[3].value).text,
        "conflictTerm=5 conflictIndex=2");
    assert_non_null(strstr(lab_explain(refusal).text, "no entry of term 5. It sets nextIndex to 2"));
    session_free(session);
}

/* ---- duplicate detection ---- */

#define SERIALS     "S1 leader\nserials on\n"
#define EARLY_RETRY "incr\nrun 5ms\nretry\nrun 1s"
#define LATE_RETRY  "drop reply\nincr\nrun 1s\nretry\nrun 1s"

static void a_check_in_the_handler_misses_a_retry_that_comes_early(void **state)
{
    (void)state;
    assert_leads_to(SERIALS EARLY_RETRY, "last-of S1 = 2 and applied S1 x=1 and not broken");
    assert_leads_to(SERIALS "rule duplicate-check off\n" EARLY_RETRY,
                    "applied S1 x=2 and broken linearizability");
    assert_leads_to(SERIALS "rule duplicate-check off\n" LATE_RETRY,
                    "last-of S1 = 1 and answered OK and not broken");
}

/* ---- the mistake ---- */

/* Whether a member is the same in two runs, as far as a student can see. */
static bool looks_alike(const struct lab_frame *one, const struct lab_frame *other, int number)
{
    const struct lab_member *a = &one->member[number], *b = &other->member[number];
    bool has_same_calls = one->call_count == other->call_count;
    for (size_t i = 0; i < one->call_count && has_same_calls; i++)
        has_same_calls = one->calls[i].state == other->calls[i].state;

    return has_same_calls && a->role == b->role && a->term == b->term && a->vote == b->vote &&
           a->last == b->last && a->last_term == b->last_term && a->commit == b->commit &&
           a->applied == b->applied && a->has_waited == b->has_waited &&
           memcmp(a->progress, b->progress, sizeof(a->progress)) == 0 &&
           strcmp(a->keys[0].value, b->keys[0].value) == 0 &&
           strcmp(a->entries[3].text, b->entries[3].text) == 0;
}

/* Plays the found run beside a copy in which the rule is on. */
static void assert_marks_first_difference(const char *behaviour, enum lab_rule rule)
{
    struct session *faulty = BEGIN(behaviour, lab_printf("find %s", lab_rule_name(rule)).text);
    const struct lab_frame *frame = session_frame(faulty);
    const struct lab_note mistake = frame->mistake;
    assert_true(mistake.kind == LAB_NOTE_MISTAKE && mistake.rule == rule && holds(faulty, "broken"));
    assert_non_null(strstr(lab_note_text(frame, &mistake).text, "A correct member would"));

    struct session *reopened = play(saved(faulty).text);
    assert_string_equal(lab_note_text(frame, &session_frame(reopened)->mistake).text,
                        lab_note_text(frame, &mistake).text);
    session_free(reopened);

    must(session_do(faulty, "to mistake"));
    struct lab_string text = saved(faulty);
    memcpy(strstr(strstr(text.text, "\nrule "), " off"), " on ", strlen(" on "));
    struct session *correct = play(text.text);
    if (looks_alike(frame, session_frame(correct), mistake.member))
        fail_msg("%s: no difference", lab_rule_name(rule));

    must(session_do(faulty, LAB_GO_TO(mistake.event - 1)));
    must(session_do(correct, LAB_GO_TO(mistake.event - 1)));
    assert_true(frame->mistake.kind == LAB_NOTE_NONE && frame->trace == session_frame(correct)->trace);
    for (int i = 0; i < (int)frame->members; i++) assert_true(looks_alike(frame, session_frame(correct), i));
    session_free(faulty);
    session_free(correct);
}

static void find_marks_the_first_step_that_differs_from_a_correct_member(void **state)
{
    (void)state;
    for (enum lab_rule rule = 0; rule < LAB_RULES; rule++)
        if (rule != LAB_RULE_ONE_CHANGE) assert_marks_first_difference("behaviour paper", rule);
    assert_marks_first_difference("behaviour etcd", LAB_RULE_UP_TO_DATE);
}

static void of_several_rules_the_one_that_makes_the_difference_is_named(void **state)
{
    (void)state;
    struct session *session = BEGIN("behaviour paper", "find one-vote majority own-term");
    assert_int_equal(session_frame(session)->mistake.rule, LAB_RULE_MAJORITY);
    must(session_do(session, "branch"));
    must_fail(session_do(session, "to mistake"), ERROR_NOT_FOUND, "no marked mistake");
    session_free(session);
}

static void playing_pauses_at_the_mistake_and_then_goes_on_to_the_damage(void **state)
{
    struct session *session = BEGIN("behaviour paper");
    struct controller *controller = controller_new(session, glyphs_get(false));
    const struct lab_frame *frame = session_frame(session);
    (void)state;

    must(controller_do(controller, "find up-to-date"));
    must(controller_do(controller, "to 0"));
    must(controller_do(controller, "play"));
    controller_advance(controller, 100 * SECOND);
    assert_true(!controller_is_playing(controller) && frame->event == frame->mistake.event &&
                holds(session, "not broken"));

    must(controller_do(controller, "play"));
    controller_advance(controller, 100 * SECOND);
    assert_true(holds(session, "broken completeness"));

    /* Stepping shows the mark with its event, not with the next one. */
    must(controller_do(controller, "to mistake"));
    must(controller_do(controller, "back"));
    must(controller_do(controller, "step"));
    assert_int_equal(frame->mistake.kind, LAB_NOTE_MISTAKE);
    controller_free(controller);
    session_free(session);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_delay_is_exact_also_in_the_saved_run),
        cmocka_unit_test(the_list_of_events_accounts_for_every_millisecond_of_a_commit),
        cmocka_unit_test(an_old_run_keeps_its_loose_delays),
        cmocka_unit_test(a_first_delay_that_is_typed_into_an_old_run_is_exact),
        cmocka_unit_test(a_lesson_has_exact_delays_from_format_6_on),
        cmocka_unit_test(fast_backtracking_needs_one_refusal_for_each_term),
        cmocka_unit_test(a_refusal_shows_its_hint),
        cmocka_unit_test(a_check_in_the_handler_misses_a_retry_that_comes_early),
        cmocka_unit_test(find_marks_the_first_step_that_differs_from_a_correct_member),
        cmocka_unit_test(of_several_rules_the_one_that_makes_the_difference_is_named),
        cmocka_unit_test(playing_pauses_at_the_mistake_and_then_goes_on_to_the_damage),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
