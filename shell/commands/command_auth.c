/* auth, user and role. */
#include "api/keys.h"
#include "api/message.h"
#include "base/arena_text.h"
#include "shell/base/grant_text.h"
#include "shell/base/shell.h"
#include "shell/base/typo.h"
#include "shell/commands/commands.h"
#include "shell/commands/roster.h"
#include "shell/present/present_auth.h"

#include <strings.h>

/* The strings of requests are only read, although their type is not const. */
static char *text_of(const struct invocation *line, size_t word)
{
    return (char *)(uintptr_t)word_string(&line->words, word);
}

/* Connects and makes a call about users or roles. Returns SHELL_OK, or an exit code after explaining the error. */
static int call(struct shell *shell, const struct invocation *line, enum client_rpc rpc,
                const ProtobufCMessage *request, void *response)
{
    int status = shell_open(shell, line);
    if (status != SHELL_OK) return status;
    struct client_error *error = shell_call(shell, rpc, request, SHELL_PATIENT, NULL, response);
    return error == NULL ? SHELL_OK : roster_fail(shell, line, error);
}

static int call_and_show(struct shell *shell, const struct invocation *line, enum client_rpc rpc,
                         const ProtobufCMessage *request, const struct presentation *presentation,
                         const struct auth_detail *detail)
{
    ProtobufCMessage *response;
    int status = call(shell, line, rpc, request, &response);
    return status == SHELL_OK ? shell_show(shell, presentation, response, detail) : status;
}

static int show_list(struct shell *shell, const struct presentation *presentation, const void *list)
{
    int status = shell_show(shell, presentation, list, NULL);
    if (status == SHELL_OK && shell->showed_nothing) shell_note(shell, "none");
    return status;
}

/* ---- auth ---- */

/* Gives the user root the role root, which it needs before authentication can be enabled. */
static struct client_error *give_root_its_role(struct shell *shell)
{
    Etcdserverpb__AuthRoleAddRequest add = ETCDSERVERPB__AUTH_ROLE_ADD_REQUEST__INIT;
    Etcdserverpb__AuthUserGrantRoleRequest grant = ETCDSERVERPB__AUTH_USER_GRANT_ROLE_REQUEST__INIT;
    static char root[] = "root";
    add.name = root;
    grant.user = root;
    grant.role = root;
    struct client_error *error = shell_call(shell, CLIENT_ROLE_ADD, &add.base, SHELL_BOUNDED, NULL, NULL);
    if (error != NULL) return error;
    return shell_call(shell, CLIENT_USER_GRANT_ROLE, &grant.base, SHELL_BOUNDED, NULL, NULL);
}

/* Appends the names of the users that have no role, and returns whether root exists. */
static bool list_users_without_role(struct shell *shell, const Etcdserverpb__AuthUserListResponse *list,
                                    struct buf *names)
{
    enum { USERS_MAX = 200 };
    bool has_root = false;
    for (size_t i = 0; i < list->n_users; i++) {
        Etcdserverpb__AuthUserGetRequest request = ETCDSERVERPB__AUTH_USER_GET_REQUEST__INIT;
        ProtobufCMessage *user;
        request.name = list->users[i];
        bool is_root = strcmp(request.name, "root") == 0;
        has_root = has_root || is_root;
        if (is_root || i >= USERS_MAX) continue;
        struct client_error *error =
            shell_call(shell, CLIENT_USER_GET, &request.base, SHELL_BOUNDED, NULL, &user);
        if (error == NULL && ((const Etcdserverpb__AuthUserGetResponse *)user)->n_roles == 0)
            buf_printf(names, "%s%s", names->size > 0 ? ", " : "", request.name);
        client_error_free(error);
    }
    return has_root;
}

/* Says who will be locked out, and asks. Without root, or if a login is needed already, the server refuses
 * anyway. */
static bool confirm_enable(struct shell *shell)
{
    if (shell->streams.confirm == NULL) return true;
    ProtobufCMessage *list;
    struct buf names = {0};
    struct client_error *error =
        shell_call(shell, CLIENT_USER_LIST, EMPTY_REQUEST, SHELL_BOUNDED, NULL, &list);
    bool may_succeed =
        error != NULL
            ? !client_error_is(error, API_ERROR_USER_EMPTY)
            : list_users_without_role(shell, (const Etcdserverpb__AuthUserListResponse *)list, &names);
    client_error_free(error);
    if (may_succeed) {
        shell_print_error(
            shell,
            "Every client that has neither a password nor a user's certificate will be locked out%s.\n",
            shell->options.user != NULL  ? ""
            : shell->streams.ask != NULL ? ",\nincluding this dashboard until it has logged in"
                                         : ",\nincluding this shell until you type \\login root");
        if (names.size > 0)
            shell_print_error(shell, "So will these users, who have no role: %s\n", buf_string(&names));
    }
    buf_deinit(&names);
    return !may_succeed || shell_confirm(shell, "Enable authentication?");
}

static int run_enable(struct shell *shell, const struct invocation *line)
{
    int status = shell_open(shell, line);
    if (status != SHELL_OK) return status;
    if (!confirm_enable(shell)) return SHELL_FAILED;
    struct client_error *error =
        shell_call(shell, CLIENT_AUTH_ENABLE, EMPTY_REQUEST, SHELL_BOUNDED, NULL, NULL);
    if (client_error_is(error, API_ERROR_ROOT_ROLE_NOT_EXIST)) {
        client_error_free(error);
        error = give_root_its_role(shell);
        if (error == NULL)
            error = shell_call(shell, CLIENT_AUTH_ENABLE, EMPTY_REQUEST, SHELL_BOUNDED, NULL, NULL);
    }
    if (error != NULL) return shell_fail_call(shell, SHELL_FAILED, error);
    shell_print(shell, "Authentication Enabled\n");
    return SHELL_OK;
}

static int run_disable(struct shell *shell, const struct invocation *line)
{
    if (!shell_confirm(shell, "Allow everyone in without a password?")) return SHELL_FAILED;
    int status = shell_open(shell, line);
    if (status != SHELL_OK) return status;
    struct client_error *error =
        shell_call(shell, CLIENT_AUTH_DISABLE, EMPTY_REQUEST, SHELL_BOUNDED, NULL, NULL);
    if (error != NULL) return shell_fail_call(shell, SHELL_FAILED, error);
    shell_print(shell, "Authentication Disabled\n");
    return SHELL_OK;
}

static int run_status(struct shell *shell, const struct invocation *line)
{
    return shell_call_and_show(shell, line, CLIENT_AUTH_STATUS, EMPTY_REQUEST, SHELL_BOUNDED,
                               &present_auth_status, NULL);
}

static const struct command auth_enable = {
    .name = "enable",
    .usage = "",
    .wrong_count = "auth enable command does not accept any arguments",
    .summary = "Requires clients to log in; the user root must exist and have the root role",
    .examples = "auth enable",
    .run = run_enable};
static const struct command auth_disable = {.name = "disable",
                                            .usage = "",
                                            .wrong_count =
                                                "auth disable command does not accept any arguments",
                                            .summary = "Lets every client do everything, without a login",
                                            .examples = "auth disable --user root",
                                            .run = run_disable};
static const struct command auth_status = {.name = "status",
                                           .usage = "",
                                           .wrong_count = "auth status command does not accept any arguments",
                                           .summary = "Shows whether clients must log in",
                                           .examples = "auth status",
                                           .run = run_status,
                                           .properties = COMMAND_ONLY_READS};
static const struct command *const auth_children[] = {&auth_enable, &auth_disable, &auth_status, NULL};

const struct command command_auth = {
    .name = "auth",
    .topic = TOPIC_ACCESS,
    .usage = "<subcommand>",
    .summary = "Turns logins on or off",
    .description = "Before `auth enable`, run `user add root` and `user grant-role root root`.",
    .children = auth_children,
    .properties = COMMAND_DEFAULTS_TO_HELP,
};

/* ---- user ---- */

static const struct flag user_add_flags[] = {
    {"interactive", 0, FLAG_BOOL, "true", "ask for the password instead of reading it from standard input",
     NULL},
    {"new-user-password", 0, FLAG_STRING, "", "the new user's password", NULL},
    {"no-password", 0, FLAG_BOOL, "false",
     "create a user without a password (for certificate authentication)", NULL},
    {0},
};

static const struct flag passwd_flags[] = {
    {"interactive", 0, FLAG_BOOL, "true", "ask for the password instead of reading it from standard input",
     NULL},
    {0},
};

/* Reads the password twice, without echo. SHELL_OK, or 128 after the error was printed. */
static int ask_password(struct shell *shell, const char *name, struct buf *password)
{
    int status = shell_read_secret(shell, arena_printf(shell->arena, "Password of %s: ", name), password);
    if (status != SHELL_OK) return status;
    if (password->size == 0)
        return shell_fail(shell, SHELL_BAD_ARGUMENTS,
                          shell->interrupted ? "context canceled" : "empty password");
    if (shell->streams.manner == SHELL_INTERACTIVE && typo_is_command(buf_bytes(password)))
        return shell_fail(shell, SHELL_BAD_ARGUMENTS, "expected a password, but this looks like a command");

    struct buf again = {0};
    status =
        shell_read_secret(shell,
                          arena_printf(shell->arena, "Type password of %s again for confirmation: ", name),
                          &again);
    if (status == SHELL_OK && !bytes_equal(buf_bytes(password), buf_bytes(&again)))
        status = shell_fail(shell, SHELL_BAD_ARGUMENTS, "given passwords are different");
    buf_deinit(&again);
    return status;
}

/* Reads one word from standard input. Empty input is an empty password. */
static int read_password(struct shell *shell, struct buf *password)
{
    struct buf line = {0};
    shell_read_line(shell, &line);
    const char *text = buf_string(&line);
    text += strspn(text, " \t\r\n");
    buf_append(password, text, strcspn(text, " \t\r\n"));
    buf_deinit(&line);
    return shell->input_problem == NULL ? SHELL_OK
                                        : shell_fail(shell, SHELL_BAD_ARGUMENTS, "%s", shell->input_problem);
}

static int get_password(struct shell *shell, const struct invocation *line, const char *name, char **result)
{
    struct buf password = {0};
    int status = SHELL_OK;
    if (flag_bool(&line->flags, "interactive") || shell->streams.ask != NULL)
        status = ask_password(shell, name, &password);
    else
        status = read_password(shell, &password);
    *result = arena_take_text(shell->arena, &password);
    return status;
}

static int run_user_add(struct shell *shell, const struct invocation *line)
{
    Etcdserverpb__AuthUserAddRequest request = ETCDSERVERPB__AUTH_USER_ADD_REQUEST__INIT;
    Authpb__UserAddOptions options = AUTHPB__USER_ADD_OPTIONS__INIT;
    const char *given = flag_string(&line->flags, "new-user-password"), *word = word_string(&line->words, 0);
    const char *colon = strchr(word, ':');
    int status = shell_open(shell, line);
    if (status != SHELL_OK) return status;
    options.no_password = flag_bool(&line->flags, "no-password");
    request.options = &options;
    request.name = text_of(line, 0);
    if (options.no_password) {
        request.password = (char *)(uintptr_t)protobuf_c_empty_string;
    } else if (given[0] != 0) {
        request.password = (char *)(uintptr_t)given;
    } else if (colon != NULL) {
        request.name = arena_string(shell->arena, bytes_of(word, (size_t)(colon - word)));
        request.password = (char *)(uintptr_t)(colon + 1);
        if (request.name[0] == 0)
            return shell_fail(shell, SHELL_BAD_ARGUMENTS, "empty user name is not allowed");
    } else {
        status = get_password(shell, line, request.name, &request.password);
    }
    if (status != SHELL_OK) return status;
    const struct auth_detail detail = {.user = request.name};
    return call_and_show(shell, line, CLIENT_USER_ADD, &request.base, &present_user_add, &detail);
}

/* The original etcd has none. */
static bool has_rules(struct shell *shell)
{
    ProtobufCMessage *response;
    struct client_error *error =
        shell_send(shell, CLIENT_RULE_LIST, EMPTY_REQUEST, SHELL_BOUNDED, NULL, &response);
    bool is_answered = error == NULL;
    client_error_free(error);
    return is_answered;
}

/* Asks, unless there is no such user. Returns SHELL_OK if the user is to be deleted. */
static int confirm_user_deletion(struct shell *shell, const struct invocation *line)
{
    if (shell->streams.confirm == NULL) return SHELL_OK;
    Etcdserverpb__AuthUserGetRequest request = ETCDSERVERPB__AUTH_USER_GET_REQUEST__INIT;
    request.name = text_of(line, 0);
    int status = call(shell, line, CLIENT_USER_GET, &request.base, NULL);
    if (status != SHELL_OK) return status;
    return shell_confirm(shell, "Delete user %s?", request.name) ? SHELL_OK : SHELL_FAILED;
}

static int run_user_delete(struct shell *shell, const struct invocation *line)
{
    int status = confirm_user_deletion(shell, line);
    if (status != SHELL_OK) return status;
    Etcdserverpb__AuthUserDeleteRequest request = ETCDSERVERPB__AUTH_USER_DELETE_REQUEST__INIT;
    request.name = text_of(line, 0);
    const struct auth_detail detail = {.user = request.name};
    status = call_and_show(shell, line, CLIENT_USER_DELETE, &request.base, &present_user_delete, &detail);
    if (status == SHELL_OK && shell->streams.manner == SHELL_INTERACTIVE && !has_rules(shell))
        shell_note(shell, "on the original etcd, its open watches go on");
    return status;
}

static const struct flag user_get_flags[] = {
    {"detail", 0, FLAG_BOOL, "false", "show the permissions of the user's roles, too", NULL},
    {0},
};

static struct client_error *get_role(struct shell *shell, char *role, ProtobufCMessage **response)
{
    Etcdserverpb__AuthRoleGetRequest request = ETCDSERVERPB__AUTH_ROLE_GET_REQUEST__INIT;
    request.role = role;
    return shell_call(shell, CLIENT_ROLE_GET, &request.base, SHELL_PATIENT, NULL, response);
}

static int show_roles(struct shell *shell, const Etcdserverpb__AuthUserGetResponse *user)
{
    int status = SHELL_OK;
    for (size_t i = 0; i < user->n_roles && status == SHELL_OK; i++) {
        ProtobufCMessage *response;
        shell_print(shell, "\n");
        struct client_error *error = get_role(shell, user->roles[i], &response);
        if (error != NULL) return shell_fail_call(shell, SHELL_FAILED, error);
        status =
            shell_show(shell, &present_role_get, response, &(struct auth_detail){.role = user->roles[i]});
    }
    return status;
}

static int run_user_get(struct shell *shell, const struct invocation *line)
{
    Etcdserverpb__AuthUserGetRequest request = ETCDSERVERPB__AUTH_USER_GET_REQUEST__INIT;
    request.name = text_of(line, 0);
    const Etcdserverpb__AuthUserGetResponse *user;
    int status = call(shell, line, CLIENT_USER_GET, &request.base, &user);
    if (status != SHELL_OK) return status;
    bool shows_table = shell_is_read_by_person(shell) && user->n_roles > 0;
    if (!shows_table && !flag_bool(&line->flags, "detail"))
        return shell_show(shell, &present_user_get, user, &(struct auth_detail){.user = request.name});
    shell_print(shell, "User: %s\n", request.name);
    return shows_table ? roster_show_held_roles(shell, user) : show_roles(shell, user);
}

static int run_user_list(struct shell *shell, const struct invocation *line)
{
    const Etcdserverpb__AuthUserListResponse *list;
    int status = call(shell, line, CLIENT_USER_LIST, EMPTY_REQUEST, &list);
    if (status != SHELL_OK) return status;
    if (list->n_users == 0 || !shell_is_read_by_person(shell))
        return show_list(shell, &present_user_list, list);
    roster_show_users(shell, list);
    return SHELL_OK;
}

static int run_user_passwd(struct shell *shell, const struct invocation *line)
{
    Etcdserverpb__AuthUserChangePasswordRequest request =
        ETCDSERVERPB__AUTH_USER_CHANGE_PASSWORD_REQUEST__INIT;
    request.name = text_of(line, 0);
    int status = get_password(shell, line, request.name, &request.password);
    if (status != SHELL_OK) return status;
    const struct auth_detail detail = {.user = request.name};
    return call_and_show(shell, line, CLIENT_USER_CHANGE_PASSWORD, &request.base, &present_user_passwd,
                         &detail);
}

static int run_user_grant_role(struct shell *shell, const struct invocation *line)
{
    Etcdserverpb__AuthUserGrantRoleRequest request = ETCDSERVERPB__AUTH_USER_GRANT_ROLE_REQUEST__INIT;
    request.user = text_of(line, 0);
    request.role = text_of(line, 1);
    const struct auth_detail detail = {.user = request.user, .role = request.role};
    return call_and_show(shell, line, CLIENT_USER_GRANT_ROLE, &request.base, &present_user_grant_role,
                         &detail);
}

static int run_user_revoke_role(struct shell *shell, const struct invocation *line)
{
    Etcdserverpb__AuthUserRevokeRoleRequest request = ETCDSERVERPB__AUTH_USER_REVOKE_ROLE_REQUEST__INIT;
    request.name = text_of(line, 0);
    request.role = text_of(line, 1);
    const struct auth_detail detail = {.user = request.name, .role = request.role};
    return call_and_show(shell, line, CLIENT_USER_REVOKE_ROLE, &request.base, &present_user_revoke_role,
                         &detail);
}

static void refine_new_password(const struct invocation *line, struct command_traits *traits)
{
    bool asks = flag_bool(&line->flags, "interactive");
    traits->new_passwords = asks ? 2 : 1;
}

static void refine_user_add(const struct invocation *line, struct command_traits *traits)
{
    if (line->words.count == 1 && strchr(word_string(&line->words, 0), ':') == NULL &&
        !flag_bool(&line->flags, "no-password") && flag_string(&line->flags, "new-user-password")[0] == 0)
        refine_new_password(line, traits);
}

static const struct command user_add = {.name = "add",
                                        .usage = "<user name>[:<password>] [options]",
                                        .wrong_count = "user add command requires user name as its argument",
                                        .summary = "Creates a user with no roles",
                                        .examples = "user add alice\n"
                                                    "# For a client that logs in with its certificate\n"
                                                    "user add web --no-password",
                                        .flags = user_add_flags,
                                        .run = run_user_add,
                                        .properties = COMMAND_TAKES_SECRETS,
                                        .refine = refine_user_add};
static const struct command user_delete = {.name = "delete",
                                           .usage = "<user name>",
                                           .wrong_count =
                                               "user delete command requires user name as its argument",
                                           .summary = "Deletes a user permanently",
                                           .examples = "user delete alice",
                                           .run = run_user_delete,
                                           .takes = {WORD_USER}};
static const struct command user_get = {.name = "get",
                                        .usage = "<user name> [options]",
                                        .wrong_count = "user get command requires user name as its argument",
                                        .summary =
                                            "Shows the roles of a user; in the shell, also their permissions",
                                        .examples = "user get alice --detail",
                                        .flags = user_get_flags,
                                        .run = run_user_get,
                                        .takes = {WORD_USER},
                                        .properties = COMMAND_ONLY_READS};
static const struct command user_list = {.name = "list",
                                         .usage = "",
                                         .wrong_count = "user list command requires no arguments",
                                         .summary = "Lists all users; in the shell, also their roles",
                                         .examples = "user list",
                                         .run = run_user_list,
                                         .properties = COMMAND_ONLY_READS};
static const struct command user_passwd = {.name = "passwd",
                                           .usage = "<user name> [options]",
                                           .wrong_count =
                                               "user passwd command requires user name as its argument",
                                           .summary = "Changes a user's password",
                                           .examples = "user passwd alice",
                                           .flags = passwd_flags,
                                           .run = run_user_passwd,
                                           .takes = {WORD_USER},
                                           .properties = COMMAND_TAKES_SECRETS,
                                           .refine = refine_new_password};
static const struct command user_grant_role = {
    .name = "grant-role",
    .usage = "<user name> <role name>",
    .wrong_count = "user grant command requires user name and role name as its argument",
    .summary = "Grants a role to a user",
    .examples = "user grant-role alice app",
    .run = run_user_grant_role,
    .takes = {WORD_USER, WORD_ROLE}};
static const struct command user_revoke_role = {
    .name = "revoke-role",
    .usage = "<user name> <role name>",
    .wrong_count = "user revoke-role requires user name and role name as its argument",
    .summary = "Revokes a role from a user",
    .examples = "user revoke-role alice app",
    .run = run_user_revoke_role,
    .takes = {WORD_USER, WORD_HELD_ROLE}};
static const struct command *const user_children[] = {
    &user_add, &user_delete, &user_get, &user_list, &user_passwd, &user_grant_role, &user_revoke_role, NULL,
};

const struct command command_user = {
    .name = "user",
    .topic = TOPIC_ACCESS,
    .usage = "<subcommand>",
    .summary = "Manages users and passwords",
    .children = user_children,
    .properties = COMMAND_DEFAULTS_TO_HELP,
};

/* ---- role ---- */

static const struct flag permission_flags[] = {
    {"prefix", 0, FLAG_BOOL, "false", "all keys with the given prefix", NULL},
    {"from-key", 0, FLAG_BOOL, "false", "all keys from the given key onward, in byte order", NULL},
    {0},
};

static int run_role_add(struct shell *shell, const struct invocation *line)
{
    Etcdserverpb__AuthRoleAddRequest request = ETCDSERVERPB__AUTH_ROLE_ADD_REQUEST__INIT;
    request.name = text_of(line, 0);
    const struct auth_detail detail = {.role = request.name};
    return call_and_show(shell, line, CLIENT_ROLE_ADD, &request.base, &present_role_add, &detail);
}

/* Says who holds the role and asks, unless there is no such role. Returns SHELL_OK if it is to be deleted. */
static int confirm_role_deletion(struct shell *shell, const struct invocation *line)
{
    if (shell->streams.confirm == NULL) return SHELL_OK;
    Etcdserverpb__AuthRoleGetRequest request = ETCDSERVERPB__AUTH_ROLE_GET_REQUEST__INIT;
    request.role = text_of(line, 0);
    int status = call(shell, line, CLIENT_ROLE_GET, &request.base, NULL);
    if (status != SHELL_OK) return status;
    const char *holders = roster_holders_text(shell, request.role);
    bool agrees = holders != NULL ? shell_confirm(shell, "Delete role %s, %s?", request.role, holders)
                                  : shell_confirm(shell, "Delete role %s?", request.role);
    return agrees ? SHELL_OK : SHELL_FAILED;
}

static int run_role_delete(struct shell *shell, const struct invocation *line)
{
    int status = confirm_role_deletion(shell, line);
    if (status != SHELL_OK) return status;
    Etcdserverpb__AuthRoleDeleteRequest request = ETCDSERVERPB__AUTH_ROLE_DELETE_REQUEST__INIT;
    request.role = text_of(line, 0);
    const struct auth_detail detail = {.role = request.role};
    return call_and_show(shell, line, CLIENT_ROLE_DELETE, &request.base, &present_role_delete, &detail);
}

static int run_role_get(struct shell *shell, const struct invocation *line)
{
    Etcdserverpb__AuthRoleGetRequest request = ETCDSERVERPB__AUTH_ROLE_GET_REQUEST__INIT;
    request.role = text_of(line, 0);
    int status = call_and_show(shell, line, CLIENT_ROLE_GET, &request.base, &present_role_get,
                               &(struct auth_detail){.role = request.role});
    if (status != SHELL_OK || !shell_is_read_by_person(shell)) return status;
    const char *holders = roster_holders_text(shell, request.role);
    if (holders != NULL) shell_note(shell, "%s", holders);
    return SHELL_OK;
}

static int run_role_list(struct shell *shell, const struct invocation *line)
{
    bool has_key = line->words.count > 0;
    if (has_key && shell->streams.manner == SHELL_ONE_SHOT)
        return shell_fail(shell, SHELL_BAD_ARGUMENTS, "%s", line->command->wrong_count);

    const Etcdserverpb__AuthRoleListResponse *list;
    int status = call(shell, line, CLIENT_ROLE_LIST, EMPTY_REQUEST, &list);
    if (status != SHELL_OK) return status;
    if (has_key) return roster_show_roles_for_key(shell, list, line->words.items[0]);
    if (list->n_roles == 0 || !shell_is_read_by_person(shell))
        return show_list(shell, &present_role_list, list);
    return roster_show_roles(shell, list);
}

/* KEY [END] begins at the word `first`. */
static const char *check_range(const struct invocation *line, size_t first)
{
    bool prefix = flag_bool(&line->flags, "prefix"), from_key = flag_bool(&line->flags, "from-key");
    if (line->words.count <= first) return NULL;
    if (prefix && from_key) return "--from-key and --prefix flags are mutually exclusive";
    if (line->words.count == first + 1 || !(prefix || from_key)) return NULL;
    return prefix ? "unexpected endkey argument with --prefix flag"
                  : "unexpected endkey argument with --from-key flag";
}

static void read_range(struct shell *shell, const struct invocation *line, size_t first, struct bytes *key,
                       struct bytes *range_end)
{
    *key = line->words.items[first];
    *range_end = line->words.count > first + 1 ? line->words.items[first + 1] : BYTES_EMPTY;
    if (flag_bool(&line->flags, "prefix")) *range_end = key_prefix_end(*key, shell->arena);
    if (flag_bool(&line->flags, "from-key")) *range_end = KEY_OPEN_END;
    if (key->size == 0) *key = KEY_OPEN_END;
}

static bool read_permission_type(const char *name, Authpb__Permission__Type *type)
{
    for (unsigned i = 0; i < authpb__permission__type__descriptor.n_values; i++) {
        if (strcasecmp(authpb__permission__type__descriptor.values[i].name, name) != 0) continue;
        *type = (Authpb__Permission__Type)authpb__permission__type__descriptor.values[i].value;
        return true;
    }
    return false;
}

static const char *check_role_grant(const struct invocation *line)
{
    Authpb__Permission__Type type;
    if (line->words.count >= 3 && !read_permission_type(word_string(&line->words, 1), &type))
        return arena_printf(line->flags.arena, "invalid permission type: %s", word_string(&line->words, 1));
    return check_range(line, 2);
}

static int run_role_grant(struct shell *shell, const struct invocation *line)
{
    if (line->words.count < 3)
        return shell_fail(
            shell, SHELL_BAD_ARGUMENTS,
            "role grant command requires role name, permission type, and key [endkey] as its argument");
    Etcdserverpb__AuthRoleGrantPermissionRequest request =
        ETCDSERVERPB__AUTH_ROLE_GRANT_PERMISSION_REQUEST__INIT;
    Authpb__Permission permission = AUTHPB__PERMISSION__INIT;
    struct bytes key, range_end;
    read_permission_type(word_string(&line->words, 1), &permission.permtype);
    read_range(shell, line, 2, &key, &range_end);
    permission.key = message_binary(key);
    permission.range_end = message_binary(range_end);
    request.name = text_of(line, 0);
    request.perm = &permission;
    const struct auth_detail detail = {.role = request.name};
    return call_and_show(shell, line, CLIENT_ROLE_GRANT_PERMISSION, &request.base,
                         &present_role_grant_permission, &detail);
}

static const char *check_role_revoke(const struct invocation *line)
{
    return check_range(line, 1);
}

static int run_role_revoke(struct shell *shell, const struct invocation *line)
{
    if (line->words.count < 2)
        return shell_fail(
            shell, SHELL_BAD_ARGUMENTS,
            "role revoke-permission command requires role name and key [endkey] as its argument");
    Etcdserverpb__AuthRoleRevokePermissionRequest request =
        ETCDSERVERPB__AUTH_ROLE_REVOKE_PERMISSION_REQUEST__INIT;
    struct auth_detail detail = {.role = text_of(line, 0)};
    read_range(shell, line, 1, &detail.key, &detail.range_end);
    request.role = text_of(line, 0);
    request.key = message_binary(detail.key);
    request.range_end = message_binary(detail.range_end);
    detail.key = line->words.items[1]; /* as it was typed: an empty key is sent as a zero byte */
    int status = shell_open(shell, line);
    if (status != SHELL_OK) return status;

    ProtobufCMessage *response;
    struct client_error *error =
        shell_call(shell, CLIENT_ROLE_REVOKE_PERMISSION, &request.base, SHELL_PATIENT, NULL, &response);
    if (error == NULL) return shell_show(shell, &present_role_revoke_permission, response, &detail);
    bool is_not_granted = client_error_is(error, API_ERROR_PERMISSION_NOT_GRANTED);
    status = roster_fail(shell, line, error);
    if (!is_not_granted || shell->streams.manner == SHELL_ONE_SHOT) return status;

    const char *mistake = line->words.count > 2 ? grant_text_needless_rights(detail.key, shell->arena) : NULL;
    if (mistake != NULL)
        shell_hint(shell, mistake);
    else
        roster_hint_permission(shell, request.role, detail.key);
    return status;
}

static const struct command role_add = {.name = "add",
                                        .usage = "<role name>",
                                        .wrong_count = "role add command requires role name as its argument",
                                        .summary = "Creates a role with no permissions",
                                        .examples = "role add app",
                                        .run = run_role_add};
static const struct command role_delete = {.name = "delete",
                                           .usage = "<role name>",
                                           .wrong_count =
                                               "role delete command requires role name as its argument",
                                           .summary = "Deletes a role and revokes it from all users",
                                           .examples = "role delete app",
                                           .run = run_role_delete,
                                           .takes = {WORD_ROLE}};
static const struct command role_get = {.name = "get",
                                        .usage = "<role name>",
                                        .wrong_count = "role get command requires role name as its argument",
                                        .summary = "Shows which keys a role may read and write",
                                        .examples = "role get app",
                                        .run = run_role_get,
                                        .takes = {WORD_ROLE},
                                        .properties = COMMAND_ONLY_READS};
static const struct command role_list = {
    .name = "list",
    .usage = "[key]",
    .wrong_count = "role list command requires no arguments",
    .summary = "Lists all roles; in the shell, also their permissions and users",
    .description = "Only the shell and its scripts take a key, and then show who may read or write it. A key "
                   "that ends in / "
                   "or * stands for all keys with that prefix.",
    .examples = "role list",
    .run = run_role_list,
    .takes = {WORD_KEY},
    .properties = COMMAND_ONLY_READS};
static const struct command role_grant = {.name = "grant-permission",
                                          .usage =
                                              "[options] <role name> <read|write|readwrite> <key> [endkey]",
                                          .summary = "Lets a role read or write a key or a range",
                                          .examples = "role grant-permission app readwrite --prefix /app/",
                                          .flags = permission_flags,
                                          .check = check_role_grant,
                                          .run = run_role_grant,
                                          .takes = {WORD_ROLE, WORD_PERMISSION, WORD_KEY, WORD_KEY},
                                          .range_end = 3};
static const struct command role_revoke = {.name = "revoke-permission",
                                           .usage = "<role name> <key> [endkey]",
                                           .summary = "Revokes a role's permission for a key or a range",
                                           .examples = "role revoke-permission app --prefix /app/",
                                           .flags = permission_flags,
                                           .check = check_role_revoke,
                                           .run = run_role_revoke,
                                           .takes = {WORD_ROLE, WORD_GRANT, WORD_GRANT}};
static const struct command *const role_children[] = {
    &role_add, &role_delete, &role_get, &role_list, &role_grant, &role_revoke, NULL,
};

const struct command command_role = {
    .name = "role",
    .topic = TOPIC_ACCESS,
    .usage = "<subcommand>",
    .summary = "Manages who may read and write which keys",
    .children = role_children,
    .properties = COMMAND_DEFAULTS_TO_HELP,
};
