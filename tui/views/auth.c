/* Users, roles and their permissions. They are requested when the view is opened, after a command, and
 * every few refreshes. A user who may not list them sees their own roles. */
#include "api/keys.h"
#include "api/message.h"
#include "base/memory.h"
#include "base/text.h"
#include "tools/triage/units.h"
#include "tui/app/sheet.h"
#include "tui/data/fetch_status.h"
#include "tui/views/field.h"
#include "tui/views/panels.h"

#include <stdio.h>
#include <stdlib.h>

enum { NAMES_MAX = 256, TICKS_BETWEEN = 10 };

enum list { LIST_USERS, LIST_ROLES, LISTS };

/* A user with its roles, or a role with its permissions, one per line. */
struct entry {
    char *name;
    bool asked;
    struct model_fetch fetch;
    struct buf text;
    struct buf first; /* role or permission, as it is typed to revoke it */
};

struct auth {
    struct sheet sheet;
    bool status_asked, lists_asked[LISTS];
    struct model_fetch lists[LISTS];
    uint64_t access_generation; /* when the lists were last asked for */
    bool only_own;              /* the lists have just the present user and their roles */
    bool known, enabled;
    struct entry entries[LISTS][NAMES_MAX];
    size_t counts[LISTS], totals[LISTS];
    size_t ticks;
    struct panel pane;
    /* The user or role that a prompt is about, or that is selected once it is listed. */
    char *subject;
    enum list subject_list;
    bool awaits_subject;
};

static struct auth *auth_of(struct view *view)
{
    return (struct auth *)view;
}

static void forget_list(struct auth *auth, enum list list)
{
    for (size_t i = 0; i < auth->counts[list]; i++) {
        free(auth->entries[list][i].name);
        buf_deinit(&auth->entries[list][i].text);
        buf_deinit(&auth->entries[list][i].first);
    }
    auth->counts[list] = 0;
}

/* ---- asking ---- */

static void ask_anew(struct auth *auth)
{
    auth->ticks = 0;
    auth->status_asked = auth->lists_asked[LIST_USERS] = auth->lists_asked[LIST_ROLES] = false;
}

static void enter(struct view *view, struct app *app)
{
    auth_of(view)->access_generation = app_model(app)->access.generation;
    ask_anew(auth_of(view));
}

static void tick(struct view *view, struct app *app)
{
    struct auth *auth = auth_of(view);
    if (++auth->ticks >= TICKS_BETWEEN || auth->access_generation != app_model(app)->access.generation)
        enter(view, app);
}

static bool next_request(struct view *view, struct key_request *request)
{
    static const enum key_request_kind lists[LISTS] = {KEY_REQUEST_USERS, KEY_REQUEST_ROLES};
    static const enum key_request_kind items[LISTS] = {KEY_REQUEST_USER, KEY_REQUEST_ROLE};
    struct auth *auth = auth_of(view);
    if (!auth->status_asked) {
        auth->status_asked = true;
        *request = (struct key_request){.kind = KEY_REQUEST_AUTH};
        return true;
    }
    for (size_t list = 0; list < LISTS; list++) {
        if (!auth->lists_asked[list]) {
            auth->lists_asked[list] = true;
            *request = (struct key_request){.kind = lists[list]};
            return true;
        }
        for (size_t i = 0; i < auth->counts[list]; i++) {
            struct entry *entry = &auth->entries[list][i];
            if (entry->asked) continue;
            entry->asked = true;
            *request = (struct key_request){.kind = items[list], .key = bytes_from_string(entry->name)};
            return true;
        }
    }
    return false;
}

/* ---- answers ---- */

/* If the names are the same, their texts stay until the new ones have come. */
static void take_names(struct auth *auth, enum list list, char *const *names, size_t count)
{
    bool is_same = count == auth->totals[list];
    for (size_t i = 0; is_same && i < auth->counts[list]; i++) {
        is_same = strcmp(auth->entries[list][i].name, names[i]) == 0;
        auth->entries[list][i].asked = false;
    }
    if (is_same) return;

    forget_list(auth, list);
    auth->totals[list] = count;
    for (size_t i = 0; i < count && i < NAMES_MAX; i++)
        auth->entries[list][auth->counts[list]++] = (struct entry){.name = mem_strdup(names[i])};
}

static struct entry *emptied(struct auth *auth, enum list list, struct bytes name)
{
    for (size_t i = 0; i < auth->counts[list]; i++) {
        if (!bytes_equal(name, bytes_from_string(auth->entries[list][i].name))) continue;
        buf_clear(&auth->entries[list][i].text);
        buf_clear(&auth->entries[list][i].first);
        return &auth->entries[list][i];
    }
    return NULL;
}

static void say_permission(struct buf *out, const Authpb__Permission *permission)
{
    static const char *const kinds[] = {"read", "write", "read, write"};
    struct bytes key = message_bytes(permission->key), end = message_bytes(permission->range_end);
    unsigned kind = (unsigned)permission->permtype;
    buf_printf(out, "%-12s", kind < 3 ? kinds[kind] : "?");
    if (key_is_open_end(end) && (key.size == 0 || bytes_equal(key, BYTES_LITERAL("\0")))) {
        buf_append_string(out, "all keys\n");
        return;
    }
    if (key_is_open_end(end))
        buf_append_string(out, "from ");
    else if (key_is_prefix_range(key, end))
        buf_append_string(out, "prefix ");
    text_go_quote(out, key);
    if (end.size > 0 && !key_is_open_end(end) && !key_is_prefix_range(key, end)) {
        buf_append_string(out, " up to ");
        text_go_quote(out, end);
    }
    buf_append_byte(out, '\n');
}

static void take_user(struct entry *entry, const Etcdserverpb__AuthUserGetResponse *user)
{
    for (size_t i = 0; i < user->n_roles; i++) buf_printf(&entry->text, "%s\n", user->roles[i]);
    if (user->n_roles == 0) buf_append_string(&entry->text, "no roles, so no permissions\n");
    if (user->n_roles > 0) buf_append_string(&entry->first, user->roles[0]);
}

static void take_role(struct entry *entry, const Etcdserverpb__AuthRoleGetResponse *role)
{
    for (size_t i = 0; i < role->n_perm; i++) say_permission(&entry->text, role->perm[i]);
    if (role->n_perm == 0) {
        buf_append_string(&entry->text, strcmp(entry->name, "root") == 0 ? "everything\n" : "nothing\n");
        return;
    }
    struct bytes key = message_bytes(role->perm[0]->key);
    if (role->perm[0]->range_end.len == 0)
        text_go_quote(&entry->first, key);
    else if (key_is_prefix_range(key, message_bytes(role->perm[0]->range_end)))
        buf_printf(&entry->first, "%.*s*", (int)key.size, (const char *)key.data);
}

static void take_users(struct auth *auth, const struct key_answer *answer)
{
    const Etcdserverpb__AuthUserListResponse *users = (const void *)answer->message;
    const struct access *access = &app_present(auth->sheet.view.app)->access;
    fetch_status_record(&auth->lists[LIST_USERS], answer);
    if (users == NULL && !answer->is_refused) return;

    bool only_own = users == NULL && access->user != NULL && !access_needs_login(access);
    if (only_own != auth->only_own) {
        take_names(auth, LIST_ROLES, NULL, 0);
        auth->lists[LIST_ROLES] = (struct model_fetch){0};
        auth->lists_asked[LIST_ROLES] = only_own;
    }
    auth->only_own = only_own;

    if (only_own) {
        char *name = (char *)(uintptr_t)access->user;
        fetch_status_record(&auth->lists[LIST_USERS], &(struct key_answer){.now = answer->now});
        take_names(auth, LIST_USERS, &name, 1);
    } else {
        take_names(auth, LIST_USERS, users != NULL ? users->users : NULL, users != NULL ? users->n_users : 0);
    }
}

/* From the list of all roles, or from the present user's own entry. */
static void take_roles(struct auth *auth, const struct key_answer *answer)
{
    const Etcdserverpb__AuthRoleListResponse *all = (const void *)answer->message;
    const Etcdserverpb__AuthUserGetResponse *own = (const void *)answer->message;
    fetch_status_record(&auth->lists[LIST_ROLES], answer);
    if (answer->is_refused) take_names(auth, LIST_ROLES, NULL, 0);
    if (answer->error != NULL) return;
    take_names(auth, LIST_ROLES, auth->only_own ? own->roles : all->roles,
               auth->only_own ? own->n_roles : all->n_roles);
}

static void take_entry(struct auth *auth, enum list list, const struct key_answer *answer)
{
    struct entry *entry = emptied(auth, list, answer->name);
    if (entry == NULL) return;
    fetch_status_record(&entry->fetch, answer);
    if (answer->error != NULL)
        buf_printf(&entry->text, "? %s\n", answer->error);
    else if (list == LIST_USERS)
        take_user(entry, (const void *)answer->message);
    else
        take_role(entry, (const void *)answer->message);
    if (list == LIST_USERS && auth->only_own) take_roles(auth, answer);
}

static void answer(struct view *view, const struct key_answer *answer)
{
    struct auth *auth = auth_of(view);
    if (answer->kind == KEY_REQUEST_AUTH) {
        const Etcdserverpb__AuthStatusResponse *status = (const void *)answer->message;
        auth->known = status != NULL; /* etcd 3.4 cannot be asked, but its lists can be read */
        auth->enabled = status != NULL && status->enabled;
    }
    if (answer->kind == KEY_REQUEST_USERS) take_users(auth, answer);
    if (answer->kind == KEY_REQUEST_ROLES && !auth->only_own) take_roles(auth, answer);
    if (answer->kind == KEY_REQUEST_USER) take_entry(auth, LIST_USERS, answer);
    if (answer->kind == KEY_REQUEST_ROLE) take_entry(auth, LIST_ROLES, answer);
}

/* ---- the page ---- */

static struct completeness completeness_of_names(const struct auth *auth, const struct model *model,
                                                 enum list list)
{
    static const char *const names[LISTS] = {"the users", "the roles"};
    static const char *const commands[LISTS] = {":user list shows all", ":role list shows all"};
    struct completeness fetched =
        fetch_status_replicated(model, fetch_status_of(model, &auth->lists[list], names[list]));
    if (fetched.state != COMPLETENESS_COMPLETE) return fetched;
    if (auth->totals[list] > NAMES_MAX)
        return completeness_stopped(commands[list], "only the first %d of %s", NAMES_MAX, names[list]);
    return auth->only_own
               ? completeness_within("only a user with the root role may see the other users and roles")
               : fetched;
}

static struct completeness completeness(const struct view *view, const struct model *model)
{
    const struct auth *auth = (const struct auth *)view;
    struct completeness all = completeness_worse(completeness_of_names(auth, model, LIST_USERS),
                                                 completeness_of_names(auth, model, LIST_ROLES));
    for (size_t list = 0; list < LISTS; list++)
        for (size_t i = 0; i < auth->counts[list] && all.state == COMPLETENESS_COMPLETE; i++)
            all = completeness_worse(all, fetch_status_of(model, &auth->entries[list][i].fetch,
                                                          "the permissions"));
    return all;
}

/* The first line of the text stands beside the name, the others below it. */
static void write_entry(struct page *page, const struct entry *entry)
{
    struct bytes text = entry->fetch.asked ? buf_bytes(&entry->text) : BYTES_LITERAL("?");
    int y = page_row(page, NULL);
    struct bytes first = bytes_split(&text, '\n');
    if (y >= 0) {
        canvas_middle(page->canvas, 2, y, SHEET_LABEL - 1, STYLE_ACCENT, bytes_from_string(entry->name));
        canvas_put(page->canvas, 2 + SHEET_LABEL, y, page->width - SHEET_LABEL - 2, STYLE_NORMAL, first);
    }
    page_lines(page, SHEET_LABEL, text);
}

static void write_page(const struct sheet *sheet, struct page *page, const struct model *model)
{
    static const char *const titles[LISTS] = {"users", "roles"};
    static const char *const if_empty[LISTS] = {"none yet: a adds one", "none yet: A adds one"};
    const struct auth *auth = (const struct auth *)sheet;
    for (size_t list = 0; list < LISTS; list++) {
        size_t before = page->row_count;
        page_heading(page, titles[list]);
        for (size_t i = 0; i < auth->counts[list]; i++)
            if (sheet_passes(sheet, auth->entries[list][i].name)) write_entry(page, &auth->entries[list][i]);
        if (page->row_count == before)
            page_empty(page, sheet, completeness_of_names(auth, model, (enum list)list),
                       auth->only_own ? "this user has none" : if_empty[list]);
        if (auth->totals[list] > NAMES_MAX)
            page_note(page, STYLE_DIM, "and %zu more", auth->totals[list] - NAMES_MAX);
    }
}

static void headline(const struct sheet *sheet, const struct model *model, struct buf *out)
{
    const struct auth *auth = (const struct auth *)sheet;
    if (model->access.is_limited || auth->only_own)
        buf_append_string(out, "authentication is enabled");
    else if (auth->known)
        buf_printf(out, "authentication is %s", auth->enabled ? "enabled" : "disabled");
    else
        buf_append_string(out, "authentication: not known");
}

/* NULL: there is no row. */
static const struct entry *selected_entry(const struct auth *auth, enum list *list)
{
    size_t row = 0;
    for (*list = LIST_USERS; *list < LISTS; ++*list)
        for (size_t i = 0; i < auth->counts[*list]; i++)
            if (sheet_passes(&auth->sheet, auth->entries[*list][i].name) && row++ == auth->sheet.selected)
                return &auth->entries[*list][i];
    return NULL;
}

static bool has_role(const struct entry *user, const char *role)
{
    for (struct bytes rest = buf_bytes(&user->text); rest.size > 0;)
        if (bytes_equal(bytes_split(&rest, '\n'), bytes_from_string(role))) return true;
    return false;
}

static void select_subject(struct auth *auth)
{
    for (size_t i = 0; i < auth->counts[auth->subject_list]; i++) {
        if (strcmp(auth->entries[auth->subject_list][i].name, auth->subject) != 0) continue;
        view_set_filter(&auth->sheet.view, "");
        auth->sheet.selected = i + (auth->subject_list == LIST_ROLES ? auth->counts[LIST_USERS] : 0);
        auth->awaits_subject = false;
    }
}

static void layout(struct view *view, const struct model *model, int width, int height)
{
    if (auth_of(view)->awaits_subject) select_subject(auth_of(view));
    auth_of(view)->pane = panel_layout_sheet(view, model, width, height);
}

/* The pane has what a user's roles permit, or the users of a role. */
static void draw(const struct view *view, const struct model *model, struct canvas *canvas)
{
    const struct auth *auth = (const struct auth *)view;
    enum list list;
    const struct entry *selected = selected_entry(auth, &list);
    sheet_draw(view, model, canvas);
    struct buf title = {0}, text = {0};
    if (selected != NULL && list == LIST_USERS && has_role(selected, "root"))
        buf_append_string(&text, "everything, as root\n");
    enum list other = list == LIST_USERS ? LIST_ROLES : LIST_USERS;
    for (size_t i = 0; selected != NULL && i < auth->counts[other]; i++) {
        const struct entry *entry = &auth->entries[other][i];
        if (list == LIST_USERS && has_role(selected, entry->name))
            buf_append_bytes(&text, buf_bytes(&entry->text));
        if (list == LIST_ROLES && has_role(entry, selected->name)) buf_printf(&text, "%s\n", entry->name);
    }

    struct panel pane = auth->pane;
    if (selected != NULL && pane.height > 0) {
        buf_printf(&title, "%s %s", list == LIST_USERS ? "permissions of" : "users with the role",
                   selected->name);
        struct completeness all = completeness(view, model);
        struct panel inside = panel_inside(pane);
        panel_draw_lines(canvas, pane, buf_string(&title), buf_bytes(&text), 0);
        if (text.size == 0 && inside.height > 0)
            view_draw_empty(canvas, inside.x, inside.y, inside.width, &all, "none");
    }
    buf_deinit(&title);
    buf_deinit(&text);
}

/* ---- keys ---- */

static void run_on(struct app *app, const char *command, const char *name)
{
    app_command(app, app_format(app, "%s -- %s", command, field_word(app, name)));
}

static void set_subject(struct auth *auth, enum list list, const char *name, bool is_awaited)
{
    free(auth->subject);
    auth->subject = mem_strdup(name);
    auth->subject_list = list;
    auth->awaits_subject = is_awaited;
}

/* Commands that remove something ask for confirmation themselves. */
static void run_delete(struct view *view, struct app *app)
{
    enum list list;
    const struct entry *entry = selected_entry(auth_of(view), &list);
    if (entry != NULL) run_on(app, list == LIST_USERS ? "user delete" : "role delete", entry->name);
}

static void run_copy(struct view *view, struct app *app)
{
    enum list list;
    const struct entry *entry = selected_entry(auth_of(view), &list);
    if (entry != NULL) app_copy(app, bytes_from_string(entry->name), "%s", entry->name);
}

/* The command asks for the password. */
static void add_user(struct view *view, struct app *app, const char *const *answers)
{
    set_subject(auth_of(view), LIST_USERS, answers[0], true);
    run_on(app, "user add", answers[0]);
}

static void add_role(struct view *view, struct app *app, const char *const *answers)
{
    set_subject(auth_of(view), LIST_ROLES, answers[0], true);
    run_on(app, "role add", answers[0]);
}

static void run_add_user(struct view *view, struct app *app)
{
    (void)view;
    app_prompt(app, &(struct app_field){.label = "name of the new user"}, 1, add_user);
}

static void run_add_role(struct view *view, struct app *app)
{
    (void)view;
    app_prompt(app, &(struct app_field){.label = "name of the new role"}, 1, add_role);
}

#define KEYS_HINT "A key, or a prefix that ends in / or *. For a range, use :role."

/* Runs `user VERB-role`, or `role VERB-permission` for the keys that were typed. */
static void change_rights(struct auth *auth, struct app *app, const char *verb, const char *typed,
                          const char *permission)
{
    const char *subject = field_word(app, auth->subject);
    char last = typed[strlen(typed) - 1];
    struct bytes key = auth->subject_list == LIST_ROLES ? field_bytes(app, typed) : BYTES_EMPTY;
    if (auth->subject_list == LIST_USERS)
        app_command(app, app_format(app, "user %s-role -- %s %s", verb, subject, field_word(app, typed)));
    else
        app_command(app, app_format(app, "role %s-permission%s -- %s %s %s", verb,
                                    last == '/' || last == '*' ? " --prefix" : "", subject, permission,
                                    field_quoted(app, bytes_of(key.data, key.size - (last == '*')))));
}

static void grant(struct view *view, struct app *app, const char *const *answers)
{
    change_rights(auth_of(view), app, "grant", answers[0], answers[1]);
}

static void take_away(struct view *view, struct app *app, const char *const *answers)
{
    change_rights(auth_of(view), app, "revoke", answers[0], "");
}

static const char *check_permission(struct bytes answer)
{
    bool is_known = bytes_equal(answer, BYTES_LITERAL("read")) ||
                    bytes_equal(answer, BYTES_LITERAL("write")) ||
                    bytes_equal(answer, BYTES_LITERAL("readwrite"));
    return is_known ? NULL : "type read, write or readwrite";
}

static void ask_for_rights(struct auth *auth, struct app *app, bool grants)
{
    enum list list;
    const struct entry *entry = selected_entry(auth, &list);
    if (entry == NULL) return;
    const char *label = app_format(app, "%s to %s %.64s", list == LIST_USERS ? "role" : "keys",
                                   grants ? "grant to" : "revoke from", entry->name);
    struct app_field fields[] = {
        {.label = label, .hint = KEYS_HINT, .takes = WORD_KEY, .check = value_check_line},
        {.label = "read, write or readwrite",
         .text = BYTES_LITERAL("read"),
         .takes = WORD_PERMISSION,
         .check = check_permission}};
    if (list == LIST_USERS)
        fields[0] = (struct app_field){.label = label, .hint = "Tab lists the roles.", .takes = WORD_ROLE};
    if (!grants) fields[0].text = buf_bytes(&entry->first);
    set_subject(auth, list, entry->name, false);
    app_prompt(app, fields, grants && list == LIST_ROLES ? 2 : 1, grants ? grant : take_away);
}

static void run_grant(struct view *view, struct app *app)
{
    ask_for_rights(auth_of(view), app, true);
}

static void run_revoke(struct view *view, struct app *app)
{
    ask_for_rights(auth_of(view), app, false);
}

static void run_password(struct view *view, struct app *app)
{
    enum list list;
    const struct entry *entry = selected_entry(auth_of(view), &list);
    if (entry != NULL && list == LIST_USERS) run_on(app, "user passwd", entry->name);
}

static void run_toggle(struct view *view, struct app *app)
{
    if (!auth_of(view)->known)
        app_message(app, MODEL_NOTE, "the top line shows whether authentication is enabled; E changes that");
    else if (auth_of(view)->enabled)
        app_command(app, "auth disable");
    else
        app_run(app, &(struct app_job){.line = "auth enable",
                                       .done = "authentication is enabled: type :login to log in"});
}

static void run_log_in(struct view *view, struct app *app)
{
    enum list list;
    const struct entry *entry = selected_entry(auth_of(view), &list);
    if (entry != NULL && list == LIST_USERS && auth_of(view)->enabled) app_log_in_as(app, entry->name);
}

static const char *hint(const struct view *view, const struct model *model, const struct binding *binding)
{
    const struct auth *auth = (const struct auth *)view;
    (void)model;
    if (binding->run == run_toggle) return !auth->known ? NULL : auth->enabled ? "disable" : "enable";
    enum list list;
    bool has_row = selected_entry(auth, &list) != NULL;
    if (binding->run == run_password) return has_row && list == LIST_USERS ? binding->label : NULL;
    if (binding->run == run_log_in) return has_row && list == LIST_USERS && auth->enabled ? "log in" : NULL;
    bool needs_row = binding->flags != 0 && (binding->flags & BINDING_ANYWHERE) == 0;
    return needs_row && !has_row ? NULL : binding->label;
}

static const struct binding bindings[] = {
    LIST_ADD("create a new user; asks for name and password", BINDING_CHANGES | BINDING_ROOT, run_add_user),
    LIST_EDIT("grant or revoke a role or a permission, or change a password", BINDING_CHANGES | BINDING_ROOT,
              app_offer_edits),
    LIST_DELETE("delete", "delete the selected user or role", BINDING_CHANGES | BINDING_ROOT, run_delete),
    LIST_COPY("copy its name", run_copy),
    {{'A'},
     "A",
     "add role",
     "create a new role",
     BINDING_BOTTOM | BINDING_CHANGES | BINDING_ROOT | BINDING_ANYWHERE,
     .run = run_add_role},
    {{'E'},
     "E",
     "enable",
     "enable or disable authentication",
     BINDING_BOTTOM | BINDING_CHANGES | BINDING_ROOT | BINDING_ANYWHERE,
     .run = run_toggle},
    {{'+'},
     "+",
     "grant",
     "grant the user a role, or the role a permission",
     BINDING_BOTTOM | BINDING_CHANGES | BINDING_ROOT | BINDING_EDITS,
     .run = run_grant},
    {{'-'},
     "-",
     "revoke",
     "revoke a role from the user, or a permission from the role",
     BINDING_BOTTOM | BINDING_CHANGES | BINDING_ROOT | BINDING_EDITS,
     .run = run_revoke},
    {{'P'},
     "P",
     "password",
     "change the user's password",
     BINDING_BOTTOM | BINDING_CHANGES | BINDING_ROOT | BINDING_EDITS,
     .run = run_password},
    {{INPUT_ENTER}, "Enter", "open", "log in as this user", BINDING_BOTTOM, .run = run_log_in},
    LIST_RELOAD,
    SHEET_BINDINGS,
};

static void deinit(struct view *view)
{
    for (size_t list = 0; list < LISTS; list++) forget_list(auth_of(view), (enum list)list);
    free(auth_of(view)->subject);
}

const struct view_type view_auth = {
    .name = "users",
    .aliases = {"roles"},
    .keys = {'u'},
    .shown = "u",
    .help = "users, roles and their permissions",
    .size = sizeof(struct auth),
    VIEW_BINDINGS(bindings),
    SHEET_FUNCTIONS,
    VIEW_FILTER,
    .deinit = deinit,
    .enter = enter,
    .reload = enter,
    .tick = tick,
    .completeness = completeness,
    .layout = layout,
    .draw = draw,
    .write = write_page,
    .headline = headline,
    .hint = hint,
    .next_request = next_request,
    .answer = answer,
};
