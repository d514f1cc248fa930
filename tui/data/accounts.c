#include "tui/data/accounts.h"

#include "api/message.h"
#include "base/memory.h"

#include <stdlib.h>
#include <sys/param.h>

enum { TICKS_PER_RELOAD = 10 };

static struct account *find(const struct account_list *list, struct bytes name)
{
    for (size_t i = 0; i < list->count; i++)
        if (bytes_equal(name, bytes_from_string(list->items[i].name))) return &list->items[i];
    return NULL;
}

/* Replaces the list. What is known about a name stays until it has been read again. */
static void replace_names(struct account_list *list, char *const *names, size_t total)
{
    size_t count = MIN(total, ACCOUNTS_MAX);
    struct account *items = count > 0 ? mem_zalloc(count, sizeof(*items)) : NULL;
    for (size_t i = 0; i < count; i++) {
        struct account *old = find(list, bytes_from_string(names[i]));
        if (old != NULL) {
            items[i] = *old;
            *old = (struct account){.name = old->name};
        }
        items[i].name = mem_strdup(names[i]);
        items[i].is_asked = false;
    }

    for (size_t i = 0; i < list->count; i++) {
        free(list->items[i].name);
        arena_free(list->items[i].arena);
    }
    free(list->items);
    list->items = items;
    list->count = count;
    list->total = total;
}

void accounts_deinit(struct accounts *accounts)
{
    for (size_t kind = 0; kind < ACCOUNT_KINDS; kind++) replace_names(&accounts->lists[kind], NULL, 0);
}

/* ---- Asking ---- */

void accounts_reload(struct accounts *accounts, const struct model *model)
{
    accounts->access_generation = model->access.generation;
    accounts->ticks = 0;
    accounts->is_state_asked = false;
    for (size_t kind = 0; kind < ACCOUNT_KINDS; kind++) accounts->lists[kind].is_asked = false;
}

void accounts_tick(struct accounts *accounts, const struct model *model)
{
    if (++accounts->ticks >= TICKS_PER_RELOAD || accounts->access_generation != model->access.generation)
        accounts_reload(accounts, model);
}

static struct account *next_account(const struct account_list *list)
{
    for (size_t i = 0; i < list->count; i++)
        if (!list->items[i].is_asked) return &list->items[i];
    return NULL;
}

static bool ask(struct accounts *accounts, bool *is_asked, struct key_request due,
                struct key_request *request)
{
    *is_asked = true;
    *request = due;
    accounts->awaited++;
    return true;
}

bool accounts_next(struct accounts *accounts, struct key_request *request)
{
    static const enum key_request_kind of_list[ACCOUNT_KINDS] = {KEY_REQUEST_USERS, KEY_REQUEST_ROLES};
    static const enum key_request_kind of_one[ACCOUNT_KINDS] = {KEY_REQUEST_USER, KEY_REQUEST_ROLE};
    if (!accounts->is_state_asked)
        return ask(accounts, &accounts->is_state_asked, (struct key_request){.kind = KEY_REQUEST_AUTH},
                   request);

    for (size_t kind = 0; kind < ACCOUNT_KINDS; kind++) {
        struct account_list *list = &accounts->lists[kind];
        struct account *account = next_account(list);
        if (!list->is_asked)
            return ask(accounts, &list->is_asked, (struct key_request){.kind = of_list[kind]}, request);
        if (account != NULL)
            return ask(accounts, &account->is_asked,
                       (struct key_request){.kind = of_one[kind], .key = bytes_from_string(account->name)},
                       request);
    }
    return false;
}

bool accounts_are_settled(const struct accounts *accounts)
{
    bool is_due = !accounts->is_state_asked;
    for (size_t kind = 0; kind < ACCOUNT_KINDS; kind++)
        is_due |= !accounts->lists[kind].is_asked || next_account(&accounts->lists[kind]) != NULL;
    return !is_due && accounts->awaited == 0;
}

/* ---- Answers ---- */

static void handle_users(struct accounts *accounts, const struct access *access,
                         const struct key_answer *answer)
{
    const Etcdserverpb__AuthUserListResponse *all = (const void *)answer->message;
    struct account_list *users = &accounts->lists[ACCOUNT_USER], *roles = &accounts->lists[ACCOUNT_ROLE];
    fetch_status_record(&users->fetch, answer);
    if (all == NULL && !answer->is_refused) return;

    bool only_own = all == NULL && access->user != NULL && !access_needs_login(access);
    if (only_own != accounts->only_own) {
        replace_names(roles, NULL, 0);
        roles->fetch = (struct model_fetch){0};
        roles->is_asked = only_own;
    }
    accounts->only_own = only_own;

    if (only_own) {
        char *name = (char *)(uintptr_t)access->user;
        fetch_status_record(&users->fetch, &(struct key_answer){.now = answer->now});
        replace_names(users, &name, 1);
    } else {
        replace_names(users, all != NULL ? all->users : NULL, all != NULL ? all->n_users : 0);
    }
}

/* Updates the list of roles, from the response that lists all roles or from the present user's own entry. */
static void handle_roles(struct accounts *accounts, const struct key_answer *answer)
{
    const Etcdserverpb__AuthRoleListResponse *all = (const void *)answer->message;
    const Etcdserverpb__AuthUserGetResponse *own = (const void *)answer->message;
    struct account_list *roles = &accounts->lists[ACCOUNT_ROLE];
    fetch_status_record(&roles->fetch, answer);
    if (answer->is_refused) replace_names(roles, NULL, 0);
    if (answer->error != NULL) return;

    if (accounts->only_own)
        replace_names(roles, own->roles, own->n_roles);
    else
        replace_names(roles, all->roles, all->n_roles);
}

static void handle_account(struct accounts *accounts, enum account_kind kind, const struct key_answer *answer)
{
    struct account *account = find(&accounts->lists[kind], answer->name);
    if (account == NULL) return;
    fetch_status_record(&account->fetch, answer);
    arena_free(account->arena);
    account->arena = arena_new_sized(256);

    const void *copy = answer->error == NULL ? message_copy(answer->message, account->arena) : NULL;
    account->user = kind == ACCOUNT_USER ? copy : NULL;
    account->role = kind == ACCOUNT_ROLE ? copy : NULL;
    if (kind == ACCOUNT_USER && accounts->only_own) handle_roles(accounts, answer);
}

void accounts_answer(struct accounts *accounts, const struct access *access, const struct key_answer *answer)
{
    accounts->awaited--;
    if (answer->kind == KEY_REQUEST_AUTH) {
        const Etcdserverpb__AuthStatusResponse *status = (const void *)answer->message;
        if (status != NULL)
            accounts->state = status->enabled ? ACCOUNTS_ON : ACCOUNTS_OFF;
        else
            accounts->state = answer->is_refused ? ACCOUNTS_ON : ACCOUNTS_NOT_KNOWN;
    }
    if (answer->kind == KEY_REQUEST_USERS) handle_users(accounts, access, answer);
    if (answer->kind == KEY_REQUEST_ROLES && !accounts->only_own) handle_roles(accounts, answer);
    if (answer->kind == KEY_REQUEST_USER) handle_account(accounts, ACCOUNT_USER, answer);
    if (answer->kind == KEY_REQUEST_ROLE) handle_account(accounts, ACCOUNT_ROLE, answer);
    if (accounts->only_own) accounts->state = ACCOUNTS_ON;
}

/* ---- What is known ---- */

static struct completeness completeness_of_list(const struct accounts *accounts, const struct model *model,
                                                enum account_kind kind)
{
    static const char *const names[ACCOUNT_KINDS] = {"the users", "the roles"};
    static const char *const commands[ACCOUNT_KINDS] = {":user list shows all", ":role list shows all"};
    const struct account_list *list = &accounts->lists[kind];
    struct completeness all =
        fetch_status_replicated(model, fetch_status_of(model, &list->fetch, names[kind]));
    if (all.state != COMPLETENESS_COMPLETE) return all;
    if (list->total > list->count)
        return completeness_stopped(commands[kind], "only the first %zu of %zu: %s", list->count, list->total,
                                    names[kind]);

    if (accounts->only_own)
        all = completeness_within("only a user with the root role may see the other users and roles");
    for (size_t i = 0; i < list->count && all.state == COMPLETENESS_COMPLETE; i++)
        all = completeness_worse(all, fetch_status_of(model, &list->items[i].fetch, "the permissions"));
    return all;
}

struct completeness accounts_completeness(const struct accounts *accounts, const struct model *model,
                                          enum account_kind kind)
{
    return completeness_worse(completeness_of_list(accounts, model, kind),
                              completeness_of_list(accounts, model,
                                                   kind == ACCOUNT_USER ? ACCOUNT_ROLE : ACCOUNT_USER));
}

const struct account *accounts_find(const struct accounts *accounts, enum account_kind kind, const char *name)
{
    return find(&accounts->lists[kind], bytes_from_string(name));
}

bool account_has_role(const struct account *user, const char *role)
{
    for (size_t i = 0; user->user != NULL && i < user->user->n_roles; i++)
        if (strcmp(user->user->roles[i], role) == 0) return true;
    return false;
}

/* Adds a role's permissions to `grants`. Returns false if they are not known. The role root needs no entry: a
 * user may have it although it was never created. */
static bool add_role(const struct accounts *accounts, const char *name, struct grants *grants,
                     struct arena *arena)
{
    const struct account *role = accounts_find(accounts, ACCOUNT_ROLE, name);
    if (strcmp(name, GRANTS_ROOT) == 0)
        grants_add_role(grants, name, NULL, 0, arena);
    else if (role != NULL && role->role != NULL)
        grants_add_role(grants, name, role->role->perm, role->role->n_perm, arena);
    else
        return false;
    return true;
}

bool accounts_grants(const struct accounts *accounts, const struct account *account, struct grants *grants,
                     struct arena *arena)
{
    *grants = (struct grants){0};
    if (account->user == NULL)
        return account->role != NULL && add_role(accounts, account->name, grants, arena);

    bool is_known = true;
    for (size_t i = 0; i < account->user->n_roles; i++)
        is_known &= add_role(accounts, account->user->roles[i], grants, arena);
    return is_known;
}
