/* The users view lists the users, with their roles and the keys that those roles give access to. */
#include "shell/base/grant_text.h"
#include "tui/views/auth.h"

enum { USER, ROLES, MAY_READ, MAY_WRITE };

static const struct column columns[] = {
    [USER] = {"USER", COLUMN_NAME, .help = "the name to log in with, or that a client's certificate has"},
    [ROLES] = {"ROLES", COLUMN_TEXT, .help = "the user has the permissions of all these roles"},
    [MAY_READ] = {"MAY READ", COLUMN_TEXT, .help = "the keys that the user may get and watch"},
    [MAY_WRITE] = {"MAY WRITE", COLUMN_TEXT, .help = "the keys that the user may put and delete"},
};

static struct completeness fill(struct list *list, const struct model *model)
{
    return auth_fill(list, model, ACCOUNT_USER);
}

static void cell(const struct list *list, const void *item, size_t column, struct cell *cell)
{
    const struct account *user = item;
    if (column == USER)
        cell_text(cell, STYLE_ACCENT, "%s", user->name);
    else if (column == ROLES)
        auth_cell_roles(cell, user);
    else
        auth_cell_keys(list, cell, user, column == MAY_READ ? GRANT_READ : GRANT_WRITE);
}

static void describe(const struct list *list, const void *item, struct pane *pane)
{
    const struct accounts *accounts = auth_accounts(&list->view);
    const struct account *user = item;
    const char *present = app_identity(list->view.app).user;
    pane_title(pane, "user %s", user->name);
    if (present != NULL && strcmp(present, user->name) == 0) pane_remark(pane, "this is you");

    for (size_t i = 0; user->user != NULL && i < user->user->n_roles; i++)
        pane_link(pane, "role", auth_place_of_role(accounts, user->user->roles[i]), "%s",
                  user->user->roles[i]);
    if (user->user != NULL && user->user->n_roles == 0)
        pane_say(pane, "role", STYLE_DIM, "none, so no permissions");

    struct grants grants;
    bool is_known = accounts_grants(accounts, user, &grants, pane->arena);
    for (size_t i = 0; i < grants.count; i++) {
        const struct grant *grant = &grants.items[i];
        pane_link(pane, grant_rights_name(grant->rights), auth_place_of_keys(grant->key, grant->end),
                  "%s, as %s", grant_text_keys(grant->key, grant->end, pane->arena), grant->role);
    }
    if (!is_known) auth_describe_unknown(pane, user);
}

static const struct list_type users_list = {
    .none = "none yet: a adds one",
    LIST_COLUMNS(columns),
    .fill = fill,
    .cell = cell,
    .describe = describe,
};

/* ---- key bindings ---- */

static const char *subject_of(struct view *view)
{
    return buf_string(&((struct list *)view)->subject);
}

static void select_added(struct view *view, struct app *app, const struct app_outcome *outcome)
{
    (void)app;
    if (outcome->status == 0 && !outcome->is_dry) list_select(view, bytes_from_string(subject_of(view)));
}

static void add(struct view *view, const char *command, const char *typed, struct bytes name)
{
    struct buf *subject = &((struct list *)view)->subject;
    const char *line = app_format(view->app, "%s %s", command, auth_word(view->app, typed));
    buf_clear(subject);
    buf_append_bytes(subject, name);
    app_run(view->app, &(struct app_job){.line = line, .is_typed = true, .then = select_added});
}

/* Runs `user add`, which asks for the password unless the user has typed NAME:PASSWORD. */
static void add_with_password(struct view *view, struct app *app, const char *const *answers)
{
    (void)app;
    add(view, "user add", answers[0], bytes_of(answers[0], strcspn(answers[0], ":")));
}

static void add_without_password(struct view *view, struct app *app, const char *const *answers)
{
    (void)app;
    add(view, "user add --no-password", answers[0], bytes_from_string(answers[0]));
}

static void run_add(struct view *view, struct app *app)
{
    (void)view;
    app_prompt(app, &(struct app_field){.label = "name of the new user"}, 1, add_with_password);
}

static void run_add_without_password(struct view *view, struct app *app)
{
    static const struct app_field name = {.label = "name of the new user",
                                          .hint = "The common name (CN) in the client's certificate."};
    (void)view;
    app_prompt(app, &name, 1, add_without_password);
}

/* Deletes the user. No prompt is needed here, because `user delete` asks for confirmation. */
static void run_delete(struct view *view, struct app *app)
{
    (void)app;
    list_command(view, "user delete");
}

static const char *why_not_delete(const struct view *view)
{
    const struct account *user = list_item(view);
    bool is_needed = auth_accounts(view)->state == ACCOUNTS_ON && strcmp(user->name, GRANTS_ROOT) == 0;
    return is_needed ? "authentication needs the user root" : auth_why_not_change(view);
}

static void run_password(struct view *view, struct app *app)
{
    auth_run(app, app_format(app, "user passwd %s", auth_word(app, subject_of(view))));
}

static void grant(struct view *view, struct app *app, const char *const *answers)
{
    (void)app;
    auth_grant_role(view, subject_of(view), answers[0]);
}

static void revoke_role(struct view *view, struct app *app, const char *const *answers)
{
    auth_revoke_role(app, subject_of(view), answers[0]);
}

static void run_grant(struct view *view, struct app *app)
{
    const struct app_field role = {app_format(app, "role to grant to %.64s", subject_of(view)),
                                   "Tab lists the roles.", .takes = WORD_ROLE};
    app_prompt(app, &role, 1, grant);
}

static void run_revoke(struct view *view, struct app *app)
{
    const struct account *user = list_item(view);
    const char *chosen = auth_chosen_line(view);
    const struct app_field role = {app_format(app, "role to revoke from %.64s", user->name),
                                   "Tab lists the roles.",
                                   bytes_from_string(account_has_role(user, chosen) ? chosen
                                                                                    : user->user->roles[0]),
                                   .takes = WORD_ROLE};
    app_prompt(app, &role, 1, revoke_role);
}

static const char *why_not_revoke(const struct view *view)
{
    const struct account *user = list_item(view);
    if (user->user == NULL) return "the user's roles are not known";
    return user->user->n_roles == 0 ? "the user has no role" : auth_why_not_change(view);
}

static void run_log_in(struct view *view, struct app *app)
{
    app_log_in_as(app, subject_of(view));
}

static const char *why_not_log_in(const struct view *view)
{
    if (!app_accepts_commands(view->app)) return "there is no cluster to log in to";
    return auth_accounts(view)->state == ACCOUNTS_OFF ? "authentication is disabled" : NULL;
}

enum { EDITS = AUTH_CHANGES | BINDING_ROW | BINDING_EDITS | BINDING_BOTTOM };

static const struct binding bindings[] = {
    LIST_ADD("create a new user; asks for name and password", AUTH_CHANGES, run_add,
             .why_not = auth_why_not_change),
    LIST_EDIT("choose a change to the selected user", AUTH_CHANGES | BINDING_ROW, app_offer_edits,
              .why_not = auth_why_not_change),
    LIST_DELETE("delete", "delete or remove the selected user", AUTH_CHANGES | BINDING_ROW | BINDING_MARKS,
                run_delete, .why_not = why_not_delete),
    AUTH_BINDINGS,
    {{'+'},
     "+",
     "grant role",
     "grant, give or assign a role to the user",
     EDITS,
     run_grant,
     .why_not = auth_why_not_change},
    {{'-'},
     "-",
     "revoke role",
     "revoke or remove a role from the user",
     EDITS,
     run_revoke,
     .why_not = why_not_revoke},
    {{'P'},
     "P",
     "password",
     "change the user's password (passwd)",
     EDITS,
     run_password,
     .why_not = auth_why_not_change},
    {{'~'},
     "~",
     "log in",
     "log in as this user",
     BINDING_BOTTOM | BINDING_ROW,
     run_log_in,
     .why_not = why_not_log_in},
    {{'A'},
     "A",
     "add role",
     "create a new role",
     AUTH_CHANGES | BINDING_BOTTOM | BINDING_ANYWHERE,
     auth_ask_for_role,
     .why_not = auth_why_not_change},
    {{INPUT_NONE},
     NULL,
     "add, no password",
     "create a new user with no password, for a client certificate",
     AUTH_CHANGES | BINDING_ANYWHERE,
     run_add_without_password,
     .why_not = auth_why_not_change},
};

static void deinit(struct view *view)
{
    struct auth *auth = (struct auth *)view;
    accounts_deinit(&auth->accounts);
    buf_deinit(&auth->user);
    buf_deinit(&auth->role);
}

const struct view_type view_users = {
    .name = "users",
    .help = "the users, and what they may read and write",
    .size = sizeof(struct auth),
    .legend = AUTH_LEGEND,
    VIEW_BINDINGS(bindings),
    LIST(users_list),
    AUTH_FUNCTIONS,
    .deinit = deinit,
};
