#include "tui/lab/lesson_check.h"

#include "base/array.h"
#include "base/memory.h"
#include "tui/lab/controller.h"
#include "tui/lab/session/grammar.h"
#include "tui/lab/words/words.h"

#include <stdlib.h>

enum { WIDTH = 80, HEIGHT = 24, STEPS_MAX = 1000 };

/* One pass through a lesson, in one language. */
struct trial {
    struct session *session;
    struct controller *controller;
    bool is_strict, has_ended;
    enum lab_language user_language;
    struct canvas canvas;
    struct buf *out;
    const char *culprit; /* the lesson's line to name in an error; NULL: name the whole page */
};

static struct error *attribute_error_to_line(struct trial *trial, const char *line, struct error *error)
{
    if (error != NULL) trial->culprit = line;
    return error;
}

static struct error *check_screen(struct trial *trial, struct buf *out)
{
    if (!trial->is_strict) return NULL;
    controller_draw(trial->controller, &trial->canvas, WIDTH, HEIGHT);
    for (int y = 0; y < HEIGHT && out != NULL; y++) {
        canvas_row_text(&trial->canvas, y, out);
        buf_append_byte(out, '\n');
    }

    const struct lab_places *places = controller_places(trial->controller);
    unsigned missing = places->pointed & ~places->parts;
    if (missing != 0 && controller_lesson(trial->controller) != CONTROLLER_PLAYS_SCENE)
        return lab_error(ERROR_INVALID, SAY_PART_NOT_DRAWN,
                         lab_part_value((enum lab_part)__builtin_ctz(missing)).name);

    if (!places->is_text_cut) return NULL;
    const char *drawn = lab_text(SAY_LANGUAGE_TAG);
    lab_set_language(trial->user_language);
    return lab_error(ERROR_INVALID, SAY_NO_ROOM, drawn);
}

static struct error *press(struct controller *controller, uint32_t key)
{
    controller_handle(controller, &(const struct input){.key = key});
    const char *mistake = controller_error(controller);
    return mistake == NULL ? NULL : error_new(ERROR_INVALID, "%s", mistake);
}

/* Fails if a condition of the page names a nonexistent member, because such a condition can never hold, even
 * when negated with `not`. */
static struct error *check_members(struct trial *trial, const struct lesson_page *page)
{
    const struct lesson_lines own = {{page->play, page->check, page->lost}, 3};
    const struct lesson_lines *all[] = {&own, &page->must, &page->then, &page->limits};
    for (size_t i = 0; i < ARRAY_COUNT(all); i++)
        for (size_t k = 0; k < all[i]->count; k++) {
            const char *line = all[i]->lines[k];
            if (line != NULL)
                TRY(attribute_error_to_line(trial, line,
                                            grammar_check_condition(line,
                                                                    session_frame(trial->session)->members)));
        }
    return NULL;
}

static struct error *check_premises(struct trial *trial)
{
    struct controller *controller = trial->controller;
    if (controller_lesson(controller) != CONTROLLER_OFF_TRACK) return NULL;
    const char *unmet = controller_unmet_condition(controller);
    trial->culprit = controller_failed_line(controller);
    if (unmet != NULL) {
        TRY(grammar_check_condition(unmet, session_frame(trial->session)->members));
        if (unmet == controller_page_open(controller)->check) return lab_error(ERROR_INVALID, SAY_SHOW_FAILS);
    }
    struct buf reason = {0};
    controller_deviation_text(controller, &reason);
    struct error *error = error_new(ERROR_INVALID, "%s", buf_string(&reason));
    buf_deinit(&reason);
    return error;
}

static struct error *solve(struct trial *trial, const struct lesson_page *page)
{
    struct controller *controller = trial->controller;
    for (size_t i = 0; i < page->hints.count; i++) {
        TRY(press(controller, 'i'));
        TRY(check_screen(trial, NULL));
    }

    trial->has_ended = page->show.count == 0;
    if (trial->has_ended && !trial->is_strict) return NULL;
    if (trial->has_ended) {
        TRY(check_members(trial, page));
        return lab_error(ERROR_INVALID, SAY_SHOW_MISSING);
    }

    TRY(press(controller, 'w'));
    while (controller_lesson(controller) == CONTROLLER_PLAYS_SCENE) TRY(press(controller, INPUT_ENTER));
    TRY(check_premises(trial));
    if (controller_lesson(controller) == CONTROLLER_WAITS_FOR_TASK)
        return attribute_error_to_line(trial, page->check, lab_error(ERROR_INVALID, SAY_SHOW_FAILS));
    if (!trial->is_strict) return NULL;

    const char *unmet = lesson_unmet(&page->then, session_frame(trial->session)),
               *done = lesson_phrase_text(&page->done);
    if (unmet != NULL)
        return attribute_error_to_line(trial, unmet, lab_error(ERROR_OTHER, SAY_PREMISE_FAILS, unmet));
    if (done == NULL || controller_may_say(controller, &page->done, &page->then)) return NULL;
    return attribute_error_to_line(trial, done, lab_error(ERROR_OTHER, SAY_DONE_NOT_SAID));
}

/* Acts as the student on this page until the next page opens. */
static struct error *play_page(struct trial *trial, const struct lesson_page *page)
{
    struct controller *controller = trial->controller;
    bool has_waited = false;
    for (int step = 0; controller_page_open(controller) == page && !trial->has_ended; step++) {
        enum controller_lesson state = controller_lesson(controller);
        if (step == STEPS_MAX) return lab_error(ERROR_LIMIT, SAY_ENDLESS);
        TRY(check_premises(trial));
        if (trial->is_strict && step == 0 && page->play != NULL && state != CONTROLLER_PLAYS_SCENE)
            return attribute_error_to_line(trial, page->play, lab_error(ERROR_INVALID, SAY_NOTHING_PLAYED));
        TRY(check_screen(trial, trial->out));
        if (trial->is_strict && state == CONTROLLER_WAITS_FOR_ENTER && (has_waited || page->check == NULL))
            TRY(check_members(trial, page));
        has_waited |= state == CONTROLLER_WAITS_FOR_TASK;
        if (state == CONTROLLER_WAITS_FOR_TASK)
            TRY(solve(trial, page));
        else
            TRY(press(controller,
                      controller_offers_choices(controller) ? '0' + (uint32_t)page->right : INPUT_ENTER));
    }

    if (page->check == NULL || has_waited) return NULL;
    return attribute_error_to_line(trial, page->check, lab_error(ERROR_INVALID, SAY_DONE_AT_ONCE));
}

static struct error *play_edition(struct trial *trial)
{
    const struct lesson *lesson = controller_lesson_open(trial->controller);
    if (trial->is_strict && lesson->warning != NULL)
        return error_new(ERROR_INVALID, "%s", lesson->warning->text);
    for (size_t i = 0; i < lesson->page_count && !trial->has_ended; i++) {
        struct error *error = play_page(trial, &lesson->pages[i]);
        if (error != NULL) return lesson_error_at(lesson, &lesson->pages[i], trial->culprit, error);
    }
    struct error *warning = trial->is_strict ? grammar_check_settings(session_journal(trial->session)) : NULL;
    return warning == NULL ? NULL : lesson_error_at(lesson, NULL, NULL, warning);
}

static struct error *play(struct trial *trial, const char *name)
{
    TRY(controller_open_lesson(trial->controller, name));
    TRY(play_edition(trial));
    if (!trial->is_strict || !controller_has_editions(trial->controller)) return NULL;

    TRY(controller_do(trial->controller, "behaviour etcd"));
    return play_edition(trial);
}

static struct error *try_lesson(struct trial trial, const char *name)
{
    trial.controller = controller_new(trial.session, glyphs_get(false));
    if (trial.is_strict) controller_set_strict(trial.controller);
    struct error *error = play(&trial, name);
    controller_free(trial.controller);
    canvas_deinit(&trial.canvas);
    return error;
}

struct error *lesson_check(struct session *session, const char *name, struct buf *out)
{
    const struct stage_options *options = &session_journal(session)->options;
    /* Reset the cluster between languages: a lesson without `do` lines would continue from its previous end. */
    char *start = mem_printf("reset\nmembers %zu\nseed %s", options->members, LAB_NUMBER(options->seed));
    struct error *error = NULL;
    enum lab_language spoken = lab_current_language();
    for (unsigned i = 0; i < LAB_LANGUAGES && error == NULL; i++) {
        if (i > 0) error = session_read(session, start);
        lab_set_language((spoken + i) % LAB_LANGUAGES);
        if (error == NULL)
            error = try_lesson(
                (struct trial){.session = session, .is_strict = true, .user_language = spoken, .out = out},
                name);
    }
    lab_set_language(spoken);
    free(start);
    return error;
}

struct error *lesson_dry_run(struct session *session, const char *name)
{
    return try_lesson((struct trial){.session = session}, name);
}
