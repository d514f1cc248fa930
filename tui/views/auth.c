#include "tui/views/auth.h"

#include "api/keys.h"
#include "tui/views/field.h"

static struct auth *auth_of(const struct view *view)
{
    return (struct auth *)app_view(view->app, &view_users);
}

struct accounts *auth_accounts(const struct view *view)
{
    return &auth_of(view)->accounts;
}

/* ---- Rows ---- */

struct completeness auth_fill(struct list *list, const struct model *model, enum account_kind kind)
{
    static const char *const states[] = {[ACCOUNTS_NOT_KNOWN] = "authentication: not known",
                                         [ACCOUNTS_OFF] = "authentication is disabled",
                                         [ACCOUNTS_ON] = "authentication is enabled"};
    const struct accounts *accounts = auth_accounts(&list->view);
    const struct account_list *rows = &accounts->lists[kind];
    for (size_t i = 0; i < rows->count; i++)
        list_add(list, (struct row){bytes_from_string(rows->items[i].name), .item = &rows->items[i]});

    list_remark(list, "%s", states[model->access.is_limited ? ACCOUNTS_ON : accounts->state]);
    if (rows->count > 0 && list->scope.size == 0)
        list_note(list, STYLE_DIM, "Press # to check who may read or write a key.");
    if (accounts->state == ACCOUNTS_OFF)
        list_note(list, STYLE_DIM, "Every client may do everything, until E enables authentication.");
    if (accounts->only_own) list->none = "this user has none";
    return accounts_completeness(accounts, model, kind);
}

void auth_cell_roles(struct cell *cell, const struct account *user)
{
    if (user->user == NULL)
        cell_unknown(cell);
    else if (user->user->n_roles == 0)
        cell_text(cell, STYLE_DIM, "no roles");
    for (size_t i = 0; user->user != NULL && i < user->user->n_roles; i++)
        cell_text(cell, STYLE_NORMAL, "%s%s", i > 0 ? ", " : "", user->user->roles[i]);
}

void auth_cell_keys(const struct list *list, struct cell *cell, const struct account *account,
                    enum grant_rights right)
{
    struct grants grants;
    struct access keys = {0};
    if (!accounts_grants(auth_accounts(&list->view), account, &grants, list->arena)) {
        cell_unknown(cell);
        return;
    }

    grants_merge(&grants, right, &keys);
    if (keys.range_count == 0) {
        cell_text(cell, STYLE_DIM, "nothing");
    } else if (access_covers(&keys, KEY_OPEN_END, KEY_OPEN_END)) {
        cell_text(cell, STYLE_NORMAL, "everything");
    } else {
        for (size_t i = 0; i < keys.range_count; i++) {
            if (i > 0) buf_append_string(&cell->text, ", ");
            access_describe_range(keys.ranges[i], &cell->text);
        }
    }
    access_deinit(&keys);
}

struct place auth_place_of_role(const struct accounts *accounts, const char *role)
{
    return accounts_find(accounts, ACCOUNT_ROLE, role) != NULL ? place_in(&view_roles, role)
                                                               : (struct place){0};
}

/* The tree shows prefixes, so a range opens at the longest one that all of its keys have. */
struct place auth_place_of_keys(struct bytes key, struct bytes end)
{
    if (end.size == 0) return place_of_key(key);
    if (key_is_open_end(end)) return place_of_prefix(BYTES_EMPTY);
    if (key_is_prefix_range(key, end)) return place_of_prefix(key);

    size_t shared = 0;
    while (shared < key.size && shared < end.size && key.data[shared] == end.data[shared]) shared++;
    return place_of_prefix(bytes_of(key.data, shared));
}

void auth_describe_unknown(struct pane *pane, const struct account *account)
{
    if (account->fetch.asked && !account->fetch.good)
        pane_say(pane, NULL, STYLE_WARNING, "It cannot be read: %s", account->fetch.why);
    else
        pane_say(pane, NULL, STYLE_DIM, "Not all permissions have been read.");
}

/* ---- Fields and commands ---- */

struct app_field auth_keys_field(const char *label)
{
    return (struct app_field){.label = label,
                              .hint = "A key, or a prefix that ends in / or *.",
                              .takes = WORD_KEY,
                              .check = value_check_line};
}

void auth_run(struct app *app, const char *line)
{
    app_run(app, &(struct app_job){.line = line, .is_typed = true});
}

const char *auth_word(struct app *app, const char *name)
{
    return app_format(app, "%s%s", name[0] == '-' ? "-- " : "", app_word(app, bytes_from_string(name)));
}

const char *auth_chosen_line(const struct view *view)
{
    return view->pane != NULL && view->pane->at.has_focus ? pane_current(view->pane)->text : "";
}

const char *auth_why_not_change(const struct view *view)
{
    return auth_accounts(view)->only_own ? "it needs a user with the root role" : NULL;
}

/* ---- The roles of a user ---- */

static const char *role_line(struct app *app, const char *verb, const char *user, const char *role)
{
    return app_format(app, "user %s-role %s%s %s", verb, user[0] == '-' || role[0] == '-' ? "-- " : "",
                      app_word(app, bytes_from_string(user)), app_word(app, bytes_from_string(role)));
}

void auth_revoke_role(struct app *app, const char *user, const char *role)
{
    auth_run(app, role_line(app, "revoke", user, role));
}

/* Whether the account is known not to exist. */
static bool is_missing(const struct accounts *accounts, enum account_kind kind, const char *name)
{
    const struct account_list *list = &accounts->lists[kind];
    return !accounts->only_own && list->fetch.good && list->count == list->total &&
           accounts_find(accounts, kind, name) == NULL;
}

static void create_and_grant(struct view *view, struct app *app)
{
    struct auth *auth = auth_of(view);
    const char *user = buf_string(&auth->user), *role = buf_string(&auth->role);
    const char *line = role_line(app, "grant", user, role);
    if (is_missing(&auth->accounts, ACCOUNT_ROLE, role))
        line = app_format(app, "role add %s && %s", auth_word(app, role), line);
    if (is_missing(&auth->accounts, ACCOUNT_USER, user))
        line = app_format(app, "user add %s && %s", auth_word(app, user), line);
    auth_run(app, line);
}

static void offer_to_create(struct view *view, struct app *app)
{
    struct auth *auth = auth_of(view);
    const char *user = buf_string(&auth->user), *role = buf_string(&auth->role);
    /* `user add` would take what follows a colon as the password. */
    if (is_missing(&auth->accounts, ACCOUNT_USER, user) && strchr(user, ':') == NULL)
        app_ask(app, create_and_grant, "There is no user %.64s. Create it, with the role %.64s?", user, role);
    else if (is_missing(&auth->accounts, ACCOUNT_ROLE, role) &&
             !is_missing(&auth->accounts, ACCOUNT_USER, user))
        app_ask(app, create_and_grant, "There is no role %.64s. Create it, and grant it to %.64s?", role,
                user);
}

/* The accounts are read again after each command, and then tell what was missing. */
static void after_grant(struct view *view, struct app *app, const struct app_outcome *outcome)
{
    (void)app;
    if (outcome->status != 0 && !outcome->is_declined) auth_of(view)->when_read = offer_to_create;
}

void auth_grant_role(struct view *view, const char *user, const char *role)
{
    struct auth *auth = auth_of(view);
    const struct app_job job = {.line = role_line(view->app, "grant", user, role),
                                .is_typed = true,
                                .then = after_grant};
    if (!app_run(view->app, &job)) return;

    buf_clear(&auth->user);
    buf_append_string(&auth->user, user);
    buf_clear(&auth->role);
    buf_append_string(&auth->role, role);
}

/* ---- Turning authentication on and off ---- */

/* etcd 3.4 does not tell, but there a user is only of use with authentication. */
static bool is_on(const struct view *view)
{
    enum accounts_state state = auth_accounts(view)->state;
    return state == ACCOUNTS_NOT_KNOWN ? app_identity(view->app).user != NULL : state == ACCOUNTS_ON;
}

const char *auth_toggle_label(const struct view *view)
{
    return is_on(view) ? "disable" : "enable";
}

static void log_in_as_root(struct view *view, struct app *app, const struct app_outcome *outcome)
{
    (void)view;
    if (outcome->status == 0 && !outcome->is_dry) app_log_in_as(app, GRANTS_ROOT);
}

/* The server wants the user root with the role root. The commands ask for the password, and for confirmation. */
static void enable(struct view *view, struct app *app)
{
    const struct accounts *accounts = auth_accounts(view);
    const struct account *root = accounts_find(accounts, ACCOUNT_USER, GRANTS_ROOT);
    bool has_role = root != NULL && account_has_role(root, GRANTS_ROOT);
    bool adds_role = !has_role && accounts_find(accounts, ACCOUNT_ROLE, GRANTS_ROOT) == NULL;
    const char *line =
        app_format(app, "%s%s%sauth enable", root == NULL ? "user add root && " : "",
                   adds_role ? "role add root && " : "", has_role ? "" : "user grant-role root root && ");
    app_run(app, &(struct app_job){.line = line,
                                   .title = "auth enable",
                                   .is_typed = true,
                                   .done = "authentication is enabled",
                                   .asks_secret = true,
                                   .then = log_in_as_root});
}

static void toggle(struct view *view, struct app *app)
{
    const struct accounts *accounts = auth_accounts(view);
    const struct account_list *users = &accounts->lists[ACCOUNT_USER];
    bool has_all_users = users->fetch.good && users->count == users->total;
    if (is_on(view))
        auth_run(app, "auth disable");
    else if (!has_all_users)
        app_run(app, &(struct app_job){.line = "auth enable", .asks_secret = true, .then = log_in_as_root});
    else if (accounts_find(accounts, ACCOUNT_USER, GRANTS_ROOT) == NULL)
        app_ask(app, enable, "Authentication needs the user root, who may do everything. Create root now?");
    else
        enable(view, app);
}

/* Enabling depends on the accounts, which are not known yet if the menu of another view has led here. */
void auth_toggle(struct view *view, struct app *app)
{
    if (is_on(view) || accounts_are_settled(auth_accounts(view)))
        toggle(view, app);
    else
        auth_of(view)->when_read = toggle;
}

/* ---- Requests ---- */

void auth_reload(struct view *view, struct app *app)
{
    auth_of(view)->when_read = NULL;
    accounts_reload(auth_accounts(view), app_model(app));
}

void auth_tick(struct view *view, struct app *app)
{
    if (auth_of(view)->when_read == NULL) accounts_tick(auth_accounts(view), app_model(app));
}

bool auth_next_request(struct view *view, struct key_request *request)
{
    return accounts_next(auth_accounts(view), request);
}

void auth_answer(struct view *view, const struct key_answer *answer)
{
    struct auth *auth = auth_of(view);
    accounts_answer(&auth->accounts, &app_present(view->app)->access, answer);
    if (auth->when_read == NULL || !accounts_are_settled(&auth->accounts)) return;

    void (*go_on)(struct view * view, struct app * app) = auth->when_read;
    auth->when_read = NULL;
    if (app_may_ask(view->app, view)) go_on(view, view->app);
}
