/* Shows the session's user and context in the bottom line, and lets the user log in. */
#include "tui/app/app_internal.h"

#include "base/error.h"

#include <stdio.h>

void app_set_identity(struct app *app, struct app_identity identity)
{
    app->identity = identity;
    const char *user = identity.user != NULL ? identity.user : "",
               *context = identity.context != NULL ? identity.context : "";
    const char *dry = !app->is_dry ? "" : user[0] != 0 || context[0] != 0 ? " [dry run]" : "[dry run]";
    snprintf(app->badge, sizeof(app->badge), "%.20s%s%.28s%s", user, context[0] != 0 ? "@" : "", context,
             dry);
}

struct app_identity app_identity(const struct app *app)
{
    return app->identity;
}

struct error *app_read_contexts(const struct app *app, struct contexts *contexts, struct arena *arena)
{
    if (app->edges.read_contexts == NULL)
        return error_new(ERROR_INVALID, "a recording cannot change its cluster");
    return app->edges.read_contexts(contexts, arena);
}

static bool has_trouble(const struct model *model, enum model_trouble trouble)
{
    bool has = !model->key_read.good && model->key_read.trouble == trouble;
    for (size_t i = 0; i < model->member_count; i++)
        has |= model->members_up == 0 && model->members[i]->trouble == trouble;
    return has;
}

const char *app_login_advice(const struct app *app)
{
    if (app->edges.read_contexts == NULL) return NULL;
    if (has_trouble(app->model, MODEL_LOGIN_REFUSED))
        return "the user or password is not accepted: type :login to log in again";
    return has_trouble(app->model, MODEL_LOGIN) ? "this cluster wants a user: type :login to log in" : NULL;
}

void app_log_in_as(struct app *app, const char *user)
{
    const char *line = app_format(app, "\\login %s", app_word(app, bytes_from_string(user)));
    app_run(app, &(struct app_job){.line = line, .title = "login", .asks_secret = true});
}

static void log_in_as_typed(struct view *view, struct app *app, const char *const *answers)
{
    (void)view;
    app_log_in_as(app, answers[0]);
}

void app_log_in(struct view *view, struct app *app)
{
    const char *user = app->identity.user != NULL ? app->identity.user : "root";
    (void)view;
    app_prompt(app,
               &(struct app_field){.label = "log in as", .text = bytes_from_string(user), .takes = WORD_USER},
               1, log_in_as_typed);
}
