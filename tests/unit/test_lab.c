/* The laboratory: time runs forwards and backwards, sessions are saved as text, and the lessons
 * work as written. */
#include "tests/unit/expect.h"
#include "tui/lab/controller.h"
#include "tui/lab/lesson.h"
#include "tui/lab/lesson_check.h"
#include "tui/lab/rules.h"
#include "tui/lab/session.h"
#include "tui/screen/theme.h"

#include <glob.h>
#include <locale.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

static struct session *begin(const char *const *lines, size_t count)
{
    struct session *session = NULL;
    must(session_new(NULL, &session));
    for (size_t i = 0; i < count; i++) must(session_do(session, lines[i]));
    return session;
}

#define BEGIN(...)                                                                                           \
    begin((const char *const[]){__VA_ARGS__}, sizeof((const char *const[]){__VA_ARGS__}) / sizeof(char *))

static uint64_t trace(const struct session *session)
{
    return session_frame(session)->trace;
}

/* ---- time ---- */

static void going_back_restores_the_past(void **state)
{
    (void)state;
    struct session *session = BEGIN("seed 5", "until leader", "crash leader", "run 3s");
    uint64_t end = session_frame(session)->event, traces[2];
    struct lab_frame before = *session_frame(session);
    must(session_do(session, "to 100"));
    traces[0] = trace(session);
    must(session_do(session, "back 3"));
    assert_true(session_frame(session)->event < 100);
    must(session_do(session, "to 100"));
    traces[1] = trace(session);
    assert_true(traces[0] == traces[1]);
    must(session_do(session, "to end"));
    assert_true(session_frame(session)->event == end);
    assert_memory_equal(session_frame(session), &before, sizeof(before));
    session_free(session);
}

static void waiting_in_vain_takes_no_time(void **state)
{
    (void)state;
    struct session *session = BEGIN("until settled", "run 1s");
    must_fail(session_do(session, "change"), ERROR_TIMEOUT, "nothing more happens");
    assert_int_equal(session_frame(session)->message_count, 0);
    uint64_t event = session_frame(session)->event;
    must_fail(session_do(session, "change"), ERROR_TIMEOUT, "nothing more happens");
    assert_true(session_frame(session)->event == event);
    session_free(session);
}

static void a_change_in_the_past_leads_to_another_future(void **state)
{
    (void)state;
    struct session *session = BEGIN("until leader", "run 1s", "put x=1", "run 1s", "crash S1");
    assert_true(session_journal(session)->count == 2);
    uint64_t put_at = session_journal(session)->actions[0].event;
    /* Going back only shows the past, and does not change the journal. */
    must(session_do(session, "back 5"));
    assert_true(session_journal(session)->count == 2);
    char line[32];
    snprintf(line, sizeof(line), "to %llu", (unsigned long long)put_at);
    must(session_do(session, line));
    must(session_do(session, "put x=2"));
    assert_true(session_journal(session)->count == 2);
    assert_string_equal(session_journal(session)->actions[1].line, "put x=2");
    must(session_do(session, "run 1s"));
    assert_true(session_frame(session)->member[0].life == LAB_UP);
    session_free(session);
}

static void a_session_can_be_saved_as_text(void **state)
{
    (void)state;
    struct session *first = BEGIN("members 5", "seed 9", "one-by-one on", "pre-vote off", "until leader",
                                  "put x=1", "cut S1,S2", "run 2s", "drop next", "heal", "run 3s");
    struct buf text = {0};
    journal_write(session_journal(first), session_frame(first)->event, &text);
    struct session *second = BEGIN("run 1s");
    must(session_read(second, buf_string(&text)));
    assert_memory_equal(session_frame(first), session_frame(second), sizeof(struct lab_frame));
    must_fail(session_read(second, "# fine\n\n run 1s\nfly away\n"), ERROR_INVALID, "line 4, \"fly away\"");
    buf_deinit(&text);
    session_free(first);
    session_free(second);
}

/* Refused commands are not recorded, so a replay gives the same run. */
static void a_run_with_mistakes_is_repeated_exactly(void **state)
{
    (void)state;
    struct session *session = BEGIN("seed 3", "until leader", "crash S1", "run 2s");
    must_fail(session_do(session, "put S1"), ERROR_UNAVAILABLE, "S1 is down");
    must_fail(session_do(session, "restart S2"), ERROR_INVALID, "is up already");
    char line[JOURNAL_LINE_MAX + 16];
    snprintf(line, sizeof(line), "put x=%0*d", JOURNAL_LINE_MAX, 1);
    must_fail(session_do(session, line), ERROR_LIMIT, "may have");
    must(session_do(session, "put S2"));
    must(session_do(session, "run 1s"));
    struct lab_frame before = *session_frame(session);
    assert_string_equal(before.member[1].keys[0].value, "1");
    must(session_do(session, "to 0"));
    must(session_do(session, "to end"));
    assert_memory_equal(session_frame(session), &before, sizeof(before));
    session_free(session);
}

static pid_t only_child(void)
{
    char path[64];
    int child = 0;
    snprintf(path, sizeof(path), "/proc/self/task/%d/children", (int)getpid());
    FILE *file = fopen(path, "re");
    if (file == NULL || fscanf(file, "%d", &child) != 1) child = 0;
    if (file != NULL) fclose(file);
    return (pid_t)child;
}

/* The process ends as it would after a failed assertion. */
static void a_session_survives_the_end_of_its_process(void **state)
{
    (void)state;
    struct session *session = BEGIN("until leader", "put x=1", "run 1s");
    pid_t child = only_child();
    if (child == 0) skip(); /* the kernel does not list child processes */
    uint64_t before = trace(session);
    kill(child, SIGKILL);
    must_fail(session_do(session, "crash S1"), ERROR_CORRUPT, "ended the cluster's process");
    assert_true(trace(session) == before);
    must(session_do(session, "run 1s"));
    assert_string_equal(session_frame(session)->member[0].keys[0].value, "1");
    session_free(session);
}

static void nonsense_is_refused_with_a_reason(void **state)
{
    (void)state;
    static const char *const lines[][2] = {
        {"crash S9", "is no member"},      {"restart S1", "is up already"},
        {"timeout", "is no member"},       {"drop 12345", "not on its way"},
        {"until weather", "no condition"}, {"until follows S1", "needs a member"},
        {"run 2", "is no time"},           {"members 8", "1 to 7"},

        {"cut", "needs a member"},         {"pre-vote perhaps", "neither on nor off"},
        {"select S1", "for the screen"},   {"put =1", "at least one character"},
        {"thaw S1", "no command"},         {"put x=\033[2J", "control characters"},
    };
    struct session *session = BEGIN("seed 1");
    uint64_t before = trace(session);
    for (size_t i = 0; i < sizeof(lines) / sizeof(lines[0]); i++)
        must_fail(session_do(session, lines[i][0]), ERROR_INVALID, lines[i][1]);
    assert_true(trace(session) == before);
    assert_true(session_journal(session)->count == 0);
    session_free(session);
}

/* ---- what is explained ---- */

/* The answer that the voter has sent since message `newest`: 1 yes, -1 no, 0 none. */
static int answer_to(const struct lab_frame *frame, const struct lab_message *request, uint64_t newest)
{
    for (size_t i = 0; i < lab_messages_shown(frame); i++) {
        const struct lab_message *answer = &frame->messages[i];
        bool is_vote = answer->type == RAFT_VOTE_RESP || answer->type == RAFT_PRE_VOTE_RESP;
        if (is_vote && answer->number > newest && answer->from == request->to && answer->to == request->from)
            return answer->reject ? -1 : 1;
    }
    return 0;
}

static uint64_t newest_message(const struct lab_frame *frame)
{
    uint64_t newest = 0;
    for (size_t i = 0; i < lab_messages_shown(frame); i++)
        if (frame->messages[i].number > newest) newest = frame->messages[i].number;
    return newest;
}

/* The next message must be a vote request. Explains it just before it arrives, and compares the explanation
 * with the real answer. */
static int compare_with_explanation(struct session *session)
{
    char line[32];
    struct buf said = {0};
    must(session_do(session, "message"));
    snprintf(line, sizeof(line), "to %llu", (unsigned long long)session_frame(session)->event - 1);
    must(session_do(session, line));
    struct lab_frame before = *session_frame(session);
    const struct lab_message *request = &before.messages[0];
    lab_explain(&before, request, LAB_ENGLISH, &said);
    must(session_do(session, "message"));
    int answer = 0;
    /* A vote is sent after it is written to disk. */
    for (int i = 0; i < 3 && answer == 0; i++) {
        must(session_do(session, "step"));
        answer = answer_to(session_frame(session), request, newest_message(&before));
    }
    bool says_yes = strncmp(buf_string(&said), "Yes", 3) == 0,
         says_no = strncmp(buf_string(&said), "No", 2) == 0;
    if ((answer > 0 && !says_yes) || (answer < 0 && !says_no))
        fail_msg("S%d asked S%d. \"%s\" But the answer was %s.", request->from + 1, request->to + 1,
                 buf_string(&said), answer > 0 ? "yes" : "no");
    buf_deinit(&said);
    return answer;
}

static void votes_match_the_prediction(void **state)
{
    static const char *const disturbances[] = {"crash leader", "restart down", "cut follower",
                                               "heal",         "timeout S1",   "check-quorum",
                                               "timeout S2",   "cut leader",   "heal"};
    unsigned yes = 0, no = 0;
    (void)state;
    for (unsigned seed = 1; seed <= 4; seed++) {
        char line[32];
        snprintf(line, sizeof(line), "seed %u", seed);
        struct session *session = BEGIN("members 5", line, seed % 2 == 0 ? "pre-vote off" : "pre-vote on");
        for (unsigned step = 0; step < 500; step++) {
            const struct lab_frame *frame = session_frame(session);
            enum raft_message_type next = frame->message_count > 0 ? frame->messages[0].type : RAFT_APP;
            if (step % 40 == 39) {
                error_free(session_do(session, disturbances[(step / 40 + seed) % 9]));
            } else if (next == RAFT_VOTE || next == RAFT_PRE_VOTE) {
                int answer = compare_with_explanation(session);
                yes += answer > 0;
                no += answer < 0;
            } else {
                must(session_do(session, "step"));
            }
        }
        session_free(session);
    }
    assert_true(yes > 10 && no > 0);
}

/* ---- the screen ---- */

/* Committed entries are filled, and neighbouring terms look different. */
static void terms_are_distinguishable_in_every_theme(void **state)
{
    (void)state;
    for (const struct theme *theme = themes; theme->name != NULL; theme++)
        for (int i = 0; i < STYLE_TERMS; i++) {
            const struct theme_row *row = &theme->rows[STYLE_TERM + i];
            const struct theme_row *next = &theme->rows[STYLE_TERM + (i + 1) % STYLE_TERMS];
            assert_true((row->attributes & THEME_REVERSE) != 0);
            assert_true((theme->rows[STYLE_TERM_OPEN + i].attributes & THEME_REVERSE) == 0);
            if (theme->has_colour)
                assert_true(row->foreground256 != next->foreground256 &&
                            row->foreground8 != next->foreground8);
        }
}

static void any_size_can_be_drawn(void **state)
{
    static const struct input inputs[] = {{.key = INPUT_CLICK, .x = 3, .y = 1},
                                          {.key = INPUT_CLICK, .x = 0, .y = 9},
                                          {.key = INPUT_DOWN},
                                          {.key = 's'}};
    (void)state;
    struct session *session = BEGIN("members 7", "until leader", "put x=1", "cut S1", "run 500ms");
    struct controller *controller = controller_new(session, LAB_CHINESE, glyphs_get(false));
    struct canvas canvas = {.cells = NULL};
    for (int lesson = 0; lesson < 2; lesson++) {
        for (int width = 1; width < 140; width += 3)
            for (int height = 1; height < 50; height += 4)
                controller_draw(controller, &canvas, width, height);
        controller_draw(controller, &canvas, 5, 3);
        for (size_t i = 0; i < sizeof(inputs) / sizeof(inputs[0]); i++)
            controller_handle(controller, &inputs[i]);
        must(controller_do(controller, "lesson " SOURCE_FOLDER "/tui/lab/lessons/01-election.lesson"));
    }
    canvas_deinit(&canvas);
    controller_free(controller);
    session_free(session);
}

/* ---- lessons ---- */

static void every_lesson_runs_to_its_end_and_is_repeatable(void **state)
{
    (void)state;
    struct session *session = BEGIN("seed 1");
    glob_t lessons;
    assert_int_equal(glob(SOURCE_FOLDER "/tui/lab/lessons/*.lesson", 0, NULL, &lessons), 0);
    assert_true(lessons.gl_pathc >= 10);
    for (size_t number = 0; number < lessons.gl_pathc; number++) {
        struct buf frames[2] = {{0}, {0}};
        for (int i = 0; i < 2; i++) must(lesson_check(session, lessons.gl_pathv[number], &frames[i]));
        assert_true(frames[0].size > 10000);
        assert_true(bytes_equal(buf_bytes(&frames[0]), buf_bytes(&frames[1])));
        for (int i = 0; i < 2; i++) buf_deinit(&frames[i]);
    }
    globfree(&lessons);
    session_free(session);
}

static void mistakes_in_a_lesson_are_reported(void **state)
{
    (void)state;
    static const char *const lessons[][2] = {
        {"title: T\n", "it has no page"},
        {"title: T\ndo: save /tmp/x\npage:\n", "line 2: a lesson cannot use \"save\""},
        {"title: T\npage:\ndo: fly\n", "line 3: there is no command \"fly\""},
        {"title: T\npage:\ncheck: sunny\n", "line 3: there is no condition \"sunny\""},
        {"page:\n", "it has no title"},
        {"title: T\npage:\nsay: x\n", "line 3: there is no key \"say\""},
        {"text: x\npage:\n", "line 1: before the first page"},
        {"page:\ntext.fr: x\n", "line 2: the language \"fr\""},
        {"page:\nnonsense\n", "line 2: \"nonsense\" is no \"key: value\""},
    };
    for (size_t i = 0; i < sizeof(lessons) / sizeof(lessons[0]); i++) {
        struct lesson *lesson = NULL;
        must_fail(lesson_parse(lessons[i][0], &lesson), ERROR_INVALID, lessons[i][1]);
    }
    struct lesson *lesson = NULL;
    must(
        lesson_parse("# c\ntitle: T\n\npage:\ntext: one\n  two\ntext.zh: 一\n  二\ndo: run 1s\r\n", &lesson));
    assert_string_equal(lesson->pages[0].text.text[LAB_ENGLISH], "one two");
    assert_string_equal(lesson->pages[0].text.text[LAB_CHINESE], "一二");
    assert_string_equal(lesson->pages[0].start.lines[0], "run 1s");
    lesson_free(lesson);
}

static void check_text(const char *text, const char *mistake)
{
    char path[] = "/tmp/test-lab-XXXXXX";
    int file = mkstemp(path);
    assert_true(file >= 0 && write(file, text, strlen(text)) == (ssize_t)strlen(text));
    close(file);
    struct session *session = BEGIN("seed 1");
    struct error *error = lesson_check(session, path, NULL);
    unlink(path);
    must_fail(error, error == NULL ? ERROR_OTHER : error->kind, mistake);
    session_free(session);
}

static void a_lesson_that_does_not_work_is_detected(void **state)
{
    (void)state;
    check_text("title: T\npage:\ntask: Crash one.\ncheck: down\nshow: heal\n",
               "page 1: what it shows does not do the task");
    check_text("title: T\npage:\ntask: Have one up.\ncheck: up S1\nshow: heal\n",
               "page 1: the task is done before");
    check_text("title: T\npage:\ntext: x\npage:\ndo: until leader\nmust: not leader\n",
               "this is not as the lesson says");
    check_text("title: T\npage:\ndo: until leader\ndo: crash S7\n", "is no member");
    struct buf text = {0};
    buf_append_string(&text, "title: T\npage:\ntext: ");
    for (int i = 0; i < 100; i++) buf_append_string(&text, "much too long ");
    check_text(buf_string(&text), "page 1: the text has no room on 80x24");
    buf_deinit(&text);
}

int main(void)
{
    if (setlocale(LC_CTYPE, "C.UTF-8") == NULL) return 77;
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(going_back_restores_the_past),
        cmocka_unit_test(waiting_in_vain_takes_no_time),
        cmocka_unit_test(a_change_in_the_past_leads_to_another_future),
        cmocka_unit_test(a_session_can_be_saved_as_text),
        cmocka_unit_test(a_run_with_mistakes_is_repeated_exactly),
        cmocka_unit_test(a_session_survives_the_end_of_its_process),
        cmocka_unit_test(nonsense_is_refused_with_a_reason),
        cmocka_unit_test(terms_are_distinguishable_in_every_theme),
        cmocka_unit_test(any_size_can_be_drawn),
        cmocka_unit_test(votes_match_the_prediction),
        cmocka_unit_test(every_lesson_runs_to_its_end_and_is_repeatable),
        cmocka_unit_test(mistakes_in_a_lesson_are_reported),
        cmocka_unit_test(a_lesson_that_does_not_work_is_detected),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
