/* Dispatches input: runs the bindings of keys, and passes entered lines to the code that opened the prompt. */
#include "tui/app/app_internal.h"

#include "base/memory.h"
#include "base/text.h"
#include "shell/repl/repl_secret.h"
#include "tools/triage/units.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

/* ---- Opening prompts and questions ---- */

void app_start_prompt(struct app *app, enum prompt_use use, const char *label, struct bytes initial)
{
    snprintf(app->prompt_label, sizeof(app->prompt_label), "%s", label);
    prompt_start(&app->prompt, app->prompt_label, initial);
    app->prompt.is_field = use != USE_COMMAND && use != USE_FILTER;
    app->prompt.is_suggested = initial.size > 0;
    app->prompt_use = use;
    app->asking_view = app_current(app);
    app->mode = MODE_PROMPT;
    app->message[0] = 0;
}

static void start_field(struct app *app)
{
    const struct app_field *field = &app->form.fields[app->form.at];
    app_start_prompt(app, USE_FIELD, field->label, field->text);
    app->prompt.is_suggested &= field->style != FIELD_TEXT;
    app->prompt.is_path = field->style == FIELD_PATH;
}

void app_prompt(struct app *app, const struct app_field *fields, size_t count,
                void (*done)(struct view *view, struct app *app, const char *const *answers))
{
    assert(count > 0 && count <= APP_FIELDS_MAX);
    arena_free(app->form.arena);
    struct arena *arena = arena_new();
    app->form = (struct form){.count = count, .done = done, .arena = arena};
    for (size_t i = 0; i < count; i++) {
        struct app_field *field = &app->form.fields[i];
        *field = fields[i];
        field->label = arena_printf(arena, "%s: ", field->label);
        field->hint = arena_printf(arena, "%s", field->hint == NULL ? "" : field->hint);
        field->text = arena_copy(arena, field->text);
    }
    start_field(app);
}

bool app_may_ask(const struct app *app, const struct view *view)
{
    return app->mode == MODE_VIEW && app_current(app) == view;
}

void app_ask(struct app *app, void (*yes)(struct view *view, struct app *app), const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(app->question, sizeof(app->question), format, arguments);
    va_end(arguments);

    app->question_yes = yes;
    app->question_is_command = false;
    app->asking_view = app_current(app);
    app->mode = MODE_QUESTION;
    app->message[0] = 0;
}

void app_ask_number(struct app *app, void (*yes)(struct view *view, struct app *app), int64_t number,
                    const char *question)
{
    app_ask(app, yes, "%s", question);
    if (number <= 1) return;
    const char *label = app_format(app, "%s Type %" PRId64 " to confirm: ", app->question, number);
    app->question_number = number;
    app_start_prompt(app, USE_NUMBER, label, BYTES_EMPTY);
}

void app_begin_command(struct app *app, struct bytes text)
{
    app_start_prompt(app, USE_COMMAND, ":", text);
    app->prompt.is_suggested = false;
    app->prompt.history = &app->commands;
    app->prompt.history_at = app->commands.count;
    app_menu_match(app);
}

/* ---- Answers ---- */

static bool is_before_optional_field(const struct form *form)
{
    return form->at + 1 < form->count && form->fields[form->at + 1].is_optional;
}

static void enter_field(struct app *app, bool wants_optional)
{
    struct form *form = &app->form;
    const struct app_field *field = &form->fields[form->at];
    struct bytes text = buf_bytes(&app->prompt.text);
    const char *mistake = text.size == 0 && !field->may_be_empty ? "this cannot be empty; Esc cancels"
                          : field->check != NULL                 ? field->check(text)
                                                                 : NULL;
    if (mistake != NULL) {
        app->mode = MODE_PROMPT;
        app_message(app, MODEL_WARNING, "%s", mistake);
        return;
    }

    bool skips_next = is_before_optional_field(form) && !wants_optional && field[1].text.size == 0;
    form->answers[form->at++] = arena_string(form->arena, text);
    if (skips_next) form->answers[form->at++] = "";
    if (form->at < form->count) {
        start_field(app);
        return;
    }
    struct form whole = *form; /* copied, because `done` may start another form */
    form->arena = NULL;
    whole.done(app->asking_view, app, whole.answers);
    arena_free(whole.arena);
}

static void enter_number(struct app *app)
{
    const char *text = buf_string(&app->prompt.text);
    char digits[32];
    size_t count = 0;
    for (size_t i = 0; text[i] != 0 && count + 1 < sizeof(digits); i++)
        if (text[i] != ',' && text[i] != ' ') digits[count++] = text[i];
    digits[count] = 0;
    char *end;
    int64_t number = strtoll(digits, &end, 10);
    if (count > 0 && *end == 0 && number == app->question_number)
        app->question_yes(app->asking_view, app);
    else
        app_message(app, MODEL_NOTE, "not done: the number was %s", units_grouped(app->question_number).text);
}

/* Passes the password to the running command, and then wipes it from the prompt's buffer. */
static void enter_secret(struct app *app)
{
    struct buf *text = &app->prompt.text;
    app_send_text_to_run(app, buf_bytes(text));
    if (text->size > 0) explicit_bzero(text->data, text->size);
    buf_clear(text);
}

/* Whether neither the menu nor the shell recognizes the typed line, as when a password is typed at the wrong
 * prompt. */
static bool is_unrecognized_line(struct app *app)
{
    const struct menu *menu = &app->menu;
    const char *typed = buf_string(&app->prompt.text);
    const char *chosen =
        menu->has_selection && menu->rows.count > 0 ? menu->items[menu->rows.selected].line : typed;
    return chosen != NULL && repl_is_stray_text(chosen) &&
           !app_is_builtin_command(app_format(app, "%.*s", (int)strcspn(chosen, " "), chosen));
}

static void prompt_entered(struct app *app)
{
    struct view *view = app->asking_view;
    app->mode = MODE_VIEW;
    switch (app->prompt_use) {
    case USE_COMMAND:
        if (!is_unrecognized_line(app)) app_remember_command(app, buf_string(&app->prompt.text));
        app_menu_choose(app);
        break;
    case USE_FILTER:
        view->type->filter(view, buf_string(&app->prompt.text));
        if (app->prompt.text.size == 0) break;
        free(app->sought);
        app->sought = mem_strdup(buf_string(&app->prompt.text));
        break;
    case USE_SECRET:
        enter_secret(app);
        break;
    case USE_NUMBER:
        enter_number(app);
        break;
    case USE_FIELD:
        enter_field(app, false);
        break;
    }
}

static void prompt_cancelled(struct app *app)
{
    app->mode = MODE_VIEW;
    if (app->prompt_use == USE_FILTER) app->asking_view->type->filter(app->asking_view, app->filter_before);
    if (app->prompt_use == USE_NUMBER || app->prompt_use == USE_FIELD)
        app_message(app, MODEL_NOTE, "not done");
    if (app->prompt_use != USE_SECRET && !(app->prompt_use == USE_FIELD && app->form.is_for_command)) return;
    app_decline_run(app);
}

void app_prompt_changed(struct app *app)
{
    if (app->prompt_use == USE_COMMAND) app_menu_match(app);
    if (app->prompt_use == USE_FILTER)
        app->asking_view->type->filter(app->asking_view, buf_string(&app->prompt.text));
}

static void handle_prompt(struct app *app, uint32_t key)
{
    bool is_command = app->prompt_use == USE_COMMAND;
    /* Without bracketed paste, the tabs in a pasted value arrive as keys, so they are inserted. */
    if (key == INPUT_TAB && app->prompt_use == USE_FIELD && app->form.fields[app->form.at].takes_lines) {
        prompt_insert(&app->prompt, BYTES_LITERAL("\t"));
        return;
    }
    if (key == INPUT_TAB && (is_command || app->prompt_use == USE_FIELD)) {
        app_complete(app);
        return;
    }
    if (key == INPUT_DOWN && app->prompt_use == USE_FIELD && is_before_optional_field(&app->form)) {
        enter_field(app, true);
        return;
    }
    /* Up and Down move in the menu, unless the user is already stepping through the history. */
    if (is_command && app->prompt.history_at == app->commands.count && app_menu_move(app, key)) return;
    enum prompt_outcome outcome = prompt_key(&app->prompt, key);
    if (outcome == PROMPT_CHANGED) app_prompt_changed(app);
    if (outcome == PROMPT_DONE) prompt_entered(app);
    if (outcome == PROMPT_LEFT) prompt_cancelled(app);
}

/* Handles a key in the edit menu. An item is chosen by Enter or by its own shortcut. */
static void handle_menu(struct app *app, uint32_t key)
{
    struct menu *menu = &app->menu;
    if (app_menu_move(app, key == 'j' ? INPUT_DOWN : key == 'k' ? INPUT_UP : key)) return;
    if (key == INPUT_ESCAPE || key == 'q' || key == INPUT_CONTROL('C')) app->mode = MODE_VIEW;
    for (size_t i = 0; i < menu->rows.count; i++) {
        if (app_find_binding(menu->items[i].binding, 1, key) == NULL) continue;
        menu->rows.selected = i;
        key = INPUT_ENTER;
    }
    if (key == INPUT_ENTER) app_menu_choose(app);
}

static void handle_question(struct app *app, uint32_t key)
{
    bool yes = key == 'y' || key == 'Y';
    bool no = key == 'n' || key == 'N' || key == INPUT_ESCAPE || key == INPUT_ENTER || key == 'q' ||
              key == INPUT_CONTROL('C');
    if (!yes && !no) { /* allow scrolling: the changes to confirm may be long */
        const struct binding *binding = app_find_binding(view_pager.bindings, view_pager.binding_count, key);
        if (app_shows(app, &view_pager) && binding != NULL && app_is_cursor_binding(binding))
            app_run_binding(app, binding);
        return;
    }
    app->mode = MODE_VIEW;
    if (app->question_is_command)
        app_answer_run(app, yes);
    else if (yes)
        app->question_yes(app->asking_view, app);
    else
        app_message(app, MODEL_NOTE, "not done");
}

/* ---- Keys of views ---- */

static void handle_key(struct app *app, uint32_t key)
{
    struct view *view = app_current(app);
    if (view->type->on_typed_key != NULL && view->type->on_typed_key(view, app, key)) return;
    const struct binding *binding = app_binding_of(app, key);
    if (binding != NULL)
        app_run_binding(app, binding);
    else if (app_view_of_digit(app, key) != NULL)
        app_switch(app, app_view_of_digit(app, key));
    else if (key == INPUT_NOT_UTF8)
        app_message(app, MODEL_WARNING, "the input is not UTF-8: set your terminal to UTF-8");
    else if (key > ' ' && key < 0x7f)
        app_message(app, MODEL_NOTE, "%c does nothing here: ? lists the keys, and : finds anything by name",
                    (char)key);
}

static const struct button *button_at(const struct button *buttons, size_t count, int x, int y)
{
    for (size_t i = 0; i < count; i++)
        if (y == buttons[i].y && x >= buttons[i].x && x < buttons[i].end) return &buttons[i];
    return NULL;
}

static void click_in_view(struct app *app, int x, int y)
{
    struct view *view = app_current(app);
    if (view->pane != NULL && pane_click(view->pane, x, y)) {
        if (pane_line_is_actionable(pane_current(view->pane))) app_follow_line(view, app);
        return;
    }
    app_leave_pane(view);
    if (view->type->click != NULL) view->type->click(view, app, x, y);
}

static void handle_click(struct app *app, int x, int y)
{
    const struct button *button = y == app->height - 1 ? button_at(app->buttons, app->button_count, x, y)
                                                       : button_at(app->tabs, app->tab_count, x, y);
    if (button != NULL && button->view != NULL)
        app_switch(app, button->view);
    else if (button != NULL)
        app_run_binding(app, button->binding);
    else if (y < app->height - 1 - app_panel_rows(app))
        click_in_view(app, x, y - app_sibling_rows(app));
}

static void paste_into_prompt(struct app *app, const char *text)
{
    struct buf *notice = &app->prompt.choices, quoted = {0};
    struct bytes line;
    bool takes_lines = app->prompt_use == USE_FIELD && app->form.fields[app->form.at].takes_lines;
    bool fits = prompt_pasted_line(text, &line);
    if (!fits && takes_lines && app->prompt.text.size == 0) {
        text_go_quote(&quoted, bytes_from_string(text));
        line = buf_bytes(&quoted);
        fits = true;
    }
    buf_clear(notice);
    if (!fits)
        buf_append_string(notice, takes_lines
                                      ? "not pasted: multi-line text needs an empty field; Ctrl-U clears it"
                                      : "not pasted: the text has several lines");
    else if (!prompt_insert(&app->prompt, line))
        buf_printf(notice, "not pasted: a line is limited to %d KiB", PROMPT_SIZE_MAX / 1024);
    else
        app_prompt_changed(app);
    buf_deinit(&quoted);
}

/* Puts pasted text into an input line, where it waits for Enter. It never runs shortcuts or confirms a question. */
static void handle_paste(struct app *app, const char *text)
{
    struct view *view = app_current(app);
    if (app->mode == MODE_QUESTION || app->mode == MODE_MENU ||
        (app->mode == MODE_PROMPT && app->prompt_use == USE_NUMBER))
        return;
    if (app->mode == MODE_VIEW && view->type->on_paste != NULL) {
        view->type->on_paste(view, app, text);
        return;
    }
    if (app->mode == MODE_VIEW) app_begin_command(app, BYTES_EMPTY);
    /* Drop a leading colon, because commands that are copied from the guides have one. */
    if (app->prompt_use == USE_COMMAND && app->prompt.text.size == 0) text += strspn(text, "\n :");
    paste_into_prompt(app, text);
}

/* ---- Holding input that is typed before a password prompt opens ---- */

static void hold(struct app *app, const struct input *input)
{
    struct held_input *held = &app->held;
    app_message(app, MODEL_NOTE, "keys wait for a command that asks for a password; Ctrl-C stops it");
    if (held->count == HELD_INPUTS_MAX) return;
    held->items[held->count++] =
        (struct input){input->key, .pasted = input->key == INPUT_PASTE ? mem_strdup(input->pasted) : NULL};
}

void app_process_held_input(struct app *app)
{
    struct held_input *held = &app->held;
    while (held->next < held->count && app->mode == MODE_PROMPT) {
        const struct input *input = &held->items[held->next++];
        if (input->key == INPUT_PASTE)
            handle_paste(app, input->pasted);
        else
            handle_prompt(app, input->key);
    }
    if (held->next == held->count) app_drop_held_input(app);
}

void app_drop_held_input(struct app *app)
{
    for (size_t i = 0; i < app->held.count; i++) {
        char *pasted = (char *)(uintptr_t)app->held.items[i].pasted;
        if (pasted != NULL) explicit_bzero(pasted, strlen(pasted));
        free(pasted);
    }
    explicit_bzero(&app->held, sizeof(app->held));
}

/* Such a key does not depend on the rows. A filter that is typed ahead is thus applied once, not for each letter. */
static bool is_letter_of_filter(const struct app *app, uint32_t key)
{
    return app->mode == MODE_PROMPT && app->prompt_use == USE_FILTER && key >= ' ' && key < INPUT_UP;
}

void app_handle(struct app *app, const struct input *input)
{
    struct view *view = app_current(app);
    uint32_t key = input->key;
    arena_reset(app->scratch);
    app->message[0] = 0;
    /* Redo the layout, because the previous key may have changed the rows since the last frame. */
    if (app->width > 0 && !is_letter_of_filter(app, key)) app_layout(app);
    if (app->mode == MODE_VIEW && key != INPUT_CONTROL('C') && app_awaits_secret(app))
        hold(app, input);
    else if (key == INPUT_PASTE)
        handle_paste(app, input->pasted);
    else if (app->mode == MODE_PROMPT)
        handle_prompt(app, key);
    else if (app->mode == MODE_QUESTION)
        handle_question(app, key);
    else if (app->mode == MODE_MENU)
        handle_menu(app, key);
    else if (key == INPUT_CLICK)
        handle_click(app, input->x, input->y);
    else if (key != INPUT_WHEEL_UP && key != INPUT_WHEEL_DOWN)
        handle_key(app, key);
    else if (view->type->move != NULL)
        view_move(view, key == INPUT_WHEEL_UP ? -view->type->wheel_rows : view->type->wheel_rows);
}
