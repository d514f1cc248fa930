/* A pupil who presses any key sees no text whose premise is false, and can still finish the lesson.
 *
 *     test_lab_pupil [SEED [PLAYS]]      PLAYS of each lesson
 */
#include "base/duration.h"
#include "base/rng.h"
#include "tests/unit/lab_fixture.h"
#include "tui/lab/controller.h"
#include "tui/lab/frame/narration.h"
#include "tui/lab/session/command.h"

#include <glob.h>
#include <locale.h>
#include <stdio.h>
#include <stdlib.h>

#define LESSONS SOURCE_FOLDER "/tui/lab/lessons/"

enum { STEPS_MAX = 300, MISCHIEF_MAX = 12 };

static uint64_t first_seed = 1, plays = 1;

struct pupil {
    const char *lesson;
    uint64_t seed;
    struct session *session;
    struct controller *controller;
    struct buf text;
    unsigned detours, keys;
};

static void sit_down(struct pupil *pupil, const char *lesson)
{
    char line[LAB_LINE_MAX];
    pupil->lesson = lesson;
    pupil->session = BEGIN("seed 1");
    pupil->controller = controller_new(pupil->session, glyphs_get(false));
    snprintf(line, sizeof(line), "lesson %s", lesson);
    must(controller_do(pupil->controller, line));
}

static void leave(struct pupil *pupil)
{
    controller_free(pupil->controller);
    session_free(pupil->session);
    buf_deinit(&pupil->text);
}

static bool sees(struct pupil *pupil, const char *words)
{
    buf_clear(&pupil->text);
    controller_page_text(pupil->controller, &pupil->text);
    return strstr(buf_string(&pupil->text), words) != NULL;
}

/* A phrase is recognised by its longest piece without a name. */
static bool sees_phrase(struct pupil *pupil, const char *text)
{
    char longest[LAB_LINE_MAX] = "";
    for (const char *at = text; *at != 0; at += strspn(at, "{}")) {
        size_t size = strcspn(at, "{}");
        if (size > strlen(longest)) snprintf(longest, sizeof(longest), "%.*s", (int)size, at);
        at += size;
    }
    return sees(pupil, longest);
}

static void check_premises(struct pupil *pupil, const struct lab_phrase *phrase,
                           const struct lesson_lines *premises)
{
    const char *text = phrase->text[LAB_ENGLISH];
    if (text == NULL || !sees_phrase(pupil, text)) return;

    /* A text about another moment must say so. */
    struct lab_picture picture;
    const struct lab_frame *frame = controller_page_frame(pupil->controller);
    controller_picture(pupil->controller, &picture);
    assert_int_equal(picture.aside != NULL, frame != session_frame(pupil->session));

    const struct lesson_lines *all[] = {premises, &controller_lesson_open(pupil->controller)->must};
    for (size_t k = 0; k < 2; k++)
        if (lesson_unmet(all[k], frame) != NULL)
            fail_msg("%s, seed %llu: \"%s\" is shown, but not %s", pupil->lesson,
                     (unsigned long long)pupil->seed, text, lesson_unmet(all[k], frame));
    assert_true(strstr(text, "{leader}") == NULL || condition_leader(frame) != LAB_NOBODY);
}

/* If nothing more is said to happen by itself, another session lets two minutes pass from the same moment. It lacks
 * the later actions of a pupil who has gone back in time. */
static void check_standstill(const struct pupil *pupil)
{
    const char *said = controller_error(pupil->controller);
    if (said == NULL || strcmp(said, lab_text(SAY_NOTHING_MORE)) != 0) return;
    const struct lab_frame *now = session_frame(pupil->session);
    struct session *oracle = BEGIN("seed 1");
    struct buf text = {0};
    history_write(session_history(pupil->session), now->event, &text);
    buf_append_string(&text, "run 60s\nrun 60s\n");
    must(session_read(oracle, buf_string(&text)));
    const struct lab_frame *later = session_frame(oracle);
    for (size_t i = 0; i < now->members; i++) {
        const struct lab_member *a = &now->member[i], *b = &later->member[i];
        if (a->role != b->role || a->term != b->term || a->last != b->last || a->commit != b->commit)
            fail_msg("%s, seed %llu: %s changes after:\n%s", pupil->lesson, (unsigned long long)pupil->seed,
                     lab_name((int)i), buf_string(&text));
    }
    buf_deinit(&text);
    session_free(oracle);
}

/* An explanation names only terms that are on the screen, unless it says that it speaks of later. */
static void check_terms(const struct pupil *pupil)
{
    session_look_ahead(pupil->session);
    const struct lab_frame *frame = session_frame(pupil->session);
    for (size_t i = 0; i < lab_messages_shown(frame); i++) {
        const struct lab_message *message = &frame->messages[i];
        struct buf text = {0};
        buf_append_string(&text, lab_explain(message).text);
        const char *why = buf_string(&text), *at = strstr(why, " is already in term ");
        if (at == NULL) at = strstr(why, " leader of term ");
        bool is_later = bytes_starts_with(buf_bytes(&text), bytes_from_string(lab_text(SAY_WHEN_IT_ARRIVES)));
        if (at != NULL && !is_later &&
            strtoull(strpbrk(at, "0123456789"), NULL, 10) != frame->member[message->to].term)
            fail_msg("%s, seed %llu: %s", pupil->lesson, (unsigned long long)pupil->seed, why);
        buf_deinit(&text);
    }
}

static void press(struct pupil *pupil, uint32_t key)
{
    controller_handle(pupil->controller, &(const struct input){.key = key});
    pupil->keys++;
    if (key != INPUT_NONE) check_standstill(pupil);
    check_terms(pupil);
    const struct lesson_page *page = controller_page_open(pupil->controller);
    if (page == NULL) return;
    check_premises(pupil, &page->text, &page->must);
    check_premises(pupil, &page->ask, &page->must);
    check_premises(pupil, &page->answer, &page->must);
    check_premises(pupil, &page->done, &page->then);
    check_premises(pupil, &page->done, &(const struct lesson_lines){.lines = {page->check}, .count = 1});
    if (sees(pupil, "a mistake in the lesson"))
        fail_msg("%s, seed %llu: %s", pupil->lesson, (unsigned long long)pupil->seed,
                 buf_string(&pupil->text));
}

static void type(struct pupil *pupil, const char *keys)
{
    for (; *keys != 0; keys++) press(pupil, *keys == '>' ? INPUT_RIGHT : (uint32_t)*keys);
}

/* Any key of the table, or a digit. Lists and prompts are left at once, except that of the rules. A search with all
 * rules on changes nothing, and takes long. */
static void do_mischief(struct pupil *pupil, struct rng *rng)
{
    const struct lab_command *command = lab_command_at(rng_below(rng, lab_command_count()));
    uint32_t key = command->keys[0];
    if (key == 0) key = rng_chance(rng, 1, 2) ? INPUT_RIGHT : '1' + (uint32_t)rng_below(rng, 5);
    if (key == 'q' || (key == 'F' && (plays == 1 || !holds(pupil->session, "off")))) return;
    press(pupil, key);
    /* Messages that overtake each other, and impatience. */
    for (uint64_t i = key == 'y' || key == 'n' ? rng_below(rng, 12) : 0; i > 0; i--) press(pupil, key);
    if (key == 'X') press(pupil, '1' + (uint32_t)rng_below(rng, LAB_COMMON_RULES));
    if (key < 0x80 && strchr("?LuSTQ", (int)key) != NULL) press(pupil, INPUT_ESCAPE);
    for (uint64_t i = rng_below(rng, 4); i > 0; i--) {
        controller_advance(pupil->controller, (int64_t)rng_below(rng, 3 * SECOND));
        press(pupil, INPUT_NONE);
    }
}

static void check_on_lesson(struct pupil *pupil)
{
    if (controller_lesson(pupil->controller) != CONTROLLER_OFF_TRACK) return;
    sees(pupil, "");
    fail_msg("%s, page %zu, seed %llu: %s", pupil->lesson, controller_page(pupil->controller),
             (unsigned long long)pupil->seed, buf_string(&pupil->text));
}

/* Does what the screen asks for. */
static void obey(struct pupil *pupil)
{
    enum controller_lesson state = controller_lesson(pupil->controller);
    size_t page = controller_page(pupil->controller);
    pupil->detours += state == CONTROLLER_OFF_TRACK;
    press(pupil, controller_offers_choices(pupil->controller) ? '1'
                 : state == CONTROLLER_WAITS_FOR_TASK         ? 'w'
                                                              : INPUT_ENTER);

    /* Whatever a page has accepted, the next one does not complain of it. */
    if (controller_page(pupil->controller) != page) check_on_lesson(pupil);
}

static void play(struct pupil *pupil)
{
    struct rng rng;
    rng_init(&rng, pupil->seed);
    uint64_t pages = controller_lesson_open(pupil->controller)->page_count;
    for (int step = 0, mischiefs = 0; controller_lesson(pupil->controller) != CONTROLLER_LESSON_OVER;
         step++) {
        if (step == STEPS_MAX)
            fail_msg("%s, seed %llu: it does not end", pupil->lesson, (unsigned long long)pupil->seed);
        if (mischiefs < (int)pages && rng_chance(&rng, 1, 3)) {
            mischiefs++;
            for (uint64_t i = 1 + rng_below(&rng, MISCHIEF_MAX);
                 i > 0 && controller_page_open(pupil->controller) != NULL; i--)
                do_mischief(pupil, &rng);
        } else {
            obey(pupil);
        }
    }
}

static void a_random_pupil_is_told_nothing_false_and_finishes(void **state)
{
    (void)state;
    glob_t lessons;
    unsigned detours = 0, keys = 0;
    assert_int_equal(glob(LESSONS "*.lesson", 0, NULL, &lessons), 0);
    for (size_t number = 0; number < lessons.gl_pathc; number++)
        for (uint64_t i = 0; i < plays; i++) {
            struct pupil pupil = {.seed = first_seed + i * lessons.gl_pathc + number};
            sit_down(&pupil, lessons.gl_pathv[number]);
            play(&pupil);
            detours += pupil.detours;
            keys += pupil.keys;
            leave(&pupil);
        }
    print_message("%zu lessons, %llu times each: %u keys, %u times led back\n", lessons.gl_pathc,
                  (unsigned long long)plays, keys, detours);
    assert_true(detours >= 5);
    globfree(&lessons);
}

/* For each task: the keys that its text names, with > for the right arrow. The last is repeated until it is done. */
static const struct {
    const char *lesson, *tasks[4];
} by_hand[] = {
    {LESSONS "00-why-consensus.lesson", {NULL}},
    {LESSONS "01-election.lesson", {">", "5k", "5r>", "1c2c3c"}},
    {LESSONS "02-split-vote.lesson", {"n", "3t>"}},
    {LESSONS "03-replication.lesson", {"1p>", ">", "2p>"}},
    {LESSONS "04-commit.lesson", {"2c1p>", "1cp>", "h>"}},
    {LESSONS "05-survival.lesson", {"1cp>k", "3t>>>>2t>"}},
    {LESSONS "06-old-terms.lesson", {">"}},
    {LESSONS "07-partition.lesson", {"1c:put x=7 S1\n>", ":put x=8 leader\n>", "h>"}},
    {LESSONS "08-pre-vote.lesson", {"h>", "h>"}},
    {LESSONS "09-reads.lesson", {"3G>", "1g>", "3gn"}},
    {LESSONS "10-membership.lesson", {"am", "4on", "3Rn", ":joint S1,S4,S5\n>"}},
    {LESSONS "11-break-a-rule.lesson", {"1t3t>", ":find up-to-date\n"}},
    {LESSONS "12-log-repair.lesson", {">", "1p>"}},
    {LESSONS "13-retry.lesson", {":retry\n>", ":retry leader\n>"}},
};

static void who_does_as_the_text_says_never_goes_astray(void **state)
{
    (void)state;
    for (size_t i = 0; i < sizeof(by_hand) / sizeof(by_hand[0]); i++) {
        struct pupil pupil = {.seed = 0};
        const char *const *task = by_hand[i].tasks;
        sit_down(&pupil, by_hand[i].lesson);
        for (enum controller_lesson now;
             (now = controller_lesson(pupil.controller)) != CONTROLLER_LESSON_OVER; obey(&pupil)) {
            if (now == CONTROLLER_WAITS_FOR_TASK) {
                type(&pupil, *task);
                for (int k = 0; k < 60 && controller_lesson(pupil.controller) == now; k++)
                    type(&pupil, *task + strlen(*task) - 1);
                task++;
            }
            bool is_right =
                now == CONTROLLER_WAITS_FOR_TASK
                    ? sees_phrase(&pupil, controller_page_open(pupil.controller)->done.text[LAB_ENGLISH])
                    : !sees(&pupil, "Enter returns to");
            if (!is_right)
                fail_msg("%s, page %zu: %s", pupil.lesson, controller_page(pupil.controller),
                         buf_string(&pupil.text));
        }
        leave(&pupil);
    }
}

/* Moves in time, and does nothing else. That costs neither the page nor its check mark. */
static void stumble(struct pupil *pupil, struct rng *rng, bool may_go_back)
{
    static const char *const moves[] = {">",         ">>",         ">>>>>", "n", "nn",     "m",
                                        ":run 3s\n", ":step 40\n", " ",     "b", ":to 0\n"};
    const char *move = moves[rng_below(rng, sizeof(moves) / sizeof(moves[0]) - (may_go_back ? 0 : 2))];
    bool was_done = sees(pupil, "✓"), was_asked = controller_offers_choices(pupil->controller);
    size_t page = controller_page(pupil->controller);

    type(pupil, move);
    for (int i = 0; i < 4 && *move == ' '; i++) controller_advance(pupil->controller, 5 * SECOND);

    check_on_lesson(pupil);
    assert_int_equal(controller_page(pupil->controller), page);
    assert_true(!was_done || sees(pupil, "✓"));
    assert_true(!was_asked || controller_offers_choices(pupil->controller));
}

/* In homework, when to act is the task itself, so there the pupil stumbles only before and after it. */
static void play_clumsily(struct pupil *pupil)
{
    struct rng rng;
    rng_init(&rng, pupil->seed);
    bool is_lecture = !controller_lesson_open(pupil->controller)->is_homework;
    if (controller_has_editions(pupil->controller) && rng_chance(&rng, 1, 3))
        type(pupil, ":behaviour etcd\n");

    for (int step = 0; controller_page_open(pupil->controller) != NULL; step++) {
        bool reads = controller_lesson(pupil->controller) == CONTROLLER_WAITS_FOR_ENTER;
        assert_true(step < STEPS_MAX);
        if ((reads || is_lecture) && rng_chance(&rng, 2, 3)) stumble(pupil, &rng, is_lecture);
        obey(pupil);
        check_on_lesson(pupil);
    }
}

static void a_clumsy_pupil_stays_on_every_lesson(void **state)
{
    (void)state;
    glob_t lessons;
    assert_int_equal(glob(LESSONS "*.lesson", 0, NULL, &lessons), 0);

    for (uint64_t i = 0; i < plays * lessons.gl_pathc; i++) {
        struct pupil pupil = {.seed = first_seed + i};
        sit_down(&pupil, lessons.gl_pathv[i % lessons.gl_pathc]);
        play_clumsily(&pupil);
        leave(&pupil);
    }
    globfree(&lessons);
}

static void who_steps_too_far_has_done_the_task_and_who_acts_against_a_page_is_led_back(void **state)
{
    (void)state;
    struct pupil pupil = {.seed = 0};
    sit_down(&pupil, LESSONS "06-old-terms.lesson");
    type(&pupil, "1\n\n3\n");
    assert_true(sees(&pupil, "Step until S3 has entry 2"));
    type(&pupil, ":run 1s\n"); /* it stops at the goal, which lasts for a moment */
    assert_true(sees(&pupil, "(c) Three of five"));
    type(&pupil, ":again\n:step 200\n>>>");
    assert_true(sees(&pupil, "(c) Three of five"));
    type(&pupil, "\n1\n\n\n\n");
    assert_true(sees(&pupil, "(d) S5's entry 2") && holds(pupil.session, "leader S5"));
    type(&pupil, "5k");
    assert_true(sees(&pupil, "This page assumes that S5 leads") && sees(&pupil, "You did: crash S5."));
    type(&pupil, "\n\n");
    assert_true(sees(&pupil, "(d) S5's entry 2"));
    leave(&pupil);
}

/* The paper's five pictures: the term of each entry of S1 to S5. */
static void figure_8_has_the_logs_of_the_paper(void **state)
{
    (void)state;
    static const char *const pictures[][2] = {{"(a).", "12 12 1 1 1 "},
                                              {"(b) S5", "12 12 1 1 13 "},
                                              {"(c) Three", "124 12 12 1 13 "},
                                              {"(d) S5's", "13 13 13 13 13 "},
                                              {"(e) This", "124 124 124 1 13 "}};
    struct pupil pupil = {.seed = 0};
    sit_down(&pupil, LESSONS "06-old-terms.lesson");
    const struct lab_frame *frame = session_frame(pupil.session);
    for (size_t i = 0; i < sizeof(pictures) / sizeof(pictures[0]); i++) {
        for (int step = 0; step < STEPS_MAX && !sees(&pupil, pictures[i][0]); step++) obey(&pupil);
        buf_clear(&pupil.text);
        for (size_t member = 0; member < frame->members; member++) {
            for (size_t k = 0; k < frame->member[member].last; k++)
                buf_append_string(&pupil.text, LAB_NUMBER(frame->member[member].entries[k].term));
            buf_append_byte(&pupil.text, ' ');
        }
        assert_string_equal(buf_string(&pupil.text), pictures[i][1]);
    }
    leave(&pupil);
}

static void a_task_names_what_keeps_it_from_being_done(void **state)
{
    (void)state;
    struct pupil pupil = {.seed = 0};
    sit_down(&pupil, LESSONS "01-election.lesson");
    type(&pupil, "2\n\n1k2k3k");
    assert_true(sees(&pupil, "requires that a majority can work together"));
    type(&pupil, "r");
    assert_true(sees(&pupil, "until there is a leader"));
    leave(&pupil);
}

static void a_pupil_is_not_left_to_step_in_vain(void **state)
{
    (void)state;
    static const char *const ways[][3] = {
        {LESSONS "01-election.lesson", ":page 6\n5r:cut S1 S2\n", "h"},
        {LESSONS "04-commit.lesson", ":page 5\nh3k", "r"},
        {LESSONS "06-old-terms.lesson", ":page 3\n3k", "r"},
        {LESSONS "06-old-terms.lesson", ":page 3\n3c", ":heal S1 S3\n"},
        {LESSONS "07-partition.lesson", ":page 5\nh1k", "r"},
    };
    for (size_t i = 0; i < sizeof(ways) / sizeof(ways[0]); i++) {
        struct pupil pupil = {.seed = 0};
        sit_down(&pupil, ways[i][0]);
        type(&pupil, ways[i][1]);
        if (!sees(&pupil, "requires that")) fail_msg("%s", buf_string(&pupil.text));
        type(&pupil, ways[i][2]);
        type(&pupil, ":run 5s\n");
        assert_int_equal(controller_lesson(pupil.controller), CONTROLLER_WAITS_FOR_ENTER);
        leave(&pupil);
    }
}

static void the_actions_that_are_named_include_the_cause_and_none_that_was_undone(void **state)
{
    (void)state;
    static const char *const ways[][2] = {
        {"1\n2c", "You did: cut S2."},
        {"1\n2c5t3t4t5t5t", "You did: cut S2, [...], timeout S4, [...], timeout S5."},
        {"1\n5t5t5t4t", "You did: [...], timeout S5, timeout S5, timeout S4."},
        {"1\n5t5t5t4t2c3t3t", "timeout S4, cut S2, [...]."},
        {"1\n2c:run 1s\n3k:run 1s\n:to 0\n:to end\n", "You did: cut S2, crash S3."},
        {"1\n2c5t>>3kb", "You did: cut S2, timeout S5."},
        {"1\n2c5t>>3kb4k", "You did: cut S2, timeout S5, crash S4."},
        {"1\n2c5t>>3kb4kB:to end\n", "You did: cut S2, timeout S5, crash S3."},
    };
    for (size_t i = 0; i < sizeof(ways) / sizeof(ways[0]); i++) {
        struct pupil pupil = {.seed = 0};
        sit_down(&pupil, LESSONS "21-choose-leader.lesson");
        type(&pupil, ways[i][0]);
        if (!sees(&pupil, ways[i][1])) fail_msg("%s: %s", ways[i][0], buf_string(&pupil.text));
        leave(&pupil);
    }
}

/* The checks of `press` judge these ways. */
static void neither_a_standstill_nor_a_term_is_claimed_too_early(void **state)
{
    (void)state;
    static const char *const ways[][2] = {
        {LESSONS "00-why-consensus.lesson", "p\n>"},
        {LESSONS "06-old-terms.lesson", ":page 3\nnnnn"},
        {LESSONS "05-survival.lesson", ":page 4\nw\n:step 40\n"},
        {LESSONS "03-replication.lesson", "1p>:delay next 30s\n:delay next 30s\n>>n"},
        {LESSONS "01-election.lesson",
         ":behaviour etcd\n:members 3\n:pre-vote off\n:cut S1\n:timeout S2\n:until candidate S2\n:step 3\n"
         ":delay S3>S2 300ms\n:timeout S2\n:step 2\n:drop S2>S3\n"},
    };
    for (size_t i = 0; i < sizeof(ways) / sizeof(ways[0]); i++) {
        struct pupil pupil = {.seed = 0};
        sit_down(&pupil, ways[i][0]);
        type(&pupil, ways[i][1]);
        leave(&pupil);
    }
}

static void a_digit_that_is_no_choice_selects_a_member(void **state)
{
    (void)state;
    struct pupil pupil = {.seed = 0};
    sit_down(&pupil, LESSONS "01-election.lesson");
    type(&pupil, "5k");
    assert_true(holds(pupil.session, "down S5") && sees(&pupil, "exactly 5 members are running"));
    leave(&pupil);
}

static void a_task_that_is_lost_says_so(void **state)
{
    (void)state;
    static const char *const ways[][3] = {
        {LESSONS "05-survival.lesson", "1cpk", "because S1 does not believe that it leads, and"},
        {LESSONS "21-choose-leader.lesson", "1\n5t:run 1s\nt:run 1s\nt", "no actions left"},
        {LESSONS "22-split-five.lesson", "2\n1t:until leader\n", "because a member believes that it leads."},
        {LESSONS "25-silent-commit.lesson", "2\n1pk", "no member has x=1 in its log"},
    };
    for (size_t i = 0; i < sizeof(ways) / sizeof(ways[0]); i++) {
        struct pupil pupil = {.seed = 0};
        sit_down(&pupil, ways[i][0]);
        type(&pupil, ways[i][1]);
        if (!sees(&pupil, "can no longer be solved") || !sees(&pupil, ways[i][2]))
            fail_msg("%s", buf_string(&pupil.text));
        type(&pupil, "\n");
        assert_int_equal(controller_lesson(pupil.controller), CONTROLLER_WAITS_FOR_TASK);
        leave(&pupil);
    }
}

static void running_on_stops_where_the_next_page_begins(void **state)
{
    (void)state;
    struct pupil pupil = {.seed = 0};
    sit_down(&pupil, LESSONS "03-replication.lesson");
    type(&pupil, "1p:run 1s\n\n");
    assert_true(sees(&pupil, "but it is not committed"));
    leave(&pupil);
}

static void turning_the_page_does_not_repeat_an_action_that_was_taken_back(void **state)
{
    (void)state;
    struct pupil pupil = {.seed = 0};
    sit_down(&pupil, LESSONS "27-forgotten-vote.lesson");
    type(&pupil, "1>W:to 0\n\n");
    assert_int_equal(controller_lesson(pupil.controller), CONTROLLER_WAITS_FOR_TASK);
    leave(&pupil);
}

static void a_wrong_key_in_homework_is_taken_back(void **state)
{
    (void)state;
    struct pupil pupil = {.seed = 0};
    sit_down(&pupil, LESSONS "24-lose-an-entry.lesson");
    type(&pupil, "2\n3t:until leader S3\n:run 1s\nk");
    assert_true(sees(&pupil, "← goes back"));
    type(&pupil, "bh:until not logged x=1\n");
    assert_true(sees(&pupil, "To hand it in"));
    leave(&pupil);
}

static void hints_come_one_by_one_and_a_prediction_before_the_answer(void **state)
{
    (void)state;
    struct pupil pupil = {.seed = 0};
    sit_down(&pupil, LESSONS "27-forgotten-vote.lesson");
    type(&pupil, "\n\n\n");
    assert_false(sees(&pupil, "vote twice"));
    type(&pupil, "2");
    assert_true(sees(&pupil, "Not quite") && sees(&pupil, "vote twice"));
    type(&pupil, "\ni");
    assert_true(sees(&pupil, "Hint 1 of 2") && !sees(&pupil, "must not get S1's entry"));
    type(&pupil, "i");
    assert_true(sees(&pupil, "must not get S1's entry"));
    type(&pupil, "X1");
    assert_true(sees(&pupil, "breaks a limit"));
    leave(&pupil);
}

static void homework_is_handed_in_only_where_it_is_solved(void **state)
{
    (void)state;
    struct pupil pupil = {.seed = 0};
    sit_down(&pupil, LESSONS "24-lose-an-entry.lesson");
    type(&pupil, "2\n3t:until leader S3\nh:until not logged x=1\n");
    for (int i = 0; i < 2; i++) { /* on the page of the task, and after it */
        type(&pupil, i == 0 ? "bbb" : "\nbbb");
        assert_true(sees(&pupil, "Make x=1 vanish"));
        press(&pupil, INPUT_END);
        assert_true(sees(&pupil, "To hand it in"));
    }
    press(&pupil, INPUT_HOME);
    assert_true(sees(&pupil, "before the homework begins") && !sees(&pupil, "breaks a limit"));
    press(&pupil, INPUT_END);
    type(&pupil, "hhhh");
    assert_true(sees(&pupil, "To hand it in"));
    leave(&pupil);
}

/* Ways on which a sentence would be false, although the plainest premises hold. */
static void a_sentence_is_not_said_beside_its_way(void **state)
{
    (void)state;
    static const struct {
        const char *lesson, *keys, *before, *aside, *sentence;
    } ways[] = {
        {LESSONS "01-election.lesson", "2\n\n:until leader\n\n2\n", "Cut the leader's power",
         "1k5c2c3c:until not leading\n", "The leader is down"},
        {LESSONS "03-replication.lesson", "1p>\n2\n", "until the client has its answer",
         ":drop all\n:get OK serializable\n:until answered OK\n", "The client has its OK"},
        {LESSONS "06-old-terms.lesson", "1", "S5 has three", ":crash S3\n", "S5 has three"},
        {LESSONS "06-old-terms.lesson", ":page 3\n", "It reaches only S3", "3k", "It reaches only S3"},
        {LESSONS "06-old-terms.lesson", ":page 3\n", "It reaches only S3", "h", "It reaches only S3"},
        {LESSONS "06-old-terms.lesson", ":page 4\n", "will tell S1", ":crash S2\n", "will tell S1"},
        {LESSONS "06-old-terms.lesson", ":page 4\n", "will tell S1", ":cut S2\n", "will tell S1"},
        {LESSONS "10-membership.lesson", ":page 3\n\n", "S4 has the same keys", "4c1p:run 500ms\n",
         "S4 has the same keys"},
        {LESSONS "10-membership.lesson", ":page 3\n\n", "S4 has the same keys", "4k1p:run 500ms\n",
         "S4 has the same keys"},
        {LESSONS "07-partition.lesson", "ww\n2\n\nww\n", "final value of x",
         ":put x=9 leader\n:until told x=9\n", "final value of x"},
        {LESSONS "23-commit-with-three.lesson", "", "Its client is waiting", ":run 10s\n3t",
         "Its client is waiting"},
        {LESSONS "24-lose-an-entry.lesson", "", "They are cut off", "h", "They are cut off"},
    };
    for (size_t i = 0; i < sizeof(ways) / sizeof(ways[0]); i++) {
        struct pupil pupil = {.seed = 0};
        sit_down(&pupil, ways[i].lesson);
        type(&pupil, ways[i].keys);
        if (!sees(&pupil, ways[i].before)) fail_msg("%s: %s", pupil.lesson, buf_string(&pupil.text));
        type(&pupil, ways[i].aside);
        if (sees(&pupil, ways[i].sentence)) fail_msg("%s: %s", pupil.lesson, buf_string(&pupil.text));
        leave(&pupil);
    }
}

int main(int count, char **arguments)
{
    if (setlocale(LC_CTYPE, "C.UTF-8") == NULL) return 77;
    if (count > 1) first_seed = strtoull(arguments[1], NULL, 10);
    if (count > 2) plays = strtoull(arguments[2], NULL, 10);
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(who_does_as_the_text_says_never_goes_astray),
        cmocka_unit_test(who_steps_too_far_has_done_the_task_and_who_acts_against_a_page_is_led_back),
        cmocka_unit_test(a_clumsy_pupil_stays_on_every_lesson),
        cmocka_unit_test(figure_8_has_the_logs_of_the_paper),
        cmocka_unit_test(a_task_names_what_keeps_it_from_being_done),
        cmocka_unit_test(a_pupil_is_not_left_to_step_in_vain),
        cmocka_unit_test(the_actions_that_are_named_include_the_cause_and_none_that_was_undone),
        cmocka_unit_test(neither_a_standstill_nor_a_term_is_claimed_too_early),
        cmocka_unit_test(a_digit_that_is_no_choice_selects_a_member),
        cmocka_unit_test(a_task_that_is_lost_says_so),
        cmocka_unit_test(running_on_stops_where_the_next_page_begins),
        cmocka_unit_test(turning_the_page_does_not_repeat_an_action_that_was_taken_back),
        cmocka_unit_test(a_wrong_key_in_homework_is_taken_back),
        cmocka_unit_test(hints_come_one_by_one_and_a_prediction_before_the_answer),
        cmocka_unit_test(homework_is_handed_in_only_where_it_is_solved),
        cmocka_unit_test(a_sentence_is_not_said_beside_its_way),
        cmocka_unit_test(a_random_pupil_is_told_nothing_false_and_finishes),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
