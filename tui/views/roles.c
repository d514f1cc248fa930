/* The roles view lists the roles, with their permissions and their users. */
#include "api/keys.h"
#include "shell/base/grant_text.h"
#include "tui/views/auth.h"
#include "tui/views/field.h"

enum shape { KEY_OR_PREFIX, RANGE, FROM_KEY };

struct roles {
    struct list list;
    enum shape shape; /* the kind of key range that the open prompt asks for */
};

enum { ROLE, USERS, MAY_READ, MAY_WRITE };

static const struct column columns[] = {
    [ROLE] = {"ROLE", COLUMN_NAME, .help = "its name; the role root may do everything"},
    [USERS] = {"USERS", COLUMN_TEXT, .help = "the users who have it"},
    [MAY_READ] = {"MAY READ", COLUMN_TEXT, .help = "the keys that its users may get and watch"},
    [MAY_WRITE] = {"MAY WRITE", COLUMN_TEXT, .help = "the keys that its users may put and delete"},
};

static struct completeness fill(struct list *list, const struct model *model)
{
    return auth_fill(list, model, ACCOUNT_ROLE);
}

static bool knows_all_users(const struct accounts *accounts)
{
    const struct account_list *users = &accounts->lists[ACCOUNT_USER];
    bool knows = users->fetch.good && users->count == users->total && !accounts->only_own;
    for (size_t i = 0; i < users->count; i++) knows &= users->items[i].user != NULL;
    return knows;
}

static void cell_users(struct cell *cell, const struct accounts *accounts, const struct account *role)
{
    const struct account_list *users = &accounts->lists[ACCOUNT_USER];
    for (size_t i = 0; i < users->count; i++)
        if (account_has_role(&users->items[i], role->name))
            cell_text(cell, STYLE_NORMAL, "%s%s", cell->text.size > 0 ? ", " : "", users->items[i].name);
    if (cell->text.size > 0) return;

    if (knows_all_users(accounts))
        cell_text(cell, STYLE_DIM, "nobody");
    else
        cell_unknown(cell);
}

static void cell(const struct list *list, const void *item, size_t column, struct cell *cell)
{
    const struct account *role = item;
    if (column == ROLE)
        cell_text(cell, STYLE_ACCENT, "%s", role->name);
    else if (column == USERS)
        cell_users(cell, auth_accounts(&list->view), role);
    else
        auth_cell_keys(list, cell, role, column == MAY_READ ? GRANT_READ : GRANT_WRITE);
}

static void describe(const struct list *list, const void *item, struct pane *pane)
{
    const struct accounts *accounts = auth_accounts(&list->view);
    const struct account_list *users = &accounts->lists[ACCOUNT_USER];
    const struct account *role = item;
    struct grants grants;
    pane_title(pane, "role %s", role->name);
    if (!accounts_grants(accounts, role, &grants, pane->arena))
        auth_describe_unknown(pane, role);
    else if (grants.count == 0)
        pane_say(pane, "keys", STYLE_DIM, "none");

    for (size_t i = 0; i < grants.count; i++) {
        const struct grant *grant = &grants.items[i];
        pane_link(pane, grant_rights_name(grant->rights), auth_place_of_keys(grant->key, grant->end), "%s",
                  grant_text_keys(grant->key, grant->end, pane->arena));
    }
    for (size_t i = 0; i < users->count; i++)
        if (account_has_role(&users->items[i], role->name))
            pane_link(pane, "user", place_in(&view_users, users->items[i].name), "%s", users->items[i].name);
}

static const struct list_type roles_list = {
    .none = "none yet: a adds one",
    LIST_COLUMNS(columns),
    .fill = fill,
    .cell = cell,
    .describe = describe,
};

/* ---- adding, deleting and assigning roles ---- */

static const char *subject_of(struct view *view)
{
    return buf_string(&((struct list *)view)->subject);
}

static void select_added(struct view *view, struct app *app, const struct app_outcome *outcome)
{
    struct view *roles = app_view(app, &view_roles);
    if (outcome->status != 0 || outcome->is_dry) return;
    list_select(roles, bytes_from_string(subject_of(roles)));
    if (app_may_ask(app, view)) app_open(app, &view_roles);
}

static void add(struct view *view, struct app *app, const char *const *answers)
{
    struct buf *subject = &((struct list *)app_view(app, &view_roles))->subject;
    const char *line = app_format(app, "role add %s", auth_word(app, answers[0]));
    (void)view;
    buf_clear(subject);
    buf_append_string(subject, answers[0]);
    app_run(app, &(struct app_job){.line = line, .is_typed = true, .then = select_added});
}

void auth_ask_for_role(struct view *view, struct app *app)
{
    (void)view;
    app_prompt(app, &(struct app_field){.label = "name of the new role"}, 1, add);
}

static bool is_root_selected(const struct view *view)
{
    return strcmp(((const struct account *)list_item(view))->name, GRANTS_ROOT) == 0;
}

/* Deletes the role. No prompt is needed here, because `role delete` asks for confirmation. */
static void run_delete(struct view *view, struct app *app)
{
    (void)app;
    list_command(view, "role delete");
}

static const char *why_not_delete(const struct view *view)
{
    bool is_needed = auth_accounts(view)->state == ACCOUNTS_ON && is_root_selected(view);
    return is_needed ? "authentication needs the role root" : auth_why_not_change(view);
}

static void give(struct view *view, struct app *app, const char *const *answers)
{
    (void)app;
    auth_grant_role(view, answers[0], subject_of(view));
}

static void run_give(struct view *view, struct app *app)
{
    const struct app_field user = {app_format(app, "user to grant %.64s to", subject_of(view)),
                                   "Tab lists the users.", .takes = WORD_USER};
    app_prompt(app, &user, 1, give);
}

/* ---- granting and revoking permissions ---- */

/* Fills `fields` with the input fields that ask for a key range of this shape, and returns their number. */
static size_t fields_of(struct view *view, enum shape shape, const char *verb, struct app_field *fields)
{
    const char *label = app_format(view->app, "%s to %s %.64s", shape == KEY_OR_PREFIX ? "keys" : "first key",
                                   verb, subject_of(view));
    ((struct roles *)view)->shape = shape;
    fields[0] = auth_keys_field(label);
    if (shape == KEY_OR_PREFIX) return 1;

    fields[0].hint = shape == RANGE ? "The range begins with this key." : "This key and all later ones.";
    if (shape == FROM_KEY) return 1;

    fields[1] = auth_keys_field("end of the range");
    fields[1].hint = "This key is the first that is not in the range.";
    return 2;
}

/* Converts the answers to the fields from fields_of into the grant's key range. Returns the number of answers
 * used. */
static size_t read_keys(struct view *view, const char *const *answers, struct grant *grant)
{
    enum shape shape = ((struct roles *)view)->shape;
    *grant = (struct grant){subject_of(view), .key = field_bytes(view->app, answers[0]), .end = KEY_OPEN_END};
    if (shape == KEY_OR_PREFIX)
        grant_text_read_keys(answers[0], &grant->key, &grant->end, app_scratch(view->app));
    if (shape == RANGE) grant->end = field_bytes(view->app, answers[1]);
    return shape == RANGE ? 2 : 1;
}

/* Parses "read", "write" or "readwrite". Returns 0 for any other text. */
static enum grant_rights rights_of(struct bytes answer)
{
    enum grant_rights rights = GRANT_READWRITE;
    while (rights > 0 && !bytes_equal(answer, bytes_from_string(grant_rights_name(rights)))) rights--;
    return rights;
}

static const char *check_rights(struct bytes answer)
{
    return rights_of(answer) != 0 ? NULL : "type read, write or readwrite";
}

static void grant(struct view *view, struct app *app, const char *const *answers)
{
    struct grant granted;
    size_t used = read_keys(view, answers, &granted);
    granted.rights = rights_of(bytes_from_string(answers[used]));
    auth_run(app, grant_text_granting(&granted, app_scratch(app)));
}

static void ask_to_grant(struct view *view, struct app *app, enum shape shape)
{
    struct app_field fields[APP_FIELDS_MAX];
    size_t count = fields_of(view, shape, "grant to", fields);
    fields[count++] = (struct app_field){.label = "read, write or readwrite",
                                         .text = BYTES_LITERAL("read"),
                                         .takes = WORD_PERMISSION,
                                         .check = check_rights};
    app_prompt(app, fields, count, grant);
}

static void run_grant(struct view *view, struct app *app)
{
    ask_to_grant(view, app, KEY_OR_PREFIX);
}

static void run_grant_range(struct view *view, struct app *app)
{
    ask_to_grant(view, app, RANGE);
}

static void run_grant_from_key(struct view *view, struct app *app)
{
    ask_to_grant(view, app, FROM_KEY);
}

static const char *why_not_grant(const struct view *view)
{
    return is_root_selected(view) ? "the role root may do everything already" : auth_why_not_change(view);
}

static void revoke_permission(struct view *view, struct app *app, const char *const *answers)
{
    struct grant revoked;
    read_keys(view, answers, &revoked);
    auth_run(app, grant_text_revoking(&revoked, app_scratch(app)));
}

/* The grant that is selected in the pane, or else the first one. */
static struct grant chosen_grant(struct view *view, struct arena *arena)
{
    struct grants grants;
    accounts_grants(auth_accounts(view), list_item(view), &grants, arena);
    for (const struct grant *each = grants.items; each < grants.items + grants.count; each++)
        if (strcmp(grant_text_keys(each->key, each->end, arena), auth_chosen_line(view)) == 0) return *each;
    return grants.items[0];
}

/* Asks which permission to revoke. The prompt is prefilled with the chosen grant, and has the fields for its
 * kind of key range. */
static void run_revoke(struct view *view, struct app *app)
{
    struct grant chosen = chosen_grant(view, app_scratch(app));
    const char *key = value_line_text(chosen.key, app_scratch(app));
    enum shape shape = key_is_open_end(chosen.end) ? FROM_KEY : RANGE;
    if (chosen.end.size == 0) {
        shape = KEY_OR_PREFIX;
        key = field_quoted(app, chosen.key); /* quoted, so a final / or * does not mean a prefix */
    } else if (shape == RANGE && key[0] != '"' && key_is_prefix_range(chosen.key, chosen.end)) {
        shape = KEY_OR_PREFIX;
        key = app_format(app, "%s*", key);
    }

    struct app_field fields[APP_FIELDS_MAX];
    size_t count = fields_of(view, shape, "revoke from", fields);
    fields[0].text = bytes_from_string(key);
    fields[1].text = field_text(app, chosen.end);
    app_prompt(app, fields, count, revoke_permission);
}

static const char *why_not_revoke(const struct view *view)
{
    const struct account *role = list_item(view);
    struct grants grants;
    if (is_root_selected(view)) return "the role root may always do everything";
    if (!accounts_grants(auth_accounts(view), role, &grants, ((const struct list *)view)->arena))
        return "its permissions are not known";
    return grants.count == 0 ? "the role has no permission" : auth_why_not_change(view);
}

enum { EDITS = AUTH_CHANGES | BINDING_ROW | BINDING_EDITS };

static const struct binding bindings[] = {
    {{'a', 'A'},
     "a A",
     "add",
     "create a new role",
     AUTH_CHANGES | BINDING_BOTTOM | BINDING_ANYWHERE,
     auth_ask_for_role,
     .why_not = auth_why_not_change},
    LIST_EDIT("choose a change to the selected role", AUTH_CHANGES | BINDING_ROW, app_offer_edits,
              .why_not = auth_why_not_change),
    LIST_DELETE("delete", "delete or remove the selected role", AUTH_CHANGES | BINDING_ROW | BINDING_MARKS,
                run_delete, .why_not = why_not_delete),
    {{'+'},
     "+",
     "grant permission",
     "grant or add a permission to read or write a key or a prefix",
     EDITS | BINDING_BOTTOM,
     run_grant,
     .why_not = why_not_grant},
    {.label = "grant range",
     .help = "grant or add a permission to read or write a range of keys",
     .flags = EDITS,
     .run = run_grant_range,
     .why_not = why_not_grant},
    {.label = "grant from key",
     .help = "grant or add a permission for a key and all later ones (from-key)",
     .flags = EDITS,
     .run = run_grant_from_key,
     .why_not = why_not_grant},
    {{'-'},
     "-",
     "revoke permission",
     "revoke or remove the permission selected in the details: a key, prefix, range or from-key",
     EDITS | BINDING_BOTTOM,
     run_revoke,
     .why_not = why_not_revoke},
    {.label = "grant to user",
     .help = "grant, give or assign the role to a user",
     .flags = EDITS,
     .run = run_give,
     .why_not = auth_why_not_change},
    AUTH_BINDINGS,
};

const struct view_type view_roles = {
    .name = "roles",
    .help = "the roles, with their permissions and users",
    .size = sizeof(struct roles),
    .legend = AUTH_LEGEND,
    VIEW_BINDINGS(bindings),
    LIST(roles_list),
    AUTH_FUNCTIONS,
};
