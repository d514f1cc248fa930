/* Runs a lesson (lesson.h): turns its pages, plays their scenes, and checks their tasks. If the student's actions make
 * a page untrue, the lesson is "off track" until the page is reset. */
#include "base/array.h"
#include "base/memory.h"
#include "tui/lab/controller_internal.h"
#include "tui/lab/frame/condition.h"
#include "tui/lab/frame/tally.h"
#include "tui/lab/grade.h"

#include <stdio.h>
#include <stdlib.h>

#define PAGE_RUN_PREFIX "# way to page "

const struct lesson *controller_lesson_open(const struct controller *controller)
{
    return controller->lesson;
}

const struct lesson_page *controller_page_open(const struct controller *controller)
{
    if (controller->lesson == NULL || controller->page >= controller->lesson->page_count) return NULL;
    return &controller->lesson->pages[controller->page];
}

bool controller_has_editions(const struct controller *controller)
{
    return controller->lesson != NULL && controller->lesson->has_editions && !controller->lesson->is_homework;
}

size_t controller_page(const struct controller *controller)
{
    return controller->page + 1;
}

const struct lab_places *controller_places(const struct controller *controller)
{
    return &controller->places;
}

/* ---- checking a page's preconditions ---- */

static bool holds(const struct controller *controller, const char *condition)
{
    return condition_holds(session_frame(controller->session), condition);
}

int controller_candidate(const struct controller *controller)
{
    const struct lab_frame *frame = controller_page_frame(controller);
    for (size_t i = 0; i < frame->members; i++)
        if (frame->member[i].life == LAB_UP && frame->member[i].role == RAFT_CANDIDATE) return (int)i;
    return LAB_NOBODY;
}

/* Returns "leader" or "candidate" if the text has that placeholder but no such member exists; otherwise NULL. */
static const char *missing_placeholder_member(const struct lab_frame *frame, const struct lab_phrase *phrase)
{
    const char *text = lesson_phrase_text(phrase);
    if (text == NULL) return NULL;
    if (strstr(text, "{leader}") != NULL && !condition_holds(frame, "leader")) return "leader";
    return strstr(text, "{candidate}") != NULL && !condition_holds(frame, "candidate") ? "candidate" : NULL;
}

static const char *unmet_premise(const struct lesson *lesson, const struct lab_frame *frame,
                                 const struct lab_phrase *phrase, const struct lesson_lines *premises)
{
    const char *unmet = lesson_unmet(&lesson->must, frame);
    if (unmet == NULL) unmet = lesson_unmet(premises, frame);
    return unmet != NULL ? unmet : missing_placeholder_member(frame, phrase);
}

bool controller_may_say(const struct controller *controller, const struct lab_phrase *phrase,
                        const struct lesson_lines *premises)
{
    return unmet_premise(controller->lesson, controller_page_frame(controller), phrase, premises) == NULL;
}

/* Returns the journal's `begin` action, which ends the homework's setup, or NULL. */
static const struct journal_action *find_begin_action(const struct controller *controller)
{
    const struct journal *journal = session_journal(controller->session);
    for (size_t i = 0; i < journal->count; i++)
        if (strcmp(journal->actions[i].line, "begin") == 0) return &journal->actions[i];
    return NULL;
}

/* Whether the student has only gone back in time, into the setup of the homework. */
static bool is_before_start(const struct controller *controller)
{
    return controller->lesson->is_homework && !session_frame(controller->session)->tally.has_begun &&
           find_begin_action(controller) != NULL;
}

/* Finds why the lesson is off track in this frame. A page's preconditions must hold as long as it is shown. For a
 * task they are checked only when it opens, because solving it changes the cluster. */
static struct deviation deviation_in(const struct controller *controller, const struct lab_frame *frame)
{
    const struct lesson_page *page = controller_page_open(controller);
    if (page == NULL || controller->dead_end.reason != SAY_NOTHING) return controller->dead_end;
    if (controller->play_until != NULL || controller->state == PAGE_DONE)
        return (struct deviation){SAY_NOTHING, NULL};
    if (is_before_start(controller)) return (struct deviation){SAY_DETOUR_BEFORE_START, "begun"};

    const char *unmet = controller->state == PAGE_TASK
                            ? lesson_unmet(&controller->lesson->must, frame)
                            : unmet_premise(controller->lesson, frame, &page->text, &page->must);
    if (unmet == NULL) unmet = missing_placeholder_member(frame, &page->ask);
    if (unmet == NULL && controller->state == PAGE_ANSWERED)
        unmet = missing_placeholder_member(frame, &page->answer);
    if (unmet != NULL) return (struct deviation){SAY_DETOUR_PREMISE, unmet};

    /* Before `begin`, the limits would count the actions of the homework's setup. */
    if (controller->lesson->is_homework && !frame->tally.has_begun)
        return (struct deviation){SAY_DETOUR_PREMISE, "begun"};
    bool is_graded = controller->lesson->is_homework && page->check != NULL;
    unmet = is_graded ? lesson_broken_limit(controller->lesson, frame) : lesson_unmet(&page->limits, frame);
    if (unmet != NULL) return (struct deviation){SAY_DETOUR_LIMIT, unmet};

    /* The homework's questions are about the initial cluster, so no action may come before the task. */
    if (controller->lesson->is_homework && controller->state != PAGE_TASK && frame->tally.kinds > 0)
        return (struct deviation){SAY_DETOUR_TOO_EARLY, "actions = 0"};
    for (size_t i = 0; i < controller->action_count; i++) {
        const struct student_action *action = &controller->actions[i];
        if (action->broken_limit != NULL && controller_is_in_effect(controller, action))
            return (struct deviation){SAY_DETOUR_EARLIER_LIMIT, action->broken_limit};
    }

    if (controller->is_out_of_actions) return (struct deviation){SAY_DETOUR_SPENT, page->check};
    const char *lost = lesson_lost(page, frame);
    return (struct deviation){lost != NULL ? SAY_DETOUR_LOST : SAY_NOTHING, lost};
}

static bool is_page_true(const struct controller *controller, const struct lab_frame *frame)
{
    const struct lesson_page *page = controller_page_open(controller);
    if (controller->state != PAGE_DONE || controller->lesson->is_homework)
        return deviation_in(controller, frame).reason == SAY_NOTHING;
    return condition_holds(frame, page->check) &&
           unmet_premise(controller->lesson, frame, &page->done, &page->then) == NULL;
}

const struct lab_frame *controller_page_frame(const struct controller *controller)
{
    const struct lab_frame *now = session_frame(controller->session), *anchor = &controller->anchor.frame;
    bool has_moved =
        controller->anchor.is_set && controller->state != PAGE_TASK && now->event != anchor->event;
    return has_moved && !is_page_true(controller, now) && is_page_true(controller, anchor) ? anchor : now;
}

struct deviation controller_deviation(const struct controller *controller)
{
    return deviation_in(controller, controller_page_frame(controller));
}

const char *controller_unmet_condition(const struct controller *controller)
{
    return controller_deviation(controller).condition;
}

const char *controller_failed_line(const struct controller *controller)
{
    return controller->dead_end.reason == SAY_DETOUR_COMMAND ? controller->failed_command
                                                             : controller_unmet_condition(controller);
}

enum controller_lesson controller_lesson(const struct controller *controller)
{
    const struct lesson_page *page = controller_page_open(controller);
    if (controller->lesson == NULL) return CONTROLLER_NO_LESSON;
    if (page == NULL) return CONTROLLER_LESSON_OVER;
    if (controller_deviation(controller).reason != SAY_NOTHING) return CONTROLLER_OFF_TRACK;
    if (controller->play_until != NULL) return CONTROLLER_PLAYS_SCENE;
    return controller->state == PAGE_TASK ? CONTROLLER_WAITS_FOR_TASK : CONTROLLER_WAITS_FOR_ENTER;
}

bool controller_is_solved(const struct controller *controller)
{
    if (controller->lesson == NULL) return false;
    if (!controller->lesson->is_homework) return controller_page_open(controller) == NULL;
    return controller->solved.is_set && session_history(controller->session)->task[0] != 0;
}

/* ---- scenes and tasks ---- */

static void set_anchor(struct controller *controller)
{
    controller->anchor.is_set = controller_page_open(controller) != NULL && controller->play_until == NULL;
    if (controller->anchor.is_set) controller->anchor.frame = *session_frame(controller->session);
}

void controller_note_action(struct controller *controller)
{
    const struct lab_frame *frame = session_frame(controller->session);
    controller->has_acted = true;
    set_anchor(controller);

    /* Drop the anchor if a member is about to act on a request or timeout, which could make the page untrue. */
    for (size_t i = 0; i < frame->members; i++) controller->anchor.is_set &= !frame->member[i].is_prompted;
}

static void end_scene(struct controller *controller)
{
    controller->play_until = NULL;
    controller->plays = false;
    controller->clock = session_frame(controller->session)->now;
}

static void give_up(struct controller *controller, enum lab_text reason, const char *condition)
{
    controller->dead_end = (struct deviation){reason, condition};
    controller->shows = false;
    end_scene(controller);
}

/* Runs a command of the lesson. If it fails, puts the lesson off track and returns false. */
static bool run(struct controller *controller, const char *line)
{
    struct error *error = controller_run(controller, line);
    if (error == NULL) return true;
    controller->failed_command = line;
    snprintf(controller->failure, sizeof(controller->failure), "\"%s\": %s", line, error->text);
    error_free(error);
    give_up(controller, SAY_DETOUR_COMMAND, NULL);
    return false;
}

/* Lets time run until the condition holds. Puts the lesson off track if the condition would not be reached. */
static void play_until(struct controller *controller, const char *condition)
{
    if (holds(controller, condition)) return;
    controller->play_until = condition;
    controller->plays = true;
    if (!session_would_reach(controller->session, condition))
        give_up(controller, SAY_DETOUR_SCENE, condition);
}

static void give_up_if_limit_broken(struct controller *controller)
{
    const char *limit = lesson_broken_limit(controller->lesson, session_frame(controller->session));
    if (limit != NULL) give_up(controller, SAY_DETOUR_LIMIT, limit);
}

/* Replays the current run in the session `replay`, and stops where `goal` first holds from the event `from`
 * on. */
static struct error *replay_to_goal(const struct controller *controller, const char *goal, uint64_t from,
                                    struct session *replay)
{
    uint64_t end = session_frame(controller->session)->event;
    struct buf text = {0};
    history_write(session_history(controller->session), end, &text);
    buf_printf(&text, "to %s\n", LAB_NUMBER(from));
    struct error *error = session_read(replay, buf_string(&text));
    buf_deinit(&text);
    return error != NULL ? error : session_go_until(replay, end, goal);
}

static bool is_within_limits(const struct lesson *lesson, const struct lesson_page *page,
                             const struct lab_frame *frame)
{
    return lesson_unmet(&page->limits, frame) == NULL && lesson_unmet(&lesson->must, frame) == NULL &&
           lesson_lost(page, frame) == NULL;
}

/* Rewinds to the first event since `from` at which the task was solved. Returns false if none lies in the past. */
static bool go_back_to_goal(struct controller *controller, const struct lesson_page *page, uint64_t from)
{
    uint64_t now = session_frame(controller->session)->event;
    if (now <= from + 1) return false;
    struct session *replay = NULL;
    bool is_reached = false;
    struct error *error = session_new_replay(&replay);
    if (error == NULL) error = replay_to_goal(controller, page->check, from, replay);
    if (error == NULL) error = condition_test(page->check, session_frame(replay), &is_reached);
    bool goes = is_reached && session_frame(replay)->event < now &&
                is_within_limits(controller->lesson, page, session_frame(replay));
    if (goes) error = controller_run(controller, LAB_GO_TO(session_frame(replay)->event));
    error_free(error);
    session_free(replay);
    return goes;
}

/* Rewinds to the goal if the page's own solution has run past it, since a goal may hold only for a moment. `from`
 * is the event at which the solution began. */
static void end_solution(struct controller *controller, const struct lesson_page *page, uint64_t from)
{
    if (page->check != NULL && !holds(controller, page->check)) go_back_to_goal(controller, page, from);
}

/* Runs the next commands of the page's own solution. An `until` command is played on the screen, not skipped. */
static void continue_solution(struct controller *controller)
{
    static const char until[] = "until ";
    const struct lesson_page *page = controller_page_open(controller);
    while (controller->shows && controller->shown < page->show.count && controller->play_until == NULL) {
        const char *line = page->show.lines[controller->shown++];
        if (strncmp(line, until, sizeof(until) - 1) == 0)
            play_until(controller, line + sizeof(until) - 1);
        else if (run(controller, line) && controller->lesson->is_homework)
            give_up_if_limit_broken(controller);
    }
    if (!controller->shows || controller->play_until != NULL) return;
    controller->shows = false;
    end_solution(controller, page, controller->opened);
    if (!holds(controller, page->check)) give_up(controller, SAY_DETOUR_SOLUTION, page->check);
}

/* Shows the page's text once its scene has played, and checks the preconditions of its task. */
static void present_page(struct controller *controller)
{
    const struct lesson_page *page = controller_page_open(controller);
    const struct lab_frame *frame = session_frame(controller->session);
    controller->opened = frame->event;
    set_anchor(controller);

    const char *unmet = controller->state != PAGE_TASK
                            ? NULL
                            : unmet_premise(controller->lesson, frame, &page->text, &page->must);
    if (unmet != NULL) give_up(controller, SAY_DETOUR_PREMISE, unmet);
}

/* Reopens the task of homework, which is always on the last page. */
static void return_to_task(struct controller *controller)
{
    controller->page = controller->lesson->page_count - 1;
    controller->state = PAGE_TASK;
}

/* Marks homework as unsolved again if the student has rewound to before the solution, or switched branches. A run
 * saved now would not contain the solution. */
static void reopen_homework(struct controller *controller)
{
    if (!controller->solved.is_set || !controller->lesson->is_homework) return;
    if (session_frame(controller->session)->event >= controller->solved.event &&
        session_history(controller->session)->branch == controller->solved.branch)
        return;
    controller->solved.is_set = false;
    return_to_task(controller);
}

/* Adds one use of `command` to the frame's tally. If that breaks a limit, undoes it and returns false. */
static bool count_within_limits(const struct controller *controller, const char *command,
                                struct lab_frame *frame)
{
    const struct lab_tally so_far = frame->tally;
    lab_tally_count(&frame->tally, command);
    if (lesson_unmet(&controller_page_open(controller)->limits, frame) == NULL &&
        lesson_forbidden_command(controller->lesson, frame) == NULL)
        return true;
    frame->tally = so_far;
    return false;
}

bool controller_allows(const struct controller *controller, const char *line)
{
    const struct lab_command *command = lab_command_of_line(line);
    if (command == NULL || command->kind != LAB_CHANGE ||
        controller_lesson(controller) != CONTROLLER_WAITS_FOR_TASK)
        return true;
    struct lab_frame after = *session_frame(controller->session);
    return count_within_limits(controller, command->name, &after);
}

unsigned controller_actions_left(const struct controller *controller, unsigned most)
{
    struct lab_frame after = *session_frame(controller->session);
    unsigned left = 0;
    for (size_t i = 0; i < lab_command_count(); i++) {
        const struct lab_command *command = lab_command_at(i);
        if (command->kind != LAB_CHANGE || lab_command_is(command, "begin")) continue;
        while (left < most && count_within_limits(controller, command->name, &after)) left++;
    }
    return left;
}

/* Whether the page's limits hold now, but any further action would break one. */
static bool has_no_action_left(const struct controller *controller, const struct lesson_page *page)
{
    return controller_actions_left(controller, 1) == 0 &&
           lesson_unmet(&page->limits, session_frame(controller->session)) == NULL;
}

static void end_task(struct controller *controller)
{
    controller->state = PAGE_DONE;
    controller->solved.is_set = true;
    controller->has_unsaved_solution |= controller->has_unsaved_work;
    controller->solved.event = session_frame(controller->session)->event;
    controller->solved.branch = session_history(controller->session)->branch;
    end_scene(controller);
    set_anchor(controller);
}

void controller_update_lesson(struct controller *controller, bool may_derail)
{
    reopen_homework(controller);
    const struct lesson_page *page = controller_page_open(controller);
    const char *scene = controller->play_until;
    if (page == NULL || controller->dead_end.reason != SAY_NOTHING) return;

    if (scene != NULL && holds(controller, scene)) {
        end_scene(controller);
        if (controller->shows)
            continue_solution(controller);
        else
            present_page(controller);
    } else if (scene != NULL && may_derail && !session_would_reach(controller->session, scene)) {
        give_up(controller, SAY_DETOUR_SCENE, scene);
    }

    if (may_derail)
        controller->is_out_of_actions = controller->state == PAGE_TASK &&
                                        has_no_action_left(controller, page) &&
                                        !session_would_reach(controller->session, page->check);
    if (controller_lesson(controller) == CONTROLLER_WAITS_FOR_TASK && holds(controller, page->check))
        end_task(controller);
}

/* Whether the page's task is waiting for the student: no scene is playing, and the lesson is not at a dead
 * end. */
static bool is_task_open(const struct controller *controller)
{
    return controller_page_open(controller) != NULL && controller->state == PAGE_TASK &&
           controller->dead_end.reason == SAY_NOTHING && controller->play_until == NULL;
}

/* Whether an action of the journal was replayed between the event `from` and the current event. */
static bool has_replayed_action(const struct controller *controller, uint64_t from)
{
    const struct journal *journal = session_journal(controller->session);
    uint64_t now = session_frame(controller->session)->event;
    for (size_t i = 0; i < journal->count; i++)
        if (journal->actions[i].event > from && journal->actions[i].event <= now) return true;
    return false;
}

void controller_return_to_hidden_goal(struct controller *controller, uint64_t from)
{
    uint64_t event;
    if (!is_task_open(controller) || !controller->lesson->is_homework) return;
    if (!has_replayed_action(controller, from) ||
        !grade_passes(controller->lesson, controller->session, &event))
        return;
    if (run(controller, LAB_GO_TO(event))) end_task(controller);
}

void controller_return_to_goal(struct controller *controller, uint64_t from)
{
    const struct lesson_page *page = controller_page_open(controller);
    const struct journal_action *start = find_begin_action(controller);
    if (!is_task_open(controller) || (controller->lesson->is_homework && start == NULL)) return;

    uint64_t earliest = controller->lesson->is_homework ? start->event : controller->opened;
    if (from < earliest) from = earliest;
    uint64_t now = session_frame(controller->session)->event;
    controller_return_to_hidden_goal(controller, from);
    if (controller->state == PAGE_TASK && go_back_to_goal(controller, page, from))
        controller_update_lesson(controller, true);
    if (controller->state == PAGE_DONE && session_frame(controller->session)->event < now &&
        controller->status[0] == 0)
        controller_tell(controller, SAY_BACK_AT_GOAL);
}

/* ---- pages ---- */

static void set_picture(struct controller *controller, size_t picture)
{
    if (picture == LESSON_SAME_PICTURE) return;
    controller->is_plain = picture != LESSON_DETAILED;
    controller->shows_heartbeats = picture == LESSON_HEARTBEATS;
    controller->is_large = picture == LESSON_LARGE;
    controller->shows_variables = picture == LESSON_VARIABLES;
}

/* Selects the picture that would be in effect after the pages before `number`. */
static void set_picture_before(struct controller *controller, size_t number)
{
    set_picture(controller, LESSON_DETAILED);
    set_picture(controller, controller->lesson->picture);
    for (size_t i = 0; i < number; i++) set_picture(controller, controller->lesson->pages[i].picture);
}

/* Resets the progress for a new page without touching the cluster. Returns NULL at the end of the lesson. */
static const struct lesson_page *enter_page(struct controller *controller, size_t number)
{
    controller->page = number;
    controller->state = PAGE_READ;
    controller->dead_end = (struct deviation){SAY_NOTHING, NULL};
    controller->shows = controller->was_asked_to_choose = controller->is_out_of_actions = false;
    controller->hints = controller->choice = 0;
    controller->anchor.is_set = controller->has_acted = false;
    controller->opened = session_frame(controller->session)->event;
    end_scene(controller);
    const struct lesson_page *page = controller_page_open(controller);
    if (page == NULL) return NULL;
    if (page->check != NULL && lesson_phrase_text(&page->ask) == NULL) controller->state = PAGE_TASK;
    set_picture(controller, page->picture);
    return page;
}

static void open_page(struct controller *controller, size_t number)
{
    /* The run that is saved for resetting this page ends where the previous page was completed. */
    uint64_t arrival =
        (controller->anchor.is_set ? &controller->anchor.frame : session_frame(controller->session))->event;
    const struct lesson_page *page = enter_page(controller, number);
    if (page == NULL) {
        /* A finished lecture needs no saving, but homework must still be handed in. */
        if (!controller->lesson->is_homework) controller->has_unsaved_run = false;
        return;
    }
    buf_clear(&controller->page_runs[number]);
    history_write(session_history(controller->session), arrival, &controller->page_runs[number]);
    for (size_t i = 0; i < page->start.count; i++)
        if (!run(controller, page->start.lines[i])) return;
    if (page->play != NULL) play_until(controller, page->play);
    if (controller->play_until == NULL && controller->dead_end.reason == SAY_NOTHING)
        present_page(controller);
    controller_update_lesson(controller, false);
}

static struct error *run_all(struct controller *controller, const struct lesson_lines *commands)
{
    for (size_t i = 0; i < commands->count; i++) {
        struct error *error = controller_run(controller, commands->lines[i]);
        if (error != NULL)
            return lesson_error_at(controller->lesson, NULL, commands->lines[i],
                                   lab_error_in(error, SAY_IN_COMMAND, commands->lines[i]));
    }
    return NULL;
}

/* Opens a page by replaying the student's run up to it. If there is no such run, opens the page `unsolved` instead. */
static struct error *replay_student_run(struct controller *controller, size_t number, size_t unsolved)
{
    bool has_arrived = controller->page_runs[number].size > 0;
    if (has_arrived) {
        controller->follows_solutions = false;
        TRY(controller_run(controller, "reset"));
        TRY(session_read(controller->session, buf_string(&controller->page_runs[number])));
    }
    open_page(controller, has_arrived ? number : unsolved);
    return NULL;
}

/* Opens a page by replaying the lesson's solutions up to it. If a task has no solution, replays the student's run. */
static struct error *replay_solutions(struct controller *controller, size_t number, bool resets)
{
    const struct lesson *lesson = controller->lesson;
    controller->follows_solutions = true;
    controller->anchor.is_set = false;
    controller->solved.is_set = controller->has_unsaved_solution = false;
    if (resets) controller->has_unsaved_run = false;
    controller->warned = NULL;
    controller->action_count = 0;

    if (resets) TRY(controller_run(controller, "reset"));
    /* Always start homework from the cluster size and seed that grading assumes. */
    if (lesson->is_homework)
        TRY(run_all(controller, &(const struct lesson_lines){{"members 3", "seed 1"}, 2}));
    TRY(run_all(controller, &lesson->start));
    if (lesson->is_homework) TRY(controller_run(controller, "begin"));

    for (size_t i = 0; i < number; i++) {
        const struct lesson_page *page = &lesson->pages[i];
        if (page->check != NULL && page->show.count == 0) return replay_student_run(controller, number, i);
        TRY(run_all(controller, &page->start));
        if (page->play != NULL) TRY(controller_run(controller, lab_printf("until %s", page->play).text));
        uint64_t opened = session_frame(controller->session)->event;
        if (page->check != NULL) TRY(run_all(controller, &page->show));
        end_solution(controller, page, opened);
    }
    open_page(controller, number);
    return NULL;
}

/* ---- staying on the lesson ---- */

static void go_to(struct controller *controller, uint64_t event)
{
    controller->plays = false;
    error_free(controller_run(controller, LAB_GO_TO(event)));
}

static void return_to_anchor(struct controller *controller)
{
    const struct lab_frame *now = session_frame(controller->session), *anchor = &controller->anchor.frame;
    bool is_before_homework = controller->lesson->is_homework && controller->state != PAGE_DONE;
    /* If the user has rewound past an action that made the page untrue, anchor here, so that the action is
     * not replayed. */
    if (controller->anchor.is_set && now->event < anchor->event && !is_page_true(controller, anchor))
        set_anchor(controller);
    if (controller->anchor.is_set && controller->state != PAGE_TASK &&
        (controller_page_frame(controller) == anchor || is_before_homework || now->event < anchor->event))
        go_to(controller, anchor->event);
}

static void skip_scene(struct controller *controller)
{
    error_free(controller_run(controller, lab_printf("until %s", controller->play_until).text));
    controller_update_lesson(controller, true);
}

/* If the student's accepted solutions of earlier pages do not fit this page, replays the lesson's own instead. */
static void set_up_if_off_track(struct controller *controller, bool skips_scene)
{
    if (controller_lesson(controller) != CONTROLLER_OFF_TRACK || controller->has_acted ||
        controller->follows_solutions)
        return;
    if (controller->lesson->is_homework || !lesson_sets_up(controller->lesson)) return;

    error_free(replay_solutions(controller, controller->page, true));
    if (skips_scene && controller->play_until != NULL) skip_scene(controller);

    if (controller_lesson(controller) == CONTROLLER_OFF_TRACK)
        controller->has_acted = true; /* prevents a second, equally futile replay */
    else
        controller_tell(controller, SAY_PAGE_SET_UP);
}

void controller_keep_on_lesson(struct controller *controller, enum controller_lesson before, uint64_t from)
{
    if (controller_lesson(controller) != CONTROLLER_OFF_TRACK || controller->lesson->is_homework) return;
    if (before != CONTROLLER_WAITS_FOR_TASK) {
        set_up_if_off_track(controller, true);
        return;
    }

    go_to(controller, from);
    controller_update_lesson(controller, true);
    controller_warn(controller, lab_text(SAY_TIME_WAITS));
}

/* Recomputes controller->anchor, which saved runs omit. It is the first state since the last action in which the
 * page's preconditions hold. */
static void find_anchor(struct controller *controller, const struct lesson_page *page)
{
    const struct journal *journal = session_journal(controller->session);
    uint64_t end = session_frame(controller->session)->event, last_action = 0;
    controller_note_action(controller);
    if (controller->state == PAGE_TASK || controller_lesson(controller) != CONTROLLER_OFF_TRACK) return;

    for (size_t i = 0; i < journal->count && journal->actions[i].event <= end; i++)
        last_action = journal->actions[i].event;
    go_to(controller, last_action);
    for (size_t i = 0; i < page->must.count; i++)
        error_free(session_go_until(controller->session, end, page->must.lines[i]));
    set_anchor(controller);
    go_to(controller, end);
}

/* ---- opening and resuming ---- */

static void take_lesson(struct controller *controller, struct lesson *lesson)
{
    lesson_free(controller->lesson);
    controller->lesson = lesson;
    for (size_t i = 0; i < LESSON_PAGES_MAX; i++) buf_clear(&controller->page_runs[i]);
    controller->action_count = 0;
    controller->solved.is_set = controller->has_unsaved_solution = false;
    if (lesson->warning != NULL) controller_warn(controller, lesson->warning->text);
    enter_page(controller, lesson->page_count); /* no page is open yet */
    set_picture_before(controller, 0);
}

/* Whether the cluster must switch to etcd's behaviour for this lesson. */
static bool needs_etcd(const struct controller *controller, const struct lesson *lesson)
{
    return lesson->needs_etcd && session_frame(controller->session)->behaviour != LAB_ETCD;
}

/* Starts the lesson at its first page, and takes ownership of it. */
static struct error *begin_lesson(struct controller *controller, struct lesson *lesson)
{
    take_lesson(controller, lesson);
    if (session_history(controller->session)->task[0] != 0 || lesson->is_homework)
        TRY(controller_run(controller, lab_printf("task %s", lesson->is_homework ? lesson->name : "").text));
    if (!lesson_sets_up(lesson) && needs_etcd(controller, lesson))
        TRY(controller_run(controller, "behaviour etcd"));
    return replay_solutions(controller, 0, lesson_sets_up(lesson));
}

struct error *controller_open_lesson(struct controller *controller, const char *name)
{
    struct lesson *lesson = NULL;
    TRY(lesson_open(name, &lesson));
    bool keeps_run = !lesson_sets_up(lesson) && !needs_etcd(controller, lesson) &&
                     session_history(controller->session)->task[0] == 0;
    struct error *error = keeps_run ? NULL : controller_check_saved(controller);
    if (error == NULL) return begin_lesson(controller, lesson);
    lesson_free(lesson);
    return error;
}

struct error *controller_change_edition(struct controller *controller)
{
    struct lesson *lesson = NULL;
    TRY(lesson_edition(controller->lesson, session_frame(controller->session)->behaviour, &lesson));

    size_t page = controller->page < lesson->page_count ? controller->page : 0;
    take_lesson(controller, lesson);
    set_picture_before(controller, page);
    return replay_solutions(controller, page, true);
}

/* Replaces *lesson with its edition (paper or etcd) that matches the saved run. */
static void match_edition(const struct controller *controller, struct lesson **lesson)
{
    struct lesson *matching = NULL;
    if (!(*lesson)->has_editions || (*lesson)->is_homework) return;
    error_free(lesson_edition(*lesson, session_frame(controller->session)->behaviour, &matching));
    if (matching == NULL) return;

    lesson_free(*lesson);
    *lesson = matching;
}

/* Replays saved homework as grading does, to rebuild the list of the student's actions and broken limits. The
 * session `replay` must be at the start of the homework. */
static struct error *replay_actions(struct controller *controller, struct session *replay)
{
    const struct journal *journal = session_journal(controller->session);
    uint64_t end = session_frame(controller->session)->event;
    for (size_t i = session_journal(replay)->count; i < journal->count && journal->actions[i].event <= end;
         i++) {
        TRY(session_do(replay, LAB_GO_TO(journal->actions[i].event)));
        TRY(session_do(replay, journal->actions[i].line));
        controller_remember_action(controller, journal->actions[i].line, i + 1, 0, session_frame(replay));
    }
    return NULL;
}

/* Continues saved homework, or restarts it if the run does not fit. Takes ownership of the lesson. */
static struct error *resume_homework(struct controller *controller, struct lesson *lesson,
                                     const struct bookmark *bookmark, struct session *replay)
{
    const struct history *history = session_history(controller->session);
    const struct lab_frame *frame = session_frame(controller->session);
    struct error *unfit = lesson_begin_run(lesson, replay, history->task, &history->journal, frame->event);
    if (unfit != NULL) {
        error_free(unfit);
        controller_warn(controller, lab_text(SAY_RUN_NOT_USED));
        return begin_lesson(controller, lesson);
    }

    if (bookmark->page != 0 && bookmark->checksum != lesson->checksum)
        controller_warn(controller, lab_text(SAY_RUN_HAS_OTHER_RULES));
    else if (strcmp(lesson->name, history->task) != 0)
        controller_warn(controller, lab_text(SAY_RUN_HAS_OTHER_NAME));

    take_lesson(controller, lesson);
    controller->follows_solutions = false;
    if (frame->tally.kinds == 0)
        open_page(controller, 0);
    else
        return_to_task(controller);

    TRY(replay_actions(controller, replay));
    TRY(controller_run(controller, LAB_GO_TO(frame->event)));
    controller_update_lesson(controller, false);
    controller_return_to_goal(controller, 0);
    return NULL;
}

/* Values of bookmark.part: PART_SCENE while the scene plays, afterwards PART_READ plus the enum page_state. */
enum { PART_SCENE, PART_READ };

void controller_write_bookmark(const struct controller *controller, struct buf *out)
{
    if (controller->lesson == NULL) return;
    bool is_in_scene = controller->play_until != NULL && !controller->shows;
    struct bookmark bookmark = {.page = (unsigned)controller->page + 1,
                                .part = is_in_scene ? PART_SCENE : PART_READ + controller->state,
                                .checksum = controller->lesson->checksum};
    snprintf(bookmark.lesson, sizeof(bookmark.lesson), "%s", controller->lesson->name);
    bookmark_write(&bookmark, out);
}

void controller_write_page_runs(const struct controller *controller, struct buf *out)
{
    bool is_needed = false;
    for (size_t i = 0; controller->lesson != NULL && i < controller->lesson->page_count; i++) {
        struct bytes rest = is_needed ? buf_bytes(&controller->page_runs[i]) : BYTES_EMPTY;
        for (size_t at = 0; at < rest.size; at++) {
            if (at == 0 || rest.data[at - 1] == '\n') buf_printf(out, PAGE_RUN_PREFIX "%zu ", i + 1);
            buf_append_byte(out, rest.data[at]);
        }
        const struct lesson_page *page = &controller->lesson->pages[i];
        is_needed |= page->check != NULL && page->show.count == 0;
    }
}

void controller_read_page_runs(struct controller *controller, const char *text)
{
    for (const char *at = strstr(text, "\n" PAGE_RUN_PREFIX); at != NULL;
         at = strstr(at + 1, "\n" PAGE_RUN_PREFIX)) {
        char *line;
        unsigned long page = strtoul(at + strlen("\n" PAGE_RUN_PREFIX), &line, 10);
        if (page - 1 < LESSON_PAGES_MAX && *line++ == ' ')
            buf_printf(&controller->page_runs[page - 1], "%.*s\n", (int)strcspn(line, "\n"), line);
    }
}

/* Continues at the bookmark, and takes ownership of the lesson, which may have been edited or renamed since. */
static struct error *resume_lecture(struct controller *controller, struct lesson *lesson,
                                    const struct bookmark *bookmark)
{
    bool is_same = strcmp(lesson->name, bookmark->lesson) == 0 || lesson->checksum == bookmark->checksum;
    if (bookmark->page == 0 || bookmark->page > lesson->page_count + 1 || !is_same) {
        if (lesson_sets_up(lesson)) controller_warn(controller, lab_text(SAY_LESSON_NOT_RESUMED));
        return begin_lesson(controller, lesson);
    }
    take_lesson(controller, lesson);
    controller->follows_solutions = false;
    set_picture_before(controller, bookmark->page - 1);
    const struct lesson_page *page = enter_page(controller, bookmark->page - 1);
    if (page == NULL) return NULL;
    if (bookmark->part == PART_SCENE && page->play != NULL) play_until(controller, page->play);
    if (bookmark->part == PART_READ + PAGE_ANSWERED && lesson_has_answer(page))
        controller->state = PAGE_ANSWERED;
    if (bookmark->part == PART_READ + PAGE_TASK && page->check != NULL) controller->state = PAGE_TASK;
    if (bookmark->part == PART_READ + PAGE_DONE && page->check != NULL) controller->state = PAGE_DONE;
    find_anchor(controller, page);
    controller_update_lesson(controller, false);
    return NULL;
}

/* Whether the saved run belongs to this installed lesson, and not to a teacher's own lesson with the same
 * name. */
static bool is_of_installed(const struct lesson *lesson, const struct bookmark *bookmark)
{
    return bookmark->fits_installed || bookmark->checksum == lesson->checksum;
}

static struct error *resume_installed(struct controller *controller, const struct bookmark *bookmark)
{
    struct lesson *lesson = NULL;
    error_free(lesson_open_installed(bookmark->lesson, &lesson));
    if (lesson != NULL) match_edition(controller, &lesson);
    if (lesson != NULL && !lesson->is_homework && is_of_installed(lesson, bookmark))
        return resume_lecture(controller, lesson, bookmark);
    lesson_free(lesson);
    controller_tell(controller, SAY_RUN_OF_LESSON, bookmark->lesson);
    return NULL;
}

struct error *controller_resume(struct controller *controller, const char *name,
                                const struct bookmark *bookmark)
{
    struct lesson *lesson = NULL;
    struct session *replay = NULL;
    if (*name == 0) return bookmark->page == 0 ? NULL : resume_installed(controller, bookmark);
    TRY(lesson_open(name, &lesson));
    if (bookmark->page != 0) match_edition(controller, &lesson);
    if (!lesson->is_homework) return resume_lecture(controller, lesson, bookmark);
    struct error *error = session_new_replay(&replay);
    if (error == NULL)
        error = resume_homework(controller, lesson, bookmark, replay);
    else
        lesson_free(lesson);
    session_free(replay);
    return error;
}

struct error *controller_reset_page(struct controller *controller)
{
    if (controller->lesson == NULL) return lab_error(ERROR_INVALID, SAY_NO_PAGE_OPEN);
    /* A run that is off track is discarded without confirmation, because the screen has offered the reset. */
    enum lab_text deviation = controller_deviation(controller).reason;
    if (deviation != SAY_NOTHING && deviation != SAY_DETOUR_BEFORE_START) controller->has_unsaved_run = false;
    TRY(controller_check_saved(controller));
    /* After the end of the lesson, reset its last page. */
    return replay_solutions(controller, controller->page - (controller_page_open(controller) == NULL), true);
}

struct error *controller_turn_to(struct controller *controller, uint64_t page)
{
    const struct lesson *lesson = controller->lesson;
    if (lesson == NULL) return lab_error(ERROR_INVALID, SAY_NO_PAGE_OPEN);
    if (lesson->is_homework) return lab_error(ERROR_INVALID, SAY_PAGES_IN_ORDER);
    if (page < 1 || page > lesson->page_count)
        return lab_error(ERROR_INVALID, SAY_NO_SUCH_PAGE, LAB_NUMBER(lesson->page_count));
    TRY(controller_check_saved(controller));
    set_picture_before(controller, (size_t)page - 1);
    return replay_solutions(controller, (size_t)page - 1, true);
}

/* Opens the installed lesson that follows the finished one, if there is one. */
static struct error *open_next_lesson(struct controller *controller)
{
    if (!controller->lesson->has_next) return NULL;
    return controller_open_lesson(controller, LAB_NUMBER(controller->lesson->number + 1));
}

/* ---- keys ---- */

bool controller_offers_choices(const struct controller *controller)
{
    return controller_lesson(controller) == CONTROLLER_WAITS_FOR_ENTER && controller->state == PAGE_READ &&
           controller_page_open(controller)->choices.count > 0;
}

bool controller_shows_verdict(const struct controller *controller)
{
    return controller_lesson(controller) == CONTROLLER_WAITS_FOR_ENTER &&
           controller->state == PAGE_ANSWERED && controller->choice != 0;
}

void controller_choose(struct controller *controller, size_t choice)
{
    return_to_anchor(controller);
    controller->choice = choice;
    controller->state = PAGE_ANSWERED;
    struct lab_string line = lab_printf("predicted %zu %zu", controller->page + 1, choice);
    if (controller->lesson->is_homework) error_free(session_do(controller->session, line.text));
}

struct error *controller_go_on(struct controller *controller)
{
    const struct lesson_page *page = controller_page_open(controller);
    enum controller_lesson state = controller_lesson(controller);
    if (page == NULL) return open_next_lesson(controller);
    /* Reset a page that is off track, unless the lesson's own commands put it there: they would fail
     * again. */
    if (state == CONTROLLER_OFF_TRACK && !controller->follows_solutions)
        return controller_reset_page(controller);

    return_to_anchor(controller);
    if (state == CONTROLLER_PLAYS_SCENE) {
        skip_scene(controller);
    } else if (controller_offers_choices(controller) &&
               (!controller->was_asked_to_choose || session_history(controller->session)->task[0] != 0)) {
        controller->was_asked_to_choose = true;
        controller_tell(controller, SAY_PREDICT_FIRST, LAB_NUMBER(page->choices.count));
    } else if (state != CONTROLLER_OFF_TRACK && lesson_has_answer(page) && controller->state == PAGE_READ) {
        controller->state = PAGE_ANSWERED;
    } else if (state == CONTROLLER_WAITS_FOR_TASK) {
        bool has_hint = controller->hints < page->hints.count;
        if (page->show.count > 0)
            controller_tell(controller, has_hint ? SAY_NOT_YET_HINT : SAY_NOT_YET);
        else
            controller_tell(controller, has_hint ? SAY_NOT_YET_EXAM_HINT : SAY_NOT_YET_EXAM);
    } else if (state != CONTROLLER_OFF_TRACK && page->check != NULL &&
               (controller->state == PAGE_READ || controller->state == PAGE_ANSWERED)) {
        controller->state = PAGE_TASK;
        controller_update_lesson(controller, false);
    } else {
        open_page(controller, controller->page + 1);
    }

    set_up_if_off_track(controller, state == CONTROLLER_PLAYS_SCENE);
    return NULL;
}

struct error *controller_show_task(struct controller *controller)
{
    const struct lesson_page *page = controller_page_open(controller);
    enum controller_lesson state = controller_lesson(controller);
    if (state == CONTROLLER_PLAYS_SCENE) return controller_go_on(controller);
    if (state != CONTROLLER_WAITS_FOR_TASK) {
        controller_tell(controller, SAY_NO_TASK);
        return NULL;
    }

    bool counts = session_history(controller->session)->task[0] != 0;
    /* Showing the solution forfeits the homework, so ask first. Exports and checks have no user to ask. */
    if (page->show.count > 0 && counts && controller->asks_before_showing)
        TRY(controller_confirm(controller, SAY_SHOWING_FORFEITS));

    struct buf lines = {0};
    for (size_t i = 0; i < page->show.count; i++)
        buf_printf(&lines, "%s:%s", i > 0 ? "  " : "", page->show.lines[i]);
    controller_tell(controller,
                    page->show.count == 0             ? SAY_NO_SOLUTION
                    : controller->lesson->is_homework ? SAY_SOLUTION_SHOWN
                                                      : SAY_NOTE_TOLD,
                    lab_string_take(&lines).text);
    if (page->show.count == 0) return NULL;

    if (controller->lesson->is_homework) TRY(controller_run(controller, "task"));
    controller->shows = true;
    controller->shown = 0;
    continue_solution(controller);
    controller_update_lesson(controller, false);
    set_up_if_off_track(controller, true);
    return NULL;
}

struct error *controller_hint(struct controller *controller)
{
    const struct lesson_page *page = controller_page_open(controller);
    if (controller_lesson(controller) != CONTROLLER_WAITS_FOR_TASK)
        controller_tell(controller, SAY_NO_TASK);
    else if (controller->hints == page->hints.count)
        controller_tell(controller, page->show.count > 0 ? SAY_NO_MORE_HINTS : SAY_NO_MORE_HINTS_EXAM);
    else
        controller->hints++;
    controller->is_hint_asked = true;
    return NULL;
}
