/* Keys that work in all views. */
#include "tui/app/app_internal.h"

#include "base/duration.h"
#include "base/memory.h"
#include "base/quantity.h"
#include "base/text.h"

#include <stdio.h>
#include <stdlib.h>

enum { STEPS_PER_LEAP = 30 }; /* steps per jump in the past or in a recording */

static void run_command(struct view *view, struct app *app)
{
    (void)view;
    app_begin_command(app, BYTES_EMPTY);
}

static const char *why_not_filter(const struct view *view)
{
    bool is_page = view->pane != NULL && view->pane->is_page;
    return view->type->filter == NULL || is_page ? "nothing to filter here" : NULL;
}

static const char *filter_label(const struct view *view)
{
    return view->type->only_searches ? "search" : "filter";
}

static void run_filter(struct view *view, struct app *app)
{
    app_leave_pane(view);
    free(app->filter_before);
    app->filter_before = mem_strdup(view->type->filter_text(view));
    app_start_prompt(app, USE_FILTER, "/", bytes_from_string(app->filter_before));
}

static bool close_innermost(struct view *view)
{
    return app_leave_pane(view) || (view->type->back != NULL && view->type->back(view));
}

static void run_back(struct view *view, struct app *app)
{
    if (close_innermost(view)) return;
    if (view->type->filter != NULL && view->type->filter_text(view)[0] != 0)
        view->type->filter(view, "");
    else
        app_leave(app);
}

static void run_quit_at_once(struct view *view, struct app *app)
{
    (void)view;
    app->edges.quit(app->edges.context);
}

static void quit(struct view *view, struct app *app)
{
    if (view_transaction_is_unsent(app_view(app, &view_transaction)))
        app_ask(app, run_quit_at_once, "Quit, and lose the unsent transaction in :txn?");
    else if (run_log_count_active(&app->runs) > (app_blocking_run(app) != NULL ? 1 : 0))
        app_ask(app, run_quit_at_once, "Quit, and stop the commands that are running?");
    else
        run_quit_at_once(view, app);
}

static const char *quit_label(const struct view *view)
{
    return view->app->depth == 1 && (view->pane == NULL || !view->pane->at.has_focus) ? "quit" : "back";
}

static void run_quit(struct view *view, struct app *app)
{
    if (close_innermost(view)) return;
    if (app->depth > 1)
        app_leave(app);
    else
        quit(view, app);
}

static void run_interrupt(struct view *view, struct app *app)
{
    if (app_foremost_run(app) != NULL)
        app_stop_run(app, app_foremost_run(app));
    else if (view->type->on_typed_key != NULL)
        app_leave(app);
    else
        quit(view, app);
}

static void run_undo(struct view *view, struct app *app)
{
    (void)view;
    app_run(app, &(struct app_job){.line = "undo"});
}

static const char *why_not_transaction(const struct view *view)
{
    return view->type == &view_transaction ? "this is its editor" : NULL;
}

static void run_next_view(struct view *view, struct app *app)
{
    (void)view;
    app_step_in_bar(app, false);
}

static void run_previous_view(struct view *view, struct app *app)
{
    (void)view;
    app_step_in_bar(app, true);
}

/* ---- Next and previous match ---- */

static const char *why_not_find(const struct view *view)
{
    if (view->app->sought == NULL)
        return "n and N jump between matches of /, so search first; a adds an item";
    return view->type->find == NULL ? "nothing to search here" : NULL;
}

static void find(struct view *view, struct app *app, bool forward)
{
    if (!view->type->find(view, app->model, app->sought, forward))
        app_message(app, MODEL_NOTE, "nothing here contains %s", app->sought);
}

static void run_find_next(struct view *view, struct app *app)
{
    find(view, app, true);
}

static void run_find_previous(struct view *view, struct app *app)
{
    find(view, app, false);
}

/* ---- Pause, time steps, refresh interval and theme ---- */

static void run_pause(struct view *view, struct app *app)
{
    (void)view;
    if (app_is_past(app)) {
        app_go_back(app, APP_NOW);
        return;
    }
    app->is_paused = !app->is_paused;
    app->edges.pause(app->edges.context, app->is_paused);
}

static void step(struct app *app, long refreshes)
{
    if (app->edges.step == NULL)
        app_step_in_past(app, refreshes);
    else
        app->edges.step(app->edges.context, refreshes);
}

static const char *why_not_step_back(const struct view *view)
{
    return view->app->edges.step != NULL ? NULL : app_why_not_go_back(view);
}

static const char *why_not_step_on(const struct view *view)
{
    if (view->app->edges.step != NULL || app_is_past(view->app)) return why_not_step_back(view);
    return "this is now: , and < step back, and @ goes to a time";
}

static void run_step_back(struct view *view, struct app *app)
{
    (void)view;
    step(app, -1);
}

static void run_step_on(struct view *view, struct app *app)
{
    (void)view;
    step(app, 1);
}

static void run_leap_back(struct view *view, struct app *app)
{
    (void)view;
    step(app, -STEPS_PER_LEAP);
}

static void run_leap_on(struct view *view, struct app *app)
{
    (void)view;
    step(app, STEPS_PER_LEAP);
}

static void set_typed_interval(struct view *view, struct app *app, const char *const *answers)
{
    int64_t interval;
    (void)view;
    if (!app_succeeds(app, MODEL_WARNING, quantity_parse_duration(answers[0], 0, &interval))) return;
    if (interval < APP_INTERVAL_LEAST || interval > APP_INTERVAL_MOST)
        app_message(app, MODEL_WARNING, "the interval must be between 100ms and 1h");
    else if (app_is_past(app)) {
        app->past_step = interval < SECOND ? SECOND : interval / SECOND * SECOND;
        app_step_in_past(app, 0);
    } else {
        app->edges.set_interval(app->edges.context, interval);
        app_save_setting(app, "interval", answers[0]);
    }
}

static void run_interval(struct view *view, struct app *app)
{
    struct buf now = {0};
    (void)view;
    text_go_duration(&now, app->model->interval);
    app_prompt(app,
               &(struct app_field){.label = app_is_past(app) ? "length of a step" : "time between refreshes",
                                   .text = buf_bytes(&now)},
               1, set_typed_interval);
    buf_deinit(&now);
}

/* Handles ":theme light". Without a name, it selects the next theme. */
void app_change_theme(struct app *app, const char *name)
{
    const char *present = settings_get(app->settings, "theme");
    const struct theme *theme = theme_find(name);
    if (name[0] == 0) {
        theme = theme_find(present == NULL ? themes[0].name : present);
        theme = theme == NULL || theme[1].name == NULL ? &themes[0] : &theme[1];
    }
    if (theme == NULL) {
        struct buf all = {0};
        for (theme = themes; theme->name != NULL; theme++) buf_printf(&all, " %s", theme->name);
        app_message(app, MODEL_WARNING, "there is no theme %s; choose from%s", name, buf_string(&all));
        buf_deinit(&all);
        return;
    }
    app->edges.set_theme(theme);
    app_message(app, MODEL_NOTE, "theme %s: %s", theme->name, theme->description);
    app_save_setting(app, "theme", theme->name);
}

static const char *why_not_shell(const struct view *view)
{
    return view->app->is_dry ? "the shell would make real changes: end the dry run first, with :\\dry-run off"
                             : NULL;
}

static void run_shell(struct view *view, struct app *app)
{
    (void)view;
    app->edges.terminal(app->edges.context);
}

static const char *why_not_help(const struct view *view)
{
    return view->type == &view_help && view->app->is_help_full ? "this is the full help" : NULL;
}

static void run_redraw(struct view *view, struct app *app)
{
    (void)view;
    app->edges.redraw();
}

static const struct binding common[] = {
    {{'?', INPUT_F(1)},
     "? F1",
     "help",
     "show the keys that work now; again: all keys, the columns and the signs",
     BINDING_BOTTOM,
     app_show_help,
     .why_not = why_not_help},
    BINDING_FOLLOW,
    {{INPUT_TAB, INPUT_BACK_TAB},
     "Tab S-Tab",
     "details",
     "move into the details, to scroll, follow or copy any line",
     BINDING_BOTTOM,
     app_enter_pane,
     .why_not = app_why_not_enter_pane},
    {{':'},
     ":",
     "menu",
     "find a view or an action by part of its name, or run an etcdctl command; Tab completes, Up recalls",
     BINDING_BOTTOM,
     .run = run_command},
    {{'/', INPUT_F(3), INPUT_F(4)},
     "/ F3",
     "filter",
     "search: show only rows with all these words; !word leaves rows out, and regular expressions work",
     BINDING_BOTTOM,
     run_filter,
     why_not_filter,
     filter_label},
    {{'T'},
     "T",
     "txn",
     "write a transaction (if, then, else), beginning with the selected key or lease",
     BINDING_BOTTOM | BINDING_CHANGES,
     view_transaction_open,
     .why_not = why_not_transaction},
    {{'Z'},
     "Z",
     "undo",
     "undo the last change to keys; shows it and asks first",
     BINDING_CHANGES,
     .run = run_undo},
    {{']'}, "]", "next view", "the next view in the bar", BINDING_BOTTOM, .run = run_next_view},
    {{'['}, "[", "previous view", "the previous view in the bar", 0, .run = run_previous_view},
    {{'!'},
     "!",
     "shell",
     "open etcdctl's shell with the same connection; exit it to return here",
     BINDING_CHANGES,
     run_shell,
     .why_not = why_not_shell},
    {{INPUT_ESCAPE},
     "Esc",
     "back",
     "close what is open, clear the filter, or go back to the previous view",
     0,
     .run = run_back},
    {{'n'}, "n", "find next", "the next match of the last search", 0, run_find_next, .why_not = why_not_find},
    {{'N'}, "N", "find previous", "the previous match", 0, run_find_previous, .why_not = why_not_find},
    {{'z'},
     "z",
     "pause",
     "pause the display; press again to resume. In the past: return to now",
     0,
     .run = run_pause},
    {{'i'},
     "i",
     "interval",
     "set the time between refreshes, or between steps in the past",
     0,
     .run = run_interval},
    {{'@'},
     "@",
     "past",
     "go back to a time or a revision, to see the cluster and its keys as they were",
     BINDING_BOTTOM,
     app_ask_for_time,
     .why_not = app_why_not_go_back},
    {{','},
     ", <",
     "step back",
     "go one step back in time; < goes back 30",
     0,
     run_step_back,
     .why_not = why_not_step_back},
    {{'.'},
     ". >",
     "step on",
     "go one step forward in time; > goes forward 30",
     0,
     run_step_on,
     .why_not = why_not_step_on},
    {{'<'}, NULL, "leap back", NULL, 0, run_leap_back, .why_not = why_not_step_back},
    {{'>'}, NULL, "leap on", NULL, 0, run_leap_on, .why_not = why_not_step_on},
    {{INPUT_CONTROL('O')},
     "^O",
     "output",
     "show all output of the running command, or of the last one",
     0,
     app_show_output,
     .why_not = app_why_no_output},
    {{INPUT_CONTROL('Y')},
     "^Y",
     "copy settings",
     "copy the settings that the running command shows",
     0,
     app_copy_settings,
     .why_not = app_why_no_settings},
    {{INPUT_CONTROL('L')}, "^L", "redraw", "redraw the screen", 0, .run = run_redraw},
    {{'q'},
     "q",
     "back",
     "close what is open, or go back; in the overview, quit",
     BINDING_BOTTOM,
     run_quit,
     .relabel = quit_label},
    {{INPUT_F(10)}, "F10", "quit", "exit from any view", 0, .run = quit},
    {{INPUT_CONTROL('C')},
     "^C",
     "stop",
     "stop the running command; if there is none, leave a form, or quit",
     0,
     .run = run_interrupt},
};

enum { COMMON = sizeof(common) / sizeof(common[0]) };

const struct binding *app_common_bindings(size_t *count)
{
    *count = COMMON;
    return common;
}
