/* Dispatches input: keys to their bindings, entered lines to the view that asked, commands to where they
 * run. */
#include "tui/app/app_internal.h"

#include "base/memory.h"
#include "triage/units.h"
#include "tui/app/names.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

/* ---- Asking ---- */

void app_start_prompt(struct app *app, enum prompt_use use, const char *label, struct bytes initial)
{
    snprintf(app->prompt_label, sizeof(app->prompt_label), "%s", label);
    prompt_start(&app->prompt, app->prompt_label, initial);
    app->prompt_use = use;
    app->mode = MODE_PROMPT;
    app->message_frames = 0;
}

void app_prompt(struct app *app, const char *label, struct bytes initial,
                void (*done)(struct view *view, struct app *app, struct bytes text))
{
    app_start_prompt(app, USE_TEXT, label, initial);
    app->prompt_done = done;
}

static void start_question(struct app *app, void (*yes)(struct view *view, struct app *app),
                           const char *format, va_list arguments)
{
    vsnprintf(app->question, sizeof(app->question), format, arguments);
    app->question_yes = yes;
    app->question_is_command = false;
    app->question_view = app_current(app);
    app->mode = MODE_QUESTION;
    app->message_frames = 0;
}

bool app_may_ask(const struct app *app, const struct view *view)
{
    return app->mode == MODE_VIEW && app_current(app) == view;
}

void app_ask(struct app *app, void (*yes)(struct view *view, struct app *app), const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    start_question(app, yes, format, arguments);
    va_end(arguments);
}

void app_ask_number(struct app *app, void (*yes)(struct view *view, struct app *app), int64_t number,
                    const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    start_question(app, yes, format, arguments);
    va_end(arguments);
    if (number <= 1) return;
    char label[sizeof(app->question) + 64];
    snprintf(label, sizeof(label), "%s Type %" PRId64 " to go on: ", app->question, number);
    app->question_number = number;
    app_start_prompt(app, USE_NUMBER, label, BYTES_EMPTY);
}

/* ---- Commands ---- */

void app_begin_command(struct app *app, struct bytes text)
{
    app_start_prompt(app, USE_COMMAND, ":", text);
    app->prompt.history = &app->commands;
    app->prompt.history_at = app->commands.count;
}

static bool is_blank(struct bytes text)
{
    for (size_t i = 0; i < text.size; i++)
        if (text.data[i] != ' ') return false;
    return true;
}

static void start_command(struct app *app, const char *line, struct bytes input,
                          void (*judge)(struct bytes output, struct buf *verdict))
{
    if (app->command_runs) {
        app_message(app, MODEL_WARNING, "a command is still running: Ctrl-C in its page stops it");
        return;
    }
    struct view *pager = app_view(app, &view_pager);
    struct buf title = {0};
    buf_printf(&title, ":%s", line);
    view_pager_start(pager, buf_string(&title), true);
    buf_deinit(&title);
    app->command_runs = true;
    app->command_is_stopped = app->command_is_declined = false;
    app->command_output = 0;
    app->judge = judge;
    buf_clear(&app->judged);
    app_open(app, &view_pager);
    /* The pager's text begins in the second column. */
    app->edges.command(app->edges.context, line, input, judge != NULL ? 0 : (size_t)app->width - 1);
}

void app_command(struct app *app, const char *line)
{
    start_command(app, line, BYTES_EMPTY, NULL);
}

void app_command_judged(struct app *app, const char *line,
                        void (*judge)(struct bytes output, struct buf *verdict))
{
    start_command(app, line, BYTES_EMPTY, judge);
}

void app_command_reading(struct app *app, const char *line, struct bytes input)
{
    start_command(app, line, input, NULL);
}

/* Handles lines that are not etcdctl commands: ":theme NAME", ":picture FILE". Returns false for others. */
static bool enter_own(struct app *app, const char *line)
{
    size_t name = strcspn(line, " ");
    const char *word = line + name + strspn(line + name, " ");
    if (name == strlen("theme") && strncmp(line, "theme", name) == 0)
        app_change_theme(app, word);
    else if (name == strlen("picture") && strncmp(line, "picture", name) == 0)
        app->edges.picture(app->edges.context, word[0] == 0 ? "etcdtop.svg" : word);
    else
        return false;
    return true;
}

static void enter_command(struct app *app)
{
    const char *line = buf_string(&app->prompt.text);
    if (is_blank(buf_bytes(&app->prompt.text))) return;
    prompt_history_add(&app->commands, line);
    if (enter_own(app, line)) return;
    const struct view_type *view = view_by_name(line);
    enum app_place place = view == NULL ? app->edges.place(line) : APP_HERE;
    const char *near = place == APP_NOWHERE ? view_name_near(line) : NULL;
    if (view != NULL)
        app_switch(app, view);
    else if (near != NULL)
        app_message(app, MODEL_WARNING, "there is no %.*s; did you mean :%s?", (int)strcspn(line, " "), line,
                    near);
    else if (place == APP_HERE || place == APP_NOWHERE)
        app_command(app, line);
    else if (place == APP_WATCH)
        app_watch_line(app, line);
    else if (app->read_only)
        app_message(app, MODEL_WARNING, "commands that may change something are off: --read-only");
    else if (place == APP_FORM)
        app_open(app, &view_transaction);
    else
        app->edges.terminal(app->edges.context, line);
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
        app->question_yes(app->question_view, app);
    else
        app_message(app, MODEL_NOTE, "not done: the number was %s", units_grouped(app->question_number).text);
}

/* Clears the password, so that no part of it stays in memory that is used again. */
static void enter_secret(struct app *app)
{
    struct buf *text = &app->prompt.text;
    app->edges.give_command(app->edges.context, buf_bytes(text));
    if (text->size > 0) explicit_bzero(text->data, text->size);
    buf_clear(text);
}

static void prompt_entered(struct app *app)
{
    struct view *view = app_current(app);
    app->mode = MODE_VIEW;
    switch (app->prompt_use) {
    case USE_COMMAND:
        enter_command(app);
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
    case USE_TEXT: {
        struct buf text = app->prompt.text; /* `done` may start the next prompt */
        app->prompt.text = (struct buf){0};
        app->prompt_done(view, app, buf_bytes(&text));
        buf_deinit(&text);
        break;
    }
    }
}

/* The user has refused what the running command is about to do. */
static void decline(struct app *app)
{
    app->command_is_declined = true;
    app->edges.stop_command(app->edges.context);
}

static void handle_prompt(struct app *app, uint32_t key)
{
    struct view *view = app_current(app);
    if (key == INPUT_TAB && app->prompt_use == USE_COMMAND) {
        app_complete(app);
        return;
    }
    switch (prompt_key(&app->prompt, key)) {
    case PROMPT_GOES_ON:
        break;
    case PROMPT_CHANGED:
        if (app->prompt_use == USE_FILTER) view->type->filter(view, buf_string(&app->prompt.text));
        break;
    case PROMPT_DONE:
        prompt_entered(app);
        break;
    case PROMPT_LEFT:
        app->mode = MODE_VIEW;
        if (app->prompt_use == USE_FILTER) view->type->filter(view, app->filter_before);
        if (app->prompt_use == USE_NUMBER) app_message(app, MODEL_NOTE, "not done");
        if (app->prompt_use == USE_SECRET) decline(app);
        break;
    }
}

static void handle_question(struct app *app, uint32_t key)
{
    bool yes = key == 'y' || key == 'Y';
    bool no = key == 'n' || key == 'N' || key == INPUT_ESCAPE || key == INPUT_ENTER || key == 'q' ||
              key == INPUT_CONTROL('C');
    if (!yes && !no) return;
    app->mode = MODE_VIEW;
    view_pager_set_asking(app_view(app, &view_pager), false);
    app->command_is_declined |= app->question_is_command && no;
    if (app->question_is_command)
        app->edges.answer_command(app->edges.context, yes);
    else if (yes)
        app->question_yes(app->question_view, app);
    else
        app_message(app, MODEL_NOTE, "not done");
}

static void run_binding(struct app *app, const struct binding *binding)
{
    app->message_frames = 0;
    if (app_is_off(app, binding))
        app_message(app, MODEL_WARNING, "%s is off: --read-only", binding->label);
    else if ((binding->flags & BINDING_VIEW) != 0)
        app_switch(app, view_by_name(binding->label));
    else
        binding->run(app_current(app), app);
}

static void handle_click(struct app *app, int x, int y)
{
    struct view *view = app_current(app);
    if (y != app->height - 1) {
        if (view->type->click != NULL) view->type->click(view, app, x, y);
        return;
    }
    for (size_t i = 0; i < app->button_count; i++)
        if (x >= app->buttons[i].x && x < app->buttons[i].end) {
            run_binding(app, app->buttons[i].binding);
            return;
        }
}

static void paste_into_prompt(struct app *app, const char *text)
{
    struct view *view = app_current(app);
    struct buf *remark = &app->prompt.choices;
    struct bytes line;
    buf_clear(remark);
    if (!prompt_pasted_line(text, &line))
        buf_append_string(remark, "not pasted: the text has several lines");
    else if (!prompt_insert(&app->prompt, line))
        buf_printf(remark, "not pasted: a line holds %d KiB at most", PROMPT_SIZE_MAX / 1024);
    else if (app->prompt_use == USE_FILTER)
        view->type->filter(view, buf_string(&app->prompt.text));
}

/* Pasted text is no series of keys, and it confirms nothing. It waits in a line for Enter. */
static void handle_paste(struct app *app, const char *text)
{
    struct view *view = app_current(app);
    if (app->mode == MODE_QUESTION || (app->mode == MODE_PROMPT && app->prompt_use == USE_NUMBER)) return;
    if (app->mode == MODE_VIEW && view->type->take_paste != NULL) {
        view->type->take_paste(view, app, text);
        return;
    }
    if (app->mode == MODE_VIEW) app_begin_command(app, BYTES_EMPTY);
    /* The guides write commands with their colon. */
    if (app->prompt_use == USE_COMMAND && app->prompt.text.size == 0) text += strspn(text, "\n :");
    paste_into_prompt(app, text);
}

void app_handle(struct app *app, const struct input *input)
{
    if (input->key == INPUT_PASTE) {
        handle_paste(app, input->pasted);
        return;
    }
    if (app->mode == MODE_PROMPT) {
        handle_prompt(app, input->key);
        return;
    }
    if (app->mode == MODE_QUESTION) {
        handle_question(app, input->key);
        return;
    }
    struct view *view = app_current(app);
    /* The previous key may have changed the rows, and no frame was drawn since. */
    if (app->width > 0) view->type->layout(view, app->model, app->width, app->height - 1);
    if (input->key == INPUT_CLICK) {
        handle_click(app, input->x, input->y);
        return;
    }
    if (input->key == INPUT_WHEEL_UP || input->key == INPUT_WHEEL_DOWN) {
        if (view->type->move != NULL)
            view->type->move(view,
                             input->key == INPUT_WHEEL_UP ? -view->type->wheel_rows : view->type->wheel_rows);
        return;
    }
    if (view->type->take_key != NULL && view->type->take_key(view, app, input->key)) return;
    const struct binding *binding = app_find_binding(view->bindings, view->binding_count, input->key);
    size_t count;
    const struct binding *common = app_common_bindings(&count);
    if (binding == NULL) binding = app_find_binding(common, count, input->key);
    if (binding != NULL) run_binding(app, binding);
}
