#include "tui/lab/web/browser.h"

#include "base/array.h"
#include "base/json_writer.h"
#include "tui/app/plain_text.h"
#include "tui/lab/controller_internal.h"
#include "tui/lab/frame/condition.h"
#include "tui/lab/frame/narration.h"
#include "tui/lab/frame/state_parser.h"
#include "tui/lab/grade.h"
#include "tui/lab/installed.h"
#include "tui/lab/rule_topics.h"
#include "tui/lab/web/menu.h"
#include "tui/lab/web/scene.h"

#include <inttypes.h>
#include <stdlib.h>

static struct controller *controller;        /* this file owns the controller and its session */
static struct grade_lessons teacher_lessons; /* the teacher's own lessons */
static bool is_search_pending; /* a search is paused, and continues at the next `advance` call */

/* ---- lessons and runs ---- */

/* The search's is_stopped callback. It pauses the user's `find` at every poll, so that the page stays responsive. */
static bool is_users_search(void *context)
{
    (void)context;
    return controller->command != NULL && lab_command_is(controller->command, "find");
}

/* Returns the path of the teacher's lesson with this name, which overrides an installed lesson; otherwise `name`. */
static const char *lesson_called(const char *name)
{
    const struct lesson *lesson = grade_lesson_called(&teacher_lessons, name);
    return lesson != NULL ? lesson->path : name;
}

static bool has_lesson(const char *name)
{
    struct lesson *lesson = NULL;
    bool is_installed = call_succeeds(lesson_open_installed(name, &lesson));
    lesson_free(lesson);
    return is_installed || grade_lesson_called(&teacher_lessons, name) != NULL;
}

/* Replaces the current session with this one, and takes ownership of it. */
static void replace_session(struct session *session)
{
    struct controller *old = controller;
    controller = controller_new(session, glyphs_get(false));
    if (old != NULL) {
        controller->is_projected = old->is_projected;
        controller->shows_properties = old->shows_properties;
        session_free(old->session);
        controller_free(old);
    }

    controller->asks_before_showing = controller->keeps_welcome = true;
    controller->clock = session_frame(session)->now;
    session_watch_search(session, is_users_search, NULL);
}

/* Opens a lesson in a new session. An empty name opens free play with the paper's model, in which a timeout always
 * starts an election. */
static struct error *open_lesson(const char *name)
{
    struct session *session = NULL;
    TRY(session_new(NULL, &session));
    replace_session(session);
    if (*name != 0 && has_lesson(name)) return controller_open_lesson(controller, lesson_called(name));
    TRY(session_read(session, "members 5\nbehaviour paper\n"));
    return *name == 0 ? NULL : lab_error(ERROR_NOT_FOUND, SAY_RUN_OF_LESSON, name);
}

static struct error *resume_text(const char *text, uint64_t events)
{
    struct session *session = NULL;
    struct bookmark bookmark;
    struct error *warning = NULL;
    TRY(session_new(NULL, &session));
    session_limit_reading(session, events);
    struct error *error = *text == 0 ? lab_error(ERROR_INVALID, SAY_EMPTY_FILE)
                                     : session_read_with_warning(session, text, &warning);
    if (error != NULL) {
        error_free(warning);
        session_free(session);
        return error;
    }

    replace_session(session);
    const char *name =
        bookmark_read(text, &bookmark) != NULL ? bookmark.lesson : session_history(session)->task;
    if (warning != NULL) controller_warn(controller, warning->text);
    error_free(warning);
    TRY(controller_resume(controller, has_lesson(name) ? lesson_called(name) : "", &bookmark));
    controller_read_page_runs(controller, text);
    return NULL;
}

static struct error *resume_file(const char *path, uint64_t events)
{
    struct buf text = {0};
    struct error *error = plain_text_read(path, &text);
    if (error == NULL) error = resume_text(buf_string(&text), events);
    buf_deinit(&text);
    return error;
}

static struct error *resume(const char *path)
{
    return resume_file(path, SESSION_FILE_EVENTS);
}

static struct error *resume_from_link(const char *path)
{
    return resume_file(path, SESSION_LINK_EVENTS);
}

/* ---- keys and time ---- */

/* Runs a line from a button or the prompt. Unlike a single key, it may discard an unsaved run without asking. */
static struct error *do_line(const char *line)
{
    bool had_run = controller->has_unsaved_run;
    unsigned starts = session_history(controller->session)->starts;
    controller->has_unsaved_run = false;
    struct error *error = controller_do(controller, line);
    controller->has_unsaved_run |= had_run && session_history(controller->session)->starts == starts;
    return error;
}

static struct error *press(const char *code)
{
    controller_press(controller, (uint32_t)strtoul(code, NULL, 10));
    return NULL;
}

static struct error *choose(const char *number)
{
    size_t choice = strtoul(number, NULL, 10);
    if (controller_offers_choices(controller) && choice - 1 < controller_page_open(controller)->choices.count)
        controller_choose(controller, choice);
    return NULL;
}

static struct error *continue_search(void)
{
    struct buf line = {0};
    buf_append_string(&line, "find");
    for (enum lab_rule i = 0; i < LAB_RULES; i++)
        if ((session_history(controller->session)->search.rules_off >> i & 1) != 0)
            buf_printf(&line, " %s", lab_rule_name(i));
    return controller_do(controller, lab_string_take(&line).text);
}

static struct error *advance(const char *nanoseconds)
{
    if (is_search_pending) return continue_search();
    controller_advance(controller, strtoll(nanoseconds, NULL, 10));
    return NULL;
}

static struct error *stop_search(const char *argument)
{
    (void)argument;
    controller_tell(controller, SAY_SEARCH_STOPPED,
                    LAB_NUMBER(session_history(controller->session)->search.runs));
    return NULL;
}

static struct error *do_nothing(const char *argument)
{
    (void)argument;
    return NULL;
}

/* ---- writing the JSON answers ---- */

static void write_controls(struct buf *out)
{
    static const char *const overlays[] = {
        [OVERLAY_NONE] = "",       [OVERLAY_HELP] = "help",       [OVERLAY_LESSONS] = "lessons",
        [OVERLAY_RULES] = "rules", [OVERLAY_SUMMARY] = "summary", [OVERLAY_QUESTIONS] = "questions"};
    const struct history *history = session_history(controller->session);
    const struct lab_frame *frame = session_frame(controller->session);
    const struct lab_message *explained = controller_explained_message(controller);

    buf_printf(json_key(out, "clock"), "%.3f", (double)controller->clock / 1e6);
    json_add_uint(out, "position", frame->event);
    json_add_uint(out, "end", history->journal.end);
    json_add_int(out, "plays", controller->plays);
    buf_printf(json_key(out, "speed"), "%g", controller->speed);
    json_add_int(out, "selected", controller->member);
    json_add_uint(out, "explained", explained != NULL ? explained->number : 0);
    json_add_uint(out, "branch", history->branch + 1);
    json_add_uint(out, "branches", history->branch_count);
    json_add_uint(out, "rulesOff", frame->rules_off);
    json_add_int(out, "searches", is_search_pending);
    json_add_int(out, "isSolved", controller_is_solved(controller));
    json_add_int(out, "isBad", controller->status_is_error);
    json_add_hex(out, "trace", frame->trace);

    json_open(out, "timing", '{');
    buf_printf(json_key(out, "timeoutMin"), "%g", (double)frame->settings.timeout_min / 1e6);
    buf_printf(json_key(out, "timeoutMax"), "%g", (double)frame->settings.timeout_max / 1e6);
    buf_printf(json_key(out, "heartbeat"), "%g", (double)frame->settings.heartbeat / 1e6);
    buf_printf(json_key(out, "latency"), "%g", (double)frame->settings.latency / 1e6);
    json_close(out, '}');
    json_add_int(out, "timersRun", !frame->holds_timers);

    json_add_go_string(out, "lesson", controller->lesson != NULL ? controller->lesson->name : "");
    json_add_go_string(out, "command", controller->command != NULL ? controller->command->name : "");
    json_add_go_string(out, "said", controller->status);
    json_add_go_string(out, "cover", overlays[controller->overlay]);
    if (controller->has_prompt) json_add_go_string(out, "prompt", buf_string(&controller->prompt.text));
    menu_write_lesson_buttons(controller, out);
    menu_write_actions_left(controller, out);

    /* reset both, because the web page shows its own dialogs and command line */
    controller->overlay = OVERLAY_NONE;
    controller->has_prompt = false;
}

static void act(struct error *(*run)(const char *argument), const char *argument, struct buf *out)
{
    bool is_passive = run == advance || run == do_nothing;
    controller->command = NULL;
    if (!is_passive) controller->status[0] = 0;
    struct error *error = run(argument);
    if (error != NULL) controller_warn(controller, error->text);
    const struct search_progress *search = &session_history(controller->session)->search;
    is_search_pending = error == NULL && is_users_search(NULL) && search->was_stopped;
    if (is_search_pending) controller_tell(controller, SAY_SEARCHING, LAB_NUMBER(search->runs));
    controller->is_plain = true;
    json_add_int(out, "failed", error != NULL);
    json_open(out, "moment", '[');
    buf_printf(json_key(out, NULL), "%.2f", (double)session_frame(controller->session)->now / 1e6);
    scene_write(controller, NULL, NULL, out);
    json_close(out, ']');
    write_controls(out);
    error_free(error);
}

static void write_lesson(const struct lesson *lesson, struct buf *out)
{
    json_open(out, NULL, '{');
    json_add_uint(out, "number", lesson->number);
    json_add_int(out, "isHomework", lesson->is_homework != 0);
    json_add_go_string(out, "name", lesson->name);
    if (!lesson->is_installed) json_add_go_string(out, "path", lesson->path);
    json_add_go_string(out, "title", lesson_phrase_text(&lesson->title));
    json_close(out, '}');
}

static void write_static_data(struct buf *out)
{
    struct installed_lessons installed = {.count = 0};
    struct buf text = {0};
    scene_write_words(out);
    json_open(out, "lessons", '[');
    for (size_t i = 0; i < teacher_lessons.count; i++) write_lesson(teacher_lessons.items[i], out);
    installed_lessons(&installed);
    for (size_t i = 0; i < installed.count; i++) {
        struct lesson *lesson = NULL;
        error_free(lesson_open(LAB_NUMBER(strtoul(installed.files[i], NULL, 10)), &lesson));
        if (lesson != NULL && grade_lesson_called(&teacher_lessons, lesson->name) == NULL)
            write_lesson(lesson, out);
        lesson_free(lesson);
    }
    json_close(out, ']');

    json_open(out, "rules", '[');
    for (enum lab_rule i = 0; i < LAB_RULES; i++)
        scene_add_row(out, LAB_LIST(lab_rule_name(i), lab_rule_text(i), rule_topic_title(rule_topic_of(i))));
    json_close(out, ']');
    json_open(out, "topics", '[');
    for (enum rule_topic i = 0; i < RULE_TOPICS; i++) json_add_go_string(out, NULL, rule_topic_title(i));
    json_close(out, ']');

    json_open(out, "commands", '[');
    for (size_t i = 0; i < lab_command_count(); i++) {
        const struct lab_command *command = lab_command_at(i);
        bool has_key = command->shown != NULL && command->keys[0] != INPUT_TAB;
        if (command->help != SAY_HELP_QUIT && command->help != SAY_HELP_PICTURE)
            scene_add_row(out, LAB_LIST(has_key ? command->shown : "", command->name, command->arguments,
                                        lab_text(command->help)));
    }
    json_close(out, ']');

    json_open(out, "columns", '[');
    for (enum grade_column i = 0; i < GRADE_COLUMNS; i++) json_add_go_string(out, NULL, grade_heading(i));
    json_close(out, ']');
    lab_say(&text, SAY_HEADING_CONDITIONS);
    condition_help(&text);
    scene_take_string(out, "conditions", &text);
    buf_deinit(&text);
}

static void answer_language(const char *name, struct buf *out)
{
    enum lab_language language;
    lab_language_parse(name, &language);
    lab_set_language(language);
    lab_set_frontend(LAB_BROWSER);
    if (controller == NULL) error_free(open_lesson(""));
    write_static_data(out);
}

static void answer_own(const char *path, struct buf *out)
{
    struct lesson *lesson = NULL;
    struct error *error = lesson_open(path, &lesson);
    if (error == NULL) {
        size_t at = 0;
        while (at < teacher_lessons.count && strcmp(teacher_lessons.items[at]->name, lesson->name) != 0) at++;
        if (at < teacher_lessons.count)
            lesson_free(teacher_lessons.items[at]);
        else
            ARRAY_ADD(teacher_lessons.items, teacher_lessons.count, NULL);
        teacher_lessons.items[at] = lesson;
    }
    json_add_go_string(out, error == NULL ? "added" : "error", error == NULL ? lesson->name : error->text);
    error_free(error);
    write_static_data(out);
}

static void answer_menu(const char *target, struct buf *out)
{
    menu_write(controller, target, out);
}

static void answer_questions(const char *argument, struct buf *out)
{
    bool is_in_panel =
        session_frame(controller->session)->flaw_count == 1 && controller_page_open(controller) == NULL;
    (void)argument;
    json_open(out, "answers", '[');
    for (enum question i = 0; i < QUESTIONS; i++) {
        if (i == QUESTION_POSSIBLE && is_in_panel) continue;

        struct buf answer = {0};
        const char *question = controller_answer(controller, i, &answer);
        if (answer.size > 0) scene_add_row(out, LAB_LIST(question, buf_string(&answer)));
        buf_deinit(&answer);
    }
    json_close(out, ']');
}

static void answer_parse(const char *text, struct buf *out)
{
    const struct lab_frame frame = {.members = LAB_MEMBERS_MAX};
    struct typed_state state;
    struct error *error = state_parser_parse(&frame, text, &state);
    json_add_go_string(out, "error", error != NULL ? error->text : "");
    error_free(error);
}

static void answer_text(const char *extent, struct buf *out)
{
    const struct history *history = session_history(controller->session);
    uint64_t now = session_frame(controller->session)->event;
    bool has_future = *extent != 0 && history->journal.end > now;
    struct buf text = {0};
    history_write(history, has_future ? history->journal.end : now, &text);
    if (has_future) buf_printf(&text, "to %" PRIu64 "\n", now);
    controller_write_bookmark(controller, &text);
    if (*extent != 0) controller_write_page_runs(controller, &text);
    scene_take_string(out, "text", &text);
    buf_deinit(&text);
}

static void answer_grade(const char *name, struct buf *out)
{
    struct grade_table table = {.count = 0};
    struct lesson *chosen = NULL;
    if (*name != 0) error_free(lesson_open(lesson_called(name), &chosen));
    controller->command = NULL;
    grade_file("file", "",
               &(const struct grade_lessons){teacher_lessons.items, teacher_lessons.count, chosen}, &table);
    lesson_free(chosen);
    json_open(out, "rows", '[');
    for (size_t i = 0; i < table.count; i++) {
        json_open(out, NULL, '{');
        json_add_int(out, "hasPassed", table.rows[i].has_passed);
        json_open(out, "cells", '[');
        for (size_t k = 0; k < GRADE_COLUMNS; k++) scene_take_string(out, NULL, &table.rows[i].cells[k]);
        json_close(out, ']');
        json_close(out, '}');
    }
    json_close(out, ']');
    grade_table_deinit(&table);
}

const char *browser_call(const char *call)
{
    static const struct {
        const char *verb;
        struct error *(*run)(const char *argument);
        void (*answer)(const char *argument, struct buf *out);
    } verbs[] = {
        {"language", NULL, answer_language},
        {"own", NULL, answer_own},
        {"menu", NULL, answer_menu},
        {"questions", NULL, answer_questions},
        {"parse", NULL, answer_parse},
        {"text", NULL, answer_text},
        {"grade", NULL, answer_grade},
        {"open", open_lesson, NULL},
        {"resume", resume, NULL},
        {"follow", resume_from_link, NULL},
        {"do", do_line, NULL},
        {"key", press, NULL},
        {"choose", choose, NULL},
        {"advance", advance, NULL},
        {"stop", stop_search, NULL},
        {"look", do_nothing, NULL},
    };

    static struct buf out;
    struct bytes verb = bytes_of(call, strcspn(call, " "));
    const char *argument = call + verb.size + (call[verb.size] == ' ');
    buf_clear(&out);
    json_open(&out, NULL, '{');
    for (size_t i = 0; i < ARRAY_COUNT(verbs); i++) {
        if (!bytes_equal(verb, bytes_from_string(verbs[i].verb))) continue;
        if (verbs[i].run != NULL)
            act(verbs[i].run, argument, &out);
        else
            verbs[i].answer(argument, &out);
    }
    json_close(&out, '}');
    return buf_string(&out);
}
