/* The lesson: its pages, scenes and tasks. */
#include "base/memory.h"
#include "tui/lab/condition.h"
#include "tui/lab/controller_internal.h"
#include "tui/lab/words.h"

#include <stdio.h>
#include <stdlib.h>

const struct lesson_page *controller_page_open(const struct controller *controller)
{
    if (controller->lesson == NULL || controller->page >= controller->lesson->page_count) return NULL;
    return &controller->lesson->pages[controller->page];
}

enum controller_lesson controller_lesson(const struct controller *controller)
{
    const struct lesson_page *page = controller_page_open(controller);
    if (controller->lesson == NULL) return CONTROLLER_NO_LESSON;
    if (page == NULL) return CONTROLLER_LESSON_OVER;
    if (controller->play_until != NULL) return CONTROLLER_PLAYS_SCENE;
    return page->check != NULL && controller->state != PAGE_DONE ? CONTROLLER_WAITS_FOR_TASK
                                                                 : CONTROLLER_WAITS_FOR_ENTER;
}

bool controller_has_task(const struct controller *controller)
{
    return controller_page_open(controller) != NULL && controller_page_open(controller)->check != NULL &&
           controller->play_until == NULL;
}

size_t controller_page(const struct controller *controller)
{
    return controller->page + 1;
}

bool controller_is_text_cut(const struct controller *controller)
{
    return controller->places.is_text_cut;
}

static struct error *do_all(struct controller *controller, const struct lesson_commands *commands)
{
    for (size_t i = 0; i < commands->count; i++) TRY(controller_do(controller, commands->lines[i]));
    return NULL;
}

/* At the end of a scene, checks the condition that the lesson promises. */
static struct error *check_promise(const struct controller *controller)
{
    const char *promise = controller_page_open(controller)->must;
    bool holds = true;
    if (promise != NULL) TRY(condition_test(promise, session_frame(controller->session), &holds));
    return holds ? NULL
                 : lab_error(ERROR_OTHER, "this is not as the lesson says: %s",
                             "现在的情形与课程所说的不符：%s", promise);
}

/* Runs the next commands of the page's own solution. While it waits, time runs visibly. */
static struct error *show_on(struct controller *controller)
{
    static const char until[] = "until ";
    const struct lesson_commands *show = &controller_page_open(controller)->show;
    while (controller->shown < show->count && controller->play_until == NULL) {
        const char *line = show->lines[controller->shown++];
        if (strncmp(line, until, sizeof(until) - 1) == 0) {
            controller->play_until = line + sizeof(until) - 1;
            controller->plays = true;
            TRY(controller_look_at_lesson(controller));
        } else {
            TRY(controller_do(controller, line));
        }
    }
    return NULL;
}

struct error *controller_look_at_lesson(struct controller *controller)
{
    const struct lesson_page *page = controller_page_open(controller);
    const struct lab_frame *frame = session_frame(controller->session);
    bool holds = false;
    if (page == NULL || controller->state == PAGE_OPENING) return NULL;
    if (controller->play_until != NULL) {
        TRY(condition_test(controller->play_until, frame, &holds));
        if (!holds) return NULL;
        controller->play_until = NULL;
        controller->plays = false;
        controller->clock = frame->now;
        TRY(controller->shows ? show_on(controller) : check_promise(controller));
        if (controller->play_until != NULL) return NULL;
    }
    if (page->check == NULL || controller->state == PAGE_DONE) return NULL;
    TRY(condition_test(page->check, frame, &holds));
    if (holds) controller->state = PAGE_DONE;
    return NULL;
}

static struct error *open_page(struct controller *controller, size_t number)
{
    controller->page = number;
    controller->state = PAGE_OPENING;
    controller->play_until = NULL;
    controller->shows = false;
    const struct lesson_page *page = controller_page_open(controller);
    if (page == NULL) return NULL;
    TRY(do_all(controller, &page->start));
    controller->state = PAGE_READ;
    controller->play_until = page->play;
    controller->plays = page->play != NULL;
    TRY(controller->plays ? NULL : check_promise(controller));
    return controller_look_at_lesson(controller);
}

struct error *controller_begin_lesson(struct controller *controller, struct lesson *lesson)
{
    lesson_free(controller->lesson);
    controller->lesson = lesson;
    controller->page = lesson->page_count; /* no page is open yet */
    controller->play_until = NULL;
    controller->plays = false;
    TRY(do_all(controller, &lesson->start));
    return open_page(controller, 0);
}

/* Called at the end of a lesson. */
static struct error *open_next_lesson(struct controller *controller)
{
    char name[24];
    struct lesson *next = NULL;
    snprintf(name, sizeof(name), "%lu", controller->lesson->number + 1);
    if (controller->lesson->number == 0) return NULL;
    struct error *error = lesson_open(name, &next);
    if (error_is(error, ERROR_NOT_FOUND)) { /* it was the last one */
        error_free(error);
        return NULL;
    }
    return error != NULL ? error : controller_begin_lesson(controller, next);
}

struct error *controller_go_on(struct controller *controller)
{
    const struct lesson_page *page = controller_page_open(controller);
    if (page == NULL) return open_next_lesson(controller);
    if (controller->play_until != NULL) {
        char *line = mem_printf("until %s", controller->play_until);
        struct error *error = controller_do(controller, line);
        free(line);
        return error;
    }
    if (page->ask.text[LAB_ENGLISH] != NULL && controller->state == PAGE_READ) {
        controller->state = PAGE_ANSWERED;
        return NULL;
    }
    if (page->check != NULL && controller->state != PAGE_DONE) {
        controller_tell(controller, false,
                        controller_say(controller, "not yet: w shows how", "还没完成：按 w 查看做法"));
        return NULL;
    }
    return open_page(controller, controller->page + 1);
}

struct error *controller_show_task(struct controller *controller)
{
    const struct lesson_page *page = controller_page_open(controller);
    if (controller->play_until != NULL) return controller_go_on(controller);
    if (page == NULL || page->check == NULL || controller->state == PAGE_DONE) return NULL;
    struct buf line = {0};
    for (size_t i = 0; i < page->show.count; i++)
        buf_printf(&line, "%s:%s", i > 0 ? "  " : "", page->show.lines[i]);
    controller_tell(controller, false, buf_string(&line));
    buf_deinit(&line);
    controller->shows = true;
    controller->shown = 0;
    return show_on(controller);
}
