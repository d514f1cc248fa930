#include "base/array.h"
#include "base/memory.h"
#include "fs/output_file.h"
#include "tui/app/plain_text.h"
#include "tui/app/view.h"
#include "tui/lab/controller_internal.h"
#include "tui/lab/frame/condition.h"
#include "tui/lab/frame/figure2.h"
#include "tui/lab/frame/modes.h"
#include "tui/lab/frame/narration.h"
#include "tui/lab/frame/state_analysis.h"
#include "tui/lab/picture/paragraph.h"
#include "tui/lab/rule_topics.h"
#include "tui/lab/session/grammar.h"
#include "tui/lab/session/random_run.h"
#include "tui/lab/session/search.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>

/* In the plain picture, the speed is multiplied by this factor while a message is in flight. */
#define SLOW_MOTION 0.1

static const double speeds[] = {0.02, 0.05, 0.1, 0.2, 0.5, 1, 2, 5, 10};

enum { SPEEDS = ARRAY_COUNT(speeds) };

struct controller *controller_new(struct session *session, const struct glyphs *glyphs)
{
    struct controller *controller = mem_zalloc(1, sizeof(*controller));
    controller->session = session;

    controller->glyphs = glyphs;
    controller->speed = 0.2;
    controller->plays = session_frame(session)->is_live;
    return controller;
}

void controller_free(struct controller *controller)
{
    if (controller == NULL) return;
    lesson_free(controller->lesson);
    buf_deinit(&controller->title);
    for (size_t i = 0; i < LAB_PARAGRAPHS_MAX; i++) buf_deinit(&controller->texts[i]);
    prompt_deinit(&controller->prompt);
    prompt_history_deinit(&controller->history);
    if (controller->pager != NULL) view_free(controller->pager);
    buf_deinit(&controller->overlay_text);
    for (size_t i = 0; i < LESSON_PAGES_MAX; i++) buf_deinit(&controller->page_runs[i]);
    free(controller->actions);
    free(controller);
}

void controller_set_screen(struct controller *controller, void (*draw)(void *context), void *context)
{
    controller->draw = draw;
    controller->draw_context = context;
    controller->asks_before_showing = draw != NULL;
}

void controller_set_strict(struct controller *controller)
{
    controller->is_strict = true;
}

void controller_set_status(struct controller *controller, const char *text, bool is_error)
{
    snprintf(controller->status, sizeof(controller->status), "%.*s", MESSAGE_SIZE - 1, text);
    controller->status_is_error = is_error;
}

void controller_warn(struct controller *controller, const char *text)
{
    controller_set_status(controller, text, true);
}

const char *controller_error(const struct controller *controller)
{
    return controller->status[0] != 0 && controller->status_is_error ? controller->status : NULL;
}

bool controller_is_plain(const struct controller *controller)
{
    return controller->is_plain || controller->is_projected;
}

static struct lab_picture message_selection_picture(const struct controller *controller)
{
    return (struct lab_picture){.frame = session_frame(controller->session),
                                .message = controller->message,
                                .is_plain = controller_is_plain(controller),
                                .shows_heartbeats = controller->shows_heartbeats};
}

const struct lab_message *controller_explained_message(const struct controller *controller)
{
    const struct lab_picture picture = message_selection_picture(controller);
    return lab_explained(&picture);
}

bool controller_is_playing(const struct controller *controller)
{
    return controller->plays;
}

bool controller_has_quit(const struct controller *controller)
{
    return controller->has_quit;
}

/* ---- commands for the screen ---- */

static struct error *run_play(struct controller *controller)
{
    controller->plays = !controller->plays;
    return NULL;
}

static struct error *run_speed(struct controller *controller, const struct lab_words *words)
{
    const char *text = words->count > 0 ? words->items[0] : "";
    size_t at = 0;
    while (at + 1 < SPEEDS && speeds[at] < controller->speed) at++;
    if (strcmp(text, "slower") == 0) {
        controller->speed = speeds[at > 0 ? at - 1 : 0];
    } else if (strcmp(text, "faster") == 0) {
        controller->speed = speeds[at + 1 < SPEEDS ? at + 1 : at];
    } else {
        char *end;
        double speed = strtod(text, &end);
        if (*end != 0 || !(speed >= speeds[0] && speed <= speeds[SPEEDS - 1]))
            return lab_error(ERROR_INVALID, SAY_NO_SPEED, text);
        controller->speed = speed;
        return NULL;
    }

    controller_tell(controller, SAY_SPEED, lab_printf("%g", controller->speed).text);
    return NULL;
}

static struct error *run_select(struct controller *controller, const struct lab_words *words)
{
    const struct lab_frame *frame = session_frame(controller->session);
    const char *name = words->count > 0 ? words->items[0] : "next";
    int member = strcmp(name, "next") == 0 ? (controller->member + 1) % (int)frame->members
                                           : condition_member(name, frame);
    if (member == LAB_NOBODY) return lab_error(ERROR_INVALID, SAY_NO_MEMBER_NAMED, name);
    controller->member = member;
    return NULL;
}

static struct error *run_pick(struct controller *controller, const struct lab_words *words)
{
    const struct lab_picture picture = message_selection_picture(controller);
    const struct lab_message *messages = picture.frame->messages, *explained = lab_explained(&picture);
    const char *name = words->count > 0 ? words->items[0] : "next";
    if (explained == NULL) return lab_error(ERROR_NOT_FOUND, SAY_NO_MESSAGE_UNDER_WAY);
    size_t count = lab_messages_shown(picture.frame), at = (size_t)(explained - messages);
    if (strcmp(name, "next") != 0 && strcmp(name, "previous") != 0) {
        uint64_t number;
        TRY(lab_parse_message(picture.frame, name, &number));
        for (at = 0; at < count && messages[at].number != number;) at++;
        if (at == count) return lab_error(ERROR_NOT_FOUND, SAY_NO_SUCH_MESSAGE);
        controller->message = number;
        return NULL;
    }
    do at = (at + (name[0] == 'n' ? 1 : count - 1)) % count;
    while (!lab_is_shown(&picture, &messages[at]));
    controller->message = messages[at].number;
    return NULL;
}

static struct error *run_picture(struct controller *controller, const struct lab_words *words)
{
    static const char *const pictures[] = {"detailed", "plain", NULL};
    size_t picture = !controller->is_plain;
    if (words->count > 0) TRY(lab_parse_choice(words->items[0], pictures, &picture));
    controller->is_plain = picture == 1;
    controller->shows_variables = controller->is_projected = false;
    return NULL;
}

static struct error *run_projector(struct controller *controller, const struct lab_words *words)
{
    return lab_parse_switch(lab_word(words, 0), controller->is_projected, &controller->is_projected);
}

static struct error *run_properties(struct controller *controller, const struct lab_words *words)
{
    return lab_parse_switch(lab_word(words, 0), controller->shows_properties, &controller->shows_properties);
}

static struct error *run_heartbeats(struct controller *controller, const struct lab_words *words)
{
    bool on;
    TRY(lab_parse_switch(lab_word(words, 0), controller->shows_heartbeats, &on));
    controller->shows_heartbeats = on;
    controller_tell(controller, on ? SAY_HEARTBEATS_SHOWN : SAY_HEARTBEATS_FOLDED);
    return NULL;
}

/* Opens an empty overlay, and returns the buffer for its text. */
static struct buf *open_overlay(struct controller *controller, enum overlay overlay, enum lab_text title)
{
    controller->overlay = overlay;
    controller->overlay_title = title;
    buf_clear(&controller->overlay_text);
    return &controller->overlay_text;
}

static struct error *run_variables(struct controller *controller, const struct lab_words *words)
{
    return lab_parse_switch(lab_word(words, 0), controller->shows_variables, &controller->shows_variables);
}

static struct error *run_scroll(struct controller *controller, const struct lab_words *words)
{
    enum { STRIDE = 3 };
    size_t is_right;
    TRY(lab_parse_choice(lab_word(words, 0), LAB_LIST("left", "right"), &is_right));

    if (is_right && controller->scrolled > 0) controller->scrolled -= STRIDE;
    if (!is_right && controller->places.has_earlier_entries) controller->scrolled += STRIDE;
    return NULL;
}

static struct error *run_summary(struct controller *controller)
{
    const struct lab_frame *frame = session_frame(controller->session);
    struct buf *text = open_overlay(controller, OVERLAY_SUMMARY, SAY_WEB_SUMMARY);

    for (enum lab_step i = 0; i < LAB_STEPS; i++) {
        bool has_fired = (frame->fired >> i & 1) != 0;
        if (i == 0 || lab_steps[i].heading != lab_steps[i - 1].heading)
            buf_printf(text, "%s\n", lab_text(lab_steps[i].heading));
        buf_printf(text, "%2s%c ", has_fired ? lab_name(frame->fired_by) : "", has_fired ? '>' : '-');
        paragraph_append(text, 4, lab_text(lab_steps[i].text));
    }
    return NULL;
}

const char *controller_answer(const struct controller *controller, enum question question, struct buf *out)
{
    const struct lab_frame *frame = session_frame(controller->session);
    switch (question) {
    case QUESTION_WINNERS:
        lab_say_winners(frame, out);
        return lab_text(SAY_QUESTION_WINNERS);
    case QUESTION_SAFE:
        lab_say_safe(frame, out);
        return lab_text(SAY_QUESTION_SAFE);
    default:
        if (frame->is_typed && frame->flaw_count == 0) {
            buf_printf(out, "%s\n", lab_text(SAY_NO_FLAW_FOUND));
            return lab_text(SAY_QUESTION_CAN_OCCUR);
        }
        for (size_t i = 0; i < frame->flaw_count; i++) {
            lab_flaw_text(&frame->flaws[i], out);
            buf_append_byte(out, '\n');
        }
        return lab_text(SAY_QUESTION_POSSIBLE);
    }
}

static struct error *run_questions(struct controller *controller)
{
    struct buf *text = open_overlay(controller, OVERLAY_QUESTIONS, SAY_WEB_QUESTIONS);

    for (enum question i = 0; i < QUESTIONS; i++) {
        struct buf answer = {0};
        const char *question = controller_answer(controller, i, &answer);
        if (answer.size > 0) {
            buf_printf(text, "%s%s\n  ", text->size > 0 ? "\n" : "", question);
            paragraph_append(text, 2, buf_string(&answer));
        }
        buf_deinit(&answer);
    }
    return NULL;
}

/* Removes quotes and expands "~/" in a file name, as a shell would. */
static void expand_name(const char *typed, char path[PATH_MAX])
{
    size_t size = strlen(typed);
    if (size > 2 && strchr("\"'", typed[0]) != NULL && typed[size - 1] == typed[0]) {
        typed++;
        size -= 2;
    }
    const char *home = strncmp(typed, "~/", 2) == 0 ? getenv("HOME") : NULL;
    snprintf(path, PATH_MAX, "%s%.*s", home != NULL ? home : "", (int)size - (home != NULL),
             typed + (home != NULL));
}

struct error *controller_confirm(struct controller *controller, enum lab_text warning)
{
    if (controller->warned == controller->command) return NULL;
    controller->warned = controller->command;
    return lab_error(ERROR_INVALID, warning);
}

struct error *controller_check_saved(struct controller *controller)
{
    bool counts = session_history(controller->session)->task[0] != 0;
    if (counts && controller->has_unsaved_solution) return controller_confirm(controller, SAY_NOT_SAVED);
    return controller->has_unsaved_run ? controller_confirm(controller, SAY_RUN_NOT_SAVED) : NULL;
}

static struct error *run_lesson(struct controller *controller, const struct lab_words *words)
{
    if (words->count == 0) {
        struct buf *text = open_overlay(controller, OVERLAY_LESSONS, SAY_KEY_LESSON);
        lab_say(text, SAY_LESSONS_HOW);
        lesson_list(text);
        return NULL;
    }
    char name[PATH_MAX];
    expand_name(words->rest, name);
    return controller_open_lesson(controller, name);
}

static struct error *run_go(struct controller *controller, const struct lab_words *words)
{
    return controller->lesson == NULL ? run_lesson(controller, words) : controller_go_on(controller);
}

static struct error *run_onward(struct controller *controller, const struct lab_words *words)
{
    return controller->lesson == NULL ? run_lesson(controller, words) : controller_go_onward(controller);
}

static struct error *run_page(struct controller *controller, const struct lab_words *words)
{
    uint64_t page;
    TRY(lab_parse_number(lab_word(words, 0), controller->page > 0 ? controller->page : 1, &page));
    return controller_turn_to(controller, page);
}

/* Lists the rules from `first` up to, but not including, `end` under the headings of their topics. */
static void list_rules(const struct lab_frame *frame, enum lab_rule first, enum lab_rule end,
                       struct buf *text)
{
    for (enum rule_topic topic = 0; topic < RULE_TOPICS; topic++) {
        bool has_heading = false;
        for (enum lab_rule i = first; i < end; i++) {
            if (rule_topic_of(i) != topic) continue;
            if (!has_heading) buf_printf(text, "%s\n", rule_topic_title(topic));
            has_heading = true;
            buf_printf(text, "  %s  %s  %-15s %s\n", i < LAB_COMMON_RULES ? LAB_NUMBER(i + 1) : " ",
                       lab_text((frame->rules_off >> i & 1) != 0 ? SAY_OFF : SAY_ON), lab_rule_name(i),
                       lab_rule_text(i));
        }
    }
}

static struct error *run_rules(struct controller *controller)
{
    const struct lab_frame *frame = session_frame(controller->session);
    struct buf *text = open_overlay(controller, OVERLAY_RULES, SAY_KEY_RULES);
    lab_say(text, SAY_RULES_HOW);
    list_rules(frame, 0, LAB_COMMON_RULES, text);
    lab_say(text, SAY_RULES_OF_PAPER);
    list_rules(frame, LAB_COMMON_RULES, LAB_RULES, text);

    lab_say(text, SAY_PROPERTIES_ARE);
    for (enum lab_property i = 0; i < LAB_PROPERTIES; i++)
        lab_say(text, SAY_PROPERTY_IS, lab_text(lab_properties[i].title),
                lab_text(lab_properties[i].definition));
    return NULL;
}

/* Fails if saving would overwrite other work. An earlier save of the current run may be overwritten at once, a
 * different run only if the user repeats the command. */
static struct error *check_replacement(struct controller *controller, const char *path, const char *typed)
{
    struct buf text = {0};
    struct error *unread = plain_text_read(path, &text), *error = NULL;
    bool is_free = unread != NULL ? error_is(unread, ERROR_NOT_FOUND) : text.size == 0;
    bool is_repeated = strcmp(path, controller->refused_path) == 0;
    controller->refused_path[0] = 0;
    bool is_run = unread == NULL && (bytes_starts_with(buf_bytes(&text), BYTES_LITERAL("members ")) ||
                                     history_find_last_run(buf_string(&text)) != NULL);
    if (!is_free && !is_run) {
        error = lab_error(ERROR_EXISTS, SAY_NOT_A_SESSION, typed);
    } else if (!is_free && !is_repeated &&
               !history_continues(session_history(controller->session),
                                  session_frame(controller->session)->event, buf_string(&text))) {
        snprintf(controller->refused_path, sizeof(controller->refused_path), "%s", path);
        error = lab_error(ERROR_EXISTS, SAY_ANOTHER_RUN);
    }
    error_free(unread);
    buf_deinit(&text);
    return error;
}

/* Reports the save, and tells the user if something was left out: the file has only the current branch, up to the
 * current event. */
static void note_saved(struct controller *controller)
{
    const struct history *history = session_history(controller->session);
    const struct journal *journal = &history->journal;
    bool is_homework = controller->lesson != NULL && controller->lesson->is_homework;
    bool has_later_actions = journal->count > 0 && journal->actions[journal->count - 1].event >
                                                       session_frame(controller->session)->event;
    controller->has_unsaved_run &= has_later_actions;
    if (controller->solved.is_set) controller->has_unsaved_work = controller->has_unsaved_solution = false;
    if (is_homework && history->task[0] == 0)
        controller_warn(controller, lab_text(SAY_SAVED_SHOWN));
    else if (is_homework && !controller->solved.is_set)
        controller_warn(controller, lab_text(SAY_SAVED_UNSOLVED));
    else
        controller_tell(controller, has_later_actions           ? SAY_SAVED_SO_FAR
                                    : history->branch_count > 1 ? SAY_SAVED_BRANCH
                                                                : SAY_SAVED);
}

static struct error *run_save(struct controller *controller, const struct lab_words *words)
{
    char path[PATH_MAX];
    expand_name(words->rest, path);
    if (session_journal(controller->session)->options.external != NULL)
        return lab_error(ERROR_INVALID, SAY_ONLY_LOOKED_AT);
    TRY(check_replacement(controller, path, words->rest));
    /* Replay any recorded actions that are still pending at the current event, so that they are saved too. */
    TRY(session_do(controller->session, LAB_GO_TO(session_frame(controller->session)->event)));
    struct buf text = {0};
    history_write(session_history(controller->session), session_frame(controller->session)->event, &text);
    controller_write_bookmark(controller, &text);
    struct error *error = output_file_write(path, OUTPUT_FILE_PUBLIC, buf_bytes(&text));
    buf_deinit(&text);
    if (error != NULL) return error;
    note_saved(controller);
    return NULL;
}

static struct error *run_help(struct controller *controller)
{
    struct buf *text = open_overlay(controller, OVERLAY_HELP, SAY_HELP_TITLE);
    lab_command_help(controller->glyphs->ascii, text);
    return NULL;
}

static struct error *run_quit(struct controller *controller)
{
    TRY(controller_check_saved(controller));
    controller->has_quit = true;
    return NULL;
}

/* The commands of kind LAB_SCREEN that take arguments. */
static const struct {
    const char *name;
    struct error *(*run)(struct controller *controller, const struct lab_words *words);
} with_arguments[] = {
    {"speed", run_speed},
    {"select", run_select},
    {"pick", run_pick},
    {"lesson", run_lesson},
    {"go", run_go},
    {"page", run_page},
    {"save", run_save},
    {"picture", run_picture},
    {"heartbeats", run_heartbeats},
    {"variables", run_variables},
    {"scroll", run_scroll},
    {"projector", run_projector},
    {"properties", run_properties},
    {"onward", run_onward},
};

/* The other commands of kind LAB_SCREEN. */
static const struct {
    const char *name;
    struct error *(*run)(struct controller *controller);
} without_arguments[] = {
    {"play", run_play},
    {"summary", run_summary},
    {"questions", run_questions},
    {"rules", run_rules},
    {"help", run_help},
    {"quit", run_quit},
    {"show", controller_show_task},
    {"hint", controller_hint},
    {"again", controller_reset_page},
};

/* ---- running a command line ---- */

static struct error *run_screen_command(struct controller *controller, const char *line)
{
    struct lab_words words;
    lab_words_split(line, &words);
    for (size_t i = 0; i < ARRAY_COUNT(with_arguments); i++)
        if (strcmp(with_arguments[i].name, words.command) == 0)
            return with_arguments[i].run(controller, &words);

    size_t i = 0;
    while (strcmp(without_arguments[i].name, words.command) != 0) i++;
    return without_arguments[i].run(controller);
}

/* Draws the notice that a search is running. It stays on the screen until the search has ended. */
static void show_searching(struct controller *controller)
{
    if (controller->draw == NULL) return;
    controller->is_searching = true;
    controller->draw(controller->draw_context);
    controller->is_searching = false;
}

static struct error *run_on_cluster(struct controller *controller, const char *line,
                                    struct error *(*run)(struct session *session, const char *line))
{
    const struct lab_command *command = NULL;
    TRY(lab_command_find(line, &command));
    /* A lesson may use "drop all" as a precaution, even if no message is in flight. */
    if (controller->is_strict && command->kind == LAB_CHANGE && strcmp(line, "drop all") != 0)
        TRY(grammar_check_command(line, session_frame(controller->session)));
    if (lab_command_is(command, "find")) show_searching(controller);
    const struct lab_frame *frame = session_frame(controller->session);
    uint64_t before = frame->event;
    struct error *error = run(controller->session, line);
    if (error == NULL && controller->is_strict) error = grammar_check_time(line, before, frame);
    if (command->kind == LAB_SETUP) controller->scrolled = 0;
    if (controller->member >= (int)frame->members) controller->member = 0;
    /* Set the displayed clock to the cluster's time, but do not let an action move it backwards. */
    if (command->kind != LAB_CHANGE || frame->now > controller->clock) controller->clock = frame->now;
    return error;
}

struct error *controller_run(struct controller *controller, const char *line)
{
    return run_on_cluster(controller, line, session_do);
}

void controller_remember_action(struct controller *controller, const char *line, size_t number,
                                uint32_t deviation_checksum, const struct lab_frame *after)
{
    const struct journal *journal = session_journal(controller->session);
    struct student_action action = {.number = number, .deviation_checksum = deviation_checksum};
    snprintf(action.line, sizeof(action.line), "%s", line);
    if (action.number != 0) action.entry = journal->actions[action.number - 1];
    if (action.number != 0 && controller->lesson != NULL && controller->lesson->is_homework)
        action.broken_limit = lesson_broken_limit(controller->lesson, after);
    ARRAY_ADD(controller->actions, controller->action_count, action);
}

bool controller_is_in_effect(const struct controller *controller, const struct student_action *action)
{
    const struct journal *journal = session_journal(controller->session);
    if (action->number == 0) return true;
    if (action->number > journal->count) return false;
    const struct journal_action *entry = &journal->actions[action->number - 1];
    return entry->event == action->entry.event && entry->event <= session_frame(controller->session)->event &&
           strcmp(entry->line, action->entry.line) == 0;
}

static void tell_search(struct controller *controller)
{
    const struct search_progress *result = &session_history(controller->session)->search;
    if (!result->has_found) {
        controller_tell(controller, result->was_stopped ? SAY_SEARCH_STOPPED : SAY_FOUND_NOTHING,
                        LAB_NUMBER(result->runs),
                        LAB_NUMBER(result->random_runs > 0 ? (int)RANDOM_RUN_MOVES_MAX
                                                           : (int)SEARCH_MOVES_MAX));
        return;
    }
    controller->plays = false;
    controller->pauses_at_mistake = true;
    /* keep them visible on the branch with all rules on, for comparison */
    controller->shows_properties = true;
    controller_tell(controller, SAY_FOUND, LAB_NUMBER(result->moves));
}

/* Explains why `timeout` has not started an election yet. Lessons explain this themselves. */
static void tell_of_timeout(struct controller *controller)
{
    const struct lab_frame *frame = session_frame(controller->session);
    if (controller->lesson == NULL && frame->pre_vote && condition_leader(frame) != LAB_NOBODY)
        controller_tell(controller, SAY_PRE_VOTE_PROTECTS);
    else if (controller->lesson == NULL && !controller->plays)
        controller_tell(controller, SAY_ELECTION_IS_NEXT);
}

/* Tells the user why a command that should move in time has not moved. */
static void explain_no_movement(struct controller *controller, const char *line, uint64_t before)
{
    const struct lab_frame *frame = session_frame(controller->session);
    if (frame->event != before || frame->is_live) return;
    struct error *warning = grammar_check_time(line, before, frame);
    if (warning != NULL)
        controller_warn(controller, warning->text);
    else if (lab_command_is(controller->command, "until"))
        controller_tell(controller, SAY_HOLDS_ALREADY);
    else if (lab_command_is(controller->command, "run"))
        controller_tell(controller, SAY_NOTHING_MORE);
    else if (lab_command_is(controller->command, "back,previous") && before == 0)
        controller_tell(controller, SAY_AT_BEGINNING);
    error_free(warning);
}

static struct error *check_line(struct controller *controller, const struct lab_command *command,
                                const char *line)
{
    const struct lab_frame *frame = session_frame(controller->session);
    if (lab_command_is(command, "format,quirks,task,predicted,mistake"))
        return lab_error(ERROR_INVALID, SAY_FOR_FILES, command->name);
    if (frame->is_live &&
        lab_command_is(command, "lesson,go,onward,rules,save,variables,properties,summary,questions"))
        return lab_error(ERROR_INVALID, SAY_NOT_FOR_PROCESSES, command->name);
    TRY(grammar_check_command(line, frame));
    return command->kind == LAB_SETUP ? controller_check_saved(controller) : NULL;
}

/* Records a successful command, other than one that only moves in time, and tells the user its result. */
static void finish_action(struct controller *controller, const char *line, uint32_t deviation_checksum)
{
    const struct lab_command *command = controller->command;
    const struct history *history = session_history(controller->session);
    const struct lab_frame *frame = session_frame(controller->session);
    controller_note_action(controller);
    if (command->kind == LAB_SETUP) controller->has_unsaved_solution = controller->has_unsaved_run = false;
    if (command->kind == LAB_CHANGE && !lab_command_is(command, "rule") && !frame->is_live)
        controller->has_unsaved_run = true;

    bool is_unfinished = lab_command_is(command, "find") && history->search.was_stopped;
    if (!lab_command_is(command, "branch") && !is_unfinished) {
        size_t number = command->kind == LAB_CHANGE ? history->journal.count : 0;
        controller_remember_action(controller, line, number, deviation_checksum, frame);
        controller->has_unsaved_work |= !controller->solved.is_set;
    }

    if (lab_command_is(command, "figure,logs")) controller->shows_variables = true;
    if (lab_command_is(command, "find")) tell_search(controller);
    if (lab_command_is(command, "timeout")) tell_of_timeout(controller);
}

static struct error *do_line(struct controller *controller, char *line)
{
    const struct lab_command *command = NULL;
    grammar_full_width_to_ascii(line);
    TRY(lab_command_find(line, &command));

    struct lab_modes modes;
    if (lab_command_is(command, "default")) { /* undo the first non-default setting (modes.h) */
        TRY(grammar_check_command(line, NULL));
        lab_find_modes(session_frame(controller->session), &modes);
        if (modes.count == 0) return lab_error(ERROR_INVALID, SAY_NO_MODE);
        line = modes.items[0].undo;
        TRY(lab_command_find(line, &command));
    }

    controller->command = command;
    /* Another command cancels a pending confirmation, except Enter when it only reopens the list of lessons. */
    bool opens_list = controller->lesson == NULL && lab_command_is(command, "go,onward");
    if (command != controller->warned && !opens_list) controller->warned = NULL;
    if (command->kind != LAB_SCREEN) grammar_strip_comment(line);
    TRY(check_line(controller, command, line));
    if (!lab_command_is(command, "save")) controller->refused_path[0] = 0;
    if (command->kind == LAB_SCREEN) return run_screen_command(controller, line);

    uint32_t deviation_checksum = controller_deviation_checksum(controller);
    enum controller_lesson state = controller_lesson(controller);
    uint64_t before = session_frame(controller->session)->event;
    struct error *error = run_on_cluster(controller, line, session_do_keeping_rules);
    if (error == NULL && lab_command_is(command, "behaviour") && controller_has_editions(controller))
        return controller_change_edition(controller);

    controller->follows_solutions = false;
    /* If the action has started a new branch, a solved task stays solved on it, because both share their
     * past. */
    if (command->kind == LAB_CHANGE) controller->solved.branch = session_history(controller->session)->branch;
    if (error == NULL && command->kind != LAB_TIME) finish_action(controller, line, deviation_checksum);
    if (error == NULL) explain_no_movement(controller, line, before);

    /* `run` and `until` stop at the goal, as playing does: the next page may rely on that moment. */
    bool runs = lab_command_is(command, "run,until");
    if (runs) controller_return_to_goal(controller, before);
    /* Update the lesson even after an error: the task may have been solved during a wait that timed out. */
    size_t actions = session_journal(controller->session)->count;
    controller_update_lesson(controller, true);
    if (command->kind == LAB_TIME && session_journal(controller->session)->count > actions) {
        error_free(error); /* the lesson's solution has acted, so the cluster no longer stands still */
        error = NULL;
    }

    /* If time has jumped past the task's goal, return to the first moment at which it held. */
    bool is_homework = controller->lesson != NULL && controller->lesson->is_homework;
    if (command->kind == LAB_TIME && !runs) controller_return_to_goal(controller, before);
    if (command->kind == LAB_TIME) controller_keep_on_lesson(controller, state, before);
    if (is_homework && lab_command_is(command, "branch")) controller_return_to_goal(controller, 0);
    return error;
}

struct error *controller_do(struct controller *controller, const char *line)
{
    char *copy = mem_strdup(line);
    struct error *error = do_line(controller, copy);
    free(copy);
    if (error != NULL) controller_warn(controller, error->text);
    return error;
}

/* Pauses at the mistake that `find` has marked, if playback has just passed it. Resuming then shows the
 * mistake's consequences. */
static void pause_at_mistake(struct controller *controller, uint64_t before)
{
    const struct lab_note *mistake = &session_frame(controller->session)->mistake;
    if (!controller->pauses_at_mistake || mistake->kind == LAB_NOTE_NONE || mistake->event <= before) return;
    controller->plays = false;
    error_free(controller_run(controller, "to mistake"));
}

void controller_advance(struct controller *controller, int64_t nanoseconds)
{
    if (!controller->plays) return;
    bool is_slow = controller_is_plain(controller) && controller_explained_message(controller) != NULL;
    int64_t clock =
        controller->clock + (int64_t)((double)nanoseconds * controller->speed * (is_slow ? SLOW_MOTION : 1));
    enum controller_lesson state = controller_lesson(controller);

    /* Stop playing as soon as the task's goal holds, because it may hold only for a moment. */
    const char *check = state == CONTROLLER_WAITS_FOR_TASK ? controller_page_open(controller)->check : "";
    char *line = mem_printf("time %lld %s", (long long)clock,
                            controller->play_until == NULL ? check : controller->play_until);
    uint64_t before = session_frame(controller->session)->event;
    struct error *error = controller_run(controller, line);
    free(line);
    pause_at_mistake(controller, before);

    if (controller->play_until == NULL) controller->follows_solutions = false;
    if (error != NULL) {
        controller_warn(controller, error->text);
        controller->plays = false;
    }
    if (controller->plays && !session_frame(controller->session)->is_live) controller->clock = clock;

    controller_update_lesson(controller, error != NULL);
    controller_return_to_hidden_goal(controller, before);
    controller_keep_on_lesson(controller, state, before);
    error_free(error);
}
