#include "tui/lab/lesson_check.h"

#include "tui/lab/controller.h"
#include "tui/lab/session/command.h"
#include "tui/lab/words/words.h"

#include <ctype.h>
#include <stdio.h>

enum { WIDTH = 80, HEIGHT = 24, STEPS_MAX = 1000 };

static struct error *look(struct controller *controller, struct canvas *canvas, struct buf *out)
{
    controller_draw(controller, canvas, WIDTH, HEIGHT);
    for (int y = 0; y < HEIGHT && out != NULL; y++) {
        canvas_row_text(canvas, y, out);
        buf_append_byte(out, '\n');
    }
    return controller_is_text_cut(controller) ? lab_error(ERROR_INVALID, SAY_NO_ROOM) : NULL;
}

static struct error *said(const struct controller *controller)
{
    const char *mistake = controller_mistake(controller);
    return mistake == NULL ? NULL : error_new(ERROR_INVALID, "%s", mistake);
}

static struct error *press(struct controller *controller, uint32_t key)
{
    controller_handle(controller, &(const struct input){.key = key});
    return said(controller);
}

static struct error *check_premises(struct controller *controller)
{
    if (controller_lesson(controller) != CONTROLLER_ASTRAY) return NULL;
    const struct lesson_page *page = controller_page_open(controller);
    const char *unmet = controller_unmet(controller);
    if (unmet != NULL)
        return unmet == page->check ? lab_error(ERROR_INVALID, SAY_SHOW_FAILS)
                                    : lab_error(ERROR_OTHER, SAY_PREMISE_FAILS, unmet);
    struct buf text = {0};
    controller_page_text(controller, &text);
    struct error *error =
        error_new(ERROR_INVALID, "%.*s", (int)strcspn(buf_string(&text), "\n"), buf_string(&text));
    buf_deinit(&text);
    return error;
}

static struct error *solve(struct controller *controller, struct canvas *canvas)
{
    const struct lesson_page *page = controller_page_open(controller);
    struct lab_picture picture;
    for (size_t i = 0; i < page->hints.count; i++) {
        TRY(press(controller, 'i'));
        TRY(look(controller, canvas, NULL));
    }
    if (page->show.count == 0) return lab_error(ERROR_INVALID, SAY_SHOW_MISSING);
    TRY(press(controller, 'w'));
    while (controller_lesson(controller) == CONTROLLER_PLAYS_SCENE) TRY(press(controller, INPUT_ENTER));
    TRY(check_premises(controller));
    if (controller_lesson(controller) == CONTROLLER_WAITS_FOR_TASK)
        return lab_error(ERROR_INVALID, SAY_SHOW_FAILS);
    controller_picture(controller, &picture);
    const char *unmet = lesson_unmet(&page->then, picture.frame);
    return unmet == NULL ? NULL : lab_error(ERROR_OTHER, SAY_PREMISE_FAILS, unmet);
}

/* Does what the page waits for. `is_new`: its text was not shown before. */
static struct error *go_on(struct controller *controller, struct canvas *canvas, bool is_new)
{
    const struct lesson_page *page = controller_page_open(controller);
    enum controller_lesson state = controller_lesson(controller);
    if (state == CONTROLLER_WAITS_FOR_TASK) return solve(controller, canvas);
    if (state == CONTROLLER_PLAYS_SCENE || !is_new) return press(controller, INPUT_ENTER);
    if (page->check != NULL && lesson_say(&page->ask) == NULL)
        return lab_error(ERROR_INVALID, SAY_DONE_AT_ONCE);
    return press(controller,
                 controller_offers_choices(controller) ? '0' + (uint32_t)page->right : INPUT_ENTER);
}

static struct error *play(struct controller *controller, struct canvas *canvas, struct buf *out)
{
    size_t page = 0;
    for (int step = 0; controller_lesson(controller) != CONTROLLER_LESSON_OVER; step++) {
        size_t open = controller_page(controller);
        bool is_new = open != page;
        if (controller_lesson(controller) != CONTROLLER_PLAYS_SCENE) page = open;
        struct error *error = check_premises(controller);
        if (error == NULL) error = look(controller, canvas, out);
        if (error == NULL) error = go_on(controller, canvas, is_new);
        if (error == NULL && step == STEPS_MAX) error = lab_error(ERROR_LIMIT, SAY_ENDLESS);
        /* The error may be on the page that was just opened. */
        if (error != NULL) return lab_error_in(error, SAY_AT_PAGE, LAB_NUMBER(controller_page(controller)));
    }
    return NULL;
}

/* A limit for a kind of action that does not exist would always be kept. */
static struct error *check_kinds(const char *limit)
{
    for (const char *at = strstr(limit, "actions"); at != NULL; at = strstr(at, "actions")) {
        at += strcspn(at, " ");
        for (at += strspn(at, " "); islower((unsigned char)*at); at += strspn(at, ", ")) {
            const struct lab_command *command = NULL;
            char name[LAB_TEXT];
            size_t size = strcspn(at, ", <=>");
            snprintf(name, sizeof(name), "%.*s", (int)size, at);
            TRY(lab_command_find(name, &command));
            at += size;
        }
    }
    return NULL;
}

static struct error *check_task(const struct lesson_page *page)
{
    if ((page->check == NULL) != (lesson_say(&page->task) == NULL))
        return lab_error(ERROR_INVALID, SAY_TASK_NEEDS);
    if (page->check == NULL &&
        (page->hints.count + page->show.count + page->then.count > 0 || lesson_say(&page->done) != NULL))
        return lab_error(ERROR_INVALID, SAY_NEEDS_TASK);
    if (lesson_say(&page->answer) != NULL && lesson_say(&page->ask) == NULL)
        return lab_error(ERROR_INVALID, SAY_NEEDS_QUESTION);
    for (size_t i = 0; i < page->limits.count; i++) TRY(check_kinds(page->limits.lines[i]));
    return NULL;
}

static struct error *check_choices(const struct lesson_phrases *choices)
{
    for (size_t i = 0; i < choices->count; i++) {
        const char *choice = lesson_say(&choices->items[i]);
        for (size_t earlier = 0; earlier < i; earlier++)
            if (strcmp(choice, lesson_say(&choices->items[earlier])) == 0)
                return lab_error(ERROR_INVALID, SAY_CHOICE_REPEATED, choice);
    }
    return NULL;
}

/* Mistakes that do not keep a lesson from opening. */
static struct error *check_lines(const struct lesson *lesson)
{
    if (lesson->slip != NULL) return error_new(ERROR_INVALID, "%s", lesson->slip->text);
    for (size_t i = 0; i < lesson->page_count; i++) {
        struct error *error = check_task(&lesson->pages[i]);
        if (error == NULL) error = check_choices(&lesson->pages[i].choices);
        if (error != NULL) return lab_error_in(error, SAY_AT_PAGE, LAB_NUMBER(i + 1));
    }
    return NULL;
}

struct error *lesson_check(struct session *session, const char *name, struct buf *out)
{
    struct canvas canvas = {.cells = NULL};
    struct error *error = NULL;
    char line[LAB_LINE_MAX];
    snprintf(line, sizeof(line), "lesson %s", name);
    enum lab_language spoken = lab_spoken();
    for (unsigned i = 0; i < LAB_LANGUAGES && error == NULL; i++) {
        lab_speak((spoken + i) % LAB_LANGUAGES);
        struct controller *controller = controller_new(session, glyphs_get(false));
        /* A lesson without do lines would go on where the last language has ended. */
        if (i > 0) error = session_do(session, "reset");
        if (error == NULL) error = controller_do(controller, line);
        if (error == NULL) error = check_lines(controller_lesson_open(controller));
        if (error == NULL) error = play(controller, &canvas, out);
        controller_free(controller);
    }
    lab_speak(spoken);
    canvas_deinit(&canvas);
    return error;
}
