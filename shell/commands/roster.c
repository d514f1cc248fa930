#include "shell/commands/roster.h"

#include "shell/base/advice.h"
#include "shell/base/grant_text.h"
#include "shell/present/text_table.h"
#include "shell/present/value_text.h"

enum { ACCOUNTS_READ_MAX = 256, CHOICES_SHOWN_MAX = 10 };

struct roster_user {
    const char *name;
    const Etcdserverpb__AuthUserGetResponse *held; /* NULL if the user's roles are not known */
};

struct roster_users {
    struct roster_user *items;
    size_t count;
    bool is_complete; /* all users and their roles are known */
};

struct roster_role {
    const char *name;
    bool is_known;
    struct grants grants;
};

struct roster_roles {
    struct roster_role *items;
    size_t count;
    const struct roster_users *users; /* NULL if the holders are not shown */
};

/* ---- Reading ---- */

/* Returns the response, or NULL after any error. */
static const void *try_call(struct shell *shell, enum client_rpc rpc, const ProtobufCMessage *request)
{
    ProtobufCMessage *response = NULL;
    struct client_error *error = shell_send(shell, rpc, request, SHELL_BOUNDED, NULL, &response);
    if (error == NULL) return response;
    client_error_free(error);
    return NULL;
}

static const Etcdserverpb__AuthUserGetResponse *try_read_user(struct shell *shell, const char *name)
{
    Etcdserverpb__AuthUserGetRequest request = ETCDSERVERPB__AUTH_USER_GET_REQUEST__INIT;
    request.name = arena_strdup(shell->arena, name);
    return try_call(shell, CLIENT_USER_GET, &request.base);
}

static bool try_read_grants(struct shell *shell, const char *name, struct grants *grants)
{
    /* The role root allows everything, and can be held without having been added. */
    if (strcmp(name, GRANTS_ROOT) == 0) {
        grants_add_role(grants, name, NULL, 0, shell->arena);
        return true;
    }

    Etcdserverpb__AuthRoleGetRequest request = ETCDSERVERPB__AUTH_ROLE_GET_REQUEST__INIT;
    request.role = arena_strdup(shell->arena, name);
    const Etcdserverpb__AuthRoleGetResponse *role = try_call(shell, CLIENT_ROLE_GET, &request.base);
    if (role != NULL) grants_add_role(grants, name, role->perm, role->n_perm, shell->arena);
    return role != NULL;
}

static bool may_read_more(const struct shell *shell, size_t count, int64_t start)
{
    bool is_late = shell->command_timeout > 0 && client_now() - start > shell->command_timeout;
    return count < ACCOUNTS_READ_MAX && !is_late && !shell->interrupted;
}

/* `list` is the response to UserList, or NULL to request it. */
static struct roster_users read_users(struct shell *shell, const Etcdserverpb__AuthUserListResponse *list)
{
    if (list == NULL) list = try_call(shell, CLIENT_USER_LIST, EMPTY_REQUEST);
    if (list == NULL) return (struct roster_users){.is_complete = false};

    struct roster_users users = {arena_zalloc(shell->arena, (list->n_users + 1) * sizeof(*users.items)),
                                 list->n_users, .is_complete = true};
    int64_t start = client_now();
    for (size_t i = 0; i < users.count; i++) {
        struct roster_user *user = &users.items[i];
        user->name = list->users[i];
        if (may_read_more(shell, i, start)) user->held = try_read_user(shell, user->name);
        if (user->held == NULL) users.is_complete = false;
    }
    return users;
}

static struct roster_roles read_roles(struct shell *shell, struct words names)
{
    struct roster_roles roles = {arena_zalloc(shell->arena, (names.count + 1) * sizeof(*roles.items)),
                                 .count = names.count};
    int64_t start = client_now();
    for (size_t i = 0; i < roles.count; i++) {
        struct roster_role *role = &roles.items[i];
        role->name = word_string(&names, i);
        role->is_known = may_read_more(shell, i, start) && try_read_grants(shell, role->name, &role->grants);
    }
    return roles;
}

/* ---- Showing who may do what ---- */

/* Returns the users that are known to hold the role. */
static struct words holders_of(const struct roster_users *users, const char *role, struct arena *arena)
{
    struct words holders = {0};
    for (size_t i = 0; i < users->count; i++) {
        const struct roster_user *user = &users->items[i];
        for (size_t j = 0; user->held != NULL && j < user->held->n_roles; j++)
            if (strcmp(user->held->roles[j], role) == 0)
                words_add(&holders, arena, bytes_from_string(user->name));
    }
    return holders;
}

const char *roster_holders_text(struct shell *shell, const char *role)
{
    const struct roster_users users = read_users(shell, NULL);
    const struct words holders = holders_of(&users, role, shell->arena);
    if (holders.count == 0) return users.is_complete ? "held by nobody" : NULL;
    return arena_printf(shell->arena, "held by %s%s", users.is_complete ? "" : "at least ",
                        value_list_text(&holders, CHOICES_SHOWN_MAX, shell->arena));
}

static void users_table(struct print_target *target, const void *message)
{
    const struct roster_users *users = message;
    struct text_table table = TEXT_TABLE("USER", "ROLES");
    for (size_t i = 0; i < users->count; i++) {
        const struct roster_user *user = &users->items[i];
        text_table_add(&table, value_line_text(bytes_from_string(user->name), table.arena));
        if (user->held == NULL) {
            text_table_add(&table, "?");
            continue;
        }
        const struct words roles = words_from(table.arena, (int)user->held->n_roles, user->held->roles);
        text_table_add(&table, value_list_text(&roles, SIZE_MAX, table.arena));
    }
    text_table_print(&table, target, TEXT_TABLE_ALIGNED);
}

/* Adds a row for each permission of the role, or one row if it has none. */
static void add_role_rows(struct text_table *table, const struct roster_role *role,
                          const struct roster_users *users)
{
    struct words holders = users != NULL ? holders_of(users, role->name, table->arena) : (struct words){0};
    if (users != NULL && !users->is_complete) words_add(&holders, table->arena, BYTES_LITERAL("?"));
    for (size_t i = 0; i < role->grants.count || i == 0; i++) {
        const struct grant *grant = role->grants.count > 0 ? &role->grants.items[i] : NULL;
        const char *no_rights = role->is_known ? "nothing" : "?";
        text_table_add(table, value_line_text(bytes_from_string(role->name), table->arena));
        text_table_add(table, grant != NULL ? grant_rights_name(grant->rights) : no_rights);
        text_table_add(table, grant != NULL ? grant_text_keys(grant->key, grant->end, table->arena) : "");
        if (users != NULL) text_table_add(table, value_list_text(&holders, CHOICES_SHOWN_MAX, table->arena));
    }
}

static void roles_table(struct print_target *target, const void *message)
{
    const struct roster_roles *roles = message;
    struct text_table table =
        roles->users != NULL ? TEXT_TABLE("ROLE", "MAY", "KEYS", "USERS") : TEXT_TABLE("ROLE", "MAY", "KEYS");
    for (size_t i = 0; i < roles->count; i++) add_role_rows(&table, &roles->items[i], roles->users);
    text_table_print(&table, target, TEXT_TABLE_ALIGNED);
}

void roster_show_users(struct shell *shell, const Etcdserverpb__AuthUserListResponse *list)
{
    static const struct presentation table = {{[OUTPUT_SIMPLE] = users_table, [OUTPUT_TABLE] = users_table}};
    const struct roster_users users = read_users(shell, list);
    shell_show(shell, &table, &users, NULL);
}

static const struct presentation present_roles = {
    {[OUTPUT_SIMPLE] = roles_table, [OUTPUT_TABLE] = roles_table}};

/* Reads the listed roles with their holders, and also the role root if it is held but was never added. */
static struct roster_roles read_all_roles(struct shell *shell, const Etcdserverpb__AuthRoleListResponse *list)
{
    struct roster_users *users = arena_alloc(shell->arena, sizeof(*users));
    *users = read_users(shell, NULL);
    struct words names = {0};
    bool lacks_root = holders_of(users, GRANTS_ROOT, shell->arena).count > 0;
    for (size_t i = 0; i < list->n_roles; i++) {
        words_add(&names, shell->arena, bytes_from_string(list->roles[i]));
        if (strcmp(list->roles[i], GRANTS_ROOT) == 0) lacks_root = false;
    }
    if (lacks_root) words_add(&names, shell->arena, BYTES_LITERAL(GRANTS_ROOT));

    struct roster_roles roles = read_roles(shell, names);
    roles.users = users;
    return roles;
}

int roster_show_roles(struct shell *shell, const Etcdserverpb__AuthRoleListResponse *list)
{
    const struct roster_roles roles = read_all_roles(shell, list);
    return shell_show(shell, &present_roles, &roles, NULL);
}

int roster_show_roles_for_key(struct shell *shell, const Etcdserverpb__AuthRoleListResponse *list,
                              struct bytes word)
{
    struct bytes key, end;
    grant_text_read_keys(value_line_text(word, shell->arena), &key, &end, shell->arena);
    struct roster_roles roles = read_all_roles(shell, list);
    size_t kept = 0;
    for (size_t i = 0; i < roles.count; i++) {
        struct roster_role role = roles.items[i];
        role.grants = grants_overlapping(&role.grants, key, end, shell->arena);
        if (role.grants.count > 0 || !role.is_known) roles.items[kept++] = role;
    }
    roles.count = kept;

    int status = shell_show(shell, &present_roles, &roles, NULL);
    const Etcdserverpb__AuthStatusResponse *auth = try_call(shell, CLIENT_AUTH_STATUS, EMPTY_REQUEST);
    if (auth != NULL && !auth->enabled)
        shell_note(shell, "authentication is off, so everybody may do everything");
    return status;
}

int roster_show_held_roles(struct shell *shell, const Etcdserverpb__AuthUserGetResponse *user)
{
    const struct roster_roles roles =
        read_roles(shell, words_from(shell->arena, (int)user->n_roles, user->roles));
    return shell_show(shell, &present_roles, &roles, NULL);
}

/* ---- Explaining a user or a role ---- */

/* Names the choices that resemble the word, or else all of them. `title` is such as "the users". */
static void hint_choices(struct shell *shell, const char *title, char *const *names, size_t count,
                         struct bytes word)
{
    struct words near = {0}, all = {0};
    for (size_t i = 0; i < count; i++) {
        words_add(&all, shell->arena, bytes_from_string(names[i]));
        if (advice_is_near(names[i], word)) words_add(&near, shell->arena, all.items[i]);
    }

    const char *listed = value_list_text(near.count > 0 ? &near : &all, CHOICES_SHOWN_MAX, shell->arena);
    if (near.count == 1)
        shell_hint(shell, arena_printf(shell->arena, "did you mean %s?", listed));
    else if (near.count > 1)
        shell_hint(shell, arena_printf(shell->arena, "similar names are %s", listed));
    else
        shell_hint(shell, arena_printf(shell->arena, "%s: %s", title, count > 0 ? listed : "none"));
}

static void hint_user(struct shell *shell, struct bytes word)
{
    const Etcdserverpb__AuthUserListResponse *list = try_call(shell, CLIENT_USER_LIST, EMPTY_REQUEST);
    if (list != NULL) hint_choices(shell, "the users", list->users, list->n_users, word);
}

static void hint_role(struct shell *shell, const struct command *command, struct bytes word)
{
    const Etcdserverpb__AuthRoleListResponse *list = try_call(shell, CLIENT_ROLE_LIST, EMPTY_REQUEST);
    if (list != NULL) hint_choices(shell, "the roles", list->roles, list->n_roles, word);

    bool grants = command->takes[1] == WORD_ROLE || command->takes[1] == WORD_PERMISSION;
    if (grants)
        shell_hint(shell, arena_printf(shell->arena, "to create it: %s",
                                       grant_text_adding_role(word, shell->arena)));
}

static void hint_held_role(struct shell *shell, const char *name, struct bytes word)
{
    const Etcdserverpb__AuthUserGetResponse *user = try_read_user(shell, name);
    if (user != NULL) hint_choices(shell, "the user's roles", user->roles, user->n_roles, word);
}

/* Returns the kind of argument that the error is about, or WORD_TEXT. */
static enum word_kind kind_at_fault(const struct client_error *error)
{
    if (client_error_is(error, API_ERROR_USER_NOT_FOUND)) return WORD_USER;
    if (client_error_is(error, API_ERROR_ROLE_NOT_FOUND)) return WORD_ROLE;
    return client_error_is(error, API_ERROR_ROLE_NOT_GRANTED) ? WORD_HELD_ROLE : WORD_TEXT;
}

int roster_fail(struct shell *shell, const struct invocation *line, struct client_error *error)
{
    enum word_kind kind = kind_at_fault(error);
    int status = shell_fail_call(shell, SHELL_FAILED, error);
    if (shell->streams.manner == SHELL_ONE_SHOT) return status;

    for (size_t i = 0; i < line->words.count && i < COMMAND_WORDS_MAX; i++) {
        if (line->command->takes[i] != kind) continue;
        if (kind == WORD_USER) hint_user(shell, line->words.items[i]);
        if (kind == WORD_ROLE) hint_role(shell, line->command, line->words.items[i]);
        if (kind == WORD_HELD_ROLE) hint_held_role(shell, word_string(&line->words, 0), line->words.items[i]);
    }
    return status;
}

/* ---- Explaining a permission ---- */

/* Whether the keys are the same but for a slip of the fingers. A key that only begins alike is not: revoking its
 * permission would lock somebody out of other keys. */
static bool is_near_key(struct shell *shell, struct bytes granted, struct bytes typed)
{
    enum { MISSING_MAX = 2 };
    if (bytes_equal(granted, typed)) return true;
    return granted.size <= typed.size + MISSING_MAX &&
           advice_is_near(arena_string(shell->arena, granted), typed);
}

/* Returns the only permission whose key is near the typed one, or NULL. */
static const struct grant *near_grant(struct shell *shell, const struct grants *grants, struct bytes key)
{
    const struct grant *near = NULL;
    for (size_t i = 0; i < grants->count; i++) {
        if (!is_near_key(shell, grants->items[i].key, key)) continue;
        if (near != NULL) return NULL;
        near = &grants->items[i];
    }
    return near;
}

static const char *grant_title(const struct grant *grant, struct arena *arena)
{
    return arena_printf(arena, "%s on %s", grant_rights_name(grant->rights),
                        grant_text_keys(grant->key, grant->end, arena));
}

void roster_hint_permission(struct shell *shell, const char *role, struct bytes key)
{
    struct grants grants = {0};
    if (strcmp(role, GRANTS_ROOT) == 0 || !try_read_grants(shell, role, &grants)) return;
    const struct grant *near = near_grant(shell, &grants, key);
    if (near != NULL) {
        shell_hint(shell,
                   arena_printf(shell->arena, "a similar permission is %s; to revoke it: %s",
                                grant_title(near, shell->arena), grant_text_revoking(near, shell->arena)));
        return;
    }

    struct buf text = {0};
    buf_append_string(&text, grants.count > 0 ? "the role has only " : "the role has no permissions");
    for (size_t i = 0; i < grants.count && i < CHOICES_SHOWN_MAX; i++)
        buf_printf(&text, "%s%s", i > 0 ? ", " : "", grant_title(&grants.items[i], shell->arena));
    if (grants.count > CHOICES_SHOWN_MAX)
        buf_printf(&text, " and %zu more, which `role get` shows", grants.count - CHOICES_SHOWN_MAX);
    shell_hint(shell, arena_take_text(shell->arena, &text));
}
