/* Draws the screen: the cluster with the text of the page, and the bottom line. */
#include "base/array.h"
#include "base/crc32c.h"
#include "base/memory.h"
#include "tui/app/view.h"
#include "tui/lab/controller_internal.h"
#include "tui/lab/frame/condition.h"
#include "tui/lab/frame/narration.h"
#include "tui/lab/frame/state_analysis.h"
#include "tui/lab/live/live.h"
#include "tui/lab/picture/paragraph.h"
#include "tui/lab/session/paper_commands.h"

#include <stdlib.h>

enum { ACTIONS_SHOWN = 3, STATUS_ROWS_MAX = 4 };

/* The text panel that is being filled with paragraphs. */
struct panel {
    struct controller *controller;
    struct lab_picture *picture;
    const struct lesson_page *page;
    const struct lab_frame *frame;
};

/* Adds an empty paragraph to the panel, and returns the buffer for its text. */
static struct buf *add_paragraph(const struct panel *panel, enum style style)
{
    struct buf *text = &panel->controller->texts[panel->picture->panel_count];
    panel->picture->panel[panel->picture->panel_count++].style = style;
    buf_clear(text);
    return text;
}

void controller_phrase(const struct controller *controller, const struct lab_phrase *phrase, struct buf *out)
{
    int leader = condition_leader(controller_page_frame(controller)),
        candidate = controller_candidate(controller);
    struct lab_value values[2 + LAB_PARTS] = {
        {"leader", leader == LAB_NOBODY ? lab_text(SAY_THE_LEADER) : lab_name(leader)},
        {"candidate", candidate == LAB_NOBODY ? lab_text(SAY_CANDIDATE) : lab_name(candidate)}};
    for (enum lab_part i = 0; i < LAB_PARTS; i++) values[2 + i] = lab_part_value(i);

    if (lesson_phrase_text(phrase) != NULL)
        lab_fill(out, lesson_phrase_text(phrase), values, ARRAY_COUNT(values));
}

static void say_phrase(const struct panel *panel, const struct lab_phrase *phrase, struct buf *out)
{
    panel->picture->pointed |= lab_parts_in(lesson_phrase_text(phrase));
    controller_phrase(panel->controller, phrase, out);
}

static void add_phrase(const struct panel *panel, enum style style, const char *mark,
                       const struct lab_phrase *phrase)
{
    if (lesson_phrase_text(phrase) == NULL) return;
    struct buf *out = add_paragraph(panel, style);
    buf_append_string(out, mark);
    say_phrase(panel, phrase, out);
}

static void say_wanted(const struct controller *controller, struct deviation deviation, struct buf *out)
{
    const struct lab_frame *frame = session_frame(controller->session);
    if (deviation.condition == NULL)
        buf_append_string(out, controller->failure);
    else if (deviation.reason == SAY_DETOUR_LOST || deviation.reason == SAY_DETOUR_EARLIER_LIMIT ||
             controller->dead_end.reason != SAY_NOTHING)
        condition_say(deviation.condition, frame, out);
    else
        condition_say_missing(deviation.condition, frame, out);
}

void controller_deviation_text(const struct controller *controller, struct buf *out)
{
    struct deviation deviation = controller_deviation(controller);
    if (deviation.condition == NULL)
        buf_append_string(out, controller->failure);
    else
        lab_say(out,
                deviation.reason == SAY_DETOUR_LOST    ? SAY_LOST_HOLDS
                : deviation.reason == SAY_DETOUR_SCENE ? SAY_NEVER_HOLDS
                : deviation.reason == SAY_DETOUR_LIMIT ? SAY_LIMIT_FAILS
                                                       : SAY_PREMISE_FAILS,
                deviation.condition);
    lab_say(out, SAY_IN_BRACKETS, lab_situation(session_frame(controller->session)).text);
}

uint32_t controller_deviation_checksum(const struct controller *controller)
{
    struct deviation deviation = controller_deviation(controller);
    struct buf wanted = {0};
    if (deviation.reason == SAY_NOTHING) return 0;
    say_wanted(controller, deviation, &wanted);
    uint32_t checksum = crc32c(deviation.reason, wanted.data, wanted.size);
    buf_deinit(&wanted);
    return checksum;
}

/* Lists the actions that have put the lesson off track, and the latest ones if there is room. Dots replace the rest. */
static void list_actions(const struct panel *panel, struct buf *out)
{
    const struct controller *controller = panel->controller;
    struct {
        const char *line;
        bool is_cause;
    } *listed = mem_zalloc(controller->action_count + 1, sizeof(*listed)); /* the newest first */
    size_t count = 0, causes = 0, shown = 0;
    uint32_t after = controller_deviation_checksum(controller);

    for (size_t i = controller->action_count; i-- > 0;) {
        const struct student_action *action = &controller->actions[i];
        if (!controller_is_in_effect(controller, action)) continue;
        listed[count].line = action->line;
        listed[count].is_cause = after != 0 && action->deviation_checksum != after && causes < ACTIONS_SHOWN;
        causes += listed[count++].is_cause;
        if (after != 0) after = action->deviation_checksum;
    }

    for (bool is_in_gap = false; count-- > 0;) {
        bool is_shown = listed[count].is_cause || count + shown < ACTIONS_SHOWN;
        if (is_shown || !is_in_gap)
            buf_printf(out, "%s%s", out->size > 0 ? ", " : "", is_shown ? listed[count].line : "[...]");
        shown += is_shown;
        is_in_gap = !is_shown;
    }
    free(listed);
}

/* Explains why the lesson is off track: what the page needs, the actual state, and what the student has done. */
static void describe_deviation(const struct panel *panel, struct deviation deviation)
{
    const struct controller *controller = panel->controller;
    struct buf wanted = {0}, actions = {0}, *out = add_paragraph(panel, STYLE_WARNING);
    say_wanted(controller, deviation, &wanted);
    list_actions(panel, &actions);
    lab_say(out, deviation.reason, buf_string(&wanted));
    out = add_paragraph(panel, STYLE_NORMAL);
    lab_say(out, SAY_DETOUR_NOW, lab_situation(panel->frame).text);
    if (actions.size > 0) lab_say(out, SAY_DETOUR_ACTIONS, buf_string(&actions));
    out = add_paragraph(panel, STYLE_ACCENT);
    lab_say(out, controller->follows_solutions ? SAY_DETOUR_GOES_ON : SAY_DETOUR_LEADS_BACK);
    /* Offer to step back, so that one wrong key does not cost all the work on a task. */
    bool is_in_task = controller->state == PAGE_TASK && controller->dead_end.reason == SAY_NOTHING;
    if (is_in_task && actions.size > 0 && panel->frame->event > controller->opened)
        lab_say(out, SAY_DETOUR_OR_BACK);
    buf_deinit(&wanted);
    buf_deinit(&actions);
}

static void describe_choices(const struct panel *panel)
{
    struct buf *out = add_paragraph(panel, STYLE_KEY);
    for (size_t i = 0; i < panel->page->choices.count; i++) {
        buf_printf(out, "  [%zu] ", i + 1);
        say_phrase(panel, &panel->page->choices.items[i], out);
    }
}

static const char *check_mark(const struct panel *panel)
{
    return panel->controller->glyphs->ascii ? "+ " : "✓ ";
}

/* Shows the question or the student's prediction, then the right choice, and then the reason. */
static void describe_answer(const struct panel *panel)
{
    const struct lesson_page *page = panel->page;
    size_t choice = panel->controller->choice;
    if (choice == 0) {
        add_phrase(panel, STYLE_DIM, "? ", &page->ask);
    } else {
        struct buf chosen = {0};
        say_phrase(panel, &page->choices.items[choice - 1], &chosen);
        lab_say(add_paragraph(panel, choice == page->right ? STYLE_GOOD : STYLE_WARNING),
                choice == page->right ? SAY_PREDICTED_RIGHT : SAY_PREDICTED_WRONG, buf_string(&chosen));
        buf_deinit(&chosen);
    }

    if (page->choices.count > 0) {
        add_phrase(panel, STYLE_GOOD, check_mark(panel), &page->choices.items[page->right - 1]);
    }
    add_phrase(panel, STYLE_NORMAL, "", &page->answer);
}

/* Shows the page's `done` text if its conditions still hold, and otherwise a generic message of success. */
static void describe_result(const struct panel *panel)
{
    const struct lesson_page *page = panel->page;
    struct buf *out = add_paragraph(panel, STYLE_GOOD);
    buf_append_string(out, check_mark(panel));
    if (lesson_phrase_text(&page->done) != NULL && condition_holds(panel->frame, page->check) &&
        controller_may_say(panel->controller, &page->done, &page->then))
        say_phrase(panel, &page->done, out);
    else
        lab_say(out, SAY_TASK_DONE, lab_situation(panel->frame).text);
    if (session_history(panel->controller->session)->task[0] != 0)
        lab_say(add_paragraph(panel, STYLE_ACCENT), SAY_HAND_IN);
}

static void describe_page(const struct panel *panel)
{
    const struct controller *controller = panel->controller;
    const struct lesson_page *page = panel->page;
    if (controller_may_say(controller, &page->text, &page->must))
        add_phrase(panel, STYLE_NORMAL, "", &page->text);
    if (controller->state == PAGE_READ && lesson_phrase_text(&page->ask) != NULL) {
        add_phrase(panel, STYLE_ACCENT, "? ", &page->ask);
        if (page->choices.count > 0) describe_choices(panel);
        return;
    }
    add_phrase(panel, STYLE_WARNING, controller->glyphs->ascii ? "> " : "▶ ", &page->task);
    if (controller->hints == 0) return;

    panel->picture->ends_with_hint = true;
    panel->picture->is_hint_asked = controller->is_hint_asked;
    struct buf *out = add_paragraph(panel, STYLE_ACCENT);
    lab_say(out, SAY_HINT, LAB_NUMBER(controller->hints), LAB_NUMBER(page->hints.count));
    say_phrase(panel, &page->hints.items[controller->hints - 1], out);
}

/* Tells the student what to watch while a scene plays. Projector mode has no list of events, so there the
 * text names the state that the scene leads to. */
static void describe_scene(const struct panel *panel)
{
    struct buf *out = add_paragraph(panel, STYLE_NORMAL);
    if (!panel->picture->is_projected || panel->picture->is_large) {
        lab_say(out, SAY_WATCH);
        return;
    }

    struct buf goal = {0};
    condition_say(panel->controller->play_until, panel->frame, &goal);
    lab_say(out, SAY_WATCH_UNTIL, buf_string(&goal));
    buf_deinit(&goal);
}

static void describe_lesson(const struct panel *panel)
{
    const struct controller *controller = panel->controller;
    struct deviation deviation = controller_deviation(controller);
    bool is_in_scene = controller->play_until != NULL && !controller->shows;
    panel->picture->is_text_idle = is_in_scene;

    if (deviation.reason != SAY_NOTHING)
        describe_deviation(panel, deviation);
    else if (is_in_scene) /* the page's text is not true yet */
        describe_scene(panel);
    else if (controller->state == PAGE_ANSWERED)
        describe_answer(panel);
    else if (controller->state == PAGE_DONE)
        describe_result(panel);
    else
        describe_page(panel);
}

static bool waits_for_timeout(const struct lab_frame *frame)
{
    for (size_t i = 0; i < frame->members; i++)
        if (frame->member[i].is_timing_out) return false;
    return frame->holds_timers && frame->message_count == 0 && condition_newest_leader(frame) == LAB_NOBODY;
}

/* Writes the greeting or a figure's caption. In a terminal, both disappear once time runs, to make room for
 * the events. */
static void describe_free_play(const struct panel *panel)
{
    const struct controller *controller = panel->controller;
    const struct paper_figure *figure = paper_figure_of(session_journal(controller->session));
    bool has_room = panel->frame->now == 0 || controller->keeps_welcome;
    bool is_sound = panel->picture->panel_count == 0;

    if (figure != NULL && has_room) lab_say(add_paragraph(panel, STYLE_NORMAL), figure->caption);
    if (panel->picture->is_projected) { /* the greeting and the advice name controls that a projector hides */
        if (panel->picture->panel_count == 0)
            lab_say(add_paragraph(panel, STYLE_NORMAL), SAY_SITUATION, lab_situation(panel->frame).text);
        return;
    }

    if (is_sound && (controller->shows_variables || controller->keeps_welcome) &&
        waits_for_timeout(panel->frame))
        panel->picture->advice = lab_text(SAY_NOBODY_CAMPAIGNS);

    bool is_empty = panel->picture->panel_count == 0 && panel->picture->advice == NULL;
    bool is_wanted = controller->keeps_welcome || !controller->shows_variables;
    panel->picture->is_welcome = has_room && is_empty && is_wanted;
    if (panel->picture->is_welcome)
        buf_printf(add_paragraph(panel, STYLE_NORMAL), "%s%s", lab_text(SAY_WELCOME),
                   lab_text(SAY_WHY_FIRST));
}

/* Fills the panel when no page is open: why a typed state cannot occur, the first violations, and how to go on. */
static void describe_run(const struct panel *panel)
{
    if (panel->frame->flaw_count > 0) {
        struct buf *out = add_paragraph(panel, STYLE_BAD);
        lab_say(out, SAY_CANNOT_OCCUR);
        lab_flaw_text(&panel->frame->flaws[0], out);
    }

    if (panel->frame->mistake.kind != LAB_NOTE_NONE)
        buf_append_string(add_paragraph(panel, STYLE_WARNING),
                          lab_note_text(panel->frame, &panel->frame->mistake).text);
    for (enum lab_property i = 0; i < LAB_PROPERTIES && panel->picture->panel_count < 2; i++)
        if (panel->frame->violations[i].is_broken)
            buf_append_string(add_paragraph(panel, STYLE_BAD), lab_violation_text(panel->frame, i).text);

    const struct lesson *lesson = panel->controller->lesson;
    bool has_moved = panel->frame->event != (lesson != NULL ? panel->controller->opened : 0);
    panel->picture->is_text_idle = has_moved && panel->picture->panel_count == 0;

    for (enum lab_property i = 0; i < LAB_PROPERTIES && panel->picture->panel_count == 0; i++)
        if (panel->frame->violations[i].doubt != LAB_NO_DOUBT && lesson == NULL &&
            !panel->frame->settings.is_without_raft)
            buf_append_string(add_paragraph(panel, STYLE_WARNING), lab_violation_text(panel->frame, i).text);
    if (lesson != NULL)
        lab_say(add_paragraph(panel, STYLE_GOOD), session_history(panel->controller->session)->task[0] != 0
                                                      ? SAY_HAND_IN
                                                  : lesson->has_next ? SAY_LESSON_OVER
                                                                     : SAY_LAST_LESSON_OVER);
    else
        describe_free_play(panel);
}

static void describe(struct controller *controller, struct lab_picture *picture)
{
    const struct panel panel = {controller, picture, controller_page_open(controller),
                                controller_page_frame(controller)};
    uint64_t now = session_frame(controller->session)->event;
    if (panel.frame->event != now)
        picture->aside = lab_text(panel.frame->event < now ? SAY_PAGE_IS_EARLIER : SAY_PAGE_IS_LATER);

    if (panel.page != NULL)
        describe_lesson(&panel);
    else
        describe_run(&panel);
    for (size_t i = 0; i < picture->panel_count; i++)
        picture->panel[i].text = buf_string(&controller->texts[i]);
}

void controller_page_text(struct controller *controller, struct buf *out)
{
    struct lab_picture picture = {.panel_count = 0};
    if (controller_page_open(controller) == NULL) return;
    describe(controller, &picture);
    for (size_t i = 0; i < picture.panel_count; i++) buf_printf(out, "%s\n", picture.panel[i].text);
}

/* ---- the bottom line ---- */

static int draw_button(struct controller *controller, struct canvas *canvas, int x, int y,
                       const struct lab_command *command, const char *label)
{
    if (controller->button_count == BUTTONS_MAX) return x;
    int start = x, size = (int)strcspn(command->shown, " ");
    x += canvas_put(canvas, x, y, CANVAS_SIZE_MAX, STYLE_KEY, bytes_of(command->shown, (size_t)size)) + 1;
    x += canvas_text(canvas, x, y, STYLE_KEY_LABEL, label) + 2;
    controller->buttons[controller->button_count++] =
        (struct button){.x = start, .width = x - start - 2, .typed = command->typed};
    return x;
}

enum lab_text controller_enter_label(const struct controller *controller)
{
    if (controller_lesson(controller) == CONTROLLER_OFF_TRACK && !controller->follows_solutions)
        return SAY_KEY_LEAD_BACK;
    if (controller->play_until != NULL) return SAY_KEY_SKIP;
    bool asks = lesson_has_answer(controller_page_open(controller)) && controller->state == PAGE_READ;
    return asks ? SAY_KEY_ANSWER : SAY_KEY_GO_ON;
}

/* Draws the keys for the prompt, for help and to quit at the right, unless they would begin before column `least`.
 * Returns the column where they begin. */
static int draw_fixed_buttons(struct controller *controller, struct canvas *canvas, int y, int least)
{
    static const struct lab_command prompt = {.shown = ":", .label = SAY_KEY_COMMAND};
    const struct lab_command *fixed[] = {&prompt, lab_command_of_line("help"), lab_command_of_line("quit")};
    int start = canvas->width + 1;
    for (size_t i = 0; i < ARRAY_COUNT(fixed); i++)
        start -= canvas_text_width(canvas, bytes_from_string(lab_text(fixed[i]->label))) + 4;
    if (start < least) return canvas->width;

    int x = start;
    for (size_t i = 0; i < ARRAY_COUNT(fixed); i++)
        x = draw_button(controller, canvas, x, y, fixed[i], lab_text(fixed[i]->label));
    return start;
}

static void draw_buttons(struct controller *controller, struct canvas *canvas, int y)
{
    const struct lab_command *command = NULL;
    int x = 1;

    if (controller_page_open(controller) != NULL) {
        bool waits = controller_lesson(controller) == CONTROLLER_WAITS_FOR_TASK;
        command = lab_command_of_line(waits ? "show" : "go");
        if (!waits || controller_page_open(controller)->show.count > 0)
            x = draw_button(controller, canvas, x, y, command,
                            lab_text(waits ? SAY_KEY_SHOW : controller_enter_label(controller)));
        command = lab_command_of_line("hint");
        if (waits && controller->hints < controller_page_open(controller)->hints.count)
            x = draw_button(controller, canvas, x, y, command, lab_text(SAY_KEY_HINT));
    }

    int end = draw_fixed_buttons(controller, canvas, y, x);
    for (size_t i = 0; i < lab_command_count(); i++) {
        command = lab_command_at(i);
        const char *label = lab_text(command->label);
        if (session_frame(controller->session)->is_live && !live_knows(command->name)) continue;
        if (*label == 0 || lab_command_is(command, "help,quit")) continue;
        int width = canvas_text_width(canvas, bytes_from_string(label)) +
                    canvas_text_width(canvas, bytes_of(command->shown, strcspn(command->shown, " "))) + 2;
        if (x + width < end) x = draw_button(controller, canvas, x, y, command, label);
    }
}

/* Draws the bottom line of projector mode: only the title, the presenter remote's forward key, and the key to
 * leave. */
static void draw_projector_keys(struct controller *controller, struct canvas *canvas, int y)
{
    static const struct lab_command step = {.shown = "PgDn", .typed = "{step}"};
    bool steps = controller_remote_steps(controller);
    const struct lab_command *forward = steps ? &step : lab_command_of_line("onward"),
                             *leave = lab_command_of_line("projector");
    const char *forward_label = lab_text(steps ? SAY_KEY_STEP : SAY_KEY_GO_ON),
               *leave_label = lab_text(SAY_KEY_LEAVE_PROJECTOR);

    struct lab_string keys =
        lab_printf("%s %s  %s %s ", forward->shown, forward_label, leave->shown, leave_label);
    int x = canvas->width - canvas_text_width(canvas, bytes_from_string(keys.text));
    canvas_put(canvas, 1, y, x - 2, STYLE_DIM, buf_bytes(&controller->title));
    x = draw_button(controller, canvas, x, y, forward, forward_label);
    draw_button(controller, canvas, x, y, leave, leave_label);
}

/* Draws the status message. A long error takes several rows instead of being cut, because its end says what to do. */
static void draw_status(struct controller *controller, struct canvas *canvas)
{
    int rows = controller->status_is_error ? paragraph_rows(canvas, controller->status) : 1;
    if (rows > STATUS_ROWS_MAX) rows = STATUS_ROWS_MAX;
    enum style style = controller->status_is_error ? STYLE_BAD : STYLE_GOOD;
    if (rows <= 1 || rows >= canvas->height) {
        int used = canvas_put(canvas, 1, canvas->height - 1, canvas->width - 2, style,
                              bytes_from_string(controller->status));
        draw_fixed_buttons(controller, canvas, canvas->height - 1, used + 3);
        return;
    }
    for (int y = canvas->height - rows; y < canvas->height; y++)
        canvas_fill(canvas, 0, y, canvas->width, STYLE_NORMAL, " ");
    paragraph_draw(canvas, canvas->height - rows, rows, style, controller->status);
}

static void draw_bottom(struct controller *controller, struct canvas *canvas)
{
    int y = canvas->height - 1;
    canvas_fill(canvas, 0, y, canvas->width, STYLE_NORMAL, " ");
    controller->button_count = 0;
    if (controller->is_searching)
        canvas_left(canvas, 1, y, canvas->width - 2, STYLE_WARNING, lab_text(SAY_SEARCHING));
    else if (controller->has_prompt)
        prompt_draw(&controller->prompt, canvas, y);
    else if (controller->status[0] != 0)
        draw_status(controller, canvas);
    else if (controller->places.is_text_cut && (canvas->width < 80 || canvas->height < 24))
        canvas_left(canvas, 1, y, canvas->width - 2, STYLE_WARNING, lab_text(SAY_TOO_SMALL));
    else if (controller->is_projected)
        draw_projector_keys(controller, canvas, y);
    else
        draw_buttons(controller, canvas, y);
}

static void write_title(const struct controller *controller, struct buf *title)
{
    if (controller->lesson == NULL) {
        lab_say(title, SAY_TITLE);
        return;
    }
    buf_append_string(title, lesson_phrase_text(&controller->lesson->title));
    if (controller_page_open(controller) != NULL)
        buf_printf(title, " %zu/%zu", controller->page + 1, controller->lesson->page_count);
}

/* Whether some safety property cannot be judged. Running without Raft does not count: it is expected there,
 * and the first lesson has not introduced the properties yet. */
static bool has_doubt(const struct lab_frame *frame)
{
    for (size_t i = 0; i < LAB_PROPERTIES; i++)
        if (frame->violations[i].doubt != LAB_NO_DOUBT && frame->violations[i].doubt != LAB_DOUBT_NO_RAFT)
            return true;
    return false;
}

/* Whether to show the safety properties: if the user has asked for them or switched a rule off, or if one is
 * violated or cannot be judged. */
static bool shows_properties(const struct controller *controller)
{
    const struct lab_frame *frame = session_frame(controller->session);
    return frame->is_checked &&
           (controller->shows_properties || frame->rules_off != 0 || !lab_is_safe(frame) || has_doubt(frame));
}

/* Returns the latest event to highlight, or NULL. On a lesson's page, commands and events from before the
 * page opened are not highlighted. */
static const struct lab_note *latest_event_to_show(const struct controller *controller)
{
    const struct lab_frame *frame = session_frame(controller->session);
    const struct lab_note *last = &frame->notes[0];
    if (frame->note_count == 0) return NULL;
    if (controller_page_open(controller) == NULL) return last;
    return lab_is_command(last) || last->event <= controller->opened ? NULL : last;
}

void controller_picture(struct controller *controller, struct lab_picture *picture)
{
    const struct history *history = session_history(controller->session);
    const struct paper_figure *figure = paper_figure_of(&history->journal);
    session_look_ahead(controller->session);
    buf_clear(&controller->title);
    write_title(controller, &controller->title);

    *picture = (struct lab_picture){
        .frame = session_frame(controller->session),
        .order = ring_order_of(session_frame(controller->session)),
        .clock = controller->clock,
        .end = history->journal.end,
        .member = controller->member,
        .message = controller->message,
        .is_plain = controller_is_plain(controller),
        .is_projected = controller->is_projected,
        .shows_properties = shows_properties(controller),
        .has_lesson = controller->lesson != NULL,
        .is_large = controller->is_large && controller->is_plain && !controller->shows_variables &&
                    controller_page_open(controller) != NULL,
        .shows_heartbeats = controller->shows_heartbeats,
        .shows_variables = controller->shows_variables,
        .has_letters = figure != NULL && figure->has_letters,
        .scrolled = controller->scrolled,
        .branch = history->branch,
        .branch_count = history->branch_count,
        .title = buf_string(&controller->title),
        .news = latest_event_to_show(controller),
        .plays = controller->plays,
        .speed = controller->speed,
    };

    _Static_assert((int)LAB_BRANCHES_MAX >= (int)JOURNAL_BRANCHES_MAX, "a picture has room for all branches");
    for (size_t i = 0; i < history->branch_count; i++)
        if (i != history->branch)
            picture->fork_points[i] = journal_fork_point(&history->journal, &history->branches[i]);
    describe(controller, picture);
}

void controller_draw(struct controller *controller, struct canvas *canvas, int width, int height)
{
    canvas_resize(canvas, width, height, controller->glyphs);
    if (controller->overlay != OVERLAY_NONE) {
        view_pager.layout(controller_pager(controller), NULL, canvas->width, canvas->height - 1);
        view_pager.draw(controller->pager, NULL, canvas);
        canvas_text(canvas, 1, canvas->height - 1, STYLE_KEY_LABEL, lab_text(SAY_ANY_KEY));
        return;
    }
    struct lab_picture picture;
    controller_picture(controller, &picture);
    lab_draw(&picture, canvas, &controller->places);
    draw_bottom(controller, canvas);
}
