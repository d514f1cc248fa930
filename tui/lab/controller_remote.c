/* The two keys of a presentation remote. PgDn does whatever brings the lesson forward, and PgUp turns back a page. On a
 * projector without a lesson, they step through the run. */
#include "tui/lab/controller_internal.h"

bool controller_remote_steps(const struct controller *controller)
{
    return controller->is_projected && controller->lesson == NULL;
}

/* Whether the lesson is homework that comes with its solution, unlike the copy that a teacher hands out. */
static bool is_homework_with_solution(const struct lesson *lesson)
{
    return lesson->is_homework && lesson->pages[lesson->page_count - 1].show.count > 0;
}

/* Stops counting the run as homework, after a confirmation, because the class is about to be shown an
 * answer. */
static struct error *forfeit_homework(struct controller *controller)
{
    if (session_history(controller->session)->task[0] == 0) return NULL;
    TRY(controller_confirm(controller, SAY_REMOTE_FORFEITS));
    return controller_run(controller, "task");
}

static struct error *play_solution(struct controller *controller)
{
    TRY(controller_show_task(controller));
    /* On a projector, clear the status line: it lists the solution's commands, which the class need not
     * read. */
    if (controller->is_projected && controller_error(controller) == NULL)
        controller_set_status(controller, "", false);
    return NULL;
}

struct error *controller_go_onward(struct controller *controller)
{
    const struct lesson_page *page = controller_page_open(controller);
    bool asks = controller_offers_choices(controller);
    bool can_solve = controller_lesson(controller) == CONTROLLER_WAITS_FOR_TASK && page->show.count > 0;

    if ((asks || can_solve) && is_homework_with_solution(controller->lesson)) {
        TRY(forfeit_homework(controller));
        controller->was_asked_to_choose = true;
    }
    controller->warned = NULL; /* an earlier warning must not confirm a later press */
    if (can_solve) return play_solution(controller);

    /* On a projector, do not insist on a prediction first: the class answers by a show of hands. */
    controller->was_asked_to_choose |= asks && controller->is_projected;
    return controller_go_on(controller);
}
