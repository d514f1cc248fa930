/* The laboratory in a lecture: a presentation remote gets through every lesson, and in a terminal of 80x24 every label
 * can be read. The labels are judged by what the cells of the screen say.
 *
 *     test_lab_projector [FIRST_SEED RUNS] */
#include "base/array.h"
#include "base/duration.h"
#include "base/memory.h"
#include "base/rng.h"
#include "tests/unit/lab_fixture.h"
#include "tui/lab/controller_internal.h"
#include "tui/lab/frame/folds.h"
#include "tui/lab/frame/narration.h"
#include "tui/lab/picture/paragraph.h"
#include "tui/lab/picture/ring.h"

#include <glob.h>
#include <locale.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>
#include <unistd.h>

enum { WIDTH = 80, HEIGHT = 24, PRESSES_MAX = 100 };

static uint64_t first_seed = 1, runs = 100;

struct lecture {
    struct session *session;
    struct controller *controller;
    struct canvas canvas;
    size_t labels, counted_labels; /* how many were checked so far */
};

static void lecture_begin(struct lecture *lecture)
{
    *lecture = (struct lecture){.session = BEGIN("behaviour paper")};
    lecture->controller = controller_new(lecture->session, glyphs_get(false));
    must(controller_do(lecture->controller, "picture plain"));
}

static void lecture_end(struct lecture *lecture)
{
    canvas_deinit(&lecture->canvas);
    controller_free(lecture->controller);
    session_free(lecture->session);
    lab_set_language(LAB_ENGLISH);
}

static void press(struct lecture *lecture, uint32_t key)
{
    controller_handle(lecture->controller, &(const struct input){.key = key});
}

static void type(struct lecture *lecture, const char *const *lines)
{
    for (; *lines != NULL; lines++) must(controller_do(lecture->controller, *lines));
}

static struct lab_string text_at(const struct canvas *canvas, int x, int y, int columns)
{
    struct buf text = {0};
    for (int i = 0; i < columns; i++) canvas_cell_text(canvas_cell(canvas, x + i, y), &text);
    return lab_string_take(&text);
}

static void expect_on_screen(const struct canvas *canvas, bool holds, const char *what)
{
    if (holds) return;
    for (int y = 0; y < canvas->height; y++) print_error("%s\n", text_at(canvas, 0, y, canvas->width).text);
    fail_msg("%s", what);
}

static bool shows(struct lecture *lecture, const char *text)
{
    controller_draw(lecture->controller, &lecture->canvas, WIDTH, HEIGHT);
    for (int y = 0; y < HEIGHT; y++)
        if (strstr(text_at(&lecture->canvas, 0, y, WIDTH).text, text) != NULL) return true;
    return false;
}

/* ---- what must hold in every frame ---- */

static bool overlap(const struct lab_place *a, const struct lab_place *b)
{
    bool share_columns = a->x < b->x + b->width && b->x < a->x + a->width;
    return share_columns && a->y < b->y + b->height && b->y < a->y + a->height;
}

static void check_box(const struct canvas *canvas, const struct lab_place *box)
{
    expect_on_screen(canvas, strcmp(text_at(canvas, box->x + 1, box->y, 2).text, lab_name(box->member)) == 0,
                     "a member's name is covered");
    for (int y = box->y; y < box->y + box->height; y++) {
        bool has_left = strstr("╭│╰╔║╚", text_at(canvas, box->x, y, 1).text) != NULL;
        bool has_right = strstr("╮│╯╗║╝", text_at(canvas, box->x + box->width - 1, y, 1).text) != NULL;
        expect_on_screen(canvas, has_left && has_right, "a member's frame is covered");
    }
}

/* Returns how many messages the text of a label stands for. */
static size_t count_in(const char *label)
{
    const char *times = strstr(label, "×"), *plus = strstr(label, "(+"), *arrow = strstr(label, "←");
    if (times != NULL) return strtoul(arrow != NULL ? arrow + strlen("←") : label, NULL, 10);
    return 1 + (plus != NULL ? strtoul(plus + 2, NULL, 10) : 0);
}

/* Checks that the label points at its receiver, on the side where that sits, and counts all messages of its link. */
static size_t check_label(const struct lecture *lecture, const struct lab_picture *picture,
                          const struct lab_place *place)
{
    const struct lab_message *messages = picture->frame->messages, *named = messages;
    while (named->number != place->message) named++;
    size_t on_link = 0;
    for (size_t i = 0; i < lab_messages_shown(picture->frame); i++)
        on_link += lab_is_shown(picture, &messages[i]) && messages[i].from == named->from &&
                   messages[i].to == named->to;

    const struct canvas *canvas = &lecture->canvas;
    const struct lab_place *boxes = controller_places(lecture->controller)->items;
    bool goes_left = boxes[named->to].x < boxes[named->from].x;
    struct lab_string tip = lab_printf(goes_left ? "%s←" : "→%s", lab_name(named->to));
    struct lab_string found =
        text_at(canvas, goes_left ? place->x : place->x + place->width - 3, place->y, 3);
    expect_on_screen(canvas, strcmp(found.text, tip.text) == 0, "a label does not point at its receiver");
    expect_on_screen(canvas, count_in(text_at(canvas, place->x, place->y, place->width).text) == on_link,
                     "a label miscounts the messages of its link");

    struct lab_string label = text_at(canvas, place->x, place->y, place->width);
    bool asks_for_vote = named->type == RAFT_VOTE || named->type == RAFT_PRE_VOTE;
    expect_on_screen(canvas, !asks_for_vote || strstr(label.text, lab_name(named->from)) != NULL,
                     "a label does not name the candidate");
    return on_link;
}

static void check_ring(struct lecture *lecture, const struct lab_picture *picture)
{
    const struct lab_places *places = controller_places(lecture->controller);
    size_t unlabelled = picture->frame->message_count;
    for (size_t i = 0; i < lab_messages_shown(picture->frame); i++)
        unlabelled -= !lab_is_shown(picture, &picture->frame->messages[i]);

    for (size_t i = 0; i < picture->frame->members; i++) check_box(&lecture->canvas, &places->items[i]);
    for (size_t i = 0; i < places->count; i++) {
        if (places->items[i].member != LAB_NOBODY) continue;
        size_t count = check_label(lecture, picture, &places->items[i]);
        unlabelled -= count;
        lecture->labels++;
        lecture->counted_labels += count > 1;
    }
    expect_on_screen(&lecture->canvas, unlabelled == 0 || shows(lecture, lab_printf("+%zu", unlabelled).text),
                     "a message is neither labelled nor counted");
}

static void check_frame(struct lecture *lecture)
{
    struct lab_picture picture;
    controller_draw(lecture->controller, &lecture->canvas, WIDTH, HEIGHT);
    controller_picture(lecture->controller, &picture);
    const struct lab_places *places = controller_places(lecture->controller);

    for (size_t i = 0; i < places->count; i++)
        for (size_t k = 0; k < i; k++)
            expect_on_screen(&lecture->canvas, !overlap(&places->items[i], &places->items[k]),
                             "two labels overlap");
    if (picture.is_projected && controller_lesson(lecture->controller) == CONTROLLER_PLAYS_SCENE)
        expect_on_screen(&lecture->canvas, !shows(lecture, lab_format(SAY_NOTE_ACTION, "").text),
                         "the caption of a scene is a command");
    if (picture.is_projected || (picture.is_plain && !picture.shows_variables)) check_ring(lecture, &picture);
}

/* Checks the moment in the usual picture and on the projector. */
static void check_moment(struct lecture *lecture)
{
    for (int i = 0; i < 2; i++) {
        must(controller_do(lecture->controller, "projector"));
        check_frame(lecture);
    }
}

/* ---- lessons ---- */

static void check_text(struct lecture *lecture)
{
    const struct lab_places *places = controller_places(lecture->controller);
    check_frame(lecture);
    expect_on_screen(&lecture->canvas, !places->is_text_cut, "the text does not fit");
    expect_on_screen(&lecture->canvas, (places->pointed & ~places->parts) == 0, "the text points to nothing");
}

static void check_right_choice(struct lecture *lecture)
{
    const struct lesson_page *page = controller_page_open(lecture->controller);
    struct buf ticked = {0};
    buf_append_string(&ticked, "✓ ");
    controller_phrase(lecture->controller, &page->choices.items[page->right - 1], &ticked);
    expect_on_screen(&lecture->canvas, shows(lecture, buf_string(&ticked)), "the right choice has no tick");
    buf_deinit(&ticked);
}

static void present(struct lecture *lecture, const char *path)
{
    struct controller *controller = lecture->controller;
    must(controller_open_lesson(controller, path));

    for (int presses = 0; controller_lesson(controller) != CONTROLLER_LESSON_OVER; presses++) {
        if (presses == PRESSES_MAX || controller_lesson(controller) == CONTROLLER_OFF_TRACK)
            fail_msg("%s: PgDn does not get past page %zu", path, controller_page(controller));
        check_text(lecture);

        bool asks = controller_offers_choices(controller);
        press(lecture, INPUT_PAGE_DOWN);
        if (controller_error(controller) != NULL) continue; /* homework waits for a second press */
        if (asks) check_right_choice(lecture);
        check_moment(lecture);
        while (controller_lesson(controller) == CONTROLLER_PLAYS_SCENE) {
            assert_true(controller_is_playing(controller));
            controller_advance(controller, 100 * MILLISECOND);
            check_moment(lecture);
        }
    }
}

static void every_lesson_is_presented_with_one_key_and_readable_frames(void **state)
{
    (void)state;
    glob_t lessons;
    assert_int_equal(glob(SOURCE_FOLDER "/tui/lab/lessons/*.lesson", 0, NULL, &lessons), 0);

    for (enum lab_language language = 0; language < LAB_LANGUAGES; language++) {
        struct lecture lecture;
        lecture_begin(&lecture);
        lab_set_language(language);
        press(&lecture, 'j');
        for (size_t i = 0; i < lessons.gl_pathc; i++) present(&lecture, lessons.gl_pathv[i]);
        assert_true(lecture.labels > 500);
        lecture_end(&lecture);
    }
    globfree(&lessons);
}

/* Presses PgDn and PgUp at random, and then only PgUp. */
static void wander(struct lecture *lecture, const char *path, struct rng *rng)
{
    struct controller *controller = lecture->controller;
    must(controller_open_lesson(controller, path));
    if (controller_lesson_open(controller)->is_homework) return;

    for (int presses = 0; presses < 30 || controller_page(controller) > 1; presses++) {
        size_t page = controller_page(controller);
        bool is_over = controller_lesson(controller) == CONTROLLER_LESSON_OVER;
        bool goes_back = presses >= 30 || is_over || rng_below(rng, 6) == 0;
        press(lecture, goes_back ? INPUT_PAGE_UP : INPUT_PAGE_DOWN);

        check_text(lecture);
        expect_on_screen(&lecture->canvas, controller_lesson(controller) != CONTROLLER_OFF_TRACK,
                         "the remote has led off the track");
        expect_on_screen(&lecture->canvas, !goes_back || controller_page(controller) == MAX(page - 1, 1),
                         "PgUp does not turn back");
    }
}

static void the_remote_goes_back_from_anywhere(void **state)
{
    (void)state;
    glob_t lessons;
    assert_int_equal(glob(SOURCE_FOLDER "/tui/lab/lessons/*.lesson", 0, NULL, &lessons), 0);
    struct rng rng;
    rng_init(&rng, first_seed);

    for (size_t i = 0; i < lessons.gl_pathc; i++) {
        struct lecture lecture;
        lecture_begin(&lecture);
        press(&lecture, 'j');
        wander(&lecture, lessons.gl_pathv[i], &rng);
        lecture_end(&lecture);
    }
    globfree(&lessons);
}

static void the_remote_warns_before_it_spoils_homework(void **state)
{
    (void)state;
    struct lecture lecture;
    lecture_begin(&lecture);
    must(
        controller_open_lesson(lecture.controller, SOURCE_FOLDER "/tui/lab/lessons/21-choose-leader.lesson"));
    const char *task = session_history(lecture.session)->task;

    /* A student who answers after the first warning is warned again at the task. */
    press(&lecture, INPUT_PAGE_DOWN);
    assert_true(shows(&lecture, "would not count"));
    press(&lecture, '1');
    while (controller_lesson(lecture.controller) != CONTROLLER_WAITS_FOR_TASK)
        press(&lecture, INPUT_PAGE_DOWN);
    press(&lecture, INPUT_PAGE_DOWN);
    assert_true(shows(&lecture, "would not count"));
    assert_string_equal(task, "choose-leader");

    press(&lecture, INPUT_PAGE_DOWN);
    assert_string_equal(task, "");
    lecture_end(&lecture);
}

static void without_a_lesson_the_remote_steps_on_a_projector(void **state)
{
    (void)state;
    struct lecture lecture;
    lecture_begin(&lecture);
    type(&lecture, LAB_LIST("timeout S2", "projector on"));

    press(&lecture, INPUT_PAGE_DOWN);
    assert_true(shows(&lecture, "RequestVote S2"));
    press(&lecture, INPUT_PAGE_UP);
    assert_int_equal(session_frame(lecture.session)->event, 0);
    lecture_end(&lecture);
}

/* ---- random runs ---- */

static void play_at_random(struct lecture *lecture, uint64_t seed)
{
    static const char *const lines[] = {
        "timeout {a}", "put {a}",    "put {a}",        "put a-very-long-key=很长很长的值 {a}",
        "get x {a}",   "cut {a}",    "cut {a},{b}",    "cut {a} {b}",
        "cut {a}>{b}", "heal",       "crash {a}",      "restart down",
        "next",        "next 3",     "duplicate next", "slow 300ms {a}",
        "run 150ms",   "heartbeats", "pick next",      "properties"};
    struct rng rng;
    rng_init(&rng, seed);
    size_t members = 3 + seed % 5;
    lab_set_language((enum lab_language)rng_below(&rng, LAB_LANGUAGES));
    type(lecture, LAB_LIST(rng_below(&rng, 4) == 0 ? "behaviour etcd" : "behaviour paper",
                           lab_printf("members %zu", members).text,
                           lab_printf("seed %s", LAB_NUMBER(seed)).text, "until leader"));

    for (int i = 0; i < 30; i++) {
        const struct lab_value names[] = {{"a", lab_name((int)rng_below(&rng, members))},
                                          {"b", lab_name((int)rng_below(&rng, members))}};
        struct buf line = {0};
        lab_fill(&line, lines[rng_below(&rng, ARRAY_COUNT(lines))], names, ARRAY_COUNT(names));
        error_free(controller_do(lecture->controller, buf_string(&line))); /* it may make no sense now */
        buf_deinit(&line);

        controller_warn(lecture->controller, "");
        check_moment(lecture);
    }
}

static void no_label_overlaps_another_in_random_runs(void **state)
{
    (void)state;
    size_t counted_labels = 0;
    for (uint64_t seed = first_seed; seed < first_seed + runs; seed++) {
        struct lecture lecture;
        lecture_begin(&lecture);
        play_at_random(&lecture, seed);
        counted_labels += lecture.counted_labels;
        lecture_end(&lecture);
    }
    assert_true(counted_labels > runs);
}

/* ---- long logs ---- */

/* Types five logs that have a common beginning, and then end or go on in a term of their own. */
static void type_long_logs(struct lecture *lecture, struct rng *rng)
{
    struct buf line = {0};
    buf_append_string(&line, "logs");
    for (uint64_t member = 0; member < 5; member++) {
        uint64_t shared = member == 0 ? 30 : 2 + rng_below(rng, 29), own = 4 * rng_below(rng, 2);
        for (uint64_t i = 0; i < shared + own; i++)
            buf_printf(&line, " %s", LAB_NUMBER(i < shared ? 1 + i / 10 : 4 + member));
        if (member < 4) buf_append_string(&line, " /");
    }
    type(lecture, LAB_LIST(buf_string(&line), "projector on"));
    buf_deinit(&line);
}

static void a_projector_folds_long_logs_and_hides_no_difference(void **state)
{
    (void)state;
    struct rng rng;
    rng_init(&rng, first_seed);
    for (uint64_t i = 0; i < runs; i++) {
        struct lecture lecture;
        lecture_begin(&lecture);
        type_long_logs(&lecture, &rng);
        check_frame(&lecture);
        expect_on_screen(&lecture.canvas, !controller_places(lecture.controller)->has_earlier_entries,
                         "the beginning of the logs is hidden");

        const struct lab_frame *frame = session_frame(lecture.session);
        for (uint64_t index = 1; index < LAB_ENTRIES_MAX; index++)
            for (size_t k = 0; k < frame->members; k++)
                assert_int_equal(frame->member[k].entries[index - 1].term,
                                 frame->member[k].entries[folds_end_of_run(frame, index) - 1].term);
        lecture_end(&lecture);
    }
}

/* ---- partitions ---- */

/* Walks from a cell in all directions, but not across a line or into a box. Returns a bit for each member that it
 * has reached. */
static unsigned walk(struct canvas *canvas, const struct lab_places *places, int x, int y)
{
    if (x < 0 || x >= canvas->width || y < 0 || y >= canvas->height) return 0;
    for (size_t i = 0; i < places->count; i++)
        if (overlap(&places->items[i], &(struct lab_place){.x = x, .y = y, .width = 1, .height = 1}))
            return 1U << i;
    if (canvas_cell(canvas, x, y)->style != STYLE_NORMAL) return 0;

    canvas_restyle(canvas, x, y, 1, STYLE_DIM);
    unsigned members = walk(canvas, places, x - 1, y) | walk(canvas, places, x + 1, y);
    return members | walk(canvas, places, x, y - 1) | walk(canvas, places, x, y + 1);
}

static void check_partition(struct lab_frame *frame, const uint64_t *side, int width, int height)
{
    for (size_t a = 0; a < frame->members; a++)
        for (size_t b = 0; b < frame->members; b++) frame->cut[a][b] = side[a] != side[b];

    struct canvas canvas = {.cells = NULL};
    struct lab_places places = {.count = 0};
    canvas_resize(&canvas, width, height, glyphs_get(false));
    ring_draw(&(struct lab_picture){.frame = frame, .order = ring_order_of(frame)}, &canvas,
              (struct area){0, 0, width, height}, false, &places);

    for (int cell = 0; cell < width * height; cell++) {
        unsigned reached = walk(&canvas, &places, cell % width, cell / width);
        for (int i = 0; i < (int)frame->members; i++)
            expect_on_screen(&canvas, !lab_has(reached, i) || side[i] == side[__builtin_ctz(reached)],
                             "no line separates two groups");
    }
    canvas_deinit(&canvas);
}

static void a_line_separates_the_groups_of_any_partition(void **state)
{
    (void)state;
    static struct lab_frame frame;
    struct rng rng;
    rng_init(&rng, first_seed);
    for (uint64_t i = 0; i < 5 * runs; i++) {
        uint64_t side[LAB_MEMBERS_MAX], sides = 2 + rng_below(&rng, 3);
        frame.members = 2 + rng_below(&rng, LAB_MEMBERS_MAX - 1);
        for (size_t k = 0; k < frame.members; k++) side[k] = rng_below(&rng, sides);

        check_partition(&frame, side, RING_WIDTH_MIN + (int)rng_below(&rng, 40),
                        ring_rows_wanted(&frame) + (int)rng_below(&rng, 8));
    }
}

static void members_change_positions_only_if_their_group_is_scattered(void **state)
{
    (void)state;
    struct session *session = BEGIN("members 5", "cut S5,S1");
    assert_memory_equal(ring_order_of(session_frame(session)).position, ((size_t[]){0, 1, 2, 3, 4}),
                        5 * sizeof(size_t));

    must(session_read(session, "heal\ncut S1,S3\n"));
    assert_memory_equal(ring_order_of(session_frame(session)).position, ((size_t[]){0, 2, 1, 3, 4}),
                        5 * sizeof(size_t));
    session_free(session);
}

/* ---- less by default ---- */

static void figure_2_and_the_properties_appear_when_asked_for_or_broken(void **state)
{
    (void)state;
    struct lecture lecture;
    lecture_begin(&lecture);
    type(&lecture, LAB_LIST("until leader"));
    assert_false(shows(&lecture, "Election Safety") || shows(&lecture, "currentTerm"));
    assert_true(shows(&lecture, "e: properties") && shows(&lecture, "f: figure 2") &&
                shows(&lecture, "j: projector"));

    press(&lecture, 'e');
    assert_true(shows(&lecture, "✓ Election Safety"));
    press(&lecture, 'e');
    type(&lecture, LAB_LIST("rule majority off", "cut S1", "cut S2", "until broken", "rule majority on"));
    assert_true(shows(&lecture, "✗ "));
    lecture_end(&lecture);
}

/* Checks that the screen marks each property that is broken or in doubt. */
static void check_marks(struct lecture *lecture)
{
    for (enum lab_property i = 0; i < LAB_SAFETY_PROPERTIES; i++) {
        const struct lab_violation *finding = &session_frame(lecture->session)->violations[i];
        if (!finding->is_broken && finding->doubt == LAB_NO_DOUBT) continue;

        const char *mark = finding->is_broken ? "✗" : "?";
        bool is_marked =
            shows(lecture, lab_printf("%s %s", mark, lab_text(lab_properties[i].title)).text) ||
            shows(lecture, lab_printf("%s %s", mark, lab_text(lab_properties[i].short_title)).text);
        expect_on_screen(&lecture->canvas, is_marked, lab_text(lab_properties[i].title));
    }
}

static void every_picture_shows_each_property_that_has_no_tick(void **state)
{
    static const char *const scenes[] = {
        "logs 1 2 2 4 3 / 1 2 / 1 2",
        "logs 1 1 3 3 term 5 leader / 1 2 3 / 1 1",
        "logs 1 1 / 1 1 / 1\nspoil S2 log 1\ntimeout S3\nrun 1s",
        "behaviour etcd\nuntil leader\ncut S3\nuntil leader and not leader S3\nput x=1\nrun 5s\nget x S3 "
        "serializable\nrun 1s",
        "logs - / - / -\nrule majority off\ncut S1\ntimeout S1\ntimeout S2\nrun 1s\nput x=1 S1\nput x=2 S2\n"
        "run 1s\nget x S1\nrun 1s\ntimeout S3\nrun 1s",
        "logs 1 1 3 3 term 5 leader / 1 2 3 / 1 1\nrule confirm-read off\nrun 1s\ncut S1\ntimeout S3\nrun "
        "1s\n"
        "put x=9 S3\nrun 1s\nget x S1\nrun 1s",
    };
    static const char *const pictures[] = {"picture plain", "picture detailed", "variables", "projector on"};
    (void)state;

    for (size_t i = 0; i < ARRAY_COUNT(scenes); i++) {
        struct lecture lecture;
        lecture_begin(&lecture);
        must(session_read(lecture.session, scenes[i]));
        for (size_t k = 0; k < ARRAY_COUNT(pictures); k++) {
            must(controller_do(lecture.controller, pictures[k]));
            for (enum lab_language language = 0; language < LAB_LANGUAGES; language++) {
                lab_set_language(language);
                check_marks(&lecture);
            }
        }
        lecture_end(&lecture);
    }
}

/* Checks that the screen has every line of the paragraphs from `first` up to, but not including, `end`. */
static void check_paragraphs(struct lecture *lecture, size_t first, size_t end, const char *what)
{
    struct lab_picture picture;
    controller_draw(lecture->controller, &lecture->canvas, WIDTH, HEIGHT);
    controller_picture(lecture->controller, &picture);

    struct buf lines = {0};
    for (size_t i = first; i < end; i++)
        for (const char *text = picture.panel[i].text; *text != 0;) {
            struct bytes line = paragraph_next_line(&lecture->canvas, &text, WIDTH - 2);
            buf_printf(&lines, "%.*s\n", (int)line.size, (const char *)line.data);
        }
    char *copy = mem_strdup(buf_string(&lines)), *rest = NULL;
    for (char *line = strtok_r(copy, "\n", &rest); line != NULL; line = strtok_r(NULL, "\n", &rest))
        expect_on_screen(&lecture->canvas, shows(lecture, line), what);
    free(copy);
    buf_deinit(&lines);
}

/* Asks for each hint of the open task, and for one more, which leaves the last one on the screen. */
static void check_hints(struct lecture *lecture)
{
    struct lab_picture picture;
    controller_picture(lecture->controller, &picture);
    const struct lesson *lesson = controller_lesson_open(lecture->controller);
    size_t page = picture.panel_count,
           hints = lesson->pages[controller_page(lecture->controller) - 1].hints.count;

    for (size_t i = 0; hints > 0 && i <= hints; i++) {
        press(lecture, 'i');
        check_paragraphs(lecture, 0, page, "a hint has displaced the page");
        check_paragraphs(lecture, page, page + 1, "the hint is missing");

        press(lecture, '1');
        check_paragraphs(lecture, 0, page, "a hint has displaced the page");
        check_text(lecture);
    }
}

static void every_hint_can_be_read_together_with_its_page(void **state)
{
    (void)state;
    glob_t lessons;
    assert_int_equal(glob(SOURCE_FOLDER "/tui/lab/lessons/*.lesson", 0, NULL, &lessons), 0);

    for (size_t i = 0; i < lessons.gl_pathc * LAB_LANGUAGES * 2; i++) {
        struct lecture lecture;
        lecture_begin(&lecture);
        lab_set_language((enum lab_language)(i / 2 % LAB_LANGUAGES));
        must(controller_open_lesson(lecture.controller, lessons.gl_pathv[i / 2 / LAB_LANGUAGES]));
        if (i % 2 == 1) press(&lecture, 'j');

        for (int presses = 0; controller_lesson(lecture.controller) != CONTROLLER_LESSON_OVER; presses++) {
            assert_true(presses < PRESSES_MAX);
            bool is_at_task = controller_lesson(lecture.controller) == CONTROLLER_WAITS_FOR_TASK;
            if (is_at_task && controller_error(lecture.controller) == NULL) check_hints(&lecture);
            press(&lecture, INPUT_PAGE_DOWN);
        }
        lecture_end(&lecture);
    }
    globfree(&lessons);
}

static void write_words(FILE *file, const char *key, size_t count)
{
    fprintf(file, "%s:", key);
    for (size_t i = 0; i < count; i++) fprintf(file, " %s%zu", key, i);
    fputc('\n', file);
}

/* Opens a lesson with one task, whose text and hints have random lengths. */
static void open_wordy_lesson(struct lecture *lecture, struct rng *rng)
{
    static const char *const pictures[] = {"plain", "detailed", "variables", "large"};
    char path[] = "./wordy-XXXXXX";
    FILE *file = fdopen(mkstemp(path), "w");
    fprintf(file, "format: 6\ntitle: T\npicture: %s\ndo: members %d\npage:\ntask: Crash one.\ncheck: down\n",
            pictures[rng_below(rng, ARRAY_COUNT(pictures))], 3 + (int)rng_below(rng, 3));
    write_words(file, "text", 1 + rng_below(rng, 70));
    for (int i = 0; i < 2; i++) write_words(file, "hint", 1 + rng_below(rng, 70));
    fclose(file);

    struct error *error = controller_open_lesson(lecture->controller, path);
    unlink(path);
    must(error);
}

static void any_hint_can_be_read_together_with_a_page_that_fits(void **state)
{
    (void)state;
    struct rng rng;
    rng_init(&rng, first_seed);
    for (uint64_t i = 0; i < runs; i++) {
        struct lecture lecture;
        lecture_begin(&lecture);
        open_wordy_lesson(&lecture, &rng);
        if (rng_below(&rng, 4) == 0) press(&lecture, 'j');

        controller_draw(lecture.controller, &lecture.canvas, WIDTH, HEIGHT);
        if (!controller_places(lecture.controller)->is_text_cut) check_hints(&lecture);
        lecture_end(&lecture);
    }
}

static void a_hint_displaces_neither_the_page_nor_the_events(void **state)
{
    (void)state;
    struct lecture lecture;
    lecture_begin(&lecture);
    type(&lecture, LAB_LIST("logs 1 1 1 1 term 2 / 1 2 / 1 2", "timeout S1", "run 1s"));
    assert_true(shows(&lecture, "no election starts") && shows(&lecture, "S2 does not vote for S1"));
    lecture_end(&lecture);

    lecture_begin(&lecture);
    must(
        controller_open_lesson(lecture.controller, SOURCE_FOLDER "/tui/lab/lessons/21-choose-leader.lesson"));
    press(&lecture, '1');
    while (controller_lesson(lecture.controller) != CONTROLLER_WAITS_FOR_TASK) press(&lecture, INPUT_ENTER);
    struct buf before = {0}, after = {0};
    controller_page_text(lecture.controller, &before);
    press(&lecture, 'i');
    controller_page_text(lecture.controller, &after);
    assert_true(after.size > before.size && bytes_starts_with(buf_bytes(&after), buf_bytes(&before)));
    buf_deinit(&before);
    buf_deinit(&after);
    lecture_end(&lecture);
}

static void a_projector_of_any_size_keeps_seven_members_apart(void **state)
{
    (void)state;
    struct lecture lecture;
    lecture_begin(&lecture);
    type(&lecture, LAB_LIST("members 7", "until leader", "put x=1", "cut S1,S3", "next", "projector on"));
    for (int width = 2; width < 200; width += 13)
        for (int height = 1; height < 60; height++) {
            controller_draw(lecture.controller, &lecture.canvas, width, height);
            if (width < WIDTH || height < RING_ROWS_MIN + 4) continue;
            for (size_t i = 0; i < 7; i++)
                check_box(&lecture.canvas, &controller_places(lecture.controller)->items[i]);
        }
    lecture_end(&lecture);
}

int main(int count, char **arguments)
{
    if (count == 3) {
        first_seed = strtoull(arguments[1], NULL, 10);
        runs = strtoull(arguments[2], NULL, 10);
    }
    setlocale(LC_CTYPE, "C.UTF-8");

    const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_lesson_is_presented_with_one_key_and_readable_frames),
        cmocka_unit_test(the_remote_goes_back_from_anywhere),
        cmocka_unit_test(the_remote_warns_before_it_spoils_homework),
        cmocka_unit_test(without_a_lesson_the_remote_steps_on_a_projector),
        cmocka_unit_test(no_label_overlaps_another_in_random_runs),
        cmocka_unit_test(a_projector_folds_long_logs_and_hides_no_difference),
        cmocka_unit_test(a_line_separates_the_groups_of_any_partition),
        cmocka_unit_test(members_change_positions_only_if_their_group_is_scattered),
        cmocka_unit_test(figure_2_and_the_properties_appear_when_asked_for_or_broken),
        cmocka_unit_test(every_picture_shows_each_property_that_has_no_tick),
        cmocka_unit_test(every_hint_can_be_read_together_with_its_page),
        cmocka_unit_test(any_hint_can_be_read_together_with_a_page_that_fits),
        cmocka_unit_test(a_hint_displaces_neither_the_page_nor_the_events),
        cmocka_unit_test(a_projector_of_any_size_keeps_seven_members_apart),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
