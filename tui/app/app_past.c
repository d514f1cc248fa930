/* Lets the user go back in time. The usual views then draw a model of the past, while the model of the present is still
 * refreshed. */
#include "tui/app/app_internal.h"

#include "base/duration.h"
#include "base/moment.h"

#include <stdio.h>

bool app_is_past(const struct app *app)
{
    return app->model != app->present || app->edges.has_no_present;
}

const struct model *app_present(const struct app *app)
{
    return app->present;
}

const char *app_past_refusal(const struct app *app)
{
    return app->edges.has_no_present ? " needs a running cluster, but these are files"
                                     : " is not available in the past: z returns to now";
}

bool app_refuses_in_past(struct app *app, const char *what)
{
    if (app_is_past(app)) app_message(app, MODEL_WARNING, "%s%s", what, app_past_refusal(app));
    return app_is_past(app);
}

bool app_show_past(struct app *app, const struct model *model)
{
    if (model == NULL && app->model == app->present) return true;
    if (model != NULL && app_blocking_run(app) != NULL) {
        app_message(app, MODEL_WARNING, "a command is still running: Ctrl-C stops it");
        return false;
    }

    app->model = model != NULL ? model : app->present;
    app->place[0] = 0;
    if (model != NULL)
        snprintf(app->place, sizeof(app->place), ", . step %s  z %s", units_age(model->interval).text,
                 app->edges.has_no_present ? "end" : "now");
    else
        app->past_step = 0;

    app_prune_trail(app);
    if (app_current(app)->type->tick != NULL) app_current(app)->type->tick(app_current(app), app);
    return true;
}

static bool has_recorders(const struct app *app)
{
    return app->edges.go_back != NULL && app->stored == NULL;
}

const struct app_history *app_history(const struct app *app, int64_t since)
{
    return has_recorders(app) ? app->edges.history(app->edges.context, since) : NULL;
}

const char *app_why_not_go_back(const struct view *view)
{
    return has_recorders(view->app)
               ? NULL
               : "going to a time needs a cluster, or etcdtop PATH with a data directory or a bundle";
}

void app_go_back(struct app *app, int64_t wall)
{
    if (!has_recorders(app)) return;
    if (app->is_paused) app->edges.pause(app->edges.context, false);
    app->is_paused = false;
    app->edges.go_back(app->edges.context, wall, app->past_step);
}

void app_step_in_past(struct app *app, long steps)
{
    app_go_back(app, app->model->wall + steps * (app_is_past(app) ? app->model->interval : SECOND));
}

static void go_to_typed_time(struct view *view, struct app *app, const char *const *answers)
{
    struct moment moment;
    int64_t now = app->present->wall + (app->edges.has_no_present ? 0 : app->present->interval);
    (void)view;
    if (!app_succeeds(app, MODEL_WARNING, moment_parse(answers[0], now, &moment))) return;

    if (moment.time > now)
        app_message(app, MODEL_WARNING, "nothing is recorded after %s",
                    moment_brief(app->present->wall, 0).text);
    else
        app_go_back(app, moment.time == now
                             ? APP_NOW
                             : moment.time - (moment.is_relative ? now - app->present->wall : 0));
}

void app_ask_for_time(struct view *view, struct app *app)
{
    const char *hint =
        app->edges.has_no_present
            ? "Such as 03:12, 2026-01-02 03:12:30, or 10m for ten minutes before the end."
            : "Such as 03:12, yesterday 22:00, 2026-01-02 03:12:30, or 10m for ten minutes ago.";
    (void)view;
    app_prompt(app, &(struct app_field){.label = "go back to", .hint = hint}, 1, go_to_typed_time);
}

void app_draw_past(const struct app *app, struct canvas *canvas)
{
    char text[64];
    int width =
        1 + snprintf(text, sizeof(text), " PAST %s ",
                     moment_brief(app->model->wall, app->edges.has_no_present ? 0 : app->present->wall).text);

    canvas_insert(canvas, 1, 0, width - 1);
    canvas_fill(canvas, canvas->width - 1, 0, 1, STYLE_NORMAL, " ");
    canvas_fill(canvas, 0, 0, width, STYLE_NORMAL, " ");
    canvas_text(canvas, 0, 0, STYLE_CURRENT, text);
}
