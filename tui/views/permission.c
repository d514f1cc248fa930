/* The access view shows which users may read and write a key or a prefix, through which grant, and what
 * command would allow it. The view's scope is that key or prefix, as typed into auth_keys_field. */
#include "shell/base/grant_text.h"
#include "tui/views/auth.h"

struct permission {
    struct list list;
    struct bytes key, end; /* the key range that the scope names; set by `fill` */
};

enum { USER, ROLES, READ, WRITE };

static const struct column columns[] = {
    [USER] = {"USER", COLUMN_NAME, .help = "the user's name"},
    [ROLES] = {"ROLES", COLUMN_TEXT, .help = "the user has the permissions of all these roles"},
    [READ] = {"MAY READ", COLUMN_TEXT, .help = "whether the user may get and watch it; partly: not all keys"},
    [WRITE] = {"MAY WRITE", COLUMN_TEXT, .help = "whether the user may put and delete it"},
};

static const char *scope_of(const struct list *list)
{
    return list->scope.size > 0 ? arena_string(list->arena, buf_bytes(&list->scope)) : "*";
}

static struct completeness fill(struct list *list, const struct model *model)
{
    struct permission *own = (struct permission *)list;
    grant_text_read_keys(scope_of(list), &own->key, &own->end, list->arena);
    list->title = arena_printf(list->arena, "who may use %s", scope_of(list));
    return auth_fill(list, model, ACCOUNT_USER);
}

/* Checks whether a user or role has `right` on the view's key range, and sets *answer. Returns false if the
 * answer is not known. */
static bool check(const struct list *list, const struct account *account, enum grant_rights right,
                  struct grant_answer *answer)
{
    const struct permission *own = (const struct permission *)list;
    struct grants grants;
    bool is_known = accounts_grants(auth_accounts(&list->view), account, &grants, list->arena);
    *answer = grants_check(&grants, right, own->key, own->end, list->arena);
    return is_known || answer->is_allowed;
}

static void cell(const struct list *list, const void *item, size_t column, struct cell *cell)
{
    const struct account *user = item;
    struct grant_answer answer;
    if (column == USER)
        cell_text(cell, STYLE_ACCENT, "%s", user->name);
    else if (column == ROLES)
        auth_cell_roles(cell, user);
    else if (!check(list, user, column == READ ? GRANT_READ : GRANT_WRITE, &answer))
        cell_unknown(cell);
    else if (answer.is_allowed)
        cell_text(cell, STYLE_GOOD, "yes");
    else
        cell_text(cell, STYLE_DIM, answer.giving.count > 0 ? "partly" : "no");
}

static void describe_grants(const struct list *list, struct pane *pane, const struct grants *grants,
                            const char *may)
{
    for (size_t i = 0; i < grants->count; i++) {
        const struct grant *grant = &grants->items[i];
        pane_link(pane, i == 0 ? "because" : "", auth_place_of_role(auth_accounts(&list->view), grant->role),
                  "the role %s %s %s %s", grant->role, may,
                  grant->rights == GRANT_READWRITE ? "read and write" : grant_rights_name(grant->rights),
                  grant_text_keys(grant->key, grant->end, pane->arena));
    }
}

static void describe_remedy(const struct list *list, struct pane *pane, const struct account *user,
                            struct grant missing)
{
    const struct accounts *accounts = auth_accounts(&list->view);
    const struct account_list *users = &accounts->lists[ACCOUNT_USER];
    const char *line = grant_text_remedy(user->name, missing, pane->arena);
    if (accounts->only_own)
        pane_say(pane, "root can run", STYLE_NORMAL, "%s", line);
    else
        pane_command(pane, "to allow it", line);

    size_t others = 0;
    for (size_t i = 0; missing.role != NULL && i < users->count; i++)
        others += &users->items[i] != user && account_has_role(&users->items[i], missing.role);
    if (others > 0)
        pane_say(pane, "", STYLE_WARNING, "That also allows it to %zu other user%s with this role.", others,
                 others == 1 ? "" : "s");
}

static void describe_right(const struct list *list, struct pane *pane, const struct account *user,
                           enum grant_rights right, const struct grant_answer *answer)
{
    const char *name = grant_rights_name(right);
    if (answer->is_allowed) {
        pane_say(pane, name, STYLE_GOOD, "yes");
        describe_grants(list, pane, &answer->giving, "may");
        return;
    }

    pane_say(pane, name, STYLE_WARNING, answer->giving.count > 0 ? "no, only some of these keys" : "no");
    describe_remedy(list, pane, user, answer->missing);
    describe_grants(list, pane, &answer->giving, "may only");
    describe_grants(list, pane, &answer->others, "may only");
}

static void describe(const struct list *list, const void *item, struct pane *pane)
{
    const struct permission *own = (const struct permission *)list;
    const struct account *user = item;
    struct grant_answer write, read;
    pane_title(pane, "may %s write or read %s?", user->name, scope_of(list));
    if (check(list, user, GRANT_WRITE, &write) && check(list, user, GRANT_READ, &read)) {
        describe_right(list, pane, user, GRANT_WRITE, &write);
        describe_right(list, pane, user, GRANT_READ, &read);
    } else {
        auth_describe_unknown(pane, user);
    }
    pane_link(pane, "user", place_in(&view_users, user->name), "%s", user->name);
    pane_link(pane, own->end.size == 0 ? "key" : "keys", auth_place_of_keys(own->key, own->end), "%s",
              grant_text_keys(own->key, own->end, pane->arena));
}

static const struct list_type permission_list = {
    .none = "there are no users",
    LIST_COLUMNS(columns),
    .fill = fill,
    .cell = cell,
    .describe = describe,
};

/* Opens the access view for the typed key, and keeps the selected user selected there. */
static void open_for_key(struct view *view, struct app *app, const char *const *answers)
{
    struct place place = {&view_permission, .scope = bytes_from_string(answers[0])};
    if (view->type != &view_roles) place.id = list_where(view).id;
    app_follow(app, place);
}

void auth_ask_for_key(struct view *view, struct app *app)
{
    const struct app_field keys = auth_keys_field("who may read or write the key");
    (void)view;
    app_prompt(app, &keys, 1, open_for_key);
}

static const struct binding bindings[] = {
    {{'#'}, "#", "check access", "check the access to another key", BINDING_BOTTOM, .run = auth_ask_for_key},
};

const struct view_type view_permission = {
    .name = "access",
    .is_unlisted = true,
    .parent = &view_users,
    .help = "who may read and write a key",
    .size = sizeof(struct permission),
    VIEW_BINDINGS(bindings),
    LIST(permission_list),
    AUTH_FUNCTIONS,
};
