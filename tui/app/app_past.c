/* The time cursor. While it is set, the views show one moment of the past: the keys as of its revision, and all else
 * from a model that is built from the flight recorders. The model of the present is still refreshed. */
#include "tui/app/app_internal.h"

#include "base/duration.h"
#include "base/moment.h"
#include "base/number.h"

#include <inttypes.h>
#include <stdio.h>

bool app_is_past(const struct app *app)
{
    return app->has_cursor || app->edges.has_no_present;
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

int64_t app_cursor_revision(const struct app *app)
{
    return app->has_cursor ? app->cursor.revision : 0;
}

struct moment_text app_cursor_text(const struct app *app)
{
    struct moment_text text;
    if (app->cursor.moment.wall != 0 && app->cursor.is_exact)
        return moment_brief(app->cursor.wall, app->present->wall);
    snprintf(text.text, sizeof(text.text), "rev %s", units_grouped(app->cursor.revision).text);
    return text;
}

/* The time that one step moves the cursor by. */
static int64_t step_length(const struct app *app)
{
    return app->model != app->present ? app->model->interval : max_int64(app->past_step, SECOND);
}

bool app_show_past(struct app *app, const struct app_cursor *cursor)
{
    if (cursor == NULL && !app->has_cursor) return true;
    if (cursor != NULL && app_blocking_run(app) != NULL) {
        app_message(app, MODEL_WARNING, "a command is still running: Ctrl-C stops it");
        return false;
    }

    app->has_cursor = cursor != NULL;
    app->cursor = cursor != NULL ? *cursor : (struct app_cursor){.model = NULL};
    app->aim = app->cursor.moment;
    app->model = app->cursor.model != NULL ? app->cursor.model : app->present;
    app->place[0] = 0;
    if (cursor != NULL)
        snprintf(app->place, sizeof(app->place), ", . step %s  z %s",
                 cursor->moment.revision != 0 ? "1 rev" : units_age(step_length(app)).text,
                 app->edges.has_no_present ? "end" : "now");
    else
        app->past_step = 0;

    app_resume_trail(app);
    if (app_current(app)->type->tick != NULL) app_current(app)->type->tick(app_current(app), app);
    return true;
}

void app_restore(struct app *app, struct bytes key, bool is_prefix, int64_t revision)
{
    const char *line = app_format(app, "revert%s --overwrite --rev=%" PRId64 " -- %s",
                                  is_prefix ? " --prefix" : "", revision, app_word(app, key));
    app_run(app, &(struct app_job){.line = line, .restores = true});
}

static bool has_recorders(const struct app *app)
{
    return app->edges.go_back != NULL && app->stored == NULL;
}

const struct app_history *app_history(const struct app *app, int64_t since)
{
    return has_recorders(app) ? app->edges.history(app->edges.context, since) : NULL;
}

/* ---- Moving the cursor ---- */

const char *app_why_not_go_back(const struct view *view)
{
    return view->app->edges.go_back != NULL
               ? NULL
               : "going to a time needs a cluster, or etcdtop PATH with a data directory or a bundle";
}

static void go_to(struct app *app, struct app_moment moment)
{
    if (app->edges.go_back == NULL) return;
    if (app->is_paused) app->edges.pause(app->edges.context, false);
    app->is_paused = false;
    app->aim = moment;
    app->edges.go_back(app->edges.context, moment, app->past_step);
}

void app_go_back(struct app *app, int64_t wall)
{
    go_to(app, (struct app_moment){.wall = max_int64(wall, 1)});
}

/* The original etcd does not know when its revisions were made. */
static bool knows_only_revisions(const struct app *app)
{
    return !app->edges.has_no_present && app->stored == NULL && view_lacks_our_server(app->present);
}

void app_step_in_past(struct app *app, long steps)
{
    struct app_moment from = app->aim;
    if (!app->has_cursor || from.wall == APP_NOW) {
        bool counts_revisions = knows_only_revisions(app) || app->stored != NULL;
        from = counts_revisions ? (struct app_moment){.revision = max_int64(app->present->revision, 1)}
                                : (struct app_moment){.wall = app->model->wall};
    }

    if (from.revision == 0)
        app_go_back(app, from.wall + steps * step_length(app));
    else if (steps > 0 && from.revision + steps > app->present->revision)
        app_go_back(app, APP_NOW);
    else
        go_to(app, (struct app_moment){.revision = max_int64(from.revision + steps, 1)});
}

int64_t app_parse_revision(struct bytes text)
{
    int64_t revision = 0;
    for (size_t i = 0; i < text.size; i++) {
        if (text.data[i] == ',') continue;
        if (text.data[i] < '0' || text.data[i] > '9' || revision >= INT64_MAX / 100) return 0;
        revision = revision * 10 + (text.data[i] - '0');
    }
    return revision;
}

static void go_to_typed_moment(struct view *view, struct app *app, const char *const *answers)
{
    struct moment moment;
    int64_t now = app->present->wall + (app->edges.has_no_present ? 0 : app->present->interval);
    int64_t revision = app->edges.has_no_present ? 0 : app_parse_revision(bytes_from_string(answers[0]));
    struct error *error = moment_parse(answers[0], now, &moment);
    (void)view;

    /* A number that the cluster's revision has not reached may be a time in seconds since 1970. */
    if (revision > 0 && (error != NULL || revision <= app->present->revision)) {
        error_free(error);
        go_to(app, (struct app_moment){.revision = revision});
        return;
    }
    if (!app_succeeds(app, MODEL_WARNING, error)) return;

    if (knows_only_revisions(app))
        app_message(app, MODEL_WARNING, "this etcd keeps no times: give a revision, up to %s",
                    units_grouped(app->present->revision).text);
    else if (moment.time > now)
        app_message(app, MODEL_WARNING, "nothing is recorded after %s",
                    moment_brief(app->present->wall, 0).text);
    else
        app_go_back(app, moment.time == now
                             ? APP_NOW
                             : moment.time - (moment.is_relative ? now - app->present->wall : 0));
}

void app_ask_for_time(struct view *view, struct app *app)
{
    const char *hint = "Such as 03:12, yesterday 22:00, 10m for ten minutes ago, or a revision.";
    (void)view;
    if (app->edges.has_no_present)
        hint = "Such as 03:12, 2026-01-02 03:12:30, or 10m for ten minutes before the end.";
    if (knows_only_revisions(app))
        hint = app_format(app, "A revision, up to %s. This etcd keeps no times.",
                          units_grouped(app->present->revision).text);
    app_prompt(app, &(struct app_field){.label = "go back to", .hint = hint}, 1, go_to_typed_moment);
}

void app_draw_past(const struct app *app, struct canvas *canvas)
{
    const struct app_cursor *cursor = &app->cursor;
    struct buf text = {0};
    buf_append_string(&text, " PAST ");
    if (cursor->moment.revision != 0)
        buf_printf(&text, "rev %s ", units_grouped(cursor->revision).text);
    else
        buf_printf(&text, "%s ",
                   moment_brief(cursor->wall, app->edges.has_no_present ? 0 : app->present->wall).text);

    int width = 1 + (int)text.size;
    canvas_insert(canvas, 1, 0, width - 1);
    canvas_fill(canvas, canvas->width - 1, 0, 1, STYLE_NORMAL, " ");
    canvas_fill(canvas, 0, 0, width, STYLE_NORMAL, " ");
    canvas_text(canvas, 0, 0, STYLE_CURRENT, buf_string(&text));
    buf_deinit(&text);
}
