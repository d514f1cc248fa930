#include "tui/lab/lesson_check.h"

#include "tui/lab/command.h"
#include "tui/lab/controller.h"
#include "tui/lab/words.h"

#include <stdio.h>

enum { WIDTH = 80, HEIGHT = 24, STEPS_MAX = 1000 };

static struct error *look(struct controller *controller, struct canvas *canvas, struct buf *out)
{
    controller_draw(controller, canvas, WIDTH, HEIGHT);
    for (int y = 0; y < HEIGHT && out != NULL; y++) {
        canvas_row_text(canvas, y, out);
        buf_append_byte(out, '\n');
    }
    return controller_is_text_cut(controller)
               ? lab_error(ERROR_INVALID, "the text has no room on 80x24", "80x24 的屏幕放不下这段文字")
               : NULL;
}

static struct error *said(const struct controller *controller)
{
    const char *mistake = controller_mistake(controller);
    return mistake == NULL ? NULL : error_new(ERROR_INVALID, "%s", mistake);
}

/* Does what the page waits for. */
static struct error *go_on(struct controller *controller, bool is_new)
{
    if (controller_lesson(controller) != CONTROLLER_WAITS_FOR_TASK) {
        if (is_new && controller_has_task(controller))
            return lab_error(ERROR_INVALID, "the task is done before anybody has done anything",
                             "还没有人动手，任务就已经完成了");
        controller_handle(controller, &(const struct input){.key = INPUT_ENTER});
        return said(controller);
    }
    controller_handle(controller, &(const struct input){.key = 'w'});
    while (controller_lesson(controller) == CONTROLLER_PLAYS_SCENE && controller_mistake(controller) == NULL)
        controller_handle(controller, &(const struct input){.key = INPUT_ENTER});
    TRY(said(controller));
    if (controller_lesson(controller) != CONTROLLER_WAITS_FOR_TASK) return NULL;
    return lab_error(ERROR_INVALID, "what it shows does not do the task", "它演示的做法没有完成任务");
}

static struct error *play(struct controller *controller, struct canvas *canvas, struct buf *out)
{
    size_t page = 0;
    for (int step = 0; controller_lesson(controller) != CONTROLLER_LESSON_OVER; step++) {
        bool is_new = controller_page(controller) != page;
        page = controller_page(controller);
        struct error *error = look(controller, canvas, out);
        if (error == NULL) error = go_on(controller, is_new);
        if (error == NULL && step == STEPS_MAX)
            error = lab_error(ERROR_LIMIT, "it does not end", "它不会结束");
        /* The error may be on the page that was just opened. */
        if (error != NULL) return error_wrap(error, "page %zu", controller_page(controller));
    }
    return NULL;
}

struct error *lesson_check(struct session *session, const char *name, struct buf *out)
{
    struct canvas canvas = {.cells = NULL};
    struct error *error = NULL;
    char line[LAB_LINE_MAX];
    snprintf(line, sizeof(line), "lesson %s", name);
    for (int language = 0; language < LAB_LANGUAGES && error == NULL; language++) {
        struct controller *controller =
            controller_new(session, (enum lab_language)language, glyphs_get(false));
        error = controller_do(controller, line);
        if (error == NULL) error = play(controller, &canvas, out);
        controller_free(controller);
    }
    canvas_deinit(&canvas);
    return error;
}
