/* The laboratory: time runs forwards and backwards, sessions are saved as text, and the lessons
 * work as written. */
#include "base/rng.h"
#include "tests/unit/lab_fixture.h"
#include "tui/lab/controller.h"
#include "tui/lab/frame/condition.h"
#include "tui/lab/frame/narration.h"
#include "tui/lab/lesson.h"
#include "tui/lab/lesson_check.h"

#include "tui/lab/picture/draw_internal.h"
#include "tui/lab/picture/paragraph.h"
#include "tui/lab/session/checkpoints.h"
#include "tui/lab/session/grammar.h"
#include "tui/lab/session/session.h"
#include "tui/screen/theme.h"

#include <assert.h>
#include <glob.h>
#include <locale.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

static uint64_t trace(const struct session *session)
{
    return session_frame(session)->trace;
}

/* What is known of the future of their messages may differ. */
static void assert_same_frame(const struct lab_frame *one, const struct lab_frame *other)
{
    assert_true(one->trace == other->trace && one->event == other->event &&
                one->notes_in_all == other->notes_in_all);
    assert_memory_equal(one->member, other->member, sizeof(one->member));
    assert_int_equal(one->message_count, other->message_count);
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
    assert_same_frame(session_frame(session), &before);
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
    uint64_t put_at = session_journal(session)->actions[0].event + 1, first = trace(session);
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
    /* The first future is kept, and so is the second when the first is taken up again. */
    assert_int_equal(session_history(session)->branch_count, 2);
    uint64_t second = trace(session);
    must(session_do(session, "branch"));
    assert_true(trace(session) == first && session_frame(session)->member[0].life == LAB_DOWN);
    must(session_do(session, "branch 2"));
    assert_true(trace(session) == second);
    for (int i = 0; i < 2 * JOURNAL_BRANCHES_MAX; i++) must(session_read(session, "to 20\nput S1\nstep"));
    assert_int_equal(session_history(session)->branch_count, JOURNAL_BRANCHES_MAX);
    must_fail(session_do(session, "branch 10"), ERROR_INVALID, "1 to 9");
    must(session_do(session, "branch 1"));
    assert_true(trace(session) == first);
    session_free(session);
}

static void a_session_can_be_saved_as_text(void **state)
{
    (void)state;
    struct session *first =
        BEGIN("members 5", "seed 9", "one-by-one on", "log paper", "pre-vote off", "until leader", "put x=1",
              "cut S1,S2", "run 2s", "drop next", "heal", "run 3s");
    struct buf text = {0};
    history_write(session_history(first), session_frame(first)->event, &text);
    struct session *second = BEGIN("run 1s");
    must(session_read(second, buf_string(&text)));
    assert_same_frame(session_frame(first), session_frame(second));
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
    must_fail(session_do(session, "put S1"), ERROR_INVALID, "S1 is down");
    must_fail(session_do(session, "restart S2"), ERROR_INVALID, "is already up");
    char line[JOURNAL_LINE_MAX + 16];
    snprintf(line, sizeof(line), "put x=%0*d", JOURNAL_LINE_MAX, 1);
    must_fail(session_do(session, line), ERROR_LIMIT, "at most");
    must(session_do(session, "put S2"));
    must(session_do(session, "run 1s"));
    struct lab_frame before = *session_frame(session);
    assert_string_equal(before.member[1].keys[0].value, "1");
    must(session_do(session, "to 0"));
    must(session_do(session, "to end"));
    assert_same_frame(session_frame(session), &before);
    session_free(session);
}

static bool fail_an_assertion(void *context)
{
    assert(context != NULL);
    return false;
}

static void a_session_survives_a_failed_assertion(void **state)
{
    (void)state;
    struct session *session = BEGIN("until leader", "put x=1", "run 1s");
    uint64_t before = trace(session);
    session_watch_search(session, fail_an_assertion, NULL);
    must_fail(session_do(session, "find"), ERROR_CORRUPT, "context != NULL");
    assert_true(trace(session) == before);
    must(session_do(session, "run 1s"));
    assert_string_equal(session_frame(session)->member[0].keys[0].value, "1");
    session_free(session);
}

/* The oracle plays each saved moment from its seed, in a session that has never gone back. */
static void checkpoints_and_branches_give_the_same_frames_as_a_run_from_the_seed(void **state)
{
    (void)state;
    static const char *const actions[] = {"put leader", "crash follower", "restart down",
                                          "cut leader", "heal",           "branch"};
    struct session *session = BEGIN("members 5", "snapshots 4", "until leader");
    struct rng rng;
    rng_init(&rng, 1);
    for (int i = 0; i < 16; i++) {
        char line[32];
        error_free(session_do(session, actions[rng_below(&rng, sizeof(actions) / sizeof(actions[0]))]));
        must(session_do(session, "run 20s"));
        snprintf(line, sizeof(line), "to %s",
                 LAB_NUMBER(session_frame(session)->event - rng_below(&rng, 1500)));
        must(session_do(session, line));
        struct buf text = {0};
        struct session *oracle = BEGIN("seed 1");
        history_write(session_history(session), session_frame(session)->event, &text);
        must(session_read(oracle, buf_string(&text)));
        assert_true(trace(session) == trace(oracle));
        assert_int_equal(session_frame(session)->notes_in_all, session_frame(oracle)->notes_in_all);
        buf_deinit(&text);
        session_free(oracle);
    }
    assert_true(session_frame(session)->event > 4 * CHECKPOINT_EVERY);
    session_free(session);
}

static void nonsense_is_refused_with_a_reason(void **state)
{
    (void)state;
    static const char *const lines[][2] = {
        {"crash S9", "is not a member"},
        {"restart S1", "is already up"},
        {"timeout", "is not a member"},
        {"drop 12345", "not on its way"},
        {"until weather", "no condition"},
        {"until follows S1", "needs a member"},
        {"run 2", "is not a duration"},
        {"members 8", "1 to 7"},

        {"cut", "needs a member"},
        {"pre-vote perhaps", "neither on nor off"},
        {"select S1", "only be used interactively"},
        {"put =1", "at least one character"},
        {"rule nice off", "no rule"},
        {"log short", "not one of"},
        {"format 11", "newer release"},
        {"quirks fast", "soft-timeouts"},
        {"until count same > 1", "cannot be counted"},
        {"until actions", "needs a comparison"},
        {"until broken heart", "no property"},
        {"thaw S1", "no command"},
        {"put x=\033[2J", "control characters"},
    };
    struct session *session = BEGIN("seed 1");
    uint64_t before = trace(session);
    for (size_t i = 0; i < sizeof(lines) / sizeof(lines[0]); i++)
        must_fail(session_do(session, lines[i][0]), ERROR_INVALID, lines[i][1]);
    assert_true(trace(session) == before);
    assert_true(session_journal(session)->count == 0);
    session_free(session);
}

static void a_step_of_the_plain_picture_passes_over_heartbeats_and_is_undone_by_one(void **state)
{
    (void)state;
    uint64_t stops[16];
    size_t count = 0;
    struct session *session = BEGIN("log plain", "until settled", "run 1s", "put x=1", "next");
    const struct lab_frame *frame = session_frame(session);
    assert_string_equal(frame->member[condition_leader(frame)].entries[1].text, "x=1");
    struct error *error = NULL;
    for (; error == NULL; error = session_do(session, "next")) {
        assert_true(count < 10);
        stops[count++] = frame->event;
    }
    must_fail(error, ERROR_TIMEOUT, "nothing more");
    assert_true(holds(session, "told x=1 and count applied x=1 = 3"));
    char line[32];
    snprintf(line, sizeof(line), "to %llu", (unsigned long long)stops[--count]);
    must(session_do(session, line));
    while (count-- > 0) {
        must(session_do(session, "previous"));
        assert_true(frame->event == stops[count]);
    }
    session_free(session);
}

static void conditions_have_alternatives_and_counts(void **state)
{
    (void)state;
    struct session *session = BEGIN("members 5", "timeout S1", "until settled", "put x=1", "begin",
                                    "crash S4", "crash S5", "cut S3", "run 1200ms");
    static const char *const true_ones[] = {"down S1 or down S4",
                                            "down S1 and up S2 or alone S3",
                                            "count down = 2",
                                            "count down >=2",
                                            "not count up < 3",
                                            "count logged x=1 >= 2",
                                            "actions = 3",
                                            "actions crash,heal <= 2",
                                            "actions-except crash = 1",
                                            "seconds = 1",
                                            "term-of S1 = 2"};
    static const char *const false_ones[] = {"down S1 or down S2",
                                             "down S4 and down S1 or up S5",
                                             "count down > 2",
                                             "actions put > 0",
                                             "broken",
                                             "off",
                                             "entry S1 1 2"};
    for (size_t i = 0; i < sizeof(true_ones) / sizeof(true_ones[0]); i++)
        assert_true(holds(session, true_ones[i]));
    for (size_t i = 0; i < sizeof(false_ones) / sizeof(false_ones[0]); i++)
        assert_false(holds(session, false_ones[i]));
    struct buf text = {0};
    condition_say_missing("up S2 and not down or count up >= 4", session_frame(session), &text);
    assert_string_equal(buf_string(&text), "no member is down; or at least 4 members are running");
    buf_clear(&text);
    condition_say("not broken and not off majority and count logged x= = 1", session_frame(session), &text);
    assert_string_equal(buf_string(&text), "no property is broken, and no rule is off (majority), and "
                                           "exactly 1 member has a value of x in its log");
    buf_clear(&text);
    lab_set_language(LAB_CHINESE);
    condition_say("up leader and not entry S2 2 and cut S1 S3", session_frame(session), &text);
    lab_set_language(LAB_ENGLISH);
    assert_string_equal(buf_string(&text), "领导者正在运行，且 S2 没有条目 2，且 S1 与 S3 断开");
    static const char *const about_entries[] = {"safe 2 3", "undecided 2 3", "doomed 2 3"};
    for (size_t i = 0; i < 3; i++) {
        buf_clear(&text);
        condition_say(about_entries[i], session_frame(session), &text);
        assert_non_null(strstr(buf_string(&text), "2 of term 3"));
    }
    buf_deinit(&text);
    session_free(session);
}

/* ---- words ---- */

static void assert_has_names_of(const char *text, const char *other)
{
    for (const char *at = strchr(other, '{'); at != NULL; at = strchr(at + 1, '{')) {
        char name[32];
        snprintf(name, sizeof(name), "%.*s", (int)strcspn(at, "}") + 1, at);
        if (strstr(text, name) == NULL) fail_msg("\"%s\" lacks %s", text, name);
    }
}

static void the_catalogues_have_the_same_texts(void **state)
{
    (void)state;
    for (enum lab_text text = 1; text < LAB_TEXTS; text++) {
        lab_set_language(LAB_CHINESE);
        const char *chinese = lab_text(text);
        lab_set_language(LAB_ENGLISH);
        if (chinese == NULL) {
            fail_msg("no Chinese for \"%s\"", lab_text(text));
            return;
        }
        assert_has_names_of(chinese, lab_text(text));
        assert_has_names_of(lab_text(text), chinese);
    }
}

static void every_explanation_fits_its_two_lines(void **state)
{
    (void)state;
    const struct canvas canvas = {.width = 80, .glyphs = glyphs_get(false)};
    for (unsigned i = 0; i < LAB_VERDICTS * LAB_LANGUAGES; i++) {
        struct lab_message message = {
            .term = 12,
            .index = 34,
            .log_term = 11,
            .outcome = {.verdict = i / LAB_LANGUAGES, .term = 11, .index = 34, .index_term = 10}};
        enum lab_verdict verdict = message.outcome.verdict;
        message.outcome.raises_term = verdict == LAB_VOTES || verdict == LAB_HAS_NEWER_LOG ||
                                      (verdict >= LAB_LACKS_PREVIOUS && verdict <= LAB_NOTHING_NEW);
        message.outcome.was = RAFT_LEADER;
        lab_set_language(i % LAB_LANGUAGES);
        struct lab_string why = lab_explain(&message);
        lab_set_language(LAB_ENGLISH);
        if (paragraph_rows(&canvas, why.text) > 2 || strchr(why.text, '{') != NULL) fail_msg("%s", why.text);
    }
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

static void the_plain_picture_cuts_no_short_entry(void **state)
{
    (void)state;
    struct session *session = BEGIN("members 7", "log plain", "until leader and settled", "put x=10",
                                    "until logged x=10 and sending");
    struct controller *controller = controller_new(session, glyphs_get(false));
    struct canvas canvas = {.cells = NULL};
    struct buf text = {0};
    must(controller_do(controller, "picture plain"));
    controller_draw(controller, &canvas, 80, 24);
    for (int y = 0; y < 24; y++) {
        canvas_row_text(&canvas, y, &text);
        buf_append_byte(&text, '\n');
    }
    if (strstr(buf_string(&text), "2 x=10") == NULL) fail_msg("%s", buf_string(&text));
    buf_deinit(&text);
    canvas_deinit(&canvas);
    controller_free(controller);
    session_free(session);
}

static void any_size_can_be_drawn(void **state)
{
    static const struct input inputs[] = {{.key = INPUT_CLICK, .x = 3, .y = 1},
                                          {.key = INPUT_CLICK, .x = 0, .y = 9},
                                          {.key = INPUT_DOWN},
                                          {.key = 's'}};
    (void)state;
    struct session *session = BEGIN("members 7", "until leader", "put x=1", "cut S1", "run 500ms");
    struct controller *controller = controller_new(session, glyphs_get(false));
    lab_set_language(LAB_CHINESE);
    struct canvas canvas = {.cells = NULL};
    for (int lesson = 0; lesson < 3; lesson++) {
        for (int width = 1; width < 140; width += 7)
            for (int height = 1; height < 50; height += 6)
                controller_draw(controller, &canvas, width, height);
        controller_draw(controller, &canvas, 5, 3);
        for (size_t i = 0; i < sizeof(inputs) / sizeof(inputs[0]); i++)
            controller_handle(controller, &inputs[i]);
        must(controller_do(controller, lesson == 0 ? "picture plain"
                                                   : "lesson " SOURCE_FOLDER
                                                     "/tui/lab/lessons/01-election.lesson"));
    }
    lab_set_language(LAB_ENGLISH);
    canvas_deinit(&canvas);
    controller_free(controller);
    session_free(session);
}

/* ---- lessons ---- */

static void every_lesson_runs_to_its_end(void **state)
{
    (void)state;
    struct session *session = BEGIN("seed 1");
    glob_t lessons;
    assert_int_equal(glob(SOURCE_FOLDER "/tui/lab/lessons/*.lesson", 0, NULL, &lessons), 0);
    assert_true(lessons.gl_pathc >= 21);
    for (size_t number = 0; number < lessons.gl_pathc; number++)
        must(lesson_check(session, lessons.gl_pathv[number], NULL));
    globfree(&lessons);
    session_free(session);
}

static void a_lesson_is_the_same_whatever_came_before(void **state)
{
    (void)state;
    struct buf frames[2] = {{0}, {0}};
    for (int i = 0; i < 2; i++) {
        struct session *session =
            i == 0 ? BEGIN("seed 1") : BEGIN("one-by-one on", "timers off", "snapshots 2", "run 1s");
        must(lesson_check(session, SOURCE_FOLDER "/tui/lab/lessons/03-replication.lesson", &frames[i]));
        session_free(session);
    }
    assert_true(frames[0].size > 10000 && bytes_equal(buf_bytes(&frames[0]), buf_bytes(&frames[1])));
    for (int i = 0; i < 2; i++) buf_deinit(&frames[i]);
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
        {"title: T\nformat: 7\n", "line 2: format 7 needs a newer release"},
        {"title: T\npage:\nask: x\nchoice: a\nright: 2\n", "page 1: choices need"},
        {"title: T\nhomework: yes\npage:\ntext: x\n", "page 1: homework has one task"},
        {"title: T\npage:\nsay: x\n", "line 3: there is no key \"say\""},
        {"text: x\npage:\n", "line 1: only title, format"},
        {"page:\ntext.fr: x\n", "line 2: the language \"fr\""},
        {"page:\nnonsense\n", "line 2: \"nonsense\" is not \"key: value\""},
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
    check_text("title: T\npage:\ntask: Crash one.\ncheck: down\nshow: cut S1\n",
               "page 1: its show lines do not solve the task");
    check_text("title: T\npage:\ntask: Have one up.\ncheck: up S1\nshow: heal\n",
               "page 1: the task is done before");
    check_text("title: T\npage:\ntext: x\npage:\ndo: until leader\nmust: not leader\n",
               "line 6: page 2: the lesson assumes this, but it is false");
    check_text("title: T\npage:\ndo: until leader\ndo: crash S7\n", "is not a member");
    check_text("title: T\npage:\ncheck: down\ntask: Crash.\ncheck: cut\n",
               "line 5: it replaces an earlier line");
    check_text("title: T\npage:\ntask: x\ncheck: down\nlimit: actions <= 2 and actions cut,kill = 0\n",
               "no command \"kill\"");
    check_text("title: T\npage:\ntask: Crash one.\n", "page 1: task and check go together");
    check_text("title: T\npage:\ntask: Crash one.\ncheck: down\n", "page 1: the task has no show lines");
    struct buf text = {0};
    buf_append_string(&text, "title: T\npage:\ntext: ");
    for (int i = 0; i < 100; i++) buf_append_string(&text, "much too long ");
    check_text(buf_string(&text), "page 1: the text does not fit in 80x24");
    buf_deinit(&text);
}

static void the_cluster_is_not_settled_before_it_has_acted_on_a_command(void **state)
{
    static const char *const cases[][2] = {
        {"put x=1", "told x=1"},
        {"put x=1 S2", "told x=1"},
        {"get x S2", "answered no such key"},
        {"add", "learner S4"},
        {"remove S3", "voters 2"},
        {"transfer S2", "leader S2"},
        {"timeout S2", "term 3"},
        {"get x S1", "answered no such key"},
    };
    (void)state;
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        struct session *session =
            BEGIN("log plain", "extensions off", "timeout S1", "until settled", cases[i][0], "until settled");
        if (!holds(session, cases[i][1])) fail_msg("settled too early after %s", cases[i][0]);
        session_free(session);
    }
}

static void a_timeout_starts_an_election_whenever_the_next_heartbeat_arrives(void **state)
{
    (void)state;
    for (int wait = 10; wait <= 100; wait += 10) {
        char pause[32];
        snprintf(pause, sizeof(pause), "run %dms", wait);
        struct session *session = BEGIN("log plain", "extensions off", "until settled", "run 200ms", pause,
                                        "timeout follower", "run 150ms");
        assert_true(holds(session, "term 3"));
        session_free(session);
    }
}

/* In these runs a heartbeat undoes the timeout, and what was recorded after it relies on that. */
static void a_run_of_an_earlier_format_keeps_its_course_also_when_saved_again(void **state)
{
    static const char *const formats[] = {"", "format 2\n", "format 3\n"};
    (void)state;
    for (size_t i = 0; i < sizeof(formats) / sizeof(formats[0]); i++) {
        struct buf text = {0};
        buf_printf(&text, "members 3\nseed 1\n%sextensions off\nto 212\ntimeout S3\nrun 150ms\n", formats[i]);
        for (int pass = 0; pass < 2; pass++) {
            struct session *session = BEGIN("reset");
            must(session_read(session, buf_string(&text)));
            assert_int_equal(holds(session, "term 3"), i == 2);
            buf_clear(&text);
            history_write(session_history(session), session_frame(session)->event, &text);
            session_free(session);
        }
        buf_deinit(&text);
    }
}

static void a_member_that_has_not_learnt_of_its_removal_is_outside(void **state)
{
    static const char *const ways[][3] = {{"crash S2", "crash S3", "down"}, {"cut S2", "get", "follower"}};
    (void)state;
    for (size_t i = 0; i < 2 * sizeof(ways) / sizeof(ways[0]); i++) {
        const char *const *way = ways[i / 2];
        bool is_old = i % 2 == 1;
        struct session *session = BEGIN("members 5", is_old ? "format 2" : "format 3", "timeout S1",
                                        "until leader S1 and settled", way[0], way[1], "run 6s", "remove S2");
        assert_false(session_frame(session)->member[1].is_outside);
        must(session_do(session, "run 3s"));
        const struct lab_frame *frame = session_frame(session);
        assert_string_equal(lab_role_name(&frame->member[1]), "outside");
        assert_string_equal(lab_role_name(&frame->member[3]), "follower");
        assert_int_equal(condition_member(way[2], frame), is_old ? 1 : 2);
        struct error *error = grammar_check_command("remove S2", frame);
        assert_true(error != NULL && strstr(error->text, "S2 was permanently removed") != NULL);
        error_free(error);
        session_free(session);
    }
}

static void a_candidate_has_a_dot_for_each_voter_that_it_knows(void **state)
{
    static const struct signs signs = {.vote = "y", .no = "n", .no_vote = "."};
    (void)state;
    struct session *session = BEGIN("members 5", "timeout S1", "until leader S1 and settled", "cut S2",
                                    "run 6s", "remove S2", "run 3s");
    assert_true(holds(session, "voters 4"));
    const struct lab_frame *frame = session_frame(session);
    assert_string_equal(draw_votes(frame, &frame->member[1], &signs).text, ".y...");
    session_free(session);
}

static void conditions_know_entries_and_keys_beyond_the_picture(void **state)
{
    (void)state;
    for (int snapshots = 0; snapshots < 2; snapshots++) {
        struct session *session =
            BEGIN(snapshots ? "snapshots 2" : "snapshots 0", "until settled", "put z=1");
        for (int i = 0; i < (snapshots ? 10 : LAB_ENTRIES_MAX); i++) {
            char line[32];
            snprintf(line, sizeof(line), "put %c=1", 'a' + i % 20);
            must(session_do(session, line));
            if (snapshots) must(session_do(session, "run 200ms"));
        }
        must(session_do(session, "run 1s"));
        assert_true(
            holds(session, "not logged z=1 and committed z=1 and not committed z=2 and applied S1 z=1"));
        session_free(session);
    }
}

static void a_removed_member_keeps_its_log(void **state)
{
    (void)state;
    struct session *session =
        BEGIN("timeout S1", "until settled", "put x=1", "until settled", "remove S3", "until removed S3");
    assert_true(holds(session, "logged S3 x=1"));
    session_free(session);
}

static void the_story_tells_that_a_snapshot_has_arrived(void **state)
{
    (void)state;
    struct session *session = BEGIN("log plain", "snapshots 2", "timeout S1", "until settled", "crash S3");
    for (int i = 0; i < 6; i++) {
        must(session_do(session, "put"));
        must(session_do(session, "run 200ms"));
    }
    must(session_do(session, "restart S3"));
    must(session_do(session, "until applied S3 x=6"));
    const struct lab_frame *frame = session_frame(session);
    assert_int_equal(frame->notes[0].kind, LAB_NOTE_INSTALLS);
    assert_int_equal(frame->notes[0].index, frame->member[2].first - 1);
    session_free(session);
}

static void the_story_tells_a_second_commit_at_the_same_index(void **state)
{
    static const char *const ways[] = {
        "wipe S1\nwipe S2\nwipe S3\ntimeout S3\nuntil leader S3\nput x=2\n",
        "rule up-to-date off\ncrash S1\ntimeout S3\nuntil leading S3\nrule up-to-date on\n",
    };
    (void)state;
    for (size_t i = 0; i < sizeof(ways) / sizeof(ways[0]); i++) {
        struct session *session =
            BEGIN("log plain", "timers off", "extensions off", "timeout S1", "until settled", "cut S3",
                  "put x=1", "until committed x=1", "drop all", "heal");
        must(session_read(session, ways[i]));
        must(session_do(session, "until commit-of S3 = 2"));
        const struct lab_note *note = session_frame(session)->notes;
        while (note->kind != LAB_NOTE_COMMIT && note->kind != LAB_NOTE_ACTION) note++;
        assert_true(note->kind == LAB_NOTE_COMMIT && note->index == 2);
        session_free(session);
    }
}

static void the_story_tells_an_action_before_its_effects(void **state)
{
    (void)state;
    const char *const actions[] = {"crash S1", "wipe S1", "pre-vote off"};
    for (size_t i = 0; i < sizeof(actions) / sizeof(actions[0]); i++) {
        struct session *session = BEGIN("timeout S1", "until leader S1 and settled", "put x=1", "get x");
        const struct lab_frame *frame = session_frame(session);
        uint64_t before = frame->notes_in_all;
        must(session_do(session, actions[i]));
        uint64_t effects = frame->notes_in_all - before - 1;
        assert_true(effects > 0);
        assert_string_equal(frame->notes[effects].text, actions[i]);
        must(session_do(session, "to 0"));
        must(session_do(session, "to end"));
        assert_string_equal(frame->notes[effects].text, actions[i]);
        session_free(session);
    }
}

static void the_story_says_whom_and_what_an_action_has_meant(void **state)
{
    (void)state;
    const char *const told[][2] = {
        {"cut leader,follower S3", "cut leader,follower S3 (S1, S2)"},
        {"put x=a,leader follower", "put x=a,leader follower (S2)"},
        {"get leader S2", "get leader S2"},
        {"rule majority", "rule majority (off)"},
        {"rule majority", "rule majority (on)"},
        {"rule majority off", "rule majority off"},
        {"crash follower", "crash follower (S2)"},
        {"restart down", "restart down (S2)"},
    };
    struct session *session = BEGIN("timeout S1", "until leader S1 and settled");
    const struct lab_frame *frame = session_frame(session);
    for (size_t i = 0; i < sizeof(told) / sizeof(told[0]); i++) {
        uint64_t before = frame->notes_in_all;
        must(session_do(session, told[i][0]));
        assert_string_equal(frame->notes[frame->notes_in_all - before - 1].text, told[i][1]);
    }
    session_free(session);
}

static void a_promotion_does_not_read_like_an_addition(void **state)
{
    (void)state;
    struct session *session =
        BEGIN("until leader and settled", "add", "until learner S4 and settled", "run 1s");
    assert_true(holds(session, "committed +S4 and logged +S1 and not logged ^S4"));
    must(session_do(session, "promote S4"));
    must(session_do(session, "until committed ^S4"));
    session_free(session);
}

static void a_second_leader_of_a_term_is_refused_with_that_reason(void **state)
{
    (void)state;
    struct session *session = BEGIN("timers off", "extensions off", "rule one-vote off", "timeout S1",
                                    "timeout S2", "until broken", "run 500ms", "until sending S2 S3");
    session_look_ahead(session);
    const struct lab_frame *frame = session_frame(session);
    size_t refused = 0;
    for (size_t i = 0; i < lab_messages_shown(frame); i++)
        refused += frame->messages[i].outcome.verdict == LAB_SECOND_LEADER;
    assert_true(refused > 0);
    session_free(session);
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
        cmocka_unit_test(a_session_survives_a_failed_assertion),
        cmocka_unit_test(checkpoints_and_branches_give_the_same_frames_as_a_run_from_the_seed),
        cmocka_unit_test(nonsense_is_refused_with_a_reason),
        cmocka_unit_test(terms_are_distinguishable_in_every_theme),
        cmocka_unit_test(the_plain_picture_cuts_no_short_entry),
        cmocka_unit_test(any_size_can_be_drawn),
        cmocka_unit_test(a_step_of_the_plain_picture_passes_over_heartbeats_and_is_undone_by_one),
        cmocka_unit_test(conditions_have_alternatives_and_counts),
        cmocka_unit_test(the_cluster_is_not_settled_before_it_has_acted_on_a_command),
        cmocka_unit_test(a_timeout_starts_an_election_whenever_the_next_heartbeat_arrives),
        cmocka_unit_test(a_run_of_an_earlier_format_keeps_its_course_also_when_saved_again),
        cmocka_unit_test(a_member_that_has_not_learnt_of_its_removal_is_outside),
        cmocka_unit_test(a_candidate_has_a_dot_for_each_voter_that_it_knows),
        cmocka_unit_test(conditions_know_entries_and_keys_beyond_the_picture),
        cmocka_unit_test(a_removed_member_keeps_its_log),
        cmocka_unit_test(the_story_tells_that_a_snapshot_has_arrived),
        cmocka_unit_test(the_story_tells_a_second_commit_at_the_same_index),
        cmocka_unit_test(the_story_tells_an_action_before_its_effects),
        cmocka_unit_test(the_story_says_whom_and_what_an_action_has_meant),
        cmocka_unit_test(a_promotion_does_not_read_like_an_addition),
        cmocka_unit_test(a_second_leader_of_a_term_is_refused_with_that_reason),
        cmocka_unit_test(the_catalogues_have_the_same_texts),
        cmocka_unit_test(every_explanation_fits_its_two_lines),
        cmocka_unit_test(every_lesson_runs_to_its_end),
        cmocka_unit_test(a_lesson_is_the_same_whatever_came_before),

        cmocka_unit_test(mistakes_in_a_lesson_are_reported),
        cmocka_unit_test(a_lesson_that_does_not_work_is_detected),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
